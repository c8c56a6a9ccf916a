//! A cluster with the facts that its hosts report, and the polls that turn those into alerts.

use std::time::Duration;

use engine_protocol::{Connection, Gauges, LimitUsage, PoolLiveness};
use log_format::outcomes::{Outcome, Outcomes};
use projections::alerts::{
    AlertChanges, Hosting, OwnFacts, ServerCondition, ServerFacts, Tracker, open_alerts,
    own_findings, recorded_alerts, shared_findings,
};
use projections::cluster::cluster_view::ClusterView;
use projections::cluster::host_status::{FirewallMode, HostStatus};
use projections::servers::PhoneFacts;

use super::*;

pub(super) const SET_UP_PATIENCE: Duration = Duration::from_secs(60);

/// The readiness alerts that a cluster has unless it is set up with care.
const USUAL_GAPS: [AlertKind; 4] = [
    AlertKind::SafetyOff,
    AlertKind::BackupsLacking,
    AlertKind::AlertsReachNobody,
    AlertKind::WouldNotSurvive,
];

pub(super) struct Fixture {
    /// Whether [`USUAL_GAPS`] raise alerts, too.
    pub(super) sees_gaps: bool,
    pub(super) cluster: Cluster,
    pub(super) view: ClusterView,
    /// What the polling host has observed. The first host polls, unless a test changes that.
    pub(super) facts: OwnFacts,
    leaders: Tracker,
    this_host: Tracker,
}

impl Fixture {
    pub(super) fn new() -> Self {
        Self::of(Cluster::new())
    }

    /// Healthy hosts, on the first of which `pbx` serves. Checks that no alert is open.
    #[track_caller]
    pub(super) fn of(mut cluster: Cluster) -> Self {
        cluster.observe("pbx", Condition::Running(Some(cluster.nic("pbx").mac)));
        cluster.report(
            ONE,
            Report::SipAnswered {
                server: cluster.pbx,
                port: 5060,
            },
        );
        let mut view =
            ClusterView::from_log(&cluster.world.views.hosts, cluster.world.views.applied());
        view.is_from_log = false;
        view.this_host = ONE;
        view.leader = Some(ONE);
        for host in &mut view.hosts {
            host.status = Some(healthy(cluster.world.now));
            host.unknown_since = None;
        }
        let pools = Some(vec![PoolLiveness::new(
            "main".to_owned(),
            None,
            Some(Vec::new()),
        )]);
        let facts = OwnFacts {
            pools,
            servers: vec![serving(cluster.pbx)],
            ..OwnFacts::default()
        };
        let leaders = Tracker::new(None, SET_UP_PATIENCE);
        let this_host = Tracker::new(Some(ONE), SET_UP_PATIENCE);
        let mut fixture = Self {
            sees_gaps: false,
            cluster,
            view,
            facts,
            leaders,
            this_host,
        };
        fixture.settle();
        assert_eq!(
            (
                recorded_alerts(&fixture.cluster.world.views),
                fixture.listed_alerts()
            ),
            (vec![], vec![])
        );
        fixture
    }

    /// Makes another host the polling one. It has observed nothing yet.
    pub(super) fn poll_from(&mut self, host: HostId) {
        self.view.this_host = host;
        self.facts = OwnFacts::default();
        self.this_host = Tracker::new(Some(host), SET_UP_PATIENCE);
    }

    pub(super) fn hosting(&self) -> Hosting<'_> {
        Hosting::new(&self.cluster.world.views, self.cluster.world.now)
    }

    /// The status that the second host reports in its pings.
    pub(super) fn second_host_status(&mut self) -> &mut HostStatus {
        self.view.hosts[1].status.as_mut().unwrap()
    }

    /// What the polling host has observed of its server.
    pub(super) fn server(&mut self) -> &mut ServerFacts {
        &mut self.facts.servers[0]
    }

    pub(super) fn outcomes(&mut self) -> &mut Outcomes {
        &mut self.server().phones.outcomes
    }

    /// Lets the leader, if there is one, and the polling host record the alerts that they find.
    pub(super) fn poll(&mut self) {
        let Some(leader) = self.view.leader else {
            return;
        };
        let views = &self.cluster.world.views;
        let now = self.cluster.world.now;
        let mut cluster_findings = shared_findings(views, &self.view, now);
        let host_alerts = own_findings(self.hosting(), &self.view, &self.facts);
        cluster_findings
            .found
            .retain(|alert| self.is_alert_of_interest(alert));
        let changes = [
            (
                leader,
                self.leaders
                    .changes(&cluster_findings, &views.mail.alerts, now),
            ),
            (
                self.view.this_host,
                self.this_host
                    .changes(&host_alerts, &views.mail.alerts, now),
            ),
        ];
        for (host, AlertChanges { raised, ended }) in changes {
            self.submit(
                host,
                AlertsRaised {
                    alerts: raised,
                    is_silenced: false,
                },
            );
            self.submit(
                host,
                AlertsEnded {
                    alerts: ended,
                    is_silenced: false,
                },
            );
        }
    }

    pub(super) fn poll_after(&mut self, seconds: u64) {
        self.cluster.world.advance_seconds(seconds);
        self.poll();
    }

    /// Polls now, and again after the longest delay of any alert.
    pub(super) fn settle(&mut self) {
        self.poll();
        self.poll_after(SET_UP_PATIENCE.as_secs());
    }

    /// Submits what a host reports about alerts or messages.
    pub(super) fn submit(&mut self, host: HostId, event: impl Into<MailEvent>) {
        let command = self
            .cluster
            .world
            .command(host.get(), 0, CommandBody::mail(event));
        self.cluster
            .world
            .carry_out(Command {
                id: HOUSEKEEPING,
                by: Caller::SYSTEM,
                ..command
            })
            .unwrap();
    }

    /// The alert of a kind that is open in the log.
    pub(super) fn recorded(&self, kind: AlertKind) -> Option<Alert> {
        recorded_alerts(&self.cluster.world.views)
            .into_iter()
            .find(|alert| alert.kind == kind.name())
    }

    /// The alert of this kind that users see as open.
    pub(super) fn listed(&self, kind: AlertKind) -> Option<Alert> {
        self.listed_alerts()
            .into_iter()
            .find(|alert| alert.kind == kind.name())
    }

    fn listed_alerts(&self) -> Vec<Alert> {
        let open_alerts = open_alerts(
            &self.cluster.world.views,
            &self.view,
            &self.facts.background_tasks,
            self.cluster.world.now,
        );
        open_alerts
            .into_iter()
            .filter(|alert| self.is_alert_of_interest(alert))
            .collect()
    }

    fn is_alert_of_interest(&self, alert: &Alert) -> bool {
        self.sees_gaps || USUAL_GAPS.iter().all(|kind| kind.name() != alert.kind)
    }
}

fn healthy(now: Timestamp) -> HostStatus {
    let mut status = HostStatus::default();
    status.firewall.mode = FirewallMode::Enforcing;
    status.sensor.source = "eth0".to_owned();
    status.geo.database = Some((FileDigest::new([1; 32]), now));
    status
}

/// A usage of `percent` of a limit of 1 GiB, or of as many processes.
pub(super) const fn filled(percent: u64) -> Option<LimitUsage> {
    Some(LimitUsage {
        used: (percent << 30).div_ceil(100),
        limit: 1 << 30,
    })
}

/// The facts about a fully healthy server.
pub(super) fn serving(id: ServerId) -> ServerFacts {
    let outcomes = Outcomes {
        responses: Outcome::Works,
        registrations: Outcome::Works,
        calls: Outcome::Works,
        carriers: Outcome::Works,
        trunks: Outcome::Works,
        offices: Outcome::Works,
    };
    ServerFacts {
        id,
        condition: Some(ServerCondition::Running),
        has_passed_check: true,
        gauges: Gauges {
            snapshot: None,
            is_in_emergency: Some(false),
            lacks_port_rules: Some(false),
            connection: Some(Connection::Connected),
            disk: filled(10),
            processes: filled(10),
        },
        phones: PhoneFacts {
            outcomes,
            packets_pass: Outcome::Works,
            phones_back: Outcome::Works,
        },
        ..ServerFacts::default()
    }
}
