//! Checks whether a new database may replace the current one. The file comes from outside, and a
//! manipulated one could block the addresses of a whole country.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use log_format::event::Country;
use log_format::time::Timestamp;
use thiserror::Error;

use super::Countries;

/// Addresses of each family that are looked up in both databases.
const SAMPLE_SIZE: u32 = 1_000;
/// Minimum number of countries in the sample. Real databases show more than a hundred.
const MIN_COUNTRIES: usize = 20;
/// Percentage of the sample that may change its country without confirmation. Between two months,
/// one or two percent change.
const MAX_CHANGED_PERCENT: usize = 20;
/// How far a database's build time may be ahead of this host's clock, since clocks and time zones
/// differ.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(24 * 3_600);
/// The golden ratio in 32 bits. Its multiples are evenly spread over all numbers.
const GOLDEN: u32 = 0x9e37_79b9;
/// The IPv6 prefixes of the five regional registries.
const REGIONS: [u16; 5] = [0x2400, 0x2600, 0x2800, 0x2a00, 0x2c0f];

/// Why a database cannot replace the current one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Unsuitable {
    /// The database has too few countries.
    #[error(
        "it has only {countries} countries in a sample of {SAMPLE_SIZE} addresses; use a database of the whole world"
    )]
    FewCountries { countries: usize },
    /// The database's build time is in the future.
    #[error(
        "it was built at {built_at}, which is in the future; check this host's clock or use another file"
    )]
    FromFuture { built_at: Timestamp },
    /// The current database is newer.
    #[error("it was built at {built_at}, before the current one of {current}; use a newer file")]
    Older {
        built_at: Timestamp,
        /// The build time of the current database.
        current: Timestamp,
    },
    /// Too many addresses change their country.
    #[error(
        "{percent} % of a sample of addresses would change their country, but one or two are usual within a month; confirm the file if this is right"
    )]
    Changed { percent: usize },
}

impl Countries {
    /// Compares this database with the current one, if there is one. [`Unsuitable::Changed`] is
    /// checked last, because an administrator can override it.
    pub fn check_as_replacement(
        &self,
        current: Option<&Self>,
        now: Timestamp,
    ) -> Result<(), Unsuitable> {
        let built_at = self.built_at();
        if now.after(MAX_CLOCK_SKEW) < built_at {
            return Err(Unsuitable::FromFuture { built_at });
        }
        let mut countries: Vec<Country> =
            sample_v4().filter_map(|address| self.of(address)).collect();
        countries.sort_unstable();
        countries.dedup();
        if countries.len() < MIN_COUNTRIES {
            return Err(Unsuitable::FewCountries {
                countries: countries.len(),
            });
        }
        let Some(current) = current else {
            return Ok(());
        };
        if built_at < current.built_at() {
            return Err(Unsuitable::Older {
                built_at,
                current: current.built_at(),
            });
        }
        let percent = self
            .changed_percent(current, sample_v4())
            .max(self.changed_percent(current, sample_v6()));
        if percent > MAX_CHANGED_PERCENT {
            Err(Unsuitable::Changed { percent })
        } else {
            Ok(())
        }
    }

    /// The percentage of known addresses whose country differs between the databases.
    fn changed_percent(&self, current: &Self, sample: impl Iterator<Item = IpAddr>) -> usize {
        let pair = sample.map(|address| (self.of(address), current.of(address)));
        let known = pair.filter(|pair| *pair != (None, None));
        let (changed, total) = known.fold((0_usize, 0_usize), |(changed, total), (new, old)| {
            (changed + usize::from(new != old), total + 1)
        });
        (changed * 100).div_ceil(total.max(1))
    }
}

/// Evenly spread IPv4 addresses, which are the same on every host.
fn sample_v4() -> impl Iterator<Item = IpAddr> {
    (0..SAMPLE_SIZE).map(|number| Ipv4Addr::from_bits(number.wrapping_mul(GOLDEN)).into())
}

/// Evenly spread addresses in the assigned part of IPv6, which are the same on every host.
fn sample_v6() -> impl Iterator<Item = IpAddr> {
    (0..SAMPLE_SIZE)
        .zip(REGIONS.into_iter().cycle())
        .map(|(number, region)| {
            let [high, low] = [16, 0].map(|bits| (number.wrapping_mul(GOLDEN) >> bits) & 0xffff);
            let bits = u128::from(region) << 112 | u128::from(high) << 96 | u128::from(low) << 80;
            Ipv6Addr::from_bits(bits | 1).into()
        })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::countries::sample::database;

    const BUILT: Timestamp = Timestamp::from_seconds(1_767_225_600);

    /// Assigns a country to every /8 of IPv4 and to some IPv6 networks.
    fn world(country: impl Fn(usize) -> String, built_at: Timestamp) -> Countries {
        let v4 = (0..224).map(|first| format!("{first}.0.0.0/8"));
        let v6 = REGIONS
            .into_iter()
            .flat_map(|region| (0..16).map(move |part| format!("{region:x}:{part:x}000::/20")));
        let networks: Vec<_> = v4
            .chain(v6)
            .enumerate()
            .map(|(at, net)| (net.parse().unwrap(), country(at)))
            .collect();
        let networks: Vec<_> = networks
            .iter()
            .map(|(net, country)| (*net, country.as_str()))
            .collect();
        Countries::read(&database(&networks, built_at)).unwrap()
    }

    /// One of 60 country codes.
    fn code(number: usize) -> String {
        let letter = |number: usize| char::from(b'A' + u8::try_from(number).unwrap());
        format!("{}{}", letter(number % 20), letter(number % 3))
    }

    fn days(days: u64) -> Timestamp {
        BUILT.after(Duration::from_secs(days * 24 * 3_600))
    }

    #[test]
    fn a_newer_database_that_says_much_the_same_takes_the_place() {
        let current = world(code, days(0));
        let moved = |at: usize| code(if at.is_multiple_of(8) { at + 1 } else { at });
        for (new, now) in [
            (world(code, days(0)), days(0)),
            (world(moved, days(31)), days(32)),
            (world(code, days(31)), days(31)),
        ] {
            assert_eq!(new.check_as_replacement(Some(&current), now), Ok(()));
        }
        assert_eq!(
            current.check_as_replacement(None, days(400)),
            Ok(()),
            "there is no current database"
        );
    }

    #[test]
    fn suspicious_databases_are_rejected() {
        let current = world(code, days(10));
        let examined =
            |new: Countries, now| new.check_as_replacement(Some(&current), now).unwrap_err();
        assert_eq!(
            examined(world(code, days(9)), days(30)),
            Unsuitable::Older {
                built_at: days(9),
                current: days(10)
            }
        );
        assert_eq!(
            examined(world(code, days(30)), days(28)),
            Unsuitable::FromFuture { built_at: days(30) }
        );
        assert_eq!(
            examined(world(|_| "US".to_owned(), days(30)), days(30)),
            Unsuitable::FewCountries { countries: 1 }
        );
        let shifted = examined(world(|at| code(at + 1), days(30)), days(30));
        assert_eq!(shifted, Unsuitable::Changed { percent: 100 });
        // Only IPv6 is manipulated: a third of these networks, but no IPv4 address.
        let in_v6 = examined(
            world(
                |at| if at < 224 { code(at) } else { "ZZ".to_owned() },
                days(30),
            ),
            days(30),
        );
        assert_eq!(in_v6, Unsuitable::Changed { percent: 100 });
        // Some addresses have lost their country.
        let lost = examined(
            world(
                |at| {
                    if at.is_multiple_of(3) {
                        "--".to_owned()
                    } else {
                        code(at)
                    }
                },
                days(30),
            ),
            days(30),
        );
        assert!(
            matches!(lost, Unsuitable::Changed { percent: 30..=37 }),
            "{lost}"
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        /// A database that moves more than a quarter of all addresses is rejected, whichever part
        /// it is. One that moves less than a seventh is accepted.
        #[test]
        fn a_poisoned_database_is_held_up(from in 0_usize..224, share in 0_usize..224) {
            let current = world(code, days(0));
            let is_moved = |at: usize| at < 224 && (at + 224 - from) % 224 < share;
            let poisoned = world(|at| code(if is_moved(at) { at + 1 } else { at }), days(1));
            match poisoned.check_as_replacement(Some(&current), days(1)) {
                Ok(()) => prop_assert!(share <= 224 / 4),
                Err(Unsuitable::Changed { .. }) => prop_assert!(share >= 224 / 7),
                Err(other) => prop_assert!(false, "{other}"),
            }
        }
    }
}
