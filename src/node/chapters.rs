//! The log's chapters at this host. The leader cuts a chapter; every host seals it in the
//! background, compares its seal with the leader's and signs it. Then the log itself may begin
//! later, and old attack data is erased.
//!
//! ```text
//!  leader            every host                     background
//!  due ── cut ─────> Output::Seal ────────────────> chapters::seal
//!                    <───────── Input::Sealed ────────┘
//!  own seal ── ─────> the same as mine? ──no──> Halt(Diverged)
//!                      │ yes
//!                      ├──> WitnessSeal, through the outbox
//!                      └──> Output::Retire
//!  due ─────────────> Output::Count ───────────────> chapters::count
//!      roll up <────── Input::Counted ────────────────┘
//!      cut retention ──> Output::Erase, Output::Retire
//! ```
//!
//! Nothing here waits for an answer: the next step follows from the committed model and from the
//! seals on this host, and is checked again after every entry and every tick.

use std::path::Path;
use std::time::Duration;

use crate::panic_open::Switch;
use crate::seal::fetch::FetchOrder;
use consensus::core::{Input as CoreInput, SnapshotPoint};
use log_format::chapter::{self, ChapterError};
use log_format::disk::Disk;
use log_format::event::{
    Actor, AttackCount, ChapterEvent, ChapterSealed, Event, HostEvent, HostKeyAnnounced,
    HostSwitched, SealWitnessed,
};
use log_format::ids::{ChapterNumber, HostId, LogIndex};
use log_format::merkle::Hash;
use log_format::seal::Seal;
use log_format::time::Timestamp;
use log_format::wal::LogPosition;
use projections::cluster::chapters;
use projections::cluster::chapters::{ChapterLimits, LogStats};
use projections::model::{CommandBody, Model};

use super::{HaltReason, Node, Now, Output};
use crate::witness::{self, WitnessKey};

/// How many of the newest chapters a host still signs. It skips older ones that it has missed.
const MAX_LOOK_BACK: usize = 64;
/// How long a host waits for its signature or its key to enter the log before it submits them
/// again: longer than a command waits in the outbox.
const RESUBMIT_DELAY: Duration = Duration::from_secs(10);
/// How long a leader waits before it retries counting a chapter that could not be read.
const COUNT_RETRY_DELAY: Duration = Duration::from_secs(10);

/// When chapters are cut, and how much of the log is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChapterSettings {
    /// The limits at which the leader cuts (ends) a chapter.
    pub limits: ChapterLimits,
    /// How many entries stay in the log after they are sealed in chapters, so that a host that lags
    /// a little need not fetch a chapter.
    pub keep_entries: u64,
    /// The limit of `keep_entries` in bytes. The smaller of the two applies.
    pub keep_bytes: u64,
    /// How long attack data is kept.
    pub retention: Duration,
    /// How often retention is checked. Intervals count from 1970, so a daily check runs at midnight
    /// UTC.
    pub retention_every: Duration,
}

impl Default for ChapterSettings {
    fn default() -> Self {
        const DAY: u64 = 24 * 60 * 60;
        Self {
            limits: ChapterLimits::default(),
            keep_entries: 100_000,
            keep_bytes: 256 << 20,
            retention: Duration::from_secs(90 * DAY),
            retention_every: Duration::from_secs(DAY),
        }
    }
}

/// A request to seal a chapter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SealOrder {
    pub chapter: ChapterNumber,
    /// The chapter's first entry.
    pub first: LogIndex,
    /// The chapter's last entry, which is committed.
    pub last: LogIndex,
    /// The previous chapter's seal; `None` for the first chapter.
    pub previous: Option<Seal>,
}

/// A request to count the attacks in a chapter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CountOrder {
    pub chapter: ChapterNumber,
    /// The chapter's first entry.
    pub first: LogIndex,
    /// The chapter's last entry.
    pub last: LogIndex,
}

/// A request to erase the attack data of old chapters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct EraseOrder {
    /// The last chapter to erase.
    pub upto: ChapterNumber,
    /// Whether the expiring events that earlier versions wrote are erased too.
    pub covers_old_events: bool,
}

impl EraseOrder {
    /// Erases the attack data, and returns the number of chapters that still had some.
    pub fn carry_out<D: Disk>(self, disk: &D, data: &Path) -> Result<u64, ChapterError> {
        let erased = chapter::erase(disk, data, self.upto)?;
        if self.covers_old_events {
            chapter::prune(disk, data, self.upto)?;
        }
        Ok(erased)
    }
}

/// The next step of erasing expired attack data.
enum Retention {
    /// Write the counts of this chapter's attacks to the log, so that they survive the erasure.
    RollUp(ChapterNumber),
    /// Erase up to this chapter.
    Cut(ChapterNumber),
}

/// What this host knows of its own chapters.
#[derive(Default)]
pub(super) struct ChapterTracker {
    settings: ChapterSettings,
    key: Option<WitnessKey>,
    /// The seals of the chapters on this host, from the first on.
    seals: Vec<Seal>,
    /// How many of `seals` have been found to match the hashes in the log.
    compared: usize,
    /// The chapter that is being sealed.
    ordered: Option<ChapterNumber>,
    /// Bytes of the entries after the last cut.
    open_bytes: u64,
    /// The last erasure that this host was asked for.
    erased: Option<EraseOrder>,
    /// Whether chapters have been fetched since the last erasure, so that it must be repeated.
    must_erase_again: bool,
    /// The entry of the newest retention cut, which orders old attack data to be erased.
    retention_cut: LogIndex,
    /// The log's beginning, as last reported to consensus.
    base: LogPosition,
    /// Number of seals reported to consensus.
    told: usize,
    /// When this host may submit its next signature, key or hash.
    submit_after: Duration,
    /// The chapter whose attacks are being counted, and the counts once they have arrived.
    counting: Option<(ChapterNumber, Option<Vec<AttackCount>>)>,
    /// When counting may be retried after a chapter could not be read.
    count_after: Duration,
}

impl ChapterTracker {
    pub(super) const fn settings(&self) -> &ChapterSettings {
        &self.settings
    }

    /// This host's seals that have been found to match the log.
    pub(super) fn compared(&self) -> &[Seal] {
        self.seals.get(..self.compared).unwrap_or_default()
    }

    pub(super) const fn erase_again(&mut self) {
        self.must_erase_again = true;
    }

    fn last_sealed_index(&self) -> LogIndex {
        self.seals
            .last()
            .map_or(LogIndex::default(), |seal| seal.last.index)
    }

    fn get(&self, chapter: ChapterNumber) -> Option<&Seal> {
        let index = usize::try_from(chapter.get()).ok()?.checked_sub(1)?;
        self.seals.get(index)
    }

    fn counts_of(&self, chapter: ChapterNumber) -> Option<&Vec<AttackCount>> {
        let (counted, counts) = self.counting.as_ref()?;
        if *counted == chapter {
            counts.as_ref()
        } else {
            None
        }
    }

    /// Sets the size of the entries that were already folded after the last cut.
    pub(super) fn set_open_bytes(&mut self, open_bytes: u64) {
        self.open_bytes = open_bytes;
    }

    /// Adds a folded entry to the size of the open chapter.
    pub(super) fn add_entry_bytes(&mut self, bytes: usize) {
        self.open_bytes = self.open_bytes.saturating_add(bytes as u64);
    }

    /// Follows the folded events that concern the log's own bookkeeping.
    pub(super) fn track_event(&mut self, event: &Event, index: LogIndex, this_host: HostId) {
        match event {
            Event::Chapter(ChapterEvent::Cut(_)) => self.open_bytes = 0,
            Event::Chapter(ChapterEvent::Erased(_)) => self.retention_cut = index,
            // This host's last submission has entered the log, so the next may follow at once.
            Event::Chapter(ChapterEvent::Witnessed(event)) if event.host == this_host => {
                self.submit_after = Duration::ZERO
            }
            Event::Chapter(ChapterEvent::StateSaved(event)) if event.host == this_host => {
                self.submit_after = Duration::ZERO
            }
            Event::Host(HostEvent::KeyAnnounced(event)) if event.host == this_host => {
                self.submit_after = Duration::ZERO
            }
            Event::Host(HostEvent::Switched(event)) if event.host == this_host => {
                self.submit_after = Duration::ZERO
            }
            Event::Chapter(_)
            | Event::Attack(_)
            | Event::Denylist(_)
            | Event::Settings(_)
            | Event::Host(_)
            | Event::Membership(_)
            | Event::Access(_)
            | Event::Account(_)
            | Event::Mail(_)
            | Event::Feed(_)
            | Event::License(_)
            | Event::Compute(_)
            | Event::Erased(_) => {}
        }
    }

    /// The position after which the log may begin. Enough entries stay for hosts that lag, but none
    /// with erased data.
    fn new_base(&self, erased: LogIndex, applied: LogIndex) -> LogPosition {
        let compared = self.compared();
        let newest = compared
            .last()
            .map_or(LogIndex::default(), |seal| seal.last.index);
        let mut kept_entries = applied.get().saturating_sub(newest.get());
        let mut kept_bytes = self.open_bytes;
        let later_of = |base: LogPosition, seal: &Seal| {
            if base.index < seal.last.index {
                seal.last
            } else {
                base
            }
        };
        let mut base = self
            .base_after_erasure(compared)
            .map_or(self.base, |seal| later_of(self.base, seal));
        for seal in compared.iter().rev() {
            let is_enough = self.settings.keep_entries <= kept_entries
                || self.settings.keep_bytes <= kept_bytes;
            if is_enough || seal.last.index <= erased {
                base = later_of(base, seal);
                break;
            }
            kept_entries += seal.last.index.get() - seal.first.index.get() + 1;
            kept_bytes += seal.parts.iter().map(|part| part.raw).sum::<u64>();
        }
        base
    }

    /// The chapter after which the log must begin, so that none of its files has erased data. That
    /// is the second chapter after the retention cut, or the first while there is no other. A log
    /// file may reach past that cut, but the second chapter after it is certainly in another file.
    fn base_after_erasure<'a>(&self, compared: &'a [Seal]) -> Option<&'a Seal> {
        let cut = Some(self.retention_cut).filter(|cut| *cut != LogIndex::default())?;
        let first_after_cut = compared.partition_point(|seal| seal.last.index < cut);
        compared.iter().skip(first_after_cut).take(2).next_back()
    }
}

/// The snapshot that replaces the log up to the newest of these chapters. A log needs one once its
/// beginning has been removed.
pub fn snapshot_of(seals: &[Seal]) -> Option<SnapshotPoint> {
    let newest = seals.last()?;
    let manifest: Vec<u8> = seals.iter().flat_map(Seal::hash).collect();
    Some(SnapshotPoint {
        at: newest.last,
        conf_state: newest.members.clone(),
        manifest: manifest.into(),
    })
}

/// Parses a snapshot's manifest into the hashes of its seals.
pub(super) fn read_manifest(manifest: &[u8]) -> Option<Vec<Hash>> {
    let (hashes, []) = manifest.as_chunks::<32>() else {
        return None;
    };
    Some(hashes.to_vec())
}

impl Node {
    /// Gives the node its chapters, before [`Node::start`]: the seals on this host from the first
    /// on, where its log begins, and the key with which it signs seals.
    #[must_use]
    pub fn with_chapters(
        mut self,
        settings: ChapterSettings,
        seals: Vec<Seal>,
        base: LogPosition,
        key: WitnessKey,
    ) -> Self {
        self.tracker = ChapterTracker {
            settings,
            seals,
            base,
            key: Some(key),
            ..ChapterTracker::default()
        };
        self
    }

    /// Records that this host has sealed a chapter.
    pub(super) fn handle_sealed(&mut self, seal: Seal) {
        self.tracker.ordered = None;
        if seal.follows(self.tracker.seals.last()) {
            self.tracker.seals.push(seal);
        }
    }

    /// Asks the shell to fetch the chapters that a snapshot names and this host lacks, by the
    /// hashes of their seals.
    pub(super) fn request_chapter_fetch(
        &mut self,
        from: HostId,
        at: LogPosition,
        manifest: &[u8],
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        let seals = if self.tracker.key.is_some() {
            read_manifest(manifest)
        } else {
            None
        };
        match seals {
            Some(seals) => {
                let applied = self.applied;
                let last = self.core.status().last;
                outputs.push(Output::Fetch(FetchOrder {
                    from,
                    at,
                    seals,
                    applied,
                    last,
                }));
            }
            None => {
                tracing::error!(%from, %at, "a snapshot names no chapters that this host could fetch");
                self.drive_consensus(CoreInput::FetchFailed { index: at.index }, now, outputs);
            }
        }
    }

    /// Records that the chapters of a snapshot have arrived.
    pub(super) fn handle_fetched(
        &mut self,
        index: LogIndex,
        seals: Vec<Seal>,
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        if self.tracker.seals.len() < seals.len() {
            // The fetched chapters may hold expired data, so the erasure is repeated.
            self.tracker.ordered = None;
            self.tracker.erased = None;
            self.tracker.seals = seals;
        }
        self.drive_consensus(CoreInput::Fetched { index }, now, outputs);
    }

    /// Continues the log after the fetched chapters. Their entries are folded one chunk in each
    /// iteration.
    pub(super) fn continue_after_snapshot(&mut self, at: LogPosition) {
        self.tracker.base = at;
        self.behind = self.behind.max(Some(at.index));
    }

    /// Takes the steps that follow from the committed model and this host's seals.
    pub(super) fn maintain_chapters(&mut self, now: Now, outputs: &mut Vec<Output>) {
        if !self.can_maintain_chapters() {
            return;
        }
        self.order_seal(outputs);
        if let Err(reason) = self.compare_seals() {
            return self.halt(reason, outputs);
        }
        self.order_erasure(outputs);
        self.shorten_log(now, outputs);
    }

    /// Whether chapters can be maintained now. They cannot while the model is folded only half-way,
    /// since it then refers to chapters before the log's beginning.
    pub(super) fn can_maintain_chapters(&self) -> bool {
        self.tracker.key.is_some() && !self.is_halted && self.behind.is_none()
    }

    fn order_seal(&mut self, outputs: &mut Vec<Output>) {
        let previous = self.tracker.seals.last();
        let chapter = ChapterNumber::new(self.tracker.seals.len() as u64 + 1);
        let first = self.tracker.last_sealed_index().next();
        if self.tracker.ordered.is_some() {
            return;
        }
        let state = self.state.read();
        let Some(cut) = state.chapters().get(chapter) else {
            return;
        };
        outputs.push(Output::Seal(SealOrder {
            chapter,
            first,
            last: cut.last,
            previous: previous.cloned(),
        }));
        self.tracker.ordered = Some(chapter);
    }

    fn compare_seals(&mut self) -> Result<(), HaltReason> {
        while let Some(here) = self.tracker.seals.get(self.tracker.compared) {
            let chapter = here.chapter;
            let (Some(hash_in_log), here) = (self.seal_in_log(chapter), here.hash()) else {
                return Ok(());
            };
            if hash_in_log != here {
                return Err(HaltReason::Diverged {
                    chapter,
                    here,
                    log: hash_in_log,
                });
            }
            self.tracker.compared += 1;
        }
        Ok(())
    }

    /// The seal that the log names for a chapter; `None`: the model no longer has it, and it was
    /// compared long ago.
    fn seal_in_log(&self, chapter: ChapterNumber) -> Option<Hash> {
        let state = self.state.read();
        let chapters = state.chapters();
        match chapters.get(chapter) {
            Some(entry) => entry.seal,
            None if Some(chapter) <= chapters.last_sealed() => {
                self.tracker.get(chapter).map(Seal::hash)
            }
            None => None,
        }
    }

    fn order_erasure(&mut self, outputs: &mut Vec<Output>) {
        let Some((upto, _)) = self.state.read().chapters().erased_upto() else {
            return;
        };
        let upto = upto
            .min(ChapterNumber::new(self.tracker.compared as u64))
            .min(self.erasable_upto());
        let order = EraseOrder {
            upto,
            covers_old_events: self.state.read().accounts().do_old_events_expire(),
        };
        if upto.get() != 0
            && (std::mem::take(&mut self.tracker.must_erase_again)
                || self.tracker.erased < Some(order))
        {
            if self.tracker.erased.is_none() {
                // If the retention cut was made before this start, it is unknown which data is
                // left.
                self.tracker.retention_cut = self.tracker.retention_cut.max(self.applied);
            }
            self.tracker.erased = Some(order);
            outputs.push(Output::Erase(order));
        }
    }

    /// Shortens the log: reports its new beginning to consensus, and then to the writer.
    fn shorten_log(&mut self, now: Now, outputs: &mut Vec<Output>) {
        let erased = self
            .state
            .read()
            .chapters()
            .erased_upto()
            .map_or(LogIndex::default(), |(_, last)| last);
        let base = self.tracker.new_base(erased, self.applied);
        if self.tracker.told == self.tracker.compared && base == self.tracker.base {
            return;
        }
        let compared = self.tracker.compared();
        let Some(snapshot) = snapshot_of(compared) else {
            return;
        };
        self.tracker.told = self.tracker.compared;
        self.tracker.base = base;
        self.drive_consensus(CoreInput::Retired { base, snapshot }, now, outputs);
        outputs.push(Output::Retire {
            below: base.index.next(),
            erased,
        });
    }

    /// The commands that the leader should issue now to cut, seal, roll up or erase chapters.
    pub(super) fn chapter_commands(&self, speculation: &Model, now: Now) -> Vec<CommandBody> {
        let tracker = &self.tracker;
        if tracker.key.is_none() {
            return Vec::new();
        }
        let state = self.state.read();
        let committed = state.chapters();
        let chapters = speculation.chapters();
        let is_cut_pending = committed.last_cut() != chapters.last_cut();
        let stats = LogStats {
            bytes: if is_cut_pending {
                0
            } else {
                tracker.open_bytes
            },
        };
        let mut bodies = Vec::new();
        bodies.extend(speculation.due_cut(now.wall, &tracker.settings.limits, &stats));
        if let Some((chapter, _)) = chapters.next_to_seal()
            && let Some(seal) = tracker.get(chapter)
        {
            bodies.push(CommandBody::SealChapter(ChapterSealed {
                chapter,
                seal: seal.hash(),
            }));
        }
        bodies.extend(match self.next_retention_step(speculation, now.wall) {
            Some(Retention::RollUp(chapter)) => {
                let counts = tracker.counts_of(chapter);
                counts.map(|counts| CommandBody::RollUpAttacks {
                    chapter,
                    counts: counts.clone(),
                })
            }
            Some(Retention::Cut(chapter)) => Some(CommandBody::CutRetention { chapter }),
            None => None,
        });
        bodies
    }

    /// The next step of erasing expired data: first the roll-up of its counts, then the erasure.
    fn next_retention_step(&self, speculation: &Model, now: Timestamp) -> Option<Retention> {
        let ChapterSettings {
            retention,
            retention_every,
            ..
        } = self.tracker.settings;
        let interval_nanos = u64::try_from(retention_every.as_nanos())
            .unwrap_or(u64::MAX)
            .max(1);
        let last_check = Timestamp::from_nanos(now.nanos() - now.nanos() % interval_nanos);
        let chapters = speculation.chapters();
        let erased = chapters.erased_upto().map(|(chapter, _)| chapter);
        let retention = retention.max(chapters::MIN_AGE_FOR_ERASURE);
        let is_due = |at: Timestamp| at.after(retention) <= last_check;
        let due = chapters
            .iter()
            .skip_while(|(chapter, _)| Some(*chapter) <= erased);
        // The state depends on expiring events, so hosts must agree on a saved state after them.
        let is_saved = |chapter| Some(chapter) <= speculation.newest_agreed_chapter();
        let due = due.take_while(|(chapter, entry)| {
            entry.seal.is_some() && is_due(entry.cut_at) && is_saved(*chapter)
        });
        let mut last_due = None;
        for (chapter, entry) in due {
            if !entry.is_rolled_up {
                return Some(Retention::RollUp(chapter));
            }
            last_due = Some(chapter);
        }
        last_due.map(Retention::Cut)
    }

    /// The chapter whose attacks this leader must count next; `None` if there is none, or the count
    /// is under way.
    pub(super) fn due_count(&self, speculation: &Model, now: Now) -> Option<CountOrder> {
        let tracker = &self.tracker;
        let Some(Retention::RollUp(chapter)) = self.next_retention_step(speculation, now.wall)
        else {
            return None;
        };
        let is_counting = tracker
            .counting
            .as_ref()
            .is_some_and(|(counted, _)| *counted == chapter);
        if tracker.key.is_none() || is_counting || now.monotonic < tracker.count_after {
            return None;
        }
        // If this leader has not sealed the chapter yet, it waits until it has.
        let seal = tracker.get(chapter)?;
        Some(CountOrder {
            chapter,
            first: seal.first.index,
            last: seal.last.index,
        })
    }

    /// Requests the count of a chapter's attacks.
    pub(super) fn request_attack_count(&mut self, order: CountOrder, outputs: &mut Vec<Output>) {
        self.tracker.counting = Some((order.chapter, None));
        outputs.push(Output::Count(order));
    }

    /// Stores the counts of a chapter's attacks; `counts` is `None` if the chapter could not be
    /// read.
    pub(super) fn handle_counted(
        &mut self,
        chapter: ChapterNumber,
        counts: Option<Vec<AttackCount>>,
        now: Now,
    ) {
        let tracker = &mut self.tracker;
        if tracker
            .counting
            .as_ref()
            .is_none_or(|(counted, _)| *counted != chapter)
        {
            return;
        }
        if counts.is_none() {
            tracker.count_after = now.monotonic + COUNT_RETRY_DELAY;
        }
        tracker.counting = counts.map(|counts| (chapter, Some(counts)));
    }

    /// Submits what only this host can attest: its key, the hash of its saved state, and its
    /// signature of a seal.
    pub(super) fn submit_own_attestations(&mut self, now: Now) {
        let Some(key) = &self.tracker.key else { return };
        if now.monotonic < self.tracker.submit_after {
            return;
        }
        let host = self.identity.host;
        let mut submitted_at = now;
        let body = if let Some((switched, at)) = self.unlogged_switch() {
            submitted_at.wall = at.unwrap_or(now.wall);
            CommandBody::SwitchHost(switched)
        } else if self.state.read().host_key(host) == Some(key.public()) {
            let compared = self.tracker.compared();
            let state = self.state.read();
            let chapters = state.chapters();
            let lacks_own_signature = |seal: &&Seal| {
                chapters
                    .get(seal.chapter)
                    .is_some_and(|entry| !entry.witnesses.contains(&host))
            };
            let witness = |seal: &Seal| {
                let chapter = seal.chapter;
                let signature = key.sign(&seal.hash());
                CommandBody::WitnessSeal(SealWitnessed {
                    chapter,
                    host,
                    signature,
                })
            };
            let seal = || {
                compared
                    .iter()
                    .rev()
                    .take(MAX_LOOK_BACK)
                    .rfind(lacks_own_signature)
                    .map(witness)
            };
            let Some(body) = self
                .state_to_announce()
                .map(CommandBody::AnnounceState)
                .or_else(seal)
            else {
                return;
            };
            body
        } else {
            CommandBody::AnnounceKey(HostKeyAnnounced {
                host,
                key: key.public(),
            })
        };
        self.tracker.submit_after = now.monotonic + RESUBMIT_DELAY;
        let id = self.randomness.command_id();
        self.outbox.submit_own(id, body, submitted_at);
    }

    /// The next use of this host's panic-open switch that the log lacks, and its time. A host
    /// submits none before its key is in the log.
    fn unlogged_switch(&self) -> Option<(HostSwitched, Option<Timestamp>)> {
        let host = self.identity.host;
        self.state.read().host_key(host)?;
        let newest = self.peers.panic_open()?;
        // A switch without a time, or from a clock that went back, is new if the log has another
        // mode for this host.
        let differs = || {
            Some(newest)
                .filter(|newest| newest.mode != self.state.read().enforcement_mode_of_host(host))
        };
        let Switch {
            mode,
            by,
            note,
            at,
            earlier: _,
        } = newest
            .next_after(self.state.read().host_switched_at(host))
            .or_else(differs)?
            .clone();
        Some((
            HostSwitched {
                host,
                mode,
                by: Actor::Administrator(by),
                note,
            },
            at,
        ))
    }

    /// Whether a command has a wrong signature of a seal. It must not enter the log, where it would
    /// count against the host for ever.
    pub(super) fn has_wrong_signature(model: &Model, body: &CommandBody) -> bool {
        let CommandBody::WitnessSeal(witnessed) = body else {
            return false;
        };
        let seal = model
            .chapters()
            .get(witnessed.chapter)
            .and_then(|entry| entry.seal);
        let (Some(key), Some(seal)) = (model.host_key(witnessed.host), seal) else {
            return false;
        };
        !witness::is_signed(&key, &seal, &witnessed.signature)
    }
}

#[cfg(test)]
mod tests {
    use log_format::ids::{ClusterId, Term};
    use log_format::seal::PartSummary;
    use log_format::wal::ConfState;

    use super::*;

    #[test]
    fn however_many_seals_are_compared_at_once_the_log_lets_go_of_what_was_erased() {
        // Chapters of ten entries; what chapter 1 held of attacks is erased with entry 15.
        let erased = LogIndex::new(10);
        for (compared, base) in [(1, 10), (2, 20), (3, 30), (4, 30), (9, 30)] {
            let tracker = ChapterTracker {
                seals: (1..=9).map(seal).collect(),
                compared,
                retention_cut: LogIndex::new(15),
                ..ChapterTracker::default()
            };
            assert_eq!(
                tracker.new_base(erased, LogIndex::new(95)).index.get(),
                base,
                "{compared} compared"
            );
        }
    }

    #[test]
    fn without_an_erasure_the_log_keeps_what_it_is_to_keep() {
        let settings = ChapterSettings {
            keep_entries: 40,
            ..ChapterSettings::default()
        };
        let tracker = ChapterTracker {
            settings,
            seals: (1..=9).map(seal).collect(),
            compared: 9,
            ..ChapterTracker::default()
        };
        assert_eq!(
            tracker
                .new_base(LogIndex::default(), LogIndex::new(95))
                .index
                .get(),
            50
        );
    }

    /// Chapters of ten entries each.
    fn seal(chapter: u64) -> Seal {
        let at = |index| LogPosition {
            term: Term::new(1),
            index: LogIndex::new(index),
        };
        Seal {
            cluster: ClusterId::new([7; 16]),
            chapter: ChapterNumber::new(chapter),
            first: at(chapter * 10 - 9),
            last: at(chapter * 10),
            first_accepted: Timestamp::ZERO,
            last_accepted: Timestamp::ZERO,
            parts: [PartSummary::default(); 4],
            previous: Hash::default(),
            members: ConfState::default(),
        }
    }
}
