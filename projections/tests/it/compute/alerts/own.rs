//! The rows about what only one host can see: its pools, its tasks, its servers and their phones.

use engine_protocol::{Connection, DamagedFile, PoolFault, PoolFlaw, PoolLiveness};
use log_format::event::PhonesBack;
use log_format::outcomes::{CarrierFailure, CarrierFault, OfficesGone, Outcome};
use projections::alerts::{FailingTask, ServerCondition};

use super::scene::{filled, serving};
use super::*;

pub(super) const ROWS: &[Row] = &[
    (AlertKind::PoolGone, |scene| see_pool(scene, Some(PoolFault::Gone)), |scene| see_pool(scene, None)),
    (
        AlertKind::PoolReadOnly,
        |scene| see_pool(scene, Some(PoolFault::ReadOnly)),
        |scene| see_pool(scene, None),
    ),
    (
        AlertKind::CephDown,
        |scene| see_pool(scene, Some(PoolFault::CephStalled)),
        |scene| see_pool(scene, None),
    ),
    (AlertKind::CephDown, |scene| see_pool(scene, Some(PoolFault::CephFull)), |scene| see_pool(scene, None)),
    (
        AlertKind::PoolDiskFailing,
        |scene| scene.facts.pools.as_mut().unwrap()[0].has_failing_disk = Some(true),
        |scene| scene.facts.pools.as_mut().unwrap()[0].has_failing_disk = Some(false),
    ),
    (AlertKind::PoolDiskFailing, |scene| see_flaw(scene, PoolFlaw::FailingDisk(None)), repair),
    (AlertKind::PoolUnmirrored, |scene| see_flaw(scene, PoolFlaw::Unmirrored), repair),
    (AlertKind::PoolMetadataFull, |scene| see_flaw(scene, PoolFlaw::LacksMetadata), repair),
    (AlertKind::PoolUnscrubbed, |scene| see_flaw(scene, PoolFlaw::Unscrubbed("no room".to_owned())), repair),
    (AlertKind::PoolDamaged, see_damage, repair),
    (
        AlertKind::TaskFailing,
        |scene| scene.facts.tasks.push(FailingTask { name: "chapters", problem: "no room".to_owned() }),
        |scene| scene.facts.tasks.clear(),
    ),
    (AlertKind::ServerSilent, |scene| scene.server().condition = Some(ServerCondition::Silent), serve),
    (AlertKind::ServerPaused, |scene| scene.server().condition = Some(ServerCondition::Paused), serve),
    (
        AlertKind::SnapshotUnclean,
        |scene| scene.server().gauges.snapshot = Some(engine_protocol::SnapshotTrouble::HookFails),
        |scene| scene.server().gauges.snapshot = None,
    ),
    (AlertKind::PortsUnguarded, |scene| scene.server().gauges.lacks_port_rules = Some(true), serve),
    (AlertKind::ServerInEmergency, |scene| scene.server().gauges.is_in_emergency = Some(true), serve),
    (
        AlertKind::OutOfMemory,
        |scene| {
            scene.server().memory_kills =
                Some(engine_protocol::MemoryKills { program: "mariadbd".to_owned(), ago_millis: 9 })
        },
        |scene| scene.server().memory_kills.as_mut().unwrap().ago_millis = 86_400_000,
    ),
    (AlertKind::ServerKeepsEnding, keep_ending, serve),
    (
        AlertKind::ServerOffNetwork,
        |scene| scene.server().gauges.connection = Some(Connection::PortUnplugged),
        serve,
    ),
    (AlertKind::AddressConflict, hear_a_stranger, |scene| scene.facts.foreign_machines.clear()),
    (AlertKind::ServerDiskFull, |scene| scene.server().gauges.disk = filled(100), serve),
    (AlertKind::ServerDiskNearlyFull, nearly_fill_a_sized_disk, serve),
    (AlertKind::ProcessesAtLimit, |scene| scene.server().gauges.processes = filled(98), serve),
    (AlertKind::ProcessesNearLimit, |scene| scene.server().gauges.processes = filled(90), serve),
    (AlertKind::SystemSilent, |scene| scene.outcomes().responses = Outcome::Fails(()), serve),
    (AlertKind::RegistrationsFailing, |scene| scene.outcomes().registrations = Outcome::Fails(403), serve),
    (AlertKind::CallsFailing, |scene| scene.outcomes().calls = Outcome::Fails(503), serve),
    (AlertKind::CarrierFailing, |scene| scene.outcomes().carriers = refusal(), serve),
    (AlertKind::TrunkUnregistered, |scene| scene.outcomes().trunks = refusal(), serve),
    (AlertKind::PhonesGone, |scene| scene.outcomes().offices = OFFICE_GONE, serve),
    (
        AlertKind::AudioUplink,
        |scene| scene.facts.uplink_audio = Outcome::Fails(3),
        |scene| scene.facts.uplink_audio = Outcome::Works,
    ),
    (
        AlertKind::AudioServer,
        |scene| scene.server().audio.server = Outcome::Fails(3),
        |scene| scene.server().audio.server = Outcome::Works,
    ),
    (
        AlertKind::AudioCarrier,
        |scene| scene.server().audio.carriers = Outcome::Fails(3),
        |scene| scene.server().audio.carriers = Outcome::Works,
    ),
    (
        AlertKind::AudioOffice,
        |scene| scene.server().audio.offices = Outcome::Fails(3),
        |scene| scene.server().audio.offices = Outcome::Works,
    ),
    (
        AlertKind::PhonesNotBack,
        |scene| {
            scene.server().phones.back = Outcome::Fails(PhonesBack { phones: 2, ..PhonesBack::default() })
        },
        serve,
    ),
    (AlertKind::PhonesBlocked, |scene| scene.server().phones.passage = Outcome::Fails(()), serve),
    (AlertKind::AlertsRateLimited, use_up_a_rate_limit, |scene| scene.cluster.world.pass(3_600)),
];

fn see_flaw(scene: &mut Scene, flaw: PoolFlaw) {
    scene.facts.pools = Some(vec![PoolLiveness::new("main".to_owned(), None, Some(vec![flaw]))]);
}

fn see_damage(scene: &mut Scene) {
    let file = DamagedFile { vps: scene.cluster.pbx, path: "/var/spool/a\nb.wav".to_owned(), is_copy: false };
    see_flaw(scene, PoolFlaw::Damaged(vec![file]));
}

fn repair(scene: &mut Scene) {
    scene.facts.pools = Some(vec![PoolLiveness::new("main".to_owned(), None, Some(Vec::new()))]);
}

const OFFICE_GONE: Outcome<OfficesGone> = Outcome::Fails(OfficesGone { offices: 1, phones: 12 });

pub(super) fn refusal() -> Outcome<Vec<CarrierFailure>> {
    let carrier = Text::new(b"sip.example.net");
    Outcome::Fails(vec![CarrierFailure { carrier, how: CarrierFault::Refuses(403) }])
}

fn serve(scene: &mut Scene) {
    *scene.server() = serving(scene.server().id);
}

fn see_pool(scene: &mut Scene, fault: Option<PoolFault>) {
    scene.facts.pools.as_mut().unwrap()[0].fault = fault;
}

fn keep_ending(scene: &mut Scene) {
    scene.server().condition = Some(ServerCondition::KeepsEnding);
    scene.server().last_ending = "exit code 1".to_owned();
}

fn nearly_fill_a_sized_disk(scene: &mut Scene) {
    scene.cluster.grant(set_option(scene.cluster.pbx, VpsOption::Disk(1 << 30)));
    scene.server().gauges.disk = filled(90);
}

/// A customer's server falls silent again and again. Each beginning and each end is a mail.
fn use_up_a_rate_limit(scene: &mut Scene) {
    scene.cluster.add_partition("acme");
    *scene.server() = serving(scene.cluster.create(NewVps { host: Some(ONE), ..new_in("acme", "a") }));
    let conditions = [ServerCondition::Silent, ServerCondition::Running].into_iter().cycle();
    for condition in conditions.take(ALERT_MAILS_PER_CUSTOMER) {
        scene.server().condition = Some(condition);
        scene.look_after(1);
    }
}

fn hear_a_stranger(scene: &mut Scene) {
    let address = scene.cluster.nic("pbx").addresses[0].address;
    scene.facts.foreign_machines.insert(address, mac(9));
}
