//! Which addresses to dial, which domain to stay in, and where requests go.

use super::handshake::Welcome;
use super::seats::Seats;
use super::session::{Session, SessionId};
use super::{Broker, Failure, LONG_AGO, NEVER};
use crate::clock::Millis;
use crate::log::Level;
use crate::native::config::parse_address;

const MIN_BACKOFF: Millis = 100.0;
const MAX_BACKOFF: Millis = 3200.0;
const MAX_OPTIONAL_BACKOFF: Millis = 51_200.0;
/// The pause after a refused login at an optional address, which its server counts for an alert.
const REFUSED_PAUSE: Millis = 3_600_000.0;
/// A session that lived for less than this counts as a failure to connect.
const SHORT_LIVED: Millis = 1000.0;
/// Stands for a leader whose address is refused. It is never dialled, but sought among the client's own addresses.
const UNUSABLE_LEADER: &str = "a node with an unusable address";
/// The most addresses that are dialled only because a node named them.
const MAX_HINTED_PEERS: usize = 8;
/// How long a connected node that others name as the leader may take to say so itself.
const HINT_PATIENCE: Millis = 1000.0;
/// Replaces HINT_PATIENCE if the leader may only be busy or full. New connections would slow it further.
const NAMED_PATIENCE: Millis = 15_000.0;
/// How long a leader may take to say that its term is over, once a later one serves.
const DEPOSED_PATIENCE: Millis = 250.0;
/// How long a node may know no leader before another IP address of its name is tried.
const LEADERLESS_PATIENCE: Millis = 5000.0;
/// How long a connected domain must have had no serving node before another may take its place.
const DOMAIN_QUIET: Millis = 250_000.0;
/// How long calls wait for a serving node before that is logged. No failover takes so long.
const QUIET_OUTAGE: Millis = 15_000.0;

/// An address that is dialled again whenever it has no session.
struct Peer {
    address: String,
    /// A node named it, and the settings do not.
    is_hinted: bool,
    /// A node has listed it for a seat, and the settings do not have it.
    is_learned: bool,
    /// Why the last dial or session ended. It is None during a session, and during the first dial.
    failure: Option<Failure>,
    /// The last failure that was reported since a session was opened.
    reported: Option<Failure>,
    /// It is NEVER during a dial or a session.
    dial_at: Millis,
    backoff: Millis,
    /// The last dial met a node of another domain that serves or names a leader.
    is_stranger: bool,
    /// Its session was ended to find the leader, and the next dial has no outcome yet.
    redials: bool,
}

impl Peer {
    fn new(address: &str, is_hinted: bool) -> Peer {
        Peer {
            address: address.into(),
            is_hinted,
            is_learned: false,
            failure: None,
            reported: None,
            dial_at: LONG_AGO,
            backoff: MIN_BACKOFF,
            is_stranger: false,
            redials: false,
        }
    }

    /// Returns whether its address is said to be that of the leader.
    fn is_named(&self, leader: &str, sought: &str) -> bool {
        self.address == leader || self.address == sought
    }

    /// Returns whether it is dialled only to hear of the next leader.
    fn is_optional(&self, leader: &str, sought: &str) -> bool {
        self.is_learned && !self.is_named(leader, sought)
    }

    /// Returns whether it is not configured, not the leader and not the address of a seat.
    fn is_outdated(&self, leader: &str, sought: &str, seats: &Seats) -> bool {
        self.is_hinted && !self.is_named(leader, sought) && !seats.has(&self.address)
    }

    fn is_refused(&self) -> bool {
        self.failure.as_ref().is_some_and(Failure::is_refusal)
    }
}

pub struct Routing {
    peers: Vec<Peer>,
    seats: Seats,
    /// Oldest first, and all of one domain.
    pub sessions: Vec<Session>,
    last_session: SessionId,
    /// Where requests go. One connection carries them all, which keeps their order.
    pub route: Option<SessionId>,
    pub domain: Option<u128>,
    /// The address and the term of the newest hint, and when it came. The address is empty if no leader is known.
    leader: String,
    term: u64,
    hinted_at: Millis,
    served_at: Millis,
    /// A serving node has been met: at some time, and since this domain was entered.
    has_served: bool,
    has_domain_served: bool,
    /// The leader that the last welcome has named, until a node serves or a newer hint comes.
    sought: String,
    /// A session was ended to find the leader, and no node has served since.
    is_searching: bool,
    /// A node has once been reached at an address that is not configured.
    is_direct: bool,
    /// A refused secret or certificate was logged since a node last accepted this client.
    warned_of_refusal: bool,
    /// A single server beside other addresses was logged. It must not hide a secret that is revoked later.
    warned_of_single: bool,
    /// An outage was logged since a node last served.
    warned_of_outage: bool,
    /// When an outage is to be logged. It is NEVER while a node serves or no call waits.
    warn_at: Millis,
    /// No address is configured.
    has_default_address: bool,
}

impl Routing {
    pub fn new(addresses: &[String]) -> Routing {
        Routing {
            peers: addresses.iter().map(|address| Peer::new(address, false)).collect(),
            seats: Seats::new(addresses.len()),
            sessions: Vec::new(),
            last_session: 0,
            route: None,
            domain: None,
            leader: String::new(),
            term: 0,
            hinted_at: LONG_AGO,
            served_at: LONG_AGO,
            has_served: false,
            has_domain_served: false,
            sought: String::new(),
            is_searching: false,
            is_direct: false,
            warned_of_refusal: false,
            warned_of_single: false,
            warned_of_outage: false,
            warn_at: NEVER,
            has_default_address: false,
        }
    }

    pub fn session(&self, id: SessionId) -> Option<&Session> {
        self.sessions.iter().find(|session| session.id == id)
    }

    pub fn session_mut(&mut self, id: SessionId) -> Option<&mut Session> {
        self.sessions.iter_mut().find(|session| session.id == id)
    }

    pub fn remove_session(&mut self, id: SessionId) -> Option<Session> {
        let place = self.sessions.iter().position(|session| session.id == id)?;
        Some(self.sessions.remove(place))
    }

    /// Returns whether nodes of two domains serve, so that it cannot be known which to ask.
    pub fn has_two_domains(&self) -> bool {
        self.route.is_some() && self.peers.iter().any(|peer| peer.is_stranger && !peer.is_hinted)
    }

    /// Returns whether every address refuses a client that has never met a serving node.
    pub fn is_hopeless(&self) -> bool {
        !self.has_served && self.is_refused_everywhere()
    }

    pub fn is_refused_everywhere(&self) -> bool {
        self.needed().all(Peer::is_refused)
    }

    /// Returns whether no node has let this client in, and one has refused its secret or certificate.
    pub fn is_refused_where_answered(&self) -> bool {
        self.sessions.is_empty() && self.needed().any(Peer::is_refused)
    }

    /// Returns whether the first dial of some address, or the first exchange with a serving node, is under way.
    pub fn is_starting(&self) -> bool {
        match self.route_session() {
            Some(route) => route.feature_pings > 0,
            None => self.needed().any(|peer| peer.failure.is_none() && !self.is_connected(peer)),
        }
    }

    /// Says why no acquire can be sent, or returns None if one can.
    pub fn obstacles(&self) -> Option<String> {
        if self.has_two_domains() {
            return Some("two domains serve at once: some addresses lead to another server or cluster".into());
        }
        if let Some(route) = self.route_session() {
            return (route.feature_pings > 0).then(|| format!("{}: a ping has no answer", route.address));
        }
        // Addresses with the same problem share one sentence.
        let mut problems: Vec<(String, Vec<&str>)> = Vec::new();
        // Even at an optional address, a stranger may be the only sign of a refounding.
        let is_reported = |peer: &&Peer| self.is_needed(peer) || (peer.is_stranger && self.sessions.is_empty());
        let (refused, others): (Vec<_>, Vec<_>) = self.peers.iter().filter(is_reported).partition(|p| p.is_refused());
        for peer in refused.into_iter().chain(others) {
            let mut problem = match &peer.failure {
                Some(failure) => failure.to_string(),
                None if self.is_connected(peer) => "connected, but it is not the cluster leader".into(),
                None => "no answer yet (is it the client port? if the server speaks TLS, set TICKETING_TLS_CA)".into(),
            };
            if self.has_default_address && !peer.is_hinted && !self.is_connected(peer) && !peer.is_refused() {
                problem += "; that is the default, because TICKETING_ADDRS is not set";
            }
            match problems.iter_mut().find(|(known, _)| *known == problem) {
                Some((_, addresses)) => addresses.push(&peer.address),
                None => problems.push((problem, vec![&peer.address])),
            }
        }
        let sentences = problems.iter().map(|(problem, addresses)| format!("{}: {problem}", addresses.join(", ")));
        let mut sentences: Vec<_> = sentences.collect();
        if !self.sessions.is_empty() && self.leader.is_empty() && self.sought.is_empty() {
            sentences.push("no node knows a cluster leader: run `ticketing status` on a node to see why".into());
        }
        Some(sentences.join("; "))
    }

    /// Returns the peers whose failures are reported.
    fn needed(&self) -> impl Iterator<Item = &Peer> {
        self.peers.iter().filter(|peer| self.is_needed(peer))
    }

    fn is_needed(&self, peer: &Peer) -> bool {
        !peer.is_optional(&self.leader, &self.sought) || self.is_connected(peer)
    }

    fn is_configured(&self, address: &str) -> bool {
        self.peers.iter().any(|peer| peer.address == address && !peer.is_hinted)
    }

    fn has_several_configured(&self) -> bool {
        self.peers.iter().filter(|peer| !peer.is_hinted).count() > 1
    }

    fn route_session(&self) -> Option<&Session> {
        self.session(self.route?)
    }

    fn is_connected(&self, peer: &Peer) -> bool {
        self.sessions.iter().any(|session| session.address == peer.address)
    }

    fn peer_mut(&mut self, address: &str) -> Option<&mut Peer> {
        self.peers.iter_mut().find(|peer| peer.address == address)
    }

    /// Has an address that a node has named dialled soon.
    fn seek(&mut self, address: &str, now: Millis) {
        if let Some(peer) = self.peer_mut(address) {
            if peer.dial_at < NEVER {
                peer.dial_at = now;
            }
        } else if self.peers.iter().filter(|peer| peer.is_hinted).count() < MAX_HINTED_PEERS {
            self.peers.push(Peer::new(address, true));
        }
    }

    /// Says why this client does not follow an address into another domain.
    fn refusal(&self, address: &str, theirs: u128) -> String {
        if !self.is_configured(address) {
            let reason = "a node advertises this address, but from here it leads to another server";
            return format!("{reason} (if the cluster was refounded, list all its nodes)");
        }
        let ours = self.domain.unwrap_or_default();
        format!("its domain is {theirs:032x}; this client has a connection or a lock in {ours:032x}")
    }

    /// Says which leader another dial of a session's address may reach, and when to try that.
    fn redial_at<'a>(&'a self, session: &'a Session) -> (&'a str, Millis) {
        let since = session.opened_at.max(self.hinted_at).max(self.served_at);
        let soon = since + HINT_PATIENCE;
        // It may be the leader, under another address than it advertises. Its next welcome tells its role.
        if !self.leader.is_empty() && session.opened_at < self.hinted_at {
            return (&self.leader, soon);
        }
        let may_be_balancer = self.is_configured(&session.address) && !self.is_configured(&session.names);
        let due = if session.names == session.address {
            soon // The leader's address has led to another node, as through a tunnel.
        } else if session.names.is_empty() || !may_be_balancer {
            NEVER
        } else if self.is_direct {
            since + NAMED_PATIENCE
        } else if self.has_domain_served && !self.seats.learns {
            soon.max(self.served_at + NAMED_PATIENCE) // All nodes are probably listed, under other addresses.
        } else {
            soon
        };
        (&session.names, due)
    }

    /// Says when and why a session is to be ended if nothing changes.
    fn end_of(&self, session: &Session) -> (Millis, &'static str) {
        let predates_hint = session.opened_at < self.hinted_at;
        let quiet_since = self.hinted_at.max(self.served_at);
        let is_deposed = |route: &Session| {
            let is_passed_over = route.address == self.leader && session.serves && session.id != route.id;
            is_passed_over && session.term < self.term && predates_hint
        };
        let early_end = match self.route_session() {
            Some(route) if is_deposed(route) => {
                (self.hinted_at + DEPOSED_PATIENCE, "another node leads in a later term")
            }
            None if self.leader.is_empty() && session.has_alternatives && session.in_flight == 0 => {
                let at = quiet_since.max(session.opened_at) + LEADERLESS_PATIENCE;
                (at, "it knows no leader, and its name has other addresses")
            }
            _ => (NEVER, ""),
        };
        if early_end.0 < session.dead_at() {
            return early_end;
        }
        (session.dead_at(), "nothing was heard from the server for 15 s")
    }
}

impl Broker {
    /// Has errors say that no address is configured.
    pub fn mark_address_as_default(&mut self) {
        self.routing.has_default_address = true;
    }

    /// Returns whether the address is still being dialled or used.
    pub fn knows(&self, address: &str) -> bool {
        self.routing.peers.iter().any(|peer| peer.address == address)
    }

    /// Returns the session of a new connection, or None if its domain is refused.
    pub fn connected(
        &mut self,
        address: &str,
        welcome: &Welcome,
        has_alternatives: bool,
        now: Millis,
    ) -> Option<SessionId> {
        if welcome.is_single_server() && self.routing.has_several_configured() {
            self.dial_failed(address, Failure::SingleAmongOthers, now);
            return None;
        }
        if self.routing.domain != Some(welcome.domain) {
            if self.routing.peer_mut(address)?.is_hinted || !self.gives_way(address, welcome, now) {
                let reason = self.routing.refusal(address, welcome.domain);
                self.dial_failed(address, Failure::Other(reason), now);
                // A load balancer may lead only to a follower of the other cluster.
                self.routing.peer_mut(address)?.is_stranger = welcome.leads_to_service();
                return None;
            }
            self.enter_domain(welcome.domain, now);
        }
        let routing = &mut self.routing;
        let searches = routing.is_searching && !welcome.serves;
        let peer = routing.peer_mut(address)?;
        peer.failure = None;
        if !searches {
            peer.reported = None;
        }
        peer.is_stranger = false;
        peer.redials = false;
        routing.is_direct |= peer.is_hinted;
        if !searches {
            routing.warned_of_refusal = false;
        }
        routing.last_session += 1;
        let id = routing.last_session;
        let leader = parse_address(&welcome.leader).unwrap_or_default();
        let mut session = Session::new(id, address, welcome, has_alternatives, now);
        session.names.clone_from(&leader);
        session.searches = searches;
        routing.sessions.push(session);
        // A repeat must not hurry the dials of a leader that is full.
        if !leader.is_empty() && leader != routing.sought {
            routing.seek(&leader, now);
            // A welcome names no term, so any hint with one is worth more.
            if routing.term == 0 {
                routing.leader.clone_from(&leader);
                routing.hinted_at = now;
            }
        }
        routing.sought = leader;
        let level = if searches { Level::Debug } else { Level::Info };
        self.note(level, format!("connected to {address}"));
        self.reroute(now);
        Some(id)
    }

    pub fn dial_failed(&mut self, address: &str, failure: Failure, now: Millis) {
        self.peer_failed(address, None, failure, now);
    }

    /// Takes the end of a dial or of a session, and plans the next dial.
    pub(super) fn peer_failed(&mut self, address: &str, session: Option<&Session>, failure: Failure, now: Millis) {
        let jitter = self.jitter();
        let Routing { peers, leader, sought, seats, is_searching, warned_of_refusal, warned_of_single, .. } =
            &mut self.routing;
        let Some(peer) = peers.iter_mut().find(|peer| peer.address == address) else { return };
        let is_reported = match session {
            Some(session) => !(session.searches && *is_searching),
            None => !peer.is_optional(leader, sought),
        };
        // An address that stays down is reported once. The refusals of all addresses together are worth one warning.
        let has_warned = if failure == Failure::SingleAmongOthers { warned_of_single } else { warned_of_refusal };
        let mut level = Level::Debug;
        if is_reported {
            if failure.is_refusal() && !*has_warned {
                level = Level::Warn;
                *has_warned = true;
            } else if peer.reported.as_ref() != Some(&failure) {
                level = Level::Info;
            }
            peer.reported = Some(failure.clone());
        }
        let message = match session {
            Some(_) => format!("the connection to {address} has ended: {failure}"),
            None => format!("cannot connect to {address}: {failure}"),
        };
        if session.is_some_and(|session| now - session.opened_at >= SHORT_LIVED) {
            peer.backoff = MIN_BACKOFF;
        }
        let pause = if !peer.is_optional(leader, sought) {
            peer.backoff.min(MAX_BACKOFF)
        } else if failure.is_refusal() {
            REFUSED_PAUSE
        } else {
            peer.backoff
        };
        peer.dial_at = now + pause * (1.0 - jitter / 2.0);
        peer.backoff = MAX_OPTIONAL_BACKOFF.min(2.0 * peer.backoff);
        peer.failure = Some(failure);
        peer.is_stranger = false;
        if session.is_none() {
            peer.redials = false;
        }
        if peer.is_outdated(leader, sought, seats) {
            peers.retain(|peer| peer.address != address);
        }
        self.note(level, message);
        self.reroute(now);
    }

    /// Takes an M: a node's idea of the leader.
    pub(super) fn moved(&mut self, id: SessionId, text: &str, term: u64, now: Millis) {
        let routing = &mut self.routing;
        let usable = parse_address(text).ok();
        let leader = usable.as_deref().unwrap_or(if text.is_empty() { "" } else { UNUSABLE_LEADER });
        let is_current = term >= routing.term;
        let Some(session) = routing.session_mut(id) else { return };
        session.names = leader.into();
        let served = session.serves;
        session.serves = is_current && leader == session.address;
        if session.serves && !served {
            session.ask_features(); // A node that was still joining did not know the longest lease.
        }
        if term > routing.term || (is_current && leader != routing.leader) {
            routing.leader = leader.into();
            routing.term = term;
            routing.hinted_at = now;
            routing.sought.clear();
            if let Some(address) = &usable {
                routing.seek(address, now);
            }
        }
        self.reroute(now);
    }

    /// Takes an L: the address of a seat, from a node that is in that term.
    pub(super) fn learn(&mut self, id: SessionId, seat: usize, text: &str, term: u64, now: Millis) {
        let routing = &mut self.routing;
        let Ok(address) = parse_address(text) else { return };
        let Some(session) = routing.sessions.iter_mut().find(|session| session.id == id) else { return };
        if !routing.seats.learn(seat, &address) {
            return;
        }
        session.term = term;
        if routing.peer_mut(&address).is_none() {
            routing.seek(&address, now);
        }
        if let Some(peer) = routing.peer_mut(&address) {
            peer.is_learned = peer.is_hinted;
        }
        self.schedule.sweep_by(now);
    }

    /// Dials, pings, and ends the sessions that are of no more use.
    pub(super) fn sweep_routes(&mut self, now: Millis, may_judge: bool) {
        if may_judge && self.routing.route.is_none() {
            self.ask_again(now);
        }
        for id in self.session_ids() {
            let Some((at, reason)) = self.routing.session(id).map(|session| self.routing.end_of(session)) else {
                continue;
            };
            if may_judge && self.schedule.is_due(at, now) {
                self.end_session(id, Failure::Other(reason.into()), now);
            } else if let Some(session) = self.routing.session_mut(id) {
                self.schedule.sweep_by(session.maybe_ping(now));
            }
        }
        let Routing { peers, leader, sought, seats, sessions, .. } = &mut self.routing;
        self.schedule.sweep_by(seats.ask_nodes(sessions, now));
        // An address may lose its seat during a long pause.
        peers.retain(|peer| !(peer.is_learned && peer.dial_at < NEVER && peer.is_outdated(leader, sought, seats)));
        for peer in peers {
            if self.schedule.is_due(peer.dial_at, now) {
                peer.dial_at = NEVER;
                self.output.dials.push(peer.address.clone());
            }
        }
    }

    /// Logs once in each outage that calls have been waiting for a serving node.
    pub(super) fn maybe_warn_of_outage(&mut self, now: Millis) {
        let routing = &mut self.routing;
        let serves = routing.route.is_some() && !routing.has_two_domains();
        if serves {
            routing.warned_of_outage = false;
        }
        if serves || routing.warned_of_outage || routing.warned_of_refusal || !self.acquires.has_waiting_caller() {
            routing.warn_at = NEVER;
            return;
        }
        routing.warn_at = routing.warn_at.min(now + QUIET_OUTAGE);
        if self.schedule.is_due(routing.warn_at, now) {
            routing.warned_of_outage = true;
            let obstacles = routing.obstacles().unwrap_or_default();
            let message = format!("still waiting, but no server that grants locks is reachable: {obstacles}");
            self.note(Level::Warn, message);
        }
    }

    /// Ends the sessions whose next welcome may be that of the leader.
    fn ask_again(&mut self, now: Millis) {
        for id in self.session_ids() {
            let Some(session) = self.routing.session(id) else { continue };
            let (leader, due) = self.routing.redial_at(session);
            if !self.schedule.is_due(due, now) {
                continue;
            }
            let reason = format!("{leader} is said to lead, and no node serves");
            let address = session.address.clone();
            if let Some(peer) = self.routing.peer_mut(&address) {
                peer.redials = true;
            }
            self.routing.is_searching = true;
            self.end_session(id, Failure::Other(reason), now);
        }
    }

    fn session_ids(&self) -> Vec<SessionId> {
        self.routing.sessions.iter().map(|session| session.id).collect()
    }

    /// Returns whether the domain of a welcome may take the place of ours.
    fn gives_way(&self, address: &str, welcome: &Welcome, now: Millis) -> bool {
        let routing = &self.routing;
        // Our domain was only the first to answer. It may be a leftover node of an earlier cluster.
        let is_leftover = !routing.has_domain_served && welcome.leads_to_service();
        let is_dead = routing.route.is_none() && now - routing.served_at >= DOMAIN_QUIET;
        // A session that this client has ended itself is no sign that our domain is gone.
        let awaits_redial = routing.peers.iter().any(|peer| peer.address != address && peer.redials);
        let is_gone = routing.sessions.is_empty() && !awaits_redial;
        !self.holds_any(now) && (is_gone || is_leftover || is_dead)
    }

    fn enter_domain(&mut self, domain: u128, now: Millis) {
        for id in self.session_ids() {
            self.end_session(id, Failure::Other("another domain has taken the place of its own".into()), now);
        }
        let routing = &mut self.routing;
        routing.peers.iter_mut().for_each(|peer| peer.is_stranger = false);
        routing.domain = Some(domain);
        routing.seats.clear();
        routing.has_domain_served = false;
        routing.served_at = now;
        // The terms of another domain mean nothing in this one.
        routing.leader.clear();
        routing.sought.clear();
        routing.term = 0;
        routing.hinted_at = LONG_AGO;
    }

    fn reroute(&mut self, now: Millis) {
        self.schedule.sweep_by(now);
        let routing = &mut self.routing;
        let serving = || routing.sessions.iter().filter(|session| session.serves);
        let best = serving().find(|session| session.address == routing.leader).or_else(|| serving().next());
        if best.is_some() {
            routing.sought.clear();
            routing.is_searching = false;
        }
        if best.map(|session| session.id) == routing.route {
            return;
        }
        let Some(best) = best else {
            routing.route = None;
            routing.served_at = now;
            return self.note(Level::Info, "there is no connection to a cluster leader; requests wait for one".into());
        };
        let (route, message) = (best.id, format!("the cluster leader is {}", best.address));
        routing.route = Some(route);
        routing.has_served = true;
        routing.has_domain_served = true;
        self.note(Level::Info, message);
        self.requeue_releases(|session| session != route);
    }
}
