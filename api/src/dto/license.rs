//! The cluster's licence.

use api_types::cluster::{License, Licensing};
use log_format::time::Timestamp;
use projections::cluster::HostState;
use projections::common::fingerprint;
use projections::model::ReadModels;

use super::block::actor_name;
use super::shown;

pub(crate) fn licensing(views: &ReadModels, now: Timestamp) -> Licensing {
    // As in the leader's rules, a clock that was set back is ignored.
    let now = now.max(views.last_accepted_at());
    let hosts = views
        .hosts
        .rows()
        .filter(|row| row.state != HostState::Removed)
        .count();
    Licensing {
        license: views
            .license
            .current()
            .map(|license| license_response(license, now)),
        hosts,
    }
}

fn license_response(license: &projections::cluster::License, now: Timestamp) -> License {
    let projections::cluster::License {
        terms,
        applied_at,
        by,
    } = license;
    License {
        key: terms.key.clone(),
        customer: terms.customer.clone(),
        authority: fingerprint(&terms.authority),
        host_limit: terms.host_limit,
        state: license.state(now).name().into(),
        issued_at: terms.issued_at.into(),
        expires_at: terms.expires_at.into(),
        grace_until: license.grace_until().into(),
        applied_at: (*applied_at).into(),
        by: actor_name(by),
    }
}

/// The names of the hosts that are reachable.
pub(crate) fn active_host_names(views: &ReadModels) -> Vec<String> {
    let active = views
        .hosts
        .rows()
        .filter(|row| row.state == HostState::Active);
    active.map(|row| shown(&row.name)).collect()
}
