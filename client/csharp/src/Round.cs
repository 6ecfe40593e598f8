#nullable enable
using System.Globalization;

namespace Ticketing;

/// <summary>One interval of a scheduled job: see "Arguments" and "The round key" in "The rule of once".</summary>
internal sealed record Round(string Key, DateTimeOffset Start, TimeSpan Length)
{
    private const int MaxNameBytes = 107;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LongestMark = TimeSpan.FromDays(24);

    /// <summary>A mark is longer than its round by this much, which covers clocks that differ.</summary>
    private static readonly TimeSpan MarkAfterRound = TimeSpan.FromMinutes(5);

    /// <summary>For how long the servers remember that the round is done.</summary>
    public TimeSpan MarkLease => TimeSpan.FromTicks(Math.Min((Length + MarkAfterRound).Ticks, LongestMark.Ticks));

    /// <summary>Returns the round that the arguments select, or throws if one of them is not allowed.</summary>
    public static Round Select(string name, OnceOptions options, DateTimeOffset now)
    {
        var length = options.Round;
        Limits.CheckKey(name, MaxNameBytes);
        if (length < Second || length > Limits.LongestLimit || length.Ticks % Second.Ticks != 0)
            throw Limits.Invalid(name, $"a round of {Limits.Show(length)}: want whole seconds, from 1 s to 366 days");
        if (options.Window is { } window && (window < Second || window > Limits.LongestLease))
            throw Limits.Invalid(name, $"a window of {Limits.Show(window)}: want 1 s to 250 s");
        if (options.Scheduled < DateTimeOffset.UnixEpoch)
            throw Limits.Invalid(name, "the scheduled time is before 1970; leave it null to use the clock");

        // A timer can fire slightly early, and would then name the previous round.
        var allowance = TimeSpan.FromTicks(Math.Min(Second.Ticks, length.Ticks / 10));
        var time = (options.Scheduled ?? now + allowance).ToUniversalTime();
        var start = time.AddTicks(-((time - DateTimeOffset.UnixEpoch).Ticks % length.Ticks));
        return new Round($"{name}@{start.ToString("s", CultureInfo.InvariantCulture)}Z", start, length);
    }
}
