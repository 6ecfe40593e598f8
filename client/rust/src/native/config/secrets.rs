//! Finds the secrets in a variable or a file. A secret may be any bytes except NUL. No error shows a secret.

use crate::text::BLANKS;

/// A secret without the blanks around it.
#[derive(Clone, Default)]
pub struct Secret(pub Vec<u8>);

impl Secret {
    /// Says what to do if a server has refused this secret.
    pub fn advice_on_refusal(&self) -> String {
        const QUOTES: [char; 6] = ['"', '\'', '\u{2018}', '\u{2019}', '\u{201c}', '\u{201d}'];
        let text = String::from_utf8_lossy(&self.0);
        let flaw = if text.is_empty() {
            return "set TICKETING_TOKEN or TICKETING_TOKEN_FILE".into();
        } else if text.strip_prefix(QUOTES).is_some_and(|rest| rest.ends_with(QUOTES)) {
            "has quotes around it"
        } else if text.trim_start_matches("export ").starts_with("TICKETING_") {
            "begins with the name of a variable"
        } else if text.contains(['\r', '\n']) {
            "has a line break inside"
        } else if text.starts_with("# ") || text.contains(" #") {
            "has a comment"
        } else {
            return "ask the operator whether it was changed or revoked, or \
                compare it with the server's, where quotes count as a part of it"
                .into();
        };
        format!("the likely cause: this client's secret {flaw}")
    }
}

pub fn of_variable(text: &[u8]) -> Result<Vec<Secret>, String> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    if trim(text).is_empty() {
        return Err("it is blank; fill it in, or unset it".into());
    }
    refuse_nul(text)?;
    let mut secrets: Vec<Secret> = text.split(|byte| *byte == b',').map(|entry| Secret(trim(entry).into())).collect();
    if secrets.last().is_some_and(|last| last.0.is_empty()) {
        secrets.pop();
    }
    match secrets.iter().position(|secret| secret.0.is_empty()) {
        Some(index) => Err(format!("secret {} is empty; remove it, or fill it in", index + 1)),
        None => Ok(secrets),
    }
}

/// Returns at least one secret.
pub fn of_file(text: &[u8]) -> Result<Vec<Secret>, String> {
    refuse_nul(text)?;
    // Among random bytes, a CR is a byte like any other.
    let is_text = std::str::from_utf8(text).is_ok();
    let lines: Vec<&[u8]> = text.split_inclusive(|byte| *byte == b'\n').collect();
    let mut secrets = Vec::new();
    for line in &lines {
        let parts = line.split(|byte| is_text && *byte == b'\r').map(trim).filter(|part| !part.is_empty());
        secrets.extend(parts.map(|part| Secret(part.into())));
    }
    let has_space = |secret: &Secret| secret.0.iter().any(|byte| b" \t".contains(byte));
    match &secrets[..] {
        [] => return Err("0 lines that are not blank; write one secret per line".into()),
        // A secret may begin with # if it stands alone. Words above a blank line are a template without its secret.
        [only] if lines.len() == 1 || !has_space(only) => return Ok(secrets),
        _ => secrets.retain(|secret| !secret.0.starts_with(b"#")),
    }
    if secrets.is_empty() {
        return Err("it has only comments, which begin with #; write one secret per line".into());
    }
    Ok(secrets)
}

/// Removes blanks in UTF-8 from both ends of bytes that need not be text.
fn trim(mut bytes: &[u8]) -> &[u8] {
    loop {
        let length = bytes.len();
        for blank in BLANKS {
            let mut buffer = [0; 4];
            let blank = blank.encode_utf8(&mut buffer).as_bytes();
            bytes = bytes.strip_prefix(blank).unwrap_or(bytes);
            bytes = bytes.strip_suffix(blank).unwrap_or(bytes);
        }
        if bytes.len() == length {
            return bytes;
        }
    }
}

/// HMAC pads its key with NULs, so such a secret could equal a shorter one, or the empty one.
fn refuse_nul(text: &[u8]) -> Result<(), String> {
    if text.contains(&0) {
        return Err("a secret has a NUL byte; save it as UTF-8 text".into());
    }
    Ok(())
}
