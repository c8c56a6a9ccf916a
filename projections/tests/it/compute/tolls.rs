//! When toll fraud restricts a server, and what its engine is told then.

use projections::plan::manifests::Manifests;
use projections::plan::servers::run_config;

use super::*;

#[test]
fn fraud_restricts_a_server_only_under_enforce_and_with_a_known_home() {
    let mut cluster = Cluster::new();
    let (id, host) = (cluster.vps("pbx").id, cluster.vps("pbx").place.host);
    let home = |cluster: &mut Cluster| cluster.ask(set_option(id, VpsOption::HomeOnly(true)));
    assert!(home(&mut cluster).unwrap_err().to_string().contains("--home-country"));
    let (partition, always_call) = ("system".to_owned(), AlwaysCalled(Vec::from_iter(Country::read("FR"))));
    let choose = |mode| {
        ComputeCommand::SetTolls(PartitionTollsSet {
            partition: partition.clone(),
            mode,
            always_call: always_call.clone(),
        })
    };
    cluster.grant(choose(Some(RuleMode::Enforce)));
    assert_eq!(cluster.report(host, Report::Fraud(id)), []);
    let habits = Box::new(CallHabits { home: Country::read("DE"), ..CallHabits::default() });
    assert_eq!([0; 2].map(|_| cluster.report(host, Report::Habits(id, habits.clone())).len()), [1, 0]);
    cluster.grant(choose(None));
    assert_eq!(cluster.report(host, Report::Fraud(id)), []);
    cluster.grant(choose(Some(RuleMode::Enforce)));
    assert_eq!([TWO, host, host].map(|from| cluster.report(from, Report::Fraud(id)).len()), [0, 1, 0]);

    let told = |cluster: &Cluster| {
        let options = run_config(cluster.state(), &cluster.vps("pbx").profile, "main").options;
        Vec::from_iter(options.iter().filter(|option| option.is_about_tolls()).map(ToString::to_string))
    };
    assert_eq!(told(&cluster), ["true", "DE", "FR"]);
    let manifest =
        Manifests { compute: cluster.state(), cluster: Default::default() }.of_server(cluster.vps("pbx"));
    assert!(!manifest.options.iter().any(VpsOption::is_about_tolls) && manifest.spec().is_home_only());
    cluster.grant(set_option(id, VpsOption::Trunks(Trunks::On)));
    assert_eq!(told(&cluster), [""; 0]);
}

#[test]
fn under_enforce_a_customer_can_restrict_his_server_and_not_open_it() {
    let mut cluster = Cluster::new();
    cluster.add_partition("acme");
    let (id, mode) = (cluster.create(new_in("acme", "a")), Some(RuleMode::Enforce));
    cluster.grant(ComputeCommand::SetTolls(PartitionTollsSet {
        partition: "acme".to_owned(),
        mode,
        ..Default::default()
    }));
    cluster.act_as("partition-admin", &["acme"]);
    let home = |code| VpsOption::HomeCountry(HomeCountry(Country::read(code)));
    [home("DE"), VpsOption::HomeOnly(true)]
        .into_iter()
        .for_each(|option| _ = cluster.grant(set_option(id, option)));
    let somalia = VpsOption::AlwaysCall(AlwaysCalled(Vec::from_iter(Country::read("SO"))));
    for option in [VpsOption::Trunks(Trunks::On), home("SO"), somalia] {
        cluster.refuse(set_option(id, option), "forbidden", "your provider");
    }
}
