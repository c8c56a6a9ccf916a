//! Restores the host's node from the disk. It opens the log and the spool of observations, and
//! replays what was committed since the last checkpoint or saved state.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell reads the witness key"
)]
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use actuators::system::random;
use anyhow::{Context, bail};
use config::Config;
use consensus::core::{Core, CoreConfig, Restored};
use log_format::disk::{Disk, StdDisk};
use log_format::history::History;
use log_format::ids::{LogIndex, OriginSequence};
use log_format::reserve::SpaceLimits;
use log_format::spool::{Spool, SpoolOptions, SpoolSetup};
use log_format::state::Name;
use log_format::wal::{FileStamp, Stamps, Wal, WalIdentity, WalOptions, WalReader, WalSetup};
use node::chapters::snapshot_of;
use node::seal::repair::{first_checked, repair};
use node::state::{self, Origin, Rewrite};
use node::witness::WitnessKey;
use node::{Identity, KnownHost, Node, Output, sequence_before_start};
use projections::model::ReadModels;
use tokio::runtime::Runtime;

use super::clocks::Clocks;
use super::peers::repair_sources::PeerRepairSources;
use super::storage::data_dir::DataDirectory;
use super::storage::{fold, log};
use super::supervisor::Progress;
use crate::checkpoints::Checkpoints;

/// The witness key's file below the directory of keys.
const WITNESS_KEY: &str = "witness.key";
/// A long fold saves its state at the end of a chapter if two conditions hold: this duration has
/// passed since the last save, and so has this multiple of the time that the save took.
const SAVE_AFTER: (Duration, u32) = (Duration::from_secs(1), 5);
/// How often a long fold writes its progress into the host's log.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// A host's restored state.
pub(crate) struct RestoredHost {
    pub(crate) identity: WalIdentity,
    pub(crate) wal: Wal<StdDisk>,
    pub(crate) spool: Spool<StdDisk>,
    /// The node, with all committed entries applied.
    pub(crate) node: Node,
    pub(crate) checkpoints: Checkpoints,
    /// The last entry in the checkpoint.
    pub(crate) saved: LogIndex,
}

impl RestoredHost {
    pub(crate) fn open(config: &Config, clocks: &Clocks, tokio: &Runtime) -> anyhow::Result<Self> {
        let (wal, restored) = open_log(config, clocks, tokio).context("open the log")?;
        let data = DataDirectory::open(&config.data);
        let identity = wal_identity(config, &data)?;
        let start = data.count_start().context("count this start")?;
        let (spool, spooled) =
            open_spool(config, identity, start, clocks).context("open the spool")?;
        let known_hosts = config.cluster.hosts.iter().map(|(id, host)| KnownHost {
            host: *id,
            name: host.name.clone(),
            addresses: host.addresses().collect(),
        });
        let WalIdentity {
            cluster,
            host,
            incarnation,
        } = identity;
        let node_identity = Identity {
            cluster,
            host,
            incarnation,
            spooled,
            start,
            hosts: known_hosts.collect(),
        };
        let mut node = build_node(config, node_identity, restored, &wal.reader(), clocks)?;
        let mut repair_sources = PeerRepairSources::new(config, identity, tokio);
        let (checkpoints, saved) = restore_state(
            config,
            &mut node,
            &wal.reader(),
            &mut repair_sources,
            clocks,
        )?;
        Ok(Self {
            identity,
            wal,
            spool,
            node,
            checkpoints,
            saved,
        })
    }
}

/// Opens the log and checks the chapters; damage is repaired if other hosts have the data.
fn open_log(
    config: &Config,
    clocks: &Clocks,
    tokio: &Runtime,
) -> anyhow::Result<(Wal<StdDisk>, Restored)> {
    if crate::recover::has_unfinished_recovery(&config.data) {
        bail!(
            "`palisade recover --accept-tail-loss` did not finish in {}: run it again",
            config.data.display()
        );
    }
    let setup = |incarnation| WalSetup {
        identity: WalIdentity {
            cluster: config.cluster.id,
            host: config.host,
            incarnation,
        },
        options: WalOptions::default(),
        stamps: stamps(clocks),
    };
    // A host without a log gets its incarnation later, and needs no repair sources.
    let identity = wal_identity(config, &DataDirectory::open(&config.data))?;
    let mut repair_sources = PeerRepairSources::new(config, identity, tokio);
    let opened = log::open(
        &config.data,
        setup,
        config.cluster.first_members(),
        &mut repair_sources,
    )?;
    let location = (&StdDisk, config.data.as_path());
    repair(
        location,
        &opened.0.reader(),
        first_checked(location, opened.1.hard_state.commit),
        &mut repair_sources,
    )?;
    Ok(opened)
}

/// Builds the log's identity from the host's id in the configuration and the incarnation in the
/// data directory.
fn wal_identity(config: &Config, data: &DataDirectory) -> anyhow::Result<WalIdentity> {
    let incarnation = data.incarnation().context("read the incarnation")?;
    Ok(WalIdentity {
        cluster: config.cluster.id,
        host: config.host,
        incarnation,
    })
}

/// Stamps for new files of log and spool.
fn stamps(clocks: &Clocks) -> Stamps {
    let clocks = clocks.clone();
    Box::new(move || FileStamp {
        nonce: random().map(u64::from_le_bytes).unwrap_or_default(),
        created_at: clocks.now().wall,
    })
}

/// Opens the spool, and returns it with its last sequence number. The log has already created and
/// locked the directory.
fn open_spool(
    config: &Config,
    identity: WalIdentity,
    start: u32,
    clocks: &Clocks,
) -> anyhow::Result<(Spool<StdDisk>, Option<OriginSequence>)> {
    let setup = SpoolSetup {
        identity,
        options: SpoolOptions::default(),
        given_upto: sequence_before_start(start),
        limits: SpaceLimits::default(),
        stamps: stamps(clocks),
    };
    let (spool, recovery) = Spool::open(Arc::new(StdDisk), &config.data, setup)?;
    for damage in &recovery.damage {
        tracing::error!(%damage, "the spool is damaged; skipping the damaged records");
    }
    Ok((spool, recovery.last))
}

fn build_node(
    config: &Config,
    identity: Identity,
    mut restored: Restored,
    log: &WalReader<StdDisk>,
    clocks: &Clocks,
) -> anyhow::Result<Node> {
    let history = history(&config.data, log);
    let seals = history.seals().context("read the seals of the chapters")?;
    let committed = seals.partition_point(|seal| seal.last.index <= restored.hard_state.commit);
    restored.snapshot = snapshot_of(seals.get(..committed).unwrap_or_default());
    let base = restored.base;
    let seed = u64::from_le_bytes(random()?);
    let core = Core::new(
        &CoreConfig::new(config.host),
        restored,
        Box::new(history),
        seed,
    )
    .context("restore consensus from the log")?;
    let node = Node::new(identity, core, random()?, clocks.now());
    Ok(node.with_chapters(
        config.log,
        seals,
        base,
        load_or_create_witness_key(&config.data)?,
    ))
}

fn history(data: &Path, log: &WalReader<StdDisk>) -> History<StdDisk> {
    History::new(Arc::new(StdDisk), data, log.clone())
}

/// The key with which this host signs seals, made at the first start.
fn load_or_create_witness_key(data: &Path) -> anyhow::Result<WitnessKey> {
    let directory = data.join("tls");
    StdDisk.create_dir(&directory)?;
    let path = directory.join(WITNESS_KEY);
    let seed = match std::fs::read(&path) {
        Ok(bytes) => <[u8; 32]>::try_from(bytes.as_slice()).ok(),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            let seed: [u8; 32] = random()?;
            DataDirectory::open(&directory)
                .replace_bytes(WITNESS_KEY, &seed)
                .context("keep the witness key")?;
            Some(seed)
        }
        Err(error) => return Err(error).with_context(|| format!("read {}", path.display())),
    };
    let invalid_key_message = || {
        format!(
            "{} is not a key of 32 bytes; remove it, and the next start makes another",
            path.display()
        )
    };
    seed.as_ref()
        .and_then(WitnessKey::from_seed)
        .with_context(invalid_key_message)
}

/// Restores the projections from their checkpoint if the log reaches that far, or else from a saved
/// state. Then folds what was committed since.
fn restore_state(
    config: &Config,
    node: &mut Node,
    log: &WalReader<StdDisk>,
    repair_sources: &mut PeerRepairSources<'_>,
    clocks: &Clocks,
) -> anyhow::Result<(Checkpoints, LogIndex)> {
    let (mut checkpoints, mut folded) = Checkpoints::open(&config.data);
    let checkpoint_index = folded.applied();
    let commit = node.consensus().commit;
    refuse_truncated_log(&config.data, checkpoint_index, log.last().index)?;
    if commit < checkpoint_index {
        tracing::warn!(ahead = %checkpoint_index, %commit, "checkpoints are ahead of the committed log; starting without them");
        checkpoints = checkpoints.cleared();
        folded = ReadModels::default();
    }
    let saved = folded.applied();
    let history = history(&config.data, log);
    let fold =
        |folded: &mut ReadModels, origin| fold_and_save(&history, commit, folded, origin, clocks);
    let (folded, summary) =
        state::restore(&history, commit, folded, repair_sources, fold).context("fold the log")?;
    node.restore(folded, summary.open_bytes);
    start_node(node)?;
    tracing::info!(%commit, "folded the log");
    Ok((checkpoints, saved))
}

/// Folds up to the committed entry. A long fold reports its progress and saves intermediate states,
/// from which the next start can continue.
fn fold_and_save(
    history: &History<StdDisk>,
    commit: LogIndex,
    folded: &mut ReadModels,
    origin: Origin,
    clocks: &Clocks,
) -> anyhow::Result<fold::FoldSummary> {
    let from = folded.applied();
    let now = || clocks.now().monotonic;
    tracing::info!(saved = %from, %commit, "folding the log from its checkpoint or saved state");
    let mut progress = Progress::default();
    let mut next_report = now() + PROGRESS_INTERVAL;
    let mut save_at = now() + SAVE_AFTER.0;
    let mut report_progress = |index: LogIndex| {
        let percent = 100 * (index.get() - from.get()) / (commit.get() - from.get());
        progress.report(
            now(),
            format_args!("reading the log: entry {index} of {commit}, {percent} %"),
        );
        if next_report <= now() {
            next_report = now() + PROGRESS_INTERVAL;
            tracing::info!(entry = %index, %commit, percent, "reading the log");
        }
    };
    loop {
        let may_stop = || origin == Origin::Log && save_at <= now();
        let summary =
            fold::fold_in_parallel(history, folded, commit, &may_stop, &mut report_progress)?;
        let Some((chapter, last)) = summary.stopped_at else {
            return Ok(summary);
        };
        let began = now();
        let saved = state::write(
            history,
            folded,
            Name {
                chapter,
                is_past: false,
            },
            last,
        )
        .and_then(|_| state::tidy(history, chapter, &folded.erased_data(), Rewrite::Whole));
        if let Err(error) = saved {
            tracing::warn!(%chapter, error = format!("{error:#}"), "cannot save the state on the way");
        }
        save_at = now() + SAVE_AFTER.0.max((now() - began) * SAVE_AFTER.1);
    }
}

/// Refuses a log that ends before its checkpoint. A checkpoint covers only durable entries, so such
/// a log has lost its end. A host that continued with it would forget entries that it has
/// acknowledged.
fn refuse_truncated_log(
    data: &Path,
    checkpoint_index: LogIndex,
    last: LogIndex,
) -> anyhow::Result<()> {
    if checkpoint_index <= last {
        return Ok(());
    }
    let data = data.display();
    bail!(
        "the log in {data}/wal ends with entry {last}, but this host had applied entry {checkpoint_index}, says its checkpoint: the newest \
         files of the log are missing. Put them back. If they are gone for good, keep a copy of the directory; if there are \
         other hosts, remove this one from the cluster and let it join as a new host, into an empty folder; if there are none, \
         delete {data}/projections.sled, and the host goes on with what is left"
    )
}

/// Lets the node check its restored state.
fn start_node(node: &mut Node) -> anyhow::Result<()> {
    let mut outputs = Vec::new();
    node.start(&mut outputs);
    for output in outputs {
        if let Output::Halt(reason) = output {
            return Err(reason.into());
        }
    }
    Ok(())
}
