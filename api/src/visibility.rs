//! Filters the log, the outbox and the tasks for a caller, since they contain the users and servers
//! of all customers.

use api_types::cluster::{Entry, EntrySubject, EntrySubjectKind};
use log_format::envelope::Envelope;
use log_format::event::{
    Alert, AlertsEnded, AlertsRaised, ComputeEvent, Event, ImageOffer, Kind, MailEvent, PoolChange,
    Privilege, Selection, ServerOption, Subject, SubjectKind, TaskKind, Topic,
};
use log_format::ids::{LogIndex, ServerId, TaskId};
use log_format::time::Timestamp;
use projections::decide::{Message, Rights, SYSTEM, Task, is_account_mail};
use projections::read::{EntryFilter, ReadModels};
use projections::subjects::named_customers;

/// The kinds of events that a customer may see about itself. A new kind is hidden until it is
/// listed here.
const KINDS_VISIBLE_TO_CUSTOMERS: [Kind; 28] = [
    Kind::ServerAdded,
    Kind::ServerChanged,
    Kind::ServerPowerSet,
    Kind::ServerObserved,
    Kind::ServerMoved,
    Kind::ServerRemoved,
    Kind::ServerKept,
    Kind::ServerUndeleted,
    Kind::ServerPurged,
    Kind::TaskStarted,
    Kind::TaskEnded,
    Kind::OutageEnded,
    Kind::PhonesCounted,
    Kind::TestCallSet,
    Kind::TestCallMade,
    Kind::SnapshotRemoved,
    Kind::ForwardSet,
    Kind::CertificateChanged,
    Kind::CertificateIssued,
    Kind::AlertsRaised,
    Kind::AlertsEnded,
    Kind::CustomerCreated,
    Kind::CustomerSuspended,
    Kind::CustomerResumed,
    Kind::QuotasSet,
    Kind::CustomerListed,
    Kind::CustomerDelisted,
    Kind::CustomerUnblocked,
];

#[derive(Clone, Copy)]
pub(crate) struct Viewer<'a> {
    pub(crate) rights: &'a Rights,
    pub(crate) views: &'a ReadModels,
}

impl Viewer<'_> {
    pub(crate) fn sees_task(self, task: &Task) -> bool {
        self.sees_customer(
            task.subject
                .as_ref()
                .map_or(SYSTEM, |subject| &subject.customer),
            task.started_at,
        )
    }

    pub(crate) fn sees_message(self, message: &Message) -> bool {
        if self.rights.has_access_to_all() {
            return true;
        }
        match message.topic {
            Topic::Login { .. }
            | Topic::Security { .. }
            | Topic::TokenCreated { .. }
            | Topic::TokenEnds { .. } => {
                let user = message.user.and_then(|id| self.views.accounts.user(id));
                user.map_or(!message.is_for_customer, |user| {
                    self.rights.may_see_user(user)
                })
            }
            // These name a server, which may be in any customer.
            Topic::ReplicationFailed { .. }
            | Topic::ReplicationRecovered { .. }
            | Topic::Alerts { .. } => false,
            Topic::CustomerAttack { ref customer, .. }
            | Topic::CustomerSummary { ref customer, .. }
            | Topic::StaleDevices { ref customer, .. }
            | Topic::CustomerAlerts { ref customer } => {
                self.sees_customer(customer, message.queued_at)
            }
            Topic::Incident { .. } => message.to.is_none(),
            Topic::Attack { .. }
            | Topic::Summary { .. }
            | Topic::FirewallFailing { .. }
            | Topic::Abuse { .. } => true,
        }
    }

    /// An entry as the caller sees it; `None` if nothing of it is left that fits the filter.
    pub(crate) fn visible_entry(
        self,
        index: LogIndex,
        mut envelope: Envelope,
        filter: &EntryFilter,
        only_matching: bool,
    ) -> Option<Entry> {
        let was_empty = envelope.events.is_empty();
        self.hide_events(&mut envelope);
        (filter.matches(&envelope)
            && ((was_empty && self.rights.has_access_to(SYSTEM)) || !envelope.events.is_empty()))
        .then_some(())?;
        self.rights.audience().hide(&mut envelope);
        let mut entry = crate::entry(index, &envelope, self.views);
        let mut fits = envelope
            .events
            .iter()
            .map(|recorded| !only_matching || filter.matches_event(&recorded.event));
        for (event, recorded) in entry.events.iter_mut().zip(&envelope.events) {
            event
                .subjects
                .retain(|subject| self.sees_subject(subject, &recorded.event));
        }
        entry.events.retain(|_| fits.next() == Some(true));
        Some(entry)
    }

    /// Whether the caller may see one subject of an event. A visible event, such as a job's run,
    /// may also be about other customers' servers.
    fn sees_subject(self, subject: &EntrySubject, event: &Event) -> bool {
        let is_own = |customer: &str| self.rights.has_access_to(customer);
        if self.rights.has_access_to_all() {
            true
        } else if subject.kind == EntrySubjectKind::Server {
            let present = ServerId::parse(&subject.id).and_then(|id| self.views.compute.server(id));
            let names_only_own_customers =
                || named_customers(event).next().is_some() && named_customers(event).all(is_own);
            present.map_or_else(names_only_own_customers, |server| {
                is_own(&server.profile.customer)
            })
        } else {
            subject.kind != EntrySubjectKind::Customer || is_own(&subject.id)
        }
    }

    /// Removes what an event says about other customers, and returns whether the customer may see
    /// it.
    fn redact_for_customer(self, event: &mut Event, at: Timestamp) -> bool {
        let is_own = |name: &str| self.sees_customer(name, at);
        if let Event::Mail(event) = event
            && let MailEvent::AlertsRaised(AlertsRaised { alerts, .. })
            | MailEvent::AlertsEnded(AlertsEnded { alerts, .. }) = &mut **event
        {
            alerts.retain(|alert| {
                alert.subject.kind == SubjectKind::Server
                    && alert
                        .servers
                        .iter()
                        .all(|subject| is_own(&subject.customer))
            });
        }
        if let Event::Compute(event) = event {
            let specs = if let ComputeEvent::ServerAdded(added) = &mut **event {
                vec![&mut added.profile]
            } else if let ComputeEvent::ServerChanged(changed) = &mut **event {
                vec![&mut changed.before, &mut changed.after]
            } else {
                Vec::new()
            };
            let names_others = |option: &ServerOption| {
                matches!(
                    option,
                    ServerOption::ApartFrom(_) | ServerOption::TogetherWith(_)
                )
            };
            for spec in specs {
                spec.options.retain(|option| !names_others(option));
            }
        }
        let mut customers = named_customers(event).peekable();
        KINDS_VISIBLE_TO_CUSTOMERS.contains(&event.kind())
            && self.rights.has(Privilege::ServerRead)
            && customers.peek().is_some()
            && customers.all(is_own)
    }

    /// Removes the events of an entry that the caller may not see.
    pub(crate) fn hide_events(self, entry: &mut Envelope) {
        let at = entry.accepted_at;
        if !self.rights.has_access_to(SYSTEM) {
            return entry
                .events
                .retain_mut(|recorded| self.redact_for_customer(&mut recorded.event, at));
        }
        let is_foreign =
            |event: &Event| !self.rights.has_access_to_all() && self.is_foreign(event, at);
        // The settings of such an entry name the server's addresses.
        if entry
            .events
            .iter()
            .any(|recorded| is_foreign(&recorded.event))
        {
            entry.events.retain(|recorded| {
                !is_foreign(&recorded.event) && !matches!(recorded.event, Event::Settings(_))
            });
        }
        // Events about people concern every customer.
        if !(self.rights.has_access_to_all() && self.rights.has(Privilege::AuditRead)) {
            entry
                .events
                .retain(|recorded| !self.is_about_people(&recorded.event));
        }
    }

    /// Whether an event names something of a customer that the caller does not reach.
    fn is_foreign(self, event: &Event, at: Timestamp) -> bool {
        let has_foreign = |alerts: &[Alert]| {
            alerts
                .iter()
                .flat_map(|alert| &alert.servers)
                .any(|server| !self.sees_customer(&server.customer, at))
        };
        let Event::Mail(event) = event else {
            return matches!(event, Event::Compute(event) if !self.sees_compute(event, at));
        };
        matches!(&**event,
            MailEvent::AlertsRaised(AlertsRaised { alerts, .. }) | MailEvent::AlertsEnded(AlertsEnded { alerts, .. })
                if has_foreign(alerts))
    }

    /// Whether the caller sees the customer that had this name at this time. An event that is older
    /// than the customer belongs to a removed one of the same name, which may have come back under
    /// another.
    pub(crate) fn sees_customer(self, name: &str, at: Timestamp) -> bool {
        self.rights.has_access_to_all()
            || (self.rights.has_access_to(name) && self.views.accounts.customer_since(name) <= at)
            || self
                .views
                .compute
                .returned_as(name, at)
                .is_some_and(|present| self.rights.has_access_to(present))
    }

    fn is_about_people(self, event: &Event) -> bool {
        let Event::Mail(event) = event else {
            return matches!(event, Event::Access(_) | Event::Account(_));
        };
        match &**event {
            MailEvent::Chosen(_) | MailEvent::AlertMailsChosen(_) | MailEvent::LoginOrdered(_) => {
                true
            }
            MailEvent::Queued(queued) => queued.topics.iter().any(|topic| {
                is_account_mail(topic)
                    || matches!(
                        topic,
                        Topic::CustomerAttack { .. }
                            | Topic::CustomerSummary { .. }
                            | Topic::StaleDevices { .. }
                            | Topic::CustomerAlerts { .. }
                    )
            }),
            // The mail server's answer may quote the address.
            MailEvent::Failed(_) | MailEvent::Deferred(_) => !self.rights.has_access_to_all(),
            MailEvent::ServerSet(_)
            | MailEvent::NotificationsSet(_)
            | MailEvent::Claimed(_)
            | MailEvent::Sent(_)
            | MailEvent::AlertsRaised(_)
            | MailEvent::AlertsEnded(_)
            | MailEvent::AlertSilenced(_)
            | MailEvent::AlertDismissed(_)
            | MailEvent::Tested(_)
            | MailEvent::TestRefused(_)
            | MailEvent::WebhookTested(_)
            | MailEvent::Retried(_) => false,
        }
    }

    /// Whether the caller may see an event about servers. One that names only an id or a name is
    /// hidden once the cluster has forgotten its owner.
    fn sees_compute(self, event: &ComputeEvent, at: Timestamp) -> bool {
        use ComputeEvent as E;
        let compute = &self.views.compute;
        let sees_customer = |name: &String| self.sees_customer(name, at);
        let subject = |subject: &Subject| sees_customer(&subject.customer);
        let sees_task = |id: TaskId| {
            compute
                .task(id)
                .is_some_and(|sees_task| self.sees_task(sees_task))
        };
        let sees_batch = |id| {
            compute
                .batch(id)
                .is_some_and(|sees_batch| sees_batch.is_shown_to(self.rights))
        };
        let server = |id: ServerId| {
            compute
                .server(id)
                .is_some_and(|server| sees_customer(&server.profile.customer))
        };
        let sees_network = |name: &str| {
            compute
                .network(name)
                .is_some_and(|found| sees_customer(&found.customer))
        };
        let sees_offer = |offer: &ImageOffer| match offer {
            ImageOffer::All => true,
            ImageOffer::Customers(names) => names.iter().all(sees_customer),
        };
        match event {
            E::ServerAdded(added) => sees_customer(&added.profile.customer),
            E::ServerChanged(changed) => {
                sees_customer(&changed.after.customer) && sees_customer(&changed.before.customer)
            }
            E::ServerPowerSet(event) => subject(&event.subject),
            E::ServerObserved(event) => subject(&event.subject),
            E::ServerMoved(event) => subject(&event.subject),
            E::ServerRemoved(event) => subject(&event.subject),
            E::ServerKept(event) => subject(&event.subject),
            E::ServerUndeleted(event) => subject(&event.subject),
            E::ServerPurged(event) => subject(&event.subject),
            E::CustomerKept(_) | E::CustomerUndeleted(_) | E::CustomerPurged(_) => false,
            E::ServerEntered(event) => subject(&event.subject),
            E::CallRecordsSet(set) => set.customer.as_ref().is_none_or(sees_customer),
            E::CustomerDescribed(new) => sees_customer(&new.customer),
            E::AcmeSet(_) => false,
            E::CertificateNamesGiven(given) => sees_customer(&given.customer),
            E::CertificateChanged(event) => event.server.as_ref().is_some_and(subject),
            E::CertificateIssued(event) => event.server.as_ref().is_some_and(subject),
            E::CertificateFailed(event) => {
                event.hook_problem.is_none() && event.server.as_ref().is_some_and(subject)
            }
            E::CertificateInstalled(event) => subject(&event.subject),
            E::CertificateNoted(event) => subject(&event.subject),
            E::KeysExposed(event) => subject(&event.subject),
            E::CertificateRevoked(event) => subject(&event.subject),
            E::BatchOrdered(event) => sees_batch(event.batch),
            E::BatchAdvanced(event) => sees_batch(event.batch),
            E::UpdateDefined(event) => sees_batch(event.batch),
            E::BatchCancelled(event) => sees_batch(event.batch),
            E::CallsRead(read) => sees_customer(&read.customer),
            E::PacketsFiltered(event) => subject(&event.subject),
            E::SipAnswered(event) => subject(&event.subject),
            E::RecoveryPointLost(event) => subject(&event.subject),
            E::SnapshotRemoved(event) => subject(&event.subject),
            E::RecoveryPointTested(event) => subject(&event.subject),
            E::ServerAdopted(event) => subject(&event.subject),
            E::ServerLocationSet(event) => subject(&event.subject),
            E::PowerAtSiteSet(event) => subject(&event.subject),
            E::ServerImported(event) => subject(&event.subject),
            E::RecoveryPointKept(kept) => sees_customer(&kept.point.profile.customer),
            E::TaskStarted(started) => {
                started.subject.iter().all(subject)
                    && !matches!(&started.work, TaskKind::AddImage { offer, .. } if !sees_offer(offer))
                    && !matches!(
                        started.work,
                        TaskKind::AdoptPool(_)
                            | TaskKind::Tidy(_)
                            | TaskKind::ChangePool(PoolChange::Replace { .. })
                    )
            }
            E::TaskEnded(ended) => ended.subject.iter().all(subject),
            E::TaskPlanned(event) => sees_task(event.task),
            E::TaskStepDone(event) => sees_task(event.task),
            E::TaskStepFailed(event) => sees_task(event.task),
            E::TaskHandedOver(event) => sees_task(event.task),
            E::TaskDeadlineSet(event) => sees_task(event.task),
            E::LeasesWaived(waived) => waived.servers.iter().copied().all(server),
            E::LeftoversNoted(noted) => noted.task.map_or_else(
                || {
                    noted
                        .leftovers
                        .iter()
                        .all(|leftover| server(leftover.server))
                },
                sees_task,
            ),
            E::LeftoverRemoved(removed) => server(removed.leftover.server),
            E::NetworkDefined(defined) => sees_customer(&defined.network.customer),
            E::NetworkRemoved(event) => sees_network(&event.name),
            E::NetworkServicesSet(event) => sees_network(&event.name),
            E::NetworkClassified(event) => sees_network(&event.network),
            E::FaultObserved(_) | E::AddressRouted(_) => false,
            E::FenceKeySet(_) | E::PathProbed(_) | E::FenceStageSet(_) | E::ServersAsked(_) => {
                false
            }
            E::NetworkFenceSet(set) => sees_network(&set.name),
            E::NetworkReachSet(set) => sees_network(&set.name),
            E::ServerRanAlone(ran) => subject(&ran.subject),
            E::NetworkRoutingSet(set) => sees_network(&set.name),
            E::ForwardSet(set) => subject(&set.subject),
            E::ReachabilityLost(event) => subject(&event.subject),
            E::RenewalRescheduled(event) => event.server.as_ref().is_some_and(subject),
            E::HookLimitFound(_) => false,
            E::EncryptionSet(_) | E::EncryptionObserved(_) => false,
            E::CallBaselineLearned(event) => subject(&event.subject),
            E::TestCallSet(event) => subject(&event.subject),
            E::TestCallMade(event) => subject(&event.subject),
            E::DiallingLearned(event) => subject(&event.subject),
            E::TollCallsAllowed(event) => subject(&event.subject),
            E::HomeCountrySet(set) => set.customer.as_ref().is_none_or(sees_customer),
            E::CustomerTollFraudSet(set) => sees_customer(&set.customer),
            E::BridgeObserved(event) => sees_network(&event.network),
            E::NetworkPolicySet(set) => {
                sees_network(&set.name) && set.policy.open_to.iter().all(sees_customer)
            }
            E::CustomerListed(event) => sees_customer(&event.customer),
            E::CustomerDelisted(event) => sees_customer(&event.customer),
            E::CustomerUnblocked(event) => sees_customer(&event.customer),
            E::CustomerCountriesSet(event) => sees_customer(&event.customer),
            E::UnblockEnded(event) => event.customer.iter().all(sees_customer),
            E::NetworkOffered(event) => {
                sees_network(&event.name) && event.customer.iter().all(sees_customer)
            }
            E::UsageRecorded(event) => event.servers.iter().all(|row| subject(&row.subject)),
            E::QuotasSet(set) => sees_customer(&set.customer),
            E::LimitsImposed(imposed) => sees_customer(&imposed.customer),
            E::VolumeMeasured(event) => subject(&event.subject),
            E::PhonesCounted(event) => subject(&event.subject),
            E::OutageEnded(event) => subject(&event.outage.subject),
            E::RepositoryLocated(_) | E::PublicAddressesFound(_) => false,
            E::ServerRemembered(known) => sees_customer(&known.profile.customer),
            E::TaskCharged(_) => false,
            E::ImageDefined(defined) => sees_offer(&defined.image.offer),
            E::ScheduleDefined(defined) => match &defined.schedule.selection {
                Selection::All => true,
                Selection::Customer(name) => sees_customer(name),
                Selection::Listed(ids) => ids.iter().copied().all(server),
            },
            // Sites and repositories concern all customers.
            E::SiteDefined(_) | E::SiteRemoved(_) | E::SiteJudged(_) | E::SiteAllowlistSet(_) => {
                false
            }
            E::SitePointExpected(_) | E::SitePointReceived(_) | E::SourceServerSet(_) => false,
            E::RecordCarried(_) | E::ChoicesFound(_) => false,
            E::RepositoryDefined(_) | E::StateBackedUp(_) | E::StateRestored(_) => false,
            E::RepositoryRemovalSet(_) | E::RepositoryCheckBegun(_) | E::RepositoryExamined(_) => {
                false
            }
            // These name no server, network or customer.
            E::HostCapabilitiesReported(_)
            | E::HostReplaced(_)
            | E::CapacityMeasured(_)
            | E::PoolJudged(_)
            | E::OverbookingSet(_)
            | E::BillingZoneSet(_) => true,
            E::DatasetDefined(_)
            | E::DatasetRemoved(_)
            | E::ImageUnpacked(_)
            | E::ImageRemoved(_) => true,
            E::ScheduleRemoved(_) | E::SlotsReset(_) | E::RunClaimed(_) | E::LinkJudged(_) => true,
            E::FailoverSet(_) | E::LeasePolicySet(_) | E::DrainSet(_) => true,
            E::DefaultsSet(_) | E::DefaultsFollowed(_) | E::RoundClaimed(_) => true,
            E::RoutinesBegun(_) | E::RoutinesAdvanced(_) | E::SpentPointsRemoved(_) => true,
            E::RecoveryPointMeasured(_) | E::GuestSetupSealed(_) => true,
        }
    }
}
