//! Three real hosts in the demo's network namespaces, with real devices and kernel firewalls.

#![cfg(test)]
#![expect(
    clippy::disallowed_methods,
    reason = "tests are shells: they start programs and read their files"
)]

use std::fs::{self, File};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use config::provision::{self, FirewallSwitch, NewCluster, NewHost, Provisioned};
use log_format::ids::ClusterId;
use serde_json::Value;
use traffic::namespaces::{DemoNamespace, Namespaces};

use crate::cluster::ApiClient;
use crate::support::{Scratch, output_of, print_last_lines, thread_in, wait_until};

/// The program under test: the one built beside this test, or the one that `PALISADE_BINARY` names.
pub(crate) fn binary() -> PathBuf {
    let beside = || {
        Some(
            std::env::current_exe()
                .ok()?
                .parent()?
                .parent()?
                .join("palisade"),
        )
    };
    let path = std::env::var_os("PALISADE_BINARY")
        .map(PathBuf::from)
        .or_else(beside)
        .unwrap();
    let path = fs::canonicalize(&path).unwrap_or(path);
    assert!(
        path.exists(),
        "{} is missing: run `cargo build` first",
        path.display()
    );
    path
}

/// Three hosts, killed when dropped.
pub(crate) struct WireCluster {
    pub(crate) network: Namespaces,
    hosts: Vec<Host>,
    folder: Scratch,
}

struct Host {
    place: DemoNamespace,
    provisioned: Provisioned,
    process: Child,
}

impl WireCluster {
    /// Creates the namespaces, starts the hosts, and waits until they have a leader and all enforce
    /// blocks.
    pub(crate) fn start() -> Self {
        Self::start_with(|configuration| configuration)
    }

    /// Like [`Self::start`], with changed configurations.
    pub(crate) fn start_with(change: impl Fn(String) -> String) -> Self {
        Self::start_on(Namespaces::create().unwrap(), change)
    }

    /// Like [`Self::start_with`], in existing namespaces.
    pub(crate) fn start_on(network: Namespaces, change: impl Fn(String) -> String) -> Self {
        let folder = Scratch::new("wire-cluster");
        let hosts = DemoNamespace::HOSTS.map(new_host).to_vec();
        let cluster = NewCluster {
            id: ClusterId::new([9; 16]),
            hosts,
        };
        let made = provision::provision(&cluster, &folder.path().join("cluster")).unwrap();
        let hosts = DemoNamespace::HOSTS
            .into_iter()
            .zip(made)
            .map(|(place, provisioned)| {
                let configuration = fs::read_to_string(&provisioned.configuration).unwrap();
                fs::write(&provisioned.configuration, change(configuration)).unwrap();
                let process = serve(&network, &folder, place, &provisioned.configuration);
                Host {
                    place,
                    provisioned,
                    process,
                }
            });
        let cluster = Self {
            hosts: hosts.collect(),
            network,
            folder,
        };
        for place in DemoNamespace::HOSTS {
            wait_until("the sensor captures", || {
                cluster.log(place).contains("capture started")
            });
        }
        wait_until("the hosts have a leader and enforce blocks", || {
            cluster.is_whole()
        });
        cluster
    }

    /// Starts another cluster of one host in a namespace that has no host, and waits until it
    /// leads.
    pub(crate) fn add_other_cluster(&mut self, place: DemoNamespace, name: &str, sections: &str) {
        let hosts = vec![NewHost {
            name: name.to_owned(),
            ..new_host(place)
        }];
        let cluster = NewCluster {
            id: ClusterId::new([8; 16]),
            hosts,
        };
        let provisioned = provision::provision(&cluster, &self.folder.path().join(name))
            .unwrap()
            .remove(0);
        let configuration = fs::read_to_string(&provisioned.configuration).unwrap();
        fs::write(
            &provisioned.configuration,
            format!("{configuration}\n{sections}"),
        )
        .unwrap();
        let process = serve(
            &self.network,
            &self.folder,
            place,
            &provisioned.configuration,
        );
        self.hosts.push(Host {
            place,
            provisioned,
            process,
        });
        wait_until("the other cluster has a leader", || {
            !self.status(place)["leader"].is_null()
        });
    }

    /// The namespaces that have a host, of any cluster.
    pub(crate) fn places(&self) -> Vec<DemoNamespace> {
        self.hosts.iter().map(|host| host.place).collect()
    }

    /// The cluster's status according to a host, also during an election; `null` if the host does
    /// not respond.
    pub(crate) fn status(&self, place: DemoNamespace) -> Value {
        self.get(place, "/cluster")
    }

    /// Reads from a host's API, which costs far less than a command; `null` if the host refuses or
    /// does not respond.
    pub(crate) fn get(&self, place: DemoNamespace, path: &str) -> Value {
        let api = self.api(place);
        let path = path.to_owned();
        thread_in(&self.network, place, move || api.get(&path))
            .join()
            .unwrap()
            .unwrap_or_default()
    }

    /// The first 200 items of a list of the API. Waits until the host answers.
    pub(crate) fn items(&self, place: DemoNamespace, path: &str) -> Vec<Value> {
        let path = format!(
            "{path}{}per=200",
            if path.contains('?') { '&' } else { '?' }
        );
        serde_json::from_value(self.wait_for_answer(place, &path)["items"].take()).unwrap()
    }

    /// Like [`Self::get`], but waits until the host answers.
    pub(crate) fn wait_for_answer(&self, place: DemoNamespace, path: &str) -> Value {
        let mut answer = Value::Null;
        wait_until(&format!("{place} answers {path}"), || {
            answer = self.get(place, path);
            !answer.is_null()
        });
        answer
    }

    pub(crate) fn is_whole(&self) -> bool {
        let status = self.status(DemoNamespace::Host1);
        let enforces =
            |host: &Value| host["status"] == "active" && host["firewall"]["mode"] == "enforcing";
        let hosts = status["hosts"].as_array().cloned().unwrap_or_default();
        !status["leader"].is_null() && hosts.len() == 3 && hosts.iter().all(enforces)
    }

    /// A `palisade` command with this host's configuration, in its namespace.
    pub(crate) fn palisade(&self, place: DemoNamespace, arguments: &[&str]) -> Command {
        let host = self.host(place);
        let mut command = self.network.command_in(place, binary());
        command
            .args(arguments)
            .arg("--config")
            .arg(&host.provisioned.configuration)
            .stdin(Stdio::null());
        command
    }

    /// A client of a host's API, for threads inside its namespace.
    pub(crate) fn api(&self, place: DemoNamespace) -> ApiClient {
        ApiClient::new(SocketAddr::from(([127, 0, 0, 1], 8443)), &self.data(place))
    }

    /// A host's data directory.
    pub(crate) fn data(&self, place: DemoNamespace) -> PathBuf {
        self.host(place)
            .provisioned
            .configuration
            .with_file_name("data")
    }

    /// What a host has logged since its last start.
    pub(crate) fn log(&self, place: DemoNamespace) -> String {
        fs::read_to_string(self.folder.path().join(format!("{place}.log"))).unwrap()
    }

    /// The id of a host's main process.
    pub(crate) fn process_id(&self, place: DemoNamespace) -> u32 {
        self.host(place).process.id()
    }

    /// Sends a signal to a host's process.
    pub(crate) fn signal(&self, place: DemoNamespace, name: &str) {
        let process = self.process_id(place).to_string();
        output_of(Command::new("/usr/bin/kill").args(["-s", name, &process]));
    }

    /// Kills a host, empties its kernel's tables, as a reboot does, and starts it with a changed
    /// configuration.
    pub(crate) fn reboot(&mut self, place: DemoNamespace, change: impl FnOnce(String) -> String) {
        let host = self
            .hosts
            .iter_mut()
            .find(|host| host.place == place)
            .unwrap();
        host.process.kill().unwrap();
        host.process.wait().unwrap();
        output_of(
            self.network
                .command_in(place, "/usr/sbin/nft")
                .args(["flush", "ruleset"]),
        );
        let rules = output_of(
            self.network
                .command_in(place, "/usr/sbin/nft")
                .args(["list", "ruleset"]),
        );
        assert_eq!(rules, "", "the reboot has emptied the kernel's tables");
        let configuration = &host.provisioned.configuration;
        fs::write(
            configuration,
            change(fs::read_to_string(configuration).unwrap()),
        )
        .unwrap();
        host.process = serve(&self.network, &self.folder, place, configuration);
    }

    /// Kills a host, unless it has ended.
    pub(crate) fn kill(&mut self, place: DemoNamespace) {
        let host = self
            .hosts
            .iter_mut()
            .find(|host| host.place == place)
            .unwrap();
        let _ = host.process.kill();
        let _ = host.process.wait();
    }

    /// Starts a host that was killed.
    pub(crate) fn restart(&mut self, place: DemoNamespace) {
        let host = self
            .hosts
            .iter_mut()
            .find(|host| host.place == place)
            .unwrap();
        host.process = serve(
            &self.network,
            &self.folder,
            place,
            &host.provisioned.configuration,
        );
    }

    /// Starts a host again with these variables in its environment.
    pub(crate) fn restart_with(&mut self, place: DemoNamespace, variables: &[(&str, &str)]) {
        self.kill(place);
        let host = self
            .hosts
            .iter_mut()
            .find(|host| host.place == place)
            .unwrap();
        let mut command = serve_command(
            &self.network,
            &self.folder,
            place,
            &host.provisioned.configuration,
        );
        host.process = command.envs(variables.iter().copied()).spawn().unwrap();
    }

    /// Whether a host's process has exited.
    pub(crate) fn has_exited(&mut self, place: DemoNamespace) -> bool {
        let host = self
            .hosts
            .iter_mut()
            .find(|host| host.place == place)
            .unwrap();
        host.process.try_wait().unwrap().is_some()
    }

    fn host(&self, place: DemoNamespace) -> &Host {
        self.hosts.iter().find(|host| host.place == place).unwrap()
    }

    /// The blocks that a host lists.
    pub(crate) fn blocks(&self, place: DemoNamespace) -> Vec<Value> {
        self.items(place, "/blocks")
    }

    /// Whether an address is in one of the sets that this host's kernel drops.
    pub(crate) fn kernel_blocks(&self, place: DemoNamespace, address: IpAddr) -> bool {
        let rules = self.rules(place);
        // The `home` sets exempt addresses from country blocks; they do not drop.
        let rules = rules
            .split("set ")
            .filter(|set| !set.starts_with("home"))
            .collect::<String>();
        let wanted = address.to_string();
        rules
            .split(|c: char| !c.is_ascii_hexdigit() && c != '.' && c != ':')
            .any(|word| word == wanted)
    }

    /// Packets that this host's XDP program and its nftables rules have dropped.
    pub(crate) fn dropped_packets(&self, place: DemoNamespace) -> u64 {
        let status = self.status(place);
        let hosts = status["hosts"].as_array().unwrap();
        let host = hosts
            .iter()
            .find(|host| host["name"] == place.to_string())
            .unwrap();
        dropped_early(host["firewall"]["reason"].as_str().unwrap())
            + dropped_by_rules(&self.rules(place))
    }

    /// The nftables rules of a host's kernel.
    pub(crate) fn rules(&self, place: DemoNamespace) -> String {
        // `ip netns exec` would be a second program, and would copy all mounts.
        let list = || output_of(Command::new("/usr/sbin/nft").args(["list", "ruleset"]));
        thread_in(&self.network, place, list).join().unwrap()
    }
}

impl Drop for WireCluster {
    fn drop(&mut self) {
        for host in &mut self.hosts {
            let _ = host.process.kill();
            let _ = host.process.wait();
            if std::thread::panicking() {
                print_last_lines(&self.folder.path().join(format!("{}.log", host.place)));
            }
        }
    }
}

/// The sum of the drop counters in a rule set.
pub(crate) fn dropped_by_rules(rules: &str) -> u64 {
    let counters = rules
        .lines()
        .map(str::trim)
        .filter_map(|line| line.strip_prefix("packets "));
    counters
        .filter_map(|rest| rest.split(' ').next()?.parse::<u64>().ok())
        .sum()
}

/// The packets that the XDP program has dropped, according to a host's status text.
pub(crate) fn dropped_early(status_text: &str) -> u64 {
    let Some((before, _)) = status_text.split_once(" packets dropped") else {
        return 0;
    };
    before.rsplit(' ').next().unwrap().parse().unwrap()
}

fn serve(
    network: &Namespaces,
    folder: &Scratch,
    place: DemoNamespace,
    configuration: &Path,
) -> Child {
    serve_command(network, folder, place, configuration)
        .spawn()
        .unwrap()
}

fn serve_command(
    network: &Namespaces,
    folder: &Scratch,
    place: DemoNamespace,
    configuration: &Path,
) -> Command {
    let log = File::create(folder.path().join(format!("{place}.log"))).unwrap();
    let mut serve = network.command_in(place, binary());
    serve.args(["serve", "--config"]).arg(configuration);
    serve.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
    serve
}

fn new_host(place: DemoNamespace) -> NewHost {
    NewHost {
        name: place.to_string(),
        address: SocketAddr::new(place.ipv4().unwrap().into(), 7100),
        console: SocketAddr::from(([127, 0, 0, 1], 8443)),
        plain_console: true,
        devices: vec!["eth0".to_owned()],
        playback: None,
        firewall: FirewallSwitch::On,
    }
}
