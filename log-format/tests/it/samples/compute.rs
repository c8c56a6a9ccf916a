//! One event of every kind about servers, and of every variant inside.

#[path = "compute/safety.rs"]
mod safety;

use log_format::event::*;
use log_format::ids::{
    BatchId, ClusterId, Epoch, HostId, ImageId, PairingId, RecoveryPointId, RunId, SecretId,
    ServerId, TaskId, UserId,
};
use log_format::time::Timestamp;

use self::safety::{
    batches, certificates, fencing, level_16_events, pool_maintenance_events, shared_pools,
};

const SERVER: ServerId = ServerId::new([0xe1; 16]);
const TASK: TaskId = TaskId::new([0xe2; 16]);
const POINT: RecoveryPointId = RecoveryPointId::new([0xe3; 16]);
const RUN: RunId = RunId::new([0xe4; 16]);
const MAC: Mac = Mac([2, 0xab, 0xcd, 0, 0, 1]);
const AT: Timestamp = Timestamp::from_seconds(1_767_323_045);
const STOP: Stop = Stop {
    is_graceful: true,
    grace_seconds: 60,
    took_millis: 4_270,
};

/// The events of one kind are numbered from the second on.
pub(super) fn events() -> Vec<(String, Event)> {
    let events = [
        capability_reports(),
        servers(),
        task_starts(),
        steps(),
        schedules(),
        level_5_events(),
        wide_specs(),
        later_steps(),
        guests(),
        level_9_events(),
        service(),
        failovers(),
        archive_and_repository_events(),
        sites(),
        customers(),
        level_14_events(),
        level_16_events(),
        shared_pools(),
        batches(),
        certificates(),
        fencing(),
        pool_maintenance_events(),
        super::returns::events(),
        capability_reports_with([Virtualization::ActiveUpTo(CpuModel::V2)]),
        super::returns::inbound_ports(),
        super::returns::service_reached_events(),
        super::returns::toll_stops(),
        super::returns::unchanged_update(),
    ]
    .concat();
    let case = |index: usize, event: &Event| match events
        .iter()
        .take(index)
        .filter(|earlier| earlier.kind() == event.kind())
        .count()
    {
        0 => String::new(),
        count => format!("-{}", count + 1),
    };
    events
        .iter()
        .enumerate()
        .map(|(index, event)| (case(index, event), event.clone()))
        .collect()
}

pub(super) fn place(host: u64) -> PoolRef {
    PoolRef {
        host: HostId::new(host),
        pool: "btrfs".to_owned(),
    }
}

pub(super) fn subject() -> Subject {
    Subject {
        id: SERVER,
        name: "pbx1".to_owned(),
        customer: "city-bank".to_owned(),
    }
}

pub(super) fn profile(exclusion: BackupExclusion) -> ServerSpec {
    ServerSpec {
        name: "pbx1".to_owned(),
        customer: "city-bank".to_owned(),
        engine: EngineKind::Lxc,
        origin: "debian".to_owned(),
        memory_bytes: 1 << 30,
        may_emulate: false,
        grace_seconds: 60,
        nics: vec![Nic {
            number: 0,
            mac: MAC,
            addresses: vec![address("LAN", "10.1.35.68")],
        }],
        options: Vec::new(),
        exclusion,
        rules: OwnRules {
            modes: vec![(Rule::NotSip, RuleMode::Enforce)],
            bad_registrations_per_minute: Some(20),
        },
    }
}

fn address(network: &str, address: &str) -> NicAddress {
    NicAddress {
        network: network.to_owned(),
        address: address.parse().expect("an address"),
    }
}

/// The settings that need schema 2. Each option has an event of its own, which shows its level.
fn wide_specs() -> Vec<Event> {
    let plain = profile(BackupExclusion::Never);
    let addresses = vec![
        address("WAN", "192.0.2.20"),
        address("WAN6", "2001:db8::20"),
    ];
    let second = Nic {
        number: 1,
        mac: Mac([2, 0xab, 0xcd, 0, 0, 2]),
        addresses,
    };
    let wide = ServerSpec {
        nics: [plain.nics.clone(), vec![second]].concat(),
        ..plain.clone()
    };
    let purpose = SnapshotPurpose::Diverged;
    let profile = wide.clone();
    let with_nics = [
        ServerChanged {
            server: SERVER,
            after: wide.clone(),
            before: plain.clone(),
            is_live: false,
        }
        .into(),
        RecoveryPointKept {
            point: RecoveryPoint {
                server: SERVER,
                id: POINT,
                place: place(2),
                purpose,
                taken_at: AT,
                profile,
            },
        }
        .into(),
        ServerAdded {
            server: SERVER,
            profile: wide,
            place: place(1),
            is_on: true,
        }
        .into(),
    ];
    let with_option = |option| {
        let profile = ServerSpec {
            options: vec![option],
            ..plain.clone()
        };
        ServerAdded {
            server: SERVER,
            profile,
            place: place(1),
            is_on: true,
        }
        .into()
    };
    with_nics
        .into_iter()
        .chain([ServerOption::Cpus(Cpus(150))].map(with_option))
        .collect()
}

/// A step of level 5 in an event of level 4.
fn later_steps() -> Vec<Event> {
    let step = Step::Start;
    let problem = Problem::new(ProblemCode::EngineFailed, "it failed");
    vec![
        TaskStepDone {
            task: TASK,
            step,
            output: Output::Done,
        }
        .into(),
        TaskStepFailed {
            task: TASK,
            step,
            problem,
        }
        .into(),
    ]
}

fn capability_reports() -> Vec<Event> {
    capability_reports_with([
        Virtualization::Active,
        Virtualization::CpuFlagMissing,
        Virtualization::KvmDeviceMissing,
        Virtualization::KvmPermissionDenied,
        Virtualization::SoftwareKvm("kvm_pvm".to_owned()),
        Virtualization::KvmRunFailed(22),
    ])
}

fn capability_reports_with<const N: usize>(results: [Virtualization; N]) -> Vec<Event> {
    let missing = || {
        Some(MissingPrerequisite {
            what: "QEMU is missing".to_owned(),
            remedy: "apt install qemu".to_owned(),
        })
    };
    let [name, about, location] = ["debian", "Debian.", "/srv/pool"].map(str::to_owned);
    let capabilities = HostCapabilities {
        engines: vec![(EngineKind::Lxc, None), (EngineKind::Qemu, missing())],
        stores: vec![
            (StoreKind::Btrfs, None),
            (StoreKind::Zfs, None),
            (StoreKind::Qcow2, missing()),
        ],
        virtualization: Virtualization::Active,
        templates: vec![Template {
            name,
            engine: EngineKind::Lxc,
            about,
            missing_prerequisite: None,
        }],
        pools: vec![Pool {
            name: "btrfs".to_owned(),
            kind: StoreKind::Btrfs,
            location,
            missing_prerequisite: None,
        }],
    };
    let surveys = results.map(|virtualization| {
        Some(HostCapabilities {
            virtualization,
            ..capabilities.clone()
        })
    });
    surveys
        .map(|capabilities| {
            HostCapabilitiesReported {
                host: HostId::new(1),
                capabilities,
                lease_seconds: 20,
            }
            .into()
        })
        .into()
}

fn servers() -> Vec<Event> {
    let [name, customer, bridge] = ["LAN", "system", "br0"].map(str::to_owned);
    let range = "10.1.0.0/16".parse().expect("a range");
    let gateway = [10, 1, 0, 1].into();
    let observed = |condition| {
        ServerObserved {
            subject: subject(),
            condition,
        }
        .into()
    };
    vec![
        NetworkRemoved { name: name.clone() }.into(),
        NetworkDefined {
            network: ServerNetwork {
                name,
                customer,
                range,
                bridge,
                gateway,
                has_decoys: true,
            },
        }
        .into(),
        ServerPowerSet {
            subject: subject(),
            is_on: false,
            grace_seconds: 60,
        }
        .into(),
        observed(Condition::Running(Some(MAC))),
        observed(Condition::Stopped(Some(STOP))),
        observed(Condition::Failed(Problem::new(
            ProblemCode::EngineFailed,
            "no init",
        ))),
        ServerMoved {
            subject: subject(),
            to: place(2),
            mac_held_by: Some("pbx2".to_owned()),
        }
        .into(),
        ServerRemoved { subject: subject() }.into(),
    ]
}

fn task_starts() -> Vec<Event> {
    let password = Some(Sealed {
        key: SecretId::new([0xb2; 16]),
        bytes: vec![0xc3; 40],
    });
    let pool = |site| TaskKind::MakePool {
        kind: StoreKind::Btrfs,
        site,
    };
    let purpose = SnapshotPurpose::Replica("offsite".to_owned());
    let works = [
        pool(PoolSite::Default),
        pool(PoolSite::Loop(8 << 30)),
        pool(PoolSite::Existing("/srv/pool".to_owned())),
        TaskKind::Create {
            source: Source::Template("debian".to_owned()),
            password: None,
            may_move: true,
        },
        TaskKind::Create {
            source: Source::Image("/srv/pbx".to_owned()),
            password,
            may_move: false,
        },
        TaskKind::Clone { original: SERVER },
        TaskKind::Restore {
            of: SERVER,
            point: POINT,
        },
        TaskKind::Delete,
        TaskKind::Copy {
            run: RUN,
            to: place(2),
            purpose,
            limit_mbps: Some(100),
        },
        TaskKind::Move { to: place(2) },
        TaskKind::Takeover {
            to: place(2),
            point: POINT,
            is_forced: true,
            reason: "fire".to_owned(),
        },
        TaskKind::RestoreTest { point: POINT },
    ];
    let started = |work| TaskStarted {
        task: TASK,
        subject: Some(subject()),
        at: place(1),
        work,
        by: Actor::System,
    };
    works.map(|work| started(work).into()).into()
}

fn rate(limiter: Limiter) -> Rate {
    Rate {
        bytes: 16_000_000,
        millis: 6_720,
        busy_millis: 6_700,
        limiter,
    }
}

fn steps() -> Vec<Event> {
    let sent = |limiter| {
        let fallback = Some("the newest point is gone".to_owned());
        Output::Sent(Transfer {
            base: Some(POINT),
            fallback,
            resumed_from: 1 << 20,
            rate: rate(limiter),
        })
    };
    let others = [
        Output::Done,
        Output::Stopped(STOP),
        Output::Lapsed,
        Output::TestBooted(true),
    ];
    let outputs = Limiter::ALL.map(sent).into_iter().chain(others);
    let done = Step::ALL
        .into_iter()
        .zip(outputs)
        .map(|(step, output)| TaskStepDone {
            task: TASK,
            step,
            output,
        });
    let problem = |code| Problem::new(code, "it failed");
    let failed = ProblemCode::ALL.map(|code| TaskStepFailed {
        task: TASK,
        step: Step::Send,
        problem: problem(code),
    });
    let endings = [
        TaskOutcome::Completed,
        TaskOutcome::Failed(problem(ProblemCode::NoSpace)),
        TaskOutcome::Cancelled(Actor::System),
    ];
    let ended = endings.map(|ending| {
        TaskEnded {
            task: TASK,
            subject: Some(subject()),
            ending,
        }
        .into()
    });
    let leftover = |remains| Leftover {
        place: place(1),
        server: SERVER,
        remains,
    };
    let epoch = Epoch::new(2);
    let remains = [
        LeftoverKind::Volume(epoch),
        LeftoverKind::Diverged(epoch, POINT),
        LeftoverKind::Snapshot(POINT),
    ];
    let others = [
        TaskHandedOver {
            task: TASK,
            to: place(2),
        }
        .into(),
        LeftoversNoted {
            task: Some(TASK),
            leftovers: remains.map(leftover).into(),
        }
        .into(),
        LeftoverRemoved {
            leftover: leftover(LeftoverKind::Snapshot(POINT)),
        }
        .into(),
    ];
    done.map(Event::from)
        .chain(failed.map(Event::from))
        .chain(ended)
        .chain(others)
        .collect()
}

fn schedules() -> Vec<Event> {
    let name = || "offsite".to_owned();
    let defined = |destination, selection| {
        let schedule = Schedule {
            name: name(),
            destination,
            selection,
            is_enabled: true,
            cycle_minutes: 240,
            start_minute: 1_395,
            time_zone: "Europe/Sarajevo".to_owned(),
            limit_mbps: None,
        };
        ScheduleDefined { schedule }.into()
    };
    let claimed = |skip| {
        RunClaimed {
            run: RUN,
            schedule: name(),
            slot: Some(AT),
            missed: 1,
            skip,
            servers: vec![SERVER],
        }
        .into()
    };
    let retention = Retention {
        last: 3,
        daily: 7,
        weekly: 4,
        monthly: 12,
    };
    vec![
        DatasetDefined {
            dataset: Dataset {
                name: name(),
                place: place(2),
                retention,
                tests_each_backup: true,
            },
        }
        .into(),
        DatasetRemoved { name: name() }.into(),
        defined(
            Destination::Host(HostId::new(2), 2),
            Selection::Listed(vec![SERVER]),
        ),
        defined(Destination::Dataset(name()), Selection::All),
        defined(
            Destination::Dataset(name()),
            Selection::Customer("city-bank".to_owned()),
        ),
        ScheduleRemoved { schedule: name() }.into(),
        claimed(None),
        claimed(Some(SkipReason::StillRunning)),
        claimed(Some(SkipReason::TooLate)),
        LinkJudged {
            schedule: name(),
            target: "host2".to_owned(),
            is_slow: true,
            rate: rate(Limiter::Link),
        }
        .into(),
    ]
}

/// The kinds of level 5.
fn level_5_events() -> Vec<Event> {
    let network = || "LAN".to_owned();
    let host = HostId::new(2);
    let purpose = || SnapshotPurpose::Backup("vault".to_owned());
    let problem = Problem::new(ProblemCode::EngineFailed, "it failed");
    let bridges = BridgeState::ALL.map(|state| {
        BridgeObserved {
            host,
            network: network(),
            state,
        }
        .into()
    });
    let steps = {
        use Step::{CheckTarget, RecheckTarget, SecondSend, SecondSnapshot, Start, StopAtTarget};
        vec![
            CheckTarget,
            SecondSnapshot,
            SecondSend,
            RecheckTarget,
            Start,
            StopAtTarget,
        ]
    };
    let others = [
        TaskPlanned {
            task: TASK,
            steps,
            cause: Some(problem.clone()),
        }
        .into(),
        NetworkClassified {
            network: network(),
            is_own: true,
        }
        .into(),
        RecoveryPointLost {
            subject: subject(),
            point: POINT,
            place: place(2),
            purpose: purpose(),
            taken_at: AT,
        }
        .into(),
        RecoveryPointMeasured {
            point: POINT,
            bytes: 541 << 20,
        }
        .into(),
        RecoveryPointTested {
            subject: subject(),
            point: POINT,
            host,
            purpose: purpose(),
            problem: Some(problem),
        }
        .into(),
        SlotsReset {
            schedule: "offsite".to_owned(),
            after: AT,
            first: Some(AT),
        }
        .into(),
    ];
    bridges.into_iter().chain(others).collect()
}

/// The kinds and variants of level 8.
fn guests() -> Vec<Event> {
    let image = ImageId::new([0xe5; 16]);
    let text = str::to_owned;
    let name = text("freepbx");
    let source = text("/srv/images/pbx.tar.zst");
    let works = [
        TaskKind::Create {
            source: Source::Added(image),
            password: None,
            may_move: true,
        },
        TaskKind::AddImage {
            name: name.clone(),
            source: source.clone(),
            offer: ImageOffer::All,
        },
        TaskKind::Snapshot {
            label: text("monday"),
        },
        TaskKind::Rollback {
            point: POINT,
            from: place(2),
            label: text("before-rollback-1"),
        },
        TaskKind::Restart,
    ];
    let started = works.map(|work| {
        TaskStarted {
            task: TASK,
            subject: Some(subject()),
            at: place(1),
            work,
            by: Actor::System,
        }
        .into()
    });
    let accesses = [
        GuestAccess::Command {
            program: text("asterisk"),
            user: text("root"),
        },
        GuestAccess::Shell { user: text("root") },
        GuestAccess::Output,
        GuestAccess::Download {
            path: text("/etc/hosts"),
            point: Some(POINT),
        },
        GuestAccess::Upload {
            path: text("/etc/hosts"),
        },
    ];
    let entered = accesses.map(|access| {
        ServerEntered {
            subject: subject(),
            access,
        }
        .into()
    });
    let plain = profile(BackupExclusion::Never);
    let after = ServerSpec {
        options: vec![ServerOption::TimeZone("Europe/Berlin".to_owned())],
        ..plain.clone()
    };
    let services = NetworkServices {
        name_servers: vec![[10, 1, 0, 53].into()],
        has_nat: true,
    };
    let offer = ImageOffer::Customers(vec![text("city-bank")]);
    let others = [
        ServerChanged {
            server: SERVER,
            after,
            before: plain,
            is_live: false,
        }
        .into(),
        TaskStepDone {
            task: TASK,
            step: Step::Unpack,
            output: Output::Unpacked(541 << 20),
        }
        .into(),
        TaskPlanned {
            task: TASK,
            steps: vec![Step::ReplaceVolume, Step::RecoverVolume],
            cause: None,
        }
        .into(),
        GuestSetupSealed {
            task: TASK,
            setup: Sealed {
                key: SecretId::new([0xe6; 16]),
                bytes: vec![1, 2, 3],
            },
        }
        .into(),
        NetworkServicesSet {
            name: text("LAN"),
            services,
        }
        .into(),
        ImageDefined {
            image: Image {
                id: image,
                name: name.clone(),
                source,
                bytes: 541 << 20,
                offer,
            },
        }
        .into(),
        ImageUnpacked {
            image,
            place: place(2),
        }
        .into(),
        ImageRemoved { name }.into(),
    ];
    started.into_iter().chain(entered).chain(others).collect()
}

/// The kinds and variants of level 9.
fn level_9_events() -> Vec<Event> {
    let text = str::to_owned;
    let floating = std::net::IpAddr::from([10, 1, 0, 50]);
    let started = [PoolChange::Grow(16 << 30), PoolChange::Remove].map(|change| {
        let work = TaskKind::ChangePool(change);
        TaskStarted {
            task: TASK,
            subject: None,
            at: place(1),
            work,
            by: Actor::System,
        }
        .into()
    });
    let plain = profile(BackupExclusion::Never);
    let changed = AddressFilter::ALL.map(|filter| {
        let allowed = vec![
            AllowedAddress::Range(floating.into()),
            AllowedAddress::Mac(MAC),
        ];
        let options = vec![
            ServerOption::Disk(10 << 30),
            ServerOption::Processes(2_048),
            ServerOption::Swap(Swap(Some(0))),
            ServerOption::Io(50),
            ServerOption::Bandwidth(100),
            ServerOption::AddressFilter(filter),
            ServerOption::AllowedAddresses(AllowedAddresses(allowed)),
        ];
        let after = ServerSpec {
            options,
            ..plain.clone()
        };
        ServerChanged {
            server: SERVER,
            after,
            before: plain.clone(),
            is_live: false,
        }
        .into()
    });
    let quotas = Resource::ALL
        .map(|resource| (resource, (resource != Resource::Roles).then_some(8)))
        .to_vec();
    let total_bytes = 8 << 30;
    let free_bytes = 1 << 30;
    let pools = vec![PoolRoom {
        pool: text("main"),
        total_bytes,
        free_bytes,
    }];
    let capacity = Capacity {
        memory_bytes: 64 << 30,
        processors: 16,
        pools,
        taken_macs: vec![MAC],
    };
    let give = Some(AddressSpan {
        first: [10, 1, 0, 20].into(),
        last: [10, 1, 0, 99].into(),
    });
    let policy = NetworkPolicy {
        vlan: Some(20),
        give,
        open_to: vec![text("city-bank")],
        reaches_console: true,
    };
    let packets = vec![
        Filtered::Mac(MAC),
        Filtered::Address(floating),
        Filtered::DhcpAnswer,
        Filtered::RouterAdvertisement,
        Filtered::OtherProtocol,
        Filtered::PeerPort(7_100),
        Filtered::ConsolePort(8_443),
        Filtered::ClosedNetwork([10, 2, 0, 2].into()),
    ];
    let others = [
        TaskStepDone {
            task: TASK,
            step: Step::ChangePool,
            output: Output::Done,
        }
        .into(),
        QuotasSet {
            customer: text("city-bank"),
            quotas,
        }
        .into(),
        CapacityMeasured {
            host: HostId::new(1),
            capacity,
        }
        .into(),
        PoolJudged {
            place: place(1),
            is_nearly_full: true,
            total_bytes,
            free_bytes,
        }
        .into(),
        OverbookingSet {
            memory_percent: 150,
        }
        .into(),
        NetworkPolicySet {
            name: text("LAN"),
            policy,
        }
        .into(),
        PacketsFiltered {
            subject: subject(),
            packets,
        }
        .into(),
        SnapshotRemoved {
            subject: subject(),
            point: POINT,
            label: text("monday"),
        }
        .into(),
    ];
    started.into_iter().chain(changed).chain(others).collect()
}

/// The kinds and variants of level 10.
fn service() -> Vec<Event> {
    let plain = profile(BackupExclusion::Never);
    let command = HealthCheckSetting::Command("pidof asterisk".to_owned());
    let changed = [
        HealthCheckSetting::Auto,
        HealthCheckSetting::Off,
        HealthCheckSetting::Sip(5_080),
        command,
    ]
    .map(|check| {
        let options = vec![
            ServerOption::Check(check),
            ServerOption::RestartWhenSilent(true),
        ];
        let after = ServerSpec {
            options,
            ..plain.clone()
        };
        ServerChanged {
            server: SERVER,
            after,
            before: plain.clone(),
            is_live: false,
        }
        .into()
    });
    changed
        .into_iter()
        .chain([SipAnswered {
            subject: subject(),
            port: 5_060,
        }
        .into()])
        .collect()
}

/// The kinds and variants of level 11.
fn failovers() -> Vec<Event> {
    let host = HostId::new(1);
    let before = profile(BackupExclusion::Never);
    let policies = FailoverMode::ALL.map(|mode| {
        let max_age_seconds = (mode == FailoverMode::Automatic).then_some(3_600);
        FailoverSet {
            schedule: "offsite".to_owned(),
            policy: FailoverPolicy {
                mode,
                max_age_seconds,
            },
        }
        .into()
    });
    let policy = [
        None,
        Some(LeaseAbsence::Stopped(3_600)),
        Some(LeaseAbsence::ShutDown),
    ]
    .map(|absence| {
        LeasePolicySet {
            host,
            policy: LeasePolicy {
                seconds: 15,
                unplugs: true,
                absence,
            },
        }
        .into()
    });
    let after = ServerSpec {
        options: vec![ServerOption::Priority(900)],
        ..before.clone()
    };
    let work = TaskKind::Stop { grace_seconds: 60 };
    let others = [
        ServerChanged {
            server: SERVER,
            after,
            before,
            is_live: false,
        }
        .into(),
        TaskStarted {
            task: TASK,
            subject: Some(subject()),
            at: place(1),
            work,
            by: Actor::System,
        }
        .into(),
        TaskPlanned {
            task: TASK,
            steps: vec![Step::AwaitIdle, Step::Stop],
            cause: None,
        }
        .into(),
        TaskStepDone {
            task: TASK,
            step: Step::AwaitIdle,
            output: Output::Overdue,
        }
        .into(),
        TaskDeadlineSet {
            task: TASK,
            seconds: 1_800,
        }
        .into(),
        LeasesWaived {
            servers: vec![SERVER],
            is_waived: true,
        }
        .into(),
        DrainSet {
            host,
            is_draining: true,
            deadline_seconds: 1_800,
        }
        .into(),
    ];
    policies.into_iter().chain(policy).chain(others).collect()
}

fn sealed() -> Sealed {
    Sealed {
        key: SecretId::new([0xb3; 16]),
        bytes: vec![0xc4; 40],
    }
}

/// The kinds and variants of level 12 that are about archives, adopted pools and repositories.
fn archive_and_repository_events() -> Vec<Event> {
    let dataset = || "vault".to_owned();
    let works = [
        TaskKind::Import,
        TaskKind::AdoptPool("/srv/vps".to_owned()),
        TaskKind::Tidy(dataset()),
    ];
    let started = works.map(|work| {
        TaskStarted {
            task: TASK,
            subject: None,
            at: place(1),
            work,
            by: Actor::System,
        }
        .into()
    });
    let steps = [
        Step::Receive,
        Step::AdoptPool,
        Step::Tidy,
        Step::SendToSite,
        Step::Fetch,
        Step::LastFetch,
    ];
    let done = steps.map(|step| {
        TaskStepDone {
            task: TASK,
            step,
            output: Output::Done,
        }
        .into()
    });
    let repository = Repository {
        location: "s3:s3.example.net/pbx".to_owned(),
        secrets: sealed(),
        keeps_state: true,
    };
    let others = [
        TaskStepDone {
            task: TASK,
            step: Step::Upload,
            output: Output::Uploaded(1 << 30),
        }
        .into(),
        ServerEntered {
            subject: subject(),
            access: GuestAccess::Export(Some(POINT)),
        }
        .into(),
        RepositoryDefined {
            dataset: dataset(),
            repository,
        }
        .into(),
        StateBackedUp { dataset: dataset() }.into(),
        StateRestored {
            previous: ClusterId::new([7; 16]),
            saved_at: AT,
            by: Actor::System,
        }
        .into(),
        ServerAdopted {
            subject: subject(),
            epoch: Epoch::new(3),
        }
        .into(),
    ];
    started.into_iter().chain(done).chain(others).collect()
}

/// The kinds and variants of level 12 that are about sites.
fn sites() -> Vec<Event> {
    let site = || "offsite".to_owned();
    let policy = SourcePolicy {
        host: HostId::new(1),
        customer: "city-bank".to_owned(),
        quota_bytes: Some(500 << 30),
        keep_days: 7,
        invitation: Some(([0xd1; 32], AT)),
        networks: vec![("lan".to_owned(), "SPARE".to_owned())],
    };
    let roles = [
        SiteRole::Target("site.example.net:7443".to_owned()),
        SiteRole::Source(policy),
    ];
    let id = PairingId::new([0xe5; 16]);
    let defined = roles.map(|role| {
        SiteDefined {
            site: Site {
                name: site(),
                id,
                key: sealed(),
                pin: Some([0xd2; 32]),
                role,
            },
        }
        .into()
    });
    let moved = [
        ServerLocation::AtSite,
        ServerLocation::Returning(POINT),
        ServerLocation::AtSource,
    ]
    .map(|location| {
        ServerLocationSet {
            site: site(),
            subject: subject(),
            location,
        }
        .into()
    });
    let schedule = Schedule {
        name: "geo".to_owned(),
        destination: Destination::Site(site(), 2),
        selection: Selection::All,
        is_enabled: true,
        cycle_minutes: 240,
        start_minute: 195,
        time_zone: "UTC".to_owned(),
        limit_mbps: None,
    };
    let problem = Some(Problem::new(
        ProblemCode::TargetUnreachable,
        "it does not answer",
    ));
    let others = [
        ScheduleDefined { schedule }.into(),
        SiteRemoved { site: site() }.into(),
        SiteJudged {
            site: site(),
            problem,
        }
        .into(),
        SitePointExpected {
            site: site(),
            server: SERVER,
            point: POINT,
            place: place(1),
        }
        .into(),
        SitePointReceived {
            server: SERVER,
            point: POINT,
            at: AT,
            bytes: 1 << 20,
            answers_sip: true,
        }
        .into(),
        SiteAllowlistSet {
            site: site(),
            networks: vec!["192.0.2.0/24".parse().expect("a network")],
        }
        .into(),
    ];
    defined.into_iter().chain(moved).chain(others).collect()
}

/// The kinds of level 13.
fn customers() -> Vec<Event> {
    let customer = || "city-bank".to_owned();
    let source = std::net::IpAddr::from([198, 51, 100, 7]);
    let list = AddressList::Allow;
    let network = source.into();
    let note = Text::new(b"office");
    let countries = Country::read("DE").into_iter().collect();
    let geo = GeoProtection {
        is_on: true,
        policy: GeoPolicy::Allow,
        countries,
    };
    let usage = Usage {
        running_millis: 86_400_000,
        cpu_micros: 2,
        memory_kib_seconds: 3,
        memory_limit_kib_seconds: 4,
        disk_kib_seconds: 5,
        backup_kib_seconds: 6,
        received_bytes: 7,
        sent_bytes: 8,
        most_phones: Some(9),
        most_calls: None,
    };
    let servers = vec![ServerUsage {
        subject: subject(),
        until: AT,
        usage,
    }];
    let running = vec![subject().id];
    let before = profile(BackupExclusion::Never);
    let after = ServerSpec {
        options: vec![ServerOption::Uefi(true)],
        ..before.clone()
    };
    vec![
        ServerChanged {
            server: SERVER,
            after,
            before,
            is_live: false,
        }
        .into(),
        ServerEntered {
            subject: subject(),
            access: GuestAccess::Console,
        }
        .into(),
        CustomerSuspended {
            customer: customer(),
            reason: "unpaid".to_owned(),
            running,
            is_removed: false,
        }
        .into(),
        CustomerResumed {
            customer: customer(),
        }
        .into(),
        CustomerListed {
            customer: customer(),
            list,
            network,
            until: Some(AT),
            note,
        }
        .into(),
        CustomerDelisted {
            customer: customer(),
            list,
            network,
        }
        .into(),
        CustomerUnblocked {
            customer: customer(),
            source,
            until: AT,
        }
        .into(),
        UnblockEnded {
            source,
            customer: Some(customer()),
        }
        .into(),
        CustomerCountriesSet {
            customer: customer(),
            geo,
        }
        .into(),
        NetworkOffered {
            name: "lan".to_owned(),
            customer: None,
            is_offered: true,
        }
        .into(),
        UsageRecorded {
            host: HostId::new(1),
            day: 20_454,
            month: 24_312,
            is_last: true,
            servers,
        }
        .into(),
    ]
}

/// The variants of level 14.
fn level_14_events() -> Vec<Event> {
    let before = profile(BackupExclusion::Never);
    let after = ServerSpec {
        options: vec![ServerOption::Iso("installer".to_owned())],
        ..before.clone()
    };
    let steps = vec![Step::CheckHardware, Step::Migrate, Step::CheckArrival];
    vec![
        ServerChanged {
            server: SERVER,
            after,
            before,
            is_live: false,
        }
        .into(),
        ServerEntered {
            subject: subject(),
            access: GuestAccess::Screen,
        }
        .into(),
        ServerEntered {
            subject: subject(),
            access: GuestAccess::Password,
        }
        .into(),
        TaskPlanned {
            task: TASK,
            steps,
            cause: None,
        }
        .into(),
        TaskStepDone {
            task: TASK,
            step: Step::CheckHardware,
            output: Output::Done,
        }
        .into(),
        TaskStepDone {
            task: TASK,
            step: Step::Migrate,
            output: Output::Cancelled(Actor::System),
        }
        .into(),
        TaskStepDone {
            task: TASK,
            step: Step::CheckArrival,
            output: Output::Arrived(31),
        }
        .into(),
    ]
}
