//! Calls to foreign and premium numbers: what is usual for a server, and when they are stopped.

use log_format::event::{
    AlwaysCalled, CallBaseline, CallBaselineLearned, Country, CustomerTollFraudSet,
    EnforcementMode, Event, Feature, HomeCountry, Privilege, Rule, RuleMode, ServerChanged,
    ServerOption, ServerSpec, TollCallsAllowed, TollStop, TrunkPrefixes, Trunks, UsualToll,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::{Fold, Rules, Servers};
use crate::cluster::Settings;
use crate::common::{RefusalText, Refused};
use crate::inventory::{Decided, Server};

/// Why toll fraud at a server would not be stopped automatically.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TollGap {
    /// The server's toll fraud rule is off.
    Off,
    /// The server's toll fraud rule only observes.
    Observed,
    /// The cluster is in watch-only mode.
    WatchOnly,
    /// A host of the cluster runs too old a version.
    OlderHost,
    /// The server's home country is not known.
    NoHome,
    /// No domestic call has confirmed the number format of the server's trunks.
    Unconfirmed,
}

impl TollGap {
    /// The name of this variant in the API.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Observed => "observed",
            Self::WatchOnly => "watch_only",
            Self::OlderHost => "older_host",
            Self::NoHome => "no_home",
            Self::Unconfirmed => "unconfirmed",
        }
    }

    /// What is missing, and the remedy.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Off => "the rule account-fraud is off",
            Self::Observed => "the rule account-fraud only observes",
            Self::WatchOnly => "the cluster is in watch-only mode",
            Self::OlderHost => "not all hosts are upgraded",
            Self::NoHome => {
                "the home country is not known; run `palisade calls fraud --home-country COUNTRY`"
            }
            Self::Unconfirmed => {
                "no answered domestic call has confirmed how the trunk writes numbers"
            }
        }
    }
}

impl<'a> Servers<'a> {
    /// The mode of the rule `account-fraud`: the server's, else its customer's, else the cluster's.
    pub fn fraud_mode(self, spec: &ServerSpec, settings: &Settings) -> RuleMode {
        let server_mode = spec
            .rules
            .modes
            .iter()
            .find(|(rule, _)| *rule == Rule::AccountFraud)
            .map(|(_, mode)| *mode);
        server_mode
            .or_else(|| self.customers().toll_fraud_response(&spec.customer)?.mode)
            .unwrap_or(settings.mode_of(Rule::AccountFraud))
    }

    /// The countries that a server may always call: its own list and that of its customer, sorted.
    pub fn always_called(self, spec: &ServerSpec) -> Vec<Country> {
        let of_customer = self
            .customers()
            .toll_fraud_response(&spec.customer)
            .map_or(&[][..], |fraud_set| &fraud_set.always_call.0);
        let mut countries = [spec.always_call(), of_customer].concat();
        countries.sort();
        countries.dedup();
        countries
    }

    /// The usual calls of a server, as its hosts have learned them.
    pub fn call_baseline(self, server: ServerId) -> Option<&'a CallBaseline> {
        self.inventory().service_facts(server)?.baseline.as_ref()
    }

    /// Whether all hosts understand the log's events for home countries, number formats and call
    /// stops.
    pub fn supports_toll_stops(self) -> bool {
        self.inventory().has(Feature::TollStops)
    }

    /// When a user has last found a server's stopped calls legitimate.
    pub fn toll_calls_allowed_at(self, server: ServerId) -> Timestamp {
        self.inventory()
            .service_facts(server)
            .map(|facts| facts.toll_calls_allowed_at)
            .unwrap_or_default()
    }

    /// Why a burst of the server's calls would not be stopped; `None` if it would be.
    pub fn toll_gap(self, server: &Server, settings: &Settings) -> Option<TollGap> {
        let mode = self.fraud_mode(&server.profile, settings);
        let gaps = [
            (mode == RuleMode::Off, TollGap::Off),
            (mode == RuleMode::Observe, TollGap::Observed),
            (settings.mode != EnforcementMode::Block, TollGap::WatchOnly),
            (!self.supports_toll_stops(), TollGap::OlderHost),
            (self.home_country(server).is_none(), TollGap::NoHome),
            (
                self.confirmed_dialling(server).is_none(),
                TollGap::Unconfirmed,
            ),
        ];
        gaps.into_iter()
            .find_map(|(applies, gap)| applies.then_some(gap))
    }

    /// The options that the filter on a server's port needs to stop calls; empty while no calls are
    /// stopped.
    pub fn toll_options(self, spec: &ServerSpec) -> Vec<ServerOption> {
        if !spec.stops_toll_fraud() {
            return Vec::new();
        }
        let server = self
            .inventory()
            .servers()
            .find(|server| server.profile.name == spec.name);
        let home = spec.home_country().or_else(|| self.home_country(server?));
        let prefixes = server.map_or_else(
            || spec.trunk_prefixes().to_vec(),
            |server| self.trunk_prefixes(server),
        );
        let mut options = vec![
            ServerOption::HomeOnly(spec.is_home_only()),
            ServerOption::HomeCountry(HomeCountry(home)),
            ServerOption::AlwaysCall(AlwaysCalled(self.always_called(spec))),
            ServerOption::TrunkPrefixes(TrunkPrefixes(prefixes)),
            ServerOption::TollStop(spec.toll_stop().cloned().unwrap_or_default()),
        ];
        options.retain(|option| !option.is_default());
        options
    }

    /// The settings that a server gets after toll fraud; `None`: the fraud is only reported.
    pub fn spec_after_toll_fraud(self, server: &Server, settings: &Settings) -> Option<ServerSpec> {
        let is_enforced = settings.mode == EnforcementMode::Block
            && self.fraud_mode(&server.profile, settings) == RuleMode::Enforce;
        let is_open = server.profile.trunks() == Trunks::On && !server.profile.is_home_only();
        if !is_enforced || !is_open {
            return None;
        }
        let home = self.home_country(server)?;
        let mut after = server.profile.clone();
        after.set(ServerOption::HomeOnly(true));
        after.set(ServerOption::HomeCountry(HomeCountry(Some(home))));
        Some(after)
    }
}

impl Fold<'_> {
    pub(crate) fn apply_baseline(&mut self, learned: &CallBaselineLearned) {
        self.inventory_mut()
            .service_facts_mut(learned.subject.id)
            .baseline = Some(learned.baseline.clone());
    }

    pub(crate) fn apply_toll_fraud_settings(&mut self, set: &CustomerTollFraudSet) {
        self.customers_mut().set_toll_fraud_response(set);
        self.renew_toll_filters(|server| server.profile.customer == set.customer);
    }

    pub(crate) fn apply_toll_calls_allowed(&mut self, allowed: &TollCallsAllowed, at: Timestamp) {
        let facts = self.inventory_mut().service_facts_mut(allowed.subject.id);
        facts.toll_calls_allowed_at = at;
        let baseline = facts.baseline.get_or_insert_default();
        baseline
            .usual
            .retain(|usual| !allowed.destinations.contains(&usual.toll));
        baseline.usual.extend(
            allowed
                .destinations
                .iter()
                .map(|toll| UsualToll { toll: *toll, at }),
        );
        baseline
            .usual
            .sort_by_key(|usual| std::cmp::Reverse(usual.at));
        baseline.usual.truncate(CallBaseline::MAX_USUAL);
        baseline.usual.sort_by_key(|usual| usual.toll);
        // A host adopts a baseline only if that is newer than its own, whatever its clock says.
        baseline.at = at.max(baseline.at.after(std::time::Duration::from_nanos(1)));
    }

    /// Makes the hosts rewrite the filters of these servers, if those stop calls.
    pub(super) fn renew_toll_filters(&mut self, is_concerned: impl Fn(&Server) -> bool) {
        let is_due = |server: &&Server| {
            server.is_on && server.profile.stops_toll_fraud() && is_concerned(server)
        };
        for id in Vec::from_iter(
            self.inventory()
                .servers()
                .filter(is_due)
                .map(|server| server.id),
        ) {
            self.inventory_mut()
                .change_desired_state(id, |server| server.is_outdated = true);
        }
    }
}

impl Rules<'_> {
    pub(crate) fn record_baseline(
        self,
        id: ServerId,
        baseline: CallBaseline,
    ) -> Option<Vec<Event>> {
        let is_newer = self
            .servers()
            .call_baseline(id)
            .is_none_or(|known| known.at < baseline.at);
        let is_sound = baseline.usual.len() <= CallBaseline::MAX_USUAL
            && baseline.usual.is_sorted_by_key(|usual| usual.toll);
        if !is_newer || !is_sound {
            return None;
        }
        let server = self.server_of_reporter(id)?;
        Some(vec![
            CallBaselineLearned {
                subject: server.subject(),
                baseline,
            }
            .into(),
        ])
    }

    pub(crate) fn stop_fraud(self, id: ServerId) -> Option<Vec<Event>> {
        let server = self.server_of_reporter(id)?;
        let after = self
            .servers()
            .spec_after_toll_fraud(server, self.base.settings)?;
        Some(vec![
            ServerChanged {
                server: id,
                before: server.profile.clone(),
                after,
                is_live: false,
            }
            .into(),
        ])
    }

    /// Records the destinations that are barred after a burst of calls. An update that only clears
    /// `spared` is accepted in any mode. A stop for a new burst is accepted only without a
    /// [`TollGap`], except that a server restricted to domestic calls needs no confirmation.
    pub(crate) fn stop_burst(self, id: ServerId, stop: TollStop) -> Option<Vec<Event>> {
        let server = self.server_of_reporter(id)?;
        let before = server.profile.toll_stop();
        let only_clears_spared = before.is_some_and(|before| {
            stop == TollStop {
                spared: None,
                ..before.clone()
            }
        });
        let is_new = before.map_or(self.servers().toll_calls_allowed_at(id), |before| {
            before.since
        }) < stop.since;
        let is_open = server.profile.trunks() == Trunks::On;
        let gap = self.servers().toll_gap(server, self.base.settings);
        // A restricted server needs no confirmation, and its filter learns the forms of the burst.
        let may_stop =
            gap.is_none() || (gap == Some(TollGap::Unconfirmed) && server.profile.is_home_only());
        let is_new_stop = is_new && is_open && may_stop && !stop.burst.is_empty();
        ((only_clears_spared || is_new_stop) && stop.is_valid() && before != Some(&stop))
            .then_some(())?;
        let mut after = server.profile.clone();
        after.set(ServerOption::TollStop(stop));
        Some(vec![
            ServerChanged {
                server: id,
                before: server.profile.clone(),
                after,
                is_live: false,
            }
            .into(),
        ])
    }

    pub(crate) fn allow_toll_calls(self, id: ServerId) -> Decided {
        let server = self.base.server(id, Privilege::ServerEdit)?;
        let before = server.profile.clone();
        if !before.stops_toll_fraud() {
            let text = format!("no destination is stopped at {}", before.name);
            return Err(Refused::conflict("nothing_stopped", text));
        }
        let mut after = before.clone();
        after.set(ServerOption::HomeOnly(false));
        after.set(ServerOption::TollStop(TollStop::default()));
        self.complete_toll_options(server, &mut after)?;
        let destinations = before
            .toll_stop()
            .map(|stop| stop.burst.clone())
            .unwrap_or_default();
        Ok(vec![
            TollCallsAllowed {
                subject: server.subject(),
                destinations,
            }
            .into(),
            ServerChanged {
                server: id,
                before,
                after,
                is_live: false,
            }
            .into(),
        ])
    }

    /// Fills in the toll fraud options of a changed server. Under `enforce`, only the provider may
    /// allow more destinations.
    pub(super) fn complete_toll_options(
        self,
        server: &Server,
        after: &mut ServerSpec,
    ) -> Result<(), Refused> {
        let before = &server.profile;
        // The home country is stored in the settings, so that a copy in another cluster has the
        // same one.
        if after.is_home_only() && after.home_country().is_none() {
            let advice = RefusalText::advised(
                "needs a home country, and none is known",
                "add one such as --home-country DE",
            );
            let (home, _) = self
                .servers()
                .inherited_home_country(server)
                .ok_or_else(|| Refused::invalid("trunks", "home", advice))?;
            after.set(ServerOption::HomeCountry(HomeCountry(Some(home))));
        }
        let home = self.servers().home_country(server);
        let is_looser = (before.is_home_only() && !after.is_home_only())
            || (before.toll_stop().is_some() && after.toll_stop().is_none())
            || after
                .trunk_prefixes()
                .iter()
                .any(|new| !before.trunk_prefixes().contains(new))
            || after
                .always_call()
                .iter()
                .any(|new| !before.always_call().contains(new))
            || (after.home_country() != before.home_country()
                && home.is_some()
                && after.home_country() != home);
        if is_looser
            && !self.base.is_provider()
            && self.servers().fraud_mode(before, self.base.settings) == RuleMode::Enforce
        {
            return Err(Refused::Forbidden(
                "your provider stops toll fraud at this server, so only he can let it call more countries"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    pub(crate) fn set_toll_fraud_settings(self, mut set: CustomerTollFraudSet) -> Decided {
        self.base.rights.require(Privilege::SettingsEdit)?;
        self.site_rules().require_all_customers()?;
        self.base.check_customer(&set.customer)?;
        set.always_call.0.sort();
        set.always_call.0.dedup();
        if set.always_call.0.len() > AlwaysCalled::MAX {
            let given = format!("{} countries", set.always_call.0.len());
            let advice = format!("are too many; name up to {}", AlwaysCalled::MAX);
            return Err(Refused::invalid("always_call", &given, advice));
        }
        Ok(Vec::from_iter(
            (self
                .servers()
                .customers()
                .toll_fraud_response(&set.customer)
                != Some(&set))
            .then(|| set.into()),
        ))
    }
}
