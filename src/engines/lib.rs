//! The engine service: the only part of Palisade that needs root. It takes the typed orders of
//! [`projections::plan::orders`] over a local socket, and drives engines and stores.

#![expect(clippy::disallowed_methods, reason = "this is a shell: it starts programs and uses files")]

mod client;
pub mod stores;
pub mod streams;
mod wire;

pub use client::Client;
