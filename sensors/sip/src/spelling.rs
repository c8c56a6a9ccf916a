//! Fast path for header names in the RFC's spelling, which nearly all senders use. Each name costs
//! one lookup and one comparison.

use wide::u8x16;

use crate::header::HeaderName;

/// The frequent names that fit into 16 bytes with their colon.
const NAMES: [(&str, HeaderName); 21] = [
    ("Via", HeaderName::Via),
    ("From", HeaderName::From),
    ("To", HeaderName::To),
    ("CSeq", HeaderName::CSeq),
    ("Call-ID", HeaderName::CallId),
    ("Contact", HeaderName::Contact),
    ("Content-Length", HeaderName::ContentLength),
    ("User-Agent", HeaderName::UserAgent),
    ("Expires", HeaderName::Expires),
    ("Authorization", HeaderName::Authorization),
    ("Server", HeaderName::Server),
    ("Content-Type", HeaderName::Other),
    ("Max-Forwards", HeaderName::Other),
    ("Allow", HeaderName::Other),
    ("Allow-Events", HeaderName::Other),
    ("Supported", HeaderName::Other),
    ("Accept", HeaderName::Other),
    ("Date", HeaderName::Other),
    ("Route", HeaderName::Other),
    ("Record-Route", HeaderName::Other),
    ("Event", HeaderName::Other),
];
/// The size and the multiplier of a perfect hash table: each name gets a slot of its own.
const SLOTS: usize = 64;
const STRIDE: usize = 13;

static SPELLINGS: [Spelling; SLOTS] = build_table();

/// A name with its colon.
#[derive(Clone, Copy)]
#[repr(align(32))]
pub(crate) struct Spelling {
    text: [u8; 16],
    /// A bit for each byte of the text. An empty slot has more bits than can match.
    byte_mask: u32,
    pub(crate) length: u16,
    pub(crate) name: HeaderName,
}

/// The name at the start of the text, if it is a frequent one and 16 bytes can be read.
#[inline(always)]
pub(crate) fn read(text: &[u8]) -> Option<&'static Spelling> {
    let head @ [_, second, ..] = *text.first_chunk::<16>()?;
    let head = u8x16::new(head);
    let colon = (head.simd_eq(u8x16::splat(b':')).to_bitmask() | 1 << 16).trailing_zeros();
    let spelling = SPELLINGS.get(slot_index(second, colon as usize))?;
    let same = head.simd_eq(u8x16::new(spelling.text)).to_bitmask();
    (spelling.byte_mask & !same == 0).then_some(spelling)
}

#[inline(always)]
const fn slot_index(second: u8, length: usize) -> usize {
    (second as usize + length * STRIDE) % SLOTS
}

#[expect(clippy::indexing_slicing, reason = "runs at compile time")]
const fn build_table() -> [Spelling; SLOTS] {
    let mut table = [Spelling {
        text: [0; 16],
        byte_mask: u32::MAX,
        length: 0,
        name: HeaderName::Other,
    }; SLOTS];
    let mut number = 0;
    while number < NAMES.len() {
        let text = NAMES[number].0.as_bytes();
        let name = NAMES[number].1;
        let spelling = &mut table[slot_index(text[1], text.len())];
        assert!(
            spelling.length == 0,
            "two names have one place: choose another stride"
        );
        spelling
            .text
            .split_at_mut(text.len())
            .0
            .copy_from_slice(text);
        spelling.text[text.len()] = b':';
        spelling.length = text.len() as u16 + 1;
        spelling.byte_mask = (1 << spelling.length) - 1;
        spelling.name = name;
        number += 1;
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequent_names_are_read_like_all_others() {
        let read =
            |line: &[u8]| read(line).map(|spelling| (spelling.name, usize::from(spelling.length)));
        for (text, _) in NAMES {
            let line = format!("{text}: v:w             ").into_bytes();
            assert_eq!(
                read(&line),
                Some((HeaderName::read(text.as_bytes()), text.len() + 1)),
                "{text}"
            );
            for index in 0..=text.len() {
                let mut other = line.clone();
                other[index] ^= 0x20;
                assert_eq!(read(&other), None, "{text}, byte {index}");
            }
        }
        assert_eq!(read(&[0; 16]), None);
    }
}
