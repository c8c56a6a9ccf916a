//! Virtual servers, and what they are made of: images, pools and the room on hosts.

mod capacity;
pub(super) mod certificates;
pub(super) mod deletion;
pub(super) mod dialling;
pub(super) mod guests;
mod orphans;
mod images;
pub(super) mod lifecycle;
pub(super) mod options;
pub(super) mod outages;
mod phones_back;
pub(super) mod placement;
mod pools;
mod ports;
pub(super) mod reachability;
pub(super) mod service;
pub(super) mod shared;
pub(super) mod spread;
pub(super) mod test_calls;
pub(super) mod toll_fraud;
pub(super) mod trunks;
