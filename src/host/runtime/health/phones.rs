//! The phones of a telephone system as users see them, each with whether it is blocked.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::PoisonError;

use api::ports::PhoneQuery;
use api_types::compute::{self as dto, Phone, PhoneList, Service, ServiceState, Trunk, VpsName};
use ipnet::IpNet;
use log_format::event::{EnforcementMode, RuleMode};
use log_format::time::Timestamp;
use projections::decide::precedence::{Held, ruling};
use projections::decide::{SYSTEM, Vps};
use projections::read::ReadModels;
use sensors::service::{Summary, TrunkState};

use crate::runtime::handle::HostHandle;
use crate::runtime::sensing::sensor::SensorState;
use crate::runtime::state::naming;

/// The most phones in one answer, which must fit into a message between hosts.
const MAX_PHONES_IN_AN_ANSWER: usize = 2_000;

/// The cluster's blocks at one time, with the feeds that this host has read.
#[derive(Clone, Copy)]
pub(super) struct Blocks<'a> {
    pub(super) host: &'a HostHandle,
    pub(super) views: &'a ReadModels,
    pub(super) now: Timestamp,
}

impl Blocks<'_> {
    /// Countries are left out, since an address from which phones work is exempt from them.
    fn drops(self, source: SocketAddr) -> bool {
        let settings = self.views.settings.current();
        let mut listing =
            naming(&self.host.state.feeds.read().unwrap_or_else(PoisonError::into_inner), source.ip());
        listing.retain(|feed| feed.mode == RuleMode::Enforce);
        let is_listed = usize::try_from(settings.feed_quorum).is_ok_and(|quorum| quorum <= listing.len());
        let feeds = listing.first().filter(|_| is_listed).map(|feed| feed.network);
        let held = Held { feeds, ..self.views.held(source.ip(), Some(source.port()), self.now) };
        settings.mode != EnforcementMode::Watch && ruling(&held).verdict.drops()
    }

    /// What a system serves, in the form of the API.
    pub(super) fn service(self, state: ServiceState, summary: &Summary) -> Service {
        let blocked = summary.sources.iter().filter(|source| self.drops(**source));
        let blocked = BTreeSet::from_iter(blocked.map(SocketAddr::ip)).len();
        let trunk = |trunk: &sensors::service::Trunk| {
            let (state, status) = match trunk.state {
                TrunkState::Registered => (dto::TrunkState::Registered, None),
                TrunkState::Refused(status) => (dto::TrunkState::Refused, Some(status)),
                TrunkState::Unanswered => (dto::TrunkState::Unanswered, None),
            };
            Trunk { registrar: trunk.registrar.visible(), state, status, since: trunk.since.into() }
        };
        Service {
            state,
            phones: summary.phones,
            calls: summary.calls,
            addresses: summary.addresses,
            blocked_addresses: u32::try_from(blocked)
                .ok()
                .filter(|count| 0 < *count || summary.phones.is_some()),
            failed_percent: summary.failed_percent,
            trunks: summary.trunks.iter().map(trunk).collect(),
        }
    }
}

pub(super) fn addresses_of(vps: &Vps) -> Vec<IpAddr> {
    vps.profile.addresses().map(|own| own.address).collect()
}

/// The addresses of a named telephone system that are no virtual server's. In a named network they
/// are those that serve SIP.
pub(super) fn addresses_in(
    network: IpNet,
    serving: &BTreeSet<SocketAddr>,
    servers: &BTreeSet<IpAddr>,
) -> Vec<IpAddr> {
    let mut addresses = match network.prefix_len() == network.max_prefix_len() {
        true => vec![network.addr()],
        false => serving.iter().map(SocketAddr::ip).filter(|address| network.contains(address)).collect(),
    };
    addresses.dedup();
    addresses.retain(|address| !servers.contains(address));
    addresses
}

/// The page of phones that a query asks for.
pub(super) fn list(host: &HostHandle, sensors: &SensorState, query: &PhoneQuery) -> PhoneList {
    let (serving, now) = (sensors.systems(), host.clocks.now().wall);
    let (text, mut complete, mut items) = (query.text.to_lowercase(), true, Vec::new());
    let address = text.parse::<IpAddr>().ok();
    let systems = {
        let views = host.views();
        let own = query.servers.iter().filter_map(|id| views.compute.vps(*id));
        let own = own.filter(|vps| vps.place.host == host.identity.host);
        let servers = views.compute.servers_with_address().map(|(address, _)| address).collect();
        let named = query.systems.iter().map(|network| (None, addresses_in(*network, &serving, &servers)));
        Vec::from_iter(own.map(|vps| (Some(vps.subject()), addresses_of(vps))).chain(named))
    };
    for (server, addresses) in systems {
        let Some(system) = addresses.first() else { continue };
        let mut phones = sensors.phones(&addresses, now);
        let is_here = server.is_some() || !phones.is_empty();
        complete &= !is_here || sensors.summary(&addresses, now).phones.is_some();
        phones.retain(|phone| {
            address == Some(phone.address.ip()) || phone.account.visible().to_lowercase().contains(&text)
        });
        let blocks = Blocks { host, views: &host.views(), now };
        items.extend(phones.into_iter().map(|phone| Phone {
            account: phone.account.visible(),
            address: phone.address.ip().to_string(),
            port: phone.address.port(),
            user_agent: phone.user_agent.visible(),
            until: phone.until.into(),
            registered: now < phone.until,
            blocked: blocks.drops(phone.address),
            server: server.as_ref().map(|server| VpsName::new(server.id, &server.name)),
            system: system.to_string(),
            partition: server.as_ref().map_or(SYSTEM, |server| &server.partition).to_owned(),
        }));
    }
    items.sort_by_cached_key(Phone::rank);
    let total = items.len();
    let items = items.into_iter().skip(query.skip).take(query.take.min(MAX_PHONES_IN_AN_ANSWER)).collect();
    PhoneList { items, total, complete }
}
