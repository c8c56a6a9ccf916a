#![expect(unused, reason = "not built yet")]
use super::Service;
use super::session::Session;
use crate::stores::CallContext;
use engine_protocol::Fence;
use log_format::event::Problem;
use log_format::ids::PointId;

impl Service {
    pub(super) fn replace_volume(
        &self,
        fence: Fence,
        pool: &str,
        point: PointId,
        context: &CallContext,
    ) -> Result<(), Problem> {
        Err(crate::problem::invalid(crate::UNKNOWN_REQUEST))
    }
}
