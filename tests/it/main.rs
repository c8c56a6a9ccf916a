//! All integration tests, in one binary.

mod attacks;
mod audit;
mod browser;
mod captures;
mod chaos;
mod chapters;
mod clocks;
mod cluster;
mod daily;
mod demo;
mod detection;
mod end_to_end;
mod feed_providers;
mod feeds;
#[path = "../files.rs"]
mod files;
mod firewall;
mod geo;
mod history;
mod hostnames;
mod kill;
mod latency;
mod license;
mod lists;
mod metrics;
#[path = "../not_run.rs"]
mod not_run;
mod openapi;
mod packages;
mod projections;
mod protection;
mod recover;
mod selftest;
mod servers;
mod shell;
mod support;
mod syscalls;
mod tools;
mod traffic;
mod update_of_packages;
mod upgrade;
mod webhook;
mod wire;
mod wire_cluster;
mod workers;
