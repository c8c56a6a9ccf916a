//! Routes for the protection of one customer's systems: its blocks, unblocks, lists and countries.

use api_types::List;
use api_types::access::Written;
use api_types::compute::{
    CustomerAddress, CustomerBlock, CustomerCountries, CustomerListEntry, ForgottenLine,
    PostCustomerEntries, PostCustomerRemoval, PostCustomerUnblock, PutCustomerCountries,
};
use api_types::routes::{self, CustomerBlockQuery, JsonBody, PageQuery, UrlQuery};
use http::StatusCode;
use log_format::event::{AddressList, GeoPolicy, GeoProtection, Text};
use projections::access::SYSTEM;
use projections::common::{Refused, quoted, short_name};
use projections::customers::CustomerCommand;
use projections::model::ComputeCommand;
use projections::protection::CustomerView;

use crate::dto::compute::{
    ComputeView, customer_address, customer_block, customer_countries, customer_list_entry,
    forgotten_line,
};
use crate::dto::page;
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::compute::{paginate, parse_choice, parse_field, requested_page};
use crate::routes::harm;
use crate::routes::protection::explain::local_facts;
use crate::routes::read_context::ReadContext;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_CUSTOMER_BLOCKS, list_blocks),
    bind!(routes::UNBLOCK_FOR_CUSTOMER, unblock),
    bind!(routes::LIST_FORGOTTEN_LINES, list_forgotten_lines),
    bind!(routes::EXPLAIN_ADDRESS_FOR_CUSTOMER, explain),
    bind!(routes::SHOW_CUSTOMER_LIST, show_list),
    bind!(routes::ADD_TO_CUSTOMER_LIST, add_entries),
    bind!(routes::REMOVE_FROM_CUSTOMER_LIST, remove_entries),
    bind!(routes::SHOW_CUSTOMER_COUNTRIES, show_countries),
    bind!(routes::SET_CUSTOMER_COUNTRIES, set_countries),
];

const AN_ADDRESS: &str = "an address such as 203.0.113.7";

/// The customer that the path names.
fn customer_from_path(call: &Call) -> Result<String, ApiError> {
    let name = short_name(call.path_value("partition"));
    if !call.rights()?.has_access_to(&name)
        || !call.app.ports.reads.views().accounts.has_customer(&name)
    {
        return Err(Refused::NotFound("customer", name).into());
    }
    if name == SYSTEM {
        let advice = "system is the provider, who has the cluster's own blocks and lists; leave the customer out";
        return Err(ApiError::new(Code::NotFound, advice));
    }
    Ok(name)
}

/// Begins a read of the customer in the path. Its past may be that of a removed customer with the
/// same name.
async fn begin_read(call: &mut Call) -> Result<(ReadContext, String), ApiError> {
    let instead = "a customer's protection is shown as it is now; its attacks have since and until";
    let context = ReadContext::begin_present_only(call, instead).await?;
    Ok((context, customer_from_path(call)?))
}

/// Begins a change of the customer in the path, who may just have been added through another host.
async fn begin_write(call: &mut Call) -> Result<String, ApiError> {
    if customer_from_path(call).is_err() {
        call.catch_up_with_log().await;
    }
    customer_from_path(call)
}

fn list_from_path(call: &Call) -> Result<AddressList, ApiError> {
    let found = AddressList::ALL
        .into_iter()
        .find(|list| list.name() == call.path_value("list"));
    found.ok_or_else(|| ApiError::new(Code::NotFound, "the lists are allow and deny"))
}

async fn list_blocks(
    mut call: Call,
    query: UrlQuery<CustomerBlockQuery>,
) -> Result<Reply<List<CustomerBlock>>, ApiError> {
    let (context, customer) = begin_read(&mut call).await?;
    let CustomerBlockQuery { offices, page, per } = call.query(query)?;
    let page = page::parse(page, per)?;
    let now = context.now();
    context.json(&context.view(|views| {
        let mut blocks = CustomerView::new(views.protection_views(), &customer, now).blocks();
        blocks.retain(|block| offices.is_none_or(|wanted| block.has_phones == wanted));
        let show = |block: projections::protection::CustomerBlock<'_>| {
            customer_block(&block, context.country_of(block.row.address))
        };
        paginate(
            &call.pages,
            ComputeView::new(views, now),
            blocks,
            page,
            |block| block.row.address,
        )
        .map(show)
    }))
}

async fn list_forgotten_lines(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<ForgottenLine>>, ApiError> {
    let (context, customer) = begin_read(&mut call).await?;
    let page = requested_page(&call, query)?;
    let now = context.now();
    context.json(&context.view(|views| {
        paginate(
            &call.pages,
            ComputeView::new(views, now),
            views.stale_devices(&customer, now),
            page,
            |line| (line.account.as_bytes().to_vec(), line.source, line.system),
        )
        .map(forgotten_line)
    }))
}

/// The address `me` is the one from which the request comes.
async fn explain(mut call: Call) -> Result<Reply<CustomerAddress>, ApiError> {
    let (context, customer) = begin_read(&mut call).await?;
    let address = match call.path_value("address") {
        "me" => call.request.address(),
        typed => parse_field("address", typed, AN_ADDRESS)?,
    };
    let here = local_facts(&call.app, address);
    let now = context.now();
    context.json(&context.view(|views| {
        let view = CustomerView::new(views.protection_views(), &customer, now);
        let ruling = view.ruling(address, &here);
        customer_address(
            &customer,
            &ruling,
            here.country,
            view.office_addresses().contains(&ruling.address),
        )
    }))
}

async fn unblock(
    mut call: Call,
    body: JsonBody<PostCustomerUnblock>,
) -> Result<Reply<Written>, ApiError> {
    let customer = begin_write(&mut call).await?;
    let PostCustomerUnblock { addresses } = call.json(body).await?;
    let sources = addresses
        .iter()
        .map(|typed| parse_field("addresses", typed, AN_ADDRESS))
        .collect::<Result<_, _>>()?;
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::Customer {
            name: customer,
            command: CustomerCommand::Unblock(sources),
        },
    )
    .await
}

async fn show_list(
    mut call: Call,
    query: UrlQuery<PageQuery>,
) -> Result<Reply<List<CustomerListEntry>>, ApiError> {
    let (context, customer) = begin_read(&mut call).await?;
    let list = list_from_path(&call)?;
    let page = requested_page(&call, query)?;
    let now = context.now();
    context.json(&context.view(|views| {
        let entries = views
            .compute
            .customers()
            .lists_of(&customer)
            .entries(now)
            .filter(|(_, entry)| entry.list == list);
        paginate(
            &call.pages,
            ComputeView::new(views, now),
            Vec::from_iter(entries),
            page,
            |(network, _)| network.to_string(),
        )
        .map(customer_list_entry)
    }))
}

fn parse_networks(input: &[String]) -> Result<Vec<ipnet::IpNet>, ApiError> {
    let parse = |input: &String| match input.trim().parse::<std::net::IpAddr>() {
        Ok(address) => Ok(address.into()),
        Err(_) => parse_field(
            "networks",
            input,
            "an address or a network such as 203.0.113.0/24",
        ),
    };
    input.iter().map(parse).collect()
}

async fn add_entries(
    mut call: Call,
    body: JsonBody<PostCustomerEntries>,
) -> Result<Reply<Written>, ApiError> {
    let customer = begin_write(&mut call).await?;
    let list = list_from_path(&call)?;
    let PostCustomerEntries {
        networks,
        seconds,
        note,
    } = call.json(body).await?;
    if note.len() > Text::MAX_LENGTH {
        return Err(ApiError::invalid_field(
            "note",
            format!("use at most {} bytes", Text::MAX_LENGTH),
        ));
    }
    let networks = parse_networks(&networks)?;
    if list == AddressList::Deny {
        let now = call.app.ports.reads.now();
        let views = call.app.ports.reads.views();
        let protection = CustomerView::new(views.protection_views(), &customer, now);
        harm::check(
            harm::of_dropping_at(&networks, |address| protection.known_sources_of(address)),
            call.is_confirmed,
        )?;
    }
    let command = CustomerCommand::List {
        list,
        networks,
        seconds,
        note: Text::new(note.as_bytes()),
    };
    call.submit_compute(
        StatusCode::CREATED,
        ComputeCommand::Customer {
            name: customer,
            command,
        },
    )
    .await
}

async fn remove_entries(
    mut call: Call,
    body: JsonBody<PostCustomerRemoval>,
) -> Result<Reply<Written>, ApiError> {
    let customer = begin_write(&mut call).await?;
    let list = list_from_path(&call)?;
    let PostCustomerRemoval { networks } = call.json(body).await?;
    let command = CustomerCommand::Delist {
        list,
        networks: parse_networks(&networks)?,
    };
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::Customer {
            name: customer,
            command,
        },
    )
    .await
}

async fn show_countries(mut call: Call) -> Result<Reply<CustomerCountries>, ApiError> {
    let (context, customer) = begin_read(&mut call).await?;
    context.json(&context.view(|views| {
        customer_countries(
            &views.compute.customers().lists_of(&customer).geo,
            views.settings.current().geo_database.is_some(),
        )
    }))
}

async fn set_countries(
    mut call: Call,
    body: JsonBody<PutCustomerCountries>,
) -> Result<Reply<Written>, ApiError> {
    let customer = begin_write(&mut call).await?;
    let PutCustomerCountries { policy, countries } = call.json(body).await?;
    let policies = [None, Some(GeoPolicy::Allow), Some(GeoPolicy::Deny)];
    let policy = parse_choice("policy", policy.as_str(), &policies, |policy| {
        policy.map_or("off", GeoPolicy::name)
    })?;
    let parse = |code: &String| {
        let country = projections::common::parse_country(&code.trim().to_ascii_uppercase());
        country.ok_or_else(|| {
            ApiError::invalid_field(
                "countries",
                format!("{} is not a country's code, such as DE", quoted(code)),
            )
        })
    };
    let countries = countries.iter().map(parse).collect::<Result<_, _>>()?;
    let geo = GeoProtection {
        is_on: policy.is_some(),
        policy: policy.unwrap_or(GeoPolicy::Deny),
        countries,
    };
    call.submit_compute(
        StatusCode::OK,
        ComputeCommand::Customer {
            name: customer,
            command: CustomerCommand::SetCountries(geo),
        },
    )
    .await
}
