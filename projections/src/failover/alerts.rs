//! TODO

pub(crate) mod faults;
pub(crate) mod fencing;
pub(crate) mod hosts_away;
pub(super) mod outcomes;
pub(super) mod returns;
