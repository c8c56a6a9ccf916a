//! The demo's network: namespaces with a wire between them, or loopback.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread::JoinHandle;

use anyhow::Context;
use config::provision::{self, FirewallSwitch, NewCluster, NewHost, Provisioned};
use log_format::ids::ClusterId;
use traffic::namespaces::{DemoNamespace, Leftovers, Namespaces};
use traffic::relay;
use traffic::stop::Stop;
use traffic::tap::{AddressMap, Tap};

/// Hosts of the demo.
const HOSTS: u8 = 3;
/// Port of peers in namespaces.
const PEER_PORT: u16 = 7100;
/// Port of the console inside a namespace.
const INNER_CONSOLE_PORT: u16 = 8443;

/// The demo's network and the folders of its hosts.
pub(super) enum Topology {
    /// Namespaces, as root.
    Wire {
        /// Dropping this removes the namespaces.
        namespaces: Namespaces,
        /// Where the console is shown.
        console: SocketAddr,
        hosts: Vec<Provisioned>,
    },
    /// Loopback, without privileges.
    Loopback {
        /// Where the console is shown.
        console: SocketAddr,
        hosts: Vec<Provisioned>,
        /// What each host's sensor plays back.
        recordings: Vec<PathBuf>,
    },
}

impl Topology {
    /// Creates the network and the hosts' folders.
    pub(super) fn create(
        folder: &Path,
        console: SocketAddr,
        unprivileged: bool,
    ) -> anyhow::Result<Self> {
        if unprivileged || !rustix::process::geteuid().is_root() {
            return Self::create_on_loopback(folder, console);
        }
        let leftovers = Leftovers::find()?;
        if !leftovers.names.is_empty() {
            eprint!("{leftovers}");
        }
        let namespaces = Namespaces::create().context("make the demo's network namespaces")?;
        let hosts: Vec<NewHost> = (1..)
            .zip(DemoNamespace::HOSTS)
            .map(|(number, namespace)| wire_host(number, namespace))
            .collect();
        let hosts = provision::provision(&new_cluster(hosts)?, &folder.join("cluster"))?;
        Ok(Self::Wire {
            namespaces,
            console,
            hosts,
        })
    }

    fn create_on_loopback(folder: &Path, console: SocketAddr) -> anyhow::Result<Self> {
        let recordings: Vec<PathBuf> = (1..=HOSTS)
            .map(|number| folder.join(format!("wire{number}.pcap")))
            .collect();
        recordings.iter().try_for_each(|path| make_fifo(path))?;
        let hosts = (1..=HOSTS)
            .zip(&recordings)
            .map(|(number, recording)| loopback_host(number, console, recording))
            .collect::<anyhow::Result<_>>()?;
        let hosts = provision::provision(&new_cluster(hosts)?, &folder.join("cluster"))?;
        Ok(Self::Loopback {
            console,
            hosts,
            recordings,
        })
    }

    /// A sentence that describes the kind of demo.
    pub(super) fn description(&self) -> &'static str {
        match self {
            Self::Wire { .. } => {
                "three hosts in network namespaces of their own; the attack crosses a wire and the kernel drops it"
            }
            Self::Loopback { .. } => {
                "three hosts on loopback that drop nothing: without root they can neither capture nor drop packets, so\n\
                 they play back recorded traffic. Left out: customers with their servers and calls, and the death of a host.\n\
                 Run as root to see all of it"
            }
        }
    }

    pub(super) fn hosts(&self) -> &[Provisioned] {
        match self {
            Self::Wire { hosts, .. } | Self::Loopback { hosts, .. } => hosts,
        }
    }

    /// URL of the console.
    pub(super) fn console_address(&self) -> String {
        match self {
            Self::Wire { console, .. } | Self::Loopback { console, .. } => {
                format!("http://{console}/")
            }
        }
    }

    /// A command that runs in this host's network.
    pub(super) fn command(&self, host: usize, program: &Path) -> Command {
        match (self, DemoNamespace::HOSTS.get(host)) {
            (Self::Wire { namespaces, .. }, Some(namespace)) => {
                namespaces.command_in(*namespace, program)
            }
            (Self::Wire { .. } | Self::Loopback { .. }, _) => Command::new(program),
        }
    }

    /// The namespaces, and the one of this host.
    pub(super) fn wire_of(&self, host: usize) -> anyhow::Result<(&Namespaces, DemoNamespace)> {
        let Self::Wire { namespaces, .. } = self else {
            anyhow::bail!("a host on loopback has no cable")
        };
        Ok((
            namespaces,
            *DemoNamespace::HOSTS.get(host).context("find the host")?,
        ))
    }

    /// Starts a thread in this namespace.
    pub(super) fn spawn(
        &self,
        namespace: DemoNamespace,
        run: impl FnOnce() + Send + 'static,
    ) -> anyhow::Result<JoinHandle<()>> {
        let handle = match self {
            Self::Wire { namespaces, .. } => Some(namespaces.handle(namespace)?),
            Self::Loopback { .. } => None,
        };
        let thread = move || match handle.map_or(Ok(()), |handle| handle.enter()) {
            Ok(()) => run(),
            Err(error) => eprintln!("palisade: {:#}", anyhow::Error::from(error)),
        };
        Ok(std::thread::Builder::new()
            .name(namespace.to_string())
            .spawn(thread)?)
    }

    /// The addresses of the hosts' registrars.
    pub(super) fn registrar_address(&self, host: u8) -> SocketAddr {
        match self {
            Self::Wire { .. } => SocketAddr::from(([10, 77, 0, 10 + host], 5060)),
            Self::Loopback { .. } => {
                // The port follows from the process id, so that two demos can run at once.
                let port_offset = u16::try_from(std::process::id() % 4_096).unwrap_or_default();
                SocketAddr::from(([127, 77, 0, 10 + host], 15_060 + port_offset))
            }
        }
    }

    /// An address from which traffic is sent.
    pub(super) fn source_address(&self, number: u8) -> IpAddr {
        match self {
            Self::Wire { .. } => IpAddr::from([10, 77, 0, number]),
            Self::Loopback { .. } => IpAddr::from([127, 77, 0, number]),
        }
    }

    /// Adds these addresses to a namespace.
    pub(super) fn add_sources(
        &self,
        namespace: DemoNamespace,
        numbers: &[u8],
    ) -> anyhow::Result<()> {
        match self {
            Self::Wire { namespaces, .. } => {
                let addresses = numbers.iter().map(|number| self.source_address(*number));
                let primary = namespace.ipv4().map(IpAddr::V4);
                Ok(namespaces.add_addresses(
                    namespace,
                    addresses.filter(|address| Some(*address) != primary),
                )?)
            }
            Self::Loopback { .. } => Ok(()),
        }
    }

    /// Records a registrar's traffic for the host's sensor; `None` where the sensor sees the wire.
    pub(super) fn open_tap(&self, host: u8) -> anyhow::Result<Option<Tap>> {
        let Self::Loopback { recordings, .. } = self else {
            return Ok(None);
        };
        let recorded = |number: u8| IpAddr::V4(Ipv4Addr::new(198, 51, 100, number));
        let mut map = AddressMap::default().endpoint(
            self.registrar_address(host),
            SocketAddr::new(IpAddr::from([192, 0, 2, 10 + host]), 5060),
        );
        for number in 20..=u8::MAX {
            map = map.address(self.source_address(number), recorded(number));
        }
        let path = recordings
            .get(usize::from(host - 1))
            .context("a recording for each host")?;
        Ok(Some(Tap::open(map, std::slice::from_ref(path))?))
    }

    /// Makes the first host's console reachable from outside its namespace.
    pub(super) fn open_console(
        &self,
        console: SocketAddr,
        folder: &Path,
        stop: &Stop,
    ) -> anyhow::Result<Vec<JoinHandle<()>>> {
        let Self::Wire { .. } = self else {
            return Ok(Vec::new());
        };
        let listener = TcpListener::bind(console).with_context(|| {
            format!("show the console on {console} (choose another with --console)")
        })?;
        let path = folder.join("console.sock");
        let target = SocketAddr::from(([127, 0, 0, 1], INNER_CONSOLE_PORT));
        let inner_path = path.clone();
        let inner_stop = stop.clone();
        let outer_stop = stop.clone();
        let inner = self.spawn(DemoNamespace::Host1, move || {
            print_failure(relay::run_inner(&inner_path, target, &inner_stop))
        })?;
        let outer = std::thread::Builder::new()
            .name("console relay".to_owned())
            .spawn(move || print_failure(relay::run_outer(&listener, &path, &outer_stop)))?;
        Ok(vec![inner, outer])
    }
}

/// Prints the failure of a traffic program. The demo continues without it.
pub(super) fn print_failure<T, E: std::error::Error + Send + Sync + 'static>(result: Result<T, E>) {
    if let Err(error) = result {
        eprintln!("palisade: demo: {:#}", anyhow::Error::from(error));
    }
}

fn new_cluster(hosts: Vec<NewHost>) -> anyhow::Result<NewCluster> {
    let mut id = [0; 16];
    getrandom::fill(&mut id)
        .map_err(|error| anyhow::anyhow!("choose a random cluster id: {error}"))?;
    Ok(NewCluster {
        id: ClusterId::new(id),
        hosts,
    })
}

fn wire_host(number: u8, namespace: DemoNamespace) -> NewHost {
    let address = namespace
        .ipv4()
        .map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), IpAddr::V4);
    NewHost {
        name: format!("host{number}"),
        address: SocketAddr::new(address, PEER_PORT),
        console: SocketAddr::from(([127, 0, 0, 1], INNER_CONSOLE_PORT)),
        plain_console: true,
        devices: vec!["eth0".to_owned()],
        playback: None,
        firewall: FirewallSwitch::On,
    }
}

fn loopback_host(number: u8, console: SocketAddr, recording: &Path) -> anyhow::Result<NewHost> {
    // Finds a free port by binding it briefly; the host binds it a moment later.
    let free_address =
        || TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr());
    Ok(NewHost {
        name: format!("host{number}"),
        address: free_address()?,
        console: if number == 1 {
            console
        } else {
            free_address()?
        },
        plain_console: true,
        devices: Vec::new(),
        playback: Some(recording.to_owned()),
        // Even as root, the demo must not change this machine's firewall.
        firewall: FirewallSwitch::Off,
    })
}

fn make_fifo(path: &Path) -> anyhow::Result<()> {
    let status = Command::new("/usr/bin/mkfifo")
        .arg("-m600")
        .arg(path)
        .stdin(Stdio::null())
        .status()?;
    anyhow::ensure!(status.success(), "make the FIFO {}", path.display());
    Ok(())
}
