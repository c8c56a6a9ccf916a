//! The traffic of the demo: a registrar, phones, attackers, and the namespaces in which they meet.
//! The engine service makes its [`test_call`] with the same parts.
//!
//! These are real programs over real sockets, small enough to read; the integration tests run the
//! same ones. They know nothing of Palisade's node, log or firewall: their effects must be seen on
//! the wire.
//!
//! Every program is a function with typed options that returns its statistics; each ends when its
//! [`stop::Stop`] says so. The parts that decide anything ([`registrar::core`], [`phones::Phone`],
//! [`attackers`]' message layouts, the analysis in [`probe`]) take time and randomness as
//! arguments; sockets and clocks stay in the loops around them.
//!
//! Invariants: nothing is sent anywhere but to the addresses in the options; every table, thread
//! count and packet count has a named bound. Tests: beside the code, and `tests/it/traffic.rs` over
//! real sockets and namespaces.

pub mod attackers;
mod clock;
pub mod namespaces;
pub mod phones;
pub mod prng;
pub mod probe;
pub mod registrar;
pub mod relay;
mod rtp;
mod sdp;
pub mod stop;
pub mod tap;
pub mod test_call;
mod wire;
