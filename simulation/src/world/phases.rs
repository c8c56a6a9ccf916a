//! The two phases of a run: safety, then liveness.

use std::any::Any;
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use consensus::core::Role;
use log_format::ids::HostId;
use node::Node;

use super::{Counters, Event, Failure, Load, Options, RETENTION, Report, World, servers};
use crate::check::{Checker, Quorum, Violation, ensure};
use crate::clock::Skew;
use crate::disk::End;
use crate::faults::Class;
use crate::host::{Health, Host};
use crate::planted::Planted;
use crate::servers::SETTLED_WITHIN;
use crate::trace::{Echo, Trace};

/// Minimum and maximum length of the phase with faults.
const SAFETY_PHASE_RANGE: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(40));
/// Time without faults within which a host must lead, enough for some elections.
const LEADER_WITHIN: Duration = Duration::from_secs(10);
/// Time within which all work must be complete: inactive hosts are active again, and commands with
/// lost messages have been repeated.
const REST_WITHIN: Duration = Duration::from_secs(60);
/// Time within which the leader records the end of a block.
const EXPIRED_WITHIN: Duration = Duration::from_secs(1);
/// Time that passes before old attacks are erased: longer than any clock error, and as long as
/// attacks are kept.
const CLOCK_LEAP: Duration = Duration::from_secs(3_000);
/// Chapters that are older than this are erased.
const ERASURE_AGE: Duration = RETENTION.saturating_add(Duration::from_secs(60));
/// Time within which old attacks are erased and the log begins after them. Two more chapters are
/// sealed meanwhile.
const ERASED_WITHIN: Duration = Duration::from_secs(240);
/// Time within which removed files are overwritten with zeros.
const CLEANED_WITHIN: Duration = Duration::from_secs(5);
/// Interval of the checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Runs one seed. Passes each line of the trace to `echo`, if there is one.
pub fn run(seed: u64, planted: Planted, echo: Option<Echo>) -> Result<Report, Box<Failure>> {
    run_with(
        &Options {
            seed,
            planted,
            without: BTreeSet::new(),
        },
        echo,
    )
}

/// Runs only the part of a seed that has servers. [`run`] does so for a share of the seeds.
pub fn run_with_servers(seed: u64, echo: Option<Echo>) -> Result<Report, Box<Failure>> {
    let options = Options {
        seed,
        planted: Planted::Nothing,
        without: BTreeSet::new(),
    };
    let (counters, trace) = run_one(&options, Load::Servers, Trace::new(echo))?;
    Ok(Report {
        seed,
        trace_hash: trace.hash(),
        counters,
    })
}

/// Excludes one class of faults after the other while the run still fails. Returns the classes that
/// the failure needs.
pub fn shrink(failure: &Failure, planted: Planted) -> Vec<Class> {
    let mut without = BTreeSet::new();
    for class in &failure.faults {
        without.insert(*class);
        let options = Options {
            seed: failure.seed,
            planted,
            without: without.clone(),
        };
        let same = |found: &Failure| found.violation.checker == failure.violation.checker;
        if !run_with(&options, None)
            .err()
            .is_some_and(|found| same(&found))
        {
            without.remove(class);
        }
    }
    failure
        .faults
        .iter()
        .copied()
        .filter(|class| !without.contains(class))
        .collect()
}

/// Runs one seed with these options. Passes each line of the trace to `echo`, if there is one.
pub fn run_with(options: &Options, echo: Option<Echo>) -> Result<Report, Box<Failure>> {
    let (mut counters, trace) = run_one(options, Load::Protection, Trace::new(echo))?;
    let seed = options.seed;
    if !seed.is_multiple_of(servers::SEED_INTERVAL) {
        return Ok(Report {
            seed,
            trace_hash: trace.hash(),
            counters,
        });
    }
    let (server_counters, trace) = run_one(options, Load::Servers, trace)?;
    counters.add(&server_counters);
    Ok(Report {
        seed,
        trace_hash: trace.hash(),
        counters,
    })
}

fn run_one(options: &Options, load: Load, trace: Trace) -> Result<(Counters, Trace), Box<Failure>> {
    let mut world = World::new(options, load, trace);
    let result = catch_unwind(AssertUnwindSafe(|| world.run_phases()));
    let panicked = |panic: Box<dyn Any + Send>| {
        Violation::new(
            Checker::Running,
            format!("panic: {}", panic_message(&*panic)),
        )
    };
    match result.unwrap_or_else(|panic| Err(panicked(panic))) {
        Ok(()) => {
            let mut counters = world.counters;
            counters.time = world.now;
            counters.entries = world.checks.entry_count();
            counters.servers = world.site().map(|site| site.work()).unwrap_or_default();
            Ok((counters, world.trace))
        }
        Err(violation) => {
            let seed = options.seed;
            let trace_hash = world.trace.hash();
            let faults = world.faults.active_classes();
            let tail = world.trace.into_tail();
            Err(Box::new(Failure {
                seed,
                trace_hash,
                violation,
                faults,
                tail,
            }))
        }
    }
}

pub(super) fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(ToString::to_string);
    let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
    text.unwrap_or_default()
}

/// A condition to wait for.
type Level = fn(&World) -> bool;

impl World {
    fn run_phases(&mut self) -> Result<(), Violation> {
        self.schedule_first_events();
        let (min, max) = SAFETY_PHASE_RANGE;
        let safety = self.prng.between(min, max);
        self.run_until(
            safety
                + self
                    .servers
                    .as_ref()
                    .map_or(Duration::ZERO, |_| servers::EXTRA_FAULT_TIME),
        )?;
        self.heal();
        self.await_condition(LEADER_WITHIN, "no host leads", Self::has_leader)?;
        self.await_condition(REST_WITHIN, "no rest", Self::is_at_rest)?;
        let is_settled: Level =
            |world| world.pending_work_of_servers().is_none() && world.is_at_rest();
        self.await_condition(SETTLED_WITHIN, "virtual servers do not settle", is_settled)?;
        if self.faults.erases() {
            self.age_until_erasure()?;
        }
        self.counters.erased = self.checks.check_at_end(&self.hosts)?;
        Ok(())
    }

    /// Lets time pass until attacks must be erased. The cluster is used meanwhile, and then comes
    /// to rest again.
    fn age_until_erasure(&mut self) -> Result<(), Violation> {
        self.trace.line(self.now, format_args!("time passes"));
        for host in self.hosts.values_mut() {
            host.clock.set_offset(Skew::NO_OFFSET + CLOCK_LEAP);
        }
        self.schedule(Duration::ZERO, Event::Submission);
        self.is_calm = false;
        for id in self.members.clone() {
            self.schedule(Duration::ZERO, Event::Sense(id));
        }
        self.await_erasure()?;
        self.is_calm = true;
        self.queue
            .retain(|_, event| !matches!(event, Event::Submission | Event::Sense(_)));
        self.run_until(self.now + CLEANED_WITHIN)?;
        self.await_condition(REST_WITHIN, "no rest", Self::is_at_rest)
    }

    /// Waits for the erasure. A host that is off or joins meanwhile erases later, or never receives
    /// the erased data.
    fn await_erasure(&mut self) -> Result<(), Violation> {
        if self.faults.has_administrator() {
            self.let_join();
        }
        let offline_host = self.prng.pick(&self.members).copied();
        if let Some(id) =
            offline_host.filter(|id| self.faults.has_offline_host() && self.can_lose(*id))
        {
            self.offline_host = Some(id);
            self.crash(id, End::PowerCut, ERASED_WITHIN);
            self.await_condition(ERASED_WITHIN, "nothing is erased", Self::is_erased)?;
            self.offline_host = None;
            self.schedule(Duration::ZERO, Event::Restart(id));
        }
        self.await_condition(ERASED_WITHIN, "nothing is erased", Self::is_erased)
    }

    /// Whether every running host has erased old data and has allowed its log to begin after the
    /// second chapter that follows the erasure. The actual beginning of the log is not checked; the
    /// disks are searched for erased data instead.
    fn is_erased(&self) -> bool {
        self.living_hosts().all(|host| {
            let Some(node) = host.node() else {
                return false;
            };
            let model = node.model();
            let chapters = model.chapters();
            let erase_before = host.now(self.now).wall.before(ERASURE_AGE);
            let erased = chapters.erased_upto();
            let is_due = chapters.iter().any(|(chapter, record)| {
                record.cut_at < erase_before && erased.is_none_or(|(upto, _)| upto < chapter)
            });
            let since = self
                .checks
                .erased_at()
                .max(host.erases_since.unwrap_or_default());
            let removable_indexes = since..host.drive.retirable_below();
            let removable_chapters = chapters
                .iter()
                .filter(|(_, record)| removable_indexes.contains(&record.last))
                .count();
            // The two newest saved states are never rewritten.
            let saved = || node::state::headers(host.drive.disk_and_directory());
            let is_saved = || {
                saved()
                    .iter()
                    .filter(|state| self.checks.erased_at() <= state.last)
                    .count()
                    >= 2
            };
            !is_due && (erased.is_none() || (removable_chapters >= 2 && is_saved()))
        })
    }

    fn schedule_first_events(&mut self) {
        for id in self.members.clone() {
            let after = self.prng.log_uniform_up_to(Duration::from_secs(1));
            self.schedule(after, Event::Restart(id));
            self.schedule(after, Event::Sense(id));
        }
        self.schedule(Duration::ZERO, Event::Submission);
        self.schedule(Duration::ZERO, Event::Read);
        self.schedule(Duration::from_secs(1), Event::Fault);
        self.begin_to_administer();
        if let Some(site) = self.site() {
            site.enable_faults();
            self.queue.retain(|_, event| {
                !matches!(event, Event::Submission | Event::Read | Event::Sense(_))
            });
            self.schedule(Duration::ZERO, Event::Servers);
        }
    }

    fn run_until(&mut self, end: Duration) -> Result<(), Violation> {
        while self
            .queue
            .first_key_value()
            .is_some_and(|((at, _), _)| *at < end)
        {
            self.step()?;
        }
        self.now = end;
        Ok(())
    }

    fn await_condition(
        &mut self,
        within: Duration,
        failure_text: &str,
        condition: Level,
    ) -> Result<(), Violation> {
        let end = self.now + within;
        while !condition(self) {
            ensure(self.now < end, Checker::Liveness, || {
                format!(
                    "{failure_text} after {} s; {}",
                    within.as_secs(),
                    self.describe()
                )
            })?;
            self.run_until(self.now + CHECK_INTERVAL)?;
        }
        Ok(())
    }

    fn has_leader(&self) -> bool {
        self.nodes()
            .any(|node| node.consensus().role == Role::Leader)
    }

    fn is_at_rest(&self) -> bool {
        self.pending_work().next().is_none()
    }

    /// The conditions that are not met yet. At rest, every request is answered, every observation
    /// recorded, every provisional block decided, every end of a block recorded, and every host
    /// active and up to date, except for lost ones.
    fn pending_work(&self) -> impl Iterator<Item = &'static str> {
        let conditions: [(&str, Level); 6] = [
            ("wishes are open", |world| {
                world.workload.open_submissions() == 0
            }),
            ("observations are missing", |world| {
                world.checks.are_all_observations_logged(&world.hosts)
            }),
            ("chapters are worked on", Self::has_no_chapter_work),
            ("a lost host is not replaced", Self::are_lost_hosts_replaced),
            (
                "a removed host does not know it",
                Self::do_removed_hosts_know,
            ),
            ("a host is not settled", |world| {
                let is_settled =
                    |host: &Host| host.node().is_some_and(|node| world.is_settled(host, node));
                world.living_hosts().all(is_settled)
            }),
        ];
        conditions
            .into_iter()
            .filter(|(_, holds)| !holds(self))
            .map(|(what, _)| what)
    }

    /// All members that are neither lost nor meant to be off.
    pub(super) fn living_hosts(&self) -> impl Iterator<Item = &Host> {
        let members = self
            .members
            .iter()
            .filter(|id| Some(**id) != self.offline_host);
        members
            .filter_map(|id| self.hosts.get(id))
            .filter(|host| host.health != Health::Lost)
    }

    fn is_settled(&self, host: &Host, node: &Node) -> bool {
        self.unsettled(host, node).next().is_none()
    }

    /// The unfinished work of a host.
    fn unsettled(&self, host: &Host, node: &Node) -> impl Iterator<Item = &'static str> {
        let has_right_activity = |id: &HostId| {
            let is_lost = self
                .hosts
                .get(id)
                .is_some_and(|other| other.health == Health::Lost);
            node.model().host_is_active(*id) == Some(!is_lost)
        };
        // The log's time does not go back, even if a clock did.
        let wall = host.now(self.now).wall.max(node.model().last_accepted_at());
        let is_late = node
            .model()
            .next_expiry()
            .is_some_and(|expiry| expiry.after(EXPIRED_WITHIN) <= wall);
        let leads = node.consensus().role == Role::Leader;
        let conditions = [
            ("lags", node.applied().get() == self.checks.entry_count()),
            (
                "takes a host for inactive",
                self.members.iter().all(has_right_activity),
            ),
            ("has other voters", Quorum::of(node).has_expected_voters()),
            ("has not written that a block ended", !(leads && is_late)),
            (
                "blocks an address without a decision",
                host.stray_provisional_block().is_none(),
            ),
        ];
        conditions
            .into_iter()
            .filter(|(_, holds)| !holds)
            .map(|(what, _)| what)
    }

    fn describe(&self) -> String {
        let hosts = self.nodes().map(|node| {
            let status = node.consensus();
            let active: Vec<_> = self
                .members
                .iter()
                .map(|id| node.model().host_is_active(*id))
                .collect();
            let votes = Quorum::of(node);
            format!(
                "{} active {active:?}, {votes:?}",
                crate::check::status_line(&status, node.applied())
            )
        });
        let unsettled = self
            .living_hosts()
            .filter_map(|host| Some((host, host.node()?)));
        let unsettled = unsettled.flat_map(|(host, node)| {
            let id = host.id;
            let stray = host.stray_provisional_block();
            self.unsettled(host, node)
                .map(move |what| format!("host {id} {what} {stray:?}"))
        });
        let hosts: Vec<String> = unsettled.chain(hosts).collect();
        let open = self.workload.open_submissions();
        let missing = self.checks.describe_missing(&self.hosts);
        let pending_work: Vec<String> = self
            .pending_work()
            .map(str::to_owned)
            .chain(self.pending_work_of_servers())
            .collect();
        format!(
            "{pending_work:?}; {open} open wishes, observations {missing}, hosts: {}",
            hosts.join("; ")
        )
    }
}
