//! The messages between the host and a sensor's process.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use log_format::event::KnownSource;
use log_format::time::Timestamp;
use sensors::service::Activity;
use sensors::signalling::Signals;
use sensors::{Coverage, Finding, Policy, Rejection};
use serde::{Deserialize, Serialize};

use super::guest_reports::GuestReport;
use super::known_sources::SensorUpdate;
use crate::runtime::firewall::enforced::BlockUpdate;

/// What a sensor starts with.
#[derive(Serialize, Deserialize)]
pub(super) struct Settings {
    pub(super) policy: Policy,
    /// The secret of the proof filter, with which the sensor recognises sources that are not
    /// spoofed.
    pub(super) secret: [u8; 16],
    /// The host's wall clock.
    pub(super) now: Timestamp,
    /// The phones and trunks that are known to work.
    #[serde(rename = "standing")]
    pub(super) known_sources: SensorUpdate,
    /// The key that HEP reports of telephone systems must carry.
    pub(super) key: Option<Vec<u8>>,
    /// The name of a capture file, for errors, or of the bridge to watch.
    pub(super) file: String,
}

/// A message from the host to a sensor.
#[derive(Serialize, Deserialize)]
pub(super) enum SensorCommand {
    Policy(Box<Policy>),
    Blocks(BlockUpdate),
    #[serde(rename = "Standing")]
    KnownSource(SensorUpdate),
    GuestReport(GuestReport),
}

/// A message from a sensor to the host.
#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    /// The capture is open, with a buffer of this many MiB.
    Capturing(i32),
    Found(Box<Finding>),
    #[serde(rename = "Strikes")]
    AuthFailures(Vec<Rejection>),
    #[serde(rename = "Standing")]
    KnownSource(Vec<KnownSource>),
    Registered(Vec<IpAddr>),
    Counts(Counts),
    /// The activity of phones and trunks. It is sent even when empty, to show that the sensor is
    /// still watching.
    Service(Vec<Activity>),
    Signals(Signals),
    Systems {
        active: Vec<SocketAddr>,
        flooded: Vec<IpAddr>,
    },
    /// A system answers a blocked source, so the sensor needs to see blocked sources for this long.
    PauseFastPath(Duration),
    /// The number of packets that made a reader panic since the last such report, and the last
    /// panic's message.
    Panicked {
        count: u64,
        message: String,
    },
    /// The number of HEP reports that were refused, and the last reason.
    Refused {
        count: u64,
        reason: String,
    },
    /// Whether the kernel has accepted the capture's filter. The sensor continues in either case.
    Filter(Result<(), String>),
    /// The packets have ended, perhaps with an error.
    Ended(Result<(), String>),
}

/// What a sensor has counted since its start.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Counts {
    pub(super) packets: u64,
    pub(super) sip_messages: u64,
    pub(super) malformed: u64,
    /// Packets that were lost because the capture's buffer was full.
    pub(super) lost: u64,
    pub(super) panics: u64,
    pub(super) evicted: u64,
    /// Name, entries and capacity of each table.
    pub(super) tables: Vec<(String, usize, usize)>,
    /// The hints about unprotected traffic since the last counts.
    pub(super) coverage: Vec<Coverage>,
}
