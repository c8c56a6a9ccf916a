//! JSON and JSON lines: arrays of addresses, and objects that are read like the rows of a table.

use std::borrow::Cow;
use std::cell::LazyCell;

use super::columns::{Columns, MAX_COLUMNS, Role};
use super::json_value::{Value, values};
use super::range::AddressRange;
use super::sink::{Facts, Sink};
use super::verdict::{Verdict, is_among};
use super::words::{content_lines, head};
use super::{Unreadable, nft};

/// Keys by which a provider's JSON is recognised.
const PROVIDERS: [(&str, &str); 5] = [
    ("\"sblid\"", "Spamhaus' JSON"),
    ("\"abuseConfidenceScore\"", "AbuseIPDB's JSON"),
    ("\"scenario\"", "CrowdSec's JSON"),
    ("\"ipaddress\"", "APIBan's JSON"),
    ("[{'", FAIL2BAN),
];
const FAIL2BAN: &str = "fail2ban's bans";
/// Generic keys for a list, which do not name a set.
const GENERIC_LIST_KEYS: &str = "data items results entries list new";
/// Members that describe a list, and are not part of it.
const METADATA_KEYS: &str = "meta metadata links";

/// Whether a text begins like JSON. `[2001:db8::7]:5060`, `[ 1] …` and `[blocked]` do not.
pub(super) fn is_start(head: &str) -> bool {
    let mut start = content_lines(head)
        .flat_map(str::chars)
        .filter(|character| !character.is_whitespace());
    matches!(
        (start.next(), start.next()),
        (Some('{'), Some('"' | '\'' | '}')) | (Some('['), Some('"' | '\'' | '{' | '[' | ']'))
    )
}

pub(super) fn read(text: &str, sink: &mut Sink<'_>) -> Result<&'static str, Unreadable> {
    let provider = PROVIDERS
        .iter()
        .find(|(key, _)| head(text, 4_096).contains(key));
    let mut form = provider.map_or("JSON", |(_, form)| form);
    let verdict = (form == FAIL2BAN).then_some(Verdict::Deny);
    let mut reader = Reader { sink, known: None };
    for value in values(text) {
        let value = value.map_err(|rest| Unreadable::Json(reader.sink.line_number_of(rest)))?;
        let is_non_empty =
            |found: Value<'_>| !matches!(found.raw(), "null" | "false" | "[]" | "\"\"" | "0");
        let is_notice = value.raw() == text.trim()
            && value.get("message").is_some()
            && !value.raw().contains('[');
        if is_notice
            || value
                .get("error")
                .or_else(|| value.get("errors"))
                .is_some_and(is_non_empty)
        {
            return Err(Unreadable::Message);
        } else if let Some(objects) = value.get("nftables") {
            nft::read_json(objects, reader.sink);
            form = "nftables' JSON";
        } else if let (Some(addresses), Some(id)) = (value.get("ipaddress"), value.get("ID")) {
            reader.read_page(addresses, &id.text().unwrap_or_default())?;
        } else {
            reader.read_value(
                value,
                &Facts {
                    verdict,
                    ..Facts::default()
                },
            )?;
        }
    }
    Ok(form)
}

/// The keys of an object, each with a flag for whether its value is an address.
type Keys = Vec<(String, bool)>;

struct Reader<'s, 'a> {
    sink: &'s mut Sink<'a>,
    /// The keys of the last object, and their meaning.
    known: Option<(Keys, Option<Columns>)>,
}

impl Reader<'_, '_> {
    /// Reads a page of APIBan. After the last page the ID is `none`; errors are a text, not an
    /// array.
    fn read_page(&mut self, addresses: Value<'_>, id: &str) -> Result<(), Unreadable> {
        if addresses.text().is_some() || id == "unauthorized" {
            return Err(Unreadable::Message);
        }
        if id != "none" {
            let is_number =
                (1..=20).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_digit());
            self.sink.next_page = is_number.then(|| id.to_owned());
            self.read_value(addresses, &Facts::default())?;
        }
        Ok(())
    }

    fn read_value(&mut self, value: Value<'_>, facts: &Facts<'_>) -> Result<(), Unreadable> {
        if value.is_object() {
            return self.read_object(value, facts);
        }
        // An array of other words, such as tags, is not part of the list.
        let is_list = value.items().any(is_entry);
        let is_table = value.items().take(8).any(is_record);
        for item in value.items() {
            let is_flat =
                || item.is_object() && item.members().all(|(_, member)| member.text().is_some());
            match item.text() {
                None if is_table
                    && is_flat()
                    && !is_record(item)
                    && !item.raw().contains("metadata") =>
                {
                    self.sink.report_unreadable(item.raw(), item.raw());
                }
                Some(text) if is_list => self.sink.add_word(item.raw(), &text, facts.clone()),
                Some(_) => {}
                None => self.read_value(item, facts)?,
            }
        }
        if let Some(text) = value.text() {
            self.sink.add_word(value.raw(), &text, facts.clone());
        }
        Ok(())
    }

    fn read_object(&mut self, object: Value<'_>, facts: &Facts<'_>) -> Result<(), Unreadable> {
        // An alert of CrowdSec also names the attacker's provider and the attacked system.
        if let Some(decisions) = object.get("decisions") {
            return decisions
                .items()
                .try_for_each(|decision| self.read_value(decision, facts));
        }
        // `{"ip": …, "related": […]}` is a row; `{"server": …, "bans": […]}` is not.
        let has_own_address = LazyCell::new(|| {
            object
                .members()
                .any(|(name, value)| is_entry(value) && is_address_key(&name))
        });
        let is_list = |(name, value): (Cow<'_, str>, Value<'_>)| {
            value
                .items()
                .next()
                .is_some_and(|item| is_entry(item) || is_record(item))
                && (!*has_own_address
                    || is_among(&name, GENERIC_LIST_KEYS)
                    || Verdict::of_name(&name).is_some())
        };
        if !object.members().any(is_list) && self.read_record(object, facts)? {
            return Ok(());
        }
        for (name, value) in object
            .members()
            .filter(|(name, _)| !is_among(name, METADATA_KEYS))
        {
            if let Some(range) = AddressRange::parse(&name) {
                let verdict = value
                    .text()
                    .and_then(|text| Verdict::of_action(&text))
                    .or(facts.verdict);
                self.sink.add_range(
                    value.raw(),
                    range,
                    Facts {
                        verdict,
                        note: value.text(),
                        ..facts.clone()
                    },
                );
            } else if value.text().is_none() {
                self.read_value(value, &facts_under_key(&name, facts))?;
            }
        }
        Ok(())
    }

    /// Reads an object as a row, and returns whether it is one.
    fn read_record(&mut self, object: Value<'_>, facts: &Facts<'_>) -> Result<bool, Unreadable> {
        let scalar_members = object
            .members()
            .filter_map(|(name, value)| Some((name, value.text()?)));
        let (names, row): (Vec<_>, Vec<_>) = scalar_members.take(MAX_COLUMNS).unzip();
        let key = |(name, cell): (&Cow<'_, str>, &Cow<'_, str>)| {
            (name.to_string(), AddressRange::parse(cell).is_some())
        };
        let keys: Vec<_> = names.iter().zip(&row).map(key).collect();
        if self.known.as_ref().is_none_or(|(known, _)| *known != keys) {
            let columns = Columns::from_names(&names, std::slice::from_ref(&row))?;
            for doubt in columns.iter().flat_map(|columns| &columns.doubts) {
                self.sink.remark(doubt);
            }
            self.known = Some((keys, columns));
        }
        if let Some((_, Some(columns))) = &self.known {
            columns.read_row(object.raw(), &row, facts, self.sink);
            return Ok(true);
        }
        let should_hold_address = |name: &str| name == "value" || is_address_key(name);
        let unreadable_member = names
            .iter()
            .zip(&row)
            .find(|(name, _)| should_hold_address(name));
        if let Some((_, cell)) = unreadable_member {
            self.sink.report_unreadable(object.raw(), cell);
        }
        Ok(unreadable_member.is_some())
    }
}

fn is_entry(value: Value<'_>) -> bool {
    value
        .text()
        .is_some_and(|text| AddressRange::parse(&text).is_some())
}

fn is_record(value: Value<'_>) -> bool {
    value.members().any(|(_, member)| is_entry(member))
}

fn is_address_key(name: &str) -> bool {
    matches!(Role::of(name, true), Role::Address(0..=2))
}

/// The facts for the values under a key. `allow` or the name of a jail names a set; `data` does
/// not.
fn facts_under_key<'a>(name: &'a str, facts: &Facts<'a>) -> Facts<'a> {
    let role = Role::of(name, true);
    let is_generic = is_among(name, GENERIC_LIST_KEYS) || matches!(role, Role::Address(0..=3));
    let verdict = if facts.verdict.is_none() && role == Role::Destination {
        Some(Verdict::Destination)
    } else {
        None
    };
    let verdict = facts.verdict.or(verdict).or(Verdict::of_action(name));
    let is_set = !is_generic || Verdict::of_name(name).is_some();
    Facts {
        verdict,
        set: if is_set { Some(name) } else { facts.set },
        ..Facts::default()
    }
}
