//! Reloads on SIGHUP the console's certificate and names, and `firewall.never_block`. Other changed
//! keys are only reported, since they need a restart. After an error the host continues with its
//! previous configuration.

use std::collections::BTreeSet;

use anyhow::Context;
use api::Transport;
use config::{Config, ConsoleSecurity, text_file};
use toml::{Table, Value};

use super::api_server;
use super::start::Host;

/// Keys that take effect without a restart.
const RELOADABLE_KEYS: [&str; 2] = ["console.names", "firewall.never_block"];

/// Reloads the configuration, and compares it with the one that the host started with.
pub(crate) struct Reloader<'a> {
    startup_config: &'a Config,
    startup_text: String,
}

impl<'a> Reloader<'a> {
    pub(crate) fn new(started: &'a Config) -> Self {
        // A pipe cannot be read twice; a reload then reports that.
        let is_file = started.file.is_file();
        let text = if is_file {
            text_file::read_toml(&started.file).ok()
        } else {
            None
        };
        Self {
            startup_config: started,
            startup_text: text.unwrap_or_default(),
        }
    }

    /// Reloads the certificate and the configuration independently, so that a mistake in the
    /// configuration cannot let a certificate expire.
    pub(crate) fn reload(&self, host: &Host) {
        actuators::resolver::expire();
        let transport = self.reload_certificate(host);
        let config_result = self.reload_configuration(host, transport.as_ref().ok());
        if let Err(error) = &transport {
            tracing::error!(
                error = format!("{error:#}"),
                "the console keeps its certificate and names"
            );
        }
        match config_result {
            Err(error) => tracing::error!(
                error = format!("{error:#}"),
                "the host keeps its configuration"
            ),
            Ok(()) if transport.is_ok() => tracing::info!("reloaded"),
            Ok(()) => {}
        }
    }

    /// Reloads the console's certificate. The host's own certificate is replaced only by its
    /// renewal.
    fn reload_certificate(&self, host: &Host) -> anyhow::Result<Transport> {
        let transport = api_server::transport(self.startup_config)?;
        if let (
            ConsoleSecurity::Files { .. },
            Transport::Tls {
                certificates_pem,
                key_pem,
            },
        ) = (&self.startup_config.console.security, &transport)
        {
            let result = host
                .http_server
                .certificate_setter()
                .set(certificates_pem, key_pem);
            result.context("use console.certificate with console.key")?;
        }
        Ok(transport)
    }

    fn reload_configuration(
        &self,
        host: &Host,
        transport: Option<&Transport>,
    ) -> anyhow::Result<()> {
        let file = &self.startup_config.file;
        anyhow::ensure!(file.is_file(), "{} is not a file", file.display());
        let text =
            text_file::read_toml(file).with_context(|| format!("read {}", file.display()))?;
        let config = config::parse(file, &text)?;
        if let Some(transport) = transport {
            host.http_server
                .set_names(api_server::names(&config), transport);
        }
        if let Some(resolve) = host
            .exemptions
            .reload(&config.firewall, &self.startup_config.data)
        {
            tokio::spawn(super::runner::run(resolve, host.handle.clone()));
        }
        host.handle.wake_background_tasks();
        for key in keys_needing_restart(&self.startup_text, &text) {
            tracing::warn!(
                key,
                "a changed key needs a restart: run `systemctl restart palisade`"
            );
        }
        Ok(())
    }
}

/// Lists the changed keys that a reload does not apply. Their values are left out, since they may
/// be secret.
fn keys_needing_restart(before: &str, after: &str) -> BTreeSet<String> {
    let [before, after] = [before, after].map(flatten_keys);
    let changed = before
        .keys()
        .chain(after.keys())
        .filter(|key| before.get(*key) != after.get(*key));
    changed
        .filter(|key| !RELOADABLE_KEYS.contains(&key.as_str()))
        .cloned()
        .collect()
}

/// Flattens a configuration into values named `section.key`.
fn flatten_keys(text: &str) -> Table {
    let mut keys = Table::new();
    for (section, values) in toml::from_str::<Table>(text).unwrap_or_default() {
        let Value::Table(values) = values else {
            continue;
        };
        keys.extend(
            values
                .into_iter()
                .map(|(key, value)| (format!("{section}.{key}"), value)),
        );
    }
    keys
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn added_removed_and_changed_keys_need_a_restart_unless_they_are_reloaded() {
        let before = "[console]\nlisten = 'a'\n[sensor]\ndevices = ['eth0']\nselftest = true\n";
        let after = "[console]\nlisten = \"a\" # same\nnames = ['b']\n[sensor]\ndevices = []\n[geo]\nurl = ''\n";
        assert_eq!(
            Vec::from_iter(keys_needing_restart(before, after)),
            ["geo.url", "sensor.devices", "sensor.selftest"]
        );
        assert_eq!(keys_needing_restart(after, after), BTreeSet::new());
    }
}
