//! The log of Palisade: identifiers, times, events and their envelope, the write-ahead log that
//! holds them on disk, and the sealed chapters that keep them. `FORMAT.md` has every byte.
//!
//! A *chapter* is a compressed stretch of the committed log, and its *seal* has the hashes that
//! chain it to the one before. A *saved state* is the result of applying all events up to a
//! chapter's end. The *spool* queues a host's observations until a leader accepts them.
//!
//! The crate deliberately knows nothing of async, JSON, clocks or its callers, and reaches files
//! only through the `disk::Disk` trait. Entry types: [`event::Event`] and [`envelope::Envelope`];
//! on disk, the write-ahead log and [`chapter`].
//!
//! Invariants: bytes once written decode for ever (`golden/`); a decoder allocates no more than its
//! limit; recovery never accepts a damaged batch, and never loses an acknowledged one.

mod bytes;
pub mod chapter;
pub mod codec;
pub mod disk;
pub mod entry;
pub mod envelope;
pub mod event;
pub mod history;
pub mod ids;
pub mod merkle;
pub mod outcomes;
#[cfg(bug)]
pub mod planted;
pub mod readers;
pub mod recover;
pub mod render;
pub mod repair;
pub mod reserve;
pub mod seal;
pub mod spool;
pub mod state;
pub mod time;
mod upcast;
pub mod verify;
pub mod wal;
