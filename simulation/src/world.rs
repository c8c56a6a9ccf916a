//! The world: a queue of events in virtual time, and their effects.
//!
//! `World` owns the hosts, the network, the users and the checks, and handles one `Event` at a
//! time. The events of a host's threads name their process, so that they have no effect after that
//! process has ended.

mod chapters;
mod damage;
mod iterations;
mod members;
mod phases;
mod servers;
mod spools;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use consensus::core::Ticket;
use log_format::event::{AttackEvent, Sanction};
use log_format::ids::HostId;
use node::ChapterSettings;
use node::{Input, Node, Observation, PeerMessage};

use projections::cluster::chapters::ChapterLimits;

use crate::check::{Checks, Violation};
use crate::disk::End;
use crate::faults::{Class, Fault, Faults};
use crate::host::{Health, Host, ProcessId, Setup, TICK};
use crate::network::{LinkQuality, Network};
use crate::planted::Planted;
use crate::prng::Prng;
use crate::servers::{Site, Work};
use crate::trace::Trace;
use crate::workload::{Submission, Workload};

pub use self::damage::is_panic_caught;
use self::members::{AdminAction, Administrator};
pub use self::phases::{run, run_with, run_with_servers, shrink};
use self::servers::SimulatedServers;

/// Maximum time before the driver handles its inputs.
const ITERATION_WITHIN: Duration = Duration::from_micros(500);
/// Maximum time before the writer starts with queued requests.
const WRITER_WITHIN: Duration = Duration::from_micros(200);
/// Time after which an idle writer does its housekeeping.
const WRITER_IDLE: Duration = Duration::from_millis(50);

/// Time between two steps in preparing a spare file.
const IDLE_STEP: Duration = Duration::from_millis(10);

/// How long attacks are kept. No clock is wrong by that much, so nothing is erased before the end
/// of a run.
const RETENTION: Duration = Duration::from_secs(1_300);

/// Options of a run.
#[derive(Debug, Clone, Default)]
pub struct Options {
    pub seed: u64,
    /// A defect in the simulator's own stand-ins for the product's threads.
    pub planted: Planted,
    /// Excluded classes of faults, whatever the seed selects.
    pub without: BTreeSet<Class>,
}

/// The result of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub seed: u64,
    /// Identical runs have the same hash.
    pub trace_hash: u64,
    pub counters: Counters,
}

/// Counters of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Counters {
    /// Events of the world.
    pub events: u64,
    /// Entries of the log.
    pub entries: u64,
    /// Processes that ended in the middle of their work.
    pub crashes: u64,
    /// Starts that were refused because of a damaged log.
    pub refused_starts: u64,
    /// Damaged logs that were repaired with entries of other hosts.
    pub repairs: u64,
    /// Linearizable reads answered.
    pub reads: u64,
    /// Requests that were answered as committed.
    pub committed: u64,
    /// Requests that were rejected.
    pub rejected: u64,
    /// Answers after which users repeated their request.
    pub asked_again: u64,
    /// Erased attacks.
    pub erased: u64,
    /// Machines that joined.
    pub joined: u64,
    /// Removed hosts.
    pub removed: u64,
    /// Lost data directories.
    pub wiped: u64,
    /// Fetched chapters.
    pub fetched: u64,
    /// Damaged sectors.
    pub spoiled: u64,
    /// Processes that ended because their data was unreadable.
    pub halts: u64,
    /// The work on servers.
    pub servers: Work,
    /// Virtual time.
    pub time: Duration,
}

impl Counters {
    /// Adds the counters of another run.
    pub fn add(&mut self, other: &Self) {
        let Self {
            events,
            entries,
            crashes,
            refused_starts,
            repairs,
            reads,
            committed,
            rejected,
            asked_again,
            erased,
            joined,
            removed,
            wiped,
            fetched,
            spoiled,
            halts,
            servers,
            time,
        } = other;
        self.events += events;
        self.entries += entries;
        self.crashes += crashes;
        self.refused_starts += refused_starts;
        self.repairs += repairs;
        self.reads += reads;
        self.committed += committed;
        self.rejected += rejected;
        self.asked_again += asked_again;
        self.erased += erased;
        self.joined += joined;
        self.removed += removed;
        self.wiped += wiped;
        self.fetched += fetched;
        self.spoiled += spoiled;
        self.halts += halts;
        self.servers.add(servers);
        self.time += *time;
    }
}

/// A run with a violation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub seed: u64,
    /// Identical runs have the same hash.
    pub trace_hash: u64,
    pub violation: Violation,
    /// The active classes of faults.
    pub faults: Vec<Class>,
    /// The last lines of the trace.
    pub tail: Vec<String>,
}

/// An event and the host that it affects.
#[derive(Debug)]
enum Event {
    /// A host handles its inputs.
    Iteration(HostId, ProcessId),
    /// A host's clock ticks.
    Tick(HostId, ProcessId),
    Arrives {
        from: HostId,
        to: HostId,
        message: PeerMessage,
    },
    /// A writer starts with its queued requests.
    WriterTakes(HostId, ProcessId),
    /// A write is complete.
    WriterFinishes(HostId, ProcessId),
    /// A writer has been idle for a while.
    WriterIdles(HostId, ProcessId),
    /// A spool's thread starts with its queued orders.
    SpoolTakes(HostId, ProcessId),
    /// The work of a spool's thread is complete.
    SpoolFinishes(HostId, ProcessId),
    /// Work on a host's chapters is complete.
    ChapterWorkerFinishes(HostId, ProcessId),
    Fault,
    Restart(HostId),
    /// A paused process continues.
    GoesOn(HostId),
    /// A user sends a request.
    Submission,
    /// A user repeats a request.
    AskAgain(Submission),
    /// A user wants a linearizable read.
    Read,
    /// A sensor reports something.
    Sense(HostId),
    /// The administrator takes care of the members.
    AdminAction(AdminAction),
    /// The hosts work on their servers.
    Servers,
}

/// What the cluster of a run is used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Load {
    Protection,
    Servers,
}

pub(crate) struct World {
    now: Duration,
    queue: BTreeMap<(Duration, u64), Event>,
    scheduled: u64,
    /// Events held back for a paused process.
    held: BTreeMap<HostId, Vec<Event>>,
    prng: Prng,
    hosts: BTreeMap<HostId, Host>,
    network: Network,
    faults: Faults,
    setup: Setup,
    /// All members of the cluster, according to the most advanced host.
    members: Vec<HostId>,
    administrator: Administrator,
    /// A host that is off while others erase.
    offline_host: Option<HostId>,
    /// Whether all sensors are silent, including those of newly joined hosts.
    is_calm: bool,
    /// Waiting reads, with their host and start time.
    reads: BTreeMap<Ticket, (HostId, Duration)>,
    workload: Workload,
    servers: Option<SimulatedServers>,
    checks: Checks,
    trace: Trace,
    counters: Counters,
}

impl World {
    fn new(options: &Options, load: Load, trace: Trace) -> Self {
        let Options {
            seed,
            planted,
            ref without,
        } = *options;
        let mut prng = Prng::new(seed);
        let has_servers = load == Load::Servers;
        let mut without = without.clone();
        if has_servers {
            without.extend(servers::EXCLUDED_FAULTS);
        }
        let faults = Faults::draw(prng.fork(), without);
        let network = Network::new(prng.fork(), faults.link_quality);
        let founders = faults.founders();
        let workload = Workload::new(prng.fork(), planted, founders, faults.deltas);
        let max_uncommitted = faults.max_uncommitted;
        let max_tail = faults.max_tail;
        let spool_bytes = faults.spool_bytes;
        let chapters = chapter_settings(&faults);
        let log_file_bytes = faults.log_file_bytes();
        let setup = Setup {
            planted,
            founders,
            max_uncommitted,
            max_tail,
            log_file_bytes,
            spool_bytes,
            chapters,
        };
        let hosts = founders.iter().zip(faults.skews);
        let hosts = hosts.map(|(id, skew)| (*id, Host::new(*id, setup, skew, founders.to_vec())));
        let site = has_servers.then(|| Site::new(prng.fork(), founders, None));
        Self {
            now: Duration::ZERO,
            queue: BTreeMap::new(),
            scheduled: 0,
            held: BTreeMap::new(),
            prng,
            hosts: hosts.collect(),
            network,
            faults,
            setup,
            members: founders.to_vec(),
            administrator: Administrator::default(),
            offline_host: None,
            is_calm: false,
            reads: BTreeMap::new(),
            workload,
            servers: site.map(|site| SimulatedServers {
                site,
                reads: BTreeMap::new(),
            }),
            checks: Checks::new(founders),
            trace,
            counters: Counters::default(),
        }
    }

    fn schedule(&mut self, after: Duration, event: Event) {
        self.scheduled += 1;
        self.queue.insert((self.now + after, self.scheduled), event);
    }

    /// Handles the next event.
    fn step(&mut self) -> Result<(), Violation> {
        let Some(((at, _), event)) = self.queue.pop_first() else {
            return Ok(());
        };
        self.now = self.now.max(at);
        self.counters.events += 1;
        match event {
            Event::Iteration(host, process_id)
                if self.runs_or_hold_event(host, process_id, Event::Iteration) =>
            {
                return self.iteration(host);
            }
            Event::Tick(host, process_id)
                if self.runs_or_hold_event(host, process_id, Event::Tick) =>
            {
                self.tick(host)
            }
            Event::WriterTakes(host, process_id)
                if self.runs_or_hold_event(host, process_id, Event::WriterTakes) =>
            {
                return self.writer_takes(host);
            }
            Event::WriterFinishes(host, process_id)
                if self.runs_or_hold_event(host, process_id, Event::WriterFinishes) =>
            {
                return self.writer_finishes(host);
            }
            Event::WriterIdles(host, process_id)
                if self.runs_or_hold_event(host, process_id, Event::WriterIdles) =>
            {
                return self.writer_idles(host);
            }
            Event::SpoolTakes(host, process_id)
                if self.runs_or_hold_event(host, process_id, Event::SpoolTakes) =>
            {
                self.spool_takes(host)
            }
            Event::SpoolFinishes(host, process_id)
                if self.runs_or_hold_event(host, process_id, Event::SpoolFinishes) =>
            {
                return self.spool_finishes(host);
            }
            Event::ChapterWorkerFinishes(host, process_id)
                if self.runs_or_hold_event(host, process_id, Event::ChapterWorkerFinishes) =>
            {
                self.chapter_worker_finishes(host)?
            }
            Event::Iteration(..)
            | Event::Tick(..)
            | Event::ChapterWorkerFinishes(..)
            | Event::SpoolTakes(..)
            | Event::SpoolFinishes(..)
            | Event::WriterTakes(..)
            | Event::WriterFinishes(..)
            | Event::WriterIdles(..) => {}
            Event::Arrives { from, to, message } => self.deliver_message(from, to, message),
            Event::Fault => return self.inject_next_fault(),
            Event::Restart(host) => return self.restart(host),
            Event::GoesOn(host) => self.go_on(host),
            Event::Submission => self.submit_random_command(),
            Event::Read => self.start_random_read(),
            Event::AskAgain(submission) => {
                self.workload.note_retry_started();
                self.send_submission(submission);
            }
            Event::Sense(host) => self.report_observation(host),
            Event::AdminAction(admin_action) => self.run_admin_action(admin_action),
            Event::Servers => return self.step_servers(),
        }
        Ok(())
    }

    /// Whether the process still runs. Events for a paused one are held back until it continues.
    fn runs_or_hold_event(
        &mut self,
        id: HostId,
        process_id: ProcessId,
        make_event: fn(HostId, ProcessId) -> Event,
    ) -> bool {
        let Some(host) = self
            .hosts
            .get(&id)
            .filter(|host| host.has_process_id(process_id))
        else {
            return false;
        };
        let is_paused = self.now < host.resumes_at;
        if is_paused {
            self.held
                .entry(id)
                .or_default()
                .push(make_event(id, process_id));
        }
        !is_paused
    }

    fn go_on(&mut self, id: HostId) {
        let is_paused = self
            .hosts
            .get(&id)
            .is_some_and(|host| self.now < host.resumes_at);
        if !is_paused {
            for event in self.held.remove(&id).unwrap_or_default() {
                self.schedule(Duration::ZERO, event);
            }
        }
    }

    fn tick(&mut self, id: HostId) {
        let Some(host) = self.hosts.get_mut(&id) else {
            return;
        };
        host.tick();
        let next = host.clock.true_time(TICK);
        let process_id = host.process_id();
        self.schedule(next, Event::Tick(id, process_id));
        self.plan_iteration(id);
    }

    /// Adds an input to a host's inbox.
    fn push_input(&mut self, id: HostId, input: Input) {
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.is_up()) else {
            return;
        };
        host.push(input);
        self.plan_iteration(id);
    }

    fn plan_iteration(&mut self, id: HostId) {
        let Some(host) = self.hosts.get_mut(&id) else {
            return;
        };
        if host.plan_iteration() {
            let process_id = host.process_id();
            let after = self.prng.log_uniform_up_to(ITERATION_WITHIN);
            self.schedule(after, Event::Iteration(id, process_id));
        }
    }

    fn submit_random_command(&mut self) {
        let seen = self
            .prng
            .pick(&self.members)
            .and_then(|id| self.hosts.get(id))
            .and_then(Host::node);
        let version = seen.map_or(0, |node| node.model().settings().version);
        let submission = self.workload.submission(self.now, version);
        self.send_submission(submission);
        let gap = self.workload.submission_gap();
        self.schedule(gap, Event::Submission);
    }

    fn start_random_read(&mut self) {
        let gap = self.workload.submission_gap();
        self.schedule(gap, Event::Read);
        let Some(id) = self.workload.choose_host() else {
            return;
        };
        if self.hosts.get(&id).is_some_and(Host::is_up) {
            let ticket = self.workload.fresh_ticket();
            self.reads.insert(ticket, (id, self.now));
            self.push_input(id, Input::Read { ticket });
        }
    }

    fn send_submission(&mut self, submission: Submission) {
        let chosen_host = self.host_for(&submission);
        let running_process = chosen_host.and_then(|id| {
            Some((
                id,
                self.hosts
                    .get(&id)
                    .filter(|host| host.is_up())?
                    .process_id(),
            ))
        });
        let Some((id, process_id)) = running_process else {
            return self.schedule_retry(submission);
        };
        self.checks.asked(&submission);
        let number = submission.number;
        let command = submission.id;
        let by = submission.by.clone();
        let body = submission.body.clone();
        self.trace.line(
            self.now,
            format_args!("host {id}: asked {number:?} {command}"),
        );
        let ticket = self.workload.register_request(id, process_id, submission);
        self.push_input(
            id,
            Input::Submit {
                ticket,
                id: command,
                by: by.into(),
                body,
            },
        );
    }

    fn schedule_retry(&mut self, submission: Submission) {
        self.counters.asked_again += 1;
        let submission = self.workload.postpone(submission);
        let gap = self.workload.retry_gap();
        self.schedule(gap, Event::AskAgain(submission));
    }

    fn report_observation(&mut self, id: HostId) {
        if self.is_calm {
            return;
        }
        let gap = self.workload.observation_gap();
        self.schedule(gap, Event::Sense(id));
        let is_member = self.members.contains(&id);
        let Some(host) = self.hosts.get(&id).filter(|host| is_member && host.is_up()) else {
            return;
        };
        let process_id = host.process_id();
        let wall = host.now(self.now).wall;
        let (number, observation) = self.workload.observe(id, wall);
        self.trace
            .line(self.now, format_args!("host {id}: saw {number:?}"));
        self.checks.record_observation(id, process_id, number);
        if let (Some(source), Some(host)) = (
            provisionally_blocked_source(&observation),
            self.hosts.get_mut(&id),
        ) {
            host.block_provisionally(source);
            self.trace
                .line(self.now, format_args!("host {id}: drops {source} for now"));
        }
        self.push_input(id, Input::Observe(observation));
    }

    fn inject_next_fault(&mut self) -> Result<(), Violation> {
        let gap = self.faults.gap();
        self.schedule(gap, Event::Fault);
        let Some(fault) = self.faults.next(&self.members) else {
            return Ok(());
        };
        self.trace.line(self.now, format_args!("{fault:?}"));
        match fault {
            Fault::Crash { host, end, down } => self.crash(host, end, down),
            Fault::CrashInTurn { host, after, down } => {
                if let Some(host) = self.hosts.get_mut(&host) {
                    host.crash_after_outputs(after, down);
                }
            }
            Fault::Doom {
                host,
                doom: write_fault,
                down,
            } => {
                if let Some(host) = self.hosts.get_mut(&host) {
                    host.down_after_write = down;
                    host.drive.fail_next_write(write_fault);
                }
            }
            Fault::Rot { host, rot, down } => self.corrupt_log(host, rot, down),
            Fault::Clog { from, to, time } => self.network.clog(from, to, self.now + time),
            Fault::Reset { one, other } => self.reset_connection(one, other),
            Fault::Split { cut } => {
                self.network.heal();
                for (from, to) in cut {
                    self.network.cut(from, to);
                }
            }
            Fault::Heal => self.network.heal(),
            Fault::Pause { host, time } => {
                if let Some(host) = self.hosts.get_mut(&host).filter(|host| host.is_up()) {
                    host.resumes_at = host.resumes_at.max(self.now + time);
                }
                self.schedule(time, Event::GoesOn(host));
            }
            Fault::SetClock { host, offset } => {
                if let Some(host) = self.hosts.get_mut(&host) {
                    host.clock.set_offset(offset);
                }
            }
            Fault::Transfer { at, to } => self.push_input(at, Input::Transfer { to }),
            Fault::Join => self.let_join(),
            Fault::Remove { host } => self.remove(host),
            Fault::Wipe { host } => self.wipe(host),
            Fault::SilentLeader { time } => self.silence_leader(time),
            Fault::Spoil { host, spoil, down } => self.spoil(host, spoil, down),
        }
        Ok(())
    }

    /// Ends a process. Its clients notice that.
    fn crash(&mut self, id: HostId, end: End, downtime: Duration) {
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.is_up()) else {
            return;
        };
        let process_id = host.process_id();
        host.end(end, &mut self.prng);
        if let Some(site) = self.site() {
            if matches!(end, End::Killed) {
                site.kill_process(id)
            } else {
                site.cut_power(id)
            }
        }
        self.held.remove(&id);
        self.reads.retain(|_, (host, _)| *host != id);
        self.counters.crashes += 1;
        self.trace
            .line(self.now, format_args!("host {id}: ends, {end:?}"));
        for submission in self.workload.drop_connections(id, process_id) {
            self.schedule_retry(submission);
        }
        self.schedule(downtime, Event::Restart(id));
    }

    /// Drops all messages in transit between two hosts.
    fn reset_connection(&mut self, one: HostId, other: HostId) {
        let is_between = |event: &Event| matches!(event, Event::Arrives { from, to, .. } if [(one, other), (other, one)].contains(&(*from, *to)));
        self.queue.retain(|_, event| !is_between(event));
    }

    fn restart(&mut self, id: HostId) -> Result<(), Violation> {
        let is_down = |host: &&mut Host| !host.is_up() && host.health != Health::Lost;
        let mut others = self.running_other_hosts(id);
        let Some(host) = self.hosts.get_mut(&id).filter(is_down) else {
            return Ok(());
        };
        let outputs = match host.boot(self.now, &mut others, &mut self.prng) {
            Ok(outputs) => outputs,
            Err(error) => return self.handle_failed_start(id, &error),
        };
        host.check_after_boot()?;
        let process_id = host.process_id();
        let applied = host.applied();
        self.trace.line(
            self.now,
            format_args!("host {id}: starts, applied {applied}"),
        );
        if let Some(site) = self.site() {
            site.boot(id);
        }
        self.schedule(TICK, Event::Tick(id, process_id));
        self.carry_out_all(id, outputs)
    }

    /// Ends all faults.
    fn heal(&mut self) {
        self.trace
            .line(self.now, format_args!("everything works from now on"));
        self.faults.end();
        if let Some(site) = self.site() {
            site.disable_faults();
        }
        self.is_calm = true;
        self.network.heal();
        self.network.unclog();
        self.network.set_link_quality(LinkQuality::FAIR);
        for host in self.hosts.values_mut() {
            host.heal();
        }
        self.replace_disks();
        let is_over = |event: &Event| {
            matches!(
                event,
                Event::Fault
                    | Event::Submission
                    | Event::Read
                    | Event::Sense(_)
                    | Event::AdminAction(AdminAction::Join)
            )
        };
        self.queue.retain(|_, event| !is_over(event));
        for id in self.hosts.keys().copied().collect::<Vec<_>>() {
            self.schedule(Duration::ZERO, Event::Restart(id));
            self.schedule(Duration::ZERO, Event::GoesOn(id));
        }
    }

    fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.hosts.values().filter_map(Host::node)
    }
}

/// The chapter settings of this run.
fn chapter_settings(faults: &Faults) -> ChapterSettings {
    let usual = ChapterSettings::default();
    ChapterSettings {
        limits: ChapterLimits {
            entries: faults.chapter_entries,
            ..usual.limits
        },
        keep_entries: faults.keep_entries,
        retention: RETENTION,
        retention_every: Duration::from_secs(1),
        ..usual
    }
}

/// The address that a sensor blocks at once (`palisade::runtime::sensing::sensor`).
fn provisionally_blocked_source(observation: &Observation) -> Option<IpAddr> {
    match &observation.fact {
        AttackEvent::Observed(attack) if Sanction::Observe < attack.sanction => Some(attack.source),
        AttackEvent::Observed(_)
        | AttackEvent::Noted(_)
        | AttackEvent::AuthFailuresCounted(_)
        | AttackEvent::KnownSourcesSeen(_)
        | AttackEvent::PhonesSpared(_) => None,
    }
}
