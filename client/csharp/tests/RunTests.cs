using System.Collections.Immutable;
using System.Data;
using Ticketing.Testing;

namespace Ticketing.Tests;

/// <summary>What RunAsync does with the result of the work, and with a lock that ends badly.</summary>
static class RunTests
{
    public static async Task TheResultOrTheExceptionOfTheWorkPasses(Rig rig)
    {
        var locks = rig.NewLocks();
        Equal(5, await locks.RunAsync(rig.Key, Wait, Lease, (_, _) => Task.FromResult(5)));
        Equal(6, await locks.RunLeadAsync(rig.Key, Wait, Lease, (_, _) => Task.FromResult(6)));
        await ThrowsAsync<IOException>(() => locks.RunAsync(rig.Key, Wait, Lease, (_, _) => throw new IOException()));
        using var held = locks.Acquire(rig.Key, Wait, Lease);
        await Fails(Outcome.Timeout, () => locks.RunAsync(rig.Key, TimeSpan.Zero, Lease, (_, _) => Task.CompletedTask));
    }

    public static async Task TheEndOfTheLockIsReportedUnlessTheWorkHasFailed()
    {
        var server = new InMemoryServer();
        using var locks = server.CreateLocks();
        await Fails(Outcome.NotHeld, () =>
            locks.RunAsync("k", Wait, Lease, (_, _) => Task.FromResult(server.Expire("k"))));
        await Fails(Outcome.NotHeld, () => locks.RunLeadAsync("k", Wait, Lease, (_, stop) =>
        {
            server.Expire("k");
            return Task.Delay(Wait, stop);
        }));
        await ThrowsAsync<IOException>(() => locks.RunAsync("k", Wait, Lease, (_, _) =>
        {
            server.Expire("k");
            throw new IOException();
        }));
    }

    public static async Task AnUnconfirmedReleaseDoesNoHarm()
    {
        var (server, address) = Rig.StartServer([]);
        using var locks = Locks.Create(new() { Addresses = address });
        Equal(7, await locks.RunAsync("k", Wait, Lease, async (_, _) =>
        {
            server.Kill();
            await server.WaitForExitAsync();
            return 7;
        }));
    }

    public static async Task TheLockCoversAnInnerTask()
    {
        using var locks = new InMemoryServer().CreateLocks();
        var left = TimeSpan.Zero;
        await locks.RunAsync("k", Wait, Lease, (held, _) => (Task)Task.Factory.StartNew(async () =>
        {
            await Task.Delay(100);
            left = held.Left;
        }));
        True(left > TimeSpan.Zero);
    }

    public static async Task LazyResultsAreRefused()
    {
        using var locks = new InMemoryServer().CreateLocks();
        Task Run(object result) => locks.RunAsync("k", Wait, Lease, (_, _) => Task.FromResult(result));
        var rows = new List<int> { 2, 1 };
        var stream = System.Threading.Channels.Channel.CreateUnbounded<int>().Reader.ReadAllAsync();
        object[] lazy =
        [
            rows.Select(row => row), rows.OrderBy(row => row), rows.AsQueryable(), rows.GroupBy(row => row),
            rows.GroupBy(row => row, (row, _) => row), rows.AsParallel().Select(row => row),
            rows.Chunk(1), rows.Skip(1), rows.Order(), stream, stream.WithCancellation(default),
            Directory.EnumerateFiles("."), File.ReadLines("README.md"), new DataTable().AsEnumerable(),
            Task.Delay(1).ConfigureAwait(false), new ValueTask(Task.Delay(Wait)),
        ];
        foreach (var result in lazy) await ThrowsAsync<InvalidOperationException>(() => Run(result));
        IEnumerable<int> listed = [1, 2];
        object[] done =
        [
            rows, rows.ToArray(), "text", null, Enumerable.Empty<int>(), Enumerable.Range(0, 2),
            Enumerable.Repeat(0, 2), rows.ToLookup(row => row), rows.GroupBy(row => row).First(),
            listed, ImmutableList.Create(1), new System.Xml.XmlDocument(),
        ];
        foreach (var result in done) await Run(result);
    }

    public static void WithoutALoggerUnfinishedTasksAreWarnedOfOnStandardError()
    {
        var errors = Rig.StartProgram("unfinished-tasks", []).StandardError;
        Equal("finished tasks give no warning", errors.ReadLine());
        Contains("WhenAll", errors.ReadToEnd());
    }

    internal static void ReturnTasks()
    {
        using var locks = new InMemoryServer().CreateLocks();
        void Run(object result) => locks.RunAsync("k", Wait, Lease, (_, _) => Task.FromResult(result)).Wait();
        Run(new[] { Task.FromResult(1), null });
        Console.Error.WriteLine("finished tasks give no warning");
        Run(new List<Task<int>> { Task.FromResult(1), new TaskCompletionSource<int>().Task });
    }
}
