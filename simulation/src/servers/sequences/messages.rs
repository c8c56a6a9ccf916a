//! What the product reports to users and to its paired cluster, and the commands that decide about
//! trunks and hosts. The rest of the judge reads only servers, tasks and recovery points.

use std::collections::BTreeSet;

use engine_protocol::RunConfig;
use log_format::event::{
    BackupExclusion, Country, HomeCountry, RecoveryPoint, ServerOption, Trunks,
};
use log_format::ids::{HostId, RecoveryPointId, ServerId};
use projections::model::{Compute, ComputeCommand, RemoteCommand, RemoteReport, Trusted};
use projections::networks::NicRequest;
use projections::servers::{IncomingServer, NewClone, NewImport, NewRestore, ServerChange};

use super::link::{SITE, SOURCE};
use super::world::World;

impl World {
    /// Reports the state of one server, or of all, to the site.
    pub(super) fn report_to_site(&mut self, only: Option<ServerId>) {
        let state = self.source.state();
        let accounts = self.source.model.accounts();
        let servers = state
            .sites()
            .servers_sent_to(SITE)
            .iter()
            .filter(|id| only.is_none_or(|only| only == **id));
        let reports = servers
            .map(|id| state.sites().report_for_sites(accounts, *id))
            .collect();
        for part in self
            .site
            .state()
            .sites()
            .unrecorded_from_source(SOURCE, reports)
        {
            drop(
                self.site
                    .submit_remote_report(RemoteReport::ServersReported {
                        source: SOURCE.to_owned(),
                        servers: part,
                    }),
            );
        }
    }

    pub(super) fn report_site_power_to_source(&mut self) {
        let news = self
            .source
            .state()
            .sites()
            .unrecorded_from_site(SITE, &self.site.state().sites().power_for_source(SOURCE));
        if !news.is_empty() {
            drop(self.source.submit_remote_report(RemoteReport::PowerAtSite {
                site: SITE.to_owned(),
                servers: news,
            }));
        }
    }
}

/// Whether an alert names a point as data left behind.
pub(super) fn is_announced(state: &Compute, point: &RecoveryPoint) -> bool {
    state.copies().is_unexamined(point)
}

/// Whether `site takeover --all` starts a server.
pub(super) fn is_in_takeover_of_all(state: &Compute, id: ServerId) -> bool {
    state.sites().reason_to_leave_out(id).is_none()
}

/// The losses that the confirmation prompt names before a host is removed.
#[derive(Default)]
pub(super) struct RemovalPrompt {
    pub(super) points: BTreeSet<RecoveryPointId>,
    pub(super) volumes: BTreeSet<ServerId>,
    /// Datasets, jobs and images.
    pub(super) names: BTreeSet<String>,
}

pub(super) fn removal_prompt(state: &Compute, host: HostId) -> RemovalPrompt {
    let ties = state.failover().ties_of(host);
    let datasets = ties.datasets.iter().map(|dataset| &dataset.name);
    let schedules = ties
        .schedules
        .iter()
        .map(|schedule_state| &schedule_state.schedule.name);
    RemovalPrompt {
        points: ties.copies.iter().map(|point| point.id).collect(),
        volumes: ties.abandoned.iter().map(|(id, _)| *id).collect(),
        names: datasets
            .chain(schedules)
            .chain(ties.images.iter().map(|image| &image.image.name))
            .cloned()
            .collect(),
    }
}

pub(super) fn has_trunks(options: &[ServerOption]) -> bool {
    ServerOption::trunks(options).is_none_or(|trunks| *trunks == Trunks::On)
}

/// Whether a running server registers its trunks.
pub(super) fn registers_trunks(definition: &RunConfig) -> bool {
    definition.nic.is_some() && has_trunks(&definition.options)
}

pub(super) fn set_trunks(id: ServerId, is_on: bool) -> ComputeCommand {
    let trunks = if is_on { Trunks::On } else { Trunks::Off };
    ComputeCommand::Change {
        server: id,
        change: ServerChange::default(),
        options: vec![ServerOption::Trunks(trunks)],
    }
}

pub(super) fn restrict_to_domestic_calls(id: ServerId) -> ComputeCommand {
    let home = ServerOption::HomeCountry(HomeCountry(Country::read("DE")));
    ComputeCommand::Change {
        server: id,
        change: ServerChange::default(),
        options: vec![ServerOption::HomeOnly(true), home],
    }
}

pub(super) fn clone(original: ServerId, name: String, with_trunks: bool) -> ComputeCommand {
    let nic = NicRequest::default();
    let exclusion = BackupExclusion::Never;
    ComputeCommand::Clone(NewClone {
        original,
        name,
        nic,
        replicate: None,
        exclusion,
        is_on: true,
        with_trunks,
    })
}

/// A restore command. The recovery point's id selects the options, so that no random number is
/// consumed.
pub(super) fn restore(
    point: &RecoveryPoint,
    name: String,
    nic: Option<NicRequest>,
    with_trunks: bool,
) -> (ComputeCommand, String) {
    let new = NewRestore {
        point: point.id,
        name: Some(name),
        nic,
        with_trunks,
        customer: None,
    };
    let customer = &point.profile.customer;
    match point.id.get().first().map(|byte| byte % 3) {
        Some(0) => (
            ComputeCommand::Remote(RemoteCommand::KeepSettings(Trusted::Restore(new))),
            " --keep-settings".to_owned(),
        ),
        Some(1) => {
            let new = NewRestore {
                customer: Some(customer.clone()),
                ..new
            };
            (
                ComputeCommand::Remote(RemoteCommand::RestoreInto(new)),
                format!(" --customer {customer}"),
            )
        }
        _ => (
            ComputeCommand::Restore {
                point: new.point,
                name: new.name,
                nic: new.nic,
                with_trunks,
            },
            String::new(),
        ),
    }
}

pub(super) fn import(new: IncomingServer, original: ServerId, with_trunks: bool) -> ComputeCommand {
    let import = NewImport {
        new,
        host: None,
        pool: None,
        original: Some(original),
        with_trunks,
    };
    ComputeCommand::Remote(RemoteCommand::ImportCopy(Box::new(import)))
}

pub(super) fn fail_back(id: ServerId, to: Option<HostId>) -> ComputeCommand {
    ComputeCommand::Remote(to.map_or(RemoteCommand::FailBack(id), |to| {
        RemoteCommand::FailBackTo {
            server: id,
            host: to,
        }
    }))
}
