//! What a host asks of its engine service for servers in a shared pool.

use engine_protocol::{Attachment, EngineRequest, Fence, SharedRequest};
use log_format::event::{JobKind, Leftover, PoolRef, VpsOption, VpsSpec};

use crate::decide::{Compute, Job, Vps};

fn attachment(fence: Fence, place: &PoolRef, profile: &VpsSpec) -> Attachment {
    let (pool, disk_bytes) =
        (place.pool.clone(), VpsOption::disk_bytes(&profile.options).copied().unwrap_or(0));
    Attachment { fence, pool, engine: profile.engine, disk_bytes, is_new: false, is_drill: false }
}

/// The request of a job's step `Attach`, for the server or the drill's copy with this fence.
pub(super) fn attach_for(compute: &Compute, job: &Job, fence: Fence) -> Option<EngineRequest> {
    let is_drill = matches!(job.work, JobKind::Drill { .. });
    let booted = compute.point_booted_by(job).filter(|_| is_drill);
    let profile = booted.map(|point| &point.profile).or(job.profile.as_ref())?;
    let usual = attachment(fence, job.work.target().unwrap_or(&job.at), profile);
    Some(EngineRequest::Shared(SharedRequest::Attach(Attachment {
        is_new: !job.keeps_volume(),
        is_drill,
        ..usual
    })))
}

/// Gives a server's host the image back, which a move that was undone may have taken.
pub(super) fn attach_again(vps: &Vps) -> EngineRequest {
    let fence = Fence { vps: vps.id, epoch: vps.epoch };
    EngineRequest::Shared(SharedRequest::Attach(attachment(fence, &vps.place, &vps.profile)))
}

pub(super) fn detach(fence: Fence, place: &PoolRef) -> EngineRequest {
    EngineRequest::Shared(SharedRequest::Detach(fence, place.pool.clone()))
}

/// Whether a host may lack the image with this leftover for a moment, and so would not find it.
pub(super) fn may_be_detached(compute: &Compute, leftover: &Leftover) -> bool {
    let is_moving = || compute.open_jobs().any(|job| job.vps() == Some(leftover.vps) && job.keeps_volume());
    compute.is_shared(&leftover.place)
        && compute
            .vps(leftover.vps)
            .is_some_and(|vps| vps.place == leftover.place && (!vps.is_reconciled || is_moving()))
}
