//! Reads a secret from a file, a terminal or standard input. An argument shows in `ps` and stays
//! in the shell's history.

#![expect(clippy::disallowed_methods, reason = "the command line is a shell: it reads files")]

use std::fs::File;
use std::io::{self, BufRead, IsTerminal, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rustix::termios::{self, LocalModes, OptionalActions};

use super::Failure;

/// Bytes that are read at most: many times the longest secret.
const LONGEST: u64 = 4_096;

/// Reads the secret called `name`: from the file, or without one and for `-` from standard input.
pub fn read(name: &str, file: Option<&Path>) -> Result<String, Failure> {
    let (from, read) = match file.filter(|path| *path != Path::new("-")) {
        Some(path) => (path.display().to_string(), from_file(path)),
        None if io::stdin().is_terminal() => {
            ("the terminal".to_owned(), from_terminal(name, || first_line(io::stdin().lock())))
        }
        None => ("standard input".to_owned(), decoded(io::stdin().lock()).and_then(first_line)),
    };
    read.map_err(|error| Failure::Usage(format!("read the {name} from {from}: {error}")))
}

/// Reads a password from standard input. Spaces at its ends belong to it, as in the console.
pub fn password() -> Result<String, Failure> {
    let line = || {
        decoded(io::stdin().lock())?
            .take(LONGEST)
            .lines()
            .next()
            .unwrap_or_else(|| Err(io::Error::other("it is empty")))
    };
    let read = if io::stdin().is_terminal() { from_terminal("password", line) } else { line() };
    let read =
        read.map_err(|error| Failure::Usage(format!("read the password from standard input: {error}")))?;
    Ok(read.trim_start_matches('\u{feff}').to_owned())
}

/// Converts UTF-16, as PowerShell writes it. Other input is read only as far as needed, since its
/// pipe may stay open.
fn decoded<'a>(mut input: impl BufRead + 'a) -> io::Result<Box<dyn BufRead + 'a>> {
    if matches!(input.fill_buf()?, [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [_, 0, ..] | [0, ..]) {
        return Ok(Box::new(config::text_file::reader(input)));
    }
    Ok(Box::new(input))
}

fn from_file(path: &Path) -> io::Result<String> {
    let file = File::open(path)?;
    warn_if_readable_by_others(path);
    first_line(config::text_file::reader(file))
}

pub fn warn_if_readable_by_others(path: &Path) {
    if path.metadata().is_ok_and(|found| found.permissions().mode() & 0o044 != 0) {
        eprintln!("warning: other users can read {}", path.display());
    }
}

/// Asks for it, and does not show what is typed.
fn from_terminal(name: &str, read: impl Fn() -> io::Result<String>) -> io::Result<String> {
    let before = termios::tcgetattr(io::stdin())?;
    let mut hidden = before.clone();
    hidden.local_modes.remove(LocalModes::ECHO);
    hidden.local_modes.insert(LocalModes::ECHONL);
    termios::tcsetattr(io::stdin(), OptionalActions::Now, &hidden)?;
    eprint!("{name} (not shown): ");
    let line = read();
    termios::tcsetattr(io::stdin(), OptionalActions::Now, &before)?;
    line
}

/// The first line with text, without the white space and the byte-order mark of an editor.
fn first_line(input: impl BufRead) -> io::Result<String> {
    for line in input.take(LONGEST).lines() {
        let line = line?;
        let text = line.trim_start_matches('\u{feff}').trim();
        if !text.is_empty() {
            return Ok(text.to_owned());
        }
    }
    Err(io::Error::other("it is empty"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_read_as_editors_save_it() {
        for saved in ["J1.a", "J1.a\n", "\u{feff}J1.a\r\n", "\n  J1.a \nmore"] {
            assert_eq!(first_line(saved.as_bytes()).unwrap(), "J1.a", "{saved:?}");
        }
        first_line(&b" \n"[..]).unwrap_err();
        assert_eq!(decoded(&b"\xff\xfeJ\x001\0\r\0\n\0"[..]).and_then(first_line).unwrap(), "J1");
    }
}
