//! Opens the stored data of an earlier version.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use log_format::disk::StdDisk;
use log_format::event::{
    Actor, Event, LEVEL, OLDEST_LEVEL, Output, PoolRef, Step, TaskKind, TaskPlanned, TaskStarted,
    TaskStepDone,
};
use log_format::ids::{CommandId, HostId, LogIndex, TaskId};
use log_format::verify::{self, LogView};
use projections::inventory::Task;
use projections::model::Model;

use crate::cluster::free_address;
use crate::support::{KilledOnDrop, Scratch, output_of, wait_until};
use crate::wire_cluster::binary;

/// An address that appears in no archive.
const NEW_ATTACKER: &str = "203.0.113.249";

/// Unpacks a host of an earlier version and gives it free addresses.
pub(crate) fn unpack(archive: &str, into: &Path) -> PathBuf {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("data")
        .join(archive);
    output_of(
        Command::new("tar")
            .arg("-xzf")
            .arg(archive)
            .arg("-C")
            .arg(into),
    );
    let config = into.join("palisade.toml");
    let text = fs::read_to_string(&config).unwrap();
    let text = text.replace("127.0.0.1:29461", &free_address().to_string());
    let text = text.replace("127.0.0.1:8443", &free_address().to_string());
    fs::write(&config, text).unwrap();
    config
}

#[test]
fn a_data_directory_of_format_1_opens_completely() {
    assert_opens_completely("format-1.tar.gz", &[]);
}

#[test]
fn a_data_directory_of_format_2_opens_completely() {
    assert_opens_completely("format-2.tar.gz", &["EndpointNamed", "HostModeSet"]);
}

#[test]
fn a_data_directory_of_format_3_opens_completely() {
    assert_opens_completely(
        "format-3.tar.gz",
        &[
            "LevelRaised",
            "SignedIn",
            "SignInsFailed",
            "SessionsEnded",
            "ChangeRequested",
        ],
    );
}

#[test]
fn a_data_directory_of_format_4_opens_completely() {
    assert_opens_completely(
        "format-4.tar.gz",
        &[
            "RoleDefined",
            "UserCreated",
            "TotpEnrolled",
            "ApiTokenCreated",
            "RequestNoted",
        ],
    );
}

#[test]
fn a_data_directory_of_format_5_opens_completely() {
    assert_opens_completely(
        "format-5.tar.gz",
        &[
            "MailServerSet",
            "NotificationsSet",
            "MailChosen",
            "MessageSent",
            "MessageFailed",
            "LicenseApplied",
        ],
    );
}

#[test]
fn a_data_directory_of_format_6_opens_completely() {
    assert_opens_completely(
        "format-6.tar.gz",
        &[
            "HostSurveyed",
            "NetworkDefined",
            "VpsAdded",
            "VpsChanged",
            "JobEnded",
            "RunClaimed",
            "PointKept",
        ],
    );
}

/// The steps of a new task are in the log, so a later version can add one and change no old task.
#[test]
fn a_move_gets_a_further_step_and_format_6_folds_to_the_same_tasks_and_epochs() {
    let folder = Scratch::new("upgrade");
    unpack("format-6.tar.gz", folder.path());
    let log = LogView::open(&StdDisk, &folder.path().join("data")).unwrap();
    let mut model = Model::default();
    let mut last = None;
    for entry in log.entries(LogIndex::new(1)).map(Result::unwrap) {
        if let Some(envelope) = verify::decode(&entry).unwrap() {
            model.evolve(entry.index, last.insert(envelope));
        }
    }
    let tasks = |model: &Model| -> Vec<String> {
        let line = |task: &Task| {
            let done: Vec<_> = task.done.iter().map(|done| done.step.name()).collect();
            format!(
                "{} in epoch {}: {}",
                task.work.name(),
                task.epoch,
                done.join(" ")
            )
        };
        model.compute().inventory().tasks().map(line).collect()
    };
    let before = tasks(&model);
    assert_eq!(before, FORMAT_6_TASKS);

    let server = model
        .compute()
        .inventory()
        .servers()
        .next()
        .unwrap()
        .clone();
    let task = TaskId::new([7; 16]);
    let work = TaskKind::Move {
        to: PoolRef {
            host: HostId::new(2),
            ..server.place.clone()
        },
    };
    let steps = vec![
        Step::Snapshot,
        Step::Send,
        Step::Try,
        Step::Stop,
        Step::LastSnapshot,
    ];
    let mut fold = |event: Event| {
        let entry = last.as_mut().unwrap();
        entry.events.truncate(1);
        entry.events[0].event = event;
        entry.command = CommandId::new([model.applied().get().to_le_bytes()[0]; 16]);
        model.evolve(model.applied().next(), entry);
        (
            model.compute().inventory().task(task).unwrap().step(),
            model.compute().inventory().server(server.id).unwrap().epoch,
        )
    };
    fold(
        TaskStarted {
            task,
            subject: Some(server.subject()),
            at: server.place.clone(),
            work,
            by: Actor::System,
        }
        .into(),
    );
    fold(
        TaskPlanned {
            task,
            steps: steps.clone(),
            cause: None,
        }
        .into(),
    );
    let due = steps[..3].iter().map(|step| {
        fold(
            TaskStepDone {
                task,
                step: *step,
                output: Output::Done,
            }
            .into(),
        )
    });
    let expected = [
        (Step::Send, server.epoch),
        (Step::Try, server.epoch),
        (Step::Stop, server.epoch.next()),
    ];
    assert_eq!(
        due.collect::<Vec<_>>(),
        expected.map(|(step, epoch)| (Some(step), epoch))
    );
    assert_eq!(tasks(&model)[1..], before);
}

/// The tasks as commit ab02513d wrote them, newest first.
const FORMAT_6_TASKS: [&str; 4] = [
    "backup in epoch 1: snapshot send",
    "clone in epoch 1: snapshot make_volume",
    "create in epoch 1: make_volume",
    "make_pool in epoch 1: make_pool",
];

#[test]
fn a_data_directory_of_format_7_opens_completely() {
    assert_opens_completely(
        "format-7.tar.gz",
        &[
            "BridgeObserved",
            "NetworkClassified",
            "PointLost",
            "PointMeasured",
            "PointChecked",
            "SlotsReset",
        ],
    );
}

#[test]
fn a_data_directory_of_format_8_opens_completely() {
    assert_opens_completely("format-8.tar.gz", &["StandingSeen", "StandingRemoved"]);
}

#[test]
fn a_data_directory_of_format_9_opens_completely() {
    assert_opens_completely(
        "format-9.tar.gz",
        &["options=[cpus/1.5]", "eth0/fd00:9::2,eth1/10.99.0.5"],
    );
}

#[test]
fn a_data_directory_of_format_10_opens_completely() {
    assert_opens_completely(
        "format-10.tar.gz",
        &[
            "ImageDefined",
            "NetworkServicesSet",
            "GuestSetupSealed",
            "VpsEntered",
            "step=replace_volume",
        ],
    );
}

#[test]
fn a_data_directory_of_format_11_opens_completely() {
    let limits = [
        "QuotasSet",
        "CapacityMeasured",
        "OverbookingSet",
        "NetworkPolicySet",
        "PacketsFiltered",
    ];
    assert_opens_completely(
        "format-11.tar.gz",
        &[&limits[..], &["work=grow_pool"]].concat(),
    );
}

#[test]
fn a_data_directory_of_format_12_opens_completely() {
    assert_opens_completely(
        "format-12.tar.gz",
        &[
            "AlertsRaised",
            "AlertSilenced",
            "AlertsEnded",
            "work=restart",
        ],
    );
}

#[test]
fn a_data_directory_of_format_13_opens_completely() {
    let kinds = ["FailoverSet", "LeaseTermsSet", "JobDeadlineSet", "DrainSet"];
    assert_opens_completely(
        "format-13.tar.gz",
        &[&kinds[..], &["work=stop", "priority/900"]].concat(),
    );
}

#[test]
fn a_data_directory_of_format_14_opens_completely() {
    let kinds = ["RepositoryDefined", "StateBackedUp", "SiteDefined"];
    assert_opens_completely(
        "format-14.tar.gz",
        &[&kinds[..], &["work=import", "access=export", "step=upload"]].concat(),
    );
}

#[test]
fn a_data_directory_of_format_15_opens_completely() {
    let lists = [
        "PartitionListed",
        "PartitionDelisted",
        "PartitionUnblocked",
        "UnblockEnded",
        "PartitionCountriesSet",
    ];
    let others = [
        "PartitionSuspended",
        "PartitionResumed",
        "NetworkOffered",
        "UsageRecorded",
    ];
    assert_opens_completely("format-15.tar.gz", &[&lists[..], &others].concat());
}

#[test]
fn a_data_directory_of_format_16_opens_completely() {
    assert_opens_completely("format-16.tar.gz", &["iso/", "access=password"]);
}

#[test]
fn a_data_directory_of_format_17_opens_completely() {
    assert_opens_completely(
        "format-17.tar.gz",
        &[
            "oauth=microsoft",
            "MessageDeferred",
            "SessionsUsed",
            "HostVersionsReported",
        ],
    );
}

#[test]
fn a_data_directory_of_format_18_opens_completely() {
    assert_opens_completely(
        "format-18.tar.gz",
        &[
            "DefaultsSet",
            "NetworkRoutingSet",
            "PartitionDescribed",
            "AcmeSet",
            "CertificateIssued",
        ],
    );
}

#[test]
fn a_data_directory_of_format_19_opens_completely() {
    assert_opens_completely(
        "format-19.tar.gz",
        &[
            "NetworkFenceSet",
            "UpdateDefined",
            "VpsKept",
            "VpsUndeleted",
            "PartitionKept",
        ],
    );
}

#[test]
fn a_data_directory_of_format_20_opens_completely() {
    assert_opens_completely(
        "format-20.tar.gz",
        &[
            "ChoicesFound",
            "UrlSealed",
            "HomeCountrySet",
            "EncryptionSet",
        ],
    );
}

/// Opens an archive and gives its host a new command. Each archive has the events of the one
/// before, and `more`.
fn assert_opens_completely(archive: &str, more: &[&str]) {
    let folder = Scratch::new("upgrade");
    let config = unpack(archive, folder.path());
    let palisade = |arguments: &[&str]| {
        let output = Command::new(binary())
            .args(arguments)
            .arg("--config")
            .arg(&config)
            .output()
            .unwrap();
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    // Read before the host runs, because it may erase old attacks.
    let data = folder.path().join("data");
    let log_of = |subcommand: &str| {
        Command::new(binary())
            .args(["log", subcommand, "--data"])
            .arg(&data)
            .output()
            .unwrap()
    };
    let dump = String::from_utf8_lossy(&log_of("dump").stdout).into_owned();
    for event in [
        "AddressBlocked",
        "AddressReleased",
        "AddressDenied",
        "AddressAllowed",
        "AttackObserved",
    ]
    .iter()
    .chain(more)
    {
        assert!(dump.contains(event), "{event}: {dump}");
    }
    let log = fs::File::create(folder.path().join("log")).unwrap();
    let serve = Command::new(binary())
        .arg("serve")
        .arg("--config")
        .arg(&config)
        .stderr(log)
        .spawn();
    let host = KilledOnDrop(serve.unwrap());
    wait_until("the host leads", || {
        palisade(&["cluster", "status"]).contains("leader")
    });
    let blocks = palisade(&["blocks"]);
    assert!(blocks.contains("198.51.100.0/24"), "{blocks}");
    assert!(
        !blocks.contains("203.0.113.51"),
        "it was released: {blocks}"
    );
    assert!(palisade(&["explain", "192.0.2.7"]).contains("is allowed"));
    assert!(palisade(&["settings", "show"]).contains("rule dns: observe"));
    palisade(&["block", NEW_ATTACKER]);
    assert!(
        palisade(&["blocks"]).contains(NEW_ATTACKER),
        "the host takes no new command"
    );
    drop(host);
    let dump = String::from_utf8_lossy(&log_of("dump").stdout).into_owned();
    // The leader goes straight to its own level if it has received its own report by then.
    let raised = [OLDEST_LEVEL, LEVEL]
        .iter()
        .find_map(|level| dump.find(&format!("level={level}")));
    let blocked = dump.find(NEW_ATTACKER);
    assert!(
        raised.is_some() && raised < blocked,
        "the level is not raised before the command of {archive}"
    );
    assert!(log_of("verify").status.success(), "the log is not valid");
}
