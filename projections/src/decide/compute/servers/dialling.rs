//! The settings needed to interpret a server's dialled numbers: its home country, and the number
//! format of its trunks.

use log_format::event::{
    Country, Dialling, DiallingLearned, Event, HomeCountrySet, Privilege, TrunkPrefixes,
};
use log_format::ids::ServerId;

use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::{Compute, Server};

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

impl Compute {
    /// The home country that was set for a customer, or with `None` for the cluster.
    pub fn configured_home_country(&self, customer: Option<&str>) -> Option<Country> {
        self.homes.get(&customer.map(str::to_owned)).copied()
    }

    /// A server's home country, and where that comes from.
    pub fn home_country_with_source(&self, server: &Server) -> Option<(Country, HomeSource)> {
        let own_setting = server
            .profile
            .home_country()
            .map(|country| (country, HomeSource::Server));
        own_setting.or_else(|| self.inherited_home_country(server))
    }

    /// The country in which a server's calls are domestic.
    pub fn home_country(&self, server: &Server) -> Option<Country> {
        self.home_country_with_source(server)
            .map(|(country, _)| country)
    }

    /// The home country of a server that has no setting of its own.
    pub(super) fn inherited_home_country(&self, server: &Server) -> Option<(Country, HomeSource)> {
        let homes = [
            (
                self.configured_home_country(Some(&server.profile.customer)),
                HomeSource::Customer,
            ),
            (
                self.dialling(server.id).and_then(|dialling| dialling.home),
                HomeSource::Learned,
            ),
            (self.configured_home_country(None), HomeSource::Cluster),
        ];
        homes
            .into_iter()
            .find_map(|(country, source)| Some((country?, source)))
    }

    /// The number format that hosts have learned from a server's calls.
    pub fn dialling(&self, server: ServerId) -> Option<&Dialling> {
        self.service_facts.get(&server).map(|facts| &facts.dialling)
    }

    /// The learned number format, if domestic calls have confirmed it for the server's present
    /// home.
    pub fn confirmed_dialling(&self, server: &Server) -> Option<&Dialling> {
        let home = self.home_country(server)?;
        self.dialling(server.id)
            .filter(|dialling| dialling.confirmed_in == Some(home))
    }

    /// The prefixes of a server's trunks that were set or learned, sorted.
    pub fn trunk_prefixes(&self, server: &Server) -> Vec<String> {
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

    pub(in crate::decide::compute) fn apply_dialling(&mut self, learned: &DiallingLearned) {
        let id = learned.subject.id;
        let format = |compute: &Self| {
            compute
                .server(id)
                .map(|server| (compute.home_country(server), compute.trunk_prefixes(server)))
        };
        let before = format(self);
        self.service_facts.entry(id).or_default().dialling = learned.dialling.clone();
        if format(self) != before {
            self.renew_toll_filters(|server| server.id == id);
        }
    }

    pub(in crate::decide::compute) fn apply_home(&mut self, set: &HomeCountrySet) {
        self.homes.remove(&set.customer);
        self.homes
            .extend(set.country.map(|country| (set.customer.clone(), country)));
        self.renew_toll_filters(|server| {
            set.customer
                .as_ref()
                .is_none_or(|name| *name == server.profile.customer)
        });
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn record_dialling(
        &self,
        id: ServerId,
        dialling: Dialling,
    ) -> Option<Vec<Event>> {
        let is_newer = self
            .compute
            .dialling(id)
            .is_none_or(|known| known.at < dialling.at);
        let is_sound =
            TrunkPrefixes::are_valid(&dialling.prefixes) && self.compute.supports_toll_stops();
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

    pub(in crate::decide::compute) fn set_home(&self, set: HomeCountrySet) -> Decided {
        self.rights.require(Privilege::SettingsEdit)?;
        self.require_all_customers()?;
        set.customer
            .iter()
            .try_for_each(|customer| self.check_customer(customer).map(drop))?;
        let has_changed = self
            .compute
            .configured_home_country(set.customer.as_deref())
            != set.country;
        Ok(Vec::from_iter(has_changed.then(|| set.into())))
    }
}
