//! Limits a card's bandwidth with two token buckets. A queue can only delay what leaves an
//! interface, so the filter hands what the guest sends to an `ifb` interface of the card's own.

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
/// How long a packet may wait for its turn before it is dropped.
const MAX_DELAY: &str = "30ms";

/// The shell commands that limit a port; none for a card without a limit.
pub(super) fn commands(rules: &PortRules, port: &str) -> Vec<String> {
    let Some(mbps) = rules.mbps.map(|mbps| mbps.min(MAX_MBPS)) else { return Vec::new() };
    let (queue, burst) = (rules.queue(), (mbps * BURST_BYTES_PER_MBPS).max(MIN_BURST_BYTES));
    let bucket = format!("root tbf rate {mbps}mbit burst {burst} latency {MAX_DELAY}");
    vec![
        format!("ip link show dev {queue} >/dev/null 2>&1 || ip link add name {queue} type ifb"),
        format!("tc qdisc replace dev {queue} {bucket}"),
        format!("tc qdisc replace dev {port} {bucket}"),
        format!("ip link set dev {queue} alias \"{}\" up", alias(rules, port)),
    ]
}

/// The alias of a card's queue. It is set last, so it shows whose the queue is and what is done.
fn alias(rules: &PortRules, port: &str) -> String {
    format!("{} {port} {}", rules.table, rules.mbps.unwrap_or_default())
}

/// The name of the port whose queue this is; `None` unless the service with this table made it.
pub(super) fn port_of<'a>(queue: &'a Link, table: &str) -> Option<&'a str> {
    let mut words = queue.alias.split(' ');
    (queue.kind == "ifb" && words.next() == Some(table)).then(|| words.next())?
}

/// Sets a card's limit unless the port has it. Returns whether anything was changed.
pub(super) fn apply(rules: &PortRules, port: &str, links: &[Link]) -> Result<bool, Problem> {
    let is_done = |queue: &Link| queue.is_up && queue.alias == alias(rules, port);
    if rules.mbps.is_none() || ports::named(links, &rules.queue()).is_some_and(is_done) {
        return Ok(false);
    }
    let script = commands(rules, port).join("\n");
    program::run(program::command("sh").args(["-e", "-c", &script]), &CallContext::default()).map(|_| true)
}

/// Removes what is left of a limit that a card no longer has, once no rule leads to its queue.
pub(super) fn lift(rules: &PortRules, port: &str, links: &[Link]) -> Result<(), Problem> {
    let Some(queue) = ports::named(links, &rules.queue()).filter(|_| rules.mbps.is_none()) else {
        return Ok(());
    };
    let mut delete = program::command("tc");
    let _a_new_port_has_none =
        program::run(delete.args(["qdisc", "delete", "dev", port, "root"]), &CallContext::default());
    ports::remove(queue)
}
