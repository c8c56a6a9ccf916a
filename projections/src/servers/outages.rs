//! The rule that ends an outage. Only a server's host can observe that it is back in service.

use log_format::event::{Event, OutageCause, OutageEnded, ServerOutage};
use log_format::ids::ServerId;

use super::Rules;
use crate::inventory::ServiceReport;

impl Rules<'_> {
    pub(crate) fn record_service(self, id: ServerId, report: ServiceReport) -> Option<Vec<Event>> {
        let server = self.server_of_reporter(id).filter(|server| server.is_on)?;
        let outages = self.servers().outages();
        let until = report.since.min(self.base.now.log);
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
            .inventory()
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
            .base
            .recipients
            .outage_mail_for_customer(&ended, self.base.now.log)
            .map(Event::from);
        // The mail about a telephone system waits for the count of its phones.
        let task = ended
            .outage
            .task
            .and_then(|task| self.inventory().task(task));
        let task = task
            .filter(|task| task.phones.is_none() && !self.servers().is_telephone_system(server));
        let to_provider = task.and_then(|task| self.mail_after_takeovers(task));
        Some(
            [ended.into()]
                .into_iter()
                .chain(to_customer)
                .chain(to_provider)
                .collect(),
        )
    }
}
