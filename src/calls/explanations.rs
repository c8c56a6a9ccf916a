//! Why an account or a call has failed, in plain words.

use api_types::compute::{
    AccountFailure, CallFailure, CallFailureCode, CallFinding, CallFindingCode as Code, CallLeg,
    CallRecord, CallState, LegOutcome, PeerSide, ServerStrain,
};

const SYSTEM: &str = "the telephone system";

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
        AccountFailure::NoResponse => {
            "the telephone system does not respond, or the phone is blocked"
        }
        AccountFailure::Refused | AccountFailure::Other(_) => "refused; its messages say more",
    }
}

pub(crate) fn of_call(call: &CallRecord) -> String {
    let failure = call.failure.as_ref().and_then(|call_failure| {
        Some(of_failure(
            call_failure,
            call.legs.get(call_failure.leg)?,
            call,
        ))
    });
    let audio = call
        .finding
        .as_ref()
        .and_then(|call_finding| Some(of_audio(call_finding, call.legs.get(call_finding.leg)?)));
    let fallback = match (&call.state, call.mos) {
        (CallState::Cancelled, _) => "The caller hung up before an answer.",
        (CallState::Unknown, _) => "The end of the call was not seen.",
        (CallState::Completed, None) => "Too little audio was counted, so the quality is unknown.",
        _ => "",
    };
    let sentences = Vec::from_iter(failure.into_iter().chain(audio));
    if sentences.is_empty() {
        fallback.to_owned()
    } else {
        sentences.join(" ")
    }
}

fn of_failure(
    CallFailure {
        code,
        by_peer,
        status,
        ..
    }: &CallFailure,
    leg: &CallLeg,
    call: &CallRecord,
) -> String {
    let who = if *by_peer {
        describe_peer(leg)
    } else {
        SYSTEM.to_owned()
    };
    let status = status.unwrap_or(0);
    let has_callee = call
        .legs
        .iter()
        .any(|leg| !leg.inbound && leg.outcome == Some(LegOutcome::Answered));
    let instead = match call.status {
        _ if has_callee => "; another one answered",
        Some(200..300) => "; the system answered",
        _ => "",
    };
    let dropped = if call.state == CallState::Dropped {
        format!("Dropped after {} s", leg.seconds)
    } else {
        "The call will not last".to_owned()
    };
    match code {
        CallFailureCode::NoResponse => format!("No response came from {who}{instead}."),
        CallFailureCode::Refused => format!(
            "Refused by {who} with {status}{}{instead}.",
            status_text(status)
        ),
        CallFailureCode::NoAcknowledgement if *by_peer => {
            format!("{dropped}: no ACK came from {who}; look at NAT and SIP ALG.")
        }
        CallFailureCode::NoAcknowledgement => {
            format!(
                "{dropped}: no ACK reached {}; look at NAT and SIP ALG.",
                describe_peer(leg)
            )
        }
        CallFailureCode::NoRefresh => {
            format!(
                "{dropped}: {who} did not respond to a refresh of the session; look at NAT and session timers."
            )
        }
        CallFailureCode::EndedByFault => {
            format!(
                "{dropped}: {who} ended it with cause {status}{}.",
                cause_text(status)
            )
        }
        CallFailureCode::Cut => "Cut by a failover or a move of its server.".to_owned(),
        CallFailureCode::Other(_) => String::new(),
    }
}

const fn cause_text(cause: u16) -> &'static str {
    match cause {
        27 => ", the destination is out of order",
        34 | 42 | 47 => ", the network is congested",
        38 => ", the network is out of order",
        41 => ", a temporary failure",
        44 => ", the channel is unavailable, as after a time without RTP",
        102 | 408 => ", a timer ran out",
        481 => ", it no longer knew the call",
        _ => "",
    }
}

const fn status_text(status: u16) -> &'static str {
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

fn describe_peer(leg: &CallLeg) -> String {
    if leg.side == PeerSide::Phone {
        format!("the phone {} at {}", leg.account, leg.address)
    } else if leg.side_is_guess {
        format!("the peer at {}", leg.address)
    } else {
        format!("the carrier at {}", leg.address)
    }
}

fn of_audio(finding: &CallFinding, leg: &CallLeg) -> String {
    let CallFinding {
        code,
        loss_percent,
        jitter_ms,
        cause,
        amount,
        ..
    } = finding;
    let peer = describe_peer(leg);
    let numbers = format!("{loss_percent} % lost or late and {jitter_ms} ms of jitter");
    let [from, until] = [finding.from_second, finding.until_second]
        .map(|seconds| format!("{}:{:02}", seconds / 60, seconds % 60));
    let when = format!("from {from} to {until}");
    let side = match (&leg.side, leg.side_is_guess) {
        (PeerSide::Phone, _) => "The phone's network",
        (_, true) => "A phone or a carrier",
        _ => "The carrier",
    };
    let cause = match cause {
        Some(ServerStrain::Throttling) => {
            format!("its limit of processors throttled it for {amount} ms")
        }
        Some(ServerStrain::CpuPressure) => format!("it waited {amount} ms for a processor"),
        Some(ServerStrain::MemoryPressure) => format!("it waited {amount} ms for memory"),
        Some(ServerStrain::Steal) => format!("a hypervisor took {amount} ms from its host"),
        Some(ServerStrain::FullBuffers) => {
            format!("its full socket buffers dropped {amount} packets")
        }
        Some(ServerStrain::Other(_)) | None => "no cause was seen outside it".to_owned(),
    };
    let undecided = "The evidence does not decide";
    match code {
        Code::ArrivesBad => format!("{side}: {when}, audio from {peer} arrived with {numbers}."),
        Code::ManyArriveBad => format!(
            "The uplink: {when}, audio from {peer} arrived with {numbers}, while that of most other peers was bad too."
        ),
        Code::BothArriveBad => {
            format!(
                "{undecided}: audio arrived bad from both ends; {when}, that of {peer} had {numbers}."
            )
        }
        Code::LeavesWorse => {
            format!(
                "The server: {when}, audio for {peer} left worse than it had arrived, with {numbers}; {cause}."
            )
        }
        Code::LeavesBad => {
            format!(
                "{undecided}: {when}, audio for {peer} had {numbers}, and its source was not seen."
            )
        }
        Code::LostOnTheWay => {
            format!("{side}: {when}, audio left well, and {peer} reported {numbers}.")
        }
        Code::PeerSilent => {
            format!(
                "{side}: one-way audio {when}, as none arrived from {peer}; look at NAT and firewalls."
            )
        }
        Code::ServerSilent => {
            format!("The server: one-way audio {when}, as it sent none to {peer}.")
        }
        Code::NoneLeaves => {
            format!("{undecided}: {when}, no audio left for {peer}, and its source was not seen.")
        }
        Code::NoAudio => {
            format!(
                "No audio arrived from {peer} or from any other end {when}; look at firewalls and the ports for RTP."
            )
        }
        Code::Misdirected => format!(
            "{side}: one-way audio {when}, as audio for {peer} goes to {}, but comes from {}; look at NAT, SIP ALG \
             and symmetric RTP.",
            finding.sent_to.as_deref().unwrap_or_default(),
            finding.comes_from.as_deref().unwrap_or_default()
        ),
        Code::Unheard => {
            format!(
                "{side}: one-way audio {when}, as {peer} reported that none reached it; look at NAT and firewalls."
            )
        }
        Code::Delayed => format!(
            "People talk over each other: the round trip took {} ms, of which {} ms were to {peer}.",
            finding.round_trip_ms.unwrap_or(0.0),
            leg.round_trip_ms.unwrap_or(0.0).round()
        ),
        Code::Other(_) => String::new(),
    }
}
