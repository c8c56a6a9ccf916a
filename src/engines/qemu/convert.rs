//! Turns a user's disk into a plain qcow2 one.
//!
//! The format comes from the disk's first bytes, so `qemu-img` never guesses. It runs as a user of
//! its own, without a network, in a folder that holds only a copy of the disk. Only its output is
//! ever opened as root.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::{FileExt, chown, fchown};
use std::path::Path;
use std::process::Command;

use log_format::event::Problem;
use serde_json::{Value, json};

use super::{image, length, ova};
use crate::context::CallContext;
use crate::problem::{IoContext, invalid, too_large_for};
use crate::stores::{Capacity, DISK, copy_with_holes};
use crate::{program, records};

/// The user and group id under which `qemu-img` runs. No machine uses this id.
const USER: u32 = super::jail::SHARED_USER + 1;
const FOLDER: &str = "import";
const SOURCE: &str = "source";
/// The command prefix that limits `qemu-img` while it reads a header, which can claim huge tables.
const HEADER_LIMITS: [&str; 3] = ["prlimit", "--as=2147483648", "--cpu=60"];
/// The exit status of `qemu-img check` if it finds only leaked clusters, which are harmless.
const ONLY_LEAKS: &str = "(exit status: 3)";
const FORMATS: &str = "give a disk as qcow2, raw, VMDK, VHDX or OVA";
const ADVICE: &str = "make one file of it with `qemu-img convert -O qcow2 OLD NEW`";

#[derive(Debug, Clone, Copy)]
enum DiskFormat {
    /// A disk, with the name that `qemu-img` has for its format.
    Disk(&'static str),
    Ova,
    /// Not a usable disk. The fields say what the file is, and what the user should do.
    Refused(&'static str, &'static str),
}

const DESCRIPTOR: DiskFormat = DiskFormat::Refused(
    "is only the descriptor of an OVF",
    "give the disk that lies beside it, or the whole OVA",
);

/// Signatures as (offset, bytes, meaning). The first match decides.
const SIGNATURES: [(u64, &[u8], DiskFormat); 19] = [
    (0, b"QFI\xfb", DiskFormat::Disk("qcow2")),
    (0, b"KDMV", DiskFormat::Disk("vmdk")),
    (0, b"vhdxfile", DiskFormat::Disk("vhdx")),
    (257, b"ustar", DiskFormat::Ova),
    (
        0,
        b"# Disk DescriptorFile",
        DiskFormat::Refused("only names other files", ADVICE),
    ),
    (
        0,
        b"COWD",
        DiskFormat::Refused("is a VMDK of an old kind", ADVICE),
    ),
    (
        0,
        b"VMA\0",
        DiskFormat::Refused(
            "is a backup of Proxmox",
            "run `vma extract FILE FOLDER` there, and give the raw disk from that folder",
        ),
    ),
    (0, b"<?xml", DESCRIPTOR),
    (3, b"<?xml", DESCRIPTOR),
    (0, b"conectix", DiskFormat::Refused("is a VHD", ADVICE)),
    (
        0,
        b"QED\0",
        DiskFormat::Refused("is in the format QED", ADVICE),
    ),
    (
        64,
        b"\x7f\x10\xda\xbe",
        DiskFormat::Refused("is a VDI", ADVICE),
    ),
    (
        0,
        b"\x1f\x8b",
        DiskFormat::Refused("is packed with gzip", "unpack it first"),
    ),
    (
        0,
        b"\xfd7zXZ",
        DiskFormat::Refused("is packed with xz", "unpack it first"),
    ),
    (
        0,
        b"\x28\xb5\x2f\xfd",
        DiskFormat::Refused("is packed with zstd", "unpack it first"),
    ),
    (
        0,
        b"PK\x03\x04",
        DiskFormat::Refused("is packed with zip", "unpack it first"),
    ),
    (
        0x8001,
        b"CD001",
        DiskFormat::Refused(
            "is an ISO",
            "let its name end in .iso, and give it with --iso",
        ),
    ),
    (510, b"\x55\xaa", DiskFormat::Disk("raw")),
    // A file system of ext4 without partitions, for a machine that has its kernel beside it.
    (0x438, b"\x53\xef", DiskFormat::Disk("raw")),
];

fn detect_format(file: &File) -> DiskFormat {
    let has_signature = |offset: u64, signature: &[u8]| {
        let mut bytes = vec![0; signature.len()];
        file.read_exact_at(&mut bytes, offset).is_ok() && bytes == signature
    };
    let known = SIGNATURES
        .iter()
        .find(|(offset, signature, _)| has_signature(*offset, signature));
    known.map_or(
        DiskFormat::Refused("has no known format and no partitions", FORMATS),
        |(.., format)| *format,
    )
}

/// Makes the disk of a draft from a user's file.
pub(super) fn import_disk(
    source_file: &File,
    draft: &Path,
    context: &CallContext,
) -> Result<(), Problem> {
    let action = "copy the machine's disk";
    let folder = draft.join(FOLDER);
    let detected = detect_format(source_file);
    if !matches!(detected, DiskFormat::Ova) {
        require_disk_format(detected)?;
    }
    let allocated =
        std::os::unix::fs::MetadataExt::blocks(&source_file.metadata().failed_to(action)?)
            .saturating_mul(512);
    Capacity::of(draft)?.check_fits("the machine's disk", allocated)?;
    fs::create_dir(&folder).failed_to(action)?;
    let copy = File::create_new(folder.join(SOURCE)).failed_to(action)?;
    match detected {
        DiskFormat::Ova => {
            let pool = Capacity::of(draft)?;
            let mut written = 0;
            let write = |chunk: &[u8]| {
                written += chunk.len() as u64;
                pool.check_fits("the machine's disk", written)?;
                (&copy).write_all(chunk).failed_to("unpack the OVA")
            };
            ova::unpack(source_file, write, context)?
        }
        DiskFormat::Disk(_) | DiskFormat::Refused(..) => {
            copy_with_holes(source_file, &copy, context).failed_to(action)?
        }
    }
    // The user's file may have changed meanwhile, so check the format of the copy.
    let format = require_disk_format(detect_format(&copy))?;
    if format == "raw" {
        length::check_raw(&copy)?;
    }
    check_and_convert(draft, format, None, context)
}

/// Converts the disk file that an archive or a backup has put into a draft, given its name and
/// format. Refuses a disk that is larger than `disk_bytes`.
pub(crate) fn convert_in_draft(
    name: &str,
    format: &str,
    draft: &Path,
    disk_bytes: Option<u64>,
    context: &CallContext,
) -> Result<(), Problem> {
    let folder = draft.join(FOLDER);
    let moved =
        fs::create_dir(&folder).and_then(|()| fs::rename(draft.join(name), folder.join(SOURCE)));
    moved.failed_to("move the machine's disk")?;
    check_and_convert(draft, format, disk_bytes, context)
}

/// Checks and converts the file [`SOURCE`], and removes it.
fn check_and_convert(
    draft: &Path,
    format: &str,
    disk_bytes: Option<u64>,
    context: &CallContext,
) -> Result<(), Problem> {
    let action = "convert the machine's disk";
    let folder = draft.join(FOLDER);
    let copy = records::open_regular_file(&folder.join(SOURCE)).failed_to(action)?;
    // The pool's free space is exact only after a sync.
    copy.sync_all().failed_to(action)?;
    if format == "qcow2" {
        image::disk_bytes(&folder.join(SOURCE))?;
    }
    // Root keeps owning the folder, so `qemu-img` can write these two files but create none.
    let output = File::create_new(folder.join(DISK)).failed_to(action)?;
    [&copy, &output]
        .into_iter()
        .try_for_each(|file| fchown(file, Some(USER), Some(USER)))
        .failed_to(action)?;
    fs::set_permissions(&folder, std::os::unix::fs::PermissionsExt::from_mode(0o711))
        .failed_to(action)?;

    let response = query_qemu_img(&folder, &["info", "-f", format], context)?;
    check_is_one_file(&response)?;
    let size = response
        .get("virtual-size")
        .and_then(Value::as_u64)
        .unwrap_or(u64::MAX);
    if let Some(max_bytes) = disk_bytes.filter(|max_bytes| *max_bytes < size) {
        return Err(too_large_for(max_bytes));
    }
    if format != "raw" {
        check_tables(&folder, format, context)?;
        length::check_not_truncated(&copy, "disk", end_of_data(&folder, format, context)?)?;
    }
    let measured = query_qemu_img(&folder, &["measure", "-f", format, "-O", "qcow2"], context)?;
    let total = measured.get("required").and_then(Value::as_u64);
    Capacity::of(draft)?.check_fits(
        "the machine's disk, which needs twice its room for a moment,",
        total.unwrap_or(0),
    )?;
    let mut convert = confined_qemu_img(&folder, &[]);
    convert.args(["convert", "-f", format, "-O", "qcow2", SOURCE, DISK]);
    let report = || {
        context.report_progress(
            output.metadata().map_or(0, |metadata| metadata.len()),
            total,
        )
    };
    program::run_watched(&mut convert, context, report)
        .map_err(|problem| as_damaged_disk(problem, context))?;
    chown(folder.join(DISK), Some(0), Some(0)).failed_to(action)?;
    fs::rename(folder.join(DISK), draft.join(DISK))
        .and_then(|()| records::remove(&folder))
        .failed_to(action)
}

fn require_disk_format(detected: DiskFormat) -> Result<&'static str, Problem> {
    match detected {
        DiskFormat::Disk(format) => Ok(format),
        DiskFormat::Ova => Err(invalid(format!("the OVA holds another archive; {FORMATS}"))),
        DiskFormat::Refused(reason, advice) => Err(invalid(format!("the disk {reason}; {advice}"))),
    }
}

/// Refuses a disk that keeps part of its data in another file.
fn check_is_one_file(response: &Value) -> Result<(), Problem> {
    let data = |name: &str| response.pointer(&format!("/format-specific/data/{name}"));
    let mut extents = data("extents")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let is_one_file = extents.all(|extent| extent.get("filename") == Some(&json!(SOURCE)))
        && data("create-type")
            .is_none_or(|kind| kind == "monolithicSparse" || kind == "streamOptimized");
    let flaw = if response.get("backing-filename").is_some() {
        "has a backing file"
    } else if !is_one_file || data("data-file").is_some() {
        "names other files"
    } else if response.get("encrypted") == Some(&json!(true)) {
        "is encrypted"
    } else {
        return Ok(());
    };
    Err(invalid(format!("the disk {flaw}; {ADVICE}")))
}

/// Refuses a disk whose tables point past its end. A conversion would read zeros there.
fn check_tables(folder: &Path, format: &str, context: &CallContext) -> Result<(), Problem> {
    let mut command = confined_qemu_img(folder, &HEADER_LIMITS);
    match program::run(command.args(["check", "-q", "-f", format, SOURCE]), context) {
        Err(problem)
            if context.check_cancelled().is_ok() && !problem.detail.contains(ONLY_LEAKS) =>
        {
            Err(invalid(
                "the disk is cut short or damaged, as `qemu-img check` shows; copy or download it again",
            ))
        }
        _ => context.check_cancelled(),
    }
}

/// The file offset at which the disk's data ends. It is needed since `qemu-img check` misses a
/// truncation inside the last cluster.
fn end_of_data(folder: &Path, format: &str, context: &CallContext) -> Result<Option<u64>, Problem> {
    let mut command = confined_qemu_img(folder, &HEADER_LIMITS);
    let result = program::read_from(
        command.args(["map", "--output=json", "-f", format, SOURCE]),
        context,
        |pipe| {
            BufReader::new(pipe).lines().try_fold(None, |end, line| {
                let range: Value =
                    serde_json::from_str(line?.trim_matches(['[', ']', ','])).unwrap_or_default();
                let has_data = range.get("data") == Some(&json!(true));
                let number = |name| {
                    if has_data {
                        range.get(name).and_then(Value::as_u64)
                    } else {
                        None
                    }
                };
                Ok(end.max(
                    number("offset")
                        .zip(number("length"))
                        .map(|(offset, length)| offset.saturating_add(length)),
                ))
            })
        },
    );
    result.map_err(|problem| as_damaged_disk(problem, context))
}

/// Runs `qemu-img` on the disk, and returns its JSON output.
fn query_qemu_img(
    folder: &Path,
    arguments: &[&str],
    context: &CallContext,
) -> Result<Value, Problem> {
    let mut command = confined_qemu_img(folder, &HEADER_LIMITS);
    let output = program::run(
        command.args(arguments).args(["--output=json", SOURCE]),
        context,
    );
    serde_json::from_str(&output.map_err(|problem| as_damaged_disk(problem, context))?)
        .failed_to("read what qemu-img says")
}

fn as_damaged_disk(problem: Problem, context: &CallContext) -> Problem {
    if context.check_cancelled().is_err() || problem.code == log_format::event::ProblemCode::NoSpace
    {
        return problem;
    }
    invalid(format!(
        "the disk is damaged, or needs other files: {problem}"
    ))
}

/// A confined `qemu-img`, run through the programs in `wrapper`. It enters the folder while it is
/// still root.
fn confined_qemu_img(folder: &Path, wrapper: &[&str]) -> Command {
    let mut command = program::command("unshare");
    command.current_dir(folder).args([
        "--net",
        "setpriv",
        &format!("--reuid={USER}"),
        &format!("--regid={USER}"),
    ]);
    command
        .args([
            "--clear-groups",
            "--no-new-privs",
            "--pdeathsig",
            "KILL",
            "--",
        ])
        .args(wrapper)
        .arg("qemu-img");
    command
}
