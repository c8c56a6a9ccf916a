//! A chapter's seal: hashes and counts of its contents, chained to the previous seal. It covers the
//! uncompressed contents, so it is the same on every host.

use std::fmt;

use crate::bytes::Fields;
use crate::entry::{ConfState, LogPosition};
use crate::ids::{ChapterNumber, ClusterId, LogIndex, Term};
use crate::merkle::Hash;
use crate::time::Timestamp;
use sha2::{Digest, Sha256};

/// Version of the layout of seals and of the files of a chapter.
pub const FORMAT: u16 = 1;
/// Bytes of the largest seal.
pub const MAX_SEAL: usize = FIXED_BYTES + 4 + 8 * ConfState::MAX_MEMBERS;
const MAGIC: [u8; 8] = *b"ELOGSEAL";
/// Bytes of a seal without its members.
const FIXED_BYTES: usize = 346;

/// Summary of one of the chapter's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PartSummary {
    /// Bytes before compression.
    pub raw: u64,
    /// The number of leaves in the file's Merkle tree: entries, or events of the class.
    pub leaves: u64,
    /// The root of the file's Merkle tree.
    pub root: Hash,
}

/// A chapter's seal.
#[derive(Clone, PartialEq, Eq)]
pub struct Seal {
    pub cluster: ClusterId,
    pub chapter: ChapterNumber,
    /// The chapter's first entry.
    pub first: LogPosition,
    /// The chapter's last entry.
    pub last: LogPosition,
    /// When the chapter's first command was accepted; zero if it has no command.
    pub first_accepted: Timestamp,
    /// When the chapter's last command was accepted; zero if it has no command.
    pub last_accepted: Timestamp,
    /// The summaries of the entries without payloads, then of the classes audit, control and
    /// attack.
    pub parts: [PartSummary; 4],
    /// The hash of the previous seal; zeros before the first.
    pub previous: Hash,
    /// The members once the chapter's last entry is applied.
    pub members: ConfState,
}

/// Bytes that are not a seal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// The bytes are damaged, or are something else.
    #[error("is not a seal, or is damaged: {0}")]
    Damaged(&'static str),
    /// A newer version wrote the seal.
    #[error("has format {0}; a newer version of palisade wrote it")]
    Format(u16),
}

impl Seal {
    /// The hash that covers this chapter and all chapters before it.
    pub fn hash(&self) -> Hash {
        Sha256::digest(self.hashed_bytes()).into()
    }

    /// Whether this chapter continues `previous`, which is `None` for the first chapter. It may
    /// belong to another cluster that was forced to continue from there; only the log can prove
    /// that ([`crate::verify`]).
    pub fn follows(&self, previous: Option<&Self>) -> bool {
        let (chapter, last, hash) = previous
            .map_or((0, LogIndex::default(), Hash::default()), |previous| {
                (previous.chapter.get(), previous.last.index, previous.hash())
            });
        self.chapter.get() == chapter.saturating_add(1)
            && self.first.index == last.next()
            && self.previous == hash
    }

    /// Encodes the seal. The bytes are the same on every host.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = self.hashed_bytes();
        bytes.extend(self.hash());
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        bytes
    }

    fn hashed_bytes(&self) -> Vec<u8> {
        let mut members = Vec::new();
        self.members.append_to(&mut members);
        let length_bytes = |length_bytes: usize| {
            u16::try_from(length_bytes)
                .unwrap_or(u16::MAX)
                .to_le_bytes()
        };
        let mut bytes = Vec::with_capacity(FIXED_BYTES + members.len());
        bytes.extend(MAGIC);
        bytes.extend(FORMAT.to_le_bytes());
        bytes.extend(length_bytes(FIXED_BYTES + members.len()));
        bytes.extend(self.cluster.get());
        bytes.extend(self.chapter.get().to_le_bytes());
        for position in [self.first, self.last] {
            bytes.extend(position.index.get().to_le_bytes());
            bytes.extend(position.term.get().to_le_bytes());
        }
        for time in [self.first_accepted, self.last_accepted] {
            bytes.extend(time.nanos().to_le_bytes());
        }
        for part in self.parts {
            bytes.extend(part.raw.to_le_bytes());
            bytes.extend(part.leaves.to_le_bytes());
            bytes.extend(part.root);
        }
        bytes.extend(self.previous);
        bytes.extend(length_bytes(members.len()));
        bytes.extend(members);
        bytes
    }

    /// Reads a seal, which must fill the slice.
    pub fn decode(bytes: &[u8]) -> Result<Self, SealError> {
        let damaged = SealError::Damaged;
        let (body, checksum) = bytes
            .split_last_chunk::<4>()
            .ok_or(damaged("it is too short"))?;
        if u32::from_le_bytes(*checksum) != crc32c::crc32c(body) {
            return Err(damaged("its checksum is wrong"));
        }
        let (hashed, hash) = body
            .split_last_chunk::<32>()
            .ok_or(damaged("it is too short"))?;
        let mut fields = Fields::new(hashed);
        if fields.array() != Some(MAGIC) {
            return Err(damaged("it does not begin as one"));
        }
        match fields.u16() {
            Some(FORMAT) => {}
            Some(format) => return Err(SealError::Format(format)),
            None => return Err(damaged("it is too short")),
        }
        let length = fields.u16().map(usize::from);
        let seal = Self::read_fields(&mut fields).ok_or(damaged("its fields make no sense"))?;
        if length != Some(bytes.len()) || seal.hash() != *hash {
            return Err(damaged("its hash or its length is wrong"));
        }
        Ok(seal)
    }

    fn read_fields(fields: &mut Fields<'_>) -> Option<Self> {
        let cluster = ClusterId::new(fields.array()?);
        let chapter = ChapterNumber::new(fields.u64()?);
        let mut position = || {
            Some(LogPosition {
                index: LogIndex::new(fields.u64()?),
                term: Term::new(fields.u64()?),
            })
        };
        let first = position()?;
        let last = position()?;
        let first_accepted = Timestamp::from_nanos(fields.u64()?);
        let last_accepted = Timestamp::from_nanos(fields.u64()?);
        let mut parts = [PartSummary::default(); 4];
        for part in &mut parts {
            *part = PartSummary {
                raw: fields.u64()?,
                leaves: fields.u64()?,
                root: fields.array()?,
            };
        }
        let previous = fields.array()?;
        let members = usize::from(fields.u16()?);
        let members = ConfState::read(fields.slice(members)?)?;
        (fields.remaining() == 0).then_some(Self {
            cluster,
            chapter,
            first,
            last,
            first_accepted,
            last_accepted,
            parts,
            previous,
            members,
        })
    }
}

impl fmt::Debug for Seal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Seal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            chapter,
            first,
            last,
            ..
        } = self;
        let hash = self.hash();
        write!(
            f,
            "chapter {chapter} ({} to {}) sealed as {}",
            first.index,
            last.index,
            hex(&hash)
        )
    }
}

/// Lower-case hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::HostId;

    fn seal() -> Seal {
        let position = |index| LogPosition {
            index: LogIndex::new(index),
            term: Term::new(2),
        };
        Seal {
            cluster: ClusterId::new([7; 16]),
            chapter: ChapterNumber::new(1),
            first: position(1),
            last: position(9),
            first_accepted: Timestamp::from_nanos(5),
            last_accepted: Timestamp::from_nanos(6),
            parts: [PartSummary {
                raw: 3,
                leaves: 2,
                root: [9; 32],
            }; 4],
            previous: Hash::default(),
            members: ConfState::new([1, 2, 3].map(HostId::new), []),
        }
    }

    #[test]
    fn a_seal_survives_its_bytes_and_no_changed_byte_is_taken_for_one() {
        let seal = seal();
        let bytes = seal.encode();
        assert_eq!(Seal::decode(&bytes), Ok(seal));
        assert_eq!(bytes.len(), FIXED_BYTES + 4 + 24);
        assert_eq!(&bytes[308..310], 28_u16.to_le_bytes());
        for at in 0..bytes.len() {
            let mut bad = bytes.clone();
            bad[at] ^= 0x10;
            assert!(Seal::decode(&bad).is_err(), "byte {at}");
            assert!(Seal::decode(&bytes[..at]).is_err(), "cut at {at}");
        }
    }

    #[test]
    fn a_chain_breaks_where_a_seal_is_another() {
        let one = seal();
        let mut two = Seal {
            chapter: ChapterNumber::new(2),
            previous: one.hash(),
            ..seal()
        };
        two.first.index = LogIndex::new(10);
        assert!(one.follows(None) && two.follows(Some(&one)) && !two.follows(None));
        let other = Seal {
            last_accepted: Timestamp::from_nanos(7),
            ..seal()
        };
        assert!(!two.follows(Some(&other)));
    }
}
