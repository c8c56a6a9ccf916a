//! Telephone systems and their names.

use std::net::IpAddr;

use api_types::protection::{Endpoint, OwnServer};
use ipnet::IpNet;
use log_format::event::Text;

use super::block::{actor_name, address_text};
use super::shown;

/// A network and the endpoint that names it.
type EndpointEntry<'a> = (IpNet, &'a projections::inventory::Endpoint);

pub(crate) fn endpoint(entry: EndpointEntry<'_>) -> Endpoint {
    let (network, endpoint) = entry;
    let projections::inventory::Endpoint {
        name,
        customer_label: customer,
        by,
        since,
        log_index,
        ..
    } = endpoint;
    Endpoint {
        network: address_text(network),
        name: shown(name),
        customer: shown(customer),
        by: actor_name(by),
        since: (*since).into(),
        log_index: log_index.get(),
        service: None,
    }
}

/// The name and the customer of a telephone system; `None`: it has none.
#[derive(Debug, Clone, Default)]
pub(crate) struct EndpointLabel {
    pub(crate) name: Option<String>,
    pub(crate) customer: Option<String>,
}

impl EndpointLabel {
    pub(crate) fn new(endpoint: Option<&projections::inventory::Endpoint>) -> Self {
        let text = |text| Some(shown(text)).filter(|text| !text.is_empty());
        endpoint.map_or_else(Self::default, |endpoint| Self {
            name: text(&endpoint.name),
            customer: text(&endpoint.customer_label),
        })
    }
}

pub(crate) fn own_server(address: IpAddr, server: &projections::inventory::Server) -> OwnServer {
    OwnServer {
        name: shown(&Text::new(server.profile.name.as_bytes())),
        address: address.to_string(),
    }
}
