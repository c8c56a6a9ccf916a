//! The firewall's layout on this machine: its table, devices and ports.

use actuators::firewall::{Layout, LayoutError, TableName, adapt_layout};
use config::{Config, FirewallConfig, SensorConfig};

/// Validates a firewall configuration and builds the layout from it. The SIP ports are added later,
/// with the first plan.
pub fn layout(config: &FirewallConfig) -> Result<Layout, LayoutError> {
    let devices: Vec<&str> = config.devices.iter().map(String::as_str).collect();
    let ports = projections::cluster::Settings::default().sip_ports;
    let layout = Layout::try_new(&devices, TableName::try_new(&config.table)?, &ports)?;
    Ok(layout.with_fast_path(config.fast_path))
}

/// Adapts the layout to guests behind this machine's bridges.
pub fn adapt_to_bridges(layout: Layout, config: &Config) -> Layout {
    let watched = match &config.sensor {
        SensorConfig::Devices(devices) => devices.as_slice(),
        SensorConfig::Playback(_) | SensorConfig::Off => &[],
    };
    adapt_layout(layout.clone(), watched).unwrap_or_else(|error| {
        let error = format!("{:#}", anyhow::Error::from(error));
        tracing::warn!(
            error,
            "cannot read this machine's bridges; guests behind them may be unprotected"
        );
        layout
    })
}
