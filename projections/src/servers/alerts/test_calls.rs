//! Servers whose last test call has failed.

use log_format::event::TestCallOccasion;

use crate::common::AlertKind;
use crate::inventory::{AlertContext, AlertTarget, Findings};
use crate::servers::Servers;

pub(crate) fn find(context: AlertContext<'_>, servers: Servers<'_>, findings: &mut Findings) {
    for server in context.inventory.servers().filter(|server| server.is_on) {
        let Some(failed) = servers.test_calls(server.id).failure() else {
            continue;
        };
        let target = AlertTarget::server(server);
        if context
            .alerts
            .is_dismissed_since(&target.id(AlertKind::TestCallFailed), failed.at)
        {
            continue;
        }
        let name = &server.profile.name;
        let text = format!(
            "the test call of {name}{} has failed: {}",
            failed.occasion.describe(),
            failed.call
        );
        let remedy = if failed.occasion == TestCallOccasion::RestoreTest {
            format!(
                "a restored {name} may not connect calls; `palisade backup check {name}` tests its newest backup"
            )
        } else {
            format!(
                "check its dial plan and its RTP ports, and run `palisade server test-call {name}`; \
                 if it has no echo number, add `--off`"
            )
        };
        let alert = target.alert(AlertKind::TestCallFailed, &text, &remedy);
        findings.add(alert, servers.is_test_call_superseded(server, context.now));
    }
}
