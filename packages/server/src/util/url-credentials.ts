/** Keeps the secrets in URLs out of logs and messages that other users can read. */
import { type AnyText, Text } from '@ryokan/api/text.ts';

/** Hides the login, query and fragment of each URL, and the segments of its path that look like an access token. */
export const hideCredentials = (text: string): string =>
  text.replace(
    /(:\/\/)([^\s/]*@)?([^\s/?#]*)([^\s?#]*)(?:([?#])\S+)?/g,
    (_url, start: string, login: string | undefined, host: string, path: string, mark: string | undefined) =>
      `${start}${login ? '***@' : ''}${host}${hideTokens(path)}${mark ? `${mark}***` : ''}`,
  );

/** Keeps the punctuation that follows the URL in a sentence. */
const hideTokens = (path: string): string =>
  path.replace(/(?<=\/)[^/]*[\w=-]/g, (segment) =>
    isToken(segment) || containsToken(segment) ? '***' : segment,
  );

/** Names such as `non-free-firmware` and the timestamps of snapshot.debian.org are not tokens. */
const isToken = (segment: string): boolean =>
  /^[\w=-]{16,}$/.test(segment) &&
  !/^(?:[a-z]+(?:[_-](?:[a-z]+\d{0,2}|\d{1,2}))*|\d{8}T\d{6}Z)$/.test(segment);

/** Tells `ID:SECRET`, a JWT or the short ID of a shared link from a file name, which has the same punctuation. */
function containsToken(segment: string): boolean {
  const plain = segment.replace(/%[\da-f]{2}/gi, ' ');
  // The dashes and underscores of base64url can split a token into short parts.
  const innerCapitals = plain.match(/[a-z\d][A-Z]/g)?.length ?? 0;
  const hasUuidOrValue = /(?:-[\da-f]{4}){3}-[\da-f]{12}|[:;=][\w-]{12}/i.test(plain);
  return innerCapitals >= 3 || hasUuidOrValue || plain.split(/[\W_]/).some(looksRandom);
}

/** Random text changes between upper case, lower case and digits far more often than a name does. */
function looksRandom(text: string): boolean {
  const words = text.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+/g)?.length ?? 0;
  return text.length >= 24 || (text.length >= 12 && words >= 4 && text.length < 4 * words);
}

/** Like `hideCredentials`, and also covers the values from which clients build a translation. */
export function hideCredentialsIn(text: AnyText): AnyText {
  if (typeof text === 'string') return hideCredentials(text);
  const values = text.values.map((value) => (typeof value === 'number' ? value : hideCredentialsIn(value)));
  return new Text(text.id, hideCredentials(text.text), values);
}
