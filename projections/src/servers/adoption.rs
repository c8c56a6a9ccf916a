//! The rules that adopt what another cluster has left: its pool, the servers and snapshots in that
//! pool, and the backups in a repository.

use log_format::event::{
    Dataset, DatasetDefined, Event, PoolRef, Privilege, RecoveryPointKept, RecoveryPointMeasured,
    Retention, ServerAdded, ServerAdopted, SnapshotPurpose, Subject, TaskKind,
};
use log_format::ids::{Epoch, ServerId};

use super::command::{FoundRecoveryPoint, IncomingServer};
use super::reachability::Origin;
use super::{Rules, Servers};
use crate::access::SYSTEM;
use crate::common::Refused;
use crate::copies::{MAX_KEPT_POINTS, MAX_SCHEDULES};
use crate::inventory::{
    Decided, LONGEST_NAME, MAX_FOUND_POINTS, Requirements, check_name, check_path,
};
use crate::networks::name_all_endpoints;

/// The highest epoch of an adopted server. No engine service has counted this far, and enough
/// epochs remain above it.
const MAX_ADOPTED_EPOCH: Epoch = Epoch::new(1 << 48);

impl Servers<'_> {
    /// The name of the dataset that lists the snapshots of an adopted pool.
    /// The 12 leaves room for "from-" and for a suffix of "-" and six characters.
    pub fn adopted_dataset_name(self, place: &PoolRef) -> String {
        let base_name = format!("from-{:.1$}", place.pool, LONGEST_NAME - 12);
        let is_taken = self
            .copies()
            .dataset(&base_name)
            .is_some_and(|other| other.place != *place)
            || self.copies().repository(&base_name).is_some();
        if is_taken {
            format!("{base_name}-{:.6}", place.host.to_string())
        } else {
            base_name
        }
    }
}

impl Rules<'_> {
    pub(crate) fn adopt_pool(self, place: PoolRef, path: String) -> Decided {
        check_path("path", &path)?;
        self.base.check_new_pool(&place)?;
        self.base.start_task(None, place, TaskKind::AdoptPool(path))
    }

    /// Refuses a caller who may not adopt, and a pool that the cluster lacks.
    pub(crate) fn require_adopted_pool(self, place: &PoolRef) -> Result<(), Refused> {
        self.base.rights.require(Privilege::StorageEdit)?;
        self.site_rules().require_all_customers()?;
        self.base.require_pool(place)
    }

    pub(crate) fn adopt_server(
        self,
        place: PoolRef,
        id: ServerId,
        epoch: Epoch,
        new: IncomingServer,
    ) -> Decided {
        self.require_adopted_pool(&place)?;
        self.base.rights.require(Privilege::ServerEdit)?;
        let has_leftover = self
            .inventory()
            .leftovers()
            .any(|(leftover, _)| leftover.server == id);
        if self.inventory().server(id).is_some() || has_leftover || epoch > MAX_ADOPTED_EPOCH {
            let name = self
                .inventory()
                .server(id)
                .map_or(&new.spec.name, |server| &server.profile.name);
            let detail =
                format!("the cluster has {name} already, so this volume is an older one of it");
            return Err(Refused::conflict("already_exists", detail));
        }
        let is_on = new.is_on;
        let manifest_spec = new.spec.clone();
        let mut profile = self.incoming_spec(new, Some(id))?;
        self.servers()
            .avoid_conflicts_with_original(&mut profile, id, false);
        self.network_rules().place_on(
            place.host,
            Requirements {
                pool: Some(&place.pool),
                ..Requirements::of(&profile)
            },
        )?;
        self.require_room_for_server()?;
        self.customers().add_limits_for_quotas(&mut profile);
        self.customer_rules()
            .add_customers_limits(&mut profile, &place, None);
        let subject = Subject {
            id,
            name: profile.name.clone(),
            customer: profile.customer.clone(),
        };
        let naming_events = name_all_endpoints(&profile);
        let reachability_events = self.restore_reachability_events(
            id,
            &profile,
            &manifest_spec,
            Origin::Manifest(Some(id)),
        );
        let added = ServerAdded {
            server: id,
            profile,
            place,
            is_on,
        };
        let adopted = ServerAdopted {
            subject,
            epoch: epoch.max(Epoch::new(1)),
        };
        Ok([added.into(), adopted.into()]
            .into_iter()
            .chain(naming_events)
            .chain(reachability_events)
            .collect())
    }

    pub(crate) fn adopt_points(
        self,
        place: &PoolRef,
        mut found: Vec<FoundRecoveryPoint>,
    ) -> Decided {
        self.require_adopted_pool(place)?;
        found.retain(|copy| {
            self.inventory()
                .point(copy.server, copy.point, place)
                .is_none()
        });
        let name = self.servers().adopted_dataset_name(place);
        let mut events = Vec::new();
        let mut labels = Vec::new();
        for copy in self.checked_copies(found)? {
            let is_in_servers_pool = self
                .inventory()
                .server(copy.server)
                .is_some_and(|server| server.place == *place);
            let label = copy.label.clone().filter(|label| {
                is_in_servers_pool
                    && check_name("label", label).is_ok()
                    && self
                        .copies()
                        .snapshot_by_label(copy.server, label)
                        .is_none()
                    && !labels.contains(&(copy.server, label.clone()))
            });
            // A snapshot in a shared pool's image moves with its server, unlike a backup.
            let is_in_image = self.inventory().is_shared(place);
            if is_in_image && !is_in_servers_pool {
                continue;
            }
            let label = label
                .or_else(|| is_in_image.then(|| format!("adopted-{:.8}", copy.point.to_string())));
            labels.extend(label.clone().map(|label| (copy.server, label)));
            let purpose = label.map_or_else(
                || SnapshotPurpose::Backup(name.clone()),
                SnapshotPurpose::Labelled,
            );
            events.push(
                RecoveryPointKept {
                    point: copy.into_point(place.clone(), purpose),
                }
                .into(),
            );
        }
        if labels.len() < events.len() && self.copies().dataset(&name).is_none() {
            if self.copies().datasets().count() >= MAX_SCHEDULES {
                return Err(Refused::Full("datasets", MAX_SCHEDULES));
            }
            let max_kept = u16::try_from(MAX_KEPT_POINTS).unwrap_or(u16::MAX);
            let retention = Retention {
                last: max_kept,
                daily: max_kept,
                weekly: max_kept,
                monthly: max_kept,
            };
            let dataset = Dataset {
                name,
                place: place.clone(),
                retention,
                tests_each_backup: false,
            };
            events.insert(0, DatasetDefined { dataset }.into());
        }
        Ok(events)
    }

    /// Validates found copies, and sorts them by age.
    fn checked_copies(
        self,
        mut found: Vec<FoundRecoveryPoint>,
    ) -> Result<Vec<FoundRecoveryPoint>, Refused> {
        if found.len() > FoundRecoveryPoint::MAX {
            return Err(Refused::Full(
                "copies in one request",
                FoundRecoveryPoint::MAX,
            ));
        }
        found.sort_by_key(|copy| (copy.taken_at, copy.point));
        found.dedup_by_key(|copy| copy.point);
        found
            .into_iter()
            .map(|copy| self.checked_copy(copy))
            .collect()
    }

    fn checked_copy(self, copy: FoundRecoveryPoint) -> Result<FoundRecoveryPoint, Refused> {
        if self.inventory().points_of(copy.server).len() >= MAX_FOUND_POINTS {
            return Err(Refused::Full("copies of one server", MAX_FOUND_POINTS));
        }
        if self.copies().is_point_of_another(copy.point, copy.server) {
            return Err(Refused::Exists("recovery point", copy.point.to_string()));
        }
        // A manifest must not hand the copies of a known server to another customer. And a copy
        // that is older than its customer belongs to a removed customer of the same name.
        let accounts = self.base.accounts;
        let manifest_customer = &copy.spec.customer;
        let belongs_to_manifest_customer = accounts.has_customer(manifest_customer)
            && accounts.customer_since(manifest_customer) <= copy.taken_at;
        let known_customer = self
            .copies()
            .settings_granted_to(copy.server)
            .map(|spec| &spec.customer);
        let customer = known_customer
            .or(belongs_to_manifest_customer.then_some(manifest_customer))
            .map_or(SYSTEM, String::as_str);
        let spec = self.checked_foreign_spec(&copy.spec, customer)?;
        Ok(FoundRecoveryPoint {
            spec,
            taken_at: copy.taken_at.min(self.base.now.clock),
            ..copy
        })
    }

    /// Records backups that are in a repository but not in the log. Those with unusable settings
    /// are skipped.
    pub(crate) fn record_found_backups(
        self,
        name: &str,
        found: Vec<FoundRecoveryPoint>,
    ) -> Decided {
        let (dataset, state) = self.copy_rules().dataset_with_repository(name)?;
        let is_new = |copy: &FoundRecoveryPoint| {
            !state.expired.contains_key(&copy.point)
                && self
                    .inventory()
                    .points_of(copy.server)
                    .iter()
                    .all(|point| point.id != copy.point)
        };
        let usable = found
            .into_iter()
            .filter(is_new)
            .filter_map(|copy| self.checked_copy(copy).ok());
        let events = self
            .checked_copies(usable.collect())?
            .into_iter()
            .flat_map(|copy| {
                let measured = copy.bytes.map(|bytes| {
                    RecoveryPointMeasured {
                        point: copy.point,
                        bytes,
                    }
                    .into()
                });
                let point = copy.into_point(
                    dataset.place.clone(),
                    SnapshotPurpose::Backup(name.to_owned()),
                );
                [Event::from(RecoveryPointKept { point })]
                    .into_iter()
                    .chain(measured)
            });
        Ok(events.collect())
    }
}
