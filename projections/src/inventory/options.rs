//! Validates the options of a server, and keeps a customer from loosening the provider's.

use engine_protocol::format_bytes;
use log_format::event::{
    AddressFilter, AllowedAddress, AllowedAddresses, AlwaysCalled, Cpus, DEFAULT_PROCESSES,
    EngineKind, HealthCheckSetting, Mac, OtherServers, Reachability, ReplicationInterval,
    ServerOption, ServerSpec, TrunkPrefixes,
};

use super::ports::{collides, ports_error};
use super::rules::Rules;
use super::values::{CYCLES, NO_CYCLE, check_name, is_dns_name};
use crate::common::{Calendar, RefusalText, Refused};

/// The most processors that QEMU gives a virtual machine without further options.
const MAX_MACHINE_CPUS: u32 = 255;

/// The limits for a disk, in bytes. The upper one is that of a pool.
const DISK_BYTES: std::ops::RangeInclusive<u64> = 16 << 20..=1 << 50;

/// The limits for processes. An init with a few services needs the lower one, and Linux has no more
/// ids than the upper one.
const PROCESSES: std::ops::RangeInclusive<u32> = 32..=1 << 22;

/// The most swap, in bytes. It equals the limit for memory.
const MAX_SWAP_BYTES: u64 = 16 << 40;

/// The highest limit for disk I/O and for bandwidth, far above what a disk or a NIC does.
const MAX_MBPS: u32 = 1_000_000;

const MAX_PRIORITY: u32 = 1_000;

/// The longest name or path of an ISO.
const MAX_ISO_BYTES: usize = 4_096;

const NO_PREFIXES: &str =
    "cannot be dialled; name up to 6 prefixes of up to 16 digits, * and #, such as 002345";

impl Rules<'_> {
    /// Checks a change of a VM's disk, which can only grow. Its size counts for the quota, and
    /// without this option only the provider knows it.
    pub(crate) fn check_disk_of_machine(
        &self,
        spec: &ServerSpec,
        option: &ServerOption,
    ) -> Result<(), Refused> {
        let (ServerOption::Disk(wanted), EngineKind::Qemu) = (option, spec.engine) else {
            return Ok(());
        };
        let advice = match ServerOption::disk_bytes(&spec.options) {
            None if *wanted == 0 => return Ok(()),
            Some(current_bytes) if wanted < current_bytes => {
                format!(
                    "would shrink the disk; use {} or more",
                    format_bytes(*current_bytes)
                )
            }
            None if !self.is_provider() && ServerOption::iso(&spec.options).is_none() => {
                "is first set by the provider for a virtual machine".to_owned()
            }
            Some(_) | None => return Ok(()),
        };
        Err(Refused::invalid(option.name(), &value_text(option), advice))
    }

    /// The options of a restored server. A customer must not regain what the provider has taken
    /// away since the backup, so the options that the provider controls are taken from the
    /// `present` server. Without such a server, the address filter is on.
    pub(crate) fn restored_options(
        &self,
        saved_spec: &ServerSpec,
        present: Option<&ServerSpec>,
    ) -> Vec<ServerOption> {
        let mut spec = saved_spec.clone();
        if !self.is_provider() {
            match present {
                Some(present) => {
                    spec.options
                        .retain(|option| !is_provider_controlled(option));
                    for option in present
                        .options
                        .iter()
                        .filter(|option| is_provider_controlled(option))
                    {
                        spec.set(option.clone());
                    }
                }
                None => {
                    spec.set(ServerOption::AllowedAddresses(AllowedAddresses::default()));
                    spec.set(ServerOption::AddressFilter(AddressFilter::On));
                }
            }
        }
        spec.options
    }
}

/// Refuses an option that a server of this engine cannot have.
pub(crate) fn check_option(option: &ServerOption, engine: EngineKind) -> Result<(), Refused> {
    let flaw = if option.is_default() {
        None
    } else {
        option_error(option, engine)
    };
    flaw.map_or(Ok(()), |flaw| {
        Err(Refused::invalid(option.name(), &value_text(option), flaw))
    })
}

/// Whether an option gives a server more of what it shares with its neighbours. Memory, processors
/// and disk are bounded by the customer's quotas instead.
pub(crate) fn is_looser(spec: &ServerSpec, option: &ServerOption) -> bool {
    let current = spec.options.as_slice();
    let new = std::slice::from_ref(option);
    let raises_limit =
        |current: Option<&u32>, new: u32| current.is_some_and(|current| new == 0 || *current < new);
    match option {
        ServerOption::Cpus(_) | ServerOption::TimeZone(_) | ServerOption::Disk(_) => false,
        ServerOption::Check(_)
        | ServerOption::RestartWhenSilent(_)
        | ServerOption::Uefi(_)
        | ServerOption::CpuModel(_)
        | ServerOption::Trunks(_)
        | ServerOption::Ports(_)
        | ServerOption::Iso(_) => false,
        // Settings grant no forwards and no names: see `servers::reachability`.
        ServerOption::Reachability(_) => false,
        // Who may loosen these depends on the mode of a rule: see `servers::toll_fraud`.
        ServerOption::HomeOnly(_)
        | ServerOption::HomeCountry(_)
        | ServerOption::AlwaysCall(_)
        | ServerOption::TrunkPrefixes(_)
        | ServerOption::TollStop(_) => false,
        ServerOption::Priority(priority) => spec.priority() < *priority,
        ServerOption::CopyEvery(every) => *every != spec.copy_every(),
        ServerOption::Failover(mode) => *mode != spec.failover(),
        ServerOption::Backup(backup) => backup != spec.backup(),
        ServerOption::ApartFrom(others) => others.0 != spec.apart_from(),
        ServerOption::TogetherWith(others) => others.0 != spec.together_with(),
        ServerOption::Processes(count) => {
            ServerOption::process_limit(current)
                < if *count == 0 {
                    DEFAULT_PROCESSES
                } else {
                    *count
                }
        }
        ServerOption::Swap(_) => {
            ServerOption::swap_limit(current, spec.memory_bytes)
                < ServerOption::swap_limit(new, spec.memory_bytes)
        }
        ServerOption::Io(mbps) => raises_limit(ServerOption::io_mbps(current), *mbps),
        ServerOption::Bandwidth(mbps) => raises_limit(ServerOption::bandwidth_mbps(current), *mbps),
        ServerOption::AddressFilter(filter) => {
            ![AddressFilter::On, spec.address_filter()].contains(filter)
        }
        ServerOption::AllowedAddresses(AllowedAddresses(addresses)) => addresses
            .iter()
            .any(|new| !spec.allowed_addresses().contains(new)),
    }
}

/// Whether only the provider can loosen an option.
const fn is_provider_controlled(option: &ServerOption) -> bool {
    !matches!(
        option,
        ServerOption::Cpus(_)
            | ServerOption::TimeZone(_)
            | ServerOption::Disk(_)
            | ServerOption::Check(_)
            | ServerOption::RestartWhenSilent(_)
            | ServerOption::Uefi(_)
            | ServerOption::CpuModel(_)
            | ServerOption::Trunks(_)
            | ServerOption::Iso(_)
            | ServerOption::Reachability(_)
            | ServerOption::Ports(_)
    )
}

pub(crate) fn normalised(mut option: ServerOption) -> ServerOption {
    if let ServerOption::AllowedAddresses(AllowedAddresses(addresses)) = &mut option {
        addresses.sort();
        addresses.dedup();
    } else if let ServerOption::ApartFrom(others) | ServerOption::TogetherWith(others) = &mut option
    {
        others.0.sort();
        others.0.dedup();
    } else if let ServerOption::AlwaysCall(countries) = &mut option {
        countries.0.sort();
        countries.0.dedup();
    } else if let ServerOption::TrunkPrefixes(prefixes) = &mut option {
        prefixes.0.retain(|prefix| !prefix.is_empty());
        prefixes.0.sort();
        prefixes.0.dedup();
    }
    option
}

fn value_text(option: &ServerOption) -> String {
    if let ServerOption::Disk(bytes) = option {
        format_bytes(*bytes)
    } else {
        option.to_string()
    }
}

fn reachability_error(reachability: &Reachability) -> Option<&'static str> {
    let forwards = reachability
        .outside()
        .map_or(&[][..], |outside| &outside.forwards);
    let shares_port = |(index, forward): (usize, &_)| {
        forwards
            .iter()
            .take(index)
            .any(|other| collides(*forward, *other, true))
    };
    let is_sound = forwards.len() <= Reachability::MAX_FORWARDS
        && forwards.is_empty() == reachability.forwards.is_none()
        && !forwards.iter().enumerate().any(shares_port)
        && reachability.names.len() <= Reachability::MAX_NAMES
        && reachability
            .names
            .iter()
            .all(|name| is_dns_name(name) && *name == name.to_ascii_lowercase());
    (!is_sound).then_some("cannot be used; a server has up to 32 forwards that share no port, and 20 names such as pbx.example.com")
}

/// Why a non-default option is invalid, with an example of a valid value.
fn option_error(option: &ServerOption, engine: EngineKind) -> Option<RefusalText> {
    let flaw = match (option, engine) {
        (ServerOption::Cpus(cpus), EngineKind::Lxc) => {
            (*cpus > Cpus::MAX).then_some("is more than any host has; use a number such as 2")
        }
        (ServerOption::Cpus(cpus), EngineKind::Qemu) => cpus
            .whole()
            .is_none_or(|count| count > MAX_MACHINE_CPUS)
            .then_some("does not fit a virtual machine; use a whole number up to 255, such as 2"),
        (ServerOption::TimeZone(zone), EngineKind::Lxc) => Calendar::named(zone)
            .is_none_or(|known| known.name() != zone)
            .then_some("is not a time zone; use a name such as Europe/Berlin"),
        (
            ServerOption::TimeZone(_) | ServerOption::Processes(_) | ServerOption::Swap(_),
            EngineKind::Qemu,
        ) => Some("cannot be set for a virtual machine; set it inside"),
        (ServerOption::Uefi(_), EngineKind::Lxc) => {
            Some("is for virtual machines; leave the firmware out")
        }
        (ServerOption::Iso(_) | ServerOption::CpuModel(_), EngineKind::Lxc) => {
            return Some(RefusalText::advised(
                "is for virtual machines",
                "add --engine qemu",
            ));
        }
        (ServerOption::Iso(name), EngineKind::Qemu) => (name.len() > MAX_ISO_BYTES
            || name.contains(char::is_control))
        .then_some("is no name of an ISO, such as debian"),
        (ServerOption::Disk(bytes), _) => (!DISK_BYTES.contains(bytes))
            .then_some("is no size for a disk; use 16M or more, as in 10G"),
        (ServerOption::Processes(count), EngineKind::Lxc) => {
            (!PROCESSES.contains(count)).then_some("is out of range; use 32 to 4194304, as in 2048")
        }
        (ServerOption::Swap(swap), EngineKind::Lxc) => (Some(MAX_SWAP_BYTES) < swap.0)
            .then_some("is no size for swap; use 0 to 16T, as in 512M"),
        (ServerOption::Io(mbps) | ServerOption::Bandwidth(mbps), _) => {
            (*mbps > MAX_MBPS).then_some("is out of range; use 1 to 1000000, or 0 for no limit")
        }
        (ServerOption::Check(HealthCheckSetting::Command(_)), EngineKind::Qemu) => {
            Some("cannot be run in a virtual machine; use sip or sip:PORT")
        }
        (ServerOption::Check(check), _) => {
            (!check.is_valid()).then_some("is no check; use one such as sip:5060")
        }
        (
            ServerOption::AddressFilter(_)
            | ServerOption::RestartWhenSilent(_)
            | ServerOption::Uefi(_)
            | ServerOption::CpuModel(_)
            | ServerOption::Trunks(_)
            | ServerOption::HomeOnly(_)
            | ServerOption::HomeCountry(_)
            | ServerOption::Failover(_),
            _,
        ) => None,
        (ServerOption::CopyEvery(every), _) => {
            matches!(every, ReplicationInterval::Minutes(minutes) if !CYCLES.contains(minutes))
                .then_some(NO_CYCLE)
        }
        (ServerOption::Backup(backup), _) => backup
            .dataset()
            .is_some_and(|name| check_name("backup", name).is_err())
            .then_some("is no name of a dataset, such as vault"),
        (ServerOption::ApartFrom(others) | ServerOption::TogetherWith(others), _) => {
            (others.0.len() > OtherServers::MAX).then_some("are too many; name up to 16 servers")
        }
        (ServerOption::AlwaysCall(always_called), _) => {
            (always_called.0.len() > AlwaysCalled::MAX).then_some("are more than 64")
        }
        (ServerOption::TrunkPrefixes(prefixes), _) => {
            (!TrunkPrefixes::are_valid(&prefixes.0)).then_some(NO_PREFIXES)
        }
        (ServerOption::TollStop(stop), _) => {
            (!stop.is_valid()).then_some("is no list of destinations")
        }
        (ServerOption::Reachability(reachability), _) => reachability_error(reachability),
        (ServerOption::Ports(ports), _) => ports_error(ports),
        (ServerOption::Priority(priority), _) => {
            (*priority > MAX_PRIORITY).then_some("is too high; use a number from 0 to 1000")
        }
        (ServerOption::AllowedAddresses(addresses), _) => allowed_addresses_error(&addresses.0),
    };
    flaw.map(RefusalText::from)
}

fn allowed_addresses_error(addresses: &[AllowedAddress]) -> Option<&'static str> {
    let too_many = addresses.len() > AllowedAddresses::MAX;
    let flaw = too_many.then_some("are too many; allow up to 64, or a range such as 192.0.2.0/28");
    flaw.or_else(|| addresses.iter().find_map(allowed_address_error))
}

fn allowed_address_error(address: &AllowedAddress) -> Option<&'static str> {
    match address {
        AllowedAddress::Range(range) => (range.trunc() != *range)
            .then_some("names a host with a prefix; write 192.0.2.50 or 192.0.2.0/24"),
        // The lowest bit of the first byte marks a multicast address.
        AllowedAddress::Mac(Mac([first, ..])) => {
            (first & 1 == 1).then_some("is no address of a sender; use one like 00:00:5e:00:01:07")
        }
    }
}
