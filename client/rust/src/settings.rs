//! Settings are environment variables of the child, which would ignore one with a wrong name.

const NAMES: [&str; 9] =
    ["ADDRS", "TOKEN", "TOKEN_FILE", "NAME", "BINARY", "TLS_CA", "TLS_INSECURE", "TLS_CLIENT_CERT", "TLS_CLIENT_KEY"];

/// Refuses a name that was meant to be one of ours. Other variables, such as PATH, pass.
pub fn check(name: &str, value: &str) -> Result<(), String> {
    let upper = name.to_uppercase();
    let advice = match meant(&upper) {
        Some(right) => format!("TICKETING_{right}"),
        None if name == upper || name.ends_with("_proxy") => return Ok(()),
        None => "a variable such as TICKETING_ADDRS or TICKETING_TOKEN".into(),
    };
    if name == advice || std::env::var(name).is_ok_and(|inherited| inherited == value) {
        return Ok(());
    }
    Err(format!("unknown setting {name:?}: use {advice}"))
}

/// Returns the one of `NAMES` that a name in upper case stands for.
fn meant(name: &str) -> Option<&'static str> {
    let letters: String = name.chars().filter(char::is_ascii_uppercase).collect();
    let word = letters.trim_start_matches("TICKETING");
    match word.trim_end_matches(['E', 'S']) {
        "ADDR" | "HOST" | "SERVER" | "ENDPOINT" | "URL" => Some("ADDRS"),
        "SECRET" | "PASSWORD" => Some("TOKEN"),
        _ => NAMES.into_iter().find(|known| known.replace('_', "") == word),
    }
}
