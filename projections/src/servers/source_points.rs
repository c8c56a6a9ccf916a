//! The rules for the recovery points that a paired source sends here. Their settings are validated
//! like those of any server from outside.

use std::cmp::Reverse;

use log_format::event::{
    Event, RecoveryPointKept, ServerSpec, SitePointExpected, SitePointReceived, SnapshotPurpose,
    StoreKind,
};

use super::Rules;
use super::command::FoundRecoveryPoint;
use crate::common::Refused;
use crate::copies::{MAX_OFFERS, quota_text};
use crate::inventory::Decided;

impl Rules<'_> {
    /// Accepts the offer of a recovery point, and chooses its pool.
    pub(crate) fn expect_point(
        self,
        name: &str,
        copy: &FoundRecoveryPoint,
        store: StoreKind,
        keep: u16,
    ) -> Decided {
        let (_, policy) = self.site_rules().source_site(name)?;
        let spec = self.checked_spec_of_source(&copy.spec, &policy.customer)?;
        self.copy_rules()
            .check_source_server(name, copy.server, &spec.name)?;
        if self.copies().is_point_of_another(copy.point, copy.server)
            || store.engine() != spec.engine
        {
            return Err(Refused::Exists("recovery point", copy.point.to_string()));
        }
        if self
            .inventory()
            .points_of(copy.server)
            .iter()
            .any(|point| point.id == copy.point)
        {
            return Ok(Vec::new());
        }
        let mut leftovers =
            self.copy_rules()
                .surplus_of_source(copy.server, policy, keep.max(1).into());
        if leftovers.is_empty() {
            self.copy_rules()
                .require_room_for_point(name, policy, copy.server)?;
        }
        let place = self
            .copy_rules()
            .pool_for_source(policy, copy.server, store)?;
        let known = self.sites().source_server(copy.server);
        let is_expected =
            known.is_some_and(|server| server.expected == Some((copy.point, place.clone())));
        if !is_expected {
            leftovers.extend(known.and_then(|server| server.unfinished_point(copy.server)));
        }
        let others = self
            .sites()
            .servers_of_source(name)
            .filter(|(id, server)| *id != copy.server && server.expected.is_some());
        let mut others = Vec::from_iter(others);
        others.sort_by_key(|(_, server)| Reverse(server.offered_at));
        leftovers.extend(
            others
                .into_iter()
                .skip(MAX_OFFERS - 1)
                .filter_map(|(id, server)| server.unfinished_point(id)),
        );
        let expected = SitePointExpected {
            site: name.to_owned(),
            server: copy.server,
            point: copy.point,
            place,
        };
        let mut events = self.base.mark_for_removal(None, leftovers);
        if !is_expected {
            events.push(expected.into());
        }
        Ok(events)
    }

    /// Records the expected recovery point, and drops the expired ones.
    pub(crate) fn keep_received_point(
        self,
        name: &str,
        copy: FoundRecoveryPoint,
        answers_sip: bool,
        keep: u16,
    ) -> Decided {
        let (_, policy) = self.site_rules().source_site(name)?;
        if self
            .sites()
            .points_from_site(copy.server)
            .any(|point| point.id == copy.point)
        {
            return Ok(Vec::new());
        }
        let spec: ServerSpec = self.checked_spec_of_source(&copy.spec, &policy.customer)?;
        self.copy_rules()
            .check_source_server(name, copy.server, &spec.name)?;
        let expected = self
            .sites()
            .source_server(copy.server)
            .and_then(|server| server.expected.clone());
        let (_, place) = expected
            .filter(|(point, _)| {
                *point == copy.point && !self.copies().is_point_of_another(*point, copy.server)
            })
            .ok_or_else(|| Refused::NotFound("recovery point", copy.point.to_string()))?;
        let server = copy.server;
        let at = self.base.now.clock;
        let bytes = copy.bytes.unwrap_or(0);
        // Parallel transfers were each allowed all the quota that was left when they began.
        if let Some(quota) = policy.quota_bytes
            && self.copies().quota_left_of_source(name) < Some(bytes)
        {
            return Err(Refused::conflict("quota_exceeded", quota_text(name, quota)));
        }
        let received = SitePointReceived {
            server,
            point: copy.point,
            at,
            bytes,
            answers_sip,
        };
        let copy = FoundRecoveryPoint {
            spec,
            taken_at: copy.taken_at.min(at),
            ..copy
        };
        let point = copy.into_point(place, SnapshotPurpose::FromSite(name.to_owned()));
        let surplus =
            self.copy_rules()
                .surplus_of_source(server, policy, usize::from(keep.max(1)) - 1);
        let kept: [Event; 2] = [RecoveryPointKept { point }.into(), received.into()];
        Ok(kept
            .into_iter()
            .chain(self.base.mark_for_removal(None, surplus))
            .collect())
    }

    /// Validates the settings of a source's server, which may loosen no guard here.
    fn checked_spec_of_source(
        self,
        foreign: &ServerSpec,
        customer: &str,
    ) -> Result<ServerSpec, Refused> {
        Ok(self
            .servers()
            .without_loosened_guards(&self.checked_foreign_spec(foreign, customer)?, None))
    }
}
