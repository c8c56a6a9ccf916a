//! Enforces a port's deadline: once it has passed, an eBPF classifier on the port's ingress and
//! egress drops every frame. The port's filters keep the program and its maps in the kernel, so
//! both outlive the process that loaded them. docs/internals/fencing.md gives the reasons.

mod gates;

use std::io;
use std::os::fd::AsFd;
use std::thread;
use std::time::Duration;

use aya::maps::{HashMap, Map, MapData};
use aya::programs::{ProgramFd, loaded_programs};
use aya::{EbpfLoader, Pod, include_bytes_aligned};
use engine_protocol::fencing::FencedServer;
use log_format::event::Problem;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use serde::{Deserialize, Serialize};

pub(crate) use self::gates::network_number;
use super::classifier::{self, Existing, LoadError, Slot};
use super::sip::private_link;
use crate::problem::{IoContext, failed, missing};

/// `palisade_lease.c`, compiled; empty if the build had no clang.
const OBJECT: &[u8] = include_bytes_aligned!(concat!(env!("OUT_DIR"), "/palisade_lease.o"));
const PROGRAMS: [&str; 2] = ["palisade_lease", "palisade_probe"];
const MAPS: [&str; 5] = ["deadlines", "fences", "gateways", "kept", "seen"];
/// The interface index of `lo` in every network namespace.
const LOOPBACK: u32 = 1;
/// The classifier runs before the filters for a machine's health checks.
const SLOT: Slot = Slot {
    name: PROGRAMS[0],
    priority: 1,
};
const PROBE_SLOT: Slot = Slot {
    name: PROGRAMS[1],
    priority: 1,
};
/// The flag of linux/bpf.h with which an entry that exists stays as it is.
const BPF_NOEXIST: u64 = 1;

/// The time at which the kernel cuts a server off from the network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Deadline {
    /// The end of the server's lease, by the boot clock.
    pub(crate) end: Duration,
    /// Set if the server is fenced through its gateway, in which case `end` does not apply.
    pub(crate) fenced_server: Option<FencedServer>,
}

/// The kernel's ids by which other processes find a loaded classifier. They are valid until the
/// next boot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KernelIds {
    /// The hash of the compiled program, since another version may have other maps.
    object: String,
    programs: [u32; 2],
    maps: [u32; 5],
}

/// A loaded classifier with its maps. Ports are named by their interface index.
pub(crate) struct Classifier {
    ids: KernelIds,
    programs: [ProgramFd; 2],
    deadlines: HashMap<MapData, u32, u64>,
    fences: HashMap<MapData, u32, gates::FenceWords>,
    gateways: HashMap<MapData, u64, [u64; 3]>,
    kept: HashMap<MapData, [u64; 2], [u64; 2]>,
    seen: HashMap<MapData, [u64; 2], [u64; 4]>,
    /// The nanoseconds by which a time namespace puts this process's boot clock ahead.
    clock_offset: i128,
}

fn object_hash() -> String {
    blake3::hash(OBJECT).to_hex().to_string()
}

fn open_map<K: Pod, V: Pod>(id: u32) -> Result<HashMap<MapData, K, V>, LoadError> {
    Ok(Map::HashMap(MapData::from_id(id)?).try_into()?)
}

impl Classifier {
    pub(crate) fn load(max_ports: u32) -> Result<Self, Problem> {
        if OBJECT.is_empty() {
            return Err(missing(
                "this binary was built without clang, and so has no classifier for leases",
            ));
        }
        let loaded = classifier::with_locked_memory(|| {
            let mut loader = EbpfLoader::new();
            for name in MAPS {
                loader.map_max_entries(name, max_ports);
            }
            let mut loaded = loader.load(OBJECT)?;
            let [lease, probe] = PROGRAMS.map(|name| classifier::load_program(&mut loaded, name));
            let mut ids = KernelIds {
                object: object_hash(),
                programs: [0; 2],
                maps: [0; 5],
            };
            for (id, name) in ids.programs.iter_mut().zip(PROGRAMS) {
                *id = loaded.program(name).ok_or(name)?.info()?.id();
            }
            for (id, name) in ids.maps.iter_mut().zip(MAPS) {
                let Some(Map::HashMap(map)) = loaded.map(name) else {
                    return Err(name.into());
                };
                *id = map.info()?.id();
            }
            Self::from_ids(ids, [lease?, probe?])
        });
        loaded.map_err(|error| failed(format!("cannot load the classifier for leases: {error}")))
    }

    /// Finds the classifier that another process of this version has loaded, if the kernel still
    /// has it.
    pub(crate) fn find(ids: &KernelIds) -> Option<Self> {
        let program = |id| {
            loaded_programs()
                .flatten()
                .find(|info| info.id() == id)?
                .fd()
                .ok()
        };
        let [lease, probe] = ids.programs.map(program);
        if ids.object != object_hash() {
            return None;
        }
        let lease = lease?;
        // Only a probe port keeps the second program in the kernel.
        let probe = probe.or_else(|| Self::load(1).ok()?.programs.into_iter().next_back())?;
        Self::from_ids(ids.clone(), [lease, probe]).ok()
    }

    fn from_ids(ids: KernelIds, programs: [ProgramFd; 2]) -> Result<Self, LoadError> {
        let [deadlines, fences, gateways, kept, seen] = ids.maps;
        Ok(Self {
            ids,
            programs,
            deadlines: open_map(deadlines)?,
            fences: open_map(fences)?,
            gateways: open_map(gateways)?,
            kept: open_map(kept)?,
            seen: open_map(seen)?,
            clock_offset: classifier::clock_offset("boottime"),
        })
    }

    pub(crate) const fn ids(&self) -> &KernelIds {
        &self.ids
    }

    /// Fails unless this kernel can attach the classifier. It is tried in a new network namespace.
    pub(crate) fn check_attachable(&self) -> Result<(), Problem> {
        let network = private_link::new_namespace()?;
        let attach_in_namespace = || {
            move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))
                .failed_to("enter a network")?;
            self.attach(LOOPBACK, Existing::Replace)
                .failed_to("attach the classifier for leases")
        };
        thread::scope(|scope| scope.spawn(attach_in_namespace).join())
            .unwrap_or_else(|_| Err(failed("a thread failed")))
    }

    fn kernel_time(&self, time: Duration) -> u64 {
        u64::try_from(
            time.as_nanos()
                .cast_signed()
                .saturating_sub(self.clock_offset),
        )
        .unwrap_or_default()
    }

    /// Sets a port's deadline. After a failure the port passes nothing.
    pub(crate) fn set_deadline(&mut self, port: u32, deadline: &Deadline) -> io::Result<()> {
        // Write the end first, since it applies as soon as the entry for fencing is removed.
        let outcome = self
            .deadlines
            .insert(port, self.kernel_time(deadline.end), 0)
            .map_err(io::Error::other);
        let outcome = outcome.and_then(|()| match &deadline.fenced_server {
            Some(fenced_server) => self.set_fence(port, fenced_server, 0),
            None if self.fences.get(&port, 0).is_ok() => {
                self.fences.remove(&port).map_err(io::Error::other)
            }
            None => Ok(()),
        });
        outcome.inspect_err(|_| self.remove_deadline(port))
    }

    /// Sets a port's deadline unless it has one. Processes other than the service use this, since a
    /// deadline that the service has set is newer.
    pub(crate) fn set_deadline_if_absent(
        &mut self,
        port: u32,
        deadline: &Deadline,
    ) -> io::Result<()> {
        match (
            self.deadlines
                .insert(port, self.kernel_time(deadline.end), BPF_NOEXIST),
            &deadline.fenced_server,
        ) {
            (Err(error), _) => self
                .deadlines
                .get(&port, 0)
                .map(drop)
                .map_err(|_| io::Error::other(error)),
            (Ok(()), Some(fenced_server)) => {
                self.set_fence(port, fenced_server, BPF_NOEXIST).or(Ok(()))
            }
            (Ok(()), None) => Ok(()),
        }
    }

    pub(crate) fn remove_deadline(&mut self, port: u32) {
        // These fail only if the port has no such entry.
        let _ = (self.deadlines.remove(&port), self.fences.remove(&port));
    }

    /// The ports that have a deadline, whichever process has set it.
    pub(crate) fn ports(&self) -> Vec<u32> {
        self.deadlines.keys().map_while(Result::ok).collect()
    }

    /// Attaches the classifier to both directions of a port. The port's deadline must be set first.
    pub(crate) fn attach(&self, port: u32, existing: Existing) -> io::Result<()> {
        SLOT.attach(port, [&self.programs[0]; 2], existing)
    }

    /// Keeps frames that guests have forged away from a probe port.
    pub(crate) fn attach_probe_filter(&self, port: u32) -> io::Result<()> {
        PROBE_SLOT.attach(port, [&self.programs[1]; 2], Existing::Replace)
    }
}

/// Removes the classifier from a port, whichever process has attached it.
pub(crate) fn detach(port: u32) -> io::Result<()> {
    SLOT.detach(port)
}
