//! Stores unpacked images as snapshots, makes drafts from them, and copies them between pools.

use std::cell::OnceCell;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use engine_protocol::session::MAX_BODY;
use engine_protocol::{Contents, EngineResponse, ServerSource, image_pool};
use log_format::event::{EngineKind, Problem, ProblemCode};
use log_format::ids::{ImageId, ServerId};

use super::Service;
use super::locks::LockKind;
use super::session::Session;
use super::snapshot_folder::SnapshotFolder;
use crate::context::CallContext;
use crate::engine::VolumeSource;
use crate::images::export::{Import, export};
use crate::images::{self, Base};
use crate::problem::{IoContext, invalid, missing, quoted};
use crate::qemu::iso;
use crate::stores::{ISO, VolumeStore, copy_snapshot, split_image_pool};
use crate::volume::launch::Launch;
use crate::{guest, records};

/// The draft of a new server.
pub(super) struct Draft {
    pub(super) folder: PathBuf,
    /// Whether the draft is a snapshot of an unpacked image, so that few of its files are new.
    pub(super) is_from_image: bool,
}

impl Service {
    /// The response once a volume is made. It says whether the image file was the export of a
    /// server.
    pub(super) fn describe_new_volume(
        &self,
        server: ServerId,
        contents: &Contents,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        if matches!(contents, Contents::Image(_))
            && let Some((store, volume)) = self.find_volume(server)?
            && store.kind().engine() == EngineKind::Lxc
            && Launch::read(&volume)?.is_from_export
        {
            return images::total_file_bytes(&volume, context).map(EngineResponse::BytesOfExport);
        }
        Ok(EngineResponse::Done)
    }

    /// Unpacks an image into a pool, unless the pool has it. Returns the total size of its files.
    pub(super) fn add_image(
        &self,
        image: ImageId,
        pool: &str,
        source: &str,
        context: &CallContext,
    ) -> Result<EngineResponse, Problem> {
        let store = self.pools.get(pool)?;
        let _lock = self
            .locks
            .take(image.snapshot().0, LockKind::Volume, context)?;
        if store.kind().engine() == EngineKind::Qemu {
            if !has_image(store.as_ref(), image)? {
                let file = self.user.open_image(Path::new(source))?;
                self.store_image(image, pool, context, |draft| {
                    iso::import(file, draft, context)
                })?;
            }
            return Ok(EngineResponse::Bytes(
                open_iso(store.as_ref(), image)?
                    .metadata()
                    .failed_to("read the ISO")?
                    .len(),
            ));
        }
        let server = ServerSource::parse(source);
        let measure = |volume: &Path| {
            let is_export = server.is_none() && Launch::read(volume)?.is_from_export;
            let answer = if is_export {
                EngineResponse::BytesOfExport
            } else {
                EngineResponse::Bytes
            };
            images::total_file_bytes(volume, context).map(answer)
        };
        if has_image(store.as_ref(), image)? {
            return measure(self.open_image(image, pool, context)?.path());
        }
        self.retry_after_eviction(pool, context, || {
            if let Some(ServerSource(server_id)) = server {
                return self.with_copy_of_volume(server_id, context, |volume| {
                    self.store_image(image, pool, context, |draft| {
                        images::copy_server(volume, draft, context)?;
                        guest::strip_original_keys(draft)?;
                        measure(draft)
                    })
                });
            }
            let base = Base::of_image(source, self.user, context)?;
            self.store_image(image, pool, context, |draft| {
                base.unpack(draft, context).and_then(|()| measure(draft))
            })
        })
    }

    pub(super) fn export_image(
        &self,
        image: ImageId,
        pool: &str,
        session: &Session,
    ) -> Result<(), Problem> {
        let store = self.pools.get(pool)?;
        let context = CallContext::default();
        if store.kind().engine() == EngineKind::Qemu {
            let mut file = io::BufReader::with_capacity(MAX_BODY, open_iso(store.as_ref(), image)?);
            session.accept()?;
            return io::copy(&mut file, &mut { session })
                .map(drop)
                .failed_to("send the ISO");
        }
        let copy = self.open_image(image, pool, &context)?;
        session.accept()?;
        export(copy.path(), session, &context)
    }

    /// Receives an image. A second import of the same image waits for the first one.
    pub(super) fn import_image(
        &self,
        image: ImageId,
        pool: &str,
        session: &Session,
    ) -> Result<(), Problem> {
        let store = self.pools.get(pool)?;
        let context = CallContext::default();
        session.accept()?;
        let lock = self
            .locks
            .take(image.snapshot().0, LockKind::Volume, &context)?;
        if has_image(store.as_ref(), image)? {
            drop(lock);
            // Drain the input, so that the sender sees no broken connection.
            return io::copy(&mut session.input(), &mut io::sink())
                .map(drop)
                .failed_to("receive the image");
        }
        if store.kind().engine() == EngineKind::Qemu {
            return self.store_image(image, pool, &context, |draft| {
                iso::receive(session.input(), draft)
            });
        }
        let import = Import::begin(session.input())?;
        self.make_space_for(pool, import.announced_bytes(), &context)?;
        let result = self.store_image(image, pool, &context, |draft| {
            import.unpack(draft, &context)
        });
        if result
            .as_ref()
            .is_err_and(|problem| problem.code == ProblemCode::NoSpace)
        {
            store.await_freed_space(&context);
        }
        result
    }

    /// Makes the draft of a new server: a copy of a snapshot or of an unpacked image, or an empty
    /// one.
    pub(super) fn make_draft(
        &self,
        server: ServerId,
        pool: &str,
        source: &VolumeSource<'_>,
        context: &CallContext,
    ) -> Result<Draft, Problem> {
        let store = self.pools.get(pool)?;
        // In a shared pool each server has its own Ceph image, which caches nothing for others.
        let shared_pool = split_image_pool(pool).map(|(shared_pool, _)| shared_pool);
        let from_image = |folder| Draft {
            folder,
            is_from_image: true,
        };
        if store.kind().engine() == EngineKind::Lxc {
            images::check_source(source)?;
        }
        if let Contents::Added(image) = source.contents {
            let folder = store.draft_from_image(server, image.snapshot(), context);
            if shared_pool.is_some() {
                store.remove_snapshot(image.snapshot().0, image.snapshot().1)?;
            }
            return folder
                .map(from_image)
                .map_err(|problem| missing_image_problem(problem, *image, pool));
        }
        if store.kind().engine() == EngineKind::Lxc
            && let Some(base) = Base::of_volume(source, context)?
        {
            if shared_pool.is_some() {
                let folder = store.draft(server, None, context)?;
                return base.unpack(&folder, context).map(|()| Draft {
                    folder,
                    is_from_image: false,
                });
            }
            return self
                .draft_from_cache(server, pool, base, context)
                .map(from_image);
        }
        let source_point = if let Contents::Point { of, point } = source.contents {
            Some((*of, *point))
        } else {
            None
        };
        let foreign_point = shared_pool
            .zip(source_point)
            .filter(|(_, (of, _))| *of != server);
        if let Some((shared_pool, key)) = foreign_point {
            copy_snapshot(
                [
                    self.pools.get(&image_pool(shared_pool, key.0))?.as_ref(),
                    store.as_ref(),
                ],
                key,
                context,
            )?;
        }
        let folder = store.draft(server, source_point, context)?;
        foreign_point.map_or(Ok(()), |(_, (of, point))| store.remove_snapshot(of, point))?;
        Ok(Draft {
            folder,
            is_from_image: false,
        })
    }

    /// Calls `fill` with an empty draft, and keeps the result as the image's snapshot. Nothing else
    /// is left in the pool. The caller holds the volume lock of the image's id.
    pub(super) fn store_image<T>(
        &self,
        image: ImageId,
        pool: &str,
        context: &CallContext,
        fill: impl FnOnce(&Path) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        let store = self.pools.get(pool)?;
        let (id, point) = image.snapshot();
        // If a server had this id, removing the temporary volume would remove that server's volume.
        if store.volume(id)?.is_some() {
            return Err(invalid(format!(
                "the pool has a volume with the id of the image {image}"
            )));
        }
        let draft =
            self.temporary_draft(pool, Some(id), |store, id| store.draft(id, None, context))?;
        let filled = fill(draft.path())?;
        context.check_cancelled()?;
        store.finish(id)?;
        store.snapshot(id, point, None, context).map(|()| filled)
    }

    /// A temporary copy of an image's volume.
    fn open_image(
        &self,
        image: ImageId,
        pool: &str,
        context: &CallContext,
    ) -> Result<SnapshotFolder, Problem> {
        self.temporary_draft(pool, None, |store, id| {
            store.draft_from_image(id, image.snapshot(), context)
        })
        .map_err(|problem| missing_image_problem(problem, image, pool))
    }
}

fn open_iso(store: &dyn VolumeStore, image: ImageId) -> Result<File, Problem> {
    let (id, point) = image.snapshot();
    let file = OnceCell::new();
    store.read_snapshot(id, point, &|folder| {
        file.get_or_init(|| {
            records::open_regular_file(&folder.join(ISO)).failed_to("read the ISO")
        });
        Ok(())
    })?;
    file.into_inner()
        .unwrap_or_else(|| Err(missing("the pool does not have the ISO")))
}

fn has_image(store: &dyn VolumeStore, image: ImageId) -> Result<bool, Problem> {
    let (id, point) = image.snapshot();
    Ok(store
        .snapshots(id)?
        .iter()
        .any(|snapshot| snapshot.point == point))
}

/// Rewords a store's error about a missing recovery point so that it names the image.
fn missing_image_problem(problem: Problem, image: ImageId, pool: &str) -> Problem {
    if problem.code == ProblemCode::Missing {
        return missing(format!(
            "the pool {} does not have the image {image}",
            quoted(pool)
        ));
    }
    problem
}
