//! Reads the tracker that 0.1.0 has saved, so that an upgraded host knows its phones and calls.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ipnet::IpNet;
use log_format::codec::decode_state;
use log_format::event::Text;
use log_format::ids::ServerId;
use log_format::time::Timestamp;
use serde::Deserialize;

use super::{System, Tracker};
use crate::service::TrunkState;
use crate::service::activity::{Grant, TrunkStep};
use crate::service::calls::CallsOfFormat1;
use crate::service::completeness::CompletenessOfFormat1;
use crate::service::ids::{self, Id};
use crate::service::phones::Phones;
use crate::service::trunks::Trunks;

const FORMAT: &[u8] = b"phones 1";
/// How long after the end of its registration a trunk was to be forgotten.
const TRUNK_KEPT: Duration = Duration::from_secs(20);

#[derive(Deserialize)]
struct SavedTracker {
    systems: BTreeMap<IpAddr, SavedSystem>,
    named: Vec<(IpNet, Timestamp)>,
    began_at: Timestamp,
    heard_at: Timestamp,
    _swept_at: Timestamp,
    _is_interrupted: bool,
    _has_changed: bool,
}

#[derive(Deserialize)]
struct SavedSystem {
    owner: Option<ServerId>,
    #[serde(rename = "sight")]
    completeness: CompletenessOfFormat1,
    phones: Vec<SavedPhone>,
    calls: CallsOfFormat1,
    trunks: Vec<SavedTrunk>,
    served: Option<(Timestamp, u16)>,
    _sent_at: Option<Timestamp>,
    _asked: Option<(Timestamp, bool)>,
}

#[derive(Deserialize)]
struct SavedPhone {
    record: Id,
    contact: Id,
    account: Text,
    address: SocketAddr,
    user_agent: Text,
    until: Timestamp,
    refreshed_at: Timestamp,
    period: u32,
}

#[derive(Deserialize)]
struct SavedTrunk {
    id: Id,
    registrar: Text,
    state: Option<(TrunkState, Timestamp)>,
    _waits_since: Option<Timestamp>,
    _refusal: Option<(u16, Timestamp)>,
    asked_at: Timestamp,
    forget_at: Timestamp,
}

/// `None` if the bytes are damaged or of another format.
pub(super) fn read(bytes: &[u8]) -> Option<Tracker> {
    let (state, checksum) = bytes.split_last_chunk()?;
    if ids::of(&[FORMAT, state]).to_le_bytes() != *checksum {
        return None;
    }
    let SavedTracker {
        systems,
        named,
        began_at,
        heard_at,
        ..
    } = decode_state(state).ok()?;
    let system = |saved: SavedSystem| System {
        completeness: saved.completeness.into(),
        phones: phones(saved.phones, heard_at),
        calls: saved.calls.into(),
        trunks: trunks(saved.trunks, heard_at),
        served: saved.served,
        ..System::new(saved.owner, None)
    };
    let systems = systems
        .into_iter()
        .map(|(address, saved)| (address, system(saved)))
        .collect();
    Some(Tracker {
        systems,
        named,
        began_at,
        heard_at,
        ..Tracker::default()
    })
}

fn whole_seconds(time: Duration) -> u32 {
    u32::try_from(time.as_secs()).unwrap_or(u32::MAX)
}

/// Rebuilds the phones by replaying each one's last two REGISTERs, which also give its refresh
/// period.
fn phones(mut saved: Vec<SavedPhone>, heard_at: Timestamp) -> Phones {
    let mut phones = Phones::default();
    saved.sort_by_key(|phone| phone.refreshed_at);
    for SavedPhone {
        record,
        contact,
        account,
        address,
        user_agent,
        until,
        refreshed_at,
        period,
    } in saved
    {
        let seconds = whole_seconds(until.since(refreshed_at));
        let grant = Grant {
            contact,
            account,
            address,
            user_agent,
            seconds,
            connection: None,
            is_refresh: true,
        };
        phones.grant(
            record,
            grant.clone(),
            false,
            refreshed_at.before(Duration::from_secs(period.into())),
        );
        phones.grant(record, grant, false, refreshed_at);
    }
    // Whether a lapsed phone comes and goes was not saved, so its office is not missed.
    phones.exempt(Timestamp::ZERO, heard_at);
    phones
}

/// Rebuilds the trunks by replaying each one's first and last attempt with its present outcome. The
/// account was not saved.
fn trunks(saved: Vec<SavedTrunk>, heard_at: Timestamp) -> Trunks {
    let mut trunks = Trunks::default();
    for SavedTrunk {
        id,
        registrar,
        state,
        asked_at,
        forget_at,
        ..
    } in saved
    {
        let Some((state, since)) = state else {
            continue;
        };
        let seconds = whole_seconds(forget_at.before(TRUNK_KEPT).since(asked_at));
        for at in [since, asked_at] {
            trunks.step(
                id,
                TrunkStep::Asked {
                    registrar: registrar.clone(),
                    account: Text::new(b""),
                },
                at,
            );
            match state {
                TrunkState::Registered => trunks.step(id, TrunkStep::Accepted { seconds }, at),
                TrunkState::Refused(status) => trunks.step(id, TrunkStep::Refused { status }, at),
                TrunkState::Unanswered | TrunkState::Expired => {}
            }
        }
    }
    trunks.settle(heard_at);
    trunks
}
