//! An ordinary week of 20 offices at one system, in which nothing may fail.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use log_format::outcomes::Outcome::Works;
use log_format::outcomes::Outcomes;

use super::host::{CARRIER, Caller, Device, Host, office};
use crate::wire::PBX;

/// The seconds between two reports. No outcome may fail in any, so none does for this long.
const STEP: u64 = 10;
const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;
/// How often the system checks its phones and its carrier, as Asterisk does.
const CHECK_EVERY: u64 = 60;
/// Answered checks are most of all messages and repeat what is known, so only some are played.
const ANSWERED_EVERY: u64 = 60 * CHECK_EVERY;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Desk,
    /// Present during working hours, and shut without unregistering.
    Laptop,
    /// Sleeps, and wakes at another address.
    App,
}

struct Member {
    kind: Kind,
    device: Device,
    office: SocketAddrV4,
    is_on: bool,
    /// A laptop's hours of this day.
    hours: std::ops::Range<u64>,
    refresh_at: u64,
    registered_until: u64,
}

struct Week {
    host: Host,
    members: Vec<Member>,
    random: u64,
    /// Seconds since Monday began.
    now: u64,
}

impl Week {
    /// A quarter of the offices have no desk phones.
    fn new(seed: u64) -> Self {
        let mut members = Vec::new();
        for number in 1..=20 {
            let desks = if number % 4 == 0 {
                0
            } else {
                1 + usize::from(number % 3)
            };
            let kinds = [
                vec![Kind::Desk; desks],
                vec![Kind::Laptop; 3],
                vec![Kind::App],
            ]
            .concat();
            members.extend(
                kinds
                    .into_iter()
                    .zip(office::<7>(number))
                    .map(|(kind, device)| Member {
                        kind,
                        device: Device {
                            agent: ["Desk 1", "Softphone 3", "App 2"][kind as usize],
                            ..device
                        },
                        office: device.at,
                        is_on: kind == Kind::Desk,
                        hours: 0..0,
                        refresh_at: 0,
                        registered_until: 0,
                    }),
            );
        }
        Self {
            host: Host::new(),
            members,
            random: seed,
            now: 0,
        }
    }

    fn random_below(&mut self, bound: u64) -> u64 {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % bound
    }

    fn happens_every(&mut self, seconds: u64) -> bool {
        self.random_below(seconds / STEP) == 0
    }

    fn random_outside_address(&mut self, network: u32) -> SocketAddrV4 {
        SocketAddrV4::new(
            Ipv4Addr::from(network + self.random_below(250) as u32),
            20_000 + self.random_below(9_000) as u16,
        )
    }

    fn step_member(&mut self, index: usize) {
        let kind = self.members[index].kind;
        let was_on = self.members[index].is_on;
        let time = self.now % DAY;
        if kind == Kind::Laptop && time == 0 {
            let works = self.now < 5 * DAY && self.random_below(10) != 0;
            let hours =
                7 * HOUR + self.random_below(2 * HOUR)..16 * HOUR + self.random_below(2 * HOUR);
            self.members[index].hours = if works { hours } else { 0..0 };
        }
        let is_on = match kind {
            Kind::Desk => true,
            Kind::Laptop => self.members[index].hours.contains(&time),
            Kind::App => was_on != self.happens_every(2 * HOUR),
        };
        if is_on && !was_on {
            let mobile = self.random_outside_address(0x6440_0000);
            let is_away = kind == Kind::App && self.random_below(3) != 0;
            let member = &mut self.members[index];
            member.device.at = if is_away {
                mobile
            } else {
                SocketAddrV4::new(*member.office.ip(), mobile.port())
            };
            member.refresh_at = self.now;
        }
        let member = &mut self.members[index];
        member.is_on = is_on;
        if is_on && member.refresh_at <= self.now {
            let seconds = if kind == Kind::Desk { 3_600 } else { 900 };
            member.refresh_at = self.now + seconds * 9 / 10;
            member.registered_until = self.now + seconds;
            let plain = self.host.send_register(member.device, seconds as u32, &[]);
            self.host.answer(&plain, 401, &[]);
            self.host.register_phones(&[member.device], seconds as u32);
        }
        let phase = self.now + STEP * index as u64;
        if is_on && (!was_on || phase.is_multiple_of(ANSWERED_EVERY)) {
            self.host.check_phones(&[member.device]);
        } else if !is_on && phase % CHECK_EVERY <= STEP && self.now < member.registered_until {
            self.host
                .send_from_system(member.device.at, "OPTIONS", member.device.user.into(), &[]);
        }
    }

    fn any_member(&mut self) -> (Device, bool) {
        let index = self.random_below(self.members.len() as u64) as usize;
        (self.members[index].device, self.members[index].is_on)
    }

    /// Asterisk answers 503 for a phone that it cannot reach.
    fn call_member(&mut self, caller: Caller) {
        let (callee, is_on) = self.any_member();
        if !is_on {
            return drop(self.host.dial(caller, callee.user.into(), 503));
        }
        let status = [200, 200, 486, 487][self.random_below(4) as usize];
        let leg = self.host.send_from_system(
            callee.at,
            "INVITE",
            callee.user.into(),
            &[("Session-Expires", "90")],
        );
        let call = self.host.dial(
            caller,
            callee.user.into(),
            if status == 486 { 100 } else { 180 },
        );
        self.host.answer(&leg, status, &[("Session-Expires", "90")]);
        self.host
            .answer(&call, status, &[("Session-Expires", "90")]);
    }

    /// Numbers are wrong, busy or barred, and the carrier is congested now and then.
    fn call_out(&mut self, caller: Device) {
        let number = self.random_below(100_000) as u32;
        let status = match self.random_below(100) {
            0 => 403,
            1 => 503,
            2..10 => 404,
            10..13 => 484,
            13..25 => 486,
            25..40 => 487,
            _ => 200,
        };
        let plain = self.host.send_from_system(CARRIER, "INVITE", number, &[]);
        self.host.answer(&plain, 407, &[]);
        self.host.dial_out(number, status);
        self.host.dial((caller.at, caller.user), number, status);
    }

    fn maybe_place_call(&mut self) {
        let is_busy = self.now < 5 * DAY && (8 * HOUR..17 * HOUR).contains(&(self.now % DAY));
        if !self.happens_every(if is_busy { 30 } else { 1_200 }) {
            return;
        }
        let outsider = self.random_below(9_000) as u16;
        let (caller, is_on) = self.any_member();
        match self.random_below(3) {
            0 => self.call_member((CARRIER, outsider)),
            1 if is_on => self.call_member((caller.at, caller.user)),
            _ if is_on => self.call_out(caller),
            _ => {}
        }
    }

    fn play_unknown_sources(&mut self) {
        if self.happens_every(HOUR) {
            let scanner = self.random_outside_address(0xc612_0000);
            for number in 0..20 {
                let known = self.any_member().0;
                let status = [401, 403, 503][self.random_below(3) as usize];
                self.host.refuse_registrations(
                    &[Device {
                        at: scanner,
                        ..known
                    }],
                    status,
                );
                self.host.dial((scanner, known.user), number, status);
                self.host.send_request((scanner, PBX), "OPTIONS", &[]);
            }
        }
        if self.now.is_multiple_of(3 * HOUR) {
            let crawler = self.random_outside_address(0xc613_0000);
            self.host.visit(crawler);
        }
    }

    fn step(&mut self) {
        for index in 0..self.members.len() {
            self.step_member(index);
        }
        if self.now.is_multiple_of(540) {
            self.host.register_trunk(&[401, 200]);
        }
        if self.now.is_multiple_of(ANSWERED_EVERY) {
            let check = self.host.send_request((PBX, CARRIER), "OPTIONS", &[]);
            self.host.answer(&check, 200, &[]);
        }
        self.maybe_place_call();
        self.play_unknown_sources();
    }
}

#[test]
fn nothing_fails_in_an_ordinary_week_of_twenty_offices() {
    let mut week = Week::new(66);
    let mut last = Outcomes::default();
    while week.now < 7 * DAY {
        week.step();
        let summary = week.host.summary();
        last = summary.outcomes;
        let failures = [
            last.responses.failure().is_some(),
            last.registrations.failure().is_some(),
            last.calls.failure().is_some(),
            last.carriers.failure().is_some(),
            last.trunks.failure().is_some(),
            last.offices.failure().is_some(),
        ];
        assert_eq!(failures, [false; 6], "after {} s: {last:?}", week.now);
        assert!(
            summary.phones.is_some(),
            "after {} s the phones are unknown",
            week.now
        );
        week.host.wire.wait(Duration::from_secs(STEP));
        week.now += STEP;
    }
    println!(
        "{} phones, {} messages",
        week.members.len(),
        week.host.messages
    );
    let all_work = Outcomes {
        responses: Works,
        registrations: Works,
        calls: Works,
        carriers: Works,
        trunks: Works,
        offices: Works,
    };
    assert_eq!(last, all_work);
}
