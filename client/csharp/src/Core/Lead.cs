#nullable enable
namespace Ticketing.Core;

/// <summary>Hears what becomes of a lead. It may call the lead's End, Expire and Leave.</summary>
internal interface ILeadListener
{
    void Granted(ulong token, double deadline);

    void Extended(double deadline);

    void Refused(LockException error);

    void Ended(Ending ending, string? reason);
}

/// <summary>
/// A lock that its holder extends, by "The rule of a lead". It is a standby, and then a leader. At most one of its
/// calls is under way.
/// </summary>
internal sealed class Lead(Broker broker, CallTerms terms, double limitMs, ILeadListener listener) : ICaller, IResult
{
    /// <summary>
    /// The longest wait of one request. A deadline is early by a thousandth of the wait, which a short lease must
    /// cover.
    /// </summary>
    private const double MaxStandbyWaitMs = 600_000;

    private const double MarkTimeoutMs = 5000;

    private const string TakenAway = "the server no longer had its key, as after a forced release";

    private Phase phase;
    private Grant? held; // A standby has a grant only while it extends a short lease.
    private Call? call; // under way
    private double began;
    private double askAt = Broker.Never; // when the next call is due; Never while one is under way
    private double repeatAt; // when a standby may ask again at the earliest
    private double limitAt = Broker.Never;
    private double giveBackAt = Broker.Never; // of a lost lead
    private LockException? refusal; // why the last call of a standby failed
    private string? loss; // why the lead was lost, or was not turned into a mark
    private bool isInLastLease; // Its holder has stopped the extensions.

    /// <summary>The phase only moves forward.</summary>
    private enum Phase { Standby, Leading, Lost, Marking, Ending }

    public bool IsStandby => phase == Phase.Standby;

    public bool IsLeft => held is { IsLeft: true };

    public bool IsNoted => held is { IsNoted: true };

    private double WaitUntil => began + terms.WaitMs;

    public void Start(double now)
    {
        began = now;
        broker.Leads.Add(this);
        Ask(now);
    }

    /// <summary>Does what is due.</summary>
    public void Tick(double now)
    {
        CheckDeadline(now);
        if (broker.IsDue(giveBackAt, now)) End(now);
        if (phase == Phase.Marking && broker.IsDue(call!.WaitUntil, now))
            NotMarked($"no server has confirmed the mark within 5 s: {Obstacle()}", now);
        if (!broker.IsDue(askAt, now)) return;
        askAt = Broker.Never;
        if (held is not null) Extend(held, now);
        else if (now < WaitUntil || now < broker.PausedUntil) Ask(now); // No call fails in the pause of an exit.
        else GiveUp(now);
    }

    /// <summary>Gives everything back. The work has ended, or will never begin.</summary>
    public void End(double now)
    {
        if (phase == Phase.Leading) CheckDeadline(now);
        if (phase == Phase.Ending) return;
        Forget(now);
        if (held is not null) broker.Releases.Start(held, Released, now);
    }

    /// <summary>Ends the lead because its deadline has passed. Its holder may be the first to see that.</summary>
    public void Expire(double now)
    {
        if (phase >= Phase.Lost) return;
        var why = "it was left to its lease";
        if (!isInLastLease) why = $"its lease ended before it could be extended: {Obstacle()}";
        NotExtended(why, cause: null, now);
    }

    /// <summary>Leaves the lead to its lease. It goes on until its deadline, which no longer moves.</summary>
    public void Leave(double now)
    {
        KeepAtClose();
        isInLastLease = true;
        StopAsking(now);
    }

    /// <summary>Keeps the end of the client or the program from releasing the lead.</summary>
    public void KeepAtClose()
    {
        if (held is not null) held.IsLeft = true;
    }

    /// <summary>Turns the lead of a round into a mark. A lead that is lost is only forgotten.</summary>
    public void Mark(uint leaseMs, double now)
    {
        CheckDeadline(now);
        if (phase != Phase.Leading)
        {
            NotMarked("the lead had ended", now);
            return;
        }
        Leave(now);
        phase = Phase.Marking;
        var mark = terms with { WaitMs = MarkTimeoutMs, LeaseMs = leaseMs, ShortestLeaseMs = leaseMs, Extends = held };
        call = broker.Acquires.Start(mark, this, now);
        broker.SweepBy(call.WaitUntil);
    }

    /// <summary>Drops the lead without a release.</summary>
    public void Forget(double now)
    {
        phase = Phase.Ending;
        broker.Leads.Remove(this);
        StopAsking(now);
        if (held is not null) broker.Releases.Forget(held);
    }

    void ICaller.Granted(Grant grant, double now)
    {
        if (phase == Phase.Ending)
        {
            broker.Releases.Start(grant, done: null, now);
            return;
        }
        if (!TakeResult(now)) return;
        if (phase == Phase.Marking)
        {
            Forget(now);
            listener.Ended(Ending.Marked, reason: null);
            return;
        }
        if (held is null) held = grant;
        else held.Extend(grant);
        if (grant.IsShort) Extend(grant, now);
        else LeadWith(held, now);
    }

    void ICaller.Refused(LockException error, double now)
    {
        if (!TakeResult(now)) return;
        var why = error.Outcome == Outcome.Timeout ? TakenAway : error.Message;
        if (held is null) Retry(error, now);
        else if (phase == Phase.Marking) NotMarked(why, now);
        else NotExtended(why, error, now);
    }

    void IResult.Deliver(double now)
    {
        if (loss is not null) listener.Ended(Ending.NotHeld, loss);
        else if (refusal is not null) listener.Refused(refusal);
    }

    private void Ask(double now)
    {
        var ageMs = now - began;
        var waitMs = terms.WaitMs == 0 ? 0 : Math.Clamp(Math.Ceiling(terms.WaitMs - ageMs), 1, MaxStandbyWaitMs);
        call = broker.Acquires.Start(terms with { WaitMs = waitMs, AgeMs = ageMs }, this, now);
    }

    private void Extend(Grant grant, double now)
    {
        var waitMs = Math.Max(1, Math.Ceiling(grant.Deadline - now));
        call = broker.Acquires.Start(terms with { WaitMs = waitMs, Extends = grant }, this, now);
    }

    /// <summary>Ends the call under way, and returns whether its result still counts.</summary>
    private bool TakeResult(double now)
    {
        CheckDeadline(now);
        if (call is null) return false;
        if (held is null) repeatAt = call.RepeatAt;
        call = null;
        return true;
    }

    /// <summary>Begins or goes on to lead, with a full lease.</summary>
    private void LeadWith(Grant grant, double now)
    {
        var begins = phase == Phase.Standby;
        if (begins) limitAt = now + limitMs;
        phase = Phase.Leading;
        askAt = grant.Deadline - (grant.LeaseMs * 2.0 / 3);
        broker.SweepBy(Math.Min(askAt, limitAt));
        var deadline = Math.Min(grant.Deadline, limitAt);
        if (begins) listener.Granted(grant.Token, deadline);
        else listener.Extended(deadline);
    }

    private void CheckDeadline(double now)
    {
        if (held is not null && phase < Phase.Lost && broker.IsDue(Math.Min(held.Deadline, limitAt), now)) Expire(now);
    }

    /// <summary>Ends a lead for good. A standby only gives its short lease back, and asks again.</summary>
    private void NotExtended(string why, LockException? cause, double now)
    {
        StopAsking(now);
        if (phase == Phase.Leading)
        {
            Lose(why, now);
            return;
        }
        if (held is not null) broker.Releases.Start(held, done: null, now);
        held = null;
        var message = $"{Messages.Escape(terms.Key)}: the grant could not be extended, and was given back: {why}";
        Retry(cause is { Outcome: Outcome.Invalid } ? cause : new LockException(Outcome.Busy, message), now);
    }

    private void Lose(string why, double now)
    {
        loss = $"the lead was lost: {why}";
        phase = Phase.Lost;
        broker.Results.Enqueue(this);
        // The work may still run, so the key is kept. After one more lease, a release can take nothing from it.
        if (IsLeft) broker.Leads.Remove(this);
        else giveBackAt = Math.Min(now + terms.LeaseMs, limitAt);
        broker.SweepBy(giveBackAt);
    }

    private void NotMarked(string why, double now)
    {
        loss ??= why;
        Forget(now);
        broker.Results.Enqueue(this);
    }

    private string Obstacle() =>
        broker.Routing.Obstacles() ?? call?.Refusal ?? "the process was paused, or the server silent";

    /// <summary>Has a standby ask again, or give up.</summary>
    private void Retry(LockException error, double now)
    {
        refusal = error;
        // If only some nodes refuse this client, another node may still come back and serve it.
        var isLockedOut = error is MisconfiguredException && broker.Routing.IsRefusedEverywhere;
        if (now >= WaitUntil || error.Outcome == Outcome.Invalid || isLockedOut)
        {
            GiveUp(now);
            return;
        }
        askAt = Math.Min(repeatAt, WaitUntil);
        broker.SweepBy(askAt);
    }

    private void GiveUp(double now)
    {
        End(now);
        broker.Results.Enqueue(this);
    }

    private void Released(Ending answer, double now)
    {
        if (answer == Ending.NotHeld) loss ??= $"the lead was lost: {TakenAway}";
        listener.Ended(loss is null ? answer : Ending.NotHeld, loss);
    }

    private void StopAsking(double now)
    {
        askAt = Broker.Never;
        if (call is not null) broker.Acquires.Cancel(call, now);
        call = null;
    }
}
