/** Reads and writes the host's /etc/resolv.conf and /etc/hosts. */
import { digestMismatch } from '@ryokan/api/errors.ts';
import { configDigest } from '../../config-store/digest.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { systemFile, writeSystemFile } from '../../host/system-files.ts';

export function readDns(): { readonly search: string | undefined; readonly servers: readonly string[] } {
  const text = readTextIfPresent(systemFile('resolv.conf')) ?? '';
  const servers = [...text.matchAll(/^nameserver\s+(\S+)/gm)].map((match) => match[1] as string);
  const search = /^(?:search|domain)\s+(.+)$/m.exec(text)?.[1]?.trim();
  return { search, servers };
}

/** Replaces the search domain and name server lines of resolv.conf. Options and comments are preserved. */
export async function writeDns(search: string, servers: readonly string[]): Promise<void> {
  const path = systemFile('resolv.conf');
  const others = (readTextIfPresent(path) ?? '')
    .split('\n')
    .filter((line) => line !== '' && !/^(search|domain|nameserver)\s/.test(line));
  const lines = [`search ${search}`, ...servers.map((server) => `nameserver ${server}`), ...others, ''];
  await writeSystemFile(path, lines.join('\n'));
}

export function readHosts(): { data: string; digest: string } {
  const data = readTextIfPresent(systemFile('hosts')) ?? '';
  return { data, digest: configDigest(data) };
}

/** Replaces /etc/hosts. Throws if `digest` is given and the file has changed since it was read. */
export async function writeHosts(data: string, digest: string | undefined): Promise<void> {
  const present = readHosts().digest;
  if (digest !== undefined && digest !== present) throw digestMismatch();
  await writeSystemFile(systemFile('hosts'), data === '' || data.endsWith('\n') ? data : `${data}\n`);
}
