//! Describes each event about networks and certificates in one plain sentence.

use log_format::event::{
    AcmeSet, AddressRouted, BridgeObserved, BridgeState, CertificateChange, CertificateChanged,
    CertificateFailed, CertificateInstalled, CertificateIssued, CertificateNamesGiven,
    CertificateNoted, CertificateRevoked, Encrypt, EncryptionObserved, EncryptionSet, ForwardSet,
    HookLimitFound, KeysExposed, NetworkClassified, NetworkDefined, NetworkOffered,
    NetworkPolicySet, NetworkReachSet, NetworkRemoved, NetworkRoutingSet, NetworkServicesSet,
    PacketsFiltered, PublicAddressesFound, RenewalRescheduled,
};
use log_format::ids::HostId;

use super::encryption::obstacle_text;
use crate::common::{counted, quoted_name};

pub(crate) fn network_defined(defined: &NetworkDefined) -> String {
    let with_or_without = if defined.network.has_decoys {
        "with"
    } else {
        "without"
    };
    format!(
        "The network {} is {}, {with_or_without} decoys.",
        quoted_name(&defined.network.name),
        defined.network.range
    )
}

pub(crate) fn network_removed(removed: &NetworkRemoved) -> String {
    format!("The network {} was removed.", quoted_name(&removed.name))
}

pub(crate) fn network_services_set(set: &NetworkServicesSet) -> String {
    let servers = counted(set.services.name_servers.len() as u64, "name server");
    let nat = if set.services.has_nat {
        "NAT"
    } else {
        "no NAT"
    };
    format!(
        "The network {} has {servers} of its own, and {nat}.",
        quoted_name(&set.name)
    )
}

pub(crate) fn network_policy_set(set: &NetworkPolicySet) -> String {
    let others = counted(set.policy.open_to.len() as u64, "other customer");
    let vlan = set
        .policy
        .vlan
        .map(|vlan| format!(" in VLAN {vlan}"))
        .unwrap_or_default();
    let assignable = set
        .policy
        .give
        .map_or("any address".to_owned(), |range| range.to_string());
    format!(
        "The network {}{vlan} gives {assignable}, and is open to {others}.",
        quoted_name(&set.name)
    )
}

pub(crate) fn network_routing_set(set: &NetworkRoutingSet) -> String {
    let how = match set.routing.spans {
        _ if set.routing.is_routed => "is routed",
        true => "spans the hosts",
        false => "does not span the hosts",
    };
    let hook = set
        .routing
        .on_move
        .as_deref()
        .map(|hook| format!(", and has the hook {}", quoted_name(hook)));
    format!(
        "The network {} {how}{}.",
        quoted_name(&set.name),
        hook.unwrap_or_default()
    )
}

pub(crate) fn network_reach_set(set: &NetworkReachSet) -> String {
    if set.reaches.is_empty() {
        format!(
            "The network {} reaches no host and no private network.",
            quoted_name(&set.name)
        )
    } else {
        let reaches = Vec::from_iter(set.reaches.iter().map(ToString::to_string)).join(", ");
        format!("The network {} reaches {reaches}.", quoted_name(&set.name))
    }
}

pub(crate) fn public_addresses_found(
    found: &PublicAddressesFound,
    host_name: impl Fn(HostId) -> String,
) -> String {
    let closed_note = if found.is_guarded {
        ", and is closed to guests"
    } else {
        ""
    };
    format!(
        "The host {} has listed its public addresses{closed_note}.",
        host_name(found.host)
    )
}

pub(crate) fn forward_set(set: &ForwardSet) -> String {
    let leads = if set.is_added {
        "leads"
    } else {
        "no longer leads"
    };
    format!(
        "The forward {} of {} {leads} to {}.",
        set.forward,
        set.at,
        quoted_name(&set.subject.name)
    )
}

pub(crate) fn certificate_noted(noted: &CertificateNoted) -> String {
    format!(
        "The log has the public part of the certificate for {}.",
        quoted_name(&noted.names.join(", "))
    )
}

pub(crate) fn keys_exposed(exposed: &KeysExposed) -> String {
    format!(
        "The certificates of {} will be replaced and revoked, since {} gets their keys.",
        quoted_name(&exposed.subject.name),
        if exposed.has_new_owner {
            "another customer"
        } else {
            "a server made from its data"
        }
    )
}

pub(crate) fn certificate_revoked(revoked: &CertificateRevoked) -> String {
    let names = quoted_name(&revoked.names.join(", "));
    match &revoked.problem {
        None => format!("The CA has revoked a certificate for {names}."),
        Some(problem) => format!(
            "A certificate for {names} was not revoked: {}.",
            quoted_name(problem)
        ),
    }
}

pub(crate) fn renewal_rescheduled(new: &RenewalRescheduled) -> String {
    format!(
        "The CA wants the certificate for {} renewed at {}.",
        quoted_name(&new.names.join(", ")),
        new.renew_at
    )
}

pub(crate) fn encryption_set(set: &EncryptionSet) -> String {
    let subject_phrase = match set.encrypt {
        Encrypt::Public => "Tunnels over public addresses are",
        Encrypt::Always => "All tunnels are",
        Encrypt::Never => "No tunnel is",
    };
    format!(
        "{subject_phrase} to be encrypted, with keys from generation {} on.",
        set.generation
    )
}

pub(crate) fn encryption_observed(
    observed: &EncryptionObserved,
    host_name: impl Fn(HostId) -> String,
) -> String {
    let encrypted = observed
        .seen
        .tunnels
        .iter()
        .filter(|end| end.key_slot.is_some())
        .count();
    match observed.seen.obstacle {
        Some(obstacle) => format!(
            "{} {}.",
            host_name(observed.host),
            obstacle_text(obstacle).0
        ),
        None => format!(
            "{} encrypts {}.",
            host_name(observed.host),
            counted(encrypted as u64, "tunnel")
        ),
    }
}

pub(crate) fn hook_limit_found(
    found: &HookLimitFound,
    host_name: impl Fn(HostId) -> String,
) -> String {
    let limit = found
        .requests_an_hour
        .map_or("no limit".to_owned(), |max_requests| {
            format!("{max_requests} requests an hour")
        });
    format!(
        "At {}, the hook {} names {limit}.",
        host_name(found.host),
        quoted_name(&found.hook)
    )
}

pub(crate) fn address_routed(
    routed: &AddressRouted,
    host_name: impl Fn(HostId) -> String,
) -> String {
    let verb = if routed.problem.is_some() {
        "could not bring"
    } else {
        "has brought"
    };
    format!(
        "The hook {verb} {} to {}.",
        routed.address,
        host_name(routed.host)
    )
}

pub(crate) fn network_offered(offered: &NetworkOffered) -> String {
    let customer = offered
        .customer
        .as_deref()
        .map_or("all customers".to_owned(), quoted_name);
    let verb = if offered.is_offered {
        "is"
    } else {
        "is no longer"
    };
    format!(
        "The network {} {verb} offered to {customer}.",
        quoted_name(&offered.name)
    )
}

pub(crate) fn acme_set(set: &AcmeSet) -> String {
    format!(
        "Certificates come from {}.",
        quoted_name(&set.settings.directory)
    )
}

pub(crate) fn certificate_names_given(given: &CertificateNamesGiven) -> String {
    format!(
        "{} may get certificates for {}.",
        quoted_name(&given.customer),
        counted(given.names.len() as u64, "name")
    )
}

pub(crate) fn certificate_changed(changed: &CertificateChanged) -> String {
    let what = match changed.change {
        CertificateChange::Add => "was ordered",
        CertificateChange::Renew => "is to be renewed now",
        CertificateChange::Remove => "is renewed no more",
    };
    format!("The certificate for {} {what}.", quoted_name(&changed.name))
}

pub(crate) fn certificate_issued(issued: &CertificateIssued) -> String {
    format!(
        "A certificate for {} was issued.",
        quoted_name(&issued.names.join(", "))
    )
}

pub(crate) fn certificate_failed(failed: &CertificateFailed) -> String {
    format!(
        "The order of a certificate for {} has failed.",
        quoted_name(&failed.names.join(", "))
    )
}

pub(crate) fn certificate_installed(certificate_installed: &CertificateInstalled) -> String {
    let what = if certificate_installed.is_in_use {
        "shows"
    } else if certificate_installed.problem.is_none() {
        "has"
    } else {
        "does not show"
    };
    format!(
        "{} {what} its newest certificate.",
        quoted_name(&certificate_installed.subject.name)
    )
}

pub(crate) fn packets_filtered(filtered: &PacketsFiltered) -> String {
    let kinds = counted(filtered.packets.len() as u64, "kind");
    format!(
        "The filter of {} has met {kinds} of packets that are not allowed.",
        quoted_name(&filtered.subject.name)
    )
}

pub(crate) fn bridge_observed(
    observed: &BridgeObserved,
    host_name: impl Fn(HostId) -> String,
) -> String {
    let verb = match observed.state {
        BridgeState::Own | BridgeState::Other => "has the bridge",
        BridgeState::Missing => "has no bridge",
        BridgeState::RangeReached => "has no bridge, but a route, for the range",
        BridgeState::NotABridge => "has another interface in place of the bridge",
    };
    format!(
        "{} {verb} of the network {}.",
        host_name(observed.host),
        quoted_name(&observed.network)
    )
}

pub(crate) fn network_classified(found: &NetworkClassified) -> String {
    let hosts = if found.is_own { "make" } else { "wait for" };
    format!(
        "Hosts {hosts} the bridge of the network {}.",
        quoted_name(&found.network)
    )
}
