//! The rules that create, clone and restore a server, and that choose its name and its host.

use log_format::event::{
    AddressFilter, BackupExclusion, EngineKind, GuestSetupSealed, OwnRules, PoolRef, Privilege,
    RecoveryPoint, Selection, ServerAdded, ServerOption, ServerSpec, Source, Subject, TaskKind,
    Trunks,
};
use log_format::ids::ServerId;

use super::Rules;
use super::command::{NewClone, NewRestore, NewServer, SealedSetup};
use crate::access::SYSTEM;
use crate::common::{RefusalText, Refused};
use crate::inventory::{
    DEFAULT_GRACE, DEFAULT_MEMORY, Decided, MAX_SERVERS, Requirements, Server, check_image_source,
    check_name, checked_grace, checked_memory,
};
use crate::networks::{Loads, OldAddresses};

impl<'a> Rules<'a> {
    pub(crate) fn create(
        self,
        new: NewServer,
        options: Vec<ServerOption>,
        setup: Option<SealedSetup>,
        may_use_any_host: bool,
    ) -> Decided {
        self.base.rights.require(Privilege::ServerEdit)?;
        self.check_new_name(&new.name)?;
        let customer = new
            .customer
            .clone()
            .unwrap_or_else(|| self.default_customer().to_owned());
        self.base.check_customer(&customer)?;
        let engine = new.engine.unwrap_or(EngineKind::Lxc);
        let origin = self.checked_source(&new, engine, &customer)?;
        if !self.inventory().is_iso(&new.source) {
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
        self.network_rules()
            .assign_first_address(&mut profile, &new.nic)?;
        profile.set(ServerOption::AddressFilter(AddressFilter::On));
        if self.inventory().is_made_from_server(&new.source) {
            profile.set(ServerOption::Trunks(Trunks::Off));
        }
        self.servers().enable_restart_for_template(&mut profile);
        self.networks()
            .close_ports_of_template(&mut profile, &new.source);
        let iso = self.base.iso_option(&new.source, &profile, &options)?;
        let limits_event = self.customer_rules().limits_imposed_event(
            self.new_server_id(),
            &profile.customer,
            &options,
            new.grace_seconds,
        );
        self.set_options(&mut profile, iso.into_iter().chain(options).collect())?;
        self.network_rules()
            .check_allowed_addresses(None, &profile)?;
        let needs = Requirements {
            pool: new.pool.as_deref(),
            source: Some(&new.source),
            ..Requirements::with_capacity(&profile)
        };
        // An image file exists on one host only, so only a server from a template may go to
        // another.
        let may_move =
            new.host.is_none() && new.pool.is_none() && !matches!(new.source, Source::Image(_));
        let host = new.host.unwrap_or(self.base.origin);
        let has_affinity = !(profile.apart_from().is_empty() && profile.together_with().is_empty());
        let is_spread = (may_use_any_host || has_affinity)
            && new.host.is_none()
            && !matches!(new.source, Source::Image(_));
        let place = match is_spread.then(|| self.place_for_spread(needs)).flatten() {
            Some(place) => place,
            None if may_move => self.network_rules().place_near(host, needs)?,
            None => self.network_rules().place_on(host, needs)?,
        };
        self.base.check_limits_in_pool(&place, &profile.options)?;
        self.base.require_image_on_active_host(&new.source)?;
        let may_move = may_move && !self.inventory().is_shared(&place);
        let work = TaskKind::Create {
            source: new.source,
            password: new.password,
            may_move,
        };
        let mut events = self.add_server(profile, place, new.is_on, work)?;
        events.extend(limits_event);
        events.extend(setup.map(|setup| {
            GuestSetupSealed {
                task: self.base.new_task_id(),
                setup: setup.sealed,
            }
            .into()
        }));
        Ok(events)
    }

    /// The customer of a new server for which the caller names none.
    pub(super) fn default_customer(self) -> &'a str {
        if self.base.rights.has_access_to(SYSTEM) {
            return SYSTEM;
        }
        self.base
            .accounts
            .customers()
            .find(|name| self.base.rights.has_access_to(name))
            .unwrap_or(SYSTEM)
    }

    /// Returns the name or the path under which a new server's source is shown.
    fn checked_source(
        self,
        new: &NewServer,
        engine: EngineKind,
        customer: &str,
    ) -> Result<String, Refused> {
        match &new.source {
            Source::Template(name) => check_name("template", name).map(|()| name.clone()),
            Source::Image(path) => {
                self.base.rights.require(Privilege::StorageEdit)?;
                check_image_source("image", path).map(|()| path.clone())
            }
            Source::Added(id) => {
                let name = &self.base.offered_image(*id, customer)?.name;
                let advice =
                    "is for containers; give a virtual machine an ISO, or the path of a disk";
                (engine == EngineKind::Lxc || self.inventory().is_iso(&new.source))
                    .then(|| name.clone())
                    .ok_or_else(|| Refused::invalid("image", name, advice))
            }
        }
    }

    pub(crate) fn clone_server(self, new: NewClone) -> Decided {
        let NewClone {
            original,
            name,
            nic,
            replicate,
            exclusion,
            is_on,
            with_trunks,
        } = new;
        let original = self.base.server(original, Privilege::ServerEdit)?;
        self.check_new_name(&name)?;
        self.base.refuse_if_busy(original, |task| {
            task.controls_start_and_stop() || task.has_own_epoch()
        })?;
        let renamed = ServerSpec {
            name,
            exclusion,
            ..original.profile.clone()
        };
        let mut profile =
            self.copy_rules()
                .spec_with_copied_nics(&renamed, &nic, OldAddresses::Replaced)?;
        self.servers()
            .avoid_conflicts_with_original(&mut profile, original.id, with_trunks);

        self.network_rules().place_on(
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
        events.extend(self.networks().keys_copied_event(
            original.subject(),
            original.profile.engine,
            self.base.now.clock,
        ));
        Ok(events)
    }

    /// Adds a server to a replication job, unless the job already selects it.
    fn add_to_replication_schedule(self, name: &str, server: &Server) -> Decided {
        self.base.rights.require(Privilege::ReplicationEdit)?;
        let plan = self
            .copies()
            .plan(name)
            .filter(|plan| plan.is_replication());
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
        Ok(self.copy_rules().schedule_defined_events(schedule, None))
    }

    pub(crate) fn restore(self, new: NewRestore) -> Decided {
        let NewRestore {
            point,
            name,
            nic,
            with_trunks,
            customer,
        } = new;
        let point = self.find_point(point)?;
        self.base.rights.require(Privilege::ServerEdit)?;
        let name = name.unwrap_or_else(|| point.profile.name.clone());
        self.check_name_is_free(&name)?;
        let customer = customer.unwrap_or_else(|| point.profile.customer.clone());
        if customer != point.profile.customer {
            self.customer_rules()
                .require_right_to_hand_over(&customer)?;
        }
        let mut saved_spec = ServerSpec {
            customer,
            ..point.profile.clone()
        };
        if self
            .copies()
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
            Some(nic) => self.copy_rules().spec_with_copied_nics(
                &self.servers().with_own_networks(old),
                &nic,
                OldAddresses::KeptIfFree,
            )?,
            None => ServerSpec {
                nics: Vec::new(),
                ..old
            },
        };
        let current_spec = self
            .inventory()
            .server(point.server)
            .map(|server| &server.profile);
        profile.options = self.base.restored_options(&saved_spec, current_spec);
        self.networks().keep_latest_ports(&mut profile, point);
        self.servers()
            .disable_trunks_if_original_may_run(&mut profile, point.server);
        self.servers()
            .avoid_conflicts_with_original(&mut profile, point.server, with_trunks);
        let place = self.place_for_copy_of(point, Requirements::with_capacity(&profile))?;
        if profile.customer != point.profile.customer {
            self.customer_rules()
                .refuse_foreign_network(&profile, "choose another with --network")?;
        }
        self.customer_rules()
            .add_customers_limits(&mut profile, &place, Some(point.server));
        let reachability_events = self.restore_reachability_events(
            self.new_server_id(),
            &profile,
            &point.profile,
            self.origin_of(point),
        );
        let keys_exposed_event =
            if profile.engine == EngineKind::Qemu && profile.customer != point.profile.customer {
                self.networks().keys_exposed_event(
                    self.copies().subject_of(point),
                    true,
                    self.base.now.clock,
                )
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
    pub(super) fn place_for_copy_of(
        self,
        point: &RecoveryPoint,
        needs: Requirements<'_>,
    ) -> Result<PoolRef, Refused> {
        let same_pool = self.network_rules().place_on(
            point.place.host,
            Requirements {
                pool: Some(&point.place.pool),
                ..needs
            },
        );
        match self.copies().repository_of(point) {
            Some(_) => {
                same_pool.or_else(|_| self.network_rules().place_near(point.place.host, needs))
            }
            None => same_pool,
        }
    }

    fn check_new_name(self, name: &str) -> Result<(), Refused> {
        self.base.require_license()?;
        self.check_name_is_free(name)
    }

    pub(crate) fn check_name_is_free(self, name: &str) -> Result<(), Refused> {
        check_name("name", name)?;
        // The name of a deleted server with backups stays reserved against callers who cannot
        // restore it.
        let is_foreign = |id: ServerId| {
            let last = self
                .inventory()
                .points_of(id)
                .iter()
                .rfind(|point| !self.copies().is_kept_for_undelete(point));
            last.is_some_and(|point| !self.base.rights.has_access_to(&point.profile.customer))
                && self.customers().removed_owner_of(id).is_none()
        };
        let is_reserved = self.copies().deleted_servers_named(name).any(is_foreign);
        if is_reserved || self.inventory().server_named(name).is_some() {
            return Err(Refused::Exists("virtual server", name.to_owned()));
        }
        Ok(())
    }

    pub(super) fn new_server_id(self) -> ServerId {
        ServerId::new(self.base.unique_bytes(b"vps"))
    }

    pub(crate) fn require_room_for_server(self) -> Result<(), Refused> {
        if self.inventory().server_count() >= MAX_SERVERS {
            return Err(Refused::Full("virtual servers", MAX_SERVERS));
        }
        Ok(())
    }

    pub(super) fn add_server(
        self,
        mut profile: ServerSpec,
        place: PoolRef,
        is_on: bool,
        work: TaskKind,
    ) -> Decided {
        self.require_room_for_server()?;
        self.customers().limit_new_disk(&mut profile, &work);
        self.customers().add_limits_for_quotas(&mut profile);
        self.customer_rules()
            .add_customers_limits(&mut profile, &place, None);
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
            self.base.start_task(Some(subject), place, work)?,
        ]
        .concat())
    }

    /// Chooses the host of a new server: first by its affinity settings, then by free space in the
    /// pool, then by the lowest share of memory in use with the server added.
    fn place_for_spread(self, needs: Requirements<'_>) -> Option<PoolRef> {
        let mut loads = Loads::of(self.servers().networks());
        let id = self.new_server_id();
        needs
            .must_fit
            .inspect(|spec| loads.add_affinities(id, spec));
        let memory = needs.must_fit.map_or(0, |spec| spec.memory_bytes);
        self.inventory()
            .engine_hosts()
            .filter_map(|host| self.network_rules().place_on(host, needs).ok())
            .min_by_key(|place| {
                let host = place.host;
                let share = self
                    .inventory()
                    .memory_share_of(place.host, loads.booked(place.host) + memory);
                (
                    self.inventory().is_away(host),
                    self.networks().would_be_isolated_on(needs.nics, host),
                    loads.affinity_violations(id, host),
                    self.inventory().is_nearly_full(place),
                    share,
                )
            })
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
