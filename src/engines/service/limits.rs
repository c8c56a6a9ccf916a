//! Records a server's limits, applies them, and applies them again after a reboot from inside.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use engine_protocol::RunConfig;
use log_format::event::{EngineKind, Problem};

use super::Service;
use super::locks::LockKind;
use crate::engine::ServerDir;
use crate::limits::Limits;
use crate::{lxc, qemu};

/// How often the service checks for containers that have rebooted.
const REBOOT_CHECK_INTERVAL: Duration = Duration::from_secs(2);

impl Service {
    /// Records the limits of a definition, and limits the server's disk. The caller holds the lock
    /// `Power`, and calls [`apply`] once the server runs.
    pub(super) fn record_limits(
        &self,
        server_dir: &ServerDir,
        definition: &RunConfig,
    ) -> Result<(), Problem> {
        let mut limits = Limits::of(definition);
        if limits.io_rate.is_some() && definition.engine == EngineKind::Lxc {
            match self
                .pools
                .get(&definition.pool)
                .and_then(|store| store.devices())
            {
                Ok(devices) => limits.devices = devices,
                Err(problem) => {
                    tracing::warn!("vps" = %server_dir.server, "disk I/O is not limited: {problem}")
                }
            }
        }
        limits.write(server_dir)?;
        self.update_quotas(&definition.pool);
        Ok(())
    }

    /// Gives a running server the limits of a definition.
    pub(super) fn change_limits(
        &self,
        server_dir: &ServerDir,
        definition: &RunConfig,
    ) -> Result<(), Problem> {
        self.record_limits(server_dir, definition)
            .and_then(|()| apply(server_dir))
    }

    /// Applies the limits of every running server once, and again whenever a container reboots,
    /// since LXC then restores the limits that it had at its start.
    pub(super) fn watch_limits(self: &Arc<Self>) {
        let mut boots = BTreeMap::new();
        loop {
            let previous_boots = std::mem::take(&mut boots);
            for (server, run) in self.runs.live_runs() {
                if previous_boots.get(&server) != Some(&run.id) {
                    let Some(_lock) = self.locks.try_take(server, LockKind::Power) else {
                        continue;
                    };
                    let server_dir = self.server_dirs.of(server);
                    warn_on_failure(&server_dir, apply(&server_dir));
                }
                boots.insert(server, run.id);
            }
            thread::sleep(REBOOT_CHECK_INTERVAL);
        }
    }
}

/// Gives a server its recorded limits, if it runs.
pub(super) fn apply(server_dir: &ServerDir) -> Result<(), Problem> {
    lxc::limits::apply(server_dir).and(qemu::throttle::apply(server_dir))
}

/// Logs a failure. A limit that the kernel refuses must not keep a telephone system from running.
pub(super) fn warn_on_failure(server_dir: &ServerDir, result: Result<(), Problem>) {
    if let Err(problem) = result {
        tracing::warn!("vps" = %server_dir.server, "a limit of the server does not apply: {problem}");
    }
}
