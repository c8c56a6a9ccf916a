//! Hands each command about virtual servers to its rule, and holds what all rules share.

use log_format::event::{
    Actor, Addressees, ComputeEvent, Event, JobKind, JobStarted, Leftover, LeftoversNoted, MessagesQueued,
    PoolRef, Privilege, Subject, Topic,
};
use log_format::ids::{HostId, JobId, VpsId};
use log_format::time::Timestamp;
use sha2::{Digest, Sha256};

use super::command::{ComputeCommand, NetworkChange, NewClone, RemoteCommand, RemoteReport};
use super::schedules::ScheduleChange;
use super::state::{Compute, Vps};
use crate::decide::access::reach::allow;
use crate::decide::{Command, HostState, LicenseState, Model, Refused, Rejection, Rights, SYSTEM, Times};

/// The number of running jobs at which further requests for a job are refused.
const MAX_OPEN_JOBS: usize = 1_024;

/// The events that follow from a command, or why it is refused.
pub(super) type Decided = Result<Vec<Event>, Refused>;

/// The context in which a command is decided: the state, the caller's rights and the time.
pub(super) struct Rules<'a> {
    pub(super) model: &'a Model,
    pub(super) compute: &'a Compute,
    pub(super) rights: Rights,
    pub(super) command: &'a Command,
    pub(super) now: Times,
}

pub(in crate::decide) fn decide(
    model: &Model,
    command: &Command,
    asked: ComputeCommand,
    now: Times,
) -> Result<Vec<Event>, Rejection> {
    let credential = command.by.credential.as_ref();
    let rights = credential.map(|credential| model.accounts.rights(&model.sessions, credential, now.clock));
    let rights = rights.transpose()?.unwrap_or_else(Rights::all);
    let rules = Rules { model, compute: &model.compute, rights, command, now };
    let is_report = matches!(asked, ComputeCommand::Report(_) | ComputeCommand::RemoteReport(_));
    let is_resumption = matches!(asked, ComputeCommand::Partition(_, super::PartitionCommand::Resume));
    let mut events = dispatch(&rules, asked)?;
    if is_report {
        // A takeover or a failback ends, and leaves the server of a suspended partition stopped.
        let is_start = |event: &Event| event.kind() == log_format::event::Kind::VpsPowerSet;
        events.retain(|event| !is_start(event) || rules.suspension_against(event).is_none());
    } else if let Some(partition) = events.iter().find_map(|event| rules.suspension_against(event))
        && !is_resumption
    {
        let detail = format!("{partition} is suspended; run `palisade partition resume {partition}` first");
        return Err(Refused::Conflict("partition_suspended", detail).into());
    }
    // A report tells what has happened, so no quota can refuse it.
    if !is_report {
        events.iter().try_for_each(|event| rules.check_quotas_for(event))?;
    }
    events.extend(rules.mail_about_checks_and_losses(&events));
    Ok(events)
}

#[expect(clippy::too_many_lines, reason = "one flat match: an arm for each command")]
fn dispatch(rules: &Rules<'_>, asked: ComputeCommand) -> Decided {
    match asked {
        ComputeCommand::Report(report) => {
            allow(rules.command.by.credential.is_none(), "only a host reports that")
                .map(|()| rules.report(report))
        }
        ComputeCommand::Partition(partition, asked) => rules.decide_for_partition(partition, asked),
        ComputeCommand::OfferNetwork(super::NetworkOffer(name, offer)) => {
            rules.set_network_offer(&name, offer)
        }
        ComputeCommand::Remote(asked) => dispatch_remote(rules, asked),
        ComputeCommand::RemoteReport(report) => {
            allow(rules.command.by.credential.is_none(), "only a host reports that")?;
            dispatch_remote_report(rules, report)
        }
        ComputeCommand::MakePool { host, name, kind, site } => {
            rules.make_pool(PoolRef { host, pool: name }, kind, site)
        }
        ComputeCommand::ChangePool(place, change) => rules.change_pool(place, change),
        ComputeCommand::SetQuotas(partition, quotas) => rules.set_quotas(partition, quotas),
        ComputeCommand::SetOverbooking(percent) => rules.set_overbooking(percent),
        ComputeCommand::AddNetwork(network) => {
            rules.add_network(network, Default::default(), Default::default())
        }
        ComputeCommand::AddNetworkWith(network, services) => {
            rules.add_network(network, services, Default::default())
        }
        ComputeCommand::AddNetworkWithPolicy(network, services, policy) => {
            rules.add_network(network, services, policy)
        }
        ComputeCommand::ChangeNetwork(name, change) => {
            rules.change_network(&name, change, Default::default())
        }
        ComputeCommand::ChangeNetworkWithPolicy(name, change, policy) => {
            rules.change_network(&name, change, policy)
        }
        ComputeCommand::SetDecoys(name, has_decoys) => {
            let change = NetworkChange { has_decoys: Some(has_decoys), ..NetworkChange::default() };
            rules.change_network(&name, change, Default::default())
        }
        ComputeCommand::RemoveNetwork(name) => rules.remove_network(&name),
        ComputeCommand::Create(new) => rules.create(new, Vec::new(), None),
        ComputeCommand::CreateWith(new, options) => rules.create(new, options, None),
        ComputeCommand::CreateWithSetup(new, options, setup) => rules.create(new, options, Some(setup)),
        ComputeCommand::CloneWith(new) => rules.clone_vps(new),
        ComputeCommand::Enter(vps, access) => rules.enter(vps, access),
        ComputeCommand::Restart(vps) => rules.restart(vps),
        ComputeCommand::Snapshot(vps, label) => rules.take_snapshot(vps, label),
        ComputeCommand::RemoveSnapshot(vps, label) => rules.remove_snapshot(vps, &label),
        ComputeCommand::Rollback(point) => rules.roll_back(point),
        ComputeCommand::AddImage(new) => rules.add_image(new),
        ComputeCommand::OfferImage(name, offer) => rules.offer_image(&name, offer),
        ComputeCommand::RemoveImage(name) => rules.remove_image(&name),
        ComputeCommand::Clone { original, name, card, replicate, exclusion } => {
            rules.clone_vps(NewClone { original, name, card, replicate, exclusion, is_on: true })
        }
        ComputeCommand::Restore { point, name, card } => rules.restore(point, name, card),
        ComputeCommand::Change(vps, change) => rules.change(vps, change, Vec::new()),
        ComputeCommand::ChangeWith(vps, change, options) => rules.change(vps, change, options),
        ComputeCommand::AddAddress(vps, request) => rules.add_address(vps, request),
        ComputeCommand::RemoveAddress(vps, address) => rules.remove_address(vps, address),
        ComputeCommand::ChangeAddress(vps, address, request) => rules.change_address(vps, address, request),
        ComputeCommand::Start(vps) => rules.set_power(vps, true, None),
        ComputeCommand::Stop(vps, grace) => rules.set_power(vps, false, grace),
        ComputeCommand::Delete(vps) => rules.delete(vps),
        ComputeCommand::Move(vps, to) => rules.move_vps(vps, to),
        ComputeCommand::MoveLive(vps, to) => rules.move_live(vps, to),
        ComputeCommand::Takeover { vps, to, point, is_forced, reason } => {
            rules.take_over(vps, (to, point), is_forced, reason)
        }
        ComputeCommand::Drill(vps, host) => rules.drill(vps, host),
        ComputeCommand::Check(point) => rules.check(point),
        ComputeCommand::RemovePoint(point) => rules.remove_point(point),
        ComputeCommand::Cancel(job) => rules.cancel(job),
        ComputeCommand::AddSchedule(schedule) => rules.define_schedule(schedule, ScheduleChange::New),
        ComputeCommand::ChangeSchedule(schedule) => rules.define_schedule(schedule, ScheduleChange::Changed),
        ComputeCommand::StartScheduleAt { schedule, is_new } => rules
            .start_schedule_at(schedule, if is_new { ScheduleChange::New } else { ScheduleChange::Changed }),
        ComputeCommand::DefineReplication { schedule, is_new, awaits_start_time, failover } => {
            let change = if is_new { ScheduleChange::New } else { ScheduleChange::Changed };
            Rules::check_failover_to_site(&schedule, failover)?;
            let set = rules.set_failover(&schedule, failover);
            let defined = match awaits_start_time {
                true => rules.start_schedule_at(schedule, change)?,
                false => rules.define_schedule(schedule, change)?,
            };
            Ok([defined, set?].concat())
        }
        ComputeCommand::WhenIdle(vps, work, seconds) => rules.when_idle(vps, work, seconds),
        ComputeCommand::Drain(host, seconds) => rules.drain(host, seconds),
        ComputeCommand::Undrain(host, seconds) => rules.undrain(host, seconds),
        ComputeCommand::RemoveSchedule(name) => rules.remove_schedule(&name),
        ComputeCommand::Run(name) => rules.run_now(&name),
        ComputeCommand::AddDataset(dataset) => rules.add_dataset(dataset),
        ComputeCommand::RemoveDataset(name, with_backups) => rules.remove_dataset(&name, with_backups),
    }
}

fn dispatch_remote(rules: &Rules<'_>, asked: RemoteCommand) -> Decided {
    match asked {
        RemoteCommand::Import(new, host, pool) => rules.import(*new, host, pool.as_deref()),
        RemoteCommand::AdoptPool(place, path) => rules.adopt_pool(place, path),
        RemoteCommand::AdoptServer(place, vps, epoch, new) => rules.adopt_server(place, vps, epoch, *new),
        RemoteCommand::AdoptPoints(place, found) => rules.adopt_points(&place, found),
        RemoteCommand::AddRepository(dataset, repository) => rules.add_repository(dataset, repository),
        RemoteCommand::ChangeRepository(dataset, repository) => rules.change_repository(dataset, repository),
        RemoteCommand::Invite(new) => rules.invite(new),
        RemoteCommand::AddSite(name, pairing) => rules.add_site(name, pairing),
        RemoteCommand::ChangeSource(name, change) => rules.change_source(&name, change),
        RemoteCommand::RemoveSite(name, with_points) => rules.remove_site(&name, with_points),
        RemoteCommand::MapNetwork(site, theirs, own) => rules.map_network(&site, &theirs, own.as_deref()),
        RemoteCommand::TakeOver(vps, point) => rules.take_over_from_source(vps, point),
        RemoteCommand::FailBack(vps) => rules.fail_back_from_site(vps),
    }
}

fn dispatch_remote_report(rules: &Rules<'_>, report: RemoteReport) -> Decided {
    match report {
        RemoteReport::Found(dataset, found) => rules.record_found_backups(&dataset, found),
        RemoteReport::Missing(dataset, missing) => rules.record_missing_backups(&dataset, &missing),
        RemoteReport::StateBackedUp(dataset) => rules.record_state_backup(dataset),
        RemoteReport::Paired { site, secret_hash, pin } => rules.record_pairing(&site, secret_hash, pin),
        RemoteReport::Offered { site, copy, store, keep } => rules.expect_point(&site, &copy, (store, keep)),
        RemoteReport::Received { site, copy, answers_sip, keep } => {
            rules.keep_received_point(&site, *copy, (answers_sip, keep))
        }
        RemoteReport::Lists { site, file, counts, allowed } => {
            rules.record_lists(&site, (file, counts), allowed)
        }
        RemoteReport::SnapshotWanted { site, vps, point, is_last } => {
            rules.snapshot_for_source(&site, (vps, point), is_last)
        }
        RemoteReport::Failbacks { site, open, done } => rules.follow_failbacks(&site, &open, &done),
        RemoteReport::SiteAnswered { site, told, taken_over } => {
            rules.record_site_answer(&site, &told, taken_over)
        }
    }
}

impl<'a> Rules<'a> {
    /// Whether the caller works for the provider, and not only for customers.
    pub(super) fn is_provider(&self) -> bool {
        self.rights.reaches(SYSTEM)
    }

    fn check_quotas_for(&self, event: &Event) -> Result<(), Refused> {
        let Event::Compute(event) = event else { return Ok(()) };
        if let ComputeEvent::VpsAdded(added) = &**event {
            self.check_quotas(None, &added.profile)
        } else if let ComputeEvent::VpsChanged(changed) = &**event {
            let before = Some(&changed.before).filter(|before| before.partition == changed.after.partition);
            self.check_quotas(before, &changed.after)
        } else {
            Ok(())
        }
    }

    pub(super) fn actor(&self) -> Actor {
        self.command.by.actor.clone()
    }

    /// Derives 16 bytes for a new id. They are unique, since they hash `purpose` and the log
    /// entry's unique time.
    pub(super) fn unique_bytes(&self, purpose: &[u8]) -> [u8; 16] {
        let seed = Sha256::new()
            .chain_update(self.command.id.get())
            .chain_update(self.now.log.nanos().to_le_bytes());
        let mut bytes = [0; 16];
        bytes.iter_mut().zip(seed.chain_update(purpose).finalize()).for_each(|(byte, hashed)| *byte = hashed);
        bytes
    }

    /// Finds a virtual server, and checks that the caller has this privilege for it.
    pub(super) fn vps(&self, id: VpsId, privilege: Privilege) -> Result<&'a Vps, Refused> {
        let vps = self.compute.vps(id).filter(|vps| self.rights.reaches(&vps.profile.partition));
        let vps = vps.ok_or_else(|| Refused::NotFound("virtual server", id.to_string()))?;
        self.rights.need(privilege)?;
        Ok(vps)
    }

    pub(super) fn host_name(&self, host: HostId) -> String {
        self.model.hosts.name(host).map_or_else(|| host.to_string(), |name| name.visible())
    }

    /// Since when a host has not answered; `None`: the host is active.
    pub(super) fn silent_since(&self, host: HostId) -> Option<Timestamp> {
        match self.model.host_state(host) {
            Some(HostState::Active) => None,
            Some(HostState::Inactive { last_heard }) => Some(last_heard),
            Some(HostState::Removed) | None => Some(Timestamp::ZERO),
        }
    }

    /// Converts a recent log timestamp to the leader's clock. After a clock ran ahead, log
    /// timestamps can stay in the future for weeks, and would make every snapshot look new.
    pub(super) fn to_clock_time(&self, log: Timestamp) -> Timestamp {
        if self.now.is_log_ahead() { self.now.clock.before(self.now.log.since(log)) } else { log }
    }

    /// Refuses additions once the licence has expired. Existing servers keep running, and are still
    /// replicated and taken over.
    pub(super) fn need_license(&self) -> Result<(), Refused> {
        let license = self.model.license.current();
        if license.is_some_and(|license| license.state(self.now.log) == LicenseState::Expired) {
            let detail =
                "the licence has expired, so nothing new can be added; run `palisade update-license`";
            return Err(Refused::Conflict("license_expired", detail.to_owned()));
        }
        Ok(())
    }

    /// The id of the job that starts in this log entry. An entry starts at most one job.
    pub(super) fn new_job_id(&self) -> JobId {
        JobId::new(self.unique_bytes(b"job"))
    }

    /// The event that starts a job. A log entry can start only one, since the job's id derives from
    /// the entry.
    pub(super) fn job_started_event(
        &self,
        subject: Option<Subject>,
        at: PoolRef,
        work: JobKind,
    ) -> JobStarted {
        JobStarted { job: self.new_job_id(), subject, at, work, by: self.actor() }
    }

    /// The events that start a requested job and, if needed, list its steps. Refuses if too many
    /// jobs are running.
    pub(super) fn start(&self, subject: Option<Subject>, at: PoolRef, work: JobKind) -> Decided {
        if MAX_OPEN_JOBS <= self.compute.open.len() {
            return Err(Refused::Full("tasks at work", MAX_OPEN_JOBS));
        }
        let started = self.job_started_event(subject, at, work);
        let planned = self.job_planned_event(&started);
        Ok([started.into()].into_iter().chain(planned).collect())
    }

    /// Queues mails to the recipients of notifications, if there are any.
    pub(super) fn queue_mails(&self, topics: Vec<Topic>) -> Option<Event> {
        let recipients = &self.model.mail.notifications.recipients;
        (!topics.is_empty() && self.model.mail.is_notifying() && !recipients.is_empty())
            .then(|| MessagesQueued { topics, to: Addressees::Mail(recipients.clone()) }.into())
    }

    /// The same for troubles that are alerts from level 10 on, and then have the alert's mail.
    pub(super) fn queue_mails_without_alerts(&self, topics: Vec<Topic>) -> Option<Event> {
        self.queue_mails(topics).filter(|_| !self.compute.has_level_10())
    }

    /// The events that mark volumes and snapshots for removal. Those on removed hosts are skipped.
    pub(super) fn mark_for_removal(&self, job: Option<JobId>, mut leftovers: Vec<Leftover>) -> Vec<Event> {
        leftovers.retain(|leftover| self.model.host_is_active(leftover.place.host).is_some());
        leftovers.sort();
        leftovers.dedup();
        let noted = |some: &[Leftover]| LeftoversNoted { job, leftovers: some.to_vec() }.into();
        leftovers.chunks(LeftoversNoted::MAX).map(noted).collect()
    }
}
