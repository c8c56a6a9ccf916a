//! The steps in which something comes back: a reinstalled host, a deleted server or customer.

use std::net::{IpAddr, SocketAddr};

use log_format::event::{
    Forward, HostRenumbered, HostRole, PoolChange, PoolRef, PortRange, Protocol,
};
use log_format::ids::{HostId, JoinTokenId};
use projections::customers::{CustomerCommand, CustomerStage};
use projections::model::{CommandBody, ComputeCommand};
use projections::networks::RoutingCommand;

use super::cluster::Power;
use super::steps::Choice;
use super::world::{Side, World};
use crate::servers::engine::{POOL, SHARED};

/// The maximum number of hosts that the source ever has. A reinstalled host counts again.
const MAX_MACHINES: usize = 8;
const PEER_PORT: u16 = 7_100;

impl World {
    /// A host loses its system disk, and joins again with its pool. Sometimes a user removes it
    /// first, so that the cluster treats it as a new member.
    pub(super) fn reinstall(&mut self, choice: &mut Choice) -> Option<()> {
        let former = self.pick_host_with_servers(choice).filter(|host| {
            self.source
                .machine_matches(*host, |machine| machine.power != Power::Gone)
        })?;
        (self.source.members().len() >= 3 && self.source.machines.len() < MAX_MACHINES)
            .then_some(())?;
        // Servers that were started there alone return to the cluster only by a manual adoption.
        self.source
            .site
            .engines
            .get(&former)
            .filter(|engine| engine.borrowed.is_empty())?;
        self.set_power(Side::Source, former, Power::Off);
        self.come_to_rest();
        let has_ceph = self.source.state().inventory().is_shared(&PoolRef {
            host: former,
            pool: SHARED.to_owned(),
        });
        let is_new_member =
            choice.chance_per_mille(300) && !has_ceph && self.remove_named_host(former).is_some();
        let host = self.rejoin_as_new_host(former, choice)?;
        self.source.reinstall(former, host);
        self.last_fault_at = self.now;
        for _ in 0..choice.prng.below(40) {
            self.advance_one_step();
        }
        self.adopt_pool(host, is_new_member, choice);
        Some(())
    }

    fn rejoin_as_new_host(&mut self, former: HostId, choice: &mut Choice) -> Option<HostId> {
        let row = self.source.views.hosts.get(former)?.clone();
        let token = JoinTokenId::new(choice.prng.bytes());
        let role = HostRole::VoterCapable;
        self.source
            .submit_command(CommandBody::IssueJoinToken {
                token,
                verifier: [1; 32],
                role,
                seconds: None,
            })
            .ok()?;
        let name = row.name;
        let peer = SocketAddr::new(*row.addresses.first()?, PEER_PORT);
        let join = CommandBody::JoinHost {
            token,
            name,
            addresses: row.addresses,
            peer,
            is_witness: false,
        };
        let host = HostId::new(self.source.machines.len() as u64 + 1);
        self.submit(
            Side::Source,
            &format!("h{former} is reinstalled, and joins as h{host}"),
            join,
        )
        .ok()?;
        Some(host)
    }

    /// A new member's pool may be mounted without `storage adopt`, which would report its volumes.
    fn adopt_pool(&mut self, host: HostId, is_new_member: bool, choice: &mut Choice) -> Option<()> {
        let known = Vec::from_iter(
            self.source
                .state()
                .inventory()
                .servers()
                .map(|server| server.id),
        );
        let engine = self.source.engine(host)?;
        engine.is_unmounted = false;
        if is_new_member {
            engine.disk.snapshots.clear();
            engine.disk.volumes.retain(|(id, _), _| known.contains(id));
        }
        let volumes = Vec::from_iter(engine.disk.volumes.keys().cloned());
        self.record_fault(&format!("h{host} has its pool again"));
        for _ in 0..8 {
            self.advance_one_step();
        }
        for (id, pool) in volumes {
            if is_new_member && !choice.chance_per_mille(400) {
                continue;
            }
            if self
                .server((Side::Source, id))
                .is_some_and(|server| server.place.host != host)
            {
                let line = format!(
                    "storage adopt finds a volume of {}",
                    self.name((Side::Source, id))
                );
                drop(self.submit_compute(
                    Side::Source,
                    &line,
                    ComputeCommand::LeaveBehind {
                        pool: PoolRef { host, pool },
                        server: id,
                    },
                ));
            }
        }
        Some(())
    }

    /// A host gets another address, perhaps one at which a server has port forwards.
    pub(super) fn renumber(&mut self, choice: &mut Choice) -> Option<()> {
        let host = choice
            .host(self, |_| true)
            .filter(|host| self.source.is_following_leader(*host))?;
        let old = *self.source.views.hosts.get(host)?.addresses.first()?;
        let may_forward = |server: &_| {
            self.source
                .state()
                .networks()
                .inside_address(server)
                .is_some()
        };
        if let Some(server) = choice
            .server(self, Side::Source, may_forward)
            .filter(may_forward)
        {
            let forward = Forward {
                protocol: Protocol::Udp,
                ports: PortRange::single(5_080),
                to_port: 5_060,
            };
            let line = format!("server forward add {} --at {old}", server.profile.name);
            let add = RoutingCommand::AddForward {
                server: server.id,
                forward,
                address: Some(old),
            };
            drop(self.submit_compute(Side::Source, &line, ComputeCommand::Routing(add)));
        }
        let [network, machine] = choice.prng.bytes::<2>();
        let new = IpAddr::from([172, 16, network, machine]);
        let addresses = vec![new];
        let peer = Some(SocketAddr::new(new, PEER_PORT));
        self.log_action(&format!("h{host} is renumbered to {new}"));
        let report = HostRenumbered {
            host,
            addresses,
            peer,
            changed: Vec::new(),
        };
        self.source
            .submit_command_from(host, CommandBody::ReportAddresses(report))
            .ok()
    }

    pub(super) fn scrub_or_replace_disk(&mut self, choice: &mut Choice) -> Option<()> {
        let place = PoolRef {
            host: choice.host(self, |_| true)?,
            pool: POOL.to_owned(),
        };
        let replace = PoolChange::Replace {
            old: "missing".to_owned(),
            new: "/dev/sdc".to_owned(),
        };
        let (verb, change) = if choice.chance_per_mille(500) {
            ("scrub", PoolChange::Scrub)
        } else {
            ("replace", replace)
        };
        self.submit_compute(
            Side::Source,
            &format!("storage {verb} --host h{}", place.host),
            ComputeCommand::ChangePool {
                pool: place,
                change,
            },
        )
        .ok()
    }

    /// Undeletes a server. If none is deleted, a user first deletes one by mistake.
    pub(super) fn undelete(&mut self, choice: &mut Choice) -> Option<()> {
        if self
            .source
            .state()
            .customers()
            .kept_servers()
            .next()
            .is_none()
        {
            let server = choice.server(self, Side::Source, |_| true)?;
            self.delete_server((Side::Source, server.id)).ok()?;
            for _ in 0..8 + choice.prng.below(40) {
                self.advance_one_step();
            }
        }
        let kept = choice.pick_by_key(self.source.state().customers().kept_servers(), |kept| {
            kept.server.profile.name.clone()
        })?;
        let id = kept.server.id;
        let old_profile = kept.server.profile.clone();
        let is_taken = self
            .source
            .state()
            .inventory()
            .server_named(&old_profile.name)
            .is_some();
        let free_name = self.free_name(Side::Source, choice);
        let is_renamed = free_name.is_some() && (is_taken || choice.chance_per_mille(200));
        let new_name = if is_renamed { free_name } else { None };
        let name = new_name.clone().unwrap_or_else(|| old_profile.name.clone());
        let point = self
            .source
            .state()
            .copies()
            .kept_server(id)
            .and_then(|kept| self.source.state().copies().point_of_kept(kept))
            .cloned();
        self.submit_compute(
            Side::Source,
            &format!("server undelete {} --as {name}", old_profile.name),
            ComputeCommand::Undelete {
                server: id,
                new_name,
            },
        )
        .ok()?;
        // A server that two clusters know comes back as a copy.
        let restored_id = self.source.state().inventory().server_named(&name)?.id;
        if restored_id != id {
            self.set_desired_power((Side::Source, restored_id), super::rules::DesiredPower::On);
            self.record_and_check_copy(
                (Side::Source, restored_id),
                (Side::Source, id),
                &old_profile,
                false,
            );
            point.inspect(|point| self.give_up_left_behind(Side::Source, point));
        }
        Some(())
    }

    pub(super) fn purge(&mut self, choice: &mut Choice) -> Option<()> {
        let kept = choice.pick_by_key(self.source.state().customers().kept_servers(), |kept| {
            kept.server.profile.name.clone()
        });
        let server = kept
            .map(|kept| kept.server.clone())
            .or_else(|| choice.server(self, Side::Source, |_| true))?;
        let key = (Side::Source, server.id);
        let line = format!("server remove {} --purge", server.profile.name);
        self.submit_compute(Side::Source, &line, ComputeCommand::Purge(server.id))
            .ok()?;
        // The site already knows of an earlier deletion.
        if self.is_deleted(key) {
            self.give_up_with_server(key, false);
        } else {
            self.note_deletion(key);
        }
        Some(())
    }

    /// Undoes a customer's removal. If no customer is removed, a user first removes one.
    pub(super) fn undo_customer_removal(&mut self, choice: &mut Choice) -> Option<()> {
        if self
            .source
            .state()
            .customers()
            .kept_customers()
            .next()
            .is_none()
        {
            self.remove_customer(choice)?;
            self.come_to_rest();
        }
        let mut removed = self
            .source
            .state()
            .customers()
            .kept_customers()
            .filter(|customer| customer.stage == CustomerStage::Removed);
        let customer = removed.next_back()?.clone();
        let name = customer.name;
        let removed_at = customer.removed_at;
        drop(removed);
        if choice.chance_per_mille(200) {
            return self.submit_customer_command(
                &name,
                "purge",
                CustomerCommand::Purge(Some(removed_at)),
            );
        }
        self.submit_customer_command(
            &name,
            "undelete",
            CustomerCommand::Undelete {
                removed_at,
                new_name: None,
            },
        )?;
        self.note_suspension(&name, customer.suspension.is_some());
        Some(())
    }
}
