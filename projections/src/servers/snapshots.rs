//! The rules that take a snapshot of a server, find one, roll back to one and remove one.

use log_format::event::{Feature, Privilege, RecoveryPoint, SnapshotPurpose, TaskKind};
use log_format::ids::{HostId, RecoveryPointId, ServerId};

use super::Rules;
use crate::common::{RefusalText, Refused};
use crate::copies::MAX_SNAPSHOTS;
use crate::inventory::{Decided, Server, check_name, snapshot_leftover};

impl<'a> Rules<'a> {
    pub(crate) fn take_snapshot(self, id: ServerId, label: String) -> Decided {
        let server = self.base.server(id, Privilege::ServerEdit)?;
        check_name("label", &label)?;
        if self.copies().labels_of(id).contains(&label.as_str()) {
            return Err(Refused::Exists("snapshot", label));
        }
        self.copy_rules()
            .require_room_for_snapshot(server, MAX_SNAPSHOTS)?;
        self.customer_rules().require_quota_for_snapshot(server)?;
        self.base.refuse_if_busy(server, |task| {
            task.controls_start_and_stop() || task.has_own_epoch()
        })?;
        self.base.require_active_host(server.place.host)?;
        self.base.start_task(
            Some(server.subject()),
            server.place.clone(),
            TaskKind::Snapshot { label },
        )
    }

    pub(crate) fn roll_back(self, id: RecoveryPointId) -> Decided {
        let point = self.find_point(id)?;
        let server = self
            .base
            .server(point.server, Privilege::ServerEdit)
            .map_err(|refused| {
                let name = self.copies().subject_of(point).name;
                let detail = format!(
                    "{name} was deleted, so there is nothing to replace; restore it as a new server"
                );
                if self.inventory().server(point.server).is_none() {
                    Refused::conflict("vps_deleted", detail)
                } else {
                    refused
                }
            })?;
        let is_in_repository = self.copies().repository_of(point).is_some();
        if is_in_repository && !self.inventory().has(Feature::RetentionByTime) {
            let detail =
                "a backup in a repository replaces data only once all hosts are upgraded; restore it \
                          as a new server"
                    .to_owned();
            return Err(Refused::conflict("in_repository", detail));
        }
        // The server's own pool may still hold the same snapshot as the base of its next copy.
        let nearest = self
            .inventory()
            .point(server.id, id, &server.place)
            .unwrap_or(point);
        let from = if is_in_repository {
            &server.place
        } else {
            &nearest.place
        };
        self.base.require_active_host(server.place.host)?;
        self.base.require_active_host(from.host)?;
        let label = self
            .copy_rules()
            .label_for_replaced_data(server, "before-rollback-")?;
        self.customer_rules().require_quota_for_snapshot(server)?;
        let mut events = self.end_tasks_or_refuse(server, |task| task.run().is_some())?;
        let work = TaskKind::Rollback {
            point: id,
            from: from.clone(),
            label,
        };
        events.extend(self.copy_rules().start_rollback(server, work)?);
        Ok(events)
    }

    /// Finds a snapshot of the caller's customers. If several pools hold it, a copy that is only a
    /// base for incremental transfers is chosen last.
    pub(super) fn find_point(self, id: RecoveryPointId) -> Result<&'a RecoveryPoint, Refused> {
        let copies = self.inventory().points().filter(|point| {
            point.id == id && self.base.rights.has_access_to(&point.profile.customer)
        });
        let point = copies.min_by_key(|point| matches!(point.purpose, SnapshotPurpose::Base(_)));
        point.ok_or_else(|| Refused::NotFound("recovery point", id.to_string()))
    }

    /// Finds a server's recovery point on a host; without `id`, the newest one.
    pub(crate) fn find_replica(
        self,
        server: &'a Server,
        host: HostId,
        id: Option<RecoveryPointId>,
    ) -> Result<&'a RecoveryPoint, Refused> {
        let mut replicas_on_host = self
            .inventory()
            .replicas(server)
            .filter(|point| point.place.host == host);
        replicas_on_host
            .rfind(|point| id.is_none_or(|id| point.id == id))
            .ok_or_else(|| {
                let host = self.base.host_name(host);
                let name = &server.profile.name;
                let negation = if id.is_some() { "no such" } else { "no" };
                let detail = RefusalText::advised(
                    format!("host {host} has {negation} recovery point of {name}"),
                    format!("see `palisade server points {name}`"),
                );
                Refused::conflict("no_recovery_point", detail)
            })
    }

    pub(crate) fn remove_point(self, id: RecoveryPointId) -> Decided {
        let point = self.find_point(id)?;
        self.base.rights.require(Privilege::ReplicationEdit)?;
        if self.copies().is_pruned_elsewhere(point) {
            let detail = "this cluster removes nothing from that repository; run `restic forget` where it is pruned";
            return Err(Refused::conflict("still_in_use", detail.to_owned()));
        }
        if self.base.is_used_by_open_task(point) {
            return Err(Refused::InUse(id.to_string(), "tasks at work"));
        }
        let copies = self
            .inventory()
            .points_of(point.server)
            .iter()
            .filter(|copy| copy.id == id);
        Ok(self
            .base
            .mark_for_removal(None, copies.map(snapshot_leftover).collect()))
    }
}
