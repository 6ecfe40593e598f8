#nullable enable
using System;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Ticketing;

/// <summary>
/// Takes locks until its input ends, and answers each line with the locks and the seconds so far. Each caller is a task
/// with its own key, and awaits the answer to every acquire and release. With BENCH_LEAD=1, it takes leads.
/// </summary>
internal static class Bench
{
    private static readonly TimeSpan Wait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(30);
    private static readonly bool Leads = Environment.GetEnvironmentVariable("BENCH_LEAD") == "1";
    private static volatile bool isRunning = true;
    private static long count;

    private static int Main(string[] arguments)
    {
        if (arguments is not ["ticketing", _] || !int.TryParse(arguments[1], out var callers))
        {
            Console.Error.WriteLine("usage: bench ticketing CALLERS");
            return 64;
        }
        using var locks = new Locks();
        var tasks = Enumerable.Range(0, callers)
            .Select(caller => CallAsync(locks, $"bench-csharp-{Environment.ProcessId}-{caller}"))
            .ToArray();

        var clock = Stopwatch.StartNew();
        while (Console.ReadLine() is not null && !Array.Exists(tasks, task => task.IsFaulted))
        {
            var taken = Interlocked.Read(ref count);
            Console.WriteLine(FormattableString.Invariant($"{taken} {clock.Elapsed.TotalSeconds}"));
        }
        isRunning = false;
        Task.WaitAll(tasks); // It throws if a caller has failed.
        return 0;
    }

    private static async Task CallAsync(Locks locks, string key)
    {
        while (isRunning)
        {
            var held = await (Leads ? locks.LeadAsync(key, Wait, Lease) : locks.AcquireAsync(key, Wait, Lease));
            await held.ReleaseAsync();
            Interlocked.Increment(ref count);
        }
    }
}
