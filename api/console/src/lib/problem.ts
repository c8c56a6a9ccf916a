import { words } from '../words';

/** An error of the API (RFC 9457), or a missing answer. */
export class Problem extends Error {
  override readonly name = 'Problem';

  constructor(
    readonly status: number,
    readonly code: string,
    detail: string,
    readonly retryAfterSeconds: number | null = null,
    /** Everything that the answer says, such as the `field` that is wrong. */
    readonly members: Readonly<Record<string, unknown>> = {},
    /** The message without the field's name, to be shown beside that field. */
    readonly reason = detail,
  ) {
    super(detail);
  }
}

export async function readProblem(response: Response): Promise<Problem> {
  const retryAfter = Number(response.headers.get('retry-after'));
  const body = (await response.json().catch(() => ({}))) as Record<string, unknown>;
  const text = (name: string): string | null => (typeof body[name] === 'string' ? body[name] : null);
  const code = text('code') ?? `http_${response.status}`;
  const hostText = text('brief') ?? text('detail') ?? text('title') ?? `HTTP ${response.status}`;
  // No page shows these two errors, so their texts are not fetched.
  const isQuiet = code === 'unauthenticated' || code === 'still_folding';
  const translate = async (english: string) =>
    words.failure.byCode[code] ??
    (isQuiet
      ? english
      : await import('./error-text').then(({ errorText }) => errorText(code, english)).catch(() => english));
  const [message, reason] = await Promise.all([translate(hostText), translate(text('reason') ?? hostText)]);
  const id = text('request_id');
  // The id of an internal error leads to the host's log.
  const detail =
    response.status === 500 && id !== null ? `${message} (${words.failure.requestId(id)})` : message;
  return new Problem(response.status, code, detail, retryAfter > 0 ? retryAfter : null, body, reason);
}
