//! The probes that a host sends to a server: in a health check, before a snapshot, and in a restore
//! test.

use engine_protocol::{EngineRequest, HealthProbe, ImportResult, NicConfig, RunConfig};
use ipnet::IpNet;
use log_format::event::{
    DEFAULT_SIP_PORT, EngineKind, HealthCheckSetting, Nic, NicAddress, ServerSpec,
};

use super::actions::{Action, epoch_token, restore_test_epoch_token};
use super::run_config::run_config;
use crate::inventory::{Server, Task};
use crate::servers::Servers;

pub(crate) fn probed_snapshot(servers: Servers<'_>, task: &Task) -> Option<Action> {
    let server = servers.inventory().server(task.server()?)?;
    // Probing a VM changes its port, so only a VM with a required health check is probed.
    let may_probe = server.profile.engine == EngineKind::Lxc
        || servers.inventory().required_check(server).is_some();
    let probe = if may_probe {
        health_probe_of(
            servers,
            server,
            servers
                .copies()
                .health_check_of_copy(server.id, &server.profile),
        )
    } else {
        None
    };
    Some(Action::Probed(
        server.id,
        probe,
        EngineRequest::Snapshot(
            epoch_token(servers.inventory(), server.id)?,
            task.snapshot_point(),
        ),
    ))
}

/// The probe for a server's health check; `None` if there is no check.
pub fn health_probe_of(
    servers: Servers<'_>,
    server: &Server,
    check: HealthCheckSetting,
) -> Option<HealthProbe> {
    HealthProbe::from_setting(
        check,
        run_config(servers, &server.profile, &server.place.pool).nic,
    )
}

/// The probe that checks whether a server has the gateway of its first NIC; `None` if it has no
/// NIC.
pub fn gateway_probe(servers: Servers<'_>, server: &Server) -> Option<HealthProbe> {
    nic_of(servers, server).map(HealthProbe::Gateway)
}

/// The NIC at which a host reaches one of its servers.
pub fn nic_of(servers: Servers<'_>, server: &Server) -> Option<NicConfig> {
    run_config(servers, &server.profile, &server.place.pool).nic
}

pub(crate) fn test_boot(servers: Servers<'_>, task: &Task) -> Option<EngineRequest> {
    // The snapshot's record is gone if its server was deleted meanwhile; then use the task's
    // settings.
    let point = servers.inventory().point_booted_by(task);
    let profile = point
        .map(|point| servers.guarded_settings_of(point))
        .or_else(|| task.profile.clone())?;
    let mut definition = test_boot_config(servers, &profile, &task.at.pool);
    definition.expects_sip = point.is_some_and(|point| servers.copies().expects_sip(point))
        || profile.origin == ImportResult::ORIGIN;
    let check = servers
        .copies()
        .health_check_of_copy(task.server()?, &profile);
    definition.test_health_check =
        Some(check).filter(|check| *check != HealthCheckSetting::Sip(DEFAULT_SIP_PORT));
    Some(EngineRequest::TestBoot(
        restore_test_epoch_token(task),
        definition,
    ))
}

/// The settings of a copy that boots without a network. The copy keeps its addresses even where
/// their networks are unknown, as at a site, because a telephone system may listen on those alone.
fn test_boot_config(servers: Servers<'_>, profile: &ServerSpec, pool: &str) -> RunConfig {
    let mut definition = run_config(servers, profile, pool);
    let addresses = || {
        profile
            .nics
            .iter()
            .flat_map(|nic| nic.addresses.iter().map(move |address| (nic, address)))
    };
    let is_known = |address: &NicAddress| {
        servers
            .networks()
            .network(&address.network)
            .is_some_and(|known| known.range.contains(&address.address))
    };
    if !addresses().all(|(_, address)| is_known(address)) {
        let mut nics = addresses().filter_map(|(nic, nic_address)| {
            let address = IpNet::new(
                nic_address.address,
                if nic_address.address.is_ipv4() {
                    24
                } else {
                    64
                },
            )
            .ok()?;
            let gateway = address
                .hosts()
                .skip(1)
                .find(|other| *other != nic_address.address)?;
            let Nic { mac, number, .. } = *nic;
            Some(NicConfig {
                bridge: None,
                awaits_bridge: false,
                address,
                gateway,
                mac,
                number,
                has_nat: false,
                vlan: None,
            })
        });
        definition.nic = nics.next();
        definition.more_addresses = nics.collect();
    }
    definition.outside = None;
    definition.isolate();
    definition
}
