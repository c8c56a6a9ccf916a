//! Sends the engine service the addresses that guests must not reach, and reports the packets that
//! their filters have caught.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use actuators::firewall::devices;
use config::FurtherAddresses;
use consensus::rt::transport::is_routable;
use engine_protocol::{EngineRequest, EngineResponse, FilterReport, Guard, Isolation};
use log_format::event::{Filtered, PacketsFiltered, PublicAddressesFound};
use log_format::ids::ServerId;
use projections::cluster::HostState;
use projections::inventory::Report;
use projections::networks::plan::guard::guard;
use projections::servers::plan::isolation::{ClusterPorts, isolation};

use super::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// How often the engine service is asked while nothing changes.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct IsolationTask {
    engines: Arc<EngineHost>,
    /// The revision of the state for which the service last answered, and the monotonic time.
    last_answer: Option<(u64, Duration)>,
    /// When to list the machine's addresses again, by the monotonic clock.
    next_listing: Duration,
    /// The drops from other hosts' servers for which this host has logged a warning.
    reported: BTreeSet<(ServerId, Filtered)>,
}

impl BackgroundTask for IsolationTask {
    const NAME: &'static str = "vps_isolation";
    const PAUSE: Duration = Duration::from_millis(250);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let next = Next::OnLogOrAfter(POLL_INTERVAL);
        let host = Arc::clone(&self.engines.host);
        let (revision, has_service) = {
            let compute = &host.views().compute;
            (
                compute.inventory().revision(),
                compute
                    .inventory()
                    .capabilities_of(host.identity.host)
                    .is_ok(),
            )
        };
        let now = host.clocks.now().monotonic;
        let is_current = self.last_answer.is_some_and(|(answered_revision, at)| {
            answered_revision == revision && now < at + POLL_INTERVAL
        });
        if has_service && !is_current {
            if let Err(problem) = self.isolate_and_report().await {
                return BackgroundTaskOutcome::failed(Next::After(POLL_INTERVAL), problem);
            }
            self.last_answer = Some((revision, now));
        }
        if self.next_listing <= now
            || host
                .views()
                .compute
                .networks()
                .is_unguarded(host.identity.host)
        {
            self.next_listing = now + POLL_INTERVAL;
            if let Err(problem) = self.report_public_addresses(has_service).await {
                let problem = format!("guests of other hosts may reach this one: {problem}");
                return BackgroundTaskOutcome::failed(Next::After(POLL_INTERVAL), problem);
            }
        }
        BackgroundTaskOutcome::ok(next)
    }
}

impl IsolationTask {
    pub(crate) const fn new(engines: Arc<EngineHost>) -> Self {
        Self {
            engines,
            last_answer: None,
            next_listing: Duration::ZERO,
            reported: BTreeSet::new(),
        }
    }

    async fn isolate_and_report(&mut self) -> Result<(), String> {
        let isolation = self.wanted_isolation();
        let host = Arc::clone(&self.engines.host);
        let is_unguarded = host
            .views()
            .compute
            .networks()
            .is_unguarded(host.identity.host);
        let guard = if is_unguarded {
            Guard::default()
        } else {
            self.wanted_guard(&isolation)
        };
        let answer = self.engines.query(EngineRequest::Isolate(isolation)).await;
        let describe_failure =
            |problem| format!("guests may reach the hosts and other customers: {problem}");
        let EngineResponse::Filtered(filter_reports) = answer.map_err(describe_failure)? else {
            return Ok(());
        };
        let answer = self.engines.query(EngineRequest::Guard(guard)).await;
        let EngineResponse::Filtered(guard_reports) = answer.map_err(describe_failure)? else {
            return Ok(());
        };
        self.warn_of_foreign_servers(&guard_reports);
        let changes = self.unrecorded_filtered_packets(&guard_reports, &filter_reports);
        if changes.is_empty() {
            Ok(())
        } else {
            self.engines.submit_report(Report::Filtered(changes)).await
        }
    }

    /// Reports the addresses at which guests of other hosts could reach this host. Guests cannot
    /// reach private addresses anyway. After an upgrade, this also reports the services that the
    /// guests use.
    async fn report_public_addresses(&self, has_service: bool) -> Result<(), String> {
        let host = &self.engines.host;
        if !host.views().compute.networks().needs_public_addresses() {
            return Ok(());
        }
        let device_addresses = devices()
            .map_err(|error| error.to_string())?
            .into_iter()
            .flat_map(|device| device.addresses);
        let public = device_addresses
            .filter(|address| is_routable(*address) && !FurtherAddresses::Private.allows(*address));
        let public_addresses = Vec::from_iter(
            BTreeSet::from_iter(public)
                .into_iter()
                .take(PublicAddressesFound::MAX),
        );
        let is_recorded = host
            .views()
            .compute
            .networks()
            .public_addresses(host.identity.host)
            == Some(public_addresses.as_slice());
        let is_service_list_awaited = has_service
            && host
                .views()
                .compute
                .networks()
                .awaits_services_in_use(host.identity.host);
        let in_use = if is_service_list_awaited {
            self.services_in_use().await?
        } else {
            None
        };
        if is_recorded && in_use.is_none() {
            return Ok(());
        }
        self.engines
            .submit_report(Report::PublicAddresses {
                addresses: public_addresses,
                services_in_use: in_use,
            })
            .await
    }

    async fn services_in_use(&self) -> Result<Option<Vec<(IpAddr, SocketAddr)>>, String> {
        let request = EngineRequest::ServicesInUse(self.wanted_guard(&self.wanted_isolation()));
        let answer = self
            .engines
            .query(request)
            .await
            .map_err(|problem| problem.to_string())?;
        let EngineResponse::ServicesInUse(in_use) = answer else {
            return Ok(None);
        };
        Ok(Some(in_use))
    }

    fn public_addresses(&self) -> Vec<IpAddr> {
        let views = self.engines.host.views();
        let members = views
            .hosts
            .rows()
            .filter(|row| row.state != HostState::Removed);
        members
            .filter_map(|row| views.compute.networks().public_addresses(row.host))
            .flatten()
            .copied()
            .collect()
    }

    /// Builds the filter that protects this host from the guests of other hosts.
    fn wanted_guard(&self, isolation: &Isolation) -> Guard {
        let views = self.engines.host.views();
        let base_guard = Guard {
            hosts: isolation.hosts.clone(),
            console_ports: isolation.console_ports.clone(),
            hep_port: self.engines.hep_port,
            sip_ports: views.settings.current().sip_ports.clone(),
            ..Guard::default()
        };
        guard(views.compute.networks(), base_guard)
    }

    /// Logs a warning for packets dropped from other hosts' servers. Only a server's own host
    /// reports its packets, and it cannot see what another host drops.
    fn warn_of_foreign_servers(&mut self, reports: &[FilterReport]) {
        let host = &self.engines.host;
        let compute = &host.views().compute;
        let mut dropped = BTreeSet::new();
        for report in reports {
            let foreign = compute
                .inventory()
                .server(report.server)
                .filter(|server| server.place.host != host.identity.host);
            let Some(server) = foreign else { continue };
            for packet in report.packets.iter().copied() {
                dropped.insert((server.id, packet));
                if !self.reported.contains(&(server.id, packet)) {
                    let to = packet.address_or_port().unwrap_or_default();
                    tracing::warn!(server = %server.profile.name, %to, "dropped; `palisade network set --reach` opens it");
                }
            }
        }
        self.reported = dropped;
    }

    fn wanted_isolation(&self) -> Isolation {
        let host = &self.engines.host;
        let (peer_port, console_port) = self.engines.own_ports;
        let peers = host.peers();
        let cluster = ClusterPorts {
            addresses: host
                .hosts_addresses()
                .into_iter()
                .chain(self.public_addresses())
                .chain(peers.values().map(|peer| peer.ip()))
                .chain(
                    host.paths
                        .fallback_addresses()
                        .values()
                        .flatten()
                        .map(|further| further.ip()),
                )
                .collect(),
            peer_ports: peers
                .values()
                .map(|peer| peer.port())
                .chain([peer_port])
                .collect(),
            console_ports: [console_port].into(),
        };
        let mut wanted = isolation(host.views().compute.servers(), host.identity.host, cluster);
        wanted.inbound = self.engines.admitted_inbound(&wanted.servers);
        wanted
    }

    /// Finds this host's servers whose list of filtered packets must be updated in the log.
    fn unrecorded_filtered_packets(
        &self,
        guard_reports: &[FilterReport],
        filter_reports: &[FilterReport],
    ) -> Vec<(ServerId, Vec<Filtered>)> {
        let host = &self.engines.host;
        let now = self.engines.host.clocks.now().wall;
        let compute = &host.views().compute;
        let local_servers = compute
            .inventory()
            .servers()
            .filter(|server| server.place.host == host.identity.host);
        let packets_of = |server: ServerId| {
            let reports = guard_reports
                .iter()
                .chain(filter_reports)
                .filter(|report| report.server == server);
            let packets = reports.flat_map(|report| report.packets.iter().copied());
            Vec::from_iter(BTreeSet::from_iter(packets.take(PacketsFiltered::MAX)))
        };
        local_servers
            .map(|server| (server.id, packets_of(server.id)))
            .filter(|(server, packets)| {
                compute
                    .networks()
                    .is_filter_report_unrecorded(*server, packets, now)
            })
            .take(projections::networks::Networks::MAX_FILTER_REPORTS)
            .collect()
    }
}
