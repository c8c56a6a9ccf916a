//! The sensor's memory with all tables full, each with the largest possible entries.
//!
//! All frames are generated in memory, a microsecond apart by their time stamps, so that no entry
//! expires. Frames that cause a report come at the rate at which the engine reports.

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use log_format::time::Timestamp;
use sensors::{Engine, Fill, Finding, Frame, LinkType, Policy};
use serde::{Serialize, Serializer};

use super::flood::{End, PBX, process_memory_kib, write_udp_frame};
use super::measurement::{self, rounded};
use super::sensors::{SECRET, as_f64};

const SIP_PORT: u16 = 5060;
/// A victim whose requests the sensor does not see.
const UNSEEN: Ipv4Addr = Ipv4Addr::new(198, 51, 100, 11);
/// A victim whose answers the sensor does not see.
const UNHEARD: Ipv4Addr = Ipv4Addr::new(198, 51, 100, 12);
/// A victim that gets requests from few sources.
const UNFLOODED: Ipv4Addr = Ipv4Addr::new(198, 51, 100, 13);
/// The MAC address of a guest of the watched bridge.
const GUEST: [u8; 6] = [2, 0, 0, 0, 0, 3];
/// How many more entries are sent than a table holds, since some replace each other early.
const SURPLUS: u32 = 1_024;
/// Usual time between two frames.
const PACE: Duration = Duration::from_micros(1);
/// The time between two sources that the engine must report: a little more than its minimum
/// interval between reports.
const REPORT_INTERVAL: Duration = Duration::from_micros(2_200);
/// Guesses kept per unknown source, and per known source.
const GUESSES: u32 = 30;
const GUESSES_FROM_KNOWN_SOURCE: u32 = 60;
/// The accounts whose guesses are counted separately, and the phones per address when both limits
/// on phones are reached.
const ACCOUNTS: u32 = 9;
const PHONES: u32 = 4;
/// Challenges that fill both generations of the proof filter.
const CHALLENGES: u32 = 1_900_000;
/// Files per source: as many as the sensor distinguishes.
const FILES: u32 = 16;
/// Bytes of a partial message over TCP: one connection's share of the bytes that all connections
/// may buffer, acknowledged or not.
const PARTIAL_MESSAGE_BYTES: usize = 512;
/// Bytes of a fragment: the limit for all fragments, divided by the number that may be pending.
const FRAGMENT_BYTES: usize = 4_096;

#[derive(Serialize)]
struct TablesMeasurement {
    frames: u64,
    peak_memory_mib: f64,
    #[serde(serialize_with = "by_name")]
    held_and_capacity: Vec<(&'static str, Fill)>,
}

fn by_name<S: Serializer>(tables: &[(&str, Fill)], out: S) -> Result<S::Ok, S::Error> {
    out.collect_map(
        tables
            .iter()
            .map(|(name, Fill { held, capacity })| (name, [held, capacity])),
    )
}

/// Fills the tables and prints the memory.
pub(super) fn run() -> anyhow::Result<()> {
    let memory_before = process_memory_kib("VmRSS:")?;
    let mut crowd = Crowd::new();
    crowd.send_all_traffic(1);
    let memory = process_memory_kib("VmHWM:")?.saturating_sub(memory_before);
    measurement::print_figure(
        "sensors",
        "full-tables",
        TablesMeasurement {
            frames: crowd.frames,
            peak_memory_mib: rounded(as_f64(memory) / 1_024.0, 1),
            held_and_capacity: crowd.engine.table_fill_levels(),
        },
    );
    Ok(())
}

struct Crowd {
    engine: Engine,
    frames: u64,
    now: Timestamp,
    /// Time between two frames.
    pace: Duration,
    /// The victim's port in segments.
    tcp_port: u16,
    frame: Vec<u8>,
    findings: Vec<Finding>,
}

/// A message without its first line.
struct Dialog<'a> {
    source: Ipv4Addr,
    method: &'a str,
    user: &'a str,
    /// Branch and Call-ID.
    number: u64,
    extra_headers: &'a str,
}

impl Crowd {
    fn new() -> Self {
        let protected = vec![IpAddr::from(PBX).into()];
        let engine = Engine::new(
            Policy {
                guests: vec![GUEST],
                protected,
                ..Policy::default()
            },
            SECRET,
        );
        let now = Timestamp::from_seconds(1_700_000_000);
        Self {
            engine,
            frames: 0,
            now,
            pace: PACE,
            tcp_port: SIP_PORT,
            frame: Vec::new(),
            findings: Vec::new(),
        }
    }

    /// Sends the traffic of a share of all sources, which do everything that the sensor remembers.
    /// What the sensor remembers only for seconds is sent last.
    fn send_all_traffic(&mut self, divisor: u32) {
        let source_count = |capacity: u32| (capacity + SURPLUS) / divisor;
        // Each number below is the capacity of the table that this traffic fills.
        for number in 0..source_count(8_192) {
            self.guess_blindly(number);
        }
        self.pace = REPORT_INTERVAL / (2 * GUESSES + 2);
        for number in 0..source_count(65_536) {
            self.guess_and_be_blocked(number);
        }
        self.pace = PACE;
        for number in 0..source_count(65_536) {
            self.register_phones(number);
        }
        for number in 0..source_count(4_096) {
            self.guess_from_known_source(number);
        }
        for number in 0..source_count(8_192) {
            self.ask_from_known_source(number);
        }
        for number in 0..source_count(16_384) {
            self.ask_as_a_guest(number);
        }
        for number in 0..source_count(8_192) {
            self.call_and_be_answered(number);
        }
        for number in 0..source_count(32_768) {
            self.walk_prefixes(number);
        }
        for number in 0..source_count(16_384) {
            self.request_tftp_files(number);
        }
        for number in 0..source_count(16_384) {
            self.send_dns_query(number);
        }
        for number in 0..CHALLENGES / divisor {
            self.be_challenged(number);
        }
        for number in 0..source_count(32_768) {
            self.be_rejected_unseen(number);
        }
        for number in 0..source_count(32_768) {
            self.send_credentials_to_unheard_victim(number);
        }
        for number in 0..source_count(16_384) {
            self.hang_up(number);
        }
        for number in 0..source_count(32_768) {
            self.connect_for_tls(number);
        }
        for number in 0..source_count(32_768) {
            self.connect(number);
        }
        for number in 0..source_count(16_384) {
            self.begin_over_tcp(number, true);
        }
        for number in 0..source_count(4_096) {
            self.begin_over_tcp(number, false);
        }
        for number in 0..source_count(1_024) {
            self.send_a_fragment(number);
        }
        for number in 0..source_count(131_072) {
            self.send_unanswered_credentials(number);
        }
        for number in 0..source_count(4_096) {
            self.ask_for_many(number);
        }
        for number in 0..source_count(16_384) {
            self.call_far(number);
        }
        for number in 0..source_count(16_384) {
            self.call_and_wait(number);
        }
        for number in 0..source_count(256) {
            self.start_together(number);
        }
    }

    /// A guess with an unknown nonce.
    fn guess_blindly(&mut self, number: u32) {
        let source = address(16, number);
        for guess in 0..GUESSES {
            let user = format!("blind{number}x{}", guess % ACCOUNTS);
            let dialog = self.dialog(source, "REGISTER", &user);
            self.send_request(&dialog, &credentials(&user, u64::from(guess)));
            self.send_response(&dialog, "401 Unauthorized", "");
        }
    }

    /// Proven guesses at several accounts, under a name of its own, until it is blocked.
    fn guess_and_be_blocked(&mut self, number: u32) {
        let source = address(17, number);
        let agent = format!("User-Agent: {} {}\r\n", "Agent".repeat(40), number % 5_000);
        for guess in 0..=GUESSES {
            let user = format!("user{number}x{}", guess % ACCOUNTS);
            let nonce = |guess: u32| u64::from(number) << 8 | u64::from(guess);
            let dialog = Dialog {
                extra_headers: &agent,
                ..self.dialog(source, "REGISTER", &user)
            };
            let signed = guess
                .checked_sub(1)
                .map(|before| credentials(&user, nonce(before)));
            self.send_request(&dialog, &signed.unwrap_or_default());
            self.send_response(&dialog, "401 Unauthorized", &challenge(nonce(guess)));
        }
    }

    fn register_phones(&mut self, number: u32) {
        for phone in 0..PHONES {
            let user = format!("phone{number}x{phone}");
            let dialog = self.dialog(address(18, number), "REGISTER", &user);
            self.send_request(&dialog, &credentials(&user, 1));
            self.send_response(&dialog, "200 OK", "");
        }
    }

    fn guess_from_known_source(&mut self, number: u32) {
        for guess in 0..GUESSES_FROM_KNOWN_SOURCE {
            let user = format!("guessed{number}x{}", guess % ACCOUNTS);
            let dialog = self.dialog(address(18, number), "REGISTER", &user);
            self.send_request(&dialog, &credentials(&user, u64::from(guess)));
            self.send_response(&dialog, "403 Forbidden", "");
        }
    }

    /// A known source asks for a user that does not exist.
    fn ask_from_known_source(&mut self, number: u32) {
        let dialog = self.dialog(address(18, number), "REGISTER", "nobody");
        self.send_request(&dialog, "");
        self.send_response(&dialog, "404 Not Found", "");
    }

    /// A guest of the bridge checks an outside address.
    fn ask_as_a_guest(&mut self, number: u32) {
        let dialog = self.dialog(Ipv4Addr::new(198, 51, 100, 14), "OPTIONS", "ping");
        let text = message("OPTIONS sip:pbx.example.net SIP/2.0", &dialog, "");
        self.frame.clear();
        write_udp_frame(
            (dialog.source, SIP_PORT),
            (address(44, number), SIP_PORT),
            text.as_bytes(),
            &mut self.frame,
        );
        self.frame.splice(6..12, GUEST);
        self.feed_frame();
    }

    /// The phones of an office come with old nonces, and the detection waits for their success.
    fn start_together(&mut self, number: u32) {
        for phone in 0..25 {
            let user = format!("early{phone}");
            let dialog = self.dialog(address(45, number), "REGISTER", &user);
            let text = message(
                "REGISTER sip:pbx.example.net SIP/2.0",
                &dialog,
                &credentials(&user, 1),
            );
            self.send_datagram(
                (dialog.source, SIP_PORT),
                (UNFLOODED, SIP_PORT),
                text.as_bytes(),
            );
            let text = message("SIP/2.0 401 Unauthorized", &dialog, &challenge(2));
            self.send_datagram(
                (UNFLOODED, SIP_PORT),
                (dialog.source, SIP_PORT),
                text.as_bytes(),
            );
        }
    }

    /// A call without credentials that is accepted, and acknowledged with the tag from the answer.
    fn call_and_be_answered(&mut self, number: u32) {
        let with_to_tag = |text: String| text.replace(">\r\nCall-ID", ">;tag=taken\r\nCall-ID");
        let dialog = self.dialog(address(41, number), "INVITE", "1000");
        self.send_request(&dialog, "");
        let answer = with_to_tag(message("SIP/2.0 200 OK", &dialog, ""));
        self.send_datagram(
            (PBX, SIP_PORT),
            (dialog.source, SIP_PORT),
            answer.as_bytes(),
        );
        let ack = Dialog {
            method: "ACK",
            ..dialog
        };
        let text = with_to_tag(message("ACK sip:1000@pbx.example.net SIP/2.0", &ack, ""));
        self.send_datagram((ack.source, SIP_PORT), (PBX, SIP_PORT), text.as_bytes());
    }

    fn walk_prefixes(&mut self, number: u32) {
        for prefix in ["0", "00", "000", "9", "90", "900", "800", "8000"] {
            let user = format!("{prefix}4420{:07}", number % 10_000_000);
            let dialog = self.dialog(address(19, number), "INVITE", &user);
            self.send_request(&dialog, "");
            self.send_response(&dialog, "404 Not Found", "");
        }
    }

    /// Asks for a phone's files over TFTP (RFC 1350, 5).
    fn request_tftp_files(&mut self, number: u32) {
        for file in 0..FILES {
            let name = format!("{:012x}", u64::from(number) * 64 + u64::from(file));
            let request = [b"\0\x01".as_slice(), name.as_bytes(), b".cfg\0octet\0"].concat();
            self.send_datagram((address(20, number), 3_000), (PBX, 69), &request);
        }
    }

    /// Asks for `a.example`'s address (RFC 1035, 4); each /28 is counted.
    fn send_dns_query(&mut self, number: u32) {
        const QUERY: &[u8] = b"\0\x07\x01\0\0\x01\0\0\0\0\0\0\x01a\x07example\0\0\x01\0\x01";
        self.send_datagram((address(21, number * 16), 3_000), (PBX, 53), QUERY);
    }

    fn be_challenged(&mut self, number: u32) {
        let dialog = self.dialog(address(22, number), "REGISTER", "nobody");
        self.send_response(
            &dialog,
            "401 Unauthorized",
            &challenge(1 << 48 | u64::from(number)),
        );
    }

    /// Is rejected by a victim whose requests the sensor does not see.
    fn be_rejected_unseen(&mut self, number: u32) {
        let user = format!("unseen{number}");
        let dialog = self.dialog(address(32, number), "REGISTER", &user);
        let text = message("SIP/2.0 401 Unauthorized", &dialog, "");
        self.send_datagram(
            (UNSEEN, SIP_PORT),
            (dialog.source, SIP_PORT),
            text.as_bytes(),
        );
    }

    /// Sends credentials to a victim whose answers the sensor does not see.
    fn send_credentials_to_unheard_victim(&mut self, number: u32) {
        let user = format!("unheard{number}");
        let dialog = self.dialog(address(39, number), "REGISTER", &user);
        let text = message(
            "REGISTER sip:pbx.example.net SIP/2.0",
            &dialog,
            &credentials(&user, 1),
        );
        self.send_datagram(
            (dialog.source, SIP_PORT),
            (UNHEARD, SIP_PORT),
            text.as_bytes(),
        );
    }

    /// The victim ends a call.
    fn hang_up(&mut self, number: u32) {
        let dialog = self.dialog(address(33, number), "BYE", "caller");
        let text = message("BYE sip:caller@pbx.example.net SIP/2.0", &dialog, "");
        self.send_datagram((PBX, SIP_PORT), (dialog.source, SIP_PORT), text.as_bytes());
    }

    /// Opens a connection and sends nothing.
    fn connect(&mut self, number: u32) {
        self.send_segment(address(34, number), PBX, 1, 0, SYN, b"");
    }

    /// Opens a connection to the TLS port, and sends the first byte.
    fn connect_for_tls(&mut self, number: u32) {
        let source = address(60, number);
        self.tcp_port = SIP_PORT + 1;
        self.send_segment(source, PBX, 1, 0, SYN, b"");
        self.send_segment(PBX, source, 1, 2, SYN | ACK, b"");
        self.send_segment(source, PBX, 2, 2, ACK, &[0x16]);
        self.tcp_port = SIP_PORT;
    }

    /// Begins a message over TCP: in a connection whose victim acknowledges it, or in one of which
    /// nothing else is seen.
    fn begin_over_tcp(&mut self, number: u32, is_acknowledged: bool) {
        let source = address(if is_acknowledged { 35 } else { 36 }, number);
        let mut text = message(
            "OPTIONS sip:pbx.example.net SIP/2.0",
            &self.dialog(source, "OPTIONS", "x"),
            "",
        );
        text.truncate(text.len() - 2);
        let padding = PARTIAL_MESSAGE_BYTES.saturating_sub(text.len() + 3);
        let _ = write!(text, "X: {}", "x".repeat(padding)); // Writing to a String cannot fail.
        let sent = u32::try_from(text.len()).unwrap_or(u32::MAX);
        if is_acknowledged {
            self.send_segment(source, PBX, 1, 0, SYN, b"");
            self.send_segment(PBX, source, 1, 2, SYN | ACK, b"");
        }
        self.send_segment(source, PBX, 2, 2, ACK, text.as_bytes());
        if is_acknowledged {
            self.send_segment(PBX, source, 2, 2 + sent, ACK, b"");
        }
    }

    /// The first fragment of a packet.
    fn send_a_fragment(&mut self, number: u32) {
        self.frame.clear();
        write_udp_frame(
            (address(37, number), SIP_PORT),
            (PBX, SIP_PORT),
            &[b'x'; FRAGMENT_BYTES - 8],
            &mut self.frame,
        );
        // "More fragments", at offset 0 (RFC 791, 3.1).
        if let Some(flags) = self.frame.get_mut(ETHERNET_HEADER_BYTES + 6) {
            *flags = 0x20;
        }
        self.feed_frame();
    }

    /// Sends credentials that get no answer.
    fn send_unanswered_credentials(&mut self, number: u32) {
        let dialog = self.dialog(address(38, number), "REGISTER", "waiting");
        self.send_request(&dialog, &credentials("waiting", 1));
    }

    /// A call to a far number that is accepted.
    fn call_far(&mut self, number: u32) {
        let user = format!("00252{number:09}");
        let dialog = self.dialog(address(42, number), "INVITE", &user);
        self.send_request(&dialog, "");
        self.send_response(&dialog, "200 OK", "");
    }

    /// A call with good credentials that is not answered yet.
    fn call_and_wait(&mut self, number: u32) {
        let nonce = 1 << 49 | u64::from(number);
        let dialog = self.dialog(address(43, number), "INVITE", "ringing");
        self.send_response(&dialog, "401 Unauthorized", &challenge(nonce));
        self.send_request(&dialog, &credentials("ringing", nonce));
    }

    /// A source requests several users and is challenged.
    fn ask_for_many(&mut self, number: u32) {
        for user in 0..12 {
            let user = format!("many{user}");
            let dialog = self.dialog(address(40, number), "REGISTER", &user);
            self.send_request(&dialog, "");
            self.send_response(&dialog, "401 Unauthorized", "");
        }
    }

    fn dialog<'a>(&self, source: Ipv4Addr, method: &'a str, user: &'a str) -> Dialog<'a> {
        Dialog {
            source,
            method,
            user,
            number: self.frames,
            extra_headers: "",
        }
    }

    fn send_request(&mut self, dialog: &Dialog<'_>, extra_headers: &str) {
        let Dialog {
            source,
            method,
            user,
            ..
        } = dialog;
        let text = message(
            &format!("{method} sip:{user}@pbx.example.net SIP/2.0"),
            dialog,
            extra_headers,
        );
        self.send_datagram((*source, SIP_PORT), (PBX, SIP_PORT), text.as_bytes());
    }

    fn send_response(&mut self, dialog: &Dialog<'_>, status: &str, extra_headers: &str) {
        let text = message(&format!("SIP/2.0 {status}"), dialog, extra_headers);
        self.send_datagram((PBX, SIP_PORT), (dialog.source, SIP_PORT), text.as_bytes());
    }

    fn send_datagram(&mut self, source: End, target: End, payload: &[u8]) {
        self.frame.clear();
        write_udp_frame(source, target, payload, &mut self.frame);
        self.feed_frame();
    }

    /// A segment between a client's port 40000 and the victim's port: sequence,
    /// acknowledgement, flags (RFC 9293, 3.1).
    fn send_segment(
        &mut self,
        source: Ipv4Addr,
        target: Ipv4Addr,
        sequence: u32,
        ack: u32,
        flags: u8,
        data: &[u8],
    ) {
        let ports = if target == PBX {
            (40_000, self.tcp_port)
        } else {
            (self.tcp_port, 40_000)
        };
        let mut header = Vec::with_capacity(12 + data.len());
        header.extend(sequence.to_be_bytes());
        header.extend(ack.to_be_bytes());
        header.extend([5 << 4, flags, 0xff, 0xff, 0, 0, 0, 0]);
        header.extend(data);
        self.frame.clear();
        write_udp_frame(
            (source, ports.0),
            (target, ports.1),
            &header,
            &mut self.frame,
        );
        // A TCP header has its ports at the same offsets as UDP, so only UDP's length and checksum
        // are removed.
        self.frame.drain(
            ETHERNET_HEADER_BYTES + IPV4_HEADER_BYTES + 4
                ..ETHERNET_HEADER_BYTES + IPV4_HEADER_BYTES + 8,
        );
        let length = u16::try_from(self.frame.len() - ETHERNET_HEADER_BYTES)
            .unwrap_or(u16::MAX)
            .to_be_bytes();
        for (offset, byte) in [(2, length[0]), (3, length[1]), (9, TCP)] {
            if let Some(offset) = self.frame.get_mut(ETHERNET_HEADER_BYTES + offset) {
                *offset = byte;
            }
        }
        self.feed_frame();
    }

    fn feed_frame(&mut self) {
        self.frames += 1;
        self.now = self.now.after(self.pace);
        let frame = Frame {
            at: self.now,
            link: LinkType::Ethernet,
            bytes: &self.frame,
            original_length: u32::try_from(self.frame.len()).unwrap_or(u32::MAX),
            number: self.frames,
        };
        self.engine.process_frame(&frame, &mut self.findings);
        self.findings.clear();
    }
}

const ETHERNET_HEADER_BYTES: usize = 14;
const IPV4_HEADER_BYTES: usize = 20;
const TCP: u8 = 6;
const SYN: u8 = 2;
const ACK: u8 = 16;

/// An address from a separate range.
fn address(first_octet: u8, number: u32) -> Ipv4Addr {
    Ipv4Addr::from_bits((u32::from(first_octet) << 24).wrapping_add(number))
}

fn message(first_line: &str, dialog: &Dialog<'_>, extra_headers: &str) -> String {
    let Dialog {
        source,
        method,
        user,
        number,
        extra_headers: dialog_headers,
    } = dialog;
    format!(
        "{first_line}\r\nVia: SIP/2.0/UDP {source}:5060;branch=z9hG4bK{number:x}\r\n\
         From: <sip:{user}@pbx.example.net>;tag={number:x}\r\nTo: <sip:{user}@pbx.example.net>\r\n\
         Call-ID: {number:x}@{source}\r\nCSeq: 1 {method}\r\n{dialog_headers}{extra_headers}Content-Length: 0\r\n\r\n"
    )
}

fn credentials(user: &str, nonce: u64) -> String {
    format!(
        "Authorization: Digest username=\"{user}\", realm=\"pbx.example.net\", nonce=\"{nonce:016x}\", \
         uri=\"sip:pbx.example.net\", response=\"{nonce:032x}\"\r\n"
    )
}

fn challenge(nonce: u64) -> String {
    format!("WWW-Authenticate: Digest realm=\"pbx.example.net\", nonce=\"{nonce:016x}\"\r\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hundredth_of_the_crowd_is_remembered_in_every_table() {
        let mut crowd = Crowd::new();
        crowd.send_all_traffic(100);
        let empty: Vec<_> = crowd
            .engine
            .table_fill_levels()
            .into_iter()
            .filter(|(_, fill)| fill.held == 0)
            .collect();
        assert_eq!(empty, []);
        assert_eq!(crowd.engine.statistics().malformed, 0);
    }
}
