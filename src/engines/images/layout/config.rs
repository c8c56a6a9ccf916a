//! An image's configuration: its platform, and how its first process is started.

use log_format::event::Problem;
use serde::Deserialize;

use crate::problem::{invalid, quoted};
use crate::volume::accounts::Accounts;
use crate::volume::launch::{Launch, parse_signal};
use crate::volume::root::Root;

#[derive(Deserialize)]
pub(super) struct Image {
    #[serde(flatten)]
    platform: Platform,
    config: Option<Config>,
    rootfs: Option<LayerList>,
}

#[derive(Deserialize)]
pub(super) struct Platform {
    architecture: String,
    os: String,
}

#[derive(Deserialize)]
struct LayerList {
    diff_ids: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Config {
    user: Option<String>,
    env: Option<Vec<String>>,
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    working_dir: Option<String>,
    stop_signal: Option<String>,
}

impl Image {
    pub(super) fn check_platform(&self) -> Result<(), Problem> {
        if self.platform.matches_host() {
            return Ok(());
        }
        let platform = quoted(format!(
            "{}/{}",
            self.platform.os, self.platform.architecture
        ));
        Err(invalid(format!(
            "the image is for {platform}; this host needs linux/{}",
            architecture()
        )))
    }

    /// The digests of the layers' decompressed archives, the lowest layer first.
    pub(super) fn layer_digests(&self) -> &[String] {
        self.rootfs
            .as_ref()
            .and_then(|list| list.diff_ids.as_deref())
            .unwrap_or_default()
    }

    /// Returns the image's launch settings. `root` holds its unpacked files.
    pub(super) fn into_launch(self, root: &Root) -> Result<Launch, Problem> {
        let config = self.config.unwrap_or_default();
        let non_empty = |text: Option<String>| text.filter(|text| !text.is_empty());
        let mut launch = Launch {
            command: config
                .entrypoint
                .into_iter()
                .chain(config.cmd)
                .flatten()
                .collect(),
            environment: config.env.unwrap_or_default(),
            directory: non_empty(config.working_dir),
            stop_signal: non_empty(config.stop_signal)
                .as_deref()
                .map(parse_signal)
                .transpose()?,
            ..Launch::default()
        };
        set_user(
            &mut launch,
            non_empty(config.user).as_deref().unwrap_or("0"),
            &Accounts::of_image(root),
        )?;
        Ok(launch)
    }
}

/// Sets the ids, groups and `HOME` of `user` or `user:group`, each a name or a number. If a group
/// is given, the user gets no further groups, as the OCI specification demands.
fn set_user(launch: &mut Launch, text: &str, accounts: &Accounts) -> Result<(), Problem> {
    let (user, group) = text
        .split_once(':')
        .map_or((text, None), |(user, group)| (user, Some(group)));
    let account = accounts.user(user);
    let account = account.as_ref();
    // An image without /etc/passwd can still run as root.
    let uid = user
        .parse()
        .ok()
        .or(account.map(|account| account.uid))
        .or((user == "root").then_some(0));
    let gid = match group {
        Some(group) => group.parse().ok().or_else(|| accounts.group_id(group)),
        None => Some(account.map_or(0, |account| account.gid)),
    };
    (launch.uid, launch.gid) = uid.zip(gid).ok_or_else(|| {
        invalid(format!(
            "the image runs as {}, but has no such user or group",
            quoted(text)
        ))
    })?;
    if let (Some(account), None) = (account, group) {
        launch.groups = accounts.groups_of(account.name);
    }
    if !launch
        .environment
        .iter()
        .any(|variable| variable.starts_with("HOME="))
    {
        let home = account
            .map(|account| account.home)
            .filter(|home| !home.is_empty());
        launch.environment.push(format!(
            "HOME={}",
            home.unwrap_or(if launch.uid == 0 { "/root" } else { "/" })
        ));
    }
    Ok(())
}

impl Platform {
    pub(super) fn matches_host(&self) -> bool {
        self.os == "linux" && self.architecture == architecture()
    }
}

/// The host's CPU architecture, as OCI names it.
pub(super) fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        same => same,
    }
}
