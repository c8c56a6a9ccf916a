//! The cluster's defaults, and which of the jobs that follow them copy each server.

use log_format::event::{
    BackupTarget, ComputeEvent, Defaults, DefaultsFollowed, Destination, FailoverMode, Feature,
    OwnFailover, ReplicationInterval, Selection, ServerAdded, ServerChanged, ServerOption,
};
use log_format::ids::ServerId;
use log_format::time::Timestamp;

use super::schedule_state::ScheduleState;
use super::{Copies, Fold};
use crate::common::Calendar;
use crate::inventory::{EffectiveDefaults, Server};

/// The cluster's own replication job. No other job's name has an underscore.
pub const DEFAULT_COPIES: &str = "default_copies";

/// The cluster's own backup job.
pub const DEFAULT_BACKUPS: &str = "default_backups";

/// The prefix of the job for servers that choose a dataset themselves. The dataset's name follows
/// it.
pub(super) const BACKUPS_IN: &str = "backups_";

impl ScheduleState {
    /// Whether the cluster, rather than a user, created this job to implement the defaults.
    pub fn is_of_cluster(&self) -> bool {
        self.schedule.name.contains('_')
    }

    /// The minutes between two copies of a server.
    pub fn cycle_of(&self, server: &Server) -> u16 {
        let copies = server
            .safety
            .copies
            .as_ref()
            .filter(|(schedule, _)| *schedule == self.schedule.name);
        copies.map_or(self.schedule.cycle_minutes, |(_, minutes)| *minutes)
    }

    /// The failover mode of a server for this job's recovery points.
    pub fn failover_of(&self, server: &Server) -> FailoverMode {
        let is_raised = server.safety.failover == FailoverMode::Automatic;
        let inherited_mode = if self.follows_defaults || is_raised {
            server.safety.failover
        } else {
            self.failover.mode
        };
        server.profile.failover().mode().unwrap_or(inherited_mode)
    }

    /// Whether the job's copies start in the cluster-wide rounds of the defaults, rather than on
    /// its own schedule.
    pub(crate) const fn runs_in_rounds(&self) -> bool {
        self.follows_defaults && self.is_replication()
    }

    fn apply_defaults(&mut self, defaults: &Defaults) {
        let has_own_dataset = self.schedule.name.starts_with(BACKUPS_IN);
        if self.is_replication() {
            self.schedule.cycle_minutes = defaults.copy_minutes.unwrap_or(Defaults::COPY_MINUTES);
            self.failover.mode = defaults.failover;
        } else if !has_own_dataset && let Some(dataset) = defaults.backup.dataset() {
            let destination = Destination::Dataset(dataset.clone());
            // Another dataset gets its first backups at once.
            self.copied_to
                .retain(|_, _| self.schedule.destination == destination);
            self.schedule.destination = destination;
        }
    }
}

impl<'a> Copies<'a> {
    /// The cluster's defaults; `None` until a user sets them or all hosts have log level 18.
    pub const fn defaults(self) -> Option<&'a Defaults> {
        self.state.defaults.as_ref()
    }

    /// The cluster's time zone.
    pub(crate) fn calendar(self) -> Calendar {
        self.inventory()
            .time_zone()
            .and_then(Calendar::named)
            .unwrap_or(Calendar::UTC)
    }

    pub(super) fn has_time_zone(self) -> bool {
        self.inventory().time_zone().is_some()
    }

    /// The protection that a server would have under these defaults. Its own settings override
    /// them. A user's job never reduces the protection, and can make the failover automatic.
    pub fn effective_defaults_under(
        self,
        defaults: &Defaults,
        server: &Server,
    ) -> EffectiveDefaults {
        let selecting = self
            .plans()
            .filter(|plan| server.is_selected_by(&plan.schedule.selection));
        let (following, explicit): (Vec<_>, Vec<_>) =
            selecting.partition(|plan| plan.follows_defaults);
        let customer_job = |is_replication: bool| {
            let is_customer_job = |plan: &&&ScheduleState| {
                plan.is_replication() == is_replication && plan.schedule.selection != Selection::All
            };
            following
                .iter()
                .find(is_customer_job)
                .map(|plan| plan.schedule.name.clone())
        };
        let minutes = match server.profile.copy_every() {
            ReplicationInterval::Minutes(minutes) => Some(minutes),
            ReplicationInterval::Default if !self.inventory().is_shared(&server.place) => {
                defaults.copy_minutes
            }
            ReplicationInterval::Default | ReplicationInterval::Off => None,
        };
        let has_automatic_job = explicit.iter().any(|plan| {
            plan.schedule.destination.is_host() && plan.failover.mode == FailoverMode::Automatic
        });
        let backups = match (server.profile.backup(), &defaults.backup) {
            (BackupTarget::Dataset(name), _) if self.dataset(name).is_some() => {
                Some(format!("{BACKUPS_IN}{name}"))
            }
            (BackupTarget::Off, _) | (_, BackupTarget::Off) => None,
            (_, BackupTarget::Default) => customer_job(false),
            (_, BackupTarget::Dataset(_)) => {
                customer_job(false).or_else(|| Some(DEFAULT_BACKUPS.to_owned()))
            }
        };
        let safety = EffectiveDefaults {
            copies: minutes.map(|minutes| {
                (
                    customer_job(true).unwrap_or_else(|| DEFAULT_COPIES.to_owned()),
                    minutes,
                )
            }),
            failover: if has_automatic_job {
                FailoverMode::Automatic
            } else {
                defaults.failover
            },
            backups,
        };
        if self.inventory().has(Feature::SchedulesOnlyAdd) {
            safety
        } else {
            self.displaced_by(&explicit, server, safety)
        }
    }

    /// The defaults that still apply to a server in older parts of a log, where a user's jobs
    /// replace the defaults.
    fn displaced_by(
        self,
        schedules: &[&ScheduleState],
        server: &Server,
        mut safety: EffectiveDefaults,
    ) -> EffectiveDefaults {
        let to_hosts = || {
            schedules
                .iter()
                .filter(|plan| plan.schedule.destination.is_host())
        };
        // A job does not copy a server that was made on its target.
        let leaves_out = |plan: &&ScheduleState| {
            matches!(plan.schedule.destination, Destination::Host(host, _) if host == server.place.host)
                && server.former_place.is_none()
        };
        if server.profile.copy_every() == ReplicationInterval::Default
            && !to_hosts().all(leaves_out)
        {
            safety.copies = None;
        }
        let has_own_dataset = server
            .profile
            .backup()
            .dataset()
            .is_some_and(|name| self.dataset(name).is_some());
        if !has_own_dataset && schedules.iter().any(|plan| !plan.is_replication()) {
            safety.backups = None;
        }
        let modes = [
            FailoverMode::Automatic,
            FailoverMode::Manual,
            FailoverMode::Forced,
        ];
        let mode = modes
            .into_iter()
            .find(|mode| to_hosts().any(|plan| plan.failover.mode == *mode));
        EffectiveDefaults {
            failover: mode.unwrap_or(safety.failover),
            ..safety
        }
    }
}

impl Fold<'_> {
    pub(crate) fn apply_defaults_set(&mut self, defaults: &Defaults, at: Timestamp) {
        if self
            .state
            .defaults
            .as_ref()
            .and_then(|old| old.restore_test_minutes)
            != defaults.restore_test_minutes
        {
            self.state.restore_test_cycle_set_at = at;
        }
        self.state.defaults = Some(defaults.clone());
        self.reapply_defaults();
    }

    /// Moves the cluster's own backup jobs to its new time zone, unless a user has given them
    /// another.
    pub(crate) fn apply_time_zone(&mut self, zone: &str) {
        let before = self.copies().calendar().name();
        self.inventory_mut().set_time_zone(zone);
        let after = self.copies().calendar().name();
        let follows = self.inventory().has(Feature::NightWork);
        let backup_schedules = self
            .state
            .plans
            .values_mut()
            .filter(|plan| plan.is_of_cluster() && !plan.is_replication());
        for plan in backup_schedules.filter(|plan| follows && plan.schedule.time_zone == before) {
            after.clone_into(&mut plan.schedule.time_zone);
        }
    }

    pub(crate) fn apply_defaults_followed(&mut self, followed: &DefaultsFollowed) {
        if let Some(plan) = self.state.plans.get_mut(&followed.schedule) {
            plan.follows_defaults = followed.is_following;
        }
        self.reapply_defaults();
    }

    /// Makes the defaults apply again to servers for which users' jobs had replaced them. A job is
    /// `forced` only by a user's choice, so its servers get `manual` as their own setting, unless
    /// they have one, and do not start to fail over automatically.
    pub(crate) fn end_displacement_by_schedules(&mut self) {
        let is_forced = |server: &&mut Server| {
            server.safety.failover == FailoverMode::Forced
                && server.profile.failover() == OwnFailover::Default
        };
        for server in self.inventory_mut().servers_mut().filter(is_forced) {
            server
                .profile
                .set(ServerOption::Failover(OwnFailover::Manual));
        }
        self.reapply_defaults();
    }

    /// Applies the defaults to all jobs and servers. Call this after a change of the defaults, of a
    /// job or of the datasets.
    pub(crate) fn reapply_defaults(&mut self) {
        let defaults = self.state.defaults.clone().unwrap_or_default();
        let following = self
            .state
            .plans
            .values_mut()
            .filter(|plan| plan.follows_defaults);
        for plan in following {
            plan.apply_defaults(&defaults);
        }
        for id in Vec::from_iter(self.inventory().server_ids()) {
            self.update_effective_defaults(id);
        }
    }

    /// Recomputes a server's [`EffectiveDefaults`]. Call this after a change of its settings or
    /// host.
    fn update_effective_defaults(&mut self, id: ServerId) {
        let Some(server) = self.inventory().server(id) else {
            return;
        };
        let safety = self
            .copies()
            .effective_defaults_under(&self.state.defaults.clone().unwrap_or_default(), server);
        if let Some(server) = self.networks.inventory_mut().server_mut(id) {
            server.safety = safety;
            let selecting = self
                .state
                .plans
                .values()
                .filter(|plan| plan.selects(server));
            server.schedules = selecting.map(|plan| plan.schedule.name.clone()).collect();
        }
    }

    /// Recomputes what follows from the defaults, if this event affects that.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few events change that")]
    pub(crate) fn update_defaults_after(&mut self, event: &ComputeEvent) {
        match event {
            ComputeEvent::ServerAdded(ServerAdded { server, .. })
            | ComputeEvent::ServerChanged(ServerChanged { server, .. }) => {
                self.update_effective_defaults(*server)
            }
            ComputeEvent::ServerMoved(moved) => self.update_effective_defaults(moved.subject.id),
            ComputeEvent::TaskHandedOver(_)
            | ComputeEvent::ScheduleDefined(_)
            | ComputeEvent::ScheduleRemoved(_)
            | ComputeEvent::FailoverSet(_)
            | ComputeEvent::DatasetDefined(_)
            | ComputeEvent::DatasetRemoved(_) => self.reapply_defaults(),
            _ => {}
        }
    }
}
