//! What precedes the return of a server's phones, and how their count is recorded.

use std::time::Duration;

use engine_protocol::{EngineRequest, HiddenResets};
use log_format::event::{MissingOffice, PhonesBack};
use log_format::outcomes::Outcome;
use projections::alerts::{RenderContext, Writer};
use projections::mail::Channel;
use projections::servers::PhoneFacts;
use projections::servers::plan::resets;

use crate::compute::*;

fn phone_count(back: u32, missing: &[u32]) -> PhonesBack {
    let office = |(last_octet, phones): (u8, &u32)| MissingOffice {
        address: [203, 0, 113, last_octet].into(),
        phones: *phones,
    };
    let offices = (7..).zip(missing).map(office).collect();
    PhonesBack {
        phones: back + missing.iter().sum::<u32>(),
        back,
        unheard: 0,
        offices,
    }
}

fn telephone_system() -> Cluster {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.report(
        ONE,
        Report::SipAnswered {
            server: cluster.pbx,
            port: 5060,
        },
    );
    cluster.observe("pbx", Condition::Running(None));
    cluster
}

impl Cluster {
    fn awaits_phones(&self, task: TaskId) -> bool {
        self.state()
            .servers()
            .awaits_phones(self.state().inventory().task(task).unwrap(), self.world.now)
    }

    /// What a host asks of its engine service before its first start or stop.
    fn hidden_resets(&self, host: HostId) -> Option<(Vec<u16>, u32)> {
        self.hidden_resets_with(host, &[5061])
    }

    /// The result of `hidden_resets` at a host that knows of connections to these ports.
    fn hidden_resets_with(&self, host: HostId, ports: &[u16]) -> Option<(Vec<u16>, u32)> {
        self.planned(host, &[]).iter().find_map(|planned| {
            let (Action::Request(order, _) | Action::StartLeased(order)) = &planned.action else {
                return None;
            };
            let EngineRequest::HideResets(HiddenResets {
                closing_ports,
                seconds,
                ..
            }) =
                resets::request_before(self.state().servers(), planned, order, |_| ports.to_vec())?
            else {
                panic!("another request")
            };
            Some((closing_ports, seconds))
        })
    }
}

#[test]
fn the_first_start_after_a_failover_follows_a_renewal_and_precedes_the_next_copy() {
    let mut cluster = telephone_system();
    cluster.fail_over();
    assert!(
        !cluster.state().failover().is_leased(cluster.server("pbx")),
        "no other host has a recovery point yet"
    );
    assert!(
        matches!(cluster.actions(TWO)[..], [Action::StartLeased(_)]),
        "{:?}",
        cluster.actions(TWO)
    );
    while !cluster.run_due_work().is_empty() {}
    let copy = cluster
        .planned(TWO, &[])
        .into_iter()
        .find(|planned| matches!(planned.action, Action::Probed(..)));
    assert_eq!(copy.unwrap().after, Duration::from_secs(5));
}

#[test]
fn resets_are_hidden_during_a_move_and_not_when_a_server_is_deleted() {
    let mut cluster = telephone_system();
    cluster.grant(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    cluster.work_until(Some(Step::Stop));
    assert_eq!(
        cluster.hidden_resets(ONE),
        Some((vec![5061], cluster.server("pbx").profile.grace_seconds + 15))
    );
    cluster.work_until(Some(Step::Start));
    assert_eq!(cluster.hidden_resets(TWO), Some((vec![], 120)));
    cluster.work_until(None);
    cluster.grant(ComputeCommand::Stop {
        server: cluster.pbx,
        grace_seconds: Some(5),
    });
    assert_eq!(cluster.hidden_resets(TWO), Some((vec![5061], 20)));
    cluster.grant(ComputeCommand::Delete(cluster.pbx));
    assert_eq!(cluster.hidden_resets(TWO), None);
}

#[test]
fn the_boot_of_a_server_that_has_not_spoken_sip_is_hidden_from_phones_at_its_address() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.observe("pbx", Condition::Running(None));
    cluster.grant(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    cluster.work_until(Some(Step::Stop));
    assert_eq!(cluster.hidden_resets(ONE), None);
    cluster.work_until(Some(Step::Start));
    assert_eq!(cluster.hidden_resets(TWO), Some((vec![], 120)));
    assert_eq!(cluster.hidden_resets_with(TWO, &[]), None);
}

#[test]
fn the_boot_of_a_restored_server_is_hidden_although_its_host_knows_no_connection() {
    let mut cluster = telephone_system();
    let point = cluster.state().inventory().points_of(cluster.pbx)[0].id;
    let name = Some("restored".to_owned());
    cluster.complete(ComputeCommand::Restore {
        with_trunks: false,
        point,
        name,
        nic: None,
    });
    assert!(
        !cluster
            .state()
            .servers()
            .is_telephone_system(cluster.server("restored"))
    );
    assert_eq!(cluster.hidden_resets_with(TWO, &[]), Some((vec![], 120)));
}

#[test]
fn only_the_server_s_host_counts_its_phones_and_the_count_follows_them() {
    let mut cluster = telephone_system();
    cluster.complete(ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    });
    let task = cluster.task().id;
    assert!(cluster.awaits_phones(task));
    assert_eq!(
        cluster.report(
            ONE,
            Report::PhonesBack {
                task,
                phones: phone_count(420, &[])
            }
        ),
        []
    );
    assert_eq!(
        cluster
            .report(
                TWO,
                Report::PhonesBack {
                    task,
                    phones: phone_count(412, &[8])
                }
            )
            .len(),
        1
    );
    assert_eq!(
        (cluster.awaits_phones(task), cluster.task().phones),
        (false, Some(phone_count(412, &[8])))
    );
    cluster.world.advance_seconds(1);
    cluster.report_in_service("pbx");
    assert_eq!(
        cluster.report(
            TWO,
            Report::PhonesBack {
                task,
                phones: phone_count(413, &[7])
            }
        ),
        [],
        "too small a change"
    );
    assert_eq!(
        cluster
            .report(
                TWO,
                Report::PhonesBack {
                    task,
                    phones: phone_count(420, &[])
                }
            )
            .len(),
        1
    );
    assert_eq!(cluster.task().phones, Some(phone_count(420, &[])));
}

#[test]
fn nobody_waits_for_phones_for_more_than_150_seconds() {
    let mut cluster = telephone_system();
    cluster.complete(ComputeCommand::Restart(cluster.pbx));
    let task = cluster.task().id;
    cluster.world.advance_seconds(149);
    assert!(cluster.awaits_phones(task));
    cluster.world.advance_seconds(2);
    assert!(!cluster.awaits_phones(task));
}

#[test]
fn the_servers_of_one_dead_host_share_a_mail_that_names_the_missing_offices() {
    let mut cluster = telephone_system();
    let second = cluster.create(NewServer {
        host: Some(ONE),
        ..new("second")
    });
    cluster.report(
        ONE,
        Report::SipAnswered {
            server: second,
            port: 5060,
        },
    );
    cluster.observe("second", Condition::Running(None));
    cluster.run("geo");
    cluster.mail_to_noc();
    cluster.fail_over();
    let first = cluster.task().id;
    cluster.report(THREE, Report::FailOver(second));
    let last = cluster.task().id;
    assert_eq!(
        cluster
            .report(
                TWO,
                Report::PhonesBack {
                    task: first,
                    phones: phone_count(400, &[])
                }
            )
            .len(),
        1
    );
    cluster.work_until(Some(Step::Stop));
    cluster.report(THREE, Report::Lapsed(last));
    cluster.work_until(None);
    cluster.world.advance_seconds(1);
    cluster.report_in_service("pbx");
    cluster.report_in_service("second");
    assert_eq!(
        cluster
            .report(
                TWO,
                Report::PhonesBack {
                    task: last,
                    phones: phone_count(12, &[5, 3])
                }
            )
            .len(),
        2
    );
    let views = &cluster.world.views;
    let entry = cluster.world.log.last().map(|(_, entry)| entry.clone());
    let message = views
        .mail
        .outbox
        .queue(Channel::Mail)
        .waiting()
        .next_back()
        .unwrap();
    let context = RenderContext {
        entry,
        ..RenderContext::default()
    };
    let text = Writer::new(views, "https://h")
        .render(message, &context)
        .unwrap()
        .text();
    for expected_text in [
        "2 of 2 servers of",
        "second: 12 of 20 phones are back",
        "5 at 203.0.113.7, 3 at 203.0.113.8",
    ] {
        assert!(
            text.split_whitespace()
                .collect::<Vec<_>>()
                .join(" ")
                .contains(expected_text),
            "{text}"
        );
    }
}

#[test]
fn a_missing_office_is_a_fault_once_the_wait_is_over_and_a_single_laptop_is_none() {
    let judge = |count: PhonesBack, uptime_seconds| {
        PhoneFacts::outcome_of_return(Some(&count), Some(Duration::from_secs(uptime_seconds)))
    };
    assert_eq!(judge(phone_count(9, &[2]), 100), Outcome::Unknown);
    assert_eq!(
        judge(phone_count(9, &[2]), 145),
        Outcome::Fails(phone_count(9, &[2]))
    );
    assert_eq!(
        judge(phone_count(0, &[1]), 145),
        Outcome::Fails(phone_count(0, &[1]))
    );
    assert_eq!(judge(phone_count(9, &[1, 1]), 145), Outcome::Works);
    assert_eq!(PhoneFacts::outcome_of_return(None, None), Outcome::Unknown);
}
