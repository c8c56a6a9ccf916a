//! The keys by which calls and messages are found. Each is a letter and a value, between tabs;
//! docs/internals/calls.md lists them.

use std::collections::{BTreeMap, BTreeSet};

use api_types::compute::{
    AudioState, Blame, CallFilter, CallLeg, CallRecord, CallState, PeerSide, QualityPoint,
    TracedMessage,
};
use log_format::time::Timestamp;

use crate::rating::STRETCH;
use crate::timeline::MIN_PACKETS;
use crate::{failure, micros};

/// The number of leading digits of an id that encode the milliseconds since 1970, and its total
/// number of digits.
const TIME_DIGITS: usize = 11;
const ID_DIGITS: usize = 16;
/// A number of this length may have been typed with another prefix than it was dialled.
const FULL_NUMBER_DIGITS: usize = 7;

/// A call's contribution to the statistics of one of its peers, or of its system if the side is
/// `None`.
pub(crate) type QualityShare<'a> = (Option<PeerSide>, &'a str, QualityPoint);

pub(crate) fn call_id(began: Timestamp, sip_call_id: &str) -> String {
    format!(
        "{}{:05x}",
        CallRecord::id_prefix(micros(began)),
        crc32fast::hash(sip_call_id.as_bytes()) >> 12
    )
}

/// When the call with this id has begun, in microseconds.
pub(crate) fn start_time_of(id: &str) -> Option<u64> {
    if id.len() != ID_DIGITS {
        return None;
    }
    Some(u64::from_str_radix(id.get(..TIME_DIGITS)?, 16).ok()? * 1_000)
}

pub(crate) fn dialog_key(sip_call_id: &str) -> String {
    format!("c{:x}", crc32fast::hash(sip_call_id.as_bytes()))
}

pub(crate) fn quality_shares(call: &CallRecord) -> Vec<QualityShare<'_>> {
    let point = |is_bad: bool, mos: Option<f64>| QualityPoint {
        calls: 1,
        failed: matches!(call.state, CallState::Failed | CallState::Dropped).into(),
        bad: is_bad.into(),
        measured: mos.is_some().into(),
        mos,
        ..QualityPoint::default()
    };
    let is_peer_blamed = matches!(call.blame, Some(Blame::Phone | Blame::Carrier));
    let culprit = if is_peer_blamed {
        call.finding.as_ref()
    } else {
        None
    };
    let mut peers = BTreeMap::<_, (bool, Option<f64>)>::new();
    for (position, leg) in call.legs.iter().enumerate() {
        let (is_bad, mos) = peers
            .entry((leg.side.clone(), leg.address.as_str()))
            .or_default();
        *is_bad |= culprit.is_some_and(|found| found.leg == position);
        let blamed_mos = if *is_bad { call.mos } else { None };
        *mos = [*mos, call.mos.and(arriving_mos(leg)), blamed_mos]
            .into_iter()
            .flatten()
            .reduce(f64::min);
    }
    let peers = peers
        .into_iter()
        .map(|((side, address), (is_bad, mos))| (Some(side), address, point(is_bad, mos)));
    [(None, "", point(call.blame.is_some(), call.mos))]
        .into_iter()
        .chain(peers)
        .collect()
}

/// The MOS of the audio from a leg's peer; `None` if too little has arrived, or it has stopped.
fn arriving_mos(leg: &CallLeg) -> Option<f64> {
    let has_stopped = leg.timeline.iter().any(|stretch| {
        let seconds = u64::from(stretch.until_second.saturating_sub(stretch.from_second));
        stretch.inbound && stretch.state == AudioState::Missing && seconds >= STRETCH.as_secs()
    });
    let arrived = leg
        .streams
        .iter()
        .filter(|stream| stream.inbound)
        .max_by_key(|stream| stream.packets)?;
    (!has_stopped && u64::from(arrived.packets) >= MIN_PACKETS).then_some(arrived.mos)
}

/// The index keys of a call. A preliminary record gets only keys that the final record will have
/// too, and counts in no statistic.
pub(crate) fn keys_of_call(call: &CallRecord, is_final: bool) -> String {
    let mut keys = BTreeSet::from([format!("n{}", call.from), format!("n{}", call.to)]);
    keys.extend(
        call.legs
            .iter()
            .flat_map(|leg| [format!("a{}", leg.account), dialog_key(&leg.call_id)]),
    );
    let numbers = call
        .legs
        .iter()
        .flat_map(|leg| [&leg.from, &leg.to, &leg.dialled]);
    keys.extend(
        numbers
            .filter(|number| !number.is_empty())
            .map(|number| format!("n{number}")),
    );
    if is_final {
        if failure::is_failed(call) {
            keys.insert("f".to_owned());
        }
        let failed = call
            .legs
            .iter()
            .filter(|leg| !leg.inbound && failure::has_failed(leg));
        keys.extend(
            failed
                .flat_map(|leg| [&leg.account, &leg.to])
                .map(|failed| format!("x{failed}")),
        );
        keys.extend(call.blame.as_ref().map(|_| "b".to_owned()));
        keys.extend(
            quality_shares(call)
                .into_iter()
                .map(|(side, address, point)| {
                    let side =
                        side.map_or('s', |side| if side == PeerSide::Phone { 'p' } else { 't' });
                    format!(
                        "q{side}{}{}{:03.0}{address}",
                        point.failed,
                        point.bad,
                        point.mos.unwrap_or(0.0) * 100.0
                    )
                }),
        );
    }
    index_line(&call.id, keys)
}

/// Whether these are the keys of a call's final record.
pub(crate) fn is_final_record(keys: &str) -> bool {
    keys.contains("\tqs")
}

/// Parses a key for statistics: `q`, the side, the flags for failed and bad, three digits of the
/// MOS, and the address.
pub(crate) fn read_share(key: &str) -> Option<QualityShare<'_>> {
    let (&[b'q', side, failed, bad], _) = key.as_bytes().split_first_chunk()? else {
        return None;
    };
    let mos = key
        .get(4..7)?
        .parse::<u16>()
        .ok()
        .filter(|mos| *mos > 0)
        .map(|mos| f64::from(mos) / 100.0);
    let failed = (failed == b'1').into();
    let bad = (bad == b'1').into();
    let measured = mos.is_some().into();
    let side = (side != b's').then_some(if side == b'p' {
        PeerSide::Phone
    } else {
        PeerSide::Carrier
    });
    Some((
        side,
        key.get(7..)?,
        QualityPoint {
            calls: 1,
            failed,
            bad,
            measured,
            mos,
            ..QualityPoint::default()
        },
    ))
}

/// The index keys of a batch of messages. They begin with the time of the newest message.
pub(crate) fn keys_of_messages(messages: &[TracedMessage]) -> String {
    let keys = messages.iter().flat_map(|message| {
        [
            format!("a{}", message.account),
            dialog_key(&message.call_id),
        ]
    });
    index_line(
        &messages
            .iter()
            .map(|message| message.micros)
            .max()
            .unwrap_or(0)
            .to_string(),
        keys.collect(),
    )
}

fn index_line(first: &str, keys: BTreeSet<String>) -> String {
    keys.into_iter().fold(format!("{first}\t"), |line, key| {
        line + &key.replace(['\t', '\n'], " ") + "\t"
    })
}

/// A search filter, translated into index keys.
pub(crate) struct KeyFilter<'a> {
    pub(crate) filter: &'a CallFilter,
    number: Option<String>,
    dialog: Option<String>,
}

impl<'a> KeyFilter<'a> {
    pub(crate) fn new(filter: &'a CallFilter) -> Self {
        let dialog = filter
            .call
            .as_deref()
            .filter(|call| start_time_of(call).is_none())
            .map(dialog_key);
        Self {
            filter,
            number: filter.number.as_deref().map(normalize_number),
            dialog,
        }
    }

    /// A substring that the keys of all matching calls contain.
    pub(crate) fn needle(&self) -> String {
        let CallFilter {
            call,
            account,
            failed,
            bad,
            ..
        } = self.filter;
        let flag = if *bad {
            "\tb\t"
        } else if *failed {
            "\tf\t"
        } else {
            ""
        };
        let account = account.as_ref().map(|account| format!("{account}\t"));
        [&self.dialog, call, &self.number, &account]
            .into_iter()
            .find_map(Clone::clone)
            .unwrap_or(flag.to_owned())
    }

    /// The id of the call with these keys, if it is wanted.
    pub(crate) fn id_if_matching<'k>(&self, keys: &'k str) -> Option<&'k str> {
        let CallFilter {
            call,
            account,
            failed,
            bad,
            since_micros,
            before,
            ..
        } = self.filter;
        let (id, keys) = keys.split_once('\t')?;
        let values = |letter: char| {
            keys.split('\t')
                .filter_map(move |key| key.strip_prefix(letter))
        };
        // A phone that has not rung is found although another one has answered.
        let is_searched_for = |candidate: &str| {
            account.as_deref() == Some(candidate)
                || self
                    .number
                    .as_deref()
                    .is_some_and(|number| candidate.contains(number))
        };
        let fits = before.as_deref().is_none_or(|before| id < before)
            && *since_micros <= start_time_of(id)?
            && call.as_deref().is_none_or(|call| call == id || keys.split('\t').any(|key| Some(key) == self.dialog.as_deref()))
            && (!failed || values('f').next().is_some() || values('x').any(is_searched_for))
            && (!bad || values('b').next().is_some())
            && self.number.as_deref().is_none_or(|number| values('n').chain(values('x')).any(|candidate| candidate.contains(number)))
            // A call to an account that is not registered has no leg of it.
            && account.as_deref().is_none_or(|account| values('a').chain(values('n')).any(|candidate| candidate == account));
        fits.then_some(id)
    }
}

/// Strips the punctuation and leading zeros from a typed telephone number.
fn normalize_number(input: &str) -> String {
    let digits = input
        .replace("(0)", "")
        .replace(['+', ' ', '\u{a0}', '-', '/', '(', ')', '.'], "");
    match digits.len() {
        _ if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) => {
            input.to_owned()
        }
        ..FULL_NUMBER_DIGITS => digits,
        // The code of a country has up to three digits, and a national call leaves it out.
        length if input.starts_with('+') && length > FULL_NUMBER_DIGITS + 3 => {
            digits.chars().skip(3).collect()
        }
        _ => digits.trim_start_matches('0').to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prefix_of_the_next_millisecond_comes_after_the_calls_until_a_time() {
        let id_at = |seconds| call_id(Timestamp::from_seconds(seconds), "a call");
        let bound = CallRecord::id_prefix(1_800_000_000_001_000);
        assert!(id_at(1_799_999_999) < bound && id_at(1_800_000_000) < bound);
        assert!(bound < id_at(1_800_000_001));
    }
}
