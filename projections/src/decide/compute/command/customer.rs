//! The commands about a customer. Variants are only ever added at the end.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{AddressList, GeoProtection, ImageOffer, ServerOption, ServerUsage, Text};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A command about the customer that is named in `ComputeCommand::Customer`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CustomerCommand {
    /// Let these blocked addresses reach the customer's systems, and remove them from its denylist.
    Unblock(Vec<IpAddr>),
    /// Add networks to one of the customer's address lists.
    List {
        list: AddressList,
        /// The networks; a single address is a full-length prefix.
        networks: Vec<IpNet>,
        /// How long the networks stay listed; `None`: until a user removes them.
        seconds: Option<u64>,
        /// A user's note; may be empty.
        note: Text,
    },
    /// Remove networks from one of the customer's address lists.
    Delist {
        list: AddressList,
        networks: Vec<IpNet>,
    },
    /// Choose the countries that may reach the customer's systems.
    SetCountries(GeoProtection),
    /// Lock out the customer's users and tokens, and stop its servers. The text is the reason.
    Suspend(String),
    /// End the customer's suspension, and start the servers that were running before.
    Resume,
    /// Suspend the customer, then remove it with everything it owns. Its data is kept for some
    /// days.
    Remove,
    /// Transfer another customer's server, with its copies, to this customer.
    TakeServer(ServerId),
    /// Offer the named network to the customer. Offers to other customers stay.
    OfferNetwork(String),
    /// Set limits for all the customer's servers. A limit set to its default value is lifted.
    SetLimits(Vec<ServerOption>),
    /// Change the customer's display name, contact or note.
    Describe(DescriptionChange),
    /// Remove the customer and keep no data. Given the time of an earlier removal, erase the data
    /// that was kept from that removal.
    Purge(Option<Timestamp>),
    /// Restore the customer that was removed at this time, optionally under a new name.
    Undelete {
        removed_at: Timestamp,
        new_name: Option<String>,
    },
    /// Offer the customer the network of its first server. With `with_copies`, also set up copies
    /// of that server.
    Equip { with_copies: bool },
}

/// New texts about a customer. `None` keeps one, and an empty text removes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescriptionChange {
    pub display_name: Option<String>,
    /// The person to call or write to.
    pub contact: Option<String>,
    /// A note that only the provider sees.
    pub note: Option<String>,
}

/// A network's name, and the customers to which it is offered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkOffer(pub String, pub ImageOffer);

/// The resources that a host's servers used on a completed day. If the host is gone, another host
/// reports them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageReport {
    /// The host that measured the usage.
    pub host: HostId,
    /// The day, counted from 1970-01-01.
    pub day: u32,
    /// The number of servers in earlier reports about this day.
    pub skipped: u32,
    /// Whether no further report about this day follows.
    pub is_last: bool,
    pub servers: Vec<ServerUsage>,
}
