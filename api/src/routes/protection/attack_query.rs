//! Which attacks a request is about: the parameters that all reads of the attack log share.

use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use projections::inventory::Endpoints;
use projections::protection::{AttackContext, AttackFilter, AttackLog, KnownNames};
use serde::Deserialize;

use crate::dto::page::{self, List};
use crate::error::{ApiError, Code};
use crate::ports::ClusterView;
use crate::routes::call::Call;
use crate::routes::past;
use crate::routes::read_context::ReadContext;

const FILTER_PARAMETERS: [&str; 5] = ["q", "type", "since", "until", "as_of"];

#[derive(Deserialize)]
struct Parameters {
    q: Option<String>,
    #[serde(rename = "type")]
    attack: Option<String>,
    since: Option<String>,
    until: Option<String>,
    as_of: Option<u64>,
}

/// A filter for attacks, with a copy of the attack log so that a long search holds no lock.
pub(in crate::routes) struct AttackQuery {
    pub(in crate::routes) attacks: AttackLog,
    pub(in crate::routes) filter: AttackFilter,
    pub(in crate::routes) cluster: ClusterView,
    pub(in crate::routes) endpoints: Endpoints,
    pub(in crate::routes) attack_context: AttackContext,
    as_of: LogIndex,
    now: Timestamp,
}

impl AttackQuery {
    /// Begins a read of attacks. A customer reads only the present, since an address may have
    /// belonged to another customer in the past, and since rebuilding a past state is expensive.
    pub(in crate::routes) async fn begin_read(call: &mut Call) -> Result<ReadContext, ApiError> {
        if call.rights()?.has_access_to(projections::access::SYSTEM) {
            return ReadContext::begin(call).await;
        }
        ReadContext::begin_present_only(
            call,
            "a customer's attacks are shown as they are now; use since and until",
        )
        .await
    }

    /// Removes the filter's parameters from the query, and waits for the log entry that they name.
    pub(in crate::routes) async fn take_from_call(
        context: &ReadContext,
        call: &mut Call,
    ) -> Result<Self, ApiError> {
        let is_ours =
            |pair: &&str| FILTER_PARAMETERS.contains(&pair.split('=').next().unwrap_or_default());
        let (ours, rest): (Vec<&str>, Vec<&str>) = call.request.query.split('&').partition(is_ours);
        let ours = ours.join("&");
        let rest = rest.join("&");
        call.request.query = rest;
        let parameters: Parameters = serde_urlencoded::from_str(&ours).map_err(|error| {
            ApiError::new(
                Code::InvalidParameter,
                format!("the query cannot be read: {error}"),
            )
        })?;
        context
            .catch_up(parameters.as_of.map(LogIndex::new))
            .await?;
        let cluster = context.cluster();
        let now = context.now();
        let rights = call.rights()?;
        let is_own = |name: &str| rights.has_access_to(name);
        let (attacks, (endpoints, systems, attack_context), applied) = context.view(|views| {
            let visible = match rights.has_access_to(projections::access::SYSTEM) {
                true => (views.endpoints.clone(), None, views.attack_context.clone()),
                false => (
                    views.owners().endpoints(is_own),
                    Some(views.owners().systems(is_own)),
                    AttackContext::unknown(),
                ),
            };
            (views.attacks.clone(), visible, views.applied())
        });
        let filter = systems.into_iter().fold(
            filter(&parameters, &cluster, &endpoints, now)?,
            AttackFilter::on_systems,
        );
        let as_of = parameters.as_of.map_or(applied, LogIndex::new);
        Ok(Self {
            attacks,
            filter: filter.as_of(as_of),
            cluster,
            endpoints,
            attack_context,
            as_of,
            now,
        })
    }

    /// Searches on a separate thread, since millions of attacks take milliseconds and must not
    /// delay other requests.
    pub(in crate::routes) async fn search_blocking<T: Send + 'static>(
        &self,
        question: impl FnOnce(&AttackLog, &AttackFilter) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let attacks = self.attacks.clone();
        let filter = self.filter.clone();
        let answer = tokio::task::spawn_blocking(move || question(&attacks, &filter)).await;
        answer.map_err(|_| ApiError::new(Code::Internal, "the attack log could not be searched"))
    }

    /// A page of the answer.
    pub(in crate::routes) fn list<T>(
        &self,
        items: impl Iterator<Item = T>,
        total: usize,
    ) -> List<T> {
        List {
            items: items.collect(),
            total,
            as_of: self.as_of.get(),
            now: self.now.to_string(),
        }
    }
}

fn filter(
    parameters: &Parameters,
    cluster: &ClusterView,
    endpoints: &Endpoints,
    now: Timestamp,
) -> Result<AttackFilter, ApiError> {
    let Parameters {
        q,
        attack,
        since,
        until,
        as_of: _,
    } = parameters;
    let since = parse_time("since", since.as_deref())?;
    let until = parse_time("until", until.as_deref())?;
    let mut filter = AttackFilter::kept_at(now).within(since, until);
    if let Some(kind) = page::parse_attack_kind(attack.as_deref())? {
        filter = filter.of_kind(kind);
    }
    let hosts = cluster
        .hosts
        .iter()
        .map(|host| (host.id, host.name.clone()))
        .collect();
    let names = KnownNames {
        hosts,
        endpoints: endpoints.clone(),
    };
    let matching = filter.matching(q.as_deref().unwrap_or_default(), &names);
    matching.map_err(|error| ApiError::invalid_parameter("q", error.to_string()))
}

fn parse_time(name: &'static str, text: Option<&str>) -> Result<Option<Timestamp>, ApiError> {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Ok(None);
    };
    past::parse_instant(text).map(Some).ok_or_else(|| {
        ApiError::invalid_parameter(
            name,
            format!("'{text}' is not a time such as 2026-01-02T03:04:05Z"),
        )
    })
}
