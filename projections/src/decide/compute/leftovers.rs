//! Names the volumes and snapshots that hosts must remove.

use log_format::event::{Leftover, LeftoverKind, RecoveryPoint, PoolRef};
use log_format::ids::VpsId;

pub(super) fn snapshot(point: &RecoveryPoint) -> Leftover {
    leftover_in(&point.place, point.vps, LeftoverKind::Snapshot(point.id))
}

pub(super) fn leftover_in(place: &PoolRef, vps: VpsId, remains: LeftoverKind) -> Leftover {
    Leftover { place: place.clone(), vps, remains }
}
