//! The deadline of a port: an eBPF classifier on its ingress and egress drops every frame from then
//! on. The port's filters keep the program and its map in the kernel, so both outlive the process
//! that loaded them. docs/internals/ports.md gives the reasons.

use std::io;
use std::os::fd::AsFd;
use std::thread;
use std::time::Duration;

use aya::maps::{HashMap, MapData};
use aya::programs::ProgramFd;
use aya::{EbpfLoader, include_bytes_aligned};
use log_format::event::Problem;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::classifier::{self, Existing, Slot};
use super::sip::private_link;
use crate::problem::{IoContext, failed, missing};

/// `palisade_lease.c`, compiled; empty if the build had no clang.
const OBJECT: &[u8] = include_bytes_aligned!(concat!(env!("OUT_DIR"), "/palisade_lease.o"));
const PROGRAM: &str = "palisade_lease";
const MAP: &str = "deadlines";
/// The interface index of `lo` in every network namespace.
const LOOPBACK: u32 = 1;
/// The classifier comes before the filters for a machine's questions.
const SLOT: Slot = Slot { name: PROGRAM, priority: 1 };

/// A loaded classifier with its map. Ports are named by their interface index.
pub(crate) struct Classifier {
    program: ProgramFd,
    deadlines: HashMap<MapData, u32, u64>,
    /// The nanoseconds by which a time namespace puts this process's boot clock ahead.
    clock_offset: i128,
}

impl Classifier {
    pub(crate) fn load(max_ports: u32) -> Result<Self, Problem> {
        if OBJECT.is_empty() {
            return Err(missing("this binary was built without clang, and so has no classifier for leases"));
        }
        let loaded = classifier::with_locked_memory(|| {
            let mut loaded = EbpfLoader::new().map_max_entries(MAP, max_ports).load(OBJECT)?;
            Ok((
                classifier::load_program(&mut loaded, PROGRAM)?,
                loaded.take_map(MAP).ok_or(MAP)?.try_into()?,
            ))
        });
        let (program, deadlines) =
            loaded.map_err(|error| failed(format!("cannot load the classifier for leases: {error}")))?;
        Ok(Self { program, deadlines, clock_offset: classifier::clock_offset("boottime") })
    }

    /// Fails unless this kernel can attach the classifier. It is tried in a new network namespace.
    pub(crate) fn check(&self) -> Result<(), Problem> {
        let network = private_link::new_namespace()?;
        let inside = || {
            move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))
                .doing("enter a network")?;
            self.attach(LOOPBACK, Existing::Replace).doing("attach the classifier for leases")
        };
        thread::scope(|scope| scope.spawn(inside).join()).unwrap_or_else(|_| Err(failed("a thread failed")))
    }

    /// Sets a port's deadline, by the boot clock. After a failure the port passes nothing.
    pub(crate) fn set(&mut self, port: u32, deadline: Duration) -> io::Result<()> {
        let nanos = deadline.as_nanos().cast_signed().saturating_sub(self.clock_offset);
        let outcome = self.deadlines.insert(port, u64::try_from(nanos).unwrap_or_default(), 0);
        outcome.inspect_err(|_| self.forget(port)).map_err(io::Error::other)
    }

    pub(crate) fn forget(&mut self, port: u32) {
        let _had_no_deadline = self.deadlines.remove(&port);
    }

    /// Attaches the classifier to both directions of a port, which needs its deadline first.
    pub(crate) fn attach(&self, port: u32, existing: Existing) -> io::Result<()> {
        SLOT.attach(port, [&self.program; 2], existing)
    }
}

/// Removes the classifier from a port, whichever process has attached it.
pub(crate) fn detach(port: u32) -> io::Result<()> {
    SLOT.detach(port)
}
