//! The store `btrfs`: volumes and snapshots are subvolumes.

mod cache;
mod identity;
mod nested;
mod quota;
mod stream;
mod survey;
mod sysfs;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use log_format::event::{Problem, StoreKind};
use log_format::ids::{PointId, VpsId};
use log_format::time::Timestamp;

use self::identity::KnownSnapshots;
use self::quota::Quotas;
use self::survey::SubvolumeScan;
use super::tree::{Tree, bad_stream, no_volume};
use super::{
    Capacity, Content, CopyDisk, Guid, Inbox, Incoming, Pause, Quota, ReadFolder, Snapshot, StreamHeader,
    VolumeSize, VolumeStore,
};
use crate::context::CallContext;
use crate::files::{self, failed};
use crate::program::{self, command, run};

/// The file system type that `statfs` returns for btrfs.
const MAGIC: u32 = 0x9123_683e;
/// The script that runs `btrfs receive` confined to the subvolume `$1`, so that a stream can reach
/// nothing else by a path, a link or a device.
const CONFINED_RECEIVE_SCRIPT: &str = r#"mount --bind -o nosuid,nodev,noexec,nosymfollow "$1" "$1" && exec btrfs -q receive -e -C -m "$1" "$1""#;
/// The script that lifts the limit of the subvolume `$1` by the folder `$0`: see [`Quotas::lift`].
const LIFT_LIMIT_SCRIPT: &str = r#"btrfs qgroup limit none "0/$(btrfs inspect-internal rootid "$1")" "$0""#;
/// Actions of `find`: make a subvolume writable, and delete it.
const MAKE_WRITABLE_ACTION: [&str; 10] =
    ["-exec", "btrfs", "property", "set", "-f", "-ts", "{}", "ro", "false", ";"];
const DELETE_ACTION: [&str; 6] = ["-exec", "btrfs", "subvolume", "delete", "{}", "+"];

pub(super) struct Btrfs {
    tree: Tree,
    quotas: Quotas,
    known: KnownSnapshots,
}

/// Whether a folder is on btrfs.
pub(crate) fn is_on_btrfs(folder: &Path) -> bool {
    rustix::fs::statfs(folder).is_ok_and(|found| found.f_type as u32 == MAGIC)
}

/// Whether the guest has subvolumes in its volume, which may be on any file system.
pub(crate) fn has_subvolumes(volume: &Path) -> bool {
    let list = || run(subvolume("list").arg("-o").arg(volume), &CallContext::default());
    is_on_btrfs(volume) && list().is_ok_and(|children| !children.is_empty())
}

impl Btrfs {
    pub(super) fn open(home: &Path, records: &Path) -> Result<Self, Problem> {
        let (tree, quotas) = (Tree::open(home, records, delete)?, Quotas::new(home, records));
        Ok(Self { tree, quotas, known: KnownSnapshots::default() })
    }

    fn send_command(&self, header: &StreamHeader, options: &[&str]) -> Result<Command, Problem> {
        let mut send = command("btrfs");
        send.args(["send", "-q"]).args(options);
        if let Some(base) = header.base {
            send.arg("-p").arg(self.tree.existing_point((header.vps, base.point))?);
        }
        send.arg(self.tree.existing_point((header.vps, header.snapshot.point))?);
        Ok(send)
    }

    /// Copies the base into the receiver's folder, so that the receiver needs nothing outside it,
    /// and the base can be dropped meanwhile. Returns the copy's UUID.
    fn copy_base(
        &self,
        header: &StreamHeader,
        folder: &Path,
        context: &CallContext,
    ) -> Result<Option<Guid>, Problem> {
        let Some(base) = header.base else { return Ok(None) };
        let copy = folder.join(stream::BASE_NAME);
        snapshot_read_only(&self.tree.existing_point((header.vps, base.point))?, &copy, context)?;
        self.quotas.lift(&copy);
        Ok(Some(identity::show(&copy)?.own))
    }
}

impl VolumeStore for Btrfs {
    fn kind(&self) -> StoreKind {
        StoreKind::Btrfs
    }

    fn home(&self) -> PathBuf {
        self.tree.home.clone()
    }

    fn servers(&self) -> Result<BTreeSet<VpsId>, Problem> {
        self.tree.servers()
    }

    fn made_at(&self, vps: VpsId, point: PointId) -> Result<Timestamp, Problem> {
        identity::made_at(&self.tree.existing_point((vps, point))?)
    }

    fn capacity(&self) -> Result<Capacity, Problem> {
        self.tree.capacity()
    }

    fn devices(&self) -> Result<Vec<String>, Problem> {
        self.quotas.sysfs()?.devices()
    }

    fn quotas(&self, servers: &[VpsId]) -> Result<Vec<Quota>, Problem> {
        self.quotas.read(servers.iter().filter_map(|vps| Some((*vps, self.tree.volume(*vps)?))).collect())
    }

    fn set_quota(&self, vps: VpsId, bytes: u64) -> Result<(), Problem> {
        self.quotas.set(vps, bytes)
    }

    fn volume(&self, vps: VpsId) -> Result<Option<PathBuf>, Problem> {
        Ok(self.tree.volume(vps))
    }

    fn draft(
        &self,
        vps: VpsId,
        from: Option<(VpsId, PointId)>,
        context: &CallContext,
    ) -> Result<PathBuf, Problem> {
        let draft = self.tree.clear_draft(vps)?;
        if let Some(key) = from {
            run(subvolume("snapshot").arg(self.tree.existing_point(key)?).arg(&draft), context)?;
            self.quotas.lift(&draft);
        } else {
            run(subvolume("create").arg(&draft), context)?;
        }
        Ok(draft)
    }

    fn finish(&self, vps: VpsId) -> Result<PathBuf, Problem> {
        self.tree.finish(vps, |draft| {
            let synced = File::open(draft).and_then(|folder| Ok(rustix::fs::syncfs(folder)?));
            synced.map_err(failed("write the volume to the disk"))
        })
    }

    fn finish_from_image(&self, vps: VpsId) -> Result<PathBuf, Problem> {
        // A temporary snapshot flushes only this subvolume, while `syncfs` would flush the whole
        // pool.
        let (key, context) = ((vps, PointId::default()), CallContext::default());
        let _guard = self.inbox().locks().wait(key, &context)?;
        self.tree.with_staging_path(key, |path| snapshot_read_only(&self.tree.draft(vps), path, &context))?;
        self.tree.finish(vps, |_| Ok(()))
    }

    fn await_freed_space(&self, context: &CallContext) {
        // The first commit starts the kernel's cleaner, and the second releases what it has freed.
        let steps = [["filesystem", "sync"], ["subvolume", "sync"], ["filesystem", "sync"]];
        let run_step = |step| run(command("btrfs").args(step).arg(&self.tree.home), context).map(drop);
        if let Err(problem) = steps.into_iter().try_for_each(run_step) {
            tracing::info!(%problem, "did not wait for the pool's free space");
        }
    }

    fn wipe(&self, vps: VpsId) -> Result<(), Problem> {
        self.tree.wipe(vps)
    }

    fn snapshot(
        &self,
        vps: VpsId,
        point: PointId,
        _: Option<CopyDisk<'_>>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        self.snapshot_paused(vps, point, &|instant| instant(), context)
    }

    fn snapshot_paused(
        &self,
        vps: VpsId,
        point: PointId,
        pause: Pause<'_>,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let _guard = self.inbox().reserve(vps, point, context)?;
        let path = self.tree.point((vps, point));
        if path.exists() {
            return Ok(());
        }
        let volume = self.tree.volume(vps).ok_or_else(|| no_volume(vps))?;
        self.tree.with_staging_path((vps, point), |folder| {
            // A running guest can make this walk fail. It is then repeated while the guest is
            // paused.
            let (mut survey, mut parts) =
                (SubvolumeScan::of(&volume, context).unwrap_or_default(), Vec::new());
            pause(&mut || {
                let paths = std::mem::take(&mut survey).confirm(&volume, context)?;
                if paths.is_empty() {
                    return snapshot_read_only(&volume, &path, context);
                }
                nested::capture(&volume, paths, folder, context).map(|captured| parts = captured)
            })?;
            if parts.is_empty() {
                return Ok(());
            }
            self.quotas.lift(&folder.join(nested::VOLUME_SNAPSHOT_NAME));
            self.quotas.with_slack(vps, || nested::reserve_inode_numbers(&volume, folder, context))?;
            nested::copy_into_snapshot(folder, &parts, context)?;
            snapshot_read_only(&folder.join(nested::VOLUME_SNAPSHOT_NAME), &path, context)
        })
    }

    fn read_snapshot(&self, vps: VpsId, point: PointId, read: ReadFolder<'_>) -> Result<(), Problem> {
        read(&self.tree.existing_point((vps, point))?)
    }

    fn size(&self, vps: VpsId, context: &CallContext) -> Result<VolumeSize, Problem> {
        let volume = self.tree.volume(vps).ok_or_else(|| no_volume(vps))?;
        // Counting fails when a file vanishes under it, which is no fault of the volume.
        let table = run(command("btrfs").args(["filesystem", "du", "-s", "--raw"]).arg(volume), context);
        let table = table.unwrap_or_default();
        let mut figures =
            table.lines().nth(1).unwrap_or_default().split_whitespace().map(|word| word.parse().ok());
        let (referenced_bytes, exclusive_bytes) = (figures.next().flatten(), figures.next().flatten());
        Ok(VolumeSize { provisioned_bytes: self.capacity()?.total_bytes, referenced_bytes, exclusive_bytes })
    }

    fn snapshots(&self, vps: VpsId) -> Result<Vec<Snapshot>, Problem> {
        self.known.list(&self.tree, vps)
    }

    fn estimate(&self, header: &StreamHeader, context: &CallContext) -> Result<u64, Problem> {
        let mut send = self.send_command(header, &["--no-data"])?;
        let result = program::read_from(&mut send, context, |pipe| {
            stream::full_size(&mut BufReader::new(pipe), context)
        });
        self.tree.remove_dropped_snapshots();
        result
    }

    fn send(&self, header: &StreamHeader, out: &mut dyn Write, context: &CallContext) -> Result<(), Problem> {
        let mut send = self.send_command(header, &[])?;
        let point = File::open(self.tree.point((header.vps, header.snapshot.point)));
        let result = cache::with_advisor(&point.map_err(failed("open the snapshot"))?, ".", |advisor| {
            program::copy_output(
                &mut send,
                &mut stream::ChunkReporter::new(out, |chunk| advisor.note(chunk)),
                context,
            )
        });
        self.tree.remove_dropped_snapshots();
        result
    }

    fn receive(
        &self,
        header: &StreamHeader,
        input: &mut dyn Incoming,
        context: &CallContext,
    ) -> Result<(), Problem> {
        let key = (header.vps, header.snapshot.point);
        self.tree.with_staging_path(key, |folder| {
            run(subvolume("create").arg(folder), context)?;
            let base_copy = self.copy_base(header, folder, context)?;
            let mut receive = command("unshare");
            receive
                .args(["--mount", "--propagation", "slave", "sh", "-c", CONFINED_RECEIVE_SCRIPT, "sh"])
                .arg(folder);
            program::write_to("btrfs receive", &mut receive, context, |pipe| {
                cache::with_advisor(&File::open(folder)?, stream::NAME, |advisor| {
                    stream::validate_and_forward(input, pipe, header, base_copy, |chunk| advisor.note(chunk))
                })
            })?;
            let arrived = folder.join(stream::NAME);
            if identity::show(&arrived)?.received != Some(header.snapshot.guid) {
                return Err(bad_stream("it holds another snapshot than was announced"));
            }
            input.approve()?;
            // A read-only subvolume cannot be moved, so take a snapshot of it, which keeps its
            // received UUID.
            snapshot_read_only(&arrived, &self.tree.point(key), context)?;
            // One call removes what is known to be there. After a failure `delete` searches.
            let mut delete = subvolume("delete");
            delete.args(base_copy.map(|_| folder.join(stream::BASE_NAME))).arg(arrived).arg(folder);
            drop(run(&mut delete, &CallContext::default()));
            Ok(())
        })
    }

    fn remove_snapshot(&self, vps: VpsId, point: PointId) -> Result<(), Problem> {
        self.tree.remove_point((vps, point)).inspect(|()| self.known.forget((vps, point)))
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

fn subvolume(verb: &str) -> Command {
    let mut btrfs = command("btrfs");
    btrfs.args(["subvolume", verb]);
    btrfs
}

/// Takes a read-only snapshot. It is on the disk when this returns.
fn snapshot_read_only(from: &Path, to: &Path, context: &CallContext) -> Result<(), Problem> {
    run(subvolume("snapshot").arg("-r").arg(from).arg(to), context).map(drop)
}

/// Deletes a subvolume, and those in it: a container can make its own.
fn delete(path: &Path) -> Result<(), Problem> {
    let context = CallContext::default();
    if !path.exists() || run(subvolume("delete").arg(path), &context).is_ok() {
        return Ok(());
    }
    files::refuse_mounts(path)?;
    // The store's own subvolumes are direct children, so try without a walk through all files.
    if run(find_subvolumes(path, &["-maxdepth", "1"]).args(DELETE_ACTION), &context).is_ok() {
        return Ok(());
    }
    // A subvolume cannot be deleted in one that has reached its limit.
    let mut lift = find_subvolumes(path, &[]);
    lift.args(["-exec", "sh", "-c", LIFT_LIMIT_SCRIPT]).arg(path.join("..")).args(["{}", ";"]);
    run(&mut lift, &context)?;
    // Nothing can be deleted in a read-only subvolume, so all are made writable first.
    run(find_subvolumes(path, &[]).args(MAKE_WRITABLE_ACTION), &context)?;
    run(find_subvolumes(path, &[]).args(DELETE_ACTION), &context).map(drop)
}

/// `find` for the subvolumes at and below a path, the innermost first. It follows no link.
fn find_subvolumes(path: &Path, options: &[&str]) -> Command {
    let mut find = command("find");
    find.arg(path).args(options).args(["-depth", "-type", "d", "-inum", "256"]);
    find
}

/// The refusal of a stream as an IO error, so that it can pass through a reader or a writer.
fn refuse(what: &str) -> io::Error {
    io::Error::other(bad_stream(what))
}
