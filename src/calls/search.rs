//! Finds calls and messages in the files of one telephone system. It scans the indexes, the newest
//! first, and unpacks only the blocks that it returns.

#![expect(clippy::disallowed_methods, reason = "this shell reads files")]

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};

use api_types::compute::{CallFilter, CallRecord, QualityPoint, QualitySeries, TracedMessage};
use log_format::event::CallRetention;
use log_format::time::Timestamp;
use memchr::{memchr, memmem, memrchr};
use serde::de::DeserializeOwned;

use crate::from_micros;
use crate::index::{self, KeyFilter};
use crate::store::{DAY_MICROS, Files, Folder, Kind, Losses, Store};

/// The maximum number of messages in a trace, and the maximum size of their texts in bytes.
const MAX_MESSAGES: usize = 1_000;
const MAX_TEXT_BYTES: usize = 2 << 20;
/// The maximum number of bytes of an unpacked block.
const MAX_BLOCK_BYTES: u64 = 64 << 20;
/// The maximum number of offices and trunks that are listed separately.
const MAX_PEERS: usize = 4_096;
/// The clock of the capture may be this far ahead of the one that names the segments.
const SLACK_MICROS: u64 = 60_000_000;

/// The start of a segment, and the offset and the length of one of its blocks.
type Block = (u64, u64, u64);

/// A snapshot of a folder's list of files. Searching them does not block the writer.
pub struct Search {
    files: Files,
    retention: CallRetention,
    now: Timestamp,
    /// Whether a file could not be read, so that results may be missing.
    pub has_met_damage: Cell<bool>,
}

impl Search {
    /// Starts a search. It finds nothing that is older than `retention` allows, even while a file
    /// still has it.
    pub fn new(store: &Store, folder: &Folder, retention: CallRetention, now: Timestamp) -> Self {
        Self {
            files: store.folders.get(folder).cloned().unwrap_or_default(),
            retention,
            now,
            has_met_damage: Cell::new(false),
        }
    }

    /// The records since this time that are missing although they should still be kept.
    pub fn losses(&self, since: u64) -> Losses {
        let losses = &self.files.losses;
        let if_relevant = |at, kind: Kind| {
            if at < self.retention_start(kind).max(since) {
                0
            } else {
                at
            }
        };
        Losses {
            calls_until: if_relevant(losses.calls_until, Kind::Summaries),
            messages_until: if_relevant(losses.messages_until, Kind::OfCalls),
            registrations_until: if_relevant(losses.registrations_until, Kind::OfAccounts),
            skipped_at: if_relevant(losses.skipped_at, Kind::Summaries),
            skipped: losses.skipped,
            gaps: losses
                .gaps
                .iter()
                .filter(|gap| if_relevant(gap.until, Kind::Summaries) != 0)
                .copied()
                .collect(),
        }
    }

    fn retention_start(&self, kind: Kind) -> u64 {
        kind.horizon(self.retention, self.now)
    }

    /// The segments that may have records since this time, the newest first.
    fn spans(&self, kind: Kind, since: u64) -> impl Iterator<Item = (u64, u64)> {
        self.files
            .segment_spans(kind)
            .map(|(start, end)| (start, end.saturating_add(SLACK_MICROS)))
            .take_while(move |(_, end)| since <= *end)
    }

    /// The result of a read, or the default if it fails. A segment may have been dropped meanwhile.
    fn or_record_damage<T: Default>(&self, read: io::Result<T>) -> T {
        let is_damaged = read
            .as_ref()
            .is_err_and(|error| error.kind() != io::ErrorKind::NotFound);
        self.has_met_damage
            .set(self.has_met_damage.get() || is_damaged);
        read.unwrap_or_default()
    }

    /// Calls `on_line` for each complete line of an index that contains `needle`, oldest first.
    fn scan_index(
        &self,
        kind: Kind,
        start: u64,
        needle: &str,
        mut on_line: impl FnMut(Block, &str),
    ) {
        let [path, _] = self.files.paths(kind, start);
        let index = self.or_record_damage(fs::read(path));
        let finder = memmem::Finder::new(needle);
        let mut rest = &index[..];
        while let Some((before, after)) = finder.find(rest).map(|found| rest.split_at(found))
            && let Some(end) = memchr(b'\n', after).map(|end| before.len() + end)
        {
            match rest
                .get(memrchr(b'\n', before).map_or(0, |last| last + 1)..end)
                .and_then(parse_index_line)
            {
                Some((offset, length, keys)) => on_line((start, offset, length), keys),
                None => self.has_met_damage.set(true),
            }
            rest = rest.get(end + 1..).unwrap_or_default();
        }
    }

    fn read_block<T: DeserializeOwned>(&self, kind: Kind, block: Block) -> Vec<T> {
        let (start, offset, length) = block;
        let [_, path] = self.files.paths(kind, start);
        self.or_record_damage(File::open(path).and_then(|mut file| {
            let mut json = Vec::new();
            file.seek(SeekFrom::Start(offset))?;
            zstd::Decoder::new(file.take(length))?
                .take(MAX_BLOCK_BYTES)
                .read_to_end(&mut json)?;
            Ok(serde_json::from_slice(&json)?)
        }))
    }

    /// The newest calls that match a filter, among the stored ones and the `open` ones.
    pub fn calls(&self, filter: &CallFilter, open: Vec<CallRecord>) -> Vec<CallRecord> {
        let began = filter
            .call
            .as_deref()
            .and_then(index::start_time_of)
            .unwrap_or(0);
        let since_micros = filter
            .since_micros
            .max(self.retention_start(Kind::Summaries))
            .max(began);
        let filter = CallFilter {
            since_micros,
            ..filter.clone()
        };
        let wanted = KeyFilter::new(&filter);
        let mut found = BTreeMap::<String, Block>::new();
        for (start, end) in self.spans(Kind::Summaries, since_micros) {
            let oldest = found.keys().next().and_then(|id| index::start_time_of(id));
            if filter.limit <= found.len() && oldest.is_none_or(|oldest| end < oldest) {
                break;
            }
            self.scan_index(Kind::Summaries, start, &wanted.needle(), |block, keys| {
                // A call's final record replaces its preliminary one.
                if let Some(id) = wanted.id_if_matching(keys) {
                    found
                        .entry(id.to_owned())
                        .and_modify(|entry| *entry = block.max(*entry))
                        .or_insert(block);
                }
                if filter.limit < found.len() {
                    found.pop_first();
                }
            });
        }
        let open = open.into_iter().filter(|call| {
            wanted
                .id_if_matching(&index::keys_of_call(call, true))
                .is_some()
        });
        let calls_by_id = BTreeMap::from_iter(
            self.records(&found)
                .chain(open)
                .map(|call| (call.id.clone(), call)),
        );
        calls_by_id.into_values().rev().take(filter.limit).collect()
    }

    /// The calls since this time that have a preliminary record but no final one.
    pub(crate) fn calls_without_final_record(&self, since: u64) -> Vec<CallRecord> {
        let mut found = BTreeMap::<String, Block>::new();
        for (start, _) in Vec::from_iter(self.spans(Kind::Summaries, since))
            .into_iter()
            .rev()
        {
            self.scan_index(Kind::Summaries, start, "", |block, keys| {
                match keys.split_once('\t') {
                    Some((id, _)) if index::is_final_record(keys) => _ = found.remove(id),
                    Some((id, _)) if Some(since - since % 1_000) <= index::start_time_of(id) => {
                        _ = found.insert(id.to_owned(), block)
                    }
                    _ => {}
                }
            });
        }
        self.records(&found).collect()
    }

    /// The calls with these ids, each from its block.
    fn records(&self, found: &BTreeMap<String, Block>) -> impl Iterator<Item = CallRecord> {
        BTreeSet::from_iter(found.values())
            .into_iter()
            .flat_map(move |block| {
                let calls = self.read_block(Kind::Summaries, *block).into_iter();
                calls.filter(move |call: &CallRecord| found.get(&call.id) == Some(block))
            })
    }

    /// The messages of a call after this time, and whether earlier ones were left out.
    pub fn messages_of_call(&self, call: &CallRecord, after: u64) -> (Vec<TracedMessage>, bool) {
        let began = index::start_time_of(&call.id).unwrap_or(0);
        let ids = BTreeSet::from_iter(call.legs.iter().map(|leg| &leg.call_id));
        let keys = Vec::from_iter(ids.iter().map(|id| index::dialog_key(id)));
        let after = after.max(began.saturating_sub(1));
        let until = began + u64::from(call.seconds) * 1_000_000 + DAY_MICROS / 4;
        self.messages(&[Kind::OfCalls], &keys, after, until, |message| {
            ids.contains(&message.call_id)
        })
    }

    /// The messages of an account after this time, and whether earlier ones were left out.
    pub fn messages_of_account(&self, account: &str, after: u64) -> (Vec<TracedMessage>, bool) {
        let kinds = [Kind::OfCalls, Kind::OfAccounts];
        self.messages(
            &kinds,
            &[format!("a{account}")],
            after,
            u64::MAX,
            |message| message.account == account,
        )
    }

    fn messages(
        &self,
        kinds: &[Kind],
        keys: &[String],
        after: u64,
        until: u64,
        is_wanted: impl Fn(&TracedMessage) -> bool,
    ) -> (Vec<TracedMessage>, bool) {
        let after = after.max(self.retention_start(Kind::OfCalls));
        let mut collected = Vec::new();
        for &kind in kinds {
            let blocks = self
                .spans(kind, after)
                .filter(|(start, _)| *start <= until)
                .flat_map(|(start, _)| {
                    let mut blocks = BTreeSet::new();
                    for key in keys {
                        self.scan_index(kind, start, &format!("\t{key}\t"), |block, keys| {
                            let newest = keys
                                .split('\t')
                                .next()
                                .and_then(|newest| newest.parse().ok());
                            if Some(after) < newest {
                                blocks.insert(block);
                            }
                        });
                    }
                    blocks.into_iter().rev()
                });
            let messages = blocks.flat_map(|block| {
                self.read_block::<TracedMessage>(kind, block)
                    .into_iter()
                    .rev()
            });
            collected.extend(
                messages
                    .filter(|message| after < message.micros && is_wanted(message))
                    .take(MAX_MESSAGES + 1),
            );
        }
        collected.sort_by_key(|message| std::cmp::Reverse(message.micros));
        let total_count = collected.len();
        let mut bytes = 0;
        collected.truncate(MAX_MESSAGES);
        collected.retain(|message| {
            bytes += message.text.len();
            bytes <= MAX_TEXT_BYTES
        });
        collected.reverse();
        let is_truncated = collected.len() < total_count;
        (collected, is_truncated)
    }

    /// The quality since a time, in steps of this many microseconds.
    pub fn quality(&self, since: u64, step: u64) -> Vec<QualitySeries> {
        let since = since.max(self.retention_start(Kind::Summaries));
        let mut peers = BTreeMap::<_, BTreeMap<u64, QualityPoint>>::new();
        for (start, _) in self.spans(Kind::Summaries, since) {
            self.scan_index(Kind::Summaries, start, "", |_, keys| {
                let mut keys = keys.split('\t');
                let Some(began) = keys
                    .next()
                    .and_then(index::start_time_of)
                    .filter(|began| since <= *began)
                else {
                    return;
                };
                for (side, address, point) in keys.filter_map(index::read_share) {
                    let peer = (side, address.to_owned());
                    if peers.len() < MAX_PEERS || peers.contains_key(&peer) {
                        peers
                            .entry(peer)
                            .or_default()
                            .entry(began - began % step.max(1))
                            .or_default()
                            .add(&point);
                    }
                }
            });
        }
        let timed = |(at, point)| QualityPoint {
            at: from_micros(at).into(),
            ..point
        };
        let series = peers
            .into_iter()
            .map(|((side, address), points)| QualitySeries {
                side,
                address,
                points: points.into_iter().map(timed).collect(),
            });
        let mut series = Vec::from_iter(series);
        QualitySeries::keep_worst(&mut series);
        series
    }
}

fn parse_index_line(line: &[u8]) -> Option<(u64, u64, &str)> {
    let (offset, rest) = std::str::from_utf8(line).ok()?.split_once(' ')?;
    let (length, keys) = rest.split_once(' ')?;
    Some((offset.parse().ok()?, length.parse().ok()?, keys))
}
