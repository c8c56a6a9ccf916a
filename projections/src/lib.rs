//! State derived from the log, and all that follows from it: decisions, answers, plans and alerts.
//!
//! It is pure: it deliberately knows no clock, randomness, file, network or thread, and nothing of
//! consensus, sensors or HTTP. Time is an argument, and identities come with the command.
//!
//! Entry types: [`model::Model`] with [`model::decide()`], which only the leader calls, and
//! [`model::ReadModels`], from which every host answers queries.
//!
//! # Subjects
//!
//! Each folder is a subject, and may use only those before it. A test enforces the order.
//!
//! ```text
//! common < cluster < access < lists < mail
//!        < inventory < sites < networks < copies < customers < servers < failover < tasks
//!        < protection < audit < model < alerts
//! ```
//!
//! | Folder | What it holds |
//! |---|---|
//! | [`common`] | Refusals, wording, addresses, times and containers that all subjects use |
//! | [`cluster`] | Hosts, join tokens, authorities, the licence, settings and the log's chapters |
//! | [`access`] | Users, roles, API tokens and sessions, and what a caller may do |
//! | [`lists`] | The formats of address lists, and the feeds of other publishers |
//! | [`mail`] | The outbox of mails and webhook messages, and the recorded alerts |
//! | [`inventory`] | The records of hosts, pools, images, servers, tasks and snapshots |
//! | [`sites`] | Paired clusters, and the servers that they report |
//! | [`networks`] | Addresses, bridges, tunnels, routes, forwards and certificates of servers |
//! | [`copies`] | Snapshots, replication and backups, and their schedules |
//! | [`customers`] | Quotas, limits, usage, suspension and removal of customers |
//! | [`servers`] | The life of a server, from its creation to its deletion |
//! | [`failover`] | Moves, takeovers, drains and leases |
//! | [`tasks`] | The steps of tasks, what follows from their end, and batches |
//! | [`protection`] | Attacks, blocks, the denylist and the allowlist, and the firewall's plan |
//! | [`audit`] | The log, read as who did what to which target |
//! | [`model`] | All subjects together: commands, decisions, the fold and saved states |
//! | [`alerts`] | The alerts of all subjects, the readiness report, and the texts of mails |
//!
//! # Inside a subject
//!
//! The subjects from `sites` to `tasks` share one pattern; `copies/mod.rs` is an example.
//!
//! - `State` is the data that only this folder reads and changes directly. `tasks` has none.
//! - The *view*, such as [`copies::Copies`], borrows that state and the view of the subject before
//!   it, and answers questions.
//! - `Fold` borrows the same mutably, and applies events. Nothing else changes the state.
//! - `Rules` joins the view with the caller's rights and the time, and turns a command into events
//!   or a refusal.
//!
//! [`model::Compute`] owns these states and hands out the views. The one call upwards is the trait
//! `inventory::TaskEndings`: any subject may end a task, and later subjects react to that.
//!
//! Where a subject has them, `plan` says what a host has to do so that it matches the log, `alerts`
//! finds the subject's problems, and `event_text` words its events.
//!
//! # Invariants
//!
//! Each has a test in `tests/`:
//! - `evolve` is total, infallible and sees no clock; the same log gives the same
//!   [`model::state_hash`] on every host;
//! - `decide` changes nothing, and emits only events that `evolve` and the log's codec accept;
//! - an address that is never blocked is in no plan's blocked sets, whatever the order of commands;
//! - unproven evidence never leads to a permanent denial;
//! - a log without its erased attack data folds to the same state as the whole log;
//! - a restored checkpoint equals the saved state, and damaged bytes are refused;
//! - a command takes effect once, however often it is submitted.

pub mod access;
pub mod alerts;
pub mod audit;
pub mod cluster;
pub mod common;
pub mod copies;
pub mod customers;
pub mod failover;
pub mod inventory;
pub mod lists;
pub mod mail;
pub mod model;
pub mod networks;
pub mod protection;
pub mod servers;
pub mod sites;
pub mod tasks;
