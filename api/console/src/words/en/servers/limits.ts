/** The limits and the anti-spoofing filter of a server, in English. */

type OfValue = (value: string) => string;
type Remedy = { button: string; effect: (subject: string, customer: string) => string };

export const limits = {
  limits: 'Limits',
  limitsOf: (name: string) => `Limits of ${name}`,
  changeLimits: 'Change the limits',
  names: {
    disk_bytes: 'Disk',
    processes: 'Processes',
    swap_bytes: 'Swap',
    io_mbps: 'Disk I/O',
    bandwidth_mbps: 'Bandwidth',
  },
  units: { io_mbps: 'MB/s', bandwidth_mbps: 'Mbps' },
  hints: {
    disk_bytes: 'Such as 10G. Empty: what its pool can spare. A customer’s new container gets 10G.',
    processes: 'Threads count too. Empty: 4096.',
    swap_bytes: 'Such as 512M, or 0. Empty: half of its memory.',
    io_mbps: 'For reading, and for writing. Empty: no limit.',
    bandwidth_mbps: 'For each interface and direction. Empty: no limit.',
  },
  none: 'No limit',
  asItsImage: 'That of its image',
  diskOfMachine:
    'Such as 20G. The disk grows at the next start, and cannot shrink. Empty: that of its image.',
  poolsRoom: 'What the pool can spare',
  onlyProvider:
    'You choose the disk yourself. You can lower the other limits, but only the provider can raise them.',
  onlyLower: (name: string, max: string) => `${name}: only the provider can allow more than ${max}.`,

  filter: 'Anti-spoofing filter',
  filterOf: (name: string) => `Anti-spoofing filter of ${name}`,
  changeFilter: 'Change the filter',
  modes: { on: 'On', observe: 'Only observes', off: 'Off' },
  modesHelp: {
    on: 'The server sends only with its own and its allowed addresses. Other packets are dropped.',
    observe: 'Packets with a foreign address are listed, but they pass.',
    off: 'The server can send with any address, even with that of a neighbour.',
  },
  staysOn: 'Once it is on, only the provider can change it.',
  willDrop: 'The filter has seen packets that it will then drop. Allow the intended ones first.',
  allowed: 'Allowed addresses',
  allowedHint:
    'Further addresses, ranges or MAC addresses with which it may send, such as a floating address. One on each line.',
  allowedOwnHint: 'One on each line. You can remove any, and add addresses or ranges of your own networks.',

  met: 'Filtered in the last hour',
  nothingMet: 'No packet is reported.',
  packets: 'Packets',
  outcome: 'Result',
  dropped: 'Dropped',
  wouldDrop: 'Would be dropped',
  kinds: {
    mac: (mac) => `Frames from the MAC address ${mac}`,
    address: (address) => `Packets from the address ${address}`,
    dhcp_answer: () => 'Answers of a DHCP server',
    router_advertisement: () => 'Router advertisements',
    other_protocol: () => 'Frames with a VLAN tag or another protocol than IP',
    peer_port: (port) => `Packets for the hosts’ own port ${port}`,
    console_port: (port) => `Packets for the console at port ${port}`,
    closed_network: (address) => `Packets for ${address}, in a closed network`,
    host: (target) => `Packets for a host, at ${target}`,
    private_network: (target) => `Packets for ${target}, in a private network`,
  } as Record<
    | 'mac'
    | 'address'
    | 'dhcp_answer'
    | 'router_advertisement'
    | 'other_protocol'
    | 'peer_port'
    | 'console_port'
    | 'closed_network'
    | 'host'
    | 'private_network',
    OfValue
  >,
  never: 'Never allowed',
  askProvider: 'Only the provider can allow them',
  remedies: {
    allow: {
      button: 'Allow',
      effect: (address) =>
        `The server can then send as ${address}, and receive the packets for it. Allow it only if no other device depends on this address.`,
    },
    filter_off: {
      button: 'Turn the filter off',
      effect: (name) => `${name} can then send with any address, and receive the packets of its neighbours.`,
    },
    reach: {
      button: 'Open',
      effect: (target) =>
        `All servers of this server’s network can then reach ${target}. Behind NAT they come with the address of their host, so rules that trust the hosts trust them too.`,
    },
    reach_console: {
      button: 'Allow access',
      effect: (network) =>
        `All servers of the network ${network} can then reach the console and the API of the hosts.`,
    },
    open: {
      button: 'Open the network',
      effect: (network, customer) => `All servers of ${customer} can then reach the network ${network}.`,
    },
  } as Record<'allow' | 'filter_off' | 'reach' | 'reach_console' | 'open', Remedy>,
};
