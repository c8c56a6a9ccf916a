//! Calls to foreign and premium numbers: what is usual for a server, and when they are stopped.

use log_format::event::{
    AlwaysCalled, CallHabits, CallHabitsLearned, Country, EnforcementMode, Event, Feature, HomeCountry,
    PartitionTollsSet, Privilege, Rule, RuleMode, Trunks, VpsChanged, VpsOption, VpsSpec,
};
use log_format::ids::VpsId;

use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::{Compute, Vps};
use crate::decide::{Refused, Settings};

impl Compute {
    /// What the provider has chosen for a customer.
    pub fn customer_tolls(&self, partition: &str) -> Option<&PartitionTollsSet> {
        self.tolls.get(partition)
    }

    /// The mode of the rule `account-fraud`: the server's, else its customer's, else the cluster's.
    pub fn fraud_mode(&self, spec: &VpsSpec, settings: &Settings) -> RuleMode {
        let own =
            spec.rules.modes.iter().find(|(rule, _)| *rule == Rule::AccountFraud).map(|(_, mode)| *mode);
        own.or_else(|| self.customer_tolls(&spec.partition)?.mode)
            .unwrap_or(settings.mode_of(Rule::AccountFraud))
    }

    /// The countries of a server and of its customer, sorted.
    pub fn always_called(&self, spec: &VpsSpec) -> Vec<Country> {
        let of_customer = self.customer_tolls(&spec.partition).map_or(&[][..], |own| &own.always_call.0);
        let mut all = [spec.always_call(), of_customer].concat();
        all.sort();
        all.dedup();
        all
    }

    /// What its hosts have learned of a server's calls.
    pub fn call_habits(&self, vps: VpsId) -> Option<&CallHabits> {
        self.service_facts.get(&vps)?.habits.as_ref()
    }

    /// Whether all hosts can read habits in the log.
    pub fn keeps_call_habits(&self) -> bool {
        self.has(Feature::Tolls)
    }

    /// The home that was set, or else the one that was learned.
    pub fn home_country(&self, vps: &Vps) -> Option<Country> {
        vps.profile.home_country().or_else(|| self.call_habits(vps.id)?.home)
    }

    /// The settings that fraud leads to at a server; `None`: it is only told.
    pub fn restriction(&self, vps: &Vps, settings: &Settings) -> Option<VpsSpec> {
        let is_enforced = settings.mode == EnforcementMode::Block
            && self.fraud_mode(&vps.profile, settings) == RuleMode::Enforce;
        let is_open = vps.profile.trunks() == Trunks::On && !vps.profile.is_home_only();
        let home = self.home_country(vps).filter(|_| is_enforced && is_open && self.keeps_call_habits())?;
        let mut after = vps.profile.clone();
        after.set(VpsOption::HomeOnly(true));
        after.set(VpsOption::HomeCountry(HomeCountry(Some(home))));
        Some(after)
    }

    pub(in crate::decide::compute) fn apply_habits(&mut self, learned: &CallHabitsLearned) {
        self.service_facts.entry(learned.subject.id).or_default().habits = Some(learned.habits.clone());
    }

    pub(in crate::decide::compute) fn apply_customer_tolls(&mut self, set: &PartitionTollsSet) {
        self.tolls.insert(set.partition.clone(), set.clone());
        let is_concerned =
            |vps: &&Vps| vps.is_on && vps.profile.partition == set.partition && vps.profile.is_home_only();
        for id in Vec::from_iter(self.servers().filter(is_concerned).map(|vps| vps.id)) {
            self.change_desired_state(id, |vps| vps.is_outdated = true);
        }
    }
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn record_habits(
        &self,
        id: VpsId,
        habits: CallHabits,
    ) -> Option<Vec<Event>> {
        let is_news = self.compute.call_habits(id).is_none_or(|known| known.at < habits.at);
        let is_sound =
            habits.usual.len() <= CallHabits::MAX_USUAL && habits.usual.is_sorted_by_key(|own| own.toll);
        let vps = self.server_of_reporter(id).filter(|_| is_news && is_sound)?;
        Some(vec![CallHabitsLearned { subject: vps.subject(), habits }.into()])
    }

    pub(in crate::decide::compute) fn stop_fraud(&self, id: VpsId) -> Option<Vec<Event>> {
        let vps = self.server_of_reporter(id)?;
        let after = self.compute.restriction(vps, &self.model.settings)?;
        Some(vec![VpsChanged { vps: id, before: vps.profile.clone(), after, is_live: false }.into()])
    }

    /// Completes a change of a server. Under `enforce`, only the provider lets it call more.
    pub(super) fn settle_tolls(&self, vps: &Vps, after: &mut VpsSpec) -> Result<(), Refused> {
        let before = &vps.profile;
        if after.is_home_only() && after.home_country().is_none() {
            let advice = "needs a home country, and none was learned yet; add one such as --home-country DE";
            let home = self.compute.call_habits(vps.id).and_then(|habits| habits.home);
            after.set(VpsOption::HomeCountry(HomeCountry(Some(
                home.ok_or_else(|| Refused::invalid("trunks", "home", advice))?,
            ))));
        }
        let home = self.compute.home_country(vps);
        let is_looser = (before.is_home_only() && !after.is_home_only())
            || after.always_call().iter().any(|new| !before.always_call().contains(new))
            || (after.home_country() != before.home_country()
                && home.is_some()
                && after.home_country() != home);
        if is_looser
            && !self.is_provider()
            && self.compute.fraud_mode(before, &self.model.settings) == RuleMode::Enforce
        {
            return Err(Refused::Forbidden(
                "your provider stops toll fraud at this server, so only he can let it call more countries"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    pub(in crate::decide::compute) fn set_customer_tolls(&self, mut set: PartitionTollsSet) -> Decided {
        self.rights.need(Privilege::SettingsEdit)?;
        self.need_all_partitions()?;
        self.check_partition(&set.partition)?;
        set.always_call.0.sort();
        set.always_call.0.dedup();
        if AlwaysCalled::MAX < set.always_call.0.len() {
            let given = format!("{} countries", set.always_call.0.len());
            let advice = format!("are too many; name up to {}", AlwaysCalled::MAX);
            return Err(Refused::invalid("always_call", &given, advice));
        }
        Ok(Vec::from_iter((self.compute.customer_tolls(&set.partition) != Some(&set)).then(|| set.into())))
    }
}
