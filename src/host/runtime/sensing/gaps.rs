//! Decides whether a server is between calls. The count of its SIP dialogs is not enough: the count
//! may be unknown, and a PBX that has died ends none of its dialogs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Mutex;
use std::time::Duration;

use engine_protocol::audio::{ServerAudio, StreamCounts};
use engine_protocol::{EngineRequest, EngineResponse};
use engines::Client;
use log_format::ids::ServerId;
use tokio::time::{sleep, timeout};

use crate::runtime::locks::lock;

/// A stream that has announced no silence is over after this long without a packet.
const STREAM_ENDS_MICROS: u64 = 1_000_000;
/// A stream that has announced silence is over after this long, since its sender may have died
/// during the silence.
const SILENCE_ENDS_MICROS: u64 = 60_000_000;
/// Even a call with the lowest bit rate sends more than this many bytes within `QUIET_TIME`.
const QUIET_BYTES: u64 = 600;
const QUIET_TIME: Duration = Duration::from_millis(400);
/// How many polls in a row must be quiet. Together they are longer than a pause between two spoken
/// words.
const QUIET_POLLS: u32 = 5;
const ENGINE_TIMEOUT: Duration = Duration::from_secs(8);

/// What the sensors know of a server's dialogs.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Calls {
    None,
    Some,
    /// The count is unknown for an hour after a gap in the capture, and always with TLS.
    Unknown,
}

/// The latest findings of other background tasks about the audio and the health checks of this
/// host's servers.
#[derive(Default)]
pub(crate) struct CallGapDetector {
    /// Whether each server sends RTP. Servers whose streams are not all counted have no entry.
    sends_rtp: Mutex<BTreeMap<ServerId, bool>>,
    failing_checks: Mutex<BTreeSet<ServerId>>,
}

impl CallGapDetector {
    /// Records a reading of the kernel's audio counters, given with the addresses of each server.
    pub(crate) fn record_audio<'a>(
        &self,
        readings: impl Iterator<Item = (&'a ServerAudio, &'a [IpAddr])>,
    ) {
        let known = readings
            .filter_map(|(audio, addresses)| Some((audio.server, sends_rtp(audio, addresses)?)));
        *lock(&self.sends_rtp) = known.collect();
    }

    pub(crate) fn set_failing_checks(&self, servers: BTreeSet<ServerId>) {
        *lock(&self.failing_checks) = servers;
    }

    /// Whether a server could stop now without cutting a call.
    pub(crate) async fn is_idle(&self, engines: &Client, server: ServerId, calls: Calls) -> bool {
        let fails_check = lock(&self.failing_checks).contains(&server);
        match calls {
            Calls::None if !fails_check => true,
            Calls::Some if !fails_check => false,
            Calls::None | Calls::Some | Calls::Unknown => {
                self.sends_no_audio(engines, server).await
            }
        }
    }

    /// Whether a server that fails its health check may be restarted. It may not if it sends audio:
    /// then either the check is wrong, or calls still work although a part of the PBX hangs.
    pub(crate) async fn stays_quiet(&self, engines: &Client, server: ServerId) -> bool {
        for _ in 0..QUIET_POLLS {
            if !self.sends_no_audio(engines, server).await {
                return false;
            }
        }
        true
    }

    /// Whether a server sends no audio. Where streams are not counted, the server must briefly send
    /// less than the audio of a single call, which a server with many phones seldom does.
    async fn sends_no_audio(&self, engines: &Client, server: ServerId) -> bool {
        let counted = lock(&self.sends_rtp).get(&server).copied();
        if let Some(sends) = counted {
            return !sends;
        }
        let Some(before) = sent_bytes(engines, server).await else {
            return false;
        };
        sleep(QUIET_TIME).await;
        sent_bytes(engines, server)
            .await
            .is_some_and(|after| after.abs_diff(before) < QUIET_BYTES)
    }
}

/// The bytes that a server has sent; `None` if the engine service does not answer. A server without
/// a NIC has sent nothing.
async fn sent_bytes(engines: &Client, server: ServerId) -> Option<u64> {
    let answer = timeout(
        ENGINE_TIMEOUT,
        engines.execute(EngineRequest::Counters(vec![server])),
    )
    .await;
    let Ok(Ok(EngineResponse::Counters(all_counters))) = answer else {
        return None;
    };
    all_counters
        .first()
        .map(|(_, counters)| counters.sent_bytes.unwrap_or_default())
}

/// Whether a server sends RTP; `None` if its stream could be among the uncounted ones. Received
/// packets are ignored, since phones keep sending to a dead server.
fn sends_rtp(audio: &ServerAudio, addresses: &[IpAddr]) -> Option<bool> {
    let is_active = |counts: &StreamCounts| {
        let pause = if counts.is_in_silence {
            SILENCE_ENDS_MICROS
        } else {
            STREAM_ENDS_MICROS
        };
        audio.now <= counts.last + pause
    };
    let sends = audio
        .streams
        .iter()
        .any(|(id, counts)| !addresses.contains(&id.destination.ip()) && is_active(counts));
    (sends || !audio.is_partial).then_some(sends)
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr};
    use std::path::PathBuf;

    use engine_protocol::audio::StreamId;

    use super::*;

    const PBX: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 1, 0, 2));
    const PHONE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 7));
    const NOW: u64 = 100_000_000;

    fn stream(from: IpAddr, to: IpAddr, seconds_ago: u64, is_in_silence: bool) -> ServerAudio {
        let id = StreamId {
            source: SocketAddr::new(from, 4_000),
            destination: SocketAddr::new(to, 4_000),
            ssrc: 1,
        };
        let counts = StreamCounts {
            last: NOW - seconds_ago * 1_000_000,
            is_in_silence,
            ..StreamCounts::default()
        };
        ServerAudio {
            now: NOW,
            streams: vec![(id, counts)],
            ..ServerAudio::default()
        }
    }

    fn seen(audio: &ServerAudio, fails_check: bool) -> CallGapDetector {
        let gaps = CallGapDetector::default();
        gaps.record_audio([(audio, [PBX].as_slice())].into_iter());
        gaps.set_failing_checks(fails_check.then_some(audio.server).into_iter().collect());
        gaps
    }

    fn absent_engines() -> Client {
        Client::at(PathBuf::from("/nonexistent"))
    }

    async fn is_idle(audio: &ServerAudio, fails_check: bool, calls: Calls) -> bool {
        seen(audio, fails_check)
            .is_idle(&absent_engines(), audio.server, calls)
            .await
    }

    #[tokio::test]
    async fn a_dead_server_is_idle_although_a_phone_still_sends_to_it() {
        let received = stream(PHONE, PBX, 0, false);
        assert!(is_idle(&received, true, Calls::Some).await);
        assert!(
            !is_idle(&received, false, Calls::Some).await,
            "one that passes its check has that call"
        );
    }

    #[tokio::test]
    async fn a_check_that_is_wrong_makes_no_gap_while_rtp_flows() {
        for calls in [Calls::None, Calls::Some, Calls::Unknown] {
            assert!(
                !is_idle(&stream(PBX, PHONE, 0, false), true, calls).await,
                "{calls:?}"
            );
            assert!(
                is_idle(&stream(PBX, PHONE, 2, false), true, calls).await,
                "{calls:?}"
            );
        }
    }

    #[tokio::test]
    async fn a_server_that_sends_rtp_is_not_restarted() {
        for (audio, may_restart) in [
            (stream(PBX, PHONE, 0, false), false),
            (stream(PHONE, PBX, 0, false), true),
        ] {
            assert_eq!(
                seen(&audio, true)
                    .stays_quiet(&absent_engines(), audio.server)
                    .await,
                may_restart
            );
        }
    }

    #[tokio::test]
    async fn an_announced_silence_is_a_call_but_not_for_ever() {
        assert!(!is_idle(&stream(PBX, PHONE, 30, true), false, Calls::Unknown).await);
        assert!(is_idle(&stream(PBX, PHONE, 61, true), false, Calls::Unknown).await);
    }

    #[tokio::test]
    async fn a_server_whose_audio_is_unknown_is_not_idle() {
        let partial = ServerAudio {
            is_partial: true,
            ..stream(PBX, PHONE, 2, false)
        };
        assert!(!is_idle(&partial, true, Calls::Some).await);
    }
}
