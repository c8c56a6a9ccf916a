/** The forms that create and change a server, in English. */

export const serverForms = {
  create: 'Create',
  ownImage: 'An image on the host…',
  image: 'Path of the image',
  imageHint: 'A folder, an archive or an OCI layout, such as /srv/images/pbx:1.2.',
  passwordHint: 'May be empty.',
  passwordNeeded:
    'At least 8 characters; may be empty with an SSH key. The image’s own password never works.',
  emulate: 'Allow emulation without hardware virtualization (slow)',
  anyHost: 'Automatic',
  anyHostHint: 'The cluster spreads its servers, so that the other hosts can carry those of any one.',
  startNow: 'Start it now',
  images: 'Images',
  sshKeys: 'SSH keys of root',
  sshKeysHint: 'Public keys, one on each line. May be empty.',
  variables: 'Environment variables',
  variablesHint: 'One NAME=value on each line. May be empty.',
  timeZoneHint: 'Such as Europe/Berlin. Empty: the server keeps its own.',
  accountsOf: (name: string) => `SIP accounts of ${name}`,
  accountsHelp:
    'Once the server runs, register a phone with one of these accounts. Call the echo number to hear yourself.',

  cpusHint: {
    lxc: 'The most that it may use, such as 2 or 0.5. Empty: no limit.',
    qemu: 'A whole number up to 255. Empty: one.',
  },
  notCpus: {
    lxc: (text: string) => `“${text}” is not a number from 0.01 to 1024 with at most two decimals.`,
    qemu: (text: string) => `“${text}” does not fit a virtual machine. Use a whole number up to 255.`,
  },

  stops: (name: string) => `${name} is stopping.`,
  stopHelp: 'Its calls end, and its phones cannot register until it starts again.',
  stopIdleHelp: 'It stops once it has no call. Its phones then cannot register until it starts again.',
  graceHint: 'A server that still runs after this time is forced off. 0 to 600.',
  newOwner: 'The users of this customer then reach the server, its data, its replicas and its backups.',
  priorityHint: 'In a failover or a drain, servers with a higher number go first. 0 to 1000.',
  priorityOfProvider: 'Only the provider can raise it.',
  atNextStart: 'A change applies at the next start.',
  atOnce: 'A change applies at once.',
  memoryAtOnce: 'A change applies at once; a limit below its present use applies at the next start.',
  moves: {
    copied:
      'The server is copied while it runs, stops for the last changes, and goes on at the other host. Nothing is lost, and its addresses stay.',
    shared:
      'Its pool is shared, so nothing is copied. The server stops and starts on the other host, with all its data and its addresses.',
    sharedLive:
      'Its pool is shared, so only its memory is sent. The VM keeps running, and pauses briefly at the end.',
    pool: 'The server stays on its host. Its data is copied to the other pool while it runs, and it stops for the last changes. Nothing is lost.',
  },

  basedOn: 'Create a clone based on:',
  cloneAddresses:
    'This is the clone’s first address. For each other address of the original, it gets the next free one in the same network.',
  cloneElsewhere:
    'This network is on another bridge or VLAN, so the clone’s first interface gets only this address. Any other interfaces get the next free addresses of their networks.',
  include: 'Include in geo-redundancy',
  notIncluded: 'No',
  noFurtherJob: 'No further job',
  includedAnyway: (jobs: string) => `Replicated in any case by ${jobs}.`,
  noJob: 'There is no replication job yet.',

  addAddressTo: (name: string) => `Add an address to ${name}`,
  newAddress: 'New IP address',
  onNic: (nic: string) => `The address goes onto the interface ${nic}.`,
  onNewNic: 'The server gets a new interface for this network.',
  nicsFull: (max: number) => `This network needs a new interface, and a server has at most ${max}.`,
  anyMac: 'Of the new interface. Empty: a generated one.',
  unusableMac: (text: string) =>
    `“${text}” is no MAC address for an interface. Use one such as 02:00:5e:10:00:01, or leave it empty.`,
  addressAdded: (name: string) => `The address is added to ${name}.`,
  addressChanged: (name: string) => `The address of ${name} is changed.`,

  macOf: (name: string) => `MAC address of ${name}`,
  generate: 'Generate one',
  live: 'Apply now, not at the next start',
  licence:
    'Licences of telephone systems are often bound to the MAC address, and may stop working with another one. DHCP leases may change too.',
  macLive: 'The MAC address is saved, and applies now.',
  macSaved: 'The MAC address is saved, and applies at the next start.',
  flaws: {
    form: (text: string) => `“${text}” is not a MAC address such as 02:00:5e:10:00:01.`,
    zero: (text: string) => `“${text}” is all zeros. Generate one instead.`,
    multicast: (text: string) => `“${text}” is a multicast address. The first pair must be even, such as 02.`,
    router: (text: string) => `“${text}” belongs to a virtual router (VRRP). Generate one instead.`,
  },

  failBack: 'Fail back',
};
