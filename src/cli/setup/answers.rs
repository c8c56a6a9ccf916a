//! Reads the answers of `palisade setup`. An error quotes the answer and shows a right one.

use std::net::{IpAddr, SocketAddr};

use actuators::firewall::Device;
use config::{never_block, provision};
use ipnet::IpNet;

/// The port for other hosts, if an answer has none.
const USUAL_PORT: u16 = 7_100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cluster {
    New,
    Join,
}

pub(super) fn cluster(answer: &str) -> Result<Cluster, String> {
    match answer.to_ascii_lowercase().as_str() {
        "new" | "n" => Ok(Cluster::New),
        "join" | "j" => Ok(Cluster::Join),
        _ => Err(format!("'{answer}' is not a choice; answer new or join")),
    }
}

pub(super) fn name(answer: &str) -> Result<String, String> {
    match config::is_name(answer) {
        true => Ok(answer.to_owned()),
        false => {
            Err(format!("'{answer}' is not 1 to 31 lower-case letters, digits and hyphens, such as proc1"))
        }
    }
}

/// The address of any host.
pub(super) fn address(answer: &str) -> Result<SocketAddr, String> {
    let without_port = || answer.parse::<IpAddr>().map(|address| SocketAddr::new(address, USUAL_PORT));
    let address =
        answer.parse().or_else(|_| without_port()).ok().filter(|address| provision::is_reachable(*address));
    address
        .ok_or_else(|| format!("'{answer}' is not the address of a host, such as 10.0.0.1 or 10.0.0.1:7100"))
}

/// An address of this machine, whose console has `console_port`.
pub(super) fn own_address(answer: &str, present: &[Device], console_port: u16) -> Result<SocketAddr, String> {
    let address = address(answer)?;
    let own: Vec<IpAddr> = present.iter().flat_map(|device| device.addresses.iter().copied()).collect();
    if !address.ip().is_loopback() && !own.contains(&address.ip()) {
        let own: Vec<String> = own.iter().map(ToString::to_string).chain(["127.0.0.1".to_owned()]).collect();
        return Err(format!("'{answer}' is not an address of this machine; it has {}", own.join(", ")));
    }
    if address.port() == console_port {
        return Err(format!("'{answer}' has the port of the console; use another, such as {USUAL_PORT}"));
    }
    Ok(address)
}

pub(super) fn devices(answer: &str, present: &[Device]) -> Result<Vec<String>, String> {
    let names: Vec<&str> = present.iter().map(|device| device.name.as_str()).collect();
    let mut devices = Vec::new();
    for name in items(answer) {
        if !names.contains(&name) || !config::is_device(name) {
            let choices = [names.as_slice(), &["none"]].concat().join(", ");
            return Err(format!("'{name}' is not a device of this machine; choose from {choices}"));
        }
        devices.extend(Some(name.to_owned()).filter(|name| !devices.contains(name)));
    }
    Ok(devices)
}

pub(super) fn networks(answer: &str) -> Result<Vec<IpNet>, String> {
    if never_block::MAX_NAMED < items(answer).count() {
        return Err(format!("that is more than {} networks; join some", never_block::MAX_NAMED));
    }
    let network = |item: &str| match item.parse::<IpNet>().is_ok() || item.parse::<IpAddr>().is_ok() {
        true => never_block::network(item),
        false => Err(format!("'{item}' is not an address or network, such as 192.0.2.0/24")),
    };
    items(answer).map(network).collect()
}

/// The items of a list with commas or spaces; `none` has no items.
fn items(answer: &str) -> impl Iterator<Item = &str> {
    answer.split([',', ' ', '\t']).filter(move |item| !item.is_empty() && answer != "none")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn present() -> Vec<Device> {
        let device = |name: &str, address: &str| Device {
            name: name.to_owned(),
            addresses: vec![address.parse().unwrap()],
            seen_on: Vec::new(),
        };
        vec![device("eth0", "10.0.0.1"), device("eth1", "2001:db8::1")]
    }

    #[test]
    fn answers_may_leave_out_the_port_and_separate_items_freely() {
        let own = |answer| own_address(answer, &present(), 8443).unwrap().to_string();
        assert_eq!(
            [own("10.0.0.1"), own("2001:db8::1"), own("10.0.0.1:9")],
            ["10.0.0.1:7100", "[2001:db8::1]:7100", "10.0.0.1:9"]
        );
        assert_eq!(devices("eth1, eth0 eth1", &present()).unwrap(), ["eth1", "eth0"]);
        assert_eq!(devices("none", &present()).unwrap(), [""; 0]);
        assert_eq!(
            format!("{:?}", networks("192.0.2.9/24,10.0.0.7").unwrap()),
            "[192.0.2.0/24, 10.0.0.7/32]"
        );
        assert_eq!(cluster("Join"), Ok(Cluster::Join));
    }

    #[test]
    fn a_wrong_answer_is_quoted_beside_a_right_one() {
        let own = |answer| own_address(answer, &present(), 8443).unwrap_err();
        for (error, expected) in [
            (cluster("yes").unwrap_err(), "'yes' is not a choice; answer new or join"),
            (name("Proc 1").unwrap_err(), "'Proc 1' is not 1 to 31"),
            (own("0.0.0.0"), "'0.0.0.0' is not the address of a host, such as"),
            (own("10.0.0.1:0"), "'10.0.0.1:0' is not the address of a host"),
            (own("10.0.0.2"), "'10.0.0.2' is not an address of this machine; it has 10.0.0.1, 2001:db8::1"),
            (own("10.0.0.1:8443"), "has the port of the console"),
            (
                devices("eth0 eth9", &present()).unwrap_err(),
                "'eth9' is not a device of this machine; choose from eth0",
            ),
            (networks("office").unwrap_err(), "'office' is not an address or network, such as"),
            (networks("0.0.0.0/0").unwrap_err(), "0.0.0.0/0 is wider than a /8"),
            (networks(&"10.0.0.1 ".repeat(257)).unwrap_err(), "more than 256"),
        ] {
            assert!(error.contains(expected), "{error}");
        }
    }
}
