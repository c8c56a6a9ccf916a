//! What a customer's volumes and snapshots really take, beside what their settings say.

use engine_protocol::{EngineRequest, format_bytes};
use log_format::event::{
    EngineKind, Event, Feature, JobKind, Output, RecoveryPointMeasured, PoolRef, Problem, ProblemCode, Resource,
    SnapshotPurpose, Step, VolumeMeasured, VpsOption, VpsSpec,
};
use log_format::ids::VpsId;

use super::quotas::{NOMINAL_DISK_BYTES, taken_by};
use crate::decide::compute::rules::Rules;
use crate::decide::compute::state::job::Job;
use crate::decide::compute::state::{Compute, Vps};
use crate::decide::{Refused, Rejection, SYSTEM};

/// A measured size counts once it differs by this fraction, since stores add bytes of their own.
const TOLERANCE_DIVISOR: u64 = 16;
/// The clone of a large server without a limit may grow by this fraction.
const CLONE_ROOM_DIVISOR: u64 = 4;

/// The bytes with which a server is counted if its volume has this size.
fn counted(spec: &VpsSpec, measured: u64) -> u64 {
    let said = taken_by(spec, Resource::Disk);
    if said.saturating_add(said / TOLERANCE_DIVISOR) < measured { measured } else { said }
}

impl Compute {
    /// The bytes with which a server counts for the quota of disks.
    pub(super) fn disk_of(&self, id: VpsId, spec: &VpsSpec) -> u64 {
        counted(spec, self.customer_limits.volumes.get(&id).copied().unwrap_or(0))
    }

    /// Gives a customer's new container the disk with which his quota counts it. It may be larger
    /// than a small pool, and then reserves nothing there. A restore brings an existing server
    /// back, which a limit might stop.
    pub(in crate::decide::compute) fn limit_new_disk(&self, spec: &mut VpsSpec, work: &JobKind) {
        let needs_limit = spec.partition != SYSTEM
            && spec.engine == EngineKind::Lxc
            && VpsOption::disk_bytes(&spec.options).is_none();
        if !needs_limit || !self.has(Feature::ReservedRoom) {
            return;
        }
        if matches!(work, JobKind::Create { .. } | JobKind::Import) {
            spec.set(VpsOption::Disk(NOMINAL_DISK_BYTES));
        } else if let JobKind::Clone { original } = work {
            let measured = self.customer_limits.volumes.get(original).copied().unwrap_or(0);
            spec.set(VpsOption::Disk(
                NOMINAL_DISK_BYTES.max(measured.saturating_add(measured / CLONE_ROOM_DIVISOR)),
            ));
        }
    }

    /// The bytes of a server's labelled snapshots. Each counts whole: its data stays, whatever the
    /// server overwrites.
    pub(super) fn snapshot_bytes_of(&self, id: VpsId) -> u64 {
        let labelled =
            self.points_of(id).iter().filter(|point| matches!(point.purpose, SnapshotPurpose::Labelled(_)));
        labelled.filter_map(|point| self.facts(point)?.bytes).fold(0, u64::saturating_add)
    }

    /// Whether the log should record that a server's volume has this size.
    pub fn is_size_unrecorded(&self, vps: &Vps, bytes: u64) -> bool {
        let known = self.disk_of(vps.id, &vps.profile);
        vps.profile.partition != SYSTEM
            && known / TOLERANCE_DIVISOR < known.abs_diff(counted(&vps.profile, bytes))
    }

    /// The request that measures what a job's current step makes, if a quota depends on it. Its
    /// answer is the step's output.
    pub fn measurement_for(&self, job: &Job) -> Option<EngineRequest> {
        let vps = self.vps(job.vps()?).filter(|vps| vps.profile.partition != SYSTEM)?;
        let has_quota = self.own_quota(&vps.profile.partition, Resource::Disk).is_some();
        let step = job.step()?;
        if job.creates_server() && matches!(step, Step::MakeVolume | Step::Receive) {
            let has_old_data = !matches!(job.work, JobKind::Create { .. });
            let is_unknown = vps.profile.engine == EngineKind::Qemu || (has_quota && has_old_data);
            return is_unknown.then_some(EngineRequest::MeasureVolume(vps.id));
        }
        (has_quota && job.is_charged && matches!(step, Step::Snapshot | Step::LastSnapshot))
            .then(|| EngineRequest::Measure { vps: vps.id, pool: job.at.pool.clone(), point: job.point() })
    }

    /// The largest disk that the archive of an import may need; `None`: the pool alone limits it.
    pub fn import_limit(&self, job: &Job) -> Option<u64> {
        let spec = job.profile.as_ref()?;
        let disk = VpsOption::disk_bytes(&spec.options).copied();
        if spec.partition == SYSTEM {
            return disk.filter(|bytes| *bytes > 0);
        }
        disk.or_else(|| {
            let room = self.own_quota(&spec.partition, Resource::Disk)?;
            Some(
                room.saturating_sub(self.used_by_servers(&spec.partition, Resource::Disk))
                    + taken_by(spec, Resource::Disk),
            )
        })
    }

    /// The same for a later pass of a machine that moves in. An older host would refuse it.
    pub fn pass_limit(&self, id: VpsId) -> Option<u64> {
        let disk = VpsOption::disk_bytes(&self.vps(id)?.profile.options).copied();
        disk.filter(|bytes| *bytes > 0 && self.has(Feature::ReservedRoom))
    }
}

impl Rules<'_> {
    /// Like `check_limits_in_pool`, for the settings of an import. The disk that a customer's server
    /// gets by default fits into every pool, so its export does too.
    pub(in crate::decide::compute) fn check_imported_limits(
        &self,
        place: &PoolRef,
        spec: &VpsSpec,
    ) -> Result<(), Refused> {
        let mut limits = spec.options.clone();
        limits.retain(|limit| *limit != VpsOption::Disk(NOMINAL_DISK_BYTES));
        self.check_limits_in_pool(place, &limits)
    }

    /// A disk without a limit would count as a small one, and could take the whole pool.
    pub(in crate::decide::compute) fn refuse_lifted_disk_limit(
        &self,
        spec: &VpsSpec,
        option: &VpsOption,
    ) -> Result<(), Refused> {
        let is_lifted = *option == VpsOption::Disk(0) && VpsOption::disk_bytes(&spec.options).is_some();
        if is_lifted && !self.is_provider() {
            return Err(Refused::invalid(
                option.name(),
                "0",
                "would be no limit, which only the provider allows; give a size",
            ));
        }
        Ok(())
    }

    pub(in crate::decide::compute) fn record_volume_size(&self, id: VpsId, bytes: u64) -> Option<Vec<Event>> {
        let vps = self.compute.vps(id).filter(|vps| vps.place.host == self.command.origin.host)?;
        self.compute
            .is_size_unrecorded(vps, bytes)
            .then(|| vec![VolumeMeasured { subject: vps.subject(), bytes }.into()])
    }

    /// Makes a step fail if what it has made does not fit the quota. The job then removes that.
    pub(in crate::decide::compute) fn within_quota(
        &self,
        job: &Job,
        output: Output,
    ) -> Result<Output, Problem> {
        let (Output::Measured(bytes), Some(vps)) = (&output, job.vps().and_then(|id| self.compute.vps(id)))
        else {
            return Ok(output);
        };
        let (what, more) = match job.creates_server() {
            true => (
                "volume",
                counted(&vps.profile, *bytes).saturating_sub(self.compute.disk_of(vps.id, &vps.profile)),
            ),
            false => ("snapshot", *bytes),
        };
        let too_large = |refused| {
            let (size, why) = (format_bytes(*bytes), Rejection::from(refused));
            Problem::new(ProblemCode::NoSpace, format!("the {what} has {size}, and {why}"))
        };
        self.check_growth(&vps.profile.partition, Resource::Disk, more).map_err(too_large).map(|()| output)
    }

    /// The event that records a size which a step has measured.
    pub(in crate::decide::compute) fn size_event(&self, job: &Job, output: &Output) -> Option<Event> {
        let (Output::Measured(bytes), vps) = (output, self.compute.vps(job.vps()?)?) else { return None };
        if !job.creates_server() {
            return Some(RecoveryPointMeasured { point: job.point(), bytes: *bytes }.into());
        }
        self.compute
            .is_size_unrecorded(vps, *bytes)
            .then(|| VolumeMeasured { subject: vps.subject(), bytes: *bytes }.into())
    }

    /// Refuses a customer's snapshot if his quota has no room at all. Its size is known only later.
    pub(in crate::decide::compute) fn require_quota_for_snapshot(&self, vps: &Vps) -> Result<(), Refused> {
        let partition = &vps.profile.partition;
        let quota = self.compute.quota(partition, Resource::Disk).filter(|_| !self.is_provider());
        match quota.filter(|quota| *quota <= self.compute.used_by_servers(partition, Resource::Disk)) {
            None => Ok(()),
            Some(quota) => Err(Refused::Conflict(
                "quota_exceeded",
                format!(
                    "disks and snapshots fill the quota of {partition} for disk, {}, and this needs a further \
                     snapshot. Remove one, or the provider raises it with `palisade customer set {partition} --disk`",
                    format_bytes(quota)
                ),
            )),
        }
    }

    /// A machine without a size may take all that is left of the quota, so only one comes at a time.
    pub(in crate::decide::compute) fn refuse_second_unsized_import(
        &self,
        spec: &VpsSpec,
    ) -> Result<(), Refused> {
        let is_unsized = |spec: &VpsSpec| {
            spec.engine == EngineKind::Qemu && VpsOption::disk_bytes(&spec.options).is_none()
        };
        let is_other = |job: &Job| {
            job.work == JobKind::Import
                && job.is_of_partition(&spec.partition)
                && job.profile.as_ref().is_some_and(is_unsized)
        };
        let has_quota = self.compute.own_quota(&spec.partition, Resource::Disk).is_some();
        if has_quota && is_unsized(spec) && self.compute.open_jobs().any(is_other) {
            let detail = "another machine without a size is being imported; wait for it, or add --disk SIZE";
            return Err(Refused::Conflict("vps_busy", detail.to_owned()));
        }
        Ok(())
    }
}
