//! A batch with its progress.

use api_types::Time;
use api_types::compute::{
    Batch, BatchRefusal, BatchRow, BatchRowState, BatchRowUpdate, ServerName, TaskState,
};
use log_format::event::{BatchItemState, Subject};
use projections::common::{Page, actor_name};

use super::{ComputeView, escape_for_display, server_problem};

fn state_of(batch: &projections::inventory::Batch, subject: &Subject) -> BatchRowState {
    match batch.items.get(&subject.id).map(|item| &item.state) {
        None if !batch.is_cancelled => BatchRowState::Waiting,
        None | Some(BatchItemState::Cancelled) => BatchRowState::Cancelled,
        Some(BatchItemState::Running(_)) => BatchRowState::Running,
        Some(BatchItemState::Done) => BatchRowState::Done,
        Some(BatchItemState::Refused(..) | BatchItemState::Failed(_)) => BatchRowState::Failed,
    }
}

fn row(batch: &projections::inventory::Batch, state: BatchRowState, subject: &Subject) -> BatchRow {
    let mut row = BatchRow {
        server: ServerName::new(subject.id, &subject.name),
        state,
        ..BatchRow::default()
    };
    let Some(item) = batch.items.get(&subject.id) else {
        return row;
    };
    row.task = item.task.map(|task| task.to_string());
    if let BatchItemState::Refused(code, detail) = &item.state {
        let text = projections::common::RefusalText::from_plain_text(escape_for_display(detail));
        row.refusal = Some(BatchRefusal {
            code: code.clone(),
            detail: text.to_string(),
            brief: text.brief().map(str::to_owned),
            remedy: text.remedy().map(str::to_owned),
        });
    } else if let BatchItemState::Failed(problem) = &item.state {
        row.problem = Some(server_problem(problem));
    }
    row
}

impl ComputeView<'_> {
    fn update_of(
        self,
        batch: &projections::inventory::Batch,
        subject: &Subject,
    ) -> Option<BatchRowUpdate> {
        let task = self.compute.inventory().update_task_in(batch, subject.id)?;
        let running_task = batch
            .items
            .get(&subject.id)?
            .task
            .and_then(|id| self.compute.inventory().task(id));
        let running_task = running_task.filter(|task| task.end.is_none());
        let run = task.command_run();
        let has_snapshot = self.compute.tasks().snapshot_before(task).is_some();
        Some(BatchRowUpdate {
            changed_nothing: task.has_changed_nothing(),
            task_kind: running_task.map(|task| task.work.name().into()),
            step: running_task
                .and_then(projections::inventory::Task::step)
                .map(|step| step.name().into()),
            exit_code: run.and_then(|run| run.exit_code),
            has_output: has_snapshot && run.is_some_and(|run| run.output.is_some()),
            snapshot: if has_snapshot {
                task.label().map(str::to_owned)
            } else {
                None
            },
        })
    }

    pub(crate) fn batch(
        self,
        batch: &projections::inventory::Batch,
        pages: &crate::pages::Pages,
        page: Page,
    ) -> Batch {
        let mut subjects = Vec::from_iter(
            batch
                .subjects
                .iter()
                .map(|subject| (state_of(batch, subject), subject)),
        );
        subjects.sort_by(|(one, _), (other, _)| one.cmp(other));
        let count = |wanted| {
            subjects
                .iter()
                .filter(|(state, _)| *state == wanted)
                .count()
        };
        let failed = count(BatchRowState::Failed);
        let cancelled = count(BatchRowState::Cancelled);
        let rows = pages.page(
            self.views,
            self.now,
            subjects.clone(),
            page,
            |(_, subject)| subject.id,
        );
        Batch {
            id: batch.order.batch.to_string(),
            action: batch.order.work.action.name().into(),
            to: batch.order.work.to.map(|host| self.host(host)),
            program: batch
                .update
                .as_ref()
                .map(|update| escape_for_display(&update.program)),
            state: match (batch.ended_at, failed, cancelled) {
                (None, ..) => TaskState::Running,
                (_, 0, 0) => TaskState::Completed,
                (_, 0, _) => TaskState::Cancelled,
                _ => TaskState::Failed,
            },
            by: actor_name(&batch.order.by),
            started_at: batch.started_at.into(),
            ended_at: batch.ended_at.map(Time::from),
            total: subjects.len(),
            waiting: count(BatchRowState::Waiting),
            running: count(BatchRowState::Running),
            done: count(BatchRowState::Done),
            failed,
            cancelled,
            as_of: rows.as_of,
            rows: rows
                .map(|(state, subject)| BatchRow {
                    update: self.update_of(batch, subject),
                    ..row(batch, state, subject)
                })
                .items,
        }
    }
}
