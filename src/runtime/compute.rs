//! Virtual servers on this host: the tasks that keep its engine service in step with the log, and
//! the transfers to and from other hosts.

pub(crate) mod bridges;
pub(crate) mod duties;
pub(crate) mod host;
pub(crate) mod points;
mod released;
pub(crate) mod tasks;
