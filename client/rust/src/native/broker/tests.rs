//! The rules that interop/judge cannot see from outside.

use super::handshake::Welcome;
use super::wire::read_number;
use super::*;
use crate::Error;
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);

/// A broker with one session, whose server the test plays.
struct Rig {
    broker: Broker,
    session: SessionId,
}

#[derive(Debug)]
struct Sent {
    op: u8,
    /// The wait of an acquire, or the lease of an extension.
    ms: u64,
    owner: u64,
    /// The lease and the age of an acquire, or the token of a release.
    last_word: u64,
    key: String,
}

impl Rig {
    fn new(max_in_flight: u32, longest_lease: u64) -> Rig {
        let mut last = 0;
        let random = move || {
            last += 1;
            last
        };
        let mut broker = Broker::new(&["a:1".into()], Box::new(random));
        broker.sweep(0.0, 0.0);
        let welcome = Welcome { serves: true, max_in_flight, domain: 1, leader: String::new() };
        let session = broker.connected("a:1", &welcome, false, 0.0).unwrap();
        let mut rig = Rig { broker, session };
        assert_eq!(rig.sent(0.0)[0].owner, FEATURES_OWNER);
        rig.reply(b'P', 0, FEATURES_OWNER, longest_lease << 32, 0.0);
        rig
    }

    fn reply(&mut self, op: u8, code: u8, owner: u64, token: u64, now: Millis) {
        let frame = [&[op, 0, 0, code, 0, 0, 0, 0], &owner.to_be_bytes()[..], &token.to_be_bytes()].concat();
        frame.chunks(5).for_each(|piece| self.broker.receive(self.session, piece, now));
    }

    fn sent(&mut self, now: Millis) -> Vec<Sent> {
        let mut sent = Vec::new();
        self.broker.settle(now);
        self.broker.dispatch(now);
        self.broker.drain(now, |_, mut bytes| {
            while !bytes.is_empty() {
                let (frame, rest) = bytes.split_at(24 + usize::from(bytes[1]));
                let (owner, last_word) = (read_number(&frame[8..16]), read_number(&frame[16..24]));
                let (ms, key) = (read_number(&frame[4..8]), String::from_utf8_lossy(&frame[24..]).into());
                sent.push(Sent { op: frame[0], ms, owner, last_word, key });
                bytes = rest;
            }
        });
        sent
    }

    /// Sweeps on a connection that is alive, and returns the requests that are no pings.
    fn sent_at(&mut self, now: Millis) -> Vec<Sent> {
        self.reply(b'P', 0, 0, 0, now);
        self.broker.sweep(now, 0.0);
        self.sent(now).into_iter().filter(|sent| sent.op != b'P').collect()
    }

    /// Has the lead "a" granted to claim 1, with a lease of a minute and the token 7. Returns its owner.
    fn lead(&mut self) -> u64 {
        self.broker.start(1, &Terms::lead("a", MINUTE, MINUTE), 0.0);
        let owner = self.sent(0.0)[0].owner;
        self.reply(b'A', 0, owner, 7, 0.0);
        assert!(self.sent(0.0).is_empty());
        assert!(matches!(self.events()[..], [(1, Event::Granted { token: 7, .. })]));
        owner
    }

    fn events(&mut self) -> Vec<(u64, Event)> {
        std::mem::take(&mut self.broker.output.events)
    }
}

#[test]
fn only_a_default_lease_is_cut() {
    let mut rig = Rig::new(10, 20_000);
    rig.broker.start(1, &Terms { is_default_lease: true, ..Terms::lock("a", MINUTE, MINUTE) }, 0.0);
    rig.broker.start(2, &Terms::lock("b", MINUTE, MINUTE), 0.0);
    assert_eq!(rig.sent(0.0).iter().map(|sent| sent.last_word >> 32).collect::<Vec<_>>(), [20_000, 60_000]);
}

#[test]
fn a_mark_without_an_answer_is_forgotten_after_5_s() {
    let mut rig = Rig::new(10, 60_000);
    let owner = rig.lead();
    rig.broker.mark(1, 360_000.0, 0.0);
    let sent = rig.sent(0.0);
    assert_eq!((sent[0].op, sent[0].ms, sent[0].last_word), (b'X', 360_000, owner));
    assert!(rig.sent_at(4999.0).is_empty() && rig.events().is_empty());
    assert!(rig.sent_at(5000.0).is_empty());
    assert!(matches!(rig.events()[..], [(1, Event::Unmarked(_))]));
    assert!(rig.broker.is_idle() && rig.broker.leads.is_empty());
}

#[test]
fn a_search_for_the_leader_logs_only_its_first_connection() {
    let mut broker = Broker::new(&["a:1".into()], Box::new(|| 1));
    let welcome = Welcome { serves: false, max_in_flight: 10, domain: 1, leader: "hidden:1".into() };
    for now in [0.0, 2000.0, 4000.0] {
        broker.sweep(now, 0.0);
        broker.connected("a:1", &welcome, false, now).unwrap();
        broker.sweep(now + 1000.0, 0.0);
    }
    assert_eq!(broker.output.closes.len(), 3);
    broker.output.notes.retain(|(level, _)| *level > Level::Debug);
    let ended = "the connection to a:1 has ended: hidden:1 is said to lead, and no node serves";
    assert_eq!(broker.output.notes, [(Level::Info, "connected to a:1".into()), (Level::Info, ended.into())]);
}

/// Ends the session, lets a minute pass, and returns the seconds at which the outage was logged.
fn outage_warnings(mut rig: Rig) -> Vec<u32> {
    rig.broker.end_session(rig.session, Failure::Other("gone".into()), 0.0);
    let warning = "still waiting, but no server that grants locks is reachable: a:1: gone";
    let mut seconds = Vec::new();
    for second in 0..60 {
        rig.sent_at(Millis::from(second) * 1000.0);
        let warnings = rig.broker.output.notes.drain(..).filter(|note| *note == (Level::Warn, warning.into()));
        seconds.extend(warnings.map(|_| second));
    }
    seconds
}

#[test]
fn an_outage_is_logged_only_while_a_caller_waits() {
    for (wait, expected) in [(MINUTE, vec![15]), (Duration::from_secs(5), vec![])] {
        let mut rig = Rig::new(10, 0);
        rig.lead(); // Its extension waits from the 20th second on.
        rig.broker.start(2, &Terms::lock("b", wait, MINUTE), 0.0);
        rig.sent(0.0); // The recall of this acquire outlasts its call.
        assert_eq!(outage_warnings(rig), expected);
    }
}

#[test]
fn the_deadline_counts_from_before_the_request() {
    let mut rig = Rig::new(10, 0);
    rig.broker.start(1, &Terms::lock("a", MINUTE, MINUTE), 100.0);
    let owner = rig.sent(200.0)[0].owner;
    rig.reply(b'A', 0, owner, 7, 3000.0);
    assert_eq!(rig.events(), [(1, Event::Granted { token: 7, deadline: 200.0 + 60_000.0 - 650.0 })]);
}

#[test]
fn clones_of_one_snapshot_have_their_own_owners() {
    let owners = [100.0, 100.00001].map(|now| {
        let mut rig = Rig::new(10, 0); // Each rig has the same random numbers.
        rig.broker.start(1, &Terms::lock("a", MINUTE, MINUTE), now);
        rig.sent(now)[0].owner
    });
    assert_ne!(owners[0], owners[1]);
}

#[test]
fn unsent_bytes_are_discarded_only_with_an_acquire_in_flight() {
    for has_acquire in [false, true] {
        let mut rig = Rig::new(10, 0);
        if has_acquire {
            rig.broker.start(1, &Terms::lock("a", MINUTE, MINUTE), 0.0);
        }
        rig.sent(0.0);
        rig.broker.end_session(rig.session, Failure::Other("test".into()), 1.0);
        assert_eq!(rig.broker.output.closes, [(rig.session, has_acquire)]);
    }
}

#[test]
fn acquires_beyond_the_limit_in_flight_wait_in_order() {
    let mut rig = Rig::new(2, 0);
    for (id, key) in [(1, "a"), (2, "b"), (3, "c"), (4, "d")] {
        rig.broker.start(id, &Terms::lock(key, MINUTE, MINUTE), 0.0);
    }
    let first = rig.sent(0.0);
    assert_eq!(first.len(), 2);
    rig.reply(b'T', 0, first[1].owner, 0, 1.0);
    assert_eq!(rig.sent(1.0).iter().map(|sent| sent.key.as_str()).collect::<Vec<_>>(), ["c"]);
}

#[test]
fn a_waiter_does_not_overtake_one_that_pauses() {
    let mut rig = Rig::new(10, 0);
    rig.broker.start(1, &Terms::lock("a", MINUTE, MINUTE), 0.0);
    let owner = rig.sent(0.0)[0].owner;
    rig.reply(b'B', 7, owner, 0, 1.0);
    rig.broker.start(2, &Terms::lock("a", MINUTE, MINUTE), 2.0);
    assert!(rig.sent(2.0).is_empty());
    let ages: Vec<_> = rig.sent(100.0).iter().map(|sent| sent.last_word as u32).collect();
    assert_eq!(ages, [100, 98]);
}

#[test]
fn a_stalled_process_reads_before_it_gives_up() {
    for (late, closes) in [(0.0, 1), (20_000.0, 0)] {
        let mut rig = Rig::new(10, 0);
        rig.broker.sweep(25_000.0, late);
        assert_eq!(rig.broker.output.closes.len(), closes);
    }
}

#[test]
fn the_number_of_calls_is_limited() {
    let mut broker = Broker::new(&["a:1".into()], Box::new(|| 1));
    let terms = Terms::lock("a", MINUTE, MINUTE);
    (0..=1 << 16).for_each(|id| broker.start(id, &terms, 0.0));
    assert!(matches!(broker.output.events[..], [(65_536, Event::Refused(Error::Busy(_)))]));
}

#[test]
fn closing_releases_what_is_not_left_to_its_lease() {
    let mut rig = Rig::new(10, 0);
    for (id, key) in [(1, "left"), (2, "held")] {
        rig.broker.start(id, &Terms::lock(key, MINUTE, MINUTE), 0.0);
        let owner = rig.sent(0.0)[0].owner;
        rig.reply(b'A', 0, owner, id, 0.0);
    }
    assert!(rig.broker.leave(1, 1.0));
    rig.broker.close(2.0);
    assert!(matches!(&rig.sent(2.0)[..], [Sent { op: b'R', last_word: 2, .. }]));
}

#[test]
fn a_new_cluster_leader_is_logged() {
    let mut broker = Broker::new(&["a:1".into(), "b:1".into()], Box::new(|| 1));
    let welcome = Welcome { serves: true, max_in_flight: 10, domain: 1, leader: String::new() };
    let [first, _] = ["a:1", "b:1"].map(|address| broker.connected(address, &welcome, false, 0.0).unwrap());
    broker.end_session(first, Failure::Other("killed".into()), 1.0);
    assert!(broker.output.notes.iter().any(|(_, message)| message == "the cluster leader is b:1"));
}

#[test]
fn status_is_advised_only_if_no_node_knows_a_cluster_leader() {
    for (leader, is_advised) in [("", true), ("c:1", false)] {
        let mut broker = Broker::new(&["a:1".into(), "b:1".into()], Box::new(|| 1));
        let welcome = Welcome { serves: false, max_in_flight: 10, domain: 1, leader: leader.into() };
        for address in ["a:1", "b:1"] {
            broker.connected(address, &welcome, false, 0.0).unwrap();
        }
        let obstacles = broker.routing.obstacles().unwrap();
        assert!(obstacles.starts_with("a:1, b:1: connected"), "{obstacles}");
        assert_eq!(obstacles.contains("ticketing status"), is_advised, "{obstacles}");
    }
}

fn single_welcome() -> Welcome {
    Welcome { serves: true, max_in_flight: 10, domain: u128::from_be_bytes(*b"0123456789single"), leader: "".into() }
}

#[test]
fn a_single_server_must_be_the_only_address() {
    assert!(Broker::new(&["a:1".into()], Box::new(|| 1)).connected("a:1", &single_welcome(), false, 0.0).is_some());

    let mut broker = Broker::new(&["a:1".into(), "b:1".into()], Box::new(|| 1));
    for address in ["a:1", "b:1"] {
        assert_eq!(broker.connected(address, &single_welcome(), false, 0.0), None);
    }
    assert!(broker.routing.is_hopeless());
    assert!(broker.routing.obstacles().unwrap().starts_with("a:1, b:1: it is a single server"));
}

#[test]
fn a_stray_single_server_does_not_hide_a_revoked_secret() {
    let mut broker = Broker::new(&["a:1".into(), "b:1".into()], Box::new(|| 1));
    let node = broker.connected("a:1", &Welcome { domain: 1, ..single_welcome() }, false, 0.0).unwrap();
    for now in [0.0, 1000.0] {
        assert_eq!(broker.connected("b:1", &single_welcome(), false, now), None);
        assert!(broker.route() == Some(node) && !broker.routing.has_two_domains());
    }
    broker.end_session(node, Failure::Other("closed".into()), 2000.0);
    broker.dial_failed("a:1", Failure::SecretRefused("revoked".into()), 3000.0);
    broker.output.notes.retain(|(level, _)| *level == Level::Warn);
    let [(_, first), (_, second)] = &broker.output.notes[..] else { panic!("{:?}", broker.output.notes) };
    assert!(first.contains("b:1: it is a single server") && second.contains("revoked"));
}

#[test]
fn only_an_unreachable_address_that_nobody_has_set_is_called_the_default() {
    let mut broker = Broker::new(&["a:1".into()], Box::new(|| 1));
    let names_default = |broker: &Broker| broker.routing.obstacles().unwrap().contains("TICKETING_ADDRS is not set");
    broker.dial_failed("a:1", Failure::Other("it is down".into()), 0.0);
    assert!(!names_default(&broker));
    broker.mark_address_as_default();
    assert!(names_default(&broker));
    broker.dial_failed("a:1", Failure::SecretRefused("wrong".into()), 1000.0);
    assert!(!names_default(&broker));
}

#[test]
fn a_standby_gives_up_only_if_every_node_refuses_it() {
    let refusal = Failure::Distrusted("the certificate has expired".into());
    for (second, gives_up) in [(Failure::Other("it is down".into()), false), (refusal.clone(), true)] {
        let mut broker = Broker::new(&["a:1".into(), "b:1".into()], Box::new(|| 1));
        broker.start(1, &Terms::lead("standby", crate::FOREVER, MINUTE), 0.0);
        broker.dial_failed("a:1", refusal.clone(), 1.0);
        broker.dial_failed("b:1", second, 1.0);
        broker.sweep(200_000.0, 0.0);
        broker.settle(200_000.0);
        assert_eq!(!broker.output.events.is_empty(), gives_up, "{:?}", broker.output.events);
    }
}

#[test]
fn a_standby_asks_again_after_ten_minutes_with_its_age() {
    let mut rig = Rig::new(10, 0);
    rig.broker.start(1, &Terms::lead("a", crate::FOREVER, MINUTE), 0.0);
    for age in (0..=4_200_000).step_by(600_000) {
        let sent = &rig.sent(age.into())[0];
        assert_eq!((sent.op, sent.ms, sent.last_word as u32), (b'D', 600_000, age));
        rig.reply(b'T', 0, sent.owner, 0, Millis::from(age) + 600_000.0);
    }
}

#[test]
fn a_wait_that_ends_between_two_requests_is_a_timeout() {
    let mut rig = Rig::new(10, 0);
    rig.broker.start(1, &Terms::lead("a", Duration::from_millis(50), MINUTE), 0.0);
    let owner = rig.sent(0.0)[0].owner;
    rig.reply(b'T', 0, owner, 0, 1.0);
    assert!(rig.sent(1.0).is_empty() && rig.events().is_empty());
    assert!(rig.sent_at(50.0).is_empty());
    assert_eq!(rig.events(), [(1, Event::Refused(Error::Timeout(Duration::ZERO)))]);
}

#[test]
fn an_extension_passes_a_full_connection_and_the_waiters_for_its_key() {
    let mut rig = Rig::new(1, 0);
    let lead_owner = rig.lead();
    (2..=3).for_each(|id| rig.broker.start(id, &Terms::lock("a", MINUTE, MINUTE), 0.0));
    assert_eq!(rig.sent(0.0).len(), 1);
    let extension = &rig.sent_at(20_000.0)[0];
    assert_eq!((extension.op, extension.ms, extension.last_word), (b'X', 60_000, lead_owner));
    rig.reply(b'A', 0, extension.owner, 7, 21_000.0);
    assert!(rig.sent(21_000.0).is_empty());
    assert_eq!(rig.events(), [(1, Event::Extended { deadline: 20_000.0 + 60_000.0 - 650.0 })]);
}

#[test]
fn an_unanswered_extension_is_repeated_and_never_taken_back() {
    let mut rig = Rig::new(10, 0);
    let lead_owner = rig.lead();
    let sent: Vec<_> = (1..=70).flat_map(|second| rig.sent_at(Millis::from(second) * 1000.0)).collect();
    assert!(sent.len() > 1 && sent.iter().all(|sent| sent.op == b'X'), "{sent:?}");
    assert_eq!(rig.events(), [(1, Event::Ended(Outcome::NotHeld))]);

    rig.reply(b'A', 0, sent[sent.len() - 1].owner, 7, 70_000.0);
    assert!(rig.sent(70_000.0).is_empty() && rig.events().is_empty());
    rig.broker.give_back(1, 70_000.0);
    assert!(matches!(&rig.sent(70_000.0)[..], [Sent { op: b'R', owner, last_word: 7, .. }] if *owner == lead_owner));
}
