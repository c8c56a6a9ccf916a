//! Limits a NIC's bandwidth in both directions. A queue can only delay outgoing packets, so the
//! filter redirects what the guest sends to a separate `ifb` interface for each NIC.
//!
//! Voice has its own queue within the limit. Voice is also recognised by the size of its datagrams,
//! since most carriers and many telephone systems set no DSCP mark.

use log_format::event::Problem;

use super::rules::PortRules;
use crate::context::CallContext;
use crate::network::netlink::Link;
use crate::network::ports;
use crate::program;

/// The bytes that 1 Mbit/s carries in 10 ms, which is the longest burst.
const BURST_BYTES_PER_MBPS: u32 = 1_250;
/// The smallest burst: a few jumbo frames.
const MIN_BURST_BYTES: u32 = 32 << 10;
/// A higher limit is treated as this one, whose burst `tc` can still express.
const MAX_MBPS: u32 = 400_000;
/// A queue holds what the limit carries in 30 ms, and at least one unsegmented packet.
const QUEUE_BYTES_PER_MBPS_AND_MIN: (u32, u32) = (3_750, 72 << 10);
/// The share of the limit that is reserved for traffic other than voice, in kbit/s per Mbit/s.
const OTHER_KBPS_PER_MBPS: u32 = 100;
/// The `tc filter` matches for the traffic that has priority: UDP under 1,024 bytes or with DSCP
/// EF, and ARP.
const VOICE_FILTERS: [&str; 5] = [
    "prio 1 protocol ip u32 match ip protocol 17 0xff match u16 0 0xfc00 at 2",
    "prio 1 protocol ip u32 match ip protocol 17 0xff match ip tos 0xb8 0xfc",
    "prio 2 protocol ipv6 u32 match ip6 protocol 17 0xff match u16 0 0xfc00 at 4",
    "prio 2 protocol ipv6 u32 match ip6 protocol 17 0xff match ip6 priority 0xb8 0xfc",
    "prio 3 protocol arp u32 match u32 0 0",
];

/// The shell commands that limit a port; none for a NIC without a limit.
pub(super) fn commands(rules: &PortRules, port: &str) -> Vec<String> {
    let Some(mbps) = rules.mbps.map(|mbps| mbps.min(MAX_MBPS)) else {
        return Vec::new();
    };
    let queue = rules.queue();
    let limit = |device: &str| {
        let lines = Vec::from_iter(
            queue_commands(device, mbps)
                .iter()
                .map(|line| format!("\"{line}\"")),
        );
        let clear = format!("tc qdisc delete dev {device} root 2>/dev/null || true");
        format!("{clear}\nprintf '%s\\n' {} | tc -batch -", lines.join(" "))
    };
    vec![
        format!("ip link show dev {queue} >/dev/null 2>&1 || ip link add name {queue} type ifb"),
        limit(&queue),
        limit(port),
        format!(
            "ip link set dev {queue} alias \"{}\" up",
            alias(rules, port)
        ),
    ]
}

/// The `tc` commands that give a device its two queues. Each queue may borrow the other's unused
/// bandwidth.
fn queue_commands(device: &str, mbps: u32) -> Vec<String> {
    let (per_mbps, min_queue_bytes) = QUEUE_BYTES_PER_MBPS_AND_MIN;
    let burst = (mbps * BURST_BYTES_PER_MBPS).max(MIN_BURST_BYTES);
    let queue_bytes = (mbps * per_mbps).max(min_queue_bytes);
    let bucket = format!("ceil {mbps}mbit burst {burst} cburst {burst} quantum {MIN_BURST_BYTES}");
    let mut lines = vec![
        format!("qdisc add dev {device} root handle 1: htb default 3"),
        format!("class add dev {device} parent 1: classid 1:1 htb rate {mbps}mbit {bucket}"),
    ];
    for (class, share) in [(2, 1_000 - OTHER_KBPS_PER_MBPS), (3, OTHER_KBPS_PER_MBPS)] {
        let rate = format!("rate {}kbit prio {class}", mbps * share);
        lines.push(format!(
            "class add dev {device} parent 1:1 classid 1:{class} htb {rate} {bucket}"
        ));
        lines.push(format!(
            "qdisc add dev {device} parent 1:{class} bfifo limit {queue_bytes}"
        ));
    }
    lines.extend(
        VOICE_FILTERS.map(|rule| format!("filter add dev {device} parent 1: {rule} flowid 1:2")),
    );
    lines
}

/// The alias of a NIC's queue. It is set last, so it shows both the queue's owner and that its
/// setup is complete.
fn alias(rules: &PortRules, port: &str) -> String {
    format!(
        "{} {port} {} htb",
        rules.table,
        rules.mbps.unwrap_or_default()
    )
}

/// The name of the port whose queue this is; `None` unless the service with this table made it.
pub(super) fn port_of<'a>(queue: &'a Link, table: &str) -> Option<&'a str> {
    let mut words = queue.alias.split(' ');
    (queue.kind == "ifb" && words.next() == Some(table)).then(|| words.next())?
}

/// Sets a NIC's limit unless the port has it. Returns whether anything was changed.
pub(super) fn apply(rules: &PortRules, port: &str, links: &[Link]) -> Result<bool, Problem> {
    let is_done = |queue: &Link| queue.is_up && queue.alias == alias(rules, port);
    if rules.mbps.is_none() || ports::find_by_name(links, &rules.queue()).is_some_and(is_done) {
        return Ok(false);
    }
    let script = commands(rules, port).join("\n");
    program::run(
        program::command("sh").args(["-e", "-c", &script]),
        &CallContext::default(),
    )
    .map(|_| true)
}

/// Removes the remains of a NIC's former limit. Call this only when no rule leads to its queue any
/// more.
pub(super) fn remove_former_limit(
    rules: &PortRules,
    port: &str,
    links: &[Link],
) -> Result<(), Problem> {
    if rules.mbps.is_some() {
        return Ok(());
    }
    let Some(queue) = ports::find_by_name(links, &rules.queue()) else {
        return Ok(());
    };
    let mut delete = program::command("tc");
    // Fails for a new port, which has no qdisc.
    let _ = program::run(
        delete.args(["qdisc", "delete", "dev", port, "root"]),
        &CallContext::default(),
    );
    ports::remove(queue)
}
