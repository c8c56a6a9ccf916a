//! `palisade notifications`: which mails the cluster sends, and where.

use api_types::cluster::{MailChoice, MailChoiceShown, Notifications, PutNotifications};
use clap::{Args, Subcommand, ValueEnum};
use serde::de::IgnoredAny;

use crate::client::parse_non_empty;
use crate::print::escape_for_terminal;
use crate::table::joined;
use crate::{Failure, Format, Host, Received, output, requests};

#[derive(Subcommand)]
pub enum Command {
    /// Change the recipients, and which notifications are sent
    Set(Set),
    /// Show the recipients, and which notifications are sent
    Show {
        /// Output format
        #[arg(long, default_value = "text")]
        format: Format,
        #[command(flatten)]
        host: Host,
    },
    /// Show or change which of the notifications a user gets
    Choose(Choose),
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Switch {
    On,
    Off,
}

#[derive(Args)]
pub struct Set {
    /// E-mail addresses that replace the present ones, separated by commas; or none
    #[arg(long, value_name = "ADDRESSES", num_args = 1..)]
    recipients: Option<Vec<String>>,
    /// Send a mail for each attack, at most 10 at once and 100 a day
    #[arg(long, value_name = "SWITCH")]
    each_attack: Option<Switch>,
    /// Time at which the summary of the day before is sent, such as 07:00; or on, or off
    #[arg(long, value_name = "TIME")]
    daily: Option<String>,
    /// Zone of days and times, such as Europe/Sarajevo
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// off: send only mails about a user's own account
    #[arg(long, value_name = "SWITCH")]
    enabled: Option<Switch>,
    /// The console's URL for links in mails, such as https://pbx.example.net:8443; with auto, links
    /// lead to the host that sends the mail
    #[arg(long, value_name = "URL")]
    console_url: Option<String>,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Choose {
    /// E-mail address of the user [default: the owner of the API token]
    #[arg(long, value_name = "EMAIL", value_parser = parse_non_empty)]
    user: Option<String>,
    /// Get mails about alerts; customers get those of their own servers
    #[arg(long, value_name = "SWITCH")]
    alerts: Option<Switch>,
    /// Get a mail for each attack
    #[arg(long, value_name = "SWITCH")]
    each_attack: Option<Switch>,
    /// Get the daily summary
    #[arg(long, value_name = "SWITCH")]
    daily: Option<Switch>,
    #[command(flatten)]
    host: Host,
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Set(arguments) => set(arguments),
        Command::Show {
            format: Format::Text,
            host,
        } => show(host),
        Command::Show {
            format: Format::Json,
            host,
        } => {
            output::print_document(&requests::get::<Received<Notifications>>(
                host,
                &api_path!(SHOW_NOTIFICATIONS),
            )?);
            Ok(())
        }
        Command::Choose(arguments) => show_or_set_user_choices(arguments),
    }
}

fn set(
    Set {
        recipients,
        each_attack,
        daily,
        time_zone,
        enabled,
        console_url,
        host,
    }: &Set,
) -> Result<(), Failure> {
    let recipients = recipients.as_ref().map(|lists| {
        let addresses = lists
            .iter()
            .flat_map(|list| list.split([',', ';']))
            .map(str::trim);
        addresses
            .filter(|address| !["", "none"].contains(address))
            .map(str::to_owned)
            .collect()
    });
    let body = PutNotifications {
        enabled: is_on(*enabled),
        recipients,
        each_attack: is_on(*each_attack),
        daily_summary: daily.as_ref().map(|daily| daily != "off"),
        daily_at: daily
            .clone()
            .filter(|daily| daily != "on" && daily != "off"),
        time_zone: time_zone.clone(),
        console_url: console_url
            .clone()
            .map(|url| if url == "auto" { String::new() } else { url }),
        ..PutNotifications::default()
    };
    if body == PutNotifications::default() {
        let advice =
            "say what to change, as in --recipients noc@example.net; --help lists the options";
        return Err(Failure::Usage(advice.to_owned()));
    }
    requests::send::<IgnoredAny>(host, &api_change!(CHANGE_NOTIFICATIONS), &body)?;
    show(host)
}

fn show(host: &Host) -> Result<(), Failure> {
    let settings: Received<Notifications> = requests::get(host, &api_path!(SHOW_NOTIFICATIONS))?;
    output::merge_into_result(&settings);
    let daily = if settings.daily_summary {
        &settings.daily_at
    } else {
        "off"
    };
    let console = if settings.console_url.is_empty() {
        "auto"
    } else {
        &settings.console_url
    };
    println!("enabled: {}", on_or_off(settings.enabled));
    println!(
        "recipients: {}",
        escape_for_terminal(&joined(&settings.recipients, "none"))
    );
    println!(
        "each attack: {}\ndaily: {daily}",
        on_or_off(settings.each_attack)
    );
    println!(
        "time zone: {}\nconsole url: {}",
        escape_for_terminal(&settings.time_zone),
        escape_for_terminal(console)
    );
    if !settings.has_mail_server {
        eprintln!("warning: no mail is sent until `palisade mail set` names a server");
    }
    Ok(())
}

fn show_or_set_user_choices(
    Choose {
        user,
        alerts,
        each_attack,
        daily,
        host,
    }: &Choose,
) -> Result<(), Failure> {
    if user.is_none() && !host.is_remote() {
        return Err(Failure::Usage(
            "name the user, as in --user ana@example.net".to_owned(),
        ));
    }
    let path = match user {
        Some(user) => api_path!(SHOW_USER_NOTIFICATIONS, user),
        None => api_path!(SHOW_OWN_NOTIFICATIONS),
    };
    if alerts.is_some() || each_attack.is_some() || daily.is_some() {
        let request = match user {
            Some(user) => api_change!(CHOOSE_USER_NOTIFICATIONS, user),
            None => api_change!(CHOOSE_OWN_NOTIFICATIONS),
        };
        let _: IgnoredAny =
            requests::read_modify_write(host, &path, &request, |before: MailChoiceShown| {
                Ok(MailChoice {
                    alerts: is_on(*alerts),
                    each_attack: is_on(*each_attack).unwrap_or(before.each_attack),
                    daily_summary: is_on(*daily).unwrap_or(before.daily_summary),
                })
            })?;
    }
    let choice: Received<MailChoiceShown> = requests::get(host, &path)?;
    output::merge_into_result(&choice);
    for (name, is_wanted, is_sent) in [
        (
            "each attack",
            choice.each_attack,
            choice.cluster_sends.each_attack,
        ),
        (
            "daily",
            choice.daily_summary,
            choice.cluster_sends.daily_summary,
        ),
        ("alerts", choice.alerts, choice.cluster_sends.alerts),
    ] {
        let note = if is_wanted && !is_sent {
            " (but the cluster sends none)"
        } else {
            ""
        };
        println!("{name}: {}{note}", on_or_off(is_wanted));
    }
    Ok(())
}

fn is_on(switch: Option<Switch>) -> Option<bool> {
    switch.map(|switch| switch == Switch::On)
}

fn on_or_off(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}
