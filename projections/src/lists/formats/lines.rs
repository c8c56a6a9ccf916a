//! Text with an entry on each line, whatever stands around it.
//!
//! | a line | what it names |
//! |---|---|
//! | `198.51.100.0/24 # note`, `198.51.100.0/24 ; note` | the network, with its note |
//! | `198.51.100.0 255.255.255.0`, `198.51.100.0 - 198.51.100.255`, `Name:198.51.100.0-198.51.100.255` | the range |
//! | `198.51.100.0,198.51.100.255,24,EXAMPLE-NET` | the range, if the file's pairs look like ranges |
//! | `7,ssh,198.51.100.7`, `deny from 198.51.100.7` | the first address, unless a word speaks against it |
//! | three addresses side by side | each address |

use std::net::IpAddr;

use ipnet::IpNet;

use super::columns::Role;
use super::range::{AddressRange, DASHES, address, network_with_length, network_with_mask};
use super::sink::{Facts, Sink, Skip};
use super::table::is_border_line;
use super::time::is_time;
use super::verdict::{Verdict, is_among};
use super::words::{MAX_WORDS, after_slice, before_slice, content_lines};

const SEPARATORS: &str = ",;|\"'`[]{}()<>=";
/// A line with more words than this before its address counts as a sentence, such as a log line.
const MAX_WORDS_IN_FRONT: usize = 4;

/// The meaning of a second column, inferred from the first lines.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SecondColumn {
    /// An address in the second column ends a range.
    Last,
    /// An address in the second column is another entry.
    Entry,
    /// A number in the second column is a prefix length.
    Length,
    Unknown,
}

/// Reads lines that are exactly an address or a network.
pub(super) fn read_plain(text: &str, sink: &mut Sink<'_>) -> &'static str {
    for line in content_lines(text) {
        match line
            .parse()
            .or_else(|_| line.parse::<IpAddr>().map(IpNet::from))
        {
            Ok(network) => sink.add_range(line, AddressRange::of(network), Facts::default()),
            Err(_) => sink.report_unreadable(line, line),
        }
    }
    "plain text"
}

pub(super) fn read(text: &str, head: &str, sink: &mut Sink<'_>) -> &'static str {
    let second_column_kind = infer_second_column(head);
    let mut inherited = Facts::default();
    for (index, line) in content_lines(text)
        .filter(|line| !is_border_line(line))
        .enumerate()
    {
        let (entry, facts) = match line.split_once('#') {
            Some((entry, text)) => {
                let (end, note) = super::comment::read(text.trim());
                (
                    entry,
                    Facts {
                        end,
                        note: Some(note.into()),
                        ..inherited.clone()
                    },
                )
            }
            None => (line, inherited.clone()),
        };
        if let Some(range) = AddressRange::parse(entry) {
            sink.add_range(line, range, facts);
        } else if let Some((word, range)) = first_range(entry) {
            let is_alone = index == 0 && content_lines(text).nth(1).is_none();
            sink.is_sentence = is_alone
                && range.single().is_some()
                && words(before_slice(entry, word)).next().is_some();
            Line {
                text: entry,
                word,
                second_column: second_column_kind,
            }
            .read(range, facts, sink);
        } else if let Some(verdict) = heading(entry, index) {
            inherited.verdict = verdict;
        } else {
            sink.report_unreadable(line, line);
        }
    }
    if second_column_kind == SecondColumn::Last {
        "text with ranges"
    } else {
        "plain text"
    }
}

/// Recognises a heading such as `[whitelist]` or `IP address`, and returns its verdict for the
/// lines below.
fn heading(line: &str, index: usize) -> Option<Option<Verdict>> {
    if words(line).count() > 3 || line.contains(['.', '/']) {
        return None;
    }
    let role = Role::of(line, true);
    let verdict = words(line).find_map(Verdict::of_action);
    let verdict =
        verdict.or((index == 0 && role == Role::Destination).then_some(Verdict::Destination));
    (verdict.is_some() || (index == 0 && role.is_known())).then_some(verdict)
}

fn words(text: &str) -> impl Iterator<Item = &str> + Clone {
    text.split(|character: char| character.is_whitespace() || SEPARATORS.contains(character))
        .filter(|word| !word.is_empty())
}

/// The first word with a range. A mistyped address ends the search, so that a later address is not
/// used by mistake.
fn first_range(text: &str) -> Option<(&str, AddressRange)> {
    let is_mistyped = |word: &str| {
        word.starts_with(|first: char| first.is_ascii_digit()) && word.split('.').count() > 3
    };
    let found = words(text).map(|word| {
        let labelled = || {
            word.split_once(':')
                .map(|(_, rest)| rest)
                .filter(|rest| !rest.contains(':'))
        };
        match AddressRange::parse(word) {
            Some(range) => (word, Some(range)),
            None => labelled().map_or((word, None), |rest| (rest, AddressRange::parse(rest))),
        }
    });
    let (word, range) = { found }.find(|(word, range)| range.is_some() || is_mistyped(word))?;
    Some((word, range?))
}

fn infer_second_column(head: &str) -> SecondColumn {
    let mut pairs = Vec::new();
    let mut lengths = 0;
    let mut lines = 0;
    let mut has_list = false;
    for line in content_lines(head).filter_map(|line| line.split('#').next()) {
        let Some((word, range)) = first_range(line) else {
            continue;
        };
        let mut rest = words(after_slice(line, word));
        let next = rest.next().unwrap_or_default();
        let third = rest.next().and_then(AddressRange::parse);
        lines += 1;
        match (range.single(), address(next)) {
            (Some(first), Some(mask)) if network_with_mask(first, mask).is_some() => {}
            (_, Some(_)) if third.is_some() => has_list = true,
            (Some(first), Some(last)) => pairs.push(AddressRange::new(first, last)),
            (Some(first), None) => {
                lengths += usize::from(
                    network_with_length(first, next).is_some_and(|range| range.host().is_none()),
                );
            }
            (None, _) => {}
        }
    }
    let is_aligned = pairs.iter().flatten().any(|range| range.is_aligned());
    let are_near = pairs.len() > 1
        && pairs
            .iter()
            .all(|range| range.is_some_and(AddressRange::has_close_ends));
    if !has_list && (is_aligned || are_near) {
        SecondColumn::Last
    } else if has_list || (lines == 1 && pairs.len() == 1) {
        SecondColumn::Entry
    } else if lengths > 0 && lengths == lines {
        SecondColumn::Length
    } else {
        SecondColumn::Unknown
    }
}

/// A line without its comment, and its first word with a range.
struct Line<'a> {
    text: &'a str,
    word: &'a str,
    second_column: SecondColumn,
}

impl<'a> Line<'a> {
    fn read(&self, range: AddressRange, facts: Facts<'a>, sink: &mut Sink<'_>) {
        let (range, last) = match self.join_with_next_word(range) {
            Ok(joined) => joined,
            Err(skip) => return sink.skip(self.word, skip),
        };
        let rest = after_slice(self.text, last);
        let facts = match self.verdict(range, rest) {
            Ok(verdict) => Facts {
                verdict: verdict.or(facts.verdict),
                ..facts
            },
            Err(skip) => return sink.skip(self.word, skip),
        };
        let is_range = |word: &str| AddressRange::parse(word).is_some();
        let is_list = last == self.word
            && !rest.trim_start().starts_with("; ")
            && words(rest).next().is_some_and(is_range)
            && (words(rest).nth(1).is_some_and(is_range)
                || words(rest).nth(1).is_none() && self.may_be_two_entries(range, rest));
        if is_list {
            sink.add_range(self.word, range, facts.clone());
            return words(rest).for_each(|word| sink.add_word(word, word, facts.clone()));
        }
        if words(rest).take(MAX_WORDS).any(is_range) {
            sink.remark("some lines have further addresses; only the first of each is read");
        }
        let mut cells = self.text.split([',', ';', '\t']).take(MAX_WORDS);
        if cells.any(|cell| is_time(cell.trim_matches(['"', ' '])))
            || words(rest).take(4).any(is_time)
        {
            sink.remark("the times in this file are not read; name the columns, with 'expires' for the ends");
        }
        let note = rest.trim_matches(|sign: char| sign.is_whitespace() || ",;|\"-".contains(sign));
        let is_note = note.contains(char::is_alphanumeric)
            && words(before_slice(self.text, self.word)).next().is_none();
        let note = match facts.note {
            Some(comment) if is_note => Some(format!("{note} # {comment}").into()),
            comment => comment.or(is_note.then(|| note.into())),
        };
        sink.add_range(self.word, range, Facts { note, ..facts });
    }

    /// Whether two ranges that end a line are two entries, and not a source and its destination.
    fn may_be_two_entries(&self, range: AddressRange, rest: &str) -> bool {
        let is_rule = words(before_slice(self.text, self.word)).next().is_some();
        let are_networks = range.single().is_none() && rest.contains('/');
        !is_rule && (self.second_column == SecondColumn::Entry || are_networks)
    }

    /// Combines an address with the mask or range end that follows it. Also returns the last word
    /// used.
    fn join_with_next_word(&self, range: AddressRange) -> Result<(AddressRange, &'a str), Skip> {
        let mut rest = words(after_slice(self.text, self.word));
        let (Some(first), Some(next)) = (range.single(), rest.next()) else {
            return Ok((range, self.word));
        };
        let third = rest.next().unwrap_or_default();
        let is_rule = words(before_slice(self.text, self.word)).next().is_some();
        let is_dash =
            next.trim_matches(DASHES).is_empty() || (!is_rule && is_among(next, "to bis .."));
        if let (true, Some(last)) = (is_dash, address(third)) {
            let is_plausible =
                |range: &AddressRange| next != "to" || range.has_close_ends() || range.is_aligned();
            return Ok((
                AddressRange::new(first, last)
                    .filter(is_plausible)
                    .ok_or(Skip::NoRange)?,
                third,
            ));
        }
        if next == "/" || is_among(next, "netmask mask") {
            return Ok((
                network_with_length(first, third).ok_or(Skip::NoRange)?,
                third,
            ));
        }
        if next.starts_with('/') && !next.starts_with("//")
            || self.second_column == SecondColumn::Length
        {
            return Ok((
                network_with_length(first, next.trim_start_matches('/')).ok_or(Skip::NoRange)?,
                next,
            ));
        }
        let Some(second) = address(next) else {
            return Ok((range, self.word));
        };
        if let Some(network) = network_with_mask(first, second) {
            return Ok((network, next));
        }
        match (self.second_column, AddressRange::new(first, second)) {
            (SecondColumn::Last, pair) => Ok((pair.ok_or(Skip::NoRange)?, next)),
            (SecondColumn::Entry, _)
                if third.is_empty() || AddressRange::parse(third).is_some() =>
            {
                Ok((range, self.word))
            }
            (_, Some(pair)) if pair.is_aligned() => Ok((pair, next)),
            (_, Some(pair)) if !pair.is_wider_than(16, 48) => Err(Skip::NoRange),
            _ => Ok((range, self.word)),
        }
    }

    /// The verdict that the words around a range imply. After a leading range only a lone action
    /// counts, so that a note cannot change the verdict.
    fn verdict(&self, range: AddressRange, rest: &str) -> Result<Option<Verdict>, Skip> {
        let front = before_slice(self.text, self.word);
        let in_front: Vec<&str> = words(front).take(MAX_WORDS).collect();
        if !front.contains(char::is_alphabetic) {
            let cell = rest
                .split([',', '\t'])
                .map(|cell| cell.trim_matches([' ', '"']))
                .find(|cell| !cell.is_empty());
            let verdict = cell.and_then(|cell| {
                if cell == "OK" {
                    Some(Verdict::Allow)
                } else {
                    Verdict::of_action(cell)
                }
            });
            return Ok(if front.ends_with('!') {
                Some(Verdict::Excepted)
            } else {
                verdict
            });
        }
        // The name in `Name:198.51.100.0-198.51.100.255` is free text.
        if front.ends_with(':') && range.single().is_none() && self.word.contains('-') {
            return Ok(None);
        }
        let is_preceded_by = |known: &str| {
            in_front
                .iter()
                .any(|word| is_among(word.trim_end_matches(':'), known))
        };
        if is_preceded_by("require") {
            return Ok(Some(if is_preceded_by("not") {
                Verdict::Deny
            } else {
                Verdict::Allow
            }));
        }
        let is_destination = in_front
            .iter()
            .any(|word| word.to_ascii_lowercase().starts_with("destination"));
        if is_destination || is_preceded_by("to dst daddr out any") {
            return Err(Skip::Destination);
        }
        if is_preceded_by("not except ! no") || front.ends_with('!') {
            return Err(Skip::Excepted);
        }
        let actions = in_front
            .iter()
            .copied()
            .chain(words(rest).take(MAX_WORDS))
            .filter_map(Verdict::of_action);
        let verdict = { actions }
            .find(|verdict| *verdict != Verdict::Neither)
            .or(is_preceded_by("limit log").then_some(Verdict::Neither));
        let is_prose = front.split_whitespace().count() > MAX_WORDS_IN_FRONT
            || is_preceded_by("from by on at for is");
        if verdict.is_none()
            && is_prose
            && !front
                .trim_end_matches([' ', '"'])
                .ends_with([',', ';', '\t', '|'])
        {
            return Err(Skip::Sentence);
        }
        Ok(verdict)
    }
}
