//! Sorted lists of byte ranges of a disk. It does no IO.

use std::ops::Range;

/// A byte range of a disk, with a value that describes its contents. The extents of a list are
/// sorted and do not overlap.
pub type Extent<T> = (Range<u64>, T);

/// The maximum number of extents of a list. A disk of 512 GiB has fewer, however it is written.
pub(crate) const MAX_EXTENTS: usize = 8 << 20;

/// Appends an extent, and joins it with the last one if they are alike and touch.
pub(crate) fn push<T: PartialEq>(extents: &mut Vec<Extent<T>>, extent: Extent<T>) {
    let (range, value) = extent;
    match extents.last_mut() {
        _ if range.is_empty() => {}
        Some((last, last_value)) if last.end == range.start && *last_value == value => {
            last.end = range.end
        }
        Some(_) | None => extents.push((range, value)),
    }
}

/// The extents that end after `offset`.
pub(super) fn ending_after<T>(extents: &[Extent<T>], offset: u64) -> &[Extent<T>] {
    extents
        .split_at(extents.partition_point(|(range, _)| range.end <= offset))
        .1
}

/// Merges two lists of extents, up to `length`. For each range, `choose` gets the values of both
/// lists.
pub(super) fn combine<A: Copy, B: Copy, T: PartialEq>(
    first: &[Extent<A>],
    second: &[Extent<B>],
    length: u64,
    choose: impl Fn(Option<A>, Option<B>) -> Option<T>,
) -> Vec<Extent<T>> {
    fn at<V: Copy>(extents: &[Extent<V>], offset: u64) -> Option<V> {
        ending_after(extents, offset)
            .first()
            .filter(|(range, _)| range.start <= offset)
            .map(|(_, value)| *value)
    }
    let ranges = first
        .iter()
        .map(|(range, _)| range)
        .chain(second.iter().map(|(range, _)| range));
    let mut edges =
        Vec::from_iter(ranges.flat_map(|range| [range.start.min(length), range.end.min(length)]));
    edges.sort_unstable();
    let mut combined = Vec::new();
    for (start, end) in edges.iter().zip(edges.iter().skip(1)) {
        if let Some(value) = choose(at(first, *start), at(second, *start)) {
            push(&mut combined, (*start..*end, value));
        }
    }
    combined
}

pub(super) fn total_bytes<'a, T: 'a>(extents: impl IntoIterator<Item = &'a Extent<T>>) -> u64 {
    extents
        .into_iter()
        .map(|(range, _)| range.end - range.start)
        .sum()
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::option;

    use super::*;

    fn extents_of(cells: &[Option<u8>]) -> Vec<Extent<u8>> {
        let mut extents = Vec::new();
        for (at, cell) in (0..).zip(cells) {
            if let Some(value) = cell {
                push(&mut extents, (at..at + 1, *value));
            }
        }
        extents
    }

    proptest::proptest! {
        #[test]
        fn two_lists_combine_as_their_bytes_do(
            cells in vec((option::of(0..2_u8), option::of(0..2_u8)), 0..40),
            length in 0..50_usize,
        ) {
            let (one, other): (Vec<_>, Vec<_>) = cells.iter().copied().unzip();
            let expected = Vec::from_iter(cells.iter().take(length).map(|(old, new)| new.or(*old)));
            let combined = combine(&extents_of(&one), &extents_of(&other), length as u64, |old, new| new.or(old));
            assert_eq!(combined, extents_of(&expected));
        }
    }
}
