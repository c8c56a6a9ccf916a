#![expect(unused, reason = "not built yet")]

use super::Service;
use super::session::Session;
use crate::stores::CallContext;
use log_format::event::Problem;

impl Service {
    pub(super) fn relay_sip_reports(&self, session: &Session) -> Result<(), Problem> {
        Err(crate::problem::invalid(crate::UNKNOWN_REQUEST))
    }
}
