//! Requests and answers about attacks, blocks, lists and their settings.

mod attack;
mod backtest;
mod block;
mod endpoint;
mod explanation;
mod feed;
mod geo;
mod import;
mod list;
mod selftest;
mod settings;
mod standing;

pub use attack::*;
pub use backtest::*;
pub use block::*;
pub use endpoint::*;
pub use explanation::*;
pub use feed::*;
pub use geo::*;
pub use import::*;
pub use list::*;
pub use selftest::*;
pub use settings::*;
pub use standing::*;

/// The pattern of a country code.
#[cfg(feature = "schemas")]
const COUNTRY: &str = "^[A-Z]{2}$";
/// The pattern of a block's id.
#[cfg(feature = "schemas")]
const BLOCK_ID: &str = "^[0-9a-f]{32}$";
/// The pattern of an event's position in the log.
#[cfg(feature = "schemas")]
const POSITION: &str = "^[0-9]+-[0-9]+$";
