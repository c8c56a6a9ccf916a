//! Standard output of the commands. If the pipe is closed, for example by `head`, the command exits
//! with success.

#![expect(
    clippy::disallowed_methods,
    reason = "a command ends when its reader does"
)]

use std::fmt;
use std::io::{self, ErrorKind, Write};
use std::process::exit;

use api_types::Time;
use log_format::event::Text;
use log_format::time::Timestamp;
use projections::common::moment;

use super::output;

/// Prints a line of text. The standard library's macro would panic on a closed pipe.
#[macro_export]
macro_rules! println {
    ($($text:tt)*) => { $crate::print::sentence(format_args!($($text)*)) };
}

/// Prints a line of text. It goes to standard error if standard output is reserved for JSON.
pub fn sentence(text: fmt::Arguments<'_>) {
    if output::is_json() {
        _ = writeln!(io::stderr(), "{text}")
    } else {
        line(text)
    }
}

/// Prints a line with a secret, unless the format is JSON: the JSON has the secret already, and
/// standard error often goes to a log.
pub fn secret(text: fmt::Arguments<'_>) {
    if !output::is_json() {
        line(text);
    }
}

/// Prints a line in any format. Ends the process if the pipe is closed.
pub fn line(text: fmt::Arguments<'_>) {
    exit_if_failed(writeln!(io::stdout(), "{text}"));
}

/// Ends the process if standard output cannot be written.
pub fn exit_if_failed(written: io::Result<()>) {
    if let Err(error) = exit_if_closed(written) {
        eprintln!("palisade: print: {error}");
        exit(1);
    }
}

/// Prints a line and ignores a closed pipe, for commands that have more to do.
pub fn try_line(text: fmt::Arguments<'_>) {
    let _ = writeln!(io::stdout(), "{text}");
}

/// Standard output as a writer. Ends the process if the pipe is closed.
pub struct Output;

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        exit_if_closed(io::stdout().write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        exit_if_closed(io::stdout().flush())
    }
}

/// Ends the process if the pipe is closed.
fn exit_if_closed<T>(written: io::Result<T>) -> io::Result<T> {
    match written {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => exit(0),
        written => written,
    }
}

/// A value for a column; a dash if there is none.
pub fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// A time of the API for a column; "never" if there is none.
pub fn format_time_or_never(time: Option<&Time>) -> String {
    time.and_then(|Time(at)| Timestamp::parse(at))
        .map_or_else(|| "never".to_owned(), moment)
}

/// A number with its noun, such as `1 attack` or `2 attacks`.
pub fn counted(count: u64, singular: &str, plural: &str) -> String {
    format!("{count} {}", if count == 1 { singular } else { plural })
}

/// Escapes the characters in untrusted text that could control a terminal or deceive a reader.
pub fn escape_for_terminal(text: &str) -> String {
    if text
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b" .,:-/".contains(&byte))
    {
        return text.to_owned();
    }
    // One character at a time, because a `Text` is limited in length.
    text.split_inclusive(|_| true)
        .map(|character| Text::new(character.as_bytes()).visible())
        .collect()
}

/// Describes the scope of a block: the address, and the port and telephone system if it is limited
/// to them.
pub(crate) fn format_block_scope(address: &str, port: Option<u16>, system: Option<&str>) -> String {
    match (port, system) {
        (None, None) => address.to_owned(),
        (Some(port), None) => format!("{address} port {port}"),
        (Some(port), Some(system)) => format!("{address} port {port} at {system}"),
        (None, Some(system)) => format!("{address} at {system}, except its phones"),
    }
}
