#![expect(clippy::disallowed_methods, reason = "works on real files")]

use std::fs;
use std::sync::Arc;

use config::Config;
use config::provision::{FirewallSwitch, NewCluster, NewHost, provision};
use log_format::disk::{Disk, StdDisk};
use log_format::event::{ChapterCut, ChapterEvent, Event, HostActive, HostEvent};
use log_format::ids::{ChapterNumber, ClusterId, Incarnation, LogIndex, Term};
use log_format::verify::{self, LogView};
use log_format::wal::{ConfState, LogPosition, Wal, WalIdentity};
use log_format::{chapter, render};
use node::{SealOrder, seal, witness};

use super::*;

const OLD_CLUSTER: ClusterId = ClusterId::new([7; 16]);
/// The number of entries in each test log. The last entry is uncommitted.
const LAST_INDEX: u64 = 9;

#[test]
fn a_learner_with_chapters_continues_alone_with_all_its_data() {
    let host = StoppedHost::new("learner", 2, 2);
    let before = host.log_lines();
    let local_files = ["switch", "names", "metrics-token", "files/a-list"];
    fs::create_dir(host.config.data.join("files")).unwrap();
    for name in local_files {
        fs::write(host.config.data.join(name), name).unwrap();
    }
    fs::create_dir(host.folder.join("data.recovering")).unwrap(); // Left by an interrupted attempt.
    let forced = force_new_cluster(&host.configuration).unwrap();
    assert_eq!(
        (forced.host, forced.kept.get(), forced.committed.get()),
        (HostId::new(2), LAST_INDEX, LAST_INDEX - 1)
    );
    assert_eq!(
        (forced.previous, forced.removed),
        (OLD_CLUSTER, vec![HostId::new(1)])
    );
    assert!(!host.folder.join("data.recovering").exists());

    let new = config::load(&host.configuration).unwrap();
    assert_eq!(
        (new.cluster.id, &new.data, &new.cluster.ca_key),
        (forced.cluster, &forced.data, &forced.ca_key)
    );
    for file in [
        &new.cluster.ca,
        &new.cluster.ca_key,
        &new.cluster.certificate,
        &new.cluster.key,
    ] {
        assert!(
            fs::read_to_string(file).unwrap().contains("-----BEGIN"),
            "{}",
            file.display()
        );
    }
    for name in local_files {
        assert_eq!(
            fs::read_to_string(new.data.join(name)).unwrap(),
            name,
            "no other host has it"
        );
    }
    let report = verify::verify(&StdDisk, &new.data, &witness::is_signed).unwrap();
    assert!(report.is_sound(), "{:?}", report.problems);
    assert_eq!(report.chapters, 2, "the one that was cut is sealed too");
    assert!(
        chapter::read_seals(&StdDisk, &new.data)
            .unwrap()
            .iter()
            .all(|seal| seal.cluster == OLD_CLUSTER)
    );
    let after = log_lines(&new.data);
    assert_eq!(after[..before.len()], before);
    assert!(
        after[before.len()].contains("ClusterForced"),
        "{}",
        after[before.len()]
    );
    let (wal, opened) = Wal::open(
        Arc::new(StdDisk),
        &new.data,
        replayed::wal_setup(identity(&new)),
    )
    .unwrap();
    assert_eq!(opened.conf_state, ConfState::new([HostId::new(2)], []));
    assert_eq!(opened.hard_state.commit, opened.last.index);
    assert_eq!(
        wal.reader().base().index,
        LogIndex::new(5),
        "new hosts fetch the old cluster's chapters"
    );
    // The old cluster's files are unchanged, and the host can return to them.
    fs::rename(&forced.old_configuration, &host.configuration).unwrap();
    assert_eq!(host.log_lines(), before);
    assert!(force_new_cluster(&host.configuration).is_ok());
}

#[test]
fn a_running_host_is_never_recovered() {
    let host = StoppedHost::new("running", 1, 1);
    let _lock = StdDisk.lock(&host.config.data.join("LOCK")).unwrap();
    for error in [
        force_new_cluster(&host.configuration).unwrap_err(),
        accept_tail_loss(&host.config.data, Others::Count).unwrap_err(),
    ] {
        assert!(
            matches!(error, RecoverError::Refused(Refusal::Running(_))),
            "{error}"
        );
    }
    assert!(!has_unfinished_recovery(&host.config.data));
}

#[test]
fn a_damaged_end_is_cut_off_only_if_no_other_host_may_have_it() {
    let host = StoppedHost::new("several", 3, 1);
    host.damage();
    let refused = accept_tail_loss(&host.config.data, Others::Count).unwrap_err();
    assert!(
        matches!(
            refused,
            RecoverError::Refused(Refusal::NotAlone { members: 3 })
        ),
        "{refused}"
    );
    let damaged = force_new_cluster(&host.configuration).unwrap_err();
    assert!(
        matches!(damaged, RecoverError::Refused(Refusal::Damaged(_))),
        "{damaged}"
    );
    let accepted = accept_tail_loss(&host.config.data, Others::GivenUp).unwrap();
    assert_eq!(
        (accepted.kept.get(), accepted.written.get()),
        (LAST_INDEX - 2, LAST_INDEX - 1)
    );
    assert_eq!(accepted.loss.unwrap().lost_upto, LogIndex::new(LAST_INDEX));
    let forced = force_new_cluster(&host.configuration).unwrap();
    assert_eq!(forced.removed, [2, 3].map(HostId::new));
}

#[test]
fn the_next_attempt_records_an_interrupted_cut() {
    let host = StoppedHost::new("unfinished", 1, 1);
    let data = &host.config.data;
    let sound = accept_tail_loss(data, Others::Count).unwrap_err();
    assert!(
        matches!(sound, RecoverError::Refused(Refusal::NotDamaged)),
        "{sound}"
    );
    fs::write(data.join("recovering"), b"").unwrap();
    fs::write(data.join("wal/0000000000000001.wal.1.cut"), [1; 4_096]).unwrap();
    assert!(has_unfinished_recovery(data));
    let accepted = accept_tail_loss(data, Others::Count).unwrap();
    assert!(accepted.loss.is_none() && !has_unfinished_recovery(data));
    let last = host.log_lines().pop().unwrap();
    assert!(
        last.contains("TailLossAccepted") && last.contains("4096"),
        "{last}"
    );
}

/// A stopped host of a cluster. It has one sealed chapter and one that is cut but not sealed. Its
/// log begins after the first chapter.
struct StoppedHost {
    folder: PathBuf,
    configuration: PathBuf,
    config: Config,
}

impl StoppedHost {
    fn new(name: &str, hosts: u16, host_number: usize) -> Self {
        let folder =
            std::env::temp_dir().join(format!("palisade-recover-{}-{name}", std::process::id()));
        let _ = fs::remove_dir_all(&folder); // It is mostly not there.
        let cluster = NewCluster {
            id: OLD_CLUSTER,
            hosts: (1..=hosts).map(new_host).collect(),
        };
        let configuration = provision(&cluster, &folder)
            .unwrap()
            .swap_remove(host_number - 1)
            .configuration;
        let config = config::load(&configuration).unwrap();
        write_log(&config);
        Self {
            folder: configuration.parent().unwrap().to_owned(),
            configuration,
            config,
        }
    }

    fn log_lines(&self) -> Vec<String> {
        log_lines(&self.config.data)
    }

    /// Corrupts a byte of the second to last entry.
    fn damage(&self) {
        let files = StdDisk.list(&self.config.data.join("wal")).unwrap();
        let newest = files.iter().rfind(|name| name.ends_with(".wal")).unwrap();
        let path = self.config.data.join("wal").join(newest);
        let mut bytes = fs::read(&path).unwrap();
        let batches: Vec<usize> = (0..bytes.len())
            .step_by(4_096)
            .filter(|at| bytes[*at..].starts_with(b"WBAT"))
            .collect();
        bytes[batches[batches.len() - 2] + 150] ^= 0x10;
        fs::write(&path, bytes).unwrap();
    }
}

impl Drop for StoppedHost {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(self.folder.parent().unwrap());
    }
}

fn write_log(config: &Config) {
    let host = config.host;
    let data = &config.data;
    let setup = replayed::wal_setup(identity(config));
    let mut wal = Wal::create(
        Arc::new(StdDisk),
        data,
        setup,
        config.cluster.first_members(),
    )
    .unwrap();
    let mut after = log_format::time::Timestamp::ZERO;
    for index in 1..=LAST_INDEX {
        let cut = |chapter, last| {
            let chapter = ChapterNumber::new(chapter);
            let last = LogIndex::new(last);
            Event::Chapter(ChapterEvent::Cut(ChapterCut { chapter, last }))
        };
        let event = match index {
            3 => cut(1, 2),
            6 => cut(2, 5),
            _ => Event::Host(HostEvent::Active(HostActive { host })),
        };
        let at = LogPosition {
            term: Term::new(1),
            index: LogIndex::new(index),
        };
        let entry = replayed::new_entry(at, host, after, vec![event]).unwrap();
        after = verify::decode(&entry).unwrap().unwrap().accepted_at;
        append(&mut wal, entry, index);
        if index == 2 {
            let history = log_format::history::History::new(Arc::new(StdDisk), data, wal.reader());
            let chapter = ChapterNumber::new(1);
            let first = LogIndex::new(1);
            let last = LogIndex::new(2);
            let order = SealOrder {
                chapter,
                first,
                last,
                previous: None,
            };
            seal::seal(&StdDisk, data, OLD_CLUSTER, &history, &order, &mut || {}).unwrap();
            wal.start_new_file_after(LogIndex::new(2)).unwrap();
        }
    }
    wal.retire(LogIndex::new(3)).unwrap();
}

fn append(wal: &mut Wal<StdDisk>, entry: log_format::wal::LogEntry, index: u64) {
    use log_format::wal::{Batch, Durability, HardState};
    let commit = LogIndex::new(index.min(LAST_INDEX - 1));
    let hard_state = HardState {
        term: Term::new(1),
        vote: None,
        commit,
    };
    wal.append(&Batch {
        hard_state,
        entries: &[entry],
        conf_state: None,
        durability: Durability::Sync,
    })
    .unwrap();
}

fn identity(config: &Config) -> WalIdentity {
    WalIdentity {
        cluster: config.cluster.id,
        host: config.host,
        incarnation: Incarnation::new(1),
    }
}

fn log_lines(data: &Path) -> Vec<String> {
    let view = LogView::open(&StdDisk, data).unwrap();
    let entries = view
        .entries(LogIndex::new(1))
        .map(|entry| render::entry_lines(&entry.unwrap()).join(" "));
    entries.collect()
}

fn new_host(number: u16) -> NewHost {
    NewHost {
        name: format!("host{number}"),
        address: ([127, 0, 0, 1], 7_100 + number).into(),
        console: ([127, 0, 0, 1], 8_440 + number).into(),
        plain_console: true,
        devices: Vec::new(),
        playback: None,
        firewall: FirewallSwitch::Off,
    }
}
