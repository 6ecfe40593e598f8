//! The frames of protocol v1, as protocol.md lays them out.

use crate::text::escape;

pub const WITHDRAWAL_TOKEN: u64 = 0;
pub const RECALL_TOKEN: u64 = u64::MAX;
pub const FEATURES_OWNER: u64 = u64::MAX;

const HEADER_BYTES: usize = 24;

/// The names of the codes of B and E, from 1 on.
const BUSY_NAMES: &str = "no_leader not_leader shutting_down too_many_keys too_many_waiters too_many_in_flight \
    recovering overloaded";
const ERROR_NAMES: &str = "malformed invalid_key invalid_wait invalid_lease invalid_owner auth_failed \
    unsupported_version indeterminate too_many_connections";

const RECOVERING: &str = "recovering: earlier leases may still run, or a single server cannot write its state file; \
    `ticketing status` says why";

pub fn append_acquire(out: &mut Vec<u8>, owner: u64, key: &str, wait_ms: u32, lease_ms: u32, age_ms: u32) {
    append(out, b'A', owner, key, wait_ms, u64::from(lease_ms) << 32 | u64::from(age_ms));
}

pub fn append_lead(out: &mut Vec<u8>, owner: u64, key: &str, wait_ms: u32, lease_ms: u32, age_ms: u32) {
    append(out, b'D', owner, key, wait_ms, u64::from(lease_ms) << 32 | u64::from(age_ms));
}

pub fn append_extend(out: &mut Vec<u8>, owner: u64, key: &str, lease_ms: u32, lead_owner: u64) {
    append(out, b'X', owner, key, lease_ms, lead_owner);
}

pub fn append_release(out: &mut Vec<u8>, owner: u64, key: &str, token: u64) {
    append(out, b'R', owner, key, 0, token);
}

pub fn append_ping(out: &mut Vec<u8>, owner: u64) {
    append(out, b'P', owner, "", 0, 0);
}

pub fn append_nodes(out: &mut Vec<u8>) {
    append(out, b'L', 0, "", 0, 0);
}

/// The key has at most 128 bytes.
fn append(out: &mut Vec<u8>, op: u8, owner: u64, key: &str, wait_ms: u32, last_word: u64) {
    out.extend([op, key.len() as u8, 0, 0]);
    out.extend(wait_ms.to_be_bytes());
    out.extend(owner.to_be_bytes());
    out.extend(last_word.to_be_bytes());
    out.extend_from_slice(key.as_bytes());
}

/// Reads a big-endian number of at most 8 bytes.
pub fn read_number(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Op {
    Granted,
    Timeout,
    Released,
    NotHeld,
    Busy,
    Error,
    Moved,
    Pong,
    Node,
}

#[derive(Debug)]
pub struct Reply<'a> {
    pub op: Op,
    pub code: u16,
    pub ms: u32,
    pub owner: u64,
    pub token: u64,
    pub text: &'a [u8],
}

impl Reply<'_> {
    /// Returns the first reply and its length, or None if it is not whole yet.
    pub fn decode(bytes: &[u8]) -> Result<Option<(Reply<'_>, usize)>, String> {
        let Some(header) = bytes.get(..HEADER_BYTES) else { return Ok(None) };
        let (text_bytes, code) = (usize::from(header[1]), read_number(&header[2..4]) as u16);
        let op = match (header[0], text_bytes, code) {
            (b'A', 0, 0) => Op::Granted,
            (b'T', 0, 0) => Op::Timeout,
            (b'R', 0, 0) => Op::Released,
            (b'N', 0, 0) => Op::NotHeld,
            (b'P', 0, 0) => Op::Pong,
            (b'B', 0, _) => Op::Busy,
            (b'M', _, 0) => Op::Moved,
            (b'L', _, _) => Op::Node,
            (b'E', _, _) => Op::Error,
            _ => return Err(format!("the server sent a malformed reply: {:08x}", read_number(&header[..4]))),
        };
        let length = HEADER_BYTES + text_bytes;
        let Some(text) = bytes.get(HEADER_BYTES..length) else { return Ok(None) };
        let (ms, owner, token) = (read_number(&header[4..8]), read_number(&header[8..16]), read_number(&header[16..]));
        Ok(Some((Reply { op, code, ms: ms as u32, owner, token, text }, length)))
    }

    /// Returns the name of the code of a B or an E.
    pub fn code_name(&self) -> &'static str {
        let mut names = if self.op == Op::Busy { BUSY_NAMES } else { ERROR_NAMES }.split(' ');
        usize::from(self.code).checked_sub(1).and_then(|index| names.nth(index)).unwrap_or("an unknown code")
    }

    /// Returns the code of a B or an E with its reason, for people.
    pub fn reason(&self) -> String {
        let (name, text) = (self.code_name(), escape(&String::from_utf8_lossy(self.text)));
        if name == "recovering" {
            match self.ms.div_ceil(1000) {
                0 => RECOVERING.into(),
                seconds => format!("{RECOVERING} (retry after {seconds} s)"),
            }
        } else if text.is_empty() {
            name.into()
        } else if text.starts_with(name) {
            text
        } else {
            format!("{name}: {text}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{bytes, cases, number, text};

    const FILE: &str = "wire/testdata/client-v1-frames.json";

    #[test]
    fn a_recovering_server_tells_the_time_left() {
        let reason = Reply { op: Op::Busy, code: 7, ms: 242_001, owner: 1, token: 0, text: b"" }.reason();
        assert!(reason.ends_with("says why (retry after 243 s)"), "{reason}");
    }

    #[test]
    fn requests() {
        for case in [cases(FILE, "requests"), cases(FILE, "lead_requests")].concat() {
            let (mut out, owner) = (Vec::new(), number(&case, "owner"));
            let ms = |field| number(&case, field) as u32;
            match text(&case, "op") {
                "acquire" => {
                    append_acquire(&mut out, owner, text(&case, "key"), ms("wait_ms"), ms("lease_ms"), ms("age_ms"));
                }
                "lead" => append_lead(&mut out, owner, text(&case, "key"), ms("wait_ms"), ms("lease_ms"), ms("age_ms")),
                "extend" => {
                    append_extend(&mut out, owner, text(&case, "key"), ms("lease_ms"), number(&case, "lead_owner"))
                }
                "release" => append_release(&mut out, owner, text(&case, "key"), number(&case, "token")),
                _ => append_ping(&mut out, owner),
            }
            assert_eq!(out, bytes(&case, "hex"), "{case}");
        }
    }

    #[test]
    fn replies() {
        for case in [cases(FILE, "replies"), cases(FILE, "lead_replies")].concat() {
            let frame = bytes(&case, "hex");
            assert!((0..frame.len()).all(|end| Reply::decode(&frame[..end]).unwrap().is_none()));
            let (reply, length) = Reply::decode(&frame).unwrap().unwrap();
            assert_eq!((length, reply.text), (frame.len(), text(&case, "text").as_bytes()));
            let numbers = [reply.code.into(), reply.ms.into(), reply.owner, reply.token];
            assert_eq!(numbers, ["code", "ms", "owner", "token"].map(|field| number(&case, field)));
            assert_eq!(char::from(b"ATRNBEMP"[reply.op as usize]).to_string(), case["op"]);
            if let Some(name) = case["code_name"].as_str().filter(|name| !name.is_empty()) {
                assert_eq!(reply.code_name(), name);
            }
        }
        assert!(Reply::decode(&[0; 24]).is_err());
    }
}
