//! `palisade network`: the ranges from which servers get their addresses.

use api_types::compute::{
    Encrypt, Fence, Follows, PatchServerNetwork, PatchTunnels, PostServerNetwork, ServerNetwork,
    Tunnel, Tunnels,
};
use clap::{ArgGroup, Args, Subcommand};
use log_format::event::ReachRule;

use crate::compute::{List, NameArguments, is_on, parse_word, submit, submit_empty, text_or_empty};
use crate::print::escape_for_terminal;
use crate::requests::{Received, get};
use crate::table::{Table, all_pages};
use crate::{Failure, Format, Host, output};

const TABLE: Table<ServerNetwork, 16> = Table {
    headings: [
        "NAME",
        "RANGE",
        "BRIDGE",
        "GATEWAY",
        "CUSTOMER",
        "SERVERS",
        "NEXT FREE",
        "DECOYS",
        "NAT",
        "DNS",
        "VLAN",
        "GIVES",
        "OPEN TO",
        "OFFERED TO",
        "FOLLOWS",
        "FENCE",
    ],
    row: |network| {
        [
            escape_for_terminal(&network.name),
            escape_for_terminal(&network.range),
            escape_for_terminal(&network.bridge),
            escape_for_terminal(&network.gateway),
            escape_for_terminal(&network.customer),
            network.servers.to_string(),
            text_or_empty(network.next_free_address.as_ref()),
            if network.decoys { "on" } else { "off" }.to_owned(),
            if network.nat { "on" } else { "off" }.to_owned(),
            escape_for_terminal(&network.dns.join(",")),
            network
                .vlan
                .map(|vlan| vlan.to_string())
                .unwrap_or_default(),
            text_or_empty(network.give.as_ref()),
            escape_for_terminal(&network.open_to.join(",")),
            escape_for_terminal(&network.offered_to.join(",")),
            escape_for_terminal(network.follows.as_str()),
            escape_for_terminal(network.fence.as_str()),
        ]
    },
    empty: "no networks; `palisade network add LAN 10.1.0.0/24` adds one",
};

const TUNNEL_TABLE: Table<Tunnel, 3> = Table {
    headings: ["BETWEEN", "STATE", "DETAIL"],
    row: |tunnel| {
        let names = Vec::from_iter(tunnel.hosts.iter().map(|host| host.name.as_str()));
        [
            escape_for_terminal(&names.join(" and ")),
            escape_for_terminal(tunnel.state.as_str()),
            text_or_empty(tunnel.detail.as_ref()),
        ]
    },
    empty: "no tunnels; they come with a second host and a network of the cluster's own",
};

#[derive(Subcommand)]
pub enum Command {
    /// Add a network for virtual servers
    Add(Box<Add>),
    /// Change a network's name servers, NAT, assignable addresses, access, tunnels, hook or fence.
    /// It applies at once
    #[command(group = ArgGroup::new("changes").required(true).multiple(true).args(["give", "open_to", "offer_to", "reach_console", "reach", "on_move"]))]
    Set {
        #[command(flatten)]
        network: NameArguments,
        /// Up to three name servers for the network's guests; '' for those of their host
        #[arg(long, value_name = "A,B", value_delimiter = ',', group = "changes")]
        dns: Option<Vec<String>>,
        /// Whether guests reach other networks through NAT, with their host's address
        #[arg(long, value_parser = ["on", "off"], group = "changes")]
        nat: Option<String>,
        /// Whether the network spans the hosts. Bridges that the hosts create are then joined by
        /// tunnels. For a bridge of your own, on says that the hosts share a switch
        #[arg(long, value_parser = ["on", "off"], group = "changes")]
        span: Option<String>,
        /// How a replicated server is fenced. gateway: it stays on the network as long as its host
        /// hears the gateway, even if Palisade stops. majority: it leaves the network when its host
        /// has lost both quorum and the hosts with its replicas
        #[arg(long, value_parser = ["gateway", "majority"], group = "changes")]
        fence: Option<String>,
        /// Remove these entries of --reach
        #[arg(long, value_name = "A,B", value_delimiter = ',', group = "changes")]
        stop_reaching: Vec<ReachRule>,
        #[command(flatten)]
        policy: Box<Policy>,
    },
    /// List the networks
    List(List),
    /// Show a network, whether its addresses follow their servers, and which hosts phones reach
    Show(NameArguments),
    /// Turn decoys on or off: unused addresses of a network that detect scanners
    Decoys {
        #[command(flatten)]
        network: NameArguments,
        /// Whether the network's unused addresses are decoys
        #[arg(value_parser = ["on", "off"])]
        state: String,
    },
    /// Remove a network that no server uses. Its bridge stays until the host's next boot
    Remove(NameArguments),
    /// Show the tunnels between the hosts and whether each is encrypted, or change that
    Tunnels {
        /// Which tunnels the hosts encrypt with WireGuard. public, the default: those with a public
        /// address at one end
        #[arg(long, value_parser = ["public", "always", "never"])]
        encrypt: Option<String>,
        /// Replace the keys of all hosts now, which they otherwise do every 30 days. Calls go on
        #[arg(long)]
        rotate: bool,
        #[command(flatten)]
        list: List,
    },
}

#[derive(Args)]
pub struct Add {
    #[command(flatten)]
    network: NameArguments,
    /// The network's IP range, such as 10.1.0.0/24, or a single address as 203.0.113.7/32
    range: String,
    /// The network's bridge on every host. If no host has this bridge or a route to the range,
    /// each host creates the bridge and becomes the gateway [default: pal-NAME]
    #[arg(long, value_name = "DEVICE")]
    bridge: Option<String>,
    /// The default gateway of the network's servers. With --bridge it may lie outside the range, or
    /// be fe80::1 [default: the first address of the range]
    #[arg(long, value_name = "ADDRESS")]
    gateway: Option<String>,
    /// The customer that owns the network [default: system]
    #[arg(id = "partition", long = "customer", value_name = "NAME")]
    customer: Option<String>,
    /// Use the unused addresses as decoys: a source that calls one counts as a scanner. Only
    /// for a range that contains no other machines
    #[arg(long)]
    decoys: bool,
    /// Up to three name servers for the network's guests [default: those of their host]
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    dns: Option<Vec<String>>,
    /// Let guests reach other networks through NAT, with their host's address. Only for a network
    /// whose bridge the hosts create
    #[arg(long)]
    nat: bool,
    /// Put the servers' ports into this VLAN of --bridge, which must filter by VLAN
    #[arg(long, value_name = "N")]
    vlan: Option<u16>,
    /// Use this if your data centre routes the range to a host. Each host then routes the addresses
    /// of its servers, and all of them are usable
    #[arg(long)]
    routed: bool,
    #[command(flatten)]
    policy: Policy,
}

/// The options that `network add` and `network set` share.
#[derive(Args)]
#[group(skip)]
pub struct Policy {
    /// Assign only these addresses to servers, such as 192.0.2.20-192.0.2.99; '' for the whole
    /// range
    #[arg(long, value_name = "FIRST-LAST")]
    give: Option<String>,
    /// Let the servers of these other customers reach the network; '' for none. All may reach a
    /// network of system
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    open_to: Option<Vec<String>>,
    /// The customers whose users may put their servers on this network of the provider, or all; ''
    /// for none
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    offer_to: Option<Vec<String>>,
    /// Whether the network's servers may reach the hosts' console and API; initially off
    #[arg(long, value_parser = ["on", "off"])]
    reach_console: Option<String>,
    /// Also let the network's servers reach these hosts, or private networks through NAT: an
    /// address, a range, hosts or private, each alone or with :PORT or :calls
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    reach: Vec<ReachRule>,
    /// The hook that brings an address to its server's new host: the name of a program that root
    /// has put into /var/lib/palisade-engines/hooks on each host; '' for none
    #[arg(long, value_name = "PROGRAM")]
    on_move: Option<String>,
}

impl Policy {
    fn to_request(&self) -> PatchServerNetwork {
        PatchServerNetwork {
            give: self.give.clone(),
            on_move: self.on_move.clone(),
            open_to: without_empty(self.open_to.as_ref()),
            offered_to: without_empty(self.offer_to.as_ref()),
            reaches_console: is_on(&self.reach_console),
            ..PatchServerNetwork::default()
        }
    }
}

/// A list option without its empty entries, so that '' is an empty list.
fn without_empty(entries: Option<&Vec<String>>) -> Option<Vec<String>> {
    entries.map(|entries| {
        entries
            .iter()
            .filter(|entry| !entry.is_empty())
            .cloned()
            .collect()
    })
}

pub fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Add(arguments) => add(arguments)?,
        Command::List(List { format, host }) => {
            let networks = all_pages(host, &api_path!(LIST_NETWORKS), "")?;
            TABLE.print(&networks, *format);
            if *format == Format::Text {
                for network in networks.iter() {
                    print_problems(network);
                }
            }
        }
        Command::Show(NameArguments { name, host }) => {
            let network = TABLE.print_named(
                all_pages(host, &api_path!(LIST_NETWORKS), "")?,
                "network",
                name,
            )?;
            print_address_mobility(&network);
            print_fence(&network);
            print_reachable_targets(&network);
            print_problems(&network);
        }
        Command::Set {
            network: NameArguments { name, host },
            dns,
            nat,
            span,
            fence,
            stop_reaching,
            policy,
        } => {
            let form = PatchServerNetwork {
                dns: without_empty(dns.as_ref()),
                nat: is_on(nat),
                span: is_on(span),
                fence: parse_word(fence),
                reaches: updated_reach_rules(host, name, &policy.reach, stop_reaching)?,
                ..policy.to_request()
            };
            submit(host, &api_change!(CHANGE_NETWORK, name), &form)?;
            println!("changed the network {name}");
            if (span.is_some() || policy.on_move.is_some())
                && let Some(network) = &find_network(host, name)
            {
                print_address_mobility(network);
            }
            if form.reaches.is_some()
                && let Some(network) = &find_network(host, name)
            {
                print_reachable_targets(network);
            }
            if fence.is_some()
                && let Some(network) = &find_network(host, name)
            {
                print_fence(network);
            }
        }
        Command::Decoys {
            network: NameArguments { name, host },
            state,
        } => {
            let form = PatchServerNetwork {
                decoys: Some(state == "on"),
                ..PatchServerNetwork::default()
            };
            submit(host, &api_change!(CHANGE_NETWORK, name), &form)?;
            println!("the decoys of {name} are {state}");
        }
        Command::Remove(NameArguments { name, host }) => {
            submit_empty(host, &api_change!(REMOVE_NETWORK, name))?;
            println!("removed the network {name}");
        }
        Command::Tunnels {
            encrypt,
            rotate,
            list,
        } => {
            show_or_change_tunnels(
                &PatchTunnels {
                    encrypt: parse_word(encrypt),
                    rotate: *rotate,
                },
                list,
            )?;
        }
    }
    Ok(())
}

fn show_or_change_tunnels(
    form: &PatchTunnels,
    List { format, host }: &List,
) -> Result<(), Failure> {
    if *form != PatchTunnels::default() {
        submit(host, &api_change!(CHANGE_TUNNELS), form)?;
        if *format == Format::Text {
            println!(
                "the hosts follow within seconds; `palisade network tunnels` shows what they see"
            );
            return Ok(());
        }
    }
    if *format == Format::Json {
        output::print_indented(&get::<Received<Tunnels>>(host, &api_path!(SHOW_TUNNELS))?);
        return Ok(());
    }
    let Tunnels {
        encrypt,
        tunnels,
        keys,
        generation,
    } = get(host, &api_path!(SHOW_TUNNELS))?;
    TUNNEL_TABLE.print_text(&tunnels);
    match encrypt {
        Encrypt::Public => println!("tunnels over public addresses are to be encrypted"),
        Encrypt::Always => println!("all tunnels are to be encrypted"),
        Encrypt::Never => println!("no tunnel is to be encrypted"),
        Encrypt::Other(_) => {}
    }
    for key in keys {
        let renewal_note = if key.generation < generation {
            ", and is to get new ones"
        } else {
            ""
        };
        println!(
            "{} has its keys since {}{renewal_note}",
            escape_for_terminal(&key.host.name),
            escape_for_terminal(&key.since.0)
        );
    }
    Ok(())
}

fn add(arguments: &Add) -> Result<(), Failure> {
    let Add {
        network: NameArguments { name, host },
        range,
        bridge,
        gateway,
        customer,
        decoys,
        dns,
        nat,
        vlan,
        routed,
        policy,
    } = arguments;
    let PatchServerNetwork {
        give,
        open_to,
        offered_to,
        reaches_console,
        on_move,
        ..
    } = policy.to_request();
    let form = PostServerNetwork {
        name: name.clone(),
        range: range.clone(),
        bridge: bridge.clone(),
        gateway: gateway.clone(),
        customer: customer.clone(),
        decoys: *decoys,
        dns: dns.clone().unwrap_or_default(),
        nat: *nat,
        vlan: *vlan,
        routed: *routed,
        on_move: on_move.filter(|hook| !hook.is_empty()),
        give,
        open_to: open_to.unwrap_or_default(),
        reaches_console: reaches_console.unwrap_or_default(),
        reaches: policy.reach.iter().map(ReachRule::to_string).collect(),
        offered_to: offered_to.unwrap_or_default(),
    };
    submit(host, &api_change!(ADD_NETWORK), &form)?;
    println!("added the network {name}, {range}");
    if let Some(added) = &find_network(host, name) {
        output::set_result_member("network", added);
        let bridge = escape_for_terminal(&added.bridge);
        if added.own == Some(true) {
            println!(
                "each host makes the bridge {bridge} and is the gateway {}",
                escape_for_terminal(&added.gateway)
            );
        }
        if *nat && !added.nat {
            println!(
                "it gets no NAT: the bridge {bridge} is yours, so that is the work of its router"
            );
        }
        if added.nat {
            print_reachable_targets(added);
        }
        print_address_mobility(added);
        print_problems(added);
    }
    Ok(())
}

/// Looks a network up. This can give `None` for an existing one, since a role may change networks
/// without being allowed to list them.
fn find_network(host: &Host, name: &str) -> Option<ServerNetwork> {
    let networks: Vec<ServerNetwork> = all_pages(host, &api_path!(LIST_NETWORKS), "").ok()?;
    networks
        .into_iter()
        .find(|network| network.name.eq_ignore_ascii_case(name))
}

/// The whole new list of `--reach` entries, as the API expects it; `None` if no change is
/// requested.
fn updated_reach_rules(
    host: &Host,
    name: &str,
    opened: &[ReachRule],
    closed: &[ReachRule],
) -> Result<Option<Vec<String>>, Failure> {
    if opened.is_empty() && closed.is_empty() {
        return Ok(None);
    }
    let unknown = || {
        Failure::Usage(format!(
            "there is no network {}; see `palisade network list`",
            escape_for_terminal(name)
        ))
    };
    let networks: Vec<ServerNetwork> = all_pages(host, &api_path!(LIST_NETWORKS), "")?;
    let network = networks
        .into_iter()
        .find(|network| network.name.eq_ignore_ascii_case(name));
    let mut reaches = network.ok_or_else(unknown)?.reaches;
    for opening in closed.iter().map(ReachRule::to_string) {
        if !reaches.contains(&opening) {
            return Err(Failure::Usage(format!(
                "{opening} is not open; `palisade network show` says what is"
            )));
        }
        reaches.retain(|other| *other != opening);
    }
    reaches.extend(opened.iter().map(ReachRule::to_string));
    Ok(Some(reaches))
}

fn print_reachable_targets(network: &ServerNetwork) {
    let name = escape_for_terminal(&network.name);
    let closed_targets = if network.nat {
        "the hosts and private networks"
    } else {
        "the hosts"
    };
    if network.reaches.is_empty() {
        println!(
            "{closed_targets} are closed to its servers; `palisade network set {name} --reach ADDRESS` opens one"
        );
    } else {
        let open_targets = escape_for_terminal(&network.reaches.join(","));
        println!(
            "of {closed_targets}, its servers reach {open_targets}; `palisade network set {name} --stop-reaching` closes"
        );
    }
}

/// Says whether and how an address stays reachable when its server moves to another host.
fn print_address_mobility(network: &ServerNetwork) {
    let name = escape_for_terminal(&network.name);
    if let Some(hook) = &network.on_move {
        println!(
            "an address follows its server once the hook {} has succeeded on its new host",
            escape_for_terminal(hook)
        );
    } else if network.routed {
        println!(
            "an address follows its server if BIRD or FRR announces the kernel's table 7100 on each host"
        );
    } else if network.follows == Follows::Tunnel {
        println!(
            "it spans the hosts by tunnels on the UDP ports 4787 to 4789; see `palisade network tunnels`"
        );
    } else if network.follows == Follows::No {
        let when = if network.own == Some(true) {
            "to join the hosts"
        } else {
            "if the hosts share a switch"
        };
        println!(
            "its addresses do not follow their servers; {when}, run `palisade network set {name} --span on`"
        );
    }
}

fn print_fence(network: &ServerNetwork) {
    if network.fence == Fence::Gateway {
        println!("a replicated server stays on the network while its host hears the gateway");
    } else if network.fence == Fence::Majority {
        let why = if network.single_gateway {
            ""
        } else {
            "it has no single gateway, so "
        };
        println!(
            "{why}a replicated server leaves the network when its host loses the majority and its standbys"
        );
    }
    for (reached, label) in [
        (Some(true), "the gateway answers at"),
        (None, "not known whether phones reach"),
    ] {
        let paths = network.paths.iter().filter(|path| path.reached == reached);
        let hosts = Vec::from_iter(paths.map(|path| path.host.name.as_str()));
        if !hosts.is_empty() {
            println!("{label} {}", escape_for_terminal(&hosts.join(", ")));
        }
    }
}

fn print_problems(network: &ServerNetwork) {
    for error in &network.hook_errors {
        println!("{}", escape_for_terminal(error));
    }
    let prerequisite = network
        .on_move
        .as_ref()
        .map_or("a BGP session".to_owned(), |hook| {
            format!("the hook {hook}")
        });
    for host in &network.not_routing {
        println!(
            "{}",
            escape_for_terminal(&format!(
                "host {} lacks {prerequisite} for the network {}",
                host.name, network.name
            ))
        );
    }
    for missing in &network.bridge_missing {
        println!("{}", escape_for_terminal(&missing.detail));
    }
    let name = &network.name;
    let cable = format!("check the cable at its bridge {}", network.bridge);
    for host in &network.without_uplink {
        let path = network.paths.iter().find(|path| path.host == *host);
        let advice = path.and_then(|path| path.detail.as_ref()).unwrap_or(&cable);
        println!(
            "{}",
            escape_for_terminal(&format!(
                "host {} does not reach the network {name}; {advice}",
                host.name
            ))
        );
    }
    let lacks_uplink = |host| network.without_uplink.contains(host);
    for path in network
        .paths
        .iter()
        .filter(|path| !lacks_uplink(&path.host))
    {
        for peer in path.unheard.iter().filter(|peer| !lacks_uplink(peer)) {
            let host = &path.host.name;
            let peer = &peer.name;
            println!(
                "{}",
                escape_for_terminal(&format!(
                    "host {host} does not hear {peer} on the network {name}"
                ))
            );
        }
    }
}
