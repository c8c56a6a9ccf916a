//! Describes an event about servers in one plain sentence.

use engine_protocol::format_bytes;
use log_format::event::{
    BridgeState, CertificateChange, ComputeEvent, Condition, Encrypt, FaultObserved, GuestAccess,
    HostFault, ImageOffer, LeaseAbsence, OutageEnded, PoolChange, PurgeCause, Resource, RunClaimed,
    ServerChanged, ServerEntered, ServerLocation, Site, SiteRole, SnapshotPurpose, Stop, Subject,
    TaskEnded, TaskKind, TaskOutcome, TaskStarted, TestCallSetting,
};
use log_format::ids::{HostId, TaskId};
use log_format::time::format_seconds;

use super::account_text::quoted_name;
use super::event_text::{actor_sentence, counted};
use crate::decide::{amount_text, link_mbps, obstacle_text};
use crate::moment::moment;

const fn purge_reason(cause: PurgeCause) -> &'static str {
    match cause {
        PurgeCause::Expired => "since its time is over",
        PurgeCause::Asked => "on request",
        PurgeCause::Room => "since room is short",
    }
}

fn describe_outage(OutageEnded { outage, until, .. }: &OutageEnded) -> String {
    let name = quoted_name(&outage.subject.name);
    let length = format_seconds(until.since(outage.from).as_secs().max(1));
    let lost = outage
        .lost_since
        .map(|since| format!("; its changes after {} are missing", moment(since)));
    match outage.is_observed {
        _ if *until <= outage.from => format!("{name} has served all along."),
        true => format!(
            "{name} was down for {length}, because {}{}.",
            outage.cause.describe(),
            lost.unwrap_or_default()
        ),
        false => format!("No host saw {name} for {length}, so it is not known whether it served."),
    }
}

/// Describes the event in one sentence. `host_name` returns the display name of a host.
pub(super) fn describe(event: &ComputeEvent, host_name: impl Fn(HostId) -> String) -> String {
    match event {
        ComputeEvent::HostCapabilitiesReported(reported) => match &reported.capabilities {
            Some(capabilities) => {
                let pools = counted(capabilities.pools.len() as u64, "pool");
                format!(
                    "The engine service of {} answers, with {pools}.",
                    host_name(reported.host)
                )
            }
            None => format!(
                "The engine service of {} does not answer.",
                host_name(reported.host)
            ),
        },
        ComputeEvent::NetworkDefined(defined) => {
            let with_or_without = if defined.network.has_decoys {
                "with"
            } else {
                "without"
            };
            format!(
                "The network {} is {}, {with_or_without} decoys.",
                quoted_name(&defined.network.name),
                defined.network.range
            )
        }
        ComputeEvent::NetworkRemoved(removed) => {
            format!("The network {} was removed.", quoted_name(&removed.name))
        }
        ComputeEvent::NetworkServicesSet(set) => {
            let servers = counted(set.services.name_servers.len() as u64, "name server");
            let nat = if set.services.has_nat {
                "NAT"
            } else {
                "no NAT"
            };
            format!(
                "The network {} has {servers} of its own, and {nat}.",
                quoted_name(&set.name)
            )
        }
        ComputeEvent::NetworkPolicySet(set) => {
            let others = counted(set.policy.open_to.len() as u64, "other customer");
            let vlan = set
                .policy
                .vlan
                .map(|vlan| format!(" in VLAN {vlan}"))
                .unwrap_or_default();
            let assignable = set
                .policy
                .give
                .map_or("any address".to_owned(), |range| range.to_string());
            format!(
                "The network {}{vlan} gives {assignable}, and is open to {others}.",
                quoted_name(&set.name)
            )
        }
        ComputeEvent::CustomerListed(listed) => {
            let network = crate::address::format_network(&listed.network);
            let list = listed.list.name();
            format!(
                "{network} is on the {list}list of {}.",
                quoted_name(&listed.customer)
            )
        }
        ComputeEvent::CustomerDelisted(delisted) => {
            let network = crate::address::format_network(&delisted.network);
            let list = delisted.list.name();
            format!(
                "{network} was removed from the {list}list of {}.",
                quoted_name(&delisted.customer)
            )
        }
        ComputeEvent::CustomerUnblocked(unblocked) => {
            format!(
                "{} was unblocked at the systems of {}.",
                unblocked.source,
                quoted_name(&unblocked.customer)
            )
        }
        ComputeEvent::UnblockEnded(ended) => {
            let customer = ended
                .customer
                .as_deref()
                .map_or("every customer".to_owned(), quoted_name);
            format!("The unblock of {} has ended for {customer}.", ended.source)
        }
        ComputeEvent::CustomerCountriesSet(set) => {
            format!(
                "The countries that may reach {} were changed.",
                quoted_name(&set.customer)
            )
        }
        ComputeEvent::NetworkRoutingSet(set) => {
            let how = match set.routing.spans {
                _ if set.routing.is_routed => "is routed",
                true => "spans the hosts",
                false => "does not span the hosts",
            };
            let hook = set
                .routing
                .on_move
                .as_deref()
                .map(|hook| format!(", and has the hook {}", quoted_name(hook)));
            format!(
                "The network {} {how}{}.",
                quoted_name(&set.name),
                hook.unwrap_or_default()
            )
        }
        ComputeEvent::NetworkReachSet(set) if set.reaches.is_empty() => {
            format!(
                "The network {} reaches no host and no private network.",
                quoted_name(&set.name)
            )
        }
        ComputeEvent::NetworkReachSet(set) => {
            let reaches = Vec::from_iter(set.reaches.iter().map(ToString::to_string)).join(", ");
            format!("The network {} reaches {reaches}.", quoted_name(&set.name))
        }
        ComputeEvent::PublicAddressesFound(found) => {
            let closed_note = if found.is_guarded {
                ", and is closed to guests"
            } else {
                ""
            };
            format!(
                "The host {} has listed its public addresses{closed_note}.",
                host_name(found.host)
            )
        }
        ComputeEvent::NetworkFenceSet(set) => {
            format!(
                "The network {} is fenced by its {}.",
                quoted_name(&set.name),
                set.fence.name()
            )
        }
        ComputeEvent::FenceKeySet(_) => "The cluster has a key for fencing by gateways.".to_owned(),
        ComputeEvent::PathProbed(probed) => {
            let found = match (probed.path.gateway, probed.path.filter) {
                (None, _) => "gets no answer from the gateway",
                (Some(_), Some(_)) => "drops the packets",
                (Some(_), None) => "reaches the gateway",
            };
            format!(
                "The {} {found} of the network {}.",
                host_name(probed.host),
                quoted_name(&probed.network)
            )
        }
        ComputeEvent::FenceStageSet(set) => {
            format!(
                "Fencing by the gateway is {} for {}.",
                set.stage.name(),
                counted(set.servers.len() as u64, "server")
            )
        }
        ComputeEvent::ServersAsked(asked) => {
            let verb = match asked.answer {
                Some(true) => "gets an answer from",
                Some(false) => "gets no answer from",
                None => "no longer asks for",
            };
            format!(
                "The {} {verb} {}.",
                host_name(asked.host),
                counted(asked.servers.len() as u64, "server")
            )
        }
        ComputeEvent::ServerRanAlone(ran) => {
            format!(
                "The {} has run {} alone, from a recovery point.",
                host_name(ran.host),
                quoted_name(&ran.subject.name)
            )
        }
        ComputeEvent::ServerKept(kept) => {
            format!(
                "The deletion of {} can be undone until {}.",
                quoted_name(&kept.subject.name),
                moment(kept.until)
            )
        }
        ComputeEvent::ServerUndeleted(undeleted) => {
            format!(
                "The deleted server {} comes back.",
                quoted_name(&undeleted.subject.name)
            )
        }
        ComputeEvent::ServerPurged(purged) => {
            format!(
                "The data of the deleted server {} is erased, {}.",
                quoted_name(&purged.subject.name),
                purge_reason(purged.cause)
            )
        }
        ComputeEvent::CustomerKept(kept) => {
            format!(
                "The removal of the customer {} can be undone until {}.",
                quoted_name(&kept.customer),
                moment(kept.until)
            )
        }
        ComputeEvent::CustomerUndeleted(undeleted) => {
            let verb = if undeleted.is_complete {
                "is back"
            } else {
                "comes back"
            };
            format!(
                "The removed customer {} {verb}.",
                quoted_name(&undeleted.customer)
            )
        }
        ComputeEvent::CustomerPurged(purged) => {
            format!(
                "The data of the removed customer {} is erased, {}.",
                quoted_name(&purged.former),
                purge_reason(purged.cause)
            )
        }
        ComputeEvent::HostReplaced(replaced) => {
            format!(
                "The reinstalled host {} has taken the place of number {}.",
                host_name(replaced.host),
                replaced.former
            )
        }
        ComputeEvent::ForwardSet(set) => {
            let leads = if set.is_added {
                "leads"
            } else {
                "no longer leads"
            };
            format!(
                "The forward {} of {} {leads} to {}.",
                set.forward,
                set.at,
                quoted_name(&set.subject.name)
            )
        }
        ComputeEvent::ReachabilityLost(reachability_lost) => {
            format!(
                "{} has come without {}.",
                quoted_name(&reachability_lost.subject.name),
                quoted_name(&reachability_lost.lost.to_string())
            )
        }
        ComputeEvent::CertificateNoted(noted) => {
            format!(
                "The log has the public part of the certificate for {}.",
                quoted_name(&noted.names.join(", "))
            )
        }
        ComputeEvent::KeysExposed(exposed) => format!(
            "The certificates of {} will be replaced and revoked, since {} gets their keys.",
            quoted_name(&exposed.subject.name),
            if exposed.has_new_owner {
                "another customer"
            } else {
                "a server made from its data"
            }
        ),
        ComputeEvent::CertificateRevoked(revoked) => {
            let names = quoted_name(&revoked.names.join(", "));
            match &revoked.problem {
                None => format!("The CA has revoked a certificate for {names}."),
                Some(problem) => format!(
                    "A certificate for {names} was not revoked: {}.",
                    quoted_name(problem)
                ),
            }
        }
        ComputeEvent::RenewalRescheduled(new) => {
            format!(
                "The CA wants the certificate for {} renewed at {}.",
                quoted_name(&new.names.join(", ")),
                new.renew_at
            )
        }
        ComputeEvent::TestCallSet(set) => {
            let name = quoted_name(&set.subject.name);
            match &set.setting {
                TestCallSetting::Template => {
                    format!("The test calls of {name} use its template's account.")
                }
                TestCallSetting::Off => format!("The test calls of {name} are off."),
                TestCallSetting::Account(account) => format!(
                    "The test calls of {name} go from the account {} to {}.",
                    quoted_name(&account.name),
                    quoted_name(&account.echo_number)
                ),
            }
        }
        ComputeEvent::TestCallMade(made) => format!(
            "The test call of {}{} has {}: {}.",
            quoted_name(&made.subject.name),
            made.occasion.describe(),
            if made.call.has_succeeded() {
                "worked"
            } else {
                "failed"
            },
            made.call
        ),
        ComputeEvent::CallBaselineLearned(baseline_learned) => {
            format!(
                "The host has learned which foreign calls are usual for {}.",
                quoted_name(&baseline_learned.subject.name)
            )
        }
        ComputeEvent::DiallingLearned(learned) => {
            format!(
                "The host has learned how {} writes telephone numbers.",
                quoted_name(&learned.subject.name)
            )
        }
        ComputeEvent::TollCallsAllowed(allowed) => {
            format!(
                "The stopped calls of {} are legitimate, and may go on.",
                quoted_name(&allowed.subject.name)
            )
        }
        ComputeEvent::HomeCountrySet(set) => format!(
            "The home country of {} is {}.",
            set.customer
                .as_ref()
                .map_or("the cluster".to_owned(), |name| quoted_name(name)),
            set.country
                .map_or("not set".to_owned(), |country| country.to_string())
        ),
        ComputeEvent::CustomerTollFraudSet(set) => format!(
            "At the customer {}, the rule account-fraud is set to {}, and {} countries may always be called.",
            quoted_name(&set.customer),
            set.mode.map_or("the cluster's mode", |mode| mode.name()),
            set.always_call.0.len()
        ),
        ComputeEvent::EncryptionSet(set) => {
            let subject_phrase = match set.encrypt {
                Encrypt::Public => "Tunnels over public addresses are",
                Encrypt::Always => "All tunnels are",
                Encrypt::Never => "No tunnel is",
            };
            format!(
                "{subject_phrase} to be encrypted, with keys from generation {} on.",
                set.generation
            )
        }
        ComputeEvent::EncryptionObserved(observed) => {
            let encrypted = observed
                .seen
                .tunnels
                .iter()
                .filter(|end| end.key_slot.is_some())
                .count();
            match observed.seen.obstacle {
                Some(obstacle) => format!(
                    "{} {}.",
                    host_name(observed.host),
                    obstacle_text(obstacle).0
                ),
                None => format!(
                    "{} encrypts {}.",
                    host_name(observed.host),
                    counted(encrypted as u64, "tunnel")
                ),
            }
        }
        ComputeEvent::HookLimitFound(found) => {
            let limit = found
                .requests_an_hour
                .map_or("no limit".to_owned(), |max_requests| {
                    format!("{max_requests} requests an hour")
                });
            format!(
                "At {}, the hook {} names {limit}.",
                host_name(found.host),
                quoted_name(&found.hook)
            )
        }
        ComputeEvent::AddressRouted(routed) => {
            let verb = if routed.problem.is_some() {
                "could not bring"
            } else {
                "has brought"
            };
            format!(
                "The hook {verb} {} to {}.",
                routed.address,
                host_name(routed.host)
            )
        }
        ComputeEvent::NetworkOffered(offered) => {
            let customer = offered
                .customer
                .as_deref()
                .map_or("all customers".to_owned(), quoted_name);
            let verb = if offered.is_offered {
                "is"
            } else {
                "is no longer"
            };
            format!(
                "The network {} {verb} offered to {customer}.",
                quoted_name(&offered.name)
            )
        }
        ComputeEvent::UsageRecorded(recorded) => {
            let servers = counted(recorded.servers.len() as u64, "server");
            let day = crate::decide::Day(recorded.day);
            format!(
                "The usage of {servers} of {} on {day} was recorded.",
                host_name(recorded.host)
            )
        }
        ComputeEvent::LimitsImposed(imposed) => {
            let subject_phrase = if imposed.server.is_some() {
                "a server"
            } else {
                "all servers"
            };
            format!(
                "The provider set limits for {subject_phrase} of {}.",
                quoted_name(&imposed.customer)
            )
        }
        ComputeEvent::TaskCharged(charged) => {
            format!(
                "The task {:.8} counts for its customer's quotas.",
                charged.task.to_string()
            )
        }
        ComputeEvent::PhonesCounted(counted) if counted.count.phones == 0 => {
            format!(
                "{} had no phones that were awaited.",
                quoted_name(&counted.subject.name)
            )
        }
        ComputeEvent::PhonesCounted(counted) => {
            format!(
                "At {}, {}.",
                quoted_name(&counted.subject.name),
                counted.count
            )
        }
        ComputeEvent::OutageEnded(ended) => describe_outage(ended),
        ComputeEvent::RepositoryLocated(found) => format!(
            "At {}, the folder of the repository {} is on {}.",
            host_name(found.host),
            quoted_name(&found.dataset),
            if found.is_remote {
                "another machine"
            } else {
                "the host itself"
            }
        ),
        ComputeEvent::VolumeMeasured(measured) => {
            format!(
                "The volume of {} has {}.",
                quoted_name(&measured.subject.name),
                format_bytes(measured.bytes)
            )
        }
        ComputeEvent::ServerRemembered(known) => {
            format!(
                "The restored state had the server {}.",
                quoted_name(&known.profile.name)
            )
        }
        ComputeEvent::CallRecordsSet(set) => format!(
            "The days for which {} keeps calls are {} for summaries and {} for messages.",
            set.customer
                .as_ref()
                .map_or("the cluster".to_owned(), |name| quoted_name(name)),
            set.retention.summary_days,
            set.retention.message_days
        ),
        ComputeEvent::CustomerDescribed(new) => {
            format!(
                "The display name, the contact or the note of {} was changed.",
                quoted_name(&new.customer)
            )
        }
        ComputeEvent::BatchOrdered(order) => {
            let servers = counted(order.servers.len() as u64, "server");
            actor_sentence(
                &order.by,
                &format!("began a batch ({}) of {servers}", order.work.action.name()),
            )
        }
        ComputeEvent::UpdateDefined(defined) => {
            format!(
                "The batch runs {} in each server.",
                quoted_name(&defined.command.program)
            )
        }
        ComputeEvent::BatchAdvanced(advanced) => {
            format!(
                "A batch has gone on with {}.",
                counted(advanced.items.len() as u64, "server")
            )
        }
        ComputeEvent::AcmeSet(set) => {
            format!(
                "Certificates come from {}.",
                quoted_name(&set.settings.directory)
            )
        }
        ComputeEvent::CertificateNamesGiven(given) => {
            format!(
                "{} may get certificates for {}.",
                quoted_name(&given.customer),
                counted(given.names.len() as u64, "name")
            )
        }
        ComputeEvent::CertificateChanged(changed) => {
            let what = match changed.change {
                CertificateChange::Add => "was ordered",
                CertificateChange::Renew => "is to be renewed now",
                CertificateChange::Remove => "is renewed no more",
            };
            format!("The certificate for {} {what}.", quoted_name(&changed.name))
        }
        ComputeEvent::CertificateIssued(issued) => {
            format!(
                "A certificate for {} was issued.",
                quoted_name(&issued.names.join(", "))
            )
        }
        ComputeEvent::CertificateFailed(failed) => {
            format!(
                "The order of a certificate for {} has failed.",
                quoted_name(&failed.names.join(", "))
            )
        }
        ComputeEvent::CertificateInstalled(certificate_installed) => {
            let what = if certificate_installed.is_in_use {
                "shows"
            } else if certificate_installed.problem.is_none() {
                "has"
            } else {
                "does not show"
            };
            format!(
                "{} {what} its newest certificate.",
                quoted_name(&certificate_installed.subject.name)
            )
        }
        ComputeEvent::BatchCancelled(_) => "The rest of a batch was cancelled.".to_owned(),
        ComputeEvent::CallsRead(read) => {
            let what = if read.has_messages {
                "SIP messages"
            } else {
                "calls"
            };
            format!("The {what} of {} were read.", quoted_name(&read.system))
        }
        ComputeEvent::DefaultsSet(set) => {
            let interval = set.defaults.copy_every();
            let failover = set.defaults.failover.name();
            let backups = set
                .defaults
                .backup
                .dataset()
                .map_or("off".to_owned(), |name| quoted_name(name));
            format!(
                "The defaults are: replication {interval}, failover {failover}, backups {backups}, restore \
                 tests {}.",
                set.defaults.restore_test_every()
            )
        }
        ComputeEvent::ChoicesFound(_) => {
            "The upgrade leaves the settings that were chosen before it.".to_owned()
        }
        ComputeEvent::DefaultsFollowed(set) => format!(
            "The job {} {}follows the defaults.",
            quoted_name(&set.schedule),
            if set.is_following { "" } else { "no longer " }
        ),
        ComputeEvent::RoundClaimed(round) => {
            format!(
                "A round of replication began, with {}.",
                counted(round.servers.len() as u64, "server")
            )
        }
        ComputeEvent::RoutinesBegun(begun) => {
            format!(
                "The routine replication of {} began.",
                counted(begun.servers.len() as u64, "server")
            )
        }
        ComputeEvent::RoutinesAdvanced(routines_advanced) => {
            let [unchanged, changed, copied, dropped] = [
                &routines_advanced.unchanged,
                &routines_advanced.changed,
                &routines_advanced.copied,
                &routines_advanced.dropped,
            ]
            .map(Vec::len);
            format!(
                "Routine replication: {unchanged} unchanged, {changed} changed, {copied} replicated, \
                 {dropped} given up."
            )
        }
        ComputeEvent::SpentPointsRemoved(points_removed) => {
            format!(
                "{} removed {}.",
                host_name(points_removed.host),
                counted(points_removed.servers.len() as u64, "old snapshot")
            )
        }
        ComputeEvent::BillingZoneSet(set) => {
            format!(
                "The months of usage follow the time zone {}.",
                quoted_name(&set.time_zone)
            )
        }
        ComputeEvent::QuotasSet(set) => {
            let describe_quota = |(resource, amount): &(Resource, Option<u64>)| {
                let amount = amount.map_or("the default".to_owned(), |amount| {
                    amount_text(*resource, amount)
                });
                format!("{} {amount}", resource.name())
            };
            let quotas = Vec::from_iter(set.quotas.iter().map(describe_quota)).join(", ");
            format!(
                "The customer {} has new quotas: {quotas}.",
                quoted_name(&set.customer)
            )
        }
        ComputeEvent::CapacityMeasured(measured) => {
            let free = measured
                .capacity
                .pools
                .iter()
                .map(|pool| pool.free_bytes)
                .fold(0, u64::saturating_add);
            let [memory, free] = [measured.capacity.memory_bytes, free].map(format_bytes);
            format!(
                "{} has {memory} of memory, and {free} free in its pools.",
                host_name(measured.host)
            )
        }
        ComputeEvent::PoolJudged(judged) => {
            let state = if judged.is_nearly_full {
                "is nearly full"
            } else {
                "has room again"
            };
            let [free, total] = [judged.free_bytes, judged.total_bytes].map(format_bytes);
            let pool = quoted_name(&judged.place.pool);
            let host_name = host_name(judged.place.host);
            format!("The pool {pool} of {host_name} {state}: {free} of {total} are free.")
        }
        ComputeEvent::SnapshotRemoved(removed) => {
            format!(
                "The snapshot {} of {} was removed.",
                quoted_name(&removed.label),
                quoted_name(&removed.subject.name)
            )
        }
        ComputeEvent::SipAnswered(answered) => {
            format!(
                "The server {} answers SIP on port {}.",
                quoted_name(&answered.subject.name),
                answered.port
            )
        }
        ComputeEvent::FailoverSet(set) => {
            format!(
                "The failover of the job {} is {}.",
                quoted_name(&set.schedule),
                set.policy.mode.name()
            )
        }
        ComputeEvent::LeasePolicySet(set) => match set.policy.absence {
            None => format!("{} renews its leases.", host_name(set.host)),
            Some(LeaseAbsence::Stopped(seconds)) => {
                format!(
                    "Palisade stops on {}, whose servers may run on for {seconds} s.",
                    host_name(set.host)
                )
            }
            Some(LeaseAbsence::ShutDown) => format!(
                "{} has stopped its servers, and shuts down.",
                host_name(set.host)
            ),
        },
        ComputeEvent::LeasesWaived(waived) => {
            let servers = counted(waived.servers.len() as u64, "virtual server");
            let state = if waived.is_waived {
                "is not needed for now"
            } else {
                "is in force again"
            };
            format!("The lease of {servers} {state}.")
        }
        ComputeEvent::TaskDeadlineSet(set) => {
            format!(
                "{} waits up to {} s for a moment without a call.",
                task_phrase(set.task),
                set.seconds
            )
        }
        ComputeEvent::DrainSet(set) if set.is_draining => {
            format!(
                "{} is emptied, and takes no new servers.",
                host_name(set.host)
            )
        }
        ComputeEvent::DrainSet(set) => format!("{} gets its servers back.", host_name(set.host)),
        ComputeEvent::RepositoryDefined(defined) => {
            format!(
                "The backups of the dataset {} are in {}.",
                quoted_name(&defined.dataset),
                quoted_name(&defined.repository.location)
            )
        }
        ComputeEvent::RepositoryRemovalSet(set) => {
            format!(
                "The cluster removes {} backups from {}.",
                if set.never_deletes { "no" } else { "expired" },
                quoted_name(&set.dataset)
            )
        }
        ComputeEvent::RepositoryCheckBegun(begun) => {
            format!(
                "A check reads the share {} of the repository of {}.",
                begun.share,
                quoted_name(&begun.dataset)
            )
        }
        ComputeEvent::RepositoryExamined(found) => {
            let finding = match &found.integrity {
                Some(integrity) => {
                    if integrity.problem().is_some() {
                        "is damaged"
                    } else {
                        "has passed its check"
                    }
                }
                None => "keeps all its backups",
            };
            format!(
                "The repository of {} {finding}.",
                quoted_name(&found.dataset)
            )
        }
        ComputeEvent::StateBackedUp(done) => {
            format!(
                "The cluster's state is backed up in {}.",
                quoted_name(&done.dataset)
            )
        }
        ComputeEvent::RecordCarried(_) => {
            "The audit log has a record of the lost cluster.".to_owned()
        }
        ComputeEvent::StateRestored(restored) => {
            format!(
                "The cluster has the users, settings, lists and jobs of cluster {}.",
                restored.previous
            )
        }
        ComputeEvent::ServerAdopted(adopted) => {
            format!(
                "{} was adopted with its data.",
                server_phrase(&adopted.subject)
            )
        }
        ComputeEvent::SiteDefined(defined) => describe_site(&defined.site),
        ComputeEvent::SiteRemoved(removed) => {
            format!("The site {} was removed.", quoted_name(&removed.site))
        }
        ComputeEvent::SiteJudged(judged) => match &judged.problem {
            Some(problem) => {
                format!(
                    "The site {} does not answer: {}.",
                    quoted_name(&judged.site),
                    quoted_name(&problem.detail)
                )
            }
            None => format!("The site {} answers again.", quoted_name(&judged.site)),
        },
        ComputeEvent::SitePointExpected(expected) => {
            format!(
                "{} sends a recovery point to {}.",
                quoted_name(&expected.site),
                host_name(expected.place.host)
            )
        }
        ComputeEvent::SitePointReceived(received) => {
            format!(
                "The recovery point {:.8} has arrived, in {}.",
                received.point.to_string(),
                format_bytes(received.bytes)
            )
        }
        ComputeEvent::SourceServerSet(set) => {
            let server = set.settings.as_ref().map_or_else(
                || format!("The server {:.8}", set.server.to_string()),
                |source| quoted_name(&source.name),
            );
            format!(
                "{server} is {} at {}.",
                set.state.name(),
                quoted_name(&set.site)
            )
        }
        ComputeEvent::PowerAtSiteSet(set) => {
            let verb = if set.is_on { "started" } else { "stopped" };
            format!(
                "{} was {verb} at {}.",
                quoted_name(&set.subject.name),
                quoted_name(&set.site)
            )
        }
        ComputeEvent::ServerImported(imported) => {
            format!(
                "{} is made from an archive of the server {:.8}.",
                quoted_name(&imported.subject.name),
                imported.original.to_string()
            )
        }
        ComputeEvent::SiteAllowlistSet(set) => {
            format!(
                "The allowlist of {} has {}.",
                quoted_name(&set.site),
                counted(set.networks.len() as u64, "network")
            )
        }
        ComputeEvent::ServerLocationSet(set) => {
            let what = match set.location {
                ServerLocation::AtSite => "runs at the site",
                ServerLocation::Returning(_) => "goes back to its source",
                ServerLocation::AtSource => "is with its source",
            };
            format!(
                "{} {what}, in the pairing with {}.",
                server_phrase(&set.subject),
                quoted_name(&set.site)
            )
        }
        ComputeEvent::OverbookingSet(set) => {
            format!(
                "The servers of a host may have {} % of its memory.",
                set.memory_percent
            )
        }
        ComputeEvent::PacketsFiltered(filtered) => {
            let kinds = counted(filtered.packets.len() as u64, "kind");
            format!(
                "The filter of {} has met {kinds} of packets that are not allowed.",
                quoted_name(&filtered.subject.name)
            )
        }
        ComputeEvent::ImageDefined(defined) => {
            let offered = match &defined.image.offer {
                ImageOffer::All => "all customers".to_owned(),
                ImageOffer::Customers(names) => counted(names.len() as u64, "customer"),
            };
            format!(
                "The image {} is offered to {offered}.",
                quoted_name(&defined.image.name)
            )
        }
        ComputeEvent::ImageUnpacked(unpacked) => {
            format!(
                "An image is unpacked in the pool {} of {}.",
                quoted_name(&unpacked.place.pool),
                host_name(unpacked.place.host)
            )
        }
        ComputeEvent::ImageRemoved(removed) => {
            format!("The image {} was removed.", quoted_name(&removed.name))
        }
        ComputeEvent::GuestSetupSealed(sealed) => {
            format!(
                "{} gives its server SSH keys, variables or SIP accounts.",
                task_phrase(sealed.task)
            )
        }
        ComputeEvent::ServerEntered(entered) => describe_access(entered),
        ComputeEvent::FaultObserved(observed) => {
            describe_fault(&host_name(observed.host), observed)
        }
        ComputeEvent::BridgeObserved(observed) => {
            let verb = match observed.state {
                BridgeState::Own | BridgeState::Other => "has the bridge",
                BridgeState::Missing => "has no bridge",
                BridgeState::RangeReached => "has no bridge, but a route, for the range",
                BridgeState::NotABridge => "has another interface in place of the bridge",
            };
            format!(
                "{} {verb} of the network {}.",
                host_name(observed.host),
                quoted_name(&observed.network)
            )
        }
        ComputeEvent::NetworkClassified(found) => {
            let hosts = if found.is_own { "make" } else { "wait for" };
            format!(
                "Hosts {hosts} the bridge of the network {}.",
                quoted_name(&found.network)
            )
        }
        ComputeEvent::ServerAdded(added) => {
            format!(
                "The virtual server {} was added on {}.",
                quoted_name(&added.profile.name),
                host_name(added.place.host)
            )
        }
        ComputeEvent::ServerChanged(changed) => describe_change(changed),
        ComputeEvent::ServerPowerSet(set) if set.is_on => {
            format!("{} is to run.", server_phrase(&set.subject))
        }
        ComputeEvent::ServerPowerSet(set) => {
            format!(
                "{} is to stop within {} s.",
                server_phrase(&set.subject),
                set.grace_seconds
            )
        }
        ComputeEvent::ServerObserved(observed) => {
            format!(
                "{} {}.",
                server_phrase(&observed.subject),
                describe_condition(&observed.condition)
            )
        }
        ComputeEvent::ServerMoved(moved) => {
            let mac_note = moved.mac_held_by.as_ref().map(|holder| {
                format!(
                    ", with a new MAC address: {} has the old one",
                    quoted_name(holder)
                )
            });
            format!(
                "{} lives on {}{}.",
                server_phrase(&moved.subject),
                host_name(moved.to.host),
                mac_note.unwrap_or_default()
            )
        }
        ComputeEvent::ServerRemoved(removed) => {
            format!("{} is gone.", server_phrase(&removed.subject))
        }
        ComputeEvent::TaskStarted(started) => describe_task_start(started, host_name),
        ComputeEvent::TaskPlanned(planned) => match &planned.cause {
            Some(cause) => format!(
                "{} turns back: {}.",
                task_phrase(planned.task),
                quoted_name(&cause.detail)
            ),
            None => {
                format!(
                    "{} has {}.",
                    task_phrase(planned.task),
                    counted(planned.steps.len() as u64, "step")
                )
            }
        },
        ComputeEvent::TaskStepDone(done) => {
            format!(
                "{} has done the step {}.",
                task_phrase(done.task),
                done.step.name()
            )
        }
        ComputeEvent::TaskStepFailed(failed) => {
            format!(
                "{} tries the step {} again: {}.",
                task_phrase(failed.task),
                failed.step.name(),
                quoted_name(&failed.problem.detail)
            )
        }
        ComputeEvent::TaskHandedOver(handed) => {
            format!(
                "{} goes on at {}.",
                task_phrase(handed.task),
                host_name(handed.to.host)
            )
        }
        ComputeEvent::TaskEnded(TaskEnded { task, ending, .. }) => match ending {
            TaskOutcome::Completed => format!("{} is done.", task_phrase(*task)),
            TaskOutcome::Failed(problem) => {
                format!(
                    "{} failed and is undone: {}.",
                    task_phrase(*task),
                    quoted_name(&problem.detail)
                )
            }
            TaskOutcome::Cancelled(by) => actor_sentence(
                by,
                &format!("cancelled the {}", task_phrase(*task).to_lowercase()),
            ),
        },
        ComputeEvent::LeftoversNoted(noted) => {
            format!(
                "Hosts have to remove {}.",
                counted(noted.leftovers.len() as u64, "leftover")
            )
        }
        ComputeEvent::LeftoverRemoved(removed) => {
            format!(
                "Data that no server needs any more was removed from {}.",
                host_name(removed.leftover.place.host)
            )
        }
        ComputeEvent::RecoveryPointKept(kept) => {
            let name = quoted_name(&kept.point.profile.name);
            let purpose = purpose_text(&kept.point.purpose);
            format!(
                "A snapshot of {name} is kept on {} as {purpose}.",
                host_name(kept.point.place.host)
            )
        }
        ComputeEvent::RecoveryPointLost(lost) => {
            let name = quoted_name(&lost.subject.name);
            let purpose = purpose_text(&lost.purpose);
            format!(
                "A snapshot of {name} that was kept as {purpose} is gone from {}.",
                host_name(lost.place.host)
            )
        }
        ComputeEvent::RecoveryPointMeasured(measured) => {
            format!(
                "The snapshot {:.8} holds {}.",
                measured.point.to_string(),
                format_bytes(measured.bytes)
            )
        }
        ComputeEvent::RecoveryPointTested(checked) => {
            match (&checked.problem, quoted_name(&checked.subject.name)) {
                (Some(problem), name) => {
                    format!(
                        "A restore test of {name} failed: {}.",
                        quoted_name(&problem.detail)
                    )
                }
                (None, name) => format!("A restore test of {name} passed."),
            }
        }
        ComputeEvent::DatasetDefined(defined) => {
            format!(
                "The dataset {} is on {}.",
                quoted_name(&defined.dataset.name),
                host_name(defined.dataset.place.host)
            )
        }
        ComputeEvent::DatasetRemoved(removed) => {
            format!("The dataset {} was removed.", quoted_name(&removed.name))
        }
        ComputeEvent::ScheduleDefined(defined) => {
            match (
                quoted_name(&defined.schedule.name),
                defined.schedule.is_enabled,
            ) {
                (name, true) => format!(
                    "The job {name} runs every {}.",
                    counted(defined.schedule.cycle_minutes.into(), "minute")
                ),
                (name, false) => format!("The job {name} is paused."),
            }
        }
        ComputeEvent::ScheduleRemoved(removed) => {
            format!("The job {} was removed.", quoted_name(&removed.schedule))
        }
        ComputeEvent::SlotsReset(reset) => match (reset.first, quoted_name(&reset.schedule)) {
            (Some(first), name) => format!("The job {name} runs first at {first}."),
            (None, name) => format!("The job {name} runs at its slots after {}.", reset.after),
        },
        ComputeEvent::RunClaimed(claimed) => describe_run(claimed),
        ComputeEvent::LinkJudged(judged) => {
            let verdict = if judged.is_slow {
                "too slow"
            } else {
                "fast enough again"
            };
            format!(
                "The link of the job {} is {verdict}: {:.1} Mbps.",
                quoted_name(&judged.schedule),
                link_mbps(&judged.rate)
            )
        }
    }
}

fn describe_site(site: &Site) -> String {
    let what = match (&site.role, site.pin) {
        (SiteRole::Target(_), _) => "keeps replicas of this cluster",
        (SiteRole::Source(_), Some(_)) => "may replicate here",
        (SiteRole::Source(policy), None) if policy.invitation.is_some() => {
            "is invited to replicate here"
        }
        (SiteRole::Source(_), None) => "may no longer replicate here",
    };
    format!("The cluster {} {what}.", quoted_name(&site.name))
}

fn server_phrase(subject: &Subject) -> String {
    format!("The virtual server {}", quoted_name(&subject.name))
}

fn task_phrase(task: TaskId) -> String {
    format!("Task {:.8}", task.to_string())
}

fn describe_change(ServerChanged { after, before, .. }: &ServerChanged) -> String {
    let new = after.addresses_not_in(before).next();
    let old = before.addresses_not_in(after).next();
    let mac = after
        .nics
        .iter()
        .zip(&before.nics)
        .find(|(new_nic, old_nic)| new_nic.mac != old_nic.mac);
    let what = match (new, old, mac) {
        _ if after.name != before.name => format!("is now called {}", quoted_name(&after.name)),
        (Some(new), Some(old), _) => format!("gets the address {new} in place of {old}"),
        (Some(new), None, _) => format!("gets the address {new}"),
        (None, Some(old), _) => format!("gives up the address {old}"),
        (None, None, Some((nic, _))) => format!("gets the MAC address {}", nic.mac),
        (None, None, None) if after.ports() != before.ports() => {
            "has other rules for its ports".to_owned()
        }
        (None, None, None) => "was changed".to_owned(),
    };
    format!("The virtual server {} {what}.", quoted_name(&before.name))
}

fn describe_access(ServerEntered { subject, access }: &ServerEntered) -> String {
    let name = quoted_name(&subject.name);
    match access {
        GuestAccess::Command { program, user } => {
            format!(
                "The program {} was run in {name} as {}.",
                quoted_name(program),
                quoted_name(user)
            )
        }
        GuestAccess::Shell { user } => {
            format!("A shell was opened in {name} as {}.", quoted_name(user))
        }
        GuestAccess::Console => format!("The serial console of {name} was opened."),
        GuestAccess::Screen => format!("The screen of {name} was opened."),
        GuestAccess::Password => format!("A new password for root was sent to {name}."),
        GuestAccess::Output => format!("The output of {name} was read."),
        GuestAccess::Download { path, point: None } => {
            format!("{} was copied out of {name}.", quoted_name(path))
        }
        GuestAccess::Download {
            path,
            point: Some(point),
        } => {
            format!(
                "{} was copied out of the snapshot {:.8} of {name}.",
                quoted_name(path),
                point.to_string()
            )
        }
        GuestAccess::Upload { path } => {
            format!(
                "A file or folder was copied to {} in {name}.",
                quoted_name(path)
            )
        }
        GuestAccess::Export(None) => format!("{name} was exported."),
        GuestAccess::Export(Some(point)) => {
            format!(
                "The snapshot {:.8} of {name} was exported.",
                point.to_string()
            )
        }
    }
}

fn describe_condition(condition: &Condition) -> String {
    match condition {
        Condition::Running(Some(mac)) => format!("runs with the MAC address {mac}"),
        Condition::Running(None) => "runs".to_owned(),
        Condition::Stopped(None) => "stands still".to_owned(),
        Condition::Stopped(Some(Stop {
            is_graceful: true,
            took_millis,
            ..
        })) => {
            format!("stopped gracefully in {took_millis} ms")
        }
        Condition::Stopped(Some(stop)) => format!("was killed after {} s", stop.grace_seconds),
        Condition::Failed(problem) => format!("failed: {}", quoted_name(&problem.detail)),
    }
}

fn describe_task_start(
    TaskStarted {
        task,
        subject,
        at,
        work,
        by,
    }: &TaskStarted,
    host_name: impl Fn(HostId) -> String,
) -> String {
    let name = quoted_name(subject.as_ref().map_or(&at.pool, |subject| &subject.name));
    let what = match work {
        TaskKind::MakePool { .. } => format!("make the pool {name} on {}", host_name(at.host)),
        TaskKind::ChangePool(PoolChange::Grow(bytes)) => {
            format!(
                "grow the pool {name} on {} to {}",
                host_name(at.host),
                format_bytes(*bytes)
            )
        }
        TaskKind::ChangePool(PoolChange::Remove) => {
            format!("remove the pool {name} on {}", host_name(at.host))
        }
        TaskKind::ChangePool(PoolChange::Scrub) => {
            format!("scrub the pool {name} on {}", host_name(at.host))
        }
        TaskKind::ChangePool(PoolChange::Replace { old, new }) => {
            format!(
                "replace the disk {} of the pool {name} on {} with {}",
                quoted_name(old),
                host_name(at.host),
                quoted_name(new)
            )
        }
        TaskKind::Create { .. } => format!("create {name}"),
        TaskKind::Clone { .. } => format!("make the clone {name}"),
        TaskKind::Restore { .. } => format!("restore {name}"),
        TaskKind::Delete => format!("delete {name}"),
        TaskKind::Copy {
            purpose: SnapshotPurpose::SentToSite(site),
            ..
        } => {
            format!("replicate {name} to {}", quoted_name(site))
        }
        TaskKind::Import => format!("import {name}"),
        TaskKind::AdoptPool(path) => format!(
            "adopt {} as the pool {name} on {}",
            quoted_name(path),
            host_name(at.host)
        ),
        TaskKind::Tidy(dataset) => format!("tidy the repository of {}", quoted_name(dataset)),
        TaskKind::Copy { to, .. } => format!("copy {name} to {}", host_name(to.host)),
        TaskKind::Move { to } => format!("move {name} to {}", host_name(to.host)),
        TaskKind::Takeover {
            to,
            is_forced: false,
            ..
        } => format!("take {name} over at {}", host_name(to.host)),
        TaskKind::Takeover { to, .. } => {
            format!("take {name} over at {} by force", host_name(to.host))
        }
        TaskKind::RestoreTest { .. } => format!("run a restore test of {name}"),
        TaskKind::AddImage { name, .. } => format!("add the image {}", quoted_name(name)),
        TaskKind::Snapshot { label } => {
            format!("take the snapshot {} of {name}", quoted_name(label))
        }
        TaskKind::Rollback { point, .. } => format!("roll {name} back to {:.8}", point.to_string()),
        TaskKind::Restart => format!("restart {name}"),
        TaskKind::Update { .. } => format!("update {name}"),
        TaskKind::Stop { .. } => format!("stop {name}"),
    };
    actor_sentence(
        by,
        &format!("started {} to {what}", task_phrase(*task).to_lowercase()),
    )
}

fn describe_run(
    RunClaimed {
        schedule,
        skip,
        servers,
        ..
    }: &RunClaimed,
) -> String {
    match skip {
        Some(skip) => format!(
            "The job {} skips a run: {}.",
            quoted_name(schedule),
            skip.name().replace('_', " ")
        ),
        None => format!(
            "The job {} runs for {}.",
            quoted_name(schedule),
            counted(servers.len() as u64, "virtual server")
        ),
    }
}

fn describe_fault(host: &str, FaultObserved { fault, seconds, .. }: &FaultObserved) -> String {
    match (fault, seconds) {
        (HostFault::Stalled, Some(_)) => format!("{host} has stalled."),
        (HostFault::Stalled, None) => format!("{host} works again."),
        (HostFault::Uplink(name), Some(_)) => {
            format!(
                "{host} has lost its uplink to the network {}.",
                quoted_name(name)
            )
        }
        (HostFault::Uplink(name), None) => {
            format!(
                "{host} has its uplink to the network {} again.",
                quoted_name(name)
            )
        }
        (HostFault::Pool(name), Some(_)) => {
            format!("{host} cannot write to its pool {}.", quoted_name(name))
        }
        (HostFault::Pool(name), None) => {
            format!("{host} can write to its pool {} again.", quoted_name(name))
        }
        (HostFault::Route(name), Some(_)) => {
            format!(
                "{host} lacks the hook or the BGP session for {}.",
                quoted_name(name)
            )
        }
        (HostFault::Route(name), None) => {
            format!("{host} can route the network {}.", quoted_name(name))
        }
        (HostFault::Tunnel(peer), Some(_)) => format!("{host} has no tunnel to host {peer}."),
        (HostFault::Tunnel(peer), None) => format!("{host} has its tunnel to host {peer} again."),
        (HostFault::Port(_, port), Some(_)) => {
            format!("{host} uses port {port} itself, and does not forward it.")
        }
        (HostFault::Port(_, port), None) => format!("{host} no longer holds back port {port}."),
    }
}

/// Why a snapshot is kept.
const fn purpose_text(purpose: &log_format::event::SnapshotPurpose) -> &'static str {
    use log_format::event::SnapshotPurpose as P;
    match purpose {
        P::Diverged => "the data from before its takeover",
        P::SentToSite(_) => "the base of the replication to a site",
        P::FromSite(_) => "a source's recovery point",
        P::Deleted => "the data of a deleted server",
        P::Replica(_) | P::Backup(_) | P::Base(_) | P::Labelled(_) => purpose.name(),
    }
}
