//! The leader's background task `alert_list`, which records as alerts the problems that every host
//! can see.

use std::sync::Arc;
use std::time::Duration;

use api::ports::RunsOn;
use log_format::event::{AlertsEnded, AlertsRaised};
use projections::access::{Caller, HOUSEKEEPING};
use projections::alerts::{AlertChanges, Tracker, is_orphan, shared_findings};
use projections::common::count_fitting_in_event;
use projections::model::CommandBody;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct AlertListTask {
    host: Arc<HostHandle>,
    delay: Duration,
    /// The alert tracker, and the Raft term in which it was created. Each term gets a new tracker,
    /// since this host observed nothing while it was not the leader.
    tracker: (log_format::ids::Term, Tracker),
}

impl AlertListTask {
    pub(crate) fn new(host: Arc<HostHandle>, delay: Duration) -> Self {
        Self {
            host,
            delay,
            tracker: (Default::default(), Tracker::new(None, delay)),
        }
    }
}

impl BackgroundTask for AlertListTask {
    const NAME: &'static str = "alert_list";
    const RUNS_ON: RunsOn = RunsOn::LeaderOnly;

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let cluster = self.host.cluster();
        let now = self.host.clocks.now().wall;
        if self.tracker.0 != cluster.term {
            self.tracker = (cluster.term, Tracker::new(None, self.delay));
        }
        let changes = {
            let views = self.host.views();
            let mut changes = self.tracker.1.changes(
                &shared_findings(&views, &cluster, now),
                &views.mail.alerts,
                now,
            );
            let open = views.mail.alerts.open().map(|open| &open.alert);
            changes
                .ended
                .extend(open.filter(|alert| is_orphan(&views, alert)).cloned());
            changes
                .ended
                .truncate(count_fitting_in_event(&changes.ended));
            changes
        };
        submit_alert_changes(&self.host, changes).await;
        BackgroundTaskOutcome::ok(Next::After(POLL_INTERVAL))
    }
}

/// Asks the leader to raise and end alerts. Changes that do not reach the log are repeated by the
/// next poll.
pub(super) async fn submit_alert_changes(
    host: &HostHandle,
    AlertChanges { raised, ended }: AlertChanges,
) {
    let ended = (!ended.is_empty()).then(|| {
        CommandBody::mail(AlertsEnded {
            alerts: ended,
            is_silenced: false,
        })
    });
    let raised = (!raised.is_empty()).then(|| {
        CommandBody::mail(AlertsRaised {
            alerts: raised,
            is_silenced: false,
        })
    });
    for body in [raised, ended].into_iter().flatten() {
        drop(host.submit(HOUSEKEEPING, Caller::SYSTEM, body).await);
    }
}
