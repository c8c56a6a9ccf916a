//! The program in the kernel, and this process's copy of its maps: no other process writes them, so
//! they are never read.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use aya::programs::xdp::{XdpLinkId, XdpMode};
use aya::programs::{TestRun as _, TestRunOptions, Xdp};
use aya::{Ebpf, EbpfLoader, include_bytes_aligned};
use ipnet::IpNet;
use log_format::event::PortRange;
use rustix::process::{Resource, Rlimit, setrlimit};
use rustix::time::{ClockId, clock_gettime};

use super::maps::{HoldValue, Maps, Ports, REASONS, Room};
use super::{Attachment, Dropped, Failure, Hold, Networks, Reason, Scope, Verdict};
use crate::firewall::{DeviceName, Link, links};

/// The compiled `palisade_xdp.c`; empty if the build had no clang.
const OBJECT: &[u8] = include_bytes_aligned!(concat!(env!("OUT_DIR"), "/palisade_xdp.o"));
/// The program for kernels since 5.18, and the one for those before.
const PROGRAMS: [&str; 2] = ["palisade", "palisade_old"];
/// An expiry is written again only if it differs from the desired one by more than this. Expiries
/// are read back from nftables in milliseconds.
const TOLERANCE: Duration = Duration::from_secs(2);
/// The program's return value `XDP_DROP`.
const DROP: u32 = 1;

/// The program with its maps, links and devices.
pub(super) struct Program {
    maps: Maps,
    ebpf: Ebpf,
    name: &'static str,
    devices: BTreeMap<DeviceName, Device>,
    held: BTreeMap<IpAddr, Entry>,
    networks: BTreeMap<Networks, BTreeSet<IpNet>>,
    ports: Box<Ports>,
    /// The addresses that did not fit into their map since the last convergence.
    without_room: BTreeSet<IpAddr>,
    networks_without_room: BTreeMap<Networks, usize>,
}

/// A device as it was when the program was attached: a device that is created again has another
/// number.
#[derive(Debug)]
struct Device {
    number: u32,
    attached: Result<(XdpLinkId, XdpMode), String>,
}

/// A dropped address's entry in the program's map.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Entry {
    /// The expiry for each reason, in nanoseconds of the monotonic clock; 0 if the reason does not
    /// apply.
    until: [u64; REASONS],
    ports_only_mask: u64,
}

impl fmt::Debug for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Program")
            .field("name", &self.name)
            .field("devices", &self.devices)
            .finish_non_exhaustive()
    }
}

impl Program {
    /// Loads the program into the kernel.
    pub(super) fn load() -> Result<Self, Failure> {
        if OBJECT.is_empty() {
            let cause = "this binary was built without clang".to_owned();
            return Err(Failure {
                operation: "look for the program",
                cause,
            });
        }
        // Before Linux 5.11, maps count as locked memory. A failure to raise that limit is ignored.
        let _ = setrlimit(
            Resource::Memlock,
            Rlimit {
                current: None,
                maximum: None,
            },
        );
        let load_error = Failure::of("bring the program into the kernel");
        // `Ebpf::load` would read the kernel's BTF twice.
        let mut ebpf = EbpfLoader::new()
            .load(OBJECT)
            .map_err(Failure::of("make the program's maps"))?;
        let mut outcome = Err(Failure {
            operation: "read the program",
            cause: "it is not there".to_owned(),
        });
        for name in PROGRAMS {
            outcome = find_program(&mut ebpf, name)?
                .load()
                .map_err(load_error)
                .map(|()| name);
            if outcome.is_ok() {
                break;
            }
        }
        Ok(Self {
            maps: Maps::of(&mut ebpf)?,
            ebpf,
            name: outcome?,
            devices: BTreeMap::new(),
            held: BTreeMap::new(),
            networks: BTreeMap::new(),
            ports: Box::new([0; size_of::<Ports>()]),
            without_room: BTreeSet::new(),
            networks_without_room: BTreeMap::new(),
        })
    }

    pub(super) fn devices(&self) -> Vec<(DeviceName, Attachment)> {
        let attachment = |device: &Device| match &device.attached {
            Ok((_, XdpMode::Skb)) => Attachment::Generic,
            Ok((_, XdpMode::Default | XdpMode::Driver | XdpMode::Hardware)) => Attachment::Native,
            Err(reason) => Attachment::Refused {
                reason: reason.clone(),
            },
        };
        self.devices
            .iter()
            .map(|(name, device)| (name.clone(), attachment(device)))
            .collect()
    }

    pub(super) fn without_room(&self) -> usize {
        self.networks_without_room
            .values()
            .fold(self.without_room.len(), |sum, count| {
                sum.saturating_add(*count)
            })
    }

    pub(super) fn attach(&mut self, devices: &[DeviceName]) -> Result<(), Failure> {
        let links = links().map_err(Failure::of("look at the network devices"))?;
        // A device that has just vanished is not a failure.
        let present = |device| {
            Some((
                device,
                links
                    .iter()
                    .find(|link| link.name == DeviceName::get(device))?,
            ))
        };
        let present: BTreeMap<&DeviceName, &Link> = devices.iter().filter_map(present).collect();
        let xdp = find_program(&mut self.ebpf, self.name)?;
        let is_present = |name: &DeviceName, device: &Device| {
            present
                .get(name)
                .is_some_and(|link| link.index == device.number)
        };
        let stale = self.devices.extract_if(.., |name, device| {
            !is_present(name, device) || device.attached.is_err()
        });
        for (link, _) in stale.filter_map(|(_, device)| device.attached.ok()) {
            xdp.detach(link)
                .map_err(Failure::of("take the program off a device"))?;
        }
        for (name, link) in present {
            if !self.devices.contains_key(name) {
                let device = Device {
                    number: link.index,
                    attached: attach(xdp, link),
                };
                self.devices.insert(name.clone(), device);
            }
        }
        Ok(())
    }

    pub(super) fn close_ports(&mut self, ports: &[(Reason, &[PortRange])]) -> Result<(), Failure> {
        let mut closed: Box<Ports> = Box::new([0; size_of::<Ports>()]);
        for (reason, ranges) in ports {
            for port in ranges.iter().flat_map(|range| range.first..=range.last) {
                if let Some(reasons) = closed.get_mut(usize::from(port)) {
                    *reasons |= 1 << reason_index(*reason);
                }
            }
        }
        if self.ports != closed {
            self.maps.set_closed_ports(&closed)?;
            self.ports = closed;
        }
        Ok(())
    }

    pub(super) fn hold(&mut self, hold: Hold) -> Result<(), Failure> {
        let mut entry = self.held.get(&hold.address).copied().unwrap_or_default();
        entry.hold(hold, monotonic_nanos());
        self.write_entry(hold.address, entry)
    }

    pub(super) fn release(&mut self, address: IpAddr, reason: Reason) -> Result<(), Failure> {
        self.without_room.remove(&address);
        let Some(mut entry) = self.held.get(&address).copied() else {
            return Ok(());
        };
        entry.release(reason);
        self.write_entry(address, entry)
    }

    /// Holds these addresses and no others. Removals come first, to make room for additions.
    pub(super) fn converge(&mut self, holds: impl Iterator<Item = Hold>) -> Result<(), Failure> {
        let now = monotonic_nanos();
        let mut wanted: BTreeMap<IpAddr, Entry> = BTreeMap::new();
        for hold in holds {
            wanted.entry(hold.address).or_default().hold(hold, now);
        }
        self.without_room.clear();
        let surplus: Vec<IpAddr> = self
            .held
            .keys()
            .filter(|held| !wanted.contains_key(held))
            .copied()
            .collect();
        for address in surplus {
            self.write_entry(address, Entry::default())?;
        }
        for (address, entry) in wanted {
            if !self
                .held
                .get(&address)
                .is_some_and(|held| held.is_close_to(&entry))
            {
                self.write_entry(address, entry)?;
            }
        }
        Ok(())
    }

    fn write_entry(&mut self, address: IpAddr, entry: Entry) -> Result<(), Failure> {
        if entry == Entry::default() {
            self.held.remove(&address);
            return self.maps.release(address);
        }
        if self.is_allowed(address) {
            self.held.insert(address, entry);
            return self.maps.release(address);
        }
        match self
            .maps
            .hold(address, entry.to_map_value(monotonic_nanos()))?
        {
            Room::Found => drop(self.held.insert(address, entry)),
            Room::None => drop(self.without_room.insert(address)),
        }
        Ok(())
    }

    /// Whether an allowed network contains an address: they do not overlap, so only the last one
    /// that begins before it can.
    fn is_allowed(&self, address: IpAddr) -> bool {
        let allowed = self.networks.get(&Networks::Allowed);
        let last = allowed.and_then(|networks| networks.range(..=IpNet::from(address)).next_back());
        last.is_some_and(|network| network.contains(&address))
    }

    /// Updates the holds within networks whose allowlisting has changed: allowed addresses are
    /// released, and formerly allowed ones are held again.
    fn refresh_holds_in(&mut self, changed: &[IpNet]) -> Result<(), Failure> {
        for network in changed {
            let inside = self.held.range(network.network()..=network.broadcast());
            let inside: Vec<(IpAddr, Entry)> =
                inside.map(|(address, entry)| (*address, *entry)).collect();
            for (address, entry) in inside {
                self.write_entry(address, entry)?;
            }
        }
        Ok(())
    }

    pub(super) fn set_networks(
        &mut self,
        list: Networks,
        wanted: BTreeSet<IpNet>,
    ) -> Result<(), Failure> {
        let installed = self.networks.entry(list).or_default();
        let changed: Vec<IpNet> = installed.symmetric_difference(&wanted).copied().collect();
        for net in installed.difference(&wanted) {
            self.maps.remove_network(list, *net)?;
        }
        installed.retain(|net| wanted.contains(net));
        let mut without_room: usize = 0;
        for net in wanted {
            if installed.contains(&net) {
                continue;
            }
            match self.maps.add_network(list, net)? {
                Room::Found => drop(installed.insert(net)),
                Room::None => without_room = without_room.saturating_add(1),
            }
        }
        self.networks_without_room.insert(list, without_room);
        match list {
            Networks::Denied => Ok(()),
            Networks::Allowed if without_room == 0 => self.refresh_holds_in(&changed),
            Networks::Allowed => {
                let cause = format!("{without_room} find no room");
                Err(Failure {
                    operation: "let all allowed networks through",
                    cause,
                })
            }
        }
    }

    pub(super) fn dropped(
        &self,
        family_address: IpAddr,
        reason: Option<Reason>,
    ) -> Result<Dropped, Failure> {
        let reasons = u32::try_from(REASONS).unwrap_or(u32::MAX);
        let family_offset = if family_address.is_ipv4() {
            0
        } else {
            reasons.saturating_add(1)
        };
        let reason_offset = reason.map_or(reasons, |reason| {
            u32::try_from(reason_index(reason)).unwrap_or(u32::MAX)
        });
        self.maps
            .sum_counter(family_offset.saturating_add(reason_offset))
    }

    pub(super) fn try_frame(
        &mut self,
        frame: &[u8],
        times: u32,
    ) -> Result<(Verdict, Duration), Failure> {
        let options = TestRunOptions {
            data_in: Some(frame),
            repeat: times,
            ..TestRunOptions::new()
        };
        let xdp = find_program(&mut self.ebpf, self.name)?;
        let result = xdp.test_run(options).map_err(Failure::of("try a frame"))?;
        let verdict = if result.return_value == DROP {
            Verdict::Drop
        } else {
            Verdict::Pass
        };
        Ok((verdict, result.duration))
    }
}

impl Entry {
    fn hold(&mut self, hold: Hold, now: u64) {
        let Hold {
            address: _,
            reason,
            scope,
            lasts,
        } = hold;
        let slot = reason_index(reason);
        if let Some(until) = self.until.get_mut(slot) {
            *until = lasts.map_or(u64::MAX, |lasts| now.saturating_add(nanoseconds(lasts)));
        }
        match scope {
            Scope::Everything => self.ports_only_mask &= !(1 << slot),
            Scope::ClosedPorts => self.ports_only_mask |= 1 << slot,
        }
    }

    fn release(&mut self, reason: Reason) {
        let slot = reason_index(reason);
        if let Some(until) = self.until.get_mut(slot) {
            *until = 0;
        }
        self.ports_only_mask &= !(1 << slot);
    }

    fn is_close_to(&self, other: &Self) -> bool {
        let is_close = |(one, other): (&u64, &u64)| {
            one == other
                || (*one != 0 && *other != 0 && one.abs_diff(*other) <= nanoseconds(TOLERANCE))
        };
        self.ports_only_mask == other.ports_only_mask
            && self.until.iter().zip(&other.until).all(is_close)
    }

    /// The entry as the map's value. The next packet of a source that is only soft-blocked is
    /// passed to the sensors, since it may be the proof.
    fn to_map_value(self, now: u64) -> HoldValue {
        let [denied, blocked, provisional, soft] = self.until;
        let last_passed_at = if [denied, blocked, provisional] == [0; 3] {
            0
        } else {
            now
        };
        [
            denied,
            blocked,
            provisional,
            soft,
            self.ports_only_mask,
            last_passed_at,
        ]
    }
}

/// Attaches the program. Native mode is tried first, since only that saves the kernel work. If both
/// modes are refused, the error says why. The kernel also accepts the program on devices without
/// Ethernet headers, but there the program would misread every frame.
fn attach(
    xdp: &mut Xdp,
    &Link {
        index: number,
        has_ethernet,
        ..
    }: &Link,
) -> Result<(XdpLinkId, XdpMode), String> {
    if !has_ethernet {
        return Err("its frames have no Ethernet header; nftables drops there".to_owned());
    }
    let mut attached = Err(String::new());
    for mode in [XdpMode::Driver, XdpMode::Skb] {
        let refusal = |error| Failure::of("")(error).cause;
        attached = xdp
            .attach_to_if_index(number, mode)
            .map(|link| (link, mode))
            .map_err(refusal);
        if attached.is_ok() {
            break;
        }
    }
    attached
}

fn find_program<'a>(ebpf: &'a mut Ebpf, name: &str) -> Result<&'a mut Xdp, Failure> {
    let operation = "find the program";
    let missing = || Failure {
        operation,
        cause: format!("there is no {name}"),
    };
    ebpf.program_mut(name)
        .ok_or_else(missing)?
        .try_into()
        .map_err(Failure::of(operation))
}

/// The index of a reason in the program's order.
const fn reason_index(reason: Reason) -> usize {
    match reason {
        Reason::Denied => 0,
        Reason::Blocked => 1,
        Reason::Provisional => 2,
        Reason::Soft => 3,
    }
}

/// The monotonic clock in nanoseconds, which the program uses for expiries.
fn monotonic_nanos() -> u64 {
    Duration::try_from(clock_gettime(ClockId::Monotonic)).map_or(0, nanoseconds)
}

fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
