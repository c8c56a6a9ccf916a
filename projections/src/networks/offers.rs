//! Which customers may put their servers on a network of the provider.

use std::collections::BTreeSet;

use log_format::event::{ImageOffer, NetworkOffered, Privilege, ServerNetwork};

use super::{Fold, Networks, Rules};
use crate::access::SYSTEM;
use crate::common::Refused;
use crate::inventory::Decided;

/// The most offers that one command makes or withdraws.
const MAX_CHANGED: usize = 1_000;

impl<'a> Networks<'a> {
    /// The customers to which a network is offered.
    pub fn offer_of(self, network: &ServerNetwork) -> ImageOffer {
        let offers = self.offers_of(network);
        match offers.contains(&None) {
            true => ImageOffer::All,
            false => ImageOffer::Customers(offers.iter().flatten().cloned().collect()),
        }
    }

    /// Whether the users of a customer may put their servers on a network of the provider.
    pub fn is_offered(self, network: &ServerNetwork, customer: &str) -> bool {
        let offers = self.offers_of(network);
        offers.contains(&None) || offers.contains(&Some(customer.to_owned()))
    }

    fn offers_of(self, network: &ServerNetwork) -> &'a BTreeSet<Option<String>> {
        static NONE: BTreeSet<Option<String>> = BTreeSet::new();
        self.state
            .offers
            .get(&network.name.to_ascii_lowercase())
            .unwrap_or(&NONE)
    }

    /// The lower-case names of the networks whose offer names a customer.
    pub(crate) fn networks_offered_to(self, customer: &str) -> Vec<String> {
        let customer = Some(customer.to_owned());
        let offers = self
            .state
            .offers
            .iter()
            .filter(|(_, to)| to.contains(&customer));
        offers.map(|(key, _)| key.clone()).collect()
    }
}

impl Fold<'_> {
    pub(crate) fn apply_network_offered(&mut self, event: &NetworkOffered) {
        let offers = self
            .state
            .offers
            .entry(event.name.to_ascii_lowercase())
            .or_default();
        offers.remove(&event.customer);
        if event.is_offered {
            offers.insert(event.customer.clone());
        }
    }

    /// Offers and opens the provider's networks with these lower-case names to an undeleted
    /// customer. Another customer's network may have got one of these names, and is skipped.
    pub(crate) fn restore_access(&mut self, customer: &str, offered: &[String], open: &[String]) {
        let is_providers = |key: &&String| {
            self.state
                .networks
                .get(*key)
                .is_some_and(|network| network.customer == SYSTEM)
        };
        for key in offered.iter().filter(is_providers) {
            if let Some(offers) = self.state.offers.get_mut(key) {
                offers.insert(Some(customer.to_owned()));
            }
        }
        for key in open.iter().filter(is_providers) {
            if let Some(policy) = self.state.policies.get_mut(key) {
                policy.open_to.push(customer.to_owned());
            }
        }
    }
}

impl<'a> Rules<'a> {
    pub(crate) fn set_network_offer(self, name: &str, offer: ImageOffer) -> Decided {
        let network = self.network_to_offer(name)?;
        let wanted: BTreeSet<Option<String>> = match offer {
            ImageOffer::All => [None].into(),
            ImageOffer::Customers(names) => names.into_iter().map(Some).collect(),
        };
        let changed =
            Vec::from_iter(wanted.symmetric_difference(self.networks().offers_of(network)));
        if changed.len() > MAX_CHANGED {
            let advice =
                format!("changes more than {MAX_CHANGED} offers at once; take several steps");
            return Err(Refused::invalid("offer", name, advice));
        }
        changed
            .iter()
            .copied()
            .flatten()
            .try_for_each(|customer| self.base.check_customer(customer))?;
        let event = |customer: &Option<String>| NetworkOffered {
            name: network.name.clone(),
            customer: customer.clone(),
            is_offered: wanted.contains(customer),
        };
        Ok(changed
            .into_iter()
            .map(|customer| event(customer).into())
            .collect())
    }

    pub(crate) fn offer_network_to(self, customer: String, name: &str) -> Decided {
        let network = self.network_to_offer(name)?;
        self.base.check_customer(&customer)?;
        let is_new = !self.networks().is_offered(network, &customer);
        let offered = NetworkOffered {
            name: network.name.clone(),
            customer: Some(customer),
            is_offered: true,
        };
        Ok(Vec::from_iter(is_new.then(|| offered.into())))
    }

    fn network_to_offer(self, name: &str) -> Result<&'a ServerNetwork, Refused> {
        let network = self.network(name)?;
        self.base.rights.require(Privilege::StorageEdit)?;
        if network.customer != SYSTEM {
            let advice = "belongs to a customer; only networks of the provider are offered";
            return Err(Refused::invalid("offer", &network.name, advice));
        }
        Ok(network)
    }
}
