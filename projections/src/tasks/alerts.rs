//! Updates that have failed after their command had begun.

use std::collections::BTreeSet;

use log_format::event::BatchItemState;

use crate::common::AlertKind;
use crate::common::times::DAY;
use crate::inventory::{AlertContext, AlertTarget, Findings};

/// An alert stays open for a day, or until a later update of the server reaches its command.
pub(crate) fn find(context: AlertContext<'_>, findings: &mut Findings) {
    let mut seen_servers = BTreeSet::new();
    let recent = context.inventory.batches().rev().filter(|batch| {
        batch.update.is_some() && batch.ended_at.is_none_or(|at| context.now.since(at) < DAY)
    });
    for (batch, item) in
        recent.flat_map(|batch| batch.items.values().map(move |item| (batch, item)))
    {
        let has_run = context
            .inventory
            .update_task_in(batch, item.server)
            .is_some_and(|task| task.may_have_updated());
        if !has_run {
            continue;
        }
        let Some(server) = context.inventory.server(item.server) else {
            continue;
        };
        let is_newest =
            !matches!(item.state, BatchItemState::Running(_)) && seen_servers.insert(item.server);
        let (true, BatchItemState::Failed(problem)) = (is_newest, &item.state) else {
            continue;
        };
        let target = AlertTarget::server(server);
        if context
            .alerts
            .is_dismissed_since(&target.id(AlertKind::UpdateFailed), batch.started_at)
        {
            continue;
        }
        let name = &server.profile.name;
        let id = batch.order.batch.to_string();
        findings.found.push(target.alert(
            AlertKind::UpdateFailed,
            &format!("the update of {name} has failed: {problem}"),
            &format!("its batch has stopped; `palisade server updates {id:.8} --output {name}` shows what was printed"),
        ));
    }
}
