//! Checks a configuration file. Errors name the line and the key.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::ops::{Range, RangeInclusive};
use std::path::{Path, PathBuf};
use std::time::Duration;

use actuators::fetch::{self, Outside};
use actuators::firewall::UseFastPath;
use actuators::geo::GeoConfig;
use api_types::AuditFormat;
use ipnet::IpNet;
use log_format::event::{PortRange, Text};
use log_format::ids::{ClusterId, HostId};
use log_format::wal::ConfState;
use node::ChapterSettings;
use projections::cluster::MAX_MEMBERS;
use projections::cluster::chapters::ChapterLimits;
use rustls_pki_types::ServerName;
use toml::Spanned;
use toml::de::DeTable;

use super::file::{
    ConsoleSection, File, FirewallSection, GeoSection, LogSection, PeerSection, PortText,
    SensorSection, SyslogSection,
};
use super::{
    ClusterConfig, Config, ConfigError, ConsoleConfig, ConsoleSecurity, FirewallConfig,
    FurtherAddresses, HepConfig, HostConfig, MAX_NAME_LENGTH, NetworkHints, OnStop, SelfTestConfig,
    SensorConfig, SharedKey, SyslogConfig, is_device, is_name,
};
use crate::never_block;

/// The minimum number of entries in a chapter of the log. The chapter's own bookkeeping needs
/// entries too: its cut, its seal, a signature by each host, a roll-up and an erasure.
const MIN_CHAPTER_ENTRIES: u64 = 64;
/// The maximum number of canary users. Attackers try the same few hundred names.
const MAX_CANARIES: usize = 64;
/// The allowed lengths of a shared key. Shorter keys can be guessed, and longer ones are not
/// needed.
const KEY_LENGTHS: RangeInclusive<usize> = 12..=64;
/// The port of syslog over TLS (RFC 5425).
const SYSLOG_PORT: u16 = 6_514;

/// Reads and validates a configuration file. Paths in it are relative to the file.
pub fn load(path: &Path) -> Result<Config, ConfigError> {
    let text = crate::text_file::read_toml(path).map_err(|source| {
        let path = path.to_owned();
        let kind = source.kind();
        if kind == std::io::ErrorKind::InvalidData {
            ConfigError::Encoding { path, source }
        } else if kind == std::io::ErrorKind::PermissionDenied {
            ConfigError::Denied { path, source }
        } else {
            ConfigError::Read { path, source }
        }
    })?;
    parse(path, &text)
}

/// Reads the engine service's folder from a configuration file, even if other lines have mistakes.
pub fn engines_folder(path: &Path) -> Result<PathBuf, ConfigError> {
    load(path).map(|config| config.engines).or_else(|error| {
        let text = crate::text_file::read_toml(path).unwrap_or_default();
        let document = DeTable::parse_recoverable(&text).0;
        let context = Context { path, text: &text };
        let folder = |section, key| {
            let value = document
                .get_ref()
                .get(section)?
                .get_ref()
                .get(key)?
                .get_ref();
            Some(context.resolve(Path::new(value.as_str()?)))
        };
        let default_folder = || {
            Some(
                engines::Client::for_data_folder(&folder("host", "data")?)
                    .directory()
                    .to_owned(),
            )
        };
        folder("vps", "engines")
            .or_else(default_folder)
            .ok_or(error)
    })
}

/// Validates the text of a configuration file. `path` names the file in errors, and relative paths
/// are resolved against its folder.
pub fn parse(path: &Path, text: &str) -> Result<Config, ConfigError> {
    let context = Context { path, text };
    let file: File = toml::from_str(text).map_err(|error| {
        let at = error.span().unwrap_or_default();
        let key = DeTable::parse(text)
            .ok()
            .and_then(|document| key_at(document.get_ref(), &at));
        let key = key.map(|key| format!("{key}: ")).unwrap_or_default();
        let path = path.to_owned();
        let reason = format!("{key}{}", error.message());
        ConfigError::Syntax {
            path,
            line: line_of(text, at),
            reason,
        }
    })?;
    let host = HostId::new(*file.host.id.get_ref());
    let cluster = context.cluster(host, &file)?;
    let name = cluster
        .hosts
        .get(&host)
        .map(|config| config.name.clone())
        .unwrap_or_default();
    Ok(Config {
        file: path.to_owned(),
        host,
        name,
        data: context.resolve(&file.host.data),
        cluster,
        console: context.console(&file.console)?,
        sensor: context.sensor(&file.sensor)?,
        hep: context.hep(&file.sensor)?,
        network_hints: context.network_hints(&file.sensor)?,
        firewall: context.firewall(&file.firewall)?,
        geo: context.geo(&file.geo)?,
        engines: file.server.engines.as_ref().map_or_else(
            || {
                engines::Client::for_data_folder(&context.resolve(&file.host.data))
                    .directory()
                    .to_owned()
            },
            |folder| context.resolve(folder),
        ),
        lease_seconds: context.lease(file.server.lease_seconds.as_ref())?,
        long_lease_seconds: context.long_lease(file.server.long_lease_seconds.as_ref())?,
        alert_delay: Duration::from_secs(file.alerts.patience_seconds.unwrap_or(300).into()),
        license_url: file
            .license
            .url
            .as_ref()
            .map(|url| context.license_url(url))
            .transpose()?,
        outside: Outside {
            allow: context.networks("outside.allow", &file.outside.allow)?,
            ca: file.outside.ca.as_ref().map(|path| context.resolve(path)),
        },
        webhook_key: file
            .outside
            .webhook_key
            .as_ref()
            .map(|key| context.shared_key("outside.webhook_key", key))
            .transpose()?,
        feed_keys: context.feed_keys(&file.outside.feed_keys)?,
        log: context.log(&file.log)?,
        selftest: context.selftest(&file.sensor)?,
        syslog: file
            .syslog
            .as_ref()
            .map(|section| context.syslog(section))
            .transpose()?,
    })
}

/// The file that is being validated. Each method named after a section or key validates that one.
struct Context<'a> {
    path: &'a Path,
    text: &'a str,
}

impl Context<'_> {
    fn value_error(&self, key: &'static str, span: Range<usize>, reason: String) -> ConfigError {
        let line = line_of(self.text, span);
        ConfigError::Value {
            path: self.path.to_owned(),
            line,
            key,
            reason,
        }
    }

    fn resolve(&self, path: &Path) -> PathBuf {
        self.path.parent().unwrap_or(Path::new("")).join(path)
    }

    fn log(&self, section: &LogSection) -> Result<ChapterSettings, ConfigError> {
        let ChapterSettings {
            limits,
            keep_entries,
            keep_bytes,
            retention,
            retention_every,
        } = ChapterSettings::default();
        let seconds = |key, value, default: Duration| {
            self.positive_or_default(key, value, default.as_secs())
                .map(Duration::from_secs)
        };
        Ok(ChapterSettings {
            limits: ChapterLimits {
                entries: self.chapter_entries(&section.chapter_entries, limits.entries)?,
                bytes: self.positive_or_default(
                    "log.chapter_bytes",
                    &section.chapter_bytes,
                    limits.bytes,
                )?,
            },
            keep_entries: self.positive_or_default(
                "log.keep_entries",
                &section.keep_entries,
                keep_entries,
            )?,
            keep_bytes: self.positive_or_default(
                "log.keep_bytes",
                &section.keep_bytes,
                keep_bytes,
            )?,
            retention: seconds(
                "log.retention_seconds",
                &section.retention_seconds,
                retention,
            )?,
            retention_every: seconds(
                "log.retention_every_seconds",
                &section.retention_every_seconds,
                retention_every,
            )?,
        })
    }

    fn syslog(&self, section: &SyslogSection) -> Result<SyslogConfig, ConfigError> {
        let text = section.server.get_ref();
        let name = |name: &str| ServerName::try_from(name.trim_matches(['[', ']']).to_owned()).ok();
        let with_port = || {
            let (server, port) = text.rsplit_once(':')?;
            name(server).zip(port.parse().ok().filter(|port| *port != 0))
        };
        let (server, port) = name(text)
            .zip(Some(SYSLOG_PORT))
            .or_else(with_port)
            .ok_or_else(|| {
                let reason =
                    format!("{text:?} is not a server; write it like \"logs.example.net:6514\"");
                self.value_error("syslog.server", section.server.span(), reason)
            })?;
        let identity = match (&section.certificate, &section.key) {
            (Some(certificate), Some(key)) => Some((
                self.resolve(certificate.get_ref()),
                self.resolve(key.get_ref()),
            )),
            (None, None) => None,
            (Some(lone_value), None) | (None, Some(lone_value)) => {
                let reason = "give both certificate and key, or neither".to_owned();
                return Err(self.value_error("syslog.certificate", lone_value.span(), reason));
            }
        };
        let format = section
            .format
            .as_ref()
            .map_or(Ok(AuditFormat::Jsonl), |name| {
                AuditFormat::from_name(name.get_ref()).ok_or_else(|| {
                    let reason = format!(
                        "{:?} is not a format; use jsonl, csv, cef or ocsf",
                        name.get_ref()
                    );
                    self.value_error("syslog.format", name.span(), reason)
                })
            })?;
        let ca = self.resolve(&section.ca);
        let has_automatic = section.automatic.unwrap_or(true);
        Ok(SyslogConfig {
            server,
            port,
            ca,
            identity,
            format,
            has_automatic,
        })
    }

    fn chapter_entries(
        &self,
        value: &Option<Spanned<u64>>,
        default: u64,
    ) -> Result<u64, ConfigError> {
        match value {
            Some(value) if *value.get_ref() < MIN_CHAPTER_ENTRIES => {
                let reason = format!(
                    "is less than {MIN_CHAPTER_ENTRIES}, and each chapter takes entries itself"
                );
                Err(self.value_error("log.chapter_entries", value.span(), reason))
            }
            value => Ok(value.as_ref().map_or(default, |value| *value.get_ref())),
        }
    }

    fn positive_or_default(
        &self,
        key: &'static str,
        value: &Option<Spanned<u64>>,
        default: u64,
    ) -> Result<u64, ConfigError> {
        match value {
            None => Ok(default),
            Some(value) if *value.get_ref() == 0 => {
                let reason = "is 0; give at least 1, or leave it out for the default".to_owned();
                Err(self.value_error(key, value.span(), reason))
            }
            Some(value) => Ok(*value.get_ref()),
        }
    }

    fn cluster(&self, host: HostId, file: &File) -> Result<ClusterConfig, ConfigError> {
        let section = &file.cluster;
        let id = ClusterId::parse(section.id.get_ref()).ok_or_else(|| {
            let reason = "is not 32 hexadecimal digits; take it from another host's configuration"
                .to_owned();
            self.value_error("cluster.id", section.id.span(), reason)
        })?;
        let hosts = self.hosts(&section.hosts)?;
        let Some(this_host) = hosts.get(&host) else {
            let reason = format!("{host} is not among cluster.hosts; add it there or correct it");
            return Err(self.value_error("host.id", file.host.id.span(), reason));
        };
        Ok(ClusterConfig {
            id,
            listen: section.listen.unwrap_or(this_host.address),
            further_addresses: section
                .further_addresses
                .unwrap_or(FurtherAddresses::default_for(this_host.address.ip())),
            ca: self.resolve(&section.ca),
            certificate: self.resolve(&section.certificate),
            key: self.resolve(&section.key),
            ca_key: self.resolve(&section.ca_key),
            first_members: (!section.first_voters.is_empty()).then(|| {
                let hosts = |ids: &[u64]| ids.iter().copied().map(HostId::new).collect::<Vec<_>>();
                ConfState::new(hosts(&section.first_voters), hosts(&section.first_learners))
            }),
            hosts,
        })
    }

    fn hosts(
        &self,
        section: &Spanned<Vec<PeerSection>>,
    ) -> Result<BTreeMap<HostId, HostConfig>, ConfigError> {
        let peers = section.get_ref();
        if peers.is_empty() || peers.len() > MAX_MEMBERS {
            let reason = format!(
                "names {} hosts; a cluster has 1 to {MAX_MEMBERS}",
                peers.len()
            );
            return Err(self.value_error("cluster.hosts", section.span(), reason));
        }
        let mut hosts = BTreeMap::new();
        let mut names = BTreeSet::new();
        for peer in peers {
            let id = *peer.id.get_ref();
            if id == 0 {
                let reason = "is 0, which stands for no host; number hosts from 1".to_owned();
                return Err(self.value_error("cluster.hosts.id", peer.id.span(), reason));
            }
            let name = peer.name.get_ref();
            if !is_name(name) || !names.insert(name.clone()) {
                let reason = format!(
                    "{name:?} is taken or is not 1 to {MAX_NAME_LENGTH} small letters, digits and hyphens, a letter or digit first"
                );
                return Err(self.value_error("cluster.hosts.name", peer.name.span(), reason));
            }
            let own_addresses = peer.own_addresses.clone();
            let host = HostConfig {
                name: name.clone(),
                address: peer.address,
                own_addresses,
            };
            if hosts.insert(HostId::new(id), host).is_some() {
                let reason =
                    format!("{id} is given twice; every host has its own number, for ever");
                return Err(self.value_error("cluster.hosts.id", peer.id.span(), reason));
            }
        }
        Ok(hosts)
    }

    fn console(&self, section: &ConsoleSection) -> Result<ConsoleConfig, ConfigError> {
        let listen = *section.listen.get_ref();
        let refuse = |reason: &str| {
            self.value_error("console.listen", section.listen.span(), reason.to_owned())
        };
        let security = match (&section.certificate, &section.key, section.plain) {
            (None, None, false) => ConsoleSecurity::HostCertificate,
            (Some(certificate), Some(key), false) => ConsoleSecurity::Files {
                certificate: self.resolve(certificate),
                key: self.resolve(key),
            },
            (None, None, true) if listen.ip().is_loopback() => ConsoleSecurity::PlainOnLoopback,
            (None, None, true) => {
                return Err(refuse(
                    "only a loopback address may go without TLS; remove console.plain",
                ));
            }
            (Some(_), Some(_), true) => {
                return Err(refuse(
                    "has both a certificate and console.plain; remove one",
                ));
            }
            (Some(_), None, _) | (None, Some(_), _) => {
                return Err(refuse("needs console.certificate and console.key together"));
            }
        };
        let subscribers = self.networks("console.subscribers", &section.subscribers)?;
        if let Some(invalid_name) = section
            .names
            .iter()
            .find(|name| ServerName::try_from(name.get_ref().as_str()).is_err())
        {
            let reason = format!(
                "{:?} is not a name such as \"console.example.net\"",
                invalid_name.get_ref()
            );
            return Err(self.value_error("console.names", invalid_name.span(), reason));
        }
        let names = section
            .names
            .iter()
            .map(|name| name.get_ref().clone())
            .collect();
        Ok(ConsoleConfig {
            listen,
            security,
            subscribers,
            names,
        })
    }

    fn sensor(&self, section: &SensorSection) -> Result<SensorConfig, ConfigError> {
        let devices = self.devices("sensor.devices", &section.devices)?;
        match (&section.playback, devices.is_empty()) {
            (None, true) => Ok(SensorConfig::Off),
            (None, false) => Ok(SensorConfig::Devices(devices)),
            (Some(path), true) => Ok(SensorConfig::Playback(self.resolve(path.get_ref()))),
            (Some(path), false) => {
                let reason = "cannot stand beside sensor.devices; remove one".to_owned();
                Err(self.value_error("sensor.playback", path.span(), reason))
            }
        }
    }

    fn hep(&self, section: &SensorSection) -> Result<Option<HepConfig>, ConfigError> {
        let refuse = |key, span, reason: &str| Err(self.value_error(key, span, reason.to_owned()));
        let Some(listen) = &section.hep else {
            return match &section.hep_key {
                None => Ok(None),
                Some(key) => refuse(
                    "sensor.hep_key",
                    key.span(),
                    "does nothing without sensor.hep; add that or remove it",
                ),
            };
        };
        let address = *listen.get_ref();
        if address.port() == 0 {
            return refuse(
                "sensor.hep",
                listen.span(),
                "has port 0; give the port that reports are sent to",
            );
        }
        let Some(key) = &section.hep_key else {
            if !address.ip().is_loopback() {
                let reason =
                    "is no loopback address, so anybody could report anything; add sensor.hep_key";
                return refuse("sensor.hep", listen.span(), reason);
            }
            return Ok(Some(HepConfig {
                listen: address,
                key: None,
            }));
        };
        Ok(Some(HepConfig {
            listen: address,
            key: Some(self.shared_key("sensor.hep_key", key)?),
        }))
    }

    fn shared_key(
        &self,
        name: &'static str,
        key: &Spanned<String>,
    ) -> Result<SharedKey, ConfigError> {
        let text = key.get_ref();
        if KEY_LENGTHS.contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Ok(SharedKey(text.clone()));
        }
        let shortest = KEY_LENGTHS.start();
        let longest = KEY_LENGTHS.end();
        let reason = format!("is not {shortest} to {longest} letters, digits and signs");
        Err(self.value_error(name, key.span(), reason))
    }

    /// Validates the keys of feeds. Errors name only the line, since a user may have put the secret
    /// on either side of the `=`.
    fn feed_keys(
        &self,
        keys: &BTreeMap<String, Spanned<toml::Value>>,
    ) -> Result<BTreeMap<String, SharedKey>, ConfigError> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        let read = |(server, key): (&String, &Spanned<toml::Value>)| {
            let name =
                projections::lists::feeds::provider::server_name(&format!("https://{server}/"))
                    .filter(|name| name.eq_ignore_ascii_case(server.trim_matches(['[', ']'])))
                    .filter(|name| name.contains(['.', ':']) || name == "localhost");
            let text = key
                .get_ref()
                .as_str()
                .filter(|text| !text.is_empty() && text.bytes().all(is_plain));
            let form = "needs a server's name in quotes and a key of letters, digits and -._~, such as \
                { \"apiban.org\" = \"0a1b2c3d\" }";
            let refuse = || self.value_error("outside.feed_keys", key.span(), form.to_owned());
            name.zip(text.map(|text| SharedKey(text.to_owned())))
                .ok_or_else(refuse)
        };
        keys.iter().map(read).collect()
    }

    fn network_hints(&self, section: &SensorSection) -> Result<NetworkHints, ConfigError> {
        if let Some(extra) = section.canary_users.get(MAX_CANARIES) {
            let reason = format!("is one too many; {MAX_CANARIES} are enough to be found");
            return Err(self.value_error("sensor.canary_users", extra.span(), reason));
        }
        for user in &section.canary_users {
            if !(1..=Text::MAX_LENGTH).contains(&user.get_ref().len()) {
                let reason = format!("is not 1 to {} bytes long", Text::MAX_LENGTH);
                return Err(self.value_error("sensor.canary_users", user.span(), reason));
            }
        }
        Ok(NetworkHints {
            decoys: self.networks("sensor.decoys", &section.decoys)?,
            canary_users: section
                .canary_users
                .iter()
                .map(|user| user.get_ref().clone())
                .collect(),
            tcp_ports: self.ports("sensor.tcp_ports", section.tcp_ports.as_deref())?,
            websocket_ports: self
                .ports("sensor.websocket_ports", section.websocket_ports.as_deref())?,
            tls_ports: self.ports("sensor.tls_ports", section.tls_ports.as_deref())?,
        })
    }

    fn ports(
        &self,
        key: &'static str,
        ports: Option<&[Spanned<PortText>]>,
    ) -> Result<Option<Vec<PortRange>>, ConfigError> {
        let read = |port: &Spanned<PortText>| {
            port.get_ref().range().ok_or_else(|| {
                self.value_error(
                    key,
                    port.span(),
                    "is no port; write 5060 or \"5060-5089\"".to_owned(),
                )
            })
        };
        ports
            .map(|ports| ports.iter().map(read).collect())
            .transpose()
    }

    fn selftest(&self, section: &SensorSection) -> Result<SelfTestConfig, ConfigError> {
        const KEY: &str = "sensor.protects";
        if let Some(extra) = section.protects.get(never_block::MAX_NETWORKS) {
            return Err(self.value_error(
                KEY,
                extra.span(),
                "is one too many; join networks".to_owned(),
            ));
        }
        let mut config = SelfTestConfig {
            is_daily: section.selftest != Some(false),
            ..Default::default()
        };
        for entry in &section.protects {
            let text = entry.get_ref();
            if let Ok(system) = text.parse::<SocketAddr>() {
                config.systems.insert((system.ip(), Some(system.port())));
            } else if let Ok(address) = text.parse() {
                config.systems.insert((address, None));
            } else if let Ok(network) = never_block::parse_network(text) {
                config.networks.insert(network);
            } else {
                let reason = format!(
                    "{text:?} is not an address or network; write \"203.0.113.10:5060\" or \"203.0.113.0/24\""
                );
                return Err(self.value_error(KEY, entry.span(), reason));
            }
        }
        Ok(config)
    }

    fn firewall(&self, section: &FirewallSection) -> Result<FirewallConfig, ConfigError> {
        let table = section.table.get_ref();
        if !is_name(table) {
            let reason = format!(
                "{table:?} is not 1 to {MAX_NAME_LENGTH} small letters, digits and hyphens"
            );
            return Err(self.value_error("firewall.table", section.table.span(), reason));
        }
        let fast_path = match section.fast_path.get_ref().as_str() {
            "auto" => UseFastPath::Auto,
            "off" => UseFastPath::Off,
            other => {
                let reason = format!("{other:?} is neither \"auto\" nor \"off\"");
                return Err(self.value_error(
                    "firewall.fast_path",
                    section.fast_path.span(),
                    reason,
                ));
            }
        };
        let devices = self.devices("firewall.devices", &section.devices)?;
        let (never_block, never_block_names) =
            self.networks_and_names("firewall.never_block", &section.never_block)?;
        let table = table.clone();
        let enabled = section.enabled;
        let on_stop = match section.on_stop.get_ref().as_str() {
            "keep" => OnStop::Keep,
            "open" => OnStop::Open,
            other => {
                let reason = format!("{other:?} is neither \"keep\" nor \"open\"");
                return Err(self.value_error("firewall.on_stop", section.on_stop.span(), reason));
            }
        };
        Ok(FirewallConfig {
            devices,
            table,
            enabled,
            fast_path,
            on_stop,
            never_block,
            never_block_names,
        })
    }

    fn geo(&self, section: &GeoSection) -> Result<GeoConfig, ConfigError> {
        let standard = GeoConfig::default();
        let url = match &section.url {
            None => standard.url,
            Some(url) if url.get_ref().is_empty() || fetch::is_url(url.get_ref()) => {
                url.get_ref().clone()
            }
            Some(url) => {
                let reason =
                    "is no URL like https://example.net/countries-{month}.mmdb.gz".to_owned();
                return Err(self.value_error("geo.url", url.span(), reason));
            }
        };
        Ok(GeoConfig {
            database: section.database.as_ref().map(|path| self.resolve(path)),
            url,
        })
    }

    /// Validates the lease, which must outlast an election and a restart of the host.
    fn lease(&self, seconds: Option<&Spanned<u32>>) -> Result<u32, ConfigError> {
        let Some(seconds) = seconds else {
            return Ok(15);
        };
        if matches!(seconds.get_ref(), 0 | 10..=3_600) {
            return Ok(*seconds.get_ref());
        }
        Err(self.value_error(
            "vps.lease_seconds",
            seconds.span(),
            format!(
                "{seconds} is neither 0 nor between 10 and 3600",
                seconds = seconds.get_ref()
            ),
        ))
    }

    fn long_lease(&self, seconds: Option<&Spanned<u32>>) -> Result<u32, ConfigError> {
        match seconds {
            Some(seconds) if *seconds.get_ref() > 86_400 => {
                let detail = format!("{} is more than a day; use 0 to 86400", seconds.get_ref());
                Err(self.value_error("vps.long_lease_seconds", seconds.span(), detail))
            }
            _ => Ok(seconds.map_or(3_600, |seconds| *seconds.get_ref())),
        }
    }

    fn license_url(&self, url: &Spanned<String>) -> Result<String, ConfigError> {
        if fetch::is_url(url.get_ref()) {
            return Ok(url.get_ref().clone());
        }
        // The URL may hold a password, so the error names only its line.
        Err(self.value_error(
            "license.url",
            url.span(),
            "is no URL like https://example.net/licenses".to_owned(),
        ))
    }

    fn networks(
        &self,
        key: &'static str,
        texts: &[Spanned<String>],
    ) -> Result<BTreeSet<IpNet>, ConfigError> {
        if let Some(extra) = texts.get(never_block::MAX_NETWORKS) {
            return Err(self.value_error(
                key,
                extra.span(),
                "is one too many; join networks".to_owned(),
            ));
        }
        let read = |text: &Spanned<String>| {
            never_block::parse_network(text.get_ref())
                .map_err(|reason| self.value_error(key, text.span(), reason))
        };
        texts.iter().map(read).collect()
    }

    fn networks_and_names(
        &self,
        key: &'static str,
        texts: &[Spanned<String>],
    ) -> Result<(BTreeSet<IpNet>, BTreeSet<String>), ConfigError> {
        let (names, networks): (Vec<_>, Vec<_>) = texts
            .iter()
            .cloned()
            .partition(|text| never_block::is_dns_name(text.get_ref()));
        if let Some(extra) = names.get(never_block::MAX_NAMES) {
            let reason = format!(
                "is one name too many; {} are asked for",
                never_block::MAX_NAMES
            );
            return Err(self.value_error(key, extra.span(), reason));
        }
        let names = names
            .into_iter()
            .map(|name| name.into_inner().to_ascii_lowercase())
            .collect();
        Ok((self.networks(key, &networks)?, names))
    }

    fn devices(
        &self,
        key: &'static str,
        names: &[Spanned<String>],
    ) -> Result<Vec<String>, ConfigError> {
        for name in names {
            if !is_device(name.get_ref()) {
                let reason = format!(
                    "{:?} is no device name; `ip link` lists them",
                    name.get_ref()
                );
                return Err(self.value_error(key, name.span(), reason));
            }
        }
        Ok(names.iter().map(|name| name.get_ref().clone()).collect())
    }
}

/// The dotted path of the key whose name or value covers the byte range `at`.
fn key_at(table: &DeTable<'_>, at: &Range<usize>) -> Option<String> {
    let covers = |span: Range<usize>| span.start <= at.start && at.end <= span.end;
    table.iter().find_map(|(name, value)| {
        let segment = name.get_ref();
        let inner = value.get_ref();
        let items = inner.as_array().into_iter().flat_map(|items| items.iter());
        let mut tables = items
            .map(|item| item.get_ref())
            .chain([inner])
            .filter_map(|value| value.as_table());
        match tables.find_map(|table| key_at(table, at)) {
            Some(key) => Some(format!("{segment}.{key}")),
            None => (covers(name.span()) || covers(value.span())).then(|| segment.to_string()),
        }
    })
}

fn line_of(text: &str, span: Range<usize>) -> usize {
    1 + text
        .bytes()
        .take(span.start)
        .filter(|byte| *byte == b'\n')
        .count()
}
