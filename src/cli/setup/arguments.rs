//! The options of `palisade setup`.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::{Args, value_parser};
use config::installation::DEFAULT_STATE_DIR;

use crate::cluster::MAX_INVITED;
use crate::host::DEFAULT_CONFIG_PATH;

const SERVERS_HEADING: &str = "For servers";
const FIRST_HOST_HEADING: &str = "On the first host";

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    pub(super) given: Box<SetupOptions>,
    /// Ask nothing, and install the configuration, keys and data in this folder: one that `palisade
    /// cluster init` has made, or /etc/palisade of an older installation. That host must be stopped
    #[arg(long, value_name = "DIR", conflicts_with = "Given")]
    pub(super) from: Option<PathBuf>,
    /// Port of this host's console
    #[arg(long, value_name = "PORT", default_value_t = 8443, conflicts_with = "from", value_parser = value_parser!(u16).range(1..))]
    pub(super) console_port: u16,
    /// Configuration file to write
    #[arg(long, value_name = "FILE", default_value = DEFAULT_CONFIG_PATH)]
    pub(super) config: PathBuf,
    /// Folder for keys and data. Its owner gets all of the host's files
    #[arg(long, value_name = "DIR", default_value = DEFAULT_STATE_DIR)]
    pub(super) state: PathBuf,
}

// The answers given on the command line. They are strings, since they are parsed like typed
// answers.
#[derive(Args, Default, PartialEq)]
pub(super) struct SetupOptions {
    /// Start a new cluster
    #[arg(long, conflicts_with_all = ["join", "join_file"])]
    pub new: bool,
    /// Join a cluster, with the value that its first host has printed: an address and join tokens,
    /// of which this host uses one. Other users of the machine can see the value, which --join-file
    /// avoids
    #[arg(long, value_name = "ADDRESS,TOKEN")]
    pub join: Option<String>,
    /// File with the value of --join; - for standard input
    #[arg(long, value_name = "FILE", conflicts_with = "join")]
    pub join_file: Option<PathBuf>,
    /// Join as a witness: a small machine that gives two hosts their third vote, and runs nothing
    #[arg(long, conflicts_with = "new")]
    pub witness: bool,
    /// Ask nothing, even at a terminal, and skip each step for which no option is given
    #[arg(long)]
    pub no_questions: bool,
    /// Name of this host [default: the machine's]
    #[arg(long)]
    pub name: Option<String>,
    /// Address on which other hosts and browsers reach this host [default: the machine's first]
    #[arg(long)]
    pub address: Option<String>,
    /// Devices on which SIP arrives, or none [default: the bridge, or else that of --address]
    #[arg(long, value_name = "A,B")]
    pub devices: Option<String>,
    /// Networks that this host never blocks, or none
    #[arg(long, value_name = "A,B")]
    pub own_networks: Option<String>,
    /// Addresses in your own network to which this host may send backups, mail and webhooks, or
    /// none. Public ones need no entry
    #[arg(long, value_name = "A,B")]
    pub outside_allow: Option<String>,
    /// Put this interface and its addresses into the bridge br0; auto for that of the default
    /// route, or none. An existing bridge is used as it is
    #[arg(long, value_name = "DEVICE", help_heading = SERVERS_HEADING)]
    pub bridge_on: Option<String>,
    /// Keep the new bridge only if this address still answers ping [default: the gateway and the
    /// client of SSH]
    #[arg(long, value_name = "ADDRESS", help_heading = SERVERS_HEADING)]
    pub reach: Option<IpAddr>,
    /// Erase these unused disks for the pool, or none. Two or more make a mirror
    #[arg(long, value_name = "A,B", help_heading = SERVERS_HEADING)]
    pub erase_disks: Option<String>,
    /// Addresses for servers in the bridge's subnet, such as 192.0.2.20-192.0.2.99, or none
    #[arg(long, value_name = "FIRST-LAST", help_heading = FIRST_HOST_HEADING)]
    pub server_addresses: Option<String>,
    /// E-mail address of the first administrator, or none
    #[arg(long, value_name = "EMAIL", help_heading = FIRST_HOST_HEADING)]
    pub admin: Option<String>,
    /// Country in which calls are domestic, such as DE, or none [default: that of the time zone]
    #[arg(long, value_name = "COUNTRY", help_heading = FIRST_HOST_HEADING)]
    pub home_country: Option<String>,
    /// Mail server for alerts, or none. Port 465 is for TLS; any other, by default 587, for
    /// STARTTLS
    #[arg(long, value_name = "NAME:PORT", help_heading = FIRST_HOST_HEADING)]
    pub mail_server: Option<String>,
    /// Account at the mail server, or none
    #[arg(long, value_name = "USER", requires = "mail_server", help_heading = FIRST_HOST_HEADING)]
    pub mail_user: Option<String>,
    /// File with that account's password
    #[arg(long, value_name = "FILE", requires = "mail_user", help_heading = FIRST_HOST_HEADING)]
    pub mail_password_file: Option<PathBuf>,
    /// Sender's e-mail address [default: the account, or else the administrator]
    #[arg(long, value_name = "ADDRESS", requires = "mail_server", help_heading = FIRST_HOST_HEADING)]
    pub mail_from: Option<String>,
    /// Back all servers up in this restic repository, such as s3:URL/BUCKET or rest:URL; or none
    #[arg(long, value_name = "REPOSITORY", help_heading = FIRST_HOST_HEADING)]
    pub backup: Option<String>,
    /// File of NAME=VALUE lines with the repository's keys. Without RESTIC_PASSWORD a password is
    /// made, and shown once
    #[arg(long, value_name = "FILE", requires = "backup", help_heading = FIRST_HOST_HEADING)]
    pub backup_env_file: Option<PathBuf>,
    /// Number of hosts that can join with the printed command [default: 2]
    #[arg(long, value_name = "N", help_heading = FIRST_HOST_HEADING, value_parser = value_parser!(u8).range(..=MAX_INVITED))]
    pub invite: Option<u8>,
}

impl SetupOptions {
    /// Whether the options ask for more than writing the host's files.
    pub(super) fn needs_service(&self) -> bool {
        let Self {
            bridge_on,
            erase_disks,
            server_addresses,
            admin,
            mail_server,
            backup,
            invite,
            ..
        } = self;
        let parts = [
            bridge_on,
            erase_disks,
            server_addresses,
            admin,
            mail_server,
            backup,
            &self.home_country,
        ];
        parts.into_iter().any(|part| unless_none(part).is_some())
            || invite.is_some_and(|hosts| hosts > 0)
    }
}

/// The value of an option, unless it is `none`.
pub(super) fn unless_none(option: &Option<String>) -> Option<&str> {
    option.as_deref().filter(|value| *value != "none")
}
