//! The customers' servers. They are made with the commands that a user would type, and the
//! cluster's defaults copy them and fail them over.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use api_types::compute::{CallRecord, Server};
use engines::Client;
use engines::stores::CallContext;
use traffic::namespaces::DemoNamespace;
use traffic::registrar::password_of;
use traffic::stop::Stop;

use super::customers::{BANK, CUSTOMERS, DemoCustomer, HOTEL};
use super::hosts::Hosts;
use super::topology::Topology;
use super::traffic::{FIRST_ACCOUNT, Traffic};

/// The template whose registrar is part of this program, and has the demo's accounts already.
pub(super) const STAND_IN: &str = "registrar";
/// How often a download checks whether the demo is to end.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The engine services of the hosts. Dropping this stops their servers.
pub(super) struct EngineServices<'a> {
    topology: &'a Topology,
    program: PathBuf,
    template: &'a str,
}

impl<'a> EngineServices<'a> {
    /// Gives each host a bridge to the wire, before the hosts start.
    pub(super) fn prepare(
        topology: &'a Topology,
        template: &'a str,
    ) -> anyhow::Result<Option<Self>> {
        let Topology::Wire { namespaces, .. } = topology else {
            ensure!(
                template == STAND_IN,
                "--template {template} needs root; run the demo with sudo"
            );
            return Ok(None);
        };
        DemoNamespace::HOSTS
            .into_iter()
            .try_for_each(|namespace| namespaces.add_bridge(namespace))?;
        Ok(Some(Self {
            topology,
            program: std::env::current_exe().context("find this program")?,
            template,
        }))
    }

    /// Builds a real telephone system's template for the bank's host. The demo's hosts reach no
    /// mirror of Debian from their network namespaces, so they cannot build it themselves.
    pub(super) fn fetch_template(&self, cache: &Path, stop: &Stop) -> anyhow::Result<()> {
        if self.template == STAND_IN {
            return Ok(());
        }
        let Some(host) = self.topology.hosts().get(BANK.host) else {
            return Ok(());
        };
        println!(
            "building the template {} from Debian's packages; the first time takes some minutes",
            self.template
        );
        let client = Client::for_data_folder(&host.configuration.with_file_name("data"));
        let context = CallContext::default();
        std::thread::scope(|scope| {
            let fetching = scope.spawn(|| {
                engines::fetch_template(self.template, cache, client.directory(), &context)
            });
            while !fetching.is_finished() && !stop.wait(STOP_CHECK_INTERVAL) {}
            context.cancel();
            let fetched = fetching
                .join()
                .map_err(|_| anyhow!("the build of the template has failed"))?;
            fetched.map_err(|problem| anyhow!("{problem}"))
        })
    }

    /// Makes the customers and their servers.
    pub(super) fn create_customers(&self, hosts: &Hosts<'_>) -> anyhow::Result<()> {
        for host in 0..self.topology.hosts().len() {
            let size = if self.template == STAND_IN {
                "2G"
            } else {
                "4G"
            };
            run_command(hosts, host, &format!("storage init --loop {size}"), &[])?;
        }
        run_command(hosts, 0, "network add LAN 10.77.0.0/24 --bridge br0", &[])?;
        for customer in &CUSTOMERS {
            add_customer(
                hosts,
                customer,
                if customer.name == BANK.name {
                    self.template
                } else {
                    STAND_IN
                },
            )?;
        }
        let shell = hosts.command_line(&["server", "shell", &BANK.server_name()]);
        println!("                   (`{shell}` leads into a server)");
        Ok(())
    }

    /// Ends a host's engine service and its servers.
    pub(super) fn stop_on(&self, number: usize) {
        let Some(host) = self.topology.hosts().get(number) else {
            return;
        };
        let client = Client::for_data_folder(&host.configuration.with_file_name("data"));
        if Path::exists(client.directory()) {
            let mut stop = self.topology.command(number, &self.program);
            stop.args(["engines", "--stop-servers", "--directory"])
                .arg(client.directory());
            if !stop
                .stdin(Stdio::null())
                .output()
                .is_ok_and(|output| output.status.success())
            {
                eprintln!(
                    "palisade: the virtual servers of host{} may still run",
                    number + 1
                );
            }
        }
    }
}

fn add_customer(hosts: &Hosts<'_>, customer: &DemoCustomer, template: &str) -> anyhow::Result<()> {
    let DemoCustomer {
        name,
        display_name,
        phones,
        ..
    } = customer;
    let server = customer.server_name();
    let host = customer.host_name();
    let address = customer.sip_address().ip();
    let memory = if template == STAND_IN { "128M" } else { "512M" };
    run_command(
        hosts,
        0,
        &format!("customer add {name}"),
        &["--display-name", display_name],
    )?;
    let placement_options =
        format!("--customer {name} --host {host} --network LAN --address {address}");
    run_command(
        hosts,
        0,
        &format!(
            "server add {server} {placement_options} --template {template} --memory {memory} --grace 5 --copy-every off"
        ),
        &[],
    )?;
    if template != STAND_IN {
        run_command(
            hosts,
            0,
            &format!("server exec {server}"),
            &["--", "sh", "-ec", &accounts_script(template)],
        )?;
    }
    // Copies are switched on only now, so that the first copy has the accounts.
    run_command(
        hosts,
        0,
        &format!("server set {server} --copy-every default"),
        &[],
    )?;
    let wifi = if customer.loss_percent == 0 {
        ""
    } else {
        "; half of them lose audio, as on bad Wi-Fi"
    };
    println!("{display_name:<18} {server} on {host} at {address}, with {phones} phones{wifi}");
    Ok(())
}

/// Runs a command on a host. `line` is split at spaces, and `trailing_arguments` follow all
/// options.
fn run_command(
    hosts: &Hosts<'_>,
    host: usize,
    line: &str,
    trailing_arguments: &[&str],
) -> anyhow::Result<()> {
    let mut command = hosts.palisade_command(host, &line.split(' ').collect::<Vec<_>>());
    let output = command
        .args(trailing_arguments)
        .output()
        .context("run a command")?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "`palisade {line}`: {}",
        stderr.trim().trim_start_matches("palisade: ")
    );
    Ok(())
}

/// The script that gives a real telephone system the accounts of the demo's phones, once it is up.
fn accounts_script(service: &str) -> String {
    let numbers = (FIRST_ACCOUNT..FIRST_ACCOUNT + BANK.phones).map(|number| number.to_string());
    let lines: String = numbers
        .map(|number| format!("{number} {}\n", password_of(&number)))
        .collect();
    format!(
        "printf '{lines}' >/etc/{service}/accounts
        for second in $(seq 120); do systemctl -q is-active {service} 2>/dev/null && break; sleep 1; done
        systemctl reload {service}"
    )
}

impl Drop for EngineServices<'_> {
    fn drop(&mut self) {
        for host in 0..self.topology.hosts().len() {
            self.stop_on(host);
        }
    }
}

/// A line for each customer: the server as the cluster sees it, and the phones as they see it.
pub(super) fn progress_lines(hosts: &Hosts<'_>, traffic: &Traffic) -> Vec<String> {
    let servers: Vec<Server> = hosts.list(&["server", "list"]);
    let line = |customer: &DemoCustomer| {
        let Server {
            name, state, host, ..
        } = servers
            .iter()
            .find(|server| server.name == customer.server_name())?;
        let phones = traffic.stats(customer).registered;
        let share = if phones == customer.phones {
            "all"
        } else {
            "not all"
        };
        Some(format!(
            "{name} is {state} on {}, {share} {} phones are registered",
            host.name, customer.phones
        ))
    };
    CUSTOMERS.iter().filter_map(line).collect()
}

/// The cluster's report on a bad call of the hotel, once there is one.
pub(super) fn bad_call_line(hosts: &Hosts<'_>) -> Option<String> {
    let CallRecord {
        from, to, detail, ..
    } = hosts
        .list(&["server", "calls", &HOTEL.server_name(), "--bad"])
        .pop()?;
    Some(format!(
        "a call from {from} to {to} at {} sounds bad: {detail}",
        HOTEL.display_name
    ))
}
