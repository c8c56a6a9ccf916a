//! What happens to the servers of a host that is down or is being drained.
//!
//! Names of servers go only into an alert's `error`, which is shown only to readers who may see all
//! of the alert's servers. The `text` and the `remedy` name hosts.

use std::collections::{BTreeMap, BTreeSet};

use super::affected::{FailoverOutcome, outcome_of};
use super::{AlertKind, AlertTarget, Findings, with_error, with_servers};
use crate::decide::{Dependence, FailoverHold, Server, Task};
use crate::plan::lapses::FAULT_SETTLES;
use log_format::event::{Alert, TaskKind, TaskOutcome};
use log_format::ids::HostId;
use log_format::time::{Timestamp, format_seconds};

use crate::read::{Hosting, has_left};

/// The maximum number of servers that are named for one outcome.
const MAX_NAMED: usize = 8;
/// The maximum length of the text about the outcomes. An alert truncates a longer text.
const MAX_CHARACTERS: usize = 600;
/// The maximum length of one reason, so that a long error leaves space for other servers.
const MAX_REASON_CHARACTERS: usize = 250;

/// Adds each server's failover outcome, and the commands that an administrator needs, to the alert
/// about a host that is down. The servers have been off the network since `since`.
pub(super) fn with_outcomes(
    shown: Hosting<'_>,
    mut alert: Alert,
    host: HostId,
    since: Timestamp,
) -> Alert {
    let here = shown
        .compute
        .servers_by_priority(host)
        .into_iter()
        .filter(|server| server.is_on);
    let all = Vec::from_iter(
        here.chain(taken_over(shown, &alert, host))
            .take(Alert::MAX_SERVERS),
    );
    let mut outcomes: BTreeMap<(FailoverOutcome, bool), Vec<String>> = BTreeMap::new();
    let mut needs_force = false;
    let mut may_need_person = false;
    for server in &all {
        let (outcome, point) = outcome_of(shown, server, host);
        let since = shown.compute.unanswered_since(server.id).unwrap_or(since);
        let age = point.map(|point| format_seconds(since.since(point.taken_at).as_secs()));
        let age = age
            .map(|age| format!(" (recovery point {age} old)"))
            .unwrap_or_default();
        let answers =
            outcome == FailoverOutcome::StaysPluggedIn && shown.compute.is_answering(server.id);
        may_need_person |=
            outcome == FailoverOutcome::Unknown && shown.compute.best_recovery(server).is_some();
        outcomes
            .entry((outcome, answers))
            .or_default()
            .push(format!("{}{age}", server.profile.name));
        needs_force |= outcome == FailoverOutcome::NeedsPerson && !shown.compute.has_lease(server);
    }
    let name = shown.host_name(host);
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
    if shown
        .compute
        .abandoned_on(host)
        .any(|(id, _)| shown.compute.server(id).is_none())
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
    let groups = Vec::from_iter(outcomes.into_iter().map(|((outcome, answers), names)| {
        let words = outcome_text(shown, outcome, answers, names.len());
        (names, format!(" {words}"))
    }));
    with_servers(with_error(alert, &groups_text(&groups)), all.into_iter())
}

/// The servers that have been taken over since a host went down. The recorded alert remembers them
/// for longer than the state keeps their tasks.
pub(super) fn taken_over<'a>(
    shown: Hosting<'a>,
    alert: &Alert,
    host: HostId,
) -> impl Iterator<Item = &'a Server> + use<'a> {
    let since = shown.compute.down_since(host).unwrap_or(alert.since);
    let is_recent = |task: &&Task| task.end.as_ref().is_none_or(|(at, _)| since <= *at);
    let is_takeover = |task: &&Task| {
        matches!(
            (&task.work, &task.end),
            (TaskKind::Takeover { .. }, Some((_, TaskOutcome::Completed)))
        )
    };
    let recorded = shown
        .views
        .mail
        .alerts
        .get(&alert.id)
        .into_iter()
        .flat_map(|open| &open.alert.servers);
    let ids = shown
        .compute
        .tasks()
        .take_while(is_recent)
        .filter(is_takeover)
        .filter_map(Task::server)
        .chain(recorded.map(|server| server.id));
    BTreeSet::from_iter(ids)
        .into_iter()
        .filter_map(move |id| shown.compute.server(id))
        .filter(move |server| has_left(server, host))
}

fn outcome_text(
    shown: Hosting<'_>,
    outcome: FailoverOutcome,
    answers: bool,
    servers: usize,
) -> String {
    let verb = |one, many| if servers == 1 { one } else { many };
    let name = |host| shown.host_name(host);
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
        FailoverOutcome::StaysPluggedIn if answers => {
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
    let naming = |most: usize| {
        let group = |(names, words): &(Vec<String>, String)| {
            let named = Vec::from_iter(names.iter().take(most).map(String::as_str)).join(", ");
            match names.len().saturating_sub(most) {
                0 => format!("{named}{words}"),
                more => format!("{named} and {more} more{words}"),
            }
        };
        Vec::from_iter(groups.iter().map(group)).join("; ")
    };
    let fitting = (2..=MAX_NAMED)
        .rev()
        .map(naming)
        .find(|text| text.chars().count() <= MAX_CHARACTERS);
    fitting.unwrap_or_else(|| naming(1))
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

pub(super) fn find(shown: Hosting<'_>, findings: &mut Findings) {
    for host in shown.compute.engine_hosts() {
        findings.found.extend(
            held(shown, host)
                .into_iter()
                .chain(stuck_drain(shown, host)),
        );
    }
}

/// The alert about held failovers. It becomes due together with the alert about the host, so that
/// both share a mail.
fn held(shown: Hosting<'_>, host: HostId) -> Option<Alert> {
    let is_down = shown.compute.down_since(host).is_some();
    let patience = match shown.is_active(host) {
        true if shown.compute.capabilities_of(host).is_err() => AlertKind::EnginesDown.patience(),
        true if !is_down => Some(FAULT_SETTLES),
        true | false => None,
    };
    if !(is_down || shown.compute.faults_of(host).next().is_some()) {
        return None;
    }
    let has_long_lease = shown
        .long_lease_until(host)
        .is_some_and(|until| shown.now < until);
    let is_out = |server: &&Server| !has_long_lease || shown.has_fallen_silent(server);
    let has_lasted = |server: &&Server| {
        shown
            .compute
            .outage_of(server)
            .is_some_and(|(_, since)| patience <= Some(shown.now.since(since)))
    };
    let servers = shown
        .compute
        .servers_by_priority(host)
        .into_iter()
        .filter(is_out)
        .filter(has_lasted);
    let holds = servers
        .filter_map(|server| Some((server, shown.compute.failover_of(server, shown.now)?.err()?)));
    // A server without a lease runs on if only Palisade or its engine service has stopped.
    let has_stopped = shown.long_lease_until(host).is_some() || shown.is_active(host);
    let holds =
        Vec::from_iter(holds.filter(|(_, hold)| !has_stopped || *hold != FailoverHold::NoLease));
    holds.first()?;
    let name = shown.host_name(host);
    let needs_force = holds.iter().any(|(_, hold)| *hold == FailoverHold::NoLease);
    let remedy = format!(
        "find out whether {name} comes back soon; if not, {}",
        takeover_remedy(&name, needs_force)
    );
    let text = format!("servers of {name} cannot fail over automatically");
    let reasons = Vec::from_iter(
        holds
            .iter()
            .map(|(server, hold)| (*server, shown.hold_text(server, *hold))),
    );
    Some(with_reasons(
        AlertTarget::host(host, &name).alert(AlertKind::FailoverHeld, &text, &remedy),
        &reasons,
    ))
}

/// The alert about a drained host that phones still need to reach servers that have left it. A
/// server whose hook is still running does not count, since it needs no manual action yet.
fn depended_on(shown: Hosting<'_>, host: HostId, name: &str) -> Option<Alert> {
    let mut all = shown.compute.dependents_of(host);
    all.retain(|(.., why)| *why != Dependence::HookPending);
    let (_, remedy) = all
        .first()
        .map(|(server, address, why)| shown.dependence_text(host, server, *address, *why))?;
    let text = format!("phones still need {name} to reach servers that have left it");
    let alert = AlertTarget::host(host, name).alert(AlertKind::DrainStuck, &text, &remedy);
    Some(with_servers(
        alert,
        all.into_iter().map(|(server, ..)| server),
    ))
}

/// The alert about a drain that cannot finish. A drained host that is down has its own alert
/// instead, since none of its servers can move.
fn stuck_drain(shown: Hosting<'_>, host: HostId) -> Option<Alert> {
    shown
        .compute
        .drain_of(host)
        .filter(|drain| drain.is_draining && !shown.compute.is_away(host))?;
    let progress = shown.compute.drain_progress(host).into_iter();
    let stuck = Vec::from_iter(
        progress.filter_map(|(server, state)| Some((server, shown.drain_problem(host, state)?))),
    );
    let name = shown.host_name(host);
    if stuck.is_empty() {
        return depended_on(shown, host, &name);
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
