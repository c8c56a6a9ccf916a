//! The settings of a virtual server.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{EngineKind, Fields, Mac, Rule, RuleMode, VpsOption};

/// An address of a virtual server, which no other server has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NicAddress {
    /// The name of its network.
    pub network: String,
    /// The address.
    pub address: IpAddr,
}

/// A network card of a virtual server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nic {
    /// The number in its name. It stays when another card is removed.
    pub number: u8,
    /// Its MAC address, which no other card has.
    pub mac: Mac,
    /// At least one. Their networks have the same bridge, which no other card of the server is on.
    pub addresses: Vec<NicAddress>,
}

impl Nic {
    /// The name that a container sees.
    pub fn name(&self) -> String {
        format!("eth{}", self.number)
    }
}

named! {
    /// When backup jobs leave a virtual server out.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
    pub enum BackupExclusion {
        /// Never.
        #[default]
        Never = "never",
        /// In the next run that would have it.
        Next = "next",
        /// Always.
        Always = "always",
    }
}

/// The rules of protection that differ from the cluster's for attacks on one virtual server.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OwnRules {
    /// Modes, in the order of the rules.
    pub modes: Vec<(Rule, RuleMode)>,
    /// Bad registrations within a minute that trigger their rule.
    pub bad_registrations_per_minute: Option<u32>,
}

/// The settings of a virtual server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VpsSpec {
    /// Unique in the cluster.
    pub name: String,
    /// The partition that owns it.
    pub partition: String,
    /// Its engine.
    pub engine: EngineKind,
    /// The template or the path of the image from which it descends.
    pub origin: String,
    /// Its memory.
    pub memory_bytes: u64,
    /// Whether `qemu` may emulate the processor.
    pub may_emulate: bool,
    /// How long it gets to stop by itself.
    pub grace_seconds: u32,
    /// Its network cards, in order of their numbers. The first is the primary one.
    pub nics: Vec<Nic>,
    /// When backup jobs leave it out.
    pub exclusion: BackupExclusion,
    /// Its own rules of protection.
    pub rules: OwnRules,
    /// The options that differ from their default: sorted, one of each kind.
    pub options: Vec<VpsOption>,
}

impl VpsSpec {
    /// Maximum cards of one server.
    pub const MAX_NICS: usize = 8;
    /// Maximum addresses of one server, on all its cards together.
    pub const MAX_ADDRESSES: usize = 32;

    /// The addresses of all its cards. The first is the primary one.
    pub fn addresses(&self) -> impl Iterator<Item = &NicAddress> {
        self.nics.iter().flat_map(|nic| &nic.addresses)
    }

    /// Whether one of its cards has this address.
    pub fn has_address(&self, address: IpAddr) -> bool {
        self.addresses().any(|own| own.address == address)
    }

    /// The addresses that it has and the other settings lack.
    pub fn addresses_beyond<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = IpAddr> {
        self.addresses().map(|own| own.address).filter(|address| !other.has_address(*address))
    }

    pub(super) fn list_fields(&self, out: &mut Fields) {
        self.list_fields_beside(self, out);
    }

    /// Lists the same fields as the other settings do, since the audit log compares them in order.
    pub(super) fn list_fields_beside(&self, other: &Self, out: &mut Fields) {
        let primary = self.addresses().next();
        out.string("vps", &self.name);
        out.string("partition", &self.partition);
        out.word("engine", self.engine.name());
        out.string("origin", &self.origin);
        out.word("memory_bytes", self.memory_bytes);
        out.word("may_emulate", self.may_emulate);
        out.word("grace_seconds", self.grace_seconds);
        out.string("network", primary.map_or("", |own| &own.network));
        out.string("address", &primary.map(|own| own.address.to_string()).unwrap_or_default());
        out.string("mac", &self.nics.first().map(|nic| nic.mac.to_string()).unwrap_or_default());
        if [self, other].iter().any(|spec| spec.addresses().nth(1).is_some()) {
            let cards = || self.nics.iter().map(|nic| (nic.name(), nic));
            out.list("cards", cards().map(|(name, nic)| format!("{name}/{}", nic.mac)));
            let addresses = cards().flat_map(|(name, nic)| {
                nic.addresses.iter().map(move |own| format!("{name}/{}", own.address))
            });
            out.list("addresses", addresses);
        }
        out.word("exclude_from_backup", self.exclusion.name());
        let modes = self.rules.modes.iter().map(|(rule, mode)| format!("{}/{}", rule.name(), mode.name()));
        out.list("rules", modes);
        out.list("bad_registrations_per_minute", self.rules.bad_registrations_per_minute.iter());
        if !self.options.is_empty() || !other.options.is_empty() {
            out.list("options", self.options.iter().map(|option| format!("{}/{option}", option.name())));
        }
    }
}
