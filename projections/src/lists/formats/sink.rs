//! Decides which addresses of a file belong on the wanted list, and keeps the file's summary.

use std::borrow::Cow;
use std::collections::BTreeMap;

use log_format::event::AddressList;
use thiserror::Error;

use super::range::AddressRange;
use super::verdict::Verdict;
use super::words::{LONGEST_NOTE, begins_with_range, head, offset, quoted};
use super::{End, Entry, Found, Summary, Unreadable, Wanted};

/// The maximum number of sets that a remark names.
const MAX_SETS: usize = 16;
/// The maximum number of remarks about one file.
const MAX_REMARKS: usize = 8;

/// The remark for a rule that is narrower than an entry.
pub(super) const PORTS_REMARK: &str =
    "some rules name a port or a destination; an entry counts for all of them";

/// Why a line gives no entry.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Skip {
    /// The line has no address.
    #[error("'{0}' is not an IP address, network or range, such as 192.0.2.0/24")]
    NoAddress(String),
    /// The line has two addresses without a recognisable relation.
    #[error("two addresses that are not a range; write a range as '198.51.100.0 - 198.51.100.255'")]
    NoRange,
    /// The line is a sentence that mentions an address.
    #[error("the address is part of other text; put it on a line of its own")]
    Sentence,
    /// The line is a bare address in a file of another format.
    #[error("the line has another form than the rest of the file; import such lines separately")]
    Stray,
    /// The address belongs on the allowlist.
    #[error("the file allows this address; `allow import` takes such lines")]
    Allows,
    /// The address belongs on the denylist.
    #[error("the file blocks this address; `deny import` takes such lines")]
    Denies,
    /// The name of the address's set suggests the other list.
    #[error("by its name, '{0}' belongs on the other list; choose this set to import it anyway")]
    Named(String),
    /// Another set is wanted.
    #[error("it is not in the chosen set")]
    OtherSet,
    /// The rule neither allows nor denies.
    #[error("the rule neither blocks nor allows the address")]
    Neither,
    /// The rule is about packets to the address.
    #[error("the address is a destination, and lists hold sources")]
    Destination,
    /// The rule has an exception.
    #[error("the rule makes an exception, which an entry cannot hold; add its networks by hand")]
    Excepted,
    /// The entry is disabled.
    #[error("the entry is disabled, simulated or ended")]
    Disabled,
}

impl Skip {
    /// Whether the line was not understood. Other skipped lines were understood, but are not for
    /// this list.
    pub const fn is_unread(&self) -> bool {
        matches!(
            self,
            Self::NoAddress(_) | Self::NoRange | Self::Sentence | Self::Stray
        )
    }
}

/// What a file says about an address.
#[derive(Debug, Clone, Default)]
pub(super) struct Facts<'a> {
    pub(super) end: End,
    pub(super) note: Option<Cow<'a, str>>,
    pub(super) verdict: Option<Verdict>,
    /// The set, jail or address list. It also serves as the note of an entry that has none.
    pub(super) set: Option<&'a str>,
}

/// Receives what the reader of a format finds. Each `at` is a slice of the file's text.
pub(super) struct Sink<'a> {
    text: &'a str,
    wanted: Wanted<'a>,
    on_found: &'a mut dyn FnMut(usize, Found<'_>),
    /// The last offset whose line number was computed, and that line number.
    last_position: (usize, usize),
    /// The first sets: their number of entries, and what their names suggest.
    sets: BTreeMap<String, (usize, Option<Verdict>)>,
    has_address: bool,
    has_wanted_set: bool,
    first_unread: Option<(usize, String)>,
    remarks: Vec<String>,
    /// Whether a column is assumed to contain expiry times only because of its position.
    pub(super) are_ends_assumed: bool,
    pub(super) is_sentence: bool,
    pub(super) next_page: Option<String>,
}

impl<'a> Sink<'a> {
    pub(super) fn new(
        text: &'a str,
        wanted: Wanted<'a>,
        on_found: &'a mut dyn FnMut(usize, Found<'_>),
    ) -> Self {
        Self {
            text,
            wanted,
            on_found,
            last_position: (0, 1),
            sets: BTreeMap::new(),
            has_address: false,
            has_wanted_set: false,
            first_unread: None,
            remarks: Vec::new(),
            are_ends_assumed: false,
            is_sentence: false,
            next_page: None,
        }
    }

    /// Reports a word or cell that should be an address, a network or a range.
    pub(super) fn add_word(&mut self, at: &str, word: &str, facts: Facts<'_>) {
        match AddressRange::parse(word) {
            Some(range) => self.add_range(at, range, facts),
            None => self.report_unreadable(at, word),
        }
    }

    /// Reports addresses.
    pub(super) fn add_range(&mut self, at: &str, range: AddressRange, facts: Facts<'_>) {
        if let Some(skip) = self.reason_to_skip(&facts) {
            return self.skip(at, skip);
        }
        if matches!(facts.end, End::Local(_)) {
            self.remark("times without a zone are read as UTC, and a date as the end of that day");
        }
        self.has_address = true;
        let line = self.line_number_of(at);
        let note = facts.note.as_deref().or(facts.set);
        let note = note.map(|note| head(note, LONGEST_NOTE));
        (self.on_found)(
            line,
            Ok(Entry {
                range,
                end: facts.end,
                is_end_assumed: self.are_ends_assumed,
                note,
            }),
        );
    }

    /// Reports a text that is not an address.
    pub(super) fn report_unreadable(&mut self, at: &str, text: &str) {
        let line = self.line_number_of(at);
        let text = quoted(text);
        self.first_unread
            .get_or_insert_with(|| (line, text.clone()));
        (self.on_found)(line, Err(Skip::NoAddress(text)));
    }

    /// Reports a line whose address is skipped.
    pub(super) fn skip(&mut self, at: &str, skip: Skip) {
        self.has_address = true;
        let line = self.line_number_of(at);
        (self.on_found)(line, Err(skip));
    }

    /// Reports a line that a tool's reader does not know, if it begins with an address.
    pub(super) fn report_stray(&mut self, line: &str) {
        if begins_with_range(line) {
            self.skip(line, Skip::Stray);
        }
    }

    /// Adds a remark about an assumption, unless the summary already has it.
    pub(super) fn remark(&mut self, remark: &str) {
        if self.remarks.len() < MAX_REMARKS
            && !self.remarks.iter().any(|existing| existing == remark)
        {
            self.remarks.push(remark.to_owned());
        }
    }

    /// The line number of a slice, counted from 1.
    pub(super) fn line_number_of(&mut self, at: &str) -> usize {
        let (known_offset, line) = self.last_position;
        let offset = offset(self.text, at);
        let between = self
            .text
            .as_bytes()
            .get(known_offset.min(offset)..known_offset.max(offset))
            .unwrap_or_default();
        let breaks = memchr::memchr_iter(b'\n', between).count();
        self.last_position = (
            offset,
            if known_offset <= offset {
                line + breaks
            } else {
                line - breaks
            },
        );
        self.last_position.1
    }

    pub(super) fn finish(mut self, form: String) -> Result<Summary, Unreadable> {
        let unread = self.first_unread.take();
        if !self.has_address
            && !self.wanted.is_plain
            && let Some((line, text)) = unread
        {
            return Err(Unreadable::NoAddress(line, text));
        }
        let sets: Vec<_> = self
            .sets
            .iter()
            .map(|(name, (n, _))| format!("{} ({n})", quoted(name)))
            .collect();
        let available_sets = format!(
            "it has {}",
            if sets.is_empty() {
                "none".to_owned()
            } else {
                sets.join(", ")
            }
        );
        match self.wanted.set {
            Some(set) if !self.has_wanted_set => {
                return Err(Unreadable::NoSuchSet(quoted(set), available_sets));
            }
            None if sets.len() > 1 => {
                self.remark(&format!("the file has several sets: {}", sets.join(", ")))
            }
            Some(_) | None => {}
        }
        let Self {
            text,
            remarks,
            is_sentence,
            next_page,
            ..
        } = self;
        Ok(Summary {
            form,
            lines: text.lines().count(),
            remarks,
            is_sentence,
            next_page,
        })
    }

    fn reason_to_skip(&mut self, facts: &Facts<'_>) -> Option<Skip> {
        let suggested = facts.set.and_then(|set| self.count_entry_of_set(set));
        let wanted_verdict = match self.wanted.list {
            AddressList::Allow => Verdict::Allow,
            AddressList::Deny => Verdict::Deny,
        };
        if self.wanted.set.is_some() && self.wanted.set != facts.set {
            return Some(Skip::OtherSet);
        }
        self.has_wanted_set = true;
        match facts.verdict {
            Some(verdict) if verdict == wanted_verdict => None,
            Some(Verdict::Allow) => Some(Skip::Allows),
            Some(Verdict::Deny) => Some(Skip::Denies),
            Some(Verdict::Neither) => Some(Skip::Neither),
            Some(Verdict::Destination) => Some(Skip::Destination),
            Some(Verdict::Excepted) => Some(Skip::Excepted),
            Some(Verdict::Disabled) => Some(Skip::Disabled),
            None => {
                let suggests_other_list = self.wanted.set.is_none()
                    && suggested.is_some_and(|verdict| verdict != wanted_verdict);
                suggests_other_list.then(|| Skip::Named(quoted(facts.set.unwrap_or_default())))
            }
        }
    }

    /// Counts an entry of a set, and returns what the set's name suggests.
    fn count_entry_of_set(&mut self, set: &str) -> Option<Verdict> {
        let set = head(set, 64);
        if let Some((count, suggested)) = self.sets.get_mut(set) {
            *count += 1;
            return *suggested;
        }
        let suggested = Verdict::of_name(set);
        if self.sets.len() < MAX_SETS {
            self.sets.insert(set.to_owned(), (1, suggested));
        }
        suggested
    }
}
