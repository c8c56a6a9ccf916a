//! The ration of an account that works from an address, and is refused at another port of it.
//!
//! A system that allows one contact refuses the right password while the old contact stands, as
//! after the reload of a browser phone. Other systems refuse a wrong password in the same way. A
//! guesser in the office cannot end his colleague's connection, though.

use std::time::Duration;

use log_format::time::Timestamp;

use super::meter::seconds;
use super::strikes::RETRY_GAP;

/// Seconds after the end of its connection within which a phone comes back.
const COMES_BACK: u32 = 60;
/// The shortest time between its tries then: a second, less a little for network jitter.
const EAGER_GAP: Duration = Duration::from_millis(900);
/// Seconds for which its old contact may stand: the usual expiry of browser phones.
const CONTACT_STANDS: u32 = 600;
/// Refusals that are spared after the ends of all listed connections of an account together. A
/// phone that connects again and again must not renew a guesser's ration each time.
pub(super) const AFTER_ENDS: u32 = 300;

/// The refusals of a phone's account at other ports.
#[derive(Default)]
pub(super) struct Returns {
    last: Timestamp,
    /// Those that were spared because the phone's connection had ended.
    pub(super) after_end: u32,
    /// The last one counted, so the next does not.
    has_counted: bool,
}

impl Returns {
    /// Notes a refusal, and returns whether it is spared. `ended_at` is when the phone's connection
    /// ended, in seconds. Without that end, every second refusal is spared.
    pub(super) fn spares(&mut self, ended_at: Option<u32>, now: Timestamp) -> bool {
        let gap = now.since(std::mem::replace(&mut self.last, now));
        let longest = if self.after_end == 0 { COMES_BACK } else { CONTACT_STANDS };
        let has_left = ended_at.is_some_and(|ended_at| seconds(now).saturating_sub(ended_at) < longest);
        if has_left && EAGER_GAP <= gap {
            self.after_end += 1;
            return true;
        }
        if gap < RETRY_GAP {
            return false;
        }
        self.has_counted = !self.has_counted;
        !self.has_counted
    }
}
