//! What a new guest is given once, when its volume is made.

use serde::{Deserialize, Serialize};

use crate::Password;

/// The templates that are telephone systems. Each server from one gets [`SipAccount::NUMBERS`].
pub const TELEPHONE_TEMPLATES: [&str; 2] = ["asterisk", "kamailio"];
/// The number at which a caller hears an echo, in each of [`TELEPHONE_TEMPLATES`].
pub const ECHO_NUMBER: &str = "600";

/// A phone's account in a telephone system.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SipAccount {
    /// The account's user name, which is also its extension: digits.
    pub number: String,
    /// The account's password: letters, digits and hyphens.
    pub password: Password,
}

impl SipAccount {
    /// The accounts that a new telephone system has.
    pub const NUMBERS: [&str; 2] = ["100", "101"];
}

/// The settings of a new server, apart from its root password. Variables may hold secrets, so
/// the `Debug` output shows nothing.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GuestSetup {
    /// The public keys with which root may sign in, each one line of `authorized_keys`.
    pub ssh_keys: Vec<String>,
    /// Variables of the first process, each as `NAME=value`. They override those of the image.
    pub environment: Vec<String>,
    /// The accounts of a server from one of [`TELEPHONE_TEMPLATES`].
    pub accounts: Vec<SipAccount>,
    /// Whether the volume is a copy of another server, whose identity the new one must not keep.
    pub is_clone: bool,
    /// Whether a container is restored for another customer, who must not get the original's keys.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_new_owner: bool,
    /// Whether the server moves within its host, and so has a volume in another pool there.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_second_volume: bool,
    /// The id that a machine has in the cluster from which its snapshot has come.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id_at_source: Option<log_format::ids::ServerId>,
    /// What the user gives to cloud-init in a virtual machine.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub user_data: String,
    /// The options of a virtual machine that its disk must fit.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub options: Vec<log_format::event::ServerOption>,
}

impl std::fmt::Debug for GuestSetup {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("GuestSetup")
            .field("is_clone", &self.is_clone)
            .finish_non_exhaustive()
    }
}
