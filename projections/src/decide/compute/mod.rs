//! Virtual servers, the jobs that make, copy and move them, and the schedules that start such jobs.
//! See docs/internals/jobs.md.

mod addresses;
mod bridges;
mod capacity;
mod checks;
mod command;
mod customers;
mod drain;
mod endings;
mod failover;
mod following;
mod guests;
mod idle;
mod images;
mod isolation;
mod job;
mod leases;
mod live;
mod moves;
mod networks;
mod newcomers;
mod nics;
mod offers;
mod options;
mod partition_lists;
mod placement;
mod points;
mod pools;
mod protection;
mod quotas;
mod rate;
mod reports;
mod repositories;
mod retention;
mod rules;
mod runs;
mod schedules;
mod servers;
mod service;
mod sites;
mod slots;
mod snapshots;
mod state;
mod steps;
mod switch;
mod usage;
mod values;

pub use command::{
    ComputeCommand, FoundCopy, IdleWork, NetworkChange, NewClone, NewImage, NewInvitation, NewVps, Newcomer,
    NicRequest, Pairing, PolicyChange, RemoteCommand, RemoteReport, Report, SealedSetup, SourceChange,
    VpsChange,
};
pub use command::{NetworkOffer, PartitionCommand, UsageReport};
pub use customers::Contents;
pub use drain::{Drain, DrainState};
pub use failover::{FailoverHold, MAX_FAILOVERS_AN_HOUR};
pub use idle::{DEFAULT_DEADLINE_SECONDS, MAX_DEADLINE_SECONDS};
pub use images::AddedImage;
pub use job::{Job, Run, RunState, StepResult, Tally};
pub use leases::HostLeases;
pub use partition_lists::{MAX_PARTITION_ENTRIES, PartitionEntry, PartitionLists, Unblock};
pub use points::{Check, PointFacts};
pub use protection::ProtectionGap;
pub(in crate::decide) use quotas::check_account_quotas;
pub use quotas::{amount_in_words, default_quota};
pub use rate::{SLOW_LINK_MBPS, describe_bottleneck, link_mbps, mbps};
pub use repositories::{RepositoryState, check_repository_location};
pub(in crate::decide) use rules::decide;
pub use service::MAX_RESTARTS_WHEN_SILENT;
pub use sites::{
    INVITATION_LASTS, MAX_OFFERS, SITE_FEED_SCHEME, ServerAtSite, SiteState, SourceServer, quota_in_words,
    site_feed_name,
};
pub use slots::{CYCLES, MIN_CYCLE_WITH_START_TIME, Slots};
pub use state::{Compute, EngineHost, ScheduleState, Vps, VpsState};
pub use usage::{Month, UsageBook};
pub use values::{DEFAULT_GRACE, MAX_GRACE};
