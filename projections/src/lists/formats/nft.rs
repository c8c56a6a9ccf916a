//! `nft list set`, `nft list ruleset` and scripts for `nft -f`, as text and as JSON.
//!
//! Whether a set allows or denies follows from the rules that use it. Without such a rule, the
//! set's name decides.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::End;
use super::json_value::Value;
use super::sink::{Facts, PORTS_REMARK, Sink};
use super::verdict::Verdict;
use super::words::{after_slice, head, offset, split_words, unquoted, word_after};

/// The maximum number of sets whose rules are remembered. Real rule sets have some dozens.
const MAX_SETS: usize = 4_096;
/// The maximum number of words in an element: an address with its timeout, counter and comment.
const MAX_ELEMENT_WORDS: usize = 32;
const SIGNS: &str = "{},";
const BLOCKS: [&str; 4] = ["table", "set", "map", "chain"];

/// What the rules do with each set.
#[derive(Default)]
struct SetVerdicts(BTreeMap<String, Verdict>);

impl SetVerdicts {
    fn add(&mut self, operand: &str, verdict: Verdict) {
        if self.0.len() >= MAX_SETS {
            return;
        }
        let Some(set) = operand.strip_prefix(['@', '$']) else {
            return;
        };
        // A rule that drops everything outside a set makes that set an allowlist.
        let verdict = if verdict == Verdict::Excepted {
            Verdict::Allow
        } else {
            verdict
        };
        if verdict != Verdict::Neither {
            let recorded = self.0.entry(set.to_owned()).or_insert(verdict);
            *recorded = match (*recorded, verdict) {
                (Verdict::Destination, other) | (other, Verdict::Destination) => other,
                (one, other) if one == other => one,
                _ => Verdict::Neither,
            };
        }
    }

    fn facts<'a>(&self, set: &'a str) -> Facts<'a> {
        Facts {
            verdict: self.0.get(head(set, 256)).copied(),
            set: Some(set),
            ..Facts::default()
        }
    }
}

/// What a rule with this action does with the addresses that it compares.
fn verdict(field: &str, is_negated: bool, action: Option<Verdict>) -> Verdict {
    match (field, is_negated, action) {
        ("daddr", ..) => Verdict::Destination,
        (_, true, Some(Verdict::Deny)) => Verdict::Excepted,
        (_, false, Some(action)) => action,
        _ => Verdict::Neither,
    }
}

fn action(word: &str) -> Option<Verdict> {
    matches!(word, "accept" | "drop" | "reject")
        .then(|| Verdict::of_action(word))
        .flatten()
}

pub(super) fn is_line(line: &str) -> bool {
    let words: Vec<&str> = split_words(line, SIGNS)
        .skip_while(|word| *word == "nft")
        .take(4)
        .collect();
    matches!(
        words.as_slice(),
        ["table", _, "{", ..]
            | ["table", _, _, "{"]
            | ["elements", "=", "{", ..]
            | ["define", _, "=", _]
            | ["add", "element" | "rule", ..]
    )
}

pub(super) fn read(text: &str, sink: &mut Sink<'_>) {
    let mut uses = SetVerdicts::default();
    for (operand, facts) in statements(text).filter_map(parse_rule) {
        uses.add(
            split_words(operand, SIGNS).next().unwrap_or_default(),
            facts.verdict.unwrap_or(Verdict::Neither),
        );
    }
    let mut set = "";
    let mut has_addresses = true;
    for statement in statements(text) {
        let words: Vec<&str> = split_words(statement, SIGNS)
            .skip_while(|word| *word == "nft")
            .take(7)
            .collect();
        let list = statement.split_once('{').map_or("", |(_, list)| list);
        match words.as_slice() {
            ["set" | "map", name, ..] => (set, has_addresses) = (name, true),
            ["type" | "typeof", ..] => {
                has_addresses = statement.contains("addr") && !statement.contains("ether")
            }
            ["elements", ..] if has_addresses => read_elements(list, &uses.facts(set), sink),
            ["define", name, "=", "{", ..] => read_elements(list, &uses.facts(name), sink),
            ["add", "element", target_words @ ..] => {
                let name = target_words
                    .iter()
                    .take_while(|word| **word != "{")
                    .last()
                    .unwrap_or(&"");
                read_elements(list, &uses.facts(name), sink);
            }
            _ => {
                let Some((operand, facts)) = parse_rule(statement) else {
                    sink.report_stray(statement);
                    continue;
                };
                if statement.contains("dport") {
                    sink.remark(PORTS_REMARK);
                }
                match split_words(operand, SIGNS).next() {
                    Some("{") => {
                        read_elements(operand.trim_start().trim_start_matches('{'), &facts, sink)
                    }
                    Some(word) if !word.starts_with(['@', '$']) => sink.add_word(word, word, facts),
                    _ => {}
                }
            }
        }
    }
}

/// The statements of a text; a list in braces may span lines.
fn statements(text: &str) -> impl Iterator<Item = &str> {
    const ENDS: [&str; 3] = ["\n", ";", "}"];
    let mut words = split_words(text, "{};\n");
    std::iter::from_fn(move || {
        let first = words.find(|word| !ENDS.contains(word))?;
        let mut depth = 0_usize;
        let end = words.find(|word| {
            let is_end =
                depth == 0 && (ENDS.contains(word) || (*word == "{" && BLOCKS.contains(&first)));
            depth = (depth + usize::from(*word == "{")).saturating_sub(usize::from(*word == "}"));
            is_end
        });
        text.get(offset(text, first)..end.map_or(text.len(), |end| offset(text, end)))
    })
}

/// Parses a rule. Returns its text from the compared addresses on, and what it does with them.
fn parse_rule(statement: &str) -> Option<(&str, Facts<'_>)> {
    let words = split_words(statement, SIGNS);
    let find = |name: &str| words.clone().find(|word| *word == name);
    let field = find("saddr").or_else(|| find("daddr"))?;
    let mut rest = split_words(after_slice(statement, field), SIGNS).peekable();
    // Skip the other fields of `ip saddr . udp dport`.
    while rest.next_if_eq(&".").is_some() {
        rest.nth(1);
    }
    let is_negated = rest.next_if_eq(&"!=").is_some();
    let first = rest.find(|word| !matches!(*word, "==" | "vmap"))?;
    let is_operand = first.starts_with(['@', '$', '{']) || first.contains(['.', ':']);
    if !is_operand {
        return None;
    }
    let note = words.clone().skip_while(|word| *word != "comment").nth(1);
    let note = note.map(unquoted);
    let last_action = if statement.contains("vmap") {
        None
    } else {
        words.filter_map(action).last()
    };
    let verdict = Some(verdict(field, is_negated, last_action));
    let operand = statement.get(offset(statement, first)..)?;
    Some((
        operand,
        Facts {
            verdict,
            note,
            ..Facts::default()
        },
    ))
}

/// The elements of a list, up to its closing brace.
fn read_elements(list: &str, facts: &Facts<'_>, sink: &mut Sink<'_>) {
    let mut element = Vec::new();
    for word in split_words(list, SIGNS)
        .take_while(|word| *word != "}")
        .chain([","])
    {
        if word != "," {
            if element.len() < MAX_ELEMENT_WORDS {
                element.push(word);
            }
            continue;
        }
        if let Some(address) = element.first() {
            let end = word_after(&element, &["expires"]).or(word_after(&element, &["timeout"]));
            let mapped =
                word_after(&element, &[":"]).map(|word| action(word).unwrap_or(Verdict::Neither));
            let facts = Facts {
                end: end.map_or(End::Unsaid, |end| End::parse_timeout(end, None)),
                note: word_after(&element, &["comment"])
                    .map(unquoted)
                    .or(facts.note.clone()),
                verdict: facts
                    .verdict
                    .filter(|inherited| *inherited == Verdict::Destination)
                    .or(mapped)
                    .or(facts.verdict),
                set: facts.set,
            };
            match element.as_slice() {
                [first, "-", last, ..] => sink.add_word(first, &format!("{first}-{last}"), facts),
                _ => sink.add_word(address, address, facts),
            }
        }
        element.clear();
    }
}

/// Reads the array `nftables` of `nft -j`.
pub(super) fn read_json(objects: Value<'_>, sink: &mut Sink<'_>) {
    let mut uses = SetVerdicts::default();
    for (operand, verdict) in objects
        .items()
        .filter_map(|object| parse_json_rule(object.get("rule")?))
    {
        uses.add(&operand.text().unwrap_or_default(), verdict);
    }
    for object in objects.items() {
        if let Some(set) = object
            .get("set")
            .or_else(|| object.get("map"))
            .or_else(|| object.get("element"))
        {
            let name = set.get("name").and_then(Value::text).unwrap_or_default();
            let has_addresses = set
                .get("type")
                .is_none_or(|kind| kind.raw().contains("ipv"));
            if has_addresses && let Some(members) = set.get("elem") {
                for member in members.items() {
                    read_json_element(member, uses.facts(&name), sink);
                }
            }
        } else if let Some((operand, verdict)) = object.get("rule").and_then(parse_json_rule) {
            let facts = Facts {
                verdict: Some(verdict),
                ..Facts::default()
            };
            match operand.get("set") {
                Some(set) => set
                    .items()
                    .for_each(|member| read_json_element(member, facts.clone(), sink)),
                None if operand.raw().starts_with("\"@") => {}
                None => read_json_element(operand, facts, sink),
            }
        }
    }
}

fn parse_json_rule(rule: Value<'_>) -> Option<(Value<'_>, Verdict)> {
    let expressions = rule.get("expr")?;
    let comparing = |field: &'static str| {
        let mut matches = expressions
            .items()
            .filter_map(|expression| expression.get("match"));
        let is_field =
            |left: Value<'_>| left.raw().contains(field) && !left.raw().contains("ether");
        matches
            .find(|found| found.get("left").is_some_and(is_field))
            .map(|found| (field, found))
    };
    let (field, found) = comparing("saddr").or_else(|| comparing("daddr"))?;
    let action = expressions
        .items()
        .flat_map(Value::members)
        .find_map(|(name, _)| action(&name));
    Some((
        found.get("right")?,
        verdict(field, found.get("op")?.text()? == "!=", action),
    ))
}

fn read_json_element<'a>(element: Value<'a>, mut facts: Facts<'a>, sink: &mut Sink<'_>) {
    let mut address = element;
    if let Some(mapped) = element.items().nth(1) {
        facts.verdict = Some(
            mapped
                .members()
                .find_map(|(name, _)| action(&name))
                .unwrap_or(Verdict::Neither),
        );
        address = element.items().next().unwrap_or(element);
    }
    if let Some(options) = address.get("elem") {
        let end = options
            .get("expires")
            .or_else(|| options.get("timeout"))
            .and_then(Value::text);
        // nft shows a last fraction of a second as 0, which elsewhere means no expiry.
        facts.end = end.map_or(End::Unsaid, |end| End::parse(&format!("{end} s"), None));
        facts.note = options.get("comment").and_then(Value::text);
        address = options.get("val").unwrap_or(address);
    }
    let address = address
        .get("concat")
        .and_then(|parts| parts.items().next())
        .unwrap_or(address);
    let prefix = || {
        let prefix = address.get("prefix")?;
        Some(Cow::from(format!(
            "{}/{}",
            prefix.get("addr")?.text()?,
            prefix.get("len")?.text()?
        )))
    };
    let range = || {
        let mut ends = address.get("range")?.items();
        Some(Cow::from(format!(
            "{}-{}",
            ends.next()?.text()?,
            ends.next()?.text()?
        )))
    };
    let word = address
        .text()
        .or_else(prefix)
        .or_else(range)
        .unwrap_or(address.raw().into());
    sink.add_word(element.raw(), &word, facts);
}
