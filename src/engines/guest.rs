//! Sets up the files inside a container, as other runtimes do. Its identity, keys and variables are
//! written once; its name, name servers and time zone at each start. The rules are in
//! docs/internals/engines.md.

mod adaptation;
mod config_files;
mod first_boot;
mod host_keys;
mod hosts;
mod identity;
mod managed;
mod name_servers;
mod network;
mod own_keys;
mod real_time;
pub(crate) mod time_zone;

use std::path::Path;

use engine_protocol::{Contents, RunConfig};
use log_format::event::Problem;

pub(crate) use self::adaptation::{
    PROXMOX_SETTINGS, adapt_machine, adapted_files, write_adapted_file_list,
};
use self::config_files::{ConfigFiles, Entry};
use self::managed::ManagedFiles;
pub(crate) use self::managed::RECORD_FILE;
pub(crate) use self::network::NETWORKD_FILE;
pub(crate) use self::own_keys::strip_original_keys;
use crate::engine::VolumeSource;
use crate::nic_names::{self, FormerNic, NicNames};
use crate::problem::IoContext;
use crate::records;
use crate::volume::launch::{self, Launch};

pub(crate) const HOST_NAME_FILE: &str = "etc/hostname";

/// Writes what a new server gets only once, such as its machine id and SSH keys. `draft` already
/// holds the container's files.
pub(crate) fn set_up(draft: &Path, source: &VolumeSource<'_>) -> Result<(), Problem> {
    let is_new = !matches!(source.contents, Contents::Point { .. });
    add_variables(draft, &source.setup.environment)?;
    if !source.setup.ssh_keys.is_empty() {
        identity::add_authorized_keys(&ConfigFiles::open(draft)?, &source.setup.ssh_keys)
            .failed_to("write root's authorized_keys")?;
    }
    if !is_new && !source.setup.is_clone {
        return if source.setup.has_new_owner {
            strip_original_keys(draft)
        } else {
            Ok(())
        };
    }
    let mut managed = ManagedFiles::open(draft)?;
    own_keys::strip_tls_keys(&managed.files)?;
    identity::renew_machine_id(&managed.files).failed_to("give the server its own machine id")?;
    host_keys::renew(&managed.files).failed_to("give the server its own SSH host keys")?;
    managed.allow_replacing(&[HOST_NAME_FILE, hosts::FILE]);
    if is_new {
        if matches!(source.contents, Contents::Image(_) | Contents::Added(_)) {
            set_up_from_image(draft, &managed.files)?;
        }
        managed.allow_replacing(&[
            name_servers::FILE,
            time_zone::RULES_FILE,
            time_zone::NAME_FILE,
        ]);
        if let Some(Err(problem)) =
            time_zone::of_host().map(|zone| time_zone::update(&mut managed, &zone))
        {
            tracing::warn!("a new server does not get its host's time zone: {problem}");
        }
    }
    managed.save()
}

fn set_up_from_image(draft: &Path, files: &ConfigFiles) -> Result<(), Problem> {
    if let Err(error) = adaptation::adapt_image(files) {
        tracing::warn!(%error, "a new server keeps files that do not suit a container");
    }
    hosts::remove_added_lines(files).failed_to("write /etc/hosts")?;
    let original = Launch::read(draft)?;
    let mut launch = original.clone();
    first_boot::prepare(files, &mut launch).failed_to("prepare the first-boot script")?;
    if launch.command == original.command {
        Ok(())
    } else {
        records::write(&draft.join(launch::FILE), &launch)
    }
}

/// The NICs of the machine from which this container was imported.
pub(crate) fn former_nics(volume: &Path) -> Vec<FormerNic> {
    let text = ConfigFiles::open(volume).map(|files| files.read_text(nic_names::GUEST_FILE));
    FormerNic::parse_all(&text.unwrap_or_default())
}

/// Updates the name, addresses, name servers and time zone of a container, which may be running. A
/// failure is only logged, since a server must also start with a full pool or unusual files.
pub(crate) fn update(volume: &Path, definition: &RunConfig, names: &NicNames) {
    let warn = |result: Result<(), Problem>| {
        if let Err(problem) = result {
            tracing::warn!(server = %definition.name, "a file of the server is not up to date: {problem}");
        }
    };
    warn(ManagedFiles::open(volume).and_then(|mut managed| {
        warn(
            managed
                .write_unless_edited(
                    HOST_NAME_FILE,
                    &Entry::text(format!("{}\n", definition.name)),
                )
                .map(drop),
        );
        warn(hosts::update(&mut managed, definition));
        warn(name_servers::update(&mut managed, &definition.name_servers));
        warn(network::update_forwards(&managed.files, definition).failed_to("write the forwards"));
        warn(
            network::update_ifupdown_hook(&managed.files, definition, names)
                .failed_to("write a hook for ifupdown"),
        );
        warn(
            real_time::disable_for_all_services(&managed.files)
                .map(drop)
                .failed_to("set real-time scheduling aside"),
        );
        if let Some(zone) = time_zone::from_options(&definition.options) {
            warn(time_zone::update(&mut managed, zone));
        }
        managed.save()
    }));
}

/// Adds variables to the environment of the first process. They replace those of the same name.
fn add_variables(draft: &Path, variables: &[String]) -> Result<(), Problem> {
    if variables.is_empty() {
        return Ok(());
    }
    let mut launch = Launch::read(draft)?;
    for variable in variables {
        launch
            .environment
            .retain(|old| old.split('=').next() != variable.split('=').next());
        launch.environment.push(variable.clone());
    }
    launch.check()?;
    records::write(&draft.join(launch::FILE), &launch)
}
