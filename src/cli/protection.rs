//! The commands for attacks, blocks, lists, feeds and the settings of the protection.

pub mod address;
pub mod attacks;
mod endpoints;
pub mod feeds;
pub mod geo;
pub mod lists;
pub mod partners;
pub mod selftest;
pub mod settings;
pub mod top;
