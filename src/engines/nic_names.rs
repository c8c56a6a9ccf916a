//! The names that a container's NICs have inside. An imported machine keeps its old names, which
//! its firewall and its services may use.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use engine_protocol::RunConfig;
use log_format::event::{Nic, Problem, ServerSpec};
use serde::{Deserialize, Serialize};

use crate::problem::IoContext;
use crate::records;

/// The file in a guest that lists its former NICs. Each line has a name, and then addresses.
pub(crate) const GUEST_FILE: &str = "etc/palisade/interfaces";
/// The record in a server's folder with the names of its present run.
const RECORD_FILE: &str = "card-names.json";
/// The kernel's limit on the length of an interface name.
const MAX_NAME_BYTES: usize = 15;
/// The interface names that the kernel reserves.
const RESERVED_NAMES: [&str; 3] = ["lo", "all", "default"];
/// The name prefixes of interfaces that the kernel or a program in the guest creates.
const VIRTUAL_PREFIXES: [&str; 21] = [
    "tun",
    "tap",
    "wg",
    "dummy",
    "gre",
    "ppp",
    "sit",
    "ip6",
    "ip_vti",
    "erspan",
    "teql",
    "ifb",
    "docker",
    "br-",
    "veth",
    "virbr",
    "lxcbr",
    "lxdbr",
    "tailscale",
    "zt",
    "bonding_",
];
/// The name prefixes that certainly belong to NICs.
const PHYSICAL_PREFIXES: [&str; 4] = ["en", "em", "eth", "bond"];
/// Added to the number in a NIC's name if another NIC already has that name.
const SPARE_OFFSET: u16 = 100;

/// A NIC of the machine from which a container was imported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FormerNic {
    pub(crate) name: String,
    pub(crate) addresses: Vec<IpAddr>,
}

impl FormerNic {
    /// Reads a [`GUEST_FILE`], which is untrusted. Its first NIC is the primary one.
    pub(crate) fn parse_all(text: &str) -> Vec<Self> {
        let mut nics = Vec::<Self>::new();
        for line in text.lines() {
            let mut words = line.split_whitespace();
            let Some(name) = words.next().filter(|name| is_usable(name)) else {
                continue;
            };
            // Any other interface with a custom name may be a tunnel, so it does not count as a
            // NIC.
            let is_nic = nics.is_empty()
                || PHYSICAL_PREFIXES
                    .iter()
                    .any(|prefix| name.starts_with(prefix));
            if is_nic
                && nics.len() < ServerSpec::MAX_NICS
                && nics.iter().all(|nic| nic.name != name)
            {
                let addresses = words.filter_map(|word| word.parse().ok()).collect();
                nics.push(Self {
                    name: name.to_owned(),
                    addresses,
                });
            }
        }
        nics
    }
}

/// Whether a name is valid for a NIC, and safe to use in LXC's configuration and in commands.
fn is_usable(name: &str) -> bool {
    name.len() <= MAX_NAME_BYTES
        && name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
        && !RESERVED_NAMES.contains(&name)
        && !VIRTUAL_PREFIXES
            .iter()
            .any(|prefix| name.starts_with(prefix))
}

/// The former names that NICs keep, by NIC number. They are fixed for one run of the container.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NicNames(BTreeMap<u8, String>);

impl NicNames {
    /// Gives each NIC the name of the former NIC that had its address. A primary NIC with a new
    /// address gets the name of the former primary NIC.
    pub(crate) fn choose(former: &[FormerNic], definition: &RunConfig) -> Self {
        let addresses = Vec::from_iter(
            definition
                .addresses()
                .map(|nic| (nic.number, nic.address.addr())),
        );
        Self::choose_for(former, &addresses)
    }

    fn choose_for(former: &[FormerNic], addresses: &[(u8, IpAddr)]) -> Self {
        let mut names = Self::default();
        let by_address = addresses.iter().filter_map(|(number, address)| {
            Some((
                *number,
                former.iter().find(|nic| nic.addresses.contains(address))?,
            ))
        });
        let primary = addresses.first().map_or(0, |(number, _)| *number);
        for (number, nic) in by_address.chain(former.first().map(|nic| (primary, nic))) {
            if !names.is_taken(&nic.name) {
                names.0.entry(number).or_insert_with(|| nic.name.clone());
            }
        }
        names
    }

    /// Reads the NIC names of the container that runs in `folder`.
    pub(crate) fn read(folder: &Path) -> Self {
        records::read(&folder.join(RECORD_FILE))
            .ok()
            .flatten()
            .unwrap_or_default()
    }

    pub(crate) fn write(&self, folder: &Path) -> Result<(), Problem> {
        let path = folder.join(RECORD_FILE);
        if self.0.is_empty() {
            return records::remove(&path).failed_to("remove a file of the last run");
        }
        records::write_if_changed(
            &path,
            &serde_json::to_vec(self).failed_to("describe the container's interfaces")?,
        )
    }

    pub(crate) fn name_of(&self, number: u8) -> String {
        match self.0.get(&number) {
            Some(name) => name.clone(),
            None if self.is_taken(&Nic::name_of(number)) => {
                format!("{}{}", Nic::PREFIX, u16::from(number) + SPARE_OFFSET)
            }
            None => Nic::name_of(number),
        }
    }

    pub(crate) fn number_of(&self, name: &str) -> Option<u8> {
        let former = self
            .0
            .iter()
            .find_map(|(number, former)| (former == name).then_some(*number));
        former.or_else(|| {
            let number: u16 = name.strip_prefix(Nic::PREFIX)?.parse().ok()?;
            u8::try_from(number % SPARE_OFFSET)
                .ok()
                .filter(|number| self.name_of(*number) == name)
        })
    }

    fn is_taken(&self, name: &str) -> bool {
        self.0.values().any(|taken| taken == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(file: &str, addresses: &[(u8, &str)]) -> [String; 2] {
        let addresses = Vec::from_iter(
            addresses
                .iter()
                .map(|(number, text)| (*number, text.parse().unwrap())),
        );
        let names = NicNames::choose_for(&FormerNic::parse_all(file), &addresses);
        assert_eq!(
            [0, 1].map(|number| names.number_of(&names.name_of(number))),
            [Some(0), Some(1)]
        );
        [0, 1].map(|number| names.name_of(number))
    }

    #[test]
    fn a_nic_has_the_name_that_its_address_had() {
        let file = "# comment\nens18 10.0.0.5 fd00::5\r\nens19 10.1.0.5\n";
        assert_eq!(
            names(file, &[(0, "10.0.0.5"), (1, "10.1.0.5")]),
            ["ens18", "ens19"]
        );
        assert_eq!(names(file, &[(0, "10.1.0.5")]), ["ens19", "eth1"]);
        assert_eq!(
            names(file, &[(0, "10.9.0.1"), (1, "10.9.1.1")]),
            ["ens18", "eth1"]
        );
        assert_eq!(
            names(file, &[(0, "10.9.0.1"), (1, "fd00::5")]),
            ["eth0", "ens18"]
        );
        assert_eq!(names("eth1", &[(0, "10.9.0.1")]), ["eth1", "eth101"]);
    }

    #[test]
    fn a_name_that_could_fail_the_start_or_inject_a_setting_is_ignored() {
        for name in [
            "lo",
            "all",
            "sit0",
            "wg0",
            "-x",
            "a/b",
            "a;b",
            "a%d",
            "a:1",
            "sixteen-bytes-xx",
            "é",
            "\"a\"",
        ] {
            assert_eq!(names(name, &[(0, "10.0.0.5")]), ["eth0", "eth1"], "{name}");
        }
        assert_eq!(
            names("wan\noffice 10.0.0.5", &[(0, "10.0.0.5")]),
            ["wan", "eth1"]
        );
    }
}
