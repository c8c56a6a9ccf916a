//! Test cases for alerts about servers and their copies, in this cluster, at a site and in a
//! repository.

use super::*;
use crate::compute::servers::test_calls::{REFUSED_CALL, WORKING_CALL};

const HOUR: u64 = 3_600;
const SITE: &str = "other";
const SLOW: Rate = Rate {
    bytes: 19_000_000,
    millis: 8_000,
    busy_millis: 8_000,
    limiter: Limiter::Link,
};

pub(super) const ROWS: &[Row] = &[
    (AlertKind::TollFraud, call_new_countries, |fixture| {
        fixture.cluster.world.advance_seconds(24 * HOUR)
    }),
    (
        AlertKind::ServerFailed,
        |fixture| {
            fixture.cluster.observe("pbx", Condition::Failed(problem()));
        },
        |fixture| {
            fixture.cluster.observe(
                "pbx",
                Condition::Running(Some(fixture.cluster.nic("pbx").mac)),
            );
        },
    ),
    (
        AlertKind::TrunksOff,
        |fixture| set_pbx_option(fixture, ServerOption::Trunks(Trunks::Off)),
        |fixture| set_pbx_option(fixture, ServerOption::Trunks(Trunks::On)),
    ),
    (
        AlertKind::CallsStopped,
        |fixture| {
            crate::compute::servers::toll_fraud::stop_somalia(&mut fixture.cluster);
        },
        |fixture| {
            fixture.cluster.grant(ComputeCommand::AllowTollCalls(
                fixture.cluster.server("pbx").id,
            ));
        },
    ),
    (
        AlertKind::NumbersUnreadable,
        |fixture| count_unreadable(fixture, 12),
        |fixture| count_unreadable(fixture, 0),
    ),
    (
        AlertKind::FilterObserved,
        |fixture| set_pbx_option(fixture, ServerOption::AddressFilter(AddressFilter::Observe)),
        |fixture| set_pbx_option(fixture, ServerOption::AddressFilter(AddressFilter::On)),
    ),
    (
        AlertKind::PacketsFiltered,
        filter_a_foreign_mac,
        allow_the_foreign_mac,
    ),
    (
        AlertKind::NoCopy,
        |fixture| fixture.cluster.world.advance_seconds(25 * HOUR),
        |fixture| fixture.cluster.replicate(),
    ),
    (AlertKind::LateCopy, miss_two_cycles, run_job),
    (
        AlertKind::RunFailed,
        |fixture| copy_with(fixture, step_failure(ProblemCode::NoSpace)),
        run_job,
    ),
    (
        AlertKind::SlowLink,
        |fixture| copy_with(fixture, Ok(sent(SLOW))),
        run_job,
    ),
    (
        AlertKind::CycleTooShort,
        copy_for_two_cycles,
        finish_and_run,
    ),
    (
        AlertKind::ScheduleEmpty,
        delete_the_only_server_of_a_job,
        |fixture| {
            fixture.cluster.create(new("next"));
        },
    ),
    (AlertKind::CheckFailed, fail_a_restore_test, |fixture| {
        fixture.cluster.back_up(true, Ok(Output::TestBooted(true)))
    }),
    (
        AlertKind::LeftBehind,
        come_back_after_a_failover,
        remove_what_was_left,
    ),
    (
        AlertKind::CephOrphans,
        |fixture| fixture.cluster = Cluster::with_an_orphan(),
        |fixture| fixture.cluster.report_shared_pool(TWO, "fsid/pbx"),
    ),
    (AlertKind::PoolAwaited, reinstall, |fixture| {
        _ = fixture.cluster.report(
            HostId::new(4),
            Report::Capabilities {
                capabilities: Some(capabilities()),
                lease_seconds: 20,
            },
        )
    }),
    (AlertKind::UpdateFailed, fail_an_update, |fixture| {
        fixture.cluster.world.advance_seconds(86_400)
    }),
    (
        AlertKind::TestCallFailed,
        |fixture| fixture.cluster.record_manual_call(REFUSED_CALL),
        |fixture| fixture.cluster.record_manual_call(WORKING_CALL),
    ),
    (AlertKind::RepositoryFailing, fail_to_tidy, |fixture| {
        fixture.cluster.complete(vault(false))
    }),
    (AlertKind::SiteUnreachable, miss_the_site, |fixture| {
        fixture.cluster.report_site_answer(&[]);
    }),
    (AlertKind::SiteTookOver, hear_of_a_takeover, fail_back),
    (AlertKind::SiteLate, miss_the_source, |fixture| {
        receive(fixture, 2)
    }),
    (
        AlertKind::SiteFull,
        |fixture| fill_a_quota(fixture, 100),
        |fixture| set_quota(fixture, 50),
    ),
    (
        AlertKind::SiteNearlyFull,
        |fixture| fill_a_quota(fixture, 90),
        |fixture| set_quota(fixture, 50),
    ),
];

fn reinstall(fixture: &mut Fixture) {
    fixture.cluster.silence_host(ONE);
    fixture.cluster.join_as_the_first().unwrap();
}

fn fail_an_update(fixture: &mut Fixture) {
    fixture.cluster.begin_update(0);
    fixture.cluster.fail_update();
}

fn problem() -> Problem {
    Problem::new(ProblemCode::EngineFailed, "it broke")
}

fn set_pbx_option(fixture: &mut Fixture, option: ServerOption) {
    fixture
        .cluster
        .grant(set_option(fixture.cluster.pbx, option));
}

fn filter_a_foreign_mac(fixture: &mut Fixture) {
    fixture.cluster.report(
        ONE,
        Report::Filtered(vec![(fixture.cluster.pbx, vec![Filtered::Mac(mac(9))])]),
    );
}

fn allow_the_foreign_mac(fixture: &mut Fixture) {
    set_pbx_option(
        fixture,
        ServerOption::AllowedAddresses(AllowedAddresses(vec![AllowedAddress::Mac(mac(9))])),
    );
}

fn add_job(fixture: &mut Fixture) {
    fixture
        .cluster
        .grant(ComputeCommand::add_schedule(Schedule {
            is_enabled: true,
            ..geo_schedule(2)
        }));
}

fn begin_a_copy(fixture: &mut Fixture) {
    add_job(fixture);
    fixture.cluster.grant(ComputeCommand::Run("geo".to_owned()));
    fixture.cluster.run_due_work();
    fixture.cluster.work_until(Some(Step::Send));
}

fn run_job(fixture: &mut Fixture) {
    fixture.cluster.run("geo");
}

fn copy_with(fixture: &mut Fixture, result: Result<Output, Problem>) {
    begin_a_copy(fixture);
    fixture.cluster.report_step_result(result);
    fixture.cluster.work_until(None);
}

fn miss_two_cycles(fixture: &mut Fixture) {
    add_job(fixture);
    run_job(fixture);
    fixture.cluster.world.advance_seconds(10 * HOUR);
}

fn copy_for_two_cycles(fixture: &mut Fixture) {
    begin_a_copy(fixture);
    for _ in 0..2 {
        fixture.cluster.world.advance_seconds(4 * HOUR);
        fixture.cluster.run_due_work();
    }
}

fn finish_and_run(fixture: &mut Fixture) {
    fixture.cluster.work_until(None);
    run_job(fixture);
}

fn delete_the_only_server_of_a_job(fixture: &mut Fixture) {
    add_job(fixture);
    fixture
        .cluster
        .complete(ComputeCommand::Delete(fixture.cluster.pbx));
}

fn fail_a_restore_test(fixture: &mut Fixture) {
    for command in backups(keep_last(5), true) {
        fixture.cluster.grant(command);
    }
    fixture.cluster.back_up(true, Err(problem()));
}

fn come_back_after_a_failover(fixture: &mut Fixture) {
    *fixture = Fixture::of(Cluster::protected(FailoverMode::Automatic));
    fixture.cluster.fail_over();
    fixture.cluster.revive(ONE);
}

fn remove_what_was_left(fixture: &mut Fixture) {
    let state = fixture.cluster.state();
    let point = state
        .inventory()
        .points()
        .find(|point| state.copies().is_unexamined(point))
        .unwrap()
        .id;
    fixture.cluster.grant(ComputeCommand::RemovePoint(point));
}

/// Adds or changes a dataset in a repository. A task then opens the repository.
fn vault(is_new: bool) -> ComputeCommand {
    let dataset = Dataset {
        name: "vault".to_owned(),
        place: main_pool(THREE),
        retention: keep_last(1),
        tests_each_backup: false,
    };
    let repository = Repository {
        location: "/srv/restic".to_owned(),
        secrets: sealed(),
        keeps_state: false,
    };
    let command = if is_new {
        RemoteCommand::AddRepository {
            dataset,
            repository,
        }
    } else {
        RemoteCommand::ChangeRepository {
            dataset,
            repository,
        }
    };
    ComputeCommand::Remote(command)
}

fn fail_to_tidy(fixture: &mut Fixture) {
    fixture.cluster.complete(vault(true));
    fixture.cluster.grant(vault(false));
    fixture
        .cluster
        .report_step_result(step_failure(ProblemCode::Invalid));
}

fn miss_the_site(fixture: &mut Fixture) {
    *fixture = Fixture::of(Cluster::as_source());
    let site = SITE.to_owned();
    let reported = Vec::new();
    let taken_over = Err(problem());
    fixture
        .cluster
        .learn(RemoteReport::SiteAnswered {
            site,
            reported,
            taken_over,
        })
        .unwrap();
}

fn hear_of_a_takeover(fixture: &mut Fixture) {
    *fixture = Fixture::of(Cluster::as_source());
    fixture.cluster.report_site_answer(&[fixture.cluster.pbx]);
}

fn fail_back(fixture: &mut Fixture) {
    fixture
        .cluster
        .complete(ComputeCommand::Remote(RemoteCommand::FailBack(
            fixture.cluster.pbx,
        )));
}

/// Receives a recovery point that the source has just taken.
fn receive(fixture: &mut Fixture, point: u8) {
    let copy = FoundRecoveryPoint {
        taken_at: fixture.cluster.world.now,
        ..fixture.cluster.copy_of_source(point)
    };
    fixture.cluster.offer_point(&copy).unwrap();
    let site = SITE.to_owned();
    let copy = Box::new(copy);
    fixture
        .cluster
        .learn(RemoteReport::Received {
            site,
            copy,
            answers_sip: true,
            keep: 1,
        })
        .unwrap();
}

fn miss_the_source(fixture: &mut Fixture) {
    *fixture = Fixture::of(Cluster::as_site(None));
    receive(fixture, 1);
    fixture.cluster.world.advance_seconds(51 * HOUR);
}

fn fill_a_quota(fixture: &mut Fixture, percent: u64) {
    *fixture = Fixture::of(Cluster::as_site(None));
    receive(fixture, 1);
    set_quota(fixture, percent);
}

/// Gives the source a quota of which it uses `percent`.
fn set_quota(fixture: &mut Fixture, percent: u64) {
    let quota_bytes = Some(fixture.cluster.state().copies().bytes_of_source(SITE) * 100 / percent);
    let change = SourceChange {
        quota_bytes,
        keep_days: None,
    };
    fixture
        .cluster
        .try_remote_command(RemoteCommand::ChangeSource {
            name: SITE.to_owned(),
            change,
        })
        .unwrap();
}

fn call_new_countries(fixture: &mut Fixture) {
    let noted = NoteObserved {
        kind: NoteKind::RuleObserved,
        source: [192, 0, 2, 33].into(),
        source_port: 5060,
        victim: fixture.cluster.nic("pbx").addresses[0].address,
        victim_port: 5060,
        attack: AttackKind::Invite,
        rule: Some(Rule::AccountFraud),
        account: Text::new(b"101@pbx"),
        user_agent: Text::default(),
        count: 10,
        line: Text::default(),
    };
    fixture
        .cluster
        .world
        .observe(1, CommandBody::Observe(noted.into()));
}

fn count_unreadable(fixture: &mut Fixture, unreadable: u32) {
    let server = fixture.cluster.server("pbx").clone();
    let at = Timestamp::from_seconds(100 - u64::from(unreadable));
    let dialling = Dialling {
        unreadable,
        is_burst: unreadable > 0,
        at,
        ..Dialling::default()
    };
    fixture.cluster.report(
        server.place.host,
        Report::Dialling {
            server: server.id,
            dialling: Box::new(dialling),
        },
    );
}
