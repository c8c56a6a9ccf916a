//! Reaches a virtual machine without an address of the host on its network.
//!
//! ```text
//! a network namespace ─veth─> tc ─> the machine's port ─> guest
//! with the gateway's address  <─ tc <─┘ answers only; all else goes on to filter and bridge
//! ```
//! Requests and answers never cross the bridge, so no sensor sees them. The veth pair goes with the
//! namespace, and the rules of `tc` go with the port.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::os::fd::{AsFd, OwnedFd};
use std::process::{Child, Stdio};
use std::thread;

use engine_protocol::NicConfig;
use log_format::event::{Mac, Problem};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::context::CallContext;
use crate::problem::{IoContext, failed};
use crate::program;

/// Makes a link to the port of the card with this MAC address. It lasts while the returned network
/// namespace is open.
pub(crate) fn make(port: &str, card: &NicConfig, mac: Mac) -> Result<OwnedFd, Problem> {
    let network = new_namespace()?;
    // The name is new each time, since the kernel removes a former link only after a while.
    let link = format!("ask{:08x}", getrandom::u32().map_err(failed)?);
    let mut command = program::command("sh");
    command.args(["-c", include_str!("private_link.sh"), "sh", &std::process::id().to_string(), &link, port]);
    command.args([card.gateway.to_string(), card.address.addr().to_string(), mac.to_string()]);
    let inside = || {
        move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))
            .doing("enter a network")?;
        program::run(&mut command, &CallContext::default())
    };
    thread::scope(|scope| scope.spawn(inside).join()).unwrap_or_else(|_| Err(failed("a thread failed")))?;
    Ok(network.into())
}

pub(in crate::network) fn new_namespace() -> Result<File, Problem> {
    let mut command = program::command("unshare");
    command.args(["--net", "sh", "-c", "echo; read -r _"]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut holder = command.spawn().doing("start unshare")?;
    let open = |holder: &mut Child| {
        // The line proves that the process has left the host's network.
        BufReader::new(holder.stdout.take()?).lines().next()?.ok()?;
        File::open(format!("/proc/{}/ns/net", holder.id())).ok()
    };
    let network = open(&mut holder);
    // This closes its input first.
    let _ended = holder.wait();
    network.ok_or_else(|| failed("cannot make a network namespace"))
}
