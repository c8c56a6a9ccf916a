//! The protection of telephone systems: attacks, blocks, the denylist and the allowlist.
//!
//! [`Protection`] is what the rules read, and [`precedence`] decides which of several rules about
//! an address applies. [`firewall`] and [`inbound`] are the wanted state of the kernel. `attacks`
//! and `views` answer queries. Unproven evidence never leads to a permanent block.
//!
//! A *dynamic* block follows from an attack, and a *firm* block is any that is not soft. A *denial*
//! and an *allowance* are entries of the denylist and the allowlist. A *spared* phone is one that a
//! block of its address lets through. An *endpoint* is a telephone system with a name.
//!
//! The states of an address:
//!
//! ```text
//!                 unproven attack                 proven attack
//!        ┌──────┐ ──────────────> ┌────────────┐ ─────────────> ┌─────────┐
//!   ┌──> │ free │                 │ soft-block │                │  block  │
//!   │    └──────┘ ──────────────────────────────────────────────> └─────────┘
//!   │      ^  │            proven attack, manual                  │   │ ^
//!   │      │  │                                                   │   │ │ expired, then a proven attack:
//!   │      └──┼───────── expired, manual release ─────────────────┘   │ │ the next, longer step
//!   │         │                                                       v │
//!   │         │ manual                        ┌────────┐ <─── threshold passed within 30 days
//!   │         └─────────────────────────────> │ denied │
//!   └────────── manual release ─────────── └────────┘
//! ```
//!
//! Two rules come before all of these: an administrator's allowance, and addresses that are never
//! blocked, such as those of the cluster's hosts. Attacks from such an address are only recorded.
//! Rules do not end each other: a block stays behind a denial or an allowance, and applies again
//! when that is removed or ends.

pub(crate) mod addresses;
pub(crate) mod alerts;
pub(crate) mod attacks;
mod auth_failures;
pub(crate) mod block_table;
mod command;
pub mod customers;
pub(crate) mod denylist;
mod escalation;
mod expiring_map;
pub mod firewall;
pub mod inbound;
pub mod incidents;
pub(crate) mod known_sources;
pub(crate) mod lists;
mod owners;
mod pairs;
pub mod precedence;
pub(crate) mod release;
mod samples;
pub(crate) mod sealed_urls;
mod seen;
mod state;
mod unblocks;
pub(crate) mod views;

pub(crate) use addresses::Addresses;
pub use addresses::{HISTORY, MAX_ALLOWED, MAX_DENIED, MAX_HISTORIES};
pub use alerts::is_fraud_source;
pub(crate) use alerts::{FraudFacts, fraud_origin_text};
pub use attacks::aside::{Part, PartName};
pub use attacks::filter::{AttackFilter, FilterError, KnownNames, MAX_TERMS};
pub use attacks::query::{AttackOrder, Bucket, Dimension, GroupValue, MAX_BUCKETS};
pub use attacks::sources::SourceRow;
pub use attacks::{ATTACKS_KEPT_FOR, AttackLog, AttackRow, MAX_ATTACKS};
pub(crate) use auth_failures::AuthFailures;
pub use auth_failures::{AUTH_FAILURE_WINDOW, MAX_FAILING_SOURCES};
pub use block_table::{BlockedPorts, LiveBlock};
pub use command::{BlockItem, Expiry, ListItem, MAX_BATCH, MAX_LISTED, MAX_UNBLOCKED, block_id};
pub(crate) use customers::rules::ListRules;
pub use customers::view::{Cause, CustomerBlock, CustomerView, Outcome, Ruling};
pub use denylist::MAX_RELEASES;
pub use escalation::{JITTER_PERMILLE, MAX_EXTENSION, PORT_BLOCK_SECONDS, SOFT_BLOCK_SECONDS};
pub use known_sources::{
    KnownSourceRemoval, KnownSourceState, KnownSources, MAX_KNOWN_SOURCE_PAIRS,
    MAX_KNOWN_SOURCE_REMOVALS, MAX_PARTNERS, MAX_SPARED, PARTNER_LASTS, REMOVAL_LASTS,
};
pub use owners::{Owners, Systems};
pub use pairs::{Closed, Pair};
pub(crate) use samples::{ATTACKER, VICTIM, attack_from, fraud};
pub use sealed_urls::{first_unsealed_url, keys_of_urls};
pub use state::Protection;
pub(crate) use unblocks::end_with_blocks;
pub use views::attack_context::AttackContext;
pub use views::denylist::{
    AllowedRow, AttackReason, DenylistCounts, DenylistQuery, DenylistRow, DenylistSort,
    DenylistView, Reason, SortOrder,
};
pub use views::endpoints::{EndpointQuery, EndpointSort, find_endpoints, sum_by_customer};
pub use views::explain::{Explanation, LocalFacts, MAX_SHOWN, PanicOpened};
pub use views::history::{AttackHistory, MAX_ATTACK_COUNTS};
pub use views::known_sources::{KnownSourceKind, KnownSourceQuery, KnownSourceRow};
pub use views::lists::{Extent, ListQuery, ListRow, ListSort, ListSource, Shadow};
pub use views::notes::{MAX_NOTES, NoteLog, NoteRow};
pub use views::order::BlockKey;
pub use views::search::{BlockSearch, Hits, ListSearch, page_of};
pub(crate) use views::sentence::{
    describe_attack, note_in_parentheses, times_phrase, why_guessing_is_not_blocked,
};
pub use views::settings::{LastChange, SettingsView};
pub use views::stale_devices::StaleDevice;
pub use views::state::ProtectionViews;
pub use views::summary::{KindCount, MAX_LATEST_BLOCKS, RECENT_MINUTES, Summary, SummaryView};
pub use views::user_agent::attacker_user_agent;
