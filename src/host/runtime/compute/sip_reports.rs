//! Receives the SIP messages that this host's servers report, and gives them to the
//! sensors.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::session::{Frame, SessionRequest, SipReport};
use engines::session::read_frame;
use tokio::io::BufReader;
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::host::{ENGINE_QUERY_TIMEOUT, EngineHost};
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};
use crate::runtime::sensing::guest_reports::GuestReport;
use crate::runtime::sensing::sensor::SensorState;

/// The pause before a session that was refused or cut is opened again.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Keeps a session for reports open with the engine service, once this host has a server.
pub(crate) struct SipReportTask {
    engines: Arc<EngineHost>,
    sensors: Arc<SensorState>,
    /// The session that the last run of this task has opened. Opening has a run of its own, so that
    /// its success clears an earlier problem from the task's status.
    opened: Option<UnixStream>,
}

impl SipReportTask {
    pub(crate) fn new(engines: &Arc<EngineHost>, sensors: &Arc<SensorState>) -> Self {
        Self {
            engines: Arc::clone(engines),
            sensors: Arc::clone(sensors),
            opened: None,
        }
    }

    fn has_servers(&self) -> bool {
        let views = self.engines.host.views();
        views
            .compute
            .inventory()
            .servers()
            .any(|server| server.place.host == self.engines.local_host_id())
    }

    /// Passes reports on until the session ends. The error is the reason that the service gave.
    async fn forward_reports(&self, session: UnixStream) -> Result<(), String> {
        let mut session = BufReader::new(session);
        loop {
            match read_frame(&mut session).await {
                Ok(Frame::Data(body)) => self.forward_to_sensors(&body),
                Ok(Frame::Failed(problem)) => return Err(problem.detail),
                // A restart of the engine service cuts the session.
                Ok(Frame::Errors(_) | Frame::End | Frame::Resize(_) | Frame::Exit(_)) | Err(_) => {
                    return Ok(());
                }
            }
        }
    }

    fn forward_to_sensors(&self, body: &[u8]) {
        let Some(SipReport {
            server: server_id,
            datagram,
        }) = SipReport::parse(body)
        else {
            return;
        };
        let addresses: Vec<IpAddr> = {
            let views = self.engines.host.views();
            let Some(server) = views.compute.inventory().server(server_id) else {
                return;
            };
            server
                .profile
                .addresses()
                .map(|address| address.address)
                .collect()
        };
        if datagram.is_empty() {
            self.sensors
                .coverage_hints()
                .record_reporting_server(&addresses, self.engines.host.clocks.now().wall);
        } else {
            self.sensors.guest_reports.offer(&GuestReport {
                addresses,
                datagram: datagram.to_vec(),
            });
        }
    }
}

impl BackgroundTask for SipReportTask {
    const NAME: &'static str = "sip_reports";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let next = Next::After(RETRY_INTERVAL);
        if let Some(session) = self.opened.take() {
            let ended = self.forward_reports(session).await;
            return ended.map_or_else(
                |problem| BackgroundTaskOutcome::failed(next, problem),
                |()| BackgroundTaskOutcome::ok(next),
            );
        }
        if !self.has_servers() {
            return BackgroundTaskOutcome::ok(next);
        }
        let opening = self.engines.client.open_session(SessionRequest::SipReports);
        let answer = timeout(ENGINE_QUERY_TIMEOUT, opening).await;
        match answer {
            Ok(Ok(session)) => {
                self.opened = Some(session);
                BackgroundTaskOutcome::ok(Next::After(Duration::ZERO))
            }
            Ok(Err(problem)) => BackgroundTaskOutcome::failed(next, problem.detail),
            Err(_) => BackgroundTaskOutcome::failed(
                next,
                "the engine service does not answer in time".to_owned(),
            ),
        }
    }
}
