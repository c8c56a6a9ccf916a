//! Requests and answers about hosts, the log, mail and the licence.

mod alert;
mod background_task;
mod entry;
mod host;
mod license;
mod live;
mod mail;
mod membership;
mod notifications;
mod outbox;
mod process;
mod projection;
mod setup;
mod summary;

pub use self::alert::{AffectedServer, AlertSubject, ClusterAlert, Fate, PutSilence};
pub use self::background_task::{BackgroundTaskActivity, BackgroundTaskStatus, RunsOn};
pub use self::entry::{
    Entry, EntryEvent, EntryField, EntryList, EntrySubject, EntrySubjectKind, EventClass,
    FieldValue,
};
pub use self::host::{
    Alert, Behind, Cluster, ConsensusRole, DropDelay, Excluded, FirewallMode, Host, HostFirewall,
    HostGeo, HostName, OpenedHere, Presence, PutHostMode, Reports, Sensor, StateHash,
};
pub use self::license::{
    FetchLicense, License, LicenseApplied, LicenseState, Licensing, PutLicense,
};
pub use self::live::{Allowed, Delisted, EndCause, Hello, Released, Resync, SettingsChanged};
pub use self::mail::{
    Encryption, Letter, MailOauth, MailServer, MailSettings, OauthProvider, PostLoginMail,
    PostMailTest, PutMailServer, PutOauth, Trial,
};
pub use self::membership::{
    HostRole, JoinToken, PostJoinToken, PostTransfer, Rotated, Transferred,
};
pub use self::notifications::{
    ClusterSends, MailChoice, MailChoiceShown, Notifications, PutNotifications, WebhookForm,
};
pub use self::outbox::{Channel, MessageState, Outbox, OutboxMessage, OutboxQueue};
pub use self::process::{Guard, Process};
pub use self::projection::{Projection, Rebuild, RebuildEnded, RebuildOutcome, Rebuilding};
pub use self::setup::{Device, Listener, ListenerProtocol, Setup};
pub use self::summary::{AttackTotals, BlockedNow, Summary};
