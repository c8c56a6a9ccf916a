//! `palisade settings`: shows and changes the cluster's settings through the API.

mod set;

use api_types::cluster::PutNotifications;
use api_types::protection::{
    FirewallSettings, FirewallSettingsPatch, GeoPatch, GeoProtection, Ports, PutPreset,
    SettingsChanged,
};
use clap::{Args, Subcommand};
use log_format::event::{Rule, RuleMode};
use projections::cluster::Preset;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::endpoints;
use crate::client::ChangeRequest;
use crate::requests::Received;
use crate::{Failure, Format, Host, output, requests};

#[derive(Subcommand)]
pub enum Command {
    /// Show the settings
    Show(Show),
    /// Change one setting
    Set(set::Arguments),
    /// Change the settings to those of a preset
    ///
    /// With sipprot-compat, one spoofed packet with a blocked user agent closes the SIP ports to
    /// its apparent sender for an hour.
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
    /// A change that would cut off users or phones needs --confirm. It is then on trial for two
    /// minutes: keep it with `palisade settings confirm`, or it is reverted.
    Geo(ToGeo),
    /// Keep a change of countries, which is otherwise reverted after two minutes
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
    #[arg(value_parser = parse_preset)]
    preset: Preset,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct OfRule {
    /// Name of the rule, as `palisade settings show` lists it
    #[arg(value_parser = parse_rule)]
    rule: Rule,
    /// off: do not run the rule; observe: report, and block no address; enforce: block
    #[arg(value_parser = parse_rule_mode)]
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
    /// go on; servers: also all other ports of the virtual servers; everything: close all ports
    #[arg(value_parser = ["signalling", "servers", "everything"])]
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
    /// Try the change even if it cuts off signed-in users or registered phones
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
        Command::Preset(ToPreset { preset, host }) => apply_preset(host, *preset),
        Command::Rule(OfRule { rule, mode, host }) => set_rule_mode(host, *rule, *mode),
        Command::Mode(ToMode { mode, host }) => change(
            host,
            |patch| patch.mode = Some(mode.as_str().into()),
            &format!("mode: {mode}"),
        ),
        Command::Webhook(arguments) => configure_webhook(arguments),
        Command::FeedQuorum(ToQuorum { count, host }) => change(
            host,
            |patch| patch.feed_quorum = Some((*count).into()),
            &format!("feed_quorum: {count}"),
        ),
        Command::Scope(ToScope { scope, host }) => change(
            host,
            |patch| patch.block_scope = Some(scope.as_str().into()),
            &format!("block_scope: {scope}"),
        ),
        Command::Geo(arguments) => geo(arguments),
        Command::Endpoints(arguments) => endpoints::run(arguments),
        Command::Confirm(Confirm { host }) => confirm_countries(host),
    }
}

fn confirm_countries(host: &Host) -> Result<(), Failure> {
    if fetch_settings(host)?.geo.confirm_until.is_none() {
        output::set_result_member("confirmed", &false);
        println!("no change is on trial");
        return Ok(());
    }
    let answer: SettingsChanged =
        requests::send_empty(host, &api_change!(CONFIRM_FIREWALL_SETTINGS))?;
    output::set_result_member("confirmed", &true);
    println!("the countries are confirmed (version {})", answer.version);
    Ok(())
}

fn set_rule_mode(host: &Host, rule: Rule, mode: RuleMode) -> Result<(), Failure> {
    let rule = rule.name();
    let mode = mode.name();
    change(
        host,
        |patch| patch.rules = [(rule.into(), mode.into())].into(),
        &format!("{rule}: {mode}"),
    )
}

fn apply_preset(host: &Host, preset: Preset) -> Result<(), Failure> {
    let draft = |_: IgnoredAny| {
        Ok(PutPreset {
            preset: preset.name().into(),
        })
    };
    let answer: SettingsChanged = requests::read_modify_write(
        host,
        &api_path!(SHOW_FIREWALL_SETTINGS),
        &api_change!(CHANGE_FIREWALL_PRESET),
        draft,
    )?;
    println!("preset: {} (version {})", preset.name(), answer.version);
    Ok(())
}

fn configure_webhook(
    ToWebhook {
        url,
        form,
        test,
        host,
    }: &ToWebhook,
) -> Result<(), Failure> {
    // Set the URL first, since it is the only part that can be refused.
    if let Some(url) = url {
        set_webhook(host, url)?;
    }
    if let Some(form) = form {
        let body = PutNotifications {
            webhook_form: Some(form.as_str().into()),
            ..PutNotifications::default()
        };
        requests::send::<IgnoredAny>(host, &api_change!(CHANGE_NOTIFICATIONS), &body)?;
        println!("webhook form: {form}");
    }
    if *test {
        crate::mail::print_delivery_test(&requests::send_empty(host, &api_change!(TEST_WEBHOOK))?)
    } else {
        Ok(())
    }
}

fn set_webhook(host: &Host, url: &str) -> Result<(), Failure> {
    let new_url = if url == "off" { "" } else { url };
    let shortened_url =
        projections::common::url::shortened(&log_format::event::Text::new(url.as_bytes()))
            .visible();
    change(
        host,
        |patch| patch.webhook = Some(new_url.to_owned()),
        &format!("webhook: {shortened_url}"),
    )?;
    // Only a host's own configuration says where it may connect, so only a local host can be
    // checked here. The host also raises an alert.
    if !host.is_remote()
        && !new_url.is_empty()
        && let Some(reason) =
            actuators::fetch::Fetcher::new(host.load_config()?.outside, []).refusal_reason(new_url)
    {
        eprintln!("warning: the webhook will get no incidents: {reason}");
    }
    Ok(())
}

/// Changes one setting, and prints the result. The host leaves the other settings as they are, even
/// after a concurrent change.
fn change(
    host: &Host,
    edit: impl FnOnce(&mut FirewallSettingsPatch),
    result: &str,
) -> Result<(), Failure> {
    let mut patch = FirewallSettingsPatch::default();
    edit(&mut patch);
    let answer: SettingsChanged =
        requests::send(host, &api_change!(PATCH_FIREWALL_SETTINGS), &patch)?;
    println!("{result} (version {})", answer.version);
    Ok(())
}

fn geo(
    ToGeo {
        policy,
        countries,
        confirm,
        host,
    }: &ToGeo,
) -> Result<(), Failure> {
    let query = if *confirm { "confirm=true" } else { "" };
    let request = api_change!(PATCH_FIREWALL_SETTINGS).with_query(query);
    set_countries(host, &request, policy, countries)
}

/// The result of a change of countries: that member of the settings, as the host has sent it.
#[derive(Serialize, Deserialize)]
struct Countries {
    geo: Received<GeoProtection>,
}

fn set_countries(
    host: &Host,
    request: &ChangeRequest,
    policy: &str,
    countries: &[String],
) -> Result<(), Failure> {
    let patch = FirewallSettingsPatch {
        geo: Some(geo_patch(policy, countries)?),
        ..FirewallSettingsPatch::default()
    };
    requests::send::<IgnoredAny>(host, request, &patch)?;
    let current: Countries = requests::get(host, &api_path!(SHOW_FIREWALL_SETTINGS))?;
    output::merge_into_result(&current);
    println!("geo: {}", format_country_policy(&current.geo));
    Ok(())
}

/// Builds the change of the country policy. With `off`, the list of countries is kept for later
/// use.
fn geo_patch(policy: &str, countries: &[String]) -> Result<GeoPatch, Failure> {
    match (policy, countries) {
        ("off", []) => Ok(GeoPatch {
            enabled: Some(false),
            ..GeoPatch::default()
        }),
        ("off", _) => Err(Failure::Usage(
            "off takes no countries; write `palisade settings geo off`".to_owned(),
        )),
        (policy, []) => Err(Failure::Usage(format!(
            "{policy} needs countries, as in `palisade settings geo {policy} PL DE`"
        ))),
        (policy, countries) => {
            let code = |country: &String| match projections::common::parse_country(
                &country.to_uppercase(),
            ) {
                Some(code) => Ok(code.to_string()),
                None => Err(Failure::Usage(
                    projections::common::invalid_country_message(country),
                )),
            };
            let countries = countries
                .iter()
                .map(code)
                .collect::<Result<Vec<String>, Failure>>()?;
            Ok(GeoPatch {
                enabled: Some(true),
                policy: Some(policy.into()),
                countries: Some(countries),
            })
        }
    }
}

/// The countries that get through, as text.
pub(crate) fn format_country_policy(geo: &GeoProtection) -> String {
    let countries = if geo.enabled {
        format!("{} {}", geo.policy, join_or_none(&geo.countries))
    } else {
        "off".to_owned()
    };
    match geo.confirm_seconds {
        None => countries,
        Some(seconds) => format!(
            "{countries} (on trial for {seconds} s more: keep it with `palisade settings confirm`, or the countries \
             of before return)"
        ),
    }
}

fn show(Show { format, host }: &Show) -> Result<(), Failure> {
    let settings: Received<FirewallSettings> =
        requests::get(host, &api_path!(SHOW_FIREWALL_SETTINGS))?;
    match format {
        Format::Json => output::print_document(&settings),
        Format::Text => {
            for line in &settings_lines(&settings) {
                println!("{line}");
            }
        }
    }
    Ok(())
}

/// One line for each setting, and one for each rule.
fn settings_lines(settings: &FirewallSettings) -> Vec<String> {
    let FirewallSettings {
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
        preset,
        chosen: _,
        version,
    } = settings;
    let mut lines = vec![
        format!(
            "sip_ports: {}",
            join_or_none(sip_ports.iter().map(format_port_range))
        ),
        format!("bad_registrations_per_minute: {bad_registrations_per_minute}"),
        format!("block_seconds: {}", join_or_none(block_seconds)),
        format!("block_threshold: {block_threshold}"),
        format!("blocked_user_agents: {}", join_or_none(blocked_user_agents)),
        format!("mode: {mode}"),
        format!("block_scope: {block_scope}"),
        format!("geo: {}", format_country_policy(geo)),
        format!("feed_quorum: {feed_quorum}"),
        format!("webhook: {}", join_or_none([webhook])),
    ];
    lines.extend(
        rules
            .iter()
            .map(|(rule, mode)| format!("rule {rule}: {mode}")),
    );
    lines.extend([
        format!("preset: {}", join_or_none(preset)),
        format!("version: {version}"),
    ]);
    lines
}

/// Values with commas between them, or `none`.
fn join_or_none(values: impl IntoIterator<Item: ToString>) -> String {
    let text = values
        .into_iter()
        .map(|value| value.to_string())
        .collect::<Vec<_>>()
        .join(", ");
    if text.is_empty() {
        "none".to_owned()
    } else {
        text
    }
}

/// Formats a port range, such as `5060` or `5070-5079`.
fn format_port_range(Ports { first, last }: &Ports) -> String {
    if first == last {
        first.to_string()
    } else {
        format!("{first}-{last}")
    }
}

fn fetch_settings(host: &Host) -> Result<FirewallSettings, Failure> {
    requests::get(host, &api_path!(SHOW_FIREWALL_SETTINGS))
}

fn parse_preset(text: &str) -> Result<Preset, String> {
    let names = Preset::ALL.map(Preset::name).join(" or ");
    Preset::from_name(text).ok_or_else(|| format!("choose {names}"))
}

fn parse_rule(text: &str) -> Result<Rule, String> {
    let names = Rule::ALL.map(Rule::name).join(", ");
    Rule::from_name(text).ok_or_else(|| format!("choose one of {names}"))
}

fn parse_rule_mode(text: &str) -> Result<RuleMode, String> {
    RuleMode::from_name(text)
        .ok_or_else(|| "choose off, observe or enforce; account-fraud also has stop-new".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn geo(policy: &str, countries: &[&str]) -> GeoProtection {
        let countries = countries.iter().map(ToString::to_string).collect();
        GeoProtection {
            enabled: true,
            policy: policy.into(),
            countries,
            ..GeoProtection::default()
        }
    }

    #[test]
    fn each_setting_and_each_rule_has_a_line() {
        let settings = FirewallSettings {
            sip_ports: vec![
                Ports {
                    first: 5060,
                    last: 5060,
                },
                Ports {
                    first: 5070,
                    last: 5079,
                },
            ],
            bad_registrations_per_minute: 10,
            block_seconds: vec![3600, 14400],
            block_threshold: 3,
            mode: "block".into(),
            block_scope: "signalling".into(),
            geo: geo("deny", &["CN", "RU"]),
            feed_quorum: 1,
            rules: [("sweep".into(), "observe".into())].into(),
            version: 4,
            ..FirewallSettings::default()
        };
        assert_eq!(
            settings_lines(&settings),
            [
                "sip_ports: 5060, 5070-5079",
                "bad_registrations_per_minute: 10",
                "block_seconds: 3600, 14400",
                "block_threshold: 3",
                "blocked_user_agents: none",
                "mode: block",
                "block_scope: signalling",
                "geo: deny CN, RU",
                "feed_quorum: 1",
                "webhook: none",
                "rule sweep: observe",
                "preset: none",
                "version: 4"
            ]
        );
    }

    #[test]
    fn a_trial_says_how_long_it_takes_and_how_to_end_it() {
        let text = format_country_policy(&GeoProtection {
            confirm_seconds: Some(117),
            ..geo("allow", &["PL"])
        });
        assert!(
            text.starts_with("allow PL (on trial for 117 s more: "),
            "{text}"
        );
        assert!(text.contains("`palisade settings confirm`"), "{text}");
    }

    #[test]
    fn names_that_are_not_there_say_which_are() {
        assert_eq!(parse_preset("sipprot-compat"), Ok(Preset::SipprotCompat));
        assert_eq!(
            parse_preset("x"),
            Err("choose standard or sipprot-compat".to_owned())
        );
        assert_eq!(parse_rule("toll-fraud"), Ok(Rule::TollFraud));
        assert!(parse_rule("R1").unwrap_err().contains("bad-registrations"));
        assert_eq!(
            parse_rule_mode("on"),
            Err("choose off, observe or enforce; account-fraud also has stop-new".to_owned())
        );
    }
}
