/** The one place where a user's file becomes text. */
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

/**
 * Decodes a file as a browser does (https://encoding.spec.whatwg.org/#decode): a byte order mark overrides `encoding`
 * and is removed. Invalid bytes become U+FFFD, so that the caller can refuse a file in another encoding.
 */
export function decodeText(bytes: Uint8Array, encoding = 'utf-8'): string {
  const decoder = new TextDecoder(getBOMEncoding(bytes) ?? encoding);
  // Without `stream`, some Node.js releases decode Windows-1252 as Latin-1.
  return decoder.decode(bytes, { stream: true }) + decoder.decode();
}

/** For the text of a file that a client has decoded, and may have sent with its mark. */
export const withoutByteOrderMark = (text: string): string => text.replace(/^\ufeff+/, '');
