#nullable enable
using Ticketing.Core;

namespace Ticketing.Native;

/// <summary>Connects a program's lock with the broker.</summary>
internal abstract class NativeClaim(NativeTransport transport, Locks.Lock asked, double began) : Claim
{
    private bool isEnding;

    internal override TimeSpan Passed => SinceBeginning(Clock.Now());

    protected Broker Broker => transport.Broker;

    protected abstract bool IsLeft { get; }

    protected abstract bool IsNoted { get; }

    /// <summary>Ends the lock because its client closes.</summary>
    public void Close()
    {
        asked.OnClosed();
        if (!asked.IsGranted) Cancel();
        else if (IsLeft) Forget();
        else Release();
    }

    /// <summary>Ends the lock or its wait without the broker, which an exception may have left in any state.</summary>
    public void Fail(Exception cause)
    {
        var reason = $"the client was restarted after {cause.GetType()}";
        if (asked.IsGranted) Finish(isEnding ? Ending.Unconfirmed : Ending.NotHeld, reason, keepsKey: false);
        else Refused(LockException.AnswerLost(asked.Key, asked.Terms.Lease, cause));
    }

    public void Refused(LockException error)
    {
        transport.Claims.Remove(this);
        asked.OnRefused(error);
    }

    public void Granted(ulong token, double deadline) => asked.OnGranted(token, SinceBeginning(deadline));

    public void Extended(double deadline) => asked.OnDeadlineMoved(SinceBeginning(deadline));

    internal override void Cancel()
    {
        transport.Claims.Remove(this);
        Release();
    }

    internal override void Release()
    {
        if (isEnding) return;
        isEnding = true;
        if (transport.HasFailed) return;
        var now = Clock.Now();
        try
        {
            End(now);
        }
        catch (OutOfMemoryException error)
        {
            transport.Fail(error);
        }
        transport.Flush(now);
    }

    /// <summary>Sends the release of an expired grant once. Nobody waits for the answer.</summary>
    protected void SendLate(Grant grant)
    {
        if (isEnding) return;
        Broker.Routing.Route?.Out.Release(grant.Owner, grant.Key, grant.Token);
        transport.Flush(Clock.Now());
    }

    internal override void Leave()
    {
        ThrowIfNoted();
        var now = Clock.Now();
        LeaveToLease(now);
        asked.OnLeft();
        transport.Flush(now);
    }

    protected void ThrowIfNoted()
    {
        if (!IsNoted) return;
        transport.AwaitEndOfPause(); // An exception in a thread could change the exit code.
        var message = $"{Messages.Escape(asked.Key)}: the program is exiting, and its end will release the lock";
        throw new LockException(Outcome.Busy, message);
    }

    protected static CallTerms ToCallTerms(in Terms terms)
    {
        var waitMs = terms.WaitsForever ? Broker.Never : Math.Ceiling(terms.Wait.TotalMilliseconds);
        var leaseMs = (uint)terms.Lease.TotalMilliseconds;
        var shortestMs = terms.IsDefaultLease ? (uint)Limits.ShortestLease(terms).TotalMilliseconds : leaseMs;
        return new CallTerms(terms.Key, waitMs, leaseMs, shortestMs) { IsLead = terms.Leads };
    }

    protected void Flush(double now) => transport.Flush(now);

    /// <summary>Withdraws the request, or releases what it was granted.</summary>
    protected abstract void End(double now);

    protected abstract void LeaveToLease(double now);

    /// <summary>Sends nothing more for a claim that outlasts its client.</summary>
    protected virtual void Forget() { }

    /// <summary>Tells the lock how it has ended. A claim that keeps its key stays until it has given it back.</summary>
    protected void Finish(Ending ending, string? reason, bool keepsKey)
    {
        if (!keepsKey) transport.Claims.Remove(this);
        if (asked.IsGranted) asked.OnEnded(ending, reason);
    }

    private TimeSpan SinceBeginning(double moment) => TimeSpan.FromMilliseconds(moment - began);
}

/// <summary>The claim of a lock.</summary>
internal sealed class LockClaim : NativeClaim, ICaller
{
    private readonly Call call;

    public LockClaim(NativeTransport transport, Locks.Lock asked, double now)
        : base(transport, asked, now)
    {
        call = Broker.Acquires.Start(ToCallTerms(asked.Terms), this, now);
    }

    protected override bool IsLeft => call.Grant is { IsLeft: true };

    protected override bool IsNoted => call.Grant is { IsNoted: true };

    void ICaller.Granted(Grant grant, double now)
    {
        grant.Holder = (ending, _) => Finish(ending, reason: null, keepsKey: false);
        Granted(grant.Token, grant.Deadline);
    }

    void ICaller.Refused(LockException error, double now) => Refused(error);

    internal override void ReleaseLate()
    {
        if (call.Grant is { IsLeft: false } grant) SendLate(grant);
    }

    protected override void End(double now)
    {
        if (call.Grant is { } grant) Broker.Releases.Start(grant, grant.Holder, now);
        else Broker.Acquires.Cancel(call, now);
    }

    protected override void LeaveToLease(double now)
    {
        if (call.Grant is { } grant) grant.IsLeft = true;
    }
}

/// <summary>The claim of a lead.</summary>
internal sealed class LeadClaim : NativeClaim, ILeadListener, IRoundClaim
{
    private readonly Lead lead;
    private bool isKeptAtClose;

    public LeadClaim(NativeTransport transport, Locks.Lock asked, double now)
        : base(transport, asked, now)
    {
        var limitMs = asked.Terms.Limit?.TotalMilliseconds ?? Broker.Never;
        lead = new Lead(Broker, ToCallTerms(asked.Terms), limitMs, this);
        lead.Start(now);
    }

    protected override bool IsLeft => isKeptAtClose || lead.IsLeft;

    protected override bool IsNoted => lead.IsNoted;

    void ILeadListener.Ended(Ending ending, string? reason) => Finish(ending, reason, Broker.Leads.Contains(lead));

    void IRoundClaim.KeepAtClose(bool alsoAtExit)
    {
        ThrowIfNoted();
        isKeptAtClose = true;
        if (alsoAtExit) lead.KeepAtClose();
    }

    void IRoundClaim.Mark(TimeSpan lease)
    {
        var now = Clock.Now();
        lead.Mark((uint)lease.TotalMilliseconds, now);
        Flush(now);
    }

    internal override void Expire()
    {
        var now = Clock.Now();
        lead.Expire(now);
        Flush(now);
    }

    protected override void End(double now) => lead.End(now);

    protected override void LeaveToLease(double now) => lead.Leave(now);

    protected override void Forget() => lead.Forget(Clock.Now());
}
