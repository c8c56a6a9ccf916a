//! The commands about a customer. Variants are only ever added at the end.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{AddressList, GeoProtection, ImageOffer, ServerUsage, Text, ServerOption};
use log_format::ids::{HostId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A command about one customer, whose name travels beside it in `ComputeCommand::Customer`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CustomerCommand {
    /// Let these blocked addresses reach its systems, and remove them from its denylist.
    Unblock(Vec<IpAddr>),
    /// Put networks on one of its lists.
    List {
        list: AddressList,
        /// The networks; a single address is a full-length prefix.
        networks: Vec<IpNet>,
        /// For how long; `None`: until a user removes them.
        seconds: Option<u64>,
        /// A user's note; may be empty.
        note: Text,
    },
    /// Remove networks from one of its lists.
    Delist { list: AddressList, networks: Vec<IpNet> },
    /// Choose the countries that may reach its systems.
    SetCountries(GeoProtection),
    /// Shut out its users and tokens, and stop its servers, for this reason.
    Suspend(String),
    /// End its suspension, and start the servers that ran.
    Resume,
    /// Suspend it, and then remove it with all that it has. Its data is kept for some days.
    Remove,
    /// Give it a server of another customer, with that server's copies.
    TakeServer(ServerId),
    /// Offer it the network with this name. Offers to other customers stay.
    OfferNetwork(String),
    /// Set limits for all its servers. One with its default value is lifted.
    SetLimits(Vec<ServerOption>),
    /// Change its display name, its contact or its note.
    Describe(DescriptionChange),
    /// Like `Remove`, but keep no data. With the time of an earlier removal, erase the data that
    /// was kept then.
    Purge(Option<Timestamp>),
    /// Bring back the customer of this name who was removed at this time, perhaps under a new name.
    Undelete { removed_at: Timestamp, new_name: Option<String> },
    /// Offer it the network of its first server, and with `with_copies` give that server copies.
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

/// The customers to which the network with this name is offered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkOffer(pub String, pub ImageOffer);

/// What the servers of a host have used on a day that is over. Another host reports it for one that
/// is gone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageReport {
    /// The host that measured it.
    pub host: HostId,
    /// The day, counted from 1970-01-01.
    pub day: u32,
    /// The number of servers in earlier reports about this day.
    pub skipped: u32,
    /// Whether no further report about this day follows.
    pub is_last: bool,
    pub servers: Vec<ServerUsage>,
}
