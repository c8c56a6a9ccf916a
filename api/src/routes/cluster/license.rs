//! The cluster's licence. It limits which hosts may join, so it needs the same privilege as
//! joining.

use api_types::access::Written;
use api_types::cluster::{FetchLicense, LicenseApplied, Licensing, PutLicense};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use log_format::event::{self, LicenseEvent, LicenseRemoved};
use projections::cluster::license_file::{LicenseFile, read_key};
use projections::common::{LicenseRefused, Rejection};
use projections::model::CommandBody;

use crate::app::App;
use crate::dto::license::{active_host_names, licensing};
use crate::dto::shown;
use crate::error::{ApiError, Code};
use crate::ports::LicenseFetchError;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_LICENSE, show),
    bind!(routes::APPLY_LICENSE, upload),
    bind!(routes::REMOVE_LICENSE, remove),
    bind!(routes::FETCH_LICENSE, fetch),
];

/// What a request says beside the file.
struct InstallOptions {
    key: Option<String>,
    force: bool,
}

async fn show(mut call: Call) -> Result<Reply<Licensing>, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let now = context.now();
    context.json(&context.view(|views| licensing(views, now)))
}

async fn upload(
    mut call: Call,
    body: JsonBody<PutLicense>,
) -> Result<Reply<LicenseApplied>, ApiError> {
    let PutLicense { file, key, force } = call.json(body).await?;
    let key = key.as_deref().map(parse_key).transpose()?;
    let file = LicenseFile::read(file.as_bytes()).map_err(Rejection::from)?;
    apply(call, file, InstallOptions { key, force }).await
}

/// Downloads the licence from the licence server in the host's configuration.
async fn fetch(
    mut call: Call,
    body: JsonBody<FetchLicense>,
) -> Result<Reply<LicenseApplied>, ApiError> {
    let FetchLicense { key, force } = call.json(body).await?;
    let key = match key {
        Some(key) => parse_key(&key)?,
        None => current_key(&call.app).await?,
    };
    let bytes = call.app.ports.submit.fetch_license(key.clone()).await.map_err(|error| match error {
        LicenseFetchError::NoServer => ApiError::new(
            Code::NoLicenseServer,
            "this host knows no licence server; set license.url in its palisade.toml, or apply a file (--file FILE)",
        ),
        LicenseFetchError::Failed(why) => ApiError::new(Code::LicenseNotFetched, why),
    })?;
    let file = LicenseFile::read(&bytes).map_err(|why| {
        ApiError::new(
            Code::LicenseNotFetched,
            format!("the licence server's answer is {why}"),
        )
    })?;
    apply(
        call,
        file,
        InstallOptions {
            key: Some(key),
            force,
        },
    )
    .await
}

async fn remove(call: Call) -> Result<Reply<Written>, ApiError> {
    let removed = LicenseRemoved {
        key: String::new(),
        by: call.actor()?,
    };
    respond::written(StatusCode::OK, call.submit(license_command(removed)).await?)
}

async fn apply(
    call: Call,
    file: LicenseFile,
    InstallOptions { key, force }: InstallOptions,
) -> Result<Reply<LicenseApplied>, ApiError> {
    let terms = file.verify().map_err(Rejection::from)?;
    if let Some(wanted) = key.filter(|key| *key != terms.key) {
        return Err(Rejection::from(LicenseRefused::OtherKey {
            wanted,
            found: terms.key,
        })
        .into());
    }
    let before = call.app.ports.reads.views().license.current().cloned();
    let wanted = event::LicenseApplied {
        terms,
        file: file.to_string(),
        forced: force,
        by: call.actor()?,
    };
    let index = call.submit(license_command(wanted)).await?;
    let reads = &call.app.ports.reads;
    let now = reads.now();
    let this_host = reads.cluster().this_host;
    let views = reads.views();
    let applied = LicenseApplied {
        licensing: licensing(&views, now),
        changed: before.as_ref() != views.license.current(),
        host: views
            .hosts
            .get(this_host)
            .map_or_else(|| format!("host {this_host}"), |row| shown(&row.name)),
        active_hosts: active_host_names(&views),
        log_index: index.get(),
    };
    respond::json(StatusCode::OK, &applied)
}

/// The current licence's key. A host that is behind must not refresh a licence that was replaced.
async fn current_key(app: &App) -> Result<String, ApiError> {
    let advice = "this host reaches no leader; try again when a majority of hosts is up";
    app.ports
        .reads
        .confirm()
        .await
        .ok_or_else(|| ApiError::new(Code::NoLeader, advice).retry_soon())?;
    let key = app
        .ports
        .reads
        .views()
        .license
        .current()
        .map(|license| license.terms.key.clone());
    Ok(key.ok_or(Rejection::from(LicenseRefused::NoLicense))?)
}

fn parse_key(text: &str) -> Result<String, ApiError> {
    read_key(text).map_err(|why| ApiError::invalid_field("key", why))
}

fn license_command(wanted: impl Into<LicenseEvent>) -> CommandBody {
    CommandBody::License(Box::new(wanted.into()))
}
