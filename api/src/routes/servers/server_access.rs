//! Shared code of the routes that open a session inside a server. It writes an audit record before
//! each session, and ends a session when its caller loses the rights for it.

use std::sync::Arc;
use std::time::Duration;

use engine_protocol::RepositoryAccess;
use engine_protocol::session::SessionRequest;
use log_format::event::{GuestAccess, Privilege, Problem, ProblemCode, RecoveryPoint};
use log_format::ids::{HostId, ServerId};
use projections::access::SYSTEM;
use projections::common::{RefusalText, Refused};
use projections::model::{CommandBody, ComputeCommand};

use crate::app::{App, wait_for_stop};
use crate::auth;
use crate::authorize::VerifiedCredential;
use crate::error::{ApiError, Code};
use crate::ports::GuestSession;
use crate::routes::call::Call;
use crate::stall::StallExemption;
use crate::streams::StreamSlot;
use crate::write::IdempotentWrite;

/// How often the rights of an open session are checked while the log does not change.
const RIGHTS_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A host that has not heard from the leader for this long ends users' sessions, since it would not
/// learn that a token was revoked.
const MAX_TIME_WITHOUT_LEADER: Duration = Duration::from_secs(60);

/// One access of a caller to a server: a command, a copy, or reading its output. It counts
/// towards the caller's limit of open streams.
pub(super) struct ServerAccess {
    pub(in crate::routes) app: Arc<App>,
    server: ServerId,
    /// The server's customer at the start. The session ends if the caller loses access to that
    /// customer, or the server goes to one that the caller cannot access.
    customer: String,
    /// The host of the server, or of the snapshot that is read.
    host: HostId,
    /// The session ends if the caller loses this privilege.
    privilege: Privilege,
    verified_credential: VerifiedCredential,
    write: IdempotentWrite,
    stall_exemption: StallExemption,
    _slot: StreamSlot,
}

impl ServerAccess {
    /// An access to the running server or its volume, and not to a snapshot.
    pub(super) async fn of_server(call: &mut Call) -> Result<Self, ApiError> {
        let id = call.server().await?;
        let found = call
            .app
            .ports
            .reads
            .views()
            .compute
            .inventory()
            .server(id)
            .map(|server| (server.profile.customer.clone(), server.place.host));
        let (customer, host) =
            found.ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?;
        Self::new(call, id, customer, host)
    }

    pub(in crate::routes) fn new(
        call: &mut Call,
        server: ServerId,
        customer: String,
        host: HostId,
    ) -> Result<Self, ApiError> {
        // Some of these routes use GET, which a page of another site can make a browser send.
        auth::check_origin(&call.request.headers, call.app.auth.cookie())?;
        if call.request.method.is_safe() {
            call.charge_audit_record()?; // Other methods have paid as changes.
        }
        // A request with a repeated Idempotency-Key must not open a second session without an audit
        // record of its own.
        call.mark_body_secret()?;
        let verified_credential = call.verified_credential()?;
        let write = call.idempotent_write()?;
        let _slot = call.acquire_stream_slot()?;
        let stall_exemption = call.request.connection.stall_exemption.clone();
        stall_exemption.set(true);
        let app = Arc::clone(&call.app);
        let privilege = Privilege::ServerEnter;
        Ok(Self {
            app,
            server,
            customer,
            host,
            privilege,
            verified_credential,
            write,
            stall_exemption,
            _slot,
        })
    }

    /// Sets the required privilege, if it is not `vps.enter`.
    pub(super) fn with_required_privilege(mut self, privilege: Privilege) -> Self {
        self.privilege = privilege;
        self
    }

    pub(in crate::routes) const fn server(&self) -> ServerId {
        self.server
    }

    /// Records the access, and then opens the session.
    pub(super) async fn record_and_open(
        &self,
        access: GuestAccess,
        request: SessionRequest,
    ) -> Result<GuestSession, ApiError> {
        self.record_access(access).await?;
        self.open_session(request).await
    }

    /// Asks the leader to check the caller's rights and to record the access.
    pub(super) async fn record_access(&self, access: GuestAccess) -> Result<(), ApiError> {
        let command = CommandBody::compute(ComputeCommand::Enter {
            server: self.server,
            access,
        });
        self.write.submit(&self.app.ports, command).await.map(drop)
    }

    /// The credentials of the repository that holds a backup; `None` if a pool holds it.
    pub(super) async fn repository_of(
        &self,
        point: &RecoveryPoint,
    ) -> Result<Option<RepositoryAccess>, ApiError> {
        let dataset = self
            .app
            .ports
            .reads
            .views()
            .compute
            .copies()
            .repository_of(point)
            .cloned();
        let Some(dataset) = dataset else {
            return Ok(None);
        };
        self.app
            .ports
            .engines
            .repository_access(dataset)
            .await
            .map(Some)
            .map_err(api_error)
    }

    /// Opens a session whose audit record has already been written.
    pub(super) async fn open_session(
        &self,
        request: SessionRequest,
    ) -> Result<GuestSession, ApiError> {
        let is_provider = self
            .verified_credential
            .rights(&self.app)
            .is_some_and(|rights| rights.has_access_to(SYSTEM));
        self.app
            .ports
            .engines
            .open_session(self.host, request, is_provider)
            .await
            .map_err(api_error)
    }

    /// Waits until the session must end, and returns the reason.
    pub(super) async fn wait_until_access_ends(&self) -> ApiError {
        let mut applied = self.app.ports.reads.subscribe();
        let mut stop = self.app.stop.clone();
        loop {
            let rights = self.verified_credential.rights(&self.app);
            let Some(rights) = rights.filter(|rights| {
                rights.has(self.privilege) && rights.has_access_to(&self.customer)
            }) else {
                return ApiError::new(
                    Code::Unauthenticated,
                    format!(
                        "your session or token has ended, or has lost the privilege {}",
                        self.privilege.name()
                    ),
                );
            };
            let is_handed_over = self
                .app
                .ports
                .reads
                .views()
                .compute
                .inventory()
                .server(self.server)
                .is_some_and(|server| !rights.has_access_to(&server.profile.customer));
            if is_handed_over {
                return ApiError::new(Code::NotFound, "the server is no longer yours");
            }
            if rights.user.is_some()
                && self.app.ports.reads.cluster().staleness >= MAX_TIME_WITHOUT_LEADER
            {
                return ApiError::new(
                    Code::NoLeader,
                    "this host reaches no leader, so it cannot check your rights",
                );
            }
            tokio::select! {
                waited = tokio::time::timeout(RIGHTS_CHECK_INTERVAL, applied.changed()) => {
                    if matches!(waited, Ok(Err(_))) {
                        break;
                    }
                }
                () = wait_for_stop(&mut stop) => break,
            }
        }
        ApiError::new(Code::Busy, "the host that carries this session is stopping")
    }
}

impl Drop for ServerAccess {
    fn drop(&mut self) {
        self.stall_exemption.set(false);
    }
}

/// The API's error for a session that an engine service has refused, or that has failed.
pub(in crate::routes) fn api_error(Problem { code, detail }: Problem) -> ApiError {
    let code = match code {
        ProblemCode::Missing => Code::NotFound,
        ProblemCode::Invalid => Code::InvalidField,
        ProblemCode::Fenced | ProblemCode::NoSpace | ProblemCode::EngineFailed => Code::Refused,
        ProblemCode::EnginesUnreachable
        | ProblemCode::TargetUnreachable
        | ProblemCode::CopyTimeout
        | ProblemCode::CorruptStream
        | ProblemCode::HostInactive => Code::GuestUnreachable,
    };
    // The detail may quote names that a guest has chosen.
    ApiError::new(
        code,
        RefusalText::from_plain_text(crate::dto::compute::escape_for_display(&detail)),
    )
}
