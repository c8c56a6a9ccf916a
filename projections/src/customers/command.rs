//! The commands about customers and the records of their calls. Variants are only ever added at the
//! end.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{AddressList, GeoProtection, ImageOffer, ServerOption, Text};
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A telephone system whose calls are recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RecordedSystem {
    Server(ServerId),
    /// A named telephone system.
    Named(IpNet),
}

/// A change of how long calls are kept. Fields that are `None` stay as they are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetentionChange {
    /// The customer; `None`: the cluster.
    #[serde(rename = "partition")]
    pub customer: Option<String>,
    /// How many days SIP messages are kept.
    pub message_days: Option<u16>,
    /// How many days call summaries are kept.
    pub summary_days: Option<u16>,
    /// The maximum size of the call records on each host.
    pub size_bytes: Option<u64>,
}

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
