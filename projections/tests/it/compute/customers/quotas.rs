//! The quotas of customers.

use crate::compute::*;

fn set_acme_quota(resource: Resource, amount: u64) -> ComputeCommand {
    ComputeCommand::SetQuotas {
        customer: "acme".to_owned(),
        quotas: vec![(resource, Some(amount))],
    }
}

/// A cluster with the customer `acme` and its server `a`.
fn with_customer() -> (Cluster, ServerId) {
    let mut cluster = Cluster::new();
    cluster.add_customer("acme");
    let server = cluster.create(new_server_of("acme", "a"));
    (cluster, server)
}

#[test]
fn no_way_to_a_further_server_passes_the_quota() {
    let (mut cluster, server) = with_customer();
    cluster.replicate();
    cluster.grant(set_acme_quota(Resource::Servers, 1));
    let point = cluster.state().inventory().points_of(server)[0].id;
    let restore = ComputeCommand::Restore {
        with_trunks: false,
        point,
        name: Some("b".to_owned()),
        nic: None,
    };
    for command in [
        create(new_server_of("acme", "b")),
        clone_of(server, "b"),
        restore,
    ] {
        cluster.refuse(
            command,
            "quota_exceeded",
            "for servers is 1; it uses 1, and this needs 1 more",
        );
    }
    cluster.create(new("of-the-provider"));
    cluster.grant(ComputeCommand::SetQuotas {
        customer: "acme".to_owned(),
        quotas: vec![(Resource::Servers, None)],
    });
    cluster.complete(clone_of(server, "b"));
}

#[test]
fn a_server_grows_up_to_the_quota_and_may_shrink_beyond_it() {
    let (mut cluster, server) = with_customer();
    cluster.grant(set_acme_quota(Resource::Memory, 1 << 30));
    cluster.grant(set_memory(server, 1 << 30));
    cluster.refuse(
        set_memory(server, 2 << 30),
        "quota_exceeded",
        "customer set acme --memory",
    );
    cluster.grant(set_acme_quota(Resource::Memory, 1 << 20));
    cluster.grant(set_memory(server, 1 << 29));

    cluster.grant(set_acme_quota(Resource::Addresses, 1));
    cluster.refuse(
        ComputeCommand::AddAddress {
            server,
            request: NicRequest::default(),
        },
        "quota_exceeded",
        "addresses",
    );
}

#[test]
fn a_customer_has_quotas_before_any_is_set() {
    let (mut cluster, server) = with_customer();
    cluster.refuse(
        set_memory(server, 16 << 40),
        "quota_exceeded",
        "memory is 256 GiB",
    );
    cluster.grant(set_memory(cluster.pbx, 16 << 40));
}

#[test]
fn under_a_quota_for_processors_or_disk_no_new_server_is_unlimited() {
    let (mut cluster, _) = with_customer();
    cluster.grant(set_acme_quota(Resource::Cpus, 250));
    cluster.grant(set_acme_quota(Resource::Disk, 100 << 30));
    let server = cluster.create(new_server_of("acme", "b"));
    let options = cluster.server("b").profile.options.clone();
    assert_eq!(
        (
            ServerOption::cpus(&options),
            ServerOption::disk_bytes(&options)
        ),
        (Some(&Cpus(100)), Some(&(10 << 30)))
    );

    cluster.refuse(
        set_option(server, ServerOption::Disk(0)),
        "invalid_value",
        "acme has a quota",
    );
    cluster.refuse(
        set_option(server, ServerOption::Cpus(Cpus(151))),
        "quota_exceeded",
        "cpus is 2.5; it uses 2",
    );
    cluster.grant(set_option(server, ServerOption::Cpus(Cpus(150))));
}

#[test]
fn a_customers_new_server_has_the_disk_that_his_quota_counts() {
    let (mut cluster, server) = with_customer();
    let disk = |cluster: &Cluster, name| {
        ServerOption::disk_bytes(&cluster.server(name).profile.options).copied()
    };
    let limited = cluster.create(new_server_of("acme", "b"));
    assert_eq!(
        [disk(&cluster, "b"), disk(&cluster, "pbx")],
        [Some(10 << 30), None]
    );

    cluster.grant(set_option(server, ServerOption::Disk(0)));
    cluster.complete(clone_of(server, "clone"));
    assert_eq!(disk(&cluster, "clone"), Some(10 << 30));

    let pbx = cluster.pbx;
    cluster.grant(ComputeCommand::Customer {
        name: "acme".to_owned(),
        command: CustomerCommand::TakeServer(pbx),
    });
    cluster.delete_pbx();
    cluster.complete(ComputeCommand::Undelete {
        server: pbx,
        new_name: None,
    });
    assert_eq!(
        disk(&cluster, "pbx"),
        None,
        "an existing server gets no limit"
    );

    cluster.act_as("partition-admin", &["acme"]);
    cluster.refuse(
        set_option(limited, ServerOption::Disk(0)),
        "invalid_value",
        "only the provider",
    );
}

#[test]
fn users_and_roles_count_against_the_quota_and_a_customer_cannot_raise_it() {
    let (mut cluster, _) = with_customer();
    cluster.grant(set_acme_quota(Resource::Users, 1));
    cluster.grant(set_acme_quota(Resource::Roles, 0));
    cluster.act_as("partition-admin", &["acme"]);
    assert!(
        cluster
            .try_command(set_acme_quota(Resource::Users, 2))
            .is_err()
    );

    let email = "b@example.net".to_owned();
    let role = "viewer".to_owned();
    let customers = vec!["acme".to_owned()];
    let profile = Profile {
        email,
        role,
        customers,
        ..Profile::default()
    };
    let user = UserCreated {
        user: UserId::new([0xf0; 16]),
        profile,
        password: None,
        link: None,
    };
    let role = Role {
        name: "own".to_owned(),
        customer: "acme".to_owned(),
        privileges: Vec::new(),
        needs_second_factor: false,
    };
    for body in [
        CommandBody::account(user),
        CommandBody::account(RoleDefined { role, before: None }),
    ] {
        assert_eq!(
            cluster.world.submit(body).unwrap_err().code(),
            "quota_exceeded"
        );
    }
}

#[test]
fn a_new_customer_does_not_inherit_the_quotas_of_a_removed_one() {
    let mut cluster = Cluster::new();
    cluster.add_customer("acme");
    cluster.grant(set_acme_quota(Resource::Servers, 0));
    cluster.order(CommandBody::account(CustomerRemoved {
        customer: "acme".to_owned(),
    }));
    cluster.add_customer("acme");
    assert_eq!(
        cluster.state().customers().quota("acme", Resource::Servers),
        Some(default_quota(Resource::Servers))
    );
}
