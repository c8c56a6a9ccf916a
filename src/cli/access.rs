//! The commands for users, roles and API tokens.

pub mod explain;
pub mod role;
pub mod token;
pub mod user;
