/**
 * On the first start after an upgrade, approves the resources that were in use before approvals were
 * introduced (config-store/documents/approvals.ts). Storages, directory mappings and hook scripts are marked
 * for review, because a non-root user may have configured them. Mount points are not marked, because only
 * root can configure them.
 */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  changeApprovals,
  type FolderApproval,
  readApprovals,
  type ScriptApproval,
} from '../config-store/documents/approvals.ts';
import {
  assertStorageFoldersAllowed,
  type Folder,
  foldersNeedingApproval,
  outermostPaths,
  resolveRealPath,
  storageFolders,
} from '../storage/core/config/allowed-directories.ts';
import { isWithin } from '../storage/core/config/relative-paths.ts';
import type { GuestServices } from './core/guest-services.ts';
import { scriptDigest } from './core/hookscript.ts';
import { dirEntries, mappings } from './core/mappings.ts';

/** Timeout for storage access, so that an unresponsive server cannot block node startup. */
const storageTimeoutMs = 5000;

export async function recordExistingUses(services: GuestServices): Promise<void> {
  const { store } = services;
  if (readApprovals(store)) return;
  const found = {
    storageFolders: await storagesInUse(services),
    guestFolders: await foldersOfGuests(services),
    hookscripts: await scriptsInUse(services),
  };
  await changeApprovals(store, 'upgrade', () => found);
}

type FolderApprovals = Record<string, FolderApproval>;

const approvalsOf = (folders: readonly Folder[], approval: FolderApproval): FolderApprovals =>
  Object.fromEntries(outermostPaths(folders).map((real) => [real, approval]));

async function storagesInUse(services: GuestServices): Promise<FolderApprovals> {
  const found: FolderApprovals = {};
  for (const config of services.storage.configs()) {
    // Paths inside the node's own state directory are not approved and stop working after the upgrade.
    const validated = assertStorageFoldersAllowed(services, config).then(
      () => storageFolders(config),
      () => [],
    );
    const { path } = config.properties;
    const folders = await withTimeoutFallback(validated, path === undefined ? [] : [{ path, real: path }]);
    Object.assign(
      found,
      approvalsOf(await foldersNeedingApproval(services, 'storageFolders', folders), { review: true }),
    );
  }
  return found;
}

async function foldersOfGuests(services: GuestServices): Promise<FolderApprovals> {
  const { store, settings } = services;
  const closed = async (paths: readonly string[], approval: FolderApproval) => {
    return approvalsOf(
      await foldersNeedingApproval(services, 'guestFolders', await foldersAt(paths)),
      approval,
    );
  };
  const mapped = mappings(store, 'dir').flatMap((mapping) => dirEntries(mapping, settings.node));
  const mounted = configTexts(services).flatMap((text) =>
    [...text.matchAll(/^(?:rootfs|mp\d+):\s*(?:volume=)?(\/[^,\s]+)/gm)].map((match) => match[1] ?? ''),
  );
  return {
    ...(await closed(
      mapped.map(({ path }) => path),
      { review: true },
    )),
    ...(await closed(
      mounted.filter((path) => !path.startsWith('/dev/')),
      {},
    )),
  };
}

const foldersAt = (paths: readonly string[]): Promise<Folder[]> =>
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
const withTimeoutFallback = <T>(promise: Promise<T>, fallback: T): Promise<T> =>
  Promise.race([promise, sleep(storageTimeoutMs, fallback, { ref: false })]);

async function scriptsInUse(services: GuestServices): Promise<Record<string, ScriptApproval>> {
  const named = configTexts(services).flatMap((text) =>
    [...text.matchAll(/^hookscript:\s*(\S+)/gm)].map((match) => match[1] ?? ''),
  );
  const found: Record<string, ScriptApproval> = {};
  for (const volid of new Set([...named, ...(await scheduledStopScripts(services))])) {
    const sha256 = await withTimeoutFallback(scriptDigest(services, volid), undefined);
    found[volid] = { review: true, ...(sha256 === undefined ? {} : { sha256 }) };
  }
  return found;
}

/**
 * Returns the post-stop scripts scheduled for running guests. The guest config may no longer contain the
 * `hookscript` option.
 */
async function scheduledStopScripts({ paths }: GuestServices): Promise<string[]> {
  const found: string[] = [];
  for (const folder of [paths.qemuRun, paths.lxcRun]) {
    for (const name of await readdir(folder).catch(() => []))
      if (name.endsWith('.hookscript')) found.push(await readFile(join(folder, name), 'utf8'));
  }
  return found;
}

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

const configTexts = (services: GuestServices): string[] => configDocuments(services).map(({ text }) => text);

const configDocuments = ({ store }: GuestServices): { path: string; text: string }[] =>
  store.list('nodes/').filter(({ path }) => /\/(?:qemu-server|lxc)\/\d+\.conf$/.test(path));
