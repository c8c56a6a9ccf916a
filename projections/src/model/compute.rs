//! The aggregate of the subjects about servers: from `inventory` up to `tasks`, each of which uses
//! only those before it. See docs/internals/tasks.md.
//!
//! [`Compute`] holds the state of all of them. `dispatch` hands each command to the rules of its
//! subject, which turn it into events or a refusal. `fold` hands each event to its subject, and
//! nothing else changes the state.

pub(super) mod command;
mod customer_commands;
pub(super) mod dispatch;
mod flat_form;
mod fold;
pub(super) mod state;
