//! Reads PEM files by the rules that all clients share. The reader of rustls gives up at a damaged block, so it
//! is given one block at a time.

use crate::native::config::files::read_file;
use crate::text::trim;
use rustls::pki_types::{pem::PemObject, PrivatePkcs8KeyDer};
use std::path::Path;

pub const MAX_FILE_BYTES: usize = 4 << 20;
const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

pub struct Block {
    pub label: String,
    pub headers: String,
    pub der: Vec<u8>,
}

/// Returns the blocks that are whole. Damaged blocks and other text are passed over. It looks at each line once.
pub fn read_blocks(file: &Path) -> Result<Vec<Block>, String> {
    let content = read_file(file, MAX_FILE_BYTES)?;
    let text = String::from_utf8_lossy(&content);
    // A file that ends without a line break runs into the next one under cat(1).
    let text = text.replace('\u{feff}', "").replace(&format!("{DASHES}{BEGIN}"), &format!("{DASHES}\n{BEGIN}"));
    let mut blocks = Vec::new();
    let mut begun = None;
    let mut body = Vec::new();
    for line in text.split(['\r', '\n']).filter(|line| !line.is_empty()).map(trim) {
        if let Some(label) = line.strip_prefix(BEGIN).and_then(|rest| rest.strip_suffix(DASHES)) {
            begun = Some(label);
            body.clear();
        } else if let Some(rest) = line.strip_prefix(END) {
            let label = begun.take().filter(|label| rest.strip_suffix(DASHES) == Some(label));
            blocks.extend(label.and_then(|label| decode(label, &body)));
        } else if begun.is_some() {
            body.push(line);
        }
    }
    Ok(blocks)
}

pub fn no_block(label: &str) -> String {
    format!("the file has no usable block {BEGIN}{label}{DASHES}; it must be PEM, saved as UTF-8, with its line breaks")
}

/// Decodes the lines between BEGIN and END. Lines with a colon at the start of the block are headers.
fn decode(label: &str, lines: &[&str]) -> Option<Block> {
    let (headers, base64) = lines.split_at(lines.iter().take_while(|line| line.contains(':')).count());
    let digits = base64.concat().replace([' ', '\t'], "");
    if digits.len() % 4 != 0 {
        return None; // rustls would accept missing padding.
    }
    // rustls does not look at the content. With this label it decodes in constant time, as a key needs.
    let plain = format!("{BEGIN}PRIVATE KEY{DASHES}\n{digits}\n{END}PRIVATE KEY{DASHES}\n");
    let der = PrivatePkcs8KeyDer::from_pem_slice(plain.as_bytes()).ok()?.secret_pkcs8_der().to_vec();
    Some(Block { label: label.into(), headers: headers.join("\n"), der })
}
