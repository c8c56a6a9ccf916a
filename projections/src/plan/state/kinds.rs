//! What a backup of the cluster's state keeps of each kind of event.

use log_format::event::{
    DatasetDefined, DefaultsFollowed, DefaultsSet, Event, FailoverSet, Kind, NetworkReachSet,
    RepositoryDefined, RepositoryRemovalSet, ScheduleDefined,
};

use crate::read::ReadModels;

/// Builds the events that describe the current values. Events of other kinds among them are
/// ignored.
type PresentValue = fn(&ReadModels) -> Vec<Event>;

/// What a state backup keeps of a kind of event. The audit records are kept regardless.
#[derive(Debug, Clone, Copy)]
pub enum BackupRule {
    /// All events of the kind that never expire, in the order of the log.
    History,
    /// The present value. Such events follow the history, in the order of their kinds' codes.
    Present(PresentValue),
    HistoryAndPresent(PresentValue),
    /// Nothing, for this reason.
    Not(&'static str),
}

/// What a state backup keeps of a kind of event. The match has no wildcard, so that each new kind
/// needs a decision.
pub fn backup_rule(kind: Kind) -> BackupRule {
    match kind {
        // Lists and settings.
        Kind::AddressAllowed
        | Kind::AddressDelisted
        | Kind::SettingsChanged
        | Kind::GeoDatabaseChosen
        | Kind::EndpointNamed
        | Kind::EndpointUnnamed
        | Kind::FeedSubscribed
        | Kind::FeedUnsubscribed
        | Kind::UrlSealed
        | Kind::AuditRetentionSet
        | Kind::MailServerSet
        | Kind::NotificationsSet
        | Kind::MailChosen
        | Kind::AlertMailsChosen
        | Kind::LicenseApplied
        | Kind::LicenseRemoved
        | Kind::EncryptionSet
        | Kind::OverbookingSet
        | Kind::BillingZoneSet => BackupRule::History,
        // Users and their rights.
        Kind::RoleDefined
        | Kind::RoleRemoved
        | Kind::UserCreated
        | Kind::UserChanged
        | Kind::UserRemoved
        | Kind::PasswordLinkIssued
        | Kind::PasswordSet
        | Kind::TotpEnrolled
        | Kind::TotpRemoved
        | Kind::ApiTokenCreated
        | Kind::ApiTokensRevoked => BackupRule::History,
        // Customers. Applying a removal keeps what the customer owns at that point of the history.
        Kind::CustomerCreated
        | Kind::CustomerRemoved
        | Kind::CustomerSuspended
        | Kind::CustomerResumed
        | Kind::CustomerKept
        | Kind::CustomerUndeleted
        | Kind::CustomerPurged
        | Kind::CustomerListed
        | Kind::CustomerDelisted
        | Kind::CustomerCountriesSet
        | Kind::CustomerTollFraudSet
        | Kind::HomeCountrySet
        | Kind::CertificateNamesGiven
        | Kind::QuotasSet
        | Kind::LimitsImposed => BackupRule::History,
        // Networks.
        Kind::NetworkDefined
        | Kind::NetworkRemoved
        | Kind::NetworkServicesSet
        | Kind::NetworkPolicySet
        | Kind::NetworkRoutingSet
        | Kind::NetworkFenceSet
        | Kind::NetworkOffered => BackupRule::History,
        // An upgrade opens some networks without an event.
        Kind::NetworkReachSet => BackupRule::HistoryAndPresent(reach_rules),
        // The data for billing.
        Kind::UsageRecorded | Kind::OutageEnded => BackupRule::History,
        // Automatic denials expire in the log.
        Kind::AddressDenied => BackupRule::HistoryAndPresent(automatic_denials),
        // A cluster that predates call records keeps none until a user chooses, and no event
        // records that.
        Kind::CallRecordsSet => BackupRule::HistoryAndPresent(call_choices),
        Kind::DatasetDefined => BackupRule::Present(datasets),
        Kind::RepositoryDefined => BackupRule::Present(repositories),
        Kind::RepositoryRemovalSet => BackupRule::Present(removal_choices),
        Kind::ScheduleDefined => BackupRule::Present(schedules),
        Kind::FailoverSet => BackupRule::Present(failover_policies),
        Kind::DefaultsSet => BackupRule::Present(defaults),
        Kind::DefaultsFollowed => BackupRule::Present(following_schedules),
        Kind::CustomerDescribed => BackupRule::Present(descriptions),
        Kind::ServerRemembered => {
            BackupRule::Present(|views| views.compute.granted_settings_events())
        }
        Kind::AcmeSet | Kind::CertificateChanged => {
            BackupRule::Present(|views| views.compute.certificate_setup_events().collect())
        }
        Kind::DatasetRemoved | Kind::ScheduleRemoved => {
            BackupRule::Not("the present values lack what was removed")
        }
        Kind::ServerAdded
        | Kind::ServerChanged
        | Kind::ServerRemoved
        | Kind::ForwardSet
        | Kind::ReachabilityLost => {
            BackupRule::Not("ServerRemembered has the settings, and a backup the data")
        }
        Kind::ChoicesFound => BackupRule::Not("a recovered cluster gets the settings themselves"),
        Kind::CertificateNoted | Kind::KeysExposed | Kind::CertificateRevoked => {
            BackupRule::Not("it is about the certificates of the lost cluster's servers")
        }
        Kind::RecordCarried => BackupRule::Not("it is carried on with the audit log"),
        Kind::AttackObserved
        | Kind::AuthFailuresCounted
        | Kind::NoteObserved
        | Kind::KnownSourcesSeen
        | Kind::PhonesSpared
        | Kind::KnownSourceRemoved
        | Kind::AttackRolledUp => BackupRule::Not("attack data must not outlast its erasure"),
        Kind::AddressBlocked
        | Kind::AddressReleased
        | Kind::CustomerUnblocked
        | Kind::UnblockEnded
        | Kind::AlertSilenced
        | Kind::SlotsReset => BackupRule::Not("it ends by itself"),
        Kind::HostEnrolled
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
        | Kind::HostCapabilitiesReported
        | Kind::HostReplaced
        | Kind::JoinTokenIssued
        | Kind::JoinTokenRevoked
        | Kind::AuthorityAdded
        | Kind::AuthorityRetired
        | Kind::LeasePolicySet
        | Kind::LeasesWaived
        | Kind::DrainSet
        | Kind::FaultObserved
        | Kind::PublicAddressesFound
        | Kind::FenceKeySet => BackupRule::Not("it is about a lost host"),
        Kind::ClusterForced
        | Kind::TailLossAccepted
        | Kind::LevelRaised
        | Kind::LogRanAhead
        | Kind::ChapterCut
        | Kind::ChapterSealed
        | Kind::SealWitnessed
        | Kind::RetentionCut
        | Kind::StateSaved
        | Kind::OldEventsExpire
        | Kind::StateBackedUp
        | Kind::StateRestored => BackupRule::Not("it is about the lost log"),
        Kind::SignedIn
        | Kind::SessionsEnded
        | Kind::UserSignedIn
        | Kind::SessionsUsed
        | Kind::ApiTokensUsed
        | Kind::SignInsFailed
        | Kind::TotpFailed => BackupRule::Not("sessions end with their cluster"),
        Kind::ChangeRequested
        | Kind::CallerIdentified
        | Kind::RequestNoted
        | Kind::ServerEntered
        | Kind::CallsRead
        | Kind::SnapshotRemoved => BackupRule::Not("only the audit log needs it"),
        Kind::LoginMailOrdered
        | Kind::MessagesQueued
        | Kind::MessageClaimed
        | Kind::MessageSent
        | Kind::MessageFailed
        | Kind::MessagesRetried
        | Kind::MessageDeferred
        | Kind::AlertsRaised
        | Kind::AlertsEnded
        | Kind::AlertDismissed
        | Kind::MailTested
        | Kind::MailTestRefused
        | Kind::WebhookTested => {
            BackupRule::Not("the new cluster sends its own messages, and raises its own alerts")
        }
        Kind::FeedRefreshed
        | Kind::FeedFailed
        | Kind::LinkJudged
        | Kind::BridgeObserved
        | Kind::NetworkClassified
        | Kind::CapacityMeasured
        | Kind::PoolJudged
        | Kind::PathProbed
        | Kind::EncryptionObserved
        | Kind::HookLimitFound
        | Kind::RepositoryCheckBegun
        | Kind::RepositoryExamined
        | Kind::RepositoryLocated
        | Kind::CertificateIssued
        | Kind::CertificateFailed
        | Kind::CertificateInstalled
        | Kind::RenewalRescheduled => BackupRule::Not("the new cluster finds it out again"),
        Kind::ServerPowerSet
        | Kind::ServerObserved
        | Kind::ServerMoved
        | Kind::ServerAdopted
        | Kind::ServerImported
        | Kind::ServerRanAlone
        | Kind::PacketsFiltered
        | Kind::SipAnswered
        | Kind::VolumeMeasured
        | Kind::AddressRouted
        | Kind::FenceStageSet
        | Kind::ServersAsked
        | Kind::TestCallSet
        | Kind::TestCallMade
        | Kind::DiallingLearned
        | Kind::TollCallsAllowed
        | Kind::CallBaselineLearned => {
            BackupRule::Not("it is about a lost server, and a restored one is another")
        }
        Kind::TaskStarted
        | Kind::TaskStepDone
        | Kind::TaskStepFailed
        | Kind::TaskHandedOver
        | Kind::TaskEnded
        | Kind::TaskPlanned
        | Kind::TaskDeadlineSet
        | Kind::TaskCharged
        | Kind::GuestSetupSealed
        | Kind::PhonesCounted
        | Kind::RunClaimed
        | Kind::RoundClaimed
        | Kind::RoutinesBegun
        | Kind::RoutinesAdvanced
        | Kind::BatchOrdered
        | Kind::BatchAdvanced
        | Kind::BatchCancelled
        | Kind::UpdateDefined => BackupRule::Not("it is about work on the lost hosts"),
        Kind::LeftoversNoted
        | Kind::LeftoverRemoved
        | Kind::RecoveryPointKept
        | Kind::RecoveryPointLost
        | Kind::RecoveryPointMeasured
        | Kind::RecoveryPointTested
        | Kind::SpentPointsRemoved
        | Kind::ImageDefined
        | Kind::ImageUnpacked
        | Kind::ImageRemoved
        | Kind::ServerKept
        | Kind::ServerUndeleted
        | Kind::ServerPurged => {
            BackupRule::Not("the pools are lost, and a repository lists its own backups")
        }
        Kind::SiteDefined
        | Kind::SiteRemoved
        | Kind::SiteJudged
        | Kind::SitePointExpected
        | Kind::SitePointReceived
        | Kind::SiteAllowlistSet
        | Kind::ServerLocationSet
        | Kind::SourceServerSet
        | Kind::PowerAtSiteSet => {
            BackupRule::Not("a site must not take two clusters for one source")
        }
    }
}

pub(super) fn has_history(kind: Kind) -> bool {
    matches!(
        backup_rule(kind),
        BackupRule::History | BackupRule::HistoryAndPresent(_)
    )
}

/// The present values of all kinds that have one.
pub(super) fn present_values(views: &ReadModels) -> Vec<Event> {
    let mut events = Vec::new();
    for kind in Kind::ALL {
        if let BackupRule::Present(value) | BackupRule::HistoryAndPresent(value) = backup_rule(kind)
        {
            events.extend(
                value(views)
                    .into_iter()
                    .filter(|event| event.kind() == kind),
            );
        }
    }
    events
}

fn automatic_denials(views: &ReadModels) -> Vec<Event> {
    views
        .denylist
        .automatic_denials()
        .map(|denied| Event::Denylist(denied.into()))
        .collect()
}

fn call_choices(views: &ReadModels) -> Vec<Event> {
    views
        .compute
        .call_retention_events()
        .map(Event::from)
        .collect()
}

fn reach_rules(views: &ReadModels) -> Vec<Event> {
    let reach_events = views.compute.networks().map(|network| NetworkReachSet {
        name: network.name.clone(),
        reaches: views.compute.reach_rules_of_network(network).to_vec(),
    });
    reach_events
        .filter(|set| !set.reaches.is_empty())
        .map(Event::from)
        .collect()
}

fn datasets(views: &ReadModels) -> Vec<Event> {
    views
        .compute
        .datasets()
        .map(|dataset| {
            DatasetDefined {
                dataset: dataset.clone(),
            }
            .into()
        })
        .collect()
}

fn repositories(views: &ReadModels) -> Vec<Event> {
    let defined = views.compute.repositories().map(|(dataset, state)| {
        RepositoryDefined {
            dataset: dataset.clone(),
            repository: state.repository.clone(),
        }
        .into()
    });
    defined.collect()
}

fn removal_choices(views: &ReadModels) -> Vec<Event> {
    let protected = views
        .compute
        .repositories()
        .filter(|(_, state)| state.never_deletes);
    protected
        .map(|(dataset, _)| {
            RepositoryRemovalSet {
                dataset: dataset.clone(),
                never_deletes: true,
            }
            .into()
        })
        .collect()
}

fn schedules(views: &ReadModels) -> Vec<Event> {
    views
        .compute
        .plans()
        .map(|plan| {
            ScheduleDefined {
                schedule: plan.schedule.clone(),
            }
            .into()
        })
        .collect()
}

fn failover_policies(views: &ReadModels) -> Vec<Event> {
    let replicating = views.compute.plans().filter(|plan| plan.is_replication());
    replicating
        .map(|plan| {
            FailoverSet {
                schedule: plan.schedule.name.clone(),
                policy: plan.failover,
            }
            .into()
        })
        .collect()
}

fn defaults(views: &ReadModels) -> Vec<Event> {
    Vec::from_iter(views.compute.defaults().map(|defaults| {
        DefaultsSet {
            defaults: defaults.clone(),
        }
        .into()
    }))
}

fn following_schedules(views: &ReadModels) -> Vec<Event> {
    let following = views.compute.plans().filter(|plan| plan.follows_defaults);
    following
        .map(|plan| {
            DefaultsFollowed {
                schedule: plan.schedule.name.clone(),
                is_following: true,
            }
            .into()
        })
        .collect()
}

fn descriptions(views: &ReadModels) -> Vec<Event> {
    views
        .compute
        .descriptions()
        .cloned()
        .map(Event::from)
        .collect()
}
