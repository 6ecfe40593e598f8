#nullable enable
namespace Ticketing.Core;

/// <summary>An address that is dialled again whenever it has no session.</summary>
internal sealed class Peer(string address, bool isHinted)
{
    public string Address => address;

    /// <summary>A node named this address, and the settings do not have it.</summary>
    public bool IsHinted => isHinted;

    /// <summary>A node has listed it for a seat, and the settings do not have it.</summary>
    public bool IsLearned { get; set; }

    /// <summary>The last error that was reported since a session was opened.</summary>
    public string? Warned { get; set; }

    public Session? Session { get; set; }

    /// <summary>Why the last dial or session ended.</summary>
    public Exception? Error { get; set; }

    /// <summary>The first dial has no result yet.</summary>
    public bool IsUntried => Session is null && Error is null;

    /// <summary>When to dial. It is <see cref="Broker.Never"/> during a dial or a session.</summary>
    public double DialAt { get; set; } = Broker.LongAgo;

    public int Failures { get; set; }

    /// <summary>The last dial met a node of another domain that serves or names a cluster leader.</summary>
    public bool IsStranger { get; set; }

    /// <summary>Its session was ended to find the cluster leader, and the next dial has no outcome yet.</summary>
    public bool Redials { get; set; }
}

/// <summary>What is known of one connection to a node that has proved itself.</summary>
internal sealed class Session
{
    private const double PingAfterMs = 5000;
    private const double DeadAfterMs = 15_000;

    private double pingedAt;

    public Session(Peer peer, Welcome welcome, bool hasAlternatives, double now)
    {
        Peer = peer;
        Serves = welcome.Serves;
        MaxInFlight = welcome.MaxInFlight;
        HasAlternatives = hasAlternatives;
        OpenedAt = WroteAt = ReadAt = pingedAt = now;
        AskFeatures();
    }

    public Peer Peer { get; }

    public uint MaxInFlight { get; }

    /// <summary>The name that was dialled has other IP addresses too.</summary>
    public bool HasAlternatives { get; }

    public double OpenedAt { get; }

    public bool Serves { get; set; }

    /// <summary>The cluster leader that the node has named last, or "" for none.</summary>
    public string Names { get; set; } = "";

    /// <summary>The client was still searching for the cluster leader after the welcome.</summary>
    public bool Searches { get; init; }

    public double WroteAt { get; set; }

    public double ReadAt { get; set; }

    /// <summary>Requests that wait for the next write.</summary>
    public Requests Out { get; } = new();

    /// <summary>Acquires without an answer. Extensions do not count.</summary>
    public int InFlight { get; set; }

    /// <summary>Written requests of all kinds without an answer. Only these can still fill the socket.</summary>
    public int Unanswered { get; set; }

    /// <summary>Pings for features without an answer. A default lease waits while there are any.</summary>
    public int FeaturePings { get; private set; }

    public bool OffersNodes { get; private set; }

    /// <summary>The term that the node has told with the addresses of the nodes.</summary>
    public ulong Term { get; set; }

    /// <summary>A release at close was encoded, so the end of the connection would release a lock.</summary>
    public bool HasNotes { get; set; }

    public uint LongestLeaseMs { get; private set; } = Wire.MaxLeaseMs;

    public bool IsOpen => Peer.Session == this;

    public double DeadAt => ReadAt + DeadAfterMs;

    public void AskFeatures()
    {
        FeaturePings++;
        Out.Ping(Wire.FeaturesOwner);
    }

    public void TakeFeatures(ulong features)
    {
        FeaturePings = Math.Max(0, FeaturePings - 1);
        OffersNodes = (features & 4) == 4;
        var longest = (uint)(features >> 32);
        LongestLeaseMs = longest == 0 ? Wire.MaxLeaseMs : longest;
    }

    /// <summary>Pings after a silence in either direction, and returns when to look again.</summary>
    public double MaybePing(double now)
    {
        var due = Math.Min(WroteAt, Math.Max(ReadAt, pingedAt)) + PingAfterMs;
        if (now < due) return due;
        Out.Ping(owner: 0);
        pingedAt = now;
        return now + PingAfterMs;
    }
}
