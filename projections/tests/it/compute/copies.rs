//! Schedules, their runs, the recovery points that are kept, and the mails about them.

pub(super) mod defaults;
mod newer;
mod points;
pub(super) mod recovery;
pub(super) mod repositories;
mod snapshots;

use projections::alerts::{RenderContext, Writer};

use super::*;

const HOUR: u64 = 3_600;

impl Cluster {
    pub(super) fn last_run(&self, name: &str) -> &Run {
        self.state()
            .copies()
            .plan(name)
            .unwrap()
            .runs
            .back()
            .unwrap()
    }

    pub(super) fn points_on(&self, host: HostId) -> Vec<RecoveryPointId> {
        self.state()
            .inventory()
            .points()
            .filter(|point| point.place.host == host)
            .map(|point| point.id)
            .collect()
    }

    /// A cluster with the job `geo`, a mail server, a recipient and a webhook.
    pub(super) fn with_mail_and_webhook() -> Self {
        let mut cluster = Self::new();
        cluster.mail_to_noc();
        let changes = vec![SettingChange::Webhook(Text::new(
            b"https://hooks.example.net/a",
        ))];
        let expected_version = cluster.world.model.settings().version;
        cluster.order(CommandBody::ChangeSettings {
            expected_version,
            changes,
        });
        cluster.grant(ComputeCommand::add_schedule(geo_schedule(1)));
        cluster
    }

    pub(super) fn mail_to_noc(&mut self) {
        let [host, user, from] = ["mail.example.net", "", "pbx@example.net"].map(str::to_owned);
        let encryption = Encryption::Tls;
        let server = MailServer {
            host,
            port: 465,
            encryption,
            user,
            password: None,
            from,
            may_be_inside: false,
            ehlo_name: String::new(),
            oauth: None,
        };
        self.order(CommandBody::mail(MailServerSet {
            after: Some(server),
            before: None,
        }));
        let after = Notifications {
            recipients: vec!["noc@example.net".to_owned()],
            ..Notifications::default()
        };
        self.order(CommandBody::mail(NotificationsSet {
            after,
            before: Notifications::default(),
        }));
    }

    /// Runs `geo` with this result of its transfer. Returns whether the link is slow, if that
    /// changed.
    fn copy_with(&mut self, result: Result<Output, Problem>) -> Option<bool> {
        self.grant(ComputeCommand::Run("geo".to_owned()));
        self.run_due_work();
        self.work_until(Some(Step::Send));
        let is_judged = self
            .report_step_result(result)
            .iter()
            .any(|event| event.kind() == Kind::LinkJudged);
        assert!(
            self.new_mails().is_empty(),
            "the troubles of copies are alerts, which have their own mails"
        );
        is_judged.then(|| self.state().copies().plan("geo").unwrap().is_slow)
    }

    /// The mails that the last entry has queued.
    pub(super) fn new_mails(&self) -> Vec<String> {
        let (index, entry) = self.world.log.last().unwrap();
        let views = &self.world.views;
        assert_eq!(views.mail.outbox.queue(Channel::Webhook).waiting().len(), 0);
        let context = RenderContext {
            entry: Some(entry.clone()),
            ..RenderContext::default()
        };
        let new_messages = views
            .mail
            .outbox
            .queue(Channel::Mail)
            .waiting()
            .filter(|message| message.index == *index);
        new_messages
            .map(|message| {
                assert_eq!(message.to.as_deref(), Some("noc@example.net"));
                Writer::new(views, "https://console")
                    .render(message, &context)
                    .unwrap()
                    .text()
            })
            .collect()
    }
}

#[track_caller]
pub(super) fn expect_mails(mails: &[String], expected_texts: &[&str]) {
    let has_all = mails
        .iter()
        .zip(expected_texts)
        .all(|(letter, expected_texts)| letter.contains(expected_texts));
    assert!(has_all && mails.len() == expected_texts.len(), "{mails:?}");
}

#[test]
fn a_backup_job_with_a_bad_value_is_refused_with_advice() {
    let mut cluster = Cluster::new();
    for (wanted, code, expected_text) in [
        (
            Schedule {
                cycle_minutes: 180,
                ..geo_schedule(2)
            },
            "invalid_value",
            "every: '3h' is not a valid interval",
        ),
        (
            Schedule {
                cycle_minutes: 0,
                ..geo_schedule(2)
            },
            "invalid_value",
            "is not a valid interval",
        ),
        (
            Schedule {
                start_minute: 1_440,
                ..geo_schedule(2)
            },
            "invalid_value",
            "at: '1440'",
        ),
        (
            Schedule {
                time_zone: "Mars".to_owned(),
                ..geo_schedule(2)
            },
            "invalid_value",
            "Europe/Sarajevo",
        ),
        (
            Schedule {
                limit_mbps: Some(0),
                ..geo_schedule(2)
            },
            "invalid_value",
            "limit_mbps",
        ),
        (geo_schedule(0), "invalid_value", "use 1 to 64"),
        (geo_schedule(65), "invalid_value", "use 1 to 64"),
        (
            Schedule {
                destination: Destination::Dataset("no".to_owned()),
                ..geo_schedule(2)
            },
            "invalid_value",
            "dataset list",
        ),
        (
            Schedule {
                destination: Destination::Host(HostId::new(9), 1),
                ..geo_schedule(2)
            },
            "not_found",
            "host",
        ),
        (
            Schedule {
                selection: Selection::Listed(vec![ServerId::default()]),
                ..geo_schedule(2)
            },
            "not_found",
            "server",
        ),
    ] {
        cluster.refuse(ComputeCommand::add_schedule(wanted), code, expected_text);
    }
    cluster.grant(ComputeCommand::add_schedule(geo_schedule(2)));
    cluster.refuse(
        ComputeCommand::add_schedule(geo_schedule(2)),
        "already_exists",
        "'geo'",
    );
    let elsewhere = Schedule {
        destination: Destination::Host(THREE, 2),
        ..geo_schedule(2)
    };
    cluster.grant(ComputeCommand::change_schedule(elsewhere));
    let site = Schedule {
        destination: Destination::Site("other".to_owned(), 2),
        ..geo_schedule(2)
    };
    cluster.refuse(
        ComputeCommand::change_schedule(site),
        "target_fixed",
        "add another job",
    );
}

#[test]
fn of_missed_slots_only_the_last_runs_and_not_if_the_next_is_near() {
    // The job is added at midnight; its slots are at 03:15, 07:15 and so on.
    for (minutes, expected) in [
        (194, None),
        (195, Some(("03:15", 0, None))),
        (195 + 179, Some(("03:15", 0, None))),
        (195 + 180, Some(("03:15", 0, Some(SkipReason::TooLate)))),
        (195 + 3 * 240 + 5, Some(("15:15", 3, None))),
        (
            195 + 3 * 240 - 5,
            Some(("11:15", 2, Some(SkipReason::TooLate))),
        ),
    ] {
        let mut cluster = Cluster::new();
        cluster.grant(ComputeCommand::add_schedule(Schedule {
            is_enabled: true,
            ..geo_schedule(2)
        }));
        cluster.world.advance_seconds(minutes * 60);
        assert_eq!(
            cluster.state().tasks().may_be_due(cluster.world.now),
            expected.is_some()
        );
        cluster.finish_runs();
        let runs = cluster.state().copies().plan("geo").unwrap().runs.iter();
        let actual_runs: Vec<_> = runs
            .map(|run| {
                (
                    run.slot.unwrap().to_string()[11..16].to_owned(),
                    run.missed,
                    run.skip,
                )
            })
            .collect();
        assert_eq!(
            actual_runs,
            Vec::from_iter(expected.map(|(slot, missed, skip)| (slot.to_owned(), missed, skip)))
        );
        assert_eq!(
            cluster.points_on(TWO).len(),
            usize::from(matches!(expected, Some((_, _, None))))
        );
        assert!(!cluster.state().tasks().may_be_due(cluster.world.now));
    }
}

#[test]
fn a_run_at_work_makes_the_next_slot_skip_and_refuses_run_now() {
    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::add_schedule(Schedule {
        is_enabled: true,
        ..geo_schedule(2)
    }));
    cluster.grant(ComputeCommand::Run("geo".to_owned()));
    cluster.run_due_work();
    cluster.refuse(
        ComputeCommand::Run("geo".to_owned()),
        "run_at_work",
        "wait for its end",
    );
    cluster.world.advance_seconds(4 * HOUR);
    cluster.run_due_work();
    assert_eq!(cluster.last_run("geo").skip, Some(SkipReason::StillRunning));
    cluster.work_until(None);
    assert_eq!(cluster.run_due_work(), [], "a skipped slot is not queued");
    cluster.grant(ComputeCommand::change_schedule(geo_schedule(2)));
    cluster.world.advance_seconds(24 * HOUR);
    assert_eq!(cluster.run_due_work(), [], "it is paused");
    cluster.run("geo");
    assert_eq!(
        (
            cluster.last_run("geo").slot,
            cluster.last_run("geo").state()
        ),
        (None, RunState::Completed)
    );
}

#[test]
fn a_run_with_a_limited_rate_copies_one_server_at_a_time_and_the_oldest_point_first() {
    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::add_schedule(Schedule {
        limit_mbps: Some(100),
        ..geo_schedule(2)
    }));
    cluster.run("geo");
    let other = cluster.create(new("other"));
    cluster.create(NewServer {
        host: Some(TWO),
        ..new("there")
    });
    cluster.grant(ComputeCommand::Run("geo".to_owned()));
    assert_eq!(cluster.last_run("geo").waiting, [other, cluster.pbx]);
    cluster.run_due_work();
    assert_eq!(cluster.run_due_work(), []);
    cluster.report_step_result(step_failure(ProblemCode::NoSpace));
    cluster.finish_runs();
    assert_eq!(
        cluster.last_run("geo").state(),
        RunState::CompletedWithErrors
    );
}

#[test]
fn a_host_sends_and_receives_two_full_copies_at_once_and_four_of_changes() {
    let mut cluster = Cluster::new();
    let four = cluster.add_host(4);
    for (number, host) in [ONE; 5].into_iter().chain([THREE; 2]).enumerate() {
        cluster.create(NewServer {
            host: Some(host),
            ..new(&format!("vps{number}"))
        });
    }
    let far = Schedule {
        name: "far".to_owned(),
        destination: Destination::Host(four, 1),
        ..geo_schedule(2)
    };
    for job in [far, geo_schedule(2)] {
        cluster.grant(ComputeCommand::add_schedule(job));
    }
    for expected in [(2, 2, 4), (4, 4, 6)] {
        for name in ["far", "geo"].iter() {
            cluster.grant(ComputeCommand::Run((*name).to_owned()));
        }
        let mut most_sent = 0;
        let mut most_received = 0;
        let mut most_open = 0;
        while let open @ [oldest, ..] = &cluster.start_due()[..] {
            let received = |host| {
                open.iter()
                    .filter(|task| task.work.target().unwrap().host == host)
                    .count()
            };
            most_sent = most_sent.max(open.iter().filter(|task| task.at.host == ONE).count());
            most_received = most_received.max(received(TWO)).max(received(four));
            most_open = most_open.max(open.len());
            cluster.work_on(oldest.id, None);
        }
        assert_eq!(
            (most_sent, most_received, most_open),
            expected,
            "a busy source holds up no other"
        );
        assert_eq!(
            ["far", "geo"].map(|name| cluster.last_run(name).tally.completed),
            [8, 8]
        );
    }
}

#[test]
fn a_server_that_has_come_to_the_target_leaves_the_run_without_a_failure() {
    let mut cluster = Cluster::new();
    cluster.replicate();
    cluster.grant(cluster.takeover(false));
    cluster.grant(ComputeCommand::Run("geo".to_owned()));
    assert_eq!(cluster.run_due_work(), []);
    cluster.work_until(None);
    cluster.finish_runs();
    assert_eq!(cluster.last_run("geo").state(), RunState::Completed);
}

#[test]
fn a_point_goes_only_when_a_newer_one_is_whole_and_no_task_holds_it() {
    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::add_schedule(geo_schedule(3)));
    let mut points = Vec::new();
    for _ in 0..4 {
        cluster.run("geo");
        points.push(cluster.task().point());
    }
    assert_eq!(
        (cluster.points_on(TWO), cluster.points_on(ONE)),
        (points[1..].to_vec(), points[2..].to_vec())
    );
    cluster.grant(ComputeCommand::change_schedule(geo_schedule(1)));
    cluster.grant(ComputeCommand::Run("geo".to_owned()));
    cluster.run_due_work();
    cluster.work_until(Some(Step::Send));
    cluster.report_step_result(step_failure(ProblemCode::NoSpace));
    assert_eq!(cluster.points_on(TWO), points[1..]);
    cluster.grant(ComputeCommand::RestoreTest(points[2]));
    cluster.refuse(
        ComputeCommand::RemovePoint(points[2]),
        "still_in_use",
        "tasks at work",
    );
    cluster.run("geo");
    assert_eq!(
        (cluster.points_on(TWO).len(), cluster.points_on(TWO)[0]),
        (2, points[2])
    );
}

#[test]
fn a_dataset_keeps_what_its_retention_says_also_of_a_deleted_server() {
    let mut cluster = Cluster::new();
    for command in backups(
        Retention {
            daily: 2,
            ..keep_last(2)
        },
        false,
    ) {
        cluster.grant(command);
    }
    for _ in 0..15 {
        cluster.run("nightly");
        cluster.world.advance_seconds(8 * HOUR);
    }
    cluster.complete(ComputeCommand::Purge(cluster.pbx));
    let times: Vec<_> = cluster
        .state()
        .inventory()
        .points()
        .map(|point| point.taken_at.to_string()[8..13].to_owned())
        .collect();
    assert_eq!(times, ["04T16", "05T16", "06T08", "06T16"]);
    let remove = |with_backups| ComputeCommand::RemoveDataset {
        name: "vault".to_owned(),
        with_backups,
    };
    cluster.refuse(remove(true), "still_in_use", "backup jobs");
    cluster.grant(ComputeCommand::RemoveSchedule("nightly".to_owned()));
    cluster.refuse(remove(false), "still_in_use", "--with-backups");
    cluster.grant(remove(true));
    assert_eq!(cluster.points_on(THREE), []);
}

#[test]
fn a_checked_dataset_tries_each_new_backup() {
    let mut cluster = Cluster::new();
    for command in backups(keep_last(1), true) {
        cluster.grant(command);
    }
    cluster.run("nightly");
    assert_eq!(
        (cluster.task().work, cluster.task().host()),
        (
            TaskKind::RestoreTest {
                point: cluster.points_on(THREE)[0]
            },
            THREE
        )
    );
    cluster.work_until(None);
    assert!(cluster.server("pbx").replica_tested_at.is_some());
}

#[test]
fn an_exclusion_from_the_next_backup_ends_by_itself_and_spares_replication() {
    use BackupExclusion::{Always, Never, Next};
    for (exclusion, expected) in [(Never, [1, 2]), (Next, [0, 1]), (Always, [0, 0])] {
        let mut cluster = Cluster::new();
        for command in backups(keep_last(5), false) {
            cluster.grant(command);
        }
        cluster.grant(ComputeCommand::Change {
            server: cluster.pbx,
            change: ServerChange {
                exclusion: Some(exclusion),
                ..ServerChange::default()
            },
            options: Vec::new(),
        });
        cluster.replicate();
        assert_eq!(cluster.points_on(TWO).len(), 1);
        for count in expected {
            cluster.run("nightly");
            assert_eq!(cluster.points_on(THREE).len(), count, "{exclusion:?}");
        }
    }
}

#[test]
fn a_clone_joins_the_replication_job_that_it_names() {
    let mut cluster = Cluster::new();
    let original = cluster.pbx;
    let exclusion = BackupExclusion::Always;
    cluster.grant(ComputeCommand::add_schedule(Schedule {
        selection: Selection::Listed(vec![original]),
        ..geo_schedule(2)
    }));
    let clone = |job: &str| {
        let name = "copy".to_owned();
        let replicate = Some(job.to_owned());
        ComputeCommand::Clone(NewClone {
            with_trunks: false,
            original,
            name,
            nic: NicRequest::default(),
            replicate,
            exclusion,
            is_on: true,
        })
    };
    cluster.refuse(clone("no"), "invalid_value", "palisade replication list");
    cluster.complete(clone("geo"));
    cluster.run("geo");
    assert_eq!(
        (
            cluster.points_on(TWO).len(),
            cluster.server("copy").profile.exclusion
        ),
        (2, exclusion)
    );
}

#[test]
fn a_server_counts_as_failing_from_a_failed_copy_until_a_good_one() {
    let mut cluster = Cluster::with_mail_and_webhook();
    for (result, is_failing) in [
        (Ok(sent(FAST)), false),
        (step_failure(ProblemCode::NoSpace), true),
        (Ok(sent(FAST)), false),
    ] {
        cluster.copy_with(result);
        assert_eq!(
            cluster
                .state()
                .copies()
                .plan("geo")
                .unwrap()
                .failing
                .contains(&cluster.pbx),
            is_failing
        );
    }
}

#[test]
fn a_low_rate_is_recorded_once_a_day_and_only_if_the_link_is_to_blame() {
    let mut cluster = Cluster::with_mail_and_webhook();
    let sent_at_rate = |mbps: u64, limiter| {
        Ok(sent(Rate {
            bytes: mbps * 1_000_000,
            millis: 8_000,
            busy_millis: 8_000,
            limiter,
        }))
    };
    for limiter in [
        Limiter::Source,
        Limiter::Target,
        Limiter::Limit,
        Limiter::TooLittleData,
    ] {
        assert_eq!(cluster.copy_with(sent_at_rate(19, limiter)), None);
    }
    for (hours, mbps, is_slow) in [
        (0, 25, None),
        (0, 19, Some(true)),
        (0, 19, None),
        (0, 27, None),
        (0, 28, Some(false)),
        (23, 19, None),
        (2, 19, Some(true)),
    ] {
        cluster.world.advance_seconds(hours * HOUR);
        assert_eq!(
            cluster.copy_with(sent_at_rate(mbps, Limiter::Link)),
            is_slow,
            "{mbps} Mbps"
        );
    }
}
