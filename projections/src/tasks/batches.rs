//! The rules for batches. Each server's item is decided by the rule for that server alone, with the
//! rights that the batch's author has at that time.

use std::collections::{BTreeMap, BTreeSet};

use log_format::event::{
    BatchAction, BatchAdvanced, BatchCancelled, BatchItem, BatchItemState, BatchOrdered, BatchWork,
    Condition, Event, Kind, Privilege, Problem, ProblemCode, TaskOutcome,
};
use log_format::ids::{BatchId, RunId, ServerId};

use super::command::{BatchCommand, IdleWork};
use super::{Rules, Tasks};
use crate::access::{Caller, Rights};
use crate::common::{RefusalText, Refused};
use crate::copies::ScheduleState;
use crate::inventory::{
    self, Batch, Decided, MAX_DEADLINE_SECONDS, MAX_ITEMS, ServerPhase, Task, check_range,
};

/// The most servers of a batch. Their ids fit into one event.
pub const MAX_BATCH_SERVERS: usize = 3_000;

/// The most open batches. Customers get none once half of them are taken.
const MAX_OPEN_BATCHES: usize = 64;

/// A customer gets no further batch while this many open batches contain its servers.
const MAX_BATCHES_OF_CUSTOMER: usize = 2;

/// The most running items that start or stop servers. The next constant does the same for moves.
const MAX_POWER_ITEMS: usize = 16;

const MAX_MOVING_ITEMS: usize = 4;

/// The most items that one log entry begins or ends.
const MAX_ITEMS_PER_ENTRY: usize = 16;

/// A batch adds no run to a schedule with this many open runs. The rest are reserved for scheduled
/// runs.
const MAX_OPEN_RUNS_FOR_BATCH: usize = 8;

/// The most characters that the log keeps of a refusal.
const MAX_REFUSAL_CHARACTERS: usize = 500;

const fn privilege_for(action: BatchAction) -> Privilege {
    match action {
        BatchAction::Start | BatchAction::Stop | BatchAction::Restart => Privilege::ServerOperate,
        BatchAction::Move => Privilege::ServerTakeover,
        BatchAction::Update => Privilege::ServerEnter,
        BatchAction::Replicate | BatchAction::Backup => Privilege::ReplicationEdit,
    }
}

fn refused_item(server: ServerId, refusal: &Refused) -> BatchItem {
    let detail = refusal
        .to_string()
        .chars()
        .take(MAX_REFUSAL_CHARACTERS)
        .collect();
    BatchItem {
        server,
        task: None,
        state: BatchItemState::Refused(refusal.code().to_owned(), detail),
    }
}

/// The item's state after its task; `None` while the task is running.
pub(super) fn final_item_state(task: &Task) -> Option<BatchItemState> {
    Some(match &task.end.as_ref()?.1 {
        TaskOutcome::Completed => BatchItemState::Done,
        TaskOutcome::Failed(problem) => BatchItemState::Failed(problem.clone()),
        TaskOutcome::Cancelled(_) => BatchItemState::Cancelled,
    })
}

impl Tasks<'_> {
    /// The outcome of a server's copies in these runs: that of the first one that did not complete,
    /// or else of the last.
    fn outcome_of_copies(self, server: ServerId, runs: &[RunId]) -> Option<BatchItem> {
        let end_in = |id: &RunId| {
            let run = self.copies().run(*id).map(|(_, run)| run);
            let mut tasks = run
                .iter()
                .flat_map(|run| &run.tasks)
                .filter_map(|id| self.inventory().task(*id));
            match tasks.find(|task| task.server() == Some(server)) {
                Some(task) => Some(BatchItem {
                    server,
                    task: Some(task.id),
                    state: final_item_state(task)?,
                }),
                None if run.is_some_and(|run| run.waiting.contains(&server)) => None,
                None => Some(BatchItem {
                    server,
                    task: None,
                    state: BatchItemState::Cancelled,
                }),
            }
        };
        let ends: Vec<BatchItem> = runs.iter().map(end_in).collect::<Option<_>>()?;
        ends.iter()
            .find(|item| item.state != BatchItemState::Done)
            .or(ends.last())
            .cloned()
    }
}

impl Rules<'_> {
    pub(crate) fn decide_for_batch(self, command: BatchCommand) -> Decided {
        match command {
            BatchCommand::Cancel(batch) => self.cancel_batch(batch),
            BatchCommand::Order { work, .. } if work.action == BatchAction::Update => {
                self.base.rights.require(privilege_for(work.action))?;
                self.check_batch_work(work)?;
                Err(Refused::invalid(
                    "action",
                    "update",
                    "needs a command, such as [\"fwconsole\", \"reload\"], or \"packages\": true",
                ))
            }
            BatchCommand::Order { work, servers } => self.order_batch(work, servers),
            BatchCommand::Update {
                command,
                idle_seconds: seconds,
                servers,
            } => self.order_update(command, seconds, servers),
        }
    }

    pub(super) fn order_batch(self, work: BatchWork, mut servers: Vec<ServerId>) -> Decided {
        let mut seen = BTreeSet::new();
        servers.retain(|id| seen.insert(*id));
        if !(1..=MAX_BATCH_SERVERS).contains(&servers.len()) {
            let advice =
                format!("is no number of servers for a batch; name 1 to {MAX_BATCH_SERVERS}");
            return Err(Refused::invalid("vps", &servers.len().to_string(), advice));
        }
        servers
            .iter()
            .try_for_each(|id| self.base.server(*id, privilege_for(work.action)).map(drop))?;
        self.check_batch_work(work)?;
        let is_own = |batch: &&Batch| {
            batch
                .subjects
                .iter()
                .all(|subject| self.base.rights.has_access_to(&subject.customer))
        };
        let open = || self.inventory().open_batches();
        let is_below_limit = match self.base.is_provider() {
            true => open().count() < MAX_OPEN_BATCHES,
            false => {
                open().count() < MAX_OPEN_BATCHES / 2
                    && open().filter(is_own).count() < MAX_BATCHES_OF_CUSTOMER
            }
        };
        if !is_below_limit {
            let detail = "too many batches are at work; wait for the end of one, or cancel it";
            return Err(Refused::conflict("list_full", detail.to_owned()));
        }
        let batch = self.new_batch_id();
        let Rights { user, token, .. } = &self.base.rights;
        Ok(vec![
            BatchOrdered {
                batch,
                work,
                servers,
                by: self.base.actor(),
                user: *user,
                token: *token,
            }
            .into(),
        ])
    }

    pub(super) fn new_batch_id(self) -> BatchId {
        BatchId::new(self.base.unique_bytes(b"batch"))
    }

    fn check_batch_work(
        self,
        BatchWork {
            action,
            to,
            idle_seconds,
        }: BatchWork,
    ) -> Result<(), Refused> {
        if action != BatchAction::Move
            && let Some(host) = to
        {
            return Err(Refused::invalid(
                "to",
                &self.base.host_name(host),
                "is only for a move; leave it out",
            ));
        }
        if idle_seconds.is_some()
            && !matches!(
                action,
                BatchAction::Move | BatchAction::Stop | BatchAction::Restart | BatchAction::Update
            )
        {
            return Err(Refused::invalid(
                "when_idle",
                action.name(),
                "cuts no call; leave when_idle out",
            ));
        }
        check_range(
            "deadline_seconds",
            idle_seconds.unwrap_or(0),
            0,
            MAX_DEADLINE_SECONDS,
        )?;
        to.map_or(Ok(()), |host| self.base.require_active_host(host))
    }

    fn cancel_batch(self, id: BatchId) -> Decided {
        let batch = self
            .inventory()
            .batch(id)
            .filter(|batch| batch.is_shown_to(&self.base.rights));
        let batch = batch.ok_or_else(|| Refused::NotFound("batch", id.to_string()))?;
        self.base
            .rights
            .require(privilege_for(batch.order.work.action))?;
        Ok(Vec::from_iter(
            batch
                .waiting()
                .next()
                .map(|_| BatchCancelled { batch: id }.into()),
        ))
    }

    /// Ends the items of a batch that are over, or else begins its next ones.
    pub(super) fn advance_batches(self) -> Option<Vec<Event>> {
        self.inventory().open_batches().find_map(|batch| {
            let BatchOrdered {
                batch: id,
                work,
                by,
                ..
            } = &batch.order;
            if let Some(events) = self.advance_update(batch) {
                return Some(events);
            }
            let mut events = Vec::new();
            let mut items = if batch.update.is_none() {
                let ended = batch
                    .running()
                    .filter_map(|item| self.finished_item(work.action, item));
                Vec::from_iter(ended.take(MAX_ITEMS_PER_ENTRY))
            } else {
                Vec::new()
            };
            if items.is_empty() && batch.waiting().next().is_some() {
                let Some(rights) = self.rights_of_author(&batch.order) else {
                    return Some(vec![BatchCancelled { batch: *id }.into()]);
                };
                (events, items) =
                    self.as_author_of(batch, rights, |rules| rules.begin_next_items(batch))?;
            }
            items.first()?;
            events.push(
                BatchAdvanced {
                    batch: *id,
                    items,
                    by: by.clone(),
                }
                .into(),
            );
            Some(events)
        })
    }

    /// Decides in the name of a batch's author, with these rights.
    pub(super) fn as_author_of<T>(
        self,
        batch: &Batch,
        rights: Rights,
        decide: impl FnOnce(Rules<'_>) -> T,
    ) -> T {
        let by = Caller {
            actor: batch.order.by.clone(),
            ..Caller::SYSTEM
        };
        let base = inventory::Rules {
            rights,
            caller: &by,
            ..*self.base
        };
        decide(Rules {
            base: &base,
            tasks: self.tasks,
        })
    }

    /// The present rights of a batch's author; `None` once the user is suspended or removed, or the
    /// token has ended.
    fn rights_of_author(self, order: &BatchOrdered) -> Option<Rights> {
        let (Some(user), accounts) = (order.user, self.base.accounts) else {
            return Some(Rights::all());
        };
        let token = match order.token {
            Some(id) => Some(
                accounts
                    .token(id)
                    .filter(|token| token.is_active(self.base.now.clock))?,
            ),
            None => None,
        };
        Some(accounts.rights_of(accounts.user(user).filter(|user| user.is_active())?, token))
    }

    /// Begins the next items. One log entry begins the work of only one server, so that its audit
    /// record concerns one customer.
    fn begin_next_items(self, batch: &Batch) -> Option<(Vec<Event>, Vec<BatchItem>)> {
        let work = batch.order.work;
        let server = batch.waiting().next()?;
        if batch.overruled.contains(&server) {
            return Some((
                Vec::new(),
                vec![BatchItem {
                    server,
                    task: None,
                    state: BatchItemState::Cancelled,
                }],
            ));
        }
        let is_busy = |item: &&BatchItem| {
            !item
                .task
                .and_then(|id| self.inventory().task(id))
                .is_some_and(Task::awaits_idle)
        };
        let max_busy = if work.action == BatchAction::Move {
            MAX_MOVING_ITEMS
        } else {
            MAX_POWER_ITEMS
        };
        (batch.running().count() < batch.max_running_items()
            && batch.running().filter(is_busy).count() < max_busy)
            .then_some(())?;
        let decision = match (work.action, work.idle_seconds) {
            (BatchAction::Replicate | BatchAction::Backup, _) => {
                return Some(self.begin_next_copies(batch));
            }
            (BatchAction::Start, _) => self.server_rules().set_power(server, true, None),
            (BatchAction::Stop, None) => self.server_rules().set_power(server, false, None),
            (BatchAction::Stop, Some(seconds)) => {
                self.start_when_idle(server, IdleWork::Stop(None), seconds)
            }
            (BatchAction::Restart, None) => self.server_rules().restart(server),
            (BatchAction::Restart, Some(seconds)) => {
                self.start_when_idle(server, IdleWork::Restart, seconds)
            }
            (BatchAction::Move, _) => self.move_in_batch(server, work),
            (BatchAction::Update, _) => self.begin_update(server, batch),
        };
        match decision.and_then(|events| {
            self.customer_rules()
                .refuse_start_while_suspended(&events)
                .map(|()| events)
        }) {
            Ok(events) => {
                let task = events
                    .iter()
                    .any(|event| event.kind() == Kind::TaskStarted)
                    .then(|| self.base.new_task_id());
                let state = if events.is_empty() {
                    BatchItemState::Done
                } else {
                    BatchItemState::Running(Vec::new())
                };
                Some((
                    events,
                    vec![BatchItem {
                        server,
                        task,
                        state,
                    }],
                ))
            }
            // The cluster or the customer has reached its limit of tasks, so the item waits until
            // one ends.
            Err(Refused::Full(..) | Refused::Conflict("quota_exceeded", _))
                if self.inventory().has_open_tasks() =>
            {
                None
            }
            Err(refusal) => Some((Vec::new(), vec![refused_item(server, &refusal)])),
        }
    }

    fn move_in_batch(self, id: ServerId, work: BatchWork) -> Decided {
        let server = self.base.server(id, Privilege::ServerTakeover)?;
        if work.to == Some(server.place.host) {
            return Ok(Vec::new());
        }
        self.base.require_active_host(server.place.host)?;
        let to = work
            .to
            .or_else(|| self.failover().best_other_host(server))
            .ok_or_else(|| {
                let detail = RefusalText::advised(
                    format!("no other host can take {}", server.profile.name),
                    "see `palisade capacity show`",
                );
                Refused::conflict("no_capacity", detail)
            })?;
        match work.idle_seconds {
            Some(seconds) => self.start_when_idle(id, IdleWork::Move(Some(to)), seconds),
            None => self.failover_rules().move_server(id, Some(to)),
        }
    }

    /// Begins the next copies. Several servers share a run of each schedule, which keeps to the
    /// hosts' bounds on copies.
    fn begin_next_copies(self, batch: &Batch) -> (Vec<Event>, Vec<BatchItem>) {
        let mut by_schedule = BTreeMap::<&String, (&ScheduleState, Vec<ServerId>)>::new();
        let mut items = Vec::new();
        for server in batch.waiting().take(MAX_ITEMS_PER_ENTRY) {
            match self
                .copy_rules()
                .schedules_that_copy(server, batch.order.work.action == BatchAction::Backup)
            {
                Ok(plans)
                    if plans
                        .iter()
                        .any(|plan| plan.open_runs().count() >= MAX_OPEN_RUNS_FOR_BATCH) =>
                {
                    break;
                }
                Ok(plans) => {
                    let runs = plans
                        .iter()
                        .map(|plan| self.copy_rules().new_run_id(plan))
                        .collect();
                    items.push(BatchItem {
                        server,
                        task: None,
                        state: BatchItemState::Running(runs),
                    });
                    for plan in plans {
                        by_schedule
                            .entry(&plan.schedule.name)
                            .or_insert((plan, Vec::new()))
                            .1
                            .push(server);
                    }
                }
                Err(why) => items.push(refused_item(server, &why)),
            }
            // Each item names its runs, and all must fit into one event.
            if by_schedule.len() >= MAX_ITEMS {
                break;
            }
        }
        (
            by_schedule
                .into_values()
                .map(|(plan, servers)| self.copy_rules().run_claimed_event(plan, servers))
                .collect(),
            items,
        )
    }

    /// The final state of an item; `None` while it is running.
    fn finished_item(self, action: BatchAction, item: &BatchItem) -> Option<BatchItem> {
        if let BatchItemState::Running(runs) = &item.state
            && !runs.is_empty()
        {
            return self.tasks().outcome_of_copies(item.server, runs);
        }
        let mut state = item
            .task
            .and_then(|id| self.inventory().task(id))
            .map_or(Some(BatchItemState::Done), final_item_state)?;
        if state == BatchItemState::Done && action != BatchAction::Move {
            state = self.outcome_of_power_change(item.server, action != BatchAction::Stop)?;
        }
        Some(BatchItem { state, ..*item })
    }

    /// The final state of a start or stop, once the server's host has confirmed it or cannot.
    pub(super) fn outcome_of_power_change(
        self,
        id: ServerId,
        is_on: bool,
    ) -> Option<BatchItemState> {
        let Some(server) = self
            .inventory()
            .server(id)
            .filter(|server| server.is_on == is_on)
        else {
            return Some(BatchItemState::Cancelled);
        };
        if let Err(why) = self.base.capabilities_of_active_host(server.place.host) {
            return Some(BatchItemState::Failed(Problem::new(
                ProblemCode::HostInactive,
                why.to_string(),
            )));
        }
        match (self.inventory().state_of(server), &server.condition.0) {
            (ServerPhase::Failed, Condition::Failed(problem)) => {
                Some(BatchItemState::Failed(problem.clone()))
            }
            (state, _) => matches!(state, ServerPhase::Running | ServerPhase::Stopped)
                .then_some(BatchItemState::Done),
        }
    }
}
