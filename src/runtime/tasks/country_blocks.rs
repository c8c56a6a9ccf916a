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
use crate::runtime::runner::{BackgroundTask, Next, TaskOutcome};

/// How often to count registrations by country.
const COUNT_EVERY: Duration = Duration::from_secs(5);

pub(crate) struct CountryBlocks {
    lookup: Arc<Lookup>,
    orders: FirewallHandle,
    known: Terms,
    /// When to count again, by the monotonic clock.
    next_count: Duration,
}

struct Lookup {
    geo: Geo,
    host: Arc<HostHandle>,
}

/// What the blocked networks depend on.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Terms {
    protection: GeoProtection,
    database: Option<FileDigest>,
}

impl CountryBlocks {
    pub(crate) fn new(host: Arc<HostHandle>, geo: Geo, orders: FirewallHandle) -> Self {
        // A new firewall blocks no country.
        let known = Terms { protection: GeoProtection::default(), database: None };
        Self { lookup: Arc::new(Lookup { geo, host }), orders, known, next_count: Duration::ZERO }
    }
}

impl BackgroundTask for CountryBlocks {
    const NAME: &'static str = "country_blocks";
    const PAUSE: Duration = Duration::from_millis(200);

    async fn run_once(&mut self) -> TaskOutcome {
        let (terms, now) = (self.lookup.terms(), self.lookup.host.clocks.now().monotonic);
        let next = Next::OnLogOrAfter(COUNT_EVERY);
        let is_new = terms != self.known && (terms.protection.is_on || self.known.protection.is_on);
        if is_new {
            let (lookup, orders) = (Arc::clone(&self.lookup), self.orders.clone());
            let protection = terms.protection.clone();
            let moved = tokio::task::spawn_blocking(move || orders.countries(lookup.networks(&protection)));
            if moved.await.is_err() {
                return TaskOutcome::failed(next, "cannot read the networks of the countries".to_owned());
            }
        }
        self.known = terms;
        if self.next_count <= now {
            self.next_count = now + COUNT_EVERY;
            let lookup = Arc::clone(&self.lookup);
            let _ = tokio::task::spawn_blocking(move || lookup.count()).await; // The next count replaces it.
        }
        TaskOutcome::ok(next)
    }
}

impl Lookup {
    fn count(&self) {
        let (state, now) = (&self.host.state, self.host.clocks.now().wall);
        state.registered_from.send_replace(state.registered.by_country(&self.geo, now));
    }

    fn terms(&self) -> Terms {
        let views = self.host.views();
        let protection = views.settings.current().geo.clone();
        Terms { protection, database: self.geo.now().database.map(|database| database.file.digest) }
    }

    /// The networks to block. Addresses of unknown countries pass.
    fn networks(&self, protection: &GeoProtection) -> Networks {
        let database = self.geo.now().database.filter(|_| protection.is_on);
        let networks =
            database.map(|database| database.countries.networks(|country| protection.drops(country)));
        networks.unwrap_or_default()
    }
}
