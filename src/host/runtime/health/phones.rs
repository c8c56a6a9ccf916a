//! Lists the phones of a telephone system for users, and marks those that are blocked.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::PoisonError;

use actuators::geo::Geo;
use api::ports::PhoneQuery;
use api_types::compute::{
    self as dto, FailingAccount, Phone, PhoneList, ServerName, Service, ServiceState, Trunk,
};
use ipnet::IpNet;
use log_format::outcomes::Outcome;
use log_format::time::Timestamp;
use projections::access::SYSTEM;
use projections::common::AlertKind;
use projections::common::times::DAY;
use projections::customers::RecordedSystem;
use projections::inventory::{AlertTarget, Server};
use projections::model::ReadModels;
use projections::protection::{CustomerView, LocalFacts, is_fraud_source};
use projections::servers::PhoneFacts;
use sensors::service::{Summary, TrunkState};

use crate::runtime::handle::HostHandle;
use crate::runtime::sensing::sensor::SensorState;
use crate::runtime::state::naming;

/// The most phones in one answer, which must fit into a message between hosts.
const MAX_PHONES_IN_AN_ANSWER: usize = 2_000;

/// The cluster's blocks at one time, together with this host's local knowledge of addresses.
#[derive(Clone, Copy)]
pub(super) struct Blocks<'a> {
    pub(super) host: &'a HostHandle,
    pub(super) geo: &'a Geo,
    pub(super) views: &'a ReadModels,
    pub(super) now: Timestamp,
}

impl<'a> Blocks<'a> {
    /// The protection of the customer who owns the system with these addresses.
    fn protection(self, system: &[IpAddr]) -> CustomerView<'a> {
        let owner = system
            .first()
            .and_then(|address| self.views.owners().of(*address));
        CustomerView::new(
            self.views.protection_views(),
            owner.unwrap_or(SYSTEM),
            self.now,
        )
    }

    fn is_dropped(
        self,
        protection: &CustomerView<'_>,
        system: &[IpAddr],
        source: SocketAddr,
    ) -> bool {
        let state = &self.host.state;
        let address = source.ip();
        let matching_feeds = naming(
            &state.feeds.read().unwrap_or_else(PoisonError::into_inner),
            address,
        );
        let local_facts = LocalFacts {
            country: self.geo.country_of(address),
            is_known_source: state
                .registered
                .has(projections::common::canonical(address), self.now),
            opened: self.host.active_panic_open(),
            ..api::ports::local_facts(self.views, self.host.identity.host, &matching_feeds)
        };
        protection.drops(source, system, &local_facts)
    }

    /// The blocked addresses among those of a system's phones.
    fn count_blocked_addresses(
        self,
        system: &[IpAddr],
        sources: impl Iterator<Item = SocketAddr>,
    ) -> usize {
        let protection = self.protection(system);
        BTreeSet::from_iter(
            sources
                .filter(|source| self.is_dropped(&protection, system, *source))
                .map(|source| source.ip()),
        )
        .len()
    }

    /// Summarises a system's service, both in the API's form and as facts for the alerts.
    pub(super) fn summarise_service(
        self,
        target: &AlertTarget,
        system: &[IpAddr],
        state: ServiceState,
        summary: Summary,
    ) -> (Service, PhoneFacts) {
        let blocked = self.count_blocked_addresses(system, summary.sources.iter().copied());
        // Sources of toll fraud are left out, so that no alert advises to unblock one.
        let is_not_fraud_source = |source: &SocketAddr| {
            !is_fraud_source(&self.views.notes, source.ip(), system, self.now)
        };
        let blocked_offices = if blocked == 0 {
            0
        } else {
            self.count_blocked_addresses(
                system,
                summary.sources.iter().copied().filter(is_not_fraud_source),
            )
        };
        let blocking_outcome = self.blocking_outcome(target, system, blocked_offices, &summary);
        let mut facts = PhoneFacts {
            outcomes: summary.outcomes,
            packets_pass: blocking_outcome,
            phones_back: Outcome::Unknown,
        };
        facts.ignore_offices_gone_after_block(target, &self.views.mail.alerts, self.now);
        let failing_sides = if state == ServiceState::Silent {
            Vec::new()
        } else {
            facts.sides_at_fault()
        };
        let service = Service {
            state: if failing_sides.is_empty() {
                state
            } else {
                ServiceState::Failing
            },
            failing: failing_sides
                .iter()
                .map(|side| side.name().into())
                .collect(),
            phones: summary.phones,
            at_least_phones: Some(summary.known_phones)
                .filter(|known| *known > 0 && summary.phones.is_none()),
            unreachable_phones: summary.unreachable,
            calls: summary.calls,
            addresses: summary.addresses,
            blocked_addresses: u32::try_from(blocked)
                .ok()
                .filter(|count| *count > 0 || summary.phones.is_some()),
            failed_percent: summary.failed_percent,
            trunks: summary.trunks.iter().map(trunk_view).collect(),
            longest_registration_seconds: summary.longest_registration,
            phones_back: summary.back.as_ref().map(dto::PhonesBack::from),
            ..Service::default()
        };
        (service, facts)
    }

    /// Judges whether a system's phones are blocked. This host may have forgotten the office (the
    /// phones behind one address) of an open alert, or never have known it. So the log's known
    /// sources from the time of the alert count too.
    fn blocking_outcome(
        self,
        target: &AlertTarget,
        system: &[IpAddr],
        blocked: usize,
        summary: &Summary,
    ) -> Outcome<()> {
        let open_alert = if blocked == 0 {
            self.views
                .mail
                .alerts
                .get(&target.id(AlertKind::PhonesBlocked))
        } else {
            None
        };
        let pairs = open_alert.into_iter().flat_map(|open_alert| {
            self.views.known_sources.pairs(self.now).filter(|pair| {
                pair.accounts > 0
                    && system.contains(&pair.system)
                    && open_alert.alert.since.since(pair.seen_at) < DAY
                    && !is_fraud_source(&self.views.notes, pair.source, system, self.now)
            })
        });
        let offices = Vec::from_iter(pairs.map(|pair| SocketAddr::new(pair.source, 0)));
        if blocked + self.count_blocked_addresses(system, offices.iter().copied()) > 0 {
            Outcome::Fails(())
        } else if summary.phones.is_some() || !summary.sources.is_empty() || !offices.is_empty() {
            Outcome::Works
        } else {
            Outcome::Unknown
        }
    }
}

fn trunk_view(trunk: &sensors::service::Trunk) -> Trunk {
    let (state, status) = match trunk.state {
        TrunkState::Registered => (dto::TrunkState::Registered, None),
        TrunkState::Refused(status) => (dto::TrunkState::Refused, Some(status)),
        TrunkState::Unanswered => (dto::TrunkState::Unanswered, None),
        TrunkState::Expired => (dto::TrunkState::Expired, None),
    };
    Trunk {
        registrar: trunk.registrar.visible(),
        account: trunk.account.visible(),
        state,
        status,
        since: trunk.since.into(),
    }
}

pub(super) fn addresses_of(server: &Server) -> Vec<IpAddr> {
    server
        .profile
        .addresses()
        .map(|address| address.address)
        .collect()
}

/// The addresses of a named telephone system that do not belong to a server. If the name stands for
/// a network, these are its addresses that serve SIP.
pub(super) fn addresses_in(
    network: IpNet,
    serving: &BTreeSet<SocketAddr>,
    servers: &BTreeSet<IpAddr>,
) -> Vec<IpAddr> {
    let mut addresses = match network.prefix_len() == network.max_prefix_len() {
        true => vec![network.addr()],
        false => serving
            .iter()
            .map(SocketAddr::ip)
            .filter(|address| network.contains(address))
            .collect(),
    };
    addresses.dedup();
    addresses.retain(|address| !servers.contains(address));
    addresses
}

/// The page of phones that a query asks for.
pub(super) fn list(
    host: &HostHandle,
    geo: &Geo,
    sensors: &SensorState,
    query: &PhoneQuery,
) -> PhoneList {
    let serving = sensors.systems();
    let now = host.clocks.now().wall;
    let text = query.text.to_lowercase();
    let mut is_complete = true;
    let mut items = Vec::new();
    let address = text.parse::<IpAddr>().ok();
    let systems = {
        let views = host.views();
        let local_servers = query
            .servers
            .iter()
            .filter_map(|id| views.compute.inventory().server(*id));
        let local_servers = local_servers.filter(|server| server.place.host == host.identity.host);
        let servers = views
            .compute
            .inventory()
            .servers_with_address()
            .map(|(address, _)| address)
            .collect();
        let named_systems = query
            .systems
            .iter()
            .map(|network| (None, addresses_in(*network, &serving, &servers)));
        Vec::from_iter(
            local_servers
                .map(|server| (Some(server.subject()), addresses_of(server)))
                .chain(named_systems),
        )
    };
    for (server, addresses) in systems {
        let Some(system) = addresses.first() else {
            continue;
        };
        let mut phones = sensors.phones(&addresses, now);
        let is_here = server.is_some() || !phones.is_empty();
        is_complete &= !is_here || sensors.summary(&addresses, now).phones.is_some();
        phones.retain(|phone| {
            address == Some(phone.address.ip())
                || phone.account.visible().to_lowercase().contains(&text)
        });
        let blocks = Blocks {
            host,
            geo,
            views: &host.views(),
            now,
        };
        let protection = blocks.protection(&addresses);
        items.extend(phones.into_iter().map(|phone| {
            Phone {
                account: phone.account.visible(),
                address: phone.address.ip().to_string(),
                port: phone.address.port(),
                user_agent: phone.user_agent.visible(),
                until: phone.until.into(),
                registered: now < phone.until,
                blocked: blocks.is_dropped(&protection, &addresses, phone.address),
                unreachable: phone.is_unreachable,
                server: server
                    .as_ref()
                    .map(|server| ServerName::new(server.id, &server.name)),
                system: system.to_string(),
                customer: server
                    .as_ref()
                    .map_or(SYSTEM, |server| &server.customer)
                    .to_owned(),
            }
        }));
    }
    items.sort_by_cached_key(Phone::rank);
    let total = items.len();
    let items = items
        .into_iter()
        .skip(query.skip)
        .take(query.take.min(MAX_PHONES_IN_AN_ANSWER))
        .collect();
    let mut failing = if query.skip == 0 {
        failing_accounts(host, sensors, query)
    } else {
        Vec::new()
    };
    failing.retain(|account| {
        account.address.parse().ok() == address || account.account.to_lowercase().contains(&text)
    });
    failing.truncate(MAX_PHONES_IN_AN_ANSWER);
    let blocks = Blocks {
        host,
        geo,
        views: &host.views(),
        now,
    };
    for account in &mut failing {
        let (Ok(system), Ok(source)) = (account.system.parse(), account.address.parse()) else {
            continue;
        };
        account.blocked = blocks.is_dropped(
            &blocks.protection(&[system]),
            &[system],
            SocketAddr::new(source, account.port),
        );
    }
    PhoneList {
        items,
        total,
        complete: is_complete,
        failing,
    }
}

fn failing_accounts(
    host: &HostHandle,
    sensors: &SensorState,
    query: &PhoneQuery,
) -> Vec<FailingAccount> {
    let now = host.clocks.system();
    let of_servers = query.servers.iter().flat_map(|id| {
        let server = host
            .views()
            .compute
            .inventory()
            .server(*id)
            .map(|server| ServerName::new(*id, &server.profile.name));
        let failing = sensors.calls.failing(RecordedSystem::Server(*id), now);
        failing.into_iter().map(move |account| FailingAccount {
            server: server.clone(),
            ..account
        })
    });
    of_servers
        .chain(
            query
                .systems
                .iter()
                .flat_map(|network| sensors.calls.failing(RecordedSystem::Named(*network), now)),
        )
        .collect()
}
