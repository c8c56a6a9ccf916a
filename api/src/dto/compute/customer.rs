//! API responses about a customer: its state, what belongs to it, and its own protection.

use std::net::IpAddr;

use api_types::Time;
use api_types::compute::{
    BlockCause, CountryPolicy, CustomerAddress, CustomerBlock, CustomerContents, CustomerCountries,
    CustomerListEntry, ForgottenLine,
};
use ipnet::IpNet;
use log_format::event::{GeoProtection, SnapshotPurpose};
use projections::customers::{Contents, CustomerEntry};
use projections::protection::Cause;

/// A network and its entry in a customer's list.
type ListEntry<'a> = (IpNet, &'a CustomerEntry);

pub(super) fn customer_contents(contents: &Contents<'_>) -> CustomerContents {
    let Contents {
        servers,
        copies,
        schedules: jobs,
        networks,
        users,
        roles,
        tokens,
    } = contents;
    let copies = copies.iter().filter(|point| {
        !matches!(
            point.purpose,
            SnapshotPurpose::Base(_) | SnapshotPurpose::Deleted
        )
    });
    CustomerContents {
        servers: servers
            .iter()
            .map(|server| server.profile.name.clone())
            .collect(),
        copies: copies.count(),
        jobs: jobs.iter().map(|plan| plan.schedule.name.clone()).collect(),
        networks: networks
            .iter()
            .map(|network| network.name.clone())
            .collect(),
        users: users
            .iter()
            .map(|user| user.profile.email.clone())
            .collect(),
        roles: roles.iter().map(|role| role.name.clone()).collect(),
        tokens: tokens.iter().map(|token| token.name.clone()).collect(),
    }
}

pub(crate) fn customer_address(
    customer: &str,
    ruling: &projections::protection::Ruling,
    country: Option<log_format::event::Country>,
    has_phones: bool,
) -> CustomerAddress {
    CustomerAddress {
        customer: customer.to_owned(),
        address: ruling.address.to_string(),
        country: country.map(|country| country.to_string()),
        outcome: ruling.outcome.name().into(),
        dropped: ruling.outcome.drops(),
        has_phones,
        can_unblock: ruling.outcome.yields_to_unblock(),
        until: ruling.outcome.until().map(Time::from),
        cause: ruling.cause.map(block_cause),
        sentence: ruling.sentence(customer),
    }
}

fn block_cause(cause: Cause) -> BlockCause {
    let base = BlockCause {
        kind: cause.name().into(),
        sentence: format!("{}.", cause.describe()),
        ..BlockCause::default()
    };
    let Cause::Attack {
        rule,
        count,
        victim,
    } = cause
    else {
        return base;
    };
    BlockCause {
        rule: Some(rule.name().to_owned()),
        count: Some(count),
        victim: Some(victim.to_string()),
        ..base
    }
}

pub(crate) fn customer_block(
    block: &projections::protection::CustomerBlock<'_>,
    country: Option<log_format::event::Country>,
) -> CustomerBlock {
    CustomerBlock {
        address: network_text(block.row.network()),
        port: block.row.scope.port(),
        system: block.row.system().map(|system| system.to_string()),
        country: country.map(|country| country.to_string()),
        since: block.row.since.into(),
        until: block.row.until.map(Time::from),
        cause: block_cause(block.cause),
        has_phones: block.has_phones,
        outcome: block.outcome.name().into(),
        can_unblock: block.outcome.yields_to_unblock()
            && block.row.network() == IpNet::from(block.row.address),
    }
}

pub(crate) fn forgotten_line(line: projections::protection::StaleDevice<'_>) -> ForgottenLine {
    ForgottenLine {
        account: crate::dto::shown(line.account),
        source: line.source.to_string(),
        system: line.system.to_string(),
        user_agent: crate::dto::shown(line.user_agent),
        at: line.at.into(),
    }
}

pub(crate) fn customer_list_entry(list_entry: ListEntry<'_>) -> CustomerListEntry {
    let (network, entry) = list_entry;
    let since = entry.since.into();
    let until = entry.until.map(Time::from);
    CustomerListEntry {
        network: network_text(network),
        since,
        until,
        note: entry.note.visible(),
    }
}

pub(crate) fn customer_countries(geo: &GeoProtection, has_database: bool) -> CustomerCountries {
    let policy = if geo.is_on {
        geo.policy.name().into()
    } else {
        CountryPolicy::Off
    };
    CustomerCountries {
        policy,
        countries: geo.countries.iter().map(ToString::to_string).collect(),
        has_database,
    }
}

fn network_text(network: IpNet) -> String {
    let single: Option<IpAddr> =
        (network.prefix_len() == network.max_prefix_len()).then(|| network.addr());
    single.map_or_else(|| network.to_string(), |address| address.to_string())
}
