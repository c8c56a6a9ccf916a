//! Whether the cluster would survive a failure, its defaults, and moves that even out its hosts.

use serde::{Deserialize, Serialize};

use super::{FailoverMode, FenceReason};
use crate::Time;
use crate::cluster::HostName;

/// The answer to "would we survive?", for the servers that the caller may see.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Readiness {
    /// Whether there is no gap.
    pub ok: bool,
    pub hosts: Vec<HostReadiness>,
    pub backups: BackupReadiness,
    pub alerts: AlertReadiness,
    pub gaps: Vec<ReadinessGap>,
    /// The running servers that leave the network when their host loses the majority and its
    /// standbys. That is no gap.
    pub left_to_majority: Vec<LeftToMajority>,
    /// The servers that grant long registrations. After a failover, a phone that has registered
    /// since the last copy may not ring until it registers again. That is no gap.
    pub long_registrations: Vec<String>,
    /// The running servers at which toll fraud would not be stopped by itself. That is no gap.
    pub open_to_fraud: Vec<super::OpenToFraud>,
    pub defaults: SafetyDefaults,
}

/// Servers that their gateway does not fence, for one reason.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct LeftToMajority {
    pub reason: FenceReason,
    /// Their names.
    pub servers: Vec<String>,
    /// The reason in words.
    pub detail: String,
    /// The command that changes it, or says more.
    pub command: Option<String>,
}

/// What would happen if a host died now. The lists hold names of servers.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct HostReadiness {
    pub id: String,
    pub name: String,
    /// Whether the other hosts could still decide.
    pub keeps_majority: bool,
    /// They would be back by themselves.
    pub fail_over: Vec<String>,
    /// A person could take them over.
    #[serde(rename = "need_a_person")]
    pub require_person: Vec<String>,
    /// No other host could start them.
    pub no_copy: Vec<String>,
    /// They are switched off, and another host has a copy.
    pub switched_off: Vec<String>,
    /// The age of the oldest among the copies from which its servers would start.
    pub loss_seconds: Option<u64>,
    /// Each of these servers, in the order of a failover.
    pub servers: Vec<ServerSurvival>,
}

/// What would become of a server if its host died now.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ServerSurvival {
    pub name: String,
    pub fate: SurvivalFate,
    /// The host from whose copy it would start.
    pub to: Option<HostName>,
    /// The age of that copy: what it has written since would be lost.
    pub loss_seconds: Option<u64>,
    /// Why it would not be back by itself.
    pub gap: Option<GapKind>,
    /// That in words.
    pub reason: Option<String>,
}

/// The backups. The lists hold names of servers, without those that are always left out.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BackupReadiness {
    /// Whether each has a fresh backup, a fresh copy outside the cluster, and no gap in their
    /// proofs.
    pub ok: bool,
    pub fresh: Vec<String>,
    /// Their newest backup is too old, or no job makes another.
    pub late: Vec<String>,
    pub no_backup: Vec<String>,
    /// A repository or a site has a fresh copy of them.
    pub outside: Vec<String>,
    /// Each server that has a backup.
    pub proofs: Vec<ServerProof>,
}

/// When a backup of a server was last restored and booted.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ServerProof {
    pub name: String,
    pub proven_at: Option<Time>,
}

/// Where alerts go.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct AlertReadiness {
    /// Whether there is a webhook, or a mail server that has accepted a mail, and an address.
    pub ok: bool,
    /// The provider's addresses that get alerts. Empty for a caller without sip.read.
    pub addresses: Vec<String>,
    pub has_mail_server: bool,
    /// When the mail server last accepted a mail, unless one has failed since.
    pub mail_accepted_at: Option<Time>,
    pub has_webhook: bool,
    /// When the webhook last took a message; null if it never did, or one has failed since.
    pub webhook_accepted_at: Option<Time>,
    /// The messages that wait because the mail server or the webhook takes none.
    pub waiting: usize,
}

/// One reason why the answer is not "yes".
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct ReadinessGap {
    pub kind: GapKind,
    /// The names of the servers that it concerns.
    pub servers: Vec<String>,
    pub reason: String,
    /// The command that closes it. NAME stands for each of the servers, and other words in capitals
    /// for what a person has to choose.
    pub command: String,
}

/// What a server gets unless its own settings or a job say otherwise.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct SafetyDefaults {
    /// False while the cluster has none, which ends once all hosts are upgraded.
    pub chosen: bool,
    /// The time between two copies to another host, such as 5m, or off.
    pub copy_every: String,
    pub failover: FailoverMode,
    /// The dataset for daily backups.
    pub backup: Option<String>,
    /// The time between two proofs of a server's backups, such as 30d, or off.
    pub prove_every: String,
}

/// New defaults. Those that are left out stay.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PutDefaults {
    /// 1m, 5m, 15m, 30m, 1h, 2h, 4h, 6h, 8h, 12h, 24h or off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy_every: Option<String>,
    /// automatic or manual.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover: Option<FailoverMode>,
    /// The name of a dataset, or off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<String>,
    /// A time up to 45d, or off, which also ends the checks of repositories.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prove_every: Option<String>,
}

/// Defaults, and what they change against the present ones. The lists hold names of servers.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct DefaultsEffect {
    /// The entry that has set them; null if they were only asked about.
    pub log_index: Option<u64>,
    pub defaults: SafetyDefaults,
    /// They get copies to another host, and so a lease.
    pub copied: Vec<String>,
    /// They lose their recovery points.
    pub no_longer_copied: Vec<String>,
    pub failing_over: Vec<String>,
    pub no_longer_failing_over: Vec<String>,
    pub backed_up: Vec<String>,
    pub no_longer_backed_up: Vec<String>,
    /// Their backups begin to be restored and booted.
    pub proven: Vec<String>,
    pub no_longer_proven: Vec<String>,
    /// Whether administrators begin to get mails about alerts.
    pub mails_administrators: bool,
}

/// A server's own settings for copies, failover and backups, and what the defaults make of them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename = "VpsSafety", default)]
pub struct ServerSafety {
    /// Its own setting: default, off, or a time such as 5m.
    pub copy_every: String,
    /// Its own setting.
    pub failover: OwnFailover,
    /// Its own setting: default, off, or the name of a dataset.
    pub backup: String,
    /// The names of the servers with which it is to share no host.
    pub apart_from: Vec<String>,
    /// The names of the servers with which it is to share a host.
    pub together_with: Vec<String>,
    /// The minutes between its copies to another host, by any job. Null: there are none.
    pub copied_every_minutes: Option<u16>,
    /// Who takes it over from these copies, or within its shared pool. Null: it has neither.
    pub taken_over: Option<FailoverMode>,
    /// The datasets in which it is backed up.
    pub backed_up_in: Vec<String>,
    /// When one of its backups was last restored and booted.
    pub backup_proven_at: Option<Time>,
}

/// The runs that copy one server.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RunsStarted {
    pub log_index: u64,
    pub runs: Vec<RunOfJob>,
}

/// A run, and the name of its job.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RunOfJob {
    pub job: String,
    pub run: String,
}

/// The moves that would put servers where their settings ask, and even out the hosts' memory.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Balance {
    /// Sixteen at most.
    pub moves: Vec<BalanceMove>,
}

/// One of these moves.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct BalanceMove {
    /// The server's id.
    #[serde(rename = "vps")]
    pub server: String,
    pub name: String,
    pub from: HostName,
    pub to: HostName,
    pub reason: MoveReason,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PostBalance {
    /// The seconds after which a server moves even if it has calls. Defaults to the most, 86400.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deadline_seconds: Option<u32>,
}

words! {
    /// What would become of a server.
    SurvivalFate {
        FailsOver = "fails_over",
        NeedsPerson = "needs_person",
        NoCopy = "no_copy",
        SwitchedOff = "switched_off",
    }
}

words! {
    /// Why a cluster would not survive a failure, or nobody would hear of it.
    GapKind {
        NoOtherHost = "no_other_host",
        StandbyUnreached = "standby_unreached",
        StandbyUnfit = "standby_unfit",
        PoolNotShared = "pool_not_shared",
        NotCopied = "not_copied",
        NoCopy = "no_copy",
        TooFewHosts = "too_few_hosts",
        NoMajority = "no_majority",
        Manual = "manual",
        NoLease = "no_lease",
        OldCopy = "old_copy",
        NoRoom = "no_room",
        Held = "held",
        AddressStays = "address_stays",
        ForwardAtHost = "forward_at_host",
        HookLimit = "hook_limit",
        Misplaced = "misplaced",
        NotBackedUp = "not_backed_up",
        NoFreshBackup = "no_fresh_backup",
        BackupInside = "backup_inside",
        NotProven = "not_proven",
        ProofLate = "proof_late",
        ProofFailed = "proof_failed",
        NoMailServer = "no_mail_server",
        NoRecipient = "no_recipient",
        MailUnproven = "mail_unproven",
        WebhookUnproven = "webhook_unproven",
    }
}

words! {
    /// Whether a server fails over: as its job or the defaults say, or as it says itself.
    OwnFailover { Default = "default", Automatic = "automatic", Manual = "manual" }
}

words! {
    /// Why a server should move.
    MoveReason { Apart = "apart", Together = "together", Load = "load" }
}
