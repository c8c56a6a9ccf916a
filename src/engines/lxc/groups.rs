//! Gives a container's first process its supplementary groups.
//!
//! LXC ignores `lxc.init.groups` in a container with an id map, and an image need not have any
//! program that sets groups. So the host's Perl, which every Debian has, is mounted into the
//! container with its libraries. It starts there as the container's root, changes to the image's
//! user, and replaces itself by the image's command.

use std::path::Path;

use log_format::event::Problem;

use crate::context::CallContext;
use crate::problem::missing;
use crate::program;
use crate::volume::launch::Launch;

const PERL: &str = "/usr/bin/perl";
/// The folder of the container in which Perl and its libraries are mounted.
const FOLDER: &str = "dev/.palisade";
/// The prefixes of variables that would change how Perl starts. The Perl script sets them itself,
/// just before it runs the first process.
const PERL_VARIABLE_PREFIXES: [&str; 4] = ["LD_", "PERL", "LANG", "LC_"];

/// How LXC is to start the first process.
pub(super) struct FirstProcess {
    /// The settings from which LXC's configuration is written.
    pub(super) launch: Launch,
    /// The last arguments of `lxc-start`: options, `--`, and the command.
    pub(super) arguments: Vec<String>,
    /// Further lines for LXC's configuration.
    pub(super) config_lines: Vec<String>,
}

impl FirstProcess {
    pub(super) fn of(launch: &Launch) -> Result<Self, Problem> {
        // Root may use every file of the container, whatever its groups are.
        if launch.groups.is_empty() || launch.uid == 0 {
            let arguments = [vec!["--".to_owned()], launch.command.clone()].concat();
            return Ok(Self {
                launch: launch.clone(),
                config_lines: Vec::new(),
                arguments,
            });
        }
        if !Path::new(PERL).exists() {
            return Err(missing(
                "the groups of the image's user need Perl; run `apt-get install perl-base`",
            ));
        }
        // A line is `NAME => PATH (ADDRESS)` for a library, and `PATH (ADDRESS)` for the loader.
        let ldd_output = program::run(program::command("ldd").arg(PERL), &CallContext::default())?;
        let mut config_lines = vec![mount_line(PERL, "perl")];
        for line in ldd_output.lines() {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                [name, "=>", path, _] if !name.starts_with('/') => {
                    config_lines.push(mount_line(path, name))
                }
                [path, ..] if path.starts_with('/') => {
                    config_lines.push(mount_line(path, "loader"))
                }
                _ => {}
            }
        }
        let launch_as_root = Launch {
            uid: 0,
            gid: 0,
            ..launch.clone()
        };
        Ok(Self {
            launch: launch_as_root,
            config_lines,
            arguments: arguments_with_perl(launch),
        })
    }
}

fn arguments_with_perl(launch: &Launch) -> Vec<String> {
    let affects_perl = |variable: &&String| {
        PERL_VARIABLE_PREFIXES
            .iter()
            .any(|prefix| variable.starts_with(prefix))
    };
    let deferred_variables: Vec<String> = launch
        .environment
        .iter()
        .filter(affects_perl)
        .cloned()
        .collect();
    // The variables that would affect Perl are emptied only for this start. They stay in LXC's
    // configuration, so that later commands in the container get them.
    let names = deferred_variables
        .iter()
        .filter_map(|variable| variable.split('=').next());
    let mut arguments: Vec<String> = names
        .map(|name| format!("--define=lxc.environment={name}="))
        .collect();
    let folder = format!("/{FOLDER}");
    let loader = format!("/{FOLDER}/loader");
    let perl = format!("/{FOLDER}/perl");
    arguments.extend(["--", &loader, "--library-path", &folder, &perl].map(str::to_owned));
    arguments.extend(["-f", "-e", include_str!("groups.pl"), "--"].map(str::to_owned));
    let groups: Vec<String> = launch.groups.iter().map(u32::to_string).collect();
    arguments.extend([
        launch.uid.to_string(),
        launch.gid.to_string(),
        groups.join(" "),
        deferred_variables.len().to_string(),
    ]);
    [arguments, deferred_variables, launch.command.clone()].concat()
}

fn mount_line(path: &str, name: &str) -> String {
    format!("mount.entry = {path} {FOLDER}/{name} none bind,ro,create=file 0 0")
}
