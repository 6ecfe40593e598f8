#nullable enable
namespace Ticketing.Core;

/// <summary>
/// What to acquire. The lease may be cut to ShortestLeaseMs if the domain grants no longer one. A waiter that tells its
/// age gets its place in the queue back after a change of the cluster leader. LeadLeaseMs is the lease with which a
/// standby will lead. If it is too long, it is sent, so that it is refused now.
/// </summary>
internal readonly record struct CallTerms(
    string Key, double WaitMs, uint LeaseMs, uint ShortestLeaseMs, bool TellsAge, uint LeadLeaseMs = 0);

/// <summary>Hears the result of a call, unless the call was cancelled before it had one.</summary>
internal interface ICaller
{
    void Granted(Grant grant, double now);

    void Refused(LockException error, double now);
}

/// <summary>A caller's wish for a lock. It is unsent, or has one attempt in flight, or is over.</summary>
internal sealed class Call(CallTerms terms, long number, double began, ICaller caller) : IResult
{
    /// <summary>How long a call with a wait of 0 looks for a node that serves.</summary>
    private const double TryForMs = 1000;
    private const double MinPauseMs = 50;
    private const double MaxPauseMs = 1000;

    private double pauseMs = MinPauseMs;
    private string refuser = "";
    private double retryAt; // when the node that refused may be asked again
    private double hopAt; // when another node may be asked

    public CallTerms Terms => terms;

    /// <summary>The place of this call among all calls.</summary>
    public long Number => number;

    public double Began => began;

    public double WaitUntil => began + (terms.WaitMs > 0 ? terms.WaitMs : TryForMs);

    public bool KeepsPlace => terms.WaitMs > 0 && terms.TellsAge;

    public Attempt? Attempt { get; set; }

    public bool IsOver { get; set; }

    public Grant? Grant { get; set; }

    public LockException? Error { get; set; }

    /// <summary>Why the last attempt brought no grant. It is null before the first attempt.</summary>
    public string? Refusal { get; private set; }

    /// <summary>What ended the connection of the last attempt.</summary>
    public Exception? Cause { get; set; }

    /// <summary>Takes back what the last attempt may have been granted.</summary>
    public Release? Recall { get; set; }

    /// <summary>
    /// When an unsent call fails. While the first connections are opened, the servers get a second to answer, however
    /// short the wait is. That second does not include the client's own work: see <see cref="Routing.Worked"/>.
    /// </summary>
    public double ExpiresAt(double? startingSince) =>
        startingSince is { } since && Refusal is null
            ? Math.Max(WaitUntil, Math.Max(began, since) + TryForMs)
            : WaitUntil;

    public double NextAttemptAt(string address) => address == refuser ? retryAt : hopAt;

    /// <summary>Plans the pause after an attempt that brought no grant. hintMs is the server's wish, or 0.</summary>
    public void Pause(string refusal, string address, double hintMs, double jitter, double now)
    {
        var delay = hintMs > 0 ? Math.Max(hintMs, MinPauseMs) : pauseMs;
        if (hintMs == 0) pauseMs = Math.Min(2 * pauseMs, MaxPauseMs);
        var spread = Math.Clamp(WaitUntil - now - delay, 0, Math.Min(delay, MaxPauseMs)) / 2;
        retryAt = now + delay + (jitter * spread);
        hopAt = Refusal is null ? now : now + MinPauseMs; // Two nodes that refuse are not asked in turn without pause.
        Refusal = refusal;
        refuser = address;
    }

    public void Deliver(double now)
    {
        if (Grant is not null) caller.Granted(Grant, now);
        else if (Error is not null) caller.Refused(Error, now);
    }
}

/// <summary>One acquire. It is sent once, under an owner of its own.</summary>
internal sealed class Attempt
{
    /// <summary>How long after the end of its wait an acquire may stay unanswered.</summary>
    private const double ReplyPatienceMs = 10_000;

    /// <summary>How long a server may take to notice that a connection is silent.</summary>
    private const double OrphanWaitMs = 20_000;
    private const double DeadlineMarginMs = 50;

    private readonly double sentAt;
    private readonly double waitEnds;
    private readonly uint leaseMs;

    /// <summary>Encodes the acquire. The time was read before the write.</summary>
    public Attempt(Call call, Session session, ulong owner, double now)
    {
        var terms = call.Terms;
        Call = call;
        Session = session;
        Key = terms.Key;
        Owner = owner;
        sentAt = now;
        leaseMs = Math.Max(terms.ShortestLeaseMs, Math.Min(terms.LeaseMs, session.LongestLeaseMs));
        if (terms.LeadLeaseMs > session.LongestLeaseMs) leaseMs = terms.LeadLeaseMs;
        // An acquire that may wait is never sent as one that may not.
        var waitMs = Math.Min(terms.WaitMs, Math.Max(1, Math.Ceiling(call.WaitUntil - now)));
        waitEnds = now + waitMs;
        var ageMs = session.ReadsAge && call.KeepsPlace ? Math.Min(now - call.Began, Wire.MaxWaitMs) : 0;
        session.Out.Acquire(owner, Key, (uint)waitMs, leaseMs, (uint)ageMs);
    }

    /// <summary>It is null once the caller has gone.</summary>
    public Call? Call { get; set; }

    public Session Session { get; }

    public string Key { get; }

    public ulong Owner { get; }

    /// <summary>When to recall the acquire on another connection, once it has been withdrawn.</summary>
    public double RecallAt { get; set; } = Broker.Never;

    public double ReplyBy => waitEnds + ReplyPatienceMs;

    /// <summary>
    /// Returns the grant of an A. Its lease cannot end before the deadline: the node read the request after it was
    /// sent, and granted it no earlier than waitedMs after that. The margin is for clocks that run at different rates.
    /// </summary>
    public Grant ToGrant(ulong token, double waitedMs, string domain, double now)
    {
        var waited = Math.Min(waitedMs, now - sentAt);
        var margin = DeadlineMarginMs + (leaseMs / 100.0) + (waited / 1000);
        return new Grant(Key, Owner, token, domain, leaseMs, deadline: sentAt + waited + leaseMs - margin);
    }

    public Grant PossibleGrant() => new(Key, Owner, Wire.RecallToken, domain: "", leaseMs, Broker.LongAgo);

    /// <summary>Returns until when a grant may stand if no answer comes.</summary>
    public double MayStandUntil(double now) =>
        Math.Clamp(waitEnds, now, now + OrphanWaitMs) + (leaseMs * 1.01) + DeadlineMarginMs;
}
