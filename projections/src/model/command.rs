//! Commands, each with its priority and the rule that decides on it.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use log_format::envelope::{Envelope, Recorded};
use log_format::event::{
    AccessEvent, AccountEvent, AddressList, AttackCount, AttackEvent, AuthorityAdded,
    AuthorityRetired, ChapterEvent, ChapterSealed, CustomerRemoved, EndpointNamed, EndpointUnnamed,
    Event, FeedEvent, GeoDatabaseChosen, HostEvent, HostInactive, HostKeyAnnounced, HostModeSet,
    HostRemoved, HostRenumbered, HostRole, HostSwitched, HostVersionsReported, JoinTokenRevoked,
    KnownSourceRemoved, LevelRaised, LicenseEvent, LogRanAhead, MailEvent, ProtectionTested,
    SealWitnessed, SessionsEnded, SettingChange, SettingsChanged, SettingsEvent, SignInsFailed,
    SignedIn, SpoolDropped, StateSaved, Text, UrlSealed,
};
use log_format::ids::{
    BlockId, ChapterNumber, CommandId, HostId, JoinTokenId, LogIndex, Origin, Salt,
};
use log_format::time::Timestamp;

use super::compute::command::ComputeCommand;
use super::host_addresses;
use super::state::Model;
use crate::access::{Caller, Rights, sessions};
use crate::cluster::{Times, authorities, chapters, hosts, join_tokens, settings};
use crate::common::{AlertKind, Refused, Rejection};
use crate::inventory::endpoints;
use crate::lists::subscriptions;
use crate::protection::{
    BlockItem, ListItem, block_id, denylist, known_sources, lists, release, sealed_urls,
};
use crate::tasks::customer_kept_event;

/// A command with its identity and origin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// A command that is submitted twice with the same id takes effect once, except for
    /// [`HOUSEKEEPING`].
    pub id: CommandId,
    /// Where the command entered the cluster. Observations are numbered from 1 in the order in
    /// which their host submits them; all other commands have the sequence 0.
    pub origin: Origin,
    /// When the host of origin created the command, by its own clock.
    pub observed_at: Timestamp,
    pub by: Caller,
    pub body: CommandBody,
}

/// One of the changes that a request asks for together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    /// The request's member that contains this part's fields, to name in a refusal. Empty if the
    /// fields are at the top level.
    pub member: String,
    /// The change. It has no parts of its own.
    pub body: CommandBody,
}

impl Part {
    fn is_necessary(&self) -> bool {
        self.body.priority() == CommandPriority::Necessary
    }
}

impl From<CommandBody> for Part {
    fn from(body: CommandBody) -> Self {
        Self {
            member: String::new(),
            body,
        }
    }
}

/// What a command asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandBody {
    /// Record an observation of a sensor. It is a fact and never refused; failed authentications
    /// beyond
    /// [`AuthFailuresCounted::MAX_DELTAS`](log_format::event::AuthFailuresCounted::MAX_DELTAS) are
    /// cut off.
    Observe(AttackEvent),
    /// Block an address for a time.
    BlockAddress {
        source: IpAddr,
        /// The block's duration; `None` means the duration of a first dynamic block.
        seconds: Option<u64>,
        /// An administrator's note; may be empty.
        note: Text,
    },
    /// Block several addresses for a time: all of them, or none if one is refused.
    BlockAddresses {
        /// 1 to [`MAX_BATCH`](crate::protection::MAX_BATCH) blocks, no address twice.
        items: Vec<BlockItem>,
    },
    /// Add networks to a list: all of them, or none if one is refused. They replace existing
    /// entries of the same networks, even by a shorter time.
    ListNetworks {
        list: AddressList,
        /// 1 to [`MAX_LISTED`](crate::protection::MAX_LISTED) entries, no network twice.
        items: Vec<ListItem>,
    },
    /// Remove networks from a list: all of them, or none if one is not on it.
    DelistNetworks {
        list: AddressList,
        /// 1 to [`MAX_LISTED`](crate::protection::MAX_LISTED) networks, none twice.
        networks: Vec<IpNet>,
    },
    /// End all blocks of an address, remove it from the denylist, and forget its failed
    /// authentications.
    UnblockAddress {
        source: IpAddr,
        /// If set, the address is then allowlisted for this long.
        allow_seconds: Option<u64>,
    },
    /// End all blocks of several addresses and networks, and their denials. Those that are not
    /// blocked any more are left out.
    UnblockAddresses {
        /// 1 to [`MAX_UNBLOCKED`](crate::protection::MAX_UNBLOCKED); a single address is a
        /// full-length prefix.
        networks: Vec<IpNet>,
    },
    /// Change settings, unless they were changed since `expected_version`.
    ChangeSettings {
        /// The settings' version that the author saw.
        expected_version: u64,
        /// The changes, each setting at most once.
        changes: Vec<SettingChange>,
    },
    /// Use this GeoIP database from now on. The host that submits it has checked it and shares the
    /// file.
    ChooseGeoDatabase(GeoDatabaseChosen),
    /// Name a telephone system, or rename it.
    NameEndpoint(EndpointNamed),
    /// Remove the name of a telephone system.
    UnnameEndpoint(EndpointUnnamed),
    /// Stop treating an address as a known source, at all telephone systems.
    RemoveKnownSource(KnownSourceRemoved),
    /// Store the URL of the webhook or of a feed encrypted, unless the URL has changed meanwhile.
    SealUrl(UrlSealed),
    /// Enrol a configured host, or correct its name and addresses. A member keeps its role.
    EnrolHost {
        host: HostId,
        /// The display name.
        name: Text,
        /// The host's own addresses, which are never blocked.
        addresses: Vec<IpAddr>,
        /// The address at which peers reach the host. `None` keeps the previous one, or the one in
        /// each host's start-up configuration.
        peer: Option<SocketAddr>,
    },
    /// Enrol a host that proved a join token's secret. The cluster assigns its id.
    JoinHost {
        /// The token, which is used up.
        token: JoinTokenId,
        /// The display name.
        name: Text,
        /// The host's own addresses, which are never blocked.
        addresses: Vec<IpAddr>,
        /// The address at which peers reach the host.
        peer: SocketAddr,
        /// Whether the host asks to be only a witness, even if its token allows more.
        is_witness: bool,
    },
    /// A host answers again.
    MarkHostActive {
        host: HostId,
    },
    /// A host has not answered for fifteen seconds.
    MarkHostInactive {
        host: HostId,
        /// When the leader last received a message from the host.
        last_heard: Timestamp,
    },
    /// Remove a host, even an active one. Its id is never reused, and its peers end their
    /// connections to it.
    RemoveHost {
        host: HostId,
    },
    /// Hand leadership to another host. This creates no event, because leadership belongs to the
    /// consensus. The leader checks whether the host has a vote and answers.
    TransferLeadership {
        /// The next leader.
        to: HostId,
    },
    /// Issue a token that admits one host.
    IssueJoinToken {
        /// The token's public name.
        token: JoinTokenId,
        /// The value against which the secret is verified. It does not reveal the secret.
        verifier: [u8; 32],
        /// The role that the joining host is allowed to have.
        role: HostRole,
        /// The token's lifetime; `None` means the maximum.
        seconds: Option<u64>,
    },
    RevokeJoinToken {
        token: JoinTokenId,
    },
    /// Trust certificates of this CA.
    AddAuthority {
        /// The CA's certificate, DER.
        certificate: Vec<u8>,
    },
    /// Stop trusting certificates of this CA.
    RetireAuthority {
        /// SHA-256 of the CA's public key (its SubjectPublicKeyInfo, DER).
        key_hash: [u8; 32],
    },
    /// Announce the key with which a host signs. Only for the host itself.
    AnnounceKey(HostKeyAnnounced),
    /// Report the versions that a host runs. Only for the host itself.
    ReportVersions(HostVersionsReported),
    /// Report a host's addresses. Only for the host itself; the rule fills in what has changed.
    ReportAddresses(HostRenumbered),
    /// Report an operator's order at the host's own console. Only for the host itself.
    SwitchHost(HostSwitched),
    /// Exclude a host from protection, or include it again.
    SetHostMode(HostModeSet),
    /// Record the result of a protection test. Only for the tested host itself.
    RecordTest(ProtectionTested),
    /// Report observations that the host's spool dropped, once all earlier ones have an outcome.
    /// Only for the host itself.
    DropSpool(SpoolDropped),
    /// Cut a chapter after this entry. Only the leader does so, when [`Model::due_cut`] asks
    /// for it.
    CutChapter {
        /// The chapter's last entry.
        last: LogIndex,
    },
    /// Record the leader's seal of a chapter. Only for the leader.
    SealChapter(ChapterSealed),
    /// Record a host's signature of a chapter's seal. Only for the host itself.
    WitnessSeal(SealWitnessed),
    /// Record the hash of a host's saved state. Only for the host itself.
    AnnounceState(StateSaved),
    /// Keep counts of a chapter's attacks. Only for the leader.
    RollUpAttacks {
        chapter: ChapterNumber,
        /// The counts, in order of day, host and attack.
        counts: Vec<AttackCount>,
    },
    /// Erase the attack data of all chapters up to this one.
    CutRetention {
        /// The last chapter whose attack data is erased.
        chapter: ChapterNumber,
    },
    /// Subscribe to a feed or unsubscribe from it; or record the result of fetching it, which only
    /// the leader does.
    Feed(FeedEvent),
    /// Apply a licence, or remove it.
    License(Box<LicenseEvent>),
    /// Record which blocks and list entries have ended. The leader submits it at
    /// [`super::Model::next_expiry`].
    ExpireBlocks,
    /// Record a sign-in. Only for the host itself.
    RecordSignIn(SignedIn),
    /// Record failed sign-ins. Only for the host itself.
    RecordFailedSignIns(SignInsFailed),
    /// End sessions, of any host.
    EndSessions(SessionsEnded),
    /// Change users, roles, customers or tokens, or record their use.
    Account(Box<AccountEvent>),
    /// Change the settings of mail, or move a message through the outbox.
    Mail(Box<MailEvent>),
    /// Create, change, copy or move servers, or report on such operations.
    Compute(Box<ComputeCommand>),
    /// Allow newer kinds of events. Only the leader does so, once all members read them.
    RaiseLevel(LevelRaised),
    /// Record that the log is ahead of the clock. Only for the leader.
    RecordClock(LogRanAhead),
    /// Make several changes in one entry: all of them, or none if one is refused. Each is decided
    /// against the state that the earlier ones leave.
    Together(Vec<Part>),
}

/// What happens to a command when the leader's disk is nearly full or too many commands are
/// pending.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommandPriority {
    /// The command waits on the host that made the observation.
    Observation,
    /// The command is refused while the disk is nearly full.
    Ordinary,
    /// The command is accepted as long as the log can be written: it releases an address, frees
    /// space, or keeps the cluster together.
    Necessary,
}

/// Whether an event records an attempt to send a message. If it were refused, the message would be
/// sent again.
const fn is_delivery_attempt(event: &MailEvent) -> bool {
    matches!(
        event,
        MailEvent::Claimed(_) | MailEvent::Sent(_) | MailEvent::Failed(_) | MailEvent::Deferred(_)
    )
}

impl CommandBody {
    /// The command that asks for an event about users, roles, customers or tokens.
    pub fn account(event: impl Into<AccountEvent>) -> Self {
        Self::Account(Box::new(event.into()))
    }

    /// The command that asks for an event about mail or the outbox.
    pub fn mail(event: impl Into<MailEvent>) -> Self {
        Self::Mail(Box::new(event.into()))
    }

    pub fn compute(command: ComputeCommand) -> Self {
        Self::Compute(Box::new(command))
    }

    /// The one command that makes all these changes.
    pub fn together(parts: impl IntoIterator<Item = impl Into<Part>>) -> Self {
        let parts: Vec<Part> = parts.into_iter().map(Into::into).collect();
        match parts.as_slice() {
            [only] if only.member.is_empty() => only.body.clone(),
            _ => Self::Together(parts),
        }
    }

    /// The event that the command asks for, if the command contains a complete one. Hosts send such
    /// a command in the event's log encoding, so it needs no wire message of its own. `None` if the
    /// command has its own message (`src/node/wire.rs`), or only the leader issues it.
    pub fn requested_event(&self) -> Option<Event> {
        Some(match self {
            Self::Observe(event) => Event::Attack(event.clone()),
            Self::ChooseGeoDatabase(chosen) => {
                Event::Settings(SettingsEvent::GeoDatabaseChosen(chosen.clone()))
            }
            Self::NameEndpoint(named) => named.clone().into(),
            Self::UnnameEndpoint(unnamed) => unnamed.clone().into(),
            Self::RemoveKnownSource(removed) => removed.clone().into(),
            Self::SealUrl(sealed) => sealed.clone().into(),
            Self::AnnounceKey(announced) => Event::Host(HostEvent::KeyAnnounced(announced.clone())),
            Self::ReportVersions(reported) => reported.clone().into(),
            Self::ReportAddresses(reported) => reported.clone().into(),
            Self::SwitchHost(switched) => Event::Host(HostEvent::Switched(switched.clone())),
            Self::SetHostMode(order) => Event::Host(HostEvent::ModeSet(order.clone())),
            Self::RecordTest(tested) => Event::Host(HostEvent::ProtectionTested(tested.clone())),
            Self::DropSpool(dropped) => Event::Host(HostEvent::SpoolDropped(dropped.clone())),
            Self::WitnessSeal(witnessed) => {
                Event::Chapter(ChapterEvent::Witnessed(witnessed.clone()))
            }
            Self::AnnounceState(saved) => saved.clone().into(),
            Self::Account(event) => Event::Account(event.clone()),
            Self::Mail(event) => Event::Mail(event.clone()),
            Self::Feed(event) => Event::Feed(event.clone()),
            Self::License(event) => Event::License(event.clone()),
            Self::RecordSignIn(began) => began.clone().into(),
            Self::RecordFailedSignIns(failed) => failed.clone().into(),
            Self::EndSessions(ended) => ended.clone().into(),
            Self::BlockAddress { .. }
            | Self::BlockAddresses { .. }
            | Self::ListNetworks { .. }
            | Self::DelistNetworks { .. }
            | Self::UnblockAddress { .. }
            | Self::UnblockAddresses { .. }
            | Self::ChangeSettings { .. }
            | Self::EnrolHost { .. }
            | Self::JoinHost { .. }
            | Self::MarkHostActive { .. }
            | Self::MarkHostInactive { .. }
            | Self::RemoveHost { .. }
            | Self::TransferLeadership { .. }
            | Self::IssueJoinToken { .. }
            | Self::RevokeJoinToken { .. }
            | Self::AddAuthority { .. }
            | Self::RetireAuthority { .. }
            | Self::CutChapter { .. }
            | Self::SealChapter(_)
            | Self::RollUpAttacks { .. }
            | Self::CutRetention { .. }
            | Self::RaiseLevel(_)
            | Self::RecordClock(_)
            | Self::Compute(_)
            | Self::Together(_)
            | Self::ExpireBlocks => return None,
        })
    }

    /// The command that asks for this event; see [`CommandBody::requested_event`].
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "no command asks for most events as they are"
    )]
    pub fn from_event(event: Event) -> Option<Self> {
        Some(match event {
            Event::Attack(event) => Self::Observe(event),
            Event::Settings(SettingsEvent::GeoDatabaseChosen(chosen)) => {
                Self::ChooseGeoDatabase(chosen)
            }
            Event::Settings(SettingsEvent::EndpointNamed(named)) => Self::NameEndpoint(named),
            Event::Settings(SettingsEvent::EndpointUnnamed(unnamed)) => {
                Self::UnnameEndpoint(unnamed)
            }
            Event::Settings(SettingsEvent::KnownSourceRemoved(removed)) => {
                Self::RemoveKnownSource(removed)
            }
            Event::Settings(SettingsEvent::UrlSealed(sealed)) => Self::SealUrl(sealed),
            Event::Host(HostEvent::KeyAnnounced(announced)) => Self::AnnounceKey(announced),
            Event::Host(HostEvent::VersionsReported(reported)) => Self::ReportVersions(reported),
            Event::Host(HostEvent::Renumbered(reported)) => Self::ReportAddresses(reported),
            Event::Host(HostEvent::Switched(switched)) => Self::SwitchHost(switched),
            Event::Host(HostEvent::ModeSet(order)) => Self::SetHostMode(order),
            Event::Host(HostEvent::ProtectionTested(tested)) => Self::RecordTest(tested),
            Event::Host(HostEvent::SpoolDropped(dropped)) => Self::DropSpool(dropped),
            Event::Chapter(ChapterEvent::Witnessed(witnessed)) => Self::WitnessSeal(witnessed),
            Event::Chapter(ChapterEvent::StateSaved(saved)) => Self::AnnounceState(saved),
            Event::Account(event) => Self::Account(event),
            Event::Mail(event) => Self::Mail(event),
            Event::Feed(event) => Self::Feed(event),
            Event::License(event) => Self::License(event),
            Event::Access(AccessEvent::SignedIn(began)) => Self::RecordSignIn(began),
            Event::Access(AccessEvent::SignInsFailed(failed)) => Self::RecordFailedSignIns(failed),
            Event::Access(AccessEvent::SessionsEnded(ended)) => Self::EndSessions(ended),
            _ => return None,
        })
    }

    /// The command's priority when the leader's disk is nearly full or too many commands are
    /// pending.
    pub fn priority(&self) -> CommandPriority {
        match self {
            Self::Observe(_) | Self::DropSpool(_) => CommandPriority::Observation,
            Self::Together(parts) if parts.iter().all(Part::is_necessary) => {
                CommandPriority::Necessary
            }
            Self::Account(event)
                if matches!(
                    **event,
                    AccountEvent::ApiTokensUsed(_)
                        | AccountEvent::SessionsUsed(_)
                        | AccountEvent::RequestNoted(_)
                        | AccountEvent::CustomerCreated(_)
                        | AccountEvent::UserCreated(_)
                        | AccountEvent::ApiTokenCreated(_)
                ) =>
            {
                CommandPriority::Ordinary
            }
            Self::Mail(event) if is_delivery_attempt(event) || raises_full_disk_alert(event) => {
                CommandPriority::Necessary
            }
            Self::Compute(command) if command.makes_a_server() => CommandPriority::Ordinary,
            Self::Mail(_)
            | Self::Together(_)
            | Self::BlockAddress { .. }
            | Self::BlockAddresses { .. }
            | Self::ListNetworks { .. }
            | Self::ChangeSettings { .. }
            | Self::ChooseGeoDatabase(_)
            | Self::NameEndpoint(_)
            | Self::SealUrl(_)
            | Self::IssueJoinToken { .. }
            | Self::Feed(
                FeedEvent::Subscribed(_) | FeedEvent::Refreshed(_) | FeedEvent::Failed(_),
            )
            | Self::RecordFailedSignIns(_)
            | Self::ReportVersions(_)
            | Self::AddAuthority { .. } => CommandPriority::Ordinary,
            Self::UnblockAddress { .. }
            | Self::UnblockAddresses { .. }
            | Self::DelistNetworks { .. }
            | Self::UnnameEndpoint(_)
            | Self::RemoveKnownSource(_)
            | Self::ExpireBlocks
            | Self::EnrolHost { .. }
            | Self::ReportAddresses(_)
            | Self::JoinHost { .. }
            | Self::RevokeJoinToken { .. }
            | Self::License(_)
            | Self::RetireAuthority { .. }
            | Self::Feed(FeedEvent::Unsubscribed(_))
            | Self::AnnounceKey(_)
            | Self::SwitchHost(_)
            | Self::SetHostMode(_)
            | Self::RecordTest(_)
            | Self::MarkHostActive { .. }
            | Self::MarkHostInactive { .. }
            | Self::RemoveHost { .. }
            | Self::TransferLeadership { .. }
            | Self::CutChapter { .. }
            | Self::SealChapter(_)
            | Self::WitnessSeal(_)
            | Self::AnnounceState(_)
            | Self::RollUpAttacks { .. }
            | Self::RecordSignIn(_)
            | Self::EndSessions(_)
            | Self::Account(_)
            | Self::Compute(_)
            | Self::RaiseLevel(_)
            | Self::RecordClock(_)
            | Self::CutRetention { .. } => CommandPriority::Necessary,
        }
    }
}

impl Command {
    /// The id of this command's first block.
    pub(crate) fn block_id(&self) -> BlockId {
        block_id(self.id, 0)
    }

    /// The events that follow from the command, or why it is refused. `rights` are those of its
    /// user; a command without one may do everything.
    pub(crate) fn decide(
        &self,
        model: &Model,
        rights: Option<&Rights>,
        now: Times,
    ) -> Result<Vec<Event>, Rejection> {
        let id = self.block_id();
        let protection = &model.protection();
        let observer = denylist::Observer {
            host: self.origin.host,
            at: self.observed_at,
        };
        let by = self.by.actor.clone();
        let at = now.log;
        let rights = || rights.cloned().unwrap_or_else(Rights::all);
        match self.body.clone() {
            CommandBody::Observe(event) => {
                Ok(denylist::observe(protection, event, id, observer, at))
            }
            CommandBody::BlockAddress {
                source,
                seconds,
                note,
            } => denylist::block(
                protection,
                BlockItem {
                    source,
                    seconds,
                    note,
                },
                id,
                0,
                by,
                at,
            ),
            CommandBody::BlockAddresses { items } => {
                denylist::block_all(protection, items, self.id, &by, at)
            }
            CommandBody::ListNetworks { list, items } => {
                lists::add_to_list(protection, list, items, &by, at)
            }
            CommandBody::DelistNetworks { list, networks } => {
                lists::delist(protection, list, networks, &by, at)
            }
            CommandBody::UnblockAddress {
                source,
                allow_seconds,
            } => release::unblock(protection, source, allow_seconds, by, at),
            CommandBody::UnblockAddresses { networks } => {
                release::unblock_all(protection, networks, by, at)
            }
            CommandBody::ChangeSettings {
                expected_version,
                changes,
            } => settings::change(
                &model.settings,
                expected_version,
                SettingsChanged { by, changes },
                at,
            ),
            CommandBody::ChooseGeoDatabase(chosen) => {
                settings::choose_geo_database(&model.settings, chosen)
            }
            CommandBody::NameEndpoint(named) => {
                endpoints::decide_naming(&model.endpoints, EndpointNamed { by, ..named })
            }
            CommandBody::UnnameEndpoint(EndpointUnnamed { network, by: _ }) => {
                endpoints::decide_unnaming(&model.endpoints, EndpointUnnamed { network, by })
            }
            CommandBody::RemoveKnownSource(KnownSourceRemoved { source, by: _ }) => {
                known_sources::remove(&model.known_sources, KnownSourceRemoved { source, by }, at)
            }
            CommandBody::SealUrl(sealed) => {
                Ok(sealed_urls::seal(protection, UrlSealed { by, ..sealed }))
            }
            CommandBody::EnrolHost {
                host,
                name,
                addresses,
                peer,
            } => super::membership::enrol(model, host, name, addresses, peer, at),
            CommandBody::JoinHost {
                token,
                name,
                addresses,
                peer,
                is_witness,
            } => super::membership::join(
                model,
                super::membership::JoinRequest {
                    token,
                    name,
                    addresses,
                    peer,
                    is_witness,
                },
                now,
            ),
            CommandBody::MarkHostActive { host } => hosts::mark_active(&model.hosts, host),
            CommandBody::MarkHostInactive { host, last_heard } => {
                hosts::mark_inactive(&model.hosts, HostInactive { host, last_heard })
            }
            CommandBody::RemoveHost { host } => {
                super::membership::remove(model, HostRemoved { host, by })
            }
            CommandBody::TransferLeadership { to } => {
                hosts::check_leadership_transfer(&model.hosts, to)
            }
            CommandBody::IssueJoinToken {
                token,
                verifier,
                role,
                seconds,
            } => join_tokens::issue(&model.join_tokens, token, verifier, role, seconds, by, now),
            CommandBody::RevokeJoinToken { token } => {
                join_tokens::revoke(&model.join_tokens, JoinTokenRevoked { token, by })
            }
            CommandBody::AddAuthority { certificate } => {
                authorities::add(&model.authorities, AuthorityAdded { certificate, by })
            }
            CommandBody::RetireAuthority { key_hash } => {
                authorities::retire(&model.authorities, AuthorityRetired { key_hash, by })
            }
            CommandBody::SwitchHost(switched) => {
                hosts::switch(&model.hosts, &self.origin, self.observed_at, switched)
            }
            CommandBody::SetHostMode(order) => hosts::set_mode(&model.hosts, order),
            CommandBody::RecordTest(tested) => {
                hosts::record_test(&model.hosts, &self.origin, tested)
            }
            CommandBody::AnnounceKey(announced) => {
                hosts::announce_key(&model.hosts, &self.origin, announced)
            }
            CommandBody::ReportVersions(reported) => {
                hosts::require_own_report(&model.hosts, &self.origin, reported.host)
                    .map(|()| vec![reported.into()])
            }
            CommandBody::ReportAddresses(reported) => {
                host_addresses::decide_address_report(model, &self.origin, reported, at)
            }
            CommandBody::DropSpool(dropped) => {
                let acknowledged =
                    model.acknowledged_sequence(dropped.host, self.origin.incarnation);
                hosts::record_dropped_observations(
                    &model.hosts,
                    &self.origin,
                    dropped,
                    acknowledged,
                )
            }
            CommandBody::CutChapter { last } => {
                chapters::cut(&model.chapters, model.applied(), last)
            }
            CommandBody::SealChapter(sealed) => chapters::seal(&model.chapters, sealed),
            CommandBody::WitnessSeal(witnessed) => {
                hosts::require_own_report(&model.hosts, &self.origin, witnessed.host)?;
                chapters::witness(&model.chapters, &model.hosts, witnessed)
            }
            CommandBody::AnnounceState(saved) => {
                hosts::require_own_report(&model.hosts, &self.origin, saved.host)?;
                chapters::announce_state(&model.chapters, saved)
            }
            CommandBody::RollUpAttacks { chapter, counts } => {
                chapters::roll_up(&model.chapters, chapter, counts)
            }
            CommandBody::CutRetention { chapter } => {
                chapters::erase(&model.chapters, chapter, by, at)
            }
            CommandBody::Feed(requested) => {
                subscriptions::decide_feed_event(&model.feeds, requested)
            }
            CommandBody::License(requested) => model.license.decide(*requested, by, at),
            CommandBody::ExpireBlocks => Ok(denylist::expiry_events(protection, at)),
            CommandBody::RecordSignIn(began) => {
                sessions::record_sign_in(&model.sessions, &model.hosts, &self.origin, began)
            }
            CommandBody::RecordFailedSignIns(failed) => {
                sessions::record_failed_sign_ins(&model.hosts, &self.origin, failed)
            }
            CommandBody::EndSessions(ended) => {
                sessions::end_sessions(&model.sessions, &model.hosts, self.origin.host, ended)
            }
            CommandBody::Account(requested) => self.change_accounts(model, *requested, now),
            CommandBody::Mail(requested) => {
                super::messages::decide_mail(model, self, rights(), *requested, now)
            }
            CommandBody::Compute(command) => {
                super::compute::dispatch::decide(model, self, rights(), *command, now)
            }
            CommandBody::RaiseLevel(raised) => Ok(vec![raised.into()]),
            CommandBody::RecordClock(ahead) => Ok(vec![ahead.into()]),
            CommandBody::Together(parts) => super::together::decide(model, self, parts, now),
        }
    }

    /// The log entry for a decision, as the next one after `model` at this time of the leader's
    /// clock. `salt` is called once for each erasable event.
    pub fn envelope(
        &self,
        events: Vec<Event>,
        model: &Model,
        now: Timestamp,
        salt: &mut dyn FnMut() -> Salt,
    ) -> Envelope {
        let events = Recorded::from_events(events, model.level(), self.observed_at, salt);
        Envelope {
            command: self.id,
            origin: self.origin,
            accepted_at: model.next_accepted_at(now),
            events,
        }
    }

    fn change_accounts(
        &self,
        model: &Model,
        requested: AccountEvent,
        now: Times,
    ) -> Result<Vec<Event>, Rejection> {
        let mut events =
            model
                .accounts
                .decide(&model.sessions, &self.by, requested.clone(), now.clock)?;
        if let AccountEvent::CustomerRemoved(CustomerRemoved { customer }) = requested {
            if let Some(what) = model.compute.copies().use_of(&customer) {
                return Err(Refused::InUse(customer, what).into());
            }
            events.splice(
                ..0,
                customer_kept_event(
                    model.compute.customers(),
                    &model.accounts,
                    &customer,
                    now.clock,
                )?,
            );
        }
        model
            .compute
            .customers()
            .check_account_quotas(&model.accounts, &events)
            .map(|()| events)
            .map_err(Rejection::from)
    }
}

/// Whether an event raises the alert about a full disk. It must be accepted even though the disk is
/// nearly full.
fn raises_full_disk_alert(event: &MailEvent) -> bool {
    let is_disk_full_alert = |alert| AlertKind::of(alert) == Some(AlertKind::HostDiskFull);
    matches!(event, MailEvent::AlertsRaised(raised) if raised.alerts.iter().any(is_disk_full_alert))
}
