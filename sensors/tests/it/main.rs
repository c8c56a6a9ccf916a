//! Tests of the engine's public interface with generated traffic, captures and hostile messages.
//!
//! Captures that cannot be published are read from the folder in `PALISADE_CAPTURES`, by default
//! `../shared/captures` next to the workspace. If the folder is missing, the tests that need it say
//! so. `corpus/` is always there.

#[cfg(test)]
mod acceptance;
#[cfg(test)]
mod captures;
#[cfg(test)]
mod catalogue;
#[cfg(test)]
mod connections;
#[cfg(test)]
mod corpora;
#[cfg(test)]
mod corpus;
#[cfg(test)]
mod evasion;
#[cfg(test)]
mod generator;
#[cfg(test)]
mod innocents;
#[cfg(test)]
mod long_messages;
#[cfg(test)]
mod pipe;
#[cfg(test)]
mod playback;
#[cfg(test)]
mod rules;
#[cfg(test)]
mod situations;
#[cfg(test)]
mod systems;
mod torture;
#[cfg(test)]
mod truth;
#[cfg(test)]
mod wire;
