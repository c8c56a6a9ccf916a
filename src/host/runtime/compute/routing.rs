//! Sends this host's routing to the engine service, and reports the routing's state to the log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse, Routing};
use log_format::event::HostFault;
use log_format::ids::HostId;
use projections::alerts::Hosting;
use projections::model::Compute;
use projections::networks::plan::routing::{routing, unrecorded_reports};

use super::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// How often the engine service is asked while nothing changes.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How often the engine service is asked while a hook has yet to succeed.
const POLL_INTERVAL_FOR_HOOKS: Duration = Duration::from_millis(500);
/// How long a responsive host may be silent in the tunnel, for example while it sets the tunnel up.
const TUNNEL_TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) struct RoutingTask {
    engines: Arc<EngineHost>,
    /// The routing for which the service last answered, and the monotonic time.
    last_answer: Option<(Routing, Duration)>,
    /// The revision of the state that was last checked.
    revision: u64,
    silent_since: BTreeMap<HostId, Duration>,
}

impl BackgroundTask for RoutingTask {
    const NAME: &'static str = "vps_routing";
    const PAUSE: Duration = Duration::from_millis(100);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        if let Some(wanted) = self.due_routing()
            && let Err(problem) = self.send_routing(wanted).await
        {
            self.last_answer = None;
            return BackgroundTaskOutcome::failed(
                Next::After(POLL_INTERVAL),
                format!("packets may not reach their servers: {problem}"),
            );
        }
        BackgroundTaskOutcome::ok(Next::OnLogOrAfter(self.poll_interval()))
    }
}

impl RoutingTask {
    pub(crate) const fn new(engines: Arc<EngineHost>) -> Self {
        Self {
            engines,
            last_answer: None,
            revision: 0,
            silent_since: BTreeMap::new(),
        }
    }

    fn poll_interval(&self) -> Duration {
        let mut claims = self.last_answer.iter().flat_map(|(last, _)| &last.claims);
        if claims.any(|claim| claim.hook.is_some()) {
            POLL_INTERVAL_FOR_HOOKS
        } else {
            POLL_INTERVAL
        }
    }

    /// Returns the routing to send, if it has changed or the next poll of the service is due.
    fn due_routing(&mut self) -> Option<Routing> {
        let host = &self.engines.host;
        let local_host = host.identity.host;
        let now = host.clocks.now();
        let peers = host.peers();
        let local_peer = host
            .address_of(local_host)
            .map(|address| (local_host, address.ip()));
        let views = host.views();
        views.compute.inventory().capabilities_of(local_host).ok()?;
        let recent_answer = self
            .last_answer
            .as_ref()
            .filter(|(last, at)| last.is_empty() || now.monotonic < *at + self.poll_interval());
        // Stores the current revision. Nothing is due if it is unchanged and the answer is recent.
        if std::mem::replace(&mut self.revision, views.compute.inventory().revision())
            == self.revision
            && recent_answer.is_some()
        {
            return None;
        }
        let peers = peers
            .into_iter()
            .map(|(peer, address)| (peer, address.ip()))
            .chain(local_peer)
            .collect();
        let wanted = routing(
            views.compute.networks(),
            local_host,
            Hosting::new(&views, now.wall).host_name(local_host),
            peers,
        );
        recent_answer
            .is_none_or(|(last, _)| *last != wanted)
            .then_some(wanted)
    }

    async fn send_routing(&mut self, wanted: Routing) -> Result<(), String> {
        let host = Arc::clone(&self.engines.host);
        let now = host.clocks.now().monotonic;
        self.last_answer = Some((wanted.clone(), now));
        let mut state = match self.engines.query(EngineRequest::Route(wanted)).await {
            Ok(EngineResponse::Routed(state)) => *state,
            other => return other.map(drop).map_err(|problem| problem.to_string()),
        };
        let problem = state.problem.take();
        let reports = {
            let compute = &host.views().compute;
            state.silent = self.persistently_silent(compute, &state.silent, now);
            unrecorded_reports(compute.networks(), host.identity.host, state)
        };
        for report in reports {
            self.engines.submit_report(report).await?;
        }
        problem.map_or(Ok(()), Err)
    }

    fn persistently_silent(
        &mut self,
        compute: &Compute,
        silent: &[HostId],
        now: Duration,
    ) -> Vec<HostId> {
        let responsive_peers = silent.iter().filter(|peer| {
            !compute.inventory().is_away(**peer)
                && compute.inventory().capabilities_of(**peer).is_ok()
        });
        self.silent_since = responsive_peers
            .map(|peer| (*peer, self.silent_since.get(peer).copied().unwrap_or(now)))
            .collect();
        let is_recorded = |peer| {
            compute
                .inventory()
                .fault_since(self.engines.local_host_id(), &HostFault::Tunnel(peer))
                .is_some()
        };
        let lasting = self
            .silent_since
            .iter()
            .filter(|(peer, since)| **since + TUNNEL_TIMEOUT <= now || is_recorded(**peer));
        lasting.map(|(peer, _)| *peer).collect()
    }
}
