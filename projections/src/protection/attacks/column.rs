//! The columns of a segment, one for each field: numbers with as few bits as needed, and values as
//! indexes into a sorted dictionary. A search looks at the dictionary, and a count sums over its
//! values.

use std::hash::Hash;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::codes::{Codes, to_u16};
use super::distinct::Distinct;
use super::rows::{CodedRows, Lookup};

/// The values of a column, each with its index.
pub(super) trait Dictionary: Sized {
    type Item<'a>: Hash + Ord + Copy
    where
        Self: 'a;

    fn of<'a>(items: &[Self::Item<'a>]) -> Self
    where
        Self: 'a;

    fn item(&self, code: usize) -> Option<Self::Item<'_>>;

    fn bytes(&self) -> usize;
}

impl<T: Hash + Ord + Copy> Dictionary for Vec<T> {
    type Item<'a>
        = T
    where
        T: 'a;

    fn of<'a>(items: &[T]) -> Self
    where
        Self: 'a,
    {
        items.to_vec()
    }

    fn item(&self, code: usize) -> Option<T> {
        self.get(code).copied()
    }

    fn bytes(&self) -> usize {
        size_of_val(self.as_slice())
    }
}

/// A field with few or often repeated values. Its dictionary has each value once, in ascending
/// order.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Column<D> {
    pub(super) values: D,
    pub(super) rows: CodedRows,
}

impl<D: Dictionary> Column<D> {
    /// The column of some rows.
    pub(super) fn of<'a>(items: impl ExactSizeIterator<Item = D::Item<'a>>, lookup: Lookup) -> Self
    where
        D: 'a,
    {
        let mut distinct = Distinct::with_capacity(items.len());
        let mut codes: Vec<u16> = items
            .map(|item| to_u16(distinct.index_or_insert(item)))
            .collect();
        let (values, sorted_indexes) = distinct.into_sorted();
        remap_codes(&mut codes, &sorted_indexes);
        Self::new(&values, codes, lookup)
    }

    /// Joins the columns of several segments.
    pub(super) fn join(parts: &[(&Self, Range<usize>)], lookup: Lookup) -> Self {
        let mut distinct =
            Distinct::with_capacity(parts.iter().map(|(part, _)| part.rows.value_count()).sum());
        let mut code_maps = Vec::with_capacity(parts.len());
        for (Self { values, rows }, range) in parts {
            code_maps.push(collect_used_values(
                values,
                &rows.counts(range.clone()),
                &mut distinct,
            ));
        }
        let (values, sorted_indexes) = distinct.into_sorted();
        code_maps
            .iter_mut()
            .for_each(|code_maps| remap_codes(code_maps, &sorted_indexes));
        let codes = concat_recoded(
            parts
                .iter()
                .map(|(part, range)| (&part.rows.codes, range.clone())),
            &code_maps,
        );
        Self::new(&values, codes, lookup)
    }

    fn new<'a>(values: &[D::Item<'a>], codes: Vec<u16>, lookup: Lookup) -> Self
    where
        D: 'a,
    {
        let codes = Codes::new(codes, values.len());
        Self {
            values: D::of(values),
            rows: CodedRows::new(codes, values.len(), lookup),
        }
    }

    /// A row's value.
    pub(super) fn get(&self, row: usize) -> Option<D::Item<'_>> {
        self.values.item(self.rows.code(row)?)
    }

    /// Indexes of the matching values.
    pub(super) fn codes_where(&self, mut fits: impl FnMut(D::Item<'_>) -> bool) -> Vec<u16> {
        let values = (0..self.rows.value_count())
            .filter(|code| self.values.item(*code).is_some_and(&mut fits));
        values.map(to_u16).collect()
    }

    pub(super) fn bytes(&self) -> usize {
        self.values.bytes() + self.rows.bytes()
    }
}

/// Lists the values of a dictionary that have rows, and returns the index of each in the list.
pub(super) fn collect_used_values<'a, D: Dictionary>(
    values: &'a D,
    rows: &[u32],
    distinct: &mut Distinct<D::Item<'a>>,
) -> Vec<u16> {
    let index_of = |(code, rows): (usize, &u32)| {
        if *rows == 0 {
            return 0;
        }
        values
            .item(code)
            .map_or(0, |item| to_u16(distinct.index_or_insert(item)))
    };
    rows.iter().enumerate().map(index_of).collect()
}

/// Concatenates the codes of several parts, translating each part's codes by its own table.
pub(super) fn concat_recoded<'a>(
    parts: impl Iterator<Item = (&'a Codes, Range<usize>)> + Clone,
    code_maps: &[Vec<u16>],
) -> Vec<u16> {
    let mut all = Vec::with_capacity(parts.clone().map(|(_, range)| range.len()).sum());
    parts
        .zip(code_maps)
        .for_each(|((codes, range), code_maps)| codes.recode(range, code_maps, &mut all));
    all
}

/// Replaces each code with its entry in `new_codes`.
fn remap_codes(codes: &mut [u16], new_codes: &[usize]) {
    for code in codes {
        *code = new_codes
            .get(usize::from(*code))
            .map_or(0, |new_codes| to_u16(*new_codes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_columns_drop_unused_values() {
        let numbers =
            |range: Range<u32>| range.map(|number| (number * 7) % 600).collect::<Vec<_>>();
        let first = numbers(0..700);
        let second = numbers(700..1_000);
        let column = |items: &[u32]| Column::<Vec<u32>>::of(items.iter().copied(), Lookup::ByValue);
        let parts = (column(&first), column(&second));
        let joined = Column::join(&[(&parts.0, 650..700), (&parts.1, 0..100)], Lookup::ByValue);
        let expected: Vec<u32> = first[650..].iter().chain(&second[..100]).copied().collect();
        let read: Vec<u32> = (0..150).map(|row| joined.get(row).unwrap()).collect();
        assert_eq!(read, expected);
        assert_eq!(joined.rows.value_count(), 150);
        for code in 0..150 {
            let mut marks = vec![0; 150];
            joined
                .rows
                .rows_with_codes(&[to_u16(code)])
                .mark(0, &mut marks);
            let rows: Vec<usize> = (0..150).filter(|row| marks[*row] == 1).collect();
            assert_eq!(
                (rows.len(), joined.get(rows[0])),
                (1, joined.values.item(code))
            );
        }
    }

    #[test]
    fn a_full_segment_may_have_another_value_in_each_row() {
        let column = |items: Range<u32>| Column::<Vec<u32>>::of(items.rev(), Lookup::Scan);
        let one = column(32_768..65_536);
        let two = column(0..32_768);
        let joined = Column::join(&[(&one, 0..32_768), (&two, 0..32_768)], Lookup::ByValue);
        assert!(
            (0..65_536)
                .map(|row| joined.get(row).unwrap())
                .eq((0..65_536).rev())
        );
        assert_eq!(joined.rows.counts(0..65_536), vec![1; 65_536]);
    }
}
