namespace Ticketing.Tests;

/// <summary>What `once` does with the exception of a job.</summary>
static class OnceTests
{
    static readonly OnceOptions Hourly =
        new(TimeSpan.FromHours(1)) { Scheduled = new DateTimeOffset(2100, 1, 1, 0, 0, 0, TimeSpan.Zero) };

    public static async Task AJobThatALostLeadCancelsIsNotHeld()
    {
        var server = new Testing.InMemoryServer();
        using var locks = server.CreateLocks();
        await Fails(Outcome.NotHeld, () => locks.OnceAsync("job", Hourly with { NoOverlap = true }, (_, stop) =>
        {
            server.Expire("job");
            return Task.Delay(Wait, stop);
        }));
    }

    public static async Task AJobThatIsCancelledOrTimesOutHasFailed(Rig rig)
    {
        var locks = rig.NewLocks();
        var options = Hourly with { ReleaseOnFailure = true };
        using var source = new CancellationTokenSource();
        await ThrowsAsync<OperationCanceledException>(() => locks.OnceAsync(rig.Key, options, (_, stop) =>
        {
            source.Cancel();
            return Task.Delay(Wait, stop);
        }, source.Token));
        await ThrowsAsync<TimeoutException>(() =>
            locks.OnceAsync(rig.Key, options, (_, _) => Task.Delay(Wait).WaitAsync(Seconds(0.01))));
        True(await locks.OnceAsync(rig.Key, options, (_, _) => Task.CompletedTask));
    }

    public static async Task AJobThatThrowsBeforeItsFirstAwaitHasFailed(Rig rig)
    {
        ILocks locks = rig.NewLocks();
        var options = Hourly with { ReleaseOnFailure = true };
        await ThrowsAsync<IOException>(() => locks.OnceAsync(rig.Key, options, (_, _) => throw new IOException()));
        True(await locks.OnceAsync(rig.Key, options, (run, _) => Task.Run(() => True(run.TokenAsLong > 0))));
    }
}
