//! The kernel's limits that many servers on one host need.

use cli::finding::{Finding, Health};

/// The package's sysctl file, which raises these limits.
const PACKAGE_SYSCTL_FILE: &str = include_str!("../../../packaging/60-palisade.conf");

/// Compares the limits with those of the package. `read` gives a file below `/proc/sys`; a limit
/// that this kernel lacks does not count.
pub(super) fn finding(read: impl Fn(&str) -> Option<String>) -> Finding {
    let too_low = |line: &str| {
        let (name, wanted) = line.trim_start_matches('-').split_once(" = ")?;
        let actual: u64 = read(&name.replace('.', "/"))?.trim().parse().ok()?;
        (actual < wanted.parse().ok()?)
            .then(|| format!("{name} is {actual}, and should be {wanted}"))
    };
    let low_limits = Vec::from_iter(PACKAGE_SYSCTL_FILE.lines().filter_map(too_low)).join("; ");
    let (health, detail) = match low_limits.is_empty() {
        true => (
            Health::Good,
            "the kernel's limits are enough for 300 servers".to_owned(),
        ),
        false => (
            Health::Limited,
            format!("{low_limits}. With the package installed, `sysctl --system` raises them"),
        ),
    };
    Finding {
        subject: "limits",
        health,
        detail,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_limits_below_those_of_the_package_are_named() {
        let read = |file: &str| match file {
            "net/ipv6/neigh/default/gc_thresh3" => Some("1024\n".to_owned()),
            "net/netfilter/nf_conntrack_max" => None,
            _ => Some("99999999\n".to_owned()),
        };
        let Finding { health, detail, .. } = finding(read);
        assert!(health == Health::Limited);
        assert!(
            detail.starts_with("net.ipv6.neigh.default.gc_thresh3 is 1024, and should be 32768. "),
            "{detail}"
        );
        assert!(finding(|_| None).health == Health::Good);
    }
}
