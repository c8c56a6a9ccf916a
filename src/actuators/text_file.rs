//! Reads the text files that users give.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell reads the files that users give"
)]

use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::path::Path;

pub use user_text::{decode, stream};

/// The maximum size of a file in bytes: many times the longest configuration or CA bundle.
const MAX_FILE_BYTES: u64 = 16 << 20;
const PEM_START: &str = "-----BEGIN";

/// Reads a text file, and normalises its line ends to line feeds.
pub fn read(path: &Path) -> io::Result<String> {
    Ok(decode(&read_limited(File::open(path)?)?)
        .into_valid_text()?
        .into_owned())
}

/// Reads a text file that may be compressed with gzip.
pub fn read_unpacked(path: &Path) -> io::Result<String> {
    let mut file = BufReader::new(File::open(path)?);
    let bytes = if file.fill_buf()?.starts_with(b"\x1f\x8b") {
        read_limited(flate2::bufread::MultiGzDecoder::new(file))
            .map_err(|error| invalid(format!("its gzip cannot be unpacked: {error}")))?
    } else {
        read_limited(file)?
    };
    Ok(decode(&bytes).into_valid_text()?.into_owned())
}

/// Reads a PEM file, which may have been pasted or concatenated from several. Removes byte-order
/// marks and the blanks around lines, and puts each block on lines of its own.
pub fn read_pem(path: &Path) -> io::Result<String> {
    normalize_pem(&read_limited(File::open(path)?)?)
}

/// PEM allows any bytes between its blocks, and the caller has better advice for a file without a
/// block, such as one in DER. So a bad line counts only if its zeros hide the blocks.
fn normalize_pem(bytes: &[u8]) -> io::Result<String> {
    let user_text::Decoded { text, bad_line } = decode(bytes);
    if let Some(line) = bad_line
        && !text.contains(PEM_START)
        && text.replace('\0', "").contains(PEM_START)
    {
        return Err(line.into());
    }
    let text = text
        .replace('\u{feff}', "")
        .replace("----------BEGIN", "-----\n-----BEGIN");
    Ok(text.lines().flat_map(|line| [line.trim(), "\n"]).collect())
}

fn read_limited(input: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(invalid(format!(
            "it has more than {} MiB",
            MAX_FILE_BYTES >> 20
        )));
    }
    Ok(bytes)
}

fn invalid(reason: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: &str = "-----BEGIN A-----\nAAAA\n-----END A-----\n";

    #[test]
    fn joined_files_keep_all_their_blocks() {
        let joined = format!(
            "{}\u{feff}{BLOCK}  {}",
            BLOCK.trim(),
            BLOCK.replace('\n', " \n")
        );
        assert_eq!(normalize_pem(joined.as_bytes()).unwrap(), BLOCK.repeat(3));
    }

    #[test]
    fn pem_is_refused_only_if_its_encoding_hides_the_blocks() {
        let with_name = [&b"friendlyName: B\xfcro\n"[..], BLOCK.as_bytes()].concat();
        assert!(normalize_pem(&with_name).unwrap().ends_with(BLOCK));
        let unmarked = Vec::from_iter(BLOCK.encode_utf16().flat_map(u16::to_le_bytes));
        assert!(
            normalize_pem(&unmarked)
                .unwrap_err()
                .to_string()
                .contains("UTF-16 without a byte-order mark")
        );
    }
}
