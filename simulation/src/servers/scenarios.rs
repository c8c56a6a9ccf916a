//! One scenario for each rule of leases, failover and maintenance. Throughout each of them, no
//! server may be on the network twice.

use std::time::Duration;

use log_format::event::{
    Absence, Capacity, Destination, FailoverMode, LeaseTerms, Output, Schedule, Step, VpsOption,
};
use log_format::ids::{HostId, VpsId};
use projections::decide::{ComputeCommand, IdleWork, NewVps, Report, Vps, VpsChange};
use projections::plan::servers::ActionKey;

use super::matrix::{HOME, STANDBY, VAULT, absent, prepare, submit, until};
use super::plain::{Disruption, Plain};
use super::shell::Moment;
use super::users;
use crate::check::{Checker, Violation, ensure};

type Checked = Result<(), Violation>;
type Scenario = (&'static str, fn(&mut Scene) -> Checked);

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
    let plain = prepare()?;
    let pbx = plain.state().named("pbx").ok_or_else(|| absent("the server"))?.id;
    for (name, scenario) in SCENARIOS {
        let mut scene = Scene { plain: plain.clone(), pbx };
        let played = scenario(&mut scene).and_then(|()| scene.plain.settle());
        played.map_err(|Violation { checker, detail }| {
            Violation::new(
                checker,
                format!("{}\n{name}: {detail}", Vec::from_iter(scene.plain.tail()).join("\n")),
            )
        })?;
    }
    Ok(SCENARIOS.len())
}

/// A cluster whose server `pbx` runs at `HOME`, and has a recovery point at `STANDBY`.
struct Scene {
    plain: Plain,
    pbx: VpsId,
}

fn expect(condition: bool, what: &str) -> Checked {
    ensure(condition, Checker::Servers, || format!("expected that {what}"))
}

impl Scene {
    fn ask(&mut self, command: ComputeCommand) -> Checked {
        submit(&mut self.plain, command)
    }

    fn settle(&mut self, command: ComputeCommand) -> Checked {
        self.ask(command)?;
        self.plain.settle()
    }

    /// Gives the job a failover mode, and runs it once a day.
    fn choose(&mut self, mode: FailoverMode, max_age_seconds: Option<u32>) -> Checked {
        let paused = users::schedule("geo", Destination::Host(STANDBY, 1));
        let daily = Schedule { is_enabled: true, cycle_minutes: 1_440, ..paused };
        self.ask(users::replication(daily, false, mode, max_age_seconds))
    }

    fn create(&mut self, name: &str, host: Option<HostId>) -> Result<VpsId, Violation> {
        self.settle(ComputeCommand::Create(NewVps { host, ..users::new_vps(name) }, Vec::new(), None))?;
        self.plain.state().named(name).map(|vps| vps.id).ok_or_else(|| absent(name))
    }

    fn inject(&mut self, host: HostId, disruption: Disruption, seconds: u64) {
        self.plain.inject(host, disruption, Duration::from_secs(seconds));
    }

    fn pass(&mut self, seconds: u64) -> Checked {
        (0..2 * seconds).try_for_each(|_| self.plain.step())
    }

    fn until(&mut self, holds: impl Fn(&Plain) -> bool) -> Checked {
        until(&mut self.plain, |plain| holds(plain).then_some(()))
    }

    /// Lets so many seconds pass, and checks where the server is on the network then.
    fn expect_after(&mut self, seconds: u64, host: Option<HostId>) -> Checked {
        self.pass(seconds)?;
        let found = serving_host(&self.plain, self.pbx);
        expect(found == host, &format!("the server is on the network at {host:?}, not at {found:?}"))
    }

    /// Asks for a takeover from the newest point at a host. Returns whether it was accepted.
    fn take_over(&mut self, to: HostId) -> Result<bool, Violation> {
        let (vps, reason) = (self.pbx, String::new());
        let point = self.plain.state().replicas(self.vps()?).rfind(|point| point.place.host == to);
        let point = point.map(|point| point.id);
        let takeover = ComputeCommand::Takeover { vps, to, point, is_forced: false, reason };
        Ok(self.plain.ask(to, takeover)?.is_none())
    }

    /// Sets the time at which the engine service at `HOME` carries out the start that it has got.
    fn delay_start(&mut self, due: Duration) -> Checked {
        let flight =
            self.plain.site.shells.get_mut(&HOME).and_then(|shell| shell.flight(&ActionKey::Power(self.pbx)));
        flight.map(|flight| flight.due = due).ok_or_else(|| absent("the start"))
    }

    fn vps(&self) -> Result<&Vps, Violation> {
        self.plain.state().vps(self.pbx).ok_or_else(|| absent("the server"))
    }

    fn expect_copies_at(&self, host: HostId) -> Checked {
        let hosts = Vec::from_iter(self.plain.state().replicas(self.vps()?).map(|point| point.place.host));
        expect(hosts == [host], &format!("the recovery points are at {host}, not at {hosts:?}"))
    }
}

fn serving_host(plain: &Plain, vps: VpsId) -> Option<HostId> {
    plain.site.engines.iter().find(|(_, engine)| engine.is_plugged_in(vps, plain.now)).map(|(host, _)| *host)
}

fn a_server_fails_over_and_its_copies_follow_it(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, None)?;
    scene.inject(HOME, Disruption::CutOff, 60);
    scene.expect_after(25, Some(STANDBY))?;
    scene.pass(20)?;
    scene.expect_copies_at(VAULT)?;
    scene.pass(45)?;
    scene.expect_copies_at(HOME)?;
    scene.ask(ComputeCommand::Move(scene.pbx, None))?;
    scene.expect_after(60, Some(HOME))?;
    scene.expect_copies_at(STANDBY)
}

fn a_short_cut_unplugs_a_server_and_does_not_stop_it(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, None)?;
    let before = scene.vps()?.condition.clone();
    scene.inject(HOME, Disruption::CutOff, 12);
    scene.expect_after(11, None)?;
    scene.expect_after(10, Some(HOME))?;
    expect(scene.vps()?.condition == before, "the server has run all the time")
}

fn a_dead_engine_service_leads_to_a_failover(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, None)?;
    scene.inject(HOME, Disruption::Service, 60);
    scene.expect_after(40, Some(STANDBY))
}

fn a_takeover_counts_from_the_last_renewal(scene: &mut Scene) -> Checked {
    scene.inject(HOME, Disruption::CutOff, 60);
    scene.expect_after(30, None)?;
    scene.take_over(STANDBY)?;
    scene.expect_after(7, Some(STANDBY))
}

fn a_new_leader_counts_from_its_election(scene: &mut Scene) -> Checked {
    scene.until(|plain| plain.site.shells.get(&HOME).is_some_and(|shell| shell.is_confirming()))?;
    scene.pass(1)?;
    scene.inject(HOME, Disruption::CutOff, 60);
    scene.plain.elect();
    scene.take_over(STANDBY)?;
    scene.expect_after(20, Some(STANDBY))
}

fn a_frozen_host_gets_no_lease_from_an_old_answer(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, None)?;
    scene.until(|plain| plain.site.shells.get(&HOME).is_some_and(|shell| shell.is_confirming()))?;
    scene.inject(HOME, Disruption::Pause, 30);
    scene.pass(1)?;
    scene.inject(HOME, Disruption::CutOff, 60);
    scene.expect_after(35, Some(STANDBY))
}

fn a_target_starts_no_server_before_its_renewal(scene: &mut Scene) -> Checked {
    scene.ask(ComputeCommand::add_schedule(users::schedule("far", Destination::Host(VAULT, 1))))?;
    scene.settle(ComputeCommand::Run("far".to_owned()))?;
    scene.take_over(STANDBY)?;
    let pbx = scene.pbx;
    scene.until(|plain| plain.state().vps(pbx).is_some_and(|vps| vps.place.host == STANDBY))?;
    scene.inject(STANDBY, Disruption::CutOff, 60);
    scene.take_over(VAULT)?;
    scene.expect_after(25, Some(VAULT))
}

fn a_host_that_cannot_unplug_is_given_the_grace_period(scene: &mut Scene) -> Checked {
    scene.plain.site.engines.entry(HOME).and_modify(|engine| engine.lacks_classifier = true);
    scene.inject(HOME, Disruption::PowerCut, 1);
    let change = VpsChange { grace_seconds: Some(30), ..VpsChange::default() };
    scene.settle(ComputeCommand::Change(scene.pbx, change, Vec::new()))?;
    scene.pass(5)?;
    scene.inject(HOME, Disruption::CutOff, 90);
    scene.take_over(STANDBY)?;
    scene.expect_after(60, Some(STANDBY))
}

fn a_stop_in_order_keeps_servers_on_for_the_long_lease(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, None)?;
    scene.inject(HOME, Disruption::Stop, 90);
    scene.expect_after(35, Some(HOME))?;
    scene.expect_after(25, Some(STANDBY))
}

fn a_stop_without_a_majority_gets_no_long_lease(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, None)?;
    scene.inject(HOME, Disruption::CutOff, 60);
    scene.inject(HOME, Disruption::Stop, 60);
    scene.expect_after(30, Some(STANDBY))
}

fn a_long_lease_ends_when_its_host_is_back(scene: &mut Scene) -> Checked {
    scene.plain.site.engines.entry(HOME).and_modify(|engine| engine.refuses_stops = true);
    scene.inject(HOME, Disruption::Stop, 6);
    scene.pass(4)?;
    scene.take_over(STANDBY)?;
    scene.until(|plain| !plain.state().is_away(HOME))?;
    scene.inject(HOME, Disruption::CutOff, 60);
    scene.expect_after(18, Some(STANDBY))?;
    scene.plain.site.engines.entry(HOME).and_modify(|engine| engine.refuses_stops = false);
    Ok(())
}

fn a_shutdown_spares_the_wait_and_a_late_report_of_it_does_not(scene: &mut Scene) -> Checked {
    let known = scene.plain.state().leases_of(HOME);
    scene.inject(HOME, Disruption::ShutDown, 5);
    scene.expect_after(30, Some(HOME))?;
    scene.until(|plain| plain.site.shells.get(&HOME).is_some_and(|shell| shell.is_confirming()))?;
    scene.pass(1)?;
    scene.inject(HOME, Disruption::CutOff, 30);
    let late = Report::Terms(known.since, LeaseTerms { absence: Some(Absence::ShutDown), ..known.terms });
    scene.ask(ComputeCommand::Report(late))?;
    scene.take_over(STANDBY)?;
    scene.plain.settle()?;
    scene.settle(ComputeCommand::Move(scene.pbx, None))?;
    scene.inject(HOME, Disruption::ShutDown, 60);
    scene.pass(3)?;
    scene.take_over(STANDBY)?;
    scene.expect_after(7, Some(STANDBY))
}

fn a_server_whose_target_is_away_needs_no_lease(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, None)?;
    scene.inject(STANDBY, Disruption::Stop, 10);
    scene.until(|plain| plain.state().is_away(STANDBY))?;
    scene.inject(HOME, Disruption::CutOff, 60);
    scene.expect_after(40, Some(HOME))?;
    expect(!scene.take_over(STANDBY)?, "the takeover must be forced")?;
    scene.pass(30)?;
    expect(scene.vps()?.waived_at.is_none(), "the server has its lease again")
}

fn a_lease_is_kept_until_the_log_waives_it(scene: &mut Scene) -> Checked {
    let mut other = Scene { plain: scene.plain.clone(), pbx: scene.pbx };
    other.choose(FailoverMode::Forced, None)?;
    other.pass(10)?;
    other.inject(HOME, Disruption::CutOff, 60);
    other.expect_after(30, Some(HOME))?;

    scene.choose(FailoverMode::Forced, None)?;
    scene.plain.step()?;
    scene.inject(HOME, Disruption::CutOff, 60);
    scene.pass(10)?;
    scene.take_over(STANDBY)?;
    scene.expect_after(20, Some(STANDBY))
}

fn a_server_that_does_not_fail_over_is_never_unplugged(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Manual, None)?;
    scene.pass(10)?;
    scene.inject(HOME, Disruption::CutOff, 60);
    scene.expect_to_stay(40)?;
    expect(!scene.take_over(STANDBY)?, "the takeover must be forced")
}

/// Each step checks that the server is on the network once at most.
fn a_cut_at_any_moment_of_a_change_of_the_failover_is_safe(scene: &mut Scene) -> Checked {
    let changes =
        [(FailoverMode::Automatic, FailoverMode::Manual), (FailoverMode::Manual, FailoverMode::Automatic)];
    for (before, after) in changes {
        scene.choose(before, None)?;
        scene.pass(10)?;
        scene.choose(after, None)?;
        for _ in 0..12 {
            let mut cut = Scene { plain: scene.plain.clone(), pbx: scene.pbx };
            cut.inject(HOME, Disruption::CutOff, 50);
            cut.pass(25)?;
            cut.take_over(STANDBY)?;
            cut.pass(15)?;
            cut.plain.settle()?;
            scene.plain.step()?;
        }
    }
    Ok(())
}

fn a_server_does_not_fail_over_in_a_circle(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, None)?;
    for (dead, next) in [(HOME, Some(STANDBY)), (STANDBY, Some(HOME)), (HOME, None)] {
        scene.inject(dead, Disruption::PowerCut, 40);
        scene.expect_after(30, next)?;
        scene.pass(60)?;
    }
    Ok(())
}

fn many_silent_hosts_cause_no_failover(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, None)?;
    scene.inject(HOME, Disruption::PowerCut, 60);
    scene.inject(VAULT, Disruption::PowerCut, 60);
    scene.expect_after(50, None)
}

fn an_old_point_needs_a_person(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, Some(60))?;
    scene.pass(61)?;
    scene.inject(HOME, Disruption::PowerCut, 60);
    scene.expect_after(40, None)?;
    scene.take_over(STANDBY)?;
    scene.expect_after(10, Some(STANDBY))
}

fn the_room_goes_to_the_highest_priority(scene: &mut Scene) -> Checked {
    let other = scene.create("other", Some(HOME))?;
    let (first, last) = (scene.pbx.max(other), scene.pbx.min(other));
    scene.ask(ComputeCommand::Change(first, VpsChange::default(), vec![VpsOption::Priority(5)]))?;
    scene.ask(ComputeCommand::SetOverbooking(100))?;
    let memory_bytes = scene.vps()?.profile.memory_bytes;
    let capacity = Capacity { memory_bytes, processors: 1, pools: Vec::new(), taken_macs: Vec::new() };
    scene.plain.ask(STANDBY, ComputeCommand::Report(Report::Capacity(capacity)))?;
    scene.choose(FailoverMode::Automatic, None)?;
    scene.settle(ComputeCommand::Run("geo".to_owned()))?;
    scene.inject(HOME, Disruption::PowerCut, 60);
    scene.pass(40)?;
    let hosts = [first, last].map(|vps| serving_host(&scene.plain, vps));
    expect(hosts == [Some(STANDBY), None], "only the server with the priority has failed over")
}

/// The reconciler drops an outdated start that it has not sent yet. Only the epoch refuses one that
/// is on its way, and the matrix has no request that is slow enough for that.
fn a_start_that_arrives_after_the_stop_of_a_move_is_refused(scene: &mut Scene) -> Checked {
    let (pbx, start) = (scene.pbx, ActionKey::Power(scene.pbx));
    scene.ask(ComputeCommand::Move(pbx, Some(VAULT)))?;
    // The server crashes during the first copy, so its host starts it again.
    scene.plain.site.engines.entry(HOME).and_modify(|engine| engine.guests.clear());
    scene.until(|plain| {
        plain.site.shells.get(&HOME).is_some_and(|shell| shell.moment(&start) == Some(Moment::Middle))
    })?;
    scene.delay_start(Duration::MAX)?;
    scene.until(|plain| plain.state().open_jobs().any(|job| job.result_of(Step::Stop).is_some()))?;
    scene.delay_start(scene.plain.now)?;
    scene.expect_after(1, None)?;
    scene.expect_after(30, Some(VAULT))
}

fn a_move_that_turns_back_keeps_what_was_written_at_its_target(scene: &mut Scene) -> Checked {
    let pbx = scene.pbx;
    scene.plain.site.engines.entry(VAULT).and_modify(|engine| engine.misreports_starts = true);
    scene.ask(ComputeCommand::Move(pbx, Some(VAULT)))?;
    scene.until(|plain| serving_host(plain, pbx) == Some(VAULT))?;
    // The server writes and crashes. One that still ran would stay at the target.
    scene.plain.step()?;
    scene.plain.site.engines.entry(VAULT).and_modify(|engine| engine.guests.clear());
    scene.until(|plain| serving_host(plain, pbx) == Some(HOME))?;
    scene.plain.settle()?;
    let is_kept = scene.plain.state().points_of(pbx).iter().any(|point| point.place.host == VAULT);
    expect(is_kept, "the target keeps its volume as a snapshot")
}

fn a_move_waits_for_a_gap_or_its_deadline(scene: &mut Scene) -> Checked {
    scene.plain.site.calls.insert(scene.pbx);
    scene.ask(ComputeCommand::WhenIdle(scene.pbx, IdleWork::Move(Some(VAULT)), 600))?;
    scene.expect_after(100, Some(HOME))?;
    scene.plain.site.calls.clear();
    scene.expect_after(30, Some(VAULT))?;
    scene.plain.site.calls.insert(scene.pbx);
    scene.ask(ComputeCommand::WhenIdle(scene.pbx, IdleWork::Stop(None), 60))?;
    scene.expect_after(55, Some(VAULT))?;
    scene.expect_after(15, None)?;
    let output = scene.plain.state().jobs().next().and_then(|job| job.output_of(Step::AwaitIdle));
    expect(output == Some(&Output::Overdue), "the task says that its deadline came")
}

fn a_drain_empties_a_host_and_keeps_new_servers_off(scene: &mut Scene) -> Checked {
    scene.ask(ComputeCommand::Drain(HOME, 600))?;
    scene.expect_after(60, Some(STANDBY))?;
    let new = scene.create("new", None)?;
    expect(serving_host(&scene.plain, new) == Some(VAULT), "a new server avoids the drained host")?;
    scene.ask(ComputeCommand::Undrain(HOME, 600))?;
    scene.expect_after(60, Some(HOME))
}

fn copies_run_side_by_side_within_their_bound(scene: &mut Scene) -> Checked {
    (0..7).try_for_each(|number| scene.create(&format!("pbx{number}"), Some(HOME)).map(drop))?;
    scene.ask(ComputeCommand::Run("geo".to_owned()))?;
    let mut most = 0;
    for _ in 0..60 {
        scene.plain.step()?;
        most = most.max(scene.plain.state().open_jobs().count());
    }
    expect(most == 3, &format!("two full copies run beside the one of changes, not {most} in all"))
}

impl Scene {
    /// Lets the gateway fence the server, whose failover is automatic.
    fn arm(&mut self) -> Checked {
        self.choose(FailoverMode::Automatic, None)?;
        self.plain.connect_phones()?;
        let pbx = self.pbx;
        self.until(|plain| plain.state().is_armed(pbx))
    }

    /// Lets so many seconds pass, in all of which the server is on the network at `HOME`.
    fn expect_to_stay(&mut self, seconds: u64) -> Checked {
        (0..seconds).try_for_each(|_| self.expect_after(1, Some(HOME)))
    }
}

fn a_server_that_phones_reach_stays_whatever_happens_to_palisade(scene: &mut Scene) -> Checked {
    scene.arm()?;
    for hosts in [&[HOME][..], &[HOME, STANDBY, VAULT]] {
        for disruption in [Disruption::CutOff, Disruption::Process, Disruption::Service, Disruption::Pause, Disruption::Stop] {
            hosts.iter().for_each(|host| scene.inject(*host, disruption, 60));
            scene.expect_to_stay(80)?;
        }
    }
    expect(scene.plain.state().jobs().all(|job| !job.is_failover()), "no failover has begun")
}

fn ten_seconds_without_any_link_cause_no_failover_and_a_death_does(scene: &mut Scene) -> Checked {
    scene.arm()?;
    let before = scene.vps()?.condition.clone();
    for seconds in 1..=10 {
        scene.inject(HOME, Disruption::Unplugged, seconds);
        scene.expect_after(seconds + 4, Some(HOME))?;
        scene.expect_to_stay(10)?;
    }
    expect(scene.vps()?.condition == before, "the server has run all the time")?;
    scene.inject(HOME, Disruption::Unplugged, 30);
    scene.expect_after(18, Some(STANDBY))
}

fn a_server_is_back_after_its_router_without_a_majority(scene: &mut Scene) -> Checked {
    scene.arm()?;
    [HOME, STANDBY, VAULT].into_iter().for_each(|host| scene.inject(host, Disruption::CutOff, 60));
    scene.plain.site.phones.router_back_at = scene.plain.now + Duration::from_secs(20);
    scene.expect_after(19, None)?;
    scene.expect_after(5, Some(HOME))
}

fn a_source_that_is_back_keeps_its_server(scene: &mut Scene) -> Checked {
    scene.choose(FailoverMode::Automatic, None)?;
    let (pbx, before) = (scene.pbx, scene.vps()?.condition.clone());
    let has_begun =
        |plain: &Plain| plain.state().open_jobs().any(|job| job.vps() == Some(pbx) && job.is_failover());
    for _ in 0..30 {
        if !has_begun(&scene.plain) {
            scene.inject(HOME, Disruption::Service, 2);
            scene.pass(1)?;
        }
    }
    expect(has_begun(&scene.plain), "a failover begins")?;
    scene.expect_after(20, Some(HOME))?;
    expect(scene.vps()?.condition == before, "the server has run all the time")
}

fn a_standby_renews_a_lease_and_keeps_its_promise(scene: &mut Scene) -> Checked {
    scene.inject(HOME, Disruption::CutFromLog, 90);
    scene.expect_to_stay(40)?;
    scene.take_over(STANDBY)?;
    scene.expect_after(20, Some(STANDBY))
}
