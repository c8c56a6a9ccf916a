//! Ends one call that its server may no longer make.

use std::time::Duration;

use engine_protocol::{EndingRequest, HookedCall, TollOrders};
use log_format::time::Timestamp;
use sensors::signalling::{Dialog, Hop};

/// The pause after each of the first tries, and after later ones.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(30)];
const QUICK_TRIES: u32 = 5;
/// This many requests over UDP are tried first. Then the hook is used, since the system itself can
/// answer a challenge.
const TRIES_WITHOUT_HOOK: u32 = 2;

pub(super) struct Ending {
    pub(super) hop: Hop,
    pub(super) hooked: HookedCall,
    /// The dialog data from the INVITE, and later from its answer.
    pub(super) dialog: Dialog,
    pub(super) tries: u32,
    pub(super) due: Timestamp,
}

impl Ending {
    /// Orders the next attempt to end the call, if it is due.
    pub(super) fn try_if_due(&mut self, orders: &mut TollOrders, now: Timestamp) {
        if now < self.due || orders.for_carriers.len().max(orders.for_hook.len()) >= TollOrders::MAX
        {
            return;
        }
        orders
            .for_carriers
            .extend(self.request(&self.dialog.for_peer));
        if self.dialog.for_peer.is_empty() || self.tries >= TRIES_WITHOUT_HOOK {
            orders.for_hook.push(self.hooked.clone());
        }
        self.tries += 1;
        self.due = now.after(if self.tries < QUICK_TRIES {
            RETRY_PAUSES[0]
        } else {
            RETRY_PAUSES[1]
        });
    }

    /// Ends the call at the server too, once the carrier has confirmed the end, so that the caller
    /// is released.
    pub(super) fn end_at_server(&self, orders: &mut TollOrders) {
        if self.tries != 0 {
            orders
                .for_server
                .extend(self.request(&self.dialog.for_system));
        }
    }

    /// Whether the quick tries have failed to end the call.
    pub(super) const fn has_failed(&self) -> bool {
        self.tries >= QUICK_TRIES
    }

    fn request(&self, text: &str) -> Option<EndingRequest> {
        (!text.is_empty()).then(|| EndingRequest {
            own: self.hop.system,
            peer: self.hop.peer,
            text: text.to_owned(),
        })
    }
}
