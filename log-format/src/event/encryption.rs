//! The encryption of the tunnels between the hosts. The log has only public keys.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields};
use crate::ids::HostId;

named! {
    /// Which tunnels the hosts encrypt.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
    pub enum Encrypt {
        /// The tunnels with a public address at one end.
        #[default]
        Public = "public",
        Always = "always",
        Never = "never",
    }
}

named! {
    /// Why a host cannot encrypt.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "EncryptionLack")]
    pub enum EncryptionObstacle {
        /// The kernel has no WireGuard.
        Kernel = "kernel",
        /// The program `wg` is not installed.
        Program = "program",
        /// No interface of the host has the host's cluster address, as behind NAT.
        Address = "address",
    }
}

/// One of a host's two WireGuard devices. Tunnels use one while the other gets a new key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "Lane")]
pub enum KeySlot {
    /// The device for keys with an even generation.
    Even,
    /// The device for keys with an odd generation.
    Odd,
}

impl KeySlot {
    pub const ALL: [Self; 2] = [Self::Even, Self::Odd];

    /// The slot of the keys of a generation.
    pub const fn of(generation: u32) -> Self {
        if generation.is_multiple_of(2) {
            Self::Even
        } else {
            Self::Odd
        }
    }

    /// The UDP port of this slot's device.
    pub const fn port(self) -> u16 {
        match self {
            Self::Even => 4_787,
            Self::Odd => 4_788,
        }
    }
}

/// A host's public key for WireGuard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TunnelKey {
    /// Rises with each rotation.
    pub generation: u32,
    pub public: [u8; 32],
}

/// A host's end of a tunnel that is to be encrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TunnelEnd {
    /// The host at the other end.
    pub peer: HostId,
    /// The slot by which this host sends, once the peer has answered through it.
    #[serde(rename = "lane")]
    pub key_slot: Option<KeySlot>,
}

/// The state of a host's tunnel encryption. Empty while none of its tunnels is to be encrypted.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HostEncryption {
    /// Why the host cannot encrypt.
    #[serde(rename = "lack")]
    pub obstacle: Option<EncryptionObstacle>,
    /// The host's key for each slot, the newer one last.
    pub keys: Vec<TunnelKey>,
    /// The host's tunnels that are to be encrypted.
    pub tunnels: Vec<TunnelEnd>,
}

impl HostEncryption {
    /// The generation of the host's newer key.
    pub fn generation(&self) -> Option<u32> {
        self.keys.last().map(|key| key.generation)
    }

    /// The slot by which the host sends to a peer; `None`: it does not encrypt for that peer.
    pub fn key_slot_to(&self, peer: HostId) -> Option<KeySlot> {
        self.tunnels.iter().find(|end| end.peer == peer)?.key_slot
    }
}

/// A host has new keys, or its tunnels have changed their encryption.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct EncryptionObserved {
    pub host: HostId,
    #[field(with = list_seen)]
    pub seen: HostEncryption,
}

fn list_seen(seen: &HostEncryption, out: &mut Fields) {
    let peers = |is_encrypted: bool| {
        let matching_ends = seen
            .tunnels
            .iter()
            .filter(move |end| end.key_slot.is_some() == is_encrypted);
        matching_ends.map(|end| end.peer)
    };
    out.word(
        "lack",
        seen.obstacle.map_or("none", EncryptionObstacle::name),
    );
    out.word("generation", seen.generation().unwrap_or_default());
    out.list("encrypted", peers(true));
    out.list("clear", peers(false));
}

/// A user has chosen which tunnels are encrypted, or has asked for new keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ListFields)]
pub struct EncryptionSet {
    pub encrypt: Encrypt,
    /// The hosts rotate their keys until they have at least this generation.
    pub generation: u32,
}
