//! Builds a machine's NoCloud disk for cloud-init, which is regenerated at each start.
//!
//! The instance id belongs to the volume, so cloud-init applies keys, password and user data once,
//! and again in a clone. The name and addresses are updated from the server's at every boot.

use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use engine_protocol::{NicConfig, RunConfig};
use log_format::event::Problem;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::identity::Identity;
use super::raw_file_arguments;
use crate::context::CallContext;
use crate::engine::{ServerDir, VolumeSource};
use crate::network::name_servers;
use crate::network::routing::tunnels;
use crate::problem::IoContext;
use crate::volume::{CLOUD_INIT_RECORD, password};
use crate::{program, records};

const FOLDER: &str = "cloud-init";
const SEED: &str = "seed.raw";

/// The cloud-init settings with which a machine was created.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Record {
    ssh_keys: Vec<String>,
    password_hash: Option<String>,
    user_data: String,
}

pub(super) fn save_settings(
    draft: &Path,
    source: &VolumeSource<'_>,
    context: &CallContext,
) -> Result<(), Problem> {
    let hash = |new_password| {
        password::check(new_password).and_then(|()| password::hash(new_password, context))
    };
    let password_hash = source.password.map(hash).transpose()?;
    let ssh_keys = source.setup.ssh_keys.clone();
    let user_data = source.setup.user_data.clone();
    records::write(
        &draft.join(CLOUD_INIT_RECORD),
        &Record {
            ssh_keys,
            password_hash,
            user_data,
        },
    )
}

/// Builds the NoCloud disk, and returns QEMU's arguments for it. They must follow the arguments for
/// the machine's own disk, so that it remains the first disk.
pub(super) fn arguments(
    server_dir: &ServerDir,
    volume: &Path,
    definition: &RunConfig,
    identity: &Identity,
) -> Result<Vec<String>, Problem> {
    let Some(record) = records::read::<Record>(&volume.join(CLOUD_INIT_RECORD))? else {
        return Ok(Vec::new());
    };
    let folder = server_dir.folder.join(FOLDER);
    let files = folder.join("files");
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&files)
        .failed_to("make the disk for cloud-init")?;
    let meta_data = json!({ "instance-id": identity.id.to_string(), "local-hostname": definition.name, "public-keys": record.ssh_keys });
    let network = network_config(
        definition,
        &name_servers::of_guest(&definition.name_servers),
    );
    // JSON is valid YAML, and its escaping keeps any text inside its string.
    for (name, text) in [
        ("meta-data", meta_data.to_string()),
        ("network-config", network.to_string()),
        (
            "vendor-data",
            with_machine_id(format!("#cloud-config\n{}", vendor_data(&record)), identity),
        ),
        ("user-data", record.user_data),
    ] {
        records::write_if_changed(&files.join(name), text.as_bytes())?;
    }
    let fat = "driver=vvfat,dir=files,label=CIDATA,floppy=on,fat-type=12";
    let mut command = program::command("qemu-img");
    command
        .current_dir(&folder)
        .args(["convert", "--image-opts", "-O", "raw", fat, SEED]);
    program::run(&mut command, &CallContext::default())?;
    let device = [
        "-device".to_owned(),
        format!("virtio-blk-pci,drive={FOLDER}"),
    ];
    Ok([
        raw_file_arguments(FOLDER, &folder.join(SEED), true)?,
        device,
    ]
    .concat())
}

/// Adds a script to a clone's vendor data that renews the machine id, which cloud-init does not do.
/// A `bootcmd` would not work, because the user's own list would replace it.
fn with_machine_id(config: String, Identity { id, is_clone }: &Identity) -> String {
    let hook = format!(
        "#!/bin/sh\ncloud-init-per once machine-id-{id} sh -c 'for file in /etc/machine-id /var/lib/dbus/machine-id; \
         do [ ! -f $file ] || echo {id} >$file; done; systemctl --no-block try-restart systemd-journald || :'\n"
    );
    let parts = json!([{ "type": "text/cloud-config", "content": config }, { "type": "text/cloud-boothook", "content": hook }]);
    if *is_clone {
        format!("#cloud-config-archive\n{parts}")
    } else {
        config
    }
}

/// The settings that the user's own data can override.
fn vendor_data(record: &Record) -> Value {
    let users = record
        .password_hash
        .iter()
        .map(|hash| json!({ "name": "root", "password": hash, "type": "hash" }));
    let mut data = BTreeMap::from([
        ("disable_root", json!(false)),
        ("manage_etc_hosts", json!("localhost")),
        ("updates", json!({ "network": { "when": ["boot"] } })),
    ]);
    let users = Vec::from_iter(users);
    if !users.is_empty() {
        data.insert("chpasswd", json!({ "expire": false, "users": users }));
    }
    json!(data)
}

fn network_config(definition: &RunConfig, name_servers: &[IpAddr]) -> Value {
    let nic_settings = |nic: &NicConfig| {
        let is_on_nic = |config: &&NicConfig| config.number == nic.number;
        let addresses = Vec::from_iter(
            definition
                .addresses()
                .filter(is_on_nic)
                .map(|config| config.address),
        );
        let mut settings = json!({
            "match": { "macaddress": nic.mac.to_string() },
            "set-name": nic.nic_name(),
            "addresses": addresses,
            "routes": Vec::from_iter(definition.default_routes().filter(is_on_nic).map(default_route)),
            "nameservers": { "addresses": name_servers },
        });
        if let Some((settings, mtu)) = settings
            .as_object_mut()
            .zip(nic.bridge.as_deref().and_then(tunnels::mtu_of))
        {
            settings.insert("mtu".to_owned(), mtu.into());
        }
        (nic.nic_name(), settings)
    };
    json!({ "version": 2, "ethernets": BTreeMap::from_iter(definition.nics().map(nic_settings)) })
}

fn default_route(nic: &NicConfig) -> Value {
    let to = if nic.gateway.is_ipv4() {
        "0.0.0.0/0"
    } else {
        "::/0"
    };
    if nic.has_gateway_outside_prefix() {
        json!({ "to": to, "via": nic.gateway, "on-link": true })
    } else {
        json!({ "to": to, "via": nic.gateway })
    }
}
