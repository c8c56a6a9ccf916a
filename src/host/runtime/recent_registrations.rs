//! Addresses of phones that registered recently at the cluster's telephone systems, and of business
//! partners such as carriers. Feeds and country blocks do not drop them, and a change of countries
//! shows how many it would affect.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actuators::geo::Geo;
use log_format::event::Country;
use log_format::time::Timestamp;

/// How long an address is remembered: a day, plus an hour since sensors report a source once an
/// hour.
pub(crate) const RETENTION: Duration = Duration::from_secs(25 * 3_600);
/// The maximum number of addresses, which is as many as a sensor remembers.
const MAX_SOURCES: usize = 65_536;

#[derive(Clone, Default)]
pub(crate) struct RecentRegistrations(Arc<Mutex<BTreeMap<IpAddr, Timestamp>>>);

impl RecentRegistrations {
    /// Adds addresses, or extends their expiry.
    pub(crate) fn record(&self, sources: &[IpAddr], now: Timestamp) {
        let mut expiries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for source in sources {
            if expiries.len() < MAX_SOURCES || expiries.contains_key(source) {
                expiries.insert(*source, now.after(RETENTION));
            }
        }
    }

    /// Whether this address has registered recently.
    pub(crate) fn has(&self, source: IpAddr, now: Timestamp) -> bool {
        let expiries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        expiries.get(&source).is_some_and(|until| now < *until)
    }

    /// All addresses, each with its expiry.
    pub(crate) fn all(&self, now: Timestamp) -> Vec<(IpAddr, Timestamp)> {
        let expiries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        expiries
            .iter()
            .filter(|(_, until)| now < **until)
            .map(|(source, until)| (*source, *until))
            .collect()
    }

    /// The number of addresses in each country.
    pub(crate) fn by_country(&self, geo: &Geo, now: Timestamp) -> BTreeMap<Country, u32> {
        let sources: Vec<IpAddr> = {
            let mut expiries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            expiries.retain(|_, until| now < *until);
            expiries.keys().copied().collect()
        };
        let mut counts: BTreeMap<Country, u32> = BTreeMap::new();
        for country in sources
            .into_iter()
            .filter_map(|source| geo.country_of(source))
        {
            let count = counts.entry(country).or_default();
            *count = count.saturating_add(1);
        }
        counts
    }
}
