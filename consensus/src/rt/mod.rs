//! The threads and sockets around the core.
//!
//! ```text
//!   host process: driver thread                  writer thread              tokio
//!   ───────────────────────────                  ─────────────              ─────
//!   inbox ─> Core ─> Persist ────── submit ────> batch, fsync
//!     ^       │                                   1. persisted = n
//!     │       └── Send ─────────────┐             2. send `then` ─────────> Transport ─> peers
//!     ├──────────── wake ───────────┼──────────── 3. wake                      │
//!     └─────────────────────────────┼──────────────────────────────────────────┘
//!                                   └────────────────────────────────────────> Transport
//! ```
//!
//! In each iteration, the driver takes the inputs from the inbox. *Then* it reads
//! [`writer::Writer::persisted`]. If that has increased, it passes
//! [`Input::Persisted`](crate::core::Input::Persisted) to the core before the other inputs. In this
//! order, the core never sees a response to a message before the write that released the message.

#![expect(
    clippy::disallowed_methods,
    reason = "the shell of consensus: it owns the writer's thread, the sockets and their timers"
)]

pub mod bulk;
mod frame;
pub mod join;
mod message;
pub mod pairing;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
pub mod tls;
pub mod transport;
pub mod writer;

mod proto {
    //! Generated from `proto/peer.proto`.
    #![expect(
        unreachable_pub,
        unused_parens,
        mismatched_lifetime_syntaxes,
        renamed_and_removed_lints,
        clippy::allow_attributes,
        clippy::panic,
        clippy::unwrap_used,
        reason = "the generator's style"
    )]
    include!(concat!(env!("OUT_DIR"), "/mod.rs"));
}

/// Formats an error and all its causes as one line.
fn format_error_chain(error: &(dyn std::error::Error + 'static)) -> String {
    let sources = std::iter::successors(Some(error), |error| error.source());
    sources
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(": ")
}
