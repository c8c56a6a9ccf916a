//! Reads the version of a guest's systemd.

/// Finds the version in a systemd binary: the one that it prints at boot, or that of its library.
pub(crate) fn version_of(program: &[u8]) -> Option<u32> {
    let text = String::from_utf8_lossy(program.strip_prefix(b"\x7fELF")?);
    let remainders = ["libsystemd-shared-", "systemd "]
        .into_iter()
        .flat_map(|prefix| text.split(prefix).skip(1));
    remainders
        .filter_map(|rest| rest.get(..3)?.parse().ok())
        .max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_of_systemd_is_read_from_its_program() {
        assert_eq!(
            version_of(b"\x7fELF\0systemd is\0systemd 219 running in %ssystem mode"),
            Some(219)
        );
        assert_eq!(
            version_of(b"\x7fELF\0libsystemd-shared-252.so\0since systemd 209"),
            Some(252)
        );
        assert_eq!(version_of(b"#!/bin/sh\n# unlike systemd 219"), None);
    }
}
