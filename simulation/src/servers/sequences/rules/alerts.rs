//! Rule 7: a server that is off the network has an open alert.

use engine_protocol::{PoolFault, PoolLiveness};
use log_format::event::{Alert, HostFault, Severity};
use projections::alerts::{Hosting, OwnFacts, open_alerts, own_findings};
use projections::cluster::cluster_view::ClusterView;
use projections::inventory::Server;

use crate::servers::phones::PathFault;
use crate::servers::sequences::cluster::Power;
use crate::servers::sequences::world::{Side, World};
use crate::servers::sequences::{Check, Exemption};

impl World {
    pub(super) fn check_alerts(&mut self) {
        let state = self.source.state();
        let offline_servers = state
            .inventory()
            .servers()
            .filter(|server| server.is_on && !self.is_serving_phones(server));
        for server in Vec::from_iter(offline_servers.cloned()) {
            let name = &server.profile.name;
            let host = server.place.host;
            let exemptions = [
                (!self.source.has_leader(), Exemption::NoLeader),
                (
                    self.source
                        .state()
                        .sites()
                        .taken_over_by(server.id)
                        .is_some(),
                    Exemption::AtSite,
                ),
                (
                    self.has_open_task((Side::Source, server.id)),
                    Exemption::TaskOpen,
                ),
            ];
            let alerts = self.alerts_about(&server);
            let critical = || {
                alerts
                    .iter()
                    .filter(|alert| alert.severity == Severity::Critical)
            };
            if !critical().any(|alert| {
                alert
                    .servers
                    .iter()
                    .any(|affected| affected.id == server.id)
            }) {
                // A host that cannot report has one alert for all that may be wrong there.
                let has_alert = !self.source.is_following_leader(host)
                    && critical().any(|alert| alert.host == Some(host));
                self.record_violation_unless_exempt(
                    Check::OffUntold,
                    &[[(has_alert, Exemption::HostAway)].as_slice(), &exemptions].concat(),
                    format!("{name} is off the network on h{host}, without an alert"),
                );
            }
            if let Some(Ok(at)) = self
                .source
                .state()
                .failover()
                .failover_decision(&server, self.source.clock())
            {
                self.record_violation_unless_exempt(
                    Check::NoFailover,
                    &exemptions,
                    format!("{name} does not fail over to h{}", at.host),
                );
            }
        }
    }

    /// Whether phones reach a server, and it can write.
    fn is_serving_phones(&self, server: &Server) -> bool {
        let prevents_service = |fault: &HostFault| match fault {
            HostFault::Uplink(_) => !server.profile.nics.is_empty(),
            HostFault::Pool(pool) => *pool == server.place.pool,
            HostFault::Stalled
            | HostFault::Route(_)
            | HostFault::Tunnel(_)
            | HostFault::Port(..) => false,
        };
        let outside = self
            .source
            .state()
            .networks()
            .forwards_of(server.id)
            .map(|forwards| forwards.outside.address);
        let engine = self.source.site.engines.get(&server.place.host);
        engine.is_some_and(|engine| engine.is_plugged_in(server.id, self.now))
            && !self.lacks_forward(server)
            && server
                .profile
                .addresses()
                .map(|address| address.address)
                .chain(outside)
                .all(|address| self.source.is_routed(address))
            && (server.profile.nics.is_empty()
                || self
                    .source
                    .site
                    .phones
                    .path_faults
                    .get(&server.place.host)
                    .is_none_or(|path_fault| {
                        matches!(path_fault, PathFault::Split | PathFault::ProbesDropped)
                    }))
            && !self.source.site.phones.has_hung_servers(server.place.host)
            && self.source.machine_matches(server.place.host, |machine| {
                machine.power == Power::On && !machine.faults.iter().any(prevents_service)
            })
    }

    /// The alerts that every host finds, and those that a server's own host finds.
    pub(super) fn alerts_about(&self, server: &Server) -> Vec<Alert> {
        let views = &self.source.views;
        let host = server.place.host;
        let now = self.source.clock();
        let cluster = ClusterView {
            this_host: host,
            leader: Some(host),
            ..ClusterView::from_log(&views.hosts, views.applied())
        };
        let is_broken = self.source.machine_matches(host, |machine| {
            machine
                .faults
                .contains(&HostFault::Pool(server.place.pool.clone()))
        });
        let fault = if self.source.state().inventory().is_shared(&server.place) {
            PoolFault::CephStalled
        } else {
            PoolFault::ReadOnly
        };
        let pool = PoolLiveness::new(
            server.place.pool.clone(),
            is_broken.then_some(fault),
            Some(Vec::new()),
        );
        let facts = OwnFacts {
            pools: self.source.is_following_leader(host).then(|| vec![pool]),
            ..OwnFacts::default()
        };
        [
            open_alerts(views, &cluster, &[], now),
            own_findings(Hosting::new(views, now), &cluster, &facts).found,
        ]
        .concat()
    }
}
