namespace Ticketing.Tests;

/// <summary>Programs that run out of threads or memory.</summary>
static class ShortageTests
{
    // Root has no limit of threads, so it runs the program as a user who can still read the SDK.
    static readonly string[] AsAUser = Environment.IsPrivilegedProcess
        ? ["setpriv", "--reuid=65534", "--inh-caps=+dac_override", "--ambient-caps=+dac_override",
            "--securebits=+no_setuid_fixup"]
        : [];

    static object[] ballast;

    public static void AThreadThatCannotStartIsAFailedDial()
    {
        if (!File.Exists("/usr/bin/prlimit")) return;
        var (server, address) = Rig.StartServer([]);
        var program = Rig.StartProgram("no-threads", new() { ["TICKETING_ADDRS"] = address }, AsAUser);
        string Prlimit(params string[] arguments) =>
            Rig.Run([.. AsAUser, "prlimit", $"--pid={program.Id}", .. arguments]);
        string NextLine() => program.StandardOutput.ReadLine() ?? program.StandardError.ReadToEnd();

        Equal("leading", NextLine());
        var usual = Prlimit("--nproc", "--output=SOFT", "--noheadings").Trim();
        Prlimit("--nproc=1:");
        program.StandardInput.WriteLine();
        Equal("the connection still works", NextLine());

        server.Kill();
        server.WaitForExit();
        Rig.StartServer(new() { ["TICKETING_LISTEN"] = address });
        Equal("the lead has ended", NextLine());
        Contains("lost the lead of k", program.StandardError.ReadLine());
        Contains("this process cannot start a thread", NextLine());
        Contains("this process cannot start a thread", NextLine());

        Prlimit($"--nproc={usual}:");
        program.StandardInput.WriteLine();
        Rig.Finish(program);
    }

    public static void LocksAndLeadsWorkAfterAFullHeap()
    {
        var variables = new Rig().Variables;
        variables["DOTNET_GCHeapHardLimit"] = "0x2000000";
        variables["DOTNET_TieredCompilation"] = "0"; // With it, a full heap can abort even a program without a client.
        var program = Rig.StartProgram("full-heap", variables);
        var errors = program.StandardError.ReadToEnd();
        program.WaitForExit();
        Equal(0, program.ExitCode, errors);
        Contains("lost, standby: Unknown", program.StandardOutput.ReadToEnd());
        Contains($"lost the lead of {variables["KEY"]}", errors);
        Contains("the client was restarted after System.OutOfMemoryException", errors);
    }

    internal static void ReconnectWithoutThreads()
    {
        using var locks = new Locks();
        using var unused = new Locks();
        locks.Acquire("k", Wait, Lease).Release(); // The short lease need not outlast the start of the client.
        var ended = locks.Lead("k", Wait, Seconds(3)).Ended;
        Console.WriteLine("leading");
        Console.ReadLine();

        // With so many locks, the writer's thread sends the requests.
        var held = Enumerable.Range(0, 10).Select(i => locks.Acquire($"k-{i}", Wait, Lease)).ToList();
        held.ForEach(one => one.Release());
        Console.WriteLine("the connection still works");

        True(ended.WaitHandle.WaitOne(Wait));
        Console.WriteLine("the lead has ended");
        Console.WriteLine(Throws<LockException>(() => locks.Acquire("k", Seconds(1), Lease)).Message);
        Console.WriteLine(Throws<LockException>(() => unused.Acquire("k", Seconds(1), Lease)).Message);
        Console.ReadLine();

        locks.Lead("k", Wait, Lease).Release();
        unused.Acquire("k", Wait, Lease).Release();
    }

    internal static void FillHeaps()
    {
        var key = Environment.GetEnvironmentVariable("KEY");
        using var locks = new Locks();
        locks.Acquire(key, Wait, Lease).Release();
        for (var i = 0; !LosesLeadToFullHeap(locks, $"{key}-{i}"); i++) True(i < 20);
        var last = locks.Lead(key, Wait, Seconds(3));
        Thread.Sleep(Seconds(3));
        last.Release();
    }

    // The client's threads often get by on the few bytes that the runtime has set aside for each thread.
    static bool LosesLeadToFullHeap(Locks locks, string key)
    {
        var ended = locks.Lead(key, Wait, Seconds(3)).Ended;
        var standby = locks.LeadAsync(key, Forever, Lease);
        FillHeap();
        locks.Acquire($"{key}-lock", Wait, Lease).Release();
        if (!ended.WaitHandle.WaitOne(Seconds(1.5))) return false;
        var refusal = Throws<LockException>(() => standby.GetAwaiter().GetResult());
        Console.WriteLine($"lost, standby: {refusal.Outcome}");
        return true;
    }

    // The heap stays full until an extension is due.
    static void FillHeap()
    {
        Thread.Sleep(1); // Its first call needs memory.
        for (var size = 1 << 12; size > 0;)
        {
            try
            {
                var more = new object[size];
                more[0] = ballast;
                ballast = more;
            }
            catch (OutOfMemoryException)
            {
                size /= 16;
            }
        }
        Thread.Sleep(1200);
        ballast = null;
    }
}
