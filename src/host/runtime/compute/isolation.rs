//! Tells the engine service what guests must not reach, and reports what their filters have met.

use std::sync::Arc;
use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse, FilterReport, Isolation};
use log_format::event::Filtered;
use log_format::ids::VpsId;
use projections::decide::{Compute, Report};
use projections::plan::isolation::{ClusterPorts, isolation};

use super::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, Next, TaskOutcome};

/// How often the engine service is asked while nothing changes.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct IsolationTask {
    engines: Arc<EngineHost>,
    /// The revision of the state for which the service last answered, and the monotonic time.
    answered: Option<(u64, Duration)>,
}

impl BackgroundTask for IsolationTask {
    const NAME: &'static str = "vps_isolation";
    const PAUSE: Duration = Duration::from_millis(250);

    async fn run_once(&mut self) -> TaskOutcome {
        let (next, host) = (Next::OnLogOrAfter(POLL_INTERVAL), Arc::clone(&self.engines.host));
        let (revision, has_service) = {
            let compute = &host.views().compute;
            (compute.revision(), compute.survey_of(host.identity.host).is_ok())
        };
        let now = host.clocks.now().monotonic;
        let is_current =
            self.answered.is_some_and(|(known, at)| known == revision && now < at + POLL_INTERVAL);
        if !has_service || is_current {
            return TaskOutcome::ok(next);
        }
        match self.isolate_and_report().await {
            Ok(()) => {
                self.answered = Some((revision, now));
                TaskOutcome::ok(next)
            }
            Err(problem) => TaskOutcome::failed(Next::After(POLL_INTERVAL), problem),
        }
    }
}

impl IsolationTask {
    pub(crate) const fn new(engines: Arc<EngineHost>) -> Self {
        Self { engines, answered: None }
    }

    async fn isolate_and_report(&self) -> Result<(), String> {
        let answer = self.engines.query(EngineRequest::Isolate(self.wanted())).await;
        let unguarded = |problem| format!("guests may reach the hosts and other customers: {problem}");
        let EngineResponse::Filtered(found) = answer.map_err(unguarded)? else { return Ok(()) };
        let news = self.news_in(&found);
        if news.is_empty() { Ok(()) } else { self.engines.report(Report::Filtered(news)).await }
    }

    fn wanted(&self) -> Isolation {
        let (host, (peer_port, console_port)) = (&self.engines.host, self.engines.own_ports);
        let peers = host.peers();
        let cluster = ClusterPorts {
            addresses: host
                .hosts_addresses()
                .into_iter()
                .chain(peers.values().map(|peer| peer.ip()))
                .chain(host.paths.further().values().flatten().map(|further| further.ip()))
                .collect(),
            peer_ports: peers.values().map(|peer| peer.port()).chain([peer_port]).collect(),
            console_ports: [console_port].into(),
        };
        let mut wanted = isolation(&host.views().compute, host.identity.host, cluster);
        wanted.inbound = self.engines.inbound(&wanted.servers);
        wanted
    }

    /// The servers of this host for which the log should get another list of filtered packets.
    fn news_in(&self, found: &[FilterReport]) -> Vec<(VpsId, Vec<Filtered>)> {
        let (host, now) = (&self.engines.host, self.engines.host.clocks.now().wall);
        let compute = &host.views().compute;
        let own = compute.servers().filter(|vps| vps.place.host == host.identity.host);
        let packets_of =
            |vps| found.iter().find(|report| report.vps == vps).map(|report| report.packets.clone());
        own.map(|vps| (vps.id, packets_of(vps.id).unwrap_or_default()))
            .filter(|(vps, packets)| compute.is_filter_news(*vps, packets, now))
            .take(Compute::MAX_FILTER_REPORTS)
            .collect()
    }
}
