//! Hands each command about servers to its rule.

use log_format::event::{Event, RepositoryRemovalSet};

use super::command::{
    ComputeCommand, CustomerCommand, NetworkOffer, NewRestore, Probed, RemoteCommand, RemoteReport,
    RoutingCommand, Trusted,
};
use super::rules::{Decided, Rules};
use crate::decide::access::reach::forbid_unless;
use crate::decide::{Command, Model, Refused, Rejection, Rights, Times};

pub(in crate::decide) fn decide(
    model: &Model,
    command: &Command,
    compute_command: ComputeCommand,
    now: Times,
) -> Result<Vec<Event>, Rejection> {
    let credential = command.by.credential.as_ref();
    let rights = credential.map(|credential| {
        model
            .accounts
            .rights(&model.sessions, credential, now.clock)
    });
    let rights = rights.transpose()?.unwrap_or_else(Rights::all);
    let keeps_settings = keeps_settings(&compute_command);
    let rules = Rules {
        model,
        compute: &model.compute,
        rights,
        command,
        now,
        keeps_settings,
        probed: &[],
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
    let mut events = dispatch(&rules, compute_command)?;
    if is_report {
        // A takeover or failback of a suspended customer's server completes, but leaves it stopped.
        let is_start = |event: &Event| event.kind() == log_format::event::Kind::ServerPowerSet;
        events
            .retain(|event| !is_start(event) || rules.suspended_customer_of_start(event).is_none());
    } else if !is_resumption {
        rules.refuse_start_while_suspended(&events)?;
    }
    // A report states what has already happened, so no quota can refuse it.
    if !is_report {
        events
            .iter()
            .try_for_each(|event| rules.check_quotas_for(event))?;
    }
    if is_trial {
        return Ok(Vec::new());
    }
    events.extend(rules.mail_about_losses(&events));
    for event in events.iter_mut() {
        model.compute.strip_reachability(event);
    }
    Ok(events)
}

const fn keeps_settings(command: &ComputeCommand) -> bool {
    matches!(
        command,
        ComputeCommand::Remote(RemoteCommand::KeepSettings(_))
    )
}

fn dispatch_probed(rules: &Rules<'_>, Probed { claim, answers }: Probed) -> Decided {
    let command = ComputeCommand::from(claim);
    let keeps_settings = keeps_settings(&command);
    let rules = Rules {
        rights: rules.rights.clone(),
        keeps_settings,
        probed: &answers,
        ..*rules
    };
    let events = dispatch(&rules, command)?;
    events
        .iter()
        .try_for_each(|event| rules.require_probes_for(event))?;
    Ok(events)
}

fn require_host(rules: &Rules<'_>) -> Result<(), Refused> {
    forbid_unless(
        rules.command.by.credential.is_none(),
        "only a host reports that",
    )
}

fn dispatch(rules: &Rules<'_>, command: ComputeCommand) -> Decided {
    match command {
        ComputeCommand::Report(report) => require_host(rules).map(|()| rules.decide_report(report)),
        ComputeCommand::Customer {
            name: customer,
            command,
        } => rules.decide_for_customer(customer, command),
        ComputeCommand::OfferNetwork(NetworkOffer(name, offer)) => {
            rules.set_network_offer(&name, offer)
        }
        ComputeCommand::Remote(command) => dispatch_remote(rules, command),
        ComputeCommand::RemoteReport(report) => dispatch_remote_report(rules, report),
        ComputeCommand::MakePool {
            host,
            name,
            kind,
            site,
        } => rules.make_pool(host, name, kind, site),
        ComputeCommand::ChangePool {
            pool: place,
            change,
        } => rules.change_pool(place, change),
        ComputeCommand::SetQuotas { customer, quotas } => rules.set_quotas(customer, quotas),
        ComputeCommand::SetBillingZone(zone) => rules.set_billing_zone(&zone),
        ComputeCommand::SetOverbooking { percent } => rules.set_overbooking(percent),
        ComputeCommand::AddNetwork {
            network: new,
            services,
            policy,
        } => rules.add_network(new, services, policy, <_>::default()),
        ComputeCommand::Routing(command) => dispatch_routing(rules, command),
        ComputeCommand::ChangeNetwork {
            name,
            change,
            policy,
        } => rules.change_network(&name, change, policy),
        ComputeCommand::RemoveNetwork(name) => rules.remove_network(&name),
        ComputeCommand::Create {
            server: new,
            options,
            setup,
        } => rules.create(new, options, setup, false),
        ComputeCommand::CreateAnywhere {
            server: new,
            options,
            setup,
        } => rules.create(new, options, setup, true),
        ComputeCommand::SetDefaults(change) => rules.set_defaults(&change),
        ComputeCommand::KeepCalls(change) => rules.set_call_retention(change),
        ComputeCommand::SetTollFraudSettings(set) => rules.set_toll_fraud_settings(set),
        ComputeCommand::SetHome(set) => rules.set_home(set),
        ComputeCommand::AllowTollCalls(server) => rules.allow_toll_calls(server),
        ComputeCommand::ReadCalls {
            systems,
            with_messages: has_messages,
        } => rules.record_calls_read(&systems, has_messages),
        ComputeCommand::Replicate(server) => rules.copy_now(server, false),
        ComputeCommand::BackUp(server) => rules.copy_now(server, true),
        ComputeCommand::Enter { server, access } => rules.record_guest_access(server, access),
        ComputeCommand::TestCall { server, command } => rules.decide_test_call(server, command),
        ComputeCommand::Restart(server) => rules.restart(server),
        ComputeCommand::Snapshot { server, label } => rules.take_snapshot(server, label),
        ComputeCommand::RemoveSnapshot { server, label } => rules.remove_snapshot(server, &label),
        ComputeCommand::Rollback(point) => rules.roll_back(point),
        ComputeCommand::AddImage(new) => rules.add_image(new),
        ComputeCommand::OfferImage { name, offer } => rules.offer_image(&name, offer),
        ComputeCommand::RemoveImage(name) => rules.remove_image(&name),
        ComputeCommand::Clone(new) => rules.clone_server(new),
        ComputeCommand::Restore {
            point,
            name,
            nic,
            with_trunks,
        } => rules.restore(NewRestore {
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
        } => rules.change_server(server, change, options),
        ComputeCommand::AddAddress { server, request } => rules.add_address(server, request),
        ComputeCommand::Probed(probed) => dispatch_probed(rules, *probed),
        ComputeCommand::RemoveAddress { server, address } => rules.remove_address(server, address),
        ComputeCommand::ChangeAddress {
            server,
            address,
            request,
        } => rules.change_address(server, address, request),
        ComputeCommand::Start(server) => rules.set_power(server, true, None),
        ComputeCommand::Stop {
            server,
            grace_seconds: grace,
        } => rules.set_power(server, false, grace),
        ComputeCommand::Delete(server) => rules.delete(server, false),
        ComputeCommand::Purge(server) => rules.delete(server, true),
        ComputeCommand::Undelete {
            server,
            new_name: name,
        } => rules.undelete(server, name, None),
        ComputeCommand::LeaveBehind {
            pool: place,
            server,
        } => rules.leave_behind(&place, server),
        ComputeCommand::Move { server, to } => rules.move_server(server, to),
        ComputeCommand::MoveLive { server, to } => rules.move_live(server, to),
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
        } => rules.take_over(server, to, point, is_forced, reason),
        ComputeCommand::RestoreTestOnHost { server, host } => {
            rules.restore_test_on_host(server, host)
        }
        ComputeCommand::RestoreTest(point) => rules.restore_test(point),
        ComputeCommand::RemovePoint(point) => rules.remove_point(point),
        ComputeCommand::Batch(command) => rules.decide_for_batch(command),
        ComputeCommand::Certificate(command) => rules.decide_for_certificate(command),
        ComputeCommand::Cancel(task) => rules.cancel_task(task),
        ComputeCommand::DefineSchedule(definition) => rules.define_schedule(definition),
        ComputeCommand::WhenIdle {
            server,
            work,
            idle_seconds: seconds,
        } => rules.start_when_idle(server, work, seconds),
        ComputeCommand::Drain {
            host,
            idle_seconds: seconds,
        } => rules.drain(host, seconds),
        ComputeCommand::Undrain {
            host,
            idle_seconds: seconds,
        } => rules.undrain(host, seconds),
        ComputeCommand::RemoveSchedule(name) => rules.remove_schedule(&name),
        ComputeCommand::Run(name) => rules.run_now(&name),
        ComputeCommand::AddDataset(dataset) => rules.add_dataset_in_pool(dataset),
        ComputeCommand::ChangeDataset(dataset) => rules.change_dataset_in_pool(dataset),
        ComputeCommand::RemoveDataset { name, with_backups } => {
            rules.remove_dataset(&name, with_backups)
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
        } => rules.add_network(network, services, policy, routing),
        RoutingCommand::Change {
            name,
            spans,
            on_move,
        } => rules.change_routing(&name, spans, on_move),
        RoutingCommand::SetEncryption { encrypt, rotates } => {
            rules.set_encryption(encrypt, rotates)
        }
        RoutingCommand::SetFence {
            network: name,
            fence,
        } => rules.set_fence(&name, fence),
        RoutingCommand::SetReach {
            network: name,
            rules: reaches,
        } => rules.set_reach(&name, reaches),
        RoutingCommand::AddForward {
            server,
            forward,
            address: at,
        } => rules.add_forward(server, forward, at),
        RoutingCommand::RemoveForward {
            server,
            protocol,
            ports,
        } => rules.remove_forward(server, protocol, ports),
        RoutingCommand::MoveForwards {
            server,
            address: at,
        } => rules.move_forwards(server, at),
        RoutingCommand::ChangePorts { server, change } => rules.change_ports(server, &change),
    }
}

fn dispatch_remote(rules: &Rules<'_>, command: RemoteCommand) -> Decided {
    match command {
        RemoteCommand::Import(retired) => match retired {},
        RemoteCommand::ImportCopy(new) | RemoteCommand::TryImport(new) => rules.import(*new),
        RemoteCommand::RestoreInto(new) => rules.restore(new),
        RemoteCommand::KeepSettings(trusted) => {
            forbid_unless(
                rules.is_provider(),
                "only the provider keeps settings that loosen a guard",
            )?;
            match trusted {
                Trusted::Import(new) => rules.import(*new),
                Trusted::Restore(new) => rules.restore(new),
                Trusted::Adopt(place, server, epoch, new) => {
                    rules.adopt_server(place, server, epoch, *new)
                }
            }
        }
        RemoteCommand::AdoptPool { pool: place, path } => rules.adopt_pool(place, path),
        RemoteCommand::AdoptServer {
            pool: place,
            id: server,
            epoch,
            server: new,
        } => rules.adopt_server(place, server, epoch, *new),
        RemoteCommand::AdoptPoints {
            pool: place,
            points: found,
        } => rules.adopt_points(&place, found),
        RemoteCommand::AddRepository {
            dataset,
            repository,
        } => rules.add_repository(dataset, repository),
        RemoteCommand::ChangeRepository {
            dataset,
            repository,
        } => rules.change_repository(dataset, repository),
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
            let define = if is_new {
                Rules::add_repository
            } else {
                Rules::change_repository
            };
            Ok([define(rules, dataset, repository)?, vec![set.into()]].concat())
        }
        RemoteCommand::CheckRepository(name) => rules.check_repository(&name),
        RemoteCommand::Invite(new) => rules.invite(new),
        RemoteCommand::AddSite { name, pairing } => rules.add_site(name, pairing),
        RemoteCommand::ChangeSource { name, change } => rules.change_source(&name, change),
        RemoteCommand::RemoveSite { name, with_points } => rules.remove_site(&name, with_points),
        RemoteCommand::MapNetwork {
            source: site,
            network: source_network,
            local_network,
        } => rules.map_network(&site, &source_network, local_network.as_deref()),
        RemoteCommand::TakeOver { server, point } => rules.take_over_from_source(server, point),
        RemoteCommand::FailBack(server) => rules.fail_back_from_site(server, None),
        RemoteCommand::FailBackTo { server, host: to } => {
            rules.fail_back_from_site(server, Some(to))
        }
    }
}

fn dispatch_remote_report(rules: &Rules<'_>, report: RemoteReport) -> Decided {
    require_host(rules)?;
    match report {
        RemoteReport::Found {
            dataset,
            backups: found,
        } => rules.record_found_backups(&dataset, found),
        RemoteReport::Missing {
            dataset,
            backups: missing,
        } => rules.record_missing_backups(&dataset, &missing),
        RemoteReport::StateBackedUp(dataset) => rules.record_state_backup(dataset),
        RemoteReport::Examined(found) => rules.record_examination(found),
        RemoteReport::Paired {
            site,
            secret_hash,
            pin,
        } => rules.record_pairing(&site, secret_hash, pin),
        RemoteReport::Offered {
            site,
            copy,
            store,
            keep,
        } => rules.expect_point(&site, &copy, store, keep),
        RemoteReport::Received {
            site,
            copy,
            answers_sip,
            keep,
        } => rules.keep_received_point(&site, *copy, answers_sip, keep),
        RemoteReport::Lists {
            site,
            file,
            counts,
            allowed,
        } => {
            let (entries, left_out) = counts;
            rules.record_lists(&site, file, entries, left_out, allowed)
        }
        RemoteReport::SnapshotWanted {
            site,
            server,
            point,
            is_last,
        } => rules.snapshot_for_source(&site, server, point, is_last),
        RemoteReport::Failbacks { site, open, done } => rules.settle_failbacks(&site, &open, &done),
        RemoteReport::BuiltOn {
            source: site,
            server,
            base,
        } => rules.hold_bypassed_point(&site, server, base),
        RemoteReport::ServersReported {
            source: site,
            servers,
        } => rules.record_reported_servers(&site, servers),
        RemoteReport::PowerAtSite { site, servers } => {
            Ok(rules.record_power_at_site(&site, &servers))
        }
        RemoteReport::SiteAnswered {
            site,
            reported,
            taken_over,
        } => rules.record_site_answer(&site, &reported, taken_over),
    }
}
