//! The closed set of events. An event states a fact in the past tense, and is never refused or
//! edited.
//!
//! The structs stand in one file for each family; `table.rs` gives each event its number on disk,
//! its schema, its retention [`Class`], its audit action and its readers. A changed struct needs a
//! new schema number, and the old struct stays: see docs/internals/versions.md.
//!
//! A *schema* is one version of an event's payload. A *level* says which events a version of
//! Palisade reads. To *fold* is to apply events to a state. A *sealed* value is encrypted with a
//! key that is kept outside the log, so that deleting the key erases it.

mod access;
mod alert;
mod api_token;
mod attack;
mod audit;
mod batch;
mod bridge;
mod calls;
mod certificate;
mod chapter;
mod columns;
mod country;
mod customer;
mod customer_limits;
mod declare;
mod deletion;
mod denylist;
mod encryption;
mod engine;
mod expiry;
mod failover;
mod fault;
mod feed;
mod fencing;
mod fields;
mod file;
mod guest;
mod host;
mod image;
mod inbound;
mod known_sources;
mod lease;
mod license;
mod limits;
mod mac;
mod mail;
pub(crate) mod mail_v1;
mod membership;
mod named;
mod options;
mod outage;
mod outbox;
mod point;
mod port_filter;
mod reach;
mod reachability;
mod repository;
mod role;
mod routine;
mod routing;
mod safety;
mod schedule;
mod server;
mod service;
mod settings;
mod site;
mod spec;
pub(crate) mod spec_v1;
mod subjects;
mod table;
mod task;
mod test_call;
mod text;
mod toll_fraud;
mod transfer;
mod update;
mod usage;
mod user;
mod versions;

// Whole modules, so that a new event needs no line here.
pub use access::*;
pub use alert::*;
pub use api_token::*;
pub use attack::*;
pub use audit::*;
pub use batch::*;
pub use bridge::*;
pub use calls::{CallRecordsSet, CallRetention, CallsRead};
pub use certificate::*;
pub use chapter::*;
pub use columns::*;
pub use country::{Country, NoCountry};
pub use customer::*;
pub use customer_limits::*;
pub use deletion::*;
pub use denylist::*;
pub use encryption::*;
pub use engine::*;
pub use failover::*;
pub use fault::{FaultObserved, HostFault};
pub use feed::*;
pub use fencing::*;
pub use fields::{Field, Value};
pub use file::{FileDigest, SharedFile};
pub use guest::*;
pub use host::*;
pub use image::*;
pub use inbound::*;
pub use known_sources::*;
pub use lease::*;
pub use license::*;
pub use limits::*;
pub use mac::{Mac, NoMac};
pub use mail::*;
pub use membership::*;
pub use options::*;
pub use outage::{OutageCause, OutageEnded, ServerOutage};
pub use outbox::*;
pub use point::*;
pub use port_filter::*;
pub use reach::*;
pub use reachability::{Forwards, OutsideAddress, Reachability, ReachabilityLost};
pub use repository::*;
pub use role::*;
pub use routine::*;
pub use routing::*;
pub use safety::*;
pub use schedule::*;
pub use server::*;
pub use service::*;
pub use settings::*;
pub use site::*;
pub use spec::*;
pub use subjects::EventSubject;
pub use table::*;
pub use task::*;
pub use test_call::*;
pub use text::{Text, begins_with_word};
pub use toll_fraud::*;
pub use transfer::*;
pub use update::*;
pub use usage::*;
pub use user::*;
pub use versions::*;

use fields::{Fields, ListFields};

/// How long an event is kept, and whether it can be erased on its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Actions of administrators; kept for ever.
    Audit,
    /// Hosts, tasks, chapters and manually maintained lists; kept for ever.
    Control,
    /// Attack data, and [what expires](Event::expires) with it; erased after three months, so
    /// salted.
    Attack,
}

impl Class {
    /// The class's byte on disk.
    pub const fn code(self) -> u8 {
        match self {
            Self::Audit => 1,
            Self::Control => 2,
            Self::Attack => 3,
        }
    }

    /// Reads the byte on disk.
    pub const fn from_code(code: u8) -> Option<Self> {
        match code {
            1 => Some(Self::Audit),
            2 => Some(Self::Control),
            3 => Some(Self::Attack),
            _ => None,
        }
    }

    /// Whether an event of this class carries a salt beside its payload.
    pub const fn is_erasable(self) -> bool {
        matches!(self, Self::Attack)
    }
}
