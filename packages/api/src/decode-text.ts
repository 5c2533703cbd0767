/** The one place where a user's file becomes text. */
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

/**
 * Decodes a file as a browser does (https://encoding.spec.whatwg.org/#decode): a byte order mark overrides `encoding`
 * and is removed. Invalid bytes become U+FFFD, so that the caller can refuse a file in another encoding.
 */
export function decodeText(bytes: Uint8Array, encoding = 'utf-8'): string {
  return new TextDecoder(getBOMEncoding(bytes) ?? encoding).decode(bytes);
}

/** Returns true if `decodeText` has met bytes of another encoding. */
export const isGarbled = (text: string): boolean => text.includes('\ufffd');

/** For the text of a file that a client has decoded, and may have sent with its mark. */
export const withoutByteOrderMark = (text: string): string => text.replace(/^\ufeff+/, '');
