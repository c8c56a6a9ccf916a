//! Applies the start and the end of a task, and its leftovers, in all subjects.

use log_format::event::{
    Feature, LeftoverKind, LeftoversNoted, TaskEnded, TaskKind, TaskOutcome, TaskStarted,
};
use log_format::ids::CommandId;
use log_format::time::Timestamp;

use super::Fold;

impl Fold<'_> {
    pub(crate) fn apply_task_started(
        &mut self,
        started: &TaskStarted,
        command: CommandId,
        at: Timestamp,
    ) {
        self.servers_mut().count_restart(started, at);
        self.inventory_mut().record_update_task(started, at);
        let task = self.copies().task_from_start_event(started, command, at);
        self.failover_mut().record_failover(&task);
        self.copies_mut().record_copy_target(&task);
        self.failover_mut().record_attempt_in_drains(&task);
        if matches!(task.work, TaskKind::Stop { .. }) {
            self.inventory_mut()
                .overrule_batches(task.server().as_slice(), false);
        }
        self.copies_mut().apply_task_to_repository(&task);
        self.sites_mut().record_copy_to_site(&task);
        if let (TaskKind::Restore { of, .. }, Some(server)) = (&task.work, task.server()) {
            self.servers_mut().record_ancestor(server, *of);
        }
        if let Some((_, run)) = task.run().and_then(|run| self.copies_mut().run_mut(run)) {
            run.waiting
                .retain(|waiting| Some(*waiting) != task.server());
            run.tasks.push(task.id);
        }
        self.inventory_mut().add_open_task(task);
    }

    pub(crate) fn apply_task_ended(
        &mut self,
        TaskEnded {
            task: id,
            subject: _,
            ending,
        }: &TaskEnded,
        at: Timestamp,
    ) {
        let Some(task) = self.inventory_mut().task_mut(*id) else {
            return;
        };
        task.end = Some((at, ending.clone()));
        task.done.shrink_to_fit();
        let task = task.clone();
        self.copies_mut().apply_task_to_repository(&task);
        self.copies_mut().record_test_boot_end(&task, at);
        self.inventory_mut().close_task(*id);
        let Some(server) = task.server() else { return };
        if task.has_own_epoch() && !self.failover().waits_for_failover(&task) {
            // Raise the epoch again: the task's own epoch is used up by the clean-up on the host
            // that does not keep the server.
            self.inventory_mut()
                .change_desired_state(server, |server| server.epoch = task.epoch.next());
            // A move that has waited for this task needs an even later epoch.
            let waiting = self
                .inventory()
                .open_tasks()
                .find(|other| other.server() == Some(server) && other.has_own_epoch());
            if let Some(id) = waiting.map(|other| other.id)
                && let Some(other) = self.inventory_mut().task_mut(id)
            {
                other.epoch = task.epoch.next().next();
            }
        }
        if matches!(ending, TaskOutcome::Cancelled(_))
            && task.changes_host()
            && self.inventory().has(Feature::GatewayFencing)
            && let Some(server) = self.inventory_mut().server_mut(server)
        {
            // A failover that was cancelled because its source came back does not count towards the
            // limit.
            server.failovers.retain(|(at, _)| *at != task.started_at);
        }
        if *ending == TaskOutcome::Completed {
            self.copies_mut().apply_volume_from_point(&task);
            self.copies_mut().forget_kept_after_undelete(&task);
        }
        if let (TaskKind::Restore { of, .. }, TaskOutcome::Completed) = (&task.work, ending)
            && *of != server
        {
            self.copies_mut().inherit_history(server, *of);
        }
        if let (TaskKind::RestoreTest { .. }, TaskOutcome::Completed, Some(server)) =
            (&task.work, ending, self.inventory_mut().server_mut(server))
        {
            server.replica_tested_at = Some(at);
        }
        if let Some((failing, run)) = task.run().and_then(|run| self.copies_mut().run_mut(run)) {
            run.tally.add(&task, ending);
            run.end_if_done(at);
            match ending {
                TaskOutcome::Completed => drop(failing.remove(&server)),
                TaskOutcome::Failed(_) => drop(failing.insert(server)),
                TaskOutcome::Cancelled(_) => {}
            }
        }
    }

    pub(crate) fn apply_leftovers_noted(
        &mut self,
        LeftoversNoted { task, leftovers }: &LeftoversNoted,
        at: Timestamp,
    ) {
        for leftover in leftovers {
            let leftover = &self.inventory().relocated_leftover(leftover);
            if let LeftoverKind::Snapshot(id) = leftover.remains {
                self.sites_mut()
                    .change_source_server(leftover.server, |server| {
                        server
                            .expected
                            .take_if(|(point, place)| *point == id && *place == leftover.place);
                    });
                let point = self
                    .inventory()
                    .point(leftover.server, id, &leftover.place)
                    .cloned();
                let is_in_repository = self.copies_mut().expire_in_repository(point.as_ref(), at);
                if let Some(point) = &point {
                    self.copies_mut().charge_bytes_to_next_point(point);
                }
                self.copies_mut().forget_points(leftover.server, |point| {
                    point.id == id && point.place == leftover.place
                });
                if is_in_repository {
                    continue;
                }
            }
            self.copies_mut().record_abandoned_volume(leftover, *task);
            self.inventory_mut().add_leftover(leftover.clone(), *task);
            self.copies_mut()
                .pass_image_on(leftover.server, &leftover.place);
        }
    }
}
