//! API responses about all servers of one host: their leases, a drain, and the tasks that take them
//! over or bring them back.

use std::net::IpAddr;

use api_types::Time;
use api_types::compute::{
    DrainedServer, HostDependent, HostLease, HostServers, LeaseState, MoveState,
};
use log_format::event::LeaseAbsence;
use log_format::ids::HostId;
use projections::access::Rights;
use projections::failover::DrainState;
use projections::inventory::Server;
use projections::networks::Dependence;

use super::task::is_overdue;
use super::{ComputeView, escape_for_display, is_former_host, may_see_server};

impl<'a> ComputeView<'a> {
    pub(crate) fn host_servers(self, host: HostId, rights: &Rights) -> HostServers {
        let is_visible = |server: &Server| may_see_server(rights, server);
        let policy = self.compute.inventory().leases_of(host).policy;
        let state = match policy.absence {
            None => LeaseState::Running,
            Some(LeaseAbsence::Stopped(_)) => LeaseState::Stopped,
            Some(LeaseAbsence::ShutDown) => LeaseState::ShutDown,
        };
        let progress = self
            .compute
            .failover()
            .drain_progress(host)
            .into_iter()
            .filter(|(server, _)| is_visible(server));
        let dependents = self
            .compute
            .networks()
            .dependents_of(host)
            .into_iter()
            .filter(|(server, ..)| is_visible(server));
        let dependent = |(server, address, why): (&Server, IpAddr, Dependence)| {
            let (detail, remedy) = self.dependence_text(host, server, address, why);
            let code = why.name().into();
            let address = address.to_string();
            HostDependent {
                server: server.id.to_string(),
                name: server.profile.name.clone(),
                code,
                address,
                detail,
                remedy,
            }
        };
        HostServers {
            host: host.to_string(),
            name: self.host_name(host),
            lease: HostLease {
                seconds: self
                    .compute
                    .inventory()
                    .host(host)
                    .map_or(0, |known| known.lease_seconds),
                unplugs: policy.unplugs,
                state,
                long_lease_until: self.long_lease_until(host).map(Time::from),
            },
            draining: self.compute.inventory().is_draining(host),
            deadline: self
                .compute
                .inventory()
                .drain_of(host)
                .map(|drain| drain.deadline.into()),
            drain: progress
                .map(|(server, state)| self.drained_server(host, server, state))
                .collect(),
            here: self
                .compute
                .inventory()
                .servers()
                .filter(|server| server.place.host == host && is_visible(server))
                .count(),
            moved_away: self
                .compute
                .inventory()
                .servers()
                .filter(|server| is_former_host(server, host) && is_visible(server))
                .count(),
            ties: if rights.has_access_to_all() {
                self.ties(host)
            } else {
                Vec::new()
            },
            dependents: dependents.map(dependent).collect(),
        }
    }

    fn drained_server(self, host: HostId, server: &Server, state: DrainState<'a>) -> DrainedServer {
        let (move_state, task) = match state {
            DrainState::Queued => (MoveState::Queued, None),
            DrainState::NoRoom => (MoveState::NoRoom, None),
            DrainState::Moving(task) if task.awaits_idle() => {
                (MoveState::WaitingForCalls, Some(task))
            }
            DrainState::Moving(task) => (MoveState::Moving, Some(task)),
            DrainState::Failed(task) => (MoveState::Failed, task),
            DrainState::Done => (
                MoveState::Done,
                self.compute.inventory().last_move_of(server.id),
            ),
        };
        let target = task
            .and_then(|task| task.work.target())
            .map(|place| place.host);
        let to = if state == DrainState::Done {
            Some(server.place.host)
        } else {
            target
        };
        DrainedServer {
            server: server.id.to_string(),
            name: server.profile.name.clone(),
            state: move_state,
            task: task.map(|task| task.id.to_string()),
            to: to.map(|host| self.host_name(host)),
            calls: task.and_then(|task| self.idle_wait(task)?.calls),
            overdue: task.is_some_and(is_overdue),
            awaits_phones: task
                .is_some_and(|task| self.compute.servers().awaits_phones(task, self.now)),
            phones_back: task.and_then(|task| self.phones_back(task)),
            awaits_copy: self
                .compute
                .inventory()
                .replicas(server)
                .map(|point| point.place.host == host)
                .min()
                == Some(true),
            problem: self
                .drain_problem(host, state)
                .as_deref()
                .map(escape_for_display),
        }
    }
}
