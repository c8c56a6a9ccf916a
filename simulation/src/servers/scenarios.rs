//! One scenario for each rule of leases, failover and maintenance. Throughout each of them, no
//! server may be on the network twice.

use std::time::Duration;

use log_format::event::{
    Capacity, Destination, FailoverMode, LeaseAbsence, LeasePolicy, Output, Schedule, ServerOption,
    Step,
};
use log_format::ids::{HostId, ServerId};
use projections::inventory::{Report, Server};
use projections::model::ComputeCommand;
use projections::servers::plan::actions::ActionKey;
use projections::servers::{NewServer, ServerChange};
use projections::tasks::IdleWork;

use super::matrix::{HOME, STANDBY, VAULT, missing_violation, prepare_cluster, run_until, submit};
use super::plain::{Disruption, PlainCluster};
use super::shell::Moment;
use super::users;
use crate::check::{Checker, Violation, ensure};

type CheckResult = Result<(), Violation>;
type Scenario = (&'static str, fn(&mut Fixture) -> CheckResult);

macro_rules! named {
    ($($scenario:ident,)+) => { &[$((stringify!($scenario), $scenario),)+] };
}

const SCENARIOS: &[Scenario] = named![
    a_server_fails_over_and_its_copies_follow_it,
    a_short_cut_unplugs_a_server_and_does_not_stop_it,
    a_dead_engine_service_leads_to_a_failover,
    a_takeover_counts_from_the_last_renewal,
    a_new_leader_counts_from_its_election,
    a_frozen_host_gets_no_lease_from_an_old_answer,
    a_target_starts_no_server_before_its_renewal,
    a_host_that_cannot_unplug_is_given_the_grace_period,
    a_stop_in_order_keeps_servers_on_for_the_long_lease,
    a_stop_without_a_majority_gets_no_long_lease,
    a_long_lease_ends_when_its_host_is_back,
    a_shutdown_spares_the_wait_and_a_late_report_of_it_does_not,
    a_server_whose_target_is_away_needs_no_lease,
    a_lease_is_kept_until_the_log_waives_it,
    a_server_that_does_not_fail_over_is_never_unplugged,
    a_cut_at_any_moment_of_a_change_of_the_failover_is_safe,
    a_server_does_not_fail_over_in_a_circle,
    many_silent_hosts_cause_no_failover,
    an_old_point_needs_a_person,
    the_room_goes_to_the_highest_priority,
    a_start_that_arrives_after_the_stop_of_a_move_is_refused,
    a_move_that_turns_back_keeps_what_was_written_at_its_target,
    a_move_waits_for_a_gap_or_its_deadline,
    a_drain_empties_a_host_and_keeps_new_servers_off,
    copies_run_side_by_side_within_their_bound,
    a_server_that_phones_reach_stays_whatever_happens_to_palisade,
    ten_seconds_without_any_link_cause_no_failover_and_a_death_does,
    a_server_is_back_after_its_router_without_a_majority,
    a_source_that_is_back_keeps_its_server,
    a_standby_renews_a_lease_and_keeps_its_promise,
];

/// Runs every scenario, and then lets its cluster come to rest. Returns their number.
pub fn scenarios() -> Result<usize, Violation> {
    let plain = prepare_cluster()?;
    let pbx = plain
        .state()
        .inventory()
        .server_named("pbx")
        .ok_or_else(|| missing_violation("the server"))?
        .id;
    for (name, scenario) in SCENARIOS {
        let mut fixture = Fixture {
            plain: plain.clone(),
            pbx,
        };
        let result = scenario(&mut fixture).and_then(|()| fixture.plain.settle());
        result.map_err(|Violation { checker, detail }| {
            Violation::new(
                checker,
                format!(
                    "{}\n{name}: {detail}",
                    Vec::from_iter(fixture.plain.tail()).join("\n")
                ),
            )
        })?;
    }
    Ok(SCENARIOS.len())
}

/// A cluster whose server `pbx` runs at `HOME`, and has a recovery point at `STANDBY`.
struct Fixture {
    plain: PlainCluster,
    pbx: ServerId,
}

fn expect(condition: bool, what: &str) -> CheckResult {
    ensure(condition, Checker::Servers, || {
        format!("expected that {what}")
    })
}

impl Fixture {
    fn ask(&mut self, command: ComputeCommand) -> CheckResult {
        submit(&mut self.plain, command)
    }

    fn submit_and_settle(&mut self, command: ComputeCommand) -> CheckResult {
        self.ask(command)?;
        self.plain.settle()
    }

    /// Gives the job a failover mode, and runs it once a day.
    fn set_failover_mode(
        &mut self,
        mode: FailoverMode,
        max_age_seconds: Option<u32>,
    ) -> CheckResult {
        let paused = users::schedule("geo", Destination::Host(STANDBY, 1));
        let daily = Schedule {
            is_enabled: true,
            cycle_minutes: 1_440,
            ..paused
        };
        self.ask(users::replication(daily, false, mode, max_age_seconds))
    }

    fn create(&mut self, name: &str, host: Option<HostId>) -> Result<ServerId, Violation> {
        self.submit_and_settle(ComputeCommand::Create {
            server: NewServer {
                host,
                ..users::new_server(name)
            },
            options: Vec::new(),
            setup: None,
        })?;
        self.plain
            .state()
            .inventory()
            .server_named(name)
            .map(|server| server.id)
            .ok_or_else(|| missing_violation(name))
    }

    fn inject(&mut self, host: HostId, disruption: Disruption, seconds: u64) {
        self.plain
            .inject(host, disruption, Duration::from_secs(seconds));
    }

    fn advance_seconds(&mut self, seconds: u64) -> CheckResult {
        (0..2 * seconds).try_for_each(|_| self.plain.step())
    }

    fn until(&mut self, holds: impl Fn(&PlainCluster) -> bool) -> CheckResult {
        run_until(&mut self.plain, |plain| holds(plain).then_some(()))
    }

    /// Advances time by `seconds`, and checks on which host the server is then on the network.
    fn expect_after(&mut self, seconds: u64, host: Option<HostId>) -> CheckResult {
        self.advance_seconds(seconds)?;
        let found = serving_host(&self.plain, self.pbx);
        expect(
            found == host,
            &format!("the server is on the network at {host:?}, not at {found:?}"),
        )
    }

    /// Asks for a takeover from the newest point at a host. Returns whether it was accepted.
    fn take_over(&mut self, to: HostId) -> Result<bool, Violation> {
        let server = self.pbx;
        let reason = String::new();
        let point = self
            .plain
            .state()
            .inventory()
            .replicas(self.server()?)
            .rfind(|point| point.place.host == to);
        let point = point.map(|point| point.id);
        let takeover = ComputeCommand::Takeover {
            server,
            to,
            point,
            is_forced: false,
            reason,
        };
        Ok(self.plain.submit(to, takeover)?.is_none())
    }

    /// Sets the time at which the engine service at `HOME` carries out its pending start.
    fn delay_start(&mut self, due: Duration) -> CheckResult {
        let flight = self
            .plain
            .site
            .shells
            .get_mut(&HOME)
            .and_then(|shell| shell.flight(&ActionKey::Power(self.pbx)));
        flight
            .map(|flight| flight.due = due)
            .ok_or_else(|| missing_violation("the start"))
    }

    fn server(&self) -> Result<&Server, Violation> {
        self.plain
            .state()
            .inventory()
            .server(self.pbx)
            .ok_or_else(|| missing_violation("the server"))
    }

    fn expect_copies_at(&self, host: HostId) -> CheckResult {
        let hosts = Vec::from_iter(
            self.plain
                .state()
                .inventory()
                .replicas(self.server()?)
                .map(|point| point.place.host),
        );
        expect(
            hosts == [host],
            &format!("the recovery points are at {host}, not at {hosts:?}"),
        )
    }
}

fn serving_host(plain: &PlainCluster, server: ServerId) -> Option<HostId> {
    plain
        .site
        .engines
        .iter()
        .find(|(_, engine)| engine.is_plugged_in(server, plain.now))
        .map(|(host, _)| *host)
}

fn a_server_fails_over_and_its_copies_follow_it(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    fixture.inject(HOME, Disruption::CutOff, 60);
    fixture.expect_after(25, Some(STANDBY))?;
    fixture.advance_seconds(20)?;
    fixture.expect_copies_at(VAULT)?;
    fixture.advance_seconds(45)?;
    fixture.expect_copies_at(HOME)?;
    fixture.ask(ComputeCommand::Move {
        server: fixture.pbx,
        to: None,
    })?;
    fixture.expect_after(60, Some(HOME))?;
    fixture.expect_copies_at(STANDBY)
}

fn a_short_cut_unplugs_a_server_and_does_not_stop_it(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    let before = fixture.server()?.condition.clone();
    fixture.inject(HOME, Disruption::CutOff, 12);
    fixture.expect_after(11, None)?;
    fixture.expect_after(10, Some(HOME))?;
    expect(
        fixture.server()?.condition == before,
        "the server has run all the time",
    )
}

fn a_dead_engine_service_leads_to_a_failover(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    fixture.inject(HOME, Disruption::Service, 60);
    fixture.expect_after(40, Some(STANDBY))
}

fn a_takeover_counts_from_the_last_renewal(fixture: &mut Fixture) -> CheckResult {
    fixture.inject(HOME, Disruption::CutOff, 60);
    fixture.expect_after(30, None)?;
    fixture.take_over(STANDBY)?;
    fixture.expect_after(7, Some(STANDBY))
}

fn a_new_leader_counts_from_its_election(fixture: &mut Fixture) -> CheckResult {
    fixture.until(|plain| {
        plain
            .site
            .shells
            .get(&HOME)
            .is_some_and(|shell| shell.is_confirming())
    })?;
    fixture.advance_seconds(1)?;
    fixture.inject(HOME, Disruption::CutOff, 60);
    fixture.plain.elect_new_leader();
    fixture.take_over(STANDBY)?;
    fixture.expect_after(20, Some(STANDBY))
}

fn a_frozen_host_gets_no_lease_from_an_old_answer(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    fixture.until(|plain| {
        plain
            .site
            .shells
            .get(&HOME)
            .is_some_and(|shell| shell.is_confirming())
    })?;
    fixture.inject(HOME, Disruption::Pause, 30);
    fixture.advance_seconds(1)?;
    fixture.inject(HOME, Disruption::CutOff, 60);
    fixture.expect_after(35, Some(STANDBY))
}

fn a_target_starts_no_server_before_its_renewal(fixture: &mut Fixture) -> CheckResult {
    fixture.ask(ComputeCommand::add_schedule(users::schedule(
        "far",
        Destination::Host(VAULT, 1),
    )))?;
    fixture.submit_and_settle(ComputeCommand::Run("far".to_owned()))?;
    fixture.take_over(STANDBY)?;
    let pbx = fixture.pbx;
    fixture.until(|plain| {
        plain
            .state()
            .inventory()
            .server(pbx)
            .is_some_and(|server| server.place.host == STANDBY)
    })?;
    fixture.inject(STANDBY, Disruption::CutOff, 60);
    fixture.take_over(VAULT)?;
    fixture.expect_after(25, Some(VAULT))
}

fn a_host_that_cannot_unplug_is_given_the_grace_period(fixture: &mut Fixture) -> CheckResult {
    fixture
        .plain
        .site
        .engines
        .entry(HOME)
        .and_modify(|engine| engine.lacks_classifier = true);
    fixture.inject(HOME, Disruption::PowerCut, 1);
    let change = ServerChange {
        grace_seconds: Some(30),
        ..ServerChange::default()
    };
    fixture.submit_and_settle(ComputeCommand::Change {
        server: fixture.pbx,
        change,
        options: Vec::new(),
    })?;
    fixture.advance_seconds(5)?;
    fixture.inject(HOME, Disruption::CutOff, 90);
    fixture.take_over(STANDBY)?;
    fixture.expect_after(60, Some(STANDBY))
}

fn a_stop_in_order_keeps_servers_on_for_the_long_lease(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    fixture.inject(HOME, Disruption::Stop, 90);
    fixture.expect_after(35, Some(HOME))?;
    fixture.expect_after(25, Some(STANDBY))
}

fn a_stop_without_a_majority_gets_no_long_lease(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    fixture.inject(HOME, Disruption::CutOff, 60);
    fixture.inject(HOME, Disruption::Stop, 60);
    fixture.expect_after(30, Some(STANDBY))
}

fn a_long_lease_ends_when_its_host_is_back(fixture: &mut Fixture) -> CheckResult {
    fixture
        .plain
        .site
        .engines
        .entry(HOME)
        .and_modify(|engine| engine.refuses_stops = true);
    fixture.inject(HOME, Disruption::Stop, 6);
    fixture.advance_seconds(4)?;
    fixture.take_over(STANDBY)?;
    fixture.until(|plain| !plain.state().inventory().is_away(HOME))?;
    fixture.inject(HOME, Disruption::CutOff, 60);
    fixture.expect_after(18, Some(STANDBY))?;
    fixture
        .plain
        .site
        .engines
        .entry(HOME)
        .and_modify(|engine| engine.refuses_stops = false);
    Ok(())
}

fn a_shutdown_spares_the_wait_and_a_late_report_of_it_does_not(
    fixture: &mut Fixture,
) -> CheckResult {
    let leases = fixture.plain.state().inventory().leases_of(HOME);
    fixture.inject(HOME, Disruption::ShutDown, 5);
    fixture.expect_after(30, Some(HOME))?;
    fixture.until(|plain| {
        plain
            .site
            .shells
            .get(&HOME)
            .is_some_and(|shell| shell.is_confirming())
    })?;
    fixture.advance_seconds(1)?;
    fixture.inject(HOME, Disruption::CutOff, 30);
    let late_report = Report::LeasePolicy {
        replaces_since: leases.since,
        policy: LeasePolicy {
            absence: Some(LeaseAbsence::ShutDown),
            ..leases.policy
        },
    };
    fixture.ask(ComputeCommand::Report(late_report))?;
    fixture.take_over(STANDBY)?;
    fixture.plain.settle()?;
    fixture.submit_and_settle(ComputeCommand::Move {
        server: fixture.pbx,
        to: None,
    })?;
    fixture.inject(HOME, Disruption::ShutDown, 60);
    fixture.advance_seconds(3)?;
    fixture.take_over(STANDBY)?;
    fixture.expect_after(7, Some(STANDBY))
}

fn a_server_whose_target_is_away_needs_no_lease(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    fixture.inject(STANDBY, Disruption::Stop, 10);
    fixture.until(|plain| plain.state().inventory().is_away(STANDBY))?;
    fixture.inject(HOME, Disruption::CutOff, 60);
    fixture.expect_after(40, Some(HOME))?;
    expect(!fixture.take_over(STANDBY)?, "the takeover must be forced")?;
    fixture.advance_seconds(30)?;
    expect(
        fixture.server()?.waived_at.is_none(),
        "the server has its lease again",
    )
}

fn a_lease_is_kept_until_the_log_waives_it(fixture: &mut Fixture) -> CheckResult {
    let mut other = Fixture {
        plain: fixture.plain.clone(),
        pbx: fixture.pbx,
    };
    other.set_failover_mode(FailoverMode::Forced, None)?;
    other.advance_seconds(10)?;
    other.inject(HOME, Disruption::CutOff, 60);
    other.expect_after(30, Some(HOME))?;

    fixture.set_failover_mode(FailoverMode::Forced, None)?;
    fixture.plain.step()?;
    fixture.inject(HOME, Disruption::CutOff, 60);
    fixture.advance_seconds(10)?;
    fixture.take_over(STANDBY)?;
    fixture.expect_after(20, Some(STANDBY))
}

fn a_server_that_does_not_fail_over_is_never_unplugged(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Manual, None)?;
    fixture.advance_seconds(10)?;
    fixture.inject(HOME, Disruption::CutOff, 60);
    fixture.expect_to_stay(40)?;
    expect(!fixture.take_over(STANDBY)?, "the takeover must be forced")
}

/// This needs no assertion, since each step checks that the server is on the network at most once.
fn a_cut_at_any_moment_of_a_change_of_the_failover_is_safe(fixture: &mut Fixture) -> CheckResult {
    let changes = [
        (FailoverMode::Automatic, FailoverMode::Manual),
        (FailoverMode::Manual, FailoverMode::Automatic),
    ];
    for (before, after) in changes {
        fixture.set_failover_mode(before, None)?;
        fixture.advance_seconds(10)?;
        fixture.set_failover_mode(after, None)?;
        for _ in 0..12 {
            let mut cut_fixture = Fixture {
                plain: fixture.plain.clone(),
                pbx: fixture.pbx,
            };
            cut_fixture.inject(HOME, Disruption::CutOff, 50);
            cut_fixture.advance_seconds(25)?;
            cut_fixture.take_over(STANDBY)?;
            cut_fixture.advance_seconds(15)?;
            cut_fixture.plain.settle()?;
            fixture.plain.step()?;
        }
    }
    Ok(())
}

fn a_server_does_not_fail_over_in_a_circle(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    for (dead, next) in [(HOME, Some(STANDBY)), (STANDBY, Some(HOME)), (HOME, None)] {
        fixture.inject(dead, Disruption::PowerCut, 40);
        fixture.expect_after(30, next)?;
        fixture.advance_seconds(60)?;
    }
    Ok(())
}

fn many_silent_hosts_cause_no_failover(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    fixture.inject(HOME, Disruption::PowerCut, 60);
    fixture.inject(VAULT, Disruption::PowerCut, 60);
    fixture.expect_after(50, None)
}

fn an_old_point_needs_a_person(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, Some(60))?;
    fixture.advance_seconds(61)?;
    fixture.inject(HOME, Disruption::PowerCut, 60);
    fixture.expect_after(40, None)?;
    fixture.take_over(STANDBY)?;
    fixture.expect_after(10, Some(STANDBY))
}

fn the_room_goes_to_the_highest_priority(fixture: &mut Fixture) -> CheckResult {
    let other = fixture.create("other", Some(HOME))?;
    let high_priority = fixture.pbx.max(other);
    let low_priority = fixture.pbx.min(other);
    fixture.ask(ComputeCommand::Change {
        server: high_priority,
        change: ServerChange::default(),
        options: vec![ServerOption::Priority(5)],
    })?;
    fixture.ask(ComputeCommand::SetOverbooking { percent: 100 })?;
    let memory_bytes = fixture.server()?.profile.memory_bytes;
    let capacity = Capacity {
        memory_bytes,
        processors: 1,
        pools: Vec::new(),
        taken_macs: Vec::new(),
    };
    fixture
        .plain
        .submit(STANDBY, ComputeCommand::Report(Report::Capacity(capacity)))?;
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    fixture.submit_and_settle(ComputeCommand::Run("geo".to_owned()))?;
    fixture.inject(HOME, Disruption::PowerCut, 60);
    fixture.advance_seconds(40)?;
    let hosts = [high_priority, low_priority].map(|server| serving_host(&fixture.plain, server));
    expect(
        hosts == [Some(STANDBY), None],
        "only the server with the priority has failed over",
    )
}

/// The reconciler drops an outdated start that it has not sent yet. A start in flight is refused
/// only by the epoch check, and no request in the matrix is slow enough to test that.
fn a_start_that_arrives_after_the_stop_of_a_move_is_refused(fixture: &mut Fixture) -> CheckResult {
    let pbx = fixture.pbx;
    let start = ActionKey::Power(fixture.pbx);
    fixture.ask(ComputeCommand::Move {
        server: pbx,
        to: Some(VAULT),
    })?;
    // The server crashes during the first copy, so its host starts it again.
    fixture
        .plain
        .site
        .engines
        .entry(HOME)
        .and_modify(|engine| engine.guests.clear());
    fixture.until(|plain| {
        plain
            .site
            .shells
            .get(&HOME)
            .is_some_and(|shell| shell.moment(&start) == Some(Moment::Middle))
    })?;
    fixture.delay_start(Duration::MAX)?;
    fixture.until(|plain| {
        plain
            .state()
            .inventory()
            .open_tasks()
            .any(|task| task.result_of(Step::Stop).is_some())
    })?;
    fixture.delay_start(fixture.plain.now)?;
    fixture.expect_after(1, None)?;
    fixture.expect_after(30, Some(VAULT))
}

fn a_move_that_turns_back_keeps_what_was_written_at_its_target(
    fixture: &mut Fixture,
) -> CheckResult {
    let pbx = fixture.pbx;
    fixture
        .plain
        .site
        .engines
        .entry(VAULT)
        .and_modify(|engine| engine.misreports_starts = true);
    fixture.ask(ComputeCommand::Move {
        server: pbx,
        to: Some(VAULT),
    })?;
    fixture.until(|plain| serving_host(plain, pbx) == Some(VAULT))?;
    // The server writes and crashes. A server that was still running would stay at the target.
    fixture.plain.step()?;
    fixture
        .plain
        .site
        .engines
        .entry(VAULT)
        .and_modify(|engine| engine.guests.clear());
    fixture.until(|plain| serving_host(plain, pbx) == Some(HOME))?;
    fixture.plain.settle()?;
    let is_kept = fixture
        .plain
        .state()
        .inventory()
        .points_of(pbx)
        .iter()
        .any(|point| point.place.host == VAULT);
    expect(is_kept, "the target keeps its volume as a snapshot")
}

fn a_move_waits_for_a_gap_or_its_deadline(fixture: &mut Fixture) -> CheckResult {
    fixture.plain.site.servers_with_calls.insert(fixture.pbx);
    fixture.ask(ComputeCommand::WhenIdle {
        server: fixture.pbx,
        work: IdleWork::Move(Some(VAULT)),
        idle_seconds: 600,
    })?;
    fixture.expect_after(100, Some(HOME))?;
    fixture.plain.site.servers_with_calls.clear();
    fixture.expect_after(30, Some(VAULT))?;
    fixture.plain.site.servers_with_calls.insert(fixture.pbx);
    fixture.ask(ComputeCommand::WhenIdle {
        server: fixture.pbx,
        work: IdleWork::Stop(None),
        idle_seconds: 60,
    })?;
    fixture.expect_after(55, Some(VAULT))?;
    fixture.expect_after(15, None)?;
    let output = fixture
        .plain
        .state()
        .inventory()
        .tasks()
        .next()
        .and_then(|task| task.output_of(Step::AwaitIdle));
    expect(
        output == Some(&Output::Overdue),
        "the task says that its deadline came",
    )
}

fn a_drain_empties_a_host_and_keeps_new_servers_off(fixture: &mut Fixture) -> CheckResult {
    fixture.ask(ComputeCommand::Drain {
        host: HOME,
        idle_seconds: 600,
    })?;
    fixture.expect_after(60, Some(STANDBY))?;
    let new = fixture.create("new", None)?;
    expect(
        serving_host(&fixture.plain, new) == Some(VAULT),
        "a new server avoids the drained host",
    )?;
    fixture.ask(ComputeCommand::Undrain {
        host: HOME,
        idle_seconds: 600,
    })?;
    fixture.expect_after(60, Some(HOME))
}

fn copies_run_side_by_side_within_their_bound(fixture: &mut Fixture) -> CheckResult {
    (0..7).try_for_each(|number| {
        fixture
            .create(&format!("pbx{number}"), Some(HOME))
            .map(drop)
    })?;
    fixture.ask(ComputeCommand::Run("geo".to_owned()))?;
    let mut max_open_tasks = 0;
    for _ in 0..60 {
        fixture.plain.step()?;
        max_open_tasks = max_open_tasks.max(fixture.plain.state().inventory().open_tasks().count());
    }
    expect(
        max_open_tasks == 3,
        &format!("two full copies run beside the one of changes, not {max_open_tasks} in all"),
    )
}

impl Fixture {
    /// Lets the gateway fence the server, whose failover is automatic.
    fn enable_gateway_fencing(&mut self) -> CheckResult {
        self.set_failover_mode(FailoverMode::Automatic, None)?;
        self.plain.connect_phones()?;
        let pbx = self.pbx;
        self.until(|plain| plain.state().failover().is_gateway_fence_armed(pbx))
    }

    /// Advances time by `seconds`, and checks that the server stays on the network at `HOME`
    /// throughout.
    fn expect_to_stay(&mut self, seconds: u64) -> CheckResult {
        (0..seconds).try_for_each(|_| self.expect_after(1, Some(HOME)))
    }
}

fn a_server_that_phones_reach_stays_whatever_happens_to_palisade(
    fixture: &mut Fixture,
) -> CheckResult {
    fixture.enable_gateway_fencing()?;
    for hosts in [&[HOME][..], &[HOME, STANDBY, VAULT]] {
        for disruption in [
            Disruption::CutOff,
            Disruption::Process,
            Disruption::Service,
            Disruption::Pause,
            Disruption::Stop,
        ] {
            for host in hosts.iter() {
                fixture.inject(*host, disruption, 60);
            }
            fixture.expect_to_stay(80)?;
        }
    }
    expect(
        fixture
            .plain
            .state()
            .inventory()
            .tasks()
            .all(|task| !task.is_failover()),
        "no failover has begun",
    )
}

fn ten_seconds_without_any_link_cause_no_failover_and_a_death_does(
    fixture: &mut Fixture,
) -> CheckResult {
    fixture.enable_gateway_fencing()?;
    let before = fixture.server()?.condition.clone();
    for seconds in 1..=10 {
        fixture.inject(HOME, Disruption::Unplugged, seconds);
        fixture.expect_after(seconds + 4, Some(HOME))?;
        fixture.expect_to_stay(10)?;
    }
    expect(
        fixture.server()?.condition == before,
        "the server has run all the time",
    )?;
    fixture.inject(HOME, Disruption::Unplugged, 30);
    fixture.expect_after(18, Some(STANDBY))
}

fn a_server_is_back_after_its_router_without_a_majority(fixture: &mut Fixture) -> CheckResult {
    fixture.enable_gateway_fencing()?;
    for host in [HOME, STANDBY, VAULT] {
        fixture.inject(host, Disruption::CutOff, 60);
    }
    fixture.plain.site.phones.router_back_at = fixture.plain.now + Duration::from_secs(20);
    fixture.expect_after(19, None)?;
    fixture.expect_after(5, Some(HOME))
}

fn a_source_that_is_back_keeps_its_server(fixture: &mut Fixture) -> CheckResult {
    fixture.set_failover_mode(FailoverMode::Automatic, None)?;
    let pbx = fixture.pbx;
    let before = fixture.server()?.condition.clone();
    let has_begun = |plain: &PlainCluster| {
        plain
            .state()
            .inventory()
            .open_tasks()
            .any(|task| task.server() == Some(pbx) && task.is_failover())
    };
    for _ in 0..30 {
        if !has_begun(&fixture.plain) {
            fixture.inject(HOME, Disruption::Service, 2);
            fixture.advance_seconds(1)?;
        }
    }
    expect(has_begun(&fixture.plain), "a failover begins")?;
    fixture.expect_after(20, Some(HOME))?;
    expect(
        fixture.server()?.condition == before,
        "the server has run all the time",
    )
}

fn a_standby_renews_a_lease_and_keeps_its_promise(fixture: &mut Fixture) -> CheckResult {
    // The steps of a takeover can outlast what is left of the usual lease. A standby that forgets
    // its promise would then do no harm.
    let lease_seconds = 30;
    fixture.plain.site.lease_seconds.insert(HOME, lease_seconds);
    fixture.until(|plain| {
        let leases = plain.state().inventory().leases_of(HOME);
        leases.policy.seconds == lease_seconds
    })?;
    fixture.inject(HOME, Disruption::CutFromLog, 100);
    fixture.expect_to_stay(40)?;
    let is_accepted = fixture.take_over(STANDBY)?;
    expect(is_accepted, "the takeover is accepted")?;
    fixture.expect_to_stay(20)?;
    fixture.expect_after(25, Some(STANDBY))
}
