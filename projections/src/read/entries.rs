//! Filters entries of the log.

use std::collections::BTreeSet;

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{
    AccessEvent, AttackEvent, ChapterEvent, DenylistEvent, Event, Kind, MembershipEvent, SettingsEvent,
    StrikesCounted,
};
use log_format::ids::{CommandId, HostId};

use crate::block_table::network_of;

/// The conditions for an entry; without any, every entry matches.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EntryFilter {
    /// It has an event of one of these kinds; empty: any.
    pub kinds: BTreeSet<Kind>,
    /// It has an event about an address of this network, or about a network around it.
    pub source: Option<IpNet>,
    /// It entered the cluster at this host, or has an event about it.
    pub host: Option<HostId>,
    /// This command caused it.
    pub command: Option<CommandId>,
}

impl EntryFilter {
    /// Whether an entry meets all conditions. One event must match both kind and source.
    pub fn fits(&self, envelope: &Envelope) -> bool {
        let Self { kinds, source, host, command } = self;
        let is_free = kinds.is_empty() && source.is_none();
        command.is_none_or(|command| command == envelope.command)
            && host.is_none_or(|host| {
                host == envelope.origin.host
                    || envelope.events.iter().any(|recorded| host_of(&recorded.event) == Some(host))
            })
            && (is_free || envelope.events.iter().any(|recorded| self.fits_event(&recorded.event)))
    }

    /// Whether an event matches both kind and source.
    pub fn fits_event(&self, event: &Event) -> bool {
        (self.kinds.is_empty() || self.kinds.contains(&event.kind()))
            && self.source.is_none_or(|source| is_about(event, source))
    }
}

fn is_about(event: &Event, asked: IpNet) -> bool {
    let meets = |network: IpNet| asked.contains(&network) || network.contains(&asked);
    match event {
        Event::Attack(AttackEvent::Observed(event)) => asked.contains(&event.source),
        Event::Attack(AttackEvent::Noted(event)) => asked.contains(&event.source),
        Event::Attack(AttackEvent::StrikesCounted(StrikesCounted { deltas })) => {
            deltas.iter().any(|delta| asked.contains(&delta.source))
        }
        Event::Attack(AttackEvent::StandingSeen(seen)) => {
            seen.pairs.iter().any(|pair| asked.contains(&pair.source))
        }
        Event::Attack(AttackEvent::PhonesSpared(spared)) => {
            meets(network_of(spared.source, log_format::event::Scope::AroundPhones))
        }
        Event::Settings(SettingsEvent::StandingRemoved(event)) => asked.contains(&event.source),
        Event::Denylist(DenylistEvent::AddressBlocked(event)) => meets(network_of(event.source, event.scope)),
        Event::Denylist(DenylistEvent::AddressReleased(event)) => asked.contains(&event.source),
        Event::Denylist(DenylistEvent::AddressDenied(event)) => meets(event.network),
        Event::Denylist(DenylistEvent::AddressAllowed(event)) => meets(event.network),
        Event::Denylist(DenylistEvent::AddressDelisted(event)) => meets(event.network),
        Event::Settings(_) | Event::Host(_) | Event::Membership(_) | Event::Chapter(_) => false,
        Event::Access(AccessEvent::SignedIn(event)) => asked.contains(&event.address),
        Event::Access(AccessEvent::SignInsFailed(event)) => {
            event.addresses.iter().any(|address| asked.contains(address))
        }
        Event::Access(AccessEvent::SessionsEnded(_) | AccessEvent::ChangeRequested(_)) => false,
        Event::Account(_)
        | Event::Mail(_)
        | Event::Feed(_)
        | Event::License(_)
        | Event::Compute(_)
        | Event::Erased(_) => false,
    }
}

fn host_of(event: &Event) -> Option<HostId> {
    match event {
        Event::Host(event) => Some(event.host()),
        Event::Membership(MembershipEvent::ClusterForced(event)) => Some(event.host),
        Event::Membership(MembershipEvent::TailLossAccepted(event)) => Some(event.host),
        Event::Membership(
            MembershipEvent::JoinTokenIssued(_)
            | MembershipEvent::JoinTokenRevoked(_)
            | MembershipEvent::AuthorityAdded(_)
            | MembershipEvent::AuthorityRetired(_)
            | MembershipEvent::LevelRaised(_)
            | MembershipEvent::LogRanAhead(_),
        ) => None,
        Event::Chapter(ChapterEvent::Witnessed(event)) => Some(event.host),
        Event::Chapter(ChapterEvent::StateSaved(event)) => Some(event.host),
        Event::Chapter(
            ChapterEvent::Cut(_)
            | ChapterEvent::Sealed(_)
            | ChapterEvent::Erased(_)
            | ChapterEvent::RolledUp(_),
        ) => None,
        Event::Attack(_) | Event::Denylist(_) | Event::Settings(_) => None,
        Event::Access(_)
        | Event::Account(_)
        | Event::Mail(_)
        | Event::Feed(_)
        | Event::License(_)
        | Event::Compute(_)
        | Event::Erased(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use log_format::envelope::Recorded;
    use log_format::event::{AddressReleased, ReleaseCause, Scope};
    use log_format::ids::{Incarnation, Origin, OriginSequence, Salt};
    use log_format::time::Timestamp;

    use super::*;

    fn entry(event: Event) -> Envelope {
        let (observed_at, salt) = (Timestamp::default(), Salt::default());
        let origin = Origin {
            host: HostId::new(1),
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        };
        Envelope {
            command: CommandId::new([7; 16]),
            origin,
            accepted_at: Timestamp::default(),
            events: vec![Recorded { observed_at, salt, event }],
        }
    }

    #[test]
    fn an_entry_must_meet_every_condition() {
        let release = AddressReleased { source: [192, 0, 2, 1].into(), cause: ReleaseCause::Expired };
        let entry = entry(Event::from(release));
        let any = EntryFilter::default();
        let source = |network: &str| Some(network.parse().unwrap());
        for (filter, fits) in [
            (any.clone(), true),
            (EntryFilter { source: source("192.0.2.1/32"), ..any.clone() }, true),
            (EntryFilter { source: source("192.0.2.0/24"), ..any.clone() }, true),
            (EntryFilter { source: source("192.0.2.2/32"), ..any.clone() }, false),
            (EntryFilter { kinds: [Kind::AddressReleased].into(), ..any.clone() }, true),
            (EntryFilter { kinds: [Kind::AddressBlocked].into(), ..any.clone() }, false),
            (EntryFilter { host: Some(HostId::new(1)), ..any.clone() }, true),
            (EntryFilter { host: Some(HostId::new(2)), ..any.clone() }, false),
            (EntryFilter { command: Some(CommandId::new([7; 16])), ..any.clone() }, true),
            (EntryFilter { command: Some(CommandId::new([8; 16])), ..any.clone() }, false),
        ] {
            assert_eq!(filter.fits(&entry), fits, "{filter:?}");
        }
    }

    #[test]
    fn a_block_of_a_network_is_about_each_of_its_addresses() {
        let network = network_of("2001:db8::".parse().unwrap(), Scope::Prefix(64));
        assert!(network.contains(&"2001:db8::7".parse::<std::net::IpAddr>().unwrap()));
    }
}
