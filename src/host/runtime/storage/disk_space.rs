//! Thread that watches the free space of the data directory, and maintains the reserve, which is
//! space that is freed when the disk is full.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell owns the thread that looks at the disk"
)]
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use log_format::disk::{Disk, Space as DiskSpace, StdDisk};
use log_format::reserve::{Reserve, SpaceLimits, SpaceState};
use projections::cluster::host_status::DiskState;

/// How often the free space is checked. Even a busy writer needs longer to fill the space above the
/// limit.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of polls between two attempts to restore a spent reserve.
const POLLS_BETWEEN_RESTORES: u32 = 60;

/// The disk's state at the last check.
#[derive(Clone, Default)]
pub(crate) struct Space {
    is_low: Arc<AtomicBool>,
    is_filling: Arc<AtomicBool>,
}

impl Space {
    /// Whether the disk is nearly full.
    pub(crate) fn state(&self) -> DiskState {
        if self.is_low.load(Ordering::Relaxed) {
            DiskState::Low
        } else {
            DiskState::Ample
        }
    }

    /// Whether the free space is less than twice the limit at which the disk is nearly full.
    pub(crate) fn is_filling(&self) -> bool {
        self.is_filling.load(Ordering::Relaxed)
    }
}

/// Starts the thread. It also makes the reserve, so that a start need not wait for that.
pub(crate) fn watch(data: &Path) -> std::io::Result<Space> {
    let space = Space::default();
    let shared_space = space.clone();
    let data = data.to_owned();
    let poll = move || {
        let limits = SpaceLimits::default();
        let reserve = Reserve::new(Arc::new(StdDisk), &data, limits);
        restore_reserve(&reserve);
        let mut polls = 0;
        loop {
            match StdDisk.space(&data) {
                Ok(measured) => {
                    shared_space.is_filling.store(
                        limits.is_low(DiskSpace {
                            free: measured.free / 2,
                            ..measured
                        }),
                        Ordering::Relaxed,
                    );
                    set_low_and_log(&shared_space, limits.is_low(measured));
                }
                Err(error) => tracing::warn!(%error, "cannot read the free space of the disk"),
            }
            polls += 1;
            if polls == POLLS_BETWEEN_RESTORES {
                polls = 0;
                restore_reserve(&reserve);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    };
    std::thread::Builder::new()
        .name("space".to_owned())
        .spawn(poll)?;
    Ok(space)
}

fn set_low_and_log(space: &Space, is_low: bool) {
    match (space.is_low.swap(is_low, Ordering::Relaxed), is_low) {
        (false, true) => tracing::error!(
            "the disk is nearly full: only unblocking, retention and membership are written until there \
             is room; free space on the disk of the data directory"
        ),
        (true, false) => tracing::info!("the disk has room again"),
        (false, false) | (true, true) => {}
    }
}

/// Makes the reserve if it is missing and there is space for it.
fn restore_reserve(reserve: &Reserve<StdDisk>) {
    match reserve.keep() {
        Ok(SpaceState::Ample | SpaceState::Low | SpaceState::ReserveSpent) => {}
        Err(error) => tracing::warn!(%error, "cannot make the reserve for a full disk"),
    }
}
