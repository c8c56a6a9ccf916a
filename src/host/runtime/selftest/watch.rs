//! Captures the requests of a test on this host's devices. The capture shows two things: a system
//! whose packets do not pass here is protected by another host, and behind NAT the tester's address
//! differs from the one that it knows.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};

use etherparse::{LaxNetSlice, LaxSlicedPacket, TransportSlice};
use log_format::event::PortRange;
use sensors::{Frame, LinkType, LiveCapture};
use serde::{Deserialize, Serialize};

use super::options_sender::round_and_system_of;
use crate::runtime::workers::channel::Sender;
use crate::runtime::workers::role::WorkerRole;
use crate::runtime::workers::worker::{Link, UnconfinedWorker};
use crate::runtime::workers::{Worker, Workers};

/// The maximum number of captured devices.
const MAX_DEVICES: usize = 32;
/// The maximum number of source addresses for each system. On a host that does NAT, a packet is
/// seen with two.
const MAX_SOURCES: usize = 4;
/// The maximum number of systems in one test.
const MAX_SYSTEMS: usize = node::wire::MAX_REPORTED;
/// The lengths of the "cooked" capture header of Linux's `any` device, in versions 1 and 2.
const COOKED_HEADER_BYTES: [usize; 2] = [16, 20];

type Seen = BTreeMap<u32, BTreeSet<SocketAddr>>;

/// What a worker looks for.
#[derive(Serialize, Deserialize)]
struct Wanted {
    ports: Vec<PortRange>,
    token: [u8; 16],
}

/// Captures requests until it is dropped, with a worker for each device.
pub(super) struct RequestCapture {
    seen: Arc<Mutex<Seen>>,
    /// The channels to the workers. A worker ends when its channel is dropped.
    workers: Vec<Sender>,
}

impl RequestCapture {
    /// Opens the devices. Blocks until packets are captured.
    pub(super) fn open(
        workers: &Arc<Workers>,
        devices: &[String],
        ports: Vec<PortRange>,
        token: [u8; 16],
    ) -> Self {
        let mut watch = Self {
            seen: Arc::default(),
            workers: Vec::new(),
        };
        let settings = Wanted { ports, token };
        for device in devices.iter().take(MAX_DEVICES) {
            let started = workers.start(&WorkerRole::Selftest(device.clone()), &settings, None);
            if let Err(error) = started.and_then(|worker| watch.collect_reports_of(worker)) {
                let error = format!("{error:#}");
                tracing::warn!(
                    device,
                    error,
                    "cannot capture the packets of a test on this device"
                );
            }
        }
        watch
    }

    fn collect_reports_of(&mut self, worker: Worker) -> anyhow::Result<()> {
        let seen = Arc::clone(&self.seen);
        let Worker {
            commands,
            mut reports,
            list_entry: listed,
        } = worker;
        std::thread::Builder::new()
            .name("selftest".to_owned())
            .spawn(move || {
                while let Ok((number, source)) = reports.receive() {
                    record_source(
                        &mut seen.lock().unwrap_or_else(PoisonError::into_inner),
                        number,
                        source,
                    );
                }
                drop(listed);
            })?;
        self.workers.push(commands);
        Ok(())
    }

    /// Whether at least one device could be opened.
    pub(super) const fn is_open(&self) -> bool {
        !self.workers.is_empty()
    }

    /// The source addresses so far, by system.
    pub(super) fn seen(&self) -> Seen {
        self.seen
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

/// The worker process. It reports the requests on this device until the host closes the channel.
pub(crate) fn report_requests(device: &str) -> anyhow::Result<()> {
    let (starting, Wanted { ports, token }) =
        UnconfinedWorker::begin(&WorkerRole::Selftest(device.to_owned()))?;
    let mut capture = match LiveCapture::open(device, &ports) {
        Ok(capture) => capture,
        Err(error) => return starting.report_start_failure(error),
    };
    let Link {
        mut commands,
        mut reports,
    } = starting.confine()?;
    let close_waiter = std::thread::Builder::new().spawn(move || commands.receive::<()>())?;
    while !close_waiter.is_finished() {
        if let Some(request) = capture
            .next()?
            .and_then(|frame| test_request_in(&frame, &token))
        {
            reports.send(&request)?;
        }
    }
    Ok(())
}

fn record_source(seen: &mut Seen, number: u32, source: SocketAddr) {
    if seen.len() >= MAX_SYSTEMS && !seen.contains_key(&number) {
        return;
    }
    let sources = seen.entry(number).or_default();
    if sources.len() < MAX_SOURCES {
        sources.insert(source);
    }
}

/// The system's number and the sender, if the frame is a request of this test.
fn test_request_in(frame: &Frame<'_>, token: &[u8; 16]) -> Option<(u32, SocketAddr)> {
    // Nearly every frame is rejected here.
    let (_, number) = round_and_system_of(frame.bytes, token)?;
    let [cooked, cooked_2] = COOKED_HEADER_BYTES;
    let packet = match frame.link {
        LinkType::Ethernet => LaxSlicedPacket::from_ethernet(frame.bytes).ok()?,
        LinkType::LinuxCooked => LaxSlicedPacket::from_ip(frame.bytes.get(cooked..)?).ok()?,
        LinkType::LinuxCooked2 => LaxSlicedPacket::from_ip(frame.bytes.get(cooked_2..)?).ok()?,
        LinkType::RawIp => LaxSlicedPacket::from_ip(frame.bytes).ok()?,
        LinkType::Loopback => LaxSlicedPacket::from_ip(frame.bytes.get(4..)?).ok()?,
        LinkType::Other(_) => return None,
    };
    let address = match packet.net? {
        LaxNetSlice::Ipv4(ip) => ip.header().source_addr().into(),
        LaxNetSlice::Ipv6(ip) => ip.header().source_addr().into(),
        LaxNetSlice::Arp(_) => return None,
    };
    let Some(TransportSlice::Udp(udp)) = packet.transport else {
        return None;
    };
    // Check the method too, since answers have the same Call-ID.
    udp.payload()
        .starts_with(b"OPTIONS ")
        .then_some((number, SocketAddr::new(address, udp.source_port())))
}

#[cfg(test)]
mod tests {
    use etherparse::PacketBuilder;
    use log_format::time::Timestamp;

    use super::*;

    const CALL_ID: &str =
        "Call-ID: palisade-selftest-07070707070707070707070707070707-1-5@192.0.2.9\r\n";

    fn seen_in(first_line: &str, link: LinkType) -> Option<(u32, SocketAddr)> {
        let payload = format!("{first_line}\r\n{CALL_ID}\r\n");
        let builder = if link == LinkType::Ethernet {
            PacketBuilder::ethernet2([2; 6], [4; 6]).ipv4([192, 0, 2, 9], [192, 0, 2, 1], 64)
        } else {
            PacketBuilder::ipv4([192, 0, 2, 9], [192, 0, 2, 1], 64)
        };
        let mut bytes = Vec::new();
        builder
            .udp(40_000, 5_060)
            .write(&mut bytes, payload.as_bytes())
            .unwrap();
        let original_length = u32::try_from(bytes.len()).unwrap();
        let frame = Frame {
            at: Timestamp::ZERO,
            link,
            bytes: &bytes,
            original_length,
            number: 1,
        };
        test_request_in(&frame, &[7; 16])
    }

    #[test]
    fn requests_are_found_with_their_source_and_answers_are_not() {
        let expected = Some((5, SocketAddr::from(([192, 0, 2, 9], 40_000))));
        for link in [LinkType::Ethernet, LinkType::RawIp] {
            assert_eq!(seen_in("OPTIONS sip:192.0.2.1 SIP/2.0", link), expected);
            assert_eq!(seen_in("SIP/2.0 200 OK", link), None);
        }
    }

    #[test]
    fn sources_are_bounded() {
        let mut seen = Seen::new();
        for port in 0..100 {
            record_source(&mut seen, 1, SocketAddr::from(([192, 0, 2, 9], port)));
        }
        assert_eq!(seen[&1].len(), MAX_SOURCES);
    }
}
