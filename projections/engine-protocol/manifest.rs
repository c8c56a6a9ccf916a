//! The manifest: a description that is stored beside a server's data in a pool, an archive or a
//! repository.
//!
//! People read its JSON, and later versions must read it too. So ids, times and addresses are text,
//! members are only added, and unknown ones are ignored.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{
    BackupExclusion, EngineKind, Forwards, InboundPorts, Mac, Nic, NicAddress, OutsideAddress,
    OwnRules, Reachability, ServerOption, ServerSpec, TrunkPrefixes,
};
use log_format::ids::{ClusterId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

/// What another cluster needs to run a server from its data. A manifest is untrusted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The version of the format: [`Manifest::FORMAT`].
    pub format: u32,
    pub name: String,
    /// The server's id in the cluster that made the copy.
    #[serde(with = "text")]
    pub id: ServerId,
    /// The snapshot; `None`: the server's volume, or an export of it.
    #[serde(with = "text")]
    pub point: Option<RecoveryPointId>,
    /// When the snapshot was taken. For a volume: when the server was added.
    #[serde(with = "text")]
    pub taken_at: Timestamp,
    /// The cluster that made the copy.
    #[serde(with = "text")]
    pub cluster: ClusterId,
    /// The label under which a user keeps the snapshot.
    pub label: Option<String>,
    /// Whether the server answered SIP when the snapshot was taken.
    pub answers_sip: bool,
    /// The customer that owns the server.
    #[serde(rename = "partition")]
    pub customer: String,
    /// Whether the server is a container or a virtual machine.
    #[serde(with = "text")]
    pub engine: EngineKind,
    /// The template or image from which the server was first made.
    pub origin: String,
    /// The server's memory, in bytes.
    pub memory_bytes: u64,
    /// Whether `qemu` may emulate the processor.
    pub may_emulate: bool,
    /// The seconds that the server gets to shut down.
    pub grace_seconds: u32,
    #[serde(rename = "cards")]
    pub nics: Vec<ManifestNic>,
    /// When backup jobs leave the server out.
    #[serde(with = "text")]
    pub exclusion: BackupExclusion,
    /// The server's overrides of the cluster's protection rules.
    pub rules: OwnRules,
    /// The options that differ from their default.
    pub options: Vec<ServerOption>,
    /// The server's port forwards. They are not in `options`, since 0.2.0 refuses unknown options.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outside: Option<OutsideAddress>,
    /// The options about the numbers that the server may call. They are not in `options`, since
    /// 0.2.0 refuses unknown options.
    #[serde(rename = "tolls", default, skip_serializing_if = "Vec::is_empty")]
    pub toll_options: Vec<ServerOption>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub certificate_names: Vec<String>,
    /// The rules for inbound ports. They are separate, since 0.3.0 knows no such option.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ports: Option<InboundPorts>,
    /// The prefixes of the server's trunks. They are separate, since 0.3.0 knows no such option.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trunk_prefixes: Vec<String>,
}

/// A NIC in a [`Manifest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManifestNic {
    /// The N in the NIC's name `ethN`.
    pub number: u8,
    #[serde(with = "text")]
    pub mac: Mac,
    pub addresses: Vec<ManifestAddress>,
}

/// An address in a [`Manifest`], with what is needed to make its network again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManifestAddress {
    pub network: String,
    /// The address, with the prefix of its network.
    pub address: IpNet,
    /// The network's gateway; `None`: the network was removed.
    pub gateway: Option<IpAddr>,
}

impl Manifest {
    /// The format version that this program writes. Later versions cannot be read.
    pub const FORMAT: u32 = 1;
    /// The name of the file in an archive, where it is the first entry, and in a repository.
    pub const FILE: &str = "manifest.json";
    /// The maximum size of the JSON. The largest possible server needs three quarters of it.
    pub const MAX_BYTES: usize = 64 << 10;

    /// The server's settings, not yet validated.
    pub fn to_server_spec(&self) -> ServerSpec {
        let address = |manifest_address: &ManifestAddress| NicAddress {
            network: manifest_address.network.clone(),
            address: manifest_address.address.addr(),
        };
        let nic = |nic: &ManifestNic| Nic {
            number: nic.number,
            mac: nic.mac,
            addresses: nic.addresses.iter().map(address).collect(),
        };
        let mut spec = ServerSpec {
            name: self.name.clone(),
            customer: self.customer.clone(),
            engine: self.engine,
            origin: self.origin.clone(),
            memory_bytes: self.memory_bytes,
            may_emulate: self.may_emulate,
            grace_seconds: self.grace_seconds,
            nics: self.nics.iter().map(nic).collect(),
            exclusion: self.exclusion,
            rules: self.rules.clone(),
            options: self.options.clone(),
        };
        let forwards = self.outside.clone().map(|outside| Forwards {
            outside,
            host: None,
        });
        let reachability = Reachability {
            forwards,
            names: self.certificate_names.clone(),
        };
        spec.drop_reachability();
        if !reachability.is_empty() {
            spec.options.push(ServerOption::Reachability(reachability));
        }
        spec.options.extend(self.toll_options.iter().cloned());
        spec.options
            .extend(self.ports.clone().map(ServerOption::Ports));
        let prefixes = ServerOption::TrunkPrefixes(TrunkPrefixes(self.trunk_prefixes.clone()));
        if !prefixes.is_default() {
            spec.options.push(prefixes);
        }
        spec
    }
}

/// Writes and reads values as the text that people see elsewhere.
mod text {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::{
        BackupExclusion, ClusterId, EngineKind, Mac, RecoveryPointId, ServerId, Timestamp,
    };

    pub(super) trait AsText: Sized {
        const EXAMPLE: &str;

        fn to_text(&self) -> Option<String>;

        fn from_text(text: Option<&str>) -> Option<Self>;
    }

    macro_rules! as_text {
        ($( $type:ty, $example:literal, $write:expr, $read:expr; )+) => {$(
            impl AsText for $type {
                const EXAMPLE: &str = $example;

                fn to_text(&self) -> Option<String> {
                    Some($write(*self).to_string())
                }

                fn from_text(text: Option<&str>) -> Option<Self> {
                    text.and_then($read)
                }
            }
        )+};
    }

    as_text! {
        ServerId, "32 hexadecimal digits", std::convert::identity, ServerId::parse;
        RecoveryPointId, "32 hexadecimal digits", std::convert::identity, RecoveryPointId::parse;
        ClusterId, "32 hexadecimal digits", std::convert::identity, ClusterId::parse;
        Timestamp, "a time such as 2027-01-31T02:30:00Z", std::convert::identity, Timestamp::parse;
        Mac, "a MAC address such as 02:00:00:00:00:01", std::convert::identity, |text| text.parse().ok();
        EngineKind, "lxc or qemu", EngineKind::name, EngineKind::from_name;
        BackupExclusion, "never, next or always", BackupExclusion::name, BackupExclusion::from_name;
    }

    impl<T: AsText> AsText for Option<T> {
        const EXAMPLE: &str = T::EXAMPLE;

        fn to_text(&self) -> Option<String> {
            self.as_ref().and_then(T::to_text)
        }

        fn from_text(text: Option<&str>) -> Option<Self> {
            text.map_or(Some(None), |text| T::from_text(Some(text)).map(Some))
        }
    }

    pub(super) fn serialize<T: AsText, S: Serializer>(
        value: &T,
        out: S,
    ) -> Result<S::Ok, S::Error> {
        value.to_text().serialize(out)
    }

    pub(super) fn deserialize<'de, T: AsText, D: Deserializer<'de>>(
        input: D,
    ) -> Result<T, D::Error> {
        let text = Option::<String>::deserialize(input)?;
        T::from_text(text.as_deref()).ok_or_else(|| {
            let excerpt: String = text.unwrap_or_default().chars().take(64).collect();
            D::Error::custom(format!("{excerpt:?} is not {}", T::EXAMPLE))
        })
    }
}
