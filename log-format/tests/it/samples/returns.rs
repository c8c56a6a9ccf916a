//! The events about what comes back: servers, customers and hosts.

use log_format::event::*;
use log_format::ids::{
    BatchId, ChapterNumber, Epoch, HostId, RecoveryPointId, SecretId, TaskId, UserId,
};
use log_format::time::Timestamp;

use super::compute::{place, profile, subject};

const AT: Timestamp = Timestamp::from_seconds(1_767_323_045);

pub(super) fn events() -> Vec<Event> {
    let id = RecoveryPointId::new([0xe3; 16]);
    let acme = || "acme".to_owned();
    let host = HostId::new(4);
    let plain = profile(BackupExclusion::Never);
    let profile = Profile {
        email: "ann@example.org".to_owned(),
        customers: vec![acme()],
        ..Profile::default()
    };
    let users = vec![KeptUser {
        user: UserId::new([0xe8; 16]),
        profile,
    }];
    let [old, new] = ["10.0.0.3", "10.0.0.33"].map(|address| address.parse().expect("an address"));
    let peer = Some((new, 7100).into());
    let changed = vec![AddressChange { old, new }];
    let forward = Forward {
        protocol: Protocol::Udp,
        ports: PortRange::single(5070),
        to_port: 5060,
    };
    let forwards = Some(Forwards {
        outside: OutsideAddress {
            address: new,
            forwards: vec![forward],
        },
        host: Some(host),
    });
    let lost = Reachability {
        forwards,
        names: vec!["pbx.example.com".to_owned()],
    };
    let names = lost.names.clone();
    let options = vec![ServerOption::Reachability(lost.clone())];
    let remembered = ServerSpec {
        options,
        ..plain.clone()
    };
    let country = Country::read("FR");
    let usual = vec![UsualToll {
        toll: Toll {
            code: 33,
            country,
            is_premium: false,
        },
        at: AT,
    }];
    let peak = TollLoad {
        calls: 4,
        minutes: 31,
        at_once: 2,
        calls_a_day: 12,
        minutes_a_day: 80,
    };
    let baseline = CallBaseline {
        home: Country::read("DE"),
        since: AT,
        at: AT,
        usual,
        peak,
    };
    let always_call = AlwaysCalled(Vec::from_iter(country));
    let options = vec![
        ServerOption::HomeOnly(true),
        ServerOption::HomeCountry(HomeCountry(baseline.home)),
        ServerOption::AlwaysCall(always_call.clone()),
    ];
    let restricted = ServerSpec { options, ..plain };
    let others = [
        ServerKept {
            subject: subject(),
            point: id,
            until: AT,
        }
        .into(),
        ServerUndeleted {
            subject: subject(),
            epoch: Epoch::new(4),
        }
        .into(),
        CustomerKept {
            customer: acme(),
            until: AT,
            users,
        }
        .into(),
        CustomerUndeleted {
            customer: acme(),
            removed_at: AT,
            is_complete: false,
        }
        .into(),
        CustomerPurged {
            former: acme(),
            removed_at: AT,
            cause: PurgeCause::Asked,
        }
        .into(),
        HostReplaced {
            former: HostId::new(1),
            host,
        }
        .into(),
        StateSaved {
            chapter: ChapterNumber::new(2),
            host,
            form: 1,
            hash: [0x57; 32],
        }
        .into(),
        HostRenumbered {
            host,
            addresses: vec![new],
            peer,
            changed,
        }
        .into(),
        RepositoryLocated {
            dataset: "vault".to_owned(),
            host,
            is_remote: true,
        }
        .into(),
        WebhookTested { is_accepted: true }.into(),
        ReachabilityLost {
            subject: subject(),
            lost,
        }
        .into(),
        ServerRemembered {
            server: subject().id,
            profile: remembered,
        }
        .into(),
        RenewalRescheduled {
            server: Some(subject()),
            names,
            serial: "3f".to_owned(),
            renew_at: AT,
        }
        .into(),
        HookLimitFound {
            host,
            hook: "switch".to_owned(),
            requests_an_hour: Some(50),
        }
        .into(),
        CallBaselineLearned {
            subject: subject(),
            baseline,
        }
        .into(),
        CustomerTollFraudSet {
            customer: "acme".to_owned(),
            mode: Some(RuleMode::Enforce),
            always_call,
        }
        .into(),
        ServerRemembered {
            server: subject().id,
            profile: restricted,
        }
        .into(),
        carried_record(),
    ];
    let purges = PurgeCause::ALL.map(|cause| {
        ServerPurged {
            subject: subject(),
            cause,
        }
        .into()
    });
    let outages = OutageCause::ALL.map(|cause| {
        let task = Some(TaskId::new([0xe2; 16]));
        let lost_since = Some(Timestamp::from_seconds(1_767_322_967));
        let outage = ServerOutage {
            subject: subject(),
            host,
            cause,
            is_observed: true,
            from: AT,
            task,
            lost_since,
        };
        OutageEnded {
            outage,
            until: Timestamp::from_seconds(1_767_323_073),
            calls_cut: Some(2),
        }
        .into()
    });
    let task = TaskId::new([0xe2; 16]);
    let output = Output::UnpackedExport(541 << 20);
    [
        &others[..],
        &purges,
        &test_calls(),
        &outages,
        &updates(),
        &encryption(),
        &network_guard_and_key_events(),
        &[TaskStepDone {
            task,
            step: Step::Unpack,
            output,
        }
        .into()],
    ]
    .concat()
}

pub(super) fn inbound_ports() -> Vec<Event> {
    let office = OpenTo::Network("198.51.100.0/24".parse().expect("a network"));
    let rule = |protocol, first, last, from| PortRule {
        protocol,
        ports: PortRange { first, last },
        from,
    };
    let rules = vec![
        rule(Protocol::Udp, 161, 162, Vec::new()),
        rule(Protocol::Tcp, 80, 80, vec![OpenTo::Everybody]),
        rule(Protocol::Tcp, 443, 443, vec![OpenTo::Phones, office]),
    ];
    let options = vec![ServerOption::Ports(InboundPorts {
        rules,
        closes_others: true,
    })];
    let closed = ServerSpec {
        options,
        ..profile(BackupExclusion::Never)
    };
    vec![
        ServerRemembered {
            server: subject().id,
            profile: closed,
        }
        .into(),
    ]
}

pub(super) fn service_reached_events() -> Vec<Event> {
    vec![
        TaskStepDone {
            task: TaskId::new([0xe2; 16]),
            step: Step::CheckService,
            output: Output::Reached,
        }
        .into(),
    ]
}

pub(super) fn unchanged_update() -> Vec<Event> {
    let run = CommandRun {
        exit_code: Some(75),
        output: None,
        before: ServiceBeforeUpdate::default(),
        silent_at: None,
    };
    let output = Output::Unchanged(Box::new(run));
    vec![
        TaskStepDone {
            task: TaskId::new([0xe2; 16]),
            step: Step::RunCommand,
            output,
        }
        .into(),
    ]
}

fn carried_record() -> Event {
    RecordCarried {
        part: 0,
        host_name: "host1".to_owned(),
        is_of_present_customers: true,
        bytes: vec![1, 2],
    }
    .into()
}

fn updates() -> Vec<Event> {
    let batch = BatchId::new([0xe5; 16]);
    let task = TaskId::new([0xe2; 16]);
    let by = Actor::System;
    let sealed = Sealed {
        key: SecretId::new([0xe9; 16]),
        bytes: vec![1, 2, 3],
    };
    let work = BatchWork {
        action: BatchAction::Update,
        to: None,
        idle_seconds: Some(60),
    };
    let command = UpdateCommand {
        program: "apt-get".to_owned(),
        words: sealed.clone(),
        at_once: 4,
        timeout_seconds: 600,
    };
    let before = ServiceBeforeUpdate {
        answers: true,
        trunks: 1,
        phones: 20,
        fails: false,
    };
    let run = CommandRun {
        exit_code: Some(100),
        output: Some(sealed),
        before,
        silent_at: Some(AT),
    };
    let update = TaskKind::Update {
        batch,
        label: "before-update-1".to_owned(),
    };
    let steps = vec![
        Step::AwaitIdleAgain,
        Step::RunCommand,
        Step::AwaitService,
        Step::AwaitRollback,
    ];
    vec![
        BatchOrdered {
            batch,
            work,
            servers: vec![subject().id],
            by: by.clone(),
            user: None,
            token: None,
        }
        .into(),
        UpdateDefined { batch, command }.into(),
        TaskStarted {
            task,
            subject: Some(subject()),
            at: place(1),
            work: update,
            by,
        }
        .into(),
        TaskPlanned {
            task,
            steps,
            cause: None,
        }
        .into(),
        TaskStepDone {
            task,
            step: Step::RunCommand,
            output: Output::Ran(Box::new(run)),
        }
        .into(),
    ]
}

fn test_calls() -> Vec<Event> {
    let password = Sealed {
        key: SecretId::new([0x5e; 16]),
        bytes: vec![1, 2],
    };
    let account = TestAccount {
        name: "199".to_owned(),
        password,
        echo_number: "*43".to_owned(),
    };
    let settings = [
        TestCallSetting::Account(account),
        TestCallSetting::Template,
        TestCallSetting::Off,
    ];
    let working = TestCall {
        setup_millis: Some(12),
        audio_port: Some(10_002),
        sent: 100,
        received: 99,
        echoed: 99,
        jitter_micros: 250,
        mos: Some(433),
        ..TestCall::default()
    };
    let failed = TestCallFault::ALL.map(|fault| TestCall {
        fault: Some(fault),
        status: Some(404),
        ..TestCall::default()
    });
    let calls = [working]
        .into_iter()
        .chain(failed)
        .zip(TestCallOccasion::ALL.into_iter().cycle());
    let task = Some(TaskId::new([0xe2; 16]));
    let made = calls.map(|(call, occasion)| {
        TestCallMade {
            subject: subject(),
            occasion,
            task,
            call,
        }
        .into()
    });
    settings
        .into_iter()
        .map(|setting| {
            TestCallSet {
                subject: subject(),
                setting,
            }
            .into()
        })
        .chain(made)
        .collect()
}

fn encryption() -> Vec<Event> {
    let host = HostId::new(4);
    let keys = vec![TunnelKey {
        generation: 3,
        public: [0x6b; 32],
    }];
    let key_slots = (1..).zip([Some(KeySlot::Even), Some(KeySlot::Odd), None]);
    let tunnels = key_slots
        .map(|(peer, key_slot)| TunnelEnd {
            peer: HostId::new(peer),
            key_slot,
        })
        .collect();
    let working = EncryptionObserved {
        host,
        seen: HostEncryption {
            obstacle: None,
            keys,
            tunnels,
        },
    };
    let lacking = EncryptionObstacle::ALL.map(|obstacle| {
        EncryptionObserved {
            host,
            seen: HostEncryption {
                obstacle: Some(obstacle),
                ..HostEncryption::default()
            },
        }
        .into()
    });
    let chosen = Encrypt::ALL.map(|encrypt| {
        EncryptionSet {
            encrypt,
            generation: 5,
        }
        .into()
    });
    [&[working.into()][..], &lacking, &chosen].concat()
}

fn network_guard_and_key_events() -> Vec<Event> {
    let host = HostId::new(4);
    let [old, new] = ["10.0.0.3", "10.0.0.33"].map(|address| address.parse().expect("an address"));
    let reaches = ["hosts:calls", "private", "10.0.0.0/24:3306"]
        .map(|text| text.parse().expect("an opening"));
    vec![
        NetworkReachSet {
            name: "LAN".to_owned(),
            reaches: reaches.into(),
        }
        .into(),
        PublicAddressesFound {
            host,
            addresses: vec![[203, 0, 113, 7].into()],
            is_guarded: true,
        }
        .into(),
        PacketsFiltered {
            subject: subject(),
            packets: vec![Filtered::Host(new, 22)],
        }
        .into(),
        PacketsFiltered {
            subject: subject(),
            packets: vec![Filtered::PrivateNetwork(old, 0)],
        }
        .into(),
        UrlSealed {
            feed: Some(Text::new(b"neighbours")),
            shortened: Text::new(b"https://example.net/***"),
            url: Sealed {
                key: SecretId::new([0x5e; 16]),
                bytes: vec![1, 2],
            },
            by: Actor::System,
        }
        .into(),
        CertificateNoted {
            subject: subject(),
            names: vec!["pbx.example.com".to_owned()],
            directory: "https://ca.example.com/directory".to_owned(),
            serial: "3f".to_owned(),
            expires_at: AT,
            certificate: vec![0x30, 0],
        }
        .into(),
        ChoicesFound {
            has_block_scope: true,
            servers: vec![subject().id],
        }
        .into(),
        KeysExposed {
            subject: subject(),
            has_new_owner: true,
        }
        .into(),
        CertificateRevoked {
            subject: subject(),
            names: vec!["pbx.example.com".to_owned()],
            serial: "3f".to_owned(),
            problem: Some("the authority says unauthorized".to_owned()),
        }
        .into(),
    ]
}

pub(super) fn toll_stops() -> Vec<Event> {
    let home = Country::read("DE");
    let somalia = Toll {
        code: 252,
        country: Country::read("SO"),
        is_premium: false,
    };
    let turkey = Toll {
        code: 90,
        country: Country::read("TR"),
        is_premium: false,
    };
    let prefixes = vec!["002345".to_owned()];
    let leads = vec!["*67".to_owned()];
    let stop = TollStop {
        burst: vec![somalia],
        spared: Some(vec![turkey]),
        since: AT,
        leads,
        is_e164: true,
    };
    let options = vec![
        ServerOption::TrunkPrefixes(TrunkPrefixes(prefixes.clone())),
        ServerOption::TollStop(stop),
    ];
    let stopped = ServerSpec {
        options,
        ..profile(BackupExclusion::Never)
    };
    let dialling = Dialling {
        home,
        confirmed_in: home,
        prefixes,
        is_e164: true,
        unreadable: 12,
        is_burst: true,
        at: AT,
    };
    let customer = "acme".to_owned();
    let mode = Some(RuleMode::StopNew);
    vec![
        DiallingLearned {
            subject: subject(),
            dialling,
        }
        .into(),
        HomeCountrySet {
            customer: Some(customer.clone()),
            country: home,
        }
        .into(),
        TollCallsAllowed {
            subject: subject(),
            destinations: vec![somalia],
        }
        .into(),
        ServerRemembered {
            server: subject().id,
            profile: stopped,
        }
        .into(),
        CustomerTollFraudSet {
            customer,
            mode,
            always_call: AlwaysCalled::default(),
        }
        .into(),
    ]
}
