//! Reads a secret from a file, a terminal or standard input. An argument is unsuitable, since it
//! shows in `ps` and stays in the shell's history.

#![expect(
    clippy::disallowed_methods,
    reason = "the command line is a shell: it reads files"
)]

use std::fs::File;
use std::io::{self, BufRead, IsTerminal, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use config::text_file::{decode, stream};
use rustix::termios::{self, LocalModes, OptionalActions};

use super::Failure;

/// The maximum number of bytes that are read, which is many times the longest secret.
const MAX_READ_BYTES: u64 = 4_096;

/// Reads the secret called `name` from `file`, or from standard input if `file` is `None` or `-`.
pub fn read(name: &str, file: Option<&Path>) -> Result<String, Failure> {
    let (source, read) = match file.filter(|path| *path != Path::new("-")) {
        Some(path) => (path.display().to_string(), from_file(path)),
        None if io::stdin().is_terminal() => (
            "the terminal".to_owned(),
            from_terminal(name, || first_line(io::stdin().lock())),
        ),
        None => (
            "standard input".to_owned(),
            open_piped_input().and_then(first_line),
        ),
    };
    read.map_err(|error| Failure::Usage(format!("read the {name} from {source}: {error}")))
}

/// Reads a password from standard input. Leading and trailing spaces are kept, as in the console.
pub fn read_password() -> Result<String, Failure> {
    let read = if io::stdin().is_terminal() {
        from_terminal("password", || {
            next_line(&mut io::stdin().lock().take(MAX_READ_BYTES))
        })
    } else {
        open_piped_input().and_then(|input| next_line(&mut input.take(MAX_READ_BYTES)))
    };
    read.map_err(|error| Failure::Usage(format!("read the password from standard input: {error}")))
}

/// Opens standard input. Only UTF-16 goes through the converter, since the converter reads ahead,
/// and the lines after a secret may answer further questions.
fn open_piped_input() -> io::Result<Box<dyn BufRead>> {
    let mut input = io::stdin().lock();
    if matches!(input.fill_buf()?, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
        return Ok(Box::new(stream(input)));
    }
    Ok(Box::new(input))
}

fn from_file(path: &Path) -> io::Result<String> {
    let file = File::open(path)?;
    warn_if_readable_by_others(path);
    first_line(stream(file))
}

pub fn warn_if_readable_by_others(path: &Path) {
    if path
        .metadata()
        .is_ok_and(|metadata| metadata.permissions().mode() & 0o044 != 0)
    {
        eprintln!("warning: other users can read {}", path.display());
    }
}

/// Prompts for the secret, and does not echo what is typed.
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

/// The first line with text, without the white space around it.
fn first_line(input: impl BufRead) -> io::Result<String> {
    let mut input = input.take(MAX_READ_BYTES);
    loop {
        let line = next_line(&mut input)?;
        if !line.trim().is_empty() {
            return Ok(line.trim().to_owned());
        }
    }
}

/// Reads a single line without waiting for more, since a pipe may stay open.
fn next_line(input: &mut impl BufRead) -> io::Result<String> {
    let mut bytes = Vec::new();
    input.read_until(b'\n', &mut bytes)?;
    let text = decode(&bytes)
        .into_valid_text()
        .map_err(|line| io::Error::other(line.advice))?;
    text.lines()
        .next()
        .map(str::to_owned)
        .ok_or_else(|| io::Error::other("it is empty"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_read_as_editors_save_it() {
        let read = |saved: &[u8]| first_line(stream(saved)).map_err(|error| error.to_string());
        for saved in ["J1.a", "J1.a\n", "\u{feff}J1.a\r\n", "\n  J1.a \nmore"] {
            assert_eq!(read(saved.as_bytes()).unwrap(), "J1.a", "{saved:?}");
        }
        assert_eq!(read(b"\xff\xfeJ\x001\0\r\0\n\0").unwrap(), "J1");
        assert_eq!(read(b" \n").unwrap_err(), "it is empty");
        assert!(
            read(b"J\x001\0\n\0")
                .unwrap_err()
                .ends_with("save the file as UTF-8")
        );
    }
}
