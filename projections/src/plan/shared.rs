//! What a host asks of its engine service for servers in a shared pool.

use engine_protocol::{Attachment, EngineRequest, EpochToken, OrphanedImage, SharedRequest};
use log_format::event::{Condition, TaskKind, Leftover, LeftoverKind, PoolRef, Step, ServerOption, ServerSpec};
use log_format::ids::{Epoch, HostId, ServerId};

use crate::decide::{Compute, Task, Server};

fn attachment(epoch_token: EpochToken, place: &PoolRef, profile: &ServerSpec) -> Attachment {
    let pool = place.pool.clone();
    let disk_bytes = ServerOption::disk_bytes(&profile.options).copied().unwrap_or(0);
    Attachment { epoch_token, pool, engine: profile.engine, disk_bytes, is_new: false, is_restore_test: false }
}

/// The request of a job's step `Attach`, for the server or the drill's copy with this fence.
pub(super) fn attach_for(compute: &Compute, task: &Task, epoch_token: EpochToken) -> Option<EngineRequest> {
    let is_restore_test = matches!(task.work, TaskKind::RestoreTest { .. });
    let booted = compute.point_booted_by(task).filter(|_| is_restore_test);
    let profile = booted.map(|point| &point.profile).or(task.profile.as_ref())?;
    let usual = attachment(epoch_token, task.work.target().unwrap_or(&task.at), profile);
    Some(EngineRequest::Shared(SharedRequest::Attach(Attachment {
        is_new: !task.keeps_volume(),
        is_restore_test,
        ..usual
    })))
}

/// Gives a server's host the image back, which a move that was undone may have taken.
pub(super) fn attach_again(server: &Server) -> EngineRequest {
    let epoch_token = EpochToken { server: server.id, epoch: server.epoch };
    EngineRequest::Shared(SharedRequest::Attach(attachment(epoch_token, &server.place, &server.profile)))
}

/// The same for a volume that was left behind; `None`: its settings went with its partition.
pub(super) fn attach_abandoned(compute: &Compute, epoch_token: EpochToken, place: &PoolRef) -> Option<EngineRequest> {
    let (_, profile) = compute.abandoned_on(place.host).find(|(server, _)| *server == epoch_token.server)?;
    Some(EngineRequest::Shared(SharedRequest::Attach(attachment(epoch_token, place, profile))))
}

pub(super) fn detach(epoch_token: EpochToken, place: &PoolRef) -> EngineRequest {
    EngineRequest::Shared(SharedRequest::Detach(epoch_token, place.pool.clone()))
}

pub(super) fn discard(epoch_token: EpochToken, place: &PoolRef) -> EngineRequest {
    let pool = place.pool.clone();
    EngineRequest::Shared(SharedRequest::Inherit(OrphanedImage { epoch_token, pool, engine: None, keep_as: None }))
}

/// `None`: the host has yet to give up its own earlier connection to that image.
pub(super) fn inherit(compute: &Compute, image: &Leftover, epoch: Epoch) -> Option<EngineRequest> {
    let Leftover { place, server, remains } = image;
    let is_attached = compute.leftovers().any(|(leftover, _)| {
        leftover.server == *server && leftover.place == *place && matches!(leftover.remains, LeftoverKind::Attachment(_))
    });
    let abandoned = compute.abandoned_on(place.host).find(|(server_id, _)| server_id == server).map(|(_, profile)| profile);
    let kept = compute.points_of(*server).iter().find(|point| point.place == *place).map(|point| &point.profile);
    (!is_attached).then(|| {
        EngineRequest::Shared(SharedRequest::Inherit(OrphanedImage {
            epoch_token: EpochToken { server: *server, epoch },
            pool: place.pool.clone(),
            engine: abandoned.or(kept).map(|profile| profile.engine),
            keep_as: remains.kept_as(),
        }))
    })
}

/// Whether a host may lack the image with this leftover for a moment, and so would not find it.
pub(super) fn may_be_detached(compute: &Compute, leftover: &Leftover) -> bool {
    let is_moving = || compute.open_tasks().any(|task| task.server() == Some(leftover.server) && task.keeps_volume());
    let is_abandoned = || {
        compute.image_to_inherit(leftover.server, &leftover.place).is_some()
            || compute.abandoned_on(leftover.place.host).any(|(server, _)| server == leftover.server)
    };
    let own = compute.server(leftover.server).filter(|server| server.place == leftover.place);
    compute.is_shared(&leftover.place)
        && own.map_or_else(is_abandoned, |server| is_unconfirmed(server) || is_moving())
}

/// Whether a server's host has yet to start or stop it as the log asks, and so to attach its image.
pub(super) const fn is_unconfirmed(server: &Server) -> bool {
    !server.is_reconciled || matches!(server.condition.0, Condition::Failed(_))
}

/// Whether a machine has arrived live, and its move has ended before the start that attaches its
/// image.
pub(super) fn may_run_unattached(compute: &Compute, server: &Server) -> bool {
    let has_only_arrived = |task: &Task| task.arrival().is_some() && task.output_of(Step::Start).is_none();
    compute.last_move_of(server.id).is_some_and(has_only_arrived)
}

/// Whether a host has yet to remove the volume that a move between its pools has left.
pub(super) fn has_second_volume(compute: &Compute, server: ServerId, host: HostId) -> bool {
    compute.leftovers().any(|(leftover, _)| {
        matches!(leftover.remains, LeftoverKind::SecondVolume(_)) && (leftover.server, leftover.place.host) == (server, host)
    })
}

/// Whether a snapshot might be taken of that volume. Only a start tells the engine which counts.
pub(super) fn is_volume_in_doubt(compute: &Compute, id: ServerId) -> bool {
    compute.server(id).is_some_and(|server| {
        (!server.is_on || is_unconfirmed(server)) && has_second_volume(compute, id, server.place.host)
    })
}

/// Whether a step waits until its host has one volume of the server. A detach forgets the other.
pub(super) fn awaits_single_volume(compute: &Compute, task: &Task, step: Step) -> bool {
    task.reads().is_some_and(|server| match task.keeps_volume() {
        true => has_second_volume(compute, server, task.host()),
        false => matches!(step, Step::Snapshot | Step::LastSnapshot) && is_volume_in_doubt(compute, server),
    })
}
