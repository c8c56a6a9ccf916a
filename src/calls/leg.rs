//! The part of a call between the telephone system and one peer.

use std::net::SocketAddr;
use std::time::Duration;

use api_types::compute::{CallLeg, PeerSide};
use engine_protocol::audio::{StreamCounts, StreamId};
use log_format::time::Timestamp;
use sensors::signalling::{Hop, Media, Signal};

use crate::accounts::Accounts;
use crate::rounded;
use crate::rtcp::Reports;
use crate::stream::{Stream, Tally};

/// The most streams of a leg, and the most addresses for audio of each of its ends.
const MAX_STREAMS: usize = 12;
const MAX_ADDRESSES: usize = 4;
/// Audio in one direction only is a fault after so long, if the other end has never sent any.
const ONE_WAY: Duration = Duration::from_millis(4_500);
/// The same if it has stopped without comfort noise, sends no RTCP, and does not go on.
const CUT_OFF: Duration = Duration::from_secs(10);

/// What one end has said in SDP.
#[derive(Default)]
pub(crate) struct Offers {
    last: Option<Media>,
    pub(crate) addresses: Vec<SocketAddr>,
}

/// What the readings of a leg's audio have shown.
#[derive(Default)]
pub(crate) struct Hearing {
    /// Whether the last reading has had new packets from the peer, and for it.
    pub(crate) has_arrived: bool,
    pub(crate) has_left: bool,
    is_in_silence: bool,
    /// For how long audio has only left, and only arrived.
    pub(crate) only_leaving: Duration,
    only_arriving: Duration,
    /// The readings at which it arrived with trouble, and those at which most audio of the host did.
    pub(crate) troubled: u32,
    pub(crate) troubled_with_others: u32,
}

pub(crate) struct Leg {
    /// Its first message.
    pub(crate) hop: Hop,
    pub(crate) call_id: String,
    pub(crate) from_tag: String,
    pub(crate) is_inbound: bool,
    pub(crate) is_phone: bool,
    pub(crate) account: String,
    pub(crate) peer_host: String,
    user_agent: String,
    /// That of the INVITE that opens it.
    cseq: u32,
    pub(crate) has_response: bool,
    pub(crate) status: Option<u16>,
    pub(crate) answered: Option<Timestamp>,
    /// When it was ended or refused, and whether by the peer.
    pub(crate) ended: Option<(Timestamp, bool)>,
    pub(crate) is_cancelled: bool,
    pub(crate) own: Offers,
    pub(crate) far: Offers,
    pub(crate) streams: Vec<Stream>,
    pub(crate) reports: Reports,
    pub(crate) hearing: Hearing,
}

impl Leg {
    pub(crate) fn new(first: &Signal, accounts: &Accounts) -> Self {
        let is_inbound = first.is_peers_request();
        let user = if is_inbound { &first.from } else { &first.to };
        let account = accounts.of(first.hop.peer, user);
        Self {
            hop: first.hop,
            call_id: first.call_id.clone(),
            from_tag: first.from_tag.clone(),
            is_inbound,
            is_phone: account.is_some(),
            account: account.unwrap_or(user).to_owned(),
            peer_host: first.peer_host.clone(),
            user_agent: String::new(),
            cseq: first.cseq,
            has_response: false,
            status: None,
            answered: None,
            ended: None,
            is_cancelled: false,
            own: Offers::default(),
            far: Offers::default(),
            streams: Vec::new(),
            reports: Reports::default(),
            hearing: Hearing::default(),
        }
    }

    /// Whether a message can be this leg's. At a proxy, the legs of a call share their Call-ID.
    pub(crate) fn may_have(&self, signal: &Signal) -> bool {
        self.call_id == signal.call_id
            && self.is_inbound == ((self.from_tag == signal.from_tag) == signal.is_peers_request())
    }

    pub(crate) fn follow(&mut self, signal: &Signal) {
        let (at, is_peers) = (signal.hop.at, !signal.hop.is_sent);
        if is_peers && !signal.user_agent.is_empty() {
            self.user_agent.clone_from(&signal.user_agent);
        }
        if let Some(media) = &signal.media {
            let offers = if is_peers { &mut self.far } else { &mut self.own };
            if !offers.addresses.contains(&media.address) {
                offers.addresses.truncate(MAX_ADDRESSES - 1);
                offers.addresses.insert(0, media.address);
            }
            offers.last = Some(media.clone());
        }
        let is_opening = self.answered.is_none() && signal.cseq == self.cseq;
        match (signal.method.as_str(), signal.status) {
            ("INVITE", None) if self.answered.is_none() => {
                if self.cseq < signal.cseq {
                    (self.cseq, self.status, self.ended, self.has_response) =
                        (signal.cseq, None, None, false);
                }
                if let Some(name) = signal.user_name.as_ref().filter(|_| is_peers && !self.is_phone) {
                    (self.is_phone, self.account) = (true, name.clone());
                }
            }
            ("INVITE", Some(status)) if is_opening => {
                self.has_response = true;
                if (200..300).contains(&status) {
                    (self.status, self.answered, self.ended) = (Some(status), Some(at), None);
                } else if 300 <= status {
                    (self.status, self.ended) = (Some(status), self.ended.or(Some((at, is_peers))));
                }
            }
            ("CANCEL" | "BYE", None) if self.answered.is_none() && self.ended.is_none() => {
                (self.is_cancelled, self.ended) = (true, Some((at, is_peers)));
            }
            ("BYE", None) | ("INVITE" | "UPDATE", Some(481)) => {
                self.ended = self.ended.or(Some((at, is_peers)))
            }
            _ => {}
        }
    }

    /// Whether its last response only asks for a password.
    pub(crate) const fn is_challenged(&self) -> bool {
        matches!(self.status, Some(401 | 407))
    }

    pub(crate) fn is_held(&self) -> bool {
        [&self.own, &self.far].iter().any(|offers| offers.last.as_ref().is_none_or(|media| !media.is_two_way))
    }

    /// Whether audio from this address is the peer's, and no stranger's.
    pub(crate) fn is_peer(&self, address: SocketAddr) -> bool {
        let sent_to = self
            .streams
            .iter()
            .map(|stream| if stream.is_inbound { stream.id.source } else { stream.id.destination });
        self.far
            .addresses
            .iter()
            .copied()
            .chain([self.hop.peer])
            .chain(sent_to)
            .any(|known| known.ip() == address.ip())
    }

    pub(crate) fn count(&mut self, id: StreamId, is_inbound: bool, [before, now]: [&StreamCounts; 2]) {
        let is_it = |stream: &Stream| stream.id == id && stream.is_inbound == is_inbound;
        let in_direction = self.streams.iter().filter(|stream| stream.is_inbound == is_inbound).count();
        if !self.streams.iter().any(is_it) && in_direction < MAX_STREAMS / 2 {
            self.streams.push(Stream::new(id, is_inbound, now.first));
        }
        // The receiver chooses the numbers of the payload types.
        let offers = if is_inbound { [&self.own, &self.far] } else { [&self.far, &self.own] };
        let mut codecs = offers.into_iter().flat_map(|offers| &offers.last).flat_map(|media| &media.codecs);
        let codec = codecs.find(|codec| codec.payload_type == now.payload_type);
        // Streams beyond the bound count towards the last one of their direction.
        let own = self.streams.iter_mut().filter(|stream| stream.is_inbound == is_inbound);
        own.max_by_key(|stream| is_it(stream)).into_iter().for_each(|stream| stream.add(before, now, codec));
        if is_inbound {
            (self.hearing.has_arrived, self.hearing.is_in_silence) = (true, now.is_in_silence);
        } else {
            self.hearing.has_left = true;
        }
    }

    /// Ends a reading. `two_way` is the time since the last one in which audio was to flow both ways.
    pub(crate) fn listen(&mut self, two_way: Duration) {
        self.hearing.troubled += u32::from(self.arrives_troubled());
        let Hearing { has_arrived, has_left, is_in_silence, only_leaving, only_arriving, .. } =
            &mut self.hearing;
        if *has_arrived || *is_in_silence {
            *only_leaving = Duration::ZERO;
        } else if *has_left {
            *only_leaving += two_way;
        }
        if *has_arrived && !*has_left {
            *only_arriving += two_way;
        }
    }

    pub(crate) fn arrives_troubled(&self) -> bool {
        self.hearing.has_arrived
            && self.streams.iter().rfind(|stream| stream.is_inbound).is_some_and(Stream::is_troubled)
    }

    pub(crate) fn is_peer_silent(&self) -> bool {
        (if self.tally(true).packets == 0 { ONE_WAY } else { CUT_OFF }) <= self.hearing.only_leaving
    }

    pub(crate) fn is_system_silent(&self) -> bool {
        self.tally(false).packets == 0 && ONE_WAY <= self.hearing.only_arriving
    }

    /// All audio of one direction.
    pub(crate) fn tally(&self, is_inbound: bool) -> Tally {
        let streams = self.streams.iter().filter(|stream| stream.is_inbound == is_inbound);
        streams.fold(Tally::default(), |sum, stream| sum.plus(stream.total))
    }

    pub(crate) fn shown(&self) -> CallLeg {
        let round_trip_ms = self.reports.round_trip_micros.map(|micros| rounded(micros as f64 / 1_000.0, 1));
        let reported_loss_percent = self.reports.loss_percent().map(|percent| rounded(percent, 2));
        CallLeg {
            call_id: self.call_id.clone(),
            inbound: self.is_inbound,
            side: if self.is_phone { PeerSide::Phone } else { PeerSide::Carrier },
            address: self.hop.peer.ip().to_string(),
            port: self.hop.peer.port(),
            account: self.account.clone(),
            user_agent: self.user_agent.clone(),
            status: self.status,
            encrypted: [&self.own, &self.far]
                .iter()
                .all(|offers| offers.last.as_ref().is_some_and(|media| media.is_encrypted)),
            round_trip_ms,
            reported_loss_percent,
            streams: self
                .streams
                .iter()
                .map(|stream| stream.shown(reported_loss_percent, round_trip_ms))
                .collect(),
        }
    }
}
