//! Which tunnels are encrypted, and what is refused where a host cannot do that.

use engine_protocol::Encryption;
use projections::networks::plan::routing::routing;

use super::routing::{add_public, span};
use crate::compute::*;

const PUBLIC: [&str; 3] = ["192.88.99.1", "192.88.99.2", "192.88.99.3"];

fn set_encryption(encrypt: Encrypt) -> ComputeCommand {
    ComputeCommand::Routing(RoutingCommand::SetEncryption {
        encrypt: Some(encrypt),
        rotates: false,
    })
}

/// The report of a host that has keys, and sends to one peer by this key slot.
pub(in crate::compute) fn encryption_report(peer: HostId, key_slot: Option<KeySlot>) -> Report {
    let keys = [0, 1]
        .map(|generation| TunnelKey {
            generation,
            public: [7; 32],
        })
        .into();
    Report::Encryption(HostEncryption {
        obstacle: None,
        keys,
        tunnels: vec![TunnelEnd { peer, key_slot }],
    })
}

fn planned_encryption(cluster: &Cluster, addresses: [&str; 3]) -> Option<Encryption> {
    let hosts = [ONE, TWO, THREE]
        .into_iter()
        .zip(addresses.map(|address| address.parse().unwrap()));
    routing(
        cluster.state().networks(),
        ONE,
        "one".to_owned(),
        hosts.collect(),
    )
    .encryption
}

fn encrypted_peers(cluster: &Cluster, addresses: [&str; 3]) -> Vec<HostId> {
    planned_encryption(cluster, addresses)
        .into_iter()
        .flat_map(|plan| plan.peers)
        .map(|peer| peer.host)
        .collect()
}

#[test]
fn tunnels_with_a_public_end_are_encrypted_and_the_others_on_request() {
    let mut cluster = Cluster::new();
    let private = ["10.0.0.1", "100.64.0.2", "203.0.113.3"];
    assert_eq!(planned_encryption(&cluster, private), None);
    assert_eq!(
        planned_encryption(&cluster, ["fd00::1", "2001:db8::2", "::1"]),
        None
    );
    assert_eq!(encrypted_peers(&cluster, PUBLIC), [TWO, THREE]);
    assert_eq!(
        encrypted_peers(&cluster, ["10.0.0.1", "10.0.0.2", "2002:c058:6301::3"]),
        [THREE]
    );
    cluster.grant(set_encryption(Encrypt::Always));
    assert_eq!(encrypted_peers(&cluster, private), [TWO, THREE]);
    cluster.grant(set_encryption(Encrypt::Never));
    assert_eq!(planned_encryption(&cluster, PUBLIC), None);
}

#[test]
fn clear_text_is_refused_only_once_both_hosts_encrypt() {
    let mut cluster = Cluster::new();
    cluster.report_bridges(&[BridgeState::Missing; 3]);
    let tunnel_state = |cluster: &Cluster| {
        (
            cluster.state().networks().tunnels()[0].1,
            planned_encryption(cluster, PUBLIC).unwrap().peers[0].refuses_clear,
        )
    };
    assert_eq!(tunnel_state(&cluster), (TunnelState::Clear, false));
    cluster.report(ONE, encryption_report(TWO, Some(KeySlot::Odd)));
    assert_eq!(tunnel_state(&cluster), (TunnelState::Exposed, false));
    cluster.report(TWO, encryption_report(ONE, Some(KeySlot::Odd)));
    assert_eq!(tunnel_state(&cluster), (TunnelState::Encrypted, true));
    assert!(
        cluster
            .report(TWO, encryption_report(ONE, Some(KeySlot::Odd)))
            .is_empty()
    );

    cluster.grant(ComputeCommand::Routing(RoutingCommand::SetEncryption {
        encrypt: None,
        rotates: true,
    }));
    assert_eq!(planned_encryption(&cluster, PUBLIC).unwrap().generation, 3);

    let obstacle = Some(EncryptionObstacle::Kernel);
    cluster.report(
        TWO,
        Report::Encryption(HostEncryption {
            obstacle,
            keys: Vec::new(),
            tunnels: vec![TunnelEnd {
                peer: ONE,
                key_slot: None,
            }],
        }),
    );
    assert_eq!(tunnel_state(&cluster), (TunnelState::Exposed, false));
}

#[test]
fn a_host_without_wireguard_stops_only_new_tunnels() {
    let mut cluster = Cluster::new();
    cluster.report_bridges(&[BridgeState::Missing; 3]);
    let obstacle = Some(EncryptionObstacle::Kernel);
    cluster.report(
        TWO,
        Report::Encryption(HostEncryption {
            obstacle,
            ..HostEncryption::default()
        }),
    );
    cluster.refuse(
        add_public(None),
        "cannot_encrypt",
        "has no WireGuard in its kernel; boot it with",
    );
    cluster.grant(span("lan", true));
    cluster.grant(span("lan", false));
    cluster.refuse(span("lan", true), "cannot_encrypt", "--encrypt never");
    cluster.grant(set_encryption(Encrypt::Never));
    cluster.grant(span("lan", true));
}

#[test]
fn a_host_gets_its_first_server_of_a_tunnelled_network_only_once_its_tunnel_is_encrypted() {
    let mut cluster = Cluster::new();
    cluster.report_bridges(&[BridgeState::Missing; 3]);
    cluster.grant(span("lan", true));
    cluster.report(TWO, encryption_report(ONE, None));
    let move_to_two = ComputeCommand::Move {
        server: cluster.pbx,
        to: Some(TWO),
    };
    cluster.refuse(
        move_to_two.clone(),
        "cannot_encrypt",
        "would travel in clear text",
    );
    cluster.report(ONE, encryption_report(TWO, Some(KeySlot::Odd)));
    cluster.report(TWO, encryption_report(ONE, Some(KeySlot::Odd)));
    cluster.grant(move_to_two);
}
