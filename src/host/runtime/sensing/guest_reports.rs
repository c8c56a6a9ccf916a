//! Carries the HEP reports of servers to the sensors that watch network devices. Only those
//! sensors can check a report against the connections on the wire. The host does not parse reports.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::runtime::locks::lock;

/// The most reports that wait for one sensor, in the host and again in the sensor's process.
/// Further ones are dropped.
const MAX_WAITING: usize = 512;
/// The longest time that a report waits if the capture's buffer never becomes empty. Reading a full
/// buffer takes far less time.
const MAX_DELAY: Duration = Duration::from_millis(100);

/// An untrusted HEP datagram from a server.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct GuestReport {
    /// The server's addresses according to the log.
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) datagram: Vec<u8>,
}

/// The host's queues of reports, by the number of their sensor.
#[derive(Default)]
pub(crate) struct GuestReportQueues(Mutex<BTreeMap<usize, SyncSender<GuestReport>>>);

impl GuestReportQueues {
    /// Gives the report to each sensor whose queue is not full.
    pub(crate) fn offer(&self, report: &GuestReport) {
        let queues = lock(&self.0);
        for queue in queues.values() {
            drop(queue.try_send(report.clone()));
        }
    }

    /// Creates a queue for a sensor, which replaces the queue of the sensor's previous process.
    pub(super) fn subscribe(&self, sensor: usize) -> Receiver<GuestReport> {
        let (queue, receiver) = sync_channel(MAX_WAITING);
        lock(&self.0).insert(sensor, queue);
        receiver
    }
}

/// The reports in a sensor's process, each with the monotonic time of its arrival. A report can
/// overtake the frames of its connection, so it waits until the sensor has read those frames.
#[derive(Default)]
pub(super) struct HeldReports(VecDeque<(Duration, GuestReport)>);

impl HeldReports {
    pub(super) fn hold(&mut self, report: GuestReport, now: Duration) {
        if self.0.len() < MAX_WAITING {
            self.0.push_back((now, report));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The oldest report, if the frames that were captured before its arrival have been read.
    pub(super) fn next_due(
        &mut self,
        is_capture_empty: bool,
        now: Duration,
    ) -> Option<GuestReport> {
        let (arrived, _) = self.0.front()?;
        if !is_capture_empty && now < *arrived + MAX_DELAY {
            return None;
        }
        self.0.pop_front().map(|(_, report)| report)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(byte: u8) -> GuestReport {
        GuestReport {
            addresses: Vec::new(),
            datagram: vec![byte],
        }
    }

    #[test]
    fn a_report_waits_for_an_empty_capture_but_not_for_ever() {
        let mut held = HeldReports::default();
        held.hold(report(1), Duration::ZERO);
        held.hold(report(2), MAX_DELAY);
        let mut next = |is_empty, now| held.next_due(is_empty, now).map(|due| due.datagram);
        assert_eq!(next(false, MAX_DELAY / 2), None);
        assert_eq!(
            [next(false, MAX_DELAY), next(false, MAX_DELAY)],
            [Some(vec![1]), None]
        );
        assert_eq!(
            [next(true, MAX_DELAY), next(true, MAX_DELAY)],
            [Some(vec![2]), None]
        );
    }

    #[test]
    fn a_sensor_that_does_not_read_loses_reports_and_delays_no_other_sensor() {
        let queues = GuestReportQueues::default();
        let stuck = queues.subscribe(1);
        let reading = queues.subscribe(2);
        for _ in 0..2 * MAX_WAITING {
            queues.offer(&report(1));
            assert_eq!(reading.try_iter().count(), 1);
        }
        assert_eq!(stuck.try_iter().count(), MAX_WAITING);
    }
}
