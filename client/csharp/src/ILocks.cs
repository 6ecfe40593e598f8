#nullable enable
namespace Ticketing;

/// <summary>
/// The calls of <see cref="Locks"/>, for dependency injection and for mocks. Whoever creates the client disposes it, so
/// the interface has no Dispose. Later versions add members only with a default implementation.
/// </summary>
public interface ILocks
{
    /// <inheritdoc cref="Locks.Acquire"/>
    IHeldLock Acquire(string key, TimeSpan wait, TimeSpan lease, CancellationToken cancellation = default);

    /// <inheritdoc cref="Locks.AcquireAsync"/>
    Task<IHeldLock> AcquireAsync(string key, TimeSpan wait, TimeSpan lease, CancellationToken cancellation = default);

    /// <inheritdoc cref="Locks.RunAsync{T}"/>
    Task<T> RunAsync<T>(string key, TimeSpan wait, TimeSpan lease,
        Func<IHeldLock, CancellationToken, Task<T>> work, CancellationToken cancellation = default);

    /// <inheritdoc cref="Locks.RunAsync{T}"/>
    Task RunAsync(string key, TimeSpan wait, TimeSpan lease,
        Func<IHeldLock, CancellationToken, Task> work, CancellationToken cancellation = default);

    /// <inheritdoc cref="Locks.LeadAsync(string, TimeSpan, TimeSpan, CancellationToken)"/>
    Task<IHeldLock> LeadAsync(string name, TimeSpan wait, TimeSpan lease, CancellationToken cancellation = default);

    /// <summary>
    /// Becomes the one leader of a name, but only until a limit, so that work that hangs does not lead for ever. At the
    /// limit the work is told, and the lead is released even if the work still runs. So the work must fence its writes.
    /// </summary>
    /// <param name="name">What to lead: 1 to 128 bytes without spaces.</param>
    /// <param name="wait">How long to wait at most: zero to an hour, or Timeout.InfiniteTimeSpan.</param>
    /// <param name="lease">If this program dies, another leads within this time: 3 s to 250 s.</param>
    /// <param name="limit">How long the lead lasts at most, counted from its grant: 1 ms to 366 days.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <exception cref="LockException">As for <see cref="AcquireAsync"/>.</exception>
    Task<IHeldLock> LeadAsync(string name, TimeSpan wait, TimeSpan lease, TimeSpan limit,
        CancellationToken cancellation = default);

    /// <summary>Runs work under a lead, and returns the work's result.</summary>
    Task<T> RunLeadAsync<T>(string name, TimeSpan wait, TimeSpan lease,
        Func<IHeldLock, CancellationToken, Task<T>> work, CancellationToken cancellation = default);

    /// <summary>Runs work without a result under a lead.</summary>
    Task RunLeadAsync(string name, TimeSpan wait, TimeSpan lease,
        Func<IHeldLock, CancellationToken, Task> work, CancellationToken cancellation = default);

    /// <summary>Runs work under a lead with a limit, and returns the work's result.</summary>
    Task<T> RunLeadAsync<T>(string name, TimeSpan wait, TimeSpan lease, TimeSpan limit,
        Func<IHeldLock, CancellationToken, Task<T>> work, CancellationToken cancellation = default);

    /// <summary>Runs work without a result under a lead with a limit.</summary>
    Task RunLeadAsync(string name, TimeSpan wait, TimeSpan lease, TimeSpan limit,
        Func<IHeldLock, CancellationToken, Task> work, CancellationToken cancellation = default);

    /// <summary>
    /// Runs a scheduled job on one instance of many. Every instance calls this when its timer fires. The first to ask
    /// in a round runs the job, and the others skip it. Only a job whose task succeeds is done. The servers then mark
    /// the round, so later calls skip it even after this program has exited. If that fails within 5 s, the client logs
    /// a warning.
    /// </summary>
    /// <remarks>
    /// After an exception the round is released, so the next call runs the job again. The call first waits until a
    /// tenth of the window has passed since its start, or half the round if that is less, so that instances that are on
    /// time skip a job that fails at once. If the program exits in the job, the round is free within the window.
    /// </remarks>
    /// <param name="name">The name of the job: 1 to 107 bytes without spaces.</param>
    /// <param name="options">The round, and the other options.</param>
    /// <param name="job">Gets the run, and a token that is cancelled when the caller cancels. With
    /// <see cref="OnceOptions.NoOverlap"/>, the token is also cancelled if the lead of the name is lost.</param>
    /// <param name="cancellation">Ends the call or its pause, or asks the job to stop. A job that stops must throw,
    /// because one that returns is done. The cancellation of any other token is an ordinary error.</param>
    /// <returns>Whether the job ran here.</returns>
    /// <exception cref="LockException">Busy or Unknown: perhaps no instance has run the job. Invalid: an argument is
    /// not allowed. NotHeld: the lead of the name was lost during the job. The job's own exception passes.</exception>
    Task<bool> OnceAsync(string name, OnceOptions options, Func<OnceRun, CancellationToken, Task> job,
        CancellationToken cancellation = default);
}

/// <summary>A lock or a lead that is held, as <see cref="ILocks"/> returns it.</summary>
public interface IHeldLock : IDisposable, IAsyncDisposable
{
    /// <inheritdoc cref="Locks.Lock.Key"/>
    string Key { get; }

    /// <inheritdoc cref="Locks.Lock.Token"/>
    ulong Token { get; }

    /// <inheritdoc cref="Locks.Lock.TokenAsLong"/>
    long TokenAsLong { get; }

    /// <inheritdoc cref="Locks.Lock.Left"/>
    TimeSpan Left { get; }

    /// <inheritdoc cref="Locks.Lock.Ended"/>
    CancellationToken Ended { get; }

    /// <inheritdoc cref="Locks.Lock.Release"/>
    void Release();

    /// <inheritdoc cref="Locks.Lock.ReleaseAsync"/>
    Task ReleaseAsync();

    /// <inheritdoc cref="Locks.Lock.LeaveToLease"/>
    void LeaveToLease();

    /// <inheritdoc cref="Locks.Lock.LeaveToLeaseAsync"/>
    Task LeaveToLeaseAsync();
}
