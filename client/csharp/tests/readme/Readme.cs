using Ticketing;

/// <summary>Calls each example of the README. tools/test.sh compiles it together with the README's blocks.</summary>
static class Readme
{
    public static async Task RunAll()
    {
        await using var locks = Locks.Create(new LocksOptions { Transport = LocksTransport.Native });
        using var shutdown = new CancellationTokenSource();
        var scheduler = Scheduler.RunAsync(locks, (_, _) => shutdown.CancelAsync(), shutdown.Token);
        await scheduler.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Check(scheduler.IsCanceled, "the scheduler leads until the shutdown");

        await using var alone = new Ticketing.Testing.InMemoryServer().CreateLocks();
        Check(await Cleanup.OnTimerAsync(alone, _ => Task.CompletedTask, CancellationToken.None), "the job runs");
    }

    static void Check(bool holds, string what)
    {
        if (!holds) throw new Exception($"not so: {what}");
    }
}
