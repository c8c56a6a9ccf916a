//! Rule 1 where a server has two states: the newer one wins, or is kept. Each step begins at rest
//! and with a healthy server, so that the expected result is known.

use projections::inventory::Server;
use projections::model::ComputeCommand;

use crate::servers::engine::SHARED;
use crate::servers::sequences::Check;
use crate::servers::sequences::cluster::Power;
use crate::servers::sequences::steps::Choice;
use crate::servers::sequences::world::{Side, World};

impl World {
    /// A server that runs from a local pool on a host without a fault, and has a recovery point.
    fn pick_healthy_server(&mut self, choice: &mut Choice) -> Option<Server> {
        self.come_to_rest();
        let is_healthy = |server: &Server| {
            let host = server.place.host;
            server.place.pool != SHARED
                && self.source.is_following_leader(host)
                && self
                    .source
                    .machine_matches(host, |machine| machine.faults.is_empty())
                && self
                    .judge
                    .guests
                    .contains_key(&(Side::Source, host, server.id))
                && !self.has_open_task((Side::Source, server.id))
                && self
                    .source
                    .state()
                    .inventory()
                    .replicas(server)
                    .next()
                    .is_some()
        };
        choice
            .server(self, Side::Source, is_healthy)
            .filter(is_healthy)
    }

    /// A user takes a server over from a healthy host, and names no recovery point.
    pub(in crate::servers::sequences) fn take_over_healthy(
        &mut self,
        choice: &mut Choice,
    ) -> Option<()> {
        let server = self.pick_healthy_server(choice)?;
        let key = (Side::Source, server.id);
        let to = self
            .source
            .state()
            .inventory()
            .replicas(&server)
            .next_back()?
            .place
            .host;
        let newest = self.volume_contents(key, server.place.host)?;
        self.take_over_from(server.id, to, None, false).ok()?;
        self.come_to_rest();
        let last_write = self.volume_contents(key, self.server(key)?.place.host)?;
        if !self.judge.writes.includes(last_write, newest) {
            let detail = format!(
                "{} lacks what it wrote on a host that answers",
                server.profile.name
            );
            self.record_violation(Check::WriteMissed, detail);
        }
        Some(())
    }

    /// A server is copied, and its host then boots with that server's data from before the copy.
    pub(in crate::servers::sequences) fn boot_with_old_disk(
        &mut self,
        choice: &mut Choice,
    ) -> Option<()> {
        let server = self.pick_healthy_server(choice)?;
        let key = (Side::Source, server.id);
        let host = server.place.host;
        let earlier = self.source.engine(host)?.disk.clone();
        let old = earlier.volume(server.id, &server.place.pool)?;
        let line = format!("server copy {}", server.profile.name);
        self.submit_compute(Side::Source, &line, ComputeCommand::Replicate(server.id))
            .ok()?;
        self.come_to_rest();
        let copy = self
            .source
            .state()
            .inventory()
            .replicas(&server)
            .next_back()?;
        let copied = self.point_contents(Side::Source, copy)?;
        let present = self.volume_contents(key, host)?;
        if self.server(key)?.epoch != server.epoch
            || self.has_open_task(key)
            || copied <= old.writes
        {
            return None;
        }
        self.judge.writes.truncate_branch(present, copied)?;
        self.judge.ahead_of_disk.insert(server.id, copied);
        self.set_power(Side::Source, host, Power::Off);
        self.record_fault(&format!(
            "h{host} gets an earlier disk of {} back",
            server.profile.name
        ));
        let disk = &mut self.source.engine(host)?.disk;
        disk.volumes
            .insert((server.id, server.place.pool.clone()), old);
        disk.snapshots
            .retain(|key, _| key.1 != server.id || earlier.snapshots.contains_key(key));
        self.set_power(Side::Source, host, Power::On);
        Some(())
    }
}
