//! Audit records as text, for the API, the command line and syslog.
//!
//! Each format has a submodule. The log is stored in *chapters*, and a closed chapter is *sealed*
//! with a hash. The argument `sealed` is the last index that a seal covers, so that each record can
//! say whether it is sealed.

mod cef;
mod json;
mod ocsf;
mod pseudonyms;
pub mod syslog;
mod table;

pub use api_types::AuditFormat as Format;
use log_format::ids::LogIndex;
use projections::audit::Record;

pub use self::json::json;
pub(crate) use self::json::to_api_record;
pub use self::pseudonyms::Pseudonyms;

pub(crate) const fn media_type(format: Format) -> &'static str {
    match format {
        Format::Jsonl | Format::Ocsf => "application/x-ndjson",
        Format::Csv => "text/csv; charset=utf-8",
        Format::Cef => "text/plain; charset=utf-8",
    }
}

/// The header that precedes the first record.
pub const fn heading(format: Format) -> &'static str {
    match format {
        Format::Csv => table::HEADING,
        Format::Jsonl | Format::Cef | Format::Ocsf => "",
    }
}

/// Formats a record as one line, without the line ending. The log is sealed up to `sealed`.
pub fn format_record(format: Format, record: &Record, sealed: LogIndex) -> String {
    match format {
        Format::Jsonl => json(record, sealed).to_string(),
        Format::Csv => table::row(record, sealed),
        Format::Cef => cef::format_event(record, sealed),
        Format::Ocsf => ocsf::event(record, sealed).to_string(),
    }
}

/// Records as lines of a file.
pub fn format_records(
    format: Format,
    records: Vec<Record>,
    sealed: LogIndex,
    pseudonyms: Option<&Pseudonyms>,
) -> String {
    let terminated_line = |record| match pseudonyms {
        Some(pseudonyms) => format_record(format, &pseudonyms.apply(record), sealed) + "\n",
        None => format_record(format, &record, sealed) + "\n",
    };
    records.into_iter().map(terminated_line).collect()
}
