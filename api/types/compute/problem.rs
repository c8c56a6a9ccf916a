//! Why a server, a task or a check has failed.

use serde::{Deserialize, Serialize};

/// Why a server, a task or a check has failed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsProblem", default)]
pub struct ServerProblem {
    pub code: ServerProblemCode,
    pub detail: String,
    /// `detail` without its advice for the command line; absent if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "String"))]
    pub brief: Option<String>,
    /// What `detail` says, if that has a code.
    pub cause: Option<Cause<FailureCode>>,
}

/// The code of an English sentence and the values in it, for a client that has its own words.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(
    feature = "schemas",
    derive(schemars::JsonSchema),
    schemars(inline, bound = "C: Default + Serialize + schemars::JsonSchema")
)]
#[serde(default, bound(deserialize = "C: Default + Deserialize<'de>"))]
pub struct Cause<C> {
    pub code: C,
    /// The pool, the kind of pool, the program or the host that the sentence names.
    pub name: Option<String>,
    /// The error that the sentence quotes, in English.
    pub error: Option<String>,
}

words! {
    /// The class of a failure.
    ServerProblemCode {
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

words! {
    /// The failures that a form can explain.
    FailureCode {
        NotLive = "not_live",
        NeedsUefi = "needs_uefi",
        PoolExists = "pool_exists",
        NotPoolName = "not_pool_name",
        PoolKeepsName = "pool_keeps_name",
        PoolRemains = "pool_remains",
        NotBtrfs = "not_btrfs",
        NotDataset = "not_dataset",
        DatasetTaken = "dataset_taken",
        NotAbsolute = "not_absolute",
        NotFolder = "not_folder",
        PathTaken = "path_taken",
        PathUnsafe = "path_unsafe",
        HoldsPool = "holds_pool",
        NotEmpty = "not_empty",
    }
}
