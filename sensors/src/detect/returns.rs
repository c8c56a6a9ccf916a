//! The allowance of refusals for an account that works from an address, and is refused at another
//! port of that address.
//!
//! A system that allows one contact refuses the right password while the old contact is still
//! registered, as after the reload of a browser phone. Other systems refuse a wrong password in the
//! same way. But a guesser in the office cannot end a colleague's connection, which tells the two
//! apart.

use std::time::Duration;

use log_format::time::Timestamp;

use super::auth_failures::RETRY_GAP;
use super::meter::whole_seconds;
use super::office::{SUCCESS_VALID_SECONDS, Socket};

/// Seconds after the end of its connection within which a phone comes back.
const RETURN_WINDOW_SECONDS: u32 = 60;
/// The shortest time between the tries of a returning phone: a second, less a little for network
/// jitter.
const MIN_RETURN_GAP: Duration = Duration::from_millis(900);
/// Seconds for which the old contact may stay registered: the usual expiry of browser phones.
const CONTACT_EXPIRY: u32 = 600;
/// The number of refusals of an account that are exempt in a day, over all its connections: twice
/// the default budget of a port, and one every five seconds while the old contact is registered.
pub(super) const ALLOWANCE: u32 = 120;

/// The refusals of a phone's account at other ports.
#[derive(Default)]
pub(super) struct Returns {
    last: Timestamp,
    exempt_refusals: u32,
    /// The socket of the last exempt refusal, and how many in a row came from there.
    socket: Socket,
    refusals_from_socket: u32,
    /// A refusal came soon after the end of the phone's connection.
    has_come_back: bool,
    /// The last refusal counted as a failure, so the next one is exempt.
    has_counted: bool,
}

impl Returns {
    /// How much of the account's allowance these refusals have used.
    pub(super) fn used_allowance(&self, now: u32) -> u32 {
        if now.saturating_sub(whole_seconds(self.last)) < SUCCESS_VALID_SECONDS {
            self.exempt_refusals
        } else {
            0
        }
    }

    /// Notes a success of the account at a new socket. If that is the one that was refused, the
    /// password was right all along, and those refusals use none of the allowance.
    pub(super) fn record_success(&mut self, socket: Socket) {
        self.has_come_back = false;
        if socket == self.socket {
            self.exempt_refusals -= std::mem::take(&mut self.refusals_from_socket);
        }
    }

    /// Records a refusal, and returns whether it is exempt. `ended_at` is when the phone's
    /// connection ended, in seconds. If it has not ended, every second refusal is exempt.
    pub(super) fn spares(&mut self, socket: Socket, ended_at: Option<u32>, now: Timestamp) -> bool {
        self.exempt_refusals = self.used_allowance(whole_seconds(now));
        self.refusals_from_socket = self.refusals_from_socket.min(self.exempt_refusals);
        let gap = now.since(std::mem::replace(&mut self.last, now));
        let window_seconds = if self.has_come_back {
            CONTACT_EXPIRY
        } else {
            RETURN_WINDOW_SECONDS
        };
        let has_left = ended_at
            .is_some_and(|ended_at| whole_seconds(now).saturating_sub(ended_at) < window_seconds);
        if has_left && gap >= MIN_RETURN_GAP {
            self.has_come_back = true;
        } else if gap < RETRY_GAP {
            return false;
        } else {
            self.has_counted = !self.has_counted;
            if self.has_counted {
                return false;
            }
        }
        self.exempt_refusals += 1;
        self.refusals_from_socket = if socket == self.socket {
            self.refusals_from_socket + 1
        } else {
            1
        };
        self.socket = socket;
        true
    }
}
