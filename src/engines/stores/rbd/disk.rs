//! The disk of a machine in a shared pool: a raw image, which QEMU opens through librbd. The
//! machine's volume keeps an empty qcow2 file of the same size in its place.

use std::path::{Path, PathBuf};

use log_format::event::Problem;
use log_format::ids::{Epoch, ServerId};
use serde_json::Value;

use super::ceph::{Ceph, SETTINGS_FILE};
use super::claims::Claims;
use super::device::explain_missing_driver;
use super::{RECORD_FILE, Record};
use crate::context::CallContext;
use crate::program::{command, run};
use crate::{files, records};

/// The folder with the files of a machine that has arrived live, while its source still had the
/// volume. The file of the same name with `.json` has the epoch of that move.
pub(super) const ARRIVED: &str = "arrived";

pub(crate) struct CephDisk {
    ceph: Ceph,
    server: ServerId,
    epoch: Epoch,
}

pub(super) fn disk_image_name(server: ServerId) -> String {
    format!("palisade-{server}-disk")
}

impl CephDisk {
    /// The disk of a volume or a draft. It is derived from the path alone, and from no file in the
    /// folder.
    pub(crate) fn of(volume: &Path) -> Result<Option<Self>, Problem> {
        let id = |folder: &Path| ServerId::parse(folder.file_name()?.to_str()?);
        let in_pool = |folder: &Path| -> Option<(ServerId, PathBuf)> {
            Some((
                id(folder)?,
                folder
                    .parent()
                    .filter(|pool| pool.join(SETTINGS_FILE).exists())?
                    .to_owned(),
            ))
        };
        let found = volume.ancestors().skip(1).find_map(in_pool);
        let Some((server, pool)) =
            found.filter(|(server, _)| id(volume).is_none_or(|server_id| server_id == *server))
        else {
            return Ok(None);
        };
        let epoch = match volume.ends_with(ARRIVED) {
            true => records::read(&volume.with_extension("json"))?,
            false => {
                match records::read::<Record>(&pool.join(server.to_string()).join(RECORD_FILE))? {
                    Some(record) if record.is_restore_test => return Ok(None),
                    record => record.map(|record| record.epoch),
                }
            }
        };
        Ok(Some(Self {
            ceph: Ceph::open(&pool)?,
            server,
            epoch: epoch.unwrap_or_default(),
        }))
    }

    const fn claims(&self) -> Claims<'_> {
        Claims {
            ceph: &self.ceph,
            server: self.server,
        }
    }

    pub(crate) fn block_options(&self, node: &str) -> Value {
        self.ceph.block_options(&disk_image_name(self.server), node)
    }

    /// Makes the disk from a qcow2 file of this size, and leaves an empty file in its place.
    pub(in crate::stores) fn import(&self, file: &Path, bytes: u64) -> Result<(), Problem> {
        let context = CallContext::default();
        self.remove()
            .and_then(|()| self.ceph.create(&disk_image_name(self.server), bytes))?;
        let mut convert = command("qemu-img");
        convert
            .args([
                "convert",
                "-n",
                "-W",
                "--target-is-zero",
                "-t",
                "none",
                "-f",
                "qcow2",
                "-O",
                "rbd",
            ])
            .arg(file);
        run(
            convert.arg(format!("json:{}", self.block_options("disk"))),
            &context,
        )
        .map_err(explain_missing_driver)?;
        files::remove(file)?;
        run(
            command("qemu-img")
                .args(["create", "-q", "-f", "qcow2"])
                .arg(file)
                .arg(bytes.to_string()),
            &context,
        )
        .map(drop)
    }

    pub(in crate::stores) fn remove(&self) -> Result<(), Problem> {
        self.claims()
            .forget_own_clients(&disk_image_name(self.server))?;
        self.claims()
            .read_unless_claimed(self.epoch)
            .and_then(|_| self.ceph.remove(&disk_image_name(self.server)))
    }

    /// Gives the disk at least this size, and calls `start` for a QEMU that is paused. The caller
    /// resumes QEMU only if this succeeds.
    pub(crate) fn start_fenced_qemu(
        &self,
        bytes: u64,
        start: impl FnOnce() -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let image = disk_image_name(self.server);
        self.claims()
            .forget_own_clients(&image)
            .and_then(|()| self.ceph.grow(&image, bytes))?;
        self.claims()
            .open_and_register_client(&image, self.epoch, start)
            .map_err(explain_missing_driver)
    }
}
