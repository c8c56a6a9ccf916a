//! The TFTP rule: sources that fetch the configuration of many phones, or many other files.
//!
//! A starting phone requests up to thirty files with one MAC address, and an office does so for a
//! few phones. So all files of one MAC count as one name. Files that a phone loads besides its own
//! are common to its model and do not count. The total number of requests has a higher limit. The
//! sender of a request is unproven, so the sanction is at most a slower service
//! ([`Sanction::Shape`](log_format::event::Sanction::Shape)). A source that acknowledges blocks to
//! the server's transfer port is proven, because only the server's answer names that port (RFC
//! 1350, 4).

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use super::meter::{Meter, SlidingCount};
use crate::keyed::{Key, Purpose};
use crate::policy::Limits;
use crate::table::{Fill, Table};
use crate::tftp::{self, Packet};

/// The client's end of a transfer and the server's.
type Ends = (End, End);

/// An address and a port.
type End = (IpAddr, u16);

/// Maximum number of sources.
const CAPACITY: usize = 8_192;
/// The number of file names remembered for each source.
const NAMES: usize = 16;
/// Transfers followed for each source. The server answers a request from a new port.
const TRANSFERS: usize = 4;
/// Files that each phone may request beyond the total limit.
const FILES_OF_A_PHONE: u32 = 6;
/// How long names and transfers are remembered.
const REMEMBERED_FOR: Duration = Duration::from_secs(600);

/// PXELINUX looks for its configuration under its UUID, its MAC and ever shorter prefixes of its
/// address. All these names count as one file.
const BOOT_CONFIGURATIONS: &[u8] = b"pxelinux.cfg/";

#[derive(Debug, Clone, Copy, Default)]
struct Source {
    names: [Name; NAMES],
    transfers: [Transfer; TRANSFERS],
    new_names_meter: Meter,
    requests_meter: Meter,
    phones_unsuccessful: SlidingCount,
    proven: SlidingCount,
    /// The source received the file of a phone.
    is_phone: bool,
    /// Files that the source received, which proves its address.
    received: u16,
}

#[derive(Debug, Clone, Copy, Default)]
struct Name {
    hash: u32,
    /// The file exists, and all phones load it.
    is_common: bool,
    /// The source received an answer about this file, or about another file of the same phone.
    is_received: bool,
    /// None of this phone's files exists so far.
    is_missing: bool,
    at: Timestamp,
}

#[derive(Debug, Clone, Copy, Default)]
struct Transfer {
    port: u16,
    is_phone: bool,
    is_answered: bool,
    /// Hash of the address and port from which the server answered; 0 before that.
    server: u32,
    /// Hash of the requested name.
    name: u32,
    at: Timestamp,
}

/// What a packet triggers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TftpFinding {
    /// The source requested too many files.
    TooMany,
    /// The source requested the files of too many phones that do not exist.
    Unsuccessful { phones: u32 },
    /// The source requested the files of too many phones, and its address is proven.
    Proven { count: u32 },
}

pub(crate) struct TftpRule {
    key: Key,
    sources: Table<Subject, Source>,
}

impl TftpRule {
    pub(crate) fn new(key: Key) -> Self {
        Self {
            key,
            sources: Table::new(CAPACITY, key),
        }
    }

    /// Handles a datagram to port 69 of a server.
    pub(crate) fn on_request(
        &mut self,
        client_end: End,
        payload: &[u8],
        limits: &Limits,
        now: Timestamp,
    ) -> Option<TftpFinding> {
        let (source, port) = client_end;
        let Ok(Packet::Request(request)) = tftp::parse(payload) else {
            return None;
        };
        let mac = tftp::mac_of(request.name);
        let hash = self
            .key
            .hash(Purpose::Name)
            .add_u32(u32::from(request.is_write));
        let hash = match mac {
            Some(mac) => hash.bytes(&mac),
            None if is_boot_configuration(request.name) => hash.bytes(BOOT_CONFIGURATIONS),
            None => hash.bytes(request.name),
        };
        let counters = self.sources.entry(Subject::of(source))?;
        let name = (hash.finish() as u32).max(1);
        let is_new_name = counters.record_name(name, now);
        counters.track_transfer(Transfer {
            port,
            is_phone: mac.is_some(),
            is_answered: false,
            server: 0,
            name,
            at: now,
        });
        // A starting phone requests many files of its own. Only files of many phones lead to a
        // block.
        let is_within_name_limit =
            !is_new_name || counters.new_names_meter.try_consume(limits.tftp, now);
        let proven = counters.proven.sum(limits.tftp_proven.within, now);
        if is_within_name_limit && counters.requests_meter.try_consume(limits.tftp_all, now) {
            None
        } else if !is_within_name_limit && limits.tftp_proven.count.max(1) <= proven {
            Some(TftpFinding::Proven { count: proven })
        } else {
            Some(TftpFinding::TooMany)
        }
    }

    /// Handles a datagram between other ports, perhaps of a requested transfer. `source` is the
    /// client. Its address is proven when it acknowledges to the server's transfer port, which only
    /// the server's answer names (RFC 1350, 4).
    pub(crate) fn on_transfer_packet(
        &mut self,
        ends: Ends,
        is_from_source: bool,
        payload: &[u8],
        limits: &Limits,
        now: Timestamp,
    ) -> Option<TftpFinding> {
        let ((source, port), server) = ends;
        let server = self
            .key
            .hash(Purpose::Name)
            .address(server.0)
            .add_u32(u32::from(server.1))
            .finish();
        let server = (server as u32).max(1);
        let counters = self.sources.get_mut(&Subject::of(source))?;
        let transfer_slot = counters.transfers.iter_mut().find(|transfer| {
            transfer.port == port
                && transfer.at != Timestamp::ZERO
                && now.since(transfer.at) < REMEMBERED_FOR
        })?;
        if !is_from_source {
            transfer_slot.server = server;
        }
        let name = counters
            .names
            .iter_mut()
            .find(|name| name.hash == transfer_slot.name);
        match (tftp::parse(payload).ok()?, is_from_source) {
            // The phone exists. Many phones that start at once behind one address are not
            // harvesting files.
            (Packet::Data { .. }, false) if transfer_slot.is_phone => {
                counters.is_phone = true;
                let name = name?;
                if std::mem::replace(&mut name.is_missing, false) {
                    counters.phones_unsuccessful.take_back(1);
                }
                if !std::mem::replace(&mut name.is_common, true) {
                    counters.new_names_meter.refund(limits.tftp);
                    for _ in 0..FILES_OF_A_PHONE {
                        counters.requests_meter.refund(limits.tftp_all);
                    }
                }
                None
            }
            (Packet::Data { .. }, false) => {
                let is_new = name
                    .is_some_and(|name| !std::mem::replace(&mut name.is_common, counters.is_phone));
                if counters.is_phone && is_new {
                    counters.new_names_meter.refund(limits.tftp);
                }
                None
            }
            (Packet::Error { code: 1 }, false)
                if transfer_slot.is_phone && !transfer_slot.is_answered =>
            {
                transfer_slot.is_answered = true;
                let is_new = |name: &mut Name| {
                    !name.is_common && !std::mem::replace(&mut name.is_missing, true)
                };
                if !name.is_some_and(is_new) {
                    return None;
                }
                counters
                    .phones_unsuccessful
                    .add(1, limits.tftp_phones.within, now);
                let phones = counters
                    .phones_unsuccessful
                    .sum(limits.tftp_phones.within, now);
                let has_received = counters.received > 0;
                if limits.tftp_proven.count.max(1) <= phones && has_received {
                    return Some(TftpFinding::Proven { count: phones });
                }
                (limits.tftp_phones.count.max(1) <= phones)
                    .then_some(TftpFinding::Unsuccessful { phones })
            }
            (Packet::Acknowledgement { .. }, true)
                if !transfer_slot.is_answered && transfer_slot.server == server =>
            {
                transfer_slot.is_answered = true;
                let is_new = |name: &mut Name| !std::mem::replace(&mut name.is_received, true);
                counters.received = counters.received.saturating_add(1);
                if !transfer_slot.is_phone
                    && name.is_some_and(|name| !name.is_common && is_new(name))
                {
                    counters.proven.add(1, limits.tftp_proven.within, now);
                }
                None
            }
            _ => None,
        }
    }

    /// Forgets an unblocked source.
    pub(crate) fn forget(&mut self, address: IpAddr) {
        self.sources.remove(&Subject::of(address));
    }

    pub(crate) fn fill(&self) -> Fill {
        self.sources.fill()
    }

    pub(crate) const fn lost(&self) -> u64 {
        self.sources.evicted()
    }
}

fn is_boot_configuration(name: &[u8]) -> bool {
    name.windows(BOOT_CONFIGURATIONS.len())
        .any(|part| part == BOOT_CONFIGURATIONS)
}

impl Source {
    /// Notes a name. Returns whether it is new.
    fn record_name(&mut self, hash: u32, now: Timestamp) -> bool {
        let is_known = |name: &&mut Name| name.hash == hash && now.since(name.at) < REMEMBERED_FOR;
        if let Some(known) = self.names.iter_mut().find(is_known) {
            known.at = now;
            return false;
        }
        if let Some(oldest) = self.names.iter_mut().min_by_key(|name| name.at) {
            *oldest = Name {
                hash,
                at: now,
                ..Name::default()
            };
        }
        true
    }

    fn track_transfer(&mut self, transfer: Transfer) {
        if let Some(oldest) = self
            .transfers
            .iter_mut()
            .min_by_key(|known| (known.port != transfer.port, known.at))
        {
            *oldest = transfer;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));
    const SERVER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 2));

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_000_000 + seconds)
    }

    fn request(name: &str) -> Vec<u8> {
        [b"\x00\x01", name.as_bytes(), b"\x00octet\x00"].concat()
    }

    /// Sends requests at these times, each from another port. Returns the indexes of those over the
    /// limit.
    fn too_many(names: impl IntoIterator<Item = (u64, String)>) -> Vec<usize> {
        let mut tftp = TftpRule::new(Key::new([1; 16]));
        let limits = Limits::default();
        (0..)
            .zip(names)
            .filter_map(|(index, (second, name))| {
                let port = 1_024 + u16::try_from(index).unwrap();
                tftp.on_request((SOURCE, port), &request(&name), &limits, at(second))
                    .map(|_| index)
            })
            .collect()
    }

    #[test]
    fn the_eleventh_phone_or_name_within_a_minute_is_one_too_many() {
        let macs = (0..14).map(|number| (number, format!("SEP0011223344{number:02x}.cnf.xml")));
        assert_eq!(
            too_many(macs).first(),
            Some(&11),
            "two more may come while ten seconds pass"
        );
        let at_once = (0..14).map(|number| (0, format!("evil{number}.cfg")));
        assert_eq!(too_many(at_once), [10, 11, 12, 13]);
        let slow = (0..40).map(|number| (number * 7, format!("cfg000b820000{number:02x}.xml")));
        assert_eq!(too_many(slow), [0; 0]);
    }

    #[test]
    fn a_phone_that_starts_may_ask_for_all_its_files_and_an_office_too() {
        let files = |mac: &str| {
            (0..10)
                .map(|number| (0, format!("{mac}-file{number}.cfg")))
                .collect::<Vec<(u64, String)>>()
        };
        let office: Vec<_> = (0..6)
            .flat_map(|phone| files(&format!("0004f20000{phone:02x}")))
            .collect();
        assert_eq!(too_many(office), [0; 0]);
        let endless = (0..80).map(|_| (0, "000b82aabbcc.cfg".to_owned()));
        assert_eq!(too_many(endless).first(), Some(&60));
    }

    #[test]
    fn files_of_missing_phones_are_counted_by_the_answers() {
        let mut tftp = TftpRule::new(Key::new([1; 16]));
        let limits = Limits::default();
        let missing = b"\x00\x05\x00\x01File not found\x00";
        let mut reported = Vec::new();
        for number in 0..8_u16 {
            let port = 2_000 + number;
            let second = u64::from(number) * 20;
            let name = format!("cfg000b8200{number:04x}.xml");
            assert_eq!(
                tftp.on_request((SOURCE, port), &request(&name), &limits, at(second)),
                None
            );
            reported.push(tftp.on_transfer_packet(
                ((SOURCE, port), (SERVER, 40_000)),
                false,
                missing,
                &limits,
                at(second),
            ));
        }
        assert_eq!(reported.iter().position(Option::is_some), Some(4));
        assert_eq!(
            reported.get(4).copied().flatten(),
            Some(TftpFinding::Unsuccessful { phones: 5 })
        );
    }

    /// Requests the files of forty phones. The server answers from a port of its own; `to` is where
    /// the acknowledgements go.
    fn acknowledged(to: impl Fn(u16) -> (IpAddr, u16), is_early: bool) -> Option<TftpFinding> {
        let mut tftp = TftpRule::new(Key::new([1; 16]));
        let limits = Limits::default();
        let mut last = None;
        for number in 0..40_u16 {
            let client = (SOURCE, 3_000 + number);
            let server = (SERVER, 40_000 + number);
            let now = at(u64::from(number));
            last = tftp
                .on_request(client, &request(&format!("file{number}.cfg")), &limits, now)
                .or(last);
            let packets = [
                (server, (false, &b"\x00\x03\x00\x01data"[..])),
                (to(number), (true, b"\x00\x04\x00\x01")),
            ];
            let order = if is_early { [1, 0] } else { [0, 1] };
            for (server, (is_from_source, payload)) in order.map(|index| packets[index]) {
                tftp.on_transfer_packet((client, server), is_from_source, payload, &limits, now);
            }
        }
        last
    }

    #[test]
    fn acknowledgements_to_the_servers_port_are_proof() {
        let last = acknowledged(|number| (SERVER, 40_000 + number), false);
        assert!(
            matches!(last, Some(TftpFinding::Proven { count: 20.. })),
            "{last:?}"
        );
    }

    #[test]
    fn an_acknowledgement_to_a_guessable_port_is_no_proof() {
        let elsewhere = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 3));
        for to in [|_| (SERVER, 12_345), |_| (SERVER, 69)] {
            assert_eq!(acknowledged(to, false), Some(TftpFinding::TooMany));
        }
        assert_eq!(
            acknowledged(move |number| (elsewhere, 40_000 + number), false),
            Some(TftpFinding::TooMany)
        );
        let early = acknowledged(|number| (SERVER, 40_000 + number), true);
        assert_eq!(
            early,
            Some(TftpFinding::TooMany),
            "before the server has answered"
        );
    }

    #[test]
    fn a_computer_that_starts_over_the_network_looks_for_one_configuration() {
        let address = "C0A8025B";
        let shorter = (1..=8).rev().map(|length| &address[..length]);
        let machine_names = [
            "b8945908-d6a6-41a9-611d-74a6ab80b83d",
            "01-88-99-aa-bb-cc-dd",
        ];
        let names = machine_names
            .into_iter()
            .chain(shorter)
            .chain(["default"])
            .map(|name| format!("pxelinux.cfg/{name}"));
        let files = ["pxelinux.0", "ldlinux.c32", "vmlinuz", "initrd.img"].map(str::to_owned);
        assert_eq!(too_many(names.chain(files).map(|name| (0, name))), [0; 0]);
    }

    #[test]
    fn an_office_may_load_all_files_of_its_phones_at_once() {
        let mut tftp = TftpRule::new(Key::new([1; 16]));
        let limits = Limits::default();
        let common = (0..12).map(|number| format!("SoundPoint-{number}.wav"));
        let files = common
            .chain(["000000000000.cfg".to_owned()])
            .collect::<Vec<_>>();
        let phones = (0..8).map(|phone| format!("0004f20000{phone:02x}.cfg"));
        let names = phones
            .flat_map(|phone| [&[phone], &files[..2]].concat())
            .chain(files.clone());
        for (port, name) in (3_000..).zip(names) {
            let client = (SOURCE, port);
            let server = (SERVER, 40_000);
            assert_eq!(
                tftp.on_request(client, &request(&name), &limits, at(0)),
                None,
                "{name}"
            );
            tftp.on_transfer_packet(
                (client, server),
                false,
                b"\x00\x03\x00\x01data",
                &limits,
                at(0),
            );
            tftp.on_transfer_packet((client, server), true, b"\x00\x04\x00\x01", &limits, at(0));
        }
    }

    #[test]
    fn many_files_of_few_phones_are_never_a_proof() {
        let mut tftp = TftpRule::new(Key::new([1; 16]));
        let limits = Limits::default();
        let mut last = None;
        for number in 0..100_u16 {
            let client = (SOURCE, 3_000 + number);
            let server = (SERVER, 40_000 + number);
            let name = format!("0004f20000{:02x}-{number}.cfg", number % 6);
            last = tftp
                .on_request(client, &request(&name), &limits, at(0))
                .or(last);
            tftp.on_transfer_packet(
                (client, server),
                false,
                b"\x00\x03\x00\x01data",
                &limits,
                at(0),
            );
            tftp.on_transfer_packet((client, server), true, b"\x00\x04\x00\x01", &limits, at(0));
        }
        assert_eq!(last, Some(TftpFinding::TooMany));
    }
}
