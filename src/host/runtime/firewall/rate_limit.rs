//! Rate limits for new sources at flooded telephone systems.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use actuators::firewall::Change;
use log_format::time::Timestamp;

use super::provisional::LONGEST_VERDICT;

/// The most telephone systems that can be rate-limited at once, which is the size of the kernel's
/// set.
const MAX_FLOODED: usize = 1_024;

/// The flooded systems, each with the end of its rate limit.
#[derive(Default)]
pub(crate) struct RateLimits(BTreeMap<IpAddr, Timestamp>);

impl RateLimits {
    /// Starts or extends a rate limit. Returns `None` if [`MAX_FLOODED`] systems have one already.
    pub(crate) fn start(
        &mut self,
        address: IpAddr,
        lasts: Duration,
        now: Timestamp,
    ) -> Option<Change> {
        self.0.retain(|_, until| now < *until);
        let has_room = self.0.len() < MAX_FLOODED || self.0.contains_key(&address);
        let lasts = lasts.min(LONGEST_VERDICT);
        has_room.then(|| {
            self.0.insert(address, now.after(lasts));
            Change::RateLimit { address, lasts }
        })
    }

    /// The rate limits that have not expired.
    pub(crate) fn current(&mut self, now: Timestamp) -> BTreeMap<IpAddr, Timestamp> {
        self.0.retain(|_, until| now < *until);
        self.0.clone()
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_limit_goes_on_while_the_flood_does_and_systems_are_bounded() {
        let mut rate_limits = RateLimits::default();
        let start = Timestamp::from_seconds(1_000);
        let system =
            |number: u16| IpAddr::from([10, 0, number.to_be_bytes()[0], number.to_be_bytes()[1]]);
        let minute = Duration::from_secs(60);
        let limit = u16::try_from(MAX_FLOODED).unwrap();
        assert!(
            (0..limit).all(|number| rate_limits.start(system(number), minute, start).is_some())
        );
        assert_eq!(rate_limits.start(system(limit), minute, start), None);
        let later = start.after(minute / 2);
        assert!(
            rate_limits.start(system(0), minute, later).is_some(),
            "it is rationed already"
        );
        assert_eq!(
            rate_limits.current(start.after(minute)),
            BTreeMap::from([(system(0), later.after(minute))])
        );
    }
}
