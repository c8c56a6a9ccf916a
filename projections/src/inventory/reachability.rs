//! The forwards and certificate names of a server, as its snapshots record them.

use log_format::event::{
    Event, Forwards, Reachability, ReachabilityLost, RecoveryPoint, ServerOption, SnapshotPurpose,
    Subject,
};

use super::Inventory;
use super::server::Server;

impl Server {
    pub fn forwards(&self) -> Option<&Forwards> {
        self.profile.reachability().forwards.as_ref()
    }
}

impl Inventory {
    pub(crate) fn reachability_of_point(&self, point: &RecoveryPoint) -> Option<&Reachability> {
        if is_of_source(point) {
            return None;
        }
        self.server(point.server)
            .map(|server| server.profile.reachability())
    }

    /// A new snapshot, with the forwards and names that its server has.
    pub(crate) fn with_reachability(&self, point: &RecoveryPoint) -> RecoveryPoint {
        let mut point = point.clone();
        if let Some(reachability) = self.reachability_of_point(&point) {
            point
                .profile
                .set(ServerOption::Reachability(reachability.clone()));
        }
        point
    }
}

pub(crate) fn lost_event(subject: Subject, lost: Reachability) -> Option<Event> {
    (!lost.is_empty()).then(|| ReachabilityLost { subject, lost }.into())
}

/// Whether a point belongs to a source's server. This cluster neither changes its forwards and
/// names nor vouches for them.
pub(crate) const fn is_of_source(point: &RecoveryPoint) -> bool {
    matches!(point.purpose, SnapshotPurpose::FromSite(_))
}
