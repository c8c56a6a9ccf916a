//! Partitions.

use std::collections::BTreeMap;

use http::StatusCode;
use log_format::event::{PartitionCreated, PartitionRemoved, Privilege};
use projections::decide::{CommandBody, plain_name};
use serde::Deserialize;
use serde_json::json;
use warp::reply::Response;

use super::call::Call;
use super::respond;
use super::route::Route;
use super::users::present;
use crate::authorize::Permission;
use crate::dto::page::List;
use crate::error::ApiError;

pub(super) const ROUTES: &[Route] = &[
    Route::get("/partitions", |call| Box::pin(list(call))).needs(Permission::SignedIn),
    Route::post("/partitions", |call| Box::pin(add(call))).may(Privilege::PartitionEdit),
    Route::delete("/partitions/{partition}", |call| Box::pin(remove(call))).may(Privilege::PartitionEdit),
];

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let context = present(&mut call).await?;
    let (rights, now) = (call.rights()?, context.now());
    context.json(&context.view(|views| {
        let mut members = BTreeMap::<&str, usize>::new();
        for name in views.accounts.users().flat_map(|user| &user.profile.partitions) {
            *members.entry(name).or_default() += 1;
        }
        let own = views.accounts.partitions().filter(|name| rights.reaches(name));
        let items = own.map(|name| json!({ "name": name, "users": members.get(name).unwrap_or(&0) }));
        List::whole(items.collect(), views.applied(), now)
    }))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PostPartition {
    name: String,
}

async fn add(mut call: Call) -> Result<Response, ApiError> {
    let PostPartition { name } = call.json().await?;
    let created = PartitionCreated { partition: plain_name(&name) };
    respond::written(StatusCode::CREATED, call.submit(CommandBody::account(created)).await?)
}

async fn remove(call: Call) -> Result<Response, ApiError> {
    let removed = PartitionRemoved { partition: plain_name(call.path_value("partition")) };
    respond::written(StatusCode::OK, call.submit(CommandBody::account(removed)).await?)
}
