//! The deadline of a port: an eBPF classifier on its ingress and egress drops every frame from then
//! on. The port's filters keep the program and its map in the kernel, so both outlive the process
//! that loaded them. docs/internals/ports.md gives the reasons.

use std::fs;
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::thread;
use std::time::Duration;

use aya::maps::{HashMap, MapData};
use aya::programs::{ProgramFd, SchedClassifier};
use aya::{EbpfLoader, include_bytes_aligned};
use log_format::event::Problem;
use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::netlink::{self, NLM_F_ACK, new_attribute};
use super::sip::private_link;
use crate::problem::{IoContext, failed, missing};

/// `palisade_lease.c`, compiled; empty if the build had no clang.
const OBJECT: &[u8] = include_bytes_aligned!(concat!(env!("OUT_DIR"), "/palisade_lease.o"));
const PROGRAM: &str = "palisade_lease";
const MAP: &str = "deadlines";
/// The interface index of `lo` in every network namespace.
const LOOPBACK: u32 = 1;
/// The classifier comes before the filters for a machine's questions.
const PRIORITY: u32 = 1;
/// Distinguishes the classifier from another program's filter of the same priority.
const HANDLE: u32 = 0x7061;
/// The locked memory that a map and its program need at most before Linux 5.11.
const LOCKED_BYTES: u64 = 64 << 20;
/// The errors that mean no such filter, no qdisc, no port, and a kernel without `tc`.
const NOTHING_TO_DETACH: [Errno; 4] = [Errno::NOENT, Errno::INVAL, Errno::NODEV, Errno::OPNOTSUPP];

// These constants are from linux/rtnetlink.h, linux/pkt_sched.h and linux/pkt_cls.h.
const RTM_NEWQDISC: u16 = 36;
const RTM_DELQDISC: u16 = 37;
const RTM_NEWTFILTER: u16 = 44;
const RTM_DELTFILTER: u16 = 45;
const NLM_F_EXCL: u16 = 0x200;
const NLM_F_CREATE: u16 = 0x400;
const TCA_KIND: u16 = 1;
const TCA_OPTIONS: u16 = 2;
const TCA_BPF_FD: u16 = 6;
const TCA_BPF_NAME: u16 = 7;
const TCA_BPF_FLAGS: u16 = 8;
const TCA_BPF_FLAG_ACT_DIRECT: u32 = 1;
const ETH_P_ALL: u16 = 3;
const CLSACT_HANDLE: u32 = 0xffff_0000;
const CLSACT_PARENT: u32 = 0xffff_fff1;
const INGRESS_AND_EGRESS: [u32; 2] = [0xffff_fff2, 0xffff_fff3];

/// A loaded classifier with its map. Ports are named by their interface index.
pub(crate) struct Classifier {
    program: ProgramFd,
    deadlines: HashMap<MapData, u32, u64>,
    /// The nanoseconds by which a time namespace puts this process's boot clock ahead.
    clock_offset: i128,
}

/// What happens if a port has a classifier already.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Existing {
    /// It is replaced atomically, so no frame is lost or slips through.
    Replace,
    Keep,
}

impl Classifier {
    pub(crate) fn load(max_ports: u32) -> Result<Self, Problem> {
        if OBJECT.is_empty() {
            return Err(missing("this binary was built without clang, and so has no classifier for leases"));
        }
        let load = || -> Result<_, Box<dyn std::error::Error>> {
            let mut loaded = EbpfLoader::new().map_max_entries(MAP, max_ports).load(OBJECT)?;
            let program: &mut SchedClassifier = loaded.program_mut(PROGRAM).ok_or(PROGRAM)?.try_into()?;
            program.load()?;
            Ok((program.fd()?.try_clone()?, loaded.take_map(MAP).ok_or(MAP)?.try_into()?))
        };
        // The limit is restored, since servers inherit it.
        let limit = getrlimit(Resource::Memlock);
        let at_least = |bytes: Option<u64>| bytes.map(|bytes| bytes.max(LOCKED_BYTES));
        let raised = Rlimit { current: at_least(limit.current), maximum: at_least(limit.maximum) };
        let _needless_since_5_11 = setrlimit(Resource::Memlock, raised);
        let loaded = load();
        let _was_not_raised = setrlimit(Resource::Memlock, limit);
        let (program, deadlines) =
            loaded.map_err(|error| failed(format!("cannot load the classifier for leases: {error}")))?;
        let offsets = fs::read_to_string("/proc/self/timens_offsets").unwrap_or_default();
        Ok(Self { program, deadlines, clock_offset: boot_clock_offset(&offsets).unwrap_or_default() })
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
        provide_clsact(port)?;
        let options = [
            new_attribute(TCA_BPF_FD, &self.program.as_fd().as_raw_fd().to_ne_bytes()),
            text_attribute(TCA_BPF_NAME, PROGRAM),
            new_attribute(TCA_BPF_FLAGS, &TCA_BPF_FLAG_ACT_DIRECT.to_ne_bytes()),
        ];
        let flags = if existing == Existing::Keep { NLM_F_CREATE | NLM_F_EXCL } else { NLM_F_CREATE };
        INGRESS_AND_EGRESS.into_iter().try_for_each(|direction| {
            let body = [filter(port, direction), new_attribute(TCA_OPTIONS, &options.concat())].concat();
            match change(RTM_NEWTFILTER, flags, &body) {
                Err(error) if existing == Existing::Keep && is(&error, Errno::EXIST) => Ok(()),
                outcome => outcome,
            }
        })
    }
}

/// Removes the classifier from a port, whichever process has attached it.
pub(crate) fn detach(port: u32) -> io::Result<()> {
    INGRESS_AND_EGRESS.into_iter().try_for_each(|direction| {
        match change(RTM_DELTFILTER, 0, &filter(port, direction)) {
            Err(error) if NOTHING_TO_DETACH.iter().any(|code| is(&error, *code)) => Ok(()),
            outcome => outcome,
        }
    })
}

/// Whether a change has failed because its port no longer exists.
pub(crate) fn has_gone(error: &io::Error) -> bool {
    is(error, Errno::NODEV)
}

fn is(error: &io::Error, code: Errno) -> bool {
    Errno::from_io_error(error) == Some(code)
}

fn provide_clsact(port: u32) -> io::Result<()> {
    let qdisc = |kind| message(port, [CLSACT_HANDLE, CLSACT_PARENT, 0], kind);
    let provide = || change(RTM_NEWQDISC, NLM_F_CREATE, &qdisc("clsact"));
    // An earlier version's questions have left the qdisc `ingress`, which has no egress side.
    provide().or_else(|_| {
        let _has_none = change(RTM_DELQDISC, 0, &qdisc("ingress"));
        provide()
    })
}

fn change(kind: u16, flags: u16, body: &[u8]) -> io::Result<()> {
    netlink::query(None, (kind, flags | NLM_F_ACK), body, |_| None::<()>).map(drop)
}

fn filter(port: u32, direction: u32) -> Vec<u8> {
    message(port, [HANDLE, direction, PRIORITY << 16 | u32::from(ETH_P_ALL.to_be())], "bpf")
}

/// A `tcmsg`, followed by the kind of its qdisc or filter.
fn message(port: u32, [handle, parent, info]: [u32; 3], kind: &str) -> Vec<u8> {
    [[0, port, handle, parent, info].map(u32::to_ne_bytes).concat(), text_attribute(TCA_KIND, kind)].concat()
}

fn text_attribute(kind: u16, text: &str) -> Vec<u8> {
    new_attribute(kind, &[text.as_bytes(), &[0]].concat())
}

/// Reads the nanoseconds of the line `boottime` in `/proc/self/timens_offsets`.
fn boot_clock_offset(offsets: &str) -> Option<i128> {
    let line = offsets.lines().find_map(|line| line.strip_prefix("boottime"))?;
    let mut numbers = line.split_whitespace().map(|number| number.parse::<i128>().ok());
    Some(numbers.next()?? * 1_000_000_000 + numbers.next()??)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_offset_of_a_time_namespace_has_a_sign() {
        assert_eq!(boot_clock_offset("monotonic  7  0\nboottime   -2   500\n"), Some(-1_999_999_500));
        assert_eq!(boot_clock_offset(""), None);
    }
}
