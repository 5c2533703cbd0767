/** Lists the folders and hook scripts that an upgrade has approved because they were in use. See upgrade/steps/approvals.ts. */

import { setTimeout as sleep } from 'node:timers/promises';
import { type FolderApproval, readApprovals } from '../config-store/documents/approvals.ts';
import {
  type Folder,
  foldersNeedingApproval,
  resolveRealPath,
  storageFolders,
} from '../storage/core/config/allowed-directories.ts';
import { isWithin } from '../storage/core/config/relative-paths.ts';
import type { GuestServices } from './core/guest-services.ts';
import { dirEntries, mappings } from './core/mappings.ts';

/** Timeout for storage access, so that an unresponsive server cannot block node startup. */
const storageTimeoutMs = 5000;

export const foldersAt = (paths: readonly string[]): Promise<Folder[]> =>
  Promise.all(
    paths.map(async (path) => ({
      path,
      real: await withTimeoutFallback(
        resolveRealPath(path).catch(() => path),
        path,
      ),
    })),
  );

/** Resolves to `fallback` on timeout. Calls to a network file system hang forever if its server is down. */
export const withTimeoutFallback = <T>(promise: Promise<T>, fallback: T): Promise<T> =>
  Promise.race([promise, sleep(storageTimeoutMs, fallback, { ref: false })]);

export interface UseToReview {
  readonly kind: 'storage' | 'mapping' | 'hookscript';
  /** Name of the storage or mapping, or volume ID of the script. */
  readonly id: string;
  /** Directories that need approval because they are outside the allowed roots. Empty for a script. */
  readonly paths: readonly string[];
  /** Command that root runs to approve this use. */
  readonly approve: string;
}

/** Returns the grandfathered resources that root has not reviewed yet. */
export async function usesToReview(services: GuestServices): Promise<UseToReview[]> {
  const { store, settings, storage } = services;
  const approvals = readApprovals(store);
  // Usually nothing is marked for review, so return early without accessing any storage.
  const recorded: FolderApproval[] = [
    ...Object.values(approvals?.storageFolders ?? {}),
    ...Object.values(approvals?.guestFolders ?? {}),
    ...Object.values(approvals?.hookscripts ?? {}),
  ];
  if (!recorded.some(({ review }) => review)) return [];
  const marked = async (use: 'storageFolders' | 'guestFolders', folders: readonly Folder[]) => {
    const closed = await foldersNeedingApproval(services, use, folders);
    const reviews = Object.entries(approvals?.[use] ?? {}).filter(([, { review }]) => review);
    return reviews.map(([path]) => path).filter((path) => closed.some(({ real }) => isWithin(real, path)));
  };
  const found: UseToReview[] = [];
  const add = (kind: UseToReview['kind'], id: string, paths: readonly string[], approve: string) => {
    if (paths.length > 0 || kind === 'hookscript') found.push({ kind, id, paths, approve });
  };
  for (const config of storage.configs()) {
    const paths = await marked('storageFolders', await storageFolders(config));
    add('storage', config.storage, paths, `pvesm set ${config.storage}`);
  }
  for (const mapping of mappings(store, 'dir')) {
    const entries = dirEntries(mapping, settings.node);
    const paths = await marked('guestFolders', await foldersAt(entries.map(({ path }) => path)));
    add('mapping', mapping.id, paths, `pvesh set /cluster/mapping/dir/${mapping.id}`);
  }
  for (const { path, text } of configDocuments(services)) {
    const [, type, vmid] = /\/(qemu-server|lxc)\/(\d+)\.conf$/.exec(path) ?? [];
    for (const [, volid = ''] of text.matchAll(/^hookscript:\s*(\S+)/gm)) {
      if (!approvals?.hookscripts[volid]?.review || found.some(({ id }) => id === volid)) continue;
      add('hookscript', volid, [], `${type === 'lxc' ? 'pct' : 'qm'} set ${vmid} --hookscript ${volid}`);
    }
  }
  return found;
}

export const configDocuments = ({ store }: GuestServices): { path: string; text: string }[] =>
  store.list('nodes/').filter(({ path }) => /\/(?:qemu-server|lxc)\/\d+\.conf$/.test(path));
