#![expect(unused, reason = "not built yet")]
use super::Service;
use super::session::Session;
use crate::stores::CallContext;
use log_format::event::Problem;
use log_format::ids::ImageId;

impl Service {
    pub(super) fn add_image(
        &self,
        image: ImageId,
        pool: &str,
        source: &str,
        context: &CallContext,
    ) -> Result<u64, Problem> {
        Err(crate::problem::invalid(crate::UNKNOWN_REQUEST))
    }
    pub(super) fn export_image(&self, image: ImageId, pool: &str, session: &Session) -> Result<(), Problem> {
        Err(crate::problem::invalid(crate::UNKNOWN_REQUEST))
    }
    pub(super) fn import_image(&self, image: ImageId, pool: &str, session: &Session) -> Result<(), Problem> {
        Err(crate::problem::invalid(crate::UNKNOWN_REQUEST))
    }
}
