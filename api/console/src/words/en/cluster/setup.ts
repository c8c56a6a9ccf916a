import { many } from '../counts';

export const setup = {
  title: 'First run',
  invitation: 'Palisade runs with its standard settings.',
  begin: 'Adapt them to your network in a minute',
  notNow: 'Not now',
  skip: 'Skip, keep the settings',
  steps: 'Steps',
  step: (n: number, total: number) => `Step ${n} of ${total}`,
  back: 'Back',
  next: 'Continue',
  skipStep: 'Skip this step',
  isDone: 'done',
  isOpen: 'not set up yet',

  names: {
    phones: 'Telephone systems',
    devices: 'Network',
    own: 'Your addresses',
    mode: 'Mode',
    summary: 'Summary',
    storage: 'Storage',
    mail: 'Mail',
    backups: 'Backups',
    copies: 'Failover',
    done: 'Done',
  },
  questions: {
    phones: 'Which telephone systems are to be protected?',
    devices: 'Does Palisade see all traffic?',
    own: 'Who must never be blocked?',
    mode: 'Watch first, or block at once?',
    summary: 'Is this right?',
    storage: 'Where are servers to run?',
    mail: 'Who gets the alerts?',
    backups: 'Where do backups go?',
    copies: 'What if a host dies?',
    done: 'Done',
  },

  phones: {
    found: 'These programs expect calls on this host:',
    none: 'No telephone system was found on this host itself. Those behind it are protected too, if they use the ports below.',
    unknown: 'Unknown program',
    port: (port: number, protocol: string) => `port ${port}, ${protocol}`,
    ports: 'Where SIP is expected on all hosts. Add the ports of other telephone systems.',
  },

  devices: {
    all: 'All network devices of this host are watched.',
    some: (n: number) =>
      `${many(n, 'network device is', 'network devices are')} not watched. Attacks that arrive there are not seen.`,
    watched: 'watched',
    unwatched: 'not watched',
    how: 'To watch all of them, write this line below [sensor] in palisade.toml on this host, and restart it:',
    leaveOut: 'Leave out devices behind which there is no telephone system. You can go on here meanwhile.',
  },

  own: {
    self: (address: string) => `Your address is ${address}. Always allow it?`,
    yes: { name: 'Yes', about: 'You cannot be locked out from there.' },
    no: { name: 'No', about: 'If others use this address too, or you get another one each day.' },
    spared: (address: string) => `Your address ${address} is never blocked already.`,
    networks: 'Your own networks, carriers and customers',
    about: 'One address or network a line. They are never blocked. May be empty.',
    wrong: (text: string) => `“${text}” is no address or network. Write 203.0.113.9 or 203.0.113.0/24.`,
  },

  modes: {
    watch: {
      name: 'Watch first',
      about:
        'Attacks are shown with what would have been done, and nothing is blocked. Look at the list after a day, then switch over.',
    },
    block: { name: 'Block at once', about: 'Attackers are blocked on all hosts within a second.' },
    later: 'You can change this at any time in the firewall settings.',
  },

  summary: {
    allowed: 'Never blocked',
    noNetworks: 'no addresses of your own',
    note: 'from the first run',
    change: 'Change',
    changeNamed: (name: string) => `Change: ${name}`,
    rest: 'Everything else stays as it is:',
    apply: 'Apply',
    applying: 'Applying…',
    stale: 'Someone else has changed the settings meanwhile. Look at the summary again, then apply it.',
  },

  storage: {
    about:
      'A host that runs servers needs a pool for their data, and the servers need a network. If you use Palisade only for protection, skip this step.',
  },
  mail: {
    about:
      'Mails bring alerts, attacks, the daily summary and the links with which users set their passwords.',
    hasWebhook: 'Alerts go to the webhook already.',
    getAlerts: (addresses: string) => `Alerts are mailed to ${addresses}.`,
    noRecipient: 'No address gets mails about alerts.',
    address: 'E-mail address for alerts',
    addressMissing: 'Enter an e-mail address.',
    addRecipient: 'Add the recipient',
    proof: 'Delivery',
    unproven: 'Send a test mail. This step is done once the mail server has accepted one.',
    accepted: (time: string) => `The mail server accepted a mail (${time}). Check that it has arrived.`,
  },
  backups: {
    about:
      'All servers, also future ones, are backed up in the dataset that you add here. Only a restic repository outside the cluster outlives the cluster.',
    poolFirst: 'Backups need a host with a pool.',
    daily: 'Daily backups',
    unnamed: 'The defaults name no dataset, so only a job backs a server up.',
    named: (dataset: string) => `Servers are backed up in ${dataset}, at once and then every day.`,
    choose: 'Choose the dataset',
  },
  copies: {
    about:
      'The cluster replicates each server to another host. With three hosts or more, it starts that replica by itself when the server’s host dies.',
    first: 'A replica on another host',
    noServer: 'There is no server to replicate yet. If you use Palisade only for protection, skip this step.',
    copied: (n: number, lacking: number) => `${n} of ${many(n + lacking, 'server has', 'servers have')} one.`,
  },

  done: {
    allSet: 'All set',
    gaps: (n: number) => `Not all set: ${many(n, 'gap remains', 'gaps remain')}`,
    block: 'Palisade protects your telephone systems on all hosts.',
    watch:
      'Palisade watches your telephone systems on all hosts, and blocks no one. When you have seen enough, switch over in the firewall settings.',
    overview: 'To the overview',
    test: 'Test the protection',
    testAbout: 'The test sends a harmless request from another host, and checks that this one can block it.',
  },
};
