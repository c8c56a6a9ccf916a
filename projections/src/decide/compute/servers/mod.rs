//! Servers, and what they are made of: images, pools and the capacity of hosts.
//!
//! The rules here create, change and delete servers, and choose their hosts. A deleted server is
//! *kept* for some days, in which it can be undeleted, and is then *purged*. A *shared* pool lies
//! in Ceph and holds one image for each server, which any host of that pool can attach.

mod capacity;
pub(super) mod certificates;
pub(super) mod deletion;
pub(super) mod dialling;
pub(super) mod guests;
mod images;
pub(super) mod lifecycle;
pub(super) mod options;
mod orphans;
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
