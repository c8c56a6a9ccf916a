//! The list of partitions. The routes about one customer are in `compute`.

use std::collections::BTreeMap;

use api_types::compute::Partition;
use warp::reply::Response;

use super::call::Call;
use super::read_context::ReadContext;
use super::route::Route;
use crate::authorize::Permission;
use crate::dto::compute::ComputeView;
use crate::dto::page::List;
use crate::error::ApiError;

pub(super) const ROUTES: &[Route] =
    &[Route::get("/partitions", |call| Box::pin(list(call))).needs(Permission::SignedIn)];

async fn list(mut call: Call) -> Result<Response, ApiError> {
    let context = ReadContext::of_provider(&mut call).await?;
    let (rights, now) = (call.rights()?, context.now());
    context.json(&context.view(|views| {
        let mut servers = BTreeMap::<&str, usize>::new();
        views.compute.servers().for_each(|vps| *servers.entry(&vps.profile.partition).or_default() += 1);
        let own = views.accounts.partitions().filter(|name| rights.reaches(name));
        let items = own.map(|name| {
            let (users, state) =
                (views.accounts.member_count(name), ComputeView::new(views, now).partition_state(name));
            Partition {
                name: name.to_owned(),
                users,
                servers: servers.get(name).copied().unwrap_or(0),
                state,
            }
        });
        List::whole(items.collect(), views.applied(), now)
    }))
}
