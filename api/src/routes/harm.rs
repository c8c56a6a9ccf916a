//! The guard against unintended side effects. A change's *harm* is what it would do beyond its
//! obvious effect, such as cutting off phones. Such a change is refused with a description of the
//! harm, until the caller confirms it. Each function here describes the harm of one kind of change.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use engine_protocol::PortVisits;
use ipnet::IpNet;
use log_format::event::{
    AddressList, CallRetention, Dataset, HealthCheckSetting, InboundPorts, KnownSource, PortRange,
};
use log_format::time::Timestamp;
use projections::customers::RetentionChange;
use projections::inventory::{Server, ServerPhase};
use projections::model::ReadModels;
use projections::protection::KnownSourceState;
use projections::protection::precedence::names_one_address;

use crate::dto::compute::protocol_of_visit;
use crate::error::{ApiError, Code};

/// The maximum number of items that a refusal names. The rest are only counted.
const MAX_LISTED_ITEMS: usize = 8;

/// Refuses a change with this harm, unless it is confirmed.
pub(super) fn check(harm: Option<String>, is_confirmed: bool) -> Result<(), ApiError> {
    check_with_lock_out(harm, is_confirmed, Ok(()))
}

/// Combines the check for harm with the result of the check for a lock-out. One confirmation covers
/// both, so the refusal names both.
pub(super) fn check_with_lock_out<T>(
    harm: Option<String>,
    is_confirmed: bool,
    checked: Result<T, ApiError>,
) -> Result<T, ApiError> {
    if is_confirmed {
        return checked;
    }
    let Some(harm) = harm else { return checked };
    let mut harm = format!("that would {harm}");
    if let Err(error) = checked {
        let Some(lock_out) = error.harm() else {
            return Err(error);
        };
        harm = format!("{harm}, and {lock_out}");
    }
    let advice = format!("{harm}; repeat with confirm to do it");
    Err(ApiError::new(Code::WouldHarm, advice).with(|problem| problem.harm = Some(harm)))
}

/// The harm of the provider's blocking or denying these entries, except the confirmed ones.
pub(super) fn of_dropping(
    views: &ReadModels,
    entries: &[IpNet],
    confirmed: &[IpNet],
    now: Timestamp,
) -> Option<String> {
    of_dropping_at(entries, |address| {
        let is_denied = views
            .denylist
            .list_entry(AddressList::Deny, address.into(), now)
            .is_some();
        if is_denied || confirmed.contains(&IpNet::from(address)) {
            Vec::new()
        } else {
            views.known_sources.of(address, now).collect()
        }
    })
}

/// The harm of dropping addresses, given which of them are known sources. A blocked network spares
/// its known sources. Naming just one address with one account is no harm, since that account may
/// be a stolen one.
pub(super) fn of_dropping_at(
    entries: &[IpNet],
    known_sources_of: impl Fn(IpAddr) -> Vec<KnownSourceState>,
) -> Option<String> {
    let mut affected = Vec::new();
    for address in entries
        .iter()
        .copied()
        .filter(names_one_address)
        .map(|entry| entry.addr())
    {
        let pairs = known_sources_of(address);
        let accounts = count_accounts(&pairs);
        if pairs
            .iter()
            .any(|pair| pair.is_trunk || (pair.is_partner && pair.accounts == 0))
        {
            let phones = if accounts == 0 {
                String::new()
            } else {
                format!(" and {}", describe_phones(&pairs))
            };
            affected.push(format!("a trunk{phones} at {address}"));
        } else if accounts > 1 || (accounts == 1 && entries.len() > 1) {
            affected.push(format!("{} at {address}", describe_phones(&pairs)));
        }
    }
    Some(format!(
        "cut off {}, emergency calls included",
        join_for_refusal(&affected)?
    ))
}

/// What a customer's suspension would do to the phones of its servers.
pub(super) fn of_suspension(views: &ReadModels, customer: &str, now: Timestamp) -> Option<String> {
    let servers: BTreeMap<IpAddr, &Server> = views
        .compute
        .inventory()
        .servers_with_address()
        .filter(|(_, server)| server.is_on && server.profile.customer == customer)
        .collect();
    let mut by_server: BTreeMap<&str, Vec<KnownSourceState>> = BTreeMap::new();
    for pair in views
        .known_sources
        .pairs(now)
        .filter(|pair| pair.accounts > 0)
    {
        if let Some(server) = servers.get(&pair.system) {
            by_server
                .entry(server.profile.name.as_str())
                .or_default()
                .push(pair);
        }
    }
    let affected = Vec::from_iter(
        by_server
            .iter()
            .map(|(name, pairs)| format!("{} of {name}", describe_phones(pairs))),
    );
    Some(format!(
        "cut off {}, emergency calls included",
        join_for_refusal(&affected)?
    ))
}

/// The harm of changing the SIP ports, for the systems that use the current ones.
pub(super) fn of_sip_ports(
    views: &ReadModels,
    wanted: &[PortRange],
    now: Timestamp,
) -> Option<String> {
    let current = &views.settings.current().sip_ports;
    let contains_port = |ranges: &[PortRange], port: u16| {
        ranges
            .iter()
            .any(|range| (range.first..=range.last).contains(&port))
    };
    let mut affected = Vec::new();
    for server in views.compute.inventory().servers() {
        let port = match views.compute.inventory().required_check(server) {
            Some(HealthCheckSetting::Sip(port)) => Some(port),
            Some(
                HealthCheckSetting::Auto | HealthCheckSetting::Off | HealthCheckSetting::Command(_),
            )
            | None => views.compute.inventory().sip_port(server.id),
        };
        if let Some(port) =
            port.filter(|port| contains_port(current, *port) && !contains_port(wanted, *port))
        {
            affected.push(format!("{} on port {port}", server.profile.name));
        }
    }
    // The log has no port of other systems, but their phones were seen on one of the present ports.
    let overlaps = |old: &PortRange| {
        wanted
            .iter()
            .any(|new| new.first <= old.last && old.first <= new.last)
    };
    if affected.is_empty() && !wanted.is_empty() && !current.iter().any(overlaps) {
        let systems = BTreeSet::from_iter(views.known_sources.pairs(now).map(|pair| pair.system));
        affected.extend(
            systems
                .iter()
                .map(|system| format!("the system at {system}")),
        );
    }
    Some(format!(
        "leave {} without protection, and without records of calls",
        join_for_refusal(&affected)?
    ))
}

/// What these rules would do to the clients that a server has answered at its ports.
pub(super) fn of_closed_ports(
    views: &ReadModels,
    server: &Server,
    wanted: &InboundPorts,
    observed: Option<&PortVisits>,
    now: Timestamp,
) -> Option<String> {
    let present = server.profile.ports();
    let Some(observed) = observed else {
        let may_have_users = views.compute.inventory().state_of(server) == ServerPhase::Running
            && !server.profile.nics.is_empty();
        let unknown = format!(
            "close ports of {} whose users are unknown at the moment",
            server.profile.name
        );
        return (may_have_users && wanted.is_narrower_than(present)).then_some(unknown);
    };
    // The filter knows the phones only once a rule names them.
    let is_phone = |address: IpAddr| {
        let mut pairs = views.known_sources.of(address, now);
        observed.phones.contains(&address)
            || pairs.any(|pair| pair.accounts > 0 && server.profile.has_address(pair.system))
    };
    let mut answered = Vec::from_iter(observed.visits.iter().filter(|visit| !visit.is_refused));
    answered.sort_by_key(|visit| visit.seconds_ago);
    let mut users: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for visit in answered {
        let protocol = protocol_of_visit(visit);
        let admits = |rules: &InboundPorts| {
            rules.admits(protocol, visit.port, visit.from, is_phone(visit.from))
        };
        if admits(present) && !admits(wanted) {
            users
                .entry((visit.port, protocol))
                .or_default()
                .push(visit.from.to_string());
        }
    }
    let affected = users.iter().filter_map(|((port, protocol), addresses)| {
        Some(format!(
            "{port}/{} (used by {})",
            protocol.name(),
            join_for_refusal(addresses)?
        ))
    });
    Some(format!(
        "shut out users of {} at {}",
        server.profile.name,
        join_for_refusal(&Vec::from_iter(affected))?
    ))
}

/// What these settings of a dataset would do to its backups.
pub(super) fn of_retention(views: &ReadModels, wanted: &Dataset, now: Timestamp) -> Option<String> {
    let lost = views.compute.copies().backups_lost_with(wanted, now);
    let servers = BTreeSet::from_iter(lost.iter().map(|point| point.profile.name.clone()));
    let noun = if lost.len() == 1 { "backup" } else { "backups" };
    let servers = join_for_refusal(&Vec::from_iter(servers))?;
    Some(format!("erase {} {noun} of {servers}", lost.len()))
}

/// The harm of changing the retention of call records. It names the limits, since only the hosts'
/// stores know which records exist.
pub(super) fn of_call_retention(views: &ReadModels, wanted: &RetentionChange) -> Option<String> {
    let CallRetention {
        message_days,
        summary_days,
    } = views
        .compute
        .customers()
        .call_retention(wanted.customer.as_deref());
    let older = |what: &str, days: u16| match days {
        0 => format!("all {what}"),
        1 => format!("the {what} that are older than 1 day"),
        _ => format!("the {what} that are older than {days} days"),
    };
    let mut lost = Vec::new();
    if let Some(days) = wanted.summary_days.filter(|days| *days < summary_days) {
        lost.push(older("call records", days));
    }
    // Messages are never kept longer than their calls.
    let limits = wanted.message_days.into_iter().chain(wanted.summary_days);
    if let Some(days) = limits.min().filter(|days| *days < message_days) {
        lost.push(older("SIP messages", days));
    }
    let is_smaller = wanted
        .size_bytes
        .is_some_and(|bytes| bytes < views.compute.customers().call_store_bytes());
    if is_smaller && wanted.customer.is_none() && summary_days > 0 {
        lost.push("the oldest calls that exceed the new size".to_owned());
    }
    let whose = wanted.customer.as_deref().unwrap_or("every customer");
    (!lost.is_empty()).then(|| format!("erase {}, for {whose}", lost.join(" and ")))
}

/// The harm of a failback to servers that were moved on purpose.
pub(super) fn of_failback(servers: &[&Server]) -> Option<String> {
    let names = Vec::from_iter(servers.iter().map(|server| server.profile.name.clone()));
    let names = join_for_refusal(&names)?;
    Some(format!(
        "move {names} back, although no recent takeover or drain has moved them away"
    ))
}

fn count_accounts(pairs: &[KnownSourceState]) -> usize {
    pairs.iter().map(|pair| usize::from(pair.accounts)).sum()
}

fn describe_phones(pairs: &[KnownSourceState]) -> String {
    let is_capped = pairs
        .iter()
        .any(|pair| pair.accounts >= KnownSource::MAX_ACCOUNTS);
    match count_accounts(pairs) {
        1 => "1 working phone".to_owned(),
        count if is_capped => format!("{count} or more working phones"),
        count => format!("{count} working phones"),
    }
}

/// Joins the names into a list for a refusal; `None` if there are none.
fn join_for_refusal(names: &[String]) -> Option<String> {
    let first = Vec::from_iter(names.iter().take(MAX_LISTED_ITEMS).map(String::as_str)).join(", ");
    match names.len().saturating_sub(MAX_LISTED_ITEMS) {
        0 => (!names.is_empty()).then_some(first),
        more => Some(format!("{first} and {more} more")),
    }
}
