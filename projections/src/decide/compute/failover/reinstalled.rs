//! Lets a reinstalled machine replace the host that it used to be, and sets its old volumes aside.

use std::net::IpAddr;

use log_format::event::{
    Condition, Destination, Event, Forwards, HostRenumbered, HostReplaced, Leftover, LeftoverKind,
    Pool, PoolRef, SiteRole, SnapshotPurpose, StoreKind, TaskKind,
};
use log_format::ids::{Epoch, HostId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;

use crate::decide::Refused;
use crate::decide::compute::leftovers::leftover_in;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::Compute;
use crate::decide::compute::state::task::Task;

impl Compute {
    /// The pools that a reinstalled host had before, and has yet to adopt.
    pub fn awaited_pools(&self, host: HostId) -> &[Pool] {
        self.awaited_pools.get(&host).map_or(&[], Vec::as_slice)
    }

    /// Whether a host has no pool yet, and this one may be about to come back with its data.
    pub fn awaits_pool(&self, place: &PoolRef) -> bool {
        self.awaited_pools(place.host)
            .iter()
            .any(|pool| pool.name == place.pool)
            && self
                .host(place.host)
                .is_none_or(|known| known.capabilities.pools.is_empty())
    }

    /// Why a silent host cannot be replaced by another machine now.
    pub(in crate::decide) fn why_cannot_replace(&self, host: HostId) -> Option<String> {
        if let Some(server) = self
            .servers_at(host)
            .find(|server| self.is_answering(server.id))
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
            .open_tasks()
            .filter(involves_host)
            .find(|task| !task.is_replacing_volume())?;
        Some(format!(
            "its task {:.8} has yet to end; try again in a minute",
            task.id.to_string()
        ))
    }

    /// Transfers the former host's state to the new host. Data in a shared pool stays with the
    /// former host, and is passed on as after any removal.
    pub(in crate::decide::compute) fn apply_host_replaced(
        &mut self,
        event: &HostReplaced,
        at: Timestamp,
    ) {
        let &HostReplaced { former, host } = event;
        let former_pools = self
            .host(former)
            .map(|known| known.capabilities.pools.clone())
            .unwrap_or_default();
        let (shared, mut local): (Vec<_>, Vec<_>) = former_pools
            .into_iter()
            .partition(|pool| pool.kind == StoreKind::Rbd);
        local.extend(self.awaited_pools.remove(&former).unwrap_or_default());
        if !local.is_empty() {
            self.awaited_pools.insert(host, local);
        }
        let transfer_place = |place: &mut PoolRef| {
            let is_transferred =
                place.host == former && shared.iter().all(|pool| pool.name != place.pool);
            place.host = if is_transferred { host } else { place.host };
            is_transferred
        };
        let transfer_host_id = |id: &mut HostId| *id = if *id == former { host } else { *id };
        for server in self.servers.values_mut() {
            if let Some(place) = &mut server.former_place {
                transfer_place(place);
            }
            if transfer_place(&mut server.place) {
                server.generation += 1;
                server.is_reconciled = false;
                server.condition = (Condition::Stopped(None), at);
                server.waived_at = None;
                self.fencing.forget_server(server.id);
            }
        }
        for point in self.points.values_mut().flatten() {
            transfer_place(&mut point.place);
            if let SnapshotPurpose::Base(target) = &mut point.purpose {
                transfer_place(target);
            }
        }
        for task in self.tasks.values_mut().filter(|task| task.end.is_none()) {
            transfer_place(&mut task.at);
            if let TaskKind::Rollback { from, .. } = &mut task.work {
                transfer_place(from);
            }
        }
        for plan in self.plans.values_mut() {
            for target in plan.copied_to.values_mut() {
                transfer_host_id(target);
            }
            if let Destination::Host(target, _) = &mut plan.schedule.destination {
                transfer_host_id(target);
            }
        }
        // The reinstalled host must stop and snapshot a volume before it wipes it.
        let transfer_leftover = |(mut leftover, task): (Leftover, _)| {
            if let (true, LeftoverKind::Volume(epoch)) =
                (transfer_place(&mut leftover.place), leftover.remains)
            {
                let point = u128::from_be_bytes(leftover.server.get()) ^ u128::from(at.nanos());
                leftover.remains =
                    LeftoverKind::Diverged(epoch, RecoveryPointId::new(point.to_be_bytes()));
            }
            (leftover, task)
        };
        self.leftovers = std::mem::take(&mut self.leftovers)
            .into_iter()
            .map(transfer_leftover)
            .collect();
        for added in self.images.values_mut() {
            added.places = std::mem::take(&mut added.places)
                .into_iter()
                .map(|mut pool| (transfer_place(&mut pool), pool).1)
                .collect();
        }
        self.routines
            .spent
            .retain(|leftover| leftover.place.host != former);
        for dataset in self.datasets.values_mut() {
            transfer_place(&mut dataset.place);
        }
        for (_, place) in self
            .sites
            .servers
            .values_mut()
            .filter_map(|server| server.expected.as_mut())
        {
            transfer_place(place);
        }
        self.change_forwards(
            |forwards| forwards.host == Some(former),
            |forwards| forwards.host.iter_mut().for_each(transfer_host_id),
        );
        self.sites
            .by_name
            .values_mut()
            .filter_map(|state| receiver_of(&mut state.site.role))
            .for_each(transfer_host_id);
        self.reapply_defaults();
    }

    /// Moves the forwards at a removed host's address to the host that has that address now.
    pub(in crate::decide::compute) fn adopt_forwards_at_addresses(
        &mut self,
        host: HostId,
        addresses: &[IpAddr],
    ) {
        let uses_one_of_addresses = |forwards: &Forwards| {
            forwards.host.is_some() && addresses.contains(&forwards.outside.address)
        };
        self.change_forwards(uses_one_of_addresses, |forwards| forwards.host = Some(host));
    }

    /// Applies a host's new addresses. A container is given its new outside address, and the host
    /// confirms the change.
    pub(in crate::decide::compute) fn apply_renumbered(&mut self, event: &HostRenumbered) {
        let new_address = |forwards: &Forwards| {
            let change = event
                .changed
                .iter()
                .find(|change| change.old == forwards.outside.address);
            if forwards.host == Some(event.host) {
                change.map(|change| change.new)
            } else {
                None
            }
        };
        let renumber = |forwards: &mut Forwards| {
            forwards.outside.address = new_address(forwards).unwrap_or(forwards.outside.address)
        };
        for id in self.change_forwards(|forwards| new_address(forwards).is_some(), renumber) {
            if let Some(server) = self.servers.get_mut(&id).filter(|server| server.is_on) {
                server.generation += 1;
                server.is_reconciled = false;
                server.is_outdated = true;
            }
        }
        self.adopt_forwards_at_addresses(event.host, &event.addresses);
        // A hook may have given a router the old address.
        if event.peer.is_some() {
            self.run_hooks_again(|_, holder| holder.host == event.host);
        }
    }
}

const fn receiver_of(role: &mut SiteRole) -> Option<&mut HostId> {
    if let SiteRole::Source(policy) = role {
        Some(&mut policy.host)
    } else {
        None
    }
}

impl Rules<'_> {
    /// Marks a stale volume, whose server runs on another host, as data left behind.
    pub(in crate::decide::compute) fn leave_behind(
        &self,
        place: &PoolRef,
        id: ServerId,
    ) -> Decided {
        self.require_adopted_pool(place)?;
        let server = self
            .compute
            .server(id)
            .ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?;
        if self.compute.knows_volume_at(id, place.host) || self.compute.is_shared(place) {
            return Ok(Vec::new());
        }
        // A task with its own epoch clears the old volume by itself.
        self.refuse_if_busy(server, Task::has_own_epoch)?;
        Ok(self.set_aside(place, id, server.epoch))
    }

    /// The events that make a host keep a server's volume as data left behind.
    pub(in crate::decide::compute) fn set_aside(
        &self,
        place: &PoolRef,
        id: ServerId,
        epoch: Epoch,
    ) -> Vec<Event> {
        let leftover_kind = LeftoverKind::Diverged(
            epoch,
            RecoveryPointId::new(self.unique_bytes(b"left behind")),
        );
        self.mark_for_removal(None, vec![leftover_in(place, id, leftover_kind)])
    }
}
