//! Start-up configuration: one small TOML file per host, read and validated once. This package also
//! creates and installs the files that the configuration names.
//!
//! The main type is [`Config`], which is always valid. An error names the file and the line.
//!
//! Everything that the whole cluster shares (ports, thresholds, lists) is a cluster setting
//! instead, and is stored in the log.

pub mod console_certificate;
mod file;
pub mod installation;
pub mod never_block;
pub mod provision;
pub mod rewrite;
pub mod secret_files;
pub mod text_file;
mod validate;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use actuators::fetch::Outside;
use actuators::firewall::UseFastPath;
use actuators::geo::GeoConfig;
use api_types::AuditFormat;
use ipnet::IpNet;
use log_format::event::PortRange;
use log_format::ids::{ClusterId, HostId};
use log_format::wal::ConfState;
use node::ChapterSettings;
use rustls_pki_types::ServerName;
use thiserror::Error;

pub use self::file::PortText;
pub use self::validate::{engines_folder, load, parse};

/// The name of the file with the API token of this machine's command line.
pub const LOCAL_TOKEN: &str = "local-token";
/// The error for a download of the country database while downloads are switched off.
pub const URL_IS_EMPTY: &str = "downloads of the country database are off: geo.url is empty";
/// The maximum length of a host's name, which must fit a label in the console and a certificate.
const MAX_NAME_LENGTH: usize = 31;

/// A host's start-up configuration, after validation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// The file that the configuration was read from.
    pub file: PathBuf,
    pub host: HostId,
    pub name: String,
    pub data: PathBuf,
    pub cluster: ClusterConfig,
    pub console: ConsoleConfig,
    pub sensor: SensorConfig,
    /// Where telephone systems mirror their SIP messages.
    pub hep: Option<HepConfig>,
    pub network_hints: NetworkHints,
    pub firewall: FirewallConfig,
    /// The source of the country database.
    pub geo: GeoConfig,
    /// The URL of the licence server.
    pub license_url: Option<String>,
    /// The folder of the engine service.
    pub engines: PathBuf,
    /// How long replicated servers stay on the network while this host has no quorum.
    pub lease_seconds: u32,
    /// How long replicated servers stay on the network after an orderly stop of Palisade.
    pub long_lease_seconds: u32,
    /// How long a problem that is usual during set-up must last before its alert is recorded and
    /// mailed.
    pub alert_delay: Duration,
    /// The rules for connections to outside servers.
    pub outside: Outside,
    /// The key that signs messages to the webhook.
    pub webhook_key: Option<SharedKey>,
    /// The text that replaces `{key}` in the URL of a feed, by the name of the feed's server.
    pub feed_keys: BTreeMap<String, SharedKey>,
    /// When chapters of the log are sealed, and how much of the log is kept.
    pub log: ChapterSettings,
    /// What this host protects, and whether it tests that by itself.
    pub selftest: SelfTestConfig,
    /// Where this host sends the audit log.
    pub syslog: Option<SyslogConfig>,
}

impl Config {
    /// The address under which other machines reach this host's console.
    pub fn console_url(&self) -> String {
        let listen = self.console.listen;
        let address = match self.cluster.hosts.get(&self.host) {
            Some(host) if listen.ip().is_unspecified() => {
                SocketAddr::new(host.address.ip(), listen.port())
            }
            _ => listen,
        };
        match (&self.console.security, self.console.names.first()) {
            (ConsoleSecurity::PlainOnLoopback, _) => format!("http://{address}"),
            (ConsoleSecurity::Files { .. }, Some(name)) => {
                format!("https://{name}:{}", listen.port())
            }
            // The host's own certificate does not have the configured names.
            (ConsoleSecurity::Files { .. } | ConsoleSecurity::HostCertificate, _) => {
                format!("https://{address}")
            }
        }
    }
}

/// A syslog server that is reached over TLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyslogConfig {
    /// The server's name or address, which its certificate must have.
    pub server: ServerName<'static>,
    pub port: u16,
    /// The file with the CAs that may have signed the server's certificate.
    pub ca: PathBuf,
    /// This host's certificate and key, for a server that asks for them.
    pub identity: Option<(PathBuf, PathBuf)>,
    pub format: AuditFormat,
    /// Whether the cluster's automatic actions are sent too.
    pub has_automatic: bool,
}

/// What a host protects according to its configuration, and whether it tests that by itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SelfTestConfig {
    /// Whether the host tests its protection after a start and once a day.
    pub is_daily: bool,
    /// Telephone systems to test. A system without a port is tested at the cluster's first SIP
    /// port.
    pub systems: BTreeSet<(IpAddr, Option<u16>)>,
    /// Networks behind this host. A system in them is tested once the host's sensors have seen it
    /// answer.
    pub networks: BTreeSet<IpNet>,
}

impl SelfTestConfig {
    /// All configured systems and networks. Traffic from them never counts as an attack.
    pub fn protected(&self) -> Vec<IpNet> {
        let systems = self
            .systems
            .iter()
            .map(|(address, _)| IpNet::from(*address));
        self.networks.iter().copied().chain(systems).collect()
    }
}

/// Facts about the host's network that the sensor cannot find out by itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NetworkHints {
    /// Networks in which no address is in use. A packet to them comes from a scanner.
    pub decoys: BTreeSet<IpNet>,
    /// User names that no phone has. A request for one of them comes from an attacker who guesses.
    pub canary_users: Vec<String>,
    /// Ports on which SIP is expected over TCP only; `None`: the sensor's default.
    pub tcp_ports: Option<Vec<PortRange>>,
    /// Ports on which SIP is expected over unencrypted WebSocket.
    pub websocket_ports: Option<Vec<PortRange>>,
    /// Ports on which SIP is expected over TLS.
    pub tls_ports: Option<Vec<PortRange>>,
}

/// The cluster that this host belongs to, and the host's credentials in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterConfig {
    pub id: ClusterId,
    /// Where this host listens for its peers.
    pub listen: SocketAddr,
    /// The other addresses of the machine at which the host listens for peers, on the same port.
    pub further_addresses: FurtherAddresses,
    /// Every host of the cluster, including this one.
    pub hosts: BTreeMap<HostId, HostConfig>,
    /// The certificate of the cluster's CA.
    pub ca: PathBuf,
    /// This host's certificate.
    pub certificate: PathBuf,
    /// This host's private key.
    pub key: PathBuf,
    /// The CA's private key. Hosts that may vote have it, so that any leader can sign certificates.
    pub ca_key: PathBuf,
    /// The members before the first entry of the log, on a host that joined later. With `None`,
    /// they follow from `hosts`.
    pub first_members: Option<ConfState>,
}

impl ClusterConfig {
    /// The members before the first entry of the log. The largest odd number of hosts vote, in
    /// order of their ids. An even number would need a larger majority without tolerating more
    /// failures.
    pub fn first_members(&self) -> ConfState {
        if let Some(members) = &self.first_members {
            return members.clone();
        }
        let voters = self.hosts.len() - usize::from(self.hosts.len().is_multiple_of(2));
        let hosts = || self.hosts.keys().copied();
        ConfState::new(hosts().take(voters), hosts().skip(voters))
    }
}

/// Which other addresses of its machine a host uses while its configured one does not work.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FurtherAddresses {
    Off,
    /// The addresses of RFC 1918 and RFC 4193.
    Private,
    /// Private and public addresses.
    All,
}

impl FurtherAddresses {
    /// The default for a host at this address. A cluster on loopback addresses is meant to stay
    /// inside its machine, so it uses no further addresses.
    const fn default_for(address: IpAddr) -> Self {
        if address.is_loopback() {
            Self::Off
        } else {
            Self::Private
        }
    }

    /// Whether the host may listen at this address.
    pub const fn allows(self, address: IpAddr) -> bool {
        match (self, address) {
            (Self::Off, _) => false,
            (Self::Private, IpAddr::V4(address)) => address.is_private(),
            (Self::Private, IpAddr::V6(address)) => address.is_unique_local(),
            (Self::All, _) => true,
        }
    }
}

/// One host of the cluster, as the others reach it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostConfig {
    pub name: String,
    /// The address that the host's peers connect to.
    pub address: SocketAddr,
    /// More addresses of the host, which are never blocked.
    pub own_addresses: Vec<IpAddr>,
}

impl HostConfig {
    /// The address at which peers reach the host, and its other configured addresses.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> + '_ {
        self.own_addresses
            .iter()
            .copied()
            .chain([self.address.ip()])
    }
}

/// Where the console and the API listen, and how.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsoleConfig {
    pub listen: SocketAddr,
    /// TLS, or plain HTTP on a loopback address.
    pub security: ConsoleSecurity,
    /// Networks that may read the cluster's published feed without signing in.
    pub subscribers: BTreeSet<IpNet>,
    /// Names under which the console is reached, besides those that the host knows by itself.
    pub names: Vec<String>,
}

/// How connections to the console are protected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConsoleSecurity {
    /// TLS with the host's own cluster certificate.
    HostCertificate,
    /// TLS with this certificate and key.
    Files {
        /// The certificate chain.
        certificate: PathBuf,
        key: PathBuf,
    },
    /// Plain HTTP; only ever on a loopback address.
    PlainOnLoopback,
}

/// Where the sensor's packets come from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SensorConfig {
    /// Live capture on these devices.
    Devices(Vec<String>),
    /// A capture file, or a FIFO to which another program writes a capture.
    Playback(PathBuf),
    /// This host has no sensor.
    Off,
}

/// The listener to which telephone systems mirror, over HEP version 3, the SIP messages that are
/// encrypted on the wire.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HepConfig {
    /// The UDP address to listen at.
    pub listen: SocketAddr,
    /// The key that each HEP packet must carry; `None` is allowed only on a loopback address.
    pub key: Option<SharedKey>,
}

/// A secret that is shared with another system. It is never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct SharedKey(String);

impl SharedKey {
    pub fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

impl fmt::Debug for SharedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedKey(..)")
    }
}

/// Where the firewall drops packets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirewallConfig {
    /// Packets are dropped at the ingress of these devices. If there are none, they are dropped at
    /// prerouting, before connection tracking.
    pub devices: Vec<String>,
    /// The name of Palisade's own nftables table.
    pub table: String,
    /// Whether the host changes the kernel's firewall at all.
    pub enabled: bool,
    /// Whether an XDP program drops on these devices before nftables does.
    pub fast_path: UseFastPath,
    /// What happens to blocks when the host stops.
    pub on_stop: OnStop,
    /// Networks that this host never drops, whatever the log says.
    pub never_block: BTreeSet<IpNet>,
    /// Host names whose addresses this host never drops.
    pub never_block_names: BTreeSet<String>,
}

/// What happens to blocks at an orderly stop of the host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnStop {
    /// Blocks stay in the kernel until they expire (fail closed).
    Keep,
    /// The kernel stops dropping packets (fail open).
    Open,
}

/// Why a configuration cannot be used.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// The file is not text in a known encoding.
    #[error("read configuration {}", path.display())]
    Encoding {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// The file cannot be read.
    #[error("read configuration {} (give yours with --config FILE)", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// The file belongs to another user.
    #[error(
        "read configuration {} (give yours with --config FILE, or run this as root; if a host's folder was \
         copied here, run `palisade setup --from FOLDER`)",
        path.display()
    )]
    Denied {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// The file is not TOML, has unknown keys, or lacks required ones.
    #[error("configuration {}, line {line}: {reason}", path.display())]
    Syntax {
        path: PathBuf,
        /// The line number, counted from 1.
        line: usize,
        reason: String,
    },
    /// A value cannot be used.
    #[error("configuration {}, line {line}: {key}: {reason}", path.display())]
    Value {
        path: PathBuf,
        /// The line number, counted from 1.
        line: usize,
        key: &'static str,
        /// What is wrong and what to do.
        reason: String,
    },
}

/// Whether a name has only lower-case letters, digits and hyphens, and begins with a letter or
/// digit. Security: this one rule validates names where they enter the program.
pub fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    (1..=MAX_NAME_LENGTH).contains(&name.len())
        && !name.starts_with('-')
        && name.bytes().all(is_allowed)
}

/// Whether this is a Linux interface name: 1 to 15 bytes without slash, white space or quotes.
pub fn is_device(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:@".contains(&byte);
    (1..=15).contains(&name.len()) && !name.starts_with('-') && name.bytes().all(is_allowed)
}

#[cfg(test)]
mod tests;
