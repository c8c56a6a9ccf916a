//! A cluster that is recovered from a backup of its state equals the lost one.

use std::collections::BTreeSet;
use std::convert::Infallible;

use log_format::envelope::{Envelope, Recorded};
use log_format::seal::Seal;
use projections::audit::{Entry, Filter, Index, Log, Query, Reader, Record, Span};
use projections::model::backup as state;
use projections::model::backup::Collector;

use crate::compute::*;
use crate::world::list;

const DAY: u64 = 86_400;
const SEEDS: std::ops::Range<u64> = 0..12;
const STEPS: usize = 120;
const CUSTOMERS: [&str; 2] = ["acme", "bolt"];

/// The fields in which a recovered cluster may differ, each as the suffix of its path. All other
/// fields are compared, including those that are added later.
const LOST: &[&str] = &[
    // The log itself, and its hosts.
    "hosts",
    "host",
    "place",
    "chapters",
    "dedupe",
    "edits",
    "sessions",
    "applied",
    "revision",
    "leases",
    "first_unrecorded",
    "index",
    "log_time",
    "names.until",
    "capacities.hosts",
    // Servers, their data, and the work on them.
    "inventory.servers",
    "copies.deleted",
    "inventory.tasks",
    "inventory.open",
    "inventory.ended",
    "inventory.points",
    "copies.facts",
    "inventory.leftovers",
    "networks.retired",
    "customers.holders",
    "copies.routines",
    "inventory.derived",
    "networks.by_network",
    "failover.stages_due",
    "copies.kept_servers",
    "customers.servers",
    "customers.owned",
    "copies.remembered",
    "customer_limits.of_servers",
    "outages.open",
    "runs",
    "copied_to",
    "endpoints",
    // What the new cluster finds out again.
    "repositories.expired",
    "needs_tidying",
    "tidied_at",
    "state_due_at",
    "checks",
    // Personal data of a removed customer.
    "customers.settings.description",
];

/// `SplitMix64`.
pub(in crate::compute) struct Prng(pub(in crate::compute) u64);

impl Prng {
    pub(in crate::compute) fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }

    pub(in crate::compute) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(self.below(choices.len() as u64)).unwrap()].clone()
    }

    fn one_to_three(&mut self) -> u8 {
        u8::try_from(self.below(3)).unwrap() + 1
    }

    fn network(&mut self) -> ipnet::IpNet {
        format!("203.0.113.{}/32", self.one_to_three())
            .parse()
            .unwrap()
    }
}

fn random_customer_command(prng: &mut Prng, state: &Compute, name: &str) -> CustomerCommand {
    let removal = state
        .customers()
        .kept_customers()
        .rfind(|kept| kept.name == name)
        .map(|kept| kept.removed_at);
    match (prng.below(12), removal) {
        (0..=2, Some(at)) => CustomerCommand::Undelete {
            removed_at: at,
            new_name: None,
        },
        (3, Some(at)) => CustomerCommand::Purge(Some(at)),
        (0 | 4, _) => CustomerCommand::Remove,
        (1 | 5, _) => CustomerCommand::Suspend("toll fraud".to_owned()),
        (2 | 6, _) => CustomerCommand::Resume,
        (7, _) => CustomerCommand::SetLimits(vec![ServerOption::Processes(
            500 * u32::from(prng.one_to_three()),
        )]),
        (8, _) => CustomerCommand::Delist {
            list: AddressList::Deny,
            networks: vec![prng.network()],
        },
        (9, _) => CustomerCommand::Describe(DescriptionChange {
            note: Some(format!("note {}", prng.one_to_three())),
            ..DescriptionChange::default()
        }),
        _ => CustomerCommand::List {
            list: AddressList::Deny,
            networks: vec![prng.network()],
            seconds: Some(900 * DAY),
            note: Text::new(b"scanner"),
        },
    }
}

fn random_hosting_command(prng: &mut Prng, cluster: &Cluster, customer: String) -> ComputeCommand {
    let number = prng.one_to_three();
    let job = format!("job{number}");
    let selection = prng.pick(&[
        Selection::All,
        Selection::Customer(customer.clone()),
        Selection::Listed(vec![cluster.pbx]),
    ]);
    let schedule = Schedule {
        name: job.clone(),
        selection,
        is_enabled: number != 1,
        ..geo_schedule(2)
    };
    let is_new = cluster.state().copies().plan(&job).is_none();
    let mode = prng.pick(&[
        FailoverMode::Manual,
        FailoverMode::Automatic,
        FailoverMode::Forced,
    ]);
    match prng.below(14) {
        0 | 1 => replication(
            Schedule {
                destination: Destination::AnyHost(2),
                ..schedule
            },
            is_new,
            mode,
            Some(90_000),
        ),
        2 => ComputeCommand::add_schedule(Schedule {
            destination: Destination::Dataset("vault".to_owned()),
            ..schedule
        }),
        3 => ComputeCommand::RemoveSchedule(job),
        4 => ComputeCommand::Remote(crate::compute::copies::repositories::vault_at(main_pool(
            THREE,
        ))),
        5 => ComputeCommand::add_plain_network(network(
            &format!("net{number}"),
            &format!("10.2.{number}.0/24"),
            SYSTEM,
        )),
        6 => ComputeCommand::RemoveNetwork(format!("net{number}")),
        7 => ComputeCommand::SetQuotas {
            customer,
            quotas: vec![(Resource::Disk, Some(u64::from(number) << 40))],
        },
        8 => ComputeCommand::SetOverbooking {
            percent: 100 + u32::from(number),
        },
        9 => ComputeCommand::SetBillingZone(prng.pick(&["Europe/Berlin", "Asia/Tokyo"]).to_owned()),
        10 => ComputeCommand::SetDefaults(DefaultsChange {
            failover: Some(mode),
            ..super::defaults::all_off()
        }),
        11 => ComputeCommand::KeepCalls(RetentionChange {
            customer: Some(customer),
            message_days: Some(number.into()),
            ..RetentionChange::default()
        }),
        12 => ComputeCommand::SetTollFraudSettings(CustomerTollFraudSet {
            customer,
            mode: Some(RuleMode::Enforce),
            always_call: AlwaysCalled(Vec::new()),
        }),
        _ => ComputeCommand::OfferNetwork(NetworkOffer(
            "lan".to_owned(),
            ImageOffer::Customers(vec![customer]),
        )),
    }
}

fn random_command(prng: &mut Prng, cluster: &Cluster) -> CommandBody {
    let customer = prng.pick(&CUSTOMERS).to_owned();
    let number = prng.one_to_three();
    let profile = Profile {
        email: format!("user{number}@example.net"),
        role: "partition-admin".to_owned(),
        customers: vec![customer.clone()],
        ..Profile::default()
    };
    let user = UserId::new([number; 16]);
    match prng.below(24) {
        0 | 1 => CommandBody::account(CustomerCreated { customer }),
        2 => CommandBody::account(UserCreated {
            user,
            profile,
            password: None,
            link: None,
        }),
        3 => CommandBody::account(UserRemoved {
            user: profile.person(user),
        }),
        4 => list(
            prng.pick(&[AddressList::Allow, AddressList::Deny]),
            prng.network(),
            None,
            b"office",
        ),
        5 => CommandBody::DelistNetworks {
            list: AddressList::Deny,
            networks: vec![prng.network()],
        },
        6 => CommandBody::account(AuditRetentionSet {
            days: Some(1_000 + u32::from(number)),
            before: None,
        }),
        7..=14 => {
            let command = random_customer_command(prng, cluster.state(), &customer);
            CommandBody::compute(ComputeCommand::Customer {
                name: customer,
                command,
            })
        }
        _ => CommandBody::compute(random_hosting_command(prng, cluster, customer)),
    }
}

impl Cluster {
    fn random(seed: u64) -> Self {
        let mut prng = Prng(seed);
        let mut cluster = Self::new();
        let choice = RetentionChange {
            message_days: Some(7),
            summary_days: Some(30),
            ..RetentionChange::default()
        };
        cluster.grant(ComputeCommand::KeepCalls(choice));
        for step in 0..STEPS {
            let command = random_command(&mut prng, &cluster);
            drop(cluster.world.submit(command)); // Many are refused.
            cluster.settle_all_work();
            if step % 40 == 0 {
                cluster.record_a_day();
            }
        }
        cluster
    }

    fn settle_all_work(&mut self) {
        while let Some(task) = self.start_due().first() {
            self.work_on(task.id, None);
        }
    }

    fn record_a_day(&mut self) {
        let Day(day) = self
            .state()
            .customers()
            .usage()
            .calendar()
            .day_of(self.world.now);
        let usage = Usage {
            running_millis: 1_000,
            ..Usage::default()
        };
        let servers = vec![ServerUsage {
            subject: self.server("pbx").subject(),
            until: self.world.now,
            usage,
        }];
        self.world.advance_seconds(DAY);
        self.report(
            ONE,
            Report::Usage(UsageReport {
                host: ONE,
                day,
                skipped: 0,
                is_last: true,
                servers,
            }),
        );
    }

    fn saved_state(&self) -> Vec<Recorded> {
        let mut collector = Collector::new(&self.world.views, self.world.now);
        for (_, envelope) in self.world.log.iter() {
            collector.add_entry(envelope.clone()).unwrap();
        }
        collector.finish()
    }

    /// A new cluster of one host that has got these events of this cluster's state.
    fn recovered_from(&self, mut events: Vec<Recorded>) -> Self {
        let mut new = Self {
            world: World::new(),
            pbx: self.pbx,
            credential: None,
        };
        new.world.now = self.world.now;
        new.world.advance_seconds(60);
        // Ids are derived from the numbers of commands.
        new.world.commands.clone_from(&self.world.commands);
        let addresses = vec![[10, 1, 0, 104].into()];
        new.order(CommandBody::EnrolHost {
            host: ONE,
            name: Text::new(b"heir"),
            addresses,
            peer: None,
        });
        new.order(CommandBody::RaiseLevel(LevelRaised { level: LEVEL }));
        new.report(
            ONE,
            Report::Capabilities {
                capabilities: Some(capabilities()),
                lease_seconds: 20,
            },
        );
        new.world.advance_seconds(1);

        events.retain_mut(|recorded| {
            state::adapt_to_new_host(&mut recorded.event, ONE, &capabilities().pools).is_ok()
        });
        let event = StateRestored {
            previous: ClusterId::new([7; 16]),
            saved_at: self.world.now,
            by: Actor::System,
        };
        events.push(Recorded {
            observed_at: new.world.now,
            salt: Salt::default(),
            event: event.into(),
        });
        let (_, model_entry) = new.world.log[0].clone();
        for (accepted_at, events) in state::split_into_entries(events, new.world.now) {
            let written = Envelope {
                accepted_at,
                events,
                ..model_entry.clone()
            }
            .encode()
            .unwrap();
            let envelope = Envelope::decode(&written).unwrap();
            let index = new.world.model.applied().next();
            new.world.model.evolve(index, &envelope);
            new.world.views.evolve(index, &envelope);
            new.world.log.push((index, envelope));
        }
        new.world.advance_seconds(1);
        new
    }

    fn recovered(&self) -> Self {
        self.recovered_from(self.saved_state())
    }

    /// Each value of the state with its path. Of times, only the ends count.
    fn facts(&self) -> BTreeSet<String> {
        let mut facts = BTreeSet::new();
        let text = format!("{:#?}", self.world.model);
        // The line that has opened each level, the path of its fields, and whether it is lost.
        let mut open: Vec<(&str, String, bool)> = Vec::new();
        for line in text.lines() {
            let content = line.trim_start();
            open.truncate((line.len() - content.len()) / 4);
            let (mut path, mut is_lost) = open
                .last()
                .map(|(_, path, is_lost)| (path.clone(), *is_lost))
                .unwrap_or_default();
            if is_lost || content.starts_with([')', ']', '}']) {
                open.push((content, String::new(), is_lost));
                continue;
            }
            let name = content.split(':').next().unwrap();
            if name
                .chars()
                .all(|letter| letter.is_ascii_lowercase() || letter == '_')
            {
                path = format!("{path}.{name}");
                is_lost = LOST.iter().any(|lost| {
                    path.strip_suffix(lost)
                        .is_some_and(|rest| rest.ends_with('.'))
                });
            }
            let is_time = content.ends_with("Z,");
            is_lost |= is_time && !path.ends_with(".until");
            if !is_lost {
                let keys = open
                    .iter()
                    .filter_map(|(line, ..)| line.strip_prefix('"')?.split('"').next());
                facts.insert(format!("{path} {:?} {content}", Vec::from_iter(keys)));
            }
            open.push((content, path, is_lost));
        }
        facts
    }

    /// The audit log, without the fields that depend on a record's position in the log.
    fn audit_records(&self, filter: Filter) -> Vec<Record> {
        let filter = Filter {
            recovered_at: self.state().copies().recovered_at(),
            ..filter
        };
        let query = Query::oldest_first_from(LogIndex::new(1), filter);
        let found = Index::default()
            .find(&self.world, &query, &self.world.views.hosts)
            .unwrap();
        assert_eq!(found.next, None);
        let plain = |record| Record {
            seq: LogIndex::default(),
            sentence: String::new(),
            ..record
        };
        found.records.into_iter().map(plain).collect()
    }

    fn audit_records_until(&self, until: Timestamp) -> Vec<Record> {
        self.audit_records(Filter {
            until: Some(until),
            ..Filter::default()
        })
    }
}

impl Log for World {
    type Error = Infallible;

    fn seals(&self) -> &[Seal] {
        &[]
    }

    fn last(&self) -> LogIndex {
        self.model.applied()
    }

    fn read(&self, span: &Span<'_>) -> Result<Vec<Entry>, Infallible> {
        Ok(self
            .log
            .iter()
            .filter(|(index, _)| (span.first..=span.last).contains(index))
            .cloned()
            .collect())
    }
}

/// What only one of the two clusters has.
fn differences(lost: &Cluster, recovered: &Cluster) -> Vec<String> {
    let before = lost.facts();
    let after = recovered.facts();
    let mut mismatches =
        Vec::from_iter(before.difference(&after).map(|fact| format!("lost {fact}")));
    mismatches.extend(after.difference(&before).map(|fact| format!("new {fact}")));
    let end = lost.world.model.last_accepted_at();
    let records = lost.audit_records_until(end);
    let carried = recovered.audit_records_until(end);
    if records != carried {
        let first = records.iter().zip(&carried).find(|(old, new)| old != new);
        mismatches.push(format!(
            "{} of {} audit records, first difference {first:?}",
            carried.len(),
            records.len()
        ));
    }
    mismatches
}

#[test]
fn a_recovered_cluster_equals_the_lost_one_also_when_it_is_lost_again() {
    let mut mismatches = BTreeSet::new();
    for seed in SEEDS {
        let lost = Cluster::random(seed);
        for recovered in [lost.recovered(), lost.recovered().recovered()] {
            mismatches.extend(
                differences(&lost, &recovered)
                    .into_iter()
                    .map(|fact| format!("{fact} (seed {seed})")),
            );
        }
    }
    assert!(
        mismatches.is_empty(),
        "keep these in a state, or name them in LOST:\n{}",
        Vec::from_iter(mismatches).join("\n")
    );
}

#[test]
fn the_comparison_notices_each_kind_that_is_left_out() {
    let mut seen = BTreeSet::new();
    let mut noticed = BTreeSet::new();
    for seed in SEEDS {
        let lost = Cluster::random(seed);
        let saved = lost.saved_state();
        let baseline = differences(&lost, &lost.recovered());
        seen.extend(saved.iter().map(|recorded| recorded.event.kind()));
        for kind in &seen - &noticed {
            let mut without_kind = saved.clone();
            without_kind.retain(|recorded| recorded.event.kind() != kind);
            if without_kind.len() < saved.len()
                && differences(&lost, &lost.recovered_from(without_kind)) != baseline
            {
                noticed.insert(kind);
            }
        }
    }
    // Servers are not compared, and the cluster's own jobs follow the defaults by their names.
    noticed.extend([Kind::ServerRemembered, Kind::DefaultsFollowed]);
    assert_eq!(&seen - &noticed, BTreeSet::new());
    for kind in [
        Kind::FailoverSet,
        Kind::UsageRecorded,
        Kind::CustomerUndeleted,
        Kind::RecordCarried,
    ] {
        assert!(noticed.contains(&kind), "no cluster has {kind:?}");
    }
}

#[test]
fn a_job_erases_nothing_until_its_server_is_restored_and_then_goes_on() {
    let mut lost = Cluster::new();
    lost.complete(ComputeCommand::Remote(
        crate::compute::copies::repositories::vault_at(main_pool(THREE)),
    ));
    let nightly = Schedule {
        name: "nightly".to_owned(),
        destination: Destination::Dataset("vault".to_owned()),
        selection: Selection::Listed(vec![lost.pbx]),
        is_enabled: true,
        ..geo_schedule(1)
    };
    lost.grant(ComputeCommand::add_schedule(nightly));
    lost.grant(ComputeCommand::add_schedule(Schedule {
        is_enabled: true,
        ..geo_schedule(2)
    }));

    let mut new = lost.recovered();
    assert!(
        !new.state()
            .copies()
            .plan("geo")
            .unwrap()
            .schedule
            .is_enabled,
        "its target is lost"
    );
    let backups = (1..=3).map(|point| FoundRecoveryPoint {
        server: lost.pbx,
        ..found_point(0, point, &lost.server("pbx").profile)
    });
    new.learn(RemoteReport::Found {
        dataset: "vault".to_owned(),
        backups: backups.collect(),
    })
    .unwrap();
    for days in [1, 30, 400] {
        new.world.advance_seconds(days * DAY);
        new.settle_all_work();
    }
    assert_eq!(new.state().inventory().points().count(), 3);

    let schedule = Schedule {
        limit_mbps: Some(9),
        ..new
            .state()
            .copies()
            .plan("nightly")
            .unwrap()
            .schedule
            .clone()
    };
    let change = ScheduleDefinition {
        schedule,
        is_new: false,
        awaits_start_time: false,
        failover: None,
    };
    new.grant(ComputeCommand::DefineSchedule(change));
    new.complete(ComputeCommand::Restore {
        point: RecoveryPointId::new([3; 16]),
        name: None,
        nic: Some(NicRequest::default()),
        with_trunks: false,
    });
    let schedule = &new.state().copies().plan("nightly").unwrap().schedule;
    assert!(schedule.is_enabled);
    assert_eq!(
        schedule.selection,
        Selection::Listed(vec![new.server("pbx").id])
    );
    assert_eq!(
        new.server("pbx").profile.trunks(),
        Trunks::Off,
        "the lost cluster may still run it"
    );
}

#[test]
fn a_customer_reads_his_old_records_and_none_of_an_earlier_one_of_his_name() {
    let mut lost = Cluster::new();
    let add_customer_who_denies = |cluster: &mut Cluster| {
        cluster.add_customer("acme");
        cluster.act_as("partition-admin", &["acme"]);
        let networks = vec!["203.0.113.1/32".parse().unwrap()];
        let deny = CustomerCommand::List {
            list: AddressList::Deny,
            networks,
            seconds: None,
            note: Text::default(),
        };
        cluster.grant(ComputeCommand::Customer {
            name: "acme".to_owned(),
            command: deny,
        });
        cluster.credential = None;
    };
    add_customer_who_denies(&mut lost);
    lost.grant(ComputeCommand::Customer {
        name: "acme".to_owned(),
        command: CustomerCommand::Remove,
    });
    lost.settle_all_work();
    add_customer_who_denies(&mut lost);
    let his_records = |cluster: &Cluster| {
        let accounts = cluster.world.model.accounts();
        let rights = accounts.rights_of(accounts.users().next().unwrap(), None);
        let until = Some(lost.world.model.last_accepted_at());
        cluster.audit_records(Filter {
            reader: Reader::subject(&rights, accounts),
            until,
            ..Filter::default()
        })
    };
    assert_eq!(his_records(&lost).len(), 1);
    assert_eq!(his_records(&lost.recovered()), his_records(&lost));
    assert_eq!(
        his_records(&lost.recovered().recovered()),
        his_records(&lost)
    );
}
