//! `palisade token scan`: finds API tokens in files by their form and their checksum.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads files"
)]

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use clap::Args;
use log_format::event::ApiTokenId;
use serde::Serialize;

use crate::print::{escape_for_terminal, try_line};
use crate::{Failure, Format, output};

/// Bytes of a file that are in memory at once.
const CHUNK_BYTES: u64 = 1 << 20;
const TOKEN_BYTES: usize = 63;

#[derive(Args)]
pub struct Arguments {
    /// Files or folders; - for standard input. Links inside folders are not followed
    #[arg(value_name = "PATH", required = true)]
    paths: Vec<PathBuf>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

#[derive(Serialize)]
struct Found<'a> {
    path: &'a str,
    line: u64,
    id: String,
}

pub(super) fn run(Arguments { paths, format }: &Arguments) -> Result<(), Failure> {
    let mut pending_paths: Vec<PathBuf> = paths.iter().rev().cloned().collect();
    let mut token_count = 0_u64;
    let mut unreadable_count = 0_u64;
    while let Some(path) = pending_paths.pop() {
        let name = path.to_string_lossy();
        // A closed pipe must not turn a finding into success.
        let report = |line, id: ApiTokenId| {
            token_count += 1;
            match format {
                Format::Text => try_line(format_args!(
                    "{}:{line}: token {id}",
                    escape_for_terminal(&name)
                )),
                Format::Json => output::try_print_item(&Found {
                    path: &name,
                    line,
                    id: id.to_string(),
                }),
            }
        };
        let read = if name == "-" {
            search(io::stdin(), report)
        } else if path.is_dir() {
            folder_entries(&path).map(|paths| pending_paths.extend(paths.into_iter().rev()))
        } else {
            File::open(&path).and_then(|file| search(file, report))
        };
        if let Err(error) = read {
            unreadable_count += 1;
            eprintln!("cannot read {}: {error}", escape_for_terminal(&name));
        }
    }
    match (token_count, unreadable_count) {
        (0, 0) => eprintln!("no tokens found"),
        (0, _) => {
            return Err(Failure::Usage(format!(
                "paths that could not be read: {unreadable_count}"
            )));
        }
        _ => {
            return Err(anyhow!(
                "tokens found: {token_count}; revoke each with `palisade token remove ID`"
            )
            .into());
        }
    }
    Ok(())
}

/// The files and folders in a folder, sorted. Links and pipes are skipped, since links could form a
/// cycle and pipes never end.
fn folder_entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_file() || kind.is_dir() {
            paths.push(entry.path());
        }
    }
    paths.sort();
    Ok(paths)
}

/// Reports each token with its line. Zero bytes are left out, so a token is also found in UTF-16,
/// even where PowerShell has appended that to a file in another encoding.
fn search(mut input: impl Read, mut report: impl FnMut(u64, ApiTokenId)) -> io::Result<()> {
    let mut bytes = Vec::new();
    let mut line = 1;
    while input.by_ref().take(CHUNK_BYTES).read_to_end(&mut bytes)? > 0 {
        bytes.retain(|byte| *byte != 0);
        let mut last_line_length = 0;
        for (index, text) in bytes.split(|byte| *byte == b'\n').enumerate() {
            line += u64::from(index > 0);
            for id in api_types::token_text::find_tokens(text) {
                report(line, id);
            }
            last_line_length = text.len();
        }
        // Keep the end of the last line, which may begin a token but is too short to hold a whole
        // one.
        bytes.drain(..bytes.len() - last_line_length.min(TOKEN_BYTES - 1));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_found_in_every_encoding_and_across_pieces() {
        // The token is written in two parts, so that a scan of the sources does not find it.
        let line = concat!(
            "plsd",
            "_Ab3dEf7h_00000000000000000000000000000000000000000001kSOMR\r\n"
        );
        let wide =
            |unit: fn(u16) -> [u8; 2]| line.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        let filler = vec![b' '; CHUNK_BYTES as usize - 100];
        let file = [
            line.into(),
            filler,
            wide(u16::to_le_bytes),
            wide(u16::to_be_bytes),
        ]
        .concat();
        let mut lines = Vec::new();
        search(file.as_slice(), |line, _| lines.push(line)).unwrap();
        assert_eq!(lines, [1, 2, 3]);
    }
}
