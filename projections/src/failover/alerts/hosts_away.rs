//! What happens to the servers of a host that is down or is being drained.
//!
//! Names of servers go only into an alert's `error`, which is shown only to readers who may see all
//! of the alert's servers. The `text` and the `remedy` name hosts.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{Alert, TaskKind, TaskOutcome};
use log_format::ids::HostId;
use log_format::time::{Timestamp, format_seconds};

use super::outcomes::{FailoverOutcome, failover_outcome, is_former_host};
use crate::common::AlertKind;
use crate::failover::Failover;
use crate::failover::automatic::FailoverHold;
use crate::failover::plan::lapses::FAULT_SETTLES;
use crate::inventory::{
    AlertContext, AlertTarget, Findings, Server, Task, with_error, with_servers,
};
use crate::networks::Dependence;

/// The maximum number of servers that are named for one outcome.
const MAX_NAMED: usize = 8;
/// The maximum length of the text about the outcomes. An alert truncates a longer text.
const MAX_CHARACTERS: usize = 600;
/// The maximum length of one reason, so that a long error leaves space for other servers.
const MAX_REASON_CHARACTERS: usize = 250;

/// Adds each server's failover outcome, and the commands that an administrator needs, to the alert
/// about a host that is down. The servers have been off the network since `since`.
pub(crate) fn with_outcomes(
    context: AlertContext<'_>,
    failover: Failover<'_>,
    mut alert: Alert,
    host: HostId,
    since: Timestamp,
) -> Alert {
    let running_servers = context
        .inventory
        .servers_by_priority(host)
        .into_iter()
        .filter(|server| server.is_on);
    let servers = Vec::from_iter(
        running_servers
            .chain(taken_over_servers(context, &alert, host))
            .take(Alert::MAX_SERVERS),
    );
    let mut outcomes: BTreeMap<(FailoverOutcome, bool), Vec<String>> = BTreeMap::new();
    let mut needs_force = false;
    let mut may_need_person = false;
    for server in &servers {
        let (outcome, point) = failover_outcome(context, failover, server, host);
        let since = failover.unanswered_since(server.id).unwrap_or(since);
        let age = point.map(|point| format_seconds(since.since(point.taken_at).as_secs()));
        let age = age
            .map(|age| format!(" (recovery point {age} old)"))
            .unwrap_or_default();
        let is_answering = outcome == FailoverOutcome::StaysPluggedIn
            && failover.networks().is_answering(server.id);
        may_need_person |=
            outcome == FailoverOutcome::Unknown && failover.best_recovery(server).is_some();
        outcomes
            .entry((outcome, is_answering))
            .or_default()
            .push(format!("{}{age}", server.profile.name));
        needs_force |= outcome == FailoverOutcome::NeedsPerson && !failover.has_lease(server);
    }
    let name = context.host_name(host);
    if outcomes.contains_key(&(FailoverOutcome::NeedsPerson, false)) {
        alert.remedy += &format!("; {}", takeover_remedy(&name, needs_force));
    } else if may_need_person {
        alert.remedy += &format!(
            "; if its servers do not answer, {}",
            takeover_remedy(&name, false)
        );
    }
    if outcomes.contains_key(&(FailoverOutcome::NoPoint, false)) {
        alert.remedy += "; if it stays away, switch it off, and delete and restore the servers without a recovery point";
    }
    if failover
        .copies()
        .abandoned_on(host)
        .any(|(id, _)| context.inventory.server(id).is_none())
    {
        alert.remedy +=
            "; deleted servers may still run there, so switch it off or connect it again";
    }
    if outcomes
        .keys()
        .any(|(outcome, _)| *outcome < FailoverOutcome::NoPoint)
    {
        alert.remedy += &format!(
            "; once it works again, `palisade server failback --all-of {name}` brings its servers back"
        );
    }
    let groups = Vec::from_iter(
        outcomes
            .into_iter()
            .map(|((outcome, is_answering), names)| {
                let description = outcome_text(context, outcome, is_answering, names.len());
                (names, format!(" {description}"))
            }),
    );
    with_servers(
        with_error(alert, &groups_text(&groups)),
        servers.into_iter(),
    )
}

/// The servers that have been taken over since a host went down. The recorded alert remembers them
/// for longer than the state keeps their tasks.
pub(super) fn taken_over_servers<'a>(
    context: AlertContext<'a>,
    alert: &Alert,
    host: HostId,
) -> impl Iterator<Item = &'a Server> + use<'a> {
    let since = context.inventory.down_since(host).unwrap_or(alert.since);
    let is_recent = |task: &&Task| task.end.as_ref().is_none_or(|(at, _)| since <= *at);
    let is_takeover = |task: &&Task| {
        matches!(
            (&task.work, &task.end),
            (TaskKind::Takeover { .. }, Some((_, TaskOutcome::Completed)))
        )
    };
    let recorded = context
        .alerts
        .get(&alert.id)
        .into_iter()
        .flat_map(|open| &open.alert.servers);
    let ids = context
        .inventory
        .tasks()
        .take_while(is_recent)
        .filter(is_takeover)
        .filter_map(Task::server)
        .chain(recorded.map(|server| server.id));
    BTreeSet::from_iter(ids)
        .into_iter()
        .filter_map(move |id| context.inventory.server(id))
        .filter(move |server| is_former_host(server, host))
}

fn outcome_text(
    context: AlertContext<'_>,
    outcome: FailoverOutcome,
    is_answering: bool,
    server_count: usize,
) -> String {
    let verb = |singular, plural| if server_count == 1 { singular } else { plural };
    let name = |host| context.host_name(host);
    match outcome {
        FailoverOutcome::FailsOver(to) => format!(
            "{} over to {} automatically",
            verb("fails", "fail"),
            name(to)
        ),
        FailoverOutcome::TakenOver(to) => {
            format!("{} being taken over by {}", verb("is", "are"), name(to))
        }
        FailoverOutcome::HasLeft(to) => {
            format!("{} taken over by {}", verb("was", "were"), name(to))
        }
        FailoverOutcome::NeedsPerson => format!("{} for a manual takeover", verb("waits", "wait")),
        FailoverOutcome::Unknown => format!(
            "may still run, and {} not been probed yet",
            verb("has", "have")
        ),
        FailoverOutcome::StaysPluggedIn if is_answering => {
            verb("answers and runs on", "answer and run on").to_owned()
        }
        FailoverOutcome::StaysPluggedIn => format!("{} not self-fenced", verb("is", "are")),
        FailoverOutcome::NoPoint => format!(
            "{} no recovery point that another host could start",
            verb("has", "have")
        ),
    }
}

fn takeover_remedy(host: &str, needs_force: bool) -> String {
    let force = "; for those without a lease, switch the host off and add `--force --i-know-the-source-is-off`";
    let force = if needs_force { force } else { "" };
    format!("`palisade server takeover --all-of {host}` takes over the servers that wait{force}")
}

/// Joins groups of servers, each followed by its description. Names as many servers as fit.
fn groups_text(groups: &[(Vec<String>, String)]) -> String {
    let text_with_limit = |max_names: usize| {
        let group = |(names, description): &(Vec<String>, String)| {
            let listed_names =
                Vec::from_iter(names.iter().take(max_names).map(String::as_str)).join(", ");
            match names.len().saturating_sub(max_names) {
                0 => format!("{listed_names}{description}"),
                unlisted => format!("{listed_names} and {unlisted} more{description}"),
            }
        };
        Vec::from_iter(groups.iter().map(group)).join("; ")
    };
    let fitting = (2..=MAX_NAMED)
        .rev()
        .map(text_with_limit)
        .find(|text| text.chars().count() <= MAX_CHARACTERS);
    fitting.unwrap_or_else(|| text_with_limit(1))
}

/// An alert with the reason for each of its servers. Servers with the same reason share it.
fn with_reasons(alert: Alert, servers: &[(&Server, String)]) -> Alert {
    let mut names: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (server, reason) in servers.iter().take(Alert::MAX_SERVERS) {
        names
            .entry(reason)
            .or_default()
            .push(server.profile.name.clone());
    }
    let groups = Vec::from_iter(
        names
            .into_iter()
            .map(|(reason, names)| (names, format!(" ({reason:.MAX_REASON_CHARACTERS$})"))),
    );
    with_servers(
        with_error(alert, &groups_text(&groups)),
        servers.iter().map(|(server, _)| *server),
    )
}

pub(crate) fn find(context: AlertContext<'_>, failover: Failover<'_>, findings: &mut Findings) {
    for host in context.inventory.engine_hosts() {
        findings.found.extend(
            held_failover_alert(context, failover, host)
                .into_iter()
                .chain(stuck_drain_alert(context, failover, host)),
        );
    }
}

/// The alert about held failovers. It becomes due together with the alert about the host, so that
/// both share a mail.
fn held_failover_alert(
    context: AlertContext<'_>,
    failover: Failover<'_>,
    host: HostId,
) -> Option<Alert> {
    let is_down = context.inventory.down_since(host).is_some();
    let min_outage = match context.is_active(host) {
        true if context.inventory.capabilities_of(host).is_err() => {
            AlertKind::EnginesDown.patience()
        }
        true if !is_down => Some(FAULT_SETTLES),
        true | false => None,
    };
    if !(is_down || context.inventory.faults_of(host).next().is_some()) {
        return None;
    }
    let has_long_lease = context
        .inventory
        .long_lease_until(host)
        .is_some_and(|until| context.now < until);
    let is_out_of_service =
        |server: &&Server| !has_long_lease || failover.has_fallen_silent(server);
    let has_lasted = |server: &&Server| {
        failover
            .networks()
            .outage_of(server)
            .is_some_and(|(_, since)| min_outage <= Some(context.now.since(since)))
    };
    let servers = context
        .inventory
        .servers_by_priority(host)
        .into_iter()
        .filter(is_out_of_service)
        .filter(has_lasted);
    let holds = servers.filter_map(|server| {
        Some((
            server,
            failover.failover_decision(server, context.now)?.err()?,
        ))
    });
    // A server without a lease runs on if only Palisade or its engine service has stopped.
    let has_stopped = context.inventory.long_lease_until(host).is_some() || context.is_active(host);
    let holds =
        Vec::from_iter(holds.filter(|(_, hold)| !has_stopped || *hold != FailoverHold::NoLease));
    // Without a held failover there is no alert.
    holds.first()?;
    let name = context.host_name(host);
    let needs_force = holds.iter().any(|(_, hold)| *hold == FailoverHold::NoLease);
    let remedy = format!(
        "find out whether {name} comes back soon; if not, {}",
        takeover_remedy(&name, needs_force)
    );
    let text = format!("servers of {name} cannot fail over automatically");
    let reasons = Vec::from_iter(
        holds
            .iter()
            .map(|(server, hold)| (*server, failover.hold_text(server, *hold))),
    );
    Some(with_reasons(
        AlertTarget::host(host, &name).alert(AlertKind::FailoverHeld, &text, &remedy),
        &reasons,
    ))
}

/// The alert about a drained host that phones still need to reach servers that have left it. A
/// server whose hook is still running does not count, since it needs no manual action yet.
fn still_needed_alert(
    context: AlertContext<'_>,
    failover: Failover<'_>,
    host: HostId,
    name: &str,
) -> Option<Alert> {
    let mut dependents = failover.networks().dependents_of(host);
    dependents.retain(|(.., dependence)| *dependence != Dependence::HookPending);
    let (_, remedy) = dependents.first().map(|(server, address, dependence)| {
        failover.dependence_text(context, host, server, *address, *dependence)
    })?;
    let text = format!("phones still need {name} to reach servers that have left it");
    let alert = AlertTarget::host(host, name).alert(AlertKind::DrainStuck, &text, &remedy);
    Some(with_servers(
        alert,
        dependents.into_iter().map(|(server, ..)| server),
    ))
}

/// The alert about a drain that cannot finish. A drained host that is down has its own alert
/// instead, since none of its servers can move.
fn stuck_drain_alert(
    context: AlertContext<'_>,
    failover: Failover<'_>,
    host: HostId,
) -> Option<Alert> {
    context
        .inventory
        .drain_of(host)
        .filter(|drain| drain.is_draining && !context.inventory.is_away(host))?;
    let progress = failover.drain_progress(host).into_iter();
    let stuck = Vec::from_iter(progress.filter_map(|(server, state)| {
        Some((server, failover.drain_problem(context, host, state)?))
    }));
    let name = context.host_name(host);
    if stuck.is_empty() {
        return still_needed_alert(context, failover, host, &name);
    }
    let remedy = format!(
        "make room on another host; `palisade host drain {name}` repeats failed moves, and \
         `palisade host undrain {name}` ends the drain"
    );
    let text = format!("the drain of {name} cannot move all servers");
    Some(with_reasons(
        AlertTarget::host(host, &name).alert(AlertKind::DrainStuck, &text, &remedy),
        &stuck,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_servers_do_not_crowd_out_the_last_group() {
        let names = Vec::from_iter(
            (0..100).map(|number| format!("{number:031} (recovery point 2 h 5 min old)")),
        );
        let groups = [" fail over to h2", " fail over to h3", " wait"]
            .map(|words| (names.clone(), words.to_owned()));
        let text = groups_text(&groups);
        assert!(
            text.len() <= MAX_CHARACTERS && text.ends_with(" and 98 more wait"),
            "{text}"
        );
    }
}
