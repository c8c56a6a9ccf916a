//! Feeds: read from any format, stored in one form, and combined.
//!
//! ```text
//! download ──read──> FeedEntries ──write──> shared file
//! shared files ──read──> FeedEntries ──union, quorum──> Dropped ──> kernel
//! ```
//!
//! Feeds alone do not decide about an address: allowances and all rules of this cluster come first
//! (`protection::precedence`).

pub mod fuzzing;
mod named;
pub mod provider;
mod union;

pub use named::{
    FeedEntries, FeedFileError, MAX_ADDRESSES, MAX_NETWORKS, Pages, Read, SHORTEST_V4, SHORTEST_V6,
    read,
};
pub use union::{Dropped, Span, union};
