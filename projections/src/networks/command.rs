//! The commands about networks, forwards, inbound ports and certificates, and their values.

use std::net::IpAddr;

use log_format::event::{
    AcmeSet, AddressSpan, CertificateFailed, CertificateInstalled, CertificateIssued,
    CertificateNoted, CertificateRevoked, Encrypt, Forward, Mac, NetworkFence, NetworkPolicy,
    NetworkServices, OpenTo, PortRange, Protocol, ReachRule, RenewalRescheduled, ServerNetwork,
};
use log_format::ids::ServerId;
use serde::{Deserialize, Serialize};

/// A variant is encoded by its position, so new ones go to the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificateCommand {
    /// Use this ACME account from now on.
    SetAccount(AcmeSet),
    /// Let a customer have certificates for these names, and no others.
    GiveNames {
        customer: String,
        names: Vec<String>,
    },
    /// Get a certificate for a name: for this server, or for the console.
    Add {
        name: String,
        server: Option<ServerId>,
    },
    /// Renew the certificate with this name now.
    Renew(String),
    /// Stop renewing the certificate for this name.
    Remove(String),
    /// The leader has obtained a certificate.
    Issued(CertificateIssued),
    /// The leader's order for a certificate has failed.
    Failed(CertificateFailed),
    /// A host has installed or checked the certificate in its server.
    Installed(CertificateInstalled),
    /// The certificate authority has suggested another time for a renewal.
    Rescheduled(RenewalRescheduled),
    /// The leader has read the public part of a server's certificate.
    Noted(CertificateNoted),
    /// The leader has asked for a revocation.
    Revoked(CertificateRevoked),
}

/// A change of inbound ports. It names only the ports that it changes, so two concurrent changes
/// both take effect. The lists apply in the order `forget`, `close`, `open`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PortsChange {
    /// The ports to open to `from`, in addition to the sources that their rule already names.
    pub open: Vec<(Protocol, PortRange)>,
    /// The ports to close to `from`.
    pub close: Vec<(Protocol, PortRange)>,
    /// The ports that lose their rule, so that `closes_others` decides about them.
    pub forget: Vec<(Protocol, PortRange)>,
    /// The sources for `open` or `close`; empty: everybody.
    pub from: Vec<OpenTo>,
    /// Whether the ports without a rule are closed; `None` leaves that as it is.
    pub closes_others: Option<bool>,
}

/// How the addresses of a new network reach their hosts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NewRouting {
    /// Whether each address is routed by the host of its server.
    pub is_routed: bool,
    /// The name of the hook that moves an address to another host.
    pub on_move: Option<String>,
}

/// A variant is encoded by its position, so new ones go to the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoutingCommand {
    /// Add a network that is routed, or has a hook.
    AddNetwork {
        network: ServerNetwork,
        services: NetworkServices,
        policy: NetworkPolicy,
        routing: NewRouting,
    },
    /// Change a network. `None` leaves a value as it is.
    Change {
        name: String,
        /// Whether the network spans the hosts.
        spans: Option<bool>,
        /// The name of the network's hook; `Some(None)` removes the hook.
        on_move: Option<Option<String>>,
    },
    /// Forward ports to a server. Without `address`, the server's outside address or its host's
    /// address is used.
    AddForward {
        server: ServerId,
        forward: Forward,
        address: Option<IpAddr>,
    },
    /// Remove the forward of these outside ports.
    RemoveForward {
        server: ServerId,
        protocol: Protocol,
        ports: PortRange,
    },
    /// Choose how the network with this name is fenced.
    SetFence {
        network: String,
        fence: NetworkFence,
    },
    /// Move all of a server's forwards to this address; `None`: to its host's address.
    MoveForwards {
        server: ServerId,
        address: Option<IpAddr>,
    },
    /// Set which hosts and private networks the servers on the named network may reach.
    SetReach {
        network: String,
        rules: Vec<ReachRule>,
    },
    /// Change who may reach which port of a server.
    ChangePorts {
        server: ServerId,
        change: PortsChange,
    },
    /// Change the encryption of the tunnels.
    SetEncryption {
        /// Which tunnels are encrypted; `None` leaves that as it is.
        encrypt: Option<Encrypt>,
        /// Whether every host gets new keys.
        rotates: bool,
    },
}

/// A requested address and NIC for a server. The cluster chooses missing values.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NicRequest {
    /// The name of the network.
    pub network: Option<String>,
    pub address: Option<IpAddr>,
    /// The NIC's MAC address.
    pub mac: Option<Mac>,
}

/// New settings of a network. Those that are `None` stay as they are.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NetworkChange {
    /// Whether the network's unused addresses are decoys.
    pub has_decoys: Option<bool>,
    pub name_servers: Option<Vec<IpAddr>>,
    /// Whether the guests reach other networks under their host's address.
    pub has_nat: Option<bool>,
}

/// New parts of a network's policy. Those that are `None` stay as they are.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PolicyChange {
    /// The addresses that the cluster gives to servers; `Some(None)`: all of the network.
    pub give: Option<Option<AddressSpan>>,
    /// The other customers whose servers may reach the network.
    pub open_to: Option<Vec<String>>,
    /// Whether the network's servers may reach the console and the API of the hosts.
    pub reaches_console: Option<bool>,
}
