//! Facts that only a server's host can observe: that the server is back in service, and whether its
//! backup folder is mounted.

use log_format::event::{Event, OutageCause, OutageEnded, RepositoryLocated, ServerOutage};
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::decide::compute::rules::Rules;

/// A host's report that a server is in service. All times are log times.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceReport {
    /// Since when the server has been in service without a break.
    pub since: Timestamp,
    /// When the server was last started.
    pub run_began: Timestamp,
    /// The start and cause of the preceding outage, if the host observed it.
    pub down: Option<(Timestamp, OutageCause)>,
    /// The number of calls that were cut when the server last stopped.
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
        // In a repeated report, the outage begins before the last recorded end, and so is ignored.
        let observed_outage = report
            .down
            .filter(|(from, _)| outages.last_end(id) < *from && *from < until);
        let mut outage = match (outages.open_of(id), observed_outage) {
            (Some(open), _) => open.clone(),
            (None, Some((from, cause))) => {
                let subject = server.subject();
                let host = server.place.host;
                ServerOutage {
                    subject,
                    host,
                    cause,
                    is_observed: true,
                    from,
                    task: None,
                    lost_since: None,
                }
            }
            (None, None) => return None,
        };
        // A takeover may be in progress because this host was unreachable.
        if self
            .compute
            .open_tasks()
            .any(|task| task.server() == Some(id) && task.controls_start_and_stop())
        {
            return None;
        }
        let is_new_run = outage.from < report.run_began;
        // The log knows better than a host when that host fell silent.
        if let Some((from, _)) =
            observed_outage.filter(|(_, cause)| *cause != OutageCause::HostDown)
            && (from < outage.from || !is_new_run)
        {
            outage.from = from;
        }
        outage.is_observed |= is_new_run || observed_outage.is_some();
        let until = until.max(outage.from);
        let calls_cut = if is_new_run { report.calls_cut } else { None };
        let ended = OutageEnded {
            outage,
            until,
            calls_cut,
        };
        let to_customer = self
            .model
            .outage_mail_for_customer(&ended, self.now.log)
            .map(Event::from);
        // The mail about a telephone system waits for the count of its phones.
        let task = ended.outage.task.and_then(|task| self.compute.task(task));
        let task =
            task.filter(|task| task.phones.is_none() && !self.compute.is_telephone_system(server));
        let to_provider = task.and_then(|task| self.mail_after_takeovers(task));
        Some(
            [ended.into()]
                .into_iter()
                .chain(to_customer)
                .chain(to_provider)
                .collect(),
        )
    }

    pub(in crate::decide::compute) fn record_mount(
        &self,
        dataset: String,
        is_remote: bool,
    ) -> Option<Vec<Event>> {
        let host = self.command.origin.host;
        let state = self.compute.repository(&dataset)?;
        let has_changed = state.mounted_at.contains(&host) != is_remote;
        has_changed.then(|| {
            vec![
                RepositoryLocated {
                    dataset,
                    host,
                    is_remote,
                }
                .into(),
            ]
        })
    }
}
