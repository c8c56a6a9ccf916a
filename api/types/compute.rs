//! Requests and answers about virtual servers and customers.

mod batch;
mod calls;
mod certificate;
mod customer;
mod customer_protection;
mod dataset;
mod deleted;
mod failover;
mod filter;
mod forward;
mod holding;
mod host_servers;
mod image;
mod lists;
mod metrics;
mod network;
mod outage;
mod overview;
mod point;
mod ports;
mod problem;
mod quota;
mod readiness;
mod schedule;
mod server;
mod server_changes;
mod service;
mod site;
mod storage;
mod task;
mod test_call;
mod usage;

use serde::{Deserialize, Deserializer};

pub use self::batch::*;
pub use self::calls::*;
pub use self::certificate::*;
pub use self::customer::*;
pub use self::customer_protection::*;
pub use self::dataset::*;
pub use self::deleted::*;
pub use self::failover::*;
pub use self::filter::*;
pub use self::forward::*;
pub use self::holding::*;
pub use self::host_servers::*;
pub use self::image::*;
pub use self::lists::*;
pub use self::metrics::*;
pub use self::network::*;
pub use self::outage::*;
pub use self::overview::*;
pub use self::point::*;
pub use self::ports::*;
pub use self::problem::*;
pub use self::quota::*;
pub use self::readiness::*;
pub use self::schedule::*;
pub use self::server::*;
pub use self::server_changes::*;
pub use self::service::*;
pub use self::site::*;
pub use self::storage::*;
pub use self::task::*;
pub use self::test_call::*;
pub use self::usage::*;

pub use log_format::time::format_seconds;

/// Reads a member for which null has a meaning: `Some(None)`, while a missing one is `None`.
fn given_or_null<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Option<Option<T>>, D::Error> {
    Option::deserialize(from).map(Some)
}

const fn is_false(flag: &bool) -> bool {
    !*flag
}
