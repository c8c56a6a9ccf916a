/** Export and import, in English. */

export const archives = {
  exportsNow: (name: string) =>
    `Saves ${name} as one .tar.zst file, with its data and its settings. The server keeps running.`,
  exportsPoint: (name: string, time: string) =>
    `Saves the state of ${name} from ${time} as one .tar.zst file, with its settings.`,
  exportMore: 'Any Palisade cluster can import the file, and tar unpacks it.',
  notEncrypted: 'The file is not encrypted, and holds all passwords and keys of the server.',
  download: 'Download',
  downloads: (name: string) =>
    `The browser downloads ${name}. Its list of downloads shows when the file is whole.`,

  importServer: 'Import a server',
  import: 'Import',
  file: 'File',
  fileHint: 'A .tar.zst file that a Palisade cluster has exported.',
  noFile: 'Choose the file of an export.',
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
