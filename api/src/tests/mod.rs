//! The API over real connections: real read models, real decisions, real TCP through the accept
//! loop.

mod access;
mod alerts;
mod api_tokens;
mod audit;
mod blocks;
mod compute;
mod contract;
mod endpoints;
mod explain;
mod failover;
mod feeds;
mod figures;
mod files;
mod geo;
mod guests;
mod host;
mod hostile;
mod import;
mod incidents;
mod license;
mod lists;
mod live;
mod log;
mod mail;
mod matrix;
mod membership;
mod metrics;
mod partners;
mod past;
mod people;
mod preview;
mod projections;
mod rations;
mod reads;
mod reference;
mod selftest;
mod setup;
mod sign_in;
mod tasks;
mod users;
mod visibility;
mod world;
mod writes;

pub(crate) use world::random;
