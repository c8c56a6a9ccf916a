//! Finds tasks, and says how far a takeover, a failback, a live move or an update has got.

use log_format::event::{
    CommandRun, Feature, LeftoverKind, Output, PoolSite, RecoveryPoint, Step, TaskKind,
};
use log_format::ids::{SecretId, ServerId, TaskId};

use super::Inventory;
use super::server::Server;
use super::task::Task;

impl Task {
    /// Whether the task is a takeover whose steps include sending the last changes.
    pub fn sends_last_changes(&self) -> bool {
        matches!(self.work, TaskKind::Takeover { .. }) && self.steps().contains(&Step::LastSend)
    }

    /// Whether the task is a takeover whose target has got the last changes.
    pub fn has_sent_last_changes(&self) -> bool {
        self.sends_last_changes() && self.result_of(Step::LastSend).is_some()
    }

    pub(crate) fn is_sending_last_changes(&self) -> bool {
        self.sends_last_changes()
            && matches!(self.step(), Some(Step::LastSnapshot | Step::LastSend))
    }

    /// Whether the task can be paused: it has not yet used an epoch of its own, which a failover
    /// would supersede.
    pub(crate) fn can_wait_for_failover(&self) -> bool {
        match self.work {
            TaskKind::Copy { .. }
            | TaskKind::Snapshot { .. }
            | TaskKind::Clone { .. }
            | TaskKind::Update { .. }
            | TaskKind::Stop { .. }
            | TaskKind::Restart => true,
            // A move into a shared pool attaches the image before its stop.
            TaskKind::Move { .. } => {
                self.is_before_interruption()
                    && (self.is_before(Step::Attach) || !self.steps().contains(&Step::Attach))
            }
            TaskKind::Rollback { .. } => self.is_before(Step::Stop),
            TaskKind::MakePool { .. }
            | TaskKind::ChangePool(_)
            | TaskKind::AdoptPool(_)
            | TaskKind::Tidy(_)
            | TaskKind::AddImage { .. }
            | TaskKind::Create { .. }
            | TaskKind::Restore { .. }
            | TaskKind::Import
            | TaskKind::Delete
            | TaskKind::RestoreTest { .. }
            | TaskKind::Takeover { .. } => false,
        }
    }

    /// Whether the task is a deletion that can be undone. A permanent deletion has the default
    /// steps.
    pub fn keeps_deleted(&self) -> bool {
        self.work == TaskKind::Delete && self.planned.is_some()
    }

    /// Whether the task fetches its server back from a site.
    pub fn is_failback(&self) -> bool {
        matches!(self.work, TaskKind::Rollback { .. }) && self.steps().contains(&Step::Fetch)
    }

    /// Whether the task fetches its server back to another host than the server's own.
    pub fn is_failback_to_another_host(&self) -> bool {
        self.is_failback() && !self.steps().contains(&Step::Stop)
    }

    /// Whether the task moves a VM while it runs.
    pub fn is_live(&self) -> bool {
        self.steps().contains(&Step::CheckHardware)
    }

    /// Whether the target of a live move may be running the VM, although the source still owns it.
    pub fn may_have_arrived(&self) -> bool {
        matches!(self.step(), Some(Step::Migrate | Step::CheckArrival))
    }

    /// The milliseconds for which the VM was paused, once its live move has arrived.
    pub fn pause_millis_on_arrival(&self) -> Option<u32> {
        self.done.iter().find_map(|done| {
            if let Output::Arrived(millis) = done.output {
                Some(millis)
            } else {
                None
            }
        })
    }

    /// The leftover at the place that the server does not keep after a move or takeover, if it
    /// holds no data of its own: the attachment of a shared image, or a second volume in another
    /// pool of the same host.
    pub(crate) fn leftover_without_data(&self) -> Option<LeftoverKind> {
        let second = self
            .stays_on_host()
            .then_some(LeftoverKind::SecondVolume(self.epoch));
        self.keeps_volume()
            .then_some(LeftoverKind::Attachment(self.epoch))
            .or(second)
    }

    /// How the command of an update has ended.
    pub fn command_run(&self) -> Option<&CommandRun> {
        let (Output::Ran(run) | Output::Unchanged(run)) = self.output_of(Step::RunCommand)? else {
            return None;
        };
        Some(run)
    }

    /// Whether the command of an update has failed, and was seen to have changed nothing.
    pub fn has_changed_nothing(&self) -> bool {
        matches!(self.output_of(Step::RunCommand), Some(Output::Unchanged(_)))
    }

    /// Whether the command has failed without a change, and its server has then served as before.
    pub fn has_done_no_harm(&self) -> bool {
        self.has_changed_nothing() && self.result_of(Step::AwaitService).is_some()
    }

    /// Whether the task is an update that has come as far as its command.
    pub fn may_have_updated(&self) -> bool {
        let has_ended_there = |at| {
            self.end
                .as_ref()
                .is_some_and(|(ended_at, _)| *ended_at == at)
        };
        self.result_of(Step::AwaitIdleAgain)
            .is_some_and(|wait| !has_ended_there(wait.at))
    }

    pub(crate) fn is_move_awaiting_idle(&self) -> bool {
        matches!(self.work, TaskKind::Move { .. }) && self.awaits_idle()
    }
}

impl Inventory {
    /// The snapshot that a restore test boots; `None` for other tasks, or if it was removed.
    pub fn point_booted_by(&self, task: &Task) -> Option<&RecoveryPoint> {
        let TaskKind::RestoreTest { point } = task.work else {
            return None;
        };
        let is_booted = |recovery_point: &&RecoveryPoint| {
            recovery_point.id == point
                && (recovery_point.place == task.at || task.repository.is_some())
        };
        self.points_of(task.server()?).iter().find(is_booted)
    }

    /// Whether all hosts distinguish an answer on the route that phones use from a merely local
    /// one.
    pub fn all_hosts_know_phone_route(&self) -> bool {
        self.has(Feature::PhonesWay)
    }

    /// Whether a move checks, before and after, that phones reach this server.
    pub(crate) fn is_checked_around_move(&self, server: &Server) -> bool {
        self.all_hosts_know_phone_route() && server.is_on && self.required_check(server).is_some()
    }

    pub fn task(&self, id: TaskId) -> Option<&Task> {
        self.tasks.get(&id)
    }

    pub(crate) fn task_mut(&mut self, id: TaskId) -> Option<&mut Task> {
        self.tasks.get_mut(&id)
    }

    /// The tasks that have not ended, in the order of their start.
    pub fn open_tasks(&self) -> impl DoubleEndedIterator<Item = &Task> {
        self.open.iter().filter_map(|id| self.task(*id))
    }

    /// All tasks: first the running ones, then the ended ones, each group the newest first.
    pub fn tasks(&self) -> impl Iterator<Item = &Task> {
        self.open_tasks()
            .rev()
            .chain(self.ended.iter().rev().filter_map(|id| self.task(*id)))
    }

    /// The newest task that tried to move a server to another host, whatever its outcome.
    pub fn last_move_of(&self, server: ServerId) -> Option<&Task> {
        self.tasks()
            .find(|task| task.server() == Some(server) && task.changes_host())
    }

    /// The tasks that stop a server at its next moment without a call.
    pub(crate) fn waiting_stops(&self, server: ServerId) -> impl Iterator<Item = &Task> {
        self.open_tasks().filter(move |task| {
            task.server() == Some(server) && matches!(task.work, TaskKind::Stop { .. })
        })
    }

    /// The task that ended last.
    pub(crate) fn last_ended_task(&self) -> Option<&Task> {
        self.task(*self.ended.back()?)
    }

    pub(crate) const fn has_open_tasks(&self) -> bool {
        !self.open.is_empty()
    }

    /// The keys that encrypt the secrets of open tasks: root passwords, the settings of new guests,
    /// and the access to Ceph.
    pub(crate) fn keys_of_tasks(&self) -> impl Iterator<Item = SecretId> {
        let key_of_work = |task: &Task| {
            if let TaskKind::Create {
                password: Some(sealed),
                ..
            } = &task.work
            {
                Some(sealed.key)
            } else if let TaskKind::MakePool {
                site: PoolSite::Ceph(ceph),
                ..
            } = &task.work
            {
                Some(ceph.1.key)
            } else {
                None
            }
        };
        let of_setups = self
            .open_tasks()
            .filter_map(|task| Some(task.setup.as_ref()?.key));
        self.open_tasks().filter_map(key_of_work).chain(of_setups)
    }
}
