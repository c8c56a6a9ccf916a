//! Rates the overview's four subjects: phones, hosts, backups and alerts. A good rating needs
//! evidence. Problems are measured as percentages, since a large provider always has a customer
//! with a wrong password or a bad line.

use std::collections::BTreeSet;

use api_types::compute::{
    GapKind as Gap, Health, Overview, OverviewAnswer as Answer, OverviewAnswers, Service,
    ServiceState,
};
use log_format::event::Privilege;
use projections::access::Rights;
use projections::common::AlertKind;

use super::ComputeView;

/// The tolerated percentage of systems with failing trunks or cut-off phones.
const TROUBLED_PERCENT: u64 = 1;
/// The tolerated percentage of calls with bad audio.
const BAD_CALLS_PERCENT: u64 = 2;
/// The tolerated number of refused accounts per hundred registered phones.
const REFUSED_PERCENT: u64 = 5;

/// Alerts about phones that do not work, although their telephone system answers.
const CUT_OFF_ALERTS: [AlertKind; 5] = [
    AlertKind::PhonesBlocked,
    AlertKind::PhonesGone,
    AlertKind::PhonesNotBack,
    AlertKind::AddressUnreachable,
    AlertKind::SystemSilent,
];

impl ComputeView<'_> {
    pub(super) fn answers(self, overview: &Overview, rights: &Rights) -> OverviewAnswers {
        let mut external_networks = self
            .views
            .endpoints
            .iter()
            .map(|(network, _)| network)
            .collect::<Vec<_>>();
        external_networks.retain(|network| {
            rights.has(Privilege::SipRead)
                && self
                    .compute
                    .networks()
                    .server_sending_from(network.addr())
                    .is_none()
        });
        let unreported = Service::default();
        let systems = external_networks.iter().map(|network| {
            let reported = self
                .health
                .iter()
                .filter_map(|(_, report)| report.systems.get(network));
            let rank = |service: &&Service| {
                (
                    service.state == ServiceState::Failing,
                    service.state == ServiceState::Answering,
                    service.phones,
                )
            };
            reported.max_by_key(rank).unwrap_or(&unreported)
        });
        let open = self
            .views
            .mail
            .alerts
            .open()
            .map(|open| &open.alert)
            .filter(|alert| {
                AlertKind::of(alert).is_some_and(|kind| CUT_OFF_ALERTS.contains(&kind))
                    && self.sees_alert(alert, None, rights)
            });
        let cut_off = BTreeSet::from_iter(open.map(|alert| &alert.subject.id)).len();
        OverviewAnswers {
            phones: rate_phones(&overview.health, &Vec::from_iter(systems), cut_off),
            hosts: rate_hosts(overview),
            backups: rate_backups(overview),
            alerts: rate_alerts(overview),
        }
    }
}

const fn exceeds_percentage(part: u64, percent: u64, whole: u64) -> bool {
    whole * percent < part * 100
}

/// Rates whether phones work. `Yes` needs evidence: registered phones, or calls they have made.
fn rate_phones(health: &Health, external: &[&Service], cut_off: usize) -> Answer {
    let count = |state: ServiceState| {
        external
            .iter()
            .filter(|service| service.state == state)
            .count()
    };
    let sum = |value: fn(&Service) -> u32| {
        external
            .iter()
            .map(|service| u64::from(value(service)))
            .sum::<u64>()
    };
    let systems = health.servers - health.stopped + external.len();
    let down = health.down + count(ServiceState::Silent);
    let failing = health.failing + count(ServiceState::Failing);
    let registered =
        health.phones + sum(|service| service.phones.or(service.at_least_phones).unwrap_or(0));
    let refused = health.failing_accounts + sum(|service| service.failing_accounts);
    let answering = health.answering + count(ServiceState::Answering);
    let unchecked = systems.saturating_sub(answering + down + failing);
    let is_troubled =
        exceeds_percentage((failing + cut_off) as u64, TROUBLED_PERCENT, systems as u64)
            || exceeds_percentage(health.bad_calls, BAD_CALLS_PERCENT, health.recent_calls)
            || exceeds_percentage(refused, REFUSED_PERCENT, registered);
    if systems == 0 {
        Answer::Nothing
    } else if (down + failing > 0 && answering + unchecked == 0) || (refused > 0 && registered == 0)
    {
        Answer::No
    } else if down > 0 || is_troubled {
        Answer::NotAll
    } else if answering == 0 || registered + health.calls + health.recent_calls == 0 {
        Answer::Unknown
    } else {
        Answer::Yes
    }
}

fn rate_hosts(
    Overview {
        health,
        hosts,
        survives,
        ..
    }: &Overview,
) -> Answer {
    if health.servers == 0 {
        Answer::Nothing
    } else if *survives {
        Answer::Yes
    } else if hosts.iter().any(|host| host.no_copy > 0) {
        Answer::No
    } else {
        Answer::NotYet
    }
}

fn rate_backups(Overview { backups, gaps, .. }: &Overview) -> Answer {
    let has_failed = gaps.iter().any(|gap| gap.kind == Gap::ProofFailed);
    if backups.ok && backups.fresh == 0 {
        Answer::Nothing
    } else if backups.ok && backups.proven == 0 {
        Answer::Unknown
    } else if backups.ok {
        Answer::Yes
    } else if backups.no_backup + backups.late == 0 && !has_failed {
        Answer::NotYet
    } else if backups.fresh > 0 {
        Answer::NotAll
    } else {
        Answer::No
    }
}

fn rate_alerts(Overview { alerts, gaps, .. }: &Overview) -> Answer {
    if alerts.ok && alerts.waiting > 0 {
        Answer::NotAll
    } else if alerts.ok {
        Answer::Yes
    } else if alerts.waiting > 0 {
        Answer::No
    } else if gaps
        .iter()
        .any(|gap| matches!(gap.kind, Gap::MailUnproven | Gap::WebhookUnproven))
    {
        Answer::Unknown
    } else {
        Answer::No
    }
}

#[cfg(test)]
mod tests {
    use api_types::compute::{AlertReadiness, GapCount};

    use super::*;

    #[test]
    fn alerts_reach_nobody_while_their_messages_wait() {
        for (ok, waiting, answer) in [
            (true, 0, Answer::Yes),
            (true, 34, Answer::NotAll),
            (false, 34, Answer::No),
            (false, 0, Answer::Unknown),
        ] {
            let overview = Overview {
                alerts: AlertReadiness {
                    ok,
                    waiting,
                    ..AlertReadiness::default()
                },
                gaps: Vec::from_iter((!ok).then_some(GapCount {
                    kind: Gap::MailUnproven,
                    servers: 0,
                })),
                ..Overview::default()
            };
            assert_eq!(rate_alerts(&overview), answer, "{ok} {waiting}");
        }
    }

    #[test]
    fn phones_require_evidence_and_troubles_count_as_shares() {
        let all = |servers, phones| Health {
            servers,
            answering: servers,
            phones,
            ..Health::default()
        };
        let large = Health {
            answering: 995,
            failing: 5,
            bad_calls: 40,
            recent_calls: 9_000,
            failing_accounts: 70,
            ..all(1_000, 20_000)
        };
        for (health, cut_off, answer) in [
            (all(0, 0), 0, Answer::Nothing),
            (all(1, 0), 0, Answer::Unknown),
            (
                Health {
                    failing_accounts: 3,
                    ..all(1, 0)
                },
                0,
                Answer::No,
            ),
            (all(3, 9), 0, Answer::Yes),
            (all(3, 9), 1, Answer::NotAll),
            (
                Health {
                    bad_calls: 1,
                    recent_calls: 10,
                    ..all(3, 9)
                },
                0,
                Answer::NotAll,
            ),
            (large.clone(), 4, Answer::Yes),
            (Health { down: 1, ..large }, 0, Answer::NotAll),
        ] {
            assert_eq!(rate_phones(&health, &[], cut_off), answer, "{health:?}");
        }
    }
}
