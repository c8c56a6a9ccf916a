//! The interfaces through which the agent sends and receives on one network.

use std::io;
use std::os::fd::OwnedFd;

use engine_protocol::fencing::agent::Frame;
use engine_protocol::fencing::{FenceKey, ProbedNetwork};
use log_format::event::{Mac, Problem};
use pcap::{Active, Capture};
use rustix::event::epoll;

use super::frames::{Wire, capture_filter};
use crate::network::host_interface::HostInterface;
use crate::network::probe::{Interfaces, OwnAddresses, Probes};

/// The maximum number of frames that are read from one interface before the next one is served.
const MAX_FRAMES: usize = 256;

/// A probe port, and the host's own interface if that can send in its place.
pub(super) struct Port {
    /// The probe port's interface index.
    pub(super) number: u32,
    pub(super) network: ProbedNetwork,
    pub(super) mac: Mac,
    pub(super) own_addresses: OwnAddresses,
    capture: Capture<Active>,
    /// The host's own interface, if it sends for the probe port. Probes and notices leave through
    /// the same interface, so the gateway's answer shows that claims can be sent too.
    host_interface: Option<(HostInterface, Capture<Active>)>,
    is_broken: bool,
}

impl Port {
    pub(super) fn open(
        probes: &Probes,
        interfaces: &Interfaces,
        network: &ProbedNetwork,
        mac: Mac,
    ) -> Result<Self, Problem> {
        let host_interface = match interfaces.host_interface(network) {
            Some(host_interface) => Some((host_interface.clone(), host_interface.listen()?)),
            None => None,
        };
        let (number, capture) = probes.add(network, mac, &capture_filter(mac))?;
        let own_addresses = interfaces.own_addresses(network);
        Ok(Self {
            number,
            network: network.clone(),
            mac,
            own_addresses,
            capture,
            host_interface,
            is_broken: false,
        })
    }

    /// Whether the port works, and sends from the interface that would be chosen now.
    pub(super) fn is_current(&self, interfaces: &Interfaces) -> bool {
        let used = self
            .host_interface
            .as_ref()
            .map(|(host_interface, _)| host_interface);
        !self.is_broken && interfaces.host_interface(&self.network).as_ref() == used
    }

    /// Registers the port with `poller`, under its interface index.
    pub(super) fn register(&self, poller: &OwnedFd) -> io::Result<()> {
        let data = epoll::EventData::new_u64(self.number.into());
        for capture in self
            .host_interface
            .iter()
            .map(|(_, capture)| capture)
            .chain([&self.capture])
        {
            epoll::add(poller, capture, data, epoll::EventFlags::IN)?;
        }
        Ok(())
    }

    /// Reads the waiting frames, each with the MAC address of its sender.
    pub(super) fn receive(&mut self, key: FenceKey, poller: &OwnedFd) -> Vec<(Frame, Mac)> {
        let wire = Wire {
            key,
            mac: self.mac,
            address: None,
            network: &self.network,
        };
        let mut frames = Vec::new();
        for capture in self
            .host_interface
            .iter_mut()
            .map(|(_, capture)| capture)
            .chain([&mut self.capture])
        {
            for _ in 0..MAX_FRAMES {
                match capture.next_packet().map(|packet| wire.decode(packet.data)) {
                    Ok(decoded) => frames.extend(decoded),
                    Err(pcap::Error::TimeoutExpired) => break,
                    // The interface has been removed. Unless it is deregistered, it keeps waking
                    // the poller until the next maintenance.
                    Err(_) => {
                        // Fails if the capture was deregistered before.
                        let _ = epoll::delete(poller, &*capture);
                        self.is_broken = true;
                        break;
                    }
                }
            }
        }
        frames
    }

    pub(super) fn send(&mut self, key: FenceKey, frame: &Frame) {
        let mut wire = Wire {
            key,
            mac: self.mac,
            address: None,
            network: &self.network,
        };
        let mut capture = &mut self.capture;
        if *frame != Frame::Loop
            && let Some((host_interface, host_capture)) = self.host_interface.as_mut()
        {
            wire.mac = host_interface.mac;
            wire.address = host_interface.address;
            capture = host_capture;
        }
        for bytes in wire.encode(frame) {
            // A frame that cannot be sent counts as lost.
            let _ = capture.sendpacket(bytes);
        }
    }
}
