//! The sockets of a host. All are bound before the host changes the kernel's firewall: a second
//! process on the same ports must not disturb the first.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::time::{Duration, Instant};

use actuators::system::has_address;
use anyhow::{Context, ensure};
use config::Config;

use super::sensing::hep;
use super::supervisor;

/// How long to wait for a previous process to release a port.
const BIND_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for an address: DHCP and spanning trees take up to a minute or two at boot.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(600);
/// The pause between two attempts to bind.
const BIND_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct Listeners {
    pub(crate) peers: TcpListener,
    pub(crate) console: TcpListener,
    /// The socket for SIP messages that telephone systems mirror over HEP.
    pub(crate) reports: Option<UdpSocket>,
}

impl Listeners {
    /// Binds all sockets; an error names the one that failed.
    pub(crate) fn bind(config: &Config) -> anyhow::Result<Self> {
        await_address("cluster.listen", config.cluster.listen, ADDRESS_TIMEOUT)?;
        await_address("console.listen", config.console.listen, ADDRESS_TIMEOUT)?;
        let tcp =
            |service, key, address| bind(service, key, address, BIND_TIMEOUT, TcpListener::bind);
        let udp = |address| bind("reports", "sensor.hep", address, BIND_TIMEOUT, hep::bind);
        Ok(Self {
            peers: tcp("peers", "cluster.listen", config.cluster.listen)?,
            console: tcp("the console", "console.listen", config.console.listen)?,
            reports: config.hep.as_ref().map(|hep| udp(hep.listen)).transpose()?,
        })
    }
}

/// Waits until the machine has an address, which may come late at boot.
fn await_address(key: &'static str, address: SocketAddr, timeout: Duration) -> anyhow::Result<()> {
    if has_address(address) {
        return Ok(());
    }
    let started = Instant::now();
    let ip = address.ip();
    tracing::warn!(address = %ip, key,
        "this machine does not have the address yet; waiting for it. Bring it up, or correct the key");
    supervisor::report_status(&format!("waiting for the address {ip} ({key})"));
    while !has_address(address) {
        ensure!(
            started.elapsed() < timeout,
            "{key}: {ip} is not an address of this machine; `ip address` lists them"
        );
        std::thread::park_timeout(BIND_PAUSE);
    }
    tracing::info!(address = %ip, "the address is there");
    Ok(())
}

/// Binds a socket. A previous process may need a moment to release it.
fn bind<T>(
    service: &str,
    key: &'static str,
    address: SocketAddr,
    timeout: Duration,
    socket: impl Fn(SocketAddr) -> std::io::Result<T>,
) -> anyhow::Result<T> {
    let started = Instant::now();
    let mut has_waited = false;
    loop {
        let error = match socket(address) {
            Ok(listener) => return Ok(listener),
            Err(error) => error,
        };
        let is_taken = error.kind() == ErrorKind::AddrInUse;
        if !is_taken || timeout <= started.elapsed() {
            let advice = if is_taken {
                ": another process has it; stop that one or change the port"
            } else {
                ""
            };
            return Err(error)
                .with_context(|| format!("listen for {service} on {address} ({key}){advice}"));
        }
        if !has_waited {
            tracing::warn!(%address, key, "another process listens there; waits a moment for it to end");
            has_waited = true;
        }
        std::thread::park_timeout(BIND_PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_taken_port_and_what_to_do() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = taken.local_addr().unwrap();
        let error = bind(
            "peers",
            "cluster.listen",
            address,
            Duration::ZERO,
            TcpListener::bind,
        )
        .unwrap_err()
        .to_string();
        assert!(
            error.contains(&format!("for peers on {address} (cluster.listen)")),
            "{error}"
        );
        assert!(
            error.contains("stop that one or change the port"),
            "{error}"
        );
    }
}
