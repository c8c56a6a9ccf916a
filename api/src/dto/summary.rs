//! The dashboard's numbers.

use api_types::cluster::{AttackTotals, BlockedNow, Summary};
use log_format::ids::LogIndex;
use log_format::time::Timestamp;
use projections::common::Page;
use projections::model::ReadModels;
use projections::protection::{AttackFilter, AttackOrder, DenylistCounts, KindCount};

use super::attack::attack;
use super::block::{BlockContext, BlockData, block};
use crate::ports::ClusterView;

pub(crate) fn summary(views: &ReadModels, cluster: &ClusterView, now: Timestamp) -> Summary {
    let settings = views.settings.current();
    let context = BlockContext {
        threshold: settings.block_threshold,
        view: cluster,
    };
    let projections::protection::Summary {
        last_hour,
        last_day,
        kept,
        dropped: _,
        blocked,
        per_minute,
        kinds,
        latest,
    } = views.summary(now, Summary::LATEST);
    let page = Page {
        skip: 0,
        take: Summary::LATEST,
    };
    let latest_attacks = views
        .attacks
        .find(&AttackFilter::kept_at(now), AttackOrder::Newest, page);
    let DenylistCounts {
        soft_blocked,
        blocked,
        denied,
    } = blocked;
    let by_type = kinds.iter().map(
        |KindCount {
             attack, last_day, ..
         }| (attack.name().to_owned(), *last_day),
    );
    Summary {
        as_of: LogIndex::get(views.applied()),
        now: now.into(),
        mode: settings.mode.name().into(),
        attacks: AttackTotals {
            last_hour,
            last_24_hours: last_day,
            total: kept,
        },
        blocked_now: BlockedNow {
            dynamic: blocked,
            soft: soft_blocked,
            denied,
            provisional: (!cluster.is_from_log).then_some(cluster.provisional_blocks),
        },
        attacks_per_minute: per_minute.into(),
        by_type: by_type.collect(),
        latest_blocks: latest
            .iter()
            .map(|row| block(BlockData::from_row(row), context))
            .collect(),
        latest_attacks: latest_attacks
            .iter()
            .map(|row| attack(row, cluster, &views.endpoints, &views.attack_context))
            .collect(),
    }
}
