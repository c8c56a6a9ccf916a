//! Background task that records this host's sign-ins in the cluster's log, and closes the sessions
//! that the log has ended.

use std::sync::Arc;
use std::time::Duration;

use api::SignInReporter;

use crate::runtime::handle::HostHandle;
use crate::runtime::runner::{BackgroundTask, BackgroundTaskOutcome, Next};

/// How often new sign-ins are recorded, and so how soon other hosts list a new session.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The pause after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(2);

pub(crate) struct SignInTask {
    pub(crate) host: Arc<HostHandle>,
    pub(crate) reporter: SignInReporter,
}

impl BackgroundTask for SignInTask {
    const NAME: &'static str = "sign_ins";

    async fn run_once(&mut self) -> BackgroundTaskOutcome {
        if let Err(error) = self.reporter.run_once(self.host.identity.host).await {
            return BackgroundTaskOutcome::failed(
                Next::After(RETRY_AFTER),
                format!("sign-ins are not in the log yet: {error}"),
            );
        }
        BackgroundTaskOutcome::ok(Next::After(POLL_INTERVAL))
    }
}
