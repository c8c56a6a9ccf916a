//! The rate of a transfer, and the cause of a low one.

use engine_protocol::format_bytes;
use log_format::event::{Limiter, Rate};

/// A transfer below this rate, in Mbit/s, gets a warning.
pub const SLOW_LINK_MBPS: f64 = 25.0;

/// Above this rate a slow link counts as recovered. The gap to [`SLOW_LINK_MBPS`] prevents a mail
/// at every small change.
pub(super) const RECOVERED_LINK_MBPS: f64 = 27.5;

/// The rate, in Mbit/s, of `bytes` sent in `millis` milliseconds.
pub fn mbps(bytes: u64, millis: u64) -> f64 {
    bytes as f64 * 8.0 / 1_000.0 / millis.max(1) as f64
}

/// The rate of the link, counting only the time in which it had data to carry.
pub fn link_mbps(rate: &Rate) -> f64 {
    mbps(
        rate.bytes,
        if rate.busy_millis == 0 {
            rate.millis
        } else {
            rate.busy_millis
        },
    )
}

/// The cause of a low rate, as a sentence.
pub fn describe_bottleneck(rate: &Rate) -> String {
    match rate.limiter {
        Limiter::Link => format!("The link carries {:.1} Mbps.", link_mbps(rate)),
        Limiter::Source => "The source reads slowly; the link waits for it.".to_owned(),
        Limiter::Target => "The target writes slowly; the link waits for it.".to_owned(),
        Limiter::Limit => "The job's own limit holds it back.".to_owned(),
        Limiter::TooLittleData => format!(
            "{} is too little to judge the link.",
            format_bytes(rate.bytes)
        ),
    }
}
