#nullable enable
using System.Diagnostics;
using System.Runtime.CompilerServices;
using Ticketing.Core;
using Ticketing.Settings;

namespace Ticketing.Native;

/// <summary>
/// The sockets, threads and clock around the <see cref="Core.Broker"/>. Whichever thread has an input takes the mutex,
/// gives the input to the broker, and calls <see cref="Flush"/>. Nothing waits while it holds the mutex.
/// <list type="bullet">
/// <item>A caller's thread encodes its own request, and usually writes it: see <see cref="Writer"/>.</item>
/// <item>Each dial has a thread, which goes on to read the connection until the connection ends.</item>
/// <item>One thread waits for the broker's next sweep, until the transport has shut down.</item>
/// </list>
/// An unexpected exception, as from a full heap, can strike in the middle of any step, and the broker cannot be trusted
/// after that. The transport has then <i>failed</i>: its timer ends all claims, and shuts it down.
/// </summary>
internal sealed class NativeTransport : Transport
{
    /// <summary>
    /// With so few unanswered requests, the socket has room. With more claims than this, other callers are likely to
    /// send soon, and a write of its own for each request would take most of the time.
    /// </summary>
    private const int Few = 4;

    /// <summary>A failed transport waits for so many free bytes, so that it can tell all its callers.</summary>
    private const int CleanUpBytes = 256 << 10;

    /// <summary>Each try with a full heap costs the program a whole garbage collection.</summary>
    private const int CleanUpPauseMs = 500;

    private readonly object mutex; // of the Locks, to which there is no reference while no lock is taken or held
    private readonly Config config;
    private readonly ConditionalWeakTable<Peer, Dialer> dialers = [];
    private readonly Dictionary<Thread, Dialer> readers = [];
    private readonly Dictionary<Session, (Connection Connection, Writer Writer)> links = [];
    private readonly List<Connection> kept = []; // ExitHook keeps this transport, and so these, from the finalizer.
    private readonly Thread timer;
    private readonly object alarm = new(); // The timer waits on it.
    private double timerAt = Broker.Never;
    private double closeAt = Broker.Never; // when a closed transport stops waiting for answers
    private bool isFlushing;
    private bool isShutDown;
    private volatile Exception? failure;

    private NativeTransport(object mutex, Config config, Action<TraceLevel, string> log)
    {
        this.mutex = mutex;
        this.config = config;
        Broker = new Broker(config.Addresses, new SecureRandom(), log, config.HasDefaultAddress);
        Background.KeepSpare();
        try
        {
            timer = Background.Start("timer", KeepTime);
        }
        catch (IOException)
        {
            Background.ReleaseSpare();
            throw;
        }
        ExitHook.Add(this);
    }

    public Broker Broker { get; }

    /// <summary>The claims whose locks wait, are held, or are being released.</summary>
    public HashSet<NativeClaim> Claims { get; } = [];

    internal override bool HasFailed => failure is not null;

    /// <exception cref="LockException">Busy: its threads cannot be started.</exception>
    public static NativeTransport Open(object mutex, Config config, Action<TraceLevel, string> log)
    {
        try
        {
            return new NativeTransport(mutex, config, log);
        }
        catch (IOException error)
        {
            throw new LockException(Outcome.Busy, error.Message, cause: error);
        }
    }

    /// <summary>Has the timer end all claims within a second. Any thread may call it, with a full heap too.</summary>
    public void Fail(Exception error) => failure ??= error;

    /// <summary>Does everything that the broker wants done. It follows each input.</summary>
    public void Flush(double now)
    {
        if (isShutDown || HasFailed) return;
        if (isFlushing) return; // A receiver of a result has called, and the outer Flush goes on.
        isFlushing = true;
        try
        {
            if (now >= Broker.SweepAt) Sweep(now);
            DeliverResults(now);
            while (Broker.Closes.TryDequeue(out var close))
            {
                if (links.Remove(close.Session, out var link)) link.Connection.Close(close.Discard);
            }
            while (Broker.Dials.TryDequeue(out var peer)) StartDial(peer, now);
            Broker.Dispatch(now);
            Write(now);
            if (closeAt < Broker.Never && (Broker.IsSettled || now >= closeAt)) ShutDown(now);
            else if (Broker.SweepAt < timerAt) WakeTimer(now);
        }
        catch (Exception error)
        {
            Fail(error);
        }
        finally
        {
            isFlushing = false;
        }
    }

    /// <summary>Has the locks released when the process ends. Returns a test for the arrival of the answers.</summary>
    public Func<bool> Exit()
    {
        lock (mutex)
        {
            var now = Clock.Now();
            Broker.Exit(now);
            var asked = links.Keys.Where(session => session.Out.Count > 0).ToList();
            Flush(now);
            return () =>
            {
                lock (mutex) return !asked.Exists(session => session.IsOpen && session.Unanswered > 0);
            };
        }
    }

    /// <summary>Waits until the pause of an exit is over. The caller has the mutex, which is free meanwhile.</summary>
    public void AwaitEndOfPause()
    {
        while (Clock.Now() < Broker.PausedUntil) Monitor.Wait(mutex, Clock.WaitFor(Broker.PausedUntil));
    }

    internal override void Start(Locks.Lock asked)
    {
        ObjectDisposedException.ThrowIf(closeAt < Broker.Never, typeof(Locks));
        var now = Clock.Now();
        try
        {
            NativeClaim claim = asked.Terms.Leads ? new LeadClaim(this, asked, now) : new LockClaim(this, asked, now);
            asked.Claim = claim;
            Claims.Add(claim);
        }
        catch (OutOfMemoryException error)
        {
            Fail(error);
            throw;
        }
        Flush(now);
    }

    internal override void Close()
    {
        if (closeAt < Broker.Never) return;
        isFlushing = true; // No waiter may be sent or granted while the others are closed.
        foreach (var claim in Claims.ToArray()) claim.Close();
        isFlushing = false;
        var now = Clock.Now();
        closeAt = now + Releases.PatienceMs;
        Flush(now);
    }

    internal override void Join()
    {
        timer.Join();
        Thread[] threads;
        lock (mutex) threads = [.. readers.Keys];
        foreach (var thread in threads) thread.Join();
    }

    private void Sweep(double now)
    {
        foreach (var (peer, dialer) in dialers)
        {
            if (peer.IsUntried) Broker.Routing.Worked(peer, Math.Min(dialer.WaitingSince(), now));
        }
        Broker.Sweep(now, lateMs: now - timerAt);
    }

    private void DeliverResults(double now)
    {
        while (Broker.Results.TryDequeue(out var result)) result.Deliver(now);
    }

    private void Write(double now)
    {
        foreach (var session in Broker.Routing.Sessions)
        {
            if (session.Out.Bytes.IsEmpty || !links.TryGetValue(session, out var link)) continue;
            if (session.HasNotes && !link.Connection.IsKept)
            {
                link.Connection.IsKept = true;
                kept.Add(link.Connection);
            }
            session.WroteAt = now;
            session.Unanswered += session.Out.Count;
            link.Writer.Send(session.Out.Bytes, isQuiet: session.Unanswered <= Few && Claims.Count <= Few);
            session.Out.Clear();
        }
    }

    private void WakeTimer(double now)
    {
        timerAt = Math.Max(Broker.SweepAt, now);
        lock (alarm) Monitor.Pulse(alarm);
    }

    private void KeepTime()
    {
        while (true)
        {
            int waitMs;
            lock (mutex)
            {
                Tick();
                if (isShutDown) break;
                waitMs = HasFailed ? CleanUpPauseMs : Clock.WaitFor(Math.Min(Broker.SweepAt, closeAt));
                timerAt = Clock.Now() + waitMs;
                Monitor.Enter(alarm); // before the mutex is free, so that no WakeTimer is missed
            }
            Monitor.Wait(alarm, waitMs);
            Monitor.Exit(alarm);
        }
        Background.ReleaseSpare();
    }

    // Tick and Receive are not inlined, because the stack of a waiting thread could keep a lock from the collector.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Tick()
    {
        Flush(Clock.Now());
        if (failure is not null && !isShutDown) TryCleanUp(failure);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Receive(Session session, Connection connection)
    {
        lock (mutex)
        {
            if (HasFailed) throw new IOException("the client restarts");
            var now = Clock.Now();
            connection.Consume(Broker.Receive(session, connection.Received, now));
            Flush(now);
        }
    }

    private void TryCleanUp(Exception cause)
    {
        try
        {
            GC.KeepAlive(new byte[CleanUpBytes]);
            foreach (var claim in Claims.ToArray()) claim.Fail(cause);
            var warning = $"the client restarts, which ends its locks and waiting calls, after {cause}";
            Broker.Log(TraceLevel.Warning, warning);
            Disconnect();
        }
        catch (OutOfMemoryException)
        {
            // The timer tries again.
        }
    }

    private void StartDial(Peer peer, double now)
    {
        var dialer = dialers.GetValue(peer, _ => new Dialer(peer.Address, config));
        try
        {
            readers.Add(Background.Start("read", () => RunReader(peer, dialer)), dialer);
        }
        catch (IOException error)
        {
            Broker.Routing.Failed(peer, error, now);
        }
    }

    private void RunReader(Peer peer, Dialer dialer)
    {
        try
        {
            DialAndRead(peer, dialer);
        }
        catch (Exception error) // An exception in this thread would end the program.
        {
            Fail(error);
        }
        lock (mutex) readers.Remove(Thread.CurrentThread);
    }

    private void DialAndRead(Peer peer, Dialer dialer)
    {
        try
        {
            var dialed = dialer.Dial();
            using var connection = dialed.Connection;
            var writer = new Writer(connection);
            try
            {
                Read(peer, dialed, writer);
            }
            finally
            {
                connection.Close(discard: false);
                writer.Stop();
            }
        }
        catch (Exception error) when (Connection.IsFailure(error))
        {
            Step(now => Broker.Routing.Failed(peer, error, now));
        }
    }

    private void Read(Peer peer, Dialed dialed, Writer writer)
    {
        var connection = dialed.Connection;
        Session? session = null;
        Step(now =>
        {
            session = Broker.Routing.Connected(peer, dialed.Welcome, dialed.HasAlternatives, now);
            if (session is not null) links.Add(session, (connection, writer));
        });
        if (session is null) return;
        try
        {
            while (true)
            {
                Receive(session, connection);
                connection.Read();
            }
        }
        catch (Exception error) when (Connection.IsFailure(error))
        {
            Step(now => Broker.EndSession(session, writer.Failure ?? error, now));
        }
    }

    private void Step(Action<double> input)
    {
        lock (mutex)
        {
            if (isShutDown || HasFailed) return;
            var now = Clock.Now();
            input(now);
            Flush(now);
        }
    }

    private void ShutDown(double now)
    {
        Broker.Releases.GiveUpAll();
        DeliverResults(now);
        Disconnect();
        WakeTimer(now);
    }

    private void Disconnect()
    {
        ExitHook.Remove(this);
        foreach (var dialer in readers.Values) dialer.Cancel();
        foreach (var connection in kept) // The program has closed the client, which releases its locks at once.
        {
            connection.IsKept = false;
            connection.Close(discard: false);
        }
        foreach (var (session, link) in links) link.Connection.Close(discard: session.InFlight > 0);
        links.Clear();
        isShutDown = true;
    }
}
