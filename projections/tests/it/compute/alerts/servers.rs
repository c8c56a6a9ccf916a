//! The rows about servers and their copies, in this cluster, at a site and in a repository.

use super::super::test_calls::{REFUSED, WORKS};
use super::*;

const HOUR: u64 = 3_600;
const SITE: &str = "other";
const SLOW: Rate = Rate { bytes: 19_000_000, millis: 8_000, busy_millis: 8_000, limiter: Limiter::Link };

pub(super) const ROWS: &[Row] = &[
    (AlertKind::TollFraud, call_new_countries, |scene| scene.cluster.world.pass(24 * HOUR)),
    (
        AlertKind::ServerFailed,
        |scene| _ = scene.cluster.observe("pbx", Condition::Failed(problem())),
        |scene| _ = scene.cluster.observe("pbx", Condition::Running(Some(scene.cluster.nic("pbx").mac))),
    ),
    (
        AlertKind::TrunksOff,
        |scene| set(scene, VpsOption::Trunks(Trunks::Off)),
        |scene| set(scene, VpsOption::Trunks(Trunks::On)),
    ),
    (
        AlertKind::CallsStopped,
        |scene| _ = super::super::tolls::stop_somalia(&mut scene.cluster),
        |scene| _ = scene.cluster.grant(ComputeCommand::AllowTolls(scene.cluster.vps("pbx").id)),
    ),
    (AlertKind::NumbersUnreadable, |scene| count_unreadable(scene, 12), |scene| count_unreadable(scene, 0)),
    (
        AlertKind::FilterObserved,
        |scene| set(scene, VpsOption::AddressFilter(AddressFilter::Observe)),
        |scene| set(scene, VpsOption::AddressFilter(AddressFilter::On)),
    ),
    (AlertKind::PacketsFiltered, filter_a_foreign_mac, allow_the_foreign_mac),
    (AlertKind::NoCopy, |scene| scene.cluster.world.pass(25 * HOUR), |scene| scene.cluster.replicate()),
    (AlertKind::LateCopy, miss_two_cycles, run),
    (AlertKind::RunFailed, |scene| copy_with(scene, trouble(ProblemCode::NoSpace)), run),
    (AlertKind::SlowLink, |scene| copy_with(scene, Ok(sent(SLOW))), run),
    (AlertKind::CycleTooShort, copy_for_two_cycles, finish_and_run),
    (AlertKind::JobEmpty, delete_the_only_server_of_a_job, |scene| _ = scene.cluster.create(new("next"))),
    (AlertKind::CheckFailed, fail_a_restore_test, |scene| scene.cluster.back_up(true, Ok(Output::TestBooted(true)))),
    (AlertKind::LeftBehind, come_back_after_a_failover, remove_what_was_left),
    (
        AlertKind::CephOrphans,
        |scene| scene.cluster = Cluster::with_an_orphan(),
        |scene| scene.cluster.share(TWO, "fsid/pbx"),
    ),
    (AlertKind::PoolAwaited, reinstall, |scene| {
        _ = scene.cluster.report(HostId::new(4), Report::Capabilities(Some(capabilities()), 20))
    }),
    (AlertKind::UpdateFailed, fail_an_update, |scene| scene.cluster.world.pass(86_400)),
    (
        AlertKind::TestCallFailed,
        |scene| scene.cluster.call_by_hand(REFUSED),
        |scene| scene.cluster.call_by_hand(WORKS),
    ),
    (AlertKind::RepositoryFailing, fail_to_tidy, |scene| scene.cluster.complete(vault(false))),
    (AlertKind::SiteUnreachable, miss_the_site, |scene| _ = scene.cluster.hear(&[])),
    (AlertKind::SiteTookOver, hear_of_a_takeover, fail_back),
    (AlertKind::SiteLate, miss_the_source, |scene| receive(scene, 2)),
    (AlertKind::SiteFull, |scene| fill_a_quota(scene, 100), |scene| set_quota(scene, 50)),
    (AlertKind::SiteNearlyFull, |scene| fill_a_quota(scene, 90), |scene| set_quota(scene, 50)),
];

fn reinstall(scene: &mut Scene) {
    scene.cluster.lose(ONE);
    scene.cluster.join_as_the_first().unwrap();
}

fn fail_an_update(scene: &mut Scene) {
    scene.cluster.update(0);
    scene.cluster.fail_update();
}

fn problem() -> Problem {
    Problem::new(ProblemCode::EngineFailed, "it broke")
}

fn set(scene: &mut Scene, option: VpsOption) {
    scene.cluster.grant(set_option(scene.cluster.pbx, option));
}

fn filter_a_foreign_mac(scene: &mut Scene) {
    scene.cluster.report(ONE, Report::Filtered(vec![(scene.cluster.pbx, vec![Filtered::Mac(mac(9))])]));
}

fn allow_the_foreign_mac(scene: &mut Scene) {
    set(scene, VpsOption::AllowedAddresses(AllowedAddresses(vec![AllowedAddress::Mac(mac(9))])));
}

fn add_job(scene: &mut Scene) {
    scene.cluster.grant(ComputeCommand::add_schedule(Schedule { is_enabled: true, ..geo(2) }));
}

fn begin_a_copy(scene: &mut Scene) {
    add_job(scene);
    scene.cluster.grant(ComputeCommand::Run("geo".to_owned()));
    scene.cluster.due();
    scene.cluster.work_until(Some(Step::Send));
}

fn run(scene: &mut Scene) {
    scene.cluster.run("geo");
}

fn copy_with(scene: &mut Scene, result: Result<Output, Problem>) {
    begin_a_copy(scene);
    scene.cluster.answer(result);
    scene.cluster.work_until(None);
}

fn miss_two_cycles(scene: &mut Scene) {
    add_job(scene);
    run(scene);
    scene.cluster.world.pass(10 * HOUR);
}

fn copy_for_two_cycles(scene: &mut Scene) {
    begin_a_copy(scene);
    for _ in 0..2 {
        scene.cluster.world.pass(4 * HOUR);
        scene.cluster.due();
    }
}

fn finish_and_run(scene: &mut Scene) {
    scene.cluster.work_until(None);
    run(scene);
}

fn delete_the_only_server_of_a_job(scene: &mut Scene) {
    add_job(scene);
    scene.cluster.complete(ComputeCommand::Delete(scene.cluster.pbx));
}

fn fail_a_restore_test(scene: &mut Scene) {
    for command in backups(last(5), true) {
        scene.cluster.grant(command);
    }
    scene.cluster.back_up(true, Err(problem()));
}

fn come_back_after_a_failover(scene: &mut Scene) {
    *scene = Scene::of(Cluster::protected(FailoverMode::Automatic));
    scene.cluster.fail_over();
    scene.cluster.revive(ONE);
}

fn remove_what_was_left(scene: &mut Scene) {
    let state = scene.cluster.state();
    let point = state.points().find(|point| state.is_unseen(point)).unwrap().id;
    scene.cluster.grant(ComputeCommand::RemovePoint(point));
}

/// Adds or changes a dataset in a repository. A task then opens the repository.
fn vault(is_new: bool) -> ComputeCommand {
    let dataset =
        Dataset { name: "vault".to_owned(), place: main_pool(THREE), retention: last(1), tests_each_backup: false };
    let repository = Repository { location: "/srv/restic".to_owned(), secrets: sealed(), keeps_state: false };
    let command = if is_new { RemoteCommand::AddRepository } else { RemoteCommand::ChangeRepository };
    ComputeCommand::Remote(command(dataset, repository))
}

fn fail_to_tidy(scene: &mut Scene) {
    scene.cluster.complete(vault(true));
    scene.cluster.grant(vault(false));
    scene.cluster.answer(trouble(ProblemCode::Invalid));
}

fn miss_the_site(scene: &mut Scene) {
    *scene = Scene::of(Cluster::as_source());
    let (site, told, taken_over) = (SITE.to_owned(), Vec::new(), Err(problem()));
    scene.cluster.learn(RemoteReport::SiteAnswered { site, reported: told, taken_over }).unwrap();
}

fn hear_of_a_takeover(scene: &mut Scene) {
    *scene = Scene::of(Cluster::as_source());
    scene.cluster.hear(&[scene.cluster.pbx]);
}

fn fail_back(scene: &mut Scene) {
    scene.cluster.complete(ComputeCommand::Remote(RemoteCommand::FailBack(scene.cluster.pbx)));
}

/// Receives a recovery point that the source has just taken.
fn receive(scene: &mut Scene, point: u8) {
    let copy = FoundRecoveryPoint { taken_at: scene.cluster.world.now, ..scene.cluster.copy_of_source(point) };
    scene.cluster.offer(&copy).unwrap();
    let (site, copy) = (SITE.to_owned(), Box::new(copy));
    scene.cluster.learn(RemoteReport::Received { site, copy, answers_sip: true, keep: 1 }).unwrap();
}

fn miss_the_source(scene: &mut Scene) {
    *scene = Scene::of(Cluster::as_site(None));
    receive(scene, 1);
    scene.cluster.world.pass(51 * HOUR);
}

fn fill_a_quota(scene: &mut Scene, percent: u64) {
    *scene = Scene::of(Cluster::as_site(None));
    receive(scene, 1);
    set_quota(scene, percent);
}

/// Gives the source a quota of which it uses so many percent.
fn set_quota(scene: &mut Scene, percent: u64) {
    let quota_bytes = Some(scene.cluster.state().bytes_of_source(SITE) * 100 / percent);
    let change = SourceChange { quota_bytes, keep_days: None };
    scene.cluster.ask_remote(RemoteCommand::ChangeSource(SITE.to_owned(), change)).unwrap();
}

fn call_new_countries(scene: &mut Scene) {
    let noted = NoteObserved {
        kind: NoteKind::RuleObserved,
        source: [192, 0, 2, 33].into(),
        source_port: 5060,
        victim: scene.cluster.nic("pbx").addresses[0].address,
        victim_port: 5060,
        attack: AttackKind::Invite,
        rule: Some(Rule::AccountFraud),
        account: Text::new(b"101@pbx"),
        user_agent: Text::default(),
        count: 10,
        line: Text::default(),
    };
    scene.cluster.world.observe(1, CommandBody::Observe(noted.into()));
}

fn count_unreadable(scene: &mut Scene, unreadable: u32) {
    let vps = scene.cluster.vps("pbx").clone();
    let at = Timestamp::from_seconds(100 - u64::from(unreadable));
    let dialling = Dialling { unreadable, is_burst: 0 < unreadable, at, ..Dialling::default() };
    scene.cluster.report(vps.place.host, Report::Dialling(vps.id, Box::new(dialling)));
}
