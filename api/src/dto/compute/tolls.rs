//! How servers are protected from toll fraud.

use std::collections::BTreeMap;

use api_types::compute::{OpenToFraud, VpsTolls};
use log_format::event::Trunks;
use projections::decide::{TollGap, Vps};

use super::ComputeView;

impl ComputeView<'_> {
    fn toll_gap(self, vps: &Vps) -> Option<TollGap> {
        self.compute.toll_gap(vps, self.hosting.views.settings.current())
    }

    pub(super) fn tolls(self, vps: &Vps) -> VpsTolls {
        let gap = self.toll_gap(vps);
        let stop = vps.profile.toll_stop();
        let set = vps.profile.trunk_prefixes();
        let mut learned_prefixes = self.compute.trunk_prefixes(vps);
        learned_prefixes.retain(|prefix| !set.contains(prefix));
        VpsTolls {
            gap: gap.map(|gap| gap.name().into()),
            detail: gap.map(|gap| gap.reason().to_owned()),
            home_source: self.compute.home(vps).map(|(_, source)| source.name().into()),
            trunk_prefixes: set.to_vec(),
            learned_prefixes,
            unreadable_calls: self.compute.dialling(vps.id).map_or(0, |dialling| dialling.unreadable),
            stopped: stop.iter().flat_map(|stop| &stop.burst).map(ToString::to_string).collect(),
            stops_new: stop.is_some_and(|stop| stop.spared.is_some()),
        }
    }

    /// Only the servers that can call abroad right now count.
    pub(super) fn open_to_fraud(self, sees: impl Fn(&Vps) -> bool) -> Vec<OpenToFraud> {
        let may_call = |vps: &&Vps| {
            let has_trunks = !vps.profile.nics.is_empty() && vps.profile.trunks() == Trunks::On;
            vps.is_on && has_trunks && !vps.profile.is_home_only() && sees(vps)
        };
        let mut by_gap = BTreeMap::<TollGap, Vec<String>>::new();
        for vps in self.compute.servers().filter(may_call) {
            if let Some(gap) = self.toll_gap(vps) {
                by_gap.entry(gap).or_default().push(vps.profile.name.clone());
            }
        }
        by_gap.values_mut().for_each(|servers| servers.sort());
        let shown = |(gap, servers): (TollGap, _)| OpenToFraud {
            reason: gap.name().into(),
            servers,
            detail: gap.reason().to_owned(),
        };
        by_gap.into_iter().map(shown).collect()
    }
}
