//! Runs the health checks of many servers concurrently, by SIP or by a command.

mod links;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::sync::mpsc::{self, Sender};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use engine_protocol::session::Exec;
use engine_protocol::{HealthCheck, HealthCheckResult, HealthProbe, NicConfig};
use log_format::event::{EngineKind, Problem};
use log_format::ids::ServerId;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;

pub(super) use self::links::PrivateLinks;
pub(super) use self::traffic::CheckTraffic;
use super::runs::LiveRun;
use super::{Service, find_guest, spawn_background};
use crate::engine::{Guest, ServerDir};
use crate::lxc::attach::{Attached, RunningContainer, Streams};
use crate::lxc::invocation::Invocation;
use crate::network::sip::round::{self, Answer, Leg, Target};
use crate::network::sip::route::SipRoute;
use crate::network::{self, netlink, ports, wake};
use crate::nic_names::NicNames;
use crate::problem::{IoContext, missing};
use crate::process::wait_for;
use crate::records::held;
use crate::volume::launch::Launch;

/// The deadline for answering the request. Checks without a reply by then count as unknown.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(3_900);
/// How long a check waits for a new private link. Without the link, a container is checked from
/// nearby, which bypasses the route that phones take.
const LINK_TIMEOUT: Duration = Duration::from_millis(600);
/// How long a gateway has to answer: the time of three ARP requests.
const GATEWAY_TIMEOUT: Duration = Duration::from_millis(2_500);
/// How long a command may take.
const COMMAND_TIMEOUT: Timespec = Timespec {
    tv_sec: 3,
    tv_nsec: 0,
};
/// The maximum number of commands that run at once.
const MAX_COMMANDS: usize = 128;

/// The servers in which a check's command is running or being killed.
#[derive(Default)]
pub(super) struct RunningChecks(Mutex<BTreeSet<ServerId>>);

/// The channel for replies, each with the number of its health check.
type Replies = Sender<(usize, Answer)>;

impl Service {
    pub(super) fn check_health(
        self: &Arc<Self>,
        health_checks: Vec<HealthCheck>,
    ) -> Vec<(ServerId, HealthCheckResult)> {
        let deadline = Instant::now() + REQUEST_TIMEOUT;
        let runs = self.runs.live_runs();
        let mut replies = Vec::from_iter(
            health_checks
                .iter()
                .map(|health_check| (health_check.server, HealthCheckResult::Unknown)),
        );
        let (sender, receiver) = mpsc::channel();
        let mut sip_targets = Vec::new();
        let mut nics = BTreeMap::new();
        for (number, HealthCheck { server, probe }) in health_checks.into_iter().enumerate() {
            let Some(run) = runs.get(&server) else {
                continue;
            };
            let sender = sender.clone();
            match (run.engine, probe) {
                (_, HealthProbe::Sip { port: 0, .. }) => {}
                // Skip a machine without a lease, since the kernel lets no request through its
                // port.
                (EngineKind::Qemu, _) if self.require_lease(server).is_err() => {}
                (
                    _,
                    HealthProbe::Sip {
                        nic: Some(nic),
                        port,
                    },
                ) if nic.bridge.is_some() => {
                    nics.insert(number, nic.clone());
                    let target = self.target_or_spawn_check(server, run, nic, port, number, sender);
                    sip_targets.extend(target.map(|target| (number, target)));
                }
                (EngineKind::Lxc, HealthProbe::Sip { nic, port }) => {
                    sip_targets.push((number, target_without_port(&run.pidfd, nic.as_ref(), port)));
                }
                (EngineKind::Lxc, HealthProbe::Command(line)) => {
                    self.spawn_command_check(server, run, line, number, sender)
                }
                (EngineKind::Lxc, HealthProbe::Gateway(nic)) => {
                    self.spawn_gateway_check(server, run, nic, number, sender)
                }
                (EngineKind::Qemu, HealthProbe::Gateway(nic)) => {
                    self.spawn_machine_gateway_check(server, nic, number, sender)
                }
                (EngineKind::Qemu, HealthProbe::Sip { .. } | HealthProbe::Command(_)) => {}
            }
        }
        // If no thread starts, the results stay unknown.
        let _ = spawn_background(self, move |_| check_by_sip(sip_targets, &sender));
        while let Ok((number, Answer { reply, software })) =
            receiver.recv_timeout(deadline.saturating_duration_since(Instant::now()))
        {
            if let Some((server, result)) = replies.get_mut(number) {
                *result = reply;
                if reply.is_alive()
                    && let Some(run) = runs.get(server)
                {
                    self.runs.set_pbx(*server, run.id, software);
                }
            }
        }
        for (number, nic) in nics {
            if let Some((server, reply @ HealthCheckResult::Nearby)) = replies.get_mut(number)
                && let Some(run) = runs.get(server).filter(|run| run.engine == EngineKind::Lxc)
            {
                self.forget_link_if_outdated(*server);
                if is_gateway_unresolved(&run.pidfd, &nic) {
                    *reply = HealthCheckResult::WithoutGateway;
                    self.private_links.pause_outside_checks(*server);
                }
            }
        }
        replies
    }

    /// Returns the SIP target of a server whose private link is ready. Otherwise spawns a thread
    /// that waits for the link and then runs the check.
    fn target_or_spawn_check(
        self: &Arc<Self>,
        server: ServerId,
        run: &LiveRun,
        nic: NicConfig,
        port: u16,
        number: usize,
        replies: Replies,
    ) -> Option<Target> {
        let link = self.private_links.of(server, run.engine, run.id, &nic);
        if link.is_settled() {
            return link.target(&run.pidfd, &nic, port);
        }
        let process = Arc::clone(&run.pidfd);
        // If no thread starts, the result stays unknown.
        let _ = spawn_background(self, move |service| {
            let server_dir = service.server_dirs.of(server);
            thread::scope(|scope| {
                let _link_thread =
                    thread::Builder::new().spawn_scoped(scope, || link.open(&server_dir, &nic));
                wait_for(LINK_TIMEOUT, || link.is_settled());
                let targets = Vec::from_iter(
                    link.target(&process, &nic, port)
                        .map(|target| (number, target)),
                );
                check_by_sip(targets, &replies);
                drop(replies);
            });
        });
        None
    }

    fn spawn_gateway_check(
        self: &Arc<Self>,
        server: ServerId,
        run: &LiveRun,
        nic: NicConfig,
        number: usize,
        replies: Replies,
    ) {
        let route = route_inside(&run.pidfd, Some(&nic));
        // If no thread starts, the result stays unknown.
        let _ = spawn_background(self, move |service| {
            let name = NicNames::read(&service.server_dirs.of(server).folder).name_of(nic.number);
            let reply = route
                .run_in_namespace(|| resolve_gateway(&nic, &name))
                .unwrap_or(HealthCheckResult::Unknown);
            // Fails if the request has stopped waiting.
            let _ = replies.send((number, reply.into()));
        });
    }

    /// Checks a machine's gateway. The machine's ARP cache survives a live move, so a stand-in
    /// sends the request in its name.
    fn spawn_machine_gateway_check(
        self: &Arc<Self>,
        server: ServerId,
        nic: NicConfig,
        number: usize,
        replies: Replies,
    ) {
        // If no thread starts, the result stays unknown.
        let _ = spawn_background(self, move |service| {
            let server_dir = service.server_dirs.of(server);
            // A machine gets a new MAC address only at its next start.
            let mac = find_guest(&server_dir)
                .and_then(|guest| guest.state().mac)
                .unwrap_or(nic.mac);
            let port = ports::tap_name(&server_dir.name, 0);
            let reply = wake::as_guest(&port, &nic, mac, || {
                Ok(resolve_gateway(&nic, wake::STAND_IN_NIC))
            });
            // Fails if the request has stopped waiting.
            let _ = replies.send((number, reply.unwrap_or(HealthCheckResult::Unknown).into()));
        });
    }

    /// Runs a health check on a server in a test boot. Fails if the host cannot set up a route to
    /// it.
    pub(super) fn check_isolated(
        &self,
        server_dir: &ServerDir,
        guest: &dyn Guest,
        probe: &HealthProbe,
    ) -> Result<HealthCheckResult, Problem> {
        let Some(main) = guest.main_process() else {
            return Ok(HealthCheckResult::Unknown);
        };
        let process = Arc::new(main.pidfd);
        let target = match (main.engine, probe) {
            (
                _,
                HealthProbe::Sip {
                    nic: Some(nic),
                    port,
                },
            ) => {
                match self.route_to(server_dir.server, nic) {
                    // The server has begun to reboot, or has ended.
                    Err(_)
                        if guest
                            .main_process()
                            .is_none_or(|current| current.identity != main.identity) =>
                    {
                        None
                    }
                    Err(problem) => return Err(problem),
                    Ok(_) => self
                        .private_links
                        .of(server_dir.server, main.engine, main.identity.0, nic)
                        .target(&process, nic, *port),
                }
            }
            (EngineKind::Lxc, HealthProbe::Sip { nic: None, port }) => {
                Some(target_without_port(&process, None, *port))
            }
            (EngineKind::Lxc, HealthProbe::Command(line)) => {
                return Ok(start_command(server_dir, line.clone())
                    .map_or(HealthCheckResult::Unknown, |attached| {
                        await_command(attached).0
                    }));
            }
            (EngineKind::Qemu, HealthProbe::Sip { .. } | HealthProbe::Command(_))
            | (_, HealthProbe::Gateway(_)) => None,
        };
        let round =
            || round::check_all(target.as_slice(), getrandom::u64().unwrap_or_default()).pop();
        let answer = thread::scope(|scope| {
            thread::Builder::new()
                .spawn_scoped(scope, round)
                .ok()?
                .join()
                .ok()?
        });
        Ok(answer.map_or(HealthCheckResult::Unknown, |answer| answer.reply))
    }

    fn spawn_command_check(
        self: &Arc<Self>,
        server: ServerId,
        run: &LiveRun,
        line: String,
        number: usize,
        replies: Replies,
    ) {
        let mut running = held(&self.checks.0);
        // Start no command if the container is frozen, or if the previous command has survived
        // being killed.
        if run.pause.is_some() || running.contains(&server) {
            // Fails if the request has stopped waiting.
            let _ = replies.send((number, HealthCheckResult::Silent.into()));
            return;
        }
        let work = move |service: &Arc<Self>| {
            let (reply, overdue) = match start_command(&service.server_dirs.of(server), line) {
                Ok(command) => await_command(command),
                Err(_) => (HealthCheckResult::Unknown, None),
            };
            if overdue.is_none() {
                held(&service.checks.0).remove(&server);
            }
            // Send the reply first, since killing the command can take seconds.
            // Fails if the request has stopped waiting.
            let _ = replies.send((number, reply.into()));
            drop(replies);
            if let Some(command) = overdue {
                drop(command);
                held(&service.checks.0).remove(&server);
            }
        };
        if running.len() < MAX_COMMANDS && spawn_background(self, work).is_ok() {
            running.insert(server);
        }
    }
}

/// Checks the targets by SIP. Each comes with the number of its health check. The calling thread is
/// left in another network namespace, and must not be reused.
fn check_by_sip(targets: Vec<(usize, Target)>, replies: &Replies) {
    let (numbers, targets): (Vec<_>, Vec<_>) = targets.into_iter().unzip();
    let answers = round::check_all(&targets, getrandom::u64().unwrap_or_default());
    // Fails if the request has stopped waiting.
    let _ = numbers
        .into_iter()
        .zip(answers)
        .try_for_each(|reply| replies.send(reply));
}

/// The target for a container that is on no network, which can be reached only from inside.
fn target_without_port(process: &Arc<OwnedFd>, nic: Option<&NicConfig>, port: u16) -> Target {
    Target {
        outside: Some(Leg {
            route: route_inside(process, nic),
            from_port: 0,
            to_port: port,
        }),
        nearby: None,
    }
}

/// The route from a container to its own address, which passes neither its routing table nor its
/// port.
pub(super) fn route_inside(process: &Arc<OwnedFd>, nic: Option<&NicConfig>) -> SipRoute {
    let address = nic.map_or(Ipv4Addr::LOCALHOST.into(), |nic| nic.address.addr());
    SipRoute {
        network: Arc::clone(process),
        from: address,
        to: address,
    }
}

/// Whether a container has tried and failed to resolve the MAC address of a NIC's gateway.
pub(super) fn is_gateway_unresolved(process: &Arc<OwnedFd>, nic: &NicConfig) -> bool {
    let unanswered =
        route_inside(process, Some(nic)).run_in_namespace(netlink::unanswered_neighbours);
    unanswered.is_ok_and(|listed| listed.is_ok_and(|addresses| addresses.contains(&nic.gateway)))
}

/// Whether the calling thread's namespace knows the MAC address of a NIC's gateway, or learns it.
fn resolve_gateway(nic: &NicConfig, interface: &str) -> HealthCheckResult {
    let is_known = || {
        netlink::neighbours().is_ok_and(|neighbours| {
            neighbours
                .iter()
                .any(|(address, _)| *address == nic.gateway)
        })
    };
    let resolve = format!(
        "neighbour replace {} dev {interface} nud none use",
        nic.gateway
    );
    if !is_known() && network::ip(&resolve).is_err() {
        return HealthCheckResult::Unknown;
    }
    if wait_for(GATEWAY_TIMEOUT, is_known) {
        HealthCheckResult::Answered
    } else {
        HealthCheckResult::Silent
    }
}

/// Starts a command line as the container's root, without input or output.
fn start_command(server_dir: &ServerDir, line: String) -> Result<Attached, Problem> {
    let container =
        RunningContainer::find(server_dir)?.ok_or_else(|| missing("the server has ended"))?;
    let exec = Exec {
        command: vec!["/bin/sh".to_owned(), "-c".to_owned(), line],
        ..Exec::default()
    };
    let invocation = Invocation::new(
        &exec,
        &Launch::read(&server_dir.folder)?,
        &container.files()?,
    )?;
    let null = || {
        File::options()
            .read(true)
            .write(true)
            .open("/dev/null")
            .map(OwnedFd::from)
            .failed_to("open /dev/null")
    };
    container.attach(&invocation, Streams::Pipes([null()?, null()?, null()?]))
}

/// Returns the reply, and the command if it still runs. Dropping the command kills it.
fn await_command(command: Attached) -> (HealthCheckResult, Option<Attached>) {
    let mut exit_poll = [PollFd::from_borrowed_fd(
        command.exit_descriptor(),
        PollFlags::IN,
    )];
    if retry_on_intr(|| poll(&mut exit_poll, Some(&COMMAND_TIMEOUT))) != Ok(1) {
        // A busy host may not even have started the command.
        let has_started = command.command_exit_descriptor().is_some();
        return (
            if has_started {
                HealthCheckResult::Silent
            } else {
                HealthCheckResult::Unknown
            },
            Some(command),
        );
    }
    match command.wait_for_exit() {
        Ok(exit) if exit.code == 0 => (HealthCheckResult::Answered, None),
        Ok(exit) if exit.error_message.is_none() => (HealthCheckResult::Silent, None),
        // LXC cannot enter the container, or the container has no shell.
        Ok(_) | Err(_) => (HealthCheckResult::Unknown, None),
    }
}
