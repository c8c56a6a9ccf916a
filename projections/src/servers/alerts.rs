//! Alerts about the service of a server: its phones, audio, test calls and reachability.

pub(crate) mod audio;
pub(crate) mod phones;
pub mod reachability;
pub(crate) mod test_calls;
