//! Describes each event about failover, fencing and drains in one plain sentence.

use log_format::event::{
    DrainSet, FailoverSet, FenceStageSet, HostReplaced, LeaseAbsence, LeasePolicySet, LeasesWaived,
    NetworkFenceSet, PathProbed, ServerMoved, ServerRanAlone, ServersAsked,
};
use log_format::ids::HostId;

use crate::common::{counted, quoted_name};
use crate::inventory::server_phrase;

pub(crate) fn network_fence_set(set: &NetworkFenceSet) -> String {
    format!(
        "The network {} is fenced by its {}.",
        quoted_name(&set.name),
        set.fence.name()
    )
}

pub(crate) fn fence_key_set() -> String {
    "The cluster has a key for fencing by gateways.".to_owned()
}

pub(crate) fn path_probed(probed: &PathProbed, host_name: impl Fn(HostId) -> String) -> String {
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

pub(crate) fn fence_stage_set(set: &FenceStageSet) -> String {
    format!(
        "Fencing by the gateway is {} for {}.",
        set.stage.name(),
        counted(set.servers.len() as u64, "server")
    )
}

pub(crate) fn servers_asked(asked: &ServersAsked, host_name: impl Fn(HostId) -> String) -> String {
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

pub(crate) fn server_ran_alone(
    ran: &ServerRanAlone,
    host_name: impl Fn(HostId) -> String,
) -> String {
    format!(
        "The {} has run {} alone, from a recovery point.",
        host_name(ran.host),
        quoted_name(&ran.subject.name)
    )
}

pub(crate) fn host_replaced(
    replaced: &HostReplaced,
    host_name: impl Fn(HostId) -> String,
) -> String {
    format!(
        "The reinstalled host {} has taken the place of number {}.",
        host_name(replaced.host),
        replaced.former
    )
}

pub(crate) fn failover_set(set: &FailoverSet) -> String {
    format!(
        "The failover of the job {} is {}.",
        quoted_name(&set.schedule),
        set.policy.mode.name()
    )
}

pub(crate) fn lease_policy_set(
    set: &LeasePolicySet,
    host_name: impl Fn(HostId) -> String,
) -> String {
    match set.policy.absence {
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
    }
}

pub(crate) fn leases_waived(waived: &LeasesWaived) -> String {
    let servers = counted(waived.servers.len() as u64, "virtual server");
    let state = if waived.is_waived {
        "is not needed for now"
    } else {
        "is in force again"
    };
    format!("The lease of {servers} {state}.")
}

pub(crate) fn drain_set(set: &DrainSet, host_name: impl Fn(HostId) -> String) -> String {
    if set.is_draining {
        format!(
            "{} is emptied, and takes no new servers.",
            host_name(set.host)
        )
    } else {
        format!("{} gets its servers back.", host_name(set.host))
    }
}

pub(crate) fn server_moved(moved: &ServerMoved, host_name: impl Fn(HostId) -> String) -> String {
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
