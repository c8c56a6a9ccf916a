//! Keeps a request that only moves the commit index from waking the writer. The writer would not
//! write it before the next batch anyway, so it travels with the next request.

use std::time::Duration;

use log_format::wal::Durability;

use super::IDLE_STEP;
use crate::core::PersistRequest;

/// The newest request with only a commit index, and when the writer must get it.
#[derive(Debug, Default)]
pub struct HeldCommit(Option<(PersistRequest, Duration)>);

impl HeldCommit {
    /// Returns the request if it must be written now, and otherwise holds it back. The request
    /// replaces one that is already held: its number is higher, and it inherits that request's hard
    /// state if it has no newer one.
    pub fn pass_or_hold(
        &mut self,
        mut request: PersistRequest,
        now: Duration,
    ) -> Option<PersistRequest> {
        let due = self.due().unwrap_or(now + IDLE_STEP);
        request.hard_state = request
            .hard_state
            .or(self.0.take().and_then(|(held, _)| held.hard_state));
        let PersistRequest {
            number: _,
            reset,
            entries,
            hard_state: _,
            conf_state,
            durability,
            then,
        } = &request;
        let has_more =
            reset.is_some() || conf_state.is_some() || !entries.is_empty() || !then.is_empty();
        if has_more || *durability == Durability::Sync {
            return Some(request);
        }
        self.0 = Some((request, due));
        None
    }

    /// When [`Self::take_due`] returns the held request.
    pub fn due(&self) -> Option<Duration> {
        self.0.as_ref().map(|(_, due)| *due)
    }

    /// The held request, once it has waited long enough.
    pub fn take_due(&mut self, now: Duration) -> Option<PersistRequest> {
        self.0
            .take_if(|(_, due)| *due <= now)
            .map(|(request, _)| request)
    }
}

#[cfg(test)]
mod tests {
    use log_format::ids::{HostId, LogIndex};
    use log_format::wal::HardState;

    use super::*;

    const NOW: Duration = Duration::from_secs(1);

    #[test]
    fn commits_wait_one_step_from_the_first_and_leave_as_one_request() {
        let mut held = HeldCommit::default();
        assert!(held.pass_or_hold(request(1, Some(5)), NOW).is_none());
        assert!(
            held.pass_or_hold(request(2, Some(6)), NOW + IDLE_STEP / 2)
                .is_none()
        );
        assert!(held.take_due(NOW + IDLE_STEP / 2).is_none());
        assert_eq!(
            held.take_due(NOW + IDLE_STEP).map(summary),
            Some((2, Some(6)))
        );
        assert_eq!(held.due(), None);
    }

    #[test]
    fn a_request_with_a_sync_or_a_message_leaves_at_once_with_the_held_commit() {
        let synced = PersistRequest {
            durability: Durability::Sync,
            ..request(2, None)
        };
        let answered = PersistRequest {
            then: vec![(HostId::new(2), Box::default())],
            ..request(2, Some(7))
        };
        for (next, commit) in [(synced, 5), (answered, 7)] {
            let mut held = HeldCommit::default();
            assert!(held.pass_or_hold(request(1, Some(5)), NOW).is_none());
            assert_eq!(
                held.pass_or_hold(next, NOW).map(summary),
                Some((2, Some(commit)))
            );
            assert_eq!(held.due(), None);
        }
    }

    fn request(number: u64, commit: Option<u64>) -> PersistRequest {
        PersistRequest {
            number,
            reset: None,
            entries: Vec::new(),
            hard_state: commit.map(|commit| HardState {
                commit: LogIndex::new(commit),
                ..HardState::default()
            }),
            conf_state: None,
            durability: Durability::Later,
            then: Vec::new(),
        }
    }

    fn summary(request: PersistRequest) -> (u64, Option<u64>) {
        (
            request.number,
            request.hard_state.map(|state| state.commit.get()),
        )
    }
}
