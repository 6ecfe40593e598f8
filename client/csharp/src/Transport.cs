#nullable enable
namespace Ticketing;

/// <summary>
/// Carries requests to the servers, or to their stand-in. All methods but Join are called under the client's mutex.
/// </summary>
internal abstract class Transport
{
    /// <summary>It ends its locks and shuts down by itself. Later calls need a new transport.</summary>
    internal virtual bool HasFailed => false;

    /// <summary>Sets the lock's claim and asks for it.</summary>
    internal abstract void Start(Locks.Lock asked);

    /// <summary>Closes each lock, and begins to release those that are not left to their lease.</summary>
    internal abstract void Close();

    /// <summary>Waits until a closed transport has no thread left.</summary>
    internal abstract void Join();
}

/// <summary>A transport's side of one lock. It is used under the mutex, and answers through the lock.</summary>
internal abstract class Claim
{
    /// <summary>The time since the moment before the request was sent. Deadlines count from then.</summary>
    internal abstract TimeSpan Passed { get; }

    internal abstract void Cancel();

    internal abstract void Release();

    /// <summary>Ends a lock whose holder has seen its deadline pass. A lead keeps its key until its release.</summary>
    internal virtual void Expire() => Release();

    /// <summary>Tells the server that the program has released the lock only after its deadline.</summary>
    internal virtual void ReleaseLate() { }

    /// <summary>Leaves the lock to its lease, and calls <see cref="Locks.Lock.OnLeft"/>.</summary>
    /// <exception cref="LockException">Busy: the exit of the program will release the lock.</exception>
    internal abstract void Leave();
}

/// <summary>The claim of a lead that may hold the round of a scheduled job.</summary>
internal interface IRoundClaim
{
    /// <summary>Keeps the end of the client from releasing the lead, which is still extended.</summary>
    /// <param name="alsoAtExit">The exit of the program does not release it either.</param>
    /// <exception cref="LockException">Busy: the exit of the program will release the lead.</exception>
    void KeepAtClose(bool alsoAtExit);

    /// <summary>Turns the lead into a mark. Its lock ends within 5 s, and the lead is never released.</summary>
    void Mark(TimeSpan lease);
}

/// <summary>How a lock that was granted has ended.</summary>
internal enum Ending { Released, Marked, NotHeld, Unconfirmed, Disposed }
