//! Writes an export of the audit log, in either format.

use std::io::Write;
use std::path::Path;

use anyhow::Context;
use log_format::chapter::{ChapterReader, Split};
use log_format::disk::Disk;
use log_format::event::Class;
use log_format::ids::LogIndex;
use log_format::merkle::Subtree;
use log_format::readers::Audience;
use log_format::seal::{Seal, hex};
use log_format::verify::LogView;
use projections::audit::{Log, Query, Record, SettingHistory, Span};

use super::line::{
    EventLine, ExportOptions, Line, LineDigest, ONE_CLASS, WITH_RECORDS, class_name,
};
use super::stored::{EventFilter, StoredLog};
use super::summary::LogSummary;

/// The totals of an export.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Exported {
    /// The number of seals in the file.
    pub chapters: u64,
    pub events: u64,
    /// The last entry that a seal covers.
    pub sealed: LogIndex,
}

/// Writes the sealed events of one class in a host's data directory.
pub fn export<D: Disk + Clone>(
    disk: &D,
    data: &Path,
    options: ExportOptions,
    out: &mut impl Write,
) -> anyhow::Result<Exported> {
    let view =
        LogView::open(disk, data).with_context(|| format!("read the log in {}", data.display()))?;
    let log = StoredLog::written(disk, data, &view)?;
    let summary = LogSummary::of(&log)?;
    let mut file = ExportWriter::new(&log, &summary, options, Audience::Administrator, out);
    file.write_chapters(ONE_CLASS, |file, seal| {
        file.write_class_events(ChapterReader::open(disk, data, seal)?)
    })?;
    file.finish()
}

/// Writes the audit log with its proof: the chapters that overlap the query's entries and times,
/// and the entries that are not sealed yet.
pub fn export_with_proof<D: Disk>(
    log: &StoredLog<'_, D>,
    summary: &LogSummary,
    query: &Query,
    out: &mut impl Write,
) -> anyhow::Result<Exported> {
    let options = entry_range(log, query);
    let mut file = ExportWriter::new(log, summary, options, query.filter.audience, out);
    let mut values = options.first_values();
    file.write_chapters(WITH_RECORDS, |file, seal| {
        file.write_records(&Span::of(seal), &mut values)
    })?;
    let sealed = file.totals.sealed;
    file.write_line(&Line::Unsealed {
        after: sealed.get(),
        committed: log.committed.get(),
        upto: log.last().get(),
    })?;
    for span in Span::covering(log, options.from.max(sealed.next()), options.until) {
        file.write_records(&span, &mut values)?;
    }
    let key = log.load_witness_key().filter(|key| {
        summary
            .keys
            .values()
            .any(|announced| *announced == key.public())
    });
    let hash = file.digest.hash();
    let (key, signature) = key
        .map(|key| (hex(&key.public()), hex(&key.sign(&hash))))
        .unzip();
    file.write_line(&Line::Digest {
        sha256: hex(&hash),
        key,
        signature,
    })?;
    file.finish()
}

/// Converts a query's times to a range of entries, rounded to whole chapters.
fn entry_range(log: &impl Log, query: &Query) -> ExportOptions {
    let last_index_of = |seal: Option<&Seal>| seal.map(|seal| seal.last.index).unwrap_or_default();
    let seals = log.seals().iter();
    let last_before_range = last_index_of(
        seals
            .clone()
            .take_while(|seal| seal.last_accepted < query.filter.since)
            .last(),
    );
    // The records of a lost cluster are stored in the entries before the recovery.
    let until = match query
        .filter
        .until
        .map(|time| time.max(query.filter.recovered_at))
    {
        Some(time) if seals.clone().any(|seal| time <= seal.last_accepted) => {
            last_index_of(seals.take_while(|seal| seal.first_accepted <= time).last())
        }
        Some(_) | None => log.last(),
    };
    ExportOptions {
        class: Class::Audit,
        from: query.from.max(last_before_range.next()),
        until: query.upto.min(until),
    }
}

struct ExportWriter<'a, D: Disk, W> {
    log: &'a StoredLog<'a, D>,
    summary: &'a LogSummary,
    options: ExportOptions,
    audience: Audience,
    out: W,
    digest: LineDigest,
    totals: Exported,
}

impl<'a, D: Disk, W: Write> ExportWriter<'a, D, W> {
    fn new(
        log: &'a StoredLog<'a, D>,
        summary: &'a LogSummary,
        wanted: ExportOptions,
        audience: Audience,
        out: W,
    ) -> Self {
        Self {
            log,
            summary,
            options: wanted,
            audience,
            out,
            digest: LineDigest::new(),
            totals: Exported::default(),
        }
    }

    /// Writes the first line and all seals; `fill` writes the contents of a wanted chapter.
    fn write_chapters(
        &mut self,
        format: u32,
        mut fill: impl FnMut(&mut Self, &Seal) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let Self {
            log,
            summary,
            options: wanted,
            ..
        } = *self;
        let cluster = log.cluster.to_string();
        let class = class_name(wanted.class).to_owned();
        self.write_line(&Line::Export {
            format,
            cluster,
            class,
            from: wanted.from.get(),
            until: wanted.until.get(),
        })?;
        for seal in log.seals() {
            let chapter = seal.chapter.get();
            let bytes = hex(&seal.encode());
            self.write_line(&Line::Seal {
                chapter,
                hash: hex(&seal.hash()),
                bytes,
            })?;
            self.totals.chapters += 1;
            self.totals.sealed = seal.last.index;
            if wanted.overlaps_chapter(seal) {
                fill(self, seal)?;
            }
            summary
                .witnesses
                .get(&seal.chapter)
                .into_iter()
                .flatten()
                .try_for_each(|line| self.write_line(line))?;
        }
        Ok(())
    }

    /// Writes a chapter's events of the wanted class. Control events that expire are sealed with
    /// the attacks, and are listed without proof.
    fn write_class_events(&mut self, mut reader: ChapterReader<D>) -> anyhow::Result<()> {
        let class = self.options.class;
        while let Some(split) = reader.next_split()? {
            let events = Split::events(&split.record).unwrap_or_default();
            let lines = EventLine::of_entry(&split, self.audience, |event| {
                let is_of_kind = event.kind().is_some_and(|kind| kind.class() == class);
                event.class == class || (is_of_kind && class == Class::Control)
            })?;
            for (event, line) in events.iter().zip(lines) {
                match (line, event.class == class) {
                    (Some(line), true) => self.write_event(line)?,
                    (None, true) if class.is_erasable() => {
                        return self.write_line(&Line::Erased {
                            chapter: reader.seal().chapter.get(),
                        });
                    }
                    (None, true) => self.write_expired(split.subtree_at(event.ordinal))?,
                    (Some(line), false) => self.write_event(line.into_unproven())?,
                    (None, false) => {}
                }
            }
        }
        Ok(())
    }

    /// Writes a span's events. Each entry's audit record follows its events.
    fn write_records(
        &mut self,
        span: &Span<'_>,
        values: &mut SettingHistory,
    ) -> anyhow::Result<()> {
        let log = self.log;
        log.for_each_entry(
            span,
            EventFilter::Permanent,
            |split, (index, mut envelope)| {
                let lines = EventLine::of_entry(split, self.audience, |_| true)?;
                for (event, line) in Split::events(&split.record).iter().flatten().zip(lines) {
                    match line {
                        Some(line) => self.write_event(line)?,
                        None => self.write_expired(split.subtree_at(event.ordinal))?,
                    }
                }
                self.audience.hide(&mut envelope);
                values.record_entry(index, &envelope);
                let record = Record::of(index, &envelope, values, &self.summary.hosts);
                record.map_or(Ok(()), |record| {
                    self.write_line(&Line::record(&record, self.totals.sealed))
                })
            },
        )
    }

    /// Writes the hash that replaces a run of erased events of class `Control`, at the start of
    /// that run.
    fn write_expired(&mut self, subtree: Option<Subtree>) -> anyhow::Result<()> {
        subtree.map_or(Ok(()), |Subtree { height, root }| {
            self.write_line(&Line::Expired {
                height,
                root: hex(&root),
            })
        })
    }

    fn write_event(&mut self, mut line: EventLine) -> anyhow::Result<()> {
        line.sealed = line
            .sealed
            .or((self.totals.sealed.get() < line.index).then_some(false));
        self.totals.events += 1;
        self.write_line(&Line::Event(Box::new(line)))
    }

    fn write_line(&mut self, line: &Line) -> anyhow::Result<()> {
        let text = serde_json::to_string(line)?;
        self.digest.push(&text);
        Ok(writeln!(self.out, "{text}")?)
    }

    fn finish(mut self) -> anyhow::Result<Exported> {
        let Exported {
            chapters, events, ..
        } = self.totals;
        self.write_line(&Line::End { chapters, events })?;
        self.out.flush()?;
        Ok(self.totals)
    }
}
