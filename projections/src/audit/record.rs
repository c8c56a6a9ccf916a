//! The audit record of an entry.

use std::collections::BTreeSet;
use std::slice;
use std::time::Duration;

use log_format::envelope::Envelope;
use log_format::event::{
    AccountEvent, ComputeEvent, Event, HttpRequest, Kind, Owner, RequestNoted, TaskEnded,
    TaskOutcome,
};
use log_format::ids::{HostId, LogIndex};
use log_format::time::Timestamp;

use super::action::{
    ONE_TIME_PASSWORD, Target, action_name, as_account_event, events, is_audited, main_event,
    targets,
};
use super::carried::CarriedEntry;
use super::change::Change;
use super::event_text::describe_event;
use super::values::SettingHistory;
use super::who::{Author, Who};
use crate::access::SYSTEM;
use crate::cluster::HostsView;

/// The maximum number of events that a record's sentence describes. An import has a thousand.
const MAX_SENTENCES: usize = 3;
/// If a note waited longer than this for a leader, its record says when the request arrived.
const LATE_NOTE_THRESHOLD: Duration = Duration::from_secs(5);

/// Who did what. All texts are safe to show, and none is a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    pub seq: LogIndex,
    /// When the leader accepted the entry.
    pub at: Timestamp,
    /// The host that received the request.
    pub host: HostId,
    /// The current name of `host`.
    pub host_name: String,
    /// Such as `address.unblock`.
    pub action: &'static str,
    /// The action as a sentence for people.
    pub sentence: String,
    pub actor: Who,
    /// The author's address.
    pub source: Option<String>,
    pub request: Option<Request>,
    /// A reader needs access to all of these customers. An empty list requires access to every
    /// customer.
    pub customers: Vec<String>,
    pub targets: Vec<Target>,
    pub changes: Vec<Change>,
    pub result: Outcome,
    /// The response's status, for a request that changed nothing in the cluster.
    pub http_status: Option<u16>,
    /// The code of the problem.
    pub error_code: Option<String>,
}

/// A request to the API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The request's id, as sent in the response.
    pub id: String,
    /// Such as `DELETE`.
    pub method: String,
    /// Such as `/blocks/{address}`.
    pub route: String,
    /// Such as `/api/v1/blocks/192.0.2.1`.
    pub path: String,
    /// The client's User-Agent.
    pub user_agent: String,
}

/// How an action ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Success,
    /// Credentials, rights or a rule did not allow it.
    Denied,
    /// The request was malformed, or could not be carried out.
    Error,
}

impl Outcome {
    pub const ALL: [Self; 3] = [Self::Success, Self::Denied, Self::Error];

    /// The name in API and exports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Success => "success",
            Self::Denied => "denied",
            Self::Error => "error",
        }
    }

    pub(super) fn of(main: &Event) -> Self {
        if let Event::Compute(event) = main
            && let ComputeEvent::TaskEnded(TaskEnded {
                ending: TaskOutcome::Failed(_),
                ..
            }) = **event
        {
            return Self::Error;
        }
        match (
            main.kind(),
            as_noted_request(main).map(|noted| noted.status),
        ) {
            // A caller gets 404 for objects outside its customers, so 404 counts as denied.
            (Kind::SignInsFailed | Kind::TotpFailed, _)
            | (_, Some(401 | 403 | 404 | 409 | 429)) => Self::Denied,
            (Kind::FeedFailed, _) | (_, Some(400..)) => Self::Error,
            // A test answers with 200 although its message was not delivered.
            (_, Some(200))
                if as_noted_request(main).is_some_and(|noted| !noted.code.is_empty()) =>
            {
                Self::Error
            }
            _ => Self::Success,
        }
    }
}

/// Records about a customer or a user that 0.3.0 gave to `system`.
const ONCE_OWNED_BY_SYSTEM: [Kind; 7] = [
    Kind::AlertMailsChosen,
    Kind::ServerAdopted,
    Kind::ServerRanAlone,
    Kind::ServerUndeleted,
    Kind::ServerPurged,
    Kind::CustomerUndeleted,
    Kind::CustomerPurged,
];

/// The version whose rules make a record.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Version {
    Present,
    /// 0.3.0 and earlier versions.
    Earlier,
}

impl Version {
    /// Whether the network of an event is a change in the record, and not its target.
    fn lists_network_as_change(self, event: &Event) -> bool {
        self == Self::Earlier
            && matches!(
                event.kind(),
                Kind::NetworkFenceSet | Kind::NetworkRoutingSet
            )
    }

    fn customers(self, envelope: &Envelope, main: &Event, author: &Author<'_>) -> Vec<String> {
        if self == Self::Earlier && ONCE_OWNED_BY_SYSTEM.contains(&main.kind()) {
            return vec![SYSTEM.to_owned()];
        }
        record_customers(envelope, main, author)
    }

    fn targets(self, event: &Event) -> Vec<Target> {
        if self.lists_network_as_change(event) {
            return Vec::new();
        }
        targets(event)
    }

    fn changes(self, seq: LogIndex, event: &Event, values: &SettingHistory) -> Vec<Change> {
        let mut changes = values.changes(seq, event);
        if self.lists_network_as_change(event) {
            for network in targets(event) {
                changes.insert(0, Change::set_to("name", network.name));
            }
        }
        changes
    }
}

impl Record {
    /// The record of an entry; `None` if the entry has only observations or bookkeeping. `values`
    /// must include all earlier entries. The caller must already have hidden the texts that the
    /// reader may not read.
    pub fn of(
        seq: LogIndex,
        envelope: &Envelope,
        values: &SettingHistory,
        hosts: &HostsView,
    ) -> Option<Self> {
        Self::of_version(Version::Present, seq, envelope, values, hosts)
    }

    /// The records that earlier versions wrote for an entry into their exports: that of 0.3.0, and
    /// that of the versions before it. They have no names of hosts.
    pub fn of_earlier_versions(
        seq: LogIndex,
        envelope: &Envelope,
        values: &SettingHistory,
    ) -> Vec<Self> {
        let hosts = HostsView::default();
        let Some(record) = Self::of_version(Version::Earlier, seq, envelope, values, &hosts) else {
            return Vec::new();
        };
        vec![record.clone(), record.into_legacy_form()]
    }

    fn of_version(
        version: Version,
        seq: LogIndex,
        envelope: &Envelope,
        values: &SettingHistory,
        hosts: &HostsView,
    ) -> Option<Self> {
        let Some(carried) = CarriedEntry::extract_from(envelope) else {
            return Self::of_events(version, seq, envelope, values, hosts);
        };
        // The lost cluster's host ids belong to other hosts in this cluster.
        let record = Self::of_events(
            version,
            seq,
            &carried.envelope,
            values,
            &HostsView::default(),
        )?;
        Some(Self {
            host_name: carried.host_name,
            ..record
        })
    }

    fn of_events(
        version: Version,
        seq: LogIndex,
        envelope: &Envelope,
        values: &SettingHistory,
        hosts: &HostsView,
    ) -> Option<Self> {
        let main = main_event(envelope)?;
        let author = Author::of(envelope, main);
        let is_described =
            |event: &&Event| is_audited(event) && event.kind() != Kind::ChangeRequested;
        let mut described_events: Vec<&Event> = events(envelope).filter(is_described).collect();
        described_events.sort_by_key(|event| event.kind() != main.kind());
        let mut seen_targets = BTreeSet::new();
        let targets = described_events
            .iter()
            .flat_map(|event| version.targets(event))
            .filter(|target| seen_targets.insert(target.clone()));
        let mut record = Self {
            seq,
            at: envelope.accepted_at,
            host: envelope.origin.host,
            host_name: hosts
                .get(envelope.origin.host)
                .map(|row| row.name.visible())
                .unwrap_or_default(),
            action: action_name(main),
            sentence: sentence(&described_events, hosts),
            actor: author.to_who(),
            source: author.source.map(|source| source.to_string()),
            request: author
                .caller
                .and_then(|caller| caller.request.as_deref())
                .map(Request::of),
            customers: version.customers(envelope, main, &author),
            targets: targets.collect(),
            changes: Vec::new(),
            result: Outcome::of(main),
            http_status: None,
            error_code: None,
        };
        described_events
            .retain(|event| event.kind() == main.kind() || event.kind() != Kind::SessionsEnded);
        record.changes = changes(version, seq, &described_events, values);
        if record.targets.is_empty()
            && let Some(request) = &record.request
        {
            record.targets.push(Target {
                kind: "path",
                name: request.path.clone(),
            });
        }
        if let Some(noted) = as_noted_request(main) {
            record.add_response_details(noted);
        }
        Some(record)
    }

    /// The record as 0.2.0 and earlier versions wrote it into their exports.
    fn into_legacy_form(mut self) -> Self {
        match self.action {
            ONE_TIME_PASSWORD => self.action = "request.run",
            "vps.forward" => self.customers = vec![SYSTEM.to_owned()],
            "partition.set-quotas" | "readiness.set-defaults" => {
                self.changes
                    .iter_mut()
                    .for_each(|change| change.before = None);
            }
            _ => {}
        }
        self
    }

    fn add_response_details(&mut self, noted: &RequestNoted) {
        self.http_status = Some(noted.status);
        self.error_code = Some(noted.code.visible()).filter(|code| !code.is_empty());
        if self.at.since(noted.at) > LATE_NOTE_THRESHOLD {
            self.changes
                .push(Change::set_to("at", noted.at.to_string()));
        }
        if noted.left_out != 0 {
            self.changes
                .push(Change::set_to("left_out", noted.left_out.to_string()));
        }
    }

    /// The approximate size of the record in a response, in bytes.
    pub(super) fn approximate_bytes(&self) -> usize {
        let length = |text: &Option<String>| text.as_ref().map_or(0, String::len);
        let changes = self
            .changes
            .iter()
            .map(|change| 96 + length(&change.before) + length(&change.after));
        // Rough allowances for the JSON around the texts, per record and per target.
        512 + self.sentence.len() + 64 * self.targets.len() + changes.sum::<usize>()
    }
}

impl Request {
    fn of(
        HttpRequest {
            id,
            method,
            route,
            path,
            user_agent,
        }: &HttpRequest,
    ) -> Self {
        let [id, method, route, path, user_agent] =
            [id, method, route, path, user_agent].map(|text| text.visible());
        Self {
            id,
            method,
            route,
            path,
            user_agent,
        }
    }
}

fn as_noted_request(event: &Event) -> Option<&RequestNoted> {
    if let AccountEvent::RequestNoted(noted) = as_account_event(event)? {
        Some(noted)
    } else {
        None
    }
}

fn sentence(events: &[&Event], hosts: &HostsView) -> String {
    let first_sentences = events
        .iter()
        .take(MAX_SENTENCES)
        .map(|event| describe_event(hosts, event));
    let first_sentences = first_sentences.collect::<Vec<_>>().join(" ");
    match events.len() {
        0 => "The request was accepted and changed nothing.".to_owned(),
        1..=MAX_SENTENCES => first_sentences,
        count => format!("{first_sentences} And {} more.", count - MAX_SENTENCES),
    }
}

/// The changes that these events make. If all events have the same changes, they are listed once.
/// Otherwise each change names its target if there are several targets.
fn changes(
    version: Version,
    seq: LogIndex,
    events: &[&Event],
    values: &SettingHistory,
) -> Vec<Change> {
    let by_event = events
        .iter()
        .map(|event| (*event, version.changes(seq, event, values)));
    let mut by_event: Vec<_> = by_event
        .filter(|(_, changes)| !changes.is_empty())
        .collect();
    // With `==` as the order, `is_sorted_by` tests whether all items are equal.
    if by_event.is_sorted_by(|(_, one), (_, next)| one == next) {
        return by_event
            .pop()
            .map(|(_, changes)| changes)
            .unwrap_or_default();
    }
    let name = |event| {
        version
            .targets(event)
            .into_iter()
            .next()
            .map(|target| target.name)
    };
    let has_several_targets =
        !by_event.is_sorted_by(|(one, _), (next, _)| name(*one) == name(*next));
    let named = by_event.into_iter().flat_map(|(event, changes)| {
        let target_name = if has_several_targets {
            name(event)
        } else {
            None
        };
        changes.into_iter().map(move |change| Change {
            target_name: target_name.clone(),
            ..change
        })
    });
    named.collect()
}

/// The customers of an entry's record, which covers all changes of the entry.
pub(super) fn record_customers(
    envelope: &Envelope,
    main: &Event,
    author: &Author<'_>,
) -> Vec<String> {
    let is_request = events(envelope).any(|event| event.kind() == Kind::ChangeRequested);
    if is_request && has_provider_only_part(envelope) {
        Vec::new()
    } else {
        customers_of(main, author)
    }
}

/// Whether a request has a part that the customer of its main change must not read: the provider's
/// texts about that customer, or the next owner of the server whose settings it has changed.
fn has_provider_only_part(envelope: &Envelope) -> bool {
    let mut changed_servers = BTreeSet::new();
    events(envelope).any(|event| {
        let Event::Compute(event) = event else {
            return false;
        };
        if let log_format::event::ComputeEvent::ServerChanged(changed) = &**event {
            let was_changed = !changed_servers.insert(changed.server);
            return was_changed && changed.before.customer != changed.after.customer;
        }
        event.kind() == Kind::CustomerDescribed
    })
}

/// The customers that own what was changed. A request that changed nothing belongs to the customers
/// of its user.
fn customers_of(main: &Event, author: &Author<'_>) -> Vec<String> {
    if let Some(customers) = customers_before_and_after(main) {
        return customers;
    }
    let owner = main
        .kind()
        .audit()
        .map_or(Owner::System, |audit| audit.owner);
    match owner {
        Owner::System => vec![SYSTEM.to_owned()],
        Owner::Customer => vec![main.named_customers().next().unwrap_or(SYSTEM).to_owned()],
        Owner::User => main.named_customers().map(str::to_owned).collect(),
        Owner::Author => author
            .user
            .map(|user| user.customers.clone())
            .unwrap_or_default(),
        Owner::AllCustomers => Vec::new(),
    }
}

/// The customers of an event that may give a server, a role or a user to other customers.
fn customers_before_and_after(main: &Event) -> Option<Vec<String>> {
    // The record of a server's move to another customer names both, so it is the provider's.
    if let Event::Compute(event) = main
        && let ComputeEvent::ServerChanged(changed) = &**event
        && changed.before.customer != changed.after.customer
    {
        return Some(vec![SYSTEM.to_owned()]);
    }
    let event = as_account_event(main)?;
    if let AccountEvent::RoleDefined(defined) = event {
        let before = defined.before.as_ref()?;
        return Some(union(
            slice::from_ref(&before.customer),
            slice::from_ref(&defined.role.customer),
        ));
    }
    if let AccountEvent::UserChanged(changed) = event {
        return Some(union(&changed.before.customers, &changed.after.customers));
    }
    None
}

/// The union of two lists of customers. An empty list means all customers.
fn union(left: &[String], right: &[String]) -> Vec<String> {
    if left.is_empty() || right.is_empty() {
        return Vec::new();
    }
    let names: BTreeSet<&String> = left.iter().chain(right).collect();
    names.into_iter().cloned().collect()
}
