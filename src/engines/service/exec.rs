#![expect(unused, reason = "not built yet")]
use super::Service;
use super::session::Session;
use crate::stores::CallContext;
use engine_protocol::session::Exec;
use log_format::event::Problem;
use log_format::ids::VpsId;

impl Service {
    pub(super) fn exec(&self, vps: VpsId, exec: &Exec, session: &Session) -> Result<u8, Problem> {
        Err(crate::problem::invalid(crate::UNKNOWN_REQUEST))
    }
}
