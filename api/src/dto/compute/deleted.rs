//! API responses about deleted servers and removed customers that can still be restored.

use api_types::Time;
use api_types::compute::{DeletedServer, RemovedCustomer};
use projections::copies::KeptServer;
use projections::customers::KeptCustomer;
use projections::inventory::Task;

use super::ComputeView;

impl ComputeView<'_> {
    pub(crate) fn deleted_server(self, kept: &KeptServer) -> DeletedServer {
        let point = self.compute.copies().point_of_kept(kept);
        let owner = self.compute.customers().removed_owner_of(kept.server.id);
        DeletedServer {
            id: kept.server.id.to_string(),
            name: kept.server.profile.name.clone(),
            customer: owner
                .map_or(&kept.server.profile.customer, |owner| &owner.name)
                .clone(),
            customer_removed: owner.is_some(),
            host: self.host(point.map_or(&kept.server.place, |point| &point.place).host),
            deleted_at: kept.deleted_at.into(),
            until: kept.until.into(),
            data_from: point.map(|point| point.taken_at.into()),
        }
    }

    pub(crate) fn removed_customer(self, customer: &KeptCustomer) -> RemovedCustomer {
        let servers = customer
            .servers
            .keys()
            .filter_map(|id| self.compute.copies().kept_server(*id));
        RemovedCustomer {
            id: customer.removed_at.nanos().to_string(),
            name: customer.name.clone(),
            removed_at: customer.removed_at.into(),
            until: customer.until.into(),
            servers: servers
                .map(|kept| kept.server.profile.name.clone())
                .collect(),
        }
    }

    pub(super) fn kept_until(self, task: &Task) -> Option<Time> {
        if !task.keeps_deleted() {
            return None;
        }
        let kept = self.compute.copies().kept_server(task.server()?)?;
        Some(kept.until.into())
    }
}
