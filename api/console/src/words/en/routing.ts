/** A server's forwards, and why its address does not lead to it, in English. */

export const routing = {
  unreachable: (address: string) => `${address} does not lead to this server.`,
  causes: {
    hook_pending: 'The network’s hook has not yet moved the address to the server’s host.',
    hook_failed: 'The network’s hook could not move the address. The host repeats it until it succeeds.',
    not_announced: 'Its host has no BGP session, so no router learns the route.',
    host_down: 'The host that holds this address is down.',
    port_in_use: 'The host itself uses a port that is to be forwarded.',
    tunnel_down: 'A tunnel between the hosts carries no packets.',
    no_network: 'The server has forwards, but is no longer on a network that spans the hosts.',
  },
  toForwards: 'See its forwards',
  toNetworks: 'See the networks',

  forwards: 'Forwards',
  none: 'No port is forwarded to this server.',
  noneMore: 'With forwards, several servers share one public address.',
  onlyProvider: 'Only your provider can change forwards.',
  protocol: 'Protocol',
  ports: 'Ports',
  portsHint: 'One port, such as 5060, or a range for audio, such as 10000-10199.',
  notPorts: 'Enter a port from 1 to 65535, or a range such as 10000-10199.',
  toPort: 'Port in the server',
  toPortHint: 'Empty: the same port.',
  at: 'Public address',
  atHint:
    'An IPv4 address of a routed network, or of a host, which the forward then does not survive. Empty: that of the server’s host.',
  atShared: 'All forwards of a server share one address.',
  heldBy: (host: string) => `now on ${host}`,
  follows: 'follows the server',
  endsWith: (host: string | undefined) => `does not survive ${host ?? 'its host'}`,
  add: 'Add a forward',
  addTo: (name: string) => `Forward ports to ${name}`,
  restarts: 'A telephone system from a template then restarts its service, which can end its calls.',
  removeMore: (address: string) => `These ports of ${address} will no longer lead to the server.`,
};
