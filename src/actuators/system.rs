//! Access to the operating system: thread priorities, memory, the time, random bytes, signals and
//! the kernel's release.

#![expect(
    clippy::disallowed_methods,
    reason = "this shell draws random bytes, and reads the clock and the kernel's release"
)]
use std::io::ErrorKind;
use std::net::{SocketAddr, UdpSocket};
use std::time::SystemTime;

use log_format::time::Timestamp;
use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Niceness of background threads. Next to a busy thread, they get a third as much CPU time.
const NICE: i32 = 5;

/// Niceness of threads that race against attackers; they sleep most of the time. On a busy machine
/// it cut the median time until an attacker was dropped from 6 ms to 1 ms.
const NICE_URGENT: i32 = -5;

/// Lowers this thread's priority, for work that no peer or client waits for.
pub fn lower_priority() {
    if let Err(error) = rustix::process::nice(NICE) {
        tracing::debug!(%error, "cannot lower this thread's priority");
    }
}

/// Raises this thread's priority. That needs a privilege; without it, nothing changes.
pub fn raise_priority() {
    if let Err(error) = rustix::process::nice(NICE_URGENT) {
        tracing::debug!(%error, "cannot raise this thread's priority");
    }
}

/// Returns memory that has been free for a second to the system. The allocator does so only while
/// it is busy, which an idle host is not, and when a thread ends. Its own call for this is unsafe,
/// so a short-lived thread is used.
pub fn return_free_memory() {
    let allocate = || drop(std::hint::black_box(Box::new(0_u8)));
    // If the thread cannot be spawned, the memory stays allocated until the next call.
    let _ = std::thread::Builder::new()
        .name("free memory".to_owned())
        .spawn(allocate);
}

/// The kernel's release, such as `6.12.9-amd64`.
pub fn kernel_release() -> String {
    std::fs::read_to_string("/proc/sys/kernel/osrelease")
        .unwrap_or_default()
        .trim()
        .to_owned()
}

/// The machine's hostname.
pub fn machine_name() -> String {
    std::fs::read_to_string("/proc/sys/kernel/hostname")
        .unwrap_or_default()
        .trim()
        .to_owned()
}

/// Whether this machine can listen on the address now, whatever the port.
pub fn has_address(mut address: SocketAddr) -> bool {
    address.set_port(0);
    !UdpSocket::bind(address).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
}

/// The system's time, for commands. A running host has clocks of its own.
pub fn now() -> Timestamp {
    Timestamp::ZERO.after(
        SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default(),
    )
}

/// Random bytes of the system.
pub fn random<const N: usize>() -> anyhow::Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| anyhow::anyhow!("draw random bytes: {error}"))?;
    Ok(bytes)
}

/// The signals that stop the process.
pub struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    /// Catches the signals from now on.
    pub fn listen(tokio: &Runtime) -> std::io::Result<Self> {
        let _runtime_guard = tokio.enter();
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}
