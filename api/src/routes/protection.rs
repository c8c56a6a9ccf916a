//! Routes for attacks, blocks, lists, feeds and the firewall's settings.

mod attack_query;
pub(super) mod attacks;
pub(super) mod block_list;
pub(super) mod blocks;
pub(super) mod endpoints;
pub(super) mod explain;
pub(super) mod feeds;
pub(super) mod geo;
pub(super) mod import;
pub(super) mod lists;
mod lock_out;
mod lookup;
pub(super) mod partners;
pub(super) mod preview;
mod sealed_urls;
pub(super) mod selftest;
pub(super) mod settings;
pub(super) mod stats;
