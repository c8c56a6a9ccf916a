//! Maps the networks of a source to networks of this site, which decides the addresses that its
//! servers get in a takeover.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use log_format::event::{Privilege, SourcePolicy, SourceState};
use log_format::ids::ServerId;

use super::{Networks, Rules};
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, check_name};
use crate::sites::{MAX_MAPPED_NETWORKS, policy_change_events};

impl<'a> Networks<'a> {
    pub(crate) fn mapped_range(
        self,
        source_network: &str,
        policy: &SourcePolicy,
    ) -> Option<(&'a String, IpNet)> {
        let (_, local) = policy
            .networks
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(source_network))?;
        self.network(local)
            .map(|network| (&network.name, network.range))
    }

    /// The addresses that the existing servers of all sources would get here, each with its
    /// server.
    pub(crate) fn addresses_for_takeovers(self) -> impl Iterator<Item = (ServerId, IpAddr)> {
        let reported = self
            .sites()
            .reported_states()
            .filter(|(_, reported)| reported.state != SourceState::Deleted);
        let reported = reported.filter_map(|(id, reported)| {
            Some((*id, &reported.site, &reported.settings.as_ref()?.nics))
        });
        let unreported = self
            .sites()
            .source_servers()
            .filter(move |(id, _)| self.sites().reported_state_of(**id).is_none());
        let unreported = unreported.filter_map(move |(id, server)| {
            Some((
                *id,
                &server.site,
                &self.sites().points_from_site(*id).next_back()?.profile.nics,
            ))
        });
        reported
            .chain(unreported)
            .flat_map(move |(id, site, nics)| {
                let policy = self
                    .sites()
                    .site(site)
                    .and_then(|state| state.site.policy());
                nics.iter()
                    .flat_map(|nic| &nic.addresses)
                    .filter_map(move |nic| {
                        let (_, range) = self.mapped_range(&nic.network, policy?)?;
                        Some((id, translated_into(nic.address, range)?))
                    })
            })
    }
}

impl Rules<'_> {
    pub(crate) fn map_network(
        self,
        name: &str,
        source_network: &str,
        local_name: Option<&str>,
    ) -> Decided {
        self.base.rights.require(Privilege::ReplicationEdit)?;
        self.site_rules().require_all_customers()?;
        let (site, policy) = self.site_rules().source_site(name)?;
        let mut policy = policy.clone();
        check_name("network", &source_network.to_ascii_lowercase())?;
        policy
            .networks
            .retain(|(other, _)| !other.eq_ignore_ascii_case(source_network));
        if let Some(local_name) = local_name {
            let advice = RefusalText::advised(
                "is no network that this site's servers can use",
                "`palisade network list` shows them",
            );
            let local = self
                .former_network(local_name, &policy.customer)
                .ok_or_else(|| Refused::invalid("to", local_name, advice))?;
            if policy.networks.len() >= MAX_MAPPED_NETWORKS {
                return Err(Refused::Full("mapped networks", MAX_MAPPED_NETWORKS));
            }
            policy
                .networks
                .push((source_network.to_owned(), local.name.clone()));
            policy.networks.sort();
        }
        Ok(policy_change_events(site, policy))
    }
}

/// The address with the same host part in another range; `None` if the families differ.
pub(crate) fn translated_into(address: IpAddr, range: IpNet) -> Option<IpAddr> {
    match (address, range) {
        (IpAddr::V4(old), IpNet::V4(range)) => Some(
            Ipv4Addr::from_bits(range.network().to_bits() | (old & range.hostmask()).to_bits())
                .into(),
        ),
        (IpAddr::V6(old), IpNet::V6(range)) => Some(
            Ipv6Addr::from_bits(range.network().to_bits() | (old & range.hostmask()).to_bits())
                .into(),
        ),
        (IpAddr::V4(_), IpNet::V6(_)) | (IpAddr::V6(_), IpNet::V4(_)) => None,
    }
}
