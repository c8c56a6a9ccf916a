//! When this host saves its state, and what follows from that.
//!
//! ```text
//! sealed, compared ──> Housekeeping::Save ──> Input::Saved ──> AnnounceState ──> two agree: may erase
//!                                              │                  └──> others differ: fetch theirs
//!                                              └──> Housekeeping::Tidy
//! start, snapshot ───> Housekeeping::Mend ──> Input::Mended
//! ```

use std::time::Duration;

use log_format::event::{Feature, StateSaved};
use log_format::ids::{ChapterNumber, HostId, LogIndex};
use log_format::seal::Seal;
use log_format::state::Header;
use log_format::time::Timestamp;
use projections::model::{CommandBody, ReadModels};
use projections::protection::firewall;

use crate::seal::repair::Mended;
use crate::state::{Housekeeping, SaveOrder};
use crate::submit::refuse;
use crate::{Node, Now, Outcome, Output};

/// The interval of saved states. Of the chapters that are cut within one interval, hosts save the
/// state of the first, and that of the last if no other follows. All hosts thus choose the same
/// chapters, however fast these fill.
const SAVE_EVERY: Duration = Duration::from_secs(15 * 60);
/// The pause before failed housekeeping is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(10);

/// When a kind of housekeeping may be requested again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NextRun {
    /// From this time on, by the monotonic clock.
    From(Duration),
    /// A request is in flight, and its answer is awaited.
    Ordered,
}

impl NextRun {
    fn is_due(self, now: Now) -> bool {
        matches!(self, Self::From(from) if from <= now.monotonic)
    }
}

/// What this host knows of its saved states and old chapters.
pub(super) struct Saving {
    /// The newest state from which this host can start.
    newest: Option<Header>,
    save: NextRun,
    /// The newest state, the last erased entry, and whether old events expire, at the last tidying.
    tidied: Option<(ChapterNumber, LogIndex, bool)>,
    /// The chapters that are incomplete here; `None` until all were checked.
    lacking: Option<Vec<ChapterNumber>>,
    mend: NextRun,
    /// Whether more chapters have arrived since the check was requested.
    has_more_chapters: bool,
    /// The state that came with a snapshot. It waits here until consensus has installed the
    /// snapshot.
    fetched: Option<Box<ReadModels>>,
    disputed: Option<ChapterNumber>,
}

impl Default for Saving {
    fn default() -> Self {
        let now = NextRun::From(Duration::ZERO);
        Self {
            newest: None,
            save: now,
            tidied: None,
            lacking: None,
            mend: now,
            has_more_chapters: false,
            fetched: None,
            disputed: None,
        }
    }
}

impl Saving {
    /// The chapters of a snapshot do not wait for the pause after the previous check, since the
    /// host cannot show their time without them.
    fn is_mend_due(&self, now: Now) -> bool {
        self.mend.is_due(now) || (self.has_more_chapters && self.mend != NextRun::Ordered)
    }
}

impl Node {
    /// Whether all chapters are known to be complete on this host.
    pub fn has_whole_log(&self) -> bool {
        self.saving.lacking.as_ref().is_some_and(Vec::is_empty) && !self.saving.has_more_chapters
    }

    /// Whether the log has chapters that are not known to be complete on this host.
    pub(super) fn lacks_chapters(&self) -> bool {
        self.behind.is_some() || !(self.tracker.compared().is_empty() || self.has_whole_log())
    }

    /// Refuses to remove a host while the others still fetch old chapters from it. A host that does
    /// not answer provides none, and may be removed.
    pub(super) fn refuse_removal_of_chapter_source(
        &self,
        body: &CommandBody,
        now: Now,
    ) -> Option<Outcome> {
        let CommandBody::RemoveHost { host } = *body else {
            return None;
        };
        let lacks_chapters = |member: HostId| match member == self.identity.host {
            true => Some(self.lacks_chapters()),
            false => self.peers.lacks_chapters(member, now),
        };
        let state = self.state.read();
        let others = state
            .members()
            .map(|member| member.host)
            .filter(|member| *member != host);
        let others_lack = Vec::from_iter(others.filter_map(lacks_chapters));
        let detail = "no other host that answers has all old chapters of the log yet; wait until one has fetched \
                      them from this host, which its background task `log_upkeep` shows";
        let is_needed = lacks_chapters(host) == Some(false)
            && !others_lack.is_empty()
            && !others_lack.contains(&false);
        is_needed.then(|| refuse("host_lags", detail.to_owned()))
    }

    /// The last chapter that this host may erase: it must still be able to start afterwards.
    pub(super) fn erasable_upto(&self) -> ChapterNumber {
        match Feature::Expiry.is_enabled_at(self.state.read().level()) {
            true => self
                .saving
                .newest
                .map(|header| header.name.chapter)
                .unwrap_or_default(),
            false => ChapterNumber::new(u64::MAX),
        }
    }

    /// Requests the housekeeping that is due, once a tick.
    pub(super) fn request_housekeeping(&mut self, now: Now, outputs: &mut Vec<Output>) {
        if !self.can_maintain_chapters() {
            return;
        }
        self.saving
            .fetched
            .take_if(|state| state.applied() <= self.applied);
        if self.saving.save.is_due(now)
            && let Some(order) = self.state_to_save(now)
        {
            self.saving.save = NextRun::Ordered;
            outputs.push(Output::Housekeeping(Housekeeping::Save(order)));
        }
        if self.saving.is_mend_due(now) && !self.has_whole_log() {
            let has_more = std::mem::take(&mut self.saving.has_more_chapters);
            self.saving.mend = NextRun::Ordered;
            let lacking = self.saving.lacking.take();
            let to_check = if has_more { None } else { lacking };
            outputs.push(Output::Housekeeping(Housekeeping::Mend(to_check)));
        }
        let erased = self
            .state
            .read()
            .chapters()
            .erased_upto()
            .map(|(_, last)| last)
            .unwrap_or_default();
        let covers_old = self.state.read().accounts().do_old_events_expire();
        let due = self
            .saving
            .newest
            .map(|newest| (newest.name.chapter, erased, covers_old));
        if self.saving.tidied != due
            && let Some((newest, ..)) = due
        {
            self.saving.tidied = due;
            let views = self.state.read();
            outputs.push(Output::Housekeeping(Housekeeping::Tidy(
                newest,
                Box::new(views.erased_data()),
            )));
        }
        let disputed = self
            .state
            .read()
            .chapters()
            .states
            .disputed_chapter(self.identity.host);
        if std::mem::replace(&mut self.saving.disputed, disputed) != disputed {
            outputs.push(Output::Disputed(disputed));
        }
    }

    fn state_to_save(&self, now: Now) -> Option<SaveOrder> {
        // Only chapters up to the durable commit index count: after a power cut the host must still
        // know that the state's entries are committed.
        let compared = self.tracker.compared();
        let commit = self.core.durable_commit();
        let seals = compared.get(..compared.partition_point(|seal| seal.last.index <= commit))?;
        let durable = seals.last()?.last.index;
        let state = self.state.read();
        let chapters = state.chapters();
        let interval = self.tracker.settings().retention_every.min(SAVE_EVERY);
        let cut_at = |number: u64| {
            chapters
                .get(ChapterNumber::new(number))
                .map(|entry| entry.cut_at)
        };
        let period = |at: Timestamp| u128::from(at.nanos()) / interval.as_nanos().max(1);
        let is_due = |seal: &&Seal| {
            let number = seal.chapter.get();
            let is_quiet = cut_at(number + 1).is_none()
                && cut_at(number).is_some_and(|at| at.after(interval) <= now.wall);
            is_quiet || cut_at(number).map(period) != cut_at(number - 1).map(period)
        };
        let saved = self.saving.newest.map(|header| header.name.chapter);
        if let Some(seal) = seals
            .iter()
            .rev()
            .take_while(|seal| saved < Some(seal.chapter))
            .find(is_due)
        {
            return Some(SaveOrder {
                chapter: seal.chapter,
                last: seal.last.index,
                durable,
                agreed: None,
            });
        }
        let Header {
            name,
            form,
            last,
            hash,
            ..
        } = self.saving.newest?;
        let agreed = chapters
            .states
            .agreed_hash(name.chapter, form, 2)
            .filter(|agreed| *agreed != hash)?;
        Some(SaveOrder {
            chapter: name.chapter,
            last,
            durable,
            agreed: Some(agreed),
        })
    }

    /// Handles the result of saving a state; `None` if it failed.
    pub(super) fn handle_saved(&mut self, header: Option<Header>, now: Now) {
        self.saving.save = NextRun::From(if header.is_some() {
            now.monotonic
        } else {
            now.monotonic + RETRY_DELAY
        });
        self.saving.newest = header.or(self.saving.newest);
    }

    /// Handles the result of checking the old chapters and the states.
    pub(super) fn handle_mended(
        &mut self,
        Mended {
            lacking,
            has_changed,
        }: Mended,
        now: Now,
    ) {
        self.saving.lacking = lacking;
        self.saving.mend = NextRun::From(now.monotonic + RETRY_DELAY);
        if has_changed {
            // The fetched files may hold erased data, and the newest state may have been damaged.
            self.saving.newest = None;
            self.saving.tidied = None;
            self.tracker.erase_again();
        }
    }

    /// The hash of this host's newest state, if the log lacks it.
    pub(super) fn state_to_announce(&self) -> Option<StateSaved> {
        let Header {
            name,
            form,
            level,
            hash,
            ..
        } = self.saving.newest?;
        let saved = StateSaved {
            chapter: name.chapter,
            host: self.identity.host,
            form,
            hash,
        };
        let must_announce =
            Feature::Expiry.is_enabled_at(level) && !self.state.read().is_sensor_only(saved.host);
        (must_announce && self.state.read().chapters().states.is_unrecorded(&saved))
            .then_some(saved)
    }

    /// Records that the chapters of a snapshot have arrived, some perhaps without their files.
    pub(super) fn keep_fetched_state(&mut self, state: Option<Box<ReadModels>>) {
        self.saving.fetched = state;
        self.saving.has_more_chapters = true;
    }

    /// Continues from the state that came with the snapshot up to this entry, if there is one.
    pub(super) fn restore_fetched_state(
        &mut self,
        upto: LogIndex,
        now: Now,
        outputs: &mut Vec<Output>,
    ) {
        let is_ahead =
            |state: &ReadModels| self.applied < state.applied() && state.applied() <= upto;
        let Some(state) = self.saving.fetched.take().filter(|state| is_ahead(state)) else {
            return;
        };
        self.restore(*state, 0);
        let plan = firewall::desired_plan(
            &self.state.read().protection(),
            self.identity.host,
            now.wall.min(self.state.read().last_accepted_at()),
        );
        outputs.push(Output::Plan {
            plan,
            upto: self.applied,
        });
        self.after_applying(outputs);
    }
}
