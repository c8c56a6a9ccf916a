//! The trace of a run. It is hashed to compare runs, and its end is kept to explain a failure.

use std::collections::VecDeque;
use std::fmt::{Arguments, Write as _};
use std::time::Duration;

use log_format::codec::encode_command;
use log_format::ids::HostId;
use projections::model::ComputeCommand;

/// Number of kept lines, enough to see how a failure came about.
const KEPT_LINES: usize = 40;
/// FNV-1a, 64 bits.
const FNV_OFFSET: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x0100_0000_01b3;

/// Receives each line as it is written.
pub type Echo = Box<dyn FnMut(&str)>;

pub(crate) struct Trace {
    lines: VecDeque<String>,
    hash: u64,
    echo: Option<Echo>,
}

impl Trace {
    pub(crate) fn new(echo: Option<Echo>) -> Self {
        Self {
            lines: VecDeque::with_capacity(KEPT_LINES),
            hash: FNV_OFFSET,
            echo,
        }
    }

    pub(crate) fn line(&mut self, at: Duration, what: Arguments<'_>) {
        let line = self.format(at, what);
        self.add_to_hash(line.as_bytes());
        self.keep(line);
    }

    /// Traces a command with the names that it has in the code, but hashes its encoded bytes. So a
    /// rename changes no seed's hash.
    pub(crate) fn command(&mut self, at: Duration, host: HostId, command: &ComputeCommand) {
        self.add_to_hash(format!("{at:?} {host}").as_bytes());
        self.add_to_hash(&encode_command(command).unwrap_or_default());
        let line = self.format(at, format_args!("host {host}: {command:?}"));
        self.keep(line);
    }

    /// Writes into the buffer of the oldest line, once enough lines are kept.
    fn format(&mut self, at: Duration, what: Arguments<'_>) -> String {
        let mut line = if self.lines.len() < KEPT_LINES {
            String::new()
        } else {
            self.lines.pop_front().unwrap_or_default()
        };
        line.clear();
        // Writing to a string cannot fail.
        let _ = write!(line, "{:>4}.{:09} {what}", at.as_secs(), at.subsec_nanos());
        line
    }

    fn add_to_hash(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.hash = (self.hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
        }
    }

    fn keep(&mut self, line: String) {
        if let Some(echo) = &mut self.echo {
            echo(&line);
        }
        self.lines.push_back(line);
    }

    pub(crate) fn hash(&self) -> u64 {
        self.hash
    }

    pub(crate) fn into_tail(self) -> Vec<String> {
        self.lines.into()
    }
}
