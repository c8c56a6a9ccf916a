//! Background task that gives a cluster the time zone of its leader, so that its backups run at
//! night. If the notification settings were ever set, the cluster keeps their time zone.

use std::sync::Arc;
use std::time::Duration;

use log_format::event::{Feature, Notifications, NotificationsSet};
use projections::access::{Caller, HOUSEKEEPING};
use projections::common::Calendar;
use projections::model::CommandBody;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// The interval between runs once nothing is left to do.
const IDLE_INTERVAL: Duration = Duration::from_secs(86_400);

pub(crate) struct DefaultTimeZone {
    pub(crate) host: Arc<HostHandle>,
}

impl DefaultTimeZone {
    fn may_write(&self) -> bool {
        self.host.is_leader() && Feature::ChosenSettings.is_enabled_at(self.host.views().level())
    }

    /// Builds the command that sets the time zone; `None` if the cluster cannot accept one.
    fn command(&self, zone: &str) -> Option<(Caller, CommandBody)> {
        let views = self.host.views();
        let before = views.mail.notifications.clone();
        let after = Notifications {
            time_zone: zone.to_owned(),
            ..before.clone()
        };
        // With `read_at`, the leader refuses the command if a user has changed the notifications
        // meanwhile.
        let caller = Caller {
            read_at: Some(views.applied()),
            ..Caller::SYSTEM
        };
        views.compute.copies().can_set_time_zone_safely().then(|| {
            (
                caller,
                CommandBody::mail(NotificationsSet { after, before }),
            )
        })
    }
}

impl BackgroundTask for DefaultTimeZone {
    const NAME: &'static str = "time_zone";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let calendar = engines::host_time_zone()
            .as_deref()
            .and_then(Calendar::named);
        let zone = calendar.unwrap_or(Calendar::UTC).name();
        let command = if zone.ends_with(Calendar::UTC.name()) {
            None
        } else {
            self.command(zone)
        };
        let Some((caller, body)) = command else {
            return BackgroundTaskOutcome::ok(Next::After(IDLE_INTERVAL));
        };
        if self.may_write() {
            // The next run checks whether the command took effect.
            drop(self.host.submit(HOUSEKEEPING, caller, body).await);
        }
        BackgroundTaskOutcome::ok(Next::OnLogOrAfter(POLL_INTERVAL))
    }
}
