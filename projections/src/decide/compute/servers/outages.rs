//! What only a server's host sees: that the server serves again, and where its backups go.

use log_format::event::{Event, OutageCause, OutageEnded, RepositoryLocated, ServerOutage};
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::decide::compute::rules::Rules;

/// A server serves, as its host sees it. The times are those of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceReport {
    /// Since when it has served without a break.
    pub since: Timestamp,
    /// When its present run began.
    pub run_began: Timestamp,
    /// The beginning and the cause of the outage before, if the host has seen that itself.
    pub down: Option<(Timestamp, OutageCause)>,
    /// The calls that the end of its last run has cut.
    pub calls_cut: Option<u32>,
}

impl Rules<'_> {
    pub(in crate::decide::compute) fn record_service(
        &self,
        id: ServerId,
        report: ServiceReport,
    ) -> Option<Vec<Event>> {
        let server = self.server_of_reporter(id).filter(|server| server.is_on)?;
        let outages = self.compute.outages();
        let until = report.since.min(self.now.log);
        // A repeated report begins before the end that it has already recorded, and so is ignored.
        let seen = report.down.filter(|(from, _)| outages.last_end(id) < *from && *from < until);
        let mut outage = match (outages.open_of(id), seen) {
            (Some(open), _) => open.clone(),
            (None, Some((from, cause))) => {
                let subject = server.subject();
                let host = server.place.host;
                ServerOutage { subject, host, cause, is_observed: true, from, task: None, lost_since: None }
            }
            (None, None) => return None,
        };
        // A takeover of a host that was not heard may be on its way.
        if self.compute.open_tasks().any(|task| task.server() == Some(id) && task.controls_start_and_stop()) {
            return None;
        }
        let is_new_run = outage.from < report.run_began;
        // The log knows better than a host when that host fell silent.
        if let Some((from, _)) = seen.filter(|(_, cause)| *cause != OutageCause::HostDown)
            && (from < outage.from || !is_new_run)
        {
            outage.from = from;
        }
        outage.is_observed |= is_new_run || seen.is_some();
        let until = until.max(outage.from);
        let calls_cut = if is_new_run { report.calls_cut } else { None };
        let ended = OutageEnded { outage, until, calls_cut };
        let to_customer = self.model.outage_mail_for_customer(&ended, self.now.log).map(Event::from);
        // The mail about a telephone system waits for the count of its phones.
        let task = ended.outage.task.and_then(|task| self.compute.task(task));
        let task = task.filter(|task| task.phones.is_none() && !self.compute.is_telephone_system(server));
        let to_provider = task.and_then(|task| self.mail_after_takeovers(task));
        Some([ended.into()].into_iter().chain(to_customer).chain(to_provider).collect())
    }

    pub(in crate::decide::compute) fn record_mount(
        &self,
        dataset: String,
        is_remote: bool,
    ) -> Option<Vec<Event>> {
        let host = self.command.origin.host;
        let state = self.compute.repository(&dataset)?;
        let is_news = state.mounted_at.contains(&host) != is_remote;
        is_news.then(|| vec![RepositoryLocated { dataset, host, is_remote }.into()])
    }
}
