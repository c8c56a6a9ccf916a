/** The inside of a server: terminal, output, files and snapshots, in English. */

export const guest = {
  session: {
    idle: (name: string) => `The terminal opens when ${name} runs.`,
    connecting: (name: string) => `Connecting to ${name}…`,
    open: (name: string) => `Connected to ${name} as root.`,
    refused: (name: string) =>
      `No connection to ${name}: the host did not answer or refused it. A proxy in front of the host must pass WebSockets.`,
    cut: (name: string) => `The connection to ${name} was lost.`,
  },
  exited: (code: number) => `The shell has ended with exit code ${code}.`,
  failed: (reason: string) => `The terminal is closed: ${reason}`,
  reconnect: 'Reconnect',
  serial: (name: string) => `Connected to the serial console of ${name}.`,
  input: 'Terminal input',
  screenReader: 'Screen reader mode',
  dropped: 'The server printed faster than the browser can draw, so some output is missing.',
  keys: 'Ctrl+C copies a selection, Ctrl+Shift+V pastes, and Shift+Tab leaves the terminal.',
  shellEnds: 'The shell ends when you leave this server’s page.',
  staysSignedIn: 'You stay signed in there until you sign out.',
  screen: {
    idle: (name: string) => `The screen shows when ${name} runs.`,
    open: (name: string) => `Connected to the screen of ${name}.`,
    type: 'Type there',
    ctrlAltDel: 'Send Ctrl+Alt+Del',
    keys: 'Click the screen to type there. Shift+Tab leaves it.',
  },
  password: {
    open: 'New password for root',
    title: (name: string) => `New password for root of ${name}`,
    set: 'Set the password',
    done: (name: string) => `Root of ${name} has the new password.`,
  },
  needsAgent: 'A virtual machine needs the package qemu-guest-agent for this.',
  live: 'Move it live, so that its calls go on',
  nowhereToMove:
    'No other host can take this server now. It needs one that answers, is not drained, can run the server and has a pool of the same kind.',
  liveMore:
    'Disk and memory are copied while the machine runs. It stands still for a moment, and goes on at the other host.',
  machine: {
    ownDisk: 'A virtual machine from a disk',
    disk: 'Disk',
    diskHint: 'A path on the host: qcow2, raw, VMDK, VHDX or OVA.',
    firmware: 'Firmware',
    needsCloudInit: 'Password, keys and address need cloud-init on the disk.',
    userData: 'User data',
    userDataHint: 'For cloud-init, such as #cloud-config.',
    emptyDisk: 'Size of the empty disk',
    emptyDiskHint: 'Such as 20G. The installer shows in the server’s tab Screen.',
  },

  following: 'New output appears as the server prints it.',
  outputEnded: 'No new output arrives.',
  downloadOutput: 'Download all',
  noOutput: 'No output so far.',
  noOutputMore: 'This is what the server prints to its console, also before its last restarts.',

  files: 'Files',
  filesMore:
    'Copy files out of the server or into it. For an earlier version of a file, use the button beside a snapshot, a recovery point or a backup.',
  path: 'Path in the server',
  pathHint: 'Such as /etc/asterisk/pjsip.conf.',
  notPath: (text: string) => `“${text}” is not a full path such as /etc/hosts.`,
  downloadFrom: (name: string) => `Download from ${name}`,
  asOf: (time: string) => `You get the file as it was on ${time}. The server does not change.`,
  asArchive: 'As a tar archive, which a folder needs',
  download: 'Download',
  downloading: 'Downloading…',
  uploadFile: 'Upload a file',
  uploadTo: (name: string) => `Upload to ${name}`,
  file: 'File',
  noFile: 'Choose a file first.',
  targetHint: 'With / at the end, the file keeps its name in that folder. An existing file is replaced.',
  upload: 'Upload',
  uploading: 'Uploading…',
  uploaded: (path: string, name: string) => `${path} is saved in ${name}.`,

  snapshots: 'Snapshots',
  noSnapshots: 'This server has no snapshot.',
  noSnapshotsMore:
    'Take one before an upgrade, and you can roll back to it. A snapshot stays in the server’s pool, so it is no backup.',
  take: 'Take a snapshot',
  snapshotOf: (name: string) => `Snapshot of ${name}`,
  label: 'Label',
  rollBack: 'Roll back',
  rollBackTo: (label: string) => `Roll back to ${label}`,

  restoreAbout: (time: string, host: string) =>
    `Starts a new server on ${host} with the state of ${time}. No other server changes.`,
  restoreAddress:
    'Empty: its old address if that is free, otherwise the next free one. If it had several, this is the first; the others always follow that rule.',
  onlyOwnNetworks: 'You can choose one only in your own networks.',
  restoredAddress: 'It gets its old address if that is free, otherwise the next free one.',
  isolated: 'Without a network, to look at its files',
  restoreAs: 'Restore as',
  asNew: 'A new server',
  inPlace: (name: string) => `The state of ${name} itself`,
  replace: 'Replace its state',
  replaceAbout: (name: string, time: string) =>
    `All files of ${name} return to the state of ${time}. If the server runs, it stops and starts again, so its calls end. Its present state is kept first, as a snapshot “before-rollback-…”. Its addresses and jobs stay.`,
};
