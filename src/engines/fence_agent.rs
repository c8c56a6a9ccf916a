//! The fence agent: a small process that keeps servers on the network while their gateway answers,
//! and claims the servers of a dead host. It outlives the engine service, is locked in memory, and
//! needs no disk.
//!
//! The agent sends and receives through a *probe port*, an interface of its own on each network.
//! Its *orders* come from the engine service and name the networks and servers. The decisions are
//! made by [`engine_protocol::fencing::agent`]; see docs/internals/fencing.md.
//!
//! ```text
//! orders thread:  socket <──> State <── maintenance thread: probe ports, interfaces, traffic
//! main thread:    frames <──> State ──> the classifier's maps
//! ```

pub(crate) mod frames;
mod port;
mod state;
mod taps;

use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io, thread};

use engine_protocol::fencing::{Findings, Orders};
use log_format::event::Problem;
use rustix::buffer::spare_capacity;
use rustix::event::{Timespec, epoll};
use rustix::mm::{MlockAllFlags, mlockall};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use self::port::Port;
use self::state::State;
use self::taps::Taps;
use crate::folder;
use crate::network::deadline::{Classifier, KernelIds};
use crate::network::probe::{self, Interfaces, Probes};
use crate::problem::IoContext;
use crate::process::since_boot;
use crate::records::{self, held};
use crate::user::User;
use crate::wire::{MAX_LINE, ShortPath};

const SOCKET: &str = "fence-agent.sock";
const LOCK: &str = "fence-agent.lock";
/// How long the agent and the engine service wait for a line from each other.
const LINE_TIMEOUT: Duration = Duration::from_secs(2);
/// How often the agent reads the host's interfaces.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);
/// An agent that keeps no server on the network exits after this long without orders.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum number of probe ports that are read after one wait.
const MAX_EVENTS: usize = 64;
/// The agent's nice value, which gives it priority over the guests. It uses almost no CPU time.
const NICENESS: i32 = -10;

/// The message from the engine service to the agent.
#[derive(Serialize, Deserialize)]
pub(crate) struct Instruction {
    pub(crate) orders: Orders,
    /// `None` if this kernel has no classifier, and the agent only probes.
    pub(crate) classifier: Option<KernelIds>,
}

/// The agent's reply to an [`Instruction`].
#[derive(Serialize, Deserialize)]
pub(crate) struct Answer {
    pub(crate) findings: Findings,
    pub(crate) program: ProgramFile,
}

/// Identifies a program file by its inode and modification time, to distinguish the running program
/// from one that an upgrade has installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProgramFile(u64, i64);

impl ProgramFile {
    pub(crate) fn of(file: &fs::Metadata) -> Self {
        Self(file.ino(), file.mtime())
    }

    pub(crate) fn own() -> Result<Self, Problem> {
        fs::metadata("/proc/self/exe")
            .map(|file| Self::of(&file))
            .failed_to("find this program")
    }
}

fn write_line(mut stream: &UnixStream, value: &impl Serialize) -> io::Result<()> {
    stream.set_write_timeout(Some(LINE_TIMEOUT))?;
    stream.write_all(&[serde_json::to_vec(value)?, vec![b'\n']].concat())
}

fn read_line<T: DeserializeOwned>(stream: &UnixStream) -> io::Result<T> {
    stream.set_read_timeout(Some(LINE_TIMEOUT))?;
    let mut line = Vec::new();
    BufReader::new(stream)
        .take(2 * MAX_LINE)
        .read_until(b'\n', &mut line)?;
    Ok(serde_json::from_slice(&line)?)
}

/// Sends orders to the agent that runs in this folder.
pub(crate) fn send_instruction(directory: &Path, instruction: &Instruction) -> io::Result<Answer> {
    let stream = UnixStream::connect(ShortPath::to(&directory.join(SOCKET))?)?;
    write_line(&stream, instruction).and_then(|()| read_line(&stream))
}

/// Terminates the agent that runs in `directory`, if there is one.
pub(crate) fn terminate_agent(directory: &Path) -> Result<(), Problem> {
    if directory.join(LOCK).exists() {
        folder::evict_and_lock(&directory.join(LOCK), Duration::ZERO).map(drop)
    } else {
        Ok(())
    }
}

/// Runs the fence agent of the engine service in `directory`, in place of any other. The process
/// must exit when this function returns.
pub fn run_fence_agent(directory: &Path) -> Result<(), Problem> {
    let directory = folder::prepare(directory, User::ROOT)?;
    let probes = Probes::new()?;
    let program = ProgramFile::own()?;
    let _lock = folder::evict_and_lock(&directory.join(LOCK), Duration::ZERO)?;
    // Best effort: avoid the OOM killer, get priority over the guests, and stay in memory.
    let _ = (
        fs::write("/proc/self/oom_score_adj", "-1000"),
        rustix::process::setpriority_process(None, NICENESS),
        mlockall(MlockAllFlags::CURRENT | MlockAllFlags::FUTURE | MlockAllFlags::ONFAULT),
    );
    crate::cgroups::prioritize_over_servers("palisade.fence-agent");
    let socket = directory.join(SOCKET);
    let listener =
        records::remove(&socket).and_then(|()| UnixListener::bind(ShortPath::to(&socket)?));
    let listener = listener.failed_to("open the fence agent's socket")?;
    let poller = Arc::new(epoll::create(epoll::CreateFlags::CLOEXEC).failed_to("wait for frames")?);
    let state = Arc::new(Mutex::new(State::new(Arc::clone(&poller), since_boot())));
    let shared = Arc::clone(&state);
    let maintenance_state = Arc::clone(&state);
    let maintenance = thread::Builder::new()
        .spawn(move || maintain_probe_ports(&maintenance_state, &probes))
        .failed_to("start a thread")?;
    let waker = maintenance.thread().clone();
    let serve_instructions = move || {
        for stream in listener.incoming().flatten() {
            // After a failure the engine service sends its instruction again.
            let _ = answer_instruction(&stream, &shared, program)
                .map(|has_changes| has_changes.then(|| waker.unpark()));
        }
    };
    thread::Builder::new()
        .spawn(serve_instructions)
        .failed_to("start a thread")?;
    let mut events: Vec<epoll::Event> = Vec::with_capacity(MAX_EVENTS);
    while !maintenance.is_finished() {
        let next_step_at =
            held(&state).step(events.iter().map(|event| event.data.u64()), since_boot());
        let timeout =
            Timespec::try_from(next_step_at.saturating_sub(since_boot())).unwrap_or_default();
        events.clear();
        // An interrupted wait only makes the next step come earlier.
        let _ = epoll::wait(&poller, spare_capacity(&mut events), Some(&timeout));
    }
    Ok(())
}

/// Answers one instruction. Returns whether the list of networks or the classifier has changed.
fn answer_instruction(
    stream: &UnixStream,
    state: &Mutex<State>,
    program: ProgramFile,
) -> io::Result<bool> {
    let Instruction { orders, classifier } = read_line(stream)?;
    let is_new_classifier = held(state).classifier_ids() != classifier.as_ref();
    let new_classifier = if is_new_classifier {
        classifier.as_ref().and_then(Classifier::find)
    } else {
        None
    };
    let (has_changes, findings) = held(state).order(orders, new_classifier, since_boot());
    write_line(stream, &Answer { findings, program }).map(|()| has_changes)
}

/// Creates and removes probe ports. This runs programs, which a hung disk can block, so the state
/// is not locked meanwhile.
fn maintain_probe_ports(state: &Mutex<State>, probes: &Probes) {
    let mut last_failed_network = None;
    let mut taps = Taps::default();
    while !held(state).is_idle(IDLE_TIMEOUT, since_boot()) {
        if let Ok(interfaces) = Interfaces::read() {
            let (surplus, missing) = held(state).reconcile_ports(&interfaces, since_boot());
            for port in surplus {
                probe::remove(port);
            }
            for (network, mac) in missing {
                match Port::open(probes, &interfaces, &network, mac) {
                    Ok(port) => held(state).add_port(port),
                    Err(problem) if last_failed_network.as_ref() == Some(&network.name) => {
                        drop(problem)
                    }
                    Err(problem) => {
                        tracing::warn!(
                            network = network.name,
                            "cannot make a probe port: {problem}"
                        );
                        last_failed_network = Some(network.name);
                    }
                }
            }
        }
        let in_doubt = held(state).networks_in_doubt(since_boot());
        for network in taps.networks_with_traffic(&in_doubt) {
            held(state).note_traffic(&network, since_boot());
        }
        thread::park_timeout(MAINTENANCE_INTERVAL);
    }
}
