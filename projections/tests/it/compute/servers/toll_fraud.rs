//! When toll fraud restricts a server, and which requests its engine then gets.

use projections::servers::plan::manifests::Manifests;
use projections::servers::plan::run_config::run_config;
use projections::servers::{HomeSource, TollGap};

use crate::compute::*;

fn report_dialling(cluster: &mut Cluster, dialling: Dialling) {
    let server = cluster.server("pbx").clone();
    let previous = cluster
        .state()
        .servers()
        .dialling(server.id)
        .map(|previous| previous.at)
        .unwrap_or_default();
    let dialling = Dialling {
        at: previous.after(std::time::Duration::from_secs(1)),
        ..dialling
    };
    assert_eq!(
        cluster
            .report(
                server.place.host,
                Report::Dialling {
                    server: server.id,
                    dialling: Box::new(dialling)
                }
            )
            .len(),
        1
    );
}

fn confirmed_in_germany() -> Dialling {
    let home = Country::read("DE");
    Dialling {
        home,
        confirmed_in: home,
        prefixes: vec!["77#".to_owned()],
        ..Dialling::default()
    }
}

fn somalia_toll_stop() -> TollStop {
    let burst = vec![Toll {
        code: 252,
        country: Country::read("SO"),
        is_premium: false,
    }];
    TollStop {
        burst,
        spared: Some(Vec::new()),
        since: Timestamp::from_seconds(5),
        ..TollStop::default()
    }
}

/// Reports the stop, and returns whether the cluster accepts the report.
fn report_stop(cluster: &mut Cluster, stop: TollStop) -> bool {
    let server = cluster.server("pbx").clone();
    !cluster
        .report(
            server.place.host,
            Report::TollStop {
                server: server.id,
                stop: Box::new(stop),
            },
        )
        .is_empty()
}

pub(in crate::compute) fn stop_somalia(cluster: &mut Cluster) -> bool {
    report_dialling(cluster, confirmed_in_germany());
    report_stop(cluster, somalia_toll_stop())
}

fn toll_gap(cluster: &Cluster) -> Option<TollGap> {
    cluster
        .state()
        .servers()
        .toll_gap(cluster.server("pbx"), &Default::default())
}

#[test]
fn the_nearest_setting_gives_the_home_and_another_home_needs_a_new_confirmation() {
    let mut cluster = Cluster::new();
    let id = cluster.server("pbx").id;
    let home = |cluster: &Cluster| {
        cluster
            .state()
            .servers()
            .home_country_with_source(cluster.server("pbx"))
            .map(|(country, source)| (country.to_string(), source))
    };
    let set = |customer: Option<&str>, code| {
        let customer = customer.map(str::to_owned);
        ComputeCommand::SetHome(HomeCountrySet {
            customer,
            country: Country::read(code),
        })
    };
    assert_eq!(
        (home(&cluster), toll_gap(&cluster)),
        (None, Some(TollGap::NoHome))
    );
    cluster.grant(set(None, "AT"));
    assert_eq!(home(&cluster), Some(("AT".to_owned(), HomeSource::Cluster)));
    report_dialling(&mut cluster, confirmed_in_germany());
    assert_eq!(
        (home(&cluster), toll_gap(&cluster)),
        (Some(("DE".to_owned(), HomeSource::Learned)), None)
    );
    cluster.grant(set(Some("system"), "CH"));
    assert_eq!(
        home(&cluster),
        Some(("CH".to_owned(), HomeSource::Customer))
    );
    assert_eq!(toll_gap(&cluster), Some(TollGap::Unconfirmed));
    assert!(!report_stop(&mut cluster, somalia_toll_stop()));
    cluster.grant(set_option(
        id,
        ServerOption::HomeCountry(HomeCountry(Country::read("DE"))),
    ));
    assert_eq!(
        (home(&cluster), toll_gap(&cluster)),
        (Some(("DE".to_owned(), HomeSource::Server)), None)
    );
}

#[test]
fn a_burst_is_stopped_by_default_until_a_user_allows_its_destinations() {
    let mut cluster = Cluster::new();
    let id = cluster.server("pbx").id;
    cluster.refuse(ComputeCommand::AllowTollCalls(id), "nothing_stopped", "pbx");
    assert!(stop_somalia(&mut cluster));
    let options = run_config(
        cluster.state().servers(),
        &cluster.server("pbx").profile,
        "main",
    )
    .options;
    let engine_options = options
        .iter()
        .filter(|option| option.is_about_toll_fraud())
        .map(ToString::to_string);
    assert_eq!(
        Vec::from_iter(engine_options),
        ["DE", "77#", "+252 SO and other new costly destinations"]
    );
    let manifests = Manifests {
        servers: cluster.state().servers(),
        cluster: Default::default(),
    };
    assert_eq!(
        manifests
            .of_server(cluster.server("pbx"))
            .to_server_spec()
            .toll_stop(),
        None
    );

    assert!(report_stop(
        &mut cluster,
        TollStop {
            spared: None,
            ..somalia_toll_stop()
        }
    ));
    assert!(
        !report_stop(&mut cluster, somalia_toll_stop()),
        "a late report does not widen it again"
    );
    cluster.grant(ComputeCommand::AllowTollCalls(id));
    assert!(!cluster.server("pbx").profile.stops_toll_fraud());
    let usual = &cluster.state().servers().call_baseline(id).unwrap().usual;
    assert_eq!(
        Vec::from_iter(usual.iter().map(|usual| usual.toll)),
        somalia_toll_stop().burst
    );
    assert!(
        !report_stop(&mut cluster, somalia_toll_stop()),
        "nor does it undo the user's word"
    );
}

#[test]
fn observe_stops_no_burst() {
    let mut cluster = Cluster::new();
    cluster.grant(ComputeCommand::SetTollFraudSettings(CustomerTollFraudSet {
        customer: "system".to_owned(),
        mode: Some(RuleMode::Observe),
        ..Default::default()
    }));
    assert!(!stop_somalia(&mut cluster));
}

#[test]
fn fraud_restricts_a_server_only_under_enforce_and_with_a_known_home() {
    let mut cluster = Cluster::new();
    let id = cluster.server("pbx").id;
    let host = cluster.server("pbx").place.host;
    let home =
        |cluster: &mut Cluster| cluster.try_command(set_option(id, ServerOption::HomeOnly(true)));
    assert!(
        home(&mut cluster)
            .unwrap_err()
            .to_string()
            .contains("--home-country")
    );
    let customer = "system".to_owned();
    let always_call = AlwaysCalled(Vec::from_iter(Country::read("FR")));
    let choose = |mode| {
        ComputeCommand::SetTollFraudSettings(CustomerTollFraudSet {
            customer: customer.clone(),
            mode,
            always_call: always_call.clone(),
        })
    };
    cluster.grant(choose(Some(RuleMode::Enforce)));
    assert_eq!(cluster.report(host, Report::Fraud(id)), []);
    let baseline = Box::new(CallBaseline {
        home: Country::read("DE"),
        ..CallBaseline::default()
    });
    assert_eq!(
        [0; 2].map(|_| cluster
            .report(
                host,
                Report::CallBaseline {
                    server: id,
                    baseline: baseline.clone()
                }
            )
            .len()),
        [1, 0]
    );
    assert_eq!(
        cluster.report(host, Report::Fraud(id)),
        [],
        "the home that 0.3.0 has guessed is forgotten"
    );
    report_dialling(
        &mut cluster,
        Dialling {
            home: Country::read("DE"),
            ..Dialling::default()
        },
    );
    cluster.grant(choose(None));
    assert_eq!(cluster.report(host, Report::Fraud(id)), []);
    cluster.grant(choose(Some(RuleMode::Enforce)));
    assert_eq!(
        [TWO, host, host].map(|from| cluster.report(from, Report::Fraud(id)).len()),
        [0, 1, 0]
    );

    let engine_options = |cluster: &Cluster| {
        let options = run_config(
            cluster.state().servers(),
            &cluster.server("pbx").profile,
            "main",
        )
        .options;
        Vec::from_iter(
            options
                .iter()
                .filter(|option| option.is_about_toll_fraud())
                .map(ToString::to_string),
        )
    };
    assert_eq!(engine_options(&cluster), ["true", "DE", "FR"]);
    let manifest = Manifests {
        servers: cluster.state().servers(),
        cluster: Default::default(),
    }
    .of_server(cluster.server("pbx"));
    assert!(
        !manifest
            .options
            .iter()
            .any(ServerOption::is_about_toll_fraud)
            && manifest.to_server_spec().is_home_only()
    );
    cluster.grant(set_option(id, ServerOption::Trunks(Trunks::On)));
    assert_eq!(engine_options(&cluster), [""; 0]);
}

#[test]
fn under_enforce_a_customer_can_restrict_his_server_and_not_open_it() {
    let mut cluster = Cluster::new();
    cluster.add_customer("acme");
    let id = cluster.create(new_server_of("acme", "a"));
    let mode = Some(RuleMode::Enforce);
    cluster.grant(ComputeCommand::SetTollFraudSettings(CustomerTollFraudSet {
        customer: "acme".to_owned(),
        mode,
        ..Default::default()
    }));
    cluster.act_as("partition-admin", &["acme"]);
    let home = |code| ServerOption::HomeCountry(HomeCountry(Country::read(code)));
    for option in [home("DE"), ServerOption::HomeOnly(true)] {
        cluster.grant(set_option(id, option));
    }
    let somalia = ServerOption::AlwaysCall(AlwaysCalled(Vec::from_iter(Country::read("SO"))));
    for option in [ServerOption::Trunks(Trunks::On), home("SO"), somalia] {
        cluster.refuse(set_option(id, option), "forbidden", "your provider");
    }
}
