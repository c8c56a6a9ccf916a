//! The sessions of all hosts: listing and ending them.

use std::cmp::Reverse;

use api_types::access::{self, OpenSession};
use api_types::routes;
use http::StatusCode;
use log_format::event::{SessionEnd, SessionsEnded, SignedIn};
use log_format::ids::CredentialId;
use projections::access::MAX_SESSIONS;
use projections::common::RefusalText;
use projections::model::CommandBody;

use crate::auth::MAX_SESSION_AGE;
use crate::dto::page::List;
use crate::dto::session::open_session;
use crate::error::{ApiError, Code};
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

/// The most sessions that one log entry ends: their ids fill three quarters of an event.
const MAX_ENDED_AT_ONCE: usize = 3 * MAX_SESSIONS;

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_SESSIONS, list),
    bind!(routes::END_OTHER_SESSIONS, end_others),
    bind!(routes::END_SESSION, end_one),
];

async fn list(mut call: Call) -> Result<Reply<List<OpenSession>>, ApiError> {
    let instead = "this endpoint shows the present; GET /log?kind=SignedIn lists earlier sign-ins";
    let context = ReadContext::begin_present_only(&mut call, instead).await?;
    let current = current_session(&call)?;
    let now = context.now();
    let mut open = manageable_sessions(&call)?;
    // A host that is down cannot report that its sessions are over.
    let cluster = context.cluster();
    let is_silent = |id| {
        cluster
            .hosts
            .iter()
            .any(|host| host.id == id && host.unknown_since.is_some())
    };
    open.retain(|sign_in| !is_silent(sign_in.host) || now < sign_in.at.after(MAX_SESSION_AGE));
    context.json(&context.view(|views| {
        let items = open
            .iter()
            .map(|sign_in| open_session(sign_in, current, &views.hosts))
            .collect();
        List::whole(items, views.applied(), now)
    }))
}

async fn end_others(mut call: Call) -> Result<Reply<access::SessionsEnded>, ApiError> {
    call.revalidate_caller().await?;
    let current = current_session(&call)?;
    let mut others = manageable_sessions(&call)?;
    others.retain(|sign_in| Some(sign_in.session) != current);
    end_sessions(call, &others).await
}

async fn end_one(mut call: Call) -> Result<Reply<access::SessionsEnded>, ApiError> {
    call.revalidate_caller().await?;
    let text = call.path_value("session");
    let found = manageable_sessions(&call)?
        .into_iter()
        .find(|sign_in| Some(sign_in.session) == CredentialId::parse(text));
    let found = found.ok_or_else(|| {
        let fault = format!("'{}' is not the id of an open session", text.escape_debug());
        let remedy = "`palisade user sessions` and GET /api/v1/sessions list them";
        ApiError::new(Code::NotFound, RefusalText::advised(fault, remedy))
    })?;
    end_sessions(call, &[found]).await
}

/// Ends the chosen sessions. Those of this host end even without a leader. If others are among
/// them, all end through the log first, so that a refusal ends none.
async fn end_sessions(
    call: Call,
    chosen: &[SignedIn],
) -> Result<Reply<access::SessionsEnded>, ApiError> {
    let this_host = call.app.ports.reads.cluster().this_host;
    let local_sessions = Vec::from_iter(
        chosen
            .iter()
            .filter(|sign_in| sign_in.host == this_host)
            .map(|sign_in| sign_in.session),
    );
    if local_sessions.len() < chosen.len() {
        let write = call.idempotent_write()?;
        for (position, part) in chosen.chunks(MAX_ENDED_AT_ONCE).enumerate() {
            let sessions = part.iter().map(|sign_in| sign_in.session).collect();
            let ended = SessionsEnded {
                sessions,
                cause: SessionEnd::Revoked,
                by: call.actor()?,
            };
            write
                .part(position)
                .submit(&call.app.ports, CommandBody::EndSessions(ended))
                .await?;
        }
    }
    // The newest sessions may not be in the log yet.
    end_local_sessions(&call, &local_sessions, SessionEnd::Revoked)?;
    respond::json(
        StatusCode::OK,
        &access::SessionsEnded {
            ended: chosen.len(),
        },
    )
}

/// Ends sessions at this host, and notes that for the log.
pub(in crate::routes) fn end_local_sessions(
    call: &Call,
    sessions: &[CredentialId],
    cause: SessionEnd,
) -> Result<(), ApiError> {
    if !sessions.is_empty() {
        let ended = SessionsEnded {
            sessions: sessions.to_vec(),
            cause,
            by: call.actor()?,
        };
        // Queue the note first: a session that is gone without one is reported as expired.
        call.app
            .sign_ins()
            .push(call.audit_caller()?, CommandBody::EndSessions(ended));
        call.app.auth.close_sessions(|id| sessions.contains(&id));
    }
    Ok(())
}

/// This host's live sessions and those that the log has of other hosts, as far as the caller may
/// end them. The newest come first.
fn manageable_sessions(call: &Call) -> Result<Vec<SignedIn>, ApiError> {
    let app = &call.app;
    let rights = call.rights()?;
    let this_host = app.ports.reads.cluster().this_host;
    let mut open = app.auth.sessions().live_sessions(this_host, app.clock());
    let views = app.ports.reads.views();
    open.retain(|sign_in| !views.sessions.has_ended(sign_in.session));
    open.extend(
        views
            .sessions
            .open_sessions()
            .filter(|sign_in| sign_in.host != this_host)
            .cloned(),
    );
    open.retain(|sign_in| {
        rights.may_manage_session_of(&views.accounts, views.sessions.user_of(sign_in.session))
    });
    open.sort_by_key(|sign_in| Reverse(sign_in.at));
    Ok(open)
}

fn current_session(call: &Call) -> Result<Option<CredentialId>, ApiError> {
    Ok(call
        .audit_caller()?
        .credential
        .map(|credential| credential.id))
}
