//! Filters entries of the log.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;
use log_format::envelope::Envelope;
use log_format::event::{Event, Kind};
use log_format::ids::{CommandId, HostId, ServerId, TaskId};

use super::subjects::WantedSubject;
use crate::common::{normalise_email, short_name};

impl WantedSubject {
    /// Parses an address, or a kind and a name such as `server:pbx1`. The subject need not exist
    /// any more.
    pub fn parse(text: &str) -> Option<Self> {
        let parse_network = |text: &str| {
            text.parse()
                .or_else(|_| text.parse::<IpAddr>().map(IpNet::from))
                .ok()
        };
        match text.split_once(':') {
            Some(("server", name)) => Some(
                ServerId::parse(name)
                    .map_or_else(|| Self::ServerNamed(name.to_owned()), Self::Server),
            ),
            Some(("customer", name)) => Some(Self::Customer(short_name(name))),
            Some(("host", id)) => id.parse().ok().map(HostId::new).map(Self::Host),
            Some(("user", email)) => Some(Self::UserNamed(normalise_email(email))),
            Some(("task", id)) => TaskId::parse(id).map(Self::Task),
            Some(("address", text)) => parse_network(text).map(Self::Address),
            Some(_) | None => parse_network(text).map(Self::Address),
        }
    }
}

/// The conditions for an entry; without any, every entry matches.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EntryFilter {
    /// The entry has an event of one of these kinds. An empty set matches any.
    pub kinds: BTreeSet<Kind>,
    /// The entry has an event about an address of this network, or about a network around it.
    pub source: Option<IpNet>,
    /// The entry entered the cluster at this host, or has an event about it.
    pub host: Option<HostId>,
    /// The entry was caused by this command.
    pub command: Option<CommandId>,
    /// The entry has an event about this subject.
    pub of: Option<WantedSubject>,
    /// Whether to leave out the routine events, which the cluster writes repeatedly while all is
    /// well.
    pub is_without_routine: bool,
}

/// The kinds of bookkeeping events, which say nothing about what happened to their subjects.
const BOOKKEEPING: [Kind; 12] = [
    Kind::UsageRecorded,
    Kind::RunClaimed,
    Kind::RecoveryPointKept,
    Kind::LeftoversNoted,
    Kind::BatchAdvanced,
    Kind::FenceStageSet,
    Kind::LeasesWaived,
    Kind::SitePointExpected,
    Kind::SitePointReceived,
    Kind::SourceServerSet,
    Kind::SealWitnessed,
    Kind::StateSaved,
];

impl EntryFilter {
    /// Whether an entry meets all conditions. One event must match kind, source and subject.
    pub fn matches(&self, envelope: &Envelope) -> bool {
        let Self {
            kinds,
            source,
            host,
            command,
            of,
            is_without_routine,
        } = self;
        let has_no_event_condition =
            kinds.is_empty() && source.is_none() && of.is_none() && !is_without_routine;
        let events = || envelope.events.iter().map(|recorded| &recorded.event);
        command.is_none_or(|command| command == envelope.command)
            && host.is_none_or(|host| {
                host == envelope.origin.host
                    || events().any(|event| WantedSubject::Host(host).is_subject_of(event))
            })
            && (has_no_event_condition || events().any(|event| self.matches_event(event)))
    }

    /// Whether an event matches kind, source and subject.
    pub fn matches_event(&self, event: &Event) -> bool {
        self.matches_kind(event.kind())
            && self
                .source
                .is_none_or(|source| WantedSubject::Address(source).is_subject_of(event))
            && self.of.as_ref().is_none_or(|of| of.is_subject_of(event))
    }

    /// Whether an event of this kind can match.
    pub fn matches_kind(&self, kind: Kind) -> bool {
        (self.kinds.is_empty() || self.kinds.contains(&kind))
            && !(self.is_without_routine && (kind.is_routine() || BOOKKEEPING.contains(&kind)))
    }

    /// Whether only events that never expire can match, so that a search need not read the others.
    pub fn wants_only_lasting(&self) -> bool {
        self.is_without_routine
            && self
                .of
                .as_ref()
                .is_some_and(|of| !matches!(of, WantedSubject::Address(_)))
    }
}

#[cfg(test)]
mod tests {
    use log_format::envelope::Recorded;
    use log_format::event::{AddressReleased, ReleaseCause, Scope, network_of};
    use log_format::ids::{Incarnation, Origin, OriginSequence, Salt};
    use log_format::time::Timestamp;

    use super::*;

    fn entry(event: Event) -> Envelope {
        let observed_at = Timestamp::default();
        let salt = Salt::default();
        let origin = Origin {
            host: HostId::new(1),
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        };
        Envelope {
            command: CommandId::new([7; 16]),
            origin,
            accepted_at: Timestamp::default(),
            events: vec![Recorded {
                observed_at,
                salt,
                event,
            }],
        }
    }

    #[test]
    fn an_entry_must_meet_every_condition() {
        let release = AddressReleased {
            source: [192, 0, 2, 1].into(),
            cause: ReleaseCause::Expired,
        };
        let entry = entry(Event::from(release));
        let any = EntryFilter::default();
        let source = |network: &str| Some(network.parse().unwrap());
        for (filter, fits) in [
            (any.clone(), true),
            (
                EntryFilter {
                    source: source("192.0.2.1/32"),
                    ..any.clone()
                },
                true,
            ),
            (
                EntryFilter {
                    source: source("192.0.2.0/24"),
                    ..any.clone()
                },
                true,
            ),
            (
                EntryFilter {
                    source: source("192.0.2.2/32"),
                    ..any.clone()
                },
                false,
            ),
            (
                EntryFilter {
                    kinds: [Kind::AddressReleased].into(),
                    ..any.clone()
                },
                true,
            ),
            (
                EntryFilter {
                    kinds: [Kind::AddressBlocked].into(),
                    ..any.clone()
                },
                false,
            ),
            (
                EntryFilter {
                    host: Some(HostId::new(1)),
                    ..any.clone()
                },
                true,
            ),
            (
                EntryFilter {
                    host: Some(HostId::new(2)),
                    ..any.clone()
                },
                false,
            ),
            (
                EntryFilter {
                    command: Some(CommandId::new([7; 16])),
                    ..any.clone()
                },
                true,
            ),
            (
                EntryFilter {
                    command: Some(CommandId::new([8; 16])),
                    ..any.clone()
                },
                false,
            ),
        ] {
            assert_eq!(filter.matches(&entry), fits, "{filter:?}");
        }
    }

    #[test]
    fn a_block_of_a_network_is_about_each_of_its_addresses() {
        let network = network_of("2001:db8::".parse().unwrap(), Scope::Prefix(64));
        assert!(network.contains(&"2001:db8::7".parse::<std::net::IpAddr>().unwrap()));
    }
}
