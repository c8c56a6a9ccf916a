//! Finds the ids of the users and groups that an archive's ACLs name.
//!
//! GNU tar writes names even with `--numeric-owner`, and takes them from the machine on which it
//! runs. For `vzdump` that is the host of Proxmox, where a name may have another id than in the
//! container.

use crate::volume::accounts::Accounts;

/// The ids that these users and groups have on every Debian, and so on a host of Proxmox.
const FIXED_USERS: &str = "root:0 daemon:1 bin:2 sys:3 sync:4 games:5 man:6 lp:7 mail:8 news:9 uucp:10 proxy:13 \
                           www-data:33 backup:34 list:38 irc:39 nobody:65534";
const FIXED_GROUPS: &str = "root:0 daemon:1 bin:2 sys:3 adm:4 tty:5 disk:6 lp:7 mail:8 news:9 uucp:10 man:12 \
                            proxy:13 kmem:15 dialout:20 fax:21 voice:22 cdrom:24 floppy:25 tape:26 sudo:27 \
                            audio:29 dip:30 www-data:33 backup:34 operator:37 list:38 irc:39 src:40 shadow:42 \
                            utmp:43 video:44 sasl:45 plugdev:46 staff:50 games:60 users:100 nogroup:65534";

/// The machine whose user and group names an archive uses.
pub(super) enum AclNames {
    Own(Accounts),
    ProxmoxHost,
}

impl AclNames {
    pub(super) fn user_id(&self, name: &str) -> Option<u32> {
        match self {
            Self::Own(accounts) => Some(accounts.user(name)?.uid),
            Self::ProxmoxHost => fixed_id(FIXED_USERS, name),
        }
    }

    pub(super) fn group_id(&self, name: &str) -> Option<u32> {
        match self {
            Self::Own(accounts) => accounts.group_id(name),
            Self::ProxmoxHost => fixed_id(FIXED_GROUPS, name),
        }
    }

    /// Explains why a name in an ACL has no id. The text is the end of a sentence.
    pub(super) const fn why_unknown(&self) -> &'static str {
        match self {
            Self::Own(_) => "which fits no account of the container",
            Self::ProxmoxHost => "whose name is one of the Proxmox host",
        }
    }
}

fn fixed_id(table: &str, name: &str) -> Option<u32> {
    table
        .split(' ')
        .find_map(|account| account.strip_prefix(name)?.strip_prefix(':')?.parse().ok())
}
