//! What this process may do.

#![expect(
    clippy::disallowed_methods,
    reason = "the actuator's shell: reads what the kernel says of this process"
)]

use std::fs;
use std::io;

/// The bit of `CAP_NET_ADMIN` in a capability mask.
const NET_ADMIN: u32 = 12;
/// The status of the calling thread, and not of the process: namespaces and capabilities belong to
/// threads.
const STATUS: &str = "/proc/thread-self/status";

/// Whether this thread holds `CAP_NET_ADMIN`.
pub(super) fn has_net_admin() -> io::Result<bool> {
    Ok(effective_capabilities(&fs::read_to_string(STATUS)?)
        .is_some_and(|mask| mask >> NET_ADMIN & 1 == 1))
}

fn effective_capabilities(status: &str) -> Option<u64> {
    let mask = status
        .lines()
        .find_map(|line| line.strip_prefix("CapEff:"))?;
    u64::from_str_radix(mask.trim(), 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_effective_mask_is_read_in_hexadecimal() {
        let status =
            "Name:\tx\nCapPrm:\t0000000000000000\nCapEff:\t0000000000001000\nCapBnd:\tffff\n";
        assert_eq!(effective_capabilities(status), Some(1 << NET_ADMIN));
        assert_eq!(effective_capabilities("Name:\tx\n"), None);
    }
}
