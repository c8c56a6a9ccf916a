//! The entries of an imported file, before they are compared with the list.

use std::collections::BTreeMap;

use api_types::protection::{Imported, LeftOutKind};
use ipnet::IpNet;
use log_format::event::{AddressList, Text};
use log_format::time::Timestamp;
use projections::common::shortest_prefix_if_too_wide;
use projections::lists::formats as lists;
use projections::lists::formats::{AddressRange, End, Entry, Found, Wanted};
use projections::protection::{MAX_ALLOWED, MAX_DENIED};

use crate::dto::block::address_text;
use crate::dto::list_entry::record_left_out_line;
use crate::error::{ApiError, Code};

/// The maximum number of lines in a file: the longest list, with three comments for each network.
/// It also limits the networks, counting repeated ones, since a range may become hundreds.
const MAX_LINES: usize = 1_000_000;
/// Networks that a host uses for itself and its customers: private, shared and unique local.
const PRIVATE_NETWORKS: [&str; 5] = [
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "100.64.0.0/10",
    "fc00::/7",
];

/// One network from the file. Values that its line omits stay as they are in the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FileEntry {
    pub(super) network: IpNet,
    /// When the entry expires; `Some(None)` means never.
    pub(super) until: Option<Option<Timestamp>>,
    pub(super) note: Option<Text>,
}

pub(super) struct Options {
    pub(super) list: AddressList,
    pub(super) set: Option<String>,
    pub(super) is_plain: bool,
    /// Whether private networks and host addresses with a prefix are imported.
    pub(super) takes_doubtful: bool,
    pub(super) now: Timestamp,
}

/// The entries of a file: each network once, with its line.
pub(super) struct File {
    pub(super) list: AddressList,
    pub(super) entries: Vec<(usize, FileEntry)>,
    pub(super) answer: Imported,
    /// Where each network is in `entries`.
    seen: BTreeMap<IpNet, usize>,
    private: Vec<IpNet>,
    networks: usize,
    truncated_notes: usize,
}

/// How many networks a list can hold.
pub(super) const fn capacity(list: AddressList) -> usize {
    match list {
        AddressList::Allow => MAX_ALLOWED,
        AddressList::Deny => MAX_DENIED,
    }
}

impl File {
    /// Parses a file. A file that is not a list yields a single skipped line, with the reason.
    pub(super) fn read(bytes: &[u8], options: &Options) -> Result<Self, ApiError> {
        let Options {
            list,
            set,
            is_plain,
            ..
        } = options;
        let too_large = |excess: String| {
            ApiError::new(
                Code::BodyTooLarge,
                format!("{excess}; nothing was imported"),
            )
        };
        let lines = bytes.split_inclusive(|byte| *byte == b'\n').count();
        if lines > MAX_LINES {
            return Err(too_large(format!(
                "the file has more than {MAX_LINES} lines"
            )));
        }
        let mut file = Self::new(*list);
        let wanted = Wanted {
            list: *list,
            set: set.as_deref(),
            is_plain: *is_plain,
        };
        let summary = lists::read(bytes, wanted, &mut |line, found| {
            file.add_line(line, found, options)
        });
        if file.is_too_long() {
            let max_networks = capacity(*list);
            return Err(too_large(format!(
                "the file has more than {max_networks} networks, the most that the list can hold"
            )));
        }
        match summary {
            Ok(summary) => {
                let Self {
                    answer,
                    truncated_notes: cut_notes,
                    ..
                } = &mut file;
                answer.form = Some(summary.form);
                answer.lines = summary.lines;
                answer.remarks = summary.remarks;
                let cut = format!(
                    "notes are cut to {} characters; {cut_notes} had more",
                    Text::MAX_NOTE
                );
                if *cut_notes > 0 {
                    answer.remarks.push(cut);
                }
            }
            Err(unreadable) => {
                file = Self::new(*list);
                file.answer.lines = lines;
                record_left_out_line(
                    &mut file.answer,
                    1,
                    LeftOutKind::Invalid,
                    unreadable.to_string(),
                );
            }
        }
        Ok(file)
    }

    fn new(list: AddressList) -> Self {
        let private = PRIVATE_NETWORKS
            .iter()
            .filter_map(|network| network.parse().ok());
        Self {
            list,
            entries: Vec::new(),
            answer: Imported::default(),
            seen: BTreeMap::new(),
            private: if list == AddressList::Deny {
                private.collect()
            } else {
                Vec::new()
            },
            networks: 0,
            truncated_notes: 0,
        }
    }

    fn is_too_long(&self) -> bool {
        capacity(self.list) < self.entries.len() || self.networks > MAX_LINES
    }

    fn add_line(&mut self, line: usize, found: Found<'_>, options: &Options) {
        let Entry {
            range,
            end,
            note,
            is_end_assumed: _,
        } = match found {
            _ if self.is_too_long() => return,
            Ok(entry) => entry,
            Err(skip) => {
                let kind = if skip.is_unread() {
                    LeftOutKind::Invalid
                } else {
                    LeftOutKind::Skipped
                };
                return record_left_out_line(&mut self.answer, line, kind, skip.to_string());
            }
        };
        self.networks += range.networks().count();
        let until = match end {
            End::Unsaid => None,
            End::Never => Some(None),
            End::At(until) | End::Local(until) => Some(Some(until)),
            End::After(left) => Some(Some(options.now.after(left))),
            End::Unreadable(reason) => {
                return record_left_out_line(&mut self.answer, line, LeftOutKind::Invalid, reason);
            }
        };
        if let Some((network, shortest)) = range
            .networks()
            .find_map(|network| Some((network, shortest_prefix_if_too_wide(&network)?)))
        {
            let reason = format!("{network} is wider than /{shortest}; use smaller networks");
            return record_left_out_line(&mut self.answer, line, LeftOutKind::TooWide, reason);
        }
        let is_new = range
            .networks()
            .any(|network| !self.seen.contains_key(&network));
        if is_new
            && !options.takes_doubtful
            && let Some(reason) = self.confirmation_reason(range)
        {
            return record_left_out_line(&mut self.answer, line, LeftOutKind::Doubtful, reason);
        }
        self.truncated_notes +=
            usize::from(note.is_some_and(|note| note.chars().nth(Text::MAX_NOTE).is_some()));
        let note = note.map(Text::note);
        // Many lines have the same note, so share it with the previous entry.
        let before = self
            .entries
            .last()
            .and_then(|(_, before)| before.note.clone());
        let note = if before == note { before } else { note };
        for network in range.networks() {
            self.add_entry(
                line,
                FileEntry {
                    network,
                    until,
                    note: note.clone(),
                },
            );
        }
    }

    /// Adds an entry. Of several lines with the same network, the first wins. A denial gets the
    /// latest expiry, since an address can be banned in several fail2ban jails.
    fn add_entry(&mut self, line: usize, entry: FileEntry) {
        let network = entry.network;
        let Some((_, earlier)) = self
            .seen
            .get(&network)
            .and_then(|position| self.entries.get_mut(*position))
        else {
            self.seen.insert(network, self.entries.len());
            return self.entries.push((line, entry));
        };
        let is_longer = match (earlier.until, entry.until) {
            (Some(Some(earlier)), Some(until)) => until.is_none_or(|until| earlier < until),
            _ => false,
        };
        let mut reason = format!("an earlier line has {network} already");
        if is_longer && self.list == AddressList::Deny {
            earlier.until = entry.until;
            reason.push_str("; it gets the later end of this line");
        }
        record_left_out_line(&mut self.answer, line, LeftOutKind::Repeated, reason);
    }

    /// Why the user must confirm a range; `None` if it needs no confirmation.
    fn confirmation_reason(&self, range: AddressRange) -> Option<String> {
        let overlaps_private = |network: &IpNet| {
            self.private
                .iter()
                .any(|private| private.contains(network) || network.contains(private))
        };
        if let Some(network) = range.networks().find(overlaps_private) {
            return Some(format!(
                "{} is private, and your own systems may be in it",
                address_text(network)
            ));
        }
        let host = range.host()?;
        let network = range.networks().next()?;
        Some(format!(
            "{host}/{} may mean one address or all of {network}",
            network.prefix_len()
        ))
    }
}
