//! What a host does for a step that needs a repository or a site.

use engine_protocol::{Manifest, RepositoryRequest, TransferRequest};
use log_format::event::{Destination, Step, StoreKind, TaskKind};
use log_format::ids::RecoveryPointId;

use super::actions::{epoch_token, restore_test_epoch_token};
use super::manifests::Manifests;
use crate::inventory::Task;
use crate::servers::Servers;

/// The work of one step outside the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemoteStep {
    /// A request to the repository of the dataset with this name.
    InRepository(String, RepositoryRequest),
    /// A copy to a site.
    Send {
        site: String,
        /// The transfer, as this host's engine service knows it.
        transfer: TransferRequest,
        /// The description of the snapshot.
        manifest: Box<Manifest>,
        /// The kind of store that holds the snapshot.
        store: StoreKind,
        /// How many of the server's newest recovery points the site is asked to keep.
        keep: u16,
    },
    /// A copy from a site that runs the server.
    Fetch {
        site: String,
        /// The transfer, as this host's engine service knows it.
        transfer: TransferRequest,
        /// Whether the site stops the server first.
        is_last: bool,
    },
}

/// The work of a task's current step; `None` if that needs neither a repository nor a site.
pub fn remote_step(manifests: Manifests<'_>, task: &Task) -> Option<RemoteStep> {
    let servers = manifests.servers;
    let step = task.step()?;
    if let Some(dataset) = &task.repository {
        return repository_request(manifests, task)
            .map(|request| RemoteStep::InRepository(dataset.clone(), request));
    }
    let site = task.site.clone()?;
    if step == Step::SendToSite {
        let run = task
            .run()
            .and_then(|run| servers.copies().run(run))
            .map(|(_, run)| &run.settings.0);
        let Some(Destination::Site(_, keep)) = run else {
            return None;
        };
        let base = servers
            .sites()
            .last_sent_to(&site, task.server()?)
            .filter(|base| base.place == task.at);
        return Some(RemoteStep::Send {
            transfer: transfer_request_for(servers, task, task.point(), base.map(|base| base.id))?,
            manifest: Box::new(manifests.of_copy(task)?),
            store: servers
                .inventory()
                .pool(&task.at)?
                .kind
                .snapshot_store(task.profile.as_ref()?.engine),
            keep: *keep,
            site,
        });
    }
    let is_last = step == Step::LastFetch;
    let point = if is_last {
        task.source_point()?
    } else {
        task.second_snapshot_id()
    };
    let transfer = TransferRequest {
        is_return: true,
        ..transfer_request_for(servers, task, point, None)?
    };
    (is_last || step == Step::Fetch).then_some(RemoteStep::Fetch {
        site,
        transfer,
        is_last,
    })
}

const fn limit_of(task: &Task) -> Option<u32> {
    if let TaskKind::Copy { limit_mbps, .. } = task.work {
        limit_mbps
    } else {
        None
    }
}

fn transfer_request_for(
    servers: Servers<'_>,
    task: &Task,
    point: RecoveryPointId,
    base: Option<RecoveryPointId>,
) -> Option<TransferRequest> {
    Some(TransferRequest {
        task: task.id,
        epoch_token: epoch_token(servers.inventory(), task.server()?)?,
        point,
        from_pool: task.at.pool.clone(),
        to_host: task.at.host,
        to_pool: task.at.pool.clone(),
        expected_base: base,
        limit_mbps: limit_of(task),
        is_return: false,
    })
}

fn repository_request(manifests: Manifests<'_>, task: &Task) -> Option<RepositoryRequest> {
    let servers = manifests.servers;
    let step = task.step()?;
    let pool = task.at.pool.clone();
    if step == Step::Tidy {
        let state = servers.copies().repository(task.repository.as_ref()?)?;
        let expired = state.expired.keys().copied().collect();
        Some(RepositoryRequest::Tidy {
            expired,
            may_create: !state.is_open,
            maintenance: servers.copies().maintenance_of(state),
        })
    } else if step == Step::Upload {
        let manifest = Box::new(manifests.of_copy(task)?);
        Some(RepositoryRequest::Upload {
            pool,
            snapshot: task.snapshot_point(),
            manifest,
            limit_mbps: limit_of(task),
        })
    } else if step == Step::CheckTarget {
        Some(RepositoryRequest::Find {
            server: task.server()?,
            pool,
            point: task.source_point()?,
        })
    } else if step == Step::ReplaceVolume {
        Some(RepositoryRequest::Replace {
            epoch_token: epoch_token(servers.inventory(), task.server()?)?,
            pool,
            point: task.source_point()?,
        })
    } else {
        let is_restore_test = matches!(task.work, TaskKind::RestoreTest { .. });
        let epoch_token = if is_restore_test {
            restore_test_epoch_token(task)
        } else {
            epoch_token(servers.inventory(), task.server()?)?
        };
        if step != Step::MakeVolume {
            return None;
        }
        let point = task.source_point()?;
        Some(RepositoryRequest::Restore {
            epoch_token,
            pool,
            point,
            has_new_owner: servers.networks().restores_for_new_owner(task),
        })
    }
}
