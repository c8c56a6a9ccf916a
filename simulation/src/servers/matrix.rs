//! The fault matrix: before, during and after every step of every kind of task, either host gets
//! each fault for a short and for a long time, or the task is cancelled.

use std::collections::BTreeMap;
use std::time::Duration;

use log_format::event::{
    BackupExclusion, Destination, EngineKind, FailoverMode, Output, PoolRef, SnapshotPurpose,
    Source, Step, TaskOutcome,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId, TaskId};
use projections::inventory::Task;
use projections::model::ComputeCommand;
use projections::networks::NicRequest;
use projections::servers::plan::actions::ActionKey;
use projections::servers::{NewClone, NewServer};
use projections::tasks::IdleWork;

use super::engine::{POOL, SHARED};
use super::plain::{DISRUPTIONS, Disruption, PlainCluster};
use super::shell::Moment;
use super::{SETTLED_WITHIN, Work, users};
use crate::check::{Checker, Violation, ensure};
use crate::prng::Prng;

/// The server's host, the target of its replication, and the host of its backups.
pub(super) const HOME: HostId = HostId::new(1);
pub(super) const STANDBY: HostId = HostId::new(2);
pub(super) const VAULT: HostId = HostId::new(3);
/// How long a fault lasts: shorter than every lease and timeout, or longer than all of them.
const FAULT_DURATIONS: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(55)];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Pool,
    Create,
    Clone,
    Restore,
    Delete,
    Replicate,
    Backup,
    Move,
    LiveMove,
    /// A replicated VM moves back to the host that has released its lease.
    LiveMoveBack,
    Failback,
    Takeover,
    /// The source is cut off, and its server keeps running.
    TakeoverAfterLease,
    /// The source has no power.
    ForcedTakeover,
    /// The source has no power, and no user acts.
    Failover,
    RestartWhenIdle,
    RestoreTest,
    Snapshot,
    Restart,
    /// A rollback to a snapshot in the server's own pool.
    Rollback,
    /// A rollback to a recovery point on another host, which the server's pool has dropped.
    Replace,
    /// A move into the shared pool or out of it, on the same host.
    ChangePool,
}

const KINDS: [Kind; 21] = [
    Kind::Pool,
    Kind::Create,
    Kind::Clone,
    Kind::Restore,
    Kind::Delete,
    Kind::Replicate,
    Kind::Backup,
    Kind::Move,
    Kind::LiveMove,
    Kind::LiveMoveBack,
    Kind::Failback,
    Kind::Takeover,
    Kind::TakeoverAfterLease,
    Kind::ForcedTakeover,
    Kind::Failover,
    Kind::RestartWhenIdle,
    Kind::RestoreTest,
    Kind::Snapshot,
    Kind::Restart,
    Kind::Rollback,
    Kind::Replace,
];

/// The kinds of tasks that also run with their server in a shared pool.
const SHARED_KINDS: [Kind; 7] = [
    Kind::Clone,
    Kind::Delete,
    Kind::Move,
    Kind::LiveMove,
    Kind::Takeover,
    Kind::TakeoverAfterLease,
    Kind::ChangePool,
];

#[derive(Debug, Clone, Copy)]
enum Interference {
    Cancel,
    Disruption(HostId, Disruption, Duration),
}

/// Runs one in `one_in` cases. Returns for each kind of task how its cases ended.
pub fn matrix(one_in: u64) -> Result<BTreeMap<String, Work>, Violation> {
    let ready = prepare_cluster()?;
    run_cases(KINDS.map(|kind| (kind, &ready, "")), one_in)
}

/// Like [`matrix`], for the tasks with a shared pool.
pub fn shared_matrix(one_in: u64) -> Result<BTreeMap<String, Work>, Violation> {
    let mut server_in_local_pool = prepare_cluster()?;
    [HOME, STANDBY, VAULT].into_iter().try_for_each(|host| {
        submit(
            &mut server_in_local_pool,
            users::make_shared_pool_command(host),
        )
    })?;
    server_in_local_pool.settle()?;
    let mut server_in_shared_pool = server_in_local_pool.clone();
    start_task(&mut server_in_shared_pool, Kind::ChangePool)
        .and_then(|_| server_in_shared_pool.settle())?;
    let shared = SHARED_KINDS.map(|kind| (kind, &server_in_shared_pool, "Shared"));
    run_cases(
        shared
            .into_iter()
            .chain([(Kind::ChangePool, &server_in_local_pool, "")]),
        one_in,
    )
}

/// Runs the cases of these kinds. Each comes with its initial cluster and a prefix for its name.
fn run_cases<'a>(
    kinds: impl IntoIterator<Item = (Kind, &'a PlainCluster, &'a str)>,
    one_in: u64,
) -> Result<BTreeMap<String, Work>, Violation> {
    let mut cases = 0_u64;
    let mut work_by_kind = BTreeMap::<String, Work>::new();
    for (kind, ready, prefix) in kinds {
        let mut cluster = ready.clone();
        let id = start_task(&mut cluster, kind)?;
        let steps = find_task(&cluster, id)?.steps().to_vec();
        let moments = [Moment::Before, Moment::Middle, Moment::After];
        for (step, moment) in steps
            .iter()
            .flat_map(|step| moments.map(|moment| (*step, moment)))
        {
            let Some(acting_host) = run_to_moment(&mut cluster, id, step, moment)? else {
                continue;
            };
            for interference in interferences(find_task(&cluster, id)?, acting_host) {
                cases += 1;
                if !cases.is_multiple_of(one_in) {
                    continue;
                }
                let mut copy = cluster.clone();
                copy.prng = Prng::new(cases);
                copy.site.prng = Prng::new(!cases);
                let work = run_with_interference(&mut copy, id, interference).map_err(
                    |Violation { checker, detail }| {
                        let tail: Vec<_> = copy.tail().collect();
                        let case =
                            format!("{prefix}{kind:?}, {moment:?} {step:?}, {interference:?}");
                        Violation::new(checker, format!("{}\n{case}: {detail}", tail.join("\n")))
                    },
                )?;
                work_by_kind
                    .entry(format!("{prefix}{kind:?}"))
                    .or_default()
                    .add(&work);
            }
        }
        cluster.settle()?;
        let end = &find_task(&cluster, id)?.end;
        let is_done = matches!(end, Some((_, TaskOutcome::Completed)));
        ensure(is_done, Checker::Servers, || {
            format!("{prefix}{kind:?} ends with {end:?} without any fault")
        })?;
    }
    Ok(work_by_kind)
}

/// A cluster with one server, one recovery point and one backup. The next copies replace these two.
/// The server has a lease, but does not fail over without a user, since its recovery point is too
/// old.
pub(super) fn prepare_cluster() -> Result<PlainCluster, Violation> {
    let mut cluster = PlainCluster::new(0, None)?;
    cluster.settle()?;
    let geo = users::schedule("geo", Destination::Host(STANDBY, 1));
    let commands = [
        ComputeCommand::Create {
            server: users::new_server("pbx"),
            options: Vec::new(),
            setup: None,
        },
        ComputeCommand::AddDataset(users::dataset(VAULT)),
        users::replication(geo, true, FailoverMode::Automatic, Some(60)),
        ComputeCommand::add_schedule(users::schedule(
            "backup",
            Destination::Dataset(users::DATASET.to_owned()),
        )),
        ComputeCommand::Run("geo".to_owned()),
        ComputeCommand::Run("backup".to_owned()),
    ];
    for command in users::add_network_command().into_iter().chain(commands) {
        submit(&mut cluster, command)?;
        cluster.settle()?;
    }
    let outdated_at = cluster.now + Duration::from_secs(70);
    while cluster.now < outdated_at {
        cluster.step()?;
    }
    cluster.settle()?;
    Ok(cluster)
}

pub(super) fn submit(cluster: &mut PlainCluster, command: ComputeCommand) -> Result<(), Violation> {
    let rejection = cluster.submit(HOME, command)?;
    ensure(rejection.is_none(), Checker::Servers, || {
        format!("a command is refused: {rejection:?}")
    })
}

pub(super) fn missing_violation(what: &str) -> Violation {
    Violation::new(Checker::Servers, format!("{what} is not there"))
}

fn find_task(plain: &PlainCluster, id: TaskId) -> Result<&Task, Violation> {
    plain
        .state()
        .inventory()
        .task(id)
        .ok_or_else(|| missing_violation("the job"))
}

pub(super) fn run_until<T>(
    cluster: &mut PlainCluster,
    probe: impl Fn(&PlainCluster) -> Option<T>,
) -> Result<T, Violation> {
    let end = cluster.now + SETTLED_WITHIN;
    while cluster.now < end {
        if let Some(found) = probe(cluster) {
            return Ok(found);
        }
        cluster.step()?;
    }
    Err(missing_violation("a moment of the matrix"))
}

fn start_task(cluster: &mut PlainCluster, kind: Kind) -> Result<TaskId, Violation> {
    let server = cluster
        .state()
        .inventory()
        .server_named("pbx")
        .ok_or_else(|| missing_violation("the server"))?
        .id;
    let backup = cluster
        .state()
        .inventory()
        .points()
        .find(|point| matches!(point.purpose, SnapshotPurpose::Backup(_)));
    let point = backup.ok_or_else(|| missing_violation("the backup"))?.id;
    let takeover = |is_forced| ComputeCommand::Takeover {
        server,
        to: STANDBY,
        point: None,
        is_forced,
        reason: String::new(),
    };
    let name = "new".to_owned();
    let nic = NicRequest::default();
    let command = match kind {
        Kind::Pool => users::pool(HOME),
        Kind::Create => ComputeCommand::Create {
            server: users::new_server(&name),
            options: Vec::new(),
            setup: None,
        },
        Kind::Clone => ComputeCommand::Clone(NewClone {
            with_trunks: false,
            original: server,
            name,
            nic,
            replicate: None,
            exclusion: BackupExclusion::Never,
            is_on: true,
        }),
        Kind::Restore => ComputeCommand::Restore {
            with_trunks: false,
            point,
            name: Some(name),
            nic: Some(nic),
        },
        Kind::Delete => ComputeCommand::Delete(server),
        Kind::Replicate => ComputeCommand::Run("geo".to_owned()),
        Kind::Backup => ComputeCommand::Run("backup".to_owned()),
        Kind::Move => ComputeCommand::Move {
            server,
            to: Some(VAULT),
        },
        Kind::LiveMove => ComputeCommand::MoveLive {
            server: create_machine(cluster)?,
            to: VAULT,
        },
        Kind::LiveMoveBack => ComputeCommand::MoveLive {
            server: create_and_move_machine(cluster)?,
            to: HOME,
        },
        Kind::Failback => {
            submit(cluster, takeover(false))?;
            run_until(cluster, |cluster| {
                cluster
                    .state()
                    .inventory()
                    .open_tasks()
                    .next()
                    .is_none()
                    .then_some(())
            })?;
            ComputeCommand::Move { server, to: None }
        }
        Kind::Takeover => takeover(false),
        Kind::TakeoverAfterLease => {
            cluster.inject(HOME, Disruption::CutOff, Duration::from_secs(40));
            takeover(false)
        }
        Kind::ForcedTakeover => {
            cluster.inject(HOME, Disruption::PowerCut, Duration::from_secs(30));
            run_until(cluster, |cluster| {
                (cluster.site.model().host_is_active(HOME) == Some(false)).then_some(())
            })?;
            takeover(true)
        }
        Kind::Failover => {
            let schedule = users::schedule("geo", Destination::Host(STANDBY, 1));
            cluster.inject(HOME, Disruption::PowerCut, Duration::from_secs(40));
            users::replication(schedule, false, FailoverMode::Automatic, None)
        }
        Kind::RestartWhenIdle => ComputeCommand::WhenIdle {
            server,
            work: IdleWork::Restart,
            idle_seconds: 600,
        },
        Kind::RestoreTest => ComputeCommand::RestoreTestOnHost {
            server,
            host: STANDBY,
        },
        Kind::Snapshot => ComputeCommand::Snapshot {
            server,
            label: name,
        },
        Kind::Restart => ComputeCommand::Restart(server),
        Kind::Rollback => {
            submit(
                cluster,
                ComputeCommand::Snapshot {
                    server,
                    label: name.clone(),
                },
            )?;
            ComputeCommand::Rollback(run_until(cluster, |cluster| {
                Some(
                    cluster
                        .state()
                        .copies()
                        .snapshot_by_label(server, &name)?
                        .id,
                )
            })?)
        }
        Kind::ChangePool => ComputeCommand::MoveToPool {
            server,
            to: other_pool(cluster),
            idle_seconds: None,
        },
        Kind::Replace => ComputeCommand::Rollback(replica_without_base(cluster, server)?),
    };
    submit(cluster, command)?;
    run_until(cluster, |cluster| {
        cluster
            .state()
            .inventory()
            .open_tasks()
            .next()
            .map(|task| task.id)
    })
}

fn is_in_shared_pool(plain: &PlainCluster) -> bool {
    plain
        .state()
        .inventory()
        .servers()
        .any(|server| server.place.pool == SHARED)
}

fn other_pool(plain: &PlainCluster) -> PoolRef {
    PoolRef {
        host: HOME,
        pool: if is_in_shared_pool(plain) {
            POOL
        } else {
            SHARED
        }
        .to_owned(),
    }
}

/// Gives all hosts a pool of qcow2, and the first a virtual machine.
fn create_machine(cluster: &mut PlainCluster) -> Result<ServerId, Violation> {
    for engine in cluster.site.engines.values_mut() {
        engine.has_machines = true;
    }
    let has_pool = |cluster: &PlainCluster, host| {
        cluster
            .state()
            .inventory()
            .host(host)
            .is_some_and(|known| known.capabilities.pools.len() > 1)
    };
    run_until(cluster, |cluster| {
        [HOME, STANDBY, VAULT]
            .iter()
            .all(|host| has_pool(cluster, *host))
            .then_some(())
    })?;
    let pool = is_in_shared_pool(cluster).then(|| SHARED.to_owned());
    let new = NewServer::named("machine", Source::Image("/disk".to_owned()));
    submit(
        cluster,
        ComputeCommand::Create {
            server: NewServer {
                engine: Some(EngineKind::Qemu),
                may_emulate: true,
                pool,
                ..new
            },
            options: Vec::new(),
            setup: None,
        },
    )?;
    cluster.settle()?;
    cluster
        .state()
        .inventory()
        .server_named("machine")
        .map(|server| server.id)
        .ok_or_else(|| missing_violation("the machine"))
}

fn create_and_move_machine(cluster: &mut PlainCluster) -> Result<ServerId, Violation> {
    let id = create_machine(cluster)?;
    for command in [
        ComputeCommand::MoveLive {
            server: id,
            to: VAULT,
        },
        ComputeCommand::Run("geo".to_owned()),
    ] {
        submit(cluster, command)?;
        cluster.settle()?;
    }
    Ok(id)
}

/// Makes recovery points until the oldest one is left only on the standby host, and returns that.
fn replica_without_base(
    cluster: &mut PlainCluster,
    server: ServerId,
) -> Result<RecoveryPointId, Violation> {
    submit(
        cluster,
        ComputeCommand::change_schedule(users::schedule("geo", Destination::Host(STANDBY, 3))),
    )?;
    for _ in 0..2 {
        submit(cluster, ComputeCommand::Run("geo".to_owned()))?;
        cluster.settle()?;
    }
    let oldest = cluster
        .state()
        .inventory()
        .points_of(server)
        .iter()
        .find(|point| point.place.host == STANDBY);
    oldest
        .map(|point| point.id)
        .ok_or_else(|| missing_violation("the recovery point"))
}

/// Runs the simulation up to a moment of a task's step. Returns the host that carries the step out;
/// `None`: the leader has ended the step before that moment, or has left it out.
fn run_to_moment(
    cluster: &mut PlainCluster,
    id: TaskId,
    step: Step,
    moment: Moment,
) -> Result<Option<HostId>, Violation> {
    let name = ActionKey::Step(id, step, 0);
    run_until(cluster, |cluster| {
        let acting_host = cluster
            .site
            .shells
            .iter()
            .find(|(_, shell)| shell.moment(&name) == Some(moment));
        let has_lapsed =
            cluster.state().inventory().task(id)?.output_of(step) == Some(&Output::Lapsed);
        let is_left_out = !cluster
            .state()
            .inventory()
            .task(id)?
            .steps()
            .contains(&step);
        (acting_host.is_some() || has_lapsed || is_left_out)
            .then(|| acting_host.map(|(host, _)| *host))
    })
}

fn interferences(task: &Task, acting_host: HostId) -> Vec<Interference> {
    let other = [task.at.host]
        .into_iter()
        .chain(task.work.target().map(|to| to.host))
        .find(|host| *host != acting_host);
    let disruptions = |host| {
        DISRUPTIONS.into_iter().flat_map(move |disruption| {
            FAULT_DURATIONS.map(|time| Interference::Disruption(host, disruption, time))
        })
    };
    [acting_host]
        .into_iter()
        .chain(other)
        .flat_map(disruptions)
        .chain([Interference::Cancel])
        .collect()
}

fn run_with_interference(
    cluster: &mut PlainCluster,
    id: TaskId,
    interference: Interference,
) -> Result<Work, Violation> {
    match interference {
        // Some tasks cannot be undone.
        Interference::Cancel => drop(cluster.submit(VAULT, ComputeCommand::Cancel(id))?),
        Interference::Disruption(host, disruption, absence) => {
            cluster.inject(host, disruption, absence)
        }
    }
    cluster.settle()?;
    let is_done = matches!(
        find_task(cluster, id)?.end,
        Some((_, TaskOutcome::Completed))
    );
    let kills = matches!(
        interference,
        Interference::Disruption(
            _,
            Disruption::PowerCut | Disruption::Process | Disruption::Service,
            _
        )
    )
    .into();
    Ok(Work {
        done: is_done.into(),
        undone: (!is_done).into(),
        kills,
        exempted: cluster.site.work().exempted,
        ..Work::default()
    })
}
