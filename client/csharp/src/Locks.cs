#nullable enable
using System.Diagnostics;
using System.Security.Cryptography;
using Ticketing.Native;
using Ticketing.Settings;

namespace Ticketing;

/// <summary>
/// Takes locks that one program at a time can hold, on any machine, from Ticketing servers. Make one and share it.
/// It is thread-safe. The first call may take longer than its wait, while .NET compiles code and loads libraries.
/// </summary>
public sealed partial class Locks : ILocks, IDisposable, IAsyncDisposable
{
    private static int hasWarnedOfVariables;

    private readonly Dictionary<string, string> settings = [];
    private readonly LogQueue log = LogQueue.StandardError; // Add never blocks, so it is used under the mutex.
    private readonly object mutex = new(); // guards what follows, the transport, and the state of each lock
    private readonly LinkedList<Lock> heldLocks = new();
    private Transport? transport; // made when the first lock is asked for
    private bool disposed;

#nullable disable annotations // A program's dictionary may have values of the type string or string?.
    /// <summary>Creates a client. It connects when the first lock is asked for.</summary>
    /// <param name="settings">They go before environment variables of the same names, such as TICKETING_ADDRS and
    /// TICKETING_TOKEN.</param>
    /// <exception cref="ArgumentException">A setting has a wrong name, such as "addrs", or is empty and would hide
    /// the secret or a TLS setting of the environment.</exception>
    public Locks(IDictionary<string, string> settings = null)
    {
        if (settings is not null) this.settings = new Dictionary<string, string>(settings);
        SettingsMap.Check(this.settings);
    }
#nullable enable annotations

    /// <summary>Creates a client with a transport that shares its mutex with other clients.</summary>
    internal Locks(object mutex, Transport transport)
    {
        this.mutex = mutex;
        this.transport = transport;
    }

    private Locks(Dictionary<string, string> settings, LogQueue log)
    {
        this.settings = settings;
        this.log = log;
    }

    /// <summary>Stops the transport of Locks that nobody can use any more.</summary>
    ~Locks() => Close();

    /// <summary>Creates a client with typed settings. It connects when the first lock is asked for.</summary>
    /// <exception cref="ArgumentException">An option is empty, or an address is not allowed.</exception>
    public static Locks Create(LocksOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        var log = options.Log is null ? LogQueue.StandardError : new LogQueue(options.Log);
        return new Locks(options.ToVariables(), log);
    }

    /// <summary>Waits for the lock, as <see cref="AcquireAsync"/> does.</summary>
    public Lock Acquire(string key, TimeSpan wait, TimeSpan lease,
        CancellationToken cancellation = default) =>
        Take(Terms.OfLock(key, wait, lease), cancellation);

    /// <summary>Waits for the lock.</summary>
    /// <param name="key">What to lock: 1 to 128 bytes without spaces.</param>
    /// <param name="wait">How long to wait at most: zero (one attempt) to an hour.</param>
    /// <param name="lease">When the lock ends by itself: 1 s to 250 s.</param>
    /// <param name="cancellation">Ends the wait. No lock is left behind.</param>
    /// <exception cref="LockException">It is not granted: Timeout, Busy, Unknown or Invalid. NotHeld: the lease
    /// ended before this call could return.</exception>
    public Task<Lock> AcquireAsync(string key, TimeSpan wait, TimeSpan lease,
        CancellationToken cancellation = default) =>
        TakeAsync(Terms.OfLock(key, wait, lease), cancellation);

    /// <summary>Waits for the lead, as <c>LeadAsync</c> does.</summary>
    public Lock Lead(string name, TimeSpan wait, TimeSpan lease,
        CancellationToken cancellation = default) =>
        Take(Terms.OfLead(name, wait, lease), cancellation);

    /// <summary>
    /// Becomes the one leader of a name, for work of any length. The deadline of the lock moves on until it is
    /// released. The work must stop when <see cref="Lock.Ended"/> is cancelled. A lead is the lock on the key
    /// <paramref name="name"/>, so locks and leads of one name wait for each other.
    /// </summary>
    /// <param name="name">What to lead: 1 to 128 bytes without spaces.</param>
    /// <param name="wait">How long to wait at most: zero to an hour, or Timeout.InfiniteTimeSpan.</param>
    /// <param name="lease">If this program dies, another leads within this time: 3 s to 250 s.</param>
    /// <param name="cancellation">Ends the wait, but not the lead.</param>
    /// <exception cref="LockException">As for <see cref="AcquireAsync"/>.</exception>
    public Task<Lock> LeadAsync(string name, TimeSpan wait, TimeSpan lease,
        CancellationToken cancellation = default) =>
        TakeAsync(Terms.OfLead(name, wait, lease), cancellation);

    /// <summary>Waits for a lead with a limit, and blocks the thread meanwhile.</summary>
    /// <inheritdoc cref="ILocks.LeadAsync(string, TimeSpan, TimeSpan, TimeSpan, CancellationToken)"/>
    public Lock Lead(string name, TimeSpan wait, TimeSpan lease, TimeSpan limit,
        CancellationToken cancellation = default) =>
        Take(LimitedLead(name, wait, lease, limit), cancellation);

    /// <inheritdoc cref="ILocks.LeadAsync(string, TimeSpan, TimeSpan, TimeSpan, CancellationToken)"/>
    public async Task<Lock> LeadAsync(string name, TimeSpan wait, TimeSpan lease, TimeSpan limit,
        CancellationToken cancellation = default) =>
        await TakeAsync(LimitedLead(name, wait, lease, limit), cancellation).ConfigureAwait(false);

    /// <summary>
    /// Ends every lock and every wait, and returns when the locks are released. That takes about 5 s if no server
    /// answers. After a normal exit, the locks are also released, once the process has ended.
    /// </summary>
    public void Dispose()
    {
        GC.SuppressFinalize(this);
        Close();
        Join();
    }

    /// <summary>Does what <see cref="Dispose"/> does, without blocking the calling thread.</summary>
    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        Close();
        var joined = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        void Finish()
        {
            Join();
            joined.SetResult();
        }
        if (!Background.TryRun("dispose", Finish)) Finish();
        return new ValueTask(joined.Task);
    }

    IHeldLock ILocks.Acquire(string key, TimeSpan wait, TimeSpan lease, CancellationToken cancellation) =>
        Acquire(key, wait, lease, cancellation);

    async Task<IHeldLock> ILocks.AcquireAsync(string key, TimeSpan wait, TimeSpan lease,
        CancellationToken cancellation) =>
        await AcquireAsync(key, wait, lease, cancellation).ConfigureAwait(false);

    async Task<IHeldLock> ILocks.LeadAsync(string name, TimeSpan wait, TimeSpan lease,
        CancellationToken cancellation) =>
        await LeadAsync(name, wait, lease, cancellation).ConfigureAwait(false);

    async Task<IHeldLock> ILocks.LeadAsync(string name, TimeSpan wait, TimeSpan lease, TimeSpan limit,
        CancellationToken cancellation) =>
        await LeadAsync(name, wait, lease, limit, cancellation).ConfigureAwait(false);

    private static Terms LimitedLead(string name, TimeSpan wait, TimeSpan lease, TimeSpan limit)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (limit < TimeSpan.FromMilliseconds(1) || limit > Limits.LongestLimit)
            throw Limits.Invalid(name, $"a limit of {Limits.Show(limit)}: want 1 ms to 366 days");
        return Terms.OfLead(name, wait, lease) with { Limit = limit };
    }

    private Lock Take(Terms terms, CancellationToken cancellation)
    {
        var asked = Ask(terms, cancellation);
        try
        {
            using var registration = asked.AbandonOn(cancellation);
            // It needs no other thread of the pool: all may wait here.
            return asked.Acquired.Task.GetAwaiter().GetResult().OrThrowIfExpired();
        }
        catch (ThreadInterruptedException)
        {
            asked.Abandon();
            throw;
        }
    }

    private async Task<Lock> TakeAsync(Terms terms, CancellationToken cancellation, bool mayHaveExpired = false)
    {
        var asked = Ask(terms, cancellation);
        try
        {
            using var registration = asked.AbandonOn(cancellation);
            var granted = await asked.Acquired.Task.ConfigureAwait(false);
            return mayHaveExpired ? granted : granted.OrThrowIfExpired();
        }
        catch (ThreadInterruptedException)
        {
            asked.Abandon();
            throw;
        }
    }

    private Lock Ask(Terms terms, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        Limits.Check(terms);
        var asked = new Lock(this, terms);
        lock (mutex)
        {
            ObjectDisposedException.ThrowIf(disposed, this);
            if (transport is null or { HasFailed: true }) transport = StartTransport();
            transport.Start(asked);
        }
        return asked;
    }

    private NativeTransport StartTransport()
    {
        try
        {
            var config = new Config(new Variables(Environment.GetEnvironmentVariables(), settings));
            WarnOf(config.UnknownVariables);
            return NativeTransport.Open(mutex, config, log.Add);
        }
        catch (Exception error) when (error is FormatException or CryptographicException)
        {
            throw new MisconfiguredException(error.Message, error.InnerException);
        }
    }

    private void WarnOf(string[] unknownVariables)
    {
        if (unknownVariables.Length == 0) return;
        var warning = $"unknown variables are ignored: {Messages.Escape(string.Join(", ", unknownVariables))}";
        if (log != LogQueue.StandardError || Interlocked.Exchange(ref hasWarnedOfVariables, 1) == 0)
            log.Add(TraceLevel.Warning, warning);
    }

    private void Join()
    {
        transport?.Join();
        LogQueue.StandardError.Flush(); // The program may end now.
    }

    private void Close()
    {
        lock (mutex)
        {
            disposed = true;
            transport?.Close();
        }
    }
}
