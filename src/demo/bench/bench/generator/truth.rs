//! The true role of each source, independent of any sensor.
//!
//! A bad registration is a REGISTER that is refused with 403 or 404, or with 401 although its
//! credentials were not stale. For scanners each OPTIONS counts instead.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::net::Ipv4Addr;

use super::message::user_agent;
use super::{DueMessage, FIRST_NINE_GUESS_ATTACKER, Generator};

/// The positions of a request and of its answer in the traffic.
type Places = (u64, u64);

/// The role of a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    /// Guesses passwords, as svcrack does.
    Brute,
    /// Looks for extensions, as svwar does. Most do not exist.
    Enumeration,
    /// Scans with OPTIONS.
    Options,
    /// Guesses every seven seconds: at most nine times a minute.
    Slow,
    /// Guesses nine times and stops.
    Nine,
    /// An honest phone with a wrong password, which it tries every 30 seconds.
    WrongPassword,
}

impl Kind {
    /// The role's name in the table.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Brute => "brute",
            Self::Enumeration => "enum",
            Self::Options => "options",
            Self::Slow => "slow",
            Self::Nine => "nine",
            Self::WrongPassword => "benignbad",
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Source {
    pub(crate) kind: Kind,
    /// The source's user agent.
    pub(crate) agent: &'static str,
    /// The total number of bad registrations.
    pub(crate) bad_registrations: u64,
    /// The position of the source's first record, from 0.
    pub(crate) first: u64,
    /// The positions of the request and the response of the bad registration that makes the source
    /// an attacker.
    pub(crate) crossing: Option<Places>,
    /// Times of bad registrations within the window.
    window: VecDeque<u64>,
}

impl Source {
    pub(super) fn new(due: &DueMessage, first: u64) -> Self {
        let kind = match (due.step.is_attack(), due.id % 10) {
            (false, _) => Kind::WrongPassword,
            (true, _) if due.id >= FIRST_NINE_GUESS_ATTACKER => Kind::Nine,
            (true, 0..=3) => Kind::Brute,
            (true, 4..=6) => Kind::Enumeration,
            (true, 7 | 8) => Kind::Options,
            (true, _) => Kind::Slow,
        };
        Self {
            kind,
            agent: user_agent(due),
            bad_registrations: 0,
            first,
            crossing: None,
            window: VecDeque::new(),
        }
    }

    /// Counts a bad registration.
    pub(super) fn count_bad_registration(
        &mut self,
        positions: Places,
        now: u64,
        threshold: usize,
        window: u64,
    ) {
        self.bad_registrations += 1;
        self.window.push_back(now);
        while self
            .window
            .front()
            .is_some_and(|oldest| window <= now - oldest)
        {
            self.window.pop_front();
        }
        if self.crossing.is_none() && threshold <= self.window.len() {
            self.crossing = Some(positions);
        }
        if 4 * threshold < self.window.len() {
            self.window.pop_front();
        }
    }
}

impl Generator {
    /// Writes the sources' true roles as a tab-separated table, in order of address. Positions
    /// count from 0, and times are microseconds.
    pub(crate) fn write_truth(&self, out: &mut impl Write) -> io::Result<()> {
        let columns = "ip\tkind\tua\tbad_total\tfirst_idx\tfirst_us\tcross_req_idx\tcross_req_us\tcross_rsp_idx\tcross_rsp_us";
        writeln!(out, "{columns}")?;
        for (address, source) in self.truth() {
            let Source {
                kind,
                agent,
                bad_registrations: bad,
                first,
                crossing,
                ..
            } = source;
            let address = Ipv4Addr::from_bits(*address);
            let kind = kind.name();
            let at = self.micros_at(*first);
            write!(out, "{address}\t{kind}\t{agent}\t{bad}\t{first}\t{at}\t")?;
            match crossing {
                Some((request_position, response_position)) => {
                    let times = (
                        self.micros_at(*request_position),
                        self.micros_at(*response_position),
                    );
                    writeln!(
                        out,
                        "{request_position}\t{}\t{response_position}\t{}",
                        times.0, times.1
                    )?;
                }
                None => writeln!(out, "-\t-\t-\t-")?,
            }
        }
        Ok(())
    }
}
