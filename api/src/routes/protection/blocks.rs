//! Manual blocks, and unblocking.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use api_types::access::Written;
use api_types::protection::{
    BatchBlocked, Blocked, OwnServer, PostBatch, PostBlock, PostUnblocked, Unblocked,
};
use api_types::routes::{self, JsonBody, UnblockQuery, UrlQuery};
use http::StatusCode;
use ipnet::IpNet;
use log_format::event::{AddressList, DenylistEvent, Event};
use log_format::ids::LogIndex;
use projections::audit::EntryFilter;
use projections::model::CommandBody;
use projections::protection::{BlockItem, SortOrder, block_id};

use super::lock_out;
use crate::app::App;
use crate::dto::list_entry::parse_network;
use crate::error::ApiError;
use crate::ports::{EntryQuery, IndexOrTime, Reads, Tail};
use crate::routes::call::Call;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};
use crate::routes::{consistency, harm, past, respond};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::BLOCK_ADDRESS, block),
    bind!(routes::BLOCK_ADDRESSES, block_all),
    bind!(routes::UNBLOCK_ADDRESSES, unblock_all),
    bind!(routes::UNBLOCK, unblock),
];

async fn block(mut call: Call, body: JsonBody<PostBlock>) -> Result<Reply<Blocked>, ApiError> {
    let mut posted: PostBlock = call.json(body).await?;
    posted.confirm |= call.is_confirmed;
    let caller_address = blockable_caller_address(&call.app, call.request.address());
    let harm = harm_of(&call.app, std::slice::from_ref(&posted));
    let item = parse_block_item("", posted, caller_address, |source| {
        server_at(&call.app, source)
    });
    let BlockItem {
        source,
        seconds,
        note,
    } = harm::check_with_lock_out(harm, call.is_confirmed, item)?;
    let write = call.idempotent_write()?;
    let command = CommandBody::BlockAddress {
        source,
        seconds,
        note,
    };
    let index = write.submit(&call.app.ports, command).await?;
    let block_id = block_id(write.id, 0).to_string();
    respond::json(
        StatusCode::CREATED,
        &Blocked {
            block_id,
            log_index: index.get(),
        },
    )
}

async fn block_all(
    mut call: Call,
    body: JsonBody<PostBatch>,
) -> Result<Reply<BatchBlocked>, ApiError> {
    let PostBatch { mut items } = call.json(body).await?;
    for posted in &mut items {
        posted.confirm |= call.is_confirmed;
    }
    let harm = harm_of(&call.app, &items);
    let caller_address = blockable_caller_address(&call.app, call.request.address());
    let indexes = 0..u16::try_from(items.len()).unwrap_or(u16::MAX);
    let posted = indexes.clone().zip(items);
    let items = posted.map(|(index, posted)| {
        parse_block_item(
            &format!("items[{index}]."),
            posted,
            caller_address,
            |source| server_at(&call.app, source),
        )
    });
    let items = items.collect::<Result<Vec<BlockItem>, ApiError>>();
    let items = harm::check_with_lock_out(harm, call.is_confirmed, items)?;
    let write = call.idempotent_write()?;
    let command = CommandBody::BlockAddresses { items };
    let index = write.submit(&call.app.ports, command).await?;
    let block_ids = indexes
        .map(|position| block_id(write.id, position).to_string())
        .collect();
    respond::json(
        StatusCode::CREATED,
        &BatchBlocked {
            block_ids,
            log_index: index.get(),
        },
    )
}

/// Describes how the unconfirmed blocks would affect working phones.
fn harm_of(app: &App, posted: &[PostBlock]) -> Option<String> {
    let entry_of = |posted: &PostBlock| {
        parse_address("address", &posted.address)
            .ok()
            .map(IpNet::from)
    };
    let entries = Vec::from_iter(posted.iter().filter_map(entry_of));
    let confirmed = Vec::from_iter(
        posted
            .iter()
            .filter(|posted| posted.confirm)
            .filter_map(entry_of),
    );
    let now = app.ports.reads.now();
    harm::of_dropping(&app.ports.reads.views(), &entries, &confirmed, now)
}

/// The caller's address, which a block would lock out; `None` if the rules never block it.
fn blockable_caller_address(app: &App, remote: IpAddr) -> Option<IpAddr> {
    let now = app.ports.reads.now();
    let exemption = app.ports.reads.views().rules_for(remote, None, now).never;
    exemption.is_none().then_some(remote)
}

/// The server that a block of this address would cut off.
fn server_at(app: &App, source: IpAddr) -> Option<OwnServer> {
    let now = app.ports.reads.now();
    lock_out::dropped_server(
        &app.ports.reads.views(),
        AddressList::Deny,
        &[source.into()],
        now,
    )
}

/// Parses one block. `field_prefix` precedes the field names in errors. The caller's address and a
/// server's are blocked only with `confirm`.
fn parse_block_item(
    field_prefix: &str,
    posted: PostBlock,
    caller_address: Option<IpAddr>,
    server_at: impl Fn(IpAddr) -> Option<OwnServer>,
) -> Result<BlockItem, ApiError> {
    let PostBlock {
        address,
        seconds,
        note,
        confirm,
    } = posted;
    let source = parse_address(&format!("{field_prefix}address"), &address)?;
    if note.contains(['\u{202d}', '\u{202e}']) {
        let reason = "it has a character that reverses text; type it again without that";
        return Err(ApiError::invalid_field(
            &format!("{field_prefix}note"),
            reason,
        ));
    }
    let note = log_format::event::Text::note(&note);
    if !confirm {
        let caller_address = caller_address
            .filter(|address| *address == source)
            .map(|address| (address, format!("you are connected from {address}")));
        lock_out::check(caller_address, server_at(source), "block it anyway")?;
    }
    Ok(BlockItem {
        source,
        seconds,
        note,
    })
}

async fn unblock(call: Call, query: UrlQuery<UnblockQuery>) -> Result<Reply<Written>, ApiError> {
    let UnblockQuery { allow_seconds } = call.query(query)?;
    let source = parse_address("address", call.path_value("address"))?;
    let command = CommandBody::UnblockAddress {
        source,
        allow_seconds,
    };
    respond::written(StatusCode::OK, call.submit(command).await?)
}

async fn unblock_all(
    mut call: Call,
    body: JsonBody<PostUnblocked>,
) -> Result<Reply<Unblocked>, ApiError> {
    let PostUnblocked { addresses } = call.json(body).await?;
    let parse =
        |(index, text): (usize, &String)| parse_network(&format!("addresses[{index}]"), text);
    let networks = addresses
        .iter()
        .enumerate()
        .map(parse)
        .collect::<Result<Vec<IpNet>, ApiError>>()?;
    let write = call.idempotent_write()?;
    let command = CommandBody::UnblockAddresses {
        networks: networks.clone(),
    };
    let (index, released) = match write.submit(&call.app.ports, command).await {
        Ok(index) => {
            // The answer to a write can come a moment before its entry can be read.
            consistency::wait_for_index(&call.app, index).await?;
            (
                Some(index),
                released_by(&*call.app.ports.reads, index).await?,
            )
        }
        Err(error) if error.code() == "not_listed" => (None, BTreeSet::new()),
        Err(error) => return Err(error),
    };
    let missing = addresses
        .into_iter()
        .zip(networks)
        .filter(|(_, network)| !released.contains(network));
    let missing = missing.map(|(text, _)| text).collect();
    respond::json(
        StatusCode::OK,
        &Unblocked {
            log_index: index.map(LogIndex::get),
            missing,
        },
    )
}

/// The addresses and networks that an entry releases.
async fn released_by(reads: &dyn Reads, index: LogIndex) -> Result<BTreeSet<IpNet>, ApiError> {
    let before = LogIndex::new(index.get().saturating_sub(1));
    let entry = match reads.events_after(before, 1) {
        Tail::Entries { entries, upto: _ } => {
            entries.into_iter().next().map(|(_, envelope)| envelope)
        }
        // The request was repeated long after the entry.
        Tail::TooOld => {
            let since = Some(IndexOrTime::Index(index));
            let order = SortOrder::Ascending;
            let filter = EntryFilter::default();
            let query = EntryQuery {
                since,
                until: since,
                at: None,
                order,
                limit: 1,
                filter,
            };
            let found = reads.entries(query).await.map_err(past::past_error)?;
            found
                .entries
                .into_iter()
                .next()
                .map(|(_, envelope)| Arc::new(envelope))
        }
    };
    let events = entry.iter().flat_map(|envelope| &envelope.events);
    let released = events.filter_map(|recorded| match &recorded.event {
        Event::Denylist(DenylistEvent::AddressReleased(released)) => Some(released.source.into()),
        Event::Denylist(DenylistEvent::AddressDelisted(delisted)) => Some(delisted.network),
        Event::Denylist(_) | Event::Attack(_) | Event::Settings(_) | Event::Host(_) => None,
        Event::Membership(_)
        | Event::Chapter(_)
        | Event::Access(_)
        | Event::Account(_)
        | Event::Mail(_)
        | Event::Feed(_)
        | Event::License(_)
        | Event::Compute(_)
        | Event::Erased(_) => None,
    });
    Ok(released.collect())
}

pub(in crate::routes) fn parse_address(field: &str, text: &str) -> Result<IpAddr, ApiError> {
    let parsed = text.trim().parse::<IpAddr>();
    parsed.map(|address| address.to_canonical()).map_err(|_| {
        let advice =
            format!("'{text}' is not an IP address; use one such as 192.0.2.1 or 2001:db8::1");
        ApiError::invalid_field(field, advice)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocking_your_own_address_needs_confirmation() {
        let caller_address = IpAddr::from([192, 0, 2, 7]);
        let item = |address: &str, confirm| {
            let address = address.to_owned();
            let note = String::new();
            parse_block_item(
                "",
                PostBlock {
                    address,
                    seconds: None,
                    note,
                    confirm,
                },
                Some(caller_address),
                |_| None,
            )
        };
        assert_eq!(
            item("::ffff:192.0.2.7", false).unwrap_err().code(),
            "would_lock_out"
        );
        assert_eq!(item("192.0.2.7", true).unwrap().source, caller_address);
        assert!(item("192.0.2.8", false).is_ok());
    }
}
