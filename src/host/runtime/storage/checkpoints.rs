//! Thread that writes checkpoints of the projections, and rebuilds them on request. It folds its
//! own copies, so the driver neither waits nor copies.
//!
//! ```text
//!  checkpoint: last checkpoint ──log's tail──> copy ──> disk
//!  rebuild:    saved state ─────log──> new state ──> driver swaps ──> old state
//!                                           └─ copy ──same entry──> equal? else log a divergence
//! ```

#![expect(
    clippy::disallowed_methods,
    reason = "this shell owns the thread of the checkpoints"
)]
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actuators::system;
use anyhow::{Context, anyhow, bail};
use consensus::rt::writer::DurableCommit;
use log_format::disk::StdDisk;
use log_format::history::History;
use log_format::ids::LogIndex;
use node::{Handover, Input, state};
use projections::model::ReadModels;
use projections::model::projection::Progress;
use projections::protection::Part;

use super::fold;
use crate::checkpoints::Checkpoints;
use crate::runtime::handle::HostHandle;
use crate::runtime::state::{CheckpointStatus, EndedRebuild, SharedState};

/// How often to check whether a checkpoint is due.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// How often to check while checkpoints contain erased data.
const POLL_INTERVAL_SHORT: Duration = Duration::from_secs(1);
/// A checkpoint is due after this many entries. A starting host folds that many in a tenth of a
/// second.
const CHECKPOINT_AFTER_ENTRIES: u64 = 50_000;
/// Time after which a checkpoint is due if the log has advanced.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(60);
/// The thread rests this many times as long as it works. Reading and writing a million blocks takes
/// seconds: without rests, checkpoints cost an eighth of the throughput of three hosts on one
/// machine.
const REST_FACTOR: u32 = 40;
/// How many times rebuilt projections are offered to the driver. Each offer is closer to the log's
/// end, unless the log grows faster than it is folded.
const MAX_HANDOVERS: u32 = 64;
/// How long to wait for the driver, which never sleeps nearly as long.
const DRIVER_TIMEOUT: Duration = Duration::from_secs(60);

enum Command {
    /// Rebuild all projections.
    Rebuild,
    /// The driver's answer to an offer of rebuilt projections.
    Answer(Handover),
}

/// Sends commands to the thread. At most one rebuild and one answer wait.
#[derive(Clone)]
pub(crate) struct CheckpointHandle(Sender<Command>);

impl CheckpointHandle {
    /// Rebuilds all projections, unless a rebuild runs. Returns the rebuild's number since the
    /// start.
    pub(crate) fn rebuild(&self, shared: &SharedState) -> u64 {
        let mut checkpoint_status = checkpoint_status(shared);
        if checkpoint_status.rebuild.is_none() {
            checkpoint_status.rebuilds += 1;
            checkpoint_status.rebuild = Some(LogIndex::default());
            let _ = self.0.send(Command::Rebuild); // Without the thread the process is stopping.
        }
        checkpoint_status.rebuilds
    }

    /// Passes on the driver's answer to an offer of rebuilt projections.
    pub(crate) fn hand_back(&self, handover: Handover) {
        let _ = self.0.send(Command::Answer(handover)); // Without the thread the process is stopping.
    }
}

/// Receives commands, on the thread.
pub(crate) struct CommandReceiver(Receiver<Command>);

/// The two ends of the thread's queue. The thread ends when all senders are gone; an unfinished
/// checkpoint is not needed.
pub(crate) fn channel() -> (CommandReceiver, CheckpointHandle) {
    let (sender, commands) = std::sync::mpsc::channel();
    (CommandReceiver(commands), CheckpointHandle(sender))
}

/// What the thread starts with.
pub(crate) struct CheckpointSetup {
    pub(crate) checkpoints: Checkpoints,
    pub(crate) saved: LogIndex,
    pub(crate) host: Arc<HostHandle>,
    pub(crate) durable: DurableCommit,
}

struct CheckpointWorker {
    checkpoints: Checkpoints,
    history: History<StdDisk>,
    host: Arc<HostHandle>,
    durable: DurableCommit,
    saved: LogIndex,
}

pub(crate) fn start(
    CommandReceiver(commands): CommandReceiver,
    checkpoint_setup: CheckpointSetup,
) -> std::io::Result<()> {
    let CheckpointSetup {
        checkpoints,
        saved,
        host,
        durable,
    } = checkpoint_setup;
    let history = host.history();
    checkpoint_status(&host.state).saved = saved;
    let writer = CheckpointWorker {
        checkpoints,
        history,
        host,
        durable,
        saved,
    };
    let run = move || {
        system::lower_priority();
        writer.run(&commands);
    };
    std::thread::Builder::new()
        .name("checkpoints".to_owned())
        .spawn(run)?;
    Ok(())
}

fn checkpoint_status(shared: &SharedState) -> MutexGuard<'_, CheckpointStatus> {
    shared
        .checkpoint_status
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
}

impl CheckpointWorker {
    fn run(mut self, commands: &Receiver<Command>) {
        let mut rest_until = Instant::now();
        let mut next = Instant::now() + CHECKPOINT_INTERVAL;
        loop {
            match commands.recv_timeout(self.poll_interval()) {
                Ok(Command::Rebuild) => self.rebuild(commands),
                Ok(Command::Answer(_)) => {} // Too late: the rebuild has failed.
                Err(RecvTimeoutError::Disconnected) => return,
                Err(RecvTimeoutError::Timeout) => {}
            }
            // A checkpoint must not be ahead of the durable log, since that is how a host detects
            // that it has lost its log's end.
            let upto = self.applied().min(self.durable.get());
            let must_erase = (self.saved.next()..=upto).contains(&*self.host.state.erased.borrow());
            let has_many_entries =
                upto.get().saturating_sub(self.saved.get()) >= CHECKPOINT_AFTER_ENTRIES;
            let started = Instant::now();
            let is_due = (has_many_entries && rest_until <= started) || next <= started;
            if upto <= self.saved || !(is_due || must_erase) {
                continue;
            }
            self.write(upto);
            let took = started.elapsed();
            rest_until = Instant::now() + took * REST_FACTOR;
            next = rest_until.max(Instant::now() + CHECKPOINT_INTERVAL);
        }
    }

    fn applied(&self) -> LogIndex {
        *self.host.state.applied.borrow()
    }

    fn poll_interval(&self) -> Duration {
        if self.saved < *self.host.state.erased.borrow() {
            POLL_INTERVAL_SHORT
        } else {
            POLL_INTERVAL
        }
    }

    /// The parts of the live read models. Checkpoints share most of their attacks with these parts.
    fn live_attack_parts(&self) -> Vec<Part> {
        self.host.views().attacks.parts()
    }

    fn write(&mut self, upto: LogIndex) {
        let served = self.live_attack_parts();
        let last = self.checkpoints.read(&served);
        // A host that has caught up by a snapshot may lack the entries after its checkpoint.
        let mut folded =
            state::load_newer_than(&self.history, &last, upto, &served).unwrap_or(last);
        if let Err(error) = self.fold(&mut folded, upto, |_| {}) {
            tracing::warn!(
                error = format!("{error:#}"),
                "cannot fold the log for a checkpoint"
            );
            return;
        }
        match self.checkpoints.save(&folded) {
            Ok(()) => {
                tracing::debug!(%upto, "wrote a checkpoint");
                checkpoint_status(&self.host.state).saved = folded.applied();
            }
            Err(error) => {
                tracing::warn!(
                    error = format!("{:#}", anyhow::Error::new(error)),
                    "cannot write a checkpoint"
                );
                self.discard();
            }
        }
        self.saved = upto; // After a failure, too: the next checkpoint comes when it is due.
    }

    fn discard(&mut self) {
        self.checkpoints.clear();
        checkpoint_status(&self.host.state).saved = Default::default();
    }

    fn fold(
        &self,
        folded: &mut ReadModels,
        upto: LogIndex,
        report: impl Fn(LogIndex),
    ) -> anyhow::Result<()> {
        fold::fold_on_this_thread(&self.history, folded, upto, report).map(drop)
    }

    /// Rebuilds the projections from the newest saved state on, puts them in use, and compares them
    /// with the old ones.
    fn rebuild(&mut self, commands: &Receiver<Command>) {
        let result = self.replace_live_projections(commands);
        let mut checkpoint_status = checkpoint_status(&self.host.state);
        let number = checkpoint_status.rebuilds;
        checkpoint_status.rebuild = None;
        let ended = match result {
            Ok((index, differed)) => EndedRebuild {
                number,
                index,
                differed,
                failure: String::new(),
            },
            Err(error) => {
                let failure = format!("{error:#}");
                tracing::error!(
                    error = failure,
                    "cannot rebuild the projections; the old ones stay in use"
                );
                EndedRebuild {
                    number,
                    index: LogIndex::default(),
                    differed: Vec::new(),
                    failure,
                }
            }
        };
        checkpoint_status.diverged.extend(
            ended
                .differed
                .iter()
                .map(|name| (name.clone(), ended.index)),
        );
        let is_divergence = !ended.differed.is_empty();
        checkpoint_status.last = Some(ended);
        drop(checkpoint_status);
        if is_divergence {
            self.discard(); // The wrong state came from the checkpoint.
            self.saved = LogIndex::default();
            let _ = self.host.inbox.offer(Input::Plan); // Otherwise the firewall compares with the log later.
        }
    }

    /// Replaces the live projections with rebuilt ones. Returns the entry at which they took over,
    /// and the old ones that differed.
    fn replace_live_projections(
        &mut self,
        commands: &Receiver<Command>,
    ) -> anyhow::Result<(LogIndex, Vec<String>)> {
        let host = Arc::clone(&self.host);
        let report_progress = |index| checkpoint_status(&host.state).rebuild = Some(index);
        let saved =
            state::load_newer_than(&self.history, &ReadModels::default(), self.applied(), &[]);
        let mut rebuilt = Box::new(saved.unwrap_or_default());
        self.fold(&mut rebuilt, self.applied(), report_progress)
            .context("fold chapters and log")?;
        let mut copy = rebuilt.clone();
        for _ in 0..MAX_HANDOVERS {
            self.fold(&mut rebuilt, self.applied(), report_progress)
                .context("fold the log's tail")?;
            let offered = self.host.inbox.offer(Input::Folded(rebuilt));
            offered.map_err(|_| anyhow!("this host is too busy; ask again"))?;
            match await_driver_answer(commands)? {
                Handover::Taken { index, old } => {
                    self.fold(&mut copy, index, report_progress)
                        .context("fold the log's tail")?;
                    let differed = differing_projections(index, &old, &copy);
                    return Ok((index, differed));
                }
                Handover::TooFarBehind {
                    applied: _,
                    green: given_back,
                } => rebuilt = given_back,
            }
        }
        bail!("the log grows faster than it is folded; ask again when less is written")
    }
}

fn await_driver_answer(commands: &Receiver<Command>) -> anyhow::Result<Handover> {
    let deadline = Instant::now() + DRIVER_TIMEOUT;
    loop {
        let time_left = deadline.saturating_duration_since(Instant::now());
        match commands
            .recv_timeout(time_left)
            .context("this host's driver does not answer")?
        {
            Command::Answer(handover) => return Ok(handover),
            Command::Rebuild => {} // A rebuild runs already.
        }
    }
}

/// Names the live projections whose state differs from a fresh fold of the log at this entry.
fn differing_projections(index: LogIndex, served: &ReadModels, folded: &ReadModels) -> Vec<String> {
    let mut differed = Vec::new();
    for (served, folded) in served.progress().into_iter().zip(folded.progress()) {
        let Progress { state_hash, .. } = served;
        if state_hash == folded.state_hash {
            tracing::info!(projection = %folded, %index, "rebuilt; equal to the projection in use");
        } else {
            tracing::error!(
                projection = %folded,
                %index,
                served = log_format::seal::hex(&state_hash),
                folded = log_format::seal::hex(&folded.state_hash),
                "DIVERGED: what was served is not the fold of the log. The new fold serves now; keep the data directory \
                 and this host's log for analysis"
            );
            differed.push(folded.to_string());
        }
    }
    differed
}
