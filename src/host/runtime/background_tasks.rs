//! A host's background tasks. Each file has one, which runs when the log changes or a timer
//! expires. They are not the users' tasks, such as a move.

pub(crate) mod addresses;
pub(crate) mod alerts;
pub(crate) mod country_blocks;
pub(crate) mod earlier_choices;
pub(crate) mod feed_downloads;
pub(crate) mod feeds;
pub(crate) mod geoip;
pub(crate) mod host_status;
pub(crate) mod log_maintenance;
pub(crate) mod members;
pub(crate) mod sensor_policy;
pub(crate) mod sign_ins;
pub(crate) mod support;
pub(crate) mod syslog;
pub(crate) mod time_zone;
pub(crate) mod url_sealing;
pub(crate) mod versions;
