//! Exports events with the seals that prove them. To verify an export, an auditor needs only the
//! file and the hash of one seal from elsewhere: another host, an old export, a printed page.
//!
//! The file has one JSON object per line: first the range; then for each chapter its seal, its
//! events (or that they are erased) if it is in the range, and the signatures of the seal; last the
//! totals. [`verify`] trusts none of it: it computes the hash tree of each chapter, the chain of
//! seals and the readable columns again.
//!
//! | format | written by | has |
//! |---|---|---|
//! | 1 | [`export`] | the sealed events of one class |
//! | 2 | [`export_with_proof`] | the classes audit and control, each entry's record, the unsealed end, and the host's signature of the file |

mod entries;
mod export;
mod line;
mod stored;
mod summary;
#[cfg(test)]
mod tests;
mod verify;

pub use self::export::{Exported, export, export_with_proof};
pub use self::line::ExportOptions;
pub use self::stored::{Bookmark, StoredLog};
pub use self::summary::LogSummary;
pub use self::verify::{AuditError, Recent, Signer, Verified, verify};
