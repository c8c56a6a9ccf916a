//! `iptables-save`, `iptables -S`, `iptables -L -n`, and scripts of such rules.

use super::range::AddressRange;
use super::sink::{Facts, PORTS_REMARK, Sink, Skip};
use super::verdict::Verdict;
use super::words::{MAX_WORDS, content_lines, split_words, unquoted, word_after};

const CHAIN: [&str; 4] = ["-A", "-I", "--append", "--insert"];
const SOURCE: [&str; 4] = ["-s", "--source", "--src", "--src-range"];
const DESTINATION: [&str; 4] = ["-d", "--destination", "--dst", "--dst-range"];
const ANYWHERE: [&str; 3] = ["anywhere", "0.0.0.0/0", "::/0"];

pub(super) fn is_line(line: &str) -> bool {
    let words: Vec<&str> = split_words(line, "").take(MAX_WORDS).collect();
    let is_rule =
        word_after(&words, &CHAIN).is_some() && word_after(&words, &["-j", "--jump"]).is_some();
    is_rule || line == "*filter" || (line.starts_with("Chain ") && line.ends_with(')'))
}

pub(super) fn read(text: &str, sink: &mut Sink<'_>) {
    // The chain of a listing, and the column of its targets.
    let mut chain = "";
    let mut target = None;
    for line in content_lines(text) {
        let words: Vec<&str> = split_words(line, "").take(MAX_WORDS).collect();
        if let ["Chain", name, ..] = words.as_slice() {
            chain = name;
        } else if words.ends_with(&["source", "destination"]) {
            target = words.iter().position(|word| *word == "target");
        } else if let Some(listed) = target.and_then(|target| words.get(target..)) {
            read_listed_rule(line, chain, listed, sink);
        } else if word_after(&words, &SOURCE)
            .or(word_after(&words, &DESTINATION))
            .is_some()
        {
            read_rule(line, &words, sink);
        } else {
            sink.report_stray(line);
        }
    }
}

fn read_rule(line: &str, words: &[&str], sink: &mut Sink<'_>) {
    let Some(sources) = word_after(words, &SOURCE) else {
        return sink.skip(line, Skip::Destination);
    };
    let is_negated = sources == "!"
        || words
            .windows(2)
            .any(|pair| matches!(pair, ["!", flag] if SOURCE.contains(flag)));
    if is_negated {
        return sink.skip(line, Skip::Excepted);
    }
    let verdict = match (
        word_after(words, &CHAIN),
        word_after(words, &["-j", "--jump"]),
    ) {
        (None, _) => Verdict::Disabled,
        (Some(chain), target) => verdict(chain, target.unwrap_or_default()),
    };
    if word_after(words, &["-p", "--dport", "--dports", "-d"]).is_some() {
        sink.remark(PORTS_REMARK);
    }
    let facts = Facts {
        verdict: Some(verdict),
        note: word_after(words, &["--comment"]).map(unquoted),
        ..Facts::default()
    };
    for source in sources.split(',') {
        sink.add_word(line, source, facts.clone());
    }
}

/// Reads a row of a listing. `words` begins at the target column.
fn read_listed_rule(line: &str, chain: &str, words: &[&str], sink: &mut Sink<'_>) {
    // Without `-n` a source may be a name, and the address after it is still the destination.
    let is_name = |word: &str| {
        word.rsplit_once('.')
            .is_some_and(|(_, last)| last.starts_with(char::is_alphabetic))
    };
    let is_endpoint = |word: &&str| {
        *word == "anywhere"
            || is_name(word)
            || AddressRange::parse(word.trim_start_matches('!')).is_some()
    };
    let mut endpoints = words.iter().skip(2).copied().filter(is_endpoint);
    let (Some(source), Some(destination)) = (endpoints.next(), endpoints.next()) else {
        return sink.report_unreadable(line, line);
    };
    let note = line
        .split_once("/* ")
        .and_then(|(_, rest)| rest.split_once(" */"))
        .map(|(note, _)| note.into());
    let verdict = Some(verdict(chain, words.first().unwrap_or(&"")));
    match (ANYWHERE.contains(&source), ANYWHERE.contains(&destination)) {
        (true, true) => {}
        (true, false) => sink.skip(line, Skip::Destination),
        (false, _) if source.starts_with('!') => sink.skip(line, Skip::Excepted),
        (false, is_anywhere) => {
            if !is_anywhere || line.contains("dpt") {
                sink.remark(PORTS_REMARK);
            }
            sink.add_word(
                line,
                source,
                Facts {
                    verdict,
                    note,
                    ..Facts::default()
                },
            );
        }
    }
}

/// A target may be a chain such as `LOG_DROP`. In outgoing chains the source is the host itself.
fn verdict(chain: &str, target: &str) -> Verdict {
    let contains_any = |name: &str, parts: &[&str]| {
        parts
            .iter()
            .any(|part| name.to_ascii_uppercase().contains(part))
    };
    if contains_any(chain, &["OUTPUT", "POSTROUTING"]) {
        Verdict::Destination
    } else if contains_any(target, &["DROP", "REJECT", "TARPIT"]) {
        Verdict::Deny
    } else if target == "ACCEPT" {
        Verdict::Allow
    } else {
        Verdict::Neither
    }
}
