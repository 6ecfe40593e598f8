#nullable enable
using System.Diagnostics;

namespace Ticketing.Core;

/// <summary>The broker's only source of randomness.</summary>
internal interface IRandom
{
    /// <summary>Returns 64 bits that cannot be guessed.</summary>
    ulong NextOwner();

    /// <summary>Returns a number from 0 to 1, for jitter.</summary>
    double NextFraction();
}

/// <summary>An outcome that is delivered after the step that decided it, so its receiver may call the broker.</summary>
internal interface IResult
{
    void Deliver(double now);
}

/// <summary>
/// The client as a state machine. It has no socket, clock or thread, and each input comes with the time in
/// milliseconds. After an input, the caller sweeps if that is due, delivers the results, dispatches, and then empties
/// the other queues and each session's <see cref="Session.Out"/>.
/// </summary>
internal sealed class Broker
{
    public const double Never = double.PositiveInfinity;
    public const double LongAgo = double.NegativeInfinity;

    private const double MaxSweepIntervalMs = 5000;

    /// <summary>The process is gone long before this time is over, unless a late exit handler keeps it.</summary>
    private const double ExitPauseMs = 2000;

    // A sweep that is this late shows that the process stood still, so replies may be waiting unread. Time limits are
    // then not enforced for a while, but only a few times in a row.
    private const double StallMs = 250;
    private const double ReprieveMs = 1000;
    private const int MaxReprieves = 5;

    private readonly Action<TraceLevel, string> log;
    private double reprieveUntil = LongAgo;
    private int reprieves;

    /// <summary>The addresses are distinct. isDefault says that the settings name none.</summary>
    public Broker(IEnumerable<string> addresses, IRandom random, Action<TraceLevel, string> log, bool isDefault = false)
    {
        this.log = log;
        Random = random;
        Routing = new Routing(this, addresses, isDefault);
        Acquires = new Acquires(this);
        Releases = new Releases(this);
    }

    public IRandom Random { get; }

    public Routing Routing { get; }

    public Acquires Acquires { get; }

    public Releases Releases { get; }

    /// <summary>The standbys, and the leads that hold their key.</summary>
    public HashSet<Lead> Leads { get; } = [];

    public Queue<IResult> Results { get; } = new();

    /// <summary>Each is answered by <see cref="Routing.Connected"/> or <see cref="Routing.Failed"/>.</summary>
    public Queue<Peer> Dials { get; } = new();

    /// <summary>With Discard, the kernel must drop what it has not sent yet.</summary>
    public Queue<(Session Session, bool Discard)> Closes { get; } = new();

    /// <summary>When <see cref="Sweep"/> must be called next.</summary>
    public double SweepAt { get; private set; } = LongAgo;

    /// <summary>Until this time, no acquire is sent and no call fails: see <see cref="Exit"/>.</summary>
    public double PausedUntil { get; private set; } = LongAgo;

    /// <summary>Every request has its answer, so closing the connections leaves nothing behind at a server.</summary>
    public bool IsSettled => Releases.IsIdle && Routing.Sessions.All(session => session.InFlight == 0);

    /// <summary>A caller waits for a lock or a lead. A standby waits also between two of its calls.</summary>
    public bool HasWaiters => Acquires.HasUnsent || Leads.Any(lead => lead.IsStandby);

    /// <summary>Takes the whole replies at the start of the bytes, and returns how many bytes it has used.</summary>
    public int Receive(Session session, ReadOnlySpan<byte> bytes, double now)
    {
        session.ReadAt = now;
        var used = 0;
        try
        {
            while (session.IsOpen && Reply.Decode(bytes[used..], out var reply) is > 0 and var length)
            {
                used += length;
                Handle(session, reply, now);
            }
        }
        catch (IOException error)
        {
            EndSession(session, error, now);
        }
        return used;
    }

    public void EndSession(Session session, Exception error, double now)
    {
        if (!session.IsOpen) return;
        Closes.Enqueue((session, session.InFlight > 0));
        Routing.Failed(session.Peer, error, now);
        Releases.TakeFrom(other => other == session);
        Acquires.SessionEnded(session, error, now);
    }

    /// <summary>Encodes what can be sent. Leases count from now, so the bytes must be written afterwards.</summary>
    public void Dispatch(double now)
    {
        if (Routing.Route is not { } route) return;
        Releases.Dispatch(route, now);
        Acquires.Dispatch(route, isPaused: !IsDue(PausedUntil, now), now);
    }

    /// <summary>Does what is due because time has passed. lateMs says by how much the timer is overdue.</summary>
    public void Sweep(double now, double lateMs)
    {
        if (lateMs > StallMs && reprieves < MaxReprieves)
        {
            reprieves++;
            reprieveUntil = Math.Max(reprieveUntil, now + ReprieveMs);
        }
        var mayJudge = now >= reprieveUntil;
        if (mayJudge) reprieves = 0;
        SweepAt = mayJudge ? now + MaxSweepIntervalMs : reprieveUntil;
        Routing.Sweep(now, mayJudge);
        Releases.Sweep(now, mayJudge);
        foreach (var lead in Leads.ToArray()) lead.Tick(now);
        Dispatch(now); // A call is sent at least once if it can be, however short its wait.
        if (mayJudge) Acquires.Sweep(now);
        Routing.MaybeWarnOfOutage(now);
    }

    /// <summary>
    /// Prepares for the end of the process, whose threads may still work under their locks. Those stay held until the
    /// kernel closes the connection. Acquires pause, because a grant that the process does not live to read would stand
    /// for its whole lease, and a failure in a thread could change the exit code.
    /// </summary>
    public void Exit(double now)
    {
        PausedUntil = reprieveUntil = now + ExitPauseMs;
        SweepBy(PausedUntil);
        Acquires.Exit(now);
        Releases.Exit(now);
        Dispatch(now);
    }

    public void Log(TraceLevel level, string message) => log(level, message);

    public void SweepBy(double time)
    {
        if (time < SweepAt) SweepAt = time;
    }

    /// <summary>Plans a sweep for the first moment at which a time limit can be enforced.</summary>
    public void JudgeBy(double limit) => SweepBy(Math.Max(limit, reprieveUntil));

    /// <summary>Reports whether a time has come. If not, there will be a sweep by then.</summary>
    public bool IsDue(double time, double now)
    {
        if (now >= time) return true;
        SweepBy(time);
        return false;
    }

    /// <exception cref="IOException">The stream cannot be trusted any more.</exception>
    private void Handle(Session session, in Reply reply, double now)
    {
        if (reply.Op is not (Op.Moved or Op.Node)) session.Unanswered--;
        switch (reply.Op)
        {
            case Op.Granted or Op.Timeout:
                Acquires.Answer(session, reply, now);
                break;
            case Op.Released or Op.NotHeld:
                Releases.Answer(session, reply, now);
                break;
            case Op.Noted:
                break;
            case Op.Moved:
                Routing.Moved(session, reply.Text, term: reply.Token, now);
                break;
            case Op.Node:
                Routing.Learn(session, seat: reply.Code, reply.Text, term: reply.Token, now);
                break;
            case Op.Pong:
                if (reply.Owner != Wire.FeaturesOwner) break;
                session.TakeFeatures(reply.Token);
                SweepBy(now);
                break;
            default:
                if (reply.Owner == 0) throw new IOException($"the server says {reply.Reason}");
                if (!Acquires.Answer(session, reply, now)) Releases.Answer(session, reply, now);
                break;
        }
    }
}
