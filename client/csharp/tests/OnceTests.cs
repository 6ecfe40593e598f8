namespace Ticketing.Tests;

/// <summary>What `once` does when its job throws or is cancelled.</summary>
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

    public static async Task ACancelledJobStillMarksItsRound(Rig rig)
    {
        var locks = rig.NewLocks();
        using var source = new CancellationTokenSource();
        await ThrowsAsync<OperationCanceledException>(() => locks.OnceAsync(rig.Key, Hourly, (_, stop) =>
        {
            source.Cancel();
            return Task.Delay(Wait, stop);
        }, source.Token));
        locks.Dispose();
        True(await LeftOfRound(rig) > Hourly.Round);
    }

    public static async Task AJobThatDisposesItsClientLeavesItsRoundToTheWindow(Rig rig)
    {
        var locks = rig.NewLocks();
        await ThrowsAsync<IOException>(() => locks.OnceAsync(rig.Key, Hourly with { ReleaseOnFailure = true }, (_, _) =>
        {
            locks.Dispose();
            throw new IOException();
        }));
        True(await LeftOfRound(rig) < Seconds(51));
    }

    public static async Task AJobThatThrowsBeforeItsFirstAwaitHasFailed(Rig rig)
    {
        ILocks locks = rig.NewLocks();
        var options = Hourly with { ReleaseOnFailure = true };
        await ThrowsAsync<IOException>(() => locks.OnceAsync(rig.Key, options, (_, _) => throw new IOException()));
        True(await locks.OnceAsync(rig.Key, options, (run, _) => Task.Run(() => True(run.TokenAsLong > 0))));
    }

    static async Task<TimeSpan> LeftOfRound(Rig rig)
    {
        var key = $"{rig.Key}@2100-01-01T00:00:00Z";
        var refusal = await Fails(Outcome.Timeout, () => rig.NewLocks().AcquireAsync(key, TimeSpan.Zero, Lease));
        return refusal.Left;
    }
}
