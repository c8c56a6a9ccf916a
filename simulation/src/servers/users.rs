//! The commands of simulated users. They choose by the state of the host that they use, which may
//! be stale, and from so few names and addresses that they collide.

use log_format::event::{
    BackupExclusion, BackupTarget, CephPool, Dataset, Destination, FailoverMode, FailoverPolicy,
    Mac, OtherServers, OwnFailover, PoolRef, PoolSite, ReplicationInterval, Retention, Schedule,
    Sealed, Selection, ServerNetwork, ServerOption, Source, StoreKind,
};
use log_format::ids::HostId;
use projections::access::SYSTEM;
use projections::copies::{DefaultsChange, ScheduleDefinition};
use projections::inventory::Server;
use projections::model::{Compute, ComputeCommand};
use projections::networks::NicRequest;
use projections::servers::{NewClone, NewServer, ServerChange};
use projections::tasks::IdleWork;

use super::engine::{POOL, SHARED, TEMPLATE};
use crate::prng::Prng;

/// The maximum number of servers. More would make a run slower, and collisions rarer.
const MAX_SERVERS: usize = 3;
pub(super) const DATASET: &str = "vault";

/// The router of the phones' network.
pub(super) const GATEWAY: std::net::IpAddr =
    std::net::IpAddr::V4(std::net::Ipv4Addr::new(10, 1, 0, 1));

pub(super) fn add_network_command() -> Option<ComputeCommand> {
    Some(ComputeCommand::add_plain_network(ServerNetwork {
        name: "lan".to_owned(),
        customer: SYSTEM.to_owned(),
        range: "10.1.0.0/28".parse().ok()?,
        bridge: "br0".to_owned(),
        gateway: GATEWAY,
        has_decoys: false,
    }))
}

pub(super) fn dataset(host: HostId) -> Dataset {
    Dataset {
        name: DATASET.to_owned(),
        place: PoolRef {
            host,
            pool: POOL.to_owned(),
        },
        retention: Retention {
            last: 1,
            daily: 0,
            weekly: 0,
            monthly: 0,
        },
        tests_each_backup: false,
    }
}

/// A paused schedule of all servers.
pub(super) fn schedule(name: &str, destination: Destination) -> Schedule {
    Schedule {
        name: name.to_owned(),
        destination,
        selection: Selection::All,
        is_enabled: false,
        cycle_minutes: 1,
        start_minute: 0,
        time_zone: "UTC".to_owned(),
        limit_mbps: None,
    }
}

pub(super) fn replication(
    schedule: Schedule,
    is_new: bool,
    mode: FailoverMode,
    max_age_seconds: Option<u32>,
) -> ComputeCommand {
    let failover = FailoverPolicy {
        mode,
        max_age_seconds,
    };
    ComputeCommand::DefineSchedule(ScheduleDefinition {
        schedule,
        is_new,
        awaits_start_time: false,
        failover: Some(failover),
    })
}

fn random_failover_mode(prng: &mut Prng) -> FailoverMode {
    match prng.pick(&FailoverMode::ALL).copied() {
        Some(mode) if prng.chance_per_mille(600) => mode,
        Some(_) | None => FailoverMode::Automatic,
    }
}

pub(super) fn random_defaults(prng: &mut Prng, state: &Compute) -> DefaultsChange {
    let cycles = [
        ReplicationInterval::Minutes(1),
        ReplicationInterval::Minutes(1),
        ReplicationInterval::Minutes(5),
        ReplicationInterval::Off,
    ];
    let datasets = Vec::from_iter(
        state
            .copies()
            .datasets()
            .map(|dataset| BackupTarget::Dataset(dataset.name.clone()))
            .chain([BackupTarget::Off]),
    );
    DefaultsChange {
        copy_every: prng.pick(&cycles).copied(),
        failover: Some(if prng.chance_per_mille(800) {
            FailoverMode::Automatic
        } else {
            FailoverMode::Manual
        }),
        backup: match prng.pick(&datasets) {
            Some(dataset) if prng.chance_per_mille(600) => Some(dataset.clone()),
            Some(_) | None => None,
        },
        restore_test_every: Some(ReplicationInterval::Minutes(1)),
    }
}

/// A random per-server safety setting.
pub(super) fn random_safety_option(prng: &mut Prng, state: &Compute) -> Option<ServerOption> {
    let other = OtherServers(vec![
        prng.pick(&Vec::from_iter(state.inventory().servers()))?.id,
    ]);
    let options = [
        ServerOption::CopyEvery(ReplicationInterval::Minutes(1)),
        ServerOption::CopyEvery(ReplicationInterval::Minutes(1)),
        ServerOption::CopyEvery(
            *prng.pick(&[ReplicationInterval::Off, ReplicationInterval::Default])?,
        ),
        ServerOption::Failover(*prng.pick(&OwnFailover::ALL)?),
        ServerOption::Backup(BackupTarget::Dataset(DATASET.to_owned())),
        ServerOption::ApartFrom(other.clone()),
        ServerOption::TogetherWith(other),
    ];
    prng.pick(&options).cloned()
}

pub(super) fn new_server(name: &str) -> NewServer {
    NewServer {
        grace_seconds: Some(2),
        ..NewServer::named(name, Source::Template(TEMPLATE.to_owned()))
    }
}

pub(super) fn make_shared_pool_command(host: HostId) -> ComputeCommand {
    let [monitors, pool, user] = ["192.0.2.1", "pbx", "palisade"].map(str::to_owned);
    let key = Sealed {
        key: Default::default(),
        bytes: Vec::new(),
    };
    let site = PoolSite::Ceph(Box::new((
        CephPool {
            monitors,
            pool,
            user,
        },
        key,
    )));
    ComputeCommand::MakePool {
        host,
        name: SHARED.to_owned(),
        kind: StoreKind::Rbd,
        site,
    }
}

pub(super) fn pool(host: HostId) -> ComputeCommand {
    ComputeCommand::MakePool {
        host,
        name: "second".to_owned(),
        kind: StoreKind::Btrfs,
        site: PoolSite::Default,
    }
}

/// The next command towards a running server with an automatic failover to this host.
pub(super) fn next_protection_command(
    prng: &mut Prng,
    state: &Compute,
    host: HostId,
) -> Option<ComputeCommand> {
    let schedule_name = format!("to-{host}");
    match (
        state.networks().all().next(),
        state.inventory().servers().next(),
        state.copies().plan(&schedule_name),
    ) {
        (None, ..) => add_network_command(),
        (_, None, _) => Some(ComputeCommand::Create {
            server: new_server(&random_name(prng)),
            options: Vec::new(),
            setup: None,
        }),
        (_, Some(server), _) if !server.is_on => Some(ComputeCommand::Start(server.id)),
        (.., Some(_)) => Some(ComputeCommand::Run(schedule_name)),
        (.., None) => {
            let schedule = Schedule {
                is_enabled: true,
                ..schedule(&schedule_name, Destination::Host(host, 1))
            };
            Some(replication(schedule, true, FailoverMode::Automatic, None))
        }
    }
}

/// If a server's host is away, often returns a takeover of that server.
pub(super) fn rescue(
    prng: &mut Prng,
    state: &Compute,
    is_away: impl Fn(HostId) -> bool,
) -> Option<ComputeCommand> {
    let mut lost = state
        .inventory()
        .servers()
        .filter(|server| is_away(server.place.host));
    let point = lost.find_map(|server| {
        state
            .inventory()
            .replicas(server)
            .rfind(|point| !is_away(point.place.host))
    })?;
    let server = point.server;
    let to = point.place.host;
    let is_forced = prng.chance_per_mille(30);
    prng.chance_per_mille(300)
        .then(|| ComputeCommand::Takeover {
            server,
            to,
            point: None,
            is_forced,
            reason: String::new(),
        })
}

pub(super) fn random_command(
    prng: &mut Prng,
    state: &Compute,
    hosts: &[HostId],
) -> Option<ComputeCommand> {
    let host = *prng.pick(hosts)?;
    let servers: Vec<_> = state.inventory().servers().collect();
    let plans: Vec<_> = state.copies().plans().collect();
    let has_room = servers.len() < MAX_SERVERS;
    if state.networks().all().next().is_none() {
        return add_network_command();
    }
    if servers.is_empty() || (has_room && prng.chance_per_mille(50)) {
        return Some(ComputeCommand::Create {
            server: NewServer {
                nic: random_nic(prng),
                ..new_server(&random_name(prng))
            },
            options: Vec::new(),
            setup: None,
        });
    }
    let enabled = |name: &str, to| {
        Some(ComputeCommand::add_schedule(Schedule {
            is_enabled: true,
            ..schedule(name, to)
        }))
    };
    if plans.len() < 2 {
        let keep = if prng.chance_per_mille(500) { 1 } else { 2 };
        let schedule = Schedule {
            is_enabled: true,
            ..schedule(&format!("to-{host}"), Destination::Host(host, keep))
        };
        return Some(replication(
            schedule,
            true,
            random_failover_mode(prng),
            None,
        ));
    }
    let plan = prng.pick(&plans)?.schedule.name.clone();
    let point = prng
        .pick(&state.inventory().points().collect::<Vec<_>>())
        .map(|point| point.id);
    Some(match prng.below(46) {
        0..=6 => ComputeCommand::Run(plan),
        7..=8 if state.copies().dataset(DATASET).is_none() => ComputeCommand::AddDataset(Dataset {
            tests_each_backup: prng.chance_per_mille(500),
            ..dataset(host)
        }),
        7..=8 => enabled("backup", Destination::Dataset(DATASET.to_owned()))?,
        9 if prng.chance_per_mille(300) => ComputeCommand::RemoveSchedule(plan),
        9 => pool(host),
        10 => ComputeCommand::RemovePoint(point?),
        11 => ComputeCommand::RestoreTest(point?),
        12 if has_room => ComputeCommand::Restore {
            with_trunks: false,
            point: point?,
            name: Some(random_name(prng)),
            nic: Some(random_nic(prng)),
        },
        13..=14 => ComputeCommand::Cancel(
            prng.pick(&state.inventory().open_tasks().collect::<Vec<_>>())?
                .id,
        ),
        15 => replication(
            state.copies().plan(&plan)?.schedule.clone(),
            false,
            random_failover_mode(prng),
            None,
        ),
        16..=17 if state.inventory().is_draining(host) => ComputeCommand::Undrain {
            host,
            idle_seconds: 20,
        },
        16 => ComputeCommand::Drain {
            host,
            idle_seconds: 20,
        },
        18 => ComputeCommand::SetDefaults(random_defaults(prng, state)),
        19..=20 => {
            let server = prng.pick(&servers)?.id;
            ComputeCommand::Change {
                server,
                change: ServerChange::default(),
                options: vec![random_safety_option(prng, state)?],
            }
        }
        _ => {
            let server = *prng.pick(&servers)?;
            command_for_server(prng, state, server, host)?
        }
    })
}

fn command_for_server(
    prng: &mut Prng,
    state: &Compute,
    server: &Server,
    host: HostId,
) -> Option<ComputeCommand> {
    let replica = prng
        .pick(&state.inventory().replicas(server).collect::<Vec<_>>())
        .map(|point| (point.place.host, point.id));
    Some(match prng.below(24) {
        0..=2 => ComputeCommand::Start(server.id),
        3 => ComputeCommand::Stop {
            server: server.id,
            grace_seconds: None,
        },
        4 => ComputeCommand::Delete(server.id),
        5..=6 if state.inventory().servers().count() < MAX_SERVERS => {
            ComputeCommand::Clone(NewClone {
                with_trunks: false,
                original: server.id,
                name: random_name(prng),
                nic: random_nic(prng),
                replicate: None,
                exclusion: BackupExclusion::Next,
                is_on: true,
            })
        }
        8 => readdress(prng, state, server)?,
        5..=7 => {
            let grace_seconds = prng.pick(&[0, 2, 15]).copied();
            let change = ServerChange {
                mac: random_nic(prng).mac,
                is_live: prng.chance_per_mille(500),
                grace_seconds,
                ..ServerChange::default()
            };
            ComputeCommand::Change {
                server: server.id,
                change,
                options: Vec::new(),
            }
        }
        9..=10 => ComputeCommand::Move {
            server: server.id,
            to: Some(host),
        },
        11 => {
            let works = [
                IdleWork::Move(Some(host)),
                IdleWork::Move(None),
                IdleWork::Restart,
                IdleWork::Stop(None),
            ];
            ComputeCommand::WhenIdle {
                server: server.id,
                work: *prng.pick(&works)?,
                idle_seconds: 20,
            }
        }
        12 => ComputeCommand::Move {
            server: server.id,
            to: None,
        },
        13 => ComputeCommand::RestoreTestOnHost {
            server: server.id,
            host: replica?.0,
        },
        14 if prng.chance_per_mille(500) => ComputeCommand::Restart(server.id),
        14 => ComputeCommand::Snapshot {
            server: server.id,
            label: random_name(prng),
        },
        15..=16 => ComputeCommand::Rollback(prng.pick(state.inventory().points_of(server.id))?.id),
        _ => {
            let (to, point) = replica?;
            let point = prng.chance_per_mille(300).then_some(point);
            ComputeCommand::Takeover {
                server: server.id,
                to,
                point,
                is_forced: prng.chance_per_mille(200),
                reason: String::new(),
            }
        }
    })
}

/// Adds, changes or removes an address. The second network has another bridge, and so needs a NIC.
fn readdress(prng: &mut Prng, state: &Compute, server: &Server) -> Option<ComputeCommand> {
    let name = "wan".to_owned();
    let bridge = "br1".to_owned();
    if state.networks().network(&name).is_none() {
        let range = "2001:db8::/125".parse().ok()?;
        let gateway = "2001:db8::1".parse().ok()?;
        let network = ServerNetwork {
            name,
            range,
            gateway,
            bridge,
            ..state.networks().network("lan")?.clone()
        };
        return Some(ComputeCommand::add_plain_network(network));
    }
    let request = if prng.chance_per_mille(500) {
        NicRequest {
            network: Some(name),
            address: None,
            ..random_nic(prng)
        }
    } else {
        random_nic(prng)
    };
    let existing = prng
        .pick(&server.profile.addresses().collect::<Vec<_>>())
        .map(|address| address.address);
    Some(match (existing, prng.below(4)) {
        (Some(address), 0) => ComputeCommand::RemoveAddress {
            server: server.id,
            address,
        },
        (Some(address), 1) => ComputeCommand::ChangeAddress {
            server: server.id,
            address,
            request,
        },
        _ => ComputeCommand::AddAddress {
            server: server.id,
            request,
        },
    })
}

fn random_name(prng: &mut Prng) -> String {
    format!("pbx{}", prng.below(6))
}

fn random_nic(prng: &mut Prng) -> NicRequest {
    let [address, mac] = prng.bytes().map(|byte| 2 + byte % 4);
    NicRequest {
        network: Some("lan".to_owned()),
        address: prng
            .chance_per_mille(300)
            .then(|| [10, 1, 0, address].into()),
        mac: prng
            .chance_per_mille(700)
            .then_some(Mac([2, 0, 0, 0, 0, mac])),
    }
}
