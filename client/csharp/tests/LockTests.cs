using System.Reflection;

namespace Ticketing.Tests;

/// <summary>The interfaces, RunAsync, tasks and disposal, against a server and against the stand-in.</summary>
static class LockTests
{
    public static async Task OneHolderAtATime(Rig rig)
    {
        ILocks locks = rig.NewLocks();
        IHeldLock first;
        await using (first = await locks.AcquireAsync(rig.Key, Wait, Lease))
        {
            var refusal = await Fails(Outcome.Timeout, () => locks.AcquireAsync(rig.Key, Seconds(0.05), Lease));
            True(refusal.Left > TimeSpan.Zero && refusal.Left <= Lease);
            True(first.Left > TimeSpan.Zero && first.Left <= Lease);
        }
        Equal(TimeSpan.Zero, first.Left);
        True(!first.Ended.IsCancellationRequested);
        first.Release(); // A second release does no harm.
        var next = await locks.RunAsync(rig.Key, TimeSpan.Zero, Lease, (held, _) => Task.FromResult(held.TokenAsLong));
        True(next > first.TokenAsLong && (ulong)first.TokenAsLong == first.Token);
    }

    public static async Task ManyCallersExcludeEachOther(Rig rig)
    {
        var locks = rig.NewLocks();
        var inside = new int[8];
        await Task.WhenAll(Enumerable.Range(0, 32).Select(caller => Task.Run(async () =>
        {
            for (var i = 0; i < 20; i++)
            {
                await locks.RunAsync($"{rig.Key}-{caller % 8}", Wait, Lease, async (_, _) =>
                {
                    Equal(1, Interlocked.Increment(ref inside[caller % 8]));
                    await Task.Yield();
                    Interlocked.Decrement(ref inside[caller % 8]);
                });
            }
        })));
    }

    public static async Task ExtremeTimeSpansAreInvalid(Rig rig)
    {
        var locks = rig.NewLocks();
        foreach (var span in new[] { TimeSpan.MinValue, Forever, TimeSpan.MaxValue })
        {
            await Fails(Outcome.Invalid, () => locks.AcquireAsync("k", span, Lease));
            await Fails(Outcome.Invalid, () => locks.AcquireAsync("k", Wait, span));
            await Fails(Outcome.Invalid, () => locks.LeadAsync("k", Wait, Lease, span));
        }
        await Fails(Outcome.Invalid, () => locks.AcquireAsync("\ud83d", Wait, Lease));
        await ThrowsAsync<ArgumentNullException>(() => locks.AcquireAsync(null, Wait, Lease));
    }

    public static async Task TheEndOfTheLeaseStopsTheWork(Rig rig)
    {
        var locks = rig.NewLocks();
        await Fails(Outcome.NotHeld, () =>
            locks.RunAsync(rig.Key, Wait, Seconds(3), (_, stop) => Task.Delay(Wait, stop)));
        if (rig.IsInMemory) return;
        Eventually(() => rig.Log.Contains($"Warning {rig.Key}: the lease ended before the release"));
    }

    public static async Task AnInterruptedWaitLeavesNoLeadBehind(Rig rig)
    {
        var locks = rig.NewLocks();
        var holder = await locks.AcquireAsync(rig.Key, Wait, Lease);
        var waiter = new Thread(() => Throws<ThreadInterruptedException>(() => locks.Lead(rig.Key, Forever, Lease)));
        waiter.Start();
        Eventually(() => waiter.ThreadState == ThreadState.WaitSleepJoin);
        waiter.Interrupt();
        waiter.Join();
        await holder.ReleaseAsync();
        rig.IsReleased(rig.Key);
    }

    /// <summary>A pending interrupt strikes when the thread has to wait for the client's mutex.</summary>
    public static void AnInterruptDoesNotPreventARelease(Rig rig)
    {
        var locks = rig.NewLocks();
        var lead = locks.Lead(rig.Key, Wait, Lease);
        var worker = new Thread(() =>
        {
            Thread.CurrentThread.Interrupt();
            Throws<ThreadInterruptedException>(() =>
            {
                lead.Dispose();
                Thread.Sleep(Wait);
            });
        });
        lock (typeof(Locks).GetField("mutex", BindingFlags.NonPublic | BindingFlags.Instance).GetValue(locks))
        {
            worker.Start();
            worker.Join(Seconds(0.5));
        }
        worker.Join();
        rig.IsReleased(rig.Key);
    }

    public static async Task ALeadIsReleasedAtItsLimit(Rig rig)
    {
        var rival = rig.NewLocks();
        var error = await Fails(Outcome.NotHeld, () => rig.NewLocks().RunLeadAsync(
            rig.Key, Wait, Lease, limit: Seconds(3), async (lead, stop) =>
            {
                True(lead.Left <= Seconds(3));
                await rival.LeadAsync(rig.Key, Wait, Lease); // while the work still runs
                await Cancelled(stop);
            }));
        Contains("reached its limit", error.Message);
    }

    public static async Task ALockThatIsLeftOutlastsItsBlockAndItsClient(Rig rig)
    {
        var locks = rig.NewLocks();
        var kept = await locks.RunAsync(rig.Key, Wait, Lease, async (held, _) =>
        {
            await held.LeaveToLeaseAsync();
            return held;
        });
        await kept.DisposeAsync();
        await locks.DisposeAsync();
        True(kept.Left > TimeSpan.Zero && !kept.Ended.IsCancellationRequested);
        await rig.IsHeld(rig.Key);
    }

    public static async Task ALockThatIsLeftCanStillBeReleased(Rig rig)
    {
        var held = rig.NewLocks().Acquire(rig.Key, Wait, Lease);
        held.LeaveToLease();
        held.Release();
        rig.IsReleased(rig.Key);
        await Fails(Outcome.NotHeld, held.LeaveToLeaseAsync);
    }

    public static async Task ALeadThatIsLeftEndsWithItsLease(Rig rig)
    {
        var (open, closed) = (rig.NewLocks(), rig.NewLocks());
        var leads = new[] { open.Lead(rig.Key, Wait, Seconds(4)), closed.Lead($"{rig.Key}-2", Wait, Seconds(4)) };
        var ends = leads.Select(lead => lead.Ended).ToList();
        foreach (var lead in leads) lead.LeaveToLease();
        closed.Dispose();
        foreach (var ended in ends) await Cancelled(ended);
        foreach (var lead in leads) Eventually(() => lead.Left == TimeSpan.Zero);
    }

    public static void TheStandInExpiresOnRequest()
    {
        var server = new Testing.InMemoryServer();
        using var locks = server.CreateLocks();
        var (held, lead) = (locks.Acquire("k", Wait, Lease), locks.Lead("n", Wait, Lease));
        foreach (var key in new[] { "k", "n" })
            True(server.IsHeld(key) && server.Expire(key) && !server.IsHeld(key) && !server.Expire(key));
        True(held.Ended.IsCancellationRequested && lead.Left == TimeSpan.Zero);
    }
}
