//! Prints lists from the API as text tables or as JSON lines.

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::parse_items;
use crate::untyped::Table;
use crate::{Failure, Format};

/// The layout of a text table with `N` columns and one row for each `T`.
pub(super) struct TableLayout<T, const N: usize> {
    pub(super) headings: [&'static str; N],
    pub(super) row: fn(&T) -> [String; N],
    /// The message that is printed if the list is empty.
    pub(super) empty: &'static str,
}

impl<T: DeserializeOwned, const N: usize> TableLayout<T, N> {
    /// Prints the items. JSON lines pass them on unchanged, including fields unknown to this
    /// program.
    pub(super) fn print(&self, items: &[Value], format: Format) -> Result<(), Failure> {
        match format {
            Format::Json => self.table().print(items, format),
            Format::Text => self.print_text(&parse_items(items)?),
        }
        Ok(())
    }

    pub(super) fn print_text(&self, items: &[T]) {
        let cells = items.iter().map(|item| Value::from_iter((self.row)(item)));
        self.table().print(&Vec::from_iter(cells), Format::Text);
    }

    /// A `Table` with these headings, whose rows are JSON arrays of already formatted cells.
    fn table(&self) -> Table<N> {
        let row =
            |cells: &Value| std::array::from_fn(|column| cells[column].as_str().unwrap_or("").to_owned());
        Table { headings: self.headings, row, empty: self.empty }
    }
}
