//! The work of a host's spool, and its effects on the checks.

use log_format::ids::HostId;
use log_format::spool::SpoolItem;
use node::spool_worker::SpoolOrder;
use node::{Input, Spooled};

use super::{Event, WRITER_IDLE, WRITER_WITHIN, World};
use crate::check::{Checker, SpoolRoom, Violation};
use crate::host::Host;

impl World {
    /// Passes an order to a host's spool.
    pub(super) fn order_spool(&mut self, id: HostId, order: SpoolOrder) {
        if let Some(host) = self.hosts.get_mut(&id) {
            host.spool.enqueue(order);
        }
        self.wake_spool(id);
    }

    fn wake_spool(&mut self, id: HostId) {
        let Some(host) = self
            .hosts
            .get(&id)
            .filter(|host| host.spool.wants_to_work())
        else {
            return;
        };
        let process_id = host.process_id();
        let after = self.prng.log_uniform_up_to(WRITER_WITHIN);
        self.schedule(after, Event::SpoolTakes(id, process_id));
    }

    pub(super) fn spool_takes(&mut self, id: HostId) {
        let Some(host) = self
            .hosts
            .get_mut(&id)
            .filter(|host| host.spool.wants_to_work())
        else {
            return;
        };
        host.spool.start_group();
        let process_id = host.process_id();
        let after = self.faults.draw_sync_time();
        self.schedule(after, Event::SpoolFinishes(id, process_id));
    }

    pub(super) fn spool_finishes(&mut self, id: HostId) -> Result<(), Violation> {
        let Some(host) = self.hosts.get_mut(&id) else {
            return Ok(());
        };
        let downtime = host.down_after_write;
        let planned_fault = host.drive.active_write_fault();
        let finished = host.spool.finish();
        for record in &finished.durable {
            self.checks.record_spooled(id, record, SpoolRoom::There)?;
        }
        for record in &finished.refused {
            self.checks.record_spooled(id, record, SpoolRoom::None)?;
        }
        match (finished.result, planned_fault) {
            (Ok(()), _) => {}
            // The product ends the process after any disk error.
            (Err(_), Some(write_fault)) => {
                self.crash(id, write_fault.end(), downtime);
                return Ok(());
            }
            (Err(error), None) => {
                let detail = format!("host {id} cannot spool: {error:?}");
                return Err(Violation::new(Checker::Running, detail));
            }
        }
        let mut has_lost_records = !finished.refused.is_empty();
        for notice in finished.reports {
            if let Spooled::Read { items, .. } = &notice {
                for gap in items
                    .iter()
                    .filter(|item| matches!(item, SpoolItem::Dropped(_)))
                {
                    self.trace
                        .line(self.now, format_args!("host {id}: its spool lost {gap:?}"));
                    has_lost_records = true;
                }
            }
            self.push_input(id, Input::Spooled(notice));
        }
        if has_lost_records && let Some(host) = self.hosts.get_mut(&id) {
            host.record_spool_loss();
        }
        self.wake_spool(id);
        if let Some(process_id) = self.hosts.get(&id).map(Host::process_id) {
            self.schedule(WRITER_IDLE, Event::WriterIdles(id, process_id));
        }
        Ok(())
    }
}
