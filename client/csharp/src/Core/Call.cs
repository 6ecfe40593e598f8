#nullable enable
namespace Ticketing.Core;

/// <summary>What to acquire. The lease may be cut to ShortestLeaseMs if the domain grants no longer one.</summary>
internal readonly record struct CallTerms(string Key, double WaitMs, uint LeaseMs, uint ShortestLeaseMs)
{
    public bool IsLead { get; init; }

    /// <summary>How long a standby had waited before this call.</summary>
    public double AgeMs { get; init; }

    /// <summary>The lead to extend. An extension holds nothing, so it is never withdrawn or recalled.</summary>
    public Grant? Extends { get; init; }
}

/// <summary>Hears the result of a call, unless the call was cancelled before it had one.</summary>
internal interface ICaller
{
    void Granted(Grant grant, double now);

    void Refused(LockException error, double now);
}

/// <summary>
/// A caller's wish for a lock, a lead or an extension. It is unsent, or has one attempt in flight, or is over.
/// </summary>
internal sealed class Call(CallTerms terms, long number, double began, ICaller caller) : IResult
{
    /// <summary>How long a call with a wait of 0 looks for a node that serves.</summary>
    private const double TryForMs = 1000;
    private const double MinPauseMs = 50;
    private const double MaxPauseMs = 1000;

    /// <summary>The shortest time between two requests of a standby.</summary>
    private const double StandbyPauseMs = 100;

    private double pauseMs = MinPauseMs;
    private string refuser = "";
    private double retryAt; // when the node that refused may be asked again
    private double hopAt; // when another node may be asked

    public CallTerms Terms => terms;

    /// <summary>The place of this call among all calls.</summary>
    public long Number => number;

    public double Began { get; } = began;

    public double WaitUntil => Began + (terms.WaitMs > 0 ? terms.WaitMs : TryForMs);

    /// <summary>When the last attempt was sent, or else when the call began.</summary>
    public double AskedAt { get; set; } = began;

    /// <summary>When a standby may send its next request.</summary>
    public double RepeatAt => AskedAt + StandbyPauseMs;

    public bool IsExtension => terms.Extends is not null;

    public bool KeepsPlace => terms.WaitMs > 0 && !IsExtension;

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
            ? Math.Max(WaitUntil, Math.Max(Began, since) + TryForMs)
            : WaitUntil;

    public double NextAttemptAt(string address)
    {
        var due = address == refuser ? retryAt : hopAt;
        return terms.IsLead && !IsExtension ? Math.Max(due, RepeatAt) : due;
    }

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

/// <summary>One acquire or extension. It is sent once, under an owner of its own.</summary>
internal sealed class Attempt
{
    /// <summary>How long after the end of its wait an acquire may stay unanswered.</summary>
    private const double ReplyPatienceMs = 10_000;

    /// <summary>How long a server may take to notice that a connection is silent.</summary>
    private const double OrphanWaitMs = 20_000;
    private const double DeadlineMarginMs = 50;

    // A standby that has waited so long may have vanished, so the server grants it only the short lease.
    private const double ShortAfterMs = 1000;
    private const uint ShortLeaseMs = 3000;

    private readonly bool isLead;
    private readonly double sentAt;
    private readonly double waitEnds;
    private readonly uint leaseMs;

    /// <summary>Encodes the request. The time was read before the write.</summary>
    public Attempt(Call call, Session session, ulong owner, double now)
    {
        var terms = call.Terms;
        Call = call;
        Session = session;
        Key = terms.Key;
        Owner = owner;
        sentAt = now;
        leaseMs = Math.Max(terms.ShortestLeaseMs, Math.Min(terms.LeaseMs, session.LongestLeaseMs));
        isLead = terms.IsLead;
        IsExtension = call.IsExtension;
        // An acquire that may wait is never sent as one that may not.
        var waitMs = call.KeepsPlace ? Math.Min(terms.WaitMs, Math.Max(1, Math.Ceiling(call.WaitUntil - now))) : 0;
        waitEnds = now + waitMs;
        var ageMs = call.KeepsPlace ? terms.AgeMs + now - call.Began : 0;
        if (terms.Extends is { } lead) session.Out.Extend(owner, Key, leaseMs, lead.Owner);
        else if (isLead) session.Out.Lead(owner, Key, (uint)waitMs, leaseMs, (uint)Math.Min(ageMs, uint.MaxValue));
        else session.Out.Acquire(owner, Key, (uint)waitMs, leaseMs, (uint)Math.Min(ageMs, Wire.MaxWaitMs));
    }

    /// <summary>It is null once the caller has gone.</summary>
    public Call? Call { get; set; }

    public Session Session { get; }

    public string Key { get; }

    public ulong Owner { get; }

    public bool IsExtension { get; }

    /// <summary>When to recall the acquire on another connection, once it has been withdrawn.</summary>
    public double RecallAt { get; set; } = Broker.Never;

    public double ReplyBy => waitEnds + ReplyPatienceMs;

    /// <summary>
    /// Returns the grant of an A. Its lease cannot end before the deadline: the node read the request after it was
    /// sent, and granted it no earlier than waitedMs after that. The margin is for clocks that run at different rates.
    /// </summary>
    public Grant ToGrant(ulong token, double waitedMs, string domain, double now)
    {
        var isShort = isLead && !IsExtension && waitedMs >= ShortAfterMs;
        var grantedMs = isShort ? ShortLeaseMs : leaseMs;
        var waited = IsExtension ? 0 : Math.Min(waitedMs, now - sentAt);
        var margin = DeadlineMarginMs + (grantedMs / 100.0) + (waited / 1000);
        var deadline = sentAt + waited + grantedMs - margin;
        return new Grant(Key, Owner, token, domain, grantedMs, deadline) { IsShort = isShort };
    }

    public Grant PossibleGrant() => new(Key, Owner, Wire.RecallToken, domain: "", leaseMs, Broker.LongAgo);

    /// <summary>Returns until when a grant may stand if no answer comes.</summary>
    public double MayStandUntil(double now) =>
        Math.Clamp(waitEnds, now, now + OrphanWaitMs) + (leaseMs * 1.01) + DeadlineMarginMs;
}
