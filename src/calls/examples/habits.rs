//! Measures what the judgement of toll fraud costs for a thousand telephone systems:
//! `cargo run --release -p calls --example habits`.
//!
//! Each system begins a call every five minutes. It lasts two, and every third one is foreign.

#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "it measures time, and prints it"
)]

use std::time::{Duration, Instant};

use calls::{Ledger, TollFraudDetector, TollPolicy};
use log_format::time::Timestamp;
use sensors::signalling::{Hop, Signal, Transport};

const SYSTEMS: u64 = 1_000;
/// For this long, time passes in steps of a minute, so that each system has the calls of a working
/// day.
const WARMING_SECONDS: u64 = 8 * 3_600;
const MEASURED_SECONDS: u64 = 900;
const START: Timestamp = Timestamp::from_seconds(1_800_000_000);

#[derive(Default)]
struct System {
    ledger: Ledger,
    toll_fraud: TollFraudDetector,
    policy: TollPolicy,
}

impl System {
    /// A request of the system, and its carrier's 200.
    fn exchange(&mut self, method: &str, number: &str, now: Timestamp) {
        let request = format!("{method} sip:{number}@b SIP/2.0");
        for (start, is_sent) in [(request.as_str(), true), ("SIP/2.0 200 OK", false)] {
            let text = format!(
                "{start}\r\nFrom: <sip:+49305550100@a>;tag=1\r\nTo: <sip:{number}@b>\r\nCall-ID: {number}\r\nCSeq: 1 {method}\r\n\r\n"
            );
            let system = ([10, 0, 0, 1], 5060).into();
            let peer = ([10, 0, 0, 2], 5060).into();
            let hop = Hop {
                at: now,
                system,
                peer,
                is_sent,
                transport: Transport::Udp,
            };
            if let Some(signal) = Signal::read(text.as_bytes(), hop) {
                self.ledger.take(signal);
            }
        }
    }

    fn simulate_calls(&mut self, second: u64, now: Timestamp) {
        let call_number = second / 300;
        let number = format!(
            "{}{call_number:04}",
            if call_number.is_multiple_of(3) {
                "0090532555"
            } else {
                "040555"
            }
        );
        match second % 300 {
            0 => self.exchange("INVITE", &number, now),
            120 => self.exchange("BYE", &number, now),
            _ => {}
        }
    }

    /// Judges the calls as a host does: with a copy of the policy from the log's state.
    fn judge(&mut self, now: Timestamp) {
        let policy = TollPolicy {
            is_judged: true,
            may_stop: true,
            ..self.policy.clone()
        };
        let actions = self.toll_fraud.step(&mut self.ledger, &policy, now);
        if let Some(baseline) = actions.baseline {
            self.policy.baseline = baseline;
        }
        if let Some(dialling) = actions.dialling {
            self.policy.dialling = dialling;
        }
    }
}

fn main() {
    let mut systems = Vec::from_iter((0..SYSTEMS).map(|_| System::default()));
    let mut spent = Duration::ZERO;
    for second in 0..WARMING_SECONDS + MEASURED_SECONDS {
        let now = START.after(Duration::from_secs(second));
        for (phase_offset, system) in (0..).zip(&mut systems) {
            system.simulate_calls(second + phase_offset, now);
        }
        if second < WARMING_SECONDS && !second.is_multiple_of(60) {
            continue;
        }
        let began = Instant::now();
        for system in systems.iter_mut() {
            system.judge(now);
        }
        if second >= WARMING_SECONDS {
            spent += began.elapsed();
        }
        for system in systems.iter_mut() {
            system.ledger.pending_records(now);
        }
    }
    println!(
        "{SYSTEMS} systems take {:.2} % of a core",
        100.0 * spent.as_secs_f64() / MEASURED_SECONDS as f64
    );
}
