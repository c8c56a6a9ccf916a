//! Facts for setting up the protection.

use log_format::event::Text;
use serde::Serialize;

use super::shown;
use crate::ports::{DeviceView, SipListener};

/// `GET /setup`.
#[derive(Debug, Serialize)]
pub(crate) struct Setup {
    /// The address that a block would lock out; null for a proxy's or a local connection.
    pub(crate) caller: Option<String>,
    /// Whether a list or the host's configuration keeps it from being blocked.
    pub(crate) caller_spared: bool,
    pub(crate) devices: Vec<Device>,
    pub(crate) listeners: Vec<Listener>,
}

/// A network device.
#[derive(Debug, Serialize)]
pub(crate) struct Device {
    pub(crate) name: String,
    pub(crate) addresses: Vec<String>,
    pub(crate) watched: bool,
    pub(crate) seen_on: Vec<String>,
}

/// A program that listens on a SIP port.
#[derive(Debug, Serialize)]
pub(crate) struct Listener {
    pub(crate) port: u16,
    pub(crate) protocol: &'static str,
    pub(crate) program: Option<String>,
}

impl From<DeviceView> for Device {
    fn from(DeviceView { name, addresses, is_watched, seen_on }: DeviceView) -> Self {
        let addresses = addresses.iter().map(ToString::to_string).collect();
        Self { name, addresses, watched: is_watched, seen_on }
    }
}

impl From<SipListener> for Listener {
    fn from(SipListener { port, protocol, program }: SipListener) -> Self {
        let program = program.map(|name| shown(&Text::new(name.as_bytes())));
        Self { port, protocol: protocol.name(), program }
    }
}
