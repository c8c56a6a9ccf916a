//! Ends the open connections of blocked sources, in a process that runs only while there are new
//! blocks. Blocks do not wait for it, and it uses at most a twentieth of a core.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use actuators::firewall::Flows;
use anyhow::anyhow;
use log_format::event::PortRange;

use super::process::describe;
use crate::runtime::workers::role::WorkerRole;
use crate::runtime::workers::worker::{Link, UnconfinedWorker};
use crate::runtime::workers::{Worker, Workers};

/// The maximum number of queued sources. The connections of further ones are left to time out.
const MAX_WAITING: usize = 4_096;
/// Sources blocked within this time are handled together.
const BATCH_WINDOW: Duration = Duration::from_millis(100);
/// The pause after a batch is this many times as long as the batch took.
const PAUSE_FACTOR: u32 = 20;
/// How long the idle process waits for further blocks before it ends.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// A source, and the ports to which its connections are ended. An empty list means all ports.
pub(crate) type BlockedSource = (IpAddr, Arc<[PortRange]>);

/// Starts the thread that sends blocked sources to the process. The thread ends when the last
/// sender is dropped.
pub(crate) fn start(workers: Arc<Workers>) -> std::io::Result<SyncSender<BlockedSource>> {
    let (sender, blocked) = sync_channel(MAX_WAITING);
    std::thread::Builder::new()
        .name("flows".to_owned())
        .spawn(move || run(&workers, &blocked))?;
    Ok(sender)
}

fn run(workers: &Arc<Workers>, blocked: &Receiver<BlockedSource>) {
    let mut pause = BATCH_WINDOW;
    let mut worker = None;
    loop {
        let next = blocked.recv_timeout(IDLE_TIMEOUT).or_else(|_| {
            worker = None;
            blocked.recv()
        });
        let Ok((first, ports)) = next else { return };
        std::thread::park_timeout(pause);
        let worker_process = worker
            .take()
            .map_or_else(|| workers.start(&WorkerRole::Flows, &(), None), Ok);
        let mut sources = BTreeSet::from([first]);
        sources.extend(blocked.try_iter().map(|(source, _)| source));
        let batch_start = Instant::now();
        match worker_process.and_then(|mut worker_process| {
            Ok((
                end_connections(&mut worker_process, &sources, &ports)?,
                worker_process,
            ))
        }) {
            Ok((ended, worker_process)) => {
                tracing::debug!(ended, "connection tracking forgot flows of blocked sources");
                worker = Some(worker_process);
            }
            Err(error) => {
                let error = format!("{error:#}");
                tracing::debug!(error, "flows of blocked sources time out by themselves");
            }
        }
        pause = BATCH_WINDOW.max(batch_start.elapsed().saturating_mul(PAUSE_FACTOR));
    }
}

fn end_connections(
    worker: &mut Worker,
    sources: &BTreeSet<IpAddr>,
    ports: &[PortRange],
) -> anyhow::Result<usize> {
    worker.commands.send(&(sources, ports))?;
    worker
        .reports
        .receive::<Result<usize, String>>()?
        .map_err(|why| anyhow!(why))
}

/// The main loop of the worker process.
pub(crate) fn serve() -> anyhow::Result<()> {
    let Link {
        mut commands,
        mut reports,
    } = UnconfinedWorker::begin::<()>(&WorkerRole::Flows)?
        .0
        .confine()?;
    while let Ok((sources, ports)) = commands.receive::<(BTreeSet<IpAddr>, Vec<PortRange>)>() {
        reports.send(
            &Flows::open()
                .and_then(|mut flows| flows.end(&sources, &ports))
                .map_err(describe),
        )?;
    }
    Ok(())
}
