//! Checks that the recovery points and backups in the log still exist in this host's pools, and
//! measures their sizes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::{EngineRequest, EngineResponse};
use log_format::event::{Problem, ProblemCode};
use log_format::ids::{RecoveryPointId, ServerId};
use projections::inventory::Report;
use tokio::time::{sleep, timeout};

use super::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// The pause between two checks that all of this host's snapshots still exist.
const LOST_SNAPSHOT_CHECK_INTERVAL: Duration = Duration::from_secs(20);
/// The pause between the checks of two servers, since on ZFS each check starts a process.
const PAUSE_BETWEEN_SERVERS: Duration = Duration::from_millis(500);
/// How long the engine service may take to measure one snapshot.
const SIZE_MEASUREMENT_TIMEOUT: Duration = Duration::from_secs(900);
/// How long after a failed measurement of a snapshot the next one is tried.
const SIZE_MEASUREMENT_RETRY_DELAY: Duration = Duration::from_secs(600);

/// Finds recovery points and backups that are missing from their pool, even while no task uses
/// them.
pub(crate) struct LostSnapshotCheckTask(pub(crate) Arc<EngineHost>);

impl BackgroundTask for LostSnapshotCheckTask {
    const NAME: &'static str = "point_inventory";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let local_host = self.0.local_host_id();
        let servers: BTreeSet<ServerId> = {
            let views = self.0.host.views();
            views
                .compute
                .copies()
                .points_in_pools()
                .filter(|point| point.place.host == local_host)
                .map(|point| point.server)
                .collect()
        };
        for server in servers {
            drop(self.0.report_lost_snapshots(server).await);
            sleep(PAUSE_BETWEEN_SERVERS).await;
        }
        BackgroundTaskOutcome::ok(Next::After(LOST_SNAPSHOT_CHECK_INTERVAL))
    }
}

/// Measures the sizes of this host's new recovery points and backups, one at a time.
pub(crate) struct SnapshotSizeTask {
    engines: Arc<EngineHost>,
    /// The snapshots whose measurement was attempted, each with the monotonic time of the attempt.
    attempted_at: BTreeMap<RecoveryPointId, Duration>,
    /// The revision of the cluster's state at which no snapshot was left to measure.
    completed_revision: Option<u64>,
}

impl SnapshotSizeTask {
    pub(crate) const fn new(engines: Arc<EngineHost>) -> Self {
        Self {
            engines,
            attempted_at: BTreeMap::new(),
            completed_revision: None,
        }
    }
}

impl BackgroundTask for SnapshotSizeTask {
    const NAME: &'static str = "point_sizes";
    const PAUSE: Duration = Duration::from_millis(100);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let now = self.engines.host.clocks.now().monotonic;
        if self
            .attempted_at
            .extract_if(.., |_, at| *at + SIZE_MEASUREMENT_RETRY_DELAY <= now)
            .count()
            > 0
        {
            self.completed_revision = None;
        }
        let next = {
            let compute = &self.engines.host.views().compute;
            let is_due = self.completed_revision != Some(compute.inventory().revision());
            let next = if is_due {
                compute
                    .copies()
                    .unmeasured_points(self.engines.local_host_id())
                    .find(|point| !self.attempted_at.contains_key(&point.id))
            } else {
                None
            };
            self.completed_revision = next.is_none().then(|| compute.inventory().revision());
            next.map(|point| (point.server, point.place.pool.clone(), point.id))
        };
        let Some((server, pool, point)) = next else {
            return BackgroundTaskOutcome::ok(Next::OnLogOrAfter(SIZE_MEASUREMENT_RETRY_DELAY));
        };
        self.attempted_at.insert(point, now);
        // Failures are ignored: the snapshot's size stays unknown until a later attempt succeeds.
        if let Ok(Ok(EngineResponse::Bytes(bytes))) = timeout(
            SIZE_MEASUREMENT_TIMEOUT,
            self.engines.client.execute(EngineRequest::Measure {
                server,
                pool,
                point,
            }),
        )
        .await
        {
            drop(
                self.engines
                    .submit_report(Report::Measured {
                        server,
                        point,
                        bytes,
                    })
                    .await,
            );
        }
        BackgroundTaskOutcome::ok(Next::After(Self::PAUSE))
    }
}

impl EngineHost {
    /// Reports a server's snapshots that are in the log but missing from this host's pools. An
    /// unreadable pool reports nothing. The log is read before the pool, so a snapshot that has
    /// just arrived is never reported as lost. Fails if the cluster has not taken the report.
    pub(super) async fn report_lost_snapshots(&self, server: ServerId) -> Result<(), Problem> {
        let mut points_by_pool = BTreeMap::<String, Vec<RecoveryPointId>>::new();
        {
            let compute = &self.host.views().compute;
            let local_points = compute
                .inventory()
                .points_of(server)
                .iter()
                .filter(|point| point.place.host == self.local_host_id())
                .filter(|point| compute.copies().repository_of(point).is_none());
            for point in local_points {
                points_by_pool
                    .entry(point.place.pool.clone())
                    .or_default()
                    .push(point.id);
            }
        }
        for (pool, points) in points_by_pool {
            // Check twice: a listing made while ZFS renames a dataset can miss a snapshot.
            let points = self
                .missing_snapshots(
                    server,
                    &pool,
                    self.missing_snapshots(server, &pool, points).await,
                )
                .await;
            if !points.is_empty()
                && let Err(problem) = self
                    .submit_report(Report::Lost {
                        server,
                        pool,
                        points,
                    })
                    .await
            {
                tracing::info!("vps" = %server, problem, "cannot report lost points");
                let detail = format!("the cluster has not heard of lost snapshots: {problem}");
                return Err(Problem::new(ProblemCode::TargetUnreachable, detail));
            }
        }
        Ok(())
    }

    /// Returns the snapshots in `points` that the pool lacks; none if the pool cannot be read.
    async fn missing_snapshots(
        &self,
        server: ServerId,
        pool: &str,
        mut points: Vec<RecoveryPointId>,
    ) -> Vec<RecoveryPointId> {
        if points.is_empty() {
            return points;
        }
        let Ok(EngineResponse::Points(existing)) = self
            .query(EngineRequest::Points {
                server,
                pool: pool.to_owned(),
            })
            .await
        else {
            return Vec::new();
        };
        points.retain(|point| !existing.contains(point));
        points
    }
}
