//! RouterOS: `export`, scripts, and `print` of address lists, also `detail` and `terse`.

use std::borrow::Cow;

use super::End;
use super::sink::{Facts, PORTS_REMARK, Sink, Skip};
use super::verdict::Verdict;
use super::words::{MAX_WORDS, begins_with_range, joined_lines, split_words, unquoted};

pub(super) fn is_line(line: &str) -> bool {
    let starts = [
        "/ip ",
        "/ip/",
        "/ipv6 ",
        "/ipv6/",
        "/interface ",
        "Flags: X",
        "Flags: D",
        "Columns: LIST",
    ];
    starts.iter().any(|start| line.starts_with(start))
        || (line.contains("address=") && line.contains("list="))
}

pub(super) fn read(text: &str, sink: &mut Sink<'_>) {
    // `print` puts a comment, and before version 7 also the flags, on a line above the entry.
    let mut above = Facts::default();
    for record in joined_lines(text, continues) {
        if let Some((front, comment)) = record
            .split_once(";;;")
            .filter(|(front, _)| !front.contains('='))
        {
            above = Facts {
                note: Some(comment.trim().into()),
                verdict: split_flags(front).0,
                ..Facts::default()
            };
            continue;
        }
        sink.report_stray(record);
        let line = unwrapped(record);
        let (verdict, rest) = split_flags(&line);
        let is_row =
            !begins_with_range(record) && (rest.len() < line.len() || above.note.is_some());
        let above = std::mem::take(&mut above);
        let facts = Facts {
            verdict: verdict.or(above.verdict),
            ..above
        };
        let words: Vec<&str> = split_words(rest, "{};").take(MAX_WORDS).collect();
        if rest.contains('=') {
            read_properties(record, &words, facts, sink);
        } else if let ([list, address, times @ ..], true) = (words.as_slice(), is_row) {
            // The time of creation is a date and a time of day.
            let timeout = times.get(
                if times.first().is_some_and(|day| day.contains(['/', '-'])) {
                    2
                } else {
                    0
                },
            );
            let end = timeout.map_or(End::Unsaid, |timeout| End::parse(timeout, None));
            sink.add_word(
                record,
                address,
                Facts {
                    end,
                    set: Some(list),
                    ..facts
                },
            );
        }
    }
}

/// `export` ends a wrapped line with a backslash; `print detail` goes on with the next property.
fn continues(last: &str, next: &str) -> bool {
    let is_property = next
        .split(' ')
        .next()
        .is_some_and(|first| first.contains('='));
    last.ends_with('\\')
        || (is_property
            && last.contains('=')
            && !last.contains(";;;")
            && !next.starts_with("list="))
}

fn unwrapped(record: &str) -> Cow<'_, str> {
    if !record.contains('\n') {
        return record.into();
    }
    let part = |line: &str| {
        line.trim()
            .strip_suffix('\\')
            .map_or_else(|| format!("{} ", line.trim()), str::to_owned)
    };
    record
        .lines()
        .map(part)
        .collect::<String>()
        .replace("\\_", " ")
        .into()
}

/// The verdict of a row's flags, and the rest of the row after its number and flags.
fn split_flags(row: &str) -> (Option<Verdict>, &str) {
    let mut rest = row
        .trim_start_matches(|character: char| character.is_ascii_digit())
        .trim_start();
    let mut verdict = None;
    while let Some((flag @ ("X" | "D" | "XD"), remainder)) = rest.split_once(' ') {
        verdict = verdict.or(flag.contains('X').then_some(Verdict::Disabled));
        rest = remainder.trim_start();
    }
    (verdict, rest)
}

/// An entry of an address list or a filter rule. The addresses of other menus are the router's own.
fn read_properties(at: &str, words: &[&str], facts: Facts<'_>, sink: &mut Sink<'_>) {
    let property = |name: &str| {
        words
            .iter()
            .find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
            .map(unquoted)
    };
    let is_off =
        property("disabled").is_some_and(|value| value == "yes") || words.contains(&"remove");
    let verdict = facts.verdict.or(is_off.then_some(Verdict::Disabled));
    let note = property("comment").or(facts.note);
    let list = property("list");
    if let (Some(address), Some(list)) = (property("address"), list.as_deref()) {
        let end =
            property("timeout").map_or(End::Unsaid, |timeout| End::parse_timeout(&timeout, None));
        return sink.add_word(
            at,
            &address,
            Facts {
                end,
                note,
                verdict,
                set: Some(list),
            },
        );
    }
    let Some(chain) = property("chain") else {
        return;
    };
    let source = if chain == "output" {
        None
    } else {
        property("src-address")
    };
    match source {
        Some(source) if source.starts_with('!') => sink.skip(at, Skip::Excepted),
        Some(source) => {
            if property("dst-port").or(property("dst-address")).is_some() {
                sink.remark(PORTS_REMARK);
            }
            let action = Verdict::of_action(property("action").as_deref().unwrap_or("accept"));
            let verdict = verdict.or(action).or(Some(Verdict::Neither));
            sink.add_word(
                at,
                &source,
                Facts {
                    note,
                    verdict,
                    ..Facts::default()
                },
            );
        }
        None if property("dst-address").is_some() => sink.skip(at, Skip::Destination),
        None => {}
    }
}
