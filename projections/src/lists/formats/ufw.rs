//! `ufw status`, also `numbered` and `verbose`.

use super::range::AddressRange;
use super::sink::{Facts, PORTS_REMARK, Sink, Skip};
use super::verdict::Verdict;
use super::words::{MAX_WORDS, content_lines, split_words};

const ACTIONS: [&str; 4] = ["ALLOW", "DENY", "REJECT", "LIMIT"];
const DIRECTIONS: [&str; 3] = ["IN", "OUT", "FWD"];

pub(super) fn is_line(line: &str) -> bool {
    let words: Vec<&str> = split_words(line, "").take(MAX_WORDS).collect();
    let mut from = words
        .iter()
        .skip(1)
        .skip_while(|word| !ACTIONS.contains(word))
        .skip(1);
    let source = from.find(|word| !DIRECTIONS.contains(word));
    let is_rule = source.is_some_and(|word| {
        *word == "Anywhere" || AddressRange::parse(without_protocol(word)).is_some()
    });
    is_rule || words == ["To", "Action", "From"] || line == "Status: active"
}

pub(super) fn read(text: &str, sink: &mut Sink<'_>) {
    for line in content_lines(text) {
        let words: Vec<&str> = split_words(line, "").take(MAX_WORDS).collect();
        let action_index = words.iter().position(|word| ACTIONS.contains(word));
        let Some((to, [action, from @ ..])) =
            action_index.and_then(|action_index| words.split_at_checked(action_index))
        else {
            sink.report_stray(line);
            continue;
        };
        let source = from.iter().copied().find(|word| !DIRECTIONS.contains(word));
        match source.filter(|source| *source != "Anywhere" && !source.starts_with("Anywhere/")) {
            Some(source) if !from.contains(&"OUT") && source.contains(['.', ':']) => {
                if !to.contains(&"Anywhere") {
                    sink.remark(PORTS_REMARK);
                }
                let note = line.split_once('#').map(|(_, note)| note.trim().into());
                let facts = Facts {
                    verdict: Verdict::of_action(action),
                    note,
                    ..Facts::default()
                };
                sink.add_word(line, without_protocol(source), facts);
            }
            _ if words
                .iter()
                .any(|word| AddressRange::parse(without_protocol(word)).is_some()) =>
            {
                sink.skip(line, Skip::Destination);
            }
            _ => {}
        }
    }
}

fn without_protocol(word: &str) -> &str {
    word.trim_end_matches("/tcp").trim_end_matches("/udp")
}
