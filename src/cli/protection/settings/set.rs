//! `palisade settings set`: changes any setting by name. It takes values as `show` prints them.

use api_types::protection::{FirewallSettingsPatch, Ports, SettingsChanged};
use clap::Args;
use log_format::event::Rule;

use super::{
    apply_preset, format_port_range, join_or_none, parse_preset, parse_rule, parse_rule_mode,
    set_countries, set_rule_mode, set_webhook,
};
use crate::protection::address::seconds;
use crate::{Failure, Host, requests};

const KEYS: &str = "sip_ports, bad_registrations_per_minute, block_seconds, block_threshold, blocked_user_agents, \
    mode, block_scope, geo, feed_quorum, webhook, preset, or the name of a rule";

#[derive(Args)]
pub struct Arguments {
    /// Name of a setting or a rule, as `palisade settings show` lists them, such as
    /// bad_registrations_per_minute
    key: String,
    /// New value, such as 20. A list has commas, as in 5060,5070-5079 or 1h,4h,1d, and replaces the
    /// whole list; none is the empty one
    #[arg(required = true, allow_negative_numbers = true)]
    value: Vec<String>,
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(Arguments { key, value, host }: &Arguments) -> Result<(), Failure> {
    let refuse = |reason: String| Failure::Usage(format!("{key}: {reason}"));
    let name = key.replace('-', "_");
    let joined_value = value.join(" ");
    let invalid_value = |reason: String| {
        refuse(format!(
            "'{}' cannot be used; {reason}",
            joined_value.escape_debug()
        ))
    };
    let rule_name = key
        .strip_prefix("rules.")
        .or_else(|| key.strip_prefix("rule "));
    if rule_name.is_some() || Rule::from_name(&key.replace('_', "-")).is_some() {
        let rule = parse_rule(&rule_name.unwrap_or(key).replace('_', "-")).map_err(refuse)?;
        return set_rule_mode(
            host,
            rule,
            parse_rule_mode(&joined_value).map_err(invalid_value)?,
        );
    }
    match name.as_str() {
        "preset" => apply_preset(host, parse_preset(&joined_value).map_err(invalid_value)?),
        "webhook" => set_webhook(
            host,
            if joined_value == "none" || joined_value.is_empty() {
                "off"
            } else {
                &joined_value
            },
        ),
        "geo" => match words(&joined_value)
            .map(str::to_owned)
            .collect::<Vec<_>>()
            .split_first()
        {
            Some((policy, countries)) if ["off", "allow", "deny"].contains(&policy.as_str()) => {
                set_countries(
                    host,
                    &api_change!(PATCH_FIREWALL_SETTINGS),
                    policy,
                    countries,
                )
            }
            Some(_) | None => Err(invalid_value(
                "write off, or allow or deny with countries, as in deny CN RU".to_owned(),
            )),
        },
        _ => {
            let (patch, value_text) = parse_setting(&name, value).map_err(refuse)?;
            let answer: SettingsChanged =
                requests::send(host, &api_change!(PATCH_FIREWALL_SETTINGS), &patch)?;
            println!("{name}: {value_text} (version {})", answer.version);
            Ok(())
        }
    }
}

/// Parses the change of one setting, and returns it with the value as `show` prints it. The cluster
/// checks the value's range.
fn parse_setting(
    name: &str,
    arguments: &[String],
) -> Result<(FirewallSettingsPatch, String), String> {
    let joined_value = arguments.join(" ");
    let number = || {
        let number = joined_value.trim().parse::<u64>();
        number.map_err(|_| {
            format!(
                "'{}' is not a whole number, such as 3",
                joined_value.escape_debug()
            )
        })
    };
    let mut patch = FirewallSettingsPatch::default();
    let value_text = match name {
        "bad_registrations_per_minute" => patch
            .bad_registrations_per_minute
            .insert(number()?)
            .to_string(),
        "block_threshold" => patch.block_threshold.insert(number()?).to_string(),
        "feed_quorum" => patch.feed_quorum.insert(number()?).to_string(),
        "mode" => patch.mode.insert(joined_value.as_str().into()).to_string(),
        "block_scope" => patch
            .block_scope
            .insert(joined_value.as_str().into())
            .to_string(),
        "sip_ports" => {
            let ranges = words(&joined_value)
                .map(parse_port_range)
                .collect::<Result<_, _>>()?;
            join_or_none(patch.sip_ports.insert(ranges).iter().map(format_port_range))
        }
        "block_seconds" => {
            // The setting's name gives the unit of a bare number.
            let length = |word: &str| {
                word.parse()
                    .or_else(|_| seconds(word))
                    .map_err(|why| format!("'{word}': {why}"))
            };
            join_or_none(
                patch
                    .block_seconds
                    .insert(words(&joined_value).map(length).collect::<Result<_, _>>()?),
            )
        }
        "blocked_user_agents" => {
            // A name may contain spaces, so split only at commas and between arguments.
            let names = arguments
                .iter()
                .flat_map(|argument| argument.split(','))
                .map(str::trim);
            let names = names
                .filter(|name| !name.is_empty() && joined_value != "none")
                .map(str::to_owned);
            join_or_none(patch.blocked_user_agents.insert(names.collect()))
        }
        _ => return Err(format!("no such setting can be changed; use {KEYS}")),
    };
    Ok((patch, value_text))
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', ' ']).filter(|word| !word.is_empty())
}

fn parse_port_range(word: &str) -> Result<Ports, String> {
    let (first, last) = word.split_once('-').unwrap_or((word, word));
    match (first.parse::<u16>(), last.parse::<u16>()) {
        (Ok(first), Ok(last)) => Ok(Ports { first, last }),
        _ => Err(format!(
            "'{}' is not a port or a range, such as 5060 or 5070-5079",
            word.escape_debug()
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_read_as_it_is_shown() {
        for (name, shown) in [
            ("sip_ports", "5060, 5070-5079"),
            ("block_seconds", "3600, 14400"),
            ("block_threshold", "0"),
            ("blocked_user_agents", "sipsak, Elite PBX"),
            ("blocked_user_agents", "none"),
            ("mode", "watch"),
        ] {
            assert_eq!(parse_setting(name, &[shown.to_owned()]).unwrap().1, shown);
        }
        let (patch, _) =
            parse_setting("block_seconds", &["1h,".to_owned(), "1d".to_owned()]).unwrap();
        assert_eq!(
            serde_json::to_string(&patch).unwrap(),
            r#"{"block_seconds":[3600,86400]}"#
        );
    }

    #[test]
    fn a_wrong_value_is_quoted() {
        for (name, input) in [
            ("sip_ports", "70000"),
            ("block_seconds", "1y"),
            ("feed_quorum", "-1"),
        ] {
            assert!(
                parse_setting(name, &[input.to_owned()])
                    .unwrap_err()
                    .starts_with(&format!("'{input}'")),
                "{name}"
            );
        }
        assert!(
            parse_setting("version", &[])
                .unwrap_err()
                .contains("use sip_ports,")
        );
    }

    #[test]
    fn every_setting_of_the_api_is_named() {
        let settings =
            serde_json::to_value(api_types::protection::FirewallSettings::default()).unwrap();
        let without_key = ["rules", "version", "chosen"];
        for name in settings
            .as_object()
            .unwrap()
            .keys()
            .filter(|name| !without_key.contains(&name.as_str()))
        {
            assert!(words(KEYS).any(|key| key == name), "{name}");
        }
    }
}
