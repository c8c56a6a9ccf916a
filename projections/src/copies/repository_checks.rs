//! Schedules the integrity checks of a repository's data, and records their results.

use engine_protocol::{DAMAGE_PREFIX, RepositoryMaintenance};
use log_format::event::{
    DataShare, Dataset, Integrity, Privilege, Problem, RepositoryCheckBegun, RepositoryExamined,
    TaskKind,
};
use log_format::time::Timestamp;

use super::state::{RepositoryChecks, RepositoryState};
use super::{Copies, Fold, Rules};
use crate::common::{RefusalText, Refused};
use crate::inventory::{DAY, Decided};

/// The daily check reads one of this many shares of the data. That is about half of a thirtieth of
/// the repository; the other half is a margin for the index, the folders, and shares that are
/// larger than the mean.
const DAILY_SHARES: u8 = 64;

/// Whether a task has failed because a file in its repository is lost or altered.
pub(super) fn is_repository_damage(problem: &Problem) -> bool {
    problem.detail.starts_with(DAMAGE_PREFIX)
}

impl RepositoryChecks {
    pub(crate) const fn begin(&mut self, share: DataShare, at: Timestamp) {
        self.reading = Some(share);
        self.times.tried_at = Some(at);
    }

    /// Requests an immediate check of all data, since a backup or a restore has found unknown
    /// damage.
    pub(super) fn request_full_check(&mut self, problem: &Problem) {
        if self.damage().is_none() {
            self.suspect = Some(DataShare::WHOLE);
            self.times.tried_at = None;
            self.integrity = Some(Integrity::Damaged(problem.clone()));
        }
    }

    /// Whether a check is pending that cannot wait for the night.
    pub(super) const fn is_urgent(&self) -> bool {
        self.suspect.is_some() && self.times.tried_at.is_none()
    }

    /// Postpones a check in favour of a restore. It starts again afterwards, unless it was the
    /// daily check.
    pub(super) fn postpone(&mut self) {
        if self.suspect.is_some() || self.reading == Some(DataShare::WHOLE) {
            self.suspect = self.reading.or(self.suspect);
            self.times.tried_at = None;
        }
    }

    fn record_result(&mut self, integrity: &Integrity, at: Timestamp) {
        match (self.reading, integrity) {
            // A check that reads no data cannot show that a suspect share is intact.
            (None, _) if self.suspect.is_some() => return,
            (None, _) => {}
            (Some(share), Integrity::Damaged(_)) => self.suspect = Some(share),
            (Some(share), Integrity::Whole | Integrity::LacksData(_)) => {
                self.suspect = None;
                self.last_share = if share.of == DAILY_SHARES {
                    share.number
                } else {
                    self.last_share
                };
                self.times.passed_at = Some(at);
            }
        }
        self.integrity = Some(integrity.clone());
    }
}

impl Copies<'_> {
    /// The maintenance that the running tidying task performs on a repository.
    pub fn maintenance_of(self, state: &RepositoryState) -> RepositoryMaintenance {
        let share = state.checks.reading;
        // A new cluster needs the list of backups at once.
        let needs_check = state.tidied_at.is_some()
            && (self.restore_test_cycle().is_some() || state.checks.damage().is_some());
        RepositoryMaintenance {
            keeps_all: state.keeps_all(),
            is_checked: needs_check || share.is_some(),
            share,
        }
    }

    /// The share of a repository's data that is due to be read now.
    pub(super) fn share_due_for_check(
        self,
        state: &RepositoryState,
        now: Timestamp,
    ) -> Option<DataShare> {
        let RepositoryChecks {
            times,
            suspect,
            last_share,
            ..
        } = state.checks;
        match (suspect, times.tried_at) {
            (Some(share), None) => Some(share),
            // All data is read again only at a user's request, after the repair that the alert
            // recommends.
            (Some(DataShare::WHOLE), Some(_)) => None,
            _ => (state.tidied_at.is_some()
                && self.restore_test_cycle().is_some()
                // Half a day, because the last check ended later in the night than this one begins.
                && times.next_attempt(DAY / 2) <= now)
                .then(|| {
                    suspect.unwrap_or(DataShare {
                        number: last_share % DAILY_SHARES + 1,
                        of: DAILY_SHARES,
                    })
                }),
        }
    }

    pub(super) fn has_late_check(self, dataset: &str, now: Timestamp) -> bool {
        self.repository(dataset)
            .is_some_and(|state| self.is_overdue(&state.checks.times, DAY, now))
    }
}

impl Fold<'_> {
    pub(crate) fn apply_repository_examined(
        &mut self,
        examined: &RepositoryExamined,
        at: Timestamp,
    ) {
        self.change_repository(&examined.dataset, |state| {
            state.refuses_removal |= examined.refuses_removal;
            // The expired backups are still there, so the host's next report lists them again.
            if state.keeps_all() {
                state.expired.clear();
            }
            if let Some(integrity) = &examined.integrity {
                state.checks.record_result(integrity, at);
            }
        });
    }

    pub(crate) fn apply_repository_check_begun(
        &mut self,
        begun: &RepositoryCheckBegun,
        at: Timestamp,
    ) {
        self.change_repository(&begun.dataset, |state| state.checks.begin(begun.share, at));
    }
}

impl Rules<'_> {
    pub(crate) fn check_repository(self, name: &str) -> Decided {
        self.base.rights.require(Privilege::ReplicationEdit)?;
        self.site_rules().require_all_customers()?;
        if self.copies().dataset(name).is_some() && self.copies().repository(name).is_none() {
            let detail = RefusalText::advised(
                format!("{name} has its backups in a pool"),
                "`palisade backup check SERVER` boots one",
            );
            return Err(Refused::conflict("no_repository", detail));
        }
        let (dataset, _) = self.dataset_with_repository(name)?;
        if self.copies().is_repository_busy(name) {
            return Err(Refused::InUse(name.to_owned(), "tasks at work"));
        }
        self.start_tidying(dataset, Some(DataShare::WHOLE))
    }

    pub(super) fn start_tidying(
        self,
        Dataset { name, place, .. }: &Dataset,
        share: Option<DataShare>,
    ) -> Decided {
        let mut events = self
            .base
            .start_task(None, place.clone(), TaskKind::Tidy(name.clone()))?;
        events.extend(share.map(|share| {
            RepositoryCheckBegun {
                dataset: name.clone(),
                share,
            }
            .into()
        }));
        Ok(events)
    }

    pub(crate) fn record_examination(self, examined: RepositoryExamined) -> Decided {
        self.dataset_with_repository(&examined.dataset)?;
        Ok(vec![examined.into()])
    }
}
