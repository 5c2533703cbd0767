/**
 * Parses and verifies OVA manifests, which have one line per file, such as `SHA256(disk1.vmdk)= 0123…` (OVF
 * specification DSP0243, section 11.2). Many tools generate these lines with `openssl dgst`, which writes
 * `SHA2-256(…)` as of OpenSSL 3.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { TarMember } from './tar-index.ts';

/** Supported hash algorithms. SHA-512 was added in OVF 2.0, and older tools write SHA-1. */
const algorithms = ['sha1', 'sha256', 'sha384', 'sha512'] as const;

export interface ManifestEntry {
  readonly algorithm: (typeof algorithms)[number];
  readonly digest: string;
}

/**
 * Returns the digests by file name. Throws 'unsupported' on a malformed line, because a corrupt manifest
 * cannot verify anything.
 */
export function parseManifest(text: string): Map<string, ManifestEntry> {
  const entries = new Map<string, ManifestEntry>();
  for (const [index, line] of text.split(/\r?\n/).entries()) {
    if (line.trim() === '') continue;
    // File names may contain parentheses, as in `disk (1).vmdk`.
    const match = /^\s*([A-Za-z0-9-]+)\s*\((.+)\)\s*=\s*([0-9a-fA-F]+)\s*$/.exec(line);
    const algorithm = algorithmOf(match?.[1] ?? '');
    if (!match || !algorithm) {
      throw new RyokanError(
        'unsupported',
        msg`[import.invalidManifest] line ${index + 1} of the OVA manifest is invalid`,
      );
    }
    const name = (match[2] as string).trim().replace(/^.*\//, '');
    entries.set(name, { algorithm, digest: (match[3] as string).toLowerCase() });
  }
  return entries;
}

/** Normalizes an algorithm name such as `SHA256`, `sha-256` or `SHA2-256`. */
function algorithmOf(name: string): ManifestEntry['algorithm'] | undefined {
  const plain = name
    .toLowerCase()
    .replace(/^sha2-/, 'sha')
    .replace('-', '');
  return algorithms.find((algorithm) => algorithm === plain);
}

/**
 * Finds the manifest for a descriptor, which has the same name with the extension .mf. The match is
 * case-insensitive.
 */
export function manifestOf(members: readonly TarMember[], descriptor: string): TarMember | undefined {
  const wanted = descriptor.replace(/\.ovf$/i, '.mf').toLowerCase();
  return members.find((member) => member.name.toLowerCase() === wanted);
}

/**
 * Verifies the members of the archive at `path` against the manifest. Throws 'unsupported' naming the first
 * file that is missing or does not match. `only` restricts the check to the given names. By default, all
 * files are checked.
 */
export async function compareWithManifest(
  path: string,
  members: readonly TarMember[],
  manifest: ReadonlyMap<string, ManifestEntry>,
  options: { readonly only?: readonly string[]; readonly onProgress?: (fraction: number) => void } = {},
): Promise<void> {
  const wanted = [...manifest].filter(([name]) => options.only === undefined || options.only.includes(name));
  const found = wanted.map(([name, entry]) => {
    const member = members.find((candidate) => candidate.name === name);
    if (!member)
      throw new RyokanError(
        'unsupported',
        msg`[import.missingMember] the OVA does not contain '${name}', which is listed in its manifest. Copy the file again`,
      );
    return { member, entry };
  });
  const total = found.reduce((sum, { member }) => sum + member.size, 0);
  let done = 0;
  for (const { member, entry } of found) {
    const hash = createHash(entry.algorithm);
    for await (const chunk of bytesOf(path, member)) {
      hash.update(chunk);
      done += chunk.length;
      options.onProgress?.(total === 0 ? 1 : done / total);
    }
    if (hash.digest('hex') !== entry.digest) {
      throw new RyokanError(
        'unsupported',
        msg`[import.memberChecksum] '${member.name}' does not match its ${entry.algorithm} checksum in the OVA manifest. Copy the file again`,
      );
    }
  }
}

async function* bytesOf(path: string, { offset, size }: TarMember): AsyncGenerator<Buffer> {
  if (size === 0) return;
  const range = { start: offset, end: offset + size - 1, highWaterMark: 1024 * 1024 };
  for await (const chunk of createReadStream(path, range)) yield chunk as Buffer;
}
