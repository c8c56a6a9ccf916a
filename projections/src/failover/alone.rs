//! Reconciles the log after an administrator has started a server from its recovery point on an
//! isolated host.

use log_format::event::{
    ComputeEvent, Event, Leftover, LeftoverKind, LeftoverRemoved, PoolRef, ServerMoved,
    ServerRanAlone, ServerRemembered, ServerSpec, TaskKind,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId};

use super::{Failover, Rules};
use crate::access::SYSTEM;
use crate::inventory::{Task, leftover_in};

impl Rules<'_> {
    /// Records a start on an isolated host as a forced takeover from `holder`, whose data is left
    /// behind. If the server has got another host meanwhile, the isolated host's data is left
    /// behind instead.
    pub(super) fn record_isolated_start(
        self,
        id: ServerId,
        pool: String,
        holder: HostId,
    ) -> Option<Vec<Event>> {
        let host = self.base.origin;
        if self.failover().knows_volume_at(id, host) {
            return None;
        }
        let server = self.inventory().server(id)?;
        let isolated_pool =
            Some(PoolRef { host, pool }).filter(|place| self.inventory().pool(place).is_some())?;
        let can_be_ended = |task: &Task| {
            matches!(
                task.work,
                TaskKind::Copy { .. }
                    | TaskKind::Snapshot { .. }
                    | TaskKind::Update { .. }
                    | TaskKind::Restart
                    | TaskKind::Stop { .. }
            ) || (task.changes_host() && !task.target_owns_server() && !task.may_have_arrived())
        };
        let mut events = self
            .server_rules()
            .end_tasks_or_refuse(server, can_be_ended)
            .ok()?;
        // A pending takeover to this host has made no volume, and its cleanup would wipe this one.
        let is_wipe = |leftover: &Leftover| {
            (leftover.server, leftover.place.host) == (id, host)
                && matches!(leftover.remains, LeftoverKind::Volume(_))
        };
        for event in &mut events {
            if let Event::Compute(event) = event
                && let ComputeEvent::LeftoversNoted(noted) = &mut **event
            {
                noted.leftovers.retain(|leftover| !is_wipe(leftover));
            }
        }
        let wipes = self
            .inventory()
            .leftovers()
            .filter(|(leftover, _)| is_wipe(leftover));
        events.extend(wipes.map(|(leftover, _)| {
            LeftoverRemoved {
                leftover: leftover.clone(),
            }
            .into()
        }));
        let task_epochs = self
            .inventory()
            .open_tasks()
            .filter(|task| task.server() == Some(id))
            .map(|task| task.epoch.next());
        let epoch = task_epochs.fold(server.epoch, Ord::max).next();
        events.push(
            ServerRanAlone {
                subject: server.subject(),
                host,
                epoch: epoch.next(),
            }
            .into(),
        );
        let isolated_host_wins =
            server.place.host == holder && !self.inventory().is_shared(&server.place);
        events.extend(isolated_host_wins.then(|| {
            ServerMoved {
                subject: server.subject(),
                to: isolated_pool.clone(),
                mac_held_by: None,
            }
            .into()
        }));
        let left_behind = LeftoverKind::Diverged(
            epoch,
            RecoveryPointId::new(self.base.unique_bytes(b"left behind")),
        );
        events.extend(self.base.mark_for_removal(
            None,
            vec![leftover_in(
                if isolated_host_wins {
                    &server.place
                } else {
                    &isolated_pool
                },
                id,
                left_behind,
            )],
        ));
        Some(events)
    }

    /// Records a start on an isolated host of a server that is deleted in the log. Its data there
    /// is kept as left behind, with the settings that the host reports if the log has none.
    pub(super) fn record_isolated_start_of_deleted(
        self,
        id: ServerId,
        pool: String,
        reported_spec: ServerSpec,
    ) -> Option<Vec<Event>> {
        let host = self.base.origin;
        (self.inventory().server(id).is_none() && !self.failover().knows_volume_at(id, host))
            .then_some(())?;
        let isolated_pool =
            Some(PoolRef { host, pool }).filter(|place| self.inventory().pool(place).is_some())?;
        let mut events = Vec::new();
        if self.copies().settings_granted_to(id).is_none() {
            events.push(
                ServerRemembered {
                    server: id,
                    profile: self
                        .server_rules()
                        .checked_foreign_spec(&reported_spec, SYSTEM)
                        .ok()?,
                }
                .into(),
            );
        }
        let point = RecoveryPointId::new(self.base.unique_bytes(b"left behind"));
        let leftover = leftover_in(
            &isolated_pool,
            id,
            LeftoverKind::Diverged(self.customers().epoch_of_deleted(id), point),
        );
        Some([events, self.base.mark_for_removal(None, vec![leftover])].concat())
    }
}

impl Failover<'_> {
    /// Whether the log has a volume of a server on a host: as the server's own, or as one to keep.
    pub fn knows_volume_at(self, id: ServerId, host: HostId) -> bool {
        let is_kept = |leftover: &Leftover| {
            (leftover.server, leftover.place.host) == (id, host)
                && matches!(leftover.remains, LeftoverKind::Diverged(..))
        };
        self.inventory()
            .server(id)
            .is_some_and(|server| server.place.host == host)
            || self
                .inventory()
                .leftovers()
                .any(|(leftover, _)| is_kept(leftover))
    }
}
