#nullable enable
using Ticketing.Native;

namespace Ticketing;

/// <summary>The keys of the rounds in which a call of once may have left a grant behind. It is thread-safe.</summary>
internal sealed class UnsettledRounds
{
    private readonly Dictionary<string, double> ends = [];

    /// <summary>Remembers a round for the length of a lease, and forgets the rounds whose leases have ended.</summary>
    public void Add(string key, TimeSpan lease)
    {
        lock (ends)
        {
            var now = Clock.Now();
            foreach (var (other, end) in ends)
            {
                if (end <= now) ends.Remove(other);
            }
            ends[key] = Math.Max(ends.GetValueOrDefault(key, now), now + lease.TotalMilliseconds);
        }
    }

    public bool Contains(string key)
    {
        lock (ends) return ends.TryGetValue(key, out var end) && Clock.Now() < end;
    }
}
