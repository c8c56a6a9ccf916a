//! Reads from the kernel's sets which clients have reached the ports of a server.

use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use engine_protocol::{PortVisit, PortVisits};

use super::reports::{parse_address, parse_mark};
use super::rules::inbound::{
    BARRED_SECONDS, BEGUN_DAYS, MAX_BARRED, MAX_SERVED, RECORDING_BEGAN_MARK, SET_WAS_FULL_MARK,
};
use super::rules::{NicId, Table};
use super::settings::Settings;
use crate::network::nftables;

const UDP: u8 = 17;
const TFTP: u16 = 69;
const DAY_SECONDS: u32 = 86_400;

/// A pair of sets, for IPv4 and IPv6.
struct VisitorSets {
    name: &'static str,
    capacity: usize,
    kept_seconds: u32,
    is_refused: bool,
}

const VISITOR_SETS: [VisitorSets; 3] = [
    VisitorSets {
        name: "served",
        capacity: MAX_SERVED,
        kept_seconds: PortVisits::KEPT_SECONDS,
        is_refused: false,
    },
    VisitorSets {
        name: "tftp",
        capacity: MAX_SERVED,
        kept_seconds: PortVisits::KEPT_SECONDS,
        is_refused: false,
    },
    VisitorSets {
        name: "barred",
        capacity: MAX_BARRED,
        kept_seconds: BARRED_SECONDS,
        is_refused: true,
    },
];

/// The visits to the server with this folder; `None` if a NIC has no record of them.
pub(crate) fn read(
    table: &Table,
    folder: &Path,
    settings: &Settings,
) -> io::Result<Option<PortVisits>> {
    let mut visits = PortVisits {
        watched_seconds: PortVisits::KEPT_SECONDS,
        ..PortVisits::default()
    };
    for nic in &settings.nics {
        let id = NicId::of(folder, nic.number);
        let elements = |set: &str| nftables::timed_elements(&table.name, &id.name(set));
        let marks = elements("notes")?;
        let find_mark = |wanted| {
            marks
                .iter()
                .find(|(key, _)| parse_mark(key) == Some(wanted))
        };
        let Some((_, expires_in)) = find_mark(RECORDING_BEGAN_MARK) else {
            return Ok(None);
        };
        visits.watched_seconds = visits
            .watched_seconds
            .min(age(BEGUN_DAYS * DAY_SECONDS, *expires_in));
        visits.is_partial |= find_mark(SET_WAS_FULL_MARK).is_some();
        for sets in &VISITOR_SETS {
            for version in [4, 6] {
                let entries = elements(&format!("{}{version}", sets.name))?;
                visits.is_partial |= sets.capacity <= entries.len();
                visits.visits.extend(
                    entries
                        .iter()
                        .filter_map(|(key, expires_in)| sets.parse_visit(key, *expires_in)),
                );
            }
        }
    }
    // If several sets hold a visitor, its latest visit sorts first.
    visits.visits.sort();
    visits
        .visits
        .dedup_by_key(|visit| (visit.port, visit.is_udp, visit.from, visit.is_refused));
    Ok(Some(visits))
}

impl VisitorSets {
    fn parse_visit(&self, key: &[u8], expires_in: Duration) -> Option<PortVisit> {
        let (from, is_udp, port) = match parse_address(key) {
            Some(from) => (from, true, TFTP),
            None => parse_key(key)?,
        };
        let seconds_ago = age(self.kept_seconds, expires_in);
        Some(PortVisit {
            port,
            is_udp,
            from,
            is_refused: self.is_refused,
            seconds_ago,
        })
    }
}

/// A key is an address, a protocol and a port. The kernel pads each to four bytes.
fn parse_key(key: &[u8]) -> Option<(IpAddr, bool, u16)> {
    let (from, &[protocol, _, _, _, high, low, _, _]) = key.split_last_chunk::<8>()?;
    Some((
        parse_address(from)?,
        protocol == UDP,
        u16::from_be_bytes([high, low]),
    ))
}

/// The seconds since an element was last updated.
fn age(kept_seconds: u32, expires_in: Duration) -> u32 {
    let age = Duration::from_secs(kept_seconds.into()).saturating_sub(expires_in);
    u32::try_from(age.as_secs()).unwrap_or(kept_seconds)
}
