//! The steps in which users work with servers and customers.

use std::net::IpAddr;

use log_format::event::{
    AllowedAddress, AllowedAddresses, BatchAction, BatchWork, EngineKind, GuestAccess, ImageOffer,
    Mac, PoolRef, RecoveryPoint, Sealed, ServerOption, SnapshotPurpose, Source, UpdateCommand,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use projections::access::SYSTEM;
use projections::customers::CustomerCommand;
use projections::model::ComputeCommand;
use projections::networks::NicRequest;
use projections::servers::plan::manifests::Manifests;
use projections::servers::{IncomingServer, NewImage, NewServer, ServerChange};
use projections::tasks::{BatchCommand, IdleWork};

use super::cluster::Power;
use super::link::CLUSTER;
use super::messages;
use super::rules::DesiredPower;
use super::steps::Choice;
use super::world::{CUSTOMERS, ServerKey, Side, World};
use crate::servers::engine::SHARED;
use crate::servers::users::new_server;

/// More servers would make a sequence slower, and a second step on the same server rarer.
const MAX_SERVERS: usize = 5;

/// Picks an address from a set so small that servers collide.
fn address(choice: &mut Choice) -> IpAddr {
    [10, 1, 0, 2 + choice.prng.bytes::<1>()[0] % 7].into()
}

fn random_nic(choice: &mut Choice) -> NicRequest {
    let drawn = address(choice);
    let address = choice.chance_per_mille(300).then_some(drawn);
    NicRequest {
        network: Some("lan".to_owned()),
        address,
        mac: None,
    }
}

fn flag_text(name: &str, is_set: bool) -> String {
    if is_set {
        format!(" --{name}")
    } else {
        String::new()
    }
}

impl World {
    /// A name that no server has, unless the cluster has [`MAX_SERVERS`] already.
    pub(super) fn free_name(&self, side: Side, choice: &mut Choice) -> Option<String> {
        let names = (0..9)
            .map(|number| format!("pbx{number}"))
            .filter(|name| self.state(side).inventory().server_named(name).is_none());
        let name = choice.pick_by_key(names, String::clone)?;
        (self.state(side).inventory().servers().count() < MAX_SERVERS).then_some(name)
    }

    /// Asks for a new server, and returns it.
    pub(super) fn add_server(
        &mut self,
        side: Side,
        name: &str,
        line: &str,
        command: ComputeCommand,
    ) -> Option<ServerKey> {
        self.submit_compute(side, line, command).ok()?;
        let server = (side, self.state(side).inventory().server_named(name)?.id);
        self.set_desired_power(server, DesiredPower::On);
        Some(server)
    }

    pub(super) fn create(&mut self, choice: &mut Choice) -> Option<()> {
        let name = self.free_name(Side::Source, choice)?;
        self.create_from(new_server(&name), choice)
    }

    pub(super) fn create_machine(&mut self, choice: &mut Choice) -> Option<()> {
        let new = new_server(&self.free_name(Side::Source, choice)?);
        let source = Source::Image("/disk".to_owned());
        self.create_from(
            NewServer {
                source,
                engine: Some(EngineKind::Qemu),
                may_emulate: true,
                ..new
            },
            choice,
        )
    }

    fn create_from(&mut self, new: NewServer, choice: &mut Choice) -> Option<()> {
        let host = choice.host(self, |host| self.source.is_following_leader(host))?;
        let nic = random_nic(choice);
        let name = new.name.clone();
        let customer = *choice.prng.pick(&[SYSTEM, CUSTOMERS[0], CUSTOMERS[1]])?;
        let shared = PoolRef {
            host,
            pool: SHARED.to_owned(),
        };
        let pool = (self.source.state().inventory().is_shared(&shared)
            && choice.chance_per_mille(750))
        .then_some(shared.pool);
        let host = if choice.chance_per_mille(250) {
            None
        } else {
            Some(host)
        };
        let address = nic
            .address
            .map(|address| format!(" --address {address}"))
            .unwrap_or_default();
        let line = format!(
            "server add {name} --host {} --customer {customer}{address}{}{}",
            host.map_or("auto".to_owned(), |host| format!("h{host}")),
            flag_text("engine qemu", new.engine.is_some()),
            flag_text("pool shared", pool.is_some())
        );
        let new = NewServer {
            host,
            pool,
            customer: Some(customer.to_owned()),
            nic,
            ..new
        };
        let command = if host.is_some() {
            ComputeCommand::Create {
                server: new,
                options: Vec::new(),
                setup: None,
            }
        } else {
            ComputeCommand::CreateAnywhere {
                server: new,
                options: Vec::new(),
                setup: None,
            }
        };
        let server = self.add_server(Side::Source, &name, &line, command)?;
        self.give_own_trunk(server);
        Some(())
    }

    pub(super) fn clone_server(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, original) = choice.any_server(self)?;
        let with_trunks = choice.chance_per_mille(150);
        let name = self.free_name(side, choice)?;
        let line = format!(
            "server clone {} {name}{}",
            original.profile.name,
            flag_text("with-trunks", with_trunks)
        );
        let server = self.add_server(
            side,
            &name,
            &line,
            messages::clone(original.id, name.clone(), with_trunks),
        )?;
        self.note_clone(server, (side, original.id), with_trunks);
        self.note_ports_of_copy(server, &original.profile, Some((side, original.id)));
        Some(())
    }

    pub(super) fn restore(&mut self, choice: &mut Choice) -> Option<()> {
        let side = if choice.chance_per_mille(100) {
            Side::Site
        } else {
            Side::Source
        };
        let point = choice.point(self, side, |point| {
            self.state(side).inventory().server(point.server).is_none()
        })?;
        let is_taken = self
            .state(side)
            .inventory()
            .server_named(&point.profile.name)
            .is_some();
        let name = self.free_name(side, choice).map(|free| {
            if is_taken {
                free
            } else {
                point.profile.name.clone()
            }
        })?;
        let nic = (!choice.chance_per_mille(150)).then(NicRequest::default);
        self.restore_as(side, &point, name, nic, choice.chance_per_mille(100))
            .map(drop)
    }

    pub(super) fn restore_as(
        &mut self,
        side: Side,
        point: &RecoveryPoint,
        name: String,
        nic: Option<NicRequest>,
        with_trunks: bool,
    ) -> Option<ServerKey> {
        let network = nic
            .iter()
            .flat_map(|nic| &nic.network)
            .map(|name| format!(" --network {name}"));
        let options = String::from_iter(network)
            + &flag_text("isolated", nic.is_none())
            + &flag_text("with-trunks", with_trunks);
        let (command, form) = messages::restore(point, name.clone(), nic, with_trunks);
        let line = format!(
            "backup restore {} --as {name}{options}{form}",
            describe(point)
        );
        let server = self.add_server(side, &name, &line, command)?;
        self.record_and_check_copy(server, (side, point.server), &point.profile, with_trunks);
        let is_found = self
            .state(side)
            .copies()
            .facts(point)
            .is_none_or(|facts| facts.is_found);
        self.note_inherited_grants(
            server,
            (side, point.server),
            is_found.then_some(&point.profile),
        );
        self.note_ports_of_copy(server, &point.profile, Some((side, point.server)));
        self.give_up_left_behind(side, point);
        Some(server)
    }

    pub(super) fn export(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, server) = choice.any_server(self)?;
        let data = self.volume_contents((side, server.id), server.place.host)?;
        self.submit_compute(
            side,
            &format!("server export {}", server.profile.name),
            ComputeCommand::Enter {
                server: server.id,
                access: GuestAccess::Export(None),
            },
        )
        .ok()?;
        self.archive = Some((
            side,
            Manifests {
                servers: self.state(side).servers(),
                cluster: CLUSTER,
            }
            .of_server(&server),
            data,
        ));
        Some(())
    }

    pub(super) fn import(&mut self, choice: &mut Choice) -> Option<()> {
        let (from, manifest, data) = self.archive.clone()?;
        let side = choice.side(self);
        let name = self.free_name(side, choice)?;
        let with_trunks = choice.chance_per_mille(100);
        let spec = manifest.to_server_spec();
        let nic = Some(NicRequest::default());
        let new = IncomingServer {
            spec: spec.clone(),
            name: Some(name.clone()),
            customer: None,
            nic,
            is_on: true,
        };
        let line = format!(
            "server import {}.tar --as {name}{}",
            manifest.name,
            flag_text("with-trunks", with_trunks)
        );
        let server = self.add_server(
            side,
            &name,
            &line,
            messages::import(new, manifest.id, with_trunks),
        )?;
        let place = self.server(server)?.place.clone();
        self.cluster_mut(side)
            .engine(place.host)?
            .archives
            .insert(server.1, (place.pool, data));
        self.record_and_check_copy(server, (from, manifest.id), &spec, with_trunks);
        self.note_inherited_grants(server, (from, manifest.id), Some(&spec));
        self.note_ports_of_copy(server, &spec, None);
        Some(())
    }

    /// Changes a server's name or MAC address.
    pub(super) fn change(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, server) = choice.any_server(self)?;
        let mac = Mac([2, 0, 0, 0, 0, 1 + choice.prng.bytes::<1>()[0] % 3]);
        let free_name = self.free_name(side, choice);
        let new_name = if free_name.is_some() && choice.chance_per_mille(400) {
            free_name
        } else {
            None
        };
        let (line, change) = match new_name {
            Some(name) => (
                format!("--name {name}"),
                ServerChange {
                    name: Some(name),
                    ..ServerChange::default()
                },
            ),
            None => (
                format!("--mac {mac}"),
                ServerChange {
                    mac: Some(mac),
                    is_live: choice.chance_per_mille(500),
                    ..ServerChange::default()
                },
            ),
        };
        self.submit_compute(
            side,
            &format!("server set {} {line}", server.profile.name),
            ComputeCommand::Change {
                server: server.id,
                change,
                options: Vec::new(),
            },
        )
        .ok()?;
        self.note_change((side, server.id));
        Some(())
    }

    pub(super) fn allow_address(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, server) = choice.any_server(self)?;
        let mac = AllowedAddress::Mac(Mac([2, 0, 0, 0, 0, 1]));
        let allowed_address = if choice.chance_per_mille(200) {
            mac
        } else {
            AllowedAddress::Range(address(choice).into())
        };
        let allowed = AllowedAddresses(if choice.chance_per_mille(850) {
            vec![allowed_address]
        } else {
            Vec::new()
        });
        let line = format!(
            "server set {} --allow-address '{allowed}'",
            server.profile.name
        );
        let options = vec![ServerOption::AllowedAddresses(allowed)];
        self.submit_compute(
            side,
            &line,
            ComputeCommand::Change {
                server: server.id,
                change: ServerChange::default(),
                options,
            },
        )
        .ok()?;
        self.record_shared_address((side, server.id), allowed_address);
        Some(())
    }

    pub(super) fn readdress(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, server) = choice.any_server(self)?;
        let nic = random_nic(choice);
        let first_address = server
            .profile
            .addresses()
            .next()
            .map(|address| address.address);
        let new = nic
            .address
            .map(|address| address.to_string())
            .unwrap_or_default();
        let (line, command) = match (first_address, choice.prng.below(3)) {
            (Some(address), 0) => (
                format!("remove {address}"),
                ComputeCommand::RemoveAddress {
                    server: server.id,
                    address,
                },
            ),
            (Some(address), 1) => (
                format!("change {address} {new}"),
                ComputeCommand::ChangeAddress {
                    server: server.id,
                    address,
                    request: nic,
                },
            ),
            _ => (
                format!("add {new}"),
                ComputeCommand::AddAddress {
                    server: server.id,
                    request: nic,
                },
            ),
        };
        self.submit_compute(
            side,
            &format!("server address {} {line}", server.profile.name),
            command,
        )
        .ok()?;
        self.note_change((side, server.id));
        Some(())
    }

    pub(super) fn set_trunks(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, server) = choice.any_server(self)?;
        let is_on = choice.chance_per_mille(700);
        // Trunks that are on already are restricted instead.
        let is_unrestricted =
            messages::has_trunks(&server.profile.options) && !server.profile.is_home_only();
        let should_restrict = is_on && is_unrestricted && side == Side::Source;
        let is_restricted =
            messages::has_trunks(&server.profile.options) && server.profile.is_home_only();
        if is_on && is_restricted && side == Side::Source {
            self.note_restriction((side, server.id), false);
            let line = format!("calls allow {}", server.profile.name);
            return self
                .submit_compute(side, &line, ComputeCommand::AllowTollCalls(server.id))
                .ok()
                .map(drop);
        }
        let choice = if should_restrict {
            "home --home-country DE"
        } else if is_on {
            "on"
        } else {
            "off"
        };
        let line = format!("server set {} --trunks {choice}", server.profile.name);
        self.note_restriction((side, server.id), false);
        self.submit_compute(
            side,
            &line,
            if should_restrict {
                messages::restrict_to_domestic_calls(server.id)
            } else {
                messages::set_trunks(server.id, is_on)
            },
        )
        .ok()?;
        self.note_restriction((side, server.id), should_restrict);
        // A user who decides about a server's trunks has reviewed its accounts.
        self.give_own_trunk((side, server.id));
        Some(())
    }

    pub(super) fn start(&mut self, choice: &mut Choice) -> Option<()> {
        let side = choice.side(self);
        let server = choice.server(self, side, |server| !server.is_on)?;
        self.submit_compute(
            side,
            &format!("server start {}", server.profile.name),
            ComputeCommand::Start(server.id),
        )
        .ok()?;
        self.set_desired_power((side, server.id), DesiredPower::On);
        Some(())
    }

    pub(super) fn stop(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, server) = choice.any_server(self)?;
        self.submit_compute(
            side,
            &format!("server stop {}", server.profile.name),
            ComputeCommand::Stop {
                server: server.id,
                grace_seconds: None,
            },
        )
        .ok()?;
        // Stopping a server that something else has already stopped does not decide whether it
        // should run later.
        let is_taken_over = self.state(side).failover().takeover_of(&server).is_some();
        if server.is_on || is_taken_over {
            self.set_desired_power((side, server.id), DesiredPower::Off);
        }
        Some(())
    }

    pub(super) fn restart(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, server) = choice.any_server(self)?;
        self.submit_compute(
            side,
            &format!("server restart {}", server.profile.name),
            ComputeCommand::Restart(server.id),
        )
        .ok()?;
        self.set_desired_power((side, server.id), DesiredPower::On);
        Some(())
    }

    pub(super) fn when_idle(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, server) = choice.any_server(self)?;
        let host = choice.host(self, |_| true)?;
        let work = *choice.prng.pick(&[
            IdleWork::Move(Some(host)),
            IdleWork::Restart,
            IdleWork::Stop(None),
        ])?;
        self.submit_compute(
            side,
            &format!("server {work:?} {} --when-idle", server.profile.name),
            ComputeCommand::WhenIdle {
                server: server.id,
                work,
                idle_seconds: 20,
            },
        )
        .ok()?;
        if !matches!(work, IdleWork::Move(_)) {
            self.set_desired_power((side, server.id), DesiredPower::Unknown);
        }
        Some(())
    }

    /// Runs the same operation on all servers. Sometimes a user stops one of them before the batch
    /// reaches it.
    pub(super) fn batch(&mut self, choice: &mut Choice) -> Option<()> {
        let side = Side::Source;
        let action = *choice.prng.pick(BatchAction::ALL.split_last()?.1)?;
        let chosen_server = choice.server(self, side, |_| true)?;
        let state = self.state(side);
        let servers = Vec::from_iter(state.inventory().servers().map(|server| server.id));
        // A batch cannot start the other servers, and stopping them does not decide whether they
        // should run later.
        let is_controllable = |id: &ServerId| {
            !self.is_suspended((side, *id))
                && !self.is_deleted((side, *id))
                && state.sites().taken_over_by(*id).is_none()
        };
        let controllable = Vec::from_iter(servers.iter().copied().filter(is_controllable));
        let order = BatchCommand::Order {
            work: BatchWork {
                action,
                to: None,
                idle_seconds: None,
            },
            servers,
        };
        self.submit_compute(
            side,
            &format!("batch: {} all", action.name()),
            ComputeCommand::Batch(order),
        )
        .ok()?;
        if matches!(
            action,
            BatchAction::Start | BatchAction::Stop | BatchAction::Restart
        ) {
            for id in controllable.iter() {
                self.set_desired_power((side, *id), DesiredPower::Unknown);
            }
        }
        let line = format!("server stop {}", chosen_server.profile.name);
        if choice.chance_per_mille(500)
            && controllable.contains(&chosen_server.id)
            && self
                .submit_compute(
                    side,
                    &line,
                    ComputeCommand::Stop {
                        server: chosen_server.id,
                        grace_seconds: None,
                    },
                )
                .is_ok()
        {
            self.set_desired_power((side, chosen_server.id), DesiredPower::Off);
        }
        // The leader begins the batch's items within a second.
        for _ in 0..2 {
            self.advance_one_step();
        }
        Some(())
    }

    /// A good or a bad update of all servers. Sometimes a host dies while the command runs there.
    pub(super) fn update(&mut self, choice: &mut Choice) -> Option<()> {
        let program = (*choice.prng.pick(&["true", "true", "false", "break"])?).to_owned();
        let line = format!("server update --all -- {program}");
        let servers = self
            .source
            .state()
            .inventory()
            .servers()
            .map(|server| server.id)
            .collect();
        let words = Sealed {
            key: Default::default(),
            bytes: Vec::new(),
        };
        let command = UpdateCommand {
            program,
            words,
            at_once: 2,
            timeout_seconds: 60,
        };
        self.submit_compute(
            Side::Source,
            &line,
            ComputeCommand::Batch(BatchCommand::Update {
                command,
                idle_seconds: 20,
                servers,
            }),
        )
        .ok()?;
        if choice.chance_per_mille(400) {
            for _ in 0..4 + choice.prng.below(56) {
                self.advance_one_step();
            }
            let host = self
                .source
                .state()
                .inventory()
                .open_tasks()
                .find(|task| task.may_have_updated())?
                .at
                .host;
            self.set_power(Side::Source, host, Power::Off);
        }
        Some(())
    }

    pub(super) fn delete(&mut self, choice: &mut Choice) -> Option<()> {
        let side = choice.side(self);
        let server = choice.server(self, side, |server| {
            !self.cluster(side).is_following_leader(server.place.host)
        })?;
        self.delete_server((side, server.id)).ok()
    }

    pub(super) fn delete_server(&mut self, server: ServerKey) -> Result<(), String> {
        self.submit_compute(
            server.0,
            &format!("server remove {}", self.name(server)),
            ComputeCommand::Delete(server.1),
        )?;
        self.note_deletion(server);
        Ok(())
    }

    pub(super) fn move_server(&mut self, choice: &mut Choice) -> Option<()> {
        let server = choice.server(self, Side::Source, |_| true)?;
        let host = choice.host(self, |host| host != server.place.host);
        let to = if host.is_some() && choice.chance_per_mille(800) {
            host
        } else {
            None
        };
        let line = to.map_or("failback".to_owned(), |to| format!("move --to h{to}"));
        self.submit_compute(
            Side::Source,
            &format!("server {line} {}", server.profile.name),
            ComputeCommand::Move {
                server: server.id,
                to,
            },
        )
        .ok()
    }

    pub(super) fn move_live(&mut self, choice: &mut Choice) -> Option<()> {
        let server = choice.server(self, Side::Source, |server| {
            server.profile.engine == EngineKind::Qemu
        })?;
        let to = choice.host(self, |host| host != server.place.host)?;
        let line = format!("server move --live --to h{to} {}", server.profile.name);
        self.submit_compute(
            Side::Source,
            &line,
            ComputeCommand::MoveLive {
                server: server.id,
                to,
            },
        )
        .ok()
    }

    pub(super) fn take_over(&mut self, choice: &mut Choice) -> Option<()> {
        let server = choice.server(self, Side::Source, |server| {
            !self.source.is_following_leader(server.place.host)
        })?;
        let (to, point) = if server.place.pool == SHARED && choice.chance_per_mille(800) {
            (choice.host(self, |host| host != server.place.host)?, None)
        } else {
            let mut points = self.source.state().inventory().replicas(&server);
            let point = if choice.chance_per_mille(700) {
                points.next_back()
            } else {
                points.next()
            }?;
            (point.place.host, Some(point.id))
        };
        let is_forced = choice.chance_per_mille(300);
        if is_forced
            && choice.chance_per_mille(800)
            && self
                .source
                .machine_matches(server.place.host, |machine| machine.is_cut)
        {
            self.set_power(Side::Source, server.place.host, Power::Off);
        }
        self.take_over_from(server.id, to, point, is_forced).ok()
    }

    pub(super) fn take_over_from(
        &mut self,
        server_id: ServerId,
        to: HostId,
        point: Option<RecoveryPointId>,
        is_forced: bool,
    ) -> Result<(), String> {
        let server = (Side::Source, server_id);
        let options = flag_text("point", point.is_some()) + &flag_text("force", is_forced);
        let line = format!("server takeover {} --to h{to}{options}", self.name(server));
        let command = ComputeCommand::Takeover {
            server: server_id,
            to,
            point,
            is_forced,
            reason: String::new(),
        };
        self.submit_compute(Side::Source, &line, command)?;
        if self.desired_power_of(server) != DesiredPower::On || self.is_suspended(server) {
            self.set_desired_power(server, DesiredPower::Unknown);
        }
        Ok(())
    }

    pub(super) fn snapshot(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, server) = choice.any_server(self)?;
        let label = format!("s{}", choice.prng.below(3));
        self.submit_compute(
            side,
            &format!("server snapshot {} {label}", server.profile.name),
            ComputeCommand::Snapshot {
                server: server.id,
                label,
            },
        )
        .ok()
    }

    pub(super) fn remove_snapshot(&mut self, choice: &mut Choice) -> Option<()> {
        let point = choice.point(self, Side::Source, |point| {
            matches!(point.purpose, SnapshotPurpose::Labelled(_))
        })?;
        let SnapshotPurpose::Labelled(label) = point.purpose.clone() else {
            return None;
        };
        let line = format!("server snapshot --remove {}", describe(&point));
        let data = self.point_contents(Side::Source, &point);
        self.submit_compute(
            Side::Source,
            &line,
            ComputeCommand::RemoveSnapshot {
                server: point.server,
                label,
            },
        )
        .ok()?;
        self.give_up(data.as_slice(), None);
        Some(())
    }

    pub(super) fn roll_back(&mut self, choice: &mut Choice) -> Option<()> {
        let side = choice.side(self);
        let point = choice.point(self, side, |point| {
            matches!(point.purpose, SnapshotPurpose::Labelled(_))
        })?;
        self.submit_compute(
            side,
            &format!("server rollback {}", describe(&point)),
            ComputeCommand::Rollback(point.id),
        )
        .ok()?;
        self.give_up_left_behind(side, &point);
        Some(())
    }

    /// A user downloads files from a recovery point that an alert names as data left behind.
    pub(super) fn look(&mut self, choice: &mut Choice) -> Option<()> {
        let point = choice.point(self, Side::Source, |point| {
            messages::is_announced(self.source.state(), point)
        })?;
        let access = GuestAccess::Download {
            path: "/".to_owned(),
            point: Some(point.id),
        };
        self.submit_compute(
            Side::Source,
            &format!("server cp --from {}", describe(&point)),
            ComputeCommand::Enter {
                server: point.server,
                access,
            },
        )
        .ok()?;
        self.give_up_left_behind(Side::Source, &point);
        Some(())
    }

    pub(super) fn cancel(&mut self, choice: &mut Choice) -> Option<()> {
        if self
            .source
            .state()
            .inventory()
            .open_tasks()
            .next()
            .is_none()
        {
            self.move_server(choice);
            for _ in 0..choice.prng.below(24) {
                self.advance_one_step();
            }
        }
        let task = self.source.state().inventory().open_tasks().next_back()?;
        let line = format!("tasks cancel ({} at {:?})", task.work.name(), task.step());
        let id = task.id;
        self.submit_compute(Side::Source, &line, ComputeCommand::Cancel(id))
            .ok()
    }

    pub(super) fn add_image(&mut self, choice: &mut Choice) -> Option<()> {
        let name = "pbx".to_owned();
        let host = choice.host(self, |_| true)?;
        let new = NewImage {
            name: name.clone(),
            source: "/pbx".to_owned(),
            host,
            pool: None,
            offer: ImageOffer::All,
        };
        let has_image = self.source.state().inventory().images().next().is_some();
        match has_image {
            true => self
                .submit_compute(
                    Side::Source,
                    "image remove pbx",
                    ComputeCommand::RemoveImage(name),
                )
                .ok(),
            false => self
                .submit_compute(
                    Side::Source,
                    &format!("image add pbx --host h{host}"),
                    ComputeCommand::AddImage(new),
                )
                .ok(),
        }
    }

    pub(super) fn submit_customer_command(
        &mut self,
        name: &str,
        line: &str,
        command: CustomerCommand,
    ) -> Option<()> {
        self.submit_compute(
            Side::Source,
            &format!("customer {line} {name}"),
            ComputeCommand::Customer {
                name: name.to_owned(),
                command,
            },
        )
        .ok()
    }

    pub(super) fn suspend(&mut self, choice: &mut Choice) -> Option<()> {
        let name = *choice.prng.pick(&CUSTOMERS)?;
        self.submit_customer_command(
            name,
            "suspend",
            CustomerCommand::Suspend("unpaid".to_owned()),
        )?;
        self.note_suspension(name, true);
        Some(())
    }

    pub(super) fn resume(&mut self, choice: &mut Choice) -> Option<()> {
        let accounts = self.source.model.accounts();
        let name = choice.pick_by_key(
            CUSTOMERS
                .into_iter()
                .filter(|name| accounts.suspension(name).is_some()),
            |name| *name,
        )?;
        self.submit_customer_command(name, "resume", CustomerCommand::Resume)?;
        self.note_suspension(name, false);
        Some(())
    }

    pub(super) fn remove_customer(&mut self, choice: &mut Choice) -> Option<()> {
        let name = *choice.prng.pick(&CUSTOMERS)?;
        if !self.source.model.accounts().has_customer(name) {
            self.add_customer(name);
            self.note_suspension(name, false);
            return Some(());
        }
        self.submit_customer_command(name, "remove", CustomerCommand::Remove)?;
        self.note_removal_of_customer(name);
        Some(())
    }

    /// Gives a server to a customer.
    pub(super) fn give_server(&mut self, choice: &mut Choice) -> Option<()> {
        let server = choice.server(self, Side::Source, |_| true)?;
        let name = *choice.prng.pick(&CUSTOMERS)?;
        let was_suspended = self.is_suspended((Side::Source, server.id));
        self.submit_customer_command(
            name,
            &format!("take {} into", server.profile.name),
            CustomerCommand::TakeServer(server.id),
        )?;
        if was_suspended || self.is_suspended((Side::Source, server.id)) {
            self.record_change_of_customer(server.id);
        }
        Some(())
    }
}

pub(super) fn describe(point: &RecoveryPoint) -> String {
    format!(
        "({} of {} on h{})",
        point.purpose.name(),
        point.profile.name,
        point.place.host
    )
}
