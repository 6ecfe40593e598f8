#nullable enable
namespace Ticketing;

/// <summary>Why a lock was not taken, or was not held until its release.</summary>
public enum Outcome
{
    /// <summary>Somebody else held the lock for all of the wait.</summary>
    Timeout,
    /// <summary>Not granted: no server, no leader, or a limit. The message says why.</summary>
    Busy,
    /// <summary>Perhaps granted, and the answer was lost. Stay out, and ask again after Left.</summary>
    Unknown,
    /// <summary>The key, the wait or the lease is not allowed.</summary>
    Invalid,
    /// <summary>
    /// The lease ended, or the lock was released by force. Somebody else may have been at work at the same time.
    /// </summary>
    NotHeld,
    /// <summary>No server has confirmed the release. The lock ends with its lease at the latest.</summary>
    Unconfirmed,
}

/// <summary>The lock was not taken, or it was not held until its release.</summary>
public class LockException : Exception
{
    /// <summary>Creates the exception, for example to throw it from a mock.</summary>
    public LockException(Outcome outcome, string message, TimeSpan left = default, Exception? cause = null)
        : base(message, cause)
    {
        Outcome = outcome;
        Left = left;
    }

    /// <summary>What happened.</summary>
    public Outcome Outcome { get; }

    /// <summary>
    /// What is left of the lease under which somebody may hold the key; zero: unknown. A leader extends its lease.
    /// </summary>
    public TimeSpan Left { get; }

    internal static LockException TimedOut(string key, TimeSpan left) =>
        new(Outcome.Timeout, $"{Messages.Escape(key)}: somebody else holds the lock", left);

    internal static LockException AnswerLost(string key, TimeSpan left, Exception? cause = null) =>
        new(Outcome.Unknown, $"{Messages.Escape(key)}: perhaps granted, and the answer was lost", left, cause);
}

/// <summary>
/// The outcome is Busy, and trying again will not help: a setting, the secret or a certificate is wrong.
/// </summary>
public sealed class MisconfiguredException : LockException
{
    internal MisconfiguredException(string message, Exception? cause = null)
        : base(Outcome.Busy, message, cause: cause) { }
}
