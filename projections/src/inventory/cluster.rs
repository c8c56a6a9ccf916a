//! What holds for the whole cluster: the log's level, the revision of the state, the time zone and
//! the home countries.

use log_format::event::{Country, Feature};
use log_format::ids::Level;

use super::Inventory;

/// Since 0.2.0, a log has at least this level when its first host is enrolled. Old logs must fold
/// as before, so it does not follow `OLDEST_LEVEL`.
const FIRST_LEVEL_OF_NEW_LOGS: Level = Level::new(15);

impl Inventory {
    /// Whether the log's level has a feature.
    pub(crate) fn has(&self, feature: Feature) -> bool {
        feature.is_enabled_at(self.level)
    }

    /// A counter that rises with every change of this state.
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// Whether the log is known to be created by version 0.2.0 or later.
    pub(crate) fn is_new_log(&self) -> bool {
        self.is_new == Some(true)
    }

    /// The name of the cluster's time zone, if one was set.
    pub(crate) fn time_zone(&self) -> Option<&str> {
        self.time_zone.as_deref()
    }

    pub(crate) fn set_time_zone(&mut self, zone: &str) {
        self.time_zone = Some(zone.to_owned());
    }

    /// The home country that was set for a customer, or with `None` for the cluster.
    pub fn configured_home_country(&self, customer: Option<&str>) -> Option<Country> {
        self.homes.get(&customer.map(str::to_owned)).copied()
    }

    /// Counts an event that has changed the state.
    pub(crate) const fn raise_revision(&mut self) {
        self.revision += 1;
    }

    pub(crate) fn raise_level(&mut self, level: Level) {
        self.level = self.level.max(level);
    }

    /// Notes at the first enrolment of a host whether the log is a new one.
    pub(crate) fn record_age_of_log(&mut self) {
        self.is_new
            .get_or_insert(self.level >= FIRST_LEVEL_OF_NEW_LOGS);
    }

    /// Sets or removes the home country of a customer, or with `None` that of the cluster.
    pub(crate) fn set_home_country(&mut self, customer: Option<&str>, country: Option<Country>) {
        let key = customer.map(str::to_owned);
        match country {
            Some(country) => self.homes.insert(key, country),
            None => self.homes.remove(&key),
        };
    }
}
