//! A customer's own lists, unblocks and countries, and its suspension.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{AddressList, Fields, GeoProtection, Text};
use crate::ids::ServerId;
use crate::time::Timestamp;

/// A customer allows or denies an address or a network at its own systems. This replaces its entry
/// for that network on either list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerListed {
    #[serde(rename = "partition")]
    pub customer: String,
    pub list: AddressList,
    /// The network; a single address is a full-length prefix.
    pub network: IpNet,
    /// When the entry expires; `None`: it stays until a user removes it.
    pub until: Option<Timestamp>,
    /// A user's note; may be empty.
    pub note: Text,
}

impl CustomerListed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.customer);
        out.word("list", self.list.name());
        out.word("network", self.network);
        out.word(
            "until",
            self.until
                .map_or("removed".to_owned(), |until| until.to_string()),
        );
        out.text("note", &self.note);
    }
}

/// A user removed a network from a list of a customer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerDelisted {
    #[serde(rename = "partition")]
    pub customer: String,
    pub list: AddressList,
    pub network: IpNet,
}

impl CustomerDelisted {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.customer);
        out.word("list", self.list.name());
        out.word("network", self.network);
    }
}

/// The blocks of an address do not apply at the systems of one customer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerUnblocked {
    #[serde(rename = "partition")]
    pub customer: String,
    /// The blocked address.
    pub source: IpAddr,
    /// When the unblock ends at the latest.
    pub until: Timestamp,
}

impl CustomerUnblocked {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.customer);
        out.word("source", self.source);
        out.word("until", self.until);
    }
}

/// The blocks of an address apply at a customer's systems again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnblockEnded {
    pub source: IpAddr,
    /// The customer; `None`: every customer that has unblocked it.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
}

impl UnblockEnded {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.word("source", self.source);
        out.strings("partition", self.customer.as_slice());
    }
}

/// A customer chose the countries that may reach its systems.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerCountriesSet {
    #[serde(rename = "partition")]
    pub customer: String,
    pub geo: GeoProtection,
}

impl CustomerCountriesSet {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.customer);
        self.geo.list_fields(out);
    }
}

/// A network of the provider is offered to customers for their servers, or no longer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkOffered {
    /// The network's name.
    pub name: String,
    /// The customer; `None`: the offer to all, also to later ones.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    /// Whether the offer is made, or withdrawn.
    pub is_offered: bool,
}

impl NetworkOffered {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("network", &self.name);
        out.strings("partition", self.customer.as_slice());
        out.word("offered", self.is_offered);
    }
}

/// A customer's users and tokens have no access, and its servers do not run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerSuspended {
    #[serde(rename = "partition")]
    pub customer: String,
    /// The provider's reason; may be empty.
    pub reason: String,
    /// The servers to start when the customer is resumed.
    pub running: Vec<ServerId>,
    /// Whether the cluster goes on to remove the customer with all that it has.
    pub is_removed: bool,
}

impl CustomerSuspended {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.customer);
        out.string("reason", &self.reason);
        out.word("servers", self.running.len());
        out.word("removing", self.is_removed);
    }
}

/// The suspension of a customer is over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerResumed {
    #[serde(rename = "partition")]
    pub customer: String,
}

impl CustomerResumed {
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.customer);
    }
}

/// The provider has changed the description of a customer. An empty text means none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PartitionDescribed")]
pub struct CustomerDescribed {
    #[serde(rename = "partition")]
    pub customer: String,
    pub display_name: String,
    /// The customer's contact person.
    pub contact: String,
    /// A note that only the provider sees.
    pub note: String,
}

impl CustomerDescribed {
    /// Replaces each character of a masked text. Users cannot enter it.
    const MASK: char = '\0';

    /// Whether this is the masked copy, whose real texts are in another event of the entry.
    pub fn is_masked(&self) -> bool {
        self.contact.starts_with(Self::MASK) || self.note.starts_with(Self::MASK)
    }

    /// A copy with the characters of contact and note masked; `None` if both are empty, or if this
    /// is the masked copy.
    pub(super) fn masked(&self) -> Option<Self> {
        let mask = |text: &str| text.chars().map(|_| Self::MASK).collect();
        let has_texts = !(self.is_masked() || self.contact.is_empty() && self.note.is_empty());
        has_texts.then(|| Self {
            contact: mask(&self.contact),
            note: mask(&self.note),
            ..self.clone()
        })
    }

    /// Leaves out contact and note, since they name people and must not be shown or exported.
    pub(super) fn list_fields(&self, out: &mut Fields) {
        out.string("partition", &self.customer);
        out.string("display_name", &self.display_name);
        out.word("contact_characters", self.contact.chars().count());
        out.word("note_characters", self.note.chars().count());
    }
}
