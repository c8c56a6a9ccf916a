//! The order in which a host's process renews leases, reports its terms and starts servers.

use std::time::Duration;

use FailoverMode::{Automatic, Manual};
use engine_protocol::{EngineRequest, EngineResponse, LeaseGrant, Running};
use projections::failover::plan::effects::Effect;
use projections::failover::plan::leases::HostContext;
use projections::tasks::plan::reconciler::Reconciler;

use crate::compute::*;

/// A host's process. The test carries out its effects.
struct Process {
    host: HostId,
    reconciler: Reconciler,
    now: Duration,
    lease_seconds: u32,
    /// What the reconciler has asked for, and the test has not taken yet.
    effects: Vec<Effect>,
}

impl Process {
    fn start(host: HostId) -> Self {
        let now = Duration::from_secs(1_000);
        let effects = Vec::new();
        Self {
            host,
            reconciler: Reconciler::new(host, now),
            now,
            lease_seconds: 20,
            effects,
        }
    }

    /// A process of the first host that has replaced the terms which it found.
    fn settled(cluster: &mut Cluster) -> Self {
        let mut process = Self::start(ONE);
        for _ in 0..3 {
            drop(process.renew_and_report(cluster));
        }
        process
    }

    fn host_context<'a>(&self, cluster: &'a Cluster) -> HostContext<'a> {
        HostContext {
            failover: cluster.state().failover(),
            lease_seconds: self.lease_seconds,
            now: self.now,
        }
    }

    fn take<T>(&mut self, pick: impl Fn(&Effect) -> Option<T>) -> Vec<T> {
        let taken = self.effects.iter().filter_map(&pick).collect();
        self.effects.retain(|effect| pick(effect).is_none());
        taken
    }

    fn advance(&mut self, cluster: &Cluster, seconds: u64) {
        self.now += Duration::from_secs(seconds);
        self.reconciler
            .advance(self.host_context(cluster), &mut self.effects);
    }

    /// Reports to the reconciler that no server runs.
    fn find_none_running(&mut self, cluster: &Cluster) {
        self.reconciler
            .on_observed(self.host_context(cluster), Some(&[]), &mut self.effects);
    }

    /// Answers the request for a majority, if there is one. No standby promises anything.
    fn confirm(&mut self, cluster: &Cluster, has_majority: bool) {
        for () in self.take(|effect| (*effect == Effect::Confirm).then_some(())) {
            self.reconciler.leases.on_confirmation(
                self.host_context(cluster),
                has_majority,
                &mut self.effects,
            );
        }
        for () in self.take(|effect| matches!(effect, Effect::AskStandbys(..)).then_some(())) {
            self.reconciler.leases.on_promises(
                self.host_context(cluster),
                &Default::default(),
                &mut self.effects,
            );
        }
    }

    fn take_lease(&mut self) -> Option<EngineRequest> {
        let mut sent = self.take(|effect| {
            if let Effect::Lease(sent) = effect {
                Some(sent.clone())
            } else {
                None
            }
        });
        assert!(sent.len() <= 1, "{sent:?}");
        sent.pop()
    }

    /// Lets the engine service apply the grant, if there is one.
    fn apply_grant(&mut self, cluster: &Cluster) -> Option<LeaseGrant> {
        let EngineRequest::LeaseFrom(grant) = self.take_lease()? else {
            panic!()
        };
        let answer = Ok(EngineResponse::Leased { unplugs: true });
        self.reconciler.leases.on_grant_answer(
            self.host_context(cluster),
            answer,
            &mut self.effects,
        );
        Some(grant)
    }

    fn take_reports(&mut self) -> Vec<Report> {
        self.take(|effect| {
            if let Effect::Report(report) = effect {
                Some(report.clone())
            } else {
                None
            }
        })
    }

    fn submit_reports(&mut self, cluster: &mut Cluster) {
        for report in self.take_reports() {
            cluster.report(self.host, report);
        }
    }

    /// A renewal whose reports have not reached the log yet.
    fn renew(&mut self, cluster: &Cluster, has_majority: bool) -> Option<LeaseGrant> {
        self.advance(cluster, 2);
        self.confirm(cluster, has_majority);
        self.apply_grant(cluster)
    }

    fn renew_and_report(&mut self, cluster: &mut Cluster) -> Option<LeaseGrant> {
        let grant = self.renew(cluster, true);
        self.submit_reports(cluster);
        grant
    }

    /// The actions that begin now.
    fn started_actions(&mut self, cluster: &Cluster) -> Vec<Action> {
        self.advance(cluster, 0);
        self.take(|effect| {
            if let Effect::Run(planned) = effect {
                Some(planned.action.clone())
            } else {
                None
            }
        })
    }

    fn seconds_left(&self, grant: &LeaseGrant) -> u64 {
        Duration::from_millis(grant.until_millis)
            .saturating_sub(self.now)
            .as_secs()
    }
}

impl Cluster {
    /// The first lease grant that a new process of this host makes.
    pub(in crate::compute) fn first_grant(&self, host: HostId) -> LeaseGrant {
        Process::start(host).renew(self, true).unwrap()
    }
}

#[test]
fn a_lease_counts_from_the_request_for_a_majority_and_grants_go_one_at_a_time() {
    let mut cluster = Cluster::protected(Automatic);
    let mut process = Process::settled(&mut cluster);
    process.advance(&cluster, 2);
    process.advance(&cluster, 7);
    process.confirm(&cluster, true);
    process.advance(&cluster, 3);
    assert!(!process.effects.contains(&Effect::Confirm));
    let grant = process.apply_grant(&cluster).unwrap();
    assert_eq!(
        (process.seconds_left(&grant), grant.renewed),
        (20 - 7 - 3, vec![(cluster.pbx, 60)])
    );
    assert_eq!(process.renew(&cluster, false), None);
}

#[test]
fn a_replicated_server_starts_only_after_a_renewal() {
    let mut cluster = Cluster::protected(Automatic);
    let mut process = Process::settled(&mut cluster);
    process.find_none_running(&cluster);
    for _ in 0..30 {
        process.renew(&cluster, false);
        assert_eq!(process.started_actions(&cluster), []);
        process.now += Duration::from_secs(2);
        process.find_none_running(&cluster);
    }
    process.advance(&cluster, 2);
    process.confirm(&cluster, true);
    assert_eq!(
        process.started_actions(&cluster),
        [],
        "the engine service has no lease yet"
    );
    process.apply_grant(&cluster);
    assert!(matches!(
        process.started_actions(&cluster)[..],
        [Action::StartLeased(_)]
    ));
}

#[test]
fn a_start_is_given_up_if_a_takeover_began_before_its_renewal() {
    let mut cluster = Cluster::protected(Automatic);
    let mut process = Process::settled(&mut cluster);
    process.find_none_running(&cluster);
    process.advance(&cluster, 2);
    cluster.take_over(false);
    process.confirm(&cluster, true);
    assert_eq!(process.apply_grant(&cluster).unwrap().renewed, []);
    assert_eq!(process.started_actions(&cluster), []);
}

#[test]
fn the_first_transfer_of_a_server_follows_its_first_lease() {
    let mut cluster = Cluster::new();
    let mut process = Process::settled(&mut cluster);
    cluster.grant(ComputeCommand::add_schedule(geo_schedule(2)));
    cluster.grant(ComputeCommand::Run("geo".to_owned()));
    cluster.run_due_work();
    cluster.work_until(Some(Step::Send));
    process.now += Duration::from_secs(1);
    process.find_none_running(&cluster);
    assert_eq!(process.started_actions(&cluster), []);
    assert_eq!(
        process.renew_and_report(&mut cluster).unwrap().renewed,
        [(cluster.pbx, 60)]
    );
    assert!(matches!(
        process.started_actions(&cluster)[0],
        Action::Transfer(_)
    ));
}

#[test]
fn a_copy_needs_no_new_list_of_running_servers() {
    let mut cluster = Cluster::protected(Automatic);
    let mut process = Process::settled(&mut cluster);
    let server = cluster.pbx;
    let generation = cluster.server("pbx").generation;
    let mac = cluster
        .server("pbx")
        .profile
        .nics
        .first()
        .map(|nic| nic.mac);
    cluster.report(
        ONE,
        Report::Condition {
            server,
            generation,
            condition: Condition::Running(mac),
        },
    );
    let running = [Running {
        server,
        mac,
        is_impaired: false,
    }];
    for _ in 0..2 {
        process.effects.clear();
        process.reconciler.on_observed(
            process.host_context(&cluster),
            Some(&running),
            &mut process.effects,
        );
        process.advance(&cluster, 0);
    }
    cluster.grant(ComputeCommand::Run("geo".to_owned()));
    cluster.run_due_work();
    assert!(matches!(
        process.started_actions(&cluster)[..],
        [Action::Probed(..)]
    ));
    assert!(!process.effects.contains(&Effect::Observe));
    cluster.work_until(None);

    cluster.take_over(false);
    cluster.work_until(Some(Step::Stop));
    assert!(matches!(
        process.started_actions(&cluster)[..],
        [Action::Request(EngineRequest::Stop(..), _)]
    ));
    cluster.work_until(None);
    assert_eq!(process.started_actions(&cluster), []);
    assert!(
        process.effects.contains(&Effect::Observe),
        "a stop outdates the list"
    );
}

#[test]
fn a_host_without_replicated_servers_stops_asking_for_a_majority() {
    let mut cluster = Cluster::new();
    let mut process = Process::settled(&mut cluster);
    assert_eq!(process.renew_and_report(&mut cluster), None);
    cluster.replicate();
    assert_eq!(
        process
            .renew_and_report(&mut cluster)
            .unwrap()
            .renewed
            .len(),
        1
    );
}

#[test]
fn a_new_process_starts_no_server_before_it_has_replaced_the_terms_that_it_found() {
    for absence in [None, Some(LeaseAbsence::ShutDown)] {
        let mut cluster = Cluster::protected(Automatic);
        let mut process = Process::start(ONE);
        cluster.log_lease_policy(ONE, absence);
        let found = cluster.state().inventory().leases_of(ONE);
        process.find_none_running(&cluster);
        for _ in 0..3 {
            assert_eq!(process.renew(&cluster, true).is_some(), absence.is_none());
            assert_eq!(process.started_actions(&cluster), []);
        }
        process.submit_reports(&mut cluster);
        let late = LeasePolicy {
            absence: Some(LeaseAbsence::ShutDown),
            ..found.policy
        };
        assert_eq!(
            cluster.report(
                ONE,
                Report::LeasePolicy {
                    replaces_since: found.since,
                    policy: late
                }
            ),
            []
        );
        process.renew_and_report(&mut cluster);
        assert!(
            matches!(
                process.started_actions(&cluster)[..],
                [Action::StartLeased(_)]
            ),
            "{absence:?}"
        );
        assert!(!cluster.state().inventory().is_away(ONE));
    }
}

#[test]
fn a_host_promises_to_unplug_only_after_its_engine_service_has_said_so() {
    let mut cluster = Cluster::new();
    let mut process = Process::start(ONE);
    process.renew_and_report(&mut cluster);
    process.advance(&cluster, 2);
    process.confirm(&cluster, true);
    process.submit_reports(&mut cluster);
    assert!(!cluster.state().inventory().leases_of(ONE).policy.unplugs);
    process.apply_grant(&cluster);
    process.submit_reports(&mut cluster);
    assert_eq!(
        cluster.state().inventory().leases_of(ONE).policy,
        LeasePolicy {
            seconds: 20,
            unplugs: true,
            absence: None
        }
    );
}

#[test]
fn a_longer_lease_is_logged_before_it_is_used_and_a_shorter_one_afterwards() {
    let mut cluster = Cluster::protected(Automatic);
    let mut process = Process::settled(&mut cluster);
    let wait_seconds = |cluster: &Cluster| {
        cluster
            .state()
            .failover()
            .wait_after_renewal(cluster.server("pbx"))
            .as_secs()
    };
    for (seconds, granted, wait) in [(40, 20, 42), (40, 40, 42), (10, 10, 42), (10, 10, 12)] {
        process.lease_seconds = seconds;
        cluster.report(
            ONE,
            Report::Capabilities {
                capabilities: Some(capabilities()),
                lease_seconds: seconds,
            },
        );
        assert_eq!(wait_seconds(&cluster), wait);
        let grant = process.renew_and_report(&mut cluster).unwrap();
        assert_eq!(process.seconds_left(&grant), granted);
    }
}

#[test]
fn a_process_that_stops_takes_the_long_lease_only_once_the_log_knows_of_it() {
    let mut cluster = Cluster::protected(Automatic);
    let mut process = Process::settled(&mut cluster);
    process.reconciler.leave(LeaseAbsence::Stopped(3_600));
    for _ in 0..2 {
        let grant = process.renew(&cluster, true).unwrap();
        assert_eq!(
            (
                process.seconds_left(&grant),
                process.reconciler.leases.has_left()
            ),
            (20, false)
        );
    }
    process.submit_reports(&mut cluster);
    let grant = process.renew(&cluster, false).unwrap();
    assert_eq!(
        process.seconds_left(&grant),
        3_600 - 4,
        "it counts from before the first report"
    );
    assert!(process.reconciler.leases.has_left() && cluster.state().inventory().is_away(ONE));
}

#[test]
fn a_long_lease_that_the_engine_service_has_missed_is_sent_again() {
    for (failures, is_granted) in [(1, true), (19, true), (20, false)] {
        let mut cluster = Cluster::protected(Automatic);
        let mut process = Process::settled(&mut cluster);
        process.reconciler.leave(LeaseAbsence::Stopped(3_600));
        process.renew_and_report(&mut cluster);
        for _ in 0..failures {
            process.advance(&cluster, 1);
            process.take_lease().unwrap();
            let context = process.host_context(&cluster);
            let problem = Problem::new(ProblemCode::EnginesUnreachable, "down");
            process
                .reconciler
                .leases
                .on_grant_answer(context, Err(problem), &mut process.effects);
            process.advance(&cluster, 0);
            assert_eq!(process.take_lease(), None, "it pauses");
        }
        let remaining_seconds = process
            .renew(&cluster, false)
            .map(|grant| process.seconds_left(&grant));
        assert_eq!(
            remaining_seconds,
            is_granted.then_some(3_600 - failures - 2),
            "its end stays"
        );
        let leases = &process.reconciler.leases;
        assert_eq!(
            (leases.has_left(), leases.has_long_lease()),
            (true, is_granted)
        );
    }
}

#[test]
fn a_process_that_stops_without_a_majority_gets_no_long_lease() {
    let mut cluster = Cluster::protected(Automatic);
    let mut process = Process::settled(&mut cluster);
    process.reconciler.leave(LeaseAbsence::Stopped(3_600));
    assert_eq!(
        [(); 3].map(|()| process.renew(&cluster, false)),
        [None, None, None]
    );
    assert!(process.reconciler.leases.has_left());
}

#[test]
fn a_host_revokes_the_long_lease_of_a_takeover_before_it_reports_that_it_is_back() {
    let mut cluster = Cluster::protected(Automatic);
    let mut process = Process::start(ONE);
    cluster.log_lease_policy(ONE, Some(LeaseAbsence::Stopped(3_600)));
    cluster.take_over(false);
    assert_eq!(
        process.renew_and_report(&mut cluster).unwrap().revoked,
        [cluster.pbx]
    );
    assert!(cluster.state().inventory().is_away(ONE));
    process.renew_and_report(&mut cluster);
    assert!(!cluster.state().inventory().is_away(ONE));
}

#[test]
fn a_server_that_was_taken_over_gets_its_grace_period_only_once_it_is_unplugged() {
    for (has_majority, grace) in [(true, 60), (false, 0)] {
        let mut cluster = Cluster::protected(FailoverMode::Automatic);
        let mut process = Process::settled(&mut cluster);
        cluster.fail_over();
        process.find_none_running(&cluster);
        let revoked = process
            .renew(&cluster, has_majority)
            .map(|grant| grant.revoked);
        assert_eq!(revoked, has_majority.then(|| vec![cluster.pbx]));
        let [Action::Both(EngineRequest::Stop(_, actual_grace), _)] =
            process.started_actions(&cluster)[..]
        else {
            panic!()
        };
        assert_eq!(actual_grace, grace);
    }
}

#[test]
fn a_lease_is_released_only_once_the_log_has_its_waiver() {
    let mut cluster = Cluster::protected(Automatic);
    let mut process = Process::settled(&mut cluster);
    cluster.grant(replication(geo_schedule(2), false, Manual, None));
    assert_eq!(process.renew(&cluster, true).unwrap().released, []);
    assert_eq!(process.renew(&cluster, false), None);
    process.submit_reports(&mut cluster);
    assert_eq!(
        process.renew(&cluster, false).unwrap().released,
        [cluster.pbx],
        "that needs no majority"
    );
}

#[test]
fn a_waiver_ends_after_a_renewal_and_is_never_used_again() {
    let mut cluster = Cluster::protected(Automatic);
    let mut process = Process::settled(&mut cluster);
    cluster.silence_host(TWO);
    process.renew_and_report(&mut cluster);
    assert_eq!(
        process.renew_and_report(&mut cluster).unwrap().released,
        [cluster.pbx]
    );

    cluster.revive(TWO);
    process.advance(&cluster, 2);
    process.confirm(&cluster, true);
    assert_eq!(process.take_reports(), []);
    assert_eq!(process.apply_grant(&cluster).unwrap().renewed.len(), 1);
    let [late @ Report::Leased(_)] = &process.take_reports()[..] else {
        panic!()
    };

    cluster.silence_host(TWO);
    assert_eq!(process.renew_and_report(&mut cluster).unwrap().released, []);
    assert_eq!(
        process.renew_and_report(&mut cluster).unwrap().released,
        [cluster.pbx]
    );
    assert_eq!(cluster.report(ONE, late.clone()), []);
    assert_eq!(
        cluster.first_grant(ONE).released,
        [],
        "a new process asks for its own waiver"
    );
}
