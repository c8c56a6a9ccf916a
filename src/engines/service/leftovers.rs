//! Cleans up what a killed service has left inside containers: running commands, the staged files
//! of an upload, and a snapshot hook that has run only with `before`.

use std::sync::Arc;
use std::thread;

use log_format::event::Problem;

use super::files::has_staged_files;
use super::hooks::is_after_hook_pending;
use super::locks::LockKind;
use super::{Service, spawn_background};
use crate::context::CallContext;
use crate::engine::ServerDir;
use crate::lxc::hang_up::AbandonedCommand;

impl Service {
    /// Starts a thread for each server with leftovers, since a guest can make their removal slow.
    /// Call it before any request is served.
    pub(super) fn clean_up_leftovers(self: &Arc<Self>) -> Result<(), Problem> {
        let mut all_commands = AbandonedCommand::find_all();
        for server_dir in self.server_dirs.all() {
            let commands: Vec<_> = all_commands
                .extract_if(.., |command| command.runs_in(&server_dir))
                .collect();
            if commands.is_empty()
                && !is_after_hook_pending(&server_dir)
                && !has_staged_files(&server_dir)
            {
                continue;
            }
            spawn_background(self, move |service| {
                let _lock = service.locks.take(
                    server_dir.server,
                    LockKind::Volume,
                    &CallContext::default(),
                );
                thread::scope(|scope| {
                    for command in &commands {
                        let _started =
                            thread::Builder::new().spawn_scoped(scope, || command.end(&server_dir));
                    }
                });
                service.finish_interrupted_work(&server_dir);
            })?;
        }
        Ok(())
    }

    /// Removes the staged files of an interrupted upload, and runs a snapshot hook that is due with
    /// `after`. The caller holds the lock of the server's volume.
    pub(super) fn finish_interrupted_work(&self, server_dir: &ServerDir) {
        for problem in [
            self.remove_staged_files(server_dir),
            self.run_pending_after_hook(server_dir),
        ]
        .into_iter()
        .filter_map(Result::err)
        {
            tracing::warn!("vps" = %server_dir.server, "cannot finish what an earlier service began: {problem}");
        }
    }
}
