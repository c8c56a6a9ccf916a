//! What the log knows of a server's service: its health check, its usual calls and its test calls.

use std::time::Duration;

use engine_protocol::TELEPHONE_TEMPLATES;
use log_format::event::{
    DEFAULT_SIP_PORT, EngineKind, HealthCheckSetting, ServerOption, TestCall, TestCallFault,
    TestCallOccasion, TestCallSetting,
};
use log_format::ids::{SecretId, ServerId, TaskId};
use log_format::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Inventory;
use super::server::Server;

/// How long a container and a virtual machine, respectively, may take until their first answer.
const BOOT_LIMITS: (Duration, Duration) = (Duration::from_secs(120), Duration::from_secs(300));

/// What the log knows of a server's service.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ServiceFacts {
    /// The port on which the server has answered its host's OPTIONS.
    pub(crate) sip_port: Option<u16>,
    /// When the cluster has restarted the server because it did not answer.
    pub(crate) restarts: Vec<Timestamp>,
    /// The server's usual calls.
    #[serde(rename = "habits", default)]
    pub(crate) baseline: Option<log_format::event::CallBaseline>,
    #[serde(default)]
    pub(crate) dialling: log_format::event::Dialling,
    /// When a user last declared the server's stopped calls legitimate.
    #[serde(rename = "tolls_allowed_at", default)]
    pub(crate) toll_calls_allowed_at: Timestamp,
    #[serde(default)]
    pub(crate) test_calls: TestCalls,
}

/// A server's account for test calls, and the calls that were made with it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestCalls {
    pub setting: TestCallSetting,
    pub(crate) set_at: Timestamp,
    /// The last call to the server itself.
    pub last: Option<RecordedTestCall>,
    /// The last call to a copy in a restore test.
    pub last_of_copy: Option<RecordedTestCall>,
    /// Whether any call to the server itself has worked.
    pub has_worked: bool,
    /// The update task before which the test call succeeded.
    pub(crate) worked_before: Option<TaskId>,
}

/// A test call in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedTestCall {
    pub at: Timestamp,
    pub occasion: TestCallOccasion,
    pub call: TestCall,
}

impl Server {
    /// How long the server may take from its start to its first answer.
    pub fn boot_limit(&self) -> Duration {
        if self.profile.engine == EngineKind::Lxc {
            BOOT_LIMITS.0
        } else {
            BOOT_LIMITS.1
        }
    }

    /// Whether the server is a telephone system from a template that is not restarted when it
    /// hangs.
    pub(crate) fn is_template_without_restart(&self) -> bool {
        TELEPHONE_TEMPLATES.contains(&self.profile.origin.as_str())
            && ServerOption::restart_when_silent(&self.profile.options) != Some(&true)
    }
}

impl Inventory {
    /// The health check that a server has to pass; `None`: its silence is no fault.
    pub fn required_check(&self, server: &Server) -> Option<HealthCheckSetting> {
        match ServerOption::check(&server.profile.options)
            .cloned()
            .unwrap_or_default()
        {
            HealthCheckSetting::Auto => {
                let is_telephone_system =
                    TELEPHONE_TEMPLATES.contains(&server.profile.origin.as_str());
                let port = self
                    .sip_port(server.id)
                    .or(is_telephone_system.then_some(DEFAULT_SIP_PORT));
                port.map(HealthCheckSetting::Sip)
            }
            HealthCheckSetting::Off => None,
            chosen @ (HealthCheckSetting::Sip(_) | HealthCheckSetting::Command(_)) => Some(chosen),
        }
    }

    pub(crate) fn service_facts(&self, server: ServerId) -> Option<&ServiceFacts> {
        self.service_facts.get(&server)
    }

    /// The facts about a server's service, which start empty if it has none yet.
    pub(crate) fn service_facts_mut(&mut self, server: ServerId) -> &mut ServiceFacts {
        self.service_facts.entry(server).or_default()
    }

    /// The port on which a server has answered its host's OPTIONS.
    pub fn sip_port(&self, server: ServerId) -> Option<u16> {
        self.service_facts.get(&server)?.sip_port
    }

    /// The keys that encrypt the passwords for the servers' test calls.
    pub(crate) fn keys_of_test_calls(&self) -> impl Iterator<Item = SecretId> {
        self.service_facts
            .values()
            .filter_map(|facts| facts.test_calls.key())
    }
}

impl TestCalls {
    /// The failed call that needs attention. A call to the server itself comes before one to a
    /// copy.
    pub fn failure(&self) -> Option<&RecordedTestCall> {
        self.last
            .iter()
            .chain(&self.last_of_copy)
            .find(|recorded| self.needs_attention(&recorded.call))
    }

    /// Whether a failed call is a problem. A PBX that has never answered a test call may just drop
    /// unknown sources.
    pub(crate) fn needs_attention(&self, call: &TestCall) -> bool {
        let is_expected = self.has_worked || self.setting != TestCallSetting::Template;
        call.fault
            .is_some_and(|fault| is_expected || fault != TestCallFault::RegistrationUnanswered)
    }

    pub(crate) const fn key(&self) -> Option<SecretId> {
        if let TestCallSetting::Account(account) = &self.setting {
            Some(account.password.key)
        } else {
            None
        }
    }
}
