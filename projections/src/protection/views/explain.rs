//! Explains why an address is blocked or not: the deciding rule, and all data about the address.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use log_format::event::{Country, EnforcementMode, Scope, Text};
use log_format::ids::HostId;
use log_format::time::Timestamp;

use super::denylist::{AllowedRow, DenylistRow};
use super::known_sources::KnownSourceRow;
use super::notes::NoteRow;
use super::state::ProtectionViews;
use crate::cluster::Exclusion;
use crate::common::{Page, canonical};
use crate::inventory::{Endpoint, Server};
use crate::protection::attacks::AttackRow;
use crate::protection::attacks::filter::AttackFilter;
use crate::protection::attacks::query::{AttackOrder, Dimension};
use crate::protection::block_table::LiveBlock;
use crate::protection::precedence;
use crate::protection::precedence::{AddressRules, CountryAccess, Passed, Ruling, Verdict};

/// The maximum number of attacks and notes in an explanation. The newest are shown, which is enough
/// to see what an address does.
pub const MAX_SHOWN: usize = 16;

/// Data that only the answering host has.
#[derive(Debug, Clone, Default)]
pub struct LocalFacts {
    /// The network around the address that enough feeds list.
    pub feeds: Option<IpNet>,
    pub country: Option<Country>,
    /// Whether the address is a phone or a carrier of this host, and so exempt from feeds and
    /// countries.
    pub is_known_source: bool,
    /// An operator's order at the host's own shell to stop blocking.
    pub opened: Option<PanicOpened>,
    /// An administrator's order that excludes the host from protection.
    pub exclusion: Option<Exclusion>,
}

/// An operator's order at a host's own shell to stop blocking.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PanicOpened {
    /// When the order was given; `None` if an older version recorded it.
    pub since: Option<Timestamp>,
    /// The operator's user name.
    pub by: Text,
    /// The reason; may be empty.
    pub note: Text,
}

/// The explanation of an address.
#[derive(Debug, Clone)]
pub struct Explanation<'a> {
    /// The address, in its canonical form.
    pub address: IpAddr,
    /// The port in question.
    pub port: Option<u16>,
    /// The time in question.
    pub now: Timestamp,
    /// What applies, and how it was decided.
    pub ruling: Ruling,
    /// Whether blocks reach the kernel at all.
    pub mode: EnforcementMode,
    /// Data that only the answering host has.
    pub local_facts: LocalFacts,
    /// Whether the address's country is blocked.
    pub country_access: CountryAccess,
    /// Blocks and denials in force, including those of single ports and of networks around it.
    pub blocks: Vec<DenylistRow<'a>>,
    /// The allowance that decided.
    pub allowed: Option<(IpNet, &'a AllowedRow)>,
    /// The address's newest attacks, at most [`MAX_SHOWN`].
    pub attacks: Vec<AttackRow>,
    /// The total number of the address's attacks.
    pub attacks_total: usize,
    /// The hosts that saw the attacks.
    pub hosts: BTreeSet<HostId>,
    pub victims: BTreeSet<IpAddr>,
    /// The newest notes about the address, at most [`MAX_SHOWN`].
    pub notes: Vec<&'a NoteRow>,
    /// The total number of notes about the address.
    pub notes_total: usize,
    /// The cluster's server that has the address.
    pub server: Option<&'a Server>,
    /// The named telephone system that has the address.
    pub system: Option<&'a Endpoint>,
    /// The address's removal from the known sources, if any, and then its row for each telephone
    /// system.
    pub known_sources: Vec<KnownSourceRow<'a>>,
    pub(crate) views: ProtectionViews<'a>,
}

impl<'a> ProtectionViews<'a> {
    /// Explains an address, and one of its ports if `port` is set. It walks all notes, so it is
    /// only for administrators' requests.
    pub fn explain(self, address: IpAddr, port: Option<u16>, now: Timestamp) -> Explanation<'a> {
        self.explain_with(address, port, LocalFacts::default(), now)
    }

    /// Explains an address as [`Self::explain`] does, adding the data that only the answering host
    /// has.
    pub fn explain_with(
        self,
        address: IpAddr,
        port: Option<u16>,
        local_facts: LocalFacts,
        now: Timestamp,
    ) -> Explanation<'a> {
        let address = canonical(address);
        let country_access = match local_facts
            .country
            .filter(|country| self.settings.current().geo.blocks_country(*country))
        {
            None => CountryAccess::Open,
            Some(_) if local_facts.is_known_source => CountryAccess::Exempt,
            Some(_) => CountryAccess::Closed(IpNet::from(address)),
        };
        let blocks = Vec::from_iter(self.denylist.rows_of(address, now));
        let rules = AddressRules {
            feeds: local_facts.feeds,
            country_access,
            is_known_here: local_facts.is_known_source,
            ..self.rules_for(address, port, now)
        };
        let ruling = self.ruling_with_spared_phones(
            rules,
            &blocks,
            port.map(|port| SocketAddr::new(address, port)),
        );
        let allowed = match ruling.verdict {
            Verdict::Allowed { network, .. } => self.denylist.allowance_of(network, now),
            Verdict::NeverBlocked(_)
            | Verdict::Denied { .. }
            | Verdict::Blocked { .. }
            | Verdict::SoftBlocked { .. }
            | Verdict::Free => None,
        };
        let from_address = AttackFilter::kept_at(now).with_source(address);
        let newest = Page {
            skip: 0,
            take: MAX_SHOWN,
        };
        let attacks = self
            .attacks
            .find(&from_address, AttackOrder::Newest, newest);
        let hosts = self
            .attacks
            .count_by(&from_address, Dimension::Host, usize::MAX);
        let notes: Vec<&NoteRow> = self.notes.about(address, now).collect();
        Explanation {
            address,
            port,
            now,
            ruling,
            mode: self.settings.current().mode,
            local_facts,
            country_access,
            blocks,
            allowed,
            attacks_total: hosts.iter().map(|(_, count)| count).sum(),
            hosts: hosts
                .into_iter()
                .filter_map(|(shared, _)| shared.host())
                .collect(),
            victims: attacks.iter().map(|row| row.victim).collect(),
            attacks,
            notes_total: notes.len(),
            notes: notes.into_iter().take(MAX_SHOWN).collect(),
            server: self.protection.networks().server_sending_from(address),
            system: self.protection.endpoints.of(address),
            known_sources: self.known_sources_of(address, now).collect(),
            views: self,
        }
    }

    /// The ruling, including the blocks that spare an address's working phones. Such a block counts
    /// as a block of each port that it drops.
    fn ruling_with_spared_phones(
        self,
        mut rules: AddressRules,
        blocks: &[DenylistRow<'_>],
        phone_address: Option<SocketAddr>,
    ) -> Ruling {
        let sparing_blocks = || {
            blocks
                .iter()
                .filter(|row| self.phones_spared_by(row).is_some())
        };
        let dropping = sparing_blocks()
            .filter(|row| phone_address.is_some_and(|phone| self.block_drops_phone(row, phone)));
        let dropping = dropping.filter_map(|row| {
            Some(LiveBlock {
                network: row.network(),
                sanction: row.sanction,
                until: row.until?,
            })
        });
        rules.ports.of_wanted_port = dropping
            .chain(rules.ports.of_wanted_port)
            .max_by_key(|block| (block.sanction, block.until));
        let mut ruling = precedence::ruling(&rules);
        for (_, reason) in &mut ruling.passed {
            if matches!(reason, Passed::NoPortBlock | Passed::OtherPorts(_))
                && sparing_blocks().next().is_some()
            {
                *reason = Passed::AroundPhones;
            }
        }
        ruling
    }

    /// The working phones that a block lets through. `None` for a block that spares no phones, and
    /// for one that drops nothing because its list is gone.
    pub fn phones_spared_by(self, row: &DenylistRow<'_>) -> Option<&'a [SocketAddr]> {
        if row.scope != Scope::AroundPhones {
            return None;
        }
        self.protection
            .known_sources
            .spared(row.address, row.system()?)
    }

    /// Whether a block of a phone's address drops that phone, at the systems where the block
    /// applies.
    pub(in crate::protection) fn block_drops_phone(
        self,
        row: &DenylistRow<'_>,
        phone: SocketAddr,
    ) -> bool {
        match row.scope {
            Scope::Address | Scope::Prefix(_) => true,
            Scope::AddressPort(port) | Scope::PortAtSystem(port) => port == phone.port(),
            Scope::AroundPhones => self
                .phones_spared_by(row)
                .is_some_and(|spared| !spared.contains(&phone)),
        }
    }
}
