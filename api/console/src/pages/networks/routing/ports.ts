/** The ports of a forward. Pure. */

export const MAX_PORT = 65_535;

/** `5060` or `10000-10199`, as the API takes them; null if the text is neither. */
export function readPorts(text: string): string | null {
  const found = /^(\d{1,5})(?:\s*[-–]\s*(\d{1,5}))?$/.exec(text.trim());
  if (found === null) return null;
  const first = Number(found[1]);
  const last = Number(found[2] ?? found[1]);
  if (first < 1 || last < first || last > MAX_PORT) return null;
  return first === last ? String(first) : `${first}-${last}`;
}

export const nameOf = ({ protocol, ports }: { protocol: string; ports: string }): string =>
  `${protocol.toUpperCase()} ${ports}`;
