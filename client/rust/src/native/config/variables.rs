//! Collects the variables, and checks their names. A misspelled address would send a client to the wrong server.

use crate::settings::{Settings, NAMES};
use crate::text::{clean_value, quote, trim};
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};

const PREFIX: &str = "TICKETING_";
const ADDRS: &str = "TICKETING_ADDRS";

/// One environment can serve clients, commands and a server. auth/variables.go has the same names.
const NAMES_OF_OTHERS: &str = "
    ADMIN_ADDRS LOCK_KEY LOCK_TOKEN LOCK_DEADLINE ADMIN_TOKEN ADMIN_TOKEN_FILE CLUSTER_SECRET CLUSTER_SECRET_FILE
    BOOTSTRAP BOOTSTRAP_FILE JOIN JOIN_FILE
    LISTEN ADVERTISE ADMIN_LISTEN COMPAT_LISTEN COMPAT_ADVERTISE COMPAT_FINGERPRINT LEGACY
    ALLOW_EMPTY_TOKEN ALLOW_PLAINTEXT ALLOW_ANONYMOUS_METRICS
    TLS_CERT TLS_KEY TLS_CLIENT_CA TLS_BINDING STATE_DIR ALLOW_VOLATILE_STATE_DIR TOKEN_FLOOR
    MAX_CONNECTIONS MAX_KEYS MAX_WAITERS MAX_WAITERS_PER_KEY MAX_IN_FLIGHT MAX_BUFFERED
    IDLE_TIMEOUT DRAIN_TIMEOUT LOG_LEVEL LOG_FORMAT
    NODES SEAT PEERS PEER_LISTEN PEER_ADVERTISE PEER_TLS_CERT PEER_TLS_KEY PEER_TLS_CA
    REJOIN WHEN_EMPTY AFTER_LOSS HEARTBEAT ELECTION_TIMEOUT LOG_MEMORY STOP_PATIENCE SLOW_LEADER";

/// The environment, with the settings of the program over it.
pub struct Variables(BTreeMap<String, OsString>);

impl Variables {
    pub fn new(settings: &Settings, environment: impl Iterator<Item = (OsString, OsString)>) -> Variables {
        let mut inherited: Vec<_> =
            environment.map(|(name, value)| (name.to_string_lossy().into_owned(), value)).collect();
        // The first line of a file from Notepad begins with a byte order mark. A name without one goes first.
        inherited.sort_by_key(|(name, _)| trim(name) != name);
        let mut variables = BTreeMap::new();
        for (name, value) in settings.variables.iter().rev().cloned().chain(inherited) {
            variables.entry(trim(&name).to_owned()).or_insert(value);
        }
        Variables(variables)
    }

    /// Returns an empty value for a variable that is not set.
    pub fn get(&self, name: &str) -> &OsStr {
        self.0.get(name).map_or(OsStr::new(""), OsString::as_os_str)
    }

    pub fn text(&self, name: &str) -> String {
        self.get(name).to_string_lossy().into()
    }

    /// Returns the TICKETING_ variables that nothing reads. It fails if one was meant to be TICKETING_ADDRS.
    pub fn unknown_names(&self) -> Result<Vec<&str>, String> {
        let is_set = |name: &str| !clean_value(&self.text(name)).is_empty();
        let names = self.0.keys().map(String::as_str);
        let unknown = names.filter(|name| !is_known(name) && is_set(name) && !self.is_service_link(name));
        // Clients do not read TICKETING_NODES, so it counts as a near miss too.
        let mut unread = unknown.clone().chain(is_set("TICKETING_NODES").then_some("TICKETING_NODES"));
        if let Some(name) = unread.find(|name| !is_set(ADDRS) && means_addresses(name)) {
            return Err(format!("{} is set, and {ADDRS} is not: rename it to {ADDRS}, or set both", quote(name)));
        }
        Ok(unknown.filter(|name| name.to_ascii_uppercase().starts_with(PREFIX)).collect())
    }

    /// Returns whether Kubernetes made the variable for a service whose name begins with "ticketing".
    fn is_service_link(&self, name: &str) -> bool {
        let is_service = |service: &str| {
            !self.get(&format!("{service}_SERVICE_HOST")).is_empty()
                && self.text(&format!("{service}_PORT")).contains("://")
        };
        let is_link = |suffix: &str| {
            let port = suffix.strip_prefix("_SERVICE").unwrap_or(suffix);
            suffix == "_SERVICE_HOST" || port == "_PORT" || port.starts_with("_PORT_")
        };
        name.starts_with(PREFIX)
            && name.match_indices('_').any(|(at, _)| is_link(&name[at..]) && is_service(&name[..at]))
    }
}

fn is_known(name: &str) -> bool {
    let mut known = NAMES.into_iter().chain(NAMES_OF_OTHERS.split_whitespace());
    name.strip_prefix(PREFIX).is_some_and(|word| known.any(|known| known == word))
}

fn means_addresses(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    let word = name.strip_prefix(PREFIX).unwrap_or_default();
    let is_synonym = ["HOST", "SERVER", "ENDPOINT", "URL", "NODE"].contains(&word.strip_suffix('S').unwrap_or(word));
    word.starts_with("ADDR") || is_synonym || is_within(name.as_bytes(), ADDRS.as_bytes(), 2)
}

/// Returns whether so many edits turn one word into the other. An edit inserts, deletes, replaces or swaps letters.
fn is_within(one: &[u8], other: &[u8], edits: usize) -> bool {
    match (one, other) {
        ([], rest) | (rest, []) => rest.len() <= edits,
        ([first, one @ ..], [second, other @ ..]) if first == second => is_within(one, other, edits),
        _ if edits == 0 => false,
        _ => {
            let is_swapped = matches!((one, other), ([a, b, ..], [c, d, ..]) if a == d && b == c);
            let skip = |of_one, of_other| is_within(&one[of_one..], &other[of_other..], edits - 1);
            skip(1, 0) || skip(0, 1) || skip(1, 1) || (is_swapped && skip(2, 2))
        }
    }
}
