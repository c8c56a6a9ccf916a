//! Byte searches, the only loops of the reader. Each function reads each byte of its input at most
//! once. Tests count these bytes, and so check linear time without a clock.

use wide::u8x16;

#[cfg(test)]
thread_local! {
    pub(crate) static BYTES_READ: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// Counts the bytes read.
#[inline]
fn count_bytes_read(_count: usize) {
    #[cfg(test)]
    BYTES_READ.with(|steps| steps.set(steps.get() + _count));
}

/// Bytes read at once.
pub(crate) const BLOCK: usize = 64;

/// Iterates over the indexes of all line feeds. Reads 64 bytes at a time, only as needed.
#[derive(Debug, Clone)]
pub(crate) struct LineFeeds<'a> {
    bytes: &'a [u8],
    /// Start of the current block.
    block: usize,
    /// A bit mask of the block's line feeds that were not returned yet. The lowest bit is the first
    /// byte.
    line_feed_mask: u64,
}

impl<'a> LineFeeds<'a> {
    #[inline]
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self {
            bytes,
            block: 0,
            line_feed_mask: line_feed_mask_from(bytes, 0),
        }
    }
}

impl Iterator for LineFeeds<'_> {
    type Item = usize;

    #[inline(always)]
    fn next(&mut self) -> Option<usize> {
        while self.line_feed_mask == 0 {
            self.block += BLOCK;
            if self.bytes.len() <= self.block {
                return None;
            }
            self.line_feed_mask = line_feed_mask_from(self.bytes, self.block);
        }
        let first = self.line_feed_mask.trailing_zeros() as usize;
        self.line_feed_mask &= self.line_feed_mask - 1;
        Some(self.block + first)
    }
}

/// A bit for each line feed among the 64 bytes from `start` on.
#[inline(always)]
pub(crate) fn line_feed_mask_from(bytes: &[u8], start: usize) -> u64 {
    let (_, rest) = split(bytes, start);
    count_bytes_read(rest.len().min(BLOCK));
    if let Some(block) = rest.first_chunk() {
        return line_feed_mask_of_block(block);
    }
    // The last block overlaps the one before, which saves a copy.
    match bytes.last_chunk() {
        Some(last) => line_feed_mask_of_block(last).unbounded_shr((BLOCK - rest.len()) as u32),
        None => line_feed_mask_of_short(rest),
    }
}

#[cold]
fn line_feed_mask_of_short(bytes: &[u8]) -> u64 {
    let mut padded = [0; BLOCK];
    for (to, from) in padded.iter_mut().zip(bytes) {
        *to = *from;
    }
    line_feed_mask_of_block(&padded)
}

#[inline(always)]
fn line_feed_mask_of_block(block: &[u8; BLOCK]) -> u64 {
    let feed = u8x16::splat(b'\n');
    let (parts, _) = block.as_chunks::<16>();
    parts.iter().rev().fold(0, |marks, part| {
        marks << 16 | u64::from(u8x16::new(*part).simd_eq(feed).to_bitmask())
    })
}

/// The index of the first `needle`.
#[inline(always)]
pub(crate) fn find(haystack: &[u8], needle: u8) -> Option<usize> {
    find_any(haystack, [needle])
}

/// The index of the first byte that is `one` or `other`.
#[inline(always)]
pub(crate) fn find_either(haystack: &[u8], one: u8, other: u8) -> Option<usize> {
    find_any(haystack, [one, other])
}

/// The index of the first byte that is one of `needles`. Reads 16 bytes at a time.
///
/// Values have a few dozen bytes, so a call of `memchr` would cost more than the search. The last
/// read overlaps the one before, which saves a loop over single bytes.
#[inline(always)]
pub(crate) fn find_any<const N: usize>(haystack: &[u8], needles: [u8; N]) -> Option<usize> {
    let found = match haystack.last_chunk::<16>() {
        Some(last) => 'long: {
            for (number, part) in haystack.as_chunks::<16>().0.iter().enumerate() {
                if let Some(index) = find_in_chunk(*part, needles) {
                    break 'long Some(number * 16 + index);
                }
            }
            find_in_chunk(*last, needles).map(|index| haystack.len() - 16 + index)
        }
        None => find_in_short(haystack, needles),
    };
    count_bytes_read(found.map_or(haystack.len(), |index| index + 1));
    found
}

/// Returns a bit mask of the positions of `needle`; the lowest bit is the first byte. Returns
/// `None` unless there are 16 to 128 bytes, none of which is one of `others`.
#[inline(always)]
pub(crate) fn mask_unless_any<const N: usize>(
    haystack: &[u8],
    needle: u8,
    others: [u8; N],
) -> Option<u128> {
    if haystack.len() > 128 {
        return None;
    }
    let last = haystack.last_chunk::<16>()?;
    count_bytes_read(haystack.len());
    let mut found = u8x16::ZERO;
    let mut marks_of = |part: &[u8; 16]| {
        let part = u8x16::new(*part);
        found = others.iter().fold(found, |found, other| {
            found | part.simd_eq(u8x16::splat(*other))
        });
        part.simd_eq(u8x16::splat(needle)).to_bitmask()
    };
    let (parts, rest) = haystack.as_chunks::<16>();
    // The last read overlaps the one before.
    let tail = u128::from(marks_of(last) >> (16 - rest.len()));
    let marks = parts
        .iter()
        .rev()
        .fold(tail, |marks, part| marks << 16 | u128::from(marks_of(part)));
    (found.to_bitmask() == 0).then_some(marks)
}

/// Implements [`find_any`] for fewer than 16 bytes, by reading the first and the last eight or
/// four.
#[inline(always)]
fn find_in_short<const N: usize>(haystack: &[u8], needles: [u8; N]) -> Option<usize> {
    let (first, last, width) =
        if let (Some(first), Some(last)) = (haystack.first_chunk(), haystack.last_chunk()) {
            (u64::from_le_bytes(*first), u64::from_le_bytes(*last), 8)
        } else if let (Some(first), Some(last)) = (haystack.first_chunk(), haystack.last_chunk()) {
            // No needle is zero, so none matches the zero padding.
            (
                u32::from_le_bytes(*first).into(),
                u32::from_le_bytes(*last).into(),
                4,
            )
        } else {
            return haystack
                .iter()
                .position(|byte| needles.iter().any(|needle| needle == byte));
        };
    let index = find_in_chunk(
        (u128::from(last) << 64 | u128::from(first)).to_le_bytes(),
        needles,
    )?;
    Some(if index < 8 {
        index
    } else {
        haystack.len() - width + index - 8
    })
}

#[inline(always)]
fn find_in_chunk<const N: usize>(part: [u8; 16], needles: [u8; N]) -> Option<usize> {
    let part = u8x16::new(part);
    let equal = needles.iter().fold(u8x16::ZERO, |equal, needle| {
        equal | part.simd_eq(u8x16::splat(*needle))
    });
    let marks = equal.to_bitmask();
    (marks != 0).then(|| marks.trailing_zeros() as usize)
}

/// The index of the first byte that `wanted` accepts.
#[inline]
pub(crate) fn find_where(haystack: &[u8], mut wanted: impl FnMut(u8) -> bool) -> Option<usize> {
    let found = haystack.iter().position(|byte| wanted(*byte));
    count_bytes_read(found.map_or(haystack.len(), |index| index + 1));
    found
}

/// The index of the last byte that `wanted` accepts.
#[inline]
pub(crate) fn find_last_where(haystack: &[u8], wanted: impl Fn(u8) -> bool) -> Option<usize> {
    let found = haystack.iter().rposition(|byte| wanted(*byte));
    count_bytes_read(found.map_or(haystack.len(), |index| haystack.len() - index));
    found
}

/// The index of the last byte that is one of `wanted`.
#[inline]
pub(crate) fn find_last_of_three(haystack: &[u8], wanted: [u8; 3]) -> Option<usize> {
    let [one, two, three] = wanted;
    let found = memchr::memrchr3(one, two, three, haystack);
    count_bytes_read(found.map_or(haystack.len(), |index| haystack.len() - index));
    found
}

/// The index of the first `wanted` outside quoted strings. An unterminated string ends with the
/// input.
#[inline]
pub(crate) fn find_unquoted(haystack: &[u8], wanted: u8) -> Option<usize> {
    find_unquoted_either(haystack, wanted, wanted)
}

/// Like [`find_unquoted`], but finds either of two bytes.
#[inline]
pub(crate) fn find_unquoted_either(haystack: &[u8], one: u8, other: u8) -> Option<usize> {
    let mut offset = 0;
    loop {
        let (_, unseen) = split(haystack, offset);
        let index = if one == other {
            find_either(unseen, one, b'"')?
        } else {
            find_any(unseen, [one, other, b'"'])?
        };
        if unseen.get(index) != Some(&b'"') {
            return Some(offset + index);
        }
        let (_, quoted) = split_around(unseen, index);
        offset += index + 1 + find_end_quote(quoted)? + 1;
    }
}

/// The index of the closing quotation mark. `quoted` begins after the opening one.
#[inline]
pub(crate) fn find_end_quote(quoted: &[u8]) -> Option<usize> {
    let mut offset = 0;
    loop {
        let (_, unseen) = split(quoted, offset);
        // Skip the search if the very next byte is an escape or the closing quote.
        let index = match unseen {
            [b'"' | b'\\', ..] => 0,
            _ => find_either(unseen, b'"', b'\\')?,
        };
        if unseen.get(index) == Some(&b'"') {
            return Some(offset + index);
        }
        // The byte after a backslash is part of the string.
        count_bytes_read(2);
        offset += index + 2;
    }
}

/// Splits at `at`. If `at` is beyond the end, the second half is empty.
#[inline]
pub(crate) fn split(bytes: &[u8], at: usize) -> (&[u8], &[u8]) {
    bytes.split_at_checked(at).unwrap_or((bytes, &[]))
}

/// Splits around the byte at `at`, which is dropped.
#[inline]
pub(crate) fn split_around(bytes: &[u8], at: usize) -> (&[u8], &[u8]) {
    let (before, after) = split(bytes, at);
    (before, after.get(1..).unwrap_or_default())
}

/// Splits at the first unquoted `separator`, which is dropped. Without one, the second half is
/// empty.
#[inline]
pub(crate) fn split_unquoted(bytes: &[u8], separator: u8) -> (&[u8], &[u8]) {
    match find_unquoted(bytes, separator) {
        Some(at) => split_around(bytes, at),
        None => (bytes, &[]),
    }
}

/// Whether this is a blank of a header value. The line end of a folded line is one too.
#[inline]
pub(crate) const fn is_blank(byte: u8) -> bool {
    byte <= b' ' && matches!(byte, b' ' | b'\t' | b'\r' | b'\n')
}

/// Removes blanks at both ends.
#[inline(always)]
pub(crate) fn trim(bytes: &[u8]) -> &[u8] {
    match bytes {
        // Most values have no blanks.
        [first, .., last] if *first > b' ' && *last > b' ' => bytes,
        [] => bytes,
        _ => trim_both(bytes),
    }
}

#[inline(never)]
fn trim_both(bytes: &[u8]) -> &[u8] {
    trim_end(trim_start(bytes))
}

/// Removes blanks at the start.
#[inline]
pub(crate) fn trim_start(bytes: &[u8]) -> &[u8] {
    // Nearly every value begins with one blank or none.
    match bytes {
        [b' ', rest @ ..] if rest.first().is_some_and(|first| *first > b' ') => return rest,
        [first, ..] if *first > b' ' => return bytes,
        _ => {}
    }
    let start = find_where(bytes, |byte| !is_blank(byte)).unwrap_or(bytes.len());
    split(bytes, start).1
}

/// Removes blanks at the end.
#[inline]
pub(crate) fn trim_end(bytes: &[u8]) -> &[u8] {
    // Nearly every line ends with these two bytes, and other values with no blank.
    match bytes {
        [rest @ .., b'\r', b'\n'] if rest.last().is_some_and(|last| *last > b' ') => return rest,
        [.., last] if *last > b' ' => return bytes,
        _ => {}
    }
    let end = find_last_where(bytes, |byte| !is_blank(byte)).map_or(0, |last| last + 1);
    split(bytes, end).0
}

/// Reads decimal digits only; `None` if there are none or the number does not fit.
pub(crate) fn parse_decimal(digits: &[u8]) -> Option<u32> {
    count_bytes_read(digits.len());
    if digits.is_empty() {
        return None;
    }
    digits.iter().try_fold(0_u32, |value, digit| {
        let digit = digit.is_ascii_digit().then(|| u32::from(digit - b'0'))?;
        value.checked_mul(10)?.checked_add(digit)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn searches_agree_with_a_plain_one_at_every_length_and_place() {
        for length in 0..200 {
            for index in 0..=length {
                let mut bytes = vec![0x80_u8; length];
                if let Some(byte) = bytes.get_mut(index) {
                    *byte = b'\n';
                }
                let plain = bytes.iter().position(|byte| *byte == b'\n');
                assert_eq!(find(&bytes, b'\n'), plain);
                assert!(LineFeeds::new(&bytes).eq(plain));
                assert_eq!(find_either(&bytes, b'\n', b':'), plain);
                assert_eq!(find_either(&bytes, b':', b'\n'), plain);
            }
        }
        assert_eq!(find(b"\x0b\x0a\x0a345678", b'\n'), Some(1));
    }

    #[test]
    fn blanks_are_taken_off_both_ends_however_many() {
        for (bytes, trimmed) in [
            (&b" a\r\n"[..], &b"a"[..]),
            (b"  a \r\n", b"a"),
            (b"\r\n\ta b\n", b"a b"),
            (b"a", b"a"),
            (b" \r\n", b""),
            (b"\r\n", b""),
            (b"", b""),
        ] {
            assert_eq!(trim(bytes), trimmed);
        }
    }

    #[test]
    fn quoted_separators_do_not_count() {
        assert_eq!(
            split_unquoted(br#""a;\";b";c;d"#, b';'),
            (&br#""a;\";b""#[..], &b"c;d"[..])
        );
        assert_eq!(split_unquoted(b"\"never closed;", b';').1, b"");
        assert_eq!(split_unquoted(b"\"ends in a backslash;\\", b';').1, b"");
        assert_eq!(find_unquoted(br#""\\";"#, b';'), Some(4));
        assert_eq!(find_unquoted(br#""\"";"a;";"#, b';'), Some(4));
    }

    #[test]
    fn numbers_are_digits_that_fit() {
        assert_eq!(parse_decimal(b"4294967295"), Some(u32::MAX));
        assert_eq!(parse_decimal(b"4294967296"), None);
        assert_eq!(parse_decimal(b"000123"), Some(123));
        assert_eq!(parse_decimal(b"+1"), None);
        assert_eq!(parse_decimal(b""), None);
    }
}
