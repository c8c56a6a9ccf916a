//! Fetches an image from a registry with `skopeo`, which runs as the host's user.

use std::path::Path;
use std::process::Command;

use log_format::event::{Problem, ProblemCode};

use super::space_guard::SpaceGuard;
use super::{folder, image_problem};
use crate::context::CallContext;
use crate::problem::{IoContext, failed, invalid, missing, quoted};
use crate::program::{self, first_missing_program};
use crate::user::User;

pub(super) const PREFIX: &str = "docker://";
/// The name of the layout that a download makes in its folder.
pub(super) const LAYOUT: &str = "layout";
/// Where the download's folder is mounted for skopeo, in a private mount namespace, since only root
/// may enter a pool. skopeo also keeps its temporary files here, so they land in that folder.
const MOUNT_POINT: &str = "/var/tmp";
/// The script that mounts the folder `$0` on `$1`, and then runs the remaining arguments.
const MOUNT_SCRIPT: &str = r#"mount --no-mtab --bind "$0" "$1" && shift && exec "$@""#;
/// The timeouts for fetching a manifest, and for fetching a whole image.
const MANIFEST_TIMEOUT: &str = "--command-timeout=2m";
const DOWNLOAD_TIMEOUT: &str = "--command-timeout=6h";
/// How many characters are quoted from the end of skopeo's error, which names the cause.
const MAX_REASON_CHARACTERS: usize = 300;

pub(super) fn check_reference(reference: &str) -> Result<(), Problem> {
    let name = reference.strip_prefix(PREFIX).unwrap_or_default();
    if name.is_empty()
        || !name
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || "._-/:@[]".contains(character))
    {
        let reference = quoted(reference);
        return Err(invalid(format!(
            "{reference} is not an image in a registry, such as docker://debian:12"
        )));
    }
    first_missing_program(&[("skopeo", "skopeo")])
        .map_or(Ok(()), |prerequisite| Err(missing(prerequisite)))
}

/// Fetches the manifest that the image's reference points to now.
pub(super) fn fetch_manifest(
    reference: &str,
    user: User,
    context: &CallContext,
) -> Result<String, Problem> {
    let mut skopeo = user.command("skopeo");
    set_environment(
        skopeo.args([MANIFEST_TIMEOUT, "inspect", "--raw", reference]),
        user,
        context,
    );
    let result = program::run(&mut skopeo, context);
    context.check_cancelled()?;
    result.map_err(|problem| fetch_problem(reference, problem))
}

/// Downloads the image as the layout [`LAYOUT`] into `folder`, and makes the user its owner.
pub(super) fn download(
    reference: &str,
    folder: &Path,
    user: User,
    space_guard: &mut SpaceGuard,
    context: &CallContext,
) -> Result<(), Problem> {
    std::os::unix::fs::chown(folder, Some(user.uid), Some(user.gid))
        .failed_to("prepare the download")?;
    let mut skopeo = user.command("skopeo");
    skopeo.args([
        DOWNLOAD_TIMEOUT,
        "copy",
        "--quiet",
        "--remove-signatures",
        "--retry-times=2",
        reference,
    ]);
    skopeo.arg(format!("oci:{MOUNT_POINT}/{LAYOUT}:image"));
    let mut command = program::command("unshare");
    command
        .args([
            "--mount",
            "--propagation",
            "slave",
            "sh",
            "-c",
            MOUNT_SCRIPT,
        ])
        .arg(folder)
        .arg(MOUNT_POINT);
    set_environment(
        command.arg(skopeo.get_program()).args(skopeo.get_args()),
        user,
        context,
    );
    command.env("XDG_DATA_HOME", MOUNT_POINT);
    let downloads = folder::open(folder).failed_to("prepare the download")?;
    let download_context = CallContext::default();
    let mut interruption = Ok(());
    let mut counted_bytes = 0;
    let result = program::run_watched(&mut command, &download_context, || {
        // Measuring fails if skopeo renames a file meanwhile. The next measurement makes up for it.
        let bytes = folder::measure(&downloads, context)
            .unwrap_or_default()
            .max(counted_bytes);
        let space_check =
            space_guard.charge_bytes(bytes - std::mem::replace(&mut counted_bytes, bytes));
        if let Err(problem) = context
            .check_cancelled()
            .and(space_check.map_err(|error| image_problem("measure the pool", error)))
        {
            interruption = Err(problem);
            download_context.cancel();
        }
    });
    interruption.and(
        result
            .map(drop)
            .map_err(|problem| fetch_problem(reference, problem)),
    )
}

/// Replaces the service's environment. skopeo finds the user's logins below `HOME`.
fn set_environment(command: &mut Command, user: User, context: &CallContext) {
    let account = program::run(
        program::command("getent").args(["passwd", &user.uid.to_string()]),
        context,
    );
    let account = account.unwrap_or_default();
    command.env_clear().envs(program::proxy_variables());
    command
        .env("PATH", program::search_path())
        .env("HOME", account.split(':').nth(5).unwrap_or("/"));
    // Without this variable skopeo looks for logins in /run/containers, and fails if root has
    // closed that folder.
    command.env("XDG_RUNTIME_DIR", format!("/run/user/{}", user.uid));
}

fn fetch_problem(reference: &str, problem: Problem) -> Problem {
    if problem.code == ProblemCode::NoSpace {
        return problem;
    }
    let reason = problem
        .detail
        .rsplit("msg=")
        .next()
        .unwrap_or_default()
        .replace(['"', '\\'], "");
    let skipped = reason.chars().count().saturating_sub(MAX_REASON_CHARACTERS);
    failed(format!(
        "cannot fetch {}: {}",
        quoted(reference),
        reason.chars().skip(skipped).collect::<String>()
    ))
}
