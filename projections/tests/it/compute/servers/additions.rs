//! Whatever is added to a cluster, no server's line in `readiness` gets worse.

use std::collections::{BTreeMap, BTreeSet};

use projections::alerts::Hosting;
use projections::alerts::readiness_report::{GapKind, Readiness};
use projections::cluster::cluster_view::ClusterView;

use crate::compute::copies::recovery::Prng;
use crate::compute::*;

const SEEDS: u64 = 24;
const ADDITIONS: u8 = 10;
/// The time between two copies under the cluster's defaults.
const ROUND_SECONDS: u64 = 300;

/// What `readiness` says of one server.
#[derive(Debug)]
struct Line {
    /// The seconds of writes that the server's failover would lose; `None`: it would not fail over.
    loss: Option<u64>,
    gaps: BTreeSet<GapKind>,
}

impl Cluster {
    /// Three servers that are copied and backed up by the defaults.
    fn safe_and_backed_up() -> Self {
        let mut cluster = Self::with_safe_defaults();
        cluster.create(NewServer {
            host: Some(TWO),
            ..new("second")
        });
        cluster.create(NewServer {
            host: Some(THREE),
            ..new("third")
        });
        cluster.grant(backups(keep_last(2), false)[0].clone());
        let backup = Some(BackupTarget::Dataset("vault".to_owned()));
        cluster.grant(ComputeCommand::SetDefaults(DefaultsChange {
            backup,
            ..DefaultsChange::default()
        }));
        cluster.settle_copies();
        cluster
    }

    fn readiness_lines(&self) -> BTreeMap<String, Line> {
        let views = &self.world.views;
        let now = self.world.now;
        let answer = Readiness::of(
            Hosting::new(views, now),
            &ClusterView::from_log(&views.hosts, views.applied()),
            |_| true,
        );
        let mut lines = BTreeMap::new();
        for (server, outcome) in answer.hosts.iter().flat_map(|host| &host.outcomes) {
            let point = if let Survival::FailsOver(at) = outcome {
                at.point
            } else {
                None
            };
            let gaps = answer
                .gaps
                .iter()
                .filter(|gap| gap.servers.iter().any(|other| other.id == server.id));
            let line = Line {
                loss: point.map(|point| now.since(point.taken_at).as_secs()),
                gaps: gaps.map(|gap| gap.kind).collect(),
            };
            lines.insert(server.profile.name.clone(), line);
        }
        lines
    }

    /// Adds a feed, a dataset, a site or a job. `targets` are the destinations that a job can copy
    /// to.
    fn add_anything(&mut self, prng: &mut Prng, number: u8, targets: &mut Vec<Destination>) {
        let name = format!("added{number}");
        match prng.below(8) {
            0 => self.order(CommandBody::Feed(FeedEvent::Subscribed(FeedSubscribed {
                feed: Text::new(name.as_bytes()),
                url: Text::new(format!("https://lists.example.net/{name}").as_bytes()),
                lasts_seconds: 86_400,
                mode: RuleMode::Enforce,
                by: Actor::System,
            }))),
            1 => {
                targets.push(Destination::Dataset(name.clone()));
                let place = main_pool(prng.pick(&[ONE, TWO, THREE]));
                let dataset = Dataset {
                    name,
                    place,
                    retention: keep_last(1),
                    tests_each_backup: false,
                };
                self.grant(ComputeCommand::AddDataset(dataset));
            }
            2 => {
                targets.push(Destination::Site(name.clone(), 2));
                let id = PairingId::new([number; 16]);
                let address = format!("192.0.2.{number}:7443");
                let pairing = Pairing {
                    id,
                    key: sealed(),
                    pin: [number; 32],
                    address,
                };
                self.try_remote_command(RemoteCommand::AddSite { name, pairing })
                    .unwrap();
            }
            _ => {
                let destination = prng.pick(targets.as_slice());
                self.add_any_job(prng, name, destination);
            }
        }
    }

    fn add_any_job(&mut self, prng: &mut Prng, name: String, destination: Destination) {
        let selections = [
            Selection::All,
            Selection::Customer(SYSTEM.to_owned()),
            Selection::Listed(vec![self.pbx]),
        ];
        let schedule = Schedule {
            name,
            destination,
            selection: prng.pick(&selections),
            is_enabled: prng.pick(&[true, false]),
            cycle_minutes: prng.pick(&[1, 60, 240, 1_440]),
            start_minute: 0,
            ..geo_schedule(1)
        };
        if schedule.destination.is_host() {
            let mode = prng.pick(&FailoverMode::ALL);
            self.grant(replication(
                schedule,
                true,
                mode,
                prng.pick(&[None, Some(60)]),
            ));
        } else {
            self.grant(ComputeCommand::add_schedule(schedule));
        }
    }

    #[track_caller]
    fn expect_no_worse_than(&self, before: &BTreeMap<String, Line>, seed: u64) {
        let after = self.readiness_lines();
        for (name, old) in before {
            let new = &after[name];
            let is_fresh = new.loss.is_some_and(|seconds| seconds <= 2 * ROUND_SECONDS);
            assert!(
                is_fresh && new.gaps.is_subset(&old.gaps),
                "seed {seed}, {name}: {old:?}, then {new:?}"
            );
            assert_eq!(
                self.server(name).safety.backups.as_deref(),
                Some(DEFAULT_BACKUPS),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn no_job_dataset_feed_or_site_makes_the_line_of_a_server_worse() {
    for seed in 0..SEEDS {
        let mut prng = Prng(seed);
        let mut cluster = Cluster::safe_and_backed_up();
        let mut targets = Vec::from([ONE, TWO, THREE].map(|host| Destination::Host(host, 1)));
        targets.extend([
            Destination::AnyHost(1),
            Destination::Dataset("vault".to_owned()),
        ]);
        for number in 1..=ADDITIONS {
            let before = cluster.readiness_lines();
            assert_eq!(before.len(), 3);
            cluster.add_anything(&mut prng, number, &mut targets);
            cluster.expect_no_worse_than(&before, seed);
            cluster.world.advance_seconds(ROUND_SECONDS);
            // A server has one copy at a time, so some begin only when the first ones have ended.
            for _ in 0..2 {
                cluster.settle_copies();
            }
            cluster.expect_no_worse_than(&before, seed);
        }
    }
}
