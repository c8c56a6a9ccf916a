//! Which new servers may use the trunks that their data names. A carrier sends calls to the server
//! that has registered last, so a copy beside its original would take the customer's calls.

use log_format::event::{SourceState, Trunks, VpsOption, VpsSpec};
use log_format::ids::VpsId;

use crate::decide::compute::state::{Compute, Vps};

impl Compute {
    /// The first server that had the data of this one, which may be deleted or a source's.
    pub(in crate::decide::compute) fn ancestor_of(&self, id: VpsId) -> VpsId {
        let told = || Some(self.told_of(id)?.settings.as_ref()?.ancestor);
        self.history_of(id).map(|history| history.ancestor).or_else(told).unwrap_or(id)
    }

    pub(in crate::decide::compute) fn note_ancestor(&mut self, id: VpsId, of: VpsId) {
        let ancestor = self.ancestor_of(of);
        self.servers.entry(id).and_modify(|vps| vps.history.ancestor = ancestor);
        if let Some(spec) = self.last_granted(of).cloned() {
            self.pass_certificate_on(&spec, ancestor);
        }
    }

    /// Whether the server `of`, or another one with its data and its trunks, exists here or in a
    /// paired cluster. The server `own` does not count.
    pub(in crate::decide::compute) fn has_twin(&self, of: VpsId, own: Option<VpsId>) -> bool {
        let ancestor = self.ancestor_of(of);
        let is_twin = |vps: &Vps| {
            let has_trunks = !vps.profile.nics.is_empty() && vps.profile.trunks() == Trunks::On;
            vps.id == of || (vps.history.ancestor == ancestor && has_trunks)
        };
        let is_at_source = |id: &VpsId| {
            self.ancestor_of(*id) == ancestor
                && self.told_of(*id).is_none_or(|told| told.state != SourceState::Deleted)
        };
        let mut of_sources = self.sites.servers.keys().chain(self.sites.told.keys());
        self.servers().any(|vps| Some(vps.id) != own && is_twin(vps))
            || of_sources.any(|id| Some(*id) != own && is_at_source(id))
            || self.deleted.values().any(|gone| gone.is_at_site && gone.history.ancestor == ancestor)
    }

    /// Lets the settings of a copy of the server `of` share no address and no trunk with another
    /// server. `with_trunks`: a person wants its trunks on all the same.
    pub(in crate::decide::compute) fn set_apart(&self, spec: &mut VpsSpec, of: VpsId, with_trunks: bool) {
        self.drop_held_addresses(spec);
        #[cfg(bug = "copy_keeps_trunks")]
        let with_trunks = with_trunks || log_format::planted::is_on("copy_keeps_trunks");
        if with_trunks {
            spec.set(VpsOption::Trunks(Trunks::On));
        } else if !spec.nics.is_empty() && self.has_twin(of, None) {
            spec.set(VpsOption::Trunks(Trunks::Off));
        }
    }
}
