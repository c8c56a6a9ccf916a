//! The store `zfs`, for OpenZFS and for zfs-fuse.
//!
//! ZFS cannot destroy a snapshot that has a clone, so a dropped one is renamed, and destroyed as
//! soon as it can be. A clone for another server is a copy; only a volume from an unpacked image
//! shares its data with the datasets of another id.
//!
//! Other programs may take snapshots, holds and bookmarks in the pool. No call uses `-F`, `-r` or
//! `-R` to change anything, since each of them would destroy those.

mod adoption;
mod call;
mod cleanup;
mod contents;
mod family;
mod images;
mod pool;
mod quota;
mod reading;

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use log_format::event::{Problem, ProblemCode, StoreKind};
use log_format::ids::{RecoveryPointId, ServerId};
use log_format::time::Timestamp;

pub(super) use self::adoption::{import, move_mount_points};
use self::call::zfs;
pub(super) use self::call::{call, call_on};
pub(super) use self::contents::names_below;
use self::family::{PROPERTIES, ROLE, Role, ServerDatasets, ZfsSnapshot, dropped_label};
pub(super) use self::pool::{
    add_file, destroy, fault, make, missing_prerequisite, remedy, tune_zpool,
};
use super::locks::Locks;
use super::tree::{bad_stream, no_snapshot, no_volume, volume_exists_error};
use super::{
    Capacity, Content, CopyDisk, Inbox, Incoming, Pause, Quota, ReadFolder, Snapshot, StreamHeader,
    VolumeSize, VolumeStore,
};
use crate::context::CallContext;
use crate::files;
use crate::program::{self, command};
use crate::records::held;
use crate::stores::PointKey;

/// The maximum number of cleanup steps in one call; the rest waits for the next call.
const MAX_CLEANUP_STEPS: usize = 1_000;
/// How much of a stream's start is buffered for a retry. It is more than a pipe holds, so ZFS has
/// accepted the stream before the rest is read.
const START_BYTES: u64 = 2 << 20;
/// The space that an empty dataset needs.
const MIN_DRAFT_BYTES: u64 = 1 << 20;
/// How often a call is tried on a busy dataset, and the pause between two tries.
const MAX_TRIES: usize = 150;
const BUSY_RETRY_DELAY: Duration = Duration::from_millis(200);
/// The errors with which ZFS refuses a stream whose target dataset has changed since the base.
const TARGET_CHANGED_ERRORS: [&str; 2] = ["has been modified", "match incremental source"];
/// The magic number that follows the type of a stream's first record.
const STREAM_MAGIC: u64 = 0x2_f5ba_cbac;

pub(super) struct Zfs {
    root: String,
    /// The pool's own folder in the service's folder.
    records: PathBuf,
    /// The folder below which volumes are mounted.
    mounts: PathBuf,
    inbox: Inbox,
    /// Held while datasets of a server are looked up and changed.
    changing: Locks<ServerId>,
    /// Held while a stream arrives, and by every call that would move or destroy its target
    /// dataset.
    receiving: Locks<ServerId>,
    /// One entry for each outgoing stream. Destroying or moving its snapshots would fail on
    /// OpenZFS, and wait for its end on zfs-fuse.
    sending: Mutex<Vec<ServerId>>,
    /// The warnings already logged since the last sweep, so that none is repeated.
    warned: Mutex<BTreeSet<String>>,
}

/// The source of a draft's initial contents.
enum Origin {
    Empty,
    /// The draft is a clone of this snapshot of the same server.
    OwnSnapshot(RecoveryPointId),
    /// The draft is a copy of this snapshot of another server.
    CopyOf((ServerId, RecoveryPointId)),
    /// The draft is a clone of the image's snapshot with this full name.
    Image(String),
}

/// Whether a dataset exists.
pub(super) fn exists(dataset: &str) -> Result<bool, Problem> {
    Ok(none_if_missing(zfs(&["list", "-H", "-o", "name", dataset]))?.is_some())
}

fn none_if_missing(output: Result<String, Problem>) -> Result<Option<String>, Problem> {
    match output {
        Err(problem) if problem.detail.contains("does not exist") => Ok(None),
        output => output.map(Some),
    }
}

fn mount(dataset: &str, folder: &Path) -> Result<(), Problem> {
    if files::is_mounted(folder) {
        return Ok(());
    }
    let mounted = zfs(&["mount", dataset]);
    if files::is_mounted(folder) {
        return Ok(());
    }
    mounted?;
    let detail = format!("ZFS mounted {dataset} where the engine service does not see it");
    Err(Problem::new(ProblemCode::EngineFailed, detail))
}

fn numeric_properties<const N: usize>(
    dataset: &str,
    properties: [&str; N],
) -> Result<[u64; N], Problem> {
    let text = zfs(&["get", "-Hp", "-o", "value", &properties.join(","), dataset])?;
    let values: Vec<u64> = text.lines().filter_map(|line| line.parse().ok()).collect();
    values.try_into().map_err(|_| {
        Problem::new(
            ProblemCode::EngineFailed,
            format!("ZFS names no sizes: {text}"),
        )
    })
}

impl Zfs {
    pub(super) fn open(root: &str, records: &Path) -> Result<Self, Problem> {
        let home = records.join("mount");
        let mounts = records.join("volumes");
        mount(root, &home)?;
        pool::tune_dataset(root);
        files::make_folder(&mounts)?;
        let inbox = Inbox::open(&home, records)?;
        Ok(Self {
            root: root.to_owned(),
            records: records.to_owned(),
            mounts,
            inbox,
            changing: Locks::new(),
            receiving: Locks::new(),
            sending: Mutex::default(),
            warned: Mutex::default(),
        })
    }

    fn sending(&self) -> MutexGuard<'_, Vec<ServerId>> {
        held(&self.sending)
    }

    fn is_sending(&self, server: ServerId) -> bool {
        self.sending().contains(&server)
    }

    fn parent_dataset(&self, server: ServerId) -> String {
        format!("{}/{server}", self.root)
    }

    fn mount_folder(&self, server: ServerId) -> PathBuf {
        self.mounts.join(server.to_string())
    }

    fn read_datasets(&self, server: ServerId) -> Result<ServerDatasets, Problem> {
        let parent = self.parent_dataset(server);
        let table = none_if_missing(zfs(&[
            "get",
            "-Hpr",
            "-o",
            "name,property,value",
            PROPERTIES,
            &parent,
        ]))?;
        Ok(table
            .map(|table| ServerDatasets::parse(&parent, &table))
            .unwrap_or_default())
    }

    /// Calls `change` with the datasets of a server, which no other call changes meanwhile.
    fn with_datasets<T>(
        &self,
        server: ServerId,
        change: impl FnOnce(&ServerDatasets) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        let _guard = self.changing.acquire(server, &CallContext::default())?;
        change(&self.read_datasets(server)?)
    }

    /// A name for a new dataset of the server. Creates the parent dataset, unmounted, if needed.
    fn new_dataset_name(
        &self,
        server: ServerId,
        datasets: &ServerDatasets,
    ) -> Result<String, Problem> {
        if datasets.parent.is_none() {
            zfs(&[
                "create",
                "-o",
                "mountpoint=none",
                &self.parent_dataset(server),
            ])?;
        }
        Ok(format!(
            "{}/{:08x}",
            self.parent_dataset(server),
            u128::from_be_bytes(files::random_bytes()?) as u32
        ))
    }

    /// Turns the draft and the volume into datasets that only hold snapshots, and frees the data
    /// that is in no snapshot.
    fn retire_draft_and_volume(
        &self,
        server: ServerId,
        datasets: &ServerDatasets,
    ) -> Result<(), Problem> {
        for dataset in datasets
            .datasets
            .iter()
            .filter(|dataset| dataset.is_writable())
        {
            zfs(&["set", &format!("{ROLE}=draft"), &dataset.name])?;
            cleanup::unmount(&dataset.name, &self.mount_folder(server))?;
            // Lift the quota, which would also block the rollback, and streams that arrive in this
            // dataset.
            zfs(&["set", "refquota=none", &dataset.name])?;
            // Another program's later bookmark prevents the rollback. The data is then freed when
            // the dataset is destroyed.
            if let Some(Err(problem)) = datasets
                .last_snapshot_of(&dataset.name)
                .map(|last| zfs(&["rollback", &last.name]))
            {
                self.warn_once(server, problem.detail);
            }
            zfs(&["inherit", ROLE, &dataset.name])?;
        }
        Ok(())
    }

    /// Mounts the volume after a rename of a snapshot has left it unmounted. Returns `problem` if
    /// the rename itself failed.
    fn mount_again(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        problem: Problem,
    ) -> Result<(), Problem> {
        let datasets = self.read_datasets(server)?;
        if datasets.find_point(point).is_some() {
            return Err(problem);
        }
        let Some(dataset) = datasets
            .datasets
            .iter()
            .find(|dataset| dataset.is_writable())
        else {
            return Ok(());
        };
        for _ in 1..MAX_TRIES {
            if mount(&dataset.name, &self.mount_folder(server)).is_ok() {
                return Ok(());
            }
            std::thread::sleep(BUSY_RETRY_DELAY);
        }
        mount(&dataset.name, &self.mount_folder(server))
    }

    /// The arguments of `zfs send` that name the snapshots.
    fn send_arguments(&self, header: &StreamHeader) -> Result<Vec<String>, Problem> {
        self.with_datasets(header.server, |datasets| {
            let name = |point| {
                datasets
                    .find_point(point)
                    .map(|zfs_snapshot| zfs_snapshot.name.clone())
                    .ok_or_else(|| no_snapshot(point))
            };
            Ok(match header.base {
                Some(base) => vec![
                    "-i".to_owned(),
                    name(base.point)?,
                    name(header.snapshot.point)?,
                ],
                None => vec![name(header.snapshot.point)?],
            })
        })
    }

    /// The dataset that a stream is received into: the one whose last snapshot is the stream's
    /// base, unless ZFS has refused that dataset, or else a new one.
    fn receiving_dataset(
        &self,
        header: &StreamHeader,
        datasets: &ServerDatasets,
        refused_dataset: Option<&str>,
    ) -> Result<String, Problem> {
        let Some(base) = header.base else {
            return self.new_dataset_name(header.server, datasets);
        };
        let zfs_snapshot = datasets
            .find_point(base.point)
            .ok_or_else(|| no_snapshot(base.point))?;
        if datasets.can_receive_after(zfs_snapshot)
            && refused_dataset != Some(&zfs_snapshot.dataset)
        {
            return Ok(zfs_snapshot.dataset.clone());
        }
        if self.is_sending(header.server) {
            let detail = "the target is sending a recovery point of the same server; try again when it is done";
            return Err(Problem::new(ProblemCode::EngineFailed, detail));
        }
        let dataset = self.new_dataset_name(header.server, datasets)?;
        zfs(&["clone", &zfs_snapshot.name, &dataset])?;
        zfs(&["promote", &dataset])?;
        Ok(dataset)
    }

    /// Feeds a stream to `zfs receive`, and returns the name of the dataset that received it.
    fn feed_zfs_receive(
        &self,
        header: &StreamHeader,
        input: &mut dyn Incoming,
        context: &CallContext,
    ) -> Result<String, Problem> {
        let mut start = Vec::new();
        let mut tries = 0;
        let mut refused_dataset = None;
        loop {
            self.clean_up_locked(header.server);
            let mut can_repeat = true;
            let mut target_dataset = None;
            let dataset = self.with_datasets(header.server, |datasets| {
                self.receiving_dataset(header, datasets, refused_dataset.as_deref())
            });
            let result = dataset.and_then(|dataset| {
                if start.is_empty() {
                    input
                        .take(START_BYTES)
                        .read_to_end(&mut start)
                        .map_err(files::failed("read the stream"))?;
                    check_stream_start(&start, header)?;
                }
                target_dataset = Some(dataset.clone());
                let mut receive = command("zfs");
                receive
                    .args(["receive", "-u"])
                    .arg(partial_snapshot_name(&dataset, header));
                let result = program::write_to("zfs receive", &mut receive, context, |pipe| {
                    pipe.write_all(&start)?;
                    while let chunk @ [_, ..] = input.fill_buf()? {
                        can_repeat = false;
                        let count = pipe.write(chunk)?;
                        input.consume(count);
                    }
                    Ok(())
                });
                result.map(|()| dataset)
            });
            tries += 1;
            let error_contains = |phrase: &&str| {
                result
                    .as_ref()
                    .is_err_and(|problem| problem.detail.contains(phrase))
            };
            if can_repeat
                && refused_dataset.is_none()
                && TARGET_CHANGED_ERRORS.iter().any(error_contains)
            {
                refused_dataset = target_dataset;
            } else if can_repeat && tries < MAX_TRIES && error_contains(&"is busy") {
                // After a service was killed, ZFS stays busy with its stream for a moment.
                std::thread::sleep(BUSY_RETRY_DELAY);
                context.check_cancelled()?;
            } else {
                return result;
            }
        }
    }

    fn receive_locked(
        &self,
        header: &StreamHeader,
        input: &mut dyn Incoming,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let dataset = self.feed_zfs_receive(header, input, context)?;
        let part = partial_snapshot_name(&dataset, header);
        input.approve()?;
        self.with_datasets(header.server, |_| {
            zfs(&[
                "rename",
                &part,
                &format!("{dataset}@{}", header.snapshot.point),
            ])
            .map(drop)
        })
    }

    /// Copies a snapshot of another server into a new dataset, and returns its name.
    fn copy_into_new_dataset(
        &self,
        server: ServerId,
        key: PointKey,
        context: &CallContext,
    ) -> Result<String, Problem> {
        let (source_server, point) = key;
        let snapshot = self
            .snapshots(source_server)?
            .into_iter()
            .find(|snapshot| snapshot.point == point);
        let header = StreamHeader {
            server: source_server,
            snapshot: snapshot.ok_or_else(|| no_snapshot(point))?,
            base: None,
        };
        let total = self.estimate(&header, context)?;
        self.capacity()?
            .check_fits("a copy of the recovery point", total)?;
        let dataset =
            self.with_datasets(server, |datasets| self.new_dataset_name(server, datasets))?;
        program::write_to(
            "zfs receive",
            command("zfs").args(["receive", "-u", &format!("{dataset}@part-copy")]),
            context,
            |pipe| {
                let mut out = ProgressWriter {
                    pipe,
                    done: 0,
                    total,
                    context,
                    is_broken: false,
                };
                let sent = self.send(&header, &mut out, context);
                if out.is_broken {
                    Err(io::ErrorKind::BrokenPipe.into())
                } else {
                    sent.map_err(io::Error::other)
                }
            },
        )?;
        Ok(dataset)
    }

    fn replace_draft(
        &self,
        server: ServerId,
        origin: Origin,
        context: &CallContext,
    ) -> Result<PathBuf, Problem> {
        self.with_datasets(server, |datasets| {
            match datasets.dataset_with_role(Role::Volume) {
                Some(_) => Err(volume_exists_error(server)),
                None => self.retire_draft_and_volume(server, datasets),
            }
        })?;
        let result = self.create_draft_dataset(server, origin, context);
        self.clean_up(server);
        result.map(|()| self.mount_folder(server))
    }

    fn create_draft_dataset(
        &self,
        server: ServerId,
        origin: Origin,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let role = format!("{ROLE}=draft");
        let mountpoint = format!("mountpoint={}", self.mount_folder(server).display());
        let properties = [role.as_str(), "canmount=noauto", mountpoint.as_str()];
        let options = properties.map(|property| ["-o", property]);
        if let Origin::CopyOf(key) = origin {
            let _guard = self.receiving.acquire(server, context)?;
            let dataset = self.copy_into_new_dataset(server, key, context)?;
            for property in properties {
                zfs(&["set", property, &dataset])?;
            }
            return mount(&dataset, &self.mount_folder(server));
        }
        // An empty draft gets a limit, since `statfs` there does not show the size of the pool.
        let pool = matches!(origin, Origin::Empty)
            .then(|| self.capacity())
            .transpose()?;
        pool.map_or(Ok(()), |pool| {
            pool.check_fits("a new volume", MIN_DRAFT_BYTES)
        })?;
        let limit = pool.map(|pool| format!("refquota={}", pool.spare_bytes()));
        self.with_datasets(server, |datasets| {
            let origin = match &origin {
                Origin::OwnSnapshot(point) => Some(
                    &datasets
                        .find_point(*point)
                        .ok_or_else(|| no_snapshot(*point))?
                        .name,
                ),
                Origin::Image(name) => Some(name),
                Origin::Empty | Origin::CopyOf(_) => None,
            };
            let dataset = self.new_dataset_name(server, datasets)?;
            let mut arguments = vec![if origin.is_some() { "clone" } else { "create" }];
            arguments.extend(options.as_flattened());
            arguments.extend(limit.iter().flat_map(|limit| ["-o", limit.as_str()]));
            arguments.extend(
                origin
                    .map(String::as_str)
                    .into_iter()
                    .chain([dataset.as_str()]),
            );
            call("zfs", &arguments, context)?;
            mount(&dataset, &self.mount_folder(server))
        })
    }
}

impl VolumeStore for Zfs {
    fn kind(&self) -> StoreKind {
        StoreKind::Zfs
    }

    fn home(&self) -> PathBuf {
        self.records.join("mount")
    }

    fn servers(&self) -> Result<BTreeSet<ServerId>, Problem> {
        let datasets = zfs(&["list", "-Hr", "-t", "filesystem", "-o", "name", &self.root])?;
        let children = datasets
            .lines()
            .filter_map(|name| name.strip_prefix(&self.root)?.strip_prefix('/'));
        Ok(children.filter_map(ServerId::parse).collect())
    }

    fn made_at(&self, server: ServerId, point: RecoveryPointId) -> Result<Timestamp, Problem> {
        let [seconds] = numeric_properties(&self.snapshot_name((server, point))?, ["creation"])?;
        Ok(files::from_unix_seconds(seconds))
    }

    fn capacity(&self) -> Result<Capacity, Problem> {
        let [used, free_bytes] = numeric_properties(&self.root, ["used", "available"])?;
        Capacity {
            total_bytes: used + free_bytes,
            free_bytes,
        }
        .capped_by_underlying_disk(&self.records)
    }

    fn quotas(&self, servers: &[ServerId]) -> Result<Vec<Quota>, Problem> {
        self.read_quotas(servers)
    }

    fn set_quota(&self, server: ServerId, bytes: u64) -> Result<(), Problem> {
        self.set_refquota(server, bytes)
    }

    fn volume(&self, server: ServerId) -> Result<Option<PathBuf>, Problem> {
        self.with_datasets(server, |datasets| {
            let Some(dataset) = datasets.dataset_with_role(Role::Volume) else {
                return Ok(None);
            };
            mount(&dataset.name, &self.mount_folder(server))
                .map(|()| Some(self.mount_folder(server)))
        })
    }

    fn draft(
        &self,
        server: ServerId,
        from: Option<(ServerId, RecoveryPointId)>,
        context: &CallContext,
    ) -> Result<PathBuf, Problem> {
        let origin = match from {
            None => Origin::Empty,
            Some((source_server, point)) if source_server == server => Origin::OwnSnapshot(point),
            Some(key) => Origin::CopyOf(key),
        };
        self.replace_draft(server, origin, context)
    }

    fn draft_from_image(
        &self,
        server: ServerId,
        image: (ServerId, RecoveryPointId),
        context: &CallContext,
    ) -> Result<PathBuf, Problem> {
        self.replace_draft(server, Origin::Image(self.snapshot_name(image)?), context)
    }

    fn finish(&self, server: ServerId) -> Result<PathBuf, Problem> {
        self.with_datasets(server, |datasets| {
            let dataset = datasets
                .dataset_with_role(Role::Volume)
                .or(datasets.dataset_with_role(Role::Draft))
                .ok_or_else(|| no_volume(server))?;
            // ZFS writes in order: when the property is on the disk, so are the files.
            zfs(&["set", &format!("{ROLE}=volume"), &dataset.name])?;
            mount(&dataset.name, &self.mount_folder(server)).map(|()| self.mount_folder(server))
        })
    }

    fn wipe(&self, server: ServerId) -> Result<(), Problem> {
        self.with_datasets(server, |datasets| {
            self.retire_draft_and_volume(server, datasets)
        })?;
        self.clean_up(server);
        Ok(())
    }

    fn snapshot(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        _: Option<CopyDisk<'_>>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        self.snapshot_paused(server, point, &|take_snapshot| take_snapshot(), context)
    }

    fn snapshot_paused(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        pause: Pause<'_>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let _guard = self.inbox().lock_for_snapshot(server, point, context)?;
        self.with_datasets(server, |datasets| {
            if datasets.find_point(point).is_some() {
                return Ok(());
            }
            let dataset = datasets
                .dataset_with_role(Role::Volume)
                .ok_or_else(|| no_volume(server))?;
            pause(&mut || {
                call(
                    "zfs",
                    &["snapshot", &format!("{}@{point}", dataset.name)],
                    context,
                )
                .map(drop)
            })
        })
    }

    fn read_snapshot(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        read: ReadFolder<'_>,
    ) -> Result<(), Problem> {
        self.read_through_clone(server, point, read)
    }

    fn size(&self, server: ServerId, _: &CallContext) -> Result<VolumeSize, Problem> {
        let datasets = self.read_datasets(server)?;
        let dataset = datasets
            .dataset_with_role(Role::Volume)
            .ok_or_else(|| no_volume(server))?;
        let [referenced] = numeric_properties(&dataset.name, ["referenced"])?;
        let free = self.capacity()?.free_bytes;
        // Only OpenZFS knows what was written since the last snapshot.
        let is_alone =
            dataset.origin.is_none() && datasets.last_snapshot_of(&dataset.name).is_none();
        let written = || {
            numeric_properties(&dataset.name, ["written"])
                .ok()
                .map(|[written]| written)
        };
        let exclusive_bytes = if is_alone {
            Some(referenced)
        } else {
            written()
        };
        Ok(VolumeSize {
            provisioned_bytes: referenced + free,
            referenced_bytes: Some(referenced),
            exclusive_bytes,
        })
    }

    fn snapshots(&self, server: ServerId) -> Result<Vec<Snapshot>, Problem> {
        self.with_datasets(server, |datasets| {
            Ok(datasets
                .zfs_snapshots
                .iter()
                .filter_map(ZfsSnapshot::snapshot)
                .collect())
        })
    }

    /// A base must be an earlier snapshot of the same dataset. So a clone is promoted first, which
    /// moves its origin's snapshots into it.
    fn bases(&self, server: ServerId, point: RecoveryPointId) -> Result<Vec<Snapshot>, Problem> {
        let promote = |datasets: &ServerDatasets| {
            let dataset = datasets
                .find_point(point)
                .and_then(|zfs_snapshot| datasets.dataset_of(zfs_snapshot));
            let is_own = |origin: &str| self.owner_of(origin) == Some(server);
            let clone = dataset.filter(|dataset| {
                dataset.origin.as_deref().is_some_and(is_own) && !self.is_sending(server)
            });
            Ok(clone.is_some_and(|dataset| zfs(&["promote", &dataset.name]).is_ok()))
        };
        if let Some(_guard) = self.receiving.try_acquire(server) {
            for _ in 0..MAX_CLEANUP_STEPS {
                if !self.with_datasets(server, promote)? {
                    break;
                }
            }
        }
        self.with_datasets(server, |datasets| {
            let wanted = datasets
                .find_point(point)
                .ok_or_else(|| no_snapshot(point))?;
            let earlier = datasets
                .zfs_snapshots
                .iter()
                .rev()
                .skip_while(|zfs_snapshot| zfs_snapshot.name != wanted.name)
                .skip(1);
            Ok(earlier
                .filter(|zfs_snapshot| zfs_snapshot.dataset == wanted.dataset)
                .filter_map(ZfsSnapshot::snapshot)
                .collect())
        })
    }

    fn estimate(&self, header: &StreamHeader, context: &CallContext) -> Result<u64, Problem> {
        let names = self.send_arguments(header)?;
        let arguments: Vec<_> = ["send", "-nvP"]
            .into_iter()
            .chain(names.iter().map(String::as_str))
            .collect();
        let dry_run = call("zfs", &arguments, context).unwrap_or_default();
        if let Some(size) = dry_run
            .lines()
            .find_map(|line| line.strip_prefix("size")?.trim().parse().ok())
        {
            return Ok(size);
        }
        // zfs-fuse has no dry run, so use the growth since the base, which is a lower bound.
        self.with_datasets(header.server, |datasets| {
            let size = |of: Snapshot| {
                datasets
                    .find_point(of.point)
                    .map_or(0, |zfs_snapshot| zfs_snapshot.referenced_bytes)
            };
            Ok(size(header.snapshot).saturating_sub(header.base.map_or(0, size)))
        })
    }

    fn send(
        &self,
        header: &StreamHeader,
        out: &mut dyn Write,
        context: &CallContext,
    ) -> Result<(), Problem> {
        self.sending().push(header.server);
        let result = self.send_arguments(header).and_then(|names| {
            program::copy_output(command("zfs").arg("send").args(names), out, context)
        });
        let mut sending = self.sending();
        if let Some(index) = sending.iter().position(|server| *server == header.server) {
            sending.swap_remove(index);
        }
        drop(sending);
        self.clean_up(header.server);
        result
    }

    fn receive(
        &self,
        header: &StreamHeader,
        input: &mut dyn Incoming,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let _guard = self.receiving.acquire(header.server, context)?;
        let result = self.receive_locked(header, input, context);
        self.clean_up_locked(header.server);
        result
    }

    fn remove_snapshot(&self, server: ServerId, point: RecoveryPointId) -> Result<(), Problem> {
        self.with_datasets(server, |datasets| {
            let Some(zfs_snapshot) = datasets.find_point(point) else {
                return Ok(());
            };
            // Do not rename a held snapshot, since the program that holds it releases it by name.
            // Do not rename an image in use either, since zfs-fuse would unmount its servers'
            // volumes.
            if zfs_snapshot.is_held || self.is_image_in_use(server, point, zfs_snapshot)? {
                return zfs(&["destroy", "-d", &zfs_snapshot.name]).map(drop);
            }
            match zfs(&[
                "rename",
                &zfs_snapshot.name,
                &format!(
                    "{}@{}",
                    zfs_snapshot.dataset,
                    dropped_label(zfs_snapshot.guid)
                ),
            ]) {
                // zfs-fuse unmounts the snapshot's clones, renames it, and may mount them too soon.
                Err(problem) if problem.detail.contains("cannot mount") => {
                    self.mount_again(server, point, problem)
                }
                renamed => renamed.map(drop),
            }
        })?;
        self.clean_up(server);
        Ok(())
    }

    fn sweep(&self) -> Result<(), Problem> {
        held(&self.warned).clear();
        for server in self.servers()? {
            self.clean_up(server);
        }
        self.inbox.sweep()
    }

    fn first_content(&self) -> Result<Option<Content>, Problem> {
        self.find_content()
    }

    fn clear(&self) -> Result<(), Problem> {
        self.remove_leftovers()
    }

    fn inbox(&self) -> &Inbox {
        &self.inbox
    }
}

/// The temporary name of a received snapshot until it is committed.
fn partial_snapshot_name(dataset: &str, header: &StreamHeader) -> String {
    format!("{dataset}@part-{}", header.snapshot.point)
}

/// Accepts only the plain stream of the announced file system. Other kinds carry properties, such
/// as a mount point, or make several datasets.
fn check_stream_start(start: &[u8], header: &StreamHeader) -> Result<(), Problem> {
    // The first record of a stream is a `drr_begin`: its type, the magic number, the version, the
    // creation time, the dataset's type with the flags, and the guids of the snapshot and of its
    // base.
    let fields: Vec<u64> = start
        .as_chunks()
        .0
        .iter()
        .take(7)
        .map(|word| u64::from_le_bytes(*word))
        .collect();
    let guid = |snapshot: Snapshot| u128::from_be_bytes(snapshot.guid) as u64;
    let [0, STREAM_MAGIC, version, _, kind_and_flags, to, from] = fields[..] else {
        return Err(bad_stream("it is not from `zfs send`, or has properties"));
    };
    let is_single = version & 3 == 1;
    let is_file_system = kind_and_flags as u32 == 2;
    let is_clone = kind_and_flags >> 32 & 1 == 1;
    if !is_single || !is_file_system || is_clone {
        return Err(bad_stream("it does not hold exactly one snapshot"));
    }
    if (to, from) != (guid(header.snapshot), header.base.map_or(0, guid)) {
        return Err(bad_stream("it holds another snapshot than was announced"));
    }
    Ok(())
}

/// A writer that reports the bytes written as progress.
struct ProgressWriter<'a> {
    pipe: &'a mut dyn Write,
    done: u64,
    total: u64,
    context: &'a CallContext,
    is_broken: bool,
}

impl Write for ProgressWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self
            .pipe
            .write(bytes)
            .inspect_err(|error| self.is_broken = error.kind() == io::ErrorKind::BrokenPipe)?;
        self.done += count as u64;
        self.context
            .report_progress(self.done, Some(self.total.max(self.done)));
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.pipe.flush()
    }
}
