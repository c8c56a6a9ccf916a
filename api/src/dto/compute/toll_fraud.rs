//! How servers are protected from toll fraud.

use std::collections::BTreeMap;

use api_types::compute::{OpenToFraud, TollFraudProtection};
use log_format::event::Trunks;
use projections::inventory::Server;
use projections::servers::TollGap;

use super::ComputeView;

impl ComputeView<'_> {
    fn toll_gap(self, server: &Server) -> Option<TollGap> {
        self.compute
            .servers()
            .toll_gap(server, self.hosting.views.settings.current())
    }

    pub(super) fn toll_fraud(self, server: &Server) -> TollFraudProtection {
        let gap = self.toll_gap(server);
        let stop = server.profile.toll_stop();
        let configured_prefixes = server.profile.trunk_prefixes();
        let mut learned_prefixes = self.compute.servers().trunk_prefixes(server);
        learned_prefixes.retain(|prefix| !configured_prefixes.contains(prefix));
        TollFraudProtection {
            gap: gap.map(|gap| gap.name().into()),
            detail: gap.map(|gap| gap.reason().to_owned()),
            home_source: self
                .compute
                .servers()
                .home_country_with_source(server)
                .map(|(_, source)| source.name().into()),
            trunk_prefixes: configured_prefixes.to_vec(),
            learned_prefixes,
            unreadable_calls: self
                .compute
                .servers()
                .dialling(server.id)
                .map_or(0, |dialling| dialling.unreadable),
            stopped: stop
                .iter()
                .flat_map(|stop| &stop.burst)
                .map(ToString::to_string)
                .collect(),
            stops_new: stop.is_some_and(|stop| stop.spared.is_some()),
        }
    }

    /// The servers that are open to toll fraud. Only those that can call abroad right now are
    /// listed.
    pub(super) fn open_to_fraud(self, sees: impl Fn(&Server) -> bool) -> Vec<OpenToFraud> {
        let may_call = |server: &&Server| {
            let has_trunks =
                !server.profile.nics.is_empty() && server.profile.trunks() == Trunks::On;
            server.is_on && has_trunks && !server.profile.is_home_only() && sees(server)
        };
        let mut by_gap = BTreeMap::<TollGap, Vec<String>>::new();
        for server in self.compute.inventory().servers().filter(may_call) {
            if let Some(gap) = self.toll_gap(server) {
                by_gap
                    .entry(gap)
                    .or_default()
                    .push(server.profile.name.clone());
            }
        }
        for servers in by_gap.values_mut() {
            servers.sort();
        }
        let to_response = |(gap, servers): (TollGap, _)| OpenToFraud {
            reason: gap.name().into(),
            servers,
            detail: gap.reason().to_owned(),
        };
        by_gap.into_iter().map(to_response).collect()
    }
}
