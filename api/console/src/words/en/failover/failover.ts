/** Takeovers, and what is done with all servers of a host, in English. */
import { many } from '../counts';

const servers = (n: number) => many(n, 'server', 'servers');

export const failover = {
  takeOver: 'Take over',
  takeOverOn: (name: string, host: string) => `Take over ${name} on ${host}`,
  takeOverHelp: (host: string, time: string) =>
    `The server leaves ${host}. If that host answers and you have chosen no point, it sends the last changes first. Otherwise the server goes on with the state of ${time}, and later changes are left behind.`,
  warnings: {
    parts_servers: (network: string) =>
      `The network ${network} ends at each host. A server that leaves is cut off from those that stay.`,
    address_stays: (network: string) =>
      `An address of the network ${network} does not follow its server. Phones may not reach it on another host.`,
    tunnel_down: (network: string) =>
      `A tunnel of the network ${network} is down. On another host, a server may be cut off from the others.`,
    nat_changes: (network: string) =>
      `From the network ${network}, a server then reaches the outside under its new host’s address.`,
  },
  andMore: (names: string, n: number) => `${names} and ${n} more`,
  takeOverSeveralHelp:
    'Each server leaves its host and goes on from its newest recovery point. Later changes are left behind.',
  goesOn: (host: string, time: string) => `on ${host}, with the state of ${time}`,
  noPoint: 'stays: no other host has a recovery point',
  switchedOff: 'stays: it is switched off',
  noPoints:
    'No other host has a recovery point of a server that should run there. Bring the host back, or restore a backup.',
  macKept: 'A takeover keeps the MAC address, unless another server uses it.',
  reason: 'Reason',
  reasonHint: 'For the audit log. May be empty.',
  sourceIsOff: (host: string) => `I know that ${host} is off: do not wait`,
  sourceIsOffHelp: 'If that host still runs a server, it is on the network twice with the same addresses.',
  waits: {
    answers: (host: string) =>
      `${host} answers and stops the server itself, so the takeover does not wait for a lease.`,
    runsOn: (host: string) =>
      `A server on ${host} still answers on the phones’ network. A takeover ends its calls, and leaves its newest data behind.`,
    claims:
      'The takeover claims the server on the phones’ network, and waits until it stops answering there.',
    shutDown: (host: string) =>
      `${host} stopped its servers before it shut down, so the takeover does not wait.`,
    long: (host: string, time: string, left: string) =>
      `Palisade was stopped cleanly on ${host}, so its servers may still run and carry calls. The takeover waits until their long lease ends at ${time}, in ${left}, or until the host is back.`,
    none: (host: string) =>
      `No lease takes the server off the network at ${host}. Bring that host back, or switch it off and force the takeover.`,
    unplugs: (host: string, time: string) =>
      `The takeover waits at most about ${time}. By then the lease has ended, and ${host} has self-fenced its servers if it still runs.`,
    stops: (host: string, time: string) =>
      `The takeover waits about ${time}: ${host} cannot self-fence a server when its lease ends, and needs the time to stop it.`,
    unknown: (host: string) => `If ${host} does not answer, the takeover waits until its lease has ended.`,
  },

  title: 'Its servers',
  here: (n: number) => (n === 0 ? 'No server is on this host.' : `${servers(n)} on this host.`),
  movedAway: (n: number) => `${servers(n)} moved from here to ${n === 1 ? 'another host' : 'other hosts'}.`,
  seeThem: 'See them',
  stopped: (time: string) =>
    `Palisade was stopped cleanly. Servers that their gateway fences keep running. Others may run until ${time}, and their takeover waits for that.`,
  shutDown: 'The host stopped its servers and shut down. A takeover does not wait.',
  draining: 'It is being drained, and takes no new servers.',
  drained: 'It is drained, and takes no new servers.',
  depends: {
    forward_at_host: (at: string) => `has its forwards at ${at}, an address of this host. Move them.`,
    shared_address: (at: string) => `has its forwards at ${at}, which another server keeps on this host.`,
    hook_pending: (at: string) => `is reached through this host until the hook has switched ${at}.`,
    hook_failed: (at: string) => `is reached through this host, since the hook fails to switch ${at}.`,
    route_stays: (at: string) => `may be reached through this host, since nothing moves the route of ${at}.`,
  },
  movesBy: (time: string) => `At ${time} the servers move even if they have calls.`,

  takeOverAll: 'Take over its servers',
  takeOverAllOf: (host: string) => `Take over the servers of ${host}`,
  noneLeft: 'No server of this host can be taken over',
  failBack: 'Fail back',
  failBackAll: 'Fail its servers back',
  failBackAllTo: (host: string) => `Fail the servers back to ${host}`,
  failBackHelp:
    'The servers that a takeover or a drain has moved away from here move back. A server is copied while it runs, and stops for the last changes. Nothing is lost.',
  begun: (n: number) => `${many(n, 'task has', 'tasks have')} started.`,
  skipped: (n: number) => `${many(n, 'server was', 'servers were')} skipped:`,
  close: 'Close',

  drain: 'Drain',
  drainAgain: 'Drain again',
  undrain: 'Undrain',
  drainHelp:
    'Each server moves to another host at a moment without a call. The host takes no new servers until it is undrained.',
  drainAgainHelp: 'The servers that are still here get the new deadline, and failed moves are tried again.',
  undrainHelp:
    'The host takes servers again. Those that the drain moved come back, each at a moment without a call.',
  drains: (host: string) => `${host} is being drained.`,
  undrains: (host: string) => `${host} takes servers again.`,
  progress: { drain: 'Progress of the drain', undrain: 'Return after the drain' },
  moved: (done: number, total: number) => `${done} of ${servers(total)} moved`,
  states: {
    queued: 'Queued',
    no_room: 'Skipped for now',
    moving: 'Moving',
    waiting_for_calls: 'Waiting for calls to end',
    failed: 'Not moved',
    done: 'Moved',
  },
  calls: (n: number | null) => (n === null ? 'calls unknown' : many(n, 'call', 'calls')),
};
