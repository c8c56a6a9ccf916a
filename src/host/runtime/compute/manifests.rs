//! Keeps a manifest beside each volume and snapshot in this host's pools.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use engine_protocol::{ArchiveRequest, EngineRequest, Manifest};
use log_format::ids::{Epoch, RecoveryPointId, ServerId};
use projections::servers::plan::manifests::Manifests;

use super::host::EngineHost;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// The most manifests in one request, since the length of a request's line is limited.
const MAX_MANIFESTS_AT_ONCE: usize = 16;
/// How often all manifests are sent again, in case one was lost.
const REPEAT_INTERVAL: Duration = Duration::from_secs(6 * 3_600);
const RETRY_DELAY: Duration = Duration::from_secs(10);

/// The manifests that were sent to the engine service.
#[derive(Default, Clone)]
struct SentManifests {
    volumes: BTreeMap<ServerId, (String, Epoch, Manifest)>,
    /// The snapshots whose manifest was sent. Their ids are enough, since such a manifest never
    /// changes.
    points: BTreeSet<(RecoveryPointId, String)>,
}

pub(crate) struct ManifestTask {
    engines: Arc<EngineHost>,
    written: SentManifests,
    /// The revision of the cluster's state that `written` is for.
    revision: Option<u64>,
    /// The monotonic time at which `written` was last empty.
    last_reset_at: Duration,
}

impl ManifestTask {
    pub(crate) fn new(engines: Arc<EngineHost>) -> Self {
        Self {
            engines,
            written: SentManifests::default(),
            revision: None,
            last_reset_at: Duration::ZERO,
        }
    }

    /// Returns the manifests that the pools should have, and the subset that must still be sent.
    fn wanted_and_unsent(
        &self,
        manifests: Manifests<'_>,
    ) -> (SentManifests, Vec<(String, Manifest)>) {
        let host = self.engines.local_host_id();
        let mut wanted = SentManifests::default();
        let mut unsent = Vec::new();
        let mut add_if_unsent = |point, pool: &String| {
            // `&` instead of `&&`: the point is added to `wanted` even if it was sent before.
            let key = (point, pool.clone());
            !self.written.points.contains(&key) & wanted.points.insert(key)
        };
        for point in manifests
            .servers
            .copies()
            .points_in_pools()
            .filter(|point| point.place.host == host)
        {
            unsent.extend(
                add_if_unsent(point.id, &point.place.pool)
                    .then(|| (point.place.pool.clone(), manifests.of_point(point))),
            );
        }
        let incoming_copies = manifests.of_copies_to(host);
        unsent.extend(incoming_copies.filter(|(pool, manifest)| {
            manifest
                .point
                .is_some_and(|point| add_if_unsent(point, pool))
        }));
        for volume in manifests.of_volumes_on(host) {
            if self.written.volumes.get(&volume.2.id) != Some(&volume) {
                unsent.push((volume.0.clone(), volume.2.clone()));
            }
            wanted.volumes.insert(volume.2.id, volume);
        }
        (wanted, unsent)
    }
}

impl BackgroundTask for ManifestTask {
    const NAME: &'static str = "manifests";
    const PAUSE: Duration = Duration::from_millis(100);

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        let host = &self.engines.host;
        let next = Next::OnLogOrAfter(REPEAT_INTERVAL);
        let now = host.clocks.now().monotonic;
        if self.last_reset_at + REPEAT_INTERVAL <= now {
            self.written = SentManifests::default();
            self.revision = None;
            self.last_reset_at = now;
        }
        let (revision, (wanted, unsent)) = {
            let compute = &host.views().compute;
            // Another alert reports an engine service that does not answer.
            if self.revision == Some(compute.inventory().revision())
                || compute
                    .inventory()
                    .capabilities_of(host.identity.host)
                    .is_err()
            {
                return BackgroundTaskOutcome::ok(next);
            }
            (
                compute.inventory().revision(),
                self.wanted_and_unsent(Manifests {
                    servers: compute.servers(),
                    cluster: host.identity.cluster,
                }),
            )
        };
        let mut failure = None;
        for batch in unsent.chunks(MAX_MANIFESTS_AT_ONCE) {
            let request = EngineRequest::Archive(ArchiveRequest::Describe(batch.to_vec()));
            failure = self.engines.query(request).await.err().or(failure);
        }
        if let Some(problem) = failure {
            return BackgroundTaskOutcome::failed(Next::After(RETRY_DELAY), problem.detail);
        }
        self.written = wanted;
        self.revision = Some(revision);
        BackgroundTaskOutcome::ok(next)
    }
}
