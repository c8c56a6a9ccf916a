//! What other settings would have done with recent observations, before anything is changed.

use std::time::Duration;

use api_types::protection::{Backtested, PutFirewallSettings};
use api_types::routes::{self, JsonBody, PreviewQuery, UrlQuery};
use http::StatusCode;
use projections::model::backtest::{Backtest, hosts_and_lists, model_from_events};

use super::settings::check_countries_exist;
use crate::dto::backtest::compare_penalties;
use crate::dto::settings::RequestedSettings;
use crate::error::ApiError;
use crate::ports::{Backtested as Judged, IndexOrTime};
use crate::routes::call::Call;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::routes::{past, respond};

/// How far a preview looks back by default.
const DEFAULT_LOOKBACK: Duration = Duration::from_secs(86_400);

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::PREVIEW_SETTINGS, show)];

/// Replays the same observations with the current settings and with those in the body. Both use
/// today's lists, so only the settings make a difference.
async fn show(
    mut call: Call,
    query: UrlQuery<PreviewQuery>,
    body: JsonBody<PutFirewallSettings>,
) -> Result<Reply<Backtested>, ApiError> {
    let PreviewQuery { since } = call.query(query)?;
    let now = call.app.ports.reads.now();
    let since = since
        .map(|since| past::parse_at("since", &since))
        .transpose()?;
    let since = since.unwrap_or(IndexOrTime::Time(now.before(DEFAULT_LOOKBACK)));
    let wanted = RequestedSettings::try_from(call.json(body).await?)?;
    let reads = &call.app.ports.reads;
    let (current, current_hosts_and_lists) = {
        let views = reads.views();
        (
            views.settings.current().clone(),
            hosts_and_lists(&views, now),
        )
    };
    let changes = wanted.changes(&current);
    check_countries_exist(&changes, &current)?;
    let changed_settings = current
        .with_changes(changes, now)
        .map_err(|rejection| ApiError::rejected(&(&rejection).into()))?;
    let model = model_from_events(current_hosts_and_lists);
    let tests = [
        Backtest::new(model.clone(), current),
        Backtest::new(model, changed_settings),
    ];
    let Judged {
        tests,
        since,
        until,
    } = reads
        .backtest(tests, since)
        .await
        .map_err(past::past_error)?;
    let [actual, simulated] = &tests;
    let is_registered = |address| reads.has_registered(address);
    let response = compare_penalties(
        actual.penalties(),
        simulated,
        since,
        until,
        Some(&is_registered),
    );
    respond::json(StatusCode::OK, &response)
}
