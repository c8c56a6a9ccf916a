//! Sign-ins that wait for the cluster's log. Signing in must work without a leader, so they are
//! noted here first; [`crate::SignInReporter`] submits them.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use log_format::event::{SignInsFailed, SignedIn};
use log_format::ids::HostId;
use log_format::time::Timestamp;
use projections::access::{Caller, MAX_SESSIONS};
use projections::model::CommandBody;
use tokio::time::Instant;

/// The maximum number of queued reports. A further one replaces the oldest, which the host's own
/// log still has.
const MAX_QUEUED_REPORTS: usize = 4 * MAX_SESSIONS;
/// The number of failures that are reported without delay, so that a user's typing errors appear
/// one by one.
const PROMPT_FAILURES: u32 = 10;
/// Beyond [`PROMPT_FAILURES`], failures are summed up for this long, so that a guesser adds at most
/// 288 entries a day.
const FAILURE_REPORT_INTERVAL: Duration = Duration::from_secs(300);

/// A command for the log.
#[derive(Debug, Clone)]
pub(crate) struct Report {
    /// Counts from 1. A repeated submission has the same number.
    pub(crate) number: u64,
    pub(crate) by: Caller,
    pub(crate) body: CommandBody,
}

/// The reports not yet in the log, and the counts of sign-ins since the host's start.
#[derive(Debug, Default)]
pub(crate) struct SignInQueue {
    waiting: VecDeque<Report>,
    last_number: u64,
    failures: Option<SignInsFailed>,
    /// When the allowance of [`PROMPT_FAILURES`] is full again.
    refilled_at: Option<Instant>,
    pub(crate) accepted: u64,
    pub(crate) refused: u64,
}

impl SignInQueue {
    pub(crate) fn push(&mut self, by: Caller, body: CommandBody) {
        if self.waiting.len() >= MAX_QUEUED_REPORTS {
            self.waiting.pop_front();
        }
        self.last_number += 1;
        self.waiting.push_back(Report {
            number: self.last_number,
            by,
            body,
        });
    }

    pub(crate) fn record_success(&mut self, sign_in: SignedIn) {
        self.accepted += 1;
        self.push(Caller::SYSTEM, CommandBody::RecordSignIn(sign_in));
    }

    pub(crate) fn record_failure(&mut self, host: HostId, address: IpAddr, since: Timestamp) {
        self.refused += 1;
        let failed = self.failures.get_or_insert(SignInsFailed {
            host,
            since,
            count: 0,
            addresses: Vec::new(),
        });
        failed.count += 1;
        if failed.addresses.len() < SignInsFailed::MAX_ADDRESSES
            && !failed.addresses.contains(&address)
        {
            failed.addresses.push(address);
        }
    }

    /// The next report. Failures come only when no other waits, so they displace none.
    pub(crate) fn peek_report(&mut self, now: Instant) -> Option<Report> {
        let refilled_at = self.refilled_at.map_or(now, |at| at.max(now)) + FAILURE_REPORT_INTERVAL;
        let is_due = self.waiting.is_empty()
            && refilled_at <= now + FAILURE_REPORT_INTERVAL * PROMPT_FAILURES;
        if let Some(failed) = self.failures.take_if(|_| is_due) {
            self.refilled_at = Some(refilled_at);
            self.push(Caller::SYSTEM, CommandBody::RecordFailedSignIns(failed));
        }
        self.waiting.front().cloned()
    }

    /// Removes a report on which the cluster has decided.
    pub(crate) fn remove_report(&mut self, number: u64) {
        self.waiting.retain(|report| report.number != number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_of_guessing_makes_a_bounded_number_of_entries_that_count_every_guess() {
        let mut sign_ins = SignInQueue::default();
        let start = Instant::now();
        let mut reported = Vec::new();
        for second in 0..=86_400_u32 {
            sign_ins.record_failure(HostId::new(1), second.to_be_bytes().into(), Timestamp::ZERO);
            if let Some(Report {
                number,
                body: CommandBody::RecordFailedSignIns(failed),
                ..
            }) = sign_ins.peek_report(start + Duration::from_secs(second.into()))
            {
                sign_ins.remove_report(number);
                reported.push(failed);
            }
        }
        assert_eq!(reported.len(), 10 + 288);
        assert_eq!(
            reported.iter().map(|failed| failed.count).sum::<u64>(),
            86_401
        );
        assert_eq!(
            reported.iter().map(|failed| failed.addresses.len()).max(),
            Some(16)
        );
    }
}
