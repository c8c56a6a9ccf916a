/** Paths inside a guest. Pure. */

/** The name under which the browser saves a file, or the archive of a file or folder. */
export function savedName(path: string, isArchive: boolean): string {
  const name = path.split('/').findLast((part) => part !== '' && part !== '.' && part !== '..') ?? 'root';
  return isArchive ? `${name}.tar` : name;
}

/** Where an uploaded file goes. A path that ends with a slash names the file's folder. */
export function targetPath(path: string, fileName: string): string {
  return path.endsWith('/') ? path + fileName : path;
}
