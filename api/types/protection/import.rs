//! The result of importing a list from a file.

use serde::{Deserialize, Serialize};

use super::OwnServer;

words! {
    /// Why a line is left out.
    LeftOutKind {
        Invalid = "invalid",
        Repeated = "repeated",
        TooWide = "too_wide",
        NeverBlock = "never_block",
        Allowlisted = "allowlisted",
        Skipped = "skipped",
        Doubtful = "doubtful",
    }
}

/// What an import does, or would do, with the lines of a file.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Imported {
    /// Whether this was a dry run.
    pub dry_run: bool,
    /// The form of the file, for people. null: it is no list, and left_out has the one reason.
    pub form: Option<String>,
    /// Assumptions that a person should check.
    pub remarks: Vec<String>,
    /// Lines of the file.
    pub lines: usize,
    /// Networks that are not on the list yet.
    pub new: usize,
    /// Networks whose entry differs.
    pub changed: usize,
    /// Networks that are on the list already.
    pub unchanged: usize,
    /// Lines that cannot be read.
    pub invalid: usize,
    /// Lines whose network is in an earlier line.
    pub repeated: usize,
    /// Networks that are too wide for the list.
    pub too_wide: usize,
    /// Networks with an address that is never blocked, and addresses of working phones or a trunk.
    pub never_block: usize,
    /// Networks that are also on the allowlist, which wins.
    pub allowlisted: usize,
    /// Entries that are not meant for this list: rules of the other kind, destinations, disabled
    /// entries, other sets.
    pub skipped: usize,
    /// Lines that need a confirmation: private networks to deny, and host addresses with a prefix.
    pub doubtful: usize,
    /// The first lines that are left out.
    #[cfg_attr(feature = "schemas", schemars(length(max = 100)))]
    pub left_out: Vec<LeftOut>,
    /// Whether the import would block the client's own address or a virtual server: then confirm is
    /// required.
    pub would_lock_out: bool,
    /// The first virtual server that the import would block.
    pub server: Option<OwnServer>,
    /// The last entry written; null if none was.
    pub log_index: Option<u64>,
}

/// A line that is left out.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct LeftOut {
    /// Counts from 1.
    pub line: usize,
    /// The count to which it belongs.
    pub kind: LeftOutKind,
    /// What is wrong and what to do.
    pub reason: String,
}
