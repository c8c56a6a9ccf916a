#![expect(unused, reason = "not built yet")]
use super::Service;
use super::session::Session;
use crate::stores::CallContext;
use engine_protocol::session::GuestPath;
use log_format::event::Problem;
use log_format::ids::PointId;

impl Service {
    pub(super) fn download(
        &self,
        file: &GuestPath,
        from: Option<(String, PointId)>,
        session: &Session,
    ) -> Result<(), Problem> {
        Err(crate::problem::invalid(crate::UNKNOWN_REQUEST))
    }
    pub(super) fn upload(&self, file: &GuestPath, session: &Session) -> Result<(), Problem> {
        Err(crate::problem::invalid(crate::UNKNOWN_REQUEST))
    }
}
