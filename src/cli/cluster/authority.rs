//! `palisade cluster authority`: replaces the CA of the hosts' certificates without downtime.

use anyhow::anyhow;
use api_types::cluster::{Cluster, Rotated};
use clap::{Args, Subcommand};
use serde::Serialize;
use serde::de::IgnoredAny;

use crate::client::Unencoded;
use crate::{Failure, Host, output, requests};

#[derive(Subcommand)]
pub enum Authority {
    /// List the trusted CAs, and the hosts that have a certificate from each
    List(HostArguments),
    /// Create a new CA. The hosts then renew their certificates automatically
    Rotate(HostArguments),
    /// Stop trusting the older CAs. Refused while a host has a certificate from one
    ///
    /// Afterwards old join tokens stop working, and browsers and Prometheus need the new `ca.pem`.
    Retire(HostArguments),
}

#[derive(Args)]
pub struct HostArguments {
    #[command(flatten)]
    host: Host,
}

pub(super) fn run(command: &Authority) -> Result<(), Failure> {
    match command {
        Authority::List(HostArguments { host }) => list(host),
        Authority::Rotate(HostArguments { host }) => rotate(host),
        Authority::Retire(HostArguments { host }) => retire(host),
    }
}

/// A CA in the JSON output.
#[derive(Serialize)]
struct Listed<'a> {
    authority: &'a str,
    signs: bool,
    hosts: Vec<&'a str>,
}

fn list(host: &Host) -> Result<(), Failure> {
    let cluster: Cluster = requests::get(host, &api_path!(SHOW_CLUSTER))?;
    let authorities = &cluster.authorities;
    if output::is_json() {
        for authority in authorities {
            let signs = authorities.last() == Some(authority);
            output::print_item(&Listed {
                authority,
                signs,
                hosts: hosts_signed_by(&cluster, Some(authority)),
            });
        }
        return Ok(());
    }
    for (index, authority) in authorities.iter().enumerate() {
        let role = if index + 1 == authorities.len() {
            "signs"
        } else {
            "to be retired"
        };
        println!(
            "{authority}  {role:<13}  certificates: {}",
            host_names_text(&cluster, Some(authority))
        );
    }
    let unreported_hosts = host_names_text(&cluster, None);
    if unreported_hosts != "none" {
        println!("not known yet: {unreported_hosts}");
    }
    Ok(())
}

fn rotate(host: &Host) -> Result<(), Failure> {
    let Rotated { authority } = requests::send_empty(host, &api_change!(ROTATE_AUTHORITY))?;
    println!("authority {authority} signs all new certificates.");
    println!(
        "The hosts renew their certificates within moments; `palisade cluster authority list` shows the progress."
    );
    println!("Then run `palisade cluster authority retire`.");
    Ok(())
}

fn retire(host: &Host) -> Result<(), Failure> {
    let Cluster { authorities, .. } = requests::get(host, &api_path!(SHOW_CLUSTER))?;
    let (_, older) = authorities
        .split_last()
        .ok_or_else(|| anyhow!("the host has just started; try again"))?;
    if older.is_empty() {
        output::set_result_member("retired", &older);
        println!("there is only one authority, and none to retire");
    }
    for authority in older {
        requests::send_empty::<IgnoredAny>(
            host,
            &api_change!(RETIRE_AUTHORITY, Unencoded(authority)),
        )?;
        output::push("retired", authority);
        println!("authority {authority} is retired: no host trusts it any more");
    }
    Ok(())
}

/// The hosts with a certificate from this CA; with `None`, the hosts that have not reported their
/// CA.
fn hosts_signed_by<'a>(cluster: &'a Cluster, authority: Option<&str>) -> Vec<&'a str> {
    let signed = cluster
        .hosts
        .iter()
        .filter(|host| host.authority.as_deref() == authority);
    signed.map(|host| host.name.as_str()).collect()
}

fn host_names_text(cluster: &Cluster, authority: Option<&str>) -> String {
    let names = hosts_signed_by(cluster, authority);
    if names.is_empty() {
        "none".to_owned()
    } else {
        names.join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_listed_under_the_authority_of_their_certificates() {
        let host = |name: &str, authority: Option<&str>| api_types::cluster::Host {
            name: name.to_owned(),
            authority: authority.map(str::to_owned),
            ..Default::default()
        };
        let hosts = vec![
            host("one", Some("aa")),
            host("two", Some("bb")),
            host("six", Some("aa")),
            host("off", None),
        ];
        let cluster = Cluster {
            hosts,
            ..Cluster::default()
        };
        let of = |authority| host_names_text(&cluster, authority);
        assert_eq!(
            [of(Some("aa")), of(Some("bb")), of(Some("cc")), of(None)],
            ["one, six", "two", "none", "off"]
        );
    }
}
