//! Entries of the allowlist and the denylist.

use std::net::IpAddr;

use ipnet::IpNet;
use log_format::event::Text;
use log_format::time::Timestamp;
use projections::decide::{Expiry, ListItem};
use projections::read::{ListRow, Shadow};
use serde::{Deserialize, Serialize};

use super::block::{actor_name, address_text};
use crate::error::ApiError;

/// A network on a list.
#[derive(Debug, Serialize)]
pub(crate) struct Listed {
    network: String,
    /// A power of two, so that also a JavaScript number holds it exactly.
    addresses: u128,
    note: String,
    by: String,
    since: String,
    expires: Option<String>,
    source: &'static str,
    shadowed_by: Option<ShadowedBy>,
    log_index: u64,
}

#[derive(Debug, Serialize)]
struct ShadowedBy {
    network: String,
    extent: &'static str,
}

impl Listed {
    /// The row as JSON.
    pub(crate) fn new(row: &ListRow<'_>, shadow: Option<Shadow>) -> Self {
        let ListRow { network, since, until, source, by, note, log_index } = row;
        Self {
            network: address_text(*network),
            addresses: 1 << (network.max_prefix_len() - network.prefix_len()),
            note: note.map(Text::as_note).unwrap_or_default(),
            by: actor_name(by),
            since: since.to_string(),
            expires: until.map(|until| until.to_string()),
            source: source.name(),
            shadowed_by: shadow.map(|Shadow { network, extent }| ShadowedBy {
                network: address_text(network),
                extent: extent.name(),
            }),
            log_index: log_index.get(),
        }
    }
}

/// `POST /lists/{list}`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostListed {
    pub(crate) items: Vec<PostItem>,
    /// Deny the network even if it contains the client's own address.
    #[serde(default)]
    pub(crate) confirm: bool,
}

/// One network of the request.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostItem {
    network: String,
    seconds: Option<u64>,
    #[serde(default)]
    note: String,
}

impl PostItem {
    /// Reads the entry; `place` is the prefix of its field names.
    pub(crate) fn item(&self, place: &str) -> Result<ListItem, ApiError> {
        let Self { network, seconds, note } = self;
        Ok(ListItem {
            network: parse_network(&format!("{place}network"), network)?,
            expiry: seconds.map_or(Expiry::Never, Expiry::After),
            note: Text::note(note),
        })
    }
}

/// `POST /lists/{list}/remove`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostRemoved {
    pub(crate) items: Vec<PostRemovedItem>,
    /// Remove them even if that blocks the client's own address.
    #[serde(default)]
    pub(crate) confirm: bool,
}

/// One network of the request.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostRemovedItem {
    pub(crate) network: String,
}

/// `PUT /lists/{list}/{network}`: the whole entry.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PutListed {
    expires: Option<String>,
    #[serde(default)]
    note: String,
    /// Deny the network even if it contains the client's own address.
    #[serde(default)]
    pub(crate) confirm: bool,
}

impl PutListed {
    /// Reads the entry.
    pub(crate) fn item(&self, network: IpNet) -> Result<ListItem, ApiError> {
        let Self { expires, note, confirm: _ } = self;
        let until = expires.as_deref().map(|text| {
            let advice = format!("'{text}' is not a time such as 2026-01-02T03:04:05Z");
            Timestamp::parse(text).ok_or_else(|| ApiError::invalid_field("expires", advice))
        });
        let expiry = until.transpose()?.map_or(Expiry::Never, Expiry::At);
        Ok(ListItem { network, expiry, note: Text::note(note) })
    }
}

/// What an import does, or would do, with the lines of a file.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Imported {
    pub(crate) dry_run: bool,
    /// The form of the file; `None` if it is no list.
    pub(crate) form: Option<String>,
    /// Assumptions that a person should check.
    pub(crate) remarks: Vec<String>,
    pub(crate) lines: usize,
    pub(crate) new: usize,
    pub(crate) changed: usize,
    pub(crate) unchanged: usize,
    invalid: usize,
    repeated: usize,
    too_wide: usize,
    never_block: usize,
    allowlisted: usize,
    skipped: usize,
    pub(crate) doubtful: usize,
    /// The first lines that are left out.
    left_out: Vec<LeftOut>,
    /// Whether it would block the caller or a virtual server.
    pub(crate) would_lock_out: bool,
    #[serde(skip)]
    pub(crate) blocks_caller: bool,
    /// The first virtual server that it would block.
    pub(crate) server: Option<super::endpoint::OwnServer>,
    pub(crate) log_index: Option<u64>,
}

/// A line that is left out.
#[derive(Debug, Clone, Serialize)]
struct LeftOut {
    line: usize,
    kind: ProblemKind,
    reason: String,
}

/// Why a line is left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ProblemKind {
    Invalid,
    Repeated,
    TooWide,
    NeverBlock,
    Allowlisted,
    /// It is understood, and not meant for this list.
    Skipped,
    /// It needs a confirmation.
    Doubtful,
}

impl Imported {
    /// Lines that are listed: enough to see what is wrong with a file.
    const MOST_NAMED: usize = 100;

    /// Counts a line that is left out, and lists it if it is one of the first.
    pub(crate) fn leave_out(&mut self, line: usize, kind: ProblemKind, reason: impl Into<String>) {
        let count = match kind {
            ProblemKind::Invalid => &mut self.invalid,
            ProblemKind::Repeated => &mut self.repeated,
            ProblemKind::TooWide => &mut self.too_wide,
            ProblemKind::NeverBlock => &mut self.never_block,
            ProblemKind::Allowlisted => &mut self.allowlisted,
            ProblemKind::Skipped => &mut self.skipped,
            ProblemKind::Doubtful => &mut self.doubtful,
        };
        *count += 1;
        if self.left_out.len() < Self::MOST_NAMED {
            self.left_out.push(LeftOut { line, kind, reason: reason.into() });
        }
    }
}

/// Whether two ends are equal to the microsecond, as precisely as clients see them.
pub(crate) fn is_same_end(held: Option<Timestamp>, given: Option<Timestamp>) -> bool {
    let shown = |end: Option<Timestamp>| end.map(|end| end.nanos() / 1_000);
    shown(held) == shown(given)
}

/// An address or a network, in its canonical form.
pub(crate) fn parse_network(field: &str, text: &str) -> Result<IpNet, ApiError> {
    read_network(text).ok_or_else(|| {
        let advice = format!("'{text}' is not an IP address or network; use one such as 192.0.2.0/24");
        ApiError::invalid_field(field, advice)
    })
}

/// The same; `None` if the text is neither.
pub(crate) fn read_network(text: &str) -> Option<IpNet> {
    let text = text.trim();
    let network = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).ok()?;
    Some(projections::canonical_network(network))
}
