//! Why an account or a call has failed, in plain words.

use api_types::compute::{
    AccountFailure, CallEnder, CallFinding, CallFindingCode as Code, CallLeg, CallRecord, CallState,
    PeerSide, ServerStrain,
};

pub(crate) const fn of_account(cause: &AccountFailure) -> &'static str {
    match cause {
        AccountFailure::WrongPassword => "wrong password; the account has worked before",
        AccountFailure::PasswordOrAccount => "wrong password, or no such account",
        AccountFailure::UnknownAccount => "no such account",
        AccountFailure::Forbidden => {
            "refused before a password is asked for: no such account, or not from this address"
        }
        AccountFailure::NoPassword => {
            "the phone sends no password: it has none, or the responses do not reach it"
        }
        AccountFailure::TooBrief => "the phone asks for too short a registration",
        AccountFailure::ServerError => "the telephone system has an error, often in its database",
        AccountFailure::NoResponse => "the telephone system does not respond, or the phone is blocked",
        AccountFailure::Refused | AccountFailure::Other(_) => "refused; its messages say more",
    }
}

pub(crate) fn of_call(call: &CallRecord) -> String {
    if let Some(finding) = &call.finding {
        return call.legs.get(finding.leg).map(|leg| of_audio(finding, leg)).unwrap_or_default();
    }
    let callee = call.legs.iter().rfind(|leg| !leg.inbound);
    match (&call.state, call.status, callee) {
        (CallState::Failed, _, Some(leg)) if leg.status.is_none() => {
            format!("No response came from {}.", peer(leg))
        }
        (CallState::Failed, None, _) => "No response came from the telephone system.".to_owned(),
        (CallState::Failed | CallState::Busy, Some(status), _) => {
            let refuser = callee.filter(|_| call.ended_by == Some(CallEnder::Callee));
            let status = refuser.and_then(|leg| leg.status).unwrap_or(status);
            format!(
                "Refused by {} with {status}{}.",
                refuser.map_or("the telephone system".to_owned(), peer),
                meaning(status)
            )
        }
        (CallState::Cancelled, ..) => "The caller hung up before an answer.".to_owned(),
        (CallState::Unknown, ..) => "The end of the call was not seen.".to_owned(),
        (CallState::Completed, ..) if call.mos.is_none() => {
            "No audio was counted, so the quality is unknown.".to_owned()
        }
        _ => String::new(),
    }
}

const fn meaning(status: u16) -> &'static str {
    match status {
        300..=399 => ": the call is forwarded elsewhere",
        401 | 407 => ": the password is wrong or missing",
        402 => ": the credit is used up",
        403 => ": the caller may not dial this number",
        404 | 410 | 604 => ": no such number, or no route to it",
        408 | 504 => ": the next hop did not respond in time",
        480 => ": the phone is not registered, or nobody answered",
        484 => ": the number is incomplete",
        486 | 600 => ": busy",
        415 | 488 | 606 => ": no codec or encryption in common",
        503 => ": the phone or the trunk is unavailable",
        500..600 => ": an internal error",
        603 => ": declined",
        _ => "",
    }
}

fn peer(leg: &CallLeg) -> String {
    if leg.side == PeerSide::Phone {
        format!("the phone {} at {}", leg.account, leg.address)
    } else {
        format!("the carrier at {}", leg.address)
    }
}

fn of_audio(
    CallFinding { code, loss_percent, jitter_ms, cause, amount, .. }: &CallFinding,
    leg: &CallLeg,
) -> String {
    let (peer, figures) = (peer(leg), format!("{loss_percent} % lost or late and {jitter_ms} ms of jitter"));
    let side = if leg.side == PeerSide::Phone { "The phone's network" } else { "The carrier" };
    let cause = match cause {
        Some(ServerStrain::Throttling) => format!("its limit of processors throttled it for {amount} ms"),
        Some(ServerStrain::CpuPressure) => format!("it waited {amount} ms for a processor"),
        Some(ServerStrain::MemoryPressure) => format!("it waited {amount} ms for memory"),
        Some(ServerStrain::Steal) => format!("a hypervisor took {amount} ms from its host"),
        Some(ServerStrain::FullBuffers) => format!("its full socket buffers dropped {amount} packets"),
        Some(ServerStrain::Other(_)) | None => "no cause was seen outside it".to_owned(),
    };
    match code {
        Code::ArrivesBad => format!("{side}: audio from {peer} arrived with {figures}."),
        Code::ManyArriveBad => format!(
            "The uplink: audio from {peer} arrived with {figures}, while that of most other peers was bad too."
        ),
        Code::BothArriveBad => format!(
            "The evidence does not decide: audio arrived bad from both ends, from {peer} with {figures}."
        ),
        Code::LeavesWorse => {
            format!("The server: audio for {peer} left worse than it had arrived, with {figures}; {cause}.")
        }
        Code::LeavesBad => format!(
            "The evidence does not decide: audio for {peer} had {figures}, and its source was not seen."
        ),
        Code::LostOnTheWay => {
            format!("{side}: audio left well, and {peer} reported {loss_percent} % of it as lost.")
        }
        Code::PeerSilent => {
            format!("{side}: one-way audio, as none arrived from {peer}; look at NAT and firewalls.")
        }
        Code::ServerSilent => format!("The server: one-way audio, as it sent none to {peer}."),
        Code::Other(_) => String::new(),
    }
}
