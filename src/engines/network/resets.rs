//! Drops the TCP resets of servers that stop or boot. The entries expire in the kernel by
//! themselves.

use engine_protocol::HiddenResets;
use log_format::event::Problem;

use crate::context::CallContext;
use crate::program;

const TABLE: &str = "bridge palisade_resets";

pub(crate) fn hide(resets: &HiddenResets) -> Result<(), Problem> {
    run_nft(&script(resets))
}

/// Removes the table, if it exists.
pub(crate) fn remove() -> Result<(), Problem> {
    run_nft(&format!("add table {TABLE}; delete table {TABLE}"))
}

fn run_nft(script: &str) -> Result<(), Problem> {
    program::run(program::command("nft").arg(script), &CallContext::default()).map(drop)
}

/// Builds one transaction, which also creates the table if it is missing.
fn script(
    HiddenResets {
        macs,
        closing_ports,
        seconds,
    }: &HiddenResets,
) -> String {
    let set = |name, key| format!("add set {TABLE} {name} {{ type {key}; flags timeout; }}");
    let mut lines = vec![
        format!("add table {TABLE}"),
        set("resetting", "ether_addr"),
        set("closing", "ether_addr"),
        set("ports", "ether_addr . inet_service"),
        format!("add chain {TABLE} ends {{ type filter hook prerouting priority -250; }}"),
        format!("flush chain {TABLE} ends"),
        format!("add rule {TABLE} ends tcp flags rst ether saddr @resetting drop"),
        format!(
            "add rule {TABLE} ends tcp flags fin ether saddr @closing ether saddr . tcp sport @ports drop"
        ),
    ];
    // Adding an existing element would not renew its timeout, and only an existing one can be
    // deleted.
    let mut replace = |set: &str, key: String, is_wanted: bool| {
        lines.extend(
            ["add", "delete"].map(|verb| format!("{verb} element {TABLE} {set} {{ {key} }}")),
        );
        if is_wanted && *seconds > 0 {
            lines.push(format!(
                "add element {TABLE} {set} {{ {key} timeout {seconds}s }}"
            ));
        }
    };
    for mac in macs {
        replace("resetting", mac.to_string(), true);
        replace("closing", mac.to_string(), !closing_ports.is_empty());
        for port in closing_ports.iter() {
            replace("ports", format!("{mac} . {port}"), true);
        }
    }
    lines.join("; ")
}
