//! Measures a server's resource usage, with a deadline. A measurement that misses the deadline
//! continues in the background, and the previous values are returned.

use std::collections::BTreeMap;
use std::fs;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use engine_protocol::Usage;
use log_format::event::{EngineKind, Problem, ProblemCode};
use log_format::ids::ServerId;

use super::{Service, find_guest, spawn_background};
use crate::context::CallContext;
use crate::engine::Load;
use crate::problem::missing;
use crate::process::{millis, wait_for};
use crate::records::held;
use crate::stores::{DISK, VolumeSize};

const MEASUREMENT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The maximum number of servers whose metrics are kept. Beyond it, those not being measured are
/// forgotten.
const MAX_METERS: usize = 4_096;

#[derive(Default)]
pub(super) struct Meters(Mutex<BTreeMap<ServerId, Arc<Meter>>>);

/// The metrics of one server. Load and size are measured separately, so that a busy disk does not
/// delay the list of processes.
#[derive(Default)]
struct Meter {
    load: Mutex<Measurement<Load>>,
    size: Mutex<Measurement<Option<Result<Measured, Problem>>>>,
}

/// The size of a volume.
#[derive(Clone, Copy, Default)]
pub(super) struct Measured {
    pub(super) size: VolumeSize,
    /// The bytes that count toward a quota: a container's data, or a machine's whole disk with the
    /// files beside it.
    pub(super) for_quota: u64,
}

#[derive(Default)]
struct Measurement<T> {
    value: T,
    measured: Option<Instant>,
    is_measuring: bool,
}

impl Meters {
    fn of(&self, server: ServerId) -> Arc<Meter> {
        let mut meters = held(&self.0);
        if meters.len() >= MAX_METERS {
            meters.retain(|_, meter| Arc::strong_count(meter) > 1);
        }
        Arc::clone(meters.entry(server).or_default())
    }

    /// When a server's volume was last measured, and the result.
    pub(super) fn last_size(&self, server: ServerId) -> Option<(Instant, Option<Measured>)> {
        let meter = self.of(server);
        let size = held(&meter.size);
        Some((
            size.measured?,
            size.value
                .as_ref()
                .and_then(|size| size.as_ref().ok().copied()),
        ))
    }

    pub(super) fn forget(&self, server: ServerId) {
        held(&self.0).remove(&server);
    }
}

impl Service {
    pub(super) fn resource_usage(self: &Arc<Self>, server: ServerId) -> Result<Usage, Problem> {
        let meter = self.meters.of(server);
        let start = Instant::now();
        self.start_measurement(
            &meter,
            |meter| &meter.load,
            move |service| {
                find_guest(&service.server_dirs.of(server))
                    .map(|guest| guest.load())
                    .unwrap_or_default()
            },
        )?;
        self.start_measurement(
            &meter,
            |meter| &meter.size,
            move |service| Some(service.measure_volume(server, &CallContext::default())),
        )?;
        let is_fresh = |measured: Option<Instant>| measured.is_some_and(|at| at >= start);
        wait_for(MEASUREMENT_TIMEOUT, || {
            is_fresh(held(&meter.load).measured) && is_fresh(held(&meter.size).measured)
        });
        let load = held(&meter.load);
        let size = held(&meter.size);
        let stale = [load.measured, size.measured]
            .into_iter()
            .filter(|measured| !is_fresh(*measured));
        let volume = match size.value.clone() {
            Some(Err(problem)) if is_fresh(size.measured) => return Err(problem),
            other => other.and_then(Result::ok).unwrap_or_default().size,
        };
        Ok(Usage {
            provisioned_bytes: volume.provisioned_bytes,
            referenced_bytes: volume.referenced_bytes,
            exclusive_bytes: volume.exclusive_bytes,
            memory_bytes: load.value.memory_bytes,
            processes: load.value.processes.clone(),
            stale_millis: stale
                .map(|measured| millis(measured.unwrap_or(start).elapsed()))
                .max(),
        })
    }

    /// Measures a server's volume now. A volume that does not exist yet is skipped until the next
    /// time.
    pub(super) fn update_size(&self, server: ServerId) {
        let size = self.measure_volume(server, &CallContext::default());
        if !size
            .as_ref()
            .is_err_and(|problem| problem.code == ProblemCode::Missing)
        {
            let meter = self.meters.of(server);
            let mut gauge = held(&meter.size);
            gauge.value = Some(size);
            gauge.measured = Some(Instant::now());
        }
    }

    pub(super) fn measure_volume(
        &self,
        server: ServerId,
        context: &CallContext,
    ) -> Result<Measured, Problem> {
        let (store, folder) = self
            .find_volume(server)?
            .ok_or_else(|| missing(format!("{server} has no volume here")))?;
        let size = store.size(server, context)?;
        if store.kind().engine() == EngineKind::Qemu {
            let other_files = fs::read_dir(folder)
                .into_iter()
                .flatten()
                .flatten()
                .filter(|file| file.file_name() != DISK);
            let other_files = other_files.filter_map(|file| Some(file.metadata().ok()?.len()));
            return Ok(Measured {
                size,
                for_quota: other_files.fold(size.provisioned_bytes, u64::saturating_add),
            });
        }
        let provisioned_bytes = self.disk_limit(server).unwrap_or(size.provisioned_bytes);
        Ok(Measured {
            size: VolumeSize {
                provisioned_bytes,
                ..size
            },
            for_quota: size.referenced_bytes.unwrap_or(0),
        })
    }

    /// Starts a measurement in the background, unless one is already running.
    fn start_measurement<T: 'static>(
        self: &Arc<Self>,
        meter: &Arc<Meter>,
        gauge_of: fn(&Meter) -> &Mutex<Measurement<T>>,
        measure: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<(), Problem> {
        let mut gauge = held(gauge_of(meter));
        if !gauge.is_measuring {
            let meter = Arc::clone(meter);
            spawn_background(self, move |service| {
                let value = measure(service);
                *held(gauge_of(&meter)) = Measurement {
                    value,
                    measured: Some(Instant::now()),
                    is_measuring: false,
                };
            })?;
            gauge.is_measuring = true;
        }
        Ok(())
    }
}
