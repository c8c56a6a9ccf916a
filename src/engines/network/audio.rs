//! The classifier that counts RTP streams at the ports of servers, and the reading of its maps.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv6Addr, SocketAddr};

use aya::maps::{HashMap, MapData};
use aya::programs::ProgramFd;
use aya::{EbpfLoader, include_bytes_aligned};
use engine_protocol::audio::{ReportHead, ServerAudio, StreamCounts, StreamId, Timing};
use log_format::event::Problem;
use rustix::time::{ClockId, clock_gettime};

use super::classifier::{self, Existing, Slot};
use crate::problem::{failed, missing};

/// `palisade_audio.c`, compiled; empty if the build had no clang.
const OBJECT: &[u8] = include_bytes_aligned!(concat!(env!("OUT_DIR"), "/palisade_audio.o"));
/// This classifier runs after the one for leases, and after the filters that divert the host's own
/// packets.
const SLOT: Slot = Slot {
    name: "palisade_audio",
    priority: 4,
};
/// The maximum number of entries of the map `streams`. A bridged call has eight: four of RTP, and
/// four of RTCP.
const MAX_ENTRIES: u32 = 131_072;
/// The maximum number of entries of one port. Once half of the map is used, ports share the rest
/// equally.
const MAX_ENTRIES_PER_PORT: u32 = 32_768;
/// A stream is reported for this long after its last packet, and then forgotten.
const IDLE_MICROS: u64 = 20_000_000;

/// A map from the C struct `key` to the C struct `stream`.
type Streams = HashMap<MapData, [u8; 48], [u8; 160]>;

/// The loaded classifier with its maps.
pub(crate) struct AudioCounters {
    programs: [ProgramFd; 2],
    /// The maps `streams` and `strays`.
    maps: [Streams; 2],
    /// The values are the C struct `budget`.
    budgets: HashMap<MapData, u32, [u32; 2]>,
    clock_offset: i128,
}

impl AudioCounters {
    pub(crate) fn load() -> Result<Self, Problem> {
        if OBJECT.is_empty() {
            return Err(missing(
                "this binary was built without clang, and so counts no audio",
            ));
        }
        let loaded = classifier::with_locked_memory(|| {
            let mut object = EbpfLoader::new()
                .map_max_entries("streams", MAX_ENTRIES)
                .load(OBJECT)?;
            let mut program = |name| classifier::load_program(&mut object, name);
            let programs = [program("palisade_sent")?, program("palisade_received")?];
            let mut map = |name: &'static str| object.take_map(name).ok_or(name);
            Ok(Self {
                programs,
                maps: [map("streams")?.try_into()?, map("strays")?.try_into()?],
                budgets: map("budgets")?.try_into()?,
                clock_offset: classifier::clock_offset("monotonic"),
            })
        });
        // The further lines are the verifier's log.
        loaded.map_err(|error| {
            failed(format!(
                "cannot load the classifier for audio: {}",
                error.to_string().lines().next().unwrap_or_default()
            ))
        })
    }

    /// Attaches the classifier to a port. It counts once [`Self::read`] has given the port a
    /// budget.
    pub(crate) fn attach(&self, port: u32) -> io::Result<()> {
        SLOT.attach(port, self.programs.each_ref(), Existing::Replace)
    }

    pub(crate) fn detach(&mut self, port: u32) {
        // Failures are harmless: a classifier without a budget counts nothing.
        let _ = (self.budgets.remove(&port), SLOT.detach(port));
    }

    /// Adds to each server the streams of its ports, deletes idle streams, and renews each port's
    /// budget of map entries. `ports` maps a port to its server's index in `servers`.
    pub(crate) fn read(&mut self, ports: &BTreeMap<u32, usize>, servers: &mut [ServerAudio]) {
        let now = self.now_micros();
        let mut entries_by_port = BTreeMap::<u32, u32>::new();
        for (map, is_budgeted) in self.maps.iter_mut().zip([true, false]) {
            let mut idle_keys = Vec::new();
            // The steps are limited, since the iteration restarts whenever a flood evicts its
            // current entry.
            let steps = if is_budgeted {
                MAX_ENTRIES
            } else {
                MAX_ENTRIES_PER_PORT
            };
            for (key, value) in
                BTreeMap::from_iter(map.iter().take(steps as usize).map_while(Result::ok))
            {
                let port = u32_at(&key, 0);
                let last_packet_at = u64_at(&value, 8);
                match ports
                    .get(&port)
                    .and_then(|position| servers.get_mut(*position))
                {
                    // The kernel is counting the stream's first packet at this moment.
                    Some(_) if last_packet_at == 0 => {}
                    Some(server) if now < last_packet_at + IDLE_MICROS => {
                        *entries_by_port.entry(port).or_default() += u32::from(is_budgeted);
                        add_map_entry(server, &key, &value);
                    }
                    _ => idle_keys.push(key),
                }
            }
            for key in idle_keys.iter() {
                let _ = map.remove(key);
            }
        }
        let is_crowded = entries_by_port.values().sum::<u32>() >= MAX_ENTRIES / 2;
        let share = MAX_ENTRIES / 2 / u32::try_from(ports.len().max(1)).unwrap_or(u32::MAX);
        let limit = if is_crowded {
            share.min(MAX_ENTRIES_PER_PORT)
        } else {
            MAX_ENTRIES_PER_PORT
        };
        for (port, position) in ports {
            let Some(server) = servers.get_mut(*position) else {
                continue;
            };
            let has_counted_all = matches!(self.budgets.get(port, 0), Ok([_, 0]));
            // Grant only half of a port's entries at a time, so that a few ports cannot fill the
            // map between two reads.
            let budget = limit
                .saturating_sub(entries_by_port.get(port).copied().unwrap_or(0))
                .min(MAX_ENTRIES_PER_PORT / 2);
            server.is_partial |=
                self.budgets.insert(port, [budget, 0], 0).is_err() || !has_counted_all;
            server.now = now;
        }
    }

    /// The kernel's monotonic clock, in microseconds.
    fn now_micros(&self) -> u64 {
        let time = clock_gettime(ClockId::Monotonic);
        let nanos =
            i128::from(time.tv_sec) * 1_000_000_000 + i128::from(time.tv_nsec) - self.clock_offset;
        u64::try_from(nanos / 1_000).unwrap_or_default()
    }
}

/// Decodes one map entry into a stream or an RTCP report of `server`. The offsets are those of the
/// structs `key` and `stream` in `palisade_audio.c`.
fn add_map_entry(server: &mut ServerAudio, key: &[u8], value: &[u8]) {
    let u16_at = |offset| u16::from_ne_bytes(bytes_at(key, offset));
    let endpoint_at = |address, port| {
        SocketAddr::new(
            Ipv6Addr::from(bytes_at::<16>(key, address)).to_canonical(),
            u16_at(port),
        )
    };
    let id = StreamId {
        source: endpoint_at(4, 40),
        destination: endpoint_at(20, 42),
        ssrc: u32_at(key, 36),
    };
    if u16_at(46) != 0 {
        let words =
            std::array::from_fn(|index| u32::from_be_bytes(bytes_at(value, 16 + 4 * index)));
        return server.reports.push((
            id,
            ReportHead {
                at: u64_at(value, 8),
                words,
            },
        ));
    }
    let timing = |offset| Timing {
        variation: u64_at(value, offset),
        most_jitter: u32_at(value, offset + 8),
        late: u32_at(value, offset + 12),
    };
    let counts = StreamCounts {
        first: u64_at(value, 0),
        last: u64_at(value, 8),
        timings: [16, 40, 64, 88].map(timing),
        packets: u32_at(value, 112),
        expected: u32_at(value, 116),
        duplicates: u32_at(value, 120),
        bursts: u32_at(value, 124),
        sequence: Some(u32_at(value, 136) as u16),
        payload_type: u32_at(value, 128) as u8,
        is_in_silence: u32_at(value, 140) != 0,
    };
    server.streams.push((id, counts));
}

fn bytes_at<const N: usize>(entry: &[u8], offset: usize) -> [u8; N] {
    entry
        .get(offset..)
        .and_then(<[u8]>::first_chunk)
        .copied()
        .unwrap_or([0; N])
}

fn u32_at(entry: &[u8], offset: usize) -> u32 {
    u32::from_ne_bytes(bytes_at(entry, offset))
}

fn u64_at(entry: &[u8], offset: usize) -> u64 {
    u64::from_ne_bytes(bytes_at(entry, offset))
}
