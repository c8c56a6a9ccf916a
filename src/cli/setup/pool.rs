//! Creates btrfs on unused disks, has systemd mount it, and puts the host's pool there.
//!
//! The mount unit is written first, with the UUID that the file system will get. A later run
//! recognises its own disks by that UUID, and does not erase them again. After a reinstallation the
//! unit is gone, and the disks' label identifies them.

use std::fs;
use std::path::Path;

use actuators::system;
use anyhow::{Context, ensure};
use api_types::compute::{HostStorage, Pool, PostPool, StartedTask};
use engine_protocol::POOL_LABEL;

use super::arguments::{SetupOptions, unless_none};
use super::disks::Disk;
use super::prompter::Prompter;
use super::{Outcome, answers, machine};
use crate::compute::get_items;
use crate::print::escape_for_terminal;
use crate::servers::adoption::adopt_after_reinstall;
use crate::servers::storage::ensure_engine_service_runs;
use crate::tasks::wait_until_task_ends;
use crate::{Failure, Host, requests};

const MOUNT: &str = "/srv/palisade";
/// The pool's folder. It is below the mount point, so that without its disk the pool is missing
/// instead of looking empty.
const POOL: &str = "/srv/palisade/pool";
const UNIT: &str = "srv-palisade.mount";
const HEADER: &str = "# Written by `palisade setup`.\n";
const WHAT_LINE_PREFIX: &str = "What=/dev/disk/by-uuid/";

pub(super) enum Disks {
    None,
    ToErase(Vec<Disk>),
    /// An earlier run has made the file system, perhaps on a system that is gone.
    Ours(Vec<Disk>),
}

pub(super) fn choose(options: &SetupOptions, prompter: Prompter) -> Result<Disks, Failure> {
    let own_disks = find_own_disks();
    if options.erase_disks.is_none() && !own_disks.is_empty() {
        return Ok(Disks::Ours(own_disks));
    }
    if prompter.asks(&options.erase_disks) {
        if !machine::can_run_servers() {
            return Ok(Disks::None);
        }
        let unused = Vec::from_iter(Disk::all().filter(Disk::is_proposed));
        match unused.is_empty() {
            true => {
                eprintln!("No whole disk is unused. An empty partition or logical volume does too.")
            }
            false => eprintln!("These disks are unused. Two make a mirror."),
        }
        for disk in unused.iter() {
            eprintln!("  {}", escape_for_terminal(disk.description().trim_end()));
        }
    }
    let read = |answer: &str| parse_disks(answer, &own_disks).map_err(|error| format!("{error:#}"));
    let question = "Disks to ERASE for the servers (type their names)";
    prompter.answer(
        ("--erase-disks", &options.erase_disks),
        question,
        "none",
        read,
    )
}

fn parse_disks(answer: &str, own_disks: &[Disk]) -> anyhow::Result<Disks> {
    let mut disks = Vec::new();
    for name in answers::items(answer) {
        let disk = Disk::find(name)?;
        ensure!(
            !disks.contains(&disk),
            "'{name}' is named twice; a mirror needs two disks"
        );
        disks.push(disk);
    }
    if disks.is_empty() {
        return Ok(Disks::None);
    }
    if disks.iter().all(|disk| own_disks.contains(disk)) {
        return Ok(Disks::Ours(disks));
    }
    ensure!(
        own_disks.is_empty(),
        "{MOUNT} is on {} already, not on '{answer}'",
        paths(own_disks).join(" and ")
    );
    let has_pool = disks.iter().all(Disk::has_pool) && common_uuid(&disks).is_some();
    if !has_pool {
        disks.iter().try_for_each(Disk::check_unused)?;
    }
    machine::require_program("mkfs.btrfs", "palisade-host")?;
    ensure!(
        is_mount_point_free(),
        "{MOUNT} is in use; mount the disk yourself, and run `palisade storage {} --path FOLDER`",
        if has_pool { "adopt" } else { "init" }
    );
    Ok(if has_pool {
        Disks::Ours(disks)
    } else {
        Disks::ToErase(disks)
    })
}

fn is_mount_point_free() -> bool {
    let is_foreign =
        uuid_in_mount_unit().is_none() && machine::succeeds("systemctl", &["cat", UNIT]);
    !is_foreign
        && !machine::succeeds("mountpoint", &[MOUNT])
        && machine::entries(Path::new(MOUNT)).is_empty()
}

fn common_uuid(disks: &[Disk]) -> Option<String> {
    disks
        .first()?
        .uuid()
        .filter(|first| disks.iter().all(|disk| disk.uuid().as_ref() == Some(first)))
}

/// Gives a host its first pool. `chosen` is `None` if the disks have not been chosen yet.
pub(super) fn make(
    chosen: Option<Disks>,
    options: &SetupOptions,
    host: &Host,
    outcome: &mut Outcome,
) -> Result<(), Failure> {
    if let Some(pool) = first_pool(host)? {
        if unless_none(&options.erase_disks).is_some()
            && matches!(choose(options, Prompter::Silent)?, Disks::ToErase(_))
        {
            let advice = "`palisade storage init` adds another";
            return Err(Failure::Refused(format!(
                "this host has the pool {}; {advice}",
                escape_for_terminal(&pool.name)
            )));
        }
        return Ok(());
    }
    let disks = match chosen.map_or_else(|| choose(options, Prompter::for_options(options)), Ok)? {
        Disks::None => {
            println!(
                "This host has no pool, so it runs no servers; `palisade storage init` makes one."
            );
            return Ok(());
        }
        Disks::Ours(disks) => disks,
        Disks::ToErase(disks) => {
            format_disks(&disks)?;
            let kind = if disks.len() == 1 {
                "btrfs without a mirror"
            } else {
                "a mirror of btrfs"
            };
            outcome.record_change(format!("made {kind} on {}", paths(&disks).join(" and ")));
            disks
        }
    };
    mount(&disks)?;
    let has_data = !machine::entries(Path::new(POOL)).is_empty();
    if has_data && !fetch_host_storage(host)?.awaited_pools.is_empty() {
        wait_until_host_active(host)?;
        adopt_after_reinstall(host, POOL)?;
        outcome.record_change(
            "took the place of the host that this machine was, with its pool and its servers",
        );
        return wait_until_pool_listed(host);
    }
    if has_data {
        let advice =
            format!("`palisade storage adopt --path {POOL}` takes it in, with its servers");
        let message =
            format!("the disks hold the pool of an earlier host, and are mounted now; {advice}");
        if unless_none(&options.erase_disks).is_some() {
            return Err(Failure::Refused(message));
        }
        println!("{message}");
        return Ok(());
    }
    wait_until_host_active(host)?;
    let form = PostPool {
        path: Some(POOL.to_owned()),
        ..PostPool::default()
    };
    let started: StartedTask = requests::send(host, &api_change!(MAKE_POOL), &form)?;
    started
        .task
        .iter()
        .try_for_each(|task| wait_until_task_ends(host, task).map(drop))?;
    outcome.record_change(format!("made the pool in {POOL}"));
    wait_until_pool_listed(host)
}

/// Waits until the cluster sees the host as up. A host that has just started may still be down in
/// the log, and then gets no task.
fn wait_until_host_active(host: &Host) -> Result<(), Failure> {
    ensure_engine_service_runs(&host.load_config()?)?;
    let error_text = "the cluster does not hear this host, or it is sensor-only";
    machine::retry(machine::READY_TIMEOUT, || {
        Ok(fetch_host_storage(host)?
            .active
            .then_some(())
            .context(error_text)?)
    })
}

fn wait_until_pool_listed(host: &Host) -> Result<(), Failure> {
    let error_text = "the cluster does not list the pool; see `palisade storage list`";
    machine::retry(machine::READY_TIMEOUT, || {
        Ok(first_pool(host)?.map(drop).context(error_text)?)
    })
}

/// The first pool of the host on this machine.
pub(super) fn first_pool(host: &Host) -> Result<Option<Pool>, Failure> {
    Ok(fetch_host_storage(host)?.pools.into_iter().next())
}

/// What the cluster's log says of the host on this machine.
fn fetch_host_storage(host: &Host) -> Result<HostStorage, Failure> {
    let name = host.load_config()?.name;
    let hosts = get_items::<HostStorage>(host, &api_path!(LIST_STORAGE))?;
    Ok(hosts
        .into_iter()
        .find(|row| row.host.name == name)
        .unwrap_or_default())
}

fn format_disks(disks: &[Disk]) -> anyhow::Result<()> {
    // Check again, since minutes may have passed since the question.
    disks.iter().try_for_each(Disk::check_unused)?;
    let uuid = format_uuid(system::random()?);
    machine::write(
        &Path::new(machine::UNITS).join(UNIT),
        &mount_unit_text(&uuid),
    )?;
    let mut arguments = vec!["--quiet", "--label", POOL_LABEL, "--uuid", &uuid];
    if disks.len() > 1 {
        arguments.extend(["--data", "raid1", "--metadata", "raid1"]);
    }
    machine::run("mkfs.btrfs", &[arguments, paths(disks)].concat()).map(drop)
}

fn mount(disks: &[Disk]) -> anyhow::Result<()> {
    let paths = paths(disks);
    let uuid = common_uuid(disks).context("the disks hold no file system")?;
    if uuid_in_mount_unit().as_ref() != Some(&uuid) {
        machine::write(
            &Path::new(machine::UNITS).join(UNIT),
            &mount_unit_text(&uuid),
        )?;
    }
    // Half of a mirror that is mounted alone would leave the other half behind.
    let others = Vec::from_iter(
        Disk::all().filter(|disk| !disks.contains(disk) && disk.uuid().as_ref() == Some(&uuid)),
    );
    let paths = [paths, self::paths(&others)].concat();
    machine::run("btrfs", &[&["device", "scan"], paths.as_slice()].concat())?;
    // udev may have seen half a mirror, and then tells systemd that the disk is not ready.
    if Path::new("/run/udev/control").exists() {
        machine::run(
            "udevadm",
            &[&["trigger", "--settle"], paths.as_slice()].concat(),
        )?;
    }
    machine::run("systemctl", &["enable", UNIT])?;
    if !machine::succeeds("mountpoint", &[MOUNT]) {
        fs::create_dir_all(MOUNT).with_context(|| format!("make {MOUNT}"))?;
        let first = paths.first().context("no disk")?;
        let mount = |options| machine::run("mount", &["-t", "btrfs", "-o", options, first, MOUNT]);
        // A mirror that lacks a disk still works, and an alert reports it.
        mount("noatime").or_else(|error| mount("noatime,degraded").map_err(|_| error))?;
    }
    fs::create_dir_all(POOL).with_context(|| format!("make {POOL}"))
}

fn find_own_disks() -> Vec<Disk> {
    if let Some(uuid) = uuid_in_mount_unit() {
        return Disk::all()
            .filter(|disk| disk.uuid().as_ref() == Some(&uuid))
            .collect();
    }
    let idle = Vec::from_iter(Disk::all().filter(Disk::has_unmounted_pool));
    if common_uuid(&idle).is_some() && is_mount_point_free() {
        idle
    } else {
        Vec::new()
    }
}

fn uuid_in_mount_unit() -> Option<String> {
    let unit = machine::read(&Path::new(machine::UNITS).join(UNIT)).ok()?;
    unit.strip_prefix(HEADER)?
        .lines()
        .find_map(|line| line.strip_prefix(WHAT_LINE_PREFIX))
        .map(str::to_owned)
}

/// The text of the mount unit. With `nofail` a host boots without its disk, and can report that.
fn mount_unit_text(uuid: &str) -> String {
    format!(
        "{HEADER}[Unit]\nDescription=Palisade: the disks of the servers\nBefore=palisade-engines.service\n\n\
         [Mount]\n{WHAT_LINE_PREFIX}{uuid}\nWhere={MOUNT}\nType=btrfs\nOptions=noatime,nofail\n\n\
         [Install]\nWantedBy=local-fs.target\n"
    )
}

fn format_uuid(random: [u8; 16]) -> String {
    let mut text = format!("{:032x}", u128::from_be_bytes(random));
    for position in [20, 16, 12, 8] {
        text.insert(position, '-');
    }
    text
}

fn paths(disks: &[Disk]) -> Vec<&str> {
    disks.iter().map(|disk| disk.path.as_str()).collect()
}
