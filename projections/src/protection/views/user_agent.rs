//! Finds the User-Agent that belongs to a block.

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{AttackEvent, Event, Text};

/// The attacker's User-Agent, from the attack event in the same entry as a block. The block does
/// not repeat it, so that it disappears when the attack's data is erased.
pub fn attacker_user_agent<'a>(envelope: &'a Envelope, blocked: &IpNet) -> Option<&'a Text> {
    let mut attacks = envelope
        .events
        .iter()
        .filter_map(|recorded| match &recorded.event {
            Event::Attack(AttackEvent::Observed(observed))
                if blocked.contains(&observed.source) =>
            {
                Some(observed)
            }
            Event::Attack(_) | Event::Denylist(_) | Event::Settings(_) | Event::Host(_) => None,
            Event::Membership(_)
            | Event::Chapter(_)
            | Event::Access(_)
            | Event::Account(_)
            | Event::Mail(_)
            | Event::Feed(_)
            | Event::License(_)
            | Event::Compute(_)
            | Event::Erased(_) => None,
        });
    attacks.next().map(|observed| &observed.user_agent)
}
