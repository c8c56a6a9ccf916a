//! Detections that are delayed to see what the source does next. Phones that start together get
//! time for their first success, and monitoring gets time for its second round of probes.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{AttackKind, Rule};
use log_format::time::Timestamp;

use super::detection::{Detection, SourceFlow};
use super::{Engine, PacketContext};
use crate::detect::budgets::LENIENCE_FACTOR;
use crate::detect::probes::{MONITORING_RETURN_SECONDS, Monitoring};
use crate::detect::protected::Neighbours;
use crate::observation::Finding;
use crate::table::Fill;
use crate::transaction::Path;

/// The maximum number of waiting detections of each kind. Further ones take effect at once.
const MAX_WAITING: usize = 256;
/// How long a success is awaited after the last failure. A gateway that starts its lines more
/// slowly stays within the budget of a minute.
const SUCCESS_WAIT: Duration = Duration::from_secs(10);
/// How long further failures prolong a wait.
const LONGEST_START: Duration = Duration::from_secs(60);

/// The waiting detections, each kind soonest first.
#[derive(Default)]
pub(super) struct Waiting {
    for_success: VecDeque<PendingDetection>,
    for_return: VecDeque<PendingDetection>,
}

struct PendingDetection {
    due: Timestamp,
    flow: (Path, u16),
    detection: Detection,
    seen: PacketContext,
    /// The source's working phones when the wait began.
    neighbours: Neighbours,
}

impl PendingDetection {
    /// Whether this wait is for the path and the rule. All password rules share one wait.
    fn is_about(&self, path: Path, rule: Rule) -> bool {
        self.flow.0 == path
            && (self.detection.rule == Rule::Enumeration) == (rule == Rule::Enumeration)
    }
}

impl Waiting {
    #[inline]
    pub(super) fn has_due(&self, now: Timestamp) -> bool {
        [&self.for_success, &self.for_return]
            .into_iter()
            .any(|queue| queue.front().is_some_and(|first| first.due <= now))
    }

    /// Drops the detections of an unblocked source.
    pub(super) fn forget(&mut self, source: IpAddr) {
        self.for_success
            .retain(|pending| pending.flow.0.source != source);
        self.for_return
            .retain(|pending| pending.flow.0.source != source);
    }

    pub(super) fn fill(&self) -> Fill {
        Fill {
            held: self.for_success.len() + self.for_return.len(),
            capacity: 2 * MAX_WAITING,
        }
    }
}

impl Engine {
    /// Applies the detection unless, soon after the source's last failure, another account works
    /// from its address or its port.
    pub(super) fn defer_until_success(
        &mut self,
        flow: SourceFlow,
        detection: Detection,
        seen: PacketContext,
        findings: &mut Vec<Finding>,
    ) {
        let neighbours = self.neighbours(flow, seen);
        let mut pending = PendingDetection {
            due: seen.now.after(SUCCESS_WAIT),
            flow,
            detection,
            seen,
            neighbours,
        };
        let waiting = &mut self.waiting.for_success;
        let position = waiting
            .iter()
            .position(|earlier| earlier.is_about(flow.0, pending.detection.rule));
        let earlier = position.and_then(|position| waiting.get(position));
        if earlier.is_some_and(|earlier| seen.now.since(earlier.seen.now) >= LONGEST_START) {
            return;
        }
        if let Some(earlier) = position.and_then(|position| waiting.remove(position)) {
            pending.seen = earlier.seen;
            pending.neighbours.accounts = earlier.neighbours.accounts;
            if earlier.flow == flow {
                pending.neighbours.port = earlier.neighbours.port;
            }
        }
        if waiting.len() < MAX_WAITING {
            waiting.push_back(pending);
        } else {
            self.apply_without_waiting(flow, pending.detection, seen, findings);
        }
    }

    /// Whether a detection of enumeration may be about the first lines of a gateway, which a system
    /// refuses without asking for a password because they were removed.
    pub(super) fn may_be_removed_accounts(
        &mut self,
        path: Path,
        detection: &Detection,
        seen: PacketContext,
    ) -> bool {
        detection.attack == AttackKind::Register
            && detection.count
                < self
                    .prepared
                    .policy
                    .limits
                    .users
                    .count
                    .saturating_mul(LENIENCE_FACTOR)
            && !self.has_relationship(path, seen)
            && self
                .sources
                .get(path.source)
                .is_some_and(|source| source.has_room_after_refusals(detection.count))
    }

    /// Ends the wait of a source that has continued its offences. Returns `seen` with the frame
    /// that reached the limit.
    pub(super) fn stop_waiting(
        &mut self,
        path: Path,
        rule: Rule,
        seen: PacketContext,
    ) -> PacketContext {
        let waiting = &mut self.waiting.for_success;
        let pending = waiting
            .iter()
            .position(|pending| pending.is_about(path, rule))
            .and_then(|index| waiting.remove(index));
        pending.map_or(seen, |pending| PacketContext {
            packet: pending.seen.packet,
            ..seen
        })
    }

    /// Whether a source that was detected as a sweep is monitoring, or may yet show that it is. In
    /// that case the detection is queued to be judged later.
    pub(super) fn excuse_as_monitoring(
        &mut self,
        flow: SourceFlow,
        detection: &Detection,
        seen: PacketContext,
    ) -> bool {
        let Some(source) = self.sources.get(flow.0.source) else {
            return false;
        };
        if !self.prepared.policy.limits.spares_monitoring {
            return false;
        }
        match source.monitoring() {
            Monitoring::Yes => true,
            Monitoring::Perhaps if source.is_verdict_deferred => true,
            Monitoring::Perhaps if self.waiting.for_return.len() < MAX_WAITING => {
                source.is_verdict_deferred = true;
                let due = seen
                    .now
                    .after(Duration::from_secs(MONITORING_RETURN_SECONDS.into()));
                self.waiting.for_return.push_back(PendingDetection {
                    due,
                    flow,
                    detection: detection.clone(),
                    seen,
                    neighbours: Neighbours::default(),
                });
                true
            }
            Monitoring::Perhaps | Monitoring::No => false,
        }
    }

    /// Judges the detections that have waited until `due`.
    #[cold]
    pub(super) fn judge_deferred_detections(
        &mut self,
        due: Timestamp,
        now: Timestamp,
        findings: &mut Vec<Finding>,
    ) {
        while let Some(pending) = self
            .waiting
            .for_success
            .pop_front_if(|pending| pending.due <= due)
        {
            let PendingDetection {
                flow,
                detection,
                seen,
                neighbours: before,
                due: _,
            } = pending;
            let seen = PacketContext {
                now,
                at: seen.at.after(now.since(seen.now)),
                ..seen
            };
            // The count of a large office's accounts no longer grows, but a new gateway's port
            // fills.
            let after = self.neighbours(flow, seen);
            if after.accounts <= before.accounts && after.port <= before.port {
                self.apply_without_waiting(flow, detection, seen, findings);
            }
        }
        while let Some(pending) = self
            .waiting
            .for_return
            .pop_front_if(|pending| pending.due <= due)
        {
            let PendingDetection {
                flow,
                detection,
                seen,
                ..
            } = pending;
            let source = self.sources.get(flow.0.source);
            let is_scan = source.is_some_and(|source| {
                source.is_verdict_deferred = false;
                source.monitoring() == Monitoring::Perhaps
            });
            if is_scan {
                self.apply_detection(
                    flow,
                    detection,
                    PacketContext {
                        now,
                        at: seen.at.after(now.since(seen.now)),
                        ..seen
                    },
                    findings,
                );
            }
        }
    }
}
