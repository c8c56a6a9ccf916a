//! The steps that need a shared pool.

use log_format::event::{AlertDismissed, AlertsRaised, HostFault, PoolRef};
use projections::model::{CommandBody, ComputeCommand};

use super::steps::Choice;
use super::world::{Side, World};
use crate::servers::engine::SHARED;
use crate::servers::users;

impl World {
    pub(super) fn share_pool(&mut self, _: &mut Choice) -> Option<()> {
        for host in self.source.members() {
            drop(self.submit_compute(
                Side::Source,
                &format!("storage init --kind rbd --host h{host}"),
                users::make_shared_pool_command(host),
            ));
        }
        Some(())
    }

    /// Does one of the two things that the alert about orphaned images advises.
    pub(super) fn tend_orphans(&mut self, choice: &mut Choice) -> Option<()> {
        let alert = self.alert_about_orphans()?;
        if choice.chance_per_mille(500) {
            return self.share_pool(choice);
        }
        let orphans = self.images_of_removed_hosts();
        let id = alert.id.clone();
        self.source
            .submit_command(CommandBody::mail(AlertsRaised {
                alerts: vec![alert],
                is_silenced: false,
            }))
            .ok()?;
        let dismissal = CommandBody::mail(AlertDismissed {
            alert: id,
            kind: String::new(),
        });
        self.submit(Side::Source, "alerts dismiss; rbd rm", dismissal)
            .ok()?;
        let orphan_holdings = self
            .source
            .site
            .ceph
            .store
            .holdings()
            .filter(|(id, _)| orphans.contains(id));
        self.give_up(
            &Vec::from_iter(orphan_holdings.map(|(_, write)| write)),
            None,
        );
        for id in orphans {
            self.source.site.ceph.remove(id);
        }
        Some(())
    }

    pub(super) fn move_to_pool(&mut self, choice: &mut Choice) -> Option<()> {
        let state = self.source.state();
        let server = choice.server(self, Side::Source, |_| true)?;
        let host = if choice.chance_per_mille(500) {
            server.place.host
        } else {
            choice.host(self, |_| true)?
        };
        let pools = state
            .inventory()
            .host(host)?
            .capabilities
            .pools
            .iter()
            .filter(|pool| {
                pool.name != server.place.pool
                    && Some(pool.kind.snapshot_store(server.profile.engine))
                        == state.inventory().store_of(&server)
            });
        let pool = choice.pick_by_key(pools.map(|pool| pool.name.clone()), String::clone)?;
        let line = format!(
            "server move {} --to h{host} --pool {pool}",
            server.profile.name
        );
        let deadline = choice.chance_per_mille(100).then_some(20);
        self.submit_compute(
            Side::Source,
            &line,
            ComputeCommand::MoveToPool {
                server: server.id,
                to: PoolRef { host, pool },
                idle_seconds: deadline,
            },
        )
        .ok()
    }

    /// Ends a move or a takeover at any of its steps, which the random pauses seldom do.
    pub(super) fn interrupt(&mut self, choice: &mut Choice) -> Option<()> {
        let begin = [
            Self::move_to_pool,
            Self::move_to_pool,
            Self::move_server,
            Self::move_live,
            Self::take_over,
        ];
        choice.prng.pick(&begin)?(self, choice)?;
        let task = self
            .source
            .state()
            .inventory()
            .open_tasks()
            .next_back()?
            .clone();
        for _ in 0..choice.prng.below(3 * task.steps().len() as u64 + 3) {
            self.advance_one_step();
        }
        let step = self.source.state().inventory().task(task.id)?.step();
        if choice.chance_per_mille(500) {
            self.submit_compute(
                Side::Source,
                &format!("tasks cancel (at {step:?})"),
                ComputeCommand::Cancel(task.id),
            )
            .ok()?;
        }
        choice.prng.pick(&[
            Self::power_off,
            Self::cut,
            Self::stall_ceph,
            Self::stop,
            Self::snapshot,
            Self::delete,
        ])?(self, choice)
    }

    pub(super) fn stall_ceph(&mut self, _: &mut Choice) -> Option<()> {
        self.record_fault("Ceph stalls");
        for machine in self.source.machines.values_mut() {
            machine.faults.insert(HostFault::Pool(SHARED.to_owned()));
        }
        Some(())
    }
}
