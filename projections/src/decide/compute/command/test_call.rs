//! The commands about a server's test calls.

use log_format::event::{TestCall, TestCallSetting};
use serde::{Deserialize, Serialize};

/// A command about the test calls of one server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TestCallCommand {
    /// Choose the SIP account for the test calls.
    Set(TestCallSetting),
    /// Record the call that the server's host has just made for the caller.
    Record(TestCall),
}
