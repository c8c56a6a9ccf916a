//! Background task that reports the state of sensors, firewall and disk to the node, which sends it
//! to the cluster. It also updates the firewall's exemptions, which change when a hostname resolves
//! to other addresses or a user signs in.

use std::net::SocketAddr;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use actuators::geo::Geo;
use api::SessionSources;
use node::Input;
use projections::cluster::host_status;
use projections::cluster::host_status::{GeoStatus, HostStatus};

use super::geoip;
use crate::exemptions::networks;
use crate::runtime::firewall::commands::FirewallHandle;
use crate::runtime::firewall::exemptions::Exemptions;
use crate::runtime::firewall::status::{FirewallStatus, Report};
use crate::runtime::handle::HostHandle;
use crate::runtime::locks::lock;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::sensing::sensor;
use crate::runtime::storage::disk_space::Space;

/// How often the state is reported.
const REPORT_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) struct StatusReporter {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) sensors: Arc<sensor::SensorState>,
    pub(crate) firewall: Arc<FirewallStatus>,
    pub(crate) firewall_handle: FirewallHandle,
    /// The source of this host's packets, for display.
    pub(crate) source: String,
    /// The address to which telephone systems mirror over HEP.
    pub(crate) reports: Option<SocketAddr>,
    pub(crate) kernel: String,
    pub(crate) space: Space,
    pub(crate) geo: Geo,
    pub(crate) exemptions: Exemptions,
    pub(crate) signed_in: SessionSources,
}

impl BackgroundTask for StatusReporter {
    const NAME: &'static str = "host_status";
    const PAUSE: Duration = REPORT_INTERVAL;

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let _ = self.host.inbox.offer(self.status()); // The next report replaces it.
        let exemptions = self.exemptions.current(self.signed_in.addresses());
        let is_new = *self
            .host
            .state
            .exempt_networks
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            != exemptions;
        if is_new && self.firewall_handle.set_exemptions(networks(&exemptions)) {
            *self
                .host
                .state
                .exempt_networks
                .write()
                .unwrap_or_else(PoisonError::into_inner) = exemptions;
            self.host.wake_background_tasks();
        }
        BackgroundTaskOutcome::ok(Next::After(REPORT_INTERVAL))
    }
}

impl StatusReporter {
    fn status(&self) -> Input {
        let Report {
            state: mode,
            detail: reason,
            provisional,
            switch,
        } = self.firewall.report();
        let shared = &self.host.state;
        let now = self.host.clocks.now().wall;
        let status = HostStatus {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            kernel: self.kernel.clone(),
            enforced: self.firewall.enforced(),
            firewall: host_status::FirewallStatus {
                mode,
                reason,
                provisional,
            },
            sensor: self.sensors.status(self.source.clone()),
            reports: self
                .reports
                .map(|listen| self.sensors.coverage_hints().reports(listen, now)),
            drop_delay: shared.monitoring_counters.drop_delay(),
            geo: GeoStatus {
                registered: shared.registered_from.borrow().clone(),
                ..geoip::status(&self.geo)
            },
            disk: self.space.state(),
            authority: shared.certificates.borrow().signer,
            level: log_format::event::LEVEL,
            is_disk_filling: self.space.is_filling(),
            misses_renewals: lock(&shared.misses_renewals_from)
                .is_some_and(|from| from <= engines::since_boot()),
            dangers: shared.dangers.borrow().clone(),
        };
        Input::Status {
            status: status.into(),
            panic_open: switch,
        }
    }
}
