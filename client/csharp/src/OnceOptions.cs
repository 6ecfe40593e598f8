#nullable enable
namespace Ticketing;

/// <summary>The options of <see cref="Locks.OnceAsync"/>.</summary>
/// <param name="Round">The interval whose calls count as the same run: whole seconds, from 1 s to 366 days. Give the
/// shortest time between two runs, at most 15 minutes, with <see cref="Scheduled"/> if that time is known.</param>
public sealed record OnceOptions(TimeSpan Round)
{
    /// <summary>
    /// For how long the round stays taken if this program dies during the job: 1 s to 250 s. The default is 50 s, or
    /// the longest lease of the cluster if that is shorter.
    /// </summary>
    public TimeSpan? Window { get; init; }

    /// <summary>Skips the job, with a warning, while an earlier run has not finished on any instance.</summary>
    public bool NoOverlap { get; init; }

    /// <summary>
    /// Releases the round of a failed job without a pause, and also if the program exits in the job. Use it under a
    /// supervisor, in a polling loop and in unit tests.
    /// </summary>
    public bool ReleaseOnFailure { get; init; }

    /// <summary>The time for which the run was scheduled, which selects the round. The default is the clock.</summary>
    public DateTimeOffset? Scheduled { get; init; }
}

/// <summary>One run of a scheduled job.</summary>
/// <param name="Name">The name of the job. Fence the job's writes on this name.</param>
/// <param name="Round">The start of the round, in UTC.</param>
/// <param name="Token">The fencing token, which is larger than that of any earlier run.</param>
public sealed record OnceRun(string Name, DateTimeOffset Round, ulong Token)
{
    /// <inheritdoc cref="Locks.Lock.TokenAsLong"/>
    public long TokenAsLong => checked((long)Token);
}
