//! The database that maps addresses to countries.

use std::sync::Arc;

use api_types::protection::{Geo, GeoChosen};
use api_types::routes::{self, GeoUpdateQuery, UrlQuery};
use http::StatusCode;
use log_format::event::GeoDatabaseChosen;
use projections::model::CommandBody;

use crate::app::App;
use crate::auth::digest;
use crate::dto::geo;
use crate::error::{ApiError, Code};
use crate::ports::{GeoSource, OnSuspiciousDatabase};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::SHOW_GEO, show),
    bind!(routes::UPLOAD_GEO_DATABASE, upload),
    bind!(routes::FETCH_GEO_DATABASE, fetch),
];

async fn show(mut call: Call) -> Result<Reply<Geo>, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let database = context.view(|views| {
        views
            .settings
            .current()
            .geo_database
            .as_ref()
            .map(geo::database)
    });
    context.json(&Geo {
        database,
        attribution: geo::attribution(),
    })
}

/// Imports the database in the request's body.
async fn upload(
    mut call: Call,
    query: UrlQuery<GeoUpdateQuery>,
) -> Result<Reply<GeoChosen>, ApiError> {
    let app = Arc::clone(&call.app);
    let on_suspicious_database = on_suspicious_database(&call, query)?;
    let _import_permit = acquire_import_permit(&app)?;
    let body = &mut call.request.body;
    body.expect_file(&app.limits);
    body.check_content_type(&call.request.headers, &["application/octet-stream"])?;
    let mut bytes = Vec::new();
    body.for_each_chunk(|part| {
        bytes.extend_from_slice(part);
        Ok(())
    })
    .await?;
    call.set_body_hash(digest(&[&bytes]));
    prepare_and_select(call, GeoSource::Upload(bytes), on_suspicious_database).await
}

/// Downloads the database from the URL in the host's configuration.
async fn fetch(call: Call, query: UrlQuery<GeoUpdateQuery>) -> Result<Reply<GeoChosen>, ApiError> {
    let app = Arc::clone(&call.app);
    let on_suspicious_database = on_suspicious_database(&call, query)?;
    let _import_permit = acquire_import_permit(&app)?;
    prepare_and_select(call, GeoSource::Configured, on_suspicious_database).await
}

/// Only one database is imported at a time, since checking it keeps several copies in memory.
fn acquire_import_permit(app: &App) -> Result<impl Drop, ApiError> {
    app.import_permit.try_acquire().map_err(|_| {
        let advice = "this host is importing another file; try again when that is done";
        ApiError::new(Code::Busy, advice).retry_soon()
    })
}

fn on_suspicious_database(
    call: &Call,
    query: UrlQuery<GeoUpdateQuery>,
) -> Result<OnSuspiciousDatabase, ApiError> {
    let GeoUpdateQuery { confirm } = call.query(query)?;
    Ok(if confirm {
        OnSuspiciousDatabase::Accept
    } else {
        OnSuspiciousDatabase::Refuse
    })
}

async fn prepare_and_select(
    call: Call,
    source: GeoSource,
    on_suspicious_database: OnSuspiciousDatabase,
) -> Result<Reply<GeoChosen>, ApiError> {
    let write = call.idempotent_write()?;
    let by = call.actor()?;
    let ports = &call.app.ports;
    let prepared = ports
        .submit
        .prepare_geo_database(source, on_suspicious_database)
        .await;
    let prepared = prepared.map_err(|refusal| ApiError::rejected(&refusal))?;
    let chosen = GeoDatabaseChosen {
        file: prepared.file,
        built_at: prepared.built_at,
        by,
    };
    let index = write
        .submit(ports, CommandBody::ChooseGeoDatabase(chosen.clone()))
        .await?;
    respond::json(
        StatusCode::OK,
        &GeoChosen {
            database: geo::database(&chosen),
            log_index: index.get(),
        },
    )
}
