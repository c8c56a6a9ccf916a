//! Allowlist and denylist: from the command line of one host to the kernels of all.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they write files"
)]

use std::net::Ipv4Addr;

use traffic::namespaces::DemoNamespace;

use crate::cluster::Cluster;
use crate::support::{Scratch, may_make_namespaces, output_of, wait_until};
use crate::wire_cluster::WireCluster;

#[test]
fn a_denied_network_is_in_every_kernel_until_it_expires_or_is_removed() {
    const TEST: &str = "a_denied_network_is_in_every_kernel_until_it_expires_or_is_removed";
    if !may_make_namespaces(TEST) {
        return;
    }
    let cluster = WireCluster::start();
    let run = |words: &[&str]| output_of(&mut cluster.palisade(DemoNamespace::Host1, words));
    let in_kernels =
        |network: &str| DemoNamespace::HOSTS.map(|place| cluster.rules(place).contains(network));

    let lasting = "198.51.100.0/24";
    let short = "203.0.113.0/24";
    let printed = run(&["deny", lasting, "2001:db8:bad::/48", "--note", "noisy"]);
    assert!(printed.contains("is dropped on every host"), "{printed}");
    run(&["deny", short, "--for", "1h"]);
    wait_until("every kernel holds both", || {
        in_kernels(lasting) == [true; 3] && in_kernels(short) == [true; 3]
    });
    run(&["deny", short, "--for", "1s"]);
    wait_until("the short entry expires", || {
        in_kernels(short) == [false; 3]
    });
    assert_eq!(in_kernels(lasting), [true; 3]);
    let listed = run(&["deny", "list"]);
    assert!(
        listed.contains("noisy") && !listed.contains(short),
        "{listed}"
    );

    run(&["allow", "198.51.100.7"]);
    wait_until("every kernel has the allowed address", || {
        in_kernels("198.51.100.7") == [true; 3]
    });
    run(&["allow", "remove", "198.51.100.7"]);
    run(&["deny", "remove", lasting]);
    wait_until("every kernel has removed both", || {
        in_kernels(lasting) == [false; 3] && in_kernels("198.51.100.7") == [false; 3]
    });
    assert_eq!(in_kernels("2001:db8:bad::/48"), [true; 3]);
}

/// Maximum memory growth during imports: a file of 32 MiB, 262,144 entries and the usual overhead.
const MAX_GROWTH: u64 = 96 << 20;

#[test]
fn importing_an_invalid_list_is_refused_with_bounded_memory() {
    let cluster = Cluster::start(1);
    let folder = Scratch::new("imports");
    let import = |text: &[u8]| {
        let file = folder.path().join("list.txt");
        std::fs::write(&file, text).unwrap();
        let done = cluster.palisade(0, &["deny", "import", file.to_str().unwrap()]);
        let printed = String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned();
        (done.status.code().unwrap(), printed)
    };
    let before = cluster.peak_memory(0);
    let (code, printed) = import(&vec![b'1'; 31 << 20]);
    assert!(
        code == 1 && printed.contains("the file has no IP address"),
        "{printed}"
    );
    let (code, printed) = import("0.0.0.0/0\n::/0\n".repeat(500_001).as_bytes());
    assert!(
        code != 0 && printed.contains("more than 1000000 lines"),
        "{printed}"
    );
    let million = (0..1_000_000_u32).map(|number| Ipv4Addr::from_bits(0x1400_0000 + number));
    let million: String = million.map(|address| format!("{address}\n")).collect();
    let (code, printed) = import(million.as_bytes());
    assert!(
        code != 0 && printed.contains("more than 262144 networks"),
        "{printed}"
    );
    let (code, printed) = import(b"0.0.0.0/0\n10.0.0.0/7\n::/0\n");
    assert!(
        code == 1 && printed.contains("0 added") && printed.contains("3 left out"),
        "{printed}"
    );
    let growth = cluster.peak_memory(0).saturating_sub(before);
    assert!(growth < MAX_GROWTH, "{growth} bytes more");
    let listed = String::from_utf8(cluster.palisade(0, &["deny", "list"]).stdout).unwrap();
    assert!(listed.contains("the denylist is empty"), "{listed}");
}

#[test]
fn a_long_list_reaches_every_kernel_and_is_exported_unchanged() {
    const TEST: &str = "a_long_list_reaches_every_kernel_and_is_exported_unchanged";
    if !may_make_namespaces(TEST) {
        return;
    }
    let cluster = WireCluster::start();
    let folder = Scratch::new("imports");
    let every_other = (0..20_000_u32).map(|number| Ipv4Addr::from_bits(0x1400_0000 + number * 2));
    let text: String = every_other
        .map(|address| format!("{address} # from a friend\n"))
        .collect();
    let file = folder.path().join("list.txt");
    std::fs::write(&file, &text).unwrap();
    let import = |options: &[&str]| {
        let words = [&["deny", "import", file.to_str().unwrap()], options].concat();
        output_of(&mut cluster.palisade(DemoNamespace::Host1, &words))
    };
    assert!(import(&["--dry-run"]).contains("20000 would be added"));
    assert!(import(&[]).contains("20000 added"));
    assert!(import(&[]).contains("0 added, 0 changed, 20000 unchanged"));
    let last = "20.0.156.62";
    wait_until("every kernel has the last address", || {
        DemoNamespace::HOSTS.map(|place| cluster.rules(place).contains(last)) == [true; 3]
    });
    assert!(output_of(&mut cluster.palisade(DemoNamespace::Host1, &["deny", "export"])) == text);
    let listed = output_of(&mut cluster.palisade(DemoNamespace::Host1, &["deny", "list"]));
    assert!(
        listed.ends_with("and 19000 more: `palisade deny export` prints them all\n"),
        "{}",
        listed.len()
    );
}
