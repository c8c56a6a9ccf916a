//! The files in a server's volume, which engines, images and backups all read and write.

pub(crate) mod accounts;
pub(crate) mod files;
pub(crate) mod launch;
pub(crate) mod password;
pub(crate) mod root;
pub(crate) mod systemd;

/// The folder in a volume that holds the container's root file system.
pub(crate) const ROOTFS: &str = "rootfs";
pub(crate) const KERNEL: &str = "vmlinuz";
pub(crate) const INITRD: &str = "initrd";
/// The file with a machine's cloud-init settings. Without it, the machine gets no cloud-init disk.
pub(crate) const CLOUD_INIT_RECORD: &str = "cloud-init.json";
pub(crate) const UEFI_VARIABLES: &str = "uefi-variables";
pub(crate) const IDENTITY: &str = "identity.json";
