//! The maps of `palisade_xdp.c`, by their types.

use std::net::IpAddr;

use aya::maps::lpm_trie::{Key, LpmTrie};
use aya::maps::{Array, HashMap, MapData, MapError, PerCpuArray};
use aya::{Ebpf, Pod};
use ipnet::IpNet;
use rustix::io::Errno;

use super::{Dropped, Failure, Networks};

/// `REASONS` of the program.
pub(super) const REASONS: usize = 4;
/// `struct hold`: an expiry for each reason, a mask of the reasons that close only some ports, and
/// when a packet was last passed to the sensors.
pub(super) type HoldValue = [u64; REASONS + 2];
/// For each port the reasons for which it is closed, a bit for each.
pub(super) type Ports = [u8; 65_536];

pub(super) struct Maps {
    v4: FamilyMaps<[u8; 4]>,
    v6: FamilyMaps<[u8; 16]>,
    closed_ports: Array<MapData, Ports>,
    counts: PerCpuArray<MapData, [u64; 2]>,
}

struct FamilyMaps<A: Pod> {
    held: HashMap<MapData, A, HoldValue>,
    allowed: LpmTrie<MapData, A, u32>,
    denied: LpmTrie<MapData, A, u32>,
}

/// Whether an entry fitted into its map.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Room {
    Found,
    /// The map is full.
    None,
}

impl Maps {
    /// Takes the maps out of a loaded program.
    pub(super) fn of(ebpf: &mut Ebpf) -> Result<Self, Failure> {
        Ok(Self {
            v4: FamilyMaps {
                held: take_map(ebpf, "held4")?,
                allowed: take_map(ebpf, "allowed_nets4")?,
                denied: take_map(ebpf, "denied_nets4")?,
            },
            v6: FamilyMaps {
                held: take_map(ebpf, "held6")?,
                allowed: take_map(ebpf, "allowed_nets6")?,
                denied: take_map(ebpf, "denied_nets6")?,
            },
            closed_ports: take_map(ebpf, "closed_ports")?,
            counts: take_map(ebpf, "counts")?,
        })
    }

    /// Adds or updates the entry of a dropped address.
    pub(super) fn hold(&mut self, address: IpAddr, value: HoldValue) -> Result<Room, Failure> {
        insertion_result(match address {
            IpAddr::V4(v4) => self.v4.held.insert(v4.octets(), value, 0),
            IpAddr::V6(v6) => self.v6.held.insert(v6.octets(), value, 0),
        })
    }

    /// Removes a held address.
    pub(super) fn release(&mut self, address: IpAddr) -> Result<(), Failure> {
        removal_result(match address {
            IpAddr::V4(v4) => self.v4.held.remove(&v4.octets()),
            IpAddr::V6(v6) => self.v6.held.remove(&v6.octets()),
        })
    }

    /// Puts a network on a list.
    pub(super) fn add_network(&mut self, list: Networks, net: IpNet) -> Result<Room, Failure> {
        let prefix = u32::from(net.prefix_len());
        insertion_result(match net.network() {
            IpAddr::V4(v4) => self
                .v4
                .list(list)
                .insert(&Key::new(prefix, v4.octets()), 1, 0),
            IpAddr::V6(v6) => self
                .v6
                .list(list)
                .insert(&Key::new(prefix, v6.octets()), 1, 0),
        })
    }

    /// Takes a network off a list.
    pub(super) fn remove_network(&mut self, list: Networks, net: IpNet) -> Result<(), Failure> {
        let prefix = u32::from(net.prefix_len());
        removal_result(match net.network() {
            IpAddr::V4(v4) => self.v4.list(list).remove(&Key::new(prefix, v4.octets())),
            IpAddr::V6(v6) => self.v6.list(list).remove(&Key::new(prefix, v6.octets())),
        })
    }

    /// Writes the map of closed ports.
    pub(super) fn set_closed_ports(&mut self, ports: &Ports) -> Result<(), Failure> {
        self.closed_ports
            .set(0, ports, 0)
            .map_err(Failure::of("close ports in the fast path"))
    }

    /// Sums one counter over all processors.
    pub(super) fn sum_counter(&self, index: u32) -> Result<Dropped, Failure> {
        let counts = self
            .counts
            .get(&index, 0)
            .map_err(Failure::of("read the fast path's counters"))?;
        Ok(counts
            .iter()
            .fold(Dropped::default(), |sum, [packets, bytes]| Dropped {
                packets: sum.packets.saturating_add(*packets),
                bytes: sum.bytes.saturating_add(*bytes),
            }))
    }
}

impl<A: Pod> FamilyMaps<A> {
    fn list(&mut self, list: Networks) -> &mut LpmTrie<MapData, A, u32> {
        match list {
            Networks::Allowed => &mut self.allowed,
            Networks::Denied => &mut self.denied,
        }
    }
}

fn take_map<M: TryFrom<aya::maps::Map, Error = MapError>>(
    ebpf: &mut Ebpf,
    name: &str,
) -> Result<M, Failure> {
    let operation = "take the fast path's maps";
    let missing = || Failure {
        operation,
        cause: format!("there is no {name}"),
    };
    M::try_from(ebpf.take_map(name).ok_or_else(missing)?).map_err(Failure::of(operation))
}

/// Converts the result of an insertion. A full map is not an error.
fn insertion_result(inserted: Result<(), MapError>) -> Result<Room, Failure> {
    match inserted {
        Ok(()) => Ok(Room::Found),
        Err(MapError::SyscallError(error))
            if is_any_errno(
                &error.io_error,
                &[Errno::TOOBIG, Errno::NOSPC, Errno::NOMEM],
            ) =>
        {
            Ok(Room::None)
        }
        Err(error) => Err(Failure::of("add to the fast path's maps")(error)),
    }
}

/// Converts the result of a removal. A missing entry is not an error.
fn removal_result(removed: Result<(), MapError>) -> Result<(), Failure> {
    match removed {
        Ok(()) | Err(MapError::KeyNotFound) => Ok(()),
        Err(MapError::SyscallError(error)) if is_any_errno(&error.io_error, &[Errno::NOENT]) => {
            Ok(())
        }
        Err(error) => Err(Failure::of("remove from the fast path's maps")(error)),
    }
}

fn is_any_errno(error: &std::io::Error, errnos: &[Errno]) -> bool {
    Errno::from_io_error(error).is_some_and(|errno| errnos.contains(&errno))
}
