//! The cluster's settings: their state, and the rules for changing them.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use log_format::event::{
    Actor, BlockScope, EnforcementMode, Event, Feature, GeoDatabaseChosen, GeoPolicy,
    GeoProtection, PortRange, Rule, RuleMode, Sealed, SettingChange, SettingsChanged,
    SettingsEvent, Text, UrlSealed, begins_with_word,
};
use log_format::ids::Level;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::common::url::WebUrl;
use crate::common::{MAX_FEEDS, Refused, Rejection};

/// The maximum number of ranges of SIP ports: a firewall rule lists each of them.
pub const MAX_PORT_RANGES: usize = 64;
/// The maximum number of bad registrations a minute; password guessing over a network would never
/// trigger a higher limit.
pub const MAX_BAD_REGISTRATIONS: u32 = 1_000;
/// The maximum number of steps of block times; more would make no difference.
pub const MAX_BLOCK_STEPS: usize = 16;
/// Minimum seconds of a dynamic block; a shorter one would end before an administrator could see
/// the reason.
pub const MIN_BLOCK_SECONDS: u64 = 60;
/// The maximum number of seconds of a block or a limited allowance: a year. Anything longer belongs
/// on a list without an end.
pub const MAX_BLOCK_SECONDS: u64 = 31_536_000;
/// The maximum number of dynamic blocks before the permanent one; an address's history keeps that
/// many.
pub const MAX_BLOCK_THRESHOLD: u32 = 32;
/// The maximum number of blocked user agents: even the longest texts still fit into one event.
pub const MAX_USER_AGENTS: usize = 128;

/// The maximum number of countries: ISO 3166-1 has 249, and GeoIP databases add a few.
pub const MAX_COUNTRIES: usize = 300;
/// How long new country settings are on trial. It is long enough for an administrator to see that
/// the connection still works, and to confirm them.
pub const GEO_TRIAL: Duration = Duration::from_secs(120);
/// A special end time that means that no trial is needed: the host that received the request found
/// no address that these countries would cut off. A leader of an older version treats it like any
/// other trial.
pub const NO_TRIAL_NEEDED: Timestamp = Timestamp::ZERO;

/// The settings of the whole cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// Grows with every change. A change must name the version on which it is based.
    pub version: u64,
    /// Ports on which SIP is expected.
    pub sip_ports: Vec<PortRange>,
    /// How many bad registrations within a minute trigger the rule.
    pub bad_registrations_per_minute: u32,
    /// Seconds of the first, second, third, … dynamic block; the last value applies to all further
    /// ones.
    pub block_seconds: Vec<u64>,
    /// The number of dynamic blocks after which the next one is permanent; 0 means never.
    pub block_threshold: u32,
    /// The blocked user agents. Each matches whole words at the start of the header,
    /// case-sensitively.
    pub blocked_user_agents: Vec<Text>,
    /// Whether blocks reach the kernel.
    pub mode: EnforcementMode,
    /// The rules whose mode differs from their default.
    pub rule_modes: BTreeMap<Rule, RuleMode>,
    /// Which ports a block closes.
    pub block_scope: BlockScope,
    /// The countries that may connect.
    pub geo: GeoProtection,
    /// The countries that are restored unless an administrator confirms `geo`.
    pub geo_trial: Option<GeoTrial>,
    /// How many feeds must list an address before it is blocked.
    pub feed_quorum: u32,
    /// The GeoIP database; `None` if each host has its own.
    pub geo_database: Option<GeoDatabaseChosen>,
    /// The URL that receives incidents, or empty. It is shortened once it is sealed (encrypted).
    pub webhook: Text,
    /// The whole URL, encrypted; `None` if `webhook` is complete.
    #[serde(default)]
    pub sealed_webhook: Option<Sealed>,
}

/// A change of countries that is not confirmed yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GeoTrial {
    /// The last confirmed setting.
    pub before: GeoProtection,
    /// When `before` is restored.
    pub until: Timestamp,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            version: 0,
            sip_ports: vec![PortRange {
                first: 5060,
                last: 5060,
            }],
            bad_registrations_per_minute: 10,
            block_seconds: vec![3_600, 14_400, 86_400],
            block_threshold: 3,
            blocked_user_agents: ["friendly-scanner", "sipsak", "Elite"]
                .map(|name| Text::new(name.as_bytes()))
                .into(),
            mode: EnforcementMode::Block,
            rule_modes: BTreeMap::new(),
            block_scope: BlockScope::Signalling,
            geo: GeoProtection::default(),
            geo_trial: None,
            feed_quorum: 1,
            geo_database: None,
            webhook: Text::default(),
            sealed_webhook: None,
        }
    }
}

impl Settings {
    /// Interprets an event according to its level of the log. At levels that do not stop bursts of
    /// calls, `observe` is the default of `account-fraud`, so setting it leaves no explicit choice
    /// in the state.
    pub(crate) fn interpret_at_level(
        event: &SettingsEvent,
        level: Level,
    ) -> Cow<'_, SettingsEvent> {
        if Feature::TollStops.is_enabled_at(level) {
            return Cow::Borrowed(event);
        }
        let mut interpreted = event.clone();
        if let SettingsEvent::Changed(changed) = &mut interpreted {
            for change in &mut changed.changes {
                if let SettingChange::RuleMode {
                    rule: Rule::AccountFraud,
                    mode: mode @ RuleMode::Observe,
                } = change
                {
                    *mode = RuleMode::default_for(Rule::AccountFraud);
                }
            }
        }
        Cow::Owned(interpreted)
    }

    pub fn evolve(&mut self, event: &SettingsEvent) {
        if let SettingsEvent::GeoDatabaseChosen(chosen) = event {
            self.geo_database = Some(chosen.clone());
        }
        if let SettingsEvent::UrlSealed(UrlSealed {
            feed: None,
            shortened,
            url,
            by: _,
        }) = event
        {
            self.webhook.clone_from(shortened);
            self.sealed_webhook = Some(url.clone());
        }
        let SettingsEvent::Changed(SettingsChanged { by: _, changes }) = event else {
            return;
        };
        self.version = self.version.saturating_add(1);
        for change in changes {
            match change {
                SettingChange::SipPorts(ports) => self.sip_ports.clone_from(ports),
                SettingChange::BadRegistrationsPerMinute(limit) => {
                    self.bad_registrations_per_minute = *limit
                }
                SettingChange::BlockSeconds(steps) => self.block_seconds.clone_from(steps),
                SettingChange::BlockThreshold(threshold) => self.block_threshold = *threshold,
                SettingChange::BlockedUserAgents(agents) => {
                    self.blocked_user_agents.clone_from(agents)
                }
                SettingChange::Mode(mode) => self.mode = *mode,
                SettingChange::RuleMode { rule, mode } if *mode == RuleMode::default_for(*rule) => {
                    self.rule_modes.remove(rule);
                }
                SettingChange::RuleMode { rule, mode } => {
                    self.rule_modes.insert(*rule, *mode);
                }
                SettingChange::BlockScope(scope) => self.block_scope = *scope,
                SettingChange::Geo(geo) => {
                    self.geo.clone_from(geo);
                    self.geo_trial = None;
                }
                SettingChange::GeoTrial { geo, until } => {
                    let before = std::mem::replace(&mut self.geo, geo.clone());
                    // An earlier trial was never confirmed, so its countries do not return.
                    let before = self.geo_trial.take().map_or(before, |trial| trial.before);
                    self.geo_trial = Some(GeoTrial {
                        before,
                        until: *until,
                    });
                }
                SettingChange::FeedQuorum(quorum) => self.feed_quorum = *quorum,
                SettingChange::Webhook(url) => {
                    self.webhook.clone_from(url);
                    self.sealed_webhook = None;
                }
            }
        }
    }

    /// Accepts countries at once if they were confirmed before or block no further address;
    /// otherwise on trial.
    fn geo_change_with_trial(&self, geo: GeoProtection, at: Timestamp) -> SettingChange {
        let confirmed = self
            .geo_trial
            .as_ref()
            .map_or(&self.geo, |trial| &trial.before);
        if geo == self.geo || blocks_no_further_address(&geo, confirmed) {
            SettingChange::Geo(geo)
        } else {
            SettingChange::GeoTrial {
                geo,
                until: at.after(GEO_TRIAL),
            }
        }
    }

    /// The change that ends an expired trial of countries.
    pub fn geo_to_restore(&self, at: Timestamp) -> Option<SettingChange> {
        let expired_trial = self.geo_trial.as_ref().filter(|trial| trial.until <= at);
        expired_trial.map(|trial| SettingChange::Geo(trial.before.clone()))
    }

    /// The settings after these changes, if they are allowed.
    pub fn with_changes(
        &self,
        changes: Vec<SettingChange>,
        at: Timestamp,
    ) -> Result<Self, Rejection> {
        let mut after = self.clone();
        if changes.is_empty() {
            return Ok(after);
        }
        for event in change(
            self,
            self.version,
            SettingsChanged {
                by: Actor::System,
                changes,
            },
            at,
        )? {
            if let Event::Settings(event) = event {
                after.evolve(&event);
            }
        }
        Ok(after)
    }

    /// Whether this is the name of a blocked user agent.
    pub fn blocks_agent(&self, agent: &Text) -> bool {
        self.blocked_user_agents
            .iter()
            .any(|name| begins_with_word(agent.as_bytes(), name.as_bytes()))
    }

    /// What happens when a rule is triggered.
    pub fn mode_of(&self, rule: Rule) -> RuleMode {
        self.rule_modes
            .get(&rule)
            .copied()
            .unwrap_or(RuleMode::default_for(rule))
    }

    /// Whether all blocks have the same length. Their ends are then neither varied nor extended,
    /// because a single configured time is meant exactly.
    pub fn has_single_block_time(&self) -> bool {
        self.block_seconds.len() <= 1
    }

    /// The seconds of an address's dynamic block number `block_count`, counted from 1.
    pub fn seconds_of_block(&self, block_count: u32) -> u64 {
        let step = usize::try_from(block_count.saturating_sub(1)).unwrap_or(usize::MAX);
        let seconds = self.block_seconds.get(step).or(self.block_seconds.last());
        seconds.copied().unwrap_or(MIN_BLOCK_SECONDS)
    }
}

/// Whether these settings block no further address. The countries of both are sorted.
fn blocks_no_further_address(geo: &GeoProtection, before: &GeoProtection) -> bool {
    let is_within = |subset: &GeoProtection, superset: &GeoProtection| {
        subset
            .countries
            .iter()
            .all(|country| superset.countries.contains(country))
    };
    let is_wider = match geo.policy {
        GeoPolicy::Allow => is_within(before, geo),
        GeoPolicy::Deny => is_within(geo, before),
    };
    !geo.is_on || before.is_on && geo.policy == before.policy && is_wider
}

/// Decides on a change of settings.
pub(crate) fn change(
    settings: &Settings,
    expected: u64,
    mut changed: SettingsChanged,
    at: Timestamp,
) -> Result<Vec<Event>, Rejection> {
    let actual = settings.version;
    if expected != actual {
        return Err(Rejection::VersionConflict { expected, actual });
    }
    if changed.changes.is_empty() {
        return Err(Rejection::NothingToChange);
    }
    let mut fields = BTreeSet::new();
    for change in &mut changed.changes {
        let field = field_of(change);
        if !fields.insert((field, rule_of(change))) {
            return Err(Rejection::Repeated { field });
        }
        check_change(change, field)?;
        let is_harmless = matches!(
            change,
            SettingChange::GeoTrial {
                until: NO_TRIAL_NEEDED,
                ..
            }
        );
        if let SettingChange::Geo(geo) | SettingChange::GeoTrial { geo, until: _ } = change {
            geo.countries.sort_unstable();
            geo.countries.dedup();
            *change = match is_harmless {
                true => SettingChange::Geo(geo.clone()),
                false => settings.geo_change_with_trial(geo.clone(), at),
            };
        }
    }
    Ok(vec![changed.into()])
}

/// Decides on another GeoIP database. An older one is refused, also if two are chosen at the same
/// time.
pub(crate) fn choose_geo_database(
    settings: &Settings,
    chosen: GeoDatabaseChosen,
) -> Result<Vec<Event>, Rejection> {
    match &settings.geo_database {
        Some(current) if current.file == chosen.file => Ok(Vec::new()),
        Some(current) if chosen.built_at < current.built_at => Err(Rejection::OlderDatabase {
            built_at: chosen.built_at,
            current: current.built_at,
        }),
        Some(_) | None => Ok(vec![chosen.into()]),
    }
}

const fn field_of(change: &SettingChange) -> &'static str {
    match change {
        SettingChange::SipPorts(_) => "sip_ports",
        SettingChange::BadRegistrationsPerMinute(_) => "bad_registrations_per_minute",
        SettingChange::BlockSeconds(_) => "block_seconds",
        SettingChange::BlockThreshold(_) => "block_threshold",
        SettingChange::BlockedUserAgents(_) => "blocked_user_agents",
        SettingChange::Mode(_) => "mode",
        SettingChange::RuleMode { .. } => "rules",
        SettingChange::BlockScope(_) => "block_scope",
        SettingChange::Geo(_) | SettingChange::GeoTrial { .. } => "geo",
        SettingChange::FeedQuorum(_) => "feed_quorum",
        SettingChange::Webhook(_) => "webhook",
    }
}

/// Each rule's mode is a separate setting.
const fn rule_of(change: &SettingChange) -> Option<Rule> {
    match change {
        SettingChange::RuleMode { rule, mode: _ } => Some(*rule),
        SettingChange::SipPorts(_)
        | SettingChange::BadRegistrationsPerMinute(_)
        | SettingChange::BlockSeconds(_)
        | SettingChange::BlockThreshold(_)
        | SettingChange::BlockedUserAgents(_)
        | SettingChange::Mode(_)
        | SettingChange::BlockScope(_)
        | SettingChange::Geo(_)
        | SettingChange::GeoTrial { .. }
        | SettingChange::FeedQuorum(_)
        | SettingChange::Webhook(_) => None,
    }
}

fn check_change(change: &SettingChange, field: &'static str) -> Result<(), Rejection> {
    match change {
        SettingChange::SipPorts(ranges) => {
            check_length(field, ranges.len(), MAX_PORT_RANGES)?;
            ranges.iter().try_for_each(check_ports)
        }
        SettingChange::BadRegistrationsPerMinute(limit) => check_range(
            field,
            u64::from(*limit),
            1,
            u64::from(MAX_BAD_REGISTRATIONS),
        ),
        SettingChange::BlockSeconds(steps) => {
            check_length(field, steps.len(), MAX_BLOCK_STEPS)?;
            steps.iter().try_for_each(|seconds| {
                check_range(field, *seconds, MIN_BLOCK_SECONDS, MAX_BLOCK_SECONDS)
            })
        }
        SettingChange::BlockThreshold(threshold) => check_range(
            field,
            u64::from(*threshold),
            0,
            u64::from(MAX_BLOCK_THRESHOLD),
        ),
        SettingChange::BlockedUserAgents(agents) if agents.len() > MAX_USER_AGENTS => {
            Err(Rejection::TooMany {
                field,
                count: agents.len(),
                limit: MAX_USER_AGENTS,
            })
        }
        SettingChange::BlockedUserAgents(agents) => {
            match agents.iter().find(|agent| is_blank(agent)) {
                Some(_) => Err(Rejection::BlankEntry { field }),
                None => Ok(()),
            }
        }
        SettingChange::Geo(geo) | SettingChange::GeoTrial { geo, until: _ } => {
            let GeoProtection {
                is_on,
                policy,
                countries,
            } = geo;
            if countries.len() > MAX_COUNTRIES {
                return Err(Rejection::TooMany {
                    field,
                    count: countries.len(),
                    limit: MAX_COUNTRIES,
                });
            }
            // An empty allowlist of countries would block everyone; an empty denylist is harmless.
            if *is_on && *policy == GeoPolicy::Allow && countries.is_empty() {
                return Err(Rejection::EmptyList { field });
            }
            Ok(())
        }
        SettingChange::FeedQuorum(quorum) => check_range(
            field,
            u64::from(*quorum),
            1,
            u64::try_from(MAX_FEEDS).unwrap_or(u64::MAX),
        ),
        SettingChange::RuleMode { rule, mode } if !mode.is_allowed_for(*rule) => {
            Err(unfit_mode_error(*mode).into())
        }
        SettingChange::Mode(EnforcementMode::Block | EnforcementMode::Watch)
        | SettingChange::BlockScope(
            BlockScope::Signalling | BlockScope::Everything | BlockScope::Servers,
        )
        | SettingChange::RuleMode { .. } => Ok(()),
        SettingChange::Webhook(url) if url.is_empty() => Ok(()),
        SettingChange::Webhook(url) => WebUrl::parse(url.as_bytes())
            .map(drop)
            .map_err(Rejection::WebhookUrl),
    }
}

/// Why a rule cannot have this mode.
pub(crate) fn unfit_mode_error(mode: RuleMode) -> Refused {
    Refused::invalid(
        "rules",
        mode.name(),
        "is only for account-fraud; use off, observe or enforce",
    )
}

fn check_ports(range: &PortRange) -> Result<(), Rejection> {
    let PortRange { first, last } = *range;
    if first == 0 || last < first {
        return Err(Rejection::PortRange { first, last });
    }
    Ok(())
}

fn check_length(field: &'static str, count: usize, limit: usize) -> Result<(), Rejection> {
    if count == 0 {
        return Err(Rejection::EmptyList { field });
    }
    if limit < count {
        return Err(Rejection::TooMany {
            field,
            count,
            limit,
        });
    }
    Ok(())
}

pub(crate) fn check_range(
    field: &'static str,
    value: u64,
    min: u64,
    max: u64,
) -> Result<(), Rejection> {
    if value < min || max < value {
        return Err(Rejection::OutOfRange {
            field,
            value,
            least: min,
            most: max,
        });
    }
    Ok(())
}

fn is_blank(text: &Text) -> bool {
    text.as_bytes().iter().all(u8::is_ascii_whitespace)
}

#[cfg(test)]
mod tests {
    use log_format::event::Country;

    use super::*;

    fn only(code: &str) -> GeoProtection {
        let countries = Country::read(code).into_iter().collect();
        GeoProtection {
            is_on: true,
            policy: GeoPolicy::Allow,
            countries,
        }
    }

    /// Changes the countries at a second, as the leader does.
    fn submit(settings: &mut Settings, geo: GeoProtection, second: u64) {
        let changed = SettingsChanged {
            by: Actor::System,
            changes: vec![SettingChange::Geo(geo)],
        };
        let at = Timestamp::from_seconds(second);
        for event in change(settings, settings.version, changed, at).unwrap() {
            if let Event::Settings(event) = event {
                settings.evolve(&event);
            }
        }
    }

    #[test]
    fn new_countries_are_on_trial_until_they_are_confirmed() {
        let mut settings = Settings::default();
        submit(&mut settings, only("PL"), 10);
        assert_eq!(settings.geo, only("PL"), "it holds at once");
        let until = Timestamp::from_seconds(130);
        assert_eq!(
            settings.geo_trial,
            Some(GeoTrial {
                before: GeoProtection::default(),
                until
            })
        );
        submit(&mut settings, only("PL"), 60);
        assert_eq!((&settings.geo, &settings.geo_trial), (&only("PL"), &None));
    }

    #[test]
    fn unconfirmed_countries_return_to_the_last_confirmed_ones() {
        let mut settings = Settings::default();
        submit(&mut settings, only("PL"), 10);
        submit(&mut settings, only("PL"), 20);
        submit(&mut settings, only("BR"), 100);
        submit(&mut settings, only("DE"), 110);
        assert_eq!(settings.geo_to_restore(Timestamp::from_seconds(229)), None);
        let restored = settings.geo_to_restore(Timestamp::from_seconds(230));
        assert_eq!(restored, Some(SettingChange::Geo(only("PL"))));
        submit(&mut settings, only("PL"), 230);
        assert_eq!((&settings.geo, &settings.geo_trial), (&only("PL"), &None));
    }

    #[test]
    fn allowing_more_countries_needs_no_trial() {
        let mut settings = Settings::default();
        submit(&mut settings, only("PL"), 10);
        submit(
            &mut settings,
            GeoProtection {
                is_on: false,
                ..only("PL")
            },
            11,
        );
        assert_eq!(settings.geo_trial, None);
        let named = |policy, codes: &[&str]| {
            let countries = codes
                .iter()
                .filter_map(|code| Country::read(code))
                .collect();
            GeoProtection {
                is_on: true,
                policy,
                countries,
            }
        };
        for (policy, before, after, is_on_trial) in [
            (GeoPolicy::Deny, &["CN", "RU"][..], &["CN"][..], false),
            (GeoPolicy::Deny, &["CN"], &["CN", "RU"], true),
            (GeoPolicy::Allow, &["DE"], &["AT", "DE"], false),
            (GeoPolicy::Allow, &["AT", "DE"], &["DE"], true),
        ] {
            let mut settings = Settings {
                geo: named(policy, before),
                ..Settings::default()
            };
            submit(&mut settings, named(policy, after), 10);
            assert_eq!(
                settings.geo_trial.is_some(),
                is_on_trial,
                "{policy:?} {before:?} {after:?}"
            );
        }
    }

    #[test]
    fn an_empty_allowlist_of_countries_is_refused() {
        let geo = GeoProtection {
            countries: Vec::new(),
            ..only("PL")
        };
        let changed = SettingsChanged {
            by: Actor::System,
            changes: vec![SettingChange::Geo(geo)],
        };
        let refused = change(&Settings::default(), 0, changed, Timestamp::from_seconds(1));
        assert_eq!(refused, Err(Rejection::EmptyList { field: "geo" }));
    }
}
