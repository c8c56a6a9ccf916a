//! Hands each command about servers to its rule.

use log_format::event::{Event, RepositoryRemovalSet, TaskOutcome};

use super::command::ComputeCommand;
use super::command::probed::Probed;
use super::command::remote::{RemoteCommand, RemoteReport, Trusted};
use super::customer_commands::decide_for_customer;
use super::state::Compute;
use crate::access::{Rights, forbid_unless};
use crate::cluster::Times;
use crate::common::{Refused, Rejection};
use crate::customers::{CustomerCommand, NetworkOffer};
use crate::inventory::{self, Decided, Task, TaskEndings};
use crate::model::command::Command;
use crate::model::state::Model;
use crate::networks::RoutingCommand;
use crate::protection::Protection;
use crate::servers::NewRestore;
use crate::tasks::Rules;

pub(crate) fn decide(
    model: &Model,
    command: &Command,
    rights: Rights,
    compute_command: ComputeCommand,
    now: Times,
) -> Result<Vec<Event>, Rejection> {
    let keeps_settings = keeps_settings(&compute_command);
    let compute = &model.compute;
    let base = inventory::Rules {
        hosts: &model.hosts,
        license: &model.license,
        settings: &model.settings,
        accounts: &model.accounts,
        sessions: &model.sessions,
        feeds: &model.feeds,
        recipients: model.recipients(),
        endpoints: &model.endpoints,
        inventory: compute.inventory(),
        endings: compute,
        rights,
        caller: &command.by,
        command_id: command.id,
        origin: command.origin.host,
        observed_at: command.observed_at,
        now,
        keeps_settings,
        probed: &[],
    };
    let rules = Rules {
        base: &base,
        tasks: compute.tasks(),
    };
    let is_report = matches!(
        compute_command,
        ComputeCommand::Report(_) | ComputeCommand::RemoteReport(_)
    );
    let is_resumption = matches!(
        compute_command,
        ComputeCommand::Customer {
            command: CustomerCommand::Resume,
            ..
        }
    );
    let is_trial = matches!(
        compute_command,
        ComputeCommand::Remote(RemoteCommand::TryImport(_))
    );
    let mut events = dispatch(&rules, &model.protection(), compute_command)?;
    if is_report {
        // A takeover or failback of a suspended customer's server completes, but leaves it stopped.
        let is_start = |event: &Event| event.kind() == log_format::event::Kind::ServerPowerSet;
        events.retain(|event| {
            !is_start(event)
                || rules
                    .customer_rules()
                    .suspended_customer_of_start(event)
                    .is_none()
        });
    } else if !is_resumption {
        rules
            .customer_rules()
            .refuse_start_while_suspended(&events)?;
    }
    // A report states what has already happened, so no quota can refuse it.
    if !is_report {
        events
            .iter()
            .try_for_each(|event| rules.customer_rules().check_quotas_for(event))?;
    }
    if is_trial {
        return Ok(Vec::new());
    }
    events.extend(rules.copy_rules().mail_about_losses(&events));
    for event in events.iter_mut() {
        compute.servers().strip_reachability(event);
    }
    Ok(events)
}

impl TaskEndings for Compute {
    fn end_task(
        &self,
        base: &inventory::Rules<'_>,
        task: &Task,
        outcome: TaskOutcome,
    ) -> Vec<Event> {
        let rules = Rules {
            base,
            tasks: self.tasks(),
        };
        rules.end_task(task, outcome)
    }
}

const fn keeps_settings(command: &ComputeCommand) -> bool {
    matches!(
        command,
        ComputeCommand::Remote(RemoteCommand::KeepSettings(_))
    )
}

fn dispatch_probed(
    rules: &Rules<'_>,
    protection: &Protection<'_>,
    Probed { claim, answers }: Probed,
) -> Decided {
    let command = ComputeCommand::from(claim);
    let keeps_settings = keeps_settings(&command);
    let base = inventory::Rules {
        rights: rules.base.rights.clone(),
        keeps_settings,
        probed: &answers,
        ..*rules.base
    };
    let rules = Rules {
        base: &base,
        tasks: rules.tasks,
    };
    let events = dispatch(&rules, protection, command)?;
    events
        .iter()
        .try_for_each(|event| rules.network_rules().require_probes_for(event))?;
    Ok(events)
}

fn require_host(rules: &Rules<'_>) -> Result<(), Refused> {
    forbid_unless(
        rules.base.caller.credential.is_none(),
        "only a host reports that",
    )
}

fn dispatch(rules: &Rules<'_>, protection: &Protection<'_>, command: ComputeCommand) -> Decided {
    match command {
        ComputeCommand::Report(report) => require_host(rules).map(|()| rules.decide_report(report)),
        ComputeCommand::Customer {
            name: customer,
            command,
        } => decide_for_customer(rules, protection, customer, command),
        ComputeCommand::OfferNetwork(NetworkOffer(name, offer)) => {
            rules.network_rules().set_network_offer(&name, offer)
        }
        ComputeCommand::Remote(command) => dispatch_remote(rules, command),
        ComputeCommand::RemoteReport(report) => dispatch_remote_report(rules, report),
        ComputeCommand::MakePool {
            host,
            name,
            kind,
            site,
        } => rules.base.make_pool(host, name, kind, site),
        ComputeCommand::ChangePool {
            pool: place,
            change,
        } => rules.server_rules().change_pool(place, change),
        ComputeCommand::SetQuotas { customer, quotas } => {
            rules.customer_rules().set_quotas(customer, quotas)
        }
        ComputeCommand::SetBillingZone(zone) => rules.customer_rules().set_billing_zone(&zone),
        ComputeCommand::SetOverbooking { percent } => rules.base.set_overbooking(percent),
        ComputeCommand::AddNetwork {
            network: new,
            services,
            policy,
        } => rules
            .network_rules()
            .add_network(new, services, policy, <_>::default()),
        ComputeCommand::Routing(command) => dispatch_routing(rules, command),
        ComputeCommand::ChangeNetwork {
            name,
            change,
            policy,
        } => rules.network_rules().change_network(&name, change, policy),
        ComputeCommand::RemoveNetwork(name) => rules.network_rules().remove_network(&name),
        ComputeCommand::Create {
            server: new,
            options,
            setup,
        } => rules.server_rules().create(new, options, setup, false),
        ComputeCommand::CreateAnywhere {
            server: new,
            options,
            setup,
        } => rules.server_rules().create(new, options, setup, true),
        ComputeCommand::SetDefaults(change) => rules.copy_rules().set_defaults(&change),
        ComputeCommand::KeepCalls(change) => rules.customer_rules().set_call_retention(change),
        ComputeCommand::SetTollFraudSettings(set) => {
            rules.server_rules().set_toll_fraud_settings(set)
        }
        ComputeCommand::SetHome(set) => rules.server_rules().set_home(set),
        ComputeCommand::AllowTollCalls(server) => rules.server_rules().allow_toll_calls(server),
        ComputeCommand::ReadCalls {
            systems,
            with_messages: has_messages,
        } => rules
            .customer_rules()
            .record_calls_read(&systems, has_messages),
        ComputeCommand::Replicate(server) => rules.copy_rules().copy_now(server, false),
        ComputeCommand::BackUp(server) => rules.copy_rules().copy_now(server, true),
        ComputeCommand::Enter { server, access } => {
            rules.server_rules().record_guest_access(server, access)
        }
        ComputeCommand::TestCall { server, command } => {
            rules.server_rules().decide_test_call(server, command)
        }
        ComputeCommand::Restart(server) => rules.server_rules().restart(server),
        ComputeCommand::Snapshot { server, label } => {
            rules.server_rules().take_snapshot(server, label)
        }
        ComputeCommand::RemoveSnapshot { server, label } => {
            rules.copy_rules().remove_snapshot(server, &label)
        }
        ComputeCommand::Rollback(point) => rules.server_rules().roll_back(point),
        ComputeCommand::AddImage(new) => rules.server_rules().add_image(new),
        ComputeCommand::OfferImage { name, offer } => rules.base.offer_image(&name, offer),
        ComputeCommand::RemoveImage(name) => rules.base.remove_image(&name),
        ComputeCommand::Clone(new) => rules.server_rules().clone_server(new),
        ComputeCommand::Restore {
            point,
            name,
            nic,
            with_trunks,
        } => rules.server_rules().restore(NewRestore {
            point,
            name,
            nic,
            with_trunks,
            customer: None,
        }),
        ComputeCommand::Change {
            server,
            change,
            options,
        } => rules.server_rules().change_server(server, change, options),
        ComputeCommand::AddAddress { server, request } => {
            rules.server_rules().add_address(server, request)
        }
        ComputeCommand::Probed(probed) => dispatch_probed(rules, protection, *probed),
        ComputeCommand::RemoveAddress { server, address } => {
            rules.network_rules().remove_address(server, address)
        }
        ComputeCommand::ChangeAddress {
            server,
            address,
            request,
        } => rules
            .network_rules()
            .change_address(server, address, request),
        ComputeCommand::Start(server) => rules.server_rules().set_power(server, true, None),
        ComputeCommand::Stop {
            server,
            grace_seconds: grace,
        } => rules.server_rules().set_power(server, false, grace),
        ComputeCommand::Delete(server) => rules.server_rules().delete(server, false),
        ComputeCommand::Purge(server) => rules.server_rules().delete(server, true),
        ComputeCommand::Undelete {
            server,
            new_name: name,
        } => rules.server_rules().undelete(server, name, None),
        ComputeCommand::LeaveBehind {
            pool: place,
            server,
        } => rules.failover_rules().leave_behind(&place, server),
        ComputeCommand::Move { server, to } => rules.failover_rules().move_server(server, to),
        ComputeCommand::MoveLive { server, to } => rules.failover_rules().move_live(server, to),
        ComputeCommand::MoveToPool {
            server,
            to,
            idle_seconds: seconds,
        } => rules.move_to_pool(server, &to, seconds),
        ComputeCommand::Takeover {
            server,
            to,
            point,
            is_forced,
            reason,
        } => rules
            .failover_rules()
            .take_over(server, to, point, is_forced, reason),
        ComputeCommand::RestoreTestOnHost { server, host } => {
            rules.server_rules().restore_test_on_host(server, host)
        }
        ComputeCommand::RestoreTest(point) => rules.server_rules().restore_test(point),
        ComputeCommand::RemovePoint(point) => rules.server_rules().remove_point(point),
        ComputeCommand::Batch(command) => rules.decide_for_batch(command),
        ComputeCommand::Certificate(command) => {
            rules.server_rules().decide_for_certificate(command)
        }
        ComputeCommand::Cancel(task) => rules.cancel_task(task),
        ComputeCommand::DefineSchedule(definition) => {
            rules.copy_rules().define_schedule(definition)
        }
        ComputeCommand::WhenIdle {
            server,
            work,
            idle_seconds: seconds,
        } => rules.start_when_idle(server, work, seconds),
        ComputeCommand::Drain {
            host,
            idle_seconds: seconds,
        } => rules.failover_rules().drain(host, seconds),
        ComputeCommand::Undrain {
            host,
            idle_seconds: seconds,
        } => rules.failover_rules().undrain(host, seconds),
        ComputeCommand::RemoveSchedule(name) => rules.copy_rules().remove_schedule(&name),
        ComputeCommand::Run(name) => rules.copy_rules().run_now(&name),
        ComputeCommand::AddDataset(dataset) => rules.copy_rules().add_dataset_in_pool(dataset),
        ComputeCommand::ChangeDataset(dataset) => {
            rules.copy_rules().change_dataset_in_pool(dataset)
        }
        ComputeCommand::RemoveDataset { name, with_backups } => {
            rules.copy_rules().remove_dataset(&name, with_backups)
        }
    }
}

fn dispatch_routing(rules: &Rules<'_>, command: RoutingCommand) -> Decided {
    match command {
        RoutingCommand::AddNetwork {
            network,
            services,
            policy,
            routing,
        } => rules
            .network_rules()
            .add_network(network, services, policy, routing),
        RoutingCommand::Change {
            name,
            spans,
            on_move,
        } => rules.network_rules().change_routing(&name, spans, on_move),
        RoutingCommand::SetEncryption { encrypt, rotates } => {
            rules.network_rules().set_encryption(encrypt, rotates)
        }
        RoutingCommand::SetFence {
            network: name,
            fence,
        } => rules.failover_rules().set_fence(&name, fence),
        RoutingCommand::SetReach {
            network: name,
            rules: reaches,
        } => rules.network_rules().set_reach(&name, reaches),
        RoutingCommand::AddForward {
            server,
            forward,
            address: at,
        } => rules.network_rules().add_forward(server, forward, at),
        RoutingCommand::RemoveForward {
            server,
            protocol,
            ports,
        } => rules
            .network_rules()
            .remove_forward(server, protocol, ports),
        RoutingCommand::MoveForwards {
            server,
            address: at,
        } => rules.network_rules().move_forwards(server, at),
        RoutingCommand::ChangePorts { server, change } => {
            rules.network_rules().change_ports(server, &change)
        }
    }
}

fn dispatch_remote(rules: &Rules<'_>, command: RemoteCommand) -> Decided {
    match command {
        RemoteCommand::Import(retired) => match retired {},
        RemoteCommand::ImportCopy(new) | RemoteCommand::TryImport(new) => {
            rules.server_rules().import(*new)
        }
        RemoteCommand::RestoreInto(new) => rules.server_rules().restore(new),
        RemoteCommand::KeepSettings(trusted) => {
            forbid_unless(
                rules.base.is_provider(),
                "only the provider keeps settings that loosen a guard",
            )?;
            match trusted {
                Trusted::Import(new) => rules.server_rules().import(*new),
                Trusted::Restore(new) => rules.server_rules().restore(new),
                Trusted::Adopt(place, server, epoch, new) => rules
                    .server_rules()
                    .adopt_server(place, server, epoch, *new),
            }
        }
        RemoteCommand::AdoptPool { pool: place, path } => {
            rules.server_rules().adopt_pool(place, path)
        }
        RemoteCommand::AdoptServer {
            pool: place,
            id: server,
            epoch,
            server: new,
        } => rules
            .server_rules()
            .adopt_server(place, server, epoch, *new),
        RemoteCommand::AdoptPoints {
            pool: place,
            points: found,
        } => rules.server_rules().adopt_points(&place, found),
        RemoteCommand::AddRepository {
            dataset,
            repository,
        } => rules.copy_rules().add_repository(dataset, repository),
        RemoteCommand::ChangeRepository {
            dataset,
            repository,
        } => rules.copy_rules().change_repository(dataset, repository),
        RemoteCommand::DefineRepository {
            dataset,
            repository,
            is_new,
            never_deletes,
        } => {
            let set = RepositoryRemovalSet {
                dataset: dataset.name.clone(),
                never_deletes,
            };
            let mut events = if is_new {
                rules.copy_rules().add_repository(dataset, repository)?
            } else {
                rules.copy_rules().change_repository(dataset, repository)?
            };
            events.push(set.into());
            Ok(events)
        }
        RemoteCommand::CheckRepository(name) => rules.copy_rules().check_repository(&name),
        RemoteCommand::Invite(new) => rules.site_rules().invite(new),
        RemoteCommand::AddSite { name, pairing } => rules.site_rules().add_site(name, pairing),
        RemoteCommand::ChangeSource { name, change } => {
            rules.site_rules().change_source(&name, change)
        }
        RemoteCommand::RemoveSite { name, with_points } => {
            rules.copy_rules().remove_site(&name, with_points)
        }
        RemoteCommand::MapNetwork {
            source: site,
            network: source_network,
            local_network,
        } => rules
            .network_rules()
            .map_network(&site, &source_network, local_network.as_deref()),
        RemoteCommand::TakeOver { server, point } => {
            rules.failover_rules().take_over_from_source(server, point)
        }
        RemoteCommand::FailBack(server) => rules.failover_rules().fail_back_from_site(server, None),
        RemoteCommand::FailBackTo { server, host: to } => {
            rules.failover_rules().fail_back_from_site(server, Some(to))
        }
    }
}

fn dispatch_remote_report(rules: &Rules<'_>, report: RemoteReport) -> Decided {
    require_host(rules)?;
    match report {
        RemoteReport::Found {
            dataset,
            backups: found,
        } => rules.server_rules().record_found_backups(&dataset, found),
        RemoteReport::Missing {
            dataset,
            backups: missing,
        } => rules
            .copy_rules()
            .record_missing_backups(&dataset, &missing),
        RemoteReport::StateBackedUp(dataset) => rules.copy_rules().record_state_backup(dataset),
        RemoteReport::Examined(found) => rules.copy_rules().record_examination(found),
        RemoteReport::Paired {
            site,
            secret_hash,
            pin,
        } => rules.site_rules().record_pairing(&site, secret_hash, pin),
        RemoteReport::Offered {
            site,
            copy,
            store,
            keep,
        } => rules.server_rules().expect_point(&site, &copy, store, keep),
        RemoteReport::Received {
            site,
            copy,
            answers_sip,
            keep,
        } => rules
            .server_rules()
            .keep_received_point(&site, *copy, answers_sip, keep),
        RemoteReport::Lists {
            site,
            file,
            counts,
            allowed,
        } => {
            let (entries, left_out) = counts;
            rules
                .failover_rules()
                .record_lists(&site, file, entries, left_out, allowed)
        }
        RemoteReport::SnapshotWanted {
            site,
            server,
            point,
            is_last,
        } => rules
            .failover_rules()
            .snapshot_for_source(&site, server, point, is_last),
        RemoteReport::Failbacks { site, open, done } => {
            rules.failover_rules().settle_failbacks(&site, &open, &done)
        }
        RemoteReport::BuiltOn {
            source: site,
            server,
            base,
        } => rules.copy_rules().hold_bypassed_point(&site, server, base),
        RemoteReport::ServersReported {
            source: site,
            servers,
        } => rules.site_rules().record_reported_servers(&site, servers),
        RemoteReport::PowerAtSite { site, servers } => {
            Ok(rules.site_rules().record_power_at_site(&site, &servers))
        }
        RemoteReport::SiteAnswered {
            site,
            reported,
            taken_over,
        } => rules
            .failover_rules()
            .record_site_answer(&site, &reported, taken_over),
    }
}
