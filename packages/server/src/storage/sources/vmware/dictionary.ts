/** Parses VMware's `key = "value"` files: VMX files and VMDK descriptors. */

/** Values by lowercased key. VMware ignores the case of keys. */
export type Dictionary = ReadonlyMap<string, string>;

export const maxDictionaryBytes = 1024 ** 2;

const windowsEncodings = new Map([
  ['windows-932', 'shift_jis'],
  ['cp932', 'shift_jis'],
  ['windows-936-2000', 'gbk'],
  ['windows-949-2000', 'euc-kr'],
  ['windows-950', 'big5'],
]);

function decoderFor(label: string) {
  try {
    return new TextDecoder(windowsEncodings.get(label.toLowerCase()) ?? label);
  } catch {
    return new TextDecoder();
  }
}

/**
 * Matches an escaped byte such as `|22`. The second byte of a double-byte character can be `|` too, as in the
 * Shift JIS code of ポ, so such characters are matched first.
 */
function escapePattern(encoding: string): RegExp {
  if (encoding === 'shift_jis') return /[\x81-\x9f\xe0-\xfc](?!\|7[Cc]).|\|([0-9A-Fa-f]{2})/g;
  if (encoding === 'gbk' || encoding === 'big5') return /[\x81-\xfe](?!\|7[Cc]).|\|([0-9A-Fa-f]{2})/g;
  return /\|([0-9A-Fa-f]{2})/g;
}

/** Never throws. `otherLines` are neither entries nor comments. Bytes that cannot be decoded become U+FFFD. */
export function parseDictionary(bytes: Buffer): { entries: Dictionary; otherLines: string[] } {
  const raw = new Map<string, string>();
  const others: string[] = [];
  // Latin-1 preserves the bytes until the encoding, which any line may declare, is known.
  const text = bytes.toString('latin1').replace(/^\xef\xbb\xbf/, '');
  for (const line of text.replaceAll('\0', '\n').split(/[\r\n]+/)) {
    const [, key, quoted, plain = ''] =
      /^[ \t]*([^\s="#]+)[ \t]*=[ \t]*(?:"([^"]*)"|([^ \t"#]+)|$)/.exec(line) ?? [];
    if (key !== undefined) raw.set(key.toLowerCase(), quoted ?? plain);
    else if (!/^\s*(?:#|$)/.test(line)) others.push(line);
  }
  const decoder = decoderFor(raw.get('.encoding') ?? raw.get('encoding') ?? 'utf-8');
  const decode = (value: string) => decoder.decode(Buffer.from(value, 'latin1'));
  const pattern = escapePattern(decoder.encoding);
  const unescaped = (value: string) =>
    value.replace(pattern, (match, hex?: string) =>
      hex ? String.fromCharCode(Number.parseInt(hex, 16)) : match,
    );
  return {
    entries: new Map([...raw].map(([key, value]) => [key, decode(unescaped(value))])),
    otherLines: others.map((line) => decode(line).trim()),
  };
}
