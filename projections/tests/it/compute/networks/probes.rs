//! No server gets the address of a machine that answers on its network.

use std::net::IpAddr;

use crate::compute::*;

const STRANGER: Mac = Mac([2, 9, 9, 9, 9, 9]);

fn address(last_octet: u8) -> IpAddr {
    [10, 1, 0, last_octet].into()
}

fn with_probe_answers(command: ComputeCommand, answers: &[(u8, Option<Mac>)]) -> ComputeCommand {
    let answers = answers
        .iter()
        .map(|(last_octet, holder)| (address(*last_octet), *holder))
        .collect();
    ComputeCommand::Probed(Box::new(Probed {
        claim: AddressClaim::from_command(command).unwrap(),
        answers,
    }))
}

fn on_a_switch() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.report_bridges(&[BridgeState::Other; 3]);
    cluster
}

#[test]
fn a_new_server_and_a_clone_skip_an_address_that_answers() {
    for is_clone in [false, true] {
        let mut cluster = on_a_switch();
        let command = if is_clone {
            clone_of(cluster.pbx, "next")
        } else {
            create(new("next"))
        };
        let refusal = cluster
            .try_command(with_probe_answers(command.clone(), &[]))
            .unwrap_err();
        let expected = Unprobed {
            host: ONE,
            address: address(3),
            network: "lan".to_owned(),
        };
        assert_eq!(Refusal::from(&refusal).unprobed, Some(Box::new(expected)));
        cluster.refuse(
            with_probe_answers(command.clone(), &[(3, Some(STRANGER))]),
            "address_unprobed",
            "10.1.0.4",
        );
        cluster.grant(with_probe_answers(
            command,
            &[(3, Some(STRANGER)), (4, None)],
        ));
        assert!(cluster.server("next").profile.has_address(address(4)));
    }
}

#[test]
fn an_address_that_was_asked_for_is_refused_while_it_answers() {
    let mut cluster = on_a_switch();
    let nic = NicRequest {
        address: Some(address(9)),
        ..NicRequest::default()
    };
    let command = create(NewServer { nic, ..new("next") });
    cluster.refuse(
        with_probe_answers(command.clone(), &[(9, Some(STRANGER))]),
        "address_in_use",
        "02:09:09:09:09:09",
    );
    cluster.grant(with_probe_answers(command, &[(9, None)]));
}

#[test]
fn a_network_of_the_clusters_own_needs_no_probe() {
    let mut cluster = Cluster::new();
    cluster.report_bridges(&[BridgeState::Missing; 3]);
    cluster.grant(with_probe_answers(create(new("next")), &[]));
}

#[test]
fn an_import_leaves_its_original_both_addresses_and_a_machine_that_moves_in_is_not_probed() {
    let mut cluster = on_a_switch();
    let spec = cluster.server("pbx").profile.clone();
    let old_mac = cluster.nic("pbx").mac;
    cluster.complete(ComputeCommand::Purge(cluster.pbx));
    let new = IncomingServer {
        spec,
        name: None,
        customer: None,
        nic: Some(NicRequest::default()),
        is_on: true,
    };
    let import = |original| {
        let import = NewImport {
            new: new.clone(),
            host: None,
            pool: None,
            original,
            with_trunks: false,
        };
        ComputeCommand::Remote(RemoteCommand::ImportCopy(Box::new(import)))
    };
    assert_eq!(AddressClaim::from_command(import(None)), None);
    cluster.grant(with_probe_answers(
        import(Some(ServerId::new([9; 16]))),
        &[(2, Some(old_mac)), (3, None)],
    ));
    assert!(cluster.server("pbx").profile.has_address(address(3)));
    assert_ne!(cluster.nic("pbx").mac, old_mac);
}

#[test]
fn only_a_machine_that_answers_for_addresses_far_apart_is_a_proxy() {
    let cluster = on_a_switch();
    let lan = cluster.state().networks().network("lan").unwrap();
    let controls = cluster.state().networks().control_addresses(lan);
    assert_eq!(controls, [51, 102, 153, 204].map(address));
    let is_proxy = |last_octet, answered: &[IpAddr], mac| {
        let control_answers = Vec::from_iter(answered.iter().map(|control| (*control, mac)));
        cluster.state().networks().is_answer_of_proxy(
            lan,
            (address(last_octet), STRANGER),
            &control_answers,
        )
    };
    assert!(is_proxy(3, &controls, STRANGER));
    assert!(
        !is_proxy(3, &controls, mac(7)),
        "a machine beside a proxy still counts"
    );
    assert!(
        !is_proxy(3, &[address(51)], STRANGER),
        "a machine may have a second address"
    );
    assert!(!is_proxy(102, &[address(51), address(102)], STRANGER));
}
