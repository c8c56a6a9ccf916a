//! Whether a system responds to its own phones. The subject is an address, since a firewall in the
//! guest drops all phones of an office.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use log_format::outcomes::Outcome;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::wait::MIN_REQUEST_GAP;

/// The maximum number of addresses that wait for a response. Further ones are not followed.
const MAX_IGNORED: usize = 1_024;
/// This many unanswered requests are a failure, if they span the time in the next constant.
const MIN_UNANSWERED_REQUESTS: u8 = 3;
const MIN_UNANSWERED_SPAN: Duration = Duration::from_secs(3);
/// How soon a request must follow another to count with it. A phone repeats one for 32 seconds.
const REPEATED_WITHIN: Duration = Duration::from_secs(64);

/// An address whose phones have had no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Ignored {
    first: Timestamp,
    last: Timestamp,
    requests: u8,
    /// A request of this address went unanswered after the system responded to another address.
    is_singled_out: bool,
}

impl Ignored {
    fn fails(&self) -> bool {
        self.requests >= MIN_UNANSWERED_REQUESTS
            && self.last.since(self.first) >= MIN_UNANSWERED_SPAN
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Responses {
    ignored: BTreeMap<IpAddr, Ignored>,
    /// The last response to a phone.
    responded_at: Option<Timestamp>,
}

impl Responses {
    /// Notes a request of a phone at this address that has no response yet.
    pub(super) fn asked(&mut self, address: IpAddr, now: Timestamp) {
        if self.ignored.len() >= MAX_IGNORED && !self.ignored.contains_key(&address) {
            return;
        }
        let new = Ignored {
            first: now,
            last: now,
            requests: 1,
            is_singled_out: false,
        };
        let entry = self.ignored.entry(address).or_insert(new);
        if now.since(entry.last) >= MIN_REQUEST_GAP {
            entry.last = now;
            entry.requests = entry.requests.saturating_add(1);
            // A response in the same report may be the first after a total outage.
            entry.is_singled_out |= self.responded_at.is_some_and(|at| {
                entry.first.after(MIN_REQUEST_GAP) < at && at.after(MIN_REQUEST_GAP) <= now
            });
        }
    }

    /// Notes that the system has responded to this address. If the address was failing, a total
    /// outage is over.
    pub(super) fn responded(&mut self, address: IpAddr, has_phones: bool, now: Timestamp) {
        let entry = self.ignored.remove(&address);
        if entry.is_some_and(|entry| entry.fails() && !entry.is_singled_out) {
            self.ignored.retain(|_, other| other.is_singled_out);
        }
        if has_phones || entry.is_some() {
            self.responded_at = Some(now);
        }
    }

    /// Notes that the phones of this address have registered from another one.
    pub(super) fn forget_address(&mut self, address: IpAddr) {
        self.ignored.remove(&address);
    }

    /// Forgets requests that were not repeated, and a total outage after which others are served.
    pub(super) fn forget_stale_requests(&mut self, now: Timestamp) {
        self.ignored.retain(|_, entry| {
            let is_over = !entry.is_singled_out && Some(entry.last) < self.responded_at;
            now.since(entry.last) < REPEATED_WITHIN || (entry.fails() && !is_over)
        });
    }

    pub(super) fn failing_addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.ignored
            .iter()
            .filter(|(_, entry)| entry.fails())
            .map(|(address, _)| *address)
    }

    /// Handles a gap in the capture, in which a response may have been missed.
    pub(super) fn bridge_gap(&mut self) {
        self.ignored.retain(|_, entry| entry.fails());
    }

    pub(super) fn dismiss(&mut self, at: Timestamp) {
        self.ignored.retain(|_, entry| at < entry.last);
    }

    /// Takes over the failures of a former host, except at the addresses that were served here.
    pub(super) fn merge(&mut self, former: Self, is_served: impl Fn(IpAddr) -> bool) {
        self.responded_at = self.responded_at.or(former.responded_at);
        for (address, entry) in former
            .ignored
            .into_iter()
            .filter(|(address, _)| !is_served(*address))
        {
            if self.ignored.len() < MAX_IGNORED {
                self.ignored.insert(address, entry);
            }
        }
    }

    pub(super) fn outcome(&self) -> Outcome<()> {
        super::outcome_from(
            self.failing_addresses().next().map(drop),
            self.responded_at.is_some(),
        )
    }
}
