//! Test cases for alerts about the gaps that `readiness` reports.

use super::*;

pub(super) const ROWS: &[Row] = &[
    (AlertKind::SafetyOff, switch_copies_off, |fixture| {
        fixture.cluster.choose_safe_defaults()
    }),
    (
        AlertKind::BackupsLacking,
        switch_copies_off,
        leave_out_of_backups,
    ),
    (AlertKind::AlertsReachNobody, switch_copies_off, set_webhook),
    (AlertKind::ProofLate, miss_a_restore_test, |fixture| {
        drop(fixture.cluster.run_due_tasks(&Integrity::Whole))
    }),
    (AlertKind::WouldNotSurvive, fail_over_twice, |fixture| {
        fixture.cluster.world.advance_seconds(3_600);
        fixture.cluster.run(DEFAULT_COPIES);
        fixture.cluster.finish_routines(RoutineResult::Unchanged);
    }),
    (
        AlertKind::Misplaced,
        add_a_server_to_stay_apart,
        |fixture| {
            fixture.cluster.complete(ComputeCommand::Move {
                server: fixture.cluster.pbx,
                to: Some(TWO),
            });
        },
    ),
];

fn switch_copies_off(fixture: &mut Fixture) {
    fixture.sees_gaps = true;
    fixture.cluster.grant(ComputeCommand::SetDefaults(
        crate::compute::copies::defaults::all_off(),
    ));
}

fn leave_out_of_backups(fixture: &mut Fixture) {
    let change = ServerChange {
        exclusion: Some(BackupExclusion::Always),
        ..ServerChange::default()
    };
    fixture.cluster.grant(ComputeCommand::Change {
        server: fixture.cluster.pbx,
        change,
        options: Vec::new(),
    });
}

fn set_webhook(fixture: &mut Fixture) {
    settings::change(
        fixture,
        SettingChange::Webhook(Text::new(b"https://hooks.example.net/palisade")),
    );
}

fn fail_over_twice(fixture: &mut Fixture) {
    fixture.sees_gaps = true;
    fixture.cluster.choose_safe_defaults();
    for _ in 0..MAX_FAILOVERS_AN_HOUR {
        let dead = fixture.cluster.server("pbx").place.host;
        fixture.cluster.fail_over();
        fixture.cluster.revive(dead);
        fixture.cluster.settle_copies();
    }
}

fn add_a_server_to_stay_apart(fixture: &mut Fixture) {
    switch_copies_off(fixture);
    let other = fixture.cluster.create(new("other"));
    fixture.cluster.grant(set_option(
        other,
        ServerOption::ApartFrom(OtherServers(vec![fixture.cluster.pbx])),
    ));
}

fn miss_a_restore_test(fixture: &mut Fixture) {
    *fixture = Fixture::of(Cluster::with_restore_tests());
    fixture.cluster.world.advance_seconds(3 * 86_400);
}
