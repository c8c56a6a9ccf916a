//! The steps in which users change the cluster's defaults, and a server's own safety settings.

use std::time::Duration;

use log_format::event::{
    DefaultsFollowed, Destination, Schedule, Selection, SnapshotPurpose, TaskKind,
};
use projections::inventory::Task;
use projections::model::ComputeCommand;
use projections::servers::ServerChange;
use projections::tasks::IdleWork;

use super::Exemption;
use super::cluster::Power;
use super::steps::Choice;
use super::world::{CUSTOMERS, Side, World};
use crate::servers::users;

/// A silent target keeps its copies for five minutes, and the next routine copy comes as soon.
const REPLACED_WITHIN: Duration = Duration::from_secs(660);

impl World {
    pub(super) fn set_defaults(&mut self, choice: &mut Choice) -> Option<()> {
        let change = users::random_defaults(&mut choice.prng, self.source.state());
        self.submit_compute(
            Side::Source,
            &format!("readiness defaults {change:?}"),
            ComputeCommand::SetDefaults(change),
        )
        .ok()?;
        self.exempt_moves(None, Exemption::CopiesChanged);
        Some(())
    }

    pub(super) fn set_safety(&mut self, choice: &mut Choice) -> Option<()> {
        let server = choice.server(self, Side::Source, |_| true)?;
        let option = users::random_safety_option(&mut choice.prng, self.source.state())?;
        let line = format!("server set {} {option:?}", server.profile.name);
        self.submit_compute(
            Side::Source,
            &line,
            ComputeCommand::Change {
                server: server.id,
                change: ServerChange::default(),
                options: vec![option],
            },
        )
        .ok()?;
        self.exempt_moves(Some(server.id), Exemption::CopiesChanged);
        Some(())
    }

    /// Adds the job that a customer of 0.2.0 has.
    pub(super) fn follow_defaults(&mut self, choice: &mut Choice) -> Option<()> {
        let customer = *choice.prng.pick(&CUSTOMERS)?;
        let usual = users::schedule(&format!("{customer}-copies"), Destination::AnyHost(2));
        let schedule = Schedule {
            selection: Selection::Customer(customer.to_owned()),
            is_enabled: true,
            ..usual
        };
        let followed = DefaultsFollowed {
            schedule: schedule.name.clone(),
            is_following: true,
        };
        let line = format!("{} follows the defaults", schedule.name);
        self.submit_compute(Side::Source, &line, ComputeCommand::add_schedule(schedule))
            .ok()?;
        self.source.append_legacy_event(followed.into());
        Some(())
    }

    pub(super) fn copy_now(&mut self, choice: &mut Choice) -> Option<()> {
        let server = choice.server(self, Side::Source, |_| true)?;
        let (verb, command) = match choice.chance_per_mille(600) {
            true => ("copy", ComputeCommand::Replicate(server.id)),
            false => ("backup", ComputeCommand::BackUp(server.id)),
        };
        self.submit_compute(
            Side::Source,
            &format!("server {verb} {}", server.profile.name),
            command,
        )
        .ok()
    }

    /// A server gets so much data that a full copy of it takes minutes.
    pub(super) fn grow(&mut self, choice: &mut Choice) -> Option<()> {
        let server = choice.server(self, Side::Source, |_| true)?;
        let gigabytes = *choice.prng.pick(&[2, 20])?;
        self.source
            .site
            .sizes
            .insert(server.id, gigabytes * 1_000_000_000);
        self.log_action(&format!("{} grows to {gigabytes} GB", server.profile.name));
        Some(())
    }

    /// A host that has copies is cut off for some time.
    pub(super) fn silence_target(&mut self, choice: &mut Choice) -> Option<()> {
        let state = self.source.state();
        let has_copies = |host| {
            state.inventory().servers().any(|server| {
                state
                    .inventory()
                    .replicas(server)
                    .any(|point| point.place.host == host)
            })
        };
        let host = choice
            .host(self, has_copies)
            .filter(|host| self.source.is_following_leader(*host))?;
        self.set_cut(host, true);
        for _ in 0..2 * choice.prng.pick(&[25, 120, 330])? {
            self.advance_one_step();
        }
        self.set_cut(host, false);
        Some(())
    }

    /// The target of a large server is cut off until that server is being sent to another host.
    pub(super) fn replace_target(&mut self, choice: &mut Choice) -> Option<()> {
        let server = choice.server(self, Side::Source, |_| true)?;
        let host = self
            .source
            .state()
            .inventory()
            .replicas(&server)
            .next()?
            .place
            .host;
        self.source.is_following_leader(host).then_some(())?;
        self.source.site.sizes.insert(server.id, 20_000_000_000);
        self.log_action(&format!("{} grows to 20 GB", server.profile.name));
        let goes_elsewhere = |task: &Task| {
            matches!(
                task.work,
                TaskKind::Copy {
                    purpose: SnapshotPurpose::Replica(_),
                    ..
                }
            ) && task.server() == Some(server.id)
                && task.work.target().is_some_and(|to| to.host != host)
        };
        self.set_cut(host, true);
        let end = self.now + REPLACED_WITHIN;
        while self.now < end
            && !self
                .source
                .state()
                .inventory()
                .open_tasks()
                .any(goes_elsewhere)
        {
            self.advance_one_step();
        }
        self.set_cut(host, false);
        Some(())
    }

    pub(super) fn balance(&mut self, _: &mut Choice) -> Option<()> {
        let moves = self
            .source
            .state()
            .failover()
            .balancing_moves()
            .into_iter()
            .map(|(server, to, _)| (server.id, to));
        for (id, to) in Vec::from_iter(moves) {
            let line = format!("host balance: {} to h{to}", self.name((Side::Source, id)));
            drop(self.submit_compute(
                Side::Source,
                &line,
                ComputeCommand::WhenIdle {
                    server: id,
                    work: IdleWork::Move(Some(to)),
                    idle_seconds: 20,
                },
            ));
        }
        Some(())
    }

    /// A host dies while nothing else happens, so that its forecast can be judged.
    pub(super) fn pull_plug(&mut self, choice: &mut Choice) -> Option<()> {
        self.come_to_rest();
        let host = self.pick_host_with_servers(choice)?;
        self.set_power(Side::Source, host, Power::Off);
        self.come_to_rest();
        Some(())
    }
}
