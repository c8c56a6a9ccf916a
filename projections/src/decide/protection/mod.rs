//! Rules and state of the protection: blocks, lists, feeds, and the settings that control them.
//!
//! `precedence` decides which of several rules about an address applies. Unproven evidence never
//! leads to a permanent block.
//!
//! A *dynamic* block follows from an attack, and a *firm* block is any that is not soft. A *denial*
//! and an *allowance* are entries of the denylist and the allowlist. A *spared* phone is one that a
//! block of its address lets through. An *endpoint* is a telephone system with a name.

pub(super) mod addresses;
pub(super) mod auth_failures;
pub(super) mod command;
pub(super) mod customer_rules;
pub(super) mod denylist;
pub(super) mod endpoints;
pub(super) mod escalation;
mod expiring_map;
pub(crate) mod feeds;
pub(super) mod known_sources;
pub(super) mod lists;
pub(super) mod owners;
pub(super) mod pairs;
pub mod precedence;
pub(super) mod presets;
pub(super) mod release;
pub(super) mod sealed_urls;
mod seen;
pub(crate) mod settings;
pub(super) mod state;
pub(super) mod unblocks;

// `decide` re-exports these for the rest of the crate and for other crates.
pub use self::addresses::{HISTORY, MAX_ALLOWED, MAX_DENIED, MAX_HISTORIES};
pub use self::auth_failures::{AUTH_FAILURE_WINDOW, MAX_FAILING_SOURCES};
pub use self::command::{
    BlockItem, Expiry, ListItem, MAX_BATCH, MAX_LISTED, MAX_UNBLOCKED, block_id,
};
pub use self::denylist::MAX_RELEASES;
pub use self::endpoints::{Endpoint, Endpoints, MAX_ENDPOINT_NAME, MAX_ENDPOINTS};
pub use self::escalation::{
    JITTER_PERMILLE, MAX_EXTENSION, PORT_BLOCK_SECONDS, SOFT_BLOCK_SECONDS,
};
pub use crate::limits::MAX_FEED_NAME;
pub use crate::limits::MAX_FEEDS;
pub use self::feeds::{Feed, FeedFile, Feeds, MAX_FEED_SECONDS, MIN_FEED_SECONDS, SITE_FEED_SCHEME, USUAL_FEED_SECONDS};
pub use self::known_sources::{
    KnownSourceRemoval, KnownSourceState, KnownSources, MAX_KNOWN_SOURCE_PAIRS,
    MAX_KNOWN_SOURCE_REMOVALS, MAX_PARTNERS, MAX_SPARED, PARTNER_LASTS, REMOVAL_LASTS,
};
pub use crate::limits::{SHORTEST_V4_PREFIX, SHORTEST_V6_PREFIX, shortest_prefix_if_too_wide};
pub use self::owners::{Owners, Systems};
pub use self::pairs::{Closed, Pair};
pub use self::precedence::Verdict;
pub use self::presets::Preset;
pub use self::sealed_urls::{first_unsealed_url, keys_of_urls};
pub use self::settings::{
    GEO_TRIAL, GeoTrial, MAX_BAD_REGISTRATIONS, MAX_BLOCK_SECONDS, MAX_BLOCK_STEPS,
    MAX_BLOCK_THRESHOLD, MAX_COUNTRIES, MAX_PORT_RANGES, MAX_USER_AGENTS, MIN_BLOCK_SECONDS,
    NO_TRIAL_NEEDED, Settings,
};
pub use self::state::Protection;
