#nullable enable
namespace Ticketing.Core;

/// <summary>The grants that this client holds, and those that it is giving back.</summary>
internal sealed class Releases(Broker broker)
{
    /// <summary>How long a holder waits for the answer to its release.</summary>
    public const double PatienceMs = 5000;

    /// <summary>How long an N waits for an R on another connection, where a later attempt may have won.</summary>
    private const double OvertakePatienceMs = 250;
    private const double RetryPauseMs = 100;

    /// <summary>Beyond this many releases, an unattended one is left to its lease.</summary>
    private const int MaxReleases = 1 << 16;

    private readonly Dictionary<ulong, Grant> held = []; // by owner
    private readonly Dictionary<ulong, Release> running = []; // by owner
    private readonly List<Release> unsent = []; // the running ones without a session

    public bool IsIdle => running.Count == 0;

    public void Hold(Grant grant)
    {
        held[grant.Owner] = grant;
        broker.SweepBy(grant.Deadline);
    }

    /// <summary>Drops a grant without a release.</summary>
    public void Forget(Grant grant) => held.Remove(grant.Owner);

    public bool HoldsAny(double now) => held.Values.Any(grant => now < grant.Deadline);

    /// <summary>Gives back a grant for its holder.</summary>
    public void Start(Grant grant, Action<Ending, double>? done, double now)
    {
        held.Remove(grant.Owner);
        Enlist(new Release(grant, now + PatienceMs, done));
    }

    /// <summary>Gives back a grant that reached no caller, or recalls an acquire.</summary>
    public Release StartUnattended(Grant grant, double giveUpAt)
    {
        if (running.TryGetValue(grant.Owner, out var earlier))
        {
            if (grant.Token == Wire.RecallToken) return earlier;
            Settle(earlier, Ending.Unconfirmed); // The recall may have overtaken the acquire. The token is exact.
        }
        var release = new Release(grant, giveUpAt, done: null);
        if (running.Count < MaxReleases) Enlist(release);
        return release;
    }

    /// <summary>Has every grant released with the end of the process, unless it is left to its lease.</summary>
    public void Exit(double now)
    {
        foreach (var grant in held.Values.Where(grant => !grant.IsLeft)) MaybeReleaseAtClose(grant);
        foreach (var release in unsent) release.RetryAt = now;
    }

    /// <summary>Stops waiting for answers, because the client closes.</summary>
    public void GiveUpAll()
    {
        foreach (var release in running.Values.ToArray()) Settle(release, Ending.Unconfirmed);
    }

    /// <summary>Encodes the releases that are due.</summary>
    public void Dispatch(Session route, double now)
    {
        var kept = 0;
        for (var i = 0; i < unsent.Count; i++)
        {
            var release = unsent[i];
            var grant = release.Grant;
            if (release.Outcome is not null || release.Attempts is { IsGone: true }) continue;
            // While an acquire is in flight on a connection, its owner names nothing else there.
            if (!broker.IsDue(release.RetryAt, now) || broker.Acquires.IsInFlight(grant.Owner, route))
            {
                unsent[kept++] = release;
                continue;
            }
            release.Session = route;
            route.Out.Release(grant.Owner, grant.Key, grant.Token);
        }
        unsent.RemoveRange(kept, unsent.Count - kept);
    }

    /// <summary>Has the releases sent again whose session has ended or does not serve.</summary>
    public void TakeFrom(Func<Session, bool> isUseless)
    {
        foreach (var release in running.Values)
        {
            if (release.Session is null || !isUseless(release.Session)) continue;
            release.LeaveAttempt();
            unsent.Add(release);
        }
    }

    /// <summary>Takes an R, N, B or E.</summary>
    public void Answer(Session session, in Reply reply, double now)
    {
        if (!running.TryGetValue(reply.Owner, out var release)) return;
        var grant = release.Grant;
        if (reply.Op is Op.Released or Op.NotHeld)
        {
            if (reply.Token != grant.Token) return;
            if (reply.Op == Op.Released) Settle(release, Ending.Released);
            else NotHeld(release, session, now);
        }
        else if (release.Attempts is { } attempts && attempts.Refused(session, isBusy: reply.Op == Op.Busy))
        {
            if (attempts.IsGone) MaybeConclude(release, attempts, now);
        }
        else if (release.Session == session)
        {
            if (reply.Op == Op.Error) // B promises that this attempt had no effect, and E does not.
            {
                release.LeaveAttempt();
                release.Attempts?.Refused(session, isBusy: false);
            }
            release.Session = null;
            release.RetryAt = now + Math.Max(RetryPauseMs, reply.Ms);
            unsent.Add(release);
        }
    }

    public void Sweep(double now, bool mayJudge)
    {
        foreach (var grant in held.Values.Where(grant => broker.IsDue(grant.Deadline, now)).ToArray())
        {
            held.Remove(grant.Owner);
            broker.Results.Enqueue(grant);
        }
        if (!mayJudge) return;
        foreach (var release in running.Values.ToArray())
        {
            if (release.Attempts is { IsGone: true } attempts) MaybeConclude(release, attempts, now);
            else if (broker.IsDue(release.GiveUpAt, now)) Settle(release, Ending.Unconfirmed);
        }
        unsent.RemoveAll(release => release.Outcome is not null);
    }

    /// <summary>Without a cluster leader, the lease ends the grant.</summary>
    private void MaybeReleaseAtClose(Grant grant)
    {
        if (broker.Routing.Route is not { } route) return;
        route.Out.ReleaseAtClose(grant.Owner, grant.Key, grant.Token);
        route.HasNotes = true;
        grant.IsNoted = true;
    }

    private void NotHeld(Release release, Session session, double now)
    {
        var grant = release.Grant;
        if (release.Attempts is not { } attempts || !release.IsAttended)
        {
            Settle(release, Ending.NotHeld);
            return;
        }
        release.LeaveAttempt();
        attempts.NotHeld(session, isRunning: now < grant.Deadline && grant.Domain == broker.Routing.Domain);
        if (!attempts.IsExcusable) release.GiveUpAt = Math.Min(release.GiveUpAt, now + OvertakePatienceMs);
        MaybeConclude(release, attempts, now);
    }

    private void MaybeConclude(Release release, ReleaseAttempts attempts, double now)
    {
        if (attempts.Conclude(isOverdue: broker.IsDue(release.GiveUpAt, now)) is { } outcome) Settle(release, outcome);
    }

    private void Enlist(Release release)
    {
        running[release.Grant.Owner] = release;
        unsent.Add(release);
        broker.SweepBy(release.GiveUpAt);
    }

    private void Settle(Release release, Ending outcome)
    {
        running.Remove(release.Grant.Owner);
        release.Outcome = outcome;
        broker.Results.Enqueue(release);
    }
}
