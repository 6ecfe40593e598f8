#nullable enable
namespace Ticketing.Core;

/// <summary>Sends the requests of calls, asks again within their wait, and leaves no acquire behind.</summary>
internal sealed class Acquires(Broker broker)
{
    private const int MaxCalls = 1 << 16;

    /// <summary>How long a withdrawn acquire may stay unanswered before it is recalled on another connection.</summary>
    private const double WithdrawalPatienceMs = 1000;

    private readonly Dictionary<ulong, Attempt> attempts = []; // those in flight, by owner
    private readonly List<Call> unsent = []; // Some of them may have been cancelled.
    private bool isSorted = true; // unsent is in the order in which the calls were made
    private long made;
    private int open;

    /// <summary>An acquire waits to be sent. Extensions do not count.</summary>
    public bool HasUnsent => unsent.Exists(call => !call.IsOver && !call.IsExtension);

    public bool IsInFlight(ulong owner, Session session) =>
        attempts.TryGetValue(owner, out var attempt) && attempt.Session == session;

    public Call Start(CallTerms terms, ICaller caller, double now)
    {
        var call = new Call(terms, ++made, now, caller);
        if (++open > MaxCalls && !call.IsExtension)
        {
            var message = $"{Messages.Escape(terms.Key)}: this client already waits for {MaxCalls} locks";
            Fail(call, new LockException(Outcome.Busy, message));
            return call;
        }
        unsent.Add(call);
        if (broker.Routing.Route is null) broker.SweepBy(broker.Routing.IsRefusedEverywhere ? now : call.WaitUntil);
        return call;
    }

    /// <summary>Ends a call without a result. Only an acquire that already has a result still delivers it.</summary>
    public void Cancel(Call call, double now)
    {
        if (call.IsExtension) (call.Grant, call.Error) = (null, null);
        if (call.IsOver) return;
        if (call.Attempt is { IsExtension: true } extension) Forget(extension);
        else if (call.Attempt is { } attempt) Withdraw(attempt, now);
        Finish(call);
    }

    /// <summary>Withdraws and recalls every acquire. The calls go on if the process lasts long enough.</summary>
    public void Exit(double now)
    {
        foreach (var attempt in attempts.Values.Where(attempt => !attempt.IsExtension))
        {
            if (attempt.Call is { } call)
            {
                Withdraw(attempt, now);
                call.Attempt = null;
                Retry(call, "the program is exiting", address: "", hintMs: 0, now);
            }
            attempt.Session.Out.Release(attempt.Owner, attempt.Key, Wire.RecallToken);
        }
    }

    /// <summary>
    /// Encodes the requests that are due. Waiters for one key leave in the order of their calls. In the pause of an
    /// exit, only extensions leave.
    /// </summary>
    public void Dispatch(Session route, bool isPaused, double now)
    {
        if (unsent.Count == 0) return;
        if (!isSorted) unsent.Sort((a, b) => a.Number.CompareTo(b.Number));
        isSorted = true;
        var isOpen = !broker.Routing.HasTwoDomains;
        HashSet<string>? stalledKeys = null; // of the waiters that stay behind
        var kept = 0;
        for (var i = 0; i < unsent.Count; i++)
        {
            var call = unsent[i];
            if (call.IsOver) continue;
            var mayLeave = isOpen && (!isPaused || call.IsExtension);
            var hasRoom = route.InFlight < route.MaxInFlight || call.IsExtension;
            var isBehind = call.KeepsPlace && stalledKeys?.Contains(call.Terms.Key) == true;
            if (mayLeave && !isBehind && hasRoom && MaySend(call, route, now))
            {
                Send(call, route, now);
                continue;
            }
            unsent[kept++] = call;
            broker.JudgeBy(call.ExpiresAt(broker.Routing.StartingSince));
            if (call.KeepsPlace) (stalledKeys ??= []).Add(call.Terms.Key);
        }
        unsent.RemoveRange(kept, unsent.Count - kept);
    }

    /// <summary>Takes an A, T, B or E, and returns whether it answers an acquire.</summary>
    public bool Answer(Session session, in Reply reply, double now)
    {
        if (!attempts.TryGetValue(reply.Owner, out var attempt) || attempt.Session != session) return false;
        if (reply is { Op: Op.Granted, Token: 0 }) throw new IOException("the server sent a grant without a token");
        Forget(attempt);
        if (reply.Op == Op.Granted)
        {
            Granted(attempt.Call, attempt.ToGrant(reply.Token, reply.Ms, broker.Routing.Domain, now), now);
        }
        else if (reply.Op == Op.Error && IsWorthRepeating(attempt, reply.CodeName))
        {
            Lose(attempt, reply.Reason, now);
        }
        else if (attempt.Call is { } call)
        {
            if (reply.Op == Op.Busy) Retry(call, reply.Reason, session.Peer.Address, reply.Ms, now);
            else if (reply.Op == Op.Timeout) Fail(call, LockException.TimedOut(attempt.Key, Milliseconds(reply.Ms)));
            else Fail(call, new LockException(Outcome.Invalid, $"{Messages.Escape(call.Terms.Key)}: {reply.Reason}"));
        }
        return true;
    }

    public void SessionEnded(Session session, Exception cause, double now)
    {
        foreach (var attempt in attempts.Values.Where(attempt => attempt.Session == session).ToArray())
        {
            if (attempt.Call is { } call) call.Cause = cause;
            Forget(attempt);
            Lose(attempt, $"the connection to {session.Peer.Address} ended: {cause.Message}", now);
        }
    }

    /// <summary>Ends the calls whose time is over.</summary>
    public void Sweep(double now)
    {
        var routing = broker.Routing;
        var isHopeless = routing.IsRefusedEverywhere && !routing.HasServed;
        var startingSince = routing.StartingSince;
        foreach (var call in unsent.Where(call => !call.IsOver))
        {
            if (isHopeless || broker.IsDue(call.ExpiresAt(startingSince), now)) Fail(call, FailureOf(call, now));
        }
        unsent.RemoveAll(call => call.IsOver);

        foreach (var attempt in attempts.Values) // A dictionary allows removals during an enumeration.
        {
            if (attempt.IsExtension && broker.IsDue(attempt.ReplyBy, now))
            {
                Forget(attempt);
                Lose(attempt, "the server did not answer", now);
            }
            else if (attempt.Call is { } call && broker.IsDue(attempt.ReplyBy, now))
            {
                Withdraw(attempt, now);
                Fail(call, LockException.AnswerLost(attempt.Key, Milliseconds(attempt.MayStandUntil(now) - now)));
            }
            else if (routing.Route is { } route && route != attempt.Session && broker.IsDue(attempt.RecallAt, now))
            {
                attempt.RecallAt = Broker.Never;
                broker.Releases.StartUnattended(attempt.PossibleGrant(), attempt.MayStandUntil(now));
            }
        }
    }

    private static TimeSpan Milliseconds(double ms) => TimeSpan.FromMilliseconds(Math.Max(0, Math.Ceiling(ms)));

    /// <summary>Reports whether a request may be sent again after an E.</summary>
    private static bool IsWorthRepeating(Attempt attempt, string codeName) =>
        attempt.IsExtension ? codeName == "indeterminate" : !codeName.StartsWith("invalid_", StringComparison.Ordinal);

    private bool MaySend(Call call, Session route, double now)
    {
        var mayBeCut = call.Terms.ShortestLeaseMs < call.Terms.LeaseMs;
        if (mayBeCut && route.FeaturePings > 0) return false;
        if (call.Refusal is null) return true;
        if (now >= call.WaitUntil || call.Recall is { Outcome: null }) return false;
        return broker.IsDue(call.NextAttemptAt(route.Peer.Address), now);
    }

    private void Send(Call call, Session route, double now)
    {
        ulong owner;
        do
        {
            // Clones of one memory snapshot have the same random numbers, so the clock is mixed in.
            owner = broker.Random.NextOwner() ^ (ulong)(now * 1e6);
        }
        while (owner is 0 or Wire.FeaturesOwner || attempts.ContainsKey(owner));
        call.Attempt = new Attempt(call, route, owner, now);
        call.AskedAt = now;
        call.Recall = null;
        call.Cause = null;
        attempts.Add(owner, call.Attempt);
        if (!call.IsExtension) route.InFlight++;
    }

    private void Granted(Call? call, Grant grant, double now)
    {
        if (call is not null && (call.IsExtension || now < grant.Deadline))
        {
            if (!call.IsExtension) broker.Releases.Hold(grant);
            call.Grant = grant;
            Finish(call);
            return;
        }
        var release = broker.Releases.StartUnattended(grant, now + grant.LeaseMs);
        if (call is null) return;
        call.Recall = release;
        Retry(call, "the grant came too late to be used, and was given back", address: "", hintMs: 0, now);
    }

    /// <summary>Asks again after a request that will never be answered. An acquire is recalled first.</summary>
    private void Lose(Attempt attempt, string reason, double now)
    {
        var recall = attempt.IsExtension
            ? null
            : broker.Releases.StartUnattended(attempt.PossibleGrant(), attempt.MayStandUntil(now));
        if (attempt.Call is not { } call) return;
        call.Recall = recall;
        Retry(call, reason, attempt.Session.Peer.Address, hintMs: 0, now);
    }

    private void Retry(Call call, string refusal, string address, double hintMs, double now)
    {
        call.Pause(refusal, address, hintMs, broker.Random.NextFraction(), now);
        unsent.Add(call);
        isSorted = false;
        broker.JudgeBy(call.WaitUntil);
    }

    private void Withdraw(Attempt attempt, double now)
    {
        attempt.Call = null;
        attempt.RecallAt = now + WithdrawalPatienceMs;
        attempt.Session.Out.Release(attempt.Owner, attempt.Key, Wire.WithdrawalToken);
        broker.SweepBy(attempt.RecallAt);
    }

    private void Forget(Attempt attempt)
    {
        attempts.Remove(attempt.Owner);
        if (!attempt.IsExtension) attempt.Session.InFlight--;
        if (attempt.Call is { } call) call.Attempt = null;
    }

    /// <summary>Returns the error of a call whose wait has ended while it was unsent.</summary>
    private LockException FailureOf(Call call, double now)
    {
        if (call.Recall is { Outcome: null or Ending.Unconfirmed } recall)
            return LockException.AnswerLost(call.Terms.Key, Milliseconds(recall.GiveUpAt - now), call.Cause);
        var routing = broker.Routing;
        var reason = routing.Obstacles() ?? call.Refusal ?? "earlier acquires of this client wait for the server";
        var message = $"{Messages.Escape(call.Terms.Key)}: {reason}";
        var cause = routing.LastError ?? call.Cause;
        if (routing.IsRefusedWhereAnswered) return new MisconfiguredException(message, cause);
        return new LockException(Outcome.Busy, message, cause: cause);
    }

    private void Fail(Call call, LockException error)
    {
        call.Error = error;
        Finish(call);
    }

    private void Finish(Call call)
    {
        open--;
        call.IsOver = true;
        broker.Results.Enqueue(call);
    }
}
