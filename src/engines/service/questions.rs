//! The request `Ask`: checks servers side by side, by SIP or by a command.

mod links;

use std::collections::BTreeSet;
use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::sync::mpsc::{self, Sender};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::session::Exec;
use engine_protocol::{Ask, NicConfig, Question, Reply};
use log_format::event::{EngineKind, Problem};
use log_format::ids::VpsId;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;

use self::links::Found;
pub(super) use self::links::PrivateLinks;
use super::runs::LiveRun;
use super::{Service, spawn_background};
use crate::engine::{Guest, InstanceDir};
use crate::lxc::attach::{Attached, RunningContainer, Streams};
use crate::lxc::invocation::Invocation;
use crate::network::sip::round::{self, Answer, Target};
use crate::problem::{IoContext, missing};
use crate::records::held;
use crate::volume::launch::Launch;

/// The time after which the request is answered. A reply that is missing then is unknown.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(3_900);
/// How long a command may take.
const COMMAND_TIMEOUT: Timespec = Timespec { tv_sec: 3, tv_nsec: 0 };
/// The most commands that run at once.
const MAX_COMMANDS: usize = 128;

/// The servers in which a command runs, or is being killed.
#[derive(Default)]
pub(super) struct RunningChecks(Mutex<BTreeSet<VpsId>>);

/// Takes a reply with the number of its question.
type Replies = Sender<(usize, Answer)>;

impl Service {
    pub(super) fn ask(self: &Arc<Self>, questions: Vec<Question>) -> Vec<(VpsId, Reply)> {
        let (deadline, runs) = (Instant::now() + REQUEST_TIMEOUT, self.runs.live());
        let mut replies = Vec::from_iter(questions.iter().map(|question| (question.vps, Reply::Unknown)));
        let ((sender, received), mut by_sip) = (mpsc::channel(), Vec::new());
        for (number, Question { vps, ask }) in questions.into_iter().enumerate() {
            let Some(run) = runs.get(&vps) else { continue };
            let target = match (run.engine, ask) {
                (_, Ask::Sip { port: 0, .. }) => None,
                (EngineKind::Lxc, Ask::Sip { card, port }) => {
                    Some(container_target(&run.pidfd, card.as_ref(), port))
                }
                // No question passes the port of a machine that the kernel has unplugged.
                (EngineKind::Qemu, _) if self.need_lease(vps).is_err() => None,
                (EngineKind::Qemu, Ask::Sip { card: Some(card), port }) if card.bridge.is_some() => {
                    self.machine_target((vps, port), (run.id, card), (number, sender.clone()))
                }
                (EngineKind::Qemu, Ask::Sip { .. } | Ask::Command(_)) => None,
                (EngineKind::Lxc, Ask::Command(line)) => {
                    self.ask_by_command((vps, run), line, (number, sender.clone()));
                    None
                }
            };
            by_sip.extend(target.map(|target| (number, target)));
        }
        let _stay_unknown = spawn_background(self, move |_| ask_by_sip(by_sip, &sender));
        while let Ok((number, Answer { reply, software })) =
            received.recv_timeout(deadline.saturating_duration_since(Instant::now()))
        {
            if let Some((vps, own)) = replies.get_mut(number) {
                *own = reply;
                if let Some(run) = runs.get(vps).filter(|_| reply == Reply::Answered) {
                    self.runs.set_pbx(*vps, run.id, software);
                }
            }
        }
        replies
    }

    /// The target of a machine that has its link. Another machine is asked by a thread of its own,
    /// which makes the link first.
    fn machine_target(
        self: &Arc<Self>,
        (vps, port): (VpsId, u16),
        key: (u32, NicConfig),
        (number, replies): (usize, Replies),
    ) -> Option<Target> {
        let (from, to) = (SocketAddr::new(key.1.gateway, 0), SocketAddr::new(key.1.address.addr(), port));
        match self.private_links.find(vps, &key) {
            Found::Ready(network) => return Some(Target { network, from, to }),
            Found::Unavailable => return None,
            Found::Missing => {}
        }
        let _stays_unknown = spawn_background(self, move |service| {
            if let Some(network) = service.private_links.make(&service.places.of(vps), &key) {
                ask_by_sip(vec![(number, Target { network, from, to })], &replies);
            }
        });
        None
    }

    fn ask_by_command(
        self: &Arc<Self>,
        (vps, run): (VpsId, &LiveRun),
        line: String,
        (number, replies): (usize, Replies),
    ) {
        let mut running = held(&self.checks.0);
        // A command would be frozen with its container, or the last one has outlived its kill.
        if run.pause.is_some() || running.contains(&vps) {
            let _too_late = replies.send((number, Reply::Silent.into()));
            return;
        }
        let work = move |service: &Arc<Self>| {
            let (reply, overdue) = match start_command(&service.places.of(vps), line) {
                Ok(command) => await_command(command),
                Err(_) => (Reply::Unknown, None),
            };
            if overdue.is_none() {
                held(&service.checks.0).remove(&vps);
            }
            // The reply goes first, since a kill can take seconds.
            let _too_late = replies.send((number, reply.into()));
            drop(replies);
            if let Some(command) = overdue {
                drop(command);
                held(&service.checks.0).remove(&vps);
            }
        };
        if running.len() < MAX_COMMANDS && spawn_background(self, work).is_ok() {
            running.insert(vps);
        }
    }
}

/// Puts a question to a server that is on no bridge, and so has its network to itself.
pub(super) fn ask_isolated(place: &InstanceDir, guest: &dyn Guest, ask: &Ask) -> Reply {
    let Some(main) = guest.main_process() else { return Reply::Unknown };
    let network = Arc::new(main.pidfd);
    let target = match (main.engine, ask) {
        (EngineKind::Lxc, Ask::Command(line)) => {
            return start_command(place, line.clone()).map_or(Reply::Unknown, |own| await_command(own).0);
        }
        (EngineKind::Lxc, Ask::Sip { card, port }) => container_target(&network, card.as_ref(), *port),
        (EngineKind::Qemu, Ask::Sip { card: Some(card), port }) => Target {
            network,
            from: SocketAddr::new(card.gateway, 0),
            to: SocketAddr::new(card.address.addr(), *port),
        },
        (EngineKind::Qemu, Ask::Sip { .. } | Ask::Command(_)) => return Reply::Unknown,
    };
    let round = || round::ask_all(&[target], getrandom::u64().unwrap_or_default()).pop();
    let answer =
        thread::scope(|scope| thread::Builder::new().spawn_scoped(scope, round).ok()?.join().ok()?);
    answer.map_or(Reply::Unknown, |answer| answer.reply)
}

/// Asks the targets, each of which has the number of its question. It uses up the calling thread.
fn ask_by_sip(targets: Vec<(usize, Target)>, replies: &Replies) {
    let (numbers, targets): (Vec<_>, Vec<_>) = targets.into_iter().unzip();
    let found = round::ask_all(&targets, getrandom::u64().unwrap_or_default());
    let _too_late = numbers.into_iter().zip(found).try_for_each(|reply| replies.send(reply));
}

/// A container is asked from inside its network, and from its own address. So the request passes
/// no bridge, no filter and no sensor.
fn container_target(network: &Arc<OwnedFd>, card: Option<&NicConfig>, port: u16) -> Target {
    let address = card.map_or(Ipv4Addr::LOCALHOST.into(), |card| card.address.addr());
    Target {
        network: Arc::clone(network),
        from: SocketAddr::new(address, 0),
        to: SocketAddr::new(address, port),
    }
}

/// Starts a line as the container's root, without input or output.
fn start_command(place: &InstanceDir, line: String) -> Result<Attached, Problem> {
    let container = RunningContainer::find(place)?.ok_or_else(|| missing("the server has ended"))?;
    let exec = Exec { command: vec!["/bin/sh".to_owned(), "-c".to_owned(), line], ..Exec::default() };
    let invocation = Invocation::new(&exec, &Launch::read(&place.folder)?, &container.files()?)?;
    let null = || {
        File::options().read(true).write(true).open("/dev/null").map(OwnedFd::from).doing("open /dev/null")
    };
    container.attach(&invocation, Streams::Pipes([null()?, null()?, null()?]))
}

/// Returns the reply, and the command if it still runs. Dropping that kills it.
fn await_command(command: Attached) -> (Reply, Option<Attached>) {
    let mut end = [PollFd::from_borrowed_fd(command.exit_descriptor(), PollFlags::IN)];
    if retry_on_intr(|| poll(&mut end, Some(&COMMAND_TIMEOUT))) != Ok(1) {
        // A busy host may not even have started it.
        let has_started = command.command_exit_descriptor().is_some();
        return (if has_started { Reply::Silent } else { Reply::Unknown }, Some(command));
    }
    match command.finish() {
        Ok(ending) if ending.code == 0 => (Reply::Answered, None),
        Ok(ending) if ending.complaint.is_none() => (Reply::Silent, None),
        // LXC cannot enter the container, or that has no shell.
        Ok(_) | Err(_) => (Reply::Unknown, None),
    }
}
