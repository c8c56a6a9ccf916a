//! The steps of copies and rollbacks, which differ if a repository is involved.

use log_format::event::{Step, TaskKind};

use super::{Copies, Rules};
use crate::inventory::{Decided, Server};

impl Copies<'_> {
    /// The steps of a copy or a rollback of this server that starts now.
    pub(super) fn current_steps(self, work: &TaskKind, server: &Server) -> Vec<Step> {
        let is_upload = matches!(work, TaskKind::Copy { purpose, .. }
            if self.repository_for(purpose).is_some());
        let mut points = self.inventory().points_of(server.id).iter();
        let is_download = matches!(work, TaskKind::Rollback { point: id, .. }
            if points.any(|point| point.id == *id && self.repository_of(point).is_some()));
        if is_upload {
            vec![Step::Snapshot, Step::Upload]
        } else if is_download {
            vec![
                Step::CheckTarget,
                Step::Stop,
                Step::LastSnapshot,
                Step::ReplaceVolume,
            ]
        } else {
            self.inventory()
                .current_steps(work, &server.place, Some(server.id))
        }
    }
}

impl Rules<'_> {
    /// The events that start the task of a rollback.
    pub(crate) fn start_rollback(self, server: &Server, work: TaskKind) -> Decided {
        let steps = self.copies().current_steps(&work, server);
        self.base
            .start_task_with_steps(Some(server.subject()), server.place.clone(), work, steps)
    }
}
