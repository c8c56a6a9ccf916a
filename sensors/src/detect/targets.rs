//! Attacks of many sources on one telephone system, where each source does little.
//!
//! - **Guessing**: some unknown sources always fail at passwords. When more of them fail within an
//!   hour than usual, the second failure of each counts.
//! - **Floods**: requests come from more new addresses than a system can have new callers. Most
//!   such addresses are forged, so none is blocked; the firewall limits their total rate.

use std::net::IpAddr;
use std::time::Duration;

use log_format::time::Timestamp;

use super::Subject;
use super::meter::SlidingCount;
use crate::keyed::{Key, Purpose};
use crate::policy::Limit;
use crate::table::{Fill, Table};

/// Maximum number of telephone systems.
const CAPACITY: usize = 4_096;
/// Maximum number of networks (/24, /48) with failing sources.
const NETWORKS: usize = 16_384;
/// Failing hosts of one network that raise the level.
const FAILING_HOSTS_TO_RAISE: u32 = 4;
/// More than this many times the usual number of failing unknown sources is an attack.
const ATTACK_FACTOR: u32 = 3;
/// Highest number of failing unknown sources that the first hour can set as usual.
const MAX_FIRST_BASELINE: u32 = 10;
/// If at least one in this many new sources is proven, the traffic is a busy hour and not a flood.
const PROVEN_PART: u32 = 10;
/// How long a flood lasts after its last sign.
const FLOOD_LASTS: Duration = Duration::from_secs(60);

/// A count of distinct sources by linear counting, accurate up to about 300.
#[derive(Debug, Clone, Copy, Default)]
struct Distinct([u64; 4]);

impl Distinct {
    fn add(&mut self, hash: u64) {
        if let Some(word) = self.0.get_mut((hash >> 6) as usize % 4) {
            *word |= 1 << (hash % 64);
        }
    }

    fn count(&self) -> u32 {
        let free = 256 - self.0.iter().map(|word| word.count_ones()).sum::<u32>();
        // -256 ln(free / 256), from 0 to 1,419.
        if free == 0 {
            1_420
        } else {
            (-256.0 * (f64::from(free) / 256.0).ln()).round() as u32
        }
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Target {
    /// Number of the current hour, or of the limit's window if it differs.
    hour: u64,
    unknown_sources: Distinct,
    /// Failing unknown sources in a usual hour, in eighths.
    baseline_eighths: u32,
    /// At least one hour was seen.
    has_baseline: bool,
    /// New sources, and those of them with a proven address.
    new: SlidingCount,
    proven: SlidingCount,
    flooded_until: Timestamp,
    /// The last hour in which guessing was reported.
    reported_hour: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct Network {
    hour: u64,
    hosts: Distinct,
}

/// How many unknown sources fail at a system, compared with its usual hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Level {
    Usual,
    /// More unknown sources fail than usual. `is_first_report` is set once an hour.
    Raised {
        sources: u32,
        is_first_report: bool,
    },
}

/// The systems under attack.
pub(crate) struct Targets {
    key: Key,
    systems: Table<Subject, Target>,
    networks: Table<u64, Network>,
    /// Flooded systems, for the firewall.
    flooded: Vec<IpAddr>,
}

/// Maximum number of flooded systems.
const MAX_FLOODED: usize = 256;

impl Targets {
    pub(crate) fn new(key: Key) -> Self {
        let systems = Table::new(CAPACITY, key);
        let networks = Table::new(NETWORKS, key);
        Self {
            key,
            systems,
            networks,
            flooded: Vec::new(),
        }
    }

    /// Notes that an unknown source was rejected at the system.
    pub(crate) fn record_failure(
        &mut self,
        source: IpAddr,
        system: IpAddr,
        limit: Limit,
        now: Timestamp,
    ) -> Level {
        let hash = self.key.hash(Purpose::Source).address(source).finish();
        let hour = now.nanos()
            / u64::try_from(limit.within.as_nanos())
                .unwrap_or(u64::MAX)
                .max(1);
        let Some(target) = self.systems.entry(Subject::of(system)) else {
            return Level::Usual;
        };
        target.rotate(hour);
        target.unknown_sources.add(hash);
        let unknown_sources = target.unknown_sources.count();
        let is_raised = limit
            .count
            .max(target.baseline_eighths.saturating_mul(ATTACK_FACTOR) / 8)
            <= unknown_sources;
        if is_raised {
            return target.raise_level(unknown_sources, hour);
        }
        let Some(network) = self.networks.entry(Subject::network(source)) else {
            return Level::Usual;
        };
        if network.hour != hour {
            *network = Network {
                hour,
                hosts: Distinct::default(),
            };
        }
        network.hosts.add(hash);
        let failing_hosts = network.hosts.count();
        if failing_hosts >= FAILING_HOSTS_TO_RAISE {
            target.raise_level(failing_hosts, hour)
        } else {
            Level::Usual
        }
    }

    /// Notes a request of a new source to the system. Returns the number of such sources when a
    /// flood begins.
    pub(crate) fn record_new_source(
        &mut self,
        system: IpAddr,
        limit: Limit,
        now: Timestamp,
    ) -> Option<u32> {
        let target = self.systems.entry(Subject::of(system))?;
        target.new.add(1, limit.within, now);
        let new_sources = target.new.sum(limit.within, now);
        if new_sources < limit.count {
            return None;
        }
        let proven = target.proven.sum(limit.within, now);
        let unproven = new_sources.saturating_sub(proven);
        // A large system also has some callers that do not answer challenges.
        if unproven < limit.count || new_sources < proven.saturating_mul(PROVEN_PART) {
            return None;
        }
        let has_just_begun = target.flooded_until <= now;
        target.flooded_until = now.after(FLOOD_LASTS);
        if self.flooded.len() < MAX_FLOODED && !self.flooded.contains(&system) {
            self.flooded.push(system);
        }
        has_just_begun.then_some(unproven)
    }

    /// Notes that the address of a new source is proven.
    pub(crate) fn record_proven_source(&mut self, system: IpAddr, limit: Limit, now: Timestamp) {
        if let Some(target) = self.systems.get_mut(&Subject::of(system)) {
            target.proven.add(1, limit.within, now);
        }
    }

    pub(crate) fn is_flooded(&self, system: IpAddr, now: Timestamp) -> bool {
        !self.flooded.is_empty() && is_flooded(&self.systems, system, now)
    }

    pub(crate) fn flooded_systems(&mut self, now: Timestamp) -> impl Iterator<Item = IpAddr> {
        self.flooded
            .retain(|system| is_flooded(&self.systems, *system, now));
        self.flooded.iter().copied()
    }

    /// Fill levels of the systems and of the networks with failing sources.
    pub(crate) fn fill(&self) -> [Fill; 2] {
        [self.systems.fill(), self.networks.fill()]
    }

    pub(crate) const fn lost(&self) -> u64 {
        self.systems.evicted() + self.networks.evicted()
    }
}

impl Target {
    const fn raise_level(&mut self, sources: u32, hour: u64) -> Level {
        let is_first_report = self.reported_hour != hour;
        self.reported_hour = hour;
        Level::Raised {
            sources,
            is_first_report,
        }
    }

    /// Updates the baseline with the last hour, and with the quiet hours after it.
    fn update_baseline(&mut self, elapsed_hours: u64) {
        let seen_eighths = self.unknown_sources.count() * 8;
        // The first hour sets the usual number, up to a maximum because it may be the hour of an
        // attack.
        self.baseline_eighths = if std::mem::replace(&mut self.has_baseline, true) {
            (self.baseline_eighths * 7 + seen_eighths) / 8
        } else {
            seen_eighths.min(MAX_FIRST_BASELINE * 8)
        };
        for _ in 1..elapsed_hours.min(64) {
            self.baseline_eighths = self.baseline_eighths * 7 / 8;
        }
    }

    /// Starts another hour.
    fn rotate(&mut self, hour: u64) {
        let elapsed_hours = hour.saturating_sub(self.hour);
        if elapsed_hours == 0 {
            return;
        }
        if self.hour != 0 {
            self.update_baseline(elapsed_hours);
        }
        self.hour = hour;
        self.unknown_sources = Distinct::default();
    }
}

fn is_flooded(systems: &Table<Subject, Target>, system: IpAddr, now: Timestamp) -> bool {
    systems
        .get(&Subject::of(system))
        .is_some_and(|target| now < target.flooded_until)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SYSTEM: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 2));
    const GUESSERS: Limit = Limit {
        count: 10,
        within: Duration::from_secs(3_600),
    };
    const FLOOD: Limit = Limit {
        count: 100,
        within: Duration::from_secs(10),
    };

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_seconds(1_800_000_000 + seconds)
    }

    /// An address in a network of its own.
    fn unknown_source(number: u8) -> IpAddr {
        IpAddr::from([203, number, 113, 7])
    }

    #[test]
    fn distinct_sources_are_counted_once() {
        let mut distinct = Distinct::default();
        let key = Key::new([3; 16]);
        for wanted in [1_u32, 10, 100, 250] {
            for number in 0..wanted {
                distinct.add(key.hash(Purpose::Source).add_u32(number).finish());
                distinct.add(key.hash(Purpose::Source).add_u32(number).finish());
            }
            let counted = distinct.count();
            assert!(
                wanted * 8 <= counted * 10 && counted * 8 <= wanted * 10,
                "{counted} of {wanted}"
            );
        }
    }

    #[test]
    fn more_unknown_sources_than_usual_raise_the_level() {
        let mut targets = Targets::new(Key::new([1; 16]));
        let mut raised = |count: u8, hour: u64| {
            (0..count).any(|number| {
                let now = at(hour * 3_600 + u64::from(number));
                targets.record_failure(unknown_source(number), SYSTEM, GUESSERS, now)
                    != Level::Usual
            })
        };
        assert!(!raised(2, 0));
        assert!(raised(15, 1), "a quiet system");
        // Fourteen failures in each hour of a day become the usual level.
        let noisy = (2..40).filter(|hour| raised(14, *hour)).count();
        assert!(noisy < 6, "{noisy} hours of alarm");
        assert!(!raised(25, 40));
        assert!(raised(60, 41));
    }

    #[test]
    fn a_few_failing_hosts_of_one_network_raise_the_level() {
        let mut targets = Targets::new(Key::new([1; 16]));
        let levels = (1..=6_u8).map(|host| {
            targets.record_failure(
                IpAddr::from([203, 0, 113, host]),
                SYSTEM,
                GUESSERS,
                at(u64::from(host)),
            )
        });
        assert_eq!(levels.filter(|level| *level == Level::Usual).count(), 3);
    }

    #[test]
    fn a_flood_is_reported_once_and_proven_callers_are_none() {
        let mut targets = Targets::new(Key::new([1; 16]));
        let reported = (0..20_000).filter(|number| {
            targets
                .record_new_source(SYSTEM, FLOOD, at(number / 5_000))
                .is_some()
        });
        assert_eq!(reported.count(), 1);
        assert!(targets.is_flooded(SYSTEM, at(10)));
        assert_eq!(
            targets.flooded_systems(at(10)).collect::<Vec<_>>(),
            [SYSTEM]
        );
        assert!(!targets.is_flooded(SYSTEM, at(100)));
        let phones = (0..20_000).filter(|number| {
            targets.record_proven_source(SYSTEM, FLOOD, at(200 + number / 5_000));
            targets
                .record_new_source(SYSTEM, FLOOD, at(200 + number / 5_000))
                .is_some()
        });
        assert_eq!(phones.count(), 0);
    }
}
