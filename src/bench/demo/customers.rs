//! The demo's customers. Each has a server on another host, and an office.

use std::net::SocketAddr;

pub(super) struct DemoCustomer {
    pub(super) name: &'static str,
    pub(super) display_name: &'static str,
    /// The position of its server's first host, from 0.
    pub(super) host: usize,
    /// The last byte of its server's address.
    address: u8,
    /// The last byte of its office's address.
    pub(super) office: u8,
    pub(super) phones: u32,
    /// The share of its audio that every second phone loses.
    pub(super) loss_percent: u32,
}

/// The customer whose server has the chosen template and is attacked. Its host dies, so that is not
/// the console's host.
pub(super) const BANK: DemoCustomer = DemoCustomer {
    name: "city-bank",
    display_name: "City Bank",
    host: 2,
    address: 20,
    office: 50,
    phones: 20,
    loss_percent: 0,
};
/// The customer whose calls sound bad.
pub(super) const HOTEL: DemoCustomer = DemoCustomer {
    name: "park-hotel",
    display_name: "Park Hotel",
    host: 0,
    address: 21,
    office: 51,
    phones: 8,
    loss_percent: 12,
};
const TAXI: DemoCustomer = DemoCustomer {
    name: "star-taxi",
    display_name: "Star Taxi",
    host: 1,
    address: 22,
    office: 52,
    phones: 4,
    loss_percent: 0,
};
pub(super) const CUSTOMERS: [DemoCustomer; 3] = [BANK, HOTEL, TAXI];

impl DemoCustomer {
    pub(super) fn server(&self) -> String {
        format!("{}-pbx", self.name)
    }

    pub(super) fn host_name(&self) -> String {
        format!("host{}", self.host + 1)
    }

    /// Where its server listens, on the wire of the hosts.
    pub(super) fn sip(&self) -> SocketAddr {
        SocketAddr::from(([10, 77, 0, self.address], 5060))
    }
}
