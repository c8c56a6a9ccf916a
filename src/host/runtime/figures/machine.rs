//! The processors and the memory of this machine, from three small files of /proc.

use std::fs;

use api_types::compute::HostLoad;

/// What the kernel tells at one time.
#[derive(Default)]
pub(super) struct Machine {
    /// The clock ticks of all processors since the boot: those at work, and all.
    ticks: Option<(u64, u64)>,
    load: HostLoad,
}

impl Machine {
    pub(super) fn read() -> Self {
        let [stat, loadavg, meminfo] = ["/proc/stat", "/proc/loadavg", "/proc/meminfo"]
            .map(|path| fs::read_to_string(path).unwrap_or_default());
        Self::parse(&stat, &loadavg, &meminfo)
    }

    fn parse(stat: &str, loadavg: &str, meminfo: &str) -> Self {
        let memory = |name: &str| {
            let value = meminfo.lines().find_map(|line| line.strip_prefix(name)?.strip_suffix("kB"))?;
            value.trim().parse::<u64>().ok()?.checked_mul(1_024)
        };
        let processors = stat.lines().filter(|line| line.starts_with("cpu") && !line.starts_with("cpu "));
        let averages = loadavg.split_whitespace().take(3).filter_map(|word| word.parse::<f64>().ok());
        let (total, available) = (memory("MemTotal:"), memory("MemAvailable:"));
        let load = HostLoad {
            processors: u32::try_from(processors.count()).ok().filter(|count| 0 < *count),
            load_average: Vec::from_iter(averages).try_into().ok(),
            memory_bytes: total,
            memory_used_bytes: total.zip(available).map(|(total, available)| total.saturating_sub(available)),
            ..HostLoad::default()
        };
        Self { ticks: ticks(stat), load }
    }

    /// The load, with the use of the processors since an earlier reading.
    pub(super) fn load_since(&self, earlier: &Self) -> HostLoad {
        let permille = self.ticks.zip(earlier.ticks).and_then(|((busy, all), (was_busy, was_all))| {
            busy.checked_sub(was_busy)?.saturating_mul(1_000).checked_div(all.checked_sub(was_all)?)
        });
        HostLoad {
            cpu_percent: permille.map(|permille| permille.min(1_000) as f64 / 10.0),
            ..self.load.clone()
        }
    }
}

/// The columns are user, nice, system, idle, iowait, irq, softirq and steal. Those of guests
/// follow, and are also counted in the first two.
fn ticks(stat: &str) -> Option<(u64, u64)> {
    let columns = stat.lines().next()?.strip_prefix("cpu ")?.split_whitespace().take(8);
    let columns: Vec<u64> = columns.map(|word| word.parse().ok()).collect::<Option<_>>()?;
    let all = columns.iter().try_fold(0_u64, |sum, column| sum.checked_add(*column))?;
    Some((all - columns.get(3)? - columns.get(4)?, all))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_for_a_disk_is_no_work_and_guests_count_once() {
        let meminfo = "MemTotal:  8 kB\nMemFree:  1 kB\nMemAvailable:  6 kB\n";
        let read = |columns| {
            Machine::parse(
                &format!("cpu  {columns}\ncpu0 1\ncpu1 1\nintr 1\n"),
                "1.50 1.00 0.25 1/9 7",
                meminfo,
            )
        };
        let load = read("30 0 15 160 25 0 0 0 20 0").load_since(&read("10 0 10 100 10 0 0 0 0 0"));
        assert_eq!((load.processors, load.cpu_percent), (Some(2), Some(25.0)));
        assert_eq!((load.load_average, load.memory_used_bytes), (Some([1.5, 1.0, 0.25]), Some(2_048)));
    }

    #[test]
    fn what_cannot_be_read_is_unknown() {
        assert_eq!(
            Machine::parse("cpu  1 x", "1.5", "MemTotal: kB").load_since(&Machine::read()),
            HostLoad::default()
        );
    }
}
