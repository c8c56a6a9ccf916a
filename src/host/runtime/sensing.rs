//! The host's side of the sensors, which are the processes that watch packets and mirrored SIP.
//!
//! The host starts and restarts them, sends them their policy, and collects their verdicts and what
//! they see of phones and calls. A sensor parses hostile input, so it runs in a confined process of
//! its own.

mod bridges;
pub(crate) mod calls;
pub(crate) mod coverage;
pub(crate) mod gaps;
pub(crate) mod guest_reports;
pub(crate) mod guests;
pub(crate) mod hep;
mod known_sources;
mod messages;
pub(crate) mod partners;
pub(crate) mod policy;
pub(crate) mod process;
pub(crate) mod relay;
pub(crate) mod sensor;
pub(crate) mod service;
