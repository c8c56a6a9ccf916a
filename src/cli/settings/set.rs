//! `palisade settings set`: changes any setting by name. It takes values as `show` prints them.

use clap::Args;
use log_format::event::Rule;
use serde_json::{Value, json};

use super::{PATH, change, mode, number, plain, preset, rule, to_countries, to_preset, to_webhook};
use crate::address::seconds;
use crate::{Failure, Host, ask};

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
    let (name, whole) = (key.replace('-', "_"), value.join(" "));
    let wrong = |reason: String| refuse(format!("'{}' cannot be used; {reason}", whole.escape_debug()));
    let of_rule = key.strip_prefix("rules.").or_else(|| key.strip_prefix("rule "));
    if of_rule.is_some() || Rule::from_name(&key.replace('_', "-")).is_some() {
        let rule = rule(&of_rule.unwrap_or(key).replace('_', "-")).map_err(refuse)?.name();
        let mode = mode(&whole).map_err(wrong)?.name();
        return change(host, ("rules", json!({ rule: mode })), &format!("{rule}: {mode}"));
    }
    match name.as_str() {
        "preset" => to_preset(host, preset(&whole).map_err(wrong)?),
        "webhook" => to_webhook(host, if whole == "none" || whole.is_empty() { "off" } else { &whole }),
        "geo" => match words(&whole).map(str::to_owned).collect::<Vec<_>>().split_first() {
            Some((policy, countries)) if ["off", "allow", "deny"].contains(&policy.as_str()) => {
                to_countries(host, PATH, policy, countries)
            }
            Some(_) | None => {
                Err(wrong("write off, or allow or deny with countries, as in deny CN RU".to_owned()))
            }
        },
        _ => {
            let value = read(&name, value).map_err(refuse)?;
            let answer = ask(host, "PATCH", PATH, Some(&json!({ &name: value })))?;
            println!("{name}: {} (version {})", plain(&value), number(&answer, "version"));
            Ok(())
        }
    }
}

/// The value of a setting as the API takes it. The cluster checks its range.
fn read(name: &str, arguments: &[String]) -> Result<Value, String> {
    let whole = arguments.join(" ");
    match name {
        "bad_registrations_per_minute" | "block_threshold" | "feed_quorum" => {
            let number = whole.trim().parse::<u64>();
            number
                .map(Value::from)
                .map_err(|_| format!("'{}' is not a whole number, such as 3", whole.escape_debug()))
        }
        "mode" | "block_scope" => Ok(whole.into()),
        "sip_ports" => words(&whole).map(ports).collect(),
        // The name says the unit of a bare number.
        "block_seconds" => words(&whole)
            .map(|word| word.parse().or_else(|_| seconds(word)).map_err(|why| format!("'{word}': {why}")))
            .collect::<Result<Vec<u64>, String>>()
            .map(Value::from),
        "blocked_user_agents" if whole == "none" => Ok(json!([])),
        // A name may have blanks, so only commas and the shell separate them.
        "blocked_user_agents" => {
            let names = arguments.iter().flat_map(|argument| argument.split(',')).map(str::trim);
            Ok(names.filter(|name| !name.is_empty()).collect())
        }
        _ => Err(format!("no such setting can be changed; use {KEYS}")),
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', ' ']).filter(|word| !word.is_empty())
}

fn ports(word: &str) -> Result<Value, String> {
    let (first, last) = word.split_once('-').unwrap_or((word, word));
    match (first.parse::<u16>(), last.parse::<u16>()) {
        (Ok(first), Ok(last)) => Ok(json!({ "first": first, "last": last })),
        _ => Err(format!("'{}' is not a port or a range, such as 5060 or 5070-5079", word.escape_debug())),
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
            assert_eq!(plain(&read(name, &[shown.to_owned()]).unwrap()), shown);
        }
        assert_eq!(read("block_seconds", &["1h,".to_owned(), "1d".to_owned()]), Ok(json!([3_600, 86_400])));
    }

    #[test]
    fn a_wrong_value_is_quoted() {
        for (name, wrong) in [("sip_ports", "70000"), ("block_seconds", "1y"), ("feed_quorum", "-1")] {
            assert!(
                read(name, &[wrong.to_owned()]).unwrap_err().starts_with(&format!("'{wrong}'")),
                "{name}"
            );
        }
        assert!(read("version", &[]).unwrap_err().contains("use sip_ports,"));
    }

    #[test]
    fn every_setting_of_the_api_is_named() {
        let document: Value = serde_json::from_str(include_str!("../../../api/golden/openapi.json")).unwrap();
        let settings =
            document["components"]["schemas"]["FirewallSettings"]["properties"].as_object().unwrap();
        for name in settings.keys().filter(|name| !["rules", "version"].contains(&name.as_str())) {
            assert!(words(KEYS).any(|key| key == name), "{name}");
        }
    }
}
