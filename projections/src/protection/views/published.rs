//! The feed that this cluster publishes: addresses that are blocked for proven attacks.

use log_format::event::{Evidence, Sanction};
use log_format::time::Timestamp;

use super::denylist::{DenylistRow, Reason};
use super::state::ProtectionViews;
use crate::lists::feeds::FeedEntries;

impl ProtectionViews<'_> {
    /// Addresses that others may safely block, too. It leaves out unproven attacks, administrators'
    /// own denials, the cluster's servers, and networks with any allowed address.
    pub fn proven_attackers(self, now: Timestamp) -> FeedEntries {
        let is_proven = |row: &DenylistRow<'_>| match row.reason {
            Reason::Attack(reason) => {
                Evidence::Proven <= reason.evidence && Sanction::Block <= row.sanction
            }
            Reason::Manual { note: _ } => false,
        };
        let rows = self.denylist.rows(now).filter(is_proven);
        let whole = rows
            .filter(|row| row.scope.is_whole())
            .map(|row| row.network());
        FeedEntries::of(whole.filter(|network| {
            let allowed = &self.denylist.allowed;
            let is_allowed = allowed.covering(network.addr(), now).next().is_some()
                || allowed.within(network, now).next().is_some();
            !is_allowed
                && self.never_blocked_within(network).is_none()
                && self
                    .protection
                    .networks()
                    .server_sending_from(network.addr())
                    .is_none()
        }))
    }
}
