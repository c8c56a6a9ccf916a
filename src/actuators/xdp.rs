//! The firewall's fast path: an XDP program on each device drops packets of blocked addresses
//! before the kernel allocates memory for them, and before a tap sees them. nftables has the same
//! blocks and decides wherever XDP is not available. An address that the program drops is *held*.
//!
//! The sensors must still notice that a source keeps sending, and find proof against one that is
//! only soft-blocked. So now and then a packet of a held address passes to them, and on to
//! nftables, which drops it.
//!
//! The program is attached through links that belong to this process. However the process ends, the
//! kernel detaches the program; nftables alone then enforces the blocks, and ends them on time. So
//! nothing is pinned, and a new process finds nothing left over.
//!
//! Nothing here is an error to the caller: a failure removes the program and is reported by
//! [`FastPath::state`].

mod maps;
mod program;

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use ipnet::IpNet;
use log_format::event::PortRange;

use super::firewall::DeviceName;
use program::Program;
use serde::{Deserialize, Serialize};

/// Why an address is dropped (held). Each reason has its own expiry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The address is on the denylist.
    Denied,
    /// The cluster blocked it.
    Blocked,
    /// This host blocked it until the cluster has decided.
    Provisional,
    /// The address is soft-blocked, without proof.
    Soft,
}

/// What is dropped of a held address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    Everything,
    /// What the address sends to the closed ports, over UDP and TCP.
    ClosedPorts,
}

/// An address that is held.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hold {
    pub address: IpAddr,
    pub reason: Reason,
    pub scope: Scope,
    /// How long the address is dropped; `None` is permanent.
    pub lasts: Option<Duration>,
}

/// A list of networks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Networks {
    /// Networks that pass, whatever else is held. They do not overlap, and all of them must fit
    /// into the map.
    Allowed,
    /// Networks that are dropped.
    Denied,
}

/// What the program has dropped for a reason.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Dropped {
    pub packets: u64,
    /// The bytes of the packets, from the IP header on.
    pub bytes: u64,
}

/// What becomes of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Drop,
    /// The frame goes on to nftables.
    Pass,
}

/// How a device runs the program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Attachment {
    /// The program runs in the device's driver.
    Native,
    /// The program runs in the kernel's generic code, because the driver refuses it.
    Generic,
    /// The program could not be attached.
    Refused {
        /// The kernel's error message.
        reason: String,
    },
}

/// The state of the fast path, in a form for the log, the command line and the console.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FastPathState {
    /// The fast path is switched off, or there is no device for it.
    Off,
    /// The program could not be loaded, or was removed after a failure.
    Unavailable { reason: String },
    /// The program is in the kernel.
    Loaded {
        /// How the program is attached to each device.
        devices: Vec<(DeviceName, Attachment)>,
        /// The number of addresses and networks that did not fit into the maps. nftables alone
        /// drops them.
        without_room: usize,
    },
}

impl fmt::Display for FastPathState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (devices, without_room) = match self {
            Self::Off => return f.write_str("no fast path"),
            Self::Unavailable { reason } => return write!(f, "no fast path: {reason}"),
            Self::Loaded {
                devices,
                without_room,
            } => (devices, without_room),
        };
        f.write_str("fast path: ")?;
        for (index, (device, attachment)) in devices.iter().enumerate() {
            f.write_str(if index == 0 { "" } else { ", " })?;
            match attachment {
                Attachment::Native => write!(f, "native on {device}")?,
                Attachment::Generic => write!(f, "generic on {device}")?,
                Attachment::Refused { reason } => write!(f, "none on {device} ({reason})")?,
            }
        }
        if *without_room > 0 {
            write!(f, "; no room for {without_room}, which nftables drops")?;
        }
        Ok(())
    }
}

/// The fast path of this host.
#[derive(Debug, Default)]
pub struct FastPath {
    state: State,
}

/// The state of the program. Only a new [`FastPath`] leaves `Off` or `Unavailable`.
///
/// ```text
/// open ─┬─ loads ─> Loaded ── an operation fails ──> Unavailable
///       └─ fails ──────────────────────────────────> Unavailable
/// ```
#[derive(Debug, Default)]
enum State {
    #[default]
    Off,
    Unavailable(Failure),
    Loaded(Box<Program>),
}

/// What could not be done, and why.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{operation}: {cause}")]
struct Failure {
    operation: &'static str,
    cause: String,
}

impl Failure {
    /// Keeps only the kernel's message of an error, since the library's own messages are
    /// repetitive.
    fn of<E: std::error::Error>(operation: &'static str) -> impl Fn(E) -> Self + Copy {
        move |error| {
            let mut innermost: &dyn std::error::Error = &error;
            while let Some(source) = innermost.source() {
                innermost = source;
            }
            Self {
                operation,
                cause: innermost.to_string(),
            }
        }
    }
}

impl FastPath {
    /// Loads the program; it is on no device yet, and holds nothing.
    pub fn open() -> Self {
        let state = match Program::load() {
            Ok(program) => State::Loaded(Box::new(program)),
            Err(failure) => State::Unavailable(failure),
        };
        Self { state }
    }

    pub fn state(&self) -> FastPathState {
        match &self.state {
            State::Off => FastPathState::Off,
            State::Unavailable(failure) => FastPathState::Unavailable {
                reason: failure.to_string(),
            },
            State::Loaded(program) => FastPathState::Loaded {
                devices: program.devices(),
                without_room: program.without_room(),
            },
        }
    }

    /// Whether the program is in the kernel.
    pub fn is_loaded(&self) -> bool {
        matches!(self.state, State::Loaded(_))
    }

    /// Attaches the program to these devices and detaches it from all others. Existing attachments
    /// stay.
    pub fn attach(&mut self, devices: &[DeviceName]) {
        self.run_or_unload(|program| program.attach(devices));
    }

    /// Closes these ports, and no others, to addresses that are blocked for a reason with
    /// [`Scope::ClosedPorts`].
    pub fn close_ports(&mut self, ports: &[(Reason, &[PortRange])]) {
        self.run_or_unload(|program| program.close_ports(ports));
    }

    /// Drops what an address sends from now on.
    pub fn hold(&mut self, hold: Hold) {
        self.run_or_unload(|program| program.hold(hold));
    }

    /// Removes one reason for dropping an address.
    pub fn release(&mut self, address: IpAddr, reason: Reason) {
        self.run_or_unload(|program| program.release(address, reason));
    }

    /// Replaces all dropped addresses with these.
    pub fn converge(&mut self, holds: impl Iterator<Item = Hold>) {
        self.run_or_unload(|program| program.converge(holds));
    }

    /// Replaces the networks of a list.
    pub fn set_networks(&mut self, list: Networks, networks: BTreeSet<IpNet>) {
        self.run_or_unload(|program| program.set_networks(list, networks));
    }

    /// Packets of one family that were dropped since the program was loaded: for a reason, or
    /// (`None`) by denied networks.
    pub fn drop_counts(&self, family_address: IpAddr, reason: Option<Reason>) -> Dropped {
        match &self.state {
            State::Off | State::Unavailable(_) => Dropped::default(),
            State::Loaded(program) => program.dropped(family_address, reason).unwrap_or_default(),
        }
    }

    /// Runs the program on a frame this many times, without a device; returns the verdict and how
    /// long one run takes. `None`: there is no program.
    pub fn test_run(&mut self, frame: &[u8], times: u32) -> Option<(Verdict, Duration)> {
        match &mut self.state {
            State::Off | State::Unavailable(_) => None,
            State::Loaded(program) => program.try_frame(frame, times).ok(),
        }
    }

    /// Runs an action on the program, and removes the program if it fails. Dropping too much would
    /// be worse than dropping nothing here.
    fn run_or_unload(&mut self, action: impl FnOnce(&mut Program) -> Result<(), Failure>) {
        if let State::Loaded(program) = &mut self.state
            && let Err(failure) = action(program)
        {
            self.state = State::Unavailable(failure);
        }
    }
}
