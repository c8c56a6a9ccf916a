//! What hosts and the leader do about leases and fencing: renewing leases, noticing that they have
//! ended, and starting servers without a quorum. The caller does the IO and supplies the time.

pub mod alone;
pub mod effects;
pub mod lapses;
pub mod leases;
pub mod stalls;
pub mod watch;
