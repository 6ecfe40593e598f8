//! The settings that a program has given. They go before the environment variables of the same names.

use crate::log::Logger;
use crate::text::{clean_value, parse_boolean};
use std::ffi::{OsStr, OsString};

/// The variables of a client, without their prefix TICKETING_.
pub const NAMES: [&str; 8] =
    ["ADDRS", "TOKEN", "TOKEN_FILE", "NAME", "TLS_CA", "TLS_INSECURE", "TLS_CLIENT_CERT", "TLS_CLIENT_KEY"];

/// The variables that protect a client, each with those that can take its place.
const PROTECTIONS: [(&str, &[&str]); 6] = [
    ("TICKETING_TLS_CA", &[]),
    ("TICKETING_TLS_CLIENT_CERT", &[]),
    ("TICKETING_TLS_CLIENT_KEY", &[]),
    (INSECURE, &["TICKETING_TLS_CA", "TICKETING_TLS_CLIENT_CERT"]),
    ("TICKETING_TOKEN", &["TICKETING_TOKEN_FILE"]),
    ("TICKETING_TOKEN_FILE", &["TICKETING_TOKEN"]),
];

const INSECURE: &str = "TICKETING_TLS_INSECURE";

const NO_NAMESPACES: &str =
    "Ticketing has no namespaces. Put a prefix in the key, such as \"staging/\", or run a separate server or cluster.";

#[derive(Clone, Default)]
pub struct Settings {
    /// Of two entries with one name, the later one counts.
    pub variables: Vec<(String, OsString)>,
    pub logger: Option<Logger>,
}

impl Settings {
    /// Returns a setting, or else the environment variable of that name. It is empty if neither is set.
    fn get(&self, name: &str) -> OsString {
        let given = self.variables.iter().rev().find(|(given, _)| given == name);
        given.map(|(_, value)| value.clone()).or_else(|| std::env::var_os(name)).unwrap_or_default()
    }

    pub fn check(&self) -> Result<(), String> {
        self.variables.iter().try_for_each(|(name, value)| check_name(name, value))?;
        self.check_empty_values()
    }

    /// Refuses an empty setting that would turn off the TLS or the secret that the environment has set.
    fn check_empty_values(&self) -> Result<(), String> {
        let gives_up_the_ca = self.variables.iter().any(|(name, value)| name == INSECURE && is_on(name, value));
        for (name, substitutes) in PROTECTIONS {
            let was_on = std::env::var_os(name).is_some_and(|value| is_on(name, &value));
            let is_replaced = substitutes.iter().any(|substitute| is_filled(&self.get(substitute)))
                || (name == "TICKETING_TLS_CA" && gives_up_the_ca);
            if was_on && !is_filled(&self.get(name)) && !is_replaced {
                return Err(format!("an empty setting would turn off the variable {name}: fill it in, or omit it"));
            }
        }
        Ok(())
    }
}

fn is_filled(value: &OsStr) -> bool {
    !clean_value(&value.to_string_lossy()).is_empty()
}

fn is_on(name: &str, value: &OsStr) -> bool {
    is_filled(value) && (name != INSECURE || parse_boolean(&value.to_string_lossy()) == Ok(true))
}

/// Refuses a name that was meant to be one of ours. Other variables, such as PATH, pass.
fn check_name(name: &str, value: &OsStr) -> Result<(), String> {
    let upper = name.to_uppercase();
    let letters: String = upper.chars().filter(char::is_ascii_uppercase).collect();
    let word = letters.trim_start_matches("TICKETING");
    let advice = match meant(word) {
        Some(right) if name == format!("TICKETING_{right}") => return Ok(()),
        Some(right) => format!("use TICKETING_{right}"),
        None if name == upper || name.ends_with("_proxy") => return Ok(()),
        None if matches!(word.trim_start_matches("KEY"), "NAMESPACE" | "PREFIX") => NO_NAMESPACES.into(),
        None => "use a variable such as TICKETING_ADDRS or TICKETING_TOKEN".into(),
    };
    if std::env::var_os(name).is_some_and(|inherited| inherited == value) {
        return Ok(());
    }
    Err(format!("unknown setting {name:?}: {advice}"))
}

/// Returns the one of `NAMES` that a word of capital letters stands for.
fn meant(word: &str) -> Option<&'static str> {
    match word.trim_end_matches(['E', 'S']) {
        "ADDR" | "HOST" | "SERVER" | "ENDPOINT" | "URL" => Some("ADDRS"),
        "SECRET" | "PASSWORD" => Some("TOKEN"),
        _ => NAMES.into_iter().find(|known| known.replace('_', "") == word),
    }
}
