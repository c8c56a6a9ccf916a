//! The target of a live move.

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::net::UnixStream;
use std::path::Path;

use engine_protocol::{EpochToken, Hardware, RunConfig};
use log_format::event::{EngineKind, Problem};
use log_format::ids::Epoch;

use super::link::{Link, Message, QemuRelays, unexpected_message, with_link};
use crate::context::CallContext;
use crate::engine::ServerDir;
use crate::network::bridges;
use crate::problem::{IoContext, invalid};
use crate::qemu::migration::{self, Mark, Side};
use crate::qemu::{self, hardware, image};
use crate::records;
use crate::service::locks::LockKind;
use crate::service::session::Session;
use crate::service::{Service, checks, find_guest, limits};
use crate::stores::{DISK, split_image_pool};

/// The contents of a [`Mark`] file at the target: the move's epoch, and the pause in milliseconds.
type Arrival = (Epoch, u32);

impl Service {
    /// Refuses a machine that could not continue in this pool. Otherwise returns the machine with
    /// that pool.
    pub(super) fn admit_machine(
        &self,
        pool: &str,
        mut machine: Hardware,
        context: &CallContext,
    ) -> Result<Hardware, Problem> {
        pool.clone_into(&mut machine.definition.pool);
        checks::check_definition(&machine.definition)?;
        if machine.definition.engine != EngineKind::Qemu {
            return Err(invalid("only a virtual machine can move live"));
        }
        if !self.pools.is_shared(pool) && split_image_pool(pool).is_none() {
            self.store_for(&machine.definition)?
                .capacity()?
                .check_fits("the machine's disk", machine.data_bytes)?;
        }
        hardware::check_compatible(&machine, context).map(|()| machine)
    }

    pub(super) fn receive_machine(
        &self,
        epoch_token: EpochToken,
        definition: &RunConfig,
        session: &Session,
    ) -> Result<(), Problem> {
        checks::check_definition(definition)?;
        let lock =
            |kind| session.cancel_on_disconnect(|context| self.lock(epoch_token, kind, context));
        let _volume_lock = lock(LockKind::Volume)?;
        let _power_lock = lock(LockKind::Power)?;
        let server_dir = self.server_dirs.of(epoch_token.server);
        self.shutdown
            .check_not_begun()
            .and(self.leases.check_not_expired(epoch_token.server))?;
        self.settle_arrival(&server_dir)?;
        if let Some((_, folder)) = self.find_volume(epoch_token.server)? {
            let folder = folder.display();
            return Err(invalid(format!(
                "{} has a volume here already; remove {folder} if it is not needed",
                epoch_token.server
            )));
        }
        fs::create_dir_all(&server_dir.folder).failed_to("make the server's folder")?;
        records::write(&Mark::Arriving.path(&server_dir), &(epoch_token.epoch, 0))?;
        let received = with_link(session, |link, pumps| {
            self.receive_over_link(link, pumps, epoch_token, definition)
        });
        received.and(self.settle_arrival(&server_dir))
    }

    fn receive_over_link(
        &self,
        link: &Link<'_>,
        pumps: &QemuRelays<'_, '_>,
        epoch_token: EpochToken,
        definition: &RunConfig,
    ) -> Result<(), Problem> {
        let server_dir = self.server_dirs.of(epoch_token.server);
        let context = CallContext::default();
        let never_cancel = || Ok(());
        let Message::Hardware(machine) = link.receive(&never_cancel)? else {
            return Err(unexpected_message());
        };
        let machine = self.admit_machine(&definition.pool, *machine, &context)?;
        let fill = |folder: &Path| {
            receive_files(link, folder, machine.data_bytes)?;
            image::make_disk(&folder.join(DISK), machine.disk_bytes, &context)
        };
        let shared = split_image_pool(&definition.pool)
            .map(|(pool, _)| self.pools.shared(pool))
            .transpose()?;
        let volume = if let Some(pool) = &shared {
            pool.begin_arrival(epoch_token)
                .and_then(|folder| fill(&folder).map(|()| folder))?
        } else {
            let store = self.pools.get(&definition.pool)?;
            self.epochs
                .record_volume(epoch_token, Some(&definition.pool))?;
            fill(&store.draft(epoch_token.server, None, &context)?)
                .and_then(|()| store.finish(epoch_token.server))?
        };
        let launch = || qemu::launch(&server_dir, &machine.definition, &volume, Some(&machine));
        bridges::check_all(&machine.definition)?;
        self.boot_with(epoch_token, &machine.definition, launch)?;
        self.refresh_port_deadlines(epoch_token.server);
        self.filters.apply_definition(&server_dir, definition)?;
        limits::warn_on_failure(&server_dir, self.change_limits(&server_dir, definition));
        let (memory, qemu_memory) = UnixStream::pair().failed_to("make a socket")?;
        let mut side = Side::target(&server_dir)?;
        let (idle, _idle_peer) = UnixStream::pair().failed_to("make a socket")?;
        let mirror = if shared.is_some() {
            idle
        } else {
            side.open_disk()?
        };
        side.expect_memory(qemu_memory)?;
        pumps.start(mirror, memory)?;
        link.send(&Message::Ready)?;
        let require_running = || {
            find_guest(&server_dir)
                .map(drop)
                .ok_or_else(|| invalid("QEMU has ended at the target"))
        };
        link.expect(&Message::Mirrored, &require_running)?;
        // Sync the disk now, so that writing it out does not lengthen the machine's pause.
        File::open(volume.join(DISK))
            .and_then(|file| file.sync_all())
            .failed_to("write the machine's disk")?;
        link.send(&Message::Ready)?;
        side.await_machine(&|| link.check_connected())?;
        // Once the source has this message, only the log can give the machine back to it.
        self.epochs
            .admit(epoch_token)
            .and(self.leases.check_not_expired(epoch_token.server))?;
        link.send(&Message::Loaded)
            .and_then(|()| side.close_mirror())?;
        let Message::Go(pause_millis) = link.receive(&require_running)? else {
            return Err(unexpected_message());
        };
        side.resume()?;
        record_arrival(&server_dir, (epoch_token.epoch, pause_millis))
    }

    /// Settles an incoming move. Returns the machine's pause in milliseconds, or `None` if the
    /// machine has not arrived.
    pub(super) fn conclude_arrival(
        &self,
        epoch_token: EpochToken,
        context: &CallContext,
    ) -> Result<Option<u32>, Problem> {
        let _volume_lock = self.lock(epoch_token, LockKind::Volume, context)?;
        let _power_lock = self.lock(epoch_token, LockKind::Power, context)?;
        let server_dir = self.server_dirs.of(epoch_token.server);
        self.settle_arrival(&server_dir)?;
        let arrival = records::read::<Arrival>(&Mark::Arrived.path(&server_dir))?;
        Ok(arrival
            .filter(|(epoch, _)| [*epoch, epoch.next()].contains(&epoch_token.epoch))
            .map(|(_, millis)| millis))
    }

    /// Finishes or undoes the incoming moves that a killed service has left. Call it before any
    /// request is served.
    pub(in crate::service) fn settle_arrivals(&self) {
        for server_dir in self.server_dirs.all() {
            if let Err(problem) = self.settle_arrival(&server_dir) {
                tracing::warn!("vps" = %server_dir.server, "cannot clean up after a live move: {problem}");
            }
        }
    }

    /// Keeps an arriving machine if it runs. Otherwise removes it with its unfinished volume, since
    /// the source still has all of it. The caller holds both locks.
    fn settle_arrival(&self, server_dir: &ServerDir) -> Result<(), Problem> {
        let Some(arrival) = records::read::<Arrival>(&Mark::Arriving.path(server_dir))? else {
            return Ok(());
        };
        let recorded_arrival = records::read(&Mark::Arrived.path(server_dir))?
            .filter(|(epoch, _): &Arrival| *epoch == arrival.0);
        if recorded_arrival.is_some() || migration::has_run(server_dir)? {
            return record_arrival(server_dir, recorded_arrival.unwrap_or(arrival));
        }
        self.stop_locked(server_dir, std::time::Duration::ZERO)?;
        if let Some(pool) = self
            .epochs
            .pool_of(server_dir.server)
            .filter(|pool| split_image_pool(pool).is_none())
        {
            self.pools.get(&pool)?.wipe(server_dir.server)?;
        }
        records::remove(&server_dir.folder).failed_to("remove the server's definition")
    }
}

fn record_arrival(server_dir: &ServerDir, arrival: Arrival) -> Result<(), Problem> {
    records::write(&Mark::Arrived.path(server_dir), &arrival)?;
    records::remove(&Mark::Arriving.path(server_dir)).failed_to("note that the machine has arrived")
}

/// Receives the files beside the disk, which may have up to `remaining_bytes` together.
fn receive_files(link: &Link<'_>, draft: &Path, mut remaining_bytes: u64) -> Result<(), Problem> {
    let mut file = None;
    let action = "write the machine's files";
    loop {
        match (link.receive(&|| Ok(()))?, &mut file) {
            (Message::File(name), _) if hardware::FILES.contains(&name.as_str()) => {
                file = Some(File::create_new(draft.join(name)).failed_to(action)?);
            }
            (Message::Part(bytes), Some(file)) => {
                remaining_bytes = remaining_bytes
                    .checked_sub(bytes.len() as u64)
                    .ok_or_else(unexpected_message)?;
                file.write_all(&bytes).failed_to(action)?;
            }
            (Message::FilesSent, _) => return Ok(()),
            _ => return Err(unexpected_message()),
        }
    }
}
