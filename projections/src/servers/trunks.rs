//! Decides whether a new server may use the trunks configured in its data. A carrier sends calls to
//! the server that registered last, so a copy running beside its original would take the customer's
//! calls.

use log_format::event::{
    Event, Feature, Output, RecoveryPoint, ServerChanged, ServerOption, ServerSpec,
    SnapshotPurpose, SourceState, Step, Trunks,
};
use log_format::ids::ServerId;

use super::{Fold, Servers};
use crate::inventory::{Server, Task};

impl Servers<'_> {
    /// Whether the server `original`, or another one with its data and its trunks, exists here or
    /// in a paired cluster. The server `except` does not count.
    pub(super) fn has_twin(self, original: ServerId, except: Option<ServerId>) -> bool {
        let ancestor = self.copies().ancestor_of(original);
        let is_twin = |server: &Server| {
            let has_trunks =
                !server.profile.nics.is_empty() && server.profile.trunks() == Trunks::On;
            server.id == original || (server.history.ancestor == ancestor && has_trunks)
        };
        let is_at_source = |id: ServerId| {
            self.copies().ancestor_of(id) == ancestor
                && self
                    .sites()
                    .reported_state_of(id)
                    .is_none_or(|reported| reported.state != SourceState::Deleted)
        };
        let mut source_server_ids = self.sites().servers_known_from_sources();
        self.inventory()
            .servers()
            .any(|server| Some(server.id) != except && is_twin(server))
            || source_server_ids.any(|id| Some(id) != except && is_at_source(id))
            || self.copies().has_deleted_at_site(ancestor)
    }

    /// Whether this cluster would know if the server `id` were still running: it has had that
    /// server, or the server's source has reported the deletion. A recovered cluster knows only the
    /// backups.
    fn is_accounted_for(self, id: ServerId) -> bool {
        let is_taken_here = |point: &RecoveryPoint| {
            !matches!(point.purpose, SnapshotPurpose::FromSite(_))
                && self
                    .copies()
                    .facts(point)
                    .is_some_and(|facts| !facts.is_found)
        };
        self.inventory().server(id).is_some()
            || self.inventory().was_removed(id)
            || self.copies().kept_server(id).is_some()
            || self.inventory().points_of(id).iter().any(is_taken_here)
            || self
                .sites()
                .reported_state_of(id)
                .is_some_and(|reported| reported.state == SourceState::Deleted)
    }

    /// Switches the trunks off in a copy of the server `original`, if that may run where this
    /// cluster cannot see it. An isolated copy is no exception, since it may get an address later.
    pub(super) fn disable_trunks_if_original_may_run(
        self,
        spec: &mut ServerSpec,
        original: ServerId,
    ) {
        if self.inventory().has(Feature::AddressProbes) && !self.is_accounted_for(original) {
            spec.set(ServerOption::Trunks(Trunks::Off));
        }
    }

    /// Changes the settings of a copy of the server `original` so that it shares no address and no
    /// trunk with another server. `with_trunks` keeps the trunks on at the user's request.
    pub(crate) fn avoid_conflicts_with_original(
        self,
        spec: &mut ServerSpec,
        original: ServerId,
        with_trunks: bool,
    ) {
        self.networks().drop_held_addresses(spec);
        #[cfg(bug = "copy_keeps_trunks")]
        let with_trunks = with_trunks || log_format::planted::is_on("copy_keeps_trunks");
        if with_trunks {
            spec.set(ServerOption::Trunks(Trunks::On));
        } else if !spec.nics.is_empty() && self.has_twin(original, None) {
            spec.set(ServerOption::Trunks(Trunks::Off));
        }
    }
}

impl Fold<'_> {
    pub(crate) fn record_ancestor(&mut self, id: ServerId, original: ServerId) {
        let ancestor = self.copies().ancestor_of(original);
        if let Some(server) = self.inventory_mut().server_mut(id) {
            server.history.ancestor = ancestor;
        }
        if let Some(spec) = self.copies().last_granted_spec(original).cloned() {
            self.copies_mut().pass_certificate_on(&spec, ancestor);
        }
    }
}

/// Switches off the trunks of a new server whose image file has turned out to be an export. Only
/// its host can tell that, once it has read the file.
pub(crate) fn trunks_off_after_export(task: &Task, server: &Server) -> Option<Event> {
    if !matches!(
        task.output_of(Step::MakeVolume),
        Some(Output::UnpackedExport(_))
    ) {
        return None;
    }
    let mut after = server.profile.clone();
    after.set(ServerOption::Trunks(Trunks::Off));
    Some(
        ServerChanged {
            server: server.id,
            before: server.profile.clone(),
            after,
            is_live: false,
        }
        .into(),
    )
}
