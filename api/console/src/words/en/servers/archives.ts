export const archives = {
  exportsNow: (name: string) =>
    `Saves ${name} as one .tar.zst file, with its data and its settings. The server keeps running.`,
  exportsPoint: (name: string, time: string) =>
    `Saves the state of ${name} from ${time} as one .tar.zst file, with its settings.`,
  exportHelp: 'Any Palisade cluster can import the file, and tar unpacks it.',
  notEncrypted: 'The file is not encrypted, and holds all passwords and keys of the server.',
  download: 'Download',
  downloads: (name: string) =>
    `The browser downloads ${name}. Its list of downloads shows when the file is whole.`,

  importServer: 'Import a server',
  import: 'Import',
  file: 'File',
  fileHint:
    'An export of Palisade, or a root file system as a tar archive or from vzdump. A server from a root file system needs a name, and stays stopped.',
  noFile: 'Choose an export or an archive.',
  update: 'Second pass of a move',
  updateHint: 'Enter the stopped server whose files this newer archive replaces.',
  arrived: (name: string) => `The files of ${name} have arrived`,
  staysStopped: 'A restore test now boots it without a network. Start the server once the old system is off.',
  changed: 'Changed for a container; the originals are in its /var/lib/palisade/set-aside:',
  close: 'Close',
  nameHint: 'Empty: the name in the file.',
  ownNetwork: 'As in the file',
  noNetwork: 'None, to look at its files',
  addressHint: 'Empty: its old address if that is free, otherwise the next free one.',
  place: 'Host and pool',
  anyPlace: 'Automatic',
  start: 'Start it now',
  uploading: 'Uploading…',
  keepOpen: (size: string) => `Uploading ${size}. Closing this dialog cancels the import.`,
};
