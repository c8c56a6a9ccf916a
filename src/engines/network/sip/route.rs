//! The route on which a host reaches a server as a phone would: through its port, and from outside
//! its subnet.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::fd::OwnedFd;
use std::sync::Arc;

use ipnet::{Ipv4Net, Ipv6Net};
use log_format::event::Problem;

use crate::network::wake::in_namespace;

/// The source addresses of health checks. No router passes them (RFC 6890), so no phone has one.
/// They are rotated, so that fail2ban in a guest sees too few requests from each to ban it.
pub(crate) const SOURCES_V4: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(192, 0, 0, 128), 25);
pub(crate) const SOURCES_V6: Ipv6Net =
    Ipv6Net::new_assert(Ipv6Addr::new(0x2001, 2, 0, 0, 0, 0, 0, 0x80), 121);

/// A route to a server. Every packet between `from` and `to` passes, and none crosses a bridge.
#[derive(Clone)]
pub(crate) struct SipRoute {
    /// The network namespace in which sockets are made, or a process in it.
    pub(crate) network: Arc<OwnedFd>,
    pub(crate) from: IpAddr,
    pub(crate) to: IpAddr,
}

impl SipRoute {
    /// The route from the source address that `rotation` selects.
    pub(crate) fn from_outside(network: Arc<OwnedFd>, to: IpAddr, rotation: u8) -> Self {
        let from = match to {
            IpAddr::V4(_) => {
                Ipv4Addr::from_bits(SOURCES_V4.network().to_bits() | u32::from(rotation)).into()
            }
            IpAddr::V6(_) => {
                Ipv6Addr::from_bits(SOURCES_V6.network().to_bits() | u128::from(rotation)).into()
            }
        };
        Self { network, from, to }
    }

    /// Runs `work` on a thread of its own in the namespace. Sockets that it opens stay there.
    pub(crate) fn run_in_namespace<T: Send>(
        &self,
        work: impl FnOnce() -> T + Send,
    ) -> Result<T, Problem> {
        in_namespace(&self.network, || Ok(work()))
    }
}
