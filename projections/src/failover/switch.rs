//! The rules that start the move or the takeover of a server.

use log_format::event::{Actor, Kind, PoolRef, Privilege, TaskKind};
use log_format::ids::{HostId, RecoveryPointId, ServerId};

use super::Rules;
use crate::common::{RefusalText, Refused, check_text};
use crate::inventory::{Decided, FAILOVER_REASON, Requirements, Server, Task};

impl Rules<'_> {
    pub(crate) fn move_server(self, id: ServerId, to: Option<HostId>) -> Decided {
        let server = self.base.server(id, Privilege::ServerTakeover)?;
        let former = server.former_place.as_ref();
        let to = to.or(former.map(|place| place.host)).ok_or_else(|| {
            let detail = RefusalText::advised(
                format!("{} has never had another host", server.profile.name),
                "use `palisade server move`",
            );
            Refused::conflict("never_moved", detail)
        })?;
        self.require_another_host(server, to)?;
        self.base.require_active_host(server.place.host)?;
        let needs = self
            .inventory()
            .require_similar_pool(server, Requirements::with_capacity(&server.profile));
        // Prefer a pool that already has snapshots of the server, since less data must be sent.
        let points_in_pools = self
            .inventory()
            .points_of(id)
            .iter()
            .filter(|point| self.copies().repository_of(point).is_none());
        let mut known_places = points_in_pools
            .rev()
            .map(|point| &point.place)
            .chain(former);
        let is_usable = |place: &&PoolRef| {
            place.host == to
                && self.inventory().pool(place).is_some()
                && !self.inventory().is_shared(place)
        };
        let pool = if needs.location.is_none() {
            known_places
                .find(is_usable)
                .map(|place| place.pool.as_str())
        } else {
            None
        };
        let must_fit = if self.has_booked_memory(server, to) {
            None
        } else {
            needs.must_fit
        };
        self.start_move(
            server,
            self.network_rules().place_on(
                to,
                Requirements {
                    pool,
                    must_fit,
                    ..needs
                },
            )?,
        )
    }

    /// Whether a server's memory is already booked on a host by a move that the next one replaces.
    fn has_booked_memory(self, server: &Server, host: HostId) -> bool {
        let mut waiting = self
            .base
            .tasks_on(server.id)
            .filter(|task| task.is_move_awaiting_idle());
        waiting.any(|task| task.work.target().is_some_and(|to| to.host == host))
    }

    pub(crate) fn start_move_to_pool(self, id: ServerId, to: &PoolRef) -> Decided {
        let server = self.base.server(id, Privilege::ServerTakeover)?;
        let name = &server.profile.name;
        let refuse = |advice: RefusalText| Err(Refused::invalid("pool", &to.pool, advice));
        if *to == server.place {
            return refuse(format!("has {name} already; choose another pool or host").into());
        }
        self.base
            .require_active_host(server.place.host)
            .and_then(|()| self.base.require_pool(to))?;
        let store = self
            .inventory()
            .pool(to)
            .map(|pool| pool.kind.snapshot_store(server.profile.engine));
        if let Some(kind) = self
            .inventory()
            .store_of(server)
            .filter(|kind| Some(*kind) != store)
        {
            let store_name = kind.name();
            return refuse(RefusalText::advised(
                format!("takes no snapshots of {store_name}"),
                format!("use `palisade server export` and `import` for {name}"),
            ));
        }
        let is_booked = to.host == server.place.host || self.has_booked_memory(server, to.host);
        let must_fit = (!is_booked).then_some(&server.profile);
        let to = self.network_rules().place_on(
            to.host,
            Requirements {
                pool: Some(&to.pool),
                must_fit,
                ..Requirements::of(&server.profile)
            },
        )?;
        self.copy_rules()
            .require_free_image(server, &to)
            .and_then(|()| self.start_move(server, to))
    }

    fn start_move(self, server: &Server, to: PoolRef) -> Decided {
        // A user's newer command replaces a waiting move. The cluster's own moves do not.
        let is_user_command = self.base.actor() != Actor::System;
        let may_be_cancelled =
            |task: &Task| task.run().is_some() || (is_user_command && task.is_move_awaiting_idle());
        let mut events = self
            .server_rules()
            .end_tasks_or_refuse(server, may_be_cancelled)?;
        events.extend(self.base.start_task(
            Some(server.subject()),
            server.place.clone(),
            TaskKind::Move { to },
        )?);
        Ok(events)
    }

    pub(crate) fn take_over(
        self,
        id: ServerId,
        to: HostId,
        point: Option<RecoveryPointId>,
        is_forced: bool,
        reason: String,
    ) -> Decided {
        let server = self.base.server(id, Privilege::ServerTakeover)?;
        check_text("reason", &reason)?;
        self.site_rules().refuse_if_at_site(server)?;
        if is_forced {
            self.base.rights.require(Privilege::ServerTakeoverForce)?;
        }
        self.require_another_host(server, to)?;
        let is_point_named = point.is_some();
        // A server in a shared pool reverts to a recovery point only if the user names one.
        let (needs, point) = if point.is_none() && self.inventory().is_shared(&server.place) {
            (
                self.inventory()
                    .require_similar_pool(server, Requirements::of(&server.profile)),
                RecoveryPointId::default(),
            )
        } else {
            let point = self.server_rules().find_replica(server, to, point)?;
            (
                Requirements {
                    pool: Some(&point.place.pool),
                    ..Requirements::of(&server.profile)
                },
                point.id,
            )
        };
        let to = self.network_rules().place_on(to, needs)?;
        // Ignore `--force` if the source host answers: it can stop the server itself, which is
        // safer.
        let is_forced = is_forced && self.base.silent_since(server.place.host).is_some();
        if !is_forced
            && self.base.silent_since(server.place.host).is_some()
            && !self.failover().has_lease(server)
        {
            let detail = self.advice_to_force(server.place.host, &server.profile.name);
            return Err(Refused::conflict("host_inactive", detail));
        }
        let is_suspicion = self.base.actor() == Actor::System
            && reason == FAILOVER_REASON
            && self.keeps_tasks_in_failover(server);
        let mut events = if is_suspicion {
            Vec::new()
        } else {
            self.end_tasks_for_takeover(server, is_forced)?
        };
        let work = TaskKind::Takeover {
            to,
            point,
            is_forced,
            reason,
        };
        let mut started =
            self.base
                .start_task(Some(server.subject()), server.place.clone(), work)?;
        if !is_point_named && let Some(planned) = self.plan_last_changes(&server.place) {
            self.refuse_during_update(server)?;
            started.retain(|event| event.kind() != Kind::TaskPlanned);
            started.push(planned);
        }
        events.extend(started);
        Ok(events)
    }

    fn end_tasks_for_takeover(self, server: &Server, is_forced: bool) -> Decided {
        // A forced takeover replaces a takeover that is still waiting for the source's lease to
        // expire.
        let may_be_cancelled = |task: &Task| match task.work {
            TaskKind::Takeover { .. } => is_forced,
            TaskKind::Clone { original } => original == server.id,
            // Wait for a rollback on a host that answers, or the server could be left without a
            // volume.
            TaskKind::Rollback { .. } => {
                !task.is_replacing_volume() || self.base.silent_since(task.at.host).is_some()
            }
            TaskKind::Move { .. } => !task.may_have_arrived(),
            TaskKind::Copy { .. } | TaskKind::Snapshot { .. } | TaskKind::Update { .. } => true,
            TaskKind::Restart | TaskKind::Stop { .. } => true,
            TaskKind::MakePool { .. }
            | TaskKind::ChangePool(_)
            | TaskKind::AddImage { .. }
            | TaskKind::Create { .. }
            | TaskKind::Restore { .. }
            | TaskKind::Import
            | TaskKind::AdoptPool(_)
            | TaskKind::Tidy(_)
            | TaskKind::Delete
            | TaskKind::RestoreTest { .. } => false,
        };
        self.server_rules()
            .end_tasks_or_refuse(server, may_be_cancelled)
    }

    /// Refuses a takeover during an update: the last changes would contain part of the update,
    /// which the new host could not roll back.
    fn refuse_during_update(self, server: &Server) -> Result<(), Refused> {
        if !self.inventory().is_in_update(server.id) {
            return Ok(());
        }
        let name = &server.profile.name;
        let detail = RefusalText::advised(
            format!("{name} is being updated"),
            "wait for the end of that, or choose a --point",
        );
        Err(Refused::conflict("vps_busy", detail))
    }

    pub(crate) fn advice_to_force(self, host: HostId, server: &str) -> RefusalText {
        RefusalText::advised(
            format!(
                "host {} does not answer, and has no lease that would stop {server}",
                self.base.host_name(host)
            ),
            "switch that machine off, and add --force --i-know-the-source-is-off",
        )
    }

    fn require_another_host(self, server: &Server, to: HostId) -> Result<(), Refused> {
        let advice = format!(
            "is the host of {} already; choose another one",
            server.profile.name
        );
        if to == server.place.host {
            Err(Refused::invalid("host", &self.base.host_name(to), advice))
        } else {
            Ok(())
        }
    }
}
