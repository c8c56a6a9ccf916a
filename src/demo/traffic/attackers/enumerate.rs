//! Looks for accounts by the difference in the answers, as svwar does with REGISTER.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use sip::Message;

use super::super::stop::Stop;
use super::super::wire;
use super::exchange::Exchange;
use super::layout::{self, Ends};
use super::{AttackError, AttackOptions, AttackStats, Ended};

/// Requests whose account is remembered until the answer comes; the oldest are forgotten first.
const OPEN_REQUESTS: usize = 8_192;

/// How long to wait for the first answer before checking whether the attack is over.
const REFERENCE_WAIT: Duration = Duration::from_millis(50);

/// What to do when the server answers an account that cannot exist as it answers any other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Persistence {
    /// Stop after that one request.
    Stop,
    /// Go on, as `svwar --force`.
    Force,
}

/// What to enumerate.
#[derive(Debug, Clone)]
pub struct EnumerateOptions {
    pub attack: AttackOptions,
    /// The registrar.
    pub target: SocketAddr,
    /// The first number tried; the others follow.
    pub first: u32,
    /// What to do when the server's responses do not reveal which accounts exist.
    pub persistence: Persistence,
}

/// Tries numbers until the attack is over.
///
/// # Errors
/// When the source cannot be used or the socket breaks.
pub fn run(options: &EnumerateOptions, stop: &Stop) -> Result<AttackStats, AttackError> {
    let mut exchange = Exchange::start(&options.attack, stop)?;
    let ends = Ends {
        source: exchange.source,
        target: options.target,
    };
    let mut search = Search::default();
    let unknown_account = exchange.prng.next_u32().to_string();
    let ended = search.run(&mut exchange, ends, options, unknown_account)?;
    exchange.finish(ended, |exchange, answer, _| {
        search.receive(exchange, answer)
    })
}

#[derive(Default)]
struct Search {
    /// The extension that each open branch asked for.
    asked: BTreeMap<String, String>,
    order: VecDeque<String>,
    /// The status with which the server answers for an account that cannot exist.
    unknown_account_status: Option<u16>,
}

impl Search {
    fn run(
        &mut self,
        exchange: &mut Exchange,
        ends: Ends,
        options: &EnumerateOptions,
        unknown_account: String,
    ) -> Result<Ended, AttackError> {
        self.send_register(exchange, ends, unknown_account);
        while self.unknown_account_status.is_none() {
            if let Some(ended) = exchange.end_reason() {
                return Ok(ended);
            }
            exchange.wait_for_answer(REFERENCE_WAIT, |exchange, answer, _| {
                self.receive(exchange, answer)
            })?;
        }
        if self.unknown_account_status == Some(401) && options.persistence == Persistence::Stop {
            return Ok(Ended::Hopeless);
        }
        let mut number = options.first;
        loop {
            if let Some(ended) = exchange.end_reason() {
                return Ok(ended);
            }
            self.send_register(exchange, ends, number.to_string());
            number = number.wrapping_add(1);
            exchange.listen(|exchange, answer, _| self.receive(exchange, answer))?;
        }
    }

    fn send_register(&mut self, exchange: &mut Exchange, ends: Ends, extension: String) {
        let attempt = layout::svwar(ends, &extension, &mut exchange.prng);
        self.asked.insert(attempt.branch.clone(), extension);
        self.order.push_back(attempt.branch.clone());
        if self.order.len() > OPEN_REQUESTS
            && let Some(oldest) = self.order.pop_front()
        {
            self.asked.remove(&oldest);
        }
        exchange.send(attempt, ends.target);
    }

    fn receive(&mut self, exchange: &mut Exchange, answer: &Message<'_>) {
        let branch = wire::text(answer.via().and_then(|via| via.branch));
        let (Some(status), Some(extension)) = (answer.status(), self.asked.remove(&branch)) else {
            return;
        };
        match self.unknown_account_status {
            None => self.unknown_account_status = Some(status),
            Some(unknown) if unknown != status => exchange.record_finding(extension),
            Some(_) => {}
        }
    }
}
