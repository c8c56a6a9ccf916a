//! `palisade readiness`: whether the cluster would survive a failure, and its defaults.

use api_types::compute::{
    AlertReadiness, BackupReadiness, DefaultsEffect, HostReadiness, PutDefaults, Readiness,
    SafetyDefaults, format_seconds,
};
use clap::{Args, Subcommand};

use crate::compute::{List, format_time, parse_word, print_name_value_rows, query_string};
use crate::print::{counted, escape_for_terminal};
use crate::requests::{Received, get, send};
use crate::table::Table;
use crate::{Failure, Format, Host, output};

/// The maximum number of servers that are named in one line.
const MAX_LISTED_NAMES: usize = 8;

const HOSTS: Table<HostReadiness, 5> = Table {
    headings: [
        "IF IT DIES",
        "FAIL OVER",
        "NEED A PERSON",
        "NO REPLICA",
        "LOST AT MOST",
    ],
    row: |host| {
        let lost = match host.loss_seconds {
            _ if !host.no_copy.is_empty() => "all since the last backup".to_owned(),
            None | Some(0) => "nothing".to_owned(),
            Some(seconds) => format!("the last {}", format_seconds(seconds)),
        };
        let [back, waiting, without] = [&host.fail_over, &host.require_person, &host.no_copy]
            .map(|names| names.len().to_string());
        [
            escape_for_terminal(&host.name),
            back,
            waiting,
            without,
            lost,
        ]
    },
    empty: "no host runs servers",
};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    list: List,
}

#[derive(Subcommand)]
enum Command {
    /// Show or change the defaults for replication, failover and backups. A server's own settings
    /// override them
    ///
    /// A change applies to existing servers too. `--copy-every off` also removes the recovery
    /// points that the defaults have made. Your own jobs run in addition to the defaults.
    Defaults(Defaults),
}

#[derive(Args)]
struct Defaults {
    /// The replication interval of each server: a time such as 5m, or off
    #[arg(long, value_name = "TIME")]
    copy_every: Option<String>,
    /// How a server is taken over when its host is down
    #[arg(long, value_name = "MODE", value_parser = ["automatic", "manual"])]
    failover: Option<String>,
    /// The dataset in which each server is backed up every day, or off
    #[arg(long, value_name = "DATASET")]
    backup: Option<String>,
    /// The interval between restore tests of each server's backups, such as 30d, up to 45d; or off,
    /// which also ends the daily verification of repositories
    #[arg(long, value_name = "TIME")]
    prove_every: Option<String>,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    host: Host,
}

pub fn run(Arguments { command, list }: &Arguments) -> Result<(), Failure> {
    if let Some(Command::Defaults(arguments)) = command {
        return show_or_set_defaults(arguments);
    }
    let answer: Received<Readiness> = get(&list.host, &api_path!(GET_READINESS))?;
    match list.format {
        Format::Json => output::print_indented(&answer),
        Format::Text => print_readiness(&answer),
    }
    if answer.ok {
        Ok(())
    } else {
        Err(Failure::Command(1))
    }
}

fn format_names(names: &[String]) -> String {
    let first = escape_for_terminal(
        &names
            .chunks(MAX_LISTED_NAMES)
            .next()
            .unwrap_or_default()
            .join(", "),
    );
    match names.len().saturating_sub(MAX_LISTED_NAMES) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

fn print_readiness(answer: &Readiness) {
    HOSTS.print_text(&answer.hosts);
    println!("");
    print_name_value_rows(&[
        ("backups", backups_text(&answer.backups)),
        ("tested", restore_tests_text(&answer.backups)),
        ("alerts", alerts_text(&answer.alerts)),
        ("defaults", defaults_text(&answer.defaults)),
    ]);
    if !answer.left_to_majority.is_empty() {
        println!(
            "\nthese servers leave the network when their host loses the majority and its standbys:"
        );
    }
    for left in &answer.left_to_majority {
        println!(
            "  {}: {}",
            format_names(&left.servers),
            escape_for_terminal(&left.detail)
        );
        if let Some(command) = &left.command {
            println!("    {}", escape_for_terminal(command));
        }
    }
    if !answer.long_registrations.is_empty() {
        println!(
            "\nthese servers grant long registrations, so some phones would not ring for a while after a failover:"
        );
        println!(
            "  {}\n    let them grant 120 s at most",
            format_names(&answer.long_registrations)
        );
    }
    if !answer.open_to_fraud.is_empty() {
        println!("\ntoll fraud would not be stopped at these servers:");
    }
    for open in &answer.open_to_fraud {
        println!(
            "  {}: {}",
            format_names(&open.servers),
            escape_for_terminal(&open.detail)
        );
    }
    if answer.ok {
        println!("\nno gaps");
        return;
    }
    println!("\n{}:", counted(answer.gaps.len() as u64, "gap", "gaps"));
    for gap in &answer.gaps {
        let servers = if gap.servers.is_empty() {
            String::new()
        } else {
            format!("{}: ", format_names(&gap.servers))
        };
        println!(
            "  {servers}{}\n    {}",
            escape_for_terminal(&gap.reason),
            escape_for_terminal(&gap.command)
        );
    }
}

fn backups_text(
    BackupReadiness {
        fresh,
        late,
        no_backup,
        outside,
        ..
    }: &BackupReadiness,
) -> String {
    match fresh.len() + late.len() + no_backup.len() {
        0 => "no server needs one".to_owned(),
        all => format!(
            "{} of {all} fresh, {} outside the cluster",
            fresh.len(),
            outside.len()
        ),
    }
}

fn restore_tests_text(
    BackupReadiness {
        proofs: restore_tests,
        ..
    }: &BackupReadiness,
) -> String {
    let passed = Vec::from_iter(
        restore_tests
            .iter()
            .filter_map(|proof| Some((proof.proven_at.as_ref()?, &proof.name))),
    );
    match passed.iter().min_by_key(|(at, _)| &at.0) {
        _ if restore_tests.is_empty() => String::new(),
        None => "no backup has had a restore test yet".to_owned(),
        Some((at, name)) => format!(
            "{} of {}; longest ago {}, at {}",
            passed.len(),
            restore_tests.len(),
            escape_for_terminal(name),
            format_time(at)
        ),
    }
}

fn alerts_text(alerts: &AlertReadiness) -> String {
    let acceptance = alerts
        .mail_accepted_at
        .as_ref()
        .map_or("none accepted yet".to_owned(), |at| {
            format!("last accepted {}", format_time(at))
        });
    let mail = (alerts.has_mail_server && !alerts.addresses.is_empty()).then(|| {
        format!(
            "mailed to {} ({acceptance})",
            format_names(&alerts.addresses)
        )
    });
    let acceptance = if alerts.webhook_accepted_at.is_some() {
        ""
    } else {
        " (none accepted yet)"
    };
    let channels = Vec::from_iter(
        mail.into_iter().chain(
            alerts
                .has_webhook
                .then(|| format!("sent to the webhook{acceptance}")),
        ),
    );
    match (channels.is_empty(), alerts.ok) {
        (true, true) => "mailed".to_owned(),
        (true, false) => "reach nobody".to_owned(),
        (false, _) => channels.join(", and "),
    }
}

fn defaults_text(defaults: &SafetyDefaults) -> String {
    if !defaults.chosen {
        return "none yet; the safe ones come once all hosts are upgraded".to_owned();
    }
    let copies = if defaults.copy_every == "off" {
        "no replication".to_owned()
    } else {
        format!("replication every {}", defaults.copy_every)
    };
    let backups = defaults
        .backup
        .as_ref()
        .map_or("no backups".to_owned(), |name| {
            format!("a daily backup in {name}")
        });
    let restore_tests = if defaults.prove_every == "off" {
        "no restore tests".to_owned()
    } else {
        format!("a restore test every {}", defaults.prove_every)
    };
    escape_for_terminal(&format!(
        "{copies}, {} failover, {backups}, {restore_tests}",
        defaults.failover
    ))
}

fn preview_defaults(host: &Host, form: &PutDefaults) -> Result<Received<DefaultsEffect>, Failure> {
    let failover = form.failover.as_ref().map(|mode| mode.as_str());
    let parameters = [
        ("copy_every", form.copy_every.as_deref()),
        ("failover", failover),
        ("backup", form.backup.as_deref()),
        ("prove_every", form.prove_every.as_deref()),
    ];
    get(
        host,
        &format!("{}?{}", api_path!(GET_DEFAULTS), query_string(&parameters)),
    )
}

fn show_or_set_defaults(
    Defaults {
        copy_every,
        failover,
        backup,
        prove_every,
        dry_run,
        host,
    }: &Defaults,
) -> Result<(), Failure> {
    let form = PutDefaults {
        copy_every: copy_every.clone(),
        failover: parse_word(failover),
        backup: backup.clone(),
        prove_every: prove_every.clone(),
    };
    let has_no_changes = form == PutDefaults::default();
    let effect = if has_no_changes || *dry_run {
        preview_defaults(host, &form)?
    } else {
        send(host, &api_change!(SET_DEFAULTS), &form)?
    };
    output::merge_into_result(&effect);
    let summary = defaults_text(&SafetyDefaults {
        chosen: effect.defaults.chosen || !has_no_changes,
        ..effect.defaults.clone()
    });
    println!(
        "{}: {summary}",
        if *dry_run && !has_no_changes {
            "the defaults would be"
        } else {
            "the defaults are"
        }
    );
    if !has_no_changes {
        print_effect(&effect, if *dry_run { "would" } else { "will" });
    }
    Ok(())
}

fn print_effect(effect: &DefaultsEffect, verb: &str) {
    let changes = [
        (
            &effect.copied,
            "be replicated to another host, and with three hosts leave the network while their own is cut \
             off from the others",
        ),
        (
            &effect.failing_over,
            "fail over where there are three hosts",
        ),
        (&effect.backed_up, "be backed up"),
        (&effect.proven, "get regular restore tests of their backups"),
        (
            &effect.no_longer_copied,
            "lose their replicas on other hosts",
        ),
        (&effect.no_longer_failing_over, "no longer fail over"),
        (&effect.no_longer_backed_up, "no longer be backed up"),
        (&effect.no_longer_proven, "no longer get restore tests"),
    ];
    for (names, change) in changes.iter().filter(|(names, _)| !names.is_empty()) {
        println!("these servers {verb} {change}: {}", format_names(names));
    }
    if effect.mails_administrators {
        println!("administrators {verb} get mails about alerts");
    }
}
