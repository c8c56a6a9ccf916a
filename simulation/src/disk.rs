//! Replaces the writer's thread (`consensus::rt::writer`). It combines requests into batches of the
//! production write-ahead log in the same way, on a disk in memory, one step at a time.
//!
//! ```text
//! submit ──> queue ──take──> in flight ──finish──> durable: notify the driver, release messages
//!                               │
//!                               └──crash──> written whole, in part or not at all
//! ```

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use consensus::core::{PersistRequest, Restored};
use consensus::rt::writer::{Gathered, WriterError, write_hard_state};
use log_format::disk::{Disk as _, DiskError, Fault, MemoryDisk};
use log_format::ids::{HostId, LogIndex};
use log_format::recover::{Ending, RecoverError};
use log_format::repair::{self, RepairInput};
use log_format::time::Timestamp;
use log_format::verify::LogView;
use log_format::wal::{
    ConfState, FileStamp, HardState, LogEntry, LogPosition, SpareProgress, Wal, WalIdentity,
    WalOptions, WalReader, WalSetup,
};
use node::PeerMessage;

use crate::host::BootError;
use crate::prng::Prng;

/// Number of disk changes in a write, including those that start a new file. A crash can occur
/// between any two of them.
pub(crate) const DISK_CHANGES_PER_WRITE: u64 = 8;
/// Number of disk changes in fetching a chapter.
pub(crate) const DISK_CHANGES_PER_FETCH: u64 = 32;
/// Maximum number of repairs of one log in a row. Only one place is damaged.
const MAX_REPAIRS: usize = 8;
/// Size of a file header, and alignment of batches.
const BLOCK: usize = 4_096;

/// The writer's output once a request is durable.
#[derive(Default)]
pub(crate) struct Released {
    /// Messages, in order.
    pub(crate) messages: Vec<(HostId, PeerMessage)>,
}

/// The last state that a disk reported. Other hosts rely on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Held {
    pub(crate) hard_state: HardState,
    pub(crate) last: LogPosition,
}

impl Held {
    /// Whether a reopened log still has this state: no older state, no other vote in the same term,
    /// no missing entry.
    pub(crate) fn is_kept_by(&self, reopened: &Self) -> bool {
        let before = self.hard_state;
        let after = reopened.hard_state;
        let is_later = after.term > before.term;
        let same_vote =
            after.term == before.term && (before.vote.is_none() || before.vote == after.vote);
        (is_later || same_vote) && before.commit <= after.commit && (self.last <= reopened.last)
    }
}

/// How a process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    /// The machine lost power, so unsynced data may be lost.
    PowerCut,
    /// The process was killed, and its written data stays.
    Killed,
}

/// How a write fails. The process ends with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteFault {
    /// Only this many changes reach the disk, of the next write or of the next one with several
    /// batches.
    Cut {
        changes: u64,
        end: End,
        is_large: bool,
    },
    /// The disk returns an error for one call.
    Error { fault: Fault, end: End },
}

impl WriteFault {
    /// How the process ends.
    pub(crate) const fn end(&self) -> End {
        match self {
            Self::Cut { end, .. } | Self::Error { end, .. } => *end,
        }
    }
}

/// Damage to durable data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rot {
    kind: RotKind,
    /// Selects the position of the damage.
    place: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RotKind {
    /// A changed bit in the last batch.
    FlipLast,
    /// A changed bit anywhere in written data.
    FlipAny,
    /// A sector before the last batch reads as zeros. In the last batch, this would equal an
    /// interrupted write.
    LoseSector,
    /// The last write went to the wrong offset.
    Misdirect,
}

impl Rot {
    pub(crate) fn draw(prng: &mut Prng) -> Self {
        let kinds = [
            RotKind::FlipLast,
            RotKind::FlipAny,
            RotKind::LoseSector,
            RotKind::Misdirect,
        ];
        Self {
            kind: prng.pick(&kinds).copied().unwrap_or(RotKind::FlipAny),
            place: prng.next(),
        }
    }

    /// Damages the newest log file. Returns whether there was data to damage.
    fn inject(self, disk: &MemoryDisk, directory: &Path) -> bool {
        let names = disk.list(directory).unwrap_or_default();
        let Some(newest) = names.iter().filter(|name| name.ends_with(".wal")).max() else {
            return false;
        };
        let path = directory.join(newest);
        let bytes = disk.contents(&path).unwrap_or_default();
        let is_written = |(_, block): &(usize, &[u8])| block.iter().any(|byte| *byte != 0);
        let written: Vec<usize> = bytes
            .chunks(BLOCK)
            .enumerate()
            .skip(1)
            .filter(is_written)
            .map(|(index, _)| index * BLOCK)
            .collect();
        let Some(last) = written.last() else {
            return false;
        };
        // A batch may have several blocks.
        let begins = |index: &&usize| {
            bytes
                .get(**index..)
                .is_some_and(|block| block.starts_with(b"WBAT"))
        };
        let begin = written.iter().rfind(begins).copied().unwrap_or_default();
        let before = written
            .get(..written.partition_point(|index| *index < begin))
            .unwrap_or_default();
        let mut prng = Prng::new(self.place);
        match self.kind {
            RotKind::FlipLast => flip_random_bit(disk, &path, &bytes, *last, &mut prng),
            RotKind::FlipAny => {
                let block = prng.pick(&written).copied().unwrap_or(*last);
                flip_random_bit(disk, &path, &bytes, block, &mut prng)
            }
            RotKind::LoseSector => prng.pick(before).is_some_and(|block| {
                disk.overwrite(&path, *block as u64, &[0; log_format::disk::SECTOR])
            }),
            RotKind::Misdirect => {
                let block = bytes.get(*last..last + BLOCK).unwrap_or_default();
                let to = last + BLOCK * (1 + usize::try_from(prng.below(3)).unwrap_or(0));
                // Only a batch of one block is chosen, so that the whole batch is misdirected.
                block.starts_with(b"WBAT")
                    && disk.overwrite(&path, to as u64, block)
                    && disk.overwrite(&path, *last as u64, &[0; BLOCK])
            }
        }
    }
}

/// Removes entries as requested by the host, like the writer's thread after each write.
fn retire(
    wal: &mut Wal<MemoryDisk>,
    below: LogIndex,
    erased: LogIndex,
    retired_below: LogIndex,
) -> Result<LogIndex, WriterError> {
    wal.start_new_file_after(erased)
        .map_err(|source| WriterError::Retire {
            below: erased,
            source,
        })?;
    if retired_below < below {
        wal.retire(below)
            .map_err(|source| WriterError::Retire { below, source })?;
    }
    Ok(below.max(retired_below))
}

/// Changes a bit in a written sector.
fn flip_random_bit(
    disk: &MemoryDisk,
    path: &Path,
    bytes: &[u8],
    block: usize,
    prng: &mut Prng,
) -> bool {
    let sectors = bytes
        .get(block..)
        .unwrap_or_default()
        .chunks(log_format::disk::SECTOR)
        .take(8)
        .enumerate();
    let written: Vec<usize> = sectors
        .filter(|(_, sector)| sector.iter().any(|byte| *byte != 0))
        .map(|(at, _)| block + at * log_format::disk::SECTOR)
        .collect();
    let Some(sector) = prng.pick(&written) else {
        return false;
    };
    disk.flip_bit(
        path,
        *sector as u64 * 8 + prng.below(log_format::disk::SECTOR as u64 * 8),
    )
}

/// When the writer acknowledges a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AckMode {
    /// Once the request is durable.
    AcksAfterSync,
    /// When the write starts.
    AcksBeforeSync,
}

/// The disk of a host and the writer of its log.
pub(crate) struct Drive {
    disk: MemoryDisk,
    data: PathBuf,
    identity: WalIdentity,
    members: ConfState,
    /// Size of a log file.
    file_bytes: u64,
    ack_mode: AckMode,
    wal: Option<Wal<MemoryDisk>>,
    queue: VecDeque<PersistRequest>,
    in_flight: Option<Gathered>,
    hard_state: HardState,
    durable: u64,
    held: Held,
    /// The host's requests to the writer: entries below the first index may be removed, and entries
    /// up to the second must not stay in the current file.
    retire: (LogIndex, LogIndex),
    retired_below: LogIndex,
    write_fault: Option<WriteFault>,
    /// The disk is set to fail and may do so at any later call.
    is_write_fault_under_way: bool,
}

/// Whether this write is the one that fails.
fn is_hit_by(write_fault: WriteFault, gathered: &Gathered, wal: &Wal<MemoryDisk>) -> bool {
    match write_fault {
        WriteFault::Cut { is_large: true, .. } => wal.max_batch() / 2 < gathered.bytes(),
        WriteFault::Cut {
            is_large: false, ..
        }
        | WriteFault::Error { .. } => true,
    }
}

impl Drive {
    pub(crate) fn new(
        identity: WalIdentity,
        members: ConfState,
        file_bytes: u64,
        ack_mode: AckMode,
    ) -> Self {
        Self {
            disk: MemoryDisk::new(),
            data: PathBuf::from("/data"),
            identity,
            members,
            file_bytes,
            ack_mode,
            wal: None,
            queue: VecDeque::new(),
            in_flight: None,
            hard_state: HardState::default(),
            durable: 0,
            held: Held::default(),
            retire: (LogIndex::default(), LogIndex::default()),
            retired_below: LogIndex::default(),
            write_fault: None,
            is_write_fault_under_way: false,
        }
    }

    /// Opens the log, or creates it.
    pub(crate) fn boot(
        &mut self,
        mut prng: Prng,
    ) -> Result<(Restored, WalReader<MemoryDisk>), BootError> {
        let stamps = move || FileStamp {
            nonce: prng.next(),
            created_at: Timestamp::ZERO,
        };
        let setup = WalSetup {
            identity: self.identity,
            options: WalOptions {
                file_bytes: self.file_bytes,
            },
            stamps: Box::new(stamps),
        };
        let disk = Arc::new(self.disk.clone());
        let (wal, restored) = if self.is_new() {
            let wal = Wal::create(disk, &self.data, setup, self.members.clone())?;
            (wal, Restored::empty(self.members.clone()))
        } else {
            let (wal, recovered) = Wal::open(disk, &self.data, setup)?;
            self.check_clean_end()?;
            (wal, Restored::from(recovered))
        };
        let reader = wal.reader();
        self.hard_state = wal.durable_hard_state();
        self.wal = Some(wal);
        self.durable = 0;
        self.retire = (LogIndex::default(), LogIndex::default());
        self.retired_below = LogIndex::default();
        let before = self.held;
        self.record_durable_state();
        if !before.is_kept_by(&self.held) {
            return Err(BootError::Forgot {
                before: Box::new(before),
                now: Box::new(self.held),
            });
        }
        Ok((restored, reader))
    }

    /// The members in a closed log; `None` if it is unreadable.
    pub(crate) fn members_in_log(&self) -> Option<ConfState> {
        self.view(|view| view.conf_state().clone()).ok()
    }

    /// Checks that the log ends cleanly after it was opened: the rest of a torn batch must be
    /// removed before new data is written.
    fn check_clean_end(&self) -> Result<(), BootError> {
        match self.view(|view| view.ending().clone())? {
            Ending::Clean => Ok(()),
            Ending::Torn(_) | Ending::Corrupt(_) | Ending::Suspect(_) => Err(BootError::Unclean),
        }
    }

    /// Reads the log without opening it. The host itself must find unreadable data.
    fn view<T>(&self, read: impl Fn(&LogView<MemoryDisk>) -> T) -> Result<T, RecoverError> {
        self.disk
            .without_defects(|| LogView::open(&self.disk, &self.data).map(|view| read(&view)))
    }

    fn is_new(&self) -> bool {
        self.disk.syncs() == 0
    }

    pub(crate) fn submit(&mut self, request: PersistRequest) {
        self.queue.push_back(request);
    }

    /// Whether a request is queued and the writer is free.
    pub(crate) fn wants_to_write(&self) -> bool {
        self.in_flight.is_none() && !self.queue.is_empty()
    }

    /// Whether the writer has nothing to do.
    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight.is_none() && self.queue.is_empty()
    }

    /// Starts writing all queued requests.
    pub(crate) fn start_write(&mut self) -> Released {
        let mut gathered = Gathered::default();
        let mut early = Vec::new();
        while !gathered.is_full()
            && let Some(mut request) = self.queue.pop_front_if(|request| gathered.can_add(request))
        {
            if self.ack_mode == AckMode::AcksBeforeSync {
                early.extend(
                    std::mem::take(&mut request.then)
                        .into_iter()
                        .map(|(to, message)| (to, PeerMessage::Raft(message))),
                );
                self.durable = self.durable.max(request.number);
            }
            if let Some((position, _)) = request.reset {
                // Acknowledged entries after this position belonged to a former leader, since the
                // log may be reset at any moment.
                self.held.last = self.held.last.min(position);
            }
            gathered.add(request);
        }
        self.in_flight = Some(gathered);
        Released { messages: early }
    }

    /// Completes the current write.
    pub(crate) fn finish_write(&mut self) -> Result<Released, WriterError> {
        let (Some(wal), Some(gathered)) = (&mut self.wal, self.in_flight.take()) else {
            return Ok(Released::default());
        };
        self.hard_state = gathered.hard_state().unwrap_or(self.hard_state);
        let write_fault = self
            .write_fault
            .filter(|write_fault| is_hit_by(*write_fault, &gathered, wal));
        match write_fault {
            Some(WriteFault::Cut { changes, .. }) => self.disk.fail_after_changes(changes),
            Some(WriteFault::Error { fault, .. }) if !self.is_write_fault_under_way => {
                self.disk.inject(fault)
            }
            Some(WriteFault::Error { .. }) | None => {}
        }
        self.is_write_fault_under_way |= write_fault.is_some();
        gathered.write(wal, self.hard_state)?;
        self.retired_below = retire(wal, self.retire.0, self.retire.1, self.retired_below)?;
        let (number, then) = gathered.into_released();
        self.durable = self.durable.max(number);
        self.record_durable_state();
        let messages = then
            .into_iter()
            .map(|(to, message)| (to, PeerMessage::Raft(message)));
        Ok(Released {
            messages: messages.collect(),
        })
    }

    pub(crate) fn fail_next_write(&mut self, write_fault: WriteFault) {
        self.write_fault = Some(write_fault);
    }

    /// Ends all disk faults.
    pub(crate) fn heal(&mut self) {
        self.write_fault = None;
        self.is_write_fault_under_way = false;
        self.disk.clear_faults();
    }

    /// How the current write, or the housekeeping of an idle writer, will fail.
    pub(crate) fn active_write_fault(&self) -> Option<WriteFault> {
        let nothing = Gathered::default();
        let wal = self.wal.as_ref()?;
        let gathered = self.in_flight.as_ref().unwrap_or(&nothing);
        self.write_fault.filter(|write_fault| {
            self.is_write_fault_under_way || is_hit_by(*write_fault, gathered, wal)
        })
    }

    /// Damages a closed log. Returns whether there was data to damage.
    pub(crate) fn inject_rot(&self, rot: Rot) -> bool {
        rot.inject(&self.disk, &self.data.join("wal"))
    }

    /// Repairs a damaged log with entries of other hosts, which `fetch` returns host by host.
    /// Returns whether the log can be opened now.
    pub(crate) fn repair(&self, fetch: impl Fn(LogIndex, LogIndex) -> Vec<Vec<LogEntry>>) -> bool {
        for _ in 0..MAX_REPAIRS {
            let order = match repair::next_repair(&self.disk, &self.data, &self.identity) {
                Ok(Some(order)) => order,
                Ok(None) => return true,
                Err(_) => return false,
            };
            let range = match order.need {
                RepairInput::Nothing => None,
                RepairInput::Records(need) => need.entries,
            };
            let offers = range.map_or(vec![Vec::new()], |(first, last)| fetch(first, last));
            let apply = |entries: &Vec<LogEntry>| {
                repair::apply(&self.disk, &self.data, &self.identity, &order, entries, &[]).is_ok()
            };
            if !offers.iter().any(apply) {
                return false;
            }
        }
        false
    }

    /// Does the housekeeping of an idle writer.
    pub(crate) fn do_idle_housekeeping(&mut self) -> Result<(), WriterError> {
        let Some(wal) = &mut self.wal else {
            return Ok(());
        };
        if wal.durable_hard_state() != self.hard_state {
            write_hard_state(wal, self.hard_state)?;
            self.record_durable_state();
        }
        Ok(())
    }

    /// Prepares spare files. Errors there do not affect the log. Returns whether there is more to
    /// do.
    pub(crate) fn prepare_spares(&mut self) -> Result<SpareProgress, DiskError> {
        self.wal
            .as_mut()
            .map_or(Ok(SpareProgress::Ready), Wal::prepare_spare)
    }

    /// Requests that entries below the first index are removed with the next write, and that
    /// entries up to the second leave the current file.
    pub(crate) fn retire(&mut self, below: LogIndex, erased: LogIndex) {
        let (known_below, known_erased) = self.retire;
        self.retire = (below.max(known_below), erased.max(known_erased));
    }

    /// The index below which the host has allowed the removal of entries.
    pub(crate) fn retirable_below(&self) -> LogIndex {
        self.retire.0
    }

    fn record_durable_state(&mut self) {
        if let Some(wal) = &self.wal {
            self.held = Held {
                hard_state: wal.durable_hard_state(),
                last: wal.reader().last(),
            };
        }
    }

    /// The last state that this disk reported.
    pub(crate) fn held(&self) -> Held {
        self.held
    }

    /// The last durable request that was reported to the driver.
    pub(crate) fn durable(&self) -> u64 {
        self.durable
    }

    /// A reader of the log's entries.
    pub(crate) fn reader(&self) -> Option<WalReader<MemoryDisk>> {
        self.wal.as_ref().map(Wal::reader)
    }

    /// The disk and the data directory on it.
    pub(crate) fn disk_and_directory(&self) -> (&MemoryDisk, &Path) {
        (&self.disk, &self.data)
    }

    /// The identity of the host that owns this log.
    pub(crate) fn identity(&self) -> WalIdentity {
        self.identity
    }

    /// Begins the end of the process: fewer than `max_changes` changes of the current work still
    /// reach the disk.
    pub(crate) fn limit_remaining_changes(&mut self, max_changes: u64, prng: &mut Prng) {
        let changes = prng.below(max_changes);
        let is_cut = self.is_write_fault_under_way
            && matches!(self.write_fault, Some(WriteFault::Cut { .. }));
        if !is_cut {
            self.disk.fail_after_changes(changes);
        }
    }

    /// Completes the current write as far as the disk allows, without a report.
    pub(crate) fn abandon_write(&mut self) {
        if let (Some(mut wal), Some(gathered)) = (self.wal.take(), self.in_flight.take()) {
            let hard_state = gathered.hard_state().unwrap_or(self.hard_state);
            let _ = gathered.write(&mut wal, hard_state);
        }
        self.queue.clear();
    }

    /// Handles the end of the process.
    pub(crate) fn end(&mut self, end: End, prng: &mut Prng) {
        self.heal();
        match end {
            End::PowerCut => self.disk.crash(prng.next()),
            End::Killed => self.disk.kill(),
        }
    }
}
