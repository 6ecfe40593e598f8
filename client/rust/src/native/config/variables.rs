//! Collects the variables, and checks their names. A misspelled address would send a client to the wrong server.

use crate::settings::{Settings, NAMES};
use crate::text::{clean_value, quote, trim};
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};

const PREFIX: &str = "TICKETING_";
const ADDRS: &str = "TICKETING_ADDRS";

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

    /// Returns the misspellings of our variables. Other names pass, because one environment can serve a server too.
    /// It fails if a name was meant to be TICKETING_ADDRS.
    pub fn unknown_names(&self) -> Result<Vec<&str>, String> {
        let is_set = |name: &str| !clean_value(&self.text(name)).is_empty();
        let names = self.0.keys().map(String::as_str);
        let unknown = names.filter(|name| !is_own(name) && is_set(name) && !self.is_service_link(name));
        if let Some(name) = unknown.clone().find(|name| !is_set(ADDRS) && means_addresses(name)) {
            return Err(format!("{} is set, and {ADDRS} is not: rename it to {ADDRS}, or set both", quote(name)));
        }
        Ok(unknown.filter(|name| resembles_own(name)).collect())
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

fn is_own(name: &str) -> bool {
    name.strip_prefix(PREFIX).is_some_and(|word| NAMES.contains(&word))
}

fn resembles_own(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    let Some(word) = name.strip_prefix(PREFIX) else { return false };
    NAMES.into_iter().any(|own| {
        // To begin with TICKETING_TOKEN is not enough, because the server has TICKETING_TOKEN_FLOOR.
        let is_longer = word.starts_with(own) && own != "TOKEN";
        is_longer || own.starts_with(word) || is_within(word.as_bytes(), own.as_bytes(), 2)
    })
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
