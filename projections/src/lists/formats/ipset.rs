//! `ipset save`, `ipset list`, and scripts of `ipset add`.

use super::End;
use super::range::AddressRange;
use super::sink::{Facts, PORTS_REMARK, Sink};
use super::verdict::Verdict;
use super::words::{MAX_WORDS, content_lines, split_words, unquoted, word_after};

pub(super) fn is_line(line: &str) -> bool {
    let is_type = |word: &&str| word.starts_with("hash:") || word.starts_with("bitmap:");
    match command_words(line).as_slice() {
        ["create", _, kind, ..] | ["Type:", kind] => is_type(kind),
        ["add" | "-A", set, member, ..] => {
            !set.contains('=') && AddressRange::parse(member).is_some()
        }
        _ => false,
    }
}

pub(super) fn read(text: &str, sink: &mut Sink<'_>) {
    let mut listed_set = None;
    for line in content_lines(text) {
        match command_words(line).as_slice() {
            ["Name:", name] => listed_set = Some(*name),
            ["add" | "-A", set, word, options @ ..] => read_member(word, options, Some(set), sink),
            ["del" | "-D", _, word, ..] => {
                sink.add_word(
                    word,
                    word,
                    Facts {
                        verdict: Some(Verdict::Disabled),
                        ..Facts::default()
                    },
                );
            }
            [
                "create" | "flush" | "swap" | "destroy" | "-N" | "-F" | "COMMIT" | "Size"
                | "Number",
                ..,
            ] => {}
            [label, ..] if label.ends_with(':') && !label.ends_with("::") => {}
            [word, options @ ..] if listed_set.is_some() => {
                read_member(word, options, listed_set, sink)
            }
            _ => sink.report_unreadable(line, line),
        }
    }
}

fn command_words(line: &str) -> Vec<&str> {
    let is_command_prefix = |word: &&str| matches!(*word, "sudo" | "ipset" | "-exist" | "-!");
    split_words(line, "")
        .take(MAX_WORDS)
        .filter(|word| !is_command_prefix(word))
        .collect()
}

fn read_member(word: &str, options: &[&str], set: Option<&str>, sink: &mut Sink<'_>) {
    let source = word.split(',').next().unwrap_or(word);
    if source != word {
        sink.remark(PORTS_REMARK);
    }
    let facts = Facts {
        end: word_after(options, &["timeout"])
            .map_or(End::Unsaid, |seconds| End::parse_timeout(seconds, None)),
        note: word_after(options, &["comment"]).map(unquoted),
        verdict: options.contains(&"nomatch").then_some(Verdict::Excepted),
        set,
    };
    sink.add_word(word, source, facts);
}
