//! `palisade backtest`: who would have been blocked with other settings, judged by reported
//! attacks.
//!
//! | source | compares with | knows registered phones |
//! |---|---|---|
//! | data directory | the blocks of that time | none: the log does not have them |
//! | running host | blocks by the current settings | those of its own telephone systems |

use std::path::{Path, PathBuf};

use anyhow::Context;
use api_types::Time;
use api_types::protection::{
    BacktestChange, Backtested, BacktestedSource, FirewallSettings, Penalty, PutFirewallSettings,
};
use clap::Args;
use cli::progress::{Extent, Progress, Unit};
use cli::requests::Received;
use cli::{Failure, Format, Host, output, requests};
use log_format::disk::StdDisk;
use log_format::envelope::Envelope;
use log_format::event::{Event, Rule, RuleMode, SettingsEvent, Text};
use log_format::time::Timestamp;
use log_format::verify::{self, LogView};
use projections::cluster::Settings;
use projections::model::Model;
use projections::model::backtest::{Backtest, Penalties};

use super::log::{Until, parse_since};
use super::policy::PolicyOverrides;
use super::replay::require_committed;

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
    #[arg(long, value_name = "N|TIME", value_parser = parse_since)]
    since: Option<Until>,
    /// Output format
    #[arg(long, default_value = "text")]
    format: Format,
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let overrides = PolicyOverrides::read(&arguments.policy)?;
    for key in overrides.ignored_keys() {
        eprintln!("{key} is ignored: the log has no data to test it with");
    }
    let result = match &arguments.data {
        Some(data) => backtest_data_folder(arguments, data, &overrides)?,
        None => backtest_on_host(arguments, &overrides)?,
    };
    match arguments.format {
        Format::Json => output::print_document(&result),
        Format::Text => {
            for line in &lines(&result) {
                println!("{line}");
            }
        }
    }
    Ok(())
}

fn backtest_on_host(
    arguments: &Arguments,
    overrides: &PolicyOverrides,
) -> Result<Received<Backtested>, Failure> {
    let host = &arguments.host;
    let current: FirewallSettings = requests::get(host, &api_path!(SHOW_FIREWALL_SETTINGS))?;
    let body = preview_request(
        &overrides.apply_to(&blocking_settings(&current), Timestamp::default())?,
        &current,
    );
    let since = arguments
        .since
        .map(|since| format!("since={since}"))
        .unwrap_or_default();
    requests::send(
        host,
        &api_change!(PREVIEW_SETTINGS).with_query(&since),
        &body,
    )
}

/// The host's settings that decide who is blocked; the others have their defaults.
fn blocking_settings(current: &FirewallSettings) -> Settings {
    let rules = current.rules.iter();
    let modes = rules.filter_map(|(rule, mode)| {
        Some((Rule::from_name(rule)?, RuleMode::from_name(mode.as_str())?))
    });
    let modes = modes.filter(|(rule, mode)| *mode != RuleMode::default_for(*rule));
    let agents = current
        .blocked_user_agents
        .iter()
        .map(|agent| Text::new(agent.as_bytes()));
    Settings {
        bad_registrations_per_minute: current.bad_registrations_per_minute,
        block_seconds: current.block_seconds.clone(),
        block_threshold: current.block_threshold,
        blocked_user_agents: agents.collect(),
        rule_modes: modes.collect(),
        ..Settings::default()
    }
}

/// The settings of `tried` that decide who is blocked, and the host's for the rest.
fn preview_request(tried: &Settings, current: &FirewallSettings) -> PutFirewallSettings {
    PutFirewallSettings {
        bad_registrations_per_minute: tried.bad_registrations_per_minute.into(),
        block_seconds: tried.block_seconds.clone(),
        block_threshold: tried.block_threshold.into(),
        blocked_user_agents: tried
            .blocked_user_agents
            .iter()
            .map(Text::visible)
            .collect(),
        rules: Rule::ALL
            .map(|rule| (rule.name().into(), tried.mode_of(rule).name().into()))
            .into(),
        ..PutFirewallSettings::keeping(current)
    }
}

fn backtest_data_folder(
    arguments: &Arguments,
    data: &Path,
    overrides: &PolicyOverrides,
) -> Result<Received<Backtested>, Failure> {
    let log = LogView::open(&StdDisk, data)
        .with_context(|| format!("read the log in {}", data.display()))?;
    require_committed(&log, arguments.since, "--since")?;
    let result = run_backtest(&log, arguments.since, overrides)?;
    Ok(api::offline::backtested(&result.was, &result.would, result.since, result.until).into())
}

struct BacktestResult {
    was: Penalties,
    would: Backtest,
    since: Timestamp,
    until: Timestamp,
}

fn run_backtest(
    log: &LogView<StdDisk>,
    since: Option<Until>,
    overrides: &PolicyOverrides,
) -> Result<BacktestResult, Failure> {
    let commit = log.hard_state().commit;
    let mut result = None::<BacktestResult>;
    let saved = node::state::load_newest(log.history(), &[], |saved| {
        saved.last <= commit && since.is_some_and(|since| !since.is_reached(saved.last, saved.at))
    });
    let mut model: Model = saved.map(|(_, state)| state.model).unwrap_or_default();
    let mut settings = model.settings().clone();
    let mut progress = Progress::new(Unit::Entries);
    for entry in log.entries(model.applied().next()) {
        let entry = entry.context("read an entry")?;
        progress.show(
            "reading the log",
            Extent {
                done: entry.index.get(),
                total: Some(commit.get()),
            },
        );
        if commit < entry.index {
            break; // Uncommitted entries may still be replaced.
        }
        let index = entry.index;
        let envelope = verify::decode(&entry).with_context(|| format!("decode entry {index}"))?;
        let Some(envelope) = envelope else { continue };
        let at = envelope.accepted_at;
        if result.is_none() && since.is_none_or(|since| since.is_reached(index, at)) {
            let backtest = Backtest::new(
                std::mem::take(&mut model),
                overrides.apply_to(&settings, at)?,
            );
            result = Some(BacktestResult {
                was: Penalties::default(),
                would: backtest,
                since: at,
                until: at,
            });
        }
        let is_changed = fold_settings(&mut settings, &envelope);
        match &mut result {
            None => model.evolve(index, &envelope),
            Some(result) => {
                result.was.record_blocks(&envelope);
                result.would.fold(index, &envelope);
                result.until = at;
                if is_changed {
                    result
                        .would
                        .set_settings(overrides.apply_to(&settings, at)?);
                }
            }
        }
    }
    result.ok_or_else(|| {
        Failure::Usage(
            "--since: the log has no entries after that time; use an earlier one".to_owned(),
        )
    })
}

/// Applies an entry's changes to `settings`, and returns whether it had any.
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
fn lines(result: &Backtested) -> Vec<String> {
    let Backtested {
        since: Time(since),
        until: Time(until),
        observations,
        erased,
        counts,
        ..
    } = result;
    let mut lines = vec![
        format!("{observations} observations from {since} to {until}"),
        format!(
            "blocked sources: {}, with this policy: {}",
            result.blocked_now, result.blocked_then
        ),
    ];
    if *erased != 0 {
        lines.push(format!(
            "{erased} older observations are erased and left out"
        ));
    }
    if let Some(registered) = result.registered {
        lines.push(format!(
            "of the sources below, {registered} registered here recently"
        ));
    }
    for (change, count, outcome) in [
        (
            BacktestChange::Blocked,
            counts.blocked,
            "would have been blocked and were not",
        ),
        (
            BacktestChange::Spared,
            counts.spared,
            "were blocked and would not have been",
        ),
        (
            BacktestChange::Harder,
            counts.harder,
            "would have been blocked more strictly",
        ),
        (
            BacktestChange::Milder,
            counts.milder,
            "would have been blocked less strictly",
        ),
    ] {
        let source_lines: Vec<String> = result
            .items
            .iter()
            .filter(|item| item.change == change)
            .map(format_source)
            .collect();
        if !source_lines.is_empty() {
            let more = if source_lines.len() < count {
                ", some of them"
            } else {
                ""
            };
            lines.push(format!("{count} {outcome}{more}:"));
            lines.extend(source_lines);
        }
    }
    lines
}

fn format_source(item: &BacktestedSource) -> String {
    let penalty =
        |Penalty {
             since: Time(since),
             sanction,
             rule,
             evidence,
             blocks: _,
         }: &Penalty| { format!("{sanction} at {since} ({rule}, {evidence})") };
    let penalties: Vec<String> = item.was.iter().chain(&item.would).map(penalty).collect();
    let registered = if item.registered == Some(true) {
        "  registered here recently"
    } else {
        ""
    };
    format!("  {}  {}{registered}", item.source, penalties.join(" -> "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn settings_survive_a_round_trip() {
        let settings = Settings::default();
        let sent =
            serde_json::to_value(preview_request(&settings, &FirewallSettings::default())).unwrap();
        assert_eq!(
            blocking_settings(&serde_json::from_value(sent).unwrap()),
            settings
        );
    }

    #[test]
    fn sources_are_listed_under_their_change() {
        let would = json!({ "since": "T", "blocks": 1, "sanction": "block", "rule": "sweep", "evidence": "proven" });
        let found = json!({
            "since": "A", "until": "B", "observations": 9, "erased": 0, "blocked_now": 1, "blocked_then": 2, "registered": 1,
            "counts": { "blocked": 2, "spared": 0, "harder": 0, "milder": 0 },
            "items": [{ "source": "192.0.2.1", "change": "blocked", "registered": true, "was": null, "would": would }],
        });
        assert_eq!(
            lines(&serde_json::from_value(found).unwrap()),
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
