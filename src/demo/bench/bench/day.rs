//! The log of a cluster with the safe defaults, decided by the product's rules. Every server
//! changes between any two copies.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use anyhow::{Context, anyhow};
use cli::output;
use log_format::envelope::Envelope;
use log_format::event::{
    Actor, AttackEvent, BackupTarget, Condition, CustomerCreated, Dataset, EngineKind,
    HostCapabilities, LEVEL, LevelRaised, Limiter, Output, Pool, PoolRef, Rate, Retention, Source,
    Step, StoreKind, Template, Text, Transfer, Virtualization,
};
use log_format::ids::{CommandId, HostId, Incarnation, Origin, OriginSequence, Salt};
use log_format::time::Timestamp;
use projections::access::{Caller, HOUSEKEEPING};
use projections::cluster::chapters::{ChapterLimits, LogStats};
use projections::copies::DefaultsChange;
use projections::inventory::{Report, RoutineResult};
use projections::model::{Command, CommandBody, Compute, ComputeCommand, Decision, Model, decide};
use projections::servers::NewServer;
use serde::Serialize;
use sha2::{Digest, Sha256};

use super::{Age, Day, replay, seed};

const SERVERS_PER_HOST: u16 = 100;
/// The number of copies that a host reports at once; fewer than a real one does.
const REPORTED_AT_ONCE: usize = 25;
const ROUND: Duration = Duration::from_secs(300);
const ROUNDS_AN_HOUR: u32 = 12;
/// The time between two entries of a round.
const ENTRY_GAP: Duration = Duration::from_millis(7);
const POOL: &str = "main";
const TEMPLATE: &str = "asterisk";
/// The host that gets the log. It runs no servers.
const FIRST_HOST: HostId = HostId::new(1);

#[derive(Serialize)]
struct Written<'a> {
    servers: u16,
    entries_of_the_day: usize,
    configuration: &'a str,
}

struct Cluster {
    model: Model,
    now: Timestamp,
    log: Vec<Envelope>,
    draws: u64,
    /// Whether the events of routine copies are stored so that they expire.
    has_expiry: bool,
}

/// Writes one chapter for the set-up and one for a day. Routine copies are stored as in version
/// 0.2.0.
pub(super) fn run(day: &Day) -> anyhow::Result<()> {
    let servers = day.servers;
    let rounds = day.hours * ROUNDS_AN_HOUR;
    let start = seed::now().before(ROUND * (rounds + 23));
    let mut cluster = Cluster {
        model: Model::default(),
        now: start,
        log: Vec::new(),
        draws: 0,
        has_expiry: false,
    };
    cluster.set_up(servers, day.customers)?;
    cluster.cut_chapter()?;
    let entries_before = cluster.log.len();
    for round in 0..rounds {
        cluster.now = cluster.now.max(start.after(ROUND * (round + 23)));
        cluster.do_due_work()?;
    }
    cluster.cut_chapter()?;
    let entries_of_the_day = cluster.log.len() - entries_before;
    let configuration = seed::write_host(&day.data, cluster.log.into_iter())?;
    output::merge_into_result(&Written {
        servers,
        entries_of_the_day,
        configuration: &configuration.to_string_lossy(),
    });
    println!(
        "{entries_of_the_day} entries in a day: palisade serve --config {}",
        configuration.display()
    );
    Ok(())
}

/// Writes several days with the usual chapters. In each round one address attacks, and each hour a
/// user blocks one.
pub(super) fn run_days(age: &Age) -> anyhow::Result<()> {
    let servers = age.servers;
    let rounds = age.days * 24 * ROUNDS_AN_HOUR;
    let start = seed::now().before(ROUND * (rounds + 23));
    let mut cluster = Cluster {
        model: Model::default(),
        now: start,
        log: Vec::new(),
        draws: 0,
        has_expiry: true,
    };
    cluster.set_up(servers, 0)?;
    cluster.cut_chapter()?;
    let set_up_entries = std::mem::take(&mut cluster.log);
    let mut result = Ok(());
    let mut written = 0;
    let days = (0..rounds).map_while(|round| {
        cluster.now = cluster.now.max(start.after(ROUND * (round + 23)));
        result = cluster.simulate_round(round);
        written += cluster.log.len();
        result.is_ok().then(|| std::mem::take(&mut cluster.log))
    });
    let configuration =
        seed::write_host(&age.data, set_up_entries.into_iter().chain(days.flatten()))?;
    result?;
    let entries_of_the_day = written / usize::try_from(age.days)?;
    output::merge_into_result(&Written {
        servers,
        entries_of_the_day,
        configuration: &configuration.to_string_lossy(),
    });
    println!(
        "{entries_of_the_day} entries a day: palisade serve --config {}",
        configuration.display()
    );
    Ok(())
}

/// Generates bytes that compress no better than random ones.
fn pseudo_random_bytes(count: &mut u64) -> [u8; 16] {
    *count += 1;
    Sha256::digest(count.to_be_bytes())
        .first_chunk()
        .copied()
        .unwrap_or_default()
}

fn capabilities() -> HostCapabilities {
    let engine = EngineKind::Lxc;
    let kind = StoreKind::Btrfs;
    HostCapabilities {
        engines: vec![(engine, None)],
        stores: vec![(kind, None)],
        virtualization: Virtualization::CpuFlagMissing,
        templates: vec![Template {
            name: TEMPLATE.to_owned(),
            engine,
            about: String::new(),
            missing_prerequisite: None,
        }],
        pools: vec![Pool {
            name: POOL.to_owned(),
            kind,
            location: String::new(),
            missing_prerequisite: None,
        }],
    }
}

impl Cluster {
    fn state(&self) -> &Compute {
        self.model.compute()
    }

    /// Returns whether the command has made an entry.
    fn submit(&mut self, host: HostId, id: CommandId, body: CommandBody) -> anyhow::Result<bool> {
        self.submit_as(Caller::SYSTEM, host, id, body)
    }

    fn submit_as(
        &mut self,
        by: Caller,
        host: HostId,
        id: CommandId,
        body: CommandBody,
    ) -> anyhow::Result<bool> {
        let origin = Origin {
            host,
            incarnation: Incarnation::new(1),
            sequence: OriginSequence::new(0),
        };
        let command = Command {
            id,
            origin,
            observed_at: self.now,
            by,
            body,
        };
        let events = match decide(&self.model, &command, self.now)
            .map_err(|refusal| anyhow!("{refusal}"))?
        {
            Decision::Events(events) if !events.is_empty() => events,
            Decision::Events(_) | Decision::AlreadyApplied { .. } => return Ok(false),
        };
        let envelope = command.envelope(events, &self.model, self.now, &mut || {
            if self.has_expiry {
                Salt::new(pseudo_random_bytes(&mut self.draws))
            } else {
                Salt::default()
            }
        });
        self.model.evolve(self.model.applied().next(), &envelope);
        self.log.push(envelope);
        self.now = self
            .now
            .after(ENTRY_GAP + Duration::from_nanos(self.random_number().into()));
        Ok(true)
    }

    /// Any number below sixteen million.
    fn random_number(&mut self) -> u32 {
        let [first, second, third, ..] = pseudo_random_bytes(&mut self.draws);
        u32::from_be_bytes([0, first, second, third])
    }

    fn submit_user_command(&mut self, command: ComputeCommand) -> anyhow::Result<bool> {
        let id = CommandId::new(pseudo_random_bytes(&mut self.draws));
        self.submit(FIRST_HOST, id, CommandBody::compute(command))
    }

    fn report(&mut self, host: HostId, report: Report) -> anyhow::Result<bool> {
        self.submit(
            host,
            HOUSEKEEPING,
            CommandBody::compute(ComputeCommand::Report(report)),
        )
    }

    fn cut_chapter(&mut self) -> anyhow::Result<bool> {
        self.submit(
            FIRST_HOST,
            HOUSEKEEPING,
            CommandBody::CutChapter {
                last: self.model.applied(),
            },
        )
    }

    fn set_up(&mut self, servers: u16, customers: u16) -> anyhow::Result<()> {
        self.submit(
            FIRST_HOST,
            HOUSEKEEPING,
            CommandBody::RaiseLevel(LevelRaised { level: LEVEL }),
        )?;
        for host in (2..=1 + servers.div_ceil(SERVERS_PER_HOST).max(3))
            .map(|number| HostId::new(number.into()))
        {
            let name = Text::new(format!("host{host}").as_bytes());
            self.submit(
                FIRST_HOST,
                HOUSEKEEPING,
                CommandBody::EnrolHost {
                    host,
                    name,
                    addresses: Vec::new(),
                    peer: None,
                },
            )?;
            self.report(
                host,
                Report::Capabilities {
                    capabilities: Some(capabilities()),
                    lease_seconds: 15,
                },
            )?;
        }
        let place = PoolRef {
            host: self
                .state()
                .inventory()
                .engine_hosts()
                .next()
                .context("no host has a pool")?,
            pool: POOL.to_owned(),
        };
        let retention = Retention {
            last: 1,
            daily: 0,
            weekly: 0,
            monthly: 0,
        };
        self.submit_user_command(ComputeCommand::AddDataset(Dataset {
            name: "vault".to_owned(),
            place,
            retention,
            tests_each_backup: false,
        }))?;
        let backup = Some(BackupTarget::Dataset("vault".to_owned()));
        self.submit_user_command(ComputeCommand::SetDefaults(DefaultsChange {
            backup,
            ..DefaultsChange::default()
        }))?;
        let customer = |number| format!("customer{number}");
        for customer in (0..customers).map(customer) {
            let id = CommandId::new(pseudo_random_bytes(&mut self.draws));
            self.submit(
                FIRST_HOST,
                id,
                CommandBody::account(CustomerCreated { customer }),
            )?;
        }
        for number in 0..servers {
            let mut new = NewServer::named(
                &format!("pbx{number}"),
                Source::Template(TEMPLATE.to_owned()),
            );
            new.customer = number.checked_rem(customers).map(customer);
            self.submit_user_command(ComputeCommand::CreateAnywhere {
                server: new,
                options: Vec::new(),
                setup: None,
            })?;
            self.do_tasks()?;
        }
        for (server, generation, host) in Vec::from_iter(
            self.state()
                .inventory()
                .servers()
                .map(|server| (server.id, server.generation, server.place.host)),
        ) {
            self.report(
                host,
                Report::Condition {
                    server,
                    generation,
                    condition: Condition::Running(None),
                },
            )?;
        }
        // First copies run one at a time, so that the leader need not search for free hosts.
        while self.report(FIRST_HOST, Report::Due)? {
            self.do_tasks()?;
        }
        self.do_due_work()
    }

    /// One round of an ordinary day.
    fn simulate_round(&mut self, round: u32) -> anyhow::Result<()> {
        if self
            .model
            .due_cut(self.now, &ChapterLimits::default(), &LogStats::default())
            .is_some()
        {
            self.cut_chapter()?;
        }
        let source = |first: u8| IpAddr::V4(Ipv4Addr::from(u32::from(first) << 24 | round));
        self.submit(FIRST_HOST, HOUSEKEEPING, CommandBody::ExpireBlocks)?;
        let id = CommandId::new(pseudo_random_bytes(&mut self.draws));
        self.submit(
            FIRST_HOST,
            id,
            CommandBody::Observe(AttackEvent::Observed(replay::sample_attack(source(20)))),
        )?;
        if round.is_multiple_of(ROUNDS_AN_HOUR) {
            let by = Actor::Administrator(Text::new(b"ana"));
            let id = CommandId::new(pseudo_random_bytes(&mut self.draws));
            let block = CommandBody::BlockAddress {
                source: source(23),
                seconds: Some(3_600),
                note: Text::default(),
            };
            self.submit_as(by.into(), FIRST_HOST, id, block)?;
        }
        self.do_due_work()
    }

    /// Does all that is due, as the leader and the hosts would.
    fn do_due_work(&mut self) -> anyhow::Result<()> {
        loop {
            let entries_before = self.log.len();
            while self.report(FIRST_HOST, Report::Due)? {}
            self.do_tasks()?;
            for host in Vec::from_iter(self.state().inventory().engine_hosts()) {
                self.do_routines(host)?;
            }
            for host in Vec::from_iter(self.state().inventory().engine_hosts()) {
                self.clean(host)?;
            }
            if self.log.len() == entries_before {
                return Ok(());
            }
        }
    }

    fn do_tasks(&mut self) -> anyhow::Result<()> {
        let next = |state: &Compute| {
            state
                .inventory()
                .open_tasks()
                .find_map(|task| Some((task.id, task.host(), task.step()?)))
        };
        while let Some((task, host, step)) = next(self.state()) {
            let bytes = self.random_number().into();
            let millis = u64::from(self.random_number() % 2_000);
            let rate = Rate {
                bytes,
                millis,
                busy_millis: millis,
                limiter: Limiter::TooLittleData,
            };
            let sent = Output::Sent(Transfer {
                base: None,
                fallback: None,
                resumed_from: 0,
                rate,
            });
            let result = Ok(if step == Step::Send {
                sent
            } else {
                Output::Done
            });
            anyhow::ensure!(
                self.report(
                    host,
                    Report::Step {
                        task,
                        step,
                        failures: 0,
                        result
                    }
                )?,
                "a task stays at {step:?}"
            );
        }
        Ok(())
    }

    fn do_routines(&mut self, host: HostId) -> anyhow::Result<()> {
        let routines = Vec::from_iter(
            self.state()
                .copies()
                .routines()
                .filter(|(_, routine)| routine.from.host == host)
                .map(|(id, routine)| (id, routine.run)),
        );
        self.report(
            host,
            Report::Routines(
                routines
                    .iter()
                    .map(|(id, run)| (*id, *run, RoutineResult::Changed))
                    .collect(),
            ),
        )?;
        for chunk in routines.chunks(REPORTED_AT_ONCE) {
            let results = chunk
                .iter()
                .map(|(id, run)| {
                    (
                        *id,
                        *run,
                        RoutineResult::Copied(self.random_number().into()),
                    )
                })
                .collect();
            self.report(host, Report::Routines(results))?;
        }
        Ok(())
    }

    fn clean(&mut self, host: HostId) -> anyhow::Result<()> {
        let leftovers = self
            .state()
            .inventory()
            .leftovers()
            .map(|(leftover, _)| leftover)
            .filter(|leftover| leftover.place.host == host);
        let (spent, others): (Vec<_>, Vec<_>) = leftovers
            .cloned()
            .partition(|leftover| self.state().copies().is_spent(leftover));
        for chunk in spent.chunks(REPORTED_AT_ONCE) {
            self.report(host, Report::SpentRemoved(chunk.to_vec()))?;
        }
        for leftover in others {
            self.report(
                host,
                Report::Cleared {
                    leftover,
                    is_kept: false,
                },
            )?;
        }
        Ok(())
    }
}
