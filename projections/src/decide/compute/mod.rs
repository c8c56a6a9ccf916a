//! Decides the commands about servers, about the tasks that create, copy and move them, and about
//! the schedules that start such tasks. See docs/internals/tasks.md.
//!
//! [`Compute`] is the state. Only applying events (the *fold*) changes it. `Rules` reads it, and
//! turns a command into events or a refusal. Each folder adds its methods to these two types.
//! `dispatch` calls into the folders, and their imports form no cycle.
//!
//! Terms used throughout: a *place* is a host with one of its pools. A *leftover* is a volume or
//! snapshot that a host has yet to remove. A server's *epoch* rises when it gets another host or
//! volume, so that late requests are refused. A host is *silent* when the cluster receives nothing
//! from it, and *away* when it is silent or has announced its stop. A *job* is a schedule of
//! replication or backups.

mod command;
mod copies;
mod customers;
mod dispatch;
mod failover;
mod leftovers;
mod networks;
mod rules;
mod servers;
mod sites;
mod state;
mod tasks;
mod values;

pub use command::{AddressClaim, Choice, FencingReport, PortsChange, Probed, TestCallCommand};
pub use command::{
    BatchCommand, CertificateCommand, CustomerCommand, DefaultsChange, DescriptionChange,
    NetworkOffer, NewRestore, NewRouting, RecordedSystem, RetentionChange, Retired, RoutineResult,
    RoutingCommand, Trusted, UsageReport,
};
pub use command::{
    ComputeCommand, FoundRecoveryPoint, IdleWork, IncomingServer, NetworkChange, NewClone,
    NewImage, NewImport, NewInvitation, NewServer, NicRequest, Pairing, PolicyChange,
    RemoteCommand, RemoteReport, Report, ReportedServer, ScheduleDefinition, SealedSetup,
    ServerChange, SourceChange,
};
pub use copies::defaults::DEFAULT_POINTS_KEPT;
pub use copies::protection::ProtectionGap;
pub use copies::rate::{SLOW_LINK_MBPS, describe_bottleneck, link_mbps, mbps};
pub use copies::repositories::check_repository_location;
pub(crate) use copies::routine::MAX_RESULTS_PER_REPORT;
pub use copies::slots::{MIN_CYCLE_WITH_START_TIME, Slots};
pub use customers::customer_lists::MAX_CUSTOMER_ENTRIES;
pub use customers::first_server::NoCopiesReason;
pub use customers::lifecycle::Contents;
pub(in crate::decide) use customers::quotas::check_account_quotas;
pub use customers::quotas::{amount_text, default_quota};
pub(in crate::decide) use customers::removal::customer_kept_event;
pub(in crate::decide) use dispatch::decide;
pub use failover::automatic::{COLD_START_WAIT, FailoverHold, MAX_FAILOVERS_AN_HOUR};
pub use failover::drain::DrainState;
pub use failover::faults::OutageReason;
pub use failover::forecast::{ManualReason, Survival};
pub use failover::gateway::FenceGap;
pub use failover::removal::HostTies;
pub use networks::encryption::{TunnelState, obstacle_text};
pub use networks::following::{AddressFailover, Dependence, MoveWarning, Unreachable};
pub use networks::paths::{PathTrouble, ProbeVerdict};
pub use servers::certificates::{check_acme, foreign_name_text, normalize_dns_name};
pub use servers::deletion::KEPT_FOR;
pub use servers::dialling::HomeSource;
pub use servers::outages::ServiceReport;
pub use servers::service::MAX_RESTARTS_WHEN_SILENT;
pub use servers::shared::Recovery;
pub use servers::spread::{MAX_BALANCE_MOVES, MoveReason};
pub use servers::test_calls::{
    RecordedTestCall, TEST_CALL_RETRY, TestCalls, check_test_account, no_test_account_text,
};
pub use servers::toll_fraud::TollGap;
pub use sites::guards::dropped_settings;
pub use sites::pairing::{DEFAULT_KEEP_DAYS, INVITATION_LASTS};
pub use sites::points::{MAX_OFFERS, quota_text};
pub use sites::takeover::{SITE_FEED_SCHEME, site_feed_name};
pub use state::batches::Batch;
pub use state::certificates::{Certificate, CertificateRecord};
pub use state::copies::RepositoryState;
pub use state::copies::{RecoveryPointFacts, RestoreTestResult};
pub use state::customer_limits::Limits;
pub use state::customer_lists::{CustomerEntry, CustomerLists, Unblock};
pub use state::defaults::{DEFAULT_BACKUPS, DEFAULT_COPIES, EffectiveDefaults};
pub use state::failover::Drain;
pub use state::failover::HostLeases;
pub use state::fencing::GatewayFence;
pub use state::kept::{CustomerStage, KeptCustomer, KeptServer};
pub use state::networks::Holder;
pub use state::outages::{Downtime, OutageRecord, Outages};
pub use state::owners::FormerCalls;
pub use state::routine::Routine;
pub use state::servers::AddedImage;
pub use state::sites::{ReportedState, ServerAtSite, SiteState, SourceServer};
pub use state::task::{Run, RunState, StepResult, Tally, Task};
pub use state::usage::{CustomerUsage, Month, UsageBook};
pub use state::{Compute, EngineHost, ScheduleState, Server, ServerPhase};
pub use tasks::batches::MAX_BATCH_SERVERS;
pub use tasks::idle::{DEFAULT_DEADLINE_SECONDS, MAX_DEADLINE_SECONDS};
pub use tasks::updates::{
    DEFAULT_AT_ONCE, DEFAULT_TIMEOUT_SECONDS, MAX_AT_ONCE, MAX_TIMEOUT_SECONDS,
};
pub use values::{CYCLES, DEFAULT_GRACE, DEFAULT_MEMORY, MAX_GRACE};
