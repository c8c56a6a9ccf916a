//! The store `btrfs`: volumes and snapshots are subvolumes.

mod cache;

mod nested;
mod quota;
mod stream;
mod subvolumes;
mod sysfs;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use log_format::event::{Problem, StoreKind};
use log_format::ids::{RecoveryPointId, ServerId};
use log_format::time::Timestamp;

use self::quota::Quotas;
use self::subvolumes::{describe, snapshot_read_only};
use super::tree::{Tree, bad_stream, no_volume};
use super::{
    Capacity, Content, CopyDisk, Guid, Inbox, Incoming, Pause, Quota, ReadFolder, Snapshot,
    StreamHeader, VolumeSize, VolumeStore,
};
use crate::context::CallContext;
use crate::files::{self, failed};
use crate::program::{self, command, run};
use crate::records::held;

/// The file system type that `statfs` returns for btrfs.
const MAGIC: u32 = 0x9123_683e;
/// The script that runs `btrfs receive` confined to the subvolume `$1`, so that a stream can reach
/// nothing else by a path, a link or a device.
const CONFINED_RECEIVE_SCRIPT: &str = r#"mount --bind -o nosuid,nodev,noexec,nosymfollow "$1" "$1" && exec btrfs -q receive -e -C -m "$1" "$1""#;
/// The script that lifts the limit of the subvolume `$1` by the folder `$0`: see
/// [`Quotas::remove_limit`].
const LIFT_LIMIT_SCRIPT: &str =
    r#"btrfs qgroup limit none "0/$(btrfs inspect-internal rootid "$1")" "$0""#;
/// Actions of `find`: make a subvolume writable, and delete it.
const MAKE_WRITABLE_ACTION: [&str; 10] = [
    "-exec", "btrfs", "property", "set", "-f", "-ts", "{}", "ro", "false", ";",
];
const DELETE_ACTION: [&str; 6] = ["-exec", "btrfs", "subvolume", "delete", "{}", "+"];

pub(super) struct Btrfs {
    tree: Tree,
    quotas: Quotas,
    /// The last round of copies for which the pool was flushed.
    flushed_for: Mutex<Option<Timestamp>>,
}

/// Whether a folder is on btrfs.
pub(crate) fn is_on_btrfs(folder: &Path) -> bool {
    rustix::fs::statfs(folder).is_ok_and(|file_system| file_system.f_type as u32 == MAGIC)
}

/// Whether the guest has subvolumes in its volume, which may be on any file system.
pub(crate) fn has_subvolumes(volume: &Path) -> bool {
    is_on_btrfs(volume) && subvolumes::has_children(volume) == Ok(true)
}

impl Btrfs {
    pub(super) fn open(home: &Path, records: &Path) -> Result<Self, Problem> {
        let tree = Tree::open(home, records, delete)?;
        let quotas = Quotas::new(home, records);
        Ok(Self {
            tree,
            quotas,
            flushed_for: Mutex::default(),
        })
    }

    fn send_command(&self, header: &StreamHeader, options: &[&str]) -> Result<Command, Problem> {
        let mut send = command("btrfs");
        send.args(["send", "-q"]).args(options);
        if let Some(base) = header.base {
            send.arg("-p")
                .arg(self.tree.existing_point_path((header.server, base.point))?);
        }
        send.arg(
            self.tree
                .existing_point_path((header.server, header.snapshot.point))?,
        );
        Ok(send)
    }

    /// Copies the base into the receiver's folder, so that the receiver needs nothing outside it,
    /// and the base can be dropped meanwhile. Returns the copy's UUID.
    fn copy_base(&self, header: &StreamHeader, folder: &Path) -> Result<Option<Guid>, Problem> {
        let Some(base) = header.base else {
            return Ok(None);
        };
        let copy = folder.join(stream::BASE_NAME);
        snapshot_read_only(
            &self.tree.existing_point_path((header.server, base.point))?,
            &copy,
        )?;
        self.quotas.remove_limit(&copy);
        Ok(Some(describe(&copy)?.uuid))
    }

    /// Flushes the pool's page cache, once for all servers of a round of copies.
    fn flush_for(&self, round: Timestamp) -> Result<(), Problem> {
        let mut flushed_for = held(&self.flushed_for);
        if *flushed_for != Some(round) {
            let flushed = rustix::fs::syncfs(subvolumes::open(&self.tree.home)?);
            flushed
                .map_err(io::Error::from)
                .map_err(failed("flush the pool"))?;
            *flushed_for = Some(round);
        }
        Ok(())
    }
}

impl VolumeStore for Btrfs {
    fn kind(&self) -> StoreKind {
        StoreKind::Btrfs
    }

    fn home(&self) -> PathBuf {
        self.tree.home.clone()
    }

    fn servers(&self) -> Result<BTreeSet<ServerId>, Problem> {
        self.tree.servers()
    }

    fn made_at(&self, server: ServerId, point: RecoveryPointId) -> Result<Timestamp, Problem> {
        Ok(Timestamp::from_seconds(
            describe(&self.tree.existing_point_path((server, point))?)?.made_at,
        ))
    }

    fn capacity(&self) -> Result<Capacity, Problem> {
        self.tree.capacity()
    }

    fn devices(&self) -> Result<Vec<String>, Problem> {
        self.quotas.sysfs()?.devices()
    }

    fn quotas(&self, servers: &[ServerId]) -> Result<Vec<Quota>, Problem> {
        self.quotas.read(
            servers
                .iter()
                .filter_map(|server| Some((*server, self.tree.volume(*server)?)))
                .collect(),
        )
    }

    fn set_quota(&self, server: ServerId, bytes: u64) -> Result<(), Problem> {
        self.quotas.set(server, bytes)
    }

    fn volume(&self, server: ServerId) -> Result<Option<PathBuf>, Problem> {
        Ok(self.tree.volume(server))
    }

    fn draft(
        &self,
        server: ServerId,
        from: Option<(ServerId, RecoveryPointId)>,
        _: &CallContext,
    ) -> Result<PathBuf, Problem> {
        let draft = self.tree.clear_draft(server)?;
        if let Some(key) = from {
            subvolumes::snapshot_writable(&self.tree.existing_point_path(key)?, &draft)?;
            self.quotas.remove_limit(&draft);
        } else {
            subvolumes::create(&draft)?;
        }
        Ok(draft)
    }

    fn finish(&self, server: ServerId) -> Result<PathBuf, Problem> {
        self.tree.finish(server, |draft| {
            let synced = File::open(draft).and_then(|folder| Ok(rustix::fs::syncfs(folder)?));
            synced.map_err(failed("write the volume to the disk"))
        })
    }

    fn finish_from_image(&self, server: ServerId) -> Result<PathBuf, Problem> {
        // A temporary snapshot flushes only this subvolume, while `syncfs` would flush the whole
        // pool.
        let key = (server, RecoveryPointId::default());
        let context = CallContext::default();
        let _guard = self.inbox().locks().acquire(key, &context)?;
        self.tree.with_staging_path(key, |path| {
            snapshot_read_only(&self.tree.draft_path(server), path)
        })?;
        self.tree.finish(server, |_| Ok(()))
    }

    fn await_freed_space(&self, context: &CallContext) {
        // The first commit starts the kernel's cleaner, and the second releases what it has freed.
        let steps = [
            ["filesystem", "sync"],
            ["subvolume", "sync"],
            ["filesystem", "sync"],
        ];
        let run_step =
            |step| run(command("btrfs").args(step).arg(&self.tree.home), context).map(drop);
        if let Err(problem) = steps.into_iter().try_for_each(run_step) {
            tracing::info!(%problem, "did not wait for the pool's free space");
        }
    }

    fn wipe(&self, server: ServerId) -> Result<(), Problem> {
        self.tree.wipe(server)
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
        let path = self.tree.point_path((server, point));
        if path.exists() {
            return Ok(());
        }
        let volume = self.tree.volume(server).ok_or_else(|| no_volume(server))?;
        self.tree.with_staging_path((server, point), |folder| {
            let mut parts = Vec::new();
            pause(&mut || {
                let paths = subvolumes::paths_in(&volume)?;
                if paths.is_empty() {
                    return snapshot_read_only(&volume, &path);
                }
                nested::capture(&volume, paths, folder).map(|captured| parts = captured)
            })?;
            if parts.is_empty() {
                return Ok(());
            }
            self.quotas
                .remove_limit(&folder.join(nested::VOLUME_SNAPSHOT_NAME));
            self.quotas.with_slack(server, || {
                nested::reserve_inode_numbers(&volume, folder, context)
            })?;
            nested::copy_into_snapshot(folder, &parts, context)?;
            snapshot_read_only(&folder.join(nested::VOLUME_SNAPSHOT_NAME), &path)
        })
    }

    fn is_unchanged(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        round: Timestamp,
    ) -> Result<bool, Problem> {
        let volume = self.tree.volume(server).ok_or_else(|| no_volume(server))?;
        let snapshot = describe(&self.tree.existing_point_path((server, point))?)?;
        let is_same = || {
            describe(&volume).map(|current| {
                (Some(current.uuid), current.last_change_transaction)
                    == (snapshot.parent_uuid, snapshot.last_change_transaction)
            })
        };
        // Changes in the guest's own subvolumes do not show in the volume's change counter.
        if !is_same()? || subvolumes::has_children(&volume)? {
            return Ok(false);
        }
        self.flush_for(round).and_then(|()| is_same())
    }

    fn read_snapshot(
        &self,
        server: ServerId,
        point: RecoveryPointId,
        read: ReadFolder<'_>,
    ) -> Result<(), Problem> {
        read(&self.tree.existing_point_path((server, point))?)
    }

    fn size(&self, server: ServerId, _: &CallContext) -> Result<VolumeSize, Problem> {
        let volume = self.tree.volume(server).ok_or_else(|| no_volume(server))?;
        let (referenced_bytes, exclusive_bytes) =
            self.quotas.used_and_exclusive_bytes(volume).unzip();
        Ok(VolumeSize {
            provisioned_bytes: self.capacity()?.total_bytes,
            referenced_bytes,
            exclusive_bytes,
        })
    }

    fn snapshots(&self, server: ServerId) -> Result<Vec<Snapshot>, Problem> {
        let mut snapshots = Vec::new();
        for point in self.tree.points(server)? {
            let path = self.tree.point_path((server, point));
            match describe(&path) {
                Ok(subvolume) if subvolume.is_read_only => snapshots.push((
                    subvolume.id,
                    Snapshot {
                        point,
                        guid: subvolume.received_uuid.unwrap_or(subvolume.uuid),
                    },
                )),
                Err(problem) if path.exists() => return Err(problem),
                // The snapshot was made writable by hand, or dropped just now.
                Ok(_) | Err(_) => {}
            }
        }
        snapshots.sort_by_key(|(id, _)| *id);
        Ok(snapshots
            .into_iter()
            .map(|(_, snapshot)| snapshot)
            .collect())
    }

    fn estimate(&self, header: &StreamHeader, context: &CallContext) -> Result<u64, Problem> {
        let mut send = self.send_command(header, &["--no-data"])?;
        let result = program::read_from(&mut send, context, |pipe| {
            stream::full_size(&mut BufReader::new(pipe), context)
        });
        self.tree.remove_dropped_snapshots();
        result
    }

    fn rough_estimate(&self, header: &StreamHeader, context: &CallContext) -> Result<u64, Problem> {
        let point = self
            .tree
            .existing_point_path((header.server, header.snapshot.point))?;
        let counted_bytes = header
            .base
            .is_none()
            .then(|| self.quotas.referenced_by(&point))
            .flatten();
        counted_bytes.map_or_else(|| self.estimate(header, context), Ok)
    }

    fn send(
        &self,
        header: &StreamHeader,
        out: &mut dyn Write,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let mut send = self.send_command(header, &[])?;
        let point = File::open(self.tree.point_path((header.server, header.snapshot.point)));
        let result = cache::with_advisor(
            &point.map_err(failed("open the snapshot"))?,
            ".",
            |advisor| {
                program::copy_output(
                    &mut send,
                    &mut stream::ChunkReporter::new(out, |chunk| advisor.record_chunk(chunk)),
                    context,
                )
            },
        );
        self.tree.remove_dropped_snapshots();
        result
    }

    fn receive(
        &self,
        header: &StreamHeader,
        input: &mut dyn Incoming,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let key = (header.server, header.snapshot.point);
        self.tree.with_staging_path(key, |folder| {
            subvolumes::create(folder)?;
            let base_copy = self.copy_base(header, folder)?;
            let mut receive = command("unshare");
            receive
                .args([
                    "--mount",
                    "--propagation",
                    "slave",
                    "sh",
                    "-c",
                    CONFINED_RECEIVE_SCRIPT,
                    "sh",
                ])
                .arg(folder);
            program::write_to("btrfs receive", &mut receive, context, |pipe| {
                cache::with_advisor(&File::open(folder)?, stream::NAME, |advisor| {
                    stream::validate_and_forward(input, pipe, header, base_copy, |chunk| {
                        advisor.record_chunk(chunk)
                    })
                })
            })?;
            let arrived = folder.join(stream::NAME);
            if describe(&arrived)?.received_uuid != Some(header.snapshot.guid) {
                return Err(bad_stream("it holds another snapshot than was announced"));
            }
            input.approve()?;
            // A read-only subvolume cannot be moved, so take a snapshot of it, which keeps its
            // received UUID.
            snapshot_read_only(&arrived, &self.tree.point_path(key))?;
            // Delete the subvolumes that are known to be there. After a failure, `delete` searches
            // for the rest.
            let parts = base_copy
                .map(|_| folder.join(stream::BASE_NAME))
                .into_iter()
                .chain([arrived]);
            for part in parts {
                let _ = btrfs_calls::delete(&part);
            }
            Ok(())
        })
    }

    fn remove_snapshot(&self, server: ServerId, point: RecoveryPointId) -> Result<(), Problem> {
        self.tree.remove_point((server, point))
    }

    fn sweep(&self) -> Result<(), Problem> {
        self.quotas.sweep();
        self.tree.sweep()
    }

    fn first_content(&self) -> Result<Option<Content>, Problem> {
        self.tree.first_content()
    }

    fn clear(&self) -> Result<(), Problem> {
        self.tree.clear()
    }

    fn inbox(&self) -> &Inbox {
        &self.tree.inbox
    }
}

/// Deletes a subvolume, and those in it: a container can make its own.
fn delete(path: &Path) -> Result<(), Problem> {
    let context = CallContext::default();
    if !path.exists() || btrfs_calls::delete(path).is_ok() {
        return Ok(());
    }
    files::refuse_mounts(path)?;
    // The store's own subvolumes are direct children, so try without a walk through all files.
    if run(
        find_subvolumes(path, &["-maxdepth", "1"]).args(DELETE_ACTION),
        &context,
    )
    .is_ok()
    {
        return Ok(());
    }
    // Lift the quotas first, since a subvolume cannot be deleted from a parent that has reached its
    // limit.
    let mut lift = find_subvolumes(path, &[]);
    lift.args(["-exec", "sh", "-c", LIFT_LIMIT_SCRIPT])
        .arg(path.join(".."))
        .args(["{}", ";"]);
    run(&mut lift, &context)?;
    // Nothing can be deleted in a read-only subvolume, so all are made writable first.
    run(
        find_subvolumes(path, &[]).args(MAKE_WRITABLE_ACTION),
        &context,
    )?;
    run(find_subvolumes(path, &[]).args(DELETE_ACTION), &context).map(drop)
}

/// `find` for the subvolumes at and below a path, the innermost first. It follows no link.
fn find_subvolumes(path: &Path, options: &[&str]) -> Command {
    let mut find = command("find");
    find.arg(path)
        .args(options)
        // The top folder of every subvolume has the inode number 256.
        .args(["-depth", "-type", "d", "-inum", "256"]);
    find
}

/// The refusal of a stream as an IO error, so that it can pass through a reader or a writer.
fn bad_stream_error(what: &str) -> io::Error {
    io::Error::other(bad_stream(what))
}
