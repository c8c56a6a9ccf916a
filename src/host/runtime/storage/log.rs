//! Opens the log at a start. Repairs it if it is damaged, and creates it if there is none.
//!
//! ```text
//!  open ──ok──────────────────────────────────────────> serve
//!    │ damaged
//!    v
//!  find a repair ──none──> refuse to start
//!    │
//!    ├─ header: its bytes are known ──> write, open again
//!    └─ batch: ask other hosts ──> same bytes? write, open again; else refuse to start
//! ```

use std::path::Path;
use std::sync::Arc;

use actuators::system;
use anyhow::{Context, bail};
use consensus::core::Restored;
use log_format::disk::{Disk, Operation, StdDisk};
use log_format::ids::Incarnation;
use log_format::recover::{REMEDY, RecoverError};
use log_format::repair::{self, NeededRecords, RepairError, RepairInput, RepairRequest};
use log_format::wal::{ConfState, LogEntry, Recovered, TailEnd, Wal, WalIdentity, WalSetup};

use super::data_dir::DataDirectory;

/// The maximum number of repairs at one start. A disk that needs more must be replaced.
const MAX_REPAIRS: usize = 10_000;

/// The error for unreadable sectors. They are not rewritten, since such a disk cannot be trusted
/// with a log.
const UNREADABLE: &str = "the disk cannot read the log: if that stays so, replace the disk. If there are other hosts, remove this one \
                          from the cluster and let it join as a new host, into an empty folder; if it is alone, restore a copy of its data directory";

/// Another host's data for a damaged batch.
pub(crate) struct Fetched {
    /// The requested entries.
    pub(crate) entries: Vec<LogEntry>,
    /// Lists of members that may have been written with them.
    pub(crate) members: Vec<ConfState>,
}

/// Sources for the records of a damaged batch.
pub(crate) trait RecordSources {
    /// Asks one host after the other, until an answer restores the same bytes.
    fn fetch_from_each_host(
        &mut self,
        need: NeededRecords,
    ) -> Box<dyn Iterator<Item = Fetched> + '_>;
}

/// Opens the log of a data directory, or creates it with these members and a new incarnation.
pub(crate) fn open(
    data: &Path,
    setup: impl Fn(Incarnation) -> WalSetup,
    founders: ConfState,
    repair_sources: &mut dyn RecordSources,
) -> anyhow::Result<(Wal<StdDisk>, Restored)> {
    let disk = Arc::new(StdDisk);
    let directory = DataDirectory::open(data);
    let incarnation = directory.incarnation()?;
    let opened = match Wal::open(Arc::clone(&disk), data, setup(incarnation)) {
        Err(RecoverError::Corrupt(_) | RecoverError::Suspect(_)) => {
            repair(data, &setup(incarnation).identity, repair_sources)?;
            Wal::open(Arc::clone(&disk), data, setup(incarnation))
        }
        opened => opened,
    };
    match opened {
        Ok((wal, recovered)) => {
            warn_of_recovery(&wal, &recovered);
            Ok((wal, Restored::from(recovered)))
        }
        Err(RecoverError::Missing { .. }) => {
            refuse_remains_of_lost_log(data)?;
            let incarnation = directory.begin_incarnation(u32::from_le_bytes(system::random()?))?;
            let wal = Wal::create(disk, data, setup(incarnation), founders.clone())?;
            let ConfState { voters, learners } = &founders;
            tracing::info!(?voters, ?learners, "created a new log");
            Ok((wal, Restored::empty(founders)))
        }
        Err(RecoverError::Disk(error)) if error.operation == Operation::Read => {
            Err(error).context(UNREADABLE)
        }
        Err(error) => Err(error.into()),
    }
}

/// Files and folders whose presence shows that the directory has had a log.
const REMAINS: [&str; 4] = ["chapters", "spool", "starts", "projections.sled"];

/// Refuses to create a log where there are remains of an earlier one. That log was lost, or its
/// disk is not mounted.
fn refuse_remains_of_lost_log(data: &Path) -> anyhow::Result<()> {
    let names = StdDisk.list(data).unwrap_or_default(); // A missing directory is empty.
    if let Some(remains) = REMAINS
        .into_iter()
        .find(|remains| names.iter().any(|name| name == remains))
    {
        let data = data.display();
        bail!(
            "{data} has {remains} and no log in wal: is its disk mounted? If the log is gone for good, keep a copy of the \
             directory, remove this host from the cluster and let it join as a new host, into an empty folder"
        );
    }
    Ok(())
}

fn warn_of_recovery(wal: &Wal<StdDisk>, recovered: &Recovered) {
    if let TailEnd::Torn { .. } = recovered.ended {
        tracing::warn!(tail = ?recovered.ended, "removed an unfinished batch at the log's end; it was never acknowledged");
    }
    for location in wal.scrubbed() {
        tracing::warn!(place = %location,
            "unused disk space contained unexpected data; the disk may be failing. Nothing is lost; check \
             the disk, and replace it soon");
    }
}

/// Repairs a log until it opens. The error says what cannot be repaired.
fn repair(
    data: &Path,
    identity: &WalIdentity,
    repair_sources: &mut dyn RecordSources,
) -> anyhow::Result<()> {
    for _ in 0..MAX_REPAIRS {
        let Some(order) = repair::next_repair(&StdDisk, data, identity)? else {
            return Ok(());
        };
        match order.need {
            RepairInput::Nothing => repair::apply(&StdDisk, data, identity, &order, &[], &[])?,
            RepairInput::Records(need) => {
                repair_records(data, identity, &order, need, repair_sources)?
            }
        }
        tracing::warn!(damage = %order.damage, "repaired the log");
    }
    bail!("the log is damaged in more than {MAX_REPAIRS} places: replace the disk")
}

fn repair_records(
    data: &Path,
    identity: &WalIdentity,
    order: &RepairRequest,
    need: NeededRecords,
    repair_sources: &mut dyn RecordSources,
) -> anyhow::Result<()> {
    // A batch that holds only members can be restored without other hosts.
    let empty = Fetched {
        entries: Vec::new(),
        members: Vec::new(),
    };
    let empty = need.entries.is_none().then_some(empty);
    for Fetched { entries, members } in empty
        .into_iter()
        .chain(repair_sources.fetch_from_each_host(need))
    {
        match repair::apply(&StdDisk, data, identity, order, &entries, &members) {
            Err(RepairError::NotReproduced { .. } | RepairError::Entries { .. }) => {}
            repaired => return repaired.context("repair the log"),
        }
    }
    let damage = &order.damage;
    bail!(
        "{damage}; no other host gave these records back and nothing was changed: start again when others can be reached \
         that may have them. If none can, {REMEDY}"
    )
}

#[cfg(test)]
#[expect(
    clippy::disallowed_methods,
    reason = "damages files behind the log's back"
)]
mod tests {
    use std::path::PathBuf;

    use log_format::ids::{ClusterId, HostId, LogIndex, Term};
    use log_format::time::Timestamp;
    use log_format::wal::{Batch, Durability, EntryKind, FileStamp, HardState, WalOptions};

    use super::*;

    struct Peer(Vec<Vec<LogEntry>>);

    impl RecordSources for Peer {
        fn fetch_from_each_host(
            &mut self,
            _: NeededRecords,
        ) -> Box<dyn Iterator<Item = Fetched> + '_> {
            Box::new(self.0.drain(..).map(|entries| Fetched {
                entries,
                members: Vec::new(),
            }))
        }
    }

    #[test]
    fn a_damaged_batch_is_given_back_by_the_first_host_that_has_it() {
        let (data, file) = damaged("given-back", 4_096 + 120);
        let whole = vec![entry(1)];
        let other = vec![LogEntry {
            term: Term::new(9),
            ..entry(1)
        }];
        let (wal, restored) = open(
            &data,
            setup,
            members(),
            &mut Peer(vec![Vec::new(), other, whole.clone()]),
        )
        .unwrap();
        assert_eq!(restored.last, LogIndex::new(2));
        let read = wal
            .reader()
            .entries(LogIndex::new(1), LogIndex::new(2), u64::MAX)
            .unwrap();
        assert_eq!(read, whole);
        drop(wal);
        assert_eq!(
            std::fs::read(file).unwrap()[4_096 + 120],
            entry(1).data[120 - 104]
        );
    }

    #[test]
    fn a_damaged_header_needs_nobody() {
        for byte in [60, 4_096 + 20] {
            let (data, _) = damaged(&format!("header-{byte}"), byte);
            let (_, restored) = open(&data, setup, members(), &mut Peer(Vec::new())).unwrap();
            assert_eq!(restored.last, LogIndex::new(2));
        }
    }

    #[test]
    fn without_the_others_a_damaged_batch_is_refused_text_and_left_alone() {
        let (data, file) = damaged("refused", 4_096 + 120);
        let before = std::fs::read(&file).unwrap();
        let text = open(&data, setup, members(), &mut Peer(Vec::new()))
            .err()
            .unwrap()
            .to_string();
        assert!(text.contains("batch 1 (entries 1 to 1)"), "{text}");
        assert!(
            text.contains("start again when others can be reached"),
            "{text}"
        );
        assert!(
            text.contains("recover --config FILE --accept-tail-loss"),
            "it may have been alone: {text}"
        );
        assert!(std::fs::read(&file).unwrap() == before);
    }

    #[test]
    fn a_host_that_has_lost_its_log_does_not_begin_anew() {
        let (data, _) = damaged("lost", 4_096 + 120);
        std::fs::remove_dir_all(data.join("wal")).unwrap();
        for remains in REMAINS {
            std::fs::create_dir(data.join(remains)).unwrap();
            let text = open(&data, setup, members(), &mut Peer(Vec::new()))
                .err()
                .unwrap()
                .to_string();
            assert!(
                text.contains(&format!("has {remains} and no log")),
                "{text}"
            );
            std::fs::remove_dir(data.join(remains)).unwrap();
        }
        let begun = open(&data, setup, members(), &mut Peer(Vec::new())).unwrap();
        drop(begun);
        let incarnation = DataDirectory::open(&data).incarnation().unwrap();
        assert_ne!(
            incarnation,
            Incarnation::new(1),
            "it is another host than the one that was here"
        );
        open(&data, setup, members(), &mut Peer(Vec::new())).unwrap();
    }

    /// Makes a log of two batches with one damaged byte.
    fn damaged(name: &str, byte: usize) -> (PathBuf, PathBuf) {
        let data =
            std::env::temp_dir().join(format!("palisade-open-{}-{name}", std::process::id()));
        let _ = std::fs::remove_dir_all(&data); // It rarely exists.
        let mut wal = Wal::create(
            Arc::new(StdDisk),
            &data,
            setup(Incarnation::new(1)),
            members(),
        )
        .unwrap();
        for index in 1..=2 {
            wal.append(&Batch {
                hard_state: HardState {
                    term: Term::new(1),
                    vote: None,
                    commit: LogIndex::new(index - 1),
                },
                entries: &[entry(index)],
                conf_state: None,
                durability: Durability::Sync,
            })
            .unwrap();
        }
        drop(wal);
        let file = data.join("wal/0000000000000001.wal");
        let mut bytes = std::fs::read(&file).unwrap();
        bytes[byte] ^= 0x55;
        std::fs::write(&file, bytes).unwrap();
        (data, file)
    }

    fn entry(index: u64) -> LogEntry {
        let data = vec![0x37; 100];
        LogEntry {
            index: LogIndex::new(index),
            term: Term::new(1),
            kind: EntryKind::Normal,
            data,
        }
    }

    fn members() -> ConfState {
        ConfState::new([HostId::new(1)], [])
    }

    fn setup(incarnation: Incarnation) -> WalSetup {
        WalSetup {
            identity: WalIdentity {
                cluster: ClusterId::new([7; 16]),
                host: HostId::new(1),
                incarnation,
            },
            options: WalOptions { file_bytes: 16_384 },
            stamps: Box::new(|| FileStamp {
                nonce: 7,
                created_at: Timestamp::ZERO,
            }),
        }
    }
}
