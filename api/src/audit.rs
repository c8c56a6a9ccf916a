//! Audit records as text, for the API, the command line and syslog.

mod cef;
mod json;
mod ocsf;
mod pseudonyms;
pub mod syslog;
mod table;

use log_format::ids::LogIndex;
use projections::audit::Record;

pub use self::json::json;
pub use self::pseudonyms::Pseudonyms;

/// How a file of records is written: one line for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// The API's own objects.
    Jsonl,
    /// RFC 4180.
    Csv,
    /// Common Event Format.
    Cef,
    /// Open Cybersecurity Schema Framework.
    Ocsf,
}

impl Format {
    /// Every format.
    pub const ALL: [Self; 4] = [Self::Jsonl, Self::Csv, Self::Cef, Self::Ocsf];

    /// The name in API, command line and configuration.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Jsonl => "jsonl",
            Self::Csv => "csv",
            Self::Cef => "cef",
            Self::Ocsf => "ocsf",
        }
    }

    /// Reads [`Self::name`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.name() == name)
    }

    pub(crate) const fn media_type(self) -> &'static str {
        match self {
            Self::Jsonl | Self::Ocsf => "application/x-ndjson",
            Self::Csv => "text/csv; charset=utf-8",
            Self::Cef => "text/plain; charset=utf-8",
        }
    }

    /// What stands before the first record.
    pub const fn heading(self) -> &'static str {
        match self {
            Self::Csv => table::HEADING,
            Self::Jsonl | Self::Cef | Self::Ocsf => "",
        }
    }

    /// A record, without the end of the line. The log is sealed up to `sealed`.
    pub fn line(self, record: &Record, sealed: LogIndex) -> String {
        match self {
            Self::Jsonl => json(record, sealed).to_string(),
            Self::Csv => table::row(record, sealed),
            Self::Cef => cef::event(record, sealed),
            Self::Ocsf => ocsf::event(record, sealed).to_string(),
        }
    }

    /// Records as lines of a file.
    pub fn lines(self, records: Vec<Record>, sealed: LogIndex, pseudonyms: Option<&Pseudonyms>) -> String {
        let line = |record| match pseudonyms {
            Some(pseudonyms) => self.line(&pseudonyms.apply(record), sealed) + "\n",
            None => self.line(&record, sealed) + "\n",
        };
        records.into_iter().map(line).collect()
    }
}
