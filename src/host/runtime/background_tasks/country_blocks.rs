//! Background task that loads the networks of blocked countries into the firewall when the settings
//! or the database change. It also counts from which countries phones and carriers registered, so
//! that a change can name those it would lock out.

use std::sync::Arc;
use std::time::Duration;

use actuators::geo::Geo;
use log_format::event::{FileDigest, GeoProtection};
use sensors::Networks;

use crate::runtime::firewall::commands::FirewallHandle;
use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// How often to count registrations by country.
const COUNT_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct CountryBlocks {
    lookup: Arc<Lookup>,
    firewall_handle: FirewallHandle,
    applied_inputs: GeoInputs,
    /// The countries in the customers' rules, and the database from which their networks were read.
    applied_customer_countries: (CountrySet, Option<FileDigest>),
    /// When to count again, by the monotonic clock.
    next_count: Duration,
}

struct Lookup {
    geo: Geo,
    host: Arc<HostHandle>,
}

/// A set of countries, in which `None` means all countries of the database.
type CountrySet = std::collections::BTreeSet<Option<log_format::event::Country>>;

/// What the blocked networks depend on.
#[derive(Debug, Clone, PartialEq, Eq)]
struct GeoInputs {
    protection: GeoProtection,
    database: Option<FileDigest>,
}

impl CountryBlocks {
    pub(crate) fn new(host: Arc<HostHandle>, geo: Geo, firewall_handle: FirewallHandle) -> Self {
        // A new firewall blocks no country.
        let known = GeoInputs {
            protection: GeoProtection::default(),
            database: None,
        };
        Self {
            lookup: Arc::new(Lookup { geo, host }),
            firewall_handle,
            applied_inputs: known,
            applied_customer_countries: Default::default(),
            next_count: Duration::ZERO,
        }
    }
}

impl BackgroundTask for CountryBlocks {
    const NAME: &'static str = "country_blocks";
    const PAUSE: Duration = Duration::from_millis(200);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let inputs = self.lookup.inputs();
        let now = self.lookup.host.clocks.now().monotonic;
        let next = Next::OnLogOrAfter(COUNT_INTERVAL);
        let is_new = inputs != self.applied_inputs
            && (inputs.protection.is_on || self.applied_inputs.protection.is_on);
        if is_new {
            let lookup = Arc::clone(&self.lookup);
            let firewall_handle = self.firewall_handle.clone();
            let protection = inputs.protection.clone();
            let joined = tokio::task::spawn_blocking(move || {
                firewall_handle.set_countries(lookup.blocked_networks(&protection))
            });
            if joined.await.is_err() {
                return BackgroundTaskOutcome::failed(
                    next,
                    "cannot read the networks of the countries".to_owned(),
                );
            }
        }
        let countries = self.lookup.customer_countries();
        let database = if countries.is_empty() {
            None
        } else {
            inputs.database
        };
        let wanted = (countries, database);
        if wanted != self.applied_customer_countries {
            let lookup = Arc::clone(&self.lookup);
            let firewall_handle = self.firewall_handle.clone();
            let countries = wanted.0.clone();
            let joined = tokio::task::spawn_blocking(move || {
                firewall_handle.set_customer_countries(lookup.networks_of(countries))
            });
            if joined.await.is_err() {
                return BackgroundTaskOutcome::failed(
                    next,
                    "cannot read the networks of the countries".to_owned(),
                );
            }
            self.applied_customer_countries = wanted;
        }
        self.applied_inputs = inputs;
        if self.next_count <= now {
            self.next_count = now + COUNT_INTERVAL;
            let lookup = Arc::clone(&self.lookup);
            let _ = tokio::task::spawn_blocking(move || lookup.count_registrations()).await; // The next count replaces it.
        }
        BackgroundTaskOutcome::ok(next)
    }
}

impl Lookup {
    fn count_registrations(&self) {
        let state = &self.host.state;
        let now = self.host.clocks.now().wall;
        state
            .registered_from
            .send_replace(state.registered.by_country(&self.geo, now));
    }

    fn inputs(&self) -> GeoInputs {
        let views = self.host.views();
        let protection = views.settings.current().geo.clone();
        GeoInputs {
            protection,
            database: self
                .geo
                .current()
                .database
                .map(|database| database.file.digest),
        }
    }

    /// The countries in the customers' rules. A customer that allows some countries drops all other
    /// known ones.
    fn customer_countries(&self) -> CountrySet {
        let views = self.host.views();
        let chosen = views
            .compute
            .customers()
            .customer_lists()
            .map(|(_, lists)| &lists.geo)
            .filter(|geo| geo.is_on);
        chosen
            .flat_map(actuators::firewall::sets_of_countries)
            .collect()
    }

    fn networks_of(&self, countries: CountrySet) -> actuators::firewall::CountryNetworks {
        let Some(database) = self.geo.current().database else {
            return Default::default();
        };
        let ranges = |wanted: Option<_>| {
            let Networks { v4, v6 } = database
                .countries
                .networks(|country| wanted.is_none_or(|wanted_country| wanted_country == country));
            let v4 = v4
                .into_iter()
                .map(|range| ((*range.start()).into(), (*range.end()).into()));
            v4.chain(
                v6.into_iter()
                    .map(|range| ((*range.start()).into(), (*range.end()).into())),
            )
            .collect()
        };
        countries
            .into_iter()
            .map(|country| (country, ranges(country)))
            .collect()
    }

    /// The networks to block. Addresses of unknown countries pass.
    fn blocked_networks(&self, protection: &GeoProtection) -> Networks {
        let database = if protection.is_on {
            self.geo.current().database
        } else {
            None
        };
        let networks = database.map(|database| {
            database
                .countries
                .networks(|country| protection.blocks_country(country))
        });
        networks.unwrap_or_default()
    }
}
