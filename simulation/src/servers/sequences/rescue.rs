//! Rule 6: the last step loses one host for good, and then follows Palisade's advice until every
//! server runs at the source again.

use log_format::event::{RecoveryPoint, SnapshotPurpose};
use log_format::ids::ServerId;
use projections::inventory::Server;
use projections::model::ComputeCommand;
use projections::networks::NicRequest;

use super::cluster::Power;
use super::link::{SITE_HOST, SOURCE, counterpart_id};
use super::messages;
use super::rules::DesiredPower;
use super::steps::Choice;
use super::world::{Side, World};
use super::{Check, Exemption};

/// The limit on rounds of following advice. The longest recovery takes fewer.
const MAX_ROUNDS: usize = 8;

impl World {
    pub(super) fn rescue(&mut self, choice: &mut Choice) -> Option<()> {
        if !self.has_lost_a_host() && choice.chance_per_mille(150) {
            self.set_power(Side::Site, SITE_HOST, Power::Gone);
        }
        self.destroy(choice);
        self.heal(choice);
        self.come_to_rest();
        if !self.source.has_leader() {
            self.recover(choice);
            self.come_to_rest();
        }
        let mut wanted = Vec::from_iter(
            self.source
                .state()
                .inventory()
                .servers()
                .filter(|server| self.should_run(server))
                .map(|server| server.id),
        );
        wanted.sort_by_key(|id| self.name((Side::Source, *id)));
        for _ in 0..MAX_ROUNDS {
            wanted.retain(|id| !self.runs_at_source(*id));
            wanted.first()?;
            let count_before = wanted.len();
            wanted = wanted
                .into_iter()
                .filter_map(|id| self.follow_advice(id))
                .collect();
            if wanted.len() < count_before {
                self.note_exemption(Check::DeadEnd, Exemption::NoCopyLeft);
            }
            self.come_to_rest();
        }
        let stuck = wanted.into_iter().find(|id| !self.runs_at_source(*id))?;
        self.record_violation(
            Check::DeadEnd,
            format!(
                "{} does not run at the source",
                self.name((Side::Source, stuck))
            ),
        );
        Some(())
    }

    fn should_run(&self, server: &Server) -> bool {
        let at_source = (Side::Source, server.id);
        let at_site = (Side::Site, counterpart_id(server.id));
        let desired_power = if self
            .source
            .state()
            .sites()
            .taken_over_by(server.id)
            .is_some()
        {
            self.desired_power_of(at_site)
        } else {
            self.desired_power_of(at_source)
        };
        desired_power == DesiredPower::On
            && !self.is_suspended(at_source)
            && !self.is_deleted(at_source)
    }

    fn runs_at_source(&self, id: ServerId) -> bool {
        let engine = self
            .server((Side::Source, id))
            .and_then(|server| self.source.site.engines.get(&server.place.host));
        engine.is_some_and(|engine| engine.is_plugged_in(id, self.now))
    }

    /// Does the next thing that alerts and refusals advise. Returns the server that is to run then;
    /// `None`: no copy of it is left.
    fn follow_advice(&mut self, id: ServerId) -> Option<ServerId> {
        let state = self.source.state();
        let Some(server) = state.inventory().server(id).cloned() else {
            return self.restore_deleted(id);
        };
        if state.sites().taken_over_by(id).is_some() {
            self.bring_back_from_site(&server);
        } else if self.source.is_following_leader(server.place.host) {
            self.start_at_source(&server)?;
        } else if let Some((to, point)) = state
            .failover()
            .best_recovery(&server)
            .map(|at| (at.host, at.point.map(|point| point.id)))
        {
            if self
                .take_over_from(id, to, point, false)
                .is_err_and(|advice| advice.contains("--force"))
            {
                drop(self.take_over_from(id, to, point, true));
            }
        } else if self.newest_backup(id).is_some() {
            drop(self.delete_server((Side::Source, id)));
        } else {
            let is_known_at_site = self.link.up_since.is_some()
                && self
                    .site
                    .state()
                    .sites()
                    .servers_of_source(SOURCE)
                    .any(|(server_id, _)| server_id == counterpart_id(id));
            if !is_known_at_site {
                return None;
            }
            self.site
                .state()
                .sites()
                .points_from_site(counterpart_id(id))
                .next()?;
            self.take_over_at_site(&server.profile.name, counterpart_id(id), None);
        }
        Some(id)
    }

    fn bring_back_from_site(&mut self, server: &Server) {
        let name = &server.profile.name;
        let Err(advice) = self.submit_compute(
            Side::Source,
            &format!("server start {name}"),
            ComputeCommand::Start(server.id),
        ) else {
            return;
        };
        if advice.contains("`palisade site remove ") {
            drop(self.end_pairing_at_source());
        } else if advice.contains("`palisade site failback ") && self.poll_site() {
            drop(self.submit_compute(
                Side::Source,
                &format!("site failback offsite {name}"),
                messages::fail_back(server.id, None),
            ));
        }
    }

    /// Starts a server whose host answers. One that a failed rollback has left without a volume is
    /// rolled back again.
    fn start_at_source(&mut self, server: &Server) -> Option<()> {
        let key = (Side::Source, server.id);
        let name = &server.profile.name;
        if self.volume_contents(key, server.place.host).is_none() {
            let is_usable = |point: &&RecoveryPoint| {
                self.source.is_following_leader(point.place.host)
                    && self.source.state().copies().repository_of(point).is_none()
            };
            let point = self
                .source
                .state()
                .inventory()
                .points_of(server.id)
                .iter()
                .rfind(is_usable)?
                .id;
            drop(self.submit_compute(
                Side::Source,
                &format!("server rollback {name}"),
                ComputeCommand::Rollback(point),
            ));
        }
        if self
            .submit_compute(
                Side::Source,
                &format!("server start {name}"),
                ComputeCommand::Start(server.id),
            )
            .is_ok()
        {
            self.set_desired_power(key, DesiredPower::On);
        }
        Some(())
    }

    fn newest_backup(&self, id: ServerId) -> Option<RecoveryPoint> {
        let is_usable = |point: &&RecoveryPoint| {
            matches!(point.purpose, SnapshotPurpose::Backup(_))
                && self.point_contents(Side::Source, point).is_some()
        };
        self.source
            .state()
            .inventory()
            .points_of(id)
            .iter()
            .rfind(is_usable)
            .cloned()
    }

    fn restore_deleted(&mut self, id: ServerId) -> Option<ServerId> {
        let point = self.newest_backup(id)?;
        for host in self.source.members() {
            if self.source.state().inventory().is_draining(host) {
                drop(self.submit_compute(
                    Side::Source,
                    &format!("host undrain h{host}"),
                    ComputeCommand::Undrain {
                        host,
                        idle_seconds: 0,
                    },
                ));
            }
        }
        let name = format!("again-{:.6}", id.to_string());
        // For a server without an address, a restore asks which of several networks it is to get.
        let has_address = point.profile.addresses().next().is_some();
        let first_network = if has_address {
            None
        } else {
            self.source.state().networks().all().next()
        };
        let nic = NicRequest {
            network: first_network.map(|network| network.name.clone()),
            ..NicRequest::default()
        };
        Some(
            self.restore_as(Side::Source, &point, name, Some(nic), false)
                .map_or(id, |(_, new)| new),
        )
    }
}
