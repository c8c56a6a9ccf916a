//! Test calls: their account, when one is due, and what follows from a failure.

use std::time::Duration;

use log_format::event::{
    DEFAULT_SIP_PORT, EngineKind, Event, Feature, Forward, HealthCheckSetting, Privilege, Problem,
    ProblemCode, Protocol, Step, TaskKind, TaskOutcome, TestAccount, TestCall, TestCallFault,
    TestCallMade, TestCallOccasion, TestCallSet, TestCallSetting,
};
use log_format::ids::{ServerId, TaskId};
use log_format::time::Timestamp;

use super::command::TestCallCommand;
use super::{Fold, Rules, Servers};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, RecordedTestCall, Server, ServerPhase, Task, TestCalls};

/// The delay between a failover or rollback and the test call, so that booting servers come first.
const SETTLING_TIME: Duration = Duration::from_secs(15);

/// The delay before a failed call is retried, so that its alert ends by itself.
pub const TEST_CALL_RETRY: Duration = Duration::from_secs(15 * 60);

/// Unattended test calls must never go to these numbers.
const EMERGENCY_NUMBERS: [&str; 5] = ["000", "110", "112", "911", "999"];

static NO_CALLS: TestCalls = TestCalls {
    setting: TestCallSetting::Template,
    set_at: Timestamp::ZERO,
    last: None,
    last_of_copy: None,
    has_worked: false,
    worked_before: None,
};

impl<'a> Servers<'a> {
    /// What the log knows of a server's test calls.
    pub fn test_calls(self, server: ServerId) -> &'a TestCalls {
        self.inventory()
            .service_facts(server)
            .map_or(&NO_CALLS, |facts| &facts.test_calls)
    }

    /// Why a server can get no test call, with the remedy. Only its host knows whether a container
    /// has the account of the templates.
    pub fn why_no_test_call(self, server: &Server) -> Option<RefusalText> {
        let name = &server.profile.name;
        let setting = &self.test_calls(server.id).setting;
        if !self.inventory().has(Feature::TestCalls) {
            Some("test calls begin once all hosts are upgraded".into())
        } else if *setting == TestCallSetting::Off {
            Some(RefusalText::advised(
                format!("the test calls of {name} are off"),
                "`--template` or `--account` switches them on",
            ))
        } else if server.profile.addresses().next().is_none() {
            Some(format!("{name} has no address that a phone could call").into())
        } else if *setting == TestCallSetting::Template && server.profile.engine != EngineKind::Lxc
        {
            Some(no_test_account_text(name))
        } else {
            None
        }
    }

    /// The port to which a server's test calls go.
    pub fn test_call_port(self, server: &Server) -> u16 {
        if let Some(HealthCheckSetting::Sip(port)) = self.inventory().required_check(server) {
            return port;
        }
        self.inventory()
            .sip_port(server.id)
            .unwrap_or(DEFAULT_SIP_PORT)
    }

    /// Whether the copy in a restore test can have the account. An older one may lack it.
    pub fn may_call_copy(self, task: &Task) -> bool {
        self.inventory().point_booted_by(task).is_some_and(|point| {
            let calls = self.test_calls(point.server);
            calls.setting == TestCallSetting::Template || calls.set_at < point.taken_at
        })
    }

    /// Whether the call has worked before the command of this update, and so must work after it.
    pub fn call_must_work(self, task: &Task) -> bool {
        #[cfg(bug = "failed_call_rolls_back")]
        if log_format::planted::is_on("failed_call_rolls_back") {
            return true;
        }
        task.server()
            .is_some_and(|server| self.test_calls(server).worked_before == Some(task.id))
    }

    /// Marks a call as failed if the forwards would not let an outside phone's audio through. The
    /// host's own test packets bypass the forwards.
    pub fn judged_by_forwards(self, id: ServerId, call: TestCall) -> TestCall {
        if !call.has_succeeded() {
            return call;
        }
        let Some(port) = call.audio_port else {
            return call;
        };
        let server_forwards = self
            .inventory()
            .forwards()
            .filter(|(server, _)| server.id == id)
            .flat_map(|(_, forwards)| &forwards.outside.forwards);
        let over_udp =
            Vec::from_iter(server_forwards.filter(|forward| forward.protocol == Protocol::Udp));
        let covers_port =
            |forward: &Forward, port| (forward.ports.first..=forward.ports.last).contains(&port);
        let is_for_audio = |forward: &Forward| {
            forward.ports.first < forward.ports.last && !covers_port(forward, DEFAULT_SIP_PORT)
        };
        let is_missed = over_udp.iter().any(|forward| is_for_audio(forward))
            && !over_udp.iter().any(|forward| covers_port(forward, port));
        TestCall {
            fault: is_missed.then_some(TestCallFault::PortNotForwarded),
            ..call
        }
    }

    /// A recently ended failover or rollback that no test call has followed yet.
    pub fn task_without_test_call(self, server: &Server, now: Timestamp) -> Option<&'a Task> {
        let last_call = self.test_calls(server.id).last.map(|last| last.at);
        self.recent_tasks(now)
            .filter(|task| task.server() == Some(server.id))
            .find(|task| {
                let Some((ended_at, TaskOutcome::Completed)) = task.end else {
                    return false;
                };
                let has_replaced = matches!(
                    task.work,
                    TaskKind::Takeover { .. } | TaskKind::Rollback { .. }
                );
                last_call < Some(ended_at) && (has_replaced || self.inventory().is_failover(task))
            })
    }

    /// The automatic test call that is due for a server now, and the task that causes it.
    pub fn due_test_call(
        self,
        server: &Server,
        now: Timestamp,
    ) -> Option<(TestCallOccasion, Option<TaskId>)> {
        let is_in_service = self.inventory().state_of(server) == ServerPhase::Running
            && self.outages().open_of(server.id).is_none();
        if !is_in_service
            || self.inventory().is_in_update(server.id)
            || self.why_no_test_call(server).is_some()
        {
            return None;
        }
        if let Some(task) = self.task_without_test_call(server, now) {
            let is_rollback = matches!(task.work, TaskKind::Rollback { .. });
            let occasion = if is_rollback {
                TestCallOccasion::Rollback
            } else {
                TestCallOccasion::Failover
            };
            let has_settled = task
                .end
                .as_ref()
                .is_some_and(|(at, _)| now.since(*at) >= SETTLING_TIME);
            return has_settled.then_some((occasion, Some(task.id)));
        }
        let calls = self.test_calls(server.id);
        let failed = calls
            .last
            .filter(|last| calls.needs_attention(&last.call))?;
        // A wrong password stays wrong, and fail2ban would ban the addresses of the health check.
        let is_harmless = failed.call.fault != Some(TestCallFault::RegistrationRefused);
        (is_harmless && now.since(failed.at) >= TEST_CALL_RETRY)
            .then_some((TestCallOccasion::Retry, None))
    }

    /// Whether the last test call is superseded by an update, an outage or an imminent call.
    pub(crate) fn is_test_call_superseded(self, server: &Server, now: Timestamp) -> bool {
        self.inventory().is_in_update(server.id)
            || self.outages().open_of(server.id).is_some()
            || self.task_without_test_call(server, now).is_some()
    }
}

impl Fold<'_> {
    /// Applies a new account for test calls. Calls with the former account say nothing about it, so
    /// they are forgotten.
    pub(crate) fn apply_test_call_set(&mut self, set: &TestCallSet, at: Timestamp) {
        self.inventory_mut()
            .service_facts_mut(set.subject.id)
            .test_calls = TestCalls {
            setting: set.setting.clone(),
            set_at: at,
            ..TestCalls::default()
        };
    }

    pub(crate) fn apply_test_call_made(&mut self, made: &TestCallMade, at: Timestamp) {
        let calls = &mut self
            .inventory_mut()
            .service_facts_mut(made.subject.id)
            .test_calls;
        let recorded = Some(RecordedTestCall {
            at,
            occasion: made.occasion,
            call: made.call,
        });
        if made.occasion == TestCallOccasion::RestoreTest {
            calls.last_of_copy = recorded;
            return;
        }
        calls.last = recorded;
        calls.has_worked |= made.call.has_succeeded();
        if made.occasion == TestCallOccasion::BeforeUpdate {
            calls.worked_before = if made.call.has_succeeded() {
                made.task
            } else {
                None
            };
        }
    }
}

/// The message for a user about a server without an account for test calls.
pub fn no_test_account_text(name: &str) -> RefusalText {
    RefusalText::advised(
        format!("{name} has no account for test calls"),
        format!(
            "give it one with `palisade server test-call {name} --account 199 --echo 600 \
             --password-stdin`"
        ),
    )
}

impl Rules<'_> {
    pub(crate) fn decide_test_call(self, id: ServerId, command: TestCallCommand) -> Decided {
        let server = self.base.server(id, Privilege::ServerEdit)?;
        let subject = server.subject();
        match command {
            TestCallCommand::Set(setting) if setting == self.servers().test_calls(id).setting => {
                Ok(Vec::new())
            }
            TestCallCommand::Set(setting) => {
                if let TestCallSetting::Account(account) = &setting {
                    check_test_account(&account.name, &account.echo_number)?;
                }
                Ok(vec![TestCallSet { subject, setting }.into()])
            }
            TestCallCommand::Record(call) => {
                let occasion = TestCallOccasion::Request;
                Ok(vec![
                    TestCallMade {
                        subject,
                        occasion,
                        task: None,
                        call,
                    }
                    .into(),
                ])
            }
        }
    }

    /// Records an automatic test call. If an update has broken the call, that update is ended.
    pub(crate) fn record_test_call(
        self,
        id: ServerId,
        occasion: TestCallOccasion,
        task_id: Option<TaskId>,
        call: TestCall,
    ) -> Option<Vec<Event>> {
        let server = self
            .inventory()
            .server(id)
            .filter(|server| self.servers().why_no_test_call(server).is_none())?;
        let task = task_id
            .and_then(|task_id| self.inventory().task(task_id))
            .filter(|task| task.server() == Some(id));
        let is_at = |step| task.is_some_and(|task| task.step() == Some(step));
        let is_current = match occasion {
            TestCallOccasion::Request => false,
            TestCallOccasion::BeforeUpdate => is_at(Step::AwaitIdleAgain),
            TestCallOccasion::Update => is_at(Step::AwaitService),
            TestCallOccasion::RestoreTest => is_at(Step::Try),
            TestCallOccasion::Failover | TestCallOccasion::Rollback => task.is_some(),
            // A failure that lasts for weeks must not fill the log.
            TestCallOccasion::Retry => self
                .servers()
                .test_calls(id)
                .last
                .is_some_and(|last| last.call.fault != call.fault),
        };
        let caller = match task {
            Some(task) if occasion == TestCallOccasion::RestoreTest => task.host(),
            Some(_) | None => server.place.host,
        };
        if !is_current || caller != self.base.origin {
            return None;
        }
        let mut events = vec![
            TestCallMade {
                subject: server.subject(),
                occasion,
                task: task_id,
                call,
            }
            .into(),
        ];
        let is_broken = occasion == TestCallOccasion::Update && !call.has_succeeded();
        if let Some(update) = task.filter(|task| is_broken && self.servers().call_must_work(task)) {
            let detail = format!("its test call worked before the command, and now {call}");
            events.extend(
                self.copy_rules()
                    .abandon_update(update, Problem::new(ProblemCode::EngineFailed, detail)),
            );
        }
        Some(events)
    }
}

/// Refuses an account or an echo number with which no test call may be made.
pub fn check_test_account(name: &str, echo_number: &str) -> Result<(), Refused> {
    if !TestAccount::is_valid_name(name) {
        return Err(Refused::invalid(
            "account",
            name,
            "is not an account, such as 199 or 199@example.com",
        ));
    }
    if !TestAccount::is_valid_number(echo_number) {
        return Err(Refused::invalid(
            "echo_number",
            echo_number,
            "is not a number, such as 600 or *43",
        ));
    }
    if EMERGENCY_NUMBERS.contains(&echo_number) {
        let advice = "is an emergency number; name the number of an echo, such as 600";
        return Err(Refused::invalid("echo_number", echo_number, advice));
    }
    Ok(())
}
