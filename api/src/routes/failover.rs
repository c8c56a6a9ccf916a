//! Routes that move servers off a host, and that show outages and the readiness for a failure.

pub(super) mod host_servers;
pub(super) mod outages;
pub(super) mod readiness;
pub(super) mod switch;
