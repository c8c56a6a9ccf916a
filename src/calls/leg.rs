//! The part of a call between the telephone system and one peer.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use api_types::compute::{AudioState, CallFailureCode, CallLeg, LegOutcome, PeerSide};
use engine_protocol::audio::{StreamCounts, StreamId};
use log_format::time::Timestamp;
use sensors::signalling::{Dialog, Hop, Media, Signal};

use crate::accounts::Accounts;
use crate::leg_audio::LegAudio;
use crate::timeline::Span;
use crate::toll_fraud::TollMark;
use crate::{rounded, seconds_between};

/// The maximum number of audio addresses that are kept for each end.
const MAX_ADDRESSES: usize = 4;
/// An answer that was sent this often, over eleven seconds, has got no ACK (RFC 3261, 13.3.1.4).
const MAX_ANSWERS_WITHOUT_ACK: u8 = 6;
/// A request within a call has failed if its sender hangs up after this long without a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The causes of Q.850 that name a fault of the network or a timeout.
const FAULT_CAUSES: [u16; 8] = [27, 34, 38, 41, 42, 44, 47, 102];
/// A telephone number has at least this many digits. An extension has fewer.
const FULL_NUMBER_DIGITS: usize = 7;

/// What one end has said in SDP.
#[derive(Default)]
pub(crate) struct Offers {
    last: Option<Media>,
    pub(crate) addresses: Vec<SocketAddr>,
}

/// Why an answered leg failed: the code, whether the peer caused it, and the SIP status or Q.850
/// cause.
pub(crate) type Fault = (CallFailureCode, bool, Option<u16>);

pub(crate) struct Leg {
    /// When and where the leg's first message passed.
    pub(crate) hop: Hop,
    pub(crate) call_id: String,
    pub(crate) from_tag: String,
    pub(crate) is_inbound: bool,
    pub(crate) is_phone: bool,
    pub(crate) account: String,
    /// The users of From, To and the Request-URI.
    numbers: [String; 3],
    pub(crate) peer_host: String,
    pub(crate) user_agent: String,
    /// The CSeq of the INVITE that opens the leg.
    cseq: u32,
    pub(crate) has_response: bool,
    pub(crate) status: Option<u16>,
    pub(crate) answered: Option<Timestamp>,
    /// When the leg was ended or refused, and whether by the peer.
    pub(crate) ended: Option<(Timestamp, bool)>,
    pub(crate) is_cancelled: bool,
    pub(crate) system_sdp: Offers,
    pub(crate) peer_sdp: Offers,
    /// Whether the audio may have changed its route since the last reading.
    pub(crate) has_route_changed: bool,
    /// The last answer to an INVITE: its CSeq, whether it is the peer's, and how often it was sent.
    last_answer: (u32, bool, u8),
    /// A request within the call without a response: its CSeq, whether it is the peer's, and its
    /// time.
    pending_request: Option<(u32, bool, Timestamp)>,
    pub(crate) fault: Option<Fault>,
    pub(crate) leg_audio: Box<LegAudio>,
    /// The dialog data of the INVITE, and later of the answer.
    pub(crate) dialog: Dialog,
    /// Whether the peer has ended or refused the leg, or has confirmed its end.
    pub(crate) is_released: bool,
    pub(crate) toll: TollMark,
}

impl Leg {
    pub(crate) fn new(first: &Signal, accounts: &Accounts) -> Self {
        let is_inbound = first.is_peers_request();
        let user = if is_inbound { &first.from } else { &first.to };
        let account = accounts.account_of(first.hop.peer, user);
        Self {
            hop: first.hop,
            call_id: first.call_id.clone(),
            from_tag: first.from_tag.clone(),
            is_inbound,
            is_phone: account.is_some(),
            account: account.unwrap_or(user).to_owned(),
            numbers: [&first.from, &first.to, &first.target].map(String::clone),
            peer_host: first.peer_host.clone(),
            user_agent: String::new(),
            cseq: first.cseq,
            has_response: false,
            status: None,
            answered: None,
            ended: None,
            is_cancelled: false,
            system_sdp: Offers::default(),
            peer_sdp: Offers::default(),
            has_route_changed: false,
            last_answer: (0, false, 0),
            pending_request: None,
            fault: None,
            leg_audio: Box::default(),
            dialog: Dialog::default(),
            is_released: false,
            toll: TollMark::default(),
        }
    }

    /// The user in From.
    pub(crate) const fn caller(&self) -> &str {
        self.numbers[0].as_str()
    }

    /// The user in the Request-URI.
    pub(crate) const fn dialled(&self) -> &str {
        self.numbers[2].as_str()
    }

    /// Whether a message can be this leg's. At a proxy, the legs of a call share their Call-ID.
    pub(crate) fn could_own(&self, signal: &Signal) -> bool {
        self.call_id == signal.call_id
            && self.is_inbound == ((self.from_tag == signal.from_tag) == signal.is_peers_request())
    }

    pub(crate) fn apply_message(&mut self, signal: &Signal) {
        let at = signal.hop.at;
        let is_from_peer = !signal.hop.is_sent;
        if is_from_peer && !signal.user_agent.is_empty() {
            self.user_agent.clone_from(&signal.user_agent);
        }
        if let Some(media) = &signal.media {
            let offers = if is_from_peer {
                &mut self.peer_sdp
            } else {
                &mut self.system_sdp
            };
            if !offers.addresses.contains(&media.address) {
                offers.addresses.truncate(MAX_ADDRESSES - 1);
                offers.addresses.insert(0, media.address);
            }
            let route = |media: &Media| (media.address, media.is_two_way);
            self.has_route_changed |=
                offers.last.replace(media.clone()).as_ref().map(route) != Some(route(media));
        }
        self.update_dialog(signal);
        let before = (self.answered, self.ended);
        if self.answered.is_some() && self.ended.is_none() {
            self.detect_faults(signal);
        }
        let is_opening = self.answered.is_none() && signal.cseq == self.cseq;
        match (signal.method.as_str(), signal.status) {
            ("INVITE", None) if self.answered.is_none() => {
                if self.cseq < signal.cseq {
                    self.cseq = signal.cseq;
                    self.status = None;
                    self.ended = None;
                    self.has_response = false;
                }
                if is_from_peer
                    && !self.is_phone
                    && let Some(name) = &signal.user_name
                {
                    self.is_phone = true;
                    self.account = name.clone();
                }
            }
            ("INVITE", Some(status)) if is_opening => {
                self.has_response = true;
                if (200..300).contains(&status) {
                    self.status = Some(status);
                    self.answered = Some(at);
                    self.ended = None;
                    self.last_answer = (signal.cseq, is_from_peer, 1);
                } else if status >= 300 {
                    self.status = Some(status);
                    self.ended = self.ended.or(Some((at, is_from_peer)));
                }
            }
            ("CANCEL" | "BYE", None) if self.answered.is_none() && self.ended.is_none() => {
                self.is_cancelled = true;
                self.ended = Some((at, is_from_peer));
            }
            ("BYE", None) | ("INVITE" | "UPDATE", Some(481)) => {
                self.ended = self.ended.or(Some((at, is_from_peer)))
            }
            _ => {}
        }
        self.has_route_changed |= before != (self.answered, self.ended);
    }

    fn update_dialog(&mut self, signal: &Signal) {
        let is_from_peer = !signal.hop.is_sent;
        let is_open = self.answered.is_none();
        if is_open && let Some(dialog) = signal.dialog.as_deref() {
            let asserted = if is_from_peer {
                std::mem::take(&mut self.dialog.asserted)
            } else {
                dialog.asserted.clone()
            };
            self.dialog = Dialog {
                asserted,
                ..dialog.clone()
            };
        }
        self.is_released = match (signal.method.as_str(), signal.status) {
            ("INVITE", status) if is_open => matches!(status, Some(300..)),
            ("BYE", None | Some(200..300 | 481)) => self.is_released || is_from_peer,
            _ => self.is_released,
        };
    }

    /// Detects faults in an answered leg.
    fn detect_faults(&mut self, signal: &Signal) {
        let at = signal.hop.at;
        let is_from_peer = !signal.hop.is_sent;
        let cseq = signal.cseq;
        match (signal.method.as_str(), signal.status) {
            ("INVITE" | "UPDATE", None) => {
                self.pending_request = self.pending_request.or(Some((cseq, is_from_peer, at)))
            }
            ("INVITE" | "UPDATE", Some(status)) => {
                self.pending_request
                    .take_if(|(pending, is_request_from_peer, _)| {
                        *pending <= cseq && *is_request_from_peer != is_from_peer
                    });
                if status == 481 {
                    self.fault = Some((CallFailureCode::EndedByFault, is_from_peer, Some(status)));
                } else if status == 408 {
                    // A proxy sends this status on behalf of a silent peer.
                    self.pending_request = Some((cseq, !is_from_peer, at.before(RESPONSE_TIMEOUT)));
                } else if signal.method == "INVITE" && (200..300).contains(&status) {
                    let (last_cseq, was_from_peer, times) = self.last_answer;
                    let is_repeated = last_cseq == cseq && was_from_peer == is_from_peer;
                    let times = if is_repeated {
                        times.saturating_add(1)
                    } else {
                        1
                    };
                    self.last_answer = (cseq, is_from_peer, times);
                    if times >= MAX_ANSWERS_WITHOUT_ACK {
                        self.fault =
                            Some((CallFailureCode::NoAcknowledgement, !is_from_peer, None));
                    }
                }
            }
            ("BYE", None) => {
                let gave_up = |(_, is_request_from_peer, since): (u32, bool, Timestamp)| {
                    is_request_from_peer == is_from_peer && at.since(since) >= RESPONSE_TIMEOUT
                };
                let cause = signal.reason.filter(|cause| {
                    FAULT_CAUSES.contains(cause) || matches!(cause, 408 | 500..600)
                });
                let fault = if self.pending_request.is_some_and(gave_up) {
                    Some((CallFailureCode::NoRefresh, !is_from_peer, None))
                } else {
                    cause.map(|cause| (CallFailureCode::EndedByFault, is_from_peer, Some(cause)))
                };
                self.fault = self.fault.take().or(fault);
            }
            _ => {}
        }
    }

    /// Whether a fault has ended the leg. A missing ACK counts only if the side that answered hangs
    /// up.
    pub(crate) fn is_dropped(&self) -> bool {
        self.fault.as_ref().zip(self.ended).is_some_and(
            |((code, by_peer, _), (_, is_ended_by_peer))| {
                *code != CallFailureCode::NoAcknowledgement || *by_peer != is_ended_by_peer
            },
        )
    }

    /// Whether the called side has refused the leg.
    pub(crate) const fn is_refused(&self) -> bool {
        !self.is_cancelled && matches!(self.status, Some(300..))
    }

    /// Whether it is certain that the peer is a phone, or a carrier. Without an account, only a
    /// whole telephone number distinguishes a carrier from an unknown phone.
    pub(crate) fn is_side_known(&self) -> bool {
        let is_full_number =
            |number: &str| number.bytes().filter(u8::is_ascii_digit).count() >= FULL_NUMBER_DIGITS;
        let [from, to, _] = &self.numbers;
        let is_withheld =
            self.is_inbound && !from.contains(|character: char| character.is_ascii_digit());
        self.is_phone || is_full_number(&self.account) || (is_withheld && is_full_number(to))
    }

    /// Whether the leg's last response only asks for a password.
    pub(crate) const fn is_challenged(&self) -> bool {
        matches!(self.status, Some(401 | 407))
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        [&self.system_sdp, &self.peer_sdp]
            .iter()
            .all(|offers| offers.last.as_ref().is_some_and(|media| media.is_encrypted))
    }

    /// Whether SDP sends the peer's audio to the system with these addresses, and not past it.
    pub(crate) fn is_anchored(&self, addresses: &[IpAddr]) -> bool {
        self.system_sdp.last.as_ref().is_some_and(|media| {
            // Behind NAT, a system names an address that it does not have.
            let mut ends = self.leg_audio.streams.iter().map(|stream| {
                if stream.is_inbound {
                    stream.id.destination
                } else {
                    stream.id.source
                }
            });
            addresses.contains(&media.address.ip())
                || ends.any(|address| address.port() == media.address.port())
        })
    }

    /// The part of a time span in which the leg expects audio, and the state that missing packets
    /// indicate there.
    pub(crate) fn expected_audio(
        &self,
        span: Span,
        addresses: &[IpAddr],
        is_complete_reading: bool,
    ) -> (Span, Option<AudioState>) {
        let (from, until) = span;
        let is_two_way =
            |offers: &Offers| offers.last.as_ref().is_some_and(|media| media.is_two_way);
        let silence = self.answered.map(|_| {
            match is_two_way(&self.system_sdp)
                && is_two_way(&self.peer_sdp)
                && self.is_anchored(addresses)
            {
                true if is_complete_reading => AudioState::Missing,
                true => AudioState::Unknown,
                false => AudioState::Paused,
            }
        });
        let had_early_media = self.leg_audio.arriving.packets + self.leg_audio.leaving.packets != 0;
        let begin = if had_early_media {
            self.hop.at
        } else {
            self.answered.unwrap_or(self.hop.at)
        };
        (
            (
                from.max(begin),
                self.ended.map_or(until, |(at, _)| at.min(until)),
            ),
            silence,
        )
    }

    /// Whether audio from this address is the peer's.
    pub(crate) fn is_peer_address(&self, address: SocketAddr) -> bool {
        let sent_to = self.leg_audio.streams.iter().map(|stream| {
            if stream.is_inbound {
                stream.id.source
            } else {
                stream.id.destination
            }
        });
        self.peer_sdp
            .addresses
            .iter()
            .copied()
            .chain([self.hop.peer])
            .chain(sent_to)
            .any(|known| known.ip() == address.ip())
    }

    /// Adds what a reading has counted of a stream.
    pub(crate) fn count_stream(
        &mut self,
        id: StreamId,
        is_inbound: bool,
        reading: u64,
        [before, now]: [&StreamCounts; 2],
    ) {
        // The receiver chooses the numbers of the payload types.
        let offers = if is_inbound {
            [&self.system_sdp, &self.peer_sdp]
        } else {
            [&self.peer_sdp, &self.system_sdp]
        };
        let mut codecs = offers
            .into_iter()
            .flat_map(|offers| &offers.last)
            .flat_map(|media| &media.codecs);
        self.leg_audio.count(
            id,
            is_inbound,
            reading,
            [before, now],
            codecs.find(|codec| codec.payload_type == now.payload_type),
        );
    }

    fn outcome(&self, is_final: bool) -> LegOutcome {
        match &self.fault {
            Some((CallFailureCode::NoAcknowledgement, ..)) => LegOutcome::Unacknowledged,
            Some(_) => LegOutcome::Dropped,
            None if self.answered.is_some() => LegOutcome::Answered,
            None if !is_final && (self.ended.is_none() || self.is_challenged()) => {
                LegOutcome::Ringing
            }
            None if self.is_refused() => LegOutcome::Refused,
            None => LegOutcome::Unanswered,
        }
    }

    /// Builds the leg's part of a call record. The span is that of the call so far, and
    /// `round_trip_ms` is between the call's ends.
    pub(crate) fn to_call_leg(&self, span: Span, round_trip_ms: f64, is_final: bool) -> CallLeg {
        let (began, until) = span;
        let [from, to, dialled] = self.numbers.clone();
        let reports = &self.leg_audio.reports;
        let (streams, timeline) = self.leg_audio.to_record_parts(began, round_trip_ms);
        CallLeg {
            call_id: self.call_id.clone(),
            inbound: self.is_inbound,
            side: if self.is_phone {
                PeerSide::Phone
            } else {
                PeerSide::Carrier
            },
            side_is_guess: !self.is_side_known(),
            from,
            to,
            dialled,
            outcome: Some(self.outcome(is_final)),
            responded: self.has_response,
            ended: self.ended.is_some(),
            seconds: self.answered.map_or(0, |at| {
                seconds_between(at, self.ended.map_or(until, |(end, _)| end))
            }),
            address: self.hop.peer.ip().to_string(),
            port: self.hop.peer.port(),
            account: self.account.clone(),
            user_agent: self.user_agent.clone(),
            status: self.status,
            encrypted: self.is_encrypted(),
            round_trip_ms: reports.round_trip_ms().map(|trip| rounded(trip, 1)),
            reported_loss_percent: reports.loss_percent().map(|percent| rounded(percent, 2)),
            streams,
            timeline,
        }
    }
}
