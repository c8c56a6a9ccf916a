//! Sensors: the processes that watch packets and reports, and the policy that they follow.

mod bridges;
pub(crate) mod calls;
pub(crate) mod coverage;
pub(crate) mod gaps;
pub(crate) mod guest_reports;
pub(crate) mod guests;
pub(crate) mod hep;
mod messages;
pub(crate) mod partners;
pub(crate) mod policy;
pub(crate) mod process;
pub(crate) mod relay;
pub(crate) mod sensor;
pub(crate) mod service;
mod known_sources;
