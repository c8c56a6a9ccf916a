//! Begins and ends the outages that follow from the state of a server's host. Whether such an
//! outage is certain depends on the server's lease and fence.

use log_format::event::{ComputeEvent, Condition, Feature, OutageCause};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;

use super::Fold;
use crate::inventory::OutageReason;
use crate::servers::cause_of;

impl Fold<'_> {
    /// Updates the outages after an event has changed a host's state.
    pub(crate) fn update_outages_after(&mut self, event: &ComputeEvent, at: Timestamp) {
        if let ComputeEvent::FaultObserved(observed) = event {
            self.update_outages_of_host(observed.host, at);
        } else if let ComputeEvent::HostCapabilitiesReported(reported) = event {
            self.update_outages_of_host(reported.host, at);
        } else if let ComputeEvent::ServersAsked(asked) = event {
            for id in &asked.servers {
                self.update_outage_of_server(*id, Some(at), at);
            }
        }
    }

    /// Updates the outages of a host's servers after the host's state has changed.
    pub(crate) fn update_outages_of_host(&mut self, host: HostId, at: Timestamp) {
        for id in Vec::from_iter(
            self.inventory()
                .servers()
                .filter(|server| server.place.host == host)
                .map(|server| server.id),
        ) {
            self.update_outage_of_server(id, None, at);
        }
    }

    /// Begins or ends a server's outage as its host's state demands. `served_until` is when the
    /// server last answered, although its host had a fault.
    fn update_outage_of_server(
        &mut self,
        id: ServerId,
        served_until: Option<Timestamp>,
        at: Timestamp,
    ) -> Option<()> {
        let server = self
            .inventory()
            .server(id)
            .filter(|server| server.is_on && matches!(server.condition.0, Condition::Running(_)))?;
        let is_of_host = self.servers().outages().open_of(id).is_some_and(|open| {
            open.task.is_none()
                && matches!(open.cause, OutageCause::HostDown | OutageCause::Network)
        });
        match self
            .networks()
            .outage_of(server)
            .filter(|(outage, _)| *outage != OutageReason::Pool)
        {
            Some((outage, since)) => {
                let has_lapsed = self.failover().is_leased(server)
                    && self.failover().has_lease(server)
                    && !self.failover().is_kept_by_gateway(server)
                    && self
                        .inventory()
                        .leases_of(server.place.host)
                        .long_lease()
                        .is_zero();
                let is_known = outage == OutageReason::Uplink
                    || has_lapsed
                    || self.failover().unanswered_since(id).is_some();
                self.servers_mut()
                    .begin_outage(id, cause_of(outage), served_until.unwrap_or(since))?
                    .is_observed |= is_known;
            }
            None if is_of_host && self.networks().is_answering(id) => {
                let was_observed = self.servers().outages().open_of(id)?.is_observed;
                let until = if was_observed {
                    at
                } else {
                    self.servers().outages().open_of(id)?.from
                };
                self.servers_mut().end_outage(id, until);
            }
            None if is_of_host && !self.inventory().has(Feature::Observations) => {
                self.servers_mut().end_outage(id, at)
            }
            None => {}
        }
        Some(())
    }
}
