//! Extracts statistics and persistent faults from the call records for the health monitor.

use api_types::compute::{PeerSide, QualitySeries, RecentCalls, Service};
use calls::Streak;
use log_format::outcomes::{AudioOutcomes, Outcome};
use projections::common::AlertKind;
use projections::customers::RecordedSystem;
use projections::inventory::AlertTarget;

use super::phones::Blocks;
use crate::runtime::sensing::calls::{CallRecords, RecordingSettings};

/// Adds a system's failing accounts and recent calls to its service. Returns the audio quality of
/// its calls, and the last hour's quality for its offices and trunks.
pub(super) fn add_call_facts(
    blocks: Blocks<'_>,
    records: &CallRecords,
    system: RecordedSystem,
    target: &AlertTarget,
    service: &mut Service,
) -> (AudioOutcomes, Vec<QualitySeries>) {
    let mut recordings = records.recordings();
    let now = blocks.host.clocks.system();
    let Some(recording) = recordings.systems.get_mut(&system) else {
        return Default::default();
    };
    service.failing_accounts = recording
        .ledger
        .accounts
        .failing(now)
        .iter()
        .map(|account| u32::from(!account.stranger))
        .sum();
    if !RecordingSettings::of(blocks.views, system).is_some_and(|settings| settings.keeps_calls()) {
        return Default::default();
    }
    for (kind, side) in [
        (AlertKind::AudioServer, None),
        (AlertKind::AudioOffice, Some(PeerSide::Phone)),
        (AlertKind::AudioCarrier, Some(PeerSide::Carrier)),
    ] {
        apply_dismissal(blocks, target, kind, recording.trend.streaks(side));
    }
    let (overall, peers): (Vec<_>, _) = recording
        .trend
        .last_hour(now)
        .into_iter()
        .partition(|series| series.side.is_none());
    let total = overall
        .into_iter()
        .flat_map(|series| series.points)
        .next()
        .unwrap_or_default();
    service.recent_calls = Some(RecentCalls {
        calls: total.calls,
        failed: total.failed,
        bad: total.bad,
        mos: total.mos,
    });
    (recording.trend.outcomes(), peers)
}

pub(super) fn uplink_audio_outcome(blocks: Blocks<'_>, records: &CallRecords) -> Outcome<u32> {
    let uplink = &mut records.recordings().uplink;
    apply_dismissal(
        blocks,
        &AlertTarget::host(blocks.host.identity.host, ""),
        AlertKind::AudioUplink,
        [&mut *uplink].into_iter(),
    );
    uplink.outcome.clone()
}

/// Dismisses these streaks if a user has dismissed their alert.
fn apply_dismissal<'a>(
    blocks: Blocks<'_>,
    target: &AlertTarget,
    kind: AlertKind,
    streaks: impl Iterator<Item = &'a mut Streak>,
) {
    let log = &blocks.views.mail.alerts;
    if log.has_dismissals()
        && let Some(at) = log.dismissed_at(&target.id(kind), blocks.now)
    {
        for streak in streaks {
            streak.dismiss(at);
        }
    }
}
