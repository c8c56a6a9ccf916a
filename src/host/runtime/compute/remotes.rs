//! Gives the API and the steps of tasks access to repositories and sites, which are outside the
//! cluster.

use api::ports::{DraftInvitation, Remotes, SiteInventory, SubmitError};
use engine_protocol::{RepositoryAccess, StoredServer};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use log_format::event::{AcmeSettings, Output, PoolRef, Problem, ProblemCode, Rate, Sealed};
use log_format::ids::{ClusterId, HostId, PairingId, TaskId};
use projections::access::{Caller, HOUSEKEEPING};
use projections::model::{CommandBody, ComputeCommand, RemoteReport};
use projections::servers::plan::manifests::Manifests;
use projections::servers::plan::remote::{RemoteStep, remote_step};
use projections::sites::Pairing;

use super::host::EngineHost;
use super::sites::wire::SiteRequest;

impl EngineHost {
    /// Submits a report about a repository or site, and returns once this host's read models have
    /// the result.
    pub(crate) async fn report_remote(&self, report: RemoteReport) -> Result<(), Problem> {
        self.submit_and_await(ComputeCommand::RemoteReport(report))
            .await
    }

    /// Submits a command, and returns once this host has applied its events.
    pub(super) async fn submit_and_await(&self, command: ComputeCommand) -> Result<(), Problem> {
        let body = CommandBody::compute(command);
        let unavailable = || {
            Problem::new(
                ProblemCode::TargetUnreachable,
                "the cluster has no leader now",
            )
        };
        match self.host.submit(HOUSEKEEPING, Caller::SYSTEM, body).await {
            Ok(_) => self
                .host
                .catch_up_with_leader()
                .await
                .map(drop)
                .ok_or_else(unavailable),
            Err(SubmitError::Rejected(refusal)) => {
                let code = if refusal.code == "quota_exceeded" {
                    ProblemCode::NoSpace
                } else {
                    ProblemCode::Invalid
                };
                Err(Problem::new(code, refusal.detail))
            }
            Err(SubmitError::NoLeader { .. } | SubmitError::Busy | SubmitError::Unknown) => {
                Err(unavailable())
            }
        }
    }

    /// Carries out the current step of a task that needs a repository or a site.
    pub(super) async fn run_remote_step(&self, task: TaskId) -> Result<Output, Problem> {
        let step = {
            let compute = &self.host.views().compute;
            let manifests = Manifests {
                servers: compute.servers(),
                cluster: self.host.identity.cluster,
            };
            compute
                .inventory()
                .task(task)
                .and_then(|task| remote_step(manifests, task))
        };
        match step.ok_or_else(|| {
            Problem::new(ProblemCode::Missing, "its server, pool or target is gone")
        })? {
            RemoteStep::InRepository(dataset, request) => {
                self.run_repository_step(task, dataset, request).await
            }
            RemoteStep::Send {
                site,
                transfer,
                manifest,
                store,
                keep,
            } => self
                .send_to_site(
                    &site,
                    &transfer,
                    SiteRequest::Copy {
                        manifest,
                        store,
                        keep,
                    },
                )
                .await
                .map(Output::Sent),
            RemoteStep::Fetch {
                site,
                transfer,
                is_last,
            } => self
                .fetch_from_site(&site, transfer, is_last)
                .await
                .map(Output::Sent),
        }
    }
}

impl Remotes for EngineHost {
    fn cluster(&self) -> ClusterId {
        self.host.identity.cluster
    }

    fn draft_invitation(
        &self,
        id: Option<PairingId>,
        host: HostId,
        address: Option<String>,
    ) -> BoxFuture<'_, Result<DraftInvitation, Problem>> {
        self.new_invitation(id, host, address).boxed()
    }

    fn pair(
        &self,
        invitation: String,
        id: Option<PairingId>,
    ) -> BoxFuture<'_, Result<Pairing, Problem>> {
        async move { self.accept_invitation(&invitation, id).await }.boxed()
    }

    fn inventory(&self, site: String) -> BoxFuture<'_, Result<SiteInventory, Problem>> {
        async move { self.points_at_site(&site).await }.boxed()
    }

    fn refresh_site(&self, site: String) -> BoxFuture<'_, Result<(), Problem>> {
        async move { self.poll_site(&site).await }.boxed()
    }

    fn measure_site(&self, site: String) -> BoxFuture<'_, Result<Rate, Problem>> {
        async move { self.measure_link_to_site(&site).await }.boxed()
    }

    fn register_acme(
        &self,
        settings: AcmeSettings,
        binding: Option<(String, String)>,
    ) -> BoxFuture<'_, Result<Sealed, String>> {
        self.register_account(settings, binding)
            .map(|key| key.map_err(|error| format!("{error:#}")))
            .boxed()
    }

    fn check_repository(&self, location: String) -> BoxFuture<'_, Result<(), Problem>> {
        async move { self.check_repository_address(&location).await }.boxed()
    }

    fn repository_access(
        &self,
        dataset: String,
    ) -> BoxFuture<'_, Result<RepositoryAccess, Problem>> {
        async move { self.repository_access_for(&dataset).await }.boxed()
    }

    fn stored_servers(&self, place: PoolRef) -> BoxFuture<'_, Result<Vec<StoredServer>, Problem>> {
        self.stored_servers_of(place).boxed()
    }
}
