//! A shared pool: each server has an image in Ceph, which holds a pool of `btrfs` or `qcow2` for
//! that server alone. See docs/internals/fencing.md.
//!
//! Only one host may write an image. A host *claims* the server in an epoch, and *fences* the Ceph
//! clients of the other hosts, which Ceph then refuses.

mod adoption;
mod ceph;
mod claims;
mod device;
pub(super) mod disk;
mod health;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use engine_protocol::{Attachment, EpochToken, OrphanedImage, Password};
use log_format::event::{CephPool, EngineKind, Problem};
use log_format::ids::{Epoch, ServerId};
use serde::{Deserialize, Serialize};

use self::ceph::Ceph;
use self::claims::Claims;
use self::device::Device;
pub(super) use self::device::missing_prerequisite;
use super::btrfs::Btrfs;
use super::locks::{Guard, Locks};
use super::qcow2::Qcow2;
use super::{Capacity, VolumeStore};
use crate::context::CallContext;
use crate::problem::{failed, invalid};
use crate::records::held;
use crate::{files, records};

const RECORD_FILE: &str = "image.json";
/// The base size of an image, to which twice the size of its server's disk is added. An image
/// occupies only what is written, but a larger one takes longer to remove.
const BASE_BYTES: u64 = 64 << 30;
const MAX_DISK_BYTES: u64 = 1 << 46;
/// How long an unmount waits for a Ceph that has just answered.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(600);

/// The record of an image. It exists while the image is this host's, also across a reboot.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Record {
    epoch: Epoch,
    /// The epoch in which the present client was opened.
    opened_in: Epoch,
    engine: EngineKind,
    bytes: u64,
    #[serde(rename = "is_drill")]
    is_restore_test: bool,
    stage: Stage,
}

/// The stage of an image on this host.
///
/// ```text
/// New ──connected──> Used ──volume removed──> Left ──last snapshot removed──> Removed
///                     └──volume removed, no snapshots────────────────────────────┘
/// ```
///
/// An image that is taken over from a removed host begins as `Left` or `Removed`. Attaching an
/// image makes it `New` or `Used` again.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Stage {
    /// The image may have to be made.
    New,
    Used,
    /// The volume was removed. The image is removed together with its last snapshot.
    Left,
    /// The image holds nothing that is to be kept.
    Removed,
}

/// A callback that stops the server which runs from an image.
pub type EndGuest<'a> = &'a dyn Fn() -> Result<(), Problem>;

/// A pool of Ceph, with the images that this host has.
pub struct SharedPool {
    ceph: Ceph,
    stores: Mutex<BTreeMap<ServerId, Arc<dyn VolumeStore>>>,
    locks: Locks<ServerId>,
    health: Mutex<health::Health>,
}

impl SharedPool {
    /// Tests the access in a folder beside `folder`, and keeps it if `check_location` accepts the
    /// pool's location. An existing pool gets the new monitors and key.
    pub(super) fn make(
        folder: &Path,
        access: &CephPool,
        key: &Password,
        check_location: impl FnOnce(&str) -> Result<(), Problem>,
    ) -> Result<String, Problem> {
        let trial = folder.with_extension("trial");
        let verified = Ceph::set_up(&trial, access, key).and_then(|ceph| {
            let to_refusal = |problem| ceph.explain_failure(key, "an image of ", problem);
            device::test_image_access(&ceph)
                .map_err(to_refusal)
                .map(|()| ceph.clone())
        });
        let mut ceph = files::remove(&trial).and(verified)?;
        check_location(&ceph.location())?;
        match Ceph::open(folder) {
            Ok(old) if old.location() == ceph.location() && old.access.user == access.user => {
                ceph.host = old.host
            }
            Ok(old) => {
                return Err(invalid(format!(
                    "this name is that of {}, as client.{}; choose another",
                    old.location(),
                    old.access.user
                )));
            }
            Err(_) => {}
        }
        ceph.folder = folder.to_owned();
        ceph.save(key).map(|()| ceph.location())
    }

    /// Whether a folder is that of a shared pool.
    pub(super) fn exists_in(folder: &Path) -> bool {
        folder.join(ceph::SETTINGS_FILE).exists()
    }

    /// Opens a pool from its folder, without contacting Ceph.
    pub(super) fn open(folder: &Path) -> Result<Self, Problem> {
        Ok(Self {
            ceph: Ceph::open(folder)?,
            stores: Mutex::default(),
            locks: Locks::new(),
            health: Mutex::default(),
        })
    }

    fn folder(&self, server: ServerId) -> PathBuf {
        self.ceph.folder.join(server.to_string())
    }

    fn device(&self, server: ServerId) -> Device<'_> {
        Device {
            ceph: &self.ceph,
            image: format!("palisade-{server}"),
            folder: self.folder(server),
        }
    }

    const fn claims(&self, server: ServerId) -> Claims<'_> {
        Claims {
            ceph: &self.ceph,
            server,
        }
    }

    fn lock(&self, server: ServerId) -> Result<Guard<'_, ServerId>, Problem> {
        self.locks.acquire(server, &CallContext::default())
    }

    fn read_record(&self, server: ServerId) -> Result<Option<Record>, Problem> {
        records::read(&self.folder(server).join(RECORD_FILE))
    }

    fn save(&self, server: ServerId, record: Record) -> Result<(), Problem> {
        files::make_folder(&self.folder(server))?;
        records::write(&self.folder(server).join(RECORD_FILE), &record)
    }

    /// Whether a server's image is this host's.
    pub fn has_image(&self, server: ServerId) -> bool {
        self.folder(server).join(RECORD_FILE).exists()
    }

    /// The servers of which this host has anything.
    pub(crate) fn servers(&self) -> Vec<ServerId> {
        files::list_names(&self.ceph.folder)
            .unwrap_or_default()
            .iter()
            .filter_map(|name| ServerId::parse(name))
            .collect()
    }

    pub(crate) fn open_servers(&self) -> Vec<ServerId> {
        held(&self.stores).keys().copied().collect()
    }

    pub(crate) fn is_mounted(&self, server: ServerId) -> bool {
        self.device(server).mounted().is_some()
    }

    /// The store in a server's image. After a reboot this connects the image again, unless another
    /// host has claimed it.
    pub fn store(&self, server: ServerId) -> Result<Arc<dyn VolumeStore>, Problem> {
        // Each call into a stalled file system would cost a thread until Ceph is back.
        if let Some(code) = held(&self.health).refusal {
            return Err(Problem::new(
                code,
                "Ceph takes no writes; see `palisade alerts`",
            ));
        }
        let open_store = held(&self.stores).get(&server).cloned();
        open_store.map_or_else(
            || self.lock(server).and_then(|_lock| self.connect(server)),
            Ok,
        )
    }

    /// Claims a server's images, and returns the clients that are fenced.
    pub fn fence(&self, EpochToken { server, epoch }: EpochToken) -> Result<Vec<String>, Problem> {
        let _lock = self.lock(server)?;
        let claims = self.claims(server);
        claims.fence_others(epoch, claims.claim(epoch)?)
    }

    /// Claims an image for this host, and connects it. A running guest is stopped if another host
    /// may have written meanwhile. If no guest runs, the image is grown as needed.
    pub fn attach(
        &self,
        attachment: &Attachment,
        end_guest: Option<EndGuest<'_>>,
    ) -> Result<(), Problem> {
        let Attachment {
            epoch_token: EpochToken { server, epoch },
            engine,
            disk_bytes,
            is_new,
            is_restore_test,
            ..
        } = *attachment;
        let _lock = self.lock(server)?;
        let claims = self.claims(server);
        let device = self.device(server);
        self.finish_removal(server)?;
        let bytes = BASE_BYTES + 2 * disk_bytes.min(MAX_DISK_BYTES).next_multiple_of(1 << 30);
        let stage = if is_new { Stage::New } else { Stage::Used };
        let opened_in = self.read_record(server)?.map_or(epoch, |old| old.opened_in);
        let mut record = Record {
            epoch,
            opened_in,
            engine,
            bytes,
            is_restore_test,
            stage,
        };
        self.save(server, record)?;
        if device.mounted().is_some() {
            let entries = claims.claim(epoch)?;
            // This host's own fencing removes the other host's claim, and an idle mount does not
            // notice that it was fenced.
            let is_fenced = !claims.has_client(&entries, &device.image);
            if is_fenced || claims.is_claimed_by_other(&entries, opened_in) || device.is_dead() {
                end_guest
                    .map_or(Ok(()), |end_guest| end_guest())
                    .and_then(|()| self.disconnect(server, Duration::ZERO))?;
            } else if end_guest.is_none() {
                let Capacity {
                    total_bytes,
                    free_bytes,
                } = Capacity::of(&device.mount_point())?;
                record.bytes = bytes.max(if free_bytes < total_bytes / 2 {
                    2 * total_bytes
                } else {
                    0
                });
                if total_bytes < record.bytes {
                    self.save(server, record)
                        .and_then(|()| self.disconnect(server, FLUSH_TIMEOUT))?;
                }
            }
            claims.fence_others(epoch, entries)?;
        }
        self.connect(server).map(drop)
    }

    /// Takes over an image from a removed host. Returns `None` if it had nothing to keep, and is
    /// gone.
    pub fn take_over_orphan(
        &self,
        orphan: &OrphanedImage,
    ) -> Result<Option<Arc<dyn VolumeStore>>, Problem> {
        let server = orphan.epoch_token.server;
        let _lock = self.lock(orphan.epoch_token.server)?;
        if orphan.engine.is_none() && self.is_full() {
            return self.discard(orphan.epoch_token).map(|()| None);
        }
        let epoch = self
            .claims(server)
            .take_over_claim(orphan.epoch_token.epoch)?;
        let kept = orphan
            .engine
            .zip(self.ceph.size(&self.device(server).image)?);
        let (engine, bytes) = kept.unwrap_or((EngineKind::Lxc, 0));
        let stage = if kept.is_some() {
            Stage::Left
        } else {
            Stage::Removed
        };
        self.save(
            server,
            Record {
                epoch,
                opened_in: epoch,
                engine,
                bytes,
                is_restore_test: false,
                stage,
            },
        )?;
        self.finish_removal(server)
            .and_then(|()| kept.map(|_| self.connect(server)).transpose())
    }

    /// Removes a server's images without writing anything, since a full Ceph would block a write
    /// for ever.
    fn discard(&self, EpochToken { server, epoch }: EpochToken) -> Result<(), Problem> {
        let claims = self.claims(server);
        claims
            .newest_up_to(&claims.read()?, epoch)
            .and_then(|_| self.disconnect(server, Duration::ZERO))?;
        for image in [disk::disk_image_name(server), self.device(server).image] {
            // A client that was killed counts as a user of the image until it is fenced.
            let lockers = self
                .ceph
                .locks(&image)?
                .into_iter()
                .map(|lock| lock.address);
            for client in self.ceph.watchers(&image)?.into_iter().chain(lockers) {
                self.ceph.call(
                    "ceph",
                    &["osd", "blocklist", "add", &client, ceph::FENCE_SECONDS],
                )?;
            }
            self.ceph
                .remove_with(&image, &["--rbd_blocklist_on_break_lock=false"])?;
        }
        claims
            .remove()
            .and_then(|()| files::remove(&self.folder(server)))
    }

    /// Connects a server's image. The caller holds the server's lock.
    fn connect(&self, server: ServerId) -> Result<Arc<dyn VolumeStore>, Problem> {
        let device = self.device(server);
        let record = self
            .read_record(server)?
            .filter(|record| record.stage != Stage::Removed);
        let mut record = record.ok_or_else(|| {
            failed(format!(
                "the image of {server} is not attached to this host"
            ))
        })?;
        if device.mounted().is_none() {
            record.opened_in = record.epoch;
            self.disconnect(server, Duration::ZERO)
                .and_then(|()| self.save(server, record))?;
            self.mount(server, record)
                .inspect_err(|_| drop(device.close(Duration::from_secs(10))))?;
        }
        if record.stage == Stage::New {
            self.save(
                server,
                Record {
                    stage: Stage::Used,
                    ..record
                },
            )?;
        }
        if let Some(open_store) = held(&self.stores).get(&server) {
            return Ok(Arc::clone(open_store));
        }
        // The quotas in an image are Palisade's, whichever host has switched them on.
        records::write_if_changed(&device.folder.join(super::pools::QUOTA_MARKER), &[])?;
        let home = device.mount_point().join("palisade");
        let store: Arc<dyn VolumeStore> = match record.engine {
            EngineKind::Lxc => Arc::new(Btrfs::open(&home, &device.folder)?),
            EngineKind::Qemu => Arc::new(Qcow2::open(&home, &device.folder)?),
        };
        // Sweep now: the sweep at the service's start skips images, since none is open yet.
        if let Err(problem) = store.sweep() {
            tracing::warn!("vps" = %server, %problem, "cannot sweep an image");
        }
        held(&self.stores).insert(server, Arc::clone(&store));
        Ok(store)
    }

    fn mount(
        &self,
        server: ServerId,
        Record {
            epoch,
            bytes,
            stage,
            ..
        }: Record,
    ) -> Result<(), Problem> {
        let claims = self.claims(server);
        let device = self.device(server);
        let image = &device.image;
        let size = self.ceph.size(&device.image)?;
        if size.is_none() && stage != Stage::New {
            return Err(failed(format!(
                "Ceph's pool {} has no image {image}",
                self.ceph.access.pool
            )));
        }
        claims
            .fence_others(epoch, claims.claim(epoch)?)
            .and_then(|_| claims.forget_own_clients(image))?;
        match size {
            None => self.ceph.create(image, bytes)?,
            Some(size) if size < bytes => self.ceph.grow(image, bytes)?,
            Some(_) => {}
        }
        device.mount(
            &claims.open_and_register_client(image, epoch, || device.map())?,
            stage == Stage::New,
        )
    }

    fn disconnect(&self, server: ServerId, timeout: Duration) -> Result<(), Problem> {
        held(&self.stores).remove(&server);
        self.device(server).close(timeout)
    }

    /// Disconnects all images, which stay this host's. Call it before the network goes down.
    pub(super) fn disconnect_all(&self) -> Result<(), Problem> {
        let servers = self.servers();
        let timeout = if servers.is_empty() || self.probe().is_ok() {
            FLUSH_TIMEOUT
        } else {
            Duration::ZERO
        };
        Vec::from_iter(
            servers
                .into_iter()
                .map(|server| self.disconnect(server, timeout)),
        )
        .into_iter()
        .collect()
    }

    /// Ends a guest whose image can never write again. Its next start connects the image again.
    pub(crate) fn disconnect_if_dead(
        &self,
        server: ServerId,
        end_guest: EndGuest<'_>,
    ) -> Result<(), Problem> {
        let Some(_lock) = self.locks.try_acquire(server) else {
            return Ok(());
        };
        if !self.device(server).is_dead() {
            return Ok(());
        }
        end_guest()?;
        self.disconnect(server, Duration::ZERO)
    }

    /// Discards the writes that a full Ceph has not accepted, as a power cut would. Returns whether
    /// it did.
    pub(crate) fn disconnect_if_full(&self, server: ServerId) -> bool {
        self.is_full()
            && self
                .lock(server)
                .and_then(|_lock| self.disconnect(server, Duration::ZERO))
                .is_ok()
    }

    pub(crate) fn flush(&self, server: ServerId) -> Result<(), Problem> {
        self.device(server).flush()
    }

    /// Gives up the image of a server that does not run. Its data stays.
    pub fn detach(&self, server: ServerId) -> Result<(), Problem> {
        let _lock = self.lock(server)?;
        self.release(server)
            .and_then(|()| files::remove(&self.folder(server)))
    }

    fn release(&self, server: ServerId) -> Result<(), Problem> {
        let claims = self.claims(server);
        let opened_in = self.read_record(server)?.map(|record| record.opened_in);
        let is_taken = claims.is_claimed_by_other(&claims.read()?, opened_in.unwrap_or_default());
        self.disconnect(
            server,
            if is_taken {
                Duration::ZERO
            } else {
                FLUSH_TIMEOUT
            },
        )?;
        [self.device(server).image, disk::disk_image_name(server)]
            .iter()
            .try_for_each(|image| claims.forget_own_clients(image))?;
        claims.release()
    }

    /// Removes an image that has neither the server's volume nor a snapshot of it, if the server
    /// has left the pool now or before.
    pub fn remove_if_empty(&self, server: ServerId, has_left: bool) -> Result<(), Problem> {
        let _lock = self.lock(server)?;
        if let Some(record) = self.read_record(server)?.filter(|record| {
            record.stage == Stage::Left || (has_left && record.stage != Stage::Removed)
        }) {
            let store = self
                .ceph
                .size(&self.device(server).image)?
                .map(|_| self.connect(server))
                .transpose()?;
            let has_data = store
                .map(|store| store.servers())
                .transpose()?
                .is_some_and(|servers| servers.contains(&server));
            let stage = if has_data {
                Stage::Left
            } else {
                Stage::Removed
            };
            self.save(
                server,
                Record {
                    stage,
                    ..self.read_record(server)?.unwrap_or(record)
                },
            )?;
        }
        self.finish_removal(server)
    }

    fn finish_removal(&self, server: ServerId) -> Result<(), Problem> {
        let Some(record) = self
            .read_record(server)?
            .filter(|record| record.stage == Stage::Removed)
        else {
            return Ok(());
        };
        let claims = self.claims(server);
        self.release(server)?;
        if !claims.is_claimed_by_other(&claims.read()?, record.opened_in) {
            [disk::disk_image_name(server), self.device(server).image]
                .iter()
                .try_for_each(|image| self.ceph.remove(image))?;
            claims.remove()?;
        }
        files::remove(&self.folder(server))
    }

    /// The folder from which a VM runs after a live move to this host.
    pub(crate) fn arrival_folder(&self, server: ServerId) -> PathBuf {
        self.folder(server).join(disk::ARRIVED)
    }

    /// Empties the folder for a VM that arrives by a live move.
    pub(crate) fn begin_arrival(&self, epoch_token: EpochToken) -> Result<PathBuf, Problem> {
        let folder = self.arrival_folder(epoch_token.server);
        files::remove(&folder).and_then(|()| files::make_folder(&folder))?;
        records::write(&folder.with_extension("json"), &epoch_token.epoch).map(|()| folder)
    }
}
