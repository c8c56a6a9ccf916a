//! Plans: the wanted state of the kernel, the engine service and other systems outside the log.
//!
//! A plan is plain data that is computed from the log's state. An *actuator* in the host's process
//! makes its system converge with the plan; nothing here does IO. The same state gives the same
//! plan, so a host that has crashed simply plans again.
//!
//! `firewall` plans the blocks. `servers` plans a host's actions on servers, and `reconciler`
//! decides when they run. `leases` and `watch` plan the fencing. A *leftover* is a volume or
//! snapshot that is marked for removal.

pub mod actions;
pub mod alone;
pub mod effects;
pub mod run_config;
pub mod steps;
pub mod transfers;
mod batches;
mod boot;
pub mod checks;
pub mod customers;
pub mod firewall;
pub mod fuzzing;
pub mod guard;
pub mod inbound;
pub mod isolation;
pub mod lapses;
pub mod leases;
pub mod manifests;
pub mod meter;
pub mod reconciler;
pub mod remote;
pub mod resets;
pub mod routing;
pub mod servers;
mod shared;
pub mod site_request;
pub mod stalls;
pub mod state;
pub mod watch;
