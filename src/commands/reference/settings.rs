//! `settings.md`, from the OpenAPI document and the doc comments of rules, presets and policies.

use log_format::event::{Rule, RuleMode};
use log_format::time::format_seconds;
use projections::cluster::Preset;
use sensors::{Limit, Policy, Rate};
use serde::Deserialize;
use serde_json::Value;

use super::doc_comments::{comment_of, members};
use super::{check_page, read, table_head};

const POLICY_SOURCE: &str = "src/commands/policy.rs";

#[test]
fn the_page_has_every_setting_rule_preset_and_key_of_a_policy() {
    let sections = [
        settings(),
        rules(),
        presets(),
        policy_keys(),
        policy_limits(),
    ];
    check_page("settings.md", &sections.concat());
}

fn settings() -> String {
    let document: Value = serde_json::from_str(&read("api/golden/openapi.json")).unwrap();
    let settings = document["components"]["schemas"]["FirewallSettings"]["properties"]
        .as_object()
        .unwrap();
    let mut text = format!(
        "\n## Settings\n{}",
        table_head(&["setting", "range", "meaning"])
    );
    for (name, schema) in settings {
        let schema = match schema["$ref"].as_str() {
            Some(target) => document.pointer(target.trim_start_matches('#')).unwrap(),
            None => schema,
        };
        let meaning = schema["description"].as_str().unwrap();
        text.push_str(&format!("| `{name}` | {} | {meaning} |\n", range(schema)));
    }
    text
}

/// The bounds of a number or of a list; empty if the schema has none.
fn range(schema: &Value) -> String {
    if let Some(maximum) = schema.get("maximum") {
        return format!("{} to {maximum}", schema["minimum"]);
    }
    let Some(max_items) = schema.get("maxItems") else {
        return String::new();
    };
    match range(&schema["items"]).as_str() {
        "" => format!("up to {max_items} values"),
        item_range => format!("up to {max_items} values of {item_range}"),
    }
}

fn rules() -> String {
    let variants = members("log-format/src/event/attack.rs", "enum Rule");
    let mut text = format!(
        "\n## Rules\n{}",
        table_head(&["rule", "default mode", "what triggers it"])
    );
    let mut rules = Rule::ALL;
    rules.sort_by_key(|rule| rule.name());
    for rule in rules {
        let mode = RuleMode::default_for(rule).name();
        let trigger = comment_of(&variants, &format!("{rule:?}"));
        text.push_str(&format!("| `{}` | `{mode}` | {trigger} |\n", rule.name()));
    }
    text
}

fn presets() -> String {
    let variants = members("projections/src/cluster/presets.rs", "enum Preset");
    let mut text = format!("\n## Presets\n{}", table_head(&["preset", "meaning"]));
    for preset in Preset::ALL {
        let meaning = comment_of(&variants, &format!("{preset:?}"));
        text.push_str(&format!("| `{}` | {meaning} |\n", preset.name()));
    }
    text
}

fn policy_keys() -> String {
    let mut text = format!("\n## Policy files\n{}", table_head(&["key", "meaning"]));
    for key in members(POLICY_SOURCE, "struct PolicyFile") {
        text.push_str(&format!("| `{}` | {} |\n", key.name, key.comment));
    }
    text
}

fn policy_limits() -> String {
    let defaults = serde_json::to_value(Policy::default().limits).unwrap();
    let mut text = table_head(&["key in `[limits]`", "default", "meaning"]);
    for key in members("sensors/src/policy.rs", "struct Limits") {
        // Only a preset sets the switches among the limits.
        let default = &defaults[&key.name];
        if !default.is_boolean() {
            text.push_str(&format!(
                "| `{}` | {} | {} |\n",
                key.name,
                limit_text(default),
                key.comment
            ));
        }
    }
    text
}

fn limit_text(value: &Value) -> String {
    if let Ok(limit) = Limit::deserialize(value) {
        return format!(
            "{} in {}",
            limit.count,
            format_seconds(limit.within.as_secs())
        );
    }
    if let Ok(rate) = Rate::deserialize(value) {
        let per_minute = 60_000 / rate.every.as_millis();
        return format!("{per_minute} a minute, after a burst of {}", rate.burst);
    }
    value.to_string()
}
