/** The helpers of webhook templates. */

export const asText = (value: unknown): string =>
  value === undefined || value === null
    ? ''
    : typeof value === 'object'
      ? JSON.stringify(value)
      : String(value);

export const isTruthy = (value: unknown): boolean =>
  typeof value === 'object' && value !== null ? Object.keys(value).length > 0 : Boolean(value);

/** Ignores inherited properties, so that a template cannot reach prototypes or functions. */
export const member = (value: unknown, key: string): unknown =>
  typeof value === 'object' && value !== null && Object.hasOwn(value, key)
    ? (value as Readonly<Record<string, unknown>>)[key]
    : undefined;

/** Returns a JSON string without its quotes. */
export const jsonEscape = (text: string): string => JSON.stringify(text).slice(1, -1);

/** Encodes everything but the unreserved characters of RFC 3986. The buffer replaces lone surrogates. */
export const urlEncode = (text: string): string =>
  encodeURIComponent(Buffer.from(text).toString()).replace(
    /[!'()*]/g,
    (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** Wraps text in a Markdown code block. Zero-width spaces keep backticks in the text from closing the block. */
export const codeBlock = (text: string): string => `\`\`\`\n${text.replace(/`(?=`)/g, '`\u200b')}\n\`\`\``;

/** The limit is in UTF-8 bytes, which also satisfies a service that counts characters. */
export function truncate(text: string, maxBytes: number): string {
  const bytes = Buffer.from(text);
  if (bytes.length <= maxBytes) return text;
  // In streaming mode, the decoder drops an incomplete last character.
  return `${new TextDecoder().decode(bytes.subarray(0, Math.max(0, maxBytes - 3)), { stream: true })}…`;
}

const htmlEscape = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

type Helper = (...values: unknown[]) => unknown;

export const helpers: ReadonlyMap<string, Helper> = new Map<string, Helper>([
  // As in Proxmox VE.
  ['json', (value) => JSON.stringify(value ?? null)],
  ['escape', (value) => jsonEscape(asText(value))],
  ['url-encode', (value) => urlEncode(asText(value))],
  ['eq', (a, b) => a === b],
  ['ne', (a, b) => a !== b],
  ['gt', (a, b) => Number(a) > Number(b)],
  ['gte', (a, b) => Number(a) >= Number(b)],
  ['lt', (a, b) => Number(a) < Number(b)],
  ['lte', (a, b) => Number(a) <= Number(b)],
  ['and', (...values) => values.every(isTruthy)],
  ['or', (...values) => values.some(isTruthy)],
  ['not', (value) => !isTruthy(value)],
  ['len', (value) => (typeof value === 'string' ? value : Object.keys(value ?? {})).length],
  ['lookup', (value, key) => member(value, asText(key))],
  // Ryokan's additions.
  ['truncate', (value, maxBytes) => truncate(asText(value), Number(maxBytes))],
  ['code-block', (value) => codeBlock(asText(value))],
  ['html-escape', (value) => htmlEscape(asText(value))],
]);
