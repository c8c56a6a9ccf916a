//! Inspects a log and its chapters without a lock and without writing: for `palisade log verify`,
//! `stats` and `dump`, on a live directory or on a copy.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, RwLock};

use thiserror::Error;

use crate::chapter::{self, ChapterError};
use crate::disk::{Access, Disk};
use crate::envelope::{Envelope, EnvelopeError};
use crate::event::{AccountEvent, ChapterEvent, Event, HostEvent, MembershipEvent};
use crate::history::History;
use crate::ids::{ChapterNumber, ClusterId, HostId, LogIndex};
use crate::merkle::Hash;
use crate::recover::{Damage, Ending, RecoverError};
use crate::seal::Seal;
use crate::wal::{
    self, ConfState, Entries, EntryKind, HardState, LogEntry, LogPosition, ReadError, Stray,
    WalIdentity, WalReader,
};

/// How often a log with problems or a torn end is read. On a live directory a batch may be half
/// written or a file retired meanwhile; real damage is still there the next time.
const ATTEMPTS: u32 = 3;
/// Maximum problems in a report; the rest is only counted.
const MAX_PROBLEMS: usize = 100;

/// A log as found on disk.
pub struct LogView<D: Disk> {
    identity: WalIdentity,
    hard_state: HardState,
    conf_state: ConfState,
    ending: Ending,
    files: u64,
    batches: u64,
    bytes: u64,
    strays: Vec<Stray>,
    /// Chapters that were marked as erased before the log was read.
    erased: BTreeSet<ChapterNumber>,
    history: History<D>,
    disk: Arc<D>,
    data: PathBuf,
}

/// Checks a host's signature of a seal: key, hash, signature (Ed25519, RFC 8032).
pub type CheckSignature<'a> = &'a dyn Fn(&[u8; 32], &Hash, &[u8]) -> bool;

/// The contents of a log and its problems.
#[derive(Debug)]
pub struct Report {
    /// The log's owner.
    pub identity: WalIdentity,
    /// Files of this log.
    pub files: u64,
    /// Whole batches.
    pub batches: u64,
    /// Bytes of whole batches and file headers.
    pub bytes: u64,
    pub chapters: u64,
    /// The last entry that is in a chapter; zero if none is.
    pub sealed: LogIndex,
    /// The newest seal's hash. Keep a copy elsewhere to prove later that nothing before it was
    /// changed.
    pub seal: Option<Hash>,
    /// Signatures of seals that were checked.
    pub witnessed: u64,
    /// Entries in chapters and in the write-ahead log, without replaced ones.
    pub entries: u64,
    /// The number of events in those entries.
    pub events: u64,
    /// Events whose payloads are erased.
    pub erased: u64,
    /// The first entry that the write-ahead log holds, or will hold.
    pub first: LogIndex,
    /// The last entry.
    pub last: LogPosition,
    /// Term, vote and commit index.
    pub hard_state: HardState,
    pub conf_state: ConfState,
    /// How the log ends.
    pub ended: Ending,
    /// Problems, at most a hundred.
    pub problems: Vec<Problem>,
    /// The number of problems beyond those in `problems`.
    pub more_problems: u64,
}

/// A problem of a log. A torn tail does not count, because it was never acknowledged.
#[derive(Debug, Error)]
pub enum Problem {
    /// Acknowledged data is damaged.
    #[error("corrupt: {0}")]
    Corrupt(Box<Damage>),
    /// The last batch is damaged and was probably acknowledged.
    #[error("suspect: {0}")]
    Suspect(Box<Damage>),
    /// Bytes that must be zero are not. Nothing is lost, and the next start zeroes them.
    #[error("stray bytes: {0}")]
    Stray(Stray),
    /// An entry does not decode: a host stops there.
    #[error("entry {index} does not decode: {}", error_chain(source))]
    Undecodable {
        index: LogIndex,
        #[source]
        source: EnvelopeError,
    },
    /// A chapter is damaged.
    #[error("{}", error_chain(.0))]
    Chapter(Box<ChapterError>),
    /// Entries are neither in a chapter nor in the log.
    #[error("the entries from {from} on are in no chapter, and the log begins with {first}")]
    Gap {
        /// The first missing entry.
        from: LogIndex,
        /// The first entry that the log still has.
        first: LogIndex,
    },
    /// A chapter differs from the seal in the log.
    #[error("chapter {chapter} here differs from its seal in the log")]
    Differs { chapter: ChapterNumber },
    /// The cluster changes without an order in the log.
    #[error(
        "from chapter {chapter} on the chapters belong to another cluster than before, {cluster}, and the log has no order for that"
    )]
    Foreign {
        /// The first chapter of the other cluster.
        chapter: ChapterNumber,
        /// The previous cluster.
        cluster: ClusterId,
    },
    /// Attack data is missing without an order to erase it.
    #[error(
        "the attack data of chapter {chapter} is marked as erased, and the log has no order for that"
    )]
    ErasedUnordered { chapter: ChapterNumber },
    /// Attack data is present that should have been erased.
    #[error(
        "the attack data of chapter {chapter} should have been erased; the next start erases it"
    )]
    NotErased { chapter: ChapterNumber },
    /// A signature is wrong.
    #[error(
        "host {host} did not sign the seal of chapter {chapter} with the key that it announced"
    )]
    Witness {
        chapter: ChapterNumber,
        host: HostId,
    },
    /// Entries from this one on could not be read.
    #[error("entry {index} cannot be read: {}", error_chain(source))]
    Unreadable {
        /// The first unreadable entry.
        index: LogIndex,
        #[source]
        source: ReadError,
    },
}

impl Report {
    /// Whether nothing is wrong.
    pub fn is_sound(&self) -> bool {
        self.problems.is_empty()
    }

    fn add_problem(&mut self, problem: Problem) {
        if self.problems.len() < MAX_PROBLEMS {
            self.problems.push(problem);
        } else {
            self.more_problems += 1;
        }
    }

    fn count_entry(&mut self, entry: &LogEntry) -> Option<Envelope> {
        self.entries += 1;
        match decode(entry) {
            Ok(envelope) => {
                let events = envelope.iter().flat_map(|envelope| &envelope.events);
                for recorded in events {
                    self.events += 1;
                    self.erased += u64::from(matches!(recorded.event, Event::Erased(_)));
                }
                envelope
            }
            Err(source) => {
                self.add_problem(Problem::Undecodable {
                    index: entry.index,
                    source,
                });
                None
            }
        }
    }
}

/// What the log states about its chapters, to compare with the files.
struct ExpectedChapters<'a> {
    seals: BTreeMap<ChapterNumber, Hash>,
    /// Clusters that were forced to continue as another.
    forced: BTreeSet<ClusterId>,
    keys: BTreeMap<HostId, [u8; 32]>,
    /// The last chapter with an order to erase it.
    erased: ChapterNumber,
    /// The last chapter with a committed order to erase it. Only such an order must have been
    /// carried out.
    due: ChapterNumber,
    /// Whether that order covers what earlier versions wrote.
    erases_old: bool,
    check: CheckSignature<'a>,
}

impl ExpectedChapters<'_> {
    /// Compares an event with the chapters. A chapter that is not sealed here yet has nothing to
    /// compare.
    fn compare(&mut self, event: &Event, report: &mut Report) {
        match event {
            Event::Host(HostEvent::KeyAnnounced(announced)) => {
                self.keys.insert(announced.host, announced.key);
            }
            Event::Membership(MembershipEvent::ClusterForced(forced)) => {
                self.forced.insert(forced.previous);
            }
            Event::Chapter(ChapterEvent::Sealed(sealed)) => {
                let chapter = sealed.chapter;
                if self
                    .seals
                    .get(&chapter)
                    .is_some_and(|local_hash| *local_hash != sealed.seal)
                {
                    report.add_problem(Problem::Differs { chapter });
                }
            }
            Event::Chapter(ChapterEvent::Witnessed(witnessed)) => {
                let chapter = witnessed.chapter;
                let host = witnessed.host;
                let Some(seal) = self.seals.get(&chapter) else {
                    return;
                };
                let key = self.keys.get(&host);
                if key.is_some_and(|key| (self.check)(key, seal, &witnessed.signature)) {
                    report.witnessed += 1;
                } else {
                    report.add_problem(Problem::Witness { chapter, host });
                }
            }
            Event::Chapter(ChapterEvent::Erased(cut)) => self.erased = self.erased.max(cut.chapter),
            Event::Account(event) => {
                self.erases_old |= matches!(**event, AccountEvent::OldEventsExpire(_))
            }
            Event::Host(_)
            | Event::Chapter(_)
            | Event::Attack(_)
            | Event::Denylist(_)
            | Event::Settings(_)
            | Event::Membership(_)
            | Event::Access(_)
            | Event::Feed(_)
            | Event::License(_)
            | Event::Compute(_)
            | Event::Mail(_)
            | Event::Erased(_) => {}
        }
    }
}

/// Reads everything and reports. On a live directory files are retired, reused and erased
/// meanwhile, so problems are confirmed by reading again.
pub fn verify<D: Disk + Clone>(
    disk: &D,
    data: &Path,
    check: CheckSignature<'_>,
) -> Result<Report, RecoverError> {
    let read = || LogView::open(disk, data).map(|view| view.report(check));
    for _ in 1..ATTEMPTS {
        if let Ok(report) = read()
            && report.is_sound()
        {
            return Ok(report);
        }
    }
    read()
}

/// The envelope in an entry; `None` if the entry is Raft's own.
pub fn decode(entry: &LogEntry) -> Result<Option<Envelope>, EnvelopeError> {
    match entry.kind {
        EntryKind::Normal if !entry.data.is_empty() => Envelope::decode(&entry.data).map(Some),
        EntryKind::Normal | EntryKind::ConfChange | EntryKind::ConfChangeV2 => Ok(None),
    }
}

impl<D: Disk + Clone> LogView<D> {
    /// Finds the log's batches in a data directory.
    pub fn open(disk: &D, data: &Path) -> Result<Self, RecoverError> {
        let directory = wal::wal_directory(data);
        // The order to erase is in the log before anything is erased, so the sidecars are read
        // first.
        let erased = erased_chapters(disk, data);
        let walk = Self::walk_with_retries(disk, &directory)?;
        let disk = Arc::new(disk.clone());
        let reader = WalReader::new(Arc::new(RwLock::new(walk.index)));
        Ok(Self {
            identity: walk.identity,
            hard_state: walk.hard_state,
            conf_state: walk.conf_state,
            ending: walk.ending,
            files: walk.files,
            batches: walk.batches,
            bytes: walk.bytes,
            strays: walk.strays.into_iter().map(|(_, stray)| stray).collect(),
            erased,
            history: History::new(Arc::clone(&disk), data, reader),
            disk,
            data: data.to_owned(),
        })
    }

    fn walk_with_retries(disk: &D, directory: &Path) -> Result<wal::Walk<D::File>, RecoverError> {
        for _ in 1..ATTEMPTS {
            match wal::walk(disk, directory, Access::Read) {
                Ok(walk) if walk.ending == Ending::Clean => return Ok(walk),
                Ok(_) => {}
                Err(RecoverError::Disk(error)) if error.is_missing() => {}
                Err(error) => return Err(error),
            }
        }
        wal::walk(disk, directory, Access::Read)
    }

    /// The log's owner.
    pub fn identity(&self) -> WalIdentity {
        self.identity
    }

    /// Term, vote and commit index; entries above the commit index may still be replaced.
    pub fn hard_state(&self) -> HardState {
        self.hard_state
    }

    /// The members, as of the last sound batch.
    pub fn conf_state(&self) -> &ConfState {
        &self.conf_state
    }

    /// How the log ends; entries before that place are sound.
    pub fn ending(&self) -> &Ending {
        &self.ending
    }

    /// Reads the entries, those in chapters included.
    pub fn history(&self) -> &History<D> {
        &self.history
    }

    /// The entries from an index on, without replaced ones.
    pub fn entries(&self, from: LogIndex) -> Entries<&History<D>> {
        self.history.iter(
            from.max(LogIndex::new(1)),
            self.history.wal().last().index.next(),
        )
    }

    /// Reads and decodes all entries, and compares chapters with their seals and seals with their
    /// signatures.
    pub fn report(&self, check: CheckSignature<'_>) -> Report {
        let mut report = self.empty_report();
        match &self.ending {
            Ending::Clean | Ending::Torn(_) => {}
            Ending::Corrupt(damage) => report.add_problem(Problem::Corrupt(damage.clone())),
            Ending::Suspect(damage) => report.add_problem(Problem::Suspect(damage.clone())),
        }
        for stray in self.strays.iter() {
            report.add_problem(Problem::Stray(stray.clone()));
        }
        let (seals, pruned) = self.verify_chapters(&mut report);
        let mut next_index = LogIndex::new(1);
        if seals
            .last()
            .map_or(LogIndex::default(), |seal| seal.last.index)
            .next()
            < report.first
        {
            let from = report.sealed.next();
            next_index = report.first;
            report.add_problem(Problem::Gap {
                from,
                first: next_index,
            });
        }
        let forced_cluster_starts = self.forced_cluster_starts(&seals);
        let seals = seals
            .iter()
            .map(|seal| (seal.chapter, seal.hash()))
            .collect();
        let mut expected = ExpectedChapters {
            seals,
            forced: BTreeSet::new(),
            keys: BTreeMap::new(),
            erased: ChapterNumber::default(),
            due: ChapterNumber::default(),
            erases_old: false,
            check,
        };
        for entry in self.entries(next_index) {
            match entry {
                Ok(entry) => {
                    next_index = entry.index.next();
                    let envelope = report.count_entry(&entry);
                    let events = envelope.iter().flat_map(|envelope| &envelope.events);
                    for recorded in events {
                        expected.compare(&recorded.event, &mut report);
                    }
                    if entry.index <= self.hard_state.commit.max(report.sealed) {
                        expected.due = expected.erased;
                    }
                }
                Err(source) => report.add_problem(Problem::Unreadable {
                    index: next_index,
                    source,
                }),
            }
        }
        self.compare_erasures(&expected, &mut report);
        for chapter in pruned
            .into_iter()
            .filter(|number| !expected.erases_old || expected.erased < *number)
        {
            report.add_problem(Problem::ErasedUnordered { chapter });
        }
        for (chapter, cluster) in forced_cluster_starts
            .into_iter()
            .filter(|(_, previous_cluster)| !expected.forced.contains(previous_cluster))
        {
            report.add_problem(Problem::Foreign { chapter, cluster });
        }
        report
    }

    /// Compares the erased chapters with the log. Only the log proves an order to erase; a
    /// chapter's sidecar is this host's own.
    fn compare_erasures(&self, expected: &ExpectedChapters<'_>, report: &mut Report) {
        for chapter in self
            .erased
            .iter()
            .copied()
            .filter(|chapter| expected.erased < *chapter)
        {
            report.add_problem(Problem::ErasedUnordered { chapter });
        }
        let chapters_to_erase = expected
            .seals
            .keys()
            .copied()
            .take_while(|chapter| *chapter <= expected.due);
        for chapter in chapters_to_erase {
            if !chapter::is_noted_erased(&*self.disk, &self.data, chapter) {
                report.add_problem(Problem::NotErased { chapter });
            }
        }
    }

    /// The first chapters of forced clusters, each with the previous cluster.
    fn forced_cluster_starts(&self, seals: &[Seal]) -> Vec<(ChapterNumber, ClusterId)> {
        let this_cluster = self.identity.cluster;
        let clusters = seals.iter().map(|seal| (seal.chapter, seal.cluster));
        let next_chapter = seals.last().map(|seal| {
            (
                ChapterNumber::new(seal.chapter.get().saturating_add(1)),
                this_cluster,
            )
        });
        let clusters: Vec<_> = clusters.chain(next_chapter).collect();
        let cluster_change = |pair: &[(ChapterNumber, ClusterId)]| match pair {
            [(_, before), (chapter, after)] if before != after => Some((*chapter, *before)),
            _ => None,
        };
        clusters.windows(2).filter_map(cluster_change).collect()
    }

    fn empty_report(&self) -> Report {
        let reader = self.history.wal();
        Report {
            identity: self.identity,
            files: self.files,
            batches: self.batches,
            bytes: self.bytes,
            chapters: 0,
            sealed: LogIndex::default(),
            seal: None,
            witnessed: 0,
            entries: 0,
            events: 0,
            erased: 0,
            first: reader.first_index(),
            last: reader.last(),
            hard_state: self.hard_state,
            conf_state: self.conf_state.clone(),
            ended: self.ending.clone(),
            problems: Vec::new(),
            more_problems: 0,
        }
    }

    /// The seals of all chapters up to the first unusable one, and those that lack old events.
    fn verify_chapters(&self, report: &mut Report) -> (Vec<Seal>, Vec<ChapterNumber>) {
        let mut seals = Vec::<Seal>::new();
        let mut pruned = Vec::new();
        loop {
            match chapter::next_seal(&*self.disk, &self.data, seals.last()) {
                Ok(Some(seal)) => {
                    match chapter::verify(&*self.disk, &self.data, &seal) {
                        Ok(checked) if checked.is_pruned => pruned.push(seal.chapter),
                        Ok(_) => {}
                        Err(error) => report.add_problem(Problem::Chapter(Box::new(error))),
                    }
                    report.chapters += 1;
                    report.sealed = seal.last.index;
                    report.seal = Some(seal.hash());
                    seals.push(seal);
                }
                Ok(None) => return (seals, pruned),
                Err(error) => {
                    report.add_problem(Problem::Chapter(Box::new(error)));
                    return (seals, pruned);
                }
            }
        }
    }
}

/// The leading chapters that are marked as erased.
fn erased_chapters<D: Disk>(disk: &D, data: &Path) -> BTreeSet<ChapterNumber> {
    let chapters = (1..).map(ChapterNumber::new);
    let sealed = chapters
        .take_while(|chapter| matches!(chapter::read_seal(disk, data, *chapter), Ok(Some(_))));
    sealed
        .filter(|chapter| chapter::is_noted_erased(disk, data, *chapter))
        .collect()
}

/// An error with all its sources, on one line.
fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        text.push_str(": ");
        text.push_str(&error.to_string());
        source = error.source();
    }
    text
}
