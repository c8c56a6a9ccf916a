//! `palisade settings`: shows and changes the cluster's settings through the API.

mod set;

use clap::{Args, Subcommand};
use log_format::event::{Rule, RuleMode};
use projections::decide::Preset;
use serde_json::{Value, json};

use super::{Failure, Format, Host, ask, ask_if_unchanged, endpoints, output};

const PATH: &str = "/settings/firewall";

#[derive(Subcommand)]
pub enum Command {
    /// Show the settings
    Show(Show),
    /// Change one setting
    Set(set::Arguments),
    /// Change the settings to those of a preset
    Preset(ToPreset),
    /// Set a detection rule to off, observe or enforce
    Rule(OfRule),
    /// Set whether the hosts drop blocked addresses
    Mode(ToMode),
    /// Set the URL to which incidents are sent
    Webhook(ToWebhook),
    /// Set how many feeds must list an address before it is blocked
    FeedQuorum(ToQuorum),
    /// Set whether a block closes the signalling ports or all ports
    Scope(ToScope),
    /// Set which countries get through
    ///
    /// A change that would cut off people or phones needs --confirm. It is then on trial for two
    /// minutes: keep it with `palisade settings confirm`, or the countries of before return.
    Geo(ToGeo),
    /// Keep a change of countries that is on trial
    Confirm(Confirm),
    /// Show the names of telephone systems, or change them
    ///
    /// The console and the API show the name and the customer with every attack on the system.
    Endpoints(endpoints::Arguments),
}

#[derive(Args)]
pub struct Show {
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct ToPreset {
    /// standard: as in a new cluster; sipprot-compat: like sipPROT, every block lasts an hour and
    /// the fourth is permanent
    #[arg(value_parser = preset)]
    preset: Preset,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct OfRule {
    /// Name of the rule, as `palisade settings show` lists it
    #[arg(value_parser = rule)]
    rule: Rule,
    /// off: do not run the rule; observe: report, and block no address; enforce: block
    #[arg(value_parser = mode)]
    mode: RuleMode,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct ToMode {
    /// block: drop blocked addresses; watch: detect and show everything, and drop nothing
    #[arg(value_parser = ["watch", "block"])]
    mode: String,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct ToWebhook {
    /// URL that gets a POST request for each incident, or off
    #[arg(required_unless_present_any = ["form", "test"])]
    url: Option<String>,
    /// Body of the requests: all fields as json, or a sentence for slack or discord
    #[arg(long, value_parser = ["json", "slack", "discord"])]
    form: Option<String>,
    /// Send a test message from this host
    #[arg(long)]
    test: bool,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct ToQuorum {
    /// Number of feeds, from 1 to 16
    count: u32,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct ToScope {
    /// signalling: close the ports of SIP, DNS, TFTP and HTTP, so that calls from a shared address
    /// go on; everything: close all ports
    #[arg(value_parser = ["signalling", "everything"])]
    scope: String,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct ToGeo {
    /// allow: let only these countries through; deny: let all others through; off: let all through
    #[arg(value_parser = ["off", "allow", "deny"])]
    policy: String,
    /// Country codes of two letters (ISO 3166-1), such as PL DE
    countries: Vec<String>,
    /// Try the change even if it cuts off people who are signed in or phones that are registered
    #[arg(long)]
    confirm: bool,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Confirm {
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Show(arguments) => show(arguments),
        Command::Set(arguments) => set::run(arguments),
        Command::Preset(ToPreset { preset, host }) => to_preset(host, *preset),
        Command::Rule(OfRule { rule, mode, host }) => {
            let (rule, mode) = (rule.name(), mode.name());
            change(host, ("rules", json!({ rule: mode })), &format!("{rule}: {mode}"))
        }
        Command::Mode(ToMode { mode, host }) => change(host, ("mode", json!(mode)), &format!("mode: {mode}")),
        Command::Webhook(arguments) => webhook(arguments),
        Command::FeedQuorum(ToQuorum { count, host }) => {
            change(host, ("feed_quorum", json!(count)), &format!("feed_quorum: {count}"))
        }
        Command::Scope(ToScope { scope, host }) => {
            change(host, ("block_scope", json!(scope)), &format!("block_scope: {scope}"))
        }
        Command::Geo(arguments) => geo(arguments),
        Command::Endpoints(arguments) => endpoints::run(arguments),
        Command::Confirm(Confirm { host }) => {
            let before = read(host)?.0;
            if before.pointer("/geo/confirm_until").is_none_or(Value::is_null) {
                output::set("confirmed", &false);
                println!("no change is on trial");
                return Ok(());
            }
            let answer = ask(host, "POST", "/settings/firewall/confirm", Some(&json!({})))?;
            output::set("confirmed", &true);
            println!("the countries are confirmed (version {})", number(&answer, "version"));
            Ok(())
        }
    }
}

fn to_preset(host: &Host, preset: Preset) -> Result<(), Failure> {
    let (_, version) = read(host)?;
    let body = json!({ "preset": preset.name() });
    let answer = ask_if_unchanged(host, ("PUT", "/settings/firewall/preset"), &body, version)?;
    println!("preset: {} (version {})", preset.name(), number(&answer, "version"));
    Ok(())
}

fn webhook(ToWebhook { url, form, test, host }: &ToWebhook) -> Result<(), Failure> {
    if let Some(form) = form {
        ask(host, "PUT", "/notifications", Some(&json!({ "webhook_form": form })))?;
        println!("webhook form: {form}");
    }
    if let Some(url) = url {
        to_webhook(host, url)?;
    }
    if *test { super::mail::print_delivery_test(&ask(host, "POST", "/webhook/test", None)?) } else { Ok(()) }
}

fn to_webhook(host: &Host, url: &str) -> Result<(), Failure> {
    let wanted = if url == "off" { "" } else { url };
    change(host, ("webhook", json!(wanted)), &format!("webhook: {url}"))?;
    // Only its configuration says where a host may connect; the host raises an alert, too.
    if !host.is_remote()
        && !wanted.is_empty()
        && let Some(reason) = actuators::fetch::Fetcher::new(host.load()?.outside, []).objection(wanted)
    {
        eprintln!("warning: the webhook will get no incidents: {reason}");
    }
    Ok(())
}

/// Changes one setting, leaves the others, and prints the result.
fn change(host: &Host, (field, value): (&str, Value), result: &str) -> Result<(), Failure> {
    let (settings, version) = read(host)?;
    let answer = ask_if_unchanged(host, ("PUT", PATH), &with(settings, field, value), version)?;
    println!("{result} (version {})", number(&answer, "version"));
    Ok(())
}

fn with(mut settings: Value, field: &str, value: Value) -> Value {
    if let Some(fields) = settings.as_object_mut() {
        fields.insert(field.to_owned(), value);
    }
    settings
}

fn geo(ToGeo { policy, countries, confirm, host }: &ToGeo) -> Result<(), Failure> {
    to_countries(host, if *confirm { "/settings/firewall?confirm=true" } else { PATH }, policy, countries)
}

fn to_countries(host: &Host, path: &str, policy: &str, countries: &[String]) -> Result<(), Failure> {
    let (settings, version) = read(host)?;
    let wanted = match (policy, countries) {
        ("off", []) => {
            let held = settings.get("geo");
            let kept = |name: &str| held.and_then(|geo| geo.get(name)).cloned().unwrap_or_default();
            json!({ "enabled": false, "policy": kept("policy"), "countries": kept("countries") })
        }
        ("off", _) => {
            return Err(Failure::Usage(
                "off takes no countries; write `palisade settings geo off`".to_owned(),
            ));
        }
        (policy, []) => {
            return Err(Failure::Usage(format!(
                "{policy} needs countries, as in `palisade settings geo {policy} PL DE`"
            )));
        }
        (policy, countries) => {
            let code = |country: &String| match projections::read_country(&country.to_uppercase()) {
                Some(code) => Ok(code.to_string()),
                None => Err(Failure::Usage(projections::not_a_country(country))),
            };
            let countries = countries.iter().map(code).collect::<Result<Vec<String>, Failure>>()?;
            json!({ "enabled": true, "policy": policy, "countries": countries })
        }
    };
    ask_if_unchanged(host, ("PUT", path), &with(settings, "geo", wanted), version)?;
    let (settings, _) = read(host)?;
    let now = settings.get("geo").unwrap_or(&Value::Null);
    output::set("geo", now);
    println!("geo: {}", countries_of(now));
    Ok(())
}

/// The countries that get through, as text.
pub(crate) fn countries_of(geo: &Value) -> String {
    let is_on = geo.get("enabled").and_then(Value::as_bool).unwrap_or_default();
    let text = |name: &str| geo.get(name).map(plain).unwrap_or_default();
    let countries =
        if is_on { format!("{} {}", text("policy"), text("countries")) } else { "off".to_owned() };
    match geo.get("confirm_seconds").and_then(Value::as_u64) {
        None => countries,
        Some(seconds) => format!(
            "{countries} (on trial for {seconds} s more: keep it with `palisade settings confirm`, or the countries \
             of before return)"
        ),
    }
}

fn show(Show { format, host }: &Show) -> Result<(), Failure> {
    let (settings, _) = read(host)?;
    match format {
        Format::Json => output::document(&settings),
        Format::Text => text(&settings).iter().for_each(|line| println!("{line}")),
    }
    Ok(())
}

/// One line for each setting, and one for each rule.
fn text(settings: &Value) -> Vec<String> {
    let fields = settings.as_object().into_iter().flatten();
    let lines = fields.flat_map(|(name, value)| match value.as_object() {
        Some(_) if name == "geo" => vec![format!("geo: {}", countries_of(value))],
        Some(rules) => rules.iter().map(|(rule, mode)| format!("rule {rule}: {}", plain(mode))).collect(),
        None => vec![format!("{name}: {}", plain(value))],
    });
    lines.collect()
}

/// A value as text; a range of ports as `5060-5089`.
fn plain(value: &Value) -> String {
    if let Some(items) = value.as_array() {
        if items.is_empty() {
            return "none".to_owned();
        }
        return items.iter().map(plain).collect::<Vec<_>>().join(", ");
    }
    let end = |key: &str| value.get(key).and_then(Value::as_u64);
    match (end("first"), end("last"), value.as_str()) {
        (Some(first), Some(last), _) if first == last => first.to_string(),
        (Some(first), Some(last), _) => format!("{first}-{last}"),
        (_, _, Some("")) => "none".to_owned(),
        (_, _, Some(text)) => text.to_owned(),
        (_, _, None) if value.is_null() => "none".to_owned(),
        (_, _, None) => value.to_string(),
    }
}

fn read(host: &Host) -> Result<(Value, u64), Failure> {
    let settings = ask(host, "GET", PATH, None)?;
    let version = number(&settings, "version");
    Ok((settings, version))
}

fn number(value: &Value, key: &str) -> u64 {
    value.get(key).and_then(Value::as_u64).unwrap_or_default()
}

fn preset(text: &str) -> Result<Preset, String> {
    let names = Preset::ALL.map(Preset::name).join(" or ");
    Preset::from_name(text).ok_or_else(|| format!("choose {names}"))
}

fn rule(text: &str) -> Result<Rule, String> {
    let names = Rule::ALL.map(Rule::name).join(", ");
    Rule::from_name(text).ok_or_else(|| format!("choose one of {names}"))
}

fn mode(text: &str) -> Result<RuleMode, String> {
    RuleMode::from_name(text).ok_or_else(|| "choose off, observe or enforce".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_setting_and_each_rule_has_a_line() {
        let settings = json!({
            "block_seconds": [3600, 14400], "mode": "block",
            "geo": { "enabled": true, "policy": "deny", "countries": ["CN", "RU"], "confirm_seconds": null }, "rules": { "sweep": "observe" }, "preset": null,
            "sip_ports": [{ "first": 5060, "last": 5060 }, { "first": 5070, "last": 5079 }],
        });
        assert_eq!(
            text(&settings),
            [
                "block_seconds: 3600, 14400",
                "mode: block",
                "geo: deny CN, RU",
                "rule sweep: observe",
                "preset: none",
                "sip_ports: 5060, 5070-5079"
            ]
        );
    }

    #[test]
    fn a_trial_says_how_long_it_takes_and_how_to_end_it() {
        let geo = json!({ "enabled": true, "policy": "allow", "countries": ["PL"], "confirm_seconds": 117 });
        let said = countries_of(&geo);
        assert!(said.starts_with("allow PL (on trial for 117 s more: "), "{said}");
        assert!(said.contains("`palisade settings confirm`"), "{said}");
    }

    #[test]
    fn names_that_are_not_there_say_which_are() {
        assert_eq!(preset("sipprot-compat"), Ok(Preset::SipprotCompat));
        assert_eq!(preset("x"), Err("choose standard or sipprot-compat".to_owned()));
        assert_eq!(rule("toll-fraud"), Ok(Rule::TollFraud));
        assert!(rule("R1").unwrap_err().contains("bad-registrations"));
        assert_eq!(mode("on"), Err("choose off, observe or enforce".to_owned()));
    }
}
