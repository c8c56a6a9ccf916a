//! Bounds the open sessions, so that the host's requests still get connections and descriptors.

use std::collections::BTreeMap;
use std::sync::Mutex;

use engine_protocol::session::SessionRequest;
use log_format::event::Problem;
use log_format::ids::ServerId;

use crate::problem::failed;
use crate::records::held;

/// The maximum number of sessions in one server.
const MAX_SESSIONS_PER_SERVER: usize = 16;
/// The maximum number of sessions in all servers. Each needs up to eight of the service's
/// descriptors.
const MAX_SESSIONS_IN_ALL_SERVERS: usize = 64;
/// The maximum number of sessions for SIP reports. A host needs one.
const MAX_SIP_REPORT_SESSIONS: usize = 4;
/// The maximum number of images that are sent or received at once.
const MAX_IMAGE_COPIES: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Purpose {
    Server(ServerId),
    ImageCopy,
    SipReports,
}

/// The number of open sessions for each purpose that has any.
#[derive(Default)]
pub(super) struct OpenSessions(Mutex<BTreeMap<Purpose, usize>>);

/// Counts as one open session until it is dropped.
pub(super) struct Slot<'a> {
    sessions: &'a OpenSessions,
    purpose: Purpose,
}

impl OpenSessions {
    pub(super) fn admit(&self, request: &SessionRequest) -> Result<Slot<'_>, Problem> {
        let (purpose, limit, description) = match request.server() {
            Some(server) => (
                Purpose::Server(server),
                MAX_SESSIONS_PER_SERVER,
                "commands, shells, logs and copies in this server",
            ),
            None if *request == SessionRequest::SipReports => (
                Purpose::SipReports,
                MAX_SIP_REPORT_SESSIONS,
                "readers of SIP reports",
            ),
            None => (
                Purpose::ImageCopy,
                MAX_IMAGE_COPIES,
                "copies of images on this host",
            ),
        };
        let too_many = |limit, description| {
            failed(format!(
                "there are {limit} open {description} already; end one and try again"
            ))
        };
        let mut counts = held(&self.0);
        if counts.get(&purpose).is_some_and(|count| *count >= limit) {
            return Err(too_many(limit, description));
        }
        let in_servers = counts
            .iter()
            .filter(|(purpose, _)| matches!(purpose, Purpose::Server(_)));
        if request.server().is_some()
            && in_servers.map(|(_, count)| count).sum::<usize>() >= MAX_SESSIONS_IN_ALL_SERVERS
        {
            return Err(too_many(
                MAX_SESSIONS_IN_ALL_SERVERS,
                "commands, shells, logs and copies on this host",
            ));
        }
        *counts.entry(purpose).or_default() += 1;
        Ok(Slot {
            sessions: self,
            purpose,
        })
    }

    /// The number of sessions for SIP reports. They are always open, so they do not count as
    /// activity.
    pub(super) fn sip_report_count(&self) -> usize {
        held(&self.0)
            .get(&Purpose::SipReports)
            .copied()
            .unwrap_or(0)
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let mut counts = held(&self.sessions.0);
        if let Some(count @ 2..) = counts.remove(&self.purpose) {
            counts.insert(self.purpose, count - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_are_bounded_for_each_server_and_for_the_host() {
        let sessions = OpenSessions::default();
        let admit = |number| {
            sessions.admit(&SessionRequest::Output {
                server: ServerId::new([number; 16]),
                follows: true,
            })
        };
        let mut slots: Vec<_> = (0..100).filter_map(|_| admit(0).ok()).collect();
        assert_eq!(slots.len(), MAX_SESSIONS_PER_SERVER);
        slots.extend((1..100).filter_map(|number| admit(number).ok()));
        assert_eq!(slots.len(), MAX_SESSIONS_IN_ALL_SERVERS);
        let reports = sessions.admit(&SessionRequest::SipReports);
        assert_eq!(sessions.sip_report_count(), 1);
        drop((slots, reports));
        assert!(held(&sessions.0).is_empty());
    }
}
