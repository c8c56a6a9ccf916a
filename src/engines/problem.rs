//! Shorthand constructors for a [`Problem`].

use std::fmt::Display;
use std::io;

use engine_protocol::format_bytes;
use log_format::event::{Problem, ProblemCode};

/// The maximum number of characters of a value that an error quotes.
const MAX_QUOTED: usize = 200;

pub(crate) fn invalid(detail: impl Display) -> Problem {
    Problem::new(ProblemCode::Invalid, detail)
}

/// The error for data that does not fit on a disk of this size.
pub(crate) fn too_large_for(disk_bytes: u64) -> Problem {
    let size = format_bytes(disk_bytes);
    invalid(format!(
        "the server needs more than its disk of {size}; give it a larger one with --disk SIZE"
    ))
}

pub(crate) fn missing(detail: impl Display) -> Problem {
    Problem::new(ProblemCode::Missing, detail)
}

pub(crate) fn failed(detail: impl Display) -> Problem {
    Problem::new(ProblemCode::EngineFailed, detail)
}

/// Quotes a value for an error message, and truncates it if it is long.
pub(crate) fn quoted(value: impl Display) -> String {
    format!(
        "'{}'",
        value
            .to_string()
            .chars()
            .take(MAX_QUOTED)
            .collect::<String>()
    )
}

/// Turns an IO error into a [`Problem`] that names the failed action: "cannot ACTION: ERROR".
pub(crate) trait IoContext<T> {
    fn failed_to(self, action: impl Display) -> Result<T, Problem>;
}

impl<T, E: Into<io::Error>> IoContext<T> for Result<T, E> {
    fn failed_to(self, action: impl Display) -> Result<T, Problem> {
        self.map_err(|error| {
            let error = error.into();
            let is_full = matches!(
                error.kind(),
                io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
            );
            let code = if is_full {
                ProblemCode::NoSpace
            } else {
                ProblemCode::EngineFailed
            };
            Problem::new(code, format_args!("cannot {action}: {error}"))
        })
    }
}
