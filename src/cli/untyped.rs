//! Requests and tables of untyped JSON, for the commands that do not use `api-types` yet. They go
//! with their last caller, as do `number`, `time` and `text` in `print`: use `ask` and `table`.

use serde_json::Value;

use super::client::Pages;
use super::print::plain;
use super::{Answer, Failure, Format, Host, block_on, checked, output};

/// The longest page of the API.
const PER_PAGE: usize = 200;
/// Pages that are read at most: more than the longest list has.
const MAX_PAGES: usize = 5_000;

/// The items of a list, or the members of an array.
pub fn items(list: &Value) -> &[Value] {
    list.get("items").unwrap_or(list).as_array().map(Vec::as_slice).unwrap_or_default()
}

/// The items of all pages. `filter` is empty or begins with `&`.
pub fn all_pages(host: &Host, path: &str, filter: &str) -> Result<Vec<Value>, Failure> {
    pages(|page| ask(host, "GET", &format!("{path}?{page}{filter}"), None))
}

/// The same for a list that `get` fetches with the query of each page.
pub fn pages(get: impl Fn(&str) -> Result<Value, Failure>) -> Result<Vec<Value>, Failure> {
    let mut all = Vec::new();
    for page in 1..=MAX_PAGES {
        let list = get(&format!("per={PER_PAGE}&page={page}"))?;
        all.extend_from_slice(items(&list));
        if items(&list).len() < PER_PAGE {
            break;
        }
    }
    Ok(all)
}

/// Passes on the first `limit` items of a list, or all; returns how many the list has. `path` ends
/// with `?` or `&`.
pub fn each_item(
    host: &Host,
    path: &str,
    limit: Option<u64>,
    mut take: impl FnMut(&Value),
) -> Result<u64, Failure> {
    let mut left = limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX);
    // Later pages show the list as of the first one, so that no row is shown twice.
    let (per, mut page, mut as_of) = (left.min(PER_PAGE), 1_usize, String::new());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let (runtime, mut pages) = (runtime.map_err(anyhow::Error::from)?, Pages::new(host.client()?));
    loop {
        let answer = runtime.block_on(pages.get(&format!("{path}page={page}&per={per}{as_of}")))?;
        // One warning that the host is behind is enough.
        let list = checked(Answer { behind: answer.behind.filter(|_| page == 1), ..answer })?;
        let number = |name: &str| list.get(name).and_then(Value::as_u64).unwrap_or_default();
        items(&list).iter().take(left).for_each(&mut take);
        left = left.saturating_sub(per);
        if left == 0 || number("total") <= page.saturating_mul(per) as u64 {
            return Ok(number("total"));
        }
        (page, as_of) = (page + 1, format!("&as_of={}", number("as_of")));
    }
}

/// The texts of an array with commas between them, or `empty`.
pub fn joined(array: &Value, empty: &str) -> String {
    let texts: Vec<&str> = items(array).iter().filter_map(Value::as_str).collect();
    if texts.is_empty() { empty.to_owned() } else { texts.join(",") }
}

/// How a list looks as text.
pub struct Table<const N: usize> {
    pub headings: [&'static str; N],
    pub row: fn(&Value) -> [String; N],
    /// The line for an empty list.
    pub empty: &'static str,
}

impl<const N: usize> Table<N> {
    pub fn print(&self, items: &[Value], format: Format) {
        match format {
            Format::Json => output::list(items),
            Format::Text => self.print_rows(items.iter().map(self.row).collect()),
        }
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
            return each_item(host, path, limit, output::item);
        }
        let mut rows = Vec::new();
        let total = each_item(host, path, limit, |item| rows.push((self.row)(item)))?;
        self.print_rows(rows);
        Ok(total)
    }

    fn print_rows(&self, rows: Vec<[String; N]>) {
        if rows.is_empty() {
            return println!("{}", self.empty);
        }
        self.aligned(rows).iter().for_each(|line| println!("{line}"));
    }

    pub fn lines(&self, items: &[Value]) -> Vec<String> {
        self.aligned(items.iter().map(self.row).collect())
    }

    fn aligned(&self, cells: Vec<[String; N]>) -> Vec<String> {
        let mut rows = vec![self.headings.map(str::to_owned)];
        let shown = |cell: String| if cell.is_empty() { "-".to_owned() } else { plain(&cell) };
        rows.extend(cells.into_iter().map(|row| row.map(shown)));
        let mut widths = [0; N];
        for row in &rows {
            widths.iter_mut().zip(row).for_each(|(width, cell)| *width = cell.chars().count().max(*width));
        }
        let line = |row: &[String; N]| {
            let cells: String =
                row.iter().zip(widths).map(|(cell, width)| format!("{cell:<width$}  ")).collect();
            cells.trim_end().to_owned()
        };
        rows.iter().map(line).collect()
    }
}

/// Sends one request to the host's API and turns an error into the right failure. The answer to
/// a change becomes a part of the command's result.
pub fn ask(
    host: &Host,
    method: &str,
    path: &str,
    body: Option<&serde_json::Value>,
) -> Result<serde_json::Value, Failure> {
    let client = host.client()?;
    let answer = checked(block_on(client.ask(method, path, body))?);
    if method == "GET" { answer } else { answer.inspect(output::merge) }
}

/// The same for a change that is refused if the version has changed since it was read.
pub fn ask_if_unchanged(
    host: &Host,
    (method, path): (&str, &str),
    body: &serde_json::Value,
    version: u64,
) -> Result<serde_json::Value, Failure> {
    let client = host.client()?;
    checked(block_on(client.ask_if_unchanged((method, path), body, version))?).inspect(output::merge)
}
