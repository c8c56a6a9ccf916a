//! The steps in which users work with jobs, datasets and the site.

use log_format::event::{
    Dataset, Destination, FailoverMode, PoolChange, PoolRef, Repository, Retention, Schedule,
    SnapshotPurpose,
};
use log_format::ids::{RecoveryPointId, ServerId};
use projections::model::{ComputeCommand, RemoteCommand};
use projections::sites::SourceChange;

use super::Exemption;
use super::cluster::Power;
use super::link::{SITE, SOURCE, dummy_secret};
use super::messages;
use super::servers::describe;
use super::steps::Choice;
use super::world::{Side, World};
use crate::servers::engine::POOL;
use crate::servers::users;

const REPOSITORY: &str = "cloud";

fn random_schedule(name: &str, destination: Destination, choice: &mut Choice) -> Schedule {
    let cycle_minutes = choice.prng.pick(&[5, 15, 60, 60]).copied().unwrap_or(60);
    Schedule {
        is_enabled: true,
        cycle_minutes,
        ..users::schedule(name, destination)
    }
}

impl World {
    fn any_schedule(
        &self,
        choice: &mut Choice,
        is_suitable: impl Fn(&Destination) -> bool,
    ) -> Option<Schedule> {
        let schedules = self
            .source
            .state()
            .copies()
            .plans()
            .map(|plan| &plan.schedule)
            .filter(|schedule| is_suitable(&schedule.destination));
        choice
            .pick_by_key(schedules, |schedule| schedule.name.clone())
            .cloned()
    }

    pub(super) fn replicate(&mut self, choice: &mut Choice) -> Option<()> {
        let host = choice.host(self, |_| true)?;
        let keep = if choice.chance_per_mille(500) { 1 } else { 2 };
        let modes = [
            FailoverMode::Automatic,
            FailoverMode::Automatic,
            FailoverMode::Manual,
            FailoverMode::Forced,
        ];
        let name = format!("to-h{host}");
        let mode = *choice.prng.pick(&modes)?;
        let new = random_schedule(&name, Destination::Host(host, keep), choice);
        let line = format!(
            "replication add {name} --every {}m --failover {}",
            new.cycle_minutes,
            mode.name()
        );
        self.submit_compute(
            Side::Source,
            &line,
            users::replication(new, true, mode, None),
        )
        .ok()
    }

    pub(super) fn retarget(&mut self, choice: &mut Choice) -> Option<()> {
        let old = self.any_schedule(choice, |to| matches!(to, Destination::Host(..)))?;
        let host = choice.host(self, |_| true)?;
        let line = format!("replication set {} --to h{host}", old.name);
        let new = Schedule {
            destination: Destination::Host(host, 1),
            ..old
        };
        self.submit_compute(Side::Source, &line, ComputeCommand::change_schedule(new))
            .ok()
    }

    pub(super) fn back_up(&mut self, choice: &mut Choice) -> Option<()> {
        let dataset = choice
            .pick_by_key(self.source.state().copies().datasets(), |dataset| {
                dataset.name.clone()
            })?
            .name
            .clone();
        let new = random_schedule(
            &format!("into-{dataset}"),
            Destination::Dataset(dataset),
            choice,
        );
        let line = format!("backup job add {} --every {}m", new.name, new.cycle_minutes);
        self.submit_compute(Side::Source, &line, ComputeCommand::add_schedule(new))
            .ok()
    }

    pub(super) fn send_to_site(&mut self, choice: &mut Choice) -> Option<()> {
        let new = random_schedule("geo", Destination::Site(SITE.to_owned(), 2), choice);
        let line = format!(
            "replication add geo --to-site offsite --every {}m",
            new.cycle_minutes
        );
        self.submit_compute(Side::Source, &line, ComputeCommand::add_schedule(new))
            .ok()
    }

    pub(super) fn pause_schedule(&mut self, choice: &mut Choice) -> Option<()> {
        let old = self.any_schedule(choice, |_| true)?;
        let line = format!(
            "job {} {}",
            if old.is_enabled { "pause" } else { "resume" },
            old.name
        );
        self.submit_compute(
            Side::Source,
            &line,
            ComputeCommand::change_schedule(Schedule {
                is_enabled: !old.is_enabled,
                ..old
            }),
        )
        .ok()
    }

    pub(super) fn remove_schedule(&mut self, choice: &mut Choice) -> Option<()> {
        let name = self.any_schedule(choice, |_| true)?.name;
        self.submit_compute(
            Side::Source,
            &format!("job remove {name}"),
            ComputeCommand::RemoveSchedule(name),
        )
        .ok()?;
        self.exempt_moves(None, Exemption::CopiesChanged);
        Some(())
    }

    pub(super) fn run_schedules(&mut self, choice: &mut Choice) -> Option<()> {
        let schedule = self.any_schedule(choice, |_| true);
        let runs_only_one = schedule.is_some() && choice.chance_per_mille(200);
        let only = if runs_only_one {
            schedule.map(|schedule| schedule.name)
        } else {
            None
        };
        let names = self
            .source
            .state()
            .copies()
            .plans()
            .map(|plan| plan.schedule.name.clone());
        for name in
            Vec::from_iter(names.filter(|name| only.as_ref().is_none_or(|only| only == name)))
        {
            drop(self.submit_compute(
                Side::Source,
                &format!("job run {name}"),
                ComputeCommand::Run(name),
            ));
        }
        Some(())
    }

    pub(super) fn test_boot(&mut self, choice: &mut Choice) -> Option<()> {
        let point = choice.point(self, Side::Source, |point| {
            matches!(point.purpose, SnapshotPurpose::Replica(_))
        })?;
        let command = match choice.chance_per_mille(500) {
            true => ComputeCommand::RestoreTestOnHost {
                server: point.server,
                host: point.place.host,
            },
            false => ComputeCommand::RestoreTest(point.id),
        };
        self.submit_compute(
            Side::Source,
            &format!("server drill {}", describe(&point)),
            command,
        )
        .ok()
    }

    pub(super) fn remove_point(&mut self, choice: &mut Choice) -> Option<()> {
        let point = choice.point(self, Side::Source, |_| true)?;
        let line = format!("server points --remove {}", describe(&point));
        let data = self.point_contents(Side::Source, &point);
        self.submit_compute(Side::Source, &line, ComputeCommand::RemovePoint(point.id))
            .ok()?;
        self.give_up(data.as_slice(), None);
        self.exempt_moves(Some(point.server), Exemption::CopiesChanged);
        Some(())
    }

    fn dataset(&self, name: &str, choice: &mut Choice) -> Option<Dataset> {
        let retention = Retention {
            last: 2,
            daily: 0,
            weekly: 0,
            monthly: 0,
        };
        let default_dataset = users::dataset(choice.host(self, |_| true)?);
        Some(Dataset {
            name: name.to_owned(),
            retention,
            tests_each_backup: choice.chance_per_mille(200),
            ..default_dataset
        })
    }

    pub(super) fn add_dataset(&mut self, choice: &mut Choice) -> Option<()> {
        let new = self.dataset(users::DATASET, choice)?;
        self.submit_compute(
            Side::Source,
            &format!("backup dataset add vault --host h{}", new.place.host),
            ComputeCommand::AddDataset(new),
        )
        .ok()
    }

    pub(super) fn add_repository(&mut self, choice: &mut Choice) -> Option<()> {
        let dataset = self.dataset(REPOSITORY, choice)?;
        let repository = Repository {
            location: "/cloud".to_owned(),
            secrets: dummy_secret(),
            keeps_state: false,
        };
        let host = dataset.place.host;
        let (verb, command) = match self.source.state().copies().repository(REPOSITORY) {
            Some(_) => (
                "set",
                RemoteCommand::ChangeRepository {
                    dataset,
                    repository,
                },
            ),
            None => (
                "add",
                RemoteCommand::AddRepository {
                    dataset,
                    repository,
                },
            ),
        };
        let line = format!("backup dataset {verb} cloud --restic /cloud --host h{host}");
        self.submit_compute(Side::Source, &line, ComputeCommand::Remote(command))
            .ok()
    }

    pub(super) fn protect_repository(&mut self, _: &mut Choice) -> Option<()> {
        let dataset = self.source.state().copies().dataset(REPOSITORY)?.clone();
        let state = self.source.state().copies().repository(REPOSITORY)?;
        let repository = state.repository.clone();
        let never_deletes = !state.never_deletes;
        let command = RemoteCommand::DefineRepository {
            dataset,
            repository,
            is_new: false,
            never_deletes,
        };
        let line = format!(
            "backup dataset set cloud --never-delete {}",
            if never_deletes { "on" } else { "off" }
        );
        self.submit_compute(Side::Source, &line, ComputeCommand::Remote(command))
            .ok()
    }

    pub(super) fn read_repository(&mut self, _: &mut Choice) -> Option<()> {
        let command = RemoteCommand::CheckRepository(REPOSITORY.to_owned());
        self.submit_compute(
            Side::Source,
            "backup dataset check cloud",
            ComputeCommand::Remote(command),
        )
        .ok()
    }

    pub(super) fn remove_dataset(&mut self, choice: &mut Choice) -> Option<()> {
        let name = choice
            .pick_by_key(self.source.state().copies().datasets(), |dataset| {
                dataset.name.clone()
            })?
            .name
            .clone();
        let command = ComputeCommand::RemoveDataset {
            name: name.clone(),
            with_backups: name != REPOSITORY,
        };
        self.submit_compute(
            Side::Source,
            &format!("backup dataset remove {name}"),
            command,
        )
        .ok()
    }

    pub(super) fn add_pool(&mut self, choice: &mut Choice) -> Option<()> {
        let host = choice.host(self, |_| true)?;
        let grow = ComputeCommand::ChangePool {
            pool: PoolRef {
                host,
                pool: POOL.to_owned(),
            },
            change: PoolChange::Grow(1 << 30),
        };
        let (verb, command) = if choice.chance_per_mille(500) {
            ("init", users::pool(host))
        } else {
            ("grow", grow)
        };
        self.submit_compute(
            Side::Source,
            &format!("storage {verb} --host h{host}"),
            command,
        )
        .ok()
    }

    /// The source's servers for which the site has a recovery point, and which it does not run.
    /// Among servers with the same name, the newest comes first.
    fn takeover_candidates(&self) -> Vec<(String, ServerId)> {
        let state = self.site.state();
        let waiting = state
            .sites()
            .servers_of_source(SOURCE)
            .filter(|(id, _)| state.inventory().server(*id).is_none());
        let mut newest = Vec::from_iter(
            waiting.filter_map(|(id, _)| state.sites().points_from_site(id).next_back()),
        );
        newest.sort_by_key(|point| {
            (
                state.failover().spec_at_source(point).name,
                std::cmp::Reverse(point.taken_at),
            )
        });
        newest
            .into_iter()
            .map(|point| (state.failover().spec_at_source(point).name, point.server))
            .collect()
    }

    pub(super) fn take_over_all(&mut self, choice: &mut Choice) -> Option<()> {
        let mut candidates = self.takeover_candidates();
        if candidates.is_empty() || !self.site.has_leader() {
            return None;
        }
        if choice.chance_per_mille(750) {
            for host in self.source.members() {
                self.set_power(Side::Source, host, Power::Off);
            }
        }
        candidates.retain(|(_, id)| messages::is_in_takeover_of_all(self.site.state(), *id));
        candidates.dedup_by_key(|(name, _)| name.clone());
        let servers_before = Vec::from_iter(
            self.site
                .state()
                .inventory()
                .servers()
                .map(|server| server.id),
        );
        for (name, id) in candidates {
            if self
                .take_over_at_site(&format!("--all: {name}"), id, None)
                .is_some()
            {
                self.check_takeover_of_all(id, &servers_before);
            }
        }
        Some(())
    }

    pub(super) fn take_over_one(&mut self, choice: &mut Choice) -> Option<()> {
        let (name, id) =
            choice.pick_by_key(self.takeover_candidates(), |(name, _)| name.clone())?;
        let oldest = self
            .site
            .state()
            .sites()
            .points_from_site(id)
            .next()
            .map(|point| point.id);
        let point = if oldest.is_some() && choice.chance_per_mille(300) {
            oldest
        } else {
            None
        };
        self.take_over_at_site(&name, id, point)
    }

    pub(super) fn take_over_at_site(
        &mut self,
        arguments: &str,
        id: ServerId,
        point: Option<RecoveryPointId>,
    ) -> Option<()> {
        let command = ComputeCommand::Remote(RemoteCommand::TakeOver { server: id, point });
        self.submit_compute(
            Side::Site,
            &format!("site takeover main {arguments}"),
            command,
        )
        .ok()?;
        self.note_takeover_at_site(id);
        Some(())
    }

    pub(super) fn fail_back(&mut self, choice: &mut Choice) -> Option<()> {
        self.site
            .state()
            .failover()
            .servers_taken_over_from(SOURCE)
            .next()?;
        if !self.source.has_leader() {
            self.bring_back_majority(choice);
        }
        self.poll_site();
        let state = self.source.state();
        let taken_over = state
            .inventory()
            .servers()
            .filter(|server| state.sites().taken_over_by(server.id).is_some());
        let mut taken_over =
            Vec::from_iter(taken_over.map(|server| (server.profile.name.clone(), server.id)));
        taken_over.sort();
        let host = choice.host(self, |_| true);
        let to = if host.is_some() && choice.chance_per_mille(300) {
            host
        } else {
            None
        };
        for (name, id) in taken_over
            .into_iter()
            .take(if choice.chance_per_mille(600) {
                usize::MAX
            } else {
                1
            })
        {
            let line = format!(
                "site failback offsite {name}{}",
                to.map(|to| format!(" --to h{to}")).unwrap_or_default()
            );
            drop(self.submit_compute(Side::Source, &line, messages::fail_back(id, to)));
        }
        Some(())
    }

    pub(super) fn change_pairing(&mut self, choice: &mut Choice) -> Option<()> {
        if !self.is_paired() {
            self.pair();
            return Some(());
        }
        let keep_none = SourceChange {
            keep_days: Some(0),
            ..SourceChange::default()
        };
        let (line, command) = match choice.prng.below(3) {
            0 => return self.end_pairing_at_source().ok(),
            1 => (
                "site set main --keep-days 0",
                RemoteCommand::ChangeSource {
                    name: SOURCE.to_owned(),
                    change: keep_none,
                },
            ),
            _ => (
                "site remove main",
                RemoteCommand::RemoveSite {
                    name: SOURCE.to_owned(),
                    with_points: choice.chance_per_mille(300),
                },
            ),
        };
        self.submit_compute(Side::Site, line, ComputeCommand::Remote(command))
            .ok()?;
        self.record_pairing_change();
        Some(())
    }

    pub(super) fn end_pairing_at_source(&mut self) -> Result<(), String> {
        if self.source.state().copies().plan("geo").is_some() {
            self.submit_compute(
                Side::Source,
                "job remove geo",
                ComputeCommand::RemoveSchedule("geo".to_owned()),
            )?;
        }
        self.submit_compute(
            Side::Source,
            "site remove offsite",
            ComputeCommand::Remote(RemoteCommand::RemoveSite {
                name: SITE.to_owned(),
                with_points: false,
            }),
        )?;
        self.record_pairing_change();
        Ok(())
    }
}
