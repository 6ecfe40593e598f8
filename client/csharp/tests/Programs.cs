using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Ticketing.Tests;

/// <summary>What the tests run in a process of its own.</summary>
static class Programs
{
    static readonly string Key = Environment.GetEnvironmentVariable("KEY");

    public static int Run(string name)
    {
        Action program = name switch
        {
            "fork" => StartChild,
            "exit" => Exit,
            "busy-exit" => BusyExit,
            "last-handler" => ExitTests.WorkIntoTheLastHandler,
            "late-calls" => ExitTests.CallInTheLastHandler,
            "add-one" => ExitTests.AddOne,
            "empty-settings" => SettingsTests.GiveEmptySettings,
            "unfinished-tasks" => RunTests.ReturnTasks,
            "lock" => TakeOneLock,
            "lose-lead" => () => new Locks().Lead(Key, Wait, Lease, limit: Seconds(2)).Ended.WaitHandle.WaitOne(),
            "signal" => HandleSignal,
            "collect" => Collect,
            "close" => Close,
            "full-pool" => FillPool,
            "full-heap" => ShortageTests.FillHeaps,
            "no-threads" => ShortageTests.ReconnectWithoutThreads,
            _ => OutliveLease,
        };
        program();
        return 0;
    }

    static void TakeOneLock()
    {
        try
        {
            var wait = Environment.GetEnvironmentVariable("WAIT") is { } seconds ? Seconds(int.Parse(seconds)) : Wait;
            Locks.Create(new LocksOptions { Log = PrintTrouble }).Acquire(Key, wait, Lease);
            Console.WriteLine("granted");
        }
        catch (LockException error)
        {
            Console.WriteLine(error.Message);
        }
    }

    static void PrintTrouble(TraceLevel level, string message)
    {
        if (level == TraceLevel.Warning || message.StartsWith("cannot connect to")) Console.WriteLine(message);
    }

    static void StartChild()
    {
        int Inherited() => Rig.Run("ls", "/proc/self/fd").Split('\n').Length;
        var before = Inherited();
        using var held = new Locks().Acquire(Key, Wait, Lease);
        Console.WriteLine($"inherited from the client: {Inherited() - before}");
    }

    // The handler is added after the client has started, so it would run after a handler of the client's.
    static void Exit()
    {
        var locks = new Locks();
        var held = locks.Acquire(Key, Wait, Lease);
        locks.Lead($"{Key}-lead", Wait, Lease);
        locks.Acquire($"{Key}-left", Wait, Lease).LeaveToLease();
        AppDomain.CurrentDomain.ProcessExit += (_, _) =>
        {
            Console.WriteLine($"the handler holds: {held.Left > TimeSpan.Zero}");
            Console.ReadLine();
        };
    }

    static void BusyExit()
    {
        var locks = new Locks();
        var turns = 0;
        void Work()
        {
            while (true)
            {
                locks.Acquire(Key, Wait, Lease).Release();
                Interlocked.Increment(ref turns);
            }
        }
        for (var i = 0; i < 8; i++) new Thread(Work) { IsBackground = true }.Start();
        Eventually(() => turns > 50);
        ExitTests.AddLastHandler(() => Thread.Sleep(200)); // The threads get time to die of an exception.
    }

    static void HandleSignal()
    {
        var held = new Locks().Acquire(Key, Wait, Lease);
        using var handler = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal =>
        {
            signal.Cancel = true;
            held.Release();
            Console.WriteLine("the handler has released");
        });
        Console.WriteLine("ready");
        Thread.Sleep(Lease);
    }

    static void Collect()
    {
        TakeAndForget(releases: true);
        Eventually(() =>
        {
            GC.Collect();
            return OwnThreads() == 0;
        });
        Console.WriteLine("an idle client was stopped");
        var client = TakeAndForget(releases: false);
        GC.Collect();
        GC.WaitForPendingFinalizers();
        Console.WriteLine($"a holder's client lives: {client.IsAlive}");
        Console.ReadLine();
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    static WeakReference TakeAndForget(bool releases)
    {
        var locks = new Locks();
        var held = locks.Acquire(Key, Wait, Lease);
        True(OwnThreads() > 0);
        if (releases) held.Release();
        return new WeakReference(locks);
    }

    static void Close()
    {
        var before = Sockets();
        using (var locks = new Locks())
        {
            locks.Lead(Key, Wait, Lease);
            Task.WaitAll([.. Enumerable.Range(0, 50).Select(i => locks.AcquireAsync($"{Key}-{i}", Wait, Lease))]);
        }
        Eventually(() => OwnThreads() == 0 && Sockets() == before);
        Console.WriteLine("no thread or socket");
    }

    static void FillPool()
    {
        for (var i = 0; i < 200; i++) Task.Run(() => Thread.Sleep(Forever));
        OutliveLease();
    }

    static void OutliveLease()
    {
        using var locks = new Locks();
        locks.Lead(Key, Wait, Lease).Release();
        var held = locks.Acquire(Key, Wait, Seconds(3));
        Console.WriteLine($"ended: {held.Ended.WaitHandle.WaitOne() && held.Left == TimeSpan.Zero}");
    }

    static int OwnThreads() => Directory.GetDirectories("/proc/self/task")
        .Count(thread => ReadOrEmpty(Path.Join(thread, "comm")).StartsWith("ticketing"));

    static int Sockets() => new DirectoryInfo("/proc/self/fd").GetFileSystemInfos()
        .Count(file => file.LinkTarget?.StartsWith("socket") == true);

    static string ReadOrEmpty(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (IOException)
        {
            return ""; // The thread has just ended.
        }
    }
}
