//! Why an address is blocked, or why not.

use std::net::IpAddr;

use api_types::protection::Explanation;
use api_types::routes::{self, ExplainAddressQuery, UrlQuery};
use projections::protection::{CustomerView, LocalFacts};

use super::blocks::parse_address;
use crate::app::App;
use crate::dto::block::BlockContext;
use crate::dto::compute::customer_address;
use crate::dto::explanation::{FeedListings, explanation};
use crate::error::ApiError;
use crate::offline;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[bind!(routes::EXPLAIN_ADDRESS, show)];

/// The maximum number of customers whose own ruling an explanation shows.
const MAX_CUSTOMERS_SHOWN: usize = 16;

async fn show(
    mut call: Call,
    query: UrlQuery<ExplainAddressQuery>,
) -> Result<Reply<Explanation>, ApiError> {
    let context = ReadContext::begin_after_catching_up(&mut call).await?;
    let ExplainAddressQuery { port } = call.query(query)?;
    let address = parse_address("address", call.path_value("address"))?;
    let now = context.now();
    if let Some(views) = context.past() {
        return context.json(&offline::explain(views, address, port, now));
    }
    let reads = &call.app.ports.reads;
    let cluster = reads.cluster();
    let listings = reads.feeds_listing(address);
    let exemption = reads.exemption_of(address);
    let local = local_facts(&call.app, address);
    let rights = call.rights()?;
    let explained = context.view(|views| {
        let settings = views.settings.current();
        let deciding = views
            .customers_with_rule_for(address, now)
            .filter(|name| rights.has_access_to(name));
        let rulings = deciding.take(MAX_CUSTOMERS_SHOWN).map(|name| {
            let view = CustomerView::new(views.protection_views(), name, now);
            let ruling = view.ruling(address, &local);
            customer_address(
                name,
                &ruling,
                local.country,
                view.office_addresses().contains(&ruling.address),
            )
        });
        let customers = rulings.collect();
        let block_context = BlockContext {
            threshold: settings.block_threshold,
            view: &cluster,
        };
        let found = views.explain_with(address, port, local, now);
        let explained = explanation(
            &found,
            exemption,
            FeedListings::By(listings),
            views,
            block_context,
        );
        Explanation {
            customers,
            behind: context.behind(),
            ..explained
        }
    });
    context.json(&explained)
}

/// What only this host knows of an address.
pub(in crate::routes) fn local_facts(app: &App, address: IpAddr) -> LocalFacts {
    let reads = &app.ports.reads;
    let this_host = reads.cluster().this_host;
    let listings = reads.feeds_listing(address);
    let country = reads.country_of(address);
    let opened = reads.panic_opened();
    let is_known_source = reads.has_registered(address);
    LocalFacts {
        country,
        is_known_source,
        opened,
        ..crate::ports::local_facts(&reads.views(), this_host, &listings)
    }
}
