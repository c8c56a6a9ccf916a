//! What the undo of a removal does with the effects of each kind of event.
//!
//! The match has no wildcard, so a new kind does not compile until it has its answer here. A test
//! removes a customer, brings it back, and compares what each [`Undo::Restored`] kind had set.

use log_format::event::Kind;

/// What happens to an event's effects on a server or a customer that is removed and restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Undo {
    /// The state keeps the effects with the removed server or customer, and restores them.
    Restored,
    /// The undo writes such an event again, unless something else has taken the name or address
    /// meanwhile.
    Repeated,
    /// The removal leaves the effects alone, and the customer that comes back owns them again.
    Remains,
    /// The hosts detect or create the effects again.
    Renewed,
    /// The effects do not come back, for this reason. `docs/customers.md` names them.
    Lost(&'static str),
    /// The event sets nothing that a removal takes away.
    Unconcerned,
}

impl Undo {
    /// How the undo treats a kind of event.
    #[expect(
        clippy::match_same_arms,
        reason = "the same answer has different reasons"
    )]
    pub const fn of(kind: Kind) -> Self {
        match kind {
            Kind::CustomerSuspended
            | Kind::QuotasSet
            | Kind::LimitsImposed
            | Kind::CustomerDescribed
            | Kind::CallRecordsSet
            | Kind::CustomerTollFraudSet
            | Kind::CallBaselineLearned
            | Kind::DiallingLearned
            | Kind::HomeCountrySet
            | Kind::TollCallsAllowed
            | Kind::TestCallSet
            | Kind::TestCallMade
            | Kind::SipAnswered
            | Kind::CertificateNamesGiven
            | Kind::CustomerListed
            | Kind::CustomerCountriesSet
            | Kind::NetworkOffered
            | Kind::ImageDefined => Self::Restored,
            Kind::CustomerCreated
            | Kind::RoleDefined
            | Kind::UserCreated
            | Kind::UserChanged
            | Kind::NetworkDefined
            | Kind::NetworkServicesSet
            | Kind::NetworkPolicySet
            | Kind::NetworkReachSet
            | Kind::NetworkRoutingSet
            | Kind::NetworkFenceSet
            | Kind::ServerAdded
            | Kind::ServerChanged
            | Kind::ServerPowerSet
            | Kind::EndpointNamed
            | Kind::ScheduleDefined
            | Kind::FailoverSet
            | Kind::DefaultsFollowed
            | Kind::ForwardSet
            | Kind::CustomerUnblocked
            | Kind::CertificateChanged => Self::Repeated,
            Kind::AttackObserved
            | Kind::NoteObserved
            | Kind::AttackRolledUp
            | Kind::KnownSourcesSeen
            | Kind::PhonesSpared
            | Kind::AddressBlocked
            | Kind::UsageRecorded
            | Kind::OutageEnded
            | Kind::PhonesCounted
            | Kind::RecoveryPointKept
            | Kind::RecoveryPointMeasured
            | Kind::RecoveryPointTested
            | Kind::TaskStarted
            | Kind::TaskEnded
            | Kind::ServerEntered
            | Kind::CallsRead
            | Kind::ChangeRequested
            | Kind::RequestNoted
            | Kind::CallerIdentified
            | Kind::UserSignedIn
            | Kind::AlertsRaised
            | Kind::AlertsEnded => Self::Remains,
            // What these events have removed is not restored.
            Kind::CustomerResumed
            | Kind::CustomerDelisted
            | Kind::UnblockEnded
            | Kind::RoleRemoved
            | Kind::UserRemoved
            | Kind::NetworkRemoved
            | Kind::ScheduleRemoved
            | Kind::EndpointUnnamed
            | Kind::ImageRemoved
            | Kind::SnapshotRemoved
            | Kind::RecoveryPointLost
            | Kind::SpentPointsRemoved
            | Kind::ServerPurged
            | Kind::CustomerPurged => Self::Remains,
            Kind::ServerObserved
            | Kind::ServerMoved
            | Kind::VolumeMeasured
            | Kind::PacketsFiltered
            | Kind::BridgeObserved
            | Kind::NetworkClassified
            | Kind::AddressRouted
            | Kind::ReachabilityLost
            | Kind::CertificateIssued
            | Kind::CertificateFailed
            | Kind::CertificateInstalled
            | Kind::RenewalRescheduled
            | Kind::CertificateNoted
            | Kind::KeysExposed
            | Kind::CertificateRevoked
            | Kind::RunClaimed
            | Kind::RoundClaimed
            | Kind::SlotsReset
            | Kind::LinkJudged
            | Kind::RoutinesBegun
            | Kind::RoutinesAdvanced
            | Kind::LeasesWaived
            | Kind::FenceStageSet
            | Kind::ServersAsked
            | Kind::PathProbed
            | Kind::HookLimitFound => Self::Renewed,
            Kind::PasswordSet
            | Kind::PasswordLinkIssued
            | Kind::TotpEnrolled
            | Kind::TotpRemoved
            | Kind::TotpFailed
            | Kind::ApiTokenCreated
            | Kind::ApiTokensRevoked
            | Kind::ApiTokensUsed
            | Kind::SessionsUsed
            | Kind::SessionsEnded => Self::Lost("a removal destroys the secrets of its users"),
            Kind::MailChosen | Kind::AlertMailsChosen => {
                Self::Lost("a user who comes back is a new one, and chooses his mails again")
            }
            // The steps of tasks, which have ended by the time of a removal, and those of the undo.
            Kind::CustomerRemoved
            | Kind::ServerRemoved
            | Kind::TaskStepDone
            | Kind::TaskStepFailed
            | Kind::TaskHandedOver
            | Kind::LeftoversNoted
            | Kind::LeftoverRemoved
            | Kind::TaskPlanned
            | Kind::GuestSetupSealed
            | Kind::TaskDeadlineSet
            | Kind::ServerAdopted
            | Kind::ServerImported
            | Kind::TaskCharged
            | Kind::BatchOrdered
            | Kind::BatchAdvanced
            | Kind::BatchCancelled
            | Kind::ServerRanAlone
            | Kind::ServerKept
            | Kind::ServerUndeleted
            | Kind::CustomerKept
            | Kind::CustomerUndeleted
            | Kind::UpdateDefined => Self::Unconcerned,
            // Events of the cluster, its hosts, its sites and its protection.
            Kind::AuthFailuresCounted
            | Kind::AddressReleased
            | Kind::AddressDenied
            | Kind::AddressAllowed
            | Kind::AddressDelisted
            | Kind::SettingsChanged
            | Kind::GeoDatabaseChosen
            | Kind::KnownSourceRemoved
            | Kind::HostEnrolled
            | Kind::HostActive
            | Kind::HostInactive
            | Kind::HostRemoved
            | Kind::HostKeyAnnounced
            | Kind::SpoolDropped
            | Kind::HostSwitched
            | Kind::ProtectionTested
            | Kind::HostModeSet
            | Kind::HostVersionsReported
            | Kind::HostRenumbered
            | Kind::JoinTokenIssued
            | Kind::JoinTokenRevoked
            | Kind::AuthorityAdded
            | Kind::AuthorityRetired
            | Kind::ClusterForced
            | Kind::TailLossAccepted
            | Kind::LevelRaised
            | Kind::LogRanAhead
            | Kind::ChapterCut
            | Kind::ChapterSealed
            | Kind::SealWitnessed
            | Kind::RetentionCut
            | Kind::StateSaved
            | Kind::SignedIn
            | Kind::SignInsFailed
            | Kind::FeedSubscribed
            | Kind::FeedUnsubscribed
            | Kind::FeedRefreshed
            | Kind::FeedFailed
            | Kind::UrlSealed
            | Kind::AuditRetentionSet
            | Kind::OldEventsExpire
            | Kind::MailServerSet
            | Kind::NotificationsSet
            | Kind::LoginMailOrdered
            | Kind::MessagesQueued
            | Kind::MessageClaimed
            | Kind::MessageSent
            | Kind::MessageFailed
            | Kind::MessagesRetried
            | Kind::AlertSilenced
            | Kind::MessageDeferred
            | Kind::AlertDismissed
            | Kind::MailTested
            | Kind::MailTestRefused
            | Kind::WebhookTested
            | Kind::LicenseApplied
            | Kind::LicenseRemoved
            | Kind::HostCapabilitiesReported
            | Kind::DatasetDefined
            | Kind::DatasetRemoved
            | Kind::ImageUnpacked
            | Kind::CapacityMeasured
            | Kind::PoolJudged
            | Kind::EncryptionSet
            | Kind::EncryptionObserved
            | Kind::OverbookingSet
            | Kind::LeasePolicySet
            | Kind::DrainSet
            | Kind::RepositoryDefined
            | Kind::StateBackedUp
            | Kind::SiteDefined
            | Kind::SiteRemoved
            | Kind::SiteJudged
            | Kind::SitePointExpected
            | Kind::SitePointReceived
            | Kind::SiteAllowlistSet
            | Kind::ServerLocationSet
            | Kind::StateRestored
            | Kind::RecordCarried
            | Kind::SourceServerSet
            | Kind::PowerAtSiteSet
            | Kind::ServerRemembered
            | Kind::BillingZoneSet
            | Kind::FaultObserved
            | Kind::DefaultsSet
            | Kind::ChoicesFound
            | Kind::RepositoryRemovalSet
            | Kind::RepositoryCheckBegun
            | Kind::RepositoryExamined
            | Kind::AcmeSet
            | Kind::FenceKeySet
            | Kind::HostReplaced
            | Kind::PublicAddressesFound
            | Kind::RepositoryLocated => Self::Unconcerned,
        }
    }
}
