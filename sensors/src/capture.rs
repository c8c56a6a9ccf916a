//! Live capture from a network device through libpcap.
//!
//! The capture runs in immediate mode, which delivers each packet as it arrives: a buffer that
//! waits would delay the defence. In this mode every frame takes a slot of the greatest length, so
//! there are two buffers. One has many short slots and the start of every frame; the other has a
//! few long ones for the rare frames that need them ([`long`]). libpcap ignores its timeout in
//! immediate mode, so this module waits itself ([`pace`]).

mod long;
mod marks;
mod pace;

use log_format::event::PortRange;
use pcap::{Active, Capture, Precision};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

use self::long::LongFrames;
pub use self::marks::is_marked;
use self::pace::Pace;
use crate::frame::{Frame, LinkType};
use crate::pcap_file::frame_of_packet;
use crate::policy::TFTP;

/// The snapshot length of the main buffer, in bytes. With libpcap's header, a slot is half a page.
const SHORT_SNAPLEN: i32 = 1_900;
/// Sizes of the buffer for short frames in MiB, tried in order. The largest has 4,200 slots, so a
/// host that is busy elsewhere for 10 ms loses nothing at 400,000 frames a second.
const SHORT_MIB: [i32; 3] = [8, 4, 2];
/// The snapshot length of the buffer for long frames, in bytes. With libpcap's header, a slot is
/// four pages. Longer UDP messages come in fragments. TCP segments that the kernel has merged
/// beyond this length lose their end.
const LONG_SNAPLEN: i32 = 16_256;
/// Sizes of the buffer for long frames in MiB, tried in order. The largest has 256 slots.
const LONG_MIB: [i32; 2] = [4, 1];
/// Frames longer than this go to both buffers. The kernel's length excludes the VLAN tag and the
/// header that libpcap may add.
const LONG_FROM: u32 = SHORT_SNAPLEN.unsigned_abs() - 32;
/// Limits on the number of port ranges in the kernel's filter, tried in order. Each range takes up
/// to 2.5 KB of `net.core.optmem_max`, which is 20 KB before Linux 6.8. The rest of the filter
/// takes 10 KB.
const MAX_RANGES: [usize; 5] = [16, 8, 5, 3, 1];
/// How long [`LiveCapture::next`] waits for a frame.
const WAIT: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 50_000_000,
};

/// An error of a live capture.
#[derive(Debug, thiserror::Error)]
pub enum OpenCapture {
    /// There is no such device, or the process lacks CAP_NET_RAW.
    #[error("open capture on {device}")]
    Open { device: String, source: pcap::Error },
    /// libpcap rejects the filter.
    #[error("set capture filter on {device}")]
    Filter { device: String, source: pcap::Error },
    /// The kernel rejects even the smallest filter, so all frames are captured.
    #[error("the kernel refuses the capture filter on {device}")]
    Unfiltered {
        device: String,
        source: std::io::Error,
    },
    /// The system cannot wait for packets.
    #[error("wait for packets on {device}")]
    Wait { device: String, source: Errno },
    /// The device was removed.
    #[error("read from {device}")]
    Read { device: String, source: pcap::Error },
}

/// An open capture on a device.
pub struct LiveCapture {
    short_capture: Capture<Active>,
    long_capture: Capture<Active>,
    /// Frames that were read from the buffer for long ones before their start appeared in the main
    /// buffer.
    long_frames: LongFrames,
    device: String,
    link: LinkType,
    frame_count: u64,
    buffer_mib: i32,
    /// Whether the last read returned nothing. Only then does the next one wait.
    was_last_read_empty: bool,
    is_filtered: bool,
    pace: Pace,
}

impl LiveCapture {
    /// Opens a device (`any` for all) for SIP on these ports.
    pub fn open(device: &str, ports: &[PortRange]) -> Result<Self, OpenCapture> {
        // The kernel serves the newest capture first. The one for long frames is opened last, so a
        // long frame is always there by the time its start is.
        let (short, short_mib) = activate(device, SHORT_SNAPLEN, &SHORT_MIB)?;
        let (long, long_mib) = activate(device, LONG_SNAPLEN, &LONG_MIB)?;
        let mut opened = Self {
            link: LinkType::from_number(short.get_datalink().0),
            short_capture: short,
            long_capture: long,
            long_frames: LongFrames::default(),
            device: device.to_owned(),
            frame_count: 0,
            buffer_mib: short_mib + long_mib,
            was_last_read_empty: true,
            is_filtered: false,
            pace: Pace::default(),
        };
        match opened.set_ports(ports, false) {
            Ok(()) | Err(OpenCapture::Unfiltered { .. }) => Ok(opened),
            Err(error) => Err(error),
        }
    }

    /// Changes the ports while capturing. If the kernel has no room for all of them, the ports
    /// between the nearest ones are captured too.
    ///
    /// With `has_marks`, [`is_marked`] recognises the frames that port filters have marked. Only
    /// Ethernet devices can do that: for others, libpcap rewrites its program.
    pub fn set_ports(&mut self, ports: &[PortRange], has_marks: bool) -> Result<(), OpenCapture> {
        let failed = |last_refusal| OpenCapture::Filter {
            device: self.device.clone(),
            source: last_refusal,
        };
        let is_ethernet = self.link == LinkType::Ethernet;
        let mut programs =
            Vec::from(MAX_RANGES.map(|max_ranges| {
                filter_expression(self.link, &merge_port_ranges(ports, max_ranges))
            }));
        programs.dedup();
        self.is_filtered = false;
        let mut last_refusal = std::io::ErrorKind::OutOfMemory.into();
        for program in programs {
            // Ethernet's filter is attached directly, since libpcap would hide the kernel's
            // refusal. Other links have no VLANs, so their filter is a third as long.
            if is_ethernet {
                let compiled = self.short_capture.compile(&program, true).map_err(failed)?;
                if let Err(refusal) = marks::attach(&self.short_capture, &compiled) {
                    last_refusal = refusal;
                    continue;
                }
            }
            self.long_capture
                .filter(&format!("greater {LONG_FROM} and ({program})"), true)
                .map_err(failed)?;
            if !(is_ethernet && has_marks) {
                self.short_capture.filter(&program, true).map_err(failed)?;
            }
            self.is_filtered = true;
            return Ok(());
        }
        self.long_capture
            .filter(&format!("greater {LONG_FROM}"), true)
            .map_err(failed)?;
        Err(OpenCapture::Unfiltered {
            device: self.device.clone(),
            source: last_refusal,
        })
    }

    /// Whether the kernel has the filter that was last asked for.
    pub const fn is_filtered(&self) -> bool {
        self.is_filtered
    }

    /// The next frame; `None` if none arrived for a moment, so that the caller can do other work.
    #[expect(
        clippy::should_implement_trait,
        reason = "the frame borrows from the capture, as no Iterator's item can"
    )]
    pub fn next(&mut self) -> Result<Option<Frame<'_>>, OpenCapture> {
        if self.was_last_read_empty {
            self.wait()?;
        }
        match self.short_capture.next_packet() {
            Ok(packet) => {
                self.was_last_read_empty = false;
                self.frame_count += 1;
                let mut start = frame_of_packet(&packet, self.link, self.frame_count);
                self.pace.count_frame(start.at);
                if start.original_length >= LONG_FROM && !is_marked(&start) {
                    let read = || {
                        let packet = self.long_capture.next_packet().ok()?;
                        Some(frame_of_packet(&packet, self.link, 0).into())
                    };
                    start.bytes = self
                        .long_frames
                        .find_complete_bytes(&start, read)
                        .unwrap_or(start.bytes);
                }
                Ok(Some(start))
            }
            Err(pcap::Error::TimeoutExpired) => {
                self.was_last_read_empty = true;
                Ok(None)
            }
            Err(source) => Err(OpenCapture::Read {
                device: self.device.clone(),
                source,
            }),
        }
    }

    /// Keeps the next pauses short. Call it when a source has reached a limit or is near one.
    pub fn shorten_pauses(&mut self) {
        self.pace.hurry();
    }

    /// Waits for a packet, but only for a moment.
    fn wait(&mut self) -> Result<(), OpenCapture> {
        let waited = match self.pace.next_pause() {
            Some(pause) => poll(
                &mut [],
                Some(&Timespec {
                    tv_sec: 0,
                    tv_nsec: pause.subsec_nanos().into(),
                }),
            ),
            None => poll(
                &mut [PollFd::new(&self.short_capture, PollFlags::IN)],
                Some(&WAIT),
            ),
        };
        match waited {
            Ok(_) | Err(Errno::INTR) => Ok(()),
            Err(source) => Err(OpenCapture::Wait {
                device: self.device.clone(),
                source,
            }),
        }
    }

    /// Packets so far that were lost or cut, because a buffer was full.
    pub fn lost_packets(&mut self) -> Result<u64, OpenCapture> {
        let lost = self
            .short_capture
            .stats()
            .and_then(|short| Ok([short, self.long_capture.stats()?]));
        let lost = lost.map_err(|source| OpenCapture::Read {
            device: self.device.clone(),
            source,
        })?;
        Ok(lost
            .iter()
            .map(|statistics| u64::from(statistics.dropped))
            .sum())
    }

    /// The size of the kernel's buffers in MiB.
    pub const fn buffer_mib(&self) -> i32 {
        self.buffer_mib
    }
}

/// Opens a capture of `snaplen` bytes of each frame, with the first buffer size that is available.
fn activate(
    device: &str,
    snaplen: i32,
    sizes_mib: &[i32],
) -> Result<(Capture<Active>, i32), OpenCapture> {
    let mut last_error = pcap::Error::InvalidString;
    for &mib in sizes_mib {
        let opened = Capture::from_device(device).and_then(|capture| {
            capture
                .immediate_mode(true)
                .buffer_size(mib * 1024 * 1024)
                .snaplen(snaplen)
                .promisc(is_promiscuous(device))
                .precision(Precision::Nano)
                .open()?
                .setnonblock()
        });
        match opened {
            Ok(capture) => return Ok((capture, mib)),
            Err(error) => last_error = error,
        }
    }
    Err(OpenCapture::Open {
        device: device.to_owned(),
        source: last_error,
    })
}

/// `any` has no promiscuous mode. From libpcap 1.10.5 on, a request for it causes a warning, which
/// the bindings return as an error.
fn is_promiscuous(device: &str) -> bool {
    device != "any"
}

/// Merges the ports into at most `max_ranges` ranges, which include as few other ports as possible.
fn merge_port_ranges(ports: &[PortRange], max_ranges: usize) -> Vec<PortRange> {
    let mut ranges = ports.to_vec();
    ranges.sort_by_key(|range| range.first);
    loop {
        let gaps = ranges
            .iter()
            .zip(ranges.iter().skip(1))
            .map(|(low, high)| high.first.saturating_sub(low.last));
        let nearest = gaps
            .zip(0_usize..)
            .min()
            .filter(|(gap, _)| *gap == 0 || max_ranges < ranges.len());
        let Some((_, index)) = nearest else {
            return ranges;
        };
        let high = ranges.remove(index + 1);
        if let Some(low) = ranges.get_mut(index) {
            low.last = low.last.max(high.last);
        }
    }
}

/// Protocols that can carry any port: IP in IP and GRE. The kernel's filter cannot look inside.
const TUNNELS: [u8; 3] = [4, 41, 47];
/// A payload that starts with "SIP/": a response, on any port. libpcap's `udp[]` and `tcp[]` read
/// IPv4 only. It comes last in the filter, since a read beyond a packet's end rejects the packet.
const RESPONSES: &str = "(udp[8:4] = 0x5349502f) or (tcp[(tcp[12] & 0xf0) >> 2:4] = 0x5349502f) \
    or (ip6[6] = 17 and ip6[48:4] = 0x5349502f) \
    or (ip6[6] = 6 and ip6[40 + ((ip6[52] & 0xf0) >> 2):4] = 0x5349502f)";

/// The source addresses of a host's health checks. That traffic crosses no bridge, but the device
/// `any` captures it on the servers' ports.
const OWN_CHECKS: &str = "net 192.0.0.128/25 or net 2001:2::80/121";

/// Builds the kernel's filter: these ports over UDP and TCP, fragments (which have no ports), and
/// whole tunnels and PPPoE sessions; on Ethernet also inside one or two VLAN tags. `vlan` moves
/// every later offset of the expression, so the plain case comes first.
pub fn filter_expression(link: LinkType, ports: &[PortRange]) -> String {
    let has_tftp = ports
        .iter()
        .any(|range| (range.first..=range.last).contains(&TFTP));
    // A port takes half the instructions of a range.
    let term = |PortRange { first, last }: &PortRange| {
        if first == last {
            format!("port {first}")
        } else {
            format!("portrange {first}-{last}")
        }
    };
    let ports: Vec<String> = ports.iter().map(term).collect();
    let ports = if ports.is_empty() {
        "port 5060".to_owned()
    } else {
        ports.join(" or ")
    };
    let tunnels = TUNNELS
        .map(|protocol| format!("(ip proto {protocol}) or (ip6 proto {protocol})"))
        .join(" or ");
    let wanted = format!(
        "((udp or tcp) and ({ports})) or (ip[6:2] & 0x3fff != 0) or (ip6 proto 44) or {tunnels}"
    );
    // "Destination unreachable" shows that a telephone system is down, and not just invisible here.
    let wanted = format!("{wanted} or (icmp[0] = 3) or (ip6 proto 58 and ip6[40] = 1)");
    // Acknowledgements (four bytes) and errors between the ports of a TFTP transfer.
    let transfers = "(udp[4:2] = 12 and udp[8:2] = 4) or (udp[8:2] = 5)";
    let wanted = if has_tftp {
        format!("{wanted} or {transfers}")
    } else {
        wanted
    };
    let wanted = format!("{wanted} or {RESPONSES}");
    match link {
        LinkType::Ethernet => {
            let wanted = format!("{wanted} or (ether proto 0x8864)");
            format!("{wanted} or (vlan and ({wanted} or (vlan and ({wanted}))))")
        }
        LinkType::LinuxCooked | LinkType::LinuxCooked2 => {
            format!("not ({OWN_CHECKS}) and ({wanted})")
        }
        LinkType::RawIp | LinkType::Loopback | LinkType::Other(_) => wanted,
    }
}

#[cfg(test)]
mod tests {
    use pcap::Linktype;

    use super::*;

    const PORTS: [PortRange; 2] = [
        PortRange {
            first: 5060,
            last: 5061,
        },
        PortRange {
            first: 6000,
            last: 6000,
        },
    ];

    fn compile(link: Linktype, program: &str) -> pcap::BpfProgram {
        Capture::dead(link).unwrap().compile(program, true).unwrap()
    }

    fn ethernet(tags: &[u8], port: u16, fragment: u8) -> Vec<u8> {
        let mut bytes = [&[2_u8; 12][..], tags, &[8, 0]].concat();
        bytes.extend_from_slice(&[
            0x45, 0, 0, 28, 0, 1, 0, fragment, 64, 17, 0, 0, 1, 1, 1, 1, 2, 2, 2, 2, 0x30, 0x39,
        ]);
        bytes.extend_from_slice(&port.to_be_bytes());
        bytes.extend_from_slice(&[0, 8, 0, 0]);
        bytes
    }

    #[test]
    fn the_filter_accepts_the_ports_in_any_tag_and_fragments() {
        let program = compile(
            Linktype::ETHERNET,
            &filter_expression(LinkType::Ethernet, &PORTS),
        );
        for tags in [&[][..], &[0x81, 0, 0, 1], &[0x81, 0, 0, 1, 0x81, 0, 0, 2]] {
            for (port, is_wanted) in [
                (5060, true),
                (5061, true),
                (6000, true),
                (5062, false),
                (53, false),
            ] {
                assert_eq!(
                    program.filter(&ethernet(tags, port, 0)),
                    is_wanted,
                    "{tags:?} {port}"
                );
            }
            assert!(program.filter(&ethernet(tags, 53, 8)));
            let mut other = ethernet(tags, 53, 0);
            for (protocol, is_wanted) in [(4, true), (41, true), (47, true), (1, false)] {
                other[12 + tags.len() + 2 + 9] = protocol;
                assert_eq!(program.filter(&other), is_wanted, "{tags:?} {protocol}");
            }
            let mut unreachable = ethernet(tags, 53, 0);
            unreachable[12 + tags.len() + 2 + 9] = 1;
            unreachable[12 + tags.len() + 2 + 20] = 3;
            assert!(program.filter(&unreachable), "{tags:?}");
            let session = [
                &[2_u8; 12][..],
                tags,
                &[0x88, 0x64, 0x11, 0, 0, 1, 0, 2, 0, 0x21],
            ]
            .concat();
            assert!(program.filter(&session), "{tags:?}");
        }
    }

    #[test]
    fn the_filter_accepts_acknowledgements_and_errors_of_tftp() {
        let udp = |operation: u8, payload: u8| {
            let mut bytes = ethernet(&[], 40_000, 0);
            bytes[14 + 20 + 5] = 8 + payload;
            bytes.extend_from_slice(&[0, operation, 0, 1, 0, 0, 0, 0][..usize::from(payload)]);
            bytes
        };
        let with_tftp = compile(
            Linktype::ETHERNET,
            &filter_expression(
                LinkType::Ethernet,
                &[PortRange {
                    first: 69,
                    last: 69,
                }],
            ),
        );
        let without_tftp = compile(
            Linktype::ETHERNET,
            &filter_expression(LinkType::Ethernet, &PORTS),
        );
        for (operation, payload, is_wanted) in
            [(4, 4, true), (5, 8, true), (3, 8, false), (4, 8, false)]
        {
            assert_eq!(
                with_tftp.filter(&udp(operation, payload)),
                is_wanted,
                "{operation} {payload}"
            );
            assert!(!without_tftp.filter(&udp(operation, payload)));
        }
    }

    #[test]
    fn the_nearest_ports_are_joined_first() {
        let ports = [(5060, 5070), (80, 80), (5061, 5061), (5080, 5080), (53, 53)];
        let ports = ports.map(|(first, last)| PortRange { first, last });
        let merged_text = |max_ranges| {
            Vec::from_iter(
                merge_port_ranges(&ports, max_ranges)
                    .iter()
                    .map(PortRange::to_string),
            )
            .join(",")
        };
        assert_eq!(
            [16, 3, 2, 1].map(merged_text),
            [
                "53,80,5060-5070,5080",
                "53,80,5060-5080",
                "53-80,5060-5080",
                "53-5080"
            ]
        );
    }

    #[test]
    fn the_any_device_is_not_set_to_promiscuous_mode() {
        assert!(is_promiscuous("eth0") && !is_promiscuous("any"));
    }

    #[test]
    fn the_filter_compiles_for_every_link_type() {
        for (number, link) in [
            (113, LinkType::LinuxCooked),
            (276, LinkType::LinuxCooked2),
            (12, LinkType::RawIp),
            (0, LinkType::Loopback),
        ] {
            compile(Linktype(number), &filter_expression(link, &PORTS));
            compile(Linktype(number), &filter_expression(link, &[]));
        }
    }
}
