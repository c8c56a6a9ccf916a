//! A flood from forged addresses with real attackers in it: the sensor's memory, and how many of
//! the attackers it detects.
//!
//! All frames are generated in memory, 100,000 per second by their time stamps. Each forged source
//! sends one request and never answers; the PBX challenges as many as a busy one can. An attacker
//! guesses a password every four seconds, with the nonce of the last rejection: 15 proven bad
//! registrations per minute.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr};

use anyhow::Context;
use log_format::event::Sanction;
use log_format::time::Timestamp;
use sensors::{Engine, Finding, Frame, LinkType, Policy};
use serde::Serialize;

use super::measurement::{self, processor_time, rounded};
use super::sensors::{SECRET, as_f64};

/// An address and a port.
pub(super) type End = (Ipv4Addr, u16);

/// The target of the flood.
pub(super) const PBX: Ipv4Addr = Ipv4Addr::new(198, 51, 100, 10);
const SIP_PORT: u16 = 5060;
/// Forged requests per second.
const FORGED_PER_SECOND: u64 = 100_000;
/// Real attackers.
const ATTACKERS: u32 = 300;
/// Forged requests between an attacker's guesses: four seconds.
const REQUESTS_BETWEEN_GUESSES: u64 = FORGED_PER_SECOND * 4;
/// One of this many forged registrations is challenged: 5,000 per second.
const CHALLENGE_ONE_IN: u64 = 40;
/// The first forged address, 11.0.0.0. Twelve million addresses from there stay below 12.0.0.0.
const FIRST_FORGED_ADDRESS: u32 = 0x0b00_0000;
/// The first attacker, 203.0.114.0, in a range with space for three hundred.
const FIRST_ATTACKER_ADDRESS: u32 = 0xcb00_7200;

/// What a request and its answer have in common.
#[derive(Clone, Copy)]
struct Transaction<'a> {
    method: &'a str,
    cseq: u64,
    branch: u64,
}

#[derive(Default)]
struct Outcome {
    messages: u64,
    found: BTreeSet<IpAddr>,
    forged_blocked: BTreeSet<IpAddr>,
    forged_soft: BTreeSet<IpAddr>,
    findings: Vec<Finding>,
}

#[derive(Serialize)]
struct FloodMeasurement {
    forged_sources: u32,
    messages: u64,
    peak_memory_mib: f64,
    attackers: u32,
    attackers_found: usize,
    forged_blocked: usize,
    forged_soft_blocked: usize,
    per_cpu_second_with_making: f64,
}

/// Sends the forged requests and prints the result.
pub(super) fn run(sources: u32) -> anyhow::Result<()> {
    let memory_before = process_memory_kib("VmRSS:")?;
    let mut flood = Flood {
        engine: Engine::new(Policy::default(), SECRET),
        frame: Vec::new(),
        text: Vec::new(),
    };
    let mut outcome = Outcome::default();
    let started = processor_time()?;
    for number in 0..sources {
        let at = u64::from(number);
        flood.send_forged_request(number, &mut outcome)?;
        // The attackers' guesses are spread evenly over the four seconds.
        let iteration = at % REQUESTS_BETWEEN_GUESSES * u64::from(ATTACKERS);
        if iteration % REQUESTS_BETWEEN_GUESSES < u64::from(ATTACKERS) {
            let attacker = u32::try_from(iteration / REQUESTS_BETWEEN_GUESSES)?;
            flood.send_guess(attacker, at / REQUESTS_BETWEEN_GUESSES, at, &mut outcome)?;
        }
    }
    let spent = processor_time()?
        .saturating_sub(started)
        .as_secs_f64()
        .max(1e-9);
    let peak = process_memory_kib("VmHWM:")?;
    measurement::print_figure(
        "sensors",
        "flood",
        FloodMeasurement {
            forged_sources: sources,
            messages: outcome.messages,
            peak_memory_mib: rounded(as_f64(peak.saturating_sub(memory_before)) / 1_024.0, 1),
            attackers: ATTACKERS,
            attackers_found: outcome.found.len(),
            forged_blocked: outcome.forged_blocked.len(),
            forged_soft_blocked: outcome.forged_soft.len(),
            per_cpu_second_with_making: rounded(as_f64(outcome.messages) / spent, 0),
        },
    );
    Ok(())
}

struct Flood {
    engine: Engine,
    frame: Vec<u8>,
    text: Vec<u8>,
}

impl Flood {
    /// One request from a source that is used only once.
    fn send_forged_request(&mut self, number: u32, outcome: &mut Outcome) -> anyhow::Result<()> {
        let source = Ipv4Addr::from_bits(FIRST_FORGED_ADDRESS.wrapping_add(number));
        let at = u64::from(number);
        let method = match number % 4 {
            0 | 1 => "REGISTER",
            2 => "OPTIONS",
            _ => "INVITE",
        };
        let nonce = if number % 4 == 1 {
            Some(0x5a5a_0000_0000 + at)
        } else {
            None
        };
        self.write_request(
            source,
            Transaction {
                method,
                cseq: 1,
                branch: at,
            },
            nonce,
        )?;
        self.send((source, SIP_PORT), (PBX, SIP_PORT), at, outcome);
        if method == "REGISTER" && at % CHALLENGE_ONE_IN < 2 {
            self.write_rejection(
                source,
                Transaction {
                    method,
                    cseq: 1,
                    branch: at,
                },
                at,
            )?;
            self.send((PBX, SIP_PORT), (source, SIP_PORT), at, outcome);
        }
        Ok(())
    }

    /// One guess of an attacker, and its rejection with the nonce for the next.
    fn send_guess(
        &mut self,
        attacker: u32,
        round: u64,
        at: u64,
        outcome: &mut Outcome,
    ) -> anyhow::Result<()> {
        let source = Ipv4Addr::from_bits(FIRST_ATTACKER_ADDRESS + attacker);
        let nonce = |round: u64| (u64::from(attacker) << 32) + round;
        // A nonce that repeats the branch would prove nothing.
        let transaction = Transaction {
            method: "REGISTER",
            cseq: round + 1,
            branch: !nonce(round),
        };
        self.write_request(source, transaction, (round > 0).then(|| nonce(round - 1)))?;
        self.send((source, SIP_PORT), (PBX, SIP_PORT), at, outcome);
        self.write_rejection(source, transaction, nonce(round))?;
        self.send((PBX, SIP_PORT), (source, SIP_PORT), at, outcome);
        Ok(())
    }

    fn write_request(
        &mut self,
        source: Ipv4Addr,
        transaction: Transaction<'_>,
        nonce: Option<u64>,
    ) -> io::Result<()> {
        let Transaction {
            method,
            cseq,
            branch,
        } = transaction;
        self.text.clear();
        write!(self.text, "{method} sip:pbx.example.net SIP/2.0\r\n")?;
        self.write_dialog_headers(source, transaction)?;
        if let Some(nonce) = nonce {
            write!(
                self.text,
                "Authorization: Digest username=\"1001\", realm=\"pbx.example.net\", nonce=\"{nonce:016x}\", \
                 uri=\"sip:pbx.example.net\", response=\"{branch:032x}\", nc={cseq:08x}\r\n"
            )?;
        }
        write!(
            self.text,
            "User-Agent: Phone 1.0\r\nContent-Length: 0\r\n\r\n"
        )
    }

    fn write_rejection(
        &mut self,
        source: Ipv4Addr,
        transaction: Transaction<'_>,
        nonce: u64,
    ) -> io::Result<()> {
        self.text.clear();
        write!(self.text, "SIP/2.0 401 Unauthorized\r\n")?;
        self.write_dialog_headers(source, transaction)?;
        write!(
            self.text,
            "WWW-Authenticate: Digest realm=\"pbx.example.net\", nonce=\"{nonce:016x}\"\r\nContent-Length: 0\r\n\r\n"
        )
    }

    fn write_dialog_headers(
        &mut self,
        source: Ipv4Addr,
        transaction: Transaction<'_>,
    ) -> io::Result<()> {
        let Transaction {
            method,
            cseq,
            branch,
        } = transaction;
        write!(
            self.text,
            "Via: SIP/2.0/UDP {source}:5060;branch=z9hG4bK{branch:016x}\r\n\
             From: <sip:1001@pbx.example.net>;tag={branch:08x}\r\nTo: <sip:1001@pbx.example.net>\r\n\
             Call-ID: {branch:016x}@{source}\r\nCSeq: {cseq} {method}\r\n"
        )
    }

    /// Passes the text to the engine as a datagram.
    fn send(&mut self, source: End, target: End, at: u64, outcome: &mut Outcome) {
        self.frame.clear();
        write_udp_frame(source, target, &self.text, &mut self.frame);
        outcome.messages += 1;
        let frame = Frame {
            at: Timestamp::from_nanos(
                1_700_000_000_000_000_000 + at * (1_000_000_000 / FORGED_PER_SECOND),
            ),
            link: LinkType::Ethernet,
            bytes: &self.frame,
            original_length: u32::try_from(self.frame.len()).unwrap_or(u32::MAX),
            number: outcome.messages,
        };
        self.engine.process_frame(&frame, &mut outcome.findings);
        outcome.classify_findings();
    }
}

impl Outcome {
    fn classify_findings(&mut self) {
        for finding in self.findings.drain(..) {
            let Finding::Attack(verdict) = finding else {
                continue;
            };
            let source = verdict.observed.source;
            let is_real = matches!(source, IpAddr::V4(source) if (FIRST_ATTACKER_ADDRESS..FIRST_ATTACKER_ADDRESS + ATTACKERS).contains(&source.to_bits()));
            match (is_real, verdict.observed.sanction) {
                (true, Sanction::Block) => self.found.insert(source),
                (false, Sanction::Block) => self.forged_blocked.insert(source),
                (false, _) => self.forged_soft.insert(source),
                (true, _) => false,
            };
        }
    }
}

/// Builds a datagram in an IPv4 packet in an Ethernet frame. Checksums are left out, since no
/// sensor may rely on them.
pub(super) fn write_udp_frame(source: End, target: End, payload: &[u8], frame: &mut Vec<u8>) {
    let length = |headers: usize| {
        u16::try_from(payload.len() + headers)
            .unwrap_or(u16::MAX)
            .to_be_bytes()
    };
    frame.extend_from_slice(&[2, 0, 0, 0, 0, 2, 2, 0, 0, 0, 0, 1, 8, 0]);
    frame.extend_from_slice(&[0x45, 0]);
    frame.extend_from_slice(&length(28));
    frame.extend_from_slice(&[0, 0, 0x40, 0, 64, 17, 0, 0]);
    frame.extend_from_slice(&source.0.octets());
    frame.extend_from_slice(&target.0.octets());
    frame.extend_from_slice(&source.1.to_be_bytes());
    frame.extend_from_slice(&target.1.to_be_bytes());
    frame.extend_from_slice(&length(8));
    frame.extend_from_slice(&[0, 0]);
    frame.extend_from_slice(payload);
}

/// Reads a memory figure of this process from `/proc`, in KiB.
pub(super) fn process_memory_kib(name: &str) -> anyhow::Result<u64> {
    let path = "/proc/self/status";
    let text = std::fs::read_to_string(path).with_context(|| format!("read {path}"))?;
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    let number = line.and_then(|line| line.split_whitespace().next()?.parse().ok());
    number.with_context(|| format!("{path} has no {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_engine_reads_what_is_sent_and_finds_the_attackers() {
        let mut flood = Flood {
            engine: Engine::new(Policy::default(), SECRET),
            frame: Vec::new(),
            text: Vec::new(),
        };
        let mut outcome = Outcome::default();
        for round in 0..15 {
            for number in 0..8 {
                let at = round * REQUESTS_BETWEEN_GUESSES + number;
                flood
                    .send_forged_request(u32::try_from(at).unwrap(), &mut outcome)
                    .unwrap();
            }
            flood
                .send_guess(7, round, round * REQUESTS_BETWEEN_GUESSES + 8, &mut outcome)
                .unwrap();
        }
        assert_eq!(flood.engine.statistics().sip_messages, outcome.messages);
        assert_eq!(
            outcome.found,
            BTreeSet::from([IpAddr::V4(Ipv4Addr::from_bits(FIRST_ATTACKER_ADDRESS + 7))])
        );
        assert!(outcome.forged_blocked.is_empty());
    }
}
