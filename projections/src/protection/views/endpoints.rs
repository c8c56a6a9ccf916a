//! Queries of the named telephone systems, and their addresses for a search of the attack log.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::Text;
use log_format::ids::LogIndex;
use log_format::time::Timestamp;

use super::denylist::SortOrder;
use crate::common::{Found, Page, TextFilter};
use crate::inventory::{Endpoint, Endpoints};

/// A query of the named systems.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EndpointQuery<'a> {
    /// Part of the network, the name or the customer.
    pub text: Option<&'a TextFilter>,
    pub sort: EndpointSort,
    pub order: SortOrder,
    /// Only changes up to this entry, so that pages stay stable while rows are added.
    pub as_of: LogIndex,
    pub page: Page,
}

/// The sort key of the named systems. Equal rows are in order of their network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EndpointSort {
    /// By name, ignoring case.
    Name,
    /// By customer, ignoring case.
    Customer,
    Network,
    /// By the time at which the system was first named.
    Since,
}

/// What a row is sorted by; all rows of a query have the same variant.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Text(String),
    Network(IpNet),
    Time(Timestamp),
}

/// A page of the named systems.
pub fn find_endpoints<'a>(
    endpoints: &'a Endpoints,
    query: &EndpointQuery<'_>,
) -> Found<(IpNet, &'a Endpoint)> {
    let EndpointQuery {
        text,
        sort,
        order,
        as_of,
        page,
    } = query;
    let fits = |(network, endpoint): &(IpNet, &Endpoint)| {
        endpoint.log_index <= *as_of
            && text.is_none_or(|text| {
                text.matches_network(network)
                    || text.matches_text(&endpoint.name)
                    || text.matches_text(&endpoint.customer_label)
            })
    };
    let key = |(network, endpoint): (IpNet, &Endpoint)| match sort {
        EndpointSort::Name => Key::Text(TextFilter::searchable_form(endpoint.name.as_bytes())),
        EndpointSort::Customer => Key::Text(TextFilter::searchable_form(
            endpoint.customer_label.as_bytes(),
        )),
        EndpointSort::Network => Key::Network(network),
        EndpointSort::Since => Key::Time(endpoint.since),
    };
    let mut rows: Vec<(Key, (IpNet, &Endpoint))> = endpoints
        .iter()
        .filter(fits)
        .map(|row| (key(row), row))
        .collect();
    rows.sort_unstable_by(
        |(left_key, (left_network, _)), (right_key, (right_network, _))| {
            let ordering = match order {
                SortOrder::Ascending => left_key.cmp(right_key),
                SortOrder::Descending => right_key.cmp(left_key),
            };
            ordering.then_with(|| left_network.cmp(right_network))
        },
    );
    let total = rows.len();
    Found {
        items: rows
            .into_iter()
            .map(|(_, row)| row)
            .skip(page.skip)
            .take(page.take)
            .collect(),
        total,
    }
}

/// Sums the counts of attacked addresses by customer, the highest first. `None` collects the
/// systems without a customer.
pub fn sum_by_customer(
    endpoints: &Endpoints,
    counts: impl Iterator<Item = (IpAddr, usize)>,
) -> Vec<(Option<Text>, usize)> {
    let mut sums: BTreeMap<Option<&Text>, usize> = BTreeMap::new();
    for (address, count) in counts {
        let customer = endpoints
            .of(address)
            .map(|endpoint| &endpoint.customer_label);
        *sums
            .entry(customer.filter(|customer| !customer.is_empty()))
            .or_default() += count;
    }
    let mut sums: Vec<_> = sums
        .into_iter()
        .map(|(customer, sum)| (customer.cloned(), sum))
        .collect();
    sums.sort_by_key(|(_, sum)| std::cmp::Reverse(*sum));
    sums
}

/// The addresses of the systems that `is_selected` accepts.
pub(in crate::protection) fn ranges_of(
    endpoints: &Endpoints,
    is_selected: impl Fn(&Endpoint) -> bool,
) -> AddressRanges {
    let mut ranges = Vec::new();
    for (network, _) in endpoints
        .iter()
        .filter(|(_, endpoint)| is_selected(endpoint))
    {
        push_exclusive_ranges(endpoints, network, &mut ranges);
    }
    ranges.sort_unstable();
    AddressRanges(ranges)
}

/// Adds the addresses of a system without those of smaller systems within it.
fn push_exclusive_ranges(
    endpoints: &Endpoints,
    network: IpNet,
    ranges: &mut Vec<(AddressKey, AddressKey)>,
) {
    let ((family, mut next), (_, last)) = first_and_last_key(network);
    for inner in endpoints.within(&network).filter(|inner| *inner != network) {
        let ((_, first), (_, end)) = first_and_last_key(inner);
        if first < next {
            continue; // It is within a system that was left out already.
        }
        if next < first {
            ranges.push(((family, next), (family, first - 1)));
        }
        let Some(after_inner) = end.checked_add(1) else {
            return;
        };
        next = after_inner;
    }
    if next <= last {
        ranges.push(((family, next), (family, last)));
    }
}

/// An address as a sort key: its family, and then its number.
type AddressKey = (Family, u128);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Family {
    V4,
    V6,
}

/// Addresses as ranges in order: the first and the last of each. None overlaps another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::protection) struct AddressRanges(Vec<(AddressKey, AddressKey)>);

impl AddressRanges {
    pub(in crate::protection) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(in crate::protection) fn contains(&self, address: IpAddr) -> bool {
        let key = address_key(address);
        let next_index = self.0.partition_point(|(first, _)| *first <= key);
        let range = next_index
            .checked_sub(1)
            .and_then(|before| self.0.get(before));
        range.is_some_and(|(_, last)| key <= *last)
    }
}

fn address_key(address: IpAddr) -> AddressKey {
    match address {
        IpAddr::V4(address) => (Family::V4, address.to_bits().into()),
        IpAddr::V6(address) => (Family::V6, address.to_bits()),
    }
}

fn first_and_last_key(network: IpNet) -> (AddressKey, AddressKey) {
    (
        address_key(network.network()),
        address_key(network.broadcast()),
    )
}

#[cfg(test)]
mod tests {
    use log_format::event::{Actor, EndpointNamed, SettingsEvent};
    use proptest::prelude::*;

    use super::*;

    fn endpoints<'a>(named: impl IntoIterator<Item = (IpNet, &'a str, &'a str)>) -> Endpoints {
        let mut endpoints = Endpoints::default();
        for (index, (network, name, customer)) in (1..).zip(named) {
            let name = Text::new(name.as_bytes());
            let customer = Text::new(customer.as_bytes());
            let event = EndpointNamed {
                network: network.trunc(),
                name,
                customer,
                by: Actor::System,
            };
            endpoints.evolve(
                &SettingsEvent::EndpointNamed(event),
                LogIndex::new(index),
                Timestamp::from_seconds(index),
            );
        }
        endpoints
    }

    fn sample_endpoints() -> Endpoints {
        let named = [
            ("10.1.2.3/32", "office", "Bakery"),
            ("10.1.0.0/16", "Data centre", ""),
            ("192.0.2.0/24", "branch", "bank"),
        ];
        endpoints(named.map(|(network, name, customer)| (network.parse().unwrap(), name, customer)))
    }

    #[test]
    fn systems_are_found_by_every_column_and_in_order() {
        let endpoints = sample_endpoints();
        let found = |text: &str, sort, order, as_of| {
            let text = TextFilter::new(text);
            let page = Page { skip: 0, take: 2 };
            let query = EndpointQuery {
                text: text.as_ref(),
                sort,
                order,
                as_of: LogIndex::new(as_of),
                page,
            };
            let Found { items, total } = find_endpoints(&endpoints, &query);
            let names: Vec<String> = items
                .iter()
                .map(|(_, endpoint)| endpoint.name.visible())
                .collect();
            (names.join(", "), total)
        };
        use super::EndpointSort::{Customer, Name, Network, Since};
        use crate::protection::views::denylist::SortOrder::{Ascending, Descending};
        for (text, sort, order, as_of, expected) in [
            ("", Name, Ascending, 9, ("branch, Data centre", 3)),
            ("", Name, Descending, 9, ("office, Data centre", 3)),
            ("", Customer, Ascending, 9, ("Data centre, office", 3)),
            ("", Network, Descending, 9, ("branch, office", 3)),
            ("", Since, Ascending, 2, ("office, Data centre", 2)),
            ("10.1.2.3", Name, Ascending, 9, ("Data centre, office", 2)),
            ("BAK", Name, Ascending, 9, ("office", 1)),
            ("centre", Name, Ascending, 9, ("Data centre", 1)),
        ] {
            let (names, total) = expected;
            assert_eq!(
                found(text, sort, order, as_of),
                (names.to_owned(), total),
                "{text} {sort:?}"
            );
        }
    }

    #[test]
    fn counts_are_summed_by_customer() {
        let counts = [
            ("10.1.2.3", 3),
            ("10.1.2.4", 4),
            ("192.0.2.1", 2),
            ("192.0.2.2", 6),
            ("1.1.1.1", 1),
        ];
        let counts = counts.map(|(address, count)| (address.parse().unwrap(), count));
        let sums = sum_by_customer(&sample_endpoints(), counts.into_iter());
        let sums: Vec<_> = sums
            .iter()
            .map(|(name, sum)| (name.as_ref().map(Text::visible), *sum))
            .collect();
        assert_eq!(
            sums,
            [
                (Some("bank".to_owned()), 8),
                (None, 5),
                (Some("Bakery".to_owned()), 3)
            ]
        );
    }

    proptest! {
        /// Networks of few addresses, so that many contain others.
        #[test]
        fn ranges_have_the_addresses_whose_smallest_network_is_meant(
            networks in prop::collection::vec((any::<u8>(), 24..=32_u8, any::<bool>(), any::<bool>()), 0..12),
        ) {
            let network = |last: u8, length: u8, is_v6: bool| -> IpNet {
                let text = if is_v6 {
                    format!("ffff:ffff:ffff:ffff:ffff:ffff:ffff:ff{last:02x}/{}", length + 96)
                } else {
                    format!("255.255.255.{last}/{length}")
                };
                text.parse().unwrap()
            };
            let named = networks.iter().map(|(last, length, is_v6, is_meant)| {
                (network(*last, *length, *is_v6), if *is_meant { "meant" } else { "other" }, "")
            });
            let endpoints = endpoints(named);
            let is_meant = |endpoint: &Endpoint| endpoint.name.as_bytes() == b"meant";
            let ranges = ranges_of(&endpoints, is_meant);
            for (last, is_v6) in (0..=u8::MAX).flat_map(|last| [(last, false), (last, true)]) {
                let address = network(last, 32, is_v6).addr();
                prop_assert_eq!(ranges.contains(address), endpoints.of(address).is_some_and(is_meant), "{}", address);
            }
        }
    }
}
