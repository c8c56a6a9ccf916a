//! The search for the events of one server, customer, host, user, address or task.

use ipnet::IpNet;
use log_format::event::{Event, EventSubject};
use log_format::ids::{HostId, ServerId, TaskId, UserId};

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
        event
            .subjects()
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
