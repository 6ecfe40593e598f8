package ticketing;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;

/** Decides which addresses are dialled and when, which domain is ours, and which session gets the requests. */
final class Router {
    private static final long MIN_BACKOFF = 100 * Clock.MILLISECOND;
    private static final long MAX_BACKOFF = 3200 * Clock.MILLISECOND;
    private static final int MAX_DOUBLINGS = 9;
    /** The pause after a refused login at an optional address, which its server counts for an alert. */
    private static final long REFUSED_PAUSE = 3600 * Clock.SECOND;
    /** A session that lived for less counts as a failure to connect. */
    private static final long SHORT_LIVED = Clock.SECOND;
    /** A short wait must not fail only because the first connection takes its time. */
    private static final long FIRST_DIAL_PATIENCE = 5 * Clock.SECOND;
    /** Bounds the addresses that are dialled only because a node named them. */
    private static final int MAX_HINTED = 8;
    /** Stands for a leader whose address is refused. It is never dialled, but sought among the client's own. */
    private static final String UNUSABLE_LEADER = "a node with an unusable address";
    /** How long a connected node that others name as the leader may take to say so itself. */
    private static final long HINT_PATIENCE = Clock.SECOND;
    /** Replaces HINT_PATIENCE if the leader may only be busy or full. New connections would slow it further. */
    private static final long NAMED_PATIENCE = 15 * Clock.SECOND;
    /** How long a leader may take to say that its term is over, once a later leader serves. */
    private static final long DEPOSED_PATIENCE = 250 * Clock.MILLISECOND;
    /** How long a node may know no leader before another address of its name is tried. */
    private static final long LEADERLESS_PATIENCE = 5 * Clock.SECOND;
    /** How long a connected domain must have had no serving node before another may take its place. */
    private static final long DOMAIN_QUIET = Wire.MAX_LEASE_MILLIS * Clock.MILLISECOND;
    /** How long calls wait for a serving node before that is logged. No failover takes so long. */
    private static final long QUIET_OUTAGE = 15 * Clock.SECOND;

    private final Alarm alarm;
    private final RandomGenerator random;
    private final Consumer<String> log;
    private final Consumer<String> warn;
    private final long created;
    /** The settings name no server, so the only address is the default. */
    private final boolean isDefault;
    /** The settings name more than one distinct address. */
    private final boolean hasSeveralAddresses;
    private final Seats seats;
    private final Map<String, Peer> peers = new LinkedHashMap<>();
    private final List<Session> sessions = new ArrayList<>(); // the oldest first
    private final List<Session> routes = new ArrayList<>(); // those that get requests
    private final List<String> dials = new ArrayList<>();

    private String domain = "";
    private boolean twoDomains;
    /** A refused secret or certificate was logged since a node last accepted this client. */
    private boolean warnedOfRefusal;
    /** A single server was logged. This is a flag of its own, so that a stray server hides no revoked secret. */
    private boolean warnedOfSingle;
    /** An outage was logged since a node last served. */
    private boolean warnedOfOutage;
    /** When the outage is logged. It is NEVER unless calls wait in one. */
    private long warnAt = Clock.NEVER;
    private long lastServed;
    /** A node of the domain has served since this client entered it. */
    private boolean domainHasServed;
    /** Some node has served this client, so its secret and its certificates were right once. */
    private boolean everServed;
    /** The node that was last logged as the one that gets the requests, or null. */
    private String loggedRoute;
    // The newest hint.
    private String leader = "";
    private long term;
    private long hintedAt;
    /** The leader that the last welcome has named, until a node serves or a newer hint comes. */
    private String sought = "";
    /** A session was ended to find the leader, and no node has served since. Further sessions are not logged. */
    private boolean searching;
    /** This client has once reached a node at an address that is not configured. */
    private boolean direct;

    /** An address that is dialled again and again. */
    private static final class Peer {
        final String address;
        /** A node named it. It is not in the settings. */
        final boolean hinted;
        /** A node has listed it for a seat, and the settings do not have it. */
        boolean learned;
        Session session;
        /** NEVER while it is being dialled, or connected. */
        long dialAt;
        int failures;
        /** How the last dial or session ended; null before the first. */
        String problem;
        /** The last problem that was logged since there was a session, or null. */
        String warned;
        /** The error behind the problem, or null. */
        Exception error;
        /** One side has refused the other's secret or certificate. */
        boolean rejected;
        /** The last dial met a node of another domain that serves or names a leader. */
        boolean stranger;
        /** Its session was ended to find the leader, and the next dial has no outcome yet. */
        boolean redials;

        Peer(String address, boolean hinted) {
            this.address = address;
            this.hinted = hinted;
        }
    }

    /** The leader that another dial of a session's address may reach, and when to try that. */
    private record Redial(String leader, long due) {}

    Router(List<String> addresses, boolean isDefault, Alarm alarm, RandomGenerator random, Consumer<String> log,
            Consumer<String> warn, long now) {
        this.isDefault = isDefault;
        this.log = log;
        this.warn = warn;
        this.alarm = alarm;
        this.random = random;
        created = now;
        addresses.forEach(address -> peers.put(address, new Peer(address, false)));
        hasSeveralAddresses = peers.size() > 1;
        seats = new Seats(peers.size());
        alarm.ringBy(now);
    }

    List<Session> sessions() {
        return sessions;
    }

    String domain() {
        return domain;
    }

    /** Returns the addresses to dial. Each is answered by connected or dialFailed. */
    List<String> takeDials() {
        if (dials.isEmpty()) {
            return List.of();
        }
        List<String> taken = List.copyOf(dials);
        dials.clear();
        return taken;
    }

    /** Returns the session for an acquire, or null. The oldest keeps acquires in order, unless it has just refused. */
    Session acquireRoute(String refuser, boolean defaultLease) {
        Session chosen = null;
        for (Session session : routes) {
            boolean isReady = defaultLease ? session.takesDefaultLeases() : session.serves();
            if (isReady && (chosen == null || chosen.address.equals(refuser))) {
                chosen = session;
            }
        }
        return twoDomains ? null : chosen;
    }

    /** Returns the session for a release, or null. An owner whose acquire is in flight cannot be named there. */
    Session releaseRoute(long owner, Session last) {
        Session chosen = null;
        for (Session session : routes) {
            if (session.serves() && !session.attempts.containsKey(owner) && (chosen == null || chosen == last)) {
                chosen = session;
            }
        }
        return chosen;
    }

    /**
     * Takes a node that has proved itself. Returns null if its domain is refused.
     *
     * @param holding a lock of our domain is before its deadline
     */
    Session connected(String address, Handshake.Welcome welcome, boolean hasSiblings, boolean holding, long now) {
        Peer peer = peers.get(address);
        if (hasSeveralAddresses && welcome.isSingleServer()) {
            dialFailed(address, new Handshake.SingleAmongOthers(), now);
            return null;
        }
        if (!welcome.domain().equals(domain)) {
            if (peer.hinted || holding || !givesWayTo(peer, welcome, now)) {
                dialFailed(address, new IOException(refusal(peer, welcome.domain())), now);
                // A load balancer may lead only to a follower of the other cluster.
                peer.stranger = welcome.serves() || !welcome.leader().isEmpty();
                reroute(now);
                return null;
            }
            enterDomain(welcome.domain(), now);
        }
        peer.session = new Session(address, welcome, hasSiblings, now);
        peer.rejected = false;
        peer.stranger = false;
        peer.error = null;
        peer.redials = false;
        direct |= peer.hinted;
        sessions.add(peer.session);
        peer.session.searches = searching && !welcome.serves();
        if (!peer.session.searches) {
            peer.warned = null;
            warnedOfRefusal = false;
            log.accept("connected to " + address);
        }
        String named = parseHint(welcome.leader());
        peer.session.names = named;
        if (!named.isEmpty() && !named.equals(sought)) { // A repeat must not hurry the dials of a leader that is full.
            if (term == 0) { // A welcome names no term, so any hint with one is worth more.
                leader = named;
                hintedAt = now;
            }
            seek(named);
        }
        sought = named;
        reroute(now);
        return peer.session;
    }

    void dialFailed(String address, Exception error, long now) {
        Peer peer = peers.get(address);
        String problem = "connect to " + address + ": " + Dialer.describe(error);
        peer.error = error;
        peer.rejected = error instanceof Handshake.Rejected;
        if (!isOptional(peer)) {
            logFailure(peer, problem);
        }
        peer.stranger = false;
        peer.redials = false;
        backOff(peer, problem, now);
    }

    /** An address that stays down is logged once. The refusals of all addresses together are worth one warning. */
    private void logFailure(Peer peer, String problem) {
        if (problem.equals(peer.warned)) {
            return;
        }
        peer.warned = problem;
        boolean warns = false;
        if (peer.error instanceof Handshake.SingleAmongOthers) {
            warns = !warnedOfSingle;
            warnedOfSingle = true;
        } else if (peer.rejected) {
            warns = !warnedOfRefusal;
            warnedOfRefusal = true;
        }
        (warns ? warn : log).accept("cannot " + problem);
    }

    /** Forgets a session that has ended. */
    void remove(Session session, long now) {
        Peer peer = peers.get(session.address);
        sessions.remove(session);
        peer.session = null;
        if (now - session.opened >= SHORT_LIVED) {
            peer.failures = 0;
        }
        String problem = "the connection to " + session.address + " ended: " + session.endReason();
        if (!(session.searches && searching)) {
            log.accept(problem);
        }
        peer.error = session.endCause();
        backOff(peer, problem, now);
    }

    /** Takes an M. A node knows whether it leads itself, but its claim to lead in a past term is void. */
    void moved(Session session, String text, long hintTerm, long now) {
        String address = parseHint(text);
        String named = address.isEmpty() && !text.isEmpty() ? UNUSABLE_LEADER : address;
        boolean current = Long.compareUnsigned(hintTerm, term) >= 0;
        session.names = named;
        session.setServes(current && named.equals(session.address), now);
        if (current && (hintTerm != term || !named.equals(leader))) {
            leader = named;
            term = hintTerm;
            hintedAt = now;
            sought = "";
            if (!address.isEmpty()) {
                seek(address);
            }
        }
        reroute(now);
    }

    /** Takes an L: the address of a seat, from a node that is in that term. */
    void learn(Session session, int seat, String text, long toldTerm, long now) {
        String address = parseHint(text);
        if (address.isEmpty() || !seats.learn(seat, address)) {
            return;
        }
        session.term = toldTerm;
        if (!peers.containsKey(address)) {
            seek(address);
        }
        Peer peer = peers.get(address);
        if (peer != null) {
            peer.learned = peer.hinted;
        }
        alarm.ringBy(now);
    }

    void sweep(long now) {
        alarm.ringBy(seats.askNodes(sessions, now));
        // An address may lose its seat during a long pause.
        peers.values().removeIf(peer -> peer.learned && peer.dialAt != Clock.NEVER && isOutdated(peer));
        for (Peer peer : peers.values()) {
            if (alarm.isDue(peer.dialAt, now)) {
                peer.dialAt = Clock.NEVER;
                dials.add(peer.address);
            }
        }
        for (Session session : sessions) {
            session.sweep(now, alarm);
            sweepRole(session, now);
        }
    }

    /** Logs once in each outage that calls have been waiting for a serving node. */
    void maybeWarnOfOutage(BooleanSupplier callsWait, long now) {
        if (isServed() || warnedOfOutage || warnedOfRefusal || !callsWait.getAsBoolean()) {
            warnAt = Clock.NEVER;
            return;
        }
        warnAt = Math.min(warnAt, now + QUIET_OUTAGE);
        if (alarm.isDue(warnAt, now)) {
            warnedOfOutage = true;
            warn.accept("still waiting, but no server that grants locks is reachable: " + obstacles());
        }
    }

    private boolean isServed() {
        return !routes.isEmpty() && !twoDomains;
    }

    /** Reports whether some address has refused our secret or certificate. */
    boolean rejectedSomewhere() {
        return needed().stream().anyMatch(peer -> peer.rejected);
    }

    /**
     * Reports whether waiting is pointless, because every address has refused our secret or certificate. A client that
     * was served before waits: the secret is probably being rotated, and its own file may follow in a moment.
     */
    boolean isLockedOut() {
        return !everServed && needed().stream().allMatch(peer -> peer.rejected);
    }

    /** Returns the error that best explains why no node serves, or null if one does. A rejection tells most. */
    Exception cause() {
        if (!routes.isEmpty()) {
            return null;
        }
        Exception cause = null;
        for (Peer peer : needed()) {
            if (cause == null || peer.rejected) {
                cause = peer.error;
            }
        }
        return cause;
    }

    /** Reports whether a new client is still making its first connections. */
    boolean isStarting(long now) {
        return !alarm.isDue(created + FIRST_DIAL_PATIENCE, now) && needed().stream().anyMatch(peer ->
                peer.session == null ? peer.problem == null
                        : peer.session.serves() && !peer.session.takesDefaultLeases());
    }

    /** Says for each address why it takes no acquire. */
    String obstacles() {
        Set<String> obstacles = new LinkedHashSet<>();
        if (twoDomains) {
            obstacles.add("two domains serve at once: some addresses lead to another server or cluster; correct them");
        }
        List<Peer> rejectedFirst = new ArrayList<>(peers.values());
        rejectedFirst.sort(Comparator.comparing(peer -> !peer.rejected));
        for (Peer peer : rejectedFirst) {
            // Even at an optional address, a stranger may be the only sign of a refounding.
            if (isOptional(peer) && !(peer.stranger && sessions.isEmpty())) {
                continue;
            }
            if (peer.session == null) {
                obstacles.add(peer.problem != null ? peer.problem : "connect to " + peer.address + ": no answer yet "
                        + "(is it the client port? if the server speaks TLS, set TICKETING_TLS_CA)");
            } else if (!peer.session.takesDefaultLeases()) {
                String missing = peer.session.serves() ? "answer" : "serve";
                obstacles.add(peer.address + ": connected, and does not " + missing);
            }
        }
        if (routes.isEmpty() && leader.isEmpty() && sought.isEmpty() && !sessions.isEmpty()) {
            obstacles.add("no node knows a cluster leader: run `ticketing status` on a node to see why");
        }
        if (isDefault && sessions.isEmpty() && !rejectedSomewhere()) {
            return joinByReason(obstacles) + "; that is the default, because " + Variables.ADDRS + " is not set";
        }
        return joinByReason(obstacles);
    }

    /** Names addresses that have the same obstacle together, as in "connect to a:1, b:1: authentication failed". */
    private static String joinByReason(Set<String> obstacles) {
        Map<String, String> places = new LinkedHashMap<>();
        for (String obstacle : obstacles) {
            int end = Math.max(obstacle.indexOf(": "), 0);
            places.merge(obstacle.substring(end), obstacle.substring(0, end),
                    (earlier, place) -> earlier + ", " + place.replaceFirst("^connect to ", ""));
        }
        List<String> texts = new ArrayList<>();
        places.forEach((reason, place) -> texts.add(place + reason));
        return String.join("; ", texts);
    }

    /** Reports whether a peer has no session, and is dialled only to hear of the next leader. */
    private boolean isOptional(Peer peer) {
        return peer.learned && peer.session == null && !isNamed(peer);
    }

    /** Reports whether the address of a peer is said to be that of the leader. */
    private boolean isNamed(Peer peer) {
        return peer.address.equals(leader) || peer.address.equals(sought);
    }

    /** Returns the peers whose failures are reported. */
    private List<Peer> needed() {
        return peers.values().stream().filter(peer -> !isOptional(peer)).toList();
    }

    /** Reports whether a peer is not configured, not the leader and not the address of a seat. */
    private boolean isOutdated(Peer peer) {
        return peer.hinted && !isNamed(peer) && !seats.has(peer.address);
    }

    /** Ends a session whose role is in doubt. The next welcome tells the role. */
    private void sweepRole(Session session, long now) {
        boolean predatesHint = session.opened < hintedAt;
        if (!routes.isEmpty()) {
            boolean behind = Long.compareUnsigned(session.term, term) < 0;
            boolean deposed = session.serves() && behind && predatesHint && !routes.contains(session);
            if (deposed && alarm.isDue(hintedAt + DEPOSED_PATIENCE, now)) {
                session.end(leader + " leads in a later term, and nothing was heard of this node since");
            }
            return;
        }
        Redial redial = redialAt(session);
        if (alarm.isDue(redial.due(), now)) {
            searching = true;
            peers.get(session.address).redials = true;
            session.end(redial.leader() + " is said to lead, and no node serves");
        } else if (leader.isEmpty() && session.hasSiblings && session.attempts.isEmpty()) {
            if (alarm.isDue(Math.max(session.opened, Math.max(hintedAt, lastServed)) + LEADERLESS_PATIENCE, now)) {
                session.end("it knows no leader, and its name has other addresses");
            }
        }
    }

    private Redial redialAt(Session session) {
        long since = Math.max(session.opened, Math.max(hintedAt, lastServed));
        long due = since + HINT_PATIENCE;
        if (!leader.isEmpty() && session.opened < hintedAt) {
            return new Redial(leader, due); // Its node may lead under another address than the one that was dialled.
        }
        if (session.names.equals(session.address)) {
            return new Redial(session.names, due); // The leader's address has led to another node, as through a tunnel.
        }
        boolean mayBeBalancer = isConfigured(session.address) && !isConfigured(session.names);
        if (session.names.isEmpty() || !mayBeBalancer) {
            due = Clock.NEVER;
        } else if (direct) {
            due = since + NAMED_PATIENCE;
        } else if (domainHasServed && !seats.learns()) { // All nodes are probably listed, under other addresses.
            due = Math.max(due, lastServed + NAMED_PATIENCE);
        }
        return new Redial(session.names, due);
    }

    private boolean isConfigured(String address) {
        return peers.containsKey(address) && !peers.get(address).hinted;
    }

    /** Says why this client does not follow a peer into another domain. */
    private String refusal(Peer peer, String other) {
        if (peer.hinted) {
            return "a node advertises this address, but from here it leads to another server "
                    + "(if the cluster was refounded, list all its nodes)";
        }
        return "its domain is " + other + ", and this client still has a connection or a lock in " + domain;
    }

    /** Reports whether the domain of this node may take the place of ours, in which no lock is held. */
    private boolean givesWayTo(Peer dialled, Handshake.Welcome other, long now) {
        // A session that this client has ended itself is no sign that our domain is gone.
        boolean awaitsRedial = peers.values().stream().anyMatch(peer -> peer != dialled && peer.redials);
        if (sessions.isEmpty() && !awaitsRedial) {
            return true;
        }
        if (!domainHasServed && (other.serves() || !other.leader().isEmpty())) {
            return true; // Ours was only the first to answer. It may be a leftover node of an earlier cluster.
        }
        return routes.isEmpty() && now - lastServed >= DOMAIN_QUIET;
    }

    /** Terms of another domain mean nothing in this one. */
    private void enterDomain(String next, long now) {
        sessions.forEach(session -> session.end("another domain has taken the place of its own"));
        peers.values().forEach(peer -> peer.stranger = false);
        domain = next;
        seats.clear();
        domainHasServed = false;
        lastServed = now;
        leader = "";
        term = 0;
        hintedAt = 0;
        sought = "";
    }

    private void seek(String address) {
        if (!peers.containsKey(address) && peers.values().stream().filter(peer -> peer.hinted).count() < MAX_HINTED) {
            peers.put(address, new Peer(address, true));
        }
        Peer peer = peers.get(address);
        if (peer != null && peer.dialAt != Clock.NEVER) {
            peer.dialAt = 0;
        }
    }

    /** The pause is between half and all of the backoff, so that clients do not come back together. */
    private void backOff(Peer peer, String problem, long now) {
        long backoff = MIN_BACKOFF << peer.failures;
        if (!isOptional(peer)) {
            backoff = Math.min(backoff, MAX_BACKOFF);
        } else if (peer.rejected) {
            backoff = REFUSED_PAUSE;
        }
        peer.failures = Math.min(peer.failures + 1, MAX_DOUBLINGS);
        peer.dialAt = now + backoff - random.nextLong(backoff / 2);
        peer.problem = problem;
        if (isOutdated(peer)) {
            peers.remove(peer.address);
        }
        reroute(now);
    }

    /** Requests go to the leader that the newest hint names, or else to the nodes that say they serve. */
    private void reroute(long now) {
        if (!routes.isEmpty()) {
            lastServed = now;
        }
        routes.clear();
        sessions.stream().filter(Session::serves).forEach(routes::add);
        if (routes.stream().anyMatch(session -> session.address.equals(leader))) {
            routes.removeIf(session -> !session.address.equals(leader));
        }
        twoDomains = !routes.isEmpty() && peers.values().stream().anyMatch(peer -> peer.stranger && !peer.hinted);
        if (!routes.isEmpty()) {
            domainHasServed = true;
            sought = "";
            searching = false;
        }
        if (isServed()) {
            warnedOfOutage = false;
            warnAt = Clock.NEVER;
        }
        everServed |= domainHasServed;
        logRoute();
        alarm.ringBy(now);
    }

    private void logRoute() {
        String route = routes.isEmpty() ? null : routes.get(0).address;
        if (route == null && loggedRoute != null) {
            log.accept("the cluster leader " + loggedRoute + " no longer serves this client; looking for the next one");
        } else if (route != null && !route.equals(loggedRoute)) {
            log.accept("the cluster leader is " + route);
        }
        loggedRoute = route;
    }

    /** Returns the address in a hint, or "" if it has none that can be dialled. */
    private static String parseHint(String text) {
        try {
            return text.isEmpty() ? "" : Address.parse(text).toString();
        } catch (IllegalArgumentException e) {
            return "";
        }
    }
}
