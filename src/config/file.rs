//! The configuration file as it is written: its sections and keys, before they are checked.
//!
//! The doc comments of the fields become docs/reference/configuration.md. A comment may end with
//! the key's default, which a test compares with the real one.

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
    /// The identity of this host. This section is required.
    pub(super) host: HostSection,
    /// How this host finds and trusts the other hosts. This section is required.
    pub(super) cluster: ClusterSection,
    /// The web console and the HTTP API. This section is required.
    pub(super) console: ConsoleSection,
    /// The traffic that this host inspects. A port is a number, or a range such as `"5080-5089"`. A
    /// list of ports replaces the default, so repeat the ports that you still need.
    #[serde(default)]
    pub(super) sensor: SensorSection,
    /// Where and how this host drops packets.
    #[serde(default)]
    pub(super) firewall: FirewallSection,
    /// The database that gives the country of an address.
    #[serde(default)]
    pub(super) geo: GeoSection,
    /// The source of licences. A cluster needs none.
    #[serde(default)]
    pub(super) license: LicenseSection,
    /// The servers that this host runs.
    #[serde(rename = "vps", default)]
    pub(super) server: ServerSection,
    /// The timing of alerts. Give every host the same values.
    #[serde(default)]
    pub(super) alerts: AlertsSection,
    /// Connections from this host to mail servers, webhooks, feeds and other outside servers.
    #[serde(default)]
    pub(super) outside: OutsideSection,
    /// The size of the cluster's log, and how long it keeps attack data. The leader's values are in
    /// force, so give every host the same.
    #[serde(default)]
    pub(super) log: LogSection,
    /// With this section, the host sends the whole cluster's audit log to a syslog server.
    pub(super) syslog: Option<SyslogSection>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct HostSection {
    /// The number of this host, from 1, as `cluster.hosts` lists it. No other host ever gets the
    /// same number.
    pub(super) id: Spanned<u64>,
    /// The data directory, which holds the log and the local tokens.
    pub(super) data: PathBuf,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ClusterSection {
    /// The identity of the cluster in 32 hexadecimal digits, the same on every host.
    pub(super) id: Spanned<String>,
    /// The address and port at which this host listens for the others, over TCP and UDP, such as
    /// `"0.0.0.0:7100"`. Without it, the host uses its address in `cluster.hosts`.
    pub(super) listen: Option<SocketAddr>,
    /// Which other addresses of the machine, eight at most, stand in while the host's own address
    /// does not work: `"off"`, `"private"` (RFC 1918 and RFC 4193) or `"all"`. A host at a loopback
    /// address uses none unless you set this key. Default: `"private"`.
    pub(super) further_addresses: Option<FurtherAddresses>,
    /// The certificate of the cluster's CA.
    pub(super) ca: PathBuf,
    /// The certificate of this host.
    pub(super) certificate: PathBuf,
    /// The private key of that certificate.
    pub(super) key: PathBuf,
    /// The private key of the CA. Only hosts with a vote need it. Default: `"ca.key"`.
    #[serde(default = "ca_key")]
    pub(super) ca_key: PathBuf,
    /// The hosts that had a vote before the first entry of the log. `cluster join` writes this key;
    /// never change it.
    #[serde(default)]
    pub(super) first_voters: Vec<u64>,
    /// The hosts that had no vote before the first entry of the log. `cluster join` writes this
    /// key; never change it.
    #[serde(default)]
    pub(super) first_learners: Vec<u64>,
    /// The 1 to 31 hosts with which the cluster began. Once the log has an address for a host, that
    /// address is tried first.
    pub(super) hosts: Spanned<Vec<PeerSection>>,
}

/// The default of `cluster.ca_key`: a file beside the configuration, where `cluster init` writes
/// it.
fn ca_key() -> PathBuf {
    PathBuf::from("ca.key")
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PeerSection {
    /// The number of the host, from 1.
    pub(super) id: Spanned<u64>,
    /// The name of the host: 1 to 31 lower-case letters, digits and hyphens.
    pub(super) name: Spanned<String>,
    /// The address and port at which the other hosts reach it.
    pub(super) address: SocketAddr,
    /// Further addresses of the host, such as `["203.0.113.2"]`. They are never blocked.
    #[serde(default)]
    pub(super) own_addresses: Vec<IpAddr>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ConsoleSection {
    /// The address and port of the console and the API.
    pub(super) listen: Spanned<SocketAddr>,
    /// A file with the certificate that the console shows in place of the host's own, such as one
    /// from a public CA. It needs `console.key`.
    pub(super) certificate: Option<PathBuf>,
    /// A file with the private key of that certificate.
    pub(super) key: Option<PathBuf>,
    /// Whether the console uses plain HTTP. This is allowed only at a loopback address.
    /// Default: `false`.
    #[serde(default)]
    pub(super) plain: bool,
    /// Networks that may read `GET /api/v1/feed.txt`, and nothing else, without signing in.
    /// Default: `[]`.
    #[serde(default)]
    pub(super) subscribers: Vec<Spanned<String>>,
    /// Further names under which the console and the API answer, such as `["console.example.net"]`.
    /// Default: `[]`.
    #[serde(default)]
    pub(super) names: Vec<Spanned<String>>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct SensorSection {
    /// The interfaces on which the host captures, such as `["eth0"]`. Without this key and
    /// `sensor.playback`, the host has no sensor. Default: `[]`.
    #[serde(default)]
    pub(super) devices: Vec<Spanned<String>>,
    /// A capture file or a FIFO to read in place of the interfaces.
    pub(super) playback: Option<Spanned<PathBuf>>,
    /// The address and port at which the host receives SIP messages that telephone systems mirror
    /// over HEP version 3 and UDP, such as `"127.0.0.1:9060"`.
    pub(super) hep: Option<Spanned<SocketAddr>>,
    /// The key that each HEP packet must carry: 12 to 64 letters, digits and signs. It is required
    /// unless `sensor.hep` is a loopback address.
    pub(super) hep_key: Option<Spanned<String>>,
    /// Networks in which no address is in use. Any packet to them counts as an attack.
    /// Default: `[]`.
    #[serde(default)]
    pub(super) decoys: Vec<Spanned<String>>,
    /// Up to 64 user names that no phone has, such as `["9999"]`. Any request for one counts as an
    /// attack. Default: `[]`.
    #[serde(default)]
    pub(super) canary_users: Vec<Spanned<String>>,
    /// Ports with SIP over TCP only, in addition to the cluster's setting `sip_ports`.
    /// Default: `[]`.
    pub(super) tcp_ports: Option<Vec<Spanned<PortText>>>,
    /// Ports with SIP over WebSocket. Default: `[80, 5066, 8080, 8088]`.
    pub(super) websocket_ports: Option<Vec<Spanned<PortText>>>,
    /// Ports with SIP over TLS. Default: `[5061]`.
    pub(super) tls_ports: Option<Vec<Spanned<PortText>>>,
    /// The telephone systems behind this host, such as `["203.0.113.10:5060", "203.0.113.0/24"]`.
    /// They never count as attackers, and `palisade selftest` tests them. A system without a port
    /// is tested at the cluster's first SIP port. Default: `[]`.
    #[serde(default)]
    pub(super) protects: Vec<Spanned<String>>,
    /// Whether the host tests its protection five minutes after each start, and once a day.
    /// Default: `true`.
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
    /// The interfaces on whose ingress packets are dropped, such as `["vmbr0"]`. A bridge includes
    /// its ports, and a bridge without an uplink also includes the interfaces that route to it.
    /// With an empty list, the host drops on every interface if a bridge leads out of the machine
    /// or is in `sensor.devices`, and otherwise drops incoming packets before connection tracking.
    /// Default: `[]`.
    pub(super) devices: Vec<Spanned<String>>,
    /// The name of Palisade's own nftables table. Several hosts on one machine need one each.
    /// Default: `"palisade"`.
    pub(super) table: Spanned<String>,
    /// With `false`, the host only watches, and never changes the kernel's firewall.
    /// Default: `true`.
    pub(super) enabled: bool,
    /// With `"auto"`, an XDP program on each of `firewall.devices` drops blocked sources before
    /// nftables does. With `"off"`, only nftables drops them. Default: `"auto"`.
    pub(super) fast_path: Spanned<String>,
    /// What happens to blocks when Palisade is stopped. With `"keep"`, they stay in the kernel
    /// until they expire. With `"open"`, the host drops nothing. Default: `"keep"`.
    pub(super) on_stop: Spanned<String>,
    /// Networks and host names that this host never drops and never charges with an attack, such as
    /// `["192.0.2.0/24", "trunk.example.net"]`. Other hosts still drop them, so use
    /// `palisade allow` for the whole cluster. Up to 64 items may be names, each with a dot. The
    /// host resolves them every minute, uses up to 32 addresses of each, and keeps the last good
    /// answer for a day. Default: `[]`.
    pub(super) never_block: Vec<Spanned<String>>,
}

impl Default for FirewallSection {
    fn default() -> Self {
        let [table, fast_path, on_stop] =
            ["palisade", "auto", "keep"].map(|text| Spanned::new(0..0, text.to_owned()));
        Self {
            devices: Vec::new(),
            table,
            enabled: true,
            fast_path,
            on_stop,
            never_block: Vec::new(),
        }
    }
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct GeoSection {
    /// A country database in MaxMind's format, which this host uses until the cluster chooses one.
    /// Without this key, the host reads `../share/palisade/countries.mmdb`, relative to the
    /// program.
    pub(super) database: Option<PathBuf>,
    /// The URL from which `palisade geo update` fetches a newer database. `{month}` stands for the
    /// year and month, and `""` switches downloads off.
    /// Default: `"https://download.db-ip.com/free/dbip-country-lite-{month}.mmdb.gz"`.
    pub(super) url: Option<Spanned<String>>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct AlertsSection {
    /// How long a problem that is usual during set-up, such as a missing country database, must
    /// last before its alert is mailed. Default: `300`.
    pub(super) patience_seconds: Option<u32>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct ServerSection {
    /// The folder of the engine service, which also holds the pools that are files. The host's user
    /// must not own a folder above it. Without this key, it is `/var/lib/palisade-engines` for a
    /// data directory below `/var/lib/palisade`, and otherwise the data directory with `-engines`
    /// after its name.
    pub(super) engines: Option<PathBuf>,
    /// How long this host's replicated servers stay on a network without a single gateway after the
    /// host has lost quorum, from 10 to 3600. A takeover from a silent host waits that long. With
    /// `0`, the servers stay on the network, none fails over, and such a takeover must be forced.
    /// Default: `15`.
    pub(super) lease_seconds: Option<Spanned<u32>>,
    /// How long this host's replicated servers stay on the network after Palisade was stopped in an
    /// orderly way, up to 86400. A takeover from the stopped host waits until then. With `0`, they
    /// keep only the usual lease. Default: `3600`.
    pub(super) long_lease_seconds: Option<Spanned<u32>>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct LicenseSection {
    /// The licence server that `palisade update-license` asks: the URL of a folder with files named
    /// `KEY.license`, or a URL in which `{key}` stands for the licence's key.
    pub(super) url: Option<Spanned<String>>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct OutsideSection {
    /// Your own networks from which this host may fetch files, and to which it may send mail and
    /// webhooks, also without TLS. Public servers need no entry, but must use TLS. Default: `[]`.
    pub(super) allow: Vec<Spanned<String>>,
    /// A file with the certificates (PEM) to trust for these connections in place of the system's:
    /// those of CAs, or a server's self-signed one.
    pub(super) ca: Option<PathBuf>,
    /// The key that signs the webhook's messages: 12 to 64 letters, digits and signs, the same on
    /// every host.
    pub(super) webhook_key: Option<Spanned<String>>,
    /// The text that replaces `{key}` in the URL of a feed, by the name of the feed's server, such
    /// as `{ "apiban.org" = "0a1b2c3d" }`. Give every host the same. Default: `{}`.
    pub(super) feed_keys: BTreeMap<String, Spanned<toml::Value>>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct LogSection {
    /// The number of entries, at least 64, after which a chapter of the log is sealed.
    /// Default: `16384`.
    pub(super) chapter_entries: Option<Spanned<u64>>,
    /// The number of bytes after which a chapter is sealed. Default: `33554432`.
    pub(super) chapter_bytes: Option<Spanned<u64>>,
    /// The number of entries that stay in the log after they are sealed, for hosts that lag behind.
    /// Default: `100000`.
    pub(super) keep_entries: Option<Spanned<u64>>,
    /// The same limit in bytes. The smaller of the two applies. Default: `268435456`.
    pub(super) keep_bytes: Option<Spanned<u64>>,
    /// How long attack data is kept. A value below 180 counts as 180. Default: `7776000`.
    pub(super) retention_seconds: Option<Spanned<u64>>,
    /// How often expired attack data is erased, counted from midnight UTC. Default: `86400`.
    pub(super) retention_every_seconds: Option<Spanned<u64>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SyslogSection {
    /// The name or address of the server, with its port unless that is 6514. The server must speak
    /// TLS, and its certificate must have this name or address. This key is required.
    pub(super) server: Spanned<String>,
    /// A file with the CAs (PEM) that may have signed the server's certificate. This key is
    /// required.
    pub(super) ca: PathBuf,
    /// A file with this host's certificate (PEM), for a server that asks for one.
    pub(super) certificate: Option<Spanned<PathBuf>>,
    /// A file with the private key of that certificate.
    pub(super) key: Option<Spanned<PathBuf>>,
    /// The format of the records: `"jsonl"`, `"csv"`, `"cef"` or `"ocsf"`. Default: `"jsonl"`.
    pub(super) format: Option<Spanned<String>>,
    /// Whether the host also sends what the cluster did by itself, such as blocks of attackers.
    /// Default: `true`.
    pub(super) automatic: Option<bool>,
}

impl PortText {
    /// Parses the text; `None` if it is neither a valid port nor a valid range.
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
