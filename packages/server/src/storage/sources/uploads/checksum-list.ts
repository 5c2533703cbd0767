/** Finds the SHA-256 or SHA-512 checksum of a file in the output of the usual tools. */
import type { ExpectedChecksum } from './checksum.ts';

interface Entry {
  readonly hex: string;
  /** Undefined if the tool has not recorded the name. */
  readonly path: string | undefined;
}

const hex = '(?<hex>[0-9a-f]{128}|[0-9a-f]{64})';
const algorithm = 'SHA2?-?(?:256|512)';
const lineFormats = [
  // sha256sum and shasum, with the mark of the binary or portable mode, or only the digest.
  `\\\\?${hex}(?:[ \\t]+[*?^]?(?<path>\\S.*))?`,
  // BSD, `sha256sum --tag` and `openssl dgst`.
  `\\\\?(?:${algorithm} ?)?\\((?<path>.*)\\) ?= ?${hex}`,
  // Get-FileHash of PowerShell, as a table and as CSV.
  `${algorithm} +${hex}(?: +(?<path>\\S.*))?`,
  `"${algorithm}","${hex}","(?<path>.*)"`,
  // The prefix of container registries and GitHub releases.
  `${algorithm}:${hex}`,
].map((pattern) => new RegExp(`^${pattern}$`, 'i'));

/** Rewrites the formats that spread an entry over two lines: Format-List of PowerShell, and certutil. */
const joinEntries = (text: string): string =>
  text
    .replace(/^Hash +: (\w+) *\nPath +: /gm, '$1  ')
    .replace(/^SHA\d+ hash of (?:file )?(.+):\n([0-9a-f ]+)$/gim, (_, path: string, digits: string) =>
      [digits.replaceAll(' ', ''), path].join('  '),
    );

function entryOf(line: string): Entry[] {
  const groups = lineFormats.map((format) => format.exec(line)?.groups).find(Boolean);
  if (groups?.hex === undefined) return [];
  // The tool has read its standard input, or PowerShell has shortened the path to the width of the window.
  const path = /^(?:-|stdin)$|(?:\.\.\.|…)$/.test(groups.path ?? '-') ? undefined : groups.path;
  return [{ hex: groups.hex, path: path?.replace(/\\+/g, '/').replace(/^(?:\.\/)+/, '') }];
}

export const checksumOf = (digits: string): ExpectedChecksum => ({
  algorithm: digits.length === 64 ? 'sha256' : 'sha512',
  digest: digits.toLowerCase(),
});

/** Returns the first entry, unless another one has a different digest of the same algorithm. */
const unambiguous = ([first, ...others]: readonly Entry[]): Entry | undefined =>
  others.some(({ hex }) => hex.length === first?.hex.length && hex.toLowerCase() !== first.hex.toLowerCase())
    ? undefined
    : first;

/** Other lines, such as comments and the armor of a signature, are ignored. Decode the file with `decodeText`. */
export function findChecksum(text: string, file: string): ExpectedChecksum | undefined {
  const entries = joinEntries(text.trim().replace(/\r\n?|\0/g, '\n'))
    .split('\n')
    .flatMap((line) => entryOf(line.trim()));
  const found =
    entries.find(({ path }) => path === file) ??
    unambiguous(entries.filter(({ path }) => path?.endsWith(`/${file}`))) ??
    (entries.every(({ path }) => path === undefined) ? unambiguous(entries) : undefined);
  return found && checksumOf(found.hex);
}
