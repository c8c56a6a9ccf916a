//! Test cases for alerts about what only one host can see: its pools, its tasks, its servers and
//! their phones.

use engine_protocol::{Connection, DamagedFile, PoolFault, PoolFlaw, PoolLiveness};
use log_format::event::PhonesBack;
use log_format::outcomes::{CarrierFailure, CarrierFault, OfficesGone, Outcome};
use projections::alerts::{FailingBackgroundTask, ServerCondition};

use super::fixture::{filled, serving};
use super::*;

pub(super) const ROWS: &[Row] = &[
    (
        AlertKind::PoolGone,
        |fixture| set_pool_fault(fixture, Some(PoolFault::Gone)),
        |fixture| set_pool_fault(fixture, None),
    ),
    (
        AlertKind::PoolReadOnly,
        |fixture| set_pool_fault(fixture, Some(PoolFault::ReadOnly)),
        |fixture| set_pool_fault(fixture, None),
    ),
    (
        AlertKind::CephDown,
        |fixture| set_pool_fault(fixture, Some(PoolFault::CephStalled)),
        |fixture| set_pool_fault(fixture, None),
    ),
    (
        AlertKind::CephDown,
        |fixture| set_pool_fault(fixture, Some(PoolFault::CephFull)),
        |fixture| set_pool_fault(fixture, None),
    ),
    (
        AlertKind::PoolDiskFailing,
        |fixture| fixture.facts.pools.as_mut().unwrap()[0].has_failing_disk = Some(true),
        |fixture| fixture.facts.pools.as_mut().unwrap()[0].has_failing_disk = Some(false),
    ),
    (
        AlertKind::PoolDiskFailing,
        |fixture| set_pool_flaw(fixture, PoolFlaw::FailingDisk(None)),
        repair,
    ),
    (
        AlertKind::PoolUnmirrored,
        |fixture| set_pool_flaw(fixture, PoolFlaw::Unmirrored),
        repair,
    ),
    (
        AlertKind::PoolMetadataFull,
        |fixture| set_pool_flaw(fixture, PoolFlaw::LacksMetadata),
        repair,
    ),
    (
        AlertKind::PoolUnscrubbed,
        |fixture| set_pool_flaw(fixture, PoolFlaw::Unscrubbed("no room".to_owned())),
        repair,
    ),
    (AlertKind::PoolDamaged, set_pool_damage, repair),
    (
        AlertKind::BackgroundTaskFailing,
        |fixture| {
            fixture.facts.background_tasks.push(FailingBackgroundTask {
                name: "chapters",
                problem: "no room".to_owned(),
            })
        },
        |fixture| fixture.facts.background_tasks.clear(),
    ),
    (
        AlertKind::ServerSilent,
        |fixture| fixture.server().condition = Some(ServerCondition::Silent),
        make_healthy,
    ),
    (
        AlertKind::ServerPaused,
        |fixture| fixture.server().condition = Some(ServerCondition::Paused),
        make_healthy,
    ),
    (
        AlertKind::SnapshotUnclean,
        |fixture| {
            fixture.server().gauges.snapshot = Some(engine_protocol::SnapshotTrouble::HookFails)
        },
        |fixture| fixture.server().gauges.snapshot = None,
    ),
    (
        AlertKind::PortsUnguarded,
        |fixture| fixture.server().gauges.lacks_port_rules = Some(true),
        make_healthy,
    ),
    (
        AlertKind::ServerInEmergency,
        |fixture| fixture.server().gauges.is_in_emergency = Some(true),
        make_healthy,
    ),
    (
        AlertKind::OutOfMemory,
        |fixture| {
            fixture.server().memory_kills = Some(engine_protocol::MemoryKills {
                program: "mariadbd".to_owned(),
                ago_millis: 9,
            })
        },
        |fixture| fixture.server().memory_kills.as_mut().unwrap().ago_millis = 86_400_000,
    ),
    (AlertKind::ServerKeepsEnding, keep_ending, make_healthy),
    (
        AlertKind::ServerOffNetwork,
        |fixture| fixture.server().gauges.connection = Some(Connection::PortUnplugged),
        make_healthy,
    ),
    (AlertKind::AddressConflict, add_foreign_machine, |fixture| {
        fixture.facts.foreign_machines.clear()
    }),
    (
        AlertKind::ServerDiskFull,
        |fixture| fixture.server().gauges.disk = filled(100),
        make_healthy,
    ),
    (
        AlertKind::ServerDiskNearlyFull,
        nearly_fill_a_sized_disk,
        make_healthy,
    ),
    (
        AlertKind::ProcessesAtLimit,
        |fixture| fixture.server().gauges.processes = filled(98),
        make_healthy,
    ),
    (
        AlertKind::ProcessesNearLimit,
        |fixture| fixture.server().gauges.processes = filled(90),
        make_healthy,
    ),
    (
        AlertKind::SystemSilent,
        |fixture| fixture.outcomes().responses = Outcome::Fails(()),
        make_healthy,
    ),
    (
        AlertKind::RegistrationsFailing,
        |fixture| fixture.outcomes().registrations = Outcome::Fails(403),
        make_healthy,
    ),
    (
        AlertKind::CallsFailing,
        |fixture| fixture.outcomes().calls = Outcome::Fails(503),
        make_healthy,
    ),
    (
        AlertKind::CarrierFailing,
        |fixture| fixture.outcomes().carriers = refusal(),
        make_healthy,
    ),
    (
        AlertKind::TrunkUnregistered,
        |fixture| fixture.outcomes().trunks = refusal(),
        make_healthy,
    ),
    (
        AlertKind::PhonesGone,
        |fixture| fixture.outcomes().offices = OFFICE_GONE,
        make_healthy,
    ),
    (
        AlertKind::AudioUplink,
        |fixture| fixture.facts.uplink_audio = Outcome::Fails(3),
        |fixture| fixture.facts.uplink_audio = Outcome::Works,
    ),
    (
        AlertKind::AudioServer,
        |fixture| fixture.server().audio.server = Outcome::Fails(3),
        |fixture| fixture.server().audio.server = Outcome::Works,
    ),
    (
        AlertKind::AudioCarrier,
        |fixture| fixture.server().audio.carriers = Outcome::Fails(3),
        |fixture| fixture.server().audio.carriers = Outcome::Works,
    ),
    (
        AlertKind::AudioOffice,
        |fixture| fixture.server().audio.offices = Outcome::Fails(3),
        |fixture| fixture.server().audio.offices = Outcome::Works,
    ),
    (
        AlertKind::PhonesNotBack,
        |fixture| {
            fixture.server().phones.phones_back = Outcome::Fails(PhonesBack {
                phones: 2,
                ..PhonesBack::default()
            })
        },
        make_healthy,
    ),
    (
        AlertKind::PhonesBlocked,
        |fixture| fixture.server().phones.packets_pass = Outcome::Fails(()),
        make_healthy,
    ),
    (
        AlertKind::AlertsRateLimited,
        use_up_a_rate_limit,
        |fixture| fixture.cluster.world.advance_seconds(3_600),
    ),
];

fn set_pool_flaw(fixture: &mut Fixture, flaw: PoolFlaw) {
    fixture.facts.pools = Some(vec![PoolLiveness::new(
        "main".to_owned(),
        None,
        Some(vec![flaw]),
    )]);
}

fn set_pool_damage(fixture: &mut Fixture) {
    let file = DamagedFile {
        server: fixture.cluster.pbx,
        path: "/var/spool/a\nb.wav".to_owned(),
        is_copy: false,
    };
    set_pool_flaw(fixture, PoolFlaw::Damaged(vec![file]));
}

fn repair(fixture: &mut Fixture) {
    fixture.facts.pools = Some(vec![PoolLiveness::new(
        "main".to_owned(),
        None,
        Some(Vec::new()),
    )]);
}

const OFFICE_GONE: Outcome<OfficesGone> = Outcome::Fails(OfficesGone {
    offices: 1,
    phones: 12,
});

pub(super) fn refusal() -> Outcome<Vec<CarrierFailure>> {
    let carrier = Text::new(b"sip.example.net");
    Outcome::Fails(vec![CarrierFailure {
        carrier,
        how: CarrierFault::Refuses(403),
    }])
}

fn make_healthy(fixture: &mut Fixture) {
    *fixture.server() = serving(fixture.server().id);
}

fn set_pool_fault(fixture: &mut Fixture, fault: Option<PoolFault>) {
    fixture.facts.pools.as_mut().unwrap()[0].fault = fault;
}

fn keep_ending(fixture: &mut Fixture) {
    fixture.server().condition = Some(ServerCondition::KeepsEnding);
    fixture.server().last_exit_cause = "exit code 1".to_owned();
}

fn nearly_fill_a_sized_disk(fixture: &mut Fixture) {
    fixture
        .cluster
        .grant(set_option(fixture.cluster.pbx, ServerOption::Disk(1 << 30)));
    fixture.server().gauges.disk = filled(90);
}

/// Silences a customer's server repeatedly. Each beginning and each end of the alert is a mail.
fn use_up_a_rate_limit(fixture: &mut Fixture) {
    fixture.cluster.add_customer("acme");
    *fixture.server() = serving(fixture.cluster.create(NewServer {
        host: Some(ONE),
        ..new_server_of("acme", "a")
    }));
    let conditions = [ServerCondition::Silent, ServerCondition::Running]
        .into_iter()
        .cycle();
    for condition in conditions.take(ALERT_MAILS_PER_CUSTOMER) {
        fixture.server().condition = Some(condition);
        fixture.poll_after(1);
    }
}

fn add_foreign_machine(fixture: &mut Fixture) {
    let address = fixture.cluster.nic("pbx").addresses[0].address;
    fixture.facts.foreign_machines.insert(address, mac(9));
}
