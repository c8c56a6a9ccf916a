//! Both ends of a pairing: what a site accepts and keeps, and how a server moves to the site and
//! back.

use super::*;

const PAIRING: PairingId = PairingId::new([6; 16]);
const SOURCE_SERVER: ServerId = ServerId::new([9; 16]);

fn name() -> String {
    "other".to_owned()
}

fn paired_report(secret: u8, pin: u8) -> RemoteReport {
    RemoteReport::Paired {
        site: name(),
        secret_hash: [secret; 32],
        pin: [pin; 32],
    }
}

impl Cluster {
    fn with_invitation(quota_bytes: Option<u64>) -> Self {
        let mut cluster = Self::new();
        let policy = SourceChange {
            quota_bytes,
            keep_days: None,
        };
        let new = NewInvitation {
            name: name(),
            id: PAIRING,
            key: sealed(),
            secret_hash: [7; 32],
            host: ONE,
            customer: None,
            policy,
        };
        cluster
            .try_remote_command(RemoteCommand::Invite(new))
            .unwrap();
        cluster
    }

    pub(super) fn as_site(quota_bytes: Option<u64>) -> Self {
        let mut cluster = Self::with_invitation(quota_bytes);
        cluster.learn(paired_report(7, 8)).unwrap();
        cluster
    }

    /// A cluster whose job `geo` has sent `pbx` to the site.
    pub(super) fn as_source() -> Self {
        let mut cluster = Self::new();
        let pairing = Pairing {
            id: PAIRING,
            key: sealed(),
            pin: [8; 32],
            address: "192.0.2.7:7443".to_owned(),
        };
        cluster
            .try_remote_command(RemoteCommand::AddSite {
                name: name(),
                pairing,
            })
            .unwrap();
        cluster.grant(ComputeCommand::add_schedule(Schedule {
            destination: Destination::Site(name(), 2),
            ..geo_schedule(2)
        }));
        cluster.run("geo");
        cluster
    }

    /// The source's server is a twin of `pbx`, at 192.0.2.77 in the network `voice`.
    pub(super) fn copy_of_source(&self, point: u8) -> FoundRecoveryPoint {
        let mut spec = self.server("pbx").profile.clone();
        spec.nics[0].mac = mac(7);
        spec.nics[0].addresses = vec![NicAddress {
            network: "voice".to_owned(),
            address: [192, 0, 2, 77].into(),
        }];
        found_point(9, point, &spec)
    }

    pub(super) fn offer_point(
        &mut self,
        copy: &FoundRecoveryPoint,
    ) -> Result<Vec<Event>, Rejection> {
        self.learn(RemoteReport::Offered {
            site: name(),
            copy: Box::new(copy.clone()),
            store: StoreKind::Btrfs,
            keep: 1,
        })
    }

    fn receive_point(&mut self, point: u8) -> Result<Vec<Event>, Rejection> {
        let copy = self.copy_of_source(point);
        self.offer_point(&copy)?;
        self.learn(RemoteReport::Received {
            site: name(),
            copy: Box::new(copy),
            answers_sip: true,
            keep: 1,
        })
    }

    fn kept_point_numbers(&self) -> Vec<u8> {
        self.state()
            .sites()
            .points_from_site(SOURCE_SERVER)
            .map(|point| point.id.get()[0])
            .collect()
    }

    /// A site that runs the source's server as `pbx-other`.
    fn site_after_takeover() -> Self {
        let mut site = Self::as_site(None);
        site.receive_point(1).unwrap();
        site.try_remote_command(RemoteCommand::MapNetwork {
            source: name(),
            network: "voice".to_owned(),
            local_network: Some("lan".to_owned()),
        })
        .unwrap();
        site.complete(ComputeCommand::Remote(RemoteCommand::TakeOver {
            server: SOURCE_SERVER,
            point: None,
        }));
        site
    }

    /// Stops the source's server, and takes its last snapshot.
    fn give_last_snapshot(&mut self, point: RecoveryPointId) {
        let wanted = RemoteReport::SnapshotWanted {
            site: name(),
            server: SOURCE_SERVER,
            point,
            is_last: true,
        };
        self.learn(wanted.clone()).unwrap();
        assert_eq!(
            self.learn(wanted.clone()).unwrap(),
            [],
            "it has not stopped yet"
        );
        self.observe("pbx-other", Condition::Stopped(None));
        self.learn(wanted).unwrap();
        self.work_until(None);
    }

    pub(super) fn report_site_answer(&mut self, taken_over: &[ServerId]) -> Vec<Event> {
        let reported = self.state().sites().returned_from("other");
        self.learn(RemoteReport::SiteAnswered {
            site: name(),
            reported,
            taken_over: Ok(taken_over.to_vec()),
        })
        .unwrap()
    }
}

#[test]
fn an_invitation_pairs_one_key_within_a_day() {
    let mut site = Cluster::with_invitation(None);
    assert!(
        site.learn(paired_report(1, 8))
            .unwrap_err()
            .to_string()
            .contains("is not valid")
    );
    site.learn(paired_report(7, 8)).unwrap();
    assert_eq!(
        site.learn(paired_report(7, 8)).unwrap(),
        [],
        "the same key may have missed the answer"
    );
    assert!(
        site.learn(paired_report(7, 9))
            .unwrap_err()
            .to_string()
            .contains("was used already")
    );

    let mut late = Cluster::with_invitation(None);
    late.world.advance_seconds(INVITATION_LASTS.as_secs() + 1);
    assert!(
        late.learn(paired_report(7, 8))
            .unwrap_err()
            .to_string()
            .contains("has expired")
    );
}

#[test]
fn a_point_that_the_next_one_does_not_build_on_is_held_for_a_week() {
    for (base, kept) in [
        (Some(2), vec![1, 4]),
        (Some(1), vec![1, 2, 4]),
        (None, vec![1, 2, 4]),
    ] {
        let mut site = Cluster::as_site(None);
        site.receive_point(1).unwrap();
        site.receive_point(2).unwrap();
        let base = base.map(|point| site.copy_of_source(point).point);
        site.learn(RemoteReport::BuiltOn {
            source: name(),
            server: SOURCE_SERVER,
            base,
        })
        .unwrap();
        site.receive_point(3).unwrap();
        site.receive_point(4).unwrap();
        assert_eq!(site.kept_point_numbers(), kept);
        site.world.advance_seconds(8 * 86_400);
        site.receive_point(5).unwrap();
        assert_eq!(site.kept_point_numbers(), [5]);
    }
}

#[test]
fn a_source_that_sends_only_whole_points_has_a_bounded_number_held() {
    let mut site = Cluster::as_site(None);
    for point in 1..=20 {
        site.receive_point(point).unwrap();
        site.learn(RemoteReport::BuiltOn {
            source: name(),
            server: SOURCE_SERVER,
            base: None,
        })
        .unwrap();
    }
    assert_eq!(site.kept_point_numbers(), [1, 2, 3, 4, 5, 6, 7, 8, 20]);
}

#[test]
fn a_source_that_floods_the_site_displaces_no_first_point_of_an_hour_or_a_day() {
    let mut site = Cluster::as_site(None);
    site.receive_point(1).unwrap();
    site.world.advance_seconds(3_600);
    for point in 2..=100 {
        site.receive_point(point).unwrap();
    }
    assert_eq!(site.kept_point_numbers(), [1, 2, 100]);
    site.world.advance_seconds(2 * 86_400);
    site.receive_point(101).unwrap();
    assert_eq!(site.kept_point_numbers(), [1, 101]);
    site.world.advance_seconds(6 * 86_400);
    site.receive_point(102).unwrap();
    assert_eq!(site.kept_point_numbers(), [101, 102]);
}

#[test]
fn a_source_cannot_exceed_its_quota_or_name_what_is_not_its_own() {
    let mut site = Cluster::as_site(Some(5 << 19));
    for point in 1..=2 {
        drop(site.receive_point(point).unwrap());
    }
    assert_eq!(site.receive_point(3).unwrap_err().code(), "quota_exceeded");
    assert_eq!(site.kept_point_numbers(), [1, 2]);

    let mut site = Cluster::as_site(None);
    site.replicate();
    let own_point = site.state().inventory().points().next().unwrap().id;
    let copy = site.copy_of_source(1);
    for stolen in [
        FoundRecoveryPoint {
            server: site.pbx,
            ..copy.clone()
        },
        FoundRecoveryPoint {
            point: own_point,
            ..copy.clone()
        },
    ] {
        assert_eq!(
            site.offer_point(&stolen).unwrap_err().code(),
            "already_exists"
        );
    }
    let unoffered = RemoteReport::Received {
        site: name(),
        copy: Box::new(copy),
        answers_sip: true,
        keep: 1,
    };
    assert!(site.learn(unoffered).is_err());
    let wanted = RemoteReport::SnapshotWanted {
        site: name(),
        server: site.pbx,
        point: RecoveryPointId::new([1; 16]),
        is_last: true,
    };
    assert!(site.learn(wanted).is_err() && site.server("pbx").is_on);
}

#[test]
fn a_takeover_needs_a_mapped_network_and_keeps_the_host_part_and_the_mac_address() {
    let mut unmapped = Cluster::as_site(None);
    unmapped.receive_point(1).unwrap();
    let take_over = ComputeCommand::Remote(RemoteCommand::TakeOver {
        server: SOURCE_SERVER,
        point: None,
    });
    unmapped.refuse(
        take_over.clone(),
        "network_missing",
        "palisade site map other voice --to NETWORK",
    );

    let mut site = Cluster::site_after_takeover();
    let nic = site.nic("pbx-other");
    assert_eq!(
        (nic.mac, nic.addresses[0].address.to_string()),
        (mac(7), "10.1.0.77".to_owned())
    );
    site.refuse(take_over, "taken_over", "already");
    assert_eq!(site.receive_point(2).unwrap_err().code(), "taken_over");
}

#[test]
fn a_site_removes_its_server_only_after_the_source_has_named_the_last_snapshot() {
    let mut site = Cluster::site_after_takeover();
    let last = RecoveryPointId::new([2; 16]);
    let status =
        |open: &[ServerId], done: &[(ServerId, RecoveryPointId)]| RemoteReport::Failbacks {
            site: name(),
            open: open.to_vec(),
            done: done.to_vec(),
        };
    site.give_last_snapshot(last);
    assert_eq!(site.learn(status(&[SOURCE_SERVER], &[])).unwrap(), []);
    site.learn(status(
        &[],
        &[(SOURCE_SERVER, RecoveryPointId::new([1; 16]))],
    ))
    .unwrap();
    assert!(
        site.server("pbx-other").is_on,
        "a failback that is given up starts it again"
    );
    site.learn(status(&[], &[(SOURCE_SERVER, last)])).unwrap();
    assert!(
        site.server("pbx-other").is_on,
        "it has run since that snapshot"
    );

    let newer = RecoveryPointId::new([3; 16]);
    site.give_last_snapshot(newer);
    site.learn(status(&[], &[(SOURCE_SERVER, newer)])).unwrap();
    site.work_until(None);
    assert!(
        site.state().inventory().server(SOURCE_SERVER).is_none()
            && site.kept_point_numbers().contains(&3)
    );
}

#[test]
fn a_source_stops_what_the_site_runs_and_keeps_its_own_data_at_the_failback() {
    let mut source = Cluster::as_source();
    let pbx = source.pbx;
    let unsent = source.create(new("unsent"));
    source.grant(ComputeCommand::RemoveSchedule("geo".to_owned()));
    source.report_site_answer(&[unsent]);
    assert!(
        source.server("unsent").is_on,
        "a site stops no server that was not sent to it"
    );

    let mut source = Cluster::as_source();
    let fail_back = ComputeCommand::Remote(RemoteCommand::FailBack(pbx));
    source.refuse(fail_back.clone(), "not_taken_over", "pbx");
    source.report_site_answer(&[pbx]);
    assert!(!source.server("pbx").is_on);
    source.refuse(
        ComputeCommand::Start(pbx),
        "taken_over",
        "palisade site failback other pbx",
    );

    source.grant(fail_back.clone());
    source.work_until(Some(Step::LastFetch));
    source.report_step_result(step_failure(ProblemCode::Invalid));
    assert!(!source.server("pbx").is_on && source.state().sites().taken_over_by(pbx).is_some());

    source.complete(fail_back);
    assert!(source.server("pbx").is_on && source.state().sites().taken_over_by(pbx).is_none());
    assert!(
        source
            .state()
            .copies()
            .snapshot_by_label(pbx, "left-behind-1")
            .is_some()
    );
    source.report_site_answer(&[]);
    assert_eq!(source.state().sites().returned_from("other"), []);
}

#[test]
fn a_source_is_removed_with_its_points_only_on_request() {
    let mut site = Cluster::as_site(None);
    site.receive_point(1).unwrap();
    site.try_remote_command(RemoteCommand::RemoveSite {
        name: name(),
        with_points: false,
    })
    .unwrap();
    assert_eq!(
        (
            site.state().sites().site("other").unwrap().site.pin,
            site.kept_point_numbers()
        ),
        (None, vec![1])
    );
    site.try_remote_command(RemoteCommand::RemoveSite {
        name: name(),
        with_points: true,
    })
    .unwrap();
    assert!(site.state().sites().site("other").is_none() && site.kept_point_numbers().is_empty());
}
