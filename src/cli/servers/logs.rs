//! `palisade server logs`: what a container has printed, as plain text.

use std::io::{self, Write};

use anyhow::Context;
use serde::Serialize;

use crate::compute::NameArguments;
use crate::print::escape_for_terminal;
use crate::{Failure, block_on, body_or_failure, output};

/// A line that grows longer than this is printed in pieces.
const LONGEST_LINE: usize = 16 << 10;
const ESCAPE: char = '\x1b';

pub(crate) fn run(
    NameArguments { name, host }: &NameArguments,
    follows: bool,
) -> Result<(), Failure> {
    let client = host.client()?;
    let path = format!("{}?follow={follows}", api_path!(READ_SERVER_OUTPUT, name));
    let mut lines = PlainLines {
        out: output::Lines,
        line: Vec::new(),
    };
    let answer = block_on(async { Ok::<_, Failure>(client.fetch_file(&path, &mut lines).await) })?;
    lines.print_buffered_line().context("print the output")?;
    body_or_failure(
        answer.map_err(|error| {
            super::copy::interruption_failure(error, "the output was interrupted")
        })?,
    )
    .map(drop)
}

/// One line of the output in JSON.
#[derive(Serialize)]
struct Line {
    line: String,
}

/// Prints a guest's output line by line, so that it cannot control the reader's terminal.
struct PlainLines<W> {
    out: W,
    line: Vec<u8>,
}

impl<W: Write> PlainLines<W> {
    fn print_buffered_line(&mut self) -> io::Result<()> {
        let line = std::mem::take(&mut self.line);
        if line.is_empty() {
            return Ok(());
        }
        let text = strip_terminal_controls(&String::from_utf8_lossy(&line));
        let text = if output::is_json() {
            serde_json::to_string(&Line { line: text })?
        } else {
            text
        };
        writeln!(self.out, "{text}")
    }
}

impl<W: Write> Write for PlainLines<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend_from_slice(part);
            if part.ends_with(b"\n") || self.line.len() >= LONGEST_LINE {
                self.print_buffered_line()?;
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// A line without its colours and cursor movements, and with other control characters made visible.
fn strip_terminal_controls(line: &str) -> String {
    let mut text = String::new();
    let mut characters = line.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            // A control sequence ends with the first character in the range `@` to `~` (ECMA-48,
            // 5.4).
            ESCAPE if characters.next_if_eq(&'[').is_some() => {
                characters.find(|next| *next >= '@');
            }
            '\r' | '\n' => {}
            '\t' | ' '..='~' => text.push(character),
            other => text.push_str(&escape_for_terminal(other.encode_utf8(&mut [0; 4]))),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_go_and_no_control_character_reaches_the_terminal() {
        let mut lines = PlainLines {
            out: Vec::new(),
            line: Vec::new(),
        };
        for part in "[\x1b[0;32m OK \x1b[0m] Grüße\r\n\n\x1b]0;title\x07\u{9b}2J"
            .as_bytes()
            .chunks(3)
        {
            lines.write_all(part).unwrap();
        }
        lines.print_buffered_line().unwrap();
        let text = String::from_utf8(lines.out).unwrap();
        assert!(
            text.starts_with("[ OK ] Grüße\n\n") && text.contains("title"),
            "{text}"
        );
        assert!(
            text.chars()
                .all(|character| character == '\n' || !character.is_control()),
            "{text:?}"
        );
    }
}
