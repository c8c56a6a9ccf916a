//! What all subjects use: refusals and their texts, wording, addresses, times, limits, hashes and
//! containers. Nothing here has state of its own in the log, or depends on a subject.

mod address;
mod alert_kinds;
mod calendar;
mod countries;
mod digest;
mod display;
mod erasure;
mod license_refused;
mod limits;
mod moment;
mod network_list;
mod ranked;
mod refusal_text;
mod refused;
mod rejection;
mod search;
pub mod spans;
pub mod times;
pub mod url;
mod values;
pub mod wording;

pub use address::{NeverBlocked, canonical, canonical_network};
pub(crate) use address::{format_network, special_meaning, special_meaning_within};
pub use alert_kinds::{AlertKind, count_fitting_in_event};
pub(crate) use alert_kinds::{FRAUD_ALERT_DURATION, SELF_TEST_REMEDY};
pub use calendar::{Calendar, Day};
pub(crate) use countries::country_name;
pub use countries::{invalid_country_message, parse_country};
pub(crate) use digest::{Canonical, CanonicalHasher, hash_of_encoding};
pub use display::{actor_name, escape_for_display};
pub use erasure::{Erasure, Forgotten};
pub(crate) use license_refused::{BEGIN, END};
pub use license_refused::{LicenseRefused, fingerprint};
pub use limits::{
    MAX_API_TOKENS, MAX_FEED_NAME, MAX_FEEDS, SHORTEST_V4_PREFIX, SHORTEST_V6_PREFIX,
    shortest_prefix_if_too_wide,
};
pub use moment::moment;
pub(crate) use network_list::{Listed, NetworkList};
pub(crate) use ranked::Ranked;
pub use refusal_text::RefusalText;
pub use refused::{Refused, Unprobed, quoted};
pub use rejection::{Refusal, Rejection};
pub(crate) use search::is_printable;
pub use search::{Found, Page, TextFilter};
pub(crate) use values::{check_email, check_name, check_text, is_visible_line};
pub use values::{normalise_email, normalise_name, short_name, to_nfc, unicode_forms};
pub(crate) use wording::{
    actor_phrase, actor_sentence, capitalize, counted, quoted_name, quoted_text,
};
