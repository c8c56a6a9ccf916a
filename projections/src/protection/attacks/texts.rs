//! The distinct texts of a segment, with a substring search over all of them.

use memchr::memmem;
use serde::{Deserialize, Serialize};

use super::codes::to_u16;
use super::column::Dictionary;
use crate::common::{TextFilter, is_printable};

/// The byte that terminates each text. Searched texts are UTF-8, which never contains it.
const END: u8 = 0xff;

/// The size from which a trigram filter is kept. Smaller texts are searched faster than the filter
/// is checked.
const FILTERED_FROM: usize = 4_096;
/// The maximum bits of a trigram filter: 8 KiB for 65,536 rows, since real texts have few different
/// trigrams.
const MAX_FILTER_BITS: usize = 1 << 16;

/// Texts that are searched.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Texts {
    /// The texts as they were received.
    kept: Lines,
    /// The texts as displayed, in lower case; empty if they equal `kept`.
    searched: Lines,
    #[serde(rename = "sieve")]
    trigrams: TrigramFilter,
}

/// Texts in one buffer, each with its terminator.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Lines {
    #[serde(with = "super::packed")]
    bytes: Vec<u8>,
    /// The offset after each text's terminator.
    #[serde(with = "super::packed")]
    ends: Vec<u32>,
}

/// Records which sequences of three bytes occur. A search text with any other sequence cannot
/// match.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct TrigramFilter(#[serde(with = "super::packed")] Vec<u64>);

impl Dictionary for Lines {
    type Item<'a> = &'a [u8];

    fn of<'a>(items: &[&'a [u8]]) -> Self
    where
        Self: 'a,
    {
        Self::concat(items)
    }

    #[inline]
    fn item(&self, code: usize) -> Option<&[u8]> {
        let start = match code.checked_sub(1) {
            Some(before) => *self.ends.get(before)? as usize,
            None => 0,
        };
        let end = (*self.ends.get(code)? as usize).checked_sub(1)?;
        self.bytes.get(start..end)
    }

    fn bytes(&self) -> usize {
        self.bytes.len() + size_of_val(self.ends.as_slice())
    }
}

impl Dictionary for Texts {
    type Item<'a> = &'a [u8];

    fn of<'a>(items: &[&'a [u8]]) -> Self
    where
        Self: 'a,
    {
        let kept = Lines::of(items);
        let searched = if items.iter().all(|text| is_printable(text)) {
            if !kept.bytes.iter().any(u8::is_ascii_uppercase) {
                let trigrams = TrigramFilter::of(&kept.bytes);
                return Self {
                    kept,
                    searched: Lines::default(),
                    trigrams,
                };
            }
            Lines {
                bytes: kept.bytes.to_ascii_lowercase(),
                ends: kept.ends.clone(),
            }
        } else {
            Lines::concat(
                &items
                    .iter()
                    .map(|text| TextFilter::searchable_form(text))
                    .collect::<Vec<_>>(),
            )
        };
        let trigrams = TrigramFilter::of(&searched.bytes);
        Self {
            kept,
            searched,
            trigrams,
        }
    }

    #[inline]
    fn item(&self, code: usize) -> Option<&[u8]> {
        self.kept.item(code)
    }

    fn bytes(&self) -> usize {
        self.kept.bytes() + self.searched.bytes() + self.trigrams.0.len() * 8
    }
}

impl Texts {
    /// The indexes of the texts that contain `part`, which is in lower case.
    pub(super) fn containing(&self, part: &memmem::Finder<'_>) -> Vec<u16> {
        if !self.trigrams.may_contain(part.needle()) {
            return Vec::new();
        }
        let lines = if self.searched.ends.is_empty() {
            &self.kept
        } else {
            &self.searched
        };
        let mut codes = Vec::new();
        let mut from = 0;
        while let Some(offset) = lines.bytes.get(from..).and_then(|rest| part.find(rest)) {
            // Texts with a common beginning are neighbours.
            let next = codes.last().map_or(0, |code| usize::from(*code) + 1);
            let is_before = |end: &u32| *end as usize <= from + offset;
            let code = match lines.ends.get(next).is_some_and(is_before) {
                true => lines.ends.partition_point(is_before),
                false => next,
            };
            let Some(end) = lines.ends.get(code) else {
                break;
            };
            codes.push(to_u16(code));
            from = *end as usize;
        }
        codes
    }
}

impl Lines {
    fn concat(texts: &[impl AsRef<[u8]>]) -> Self {
        let mut bytes = Vec::with_capacity(texts.iter().map(|text| text.as_ref().len() + 1).sum());
        let mut ends = Vec::with_capacity(texts.len());
        for text in texts {
            bytes.extend_from_slice(text.as_ref());
            bytes.push(END);
            ends.push(u32::try_from(bytes.len()).unwrap_or(u32::MAX));
        }
        Self { bytes, ends }
    }

    /// The number of texts.
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }
}

impl TrigramFilter {
    fn of(bytes: &[u8]) -> Self {
        if bytes.len() < FILTERED_FROM {
            return Self::default();
        }
        let bits = (bytes.len() * 8).next_power_of_two().min(MAX_FILTER_BITS);
        let mut words = vec![0; bits / 64];
        for triple in trigrams_of(bytes) {
            let (word, bit) = word_and_bit(triple, bits);
            if let Some(word) = words.get_mut(word) {
                *word |= bit;
            }
        }
        Self(words)
    }

    fn may_contain(&self, part: &[u8]) -> bool {
        let bits = self.0.len() * 64;
        let has_trigram = |triple| {
            let (word, bit) = word_and_bit(triple, bits);
            self.0.get(word).is_some_and(|word| word & bit != 0)
        };
        self.0.is_empty() || trigrams_of(part).all(has_trigram)
    }
}

fn trigrams_of(bytes: &[u8]) -> impl Iterator<Item = u32> {
    let triple = |bytes: &[u8]| {
        bytes
            .iter()
            .fold(0, |triple, byte| triple << 8 | u32::from(*byte))
    };
    bytes.windows(3).map(triple)
}

/// The word and bit of a trigram in a filter of `bits` bits, a power of two. The multiplier spreads
/// similar trigrams.
fn word_and_bit(triple: u32, bits: usize) -> (usize, u64) {
    let spread = triple.wrapping_mul(0x9e37_79b1) >> 8;
    let bit = spread as usize & bits.wrapping_sub(1);
    (bit / 64, 1 << (bit % 64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_of_texts_are_found_as_they_are_shown() {
        let texts: [&[u8]; 5] = [
            b"",
            b"\xffElite",
            b"Friendly-Scanner",
            b"a\nb",
            "b\u{202e}".as_bytes(),
        ];
        let texts = Texts::of(&texts);
        let found = |part: &str| texts.containing(&memmem::Finder::new(part));
        assert_eq!(found("elite"), [1]);
        assert_eq!(found("e"), [1, 2, 4]);
        assert_eq!(found("\\u000ab"), [3]);
        assert_eq!(found("elitefriendly"), [0_u16; 0]);
        assert_eq!(texts.item(1), Some(&b"\xffElite"[..]));
        assert_eq!((texts.item(0), texts.item(5)), (Some(&b""[..]), None));
    }

    #[test]
    fn a_sieve_passes_existing_texts_and_few_others() {
        let texts: Vec<String> = (10_000..12_000)
            .map(|number| format!("agent {number}"))
            .collect();
        let texts = Texts::of(&texts.iter().map(|text| text.as_bytes()).collect::<Vec<_>>());
        assert!(!texts.trigrams.0.is_empty());
        for number in 10_000..12_000_u16 {
            let found = texts.containing(&memmem::Finder::new(&number.to_string()));
            assert_eq!(found, [number - 10_000]);
        }
        let rejected = (0..1_000)
            .filter(|number| !texts.trigrams.may_contain(format!("x{number}y").as_bytes()));
        assert!(rejected.count() > 900);
    }
}
