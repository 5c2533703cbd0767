/** Finds what a VM needs from the node for its option `args`, which only root can set. */
import type { Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import type { Owner } from '../../../host/files.ts';
import type { RootEntry } from '../../../host/process/confine.ts';
import { requireFileChain } from '../../../storage/images/backing-chain.ts';

/** Options that open devices without naming them. */
const impliedEntries: readonly (readonly [RegExp, ...RootEntry[]])[] = [
  [/vhost-vsock/, ['write', '/dev/vhost-vsock']],
  [/vhost-scsi/, ['write', '/dev/vhost-scsi']],
  [/usb-host/, ['write', '/dev/bus/usb']],
  [/vfio-|iommufd/, ['write', '/dev/vfio'], ['write', '/dev/iommu']],
  [/\balsa\b/, ['write', '/dev/snd']],
  [/egl-headless|\bgl=|-gl\b/, ['write', '/dev/dri']],
  [/\bblob=/, ['write', '/dev/udmabuf']],
  [/sev-(?:snp-)?guest/, ['write', '/dev/sev']],
  [/memory-backend-epc/, ['write', '/dev/sgx_vepc'], ['write', '/dev/sgx_provision']],
  [/\bpty\b/, ['write', '/dev/pts'], ['ptmx', '/dev/ptmx']],
];

/** Returns the absolute paths in words such as `/a`, `file=/a,if=none`, `unix:/a` and `{"path":"/a"}`. */
export function pathsIn(words: readonly string[]): string[] {
  const paths = words
    // The paths in a kernel command line are those of the guest.
    .filter((_, index) => words[index - 1] !== '-append')
    .flatMap((word) => [...word.matchAll(/(?:^|[=:,"])(\/(?!\/)(?:[^,"]|,,)+)/g)])
    .map(([, path = '']) => resolve(path.replaceAll(',,', ',')));
  return [...new Set(paths)].filter((path) => !/^\/(?:$|proc\/|dev\/(?:fd|fdset)\/|dev\/std)/.test(path));
}

export const impliedBy = (words: readonly string[]): RootEntry[] =>
  impliedEntries.flatMap(([pattern, ...entries]) =>
    words.some((word) => pattern.test(word)) ? entries : [],
  );

/** QEMU needs the folder of a file or socket that it creates. That folder is given only if QEMU can write to it. */
export async function entriesForPath(path: string, account: Owner): Promise<RootEntry[]> {
  const stats = await stat(path).catch(() => undefined);
  if (stats?.isDirectory()) return [['write', path, 'recursive']];
  if (stats && !stats.isSocket()) {
    const backing = stats.isFile() ? await requireFileChain(path).catch(() => []) : [];
    return [['write', path], ...backing.map((file): RootEntry => ['read', file])];
  }
  const folder = await stat(dirname(path)).catch(() => undefined);
  return [['write', folder && isWritableBy(account, folder) ? dirname(path) : path]];
}

const isWritableBy = (account: Owner, { uid, gid, mode }: Stats): boolean =>
  (mode & (uid === account.uid ? 0o200 : gid === account.gid ? 0o020 : 0o002)) !== 0;
