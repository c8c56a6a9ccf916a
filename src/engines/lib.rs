//! The engine service: the only part of Palisade that needs root. It receives the typed requests of
//! [`engine_protocol`] over a local socket, and drives engines and stores.
//!
//! It knows nothing of the cluster's log, and trusts neither the host process nor images nor
//! snapshots. It can be killed at any moment: servers keep running, and the next service finds
//! them. [`serve`] runs it, [`Client`] talks to it, and docs/internals/engines.md gives an
//! overview.

#![expect(
    clippy::disallowed_methods,
    reason = "this is a shell: it starts programs and uses files"
)]

mod background;
mod cgroups;
mod client;
mod console;
mod context;
mod engine;
mod fence_agent;
mod files;
mod folder;
pub mod fuzzing;
mod guest;
mod images;
mod limits;
mod lxc;
mod network;
mod nic_names;
mod pressure;
mod problem;
mod process;
mod program;
mod qemu;
mod records;
mod restic;
mod service;
pub mod session;
mod spawn;
pub mod stores;
pub mod streams;
pub mod supervisor;
mod user;
mod volume;
mod wire;

pub use client::{Client, UNKNOWN_REQUEST};
pub use fence_agent::run_fence_agent;
pub use guest::time_zone::of_host as host_time_zone;
pub use network::bridges::{BridgeView, Interface, Uplink, inspect_bridge};
pub use network::sockets::listening_ports;
pub use process::{boot_id, since_boot};
pub use qemu::virtualization;
pub use service::prefetch::fetch_template;
pub use service::{Lifetime, serve, set_port_deadline, stop_servers};
pub use spawn::{spawn, spawn_child};
pub use user::User;
