//! Settings that depend on the environment and the current folder. It is one test, because it changes both.
#![cfg(unix)]

use std::os::unix::fs::PermissionsExt;
use std::time::Duration;
use std::{env, fs, process};
use ticketing_locks::{Error, Locks};

fn refusal(settings: &[(&str, &str)]) -> Error {
    let settings = [&[("TICKETING_TRANSPORT", "pipe"), ("TICKETING_BINARY", "")], settings].concat();
    let error = Locks::with_settings(&settings).acquire("k", Duration::ZERO, Duration::from_secs(30)).unwrap_err();
    assert!(error.is_misconfigured(), "{error}");
    error
}

fn the_current_folder_is_not_searched() {
    let folder = env::temp_dir().join(format!("ticketing-decoy-{}", process::id()));
    fs::create_dir(&folder).unwrap();
    env::set_current_dir(&folder).unwrap();
    fs::write("ticketing", "#!/bin/sh\n").unwrap();
    fs::set_permissions("ticketing", fs::Permissions::from_mode(0o700)).unwrap();
    let errors = [":/nowhere", "/nowhere:", ".", "./"].map(|path| refusal(&[("PATH", path)]).to_string());
    fs::remove_dir_all(&folder).unwrap();
    assert!(errors.iter().all(|error| error.contains("install ticketing")), "{errors:?}");
}

fn an_empty_setting_turns_nothing_off() {
    for name in ["TLS_CA", "TLS_CLIENT_CERT", "TLS_CLIENT_KEY", "TOKEN", "TOKEN_FILE"] {
        let name = format!("TICKETING_{name}");
        env::set_var(&name, "something");
        let error = refusal(&[("PATH", "/nowhere"), (&name, " ")]);
        assert!(error.to_string().contains(&name), "{error}");
        env::remove_var(&name);
    }
    env::set_var("TICKETING_TOKEN_FILE", "something");
    assert!(Locks::builder().token("").build().unwrap_err().to_string().contains("TICKETING_TOKEN_FILE"));
    Locks::builder().token("secret").transport(ticketing_locks::Transport::Pipe).build().unwrap();
}

fn only_the_program_may_trade_the_ca_for_no_check() {
    let is_accepted = |settings: &[(&str, &str)]| {
        refusal(&[&[("PATH", "/nowhere")], settings].concat()).to_string().contains("install ticketing")
    };
    let (no_ca, no_insecure) = (("TICKETING_TLS_CA", ""), ("TICKETING_TLS_INSECURE", ""));
    env::set_var("TICKETING_TLS_INSECURE", "no");
    assert!(is_accepted(&[no_insecure]));
    env::set_var("TICKETING_TLS_INSECURE", "yes");
    assert!(!is_accepted(&[no_insecure]));
    env::set_var("TICKETING_TLS_CA", "ca.pem");
    assert!(is_accepted(&[no_insecure]));
    assert!(!is_accepted(&[no_ca]));
    assert!(is_accepted(&[no_ca, ("TICKETING_TLS_INSECURE", "yes")]));
}

#[test]
fn surroundings() {
    the_current_folder_is_not_searched();
    an_empty_setting_turns_nothing_off();
    only_the_program_may_trade_the_ca_for_no_check();
}
