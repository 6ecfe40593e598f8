#nullable enable
namespace Ticketing.Core;

/// <summary>Hears what becomes of a lead. It may call the lead's End and Leave.</summary>
internal interface ILeadListener
{
    void Granted(ulong token, double deadline);

    void Extended(double deadline);

    void Refused(LockException error);

    void Ended(Ending ending, string? reason);
}

/// <summary>
/// One candidate and its tenure, by "The rule of a lead": a leader holds two keys in turn, and takes the next before it
/// releases the last. The key of the terms is the name of the lead. At most one acquire is under way at a time.
/// </summary>
internal sealed class Lead(Broker broker, CallTerms terms, double limitMs, ILeadListener listener) : ICaller, IResult
{
    public const uint CandidateLeaseMs = 1000;

    private const double CandidatePauseMs = 10;

    /// <summary>
    /// A deadline is early by a thousandth of the wait, so a much longer wait would use up the lease.
    /// </summary>
    private const double MaxCandidateWaitMs = 120_000;

    /// <summary>Before a longer wait, a candidate compares its full lease with the servers' limit.</summary>
    private const double MaxUncheckedWaitMs = 1000;

    /// <summary>How long a lost lead keeps its key, so that the work can stop before a successor begins.</summary>
    private const double GraceMs = 1000;

    private Phase phase;
    private int index; // 0 or 1: the key that is held, or else the key to wait for
    private Grant? held;
    private Call? call;
    private double waitUntil;
    private double askAt; // when the next acquire is due; Never while one is under way
    private double limitAt = Broker.Never;
    private double giveBackAt = Broker.Never; // of a lost lead
    private int releasing; // releases without an answer
    private Ending outcome = Ending.Released;
    private string? reason; // why the lead was lost

    /// <summary>The phase only moves forward.</summary>
    private enum Phase { Campaigning, Leading, Lost, Ending }

    public bool IsLeft => held is { IsLeft: true };

    public bool IsNoted => held is { IsNoted: true };

    public void Start(double now)
    {
        waitUntil = now + terms.WaitMs;
        askAt = now;
        broker.Leads.Add(this);
        Tick(now);
    }

    /// <summary>Does what is due.</summary>
    public void Tick(double now)
    {
        CheckDeadline(now);
        if (broker.IsDue(giveBackAt, now)) End(now);
        if (!broker.IsDue(askAt, now)) return;
        if (held is not null)
        {
            AskForOtherKey(Math.Ceiling(held.Deadline - now), now);
            return;
        }
        var waitMs = terms.WaitMs == 0 ? 0 : Math.Clamp(Math.Ceiling(waitUntil - now), 1, MaxCandidateWaitMs);
        var leadLeaseMs = waitMs > MaxUncheckedWaitMs ? terms.ShortestLeaseMs : 0;
        Ask(new CallTerms(KeyOf(index), waitMs, CandidateLeaseMs, CandidateLeaseMs, TellsAge: false, leadLeaseMs), now);
    }

    /// <summary>Gives everything back. The work has ended, or will never begin.</summary>
    public void End(double now)
    {
        CheckDeadline(now);
        if (phase == Phase.Ending) return;
        if (held is not null) Release(held, phase == Phase.Leading ? Broker.Never : Broker.LongAgo, now);
        phase = Phase.Ending;
        broker.Leads.Remove(this);
        StopAsking(now);
    }

    /// <summary>Leaves the held key to its lease. The tenure goes on until its deadline, which stays put.</summary>
    public void Leave(double now)
    {
        if (held is not null) held.IsLeft = true;
        StopAsking(now);
    }

    void ICaller.Granted(Grant grant, double now)
    {
        CheckDeadline(now);
        if (phase >= Phase.Lost || IsLeft)
        {
            Release(grant, Broker.LongAgo, now);
        }
        else if (held is null)
        {
            held = grant;
            AskForOtherKey(waitMs: 0, now);
        }
        else if (now < held.Deadline && grant.Domain == held.Domain)
        {
            ChangeKeys(held, grant, now);
        }
        else
        {
            Release(grant, Broker.LongAgo, now);
            var tooLate = $"{Messages.Escape(terms.Key)}: the grant came too late to be used, and was given back";
            if (phase == Phase.Leading) Lose("the server was restarted or replaced", now);
            else Retry(new LockException(Outcome.Busy, tooLate), now);
        }
    }

    void ICaller.Refused(LockException error, double now)
    {
        CheckDeadline(now);
        if (phase >= Phase.Lost || IsLeft) return;
        if (phase == Phase.Campaigning) Retry(error, now);
        else if (error.Outcome == Outcome.Invalid) Lose(error.Message, now);
        else Pause(now);
    }

    void IResult.Deliver(double now) => listener.Ended(outcome, reason);

    private string KeyOf(int index) => $"{terms.Key}#lead.{index}";

    private void AskForOtherKey(double waitMs, double now) =>
        Ask(terms with { Key = KeyOf(1 - index), WaitMs = waitMs, TellsAge = phase == Phase.Leading }, now);

    private void Ask(CallTerms next, double now)
    {
        askAt = Broker.Never;
        call = broker.Acquires.Start(next, this, now);
    }

    private void ChangeKeys(Grant last, Grant next, double now)
    {
        var wasLeading = phase == Phase.Leading;
        if (!wasLeading) limitAt = now + limitMs;
        phase = Phase.Leading;
        Release(last, wasLeading ? Broker.Never : Broker.LongAgo, now);
        if (last.IsNoted) broker.Releases.MaybeReleaseAtClose(next);
        held = next;
        index = 1 - index;
        askAt = next.Deadline - (next.LeaseMs * 2.0 / 3);
        broker.SweepBy(Math.Min(askAt, limitAt));
        var deadline = Math.Min(next.Deadline, limitAt);
        if (wasLeading) listener.Extended(deadline);
        else listener.Granted(next.Token, deadline);
    }

    /// <summary>Chooses where a candidate waits next, or gives up.</summary>
    private void Retry(LockException error, double now)
    {
        var refusedIndex = held is null ? index : 1 - index;
        if (held is not null) Release(held, Broker.LongAgo, now);
        held = null;
        // If only some nodes refuse this client, another node may still come back and serve it.
        var isLockedOut = error is MisconfiguredException && broker.Routing.IsRefusedEverywhere;
        if (now >= waitUntil || error.Outcome == Outcome.Invalid || isLockedOut)
        {
            End(now);
            listener.Refused(error);
        }
        else if (error.Outcome == Outcome.Timeout && error.Left.TotalMilliseconds > CandidateLeaseMs)
        {
            index = refusedIndex; // Only a leader has so long a lease.
            askAt = now;
            Tick(now);
        }
        else
        {
            index = 0; // Candidates in both queues would keep both keys held for ever.
            Pause(now);
        }
    }

    private void Pause(double now)
    {
        askAt = now + CandidatePauseMs;
        broker.SweepBy(askAt);
    }

    /// <summary>Releases a key. The answer "not held" before showsGapUntil means that the tenure had a gap.</summary>
    private void Release(Grant grant, double showsGapUntil, double now)
    {
        releasing++;
        broker.Releases.Start(grant, Released, now);

        void Released(Ending answer, double then)
        {
            releasing--;
            CheckDeadline(then);
            if (answer == Ending.NotHeld && then < showsGapUntil)
                Lose("the server no longer had its key, as after a forced release", then);
            else if (answer == Ending.Unconfirmed && phase == Phase.Leading && then < grant.Deadline)
                Release(grant, grant.Deadline, then); // The next change of keys needs this key.
            else if (answer == Ending.Unconfirmed && grant == held && outcome == Ending.Released)
                outcome = answer;
            if (phase == Phase.Ending && releasing == 0) broker.Results.Enqueue(this);
        }
    }

    private void CheckDeadline(double now)
    {
        if (phase != Phase.Leading || held is null || !broker.IsDue(Math.Min(held.Deadline, limitAt), now)) return;
        var obstacle = broker.Routing.Obstacles() ?? call?.Refusal ?? "the process was paused, or the server silent";
        Lose(IsLeft ? "it was left to its lease" : $"its lease ended before it could be extended: {obstacle}", now);
    }

    private void Lose(string why, double now)
    {
        reason ??= $"the lead was lost: {why}";
        outcome = Ending.NotHeld;
        if (phase != Phase.Leading) return;
        phase = Phase.Lost;
        StopAsking(now);
        broker.Results.Enqueue(this);
        if (IsLeft) broker.Leads.Remove(this);
        else giveBackAt = Math.Min(now + GraceMs, limitAt);
        broker.SweepBy(giveBackAt);
    }

    private void StopAsking(double now)
    {
        askAt = Broker.Never;
        if (call is not null) broker.Acquires.Cancel(call, now);
    }
}
