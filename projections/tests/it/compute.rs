//! The rules for servers. The simulator runs the same rules against engines and faults.
//!
//! Each test drives a `Cluster` of three hosts without engines: it submits commands with `grant` or
//! `refuse`, and reports the results of a task's steps as the hosts would.

mod alerts;
mod commands;
mod copies;
mod customers;
mod failover;
mod networks;
mod servers;
mod sites;
mod tasks;

use copies::expect_mails;
use engine_protocol::Running;
use log_format::event::*;
use log_format::ids::*;
use log_format::time::Timestamp;
use projections::access::{Caller, HOUSEKEEPING, SYSTEM};
use projections::cluster::HostState;
use projections::common::{Calendar, Day, Refusal, Rejection, Unprobed};
use projections::copies::{
    DEFAULT_BACKUPS, DEFAULT_COPIES, DefaultsChange, ProtectionGap, Run, RunState,
    ScheduleDefinition, check_repository_location,
};
use projections::customers::{
    CustomerCommand, DescriptionChange, Month, NetworkOffer, RecordedSystem, RetentionChange,
    UsageBook, default_quota,
};
use projections::failover::{DrainState, FailoverHold, MAX_FAILOVERS_AN_HOUR, Survival};
use projections::inventory::{
    Batch, COLD_START_WAIT, Choice, FencingReport, MAX_DEADLINE_SECONDS, Report, RoutineResult,
    Server, ServerPhase, ServiceReport, Task, UsageReport,
};
use projections::mail::{ALERT_MAILS_PER_CUSTOMER, Channel};
use projections::model::{
    AddressClaim, Command, CommandBody, Compute, ComputeCommand, Probed, RemoteCommand,
    RemoteReport, Trusted,
};
use projections::networks::{
    AddressFailover, Certificate, CertificateCommand, Dependence, MoveWarning, NetworkChange,
    NewRouting, NicRequest, PolicyChange, PortsChange, RoutingCommand, TunnelState, Unreachable,
};
use projections::protection::Pair;
use projections::servers::plan::actions::{Action, PlannedAction};
use projections::servers::{
    FoundRecoveryPoint, IncomingServer, NewClone, NewImage, NewImport, NewRestore, NewServer,
    SealedSetup, ServerChange, dropped_settings,
};
use projections::sites::{INVITATION_LASTS, NewInvitation, Pairing, ReportedServer, SourceChange};
use projections::tasks::plan::servers::planned_actions;
use projections::tasks::{BatchCommand, IdleWork};

use crate::world::World;

const ONE: HostId = HostId::new(1);
const TWO: HostId = HostId::new(2);
const THREE: HostId = HostId::new(3);
const FAST: Rate = Rate {
    bytes: 16 << 20,
    millis: 1_000,
    busy_millis: 1_000,
    limiter: Limiter::Link,
};

/// Three hosts with a pool each, the network `lan`, and the server `pbx` on the first host.
struct Cluster {
    world: World,
    pbx: ServerId,
    /// The credential with which commands are submitted; `None`: everything is permitted.
    credential: Option<Credential>,
}

impl Cluster {
    fn new() -> Self {
        Self::at_level(LEVEL)
    }

    fn at_level(level: Level) -> Self {
        let mut cluster = Self {
            world: World::new(),
            pbx: ServerId::default(),
            credential: None,
        };
        for (number, host) in (1..).zip([ONE, TWO, THREE]) {
            let name = Text::new(format!("host{host}").as_bytes());
            let addresses = vec![[10, 1, 0, 100 + number].into()];
            cluster.order(CommandBody::EnrolHost {
                host,
                name,
                addresses,
                peer: None,
            });
        }
        cluster.order(CommandBody::RaiseLevel(LevelRaised { level }));
        for host in [ONE, TWO, THREE] {
            cluster.report(
                host,
                Report::Capabilities {
                    capabilities: Some(capabilities()),
                    lease_seconds: 20,
                },
            );
        }
        cluster.grant(ComputeCommand::add_plain_network(network(
            "lan",
            "10.1.0.0/24",
            SYSTEM,
        )));
        cluster.pbx = cluster.create(new("pbx"));
        cluster
    }

    fn state(&self) -> &Compute {
        self.world.model.compute()
    }

    fn server(&self, name: &str) -> &Server {
        self.state().inventory().server_named(name).unwrap()
    }

    fn nic(&self, name: &str) -> Nic {
        self.server(name).profile.nics[0].clone()
    }

    /// The newest task.
    fn task(&self) -> Task {
        self.state().inventory().tasks().next().unwrap().clone()
    }

    fn order(&mut self, body: CommandBody) {
        self.world.submit(body).unwrap();
    }

    fn try_command(&mut self, command: ComputeCommand) -> Result<Vec<Event>, Rejection> {
        let mut command = self.world.command(1, 0, CommandBody::compute(command));
        command.by.credential = self.credential;
        self.world.carry_out(command)
    }

    #[track_caller]
    fn grant(&mut self, command: ComputeCommand) -> Vec<Event> {
        self.try_command(command).unwrap()
    }

    /// Checks that a command is refused with this code, and with a text that contains
    /// `expected_text`.
    #[track_caller]
    fn refuse(&mut self, command: ComputeCommand, code: &str, expected_text: &str) {
        let rejection = self
            .try_command(command.clone())
            .expect_err(&format!("{command:?}"));
        assert!(
            rejection.code() == code && rejection.to_string().contains(expected_text),
            "{command:?}: {rejection:?}"
        );
    }

    fn report(&mut self, host: HostId, report: Report) -> Vec<Event> {
        let command = self.world.command(
            host.get(),
            0,
            CommandBody::compute(ComputeCommand::Report(report)),
        );
        self.world
            .carry_out(Command {
                id: HOUSEKEEPING,
                by: Caller::SYSTEM,
                ..command
            })
            .unwrap()
    }

    fn try_remote_command(&mut self, command: RemoteCommand) -> Result<Vec<Event>, Rejection> {
        self.try_command(ComputeCommand::Remote(command))
    }

    /// Submits what the first host has learnt from a repository or another cluster.
    fn learn(&mut self, report: RemoteReport) -> Result<Vec<Event>, Rejection> {
        let command = self.world.command(
            1,
            0,
            CommandBody::compute(ComputeCommand::RemoteReport(report)),
        );
        self.world.carry_out(Command {
            id: HOUSEKEEPING,
            by: Caller::SYSTEM,
            ..command
        })
    }

    fn run_due_work(&mut self) -> Vec<Event> {
        self.report(ONE, Report::Due)
    }

    /// Reports the result of the newest task's current step.
    fn report_step_result(&mut self, result: Result<Output, Problem>) -> Vec<Event> {
        self.report_step_result_of(self.task().id, result)
    }

    fn report_step_result_of(
        &mut self,
        task: TaskId,
        result: Result<Output, Problem>,
    ) -> Vec<Event> {
        let task = self.state().inventory().task(task).unwrap().clone();
        self.report(
            task.host(),
            Report::Step {
                task: task.id,
                step: task.step().unwrap(),
                failures: task.failures,
                result,
            },
        )
    }

    /// Runs the steps of the newest task that precede `last`; `None`: all steps.
    fn work_until(&mut self, last: Option<Step>) {
        self.work_on(self.task().id, last);
    }

    #[track_caller]
    fn work_on(&mut self, task: TaskId, last: Option<Step>) {
        while let Some(step) = self
            .state()
            .inventory()
            .task(task)
            .unwrap()
            .step()
            .filter(|step| Some(*step) != last)
        {
            let sends = matches!(
                step,
                Step::Send
                    | Step::SecondSend
                    | Step::LastSend
                    | Step::SendToSite
                    | Step::Fetch
                    | Step::LastFetch
            );
            assert_ne!(
                self.report_step_result_of(task, Ok(if sends { sent(FAST) } else { Output::Done })),
                []
            );
        }
    }

    /// Makes the leader start all work that is due, and returns the open tasks, oldest first.
    fn start_due(&mut self) -> Vec<Task> {
        while !self.run_due_work().is_empty() {}
        self.state().inventory().open_tasks().cloned().collect()
    }

    /// Makes a host remove all leftovers of tasks.
    fn remove_leftovers(&mut self, host: HostId) {
        let next = |state: &Compute| {
            state
                .inventory()
                .leftovers()
                .map(|(leftover, _)| leftover)
                .find(|leftover| leftover.place.host == host)
                .cloned()
        };
        while let Some(leftover) = next(self.state()) {
            self.report(
                host,
                Report::Cleared {
                    leftover,
                    is_kept: true,
                },
            );
        }
    }

    /// Adds a host like the first three.
    fn add_host(&mut self, number: u8) -> HostId {
        let host = HostId::new(number.into());
        let name = Text::new(format!("host{host}").as_bytes());
        let addresses = vec![[10, 1, 0, 100 + number].into()];
        self.order(CommandBody::EnrolHost {
            host,
            name,
            addresses,
            peer: None,
        });
        self.report(
            host,
            Report::Capabilities {
                capabilities: Some(capabilities()),
                lease_seconds: 20,
            },
        );
        self.log_lease_policy(host, None);
        host
    }

    /// Logs that a host's kernel unplugs servers after a lease of 20 s.
    fn log_lease_policy(&mut self, host: HostId, absence: Option<LeaseAbsence>) -> Vec<Event> {
        let policy = LeasePolicy {
            seconds: 20,
            unplugs: true,
            absence,
        };
        self.report(
            host,
            Report::LeasePolicy {
                replaces_since: self.state().inventory().leases_of(host).since,
                policy,
            },
        )
    }

    /// A cluster whose hosts unplug servers, and whose job `geo` has copied `pbx`.
    fn protected(mode: FailoverMode) -> Self {
        let mut cluster = Self::new();
        for host in [ONE, TWO, THREE] {
            cluster.log_lease_policy(host, None);
        }
        cluster.grant(replication(
            Schedule {
                is_enabled: true,
                ..geo_schedule(2)
            },
            true,
            mode,
            None,
        ));
        cluster.run("geo");
        cluster
    }

    /// Fails `pbx` over from its host, which falls silent.
    fn fail_over(&mut self) {
        self.silence_host(self.server("pbx").place.host);
        assert_ne!(self.report(THREE, Report::FailOver(self.pbx)), []);
        self.work_until(Some(Step::Stop));
        self.report(THREE, Report::Lapsed(self.task().id));
        self.work_until(None);
    }

    fn revive(&mut self, host: HostId) {
        self.order(CommandBody::MarkHostActive { host });
        self.remove_leftovers(host);
    }

    fn complete(&mut self, command: ComputeCommand) {
        self.grant(command);
        self.work_until(None);
    }

    fn create(&mut self, new: NewServer) -> ServerId {
        self.complete(create(new));
        self.task().server().unwrap()
    }

    /// Runs a schedule now, until it has finished.
    fn run(&mut self, name: &str) {
        self.grant(ComputeCommand::Run(name.to_owned()));
        self.finish_runs();
    }

    fn finish_runs(&mut self) {
        while !self.run_due_work().is_empty() {
            self.work_until(None);
        }
    }

    /// Gives `pbx` a recovery point on the second host, by the job `geo`.
    fn replicate(&mut self) {
        self.grant(ComputeCommand::add_schedule(geo_schedule(2)));
        self.run("geo");
    }

    fn observe(&mut self, name: &str, condition: Condition) -> Vec<Event> {
        let Server {
            id: server,
            generation,
            place,
            ..
        } = self.server(name).clone();
        self.report(
            place.host,
            Report::Condition {
                server,
                generation,
                condition,
            },
        )
    }

    /// Keeps a host silent for longer than any task waits.
    fn silence_host(&mut self, host: HostId) {
        self.order(CommandBody::MarkHostInactive {
            host,
            last_heard: self.world.now,
        });
        self.world.advance_seconds(31);
    }

    fn planned(&self, host: HostId, running: &[Running]) -> Vec<PlannedAction> {
        planned_actions(self.state().tasks(), host, Some(running))
    }

    fn actions(&self, host: HostId) -> Vec<Action> {
        self.planned(host, &[])
            .into_iter()
            .map(|planned| planned.action)
            .collect()
    }

    /// Why the newest task failed.
    fn why_failed(&self) -> String {
        let Some((_, TaskOutcome::Failed(problem))) = self.task().end else {
            panic!("{:?}", self.task())
        };
        problem.detail
    }

    fn protection_gap_of(&self, name: &str) -> Option<&str> {
        self.state()
            .copies()
            .protection_gap(self.server(name))
            .map(ProtectionGap::name)
    }

    /// Starts a takeover by the second host, which passes its check.
    fn take_over(&mut self, is_forced: bool) {
        self.grant(self.takeover(is_forced));
        self.work_until(Some(Step::Stop));
    }

    fn takeover(&self, is_forced: bool) -> ComputeCommand {
        self.takeover_from(None, is_forced)
    }

    /// A takeover that names the newest recovery point, and so sends no last changes.
    fn takeover_from_point(&self) -> ComputeCommand {
        self.takeover_from(self.points_on(TWO).pop(), false)
    }

    fn takeover_from(&self, point: Option<RecoveryPointId>, is_forced: bool) -> ComputeCommand {
        ComputeCommand::Takeover {
            server: self.pbx,
            to: TWO,
            point,
            is_forced,
            reason: "test".to_owned(),
        }
    }
}

fn capabilities() -> HostCapabilities {
    let engine = EngineKind::Lxc;
    let kind = StoreKind::Btrfs;
    HostCapabilities {
        engines: vec![(engine, None), (EngineKind::Qemu, None)],
        stores: vec![(kind, None)],
        virtualization: Virtualization::SoftwareKvm("kvm_pvm".to_owned()),
        templates: vec![Template {
            name: "busybox".to_owned(),
            engine,
            about: String::new(),
            missing_prerequisite: None,
        }],
        pools: vec![Pool {
            name: "main".to_owned(),
            kind,
            location: "/srv".to_owned(),
            missing_prerequisite: None,
        }],
    }
}

fn network(name: &str, range: &str, customer: &str) -> ServerNetwork {
    let range: ipnet::IpNet = range.parse().unwrap();
    let gateway = range
        .hosts()
        .find(|address| *address != range.network())
        .unwrap_or(range.addr());
    let [name, customer, bridge] = [name, customer, "br0"].map(str::to_owned);
    ServerNetwork {
        name,
        customer,
        range,
        bridge,
        gateway,
        has_decoys: false,
    }
}

fn new(name: &str) -> NewServer {
    NewServer::named(name, Source::Template("busybox".to_owned()))
}

fn new_server_of(customer: &str, name: &str) -> NewServer {
    NewServer {
        customer: Some(customer.to_owned()),
        ..new(name)
    }
}

fn set_option(server: ServerId, option: ServerOption) -> ComputeCommand {
    ComputeCommand::Change {
        server,
        change: ServerChange::default(),
        options: vec![option],
    }
}

fn set_memory(server: ServerId, bytes: u64) -> ComputeCommand {
    ComputeCommand::Change {
        server,
        change: ServerChange {
            memory_bytes: Some(bytes),
            ..ServerChange::default()
        },
        options: Vec::new(),
    }
}

fn create(new: NewServer) -> ComputeCommand {
    ComputeCommand::Create {
        server: new,
        options: Vec::new(),
        setup: None,
    }
}

fn set_decoys_in_lan() -> ComputeCommand {
    let change = NetworkChange {
        has_decoys: Some(true),
        ..NetworkChange::default()
    };
    ComputeCommand::ChangeNetwork {
        name: "lan".to_owned(),
        change,
        policy: PolicyChange::default(),
    }
}

fn clone_of(original: ServerId, name: &str) -> ComputeCommand {
    let name = name.to_owned();
    let nic = NicRequest::default();
    ComputeCommand::Clone(NewClone {
        with_trunks: false,
        original,
        name,
        nic,
        replicate: None,
        exclusion: BackupExclusion::Never,
        is_on: true,
    })
}

fn mac(last: u8) -> Mac {
    Mac([2, 0, 0, 0, 0, last])
}

fn set_mac(server: ServerId, mac: Mac) -> ComputeCommand {
    ComputeCommand::Change {
        server,
        change: ServerChange {
            mac: Some(mac),
            ..ServerChange::default()
        },
        options: Vec::new(),
    }
}

/// A paused job that replicates all servers to the second host every four hours.
fn geo_schedule(keep: u16) -> Schedule {
    Schedule {
        name: "geo".to_owned(),
        destination: Destination::Host(TWO, keep),
        selection: Selection::All,
        is_enabled: false,
        cycle_minutes: 240,
        start_minute: 195,
        time_zone: "UTC".to_owned(),
        limit_mbps: None,
    }
}

fn replication(
    schedule: Schedule,
    is_new: bool,
    mode: FailoverMode,
    max_age: Option<u32>,
) -> ComputeCommand {
    let failover = FailoverPolicy {
        mode,
        max_age_seconds: max_age,
    };
    ComputeCommand::DefineSchedule(ScheduleDefinition {
        schedule,
        is_new,
        awaits_start_time: false,
        failover: Some(failover),
    })
}

/// The dataset `vault` on the third host, and its job `nightly`.
fn backups(retention: Retention, is_checked: bool) -> [ComputeCommand; 2] {
    let name = "vault".to_owned();
    let place = PoolRef {
        host: THREE,
        pool: "main".to_owned(),
    };
    let schedule = Schedule {
        name: "nightly".to_owned(),
        destination: Destination::Dataset(name.clone()),
        ..geo_schedule(1)
    };
    [
        ComputeCommand::AddDataset(Dataset {
            name,
            place,
            retention,
            tests_each_backup: is_checked,
        }),
        ComputeCommand::add_schedule(schedule),
    ]
}

const fn keep_last(count: u16) -> Retention {
    Retention {
        last: count,
        daily: 0,
        weekly: 0,
        monthly: 0,
    }
}

fn main_pool(host: HostId) -> PoolRef {
    PoolRef {
        host,
        pool: "main".to_owned(),
    }
}

fn sealed() -> Sealed {
    Sealed {
        key: SecretId::new([4; 16]),
        bytes: vec![5; 8],
    }
}

/// A recovery point from outside the cluster. Its server and its own id are given as one byte each.
fn found_point(server: u8, point: u8, spec: &ServerSpec) -> FoundRecoveryPoint {
    let taken_at = Timestamp::from_seconds(point.into());
    let server = ServerId::new([server; 16]);
    let point = RecoveryPointId::new([point; 16]);
    FoundRecoveryPoint {
        server,
        point,
        taken_at,
        label: None,
        spec: spec.clone(),
        bytes: Some(1 << 20),
    }
}

fn sent(rate: Rate) -> Output {
    Output::Sent(Transfer {
        base: Some(RecoveryPointId::default()),
        fallback: None,
        resumed_from: 0,
        rate,
    })
}

fn step_failure(code: ProblemCode) -> Result<Output, Problem> {
    Err(Problem::new(code, "it broke"))
}
