//! Tests of the engine's public interface with generated traffic, captures and hostile messages.
//!
//! Captures that cannot be published are read from the folder in `PALISADE_CAPTURES`. Without that
//! variable, the tests that need them are not run. `corpus/` is always there.

#[cfg(test)]
mod acceptance;
#[cfg(test)]
mod budgets;
#[cfg(test)]
mod captures;
#[cfg(test)]
mod catalogue;
#[cfg(test)]
mod connections;
#[cfg(test)]
#[cfg(test)]
mod corpus;
#[cfg(test)]
mod coverage;
#[cfg(test)]
mod crowds;
#[cfg(test)]
mod effects;
#[cfg(test)]
mod evasion;
#[cfg(test)]
mod forgeries;
#[cfg(test)]
mod generator;
#[cfg(test)]
mod guest_reports;
#[cfg(test)]
mod innocents;
#[cfg(test)]
mod long_messages;
#[path = "../../../tests/not_run.rs"]
mod not_run;
#[cfg(test)]
mod offices;
mod pipe;
#[cfg(test)]
mod pjsip;
#[cfg(test)]
mod playback;
#[cfg(test)]
mod rate_limits;
#[cfg(test)]
mod rules;
#[cfg(test)]
mod servers;
#[cfg(test)]
mod service;
#[cfg(test)]
mod situations;
#[cfg(test)]
mod systems;
mod torture;
#[cfg(test)]
mod truth;
#[cfg(test)]
mod wire;
