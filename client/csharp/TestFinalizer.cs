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

    // It notes in a file whether the binary still has its input, and so its locks. Mono has closed the console by then.
    sealed class Finalized
    {
        internal static readonly Finalized[] Kept = new Finalized[8]; // They are finalized in any order.
        internal static ulong Child;

        ~Finalized()
        {
            Thread.Sleep(30);
            File.AppendAllText(Environment.GetEnvironmentVariable("NOTES"), Running(Child) ? "+" : "-");
        }
    }

    // What Exit runs in a process of its own.
    static int ExitWithLocks()
    {
        for (var i = 0; i < 4; i++) Finalized.Kept[i] = new Finalized();
        var locks = Faked("");
        var held = locks.Acquire("token-1");
        Finalized.Child = locks.Lead("pid", Wait, Lease).Token;
        for (var i = 4; i < 8; i++) Finalized.Kept[i] = new Finalized();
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
        var notes = start.EnvironmentVariables["NOTES"] = Path.GetTempFileName();
        start.UseShellExecute = false;
        start.RedirectStandardOutput = true;
        var program = Process.Start(start);
        var output = program.StandardOutput.ReadToEnd();
        Check(output == "held=True releases=0", "the handler still holds its lock, but " + output);
        Check(program.WaitForExit(30000) && program.ExitCode == 0, "the program exits though it leads");
        var noted = File.ReadAllText(notes);
        File.Delete(notes);
        Check(noted == (runtime == "mono" ? "++++++++" : ""), "finalizers work under the locks, but " + noted);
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
