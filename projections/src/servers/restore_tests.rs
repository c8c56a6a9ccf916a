//! The rules that start restore tests: on request, and for the backups that are due.

use log_format::event::{Event, Privilege, RecoveryPoint, TaskKind};
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use log_format::time::Timestamp;

use super::Rules;
use crate::inventory::{Decided, Requirements};

impl Rules<'_> {
    /// Starts the restore test that has waited longest. If its host has no capacity for it, the
    /// other waiting tests are tried in rotation.
    pub(crate) fn start_backup_test(self) -> Option<Vec<Event>> {
        let now = self.base.now.clock;
        let due = self.copies().backups_to_test(self.base.now.clock);
        let rotation_index =
            (now.since(Timestamp::ZERO).as_secs() as usize).checked_rem(due.len())?;
        due.iter()
            .min_by_key(|(at, _)| at)
            .into_iter()
            .chain(due.get(rotation_index))
            .find_map(|(_, backup)| {
                let place = self
                    .place_for_copy_of(
                        backup,
                        Requirements {
                            nics: &[],
                            ..Requirements::of(&backup.profile)
                        },
                    )
                    .ok()?;
                self.base
                    .require_memory(place.host, backup.profile.memory_bytes, 0)
                    .ok()?;
                let is_free = self.copies().has_time_for_restore_test(place.host, now)
                    && !self.inventory().is_nearly_full(&place);
                is_free.then(|| self.start_test_boot(backup).ok())?
            })
    }

    pub(crate) fn start_test_boot(self, point: &RecoveryPoint) -> Decided {
        let place = self.place_for_copy_of(
            point,
            Requirements {
                nics: &[],
                ..Requirements::of(&point.profile)
            },
        )?;
        self.customer_rules()
            .require_room_for_restore_test(point, &place)?;
        self.base.start_task(
            Some(self.copies().subject_of(point)),
            place,
            TaskKind::RestoreTest { point: point.id },
        )
    }

    pub(crate) fn restore_test_on_host(self, id: ServerId, host: HostId) -> Decided {
        let server = self.base.server(id, Privilege::ServerTakeover)?;
        self.start_test_boot(self.find_replica(server, host, None)?)
    }

    pub(crate) fn restore_test(self, point: RecoveryPointId) -> Decided {
        let point = self.find_point(point)?;
        self.base.rights.require(Privilege::ServerEdit)?;
        self.start_test_boot(point)
    }
}
