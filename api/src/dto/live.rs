//! Messages of the live stream, from events of the log.

use std::net::IpAddr;

use api_types::Time;
use api_types::cluster::{Allowed, Delisted, EndCause, Released, SettingsChanged};
use api_types::protection::{Attack, Block};
use log_format::envelope::Envelope;
use log_format::event::{
    AddressAllowed, AddressDelisted, AddressReleased, AttackEvent, Country, DenylistEvent, Event,
    ReleaseCause,
};
use log_format::ids::{LogIndex, Position};
use projections::inventory::Endpoints;
use projections::protection::{AttackContext, AttackRow};
use serde::Serialize;

use super::attack::attack;
use super::block::{BlockContext, BlockData, Entry, actor_name, add_country, address_text, block};

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Message {
    Attack(Attack),
    Block(Block),
    Release(Released),
    Denied(Block),
    Allowed(Allowed),
    Delisted(Delisted),
    Settings(SettingsChanged),
}

impl Message {
    /// Adds the country of a block.
    pub(crate) fn locate(&mut self, country_of: impl FnOnce(IpAddr) -> Option<Country>) {
        match self {
            Self::Block(block) | Self::Denied(block) => add_country(block, country_of),
            Self::Attack(_)
            | Self::Release(_)
            | Self::Allowed(_)
            | Self::Delisted(_)
            | Self::Settings(_) => {}
        }
    }
}

/// The messages of one entry, each with the position of its event.
pub(crate) fn messages<'a>(
    index: LogIndex,
    envelope: &'a Envelope,
    block_context: BlockContext<'a>,
    endpoints: &'a Endpoints,
    attack_context: &'a AttackContext,
) -> impl Iterator<Item = (Position, Message)> + 'a {
    (0..)
        .zip(&envelope.events)
        .filter_map(move |(ordinal, recorded)| {
            let entry = Entry { index, envelope };
            let position = Position { index, ordinal };
            let host = envelope.origin.host;
            let message = match &recorded.event {
                Event::Attack(AttackEvent::Observed(event)) => {
                    let row = AttackRow::new(
                        position,
                        envelope.accepted_at,
                        recorded.observed_at,
                        host,
                        event,
                    );
                    Some(Message::Attack(attack(
                        &row,
                        block_context.view,
                        endpoints,
                        attack_context,
                    )))
                }
                // Failed authentications are too many to stream, and the `hosts` messages show
                // hosts.
                Event::Attack(
                    AttackEvent::AuthFailuresCounted(_)
                    | AttackEvent::Noted(_)
                    | AttackEvent::KnownSourcesSeen(_)
                    | AttackEvent::PhonesSpared(_),
                )
                | Event::Host(_) => None,
                Event::Membership(_)
                | Event::Chapter(_)
                | Event::Access(_)
                | Event::Account(_)
                | Event::Mail(_)
                | Event::Feed(_)
                | Event::License(_)
                | Event::Compute(_)
                | Event::Erased(_) => None,
                Event::Denylist(event) => Some(denylist_message(event, entry, block_context)),
                Event::Settings(event) => Some(Message::Settings(SettingsChanged {
                    by: actor_name(event.by()),
                    log_index: index.get(),
                })),
            };
            message.map(|message| (position, message))
        })
}

fn denylist_message(event: &DenylistEvent, entry: Entry<'_>, context: BlockContext<'_>) -> Message {
    match event {
        DenylistEvent::AddressBlocked(event) => {
            Message::Block(block(BlockData::from_blocked_event(event, entry), context))
        }
        DenylistEvent::AddressReleased(event) => Message::Release(to_released(event, entry.index)),
        DenylistEvent::AddressDenied(event) => {
            Message::Denied(block(BlockData::from_denied_event(event, entry), context))
        }
        DenylistEvent::AddressAllowed(event) => Message::Allowed(to_allowed(event, entry.index)),
        DenylistEvent::AddressDelisted(event) => Message::Delisted(to_delisted(event, entry.index)),
    }
}

fn to_released(AddressReleased { source, cause }: &AddressReleased, index: LogIndex) -> Released {
    let (cause, by) = cause_and_actor(cause);
    Released {
        address: source.to_string(),
        cause,
        by,
        log_index: index.get(),
    }
}

fn to_delisted(
    AddressDelisted {
        list,
        network,
        cause,
    }: &AddressDelisted,
    index: LogIndex,
) -> Delisted {
    let (cause, by) = cause_and_actor(cause);
    Delisted {
        list: list.name().to_owned(),
        network: address_text(*network),
        cause,
        by,
        log_index: index.get(),
    }
}

fn cause_and_actor(cause: &ReleaseCause) -> (EndCause, Option<String>) {
    match cause {
        ReleaseCause::Expired => (EndCause::Expired, None),
        ReleaseCause::Manual { by } => (EndCause::Manual, Some(actor_name(by))),
    }
}

fn to_allowed(
    AddressAllowed {
        network,
        until,
        by,
        note,
    }: &AddressAllowed,
    index: LogIndex,
) -> Allowed {
    Allowed {
        network: address_text(*network),
        until: until.map(Time::from),
        by: actor_name(by),
        note: super::shown(note),
        log_index: index.get(),
    }
}
