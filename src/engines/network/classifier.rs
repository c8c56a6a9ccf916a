//! Loads eBPF classifiers, and attaches them to ports, which are named by their interface index.

use std::io;
use std::os::fd::{AsFd, AsRawFd};

use aya::Ebpf;
use aya::programs::{ProgramFd, SchedClassifier};
use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::netlink::{self, NLM_F_ACK, NLM_F_CREATE, NLM_F_EXCL, new_attribute, text_attribute};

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

pub(super) type LoadError = Box<dyn std::error::Error>;

/// What to do if a port already has a classifier.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Existing {
    /// Replace the classifier atomically, so that no frame is lost or passes unchecked.
    Replace,
    Keep,
}

/// A classifier's position among the filters of a port.
#[derive(Clone, Copy)]
pub(super) struct Slot {
    pub(super) name: &'static str,
    pub(super) priority: u32,
}

impl Slot {
    /// Attaches a program for what the server sends, and one for what it receives.
    pub(super) fn attach(
        self,
        port: u32,
        programs: [&ProgramFd; 2],
        existing: Existing,
    ) -> io::Result<()> {
        ensure_clsact(port)?;
        let flags = if existing == Existing::Keep {
            NLM_F_CREATE | NLM_F_EXCL
        } else {
            NLM_F_CREATE
        };
        INGRESS_AND_EGRESS
            .into_iter()
            .zip(programs)
            .try_for_each(|(direction, program)| {
                let options = [
                    new_attribute(TCA_BPF_FD, &program.as_fd().as_raw_fd().to_ne_bytes()),
                    text_attribute(TCA_BPF_NAME, self.name),
                    new_attribute(TCA_BPF_FLAGS, &TCA_BPF_FLAG_ACT_DIRECT.to_ne_bytes()),
                ];
                let body = [
                    self.filter_message(port, direction),
                    new_attribute(TCA_OPTIONS, &options.concat()),
                ]
                .concat();
                match send_change(RTM_NEWTFILTER, flags, &body) {
                    Err(error) if existing == Existing::Keep && has_errno(&error, Errno::EXIST) => {
                        Ok(())
                    }
                    outcome => outcome,
                }
            })
    }

    /// Removes the programs from a port, whichever process has attached them.
    pub(super) fn detach(self, port: u32) -> io::Result<()> {
        INGRESS_AND_EGRESS.into_iter().try_for_each(|direction| {
            match send_change(RTM_DELTFILTER, 0, &self.filter_message(port, direction)) {
                Err(error)
                    if NOTHING_TO_DETACH
                        .iter()
                        .any(|code| has_errno(&error, *code)) =>
                {
                    Ok(())
                }
                outcome => outcome,
            }
        })
    }

    fn filter_message(self, port: u32, direction: u32) -> Vec<u8> {
        tc_message(
            port,
            [
                HANDLE,
                direction,
                self.priority << 16 | u32::from(ETH_P_ALL.to_be()),
            ],
            "bpf",
        )
    }
}

/// Runs `load` with enough locked memory. The limit is restored, since servers inherit it.
pub(super) fn with_locked_memory<T>(
    load: impl FnOnce() -> Result<T, LoadError>,
) -> Result<T, LoadError> {
    let limit = getrlimit(Resource::Memlock);
    let at_least = |bytes: Option<u64>| bytes.map(|bytes| bytes.max(LOCKED_BYTES));
    let raised = Rlimit {
        current: at_least(limit.current),
        maximum: at_least(limit.maximum),
    };
    // A failure is harmless since Linux 5.11, which ignores this limit for eBPF.
    let _ = setrlimit(Resource::Memlock, raised);
    let loaded = load();
    let _ = setrlimit(Resource::Memlock, limit);
    loaded
}

pub(super) fn load_program(object: &mut Ebpf, name: &str) -> Result<ProgramFd, LoadError> {
    let program: &mut SchedClassifier = object.program_mut(name).ok_or(name)?.try_into()?;
    program.load()?;
    Ok(program.fd()?.try_clone()?)
}

/// Whether a change has failed because its port no longer exists.
pub(crate) fn is_port_gone(error: &io::Error) -> bool {
    has_errno(error, Errno::NODEV)
}

fn has_errno(error: &io::Error, code: Errno) -> bool {
    Errno::from_io_error(error) == Some(code)
}

fn ensure_clsact(port: u32) -> io::Result<()> {
    let qdisc = |kind| tc_message(port, [CLSACT_HANDLE, CLSACT_PARENT, 0], kind);
    let provide = || send_change(RTM_NEWQDISC, NLM_F_CREATE, &qdisc("clsact"));
    // The health checks of an earlier version have left the qdisc `ingress`, which has no egress
    // side.
    provide().or_else(|_| {
        // Fails if the port has no such qdisc.
        let _ = send_change(RTM_DELQDISC, 0, &qdisc("ingress"));
        provide()
    })
}

fn send_change(kind: u16, flags: u16, body: &[u8]) -> io::Result<()> {
    netlink::query(None, kind, flags | NLM_F_ACK, body, |_| None::<()>).map(drop)
}

/// A `tcmsg`, followed by the kind of its qdisc or filter.
fn tc_message(port: u32, [handle, parent, info]: [u32; 3], kind: &str) -> Vec<u8> {
    [
        [0, port, handle, parent, info]
            .map(u32::to_ne_bytes)
            .concat(),
        text_attribute(TCA_KIND, kind),
    ]
    .concat()
}

/// The nanoseconds by which a time namespace puts this process's clock ahead of the kernel's.
pub(super) fn clock_offset(clock: &str) -> i128 {
    let offsets = std::fs::read_to_string("/proc/self/timens_offsets").unwrap_or_default();
    read_offset(&offsets, clock).unwrap_or_default()
}

fn read_offset(offsets: &str, clock: &str) -> Option<i128> {
    let line = offsets.lines().find_map(|line| line.strip_prefix(clock))?;
    let mut numbers = line
        .split_whitespace()
        .map(|number| number.parse::<i128>().ok());
    Some(numbers.next()?? * 1_000_000_000 + numbers.next()??)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_offset_of_a_time_namespace_has_a_sign() {
        assert_eq!(
            read_offset("monotonic  7  0\nboottime   -2   500\n", "boottime"),
            Some(-1_999_999_500)
        );
        assert_eq!(read_offset("", "boottime"), None);
    }
}
