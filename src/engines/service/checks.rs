//! Validates a request before anything else runs, so that no value can inject text into a
//! configuration file or a command line. It does no IO.

mod ports;
mod routing;
mod setup;

use std::net::{IpAddr, SocketAddr};

use engine_protocol::AloneRequest;
use engine_protocol::fencing::{MAX_PROBED_NETWORKS, MAX_WATCHED_SERVERS, Orders};
use engine_protocol::{
    AddressProbe, Contents, DeadConnection, EchoAccount, EngineRequest, HealthCheck, HealthProbe,
    HiddenResets, LeaseGrant, NicConfig, RunConfig, ServerSource, TestCallOrder,
};
use log_format::event::{EngineKind, Mac, Problem, ServerSpec, TestAccount};

use crate::guest::time_zone;
use crate::problem::{invalid, quoted};

const MAX_GRACE_SECONDS: u32 = 600;
const MEMORY_BYTES: std::ops::RangeInclusive<u64> = 4 << 20..=64 << 40;
/// The maximum number of characters in a host name: the limit of DNS for one label.
const MAX_HOST_NAME: usize = 63;
/// The maximum number of characters that Linux allows in an interface name.
const MAX_INTERFACE_NAME: usize = 15;
const MAX_NAME_SERVERS: usize = 128;
const MAX_HEALTH_CHECKS: usize = 4_096;
const MAX_GATEWAYS: usize = 16_384;
/// The maximum size of the source of an image: the limit of Linux for a path.
const MAX_SOURCE_BYTES: usize = 4_096;

pub(super) fn check_request(request: &EngineRequest) -> Result<(), Problem> {
    match request {
        EngineRequest::Start(_, value)
        | EngineRequest::Reconfigure(_, value)
        | EngineRequest::TestBoot(_, value) => check_definition(value),
        EngineRequest::CheckRequirements(needs) => check_definition(&needs.definition),
        EngineRequest::CheckHealth(health_checks) => validate_health_checks(health_checks),
        EngineRequest::TollFraud(_, value, _) => check_definition(value),
        EngineRequest::TestCall(_, nic, order) => check_nic(nic).and(check_test_call(order)),
        EngineRequest::Wake(_, value, connections) => {
            check_definition(value).and(check_wake(value, connections))
        }
        EngineRequest::Probe(probe) => check_probe(probe),
        EngineRequest::HideResets(value) => check_hidden_resets(value),
        EngineRequest::Isolate(isolation) => ports::check_isolation(isolation),
        EngineRequest::Guard(guard) | EngineRequest::ServicesInUse(guard) => {
            ports::check_guard(guard)
        }
        EngineRequest::Route(value) => routing::check(value),
        EngineRequest::Watch(orders) => check_fence_orders(orders),
        EngineRequest::Alone(AloneRequest::Prepare { changed, .. }) => changed
            .iter()
            .try_for_each(|startable| check_definition(&startable.definition)),
        EngineRequest::Stop(_, seconds) => check_grace_period(*seconds),
        EngineRequest::SetMac(_, value) => check_mac(*value),
        EngineRequest::MakeVolume {
            contents: Contents::Image(path),
            ..
        } if !path.starts_with('/') && !path.starts_with("docker://") => Err(invalid(format!(
            "the image {} needs a full path, such as /srv/images/pbx",
            quoted(path)
        ))),
        EngineRequest::MakeVolume { setup, .. } => setup::check(setup),
        EngineRequest::AddImage { source, .. } if ServerSource::parse(source).is_some() => Ok(()),
        EngineRequest::AddImage { source, .. } => check_image_source(source),
        EngineRequest::LeaseFrom(LeaseGrant { renewed, .. }) => check_grace_periods(renewed),
        EngineRequest::Counters(servers) if servers.len() > MAX_HEALTH_CHECKS => Err(invalid(
            format!("a host asks about at most {MAX_HEALTH_CHECKS} servers at once"),
        )),
        EngineRequest::Capacity(gateways) if gateways.len() > MAX_GATEWAYS => Err(invalid(
            format!("a host looks for at most {MAX_GATEWAYS} gateways"),
        )),
        // Pools, archives, repositories and moves check their own values; the others are numbers.
        EngineRequest::Version
        | EngineRequest::Alone(AloneRequest::Run { .. } | AloneRequest::Borrowed)
        | EngineRequest::Archive(_)
        | EngineRequest::Shared(_)
        | EngineRequest::DropVolume(..)
        | EngineRequest::Migration(_)
        | EngineRequest::Repository(..)
        | EngineRequest::ShutDown
        | EngineRequest::Capabilities
        | EngineRequest::Observe
        | EngineRequest::Audio(_)
        | EngineRequest::Liveness
        | EngineRequest::Space
        | EngineRequest::Inspect(_)
        | EngineRequest::Visits(_)
        | EngineRequest::Counters(_)
        | EngineRequest::BusiestProcesses
        | EngineRequest::Points { .. }
        | EngineRequest::Measure { .. }
        | EngineRequest::MeasureVolume(_)
        | EngineRequest::MakePool { .. }
        | EngineRequest::ChangePool(..)
        | EngineRequest::Capacity(_)
        | EngineRequest::ReplaceVolume { .. }
        | EngineRequest::Wipe(_)
        | EngineRequest::Snapshot(..)
        | EngineRequest::IsUnchanged(..)
        | EngineRequest::DropSnapshot { .. } => Ok(()),
    }
}

fn check_grace_periods<Server>(renewed: &[(Server, u32)]) -> Result<(), Problem> {
    renewed
        .iter()
        .try_for_each(|(_, seconds)| check_grace_period(*seconds))
}

pub(super) fn check_definition(definition: &RunConfig) -> Result<(), Problem> {
    if !is_valid_name(&definition.name, MAX_HOST_NAME, "-") {
        let name = quoted(&definition.name);
        return Err(invalid(format!(
            "{name} is not a host name; use letters, digits and hyphens, such as pbx1"
        )));
    }
    if !MEMORY_BYTES.contains(&definition.memory_bytes) {
        return Err(invalid(format!(
            "{} bytes of memory are not from 4 MiB to 64 TiB",
            definition.memory_bytes
        )));
    }
    definition.addresses().try_for_each(check_nic)?;
    check_name_servers(&definition.name_servers)?;
    check_time_zone(definition)?;
    definition
        .test_call
        .as_deref()
        .map_or(Ok(()), check_test_call)?;
    ports::check_definition(definition)?;
    check_nics(definition)
}

fn check_test_call(order: &TestCallOrder) -> Result<(), Problem> {
    let is_valid = |account: &EchoAccount| {
        TestAccount::is_valid_name(&account.name)
            && TestAccount::is_valid_number(&account.echo_number)
    };
    if order.port == 0 || !order.account.as_ref().is_none_or(is_valid) {
        return Err(invalid(
            "a test call needs a port, an account such as 199, and a number such as 600",
        ));
    }
    Ok(())
}

fn check_fence_orders(
    Orders {
        networks,
        watched,
        sip_targets,
        ..
    }: &Orders,
) -> Result<(), Problem> {
    if networks.len() > MAX_PROBED_NETWORKS
        || watched.len().max(sip_targets.len()) > MAX_WATCHED_SERVERS
    {
        let limits = format!("{MAX_PROBED_NETWORKS} networks and {MAX_WATCHED_SERVERS} servers");
        return Err(invalid(format!("a fence agent watches at most {limits}")));
    }
    match networks
        .iter()
        .find(|network| !is_valid_name(&network.bridge, MAX_INTERFACE_NAME, "-_."))
    {
        Some(network) => Err(invalid(format!(
            "{} is not the name of a bridge, such as br0",
            quoted(&network.bridge)
        ))),
        None => Ok(()),
    }
}

fn check_probe(probe: &AddressProbe) -> Result<(), Problem> {
    if probe.addresses.len() > AddressProbe::MAX_ADDRESSES {
        return Err(invalid(format!(
            "a probe asks for at most {} addresses",
            AddressProbe::MAX_ADDRESSES
        )));
    }
    if !is_valid_name(&probe.bridge, MAX_INTERFACE_NAME, "-_.") {
        return Err(invalid(format!(
            "{} is not the name of a bridge, such as br0",
            quoted(&probe.bridge)
        )));
    }
    Ok(())
}

fn validate_health_checks(health_checks: &[HealthCheck]) -> Result<(), Problem> {
    if health_checks.len() > MAX_HEALTH_CHECKS {
        return Err(invalid(format!(
            "a host asks at most {MAX_HEALTH_CHECKS} servers at once"
        )));
    }
    // A command is validated where it runs, so that a bad one does not fail the whole request.
    health_checks
        .iter()
        .try_for_each(|health_check| match &health_check.probe {
            HealthProbe::Sip { nic, .. } => nic.as_ref().map_or(Ok(()), check_nic),
            HealthProbe::Gateway(nic) => check_nic(nic),
            HealthProbe::Command(_) => Ok(()),
        })
}

fn check_wake(definition: &RunConfig, connections: &[DeadConnection]) -> Result<(), Problem> {
    if connections.len() > DeadConnection::MAX {
        return Err(invalid(format!(
            "a host wakes at most {} connections at once",
            DeadConnection::MAX
        )));
    }
    let is_own = |address: SocketAddr| {
        definition
            .addresses()
            .any(|nic| nic.address.addr() == address.ip())
    };
    match connections
        .iter()
        .find(|connection| !is_own(connection.own))
    {
        Some(foreign) => Err(invalid(format!(
            "{} is no address of {}",
            foreign.own.ip(),
            definition.name
        ))),
        None => Ok(()),
    }
}

fn check_hidden_resets(
    HiddenResets {
        macs,
        closing_ports,
        seconds,
    }: &HiddenResets,
) -> Result<(), Problem> {
    let max_count = HiddenResets::MAX;
    let max_seconds = HiddenResets::MAX_SECONDS;
    if max_count < macs.len().max(closing_ports.len()) || max_seconds < *seconds {
        return Err(invalid(format!(
            "resets are hidden for at most {max_count} cards and ports, and {max_seconds} s"
        )));
    }
    macs.iter().copied().try_for_each(check_mac)
}

fn check_image_source(source: &str) -> Result<(), Problem> {
    let is_line = source.len() <= MAX_SOURCE_BYTES && !source.contains(char::is_control);
    if is_line && (source.starts_with('/') || source.starts_with("docker://")) {
        return Ok(());
    }
    Err(invalid(format!(
        "the image {} needs a full path, such as /srv/images/pbx.tar, or a name like docker://debian:12",
        quoted(source)
    )))
}

fn check_name_servers(servers: &[IpAddr]) -> Result<(), Problem> {
    if servers.len() > MAX_NAME_SERVERS {
        return Err(invalid(format!(
            "a server has at most {MAX_NAME_SERVERS} name servers"
        )));
    }
    match servers
        .iter()
        .find(|server| server.is_unspecified() || server.is_multicast())
    {
        Some(unusable) => Err(invalid(format!(
            "'{unusable}' is not a name server's address, such as 10.0.0.53"
        ))),
        None => Ok(()),
    }
}

fn check_time_zone(definition: &RunConfig) -> Result<(), Problem> {
    match time_zone::from_options(&definition.options) {
        Some(zone) if !time_zone::is_valid_name(zone) => Err(invalid(format!(
            "{} is not a time zone; use a name such as Europe/Berlin",
            quoted(zone)
        ))),
        Some(_) if definition.engine == EngineKind::Qemu => Err(invalid(
            "the time zone of a virtual machine cannot be set from outside; leave it out",
        )),
        Some(_) | None => Ok(()),
    }
}

fn check_nics(definition: &RunConfig) -> Result<(), Problem> {
    let max_nics = ServerSpec::MAX_NICS;
    let max_addresses = ServerSpec::MAX_ADDRESSES;
    if max_nics < definition.nics().count() || max_addresses < definition.addresses().count() {
        return Err(invalid(format!(
            "a server has at most {max_nics} cards and {max_addresses} addresses"
        )));
    }
    let is_in_order =
        |(previous, next): (&NicConfig, &NicConfig)| match previous.number == next.number {
            true => (previous.mac, &previous.bridge) == (next.mac, &next.bridge),
            false => {
                previous.number < next.number && previous.bridge.is_some() == next.bridge.is_some()
            }
        };
    if definition
        .addresses()
        .zip(definition.addresses().skip(1))
        .all(is_in_order)
    {
        return Ok(());
    }
    Err(invalid(
        "the cards must be in order, each with one MAC address and one bridge",
    ))
}

fn check_nic(nic: &NicConfig) -> Result<(), Problem> {
    if let Some(bridge) = nic
        .bridge
        .as_ref()
        .filter(|name| !is_valid_name(name, MAX_INTERFACE_NAME, "-_."))
    {
        let bridge = quoted(bridge);
        return Err(invalid(format!(
            "{bridge} is not a bridge's name; use up to 15 letters and digits, such as br0"
        )));
    }
    let address = nic.address.addr();
    let gateway = nic.gateway;
    let is_special = address.is_unspecified() || address.is_loopback() || address.is_multicast();
    if is_special || nic.address.prefix_len() == 0 {
        return Err(invalid(format!(
            "'{}' is not a server's address, such as 10.0.0.2/24",
            nic.address
        )));
    }
    // On a bridge that the host creates, only a routed address may have an off-subnet gateway.
    let may_be_outside = nic.awaits_bridge || nic.address == address.into();
    let is_usable = gateway.is_ipv4() == address.is_ipv4()
        && !gateway.is_unspecified()
        && !gateway.is_loopback();
    if gateway == address || !is_usable || !(may_be_outside || nic.address.contains(&gateway)) {
        return Err(invalid(format!(
            "the gateway '{gateway}' is not another address of {}",
            nic.address.trunc()
        )));
    }
    check_mac(nic.mac)
}

fn check_mac(mac: Mac) -> Result<(), Problem> {
    mac.validation_error().map_or(Ok(()), |flaw| {
        Err(invalid(format!("the MAC address '{mac}' {flaw}")))
    })
}

fn check_grace_period(seconds: u32) -> Result<(), Problem> {
    if seconds > MAX_GRACE_SECONDS {
        return Err(invalid(format!(
            "a grace period of {seconds} s is not from 0 to {MAX_GRACE_SECONDS} s"
        )));
    }
    Ok(())
}

/// Whether `text` starts with a letter or digit, has only letters, digits and characters of
/// `punctuation`, and is at most `max_bytes` long.
fn is_valid_name(text: &str, max_bytes: usize, punctuation: &str) -> bool {
    text.len() <= max_bytes
        && text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || punctuation.contains(character))
}
