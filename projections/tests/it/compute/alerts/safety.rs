//! The rows about the gaps of `readiness`.

use super::*;

pub(super) const ROWS: &[Row] = &[
    (AlertKind::SafetyOff, switch_copies_off, |scene| scene.cluster.choose_safe_defaults()),
    (AlertKind::BackupsLacking, switch_copies_off, leave_out_of_backups),
    (AlertKind::AlertsReachNobody, switch_copies_off, set_webhook),
    (AlertKind::ProofLate, miss_a_restore_test, |scene| drop(scene.cluster.do_what_is_due(&Integrity::Whole))),
    (AlertKind::WouldNotSurvive, fail_over_twice, |scene| {
        scene.cluster.world.pass(3_600);
        scene.cluster.run(DEFAULT_COPIES);
        scene.cluster.finish_routines(RoutineResult::Unchanged);
    }),
    (AlertKind::Misplaced, add_a_server_to_stay_apart, |scene| {
        scene.cluster.complete(ComputeCommand::Move(scene.cluster.pbx, Some(TWO)));
    }),
];

fn switch_copies_off(scene: &mut Scene) {
    scene.sees_gaps = true;
    scene.cluster.grant(ComputeCommand::SetDefaults(crate::compute::defaults::all_off()));
}

fn leave_out_of_backups(scene: &mut Scene) {
    let change = VpsChange { exclusion: Some(BackupExclusion::Always), ..VpsChange::default() };
    scene.cluster.grant(ComputeCommand::Change(scene.cluster.pbx, change, Vec::new()));
}

fn set_webhook(scene: &mut Scene) {
    settings::change(scene, SettingChange::Webhook(Text::new(b"https://hooks.example.net/palisade")));
}

fn fail_over_twice(scene: &mut Scene) {
    scene.sees_gaps = true;
    scene.cluster.choose_safe_defaults();
    for _ in 0..MAX_FAILOVERS_AN_HOUR {
        let dead = scene.cluster.vps("pbx").place.host;
        scene.cluster.fail_over();
        scene.cluster.revive(dead);
        scene.cluster.settle_copies();
    }
}

fn add_a_server_to_stay_apart(scene: &mut Scene) {
    switch_copies_off(scene);
    let other = scene.cluster.create(new("other"));
    scene.cluster.grant(set_option(other, VpsOption::ApartFrom(OtherServers(vec![scene.cluster.pbx]))));
}

fn miss_a_restore_test(scene: &mut Scene) {
    *scene = Scene::of(Cluster::with_restore_tests());
    scene.cluster.world.pass(3 * 86_400);
}
