//! Detects SIP attacks in captured packets.
//!
//! Entry point: [`Engine`]. It takes [`Frame`]s in the order of their capture and returns
//! [`Finding`]s. Frames come from [`LiveCapture`] or [`PcapFile`], the only parts of this crate
//! that do I/O. Everything else is pure: the time is that of the frame, and the secret of the
//! hashes is an argument.
//!
//! The crate does not know what follows from a finding, nor what other hosts see.
//!
//! Invariants: only the source address of the IP header is blamed, whatever the packet says. A
//! plain challenge is never a failed authentication. Evidence that could have been forged leads to
//! a soft block at most. Every table is bounded and evicts in constant time. No packet, however
//! malformed, stops the engine.
//!
//! Tests: beside the modules for rules and tables; `tests/` runs whole captures from `corpus/`.

mod capture;
mod countries;
pub mod customers;
mod detect;
pub mod dns;
mod duplicates;
mod engine;
mod fragments;
mod frame;
#[doc(hidden)]
pub mod fuzzing;
pub mod hep;
mod keyed;
mod observation;
mod packet;
mod paged;
mod pcap_file;
mod policy;
mod prefetch;
mod proof;
mod records;
mod servers;
pub mod service;
pub mod signalling;
mod statistics;
mod streams;
mod table;
pub mod tftp;
mod timeline;
mod tls;
mod transaction;
mod tunnel;
mod websocket;

pub use capture::{LiveCapture, OpenCapture, filter_expression, is_marked};
pub use countries::sample::database as sample_countries;
pub use countries::{Countries, CountriesError, MAX_COUNTRIES_BYTES, Networks, Unsuitable};
pub use detect::deltas::Rejection;
pub use duplicates::Duplicates;
pub use engine::Engine;
pub use engine::coverage::{Coverage, LocalNetworks};
pub use engine::effects::{BlockChange, Reach};
pub use frame::{Frame, LinkType};
pub use observation::{Finding, Note, Verdict};
pub use pcap_file::{PcapFile, ReadCapture};
pub use policy::{Limit, Limits, Mode, Modes, Policy, Rate, SystemRules};
pub use proof::FilterSize;
pub use servers::{ForwardedPorts, GuestNic, VirtualServer};
pub use statistics::Statistics;
pub use table::Fill;
