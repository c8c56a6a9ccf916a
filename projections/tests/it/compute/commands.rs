//! The encoding of the commands about servers. A host sends them to a leader of another version, so
//! a line of `golden/commands/compute.txt` is never changed; a new command gets a new line. A line
//! has the level that introduced its form, the name of that form, and the bytes. It is removed once
//! no host of the cluster can send that form any more.

use log_format::codec::{decode_command, encode_command};
use log_format::event::{MissingOffice, PhonesBack};
use projections::customers::{CustomerCommand, NetworkOffer};
use projections::inventory::{ServiceReport, UsageReport};
use projections::servers::TestCallCommand;

use super::*;

const SERVER: ServerId = ServerId::new([1; 16]);
const POINT: RecoveryPointId = RecoveryPointId::new([2; 16]);
const TASK: TaskId = TaskId::new([3; 16]);
/// The number of retired forms. They only keep their position in the encoding, and so have no
/// sample.
const RETIRED_COMMANDS: usize = 1;
const RETIRED_REMOTE_COMMANDS: usize = 1;

fn text(text: &str) -> String {
    text.to_owned()
}

fn nic() -> NicRequest {
    NicRequest {
        network: Some(text("lan")),
        address: Some([10, 1, 0, 9].into()),
        mac: Some(mac(9)),
    }
}

fn service() -> ServiceReport {
    let [from, run_began, since] = [1, 2, 3].map(Timestamp::from_seconds);
    ServiceReport {
        since,
        run_began,
        down: Some((from, OutageCause::Crash)),
        calls_cut: Some(4),
    }
}

fn reports() -> Vec<Report> {
    let results = [
        RoutineResult::Unchanged,
        RoutineResult::Changed,
        RoutineResult::Copied(7),
        RoutineResult::Failed,
    ];
    let leftover = Leftover {
        place: main_pool(TWO),
        server: SERVER,
        remains: LeftoverKind::Snapshot(POINT),
    };
    vec![
        Report::Capabilities {
            capabilities: Some(capabilities()),
            lease_seconds: 20,
        },
        Report::Condition {
            server: SERVER,
            generation: 3,
            condition: Condition::Running(Some(mac(9))),
        },
        Report::Step {
            task: TASK,
            step: Step::Send,
            failures: 1,
            result: Ok(sent(FAST)),
        },
        Report::Cleared {
            leftover: leftover.clone(),
            is_kept: true,
        },
        Report::Due,
        Report::Bridges(vec![(
            network("lan", "10.1.0.0/24", SYSTEM),
            BridgeState::Own,
        )]),
        Report::Lost {
            server: SERVER,
            pool: text("main"),
            points: vec![POINT],
        },
        Report::Measured {
            server: SERVER,
            point: POINT,
            bytes: 1 << 30,
        },
        Report::Capacity(Capacity {
            memory_bytes: 1 << 30,
            processors: 2,
            pools: Vec::new(),
            taken_macs: vec![mac(9)],
        }),
        Report::Filtered(vec![(SERVER, vec![Filtered::DhcpAnswer])]),
        Report::SipAnswered {
            server: SERVER,
            port: 5_060,
        },
        Report::Silent {
            server: SERVER,
            since: Timestamp::from_seconds(1),
        },
        Report::LeasePolicy {
            replaces_since: Timestamp::from_seconds(1),
            policy: LeasePolicy {
                seconds: 15,
                unplugs: true,
                absence: Some(LeaseAbsence::Stopped(3_600)),
            },
        },
        Report::Waive(vec![SERVER]),
        Report::Leased(vec![(SERVER, Timestamp::from_seconds(1))]),
        Report::Lapsed(TASK),
        Report::FailOver(SERVER),
        Report::Usage(UsageReport {
            host: TWO,
            day: 20_454,
            skipped: 300,
            is_last: true,
            servers: vec![ServerUsage {
                subject: Subject {
                    id: SERVER,
                    name: text("pbx"),
                    customer: text("acme"),
                },
                until: Timestamp::from_seconds(1),
                usage: Usage {
                    running_millis: 1,
                    sent_bytes: 2,
                    most_calls: Some(3),
                    ..Usage::default()
                },
            }],
        }),
        Report::VolumeSize {
            server: SERVER,
            bytes: 1 << 30,
        },
        Report::Fault(FaultObserved {
            host: TWO,
            fault: HostFault::Uplink(text("lan")),
            seconds: Some(0),
        }),
        Report::PhonesBack {
            task: TaskId::new([7; 16]),
            phones: PhonesBack {
                phones: 4,
                back: 2,
                unheard: 1,
                offices: vec![MissingOffice {
                    address: [203, 0, 113, 7].into(),
                    phones: 1,
                }],
            },
        },
        Report::FirstDefaults,
        Report::Routines(
            results
                .map(|result| (SERVER, RunId::new([4; 16]), result))
                .into(),
        ),
        Report::SpentRemoved(vec![leftover]),
        Report::LastCopies,
        Report::Hook(engine_protocol::HookResult {
            address: crate::compute::networks::routing::PUBLIC,
            generation: 7,
            problem: None,
        }),
        Report::Fencing(FencingReport::Key(Sealed {
            key: SecretId::new([4; 16]),
            bytes: vec![5; 3],
        })),
        Report::Serves {
            server: SERVER,
            report: service(),
        },
        Report::Mounted {
            dataset: text("vault"),
            is_mounted: true,
        },
        Report::HookLimit {
            hook: text("switch"),
            requests_per_hour: Some(50),
        },
        Report::CallBaseline {
            server: SERVER,
            baseline: Box::default(),
        },
        Report::Fraud(SERVER),
        Report::EarlierChoices([Choice::BlockScope, Choice::Restart(SERVER)].into()),
        Report::PublicAddresses {
            addresses: Vec::new(),
            services_in_use: None,
        },
        super::networks::encryption::encryption_report(TWO, Some(KeySlot::Odd)),
        failed_test_call(),
        Report::Dialling {
            server: SERVER,
            dialling: Box::default(),
        },
        Report::TollStop {
            server: SERVER,
            stop: Box::default(),
        },
    ]
}

fn failed_test_call() -> Report {
    let occasion = TestCallOccasion::Update;
    Report::TestCall {
        server: SERVER,
        occasion,
        task: Some(TASK),
        call: crate::compute::servers::test_calls::REFUSED_CALL,
    }
}

fn new_server() -> NewServer {
    NewServer {
        password: Some(Sealed {
            key: SecretId::new([4; 16]),
            bytes: vec![5; 3],
        }),
        customer: Some(text("acme")),
        host: Some(TWO),
        pool: Some(text("main")),
        engine: Some(EngineKind::Qemu),
        memory_bytes: Some(1 << 30),
        grace_seconds: Some(30),
        nic: nic(),
        ..new("pbx")
    }
}

fn new_clone() -> NewClone {
    let name = text("copy");
    let replicate = Some(text("geo"));
    let exclusion = BackupExclusion::Next;
    NewClone {
        original: SERVER,
        name,
        nic: nic(),
        replicate,
        exclusion,
        is_on: true,
        with_trunks: false,
    }
}

fn commands_up_to_level_7() -> Vec<ComputeCommand> {
    let new = new_server();
    let rules = Some(OwnRules {
        modes: vec![(Rule::NotSip, RuleMode::Off)],
        bad_registrations_per_minute: Some(7),
    });
    let exclusion = BackupExclusion::Next;
    let name = Some(text("new"));
    let change = ServerChange {
        name: name.clone(),
        mac: Some(mac(9)),
        exclusion: Some(exclusion),
        rules,
        ..ServerChange::default()
    };
    let options = vec![ServerOption::Cpus(Cpus(150))];
    let address = [10, 1, 0, 2].into();
    let [dataset, _] = backups(keep_last(2), true);
    vec![
        ComputeCommand::Report(Report::Due),
        ComputeCommand::MakePool {
            host: TWO,
            name: text("main"),
            kind: StoreKind::Zfs,
            site: PoolSite::Loop(1 << 33),
        },
        ComputeCommand::add_plain_network(network("lan", "10.1.0.0/24", SYSTEM)),
        set_decoys_in_lan(),
        ComputeCommand::RemoveNetwork(text("lan")),
        create(new.clone()),
        ComputeCommand::Clone(new_clone()),
        ComputeCommand::Restore {
            with_trunks: false,
            point: POINT,
            name,
            nic: Some(nic()),
        },
        ComputeCommand::Change {
            server: SERVER,
            change: change.clone(),
            options: Vec::new(),
        },
        ComputeCommand::Start(SERVER),
        ComputeCommand::Stop {
            server: SERVER,
            grace_seconds: Some(5),
        },
        ComputeCommand::Delete(SERVER),
        ComputeCommand::Move {
            server: SERVER,
            to: Some(TWO),
        },
        ComputeCommand::Takeover {
            server: SERVER,
            to: TWO,
            point: Some(POINT),
            is_forced: true,
            reason: text("fire"),
        },
        ComputeCommand::RestoreTestOnHost {
            server: SERVER,
            host: TWO,
        },
        ComputeCommand::RestoreTest(POINT),
        ComputeCommand::RemovePoint(POINT),
        ComputeCommand::Cancel(TASK),
        ComputeCommand::add_schedule(geo_schedule(2)),
        ComputeCommand::change_schedule(geo_schedule(3)),
        ComputeCommand::RemoveSchedule(text("geo")),
        ComputeCommand::Run(text("geo")),
        dataset,
        ComputeCommand::RemoveDataset {
            name: text("vault"),
            with_backups: true,
        },
        ComputeCommand::DefineSchedule(ScheduleDefinition {
            schedule: geo_schedule(2),
            is_new: true,
            awaits_start_time: true,
            failover: None,
        }),
        ComputeCommand::Create {
            server: new,
            options: options.clone(),
            setup: None,
        },
        ComputeCommand::Change {
            server: SERVER,
            change,
            options,
        },
        ComputeCommand::AddAddress {
            server: SERVER,
            request: nic(),
        },
        ComputeCommand::RemoveAddress {
            server: SERVER,
            address,
        },
        ComputeCommand::ChangeAddress {
            server: SERVER,
            address,
            request: nic(),
        },
    ]
}

/// The variants from level 8 on, in their order.
fn commands_about_guests() -> Vec<ComputeCommand> {
    let setup = SealedSetup {
        sealed: Sealed {
            key: SecretId::new([6; 16]),
            bytes: vec![7; 3],
        },
        has_ssh_key: true,
    };
    let offer = ImageOffer::Customers(vec![text("acme")]);
    let name_servers = vec![[10, 1, 0, 53].into()];
    let services = NetworkServices {
        name_servers: name_servers.clone(),
        has_nat: true,
    };
    let name = text("pbx");
    let exclusion = BackupExclusion::Next;
    let pool = Some(text("main"));
    let change = NetworkChange {
        has_decoys: None,
        name_servers: Some(name_servers),
        has_nat: Some(false),
    };
    vec![
        ComputeCommand::Create {
            server: new_server(),
            options: vec![ServerOption::TimeZone(text("UTC"))],
            setup: Some(setup),
        },
        ComputeCommand::Clone(NewClone {
            with_trunks: false,
            original: SERVER,
            name,
            nic: nic(),
            replicate: None,
            exclusion,
            is_on: false,
        }),
        ComputeCommand::Enter {
            server: SERVER,
            access: GuestAccess::Shell { user: text("root") },
        },
        ComputeCommand::Restart(SERVER),
        ComputeCommand::Snapshot {
            server: SERVER,
            label: text("monday"),
        },
        ComputeCommand::RemoveSnapshot {
            server: SERVER,
            label: text("monday"),
        },
        ComputeCommand::Rollback(POINT),
        ComputeCommand::AddImage(NewImage {
            name: text("pbx"),
            source: text("/srv/pbx"),
            host: TWO,
            pool,
            offer,
        }),
        ComputeCommand::OfferImage {
            name: text("pbx"),
            offer: ImageOffer::All,
        },
        ComputeCommand::RemoveImage(text("pbx")),
        ComputeCommand::AddNetwork {
            network: network("lan", "10.1.0.0/24", SYSTEM),
            services,
            policy: Default::default(),
        },
        ComputeCommand::ChangeNetwork {
            name: text("lan"),
            change,
            policy: Default::default(),
        },
    ]
}

/// The variants from level 9 on, in their order.
fn commands_about_neighbours() -> Vec<ComputeCommand> {
    let give = Some(AddressSpan {
        first: [10, 1, 0, 20].into(),
        last: [10, 1, 0, 99].into(),
    });
    let policy = NetworkPolicy {
        vlan: Some(20),
        give,
        open_to: vec![text("acme")],
        reaches_console: true,
    };
    let change = PolicyChange {
        give: Some(give),
        open_to: Some(Vec::new()),
        reaches_console: Some(false),
    };
    vec![
        ComputeCommand::AddNetwork {
            network: network("lan", "10.1.0.0/24", SYSTEM),
            services: Default::default(),
            policy,
        },
        ComputeCommand::ChangeNetwork {
            name: text("lan"),
            change: NetworkChange::default(),
            policy: change,
        },
        ComputeCommand::SetQuotas {
            customer: text("acme"),
            quotas: vec![(Resource::Servers, Some(3)), (Resource::Disk, None)],
        },
        ComputeCommand::SetOverbooking { percent: 150 },
        ComputeCommand::ChangePool {
            pool: PoolRef {
                host: TWO,
                pool: text("main"),
            },
            change: PoolChange::Grow(1 << 30),
        },
    ]
}

/// The variants from level 11 on, in their order.
fn commands_about_failovers() -> Vec<ComputeCommand> {
    let failover = FailoverPolicy {
        mode: FailoverMode::Automatic,
        max_age_seconds: Some(3_600),
    };
    vec![
        ComputeCommand::DefineSchedule(ScheduleDefinition {
            schedule: geo_schedule(2),
            is_new: true,
            awaits_start_time: false,
            failover: Some(failover),
        }),
        ComputeCommand::WhenIdle {
            server: SERVER,
            work: IdleWork::Move(Some(TWO)),
            idle_seconds: 1_800,
        },
        ComputeCommand::Drain {
            host: TWO,
            idle_seconds: 1_800,
        },
        ComputeCommand::Undrain {
            host: TWO,
            idle_seconds: 1_800,
        },
    ]
}

fn foreign_spec() -> ServerSpec {
    ServerSpec {
        name: text("pbx"),
        customer: text(SYSTEM),
        engine: EngineKind::Lxc,
        origin: text("debian"),
        memory_bytes: 1 << 30,
        may_emulate: false,
        grace_seconds: 60,
        nics: Vec::new(),
        exclusion: BackupExclusion::Never,
        rules: OwnRules::default(),
        options: Vec::new(),
    }
}

/// The variants inside [`ComputeCommand::Remote`], in their order.
fn remote_commands() -> Vec<RemoteCommand> {
    let spec = foreign_spec();
    let site = || text("offsite");
    let new = Box::new(IncomingServer {
        spec: spec.clone(),
        name: Some(text("a")),
        customer: None,
        nic: Some(NicRequest::default()),
        is_on: true,
    });
    let dataset = Dataset {
        name: text("vault"),
        place: main_pool(TWO),
        retention: keep_last(2),
        tests_each_backup: true,
    };
    let repository = Repository {
        location: text("/srv/restic"),
        secrets: sealed(),
        keeps_state: true,
    };
    let id = PairingId::new([6; 16]);
    let policy = SourceChange {
        quota_bytes: Some(1 << 30),
        keep_days: Some(7),
    };
    let invitation = NewInvitation {
        name: site(),
        id,
        key: sealed(),
        secret_hash: [7; 32],
        host: TWO,
        customer: None,
        policy: policy.clone(),
    };
    let import = NewImport {
        new: *new.clone(),
        host: Some(TWO),
        pool: None,
        original: Some(SERVER),
        with_trunks: true,
    };
    let restore = NewRestore {
        point: POINT,
        name: None,
        nic: None,
        with_trunks: false,
        customer: Some(text("acme")),
    };
    vec![
        RemoteCommand::AdoptPool {
            pool: main_pool(TWO),
            path: text("/srv/vps"),
        },
        RemoteCommand::AdoptServer {
            pool: main_pool(TWO),
            id: SERVER,
            epoch: Epoch::new(2),
            server: new,
        },
        RemoteCommand::AdoptPoints {
            pool: main_pool(TWO),
            points: vec![found_point(1, 2, &spec)],
        },
        RemoteCommand::AddRepository {
            dataset: dataset.clone(),
            repository: repository.clone(),
        },
        RemoteCommand::ChangeRepository {
            dataset: dataset.clone(),
            repository: repository.clone(),
        },
        RemoteCommand::Invite(invitation),
        RemoteCommand::AddSite {
            name: site(),
            pairing: Pairing {
                id,
                key: sealed(),
                pin: [8; 32],
                address: text("a:1"),
            },
        },
        RemoteCommand::ChangeSource {
            name: site(),
            change: policy,
        },
        RemoteCommand::RemoveSite {
            name: site(),
            with_points: true,
        },
        RemoteCommand::MapNetwork {
            source: site(),
            network: text("lan"),
            local_network: Some(text("spare")),
        },
        RemoteCommand::TakeOver {
            server: SERVER,
            point: Some(POINT),
        },
        RemoteCommand::FailBack(SERVER),
        RemoteCommand::FailBackTo {
            server: SERVER,
            host: TWO,
        },
        RemoteCommand::ImportCopy(Box::new(import.clone())),
        RemoteCommand::RestoreInto(restore.clone()),
        RemoteCommand::KeepSettings(Trusted::Restore(restore)),
        RemoteCommand::DefineRepository {
            dataset,
            repository,
            is_new: true,
            never_deletes: true,
        },
        RemoteCommand::CheckRepository(text("vault")),
        RemoteCommand::TryImport(Box::new(import)),
    ]
}

/// The variants inside [`ComputeCommand::RemoteReport`], in their order.
fn remote_reports() -> Vec<RemoteReport> {
    let copy = Box::new(found_point(1, 2, &foreign_spec()));
    let site = || text("offsite");
    let allowed = vec!["192.0.2.0/24".parse().unwrap()];
    let settings = SettingsAtSource {
        name: text("a"),
        customer: text("acme"),
        nics: foreign_spec().nics,
        trunks: Trunks::Off,
        ancestor: SERVER,
    };
    let reported = ReportedServer {
        server: SERVER,
        state: SourceState::Stopped,
        settings: Some(settings),
    };
    vec![
        RemoteReport::Found {
            dataset: text("vault"),
            backups: vec![*copy.clone()],
        },
        RemoteReport::Missing {
            dataset: text("vault"),
            backups: vec![POINT],
        },
        RemoteReport::StateBackedUp(text("vault")),
        RemoteReport::Paired {
            site: site(),
            secret_hash: [7; 32],
            pin: [8; 32],
        },
        RemoteReport::Offered {
            site: site(),
            copy: copy.clone(),
            store: StoreKind::Btrfs,
            keep: 2,
        },
        RemoteReport::Received {
            site: site(),
            copy,
            answers_sip: true,
            keep: 2,
        },
        RemoteReport::Lists {
            site: site(),
            file: SharedFile::of(b"list"),
            counts: (1, 2),
            allowed,
        },
        RemoteReport::SnapshotWanted {
            site: site(),
            server: SERVER,
            point: POINT,
            is_last: true,
        },
        RemoteReport::Failbacks {
            site: site(),
            open: vec![SERVER],
            done: vec![(SERVER, POINT)],
        },
        RemoteReport::SiteAnswered {
            site: site(),
            reported: vec![(SERVER, POINT)],
            taken_over: Ok(vec![SERVER]),
        },
        RemoteReport::ServersReported {
            source: site(),
            servers: vec![reported],
        },
        RemoteReport::PowerAtSite {
            site: site(),
            servers: vec![(SERVER, false)],
        },
        RemoteReport::Examined(RepositoryExamined {
            dataset: text("vault"),
            refuses_removal: true,
            integrity: Some(Integrity::Whole),
        }),
        RemoteReport::BuiltOn {
            source: site(),
            server: SERVER,
            base: None,
        },
    ]
}

/// The variants inside [`ComputeCommand::Customer`], in their order.
fn customer_commands() -> Vec<ComputeCommand> {
    let list = AddressList::Deny;
    let networks = vec!["192.0.2.0/24".parse().unwrap()];
    let commands = [
        CustomerCommand::Unblock(vec![[192, 0, 2, 1].into()]),
        CustomerCommand::List {
            list,
            networks: networks.clone(),
            seconds: Some(60),
            note: Text::new(b"a"),
        },
        CustomerCommand::Delist { list, networks },
        CustomerCommand::SetCountries(GeoProtection {
            is_on: true,
            policy: GeoPolicy::Deny,
            countries: Default::default(),
        }),
        CustomerCommand::Suspend(text("unpaid")),
        CustomerCommand::Resume,
        CustomerCommand::Remove,
        CustomerCommand::TakeServer(SERVER),
        CustomerCommand::OfferNetwork(text("lan")),
        CustomerCommand::SetLimits(vec![ServerOption::Io(5)]),
        CustomerCommand::Describe(DescriptionChange {
            note: Some(text("a")),
            ..Default::default()
        }),
        CustomerCommand::Equip { with_copies: true },
    ];
    commands
        .map(|command| ComputeCommand::Customer {
            name: text("acme"),
            command,
        })
        .into()
}

/// A command for each form between hosts, in the order of the forms.
fn commands() -> Vec<ComputeCommand> {
    [
        commands_up_to_level_7(),
        commands_about_guests(),
        commands_about_neighbours(),
        commands_about_failovers(),
        vec![
            ComputeCommand::Remote(remote_commands().remove(0)),
            ComputeCommand::RemoteReport(remote_reports().remove(0)),
            customer_commands().remove(0),
            ComputeCommand::OfferNetwork(NetworkOffer(text("lan"), ImageOffer::All)),
            ComputeCommand::MoveLive {
                server: SERVER,
                to: HostId::new(2),
            },
            ComputeCommand::Clone(NewClone {
                original: SERVER,
                name: text("b"),
                nic: NicRequest::default(),
                replicate: None,
                exclusion: BackupExclusion::Never,
                is_on: true,
                with_trunks: true,
            }),
            ComputeCommand::Restore {
                point: POINT,
                name: None,
                nic: None,
                with_trunks: true,
            },
            ComputeCommand::SetBillingZone(text("UTC")),
            ComputeCommand::CreateAnywhere {
                server: new("a"),
                options: Vec::new(),
                setup: None,
            },
            ComputeCommand::SetDefaults(DefaultsChange {
                restore_test_every: Some(ReplicationInterval::Off),
                copy_every: Some(ReplicationInterval::Minutes(5)),
                failover: Some(FailoverMode::Automatic),
                backup: Some(BackupTarget::Off),
            }),
            ComputeCommand::Replicate(SERVER),
            ComputeCommand::BackUp(SERVER),
            crate::compute::networks::routing::add_public(Some("switch")),
            ComputeCommand::KeepCalls(projections::customers::RetentionChange {
                message_days: Some(3),
                ..Default::default()
            }),
            ComputeCommand::ReadCalls {
                systems: vec![projections::customers::RecordedSystem::Server(SERVER)],
                with_messages: true,
            },
            ComputeCommand::MoveToPool {
                server: SERVER,
                to: PoolRef {
                    host: HostId::new(2),
                    pool: "shared".to_owned(),
                },
                idle_seconds: Some(60),
            },
            move_batch(),
            ComputeCommand::Certificate(CertificateCommand::Add {
                name: "a.b".to_owned(),
                server: Some(SERVER),
            }),
            ComputeCommand::Purge(SERVER),
            ComputeCommand::Undelete {
                server: SERVER,
                new_name: Some(text("b")),
            },
            ComputeCommand::LeaveBehind {
                pool: PoolRef {
                    host: HostId::new(2),
                    pool: text("main"),
                },
                server: SERVER,
            },
            ComputeCommand::SetTollFraudSettings(Default::default()),
            ComputeCommand::Probed(Box::new(Probed {
                claim: AddressClaim::Undelete(SERVER, None),
                answers: Vec::new(),
            })),
            ComputeCommand::ChangeDataset(Dataset {
                name: text("vault"),
                place: PoolRef {
                    host: HostId::new(3),
                    pool: text("main"),
                },
                retention: keep_last(2),
                tests_each_backup: true,
            }),
            ComputeCommand::TestCall {
                server: SERVER,
                command: TestCallCommand::Set(crate::compute::servers::test_calls::account(
                    "199", "600",
                )),
            },
            ComputeCommand::SetHome(Default::default()),
            ComputeCommand::AllowTollCalls(SERVER),
        ],
    ]
    .concat()
}

fn move_batch() -> ComputeCommand {
    let work = BatchWork {
        action: BatchAction::Move,
        to: Some(TWO),
        idle_seconds: Some(60),
    };
    ComputeCommand::Batch(BatchCommand::Order {
        work,
        servers: vec![SERVER],
    })
}

fn further_routing_commands() -> [ComputeCommand; 6] {
    let ports = projections::networks::PortsChange {
        open: vec![(Protocol::Tcp, PortRange::single(22))],
        from: vec![log_format::event::OpenTo::Phones],
        closes_others: Some(true),
        ..Default::default()
    };
    let remove = RoutingCommand::RemoveForward {
        server: SERVER,
        protocol: Protocol::Tcp,
        ports: PortRange::single(5070),
    };
    [
        crate::compute::networks::routing::span("lan", true),
        crate::compute::networks::routing::forward(SERVER, (5070, 5070), 5060, None),
        ComputeCommand::Routing(remove),
        ComputeCommand::Routing(RoutingCommand::MoveForwards {
            server: SERVER,
            address: Some(crate::compute::networks::routing::PUBLIC),
        }),
        ComputeCommand::Routing(RoutingCommand::ChangePorts {
            server: SERVER,
            change: ports,
        }),
        ComputeCommand::Routing(RoutingCommand::SetEncryption {
            encrypt: Some(Encrypt::Always),
            rotates: true,
        }),
    ]
}

fn fencing_commands() -> impl Iterator<Item = ComputeCommand> {
    let path = GuestPath {
        gateway: Some(Mac([2, 0, 0, 0, 0, 9])),
        filter: Some(BridgeFilter::Docker),
        has_address: true,
        is_gateway: false,
        peers: vec![(TWO, true)],
    };
    let reports = [
        FencingReport::Paths(vec![(text("lan"), path)]),
        FencingReport::Staged(vec![(SERVER, Timestamp::ZERO)]),
        FencingReport::Asked(vec![(SERVER, TWO, Some(false))]),
        FencingReport::RanAlone {
            server: SERVER,
            pool: text("main"),
            holder: ONE,
        },
    ];
    let choice = ComputeCommand::Routing(RoutingCommand::SetFence {
        network: text("lan"),
        fence: NetworkFence::Gateway,
    });
    let reach = ComputeCommand::Routing(RoutingCommand::SetReach {
        network: text("lan"),
        rules: vec!["hosts".parse().unwrap()],
    });
    reports
        .into_iter()
        .map(|report| ComputeCommand::Report(Report::Fencing(report)))
        .chain([choice, reach])
}

#[test]
fn no_command_changes_its_bytes() {
    let golden = include_str!("../../../golden/commands/compute.txt");
    let golden = Vec::from_iter(golden.lines().filter_map(|line| line.rsplit(' ').next()));
    let line = |command: ComputeCommand| {
        let bytes = encode_command(&command).unwrap();
        assert_eq!(decode_command(&bytes).as_ref(), Some(&command));
        String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}")))
    };
    let waits = [IdleWork::Stop(Some(5)), IdleWork::Restart].map(|work| ComputeCommand::WhenIdle {
        server: SERVER,
        work,
        idle_seconds: 60,
    });
    let reports = reports().into_iter().map(ComputeCommand::Report);
    let remote = remote_commands()
        .into_iter()
        .skip(1)
        .map(ComputeCommand::Remote);
    let remote_report_commands = remote_reports()
        .into_iter()
        .skip(1)
        .map(ComputeCommand::RemoteReport);
    let lines: Vec<_> = reports
        .chain(commands())
        .chain(waits)
        .chain(remote)
        .chain(remote_report_commands)
        .chain(further_routing_commands())
        .chain(fencing_commands())
        .chain([ComputeCommand::TestCall {
            server: SERVER,
            command: TestCallCommand::Record(crate::compute::servers::test_calls::WORKING_CALL),
        }])
        .chain(
            [
                BatchCommand::Cancel(BatchId::new([1; 16])),
                super::tasks::updates::update_batch_command("true", 2, vec![SERVER]),
            ]
            .map(ComputeCommand::Batch),
        )
        .chain(customer_commands().into_iter().skip(1))
        .map(line)
        .collect();
    let missing: Vec<_> = lines
        .iter()
        .filter(|line| !golden.contains(&line.as_str()))
        .collect();
    assert!(
        missing.is_empty(),
        "an older leader cannot read a changed command; add a variant instead: {missing:#?}"
    );
    // A line in a form that is only read holds the same command as a line that is sent.
    for golden_line in golden {
        let byte = |at| u8::from_str_radix(&golden_line[at..at + 2], 16).unwrap();
        let bytes = Vec::from_iter((0..golden_line.len()).step_by(2).map(byte));
        let read =
            decode_command(&bytes).unwrap_or_else(|| panic!("{golden_line} is no longer read"));
        assert!(
            lines.contains(&line(read)),
            "{golden_line} is read as another command"
        );
    }
}

/// Checks that the variant number after the last sample does not decode, whatever bytes follow it.
#[test]
fn every_command_and_report_has_a_sample() {
    let is_known = |start: &[usize]| {
        let start: Vec<u8> = start
            .iter()
            .map(|number| u8::try_from(*number).unwrap())
            .collect();
        (0..256).any(|zeros| {
            decode_command::<ComputeCommand>(&[start.clone(), vec![0; zeros]].concat()).is_some()
        })
    };
    let forms = commands().len() + RETIRED_COMMANDS;
    assert!(is_known(&[forms - 1]) && !is_known(&[forms]));
    assert!(is_known(&[0, reports().len() - 1]) && !is_known(&[0, reports().len()]));
    let first_remote = commands_about_failovers()
        .last()
        .and_then(|last| commands().iter().position(|command| command == last))
        .unwrap()
        + 1;
    let remote_forms = remote_commands().len() + RETIRED_REMOTE_COMMANDS;
    for (variant, count) in (first_remote..).zip([remote_forms, remote_reports().len()]) {
        assert!(is_known(&[variant, count - 1]) && !is_known(&[variant, count]));
    }
}
