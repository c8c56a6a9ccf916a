//! Reads this machine's CPU and memory use from three small files in /proc.

use api_types::compute::HostLoad;
use plumbing::proc;

/// One reading of the kernel's counters.
#[derive(Default)]
pub(super) struct Machine {
    /// The busy and the total clock ticks of all processors since the boot.
    ticks: Option<(u64, u64)>,
    load: HostLoad,
}

impl Machine {
    pub(super) fn read() -> Self {
        let ticks = proc::processor_ticks();
        let memory = proc::memory().ok();
        let load = HostLoad {
            processors: ticks.and_then(|ticks| ticks.processors.try_into().ok()),
            load_average: proc::load_average(),
            memory_bytes: memory.map(|memory| memory.total_bytes),
            memory_used_bytes: memory.and_then(|memory| {
                Some(memory.total_bytes.saturating_sub(memory.available_bytes?))
            }),
            ..HostLoad::default()
        };
        Self {
            ticks: ticks.map(|ticks| (ticks.busy, ticks.busy + ticks.idle)),
            load,
        }
    }

    /// The load, with the use of the processors since an earlier reading.
    pub(super) fn load_since(&self, earlier: &Self) -> HostLoad {
        let permille = self.ticks.zip(earlier.ticks).and_then(
            |((busy, total), (earlier_busy, earlier_total))| {
                busy.checked_sub(earlier_busy)?
                    .saturating_mul(1_000)
                    .checked_div(total.checked_sub(earlier_total)?)
            },
        );
        HostLoad {
            cpu_percent: permille.map(|permille| permille.min(1_000) as f64 / 10.0),
            ..self.load.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_use_of_the_processors_needs_two_readings() {
        let reading = |busy, all| Machine {
            ticks: Some((busy, all)),
            ..Machine::default()
        };
        assert_eq!(
            reading(45, 230).load_since(&reading(20, 130)).cpu_percent,
            Some(25.0)
        );
        assert_eq!(
            reading(45, 230).load_since(&Machine::default()),
            HostLoad::default()
        );
    }
}
