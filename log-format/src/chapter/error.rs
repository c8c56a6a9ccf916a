//! Errors of chapters.

use thiserror::Error;

use super::split::SplitError;
use crate::disk::{DiskError, Operation};
use crate::ids::{ChapterNumber, LogIndex};

/// A chapter could not be written or read.
#[derive(Debug, Error)]
pub enum ChapterError {
    #[error("a chapter's files")]
    Disk(#[from] DiskError),
    /// A file is damaged and must be fetched from another host.
    #[error("{file} of chapter {chapter} is damaged: {what}")]
    Damaged {
        chapter: ChapterNumber,
        file: &'static str,
        /// How the damage was noticed.
        what: String,
    },
    /// A file is missing although it was not erased. A new host has yet to fetch it.
    #[error("{file} of chapter {chapter} is missing")]
    Missing {
        chapter: ChapterNumber,
        file: &'static str,
    },
    /// A newer version wrote the chapter.
    #[error(
        "{file} of chapter {chapter} has format {format}; a newer version of palisade wrote it"
    )]
    Newer {
        chapter: ChapterNumber,
        file: &'static str,
        format: u16,
    },
    /// A seal does not follow the one before it.
    #[error(
        "the seal of chapter {chapter} does not follow the one before it: one of them was replaced"
    )]
    Chain { chapter: ChapterNumber },
    /// The chapter on disk is not the one that the log names.
    #[error("chapter {chapter} here has other bounds, or another predecessor, than in the log")]
    Other { chapter: ChapterNumber },
    /// The entries passed in are not those of the plan.
    #[error("chapter {chapter} needs entry {expected} next")]
    Entries {
        chapter: ChapterNumber,
        /// The entry that was expected.
        expected: LogIndex,
    },
    /// The cluster's first members are unknown.
    #[error("the log's first file, which names the founders, is damaged: start again")]
    Founders,
    /// An entry could not be read.
    #[error("read entry {index} for a chapter")]
    Source {
        index: LogIndex,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// An entry cannot be split for a chapter.
    #[error("entry {index} cannot be kept in a chapter")]
    Split {
        index: LogIndex,
        #[source]
        source: SplitError,
    },
}

impl ChapterError {
    /// Converts a read error. An unreadable sector counts as damage: another host has the file, and
    /// a rewritten file lies on other sectors.
    pub(super) fn of_read(chapter: ChapterNumber, file: &'static str, error: DiskError) -> Self {
        if error.operation == Operation::Read {
            return Self::Damaged {
                chapter,
                file,
                what: format!("{error}: {}", error.source),
            };
        }
        Self::Disk(error)
    }

    /// Whether a file must be fetched from another host.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Damaged { .. } | Self::Missing { .. } | Self::Chain { .. } => true,
            Self::Disk(_)
            | Self::Newer { .. }
            | Self::Other { .. }
            | Self::Entries { .. }
            | Self::Founders
            | Self::Source { .. }
            | Self::Split { .. } => false,
        }
    }
}
