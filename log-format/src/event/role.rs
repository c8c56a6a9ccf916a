//! Privileges, roles and customers.

use serde::{Deserialize, Serialize};

use super::named::named;
use super::{Fields, ListFields};

named! {
    /// One thing that a role allows. The log stores its name, so new variants can go anywhere.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Privilege {
        /// See attacks, blocks, lists, feeds and firewall settings.
        SipRead = "sip.read",
        /// Block and unblock addresses.
        SipBlock = "sip.block",
        /// Change the allowlist and the denylist.
        SipLists = "sip.lists",
        /// Change firewall settings, feeds, countries and names of telephone systems.
        SettingsEdit = "settings.edit",
        /// Choose the mail server, which gets to see the links that set passwords.
        MailEdit = "mail.edit",
        /// See hosts and their health.
        HostRead = "host.read",
        /// Run self-tests, rebuild projections and move the leadership.
        HostOperate = "host.operate",
        /// Exclude a host from protection.
        HostEdit = "host.edit",
        /// Add and remove hosts and certificate authorities. A host that votes has every right.
        HostMembers = "host.members",
        /// See servers, their networks, tasks and recovery points.
        ServerRead = "vps.read",
        /// Start and stop servers.
        ServerOperate = "vps.operate",
        /// Create, clone, restore, change and delete servers.
        ServerEdit = "vps.edit",
        /// Run commands in servers, read their output, and copy files in and out.
        ServerEnter = "vps.enter",
        /// See calls, their quality and their SIP messages.
        CallsRead = "calls.read",
        /// Move servers, take them over, and test that.
        ServerTakeover = "vps.takeover",
        /// Take a server over without waiting for its host.
        ServerTakeoverForce = "vps.takeover.force",
        /// Add pools and networks, and use images, which are files of a host.
        StorageEdit = "storage.edit",
        /// Change and run replication jobs and backup jobs, and remove recovery points.
        ReplicationEdit = "replication.edit",
        /// See the log's events.
        LogRead = "log.read",
        /// See users and their rights.
        UserRead = "user.read",
        /// Add, change, suspend and remove users.
        UserEdit = "user.edit",
        /// Add, change and remove roles.
        RoleEdit = "role.edit",
        /// Add and remove customers.
        CustomerEdit = "partition.edit",
        /// See, create and revoke the API tokens of other users.
        TokenAdmin = "token.admin",
        /// See the audit log.
        AuditRead = "audit.read",
        /// Export the audit log.
        AuditExport = "audit.export",
        /// Set how long the audit log is kept.
        AuditEdit = "audit.edit",
    }
}

/// A named set of privileges.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct Role {
    /// Unique in the cluster.
    #[field(name = "role")]
    pub name: String,
    /// The customer that owns the role. A role of `system` can be assigned for every customer.
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
    /// Names of [`Privilege`]s, sorted.
    pub privileges: Vec<String>,
    /// Whether the role's users must set up a second factor before they do anything else.
    pub needs_second_factor: bool,
}

/// A custom role was added or changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RoleDefined {
    /// The role from now on.
    pub role: Role,
    /// The previous role; `None` if the role is new.
    #[field(with = list_before)]
    pub before: Option<Role>,
}

fn list_before(before: &Option<Role>, out: &mut Fields) {
    if let Some(before) = before {
        out.word("state", "before");
        before.list_fields(out);
    }
}

/// A custom role was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct RoleRemoved {
    pub role: Role,
}

/// A customer was added.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerCreated {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
}

/// A customer without objects was removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ListFields)]
pub struct CustomerRemoved {
    #[serde(rename = "partition")]
    #[field(name = "partition")]
    pub customer: String,
}
