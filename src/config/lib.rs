//! Start-up configuration: one small TOML file per host, read and validated once. Also the
//! files that it names, and how they are made and installed.
//!
//! Everything that the whole cluster shares (ports, thresholds, lists) is a cluster setting
//! instead: an event of the log.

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

/// The token of this machine's command line.
pub const LOCAL_TOKEN: &str = "local-token";
/// Why a host downloads no database.
pub const URL_IS_EMPTY: &str = "downloads of the country database are off: geo.url is empty";
/// Length of a host's name: what fits a console chip and a certificate.
const MAX_NAME_LENGTH: usize = 31;

/// A host's start-up configuration, valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// The file that it was read from.
    pub file: PathBuf,
    pub host: HostId,
    /// Its name, as people see it.
    pub name: String,
    /// Where it keeps its data.
    pub data: PathBuf,
    pub cluster: ClusterConfig,
    /// Where the console and the API listen.
    pub console: ConsoleConfig,
    /// Where packets come from.
    pub sensor: SensorConfig,
    /// Where telephone systems report their own SIP messages.
    pub hep: Option<HepConfig>,
    /// What the sensor is told of this host's network.
    pub network_hints: NetworkHints,
    /// Where packets are dropped.
    pub firewall: FirewallConfig,
    /// Where countries come from.
    pub geo: GeoConfig,
    /// The licence server.
    pub license_url: Option<String>,
    /// The folder of the engine service.
    pub engines: PathBuf,
    /// How long replicated virtual servers run on while this host hears no majority.
    pub lease_seconds: u32,
    /// The seconds for which replicated servers run on after Palisade has stopped in order.
    pub long_lease_seconds: u32,
    /// How long a matter of set-up must last before its alert is recorded and mailed.
    pub alert_delay: Duration,
    /// From where files of others may come.
    pub outside: Outside,
    /// What messages to the webhook are signed with.
    pub webhook_key: Option<SharedKey>,
    /// What stands for `{key}` in the URL of a feed, by the name of its server.
    pub feed_keys: BTreeMap<String, SharedKey>,
    /// When the log's chapters are cut, and what stays.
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
        let own = self.cluster.hosts.get(&self.host).filter(|_| listen.ip().is_unspecified());
        let address = own.map_or(listen, |host| SocketAddr::new(host.address.ip(), listen.port()));
        match (&self.console.security, self.console.names.first()) {
            (ConsoleSecurity::PlainOnLoopback, _) => format!("http://{address}"),
            (ConsoleSecurity::Files { .. }, Some(name)) => format!("https://{name}:{}", listen.port()),
            // The host's own certificate does not have the configured names.
            (ConsoleSecurity::Files { .. } | ConsoleSecurity::HostCertificate, _) => {
                format!("https://{address}")
            }
        }
    }
}

/// A syslog server that takes TLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyslogConfig {
    /// Its name or address, which its certificate must have.
    pub server: ServerName<'static>,
    pub port: u16,
    /// The authorities that may have signed its certificate.
    pub ca: PathBuf,
    /// This host's certificate and key, for a server that asks for them.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// How records are written.
    pub format: AuditFormat,
    /// Whether what the cluster did by itself is sent, too.
    pub has_automatic: bool,
}

/// What a host protects, as a person says, and whether it tests that by itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SelfTestConfig {
    /// Whether the host tests its protection after a start and once a day.
    pub is_daily: bool,
    /// Telephone systems to test; without a port on the cluster's first SIP port.
    pub systems: BTreeSet<(IpAddr, Option<u16>)>,
    /// Networks that belong to this host: systems in them are tested once its sensors saw them
    /// answer.
    pub networks: BTreeSet<IpNet>,
}

impl SelfTestConfig {
    /// Everything that a person says is protected here: what comes from there is no attack.
    pub fn protected(&self) -> Vec<IpNet> {
        let systems = self.systems.iter().map(|(address, _)| IpNet::from(*address));
        self.networks.iter().copied().chain(systems).collect()
    }
}

/// What the sensor cannot know of a host's network by itself.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NetworkHints {
    /// Networks of which no address is in use: who sends there is looking around.
    pub decoys: BTreeSet<IpNet>,
    /// Users that nobody is: who asks for one is guessing.
    pub canary_users: Vec<String>,
    /// Ports on which SIP is expected over TCP only; `None`: the sensor's own.
    pub tcp_ports: Option<Vec<PortRange>>,
    /// Ports on which it is expected over WebSocket, in clear.
    pub websocket_ports: Option<Vec<PortRange>>,
    /// Ports on which it is expected over TLS.
    pub tls_ports: Option<Vec<PortRange>>,
}

/// The cluster, as this host joins it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterConfig {
    /// The cluster's identity.
    pub id: ClusterId,
    /// Where this host listens for its peers.
    pub listen: SocketAddr,
    /// At which other addresses of the machine it listens for them, on the same port.
    pub further_addresses: FurtherAddresses,
    /// Every host of the cluster, this one too.
    pub hosts: BTreeMap<HostId, HostConfig>,
    /// The cluster's certificate authority.
    pub ca: PathBuf,
    /// This host's certificate.
    pub certificate: PathBuf,
    /// This host's private key.
    pub key: PathBuf,
    /// The authority's private key; there on hosts that may have a vote, so that a leader can sign.
    pub ca_key: PathBuf,
    /// The members before the first entry of the log, for a host that came later; `None`: `hosts`.
    pub first_members: Option<ConfState>,
}

impl ClusterConfig {
    /// The members before the first entry of the log. The largest odd number of hosts vote, in
    /// order of their number; an even one would need a larger majority for nothing.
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
    /// None.
    Off,
    /// Those of RFC 1918 and RFC 4193.
    Private,
    /// Public ones too.
    All,
}

impl FurtherAddresses {
    /// Those of a host at this address whose configuration names none. A cluster on loopback
    /// addresses is meant to stay inside its machine.
    const fn usual_at(address: IpAddr) -> Self {
        if address.is_loopback() { Self::Off } else { Self::Private }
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
    /// Where its peers connect to.
    pub address: SocketAddr,
    /// More addresses of its own, which are never blocked.
    pub own_addresses: Vec<IpAddr>,
}

impl HostConfig {
    /// Every address of its own: where its peers reach it, and the others given.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> + '_ {
        self.own_addresses.iter().copied().chain([self.address.ip()])
    }
}

/// Where the console and the API listen, and how.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsoleConfig {
    /// The address.
    pub listen: SocketAddr,
    /// TLS, or plain HTTP on a loopback address.
    pub security: ConsoleSecurity,
    /// Networks from which anybody may read the addresses that this cluster publishes.
    pub subscribers: BTreeSet<IpNet>,
    /// Names under which the console is reached, besides those that the host knows by itself.
    pub names: Vec<String>,
}

/// How the console is protected on its way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConsoleSecurity {
    /// TLS with the host's own cluster certificate.
    HostCertificate,
    /// TLS with this certificate and key.
    Files {
        /// The certificate chain.
        certificate: PathBuf,
        /// Its private key.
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
    /// A capture file or a FIFO that somebody writes one to.
    Playback(PathBuf),
    /// No sensor on this host.
    Off,
}

/// Where telephone systems report, over HEP version 3, what the wire shows only encrypted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HepConfig {
    /// Where to listen, over UDP.
    pub listen: SocketAddr,
    /// What a report must carry; only ever `None` on a loopback address.
    pub key: Option<SharedKey>,
}

/// A key that somebody else has, too. It is not shown.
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
    /// Ingress of these devices; none: prerouting, before connection tracking.
    pub devices: Vec<String>,
    /// Name of Palisade's own table.
    pub table: String,
    /// Whether the kernel is touched at all.
    pub enabled: bool,
    /// Whether an XDP program drops on these devices before nftables does.
    pub fast_path: UseFastPath,
    /// What becomes of blocks when the host stops.
    pub on_stop: OnStop,
    /// Networks that this host never drops, whatever the log says.
    pub never_block: BTreeSet<IpNet>,
    /// Names whose addresses it never drops.
    pub never_block_names: BTreeSet<String>,
}

/// What becomes of blocks when the host stops in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnStop {
    /// They stay in the kernel and end on time: fail closed.
    Keep,
    /// The kernel drops nothing any more: fail open.
    Open,
}

/// A configuration that cannot be used.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// The file is not text in a known encoding.
    #[error("read configuration {}", path.display())]
    Encoding {
        /// The file.
        path: PathBuf,
        /// Why.
        #[source]
        source: std::io::Error,
    },
    /// The file cannot be read.
    #[error("read configuration {} (give yours with --config FILE)", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// Why.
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
        /// The file.
        path: PathBuf,
        /// Why.
        #[source]
        source: std::io::Error,
    },
    /// The file is not TOML, or has keys that do not exist or lack.
    #[error("configuration {}, line {line}: {reason}", path.display())]
    Syntax {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        /// What is wrong.
        reason: String,
    },
    /// A value cannot be used.
    #[error("configuration {}, line {line}: {key}: {reason}", path.display())]
    Value {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        key: &'static str,
        /// What is wrong and what to do.
        reason: String,
    },
}

/// Small letters, digits and hyphens, a letter or digit first (SECURITY: validated at the edge by
/// one rule).
pub fn is_name(name: &str) -> bool {
    let usable = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    (1..=MAX_NAME_LENGTH).contains(&name.len()) && !name.starts_with('-') && name.bytes().all(usable)
}

/// A Linux interface name: 1 to 15 bytes without slash, white space or quotes.
pub fn is_device(name: &str) -> bool {
    let usable = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:@".contains(&byte);
    (1..=15).contains(&name.len()) && !name.starts_with('-') && name.bytes().all(usable)
}

#[cfg(test)]
mod tests;
