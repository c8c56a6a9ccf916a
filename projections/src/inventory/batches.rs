//! The state of batches: which servers wait, which are running, and how the others have ended.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{
    BatchAction, BatchAdvanced, BatchCancelled, BatchItem, BatchItemState, BatchOrdered, Subject,
    TaskKind, TaskStarted, UpdateCommand, UpdateDefined,
};
use log_format::ids::{BatchId, CommandId, ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Inventory;
use super::task::Task;
use crate::access::{Rights, SYSTEM};

/// The most ended batches that the state keeps. The next constant limits their total number of
/// servers.
const MAX_ENDED_BATCHES: usize = 64;

const MAX_ENDED_ITEMS: usize = 9_000;

/// The most running items of a batch, including those that wait for a moment without a call.
pub(crate) const MAX_ITEMS: usize = 64;

/// One operation on many servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The work, its servers and its author.
    pub order: BatchOrdered,
    /// The command that ordered the batch.
    pub command: CommandId,
    /// The servers, with the names and customers that they had when the batch was ordered.
    pub subjects: Vec<Subject>,
    /// The servers whose work has begun, and how far each is.
    #[serde(rename = "turns")]
    pub items: BTreeMap<ServerId, BatchItem>,
    /// Whether the waiting servers are skipped.
    pub is_cancelled: bool,
    /// The waiting servers for which a later command has requested the opposite power state.
    pub(crate) overruled: BTreeSet<ServerId>,
    pub started_at: Timestamp,
    /// When the batch's last item ended.
    pub ended_at: Option<Timestamp>,
    /// The command that the batch runs, if it is an update.
    #[serde(default)]
    pub update: Option<UpdateCommand>,
    /// The task that has updated each server. The server's item may have gone on with a rollback.
    #[serde(default)]
    pub updated_by: BTreeMap<ServerId, TaskId>,
}

impl Batch {
    /// The servers whose work has yet to begin, the next one first.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = ServerId> {
        let servers: &[ServerId] = if self.is_cancelled {
            &[]
        } else {
            &self.order.servers
        };
        servers.iter().copied().skip(self.items.len())
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = &BatchItem> {
        self.items
            .values()
            .filter(|item| matches!(item.state, BatchItemState::Running(_)))
    }

    /// Whether a caller may see the batch. Its refusals are worded for its author, so a customer
    /// sees only its own batches.
    pub fn is_shown_to(&self, rights: &Rights) -> bool {
        (rights.has_access_to(SYSTEM) || rights.user == self.order.user)
            && self
                .subjects
                .iter()
                .all(|subject| rights.has_access_to(&subject.customer))
    }

    /// How many servers may be updated at once. One server goes first, until an update has
    /// succeeded.
    pub(crate) fn max_running_items(&self) -> usize {
        let is_proven = || {
            self.items
                .values()
                .any(|item| item.state == BatchItemState::Done)
        };
        self.update.as_ref().map_or(MAX_ITEMS, |update| {
            if is_proven() {
                update.at_once.into()
            } else {
                1
            }
        })
    }
}

impl Inventory {
    /// The open batches and the last ended ones, the oldest first.
    pub fn batches(&self) -> impl DoubleEndedIterator<Item = &Batch> {
        self.batches.iter()
    }

    pub fn batch(&self, id: BatchId) -> Option<&Batch> {
        self.batches().find(|batch| batch.order.batch == id)
    }

    pub(crate) fn open_batches(&self) -> impl Iterator<Item = &Batch> {
        self.batches().filter(|batch| batch.ended_at.is_none())
    }

    /// Whether a batch has yet to switch a server on, or off.
    pub(crate) fn awaits_power_from_batch(&self, id: ServerId, is_on: bool) -> bool {
        let mut matching_batches = self
            .open_batches()
            .filter(|batch| power_state_set_by(batch.order.work.action) == Some(is_on));
        matching_batches.any(|batch| {
            !batch.overruled.contains(&id) && batch.waiting().any(|server| server == id)
        })
    }

    /// Stops earlier batches from setting the opposite power state on these servers, since the
    /// newer command wins.
    pub(crate) fn overrule_batches(&mut self, servers: &[ServerId], is_on: bool) {
        for batch in self
            .batches
            .iter_mut()
            .filter(|batch| power_state_set_by(batch.order.work.action) == Some(!is_on))
        {
            let servers = BTreeSet::from_iter(servers.iter().copied());
            let overruled = Vec::from_iter(batch.waiting().filter(|id| servers.contains(id)));
            batch.overruled.extend(overruled);
        }
    }

    pub(crate) fn apply_batch_ordered(
        &mut self,
        order: &BatchOrdered,
        command: CommandId,
        at: Timestamp,
    ) {
        if let Some(is_on) = power_state_set_by(order.work.action) {
            self.overrule_batches(&order.servers, is_on);
        }
        let subjects = order
            .servers
            .iter()
            .filter_map(|id| Some(self.server(*id)?.subject()))
            .collect();
        self.batches.push(Batch {
            order: order.clone(),
            command,
            subjects,
            items: BTreeMap::new(),
            is_cancelled: false,
            overruled: BTreeSet::new(),
            started_at: at,
            ended_at: None,
            update: None,
            updated_by: BTreeMap::new(),
        });
    }

    pub(crate) fn apply_batch_advanced(&mut self, advanced: &BatchAdvanced, at: Timestamp) {
        let items = advanced
            .items
            .iter()
            .map(|item| (item.server, item.clone()));
        self.change_batch(advanced.batch, at, |batch| batch.items.extend(items));
    }

    pub(crate) fn record_update_task(&mut self, started: &TaskStarted, at: Timestamp) {
        if let (TaskKind::Update { batch, .. }, Some(subject)) = (&started.work, &started.subject) {
            self.change_batch(*batch, at, |batch| {
                batch.updated_by.insert(subject.id, started.task);
            });
        }
    }

    fn change_batch(&mut self, id: BatchId, at: Timestamp, change: impl FnOnce(&mut Batch)) {
        let Some(batch) = self
            .batches
            .iter_mut()
            .find(|batch| batch.order.batch == id)
        else {
            return;
        };
        change(batch);
        if batch.waiting().next().is_none() && batch.running().next().is_none() {
            batch.ended_at = Some(at);
            self.forget_old_batches();
        }
    }

    fn forget_old_batches(&mut self) {
        let ended = BTreeMap::from_iter(
            self.batches()
                .filter_map(|batch| Some((batch.ended_at?, batch.subjects.len()))),
        );
        let mut items = 0;
        let kept =
            ended
                .into_iter()
                .rev()
                .take(MAX_ENDED_BATCHES)
                .take_while(|(_, server_count)| {
                    items += server_count;
                    items <= MAX_ENDED_ITEMS
                });
        let oldest = kept.map(|(at, _)| at).min();
        self.batches
            .retain(|batch| batch.ended_at.is_none() || oldest <= batch.ended_at);
    }

    /// The task that has updated a server in a batch, or has tried to.
    pub fn update_task_in(&self, batch: &Batch, server: ServerId) -> Option<&Task> {
        self.task(*batch.updated_by.get(&server)?)
    }

    /// Whether a server may be half updated. No copy is made of it then, so that a failover starts
    /// the data from before.
    pub(crate) fn is_in_update(&self, id: ServerId) -> bool {
        let has_item = |batch: &&Batch| {
            batch
                .items
                .get(&id)
                .is_some_and(|item| matches!(item.state, BatchItemState::Running(_)))
        };
        self.open_batches().filter(has_item).any(|batch| {
            self.update_task_in(batch, id)
                .is_some_and(Task::may_have_updated)
        })
    }

    pub(crate) fn apply_update_defined(&mut self, defined: &UpdateDefined, at: Timestamp) {
        self.change_batch(defined.batch, at, |batch| {
            batch.update = Some(defined.command.clone())
        });
    }

    pub(crate) fn apply_batch_cancelled(&mut self, cancelled: &BatchCancelled, at: Timestamp) {
        self.change_batch(cancelled.batch, at, |batch| batch.is_cancelled = true);
    }
}

/// Whether an action switches its servers on or off, if it does either.
const fn power_state_set_by(action: BatchAction) -> Option<bool> {
    match action {
        BatchAction::Start | BatchAction::Restart => Some(true),
        BatchAction::Stop => Some(false),
        BatchAction::Move | BatchAction::Replicate | BatchAction::Backup | BatchAction::Update => {
            None
        }
    }
}
