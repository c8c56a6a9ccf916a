//! What a host asks of its engine service for servers in a shared pool.

use engine_protocol::{Attachment, EngineRequest, EpochToken, OrphanedImage, SharedRequest};
use log_format::event::{
    Condition, Leftover, LeftoverKind, PoolRef, ServerOption, ServerSpec, Step, TaskKind,
};
use log_format::ids::{Epoch, HostId, ServerId};

use crate::inventory::{Server, Task};
use crate::tasks::Tasks;

fn attachment(epoch_token: EpochToken, place: &PoolRef, profile: &ServerSpec) -> Attachment {
    let pool = place.pool.clone();
    let disk_bytes = ServerOption::disk_bytes(&profile.options)
        .copied()
        .unwrap_or(0);
    Attachment {
        epoch_token,
        pool,
        engine: profile.engine,
        disk_bytes,
        is_new: false,
        is_restore_test: false,
    }
}

/// The request of a task's step `Attach`, for the server or the restore test's copy with this epoch
/// token.
pub(super) fn attach_for(
    tasks: Tasks<'_>,
    task: &Task,
    epoch_token: EpochToken,
) -> Option<EngineRequest> {
    let is_restore_test = matches!(task.work, TaskKind::RestoreTest { .. });
    let booted = if is_restore_test {
        tasks.inventory().point_booted_by(task)
    } else {
        None
    };
    let profile = booted
        .map(|point| &point.profile)
        .or(task.profile.as_ref())?;
    let base_attachment = attachment(epoch_token, task.work.target().unwrap_or(&task.at), profile);
    Some(EngineRequest::Shared(SharedRequest::Attach(Attachment {
        is_new: !task.keeps_volume(),
        is_restore_test,
        ..base_attachment
    })))
}

/// Attaches the image at the server's host again, since a move that was undone may have taken it.
pub(super) fn attach_again(server: &Server) -> EngineRequest {
    let epoch_token = EpochToken {
        server: server.id,
        epoch: server.epoch,
    };
    EngineRequest::Shared(SharedRequest::Attach(attachment(
        epoch_token,
        &server.place,
        &server.profile,
    )))
}

/// Attaches a volume that was left behind; `None` if its settings were removed with its customer.
pub(super) fn attach_abandoned(
    tasks: Tasks<'_>,
    epoch_token: EpochToken,
    place: &PoolRef,
) -> Option<EngineRequest> {
    let (_, profile) = tasks
        .copies()
        .abandoned_on(place.host)
        .find(|(server, _)| *server == epoch_token.server)?;
    Some(EngineRequest::Shared(SharedRequest::Attach(attachment(
        epoch_token,
        place,
        profile,
    ))))
}

pub(super) fn detach(epoch_token: EpochToken, place: &PoolRef) -> EngineRequest {
    EngineRequest::Shared(SharedRequest::Detach(epoch_token, place.pool.clone()))
}

/// The request that takes a server's image over only to remove it, keeping no snapshot.
pub(super) fn discard_image(epoch_token: EpochToken, place: &PoolRef) -> EngineRequest {
    let pool = place.pool.clone();
    EngineRequest::Shared(SharedRequest::Inherit(OrphanedImage {
        epoch_token,
        pool,
        engine: None,
        keep_as: None,
    }))
}

/// Takes over an orphaned image; `None` while the host has yet to close its own earlier connection
/// to it.
pub(super) fn inherit_image(
    tasks: Tasks<'_>,
    image: &Leftover,
    epoch: Epoch,
) -> Option<EngineRequest> {
    let Leftover {
        place,
        server,
        remains,
    } = image;
    let is_attached = tasks.inventory().leftovers().any(|(leftover, _)| {
        leftover.server == *server
            && leftover.place == *place
            && matches!(leftover.remains, LeftoverKind::Attachment(_))
    });
    let abandoned = tasks
        .copies()
        .abandoned_on(place.host)
        .find(|(server_id, _)| server_id == server)
        .map(|(_, profile)| profile);
    let snapshot_spec = tasks
        .inventory()
        .points_of(*server)
        .iter()
        .find(|point| point.place == *place)
        .map(|point| &point.profile);
    (!is_attached).then(|| {
        EngineRequest::Shared(SharedRequest::Inherit(OrphanedImage {
            epoch_token: EpochToken {
                server: *server,
                epoch,
            },
            pool: place.pool.clone(),
            engine: abandoned.or(snapshot_spec).map(|profile| profile.engine),
            keep_as: remains.rescue_snapshot(),
        }))
    })
}

/// Whether the image with this leftover may be briefly detached from its host, so that the host
/// would not find the leftover.
pub(super) fn may_be_detached(tasks: Tasks<'_>, leftover: &Leftover) -> bool {
    let is_moving = || {
        tasks
            .inventory()
            .open_tasks()
            .any(|task| task.server() == Some(leftover.server) && task.keeps_volume())
    };
    let is_abandoned = || {
        tasks
            .inventory()
            .image_to_inherit(leftover.server, &leftover.place)
            .is_some()
            || tasks
                .copies()
                .abandoned_on(leftover.place.host)
                .any(|(server, _)| server == leftover.server)
    };
    let server_in_pool = tasks
        .inventory()
        .server(leftover.server)
        .filter(|server| server.place == leftover.place);
    tasks.inventory().is_shared(&leftover.place)
        && server_in_pool.map_or_else(is_abandoned, |server| is_unconfirmed(server) || is_moving())
}

/// Whether a server's host has yet to start or stop it as the log asks, and so to attach its image.
pub(super) const fn is_unconfirmed(server: &Server) -> bool {
    !server.is_reconciled || matches!(server.condition.0, Condition::Failed(_))
}

/// Whether a VM has arrived by live migration, and its move has ended before the start that
/// attaches its image.
pub(super) fn may_run_unattached(tasks: Tasks<'_>, server: &Server) -> bool {
    let has_only_arrived = |task: &Task| {
        task.pause_millis_on_arrival().is_some() && task.output_of(Step::Start).is_none()
    };
    tasks
        .inventory()
        .last_move_of(server.id)
        .is_some_and(has_only_arrived)
}

/// Whether a host has yet to remove the volume that a move between its pools has left.
pub(super) fn has_second_volume(tasks: Tasks<'_>, server: ServerId, host: HostId) -> bool {
    tasks.inventory().leftovers().any(|(leftover, _)| {
        matches!(leftover.remains, LeftoverKind::SecondVolume(_))
            && (leftover.server, leftover.place.host) == (server, host)
    })
}

/// Whether a snapshot might be taken of a volume that a move has left behind. The engine learns
/// which volume is the current one only at a start.
pub(super) fn is_volume_in_doubt(tasks: Tasks<'_>, id: ServerId) -> bool {
    tasks.inventory().server(id).is_some_and(|server| {
        (!server.is_on || is_unconfirmed(server)) && has_second_volume(tasks, id, server.place.host)
    })
}

/// Whether a step must wait until its host has only one volume of the server. A detach would lose
/// track of the second volume.
pub(super) fn awaits_single_volume(tasks: Tasks<'_>, task: &Task, step: Step) -> bool {
    task.server_read_from()
        .is_some_and(|server| match task.keeps_volume() {
            true => has_second_volume(tasks, server, task.host()),
            false => {
                matches!(step, Step::Snapshot | Step::LastSnapshot)
                    && is_volume_in_doubt(tasks, server)
            }
        })
}
