//! Converts attacks, from an event or from a row of the attack log.

use api_types::Time;
pub(crate) use api_types::cluster::HostName;
use api_types::protection::{Attack, AttackSource};
use log_format::ids::HostId;
use projections::inventory::Endpoints;
use projections::protection::{AttackContext, AttackRow, SourceRow};

use super::endpoint::EndpointLabel;
use super::shown;
use crate::csv;
use crate::ports::ClusterView;

/// Converts a row of the attack log. Each row is made from one event, so events use this too.
pub(crate) fn attack(
    row: &AttackRow,
    view: &ClusterView,
    endpoints: &Endpoints,
    context: &AttackContext,
) -> Attack {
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
    let EndpointLabel {
        name: victim_name,
        customer: victim_customer,
    } = EndpointLabel::new(endpoints.of(*victim));
    let EndpointLabel {
        name: source_name,
        customer: source_customer,
    } = EndpointLabel::new(endpoints.of(*source));
    let versions = context.versions(*host, id.index);
    Attack {
        id: format!("{}-{}", id.index, id.ordinal),
        at: (*observed_at).into(),
        accepted_at: (*at).into(),
        source: source.to_string(),
        source_port: *source_port,
        victim: victim.to_string(),
        victim_port: *victim_port,
        attack: attack.name().into(),
        rule: rule.name().into(),
        evidence: evidence.name().into(),
        sanction: sanction.name().into(),
        user_agent: shown(user_agent),
        known_user_agent: *known_user_agent,
        count: *count,
        scope: scope.name().into(),
        system: scope.is_at_system().then(|| victim.to_string()),
        account: shown(account),
        line: shown(line),
        country: country.map(|country| country.to_string()),
        host: host_name(*host, view),
        log_index: id.index.get(),
        geo_protection: context.geo_protection(id.index),
        host_version: versions.map(|(version, _)| shown(version)),
        host_kernel: versions.map(|(_, kernel)| shown(kernel)),
        victim_name,
        victim_customer,
        source_name,
        source_customer,
    }
}

/// The header line of a CSV file of attacks.
pub(crate) const CSV_HEADING: &str = "at,accepted_at,source,source_port,country,victim,victim_port,type,rule,evidence,sanction,\
    scope,count,user_agent,known_user_agent,account,line,host,log_index,victim_name,victim_customer\n";

/// Appends the attack as a line of CSV, without the line ending.
pub(crate) fn write_csv(attack: &Attack, out: &mut String) {
    let Attack {
        id: _, // `log_index` says the same.
        system: _,
        geo_protection: _,
        host_version: _,
        host_kernel: _,
        at: Time(at),
        accepted_at: Time(accepted_at),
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
    } = attack;
    let country = country.as_deref().unwrap_or_default();
    out.push_str(&format!(
        "{at},{accepted_at},{source},{source_port},{country},{victim},{victim_port},"
    ));
    out.push_str(&format!(
        "{attack},{rule},{evidence},{sanction},{scope},{count},"
    ));
    csv::push_text(user_agent, out);
    out.push_str(&format!(",{known_user_agent},"));
    csv::push_text(account, out);
    out.push(',');
    csv::push_text(line, out);
    out.push(',');
    csv::push_text(&host.name, out);
    out.push_str(&format!(",{log_index}"));
    for label in [victim_name, victim_customer] {
        out.push(',');
        csv::push_text(label.as_deref().unwrap_or_default(), out);
    }
}

pub(crate) fn attack_source(row: &SourceRow) -> AttackSource {
    let SourceRow {
        source,
        country,
        attacks,
        first,
        last,
        kinds,
    } = row;
    AttackSource {
        source: source.to_string(),
        country: country.map(|country| country.to_string()),
        attacks: *attacks,
        first_at: (*first).into(),
        last_at: (*last).into(),
        types: kinds.iter().map(|kind| kind.name().to_owned()).collect(),
    }
}

/// A host's id and name. A removed host has no name.
pub(crate) fn host_name(id: HostId, view: &ClusterView) -> HostName {
    let known = view.hosts.iter().find(|host| host.id == id);
    HostName {
        id: id.to_string(),
        name: known.map(|host| host.name.clone()).unwrap_or_default(),
    }
}
