//! Added images, and what a guest is given.

use engine_protocol::{EngineRequest, RunConfig};

use crate::compute::*;

fn add_image_command(name: &str, source: &str) -> ComputeCommand {
    let name = name.to_owned();
    let source = source.to_owned();
    let offer = ImageOffer::Customers(Vec::new());
    ComputeCommand::AddImage(NewImage {
        name,
        source,
        host: ONE,
        pool: None,
        offer,
    })
}

fn create_with_ssh_key(name: &str, image: ImageId, host: HostId) -> ComputeCommand {
    let sealed = Sealed {
        key: SecretId::new([9; 16]),
        bytes: vec![1],
    };
    let new = NewServer {
        host: Some(host),
        ..NewServer::named(name, Source::Added(image))
    };
    ComputeCommand::create(
        new,
        Vec::new(),
        Some(SealedSetup {
            sealed,
            has_ssh_key: true,
        }),
    )
}

impl Cluster {
    fn add_image(&mut self, name: &str) -> ImageId {
        self.grant(add_image_command(name, "/srv/pbx.tar.zst"));
        self.report_step_result(Ok(Output::Unpacked(1 << 20)));
        self.state().inventory().image_named(name).unwrap().image.id
    }

    fn next_start(&self) -> RunConfig {
        let [Action::Request(EngineRequest::Start(_, config), _)] = &self.actions(ONE)[..] else {
            panic!()
        };
        config.clone()
    }
}

#[test]
fn an_image_is_known_in_each_pool_that_has_made_a_server_of_it() {
    let mut cluster = Cluster::new();
    let image = cluster.add_image("pbx");
    cluster.refuse(
        add_image_command("pbx", "/other"),
        "already_exists",
        "image",
    );
    cluster.refuse(
        create(NewServer::named("a", Source::Added(image))),
        "invalid_value",
        "--ssh-key",
    );
    cluster.grant(create_with_ssh_key("a", image, TWO));
    assert_eq!(
        cluster.state().secret_keys(),
        [SecretId::new([9; 16])].into()
    );
    cluster.refuse(
        ComputeCommand::RemoveImage("pbx".to_owned()),
        "still_in_use",
        "tasks at work",
    );
    cluster.work_until(None);
    assert_eq!(cluster.state().secret_keys(), [].into());

    cluster.silence_host(ONE);
    cluster.complete(create_with_ssh_key("b", image, TWO));
    cluster.silence_host(TWO);
    cluster.refuse(
        create_with_ssh_key("c", image, THREE),
        "host_inactive",
        "no host that holds the image pbx answers",
    );
    cluster.grant(ComputeCommand::RemoveImage("pbx".to_owned()));
    assert_eq!(
        (
            cluster.state().inventory().images().count(),
            cluster.state().inventory().leftovers().count()
        ),
        (0, 3)
    );
}

#[test]
fn an_image_that_fails_is_not_added_and_its_pool_drops_it() {
    let mut cluster = Cluster::new();
    cluster.grant(add_image_command("pbx", "/srv/cut.tar"));
    cluster.refuse(
        add_image_command("pbx", "/other"),
        "already_exists",
        "image",
    );
    cluster.report_step_result(step_failure(ProblemCode::Invalid));
    assert_eq!(
        (
            cluster.state().inventory().images().count(),
            cluster.state().inventory().leftovers().count()
        ),
        (0, 1)
    );
}

#[test]
fn the_password_of_a_registry_is_refused_and_not_quoted() {
    let mut cluster = Cluster::new();
    let refusal = cluster
        .try_command(add_image_command(
            "pbx",
            "docker://ada:hunter2@registry.example/pbx",
        ))
        .unwrap_err()
        .to_string();
    assert!(
        refusal.contains("skopeo copy") && !refusal.contains("hunter2"),
        "{refusal}"
    );
    cluster.grant(add_image_command(
        "pbx",
        "docker://registry.example/pbx@sha256:00",
    ));
}

#[test]
fn a_guest_gets_the_name_servers_and_the_nat_of_its_network_and_its_time_zone() {
    let mut cluster = Cluster::new();
    let change = |name_servers: &[[u8; 4]]| {
        let name_servers = Some(
            name_servers
                .iter()
                .map(|address| (*address).into())
                .collect(),
        );
        ComputeCommand::ChangeNetwork {
            name: "LAN".to_owned(),
            change: NetworkChange {
                name_servers,
                has_nat: Some(true),
                has_decoys: None,
            },
            policy: Default::default(),
        }
    };
    cluster.refuse(
        change(&[[9; 4]; 4]),
        "invalid_value",
        "at most 3 name servers",
    );
    cluster.refuse(change(&[[0; 4]]), "invalid_value", "such as 9.9.9.9");
    cluster.observe("pbx", Condition::Running(None));
    cluster.grant(change(&[[9; 4]]));
    assert!(
        cluster.server("pbx").is_outdated,
        "a running container gets them at once"
    );
    let zone = |name: &str| ComputeCommand::Change {
        server: cluster.pbx,
        change: ServerChange::default(),
        options: vec![ServerOption::TimeZone(name.to_owned())],
    };
    let invalid_zone = zone("../../etc/shadow");
    let valid_zone = zone("Europe/Berlin");
    cluster.refuse(invalid_zone, "invalid_value", "such as Europe/Berlin");
    cluster.grant(valid_zone);
    let config = cluster.next_start();
    assert_eq!(
        (config.name_servers, config.nic.unwrap().has_nat),
        (vec![[9; 4].into()], true)
    );
    assert_eq!(
        ServerOption::time_zone(&config.options).unwrap(),
        "Europe/Berlin"
    );
}
