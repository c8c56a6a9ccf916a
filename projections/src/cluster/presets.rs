//! Named sets of settings.

use log_format::event::{EnforcementMode, Rule, RuleMode, SettingChange, Text};

use super::settings::Settings;

/// A named set of settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Preset {
    /// The settings of a new cluster.
    Standard,
    /// The behaviour of sipPROT. Every block lasts an hour, and the fourth is permanent. Only
    /// `bad-registrations`, `blocked-user-agent`, `tftp` and `dns` are enforced, `account-fraud`
    /// has its default mode, and all other rules observe. One forged packet can then close the SIP
    /// ports for an address.
    SipprotCompat,
}

/// The rules of sipPROT.
const CLASSIC: [Rule; 4] = [
    Rule::BadRegistrations,
    Rule::BlockedUserAgent,
    Rule::Tftp,
    Rule::Dns,
];

impl Preset {
    /// Every preset.
    pub const ALL: [Self; 2] = [Self::Standard, Self::SipprotCompat];

    /// The name in API, console and command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Standard => "standard",
            Self::SipprotCompat => "sipprot-compat",
        }
    }

    /// The preset with this [`Preset::name`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|preset| preset.name() == name)
    }

    /// The preset that matches these settings, if there is one. The mode (blocking or watching),
    /// the SIP ports and what a block closes are not part of it.
    pub fn of(settings: &Settings) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|preset| preset.changes(settings).is_empty())
    }

    /// The changes from these settings to the preset. The mode stays, so that choosing a preset
    /// while watching does not start to block. So do the ports, which depend on the systems.
    pub fn changes(self, from: &Settings) -> Vec<SettingChange> {
        let to = self.settings(from.mode);
        let differing = [
            (from.bad_registrations_per_minute != to.bad_registrations_per_minute).then_some(
                SettingChange::BadRegistrationsPerMinute(to.bad_registrations_per_minute),
            ),
            (from.block_seconds != to.block_seconds)
                .then_some(SettingChange::BlockSeconds(to.block_seconds)),
            (from.block_threshold != to.block_threshold)
                .then_some(SettingChange::BlockThreshold(to.block_threshold)),
            (from.blocked_user_agents != to.blocked_user_agents)
                .then_some(SettingChange::BlockedUserAgents(to.blocked_user_agents)),
        ];
        let rules = Rule::ALL.into_iter().map(|rule| (rule, self.mode_of(rule)));
        let rules = rules.filter(|(rule, mode)| from.mode_of(*rule) != *mode);
        let rules = rules.map(|(rule, mode)| SettingChange::RuleMode { rule, mode });
        differing.into_iter().flatten().chain(rules).collect()
    }

    fn settings(self, mode: EnforcementMode) -> Settings {
        let standard = Settings {
            mode,
            ..Settings::default()
        };
        match self {
            Self::Standard => standard,
            Self::SipprotCompat => Settings {
                bad_registrations_per_minute: 10,
                block_seconds: vec![3_600],
                block_threshold: 3,
                blocked_user_agents: ["friendly-scanner", "sipsak", "Elite"]
                    .map(|name| Text::new(name.as_bytes()))
                    .into(),
                ..standard
            },
        }
    }

    fn mode_of(self, rule: Rule) -> RuleMode {
        match self {
            // The rule against toll fraud blocks no address, so it is the same in both.
            Self::SipprotCompat if !CLASSIC.contains(&rule) && rule != Rule::AccountFraud => {
                RuleMode::Observe
            }
            Self::Standard | Self::SipprotCompat => RuleMode::default_for(rule),
        }
    }
}

#[cfg(test)]
mod tests {
    use log_format::event::{Actor, BlockScope, PortRange, SettingsChanged, SettingsEvent};

    use super::*;

    fn changed(settings: &mut Settings, changes: Vec<SettingChange>) {
        settings.evolve(&SettingsEvent::Changed(SettingsChanged {
            by: Actor::System,
            changes,
        }));
    }

    #[test]
    fn new_settings_are_the_standard_and_a_preset_is_what_it_was_changed_to() {
        let mut settings = Settings::default();
        assert_eq!(Preset::of(&settings), Some(Preset::Standard));
        let mode = SettingChange::Mode(EnforcementMode::Watch);
        changed(&mut settings, vec![mode, SettingChange::BlockThreshold(0)]);
        assert_eq!(Preset::of(&settings), None);
        for preset in [Preset::SipprotCompat, Preset::Standard] {
            let changes = preset.changes(&settings);
            changed(&mut settings, changes);
            assert_eq!(Preset::of(&settings), Some(preset));
            assert_eq!(
                settings.mode,
                EnforcementMode::Watch,
                "nothing begins to drop"
            );
        }
    }

    #[test]
    fn the_compatible_preset_is_flat_and_enforces_the_classic_rules_only() {
        let mut settings = Settings::default();
        let changes = Preset::SipprotCompat.changes(&settings);
        changed(&mut settings, changes);
        assert!(settings.has_single_block_time());
        let enforced = Rule::ALL
            .into_iter()
            .filter(|rule| settings.mode_of(*rule) == RuleMode::Enforce);
        assert_eq!(enforced.collect::<Vec<_>>(), CLASSIC);
    }

    #[test]
    fn a_preset_leaves_the_ports_and_what_a_block_closes_alone() {
        let ports = vec![
            PortRange {
                first: 5060,
                last: 5060,
            },
            PortRange {
                first: 5080,
                last: 5080,
            },
        ];
        for scope in [
            BlockScope::Signalling,
            BlockScope::Servers,
            BlockScope::Everything,
        ] {
            let mut settings = Settings {
                sip_ports: ports.clone(),
                block_scope: scope,
                ..Settings::default()
            };
            for preset in [Preset::SipprotCompat, Preset::Standard] {
                let changes = preset.changes(&settings);
                changed(&mut settings, changes);
                assert_eq!(Preset::of(&settings), Some(preset));
                assert_eq!((&settings.sip_ports, settings.block_scope), (&ports, scope));
            }
        }
    }
}
