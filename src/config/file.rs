//! The configuration file as it is written: its sections and keys, before they are checked.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use log_format::event::PortRange;
use serde::Deserialize;
use toml::Spanned;

use crate::FurtherAddresses;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct File {
    pub(super) host: HostSection,
    pub(super) cluster: ClusterSection,
    pub(super) console: ConsoleSection,
    #[serde(default)]
    pub(super) sensor: SensorSection,
    #[serde(default)]
    pub(super) firewall: FirewallSection,
    #[serde(default)]
    pub(super) geo: GeoSection,
    #[serde(default)]
    pub(super) license: LicenseSection,
    #[serde(default)]
    pub(super) vps: VpsSection,
    #[serde(default)]
    pub(super) alerts: AlertsSection,
    #[serde(default)]
    pub(super) outside: OutsideSection,
    #[serde(default)]
    pub(super) log: LogSection,
    pub(super) syslog: Option<SyslogSection>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct HostSection {
    pub(super) id: Spanned<u64>,
    pub(super) data: PathBuf,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ClusterSection {
    pub(super) id: Spanned<String>,
    pub(super) listen: Option<SocketAddr>,
    pub(super) further_addresses: Option<FurtherAddresses>,
    pub(super) ca: PathBuf,
    pub(super) certificate: PathBuf,
    pub(super) key: PathBuf,
    #[serde(default = "ca_key")]
    pub(super) ca_key: PathBuf,
    #[serde(default)]
    pub(super) first_voters: Vec<u64>,
    #[serde(default)]
    pub(super) first_learners: Vec<u64>,
    pub(super) hosts: Spanned<Vec<PeerSection>>,
}

/// Beside the configuration, as `cluster init` writes it.
fn ca_key() -> PathBuf {
    PathBuf::from("ca.key")
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PeerSection {
    pub(super) id: Spanned<u64>,
    pub(super) name: Spanned<String>,
    pub(super) address: SocketAddr,
    #[serde(default)]
    pub(super) own_addresses: Vec<IpAddr>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ConsoleSection {
    pub(super) listen: Spanned<SocketAddr>,
    pub(super) certificate: Option<PathBuf>,
    pub(super) key: Option<PathBuf>,
    #[serde(default)]
    pub(super) plain: bool,
    #[serde(default)]
    pub(super) subscribers: Vec<Spanned<String>>,
    #[serde(default)]
    pub(super) names: Vec<Spanned<String>>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct SensorSection {
    #[serde(default)]
    pub(super) devices: Vec<Spanned<String>>,
    pub(super) playback: Option<Spanned<PathBuf>>,
    pub(super) hep: Option<Spanned<SocketAddr>>,
    pub(super) hep_key: Option<Spanned<String>>,
    #[serde(default)]
    pub(super) decoys: Vec<Spanned<String>>,
    #[serde(default)]
    pub(super) canary_users: Vec<Spanned<String>>,
    pub(super) tcp_ports: Option<Vec<Spanned<PortText>>>,
    pub(super) websocket_ports: Option<Vec<Spanned<PortText>>>,
    pub(super) tls_ports: Option<Vec<Spanned<PortText>>>,
    #[serde(default)]
    pub(super) protects: Vec<Spanned<String>>,
    pub(super) selftest: Option<bool>,
}

/// A port, or a range of them: `5060` or `"5060-5089"`.
#[derive(Deserialize)]
#[serde(untagged)]
pub enum PortText {
    /// One port.
    Number(u16),
    /// The first and the last port.
    Range(String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct FirewallSection {
    pub(super) devices: Vec<Spanned<String>>,
    pub(super) table: Spanned<String>,
    pub(super) enabled: bool,
    pub(super) fast_path: Spanned<String>,
    pub(super) on_stop: Spanned<String>,
    pub(super) never_block: Vec<Spanned<String>>,
}

impl Default for FirewallSection {
    fn default() -> Self {
        let [table, fast_path, on_stop] =
            ["palisade", "auto", "keep"].map(|text| Spanned::new(0..0, text.to_owned()));
        Self { devices: Vec::new(), table, enabled: true, fast_path, on_stop, never_block: Vec::new() }
    }
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct GeoSection {
    pub(super) database: Option<PathBuf>,
    pub(super) url: Option<Spanned<String>>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct AlertsSection {
    pub(super) patience_seconds: Option<u32>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct VpsSection {
    pub(super) engines: Option<PathBuf>,
    pub(super) lease_seconds: Option<Spanned<u32>>,
    pub(super) long_lease_seconds: Option<Spanned<u32>>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct LicenseSection {
    pub(super) url: Option<Spanned<String>>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct OutsideSection {
    pub(super) allow: Vec<Spanned<String>>,
    pub(super) ca: Option<PathBuf>,
    pub(super) webhook_key: Option<Spanned<String>>,
    pub(super) feed_keys: BTreeMap<String, Spanned<toml::Value>>,
}

/// The leader's are in force: the same on every host is best.
#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct LogSection {
    pub(super) chapter_entries: Option<Spanned<u64>>,
    pub(super) chapter_bytes: Option<Spanned<u64>>,
    pub(super) keep_entries: Option<Spanned<u64>>,
    pub(super) keep_bytes: Option<Spanned<u64>>,
    pub(super) retention_seconds: Option<Spanned<u64>>,
    pub(super) retention_every_seconds: Option<Spanned<u64>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SyslogSection {
    pub(super) server: Spanned<String>,
    pub(super) ca: PathBuf,
    pub(super) certificate: Option<Spanned<PathBuf>>,
    pub(super) key: Option<Spanned<PathBuf>>,
    pub(super) format: Option<Spanned<String>>,
    pub(super) automatic: Option<bool>,
}

impl PortText {
    /// `None`: it is neither.
    pub fn range(&self) -> Option<PortRange> {
        let number = |text: &str| text.trim().parse::<u16>().ok();
        let (first, last) = match self {
            Self::Number(port) => (*port, *port),
            Self::Range(text) => match text.split_once('-') {
                Some((first, last)) => (number(first)?, number(last)?),
                None => (number(text)?, number(text)?),
            },
        };
        (0 < first && first <= last).then_some(PortRange { first, last })
    }
}
