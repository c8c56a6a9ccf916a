//! Numbers of a column, in as few bits as they need.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// How far a search near the start of a range looks first: a few cache lines of timestamps.
const FIRST_STEP: usize = 64;

/// Numbers with a common base, in as few bits as the largest difference needs.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Numbers {
    least: u64,
    bits: u32,
    #[serde(with = "super::packed")]
    words: Vec<u64>,
}

impl Numbers {
    pub(super) fn of(numbers: &[u64]) -> Self {
        let first = numbers.first().copied().unwrap_or_default();
        let (least, max) = numbers.iter().fold((first, first), |(least, max), number| {
            (least.min(*number), max.max(*number))
        });
        let bits = u64::BITS - (max - least).leading_zeros();
        if bits == 0 {
            return Self {
                least,
                bits,
                words: Vec::new(),
            };
        }
        let mut words = Vec::with_capacity((numbers.len() * bits as usize).div_ceil(64));
        let mut word = 0;
        let mut filled = 0;
        for number in numbers {
            let number = number - least;
            word |= number << filled;
            filled += bits;
            if filled >= u64::BITS {
                words.push(word);
                filled -= u64::BITS;
                word = number.checked_shr(bits - filled).unwrap_or(0);
            }
        }
        if filled > 0 {
            words.push(word);
        }
        Self { least, bits, words }
    }

    #[inline]
    pub(super) fn get(&self, index: usize) -> u64 {
        let bit = index * self.bits as usize;
        let word = bit / 64;
        let shift = (bit % 64) as u32;
        let word_at = |word: usize| self.words.get(word).copied().unwrap_or_default();
        // The number may continue in the next word. Two shifts, since one by 64 bits would
        // overflow.
        let number = word_at(word) >> shift | word_at(word + 1) << 1 << (u64::BITS - 1 - shift);
        let mask = u64::MAX.checked_shr(u64::BITS - self.bits).unwrap_or(0);
        self.least.wrapping_add(number & mask)
    }

    /// Appends the numbers of a range.
    pub(super) fn append_to(&self, range: Range<usize>, out: &mut Vec<u64>) {
        match self.bits {
            0 => out.resize(out.len() + range.len(), self.least),
            _ => out.extend(range.map(|index| self.get(index))),
        }
    }

    /// The first index in a range of ascending numbers whose number is at least `number`.
    pub(super) fn first_at_least(&self, number: u64, within: Range<usize>) -> usize {
        let Range { mut start, mut end } = within;
        // Most segments are wholly before a time or wholly after it.
        if end <= start || number <= self.get(start) {
            return start;
        }
        if self.get(end - 1) < number {
            return end;
        }
        while start < end {
            let middle = start.midpoint(end);
            if self.get(middle) < number {
                start = middle + 1;
            } else {
                end = middle;
            }
        }
        start
    }

    /// Like [`Self::first_at_least`], for an index that is likely near the start of the range. A
    /// bisection of the whole range would miss the processor's cache at most of its steps.
    pub(super) fn next_at_least(&self, number: u64, within: Range<usize>) -> usize {
        let Range { mut start, end } = within;
        let mut step = FIRST_STEP;
        while start + step < end && self.get(start + step) < number {
            start += step;
            step *= 2;
        }
        self.first_at_least(number, start..end.min(start + step))
    }

    pub(super) fn bytes(&self) -> usize {
        size_of_val(self.words.as_slice())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_come_back_whatever_bits_they_need() {
        for numbers in [
            vec![],
            vec![7],
            vec![7; 100],
            vec![0, u64::MAX, 1, u64::MAX - 1],
            (0..300).map(|number| number * number * 77_777).collect(),
            (0..130).map(|number| (1 << 62) + number).collect(),
            (0..70).map(|number| number << 26).collect(),
        ] {
            let packed = Numbers::of(&numbers);
            let read: Vec<u64> = (0..numbers.len()).map(|index| packed.get(index)).collect();
            assert_eq!(read, numbers, "{} bits", packed.bits);
        }
    }

    #[test]
    fn both_searches_find_the_first_of_equal_numbers_at_any_distance() {
        let numbers: Vec<u64> = (0..1_000).map(|index| index / 3 * 2).collect();
        let packed = Numbers::of(&numbers);
        for range in [0..0, 0..64, 0..65, 1..193, 7..1_000, 999..1_000] {
            for wanted in 0..670 {
                let smaller = numbers[range.clone()].partition_point(|number| *number < wanted);
                let expected = range.start + smaller;
                assert_eq!(packed.first_at_least(wanted, range.clone()), expected);
                assert_eq!(packed.next_at_least(wanted, range.clone()), expected);
            }
        }
    }
}
