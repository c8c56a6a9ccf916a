//! `palisade backtest`: who would have been blocked with other settings, judged by reported
//! attacks.
//!
//! | source | compares with | knows registered phones |
//! |---|---|---|
//! | data directory | the blocks of that time | none: the log does not have them |
//! | running host | blocks by the current settings | those of its own telephone systems |

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use cli::progress::{Extent, Progress, Unit};
use cli::{Failure, Format, Host, ask, output};
use log_format::disk::StdDisk;
use log_format::envelope::Envelope;
use log_format::event::{Event, Rule, RuleMode, SettingsEvent, Text};
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use log_format::verify::{self, LogView};
use projections::backtest::{Backtest, Penalties};
use projections::decide::{Model, Settings};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::log::{Until, since};
use super::policy::Other;
use super::replay::{check_reached, plain};

#[derive(Args)]
pub(super) struct Arguments {
    /// Read this data directory, or a copy, instead of asking the running host. Only the running
    /// host knows which sources registered recently
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Policy file with the settings to try, in the format of `palisade capture --policy`
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
    /// Start of the period: a log index, or a time such as 2026-01-02T03:04:05Z [default: a day
    /// ago; with --data, the start of the log]
    #[arg(long, value_name = "N|TIME", value_parser = since)]
    since: Option<Until>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

/// The settings that decide who is blocked, in the API's format.
#[derive(Serialize, Deserialize)]
struct Shown {
    bad_registrations_per_minute: u32,
    block_seconds: Vec<u64>,
    block_threshold: u32,
    blocked_user_agents: Vec<String>,
    rules: BTreeMap<String, String>,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let other = Other::read(&arguments.policy)?;
    for key in other.ignored() {
        eprintln!("{key} is ignored: the log has no data to test it with");
    }
    let compared = match &arguments.data {
        Some(data) => offline(arguments, data, &other)?,
        None => live(arguments, &other)?,
    };
    match arguments.format {
        Format::Json => output::document(&compared),
        Format::Text => lines(&compared).iter().for_each(|line| println!("{line}")),
    }
    Ok(())
}

fn live(arguments: &Arguments, other: &Other) -> Result<Value, Failure> {
    let host = &arguments.host;
    let mut wanted = ask(host, "GET", "/settings/firewall", None)?;
    let shown = Shown::deserialize(&wanted).context("read the host's settings")?;
    let settings = other.over(&shown.settings(), Timestamp::default())?;
    let shown = serde_json::to_value(Shown::of(&settings)).context("write the settings")?;
    if let (Some(wanted), Value::Object(shown)) = (wanted.as_object_mut(), shown) {
        wanted.extend(shown);
    }
    let since = arguments.since.map(|since| format!("?since={since}")).unwrap_or_default();
    ask(host, "POST", &format!("/settings/firewall/preview{since}"), Some(&wanted))
}

impl Shown {
    fn of(settings: &Settings) -> Self {
        let rules = Rule::ALL.into_iter();
        Self {
            bad_registrations_per_minute: settings.bad_registrations_per_minute,
            block_seconds: settings.block_seconds.clone(),
            block_threshold: settings.block_threshold,
            blocked_user_agents: settings.blocked_user_agents.iter().map(Text::visible).collect(),
            rules: rules
                .map(|rule| (rule.name().to_owned(), settings.mode_of(rule).name().to_owned()))
                .collect(),
        }
    }

    fn settings(&self) -> Settings {
        let rules = self.rules.iter();
        let modes =
            rules.filter_map(|(rule, mode)| Some((Rule::from_name(rule)?, RuleMode::from_name(mode)?)));
        let modes = modes.filter(|(rule, mode)| *mode != RuleMode::standard(*rule));
        Settings {
            bad_registrations_per_minute: self.bad_registrations_per_minute,
            block_seconds: self.block_seconds.clone(),
            block_threshold: self.block_threshold,
            blocked_user_agents: self
                .blocked_user_agents
                .iter()
                .map(|agent| Text::new(agent.as_bytes()))
                .collect(),
            rule_modes: modes.collect(),
            ..Settings::default()
        }
    }
}

fn offline(arguments: &Arguments, data: &Path, other: &Other) -> Result<Value, Failure> {
    let log = LogView::open(&StdDisk, data).with_context(|| format!("read the log in {}", data.display()))?;
    check_reached(&log, arguments.since, "--since")?;
    let judged = judge(&log, arguments.since, other)?;
    let compared = api::offline::backtested((&judged.was, &judged.would), (judged.since, judged.until));
    Ok(serde_json::to_value(compared).context("write the result")?)
}

struct Judged {
    was: Penalties,
    would: Backtest,
    since: Timestamp,
    until: Timestamp,
}

fn judge(log: &LogView<StdDisk>, since: Option<Until>, other: &Other) -> Result<Judged, Failure> {
    let (mut before, mut settings) = (Model::default(), Settings::default());
    let mut judged: Option<Judged> = None;
    let commit = log.hard_state().commit;
    let mut progress = Progress::new(Unit::Entries);
    for entry in log.entries(LogIndex::new(1)) {
        let entry = entry.context("read an entry")?;
        progress.show("reading the log", Extent { done: entry.index.get(), total: Some(commit.get()) });
        if commit < entry.index {
            break; // Uncommitted entries may still be replaced.
        }
        let index = entry.index;
        let envelope = verify::decode(&entry).with_context(|| format!("decode entry {index}"))?;
        let Some(envelope) = envelope else { continue };
        let at = envelope.accepted_at;
        if judged.is_none() && since.is_none_or(|since| since.is_reached(index, at)) {
            let would = Backtest::new(std::mem::take(&mut before), other.over(&settings, at)?);
            judged = Some(Judged { was: Penalties::default(), would, since: at, until: at });
        }
        let is_changed = fold_settings(&mut settings, &envelope);
        match &mut judged {
            None => before.evolve(index, &envelope),
            Some(judged) => {
                judged.was.note(&envelope);
                judged.would.fold(index, &envelope);
                judged.until = at;
                if is_changed {
                    judged.would.set(other.over(&settings, at)?);
                }
            }
        }
    }
    judged.ok_or_else(|| {
        Failure::Usage("--since: the log has no entries after that time; use an earlier one".to_owned())
    })
}

fn fold_settings(settings: &mut Settings, envelope: &Envelope) -> bool {
    let before = settings.version;
    for recorded in &envelope.events {
        if let Event::Settings(event @ SettingsEvent::Changed(_)) = &recorded.event {
            settings.evolve(event);
        }
    }
    settings.version != before
}

/// The result as sentences, and one line for each source.
fn lines(found: &Value) -> Vec<String> {
    let text = |name: &str| plain(found.get(name).unwrap_or(&Value::Null));
    let count =
        |change: &str| found.pointer(&format!("/counts/{change}")).and_then(Value::as_u64).unwrap_or(0);
    let mut lines = vec![
        format!("{} observations from {} to {}", text("observations"), text("since"), text("until")),
        format!("blocked sources: {}, with this policy: {}", text("blocked_now"), text("blocked_then")),
    ];
    if text("erased") != "0" {
        lines.push(format!("{} older observations are erased and left out", text("erased")));
    }
    if let Some(registered) = found.get("registered").and_then(Value::as_u64) {
        lines.push(format!("of the sources below, {registered} registered here recently"));
    }
    let items: Vec<&Value> = found.get("items").and_then(Value::as_array).into_iter().flatten().collect();
    for (change, outcome) in [
        ("blocked", "would have been blocked and were not"),
        ("spared", "were blocked and would not have been"),
        ("harder", "would have been blocked more strictly"),
        ("milder", "would have been blocked less strictly"),
    ] {
        let named = items.iter().filter(|item| item.get("change").is_some_and(|held| held == change));
        let named: Vec<String> = named.map(|item| source(item)).collect();
        if !named.is_empty() {
            let more = if (named.len() as u64) < count(change) { ", some of them" } else { "" };
            lines.push(format!("{} {outcome}{more}:", count(change)));
            lines.extend(named);
        }
    }
    lines
}

fn source(item: &Value) -> String {
    let penalty = |when: &str| {
        let penalty = item.get(when).filter(|penalty| !penalty.is_null())?;
        let [since, sanction, rule, evidence] = ["since", "sanction", "rule", "evidence"]
            .map(|name| plain(penalty.get(name).unwrap_or(&Value::Null)));
        Some(format!("{sanction} at {since} ({rule}, {evidence})"))
    };
    let penalties: Vec<String> = [penalty("was"), penalty("would")].into_iter().flatten().collect();
    let registered =
        if item.get("registered") == Some(&true.into()) { "  registered here recently" } else { "" };
    format!("  {}  {}{registered}", plain(item.get("source").unwrap_or(&Value::Null)), penalties.join(" -> "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn settings_survive_a_round_trip() {
        let settings = Settings::default();
        assert_eq!(Shown::of(&settings).settings(), settings);
    }

    #[test]
    fn sources_are_listed_under_their_change() {
        let would =
            json!({ "since": "T", "blocks": 1, "sanction": "block", "rule": "sweep", "evidence": "proven" });
        let found = json!({
            "since": "A", "until": "B", "observations": 9, "erased": 0, "blocked_now": 1, "blocked_then": 2, "registered": 1,
            "counts": { "blocked": 2, "spared": 0, "harder": 0, "milder": 0 },
            "items": [{ "source": "192.0.2.1", "change": "blocked", "registered": true, "was": null, "would": would }],
        });
        assert_eq!(
            lines(&found),
            [
                "9 observations from A to B",
                "blocked sources: 1, with this policy: 2",
                "of the sources below, 1 registered here recently",
                "2 would have been blocked and were not, some of them:",
                "  192.0.2.1  block at T (sweep, proven)  registered here recently",
            ]
        );
    }
}
