//! The host process: `runtime` is the shell that drives a `node`, and the other modules keep its
//! files. The library has the program's name, because filters for its log name it.

pub mod audit;
pub mod checkpoints;
mod exemptions;
pub mod panics;
pub mod recover;
pub mod runtime;
pub mod shared_files;
pub mod support;
