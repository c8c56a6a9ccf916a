//! Routes for join tokens, the removal of hosts, certificate authorities and leadership transfer.

use api_types::access::Written;
use api_types::cluster::{HostRole, JoinToken, PostJoinToken, PostTransfer, Rotated, Transferred};
use api_types::routes::{self, JsonBody};
use http::StatusCode;
use log_format::event;
use log_format::ids::{HostId, JoinTokenId};
use projections::model::CommandBody;

use crate::dto::host::hex;
use crate::dto::membership::join_token;
use crate::dto::page::List;
use crate::error::{ApiError, Code};
use crate::ports::SubmitError;
use crate::routes::call::Call;
use crate::routes::read_context::ReadContext;
use crate::routes::respond;
use crate::routes::respond::Reply;
use crate::routes::route::{Binding, bind};

pub(in crate::routes) const ROUTES: &[Binding] = &[
    bind!(routes::LIST_JOIN_TOKENS, list),
    bind!(routes::ISSUE_JOIN_TOKEN, issue_join_token),
    bind!(routes::REVOKE_JOIN_TOKEN, revoke_join_token),
    bind!(routes::REMOVE_HOST, remove_host),
    bind!(routes::ROTATE_AUTHORITY, rotate_authority),
    bind!(routes::RETIRE_AUTHORITY, retire_authority),
    bind!(routes::TRANSFER_LEADERSHIP, transfer),
];

async fn list(mut call: Call) -> Result<Reply<List<JoinToken>>, ApiError> {
    let context = ReadContext::begin(&mut call).await?;
    let now = context.now();
    context.json(&context.view(|views| {
        let items: Vec<_> = views
            .join_tokens
            .valid_at(now)
            .map(|(token, open)| join_token(token, open))
            .collect();
        List::whole(items, views.applied(), now)
    }))
}

async fn issue_join_token(
    mut call: Call,
    body: JsonBody<PostJoinToken>,
) -> Result<Reply<Written>, ApiError> {
    let wanted: PostJoinToken = call.json(body).await?;
    let token = parse_token("id", &wanted.id)?;
    let verifier = parse_verifier(&wanted.verifier)?;
    let role = match wanted.role {
        HostRole::VoterCapable => event::HostRole::VoterCapable,
        HostRole::SensorOnly => event::HostRole::SensorOnly,
        HostRole::Other(_) => {
            return Err(ApiError::invalid_field(
                "role",
                "choose voter-capable or sensor-only",
            ));
        }
    };
    let seconds = Some(wanted.seconds);
    let index = call
        .submit(CommandBody::IssueJoinToken {
            token,
            verifier,
            role,
            seconds,
        })
        .await?;
    respond::written(StatusCode::CREATED, index)
}

async fn revoke_join_token(call: Call) -> Result<Reply<Written>, ApiError> {
    let token = parse_token("token", call.path_value("token"))?;
    let index = call.submit(CommandBody::RevokeJoinToken { token }).await?;
    respond::written(StatusCode::OK, index)
}

async fn remove_host(call: Call) -> Result<Reply<Written>, ApiError> {
    let host = parse_host("host", call.path_value("host"))?;
    let index = call.submit(CommandBody::RemoveHost { host }).await?;
    respond::written(StatusCode::OK, index)
}

/// Has the leader create the cluster's next certificate authority.
async fn rotate_authority(call: Call) -> Result<Reply<Rotated>, ApiError> {
    let key_hash = call
        .app
        .ports
        .submit
        .rotate_authority(call.audit_caller()?)
        .await;
    let key_hash = key_hash.map_err(|error| match error {
        SubmitError::Rejected(refusal) => ApiError::rejected(&refusal),
        SubmitError::NoLeader { .. } => {
            let advice = "no host can make an authority; try again when a majority of hosts is up";
            ApiError::new(Code::NoLeader, advice).retry_soon()
        }
        SubmitError::Unknown | SubmitError::Busy => {
            let advice = "see whether GET /api/v1/cluster lists a new authority; if not, try again";
            ApiError::new(Code::Busy, advice).retry_soon()
        }
    })?;
    respond::json(
        StatusCode::CREATED,
        &Rotated {
            authority: hex(&key_hash),
        },
    )
}

async fn retire_authority(call: Call) -> Result<Reply<Written>, ApiError> {
    let authority = call.path_value("authority");
    let trusted = call.app.ports.reads.cluster().authorities;
    let key_hash = trusted
        .into_iter()
        .find(|trusted| hex(trusted) == authority)
        .ok_or_else(|| {
            let advice = format!(
                "no trusted authority has the key '{authority}'; GET /api/v1/cluster lists them"
            );
            ApiError::invalid_field("authority", advice)
        })?;
    let index = call
        .submit(CommandBody::RetireAuthority { key_hash })
        .await?;
    respond::written(StatusCode::OK, index)
}

/// Transfers the leadership. Responds once the other host leads, or the transfer has failed.
async fn transfer(
    mut call: Call,
    body: JsonBody<PostTransfer>,
) -> Result<Reply<Transferred>, ApiError> {
    let PostTransfer { to } = call.json(body).await?;
    let to = parse_host("to", &to)?;
    call.submit(CommandBody::TransferLeadership { to }).await?;
    respond::json(
        StatusCode::OK,
        &Transferred {
            leader: to.to_string(),
        },
    )
}

fn parse_token(field: &str, text: &str) -> Result<JoinTokenId, ApiError> {
    JoinTokenId::parse(text).ok_or_else(|| {
        let advice =
            format!("'{text}' is not the id of a join token; use its 32 hexadecimal digits");
        ApiError::invalid_field(field, advice)
    })
}

fn parse_verifier(text: &str) -> Result<[u8; 32], ApiError> {
    let halves = text.split_at_checked(32).map(|(first_half, second_half)| {
        (
            JoinTokenId::parse(first_half),
            JoinTokenId::parse(second_half),
        )
    });
    let Some((Some(first_half), Some(second_half))) = halves else {
        return Err(ApiError::invalid_field(
            "verifier",
            "send 64 hexadecimal digits",
        ));
    };
    let mut verifier = [0; 32];
    for (to, from) in verifier
        .iter_mut()
        .zip(first_half.get().into_iter().chain(second_half.get()))
    {
        *to = from;
    }
    Ok(verifier)
}

pub(in crate::routes) fn parse_host(field: &str, text: &str) -> Result<HostId, ApiError> {
    let parsed = text.parse().ok().filter(|id| *id != 0);
    parsed.map(HostId::new).ok_or_else(|| {
        let advice = format!("'{text}' is not the id of a host; GET /api/v1/hosts lists them");
        ApiError::invalid_field(field, advice)
    })
}
