//! A change of the rules for a server's inbound ports.

use log_format::event::{OpenTo, PortRange, Protocol};
use serde::{Deserialize, Serialize};

/// A change of inbound ports. It names only the ports that it changes, so two concurrent changes
/// both take effect. The lists apply in the order `forget`, `close`, `open`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PortsChange {
    /// The ports to open to `from`, in addition to the sources that their rule already names.
    pub open: Vec<(Protocol, PortRange)>,
    /// The ports to close to `from`.
    pub close: Vec<(Protocol, PortRange)>,
    /// The ports that lose their rule, so that `closes_others` decides about them.
    pub forget: Vec<(Protocol, PortRange)>,
    /// The sources for `open` or `close`; empty: everybody.
    pub from: Vec<OpenTo>,
    /// Whether the ports without a rule are closed; `None` leaves that as it is.
    pub closes_others: Option<bool>,
}
