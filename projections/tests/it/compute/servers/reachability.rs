//! Forwards and names through restores, imports, takeovers and drains, and the limits of hooks.

use engine_protocol::EngineRequest;
use log_format::ids::Level;
use projections::alerts::readiness_report::GapKind;
use projections::servers::plan::manifests::Manifests;

use crate::compute::networks::routing::{PUBLIC, add_public, forward};
use crate::compute::*;

const NAME: &str = "pbx.example.com";
const FORWARD_AND_NAME: &str = "udp 5060 at 203.0.113.0, pbx.example.com";

impl Cluster {
    /// A cluster in which `pbx` has a forward and a name, and a backup from before it got either.
    fn with_forward_and_name() -> (Self, RecoveryPointId) {
        let mut cluster = Self::new();
        let point = cluster.back_pbx_up();
        cluster.forward_pbx(None);
        cluster.add_certificate_name().issue(90);
        (cluster, point)
    }

    pub(in crate::compute) fn back_pbx_up(&mut self) -> RecoveryPointId {
        for command in backups(keep_last(1), false) {
            self.grant(command);
        }
        let job = self
            .state()
            .copies()
            .plans()
            .next()
            .unwrap()
            .schedule
            .name
            .clone();
        self.run(&job);
        self.state()
            .inventory()
            .points()
            .find(|point| matches!(point.purpose, SnapshotPurpose::Backup(_)))
            .unwrap()
            .id
    }

    pub(in crate::compute) fn restore_named(&mut self, point: RecoveryPointId, name: &str) {
        let name = Some(name.to_owned());
        let nic = Some(NicRequest::default());
        self.complete(ComputeCommand::Restore {
            point,
            name,
            nic,
            with_trunks: false,
        });
    }

    /// What a server has, and what it lacks.
    fn has_and_lacks(&self, name: &str) -> [String; 2] {
        [
            self.server(name).profile.reachability(),
            &self.server(name).lost,
        ]
        .map(ToString::to_string)
    }

    pub(in crate::compute) fn restore_after_a_neighbour_took_the_port(&mut self) {
        let point = self.back_pbx_up();
        self.forward_pbx(None);
        self.complete(ComputeCommand::Delete(self.pbx));
        let other = self.create(crate::compute::networks::routing::new_on(
            "lan", "other", ONE,
        ));
        self.grant(forward(other, (5060, 5060), 5060, Some(PUBLIC)));
        self.restore_named(point, "pbx");
    }

    pub(in crate::compute) fn hand_over_with_a_name(&mut self) {
        for customer in ["alpha", "bravo"] {
            self.order(CommandBody::account(CustomerCreated {
                customer: customer.to_owned(),
            }));
        }
        let transfer_to = |to: &str, server| ComputeCommand::Customer {
            name: to.to_owned(),
            command: CustomerCommand::TakeServer(server),
        };
        self.grant(transfer_to("alpha", self.pbx));
        self.grant(ComputeCommand::Certificate(CertificateCommand::GiveNames {
            customer: "alpha".to_owned(),
            names: vec![NAME.to_owned()],
        }));
        self.add_certificate_name();
        self.grant(transfer_to("bravo", self.pbx));
    }
}

#[test]
fn a_restored_server_gets_what_was_last_granted_and_a_trial_beside_it_nothing() {
    let (mut cluster, point) = Cluster::with_forward_and_name();
    cluster.grant(set_memory(cluster.pbx, 1 << 29));
    cluster.restore_named(point, "trial");
    cluster.complete(ComputeCommand::Delete(cluster.pbx));
    assert!(
        !cluster
            .state()
            .secret_keys()
            .contains(&SecretId::new([0xce; 16]))
    );
    cluster.restore_named(point, "pbx");
    assert_eq!(
        [cluster.has_and_lacks("pbx"), cluster.has_and_lacks("trial")],
        [[FORWARD_AND_NAME, ""], ["", FORWARD_AND_NAME]]
    );
}

#[test]
fn only_a_restore_for_another_customer_goes_without_the_keys() {
    let (mut cluster, point) = Cluster::with_forward_and_name();
    cluster.order(CommandBody::account(CustomerCreated {
        customer: "alpha".to_owned(),
    }));
    for (name, customer) in [("same", None), ("other", Some("alpha".to_owned()))] {
        let expected = customer.is_some();
        let new = NewRestore {
            point,
            name: Some(name.to_owned()),
            nic: None,
            with_trunks: false,
            customer,
        };
        cluster
            .try_remote_command(RemoteCommand::RestoreInto(new))
            .unwrap();
        let host = cluster.server(name).place.host;
        let withholds = cluster.actions(host).into_iter().find_map(|action| {
            let Action::Request(EngineRequest::MakeVolume { setup, .. }, _) = action else {
                return None;
            };
            Some(setup.has_new_owner)
        });
        assert_eq!(withholds, Some(expected));
        cluster.work_until(None);
    }
}

#[test]
fn what_the_provider_takes_back_returns_with_no_older_server() {
    let (mut cluster, point) = Cluster::with_forward_and_name();
    cluster.complete(ComputeCommand::Delete(cluster.pbx));
    cluster.restore_named(point, "second");
    let second = cluster.server("second").id;
    cluster.grant(ComputeCommand::Routing(RoutingCommand::RemoveForward {
        server: second,
        protocol: Protocol::Udp,
        ports: PortRange::single(5060),
    }));
    cluster.grant(ComputeCommand::Certificate(CertificateCommand::Remove(
        NAME.to_owned(),
    )));
    cluster.complete(ComputeCommand::Delete(second));
    cluster.restore_named(point, "third");
    assert_eq!(cluster.has_and_lacks("third"), ["", ""]);
}

#[test]
fn a_file_brings_forwards_and_names_only_if_the_provider_vouches_for_it() {
    let (source, _) = Cluster::with_forward_and_name();
    let manifests = Manifests {
        servers: source.state().servers(),
        cluster: log_format::ids::ClusterId::new([1; 16]),
    };
    let manifest = manifests.of_server(source.server("pbx"));
    assert!(
        manifest
            .options
            .iter()
            .all(|option| option.level().get() <= 16),
        "0.2.0 reads it"
    );
    for (is_vouched, expected) in [
        (false, ["", FORWARD_AND_NAME]),
        (true, [FORWARD_AND_NAME, ""]),
    ] {
        let (mut cluster, _) = Cluster::with_forward_and_name();
        cluster.complete(ComputeCommand::Purge(cluster.pbx));
        let spec = manifest.to_server_spec();
        let nic = Some(NicRequest::default());
        let new = IncomingServer {
            spec,
            name: Some("new".to_owned()),
            customer: None,
            nic,
            is_on: true,
        };
        let import = Box::new(NewImport {
            new,
            host: None,
            pool: None,
            original: None,
            with_trunks: false,
        });
        let command = if is_vouched {
            RemoteCommand::KeepSettings(Trusted::Import(import))
        } else {
            RemoteCommand::ImportCopy(import)
        };
        cluster.try_remote_command(command).unwrap();
        assert_eq!(cluster.has_and_lacks("new"), expected);
    }
}

#[test]
fn a_source_gets_forwards_at_a_routed_network_of_the_site_and_is_told_otherwise() {
    let source_profile = Cluster::with_forward_and_name()
        .0
        .server("pbx")
        .profile
        .clone();
    let mut site = Cluster::as_site(None);
    let policy = site
        .state()
        .sites()
        .all()
        .next()
        .unwrap()
        .site
        .policy()
        .unwrap()
        .clone();
    let lost = |site: &Cluster, policy| {
        site.state()
            .servers()
            .lost_in_takeover(&source_profile, policy)
            .to_string()
    };
    assert_eq!(lost(&site, &policy), FORWARD_AND_NAME);
    site.add_certificate_name().grant(add_public(None));
    assert_eq!(lost(&site, &policy), "");
    let of_customer = SourcePolicy {
        customer: "acme".to_owned(),
        ..policy.clone()
    };
    assert_eq!(lost(&site, &of_customer), "udp 5060 at 203.0.113.0");
}

#[test]
fn a_name_stays_with_its_customer_when_his_server_goes_to_another() {
    let mut cluster = Cluster::new();
    cluster.hand_over_with_a_name();
    assert_eq!(cluster.has_and_lacks("pbx"), ["", NAME]);
    let add = CertificateCommand::Add {
        name: NAME.to_owned(),
        server: Some(cluster.pbx),
    };
    cluster.refuse(
        ComputeCommand::Certificate(add),
        "refused",
        "was given to another customer",
    );
}

#[test]
fn in_a_log_of_level_16_a_restored_server_gets_the_name_of_the_deleted_one_without_an_event() {
    let mut cluster = Cluster::at_level(Level::new(16));
    let point = cluster.add_certificate_name().back_pbx_up();
    cluster.complete(ComputeCommand::Purge(cluster.pbx));
    let name = Some("again".to_owned());
    let nic = Some(NicRequest::default());
    let restore = ComputeCommand::Restore {
        point,
        name,
        nic,
        with_trunks: false,
    };
    let command = cluster.world.command(1, 0, CommandBody::compute(restore));
    cluster
        .world
        .carry_out_without(command, Kind::CertificateChanged);
    cluster.work_until(None);
    assert_eq!(cluster.has_and_lacks("again"), [NAME, ""]);
}

#[test]
fn a_host_is_needed_until_the_hook_has_switched_and_the_forwards_have_left_its_address() {
    let mut cluster = Cluster::new();
    let dependences = |cluster: &Cluster| {
        Vec::from_iter(
            cluster
                .state()
                .networks()
                .dependents_of(ONE)
                .iter()
                .map(|entry| entry.2),
        )
    };
    let move_to = |cluster: &mut Cluster, at| {
        cluster.grant(ComputeCommand::Routing(RoutingCommand::MoveForwards {
            server: cluster.pbx,
            address: at,
        }))
    };
    cluster.forward_pbx(Some("switch"));
    move_to(&mut cluster, None);
    cluster.move_pbx(TWO);
    assert_eq!(dependences(&cluster), [Dependence::ForwardAtHost]);
    move_to(&mut cluster, Some(PUBLIC));
    assert_eq!(dependences(&cluster), [Dependence::HookPending]);
    cluster.end_hook(TWO, Some("no answer"));
    assert_eq!(
        (
            dependences(&cluster),
            cluster.state().networks().others_with_failing_hooks(ONE)
        ),
        (vec![Dependence::HookFailed], 1)
    );
    cluster.end_hook(TWO, None);
    assert_eq!(dependences(&cluster), []);
}

#[test]
fn a_host_with_more_addresses_than_its_hook_switches_in_an_hour_is_a_gap() {
    let mut cluster = Cluster::protected(FailoverMode::Automatic);
    cluster.forward_pbx(Some("switch"));
    let limit = |per_hour| Report::HookLimit {
        hook: "switch".to_owned(),
        requests_per_hour: Some(per_hour),
    };
    assert_eq!(
        [0, 0].map(|per_hour| cluster.report(TWO, limit(per_hour)).len()),
        [1, 0]
    );
    cluster.expect_gap(GapKind::HookLimit, "server move pbx --to HOST");
    cluster.report(TWO, limit(1));
    assert_eq!(cluster.state().networks().hook_limit("switch"), Some(1));
}
