//! Keeps a manifest from loosening a guard, that is, a restriction which only the provider may
//! lift. A manifest counts as the customer's input even if the provider submits it, be it in an
//! archive, a pool, a repository, or the message of a site.

use log_format::event::{
    AddressFilter, AllowedAddress, AllowedAddresses, Event, OwnRules, RecoveryPoint, ServerOption,
    ServerRemembered, ServerSpec,
};
use log_format::ids::ServerId;

use super::Servers;
use crate::access::SYSTEM;
use crate::inventory::is_looser;

impl Servers<'_> {
    /// The events that record each server's granted settings in a backup of the cluster's state.
    pub fn granted_settings_events(self) -> Vec<Event> {
        let event = |id: ServerId| {
            let mut profile = self.copies().settings_granted_to(id)?.clone();
            let reachability = self
                .copies()
                .last_granted_spec(id)
                .map(|spec| spec.reachability().clone());
            profile.set(ServerOption::Reachability(reachability.unwrap_or_default()));
            Some(
                ServerRemembered {
                    server: id,
                    profile,
                }
                .into(),
            )
        };
        self.copies()
            .known_servers()
            .into_iter()
            .filter_map(event)
            .collect()
    }

    /// Strips from foreign settings anything that would loosen a guard. What the same customer was
    /// `granted` is kept, and so are allowed addresses in a customer's own networks.
    pub(super) fn without_loosened_guards(
        self,
        foreign: &ServerSpec,
        granted: Option<&ServerSpec>,
    ) -> ServerSpec {
        let granted = granted.filter(|granted| granted.customer == foreign.customer);
        let mut baseline = ServerSpec {
            options: Vec::new(),
            rules: OwnRules::default(),
            ..foreign.clone()
        };
        baseline.set(ServerOption::AddressFilter(AddressFilter::On));
        let is_in_own_network = |address: &AllowedAddress| {
            let mut networks = self.networks().all().filter(|network| {
                network.customer == foreign.customer && network.customer != SYSTEM
            });
            matches!(address, AllowedAddress::Range(range) if networks.any(|network| network.range.contains(range)))
        };
        let mut allowed = foreign.allowed_addresses().to_vec();
        allowed.retain(|address| {
            is_in_own_network(address)
                || granted.is_some_and(|spec| spec.allowed_addresses().contains(address))
        });
        let mut spec = baseline.clone();
        // The option's default is the looser filter of servers that predate address filters, so it
        // is checked explicitly.
        for option in foreign
            .options
            .iter()
            .cloned()
            .chain([ServerOption::AddressFilter(foreign.address_filter())])
        {
            if !is_looser(&baseline, &option)
                || granted.is_some_and(|granted| !is_looser(granted, &option))
            {
                spec.set(option);
            }
        }
        spec.set(ServerOption::AllowedAddresses(AllowedAddresses(allowed)));
        if granted.is_some_and(|granted| granted.rules == foreign.rules) {
            spec.rules = foreign.rules.clone();
        }
        spec
    }

    /// The settings with which a snapshot may run.
    pub fn guarded_settings_of(self, point: &RecoveryPoint) -> ServerSpec {
        match self
            .copies()
            .facts(point)
            .is_some_and(|facts| facts.is_found)
        {
            true => self.without_loosened_guards(
                &point.profile,
                self.copies().settings_granted_to(point.server),
            ),
            false => point.profile.clone(),
        }
    }
}

/// The API names of a manifest's settings that were dropped because they would have loosened a
/// guard.
pub fn dropped_settings(foreign: &ServerSpec, admitted: &ServerSpec) -> Vec<&'static str> {
    let options = foreign
        .options
        .iter()
        .filter(|option| !matches!(option, ServerOption::AddressFilter(_)));
    let filter = ServerOption::AddressFilter(foreign.address_filter());
    let looser = [&filter]
        .into_iter()
        .chain(options)
        .filter(|option| is_looser(admitted, option));
    looser
        .map(ServerOption::name)
        .chain((foreign.rules != admitted.rules).then_some("protection"))
        .collect()
}
