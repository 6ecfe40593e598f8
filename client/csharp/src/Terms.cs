#nullable enable
namespace Ticketing;

/// <summary>What a caller asks for. A lead is the lock on the key that is its name.</summary>
internal readonly record struct Terms(string Key, TimeSpan Wait, TimeSpan Lease, bool Leads)
{
    /// <summary>How long a lead lasts at most. It is null for a lead without a limit, and for a lock.</summary>
    public TimeSpan? Limit { get; init; }

    /// <summary>The lease is a default, which is cut to the longest lease of the cluster.</summary>
    public bool IsDefaultLease { get; init; }

    /// <summary>The lead holds the round of a scheduled job.</summary>
    public bool HoldsRound { get; init; }

    public bool WaitsForever => Leads && Wait == Timeout.InfiniteTimeSpan;

    public static Terms OfLock(string key, TimeSpan wait, TimeSpan lease) => new(key, wait, lease, Leads: false);

    public static Terms OfLead(string name, TimeSpan wait, TimeSpan lease) => new(name, wait, lease, Leads: true);
}
