//! The names of telephone systems: their state, and the rules for them.
//!
//! A system is an address or a network. An address that several entries cover has the name of the
//! smallest network.

use std::net::IpAddr;
use std::sync::Arc;

use ipnet::IpNet;
use log_format::event::{Actor, EndpointNamed, EndpointUnnamed, Event, SettingsEvent, Text};
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::common::{
    Listed, NetworkList, Rejection, canonical, canonical_network, normalise_name,
    shortest_prefix_if_too_wide,
};

/// The maximum number of named systems. They take a few megabytes on every host, and no cluster
/// protects that many.
pub const MAX_ENDPOINTS: usize = 10_000;
/// The maximum number of characters of a name: it is shown in tables.
pub const MAX_ENDPOINT_NAME: usize = 100;

/// Names do not expire, so a lookup can use any time.
const ANY_TIME: Timestamp = Timestamp::ZERO;

/// A named telephone system.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub name: Text,
    /// The name of the system's customer as it was typed; may be empty.
    #[serde(rename = "customer")]
    pub customer_label: Text,
    /// Who named the system last.
    pub by: Actor,
    /// When the system was first named.
    pub since: Timestamp,
    /// The entry that named the system last.
    pub log_index: LogIndex,
    /// `customer_label` as a customer's short name. That customer does not have to exist.
    #[serde(rename = "partition")]
    pub(crate) customer: String,
    /// Since when the system has belonged to `customer`.
    #[serde(rename = "partition_since")]
    pub(crate) customer_since: Timestamp,
}

impl Listed for Endpoint {
    fn until(&self) -> Option<Timestamp> {
        None
    }
}

/// The named telephone systems, by network. Copies share the list, so that a long search holds no
/// lock.
#[derive(Debug, Clone)]
pub struct Endpoints(Arc<NetworkList<Endpoint>>);

impl Default for Endpoints {
    fn default() -> Self {
        Self(Arc::new(NetworkList::new()))
    }
}

impl Endpoints {
    /// Every system, in order of its network.
    pub fn iter(&self) -> impl Iterator<Item = (IpNet, &Endpoint)> {
        self.0.iter(ANY_TIME)
    }

    /// The systems within a network, itself included, in order.
    pub(crate) fn within(&self, network: &IpNet) -> impl Iterator<Item = IpNet> {
        self.0.within(network, ANY_TIME).map(|(inner, _)| inner)
    }

    /// The system that has an address.
    pub fn of(&self, address: IpAddr) -> Option<&Endpoint> {
        self.0
            .covering(canonical(address), ANY_TIME)
            .next()
            .map(|(_, endpoint)| endpoint)
    }

    /// A copy of the list with only the systems that `is_selected` selects.
    pub(crate) fn filtered(&self, is_selected: impl Fn(IpNet, &Endpoint) -> bool) -> Self {
        let mut list = NetworkList::new();
        for (network, endpoint) in self
            .iter()
            .filter(|(network, endpoint)| is_selected(*network, endpoint))
        {
            list.insert(network, endpoint.clone());
        }
        Self(Arc::new(list))
    }

    pub(crate) fn evolve(&mut self, event: &SettingsEvent, log_index: LogIndex, at: Timestamp) {
        match event {
            SettingsEvent::EndpointNamed(EndpointNamed {
                network,
                name,
                customer: customer_label,
                by,
            }) => {
                let name = name.clone();
                let customer_label = customer_label.clone();
                let by = by.clone();
                let since = self
                    .0
                    .get(network, ANY_TIME)
                    .map_or(at, |existing| existing.since);
                let customer = normalise_name(&customer_label.visible());
                let of_same_customer = self
                    .0
                    .get(network, ANY_TIME)
                    .filter(|existing| existing.customer == customer);
                let customer_since =
                    of_same_customer.map_or(at, |existing| existing.customer_since);
                let endpoint = Endpoint {
                    name,
                    customer_label,
                    by,
                    since,
                    log_index,
                    customer,
                    customer_since,
                };
                Arc::make_mut(&mut self.0).insert(*network, endpoint);
            }
            SettingsEvent::EndpointUnnamed(EndpointUnnamed { network, by: _ }) => {
                Arc::make_mut(&mut self.0).remove(network);
            }
            SettingsEvent::Changed(_)
            | SettingsEvent::GeoDatabaseChosen(_)
            | SettingsEvent::KnownSourceRemoved(_)
            | SettingsEvent::UrlSealed(_) => {}
        }
    }
}

/// Decides on naming a system. A name that the system already has is not recorded again.
pub(crate) fn decide_naming(
    endpoints: &Endpoints,
    requested: EndpointNamed,
) -> Result<Vec<Event>, Rejection> {
    let network = canonical_network(requested.network);
    if let Some(shortest) = shortest_prefix_if_too_wide(&network) {
        return Err(Rejection::NetworkTooWide { network, shortest });
    }
    if requested.name.visible().trim().is_empty() {
        return Err(Rejection::NoName { field: "name" });
    }
    check_length("name", &requested.name)?;
    check_length("customer", &requested.customer)?;
    match endpoints.0.get(&network, ANY_TIME) {
        Some(existing)
            if existing.name == requested.name && existing.customer_label == requested.customer =>
        {
            Ok(Vec::new())
        }
        None if endpoints.0.len() >= MAX_ENDPOINTS => Err(Rejection::ListFull {
            list: "endpoints",
            limit: MAX_ENDPOINTS,
        }),
        Some(_) | None => Ok(vec![
            EndpointNamed {
                network,
                ..requested
            }
            .into(),
        ]),
    }
}

/// Decides on the removal of a name.
pub(crate) fn decide_unnaming(
    endpoints: &Endpoints,
    EndpointUnnamed { network, by }: EndpointUnnamed,
) -> Result<Vec<Event>, Rejection> {
    let network = canonical_network(network);
    match endpoints.0.get(&network, ANY_TIME) {
        Some(_) => Ok(vec![EndpointUnnamed { network, by }.into()]),
        None => Err(Rejection::NotNamed { network }),
    }
}

fn check_length(field: &'static str, text: &Text) -> Result<(), Rejection> {
    let length = String::from_utf8_lossy(text.as_bytes()).chars().count();
    let limit = MAX_ENDPOINT_NAME;
    if limit < length {
        Err(Rejection::NameTooLong {
            field,
            length,
            limit,
        })
    } else {
        Ok(())
    }
}

/// Serialises the list itself, whether it is shared or not.
impl Serialize for Endpoints {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Endpoints {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        NetworkList::deserialize(deserializer).map(|list| Self(Arc::new(list)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(network: &str, name: &str, customer_label: &str) -> EndpointNamed {
        let name = Text::new(name.as_bytes());
        let customer_label = Text::new(customer_label.as_bytes());
        EndpointNamed {
            network: network.parse().unwrap(),
            name,
            customer: customer_label,
            by: Actor::System,
        }
    }

    /// Decides and folds, as the leader does; returns the number of events.
    fn submit(endpoints: &mut Endpoints, requested: EndpointNamed) -> usize {
        let events = decide_naming(endpoints, requested).unwrap();
        fold(endpoints, &events);
        events.len()
    }

    fn fold(endpoints: &mut Endpoints, events: &[Event]) {
        for event in events {
            if let Event::Settings(event) = event {
                endpoints.evolve(event, LogIndex::new(1), Timestamp::from_seconds(1));
            }
        }
    }

    fn name_of(endpoints: &Endpoints, address: &str) -> Option<String> {
        endpoints
            .of(address.parse().unwrap())
            .map(|endpoint| endpoint.name.visible())
    }

    #[test]
    fn the_smallest_network_names_an_address() {
        let mut endpoints = Endpoints::default();
        for (network, name) in [
            ("10.1.0.0/16", "data centre"),
            ("10.1.2.3/32", "office"),
            ("2001:db8::/48", "branch"),
        ] {
            assert_eq!(submit(&mut endpoints, named(network, name, "")), 1);
        }
        for (address, name) in [
            ("10.1.2.3", Some("office")),
            ("::ffff:10.1.2.3", Some("office")),
            ("10.1.2.4", Some("data centre")),
            ("2001:db8::7", Some("branch")),
            ("10.2.0.1", None),
        ] {
            assert_eq!(name_of(&endpoints, address).as_deref(), name, "{address}");
        }
    }

    #[test]
    fn only_a_new_name_is_recorded() {
        let mut endpoints = Endpoints::default();
        assert_eq!(
            submit(&mut endpoints, named("10.1.2.3/24", "office", "")),
            1
        );
        assert_eq!(
            submit(&mut endpoints, named("10.1.2.0/24", "office", "")),
            0
        );
        assert_eq!(
            submit(&mut endpoints, named("10.1.2.0/24", "office", "Bakery")),
            1
        );
        assert_eq!(
            submit(&mut endpoints, named("10.1.2.0/24", "shop", "Bakery")),
            1
        );
        assert_eq!(endpoints.iter().count(), 1);
        assert_eq!(name_of(&endpoints, "10.1.2.77").as_deref(), Some("shop"));
    }

    #[test]
    fn a_removed_name_gives_way_to_that_of_the_network_around_it() {
        let mut endpoints = Endpoints::default();
        submit(&mut endpoints, named("10.1.0.0/16", "data centre", ""));
        submit(&mut endpoints, named("10.1.2.3/32", "office", ""));
        let unnamed = |network: &str| EndpointUnnamed {
            network: network.parse().unwrap(),
            by: Actor::System,
        };
        let events = decide_unnaming(&endpoints, unnamed("10.1.2.3/32")).unwrap();
        let shared = endpoints.clone();
        fold(&mut endpoints, &events);
        assert_eq!(
            name_of(&endpoints, "10.1.2.3").as_deref(),
            Some("data centre")
        );
        assert_eq!(
            name_of(&shared, "10.1.2.3").as_deref(),
            Some("office"),
            "a copy keeps what it had"
        );
        let refused = decide_unnaming(&endpoints, unnamed("10.1.2.3/32")).unwrap_err();
        assert_eq!(
            refused,
            Rejection::NotNamed {
                network: "10.1.2.3/32".parse().unwrap()
            }
        );
    }

    #[test]
    fn invalid_names_are_refused() {
        let refused = |requested| {
            decide_naming(&Endpoints::default(), requested)
                .unwrap_err()
                .to_string()
        };
        let long = "ž".repeat(MAX_ENDPOINT_NAME + 1);
        for (requested, reason) in [
            (
                named("10.0.0.0/7", "a", ""),
                "network: 10.0.0.0/7 is wider than /8",
            ),
            (named("10.0.0.1/32", " ", ""), "name: it is empty"),
            (
                named("10.0.0.1/32", &long, ""),
                "name: 101 characters are more than 100",
            ),
            (
                named("10.0.0.1/32", "a", &long),
                "customer: 101 characters are more than 100",
            ),
        ] {
            let refused = refused(requested);
            assert!(refused.starts_with(reason), "{refused}");
        }
    }

    #[test]
    fn a_full_list_takes_new_names_of_old_systems_only() {
        let mut list = NetworkList::new();
        for host in 0..MAX_ENDPOINTS as u32 {
            let text = Text::new(b"a");
            let name = text.clone();
            let customer_label = text;
            let by = Actor::System;
            let since = Timestamp::ZERO;
            let log_index = LogIndex::new(1);
            let address = IpAddr::V4((0x0a00_0000 + host).into());
            let customer = String::new();
            let customer_since = since;
            list.insert(
                address.into(),
                Endpoint {
                    name,
                    customer_label,
                    by,
                    since,
                    log_index,
                    customer,
                    customer_since,
                },
            );
        }
        let endpoints = Endpoints(Arc::new(list));
        assert_eq!(
            decide_naming(&endpoints, named("10.0.0.7/32", "b", "")).map(|events| events.len()),
            Ok(1)
        );
        let full = Rejection::ListFull {
            list: "endpoints",
            limit: MAX_ENDPOINTS,
        };
        assert_eq!(
            decide_naming(&endpoints, named("192.0.2.1/32", "b", "")),
            Err(full)
        );
    }
}
