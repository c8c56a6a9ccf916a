//! Entries of the allowlist and the denylist.

use std::net::IpAddr;

use api_types::Time;
use api_types::protection::{self, Imported, LeftOut, LeftOutKind, Listed, PostItem, PutListed};
use ipnet::IpNet;
use log_format::event::Text;
use log_format::time::Timestamp;
use projections::protection::{Expiry, ListItem, ListRow, Shadow};

use super::block::{actor_name, address_text};
use crate::error::ApiError;

pub(crate) fn listed(row: &ListRow<'_>, shadow: Option<Shadow>) -> Listed {
    let ListRow {
        network,
        since,
        until,
        source,
        by,
        note,
        log_index,
    } = row;
    Listed {
        network: address_text(*network),
        addresses: 1 << (network.max_prefix_len() - network.prefix_len()),
        note: note.map(Text::as_note).unwrap_or_default(),
        by: actor_name(by),
        since: (*since).into(),
        expires: until.map(Time::from),
        source: source.name().into(),
        shadowed_by: shadow.map(|Shadow { network, extent }| protection::Shadow {
            network: address_text(network),
            extent: extent.name().into(),
        }),
        log_index: log_index.get(),
    }
}

/// Parses a posted entry. Errors put `field_prefix` before the names of its fields.
pub(crate) fn parse_posted_item(
    posted: &PostItem,
    field_prefix: &str,
) -> Result<ListItem, ApiError> {
    let PostItem {
        network,
        seconds,
        note,
    } = posted;
    Ok(ListItem {
        network: parse_network(&format!("{field_prefix}network"), network)?,
        expiry: seconds.map_or(Expiry::Never, Expiry::After),
        note: Text::note(note),
    })
}

pub(crate) fn parse_put_item(put: &PutListed, network: IpNet) -> Result<ListItem, ApiError> {
    let PutListed {
        expires,
        note,
        confirm: _,
    } = put;
    let until = expires.as_ref().map(|Time(text)| {
        let advice = format!("'{text}' is not a time such as 2026-01-02T03:04:05Z");
        Timestamp::parse(text).ok_or_else(|| ApiError::invalid_field("expires", advice))
    });
    let expiry = until.transpose()?.map_or(Expiry::Never, Expiry::At);
    Ok(ListItem {
        network,
        expiry,
        note: Text::note(note),
    })
}

/// The maximum number of skipped lines that are listed: enough to see what is wrong with a file.
const MAX_LISTED_LINES: usize = 100;

/// Counts a line that is left out, and lists it if it is one of the first.
pub(crate) fn record_left_out_line(
    answer: &mut Imported,
    line: usize,
    kind: LeftOutKind,
    reason: impl Into<String>,
) {
    let count = match kind {
        LeftOutKind::Invalid | LeftOutKind::Other(_) => &mut answer.invalid,
        LeftOutKind::Repeated => &mut answer.repeated,
        LeftOutKind::TooWide => &mut answer.too_wide,
        LeftOutKind::NeverBlock => &mut answer.never_block,
        LeftOutKind::Allowlisted => &mut answer.allowlisted,
        LeftOutKind::Skipped => &mut answer.skipped,
        LeftOutKind::Doubtful => &mut answer.doubtful,
    };
    *count += 1;
    if answer.left_out.len() < MAX_LISTED_LINES {
        answer.left_out.push(LeftOut {
            line,
            kind,
            reason: reason.into(),
        });
    }
}

/// Whether two expiry times are equal to the microsecond, the precision that clients see.
pub(crate) fn is_same_expiry(stored: Option<Timestamp>, given: Option<Timestamp>) -> bool {
    let micros = |end: Option<Timestamp>| end.map(|end| end.nanos() / 1_000);
    micros(stored) == micros(given)
}

/// An address or a network, in its canonical form.
pub(crate) fn parse_network(field: &str, text: &str) -> Result<IpNet, ApiError> {
    try_parse_network(text).ok_or_else(|| {
        let advice =
            format!("'{text}' is not an IP address or network; use one such as 192.0.2.0/24");
        ApiError::invalid_field(field, advice)
    })
}

/// Parses an address or a network; `None` if the text is neither.
pub(crate) fn try_parse_network(text: &str) -> Option<IpNet> {
    let text = text.trim();
    let network = text
        .parse()
        .or_else(|_| text.parse::<IpAddr>().map(IpNet::from))
        .ok()?;
    Some(projections::common::canonical_network(network))
}
