//! Converts the firewall's settings. Their syntax is checked here, and their values by the leader.

use std::collections::{BTreeMap, BTreeSet};

use api_types::protection::{
    self, FirewallSettings, Ports, PutFirewallSettings, PutGeo, PutPorts, PutPreset,
};
use log_format::event::{
    BlockScope, Country, EnforcementMode, GeoPolicy, GeoProtection, PortRange, Rule, RuleMode,
    SettingChange, Text,
};
use log_format::time::Timestamp;
use projections::cluster::{Preset, Settings};
use projections::common::url::{WebUrl, shortened};
use serde_json::{Map, Value};

use crate::error::{ApiError, Code};

pub(crate) fn parse_preset(PutPreset { preset }: &PutPreset) -> Result<Preset, ApiError> {
    Preset::from_name(preset.as_str()).ok_or_else(|| {
        let names = Preset::ALL.map(Preset::name).join(" or ");
        ApiError::invalid_field("preset", format!("'{preset}' is not a preset; use {names}"))
    })
}

/// All settings, as a client wants them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RequestedSettings {
    sip_ports: Vec<PortRange>,
    bad_registrations_per_minute: u32,
    block_seconds: Vec<u64>,
    block_threshold: u32,
    blocked_user_agents: Vec<Text>,
    mode: EnforcementMode,
    block_scope: Option<BlockScope>,
    geo: Option<GeoProtection>,
    feed_quorum: Option<u32>,
    webhook: Option<Text>,
    rules: BTreeMap<Rule, RuleMode>,
}

/// The settings as JSON, at this time.
pub(crate) fn firewall_settings(
    settings: &Settings,
    is_chosen: bool,
    now: Timestamp,
) -> FirewallSettings {
    let Settings {
        version,
        sip_ports,
        bad_registrations_per_minute,
        block_seconds,
        block_threshold,
        blocked_user_agents,
        mode,
        rule_modes: _,
        block_scope,
        geo: GeoProtection {
            is_on,
            policy,
            countries,
        },
        geo_trial,
        feed_quorum,
        geo_database: _, // `GET /geo` shows it.
        webhook,
        sealed_webhook: _,
    } = settings;
    FirewallSettings {
        sip_ports: sip_ports
            .iter()
            .map(|PortRange { first, last }| Ports {
                first: *first,
                last: *last,
            })
            .collect(),
        bad_registrations_per_minute: *bad_registrations_per_minute,
        block_seconds: block_seconds.clone(),
        block_threshold: *block_threshold,
        blocked_user_agents: blocked_user_agents.iter().map(Text::visible).collect(),
        mode: mode.name().into(),
        block_scope: block_scope.name().into(),
        geo: protection::GeoProtection {
            enabled: *is_on,
            policy: policy.name().into(),
            countries: countries.iter().map(Country::to_string).collect(),
            confirm_until: geo_trial.as_ref().map(|trial| trial.until.into()),
            confirm_seconds: geo_trial
                .as_ref()
                .map(|trial| trial.until.since(now).as_secs()),
        },
        feed_quorum: *feed_quorum,
        webhook: shortened(webhook).visible(),
        rules: Rule::ALL
            .into_iter()
            .map(|rule| (rule.name().into(), settings.mode_of(rule).name().into()))
            .collect(),
        preset: Preset::of(settings).map(|preset| preset.name().into()),
        chosen: is_chosen,
        version: *version,
    }
}

/// Applies a merge patch (RFC 7396) to the settings. No setting can be removed.
pub(crate) fn apply_merge_patch(
    settings: &FirewallSettings,
    patch: Map<String, Value>,
) -> Result<PutFirewallSettings, ApiError> {
    let Ok(Value::Object(mut merged)) = serde_json::to_value(settings) else {
        return Err(ApiError::new(Code::Internal, "cannot encode the settings"));
    };
    for (name, value) in patch {
        match (merged.get_mut(&name), value) {
            (Some(current), value) if *current == value => {}
            (Some(_), _) if name == "preset" => {
                return Err(ApiError::invalid_field(
                    &name,
                    "choose one with PUT /settings/firewall/preset",
                ));
            }
            (Some(_), Value::Null) => {
                return Err(ApiError::invalid_field(
                    &name,
                    "null is not a value; send one, or leave it out",
                ));
            }
            (Some(Value::Object(current)), Value::Object(members)) => current.extend(members),
            (_, value) => drop(merged.insert(name, value)),
        }
    }
    serde_json::from_value(merged.into()).map_err(|error| {
        ApiError::new(
            Code::InvalidJson,
            format!("the body cannot be read: {error}"),
        )
    })
}

impl TryFrom<PutFirewallSettings> for RequestedSettings {
    type Error = ApiError;

    fn try_from(put: PutFirewallSettings) -> Result<Self, ApiError> {
        let PutFirewallSettings {
            sip_ports,
            bad_registrations_per_minute,
            block_seconds,
            block_threshold,
            blocked_user_agents,
            mode,
            block_scope,
            geo,
            feed_quorum,
            webhook,
            rules,
            preset: _,
            chosen: _,
            version: _,
        } = put;
        Ok(Self {
            sip_ports: sip_ports
                .into_iter()
                .map(parse_port_range)
                .collect::<Result<_, _>>()?,
            bad_registrations_per_minute: parse_u32(
                "bad_registrations_per_minute",
                bad_registrations_per_minute,
            )?,
            block_seconds,
            block_threshold: parse_u32("block_threshold", block_threshold)?,
            blocked_user_agents: blocked_user_agents
                .iter()
                .map(|agent| parse_text("blocked_user_agents", agent))
                .collect::<Result<_, _>>()?,
            mode: parse_mode(mode.as_str())?,
            block_scope: block_scope
                .map(|scope| parse_scope(scope.as_str()))
                .transpose()?,
            geo: geo.map(parse_geo).transpose()?,
            feed_quorum: feed_quorum
                .map(|quorum| parse_u32("feed_quorum", quorum))
                .transpose()?,
            webhook: webhook.as_deref().map(parse_webhook).transpose()?,
            rules: rules
                .iter()
                .map(|(rule, mode)| parse_rule_mode(rule, mode.as_str()))
                .collect::<Result<_, _>>()?,
        })
    }
}

/// The version in the body must not contradict the one in `If-Match`.
pub(crate) fn check_version(put: &PutFirewallSettings, expected: u64) -> Result<(), ApiError> {
    match put.version {
        Some(version) if version != expected => Err(ApiError::invalid_field(
            "version",
            format!(
                "{version} differs from {expected} in If-Match; send the version that you read in both, or leave it out here"
            ),
        )),
        Some(_) | None => Ok(()),
    }
}

impl RequestedSettings {
    /// The differences from the current settings.
    pub(crate) fn changes(self, settings: &Settings) -> Vec<SettingChange> {
        let Self {
            sip_ports,
            bad_registrations_per_minute: registrations,
            block_seconds,
            block_threshold: threshold,
            blocked_user_agents: agents,
            mode,
            block_scope,
            geo,
            feed_quorum,
            webhook,
            rules,
        } = self;
        let differing = [
            (sip_ports != settings.sip_ports).then_some(SettingChange::SipPorts(sip_ports)),
            (registrations != settings.bad_registrations_per_minute)
                .then_some(SettingChange::BadRegistrationsPerMinute(registrations)),
            (block_seconds != settings.block_seconds)
                .then_some(SettingChange::BlockSeconds(block_seconds)),
            (threshold != settings.block_threshold)
                .then_some(SettingChange::BlockThreshold(threshold)),
            (agents != settings.blocked_user_agents)
                .then_some(SettingChange::BlockedUserAgents(agents)),
            (mode != settings.mode).then_some(SettingChange::Mode(mode)),
            block_scope
                .filter(|scope| *scope != settings.block_scope)
                .map(SettingChange::BlockScope),
            geo.filter(|geo| *geo != settings.geo)
                .map(SettingChange::Geo),
            feed_quorum
                .filter(|quorum| *quorum != settings.feed_quorum)
                .map(SettingChange::FeedQuorum),
            webhook
                .filter(|url| *url != settings.webhook)
                .map(SettingChange::Webhook),
        ];
        let rules = rules
            .into_iter()
            .filter(|(rule, mode)| settings.mode_of(*rule) != *mode);
        let rules = rules.map(|(rule, mode)| SettingChange::RuleMode { rule, mode });
        differing.into_iter().flatten().chain(rules).collect()
    }
}

pub(crate) fn parse_mode(text: &str) -> Result<EnforcementMode, ApiError> {
    match text {
        "block" => Ok(EnforcementMode::Block),
        "watch" => Ok(EnforcementMode::Watch),
        _ => Err(ApiError::invalid_field(
            "mode",
            format!("'{text}' is not a mode; use block or watch"),
        )),
    }
}

fn parse_scope(text: &str) -> Result<BlockScope, ApiError> {
    BlockScope::from_name(text).ok_or_else(|| {
        let reason = format!("'{text}' is not a scope; use signalling, servers or everything");
        ApiError::invalid_field("block_scope", reason)
    })
}

fn parse_geo(
    PutGeo {
        enabled,
        policy,
        countries,
        ..
    }: PutGeo,
) -> Result<GeoProtection, ApiError> {
    let policy = GeoPolicy::from_name(policy.as_str()).ok_or_else(|| {
        ApiError::invalid_field(
            "geo.policy",
            format!("'{policy}' is not a policy; use allow or deny"),
        )
    })?;
    let country = |code: &String| {
        let unknown = || {
            ApiError::invalid_field(
                "geo.countries",
                projections::common::invalid_country_message(code),
            )
        };
        Country::read(code).ok_or_else(unknown)
    };
    let countries = countries
        .iter()
        .map(country)
        .collect::<Result<BTreeSet<Country>, _>>()?;
    Ok(GeoProtection {
        is_on: enabled,
        policy,
        countries: countries.into_iter().collect(),
    })
}

fn parse_webhook(url: &str) -> Result<Text, ApiError> {
    // A URL with a password is left to the leader, which refuses a new one without quoting it. One
    // that is already set must not keep other settings from being changed.
    if url.is_empty() || url.contains('@') || WebUrl::parse(url.as_bytes()).is_ok() {
        return parse_text("webhook", url);
    }
    // The input is not quoted, since it may be a mistyped secret.
    let reason = "it is not a URL such as https://example.net/incidents; leave it empty for none";
    Err(ApiError::invalid_field("webhook", reason))
}

fn parse_rule_mode(rule: &str, mode: &str) -> Result<(Rule, RuleMode), ApiError> {
    let refuse = |reason: String| ApiError::invalid_field("rules", reason);
    let known = Rule::from_name(rule).ok_or_else(|| {
        refuse(format!(
            "there is no rule '{rule}'; GET /settings/firewall lists them"
        ))
    })?;
    let mode = RuleMode::from_name(mode).ok_or_else(|| {
        refuse(format!(
            "'{mode}' is not a mode of {rule}; use off, observe or enforce"
        ))
    })?;
    Ok((known, mode))
}

fn parse_port_range(PutPorts { first, last }: PutPorts) -> Result<PortRange, ApiError> {
    let port = |number| {
        u16::try_from(number).map_err(|_| {
            ApiError::invalid_field(
                "sip_ports",
                format!("{number} is not a port; use 65535 or less"),
            )
        })
    };
    Ok(PortRange {
        first: port(first)?,
        last: port(last)?,
    })
}

fn parse_u32(field: &str, value: u64) -> Result<u32, ApiError> {
    u32::try_from(value).map_err(|_| {
        ApiError::invalid_field(field, format!("{value} is too large; use a smaller number"))
    })
}

/// Accepts only a text that reads back unchanged: not too long, and without invisible characters.
pub(crate) fn parse_text(field: &str, input: &str) -> Result<Text, ApiError> {
    if input.len() > Text::MAX_LENGTH {
        let reason = format!(
            "{} bytes are more than {}; shorten it",
            input.len(),
            Text::MAX_LENGTH
        );
        return Err(ApiError::invalid_field(field, reason));
    }
    let text = Text::new(input.as_bytes());
    if text.visible() != input {
        let reason = "it has invisible characters; type it again without them";
        return Err(ApiError::invalid_field(field, reason));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put() -> PutFirewallSettings {
        let shown = serde_json::to_value(firewall_settings(
            &Settings::default(),
            false,
            Timestamp::ZERO,
        ))
        .unwrap();
        serde_json::from_value(shown).unwrap()
    }

    fn geo(policy: &str, country: &str) -> PutGeo {
        let countries = vec![country.to_owned()];
        PutGeo {
            enabled: true,
            policy: policy.into(),
            countries,
            ..PutGeo::default()
        }
    }

    fn refusal_detail(change: impl FnOnce(&mut PutFirewallSettings)) -> String {
        let mut put = put();
        change(&mut put);
        let error = RequestedSettings::try_from(put).unwrap_err();
        assert_eq!(error.code(), "invalid_field");
        error.detail().to_owned()
    }

    #[test]
    fn settings_given_back_as_they_were_read_change_nothing() {
        let settings = Settings::default();
        assert_eq!(
            RequestedSettings::try_from(put())
                .unwrap()
                .changes(&settings),
            vec![]
        );
    }

    #[test]
    fn a_request_that_keeps_the_settings_changes_nothing() {
        let settings = Settings {
            feed_quorum: 3,
            block_threshold: 7,
            ..Settings::default()
        };
        let kept =
            PutFirewallSettings::keeping(&firewall_settings(&settings, false, Timestamp::ZERO));
        assert_eq!(
            RequestedSettings::try_from(kept)
                .unwrap()
                .changes(&settings),
            vec![]
        );
    }

    #[test]
    fn a_patch_changes_only_the_members_that_are_set() {
        let settings = Settings::default();
        let patch = protection::FirewallSettingsPatch {
            feed_quorum: Some(3),
            geo: Some(protection::GeoPatch {
                enabled: Some(false),
                ..Default::default()
            }),
            ..Default::default()
        };
        let members = serde_json::from_value(serde_json::to_value(patch).unwrap()).unwrap();
        let put = apply_merge_patch(
            &firewall_settings(&settings, false, Timestamp::ZERO),
            members,
        )
        .unwrap();
        assert_eq!(
            RequestedSettings::try_from(put).unwrap().changes(&settings),
            [SettingChange::FeedQuorum(3)]
        );
    }

    #[test]
    fn only_what_is_different_becomes_a_change() {
        let mut put = put();
        put.bad_registrations_per_minute = 5;
        put.mode = "watch".into();
        let changes = RequestedSettings::try_from(put)
            .unwrap()
            .changes(&Settings::default());
        let expected = vec![
            SettingChange::BadRegistrationsPerMinute(5),
            SettingChange::Mode(EnforcementMode::Watch),
        ];
        assert_eq!(changes, expected);
    }

    #[test]
    fn only_the_modes_of_rules_that_are_named_and_different_change() {
        let mut put = put();
        put.rules = BTreeMap::from([
            ("sweep".to_owned(), "observe".into()),
            ("decoy".to_owned(), "enforce".into()),
        ]);
        let changes = RequestedSettings::try_from(put)
            .unwrap()
            .changes(&Settings::default());
        assert_eq!(
            changes,
            [SettingChange::RuleMode {
                rule: Rule::Sweep,
                mode: RuleMode::Observe
            }]
        );
    }

    #[test]
    fn each_refusal_names_the_field_the_reason_and_what_to_do() {
        let details = [
            refusal_detail(|put| {
                put.sip_ports = vec![PutPorts {
                    first: 70_000,
                    last: 70_000,
                }]
            }),
            refusal_detail(|put| put.bad_registrations_per_minute = u64::MAX),
            refusal_detail(|put| put.block_threshold = u64::MAX),
            refusal_detail(|put| put.blocked_user_agents = vec!["a\u{202e}b".to_owned()]),
            refusal_detail(|put| put.blocked_user_agents = vec!["x".repeat(257)]),
            refusal_detail(|put| put.mode = "off".into()),
            refusal_detail(|put| drop(put.rules.insert("r1".to_owned(), "off".into()))),
            refusal_detail(|put| drop(put.rules.insert("sweep".to_owned(), "on".into()))),
            refusal_detail(|put| put.block_scope = Some("all".into())),
            refusal_detail(|put| put.geo = Some(geo("drop", "PL"))),
            refusal_detail(|put| put.geo = Some(geo("deny", "pl"))),
            refusal_detail(|put| put.webhook = Some("example.net".to_owned())),
        ];
        assert_eq!(
            details,
            [
                "sip_ports: 70000 is not a port; use 65535 or less",
                "bad_registrations_per_minute: 18446744073709551615 is too large; use a smaller number",
                "block_threshold: 18446744073709551615 is too large; use a smaller number",
                "blocked_user_agents: it has invisible characters; type it again without them",
                "blocked_user_agents: 257 bytes are more than 256; shorten it",
                "mode: 'off' is not a mode; use block or watch",
                "rules: there is no rule 'r1'; GET /settings/firewall lists them",
                "rules: 'on' is not a mode of sweep; use off, observe or enforce",
                "block_scope: 'all' is not a scope; use signalling, servers or everything",
                "geo.policy: 'drop' is not a policy; use allow or deny",
                "geo.countries: 'pl' is not a country code; use two letters, such as CN",
                "webhook: it is not a URL such as https://example.net/incidents; leave it empty for none",
            ]
        );
    }
}
