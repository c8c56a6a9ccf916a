//! The views of servers, alerts and users, as the API shows their past to the provider.

use log_format::time::Timestamp;
use projections::access::Rights;
use projections::model::ReadModels;
use serde::Serialize;
use serde_json::Value;

use super::list_json;
use crate::dto::api_token;
use crate::dto::compute::{ComputeView, Run};
use crate::dto::user;

#[derive(Serialize)]
struct RunOfJob<'a> {
    job: &'a str,
    #[serde(flatten)]
    run: Run,
}

/// See [`super::view`].
pub(super) fn view(
    name: &str,
    views: &ReadModels,
    now: Timestamp,
) -> Option<serde_json::Result<Value>> {
    let compute_view = ComputeView {
        is_past: true,
        ..ComputeView::new(views, now)
    };
    let rights = Rights::all();
    let compute = &views.compute;
    let accounts = &views.accounts;
    Some(match name {
        "servers" => list_json(
            compute
                .inventory()
                .servers()
                .map(|server| compute_view.server(server)),
        ),
        "tasks" => list_json(
            compute
                .inventory()
                .tasks()
                .map(|task| compute_view.task(task)),
        ),
        "jobs" => list_json(
            compute
                .copies()
                .plans()
                .map(|plan| compute_view.schedule(plan, &rights)),
        ),
        "runs" => list_json(compute.copies().plans().flat_map(|plan| {
            plan.runs.iter().rev().map(move |run| RunOfJob {
                job: &plan.schedule.name,
                run: compute_view.run(run),
            })
        })),
        "points" => list_json(
            compute
                .inventory()
                .points()
                .map(|point| compute_view.point(point)),
        ),
        "alerts" => list_json(
            projections::alerts::recorded_alerts(views)
                .iter()
                .map(|alert| compute_view.alert(alert, None, &rights, |_| true)),
        ),
        "users" => list_json(
            accounts
                .users()
                .map(|account| user::user(account, &rights, accounts, now)),
        ),
        "tokens" => list_json(accounts.users().flat_map(|user| {
            accounts
                .tokens_of(user, now)
                .map(move |token| api_token::token(token, user))
        })),
        _ => return None,
    })
}
