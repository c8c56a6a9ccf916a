//! Live moves between two engine services. The test carries their frames, so it can inject a fault
//! at each of their messages.

use std::io::Read;
use std::net::Shutdown;
use std::process::Command;
use std::sync::Mutex;
use std::thread;

use engine_protocol::session::{Frame, HEAD_BYTES, SessionRequest};
use engine_protocol::{
    EngineRequest, EngineResponse, Hardware, MigrationRequest, MigrationSession, RunConfig,
};
use log_format::event::{ProblemCode, ServerOption, StoreKind};

use crate::host::{
    Host, POOL, epoch_token, epoch_token_in, image, make, output_of, require_root, server,
    wait_until,
};
use crate::machines::disk_of;
use crate::session::Session;
use crate::small_machine::{count, has_counted, is_running, make_counter};

/// The first bytes of the frames with which the steps of a move begin: the description, the
/// target's consent, the disk, its end, the memory, the target's receipt, and the source's `Go`.
const STEPS: [&[u8]; 7] = [
    b"\0{\"Hardware",
    b"\0\"Ready",
    b"\x02",
    b"\0\"Mirrored",
    b"\x03",
    b"\0\"Loaded",
    b"\0{\"Go",
];

#[derive(Debug, Clone, Copy)]
enum Disruption {
    Cut,
    SourceService,
    TargetService,
    TargetQemu,
}

/// Two hosts, of which the first has the machine.
struct Pair {
    hosts: [Host; 2],
    epoch: u64,
    /// The mark of the machine's only boot.
    boot: u64,
}

fn kill(process: &str) {
    output_of(Command::new("sh").args(["-c", "kill -9 $0", process]));
}

/// Waits until the machine's counter advances, and returns the mark of its boot.
fn wait_for_counter(host: &Host) -> u64 {
    let mut last = None;
    wait_until("the machine counts", || {
        has_counted(&host.folder(1), &mut last)
    });
    last.unwrap().1
}

impl Pair {
    fn new() -> Self {
        let hosts = [(); 2].map(|()| Host::new(StoreKind::Qcow2));
        hosts[0].ok(make(
            epoch_token(1),
            image(&make_counter(&hosts[0].scratch.0)[0]),
            None,
        ));
        hosts[0].ok(EngineRequest::Start(
            epoch_token(1),
            RunConfig {
                memory_bytes: 32 << 20,
                ..hosts[0].definition(1)
            },
        ));
        Self {
            boot: wait_for_counter(&hosts[0]),
            hosts,
            epoch: 2,
        }
    }

    fn hardware(&self) -> Hardware {
        let json = self.hosts[0]
            .run_session(
                SessionRequest::Migration(MigrationSession::Describe(server(1))),
                b"",
            )
            .bytes();
        serde_json::from_slice(&json).unwrap()
    }

    /// Carries the frames of a move. `disrupt` is called before the first frame that begins with
    /// `step` is handed on, and returns whether the connection goes on.
    fn relay(&self, step: &[u8], disrupt: impl FnOnce() -> bool + Send) {
        let epoch_token = epoch_token_in(1, self.epoch);
        let definition = self.hosts[1].definition(1).into();
        let source = self.hosts[0]
            .open_session(SessionRequest::Migration(MigrationSession::Send(
                epoch_token,
            )))
            .unwrap();
        let target = self.hosts[1]
            .open_session(SessionRequest::Migration(MigrationSession::Receive(
                epoch_token,
                definition,
            )))
            .unwrap();
        let disrupt = Mutex::new(Some(disrupt));
        let forward = |from: &Session, to: &Session| {
            while let Some(Frame::Data(bytes)) = next_frame(from) {
                if bytes.starts_with(step)
                    && disrupt
                        .lock()
                        .unwrap()
                        .take()
                        .is_some_and(|disrupt| !disrupt())
                {
                    drop(from.0.shutdown(Shutdown::Both));
                    break;
                }
                to.send(Frame::Data(bytes));
            }
            drop(to.0.shutdown(Shutdown::Write));
        };
        thread::scope(|scope| {
            scope.spawn(|| forward(&source, &target));
            forward(&target, &source);
        });
        assert!(
            disrupt.into_inner().unwrap().is_none(),
            "the move has not come to {}",
            step.escape_ascii()
        );
    }

    /// Does what the log does after a move, and returns whether the machine has arrived.
    fn conclude(&mut self) -> bool {
        let runs = |pair: &Self| {
            pair.hosts
                .each_ref()
                .map(|host| is_running(&host.folder(1)))
        };
        assert_ne!(runs(self), [true, true]);
        let answer = self.hosts[1].ok(EngineRequest::Migration(MigrationRequest::Conclude(
            epoch_token_in(1, self.epoch + 1),
        )));
        let has_arrived = answer != EngineResponse::Arrived(None);
        if has_arrived {
            let late =
                EngineRequest::Start(epoch_token_in(1, self.epoch), self.hosts[0].definition(1));
            self.hosts[0].refuses(late, ProblemCode::EngineFailed, "stays paused");
            self.hosts.reverse();
        }
        assert!(!runs(self)[1]);
        self.hosts[1].ok(EngineRequest::Wipe(epoch_token_in(1, self.epoch + 1)));
        self.epoch += 2;
        self.hosts[0].ok(EngineRequest::Start(
            epoch_token_in(1, self.epoch),
            self.hosts[0].definition(1),
        ));
        assert_eq!(
            wait_for_counter(&self.hosts[0]),
            self.boot,
            "the machine has booted again"
        );
        assert_eq!(count(&self.hosts[1].folder(1)), None);
        self.epoch += 1;
        has_arrived
    }

    fn move_with_disruption(&mut self, step: &[u8], disruption: Disruption) -> bool {
        let [source, target] = &self.hosts;
        self.relay(step, || {
            match disruption {
                Disruption::Cut => return false,
                Disruption::SourceService => kill(&source.service_id()),
                Disruption::TargetService => kill(&target.service_id()),
                Disruption::TargetQemu => kill(&target.process(1, "qemu.pid")),
            }
            true
        });
        match disruption {
            Disruption::SourceService => self.hosts[0].start_engine_service(&[]),
            Disruption::TargetService => self.hosts[1].start_engine_service(&[]),
            Disruption::Cut | Disruption::TargetQemu => {}
        }
        // Before it has sent `Go`, the source needs neither the target nor the log to go on.
        let may_have_sent_go = step == STEPS[6]
            || (step == STEPS[5]
                && matches!(
                    disruption,
                    Disruption::TargetService | Disruption::TargetQemu
                ));
        if !may_have_sent_go {
            wait_for_counter(&self.hosts[0]);
        }
        let has_arrived = self.conclude();
        println!(
            "{disruption:?} at {}: arrived {has_arrived}",
            step.escape_ascii()
        );
        has_arrived
    }

    fn move_without_a_fault(&mut self) {
        self.relay(STEPS[6], || true);
        assert!(self.conclude());
    }
}

fn next_frame(session: &Session) -> Option<Frame> {
    let mut head = [0; HEAD_BYTES];
    (&session.0).read_exact(&mut head).ok()?;
    let (kind, length) = Frame::read_head(head)?;
    let mut body = vec![0; length];
    (&session.0).read_exact(&mut body).ok()?;
    Frame::from_parts(kind, body).inspect(|frame| {
        if let Frame::Failed(problem) = frame {
            println!("{problem}");
        }
    })
}

#[test]
fn a_machine_moves_live_or_goes_on_at_its_source() {
    require_root!();
    let mut pair = Pair::new();
    let noise = pair.hosts[0].scratch.0.join("counter.raw");
    what_does_not_fit_is_refused(&pair);
    assert!(!pair.move_with_disruption(STEPS[2], Disruption::Cut));
    assert!(!pair.move_with_disruption(STEPS[5], Disruption::SourceService));
    assert!(!pair.move_with_disruption(STEPS[6], Disruption::TargetService));
    assert!(pair.move_with_disruption(STEPS[6], Disruption::SourceService));
    pair.move_without_a_fault();
    let compare = r#"qemu-img dd -U -f qcow2 -O raw bs=1M if="$1" of="$0.moved"; cmp -i 1024 "$0" "$0.moved""#;
    output_of(
        Command::new("sh")
            .args(["-ec", compare])
            .arg(noise)
            .arg(disk_of(&pair.hosts[0], 1)),
    );
}

fn what_does_not_fit_is_refused(pair: &Pair) {
    let target = &pair.hosts[1];
    let good = pair.hardware();
    let check = |hardware: Hardware| {
        EngineRequest::Migration(MigrationRequest::Check(POOL.to_owned(), hardware.into()))
    };
    target.ok(check(good.clone()));
    let invalid_definition = RunConfig {
        name: "a b".to_owned(),
        options: vec![ServerOption::Uefi(true)],
        ..good.definition.clone()
    };
    for (hardware, expected) in [
        (
            Hardware {
                version: (99, 1),
                ..good.clone()
            },
            "older than the machine's, 99.1",
        ),
        (
            Hardware {
                address_bits: good.address_bits.map(|bits| bits + 12),
                ..good.clone()
            },
            "physical addresses of",
        ),
        (
            Hardware {
                machine_type: "none,a=b".to_owned(),
                ..good.clone()
            },
            "machine type 'none,a=b'",
        ),
        (
            Hardware {
                is_emulated: !good.is_emulated,
                ..good.clone()
            },
            "under emulation",
        ),
        (
            Hardware {
                vendor: "Other".to_owned(),
                ..good.clone()
            },
            "the machine's is 'Other'",
        ),
        (
            Hardware {
                features: vec!["avx512-4vnniw".to_owned()],
                ..good.clone()
            },
            "lacks avx512-4vnniw",
        ),
        (
            Hardware {
                definition: invalid_definition,
                ..good.clone()
            },
            "not a host name",
        ),
    ] {
        target.refuses(check(hardware), ProblemCode::Invalid, expected);
    }
    target.refuses(
        check(Hardware {
            data_bytes: u64::MAX,
            ..good
        }),
        ProblemCode::NoSpace,
        "does not fit",
    );
}

#[test]
#[ignore = "moves a machine thirty times"]
fn each_side_is_killed_or_cut_off_at_each_message_and_the_machine_runs_once() {
    require_root!();
    let mut pair = Pair::new();
    for step in STEPS {
        for disruption in [
            Disruption::Cut,
            Disruption::SourceService,
            Disruption::TargetService,
            Disruption::TargetQemu,
        ] {
            // The target starts its QEMU once it has the description.
            if step != STEPS[0] || !matches!(disruption, Disruption::TargetQemu) {
                let must_arrive =
                    step == STEPS[6] && matches!(disruption, Disruption::SourceService);
                assert_eq!(pair.move_with_disruption(step, disruption), must_arrive);
            }
        }
    }
    pair.move_without_a_fault();
}
