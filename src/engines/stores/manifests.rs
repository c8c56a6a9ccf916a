//! The manifests of a pool: `manifests/SERVER/volume.json`, and `POINT.json` for each snapshot.
//!
//! They lie beside the data and not in it, so a snapshot stays as it is, and data of earlier
//! versions can get one. A host writes them again after each start, so local pools need no sync.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use engine_protocol::Manifest;
use log_format::event::Problem;
use log_format::ids::{RecoveryPointId, ServerId};

use super::VolumeStore;
use crate::problem::{IoContext, invalid};
use crate::{files, records};

/// The folder in a pool's home.
pub(super) const FOLDER: &str = "manifests";
/// A manifest whose data has not arrived is removed once its host has not rewritten it for this
/// long.
const MAX_IDLE_TIME: Duration = Duration::from_secs(24 * 3_600);
const VOLUME_FILE: &str = "volume.json";

fn folder_of(home: &Path, server: ServerId) -> PathBuf {
    home.join(FOLDER).join(server.to_string())
}

fn file_of(home: &Path, server: ServerId, point: Option<RecoveryPointId>) -> PathBuf {
    folder_of(home, server)
        .join(point.map_or_else(|| VOLUME_FILE.to_owned(), |point| format!("{point}.json")))
}

/// Encodes a manifest in a form that people can read.
pub(crate) fn encode(manifest: &Manifest) -> Result<Vec<u8>, Problem> {
    let mut bytes = serde_json::to_vec_pretty(manifest).failed_to("write a manifest")?;
    bytes.push(b'\n');
    if bytes.len() > Manifest::MAX_BYTES {
        return Err(invalid(format!(
            "the manifest of {} is larger than 64 KiB",
            manifest.id
        )));
    }
    Ok(bytes)
}

pub(crate) fn write(home: &Path, manifest: &Manifest) -> Result<(), Problem> {
    write_with(home, manifest, records::write_if_changed)
}

/// Writes a manifest and syncs it. An image in Ceph needs that, since it outlives the hosts that
/// would rewrite its manifests.
pub(crate) fn write_synced(home: &Path, manifest: &Manifest) -> Result<(), Problem> {
    write_with(home, manifest, records::write_synced_if_changed)
}

fn write_with(
    home: &Path,
    manifest: &Manifest,
    provide: fn(&Path, &[u8]) -> Result<(), Problem>,
) -> Result<(), Problem> {
    // The pool's disk may not be mounted. Do not create a pool in the bare mount point.
    fs::metadata(home.join("spools"))
        .failed_to(format_args!("find the pool in {}", home.display()))?;
    let file = file_of(home, manifest.id, manifest.point);
    files::make_folder(&folder_of(home, manifest.id))?;
    provide(&file, &encode(manifest)?)?;
    File::open(&file)
        .and_then(|file| file.set_modified(SystemTime::now()))
        .failed_to("touch a manifest")
}

/// The manifest of a volume or a snapshot, if it can be read and describes that data.
pub(crate) fn read(
    home: &Path,
    server: ServerId,
    point: Option<RecoveryPointId>,
) -> Option<Manifest> {
    let manifest: Manifest = records::read(&file_of(home, server, point)).ok()??;
    (manifest.format <= Manifest::FORMAT && (manifest.id, manifest.point) == (server, point))
        .then_some(manifest)
}

/// Removes a manifest after its data. If that fails, a later sweep removes it.
pub(crate) fn remove(home: &Path, server: ServerId, point: Option<RecoveryPointId>) {
    let _ = files::remove(&file_of(home, server, point));
    // Fails if the folder has other manifests.
    let _ = files::remove_empty(&folder_of(home, server));
}

/// Removes the old manifests of data that the pool lacks.
pub(super) fn sweep(store: &dyn VolumeStore) -> Result<(), Problem> {
    let home = store.home();
    let is_old = |file: &Path| {
        let modified = fs::metadata(file).and_then(|metadata| metadata.modified());
        modified.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > MAX_IDLE_TIME))
    };
    for server in files::list_names(&home.join(FOLDER))
        .unwrap_or_default()
        .iter()
        .filter_map(|name| ServerId::parse(name))
    {
        let mut old_names = files::list_names(&folder_of(&home, server))?;
        old_names.retain(|name| is_old(&folder_of(&home, server).join(name)));
        let points = Vec::from_iter(
            old_names
                .iter()
                .filter_map(|name| RecoveryPointId::parse(name.strip_suffix(".json")?)),
        );
        let snapshots = if points.is_empty() {
            Vec::new()
        } else {
            store.snapshots(server)?
        };
        for point in points
            .into_iter()
            .filter(|point| snapshots.iter().all(|other| other.point != *point))
        {
            remove(&home, server, Some(point));
        }
        if old_names.iter().any(|name| name == VOLUME_FILE) && store.volume(server)?.is_none() {
            remove(&home, server, None);
        }
    }
    Ok(())
}

/// Removes the manifests of a pool that holds no data.
pub(super) fn clear(home: &Path) -> Result<(), Problem> {
    files::remove(&home.join(FOLDER))
}
