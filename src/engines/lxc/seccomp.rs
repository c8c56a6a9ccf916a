//! A container's seccomp filter: LXC's default one, plus bans on the kernel's keyrings and on
//! creating btrfs subvolumes.
//!
//! The kernel has one quota of keys for each user id, and all containers have the same ids. btrfs
//! gives a new subvolume no quota, so a guest could use one to fill its pool before the service
//! notices.

use std::fs;
use std::path::Path;

use log_format::event::Problem;

use crate::engine::ServerDir;
use crate::records;
use crate::stores::has_subvolumes;

/// The name of the filter's file in a server's folder.
pub(super) const FILE: &str = "seccomp";
const LXC_DEFAULT_FILTER: &str = "/usr/share/lxc/config/common.seccomp";
/// The header of a filter in version 2 of LXC's format that allows every call it does not list.
const EMPTY_FILTER: &str = "2\ndenylist\n";
/// `BTRFS_IOC_SNAP_CREATE` and `BTRFS_IOC_SUBVOL_CREATE`, and the second version of each.
const SUBVOLUME_IOCTLS: [u32; 4] = [0x5000_9401, 0x5000_940e, 0x5000_9417, 0x5000_9418];
/// `ENOTTY`, which other file systems return too. Programs such as systemd then create a folder.
const NOT_SUPPORTED: u32 = 25;
/// Makes the keyring calls fail with `ENOSYS`, as on a kernel without keyrings. systemd, PAM and
/// runc tolerate that.
const KEYRING_RULES: &str = "add_key errno 38\nkeyctl errno 38\nrequest_key errno 38\n";

/// Writes a container's filter. A guest that already has subvolumes may create more, since it
/// depends on them, as Docker's btrfs driver does.
pub(super) fn write(server_dir: &ServerDir, volume: &Path) -> Result<(), Problem> {
    let default_filter =
        fs::read_to_string(LXC_DEFAULT_FILTER).unwrap_or_else(|_| EMPTY_FILTER.to_owned());
    let mut filter = format!("{}\n[all]\n{KEYRING_RULES}", default_filter.trim_end());
    if has_subvolumes(volume) {
        tracing::warn!("vps" = %server_dir.server, "the server has subvolumes; a new one is limited only once noticed");
    } else {
        // The kernel ignores the upper half of the argument, so the filter must too.
        let rule = |code| {
            format!(
                "ioctl errno {NOT_SUPPORTED} [1,{code},SCMP_CMP_MASKED_EQ,{}]\n",
                u32::MAX
            )
        };
        filter.extend(SUBVOLUME_IOCTLS.map(rule));
    }
    records::write_if_changed(&server_dir.folder.join(FILE), filter.as_bytes())
}
