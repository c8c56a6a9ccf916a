//! The known sources of telephone systems.

use api_types::protection::Standing;
use projections::inventory::Endpoints;
use projections::protection::{KnownSourceRemoval, KnownSourceRow, KnownSourceState};

use super::block::actor_name;
use super::endpoint::EndpointLabel;

pub(crate) fn known_sources(row: &KnownSourceRow<'_>, endpoints: &Endpoints) -> Standing {
    let common = Standing {
        source: row.source().to_string(),
        why: row.reason_text(),
        ..Standing::default()
    };
    match row {
        KnownSourceRow::Pair(pair) => {
            let KnownSourceState {
                system,
                accounts,
                shared_port,
                is_trunk,
                is_partner,
                seen_at,
                ..
            } = *pair;
            let EndpointLabel { name, customer } = EndpointLabel::new(endpoints.of(system));
            Standing {
                system: Some(system.to_string()),
                system_name: name,
                customer,
                accounts,
                shared_port,
                trunk: is_trunk,
                partner: is_partner,
                since: seen_at.into(),
                until: pair.until().into(),
                ..common
            }
        }
        KnownSourceRow::Removal(KnownSourceRemoval {
            source: _,
            at,
            until,
            by,
        }) => Standing {
            removed_by: Some(actor_name(by)),
            since: (*at).into(),
            until: (*until).into(),
            ..common
        },
    }
}
