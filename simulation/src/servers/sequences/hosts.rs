//! The steps in which hosts fail, come back, are drained, leave and join.

use log_format::event::HostFault;
use log_format::ids::HostId;
use projections::model::{CommandBody, ComputeCommand};

use super::cluster::Power;
use super::link::SITE_HOST;
use super::messages::removal_prompt;
use super::steps::Choice;
use super::world::{Side, World};
use super::{Check, Exemption};

/// The maximum number of hosts that the source ever has, removed ones included.
const MAX_HOSTS: usize = 5;

impl World {
    pub(super) fn record_fault(&mut self, line: &str) {
        self.last_fault_at = self.now;
        self.log_action(line);
    }

    pub(super) fn set_power(&mut self, side: Side, host: HostId, power: Power) {
        if self.cluster(side).machine_matches(host, |machine| {
            ![Power::Gone, power].contains(&machine.power)
        }) {
            let verb = match power {
                Power::On => "boots",
                Power::Off => "loses its power",
                Power::Gone => "is gone for good",
            };
            let is_death = side == Side::Source && power != Power::On;
            let forecast = if is_death { self.forecast(host) } else { None };
            if is_death && forecast.is_none() {
                self.note_exemption(Check::ForecastWrong, Exemption::NoForecast);
            }
            self.record_fault(&format!("{}h{host} {verb}", side.prefix()));
            self.judge.forecast = forecast;
            if power == Power::Gone {
                self.note_lost_disk(side, host);
            }
            self.cluster_mut(side).set_power(host, power);
        }
    }

    pub(super) fn set_cut(&mut self, host: HostId, is_cut: bool) {
        if self
            .source
            .machine_matches(host, |machine| machine.is_cut != is_cut)
        {
            self.record_fault(&format!(
                "h{host} {}",
                if is_cut {
                    "reaches only the phones"
                } else {
                    "is connected again"
                }
            ));
            self.source.set_cut(host, is_cut);
        }
    }

    pub(super) fn pick_host_with_servers(&self, choice: &mut Choice) -> Option<HostId> {
        choice.host(self, |host| {
            self.source
                .state()
                .inventory()
                .servers()
                .any(|server| server.place.host == host)
        })
    }

    pub(super) fn power_off(&mut self, choice: &mut Choice) -> Option<()> {
        let (side, host) = if choice.chance_per_mille(80) {
            (Side::Site, SITE_HOST)
        } else {
            (Side::Source, self.pick_host_with_servers(choice)?)
        };
        self.set_power(side, host, Power::Off);
        Some(())
    }

    /// Whether a host is gone for good and still a member.
    pub(super) fn has_lost_a_host(&self) -> bool {
        let is_gone = |side: Side, host| {
            self.cluster(side)
                .machine_matches(host, |machine| machine.power == Power::Gone)
        };
        is_gone(Side::Site, SITE_HOST)
            || self
                .source
                .members()
                .into_iter()
                .any(|host| is_gone(Side::Source, host))
    }

    pub(super) fn destroy(&mut self, choice: &mut Choice) -> Option<()> {
        let host = self.pick_host_with_servers(choice)?;
        if self.has_lost_a_host() || self.source.members().len() <= 1 {
            return None;
        }
        self.set_power(Side::Source, host, Power::Gone);
        Some(())
    }

    pub(super) fn cut(&mut self, choice: &mut Choice) -> Option<()> {
        let host = self.pick_host_with_servers(choice)?;
        if self.source.members().len() <= 1 {
            return None;
        }
        self.set_cut(host, true);
        Some(())
    }

    pub(super) fn hang_disk(&mut self, choice: &mut Choice) -> Option<()> {
        let host = self.pick_host_with_servers(choice).filter(|host| {
            self.source.members().len() > 1 && self.source.is_following_leader(*host)
        })?;
        self.record_fault(&format!("the disk of h{host} hangs"));
        self.source.set_cut(host, true);
        self.source.machines.get_mut(&host)?.is_hung = true;
        Some(())
    }

    /// Breaks a host's uplink. Sometimes the switch fails instead, which breaks the uplinks of all
    /// hosts.
    pub(super) fn pull_uplink(&mut self, choice: &mut Choice) -> Option<()> {
        let network = self.source.state().networks().all().next()?.name.clone();
        let hosts = if choice.chance_per_mille(200) {
            self.source.members()
        } else {
            vec![self.pick_host_with_servers(choice)?]
        };
        for host in hosts {
            self.record_fault(&format!("h{host} loses its uplink"));
            self.source
                .machines
                .get_mut(&host)?
                .faults
                .insert(HostFault::Uplink(network.clone()));
        }
        Some(())
    }

    pub(super) fn break_pool(&mut self, choice: &mut Choice) -> Option<()> {
        let place = choice
            .server(self, Side::Source, |server| server.is_on)?
            .place;
        self.record_fault(&format!(
            "the pool {} of h{} breaks",
            place.pool, place.host
        ));
        self.source
            .machines
            .get_mut(&place.host)?
            .faults
            .insert(HostFault::Pool(place.pool));
        Some(())
    }

    pub(super) fn cut_link(&mut self, _: &mut Choice) -> Option<()> {
        self.link.is_cut = !self.link.is_cut;
        self.record_fault(if self.link.is_cut {
            "the link to the site is cut"
        } else {
            "the link to the site is back"
        });
        Some(())
    }

    pub(super) fn kill_process(&mut self, choice: &mut Choice) -> Option<()> {
        let host = self
            .pick_host_with_servers(choice)
            .filter(|host| self.source.is_following_leader(*host))?;
        self.record_fault(&format!("Palisade restarts on h{host}"));
        self.source.site.kill_process(host);
        Some(())
    }

    pub(super) fn bring_back(&mut self, choice: &mut Choice) -> Option<()> {
        let away = self
            .source
            .machines
            .iter()
            .filter(|(_, machine)| machine.power != Power::Gone && !machine.is_connected());
        let host = choice.pick_by_key(away.map(|(host, _)| *host), |host| host.get())?;
        if choice.chance_per_mille(800) {
            self.set_cut(host, false);
        }
        self.set_power(Side::Source, host, Power::On);
        Some(())
    }

    /// Brings hosts back until the source has a leader.
    pub(super) fn bring_back_majority(&mut self, choice: &mut Choice) {
        for _ in 0..MAX_HOSTS {
            if !self.source.has_leader() {
                self.bring_back(choice);
            }
        }
        self.come_to_rest();
    }

    pub(super) fn heal(&mut self, choice: &mut Choice) -> Option<()> {
        if self.link.is_cut {
            self.cut_link(choice);
        }
        self.set_power(Side::Site, SITE_HOST, Power::On);
        self.repair_phone_network();
        for host in Vec::from_iter(self.source.machines.keys().copied()) {
            self.set_cut(host, false);
            if self
                .source
                .machines
                .get_mut(&host)
                .is_some_and(|machine| !std::mem::take(&mut machine.faults).is_empty())
            {
                self.record_fault(&format!("h{host} has its uplink and its pools again"));
            }
            self.set_power(Side::Source, host, Power::On);
        }
        Some(())
    }

    pub(super) fn drain(&mut self, choice: &mut Choice) -> Option<()> {
        let host = self.pick_host_with_servers(choice)?;
        self.submit_compute(
            Side::Source,
            &format!("host drain h{host}"),
            ComputeCommand::Drain {
                host,
                idle_seconds: 10,
            },
        )
        .ok()
    }

    pub(super) fn undrain(&mut self, choice: &mut Choice) -> Option<()> {
        let host = choice.host(self, |host| {
            self.source.state().inventory().is_draining(host)
        })?;
        self.submit_compute(
            Side::Source,
            &format!("host undrain h{host}"),
            ComputeCommand::Undrain {
                host,
                idle_seconds: 10,
            },
        )
        .ok()
    }

    pub(super) fn remove_host(&mut self, choice: &mut Choice) -> Option<()> {
        let host = choice.host(self, |host| {
            self.source
                .state()
                .inventory()
                .servers()
                .all(|server| server.place.host != host)
        })?;
        self.remove_named_host(host)
    }

    pub(super) fn remove_named_host(&mut self, host: HostId) -> Option<()> {
        // Consensus delays a removal while the remaining hosts would have no majority.
        let staying = Vec::from_iter(
            self.source
                .members()
                .into_iter()
                .filter(|host_id| *host_id != host),
        );
        let answering = staying.iter().filter(|host_id| {
            self.source
                .machine_matches(**host_id, |machine| machine.is_connected())
        });
        (staying.len() <= 2 * answering.count()).then_some(())?;
        self.process_new_events();
        let state_before = self.source.state().clone();
        let question = removal_prompt(self.source.state(), host);
        let announced_losses = self.writes_named_by_prompt(&question, host);
        self.submit(
            Side::Source,
            &format!("host remove h{host}"),
            CommandBody::RemoveHost { host },
        )
        .ok()?;
        self.last_fault_at = self.now;
        self.give_up(&announced_losses, None);
        self.exempt_moves(None, Exemption::HostRemoved);
        self.check_removal(host, &state_before, &question);
        Some(())
    }

    pub(super) fn join(&mut self, _: &mut Choice) -> Option<()> {
        let has_room = self.source.members().len() < 3 && self.source.machines.len() < MAX_HOSTS;
        (has_room && self.source.has_leader()).then_some(())?;
        self.source.join();
        self.record_fault(&format!("h{} joins", self.source.machines.len()));
        Some(())
    }

    /// Loses all hosts but one, which continues alone.
    pub(super) fn recover(&mut self, choice: &mut Choice) -> Option<()> {
        let still_exists = |host| {
            self.source
                .machine_matches(host, |machine| machine.power != Power::Gone)
        };
        let survivor = choice.pick_by_key(
            self.source
                .members()
                .into_iter()
                .filter(|host| still_exists(*host)),
            |host| host.get(),
        )?;
        (self.source.members().len() > 1).then_some(())?;
        for host in Vec::from_iter(
            self.source
                .machines
                .keys()
                .copied()
                .filter(|host| *host != survivor),
        ) {
            self.set_power(Side::Source, host, Power::Gone);
        }
        self.set_power(Side::Source, survivor, Power::On);
        self.process_new_events();
        let state_before = self.source.state().clone();
        self.source.force_new_cluster(survivor);
        self.record_fault(&format!("recover --force-new-cluster on h{survivor}"));
        self.exempt_moves(None, Exemption::HostRemoved);
        self.check_backups_still_listed(&state_before);
        Some(())
    }
}
