//! The standing of sources at telephone systems.

use projections::decide::{Endpoints, PairStanding, StandingRemoval};
use projections::read::StandingRow;
use serde::Serialize;

use super::block::actor_name;
use super::endpoint::Named;

/// A source's standing at one system, or the removal of its standing at all of them.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Standing {
    source: String,
    /// `None` for a removal.
    system: Option<String>,
    system_name: Option<String>,
    customer: Option<String>,
    accounts: u8,
    shared_port: Option<u16>,
    trunk: bool,
    partner: bool,
    removed_by: Option<String>,
    why: String,
    /// The last report, or the removal.
    since: String,
    until: String,
}

impl Standing {
    pub(crate) fn new(row: &StandingRow<'_>, endpoints: &Endpoints) -> Self {
        let common = Self { source: row.source().to_string(), why: row.why(), ..Self::default() };
        match row {
            StandingRow::Pair(pair) => {
                let PairStanding { system, accounts, shared_port, is_trunk, is_partner, seen_at, .. } = *pair;
                let Named { name, customer } = Named::new(endpoints.of(system));
                Self {
                    system: Some(system.to_string()),
                    system_name: name,
                    customer,
                    accounts,
                    shared_port,
                    trunk: is_trunk,
                    partner: is_partner,
                    since: seen_at.to_string(),
                    until: pair.until().to_string(),
                    ..common
                }
            }
            StandingRow::Removal(StandingRemoval { source: _, at, until, by }) => Self {
                removed_by: Some(actor_name(by)),
                since: at.to_string(),
                until: until.to_string(),
                ..common
            },
        }
    }
}
