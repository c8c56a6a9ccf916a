//! Messages of the live stream, from events of the log.

use std::net::IpAddr;

use api_types::protection::{Attack, Block};
use log_format::envelope::Envelope;
use log_format::event::{
    AddressAllowed, AddressDelisted, AddressReleased, AttackEvent, Country, DenylistEvent, Event,
    ReleaseCause,
};
use log_format::ids::{LogIndex, Position};
use projections::decide::Endpoints;
use projections::read::AttackRow;
use projections::read::Circumstances;
use serde::Serialize;

use super::attack::attack;
use super::block::{Entry, Facts, Surroundings, actor_name, address_text, block, locate};

/// One message.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Message {
    Attack(Attack),
    Block(Block),
    Release(Release),
    Denied(Block),
    Allowed(Allowed),
    Delisted(Delisted),
    Settings(Settings),
}

impl Message {
    /// Adds the country of a block.
    pub(crate) fn locate(&mut self, country_of: impl FnOnce(IpAddr) -> Option<Country>) {
        match self {
            Self::Block(block) | Self::Denied(block) => locate(block, country_of),
            Self::Attack(_) | Self::Release(_) | Self::Allowed(_) | Self::Delisted(_) | Self::Settings(_) => {
            }
        }
    }
}

/// An address is no longer blocked.
#[derive(Debug, Serialize)]
pub(crate) struct Release {
    address: IpAddr,
    cause: &'static str,
    by: Option<String>,
    log_index: u64,
}

/// An address or network was added to the allowlist.
#[derive(Debug, Serialize)]
pub(crate) struct Allowed {
    network: String,
    until: Option<String>,
    by: String,
    note: String,
    log_index: u64,
}

/// An address or network was removed from a list.
#[derive(Debug, Serialize)]
pub(crate) struct Delisted {
    list: &'static str,
    network: String,
    cause: &'static str,
    by: Option<String>,
    log_index: u64,
}

/// The settings were changed.
#[derive(Debug, Serialize)]
pub(crate) struct Settings {
    by: String,
    log_index: u64,
}

/// The messages of one entry, each with the position of its event.
pub(crate) fn messages<'a>(
    index: LogIndex,
    envelope: &'a Envelope,
    (around, endpoints): (Surroundings<'a>, &'a Endpoints),
    then: &'a Circumstances,
) -> impl Iterator<Item = (Position, Message)> + 'a {
    (0..).zip(&envelope.events).filter_map(move |(ordinal, recorded)| {
        let entry = Entry { index, envelope };
        let (position, host) = (Position { index, ordinal }, envelope.origin.host);
        let times = (envelope.accepted_at, recorded.observed_at);
        let message = match &recorded.event {
            Event::Attack(AttackEvent::Observed(event)) => {
                let row = AttackRow::new(position, times, host, event);
                Some(Message::Attack(attack(&row, around.view, endpoints, then)))
            }
            // Strikes are too many, and the `hosts` messages show hosts.
            Event::Attack(
                AttackEvent::StrikesCounted(_) | AttackEvent::Noted(_) | AttackEvent::StandingSeen(_),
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
            Event::Denylist(event) => Some(listed(event, entry, around)),
            Event::Settings(event) => {
                Some(Message::Settings(Settings { by: actor_name(event.by()), log_index: index.get() }))
            }
        };
        message.map(|message| (position, message))
    })
}

fn listed(event: &DenylistEvent, entry: Entry<'_>, around: Surroundings<'_>) -> Message {
    match event {
        DenylistEvent::AddressBlocked(event) => {
            Message::Block(block(Facts::of_blocked(event, entry), around))
        }
        DenylistEvent::AddressReleased(event) => Message::Release(release(event, entry.index)),
        DenylistEvent::AddressDenied(event) => Message::Denied(block(Facts::of_denied(event, entry), around)),
        DenylistEvent::AddressAllowed(event) => Message::Allowed(allow(event, entry.index)),
        DenylistEvent::AddressDelisted(event) => Message::Delisted(delist(event, entry.index)),
    }
}

fn release(AddressReleased { source, cause }: &AddressReleased, index: LogIndex) -> Release {
    let (cause, by) = cause_and_actor(cause);
    Release { address: *source, cause, by, log_index: index.get() }
}

fn delist(AddressDelisted { list, network, cause }: &AddressDelisted, index: LogIndex) -> Delisted {
    let (cause, by) = cause_and_actor(cause);
    Delisted { list: list.name(), network: address_text(*network), cause, by, log_index: index.get() }
}

fn cause_and_actor(cause: &ReleaseCause) -> (&'static str, Option<String>) {
    match cause {
        ReleaseCause::Expired => ("expired", None),
        ReleaseCause::Manual { by } => ("manual", Some(actor_name(by))),
    }
}

fn allow(AddressAllowed { network, until, by, note }: &AddressAllowed, index: LogIndex) -> Allowed {
    Allowed {
        network: address_text(*network),
        until: until.map(|until| until.to_string()),
        by: actor_name(by),
        note: super::shown(note),
        log_index: index.get(),
    }
}
