//! What a host needs to run a server: actions, configuration, checks, isolation and manifests.
//! [`crate::tasks::plan`] chooses the actions that are due.

pub mod actions;
pub mod checks;
pub mod isolation;
pub mod manifests;
pub mod remote;
pub mod resets;
pub mod run_config;
