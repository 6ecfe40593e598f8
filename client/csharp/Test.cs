// A program of its own, so that it runs with mono and dotnet alike. The binary is played by client/testdata/pipe.
using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading;
using System.Threading.Tasks;
using Ticketing;

static partial class Test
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
            Check(held.Left <= Lease && held.Left > TimeSpan.FromSeconds(15), "30 s are left, not " + held.Left);
        }
        Check(held.Left == TimeSpan.Zero, "nothing is left");
        held.Release();
        ExpectReleases(locks, 1);
    }

    static void ChildDies(Locks locks)
    {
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
        Thrown<ArgumentNullException>(() => locks.Acquire(null));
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

    static void ThereAreNoNamespaces(Locks unused)
    {
        foreach (var name in new[] { "namespace", "Prefix", "key_prefix" })
        {
            var settings = new Dictionary<string, string> { { name, "staging" } };
            var text = Thrown<ArgumentException>(() => new Locks(settings)).Message;
            Check(text.Contains("no namespaces. Put a prefix in the key"), "advice on " + name + ", but " + text);
        }
        // The program itself may read such a variable, and put it before its keys.
        new Locks(new Dictionary<string, string> { { "TICKETING_KEY_PREFIX", "staging/" } }).Dispose();
    }

    static void AnEmptySettingHidesNoProtection(Locks unused)
    {
        foreach (var word in "TLS_CA TLS_CLIENT_CERT TLS_CLIENT_KEY TLS_INSECURE TOKEN_FILE TOKEN".Split(' '))
        {
            var name = "TICKETING_" + word;
            var settings = new Dictionary<string, string> { { name, "" } };
            new Locks(settings).Dispose();
            Environment.SetEnvironmentVariable(name, "set");
            try
            {
                foreach (var empty in new[] { null, " ", "\"\"", "" })
                {
                    settings[name] = empty;
                    Check(Thrown<ArgumentException>(() => new Locks(settings)).Message.Contains(name), name);
                }
                if (word.StartsWith("TLS")) continue;
                settings[word == "TOKEN" ? "TICKETING_TOKEN_FILE" : "TICKETING_TOKEN"] = "in its place";
                new Locks(settings).Dispose();
            }
            finally
            {
                Environment.SetEnvironmentVariable(name, null);
            }
        }
    }

    static void KilledChildIsNoMistakeInTheSettings(Locks unused)
    {
        Thrown<LockException>(() => Faked("killed").Acquire("k"));
    }

    // The lease ends during the work, which notices that or does not.
    static void RunReportsTheEnd(Locks locks)
    {
        Func<Locks.Lock, CancellationToken, Task> stops = (held, stop) => Task.Delay(Timeout.Infinite, stop);
        Func<Locks.Lock, CancellationToken, Task> goesOn = (held, stop) => Task.Delay(250);
        Fails(Outcome.NotHeld, 0, () => Await(locks.RunAsync("ends", Wait, Lease, stops)));
        Fails(Outcome.NotHeld, 0, () => Await(locks.RunLeadAsync("silent", Wait, Lease, stops)));
        Fails(Outcome.NotHeld, 0, () => Await(locks.RunAsync("silent", Wait, Lease, goesOn)));
        Fails(Outcome.NotHeld, 0, () => Await(locks.RunAsync("not-held", Wait, Lease, goesOn)));
        Fails(Outcome.NotHeld, 0, () => Await(locks.RunAsync("pid", Wait, Lease, (held, stop) =>
        {
            Process.GetProcessById((int)held.Token).Kill();
            return Task.FromResult(stop.WaitHandle.WaitOne());
        })));
    }

    static void RunReturnsWhatTheWorkDoes(Locks locks)
    {
        Func<Locks.Lock, CancellationToken, Task<ulong>> token = (held, stop) => Task.FromResult(held.Token);
        Check(locks.RunAsync("token-5", Wait, Lease, token).Result == 5, "the result of a lock");
        Check(locks.RunLeadAsync("token-6", Wait, Lease, token).Result == 6, "the result of a lead");
        Check(locks.RunAsync("unconfirmed", Wait, Lease, token).Result == 7, "an unconfirmed release does no harm");
        Fails(Outcome.Timeout, 1.5, () => Await(locks.RunAsync("timeout", Wait, Lease, token)));
        Func<Locks.Lock, CancellationToken, Task> throws = (held, stop) => { throw new IOException(); };
        Thrown<IOException>(() => Await(locks.RunAsync("not-held", Wait, Lease, throws)));
        ExpectReleases(locks, 4);
    }

    static void RunCoversDeferredWork(Locks locks)
    {
        var left = TimeSpan.Zero;
        Func<Locks.Lock, CancellationToken, Task> nested = (held, stop) => Task.Factory.StartNew(async () =>
        {
            await Task.Delay(100);
            return left = held.Left;
        });
        Await(locks.RunAsync("token-1", Wait, Lease, nested));
        Check(left > TimeSpan.Zero, "the lock covers the inner task");

        var rows = new[] { 2, 1 };
        Action<object> run = result =>
            Await(locks.RunAsync("token-1", Wait, Lease, (_, __) => Task.FromResult(result)));
        var lazy = new object[]
        {
            rows.Select(row => row), rows.OrderBy(row => row), rows.AsQueryable(), rows.GroupBy(row => row),
            rows.GroupBy(row => row, (row, group) => row), rows.AsParallel().Select(row => row),
            Directory.EnumerateFiles("."), File.ReadLines(Fake), Task.Delay(1).ConfigureAwait(false),
        };
        var done = new object[]
        {
            rows, rows.ToList(), "text", null, Enumerable.Empty<int>(), Enumerable.Range(0, 2), Enumerable.Repeat(0, 2),
            rows.ToLookup(row => row), rows.GroupBy(row => row).First(),
        };
        foreach (var result in lazy) Thrown<InvalidOperationException>(() => run(result));
        foreach (var result in done) run(result);

        TextWriter stderr = Console.Error, warnings = new StringWriter();
        Console.SetError(warnings);
        try
        {
            run(new[] { Task.FromResult(1), null });
            Check(!warnings.ToString().Contains("WhenAll"), "finished tasks give no warning");
            run(new[] { Task.FromResult(1), new TaskCompletionSource<int>().Task }.ToList());
            Check(warnings.ToString().Contains("WhenAll"), "an unfinished task gives a warning");
        }
        finally
        {
            Console.SetError(stderr);
        }
        ExpectReleases(locks, (ulong)(3 + lazy.Length + done.Length));
    }

    static void Await(Task task) { task.GetAwaiter().GetResult(); }

    // Returns a field of each row of a section of the shared vectors, whose rows have a line each.
    static string[] Vectors(string section, string field)
    {
        var rows = File.ReadLines("../../auth/testdata/settings.json")
            .SkipWhile(line => !line.Contains("\"" + section + "\": [")).Skip(1).TakeWhile(line => line.Contains("{"));
        var pattern = new Regex("\"" + field + @""": ""((\\.|[^""\\])*)""");
        var values = rows.Select(row => Regex.Unescape(pattern.Match(row).Groups[1].Value)).ToArray();
        Check(values.Any(value => value != ""), section + " has the field " + field);
        return values;
    }

    static void KeysInErrorsAreEscaped(Locks unused)
    {
        string[] keys = Vectors("quoted_keys", "key"), shown = Vectors("quoted_keys", "shown");
        using (var locks = Faked("mute"))
        {
            for (var i = 0; i < keys.Length; i++)
            {
                var message = Thrown<MisconfiguredException>(() => locks.Acquire(keys[i])).Message;
                Check(message.StartsWith(shown[i] + ": ", StringComparison.Ordinal), shown[i] + ", but " + message);
            }
        }
        var quoted = Vectors("quoted_texts", "text").Select(text => "\"" + Locks.Escape(text) + "\"");
        Check(quoted.SequenceEqual(Vectors("quoted_texts", "quoted")), "texts are quoted as in Go");
    }

    static void ExpectLoss(Locks.Lock held)
    {
        Check(held.Ended.WaitHandle.WaitOne(30000) && held.Left == TimeSpan.Zero, held.Key + " is over");
        Fails(Outcome.NotHeld, 0, held.Release);
    }

    static bool HasServer()
    {
        if (Environment.GetEnvironmentVariable("TICKETING_ADDRS") != null) return true;
        Console.WriteLine("no server: client/test csharp runs the tests that need one");
        return false;
    }

    // The shared suite does not run on Mono.
    static void RealServer(Locks unused)
    {
        if (!HasServer()) return;
        var name = "csharp-" + Guid.NewGuid();
        using (var locks = new Locks())
        {
            locks.Acquire(name).Release(); // The short lease need not outlast the start of the child.
            ExpectLoss(locks.Acquire(name, TimeSpan.FromMilliseconds(1), TimeSpan.FromSeconds(2)));
            var first = locks.Lead(name, Wait, TimeSpan.FromSeconds(3));
            var second = locks.LeadAsync(name, Timeout.InfiniteTimeSpan, Lease);
            var third = Thrown<LockException>(() => locks.Lead(name, TimeSpan.FromSeconds(4), Lease));
            Check(third.Outcome == Outcome.Timeout && first.Left > TimeSpan.Zero && !second.IsCompleted, "one leads");
            first.Release();
            Check(second.Result.Token > first.Token, "tokens grow");
        }
    }

    internal static int Main(string[] arguments)
    {
        if (arguments.Length > 0) return ExitWithLocks();
        new Thread(() => { Thread.Sleep(120000); Environment.Exit(2); }) { IsBackground = true }.Start();
        var tests = new Action<Locks>[]
        {
            Granted, ChildDies, KeysAreNotChanged, KeysInErrorsAreEscaped, WrongWords,
            ThereAreNoNamespaces, AnEmptySettingHidesNoProtection, KilledChildIsNoMistakeInTheSettings, RealServer,
            RunReportsTheEnd, RunReturnsWhatTheWorkDoes, RunCoversDeferredWork, Exit, GarbageCollection,
            PausedBetweenReadAndWrite, PausedBeforeTheCheck,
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
