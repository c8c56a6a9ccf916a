//! The measured sizes of a customer's volumes and snapshots, as opposed to their configured sizes.

use engine_protocol::{EngineRequest, format_bytes};
use log_format::event::{
    EngineKind, Event, Feature, Output, PoolRef, Problem, ProblemCode, RecoveryPointMeasured,
    Resource, ServerOption, ServerSpec, SnapshotPurpose, Step, TaskKind, VolumeMeasured,
};
use log_format::ids::ServerId;

use super::quotas::{NOMINAL_DISK_BYTES, quota_usage_of};
use super::{Customers, Fold, Rules};
use crate::access::SYSTEM;
use crate::common::{RefusalText, Refused, Rejection};
use crate::inventory::{Server, Task};

/// A measured size counts once it differs by one part in this many, since storage adds overhead.
const TOLERANCE_DIVISOR: u64 = 16;

/// The clone of a large server without a limit may grow by one part in this many.
const CLONE_ROOM_DIVISOR: u64 = 4;

/// The bytes that a server counts as in the quota, given its volume's measured size.
fn counted_bytes(spec: &ServerSpec, measured: u64) -> u64 {
    let configured = quota_usage_of(spec, Resource::Disk);
    if configured.saturating_add(configured / TOLERANCE_DIVISOR) < measured {
        measured
    } else {
        configured
    }
}

impl Customers<'_> {
    /// The bytes with which a server counts for the quota of disks.
    pub(super) fn counted_disk_bytes(self, id: ServerId, spec: &ServerSpec) -> u64 {
        counted_bytes(
            spec,
            self.state
                .customer_limits
                .volumes
                .get(&id)
                .copied()
                .unwrap_or(0),
        )
    }

    /// Limits the disk of a customer's new container to the size that the quota counts for it. The
    /// limit may exceed a small pool, and then reserves nothing there. A restore gets no limit,
    /// because it brings back an existing server, which a limit might stop from working.
    pub(crate) fn limit_new_disk(self, spec: &mut ServerSpec, work: &TaskKind) {
        let needs_limit = spec.customer != SYSTEM
            && spec.engine == EngineKind::Lxc
            && ServerOption::disk_bytes(&spec.options).is_none();
        if !needs_limit || !self.inventory().has(Feature::ReservedRoom) {
            return;
        }
        if matches!(work, TaskKind::Create { .. } | TaskKind::Import) {
            spec.set(ServerOption::Disk(NOMINAL_DISK_BYTES));
        } else if let TaskKind::Clone { original } = work {
            let measured = self
                .state
                .customer_limits
                .volumes
                .get(original)
                .copied()
                .unwrap_or(0);
            spec.set(ServerOption::Disk(
                NOMINAL_DISK_BYTES.max(measured.saturating_add(measured / CLONE_ROOM_DIVISOR)),
            ));
        }
    }

    /// The bytes of a server's labelled snapshots. Each counts in full, because its data remains
    /// whatever the server overwrites.
    pub(super) fn snapshot_bytes_of(self, id: ServerId) -> u64 {
        let labelled = self
            .inventory()
            .points_of(id)
            .iter()
            .filter(|point| matches!(point.purpose, SnapshotPurpose::Labelled(_)));
        labelled
            .filter_map(|point| self.copies().facts(point)?.bytes)
            .fold(0, u64::saturating_add)
    }

    /// Whether the log should record that a server's volume has this size.
    pub fn is_size_unrecorded(self, server: &Server, bytes: u64) -> bool {
        let recorded_bytes = self.counted_disk_bytes(server.id, &server.profile);
        server.profile.customer != SYSTEM
            && recorded_bytes / TOLERANCE_DIVISOR
                < recorded_bytes.abs_diff(counted_bytes(&server.profile, bytes))
    }

    /// The request that measures what a task's current step makes, if a quota depends on it. Its
    /// answer is the step's output.
    pub fn measurement_for(self, task: &Task) -> Option<EngineRequest> {
        let server = self
            .inventory()
            .server(task.server()?)
            .filter(|server| server.profile.customer != SYSTEM)?;
        let has_quota = self
            .configured_quota(&server.profile.customer, Resource::Disk)
            .is_some();
        let step = task.step()?;
        if task.creates_server() && matches!(step, Step::MakeVolume | Step::Receive) {
            let has_old_data = !matches!(task.work, TaskKind::Create { .. });
            let is_unknown =
                server.profile.engine == EngineKind::Qemu || (has_quota && has_old_data);
            return is_unknown.then_some(EngineRequest::MeasureVolume(server.id));
        }
        (has_quota && task.is_charged && matches!(step, Step::Snapshot | Step::LastSnapshot)).then(
            || EngineRequest::Measure {
                server: server.id,
                pool: task.at.pool.clone(),
                point: task.point(),
            },
        )
    }

    /// The largest disk that the archive of an import may need; `None`: the pool alone limits it.
    pub fn import_limit(self, task: &Task) -> Option<u64> {
        let spec = task.profile.as_ref()?;
        let disk = ServerOption::disk_bytes(&spec.options).copied();
        if spec.customer == SYSTEM {
            return disk.filter(|bytes| *bytes > 0);
        }
        disk.or_else(|| {
            let quota = self.configured_quota(&spec.customer, Resource::Disk)?;
            Some(
                quota.saturating_sub(self.used_by_servers(&spec.customer, Resource::Disk))
                    + quota_usage_of(spec, Resource::Disk),
            )
        })
    }

    /// The largest disk allowed for a later copy pass of a machine that is migrated into the
    /// cluster. A host with an older version would refuse such a limit.
    pub fn import_pass_disk_limit(self, id: ServerId) -> Option<u64> {
        let disk = ServerOption::disk_bytes(&self.inventory().server(id)?.profile.options).copied();
        disk.filter(|bytes| *bytes > 0 && self.inventory().has(Feature::ReservedRoom))
    }
}

impl Fold<'_> {
    pub(crate) fn apply_volume_measured(&mut self, measured: &VolumeMeasured) {
        self.state
            .customer_limits
            .volumes
            .insert(measured.subject.id, measured.bytes);
    }
}

impl Rules<'_> {
    /// Checks that a pool can enforce the limits of an imported server. The default disk of a
    /// customer's server fits into every pool, so an export with that disk is accepted too.
    pub(crate) fn check_imported_limits(
        self,
        place: &PoolRef,
        spec: &ServerSpec,
    ) -> Result<(), Refused> {
        let mut limits = spec.options.clone();
        limits.retain(|limit| *limit != ServerOption::Disk(NOMINAL_DISK_BYTES));
        self.base.check_limits_in_pool(place, &limits)
    }

    /// Refuses to lift a disk limit. A disk without a limit would count as a small one, and could
    /// take the whole pool.
    pub(crate) fn refuse_lifted_disk_limit(
        self,
        spec: &ServerSpec,
        option: &ServerOption,
    ) -> Result<(), Refused> {
        let is_lifted =
            *option == ServerOption::Disk(0) && ServerOption::disk_bytes(&spec.options).is_some();
        if is_lifted && !self.base.is_provider() {
            return Err(Refused::invalid(
                option.name(),
                "0",
                "would be no limit, which only the provider allows; give a size",
            ));
        }
        Ok(())
    }

    pub(crate) fn record_volume_size(self, id: ServerId, bytes: u64) -> Option<Vec<Event>> {
        let server = self
            .inventory()
            .server(id)
            .filter(|server| server.place.host == self.base.origin)?;
        self.customers().is_size_unrecorded(server, bytes).then(|| {
            vec![
                VolumeMeasured {
                    subject: server.subject(),
                    bytes,
                }
                .into(),
            ]
        })
    }

    /// Fails a step whose result exceeds the quota. The task then removes that result.
    pub(crate) fn require_output_within_quota(
        self,
        task: &Task,
        output: Output,
    ) -> Result<Output, Problem> {
        let (Output::Measured(bytes), Some(server)) = (
            &output,
            task.server().and_then(|id| self.inventory().server(id)),
        ) else {
            return Ok(output);
        };
        let (what, growth) = match task.creates_server() {
            true => (
                "volume",
                counted_bytes(&server.profile, *bytes).saturating_sub(
                    self.customers()
                        .counted_disk_bytes(server.id, &server.profile),
                ),
            ),
            false => ("snapshot", *bytes),
        };
        let too_large = |refused| {
            let size = format_bytes(*bytes);
            let rejection = Rejection::from(refused);
            Problem::new(
                ProblemCode::NoSpace,
                format!("the {what} has {size}, and {rejection}"),
            )
        };
        self.check_growth(&server.profile.customer, Resource::Disk, growth)
            .map_err(too_large)
            .map(|()| output)
    }

    /// The event that records a size which a step has measured.
    pub(crate) fn size_event(self, task: &Task, output: &Output) -> Option<Event> {
        let (Output::Measured(bytes), server) = (output, self.inventory().server(task.server()?)?)
        else {
            return None;
        };
        if !task.creates_server() {
            return Some(
                RecoveryPointMeasured {
                    point: task.point(),
                    bytes: *bytes,
                }
                .into(),
            );
        }
        self.customers()
            .is_size_unrecorded(server, *bytes)
            .then(|| {
                VolumeMeasured {
                    subject: server.subject(),
                    bytes: *bytes,
                }
                .into()
            })
    }

    /// Refuses a customer's snapshot if the disk quota is used up. The snapshot's size is known
    /// only later.
    pub(crate) fn require_quota_for_snapshot(self, server: &Server) -> Result<(), Refused> {
        let customer = &server.profile.customer;
        let quota = if self.base.is_provider() {
            None
        } else {
            self.customers().quota(customer, Resource::Disk)
        };
        match quota
            .filter(|quota| *quota <= self.customers().used_by_servers(customer, Resource::Disk))
        {
            None => Ok(()),
            Some(quota) => Err(Refused::conflict(
                "quota_exceeded",
                RefusalText::advised(
                    format!(
                        "disks and snapshots fill the quota of {customer} for disk, {}, and this \
                         needs a further snapshot.",
                        format_bytes(quota)
                    ),
                    format!(
                        "Remove one, or the provider raises it with `palisade customer set \
                         {customer} --disk`"
                    ),
                ),
            )),
        }
    }

    /// Allows only one import of unknown size at a time, since it may use all the remaining quota.
    pub(crate) fn refuse_second_unsized_import(self, spec: &ServerSpec) -> Result<(), Refused> {
        let is_unsized = |spec: &ServerSpec| {
            spec.engine == EngineKind::Qemu && ServerOption::disk_bytes(&spec.options).is_none()
        };
        let is_unsized_import = |task: &Task| {
            task.work == TaskKind::Import
                && task.is_of_customer(&spec.customer)
                && task.profile.as_ref().is_some_and(is_unsized)
        };
        let has_quota = self
            .customers()
            .configured_quota(&spec.customer, Resource::Disk)
            .is_some();
        if has_quota && is_unsized(spec) && self.inventory().open_tasks().any(is_unsized_import) {
            let detail = RefusalText::advised(
                "another machine without a size is being imported",
                "wait for it, or add --disk SIZE",
            );
            return Err(Refused::conflict("vps_busy", detail));
        }
        Ok(())
    }
}
