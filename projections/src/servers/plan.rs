//! TODO

pub mod actions;
pub mod checks;
pub mod isolation;
pub mod manifests;
pub mod remote;
pub mod resets;
pub mod run_config;
