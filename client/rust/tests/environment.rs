//! Settings that depend on the environment. It is one test, because it changes the environment.

use std::env;
use std::time::Duration;
use ticketing_locks::{Error, Locks};

fn set_var(name: &str, value: &str) {
    // SAFETY: this is the only test of its program. No client has a host name, whose lookup would read the environment.
    unsafe { env::set_var(name, value) };
}

fn remove_var(name: &str) {
    // SAFETY: as in `set_var`.
    unsafe { env::remove_var(name) };
}

/// The address is invalid, so the error names TICKETING_ADDRS if the other settings are accepted.
fn refusal(settings: &[(&str, &str)]) -> Error {
    let settings = [&[("TICKETING_ADDRS", "127.0.0.1:0")], settings].concat();
    let error = Locks::with_settings(&settings).acquire("k", Duration::ZERO, Duration::from_secs(30)).unwrap_err();
    assert!(error.is_misconfigured(), "{error}");
    error
}

fn is_accepted(settings: &[(&str, &str)]) -> bool {
    refusal(settings).to_string().starts_with("TICKETING_ADDRS: ")
}

fn a_wrong_name_is_answered_with_the_right_one() {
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
        let text = refusal(&[(wrong, "secret")]).to_string();
        assert!(text.contains(wrong) && text.contains(right) && !text.contains("secret"), "{text}");
    }
    assert!(is_accepted(&[("https_proxy", ""), ("TICKETING_TOKEN_FILE", "f"), ("PREFIX", "/usr")]));
}

fn an_empty_setting_turns_nothing_off() {
    for name in ["TLS_CA", "TLS_CLIENT_CERT", "TLS_CLIENT_KEY", "TOKEN", "TOKEN_FILE"] {
        let name = format!("TICKETING_{name}");
        set_var(&name, "something");
        let error = refusal(&[(&name, " ")]);
        assert!(error.to_string().contains(&name), "{error}");
        remove_var(&name);
    }
    set_var("TICKETING_TOKEN_FILE", "something");
    assert!(Locks::builder().token("").build().unwrap_err().to_string().contains("TICKETING_TOKEN_FILE"));
    Locks::builder().token("secret").build().unwrap();
}

fn only_the_program_may_trade_the_ca_for_no_check() {
    let (no_ca, no_insecure) = (("TICKETING_TLS_CA", ""), ("TICKETING_TLS_INSECURE", ""));
    set_var("TICKETING_TLS_INSECURE", "no");
    assert!(is_accepted(&[no_insecure]));
    set_var("TICKETING_TLS_INSECURE", "yes");
    assert!(!is_accepted(&[no_insecure]));
    set_var("TICKETING_TLS_CA", "ca.pem");
    assert!(is_accepted(&[no_insecure]));
    assert!(!is_accepted(&[no_ca]));
    assert!(is_accepted(&[no_ca, ("TICKETING_TLS_INSECURE", "yes")]));
}

#[test]
fn surroundings() {
    a_wrong_name_is_answered_with_the_right_one();
    an_empty_setting_turns_nothing_off();
    only_the_program_may_trade_the_ca_for_no_check();
}
