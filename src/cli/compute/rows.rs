//! Lists of the API as tables of typed rows, or as JSON lines.

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::read_all;
use crate::cli::table::Table;
use crate::cli::{Failure, Format};

/// How a list of `T` looks as text.
pub(super) struct Rows<T, const N: usize> {
    pub(super) headings: [&'static str; N],
    pub(super) row: fn(&T) -> [String; N],
    /// The line for an empty list.
    pub(super) empty: &'static str,
}

impl<T: DeserializeOwned, const N: usize> Rows<T, N> {
    /// JSON lines are the host's own, also with members that this program does not know.
    pub(super) fn print(&self, items: &[Value], format: Format) -> Result<(), Failure> {
        match format {
            Format::Jsonl => self.table().print(items, format),
            Format::Text => self.print_text(&read_all(items)?),
        }
        Ok(())
    }

    pub(super) fn print_text(&self, items: &[T]) {
        let cells = items.iter().map(|item| Value::from_iter((self.row)(item)));
        self.table().print(&Vec::from_iter(cells), Format::Text);
    }

    /// The table whose items are arrays of finished cells.
    fn table(&self) -> Table<N> {
        let row =
            |cells: &Value| std::array::from_fn(|column| cells[column].as_str().unwrap_or("").to_owned());
        Table { headings: self.headings, row, empty: self.empty }
    }
}
