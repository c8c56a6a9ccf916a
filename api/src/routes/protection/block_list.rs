//! The list of blocked addresses, and their countries.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api_types::protection::{Block, BlockList, BlockedCountry};
use api_types::routes::{self, BlockListQuery, PageQuery, UrlQuery};
use ipnet::IpNet;
use log_format::event::{AttackKind, Country, Sanction};
use log_format::ids::LogIndex;
use projections::common::{Found, Page, TextFilter};
use projections::model::ReadModels;
use projections::protection::{
    BlockKey, BlockSearch, DenylistQuery, DenylistSort, SortOrder, page_of,
};

use crate::dto::block::{BlockContext, BlockData, add_country, block};
use crate::dto::page::{self, List};
use crate::error::ApiError;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_BLOCKS, list),
    bind!(routes::COUNT_BLOCKED_COUNTRIES, countries),
];

const SORTS: [(&str, DenylistSort); 4] = [
    ("since", DenylistSort::Since),
    ("until", DenylistSort::Until),
    ("address", DenylistSort::Address),
    ("strikes", DenylistSort::BlockCount),
];

const SANCTIONS: [Sanction; 3] = [Sanction::SoftBlock, Sanction::Block, Sanction::Permanent];

/// How long cached counts stay valid. A new log entry or a new country database changes them.
const COUNT_CACHE_LIFETIME: Duration = Duration::from_secs(60);

/// Which blocks a request is about.
#[derive(Debug)]
struct BlockFilter {
    text: Option<TextFilter>,
    attack: Option<AttackKind>,
    country: Option<Country>,
    sanction: Option<Sanction>,
    sort: DenylistSort,
    order: SortOrder,
}

impl BlockFilter {
    const ALL: Self = Self {
        text: None,
        attack: None,
        country: None,
        sanction: None,
        sort: DenylistSort::Address,
        order: SortOrder::Ascending,
    };

    fn parse(query: &BlockListQuery) -> Result<Self, ApiError> {
        let (sort, order) = page::parse_sort(query.sort.as_deref(), "-since", &SORTS)?;
        Ok(Self {
            text: query.q.as_deref().and_then(TextFilter::new),
            attack: page::parse_attack_kind(query.attack.as_deref())?,
            country: parse_country(query.country.as_deref())?,
            sanction: parse_sanction(query.sanction.as_deref())?,
            sort,
            order,
        })
    }

    fn query(&self, as_of: LogIndex, page: Page) -> DenylistQuery<'_> {
        let Self {
            text,
            attack,
            country: _,
            sanction,
            sort,
            order,
        } = self;
        let text = text.as_ref();
        DenylistQuery {
            text,
            attack: *attack,
            sanction: *sanction,
            as_of,
            sort: *sort,
            order: *order,
            page,
        }
    }

    /// Searches all rows in chunks. The lock on the read models is released between chunks, so that
    /// new entries can be applied.
    fn search(&self, context: &ReadContext, as_of: LogIndex) -> BlockSearch {
        let query = self.query(as_of, Page::ALL);
        let now = context.now();
        let mut search = BlockSearch::default();
        while context.view(|views| views.denylist.search_next_chunk(&query, &mut search, now)) {}
        if self.country.is_some() {
            search
                .hits
                .retain(|key| context.country_of(key.address) == self.country);
        }
        search
    }
}

fn parse_country(code: Option<&str>) -> Result<Option<Country>, ApiError> {
    let Some(code) = code.filter(|code| !code.is_empty()) else {
        return Ok(None);
    };
    let unknown = || {
        ApiError::invalid_parameter(
            "country",
            projections::common::invalid_country_message(code),
        )
    };
    Country::read(code).map(Some).ok_or_else(unknown)
}

fn parse_sanction(name: Option<&str>) -> Result<Option<Sanction>, ApiError> {
    let Some(name) = name.filter(|name| !name.is_empty()) else {
        return Ok(None);
    };
    SANCTIONS
        .into_iter()
        .find(|sanction| sanction.name() == name)
        .map(Some)
        .ok_or_else(|| {
            let names = SANCTIONS.map(Sanction::name).join(", ");
            ApiError::invalid_parameter(
                "sanction",
                format!("'{name}' is not a sanction; use one of {names}"),
            )
        })
}

async fn list(
    mut call: Call,
    query: UrlQuery<BlockListQuery>,
) -> Result<Reply<BlockList>, ApiError> {
    let context = Arc::new(ReadContext::begin_after_catching_up(&mut call).await?);
    let parameters: BlockListQuery = call.query(query)?;
    let page = page::parse(parameters.page, parameters.per)?;
    let filter = BlockFilter::parse(&parameters)?;
    context
        .catch_up(parameters.as_of.map(LogIndex::new))
        .await?;
    let cluster = context.cluster();
    let now = context.now();
    let as_of = parameters
        .as_of
        .map_or_else(|| context.view(|views| views.applied()), LogIndex::new);
    let to_blocks = |views: &ReadModels, found: &Found<BlockKey>| {
        let block_context = BlockContext {
            threshold: views.settings.current().block_threshold,
            view: &cluster,
        };
        let rows = views.denylist.rows_of_keys(found).items;
        rows.iter()
            .map(|row| block(BlockData::from_row(row), block_context))
            .collect::<Vec<Block>>()
    };
    let newest = context.view(|views| {
        let query = filter.query(as_of, page);
        let found = filter
            .country
            .is_none()
            .then(|| views.denylist.find_newest(&query, now))??;
        Some((to_blocks(views, &found), found.total))
    });
    let (mut items, total) = match newest {
        Some(newest) => newest,
        None => {
            let cache_key = format!("{as_of} {filter:?}");
            let search = move |context: &ReadContext| {
                filter.search(context, as_of).hits.sorted(filter.order)
            };
            let found = context
                .search(|app| &app.searches.blocks, cache_key, search)
                .await?;
            let found = page_of(&found, page);
            (context.view(|views| to_blocks(views, &found)), found.total)
        }
    };
    for block in items.iter_mut() {
        add_country(block, |address| context.country_of(address));
    }
    let list = List {
        items,
        total,
        as_of: as_of.get(),
        now: now.to_string(),
    };
    context.json(&BlockList {
        list,
        behind: context.behind(),
    })
}

async fn countries(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<BlockedCountry>>, ApiError> {
    let context = Arc::new(ReadContext::begin_after_catching_up(&mut call).await?);
    let PageQuery { page, per } = call.query(query)?;
    let page = page::parse(page, per)?;
    let as_of = context.view(|views| views.applied());
    let count = move |context: &ReadContext| count_by_country(context, as_of);
    let cache_key = as_of.to_string();
    let counts = context
        .search_with_lifetime(
            COUNT_CACHE_LIFETIME,
            |app| &app.searches.countries,
            cache_key,
            count,
        )
        .await?;
    let now = context.now();
    let rows = counts.to_vec();
    context.json(&context.view(|views| {
        call.pages
            .page(views, now, rows, page, |country| country.country.clone())
    }))
}

/// Counts each blocked address and network once.
fn count_by_country(context: &ReadContext, as_of: LogIndex) -> Vec<BlockedCountry> {
    let keys = BlockFilter::ALL.search(context, as_of).hits;
    let mut networks: Vec<IpNet> = keys.keys().map(|key| key.network()).collect();
    networks.sort_unstable();
    networks.dedup();
    let mut counts: BTreeMap<Option<Country>, usize> = BTreeMap::new();
    for network in networks {
        *counts
            .entry(context.country_of(network.addr()))
            .or_default() += 1;
    }
    let mut counts: Vec<(Option<Country>, usize)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, addresses)| Reverse(*addresses));
    let rows = counts
        .into_iter()
        .map(|(country, addresses)| BlockedCountry {
            country: country.map(|country| country.to_string()),
            addresses,
        });
    rows.collect()
}
