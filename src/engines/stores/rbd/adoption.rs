//! Finds and reads the images that no host uses, so that a new cluster can adopt their servers.

use std::sync::Arc;
use std::time::Duration;

use log_format::event::Problem;
use log_format::ids::{Epoch, ServerId};

use super::device::Device;
use super::{SharedPool, disk};
use crate::files;
use crate::stores::VolumeStore;
use crate::stores::btrfs::Btrfs;
use crate::stores::qcow2::Qcow2;

const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(30);

impl SharedPool {
    /// The servers whose image is in Ceph, and is not this host's.
    pub(crate) fn foreign_servers(&self) -> Result<Vec<ServerId>, Problem> {
        let names: Vec<String> = self.ceph.call_json("rbd", &["ls"])?;
        let servers = names
            .iter()
            .filter_map(|name| ServerId::parse(name.strip_prefix("palisade-")?));
        Ok(servers.filter(|server| !self.has_image(*server)).collect())
    }

    /// Calls `read` with the store in an image, and the epoch of the newest claim. Returns `None`
    /// if a host has the image open.
    pub(crate) fn read_unused<T>(
        &self,
        server: ServerId,
        read: impl FnOnce(&dyn VolumeStore, Epoch) -> Result<T, Problem>,
    ) -> Result<Option<T>, Problem> {
        let _lock = self.lock(server)?;
        let device = Device {
            folder: self.ceph.folder.join(format!("reading-{server}")),
            ..self.device(server)
        };
        if self.has_image(server) || !self.ceph.watchers(&device.image)?.is_empty() {
            return Ok(None);
        }
        let epoch = self.claims(server).read()?.newest_claim_epoch();
        let is_machine = self.ceph.size(&disk::disk_image_name(server))?.is_some();
        let close = || {
            device
                .close(UNMOUNT_TIMEOUT)
                .and_then(|()| files::remove(&device.folder))
        };
        // A service that was killed may have left a mount.
        let result = close()
            .and_then(|()| device.mount_for_reading())
            .and_then(|()| {
                let home = device.mount_point().join("palisade");
                let store: Arc<dyn VolumeStore> = match is_machine {
                    true => Arc::new(Qcow2::open(&home, &device.folder)?),
                    false => Arc::new(Btrfs::open(&home, &device.folder)?),
                };
                read(store.as_ref(), epoch)
            });
        close().and(result).map(Some)
    }
}
