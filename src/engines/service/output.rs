#![expect(unused, reason = "not built yet")]
use super::Service;
use super::session::Session;
use crate::stores::CallContext;
use log_format::event::Problem;
use log_format::ids::VpsId;

impl Service {
    pub(super) fn send_output(&self, vps: VpsId, follows: bool, session: &Session) -> Result<(), Problem> {
        Err(crate::problem::invalid(crate::UNKNOWN_REQUEST))
    }
}
