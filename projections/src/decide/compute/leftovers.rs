//! Names the volumes and snapshots that hosts must remove.

use log_format::event::{Leftover, LeftoverKind, PoolRef, RecoveryPoint};
use log_format::ids::ServerId;

pub(super) fn snapshot_leftover(point: &RecoveryPoint) -> Leftover {
    leftover_in(&point.place, point.server, LeftoverKind::Snapshot(point.id))
}

pub(super) fn leftover_in(place: &PoolRef, server: ServerId, remains: LeftoverKind) -> Leftover {
    Leftover {
        place: place.clone(),
        server,
        remains,
    }
}
