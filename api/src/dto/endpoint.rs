//! Telephone systems: their names, and how often they are attacked.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::Text;
use projections::decide;
use serde::{Deserialize, Serialize};

use super::block::{actor_name, address_text};
use super::compute::Service;
use super::shown;

/// A named telephone system.
#[derive(Debug, Serialize)]
pub(crate) struct Endpoint {
    network: String,
    name: String,
    customer: String,
    by: String,
    since: String,
    log_index: u64,
    /// `None` for the past, and for a virtual server, which shows its own.
    pub(crate) service: Option<Service>,
}

impl Endpoint {
    pub(crate) fn new((network, endpoint): (IpNet, &decide::Endpoint)) -> Self {
        let decide::Endpoint { name, customer, by, since, log_index, .. } = endpoint;
        Self {
            network: address_text(network),
            name: shown(name),
            customer: shown(customer),
            by: actor_name(by),
            since: since.to_string(),
            log_index: log_index.get(),
            service: None,
        }
    }
}

/// `PUT /endpoints/{network}`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PutEndpoint {
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) customer: String,
}

/// The name and the customer of a telephone system; `None`: it has none.
#[derive(Debug, Clone, Default)]
pub(crate) struct Named {
    pub(crate) name: Option<String>,
    pub(crate) customer: Option<String>,
}

impl Named {
    pub(crate) fn new(endpoint: Option<&decide::Endpoint>) -> Self {
        let text = |text| Some(shown(text)).filter(|text| !text.is_empty());
        endpoint.map_or_else(Self::default, |endpoint| Self {
            name: text(&endpoint.name),
            customer: text(&endpoint.customer),
        })
    }
}

/// One of the cluster's virtual servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct OwnServer {
    pub(crate) name: String,
    pub(crate) address: IpAddr,
}

impl OwnServer {
    pub(crate) fn new(address: IpAddr, vps: &decide::Vps) -> Self {
        Self { name: shown(&Text::new(vps.profile.name.as_bytes())), address }
    }
}

/// The number of attacks on one protected address.
#[derive(Debug, Serialize)]
pub(crate) struct EndpointCount {
    pub(crate) endpoint: String,
    pub(crate) attacks: usize,
    pub(crate) name: Option<String>,
    pub(crate) customer: Option<String>,
}

/// The number of attacks on the systems of one customer.
#[derive(Debug, Serialize)]
pub(crate) struct CustomerCount {
    /// `None`: systems without a customer.
    pub(crate) customer: Option<String>,
    pub(crate) attacks: usize,
}
