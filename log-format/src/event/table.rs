//! The table of events. A new event is a struct in its family's file and a row here. The compiler
//! then names the folds that have to handle it, and the place for its sentence.
//!
//! A row begins with the number on disk, the variant, the struct and, after `as`, a released name
//! that differs from the struct's. The columns follow in this order:
//!
//! | column | says |
//! |---|---|
//! | `schema` | the newest version of the payload |
//! | `class` | how long the event is kept: a [`Class`] |
//! | `level` | the level that a cluster needs for this schema; 0 if left out |
//! | `group` | the filter of the console that finds it: a [`Group`], or `none` |
//! | `action` | its name in the audit log, or `none` for observations and bookkeeping |
//! | `targets` | with an action: what it applies to, each as `"kind"` or `"kind" in "field"` |
//! | `owner` | with an action: whose record it is, an [`Owner`] |
//! | `subjects` | the fields that name an [`EventSubject`], or a function of `subjects.rs` |
//! | `readers` | which of the provider's users see it: [`Readers`] |
//! | `shown_to_customer` | whether the customer that it names sees it; not if left out |
//! | `backup` | what a backup of the cluster's state keeps: a [`BackupRule`] |
//! | `undo` | what the undo of a removal does with its effects: an [`Undo`] |

use super::declare::*;
use super::subjects::NamesSubjects;
use super::*;
use crate::codec::{self, CodecError};
use crate::ids::Level;
use crate::readers::texts::{Rewrite, Rewriting};

// Why a backup of the state leaves an event out.
const REMOVED: &str = "the present values lack what was removed";
const IN_SERVER_BACKUP: &str = "ServerRemembered has the settings, and a backup the data";
const SETTINGS_SUFFICE: &str = "a recovered cluster gets the settings themselves";
const LOST_CERTIFICATES: &str = "it is about the certificates of the lost cluster's servers";
const CARRIED_ON: &str = "it is carried on with the audit log";
const ATTACK_DATA: &str = "attack data must not outlast its erasure";
const ENDS_BY_ITSELF: &str = "it ends by itself";
const LOST_HOSTS: &str = "it is about a lost host";
const LOST_LOG: &str = "it is about the lost log";
const LOST_SESSIONS: &str = "sessions end with their cluster";
const ONLY_AUDITED: &str = "only the audit log needs it";
const OWN_MESSAGES: &str = "the new cluster sends its own messages, and raises its own alerts";
const FOUND_AGAIN: &str = "the new cluster finds it out again";
const LOST_SERVER: &str = "it is about a lost server, and a restored one is another";
const LOST_WORK: &str = "it is about work on the lost hosts";
const LOST_POOLS: &str = "the pools are lost, and a repository lists its own backups";
const ONE_SOURCE: &str = "a site must not take two clusters for one source";

// Why the undo of a removal does not bring its effects back.
const SECRETS_DESTROYED: &str = "a removal destroys the secrets of its users";
const NEW_USER: &str = "a user who comes back is a new one, and chooses his mails again";

events! {
    /// Reports of sensors.
    Attack(AttackEvent) {
        /// A rule was triggered.
        0x0101 Observed(AttackObserved) {
            schema: 4, class: Attack, group: Attacks,
            action: none, subjects: [source], readers: System,
            backup: Not(ATTACK_DATA), undo: Remains,
        }
        /// Failed authentications below or above the threshold, batched.
        0x0102 AuthFailuresCounted(AuthFailuresCounted) as "StrikesCounted" {
            schema: 3, class: Attack, group: Attacks,
            action: none, subjects: [deltas], readers: System,
            backup: Not(ATTACK_DATA), undo: Unconcerned,
        }
        /// An observation worth reporting that is no attack.
        0x0103 Noted(NoteObserved) {
            schema: 2, class: Attack, group: Attacks,
            action: none, subjects: [source], readers: System,
            backup: Not(ATTACK_DATA), undo: Remains,
        }
        /// Sources have working accounts or a trunk at telephone systems.
        0x0104 KnownSourcesSeen(KnownSourcesSeen) as "StandingSeen" {
            schema: 1, class: Attack, level: 6, group: Attacks,
            action: none, subjects: [pairs], readers: System,
            backup: Not(ATTACK_DATA), undo: Remains,
        }
        /// A block at one telephone system lets these phones through.
        0x0105 PhonesSpared(PhonesSpared) {
            schema: 1, class: Attack, level: 16, group: Attacks,
            action: none, subjects: of_spared_phones, readers: System,
            backup: Not(ATTACK_DATA), undo: Remains,
        }
    }
    /// Blocks, and the lists of allowed and denied addresses.
    Denylist(DenylistEvent) {
        /// A dynamic block began.
        0x0201 AddressBlocked(AddressBlocked) {
            schema: 4, class: Control, group: Blocks,
            action: "address.block", targets: ["address" in "source", "address" in "network"],
            owner: System,
            subjects: of_block, readers: System,
            backup: Not(ENDS_BY_ITSELF), undo: Remains,
        }
        /// All blocks of an address ended.
        0x0202 AddressReleased(AddressReleased) {
            schema: 1, class: Control, group: Blocks,
            action: "address.unblock", targets: ["address" in "source", "address" in "network"],
            owner: System,
            subjects: [source], readers: System,
            backup: Not(ENDS_BY_ITSELF), undo: Unconcerned,
        }
        /// An address or network is blocked until a given time or for good.
        0x0203 AddressDenied(AddressDenied) {
            schema: 5, class: Control, group: Lists,
            action: "address.deny", targets: ["address" in "source", "address" in "network"],
            owner: System,
            subjects: [network], readers: System,
            backup: HistoryAndPresent, undo: Unconcerned,
        }
        /// An address or network is never blocked.
        0x0204 AddressAllowed(AddressAllowed) {
            schema: 1, class: Control, group: Lists,
            action: "address.allow", targets: ["address" in "source", "address" in "network"],
            owner: System,
            subjects: [network], readers: System,
            backup: History, undo: Unconcerned,
        }
        /// An address or network was removed from a list.
        0x0205 AddressDelisted(AddressDelisted) {
            schema: 1, class: Control, group: Lists,
            action: "address.delist", targets: ["address" in "source", "address" in "network"],
            owner: System,
            subjects: [network], readers: System,
            backup: History, undo: Unconcerned,
        }
    }
    /// Changes of the cluster's settings.
    Settings(SettingsEvent) {
        /// An administrator changed settings.
        0x0301 Changed(SettingsChanged) {
            schema: 4, class: Audit, group: Settings,
            action: "settings.change", targets: [], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
        /// The cluster uses another GeoIP database.
        0x0302 GeoDatabaseChosen(GeoDatabaseChosen) {
            schema: 1, class: Audit, group: Settings,
            action: "geo-database.choose", targets: ["geo-database" in "digest"], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
        /// A telephone system was named or renamed.
        0x0303 EndpointNamed(EndpointNamed) {
            schema: 1, class: Audit, level: 1, group: Settings,
            action: "endpoint.name", targets: ["endpoint" in "network"], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Repeated,
        }
        /// A telephone system's name was removed.
        0x0304 EndpointUnnamed(EndpointUnnamed) {
            schema: 1, class: Audit, level: 1, group: Settings,
            action: "endpoint.unname", targets: ["endpoint" in "network"], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Remains,
        }
        /// An administrator made an address an unknown source at all telephone systems.
        0x0305 KnownSourceRemoved(KnownSourceRemoved) as "StandingRemoved" {
            schema: 1, class: Audit, level: 6, group: Lists,
            action: "partner.remove", targets: ["address" in "source", "address" in "network"],
            owner: System,
            subjects: [source], readers: System,
            backup: Not(ATTACK_DATA), undo: Unconcerned,
        }
        /// The cluster keeps the URL of the webhook or of a feed sealed.
        0x0306 UrlSealed(UrlSealed) {
            schema: 1, class: Audit, level: 18, group: Lists,
            action: "url.seal", targets: ["feed"], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
    }
    /// Hosts of the cluster.
    Host(HostEvent) {
        /// A host belongs to the cluster.
        0x0401 Enrolled(HostEnrolled) {
            schema: 2, class: Control, group: Hosts,
            action: "host.add", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// A host answers again.
        0x0402 Active(HostActive) {
            schema: 1, class: Control, group: Hosts,
            action: "host.mark-active", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// A host has not answered for too long.
        0x0403 Inactive(HostInactive) {
            schema: 1, class: Control, group: Hosts,
            action: "host.mark-inactive", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// A host no longer belongs to the cluster.
        0x0404 Removed(HostRemoved) {
            schema: 1, class: Control, group: Hosts,
            action: "host.remove", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// A host signs chapter seals with this key from now on.
        0x0405 KeyAnnounced(HostKeyAnnounced) {
            schema: 1, class: Control, group: Hosts,
            action: "host.announce-key", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// A host's spool was full and dropped observations.
        0x0406 SpoolDropped(SpoolDropped) {
            schema: 1, class: Control, group: Hosts,
            action: "host.drop-observations", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// An operator made a host stop or resume blocking, at its own console.
        0x0407 Switched(HostSwitched) {
            schema: 1, class: Audit, group: Settings,
            action: "host.switch", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// Another host tested whether this one's firewall protects a system.
        0x0408 ProtectionTested(ProtectionTested) {
            schema: 1, class: Control, group: Hosts,
            action: "host.test", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// An administrator excluded a host from protection, or ended that.
        0x0409 ModeSet(HostModeSet) {
            schema: 1, class: Audit, level: 1, group: Settings,
            action: "host.set-mode", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// A host runs another version of Palisade, or another kernel.
        0x040a VersionsReported(HostVersionsReported) {
            schema: 1, class: Control, level: 15, group: Hosts,
            action: none, subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// A host has other addresses.
        0x040b Renumbered(HostRenumbered) {
            schema: 1, class: Audit, level: 17, group: Hosts,
            action: "host.renumber", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
    }
    /// Join tokens, certificate authorities, and forced repairs of the cluster.
    Membership(MembershipEvent) {
        /// A join token admits one host.
        0x0501 JoinTokenIssued(JoinTokenIssued) {
            schema: 1, class: Audit, group: Hosts,
            action: "join-token.create", targets: ["join-token" in "token"], owner: System,
            subjects: [], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// A join token was revoked.
        0x0502 JoinTokenRevoked(JoinTokenRevoked) {
            schema: 1, class: Audit, group: Hosts,
            action: "join-token.revoke", targets: ["join-token" in "token"], owner: System,
            subjects: [], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// Certificates of this CA are trusted.
        0x0503 AuthorityAdded(AuthorityAdded) {
            schema: 1, class: Audit, group: Hosts,
            action: "authority.add", targets: [], owner: System,
            subjects: [], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// Certificates of this CA are no longer trusted.
        0x0504 AuthorityRetired(AuthorityRetired) {
            schema: 1, class: Audit, group: Hosts,
            action: "authority.retire", targets: ["authority" in "key_hash"], owner: System,
            subjects: [], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// One host continued alone as a new cluster, on an operator's order.
        0x0505 ClusterForced(ClusterForced) {
            schema: 1, class: Audit, group: Hosts,
            action: "cluster.force", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
        /// The damaged end of a host's log was cut off, on an operator's order.
        0x0506 TailLossAccepted(TailLossAccepted) {
            schema: 1, class: Audit, group: Hosts,
            action: "log.accept-loss", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
        /// Every member reads newer kinds of events.
        0x0507 LevelRaised(LevelRaised) {
            schema: 1, class: Audit, level: 1, group: Log,
            action: "cluster.raise-level", targets: [], owner: System,
            subjects: [], readers: System,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
        /// The log's time is ahead of the leader's clock.
        0x0508 LogRanAhead(LogRanAhead) {
            schema: 1, class: Control, level: 1, group: Log,
            action: none, subjects: [], readers: System,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
    }
    /// The log's own bookkeeping.
    Chapter(ChapterEvent) {
        /// Every host seals this part of the log.
        0x0601 Cut(ChapterCut) {
            schema: 1, class: Control, group: Log,
            action: none, subjects: [], readers: System,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
        /// The leader's seal of a chapter; a host with another seal stops.
        0x0602 Sealed(ChapterSealed) {
            schema: 1, class: Control, group: Log,
            action: none, subjects: [], readers: System,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
        /// A host signed a seal.
        0x0603 Witnessed(SealWitnessed) {
            schema: 1, class: Control, group: Log,
            action: none, subjects: [host], readers: System,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
        /// The attack data of old chapters is erased.
        0x0604 Erased(RetentionCut) {
            schema: 1, class: Audit, group: Log,
            action: "attacks.erase", targets: ["chapter"], owner: System,
            subjects: [], readers: System,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
        /// Counts that remain of attack data that is about to be erased.
        0x0605 RolledUp(AttackRolledUp) {
            schema: 1, class: Control, group: Attacks,
            action: none, subjects: [], readers: System,
            backup: Not(ATTACK_DATA), undo: Remains,
        }
        /// A host has saved the state at the end of a chapter.
        0x0606 StateSaved(StateSaved) {
            schema: 1, class: Control, level: 17, group: Log,
            action: none, subjects: [host], readers: System,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
    }
    /// Sign-ins, sessions and credentials.
    Access(AccessEvent) {
        /// A user signed in.
        0x0701 SignedIn(SignedIn) {
            schema: 1, class: Audit, level: 1, group: Access,
            action: "session.sign-in", targets: ["session"], owner: System,
            subjects: [address], readers: Auditors,
            backup: Not(LOST_SESSIONS), undo: Unconcerned,
        }
        0x0702 SignInsFailed(SignInsFailed) {
            schema: 1, class: Audit, level: 1, group: Access,
            action: "session.sign-in", targets: ["host"], owner: System,
            subjects: [addresses], readers: Auditors,
            backup: Not(LOST_SESSIONS), undo: Unconcerned,
        }
        0x0703 SessionsEnded(SessionsEnded) {
            schema: 1, class: Audit, level: 1, group: Access,
            action: "session.end", targets: ["session" in "sessions"], owner: Author,
            subjects: [], readers: Auditors,
            backup: Not(LOST_SESSIONS), undo: Lost(SECRETS_DESTROYED),
        }
        /// The caller and credential behind the other events of the entry.
        0x0704 ChangeRequested(ChangeRequested) {
            schema: 1, class: Audit, level: 1, group: none,
            action: "request.no-change", targets: [], owner: Author,
            subjects: [], readers: Auditors,
            backup: Not(ONLY_AUDITED), undo: Remains,
        }
    }
    /// Blocklists of other publishers.
    Feed(FeedEvent) {
        /// A feed was added or its subscription changed, or it is to be fetched at once.
        0x0801 Subscribed(FeedSubscribed) {
            schema: 1, class: Audit, group: Lists,
            action: "feed.subscribe", targets: ["feed"], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
        /// The cluster no longer follows a feed.
        0x0802 Unsubscribed(FeedUnsubscribed) {
            schema: 1, class: Audit, group: Lists,
            action: "feed.unsubscribe", targets: ["feed"], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
        /// A feed was fetched; its entries are in a shared file.
        0x0803 Refreshed(FeedRefreshed) {
            schema: 1, class: Control, group: Lists,
            action: "feed.refresh", targets: ["feed"], owner: System,
            subjects: [], readers: System,
            backup: Not(FOUND_AGAIN), undo: Unconcerned,
        }
        /// A feed was not fetched, or its new file is suspicious; the last file stays in force.
        0x0804 Failed(FeedFailed) {
            schema: 1, class: Control, group: Lists,
            action: "feed.refresh", targets: ["feed"], owner: System,
            subjects: [], readers: System,
            backup: Not(FOUND_AGAIN), undo: Unconcerned,
        }
    }
    /// Users, their rights and their requests.
    Account(AccountEvent) in Box {
        /// A customer was added.
        0x0901 CustomerCreated(CustomerCreated) as "PartitionCreated" {
            schema: 1, class: Audit, level: 2, group: none,
            action: "partition.add", targets: ["partition"], owner: Customer,
            subjects: [customer], readers: Auditors, shown_to_customer: true,
            backup: History, undo: Repeated,
        }
        /// A customer was removed.
        0x0902 CustomerRemoved(CustomerRemoved) as "PartitionRemoved" {
            schema: 1, class: Audit, level: 2, group: none,
            action: "partition.remove", targets: ["partition"], owner: Customer,
            subjects: [customer], readers: Auditors,
            backup: History, undo: Unconcerned,
        }
        /// A custom role was added or changed.
        0x0903 RoleDefined(RoleDefined) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "role.add", targets: ["role"], owner: Customer,
            subjects: [role.customer], readers: Auditors,
            backup: History, undo: Repeated,
        }
        /// A custom role was removed.
        0x0904 RoleRemoved(RoleRemoved) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "role.remove", targets: ["role"], owner: Customer,
            subjects: [role.customer], readers: Auditors,
            backup: History, undo: Remains,
        }
        /// A user was added.
        0x0905 UserCreated(UserCreated) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "user.add", targets: ["user" in "email"], owner: User,
            subjects: of_new_user, readers: Auditors,
            backup: History, undo: Repeated,
        }
        /// A user was edited, suspended or activated.
        0x0906 UserChanged(UserChanged) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "user.change", targets: ["user" in "email"], owner: User,
            subjects: of_changed_user, readers: Auditors,
            backup: History, undo: Repeated,
        }
        /// A user was removed.
        0x0907 UserRemoved(UserRemoved) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "user.remove", targets: ["user" in "email"], owner: User,
            subjects: [user], readers: Auditors,
            backup: History, undo: Remains,
        }
        /// A user may set a password through a link.
        0x0908 PasswordLinkIssued(PasswordLinkIssued) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "password.issue-link", targets: ["user" in "email"], owner: User,
            subjects: [user], readers: Auditors,
            backup: History, undo: Lost(SECRETS_DESTROYED),
        }
        /// A user has a new password.
        0x0909 PasswordSet(PasswordSet) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "password.set", targets: ["user" in "email"], owner: User,
            subjects: [user], readers: Auditors,
            backup: History, undo: Lost(SECRETS_DESTROYED),
        }
        /// A user set up a second factor.
        0x090a TotpEnrolled(TotpEnrolled) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "second-factor.add", targets: ["user" in "email"], owner: User,
            subjects: [user], readers: Auditors,
            backup: History, undo: Lost(SECRETS_DESTROYED),
        }
        /// A user has no second factor any more.
        0x090b TotpRemoved(TotpRemoved) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "second-factor.remove", targets: ["user" in "email"], owner: User,
            subjects: [user], readers: Auditors,
            backup: History, undo: Lost(SECRETS_DESTROYED),
        }
        /// A second factor was wrong.
        0x090c TotpFailed(TotpFailed) {
            schema: 1, class: Audit, level: 2, group: Access,
            action: "session.sign-in", targets: ["user" in "email"], owner: User,
            subjects: [user], readers: Auditors,
            backup: Not(LOST_SESSIONS), undo: Lost(SECRETS_DESTROYED),
        }
        /// A user signed in with a password.
        0x090d UserSignedIn(UserSignedIn) {
            schema: 1, class: Audit, level: 2, group: Access,
            action: "session.sign-in", targets: ["user" in "email"], owner: User,
            subjects: [user], readers: Auditors,
            backup: Not(LOST_SESSIONS), undo: Remains,
        }
        /// An API token was created.
        0x090e ApiTokenCreated(ApiTokenCreated) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "token.create", targets: ["token", "token" in "tokens", "user" in "email"],
            owner: User,
            subjects: [user], readers: Auditors,
            backup: History, undo: Lost(SECRETS_DESTROYED),
        }
        /// API tokens were revoked.
        0x090f ApiTokensRevoked(ApiTokensRevoked) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "token.revoke", targets: ["token", "token" in "tokens", "user" in "email"],
            owner: User,
            subjects: [user], readers: Auditors,
            backup: History, undo: Lost(SECRETS_DESTROYED),
        }
        /// API tokens were used.
        0x0910 ApiTokensUsed(ApiTokensUsed) {
            schema: 1, class: Control, level: 2, group: none,
            action: none, subjects: [], readers: Auditors,
            backup: Not(LOST_SESSIONS), undo: Lost(SECRETS_DESTROYED),
        }
        /// The user and the request behind the other events of the entry.
        0x0911 CallerIdentified(CallerIdentified) {
            schema: 1, class: Audit, level: 2, group: none,
            action: none, subjects: of_caller, readers: Auditors,
            backup: Not(ONLY_AUDITED), undo: Remains,
        }
        /// A request that has no entry of its own.
        0x0912 RequestNoted(RequestNoted) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "request.run", targets: [], owner: Author,
            subjects: [caller], readers: Auditors,
            backup: Not(ONLY_AUDITED), undo: Remains,
        }
        /// The retention of audit records has changed.
        0x0913 AuditRetentionSet(AuditRetentionSet) {
            schema: 1, class: Audit, level: 2, group: none,
            action: "audit.set-retention", targets: [], owner: System,
            subjects: [], readers: Auditors,
            backup: History, undo: Unconcerned,
        }
        /// A customer was suspended, or is being removed.
        0x0914 CustomerSuspended(CustomerSuspended) as "PartitionSuspended" {
            schema: 1, class: Audit, level: 13, group: none,
            action: "partition.suspend", targets: ["partition"], owner: Customer,
            subjects: [customer, running], readers: Auditors, shown_to_customer: true,
            backup: History, undo: Restored,
        }
        /// A customer was resumed.
        0x0915 CustomerResumed(CustomerResumed) as "PartitionResumed" {
            schema: 1, class: Audit, level: 13, group: none,
            action: "partition.resume", targets: ["partition"], owner: Customer,
            subjects: [customer], readers: Auditors, shown_to_customer: true,
            backup: History, undo: Remains,
        }
        /// Sessions were used, so they stay open on every host.
        0x0916 SessionsUsed(SessionsUsed) {
            schema: 1, class: Control, level: 15, group: none,
            action: none, subjects: [], readers: Auditors,
            backup: Not(LOST_SESSIONS), undo: Lost(SECRETS_DESTROYED),
        }
        /// Routine and automatic blocks that earlier versions wrote expire, too.
        0x0917 OldEventsExpire(OldEventsExpire) {
            schema: 1, class: Audit, level: 17, group: none,
            action: "audit.expire-old", targets: [], owner: System,
            subjects: [], readers: Auditors,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
    }
    /// Alerts, mail settings, and the outbox of mails and webhook messages.
    Mail(MailEvent) in Box {
        /// The cluster's mail server was set, changed or removed.
        0x0a01 ServerSet(MailServerSet) {
            schema: 2, class: Audit, level: 15, group: Mail,
            action: "mail.set-server", targets: [], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
        /// An administrator changed the notifications.
        0x0a02 NotificationsSet(NotificationsSet) {
            schema: 1, class: Audit, level: 3, group: Mail,
            action: "notifications.change", targets: [], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
        /// A user chose notifications.
        0x0a03 Chosen(MailChosen) {
            schema: 1, class: Audit, level: 3, group: Mail,
            action: "notifications.choose", targets: ["user" in "email"], owner: User,
            subjects: [user], readers: Auditors,
            backup: History, undo: Lost(NEW_USER),
        }
        /// An administrator asked for log-in details to be mailed to a user.
        0x0a04 LoginOrdered(LoginMailOrdered) {
            schema: 1, class: Audit, level: 3, group: Mail,
            action: "mail.send-login", targets: ["user" in "email"], owner: User,
            subjects: [user], readers: Auditors,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
        /// Messages wait in the outbox.
        0x0a05 Queued(MessagesQueued) {
            schema: 1, class: Control, level: 3, group: Mail,
            action: none, subjects: [], readers: ByContent,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
        /// A host sends a message now.
        0x0a06 Claimed(MessageClaimed) {
            schema: 1, class: Control, level: 3, group: Mail,
            action: none, subjects: [], readers: System,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
        /// The server accepted a message.
        0x0a07 Sent(MessageSent) {
            schema: 1, class: Control, level: 3, group: Mail,
            action: none, subjects: [], readers: System,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
        /// An attempt to send a message failed. The mail server's answer may quote the address.
        0x0a08 Failed(MessageFailed) {
            schema: 1, class: Control, level: 3, group: Mail,
            action: none, subjects: [], readers: AllCustomers,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
        /// An administrator asked for all waiting and failed messages to be retried now.
        0x0a09 Retried(MessagesRetried) {
            schema: 1, class: Audit, level: 3, group: Mail,
            action: "outbox.retry", targets: [], owner: System,
            subjects: [], readers: System,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
        /// Alerts have begun.
        0x0a0a AlertsRaised(AlertsRaised) {
            schema: 1, class: Control, level: 10, group: Alerts,
            action: none, subjects: [alerts], readers: OfSubjects, shown_to_customer: true,
            backup: Not(OWN_MESSAGES), undo: Remains,
        }
        /// Alerts are over.
        0x0a0b AlertsEnded(AlertsEnded) {
            schema: 1, class: Control, level: 10, group: Alerts,
            action: none, subjects: [alerts], readers: OfSubjects, shown_to_customer: true,
            backup: Not(OWN_MESSAGES), undo: Remains,
        }
        /// An administrator has silenced an alert, or ended its silence.
        0x0a0c AlertSilenced(AlertSilenced) {
            schema: 1, class: Audit, level: 10, group: Alerts,
            action: "alert.silence", targets: ["alert"], owner: System,
            subjects: [], readers: System,
            backup: Not(ENDS_BY_ITSELF), undo: Unconcerned,
        }
        /// A server has declined a message, and has said when to try again.
        0x0a0d Deferred(MessageDeferred) {
            schema: 1, class: Control, level: 15, group: Mail,
            action: none, subjects: [], readers: AllCustomers,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
        /// An administrator has dismissed an alert.
        0x0a0e AlertDismissed(AlertDismissed) {
            schema: 1, class: Audit, level: 16, group: Alerts,
            action: "alert.dismiss", targets: ["alert"], owner: System,
            subjects: [], readers: System,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
        /// A user wants mails about alerts, or none.
        0x0a0f AlertMailsChosen(AlertMailsChosen) {
            schema: 1, class: Audit, level: 16, group: Mail,
            action: "notifications.choose", targets: ["user" in "email"], owner: User,
            subjects: [user], readers: Auditors,
            backup: History, undo: Lost(NEW_USER),
        }
        /// The mail server has accepted a test mail.
        0x0a10 Tested(MailTested) {
            schema: 1, class: Control, level: 16, group: Mail,
            action: none, subjects: [], readers: System,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
        /// The webhook has accepted a test message, or has failed to.
        0x0a11 WebhookTested(WebhookTested) {
            schema: 1, class: Control, level: 17, group: Mail,
            action: none, subjects: [], readers: System,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
        /// The mail server has not accepted a test mail.
        0x0a12 TestRefused(MailTestRefused) {
            schema: 1, class: Control, level: 18, group: Mail,
            action: none, subjects: [], readers: System,
            backup: Not(OWN_MESSAGES), undo: Unconcerned,
        }
    }
    /// The cluster's licence.
    License(LicenseEvent) in Box {
        /// The cluster has a licence, or another one than before.
        0x0b01 Applied(LicenseApplied) {
            schema: 1, class: Audit, level: 3, group: Hosts,
            action: "license.apply", targets: ["license"], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
        /// The cluster has no licence any more.
        0x0b02 Removed(LicenseRemoved) {
            schema: 1, class: Audit, level: 3, group: Hosts,
            action: "license.remove", targets: ["license"], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
    }
    /// Servers, their tasks and their copies.
    Compute(ComputeEvent) in Box {
        /// The capabilities of a host's engine service have changed.
        0x0c01 HostCapabilitiesReported(HostCapabilitiesReported) as "HostSurveyed" {
            schema: 1, class: Control, level: 4, group: Servers,
            action: none, subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// A network was added or changed.
        0x0c02 NetworkDefined(NetworkDefined) {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "network.define", targets: ["network" in "name"], owner: System,
            subjects: [network.customer], readers: OfSubjects,
            backup: History, undo: Repeated,
        }
        /// A network was removed.
        0x0c03 NetworkRemoved(NetworkRemoved) {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "network.remove", targets: ["network" in "name"], owner: System,
            subjects: [], readers: OfNetwork(name),
            backup: History, undo: Remains,
        }
        /// A server was added, which reserves its name and addresses.
        0x0c04 ServerAdded(ServerAdded) as "VpsAdded" {
            schema: 2, class: Audit, level: 7, group: Servers,
            action: "vps.add", targets: ["vps"], owner: Customer,
            subjects: of_new_server, readers: OfSubjects, shown_to_customer: true,
            backup: Not(IN_SERVER_BACKUP), undo: Repeated,
        }
        /// The settings of a server changed.
        0x0c05 ServerChanged(ServerChanged) as "VpsChanged" {
            schema: 2, class: Audit, level: 7, group: Servers,
            action: "vps.change", targets: ["vps"], owner: Customer,
            subjects: of_changed_server, readers: OfSubjects, shown_to_customer: true,
            backup: Not(IN_SERVER_BACKUP), undo: Repeated,
        }
        /// A start or a stop of a server was requested.
        0x0c06 ServerPowerSet(ServerPowerSet) as "VpsPowerSet" {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "vps.start", targets: ["vps"], owner: Customer,
            subjects: [subject], readers: OfSubjects, shown_to_customer: true,
            backup: Not(LOST_SERVER), undo: Repeated,
        }
        /// A host reports the condition of its server.
        0x0c07 ServerObserved(ServerObserved) as "VpsObserved" {
            schema: 1, class: Control, level: 4, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects, shown_to_customer: true,
            backup: Not(LOST_SERVER), undo: Renewed,
        }
        /// A server now belongs to another host.
        0x0c08 ServerMoved(ServerMoved) as "VpsMoved" {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "vps.switch-host", targets: ["vps"], owner: Customer,
            subjects: [subject, to.host], readers: OfSubjects, shown_to_customer: true,
            backup: Not(LOST_SERVER), undo: Renewed,
        }
        /// A server is gone.
        0x0c09 ServerRemoved(ServerRemoved) as "VpsRemoved" {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "vps.remove", targets: ["vps"], owner: Customer,
            subjects: [subject], readers: OfSubjects, shown_to_customer: true,
            backup: Not(IN_SERVER_BACKUP), undo: Unconcerned,
        }
        /// A task began.
        0x0c0a TaskStarted(TaskStarted) as "JobStarted" {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "task.start", targets: ["vps", "image", "task" in "job"], owner: Customer,
            subjects: [subject, task, at.host, work], readers: ByContent, shown_to_customer: true,
            backup: Not(LOST_WORK), undo: Remains,
        }
        0x0c0b TaskStepDone(TaskStepDone) as "JobStepDone" {
            schema: 1, class: Control, level: 4, group: Servers,
            action: none, subjects: [task], readers: OfTask(task),
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// An attempt at a step failed, and another one follows.
        0x0c0c TaskStepFailed(TaskStepFailed) as "JobStepFailed" {
            schema: 1, class: Control, level: 4, group: Servers,
            action: none, subjects: [task], readers: OfTask(task),
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// Another host continues a task.
        0x0c0d TaskHandedOver(TaskHandedOver) as "JobHandedOver" {
            schema: 1, class: Control, level: 4, group: Servers,
            action: none, subjects: [task, to.host], readers: OfTask(task),
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// A task is done or undone.
        0x0c0e TaskEnded(TaskEnded) as "JobEnded" {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "task.end", targets: ["vps", "image", "task" in "job"], owner: Customer,
            subjects: [subject, task], readers: OfSubjects, shown_to_customer: true,
            backup: Not(LOST_WORK), undo: Remains,
        }
        /// Hosts have volumes or snapshots to remove.
        0x0c0f LeftoversNoted(LeftoversNoted) {
            schema: 1, class: Control, level: 4, group: Servers,
            action: "point.remove", targets: ["point"], owner: System,
            subjects: [task, leftovers], readers: ByContent,
            backup: Not(LOST_POOLS), undo: Unconcerned,
        }
        /// A host has removed a leftover volume or snapshot.
        0x0c10 LeftoverRemoved(LeftoverRemoved) {
            schema: 1, class: Control, level: 4, group: Servers,
            action: none, subjects: [leftover.server, leftover.place.host], readers: ByContent,
            backup: Not(LOST_POOLS), undo: Unconcerned,
        }
        /// A pool holds a recovery point, a backup or a base.
        0x0c11 RecoveryPointKept(RecoveryPointKept) as "PointKept" {
            schema: 2, class: Control, level: 7, group: Servers,
            action: none, subjects: [point], readers: OfSubjects,
            backup: Not(LOST_POOLS), undo: Remains,
        }
        /// A dataset for backups was added or changed.
        0x0c12 DatasetDefined(DatasetDefined) {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "dataset.add", targets: ["dataset" in "name"], owner: System,
            subjects: [], readers: System,
            backup: Present, undo: Unconcerned,
        }
        /// A dataset was removed.
        0x0c13 DatasetRemoved(DatasetRemoved) {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "dataset.remove", targets: ["dataset" in "name"], owner: System,
            subjects: [], readers: System,
            backup: Not(REMOVED), undo: Unconcerned,
        }
        /// A replication job or a backup job was added or changed.
        0x0c14 ScheduleDefined(ScheduleDefined) {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "schedule.define", targets: ["schedule"], owner: System,
            subjects: [schedule.selection], readers: ByContent,
            backup: Present, undo: Repeated,
        }
        /// A replication job or a backup job was removed.
        0x0c15 ScheduleRemoved(ScheduleRemoved) {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "schedule.remove", targets: ["schedule"], owner: System,
            subjects: [], readers: System,
            backup: Not(REMOVED), undo: Remains,
        }
        /// A run of a schedule was started or skipped.
        0x0c16 RunClaimed(RunClaimed) {
            schema: 1, class: Audit, level: 4, group: Servers,
            action: "schedule.run", targets: ["schedule"], owner: System,
            subjects: [servers], readers: System,
            backup: Not(LOST_WORK), undo: Renewed,
        }
        /// A link has become too slow, or is fast enough again.
        0x0c17 LinkJudged(LinkJudged) {
            schema: 1, class: Control, level: 4, group: Servers,
            action: none, subjects: [], readers: System,
            backup: Not(FOUND_AGAIN), undo: Renewed,
        }
        /// A task has these steps.
        0x0c18 TaskPlanned(TaskPlanned) as "JobPlanned" {
            schema: 1, class: Control, level: 5, group: Servers,
            action: none, subjects: [task], readers: OfTask(task),
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// The state of a network's bridge on a host has changed.
        0x0c19 BridgeObserved(BridgeObserved) {
            schema: 1, class: Control, level: 5, group: Servers,
            action: none, subjects: [host], readers: OfNetwork(network),
            backup: Not(FOUND_AGAIN), undo: Renewed,
        }
        /// A network is the cluster's own, or the administrator's.
        0x0c1a NetworkClassified(NetworkClassified) {
            schema: 1, class: Control, level: 5, group: Servers,
            action: none, subjects: [], readers: OfNetwork(network),
            backup: Not(FOUND_AGAIN), undo: Renewed,
        }
        /// A pool lacks a snapshot that the log named.
        0x0c1b RecoveryPointLost(RecoveryPointLost) as "PointLost" {
            schema: 1, class: Audit, level: 5, group: Servers,
            action: "point.lose", targets: ["vps", "point"], owner: Customer,
            subjects: [subject, place.host], readers: OfSubjects,
            backup: Not(LOST_POOLS), undo: Remains,
        }
        /// A host has counted the data of a snapshot.
        0x0c1c RecoveryPointMeasured(RecoveryPointMeasured) as "PointMeasured" {
            schema: 1, class: Control, level: 5, group: Servers,
            action: none, subjects: [], readers: System,
            backup: Not(LOST_POOLS), undo: Remains,
        }
        /// A snapshot has passed or failed its restore test.
        0x0c1d RecoveryPointTested(RecoveryPointTested) as "PointChecked" {
            schema: 1, class: Control, level: 5, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_POOLS), undo: Remains,
        }
        /// A schedule's run times restart from a time on the leader's clock.
        0x0c1e SlotsReset(SlotsReset) {
            schema: 1, class: Control, level: 5, group: Servers,
            action: none, subjects: [], readers: System,
            backup: Not(ENDS_BY_ITSELF), undo: Renewed,
        }
        /// A user was granted access to the inside of a server.
        0x0c1f ServerEntered(ServerEntered) as "VpsEntered" {
            schema: 1, class: Audit, level: 8, group: Servers,
            action: "vps.enter", targets: ["vps"], owner: Customer,
            subjects: [subject], readers: OfSubjects,
            backup: Not(ONLY_AUDITED), undo: Remains,
        }
        /// A new server gets SSH keys, variables or SIP accounts.
        0x0c20 GuestSetupSealed(GuestSetupSealed) {
            schema: 1, class: Control, level: 8, group: Servers,
            action: none, subjects: [task], readers: System,
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// The name servers or the NAT of a network changed.
        0x0c21 NetworkServicesSet(NetworkServicesSet) {
            schema: 1, class: Audit, level: 8, group: Servers,
            action: "network.set-services", targets: ["network" in "name"], owner: System,
            subjects: [], readers: OfNetwork(name),
            backup: History, undo: Repeated,
        }
        /// An image was added, or is offered to other customers.
        0x0c22 ImageDefined(ImageDefined) {
            schema: 1, class: Audit, level: 8, group: Servers,
            action: "image.define", targets: ["image"], owner: System,
            subjects: [], readers: ByContent,
            backup: Not(LOST_POOLS), undo: Restored,
        }
        /// A pool holds an unpacked image.
        0x0c23 ImageUnpacked(ImageUnpacked) {
            schema: 1, class: Control, level: 8, group: Servers,
            action: none, subjects: [place.host], readers: System,
            backup: Not(LOST_POOLS), undo: Unconcerned,
        }
        /// An image was removed.
        0x0c24 ImageRemoved(ImageRemoved) {
            schema: 1, class: Audit, level: 8, group: Servers,
            action: "image.remove", targets: ["image"], owner: System,
            subjects: [], readers: System,
            backup: Not(LOST_POOLS), undo: Remains,
        }
        /// Quotas of a customer changed.
        0x0c25 QuotasSet(QuotasSet) {
            schema: 1, class: Audit, level: 9, group: Servers,
            action: "partition.set-quotas", targets: ["partition"], owner: Customer,
            subjects: [customer], readers: OfSubjects, shown_to_customer: true,
            backup: History, undo: Restored,
        }
        /// A host reports its memory and the free space in its pools.
        0x0c26 CapacityMeasured(CapacityMeasured) {
            schema: 1, class: Control, level: 9, group: Servers,
            action: none, subjects: [host], readers: System,
            backup: Not(FOUND_AGAIN), undo: Unconcerned,
        }
        /// A pool has become nearly full, or has enough space again.
        0x0c27 PoolJudged(PoolJudged) {
            schema: 1, class: Control, level: 9, group: Servers,
            action: none, subjects: [place.host], readers: System,
            backup: Not(FOUND_AGAIN), undo: Unconcerned,
        }
        /// The limit on overbooking a host's memory has changed.
        0x0c28 OverbookingSet(OverbookingSet) {
            schema: 1, class: Audit, level: 9, group: Servers,
            action: "capacity.set-overbooking", targets: [], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
        /// A network got a VLAN, a range for new addresses, or other neighbours.
        0x0c29 NetworkPolicySet(NetworkPolicySet) {
            schema: 1, class: Audit, level: 9, group: Servers,
            action: "network.set-policy", targets: ["network" in "name"], owner: System,
            subjects: [], readers: ByContent,
            backup: History, undo: Repeated,
        }
        /// A server's filter has caught other kinds of packets than before.
        0x0c2a PacketsFiltered(PacketsFiltered) {
            schema: 1, class: Control, level: 9, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_SERVER), undo: Renewed,
        }
        /// A user removed a labelled snapshot.
        0x0c2b SnapshotRemoved(SnapshotRemoved) {
            schema: 1, class: Audit, level: 9, group: Servers,
            action: "point.remove", targets: ["vps", "point"], owner: Customer,
            subjects: [subject], readers: OfSubjects, shown_to_customer: true,
            backup: Not(ONLY_AUDITED), undo: Remains,
        }
        /// A server has answered its host's OPTIONS on a port for the first time.
        0x0c2c SipAnswered(SipAnswered) {
            schema: 1, class: Control, level: 10, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_SERVER), undo: Restored,
        }
        /// The failover settings of a replication job changed.
        0x0c2d FailoverSet(FailoverSet) {
            schema: 1, class: Audit, level: 11, group: Servers,
            action: "schedule.set-failover", targets: ["schedule"], owner: System,
            subjects: [], readers: System,
            backup: Present, undo: Repeated,
        }
        /// A host has set its lease policy.
        0x0c2e LeasePolicySet(LeasePolicySet) as "LeaseTermsSet" {
            schema: 1, class: Control, level: 11, group: Servers,
            action: none, subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// Replicated servers may run without a lease, or have one again.
        0x0c2f LeasesWaived(LeasesWaived) {
            schema: 1, class: Control, level: 11, group: Servers,
            action: none, subjects: [servers], readers: ByContent,
            backup: Not(LOST_HOSTS), undo: Renewed,
        }
        /// A task waits for a moment without a call until a deadline.
        0x0c30 TaskDeadlineSet(TaskDeadlineSet) as "JobDeadlineSet" {
            schema: 1, class: Control, level: 11, group: Servers,
            action: none, subjects: [task], readers: OfTask(task),
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// A host is to be emptied of its servers, or to get them back.
        0x0c31 DrainSet(DrainSet) {
            schema: 1, class: Audit, level: 11, group: Servers,
            action: "host.drain", targets: ["host"], owner: System,
            subjects: [host], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// The backups of a dataset are in a restic repository.
        0x0c32 RepositoryDefined(RepositoryDefined) {
            schema: 1, class: Audit, level: 12, group: Servers,
            action: "dataset.set-repository", targets: ["dataset" in "name"], owner: System,
            subjects: [], readers: AllCustomers,
            backup: Present, undo: Unconcerned,
        }
        /// The cluster's own state is in a repository.
        0x0c33 StateBackedUp(StateBackedUp) {
            schema: 1, class: Control, level: 12, group: Servers,
            action: none, subjects: [], readers: AllCustomers,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
        /// A new server has its volume already, in an adopted pool.
        0x0c34 ServerAdopted(ServerAdopted) as "VpsAdopted" {
            schema: 1, class: Audit, level: 12, group: Servers,
            action: "vps.adopt", targets: ["vps"], owner: Customer,
            subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_SERVER), undo: Unconcerned,
        }
        /// A site was invited, paired or changed.
        0x0c35 SiteDefined(SiteDefined) {
            schema: 1, class: Audit, level: 12, group: Servers,
            action: "site.define", targets: ["site"], owner: System,
            subjects: [], readers: AllCustomers,
            backup: Not(ONE_SOURCE), undo: Unconcerned,
        }
        /// A site was removed.
        0x0c36 SiteRemoved(SiteRemoved) {
            schema: 1, class: Audit, level: 12, group: Servers,
            action: "site.remove", targets: ["site"], owner: System,
            subjects: [], readers: AllCustomers,
            backup: Not(ONE_SOURCE), undo: Unconcerned,
        }
        /// A site does not answer, or answers again.
        0x0c37 SiteJudged(SiteJudged) {
            schema: 1, class: Control, level: 12, group: Servers,
            action: none, subjects: [], readers: AllCustomers,
            backup: Not(ONE_SOURCE), undo: Unconcerned,
        }
        /// A source begins to send a recovery point.
        0x0c38 SitePointExpected(SitePointExpected) {
            schema: 1, class: Control, level: 12, group: Servers,
            action: none, subjects: [server], readers: AllCustomers,
            backup: Not(ONE_SOURCE), undo: Unconcerned,
        }
        /// A source's recovery point has arrived.
        0x0c39 SitePointReceived(SitePointReceived) {
            schema: 1, class: Control, level: 12, group: Servers,
            action: none, subjects: [server], readers: AllCustomers,
            backup: Not(ONE_SOURCE), undo: Unconcerned,
        }
        /// A source has another allowlist.
        0x0c3a SiteAllowlistSet(SiteAllowlistSet) {
            schema: 1, class: Control, level: 12, group: Servers,
            action: none, subjects: [], readers: AllCustomers,
            backup: Not(ONE_SOURCE), undo: Unconcerned,
        }
        /// A server was taken over by a site, or goes back to its source.
        0x0c3b ServerLocationSet(ServerLocationSet) as "WhereaboutsSet" {
            schema: 1, class: Audit, level: 12, group: Servers,
            action: "site.takeover", targets: ["vps", "site"], owner: Customer,
            subjects: [subject], readers: OfSubjects,
            backup: Not(ONE_SOURCE), undo: Unconcerned,
        }
        /// The cluster has the state that another one had backed up.
        0x0c3c StateRestored(StateRestored) {
            schema: 1, class: Audit, level: 12, group: Servers,
            action: "cluster.restore", targets: [], owner: System,
            subjects: [], readers: AllCustomers,
            backup: Not(LOST_LOG), undo: Unconcerned,
        }
        /// A customer allows or denies a network at its own systems.
        0x0c3d CustomerListed(CustomerListed) as "PartitionListed" {
            schema: 1, class: Audit, level: 13, group: Lists,
            action: "partition.list-add", targets: ["address" in "network"], owner: Customer,
            subjects: [network, customer], readers: OfSubjects, shown_to_customer: true,
            backup: History, undo: Restored,
        }
        /// A network was removed from a list of a customer.
        0x0c3e CustomerDelisted(CustomerDelisted) as "PartitionDelisted" {
            schema: 1, class: Audit, level: 13, group: Lists,
            action: "partition.list-remove", targets: ["address" in "network"], owner: Customer,
            subjects: [network, customer], readers: OfSubjects, shown_to_customer: true,
            backup: History, undo: Remains,
        }
        /// A blocked address reaches the systems of one customer.
        0x0c3f CustomerUnblocked(CustomerUnblocked) as "PartitionUnblocked" {
            schema: 1, class: Audit, level: 13, group: Blocks,
            action: "partition.unblock", targets: ["address" in "source"], owner: Customer,
            subjects: [source, customer], readers: OfSubjects, shown_to_customer: true,
            backup: Not(ENDS_BY_ITSELF), undo: Repeated,
        }
        /// The blocks of an address apply at a customer's systems again.
        0x0c40 UnblockEnded(UnblockEnded) {
            schema: 1, class: Control, level: 13, group: Blocks,
            action: none, subjects: [source, customer], readers: OfSubjects,
            backup: Not(ENDS_BY_ITSELF), undo: Remains,
        }
        /// A customer chose the countries that may reach its systems.
        0x0c41 CustomerCountriesSet(CustomerCountriesSet) as "PartitionCountriesSet" {
            schema: 1, class: Audit, level: 13, group: Settings,
            action: "partition.set-countries", targets: ["partition"], owner: Customer,
            subjects: [customer], readers: OfSubjects,
            backup: History, undo: Restored,
        }
        /// A network is offered to customers, or no longer.
        0x0c42 NetworkOffered(NetworkOffered) {
            schema: 1, class: Audit, level: 13, group: Servers,
            action: "network.offer", targets: ["network"], owner: System,
            subjects: [customer], readers: ByContent,
            backup: History, undo: Restored,
        }
        /// What the servers of a host have used on one day.
        0x0c43 UsageRecorded(UsageRecorded) {
            schema: 1, class: Control, level: 13, group: Servers,
            action: none, subjects: [host, servers], readers: OfSubjects,
            backup: History, undo: Remains,
        }
        /// A source has reported the state of a server.
        0x0c44 SourceServerSet(SourceServerSet) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [server], readers: AllCustomers,
            backup: Not(ONE_SOURCE), undo: Unconcerned,
        }
        /// A server that a site runs was stopped or started there.
        0x0c45 PowerAtSiteSet(PowerAtSiteSet) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(ONE_SOURCE), undo: Unconcerned,
        }
        /// A new server is made from the archive of another one.
        0x0c46 ServerImported(ServerImported) as "VpsImported" {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_SERVER), undo: Unconcerned,
        }
        /// The provider set limits for a customer's servers.
        0x0c47 LimitsImposed(LimitsImposed) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "partition.set-limits", targets: ["partition"], owner: Customer,
            subjects: [server, customer], readers: OfSubjects,
            backup: History, undo: Restored,
        }
        /// A task counts for the quotas of the customer who asked for it.
        0x0c48 TaskCharged(TaskCharged) as "JobCharged" {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [task], readers: AllCustomers,
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// A volume is larger than its server's settings say, or is no longer.
        0x0c49 VolumeMeasured(VolumeMeasured) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_SERVER), undo: Renewed,
        }
        /// A restored state had this server.
        0x0c4a ServerRemembered(ServerRemembered) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: of_remembered_server, readers: OfSubjects,
            backup: Present, undo: Unconcerned,
        }
        /// The months of usage follow another time zone.
        0x0c4b BillingZoneSet(BillingZoneSet) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "usage.set-time-zone", targets: [], owner: System,
            subjects: [], readers: System,
            backup: History, undo: Unconcerned,
        }
        /// A fault of a host has begun, or is over.
        0x0c4c FaultObserved(FaultObserved) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [host], readers: AllCustomers,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// The phones of an interrupted server are back, or the wait for them is over.
        0x0c4d PhonesCounted(PhonesCounted) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [subject, task], readers: OfSubjects, shown_to_customer: true,
            backup: Not(LOST_WORK), undo: Remains,
        }
        /// The cluster has other defaults for copies, failover and backups.
        0x0c4e DefaultsSet(DefaultsSet) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "readiness.set-defaults", targets: [], owner: System,
            subjects: [], readers: System,
            backup: Present, undo: Unconcerned,
        }
        /// A job follows the defaults, or no longer does.
        0x0c4f DefaultsFollowed(DefaultsFollowed) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [], readers: System,
            backup: Present, undo: Repeated,
        }
        /// The jobs that follow the defaults begin their runs.
        0x0c50 RoundClaimed(RoundClaimed) {
            schema: 1, class: Control, level: 16, group: Copies,
            action: none, subjects: [servers], readers: System,
            backup: Not(LOST_WORK), undo: Renewed,
        }
        /// Servers are copied without a task.
        0x0c51 RoutinesBegun(RoutinesBegun) {
            schema: 1, class: Control, level: 16, group: Copies,
            action: none, subjects: [servers], readers: System,
            backup: Not(LOST_WORK), undo: Renewed,
        }
        /// Routine copies have made progress.
        0x0c52 RoutinesAdvanced(RoutinesAdvanced) {
            schema: 1, class: Control, level: 16, group: Copies,
            action: none, subjects: [unchanged, changed, copied, dropped], readers: System,
            backup: Not(LOST_WORK), undo: Renewed,
        }
        /// A host has removed the snapshots that routine copies displaced.
        0x0c53 SpentPointsRemoved(SpentPointsRemoved) {
            schema: 1, class: Control, level: 16, group: Copies,
            action: none, subjects: [servers, host], readers: System,
            backup: Not(LOST_POOLS), undo: Remains,
        }
        /// The cluster leaves the removal of a repository's backups to others, or no longer does.
        0x0c54 RepositoryRemovalSet(RepositoryRemovalSet) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "dataset.set-removal", targets: ["dataset" in "name"], owner: System,
            subjects: [], readers: AllCustomers,
            backup: Present, undo: Unconcerned,
        }
        /// A task reads a share of a repository's data.
        0x0c55 RepositoryCheckBegun(RepositoryCheckBegun) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [], readers: AllCustomers,
            backup: Not(FOUND_AGAIN), undo: Unconcerned,
        }
        /// A repository is whole or damaged, or refuses removals.
        0x0c56 RepositoryExamined(RepositoryExamined) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [], readers: AllCustomers,
            backup: Not(FOUND_AGAIN), undo: Unconcerned,
        }
        /// The routing of a network's addresses has changed.
        0x0c57 NetworkRoutingSet(NetworkRoutingSet) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "network.route", targets: ["network" in "name"], owner: System,
            subjects: [], readers: OfNetwork(name),
            backup: History, undo: Repeated,
        }
        /// A server has got a forward, or has lost one.
        0x0c58 ForwardSet(ForwardSet) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "vps.forward", targets: ["vps"], owner: Customer,
            subjects: [subject], readers: OfSubjects, shown_to_customer: true,
            backup: Not(IN_SERVER_BACKUP), undo: Repeated,
        }
        /// A hook has brought an address to a host, or has failed.
        0x0c59 AddressRouted(AddressRouted) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [host], readers: AllCustomers,
            backup: Not(LOST_SERVER), undo: Renewed,
        }
        /// The cluster or a customer has a new retention for calls.
        0x0c5a CallRecordsSet(CallRecordsSet) {
            schema: 1, class: Audit, level: 16, group: Settings,
            action: "calls.set", targets: ["partition"], owner: Customer,
            subjects: [customer], readers: OfSubjects,
            backup: HistoryAndPresent, undo: Restored,
        }
        /// A user reads the calls of a telephone system.
        0x0c5b CallsRead(CallsRead) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "calls.read", targets: ["system"], owner: Customer,
            subjects: [customer], readers: OfSubjects,
            backup: Not(ONLY_AUDITED), undo: Remains,
        }
        /// A customer has another display name, contact or note.
        0x0c5c CustomerDescribed(CustomerDescribed) as "PartitionDescribed" {
            schema: 1, class: Audit, level: 16, group: none,
            action: "partition.describe", targets: ["partition"], owner: AllCustomers,
            subjects: [customer], readers: OfSubjects,
            backup: Present, undo: Restored,
        }
        /// A user has requested the same work on many servers.
        0x0c5d BatchOrdered(BatchOrdered) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "batch.order", targets: ["batch"], owner: Author,
            subjects: [servers], readers: OfBatch(batch),
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// Items of a batch have begun or ended.
        0x0c5e BatchAdvanced(BatchAdvanced) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [items], readers: OfBatch(batch),
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// The servers that still wait in a batch are skipped.
        0x0c5f BatchCancelled(BatchCancelled) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "batch.cancel", targets: ["batch"], owner: Author,
            subjects: [], readers: OfBatch(batch),
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// The cluster has an ACME account at a CA.
        0x0c60 AcmeSet(AcmeSet) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "certificate.set-acme", targets: [], owner: System,
            subjects: [], readers: AllCustomers,
            backup: Present, undo: Unconcerned,
        }
        /// The provider has chosen the names for which a customer may get certificates.
        0x0c61 CertificateNamesGiven(CertificateNamesGiven) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "certificate.give-names", targets: ["partition"], owner: Customer,
            subjects: [customer], readers: OfSubjects,
            backup: History, undo: Restored,
        }
        /// A name was added to a certificate or removed from it, or a renewal was asked for.
        0x0c62 CertificateChanged(CertificateChanged) {
            schema: 1, class: Audit, level: 16, group: Servers,
            action: "certificate.change", targets: ["certificate" in "dns_name", "vps"],
            owner: Customer,
            subjects: [server], readers: OfServer(server), shown_to_customer: true,
            backup: Present, undo: Repeated,
        }
        /// A CA has issued a certificate.
        0x0c63 CertificateIssued(CertificateIssued) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [server], readers: OfServer(server), shown_to_customer: true,
            backup: Not(FOUND_AGAIN), undo: Renewed,
        }
        /// An order for a certificate has failed.
        0x0c64 CertificateFailed(CertificateFailed) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [server], readers: ByContent,
            backup: Not(FOUND_AGAIN), undo: Renewed,
        }
        /// A host has put a certificate into a server, or has failed to.
        0x0c65 CertificateInstalled(CertificateInstalled) {
            schema: 1, class: Control, level: 16, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(FOUND_AGAIN), undo: Renewed,
        }
        /// A network is fenced by its gateway, or by a majority.
        0x0c66 NetworkFenceSet(NetworkFenceSet) {
            schema: 1, class: Audit, level: 17, group: Servers,
            action: "network.fence", targets: ["network" in "name"], owner: System,
            subjects: [], readers: OfNetwork(name),
            backup: History, undo: Repeated,
        }
        /// The cluster has a key for its frames on the phones' networks.
        0x0c67 FenceKeySet(FenceKeySet) {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [], readers: AllCustomers,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// The result of a host's probe of a network has changed.
        0x0c68 PathProbed(PathProbed) {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [host], readers: AllCustomers,
            backup: Not(FOUND_AGAIN), undo: Renewed,
        }
        /// The gateway begins or ceases to renew the leases of servers.
        0x0c69 FenceStageSet(FenceStageSet) {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [servers], readers: AllCustomers,
            backup: Not(LOST_SERVER), undo: Renewed,
        }
        /// A standby host has probed the servers of a silent host on the phones' network.
        0x0c6a ServersAsked(ServersAsked) {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [servers, host], readers: AllCustomers,
            backup: Not(LOST_SERVER), undo: Renewed,
        }
        /// A host that was alone has run a server from its recovery point.
        0x0c6b ServerRanAlone(ServerRanAlone) as "VpsRanAlone" {
            schema: 1, class: Audit, level: 17, group: Servers,
            action: "vps.run-alone", targets: ["vps"], owner: Customer,
            subjects: [subject, host], readers: OfSubjects,
            backup: Not(LOST_SERVER), undo: Unconcerned,
        }
        /// The deletion of a server can be undone for some days.
        0x0c6c ServerKept(ServerKept) as "VpsKept" {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects, shown_to_customer: true,
            backup: Not(LOST_POOLS), undo: Unconcerned,
        }
        /// A deleted server comes back.
        0x0c6d ServerUndeleted(ServerUndeleted) as "VpsUndeleted" {
            schema: 1, class: Audit, level: 17, group: Servers,
            action: "vps.undelete", targets: ["vps"], owner: Customer,
            subjects: [subject], readers: OfSubjects, shown_to_customer: true,
            backup: Not(LOST_POOLS), undo: Unconcerned,
        }
        /// The deletion of a server cannot be undone any more.
        0x0c6e ServerPurged(ServerPurged) as "VpsPurged" {
            schema: 1, class: Audit, level: 17, group: Servers,
            action: "vps.purge", targets: ["vps"], owner: Customer,
            subjects: [subject], readers: OfSubjects, shown_to_customer: true,
            backup: Not(LOST_POOLS), undo: Remains,
        }
        /// The removal of a customer can be undone for some days.
        0x0c6f CustomerKept(CustomerKept) as "PartitionKept" {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [customer], readers: AllCustomers,
            backup: History, undo: Unconcerned,
        }
        /// A removed customer comes back.
        0x0c70 CustomerUndeleted(CustomerUndeleted) as "PartitionUndeleted" {
            schema: 1, class: Audit, level: 17, group: Servers,
            action: "partition.undelete", targets: ["partition"], owner: Customer,
            subjects: [customer], readers: AllCustomers,
            backup: History, undo: Unconcerned,
        }
        /// The removal of a customer cannot be undone any more.
        0x0c71 CustomerPurged(CustomerPurged) as "PartitionPurged" {
            schema: 1, class: Audit, level: 17, group: Servers,
            action: "partition.purge", targets: ["partition" in "former"], owner: AllCustomers,
            subjects: [former], readers: AllCustomers,
            backup: History, undo: Remains,
        }
        /// A reinstalled machine has taken the place of the host that it was.
        0x0c72 HostReplaced(HostReplaced) {
            schema: 1, class: Audit, level: 17, group: Hosts,
            action: "host.replace", targets: ["host"], owner: System,
            subjects: [host, former], readers: System,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// A server serves again after an outage.
        0x0c73 OutageEnded(OutageEnded) {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [outage.subject, outage.host, outage.task], readers: OfSubjects,
            shown_to_customer: true,
            backup: History, undo: Remains,
        }
        /// The folder of a repository is on another machine, as a host sees it, or is no longer.
        0x0c74 RepositoryLocated(RepositoryLocated) {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [host], readers: AllCustomers,
            backup: Not(FOUND_AGAIN), undo: Unconcerned,
        }
        /// A server lacks forwards or names that it had before a restore, a takeover or a change of
        /// owner.
        0x0c75 ReachabilityLost(ReachabilityLost) {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(IN_SERVER_BACKUP), undo: Renewed,
        }
        /// A CA has asked for another renewal time.
        0x0c76 RenewalRescheduled(RenewalRescheduled) {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [server], readers: OfServer(server),
            backup: Not(FOUND_AGAIN), undo: Renewed,
        }
        /// A host has found the request limit of a hook's provider.
        0x0c77 HookLimitFound(HookLimitFound) {
            schema: 1, class: Control, level: 17, group: Servers,
            action: none, subjects: [host], readers: AllCustomers,
            backup: Not(FOUND_AGAIN), undo: Renewed,
        }
        /// A host has learned more of its server's calls to foreign and premium numbers.
        0x0c78 CallBaselineLearned(CallBaselineLearned) as "CallHabitsLearned" {
            schema: 1, class: Control, level: 17, group: Settings,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_SERVER), undo: Restored,
        }
        /// The provider has chosen the response to toll fraud for a customer.
        0x0c79 CustomerTollFraudSet(CustomerTollFraudSet) as "PartitionTollsSet" {
            schema: 1, class: Audit, level: 17, group: Settings,
            action: "partition.tolls", targets: ["partition"], owner: Customer,
            subjects: [customer], readers: OfSubjects,
            backup: History, undo: Restored,
        }
        /// A batch runs a command in each of its servers.
        0x0c7a UpdateDefined(UpdateDefined) {
            schema: 1, class: Audit, level: 17, group: Servers,
            action: none, subjects: [], readers: OfBatch(batch),
            backup: Not(LOST_WORK), undo: Unconcerned,
        }
        /// A recovered cluster has a record of the lost one's audit log.
        0x0c7d RecordCarried(RecordCarried) {
            schema: 1, class: Audit, level: 18, group: Servers,
            action: none, subjects: [], readers: AllCustomers,
            backup: Not(CARRIED_ON), undo: Unconcerned,
        }
        /// An upgrade leaves the settings that were chosen before it.
        0x0c7f ChoicesFound(ChoicesFound) {
            schema: 1, class: Audit, level: 18, group: Servers,
            action: "cluster.keep-choices", targets: [], owner: System,
            subjects: [servers], readers: AllCustomers,
            backup: Not(SETTINGS_SUFFICE), undo: Unconcerned,
        }
        /// The rules have changed for what a network's servers may reach on hosts and in private
        /// networks.
        0x0c84 NetworkReachSet(NetworkReachSet) {
            schema: 1, class: Audit, level: 18, group: Servers,
            action: "network.set-reach", targets: ["network" in "name"], owner: System,
            subjects: [], readers: OfNetwork(name),
            backup: HistoryAndPresent, undo: Repeated,
        }
        /// A host has found other public addresses on its machine, or has closed itself to guests.
        0x0c85 PublicAddressesFound(PublicAddressesFound) {
            schema: 1, class: Control, level: 18, group: Servers,
            action: none, subjects: [host], readers: AllCustomers,
            backup: Not(LOST_HOSTS), undo: Unconcerned,
        }
        /// The log has the public part of a server's certificate.
        0x0c80 CertificateNoted(CertificateNoted) {
            schema: 1, class: Control, level: 18, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_CERTIFICATES), undo: Renewed,
        }
        /// The keys of a server's certificates have gone to a copy, or to another customer.
        0x0c81 KeysExposed(KeysExposed) {
            schema: 1, class: Audit, level: 18, group: Servers,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_CERTIFICATES), undo: Renewed,
        }
        /// A CA has revoked a certificate, or has declined to.
        0x0c8a CertificateRevoked(CertificateRevoked) {
            schema: 1, class: Audit, level: 18, group: Servers,
            action: "certificate.revoke", targets: ["certificate" in "serial"], owner: Customer,
            subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_CERTIFICATES), undo: Renewed,
        }
        /// A user has chosen which tunnels are encrypted, or has asked for new keys.
        0x0c82 EncryptionSet(EncryptionSet) {
            schema: 1, class: Audit, level: 18, group: Servers,
            action: "network.set-encryption", targets: [], owner: System,
            subjects: [], readers: AllCustomers,
            backup: History, undo: Unconcerned,
        }
        /// A host has new keys, or its tunnels have changed their encryption.
        0x0c83 EncryptionObserved(EncryptionObserved) {
            schema: 1, class: Control, level: 18, group: Servers,
            action: none, subjects: [host], readers: AllCustomers,
            backup: Not(FOUND_AGAIN), undo: Unconcerned,
        }
        /// A user has chosen the account for a server's test calls.
        0x0c90 TestCallSet(TestCallSet) {
            schema: 1, class: Audit, level: 18, group: Servers,
            action: "vps.set-test-call", targets: ["vps"], owner: Customer,
            subjects: [subject], readers: OfSubjects, shown_to_customer: true,
            backup: Not(LOST_SERVER), undo: Restored,
        }
        /// A host has made a test call to a server.
        0x0c91 TestCallMade(TestCallMade) {
            schema: 1, class: Audit, level: 18, group: Servers,
            action: "vps.test-call", targets: ["vps"], owner: Customer,
            subjects: [subject, task], readers: OfSubjects, shown_to_customer: true,
            backup: Not(LOST_SERVER), undo: Restored,
        }
        /// A host has learned how its server writes numbers for its carriers.
        0x0c92 DiallingLearned(DiallingLearned) {
            schema: 1, class: Control, level: 18, group: Settings,
            action: none, subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_SERVER), undo: Restored,
        }
        /// The cluster or a customer has another home country.
        0x0c93 HomeCountrySet(HomeCountrySet) {
            schema: 1, class: Audit, level: 18, group: Settings,
            action: "calls.set-home", targets: ["partition"], owner: Customer,
            subjects: [customer], readers: OfSubjects,
            backup: History, undo: Restored,
        }
        /// A user has found a server's stopped calls legitimate.
        0x0c94 TollCallsAllowed(TollCallsAllowed) as "TollsAllowed" {
            schema: 1, class: Audit, level: 18, group: Settings,
            action: "vps.allow-calls", targets: ["vps"], owner: Customer,
            subjects: [subject], readers: OfSubjects,
            backup: Not(LOST_SERVER), undo: Restored,
        }
    }
}
