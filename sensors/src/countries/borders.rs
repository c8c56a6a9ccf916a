//! Where countries begin in one family of addresses, in a third of the room of a search tree.
//!
//! A border is stored as its distance from the one before. Networks begin at round numbers, so one
//! or two bytes of a distance are enough. A head of 16 bits comes before them:
//!
//! ```text
//! country (10 bits) | zero bytes at the low end of the distance (4) | place in `WIDTHS` (2)
//! ```

use log_format::event::Country;

/// The number of borders between two indexed ones. A lookup reads half as many on average.
const BORDERS_PER_RUN: usize = 32;
/// The bytes in which a distance may be stored.
const WIDTHS: [usize; 4] = [1, 2, 4, 16];
const LETTERS: u16 = 26;
/// The number that stands for "no country".
const NO_COUNTRY: u16 = LETTERS * LETTERS;

/// The first address of a range as a number, and the country up to the next border.
type Border = (u128, Option<Country>);

#[derive(Default)]
pub(super) struct Borders {
    bytes: Vec<u8>,
    /// The first address of each run, and where the run is in `bytes`.
    run_starts: Vec<u128>,
    offsets: Vec<usize>,
    count: usize,
    last: Option<Border>,
}

impl Borders {
    /// Reserves all capacity at once. Unused capacity takes no memory, whereas a growing buffer
    /// leaves its earlier allocations behind.
    pub(super) fn with_capacity(bytes: usize) -> Self {
        Self {
            bytes: Vec::with_capacity(bytes),
            ..Self::default()
        }
    }

    /// Records that the addresses from `first` on belong to this country. `first` must be above all
    /// earlier borders.
    pub(super) fn push(&mut self, first: u128, country: Option<Country>) {
        if self.last.is_some_and(|(_, before)| before == country) {
            return;
        }
        if self.count.is_multiple_of(BORDERS_PER_RUN) {
            self.run_starts.push(first);
            self.offsets.push(self.bytes.len());
        }
        let distance = first - self.last.map_or(0, |(before, _)| before);
        let zero_bytes = (distance.trailing_zeros() / 8).min(15);
        let digits = distance >> (8 * zero_bytes);
        let needed = (u128::BITS - digits.leading_zeros()).div_ceil(8) as usize;
        let (width_index, width) = (0..)
            .zip(WIDTHS)
            .find(|(_, width)| needed <= *width)
            .unwrap_or((3, 16));
        let head = encode_country(country) << 6 | (zero_bytes as u16) << 2 | width_index;
        self.bytes.extend(
            head.to_le_bytes()
                .into_iter()
                .chain(digits.to_le_bytes().into_iter().take(width)),
        );
        self.count += 1;
        self.last = Some((first, country));
    }

    pub(super) fn country_of(&self, address: u128) -> Option<Country> {
        let run = self
            .run_starts
            .partition_point(|first| *first <= address)
            .checked_sub(1)?;
        self.borders_from_run(run)
            .take_while(|(first, _)| *first <= address)
            .last()?
            .1
    }

    /// The first and last address of every range of wanted countries, in order; `end` is the
    /// highest address of the family.
    pub(super) fn wanted_ranges(
        &self,
        end: u128,
        wanted: impl Fn(Country) -> bool,
    ) -> Vec<(u128, u128)> {
        let mut ranges = Vec::new();
        let mut range_start = None;
        for (first, country) in self.borders_from_run(0) {
            if country.is_some_and(&wanted) {
                range_start.get_or_insert(first);
            } else {
                ranges.extend(range_start.take().map(|start| (start, first - 1)));
            }
        }
        ranges.extend(range_start.map(|start| (start, end)));
        ranges
    }

    /// The borders from the start of this run on.
    fn borders_from_run(&self, run: usize) -> impl Iterator<Item = Border> {
        let mut rest = self
            .offsets
            .get(run)
            .and_then(|offset| self.bytes.get(*offset..))
            .unwrap_or_default();
        let mut run_start = self.run_starts.get(run).copied();
        let mut first = 0;
        std::iter::from_fn(move || {
            let (head, digits) = rest.split_first_chunk()?;
            let head = u16::from_le_bytes(*head);
            let (digits, after) = digits.split_at_checked(*WIDTHS.get(usize::from(head & 3))?)?;
            let digits = digits
                .iter()
                .rev()
                .fold(0, |number, digit| number << 8 | u128::from(*digit));
            first = run_start
                .take()
                .unwrap_or_else(|| first + (digits << (8 * (head >> 2 & 15))));
            rest = after;
            Some((first, country_of(head >> 6)))
        })
    }
}

fn encode_country(country: Option<Country>) -> u16 {
    let letters =
        country.map(|country| <[u8; 2]>::from(country).map(|letter| u16::from(letter - b'A')));
    letters.map_or(NO_COUNTRY, |[high, low]| high * LETTERS + low)
}

/// Decodes a country. [`NO_COUNTRY`] gives `None`, because it begins with the character after Z.
fn country_of(number: u16) -> Option<Country> {
    Country::try_from([number / LETTERS, number % LETTERS].map(|letter| b'A' + letter as u8)).ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn country() -> impl Strategy<Value = Option<Country>> {
        proptest::sample::select(&["AA", "DE", "ZZ", "--"]).prop_map(Country::read)
    }

    /// Numbers with any count of zeros at both ends.
    fn address() -> impl Strategy<Value = u128> {
        (any::<u128>(), 0..128_u32, 0..128_u32).prop_map(|(bits, high, low)| bits >> high << low)
    }

    proptest! {
        #[test]
        fn borders_answer_like_a_plain_map(
            plain in proptest::collection::btree_map(address(), country(), 0..200),
        ) {
            let mut borders = Borders::default();
            for (first, country) in plain.iter() { borders.push(*first, *country); }
            let expected = |plain: &BTreeMap<u128, _>, address| *plain.range(..=address).next_back()?.1;
            let is_wanted = |country| Some(country) != Country::read("DE");
            let stretches = borders.wanted_ranges(u128::MAX, is_wanted);
            for address in plain.keys().flat_map(|first| [first.wrapping_sub(1), *first]).chain([0, u128::MAX]) {
                let country: Option<Country> = expected(&plain, address);
                prop_assert_eq!(borders.country_of(address), country);
                let is_inside = stretches.iter().any(|(first, last)| (*first..=*last).contains(&address));
                prop_assert_eq!(is_inside, country.is_some_and(is_wanted));
            }
            prop_assert!(stretches.windows(2).all(|two| two[0].1 + 1 < two[1].0));
        }
    }
}
