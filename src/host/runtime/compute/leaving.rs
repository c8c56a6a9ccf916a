//! Prepares this host's servers for an orderly stop of Palisade.

use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse};
use log_format::event::LeaseAbsence;
use node::HostOverview;
use projections::inventory::Report;
use tokio::time::{sleep, timeout};

use super::host::EngineHost;

/// How long to wait for the engine service to answer. It may just be restarting.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the engine service may take to stop all servers: the longest grace period, plus a
/// minute.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(660);
/// How long the final replication of the stopped servers may take. Their phones have no service
/// meanwhile.
const LAST_COPIES_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the host tries to get its long lease, first from a majority and then from the engine
/// service.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(18);
/// How long the host waits for the other hosts to learn of its stop, and how often it checks.
const LINGER: (Duration, Duration) = (Duration::from_secs(3), Duration::from_millis(50));

impl EngineHost {
    /// Gets a long lease, or stops the servers if the machine shuts down, and reports that to the
    /// cluster. A cluster without replicated servers needs none of this.
    pub(crate) async fn prepare_for_stop(&self) {
        let has_leased_servers = self.reconcile(|reconciler, context, _| {
            reconciler.stop();
            let is_known = context
                .failover
                .inventory()
                .host(self.local_host_id())
                .is_some();
            is_known
                && context
                    .failover
                    .inventory()
                    .servers()
                    .any(|server| context.failover.is_leased(server))
        });
        if !has_leased_servers {
            return;
        }
        let has_leases = self.reconcile(|_, context, _| {
            let mut local_servers = context
                .failover
                .inventory()
                .servers()
                .filter(|server| server.place.host == self.local_host_id());
            local_servers.any(|server| server.is_on && context.failover.is_leased(server))
        });
        let is_answering =
            timeout(ENGINE_TIMEOUT, self.await_engine_service(has_leases)).await == Ok(true);
        let absence = if is_answering && self.stop_servers_at_shutdown().await {
            if timeout(LAST_COPIES_TIMEOUT, self.copy_last_writes()).await != Ok(true) {
                tracing::warn!("has not copied the last writes of all servers");
            }
            LeaseAbsence::ShutDown
        } else if has_leases && !is_answering {
            // Keep the usual lease: a long one that the kernel never gets would only delay the
            // failover.
            LeaseAbsence::Stopped(0)
        } else {
            LeaseAbsence::Stopped(self.long_lease_seconds)
        };
        self.apply_result(|reconciler, _, _| reconciler.leave(absence));
        drop(
            timeout(
                LEAVE_TIMEOUT,
                self.wait_for_reconciler(|reconciler| reconciler.leases.has_left().then_some(())),
            )
            .await,
        );
        let policy = self
            .host
            .views()
            .compute
            .inventory()
            .leases_of(self.local_host_id())
            .policy;
        let is_granted = self.reconcile(|reconciler, _, _| reconciler.leases.has_long_lease());
        match policy.absence {
            Some(LeaseAbsence::Stopped(_)) if has_leases && !(is_answering && is_granted) => {
                tracing::error!(
                    "the engine service has confirmed no long lease, so replicated servers leave the network; \
                 start palisade-engines and palisade again"
                )
            }
            Some(LeaseAbsence::Stopped(seconds)) => {
                tracing::info!("replicated servers run on for up to {seconds} s")
            }
            Some(LeaseAbsence::ShutDown) => {
                tracing::info!("has stopped its servers, since the machine shuts down")
            }
            None => {
                return tracing::warn!(
                    "no majority answers, so servers with a lease get no long one"
                );
            }
        }
        drop(timeout(LINGER.0, self.await_other_hosts()).await);
    }

    /// Whether the engine service answers. If leases depend on it, this waits until it does.
    async fn await_engine_service(&self, has_leases: bool) -> bool {
        while self.client.execute(EngineRequest::Version).await.is_err() {
            if !has_leases {
                return false;
            }
            sleep(LINGER.1).await;
        }
        true
    }

    /// Stops the servers if the machine is shutting down. Returns whether they have stopped.
    async fn stop_servers_at_shutdown(&self) -> bool {
        let answer = timeout(
            SHUTDOWN_TIMEOUT,
            self.client.execute(EngineRequest::ShutDown),
        )
        .await;
        answer == Ok(Ok(EngineResponse::ShutDown { has_stopped: true }))
    }

    /// Replicates the stopped servers, so that their failover loses nothing. Returns whether the
    /// cluster allowed an attempt for all of them.
    async fn copy_last_writes(&self) -> bool {
        if self.host.leader().is_none() {
            return false;
        }
        self.apply_result(|reconciler, _, _| reconciler.copy_last_writes());
        let is_requested = self.submit_report(Report::LastCopies).await.is_ok()
            && self.host.catch_up_with_leader().await.is_some();
        while is_requested && self.host.leader().is_some() {
            if !self
                .host
                .views()
                .compute
                .copies()
                .awaits_last_copies(self.local_host_id())
            {
                return true;
            }
            sleep(LINGER.1).await;
        }
        false
    }

    /// Waits until the other hosts know of this stop. They may lose quorum with it, and the entry
    /// frees their servers from leases. The wait also lets hosts that stop at the same time commit
    /// their entries.
    async fn await_other_hosts(&self) {
        let local_host = self.local_host_id();
        let local_applied = *self.host.state.applied.borrow();
        let is_behind = |other: &HostOverview| {
            other.host != local_host
                && other.unknown_since.is_none()
                && other.applied < local_applied
        };
        loop {
            sleep(LINGER.1).await;
            if self
                .host
                .overview()
                .as_ref()
                .is_none_or(|overview| !overview.hosts.iter().any(is_behind))
            {
                return;
            }
        }
    }
}
