//! The rules for creating, cloning, restoring, changing, starting, stopping and deleting servers.

use log_format::event::{
    AddressFilter, BackupExclusion, EngineKind, Event, GuestSetupSealed, Mac, OwnRules, PoolRef,
    Privilege, RecoveryPoint, Selection, ServerAdded, ServerChanged, ServerOption, ServerPowerSet,
    ServerSpec, SnapshotPurpose, Source, Subject, TaskKind, TaskOutcome, Trunks,
};
use log_format::ids::{RecoveryPointId, ServerId};

use super::placement::Requirements;
use crate::decide::compute::command::{
    NewClone, NewRestore, NewServer, NicRequest, SealedSetup, ServerChange,
};
use crate::decide::compute::networks::addresses::name_all_endpoints;
use crate::decide::compute::networks::nics::OldAddresses;
use crate::decide::compute::rules::{Decided, Rules};
use crate::decide::compute::state::task::Task;
use crate::decide::compute::state::{Server, ServerPhase};
use crate::decide::compute::values::{
    DEFAULT_GRACE, DEFAULT_MEMORY, check_image_source, check_name, checked_grace, checked_memory,
    checked_rules,
};
use crate::decide::{RefusalText, Refused, SYSTEM};

/// The most servers of a cluster. The ids of all must fit into the event of one run.
pub(in crate::decide::compute) const MAX_SERVERS: usize = 3_000;

impl<'a> Rules<'a> {
    pub(in crate::decide::compute) fn create(
        &self,
        new: NewServer,
        options: Vec<ServerOption>,
        setup: Option<SealedSetup>,
        may_use_any_host: bool,
    ) -> Decided {
        self.rights.require(Privilege::ServerEdit)?;
        self.check_new_name(&new.name)?;
        let customer = new
            .customer
            .clone()
            .unwrap_or_else(|| self.default_customer().to_owned());
        self.check_customer(&customer)?;
        let engine = new.engine.unwrap_or(EngineKind::Lxc);
        let origin = self.checked_source(&new, engine, &customer)?;
        if !self.compute.is_iso(&new.source) {
            check_root_access(&new, &origin, setup.as_ref())?;
        }
        let mut profile = ServerSpec {
            nics: Vec::new(),
            name: new.name,
            customer,
            engine,
            origin,
            memory_bytes: checked_memory(new.memory_bytes.unwrap_or(DEFAULT_MEMORY))?,
            may_emulate: new.may_emulate,
            grace_seconds: checked_grace(new.grace_seconds.unwrap_or(DEFAULT_GRACE))?,
            exclusion: BackupExclusion::Never,
            rules: OwnRules::default(),
            options: Vec::new(),
        };
        self.assign_first_address(&mut profile, &new.nic)?;
        profile.set(ServerOption::AddressFilter(AddressFilter::On));
        if self.compute.is_made_from_server(&new.source) {
            profile.set(ServerOption::Trunks(Trunks::Off));
        }
        self.compute.enable_restart_for_template(&mut profile);
        self.compute
            .close_ports_of_template(&mut profile, &new.source);
        let iso = self.iso_option(&new.source, &profile, &options)?;
        let limits_event = self.limits_imposed_event(
            self.new_server_id(),
            &profile.customer,
            &options,
            new.grace_seconds,
        );
        self.set_options(&mut profile, iso.into_iter().chain(options).collect())?;
        self.check_allowed_addresses(None, &profile)?;
        let needs = Requirements {
            pool: new.pool.as_deref(),
            source: Some(&new.source),
            ..Requirements::with_capacity(&profile)
        };
        // An image file exists on one host only, so only a server from a template may go to
        // another.
        let may_move =
            new.host.is_none() && new.pool.is_none() && !matches!(new.source, Source::Image(_));
        let host = new.host.unwrap_or(self.command.origin.host);
        let has_affinity = !(profile.apart_from().is_empty() && profile.together_with().is_empty());
        let is_spread = (may_use_any_host || has_affinity)
            && new.host.is_none()
            && !matches!(new.source, Source::Image(_));
        let place = match is_spread.then(|| self.place_for_spread(needs)).flatten() {
            Some(place) => place,
            None if may_move => self.place_near(host, needs)?,
            None => self.place_on(host, needs)?,
        };
        self.check_limits_in_pool(&place, &profile.options)?;
        self.require_image_on_active_host(&new.source)?;
        let may_move = may_move && !self.compute.is_shared(&place);
        let work = TaskKind::Create {
            source: new.source,
            password: new.password,
            may_move,
        };
        let mut events = self.add_server(profile, place, new.is_on, work)?;
        events.extend(limits_event);
        events.extend(setup.map(|setup| {
            GuestSetupSealed {
                task: self.new_task_id(),
                setup: setup.sealed,
            }
            .into()
        }));
        Ok(events)
    }

    /// The customer of a new server for which the caller names none.
    pub(in crate::decide::compute) fn default_customer(&self) -> &'a str {
        if self.rights.has_access_to(SYSTEM) {
            return SYSTEM;
        }
        self.model
            .accounts
            .customers()
            .find(|name| self.rights.has_access_to(name))
            .unwrap_or(SYSTEM)
    }

    /// Returns the name or the path under which a new server's source is shown.
    fn checked_source(
        &self,
        new: &NewServer,
        engine: EngineKind,
        customer: &str,
    ) -> Result<String, Refused> {
        match &new.source {
            Source::Template(name) => check_name("template", name).map(|()| name.clone()),
            Source::Image(path) => {
                self.rights.require(Privilege::StorageEdit)?;
                check_image_source("image", path).map(|()| path.clone())
            }
            Source::Added(id) => {
                let name = &self.offered_image(*id, customer)?.name;
                let advice =
                    "is for containers; give a virtual machine an ISO, or the path of a disk";
                (engine == EngineKind::Lxc || self.compute.is_iso(&new.source))
                    .then(|| name.clone())
                    .ok_or_else(|| Refused::invalid("image", name, advice))
            }
        }
    }

    pub(in crate::decide::compute) fn clone_server(&self, new: NewClone) -> Decided {
        let NewClone {
            original,
            name,
            nic,
            replicate,
            exclusion,
            is_on,
            with_trunks,
        } = new;
        let original = self.server(original, Privilege::ServerEdit)?;
        self.check_new_name(&name)?;
        self.refuse_if_busy(original, |task| {
            task.controls_start_and_stop() || task.has_own_epoch()
        })?;
        let renamed = ServerSpec {
            name,
            exclusion,
            ..original.profile.clone()
        };
        let mut profile = self.spec_with_copied_nics(&renamed, &nic, OldAddresses::Replaced)?;
        self.compute
            .avoid_conflicts_with_original(&mut profile, original.id, with_trunks);

        self.place_on(
            original.place.host,
            Requirements {
                pool: Some(&original.place.pool),
                ..Requirements::with_capacity(&profile)
            },
        )?;
        let clone = Server {
            id: self.new_server_id(),
            profile: profile.clone(),
            ..original.clone()
        };
        let mut events = self.add_server(
            profile,
            original.place.clone(),
            is_on,
            TaskKind::Clone {
                original: original.id,
            },
        )?;
        if let Some(name) = replicate {
            events.extend(self.add_to_replication_schedule(&name, &clone)?);
        }
        events.extend(self.compute.keys_copied_event(
            original.subject(),
            original.profile.engine,
            self.now.clock,
        ));
        Ok(events)
    }

    /// Adds a server to a replication job, unless the job already selects it.
    fn add_to_replication_schedule(&self, name: &str, server: &Server) -> Decided {
        self.rights.require(Privilege::ReplicationEdit)?;
        let plan = self.compute.plan(name).filter(|plan| plan.is_replication());
        let advice = RefusalText::advised(
            "is no replication job",
            "`palisade replication list` shows them",
        );
        let plan = plan.ok_or_else(|| Refused::invalid("replicate", name, advice))?;
        let mut schedule = plan.schedule.clone();
        match &mut schedule.selection {
            _ if plan.selects(server) => return Ok(Vec::new()),
            Selection::Listed(servers) => servers.push(server.id),
            Selection::All | Selection::Customer(_) => {
                return Err(Refused::invalid(
                    "replicate",
                    name,
                    "is for another customer; choose another job",
                ));
            }
        }
        Ok(self.schedule_defined_events(schedule, None))
    }

    pub(in crate::decide::compute) fn restore(&self, new: NewRestore) -> Decided {
        let NewRestore {
            point,
            name,
            nic,
            with_trunks,
            customer,
        } = new;
        let point = self.find_point(point)?;
        self.rights.require(Privilege::ServerEdit)?;
        let name = name.unwrap_or_else(|| point.profile.name.clone());
        self.check_name_is_free(&name)?;
        let customer = customer.unwrap_or_else(|| point.profile.customer.clone());
        if customer != point.profile.customer {
            self.require_right_to_hand_over(&customer)?;
        }
        let mut saved_spec = ServerSpec {
            customer,
            ..point.profile.clone()
        };
        if self
            .compute
            .facts(point)
            .is_some_and(|facts| facts.is_found)
        {
            saved_spec = self.admitted_spec(&saved_spec, Some(point.server))?;
        }
        let old = ServerSpec {
            name,
            ..saved_spec.clone()
        };
        let mut profile = match nic {
            Some(nic) => self.spec_with_copied_nics(
                &self.compute.with_own_networks(old),
                &nic,
                OldAddresses::KeptIfFree,
            )?,
            None => ServerSpec {
                nics: Vec::new(),
                ..old
            },
        };
        let current_spec = self
            .compute
            .server(point.server)
            .map(|server| &server.profile);
        profile.options = self.restored_options(&saved_spec, current_spec);
        self.compute.keep_latest_ports(&mut profile, point);
        self.compute
            .disable_trunks_if_original_may_run(&mut profile, point.server);
        self.compute
            .avoid_conflicts_with_original(&mut profile, point.server, with_trunks);
        let place = self.place_for_copy_of(point, Requirements::with_capacity(&profile))?;
        if profile.customer != point.profile.customer {
            self.refuse_foreign_network(&profile, "choose another with --network")?;
        }
        self.add_customers_limits(&mut profile, &place, Some(point.server));
        let reachability_events = self.restore_reachability_events(
            self.new_server_id(),
            &profile,
            &point.profile,
            self.origin_of(point),
        );
        let keys_exposed_event = if profile.engine == EngineKind::Qemu
            && profile.customer != point.profile.customer
        {
            self.compute
                .keys_exposed_event(self.compute.subject_of(point), true, self.now.clock)
        } else {
            None
        };
        let added = self.add_server(
            profile,
            place,
            true,
            TaskKind::Restore {
                of: point.server,
                point: point.id,
            },
        )?;
        Ok([
            added,
            reachability_events,
            Vec::from_iter(keys_exposed_event),
        ]
        .concat())
    }

    /// The pool in which a volume is made from a snapshot: the snapshot's own pool. Any host can
    /// fetch a backup from a repository, so in that case the dataset's pool is only preferred.
    pub(in crate::decide::compute) fn place_for_copy_of(
        &self,
        point: &RecoveryPoint,
        needs: Requirements<'_>,
    ) -> Result<PoolRef, Refused> {
        let same_pool = self.place_on(
            point.place.host,
            Requirements {
                pool: Some(&point.place.pool),
                ..needs
            },
        );
        match self.compute.repository_of(point) {
            Some(_) => same_pool.or_else(|_| self.place_near(point.place.host, needs)),
            None => same_pool,
        }
    }

    /// Finds a snapshot of the caller's customers. If several pools hold it, a copy that is only a
    /// base for incremental transfers is chosen last.
    pub(in crate::decide::compute) fn find_point(
        &self,
        id: RecoveryPointId,
    ) -> Result<&'a RecoveryPoint, Refused> {
        let copies = self
            .compute
            .points()
            .filter(|point| point.id == id && self.rights.has_access_to(&point.profile.customer));
        let point = copies.min_by_key(|point| matches!(point.purpose, SnapshotPurpose::Base(_)));
        point.ok_or_else(|| Refused::NotFound("recovery point", id.to_string()))
    }

    fn check_new_name(&self, name: &str) -> Result<(), Refused> {
        self.require_license()?;
        self.check_name_is_free(name)
    }

    pub(in crate::decide::compute) fn check_name_is_free(&self, name: &str) -> Result<(), Refused> {
        check_name("name", name)?;
        // The name of a deleted server with backups stays reserved against callers who cannot
        // restore it.
        let is_foreign = |id: &ServerId| {
            let last = self
                .compute
                .points_of(*id)
                .iter()
                .rfind(|point| !self.compute.is_kept_for_undelete(point));
            last.is_some_and(|point| !self.rights.has_access_to(&point.profile.customer))
                && self.compute.removed_owner_of(*id).is_none()
        };
        let is_reserved = self
            .compute
            .deleted
            .iter()
            .any(|(id, deleted)| deleted.name == name && is_foreign(id));
        if is_reserved || self.compute.server_named(name).is_some() {
            return Err(Refused::Exists("virtual server", name.to_owned()));
        }
        Ok(())
    }

    pub(in crate::decide::compute) fn new_server_id(&self) -> ServerId {
        ServerId::new(self.unique_bytes(b"vps"))
    }

    pub(in crate::decide::compute) fn require_room_for_server(&self) -> Result<(), Refused> {
        if self.compute.servers.len() >= MAX_SERVERS {
            return Err(Refused::Full("virtual servers", MAX_SERVERS));
        }
        Ok(())
    }

    pub(in crate::decide::compute) fn add_server(
        &self,
        mut profile: ServerSpec,
        place: PoolRef,
        is_on: bool,
        work: TaskKind,
    ) -> Decided {
        self.require_room_for_server()?;
        self.compute.limit_new_disk(&mut profile, &work);
        self.compute.add_limits_for_quotas(&mut profile);
        self.add_customers_limits(&mut profile, &place, None);
        let subject = Subject {
            id: self.new_server_id(),
            name: profile.name.clone(),
            customer: profile.customer.clone(),
        };
        let added = ServerAdded {
            server: subject.id,
            profile,
            place: place.clone(),
            is_on,
        };
        Ok([
            vec![added.into()],
            self.start_task(Some(subject), place, work)?,
        ]
        .concat())
    }

    pub(in crate::decide::compute) fn change_server(
        &self,
        id: ServerId,
        change: ServerChange,
        options: Vec<ServerOption>,
    ) -> Decided {
        let server = self.server(id, Privilege::ServerEdit)?;
        let before = server.profile.clone();
        let mut after = server.profile.clone();
        if let Some(name) = change.name.filter(|name| *name != before.name) {
            self.check_name_is_free(&name)?;
            after.name = name;
        }
        if let Some(mac) = change.mac {
            self.set_mac(&mut after, id, mac)?;
        }
        after.memory_bytes = change
            .memory_bytes
            .map_or(Ok(before.memory_bytes), checked_memory)?;
        self.require_memory(server.place.host, after.memory_bytes, before.memory_bytes)?;
        let limits_event =
            self.limits_imposed_event(id, &before.customer, &options, change.grace_seconds);
        self.set_options(&mut after, options)?;
        self.complete_toll_options(server, &mut after)?;
        if Requirements::of(&after).cpu_model != Requirements::of(&before).cpu_model {
            self.require_cpu_model(server.place.host, Requirements::of(&after).cpu_model)?;
        }
        if after.apart_from().contains(&id) || after.together_with().contains(&id) {
            return Err(Refused::invalid(
                "vps",
                &before.name,
                "cannot name itself; choose another server",
            ));
        }
        self.check_allowed_addresses(Some(&before), &after)?;
        let new_options = after
            .options
            .iter()
            .filter(|option| !before.options.contains(option));
        self.check_limits_in_pool(&server.place, &Vec::from_iter(new_options.cloned()))?;
        after.grace_seconds = change
            .grace_seconds
            .map_or(Ok(before.grace_seconds), checked_grace)?;
        after.exclusion = change.exclusion.unwrap_or(before.exclusion);
        if let Some(rules) = change.rules {
            // An attack detected by these rules blocks its source in the whole cluster, so changing
            // them needs the cluster-wide privilege.
            self.rights.require(Privilege::SettingsEdit)?;
            after.rules = checked_rules(rules)?;
        }
        let state = self.compute.state_of(server);
        let is_running = state == ServerPhase::Running;
        let is_live = change.is_live
            && change.mac.is_some()
            && is_running
            && before.engine == EngineKind::Lxc;
        if after == before && !is_live {
            return Ok(Vec::new());
        }
        // A server that is still being created has no named endpoints yet; its task names them at
        // its end.
        let is_renamed = after.name != before.name && state != ServerPhase::Creating;
        let naming_events = if is_renamed {
            name_all_endpoints(&after)
        } else {
            Vec::new()
        };
        Ok([ServerChanged {
            server: id,
            after,
            before,
            is_live,
        }
        .into()]
        .into_iter()
        .chain(naming_events)
        .chain(limits_event)
        .collect())
    }

    /// Gives the primary NIC a MAC address.
    fn set_mac(&self, spec: &mut ServerSpec, id: ServerId, mac: Mac) -> Result<(), Refused> {
        let invalid = |advice: &str| Refused::invalid("mac", &mac.to_string(), advice);
        let network = self.compute.networks_of(spec).next();
        if let Some(network) = network
            && spec.nics.first().is_some_and(|nic| nic.mac != mac)
        {
            self.check_may_choose_address(
                network,
                &NicRequest {
                    mac: Some(mac),
                    ..NicRequest::default()
                },
            )?;
        }
        let (primary, others) = spec
            .nics
            .split_first_mut()
            .ok_or_else(|| invalid("needs a network interface, and this server has none"))?;
        if others.iter().any(|nic| nic.mac == mac) {
            return Err(invalid(
                "belongs to another interface of this server; choose another",
            ));
        }
        primary.mac = self.check_mac(mac, Some(id))?;
        Ok(())
    }

    pub(in crate::decide::compute) fn set_power(
        &self,
        id: ServerId,
        is_on: bool,
        grace: Option<u32>,
    ) -> Decided {
        let server = self.server(id, Privilege::ServerOperate)?;
        let default_grace = if self.is_provider() {
            self.compute.provider_grace_seconds(server)
        } else {
            server.profile.grace_seconds
        };
        let grace_seconds = grace.map_or(Ok(default_grace), checked_grace)?;
        if is_on {
            self.refuse_if_at_site(server)?;
        } else if let Some(away) = self.compute.taken_over_by(id).filter(|away| !away.is_off) {
            let detail = format!(
                "the site {} runs {}; stop it there",
                away.site, server.profile.name
            );
            return Err(Refused::conflict("taken_over", detail));
        }
        let state = self.compute.state_of(server);
        if state == ServerPhase::Deleting {
            self.refuse_if_busy(server, Task::controls_start_and_stop)?;
        }
        let wanted = if is_on {
            ServerPhase::Running
        } else {
            ServerPhase::Stopped
        };
        let is_already_in_state =
            state == wanted && !self.compute.awaits_power_from_batch(id, !is_on);
        let cancellations = if is_on {
            self.cancel_waiting_stop(id)
        } else {
            Vec::new()
        };
        let power_event = (!is_already_in_state).then(|| {
            ServerPowerSet {
                subject: server.subject(),
                is_on,
                grace_seconds,
            }
            .into()
        });
        Ok(cancellations.into_iter().chain(power_event).collect())
    }

    /// Cancels a stop that waits for a moment without a call. A start or a restart does that, since
    /// the newer command wins.
    fn cancel_waiting_stop(&self, id: ServerId) -> Vec<Event> {
        let waiting = self.compute.waiting_stops(id);
        waiting
            .flat_map(|task| self.end_task(task, TaskOutcome::Cancelled(self.actor())))
            .collect()
    }

    /// Starts a task that stops a server, whose host then starts it again. A server that is
    /// switched off is only started.
    pub(in crate::decide::compute) fn restart(&self, id: ServerId) -> Decided {
        let server = self.server(id, Privilege::ServerOperate)?;
        self.refuse_if_busy(server, |task| {
            task.controls_start_and_stop() || task.has_own_epoch()
        })?;
        if !server.is_on {
            return self.set_power(id, true, None);
        }
        self.require_active_host(server.place.host)?;
        if self.compute.pool_broken_since(&server.place).is_some() {
            let name = &server.profile.name;
            let pool = &server.place.pool;
            let detail = RefusalText::advised(
                format!("{name} would not start again while its pool {pool} takes no writes"),
                "see `palisade alerts`",
            );
            return Err(Refused::conflict("host_not_ready", detail));
        }
        let started = self.start_task(
            Some(server.subject()),
            server.place.clone(),
            TaskKind::Restart,
        )?;
        // A restart that still waits for a moment without a call would be a second one.
        let waiting = self
            .tasks_on(id)
            .filter(|task| task.work == TaskKind::Restart && task.awaits_idle());
        let replaced = waiting
            .flat_map(|task| self.end_task(task, TaskOutcome::Cancelled(self.actor())))
            .collect();
        Ok([self.cancel_waiting_stop(id), replaced, started].concat())
    }

    /// Whether a task ends only when its silent host comes back.
    pub(in crate::decide::compute) fn waits_for_silent_host(&self, task: &Task) -> bool {
        task.is_replacing_volume() && self.silent_since(task.at.host).is_some()
    }

    /// The open tasks that use a server's volume.
    pub(in crate::decide::compute) fn tasks_on(
        &self,
        server: ServerId,
    ) -> impl Iterator<Item = &'a Task> {
        let uses_volume = move |task: &&Task| match task.work {
            TaskKind::RestoreTest { .. } => false,
            TaskKind::Clone { original } if original == server => true,
            TaskKind::MakePool { .. }
            | TaskKind::ChangePool(_)
            | TaskKind::Create { .. }
            | TaskKind::Clone { .. }
            | TaskKind::Restore { .. }
            | TaskKind::Delete
            | TaskKind::Copy { .. }
            | TaskKind::Move { .. }
            | TaskKind::Takeover { .. }
            | TaskKind::AddImage { .. }
            | TaskKind::Snapshot { .. }
            | TaskKind::Rollback { .. }
            | TaskKind::Stop { .. }
            | TaskKind::Import
            | TaskKind::AdoptPool(_)
            | TaskKind::Tidy(_)
            | TaskKind::Update { .. }
            | TaskKind::Restart => task.server() == Some(server),
        };
        self.compute.open_tasks().filter(uses_volume)
    }

    /// Refuses while a task that matches `is_in_the_way` is running on the server.
    pub(in crate::decide::compute) fn refuse_if_busy(
        &self,
        server: &Server,
        is_in_the_way: impl Fn(&Task) -> bool,
    ) -> Result<(), Refused> {
        let is_blocking = |task: &&Task| is_in_the_way(task) && task.server() == Some(server.id);
        self.tasks_on(server.id)
            .find(is_blocking)
            .map_or(Ok(()), |task| Err(server_busy_error(server, task)))
    }

    /// Ends the server's tasks that match `may_be_ended`, or refuses if it has any other task.
    pub(in crate::decide::compute) fn end_tasks_or_refuse(
        &self,
        server: &Server,
        may_be_ended: impl Fn(&Task) -> bool,
    ) -> Decided {
        if let Some(task) = self.tasks_on(server.id).find(|task| !may_be_ended(task)) {
            return Err(server_busy_error(server, task));
        }
        let ending = |task: &Task| {
            if task.target_owns_server() {
                TaskOutcome::Completed
            } else {
                TaskOutcome::Cancelled(self.actor())
            }
        };
        Ok(self
            .tasks_on(server.id)
            .flat_map(|task| self.end_task(task, ending(task)))
            .collect())
    }
}

/// Refuses a container from an image if root could sign in only with the image's built-in password.
fn check_root_access(
    new: &NewServer,
    origin: &str,
    setup: Option<&SealedSetup>,
) -> Result<(), Refused> {
    let has_own_access = new.password.is_some() || setup.is_some_and(|setup| setup.has_ssh_key);
    match (new.engine, &new.source) {
        (None | Some(EngineKind::Lxc), Source::Image(_) | Source::Added(_)) if !has_own_access => {
            let advice = RefusalText::advised(
                "needs an SSH key or a new password for root, since its own is public",
                "use --ssh-key FILE or --root-password-stdin",
            );
            Err(Refused::invalid("image", origin, advice))
        }
        _ => Ok(()),
    }
}

fn server_busy_error(server: &Server, task: &Task) -> Refused {
    let name = &server.profile.name;
    let work = task.work.name();
    let id = task.id.to_string();
    let id = id.get(..8).unwrap_or_default();
    Refused::conflict(
        "vps_busy",
        RefusalText::advised(
            format!("{name} is busy with the task {id} ({work})"),
            "wait for it, or see `palisade tasks`",
        ),
    )
}
