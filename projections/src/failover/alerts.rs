//! Alerts about hosts that are away, stalled or reinstalled, and about fences that do not work.

pub(crate) mod faults;
pub(crate) mod fencing;
pub(crate) mod hosts_away;
pub(super) mod outcomes;
pub(crate) mod returns;
