// The finalizer of Locks, which Mono runs at other moments than .NET does, such as at the exit.
// The key "pid" is granted with the process ID of the binary as its token.
using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using Ticketing;

static partial class Test
{
    static bool Running(ulong pid)
    {
        try
        {
            return !File.ReadAllText("/proc/" + pid + "/stat").Contains(") Z");
        }
        catch (IOException)
        {
            return false;
        }
    }

    // What Exit runs in a process of its own.
    static int ExitWithLocks()
    {
        var locks = Faked("");
        var held = locks.Acquire("token-1");
        locks.Lead("pid", Wait, Lease);
        AppDomain.CurrentDomain.ProcessExit += (sender, e) =>
        {
            Console.Write("held={0} releases={1}", held.Left > TimeSpan.Zero, locks.Acquire("releases").Token - 1);
            held.Release();
        };
        return 0;
    }

    static void Exit(Locks unused)
    {
        var runtime = Type.GetType("Mono.Runtime") != null ? "mono" : "dotnet";
        var start = new ProcessStartInfo(runtime, "\"" + typeof(Test).Assembly.Location + "\" exit");
        start.UseShellExecute = false;
        start.RedirectStandardOutput = true;
        var program = Process.Start(start);
        var output = program.StandardOutput.ReadToEnd();
        Check(output == "held=True releases=0", "the handler still holds its lock, but " + output);
        Check(program.WaitForExit(30000) && program.ExitCode == 0, "the program exits though it leads");
    }

    // Mono takes some stale words on a stack for references, so it may not collect each of the idle clients.
    static void GarbageCollection(Locks unused)
    {
        ulong[] held = new ulong[5], idle = new ulong[5];
        var user = new Thread(() =>
        {
            for (var i = 0; i < 5; i++)
            {
                held[i] = Faked("").Acquire("pid").Token;
                using (var released = Faked("").Acquire("pid")) idle[i] = released.Token;
            }
        });
        user.Start();
        user.Join();
        for (; idle.All(Running); Thread.Sleep(10)) GC.Collect();
        GC.WaitForPendingFinalizers();
        Check(held.All(Running), "a held lock keeps its client alive");
    }
}
