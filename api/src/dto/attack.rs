//! An attack, from an event or from the attack log: both hold the event itself.

pub(crate) use api_types::cluster::HostName;
use log_format::ids::HostId;
use projections::decide::Endpoints;
use projections::read::{AttackRow, Circumstances, SourceRow};
use serde::Serialize;

use super::endpoint::Named;
use super::shown;
use crate::csv;
use crate::ports::ClusterView;

/// An attack.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Attack {
    pub(crate) id: String,
    pub(crate) at: String,
    pub(crate) accepted_at: String,
    pub(crate) source: String,
    pub(crate) source_port: u16,
    pub(crate) victim: String,
    pub(crate) victim_port: u16,
    #[serde(rename = "type")]
    pub(crate) attack: &'static str,
    pub(crate) rule: &'static str,
    pub(crate) evidence: &'static str,
    pub(crate) sanction: &'static str,
    pub(crate) user_agent: String,
    pub(crate) known_user_agent: bool,
    pub(crate) count: u32,
    pub(crate) scope: &'static str,
    pub(crate) account: String,
    pub(crate) line: String,
    /// Two letters; `None` if the host's database did not have the address.
    pub(crate) country: Option<String>,
    pub(crate) host: HostName,
    pub(crate) log_index: u64,
    /// Whether geo protection was on at that time.
    pub(crate) geo_protection: Option<bool>,
    /// The host's version of Palisade at that time.
    pub(crate) host_version: Option<String>,
    /// The host's kernel at that time.
    pub(crate) host_kernel: Option<String>,
    /// The name of the attacked telephone system.
    pub(crate) victim_name: Option<String>,
    /// The customer of that system.
    pub(crate) victim_customer: Option<String>,
    /// The name of the attacker, if it is a named system such as a virtual server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) source_name: Option<String>,
    /// The customer of that system.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) source_customer: Option<String>,
}

impl Attack {
    /// The attack on the wire. A row of the attack log is made of one event, so an event is shown
    /// by way of its row.
    pub(crate) fn new(
        row: &AttackRow,
        view: &ClusterView,
        endpoints: &Endpoints,
        then: &Circumstances,
    ) -> Self {
        let AttackRow {
            id,
            at,
            observed_at,
            host,
            source,
            source_port,
            victim,
            victim_port,
            attack,
            rule,
            evidence,
            sanction,
            user_agent,
            known_user_agent,
            count,
            scope,
            account,
            line,
            country,
        } = row;
        let Named { name: victim_name, customer: victim_customer } = Named::new(endpoints.of(*victim));
        let Named { name: source_name, customer: source_customer } = Named::new(endpoints.of(*source));
        let versions = then.versions(*host, id.index);
        Self {
            id: format!("{}-{}", id.index, id.ordinal),
            at: observed_at.to_string(),
            accepted_at: at.to_string(),
            source: source.to_string(),
            source_port: *source_port,
            victim: victim.to_string(),
            victim_port: *victim_port,
            attack: attack.name(),
            rule: rule.name(),
            evidence: evidence.name(),
            sanction: sanction.name(),
            user_agent: shown(user_agent),
            known_user_agent: *known_user_agent,
            count: *count,
            scope: scope.name(),
            account: shown(account),
            line: shown(line),
            country: country.map(|country| country.to_string()),
            host: host_name(*host, view),
            log_index: id.index.get(),
            geo_protection: then.geo_protection(id.index),
            host_version: versions.map(|(version, _)| shown(version)),
            host_kernel: versions.map(|(_, kernel)| shown(kernel)),
            victim_name,
            victim_customer,
            source_name,
            source_customer,
        }
    }
}

/// The first line of a file of attacks.
pub(crate) const CSV_HEADING: &str = "at,accepted_at,source,source_port,country,victim,victim_port,type,rule,evidence,sanction,\
    scope,count,user_agent,known_user_agent,account,line,host,log_index,victim_name,victim_customer\n";

impl Attack {
    /// Adds the attack as a line, without its end.
    pub(crate) fn write_csv(&self, out: &mut String) {
        let Self {
            id: _, // `log_index` says the same.
            geo_protection: _,
            host_version: _,
            host_kernel: _,
            at,
            accepted_at,
            source,
            source_port,
            victim,
            victim_port,
            attack,
            rule,
            evidence,
            sanction,
            user_agent,
            known_user_agent,
            count,
            scope,
            account,
            line,
            country,
            host,
            log_index,
            victim_name,
            victim_customer,
            source_name: _, // Programs rely on the columns.
            source_customer: _,
        } = self;
        let country = country.as_deref().unwrap_or_default();
        out.push_str(&format!("{at},{accepted_at},{source},{source_port},{country},{victim},{victim_port},"));
        out.push_str(&format!("{attack},{rule},{evidence},{sanction},{scope},{count},"));
        csv::push_text(user_agent, out);
        out.push_str(&format!(",{known_user_agent},"));
        csv::push_text(account, out);
        out.push(',');
        csv::push_text(line, out);
        out.push(',');
        csv::push_text(&host.name, out);
        out.push_str(&format!(",{log_index}"));
        for named in [victim_name, victim_customer] {
            out.push(',');
            csv::push_text(named.as_deref().unwrap_or_default(), out);
        }
    }
}

/// The attacks of one address.
#[derive(Debug, Serialize)]
pub(crate) struct AttackSource {
    source: String,
    country: Option<String>,
    attacks: usize,
    first_at: String,
    last_at: String,
    types: Vec<&'static str>,
}

impl AttackSource {
    pub(crate) fn new(row: &SourceRow) -> Self {
        let SourceRow { source, country, attacks, first, last, kinds } = row;
        Self {
            source: source.to_string(),
            country: country.map(|country| country.to_string()),
            attacks: *attacks,
            first_at: first.to_string(),
            last_at: last.to_string(),
            types: kinds.iter().map(|kind| kind.name()).collect(),
        }
    }
}

/// The number of attacks from one country.
#[derive(Debug, Serialize)]
pub(crate) struct CountryCount {
    /// Two letters; `None`: the attacks of unknown origin.
    pub(crate) country: Option<String>,
    pub(crate) attacks: usize,
}

/// The number of attacks within one bucket of time.
#[derive(Debug, Serialize)]
pub(crate) struct RateBucket {
    pub(crate) since: String,
    pub(crate) attacks: usize,
}

/// A removed host has no name.
pub(crate) fn host_name(id: HostId, view: &ClusterView) -> HostName {
    let known = view.hosts.iter().find(|host| host.id == id);
    HostName { id: id.to_string(), name: known.map(|host| host.name.clone()).unwrap_or_default() }
}
