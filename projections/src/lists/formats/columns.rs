//! Infers the meaning of a table's columns from their names and their cells.

use std::borrow::Cow;

use super::cells::Row;
use super::range::{AddressRange, address, network_with_length};
use super::sink::{Facts, Sink, Skip};
use super::time::{Order, is_time, order_of};
use super::verdict::{Verdict, is_among};
use super::words::{head, quoted};
use super::{End, Unreadable};

/// The maximum number of columns that are read.
pub(super) const MAX_COLUMNS: usize = 64;

// Names are compared in lower case, with letters and digits only. `*` stands for any text.
const DESTINATION: &str = "dst* dest* *destination* *target* *ziel* *victim* *server* local* gateway* pbx* \
    daddr sensor* reporter* reportedby nexthop";
const MASK: &str = "*mask* prefix prefixlen* präfix* cidr bits len length";
const FIRST: &str = "start* first* begin* *start *from from* von* anfang*";
const LAST: &str = "end* last* stop* *end *to toip toaddress to bis* *ende";
const ADDRESSES: [&str; 4] = [
    "src* sourceip sourceaddr* saddr attacker* angreifer* remote* quell* clientip",
    "ip* *ip *addr* *adres* *адрес* direcci* indirizzo scopevalue",
    "net* *network* *netz* cidr* *cidr prefix* subnet* range* *range réseau сеть",
    "value source host* client entry",
];
const UNTIL: &str = "*expir* *until* *validto end ends enddate endtime endsat ende bis *gültigbis *gueltigbis \
    gesperrtbis ablauf* läuftab unban* ważn* wygasa caduca* vence* hasta scadenza verloopt geldigtot до истека*";
const LASTS: &str = "timeout ttl duration bantime seconds dauer";
const NOTE: &str = "note* comment* remark* descr* reason* bemerk* kommentar* notiz* beschreib* anmerk* grund \
    uwagi opis nota* motiv* opmerking* коммент* примеч* причина scenario sblid why";
const ACTION: &str =
    "action aktion verdict policy type status state decision list liste listtype mode";
const YES: &str = "true yes y 1 x ja wahr on";
const NO: &str = "false no n 0 nein falsch off";

/// What a column holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// Addresses. Of several such columns the one with the lowest rank is read; an unknown name has
    /// rank 4.
    Address(usize),
    Destination,
    First,
    Last,
    Mask,
    Until,
    /// A duration; a bare number counts seconds.
    Lasts,
    Note,
    Action,
    /// Whether the row is enabled.
    On,
    Off,
    /// Whether the row is on an allowlist.
    Allows,
    Other,
}

impl Role {
    /// Infers a column's role from its name and from whether it contains addresses.
    pub(super) fn of(name: &str, has_addresses: bool) -> Self {
        let name: String = head(name, 96)
            .to_lowercase()
            .chars()
            .filter(|c| c.is_alphanumeric())
            .collect();
        let name_matches = |patterns: &str| {
            patterns
                .split(' ')
                .any(|pattern| matches_pattern(&name, pattern))
        };
        let by_name = |roles: &[(&str, Self)]| {
            roles
                .iter()
                .find(|(names, _)| name_matches(names))
                .map(|(_, role)| *role)
        };
        if has_addresses {
            let roles = [
                ("*mask*", Self::Mask),
                (NOTE, Self::Note),
                (DESTINATION, Self::Destination),
                (FIRST, Self::First),
                (LAST, Self::Last),
            ];
            let rank = || {
                ADDRESSES
                    .into_iter()
                    .position(name_matches)
                    .unwrap_or(ADDRESSES.len())
            };
            return by_name(&roles).unwrap_or_else(|| Self::Address(rank()));
        }
        let roles = [
            (MASK, Self::Mask),
            (UNTIL, Self::Until),
            (LASTS, Self::Lasts),
            (NOTE, Self::Note),
            (ACTION, Self::Action),
            ("enabled active aktiv blocked banned gesperrt", Self::On),
            (
                "allow allowed *whitelist* *allowlist* trusted erlaubt",
                Self::Allows,
            ),
            ("disabled simulated deleted expired", Self::Off),
        ];
        if name == "expired" {
            Self::Off
        } else {
            by_name(&roles).unwrap_or(Self::Other)
        }
    }

    /// Whether the name of a column with addresses is a known one.
    pub(super) fn is_known(self) -> bool {
        !matches!(self, Self::Other | Self::Address(4))
    }
}

fn matches_pattern(name: &str, pattern: &str) -> bool {
    let word = pattern.trim_matches('*');
    match (pattern.starts_with('*'), pattern.ends_with('*')) {
        (true, true) => name.contains(word),
        (true, false) => name.ends_with(word),
        (false, true) => name.starts_with(word),
        (false, false) => name == word,
    }
}

/// The non-empty cells of a column.
pub(super) fn cells<'a>(rows: &'a [Row<'_>], column: usize) -> impl Iterator<Item = &'a str> {
    rows.iter()
        .filter_map(move |row| row.get(column))
        .map(|cell| &**cell)
        .filter(|cell| !cell.is_empty())
}

/// How the rows of a table are read.
#[derive(Debug, Clone, Default)]
pub(super) struct Columns {
    roles: Vec<Role>,
    /// The columns with addresses, each with the verdict that its name suggests.
    addresses: Vec<(usize, Option<Verdict>)>,
    order: Option<Order>,
    /// Columns that may matter and are not read.
    pub(super) doubts: Vec<String>,
}

impl Columns {
    /// The columns of a table without a header: network, end, note.
    pub(super) fn unnamed(rows: &[Row<'_>]) -> Self {
        let roles = vec![Role::Address(0), Role::Until, Role::Note];
        Self {
            roles,
            addresses: vec![(0, None)],
            order: order_of(cells(rows, 1)),
            doubts: Vec::new(),
        }
    }

    /// Infers the columns from their names and the first rows; `None` if no column has addresses.
    pub(super) fn from_names(
        names: &[Cow<'_, str>],
        rows: &[Row<'_>],
    ) -> Result<Option<Self>, Unreadable> {
        let has_addresses =
            |column| cells(rows, column).any(|cell| AddressRange::parse(cell).is_some());
        let roles = names.iter().enumerate().map(|(column, name)| {
            let role = Role::of(name, has_addresses(column));
            if role == Role::Other && has_only_actions(rows, column) {
                Role::Action
            } else {
                role
            }
        });
        let mut columns = Self {
            roles: roles.collect(),
            ..Self::default()
        };
        let name =
            |column: usize| format!("'{}'", quoted(names.get(column).map_or("", |name| name)));
        let is_start = |column: &usize| {
            ["start", "first"]
                .iter()
                .any(|word| name(*column).to_lowercase().contains(word))
        };
        let has_size = columns
            .column_with(Role::Last)
            .or(columns.column_with(Role::Mask))
            .is_some();
        if !has_size && let Some(first) = columns.column_with(Role::First).filter(is_start) {
            return Err(Unreadable::Columns(format!(
                "the ranges that begin in {} have no end or netmask",
                name(first)
            )));
        }
        columns.classify_from_to_columns(names, rows);
        columns.addresses = columns.best_addresses(names);
        let has_clear_purpose = |(column, verdict): &(usize, Option<Verdict>)| {
            verdict.is_some() || name(*column).contains("v4") || name(*column).contains("v6")
        };
        match (
            columns.addresses.as_slice(),
            columns.column_with(Role::Destination),
        ) {
            ([], None) => return Ok(None),
            ([], Some(column)) => {
                return Err(Unreadable::Columns(format!(
                    "only the destinations in {} are addresses",
                    name(column)
                )));
            }
            ([(one, _), (other, _), ..], _) if !columns.addresses.iter().all(has_clear_purpose) => {
                return Err(Unreadable::Columns(format!(
                    "both {} and {} have addresses",
                    name(*one),
                    name(*other)
                )));
            }
            _ => {}
        }
        let end = columns
            .column_with(Role::Until)
            .or(columns.column_with(Role::Lasts));
        columns.order = end.and_then(|end| order_of(cells(rows, end)));
        let doubt = |(column, role): (usize, &Role)| match role {
            Role::Other if end.is_none() && cells(rows, column).take(8).any(is_time) => {
                Some(format!(
                    "the times in {} are not read; name a column with ends 'expires'",
                    name(column)
                ))
            }
            Role::Address(_) | Role::Destination | Role::Last | Role::First
                if !columns.is_read(column) =>
            {
                Some(format!("the addresses in {} are not read", name(column)))
            }
            Role::Address(_)
            | Role::Destination
            | Role::First
            | Role::Last
            | Role::Mask
            | Role::Until
            | Role::Lasts
            | Role::Note
            | Role::Action
            | Role::On
            | Role::Off
            | Role::Allows
            | Role::Other => None,
        };
        columns.doubts = columns.roles.iter().enumerate().filter_map(doubt).collect();
        Ok(Some(columns))
    }

    /// Decides whether `From` and `To` are the ends of ranges, or sources and destinations.
    fn classify_from_to_columns(&mut self, names: &[Cow<'_, str>], rows: &[Row<'_>]) {
        let range = |row: &Row<'_>, (first, last): (usize, usize)| {
            Some(AddressRange::new(
                address(row.get(first)?)?,
                address(row.get(last)?)?,
            ))
        };
        let is_range = self
            .column_with(Role::First)
            .zip(self.column_with(Role::Last))
            .is_some_and(|ends| {
                let is_vague = names
                    .get(ends.1)
                    .is_some_and(|name| name.to_lowercase().contains("to"));
                let is_likely = |range: AddressRange| range.is_aligned() || range.has_close_ends();
                !is_vague
                    || rows
                        .iter()
                        .filter_map(|row| range(row, ends))
                        .all(|range| range.is_some_and(is_likely))
            });
        for role in &mut self.roles {
            match (*role, is_range) {
                (Role::First, true) => *role = Role::Address(0),
                (Role::First, false) => *role = Role::Address(3),
                (Role::Last, false) => *role = Role::Destination,
                _ => {}
            }
        }
    }

    fn best_addresses(&self, names: &[Cow<'_, str>]) -> Vec<(usize, Option<Verdict>)> {
        let best = (0..=ADDRESSES.len())
            .map(Role::Address)
            .find(|role| self.roles.contains(role));
        let columns = self
            .roles
            .iter()
            .zip(names)
            .enumerate()
            .filter(|(_, (role, _))| Some(**role) == best);
        // "Customer IP" says whose address it is, and nothing about the list.
        let verdict = |name: &str| name.split([' ', '_', '-']).find_map(Verdict::of_action);
        columns
            .map(|(column, (_, name))| (column, verdict(name)))
            .collect()
    }

    fn column_with(&self, role: Role) -> Option<usize> {
        self.roles
            .iter()
            .position(|column_role| *column_role == role)
    }

    fn is_read(&self, column: usize) -> bool {
        self.addresses
            .iter()
            .any(|(address_column, _)| *address_column == column)
            || self.column_with(Role::Last) == Some(column)
    }

    /// Whether the addresses are in the first column.
    pub(super) fn begins_with_address(&self) -> bool {
        self.is_read(0)
    }

    /// Passes the addresses of a row to the sink.
    pub(super) fn read_row(
        &self,
        at: &str,
        row: &Row<'_>,
        inherited: &Facts<'_>,
        sink: &mut Sink<'_>,
    ) {
        let cell = |role| {
            self.column_with(role)
                .map(|column| row.get(column).map_or("", |cell| &**cell))
        };
        let cell_if_present = |role| self.column_with(role).and_then(|column| row.get(column));
        let until = cell_if_present(Role::Until).map(|text| End::parse(text, self.order));
        let lasts =
            || cell_if_present(Role::Lasts).map(|text| End::parse_timeout(text, self.order));
        let end = until
            .clone()
            .filter(|end| *end != End::Never)
            .or_else(lasts)
            .or(until)
            .unwrap_or_default();
        let non_empty_cell = |(column, verdict): &(usize, Option<Verdict>)| {
            Some((row.get(*column).filter(|cell| !cell.is_empty())?, *verdict))
        };
        if !self
            .addresses
            .iter()
            .any(|column| non_empty_cell(column).is_some())
        {
            return sink.report_unreadable(at, at);
        }
        for (text, verdict_of_column) in self.addresses.iter().filter_map(non_empty_cell) {
            let verdict = self
                .verdict(row)
                .or(verdict_of_column)
                .or(inherited.verdict);
            let facts = Facts {
                end: end.clone(),
                note: self.note(row),
                verdict,
                set: inherited.set,
            };
            let last = cell(Role::Last).unwrap_or_default();
            let mask = cell(Role::Mask).unwrap_or_default();
            let range = match address(text) {
                Some(first) if !last.is_empty() => {
                    address(last).and_then(|last| AddressRange::new(first, last))
                }
                Some(first) if !mask.is_empty() => {
                    network_with_length(first, mask.trim_start_matches('/'))
                }
                _ => AddressRange::parse(text),
            };
            match range {
                Some(range) => sink.add_range(at, range, facts),
                None if address(text).is_none() => sink.report_unreadable(at, text),
                None if last.is_empty() => sink.report_unreadable(at, &format!("{text}/{mask}")),
                None => sink.skip(at, Skip::NoRange),
            }
        }
    }

    /// The verdict of a row. Any column that contradicts a denial takes precedence.
    fn verdict(&self, row: &Row<'_>) -> Option<Verdict> {
        let verdicts = self.roles.iter().zip(row).filter_map(|(role, cell)| {
            let is_off = (*role == Role::On && is_among(cell, NO))
                || (*role == Role::Off && is_among(cell, YES));
            if is_off || (*role == Role::Action && cell.starts_with("(simul)")) {
                return Some(Verdict::Disabled);
            }
            if *role == Role::Allows && is_among(cell, YES) {
                return Some(Verdict::Allow);
            }
            if *role != Role::Action {
                return None;
            }
            cell.split(' ').next().and_then(Verdict::of_action)
        });
        verdicts.min_by_key(|verdict| (*verdict != Verdict::Disabled, *verdict == Verdict::Deny))
    }

    /// The first note that is not empty. A note in the last column includes the cells after it,
    /// which come from separators in an unquoted note.
    fn note<'a>(&self, row: &'a Row<'_>) -> Option<Cow<'a, str>> {
        let notes = (0..row.len()).filter(|column| self.roles.get(*column) == Some(&Role::Note));
        let column =
            notes.min_by_key(|column| row.get(*column).is_none_or(|cell| cell.is_empty()))?;
        let is_last_column = column + 1 == self.roles.len();
        let extra_cells = if is_last_column {
            row.get(self.roles.len()..).unwrap_or_default()
        } else {
            &[]
        };
        let note = strip_formula_guard(row.get(column)?);
        let extra_cells = extra_cells.iter().filter(|cell| !cell.is_empty());
        Some(extra_cells.fold(note.into(), |note, cell| format!("{note}, {cell}").into()))
    }
}

fn has_only_actions(rows: &[Row<'_>], column: usize) -> bool {
    cells(rows, column).next().is_some()
        && cells(rows, column).all(|cell| Verdict::of_action(cell).is_some())
}

/// Removes the apostrophe that an export puts before text that a spreadsheet would treat as a
/// formula.
fn strip_formula_guard(note: &str) -> &str {
    note.strip_prefix('\'')
        .filter(|rest| rest.starts_with(['=', '+', '-', '@', '\'']))
        .unwrap_or(note)
}
