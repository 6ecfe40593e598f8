//! Typed settings, and the log.

use super::*;
use std::sync::{mpsc, Mutex};
use ticketing_locks::Level;

#[test]
fn an_empty_path_does_not_turn_tls_off() {
    let error = Locks::builder().tls_ca("").build().unwrap_err();
    assert!(error.is_misconfigured() && error.to_string().contains("tls_ca"), "{error}");
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn a_wrong_secret_is_misconfigured_and_not_shown() {
    let builder = Locks::builder().token_file("/nowhere").token("hunter2");
    let shown = format!("{builder:?}");
    let error = builder.build().unwrap().acquire(&new_key(), WAIT, LEASE).unwrap_err();
    assert!(error.is_misconfigured() && error.to_string().contains("authentication failed"), "{error}");
    assert!(!format!("{shown} {error}").contains("hunter2"));
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn a_logger_that_blocks_or_panics_costs_no_lock() {
    let ((tell, messages), (resume, pause)) = (mpsc::channel(), mpsc::channel::<()>());
    let pause = Mutex::new(pause);
    let logger = move |level, message: &str| {
        let _ = pause.lock().unwrap().recv();
        tell.send((level, message.to_owned())).unwrap();
        panic!("the logger panics");
    };
    let (locks, name) = (Locks::builder().logger(logger).build().unwrap(), new_key());
    let _limited = locks.lead_with_limit(&name, WAIT, LEASE, 3 * SECOND).unwrap();
    let _next = locks.lead(&name, WAIT, LEASE).unwrap();
    drop(resume);
    assert_eq!(messages.recv_timeout(WAIT).unwrap().0, Level::Info);
    eventually(|| messages.try_iter().any(|(level, text)| level == Level::Warn && text.contains("reached its limit")));
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn a_name_is_looked_up() {
    let address = std::env::var("TICKETING_ADDRS").unwrap().replace("127.0.0.1", "localhost");
    let locks = Locks::builder().addrs([&address]).build().unwrap();
    locks.acquire(&new_key(), WAIT, LEASE).unwrap().release().unwrap();
}
