//! The parts of the views that answer questions about the protection.

use std::net::IpAddr;

use log_format::time::Timestamp;

use super::denylist::DenylistView;
use super::notes::NoteLog;
use super::settings::SettingsView;
use crate::cluster::HostsView;
use crate::common::{NeverBlocked, canonical, special_meaning};
use crate::mail::Mail;
use crate::protection::attacks::AttackLog;
use crate::protection::precedence::AddressRules;
use crate::protection::state::Protection;

/// Answers readers' questions from the protection's views, and from the state beneath them.
#[derive(Debug, Clone, Copy)]
pub struct ProtectionViews<'a> {
    pub(crate) protection: Protection<'a>,
    pub(crate) denylist: &'a DenylistView,
    pub(crate) attacks: &'a AttackLog,
    pub(crate) notes: &'a NoteLog,
    pub(crate) hosts: &'a HostsView,
    pub(crate) settings: &'a SettingsView,
    pub(crate) mail: &'a Mail,
}

impl ProtectionViews<'_> {
    /// All rules about an address, and about one of its ports if `port` is set.
    /// [`Protection::address_rules`] of the same log gives the same answer.
    pub fn rules_for(self, address: IpAddr, port: Option<u16>, now: Timestamp) -> AddressRules {
        let address = canonical(address);
        let never_blocked = special_meaning(address).or_else(|| {
            self.hosts
                .host_with_address(address)
                .map(NeverBlocked::Host)
        });
        match never_blocked {
            Some(_) => AddressRules {
                never: never_blocked,
                ..AddressRules::default()
            },
            None => AddressRules {
                is_known_source: self.protection.known_sources.has(address, now),
                ..self.denylist.held(address, port, now)
            },
        }
    }
}
