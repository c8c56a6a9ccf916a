//! The detection rules and their counters. Each rule keeps bounded tables, and the
//! [`Engine`](crate::Engine) feeds it with messages and turns its detections into findings.
//!
//! The *victim* is the telephone system that receives a request. Evidence is *proven* if the
//! source's address cannot have been forged: the source uses a connection, or echoes something that
//! only it received. Unproven evidence never drops a *known source*, one from which accounts or a
//! trunk work.
//!
//! An *office* is the set of phones and trunks behind one address. A working phone is *spared* when
//! a block of its address leaves its port open. A phone's *second line* is another account that
//! fails at the same port. A *step* is a rejection that an honest phone gets on its way to a
//! success, such as that of an expired nonce. A *note* is a finding without a sanction.

pub(crate) mod accounts;
pub(crate) mod agents;
mod attempt;
pub(crate) mod auth_failures;
pub(crate) mod bad_registrations;
pub(crate) mod budgets;
pub(crate) mod callers;
pub(crate) mod challenged;
mod crowds;
pub(crate) mod deltas;
pub(crate) mod dns_flood;
mod doorkeeper;
pub(crate) mod fingerprints;
pub(crate) mod guests;
pub(crate) mod injection;
pub(crate) mod leak;
pub(crate) mod line;
pub(crate) mod meter;
pub(crate) mod office;
pub(crate) mod one_way;
pub(crate) mod outgoing;
pub(crate) mod partners;
pub(crate) mod prefix_walk;
pub(crate) mod probes;
pub(crate) mod protected;
pub(crate) mod reports;
mod returns;
pub(crate) mod sources;
mod subject;
pub(crate) mod targets;
pub(crate) mod tftp;
pub(crate) mod user_agents;
pub(crate) mod visibility;
pub(crate) mod walks;

pub(crate) use attempt::{
    AccountName, Ambiguity, Answer, Attempt, AttemptOutcome, CredentialState, Masking, Realms,
    Strength, judge,
};
pub(crate) use subject::Subject;
