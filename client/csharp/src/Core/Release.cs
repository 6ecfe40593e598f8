#nullable enable
namespace Ticketing.Core;

/// <summary>
/// A lock at a server. With the recall token, it stands for whatever its owner may have been granted.
/// </summary>
internal sealed class Grant(string key, ulong owner, ulong token, string domain, uint leaseMs, double deadline)
    : IResult
{
    public string Key => key;

    public ulong Owner => owner;

    public ulong Token => token;

    public string Domain => domain;

    public uint LeaseMs { get; private set; } = leaseMs;

    /// <summary>The client's own, early end of the lease.</summary>
    public double Deadline { get; private set; } = deadline;

    /// <summary>A standby was granted a short lease, which it must extend before it leads.</summary>
    public bool IsShort { get; init; }

    /// <summary>Is told "not held" if the lease ends before the release.</summary>
    public Action<Ending, double>? Holder { get; set; }

    /// <summary>The grant is left to its lease, so the end of the program does not release it.</summary>
    public bool IsLeft { get; set; }

    /// <summary>A release at close was sent for the grant. That cannot be withdrawn.</summary>
    public bool IsNoted { get; set; }

    /// <summary>Takes over the lease that an extension was granted. A lease never shrinks.</summary>
    public void Extend(Grant extension)
    {
        LeaseMs = extension.LeaseMs;
        Deadline = Math.Max(Deadline, extension.Deadline);
    }

    public void Deliver(double now) => Holder?.Invoke(Ending.NotHeld, now);
}

/// <summary>The giving back of one grant. Without a receiver of its outcome, it is unattended.</summary>
internal sealed class Release(Grant grant, double giveUpAt, Action<Ending, double>? done) : IResult
{
    public Grant Grant => grant;

    public bool IsAttended => done is not null;

    public double GiveUpAt { get; set; } = giveUpAt;

    public double RetryAt { get; set; } = Broker.LongAgo;

    /// <summary>The session on which the release waits for an answer.</summary>
    public Session? Session { get; set; }

    public Ending? Outcome { get; set; }

    /// <summary>The attempts that were left without an answer.</summary>
    public ReleaseAttempts? Attempts { get; private set; }

    /// <summary>Stops expecting the answer on its session, and remembers that the answer may still come.</summary>
    public void LeaveAttempt()
    {
        if (Session is not null) (Attempts ??= new ReleaseAttempts()).Add(Session);
        Session = null;
    }

    public void Deliver(double now)
    {
        if (Outcome is { } outcome) done?.Invoke(outcome, now);
    }
}
