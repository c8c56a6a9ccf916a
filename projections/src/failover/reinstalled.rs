//! Lets a reinstalled machine replace the host that it used to be, and sets its old volumes aside.

use log_format::event::{Event, HostReplaced, LeftoverKind, PoolRef};
use log_format::ids::{Epoch, HostId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;

use super::{Failover, Fold, Rules};
use crate::common::Refused;
use crate::inventory::{Decided, Task, leftover_in};

impl<'a> Failover<'a> {
    /// Whether a host has no pool yet, and this one may be about to come back with its data.
    pub fn awaits_pool(self, place: &PoolRef) -> bool {
        self.inventory()
            .pools_to_adopt(place.host)
            .iter()
            .any(|pool| pool.name == place.pool)
            && self
                .inventory()
                .host(place.host)
                .is_none_or(|known| known.capabilities.pools.is_empty())
    }

    /// Why a silent host cannot be replaced by another machine now.
    pub(crate) fn why_cannot_replace(self, host: HostId) -> Option<String> {
        if let Some(server) = self
            .inventory()
            .servers_at(host)
            .find(|server| self.networks().is_answering(server.id))
        {
            return Some(format!(
                "its server {} still answers on the network",
                server.profile.name
            ));
        }
        let involves_host = |task: &&Task| {
            task.at.host == host || task.work.target().is_some_and(|to| to.host == host)
        };
        let task = self
            .inventory()
            .open_tasks()
            .filter(involves_host)
            .find(|task| !task.is_replacing_volume())?;
        Some(format!(
            "its task {:.8} has yet to end; try again in a minute",
            task.id.to_string()
        ))
    }
}

impl Fold<'_> {
    /// Transfers the former host's state to the new host.
    pub(crate) fn apply_host_replaced(&mut self, event: &HostReplaced, at: Timestamp) {
        let transfer = self.inventory().host_transfer(event);
        for id in self.inventory_mut().transfer_host(&transfer, at) {
            self.networks_mut().forget_fence(id);
        }
        self.copies_mut().transfer_host(&transfer);
        self.sites_mut().transfer_host(&transfer);
        self.servers_mut().change_forwards(
            |forwards| forwards.host == Some(event.former),
            |forwards| forwards.host = Some(event.host),
        );
        self.copies_mut().reapply_defaults();
    }
}

impl Rules<'_> {
    /// Marks a stale volume, whose server runs on another host, as data left behind.
    pub(crate) fn leave_behind(self, place: &PoolRef, id: ServerId) -> Decided {
        self.server_rules().require_adopted_pool(place)?;
        let server = self
            .inventory()
            .server(id)
            .ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?;
        if self.failover().knows_volume_at(id, place.host) || self.inventory().is_shared(place) {
            return Ok(Vec::new());
        }
        // A task with its own epoch clears the old volume by itself.
        self.base.refuse_if_busy(server, Task::has_own_epoch)?;
        Ok(self.set_aside(place, id, server.epoch))
    }

    /// The events that make a host keep a server's volume as data left behind.
    pub(crate) fn set_aside(self, place: &PoolRef, id: ServerId, epoch: Epoch) -> Vec<Event> {
        let leftover_kind = LeftoverKind::Diverged(
            epoch,
            RecoveryPointId::new(self.base.unique_bytes(b"left behind")),
        );
        self.base
            .mark_for_removal(None, vec![leftover_in(place, id, leftover_kind)])
    }
}
