//! What the reconciler and the leases ask their host to do.

use engine_protocol::EngineRequest;

use super::leases::Promised;
use crate::inventory::Report;
use crate::servers::plan::actions::{ActionKey, PlannedAction};

/// What the reconciler asks the runtime or the simulator to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Ask the engine service which servers run, and call [`Reconciler::on_observed`].
    Observe,
    /// Carry an action out, submit its report, and call [`Reconciler::on_action_ended`].
    Run(Box<PlannedAction>),
    /// Give up an action that runs.
    Abort(ActionKey),
    /// Have a majority confirm the host's state, and call [`Leases::confirmed`].
    Confirm,
    /// Send this request to the engine service, and call [`Leases::granted`].
    Lease(EngineRequest),
    /// Submit a report once.
    Report(Report),
    /// Ask the site with this name which servers it runs, and call [`Reconciler::on_site_answer`].
    AskSite(String),
    /// Ask these hosts to call [`Reconciler::promise`] with this number of seconds, and call
    /// [`Leases::promised`].
    AskStandbys(u32, Promised),
}
