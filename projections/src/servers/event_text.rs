//! Describes each event about servers and their calls in one plain sentence.

use log_format::event::{
    CallBaselineLearned, Condition, CustomerTollFraudSet, DiallingLearned, GuestAccess,
    GuestSetupSealed, HomeCountrySet, OutageEnded, PhonesCounted, ReachabilityLost, ServerAdded,
    ServerAdopted, ServerChanged, ServerEntered, ServerImported, ServerKept, ServerObserved,
    ServerPowerSet, ServerPurged, ServerRemoved, ServerUndeleted, SipAnswered, Stop, TestCallMade,
    TestCallSet, TestCallSetting, TollCallsAllowed,
};
use log_format::ids::HostId;
use log_format::time::format_seconds;

use crate::common::{moment, quoted_name};
use crate::customers::purge_reason;
use crate::inventory::{server_phrase, task_phrase};

pub(crate) fn server_kept(kept: &ServerKept) -> String {
    format!(
        "The deletion of {} can be undone until {}.",
        quoted_name(&kept.subject.name),
        moment(kept.until)
    )
}

pub(crate) fn server_undeleted(undeleted: &ServerUndeleted) -> String {
    format!(
        "The deleted server {} comes back.",
        quoted_name(&undeleted.subject.name)
    )
}

pub(crate) fn server_purged(purged: &ServerPurged) -> String {
    format!(
        "The data of the deleted server {} is erased, {}.",
        quoted_name(&purged.subject.name),
        purge_reason(purged.cause)
    )
}

pub(crate) fn reachability_lost(reachability_lost: &ReachabilityLost) -> String {
    format!(
        "{} has come without {}.",
        quoted_name(&reachability_lost.subject.name),
        quoted_name(&reachability_lost.lost.to_string())
    )
}

pub(crate) fn test_call_set(set: &TestCallSet) -> String {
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

pub(crate) fn test_call_made(made: &TestCallMade) -> String {
    format!(
        "The test call of {}{} has {}: {}.",
        quoted_name(&made.subject.name),
        made.occasion.describe(),
        if made.call.has_succeeded() {
            "worked"
        } else {
            "failed"
        },
        made.call
    )
}

pub(crate) fn call_baseline_learned(baseline_learned: &CallBaselineLearned) -> String {
    format!(
        "The host has learned which foreign calls are usual for {}.",
        quoted_name(&baseline_learned.subject.name)
    )
}

pub(crate) fn dialling_learned(learned: &DiallingLearned) -> String {
    format!(
        "The host has learned how {} writes telephone numbers.",
        quoted_name(&learned.subject.name)
    )
}

pub(crate) fn toll_calls_allowed(allowed: &TollCallsAllowed) -> String {
    format!(
        "The stopped calls of {} are legitimate, and may go on.",
        quoted_name(&allowed.subject.name)
    )
}

pub(crate) fn home_country_set(set: &HomeCountrySet) -> String {
    format!(
        "The home country of {} is {}.",
        set.customer
            .as_ref()
            .map_or("the cluster".to_owned(), |name| quoted_name(name)),
        set.country
            .map_or("not set".to_owned(), |country| country.to_string())
    )
}

pub(crate) fn customer_toll_fraud_set(set: &CustomerTollFraudSet) -> String {
    format!(
        "At the customer {}, the rule account-fraud is set to {}, and {} countries may always be called.",
        quoted_name(&set.customer),
        set.mode.map_or("the cluster's mode", |mode| mode.name()),
        set.always_call.0.len()
    )
}

pub(crate) fn phones_counted(counted: &PhonesCounted) -> String {
    if counted.count.phones == 0 {
        format!(
            "{} had no phones that were awaited.",
            quoted_name(&counted.subject.name)
        )
    } else {
        format!(
            "At {}, {}.",
            quoted_name(&counted.subject.name),
            counted.count
        )
    }
}

pub(crate) fn outage_ended(OutageEnded { outage, until, .. }: &OutageEnded) -> String {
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

pub(crate) fn sip_answered(answered: &SipAnswered) -> String {
    format!(
        "The server {} answers SIP on port {}.",
        quoted_name(&answered.subject.name),
        answered.port
    )
}

pub(crate) fn server_adopted(adopted: &ServerAdopted) -> String {
    format!(
        "{} was adopted with its data.",
        server_phrase(&adopted.subject)
    )
}

pub(crate) fn server_imported(imported: &ServerImported) -> String {
    format!(
        "{} is made from an archive of the server {:.8}.",
        quoted_name(&imported.subject.name),
        imported.original.to_string()
    )
}

pub(crate) fn guest_setup_sealed(sealed: &GuestSetupSealed) -> String {
    format!(
        "{} gives its server SSH keys, variables or SIP accounts.",
        task_phrase(sealed.task)
    )
}

pub(crate) fn server_entered(ServerEntered { subject, access }: &ServerEntered) -> String {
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

pub(crate) fn server_added(added: &ServerAdded, host_name: impl Fn(HostId) -> String) -> String {
    format!(
        "The virtual server {} was added on {}.",
        quoted_name(&added.profile.name),
        host_name(added.place.host)
    )
}

pub(crate) fn server_changed(ServerChanged { after, before, .. }: &ServerChanged) -> String {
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

pub(crate) fn server_power_set(set: &ServerPowerSet) -> String {
    if set.is_on {
        format!("{} is to run.", server_phrase(&set.subject))
    } else {
        format!(
            "{} is to stop within {} s.",
            server_phrase(&set.subject),
            set.grace_seconds
        )
    }
}

pub(crate) fn server_observed(observed: &ServerObserved) -> String {
    format!(
        "{} {}.",
        server_phrase(&observed.subject),
        describe_condition(&observed.condition)
    )
}

pub(crate) fn server_removed(removed: &ServerRemoved) -> String {
    format!("{} is gone.", server_phrase(&removed.subject))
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
