//! Rules and state of the cluster itself: its hosts, how they join, its certificate authorities
//! (CAs), its licence, its settings, and the log's chapters and time. [`HostsView`],
//! [`cluster_view`] and [`host_status`] describe the hosts for queries.
//!
//! A *chapter* is a run of log entries. The leader *cuts* it and then *seals* it with a hash that
//! depends on the previous seal, and each host *witnesses* the seal by signing it. Host ids are
//! never reused.

pub(crate) mod authorities;
pub mod chapters;
pub mod cluster_view;
mod host_list;
pub mod host_status;
pub(crate) mod hosts;
pub(crate) mod join_tokens;
mod license;
pub mod license_file;
mod license_text;
mod log_time;
mod presets;
pub(crate) mod settings;
mod states;

pub(crate) use authorities::Authorities;
pub use authorities::{Authority, MAX_AUTHORITIES, MAX_AUTHORITIES_EVER, MAX_CERTIFICATE_BYTES};
pub use host_list::{HostRow, HostsView, MAX_TESTED_SYSTEMS, SystemTest};
pub(crate) use hosts::{EventContext, Host, Hosts, require_own_report};
pub use hosts::{Exclusion, HostState, MAX_ADDRESSES_OF_HOST, MAX_HOSTS, MAX_MEMBERS, Member};
pub use join_tokens::{
    JoinToken, JoinTokenState, JoinTokens, MAX_JOIN_TOKEN_SECONDS, MAX_JOIN_TOKENS,
};
pub use license::{License, LicenseState, Licensing};
pub(crate) use license_text::describe;
pub(crate) use log_time::LogTime;
pub use log_time::{CLOCK_TOLERANCE, Times};
pub use presets::Preset;
pub use settings::{
    GEO_TRIAL, GeoTrial, MAX_BAD_REGISTRATIONS, MAX_BLOCK_SECONDS, MAX_BLOCK_STEPS,
    MAX_BLOCK_THRESHOLD, MAX_COUNTRIES, MAX_PORT_RANGES, MAX_USER_AGENTS, MIN_BLOCK_SECONDS,
    NO_TRIAL_NEEDED, Settings,
};
pub(crate) use settings::{check_range, unfit_mode_error};
pub use states::States;
