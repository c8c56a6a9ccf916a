//! The events about what keeps servers safe and reachable: defaults, pools, fences, certificates.

use super::*;

/// The kinds and variants of level 16.
pub(super) fn level_16_events() -> Vec<Event> {
    let before = profile(BackupExclusion::Never);
    let site = || "offsite".to_owned();
    let after = ServerSpec {
        options: vec![ServerOption::Trunks(Trunks::Off)],
        ..before.clone()
    };
    let settings = SettingsAtSource {
        name: before.name.clone(),
        customer: "acme".to_owned(),
        nics: before.nics.clone(),
        trunks: Trunks::On,
        ancestor: ServerId::new([0xe5; 16]),
    };
    let source_states = SourceState::ALL.map(|state| {
        let settings = (state != SourceState::Deleted).then(|| settings.clone());
        let is_stopped_here = state == SourceState::Suspended;
        SourceServerSet {
            site: site(),
            server: SERVER,
            state,
            settings,
            is_stopped_here,
        }
        .into()
    });
    let others = [
        ServerChanged {
            server: SERVER,
            after,
            before,
            is_live: false,
        }
        .into(),
        PowerAtSiteSet {
            site: site(),
            subject: subject(),
            is_on: false,
        }
        .into(),
        ServerImported {
            subject: subject(),
            original: settings.ancestor,
        }
        .into(),
        LimitsImposed {
            customer: "acme".to_owned(),
            server: Some(SERVER),
            limits: vec![ServerOption::Io(5)],
            grace_seconds: Some(90),
        }
        .into(),
        TaskCharged { task: TASK }.into(),
        TaskStepDone {
            task: TASK,
            step: Step::Snapshot,
            output: Output::Measured(1 << 30),
        }
        .into(),
        VolumeMeasured {
            subject: subject(),
            bytes: 1 << 30,
        }
        .into(),
        ServerRemembered {
            server: SERVER,
            profile: profile(BackupExclusion::Never),
        }
        .into(),
        BillingZoneSet {
            time_zone: "Europe/Berlin".to_owned(),
        }
        .into(),
        FaultObserved {
            host: HostId::new(2),
            fault: HostFault::Stalled,
            seconds: Some(15),
        }
        .into(),
        FaultObserved {
            host: HostId::new(2),
            fault: HostFault::Uplink("lan".to_owned()),
            seconds: Some(0),
        }
        .into(),
        FaultObserved {
            host: HostId::new(2),
            fault: HostFault::Pool("default".to_owned()),
            seconds: None,
        }
        .into(),
        PhonesCounted {
            subject: subject(),
            task: TASK,
            count: PhonesBack {
                phones: 420,
                back: 412,
                unheard: 3,
                offices: vec![MissingOffice {
                    address: [203, 0, 113, 7].into(),
                    phones: 5,
                }],
            },
        }
        .into(),
    ];
    [&source_states[..], &others, &safety()].concat()
}

/// The defaults, a server's own settings for them, and routine copies.
fn safety() -> Vec<Event> {
    let before = profile(BackupExclusion::Never);
    let others = || OtherServers(vec![ServerId::new([0xe5; 16])]);
    let options = [
        (
            ReplicationInterval::Minutes(5),
            OwnFailover::Automatic,
            BackupTarget::Dataset("vault".to_owned()),
        ),
        (
            ReplicationInterval::Off,
            OwnFailover::Manual,
            BackupTarget::Off,
        ),
        (
            ReplicationInterval::Default,
            OwnFailover::Default,
            BackupTarget::Default,
        ),
    ];
    let changes = options.map(|(every, failover, backup)| {
        let options = vec![
            ServerOption::CopyEvery(every),
            ServerOption::Failover(failover),
            ServerOption::Backup(backup),
            ServerOption::ApartFrom(others()),
            ServerOption::TogetherWith(others()),
        ];
        ServerChanged {
            server: SERVER,
            after: ServerSpec {
                options,
                ..before.clone()
            },
            before: before.clone(),
            is_live: false,
        }
        .into()
    });
    let schedule = Schedule {
        name: "default_copies".to_owned(),
        destination: Destination::AnyHost(2),
        selection: Selection::All,
        is_enabled: true,
        cycle_minutes: 5,
        start_minute: 0,
        time_zone: "UTC".to_owned(),
        limit_mbps: None,
    };
    let one = |byte| vec![ServerId::new([byte; 16])];
    let others = [
        DefaultsSet {
            defaults: Defaults::NEW_CLUSTER,
        }
        .into(),
        ScheduleDefined { schedule }.into(),
        DefaultsFollowed {
            schedule: "acme-copies".to_owned(),
            is_following: true,
        }
        .into(),
        RoundClaimed {
            round: RUN,
            at: AT,
            servers: vec![SERVER],
        }
        .into(),
        RoutinesBegun {
            at: AT,
            servers: vec![SERVER],
        }
        .into(),
        RoutinesAdvanced {
            unchanged: one(1),
            changed: one(2),
            copied: one(3),
            bytes: vec![4_096],
            dropped: one(4),
        }
        .into(),
        SpentPointsRemoved {
            host: HostId::new(2),
            servers: vec![SERVER],
        }
        .into(),
        CallRecordsSet {
            customer: None,
            retention: CallRetention::USUAL,
            size_bytes: Some(1 << 30),
        }
        .into(),
        CallRecordsSet {
            customer: Some("acme".to_owned()),
            retention: CallRetention::default(),
            size_bytes: None,
        }
        .into(),
        CallsRead {
            system: "pbx1".to_owned(),
            customer: "acme".to_owned(),
            has_messages: true,
        }
        .into(),
        CustomerDescribed {
            customer: "acme".to_owned(),
            display_name: "Acme Ltd".to_owned(),
            contact: "ana@example.net".to_owned(),
            note: "Pays yearly".to_owned(),
        }
        .into(),
    ];
    [
        &changes[..],
        &others,
        &repository_checks(),
        &routing(),
        &CpuModel::ALL.map(with_model),
    ]
    .concat()
}

pub(super) fn certificates() -> Vec<Event> {
    let name = "pbx.example.net".to_owned();
    let directory = "https://ca.example.net/dir".to_owned();
    let subject = Subject {
        id: SERVER,
        name: "pbx1".to_owned(),
        customer: "acme".to_owned(),
    };
    let server = || Some(subject.clone());
    let names = || vec![name.clone()];
    let serial = || "0a1b".to_owned();
    let sealed = || Sealed {
        key: SecretId::new([0xe7; 16]),
        bytes: vec![1, 2, 3],
    };
    let settings = AcmeSettings {
        directory: directory.clone(),
        email: "ops@example.net".to_owned(),
        directory_ca: Some("PEM".to_owned()),
        dns_hook: Some("dns".to_owned()),
        may_be_inside: true,
    };
    let changes = CertificateChange::ALL.map(|change| {
        CertificateChanged {
            server: server(),
            name: name.clone(),
            change,
            is_charged: true,
        }
        .into()
    });
    let others = [
        AcmeSet {
            settings,
            key: sealed(),
        }
        .into(),
        CertificateNamesGiven {
            customer: "acme".to_owned(),
            names: names(),
        }
        .into(),
        CertificateIssued {
            server: server(),
            names: names(),
            directory,
            serial: serial(),
            renew_at: AT,
            expires_at: AT,
            pem: sealed(),
        }
        .into(),
        CertificateFailed {
            server: server(),
            names: names(),
            at: AT,
            problem: "too many".to_owned(),
            hook_problem: Some("no zone".to_owned()),
            not_before: Some(AT),
        }
        .into(),
        CertificateInstalled {
            subject,
            serial: serial(),
            run: AT,
            is_in_use: false,
            problem: Some("full".to_owned()),
        }
        .into(),
    ];
    [&changes[..], &others].concat()
}

pub(super) fn batches() -> Vec<Event> {
    let batch = BatchId::new([0xe5; 16]);
    let by = Actor::Administrator(Text::new(b"ana"));
    let ordered = |action| {
        let is_move = action == BatchAction::Move;
        let work = BatchWork {
            action,
            to: is_move.then_some(HostId::new(2)),
            idle_seconds: is_move.then_some(60),
        };
        let user = Some(UserId::new([0xe6; 16]));
        let token = if is_move {
            ApiTokenId::parse("abcd1234")
        } else {
            None
        };
        BatchOrdered {
            batch,
            work,
            servers: vec![SERVER],
            by: by.clone(),
            user,
            token,
        }
        .into()
    };
    let states = [
        BatchItemState::Running(vec![RUN]),
        BatchItemState::Done,
        BatchItemState::Refused("no_job".to_owned(), "no job copies pbx1".to_owned()),
        BatchItemState::Failed(Problem::new(ProblemCode::Missing, "no pool")),
        BatchItemState::Cancelled,
    ];
    let items = states
        .map(|state| BatchItem {
            server: SERVER,
            task: Some(TASK),
            state,
        })
        .into();
    let later = [
        BatchAdvanced {
            batch,
            items,
            by: by.clone(),
        }
        .into(),
        BatchCancelled { batch }.into(),
    ];
    let released = BatchAction::ALL
        .into_iter()
        .filter(|action| *action != BatchAction::Update);
    released.map(ordered).chain(later).collect()
}

pub(super) fn shared_pools() -> Vec<Event> {
    let kind = StoreKind::Rbd;
    let [monitors, pool, user] = ["192.0.2.1", "pbx", "palisade"].map(str::to_owned);
    let site = PoolSite::Ceph(Box::new((
        CephPool {
            monitors,
            pool,
            user,
        },
        sealed(),
    )));
    let pools = vec![Pool {
        name: "shared".to_owned(),
        kind,
        location: "0d53/pbx".to_owned(),
        missing_prerequisite: None,
    }];
    let capabilities = Some(HostCapabilities {
        engines: Vec::new(),
        stores: Vec::new(),
        virtualization: Virtualization::Active,
        templates: Vec::new(),
        pools,
    });
    let leftover = |remains| Leftover {
        place: place(1),
        server: SERVER,
        remains,
    };
    vec![
        TaskStarted {
            task: TASK,
            subject: None,
            at: place(1),
            work: TaskKind::MakePool { kind, site },
            by: Actor::System,
        }
        .into(),
        HostCapabilitiesReported {
            host: HostId::new(1),
            capabilities,
            lease_seconds: 20,
        }
        .into(),
        TaskPlanned {
            task: TASK,
            steps: vec![Step::Detach, Step::Attach],
            cause: None,
        }
        .into(),
        TaskStepDone {
            task: TASK,
            step: Step::Fence,
            output: Output::Fenced(vec!["192.0.2.9:0/7".to_owned()]),
        }
        .into(),
        LeftoversNoted {
            task: Some(TASK),
            leftovers: vec![leftover(LeftoverKind::Attachment(Epoch::new(2)))],
        }
        .into(),
        LeftoverRemoved {
            leftover: leftover(LeftoverKind::SecondVolume(Epoch::new(2))),
        }
        .into(),
        LeftoverRemoved {
            leftover: leftover(LeftoverKind::Image(Epoch::new(2), Some(POINT))),
        }
        .into(),
    ]
}

fn routing() -> [Event; 6] {
    let host = HostId::new(2);
    let at = [203, 0, 113, 7].into();
    let routing = NetworkRouting {
        spans: true,
        tunnel: 3,
        is_routed: true,
        on_move: Some("switch".to_owned()),
    };
    let forward = Forward {
        protocol: Protocol::Udp,
        ports: PortRange::single(5070),
        to_port: 5060,
    };
    let fault = |fault| {
        FaultObserved {
            host,
            fault,
            seconds: Some(0),
        }
        .into()
    };
    [
        NetworkRoutingSet {
            name: "public".to_owned(),
            routing,
        }
        .into(),
        ForwardSet {
            subject: subject(),
            at,
            host: Some(host),
            forward,
            is_added: true,
        }
        .into(),
        AddressRouted {
            address: at,
            host,
            problem: Some("no answer".to_owned()),
        }
        .into(),
        fault(HostFault::Route("public".to_owned())),
        fault(HostFault::Tunnel(HostId::new(3))),
        fault(HostFault::Port(Protocol::Tcp, 5060)),
    ]
}

pub(super) fn fencing() -> Vec<Event> {
    let host = HostId::new(2);
    let peers = vec![(HostId::new(1), true), (HostId::new(3), false)];
    let probed = |path| {
        PathProbed {
            host,
            network: "LAN".to_owned(),
            path,
        }
        .into()
    };
    let path = GuestPath {
        gateway: Some(MAC),
        filter: None,
        has_address: true,
        is_gateway: false,
        peers,
    };
    let others = [
        FenceKeySet {
            key: Sealed {
                key: SecretId::new([0xe7; 16]),
                bytes: vec![1, 2, 3],
            },
        }
        .into(),
        ServerRanAlone {
            subject: subject(),
            host,
            epoch: Epoch::new(4),
        }
        .into(),
        probed(path.clone()),
        probed(GuestPath {
            is_gateway: true,
            ..GuestPath::default()
        }),
    ];
    [
        &others[..],
        &BridgeFilter::ALL.map(|filter| {
            probed(GuestPath {
                filter: Some(filter),
                ..path.clone()
            })
        }),
        &NetworkFence::ALL.map(|fence| {
            NetworkFenceSet {
                name: "LAN".to_owned(),
                fence,
            }
            .into()
        }),
        &FenceStage::ALL.map(|stage| {
            FenceStageSet {
                servers: vec![SERVER],
                stage,
            }
            .into()
        }),
        &[Some(true), Some(false), None].map(|answer| {
            ServersAsked {
                host,
                servers: vec![SERVER],
                answer,
            }
            .into()
        }),
    ]
    .concat()
}

pub(super) fn pool_maintenance_events() -> Vec<Event> {
    let replace = PoolChange::Replace {
        old: "missing".to_owned(),
        new: "/dev/sdc".to_owned(),
    };
    let started = |change| TaskStarted {
        task: TASK,
        subject: None,
        at: place(1),
        work: TaskKind::ChangePool(change),
        by: Actor::System,
    };
    vec![started(PoolChange::Scrub).into(), started(replace).into()]
}

fn repository_checks() -> [Event; 6] {
    let dataset = || "vault".to_owned();
    let problem = || Problem::new(ProblemCode::EngineFailed, "a pack is lost");
    let examined = |integrity| {
        RepositoryExamined {
            dataset: dataset(),
            refuses_removal: true,
            integrity,
        }
        .into()
    };
    [
        RepositoryRemovalSet {
            dataset: dataset(),
            never_deletes: true,
        }
        .into(),
        RepositoryCheckBegun {
            dataset: dataset(),
            share: DataShare { number: 3, of: 64 },
        }
        .into(),
        examined(None),
        examined(Some(Integrity::Whole)),
        examined(Some(Integrity::LacksData(problem()))),
        examined(Some(Integrity::Damaged(problem()))),
    ]
}

fn with_model(model: CpuModel) -> Event {
    let before = profile(BackupExclusion::Never);
    let after = ServerSpec {
        options: vec![ServerOption::CpuModel(model)],
        ..before.clone()
    };
    ServerChanged {
        server: SERVER,
        after,
        before,
        is_live: false,
    }
    .into()
}
