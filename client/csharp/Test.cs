// A program of its own, so that it runs with mono and dotnet alike. The binary is played by client/testdata/pipe.
using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Ticketing;

static class Test
{
    static readonly string Fake = Path.GetFullPath("../testdata/pipe");
    static readonly TimeSpan Wait = TimeSpan.FromSeconds(5), Lease = TimeSpan.FromSeconds(30);

    static Locks.Lock Acquire(this Locks locks, string key) { return locks.Acquire(key, Wait, Lease); }

    static void Check(bool holds, string what) { if (!holds) throw new Exception("not so: " + what); }

    static void Fails(Outcome outcome, double left, Action work)
    {
        try
        {
            work();
        }
        catch (LockException e)
        {
            Check(e.Outcome == outcome && e.Left == TimeSpan.FromSeconds(left), outcome + " " + left + ", but " + e.Outcome + " " + e.Left);
            return;
        }
        Check(false, outcome + ", for nothing was thrown");
    }

    // Waits until the binary has read so many releases.
    static void ExpectReleases(Locks locks, ulong want)
    {
        for (ulong read = 0; read != want + 1; Thread.Sleep(1))
        {
            using (var held = locks.Acquire("releases")) read = held.Token;
        }
    }

    static void Granted(Locks locks)
    {
        var held = locks.Acquire("token-18446744073709551614");
        using (held)
        {
            Check(held.Token == ulong.MaxValue - 1, "the token has 64 bits");
            Check(held.Left <= Lease && held.Left > Lease - TimeSpan.FromSeconds(1), "30 s are left, not " + held.Left);
        }
        Check(held.Left == TimeSpan.Zero, "nothing is left");
        held.Release();
        ExpectReleases(locks, 1);
    }

    static void Refused(Locks locks)
    {
        Fails(Outcome.Timeout, 1.5, () => locks.Acquire("timeout"));
        Fails(Outcome.Busy, 0, () => locks.Acquire("busy"));
        Fails(Outcome.Unknown, 2.5, () => locks.Acquire("unknown"));
        Fails(Outcome.Invalid, 0, () => locks.Acquire("invalid"));
        Fails(Outcome.Invalid, 0, () => locks.Acquire("a\nrelease 1"));
        Fails(Outcome.Invalid, 0, () => locks.Acquire(new string('k', 1 << 16)));
        Thrown<ArgumentNullException>(() => locks.Acquire(null));
    }

    static void ReleasedLate(Locks locks)
    {
        Fails(Outcome.Unconfirmed, 0, () => locks.Acquire("unconfirmed").Release());
        Fails(Outcome.NotHeld, 0, () => locks.Acquire("not-held").Release());
        var ends = locks.Acquire("ends");
        Check(ends.Ended.WaitHandle.WaitOne(10000), "the lease ends");
        Check(ends.Left == TimeSpan.Zero, "nothing is left");
        Fails(Outcome.NotHeld, 0, ends.Release);
    }

    // What is granted to a caller who has gone is given back.
    static void Cancelled(Locks locks)
    {
        foreach (var key in new[] { "waits", "late" })
        {
            var cancellation = new CancellationTokenSource(50).Token;
            try
            {
                if (key == "waits") locks.Acquire(key, Wait, Lease, cancellation);
                else locks.AcquireAsync(key, Wait, Lease, cancellation).GetAwaiter().GetResult();
                Check(false, "cancelled");
            }
            catch (OperationCanceledException e)
            {
                Check(e.CancellationToken == cancellation, "it tells whose cancellation it was");
                ExpectReleases(locks, key == "late" ? 1UL : 0);
            }
        }
    }

    static void Disposed(Locks locks)
    {
        var held = locks.Acquire("token-1");
        var waits = locks.AcquireAsync("waits", Wait, Lease);
        locks.Dispose();
        Check(held.Left == TimeSpan.Zero, "nothing is left");
        Check(held.Ended.WaitHandle.WaitOne(10000), "the lock is over");
        Fails(Outcome.Busy, 0, () => waits.GetAwaiter().GetResult());
        Thrown<ObjectDisposedException>(() => locks.Acquire("token-1"));
    }

    // A pool of threads that all wait for locks keeps nobody from taking, releasing and losing one.
    static void FullPool(Locks locks)
    {
        using (var full = new ManualResetEventSlim())
        {
            var pool = Enumerable.Range(0, 200).Select(_ => Task.Run(() => full.Wait())).ToArray();
            var caller = new Thread(() =>
            {
                for (var i = 0; i < 20; i++) locks.Acquire("token-1").Release();
                locks.Acquire("ends").Ended.WaitHandle.WaitOne();
            }) { IsBackground = true };
            caller.Start();
            var done = caller.Join(10000);
            full.Set();
            Task.WaitAll(pool);
            Check(done, "it needs no thread of the pool");
        }
    }

    static void ChildDies(Locks locks)
    {
        var held = locks.Acquire("token-1");
        Fails(Outcome.Unknown, 30, () => locks.Acquire("die"));
        Check(held.Ended.WaitHandle.WaitOne(10000), "the lock is over");
        Fails(Outcome.Unconfirmed, 0, held.Release);
        held = locks.Acquire("token-1", Wait, TimeSpan.FromSeconds(0.3));
        Fails(Outcome.Unknown, 30, () => locks.Acquire("die"));
        Thread.Sleep(400);
        Fails(Outcome.NotHeld, 0, held.Release); // by the clock
        for (var i = 0; i < 20; i++) // New ones are started, also before anybody has noticed that one is dead.
        {
            var last = locks.Acquire("pid");
            Process.GetProcessById((int)last.Token).Kill();
            try
            {
                using (var next = locks.Acquire("token-2")) Check(next.Token == 2, "token 2");
            }
            catch (LockException e) when (e.Outcome == Outcome.Unknown) // It took the line, and died.
            {
            }
            Fails(Outcome.Unconfirmed, 0, last.Release);
        }
    }

    // Locks that nobody can use any more have no child. Mono takes some stale words on a stack for references, so not each of them.
    static void Dropped(Locks unused)
    {
        var children = new List<Process>();
        var user = new Thread(() =>
        {
            for (var i = 0; i < 5; i++)
            {
                var locks = new Locks(new Dictionary<string, string> { { "TICKETING_BINARY", Fake } });
                using (var held = locks.Acquire("pid")) children.Add(Process.GetProcessById((int)held.Token));
            }
        });
        user.Start();
        user.Join();
        for (; !children.Any(child => child.HasExited); Thread.Sleep(10)) GC.Collect();
    }

    static void NoChild(Locks unused)
    {
        foreach (var test in new[] { new[] { "/nowhere/ticketing", "", "install ticketing" }, new[] { Fake, "mute", "code 78" }, new[] { Fake, "stranger", "did not start" }, new[] { Fake, "stubborn", "did not start" } })
        {
            using (var locks = new Locks(new Dictionary<string, string> { { "TICKETING_BINARY", test[0] }, { "FAKE", test[1] } }))
            {
                try
                {
                    locks.Acquire("k");
                    Check(false, "busy");
                }
                catch (LockException e)
                {
                    Check(e.Outcome == Outcome.Busy && e.Message.Contains(test[2]), test[2] + ", but " + e.Message);
                }
            }
        }
    }

    static Locks Faked(string fake)
    {
        return new Locks(new Dictionary<string, string> { { "TICKETING_BINARY", Fake }, { "FAKE", fake } });
    }

    static E Thrown<E>(Action work) where E : Exception
    {
        try
        {
            work();
        }
        catch (E e)
        {
            Check(e.GetType() == typeof(E), typeof(E).Name + ", but " + e);
            return e;
        }
        throw new Exception("not so: " + typeof(E).Name + ", for nothing was thrown");
    }

    static void KeysAreNotChanged(Locks locks)
    {
        Fails(Outcome.Invalid, 0, () => locks.Acquire("token-1\r"));
        Fails(Outcome.Invalid, 0, () => locks.Acquire("token-1" + (char)0xd83d)); // half of an emoji
    }

    static void WrongWords(Locks unused)
    {
        var words = new Dictionary<string, string>
        {
            { "addrs", "ADDRS" }, { "HOSTS", "ADDRS" }, { "TICKETING_ADDR", "ADDRS" }, { "adress", "ADDRS" },
            { "Password", "TOKEN" }, { "TlsCa", "TLS_CA" },
        };
        foreach (var word in words)
        {
            var settings = new Dictionary<string, string> { { word.Key, "secret" } };
            var text = Thrown<ArgumentException>(() => new Locks(settings)).Message;
            Check(text.Contains("TICKETING_" + word.Value) && !text.Contains("secret"), word.Value + ", but " + text);
        }
        new Locks(new Dictionary<string, string> { { "https_proxy", "" }, { "TICKETING_TOKEN_FILE", "f" } }).Dispose();
    }

    static void Misconfigured(Locks locks)
    {
        Check(Thrown<MisconfiguredException>(() => locks.Acquire("refused")).Outcome == Outcome.Busy, "it is Busy");
        Thrown<LockException>(() => locks.Acquire("busy"));
        var nowhere = new Locks(new Dictionary<string, string> { { "TICKETING_BINARY", "/nowhere/ticketing" } });
        Thrown<MisconfiguredException>(() => nowhere.Acquire("k"));
        Thrown<MisconfiguredException>(() => Faked("mute").Acquire("k"));
        Thrown<MisconfiguredException>(() => Faked("stubborn").Acquire("k"));
        Thrown<LockException>(() => Faked("killed").Acquire("k"));
    }

    // The locks of a program end with it, though a process that it started lives on.
    static void ProcessOutlivesLocks(Locks locks)
    {
        var binary = Process.GetProcessById((int)locks.Acquire("pid").Token);
        var cat = Process.Start(new ProcessStartInfo("cat") { UseShellExecute = false, RedirectStandardInput = true });
        locks.Dispose();
        while (!binary.HasExited) Thread.Sleep(10);
        cat.StandardInput.Close();
    }

    static void Leads(Locks locks)
    {
        var sent = Thrown<LockException>(() => locks.Lead("echo", Timeout.InfiniteTimeSpan, Lease)).Message;
        Check(sent == "echo: lead forever 30", sent);
        var waits = locks.LeadAsync("waits", Wait, Lease, new CancellationTokenSource(50).Token);
        Check(Task.WaitAny(waits) == 0 && waits.IsCanceled, "the wait ends");
        var lead = locks.Lead("extended", Wait, Lease);
        while (lead.Left <= Lease) Thread.Sleep(1);
        lead.Release();
        var old = Thrown<MisconfiguredException>(() => Faked("old").Lead("token-1", Wait, Lease)).Message;
        Check(old.Contains("too old"), old);
    }

    static void ExpectLoss(Locks.Lock held)
    {
        Check(held.Ended.WaitHandle.WaitOne(30000) && held.Left == TimeSpan.Zero, held.Key + " is over");
        Fails(Outcome.NotHeld, 0, held.Release);
    }

    // A lead ends at its deadline though the binary says nothing, stays lost, and is given back.
    static void LeadIsLost(Locks locks)
    {
        foreach (var name in new[] { "silent", "overdue", "ends" }) ExpectLoss(locks.Lead(name, Wait, Lease));
        ExpectReleases(locks, 2);
    }

    static void RealServer(Locks unused)
    {
        if (Environment.GetEnvironmentVariable("TICKETING_ADDRS") == null)
        {
            Console.WriteLine("no server: client/test csharp runs the tests that need one");
            return;
        }
        var name = "csharp-" + Guid.NewGuid();
        using (var locks = new Locks())
        {
            ExpectLoss(locks.Acquire(name, TimeSpan.FromMilliseconds(1), TimeSpan.FromSeconds(1)));
            var first = locks.Lead(name, Wait, TimeSpan.FromSeconds(3));
            var second = locks.LeadAsync(name, Timeout.InfiniteTimeSpan, Lease);
            var third = Thrown<LockException>(() => locks.Lead(name, TimeSpan.FromSeconds(4), Lease));
            Check(third.Outcome == Outcome.Timeout && first.Left > TimeSpan.Zero && !second.IsCompleted, "one leads");
            first.Release();
            Check(second.Result.Token > first.Token, "tokens grow");
        }
        foreach (var variable in new[] { "TICKETING_TOKEN", "TICKETING_TLS_INSECURE" })
        {
            using (var locks = new Locks(new Dictionary<string, string> { { variable, "wrong" } }))
                Thrown<MisconfiguredException>(() => locks.Acquire(name));
        }
    }

    static void TwoThreads(Locks locks)
    {
        Action<int> take = from =>
        {
            for (var i = from; i < from + 50; i++)
            {
                using (var held = locks.Acquire("pair-" + i)) Check(held.Token == (ulong)i, "its own answer");
            }
        };
        Task.WaitAll(new[] { 100, 200 }.Select(from => Task.Factory.StartNew(() => take(from), TaskCreationOptions.LongRunning)).ToArray());
    }

    static int Main()
    {
        new Timer(_ => Environment.Exit(2), null, 60000, 0);
        var tests = new Action<Locks>[]
        {
            Granted, Refused, ReleasedLate, Cancelled, Disposed, FullPool, ChildDies, Dropped, NoChild, TwoThreads,
            KeysAreNotChanged, WrongWords, Misconfigured, ProcessOutlivesLocks, Leads, LeadIsLost, RealServer,
        };
        var failed = 0;
        foreach (var test in tests)
        {
            using (var locks = new Locks(new Dictionary<string, string> { { "TICKETING_BINARY", Fake } }))
            {
                try
                {
                    test(locks);
                }
                catch (Exception e)
                {
                    failed++;
                    Console.WriteLine(test.Method.Name + ": " + e);
                }
            }
        }
        Console.WriteLine(tests.Length - failed + " passed, " + failed + " failed");
        return failed;
    }
}
