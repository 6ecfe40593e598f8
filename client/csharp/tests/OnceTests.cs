namespace Ticketing.Tests;

/// <summary>What `once` does when its job throws or is cancelled.</summary>
static class OnceTests
{
    static readonly OnceOptions Hourly =
        new(TimeSpan.FromHours(1)) { Scheduled = new DateTimeOffset(2100, 1, 1, 0, 0, 0, TimeSpan.Zero) };

    /// <summary>The pause after a failure lasts 25 s.</summary>
    static readonly OnceOptions Slow = Hourly with { Window = Seconds(250) };
    static readonly TimeSpan LessThanThePause = Seconds(20);

    public static async Task AJobThatALostLeadCancelsIsNotHeld()
    {
        var server = new Testing.InMemoryServer();
        using var locks = server.CreateLocks();
        var options = Hourly with { NoOverlap = true, ReleaseOnFailure = true };
        await Fails(Outcome.NotHeld, () => locks.OnceAsync("job", options, (_, stop) =>
        {
            server.Expire("job");
            return Task.Delay(Wait, stop);
        }));
    }

    public static async Task ACancelledJobReleasesItsRoundAtOnce(Rig rig)
    {
        using var source = new CancellationTokenSource();
        var call = rig.NewLocks().OnceAsync(rig.Key, Slow, (_, stop) =>
        {
            source.Cancel();
            return Task.Delay(Wait, stop);
        }, source.Token);
        await ThrowsAsync<OperationCanceledException>(() => call.WaitAsync(LessThanThePause));
        await RunsAgain(rig);
    }

    public static async Task AnInterruptedJobReleasesItsRoundAtOnce(Rig rig)
    {
        var call = rig.NewLocks().OnceAsync(rig.Key, Slow, (_, _) =>
        {
            Thread.CurrentThread.Interrupt();
            Thread.Sleep(Wait);
            return Task.CompletedTask;
        });
        await ThrowsAsync<ThreadInterruptedException>(() => call.WaitAsync(LessThanThePause));
        await RunsAgain(rig);
    }

    public static async Task AJobThatReturnsAfterItsCancellationIsDone(Rig rig)
    {
        using var source = new CancellationTokenSource();
        var options = Hourly with { NoOverlap = true };
        True(await rig.NewLocks().OnceAsync(rig.Key, options, (_, _) => source.CancelAsync(), source.Token));
        True(await LeftOfRound(rig) > Hourly.Round);
    }

    public static async Task AnotherTokenIsAnErrorAndTheOwnTokenEndsThePause(Rig rig)
    {
        using var source = new CancellationTokenSource();
        var other = new CancellationToken(canceled: true);
        var call = await StartPause(rig, rig.NewLocks(), () => Task.FromCanceled(other), source.Token);
        source.Cancel();
        var error = await ThrowsAsync<OperationCanceledException>(() => call.WaitAsync(LessThanThePause));
        Equal(other, error.CancellationToken);
        await RunsAgain(rig);
    }

    public static async Task DisposingTheClientEndsThePause(Rig rig)
    {
        var locks = rig.NewLocks();
        var call = await StartPause(rig, locks, () => throw new IOException());
        locks.Dispose();
        await ThrowsAsync<IOException>(() => call.WaitAsync(LessThanThePause));
    }

    public static async Task AJobThatReturnsUnfinishedWorkHasFailed(Rig rig)
    {
        var locks = rig.NewLocks();
        var lazy = Task.FromResult(rig.Key.Select(char.ToUpper));
        var options = Hourly with { Window = Seconds(10) };
        await ThrowsAsync<InvalidOperationException>(() => locks.OnceAsync(rig.Key, options, (_, _) => lazy));
        await RunsAgain(rig);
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

    /// <summary>Returns a call whose job has failed, and which has kept its round for half a second since.</summary>
    static async Task<Task> StartPause(Rig rig, Locks locks, Func<Task> fail, CancellationToken cancellation = default)
    {
        var rival = rig.NewLocks();
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var call = locks.OnceAsync(rig.Key, Slow, (_, _) =>
        {
            started.SetResult();
            return fail();
        }, cancellation);
        await started.Task;
        await Fails(Outcome.Timeout, () => rival.AcquireAsync(RoundKey(rig), Seconds(0.5), Lease));
        return call;
    }

    static async Task RunsAgain(Rig rig) =>
        True(await rig.NewLocks().OnceAsync(rig.Key, Hourly, (_, _) => Task.CompletedTask));

    static string RoundKey(Rig rig) => $"{rig.Key}@2100-01-01T00:00:00Z";

    static async Task<TimeSpan> LeftOfRound(Rig rig)
    {
        var key = RoundKey(rig);
        var refusal = await Fails(Outcome.Timeout, () => rig.NewLocks().AcquireAsync(key, TimeSpan.Zero, Lease));
        return refusal.Left;
    }
}
