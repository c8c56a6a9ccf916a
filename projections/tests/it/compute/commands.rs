//! The bytes of the commands about servers. A host sends them to a leader of another version, so a
//! line of `golden/commands/compute.txt` is never changed; a new command gets a new line.

use log_format::codec::{decode_command, encode_command};
use log_format::time::Timestamp;

use super::*;

const VPS: VpsId = VpsId::new([1; 16]);
const POINT: PointId = PointId::new([2; 16]);
const JOB: JobId = JobId::new([3; 16]);

fn text(text: &str) -> String {
    text.to_owned()
}

fn card() -> NicRequest {
    NicRequest { network: Some(text("lan")), address: Some([10, 1, 0, 9].into()), mac: Some(mac(9)) }
}

fn reports() -> Vec<Report> {
    let place = PoolRef { host: TWO, pool: text("main") };
    let leftover = Leftover { place, vps: VPS, remains: LeftoverKind::Snapshot(POINT) };
    vec![
        Report::Survey(Some(survey()), 20),
        Report::Condition { vps: VPS, turn: 3, condition: Condition::Running(Some(mac(9))) },
        Report::Step { job: JOB, step: Step::Send, failures: 1, result: Ok(sent(FAST)) },
        Report::Cleared { leftover, is_kept: true },
        Report::Due,
        Report::Bridges(vec![(network("lan", "10.1.0.0/24", SYSTEM), BridgeState::Own)]),
        Report::Lost { vps: VPS, pool: text("main"), points: vec![POINT] },
        Report::Measured(VPS, POINT, 1 << 30),
        Report::Capacity(Capacity {
            memory_bytes: 1 << 30,
            processors: 2,
            pools: Vec::new(),
            taken_macs: vec![mac(9)],
        }),
        Report::Filtered(vec![(VPS, vec![Filtered::DhcpAnswer])]),
        Report::SipAnswered(VPS, 5_060),
        Report::Silent(VPS, Timestamp::from_seconds(1)),
        Report::Terms(
            Timestamp::from_seconds(1),
            LeaseTerms { seconds: 15, unplugs: true, absence: Some(Absence::Stopped(3_600)) },
        ),
        Report::Waive(vec![VPS]),
        Report::Leased(vec![(VPS, Timestamp::from_seconds(1))]),
        Report::Lapsed(JOB),
        Report::FailOver(VPS),
    ]
}

fn new_vps() -> NewVps {
    NewVps {
        password: Some(Sealed { key: SecretId::new([4; 16]), bytes: vec![5; 3] }),
        partition: Some(text("acme")),
        host: Some(TWO),
        pool: Some(text("main")),
        engine: Some(EngineKind::Qemu),
        memory_bytes: Some(1 << 30),
        grace_seconds: Some(30),
        card: card(),
        ..new("pbx")
    }
}

fn commands_up_to_level_7() -> Vec<ComputeCommand> {
    let new = new_vps();
    let rules =
        Some(OwnRules { modes: vec![(Rule::NotSip, RuleMode::Off)], bad_registrations_per_minute: Some(7) });
    let (exclusion, name) = (BackupExclusion::Next, Some(text("new")));
    let change = VpsChange {
        name: name.clone(),
        mac: Some(mac(9)),
        exclusion: Some(exclusion),
        rules,
        ..VpsChange::default()
    };
    let (options, address, [dataset, _]) =
        (vec![VpsOption::Cpus(Cpus(150))], [10, 1, 0, 2].into(), backups(last(2), true));
    vec![
        ComputeCommand::Report(Report::Due),
        ComputeCommand::MakePool {
            host: TWO,
            name: text("main"),
            kind: StoreKind::Zfs,
            site: PoolSite::Loop(1 << 33),
        },
        ComputeCommand::AddNetwork(network("lan", "10.1.0.0/24", SYSTEM)),
        ComputeCommand::SetDecoys(text("lan"), true),
        ComputeCommand::RemoveNetwork(text("lan")),
        ComputeCommand::Create(new.clone()),
        ComputeCommand::Clone {
            original: VPS,
            name: text("copy"),
            card: card(),
            replicate: Some(text("geo")),
            exclusion,
        },
        ComputeCommand::Restore { point: POINT, name, card: Some(card()) },
        ComputeCommand::Change(VPS, change.clone()),
        ComputeCommand::Start(VPS),
        ComputeCommand::Stop(VPS, Some(5)),
        ComputeCommand::Delete(VPS),
        ComputeCommand::Move(VPS, Some(TWO)),
        ComputeCommand::Takeover {
            vps: VPS,
            to: TWO,
            point: Some(POINT),
            is_forced: true,
            reason: text("fire"),
        },
        ComputeCommand::Drill(VPS, TWO),
        ComputeCommand::Check(POINT),
        ComputeCommand::RemovePoint(POINT),
        ComputeCommand::Cancel(JOB),
        ComputeCommand::AddSchedule(geo(2)),
        ComputeCommand::ChangeSchedule(geo(3)),
        ComputeCommand::RemoveSchedule(text("geo")),
        ComputeCommand::Run(text("geo")),
        dataset,
        ComputeCommand::RemoveDataset(text("vault"), true),
        ComputeCommand::StartScheduleAt { schedule: geo(2), is_new: true },
        ComputeCommand::CreateWith(new, options.clone()),
        ComputeCommand::ChangeWith(VPS, change, options),
        ComputeCommand::AddAddress(VPS, card()),
        ComputeCommand::RemoveAddress(VPS, address),
        ComputeCommand::ChangeAddress(VPS, address, card()),
    ]
}

/// The variants from level 8 on, in their order.
fn commands_about_guests() -> Vec<ComputeCommand> {
    let setup =
        SealedSetup { sealed: Sealed { key: SecretId::new([6; 16]), bytes: vec![7; 3] }, has_ssh_key: true };
    let (offer, name_servers) = (ImageOffer::Partitions(vec![text("acme")]), vec![[10, 1, 0, 53].into()]);
    let services = NetworkServices { name_servers: name_servers.clone(), has_nat: true };
    let (name, exclusion, pool) = (text("pbx"), BackupExclusion::Next, Some(text("main")));
    let change = NetworkChange { has_decoys: None, name_servers: Some(name_servers), has_nat: Some(false) };
    vec![
        ComputeCommand::CreateWithSetup(new_vps(), vec![VpsOption::TimeZone(text("UTC"))], setup),
        ComputeCommand::CloneWith(NewClone {
            original: VPS,
            name,
            card: card(),
            replicate: None,
            exclusion,
            is_on: false,
        }),
        ComputeCommand::Enter(VPS, GuestAccess::Shell { user: text("root") }),
        ComputeCommand::Restart(VPS),
        ComputeCommand::Snapshot(VPS, text("monday")),
        ComputeCommand::RemoveSnapshot(VPS, text("monday")),
        ComputeCommand::Rollback(POINT),
        ComputeCommand::AddImage(NewImage {
            name: text("pbx"),
            source: text("/srv/pbx"),
            host: TWO,
            pool,
            offer,
        }),
        ComputeCommand::OfferImage(text("pbx"), ImageOffer::All),
        ComputeCommand::RemoveImage(text("pbx")),
        ComputeCommand::AddNetworkWith(network("lan", "10.1.0.0/24", SYSTEM), services),
        ComputeCommand::ChangeNetwork(text("lan"), change),
    ]
}

/// The variants from level 9 on, in their order.
fn commands_about_neighbours() -> Vec<ComputeCommand> {
    let give = Some(AddressSpan { first: [10, 1, 0, 20].into(), last: [10, 1, 0, 99].into() });
    let policy = NetworkPolicy { vlan: Some(20), give, open_to: vec![text("acme")], reaches_console: true };
    let change = PolicyChange { give: Some(give), open_to: Some(Vec::new()), reaches_console: Some(false) };
    vec![
        ComputeCommand::AddNetworkWithPolicy(
            network("lan", "10.1.0.0/24", SYSTEM),
            Default::default(),
            policy,
        ),
        ComputeCommand::ChangeNetworkWithPolicy(text("lan"), NetworkChange::default(), change),
        ComputeCommand::SetQuotas(text("acme"), vec![(Resource::Servers, Some(3)), (Resource::Disk, None)]),
        ComputeCommand::SetOverbooking(150),
        ComputeCommand::ChangePool(PoolRef { host: TWO, pool: text("main") }, PoolChange::Grow(1 << 30)),
    ]
}

/// The variants from level 11 on, in their order.
fn commands_about_failovers() -> Vec<ComputeCommand> {
    let failover = FailoverPolicy { mode: FailoverMode::Automatic, max_age_seconds: Some(3_600) };
    vec![
        ComputeCommand::DefineReplication {
            schedule: geo(2),
            is_new: true,
            awaits_start_time: false,
            failover,
        },
        ComputeCommand::WhenIdle(VPS, IdleWork::Move(Some(TWO)), 1_800),
        ComputeCommand::Drain(TWO, 1_800),
        ComputeCommand::Undrain(TWO, 1_800),
    ]
}

/// One of each variant, in their order.
fn commands() -> Vec<ComputeCommand> {
    [
        commands_up_to_level_7(),
        commands_about_guests(),
        commands_about_neighbours(),
        commands_about_failovers(),
    ]
    .concat()
}

#[test]
fn no_command_changes_its_bytes_or_its_level() {
    let golden = include_str!("../../../golden/commands/compute.txt");
    let line = |command: ComputeCommand| {
        let bytes = encode_command(&command).unwrap();
        assert_eq!(decode_command(&bytes).as_ref(), Some(&command));
        let (shown, hex) = (format!("{command:?}"), bytes.iter().map(|byte| format!("{byte:02x}")));
        let name = shown.split(['(', ' ']).next().unwrap();
        format!("{} {name} {}", command.level(), hex.collect::<String>())
    };
    let waits =
        [IdleWork::Stop(Some(5)), IdleWork::Restart].map(|work| ComputeCommand::WhenIdle(VPS, work, 60));
    let reports = reports().into_iter().map(ComputeCommand::Report);
    let lines: Vec<_> = reports.chain(commands()).chain(waits).map(line).collect();
    let missing: Vec<_> = lines.iter().filter(|line| !golden.lines().any(|known| known == *line)).collect();
    assert!(
        missing.is_empty(),
        "an older leader cannot read a changed command; add a variant instead: {missing:#?}"
    );
    assert!(golden.lines().all(|known| lines.iter().any(|line| line == known)), "a command is never removed");
}

/// No variant reads the number after the last one, whatever follows it.
#[test]
fn every_command_and_report_has_a_sample() {
    let is_known = |start: &[usize]| {
        let start: Vec<u8> = start.iter().map(|number| u8::try_from(*number).unwrap()).collect();
        (0..256).any(|zeros| {
            decode_command::<ComputeCommand>(&[start.clone(), vec![0; zeros]].concat()).is_some()
        })
    };
    assert!(is_known(&[commands().len() - 1]) && !is_known(&[commands().len()]));
    assert!(is_known(&[0, reports().len() - 1]) && !is_known(&[0, reports().len()]));
}
