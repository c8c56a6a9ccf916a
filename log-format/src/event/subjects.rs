//! What an event is about: servers, customers, hosts, users, addresses and tasks.
//!
//! Subjects follow from the event alone. So old entries have them, and a search needs no state.

use std::net::IpAddr;

use ipnet::IpNet;

use super::*;
use crate::ids::{HostId, ServerId, TaskId, UserId};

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

impl Event {
    /// The customers among the event's subjects.
    pub fn named_customers(&self) -> impl Iterator<Item = &str> {
        self.subjects().into_iter().filter_map(|subject| {
            if let EventSubject::Customer(name) = subject {
                Some(name)
            } else {
                None
            }
        })
    }
}

/// The type of a field that the column `subjects` can name.
pub(super) trait NamesSubjects {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>);
}

impl<T: NamesSubjects> NamesSubjects for Option<T> {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        if let Some(value) = self {
            value.add_subjects(out);
        }
    }
}

impl<T: NamesSubjects> NamesSubjects for Vec<T> {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        for item in self {
            item.add_subjects(out);
        }
    }
}

/// A string in that column is a customer's name.
impl NamesSubjects for String {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        out.push(EventSubject::Customer(self));
    }
}

impl NamesSubjects for HostId {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        out.push(EventSubject::Host(*self));
    }
}

impl NamesSubjects for TaskId {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        out.push(EventSubject::Task(*self));
    }
}

impl NamesSubjects for ServerId {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        out.push(EventSubject::Server(*self, None));
    }
}

impl NamesSubjects for IpAddr {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        out.push(EventSubject::Address((*self).into()));
    }
}

impl NamesSubjects for IpNet {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        out.push(EventSubject::Address(*self));
    }
}

impl NamesSubjects for Subject {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        out.push(EventSubject::Server(self.id, Some(&self.name)));
        self.customer.add_subjects(out);
    }
}

impl NamesSubjects for Person {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        out.push(EventSubject::User(self.id, &self.email));
        self.customers.add_subjects(out);
    }
}

/// A user's action need not concern all customers to which the user has access.
impl NamesSubjects for CallerIdentified {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        if let Some(user) = &self.user {
            out.push(EventSubject::User(user.id, &user.email));
        }
    }
}

impl NamesSubjects for Alert {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        self.servers.add_subjects(out);
        self.host.add_subjects(out);
    }
}

impl NamesSubjects for AuthFailureDelta {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        self.source.add_subjects(out);
    }
}

impl NamesSubjects for KnownSource {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        self.source.add_subjects(out);
    }
}

impl NamesSubjects for Leftover {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        self.server.add_subjects(out);
    }
}

impl NamesSubjects for BatchItem {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        self.server.add_subjects(out);
    }
}

impl NamesSubjects for ServerUsage {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        self.subject.add_subjects(out);
    }
}

impl NamesSubjects for RecoveryPoint {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        add_server(self.server, &self.profile, out);
    }
}

impl NamesSubjects for TaskKind {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        if let Some(target) = self.target() {
            out.push(EventSubject::Host(target.host));
        }
    }
}

impl NamesSubjects for Selection {
    fn add_subjects<'a>(&'a self, out: &mut Vec<EventSubject<'a>>) {
        match self {
            Self::All => {}
            Self::Customer(name) => name.add_subjects(out),
            Self::Listed(servers) => servers.add_subjects(out),
        }
    }
}

pub(super) fn of_block<'a>(event: &'a AddressBlocked, out: &mut Vec<EventSubject<'a>>) {
    out.push(EventSubject::Address(network_of(event.source, event.scope)));
}

pub(super) fn of_spared_phones<'a>(event: &'a PhonesSpared, out: &mut Vec<EventSubject<'a>>) {
    let network = network_of(event.source, Scope::AroundPhones);
    out.push(EventSubject::Address(network));
}

pub(super) fn of_caller<'a>(event: &'a CallerIdentified, out: &mut Vec<EventSubject<'a>>) {
    event.add_subjects(out);
}

pub(super) fn of_new_user<'a>(event: &'a UserCreated, out: &mut Vec<EventSubject<'a>>) {
    add_user(event.user, &event.profile, out);
}

pub(super) fn of_changed_user<'a>(event: &'a UserChanged, out: &mut Vec<EventSubject<'a>>) {
    add_user(event.user, &event.after, out);
    add_user(event.user, &event.before, out);
}

pub(super) fn of_new_server<'a>(event: &'a ServerAdded, out: &mut Vec<EventSubject<'a>>) {
    add_server(event.server, &event.profile, out);
    event.place.host.add_subjects(out);
}

pub(super) fn of_changed_server<'a>(event: &'a ServerChanged, out: &mut Vec<EventSubject<'a>>) {
    add_server(event.server, &event.after, out);
    add_server(event.server, &event.before, out);
}

pub(super) fn of_remembered_server<'a>(
    event: &'a ServerRemembered,
    out: &mut Vec<EventSubject<'a>>,
) {
    add_server(event.server, &event.profile, out);
}

fn add_user<'a>(id: UserId, profile: &'a Profile, out: &mut Vec<EventSubject<'a>>) {
    out.push(EventSubject::User(id, &profile.email));
    profile.customers.add_subjects(out);
}

fn add_server<'a>(id: ServerId, spec: &'a ServerSpec, out: &mut Vec<EventSubject<'a>>) {
    out.push(EventSubject::Server(id, Some(&spec.name)));
    spec.customer.add_subjects(out);
}
