//! Test calls: what an update's call decides, when one is due, and what its account needs.

use projections::servers::TestCallCommand;

use crate::compute::tasks::updates::exited_with;
use crate::compute::*;

pub(in crate::compute) const WORKING_CALL: TestCall = TestCall {
    fault: None,
    status: None,
    setup_millis: Some(9),
    audio_port: Some(30_000),
    sent: 100,
    received: 100,
    echoed: 100,
    jitter_micros: 0,
    mos: Some(441),
};
pub(in crate::compute) const REFUSED_CALL: TestCall = TestCall {
    fault: Some(TestCallFault::CallRefused),
    status: Some(404),
    ..WORKING_CALL
};
const UNANSWERED_CALL: TestCall = TestCall {
    fault: Some(TestCallFault::RegistrationUnanswered),
    ..WORKING_CALL
};

pub(in crate::compute) fn account(name: &str, echo_number: &str) -> TestCallSetting {
    let password = Sealed {
        key: SecretId::new([9; 16]),
        bytes: Vec::new(),
    };
    TestCallSetting::Account(TestAccount {
        name: name.to_owned(),
        password,
        echo_number: echo_number.to_owned(),
    })
}

impl Cluster {
    pub(in crate::compute) fn record_manual_call(&mut self, call: TestCall) {
        self.grant(ComputeCommand::TestCall {
            server: self.pbx,
            command: TestCallCommand::Record(call),
        });
    }

    fn set_test_account(&self, setting: TestCallSetting) -> ComputeCommand {
        ComputeCommand::TestCall {
            server: self.pbx,
            command: TestCallCommand::Set(setting),
        }
    }

    /// A host reports a call for the newest task.
    fn report_call(
        &mut self,
        host: HostId,
        occasion: TestCallOccasion,
        call: TestCall,
    ) -> Vec<Event> {
        self.report(
            host,
            Report::TestCall {
                server: self.pbx,
                occasion,
                task: Some(self.task().id),
                call,
            },
        )
    }

    /// Runs an update until its server passes its check again.
    fn update_with_call(&mut self, before: Option<TestCall>) {
        self.begin_update(0);
        self.work_until(Some(Step::AwaitIdleAgain));
        if let Some(call) = before {
            assert_ne!(
                self.report_call(ONE, TestCallOccasion::BeforeUpdate, call),
                []
            );
        }
        self.report_step_result(Ok(Output::Done));
        self.report_step_result(exited_with(0));
    }

    /// Why the update is abandoned after this call, if it is.
    fn abandon_reason_after(&mut self, call: TestCall) -> Option<String> {
        assert_ne!(self.report_call(ONE, TestCallOccasion::Update, call), []);
        self.task().cause.map(|problem| problem.detail)
    }

    fn due_call(&self) -> Option<TestCallOccasion> {
        self.state()
            .servers()
            .due_test_call(self.server("pbx"), self.world.now)
            .map(|(occasion, _)| occasion)
    }
}

#[test]
fn a_failed_call_rolls_an_update_back_only_if_it_worked_just_before() {
    let spared = [
        (Some(WORKING_CALL), WORKING_CALL),
        (Some(REFUSED_CALL), REFUSED_CALL),
        (Some(REFUSED_CALL), WORKING_CALL),
        (None, REFUSED_CALL),
    ];
    for (before, after) in spared {
        let mut cluster = Cluster::new();
        cluster.record_manual_call(WORKING_CALL);
        cluster.update_with_call(before);
        assert_eq!(
            cluster.abandon_reason_after(after),
            None,
            "{before:?} {after:?}"
        );
    }
    let mut cluster = Cluster::new();
    cluster.update_with_call(Some(WORKING_CALL));
    assert_eq!(
        cluster.report_call(TWO, TestCallOccasion::Update, REFUSED_CALL),
        [],
        "only its host is heard"
    );
    cluster.record_manual_call(REFUSED_CALL);
    assert_eq!(
        cluster.task().step(),
        Some(Step::AwaitService),
        "a user's call decides nothing"
    );
    let expected_reason = "its test call worked before the command, and now the call to the echo was refused with 404";
    assert_eq!(
        cluster.abandon_reason_after(REFUSED_CALL).as_deref(),
        Some(expected_reason)
    );
    assert_eq!(
        cluster.report_call(ONE, TestCallOccasion::Update, REFUSED_CALL),
        [],
        "a report may come twice"
    );
    cluster.report_step_result(Ok(Output::Done));
    cluster.finish_rollback();
    cluster.report_in_service("pbx");
    cluster.world.advance_seconds(20);
    assert_eq!(cluster.due_call(), Some(TestCallOccasion::Rollback));
}

#[test]
fn the_call_of_an_earlier_update_or_of_another_account_proves_nothing() {
    let mut cluster = Cluster::new();
    cluster.update_with_call(Some(WORKING_CALL));
    cluster.report_step_result(Ok(Output::Done));
    cluster.start_due();
    cluster.update_with_call(None);
    assert_eq!(cluster.abandon_reason_after(REFUSED_CALL), None);

    let mut cluster = Cluster::new();
    cluster.update_with_call(Some(WORKING_CALL));
    cluster.grant(cluster.set_test_account(account("199", "600")));
    assert_eq!(cluster.abandon_reason_after(REFUSED_CALL), None);
}

#[test]
fn a_failover_gets_one_call_once_its_server_serves() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.observe("pbx", Condition::Running(None));
    assert_eq!(cluster.due_call(), None);
    cluster.fail_over();
    cluster.observe("pbx", Condition::Running(None));
    cluster.world.advance_seconds(20);
    assert_eq!(cluster.due_call(), None, "it has not answered yet");
    cluster.report_in_service("pbx");
    assert_eq!(cluster.due_call(), Some(TestCallOccasion::Failover));
    cluster.report_call(TWO, TestCallOccasion::Failover, WORKING_CALL);
    assert_eq!(cluster.due_call(), None);
}

#[test]
fn a_failure_is_tried_again_unless_it_is_a_wrong_password_or_a_pbx_that_drops_strangers() {
    let mut cluster = Cluster::new();
    cluster.observe("pbx", Condition::Running(None));
    let mut after = |call| {
        cluster.record_manual_call(call);
        assert_eq!(cluster.due_call(), None);
        cluster.world.advance_seconds(16 * 60);
        (
            cluster
                .state()
                .servers()
                .test_calls(cluster.pbx)
                .failure()
                .is_some(),
            cluster.due_call().is_some(),
        )
    };
    assert_eq!(after(UNANSWERED_CALL), (false, false));
    assert_eq!(
        after(TestCall {
            fault: Some(TestCallFault::RegistrationRefused),
            ..WORKING_CALL
        }),
        (true, false)
    );
    assert_eq!(after(WORKING_CALL), (false, false));
    assert_eq!(after(UNANSWERED_CALL), (true, true));
    assert_eq!(
        cluster.report_call(ONE, TestCallOccasion::Retry, UNANSWERED_CALL),
        []
    );
    assert_ne!(
        cluster.report_call(ONE, TestCallOccasion::Retry, WORKING_CALL),
        []
    );
}

#[test]
fn audio_must_use_a_forwarded_port_if_any_are_forwarded_for_it() {
    let mut cluster = Cluster::new();
    cluster.forward_pbx(None);
    let fault = |cluster: &Cluster, port| {
        cluster
            .state()
            .servers()
            .judged_by_forwards(
                cluster.pbx,
                TestCall {
                    audio_port: Some(port),
                    ..WORKING_CALL
                },
            )
            .fault
    };
    assert_eq!(fault(&cluster, 30_000), None);
    cluster.grant(crate::compute::networks::routing::forward(
        cluster.pbx,
        (10_000, 10_199),
        10_000,
        Some(crate::compute::networks::routing::PUBLIC),
    ));
    assert_eq!(
        [fault(&cluster, 10_198), fault(&cluster, 30_000)],
        [None, Some(TestCallFault::PortNotForwarded)]
    );
}

#[test]
fn an_account_is_checked_and_its_key_lasts_as_long_as_it() {
    let mut cluster = Cluster::new();
    for (name, number, expected_text) in [
        ("199\r\nRoute: x", "600", "is not an account"),
        ("199@a@b", "600", "is not an account"),
        ("199", "600@carrier", "is not a number"),
        ("199", "112", "is an emergency number"),
    ] {
        let refusal = cluster
            .try_command(cluster.set_test_account(account(name, number)))
            .unwrap_err();
        assert!(refusal.to_string().contains(expected_text), "{refusal}");
    }
    let has_key = |cluster: &Cluster| {
        cluster
            .state()
            .secret_keys()
            .contains(&SecretId::new([9; 16]))
    };
    cluster.grant(cluster.set_test_account(account("199@pbx.example.com", "*43")));
    assert!(has_key(&cluster));
    cluster.grant(cluster.set_test_account(TestCallSetting::Off));
    assert!(
        !has_key(&cluster)
            && cluster
                .state()
                .servers()
                .why_no_test_call(cluster.server("pbx"))
                .is_some()
    );
}
