//! The binary is played by client/testdata/pipe.

use std::process::Command;
use std::sync::mpsc;
use std::time::Duration;
use ticketing_locks::{Error, Lock, Locks, OnceOptions};

const FAKE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../testdata/pipe");
const WAIT: Duration = Duration::from_secs(5);
const LEASE: Duration = Duration::from_secs(30);

fn start() -> Locks {
    Locks::with_settings(&[("TICKETING_TRANSPORT", "pipe"), ("TICKETING_BINARY", FAKE)])
}

fn acquire(locks: &Locks, key: &str) -> Result<Lock, Error> {
    locks.acquire(key, WAIT, LEASE)
}

#[test]
fn child_dies() {
    let locks = start();
    let held = acquire(&locks, "token-1").unwrap();
    let (tell, ended) = mpsc::channel();
    let again = tell.clone();
    held.on_end(move || tell.send(()).unwrap());
    held.on_end(|| panic!("it harms nobody"));
    held.on_end(move || again.send(()).unwrap());
    assert_eq!(acquire(&locks, "die").err(), Some(Error::Unknown(LEASE)));
    for _ in 0..2 {
        ended.recv_timeout(Duration::from_secs(10)).unwrap();
    }
    assert_eq!(held.release(), Err(Error::Unconfirmed));
    for _ in 0..20 {
        // New ones are started, also before anybody has noticed that one is dead.
        let lock = acquire(&locks, "pid").unwrap();
        assert!(Command::new("kill").args(["-9", &lock.token().to_string()]).status().unwrap().success());
        match acquire(&locks, "token-2") {
            Ok(next) => assert_eq!(next.token(), 2),
            Err(error) => assert_eq!(error, Error::Unknown(LEASE)), // It took the line, and died.
        }
        assert_eq!(lock.release(), Err(Error::Unconfirmed));
    }
}

#[test]
fn a_job_starts_after_the_lead_of_its_round_but_not_after_its_window_too() {
    let late_pipe = concat!(env!("CARGO_MANIFEST_DIR"), "/../testdata/late-pipe");
    let locks = Locks::with_settings(&[("TICKETING_TRANSPORT", "pipe"), ("TICKETING_BINARY", late_pipe)]);
    let options = OnceOptions::new(Duration::from_secs(60)).window(Duration::from_secs(200));
    assert_eq!(locks.once("job", options, |_| Ok::<(), Error>(())), Ok(true));
    let error = locks.once("late", options, |_| Ok::<(), Error>(())).unwrap_err();
    assert!(error.to_string().contains("the window ended"), "{error}");
}

#[test]
fn no_child() {
    let settings = [("TICKETING_TRANSPORT", "pipe"), ("TICKETING_BINARY", ""), ("PATH", "/nowhere")];
    let Some(Error::Busy(text)) = acquire(&Locks::with_settings(&settings), "k").err() else { panic!("not busy") };
    assert!(text.starts_with("ticketing: "), "{text}");
}

#[test]
fn auto_traits() {
    fn shareable<T: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe>() {}
    shareable::<(Locks, Lock, ticketing_locks::Request, ticketing_locks::Ended, Error)>();
}

#[test]
fn wrong_words() {
    for (wrong, right) in [
        ("addrs", "TICKETING_ADDRS"),
        ("HOSTS", "TICKETING_ADDRS"),
        ("TICKETING_ADDR", "TICKETING_ADDRS"),
        ("adress", "TICKETING_ADDRS"),
        ("password", "TICKETING_TOKEN"),
        ("tlsCa", "TICKETING_TLS_CA"),
        ("namespace", "no namespaces"),
        ("key_prefix", "no namespaces"),
    ] {
        let locks = Locks::with_settings(&[("TICKETING_BINARY", FAKE), (wrong, "secret")]);
        let error = acquire(&locks, "token-1").unwrap_err();
        let text = error.to_string();
        assert!(error.is_misconfigured() && text.contains(right) && !text.contains("secret"), "{text}");
    }
    let harmless = [("TICKETING_BINARY", FAKE), ("https_proxy", ""), ("TICKETING_TOKEN_FILE", "f"), ("PREFIX", "/usr")];
    let locks = Locks::with_settings(&harmless);
    acquire(&locks, "token-1").unwrap().release().unwrap();
}

#[test]
fn killed_child_is_no_mistake_in_the_settings() {
    let error = acquire(&Locks::with_settings(&[("TICKETING_BINARY", FAKE), ("FAKE", "killed")]), "k").unwrap_err();
    assert!(matches!(error, Error::Busy(_)) && !error.is_misconfigured(), "{error:?}");
}
