//! Where the host's log lines go: to standard error, to the journal with their priorities, or to a
//! file that is opened again after a rotation.

use std::fs::{File, OpenOptions};
use std::io::{self, IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Context;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

#[derive(Clone)]
pub(super) enum Output {
    StandardError,
    /// Standard error, read by systemd's journal.
    Journal,
    File {
        path: PathBuf,
        file: Arc<Mutex<File>>,
    },
}

impl Output {
    pub(super) fn open(file: Option<&Path>) -> anyhow::Result<Self> {
        Ok(match file {
            Some(path) => Self::File {
                path: path.to_owned(),
                file: Arc::new(Mutex::new(open_for_append(path)?)),
            },
            None if is_journal() => Self::Journal,
            None => Self::StandardError,
        })
    }

    pub(super) fn is_terminal(&self) -> bool {
        matches!(self, Self::StandardError) && io::stderr().is_terminal()
    }

    /// Reopens the log file by its name. Each line goes entirely to either the old file or the new
    /// one.
    pub(super) fn reopen(&self) {
        let Self::File { path, file } = self else {
            return;
        };
        match open_for_append(path) {
            Ok(new) => *file.lock().unwrap_or_else(PoisonError::into_inner) = new,
            Err(error) => tracing::error!(
                error = format!("{error:#}"),
                "the log stays in its old file"
            ),
        }
    }
}

impl<'a> MakeWriter<'a> for Output {
    type Writer = Record<'a>;

    fn make_writer(&'a self) -> Record<'a> {
        Record {
            output: self,
            level: Level::INFO,
        }
    }

    fn make_writer_for(&'a self, metadata: &Metadata<'_>) -> Record<'a> {
        Record {
            output: self,
            level: *metadata.level(),
        }
    }
}

/// A writer for one log record, which the formatter writes in one piece.
pub(super) struct Record<'a> {
    output: &'a Output,
    level: Level,
}

impl Write for Record<'_> {
    fn write(&mut self, record: &[u8]) -> io::Result<usize> {
        match self.output {
            Output::StandardError => io::stderr().write_all(record)?,
            Output::Journal => io::stderr().write_all(&with_priority(self.level, record))?,
            Output::File { file, .. } => file
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .write_all(record)?,
        }
        Ok(record.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Whether standard error is the journal. A program that a service starts with other outputs
/// inherits the variable too, so device and inode must match (systemd.exec(5)).
#[expect(
    clippy::disallowed_methods,
    reason = "systemd names the journal in the environment"
)]
pub(super) fn is_journal() -> bool {
    let identity =
        rustix::fs::fstat(io::stderr()).map(|stat| format!("{}:{}", stat.st_dev, stat.st_ino));
    identity
        .is_ok_and(|identity| std::env::var("JOURNAL_STREAM").is_ok_and(|named| named == identity))
}

/// The prefix by which the journal knows a line's priority (sd-daemon(3)).
pub(super) fn priority_prefix(level: Level) -> &'static str {
    match level {
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        _ => "<7>",
    }
}

fn with_priority(level: Level, record: &[u8]) -> Vec<u8> {
    let lines = record.split_inclusive(|byte| *byte == b'\n');
    lines
        .flat_map(|line| [priority_prefix(level).as_bytes(), line])
        .flatten()
        .copied()
        .collect()
}

fn open_for_append(path: &Path) -> anyhow::Result<File> {
    let opened = OpenOptions::new()
        .create(true)
        .append(true)
        .mode(0o600)
        .open(path);
    opened.with_context(|| format!("open the log file {}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn each_line_of_a_record_has_its_priority() {
        assert_eq!(
            with_priority(Level::WARN, b"one\ntwo\n"),
            b"<4>one\n<4>two\n"
        );
        assert_eq!(
            [Level::ERROR, Level::INFO, Level::TRACE].map(priority_prefix),
            ["<3>", "<6>", "<7>"]
        );
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the test reads the files")]
    fn rotations_lose_no_line() {
        const LINES: usize = 5_000;
        const ROTATIONS: usize = 50;
        let folder = std::env::temp_dir().join(format!("palisade-rotation-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        let name = |number: usize| folder.join(number.to_string());
        let output = Output::open(Some(&name(ROTATIONS))).unwrap();
        let lines: Vec<String> = (0..LINES)
            .map(|number| format!("line {number}\n"))
            .collect();
        std::thread::scope(|threads| {
            threads.spawn(|| {
                for line in lines.iter() {
                    output.make_writer().write_all(line.as_bytes()).unwrap();
                }
            });
            for number in 0..ROTATIONS {
                fs::rename(name(ROTATIONS), name(number)).unwrap();
                output.reopen();
            }
        });
        let written: String = (0..=ROTATIONS)
            .map(|number| fs::read_to_string(name(number)).unwrap())
            .collect();
        fs::remove_dir_all(&folder).unwrap();
        assert_eq!(written, lines.concat());
    }
}
