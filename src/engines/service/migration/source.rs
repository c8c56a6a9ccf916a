//! The source of a live move.

use std::io::{self, Read};
use std::os::unix::net::UnixStream;
use std::path::Path;

use engine_protocol::EpochToken;
use engine_protocol::session::MAX_BODY;
use log_format::event::Problem;
use log_format::ids::Epoch;

use super::link::{Link, Message, with_link};
use crate::engine::ServerDir;
use crate::problem::IoContext;
use crate::process::millis;
use crate::qemu::migration::{self, Mark, Side};
use crate::qemu::{agent, hardware};
use crate::records;
use crate::service::locks::LockKind;
use crate::service::session::Session;
use crate::service::{Service, find_guest};
use crate::stores::split_image_pool;

impl Service {
    pub(super) fn send_machine(
        &self,
        epoch_token: EpochToken,
        session: &Session,
    ) -> Result<(), Problem> {
        let lock =
            |kind| session.cancel_on_disconnect(|context| self.lock(epoch_token, kind, context));
        let _volume_lock = lock(LockKind::Volume)?;
        let _power_lock = lock(LockKind::Power)?;
        let server_dir = self.server_dirs.of(epoch_token.server);
        // Thaw the machine first, since the target would not know that it is frozen.
        agent::thaw_at(&server_dir)?;
        self.flush_image(epoch_token.server);
        let (hardware, volume) = self.describe_machine(epoch_token.server)?;
        let mut side = Side::source(&server_dir)?;
        let pair = || UnixStream::pair().failed_to("make a socket");
        let (disk, qemu_disk) = pair()?;
        let (memory, qemu_memory) = pair()?;
        let disk_bytes = hardware.disk_bytes;
        let result = with_link(session, |link, pumps| {
            let check = || link.check_connected();
            let never_cancel = || Ok(());
            pumps.start(disk, memory)?;
            link.send(&Message::Hardware(Box::new(hardware)))?;
            send_files(link, &volume)?;
            link.expect(&Message::Ready, &never_cancel)?;
            if !is_in_shared_pool(&server_dir) {
                side.mirror_disk(qemu_disk, disk_bytes, &check)?;
            }
            link.send(&Message::Mirrored)
                .and_then(|()| link.expect(&Message::Ready, &never_cancel))?;
            let paused_at = side.send_memory(qemu_memory, &check)?;
            link.expect(&Message::Loaded, &|| {
                migration::check_pause_limit(paused_at)
            })?;
            self.epochs.admit(epoch_token)?;
            // A power cut ends QEMU too, so the pause need not wait for this file to be synced.
            records::replace_without_sync(&Mark::HandedOver.path(&server_dir), &epoch_token.epoch)?;
            link.send(&Message::Go(
                millis(paused_at.elapsed()).try_into().unwrap_or(u32::MAX),
            ))
        });
        drop(side);
        if let Err(problem) = migration::abort_move(&server_dir) {
            tracing::warn!("vps" = %epoch_token.server, "cannot clean up after a live move: {problem}");
        }
        result
    }
}

fn is_in_shared_pool(server_dir: &ServerDir) -> bool {
    hardware::started_with(server_dir)
        .is_some_and(|definition| split_image_pool(&definition.pool).is_some())
}

fn send_files(link: &Link<'_>, volume: &Path) -> Result<(), Problem> {
    for name in hardware::FILES {
        let file = match records::open_regular_file(&volume.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            opened => opened.failed_to(format_args!("read the machine's {name}"))?,
        };
        link.send(&Message::File(name.to_owned()))?;
        loop {
            let mut part = Vec::new();
            if (&file)
                .take(MAX_BODY as u64 - 1)
                .read_to_end(&mut part)
                .failed_to(format_args!("read {name}"))?
                == 0
            {
                break;
            }
            link.send(&Message::Part(part))?;
        }
    }
    link.send(&Message::FilesSent)
}

/// Lets a machine that was handed over run again. A later epoch at the source proves that the log
/// has undone the move. The caller holds the lock `Power`.
pub(in crate::service) fn undo_handover(
    server_dir: &ServerDir,
    epoch_token: EpochToken,
) -> Result<(), Problem> {
    let path = Mark::HandedOver.path(server_dir);
    // A power cut may have left the file empty.
    if path.exists()
        && records::read::<Epoch>(&path)
            .ok()
            .flatten()
            .is_none_or(|epoch| epoch < epoch_token.epoch)
    {
        // The target may have written to the shared disk, so the memory here could be stale.
        if let Some(guest) = find_guest(server_dir)
            && is_in_shared_pool(server_dir)
        {
            guest.kill()?;
        }
        records::remove(&path).failed_to("take the machine back")?;
    }
    Ok(())
}
