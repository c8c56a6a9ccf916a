//! The host process as a library: composition and actuators, no rules.
//!
//! `node` is one host as a pure object; `runtime` is the shell that drives it; `actuators` change
//! the world and `cli` the command line. Rules live in `projections` and `sensors`.

pub mod audit;
pub mod checkpoints;
pub mod cli;
pub mod config;
mod console_certificate;
mod exemptions;
mod installation;
mod panics;
pub mod provision;
pub mod recover;
pub mod runtime;
mod secret_files;
pub mod shared_files;
mod support;
mod text_file;
