//! Why a server, a task or a check has failed.

use serde::{Deserialize, Serialize};

/// Why a server, a task or a check has failed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct VpsProblem {
    pub code: VpsProblemCode,
    pub detail: String,
}

words! {
    /// The class of a failure.
    VpsProblemCode {
        Missing = "missing",
        Invalid = "invalid",
        Fenced = "fenced",
        NoSpace = "no_space",
        EngineFailed = "engine_failed",
        EnginesUnreachable = "engines_unreachable",
        TargetUnreachable = "target_unreachable",
        CopyTimeout = "copy_timeout",
        CorruptStream = "corrupt_stream",
        HostInactive = "host_inactive",
    }
}
