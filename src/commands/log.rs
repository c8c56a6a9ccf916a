//! `palisade log`: reads a host's log and chapters without a lock and without writing, on a live
//! directory or on a copy.

use std::fmt;
use std::path::Path;

use anyhow::Context;
use api_types::cluster::{Entry, EntryEvent};
use clap::{Args, Subcommand, ValueEnum};
use cli::host::Files;
use cli::{Failure, Format, output, when};
use log_format::disk::StdDisk;
use log_format::envelope::Envelope;
use log_format::event::Class;
use log_format::ids::LogIndex;
use log_format::readers::Audience;
use log_format::render;
use log_format::seal::hex;
use log_format::time::Timestamp;
use log_format::verify::{self, LogView, Report};
use log_format::wal::LogEntry;
use node::witness;
use palisade::audit::{self, ExportOptions};
use projections::audit::EntryFilter;
use projections::audit::subjects::WantedSubject;
use projections::model::ReadModels;
use serde::Serialize;

#[derive(Subcommand)]
pub(super) enum Command {
    /// Print log entries with their events
    Dump(Dump),
    /// Check the whole log and the saved states for damage
    Verify(LogArguments),
    /// Show the size of the log and its members
    Stats(LogArguments),
    /// Export the sealed events of one class, with proof
    ///
    /// `palisade audit verify` verifies the export.
    Export(Export),
}

#[derive(Args)]
pub(super) struct LogArguments {
    #[command(flatten)]
    files: Files,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
}

#[derive(Args)]
pub(super) struct Dump {
    #[command(flatten)]
    which: LogArguments,
    /// First log index
    #[arg(long, value_name = "N", default_value_t = 1)]
    from: u64,
    /// Last entry: a log index, or a time such as yesterday, 2h (ago) or 2026-01-02T03:04:05Z
    #[arg(long, value_name = "N|TIME", value_parser = parse_until)]
    until: Option<Until>,
    /// Only entries about this subject: an address, server:NAME, customer:NAME, host:NUMBER,
    /// user:EMAIL or task:ID
    #[arg(long, value_name = "SUBJECT", value_parser = parse_subject)]
    of: Option<WantedSubject>,
}

fn parse_subject(text: &str) -> Result<WantedSubject, &'static str> {
    WantedSubject::parse(text)
        .ok_or("not an address, or a kind and a name such as server:pbx1 or host:2")
}

#[derive(Args)]
pub(super) struct Export {
    #[command(flatten)]
    files: Files,
    /// Class of the events
    #[arg(long, value_enum)]
    class: ClassName,
    #[command(flatten)]
    range: Range,
}

/// The chapters of an export. It has whole chapters, because each is proven as a whole.
#[derive(Args)]
struct Range {
    /// Start with the chapter that contains this log index
    #[arg(long, value_name = "N", default_value_t = 1)]
    from: u64,
    /// End with the chapter that contains this log index, or the last one that began by a time such
    /// as 2026-01-02T03:04:05Z
    #[arg(long, value_name = "N|TIME", value_parser = parse_until)]
    until: Option<Until>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ClassName {
    /// Changes of settings, users, tokens and CAs; sign-ins; erasures and recoveries
    Audit,
    /// Blocks, unblocks and allowances with their authors; tasks; hosts; chapters
    Control,
    /// Attacks, automatic blocks and routine events, until they are erased
    Attack,
}

/// Where a dump ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Until {
    Index(LogIndex),
    Time(Timestamp),
}

/// Reads a log index, or the last instant of a time.
pub(super) fn parse_until(text: &str) -> Result<Until, String> {
    parse_position(text, when::parse_last_instant)
}

/// Reads a log index, or the first instant of a time.
pub(super) fn parse_since(text: &str) -> Result<Until, String> {
    parse_position(text, when::parse_first_instant)
}

fn parse_position(
    text: &str,
    parse_time: fn(&str) -> Result<Timestamp, String>,
) -> Result<Until, String> {
    if let Ok(index) = text.parse() {
        return Ok(Until::Index(LogIndex::new(index)));
    }
    parse_time(text)
        .map(Until::Time)
        .map_err(|reason| reason.replace("not a time", "not a log index or a time"))
}

impl fmt::Display for Until {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Index(index) => write!(f, "{index}"),
            Self::Time(time) => f.write_str(&when::format_with_nanoseconds(*time)),
        }
    }
}

impl Until {
    /// Whether the entry with this index and time is at or after this position.
    pub(super) fn is_reached(self, index: LogIndex, accepted_at: Timestamp) -> bool {
        match self {
            Self::Index(wanted) => wanted <= index,
            Self::Time(time) => time <= accepted_at,
        }
    }

    /// Whether this position lies before the entry, so that reading must stop.
    pub(super) fn is_before(self, entry: &LogEntry, envelope: Option<&Envelope>) -> bool {
        match self {
            Self::Index(index) => index < entry.index,
            Self::Time(time) => envelope.is_some_and(|envelope| time < envelope.accepted_at),
        }
    }
}

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Dump(arguments) => dump(arguments),
        Command::Verify(arguments) => verify(arguments),
        Command::Stats(arguments) => stats(arguments),
        Command::Export(arguments) => export(
            &arguments.files.data()?,
            arguments.class.class(),
            &arguments.range,
        ),
    }
}

fn verification_report(arguments: &LogArguments) -> Result<Report, Failure> {
    let data = arguments.files.data()?;
    Ok(verify::verify(&StdDisk, &data, &witness::is_signed)
        .with_context(|| format!("read the log in {}", data.display()))?)
}

fn verify(arguments: &LogArguments) -> Result<(), Failure> {
    let report = verification_report(arguments)?;
    let data = arguments.files.data()?;
    let log = LogView::open(&StdDisk, &data)
        .with_context(|| format!("read the log in {}", data.display()))?;
    let saved = node::state::verify(log.history(), log.hard_state().commit)
        .context("check the saved states")?;
    let saved_states = saved.states;
    let folded_states = saved.folded;
    let problems = Vec::from_iter(
        report
            .problems
            .iter()
            .map(ToString::to_string)
            .chain(saved.problems),
    );
    let sound = problems.is_empty();
    match arguments.format {
        Format::Json => output::print_document(&Verdict {
            numbers: numbers(&report),
            saved_states,
            folded_states,
            sound,
            problems,
        }),
        Format::Text => {
            for problem in &problems {
                println!("{problem}");
            }
            let verdict = if sound { "sound" } else { "NOT sound" };
            println!(
                "{verdict}: {} entries, {} events, {}",
                report.entries, report.events, report.identity
            );
            if let Some(seal) = report.seal {
                let Report {
                    chapters,
                    sealed,
                    witnessed,
                    erased,
                    ..
                } = &report;
                println!(
                    "{chapters} chapters up to entry {sealed}, {witnessed} signatures, {erased} events erased; newest seal {}",
                    hex(&seal)
                );
            }
            if saved_states != 0 {
                println!(
                    "{saved_states} saved states, {folded_states} of them compared with the fold of the log"
                );
            }
        }
    }
    if sound {
        Ok(())
    } else {
        Err(Failure::Failed(anyhow::anyhow!("the log is not sound")))
    }
}

fn stats(arguments: &LogArguments) -> Result<(), Failure> {
    let report = verification_report(arguments)?;
    match arguments.format {
        Format::Json => output::print_document(&numbers(&report)),
        Format::Text => {
            println!("{}", report.identity);
            println!(
                "entries   {} (up to {}; the log begins with {})",
                report.entries, report.last.index, report.first
            );
            println!("events    {}", report.events);
            println!("erased    {}", report.erased);
            println!(
                "chapters  {} (up to entry {})",
                report.chapters, report.sealed
            );
            println!("commit    {}", report.hard_state.commit);
            println!("term      {}", report.hard_state.term);
            println!(
                "files     {}, batches {}, {} bytes",
                report.files, report.batches, report.bytes
            );
            println!(
                "voters    {:?}",
                report
                    .conf_state
                    .voters
                    .iter()
                    .map(|host| host.get())
                    .collect::<Vec<_>>()
            );
            println!(
                "learners  {:?}",
                report
                    .conf_state
                    .learners
                    .iter()
                    .map(|host| host.get())
                    .collect::<Vec<_>>()
            );
        }
    }
    Ok(())
}

/// The result of `stats` as JSON.
#[derive(Serialize)]
struct Numbers {
    cluster: String,
    host: u64,
    incarnation: u32,
    files: u64,
    batches: u64,
    bytes: u64,
    entries: u64,
    events: u64,
    chapters: u64,
    sealed_index: u64,
    seal: Option<String>,
    witnessed: u64,
    erased: u64,
    first_index: u64,
    last_index: u64,
    last_term: u64,
    term: u64,
    commit: u64,
}

/// The result of `verify` as JSON.
#[derive(Serialize)]
struct Verdict {
    #[serde(flatten)]
    numbers: Numbers,
    saved_states: u64,
    folded_states: u64,
    sound: bool,
    problems: Vec<String>,
}

fn numbers(report: &Report) -> Numbers {
    Numbers {
        cluster: report.identity.cluster.to_string(),
        host: report.identity.host.get(),
        incarnation: report.identity.incarnation.get(),
        files: report.files,
        batches: report.batches,
        bytes: report.bytes,
        entries: report.entries,
        events: report.events,
        chapters: report.chapters,
        sealed_index: report.sealed.get(),
        seal: report.seal.map(|seal| hex(&seal)),
        witnessed: report.witnessed,
        erased: report.erased,
        first_index: report.first.get(),
        last_index: report.last.index.get(),
        last_term: report.last.term.get(),
        term: report.hard_state.term.get(),
        commit: report.hard_state.commit.get(),
    }
}

fn dump(arguments: &Dump) -> Result<(), Failure> {
    let data = &arguments.which.files.data()?;
    let view = LogView::open(&StdDisk, data)
        .with_context(|| format!("read the log in {}", data.display()))?;
    let filter = EntryFilter {
        of: arguments.of.clone(),
        ..EntryFilter::default()
    };
    let views = ReadModels::default();
    for entry in view.entries(LogIndex::new(arguments.from.max(1))) {
        let entry = entry.context("read an entry")?;
        let mut envelope =
            verify::decode(&entry).with_context(|| format!("decode entry {}", entry.index))?;
        if arguments
            .until
            .is_some_and(|until| until.is_before(&entry, envelope.as_ref()))
        {
            break;
        }
        if filter.of.is_some()
            && !envelope
                .as_ref()
                .is_some_and(|envelope| filter.matches(envelope))
        {
            continue;
        }
        if let Some(envelope) = &mut envelope {
            Audience::Administrator.hide(envelope);
        }
        let lines = || match &envelope {
            Some(envelope) if !envelope.events.is_empty() => {
                render::event_lines(entry.index, envelope)
            }
            Some(_) | None => render::entry_lines(&entry),
        };
        match arguments.which.format {
            Format::Text => {
                for line in &lines() {
                    println!("{line}");
                }
            }
            Format::Json => output::print_item(&to_dumped_entry(&entry, envelope.as_ref(), &views)),
        }
    }
    Ok(())
}

fn export(data: &Path, class: Class, range: &Range) -> Result<(), Failure> {
    let view = LogView::open(&StdDisk, data)
        .with_context(|| format!("read the log in {}", data.display()))?;
    let seals = view.history().seals().map_err(anyhow::Error::from)?;
    let until = match range.until {
        None => seals
            .last()
            .map_or(LogIndex::default(), |seal| seal.last.index),
        Some(Until::Index(index)) => index,
        Some(Until::Time(time)) => {
            let last_begun_seal = seals.iter().rfind(|seal| seal.first_accepted <= time);
            last_begun_seal.map_or(LogIndex::default(), |seal| seal.last.index)
        }
    };
    let options = ExportOptions {
        class,
        from: LogIndex::new(range.from.max(1)),
        until,
    };
    let mut out = std::io::BufWriter::new(output::Lines);
    let exported = audit::export(&StdDisk, data, options, &mut out)?;
    if exported.chapters == 0 {
        eprintln!("the log has no sealed chapter yet, so the export is empty");
    } else if exported.sealed < view.history().wal().last().index {
        eprintln!(
            "entries after {} are not sealed yet and are missing from the export",
            exported.sealed
        );
    }
    Ok(())
}

impl ClassName {
    fn class(self) -> Class {
        match self {
            Self::Audit => Class::Audit,
            Self::Control => Class::Control,
            Self::Attack => Class::Attack,
        }
    }
}

/// An entry of `dump` as JSON.
#[derive(Serialize)]
struct DumpedEntry {
    index: u64,
    term: u64,
    #[serde(flatten)]
    command: Option<DumpedCommand>,
}

/// What `/log` has of an entry, as far as the log alone says it, and its origin's sequence number.
#[derive(Serialize)]
struct DumpedCommand {
    origin_sequence: u64,
    at: api_types::Time,
    command: String,
    host: api_types::cluster::HostName,
    by: Option<String>,
    events: Vec<DumpedEvent>,
}

#[derive(Serialize)]
struct DumpedEvent {
    #[serde(flatten)]
    event: EntryEvent,
    skewed: bool,
    text: String,
}

fn to_dumped_entry(
    entry: &LogEntry,
    envelope: Option<&Envelope>,
    views: &ReadModels,
) -> DumpedEntry {
    let command = envelope.map(|envelope| {
        let Entry {
            at,
            command,
            host,
            by,
            events,
            ..
        } = api::entry(entry.index, envelope, views);
        let events = events
            .into_iter()
            .zip(&envelope.events)
            .map(|(event, recorded)| DumpedEvent {
                event,
                skewed: recorded.is_skewed(envelope.accepted_at),
                text: render::event_text(&recorded.event),
            });
        DumpedCommand {
            origin_sequence: envelope.origin.sequence.get(),
            at,
            command,
            host,
            by,
            events: events.collect(),
        }
    });
    DumpedEntry {
        index: entry.index.get(),
        term: entry.term.get(),
        command,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dump_ends_at_an_entry_or_at_a_time() {
        assert_eq!(parse_until("17"), Ok(Until::Index(LogIndex::new(17))));
        let time = Timestamp::parse("2026-01-02T03:04:05Z").unwrap();
        assert_eq!(parse_until("2026-01-02T03:04:05Z"), Ok(Until::Time(time)));
        assert!(
            parse_until("soon")
                .unwrap_err()
                .contains("not a log index or a time")
        );
    }
}
