//! What a read is about: the present, or the log's past (`at`).
//!
//! | shown of the past | |
//! |---|---|
//! | read models | as this host showed them then, without attack data that was erased since |
//! | state that hosts report (firewall, sensor, progress) | `null` or `unknown`: it is in no log |
//! | endpoints that show only such state | refused ([`ReadContext::begin_present_only`]) |

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use http::header::{HeaderMap, HeaderValue};
use log_format::event::Country;
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use projections::common::RefusalText;
use projections::model::ReadModels;
use serde::Serialize;
use warp::reply::Response;

use super::call::Call;
use super::consistency::{self, LOG_INDEX};
use super::respond::Reply;
use super::{past, respond};
use crate::app::App;
use crate::dto::compute::ComputeView;
use crate::dto::page::Behind;
use crate::error::{ApiError, Code};
use crate::ports::{ClusterView, IndexOrTime, Past};
use crate::searches::SearchCache;

/// The read models that a read shows, as fresh or as old as the caller wants them.
pub(super) struct ReadContext {
    app: Arc<App>,
    past: Option<Past>,
    behind: Option<Behind>,
    /// Built before the answer, so that the answer is never older than these headers say.
    freshness_headers: HeaderMap,
}

impl ReadContext {
    /// Removes the consistency parameters from the query, and waits until this host is as up to
    /// date as they demand.
    pub(super) async fn begin(call: &mut Call) -> Result<Self, ApiError> {
        match consistency::wait_for_freshness(&call.app, &mut call.request).await? {
            Some(at) => Self::of_past(&call.app, at).await,
            None => Ok(Self::of_now(&call.app)),
        }
    }

    /// Like [`Self::begin`], for reads that say whether an address is blocked. A host that has just
    /// started gets a moment to catch up.
    pub(super) async fn begin_after_catching_up(call: &mut Call) -> Result<Self, ApiError> {
        match consistency::wait_for_freshness(&call.app, &mut call.request).await? {
            Some(at) => Self::of_past(&call.app, at).await,
            None => {
                consistency::catch_up_after_start(&call.app).await;
                Ok(Self::of_now(&call.app))
            }
        }
    }

    /// Like [`Self::begin`], for reads that cannot show the past. `instead` tells the caller where
    /// to find it.
    pub(super) async fn begin_present_only(
        call: &mut Call,
        instead: impl Into<RefusalText>,
    ) -> Result<Self, ApiError> {
        match consistency::wait_for_freshness(&call.app, &mut call.request).await? {
            Some(_) => Err(ApiError::invalid_parameter("at", instead)),
            None => Ok(Self::of_now(&call.app)),
        }
    }

    /// Like [`Self::begin`], for reads of servers, users and alerts. Only the provider sees their
    /// past, since a customer's name may have belonged to another customer then.
    pub(super) async fn begin_with_past_for_provider(call: &mut Call) -> Result<Self, ApiError> {
        match call.rights()?.has_access_to_all() {
            true => Self::begin(call).await,
            false => {
                Self::begin_present_only(
                    call,
                    "the past of this is shown only for all customers together",
                )
                .await
            }
        }
    }

    async fn of_past(app: &Arc<App>, at: IndexOrTime) -> Result<Self, ApiError> {
        let past = app.ports.reads.past(at).await.map_err(past::past_error)?;
        let freshness_headers =
            HeaderMap::from_iter([(LOG_INDEX, HeaderValue::from(past.index.get()))]);
        Ok(Self {
            app: Arc::clone(app),
            past: Some(past),
            behind: None,
            freshness_headers,
        })
    }

    fn of_now(app: &Arc<App>) -> Self {
        let (behind, freshness_headers) = consistency::lag_and_freshness_headers(app);
        Self {
            app: Arc::clone(app),
            past: None,
            behind,
            freshness_headers,
        }
    }

    /// The time that counts as "now" in the response.
    pub(super) fn now(&self) -> Timestamp {
        self.past
            .as_ref()
            .map_or_else(|| self.app.ports.reads.now(), |past| past.now)
    }

    pub(super) fn cluster(&self) -> ClusterView {
        let present = self.app.ports.reads.cluster();
        match &self.past {
            Some(past) => ClusterView {
                cluster: present.cluster,
                this_host: present.this_host,
                ..ClusterView::from_log(&past.views.hosts, past.views.applied())
            },
            None => present,
        }
    }

    /// How far this host is behind the cluster. `None` if it is up to date as far as it knows, and
    /// for a read of the past.
    pub(super) fn behind(&self) -> Option<Behind> {
        self.behind
    }

    /// The read models of the past; `None` for the present.
    pub(super) fn past(&self) -> Option<&ReadModels> {
        self.past.as_ref().map(|past| &*past.views)
    }

    /// Fetches live data from hosts. A read of the past gets the default instead.
    pub(super) async fn fetch_unless_past<T: Default>(&self, fetch: impl Future<Output = T>) -> T {
        if self.past.is_some() {
            T::default()
        } else {
            fetch.await
        }
    }

    /// The builder of answers about servers.
    pub(super) fn compute_view<'a>(
        &self,
        views: &'a ReadModels,
        now: Timestamp,
    ) -> ComputeView<'a> {
        ComputeView {
            is_past: self.past.is_some(),
            ..ComputeView::new(views, now)
        }
    }

    /// Runs `read` on the read models under their lock, so `read` must only copy what it needs.
    pub(super) fn view<T>(&self, read: impl FnOnce(&ReadModels) -> T) -> T {
        match &self.past {
            Some(past) => read(&past.views),
            None => read(&self.app.ports.reads.views()),
        }
    }

    /// The country of an address in this host's database, also for the past: the log has none.
    pub(super) fn country_of(&self, address: IpAddr) -> Option<Country> {
        self.app.ports.reads.country_of(address)
    }

    /// Searches a long list on a separate thread, so that other requests are not delayed. The
    /// result is cached for a second, so that paging through it causes only one search.
    pub(super) fn search<T: Send + Sync + 'static>(
        self: &Arc<Self>,
        cache_of: fn(&App) -> &SearchCache<T>,
        cache_key: String,
        search: impl FnOnce(&Self) -> Vec<T> + Send + 'static,
    ) -> impl Future<Output = Result<Arc<Vec<T>>, ApiError>> + Send {
        self.search_with_lifetime(Duration::from_secs(1), cache_of, cache_key, search)
    }

    /// Like [`Self::search`], with another lifetime for the cached result.
    pub(super) async fn search_with_lifetime<T: Send + Sync + 'static>(
        self: &Arc<Self>,
        lifetime: Duration,
        cache_of: fn(&App) -> &SearchCache<T>,
        cache_key: String,
        search: impl FnOnce(&Self) -> Vec<T> + Send + 'static,
    ) -> Result<Arc<Vec<T>>, ApiError> {
        let past = self.past.as_ref().map(|past| past.index);
        let period = u128::from(self.now().nanos()) / lifetime.as_nanos().max(1);
        let context = Arc::clone(self);
        let found = async move {
            let found = tokio::task::spawn_blocking(move || search(&context)).await;
            found.map_err(|_| ApiError::new(Code::Internal, "the list could not be searched"))
        };
        cache_of(&self.app)
            .get_or_search(format!("{past:?} {period} {cache_key}"), found)
            .await
    }

    /// Waits until this host has applied an index that the caller saw elsewhere. A read of the past
    /// does not wait.
    pub(super) async fn catch_up(&self, index: Option<LogIndex>) -> Result<(), ApiError> {
        match index {
            Some(index) if self.past.is_none() => {
                consistency::wait_for_index(&self.app, index).await
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(super) fn json<T: Serialize>(&self, value: &T) -> Result<Reply<T>, ApiError> {
        let mut reply = respond::json(StatusCode::OK, value)?;
        reply.headers_mut().extend(self.freshness_headers.clone());
        Ok(reply)
    }

    /// Adds the headers that say how fresh the answer is.
    pub(super) fn add_freshness_headers(&self, mut response: Response) -> Response {
        response
            .headers_mut()
            .extend(self.freshness_headers.clone());
        response
    }
}
