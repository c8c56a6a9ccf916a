//! The ration of an account that works from an address, and is refused at another port of it.
//!
//! A system that allows one contact refuses the right password while the old contact stands, as
//! after the reload of a browser phone. Other systems refuse a wrong password in the same way. A
//! guesser in the office cannot end his colleague's connection, though.

use std::time::Duration;

use log_format::time::Timestamp;

use super::meter::seconds;
use super::office::{LASTS, Socket};
use super::strikes::RETRY_GAP;

/// Seconds after the end of its connection within which a phone comes back.
const COMES_BACK: u32 = 60;
/// The shortest time between its tries then: a second, less a little for network jitter.
const EAGER_GAP: Duration = Duration::from_millis(900);
/// Seconds for which its old contact may stand: the usual expiry of browser phones.
const CONTACT_STANDS: u32 = 600;
/// Refusals of an account that are spared in a day, after the ends of all its connections together:
/// twice the default budget of a port, and one every five seconds while the old contact stands.
pub(super) const AFTER_ENDS: u32 = 120;

/// The refusals of a phone's account at other ports.
#[derive(Default)]
pub(super) struct Returns {
    last: Timestamp,
    /// Those that were spared because the phone's connection had ended.
    after_end: u32,
    /// The socket of the last of those, and how many in a row came from there.
    socket: Socket,
    from_socket: u32,
    /// The last one counted, so the next does not.
    has_counted: bool,
}

impl Returns {
    /// How much of the account's ration these have used.
    pub(super) fn used(&self, now: u32) -> u32 {
        if now.saturating_sub(seconds(self.last)) < LASTS { self.after_end } else { 0 }
    }

    /// Notes a success of the account. If it comes from the socket that was refused, the password
    /// was right all along, and those refusals use none of the ration.
    pub(super) fn succeed(&mut self, socket: Socket) {
        if socket == self.socket {
            self.after_end -= std::mem::take(&mut self.from_socket);
        }
    }

    /// Notes a refusal, and returns whether it is spared. `ended_at` is when the phone's connection
    /// ended, in seconds. Without that end, every second refusal is spared.
    pub(super) fn spares(&mut self, socket: Socket, ended_at: Option<u32>, now: Timestamp) -> bool {
        self.after_end = self.used(seconds(now));
        self.from_socket = self.from_socket.min(self.after_end);
        let gap = now.since(std::mem::replace(&mut self.last, now));
        let longest = if self.after_end == 0 { COMES_BACK } else { CONTACT_STANDS };
        let has_left = ended_at.is_some_and(|ended_at| seconds(now).saturating_sub(ended_at) < longest);
        if has_left && EAGER_GAP <= gap {
            self.after_end += 1;
            self.from_socket = if socket == self.socket { self.from_socket + 1 } else { 1 };
            self.socket = socket;
            return true;
        }
        if gap < RETRY_GAP {
            return false;
        }
        self.has_counted = !self.has_counted;
        !self.has_counted
    }
}
