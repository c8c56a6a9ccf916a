//! The questions about the protection that other packages ask the views.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{AddressList, Topic};
use log_format::time::Timestamp;

use super::views::ReadModels;
use crate::common::{Found, NeverBlocked};
use crate::lists::feeds::FeedEntries;
use crate::protection::precedence::AddressRules;
use crate::protection::{
    Explanation, KnownSourceQuery, KnownSourceRow, LocalFacts, ProtectionViews, StaleDevice,
};

impl ReadModels {
    /// The parts of the views that answer questions about the protection.
    pub fn protection_views(&self) -> ProtectionViews<'_> {
        ProtectionViews {
            protection: self.model.protection(),
            denylist: &self.denylist,
            attacks: &self.attacks,
            notes: &self.notes,
            hosts: &self.hosts,
            settings: &self.settings,
            mail: &self.model.mail,
        }
    }

    /// See [`ProtectionViews::rules_for`].
    pub fn rules_for(&self, address: IpAddr, port: Option<u16>, now: Timestamp) -> AddressRules {
        self.protection_views().rules_for(address, port, now)
    }

    /// See [`ProtectionViews::explain`].
    pub fn explain(&self, address: IpAddr, port: Option<u16>, now: Timestamp) -> Explanation<'_> {
        self.protection_views().explain(address, port, now)
    }

    /// See [`ProtectionViews::explain_with`].
    pub fn explain_with(
        &self,
        address: IpAddr,
        port: Option<u16>,
        local_facts: LocalFacts,
        now: Timestamp,
    ) -> Explanation<'_> {
        self.protection_views()
            .explain_with(address, port, local_facts, now)
    }

    /// See [`ProtectionViews::never_blocked_within`].
    pub fn never_blocked_within(&self, network: &IpNet) -> Option<NeverBlocked> {
        self.protection_views().never_blocked_within(network)
    }

    /// See [`ProtectionViews::would_drop`].
    pub fn would_drop(
        &self,
        address: IpAddr,
        list: AddressList,
        networks: &[IpNet],
        now: Timestamp,
    ) -> bool {
        self.protection_views()
            .would_drop(address, list, networks, now)
    }

    /// See [`ProtectionViews::customers_with_rule_for`].
    pub fn customers_with_rule_for(
        &self,
        address: IpAddr,
        now: Timestamp,
    ) -> impl Iterator<Item = &str> {
        self.protection_views()
            .customers_with_rule_for(address, now)
    }

    /// See [`ProtectionViews::find_known_sources`].
    pub fn find_known_sources(
        &self,
        query: KnownSourceQuery<'_>,
        now: Timestamp,
    ) -> Found<KnownSourceRow<'_>> {
        self.protection_views().find_known_sources(query, now)
    }

    /// See [`ProtectionViews::proven_attackers`].
    pub fn proven_attackers(&self, now: Timestamp) -> FeedEntries {
        self.protection_views().proven_attackers(now)
    }

    /// See [`ProtectionViews::stale_devices`].
    pub fn stale_devices(&self, customer: &str, now: Timestamp) -> Vec<StaleDevice<'_>> {
        self.protection_views().stale_devices(customer, now)
    }

    /// See [`ProtectionViews::stale_devices_due`].
    pub fn stale_devices_due(&self, now: Timestamp) -> Vec<Topic> {
        self.protection_views().stale_devices_due(now)
    }
}
