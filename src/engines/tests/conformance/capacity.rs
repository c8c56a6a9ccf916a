//! What a host reports that it can give to servers.

use engine_protocol::{EngineRequest, EngineResponse};
use log_format::event::{Capacity, PoolChange, ProblemCode, StoreKind};

use crate::host::{Host, POOL, epoch_token, mac, require_root};
use crate::image_files::SMALL_ROOT;

fn capacity(host: &Host, gateways: &[&str]) -> Capacity {
    let request = EngineRequest::Capacity(
        gateways
            .iter()
            .map(|address| address.parse().unwrap())
            .collect(),
    );
    let EngineResponse::Capacity(capacity) = host.ok(request) else {
        panic!("another answer")
    };
    capacity
}

#[test]
fn the_mac_addresses_of_host_and_gateways_are_taken_but_not_those_of_servers() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    host.run(&format!(
        "ip link add br9 address {} up type bridge",
        mac(200)
    ));
    host.run("ip address add 10.9.0.254/24 dev br9");
    host.make_script(1, "exec sleep 1000", "");
    host.start(1);
    for (address, number) in [("10.9.0.253", 100), ("fd09::fe", 101), ("10.9.0.7", 102)] {
        host.run(&format!(
            "ip neighbour add {address} dev br9 lladdr {}",
            mac(number)
        ));
    }
    let found = capacity(&host, &["10.9.0.253", "fd09::fe", "10.9.0.99"]);
    assert_eq!(found.taken_macs, [mac(100), mac(101), mac(200)]);
    let kibibytes: u64 = host
        .run("grep MemTotal /proc/meminfo")
        .split_whitespace()
        .nth(1)
        .unwrap()
        .parse()
        .unwrap();
    assert_eq!(
        (found.memory_bytes, found.processors > 0),
        (kibibytes << 10, true)
    );
    assert_eq!(
        (found.pools[0].pool.as_str(), found.pools[0].total_bytes),
        (POOL, 1 << 30)
    );
}

#[test]
fn a_pool_is_removed_with_its_cached_images_but_not_with_a_server() {
    require_root!();
    let host = Host::new(StoreKind::Btrfs);
    let remove = EngineRequest::ChangePool(POOL.to_owned(), PoolChange::Remove);
    host.run_in_scratch(SMALL_ROOT);
    host.ok(host.make_from_image_request(1, "root"));
    host.refuses(
        remove.clone(),
        ProblemCode::Invalid,
        "move or delete that server",
    );
    host.ok(host.make_from_image_request(2, "root"));
    for number in [1, 2] {
        host.ok(EngineRequest::Wipe(epoch_token(number)));
    }
    assert_eq!(host.pool_entries("points").len(), 1);
    let EngineResponse::Capabilities(capabilities) = host.ok(remove) else {
        panic!("another answer")
    };
    assert_eq!(
        (capabilities.pools, capacity(&host, &[]).pools),
        (vec![], vec![])
    );
}
