//! Reads SIP messages (RFC 3261) for a sensor. Works on slices of one datagram.
//!
//! The crate knows the dozen headers that detection needs. It never panics, never allocates while
//! reading, and reads each byte a bounded number of times. It accepts what user agents really send:
//! compact names, folded lines, odd case, blanks before the colon, bare line feeds, several
//! User-Agent headers.
//!
//! Entry point: [`parse`]. An unreadable message is a [`ParseError`] with its offset. Lesser faults
//! are kept with the message as a [`Defect`]. [`builder`], [`digest`] and [`hostile`] write
//! messages for traffic generators, benchmarks and tests.
//!
//! Tests: beside each module; hostile and random input in `tests/`.

#![forbid(unsafe_code)]

mod address;
mod auth;
pub mod builder;
mod defect;
pub mod digest;
mod few;
mod header;
pub mod hostile;
mod message;
mod scan;
mod shape;
mod spelling;
mod start_line;
mod via;

pub use address::{NameAddr, Uri};
pub use auth::{Challenge, Credentials, unescaped};
pub use defect::{Defect, Defects, ErrorKind, ParseError};
pub use few::HeaderValues;
pub use header::{Header, HeaderName, Headers};
pub use message::{CSeq, MAX_SCANNED, Message, parse};
pub use shape::{Shape, shape};
pub use start_line::StartLine;
pub use via::{Branch, Via};
