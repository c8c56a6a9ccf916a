//! Whether a hostile message of twice the length takes at most about twice the time, from 1 KiB to
//! the longest datagram.
//!
//! Each round measures each length. Two lengths are compared within a round, since the speed of a
//! shared core changes between rounds, and the median of those ratios counts.

use std::net::Ipv4Addr;
use std::ops::Range;

use anyhow::{Context, bail};
use log_format::time::Timestamp;
use sensors::{Engine, Frame, LinkType, Policy};
use serde::Serialize;
use sip::hostile::{self, INPUTS};

use super::flood::{PBX, write_udp_frame};
use super::measurement::{self, median, processor_time, rounded};
use super::sensors::SECRET;

/// Lengths to compare, each with the next one. The last is that of the longest datagram.
const LENGTHS: [usize; 7] = [1_024, 2_048, 4_096, 8_192, 16_384, 32_768, 65_400];
/// The maximum cost ratio for twice the length. Exactly linear would be 2; the rest allows for
/// caches and clocks.
const MAX_COST_RATIO: f64 = 2.3;
/// Number of rounds; the median counts.
const ROUNDS: usize = 9;
/// Bytes per measurement, which takes some milliseconds.
const BYTES_PER_MEASUREMENT: usize = 2_000_000;
/// The first of the sources, in the range for benchmarks (RFC 2544).
const FIRST_SOURCE_ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 1);
/// Where a frame has its source address.
const SOURCE_ADDRESS_BYTES: Range<usize> = 26..30;

/// Measures and prints. Fails if an input costs more than [`MAX_COST_RATIO`].
pub(super) fn run() -> anyhow::Result<()> {
    let mut exceeded = Vec::new();
    for input in INPUTS {
        measure(input.name, |length| input.message(length), &mut exceeded)?;
    }
    measure("long-uri", hostile::long_uri, &mut exceeded)?;
    measure("blank-uri", hostile::blank_uri, &mut exceeded)?;
    if !exceeded.is_empty() {
        bail!(
            "twice the length costs more than {MAX_COST_RATIO} times as much: {}",
            exceeded.join(", ")
        );
    }
    Ok(())
}

#[derive(Serialize)]
struct LinearityMeasurement {
    input: &'static str,
    bytes: &'static [usize],
    ns: Vec<f64>,
    worst_ratio: f64,
}

fn measure(
    name: &'static str,
    message: impl Fn(usize) -> Vec<u8>,
    exceeded: &mut Vec<&'static str>,
) -> anyhow::Result<()> {
    let mut frames = LENGTHS.map(|length| {
        let mut frame = Vec::new();
        write_udp_frame(
            (FIRST_SOURCE_ADDRESS, 5060),
            (PBX, 5060),
            &message(length),
            &mut frame,
        );
        frame
    });
    let mut nanos: [Vec<f64>; LENGTHS.len()] = Default::default();
    for _ in 0..ROUNDS {
        for (frame, nanos) in frames.iter_mut().zip(&mut nanos) {
            nanos.push(nanos_per_frame(frame)?);
        }
    }
    let ratio = |(once, twice): (&Vec<f64>, &Vec<f64>)| {
        median(&Vec::from_iter(
            once.iter()
                .zip(twice)
                .map(|(once, twice)| twice / once.max(1.0)),
        ))
    };
    let worst = nanos
        .iter()
        .zip(nanos.iter().skip(1))
        .map(ratio)
        .fold(0.0, f64::max);
    if worst > MAX_COST_RATIO {
        exceeded.push(name);
    }
    measurement::print_figure(
        "sensors",
        "linearity",
        LinearityMeasurement {
            input: name,
            bytes: &LENGTHS,
            ns: nanos
                .iter()
                .map(|nanos| rounded(median(nanos), 0))
                .collect(),
            worst_ratio: rounded(worst, 2),
        },
    );
    Ok(())
}

/// The engine's nanoseconds per frame. Each frame comes from a new source, which costs most. The
/// engine soon parses less of a known source, so its first full parses would weigh more among few
/// long frames than among many short ones.
fn nanos_per_frame(bytes: &mut [u8]) -> anyhow::Result<f64> {
    let mut engine = Engine::new(Policy::default(), SECRET);
    let mut findings = Vec::new();
    let iterations = u32::try_from(BYTES_PER_MEASUREMENT / bytes.len().max(1))?.max(1);
    let started = processor_time()?;
    for iteration in 0..iterations {
        let source = bytes
            .get_mut(SOURCE_ADDRESS_BYTES)
            .context("the frame has no source")?;
        source.copy_from_slice(&(FIRST_SOURCE_ADDRESS.to_bits() + iteration).to_be_bytes());
        let number = u64::from(iteration);
        let frame = Frame {
            at: Timestamp::from_nanos(number),
            link: LinkType::Ethernet,
            bytes,
            original_length: u32::try_from(bytes.len())?,
            number: number + 1,
        };
        engine.process_frame(std::hint::black_box(&frame), &mut findings);
        findings.clear();
    }
    let spent = processor_time()?.saturating_sub(started);
    Ok(spent.as_secs_f64() * 1e9 / f64::from(iterations))
}
