using Ticketing;

/// <summary>Calls each example of the README. tools/test.sh compiles it together with the README's blocks.</summary>
static class Readme
{
    public static async Task RunAll()
    {
        await using var locks = new Locks();
        using var shutdown = new CancellationTokenSource();
        var scheduler = Scheduler.RunAsync(locks, (_, _) => shutdown.CancelAsync(), shutdown.Token);
        await scheduler.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Check(scheduler.IsCanceled, "the scheduler leads until the shutdown");

        await using var alone = new Ticketing.Testing.InMemoryServer().CreateLocks();
        Check(await Cleanup.OnTimerAsync(alone, _ => Task.CompletedTask, CancellationToken.None), "the job runs");

        var server = new Ticketing.Testing.InMemoryServer();
        await using var buyer = server.CreateLocks();
        var db = new ShopContext(afterCommit: () => Check(server.Expire("seats-1"), "the lock outlasts the commit"));
        Check(await BoxOffice.BuyAsync(buyer, db, 1), "a committed sale stands, although its lease has ended");
    }

    static void Check(bool holds, string what)
    {
        if (!holds) throw new Exception($"not so: {what}");
    }
}

/// <summary>
/// Has the names of Entity Framework that the README uses, because these tests download no package. It has no cache,
/// so it says nothing about how Entity Framework behaves.
/// </summary>
sealed class ShopContext(Action afterCommit) : IAsyncDisposable
{
    public ShopContext Database => this;
    public ShopContext ChangeTracker => this;
    public ShopContext Shows => this;
    public int Free { get; set; } = 1;

    public Task<ShopContext> BeginTransactionAsync() => Task.FromResult(this);
    public Task CheckFenceAsync(string _1, long _2) => Task.CompletedTask;
    public void Clear() { }
    public Task<ShopContext> FindAsync(int _) => Task.FromResult(this);
    public Task SaveChangesAsync() => Task.CompletedTask;
    public Task CommitAsync() => Task.Run(afterCommit);
    public ValueTask DisposeAsync() => ValueTask.CompletedTask;
}
