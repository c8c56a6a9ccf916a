//! Filters the log, the outbox and the tasks for a caller, since they contain the users and servers
//! of all customers.

use api_types::cluster::{Entry, EntrySubject, EntrySubjectKind};
use log_format::envelope::Envelope;
use log_format::event::{
    AlertsEnded, AlertsRaised, ComputeEvent, Event, ImageOffer, MailEvent, PoolChange, Privilege,
    Readers, Selection, ServerOption, Subject, SubjectKind, TaskKind, Topic,
};
use log_format::ids::{LogIndex, ServerId, TaskId};
use log_format::time::Timestamp;
use projections::access::{Rights, SYSTEM};
use projections::audit::EntryFilter;
use projections::inventory::Task;
use projections::mail::{Message, is_account_mail};
use projections::model::ReadModels;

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
            let present = ServerId::parse(&subject.id)
                .and_then(|id| self.views.compute.inventory().server(id));
            let names_only_own_customers =
                || event.named_customers().next().is_some() && event.named_customers().all(is_own);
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
        let mut customers = event.named_customers().peekable();
        event.kind().is_shown_to_customer()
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
                .retain(|recorded| !is_about_people(&recorded.event));
        }
    }

    /// Whether an event names something of a customer that the caller does not reach.
    fn is_foreign(self, event: &Event, at: Timestamp) -> bool {
        let is_seen = match event.readers() {
            Readers::System | Readers::Auditors => true,
            Readers::AllCustomers => false,
            Readers::OfSubjects => event
                .named_customers()
                .all(|name| self.sees_customer(name, at)),
            Readers::OfServer(server) => server
                .as_ref()
                .is_some_and(|server| self.sees_customer(&server.customer, at)),
            Readers::OfTask(id) => self.sees_task_with_id(*id),
            Readers::OfBatch(id) => {
                let batch = self.views.compute.inventory().batch(*id);
                batch.is_some_and(|batch| batch.is_shown_to(self.rights))
            }
            Readers::OfNetwork(name) => self.sees_network(name, at),
            Readers::ByContent => self.sees_content(event, at),
        };
        !is_seen
    }

    fn sees_task_with_id(self, id: TaskId) -> bool {
        let task = self.views.compute.inventory().task(id);
        task.is_some_and(|task| self.sees_task(task))
    }

    fn sees_network(self, name: &str, at: Timestamp) -> bool {
        let network = self.views.compute.networks().network(name);
        network.is_some_and(|network| self.sees_customer(&network.customer, at))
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
                .customers()
                .returned_as(name, at)
                .is_some_and(|present| self.rights.has_access_to(present))
    }

    /// The rules for the kinds whose readers are [`Readers::ByContent`].
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "a kind without a rule is hidden"
    )]
    fn sees_content(self, event: &Event, at: Timestamp) -> bool {
        use ComputeEvent as E;
        let Event::Compute(event) = event else {
            // The topics of messages decide only whether they are about people.
            return queued_topics(event).is_some();
        };
        let sees_customer = |name: &String| self.sees_customer(name, at);
        let subject = |subject: &Subject| sees_customer(&subject.customer);
        let server = |id: ServerId| {
            let server = self.views.compute.inventory().server(id);
            server.is_some_and(|server| sees_customer(&server.profile.customer))
        };
        let sees_offer = |offer: &ImageOffer| match offer {
            ImageOffer::All => true,
            ImageOffer::Customers(names) => names.iter().all(sees_customer),
        };
        match &**event {
            E::CertificateFailed(event) => {
                event.hook_problem.is_none() && event.server.as_ref().is_some_and(subject)
            }
            E::TaskStarted(started) => {
                started.subject.iter().all(subject)
                    && !matches!(&started.work, TaskKind::AddImage { offer,.. } if !sees_offer(offer))
                    && !matches!(
                        started.work,
                        TaskKind::AdoptPool(_)
                            | TaskKind::Tidy(_)
                            | TaskKind::ChangePool(PoolChange::Replace { .. })
                    )
            }
            E::LeasesWaived(waived) => waived.servers.iter().copied().all(server),
            E::LeftoversNoted(noted) => noted.task.map_or_else(
                || {
                    noted
                        .leftovers
                        .iter()
                        .all(|leftover| server(leftover.server))
                },
                |task| self.sees_task_with_id(task),
            ),
            E::LeftoverRemoved(removed) => server(removed.leftover.server),
            E::NetworkPolicySet(set) => {
                self.sees_network(&set.name, at) && set.policy.open_to.iter().all(sees_customer)
            }
            E::NetworkOffered(event) => {
                self.sees_network(&event.name, at) && event.customer.iter().all(sees_customer)
            }
            E::ImageDefined(defined) => sees_offer(&defined.image.offer),
            E::ScheduleDefined(defined) => match &defined.schedule.selection {
                Selection::All => true,
                Selection::Customer(name) => sees_customer(name),
                Selection::Listed(ids) => ids.iter().copied().all(server),
            },
            _ => false,
        }
    }
}

fn is_about_people(event: &Event) -> bool {
    let is_personal = |topic: &Topic| {
        is_account_mail(topic)
            || matches!(
                topic,
                Topic::CustomerAttack { .. }
                    | Topic::CustomerSummary { .. }
                    | Topic::StaleDevices { .. }
                    | Topic::CustomerAlerts { .. }
            )
    };
    event.readers() == Readers::Auditors
        || queued_topics(event).is_some_and(|topics| topics.iter().any(is_personal))
}

fn queued_topics(event: &Event) -> Option<&[Topic]> {
    if let Event::Mail(event) = event
        && let MailEvent::Queued(queued) = &**event
    {
        return Some(&queued.topics);
    }
    None
}
