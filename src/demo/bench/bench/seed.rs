//! Writes the data directory of a host with a long history, such as millions of attacks: a real
//! log, with which `palisade serve` can start.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use cli::output;
use config::provision::{self, FirewallSwitch, NewCluster, NewHost};
use log_format::disk::StdDisk;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::ChapterCut;
use log_format::ids::{ChapterNumber, ClusterId, HostId, LogIndex, Salt, Term};
use log_format::time::Timestamp;
use log_format::wal::{
    Batch, Durability, EntryKind, FileStamp, HardState, LogEntry, Wal, WalIdentity, WalOptions,
    WalSetup,
};
use palisade::runtime::storage::data_dir::DataDirectory;
use projections::cluster::chapters::ChapterLimits;
use serde::Serialize;

use super::rows::Rows;

/// The host's ports on loopback: for peers, and for the console.
const PEER_PORT: u16 = 7_090;
const CONSOLE_PORT: u16 = 7_091;
/// Bytes per batch: enough that syncs take little of the time, and half of what the log allows.
const BATCH_BYTES: usize = 4 << 20;
const TERM: Term = Term::new(1);
const SEED: u64 = 1;

#[derive(Serialize)]
struct Seeded<'a> {
    rows: u64,
    configuration: &'a str,
}

pub(super) fn run(rows: u64, folder: &Path) -> anyhow::Result<()> {
    let entries = (1..)
        .map(LogIndex::new)
        .zip(Rows::new(rows, SEED, now()))
        .map(|(index, mut envelope)| {
            add_chapter_cut(&mut envelope, index);
            envelope
        });
    let configuration = write_host(folder, entries)?;
    output::merge_into_result(&Seeded {
        rows,
        configuration: &configuration.to_string_lossy(),
    });
    println!(
        "{rows} attacks: palisade serve --config {}",
        configuration.display()
    );
    Ok(())
}

/// The present time, in whole seconds.
pub(super) fn now() -> Timestamp {
    Timestamp::from_seconds(actuators::system::now().since(Timestamp::ZERO).as_secs())
}

/// Creates a cluster of one host with this log in a new folder. Returns its configuration's path.
pub(super) fn write_host(
    folder: &Path,
    log: impl Iterator<Item = Envelope>,
) -> anyhow::Result<PathBuf> {
    let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let host = NewHost {
        name: "seeded".to_owned(),
        address: address(PEER_PORT),
        console: address(CONSOLE_PORT),
        plain_console: true,
        devices: Vec::new(),
        playback: None,
        firewall: FirewallSwitch::Off,
    };
    let now = now();
    let cluster = NewCluster {
        id: ClusterId::new([0x5e; 16]),
        hosts: vec![host],
    };
    let provisioned = provision::provision(&cluster, folder)?;
    let configuration = &provisioned
        .first()
        .context("a cluster has a host")?
        .configuration;
    let config = config::load(configuration)?;
    let incarnation = DataDirectory::open(&config.data).begin_incarnation(1)?;
    let mut nonce = 0;
    let setup = WalSetup {
        identity: WalIdentity {
            cluster: config.cluster.id,
            host: config.host,
            incarnation,
        },
        options: WalOptions::default(),
        stamps: Box::new(move || {
            nonce += 1;
            FileStamp {
                nonce,
                created_at: now,
            }
        }),
    };
    let mut wal = Wal::create(
        Arc::new(StdDisk),
        &config.data,
        setup,
        config.cluster.first_members(),
    )?;
    let mut log = log.peekable();
    let mut entries = Vec::new();
    let mut bytes = 0;
    for index in (1..).map(LogIndex::new) {
        let Some(envelope) = log.next() else { break };
        let data = envelope.encode()?;
        bytes += data.len();
        entries.push(LogEntry {
            index,
            term: TERM,
            kind: EntryKind::Normal,
            data,
        });
        if bytes >= BATCH_BYTES || log.peek().is_none() {
            append(&mut wal, config.host, &entries)?;
            entries.clear();
            bytes = 0;
        }
    }
    Ok(configuration.clone())
}

/// Cuts the log into chapters of the size that a leader chooses.
fn add_chapter_cut(envelope: &mut Envelope, index: LogIndex) {
    let last = index.get() - 1;
    let size = ChapterLimits::default().entries;
    if last > 0 && last.is_multiple_of(size) {
        let cut = ChapterCut {
            chapter: ChapterNumber::new(last / size),
            last: LogIndex::new(last),
        };
        let observed_at = envelope.accepted_at;
        let salt = Salt::new([0x5a; 16]);
        envelope.events.push(Recorded {
            observed_at,
            salt,
            event: cut.into(),
        });
    }
}

fn append(wal: &mut Wal<StdDisk>, host: HostId, entries: &[LogEntry]) -> anyhow::Result<()> {
    let commit = entries.last().map(|entry| entry.index).unwrap_or_default();
    let hard_state = HardState {
        term: TERM,
        vote: Some(host),
        commit,
    };
    let batch = Batch {
        hard_state,
        entries,
        conf_state: None,
        durability: Durability::Sync,
    };
    wal.append(&batch).context("write the log")?;
    Ok(())
}
