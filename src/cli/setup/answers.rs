//! Reads the answers of `palisade setup`. An error quotes the answer and shows a right one.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use actuators::firewall::Device;
use config::{never_block, provision};
use consensus::rt::join::JoinToken;
use ipnet::IpNet;

/// The default cluster port, for an answer that names none.
const DEFAULT_CLUSTER_PORT: u16 = 7_100;
/// The port of a mail server, if an answer has none (RFC 6409).
const SUBMISSION_PORT: u16 = 587;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cluster {
    New,
    Join,
}

/// The value of `--join`. It has one token for each invited host, since a token admits only one.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Invitation {
    pub via: SocketAddr,
    pub tokens: Vec<JoinToken>,
}

impl Invitation {
    /// Whether the tokens come from the CA with this hash. A token's second part is its CA's hash.
    pub(super) fn is_from(&self, authority: [u8; 32]) -> bool {
        let ca_hash_of = |token: &JoinToken| token.to_string().split('.').nth(1).map(str::to_owned);
        self.tokens.iter().all(|token| {
            ca_hash_of(token) == ca_hash_of(&JoinToken::new(authority, [0; 16], [0; 32]))
        })
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.via)?;
        self.tokens
            .iter()
            .try_for_each(|token| write!(out, ",{token}"))
    }
}

/// A subnet of the bridge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Subnet {
    pub range: IpNet,
    pub gateway: IpAddr,
}

pub(super) fn parse_cluster_choice(answer: &str) -> Result<Cluster, String> {
    match answer.to_ascii_lowercase().as_str() {
        "new" | "n" => Ok(Cluster::New),
        "join" | "j" => Ok(Cluster::Join),
        _ => Err(format!("'{answer}' is not a choice; answer new or join")),
    }
}

pub(super) fn parse_host_name(answer: &str) -> Result<String, String> {
    match config::is_name(answer) {
        true => Ok(answer.to_owned()),
        false => Err(format!(
            "'{answer}' is not 1 to 31 lower-case letters, digits and hyphens, such as proc1"
        )),
    }
}

/// Parses the address of any host.
pub(super) fn parse_address(answer: &str) -> Result<SocketAddr, String> {
    let without_port = || {
        answer
            .parse::<IpAddr>()
            .map(|address| SocketAddr::new(address, DEFAULT_CLUSTER_PORT))
    };
    let address = answer
        .parse()
        .or_else(|_| without_port())
        .ok()
        .filter(|address| provision::is_usable_host_address(*address));
    address.ok_or_else(|| {
        format!("'{answer}' is not the address of a host, such as 10.0.0.1 or 10.0.0.1:7100")
    })
}

/// Parses an address of this machine, whose console uses `console_port`.
pub(super) fn parse_own_address(
    answer: &str,
    machine_devices: &[Device],
    console_port: u16,
) -> Result<SocketAddr, String> {
    let address = parse_address(answer)?;
    let addresses: Vec<IpAddr> = machine_devices
        .iter()
        .flat_map(|device| device.addresses.iter().copied())
        .collect();
    if !address.ip().is_loopback() && !addresses.contains(&address.ip()) {
        let addresses: Vec<String> = addresses
            .iter()
            .map(ToString::to_string)
            .chain(["127.0.0.1".to_owned()])
            .collect();
        return Err(format!(
            "'{answer}' is not an address of this machine; it has {}",
            addresses.join(", ")
        ));
    }
    if address.port() == console_port {
        return Err(format!(
            "'{answer}' has the port of the console; use another, such as {DEFAULT_CLUSTER_PORT}"
        ));
    }
    Ok(address)
}

pub(super) fn parse_devices(
    answer: &str,
    machine_devices: &[Device],
) -> Result<Vec<String>, String> {
    let names: Vec<&str> = machine_devices
        .iter()
        .map(|device| device.name.as_str())
        .collect();
    let mut devices = Vec::new();
    for name in items(answer) {
        if !names.contains(&name) || !config::is_device(name) {
            let choices = [names.as_slice(), &["none"]].concat().join(", ");
            return Err(format!(
                "'{name}' is not a device of this machine; choose from {choices}"
            ));
        }
        devices.extend(Some(name.to_owned()).filter(|name| !devices.contains(name)));
    }
    Ok(devices)
}

pub(super) fn parse_networks(answer: &str) -> Result<Vec<IpNet>, String> {
    if items(answer).count() > never_block::MAX_NETWORKS {
        return Err(format!(
            "that is more than {} networks; join some",
            never_block::MAX_NETWORKS
        ));
    }
    let network = |item: &str| match item.parse::<IpNet>().is_ok() || item.parse::<IpAddr>().is_ok()
    {
        true => never_block::parse_network(item),
        false => Err(format!(
            "'{item}' is not an address or network, such as 192.0.2.0/24"
        )),
    };
    items(answer).map(network).collect()
}

/// Parses the value of `--join`. An error does not quote it, since it contains secrets.
pub(super) fn parse_invitation(answer: &str) -> Result<Invitation, String> {
    let format_error = "it is not ADDRESS,TOKEN; `palisade cluster token add --hosts 1` on a host prints the whole line";
    let mut parts = items(answer.trim().trim_matches('\''));
    let via = parts
        .next()
        .and_then(|first| parse_address(first).ok())
        .ok_or(format_error)?;
    let tokens: Vec<_> = parts
        .map(JoinToken::parse)
        .collect::<Result<_, _>>()
        .map_err(|why| why.to_string())?;
    if tokens.is_empty() {
        Err(format_error.to_owned())
    } else {
        Ok(Invitation { via, tokens })
    }
}

/// Parses a range of addresses for servers. Returns its subnet, and the range in the API's format.
pub(super) fn parse_server_addresses(
    answer: &str,
    subnets: &[Subnet],
) -> Result<(Subnet, String), String> {
    let ends = answer
        .split_once('-')
        .map(|(first, last)| [first, last].map(|end| end.trim().parse::<IpAddr>()));
    let Some([Ok(first), Ok(last)]) = ends else {
        return Err(format!(
            "'{answer}' is not a first and a last address, such as 192.0.2.20-192.0.2.99"
        ));
    };
    if last < first {
        return Err(format!("'{answer}' runs backwards; write {last}-{first}"));
    }
    let subnet = subnets
        .iter()
        .find(|subnet| subnet.range.contains(&first) && subnet.range.contains(&last));
    subnet
        .map(|subnet| (*subnet, format!("{first}-{last}")))
        .ok_or_else(|| {
            format!(
                "'{answer}' is not in {}; `palisade network add` takes any other network",
                format_ranges(subnets)
            )
        })
}

pub(super) fn format_ranges(subnets: &[Subnet]) -> String {
    match subnets {
        [] => "a subnet that the bridge shares with its gateway".to_owned(),
        _ => Vec::from_iter(subnets.iter().map(|subnet| subnet.range.to_string())).join(" or "),
    }
}

/// Checks an e-mail address only enough to catch an answer to another question. The cluster checks
/// the rest.
pub(super) fn parse_email(answer: &str) -> Result<String, String> {
    let parts = answer
        .split_once('@')
        .filter(|(user, domain)| !user.is_empty() && !domain.is_empty());
    let address = (parts.is_some() && !answer.contains(' ')).then(|| answer.to_owned());
    address.ok_or_else(|| format!("'{answer}' is not an e-mail address, such as noc@example.com"))
}

pub(super) fn parse_mail_server(answer: &str) -> Result<(String, u16), String> {
    let name_and_port = if answer.parse::<IpAddr>().is_ok() {
        None
    } else {
        answer.rsplit_once(':')
    };
    let (name, port) = match name_and_port {
        Some((name, port)) => (name.trim_matches(['[', ']']), port.parse().ok()),
        None => (answer, Some(SUBMISSION_PORT)),
    };
    let port =
        port.filter(|port| *port != 0 && !name.is_empty() && !name.contains([' ', '/', '@']));
    port.map(|port| (name.to_owned(), port)).ok_or_else(|| {
        format!("'{answer}' is not a mail server, such as mail.example.com or mail.example.com:465")
    })
}

pub(super) fn parse_non_empty(answer: &str) -> Result<String, String> {
    if answer.is_empty() {
        Err("it is empty; write none to leave it out".to_owned())
    } else {
        Ok(answer.to_owned())
    }
}

/// Wraps a parser so that it also accepts `none`.
pub(super) fn optional<T>(
    read: impl Fn(&str) -> Result<T, String>,
) -> impl Fn(&str) -> Result<Option<T>, String> {
    move |answer| (answer != "none").then(|| read(answer)).transpose()
}

/// The items of a list with commas or spaces; `none` has no items.
pub(super) fn items(answer: &str) -> impl Iterator<Item = &str> {
    answer
        .split([',', ' ', '\t'])
        .filter(move |item| !item.is_empty() && answer != "none")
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
        let parse_own = |answer| {
            parse_own_address(answer, &present(), 8443)
                .unwrap()
                .to_string()
        };
        assert_eq!(
            [
                parse_own("10.0.0.1"),
                parse_own("2001:db8::1"),
                parse_own("10.0.0.1:9")
            ],
            ["10.0.0.1:7100", "[2001:db8::1]:7100", "10.0.0.1:9"]
        );
        assert_eq!(
            parse_devices("eth1, eth0 eth1", &present()).unwrap(),
            ["eth1", "eth0"]
        );
        assert_eq!(parse_devices("none", &present()).unwrap(), [""; 0]);
        assert_eq!(
            format!("{:?}", parse_networks("192.0.2.9/24,10.0.0.7").unwrap()),
            "[192.0.2.0/24, 10.0.0.7/32]"
        );
        assert_eq!(parse_cluster_choice("Join"), Ok(Cluster::Join));
    }

    #[test]
    fn an_invitation_is_read_as_it_is_printed_and_never_quoted() {
        let tokens = Vec::from([1, 2].map(|id| JoinToken::new([7; 32], [id; 16], [9; 32])));
        let printed = Invitation {
            via: "[2001:db8::1]:7100".parse().unwrap(),
            tokens,
        };
        assert_eq!(
            parse_invitation(&format!("'{printed}'\n")).unwrap(),
            printed
        );
        assert!(printed.is_from([7; 32]) && !printed.is_from([8; 32]));
        let line = printed.to_string();
        for cut in [&line[..18], &line[19..], &line[..line.len() - 5]] {
            assert!(
                !parse_invitation(cut).unwrap_err().contains("CQkJ"),
                "{cut}"
            );
        }
    }

    #[test]
    fn servers_get_a_range_in_a_subnet_of_the_bridge() {
        let subnet = Subnet {
            range: "192.0.2.0/24".parse().unwrap(),
            gateway: "192.0.2.1".parse().unwrap(),
        };
        let read = |answer| parse_server_addresses(answer, &[subnet]);
        assert_eq!(
            read("192.0.2.20 - 192.0.2.99"),
            Ok((subnet, "192.0.2.20-192.0.2.99".to_owned()))
        );
        assert!(read("192.0.2.20-99").unwrap_err().contains("such as"));
        assert!(
            read("192.0.2.9-192.0.2.2")
                .unwrap_err()
                .contains("backwards")
        );
        assert!(
            read("192.0.2.9-192.0.3.2")
                .unwrap_err()
                .contains("not in 192.0.2.0/24")
        );
    }

    #[test]
    fn a_mail_server_may_have_a_port() {
        for (answer, name, port) in [
            ("mx", "mx", 587),
            ("mx:465", "mx", 465),
            ("::1", "::1", 587),
            ("[::1]:25", "::1", 25),
        ] {
            assert_eq!(parse_mail_server(answer), Ok((name.to_owned(), port)));
        }
        assert!(
            ["", "mx:", "mx:0", "smtp://mx:25", "noc@mx"]
                .iter()
                .all(|wrong| parse_mail_server(wrong).is_err())
        );
    }

    #[test]
    fn a_wrong_answer_is_quoted_beside_a_right_one() {
        let parse_own = |answer| parse_own_address(answer, &present(), 8443).unwrap_err();
        for (error, expected) in [
            (
                parse_cluster_choice("yes").unwrap_err(),
                "'yes' is not a choice; answer new or join",
            ),
            (
                parse_host_name("Proc 1").unwrap_err(),
                "'Proc 1' is not 1 to 31",
            ),
            (
                parse_own("0.0.0.0"),
                "'0.0.0.0' is not the address of a host, such as",
            ),
            (
                parse_own("10.0.0.1:0"),
                "'10.0.0.1:0' is not the address of a host",
            ),
            (
                parse_own("10.0.0.2"),
                "'10.0.0.2' is not an address of this machine; it has 10.0.0.1, 2001:db8::1",
            ),
            (parse_own("10.0.0.1:8443"), "has the port of the console"),
            (
                parse_devices("eth0 eth9", &present()).unwrap_err(),
                "'eth9' is not a device of this machine; choose from eth0",
            ),
            (
                parse_networks("office").unwrap_err(),
                "'office' is not an address or network, such as",
            ),
            (
                parse_networks("0.0.0.0/0").unwrap_err(),
                "0.0.0.0/0 is wider than a /8",
            ),
            (
                parse_networks(&"10.0.0.1 ".repeat(257)).unwrap_err(),
                "more than 256",
            ),
        ] {
            assert!(error.contains(expected), "{error}");
        }
    }
}
