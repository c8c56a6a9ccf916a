//! Describes each event about hosts' engines, pools and images in one plain sentence.

use engine_protocol::format_bytes;
use log_format::event::{
    CapacityMeasured, FaultObserved, HostCapabilitiesReported, HostFault, ImageDefined, ImageOffer,
    ImageRemoved, ImageUnpacked, LeftoverRemoved, LeftoversNoted, OverbookingSet, PoolJudged,
    Subject, VolumeMeasured,
};
use log_format::ids::{HostId, TaskId};

use crate::common::{counted, quoted_name};

pub(crate) fn host_capabilities_reported(
    reported: &HostCapabilitiesReported,
    host_name: impl Fn(HostId) -> String,
) -> String {
    match &reported.capabilities {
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
    }
}

pub(crate) fn volume_measured(measured: &VolumeMeasured) -> String {
    format!(
        "The volume of {} has {}.",
        quoted_name(&measured.subject.name),
        format_bytes(measured.bytes)
    )
}

pub(crate) fn capacity_measured(
    measured: &CapacityMeasured,
    host_name: impl Fn(HostId) -> String,
) -> String {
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

pub(crate) fn pool_judged(judged: &PoolJudged, host_name: impl Fn(HostId) -> String) -> String {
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

pub(crate) fn overbooking_set(set: &OverbookingSet) -> String {
    format!(
        "The servers of a host may have {} % of its memory.",
        set.memory_percent
    )
}

pub(crate) fn image_defined(defined: &ImageDefined) -> String {
    let offered = match &defined.image.offer {
        ImageOffer::All => "all customers".to_owned(),
        ImageOffer::Customers(names) => counted(names.len() as u64, "customer"),
    };
    format!(
        "The image {} is offered to {offered}.",
        quoted_name(&defined.image.name)
    )
}

pub(crate) fn image_unpacked(
    unpacked: &ImageUnpacked,
    host_name: impl Fn(HostId) -> String,
) -> String {
    format!(
        "An image is unpacked in the pool {} of {}.",
        quoted_name(&unpacked.place.pool),
        host_name(unpacked.place.host)
    )
}

pub(crate) fn image_removed(removed: &ImageRemoved) -> String {
    format!("The image {} was removed.", quoted_name(&removed.name))
}

pub(crate) fn fault_observed(
    observed: &FaultObserved,
    host_name: impl Fn(HostId) -> String,
) -> String {
    describe_fault(&host_name(observed.host), observed)
}

pub(crate) fn leftovers_noted(noted: &LeftoversNoted) -> String {
    format!(
        "Hosts have to remove {}.",
        counted(noted.leftovers.len() as u64, "leftover")
    )
}

pub(crate) fn leftover_removed(
    removed: &LeftoverRemoved,
    host_name: impl Fn(HostId) -> String,
) -> String {
    format!(
        "Data that no server needs any more was removed from {}.",
        host_name(removed.leftover.place.host)
    )
}

pub(crate) fn server_phrase(subject: &Subject) -> String {
    format!("The virtual server {}", quoted_name(&subject.name))
}

pub(crate) fn task_phrase(task: TaskId) -> String {
    format!("Task {:.8}", task.to_string())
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
