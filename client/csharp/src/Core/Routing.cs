#nullable enable
using System.Diagnostics;
using Ticketing.Settings;

namespace Ticketing.Core;

/// <summary>Decides which addresses to dial, which domain to stay in, and where requests go.</summary>
internal sealed class Routing(Broker broker, IEnumerable<string> addresses, bool isDefault)
{
    private const double MinBackoffMs = 100;
    private const double MaxBackoffMs = 3200;

    /// <summary>Follows a refused login at an optional address, which its server counts for an alert.</summary>
    private const double RefusedPauseMs = 3_600_000;

    /// <summary>A session that lived for less counts as a failure to connect.</summary>
    private const double ShortLivedMs = 1000;

    /// <summary>Stands for a cluster leader whose address is refused. It is sought among the known addresses.</summary>
    private const string UnusableLeader = "a node with an unusable address";
    private const int MaxHintedPeers = 8;

    /// <summary>How long a connected node that others name as the cluster leader may take to say so itself.</summary>
    private const double HintPatienceMs = 1000;

    /// <summary>The wait for a cluster leader that may only be busy. New connections would slow it further.</summary>
    private const double NamedPatienceMs = 15_000;

    /// <summary>How long a cluster leader may take to say that its term is over, once a later one serves.</summary>
    private const double DeposedPatienceMs = 250;

    /// <summary>How long a node may know no cluster leader before another address of its name is tried.</summary>
    private const double LeaderlessPatienceMs = 5000;

    /// <summary>How long a connected domain must have had no serving node before another may take its place.</summary>
    private const double DomainQuietMs = 250_000;

    /// <summary>How long calls wait for a serving node before that is logged. No failover takes so long.</summary>
    private const double QuietOutageMs = 15_000;

    private readonly List<Peer> peers = addresses.Select(address => new Peer(address, isHinted: false)).ToList();
    private readonly Seats seats = new(addresses.Count());
    private readonly bool hasSeveralAddresses = addresses.Count() > 1;

    /// <summary>A refused secret or certificate was logged since a node last accepted this client.</summary>
    private bool warnedOfRefusal;

    /// <summary>A single server was logged. It has its own flag, so that it hides no revoked secret.</summary>
    private bool warnedOfSingle;

    /// <summary>An outage was logged since a node last served.</summary>
    private bool warnedOfOutage;

    /// <summary>When the outage is logged. It is Never unless calls wait in one.</summary>
    private double warnAt = Broker.Never;

    // The address and the term of the newest hint, and when it came.
    private string leader = "";
    private ulong term;
    private double hintedAt = Broker.LongAgo;
    private double servedAt = Broker.LongAgo;
    private double workedAt = Broker.LongAgo;
    private bool hasDomainServed; // A serving node has been met since this domain was entered.
    private string sought = ""; // The leader that the last welcome has named, until a node serves or a new hint comes.
    private bool isSearching; // A session was ended to find the leader, and no node has served since.
    private bool isDirect; // A node has once been reached at an address that is not configured.

    /// <summary>The oldest session is the first. All are of one domain.</summary>
    public List<Session> Sessions { get; } = [];

    /// <summary>Where requests go. One connection carries them all, which keeps their order.</summary>
    public Session? Route { get; private set; }

    public string Domain { get; private set; } = "";

    /// <summary>A serving node has been met at some time.</summary>
    public bool HasServed { get; private set; }

    /// <summary>Nodes of two domains serve, so it cannot be known which to ask.</summary>
    public bool HasTwoDomains => Route is not null && peers.Exists(peer => peer.IsStranger && !peer.IsHinted);

    public bool IsRefusedEverywhere => Needed.TrueForAll(peer => peer.Error is AuthException);

    /// <summary>No node has let this client in, and one has refused its secret or certificate.</summary>
    public bool IsRefusedWhereAnswered => Sessions.Count == 0 && Needed.Exists(peer => peer.Error is AuthException);

    /// <summary>
    /// While the first dial of some address, or the first exchange with a serving node, is under way: the time since
    /// which the client has only waited for the servers. Otherwise it is null.
    /// </summary>
    public double? StartingSince =>
        (Route is not null ? Route.FeaturePings > 0 : Needed.Exists(peer => peer.IsUntried)) ? workedAt : null;

    /// <summary>While no node serves, the error that best says why.</summary>
    public Exception? LastError => Route is not null ? null : BestOf(Needed.Select(peer => peer.Error));

    private bool IsServed => Route is not null && !HasTwoDomains;

    /// <summary>The peers whose failures are reported.</summary>
    private List<Peer> Needed => peers.FindAll(peer => !IsOptional(peer));

    /// <summary>A refused secret or certificate says more than any other error.</summary>
    public static Exception? BestOf(IEnumerable<Exception?> errors) =>
        errors.OfType<Exception>().OrderBy(error => error is not AuthException).FirstOrDefault();

    /// <summary>Says why no acquire can be sent, or returns null if one can.</summary>
    public string? Obstacles()
    {
        if (HasTwoDomains) return "two domains serve at once: some addresses lead to another server or cluster";
        if (Route is not null) return Route.FeaturePings > 0 ? $"{Route.Peer.Address}: a ping has no answer" : null;
        // Even at an optional address, a stranger may be the only sign of a refounding.
        var reported = peers.Where(peer => !IsOptional(peer) || (peer.IsStranger && Sessions.Count == 0));
        var refusedFirst = reported.OrderBy(peer => peer.Error is not AuthException);
        var groups = refusedFirst.GroupBy(ObstacleAt, peer => peer.Address);
        var obstacles = string.Join("; ", groups.Select(group => $"{string.Join(", ", group)}: {group.Key}"));
        if (!isDefault || Sessions.Count > 0 || IsRefusedWhereAnswered) return obstacles;
        return $"{obstacles}; that is the default, because {Variables.Addrs} is not set";
    }

    /// <summary>
    /// Takes the last time at which a dial was computing, and not waiting for the network. In its first dials, .NET
    /// compiles code and loads libraries, which can take seconds in a container with a small share of a processor.
    /// </summary>
    public void Worked(Peer peer, double time)
    {
        if (peer.IsUntried) workedAt = Math.Max(workedAt, time);
    }

    /// <summary>Returns the session of a new connection, or null if its domain is refused.</summary>
    public Session? Connected(Peer peer, Welcome welcome, bool hasAlternatives, double now)
    {
        Worked(peer, now);
        if (hasSeveralAddresses && welcome.IsSingleServer)
        {
            Failed(peer, new SingleAmongOthersException(), now);
            return null;
        }
        if (welcome.Domain != Domain && !MaybeEnterDomain(peer, welcome, now))
        {
            Failed(peer, new IOException(Refusal(peer, welcome.Domain)), now);
            peer.IsStranger = welcome.Serves || welcome.Leader != ""; // A load balancer may lead only to followers.
            return null;
        }
        var named = Addresses.TryParse(welcome.Leader) ?? "";
        var searches = isSearching && !welcome.Serves;
        var session = new Session(peer, welcome, hasAlternatives, now) { Names = named, Searches = searches };
        peer.Session = session;
        peer.Error = null;
        if (!searches)
        {
            peer.Warned = null;
            warnedOfRefusal = false;
        }
        peer.IsStranger = false;
        peer.Redials = false;
        isDirect |= peer.IsHinted;
        Sessions.Add(session);
        broker.Log(searches ? TraceLevel.Verbose : TraceLevel.Info, $"connected to {peer.Address}");
        if (named != "" && named != sought) // A repeat must not hurry the dials of a cluster leader that is full.
        {
            if (term == 0) // A welcome names no term, so any hint with a term is worth more.
            {
                leader = named;
                hintedAt = now;
            }
            Seek(named, now);
        }
        sought = named;
        Reroute(now);
        return session;
    }

    /// <summary>
    /// Returns the level at which a failure is logged. An address that stays down is worth one line, and the refusals
    /// of all addresses together are worth one warning.
    /// </summary>
    private TraceLevel NoteFailure(Peer peer, Exception error)
    {
        if (error.Message == peer.Warned) return TraceLevel.Verbose;
        peer.Warned = error.Message;
        if (error is not AuthException) return TraceLevel.Info;
        ref var hasWarned = ref error is SingleAmongOthersException ? ref warnedOfSingle : ref warnedOfRefusal;
        if (hasWarned) return TraceLevel.Verbose;
        hasWarned = true;
        return TraceLevel.Warning;
    }

    /// <summary>Takes the end of a dial or a session, and plans the next dial.</summary>
    public void Failed(Peer peer, Exception error, double now)
    {
        var isReported = !IsOptional(peer) && !(isSearching && peer.Session is { Searches: true });
        var level = isReported ? NoteFailure(peer, error) : TraceLevel.Verbose;
        if (peer.Session is { } session)
        {
            broker.Log(level, $"the connection to {peer.Address} has ended: {error.Message}");
            if (now - session.OpenedAt >= ShortLivedMs) peer.Failures = 0;
            Sessions.Remove(session);
        }
        else
        {
            broker.Log(level, $"cannot connect to {peer.Address}: {error.Message}");
            peer.Redials = false;
        }
        peer.Session = null;
        peer.Error = error;
        peer.IsStranger = false;
        peer.DialAt = now + (Backoff(peer) * (1 - (broker.Random.NextFraction() / 2)));
        peer.Failures++;
        if (IsOutdated(peer)) peers.Remove(peer);
        Reroute(now);
    }

    /// <summary>Takes an M, in which a node says whom it takes for the cluster leader.</summary>
    public void Moved(Session session, string text, ulong term, double now)
    {
        var named = text == "" ? "" : Addresses.TryParse(text) ?? UnusableLeader;
        session.Names = named;
        var served = session.Serves;
        session.Serves = named == session.Peer.Address && term >= this.term;
        if (session.Serves && !served) session.AskFeatures(); // A joining node did not know the longest lease.
        if (term > this.term || (term == this.term && named != leader))
        {
            leader = named;
            this.term = term;
            hintedAt = now;
            sought = "";
            if (named is not ("" or UnusableLeader)) Seek(named, now);
        }
        Reroute(now);
    }

    /// <summary>Takes an L: the address of a seat, from a node that is in that term.</summary>
    public void Learn(Session session, int seat, string text, ulong term, double now)
    {
        if (Addresses.TryParse(text) is not { } address || !seats.Learn(seat, address)) return;
        session.Term = term;
        if (!peers.Exists(peer => peer.Address == address)) Seek(address, now);
        if (peers.Find(peer => peer.Address == address) is { } known) known.IsLearned = known.IsHinted;
        broker.SweepBy(now);
    }

    /// <summary>Dials, pings, and ends the sessions that are of no more use.</summary>
    public void Sweep(double now, bool mayJudge)
    {
        if (mayJudge && Route is null) AskAgain(now);
        foreach (var session in Sessions.ToArray())
        {
            var (at, reason) = EndOf(session);
            if (session.DeadAt < at) (at, reason) = (session.DeadAt, "nothing was heard from the server for 15 s");
            if (mayJudge && broker.IsDue(at, now)) broker.EndSession(session, new IOException(reason), now);
            else broker.SweepBy(session.MaybePing(now));
        }
        broker.SweepBy(seats.AskNodes(Sessions, now));
        // An address may lose its seat during a long pause.
        peers.RemoveAll(peer => peer.IsLearned && peer.DialAt < Broker.Never && IsOutdated(peer));
        foreach (var peer in peers.Where(peer => broker.IsDue(peer.DialAt, now)))
        {
            peer.DialAt = Broker.Never;
            broker.Dials.Enqueue(peer);
        }
    }

    /// <summary>Logs once in each outage that calls have been waiting for a serving node.</summary>
    public void MaybeWarnOfOutage(double now)
    {
        if (IsServed) warnedOfOutage = false;
        if (IsServed || warnedOfOutage || warnedOfRefusal || !broker.HasWaiters)
        {
            warnAt = Broker.Never;
            return;
        }
        warnAt = Math.Min(warnAt, now + QuietOutageMs);
        if (!broker.IsDue(warnAt, now)) return;
        warnedOfOutage = true;
        broker.Log(TraceLevel.Warning, $"still waiting, but no server that grants locks is reachable: {Obstacles()}");
    }

    private string ObstacleAt(Peer peer)
    {
        if (peer.Session is not null && (leader != "" || sought != "")) return "connected, and does not serve";
        if (peer.Session is not null) return "connected, but there is no cluster leader (see `ticketing status`)";
        return peer.Error?.Message
            ?? "no answer yet (is it the client port? if the server speaks TLS, set TICKETING_TLS_CA)";
    }

    /// <summary>Reports whether a peer has no session, and is dialled only to hear of the next leader.</summary>
    private bool IsOptional(Peer peer) => peer.IsLearned && peer.Session is null && !IsNamed(peer);

    /// <summary>Reports whether a peer is not configured, not the leader and not the address of a seat.</summary>
    private bool IsOutdated(Peer peer) => peer.IsHinted && !IsNamed(peer) && !seats.Has(peer.Address);

    /// <summary>Reports whether the address of a peer is said to be that of the cluster leader.</summary>
    private bool IsNamed(Peer peer) => peer.Address == leader || peer.Address == sought;

    /// <summary>Returns the longest pause before the next dial of a peer that has just failed.</summary>
    private double Backoff(Peer peer)
    {
        var delay = MinBackoffMs * Math.Pow(2, Math.Min(peer.Failures, 9));
        if (!IsOptional(peer)) return Math.Min(delay, MaxBackoffMs);
        return peer.Error is AuthException ? RefusedPauseMs : delay;
    }

    /// <summary>Says when and why a living session is to be ended if nothing changes.</summary>
    private (double At, string Reason) EndOf(Session session)
    {
        var predatesHint = session.OpenedAt < hintedAt;
        var quietSince = Math.Max(hintedAt, servedAt);
        if (Route is not null)
        {
            var isPassedOver = Route.Peer.Address == leader && session.Serves && session != Route;
            if (isPassedOver && session.Term < term && predatesHint)
                return (hintedAt + DeposedPatienceMs, $"{leader} leads in a later term");
        }
        else if (leader == "" && session.HasAlternatives && session.InFlight == 0)
        {
            var at = Math.Max(quietSince, session.OpenedAt) + LeaderlessPatienceMs;
            return (at, "it knows no cluster leader, and its name has other addresses");
        }
        return (Broker.Never, "");
    }

    /// <summary>Ends the sessions whose next welcome may be that of the cluster leader.</summary>
    private void AskAgain(double now)
    {
        foreach (var session in Sessions.ToArray())
        {
            var (named, due) = RedialAt(session);
            if (!broker.IsDue(due, now)) continue;
            isSearching = true;
            session.Peer.Redials = true;
            broker.EndSession(session, new IOException($"{named} is said to lead, and no node serves"), now);
        }
    }

    /// <summary>Says which leader another dial of a session's address may reach, and when to try that.</summary>
    private (string Leader, double Due) RedialAt(Session session)
    {
        var since = Math.Max(session.OpenedAt, Math.Max(hintedAt, servedAt));
        var due = since + HintPatienceMs;
        // The node may be the cluster leader under another address than it advertises. Its next welcome tells.
        if (leader != "" && session.OpenedAt < hintedAt) return (leader, due);
        var named = session.Names;
        // The cluster leader's address has led to another node, as through a tunnel.
        if (named == session.Peer.Address) return (named, due);
        var mayBeBalancer = !session.Peer.IsHinted && !peers.Exists(peer => peer.Address == named && !peer.IsHinted);
        if (named == "" || !mayBeBalancer) return (named, Broker.Never);
        if (isDirect) return (named, since + NamedPatienceMs);
        // With so many addresses, it is more likely that all nodes are listed, under other addresses.
        if (hasDomainServed && !seats.Learns) return (named, Math.Max(due, servedAt + NamedPatienceMs));
        return (named, due);
    }

    /// <summary>Says why this client does not follow a peer into another domain.</summary>
    private string Refusal(Peer peer, string other)
    {
        if (!peer.IsHinted) return $"its domain is {other}, and this client has a connection or a lock in {Domain}";
        return "a node advertises this address, but from here it leads to another server "
            + "(if the cluster was refounded, list all its nodes)";
    }

    /// <summary>Reports whether the domain of a welcome may take the place of ours.</summary>
    private bool GivesWay(Peer dialled, Welcome welcome, double now)
    {
        if (broker.Releases.HoldsAny(now)) return false;
        // A session that this client has ended itself is no sign that our domain is gone.
        var awaitsRedial = peers.Exists(peer => peer != dialled && peer.Redials);
        if (Sessions.Count == 0 && !awaitsRedial) return true;
        // Our domain was only the first to answer. It may be a leftover node of an earlier cluster.
        if (!hasDomainServed && (welcome.Serves || welcome.Leader != "")) return true;
        return Route is null && now - servedAt >= DomainQuietMs;
    }

    private bool MaybeEnterDomain(Peer dialled, Welcome welcome, double now)
    {
        if (dialled.IsHinted || !GivesWay(dialled, welcome, now)) return false;
        foreach (var session in Sessions.ToArray())
            broker.EndSession(session, new IOException("another domain has taken the place of its own"), now);
        foreach (var peer in peers) peer.IsStranger = false;
        Domain = welcome.Domain;
        seats.Clear();
        hasDomainServed = false;
        servedAt = now;
        // The terms of another domain mean nothing in this one.
        leader = "";
        term = 0;
        hintedAt = Broker.LongAgo;
        sought = "";
        return true;
    }

    /// <summary>Has an address that a node has named dialled soon.</summary>
    private void Seek(string address, double now)
    {
        if (peers.Find(peer => peer.Address == address) is { } known)
        {
            if (known.DialAt < Broker.Never) known.DialAt = now;
        }
        else if (peers.Count(peer => peer.IsHinted) < MaxHintedPeers)
        {
            peers.Add(new Peer(address, isHinted: true));
        }
    }

    private void Reroute(double now)
    {
        broker.SweepBy(now);
        var before = Route;
        Route = Sessions.Find(session => session.Serves && session.Peer.Address == leader)
            ?? Sessions.Find(session => session.Serves);
        if (Route is not null)
        {
            sought = "";
            isSearching = false;
        }
        if (Route == before) return;
        if (Route is null)
        {
            servedAt = now;
            broker.Log(TraceLevel.Info, "there is no connection to a cluster leader; requests wait for one");
            return;
        }
        HasServed = true;
        hasDomainServed = true;
        broker.Log(TraceLevel.Info, $"the cluster leader is {Route.Peer.Address}");
        broker.Releases.TakeFrom(session => session != Route);
    }
}
