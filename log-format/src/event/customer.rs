//! A customer's own lists, unblocks and countries, and its suspension.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{AddressList, Fields, GeoProtection, ListFields, Text};
use crate::ids::ServerId;
use crate::time::Timestamp;

/// A customer allows or denies an address or a network at its own systems. This replaces its entry
/// for that network on either list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerListed {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    pub list: AddressList,
    /// The network; a single address is a full-length prefix.
    pub network: IpNet,
    /// When the entry expires; `None`: it stays until a user removes it.
    #[field(with = list_until)]
    pub until: Option<Timestamp>,
    /// A user's note; may be empty.
    pub note: Text,
}

fn list_until(until: &Option<Timestamp>, out: &mut Fields) {
    out.word(
        "until",
        until.map_or("removed".to_owned(), |until| until.to_string()),
    );
}

/// A user removed a network from a list of a customer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerDelisted {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    pub list: AddressList,
    pub network: IpNet,
}

/// The blocks of an address do not apply at the systems of one customer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerUnblocked {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// The blocked address.
    pub source: IpAddr,
    /// When the unblock ends at the latest.
    pub until: Timestamp,
}

/// The blocks of an address apply at a customer's systems again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct UnblockEnded {
    pub source: IpAddr,
    /// The customer; `None`: every customer that has unblocked it.
    #[serde(rename = "partition")]
    #[field(name = "partition", list)]
    pub customer: Option<String>,
}

/// A customer chose the countries that may reach its systems.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerCountriesSet {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    pub geo: GeoProtection,
}

/// A network of the provider is offered to customers for their servers, or no longer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct NetworkOffered {
    /// The network's name.
    #[field(name = "network")]
    pub name: String,
    /// The customer; `None`: the offer to all, also to later ones.
    #[serde(rename = "partition")]
    #[field(name = "partition", list)]
    pub customer: Option<String>,
    /// Whether the offer is made, or withdrawn.
    #[field(name = "offered")]
    pub is_offered: bool,
}

/// A customer's users and tokens have no access, and its servers do not run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerSuspended {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// The provider's reason; may be empty.
    pub reason: String,
    /// The servers to start when the customer is resumed.
    #[field(name = "servers", count)]
    pub running: Vec<ServerId>,
    /// Whether the cluster goes on to remove the customer with all that it has.
    #[field(name = "removing")]
    pub is_removed: bool,
}

/// The suspension of a customer is over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerResumed {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
}

/// The provider has changed the description of a customer. An empty text means none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ListFields)]
#[serde(rename = "PartitionDescribed")]
pub struct CustomerDescribed {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    pub display_name: String,
    /// The customer's contact person.
    #[field(with = list_contact_length)]
    pub contact: String,
    /// A note that only the provider sees.
    #[field(with = list_note_length)]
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
}

fn list_contact_length(contact: &str, out: &mut Fields) {
    out.word("contact_characters", contact.chars().count());
}

fn list_note_length(note: &str, out: &mut Fields) {
    out.word("note_characters", note.chars().count());
}
