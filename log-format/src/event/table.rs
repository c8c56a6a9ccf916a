//! The table of events: one row for each, with its number on disk, its type, its newest schema, its
//! class, and the level that a cluster needs for that schema.
//!
//! A new event is a struct in its family's file and a row here. The compiler then names every
//! projection that has to handle it.

use super::*;
use crate::codec::{self, CodecError};
use crate::ids::Level;
use crate::readers::texts::{Rewrite, Rewriting};

/// A family with large, rare events is boxed, so that the many attacks stay small.
macro_rules! held {
    ($events:ident) => { $events };
    ($events:ident, $holder:ident) => { $holder<$events> };
}

/// An event is shown by the name of its type, unless its row says `as "Name"`: released names stay.
macro_rules! shown_name {
    ($payload:ident) => {
        stringify!($payload)
    };
    ($payload:ident, $shown:literal) => {
        $shown
    };
}

macro_rules! events {
    ($(
        $(#[$about_family:meta])*
        $family:ident($events:ident) $(in $holder:ident)? {
            $(
                $(#[$about:meta])*
                $code:literal $variant:ident($payload:ident) $(as $shown:literal)?,
                    schema $schema:literal, $class:ident $(, level $level:literal)?;
            )+
        }
    )+) => {
        /// An event of the log.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Event {
            $( $(#[$about_family])* $family(held!($events $(, $holder)?)), )+
            /// An event whose payload was erased; only its kind is left. It is read from old
            /// chapters and never written by a host.
            Erased(Kind),
        }

        $(
            $(#[$about_family])*
            #[derive(Debug, Clone, PartialEq, Eq)]
            pub enum $events {
                $( $(#[$about])* $variant($payload), )+
            }

            impl $events {
                /// The event's kind.
                pub const fn kind(&self) -> Kind {
                    match self { $( Self::$variant(_) => Kind::$payload, )+ }
                }

                fn encode(&self) -> Result<Vec<u8>, CodecError> {
                    match self { $( Self::$variant(event) => codec::pack(Kind::$payload, event), )+ }
                }

                fn encode_rewritten(&self, rewrite: Rewrite<'_>) -> Result<Vec<u8>, CodecError> {
                    match self {
                        $( Self::$variant(event) => codec::pack(Kind::$payload, &Rewriting::new(event, rewrite)), )+
                    }
                }
            }

            impl ListFields for $events {
                fn list_fields(&self, out: &mut Fields) {
                    match self { $( Self::$variant(event) => event.list_fields(out), )+ }
                }
            }

            $(
                impl From<$payload> for $events {
                    fn from(event: $payload) -> Self {
                        Self::$variant(event)
                    }
                }
            )+
        )+

        /// The type of an event; on disk it is a number.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $($( $(#[$about])* $payload, )+)+
        }

        impl Kind {
            /// Every kind, in order of its code.
            pub const ALL: [Self; [$($($code,)+)+].len()] = [$($( Self::$payload, )+)+];

            /// The number on disk; the high byte is the family.
            pub const fn code(self) -> u16 {
                match self { $($( Self::$payload => $code, )+)+ }
            }

            /// Reads the number on disk.
            pub const fn from_code(code: u16) -> Option<Self> {
                match code { $($( $code => Some(Self::$payload), )+)+ _ => None }
            }

            /// The name that people see in dumps, the audit trail and the API.
            pub const fn name(self) -> &'static str {
                match self { $($( Self::$payload => shown_name!($payload $(, $shown)?), )+)+ }
            }

            /// The newest schema of this kind, which is the one that is written.
            pub const fn schema(self) -> u16 {
                match self { $($( Self::$payload => $schema, )+)+ }
            }

            /// How long events of this kind are kept.
            pub const fn class(self) -> Class {
                match self { $($( Self::$payload => Class::$class, )+)+ }
            }

            /// The level that a cluster needs before any event of this kind is written.
            pub const fn level(self) -> Level {
                match self { $($( Self::$payload => Level::new(0 $(+ $level)?), )+)+ }
            }

            /// Decodes a payload of the newest schema.
            pub(crate) fn decode(self, payload: &[u8]) -> Result<Event, CodecError> {
                match self {
                    $($( Self::$payload => codec::unpack::<$payload>(self, payload).map(Event::from), )+)+
                }
            }
        }

        impl Event {
            /// The event's kind.
            pub fn kind(&self) -> Kind {
                match self {
                    $( Self::$family(event) => event.kind(), )+
                    Self::Erased(kind) => *kind,
                }
            }

            /// The event's fields without secrets, in the order of its text. An erased event has
            /// none.
            pub fn fields(&self) -> Vec<Field> {
                let mut fields = Fields(Vec::new());
                match self {
                    $( Self::$family(event) => event.list_fields(&mut fields), )+
                    Self::Erased(_) => {}
                }
                fields.0
            }

            /// Encodes the payload in its newest schema; an erased event has none.
            pub(crate) fn encode(&self) -> Result<Vec<u8>, CodecError> {
                match self {
                    $( Self::$family(event) => event.encode(), )+
                    Self::Erased(_) => Ok(Vec::new()),
                }
            }

            /// Encodes the payload with its texts rewritten.
            pub(crate) fn encode_rewritten(&self, rewrite: Rewrite<'_>) -> Result<Vec<u8>, CodecError> {
                match self {
                    $( Self::$family(event) => event.encode_rewritten(rewrite), )+
                    Self::Erased(_) => Ok(Vec::new()),
                }
            }
        }

        $($(
            impl From<$payload> for Event {
                fn from(event: $payload) -> Self {
                    Self::$family($events::$variant(event).into())
                }
            }
        )+)+
    };
}

events! {
    /// Reports of sensors.
    Attack(AttackEvent) {
        /// A rule was triggered.
        0x0101 Observed(AttackObserved), schema 4, Attack;
        /// Failed authentications below or above the threshold, batched.
        0x0102 AuthFailuresCounted(AuthFailuresCounted) as "StrikesCounted", schema 3, Attack;
        /// An observation worth reporting that is no attack.
        0x0103 Noted(NoteObserved), schema 2, Attack;
        /// Sources have working accounts or a trunk at telephone systems.
        0x0104 KnownSourcesSeen(KnownSourcesSeen) as "StandingSeen", schema 1, Attack, level 6;
        /// A block at one telephone system lets these phones through.
        0x0105 PhonesSpared(PhonesSpared), schema 1, Attack, level 16;
    }
    /// Blocks, and the lists of allowed and denied addresses.
    Denylist(DenylistEvent) {
        /// A dynamic block began.
        0x0201 AddressBlocked(AddressBlocked), schema 4, Control;
        /// All blocks of an address ended.
        0x0202 AddressReleased(AddressReleased), schema 1, Control;
        /// An address or network is blocked until a given time or for good.
        0x0203 AddressDenied(AddressDenied), schema 5, Control;
        /// An address or network is never blocked.
        0x0204 AddressAllowed(AddressAllowed), schema 1, Control;
        /// An address or network was removed from a list.
        0x0205 AddressDelisted(AddressDelisted), schema 1, Control;
    }
    /// Changes of the cluster's settings.
    Settings(SettingsEvent) {
        /// An administrator changed settings.
        0x0301 Changed(SettingsChanged), schema 4, Audit;
        /// The cluster uses another GeoIP database.
        0x0302 GeoDatabaseChosen(GeoDatabaseChosen), schema 1, Audit;
        /// A telephone system was named or renamed.
        0x0303 EndpointNamed(EndpointNamed), schema 1, Audit, level 1;
        /// A telephone system's name was removed.
        0x0304 EndpointUnnamed(EndpointUnnamed), schema 1, Audit, level 1;
        /// An administrator made an address an unknown source at all telephone systems.
        0x0305 KnownSourceRemoved(KnownSourceRemoved) as "StandingRemoved", schema 1, Audit, level 6;
        /// The cluster keeps the URL of the webhook or of a feed sealed.
        0x0306 UrlSealed(UrlSealed), schema 1, Audit, level 18;
    }
    /// Hosts of the cluster.
    Host(HostEvent) {
        /// A host belongs to the cluster.
        0x0401 Enrolled(HostEnrolled), schema 2, Control;
        /// A host answers again.
        0x0402 Active(HostActive), schema 1, Control;
        /// A host has not answered for too long.
        0x0403 Inactive(HostInactive), schema 1, Control;
        /// A host no longer belongs to the cluster.
        0x0404 Removed(HostRemoved), schema 1, Control;
        /// A host signs chapter seals with this key from now on.
        0x0405 KeyAnnounced(HostKeyAnnounced), schema 1, Control;
        /// A host's spool was full and dropped observations.
        0x0406 SpoolDropped(SpoolDropped), schema 1, Control;
        /// An operator made a host stop or resume blocking, at its own console.
        0x0407 Switched(HostSwitched), schema 1, Audit;
        /// Another host tested whether this one's firewall protects a system.
        0x0408 ProtectionTested(ProtectionTested), schema 1, Control;
        /// An administrator excluded a host from protection, or ended that.
        0x0409 ModeSet(HostModeSet), schema 1, Audit, level 1;
        /// A host runs another version of Palisade, or another kernel.
        0x040a VersionsReported(HostVersionsReported), schema 1, Control, level 15;
        /// A host has other addresses.
        0x040b Renumbered(HostRenumbered), schema 1, Audit, level 17;
    }
    /// Join tokens, certificate authorities, and forced repairs of the cluster.
    Membership(MembershipEvent) {
        /// A join token admits one host.
        0x0501 JoinTokenIssued(JoinTokenIssued), schema 1, Audit;
        /// A join token was revoked.
        0x0502 JoinTokenRevoked(JoinTokenRevoked), schema 1, Audit;
        /// Certificates of this CA are trusted.
        0x0503 AuthorityAdded(AuthorityAdded), schema 1, Audit;
        /// Certificates of this CA are no longer trusted.
        0x0504 AuthorityRetired(AuthorityRetired), schema 1, Audit;
        /// One host continued alone as a new cluster, on an operator's order.
        0x0505 ClusterForced(ClusterForced), schema 1, Audit;
        /// The damaged end of a host's log was cut off, on an operator's order.
        0x0506 TailLossAccepted(TailLossAccepted), schema 1, Audit;
        /// Every member reads newer kinds of events.
        0x0507 LevelRaised(LevelRaised), schema 1, Audit, level 1;
        /// The log's time is ahead of the leader's clock.
        0x0508 LogRanAhead(LogRanAhead), schema 1, Control, level 1;
    }
    /// The log's own bookkeeping.
    Chapter(ChapterEvent) {
        /// Every host seals this part of the log.
        0x0601 Cut(ChapterCut), schema 1, Control;
        /// The leader's seal of a chapter; a host with another seal stops.
        0x0602 Sealed(ChapterSealed), schema 1, Control;
        /// A host signed a seal.
        0x0603 Witnessed(SealWitnessed), schema 1, Control;
        /// The attack data of old chapters is erased.
        0x0604 Erased(RetentionCut), schema 1, Audit;
        /// Counts that remain of attack data that is about to be erased.
        0x0605 RolledUp(AttackRolledUp), schema 1, Control;
        /// A host has saved the state at the end of a chapter.
        0x0606 StateSaved(StateSaved), schema 1, Control, level 17;
    }
    /// Sign-ins, sessions and credentials.
    Access(AccessEvent) {
        /// A user signed in.
        0x0701 SignedIn(SignedIn), schema 1, Audit, level 1;
        0x0702 SignInsFailed(SignInsFailed), schema 1, Audit, level 1;
        0x0703 SessionsEnded(SessionsEnded), schema 1, Audit, level 1;
        /// The caller and credential behind the other events of the entry.
        0x0704 ChangeRequested(ChangeRequested), schema 1, Audit, level 1;
    }
    /// Blocklists of other publishers.
    Feed(FeedEvent) {
        /// A feed was added or its subscription changed, or it is to be fetched at once.
        0x0801 Subscribed(FeedSubscribed), schema 1, Audit;
        /// The cluster no longer follows a feed.
        0x0802 Unsubscribed(FeedUnsubscribed), schema 1, Audit;
        /// A feed was fetched; its entries are in a shared file.
        0x0803 Refreshed(FeedRefreshed), schema 1, Control;
        /// A feed was not fetched, or its new file is suspicious; the last file stays in force.
        0x0804 Failed(FeedFailed), schema 1, Control;
    }
    /// Users, their rights and their requests.
    Account(AccountEvent) in Box {
        /// A customer was added.
        0x0901 CustomerCreated(CustomerCreated) as "PartitionCreated", schema 1, Audit, level 2;
        /// A customer was removed.
        0x0902 CustomerRemoved(CustomerRemoved) as "PartitionRemoved", schema 1, Audit, level 2;
        /// A custom role was added or changed.
        0x0903 RoleDefined(RoleDefined), schema 1, Audit, level 2;
        /// A custom role was removed.
        0x0904 RoleRemoved(RoleRemoved), schema 1, Audit, level 2;
        /// A user was added.
        0x0905 UserCreated(UserCreated), schema 1, Audit, level 2;
        /// A user was edited, suspended or activated.
        0x0906 UserChanged(UserChanged), schema 1, Audit, level 2;
        /// A user was removed.
        0x0907 UserRemoved(UserRemoved), schema 1, Audit, level 2;
        /// A user may set a password through a link.
        0x0908 PasswordLinkIssued(PasswordLinkIssued), schema 1, Audit, level 2;
        /// A user has a new password.
        0x0909 PasswordSet(PasswordSet), schema 1, Audit, level 2;
        /// A user set up a second factor.
        0x090a TotpEnrolled(TotpEnrolled), schema 1, Audit, level 2;
        /// A user has no second factor any more.
        0x090b TotpRemoved(TotpRemoved), schema 1, Audit, level 2;
        /// A second factor was wrong.
        0x090c TotpFailed(TotpFailed), schema 1, Audit, level 2;
        /// A user signed in with a password.
        0x090d UserSignedIn(UserSignedIn), schema 1, Audit, level 2;
        /// An API token was created.
        0x090e ApiTokenCreated(ApiTokenCreated), schema 1, Audit, level 2;
        /// API tokens were revoked.
        0x090f ApiTokensRevoked(ApiTokensRevoked), schema 1, Audit, level 2;
        /// API tokens were used.
        0x0910 ApiTokensUsed(ApiTokensUsed), schema 1, Control, level 2;
        /// The user and the request behind the other events of the entry.
        0x0911 CallerIdentified(CallerIdentified), schema 1, Audit, level 2;
        /// A request that has no entry of its own.
        0x0912 RequestNoted(RequestNoted), schema 1, Audit, level 2;
        /// The retention of audit records has changed.
        0x0913 AuditRetentionSet(AuditRetentionSet), schema 1, Audit, level 2;
        /// A customer was suspended, or is being removed.
        0x0914 CustomerSuspended(CustomerSuspended) as "PartitionSuspended", schema 1, Audit, level 13;
        /// A customer was resumed.
        0x0915 CustomerResumed(CustomerResumed) as "PartitionResumed", schema 1, Audit, level 13;
        /// Sessions were used, so they stay open on every host.
        0x0916 SessionsUsed(SessionsUsed), schema 1, Control, level 15;
        /// Routine and automatic blocks that earlier versions wrote expire, too.
        0x0917 OldEventsExpire(OldEventsExpire), schema 1, Audit, level 17;
    }
    /// Alerts, mail settings, and the outbox of mails and webhook messages.
    Mail(MailEvent) in Box {
        /// The cluster's mail server was set, changed or removed.
        0x0a01 ServerSet(MailServerSet), schema 2, Audit, level 15;
        /// An administrator changed the notifications.
        0x0a02 NotificationsSet(NotificationsSet), schema 1, Audit, level 3;
        /// A user chose notifications.
        0x0a03 Chosen(MailChosen), schema 1, Audit, level 3;
        /// An administrator asked for log-in details to be mailed to a user.
        0x0a04 LoginOrdered(LoginMailOrdered), schema 1, Audit, level 3;
        /// Messages wait in the outbox.
        0x0a05 Queued(MessagesQueued), schema 1, Control, level 3;
        /// A host sends a message now.
        0x0a06 Claimed(MessageClaimed), schema 1, Control, level 3;
        /// The server accepted a message.
        0x0a07 Sent(MessageSent), schema 1, Control, level 3;
        /// An attempt to send a message failed.
        0x0a08 Failed(MessageFailed), schema 1, Control, level 3;
        /// An administrator asked for all waiting and failed messages to be retried now.
        0x0a09 Retried(MessagesRetried), schema 1, Audit, level 3;
        /// Alerts have begun.
        0x0a0a AlertsRaised(AlertsRaised), schema 1, Control, level 10;
        /// Alerts are over.
        0x0a0b AlertsEnded(AlertsEnded), schema 1, Control, level 10;
        /// An administrator has silenced an alert, or ended its silence.
        0x0a0c AlertSilenced(AlertSilenced), schema 1, Audit, level 10;
        /// A server has declined a message, and has said when to try again.
        0x0a0d Deferred(MessageDeferred), schema 1, Control, level 15;
        /// An administrator has dismissed an alert.
        0x0a0e AlertDismissed(AlertDismissed), schema 1, Audit, level 16;
        /// A user wants mails about alerts, or none.
        0x0a0f AlertMailsChosen(AlertMailsChosen), schema 1, Audit, level 16;
        /// The mail server has accepted a test mail.
        0x0a10 Tested(MailTested), schema 1, Control, level 16;
        /// The webhook has accepted a test message, or has failed to.
        0x0a11 WebhookTested(WebhookTested), schema 1, Control, level 17;
        /// The mail server has not accepted a test mail.
        0x0a12 TestRefused(MailTestRefused), schema 1, Control, level 18;
    }
    /// The cluster's licence.
    License(LicenseEvent) in Box {
        /// The cluster has a licence, or another one than before.
        0x0b01 Applied(LicenseApplied), schema 1, Audit, level 3;
        /// The cluster has no licence any more.
        0x0b02 Removed(LicenseRemoved), schema 1, Audit, level 3;
    }
    /// Servers, their tasks and their copies.
    Compute(ComputeEvent) in Box {
        /// The capabilities of a host's engine service have changed.
        0x0c01 HostCapabilitiesReported(HostCapabilitiesReported) as "HostSurveyed", schema 1, Control, level 4;
        /// A network was added or changed.
        0x0c02 NetworkDefined(NetworkDefined), schema 1, Audit, level 4;
        /// A network was removed.
        0x0c03 NetworkRemoved(NetworkRemoved), schema 1, Audit, level 4;
        /// A server was added, which reserves its name and addresses.
        0x0c04 ServerAdded(ServerAdded) as "VpsAdded", schema 2, Audit, level 7;
        /// The settings of a server changed.
        0x0c05 ServerChanged(ServerChanged) as "VpsChanged", schema 2, Audit, level 7;
        /// A start or a stop of a server was requested.
        0x0c06 ServerPowerSet(ServerPowerSet) as "VpsPowerSet", schema 1, Audit, level 4;
        /// A host reports the condition of its server.
        0x0c07 ServerObserved(ServerObserved) as "VpsObserved", schema 1, Control, level 4;
        /// A server now belongs to another host.
        0x0c08 ServerMoved(ServerMoved) as "VpsMoved", schema 1, Audit, level 4;
        /// A server is gone.
        0x0c09 ServerRemoved(ServerRemoved) as "VpsRemoved", schema 1, Audit, level 4;
        /// A task began.
        0x0c0a TaskStarted(TaskStarted) as "JobStarted", schema 1, Audit, level 4;
        0x0c0b TaskStepDone(TaskStepDone) as "JobStepDone", schema 1, Control, level 4;
        /// An attempt at a step failed, and another one follows.
        0x0c0c TaskStepFailed(TaskStepFailed) as "JobStepFailed", schema 1, Control, level 4;
        /// Another host continues a task.
        0x0c0d TaskHandedOver(TaskHandedOver) as "JobHandedOver", schema 1, Control, level 4;
        /// A task is done or undone.
        0x0c0e TaskEnded(TaskEnded) as "JobEnded", schema 1, Audit, level 4;
        /// Hosts have volumes or snapshots to remove.
        0x0c0f LeftoversNoted(LeftoversNoted), schema 1, Control, level 4;
        /// A host has removed a leftover volume or snapshot.
        0x0c10 LeftoverRemoved(LeftoverRemoved), schema 1, Control, level 4;
        /// A pool holds a recovery point, a backup or a base.
        0x0c11 RecoveryPointKept(RecoveryPointKept) as "PointKept", schema 2, Control, level 7;
        /// A dataset for backups was added or changed.
        0x0c12 DatasetDefined(DatasetDefined), schema 1, Audit, level 4;
        /// A dataset was removed.
        0x0c13 DatasetRemoved(DatasetRemoved), schema 1, Audit, level 4;
        /// A replication job or a backup job was added or changed.
        0x0c14 ScheduleDefined(ScheduleDefined), schema 1, Audit, level 4;
        /// A replication job or a backup job was removed.
        0x0c15 ScheduleRemoved(ScheduleRemoved), schema 1, Audit, level 4;
        /// A run of a schedule was started or skipped.
        0x0c16 RunClaimed(RunClaimed), schema 1, Audit, level 4;
        /// A link has become too slow, or is fast enough again.
        0x0c17 LinkJudged(LinkJudged), schema 1, Control, level 4;
        /// A task has these steps.
        0x0c18 TaskPlanned(TaskPlanned) as "JobPlanned", schema 1, Control, level 5;
        /// The state of a network's bridge on a host has changed.
        0x0c19 BridgeObserved(BridgeObserved), schema 1, Control, level 5;
        /// A network is the cluster's own, or the administrator's.
        0x0c1a NetworkClassified(NetworkClassified), schema 1, Control, level 5;
        /// A pool lacks a snapshot that the log named.
        0x0c1b RecoveryPointLost(RecoveryPointLost) as "PointLost", schema 1, Audit, level 5;
        /// A host has counted the data of a snapshot.
        0x0c1c RecoveryPointMeasured(RecoveryPointMeasured) as "PointMeasured", schema 1, Control, level 5;
        /// A snapshot has passed or failed its restore test.
        0x0c1d RecoveryPointTested(RecoveryPointTested) as "PointChecked", schema 1, Control, level 5;
        /// A schedule's run times restart from a time on the leader's clock.
        0x0c1e SlotsReset(SlotsReset), schema 1, Control, level 5;
        /// A user was granted access to the inside of a server.
        0x0c1f ServerEntered(ServerEntered) as "VpsEntered", schema 1, Audit, level 8;
        /// A new server gets SSH keys, variables or SIP accounts.
        0x0c20 GuestSetupSealed(GuestSetupSealed), schema 1, Control, level 8;
        /// The name servers or the NAT of a network changed.
        0x0c21 NetworkServicesSet(NetworkServicesSet), schema 1, Audit, level 8;
        /// An image was added, or is offered to other customers.
        0x0c22 ImageDefined(ImageDefined), schema 1, Audit, level 8;
        /// A pool holds an unpacked image.
        0x0c23 ImageUnpacked(ImageUnpacked), schema 1, Control, level 8;
        /// An image was removed.
        0x0c24 ImageRemoved(ImageRemoved), schema 1, Audit, level 8;
        /// Quotas of a customer changed.
        0x0c25 QuotasSet(QuotasSet), schema 1, Audit, level 9;
        /// A host reports its memory and the free space in its pools.
        0x0c26 CapacityMeasured(CapacityMeasured), schema 1, Control, level 9;
        /// A pool has become nearly full, or has enough space again.
        0x0c27 PoolJudged(PoolJudged), schema 1, Control, level 9;
        /// The limit on overbooking a host's memory has changed.
        0x0c28 OverbookingSet(OverbookingSet), schema 1, Audit, level 9;
        /// A network got a VLAN, a range for new addresses, or other neighbours.
        0x0c29 NetworkPolicySet(NetworkPolicySet), schema 1, Audit, level 9;
        /// A server's filter has caught other kinds of packets than before.
        0x0c2a PacketsFiltered(PacketsFiltered), schema 1, Control, level 9;
        /// A user removed a labelled snapshot.
        0x0c2b SnapshotRemoved(SnapshotRemoved), schema 1, Audit, level 9;
        /// A server has answered its host's OPTIONS on a port for the first time.
        0x0c2c SipAnswered(SipAnswered), schema 1, Control, level 10;
        /// The failover settings of a replication job changed.
        0x0c2d FailoverSet(FailoverSet), schema 1, Audit, level 11;
        /// A host has set its lease policy.
        0x0c2e LeasePolicySet(LeasePolicySet) as "LeaseTermsSet", schema 1, Control, level 11;
        /// Replicated servers may run without a lease, or have one again.
        0x0c2f LeasesWaived(LeasesWaived), schema 1, Control, level 11;
        /// A task waits for a moment without a call until a deadline.
        0x0c30 TaskDeadlineSet(TaskDeadlineSet) as "JobDeadlineSet", schema 1, Control, level 11;
        /// A host is to be emptied of its servers, or to get them back.
        0x0c31 DrainSet(DrainSet), schema 1, Audit, level 11;
        /// The backups of a dataset are in a restic repository.
        0x0c32 RepositoryDefined(RepositoryDefined), schema 1, Audit, level 12;
        /// The cluster's own state is in a repository.
        0x0c33 StateBackedUp(StateBackedUp), schema 1, Control, level 12;
        /// A new server has its volume already, in an adopted pool.
        0x0c34 ServerAdopted(ServerAdopted) as "VpsAdopted", schema 1, Audit, level 12;
        /// A site was invited, paired or changed.
        0x0c35 SiteDefined(SiteDefined), schema 1, Audit, level 12;
        /// A site was removed.
        0x0c36 SiteRemoved(SiteRemoved), schema 1, Audit, level 12;
        /// A site does not answer, or answers again.
        0x0c37 SiteJudged(SiteJudged), schema 1, Control, level 12;
        /// A source begins to send a recovery point.
        0x0c38 SitePointExpected(SitePointExpected), schema 1, Control, level 12;
        /// A source's recovery point has arrived.
        0x0c39 SitePointReceived(SitePointReceived), schema 1, Control, level 12;
        /// A source has another allowlist.
        0x0c3a SiteAllowlistSet(SiteAllowlistSet), schema 1, Control, level 12;
        /// A server was taken over by a site, or goes back to its source.
        0x0c3b ServerLocationSet(ServerLocationSet) as "WhereaboutsSet", schema 1, Audit, level 12;
        /// The cluster has the state that another one had backed up.
        0x0c3c StateRestored(StateRestored), schema 1, Audit, level 12;
        /// A customer allows or denies a network at its own systems.
        0x0c3d CustomerListed(CustomerListed) as "PartitionListed", schema 1, Audit, level 13;
        /// A network was removed from a list of a customer.
        0x0c3e CustomerDelisted(CustomerDelisted) as "PartitionDelisted", schema 1, Audit, level 13;
        /// A blocked address reaches the systems of one customer.
        0x0c3f CustomerUnblocked(CustomerUnblocked) as "PartitionUnblocked", schema 1, Audit, level 13;
        /// The blocks of an address apply at a customer's systems again.
        0x0c40 UnblockEnded(UnblockEnded), schema 1, Control, level 13;
        /// A customer chose the countries that may reach its systems.
        0x0c41 CustomerCountriesSet(CustomerCountriesSet) as "PartitionCountriesSet", schema 1, Audit, level 13;
        /// A network is offered to customers, or no longer.
        0x0c42 NetworkOffered(NetworkOffered), schema 1, Audit, level 13;
        /// What the servers of a host have used on one day.
        0x0c43 UsageRecorded(UsageRecorded), schema 1, Control, level 13;
        /// A source has reported the state of a server.
        0x0c44 SourceServerSet(SourceServerSet), schema 1, Control, level 16;
        /// A server that a site runs was stopped or started there.
        0x0c45 PowerAtSiteSet(PowerAtSiteSet), schema 1, Control, level 16;
        /// A new server is made from the archive of another one.
        0x0c46 ServerImported(ServerImported) as "VpsImported", schema 1, Control, level 16;
        /// The provider set limits for a customer's servers.
        0x0c47 LimitsImposed(LimitsImposed), schema 1, Audit, level 16;
        /// A task counts for the quotas of the customer who asked for it.
        0x0c48 TaskCharged(TaskCharged) as "JobCharged", schema 1, Control, level 16;
        /// A volume is larger than its server's settings say, or is no longer.
        0x0c49 VolumeMeasured(VolumeMeasured), schema 1, Control, level 16;
        /// A restored state had this server.
        0x0c4a ServerRemembered(ServerRemembered), schema 1, Control, level 16;
        /// The months of usage follow another time zone.
        0x0c4b BillingZoneSet(BillingZoneSet), schema 1, Audit, level 16;
        /// A fault of a host has begun, or is over.
        0x0c4c FaultObserved(FaultObserved), schema 1, Control, level 16;
        /// The phones of an interrupted server are back, or the wait for them is over.
        0x0c4d PhonesCounted(PhonesCounted), schema 1, Control, level 16;
        /// The cluster has other defaults for copies, failover and backups.
        0x0c4e DefaultsSet(DefaultsSet), schema 1, Audit, level 16;
        /// A job follows the defaults, or no longer does.
        0x0c4f DefaultsFollowed(DefaultsFollowed), schema 1, Control, level 16;
        /// The jobs that follow the defaults begin their runs.
        0x0c50 RoundClaimed(RoundClaimed), schema 1, Control, level 16;
        /// Servers are copied without a task.
        0x0c51 RoutinesBegun(RoutinesBegun), schema 1, Control, level 16;
        /// Routine copies have made progress.
        0x0c52 RoutinesAdvanced(RoutinesAdvanced), schema 1, Control, level 16;
        /// A host has removed the snapshots that routine copies displaced.
        0x0c53 SpentPointsRemoved(SpentPointsRemoved), schema 1, Control, level 16;
        /// The cluster leaves the removal of a repository's backups to others, or no longer does.
        0x0c54 RepositoryRemovalSet(RepositoryRemovalSet), schema 1, Audit, level 16;
        /// A task reads a share of a repository's data.
        0x0c55 RepositoryCheckBegun(RepositoryCheckBegun), schema 1, Control, level 16;
        /// A repository is whole or damaged, or refuses removals.
        0x0c56 RepositoryExamined(RepositoryExamined), schema 1, Control, level 16;
        /// The routing of a network's addresses has changed.
        0x0c57 NetworkRoutingSet(NetworkRoutingSet), schema 1, Audit, level 16;
        /// A server has got a forward, or has lost one.
        0x0c58 ForwardSet(ForwardSet), schema 1, Audit, level 16;
        /// A hook has brought an address to a host, or has failed.
        0x0c59 AddressRouted(AddressRouted), schema 1, Control, level 16;
        /// The cluster or a customer has a new retention for calls.
        0x0c5a CallRecordsSet(CallRecordsSet), schema 1, Audit, level 16;
        /// A user reads the calls of a telephone system.
        0x0c5b CallsRead(CallsRead), schema 1, Audit, level 16;
        /// A customer has another display name, contact or note.
        0x0c5c CustomerDescribed(CustomerDescribed) as "PartitionDescribed", schema 1, Audit, level 16;
        /// A user has requested the same work on many servers.
        0x0c5d BatchOrdered(BatchOrdered), schema 1, Audit, level 16;
        /// Items of a batch have begun or ended.
        0x0c5e BatchAdvanced(BatchAdvanced), schema 1, Control, level 16;
        /// The servers that still wait in a batch are skipped.
        0x0c5f BatchCancelled(BatchCancelled), schema 1, Audit, level 16;
        /// The cluster has an ACME account at a CA.
        0x0c60 AcmeSet(AcmeSet), schema 1, Audit, level 16;
        /// The provider has chosen the names for which a customer may get certificates.
        0x0c61 CertificateNamesGiven(CertificateNamesGiven), schema 1, Audit, level 16;
        /// A name was added to a certificate or removed from it, or a renewal was asked for.
        0x0c62 CertificateChanged(CertificateChanged), schema 1, Audit, level 16;
        /// A CA has issued a certificate.
        0x0c63 CertificateIssued(CertificateIssued), schema 1, Control, level 16;
        /// An order for a certificate has failed.
        0x0c64 CertificateFailed(CertificateFailed), schema 1, Control, level 16;
        /// A host has put a certificate into a server, or has failed to.
        0x0c65 CertificateInstalled(CertificateInstalled), schema 1, Control, level 16;
        /// A network is fenced by its gateway, or by a majority.
        0x0c66 NetworkFenceSet(NetworkFenceSet), schema 1, Audit, level 17;
        /// The cluster has a key for its frames on the phones' networks.
        0x0c67 FenceKeySet(FenceKeySet), schema 1, Control, level 17;
        /// The result of a host's probe of a network has changed.
        0x0c68 PathProbed(PathProbed), schema 1, Control, level 17;
        /// The gateway begins or ceases to renew the leases of servers.
        0x0c69 FenceStageSet(FenceStageSet), schema 1, Control, level 17;
        /// A standby host has probed the servers of a silent host on the phones' network.
        0x0c6a ServersAsked(ServersAsked), schema 1, Control, level 17;
        /// A host that was alone has run a server from its recovery point.
        0x0c6b ServerRanAlone(ServerRanAlone) as "VpsRanAlone", schema 1, Audit, level 17;
        /// The deletion of a server can be undone for some days.
        0x0c6c ServerKept(ServerKept) as "VpsKept", schema 1, Control, level 17;
        /// A deleted server comes back.
        0x0c6d ServerUndeleted(ServerUndeleted) as "VpsUndeleted", schema 1, Audit, level 17;
        /// The deletion of a server cannot be undone any more.
        0x0c6e ServerPurged(ServerPurged) as "VpsPurged", schema 1, Audit, level 17;
        /// The removal of a customer can be undone for some days.
        0x0c6f CustomerKept(CustomerKept) as "PartitionKept", schema 1, Control, level 17;
        /// A removed customer comes back.
        0x0c70 CustomerUndeleted(CustomerUndeleted) as "PartitionUndeleted", schema 1, Audit, level 17;
        /// The removal of a customer cannot be undone any more.
        0x0c71 CustomerPurged(CustomerPurged) as "PartitionPurged", schema 1, Audit, level 17;
        /// A reinstalled machine has taken the place of the host that it was.
        0x0c72 HostReplaced(HostReplaced), schema 1, Audit, level 17;
        /// A server serves again after an outage.
        0x0c73 OutageEnded(OutageEnded), schema 1, Control, level 17;
        /// The folder of a repository is on another machine, as a host sees it, or is no longer.
        0x0c74 RepositoryLocated(RepositoryLocated), schema 1, Control, level 17;
        /// A server lacks forwards or names that it had before a restore, a takeover or a change of
        /// owner.
        0x0c75 ReachabilityLost(ReachabilityLost), schema 1, Control, level 17;
        /// A CA has asked for another renewal time.
        0x0c76 RenewalRescheduled(RenewalRescheduled), schema 1, Control, level 17;
        /// A host has found the request limit of a hook's provider.
        0x0c77 HookLimitFound(HookLimitFound), schema 1, Control, level 17;
        /// A host has learned more of its server's calls to foreign and premium numbers.
        0x0c78 CallBaselineLearned(CallBaselineLearned) as "CallHabitsLearned", schema 1, Control, level 17;
        /// The provider has chosen the response to toll fraud for a customer.
        0x0c79 CustomerTollFraudSet(CustomerTollFraudSet) as "PartitionTollsSet", schema 1, Audit, level 17;
        /// A batch runs a command in each of its servers.
        0x0c7a UpdateDefined(UpdateDefined), schema 1, Audit, level 17;
        /// A recovered cluster has a record of the lost one's audit log.
        0x0c7d RecordCarried(RecordCarried), schema 1, Audit, level 18;
        /// An upgrade leaves the settings that were chosen before it.
        0x0c7f ChoicesFound(ChoicesFound), schema 1, Audit, level 18;
        /// The rules have changed for what a network's servers may reach on hosts and in private
        /// networks.
        0x0c84 NetworkReachSet(NetworkReachSet), schema 1, Audit, level 18;
        /// A host has found other public addresses on its machine, or has closed itself to guests.
        0x0c85 PublicAddressesFound(PublicAddressesFound), schema 1, Control, level 18;
        /// The log has the public part of a server's certificate.
        0x0c80 CertificateNoted(CertificateNoted), schema 1, Control, level 18;
        /// The keys of a server's certificates have gone to a copy, or to another customer.
        0x0c81 KeysExposed(KeysExposed), schema 1, Audit, level 18;
        /// A CA has revoked a certificate, or has declined to.
        0x0c8a CertificateRevoked(CertificateRevoked), schema 1, Audit, level 18;
        /// A user has chosen which tunnels are encrypted, or has asked for new keys.
        0x0c82 EncryptionSet(EncryptionSet), schema 1, Audit, level 18;
        /// A host has new keys, or its tunnels have changed their encryption.
        0x0c83 EncryptionObserved(EncryptionObserved), schema 1, Control, level 18;
        /// A user has chosen the account for a server's test calls.
        0x0c90 TestCallSet(TestCallSet), schema 1, Audit, level 18;
        /// A host has made a test call to a server.
        0x0c91 TestCallMade(TestCallMade), schema 1, Audit, level 18;
        /// A host has learned how its server writes numbers for its carriers.
        0x0c92 DiallingLearned(DiallingLearned), schema 1, Control, level 18;
        /// The cluster or a customer has another home country.
        0x0c93 HomeCountrySet(HomeCountrySet), schema 1, Audit, level 18;
        /// A user has found a server's stopped calls legitimate.
        0x0c94 TollCallsAllowed(TollCallsAllowed) as "TollsAllowed", schema 1, Audit, level 18;
    }
}
