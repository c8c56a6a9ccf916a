//! Policy files: settings and limits to try with `palisade capture` and `palisade backtest`. Every
//! key is optional. The comments of the keys become a table of docs/reference/settings.md.

use std::fmt::Display;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cli::Failure;
use config::PortText;
use ipnet::IpNet;
use log_format::event::{PortRange, Rule, RuleMode, SettingChange, Text};
use log_format::time::Timestamp;
use projections::cluster::Settings;
use sensors::{Limit, Mode, Policy, Rate};
use serde::Deserialize;

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
struct PolicyFile {
    /// The preset that the other keys change: `"standard"` or `"sipprot-compat"`.
    preset: Option<Preset>,
    /// The ports with SIP over UDP and TCP. Only `capture` uses it.
    sip_ports: Option<Vec<PortText>>,
    /// The ports with SIP over TCP only. Only `capture` uses it.
    sip_tcp_ports: Option<Vec<PortText>>,
    /// The ports with SIP over WebSocket. Only `capture` uses it.
    websocket_ports: Option<Vec<PortText>>,
    /// The ports with SIP over TLS. Only `capture` uses it.
    tls_ports: Option<Vec<PortText>>,
    /// The same as the cluster's setting.
    bad_registrations_per_minute: Option<u32>,
    /// The same as the cluster's setting.
    blocked_user_agents: Option<Vec<String>>,
    /// The length of every block, as one number.
    block_seconds: Option<u64>,
    /// The same as the cluster's setting. Only `backtest` uses it.
    block_threshold: Option<u32>,
    /// The length of a soft block. Only `capture` uses it.
    soft_block_seconds: Option<u64>,
    /// Addresses that are never charged with an attack. Only `capture` uses it.
    never: Vec<IpAddr>,
    /// Networks whose attacks are reported and never blocked. Only `capture` uses it.
    allowed: Vec<IpNet>,
    /// Networks in which no address is in use. Only `capture` uses it.
    decoys: Vec<IpNet>,
    /// User names that no phone has. Only `capture` uses it.
    canary_users: Vec<String>,
    /// The networks of your own telephone systems. Only `capture` uses it.
    protected: Vec<IpNet>,
    /// A table with a mode for each rule that you name.
    rules: toml::Table,
    /// A table with the thresholds of the rules. Only `capture` uses it.
    limits: LimitsFile,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Preset {
    #[serde(alias = "default")]
    Standard,
    SipprotCompat,
}

#[derive(Deserialize, Clone, Copy, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
struct LimitFile {
    count: u32,
    seconds: u64,
}

#[derive(Deserialize, Clone, Copy, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
struct RateFile {
    per_minute: u32,
    burst: u32,
}

#[derive(Deserialize, Default, PartialEq, Eq)]
#[serde(deny_unknown_fields, default)]
struct LimitsFile {
    slow: Option<LimitFile>,
    very_slow: Option<LimitFile>,
    users: Option<LimitFile>,
    victims: Option<LimitFile>,
    victims_slow: Option<LimitFile>,
    prefixes: Option<LimitFile>,
    malformed: Option<LimitFile>,
    malformed_tcp: Option<LimitFile>,
    not_sip: Option<LimitFile>,
    points: Option<LimitFile>,
    tftp_phones: Option<LimitFile>,
    tftp_proven: Option<LimitFile>,
    account_sources: Option<LimitFile>,
    volume: Option<LimitFile>,
    tls_sessions: Option<LimitFile>,
    #[serde(rename = "strangers")]
    unknown_sources: Option<LimitFile>,
    flood: Option<LimitFile>,
    requests: Option<RateFile>,
    protected_requests: Option<RateFile>,
    tftp: Option<RateFile>,
    tftp_all: Option<RateFile>,
    dns: Option<RateFile>,
    dns_any: Option<RateFile>,
    account_tries: Option<u32>,
    protected_factor: Option<u32>,
}

/// A policy file as changes of a cluster's settings: keys that it leaves out keep their value.
pub(super) struct PolicyOverrides {
    file: PolicyFile,
    policy: Policy,
    path: PathBuf,
}

impl PolicyOverrides {
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        let text = read_text(path)?;
        let policy = parse(&text).map_err(|reason| policy_error(path, reason))?;
        let file = toml::from_str(&text).map_err(|error| policy_error(path, error))?;
        Ok(Self {
            file,
            policy,
            path: path.to_owned(),
        })
    }

    /// The settings with the changes of the file.
    pub(super) fn apply_to(&self, settings: &Settings, at: Timestamp) -> Result<Settings, Failure> {
        let preset = match self.file.preset {
            None => Vec::new(),
            Some(Preset::Standard) => projections::cluster::Preset::Standard.changes(settings),
            Some(Preset::SipprotCompat) => {
                projections::cluster::Preset::SipprotCompat.changes(settings)
            }
        };
        let PolicyFile {
            bad_registrations_per_minute,
            blocked_user_agents,
            block_seconds,
            ..
        } = &self.file;
        let named_rules = self
            .file
            .rules
            .keys()
            .filter_map(|name| Rule::from_name(name));
        let rules = named_rules.map(|rule| {
            let mode = match self.policy.modes.of(rule) {
                Mode::Off => RuleMode::Off,
                Mode::Observe => RuleMode::Observe,
                Mode::Enforce => RuleMode::Enforce,
            };
            SettingChange::RuleMode { rule, mode }
        });
        let changes = [
            bad_registrations_per_minute.map(SettingChange::BadRegistrationsPerMinute),
            blocked_user_agents
                .as_ref()
                .map(|agents| SettingChange::BlockedUserAgents(texts(agents))),
            block_seconds.map(|seconds| SettingChange::BlockSeconds(vec![seconds])),
            self.file.block_threshold.map(SettingChange::BlockThreshold),
        ];
        let changes = changes.into_iter().flatten().chain(rules).collect();
        let after = settings
            .with_changes(preset, at)
            .and_then(|settings| settings.with_changes(changes, at));
        after.map_err(|refusal| policy_error(&self.path, refusal))
    }

    /// Keys of the file that cannot be tested with the events of a log.
    pub(super) fn ignored_keys(&self) -> Vec<&'static str> {
        let file = &self.file;
        let given = [
            ("sip_ports", file.sip_ports.is_some()),
            ("sip_tcp_ports", file.sip_tcp_ports.is_some()),
            ("websocket_ports", file.websocket_ports.is_some()),
            ("tls_ports", file.tls_ports.is_some()),
            ("soft_block_seconds", file.soft_block_seconds.is_some()),
            ("never", !file.never.is_empty()),
            ("allowed", !file.allowed.is_empty()),
            ("decoys", !file.decoys.is_empty()),
            ("canary_users", !file.canary_users.is_empty()),
            ("protected", !file.protected.is_empty()),
            ("limits", file.limits != LimitsFile::default()),
        ];
        given
            .into_iter()
            .filter(|(_, is_given)| *is_given)
            .map(|(key, _)| key)
            .collect()
    }
}

/// Reads a policy file.
pub(super) fn read(path: &Path) -> Result<Policy, Failure> {
    parse(&read_text(path)?).map_err(|reason| policy_error(path, reason))
}

fn read_text(path: &Path) -> Result<String, Failure> {
    config::text_file::read_toml(path).map_err(|error| policy_error(path, error))
}

fn policy_error(path: &Path, reason: impl Display) -> Failure {
    Failure::Usage(format!("policy {}: {reason}", path.display()))
}

/// Reads the text of a policy file; an error names the key, the reason and what to write instead.
pub(super) fn parse(text: &str) -> Result<Policy, String> {
    let file: PolicyFile = toml::from_str(text).map_err(|error| error.to_string())?;
    let mut policy = match file.preset {
        Some(Preset::SipprotCompat) => Policy::sipprot_compat(),
        Some(Preset::Standard) | None => Policy::default(),
    };
    set_ports("sip_ports", file.sip_ports, &mut policy.sip_ports)?;
    set_ports(
        "sip_tcp_ports",
        file.sip_tcp_ports,
        &mut policy.sip_tcp_ports,
    )?;
    set_ports(
        "websocket_ports",
        file.websocket_ports,
        &mut policy.websocket_ports,
    )?;
    set_ports("tls_ports", file.tls_ports, &mut policy.tls_ports)?;
    if let Some(limit) = file.bad_registrations_per_minute {
        require_positive("bad_registrations_per_minute", limit)?;
        policy.bad_registrations_per_minute = limit;
    }
    if let Some(agents) = file.blocked_user_agents {
        policy.blocked_user_agents = texts(&agents);
    }
    policy.block_seconds = file.block_seconds.unwrap_or(policy.block_seconds);
    policy.soft_block_seconds = file.soft_block_seconds.unwrap_or(policy.soft_block_seconds);
    policy.never = file.never;
    policy.allowed = file.allowed;
    policy.decoys = file.decoys;
    policy.protected = file.protected;
    policy.canary_users = texts(&file.canary_users);
    set_modes(&file.rules, &mut policy)?;
    set_limits(&file.limits, &mut policy)?;
    Ok(policy)
}

fn texts(strings: &[String]) -> Vec<Text> {
    strings
        .iter()
        .map(|word| Text::new(word.as_bytes()))
        .collect()
}

fn require_positive(key: &str, number: u32) -> Result<(), String> {
    if number == 0 {
        Err(format!("{key}: 0 would match every source; use 1 or more"))
    } else {
        Ok(())
    }
}

fn set_ports(
    key: &str,
    ports: Option<Vec<PortText>>,
    target: &mut Vec<PortRange>,
) -> Result<(), String> {
    let Some(ports) = ports else { return Ok(()) };
    let read = |port: &PortText| {
        port.range()
            .ok_or_else(|| format!("{key}: a value is not a port; write 5060 or \"5060-5089\""))
    };
    *target = ports.iter().map(read).collect::<Result<_, _>>()?;
    Ok(())
}

fn set_modes(rules: &toml::Table, policy: &mut Policy) -> Result<(), String> {
    for (name, mode) in rules {
        let rule = Rule::from_name(name).ok_or_else(|| {
            let known: Vec<&str> = Rule::ALL.iter().map(|rule| rule.name()).collect();
            format!(
                "rules.{name}: there is no such rule; use one of {}",
                known.join(", ")
            )
        })?;
        let mode = match mode.as_str() {
            Some("off") => Mode::Off,
            Some("observe") => Mode::Observe,
            Some("enforce") => Mode::Enforce,
            _ => {
                return Err(format!(
                    "rules.{name}: {mode} is not a mode; write \"off\", \"observe\" or \"enforce\""
                ));
            }
        };
        policy.modes.set(rule, mode);
    }
    Ok(())
}

fn set_limits(file: &LimitsFile, policy: &mut Policy) -> Result<(), String> {
    let limits = &mut policy.limits;
    for (key, configured, target) in [
        ("slow", file.slow, &mut limits.slow),
        ("very_slow", file.very_slow, &mut limits.very_slow),
        ("users", file.users, &mut limits.users),
        ("victims", file.victims, &mut limits.victims),
        ("victims_slow", file.victims_slow, &mut limits.victims_slow),
        ("prefixes", file.prefixes, &mut limits.prefixes),
        ("malformed", file.malformed, &mut limits.malformed),
        (
            "malformed_tcp",
            file.malformed_tcp,
            &mut limits.malformed_tcp,
        ),
        ("not_sip", file.not_sip, &mut limits.not_sip),
        ("points", file.points, &mut limits.points),
        ("tftp_phones", file.tftp_phones, &mut limits.tftp_phones),
        ("tftp_proven", file.tftp_proven, &mut limits.tftp_proven),
        (
            "account_sources",
            file.account_sources,
            &mut limits.account_sources,
        ),
        ("volume", file.volume, &mut limits.volume),
        ("tls_sessions", file.tls_sessions, &mut limits.tls_sessions),
        (
            "strangers",
            file.unknown_sources,
            &mut limits.unknown_sources,
        ),
        ("flood", file.flood, &mut limits.flood),
    ] {
        let Some(LimitFile { count, seconds }) = configured else {
            continue;
        };
        require_positive(&format!("limits.{key}.count"), count)?;
        if seconds == 0 {
            return Err(format!(
                "limits.{key}.seconds: 0 is not a time; use 1 or more"
            ));
        }
        *target = Limit {
            count,
            within: Duration::from_secs(seconds),
        };
    }
    for (key, configured, target) in [
        ("requests", file.requests, &mut limits.requests),
        (
            "protected_requests",
            file.protected_requests,
            &mut limits.protected_requests,
        ),
        ("tftp", file.tftp, &mut limits.tftp),
        ("tftp_all", file.tftp_all, &mut limits.tftp_all),
        ("dns", file.dns, &mut limits.dns),
        ("dns_any", file.dns_any, &mut limits.dns_any),
    ] {
        let Some(RateFile { per_minute, burst }) = configured else {
            continue;
        };
        require_positive(&format!("limits.{key}.per_minute"), per_minute)?;
        require_positive(&format!("limits.{key}.burst"), burst)?;
        *target = Rate {
            every: Duration::from_secs(60) / per_minute,
            burst,
        };
    }
    limits.account_tries = file.account_tries.unwrap_or(limits.account_tries);
    limits.protected_factor = file.protected_factor.unwrap_or(limits.protected_factor);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_file_is_the_default_and_the_preset_is_the_classic_one() {
        assert_eq!(parse("").ok(), Some(Policy::default()));
        assert_eq!(parse("preset = \"standard\"").ok(), Some(Policy::default()));
        assert_eq!(
            parse("preset = \"sipprot-compat\"").ok(),
            Some(Policy::sipprot_compat())
        );
    }

    #[test]
    fn every_key_is_used() {
        let text = r#"
            sip_ports = [5060, "5080-5089"]
            blocked_user_agents = ["scanner"]
            allowed = ["192.0.2.0/24"]
            [rules]
            enumeration = "observe"
            dns = "off"
            [limits]
            users = { count = 5, seconds = 10 }
            tftp = { per_minute = 20, burst = 5 }
        "#;
        let policy = parse(text).unwrap();
        assert_eq!(
            policy.sip_ports[1],
            PortRange {
                first: 5080,
                last: 5089
            }
        );
        assert_eq!(policy.modes.of(Rule::Enumeration), Mode::Observe);
        assert_eq!(policy.modes.of(Rule::Dns), Mode::Off);
        assert_eq!(
            policy.limits.users,
            Limit {
                count: 5,
                within: Duration::from_secs(10)
            }
        );
        assert_eq!(
            policy.limits.tftp,
            Rate {
                every: Duration::from_secs(3),
                burst: 5
            }
        );
        assert_eq!(policy.allowed.len(), 1);
    }

    #[test]
    fn an_error_names_the_key_and_a_right_value() {
        for (text, expected) in [
            (
                "bad_registrations_per_minute = 0",
                "bad_registrations_per_minute: 0 would match every source",
            ),
            ("sip_ports = [\"5089-5080\"]", "write 5060 or \"5060-5089\""),
            (
                "[rules]\nnonsense = \"off\"",
                "rules.nonsense: there is no such rule; use one of bad-registrations",
            ),
            (
                "[rules]\ndns = \"maybe\"",
                "write \"off\", \"observe\" or \"enforce\"",
            ),
            (
                "[limits]\nusers = { count = 0, seconds = 1 }",
                "limits.users.count: 0",
            ),
            (
                "[limits]\nusers = { count = 1, seconds = 0 }",
                "limits.users.seconds: 0",
            ),
            ("sip_port = [5060]", "unknown field `sip_port`"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
