//! What an event is about: servers, customers, hosts, users, addresses and tasks.
//!
//! Subjects follow from the event alone. So old entries have them, and a search needs no state.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::{
    AccessEvent, AccountEvent, Alert, AttackEvent, CallerIdentified, ChapterEvent, ComputeEvent,
    DenylistEvent, Event, MailEvent, MembershipEvent, Person, Profile, Scope, Selection,
    ServerSpec, SettingsEvent, Subject, network_of,
};
use log_format::ids::{HostId, ServerId, TaskId, UserId};

/// Something that an event is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EventSubject<'a> {
    /// A server, with its name at that time if the event has it.
    Server(ServerId, Option<&'a str>),
    /// A customer, or `system`.
    Customer(&'a str),
    Host(HostId),
    /// A user, with the e-mail address at that time.
    User(UserId, &'a str),
    /// An address or a network.
    Address(IpNet),
    /// A task. The events of its steps name no other subject.
    Task(TaskId),
}

/// The subject whose events a reader wants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WantedSubject {
    /// A server, under all its names.
    Server(ServerId),
    /// All servers that have had this name.
    ServerNamed(String),
    /// All customers that have had this name.
    Customer(String),
    Host(HostId),
    /// A user, under all e-mail addresses.
    User(UserId),
    /// All users that have had this e-mail address.
    UserNamed(String),
    /// The addresses of this network, and the networks around it.
    Address(IpNet),
    Task(TaskId),
}

impl WantedSubject {
    /// Whether an event is about this subject.
    pub fn is_subject_of(&self, event: &Event) -> bool {
        subjects(event)
            .into_iter()
            .any(|subject| match (self, subject) {
                (Self::Server(wanted), EventSubject::Server(id, _)) => *wanted == id,
                (Self::ServerNamed(wanted), EventSubject::Server(_, Some(name)))
                | (Self::Customer(wanted), EventSubject::Customer(name))
                | (Self::UserNamed(wanted), EventSubject::User(_, name)) => wanted == name,
                (Self::Host(wanted), EventSubject::Host(host)) => *wanted == host,
                (Self::User(wanted), EventSubject::User(id, _)) => *wanted == id,
                (Self::Address(wanted), EventSubject::Address(network)) => {
                    wanted.contains(&network) || network.contains(wanted)
                }
                (Self::Task(wanted), EventSubject::Task(id)) => *wanted == id,
                _ => false,
            })
    }
}

/// The subjects of an event, the main one first. A subject may appear several times.
pub fn subjects(event: &Event) -> Vec<EventSubject<'_>> {
    let mut collector = SubjectCollector(Vec::new());
    match event {
        Event::Attack(event) => collector.of_attack(event),
        Event::Denylist(event) => collector.of_denylist(event),
        Event::Settings(SettingsEvent::KnownSourceRemoved(event)) => {
            collector.address(event.source)
        }
        Event::Settings(SettingsEvent::EndpointNamed(_) | SettingsEvent::EndpointUnnamed(_)) => {
            &mut collector
        }
        Event::Settings(SettingsEvent::Changed(_) | SettingsEvent::GeoDatabaseChosen(_)) => {
            &mut collector
        }
        Event::Settings(SettingsEvent::UrlSealed(_)) => &mut collector,
        Event::Host(event) => collector.host(event.host()),
        Event::Membership(MembershipEvent::ClusterForced(event)) => collector.host(event.host),
        Event::Membership(MembershipEvent::TailLossAccepted(event)) => collector.host(event.host),
        Event::Chapter(ChapterEvent::Witnessed(event)) => collector.host(event.host),
        Event::Chapter(ChapterEvent::StateSaved(event)) => collector.host(event.host),
        Event::Access(AccessEvent::SignedIn(event)) => collector.address(event.address),
        Event::Access(AccessEvent::SignInsFailed(event)) => {
            collector.addresses(event.addresses.iter().copied())
        }
        Event::Account(event) => collector.of_account(event),
        Event::Mail(event) => collector.of_mail(event),
        Event::Compute(event) => collector.of_compute(event),
        Event::Membership(_) | Event::Chapter(_) | Event::Access(_) => &mut collector,
        Event::Feed(_) | Event::License(_) | Event::Erased(_) => &mut collector,
    };
    collector.0
}

/// The customers among the subjects of an event.
pub fn named_customers(event: &Event) -> impl Iterator<Item = &str> {
    let name = |subject| {
        if let EventSubject::Customer(name) = subject {
            Some(name)
        } else {
            None
        }
    };
    subjects(event).into_iter().filter_map(name)
}

struct SubjectCollector<'a>(Vec<EventSubject<'a>>);

impl<'a> SubjectCollector<'a> {
    fn extend(&mut self, more: impl IntoIterator<Item = EventSubject<'a>>) -> &mut Self {
        self.0.extend(more);
        self
    }

    fn address(&mut self, address: impl Into<IpNet>) -> &mut Self {
        self.extend([EventSubject::Address(address.into())])
    }

    fn addresses(&mut self, addresses: impl Iterator<Item = IpAddr>) -> &mut Self {
        self.extend(addresses.map(|address| EventSubject::Address(address.into())))
    }

    fn host(&mut self, host: HostId) -> &mut Self {
        self.extend([EventSubject::Host(host)])
    }

    fn task(&mut self, task: TaskId) -> &mut Self {
        self.extend([EventSubject::Task(task)])
    }

    fn customer(&mut self, name: &'a str) -> &mut Self {
        self.extend([EventSubject::Customer(name)])
    }

    fn named_customers(&mut self, names: impl IntoIterator<Item = &'a String>) -> &mut Self {
        self.extend(names.into_iter().map(|name| EventSubject::Customer(name)))
    }

    fn server_ids(&mut self, ids: impl IntoIterator<Item = &'a ServerId>) -> &mut Self {
        self.extend(ids.into_iter().map(|id| EventSubject::Server(*id, None)))
    }

    fn server(&mut self, server: &'a Subject) -> &mut Self {
        self.extend([EventSubject::Server(server.id, Some(&server.name))])
            .customer(&server.customer)
    }

    fn servers(&mut self, servers: impl IntoIterator<Item = &'a Subject>) -> &mut Self {
        servers
            .into_iter()
            .fold(self, |all, server| all.server(server))
    }

    fn server_spec(&mut self, id: ServerId, spec: &'a ServerSpec) -> &mut Self {
        self.extend([EventSubject::Server(id, Some(&spec.name))])
            .customer(&spec.customer)
    }

    fn person(&mut self, user: &'a Person) -> &mut Self {
        self.extend([EventSubject::User(user.id, &user.email)])
            .named_customers(&user.customers)
    }

    fn profile(&mut self, id: UserId, profile: &'a Profile) -> &mut Self {
        self.extend([EventSubject::User(id, &profile.email)])
            .named_customers(&profile.customers)
    }

    /// Adds the caller. A user's action need not concern all customers to which the user has
    /// access.
    fn caller(&mut self, caller: &'a CallerIdentified) -> &mut Self {
        self.extend(
            caller
                .user
                .iter()
                .map(|user| EventSubject::User(user.id, &user.email)),
        )
    }

    fn alerts(&mut self, alerts: &'a [Alert]) -> &mut Self {
        alerts.iter().fold(self, |all, alert| {
            all.servers(&alert.servers)
                .extend(alert.host.map(EventSubject::Host))
        })
    }

    fn of_attack(&mut self, event: &'a AttackEvent) -> &mut Self {
        match event {
            AttackEvent::Observed(event) => self.address(event.source),
            AttackEvent::Noted(event) => self.address(event.source),
            AttackEvent::AuthFailuresCounted(event) => {
                self.addresses(event.deltas.iter().map(|delta| delta.source))
            }
            AttackEvent::KnownSourcesSeen(event) => {
                self.addresses(event.pairs.iter().map(|pair| pair.source))
            }
            AttackEvent::PhonesSpared(event) => {
                self.address(network_of(event.source, Scope::AroundPhones))
            }
        }
    }

    fn of_denylist(&mut self, event: &'a DenylistEvent) -> &mut Self {
        self.address(match event {
            DenylistEvent::AddressBlocked(event) => network_of(event.source, event.scope),
            DenylistEvent::AddressReleased(event) => event.source.into(),
            DenylistEvent::AddressDenied(event) => event.network,
            DenylistEvent::AddressAllowed(event) => event.network,
            DenylistEvent::AddressDelisted(event) => event.network,
        })
    }

    fn of_account(&mut self, event: &'a AccountEvent) -> &mut Self {
        use AccountEvent as E;
        match event {
            E::CustomerCreated(event) => self.customer(&event.customer),
            E::CustomerRemoved(event) => self.customer(&event.customer),
            E::CustomerSuspended(event) => {
                self.customer(&event.customer).server_ids(&event.running)
            }
            E::CustomerResumed(event) => self.customer(&event.customer),
            E::RoleDefined(event) => self.customer(&event.role.customer),
            E::RoleRemoved(event) => self.customer(&event.role.customer),
            E::UserCreated(event) => self.profile(event.user, &event.profile),
            E::UserChanged(event) => self
                .profile(event.user, &event.after)
                .profile(event.user, &event.before),
            E::UserRemoved(event) => self.person(&event.user),
            E::PasswordLinkIssued(event) => self.person(&event.user),
            E::PasswordSet(event) => self.person(&event.user),
            E::TotpEnrolled(event) => self.person(&event.user),
            E::TotpRemoved(event) => self.person(&event.user),
            E::TotpFailed(event) => self.person(&event.user),
            E::UserSignedIn(event) => self.person(&event.user),
            E::ApiTokenCreated(event) => self.person(&event.user),
            E::ApiTokensRevoked(event) => self.person(&event.user),
            E::CallerIdentified(event) => self.caller(event),
            E::RequestNoted(event) => self.caller(&event.caller),
            E::ApiTokensUsed(_)
            | E::SessionsUsed(_)
            | E::AuditRetentionSet(_)
            | E::OldEventsExpire(_) => self,
        }
    }

    fn of_mail(&mut self, event: &'a MailEvent) -> &mut Self {
        use MailEvent as E;
        match event {
            E::Chosen(event) => self.person(&event.user),
            E::AlertMailsChosen(event) => self.person(&event.user),
            E::LoginOrdered(event) => self.person(&event.user),
            E::AlertsRaised(event) => self.alerts(&event.alerts),
            E::AlertsEnded(event) => self.alerts(&event.alerts),
            E::ServerSet(_) | E::NotificationsSet(_) | E::Tested(_) | E::WebhookTested(_) => self,
            E::TestRefused(_) => self,
            E::Queued(_)
            | E::Claimed(_)
            | E::Sent(_)
            | E::Failed(_)
            | E::Deferred(_)
            | E::Retried(_) => self,
            E::AlertSilenced(_) | E::AlertDismissed(_) => self,
        }
    }

    fn of_compute(&mut self, event: &'a ComputeEvent) -> &mut Self {
        use ComputeEvent as E;
        match event {
            E::ServerAdded(event) => self
                .server_spec(event.server, &event.profile)
                .host(event.place.host),
            E::ServerChanged(event) => self
                .server_spec(event.server, &event.after)
                .server_spec(event.server, &event.before),
            E::ServerRemembered(event) => self.server_spec(event.server, &event.profile),
            E::RecoveryPointKept(event) => {
                self.server_spec(event.point.server, &event.point.profile)
            }
            E::ServerMoved(event) => self.server(&event.subject).host(event.to.host),
            E::ServerRanAlone(event) => self.server(&event.subject).host(event.host),
            E::RecoveryPointLost(event) => self.server(&event.subject).host(event.place.host),
            E::PhonesCounted(event) => self.server(&event.subject).task(event.task),
            E::OutageEnded(event) => {
                let outage = &event.outage;
                self.server(&outage.subject)
                    .host(outage.host)
                    .extend(outage.task.map(EventSubject::Task))
            }
            E::ServerPowerSet(event) => self.server(&event.subject),
            E::ServerObserved(event) => self.server(&event.subject),
            E::ServerRemoved(event) => self.server(&event.subject),
            E::ServerKept(event) => self.server(&event.subject),
            E::ServerUndeleted(event) => self.server(&event.subject),
            E::ServerPurged(event) => self.server(&event.subject),
            E::ServerEntered(event) => self.server(&event.subject),
            E::ServerAdopted(event) => self.server(&event.subject),
            E::ServerImported(event) => self.server(&event.subject),
            E::PacketsFiltered(event) => self.server(&event.subject),
            E::SipAnswered(event) => self.server(&event.subject),
            E::SnapshotRemoved(event) => self.server(&event.subject),
            E::RecoveryPointTested(event) => self.server(&event.subject),
            E::ServerLocationSet(event) => self.server(&event.subject),
            E::PowerAtSiteSet(event) => self.server(&event.subject),
            E::VolumeMeasured(event) => self.server(&event.subject),
            E::ForwardSet(event) => self.server(&event.subject),
            E::ReachabilityLost(event) => self.server(&event.subject),
            E::RenewalRescheduled(event) => self.servers(&event.server),
            E::HookLimitFound(event) => self.host(event.host),
            E::EncryptionObserved(event) => self.host(event.host),
            E::EncryptionSet(_) => self,
            E::CallBaselineLearned(event) => self.server(&event.subject),
            E::TestCallSet(event) => self.server(&event.subject),
            E::TestCallMade(event) => self
                .server(&event.subject)
                .extend(event.task.map(EventSubject::Task)),
            E::DiallingLearned(event) => self.server(&event.subject),
            E::TollCallsAllowed(event) => self.server(&event.subject),
            E::HomeCountrySet(event) => self.named_customers(&event.customer),
            E::CustomerTollFraudSet(event) => self.named_customers([&event.customer]),
            E::CertificateInstalled(event) => self.server(&event.subject),
            E::CertificateNoted(event) => self.server(&event.subject),
            E::KeysExposed(event) => self.server(&event.subject),
            E::CertificateRevoked(event) => self.server(&event.subject),
            E::CertificateChanged(event) => self.servers(&event.server),
            E::CertificateIssued(event) => self.servers(&event.server),
            E::CertificateFailed(event) => self.servers(&event.server),
            E::UsageRecorded(event) => self
                .host(event.host)
                .servers(event.servers.iter().map(|row| &row.subject)),
            E::TaskStarted(event) => {
                let to = event.work.target().map(|to| EventSubject::Host(to.host));
                self.servers(&event.subject)
                    .task(event.task)
                    .host(event.at.host)
                    .extend(to)
            }
            E::TaskEnded(event) => self.servers(&event.subject).task(event.task),
            E::TaskHandedOver(event) => self.task(event.task).host(event.to.host),
            E::TaskPlanned(event) => self.task(event.task),
            E::TaskStepDone(event) => self.task(event.task),
            E::TaskStepFailed(event) => self.task(event.task),
            E::TaskDeadlineSet(event) => self.task(event.task),
            E::TaskCharged(event) => self.task(event.task),
            E::GuestSetupSealed(event) => self.task(event.task),
            E::LeftoversNoted(event) => self
                .extend(event.task.map(EventSubject::Task))
                .server_ids(event.leftovers.iter().map(|left| &left.server)),
            E::LeftoverRemoved(event) => self
                .server_ids([&event.leftover.server])
                .host(event.leftover.place.host),
            E::RunClaimed(event) => self.server_ids(&event.servers),
            E::RoundClaimed(event) => self.server_ids(&event.servers),
            E::RoutinesBegun(event) => self.server_ids(&event.servers),
            E::LeasesWaived(event) => self.server_ids(&event.servers),
            E::FenceStageSet(event) => self.server_ids(&event.servers),
            E::ChoicesFound(event) => self.server_ids(&event.servers),
            E::BatchOrdered(event) => self.server_ids(&event.servers),
            E::SitePointExpected(event) => self.server_ids([&event.server]),
            E::SitePointReceived(event) => self.server_ids([&event.server]),
            E::SourceServerSet(event) => self.server_ids([&event.server]),
            E::BatchAdvanced(event) => self.server_ids(event.items.iter().map(|item| &item.server)),
            E::RoutinesAdvanced(event) => self
                .server_ids(&event.unchanged)
                .server_ids(&event.changed)
                .server_ids(&event.copied)
                .server_ids(&event.dropped),
            E::ServersAsked(event) => self.server_ids(&event.servers).host(event.host),
            E::SpentPointsRemoved(event) => self.server_ids(&event.servers).host(event.host),
            E::ScheduleDefined(event) => match &event.schedule.selection {
                Selection::All => self,
                Selection::Customer(name) => self.customer(name),
                Selection::Listed(ids) => self.server_ids(ids),
            },
            E::QuotasSet(event) => self.customer(&event.customer),
            E::CustomerCountriesSet(event) => self.customer(&event.customer),
            E::CustomerDescribed(event) => self.customer(&event.customer),
            E::CustomerKept(event) => self.customer(&event.customer),
            E::CustomerUndeleted(event) => self.customer(&event.customer),
            E::CertificateNamesGiven(event) => self.customer(&event.customer),
            E::CallsRead(event) => self.customer(&event.customer),
            E::CustomerPurged(event) => self.customer(&event.former),
            E::LimitsImposed(event) => self.server_ids(&event.server).customer(&event.customer),
            E::CallRecordsSet(event) => self.named_customers(&event.customer),
            E::NetworkOffered(event) => self.named_customers(&event.customer),
            E::NetworkDefined(event) => self.customer(&event.network.customer),
            E::CustomerListed(event) => self.address(event.network).customer(&event.customer),
            E::CustomerDelisted(event) => self.address(event.network).customer(&event.customer),
            E::CustomerUnblocked(event) => self.address(event.source).customer(&event.customer),
            E::UnblockEnded(event) => self.address(event.source).named_customers(&event.customer),
            E::HostCapabilitiesReported(event) => self.host(event.host),
            E::BridgeObserved(event) => self.host(event.host),
            E::CapacityMeasured(event) => self.host(event.host),
            E::LeasePolicySet(event) => self.host(event.host),
            E::DrainSet(event) => self.host(event.host),
            E::FaultObserved(event) => self.host(event.host),
            E::AddressRouted(event) => self.host(event.host),
            E::PathProbed(event) => self.host(event.host),
            E::RepositoryLocated(event) => self.host(event.host),
            E::PublicAddressesFound(event) => self.host(event.host),
            E::HostReplaced(event) => self.host(event.host).host(event.former),
            E::PoolJudged(event) => self.host(event.place.host),
            E::ImageUnpacked(event) => self.host(event.place.host),
            E::NetworkRemoved(_)
            | E::NetworkClassified(_)
            | E::NetworkReachSet(_)
            | E::NetworkServicesSet(_) => self,
            E::NetworkPolicySet(_)
            | E::NetworkRoutingSet(_)
            | E::NetworkFenceSet(_)
            | E::FenceKeySet(_) => self,
            E::DatasetDefined(_)
            | E::DatasetRemoved(_)
            | E::ImageDefined(_)
            | E::ImageRemoved(_) => self,
            E::RecordCarried(_) => self,
            E::ScheduleRemoved(_) | E::SlotsReset(_) | E::LinkJudged(_) | E::FailoverSet(_) => self,
            E::RepositoryDefined(_) | E::RepositoryRemovalSet(_) | E::RepositoryCheckBegun(_) => {
                self
            }
            E::RepositoryExamined(_)
            | E::StateBackedUp(_)
            | E::StateRestored(_)
            | E::RecoveryPointMeasured(_) => self,
            E::SiteDefined(_) | E::SiteRemoved(_) | E::SiteJudged(_) | E::SiteAllowlistSet(_) => {
                self
            }
            E::DefaultsSet(_)
            | E::DefaultsFollowed(_)
            | E::OverbookingSet(_)
            | E::BillingZoneSet(_) => self,
            E::BatchCancelled(_) | E::UpdateDefined(_) | E::AcmeSet(_) => self,
        }
    }
}
