//! `palisade notifications`: which mails the cluster sends, and where.

#![expect(
    clippy::indexing_slicing,
    reason = "indexing a JSON value gives null where nothing is, and never panics"
)]

use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};

use super::client::{escaped, named};
use super::print::{plain, text};
use super::untyped::joined;
use super::{Failure, Format, Host, ask, output};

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
    /// E-mail addresses that replace the present ones, with commas between them; or none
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
    /// Where links in mails lead, such as https://pbx.example.net:8443; auto: to the host that sends
    #[arg(long, value_name = "URL")]
    console_url: Option<String>,
    #[command(flatten)]
    host: Host,
}

#[derive(Args)]
pub struct Choose {
    /// E-mail address of the user [default: the owner of the API token]
    #[arg(long, value_name = "EMAIL", value_parser = named)]
    user: Option<String>,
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
        Command::Show { format: Format::Text, host } => show(host),
        Command::Show { format: Format::Json, host } => {
            output::document(&ask(host, "GET", "/notifications", None)?);
            Ok(())
        }
        Command::Choose(arguments) => choose(arguments),
    }
}

fn set(
    Set { recipients, each_attack, daily, time_zone, enabled, console_url, host }: &Set,
) -> Result<(), Failure> {
    let recipients: Option<Vec<&str>> = recipients.as_ref().map(|typed| {
        let addresses = typed.iter().flat_map(|list| list.split([',', ';'])).map(str::trim);
        addresses.filter(|address| !["", "none"].contains(address)).collect()
    });
    let mut body = json!({
        "recipients": recipients, "each_attack": is_on(*each_attack), "enabled": is_on(*enabled),
        "daily_summary": daily.as_ref().map(|daily| daily != "off"),
        "daily_at": daily.as_deref().filter(|daily| !["on", "off"].contains(daily)),
        "time_zone": time_zone, "console_url": console_url.as_deref().map(|url| if url == "auto" { "" } else { url }),
    });
    body.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, value| !value.is_null()));
    if body == json!({}) {
        let advice = "say what to change, as in --recipients noc@example.net; --help lists the options";
        return Err(Failure::Usage(advice.to_owned()));
    }
    ask(host, "PUT", "/notifications", Some(&body))?;
    show(host)
}

fn show(host: &Host) -> Result<(), Failure> {
    let set = ask(host, "GET", "/notifications", None)?;
    output::merge(&set);
    let daily = if set["daily_summary"] == true { text(&set["daily_at"]) } else { "off" };
    let console = Some(text(&set["console_url"])).filter(|url| !url.is_empty()).unwrap_or("auto");
    println!("enabled: {}", switch(&set["enabled"]));
    println!("recipients: {}", plain(&joined(&set["recipients"], "none")));
    println!("each attack: {}\ndaily: {daily}", switch(&set["each_attack"]));
    println!("time zone: {}\nconsole url: {}", plain(text(&set["time_zone"])), plain(console));
    if set["has_mail_server"] == false {
        eprintln!("warning: no mail is sent until `palisade mail set` names a server");
    }
    Ok(())
}

fn choose(Choose { user, each_attack, daily, host }: &Choose) -> Result<(), Failure> {
    if user.is_none() && !host.is_remote() {
        return Err(Failure::Usage("name the user, as in --user ana@example.net".to_owned()));
    }
    let owner = user.as_ref().map_or_else(|| "/me".to_owned(), |user| format!("/users/{}", escaped(user)));
    let path = format!("{owner}/notifications");
    let mut choice = ask(host, "GET", &path, None)?;
    if each_attack.is_some() || daily.is_some() {
        let or_kept = |new, key: &str| is_on(new).unwrap_or(choice[key] == true);
        let body = json!({ "each_attack": or_kept(*each_attack, "each_attack"), "daily_summary": or_kept(*daily, "daily_summary") });
        ask(host, "PUT", &path, Some(&body))?;
        choice = ask(host, "GET", &path, None)?;
    }
    output::merge(&choice);
    for (name, key) in [("each attack", "each_attack"), ("daily", "daily_summary")] {
        let is_held = choice[key] == true && choice["cluster_sends"][key] == false;
        println!(
            "{name}: {}{}",
            switch(&choice[key]),
            if is_held { " (but the cluster sends none)" } else { "" }
        );
    }
    Ok(())
}

fn is_on(switch: Option<Switch>) -> Option<bool> {
    switch.map(|switch| switch == Switch::On)
}

fn switch(value: &Value) -> &'static str {
    if *value == true { "on" } else { "off" }
}
