//! Makes test calls: on request, around an update, in a restore test, and after a failover.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::ports::TEST_ACCOUNT_PASSWORD;
use engine_protocol::{
    EchoAccount, EngineRequest, EngineResponse, Password, RunConfig, TestCallOrder,
};
use futures_util::future::join_all;
use log_format::event::{Problem, ProblemCode, TestCall, TestCallOccasion, TestCallSetting};
use log_format::ids::{ServerId, TaskId};
use projections::inventory::{Report, Task};
use projections::servers::plan::checks::nic_of;
use projections::servers::{TEST_CALL_RETRY, no_test_account_text};
use tokio::time::{sleep, timeout};

use super::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// The timeout of a call. A call ends by itself sooner, and another host does not wait longer for
/// the result.
const CALL_TIMEOUT: Duration = Duration::from_secs(29);
/// How many times a call that has worked before is tried, until it counts as failed. A PBX answers
/// its health check before it has loaded its dial plan.
const MAX_ATTEMPTS: u32 = 3;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(5);
const REPORT_RETRY_DELAY: Duration = Duration::from_secs(1);
/// How often the log is searched for calls that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// The most due calls that are made at once. The number is small, since a host is busy after a
/// failover.
const MAX_CONCURRENT_CALLS: usize = 4;

impl EngineHost {
    /// Calls the echo service of one of this host's servers. An error means that the call could not
    /// be made, and says nothing about the server.
    pub(super) async fn call_echo(&self, id: ServerId) -> Result<TestCall, Problem> {
        let (name, nic) = {
            let compute = &self.host.views().compute;
            let server = compute
                .inventory()
                .server(id)
                .filter(|server| server.place.host == self.local_host_id());
            server
                .and_then(|server| {
                    Some((
                        server.profile.name.clone(),
                        nic_of(compute.servers(), server)?,
                    ))
                })
                .ok_or_else(|| {
                    Problem::new(
                        ProblemCode::Invalid,
                        "the server has no address on this host",
                    )
                })?
        };
        let request = EngineRequest::TestCall(id, nic, self.test_call_order(id).await?);
        match timeout(CALL_TIMEOUT, self.client.execute(request)).await {
            Ok(Ok(EngineResponse::Called(call))) => Ok(self
                .host
                .views()
                .compute
                .servers()
                .judged_by_forwards(id, calls::rate_test_call(call))),
            Ok(Err(problem)) if problem.code == ProblemCode::Missing => Err(Problem::new(
                ProblemCode::Missing,
                no_test_account_text(&name),
            )),
            Ok(Err(problem)) => Err(problem),
            Ok(Ok(_)) | Err(_) => Err(Problem::new(
                ProblemCode::EnginesUnreachable,
                "the engine service does not answer in time",
            )),
        }
    }

    async fn test_call_order(&self, id: ServerId) -> Result<TestCallOrder, Problem> {
        let (port, setting) = {
            let compute = &self.host.views().compute;
            let server = compute
                .inventory()
                .server(id)
                .ok_or_else(|| Problem::new(ProblemCode::Invalid, "the server is deleted"))?;
            if let Some(reason) = compute.servers().why_no_test_call(server) {
                return Err(Problem::new(ProblemCode::Invalid, reason));
            }
            (
                compute.servers().test_call_port(server),
                compute.servers().test_calls(id).setting.clone(),
            )
        };
        let TestCallSetting::Account(configured) = setting else {
            return Ok(TestCallOrder {
                port,
                account: None,
            });
        };
        let opened = self
            .secrets
            .open(configured.password, TEST_ACCOUNT_PASSWORD.to_owned())
            .await;
        let password =
            opened.map_err(|error| Problem::new(ProblemCode::TargetUnreachable, error))?;
        let password = Password(String::from_utf8_lossy(&password).into_owned());
        let account = EchoAccount {
            name: configured.name,
            password,
            echo_number: configured.echo_number,
        };
        Ok(TestCallOrder {
            port,
            account: Some(account),
        })
    }

    /// Makes the test call of an update. The leader rolls the update back if its command has broken
    /// the call.
    pub(super) async fn call_for_update(&self, task: TaskId, occasion: TestCallOccasion) {
        let update = {
            let compute = &self.host.views().compute;
            compute
                .inventory()
                .task(task)
                .and_then(|task| Some((task.server()?, compute.servers().call_must_work(task))))
        };
        if let Some((server, must_work)) = update {
            self.call_and_report(server, occasion, Some(task), must_work)
                .await;
        }
    }

    async fn call_and_report(
        &self,
        server: ServerId,
        occasion: TestCallOccasion,
        task: Option<TaskId>,
        should_work: bool,
    ) {
        let mut last_call = None;
        for attempt in 1..=MAX_ATTEMPTS {
            let is_final = match self.call_echo(server).await {
                Ok(call) => last_call.insert(call).has_succeeded() || !should_work,
                Err(problem)
                    if matches!(problem.code, ProblemCode::Missing | ProblemCode::Invalid) =>
                {
                    true
                }
                Err(problem) => {
                    tracing::info!("vps" = %server, %problem, "cannot make a test call");
                    false
                }
            };
            if is_final || attempt == MAX_ATTEMPTS {
                break;
            }
            sleep(ATTEMPT_PAUSE).await;
        }
        if let Some(call) = last_call {
            self.report_test_call(Report::TestCall {
                server,
                occasion,
                task,
                call,
            })
            .await;
        }
    }

    /// Submits the report of a test call, and retries until the log has it. The report of the
    /// task's step must not arrive first.
    async fn report_test_call(&self, report: Report) {
        while self.submit_report(report.clone()).await.is_err() {
            sleep(REPORT_RETRY_DELAY).await;
        }
    }

    /// Adds the call to the test boot of a restore test, if the copy can have an account for it.
    pub(super) async fn add_test_call(&self, task: TaskId, definition: &mut RunConfig) {
        let server = {
            let compute = &self.host.views().compute;
            compute
                .inventory()
                .task(task)
                .filter(|task| compute.servers().may_call_copy(task))
                .and_then(Task::server)
        };
        if let Some(server) = server {
            definition.test_call = self.test_call_order(server).await.ok().map(Box::new);
        }
    }

    pub(super) async fn report_call_to_copy(&self, task: TaskId, call: TestCall) {
        let server = self
            .host
            .views()
            .compute
            .inventory()
            .task(task)
            .and_then(Task::server);
        if let Some(server) = server {
            let occasion = TestCallOccasion::RestoreTest;
            let call = calls::rate_test_call(call);
            self.report_test_call(Report::TestCall {
                server,
                occasion,
                task: Some(task),
                call,
            })
            .await;
        }
    }
}

/// Makes the calls that follow a failover, a rollback or a failed call.
pub(crate) struct TestCallTask {
    engines: Arc<EngineHost>,
    /// When each server was last called for each task, by the monotonic clock. The log cannot
    /// provide this: it records neither a call that could not be made, nor a retry that failed as
    /// before.
    last_called_at: BTreeMap<(ServerId, Option<TaskId>), Duration>,
}

impl TestCallTask {
    pub(crate) fn new(engines: &Arc<EngineHost>) -> Self {
        Self {
            engines: Arc::clone(engines),
            last_called_at: BTreeMap::new(),
        }
    }
}

impl BackgroundTask for TestCallTask {
    const NAME: &'static str = "test_calls";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let engines = &self.engines;
        let now = engines.host.clocks.now();
        self.last_called_at
            .retain(|_, at| now.monotonic.saturating_sub(*at) < TEST_CALL_RETRY);
        let mut calls = Vec::new();
        {
            let compute = &engines.host.views().compute;
            for server in compute
                .inventory()
                .servers()
                .filter(|server| server.place.host == engines.local_host_id())
            {
                let Some((occasion, task)) = compute.servers().due_test_call(server, now.wall)
                else {
                    continue;
                };
                if calls.len() < MAX_CONCURRENT_CALLS
                    && !self.last_called_at.contains_key(&(server.id, task))
                {
                    self.last_called_at.insert((server.id, task), now.monotonic);
                    let should_work =
                        task.is_some() && compute.servers().test_calls(server.id).has_worked;
                    calls.push(engines.call_and_report(server.id, occasion, task, should_work));
                }
            }
        }
        let pause = if calls.is_empty() {
            POLL_INTERVAL
        } else {
            Duration::ZERO
        };
        join_all(calls).await;
        BackgroundTaskOutcome::ok(Next::After(pause))
    }
}
