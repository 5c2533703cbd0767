/** Decodes user-supplied text files in UTF-8 or UTF-16, with or without a byte order mark. */

/**
 * Returns the text without its byte order mark. Invalid bytes become U+FFFD, so that the caller can detect a
 * file in another encoding.
 */
export function decodeText(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}

/**
 * Without a byte order mark, a NUL in one of the first two bytes indicates UTF-16, because a UTF-8 text file
 * has no NUL there.
 */
function encodingOf([first, second]: Uint8Array): string {
  if (first === undefined || second === undefined) return 'utf-8';
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be';
  return 'utf-8';
}
