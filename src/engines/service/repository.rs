//! Serves the requests about restic repositories.

use engine_protocol::{EngineResponse, RepositoryAccess, RepositoryRequest, RepositorySession};
use log_format::event::Problem;

use super::Service;
use super::session::Session;
use crate::problem::missing;
use crate::stores::CallContext;

impl Service {
    pub(super) fn execute_in_repository(
        &self,
        _access: &RepositoryAccess,
        _request: RepositoryRequest,
        _context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        Err(missing("this service has no repositories"))
    }

    pub(super) fn serve_repository(
        &self,
        _access: &RepositoryAccess,
        _request: RepositorySession,
        _session: &Session,
    ) -> Result<(), Problem> {
        Err(missing("this service has no repositories"))
    }
}
