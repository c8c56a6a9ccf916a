//! Learns the telephone numbers of the followed systems from what each system itself sends.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::keyed::Key;
use crate::service::ids::{self, Id};
use crate::table::Table;

/// The most numbers of all systems; the one that was unused for longest is evicted.
const MAX_NUMBERS: usize = 65_536;
/// The most systems of which it is remembered that they have taken a call.
const MAX_SYSTEMS: usize = 8_192;
/// A user with so many digits is a telephone number, and no extension. Numbers that end in the
/// same so many characters are one, however a carrier writes their prefix.
const NUMBER_DIGITS: usize = 7;

pub(super) struct Numbers {
    own: Table<(IpAddr, Id), ()>,
    /// The systems that have taken a call without credentials.
    called: BTreeSet<IpAddr>,
}

impl Numbers {
    pub(super) fn new(key: Key) -> Self {
        Self { own: Table::new(MAX_NUMBERS, key), called: BTreeSet::new() }
    }

    /// The system has taken a call to this user from a caller without credentials.
    pub(super) fn called(&mut self, system: IpAddr, user: &[u8]) {
        self.own.entry((system, ending(user)));
        if self.called.len() < MAX_SYSTEMS {
            self.called.insert(system);
        }
    }

    /// The system has shown this user to a carrier as its own.
    pub(super) fn shown(&mut self, system: IpAddr, user: &[u8]) {
        if is_number(user) {
            self.own.entry((system, ending(user)));
        }
    }

    pub(super) fn has(&self, system: IpAddr, user: &[u8]) -> bool {
        self.own.get(&(system, ending(user))).is_some()
    }

    /// Whether the system takes calls to other numbers, and is not known to have this one.
    pub(super) fn is_other(&self, system: IpAddr, user: &[u8]) -> bool {
        self.called.contains(&system) && !self.has(system, user)
    }
}

pub(super) fn is_number(user: &[u8]) -> bool {
    NUMBER_DIGITS <= user.iter().filter(|byte| byte.is_ascii_digit()).count()
}

fn ending(user: &[u8]) -> Id {
    let number = user.split(|byte| *byte == b';').next().unwrap_or_default();
    ids::of(&[number.get(number.len().saturating_sub(NUMBER_DIGITS)..).unwrap_or_default()])
}
