//! Reads PEM files with the parser of rustls.

use crate::native::config::files::read_file;
use crate::text::trim;
use rustls::pki_types::pem::PemObject;
use std::path::Path;

pub const MAX_FILE_BYTES: usize = 4 << 20;

/// Returns the text of a file without byte order marks and indentation, which rustls does not pass over.
pub fn read_text(file: &Path) -> Result<String, String> {
    let content = read_file(file, MAX_FILE_BYTES)?;
    let text = String::from_utf8_lossy(&content).replace('\u{feff}', "");
    // A file that ends without a line break runs into the next one under cat(1).
    let text = text.replace("----------BEGIN ", "-----\n-----BEGIN ");
    let lines: Vec<&str> = text.split(['\r', '\n']).map(trim).collect();
    Ok(lines.join("\n"))
}

/// Returns the blocks of one type, without those that rustls cannot decode.
pub fn blocks<'a, Block: PemObject + 'a>(text: &'a str) -> impl Iterator<Item = Block> + 'a {
    // In some versions of rustls, `pem_slice_iter` would repeat the error of a damaged block for ever.
    Block::pem_reader_iter(text.as_bytes()).filter_map(Result::ok)
}

pub fn no_block(label: &str) -> String {
    format!(
        "the file has no usable block -----BEGIN {label}-----; it must be PEM, saved as UTF-8, with its line breaks"
    )
}
