//! The leader's check of rights. The host that receives a request checks its caller too, but that
//! host may be behind or compromised.

use log_format::event::{
    AccountEvent, CallerIdentified, ChangeRequested, Event, MailEvent, Privilege,
};
use log_format::time::Timestamp;

use super::command::{Command, CommandBody};
use super::state::Model;
use crate::access::{Caller, Rights, User, forbid_unless};
use crate::common::{Refused, Rejection};

/// Refuses a command that its host may not forward, or that its caller may not ask for. Returns the
/// rights of a caller with a credential.
pub(crate) fn check_rights(
    model: &Model,
    command: &Command,
    now: Timestamp,
) -> Result<Option<Rights>, Rejection> {
    let host = command.origin.host;
    if !is_own_report(&command.body) && model.is_sensor_only(host) {
        return Err(Rejection::SensorOnly { host });
    }
    let Some(credential) = &command.by.credential else {
        return Ok(None);
    };
    let rights = model.accounts.rights(&model.sessions, credential, now)?;
    check_privilege(model, &rights, &command.body)?;
    Ok(Some(rights))
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "no user may ask for a command that is not named"
)]
fn check_privilege(model: &Model, rights: &Rights, body: &CommandBody) -> Result<(), Refused> {
    if !matches!(body, CommandBody::Compute(command) if matches!(**command, super::compute::command::ComputeCommand::ReadCalls { .. }))
    {
        rights.require_write_access()?;
    }
    match body {
        CommandBody::UnblockAddress {
            allow_seconds: Some(_),
            ..
        } => rights
            .require(Privilege::SipBlock)
            .and(rights.require(Privilege::SipLists)),
        CommandBody::BlockAddress { .. }
        | CommandBody::BlockAddresses { .. }
        | CommandBody::UnblockAddress { .. }
        | CommandBody::UnblockAddresses { .. } => rights.require(Privilege::SipBlock),
        CommandBody::ListNetworks { .. }
        | CommandBody::DelistNetworks { .. }
        | CommandBody::RemoveKnownSource(_) => rights.require(Privilege::SipLists),
        CommandBody::ChangeSettings { .. }
        | CommandBody::ChooseGeoDatabase(_)
        | CommandBody::NameEndpoint(_)
        | CommandBody::UnnameEndpoint(_)
        | CommandBody::SealUrl(_)
        | CommandBody::Feed(_) => rights.require(Privilege::SettingsEdit),
        CommandBody::TransferLeadership { .. } => rights.require(Privilege::HostOperate),
        CommandBody::SetHostMode(_) => rights.require(Privilege::HostEdit),
        CommandBody::RemoveHost { .. }
        | CommandBody::License(_)
        | CommandBody::IssueJoinToken { .. }
        | CommandBody::RevokeJoinToken { .. }
        | CommandBody::AddAuthority { .. }
        | CommandBody::RetireAuthority { .. } => rights.require(Privilege::HostMembers),
        CommandBody::EndSessions(ended) => {
            let mut open_sessions = ended
                .sessions
                .iter()
                .filter(|id| !model.sessions.has_ended(**id));
            let is_allowed = open_sessions.all(|id| {
                rights.may_manage_session_of(&model.accounts, model.sessions.user_of(*id))
            });
            forbid_unless(is_allowed, "you may not end the sessions of this user")
        }
        // The rules of these commands check the rights, which depend on the user concerned.
        CommandBody::Account(_) | CommandBody::Mail(_) | CommandBody::Compute(_) => Ok(()),
        // Each part is checked when it is decided.
        CommandBody::Together(_) => Ok(()),
        _ => forbid_unless(rights.user.is_none(), "only a host asks for that"),
    }
}

/// Appends the events that identify the caller to a decision, so that every change has an audit
/// record.
pub(crate) fn append_caller_events(
    model: &Model,
    command: &Command,
    rights: &Rights,
    events: &mut Vec<Event>,
) {
    let Caller {
        actor,
        credential: Some(credential),
        request,
        ..
    } = command.by.clone()
    else {
        return;
    };
    // A write that changes nothing has a record too. Handing over the leadership writes no entry.
    let is_transfer = matches!(command.body, CommandBody::TransferLeadership { .. });
    if events.is_empty() && is_transfer {
        return;
    }
    let identified = CallerIdentified {
        user: rights
            .user
            .and_then(|id| model.accounts.user(id))
            .map(User::person),
        token_name: rights
            .token
            .and_then(|id| model.accounts.token(id))
            .map(|token| token.name.clone()),
        request,
    };
    events.extend([
        ChangeRequested {
            by: actor,
            credential,
        }
        .into(),
        identified.into(),
    ]);
}

/// Whether a command is only a host's report about itself. The command's rule checks that the
/// report is about its sender. Every command that is not listed here, including any new one, counts
/// as a change of the cluster.
fn is_own_report(body: &CommandBody) -> bool {
    if let CommandBody::Account(event) = body {
        return matches!(
            **event,
            AccountEvent::ApiTokensUsed(_)
                | AccountEvent::SessionsUsed(_)
                | AccountEvent::RequestNoted(_)
        );
    }
    if let CommandBody::Mail(event) = body {
        return matches!(
            **event,
            MailEvent::AlertsRaised(_) | MailEvent::AlertsEnded(_)
        );
    }
    matches!(
        body,
        CommandBody::Observe(_)
            | CommandBody::DropSpool(_)
            | CommandBody::AnnounceKey(_)
            | CommandBody::ReportVersions(_)
            | CommandBody::ReportAddresses(_)
            | CommandBody::WitnessSeal(_)
            | CommandBody::SwitchHost(_)
            | CommandBody::RecordTest(_)
            | CommandBody::RecordSignIn(_)
            | CommandBody::RecordFailedSignIns(_)
            | CommandBody::EndSessions(_)
    )
}
