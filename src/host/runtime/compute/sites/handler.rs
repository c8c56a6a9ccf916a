//! The site's end of a pairing. The source may be compromised, so the site's own log decides
//! everything, and every id that the source names is mapped to a local one.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::ports::{PointAtSite, SiteInventory};
use consensus::rt::bulk::{RawStream, Serving};
use consensus::rt::pairing::{PairingClient, PairingHandler, PairingKey};
use engine_protocol::session::Frame;
use engine_protocol::{
    EngineRequest, EngineResponse, EpochToken, Manifest, Priority, TransferRequest,
};
use engines::streams::{self, Admission, Arrival};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use ipnet::IpNet;
use log_format::event::{PoolRef, Problem, ProblemCode, Site, SiteAllowlistSet, StoreKind};
use log_format::ids::{PairingId, RecoveryPointId, ServerId, TaskId};
use projections::copies::{MAX_OFFERS, quota_text};
use projections::inventory::MAX_GRACE;
use projections::lists::feeds;
use projections::lists::feeds::FeedEntries;
use projections::model::RemoteReport;
use projections::servers::FoundRecoveryPoint;
use projections::servers::plan::manifests::found_copy;
use projections::sites::{ReportedServer, site_feed_name};
use sha2::{Digest, Sha256};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

use super::background_task::LISTS_INTERVAL;
use super::wire::{self, MAX_MESSAGE_BYTES, SiteRequest, unreachable_problem};
use crate::runtime::compute::host::EngineHost;
use crate::shared_files::SharedFiles;

/// The most connections of one source at once: its transfers, and a few other requests.
const MAX_CONNECTIONS: usize = MAX_OFFERS + 4;
/// The maximum size of a request from a cluster that is not paired.
const MAX_UNPAIRED_BYTES: usize = 1 << 10;
/// How long a cluster that is not paired may take for its request.
const UNPAIRED_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a paired cluster may take for its request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a server may take to stop and to get its snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(MAX_GRACE as u64 + 300);
/// How often the log is read while a snapshot is awaited.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How often the source gets a keepalive while a snapshot is awaited, and how often an open
/// connection checks that its source is still paired.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(1);
/// The most failbacks that one request names.
const MAX_FAILBACKS: usize = 3_000;

/// Serves the clusters that keep replicas here.
pub(crate) struct SiteHandler {
    engines: Arc<EngineHost>,
    files: Arc<SharedFiles>,
    /// The permits for the connections of each source.
    permits: Mutex<BTreeMap<PairingId, Arc<Semaphore>>>,
}

/// A snapshot that a source wants to fetch back. The server is named by its id at this site.
struct WantedSnapshot {
    server: ServerId,
    point: RecoveryPointId,
    is_last: bool,
}

impl PairingHandler for SiteHandler {
    fn key(&self, pairing: PairingId) -> BoxFuture<'_, Option<PairingKey>> {
        let is_open = |site: &Site| {
            site.pin.is_some()
                || site
                    .policy()
                    .is_some_and(|policy| policy.invitation.is_some())
        };
        let sealed = self
            .source_cluster(pairing)
            .filter(is_open)
            .map(|site| site.key);
        async move { self.engines.decrypt_pairing_key(sealed?).await.ok() }.boxed()
    }

    fn is_paired(&self, client: PairingClient) -> bool {
        self.source_cluster(client.pairing)
            .is_some_and(|site| site.pin == Some(client.pin))
    }

    fn serve(self: Arc<Self>, client: PairingClient, mut stream: RawStream) -> Serving {
        Box::pin(async move {
            let Some(site) = self.source_cluster(client.pairing) else {
                return;
            };
            let served = if site.pin == Some(client.pin) {
                tokio::select! {
                    served = self.serve_source(&site, &mut stream) => served,
                    () = self.until_unpaired(client) => Err(Problem::new(ProblemCode::Invalid, "the pairing has ended")),
                }
            } else {
                let serving = timeout(
                    UNPAIRED_TIMEOUT,
                    self.serve_unpaired(&site, client, &mut stream),
                );
                serving
                    .await
                    .unwrap_or_else(|_| Err(unreachable_problem("the request took too long")))
            };
            match served {
                Ok(FollowUp::Nothing) => {}
                Ok(follow_up) => tokio::select! {
                    () = self.run_follow_up(&site, follow_up, stream) => {}
                    () = self.until_unpaired(client) => {}
                },
                Err(problem) => {
                    tracing::info!(site = site.name, %problem, "refused a request of another cluster");
                    drop(wire::send_frame(&mut stream, Frame::Failed(problem)).await);
                }
            }
        })
    }
}

/// The work that follows the answer on a connection. It owns the connection's permit.
enum FollowUp {
    Nothing,
    Receive(Box<Offer>, Permit),
    Send(TransferRequest, Permit),
    Measure(Permit),
}

type Permit = tokio::sync::OwnedSemaphorePermit;

/// A recovery point that the log expects.
struct Offer {
    admission: Admission,
    copy: FoundRecoveryPoint,
    answers_sip: bool,
    keep: u16,
}

impl SiteHandler {
    pub(crate) fn new(engines: Arc<EngineHost>, files: Arc<SharedFiles>) -> Self {
        Self {
            engines,
            files,
            permits: Mutex::default(),
        }
    }

    fn source_cluster(&self, pairing: PairingId) -> Option<Site> {
        self.engines
            .host
            .views()
            .compute
            .sites()
            .source_with_pairing(pairing)
            .cloned()
    }

    async fn until_unpaired(&self, client: PairingClient) {
        while self.is_paired(client) {
            sleep(KEEP_ALIVE_INTERVAL).await;
        }
    }

    fn acquire_connection_permit(&self, site: &Site) -> Result<Permit, Problem> {
        let mut permits = self.permits.lock().unwrap_or_else(PoisonError::into_inner);
        permits.retain(|_, semaphore| Arc::strong_count(semaphore) > 1);
        let semaphore = permits
            .entry(site.id)
            .or_insert_with(|| Arc::new(Semaphore::new(MAX_CONNECTIONS)));
        Arc::clone(semaphore)
            .try_acquire_owned()
            .map_err(|_| unreachable_problem("it has too many connections of this cluster"))
    }

    async fn serve_unpaired(
        &self,
        site: &Site,
        client: PairingClient,
        stream: &mut RawStream,
    ) -> Result<FollowUp, Problem> {
        let SiteRequest::Pair(secret) = wire::read(stream, MAX_UNPAIRED_BYTES).await?? else {
            return Err(Problem::new(
                ProblemCode::Invalid,
                "it is not paired with this cluster",
            ));
        };
        let secret_hash = Sha256::digest(secret).into();
        let pin = client.pin;
        self.engines
            .report_remote(RemoteReport::Paired {
                site: site.name.clone(),
                secret_hash,
                pin,
            })
            .await?;
        wire::send(stream, &()).await.map(|()| FollowUp::Nothing)
    }

    async fn serve_source(&self, site: &Site, stream: &mut RawStream) -> Result<FollowUp, Problem> {
        let permit = self.acquire_connection_permit(site)?;
        let reading = timeout(REQUEST_TIMEOUT, wire::read(stream, MAX_MESSAGE_BYTES));
        let request = reading
            .await
            .map_err(|_| unreachable_problem("the request took too long"))???;
        let follow_up = match request {
            SiteRequest::Pair(_) => FollowUp::Nothing,
            SiteRequest::Status { open, done } => {
                return send_final_answer(
                    stream,
                    &self.handle_status_request(site, &open, &done).await?,
                )
                .await;
            }
            SiteRequest::Servers(reported) => {
                return send_final_answer(
                    stream,
                    &self.receive_server_states(site, reported).await?,
                )
                .await;
            }
            SiteRequest::Points => return send_final_answer(stream, &self.inventory(site)).await,
            SiteRequest::Lists { blocked, allowed } => {
                return send_final_answer(stream, &self.store_lists(site, blocked, allowed).await?)
                    .await;
            }
            SiteRequest::Copy {
                manifest,
                store,
                keep,
            } => FollowUp::Receive(
                Box::new(self.admit_copy(site, &manifest, store, keep).await?),
                permit,
            ),
            SiteRequest::Return {
                server,
                point,
                is_last,
            } => FollowUp::Send(
                self.request_snapshot(
                    site,
                    WantedSnapshot {
                        server: site.translate_server_id(server),
                        point,
                        is_last,
                    },
                    stream,
                )
                .await?,
                permit,
            ),
            SiteRequest::Measure => FollowUp::Measure(permit),
        };
        wire::send(stream, &()).await.map(|()| follow_up)
    }

    async fn run_follow_up(&self, site: &Site, follow_up: FollowUp, stream: RawStream) {
        let client = &self.engines.client;
        let result = match follow_up {
            FollowUp::Nothing => Ok(()),
            FollowUp::Receive(offer, _permit) => {
                let record_arrival = |arrival| self.record_point(site, &offer, arrival);
                streams::receive_admitted(client, stream, offer.admission.clone(), record_arrival)
                    .await
                    .map(drop)
            }
            FollowUp::Send(request, _permit) => streams::send(client, stream, &request, |_| {})
                .await
                .map(drop),
            FollowUp::Measure(_permit) => {
                let refuse = |_: &_| async {
                    Err(Problem::new(
                        ProblemCode::Invalid,
                        "no snapshot was offered",
                    ))
                };
                streams::receive(client, stream, refuse).await
            }
        };
        if let Err(problem) = result {
            tracing::info!(site = site.name, %problem, "a transfer with another cluster ended early");
        }
    }

    /// Acts on the source's failbacks, and lists the servers that still run here.
    async fn handle_status_request(
        &self,
        site: &Site,
        open_failbacks: &[ServerId],
        finished_failbacks: &[(ServerId, RecoveryPointId)],
    ) -> Result<Vec<ServerId>, Problem> {
        let host = &self.engines.host;
        host.catch_up_with_leader()
            .await
            .ok_or_else(|| unreachable_problem("it hears no majority of its hosts"))?;
        let open_failbacks = Vec::from_iter(
            open_failbacks
                .iter()
                .take(MAX_FAILBACKS)
                .map(|id| site.translate_server_id(*id)),
        );
        let finished_failbacks = Vec::from_iter(
            finished_failbacks
                .iter()
                .take(MAX_FAILBACKS)
                .map(|(id, last)| (site.translate_server_id(*id), *last)),
        );
        let has_work = || {
            let compute = &host.views().compute;
            let mut stopped = compute
                .failover()
                .servers_taken_over_from(&site.name)
                .filter(|server| !open_failbacks.contains(&server.id));
            stopped.any(|server| {
                compute
                    .sites()
                    .source_server(server.id)
                    .is_some_and(|server| server.returning.is_some())
            })
        };
        for _ in 0..=finished_failbacks.len() {
            if !has_work() {
                break;
            }
            let open_failbacks = open_failbacks.clone();
            let finished_failbacks = finished_failbacks.clone();
            self.engines
                .report_remote(RemoteReport::Failbacks {
                    site: site.name.clone(),
                    open: open_failbacks,
                    done: finished_failbacks,
                })
                .await?;
        }
        Ok(host
            .views()
            .compute
            .failover()
            .servers_taken_over_from(&site.name)
            .map(|server| site.translate_server_id(server.id))
            .collect())
    }

    /// Records the states of the source's servers, and lists those that this site has taken over.
    async fn receive_server_states(
        &self,
        site: &Site,
        reported: Vec<ReportedServer>,
    ) -> Result<Vec<(ServerId, bool)>, Problem> {
        let host = &self.engines.host;
        host.catch_up_with_leader()
            .await
            .ok_or_else(|| unreachable_problem("it hears no majority of its hosts"))?;
        let changes = host
            .views()
            .compute
            .sites()
            .unrecorded_from_source(&site.name, reported);
        for part in changes {
            self.engines
                .report_remote(RemoteReport::ServersReported {
                    source: site.name.clone(),
                    servers: part,
                })
                .await?;
        }
        Ok(host.views().compute.sites().power_for_source(&site.name))
    }

    fn inventory(&self, site: &Site) -> Option<SiteInventory> {
        let compute = &self.engines.host.views().compute;
        let policy = site.policy()?;
        let held_points = compute
            .sites()
            .servers_of_source(&site.name)
            .flat_map(|(id, _)| compute.copies().held_points(id, policy));
        let points = held_points.map(|(point, held_until)| PointAtSite {
            server: site.translate_server_id(point.server),
            name: point.profile.name.clone(),
            id: point.id,
            taken_at: point.taken_at,
            held_until,
            has_passed: compute
                .copies()
                .restore_test_of(point)
                .map(|check| check.problem.is_none()),
        });
        let used_bytes = compute.copies().bytes_of_source(&site.name);
        Some(SiteInventory {
            quota_bytes: policy.quota_bytes,
            used_bytes,
            points: points.collect(),
        })
    }

    /// Stores the source's lists. Returns `false` if the previous lists arrived too recently.
    async fn store_lists(
        &self,
        site: &Site,
        blocked: String,
        mut allowed: Vec<IpNet>,
    ) -> Result<bool, Problem> {
        let host = &self.engines.host;
        let is_too_soon = {
            let views = host.views();
            let last = views
                .feeds
                .get(&site_feed_name(&site.name))
                .and_then(|feed| feed.file);
            last.is_some_and(|file| {
                views.log_time(host.clocks.now().wall).since(file.at) < LISTS_INTERVAL / 2
            })
        };
        if is_too_soon {
            return Ok(false);
        }
        let files = Arc::clone(&self.files);
        let exempt = host.hosts_addresses();
        let storing = tokio::task::spawn_blocking(move || {
            let exempt = Vec::from_iter(exempt.into_iter().map(IpNet::from));
            let (entries, left_out) = match feeds::read(blocked.as_bytes(), &exempt) {
                Ok(read) => (read.named, read.left_out),
                Err(_) => (FeedEntries::of(std::iter::empty()), blocked.lines().count()),
            };
            let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
            let file = files
                .put(entries.to_text().as_bytes())
                .map_err(unreachable_problem)?;
            Ok::<_, Problem>((file, (count(entries.len()), count(left_out))))
        });
        let (file, counts) = storing.await.map_err(unreachable_problem)??;
        allowed.truncate(SiteAllowlistSet::MAX);
        let lists = RemoteReport::Lists {
            site: site.name.clone(),
            file,
            counts,
            allowed,
        };
        self.engines.report_remote(lists).await.map(|()| true)
    }

    /// Refuses a transfer unless the source's replicas are stored on this host.
    fn require_own_host(&self, site: &Site) -> Result<(), Problem> {
        let other_host = site
            .policy()
            .map(|policy| policy.host)
            .filter(|host| *host != self.engines.local_host_id());
        other_host.map_or(Ok(()), |host| {
            let detail = format!(
                "the address leads to another host than {}, which keeps the copies",
                self.engines.host_name(host)
            );
            Err(Problem::new(ProblemCode::Invalid, detail))
        })
    }

    async fn admit_copy(
        &self,
        site: &Site,
        manifest: &Manifest,
        store: StoreKind,
        keep: u16,
    ) -> Result<Offer, Problem> {
        self.require_own_host(site)?;
        let invalid = |detail: &str| Problem::new(ProblemCode::Invalid, detail);
        let is_usable = manifest.format <= Manifest::FORMAT
            && serde_json::to_vec(manifest).is_ok_and(|json| json.len() <= Manifest::MAX_BYTES);
        let copy = if is_usable {
            found_copy(manifest, None)
        } else {
            None
        };
        let copy = copy
            .ok_or_else(|| invalid("it cannot read the manifest; upgrade Palisade at the site"))?;
        let copy = FoundRecoveryPoint {
            server: site.translate_server_id(copy.server),
            ..copy
        };
        drop(self.engines.report_lost_snapshots(copy.server).await);
        let offered = RemoteReport::Offered {
            site: site.name.clone(),
            copy: Box::new(copy.clone()),
            store,
            keep,
        };
        self.engines.report_remote(offered).await?;
        let compute = &self.engines.host.views().compute;
        let source_server = compute
            .sites()
            .source_server(copy.server)
            .ok_or_else(|| invalid("it has not recorded the offer"))?;
        let existing_pool = compute
            .sites()
            .points_from_site(copy.server)
            .find(|point| point.id == copy.point)
            .map(|point| &point.place);
        let expected_pool = source_server
            .expected
            .as_ref()
            .filter(|(point, _)| *point == copy.point)
            .map(|(_, pool)| pool);
        let pool = existing_pool.or(expected_pool).ok_or_else(|| {
            unreachable_problem("another copy of this server has begun meanwhile")
        })?;
        let quota = site.policy().and_then(|policy| policy.quota_bytes);
        let limit = compute
            .copies()
            .quota_left_of_source(&site.name)
            .zip(quota)
            .map(|(free_bytes, quota)| {
                (
                    free_bytes,
                    Problem::new(ProblemCode::NoSpace, quota_text(&site.name, quota)),
                )
            });
        let request = transfer_of(
            EpochToken {
                server: copy.server,
                epoch: source_server.epoch,
            },
            copy.point,
            pool,
        );
        let admission = Admission {
            request,
            limit,
            priority: Priority::Background,
        };
        Ok(Offer {
            admission,
            copy,
            answers_sip: manifest.answers_sip,
            keep,
        })
    }

    async fn record_point(
        &self,
        site: &Site,
        offer: &Offer,
        arrival: Arrival,
    ) -> Result<(), Problem> {
        let server = offer.copy.server;
        let point = offer.copy.point;
        let pool = offer.admission.request.to_pool.clone();
        let is_recorded = self
            .engines
            .host
            .views()
            .compute
            .sites()
            .points_from_site(server)
            .any(|recovery_point| recovery_point.id == point);
        let mut bytes = arrival.bytes;
        // An earlier attempt has left the snapshot in the pool, and its size must still be counted.
        if bytes == 0
            && !is_recorded
            && let EngineResponse::Bytes(total_bytes) = self
                .engines
                .client
                .execute(EngineRequest::Measure {
                    server,
                    pool,
                    point,
                })
                .await?
        {
            bytes = total_bytes;
        }
        let has_bypassed = self
            .engines
            .host
            .views()
            .compute
            .copies()
            .point_bypassed_by(server, arrival.base)
            .is_some();
        if has_bypassed && !is_recorded {
            self.engines
                .report_remote(RemoteReport::BuiltOn {
                    source: site.name.clone(),
                    server,
                    base: arrival.base,
                })
                .await?;
        }
        let copy = Box::new(FoundRecoveryPoint {
            bytes: Some(bytes),
            ..offer.copy.clone()
        });
        let site = site.name.clone();
        let answers_sip = offer.answers_sip;
        let keep = offer.keep;
        self.engines
            .report_remote(RemoteReport::Received {
                site,
                copy,
                answers_sip,
                keep,
            })
            .await
    }

    /// Requests a snapshot of a server that this cluster runs, and returns the transfer for it.
    async fn request_snapshot(
        &self,
        site: &Site,
        WantedSnapshot {
            server,
            point,
            is_last,
        }: WantedSnapshot,
        stream: &mut RawStream,
    ) -> Result<TransferRequest, Problem> {
        self.require_own_host(site)?;
        let wanted = RemoteReport::SnapshotWanted {
            site: site.name.clone(),
            server,
            point,
            is_last,
        };
        let began = Instant::now();
        let mut last_keep_alive = Instant::now();
        let mut requested_at_revision = None;
        while began.elapsed() < SNAPSHOT_TIMEOUT {
            let revision = Some(self.engines.host.views().compute.inventory().revision());
            if std::mem::replace(&mut requested_at_revision, revision) != revision {
                self.engines.report_remote(wanted.clone()).await?;
            }
            {
                let compute = &self.engines.host.views().compute;
                let server_with_snapshot =
                    compute.inventory().server(server).filter(|local_server| {
                        compute
                            .inventory()
                            .point(server, point, &local_server.place)
                            .is_some()
                    });
                if let Some(local_server) = server_with_snapshot {
                    return Ok(transfer_of(
                        EpochToken {
                            server,
                            epoch: local_server.epoch,
                        },
                        point,
                        &local_server.place,
                    ));
                }
            }
            if last_keep_alive.elapsed() >= KEEP_ALIVE_INTERVAL {
                last_keep_alive = Instant::now();
                wire::send_frame(stream, Frame::Data(Vec::new())).await?;
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(Problem::new(
            ProblemCode::EngineFailed,
            "the server has not stopped there, or has got no snapshot",
        ))
    }
}

async fn send_final_answer(
    stream: &mut RawStream,
    message: &impl serde::Serialize,
) -> Result<FollowUp, Problem> {
    wire::send(stream, message)
        .await
        .map(|()| FollowUp::Nothing)
}

/// Describes a transfer into or out of a pool for this host's engine service.
fn transfer_of(epoch_token: EpochToken, point: RecoveryPointId, pool: &PoolRef) -> TransferRequest {
    TransferRequest {
        task: TaskId::new(point.get()),
        epoch_token,
        point,
        from_pool: pool.pool.clone(),
        to_host: pool.host,
        to_pool: pool.pool.clone(),
        expected_base: None,
        limit_mbps: None,
        is_return: false,
    }
}
