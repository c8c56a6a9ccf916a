//! Maintains the disks of one file system with the `btrfs` program.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use engine_protocol::POOL_LABEL;
use log_format::event::Problem;

use super::layout::Layout;
use super::{Condition, Disk, Disks, Mirror, Scrubbed, report_percent_done};
use crate::context::CallContext;
use crate::files;
use crate::problem::{IoContext, failed};
use crate::program::{command, run, run_watched};

/// How often the progress of a long operation is polled.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);
/// The bytes that a throttled scrub reads from each disk in a second: a terabyte takes six hours.
const THROTTLED_BYTES: u64 = 50 << 20;
/// The steps of a balance. Each packs the chunks of data that are used up to this percentage.
const BALANCE_STEPS: [u8; 5] = [0, 10, 30, 50, 75];

pub(in crate::stores) struct BtrfsDisks {
    folder: PathBuf,
    /// Whether `palisade setup` has made the file system.
    pub(in crate::stores) is_made_by_setup: bool,
}

fn ask(program: &str, arguments: &[&str], subject: &Path) -> Result<String, Problem> {
    run(
        command(program).args(arguments).arg(subject),
        &CallContext::default(),
    )
}

/// The number after a label at the start of a line.
fn labelled_number(text: &str, label: &str) -> Option<u64> {
    let values = text
        .lines()
        .filter_map(|line| line.trim().strip_prefix(label));
    values.filter_map(|value| value.trim().parse().ok()).next()
}

/// Reads from a disk's superblock its device id, and the generation of its last commit.
fn device_id_and_generation(disk: &str) -> Option<(u64, u64)> {
    let text = ask(
        "btrfs",
        &["inspect-internal", "dump-super"],
        Path::new(disk),
    )
    .ok()?;
    labelled_number(&text, "dev_item.devid").zip(labelled_number(&text, "generation"))
}

impl BtrfsDisks {
    pub(in crate::stores) fn of(folder: PathBuf) -> Result<Self, Problem> {
        let is_of_setup = ask("btrfs", &["filesystem", "label"], &folder)?.trim() == POOL_LABEL;
        Ok(Self {
            folder,
            is_made_by_setup: is_of_setup,
        })
    }

    fn ask(&self, arguments: &[&str]) -> Result<String, Problem> {
        ask("btrfs", arguments, &self.folder)
    }

    fn layout(&self) -> Result<Layout, Problem> {
        let usage = self.ask(&["device", "usage", "--raw"])?;
        let stats = self.ask(&["device", "stats"])?;
        Ok(Layout::parse(
            [&usage, &stats, &self.ask(&["filesystem", "df", "--raw"])?],
            self.is_made_by_setup,
        ))
    }

    fn mount_column(&self, column: &str) -> Result<String, Problem> {
        let table = ask(
            "findmnt",
            &["--noheadings", "--output", column, "--target"],
            &self.folder,
        )?;
        Ok(table
            .lines()
            .next_back()
            .unwrap_or_default()
            .trim()
            .to_owned())
    }

    /// The file system's UUID. `findmnt` would read only the disk that was mounted, which may be
    /// the one that has failed.
    fn uuid(condition: &Condition) -> Result<String, Problem> {
        let of_disk = |disk: &Disk| {
            let text = ask(
                "btrfs",
                &["inspect-internal", "dump-super"],
                Path::new(disk.name.as_deref()?),
            )
            .ok()?;
            text.lines()
                .find_map(|line| Some(line.strip_prefix("fsid")?.trim().to_owned()))
        };
        condition
            .disks
            .iter()
            .find_map(of_disk)
            .ok_or_else(|| failed("no disk of the pool can be read"))
    }

    /// Limits the speed of a scrub; zero lifts the limit. Linux supports that since 5.14. Before,
    /// only the idle class of I/O helps.
    fn limit_speed(&self, bytes: u64) {
        let uuid = self
            .condition()
            .and_then(|condition| Self::uuid(&condition));
        let disks = Path::new("/sys/fs/btrfs")
            .join(uuid.unwrap_or_default())
            .join("devinfo");
        for number in files::list_names(&disks).unwrap_or_default() {
            // Fails if the kernel does not have this setting.
            let _ = fs::write(
                disks.join(number).join("scrub_speed_max"),
                bytes.to_string(),
            );
        }
    }

    /// Runs `btrfs`, and calls `watch` every second. No signal can end the program while it waits
    /// for the kernel.
    fn run_watching(&self, arguments: &[&str], watch: impl Fn()) -> Result<String, Problem> {
        let mut next = Instant::now() + STATUS_INTERVAL;
        run_watched(
            command("btrfs").args(arguments).arg(&self.folder),
            &CallContext::default(),
            || {
                if next <= Instant::now() {
                    watch();
                    next = Instant::now() + STATUS_INTERVAL;
                }
            },
        )
    }

    /// Whether a replacement is running. If so, its progress is reported.
    fn is_replacing(&self, bytes: u64, context: &CallContext) -> Result<bool, Problem> {
        let status = self.ask(&["replace", "status", "-1"])?;
        report_percent_done(&status, bytes, context);
        Ok(status.contains("% done"))
    }
}

impl Disks for BtrfsDisks {
    fn condition(&self) -> Result<Condition, Problem> {
        self.layout().map(|layout| layout.condition())
    }

    fn mirror(&self, condition: &Condition) -> Result<Option<Mirror>, Problem> {
        if !self.is_made_by_setup
            || condition.disks.len() < 2
            || self.mount_column("FSROOT")? != "/"
        {
            return Ok(None);
        }
        let commits = condition
            .disks
            .iter()
            .filter_map(|disk| Some(device_id_and_generation(disk.name.as_deref()?)?.1));
        Ok(Some(Mirror {
            uuid: Self::uuid(condition)?,
            mount_point: self.mount_column("TARGET")?,
            // During a replacement, the new disk has the number 0.
            disks: condition.disks.iter().filter(|disk| disk.id != "0").count(),
            generation: commits.max().unwrap_or(0),
        }))
    }

    fn scrub(&self, is_throttled: bool, context: &CallContext) -> Result<Scrubbed, Problem> {
        // Sync first, since a scrub reads only committed data. Then cancel any earlier scrub, which
        // keeps running if its service was killed.
        File::open(&self.folder)
            .and_then(|file| Ok(rustix::fs::syncfs(file)?))
            .failed_to("sync the pool")?;
        // Fails if no scrub is running, which is usual.
        let _ = self.ask(&["scrub", "cancel"]);
        let layout = self.layout()?;
        let status = || self.ask(&["scrub", "status", "-R"]);
        let copies = layout.condition().disks.len().min(2) as u64;
        self.limit_speed(if is_throttled { THROTTLED_BYTES } else { 0 });
        let result = self.run_watching(&["scrub", "start", "-B", "-f", "-R", "-c", "3"], || {
            if context.check_cancelled().is_err() {
                // Fails if the scrub has ended.
                let _ = self.ask(&["scrub", "cancel"]);
            } else if let Some(done) = status()
                .ok()
                .and_then(|text| labelled_number(&text, "data_bytes_scrubbed:"))
            {
                context.report_progress(
                    (done / copies.max(1)).min(layout.used_bytes()),
                    Some(layout.used_bytes()),
                );
            }
        });
        self.limit_speed(0);
        context.check_cancelled()?;
        match result {
            Err(problem) if problem.detail.contains("uncorrectable errors") => {
                Ok(Scrubbed::Damaged)
            }
            Err(problem) => Err(problem),
            Ok(output) if !output.contains("finished") => {
                Err(failed("the scrub was cancelled by another program"))
            }
            Ok(output) if Some(0) < labelled_number(&output, "corrected_errors:") => {
                Ok(Scrubbed::Repaired)
            }
            Ok(_) => Ok(Scrubbed::Clean),
        }
    }

    fn balance(&self, context: &CallContext) -> Result<(), Problem> {
        let start = |options: &[String]| {
            run(
                command("btrfs")
                    .args(["balance", "start"])
                    .args(options)
                    .arg(&self.folder),
                context,
            )
            .map(drop)
        };
        for percent in BALANCE_STEPS {
            if !self.layout()?.lacks_metadata_space() {
                break;
            }
            // A few chunks free enough space for much metadata. Without any free space a step
            // fails, but a later one may succeed.
            if let Err(problem) = start(&[format!("-dusage={percent},limit=4")]) {
                context.check_cancelled()?;
                tracing::warn!(folder = %self.folder.display(), "cannot balance a pool: {problem}");
            }
        }
        let options = self.layout()?.conversion_options();
        if options.is_empty() {
            Ok(())
        } else {
            start(&options)
        }
    }

    fn replace(&self, old: &Disk, new: &str, context: &CallContext) -> Result<(), Problem> {
        let bytes = self.layout()?.used_bytes();
        // Fails if no scrub is running, which is usual.
        let _ = self.ask(&["scrub", "cancel"]);
        self.limit_speed(0);
        // With `-r` the old disk is read only for what has no other good copy.
        self.run_watching(&["replace", "start", "-B", "-r", &old.id, new], || {
            drop(self.is_replacing(bytes, context))
        })?;
        ask("btrfs", &["device", "stats", "--reset"], Path::new(new))?;
        self.ask(&["filesystem", "resize", &format!("{}:max", old.id)])
            .map(drop)
    }

    fn await_replacement(&self, context: &CallContext) -> Result<(), Problem> {
        let bytes = self.layout()?.used_bytes();
        while self.is_replacing(bytes, context)? {
            context.check_cancelled()?;
            std::thread::sleep(STATUS_INTERVAL);
        }
        Ok(())
    }

    fn reset_errors(&self) -> Result<(), Problem> {
        self.ask(&["device", "stats", "--reset"]).map(drop)
    }
}

impl Mirror {
    /// Mounts the file system if it lacks exactly one disk, and returns whether it did. With all
    /// disks present, mounting is systemd's work, or an administrator has unmounted it on purpose.
    pub(in crate::stores) fn mount_degraded(&self) -> Result<bool, Problem> {
        let mount_point = Path::new(&self.mount_point);
        let token = format!("UUID={}", self.uuid);
        if files::is_mounted(mount_point) {
            return Ok(false);
        }
        let arguments = [
            "--cache-file",
            "/dev/null",
            "--output",
            "device",
            "--match-token",
        ];
        let members = ask("blkid", &arguments, Path::new(&token)).unwrap_or_default();
        let members = Vec::from_iter(
            members
                .lines()
                .filter_map(|disk| Some((disk, device_id_and_generation(disk)?))),
        );
        // Skip disks that have missed writes: mounting one would roll back every server's data.
        let current = Vec::from_iter(
            members
                .iter()
                .filter(|(_, (_, commit))| self.generation <= *commit),
        );
        let numbers = BTreeSet::from_iter(current.iter().map(|(_, (number, _))| number));
        if numbers.len() + 1 != self.disks {
            return Ok(false);
        }
        let Some((first, _)) = current.first() else {
            return Ok(false);
        };
        let devices = String::from_iter(current.iter().map(|(disk, _)| format!(",device={disk}")));
        ask(
            "mount",
            &[
                "-t",
                "btrfs",
                "-o",
                &format!("degraded,noatime{devices}"),
                first,
            ],
            mount_point,
        )
        .map(|_| true)
    }
}
