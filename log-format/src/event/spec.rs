//! The settings of a server.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{
    AddressFilter, AllowedAddress, EngineKind, Fields, ListFields, Mac, Rule, RuleMode,
    ServerOption,
};

/// An address of a server, which no other server has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NicAddress {
    /// The name of the network to which the address belongs.
    pub network: String,
    pub address: IpAddr,
}

/// A NIC of a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nic {
    /// The N in the NIC's name `ethN`. It does not change when another NIC is removed.
    pub number: u8,
    /// The NIC's MAC address, unique in the cluster.
    pub mac: Mac,
    /// The NIC's addresses, at least one. Their networks share one bridge, which no other NIC of
    /// the server uses.
    pub addresses: Vec<NicAddress>,
}

impl Nic {
    /// The prefix of a NIC's name.
    pub const PREFIX: &str = "eth";

    /// The name that a container sees for the NIC with this number, such as `eth0`.
    pub fn name_of(number: u8) -> String {
        format!("{}{number}", Self::PREFIX)
    }

    /// The interface name inside a container, such as `eth0`.
    pub fn name(&self) -> String {
        Self::name_of(self.number)
    }
}

named! {
    /// When backup jobs leave a server out.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
    pub enum BackupExclusion {
        /// The server is never excluded from backups.
        #[default]
        Never = "never",
        /// The server is excluded from the next backup run only.
        Next = "next",
        /// The server is always excluded from backups.
        Always = "always",
    }
}

/// The rules of protection that differ from the cluster's for attacks on one server.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OwnRules {
    /// The rules whose mode is overridden, each with its mode, sorted by rule.
    pub modes: Vec<(Rule, RuleMode)>,
    /// How many rejected SIP registrations a minute count as an attack; `None`: the cluster's
    /// limit.
    pub bad_registrations_per_minute: Option<u32>,
}

/// The settings of a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "VpsSpec")]
pub struct ServerSpec {
    /// The server's name, unique in the cluster.
    pub name: String,
    /// The customer that owns the server.
    #[serde(rename = "partition")]
    pub customer: String,
    /// Whether the server is a container or a virtual machine.
    pub engine: EngineKind,
    /// The template name or image path from which the server was first created.
    pub origin: String,
    /// The server's memory, in bytes.
    pub memory_bytes: u64,
    /// Whether `qemu` may emulate the processor.
    pub may_emulate: bool,
    /// The seconds that the server gets to shut down before it is killed.
    pub grace_seconds: u32,
    /// The server's NICs, sorted by number. The first is the primary NIC.
    pub nics: Vec<Nic>,
    /// When backup jobs skip the server.
    pub exclusion: BackupExclusion,
    /// The server's overrides of the cluster's protection rules.
    pub rules: OwnRules,
    /// The options that differ from their default: sorted, one of each kind.
    pub options: Vec<ServerOption>,
}

impl ServerSpec {
    /// The most NICs that one server can have.
    pub const MAX_NICS: usize = 8;
    /// Maximum addresses of one server, on all its NICs together.
    pub const MAX_ADDRESSES: usize = 32;

    /// The addresses of all the server's NICs. The first is the primary address.
    pub fn addresses(&self) -> impl Iterator<Item = &NicAddress> {
        self.nics.iter().flat_map(|nic| &nic.addresses)
    }

    /// Whether one of the server's NICs has this address.
    pub fn has_address(&self, address: IpAddr) -> bool {
        self.addresses()
            .any(|nic_address| nic_address.address == address)
    }

    /// What happens to packets that the server sends with a foreign address.
    pub fn address_filter(&self) -> AddressFilter {
        ServerOption::address_filter(&self.options)
            .copied()
            .unwrap_or_default()
    }

    /// The further addresses with which the server may send.
    pub fn allowed_addresses(&self) -> &[AllowedAddress] {
        ServerOption::allowed_addresses(&self.options).map_or(&[], |allowed| &allowed.0)
    }

    /// The addresses that are in `self` but not in `other`.
    pub fn addresses_not_in<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = IpAddr> {
        self.addresses()
            .map(|address| address.address)
            .filter(|address| !other.has_address(*address))
    }

    /// Lists the fields of `self`, including optional ones that only `other` uses, because the
    /// audit log compares the two lists by position.
    pub(super) fn list_fields_aligned_with(&self, other: &Self, out: &mut Fields) {
        let primary = self.addresses().next();
        out.string("vps", &self.name);
        out.string("partition", &self.customer);
        out.word("engine", self.engine.name());
        out.string("origin", &self.origin);
        out.word("memory_bytes", self.memory_bytes);
        out.word("may_emulate", self.may_emulate);
        out.word("grace_seconds", self.grace_seconds);
        out.string("network", primary.map_or("", |address| &address.network));
        out.string(
            "address",
            &primary
                .map(|address| address.address.to_string())
                .unwrap_or_default(),
        );
        out.string(
            "mac",
            &self
                .nics
                .first()
                .map(|nic| nic.mac.to_string())
                .unwrap_or_default(),
        );
        if [self, other]
            .iter()
            .any(|spec| spec.addresses().nth(1).is_some())
        {
            let nics = || self.nics.iter().map(|nic| (nic.name(), nic));
            out.list(
                "cards",
                nics().map(|(name, nic)| format!("{name}/{}", nic.mac)),
            );
            let addresses = nics().flat_map(|(name, nic)| {
                nic.addresses
                    .iter()
                    .map(move |address| format!("{name}/{}", address.address))
            });
            out.list("addresses", addresses);
        }
        out.word("exclude_from_backup", self.exclusion.name());
        let modes = self
            .rules
            .modes
            .iter()
            .map(|(rule, mode)| format!("{}/{}", rule.name(), mode.name()));
        out.list("rules", modes);
        out.list(
            "bad_registrations_per_minute",
            self.rules.bad_registrations_per_minute.iter(),
        );
        if !self.options.is_empty() || !other.options.is_empty() {
            out.list(
                "options",
                self.options
                    .iter()
                    .map(|option| format!("{}/{option}", option.name())),
            );
        }
    }
}

impl ListFields for ServerSpec {
    fn list_fields(&self, out: &mut Fields) {
        self.list_fields_aligned_with(self, out);
    }
}
