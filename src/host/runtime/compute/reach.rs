//! Finds out whether phones would reach a server, before and after a move or an update.
//!
//! This file runs the health checks. `arrival` judges their results without any I/O: a server must
//! be as reachable after a move as it was before, or the move is rolled back.

mod arrival;

use std::net::IpAddr;
use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse, HealthCheckResult, HealthProbe};
use log_format::event::{Output, Problem, ProblemCode, Step};
use log_format::ids::{ServerId, TaskId};
use log_format::time::Timestamp;
use projections::servers::plan::checks::{gateway_probe, health_probe_of};
use tokio::time::sleep;

use self::arrival::{Arrival, Reach};
use super::host::EngineHost;
use crate::runtime::locks::lock;

/// The pause between two health checks. The phones are woken only after the last check.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// How long a VM may take to answer after a live move, in which it does not boot.
const LIVE_MOVE_TIMEOUT: Duration = Duration::from_secs(45);

/// The log's data about a server that is being moved.
struct MovedServer {
    server: ServerId,
    addresses: Vec<IpAddr>,
    check: HealthProbe,
    gateway: Option<HealthProbe>,
    is_live: bool,
    arrival: Arrival,
}

impl EngineHost {
    /// The server that a task moves; `None` if it is gone, or switched off.
    fn server_moved_by(&self, task: TaskId) -> Option<MovedServer> {
        let compute = &self.host.views().compute;
        let task = compute.inventory().task(task)?;
        let server = compute
            .inventory()
            .server(task.server()?)
            .filter(|server| server.is_on)?;
        let answered_unknown_sources = task.output_of(Step::CheckService) == Some(&Output::Reached);
        let is_moved_by_hook = compute.failover().is_moved_by_hook(server);
        let limit = if task.is_live() && !is_moved_by_hook {
            LIVE_MOVE_TIMEOUT
        } else {
            server.boot_limit()
        };
        Some(MovedServer {
            server: server.id,
            addresses: server
                .profile
                .addresses()
                .map(|address| address.address)
                .collect(),
            check: health_probe_of(
                compute.servers(),
                server,
                compute.inventory().required_check(server)?,
            )?,
            gateway: gateway_probe(compute.servers(), server),
            is_live: task.is_live(),
            arrival: Arrival::new(answered_unknown_sources, limit, is_moved_by_hook),
        })
    }

    /// Checks the server's service. This is the step before a move stops the server.
    pub(super) async fn check_service(&self, task: TaskId) -> Output {
        let Some(moved) = self.server_moved_by(task) else {
            return Output::TestBooted(false);
        };
        match self.check_reachability(&moved).await {
            Reach::Outside => Output::Reached,
            Reach::Nearby => Output::TestBooted(true),
            Reach::Silent | Reach::NoGateway | Reach::Ended | Reach::Unknown => {
                Output::TestBooted(false)
            }
        }
    }

    /// Waits until the server is reachable. This is the last step of a move; if it fails, the move
    /// is rolled back.
    pub(super) async fn await_arrival(&self, task: TaskId) -> Result<Output, Problem> {
        let began = self.host.clocks.now();
        let Some(mut moved) = self.server_moved_by(task) else {
            return Ok(Output::Done);
        };
        while self.server_moved_by(task).is_some() {
            let reach = self.check_reachability(&moved).await;
            let has_served = self.has_served_since(&moved.addresses, began.wall);
            let waited = self
                .host
                .clocks
                .now()
                .monotonic
                .saturating_sub(began.monotonic);
            if let Some(verdict) = moved.arrival.record_check(reach, has_served, waited) {
                return verdict
                    .map(|()| Output::Done)
                    .map_err(|why| Problem::new(ProblemCode::EngineFailed, why));
            }
            sleep(CHECK_INTERVAL).await;
        }
        Ok(Output::Done)
    }

    async fn check_reachability(&self, moved: &MovedServer) -> Reach {
        let reply = self
            .check_health(moved.server, Some(moved.check.clone()))
            .await;
        // An answer to SIP from outside proves that the gateway works, unless the guest has cached
        // its address.
        let is_gateway_proven = reply == HealthCheckResult::Answered
            && matches!(moved.check, HealthProbe::Sip { .. })
            && !moved.is_live;
        if !is_gateway_proven
            && self.check_health(moved.server, moved.gateway.clone()).await
                == HealthCheckResult::Silent
        {
            return Reach::NoGateway;
        }
        match reply {
            HealthCheckResult::Answered => Reach::Outside,
            HealthCheckResult::Nearby => Reach::Nearby,
            HealthCheckResult::WithoutGateway => Reach::NoGateway,
            HealthCheckResult::Silent => Reach::Silent,
            HealthCheckResult::Unknown if self.has_ended(moved.server).await => Reach::Ended,
            HealthCheckResult::Unknown => Reach::Unknown,
        }
    }

    async fn has_ended(&self, server: ServerId) -> bool {
        let Ok(EngineResponse::Liveness(liveness)) = self.query(EngineRequest::Liveness).await
        else {
            return false;
        };
        !liveness
            .servers
            .iter()
            .any(|liveness| liveness.server == server && liveness.run_millis.is_some())
    }

    /// Whether the sensors have seen a server answer a request after `since`.
    fn has_served_since(&self, addresses: &[IpAddr], since: Timestamp) -> bool {
        let now = self.host.clocks.now().wall;
        let served = self
            .sensors
            .get()
            .and_then(|sensors| sensors.summary(addresses, now).served);
        served.is_some_and(|(at, _)| since < at)
    }

    /// Records how a server answered the health check before its update. Returns whether it
    /// answered.
    pub(super) fn record_reply_before_update(
        &self,
        task: TaskId,
        reply: HealthCheckResult,
    ) -> bool {
        let views = self.host.views();
        let mut reached = lock(&self.reached_before_update);
        reached.retain(|id| {
            views
                .compute
                .inventory()
                .task(*id)
                .is_some_and(|task| task.end.is_none())
        });
        if reply == HealthCheckResult::Answered {
            reached.insert(task);
        }
        reply.is_alive()
    }

    /// Interprets a health check after an update. An answer that only nearby sources get is enough
    /// if the server dropped unknown sources before, or has answered a phone since the command
    /// ended.
    pub(super) fn judge_reply_after_update(
        &self,
        task: TaskId,
        addresses: &[IpAddr],
        reply: HealthCheckResult,
    ) -> HealthCheckResult {
        if !reply.is_only_nearby() {
            return reply;
        }
        let ended_at = {
            let views = self.host.views();
            views
                .compute
                .inventory()
                .task(task)
                .and_then(|task| task.result_of(Step::RunCommand))
                .map(|done| done.at)
        };
        let was_reached = lock(&self.reached_before_update).contains(&task);
        let has_served = ended_at.is_some_and(|at| self.has_served_since(addresses, at));
        // Avoid `Silent`, which would mean that the PBX was down and that its trunks must register
        // again.
        if was_reached && !has_served {
            HealthCheckResult::Unknown
        } else {
            HealthCheckResult::Answered
        }
    }
}
