//! Rule 8: what `readiness` forecasts before a host dies then happens, server by server.

use log_format::event::TaskKind;
use log_format::ids::{HostId, ServerId};
use projections::alerts::{Hosting, readiness_report as readiness};
use projections::cluster::cluster_view::ClusterView;
use projections::failover::Survival;

use crate::servers::sequences::world::{AFTERMATH, Side, World};
use crate::servers::sequences::writes::Write;
use crate::servers::sequences::{Check, Exemption};

/// What `readiness` has forecast for the death of one host.
pub(in crate::servers::sequences) struct Forecast {
    host: HostId,
    /// Each server, with its new host and the data that it keeps there if it is to fail over.
    servers: Vec<(ServerId, Option<(HostId, Write)>)>,
}

impl World {
    /// Asks what a host's death would mean. `None`: the cluster cannot know yet of the last fault,
    /// or a task may still take one of the host's servers away.
    pub(in crate::servers::sequences) fn forecast(&self, host: HostId) -> Option<Forecast> {
        let is_moving = self
            .source
            .state()
            .inventory()
            .open_tasks()
            .any(|task| task.run().is_none() || task.at.host == host);
        (self.source.is_following_leader(host)
            && self.last_fault_at + AFTERMATH <= self.now
            && !is_moving)
            .then_some(())?;
        let views = &self.source.views;
        let answer = readiness::forecast(
            Hosting::new(views, self.source.clock()),
            &ClusterView::from_log(&views.hosts, views.applied()),
            host,
        );
        let expected = |id, outcome| match outcome {
            Survival::FailsOver(at) => {
                let data = at
                    .point
                    .map_or(self.volume_contents((Side::Source, id), host), |point| {
                        self.point_contents(Side::Source, point)
                    });
                Some((at.host, data.unwrap_or(Write::MAX)))
            }
            Survival::NeedsPerson(..) | Survival::NoReplica | Survival::SwitchedOff(_) => None,
        };
        Some(Forecast {
            host,
            servers: answer
                .outcomes
                .into_iter()
                .map(|(server, outcome)| (server.id, expected(server.id, outcome)))
                .collect(),
        })
    }

    pub(super) fn check_forecast(&mut self) {
        let Some(Forecast { host, servers }) = self.judge.forecast.take() else {
            return;
        };
        for (id, expected) in servers {
            let server = (Side::Source, id);
            let Some(current_host) = self.server(server).map(|server| server.place.host) else {
                continue;
            };
            let runs = self
                .source
                .site
                .engines
                .get(&current_host)
                .is_some_and(|engine| engine.is_plugged_in(id, self.now));
            let has_write = |write| {
                write == 0
                    || self
                        .volume_contents(server, current_host)
                        .is_some_and(|last| self.judge.writes.includes(last, write))
            };
            // A drained host takes a server in a failover, and its drain then moves it on.
            let state = self.source.state();
            let failover = state.inventory().tasks().find(|task| {
                task.server() == Some(id) && task.is_failover() && task.at.host == host
            });
            let target = failover.and_then(|task| Some(task.work.target()?.host));
            let is_moved_on = |from: &HostId| {
                let mut later = state.inventory().tasks().filter(|task| {
                    task.server() == Some(id)
                        && failover.is_some_and(|first| first.started_at < task.started_at)
                });
                state.inventory().is_draining(*from) && later.any(|task| {
                    task.at.host == *from
                        && matches!(&task.work, TaskKind::Move { to } if to.host == current_host)
                })
            };
            let arrived_on = target.filter(is_moved_on).unwrap_or(current_host);
            let mismatch = match expected {
                Some((to, _)) if arrived_on != to || !runs => {
                    format!("was to fail over to h{to}, and does not run there")
                }
                Some((_, write)) if !has_write(write) => {
                    "has lost more than it was to lose".to_owned()
                }
                None if current_host != host => {
                    format!("was not to fail over, and is on h{current_host}")
                }
                Some(_) | None => {
                    self.judge.verdict.forecasts += 1;
                    if arrived_on != current_host {
                        self.note_exemption(Check::ForecastWrong, Exemption::MovedOn);
                    }
                    continue;
                }
            };
            self.record_violation(
                Check::ForecastWrong,
                format!("{} {mismatch}", self.name(server)),
            );
        }
    }
}
