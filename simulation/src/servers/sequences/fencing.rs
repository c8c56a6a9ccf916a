//! The steps in which Palisade itself fails, and those that affect the phones' network.

use std::time::Duration;

use engine_protocol::fencing::MUTE_AFTER;
use log_format::event::{BridgeState, NetworkFence};
use log_format::ids::HostId;
use projections::inventory::Report;
use projections::model::ComputeCommand;
use projections::networks::RoutingCommand;

use super::Exemption;
use super::cluster::Power;
use super::steps::Choice;
use super::world::{Side, World};
use crate::servers::phones::{Freeze, PathFault};

impl World {
    /// Starts fence agents on the hosts. From then on, rule 9 is judged.
    pub(super) fn start_agents(&mut self, _: &mut Choice) -> Option<()> {
        self.source.site.phones.has_agents = !self.judge.plain.is_without_agents;
        self.judge.plain.is_judged = true;
        Some(())
    }

    pub(super) fn enable_sip(&mut self, _: &mut Choice) -> Option<()> {
        self.source.site.phones.speaks_sip = true;
        Some(())
    }

    /// Makes the network a switch with a router, which the administrator manages.
    pub(super) fn connect_phones(&mut self, _: &mut Choice) -> Option<()> {
        let lan = self.source.state().networks().network("lan")?.clone();
        self.source.report_from(
            *self.source.members().first()?,
            Report::Bridges(vec![(lan, BridgeState::Other)]),
        );
        self.judge.plain.gateway_since = Some(self.now);
        self.log_action("the hosts share a switch with a router");
        Some(())
    }

    pub(super) fn set_fence(&mut self, choice: &mut Choice) -> Option<()> {
        self.source
            .state()
            .networks()
            .network("lan")
            .filter(|lan| self.source.state().networks().is_probed(lan))?;
        let fence = if choice.chance_per_mille(650) {
            NetworkFence::Gateway
        } else {
            NetworkFence::Majority
        };
        let command = ComputeCommand::Routing(RoutingCommand::SetFence {
            network: "lan".to_owned(),
            fence,
        });
        self.submit_compute(
            Side::Source,
            &format!("network set lan --fence {}", fence.name()),
            command,
        )
        .ok()?;
        let since = self.judge.plain.gateway_since.unwrap_or(self.now);
        self.judge.plain.gateway_since = (fence == NetworkFence::Gateway).then_some(since);
        Some(())
    }

    pub(super) fn cut_management(&mut self, _: &mut Choice) -> Option<()> {
        let members = Some(self.source.members()).filter(|all| all.len() > 1)?;
        for host in members {
            self.set_cut(host, true);
        }
        Some(())
    }

    /// Palisade ends on one host or on all, and does not start again by itself.
    pub(super) fn crash(&mut self, choice: &mut Choice) -> Option<()> {
        let hosts = if choice.chance_per_mille(300) {
            self.source.members()
        } else {
            vec![self.pick_host_with_servers(choice)?]
        };
        for host in hosts {
            self.record_fault(&format!("Palisade crashes on h{host}, and does not start"));
            self.crash_palisade_on(host);
        }
        Some(())
    }

    fn crash_palisade_on(&mut self, host: HostId) {
        self.source.set_cut(host, true);
        self.source.site.kill_process(host);
        self.source
            .site
            .external_requests
            .steps
            .retain(|(asker, _), _| *asker != host);
        self.source
            .machines
            .entry(host)
            .and_modify(|machine| machine.is_crashed = true);
    }

    /// The processes of a host hang, while its kernel answers ARP.
    pub(super) fn freeze_host(&mut self, choice: &mut Choice) -> Option<()> {
        let host = self
            .pick_host_with_servers(choice)
            .filter(|host| self.source.is_following_leader(*host))?;
        let (freeze, hung_processes) = match choice.prng.below(3) {
            0 => (Freeze::All, "all processes"),
            1 => (Freeze::Servers, "all processes but the fence agent"),
            _ => (Freeze::Agent, "Palisade's processes"),
        };
        let hung_servers = if freeze == Freeze::Agent {
            Vec::new()
        } else {
            Vec::from_iter(self.servers_that_standbys_know(host))
        };
        self.record_fault(&format!("{hung_processes} of h{host} hang"));
        self.crash_palisade_on(host);
        self.source.site.phones.frozen.insert(host, freeze);
        self.judge.plain.hung = hung_servers;
        // The kernel takes that long to find a server mute, and the standby a moment more.
        self.last_fault_at = self.now + MUTE_AFTER + Duration::from_secs(10);
        Some(())
    }

    /// The switch drops the ARP of one host's fence agent, or that of all.
    pub(super) fn drop_probes(&mut self, choice: &mut Choice) -> Option<()> {
        self.source
            .state()
            .networks()
            .network("lan")
            .filter(|lan| self.source.state().networks().is_probed(lan))?;
        let hosts = if choice.chance_per_mille(400) {
            self.source.members()
        } else {
            vec![self.pick_host_with_servers(choice)?]
        };
        for host in hosts {
            self.record_fault(&format!("the switch drops the probes of h{host}"));
            self.source
                .site
                .phones
                .path_faults
                .insert(host, PathFault::ProbesDropped);
        }
        Some(())
    }

    /// A host boots while Palisade does not start there.
    pub(super) fn boot_crashed(&mut self, choice: &mut Choice) -> Option<()> {
        let host = self.pick_host_with_servers(choice).filter(|host| {
            self.source
                .machine_matches(*host, |machine| machine.power != Power::Gone)
        })?;
        self.set_power(Side::Source, host, Power::Off);
        self.source.set_cut(host, true);
        self.source.machines.get_mut(&host)?.is_crashed = true;
        self.set_power(Side::Source, host, Power::On);
        self.record_fault(&format!("Palisade does not start on h{host}"));
        Some(())
    }

    fn break_path(
        &mut self,
        choice: &mut Choice,
        fault: PathFault,
        description: &str,
    ) -> Option<()> {
        let lan = self.source.state().networks().network("lan")?;
        let host = if fault == PathFault::Filtered {
            choice.host(self, |_| true)
        } else {
            self.pick_host_with_servers(choice)
        };
        let host = host?;
        if !self.source.state().networks().is_probed(lan) || self.source.members().len() <= 1 {
            return None;
        }
        self.record_fault(&format!("h{host} {description}"));
        self.source.site.phones.path_faults.insert(host, fault);
        if fault == PathFault::Unplugged
            || (fault == PathFault::Split && choice.chance_per_mille(700))
        {
            self.set_cut(host, true);
        }
        Some(())
    }

    pub(super) fn cut_all_links(&mut self, choice: &mut Choice) -> Option<()> {
        self.break_path(choice, PathFault::Unplugged, "loses all links")
    }

    pub(super) fn split_switch(&mut self, choice: &mut Choice) -> Option<()> {
        self.break_path(
            choice,
            PathFault::Split,
            "reaches the router, and no other host on the phones' network",
        )
    }

    pub(super) fn filter_bridge(&mut self, choice: &mut Choice) -> Option<()> {
        self.break_path(choice, PathFault::Filtered, "gets the rules of Docker")
    }

    pub(super) fn restart_router(&mut self, choice: &mut Choice) -> Option<()> {
        self.source
            .state()
            .networks()
            .network("lan")
            .filter(|lan| self.source.state().networks().is_probed(lan))?;
        let seconds = 2 + choice.prng.below(24);
        self.record_fault(&format!("the router restarts for {seconds} s"));
        self.source.site.phones.router_back_at = self.now + Duration::from_secs(seconds);
        self.last_fault_at = self.source.site.phones.router_back_at;
        Some(())
    }

    /// Repairs the phones' network. The links between the hosts stay as they are.
    pub(super) fn repair_phone_network(&mut self) {
        if !std::mem::take(&mut self.source.site.phones.path_faults).is_empty() {
            self.record_fault("the phones' network is whole again");
        }
    }

    pub(super) fn rejoin_phones(&mut self, _: &mut Choice) -> Option<()> {
        self.repair_phone_network();
        Some(())
    }

    /// The other hosts lose their power, and a user starts the servers on the remaining host.
    pub(super) fn run_alone(&mut self, choice: &mut Choice) -> Option<()> {
        let host = choice.host(self, |host| {
            self.source
                .machine_matches(host, |machine| machine.power == Power::On)
        })?;
        let others = Vec::from_iter(
            self.source
                .members()
                .into_iter()
                .filter(|host_id| *host_id != host),
        );
        (self
            .source
            .machine_matches(host, |machine| machine.power == Power::On)
            && !others.is_empty())
        .then_some(())?;
        for other in others {
            self.set_power(Side::Source, other, Power::Off);
        }
        let with_copies = choice.chance_per_mille(500);
        let site = &mut self.source.site;
        let started = site
            .engines
            .get_mut(&host)?
            .run_alone(&mut site.ceph, with_copies, self.now);
        self.record_fault(&format!(
            "host run-alone{} on h{host}",
            if with_copies { " --all" } else { "" }
        ));
        for id in started {
            self.exempt_guest((Side::Source, host, id), Exemption::RunAlone);
        }
        Some(())
    }
}
