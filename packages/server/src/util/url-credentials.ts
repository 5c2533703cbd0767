/** Keeps the secrets in URLs out of logs and messages that other users can read. */
import { type AnyText, Text } from '@ryokan/api/text.ts';

/** Hides the login and the query of each URL, and the parts of its path that look like an access token. */
export const hideCredentials = (text: string): string =>
  text.replace(
    /(:\/\/)([^\s/]+)([^\s?]*)(\?\S+)?/g,
    (_url, start: string, host: string, path: string, query: string | undefined) =>
      `${start}${host.replace(/^.+@/, '***@')}${path.replace(/(?<=\/)[\w=-]{16,}(?=\/|\W*$)/g, hideToken)}${query ? '?***' : ''}`,
  );

/** Names such as `non-free-firmware` and the timestamps of snapshot.debian.org are not tokens. */
const hideToken = (part: string): string =>
  /^(?:[a-z]+(?:[_-](?:[a-z]+\d{0,2}|\d{1,2}))*|\d{8}T\d{6}Z)$/.test(part) ? part : '***';

/** Like `hideCredentials`, and also covers the values from which clients build a translation. */
export function hideCredentialsIn(text: AnyText): AnyText {
  if (typeof text === 'string') return hideCredentials(text);
  const values = text.values.map((value) => (typeof value === 'number' ? value : hideCredentialsIn(value)));
  return new Text(text.id, hideCredentials(text.text), values);
}
