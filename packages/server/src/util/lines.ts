import type { Readable } from 'node:stream';
import split from 'split2';

/**
 * Returns a stream of the lines of `input`. Use it instead of node:readline for JSON and for users' text: in
 * Node.js 24, readline also ends a line at U+2028 and U+2029, which JSON does not escape.
 */
export function linesOf(input: Readable): Readable & AsyncIterable<string> {
  // An iterator reports an error that has occurred before its first read.
  const lines = split().on('error', () => {});
  return input.on('error', (error) => lines.destroy(error)).pipe(lines);
}
