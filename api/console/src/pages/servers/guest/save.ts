/** Saves an answer of the API as a file. */

import * as api from '../../../lib/api';

/** A larger file is left to the browser's own download, which writes to disk as it goes. */
const MAX_HELD_BYTES = 32 * 1024 * 1024;
/** The time that the browser gets to begin saving a file from memory. */
const SAVE_MS = 60_000;

/**
 * The page fetches the file itself where it can, since the browser's download would not show the
 * host's error.
 */
export async function save(
  path: string,
  params: api.Params,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  const parts: Uint8Array<ArrayBuffer>[] = [];
  let held = 0;
  for await (const bytes of api.stream(path, params, signal)) {
    parts.push(bytes);
    held += bytes.length;
    if (held > MAX_HELD_BYTES) return startDownload(api.download(path, { ...params, at: null }), name);
  }
  // With this type, the browser never shows a guest's file as a page of the console's origin.
  const url = URL.createObjectURL(new Blob(parts, { type: 'application/octet-stream' }));
  startDownload(url, name);
  setTimeout(() => URL.revokeObjectURL(url), SAVE_MS);
}

export function startDownload(href: string, download: string): void {
  Object.assign(document.createElement('a'), { href, download }).click();
}
