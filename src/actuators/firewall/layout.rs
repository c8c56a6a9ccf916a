//! Where and how the firewall hooks into the kernel. These types are validated, so that nothing but
//! names can get into a script.

use std::collections::BTreeSet;
use std::fmt;

use log_format::event::PortRange;
use projections::cluster::MAX_PORT_RANGES;
use serde::{Deserialize, Serialize};

use super::sets::List;

/// The maximum number of devices in a chain (`NFT_NETDEVICE_MAX` of the kernel).
pub const MAX_DEVICES: usize = 256;
/// The maximum length of a device name: the kernel's `IFNAMSIZ` without its closing zero.
const MAX_DEVICE_NAME: usize = 15;
/// The maximum length of a table name. The kernel allows more than anybody needs.
const MAX_TABLE_NAME: usize = 32;
/// The maximum number of port ranges that a block closes: those of SIP in the cluster's settings,
/// and as many for each of this host's other kinds.
const MAX_BLOCK_PORT_RANGES: usize = 4 * MAX_PORT_RANGES;

/// Why a layout is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LayoutError {
    /// The device name is not safe to put into a script.
    #[error(
        "device name {0:?}: letters, digits, '.', '_', '-' and at most {MAX_DEVICE_NAME} bytes"
    )]
    Device(String),
    /// The table name is not safe to put into a script.
    #[error(
        "table name {0:?}: a letter, then letters, digits and '_', at most {MAX_TABLE_NAME} bytes"
    )]
    Table(String),
    #[error("{0} devices, at most {MAX_DEVICES}")]
    TooManyDevices(usize),
    /// No port, or too many ranges.
    #[error("{0} ranges of sip ports, from 1 to {MAX_PORT_RANGES}")]
    PortRanges(usize),
    /// Too many ranges.
    #[error("{0} ranges of ports that a block closes, at most {MAX_BLOCK_PORT_RANGES}")]
    BlockPortRanges(usize),
    /// A range that ends before it begins.
    #[error("ports {first}-{last} end before they begin")]
    PortOrder { first: u16, last: u16 },
}

/// The name of a network device.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct DeviceName(String);

impl TryFrom<String> for DeviceName {
    type Error = LayoutError;

    fn try_from(name: String) -> Result<Self, LayoutError> {
        Self::try_new(&name)
    }
}

impl DeviceName {
    /// Validates the name, which must be safe to put into a script.
    pub fn try_new(name: &str) -> Result<Self, LayoutError> {
        let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
        let fits = (1..=MAX_DEVICE_NAME).contains(&name.len()) && !name.starts_with(['-', '.']);
        if fits && name.bytes().all(is_safe) {
            Ok(Self(name.to_owned()))
        } else {
            Err(LayoutError::Device(name.to_owned()))
        }
    }

    pub fn get(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for DeviceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The name of the firewall's table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableName(String);

impl TableName {
    /// Validates the name, which must be safe to put into a script.
    pub fn try_new(name: &str) -> Result<Self, LayoutError> {
        let fits = name.len() <= MAX_TABLE_NAME
            && name.starts_with(|first: char| first.is_ascii_alphabetic());
        if fits
            && name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        {
            Ok(Self(name.to_owned()))
        } else {
            Err(LayoutError::Table(name.to_owned()))
        }
    }

    pub fn get(&self) -> &str {
        &self.0
    }
}

impl Default for TableName {
    fn default() -> Self {
        Self("palisade".to_owned())
    }
}

/// The ports and protocols to which the rules apply. They follow the cluster's settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// The ports that soft blocks, and blocks of single ports, close.
    pub sip_ports: Vec<PortRange>,
    /// The ports that blocks close. If empty, they close everything, including protocols without
    /// ports.
    pub block_ports: Vec<PortRange>,
    /// Whether a block also closes all other ports of the servers behind the host.
    pub closes_servers: bool,
    /// The ports that blocks at one system close: SIP of every transport. If empty, they close
    /// nothing.
    pub system_ports: Vec<PortRange>,
    #[serde(rename = "shaped")]
    pub rate_limited: RateLimited,
}

/// The protocols that are rate-limited for each source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RateLimited {
    /// TFTP requests.
    pub tftp: bool,
    /// DNS traffic.
    pub dns: bool,
}

/// Whether an XDP program drops before nftables does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum UseFastPath {
    /// Use XDP on every named device that supports it.
    Auto,
    #[default]
    Off,
}

/// Where the firewall hooks in, and which packets it filters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Unchecked", into = "Unchecked")]
pub struct Layout {
    devices: Vec<DeviceName>,
    table: TableName,
    traffic: Traffic,
    fast_path: UseFastPath,
    is_everywhere: bool,
    /// The nearly always empty lists that hold something at present. The others get no rule, since
    /// each rule slows down every packet.
    awake: BTreeSet<List>,
}

/// A layout that was received from another process and is not validated yet.
#[derive(Serialize, Deserialize)]
struct Unchecked {
    devices: Vec<String>,
    table: String,
    traffic: Traffic,
    fast_path: UseFastPath,
    is_everywhere: bool,
}

impl From<Layout> for Unchecked {
    fn from(
        Layout {
            devices,
            table,
            traffic,
            fast_path,
            is_everywhere,
            awake: _,
        }: Layout,
    ) -> Self {
        let devices = devices.into_iter().map(|device| device.0).collect();
        Self {
            devices,
            table: table.0,
            traffic,
            fast_path,
            is_everywhere,
        }
    }
}

impl TryFrom<Unchecked> for Layout {
    type Error = LayoutError;

    fn try_from(unchecked: Unchecked) -> Result<Self, LayoutError> {
        let Unchecked {
            devices,
            table,
            traffic,
            fast_path,
            is_everywhere,
        } = unchecked;
        let devices: Vec<&str> = devices.iter().map(String::as_str).collect();
        let layout = Self::try_new(&devices, TableName::try_new(&table)?, &traffic.sip_ports)?;
        let layout = layout.with_traffic(traffic)?.with_fast_path(fast_path);
        Ok(if is_everywhere {
            layout.on_all_devices()
        } else {
            layout
        })
    }
}

impl Layout {
    /// Checks a layout whose blocks close everything. Without devices the firewall sees every
    /// packet that the host receives, before connection tracking.
    pub fn try_new(
        devices: &[&str],
        table: TableName,
        sip_ports: &[PortRange],
    ) -> Result<Self, LayoutError> {
        if devices.len() > MAX_DEVICES {
            return Err(LayoutError::TooManyDevices(devices.len()));
        }
        let mut devices: Vec<DeviceName> = devices
            .iter()
            .map(|name| DeviceName::try_new(name))
            .collect::<Result<_, _>>()?;
        devices.sort();
        devices.dedup();
        let traffic = Traffic::of_sip(sip_ports.to_vec());
        let traffic = traffic.normalize()?;
        let fast_path = UseFastPath::default();
        Ok(Self {
            devices,
            table,
            traffic,
            fast_path,
            is_everywhere: false,
            awake: BTreeSet::new(),
        })
    }

    pub fn with_fast_path(self, fast_path: UseFastPath) -> Self {
        Self { fast_path, ..self }
    }

    /// Extends a layout that names no device to all devices. That also covers the frames that a
    /// bridge forwards, which the host itself never receives.
    pub fn on_all_devices(self) -> Self {
        Self {
            is_everywhere: self.devices.is_empty(),
            ..self
        }
    }

    /// A copy of this layout with other traffic settings.
    pub fn with_traffic(&self, traffic: Traffic) -> Result<Self, LayoutError> {
        Ok(Self {
            traffic: traffic.normalize()?,
            ..self.clone()
        })
    }

    /// The devices, sorted. If empty, all packets that the host receives are filtered.
    pub fn devices(&self) -> &[DeviceName] {
        &self.devices
    }

    pub fn table(&self) -> &TableName {
        &self.table
    }

    /// Which packets the rules are about. Ports are sorted, and ranges neither overlap nor touch.
    pub fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    /// Whether a fast path is wanted, and there is a device for it.
    pub(super) fn wants_fast_path(&self) -> bool {
        self.fast_path == UseFastPath::Auto && !self.devices.is_empty()
    }

    /// This layout with rules for these nearly always empty lists, and for no others.
    pub(super) fn with_awake_lists(self, awake: BTreeSet<List>) -> Self {
        Self { awake, ..self }
    }

    /// The lists that are nearly always empty and have rules now.
    pub(super) const fn awake_lists(&self) -> &BTreeSet<List> {
        &self.awake
    }

    /// Whether the layout covers every device.
    pub(super) const fn is_everywhere(&self) -> bool {
        self.is_everywhere
    }

    /// Whether packets are filtered on devices (`netdev`), and not in the IP stack (`inet`).
    pub(super) fn is_on_devices(&self) -> bool {
        self.is_everywhere || !self.devices.is_empty()
    }

    /// The family of the table.
    pub(super) fn family(&self) -> TableFamily {
        if self.is_on_devices() {
            TableFamily::Netdev
        } else {
            TableFamily::Inet
        }
    }
}

impl Traffic {
    /// The traffic settings of a layout whose blocks close everything.
    fn of_sip(sip_ports: Vec<PortRange>) -> Self {
        Self {
            system_ports: sip_ports.clone(),
            sip_ports,
            block_ports: Vec::new(),
            closes_servers: false,
            rate_limited: RateLimited::default(),
        }
    }

    /// Sorts and merges the ports, and checks that the kernel will accept them.
    fn normalize(self) -> Result<Self, LayoutError> {
        let Self {
            sip_ports,
            block_ports,
            system_ports,
            rate_limited,
            closes_servers,
        } = self;
        let system_ports = merged_ports(&system_ports)?;
        let sip_ports = merged_ports(&sip_ports)?;
        let block_ports = merged_ports(&block_ports)?;
        if sip_ports.is_empty() || sip_ports.len() > MAX_PORT_RANGES {
            return Err(LayoutError::PortRanges(sip_ports.len()));
        }
        let range_count = block_ports.len().max(system_ports.len());
        if range_count > MAX_BLOCK_PORT_RANGES {
            return Err(LayoutError::BlockPortRanges(range_count));
        }
        Ok(Self {
            sip_ports,
            block_ports,
            system_ports,
            rate_limited,
            closes_servers,
        })
    }
}

impl Default for Layout {
    fn default() -> Self {
        let traffic = Traffic::of_sip(vec![PortRange {
            first: 5060,
            last: 5060,
        }]);
        let devices = Vec::new();
        let table = TableName::default();
        let awake = BTreeSet::new();
        Self {
            devices,
            table,
            traffic,
            fast_path: UseFastPath::default(),
            is_everywhere: false,
            awake,
        }
    }
}

/// Sorts ranges and joins those that touch: the kernel refuses ranges that overlap.
pub(super) fn merged_ports(ranges: &[PortRange]) -> Result<Vec<PortRange>, LayoutError> {
    let mut sorted = ranges.to_vec();
    sorted.sort();
    let mut merged: Vec<PortRange> = Vec::new();
    for range in sorted {
        let PortRange { first, last } = range;
        if last < first {
            return Err(LayoutError::PortOrder { first, last });
        }
        match merged.last_mut() {
            Some(previous) if first <= previous.last.saturating_add(1) => {
                previous.last = previous.last.max(last)
            }
            Some(_) | None => merged.push(range),
        }
    }
    Ok(merged)
}

/// The kernel's family of a table: it decides which hooks there are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TableFamily {
    /// Hooks of the IP stack.
    Inet,
    /// Hooks of network devices.
    Netdev,
}

impl TableFamily {
    /// The family's name in a script.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Inet => "inet",
            Self::Netdev => "netdev",
        }
    }

    /// The family's number on the wire (`NFPROTO_INET`, `NFPROTO_NETDEV`).
    pub(super) const fn number(self) -> u8 {
        match self {
            Self::Inet => 1,
            Self::Netdev => 5,
        }
    }

    /// The other family.
    pub(super) const fn other(self) -> Self {
        match self {
            Self::Inet => Self::Netdev,
            Self::Netdev => Self::Inet,
        }
    }

    /// The chain's hook number (`NF_INET_PRE_ROUTING`, `NF_NETDEV_INGRESS`); both are the first of
    /// their family.
    pub(super) const fn hook_number(self) -> u32 {
        0
    }

    /// The chain's hook and priority in a script. On a device Palisade comes before all other
    /// rules; in the stack it comes before connection tracking (priority -200), so that blocked
    /// packets cost no entry there.
    pub(super) const fn hook(self) -> (&'static str, i32) {
        match self {
            Self::Inet => ("prerouting", -300),
            Self::Netdev => ("ingress", -500),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ports(first: u16, last: u16) -> PortRange {
        PortRange { first, last }
    }

    #[test]
    fn names_that_could_leave_a_script_are_refused() {
        for name in [
            "",
            "eth0;",
            "a b",
            "\"",
            "eth0\n",
            "-f",
            "*",
            "sixteen-bytes-xx",
            "é",
            "..",
        ] {
            assert_eq!(
                DeviceName::try_new(name),
                Err(LayoutError::Device(name.to_owned())),
                "{name}"
            );
        }
        for name in ["", "4x", "a b", "a;", "a-b", "x\"", "überall"] {
            assert_eq!(
                TableName::try_new(name),
                Err(LayoutError::Table(name.to_owned())),
                "{name}"
            );
        }
        assert_eq!(
            DeviceName::try_new("br-0.100").map(|name| name.get().to_owned()),
            Ok("br-0.100".to_owned())
        );
    }

    fn with_ports(
        sip_ports: &[PortRange],
        block_ports: &[PortRange],
    ) -> Result<Layout, LayoutError> {
        let sip_ports = sip_ports.to_vec();
        let block_ports = block_ports.to_vec();
        Layout::default().with_traffic(Traffic {
            block_ports,
            ..Traffic::of_sip(sip_ports)
        })
    }

    #[test]
    fn ports_are_sorted_and_joined() {
        let given = [
            ports(5080, 5080),
            ports(5061, 5065),
            ports(5060, 5061),
            ports(65535, 65535),
        ];
        let expected = [ports(5060, 5065), ports(5080, 5080), ports(65535, 65535)];
        let layout = with_ports(&given, &given).unwrap();
        assert_eq!(
            (
                &layout.traffic().sip_ports[..],
                &layout.traffic().block_ports[..]
            ),
            (&expected[..], &expected[..])
        );
    }

    #[test]
    fn ports_that_make_no_sense_are_refused() {
        let refused = |ranges: &[PortRange]| with_ports(ranges, &[]).unwrap_err();
        assert_eq!(refused(&[]), LayoutError::PortRanges(0));
        assert_eq!(
            refused(&[ports(2, 1)]),
            LayoutError::PortOrder { first: 2, last: 1 }
        );
        let many: Vec<PortRange> = (0..257).map(|at| ports(at * 10 + 1, at * 10 + 1)).collect();
        assert_eq!(refused(&many[..65]), LayoutError::PortRanges(65));
        assert!(with_ports(&many[..64], &many[..256]).is_ok());
        assert_eq!(
            with_ports(&many[..64], &many).unwrap_err(),
            LayoutError::BlockPortRanges(257)
        );
    }

    #[test]
    fn devices_are_sorted_and_named_once() {
        let layout = Layout::try_new(
            &["wan1", "wan0", "wan1"],
            TableName::default(),
            &[ports(5060, 5060)],
        )
        .unwrap();
        let names: Vec<&str> = layout.devices().iter().map(DeviceName::get).collect();
        assert_eq!(names, ["wan0", "wan1"]);
    }

    #[test]
    fn a_layout_from_another_process_is_checked_again() {
        use log_format::codec::{decode_state, encode_state};
        let layout = Layout::default()
            .on_all_devices()
            .with_fast_path(UseFastPath::Auto);
        assert_eq!(
            decode_state(&encode_state(&layout).unwrap()),
            Ok(layout.clone())
        );
        let table = Unchecked {
            table: "a; flush ruleset".to_owned(),
            ..layout.clone().into()
        };
        let device = Unchecked {
            devices: vec!["a\"".to_owned()],
            ..layout.into()
        };
        for bad in [table, device] {
            assert!(decode_state::<Layout>(&encode_state(&bad).unwrap()).is_err());
        }
    }
}
