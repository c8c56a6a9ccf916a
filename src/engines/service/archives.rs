//! Serves the requests about manifests, archives and adopted pools.

use engine_protocol::{ArchiveRequest, ArchiveSession, EngineResponse};
use log_format::event::Problem;

use super::Service;
use super::session::Session;
use crate::problem::missing;
use crate::stores::CallContext;

impl Service {
    pub(super) fn execute_archive_request(
        &self,
        _request: ArchiveRequest,
        _context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        Err(missing("this service has no archives"))
    }

    pub(super) fn serve_archive(&self, _request: ArchiveSession, _session: &Session) -> Result<(), Problem> {
        Err(missing("this service has no archives"))
    }
}
