//! `palisade cluster authority`: replaces the authority of the hosts' certificates without a pause.

use anyhow::anyhow;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::{Failure, Host, ask, output};

#[derive(Subcommand)]
pub enum Authority {
    /// List the trusted authorities, and the hosts that have a certificate from each
    List(Asked),
    /// Create a new authority. The hosts then renew their certificates automatically
    Rotate(Asked),
    /// Stop trusting the older authorities. Refused while a host has a certificate from one
    Retire(Asked),
}

#[derive(Args)]
pub struct Asked {
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(command: &Authority) -> Result<(), Failure> {
    match command {
        Authority::List(Asked { host }) => list(host),
        Authority::Rotate(Asked { host }) => rotate(host),
        Authority::Retire(Asked { host }) => retire(host),
    }
}

fn list(host: &Host) -> Result<(), Failure> {
    let cluster = ask(host, "GET", "/cluster", None)?;
    let authorities = authorities(&cluster);
    if output::is_json() {
        let hosts = cluster.get("hosts").and_then(Value::as_array).into_iter().flatten();
        for authority in &authorities {
            let signed =
                hosts.clone().filter(|host| host.get("authority").is_some_and(|own| own == authority));
            let names = Vec::from_iter(signed.filter_map(|host| host.get("name")));
            let signs = authorities.last() == Some(authority);
            output::item(&json!({ "authority": authority, "signs": signs, "hosts": names }));
        }
        return Ok(());
    }
    for (place, authority) in authorities.iter().enumerate() {
        let part = if place + 1 == authorities.len() { "signs" } else { "to be retired" };
        println!("{authority}  {part:<13}  certificates: {}", names(&cluster, Some(authority)));
    }
    let silent = names(&cluster, None);
    if silent != "none" {
        println!("not known yet: {silent}");
    }
    Ok(())
}

fn rotate(host: &Host) -> Result<(), Failure> {
    let made = ask(host, "POST", "/authorities", Some(&json!({})))?;
    println!(
        "authority {} signs all new certificates.",
        made.get("authority").and_then(Value::as_str).unwrap_or("-")
    );
    println!(
        "The hosts renew their certificates within moments; `palisade cluster authority list` shows the progress."
    );
    println!("Then run `palisade cluster authority retire`.");
    Ok(())
}

fn retire(host: &Host) -> Result<(), Failure> {
    let cluster = ask(host, "GET", "/cluster", None)?;
    let authorities = authorities(&cluster);
    let (_, older) =
        authorities.split_last().ok_or_else(|| anyhow!("the host has just started; try again"))?;
    if older.is_empty() {
        output::set("retired", &older);
        println!("there is only one authority, and none to retire");
    }
    for authority in older {
        ask(host, "DELETE", &format!("/authorities/{authority}"), None)?;
        output::push("retired", authority);
        println!("authority {authority} is retired: no host trusts it any more");
    }
    Ok(())
}

fn authorities(cluster: &Value) -> Vec<String> {
    let listed = cluster.get("authorities").and_then(Value::as_array);
    listed.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// The hosts with a certificate of this authority; with `None`, those that have not reported
/// theirs.
fn names(cluster: &Value, authority: Option<&str>) -> String {
    let hosts = cluster.get("hosts").and_then(Value::as_array).into_iter().flatten();
    let shown = hosts.filter(|host| host.get("authority").and_then(Value::as_str) == authority);
    let names: Vec<&str> = shown.filter_map(|host| host.get("name").and_then(Value::as_str)).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_listed_under_the_authority_of_their_certificates() {
        let host = |name: &str, authority: Value| json!({ "name": name, "authority": authority });
        let hosts = [
            host("one", json!("aa")),
            host("two", json!("bb")),
            host("six", json!("aa")),
            host("off", Value::Null),
        ];
        let cluster = json!({ "authorities": ["aa", "bb", "cc"], "hosts": hosts });
        assert_eq!(authorities(&cluster), ["aa", "bb", "cc"]);
        let of = |authority| names(&cluster, authority);
        assert_eq!(
            [of(Some("aa")), of(Some("bb")), of(Some("cc")), of(None)],
            ["one, six", "two", "none", "off"]
        );
    }
}
