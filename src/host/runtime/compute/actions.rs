//! Carries out one planned action: a step of a task, a start or a stop, or the removal of a
//! leftover.

use std::net::IpAddr;
use std::time::Duration;

use api::ports::{CEPH_KEY, GUEST_SETUP, ROOT_PASSWORD};
use engine_protocol::{
    Contents, EngineRequest, EngineResponse, EpochToken, Password, Progress, RunConfig,
    SharedRequest, image_pool,
};
use futures_util::FutureExt;
use log_format::event::{
    Condition, Output, PoolRef, Problem, ProblemCode, Sealed, Step, TestCallOccasion,
};
use log_format::ids::ServerId;
use projections::inventory::{Report, Server};
use projections::servers::plan::actions::{Action, ActionKey, PlannedAction};
use projections::servers::plan::resets;
use tokio::time::sleep;

use super::host::EngineHost;
use crate::runtime::sensing::gaps::Calls;
use crate::runtime::sensing::sensor::SensorState;

/// How many times a server's state is reported before giving up. The limit lets a server start
/// without a majority.
const MAX_STATE_REPORT_ATTEMPTS: u32 = 5;
const REPORT_RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long a start waits for the check of its server's snapshots.
const LONGEST_CHECK_BEFORE_START: Duration = Duration::from_secs(2);
/// For this long after its own start, a host asks the standby hosts before it starts a server.
const BOOT_PERIOD: Duration = Duration::from_secs(300);
/// How often the calls of a server are counted while a task waits for a moment without one.
const CALL_COUNT_INTERVAL: Duration = Duration::from_millis(100);
/// How many counts in a row must find no call. The sensors report calls twice a second, so a
/// shorter gap may be over already.
const REQUIRED_IDLE_COUNTS: u32 = 10;

/// Runs an action, and submits the report that it returns, unless the reconciler does.
pub(super) async fn run(engines: &EngineHost, planned: &PlannedAction) -> Option<Report> {
    if let (ActionKey::Power(server), true) = (&planned.name, planned.is_restart)
        && engines::since_boot() < engines.started + BOOT_PERIOD
        && engines.is_running_on_standby(*server).await
    {
        return None;
    }
    let report = match &planned.action {
        Action::Report(report) => Some(report.clone()),
        Action::Transfer(transfer) => {
            planned.report_step(engines.send_snapshot(transfer).await.map(Output::Sent))
        }
        Action::Routine(transfer) => {
            let snapshot_result = send_engine_request(
                engines,
                planned,
                EngineRequest::Snapshot(transfer.epoch_token, transfer.point),
                None,
            )
            .await;
            let send_result = match snapshot_result {
                Ok(_) => engines.send_snapshot(transfer).await,
                Err(problem) => Err(problem),
            };
            planned.report_step(send_result.map(Output::Sent))
        }
        Action::Request(EngineRequest::TestBoot(epoch_token, definition), _) => {
            planned.report_of_answer(test_boot(engines, planned, *epoch_token, definition).await)
        }
        Action::Request(engine_request, secret) => planned.report_of_answer(
            send_engine_request(engines, planned, engine_request.clone(), secret.clone()).await,
        ),
        Action::StartLeased(engine_request) => planned.report_of_answer(
            send_engine_request(engines, planned, engine_request.clone(), None).await,
        ),
        Action::Both(first, second) => {
            planned.report_of_answer(send_both(engines, planned, first, second).await)
        }
        Action::Probed(server, probe, snapshot) => {
            let reply = engines.check_health(*server, probe.clone()).await;
            let snapshot_result =
                send_engine_request(engines, planned, snapshot.clone(), None).await;
            planned
                .report_of_answer(snapshot_result.map(|_| EngineResponse::from_health_check(reply)))
        }
        Action::Remote(task) => planned.report_step(engines.run_remote_step(*task).await),
        Action::CheckHardware(machine) => {
            planned.report_of_answer(engines.check_hardware(machine).await)
        }
        Action::Migrate(machine) => planned.report_of_answer(
            engines
                .migrate(machine, |progress| {
                    record_progress(engines, planned, progress)
                })
                .await,
        ),
        Action::AwaitIdle(server) => {
            await_gap_between_calls(engines, planned, *server).await;
            planned.report_step(Ok(Output::Done))
        }
        Action::RunCommand(task) => planned.report_step(engines.run_command(*task).await),
        Action::AwaitService(task) => planned.report_step(engines.await_service(*task).await),
        Action::CheckService(task) => planned.report_step(Ok(engines.check_service(*task).await)),
        Action::AwaitArrival(task) => planned.report_step(engines.await_arrival(*task).await),
    }?;
    if planned.name.is_batched() {
        return Some(report);
    }
    let report = add_measured_size(engines, adapt_to_cluster_level(engines, report)).await;
    // Retry a step's report until the log accepts it. That is safe: the leader ignores late
    // reports.
    let max_attempts = if matches!(planned.name, ActionKey::Power(_)) {
        MAX_STATE_REPORT_ATTEMPTS
    } else {
        u32::MAX
    };
    for _ in 0..max_attempts {
        match engines.submit_report(report.clone()).await {
            Ok(()) => break,
            Err(_) => sleep(REPORT_RETRY_DELAY).await,
        }
    }
    Some(report)
}

/// Adapts a report to the cluster's level, since an older host cannot decode the report that a
/// server was reached.
fn adapt_to_cluster_level(engines: &EngineHost, mut report: Report) -> Report {
    if let Report::Step {
        result: result @ Ok(Output::Reached),
        ..
    } = &mut report
        && !engines
            .host
            .views()
            .compute
            .inventory()
            .all_hosts_know_phone_route()
    {
        *result = Ok(Output::TestBooted(true));
    }
    report
}

/// Adds the size of what a step has made to its report, if a quota depends on that.
async fn add_measured_size(engines: &EngineHost, mut report: Report) -> Report {
    if let Report::Step {
        task,
        step,
        result: result @ Ok(Output::Done),
        ..
    } = &mut report
    {
        let size_request = {
            let compute = &engines.host.views().compute;
            compute
                .inventory()
                .task(*task)
                .filter(|task| task.step() == Some(*step))
                .and_then(|task| compute.customers().measurement_for(task))
        };
        let Some(size_request) = size_request else {
            return report;
        };
        match engines.client.execute(size_request).await {
            Ok(EngineResponse::Bytes(bytes)) => *result = Ok(Output::Measured(bytes)),
            Ok(_) => {}
            Err(problem) => *result = Err(problem),
        }
    }
    report
}

fn record_progress(engines: &EngineHost, planned: &PlannedAction, progress: Progress) {
    if let ActionKey::Step(task, ..) = planned.name {
        engines.progress().insert(task, progress);
    }
}

/// Waits for a moment without calls. Before the last wait of an update it makes the test call,
/// since a phone may begin a call during the test. Afterwards it permits the update's command.
async fn await_gap_between_calls(engines: &EngineHost, planned: &PlannedAction, server: ServerId) {
    let ActionKey::Step(task, Step::AwaitIdleAgain, _) = planned.name else {
        return await_idle(engines, server).await;
    };
    engines
        .call_for_update(task, TestCallOccasion::BeforeUpdate)
        .await;
    await_idle(engines, server).await;
    engines.allow_command(task);
}

/// Waits until a server has had no call for a second. The task's deadline aborts the wait.
async fn await_idle(engines: &EngineHost, server: ServerId) {
    let mut idle_counts = 0;
    while idle_counts < REQUIRED_IDLE_COUNTS {
        let is_idle = match engines.sensors.get() {
            Some(sensors) => {
                let calls = calls_of(engines, sensors, server);
                sensors
                    .call_gaps
                    .is_idle(&engines.client, server, calls)
                    .await
            }
            None => false,
        };
        idle_counts = if is_idle { idle_counts + 1 } else { 0 };
        sleep(CALL_COUNT_INTERVAL).await;
    }
}

fn calls_of(engines: &EngineHost, sensors: &SensorState, id: ServerId) -> Calls {
    let (addresses, is_telephone_system) = {
        let compute = &engines.host.views().compute;
        let Some(server) = compute.inventory().server(id) else {
            return Calls::None;
        };
        let addresses: Vec<IpAddr> = server
            .profile
            .addresses()
            .map(|address| address.address)
            .collect();
        (
            addresses,
            compute.inventory().required_check(server).is_some(),
        )
    };
    let summary = sensors.summary(&addresses, engines.host.clocks.now().wall);
    match (summary.calls, summary.served) {
        // This host has not seen the server answer any request, as after a move.
        (None, None) if is_telephone_system && !addresses.is_empty() => Calls::Unknown,
        (Some(0), _) | (None, None) => Calls::None,
        (Some(_), _) => Calls::Some,
        (None, Some(_)) => Calls::Unknown,
    }
}

/// Decrypts the secrets that a request needs, and adds them to it. The request for a new guest's
/// volume gets root's password, keys, variables and accounts. The request for a new pool gets
/// Ceph's key.
async fn add_secrets(
    engines: &EngineHost,
    planned: &PlannedAction,
    engine_request: &mut EngineRequest,
    sealed_password: Option<Sealed>,
) -> Result<(), Problem> {
    let decrypt = |sealed, purpose: &str| {
        let opening = engines.secrets.open(sealed, purpose.to_owned());
        opening.map(|decrypted| {
            decrypted.map_err(|error| Problem::new(ProblemCode::TargetUnreachable, error))
        })
    };
    if let (EngineRequest::Shared(SharedRequest::MakePool(.., key)), Some(sealed)) =
        (&mut *engine_request, &sealed_password)
    {
        key.0 = String::from_utf8_lossy(&decrypt(sealed.clone(), CEPH_KEY).await?).into_owned();
    }
    let (
        EngineRequest::MakeVolume {
            password, setup, ..
        },
        ActionKey::Step(task, ..),
    ) = (engine_request, &planned.name)
    else {
        return Ok(());
    };
    if let Some(sealed) = sealed_password {
        *password = Some(Password(
            String::from_utf8_lossy(&decrypt(sealed, ROOT_PASSWORD).await?).into_owned(),
        ));
    }
    let sealed_setup = engines
        .host
        .views()
        .compute
        .inventory()
        .task(*task)
        .and_then(|task| task.setup.clone());
    if let Some(sealed) = sealed_setup {
        let unreadable = |_| {
            Problem::new(
                ProblemCode::Invalid,
                "this host cannot read the set-up of the new server",
            )
        };
        let decrypted =
            serde_json::from_slice(&decrypt(sealed, GUEST_SETUP).await?).map_err(unreadable)?;
        *setup = engine_protocol::GuestSetup {
            options: std::mem::take(&mut setup.options),
            ..decrypted
        };
    }
    Ok(())
}

async fn send_engine_request(
    engines: &EngineHost,
    planned: &PlannedAction,
    mut engine_request: EngineRequest,
    secret: Option<Sealed>,
) -> Result<EngineResponse, Problem> {
    add_secrets(engines, planned, &mut engine_request, secret).await?;
    if planned.server_whose_volume_is_used().is_some() {
        check_for_lost_snapshots(engines, planned).await?;
    } else if let Some(server) = engine_request.snapshot_owner() {
        // Report lost snapshots first, which also fails any task that needs one of them.
        drop(engines.report_lost_snapshots(server).await);
    }
    if let (EngineRequest::Start(epoch_token, _), true) = (
        &engine_request,
        planned.is_restart && engines.host.leader().is_some(),
    ) {
        let server = epoch_token.server;
        let generation = planned.generation;
        drop(
            engines
                .submit_report(Report::Condition {
                    server,
                    generation,
                    condition: Condition::Stopped(None),
                })
                .await,
        );
    }
    hide_resets(engines, planned, &engine_request).await;
    let report_progress = |progress| record_progress(engines, planned, progress);
    let mut answer = engines
        .client
        .execute_with_progress(engine_request.clone(), report_progress)
        .await;
    if let (
        EngineRequest::MakeVolume {
            contents: Contents::Added(image),
            pool,
            epoch_token,
            ..
        },
        Err(problem),
    ) = (&engine_request, &answer)
        && problem.code == ProblemCode::Missing
    {
        let pool_ref = PoolRef {
            host: engines.local_host_id(),
            pool: pool.clone(),
        };
        let is_shared = engines
            .host
            .views()
            .compute
            .inventory()
            .is_shared(&pool_ref);
        let pool = if is_shared {
            image_pool(pool, epoch_token.server)
        } else {
            pool_ref.pool
        };
        engines.fetch_image(*image, &pool, report_progress).await?;
        answer = engines
            .client
            .execute_with_progress(engine_request, report_progress)
            .await;
    }
    match &answer {
        // Record a new pool in the log before the task that created it ends.
        Ok(EngineResponse::Capabilities(_)) => drop(engines.refresh_capabilities().await),
        Ok(_) => {}
        Err(problem) if is_problem_already_recorded(engines, planned, problem) => {}
        // The error text may contain output of a guest.
        Err(problem) => {
            tracing::warn!(problem = %api::escape_for_display(&problem.to_string()), "an order to the engine service failed")
        }
    }
    answer
}

/// Boots the copy of a restore test, and makes a test call to it.
async fn test_boot(
    engines: &EngineHost,
    planned: &PlannedAction,
    epoch_token: EpochToken,
    definition: &RunConfig,
) -> Result<EngineResponse, Problem> {
    let boot = |definition| {
        send_engine_request(
            engines,
            planned,
            EngineRequest::TestBoot(epoch_token, definition),
            None,
        )
    };
    let ActionKey::Step(task, ..) = planned.name else {
        return boot(definition.clone()).await;
    };
    let mut definition_with_call = definition.clone();
    engines.add_test_call(task, &mut definition_with_call).await;
    match boot(definition_with_call).await {
        Ok(EngineResponse::Called(call)) => {
            engines.report_call_to_copy(task, call).await;
            Ok(EngineResponse::Reached)
        }
        // An engine service of version 0.3.0 does not support test calls. That must not fail the
        // restore test.
        Err(problem) if problem.detail.starts_with(engines::UNKNOWN_REQUEST) => {
            boot(definition.clone()).await
        }
        answer => answer,
    }
}

/// Sends two requests in turn. The result of the first is ignored.
async fn send_both(
    engines: &EngineHost,
    planned: &PlannedAction,
    first: &EngineRequest,
    second: &EngineRequest,
) -> Result<EngineResponse, Problem> {
    drop(engines.client.execute(first.clone()).await);
    check_for_lost_snapshots(engines, planned).await?;
    engines.client.execute(second.clone()).await
}

/// Reports lost snapshots before a volume is used. No copy is made until the log has the report,
/// since a copy could overwrite newer data. A start overwrites nothing, so it proceeds.
async fn check_for_lost_snapshots(
    engines: &EngineHost,
    planned: &PlannedAction,
) -> Result<(), Problem> {
    let Some(server) = planned.server_whose_volume_is_used() else {
        return Ok(());
    };
    if !planned.is_start {
        return engines.report_lost_snapshots(server).await;
    }
    // An image in a shared pool is attached only by the start.
    let is_local = {
        let compute = &engines.host.views().compute;
        compute
            .inventory()
            .server(server)
            .is_some_and(|server| !compute.inventory().is_shared(&server.place))
    };
    if is_local && engines.host.leader().is_some() {
        drop(
            tokio::time::timeout(
                LONGEST_CHECK_BEFORE_START,
                engines.report_lost_snapshots(server),
            )
            .await,
        );
    }
    Ok(())
}

/// Asks the engine service to hide TCP resets from a server's phones. A failure only makes phones
/// on TCP reconnect later, so the start or the stop continues.
async fn hide_resets(
    engines: &EngineHost,
    planned: &PlannedAction,
    engine_request: &EngineRequest,
) {
    let ports = |server: &Server| {
        let addresses = Vec::from_iter(server.profile.addresses().map(|address| address.address));
        engines
            .sensors
            .get()
            .map(|sensors| sensors.connected_ports(&addresses))
            .unwrap_or_default()
    };
    let request = resets::request_before(
        engines.host.views().compute.servers(),
        planned,
        engine_request,
        ports,
    );
    if let Some(request) = request
        && let Err(problem) = engines.query(request).await
    {
        tracing::warn!("cannot hide a restart from phones on TCP: {problem}");
    }
}

/// Whether the log already records this problem for the server. This avoids a warning at every
/// retry, such as while a server waits for its bridge.
fn is_problem_already_recorded(
    engines: &EngineHost,
    planned: &PlannedAction,
    problem: &Problem,
) -> bool {
    let ActionKey::Power(server) = planned.name else {
        return false;
    };
    let views = engines.host.views();
    views.compute.inventory().server(server).is_some_and(
        |server| matches!(&server.condition.0, Condition::Failed(known) if known == problem),
    )
}
