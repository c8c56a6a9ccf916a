//! What hosts ask of the repository and of the site. It follows the product's `compute/sites`, with
//! the same reports to the two logs.

use std::time::Duration;

use engine_protocol::{EpochToken, Manifest, RepositoryRequest, TransferRequest};
use log_format::event::{Limiter, Output, Problem, ProblemCode, Rate, Sealed, StoreKind, Transfer};
use log_format::ids::{ClusterId, HostId, PairingId, SecretId, ServerId, TaskId};
use projections::model::{ComputeCommand, RemoteCommand, RemoteReport};
use projections::servers::FoundRecoveryPoint;
use projections::servers::plan::manifests::{Manifests, found_copy};
use projections::servers::plan::remote::{RemoteStep, remote_step};
use projections::sites::{NewInvitation, Pairing, SourceChange};

use super::cluster::Power;
use super::world::{Side, World};
use crate::servers::engine::problem;

/// The site's name at the source.
pub(super) const SITE: &str = "offsite";
/// The source's name at the site.
pub(super) const SOURCE: &str = "main";
pub(super) const SITE_HOST: HostId = HostId::new(1);
pub(super) const CLUSTER: ClusterId = ClusterId::new([7; 16]);
const PAIRING: PairingId = PairingId::new([0x5a; 16]);
/// How often the source's leader polls the site, as in the product.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Link {
    pub(super) is_cut: bool,
    /// Since when the site answers the source's hosts.
    pub(super) up_since: Option<Duration>,
    /// When the source's leader last polled the site, and when it does so next.
    pub(super) poll_times: (Duration, Duration),
}

/// Converts a server's id at the source to its id at the site, or the reverse.
pub(super) fn counterpart_id(id: ServerId) -> ServerId {
    ServerId::new(
        (u128::from_be_bytes(id.get()) ^ u128::from_be_bytes(PAIRING.get())).to_be_bytes(),
    )
}

pub(super) const fn dummy_secret() -> Sealed {
    Sealed {
        key: SecretId::new([1; 16]),
        bytes: Vec::new(),
    }
}

fn refused(reason: String) -> Problem {
    Problem::new(ProblemCode::Invalid, reason)
}

fn sent_output() -> Output {
    let rate = Rate {
        bytes: 1,
        millis: 1,
        busy_millis: 1,
        limiter: Limiter::TooLittleData,
    };
    Output::Sent(Transfer {
        base: None,
        fallback: None,
        resumed_from: 0,
        rate,
    })
}

impl World {
    pub(super) fn pair(&mut self) {
        let name = SOURCE.to_owned();
        let secret_hash = [1; 32];
        let pin = [2; 32];
        let host = SITE_HOST;
        let policy = SourceChange::default();
        let invitation = NewInvitation {
            name,
            id: PAIRING,
            key: dummy_secret(),
            secret_hash,
            host,
            customer: None,
            policy,
        };
        let pairing = Pairing {
            id: PAIRING,
            key: dummy_secret(),
            pin,
            address: "site:7100".to_owned(),
        };
        let map = RemoteCommand::MapNetwork {
            source: SOURCE.to_owned(),
            network: "lan".to_owned(),
            local_network: Some("lan".to_owned()),
        };
        if self
            .submit_compute(
                Side::Site,
                "site invite main",
                ComputeCommand::Remote(RemoteCommand::Invite(invitation)),
            )
            .is_ok()
        {
            drop(self.site.submit_remote_report(RemoteReport::Paired {
                site: SOURCE.to_owned(),
                secret_hash,
                pin,
            }));
            let add = RemoteCommand::AddSite {
                name: SITE.to_owned(),
                pairing,
            };
            drop(self.submit_compute(
                Side::Source,
                "site add offsite",
                ComputeCommand::Remote(add),
            ));
            drop(self.submit_compute(
                Side::Site,
                "site map main lan --to lan",
                ComputeCommand::Remote(map),
            ));
        }
    }

    /// Whether both clusters have the pairing.
    pub(super) fn is_paired(&self) -> bool {
        self.source.state().sites().site(SITE).is_some()
            && self
                .site
                .state()
                .sites()
                .site(SOURCE)
                .is_some_and(|state| state.site.pin.is_some())
    }

    fn reaches_site(&self, host: HostId) -> bool {
        self.link.up_since.is_some()
            && self
                .source
                .machine_matches(host, |machine| machine.is_connected())
    }

    /// Answers the source's queries and remote steps, and polls the site when that is due.
    pub(super) fn serve_link(&mut self) {
        let is_up = !self.link.is_cut
            && self
                .site
                .machine_matches(SITE_HOST, |machine| machine.power == Power::On)
            && self.is_paired();
        self.link.up_since = is_up.then(|| self.link.up_since.unwrap_or(self.now));
        for (host, site) in Vec::from_iter(
            self.source
                .site
                .external_requests
                .site_queries
                .keys()
                .cloned(),
        ) {
            let taken = if self.reaches_site(host) {
                self.site
                    .state()
                    .failover()
                    .servers_taken_over_from(SOURCE)
                    .map(|server| counterpart_id(server.id))
                    .collect()
            } else {
                Vec::new()
            };
            self.source
                .site
                .external_requests
                .site_queries
                .insert((host, site), Some(taken));
        }
        let waiting = self
            .source
            .site
            .external_requests
            .steps
            .iter()
            .filter(|(_, result)| result.is_none());
        for (host, task) in Vec::from_iter(waiting.map(|(step, _)| *step)) {
            let result = self.run_remote_step(host, task).transpose();
            self.source
                .site
                .external_requests
                .steps
                .insert((host, task), result);
        }
        if !self.source.has_leader() {
            // A new leader has decided on its first runs before the site answers it.
            self.link.poll_times.1 = self.now + POLL_INTERVAL / 2;
        } else if self.link.poll_times.1 <= self.now
            && self.source.state().sites().site(SITE).is_some()
        {
            self.link.poll_times.1 = self.now + POLL_INTERVAL;
            if self.link.up_since.is_some() {
                self.report_to_site(None);
                self.link.poll_times.0 = self.now;
            }
            self.poll_site();
        }
    }

    /// Reports the failbacks to the site, and records which servers it runs. Returns whether it
    /// answers.
    pub(super) fn poll_site(&mut self) -> bool {
        let open = self.source.state().failover().failbacks_from(SITE);
        let returned = self.source.state().sites().returned_from(SITE);
        let is_up = self.link.up_since.is_some() && self.site.has_leader() && self.is_paired();
        let open = Vec::from_iter(open.into_iter().map(counterpart_id));
        let done = Vec::from_iter(
            returned
                .iter()
                .map(|(id, last)| (counterpart_id(*id), *last)),
        );
        if is_up {
            for _ in 0..=done.len() {
                let site = SOURCE.to_owned();
                let open = open.clone();
                let done = done.clone();
                drop(
                    self.site
                        .submit_remote_report(RemoteReport::Failbacks { site, open, done }),
                );
            }
        }
        let taken = self
            .site
            .state()
            .failover()
            .servers_taken_over_from(SOURCE)
            .map(|server| counterpart_id(server.id))
            .collect();
        let taken_over = is_up
            .then_some(taken)
            .ok_or_else(|| problem(ProblemCode::TargetUnreachable));
        drop(
            self.source
                .submit_remote_report(RemoteReport::SiteAnswered {
                    site: SITE.to_owned(),
                    reported: returned,
                    taken_over,
                }),
        );
        if is_up {
            self.report_site_power_to_source();
        }
        is_up
    }

    /// The result of a step that leaves the cluster; `None`: it has to wait.
    fn run_remote_step(&mut self, host: HostId, task: TaskId) -> Result<Option<Output>, Problem> {
        let compute = self.source.state_at(host);
        let step = compute.inventory().task(task).and_then(|task| {
            remote_step(
                Manifests {
                    servers: compute.servers(),
                    cluster: CLUSTER,
                },
                task,
            )
        });
        match step.ok_or_else(|| problem(ProblemCode::Missing))? {
            RemoteStep::InRepository(_, request) => self.use_repository(host, request).map(Some),
            _ if !self.reaches_site(host) => Err(problem(ProblemCode::TargetUnreachable)),
            RemoteStep::Send {
                transfer,
                manifest,
                store,
                keep,
                ..
            } => self
                .send_point_to_site(host, &transfer, &manifest, store, keep)
                .map(Some),
            RemoteStep::Fetch {
                transfer, is_last, ..
            } => self.fetch_point_from_site(host, &transfer, is_last),
        }
    }

    fn use_repository(
        &mut self,
        host: HostId,
        request: RepositoryRequest,
    ) -> Result<Output, Problem> {
        let missing = || problem(ProblemCode::Missing);

        match request {
            RepositoryRequest::Tidy {
                expired,
                maintenance,
                ..
            } => self
                .repository
                .retain(|id, _| maintenance.keeps_all || !expired.contains(id)),
            RepositoryRequest::Upload {
                pool,
                snapshot,
                manifest,
                ..
            } => {
                let data = self.source.store(host, &pool, manifest.id)?.snapshot(
                    &pool,
                    manifest.id,
                    snapshot,
                )?;
                self.repository
                    .insert(manifest.point.ok_or_else(missing)?, data);
                return Ok(Output::Uploaded(1));
            }
            RepositoryRequest::Restore {
                epoch_token,
                pool,
                point,
                ..
            } => {
                let engine = self
                    .source
                    .site
                    .engines
                    .get_mut(&host)
                    .ok_or_else(missing)?;
                engine.fill_volume(
                    &mut self.source.site.ceph,
                    epoch_token,
                    &pool,
                    *self.repository.get(&point).ok_or_else(missing)?,
                )?;
            }
            RepositoryRequest::Find { point, .. } => {
                _ = self.repository.get(&point).ok_or_else(missing)?
            }
            // The sequences roll back only to snapshots in pools.
            RepositoryRequest::Replace { .. } => return Err(problem(ProblemCode::Invalid)),
        }
        Ok(Output::Done)
    }

    fn send_point_to_site(
        &mut self,
        host: HostId,
        transfer: &TransferRequest,
        manifest: &Manifest,
        store: StoreKind,
        keep: u16,
    ) -> Result<Output, Problem> {
        let missing = || problem(ProblemCode::Missing);
        if !self
            .source
            .state_at(host)
            .sites()
            .returned_from(SITE)
            .is_empty()
        {
            self.poll_site();
        }
        if self.source.is_following_leader(host) {
            self.report_to_site(Some(manifest.id));
        }
        let pool = &transfer.from_pool;
        let server = transfer.epoch_token.server;
        let data = self
            .source
            .store(host, pool, server)?
            .snapshot(pool, server, transfer.point)?;
        let copy = found_copy(manifest, Some(1)).ok_or_else(missing)?;
        let copy = Box::new(FoundRecoveryPoint {
            server: counterpart_id(copy.server),
            ..copy
        });
        let site = SOURCE.to_owned();
        self.site
            .submit_remote_report(RemoteReport::Offered {
                site: site.clone(),
                copy: copy.clone(),
                store,
                keep,
            })
            .map_err(refused)?;
        let source_server = self
            .site
            .state()
            .sites()
            .source_server(copy.server)
            .cloned()
            .ok_or_else(missing)?;
        if let Some((point, place)) = source_server
            .expected
            .filter(|(point, _)| *point == copy.point)
        {
            let engine = self.site.engine(place.host).ok_or_else(missing)?;
            engine.admit_epoch(EpochToken {
                server: copy.server,
                epoch: source_server.epoch,
            })?;
            engine
                .disk
                .snapshots
                .insert((place.pool, copy.server, point), data);
        }
        self.site
            .submit_remote_report(RemoteReport::Received {
                site,
                copy,
                answers_sip: true,
                keep,
            })
            .map_err(refused)?;
        Ok(sent_output())
    }

    fn fetch_point_from_site(
        &mut self,
        host: HostId,
        transfer: &TransferRequest,
        is_last: bool,
    ) -> Result<Option<Output>, Problem> {
        let server = counterpart_id(transfer.epoch_token.server);
        let point = transfer.point;
        self.site
            .submit_remote_report(RemoteReport::SnapshotWanted {
                site: SOURCE.to_owned(),
                server,
                point,
                is_last,
            })
            .map_err(refused)?;
        let state = self.site.state();
        let snapshot = state
            .inventory()
            .server(server)
            .and_then(|known| state.inventory().point(server, point, &known.place));
        let Some(data) = snapshot.and_then(|snapshot| self.point_contents(Side::Site, snapshot))
        else {
            return Ok(None);
        };
        let engine = self
            .source
            .engine(host)
            .ok_or_else(|| problem(ProblemCode::Missing))?;
        engine.admit_epoch(transfer.epoch_token)?;
        let store = self
            .source
            .store(host, &transfer.to_pool, transfer.epoch_token.server)?;
        store.snapshots.insert(
            (transfer.to_pool.clone(), transfer.epoch_token.server, point),
            data,
        );
        self.report_site_power_to_source();
        Ok(Some(sent_output()))
    }
}
