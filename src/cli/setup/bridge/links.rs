//! The interfaces, addresses and routes that the kernel has, as `ip` reports them.

use std::net::IpAddr;
use std::path::Path;

use anyhow::{Context, ensure};
use ipnet::IpNet;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::BRIDGE;
use crate::setup::answers::Subnet;
use crate::setup::machine;

pub(super) struct Network {
    links: Vec<Link>,
    routes: Vec<Route>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Link {
    pub ifname: String,
    #[serde(rename = "address")]
    pub mac: String,
    pub mtu: u32,
    pub master: Option<String>,
    /// The parent interface, if this is a VLAN.
    link: Option<String>,
    link_type: String,
    linkinfo: Kind,
    addr_info: Vec<Address>,
}

#[derive(Clone, Default, Deserialize)]
struct Kind {
    info_kind: Option<String>,
}

#[derive(Clone, Deserialize)]
struct Address {
    local: IpAddr,
    prefixlen: u8,
    scope: String,
    #[serde(default)]
    dynamic: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Route {
    dst: String,
    gateway: Option<IpAddr>,
    dev: String,
    /// The route's origin; empty for a route that `ip route add` has made.
    protocol: String,
    metric: u32,
}

impl Link {
    pub(super) fn is_bridge(&self) -> bool {
        self.linkinfo.info_kind.as_deref() == Some("bridge")
    }

    /// The interface's addresses, without the automatic IPv6 ones, which may differ on a bridge.
    fn addresses(&self) -> impl Iterator<Item = &Address> {
        self.addr_info.iter().filter(|address| {
            address.scope == "global" && (address.local.is_ipv4() || !address.dynamic)
        })
    }
}

impl Network {
    pub(super) fn read() -> anyhow::Result<Self> {
        fn list<T: DeserializeOwned>(option: &str, object: &str) -> anyhow::Result<Vec<T>> {
            let text = machine::run("ip", &["-json", option, object, "show"])?;
            serde_json::from_str(&text).with_context(|| format!("read `ip {object}`"))
        }
        let mut routes = list("-4", "route")?;
        // IPv6 may be switched off.
        routes.extend(list("-6", "route").unwrap_or_default());
        Ok(Self {
            links: list("-details", "address")?,
            routes,
        })
    }

    pub(super) fn link(&self, name: &str) -> Option<&Link> {
        self.links.iter().find(|link| link.ifname == name)
    }

    /// The interface of the default route.
    pub(super) fn uplink(&self) -> Option<&Link> {
        self.routes
            .iter()
            .filter(|route| route.dst == "default")
            .find_map(|route| self.link(&route.dev))
    }

    pub(super) fn ethernet_names(&self) -> String {
        let ethernet = self.links.iter().filter(|link| link.link_type == "ether");
        Vec::from_iter(ethernet.map(|link| link.ifname.as_str())).join(", ")
    }

    pub(super) fn has_address(&self, address: &str) -> bool {
        self.links
            .iter()
            .flat_map(|link| &link.addr_info)
            .any(|assigned| assigned.local.to_string() == address)
    }

    /// Whether `link` is wired Ethernet, with no other interface stacked above or below it.
    pub(super) fn is_plain_ethernet(&self, link: &Link) -> bool {
        link.link_type == "ether"
            && matches!(link.linkinfo.info_kind.as_deref(), None | Some("veth"))
            && link.master.is_none()
            && self
                .links
                .iter()
                .all(|other| other.link.as_ref() != Some(&link.ifname))
            && !Path::new("/sys/class/net")
                .join(&link.ifname)
                .join("wireless")
                .exists()
    }

    pub(super) fn gateways(&self, link: &Link) -> impl Iterator<Item = IpAddr> {
        self.routes_of(link)
            .filter(|route| route.dst == "default")
            .filter_map(|route| route.gateway)
    }

    /// The subnets that contain their gateway. Only in those does an address follow its server to
    /// another host automatically.
    pub(super) fn subnets(&self, link: &Link) -> Vec<Subnet> {
        let ranges = link
            .addresses()
            .filter_map(|address| IpNet::new(address.local, address.prefixlen).ok());
        let subnet = |range: IpNet| {
            Some(Subnet {
                range: range.trunc(),
                gateway: self
                    .gateways(link)
                    .find(|gateway| range.contains(gateway))?,
            })
        };
        let mut subnets = Vec::from_iter(ranges.filter_map(subnet));
        subnets.dedup();
        subnets
    }

    /// Fails unless the port is in the bridge, and the bridge has the addresses and routes that the
    /// port had.
    pub(super) fn check_moved(&self, port: &Link, after: &Self) -> anyhow::Result<()> {
        let bridge = after.link(BRIDGE).context("it did not appear")?;
        let is_plugged = after
            .link(&port.ifname)
            .is_some_and(|current| current.master.as_deref() == Some(BRIDGE));
        ensure!(is_plugged, "{} did not become its port", port.ifname);
        for Address { local, .. } in port.addresses() {
            ensure!(
                bridge.addresses().any(|current| current.local == *local),
                "it did not get the address {local}"
            );
        }
        for Route { dst, gateway, .. } in
            self.routes_of(port).filter(|route| route.protocol != "ra")
        {
            let has_route = after
                .routes_of(bridge)
                .any(|current| current.dst == *dst && current.gateway == *gateway);
            ensure!(has_route, "it did not get the route to {dst}");
        }
        Ok(())
    }

    /// Commands for addresses and routes that were added by hand, which no network tool brings
    /// back.
    pub(super) fn commands_to_restore(&self, port: &Link) -> String {
        let name = &port.ifname;
        let addresses = port.addresses().filter(|address| !address.dynamic).map(
            |Address {
                 local, prefixlen, ..
             }| {
                format!("ip address add {local}/{prefixlen} dev {name} 2>/dev/null\n")
            },
        );
        let routes = self
            .routes_of(port)
            .filter(|route| route.protocol.is_empty())
            .map(|route| {
                let via = route
                    .gateway
                    .map(|gateway| format!(" via {gateway} onlink"))
                    .unwrap_or_default();
                format!(
                    "ip route add {}{via} dev {name} metric {} 2>/dev/null\n",
                    route.dst, route.metric
                )
            });
        addresses.chain(routes).collect()
    }

    fn routes_of(&self, link: &Link) -> impl Iterator<Item = &Route> {
        self.routes
            .iter()
            .filter(|route| route.dev == link.ifname && route.protocol != "kernel")
    }
}

/// The first table of another program in which a rule names the device, also as `"eth*"`.
pub(super) fn foreign_table_mentioning<'a>(ruleset: &'a str, device: &str) -> Option<&'a str> {
    let is_device = |name: &str| {
        name.strip_suffix('*')
            .map_or(name == device, |start| device.starts_with(start))
    };
    let mut table = "";
    ruleset.lines().find_map(|line| {
        if line.starts_with("table ") {
            table = line.split(" {").next().unwrap_or(line);
        }
        (line.split('"').skip(1).step_by(2).any(is_device) && !table.contains(" palisade"))
            .then_some(table)
    })
}

/// Whether a rule of iptables names the device, also as `eth+`.
pub(super) fn legacy_rule_mentions(rules: &str, device: &str) -> bool {
    let is_device = |name: &str| {
        name.strip_suffix('+')
            .map_or(name == device, |start| device.starts_with(start))
    };
    let words = Vec::from_iter(
        rules
            .lines()
            .filter(|line| line.starts_with("-A "))
            .flat_map(str::split_whitespace),
    );
    words
        .windows(2)
        .any(|pair| matches!(pair, ["-i" | "-o", name] if is_device(name)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_rule_of_iptables_names_a_device_whole_or_by_its_start() {
        let names = |rule| {
            legacy_rule_mentions(
                &format!("# -i eth0\n:INPUT DROP [0:0]\n-A INPUT {rule} -j ACCEPT"),
                "eth0",
            )
        };
        assert_eq!(
            ["-i eth0 -p tcp", "! -o eth+", "-i eth01", "-i lo"].map(names),
            [true, true, false, false]
        );
    }

    #[test]
    fn a_bridge_must_get_each_address_and_route() {
        let before = network("eth0", "192.0.2.11", "192.0.2.1");
        let check = |after| {
            before
                .check_moved(before.uplink().unwrap(), &after)
                .map_err(|why| why.to_string())
        };
        assert_eq!(check(network("br0", "192.0.2.11", "192.0.2.1")), Ok(()));
        assert!(
            check(network("br0", "192.0.2.12", "192.0.2.1"))
                .unwrap_err()
                .ends_with("address 192.0.2.11")
        );
        assert!(
            check(network("br0", "192.0.2.11", "192.0.2.2"))
                .unwrap_err()
                .ends_with("route to default")
        );
    }

    #[test]
    fn a_subnet_needs_its_gateway_inside() {
        for (gateway, count) in [("192.0.2.1", 1), ("198.51.100.1", 0)] {
            let network = network("eth0", "192.0.2.11", gateway);
            assert_eq!(network.subnets(network.uplink().unwrap()).len(), count);
        }
    }

    #[test]
    fn only_foreign_rules_for_the_device_count() {
        let rules = "table netdev palisade {\n device \"eth0\"\n}\ntable inet filter {\n iifname { \"eth1\", \"en*\" } accept\n}";
        let found = ["eth0", "eth1", "eno1"].map(|device| foreign_table_mentioning(rules, device));
        assert_eq!(
            found,
            [None, Some("table inet filter"), Some("table inet filter")]
        );
    }

    fn network(holder: &str, address: &str, gateway: &str) -> Network {
        let addresses = json!([{ "local": address, "prefixlen": 24, "scope": "global" }]);
        let links = json!([{ "ifname": holder, "addr_info": addresses }, { "ifname": "eth0", "master": "br0" }]);
        let routes = json!([{ "dst": "default", "gateway": gateway, "dev": holder }]);
        Network {
            links: serde_json::from_value(links).unwrap(),
            routes: serde_json::from_value(routes).unwrap(),
        }
    }
}
