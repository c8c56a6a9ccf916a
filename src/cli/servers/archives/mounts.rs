//! The mounts of an old machine, and whether the files of each one are copied.

/// The folders that every system fills at its boot.
pub(super) const KERNEL_FOLDERS: [&str; 4] = ["/dev", "/proc", "/run", "/sys"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mount {
    pub(super) folder: String,
    /// The type of its file system.
    pub(super) kind: String,
    pub(super) source: String,
    /// The mount's device number, and the folder of that device that is mounted.
    pub(super) identity: String,
    /// Whether its file system reports no blocks for data.
    pub(super) has_no_blocks: bool,
}

/// What a migration does with a mount.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum MountHandling {
    Copied,
    Kernel,
    /// The mount is left out for this reason, which the survey shows.
    Named(String),
}

impl Mount {
    /// Reads the words of a line of `/proc/self/mountinfo`.
    pub(super) fn parse(words: &[&str]) -> Option<Self> {
        let [_, _, device, top, folder, rest @ ..] = words else {
            return None;
        };
        let separator = rest.iter().position(|word| *word == "-")?;
        let [_, kind, source, ..] = rest.get(separator..)? else {
            return None;
        };
        Some(Self {
            folder: unescaped(folder),
            kind: (*kind).to_owned(),
            source: unescaped(source),
            identity: format!("{device} {top}"),
            has_no_blocks: false,
        })
    }

    /// Decides how the mount is handled. Any file system that is neither the kernel's nor remote is
    /// copied.
    pub(super) fn handling(&self) -> MountHandling {
        let Self {
            folder,
            kind,
            source,
            ..
        } = self;
        if folder == "/" {
            MountHandling::Copied
        } else if let Some(top) = KERNEL_FOLDERS.iter().find(|top| is_within(folder, top)) {
            // The source of a disk or a network share is a path; that of a kernel file system is a
            // plain word.
            if source.contains('/') {
                MountHandling::Named(format!(
                    "{source} is mounted below {top}, which every boot fills afresh"
                ))
            } else {
                MountHandling::Kernel
            }
        } else if self.is_remote() {
            MountHandling::Named(format!(
                "it is mounted from {source}, which a container cannot do"
            ))
        } else if self.has_no_blocks {
            MountHandling::Named(format!(
                "its file system, {kind}, reports no storage of its own"
            ))
        } else {
            MountHandling::Copied
        }
    }

    /// Whether its source names a host, as in `nas:/calls` or `//nas/calls`.
    fn is_remote(&self) -> bool {
        let first_part = self.source.split('/').next().unwrap_or_default();
        self.source.starts_with("//") || first_part.contains(':')
    }

    /// Whether the files exist only in memory, and so vanish with the mount.
    pub(super) fn is_in_memory(&self) -> bool {
        self.kind == "tmpfs"
    }
}

/// Whether `path` is `folder` itself or lies below it.
pub(super) fn is_within(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Decodes a path as the kernel escapes it in its tables.
pub(super) fn unescaped(text: &str) -> String {
    text.replace("\\040", " ")
        .replace("\\011", "\t")
        .replace("\\012", "\n")
        .replace("\\134", "\\")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mount_is_copied_unless_it_is_the_kernels_or_remote() {
        for (folder, kind, source) in [
            ("/", "nfs", "nas:/root"),
            ("/srv", "bcachefs", "/dev/a:/dev/b"),
            ("/boot/efi", "vfat", "/dev/disk/by-path/pci-0000:00:1f"),
            ("/var/spool", "zfs", "tank/calls:2026"),
            ("/devices", "virtiofs", "calls"),
            ("/tmp", "tmpfs", "tmpfs"),
        ] {
            assert_eq!(
                mount(folder, kind, source).handling(),
                MountHandling::Copied,
                "{folder}"
            );
        }
        assert_eq!(
            mount("/proc/meminfo", "fuse.lxcfs", "lxcfs").handling(),
            MountHandling::Kernel
        );
        let without_blocks = Mount {
            has_no_blocks: true,
            ..mount("/srv/jail/proc", "proc", "proc")
        };
        for named in [
            mount("/nas", "nfs4", "nas:/"),
            mount("/nas", "cifs", "//nas/calls"),
            mount("/nas", "davfs", "https://nas/calls"),
            mount("/run/media/disk", "ext4", "/dev/sdb1"),
            without_blocks,
        ] {
            assert!(
                matches!(named.handling(), MountHandling::Named(_)),
                "{named:?}"
            );
        }
        assert_eq!(mount(r"/a\040b", "xfs", "/dev/sdb").folder, "/a b");
    }

    fn mount(folder: &str, kind: &str, source: &str) -> Mount {
        Mount::parse(&[
            "30", "1", "8:1", "/", folder, "rw", "shared:1", "-", kind, source, "rw",
        ])
        .unwrap()
    }
}
