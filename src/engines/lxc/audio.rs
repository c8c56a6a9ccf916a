//! Detects whether a container carries audio at this moment, so that a freeze would be audible.
//!
//! It reads the kernel's counters of datagrams, so it needs neither the guest nor the sensors, and
//! works with any ports and signalling. A guest that fakes traffic only avoids its own freeze.

use std::cell::Cell;
use std::thread;
use std::time::Duration;

use crate::process::Process;

/// How long a sample lasts: longer than the gap between two RTP packets of any usual codec.
const SAMPLE_TIME: Duration = Duration::from_millis(70);

/// Detects the traffic of one container. It can be asked repeatedly.
#[derive(Default)]
pub(super) struct AudioDetector {
    /// The count of datagrams, if it has stayed the same for a whole sample.
    silent_count: Cell<Option<u64>>,
}

impl AudioDetector {
    /// Whether the network namespace of `init` sends, receives or forwards a datagram during a
    /// short wait. The wait is skipped if the counters have not changed since an earlier silent
    /// sample.
    pub(super) fn has_traffic(&self, init: &Process) -> bool {
        let count = || {
            Some(count_datagrams(
                &init.read("net/snmp")?,
                &init.read("net/snmp6").unwrap_or_default(),
            ))
        };
        self.counter_advances(count, || thread::sleep(SAMPLE_TIME))
    }

    fn counter_advances(&self, count: impl Fn() -> Option<u64>, wait: impl FnOnce()) -> bool {
        let before = count();
        if before.is_some() && before == self.silent_count.get() {
            return false;
        }
        wait();
        let is_silent = count() == before;
        self.silent_count.set(if is_silent { before } else { None });
        !is_silent
    }
}

fn count_datagrams(snmp: &str, snmp6: &str) -> u64 {
    let ipv4_counters = |protocol: &'static str| {
        let mut lines = snmp
            .lines()
            .filter_map(move |line| line.strip_prefix(protocol));
        let names = lines.next().unwrap_or_default();
        let counts = lines.next().unwrap_or_default();
        names.split_whitespace().zip(counts.split_whitespace())
    };
    let ipv6_counters = snmp6
        .lines()
        .filter_map(|line| line.split_once(char::is_whitespace));
    let counters = ipv4_counters("Udp: ")
        .chain(ipv4_counters("Ip: "))
        .chain(ipv6_counters);
    let counts = counters.filter(|(name, _)| name.ends_with("Datagrams"));
    counts
        .filter_map(|(_, count)| count.trim().parse().ok())
        .fold(0, u64::wrapping_add)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unbroken_silence_spares_the_wait() {
        let detector = AudioDetector::default();
        let count = Cell::new(7);
        // Returns whether traffic is detected and whether the detector waited, if `passing`
        // datagrams pass during a wait.
        let listen = |passing: u64| {
            let mut has_waited = false;
            let wait = || {
                has_waited = true;
                count.set(count.get() + passing);
            };
            (
                detector.counter_advances(|| Some(count.get()), wait),
                has_waited,
            )
        };
        assert_eq!([listen(0), listen(0)], [(false, true), (false, false)]);
        count.set(8);
        assert_eq!(
            [listen(3), listen(3)],
            [(true, true); 2],
            "a call has begun"
        );
        assert_eq!(
            [listen(0), listen(0)],
            [(false, true), (false, false)],
            "it has ended"
        );
    }

    #[test]
    fn udp_and_forwarded_packets_count_in_both_families_and_tcp_does_not() {
        let snmp = "Ip: InReceives ForwDatagrams\nIp: 900 1\nTcp: InSegs\nTcp: 800\n\
                    Udp: InDatagrams NoPorts OutDatagrams\nUdp: 2 700 4\n";
        let snmp6 = "Ip6InReceives   \t600\nIp6OutForwDatagrams \t8\nUdp6InDatagrams \t16\n";
        assert_eq!(count_datagrams(snmp, snmp6), 31);
    }
}
