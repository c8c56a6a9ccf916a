//! A column of texts that are shown, but neither searched nor counted. So its dictionary is not
//! sorted, and it does not know how many rows each text has.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::codes::{Codes, to_u16};
use super::column::{Column, Dictionary, collect_used_values, concat_recoded};
use super::distinct::Distinct;
use super::rows::{CodedRows, Lookup};
use super::texts::Lines;

/// Texts of rows. A checkpoint holds them like any other column.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(from = "Column<Lines>", into = "Column<Lines>")]
pub(super) struct ShownTexts {
    values: Lines,
    codes: Codes,
}

impl ShownTexts {
    /// The column of some rows.
    pub(super) fn of<'a>(texts: impl ExactSizeIterator<Item = &'a [u8]>) -> Self {
        let mut distinct = Distinct::with_capacity(texts.len());
        let codes = texts
            .map(|text| to_u16(distinct.index_or_insert(text)))
            .collect();
        Self::new(&distinct.into_values(), codes)
    }

    /// Joins the columns of several segments.
    pub(super) fn join(parts: &[(&Self, Range<usize>)]) -> Self {
        let mut distinct =
            Distinct::with_capacity(parts.iter().map(|(part, _)| part.values.len()).sum());
        let mut code_maps = Vec::with_capacity(parts.len());
        for (Self { values, codes }, range) in parts {
            // The full range of rows uses every text.
            let used = match range.len() == codes.len() {
                true => vec![1; values.len()],
                false => codes.counts(range.clone(), values.len()),
            };
            code_maps.push(collect_used_values(values, &used, &mut distinct));
        }
        let codes = concat_recoded(
            parts
                .iter()
                .map(|(part, range)| (&part.codes, range.clone())),
            &code_maps,
        );
        Self::new(&distinct.into_values(), codes)
    }

    fn new(values: &[&[u8]], codes: Vec<u16>) -> Self {
        Self {
            values: Lines::of(values),
            codes: Codes::new(codes, values.len()),
        }
    }

    /// A row's text.
    pub(super) fn get(&self, row: usize) -> Option<&[u8]> {
        self.values.item(self.codes.get(row)?)
    }

    pub(super) fn bytes(&self) -> usize {
        self.values.bytes() + self.codes.bytes()
    }
}

impl From<Column<Lines>> for ShownTexts {
    fn from(Column { values, rows }: Column<Lines>) -> Self {
        Self {
            values,
            codes: rows.codes,
        }
    }
}

impl From<ShownTexts> for Column<Lines> {
    fn from(ShownTexts { values, codes }: ShownTexts) -> Self {
        Self {
            rows: CodedRows::new(codes, values.len(), Lookup::Scan),
            values,
        }
    }
}

#[cfg(test)]
mod tests {
    use log_format::codec::{decode_state, encode_state};

    use super::*;

    #[test]
    fn texts_are_saved_as_a_column_with_its_counts() {
        let texts: [&[u8]; 5] = [b"b", b"", b"b", b"a", b"b"];
        let bytes = encode_state(&ShownTexts::of(texts.into_iter())).unwrap();
        let column: Column<Lines> = decode_state(&bytes).unwrap();
        assert_eq!(column.rows.counts(0..5), [3, 1, 1]);
        let sorted = Column::<Lines>::join(&[(&column, 0..5)], Lookup::Scan);
        let read: ShownTexts = decode_state(&encode_state(&sorted).unwrap()).unwrap();
        assert!((0..5).map(|row| read.get(row).unwrap()).eq(texts));
    }

    #[test]
    fn a_join_keeps_no_text_of_the_rows_that_it_leaves_out() {
        let column = ShownTexts::of([&b"erased"[..], b"kept", b"kept"].into_iter());
        let joined = ShownTexts::join(&[(&column, 1..3)]);
        assert_eq!(
            (joined.values.len(), joined.get(1), joined.get(2)),
            (1, Some(&b"kept"[..]), None)
        );
    }
}
