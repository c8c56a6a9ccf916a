//! Routes that adopt a pool which another cluster has used, with its servers and their copies.

use api_types::compute::{
    self as dto, HoldingAdopted, HoldingNetwork, PoolAdoption, PostAdoption, PostHolding,
};
use api_types::routes::{self, HoldingQuery, JsonBody, UrlQuery};
use engine_protocol::{Manifest, ManifestAddress, StoredCopy, StoredServer, image_pool};
use http::StatusCode;
use log_format::event::{
    BackupExclusion, LeftoverKind, OwnRules, Pool, PoolRef, ServerSpec, SnapshotPurpose, StoreKind,
};
use log_format::ids::{ClusterId, RecoveryPointId, ServerId};
use projections::access::SYSTEM;
use projections::common::Refused;
use projections::inventory::DEFAULT_GRACE;
use projections::model::{CommandBody, Compute, ComputeCommand, RemoteCommand, Trusted};
use projections::networks::NicRequest;
use projections::servers::plan::manifests::Manifests;
use projections::servers::{FoundRecoveryPoint, IncomingServer};

use super::archives::{nic_for, settings_not_kept};
use super::server_access::api_error;
use crate::dto::compute::{ComputeView, escape_for_display};
use crate::dto::page::List;
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::compute::{
    is_valid_name, named_or_local_host, require_all_customers, start_task,
};
use crate::routes::respond::{self, Reply};
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::ADOPT_POOL, adopt_pool),
    bind!(routes::LIST_HOLDINGS, list_holdings),
    bind!(routes::ADOPT_HOLDING, adopt_holding),
];

/// The memory of a server that no manifest describes.
const ASSUMED_MEMORY_BYTES: u64 = 512 << 20;
/// The name of an adopted pool, and the prefix of generated names.
const ADOPTED: &str = "adopted";

async fn adopt_pool(
    mut call: Call,
    body: JsonBody<PostAdoption>,
) -> Result<Reply<PoolAdoption>, ApiError> {
    let PostAdoption { path, host, name } = call.json(body).await?;
    require_all_customers(call.rights()?)?;
    let app = call.app.clone();
    let write = call.idempotent_write()?;
    let host = named_or_local_host(&app, host.as_deref())?;
    app.ports.engines.refresh(host).await;
    call.catch_up_with_log().await;
    let (mut answer, pools, awaited) = {
        let views = app.ports.reads.views();
        let host_name = ComputeView::new(&views, views.last_accepted_at()).host(host);
        let pools = views
            .compute
            .inventory()
            .host(host)
            .map(|known| known.capabilities.pools.clone())
            .unwrap_or_default();
        let answer = PoolAdoption {
            log_index: views.applied().get(),
            host: host_name,
            ..PoolAdoption::default()
        };
        (
            answer,
            pools,
            views.compute.inventory().pools_to_adopt(host).to_vec(),
        )
    };
    if let Some(pool) = pools.iter().find(|pool| is_pool_at_path(pool, &path)) {
        return respond::json(
            StatusCode::ACCEPTED,
            &PoolAdoption {
                pool: pool.name.clone(),
                ..answer
            },
        );
    }
    let mut default_names = std::iter::once(ADOPTED.to_owned())
        .chain((2..=pools.len() + 1).map(|n| format!("{ADOPTED}-{n}")));
    let free_name = default_names.find(|name| pools.iter().all(|pool| pool.name != *name));
    // A reinstalled host gets its servers back only in a pool of the old name.
    let only_awaited_pool = if awaited.len() == 1 {
        awaited.first()
    } else {
        None
    };
    let former_name = awaited
        .iter()
        .find(|pool| is_pool_at_path(pool, &path))
        .or(only_awaited_pool)
        .map(|pool| pool.name.clone());
    answer.pool = name.or(former_name).or(free_name).unwrap_or_default();
    let command = RemoteCommand::AdoptPool {
        pool: PoolRef {
            host,
            pool: answer.pool.clone(),
        },
        path,
    };
    let started = start_task(&app, &write, ComputeCommand::Remote(command)).await?;
    respond::json(
        StatusCode::ACCEPTED,
        &PoolAdoption {
            log_index: started.log_index,
            task: started.task,
            ..answer
        },
    )
}

/// Whether a pool is at `path`. For a shared pool, `path` names its Ceph pool, as in `storage
/// init`.
fn is_pool_at_path(pool: &Pool, path: &str) -> bool {
    let in_ceph = if pool.kind == StoreKind::Rbd {
        pool.location.split_once('/')
    } else {
        None
    };
    pool.location.trim_end_matches('/') == path.trim_end_matches('/')
        || in_ceph.is_some_and(|(_, in_ceph)| in_ceph == path)
}

/// Asks the host of the pool in the path which servers it stores. Data that the cluster keeps for
/// an image or for a source is left out.
async fn fetch_stored_servers(
    call: &mut Call,
    host: Option<&str>,
) -> Result<(PoolRef, Vec<StoredServer>), ApiError> {
    require_all_customers(call.rights()?)?;
    call.catch_up_with_log().await;
    let app = call.app.clone();
    let pool = call.path_value("name").to_owned();
    let place = PoolRef {
        host: named_or_local_host(&app, host)?,
        pool,
    };
    if app
        .ports
        .reads
        .views()
        .compute
        .inventory()
        .pool(&place)
        .is_none()
    {
        return Err(Refused::NotFound("pool", place.pool).into());
    }
    // Reading an image in Ceph means mounting it, so read only the one that the path names.
    let is_shared = app
        .ports
        .reads
        .views()
        .compute
        .inventory()
        .is_shared(&place);
    let image_pool_name = if is_shared {
        ServerId::parse(call.path_value("id")).map(|id| image_pool(&place.pool, id))
    } else {
        None
    };
    let pool_to_read = PoolRef {
        host: place.host,
        pool: image_pool_name.unwrap_or_else(|| place.pool.clone()),
    };
    let mut holdings = app
        .ports
        .engines
        .stored_servers(pool_to_read)
        .await
        .map_err(api_error)?;
    let compute = &app.ports.reads.views().compute;
    let is_known_to_cluster = |id: ServerId| {
        compute.inventory().server(id).is_some() || !compute.inventory().points_of(id).is_empty()
    };
    holdings.retain(|stored| !(is_shared && is_known_to_cluster(stored.server)));
    holdings.retain(|stored| {
        compute.sites().source_server(stored.server).is_none()
            && compute
                .inventory()
                .images()
                .all(|added| added.image.id.snapshot().0 != stored.server)
    });
    Ok((place, holdings))
}

async fn list_holdings(
    mut call: Call,
    query: UrlQuery<HoldingQuery>,
) -> Result<Reply<List<dto::Holding>>, ApiError> {
    let HoldingQuery { host } = call.query(query)?;
    let (place, holdings) = fetch_stored_servers(&mut call, host.as_deref()).await?;
    let now = call.app.ports.reads.now();
    let views = call.app.ports.reads.views();
    let items = holdings.iter().map(|stored| {
        AdoptionCandidate {
            compute: &views.compute,
            place: &place,
            stored,
        }
        .to_holding()
    });
    respond::json(
        StatusCode::OK,
        &List::whole(items.collect(), views.applied(), now),
    )
}

/// A server's data in a pool, beside what the log knows of it.
#[derive(Clone, Copy)]
struct AdoptionCandidate<'a> {
    compute: &'a Compute,
    place: &'a PoolRef,
    stored: &'a StoredServer,
}

impl<'a> AdoptionCandidate<'a> {
    /// The volume's manifest, or else the newest manifest of a copy.
    fn manifest(self) -> Option<&'a Manifest> {
        self.stored
            .copies
            .iter()
            .rev()
            .find_map(|copy| copy.manifest.as_ref())
    }

    /// The server's settings in the log, even if the log has only backups of the server.
    fn spec_in_log(self) -> Option<&'a ServerSpec> {
        let listed = self
            .compute
            .inventory()
            .points_of(self.stored.server)
            .last()
            .map(|point| &point.profile);
        self.compute
            .inventory()
            .server(self.stored.server)
            .map(|server| &server.profile)
            .or(listed)
    }

    fn is_known(self) -> bool {
        self.compute
            .inventory()
            .server(self.stored.server)
            .is_some()
    }

    /// Whether the pool has a volume that the cluster is neither removing nor testing.
    fn has_volume(self) -> bool {
        let mut leftover = self
            .compute
            .inventory()
            .leftovers()
            .map(|(leftover, _)| leftover)
            .filter(|leftover| leftover.server == self.stored.server);
        self.stored.copies.iter().any(|copy| copy.point.is_none())
            && leftover.all(|leftover| matches!(leftover.remains, LeftoverKind::Snapshot(_)))
            && self
                .compute
                .inventory()
                .open_tasks()
                .all(|task| task.id.get() != self.stored.server.get())
    }

    /// Whether the pool has an old volume of a server that lives on another host.
    fn has_old_volume(self) -> bool {
        let elsewhere = self
            .compute
            .inventory()
            .server(self.stored.server)
            .filter(|server| server.place.host != self.place.host);
        elsewhere.is_some() && self.has_volume()
    }

    /// The snapshots that the cluster does not list, and is neither making nor removing.
    fn new_copies(self) -> impl Iterator<Item = (RecoveryPointId, &'a StoredCopy)> {
        let is_new = move |id: RecoveryPointId| {
            self.compute
                .inventory()
                .point(self.stored.server, id, self.place)
                .is_none()
                && self
                    .compute
                    .inventory()
                    .leftovers()
                    .all(|(leftover, _)| leftover.remains != LeftoverKind::Snapshot(id))
                && self
                    .compute
                    .inventory()
                    .open_tasks()
                    .all(|task| task.point() != id && task.second_snapshot_id() != id)
        };
        self.stored
            .copies
            .iter()
            .filter_map(move |copy| Some((copy.point.filter(|id| is_new(*id))?, copy)))
    }

    fn spec(self) -> ServerSpec {
        let described = if self.is_known() {
            None
        } else {
            self.manifest().map(Manifest::to_server_spec)
        };
        described
            .or_else(|| self.spec_in_log().cloned())
            .unwrap_or_else(|| ServerSpec {
                name: self.proposed_name(),
                customer: SYSTEM.to_owned(),
                engine: self.stored.engine,
                origin: ADOPTED.to_owned(),
                memory_bytes: ASSUMED_MEMORY_BYTES,
                may_emulate: false,
                grace_seconds: DEFAULT_GRACE,
                nics: Vec::new(),
                exclusion: BackupExclusion::Never,
                rules: OwnRules::default(),
                options: Vec::new(),
            })
    }

    /// The first label of the guest's host name, if that is a valid and unused server name.
    fn proposed_name(self) -> String {
        let label = self
            .stored
            .host_name
            .as_deref()
            .and_then(|name| name.trim().split('.').next());
        let label = label.map(str::to_ascii_lowercase).filter(|name| {
            is_valid_name(name) && self.compute.inventory().server_named(name).is_none()
        });
        label.unwrap_or_else(|| format!("{ADOPTED}-{:.8}", self.stored.server.to_string()))
    }

    fn network(self, recorded: &ManifestAddress) -> HoldingNetwork {
        let holds_address = self
            .compute
            .networks()
            .all()
            .any(|network| network.range.contains(&recorded.address.addr()));
        HoldingNetwork {
            // Check the name, since users paste it into a shell.
            name: if is_valid_name(&recorded.network.to_ascii_lowercase()) {
                recorded.network.clone()
            } else {
                ADOPTED.to_owned()
            },
            range: recorded.address.trunc().to_string(),
            gateway: recorded.gateway.map(|gateway| gateway.to_string()),
            exists: holds_address || self.compute.networks().network(&recorded.network).is_some(),
        }
    }

    fn to_holding(self) -> dto::Holding {
        let spec = self.spec();
        let nics = self
            .manifest()
            .into_iter()
            .flat_map(|manifest| &manifest.nics);
        let mut networks = Vec::from_iter(
            nics.flat_map(|nic| &nic.addresses)
                .map(|address| self.network(address)),
        );
        networks.dedup();
        dto::Holding {
            id: self.stored.server.to_string(),
            name: escape_for_display(&format!("{:.64}", spec.name)),
            described: self.manifest().is_some() || self.spec_in_log().is_some(),
            known: self.is_known(),
            has_volume: self.has_volume(),
            has_old_volume: self.has_old_volume(),
            new_copies: self.new_copies().count(),
            engine: spec.engine.name().into(),
            memory_bytes: spec.memory_bytes,
            networks,
        }
    }

    /// The new copies, the oldest first. One without a manifest gets `default_spec`.
    fn copies(self, default_spec: &ServerSpec, cluster: ClusterId) -> Vec<FoundRecoveryPoint> {
        let manifests = Manifests {
            servers: self.compute.servers(),
            cluster,
        };
        let found = self.new_copies().map(
            |(
                point,
                StoredCopy {
                    made_at, manifest, ..
                },
            )| FoundRecoveryPoint {
                server: self.stored.server,
                point,
                taken_at: manifest
                    .as_ref()
                    .map_or(*made_at, |manifest| manifest.taken_at),
                label: manifest
                    .as_ref()
                    .and_then(|manifest| manifest.label.clone()),
                spec: manifest.as_ref().map_or_else(
                    || default_spec.clone(),
                    |manifest| manifests.spec_in(manifest),
                ),
                bytes: None,
            },
        );
        let mut copies = Vec::from_iter(found);
        copies.sort_by_key(|copy| copy.taken_at);
        copies
    }
}

async fn adopt_holding(
    mut call: Call,
    body: JsonBody<PostHolding>,
) -> Result<Reply<HoldingAdopted>, ApiError> {
    let PostHolding {
        host,
        name,
        memory_bytes,
        network,
        isolated,
        start,
        keep_settings,
    } = call.json(body).await?;
    let (place, holdings) = fetch_stored_servers(&mut call, host.as_deref()).await?;
    let app = call.app.clone();
    let write = call.idempotent_write()?;
    let requested_id = call.path_value("id").to_owned();
    let stored = holdings
        .iter()
        .find(|stored| ServerId::parse(&requested_id) == Some(stored.server));
    let stored = stored.ok_or(Refused::NotFound("virtual server", requested_id))?;
    let (mut spec, is_new_server, left_behind, mut index) = {
        let views = app.ports.reads.views();
        let candidate = AdoptionCandidate {
            compute: &views.compute,
            place: &place,
            stored,
        };
        (
            candidate.spec(),
            candidate.has_volume() && !candidate.is_known(),
            candidate.has_old_volume(),
            views.applied(),
        )
    };
    spec.name = name.unwrap_or(spec.name);
    spec.memory_bytes = memory_bytes.unwrap_or(spec.memory_bytes);
    let remote_body = |command| CommandBody::compute(ComputeCommand::Remote(command));
    // The server comes first: its labelled snapshots would become backups without it.
    if is_new_server {
        let nic = nic_for(
            !spec.nics.is_empty(),
            NicRequest {
                network,
                ..NicRequest::default()
            },
            isolated,
        )?;
        let new = IncomingServer {
            spec: spec.clone(),
            name: None,
            customer: None,
            nic,
            is_on: start,
        };
        let command = match keep_settings {
            true => RemoteCommand::KeepSettings(Trusted::Adopt(
                place.clone(),
                stored.server,
                stored.epoch,
                Box::new(new),
            )),
            false => RemoteCommand::AdoptServer {
                pool: place.clone(),
                id: stored.server,
                epoch: stored.epoch,
                server: Box::new(new),
            },
        };
        index = write.submit(&app.ports, remote_body(command)).await?;
    }
    if left_behind {
        let command = CommandBody::compute(ComputeCommand::LeaveBehind {
            pool: place.clone(),
            server: stored.server,
        });
        index = write.submit(&app.ports, command).await?;
    }
    let requested_spec = spec.clone();
    let copies = {
        let compute = &app.ports.reads.views().compute;
        spec = compute
            .inventory()
            .server(stored.server)
            .map_or(spec, |server| server.profile.clone());
        AdoptionCandidate {
            compute,
            place: &place,
            stored,
        }
        .copies(&spec, app.ports.engines.cluster())
    };
    for chunk in copies.chunks(FoundRecoveryPoint::MAX) {
        let part = write.part_named(&Vec::from_iter(
            chunk.iter().flat_map(|copy| copy.point.get()),
        ));
        index = part
            .submit(
                &app.ports,
                remote_body(RemoteCommand::AdoptPoints {
                    pool: place.clone(),
                    points: chunk.to_vec(),
                }),
            )
            .await?;
    }
    let listed = count_listed(&app.ports.reads.views().compute, &place, &copies);
    let name = escape_for_display(&spec.name);
    respond::json(
        StatusCode::OK,
        &HoldingAdopted {
            log_index: index.get(),
            name,
            server: is_new_server,
            left_behind,
            dropped: settings_not_kept(&requested_spec, &spec, false),
            ..listed
        },
    )
}

/// Counts how the log has listed these copies.
fn count_listed(
    compute: &Compute,
    place: &PoolRef,
    copies: &[FoundRecoveryPoint],
) -> HoldingAdopted {
    let mut listed = HoldingAdopted::default();
    for point in copies
        .iter()
        .filter_map(|copy| compute.inventory().point(copy.server, copy.point, place))
    {
        if let SnapshotPurpose::Backup(dataset) = &point.purpose {
            listed.backups += 1;
            listed.dataset = Some(dataset.clone());
            listed.newest_backup = Some(point.id.to_string());
        } else {
            listed.snapshots += 1;
        }
    }
    listed
}
