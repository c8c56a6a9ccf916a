//! The rules for deleting a server, and for undoing that while its data is kept.

use std::time::Duration;

use log_format::event::{
    Event, Leftover, LeftoverKind, PoolRef, Privilege, Problem, ProblemCode, PurgeCause,
    RecoveryPoint, RecoveryPointKept, ServerAdded, ServerKept, ServerPurged, ServerRemoved,
    ServerSpec, ServerUndeleted, SnapshotPurpose, Step, Subject, TaskKind, TaskOutcome,
    TaskPlanned,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::command::NewRestore;
use super::reachability::Origin;
use super::{Rules, Servers};
use crate::access::SYSTEM;
use crate::common::{RefusalText, Refused};
use crate::copies::KeptServer;
use crate::customers::CustomerStage;
use crate::inventory::{
    Decided, MAX_SERVERS, Requirements, Server, Task, leftover_in, snapshot_leftover,
};
use crate::networks::{NicRequest, OldAddresses};

/// How long a deleted server or a removed customer can come back.
pub const KEPT_FOR: Duration = Duration::from_secs(7 * 86_400);

/// The most deleted servers that are kept per customer. They count towards no quota.
const MAX_KEPT_OF_CUSTOMER: usize = 64;

impl Servers<'_> {
    /// Whether a deletion leaves nothing in the server's pool, so that its whole image can be
    /// removed.
    pub fn empties_image(self, task: &Task) -> bool {
        let mut points = task
            .server()
            .into_iter()
            .flat_map(|id| self.inventory().points_of(id));
        let is_read = |point: &RecoveryPoint| {
            self.inventory()
                .open_tasks()
                .any(|other| other.source_point() == Some(point.id))
        };
        task.work == TaskKind::Delete
            && task.result_of(Step::Snapshot).is_none()
            && !points.any(|point| {
                point.place == task.at && (self.copies().is_unexamined(point) || is_read(point))
            })
    }

    /// Whether kept data may have to be erased, or a customer is being undeleted.
    pub(crate) fn has_work_for_kept_data(self, now: Timestamp) -> bool {
        let is_due =
            |kept: &KeptServer| kept.until <= now || self.copies().point_of_kept(kept).is_none();
        self.copies().kept_records().any(is_due)
            || self
                .customers()
                .kept_customers()
                .any(|customer| customer.stage != CustomerStage::Removed || customer.until <= now)
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn delete(self, id: ServerId, is_purged: bool) -> Decided {
        if is_purged && let Some(kept) = self.copies().kept_server(id) {
            return self
                .find_kept_server(id)
                .and_then(|_| self.purge(kept, PurgeCause::Asked));
        }
        let server = self.base.server(id, Privilege::ServerEdit)?;
        let mut events = self.end_tasks_or_refuse(server, |task| {
            task.run().is_some() || self.waits_for_silent_host(task)
        })?;
        events.extend(self.base.start_task(
            Some(server.subject()),
            server.place.clone(),
            TaskKind::Delete,
        )?);
        if !is_purged {
            self.require_room_to_keep(server)?;
            let steps = vec![Step::Stop, Step::Snapshot, Step::Wipe];
            events.push(
                TaskPlanned {
                    task: self.base.new_task_id(),
                    steps,
                    cause: None,
                }
                .into(),
            );
        }
        Ok(events)
    }

    /// Handles a failed snapshot before a deletion. The deletion goes on without it if there is no
    /// volume. In a full pool it fails, since the user may prefer to erase the server; a customer's
    /// removal cannot offer that choice. In that case, and after any other failure, the host keeps
    /// the volume as data left behind as soon as it can.
    pub(crate) fn after_failed_deletion_snapshot(
        self,
        task: &Task,
        problem: &Problem,
    ) -> Vec<Event> {
        if problem.code == ProblemCode::Missing {
            return vec![
                TaskPlanned {
                    task: task.id,
                    steps: vec![Step::Stop, Step::Wipe],
                    cause: None,
                }
                .into(),
            ];
        }
        let deleted_individually = task
            .subject
            .as_ref()
            .filter(|server| self.customers().removal_of(&server.customer).is_none());
        if problem.code != ProblemCode::NoSpace {
            return self.base.end_task(task, TaskOutcome::Completed);
        }
        let Some(server) = deleted_individually else {
            return self.base.end_task(task, TaskOutcome::Completed);
        };
        let name = &server.name;
        let detail = format!(
            "{name} is not removed, since its pool has no room to keep its data for an undelete; make room, \
             or erase it for good with `palisade server remove {name} --purge`"
        );
        self.base.end_task(
            task,
            TaskOutcome::Failed(Problem::new(ProblemCode::NoSpace, detail)),
        )
    }

    /// Completes a deletion. If the server's host has not answered, only the name and the addresses
    /// are freed, so the newer data on that host stays.
    pub(crate) fn complete_deletion(
        self,
        task: &Task,
        server: &Server,
        events: &mut Vec<Event>,
        leftovers: &mut Vec<Leftover>,
    ) {
        let is_abandoned = matches!(task.step(), Some(Step::Stop | Step::Snapshot));
        #[cfg(bug = "dead_host_wipes")]
        let is_abandoned = is_abandoned && !log_format::planted::is_on("dead_host_wipes");
        let last_point = self.last_point_of(task, server);
        let has_own_data =
            task.keeps_deleted() && (is_abandoned || task.result_of(Step::Snapshot).is_some());
        let stays = |point: &&RecoveryPoint| match point.purpose {
            _ if last_point.as_ref().is_some_and(|last_point| {
                (last_point.id, &last_point.place) == (point.id, &point.place)
            }) =>
            {
                true
            }
            SnapshotPurpose::Backup(_) | SnapshotPurpose::FromSite(_) => true,
            SnapshotPurpose::Labelled(_) if has_own_data => true,
            SnapshotPurpose::Replica(_)
            | SnapshotPurpose::Base(_)
            | SnapshotPurpose::Diverged
            | SnapshotPurpose::Labelled(_)
            | SnapshotPurpose::SentToSite(_)
            | SnapshotPurpose::Deleted => self.copies().is_unexamined(point),
        };
        leftovers.extend(
            self.inventory()
                .points_of(server.id)
                .iter()
                .filter(|point| !stays(point))
                .map(snapshot_leftover),
        );
        leftovers.extend(task.step().map(|_| match is_abandoned {
            true => leftover_in(
                &task.at,
                server.id,
                LeftoverKind::Diverged(task.epoch, task.point()),
            ),
            false => leftover_in(&task.at, server.id, LeftoverKind::Volume(task.epoch)),
        }));
        let newest = has_own_data
            .then(|| task.point())
            .or(last_point.as_ref().map(|last_point| last_point.id));
        events.extend(last_point.map(|point| RecoveryPointKept { point }.into()));
        let until = self.base.now.clock.after(KEPT_FOR);
        events.extend(newest.map(|point| {
            ServerKept {
                subject: server.subject(),
                point,
                until,
            }
            .into()
        }));
        events.push(
            ServerRemoved {
                subject: server.subject(),
            }
            .into(),
        );
        events.extend(self.copy_rules().pass_schedules_to_successor(server));
        events.extend(
            self.network_rules()
                .unname_endpoints(server.profile.addresses().map(|address| address.address)),
        );
    }

    /// The snapshot that a deletion has taken, or else the server's newest recovery point.
    fn last_point_of(self, task: &Task, server: &Server) -> Option<RecoveryPoint> {
        let purpose = task.keeps_deleted().then_some(SnapshotPurpose::Deleted)?;
        let Some(snapshot_result) = task.result_of(Step::Snapshot) else {
            return self
                .inventory()
                .replicas(server)
                .next_back()
                .map(|point| RecoveryPoint {
                    purpose,
                    ..point.clone()
                });
        };
        let place = task.at.clone();
        let taken_at = self.base.to_clock_time(snapshot_result.at);
        let is_still_available =
            self.base.hosts.is_active(place.host).is_some() || self.inventory().is_shared(&place);
        is_still_available.then(|| RecoveryPoint {
            server: server.id,
            id: task.point(),
            place,
            purpose,
            taken_at,
            profile: server.profile.clone(),
        })
    }

    fn find_kept_server(self, id: ServerId) -> Result<&'a KeptServer, Refused> {
        let kept = self.copies().kept_server(id).filter(|kept| {
            self.base
                .rights
                .has_access_to(&kept.server.profile.customer)
        });
        let kept = kept.ok_or_else(|| Refused::NotFound("deleted server", id.to_string()))?;
        self.base
            .rights
            .require(Privilege::ServerEdit)
            .map(|()| kept)
    }

    /// Brings a deleted server back. `is_on` says whether it starts; with `None` it starts if it
    /// was switched on.
    pub(crate) fn undelete(
        self,
        id: ServerId,
        name: Option<String>,
        is_on: Option<bool>,
    ) -> Decided {
        let kept = self.find_kept_server(id)?;
        let point = self.point_for_undelete(kept)?;
        let old_spec = &kept.server.profile;
        let name = name.unwrap_or_else(|| old_spec.name.clone());
        if self.inventory().server_named(&name).is_some() {
            let detail = RefusalText::advised(
                format!("there is another server {name} now"),
                "bring this one back with `--as NEW-NAME`",
            );
            return Err(Refused::conflict("already_exists", detail));
        }
        let nic = (!old_spec.nics.is_empty()).then(NicRequest::default);
        // The other cluster knows the id, and would take this server for the one that it has.
        if kept.is_of_two_clusters {
            let point = point.id;
            let name = Some(name);
            return self.restore(NewRestore {
                point,
                name,
                nic,
                with_trunks: false,
                customer: None,
            });
        }
        self.check_name_is_free(&name)?;
        let old = self.servers().with_own_networks(ServerSpec {
            name,
            ..old_spec.clone()
        });
        let mut profile = match nic {
            Some(nic) => {
                self.copy_rules()
                    .spec_with_copied_nics(&old, &nic, OldAddresses::KeptIfFree)?
            }
            None => old,
        };
        self.servers()
            .avoid_conflicts_with_original(&mut profile, id, false);
        let place = self.place_for_copy_of(point, Requirements::with_capacity(&profile))?;
        self.require_room_for_server()?;
        self.customers().add_limits_for_quotas(&mut profile);
        self.customer_rules()
            .add_customers_limits(&mut profile, &place, Some(id));
        let subject = Subject {
            id,
            name: profile.name.clone(),
            customer: profile.customer.clone(),
        };
        let is_on = is_on.unwrap_or(kept.server.is_on);
        let reachability_events =
            self.restore_reachability_events(id, &profile, old_spec, Origin::Log);
        let mut events = vec![
            ServerAdded {
                server: id,
                profile,
                place: place.clone(),
                is_on,
            }
            .into(),
            ServerUndeleted {
                subject: subject.clone(),
                epoch: kept.server.epoch.next(),
            }
            .into(),
        ];
        events.extend(self.base.start_task(
            Some(subject),
            place,
            TaskKind::Restore {
                of: id,
                point: point.id,
            },
        )?);
        events.extend(self.copy_rules().list_in_schedules_again(id));
        events.extend(reachability_events);
        Ok(events)
    }

    fn point_for_undelete(self, kept: &KeptServer) -> Result<&'a RecoveryPoint, Refused> {
        let name = &kept.server.profile.name;
        let point = self.copies().point_of_kept(kept);
        if let Some(customer) = self.customers().removed_owner_of(kept.server.id) {
            let name = &customer.name;
            let detail = format!(
                "that is a server of the removed customer {name}; run `palisade customer undelete {name}`"
            );
            return Err(Refused::conflict("still_in_use", detail));
        }
        if let Some(awaited) = self.copies().removal_blocking_undelete(kept) {
            let host = self.base.host_name(awaited.place.host);
            let fault = format!("host {host} has yet to finish the deletion of {name}");
            let wait = "try again when it has";
            let detail = match point.filter(|point| point.place.host != awaited.place.host) {
                Some(older) => {
                    let id = older.id.to_string();
                    let remedy = format!(
                        "{wait}, or take older data with `palisade backup restore {id:.8}`"
                    );
                    RefusalText::advised(fault, remedy)
                }
                None => format!("{fault}; {wait}").into(),
            };
            return Err(Refused::conflict("vps_busy", detail));
        }
        point.ok_or_else(|| {
            Refused::conflict("no_recovery_point", format!("the data of {name} is gone"))
        })
    }

    pub(crate) fn complete_undelete(self, server: &Server, leftovers: &mut Vec<Leftover>) {
        let Some(kept) = self.copies().kept_record(server.id) else {
            return;
        };
        let is_spent = |point: &&RecoveryPoint| {
            point.purpose == SnapshotPurpose::Deleted || point.id == kept.point
        };
        let spent = self
            .inventory()
            .points_of(server.id)
            .iter()
            .filter(is_spent);
        leftovers.extend(
            spent
                .filter(|point| !self.is_read_by_others(point))
                .map(snapshot_leftover),
        );
    }

    fn is_read_by_others(self, point: &RecoveryPoint) -> bool {
        self.inventory()
            .open_tasks()
            .any(|task| task.source_point() == Some(point.id) && !self.copies().is_undelete(task))
    }

    pub(crate) fn purge(self, kept: &KeptServer, cause: PurgeCause) -> Decided {
        let id = kept.server.id;
        let (points_to_erase, other_points): (Vec<_>, Vec<_>) = self
            .inventory()
            .points_of(id)
            .iter()
            .partition(|point| self.copies().is_kept_for_undelete(point));
        if points_to_erase
            .iter()
            .any(|point| self.base.is_used_by_open_task(point))
        {
            return Err(Refused::InUse(
                kept.server.profile.name.clone(),
                "tasks at work",
            ));
        }
        // A full Ceph takes no write, not even one that removes a snapshot.
        let is_stuck = |place: &&PoolRef| {
            self.inventory().is_shared(place)
                && self.inventory().pool_broken_since(place).is_some()
                && self.copies().removal_blocking_undelete(kept).is_none()
                && other_points.iter().all(|point| point.place != **place)
        };
        let whole_image = points_to_erase
            .iter()
            .map(|point| &point.place)
            .find(is_stuck);
        let whole_image = whole_image
            .map(|place| leftover_in(place, id, LeftoverKind::Image(kept.server.epoch, None)));
        let leftovers = points_to_erase
            .into_iter()
            .map(snapshot_leftover)
            .chain(whole_image)
            .collect();
        let purged = ServerPurged {
            subject: kept.server.subject(),
            cause,
        };
        Ok([
            vec![purged.into()],
            self.base.mark_for_removal(None, leftovers),
        ]
        .concat())
    }

    /// Erases the next deleted server whose retention period has ended.
    pub(crate) fn purge_due_server(self) -> Option<Vec<Event>> {
        let has_expired = |kept: &&KeptServer| {
            kept.until <= self.base.now.clock
                || (self.copies().point_of_kept(kept).is_none()
                    && self.copies().removal_blocking_undelete(kept).is_none())
        };
        let mut expired = self.copies().kept_records().filter(has_expired);
        expired.find_map(|kept| self.purge(kept, PurgeCause::Expired).ok())
    }

    /// Refuses a deletion if too many deleted servers are kept, since none of them is erased early.
    fn require_room_to_keep(self, server: &Server) -> Result<(), Refused> {
        let customer = &server.profile.customer;
        // The removal of a customer has promised to keep all its servers.
        if self.customers().removal_of(customer).is_some() {
            return Ok(());
        }
        let of_customer = self
            .customers()
            .kept_servers()
            .filter(|kept| kept.server.profile.customer == *customer);
        let limit_text = if customer != SYSTEM && of_customer.count() >= MAX_KEPT_OF_CUSTOMER {
            format!("{customer} has {MAX_KEPT_OF_CUSTOMER} deleted servers")
        } else if self.copies().kept_records().len() >= MAX_SERVERS {
            format!("the cluster has {MAX_SERVERS} deleted servers")
        } else {
            return Ok(());
        };
        let detail = RefusalText::advised(
            format!("{limit_text} that can come back"),
            "erase one of them, or this one, with `palisade server remove NAME --purge`",
        );
        Err(Refused::conflict("list_full", detail))
    }
}
