//! The demo's customers. Each has an office and a server. No two servers start on the same host.

use std::net::SocketAddr;

pub(super) struct DemoCustomer {
    pub(super) name: &'static str,
    pub(super) display_name: &'static str,
    /// The index of the host on which the customer's server starts.
    pub(super) host: usize,
    /// The last byte of the server's address.
    address: u8,
    /// The last byte of the office's address.
    pub(super) office: u8,
    pub(super) phones: u32,
    /// The share of audio packets that every second phone loses.
    pub(super) loss_percent: u32,
}

/// The customer whose server has the chosen template and is attacked. Its host dies, and therefore
/// is not the console's host.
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
    pub(super) fn server_name(&self) -> String {
        format!("{}-pbx", self.name)
    }

    pub(super) fn host_name(&self) -> String {
        format!("host{}", self.host + 1)
    }

    /// The SIP address of the customer's server, on the hosts' network.
    pub(super) fn sip_address(&self) -> SocketAddr {
        SocketAddr::from(([10, 77, 0, self.address], 5060))
    }
}
