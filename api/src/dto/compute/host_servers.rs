//! API responses about all servers of one host: their leases, a drain, and the tasks that take them
//! over or bring them back.

use std::net::IpAddr;

use api_types::Time;
use api_types::compute::{DrainedVps, HostDependent, HostLease, HostServers, LeaseState, MoveState};
use log_format::event::LeaseAbsence;
use log_format::ids::HostId;
use projections::decide::{Dependence, DrainState, Rights, Vps};

use super::task::is_overdue;
use super::{ComputeView, escape_for_display, has_left, sees};

impl<'a> ComputeView<'a> {
    pub(crate) fn host_servers(self, host: HostId, rights: &Rights) -> HostServers {
        let is_seen = |vps: &Vps| sees(rights, vps);
        let policy = self.compute.leases_of(host).policy;
        let state = match policy.absence {
            None => LeaseState::Running,
            Some(LeaseAbsence::Stopped(_)) => LeaseState::Stopped,
            Some(LeaseAbsence::ShutDown) => LeaseState::ShutDown,
        };
        let progress = self.compute.drain_progress(host).into_iter().filter(|(vps, _)| is_seen(vps));
        let dependents = self.compute.dependents_of(host).into_iter().filter(|(vps, ..)| is_seen(vps));
        let dependent = |(vps, address, why): (&Vps, IpAddr, Dependence)| {
            let (detail, remedy) = self.dependence_text(host, vps, address, why);
            let (code, address) = (why.name().into(), address.to_string());
            HostDependent {
                vps: vps.id.to_string(),
                name: vps.profile.name.clone(),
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
                seconds: self.compute.host(host).map_or(0, |known| known.lease_seconds),
                unplugs: policy.unplugs,
                state,
                long_lease_until: self.long_lease_until(host).map(Time::from),
            },
            draining: self.compute.is_draining(host),
            deadline: self.compute.drain_of(host).map(|drain| drain.deadline.into()),
            drain: progress.map(|(vps, state)| self.drained_vps(host, vps, state)).collect(),
            here: self.compute.servers().filter(|vps| vps.place.host == host && is_seen(vps)).count(),
            moved_away: self.compute.servers().filter(|vps| has_left(vps, host) && is_seen(vps)).count(),
            ties: if rights.reaches_all() { self.ties(host) } else { Vec::new() },
            dependents: dependents.map(dependent).collect(),
        }
    }

    fn drained_vps(self, host: HostId, vps: &Vps, state: DrainState<'a>) -> DrainedVps {
        let (word, job) = match state {
            DrainState::Queued => (MoveState::Queued, None),
            DrainState::NoRoom => (MoveState::NoRoom, None),
            DrainState::Moving(job) if job.awaits_idle() => (MoveState::WaitingForCalls, Some(job)),
            DrainState::Moving(job) => (MoveState::Moving, Some(job)),
            DrainState::Failed(job) => (MoveState::Failed, job),
            DrainState::Done => (MoveState::Done, self.compute.last_move_of(vps.id)),
        };
        let target = job.and_then(|job| job.work.target()).map(|place| place.host);
        let to = if state == DrainState::Done { Some(vps.place.host) } else { target };
        DrainedVps {
            vps: vps.id.to_string(),
            name: vps.profile.name.clone(),
            state: word,
            task: job.map(|job| job.id.to_string()),
            to: to.map(|host| self.host_name(host)),
            calls: job.and_then(|job| self.idle_wait(job)?.calls),
            overdue: job.is_some_and(is_overdue),
            awaits_phones: job.is_some_and(|job| self.compute.awaits_phones(job, self.now)),
            phones_back: job.and_then(|job| self.phones_back(job)),
            awaits_copy: self.compute.replicas(vps).map(|point| point.place.host == host).min() == Some(true),
            problem: self.drain_problem(host, state).as_deref().map(escape_for_display),
        }
    }
}
