//! The host process. `runtime` is the shell that does all I/O and drives the pure state machine of
//! the package `node`. The other modules manage the host's files: checkpoints, audit exports and
//! offline recovery.
//!
//! The library has the program's name, because log filters refer to it.

pub mod audit;
pub mod checkpoints;
mod exemptions;
pub mod panics;
pub mod recover;
pub mod runtime;
pub mod shared_files;
pub mod support;
