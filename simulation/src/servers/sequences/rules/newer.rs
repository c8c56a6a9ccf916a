//! Rule 1 where a server has two states: the newer one wins, or is kept. Each step begins at rest
//! and with a well server, so that it knows what must come out.

use projections::decide::{ComputeCommand, Server};

use crate::servers::engine::SHARED;
use crate::servers::sequences::Check;
use crate::servers::sequences::cluster::Power;
use crate::servers::sequences::steps::Choice;
use crate::servers::sequences::world::{Side, World};

impl World {
    /// A server that runs from a local pool on a host without a fault, and has a recovery point.
    fn well_server(&mut self, choice: &mut Choice) -> Option<Server> {
        self.come_to_rest();
        let is_well = |server: &Server| {
            let host = server.place.host;
            server.place.pool != SHARED
                && self.source.follows(host)
                && self.source.is(host, |machine| machine.faults.is_empty())
                && self.judge.guests.contains_key(&(Side::Source, host, server.id))
                && !self.is_busy((Side::Source, server.id))
                && self.source.state().replicas(server).next().is_some()
        };
        choice.server(self, Side::Source, is_well).filter(is_well)
    }

    /// A person takes a server over from a host that works, and names no point.
    pub(in crate::servers::sequences) fn take_over_healthy(&mut self, choice: &mut Choice) -> Option<()> {
        let server_record = self.well_server(choice)?;
        let server = (Side::Source, server_record.id);
        let to = self.source.state().replicas(&server_record).next_back()?.place.host;
        let newest = self.volume(server, server_record.place.host)?;
        self.take_over_from(server_record.id, (to, None), false).ok()?;
        self.come_to_rest();
        let held = self.volume(server, self.server(server)?.place.host)?;
        if !self.judge.writes.has(held, newest) {
            let detail = format!("{} lacks what it wrote on a host that answers", server_record.profile.name);
            self.find(Check::WriteMissed, detail);
        }
        Some(())
    }

    /// A server is copied, and its host then boots with that server's data from before the copy.
    pub(in crate::servers::sequences) fn old_disk(&mut self, choice: &mut Choice) -> Option<()> {
        let server_record = self.well_server(choice)?;
        let server = (Side::Source, server_record.id);
        let host = server_record.place.host;
        let earlier = self.source.engine(host)?.disk.clone();
        let old = earlier.volume(server_record.id, &server_record.place.pool)?;
        let line = format!("server copy {}", server_record.profile.name);
        self.ask(Side::Source, &line, ComputeCommand::Replicate(server_record.id)).ok()?;
        self.come_to_rest();
        let copy = self.source.state().replicas(&server_record).next_back()?;
        let copied = self.contents(Side::Source, copy)?;
        let present = self.volume(server, host)?;
        if self.server(server)?.epoch != server_record.epoch || self.is_busy(server) || copied <= old.writes {
            return None;
        }
        self.judge.writes.cut_back(present, copied)?;
        self.judge.ahead_of_disk.insert(server_record.id, copied);
        self.set_power(Side::Source, host, Power::Off);
        self.note_fault(&format!("h{host} gets an earlier disk of {} back", server_record.profile.name));
        let disk = &mut self.source.engine(host)?.disk;
        disk.volumes.insert((server_record.id, server_record.place.pool.clone()), old);
        disk.snapshots.retain(|key, _| key.1 != server_record.id || earlier.snapshots.contains_key(key));
        self.set_power(Side::Source, host, Power::On);
        Some(())
    }
}
