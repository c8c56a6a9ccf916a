//! Learns the telephone numbers of the followed systems from what each system itself sends.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::keyed::Key;
use crate::service::ids::{self, Id};
use crate::table::Table;

/// The maximum number of numbers of all systems; the one that was unused for longest is evicted.
const MAX_NUMBERS: usize = 65_536;
/// The maximum number of systems that are remembered as having taken a call.
const MAX_SYSTEMS: usize = 8_192;
/// A user with this many digits is a telephone number and not an extension. Numbers that agree in
/// this many final characters are the same, however a carrier writes their prefix.
const NUMBER_DIGITS: usize = 7;

pub(super) struct Numbers {
    by_system: Table<(IpAddr, Id), ()>,
    /// The systems that have taken a call without credentials.
    called: BTreeSet<IpAddr>,
}

impl Numbers {
    pub(super) fn new(key: Key) -> Self {
        Self {
            by_system: Table::new(MAX_NUMBERS, key),
            called: BTreeSet::new(),
        }
    }

    /// Notes that the system has taken a call to this user from a caller without credentials.
    pub(super) fn called(&mut self, system: IpAddr, user: &[u8]) {
        self.by_system.entry((system, last_digits_id(user)));
        if self.called.len() < MAX_SYSTEMS {
            self.called.insert(system);
        }
    }

    /// Notes that the system has shown this user to a carrier as its own number.
    pub(super) fn record_caller_id(&mut self, system: IpAddr, user: &[u8]) {
        if is_number(user) {
            self.by_system.entry((system, last_digits_id(user)));
        }
    }

    pub(super) fn has(&self, system: IpAddr, user: &[u8]) -> bool {
        self.by_system
            .get(&(system, last_digits_id(user)))
            .is_some()
    }

    /// Whether the system takes calls to other numbers, and is not known to have this one.
    pub(super) fn is_unknown_number(&self, system: IpAddr, user: &[u8]) -> bool {
        self.called.contains(&system) && !self.has(system, user)
    }
}

pub(super) fn is_number(user: &[u8]) -> bool {
    user.iter().filter(|byte| byte.is_ascii_digit()).count() >= NUMBER_DIGITS
}

fn last_digits_id(user: &[u8]) -> Id {
    let number = user.split(|byte| *byte == b';').next().unwrap_or_default();
    ids::of(&[number
        .get(number.len().saturating_sub(NUMBER_DIGITS)..)
        .unwrap_or_default()])
}
