//! The settings needed to interpret a server's dialled numbers: its home country, and the number
//! format of its trunks.

use log_format::event::{
    Country, Dialling, DiallingLearned, Event, HomeCountrySet, Privilege, TrunkPrefixes,
};
use log_format::ids::ServerId;

use super::{Fold, Rules, Servers};
use crate::inventory::{Decided, Server};

/// Where a server's home country comes from, in order of precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HomeSource {
    /// The server's own setting.
    Server,
    Customer,
    /// The number that the server presents to its carriers.
    Learned,
    Cluster,
}

impl HomeSource {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Server => "server",
            Self::Customer => "customer",
            Self::Learned => "learned",
            Self::Cluster => "cluster",
        }
    }
}

impl<'a> Servers<'a> {
    /// A server's home country, and where that comes from.
    pub fn home_country_with_source(self, server: &Server) -> Option<(Country, HomeSource)> {
        let own_setting = server
            .profile
            .home_country()
            .map(|country| (country, HomeSource::Server));
        own_setting.or_else(|| self.inherited_home_country(server))
    }

    /// The country in which a server's calls are domestic.
    pub fn home_country(self, server: &Server) -> Option<Country> {
        self.home_country_with_source(server)
            .map(|(country, _)| country)
    }

    /// The home country of a server that has no setting of its own.
    pub(super) fn inherited_home_country(self, server: &Server) -> Option<(Country, HomeSource)> {
        let homes = [
            (
                self.inventory()
                    .configured_home_country(Some(&server.profile.customer)),
                HomeSource::Customer,
            ),
            (
                self.dialling(server.id).and_then(|dialling| dialling.home),
                HomeSource::Learned,
            ),
            (
                self.inventory().configured_home_country(None),
                HomeSource::Cluster,
            ),
        ];
        homes
            .into_iter()
            .find_map(|(country, source)| Some((country?, source)))
    }

    /// The number format that hosts have learned from a server's calls.
    pub fn dialling(self, server: ServerId) -> Option<&'a Dialling> {
        self.inventory()
            .service_facts(server)
            .map(|facts| &facts.dialling)
    }

    /// The learned number format, if domestic calls have confirmed it for the server's present
    /// home.
    pub fn confirmed_dialling(self, server: &Server) -> Option<&'a Dialling> {
        let home = self.home_country(server)?;
        self.dialling(server.id)
            .filter(|dialling| dialling.confirmed_in == Some(home))
    }

    /// The prefixes of a server's trunks that were set or learned, sorted.
    pub fn trunk_prefixes(self, server: &Server) -> Vec<String> {
        let learned = self
            .confirmed_dialling(server)
            .into_iter()
            .flat_map(|dialling| &dialling.prefixes);
        let mut prefixes = Vec::from_iter(learned.chain(server.profile.trunk_prefixes()).cloned());
        prefixes.retain(|prefix| !prefix.is_empty());
        prefixes.sort();
        prefixes.dedup();
        prefixes
    }
}

impl Fold<'_> {
    pub(crate) fn apply_dialling(&mut self, learned: &DiallingLearned) {
        let id = learned.subject.id;
        let format = |servers: Servers<'_>| {
            let server = servers.inventory().server(id)?;
            Some((servers.home_country(server), servers.trunk_prefixes(server)))
        };
        let before = format(self.servers());
        self.inventory_mut().service_facts_mut(id).dialling = learned.dialling.clone();
        if format(self.servers()) != before {
            self.renew_toll_filters(|server| server.id == id);
        }
    }

    pub(crate) fn apply_home(&mut self, set: &HomeCountrySet) {
        self.inventory_mut()
            .set_home_country(set.customer.as_deref(), set.country);
        self.renew_toll_filters(|server| {
            set.customer
                .as_ref()
                .is_none_or(|name| *name == server.profile.customer)
        });
    }
}

impl Rules<'_> {
    pub(crate) fn record_dialling(self, id: ServerId, dialling: Dialling) -> Option<Vec<Event>> {
        let is_newer = self
            .servers()
            .dialling(id)
            .is_none_or(|known| known.at < dialling.at);
        let is_sound =
            TrunkPrefixes::are_valid(&dialling.prefixes) && self.servers().supports_toll_stops();
        if !is_newer || !is_sound {
            return None;
        }
        let server = self.server_of_reporter(id)?;
        Some(vec![
            DiallingLearned {
                subject: server.subject(),
                dialling,
            }
            .into(),
        ])
    }

    pub(crate) fn set_home(self, set: HomeCountrySet) -> Decided {
        self.base.rights.require(Privilege::SettingsEdit)?;
        self.site_rules().require_all_customers()?;
        set.customer
            .iter()
            .try_for_each(|customer| self.base.check_customer(customer).map(drop))?;
        let has_changed = self
            .inventory()
            .configured_home_country(set.customer.as_deref())
            != set.country;
        Ok(Vec::from_iter(has_changed.then(|| set.into())))
    }
}
