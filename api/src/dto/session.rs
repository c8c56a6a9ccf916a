//! Open sessions.

use api_types::access::OpenSession;
use api_types::cluster::HostName;
use log_format::event::SignedIn;
use log_format::ids::CredentialId;
use projections::cluster::HostsView;

use super::block::actor_name;
use super::shown;

pub(crate) fn open_session(
    sign_in: &SignedIn,
    callers_session: Option<CredentialId>,
    hosts: &HostsView,
) -> OpenSession {
    let SignedIn {
        session,
        host,
        address,
        at,
        by,
    } = sign_in;
    let name = hosts
        .get(*host)
        .map(|row| shown(&row.name))
        .unwrap_or_default();
    OpenSession {
        id: session.to_string(),
        name: actor_name(by),
        host: HostName {
            id: host.to_string(),
            name,
        },
        address: address.to_string(),
        since: (*at).into(),
        this: Some(*session) == callers_session,
    }
}
