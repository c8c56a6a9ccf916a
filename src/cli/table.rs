//! Lists of the API as tables or as JSON.

use api_types::List;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::client::Pages;
use crate::print::escape_for_terminal;
use crate::requests::{self, Received};
use crate::{Answer, Failure, Format, Host, output};

/// The longest page of the API.
const PER_PAGE: usize = 200;
/// The maximum number of pages that are read. No list has as many.
const MAX_PAGES: usize = 5_000;
/// How many rows of a long list are buffered and aligned together.
const ROWS_AT_ONCE: usize = 1_000;

/// The items of all pages. `filter` is empty or begins with `&`.
pub fn all_pages<T: DeserializeOwned>(
    host: &Host,
    path: &str,
    filter: &str,
) -> Result<Vec<T>, Failure> {
    collect_pages(|page| requests::get(host, &format!("{path}?{page}{filter}")))
}

/// The items of all pages of a list that `get` fetches with the query of each page.
pub fn collect_pages<T>(get: impl Fn(&str) -> Result<List<T>, Failure>) -> Result<Vec<T>, Failure> {
    let mut all_items = Vec::new();
    for_each_page(get, |items| all_items.extend(items))?;
    Ok(all_items)
}

/// Fetches the pages of a list, and passes each to a callback.
fn for_each_page<T>(
    get: impl Fn(&str) -> Result<List<T>, Failure>,
    mut on_page: impl FnMut(Vec<T>),
) -> Result<(), Failure> {
    for page in 1..=MAX_PAGES {
        let items = get(&format!("per={PER_PAGE}&page={page}"))?.items;
        let is_last = items.len() < PER_PAGE;
        on_page(items);
        if is_last {
            break;
        }
    }
    Ok(())
}

/// Passes the first `limit` items of a list, or all, to a callback. Returns the list's total
/// length. `path` ends with `?` or `&`.
pub fn for_each_item<T: DeserializeOwned>(
    host: &Host,
    path: &str,
    limit: Option<u64>,
    mut on_item: impl FnMut(&T),
) -> Result<u64, Failure> {
    let mut remaining = limit
        .and_then(|limit| usize::try_from(limit).ok())
        .unwrap_or(usize::MAX);
    // Later pages show the list as of the first one, so that no row is shown twice.
    let per = remaining.min(PER_PAGE);
    let mut page = 1_usize;
    let mut as_of = String::new();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let runtime = runtime.map_err(anyhow::Error::from)?;
    let mut pages = Pages::new(host.client()?);
    loop {
        let answer = runtime.block_on(pages.get(&format!("{path}page={page}&per={per}{as_of}")))?;
        // One warning that the host is behind is enough.
        let behind = if page == 1 { answer.behind } else { None };
        let list: List<T> = requests::parse_response(Answer { behind, ..answer })?;
        for item in list.items.iter().take(remaining) {
            on_item(item);
        }
        remaining = remaining.saturating_sub(per);
        if remaining == 0 || list.total <= page.saturating_mul(per) {
            return Ok(list.total as u64);
        }
        page += 1;
        as_of = format!("&as_of={}", list.as_of);
    }
}

/// The texts with commas between them, or `empty`.
pub fn joined(texts: &[impl ToString], empty: &str) -> String {
    let texts: Vec<String> = texts.iter().map(ToString::to_string).collect();
    if texts.is_empty() {
        empty.to_owned()
    } else {
        texts.join(",")
    }
}

/// How a list looks as text.
pub struct Table<T, const N: usize> {
    pub headings: [&'static str; N],
    pub row: fn(&T) -> [String; N],
    /// The line for an empty list.
    pub empty: &'static str,
}

impl<T: DeserializeOwned, const N: usize> Table<T, N> {
    pub fn print(&self, items: &[Received<T>], format: Format) {
        match format {
            Format::Json => output::print_list(items),
            Format::Text => self.print_rows(items.iter().map(|item| (self.row)(item)).collect()),
        }
    }

    /// Prints one item, with a line for each column.
    pub fn print_one(&self, item: &Received<T>) {
        if output::is_json() {
            return output::print_indented(item);
        }
        let width = self
            .headings
            .map(str::len)
            .into_iter()
            .max()
            .unwrap_or_default();
        for (heading, cell) in self
            .headings
            .iter()
            .zip((self.row)(item))
            .filter(|(_, cell)| !cell.is_empty())
        {
            println!(
                "{:<width$}  {}",
                heading.to_lowercase(),
                escape_for_terminal(&cell)
            );
        }
    }

    /// Prints and returns the item with this name in its first column. `noun` names the command
    /// that manages such items.
    pub fn print_named(
        &self,
        items: Vec<Received<T>>,
        noun: &str,
        name: &str,
    ) -> Result<T, Failure> {
        let has_name = |item: &Received<T>| {
            (self.row)(item)
                .first()
                .is_some_and(|candidate| candidate.eq_ignore_ascii_case(name))
        };
        let item = items.into_iter().find(has_name).ok_or_else(|| {
            Failure::Refused(format!(
                "there is no '{}'; `palisade {noun} list` shows the names",
                escape_for_terminal(name)
            ))
        })?;
        self.print_one(&item);
        Ok(item.typed)
    }

    /// Prints items that need no JSON form.
    pub fn print_text(&self, items: &[T]) {
        self.print_rows(items.iter().map(self.row).collect());
    }

    /// Prints a list of any length page by page, or its first `limit` items; returns its length.
    /// `path` ends with `?` or `&`.
    pub fn print_pages(
        &self,
        host: &Host,
        path: &str,
        limit: Option<u64>,
        format: Format,
    ) -> Result<u64, Failure> {
        if format == Format::Json {
            return for_each_item::<Value>(host, path, limit, output::print_item);
        }
        let mut printer = self.printer();
        let total = for_each_item(host, path, limit, |item| printer.add((self.row)(item)))?;
        printer.finish();
        Ok(total)
    }

    /// Prints the lists at these paths as one, page by page. Each path ends with `?` or `&`.
    pub fn print_lists(
        &self,
        host: &Host,
        paths: &[String],
        format: Format,
    ) -> Result<(), Failure> {
        let mut printer = self.printer();
        let mut print = |item: &Received<T>| match format {
            Format::Json => output::print_item(item),
            Format::Text => printer.add((self.row)(item)),
        };
        for path in paths {
            let get = |page: &str| requests::get(host, &format!("{path}{page}"));
            for_each_page(get, |items| items.iter().for_each(&mut print))?;
        }
        if format == Format::Text {
            printer.finish();
        }
        Ok(())
    }

    /// Prints rows as they come.
    pub fn printer(&self) -> Printer<N> {
        Printer {
            buffered_rows: vec![self.headings.map(str::to_owned)],
            widths: [0; N],
            empty: Some(self.empty),
        }
    }

    fn print_rows(&self, rows: Vec<[String; N]>) {
        if rows.is_empty() {
            return println!("{}", self.empty);
        }
        for line in &self.aligned(rows) {
            println!("{line}");
        }
    }

    pub fn lines<'a>(&self, items: impl IntoIterator<Item = &'a T>) -> Vec<String>
    where
        T: 'a,
    {
        self.aligned(items.into_iter().map(self.row).collect())
    }

    fn aligned(&self, cells: Vec<[String; N]>) -> Vec<String> {
        let mut rows = vec![self.headings.map(str::to_owned)];
        rows.extend(cells.into_iter().map(|row| row.map(display_cell)));
        align_rows(&rows, &mut [0; N])
    }
}

/// Prints a table of any length in constant memory. A column widens when a later cell needs it.
pub struct Printer<const N: usize> {
    buffered_rows: Vec<[String; N]>,
    widths: [usize; N],
    /// The line for an empty list, until a row has come.
    empty: Option<&'static str>,
}

impl<const N: usize> Printer<N> {
    pub fn add(&mut self, row: [String; N]) {
        self.empty = None;
        self.buffered_rows.push(row.map(display_cell));
        if self.buffered_rows.len() > ROWS_AT_ONCE {
            self.flush_rows();
        }
    }

    pub fn finish(mut self) {
        match self.empty {
            Some(line) => println!("{line}"),
            None => self.flush_rows(),
        }
    }

    fn flush_rows(&mut self) {
        for line in align_rows(&self.buffered_rows, &mut self.widths) {
            println!("{line}");
        }
        self.buffered_rows.clear();
    }
}

fn display_cell(cell: String) -> String {
    if cell.is_empty() {
        "-".to_owned()
    } else {
        escape_for_terminal(&cell)
    }
}

/// The lines of these rows, after `widths` has grown to hold them.
fn align_rows<const N: usize>(rows: &[[String; N]], widths: &mut [usize; N]) -> Vec<String> {
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = cell.chars().count().max(*width);
        }
    }
    let line = |row: &[String; N]| {
        let cells: String = row
            .iter()
            .zip(*widths)
            .map(|(cell, width)| format!("{cell:<width$}  "))
            .collect();
        cells.trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_line_up_and_cannot_steer_the_terminal() {
        let row = |item: &[String; 2]| item.clone();
        let table = Table {
            headings: ["NAME", "ROLE"],
            row,
            empty: "",
        };
        let lines =
            table.lines(&[["Zoë", ""], ["\u{1b}[2J", "viewer"]].map(|row| row.map(str::to_owned)));
        assert_eq!(
            lines,
            ["NAME       ROLE", "Zoë        -", "\\u001b[2J  viewer"]
        );
    }
}
