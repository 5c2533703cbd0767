/**
 * Approves the resources that were in use before approvals were
 * introduced (config-store/documents/approvals.ts). Storages, directory mappings and hook scripts are marked
 * for review, because a non-root user may have configured them. Mount points are not marked, because only
 * root can configure them.
 */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  changeApprovals,
  type FolderApproval,
  readApprovals,
  type ScriptApproval,
} from '../../config-store/documents/approvals.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { scriptDigest } from '../../guests/core/hookscript.ts';
import { dirEntries, mappings } from '../../guests/core/mappings.ts';
import { configDocuments, foldersAt, withTimeoutFallback } from '../../guests/uses-to-review.ts';
import {
  assertStorageFoldersAllowed,
  type Folder,
  foldersNeedingApproval,
  outermostPaths,
  storageFolders,
} from '../../storage/core/config/allowed-directories.ts';
import type { UpgradeStep } from '../step.ts';

export const existingUses = {
  name: 'existing-uses',
  changes: 'documents',
  run: recordExistingUses,
} satisfies UpgradeStep;

async function recordExistingUses(services: GuestServices): Promise<void> {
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

const configTexts = (services: GuestServices): string[] => configDocuments(services).map(({ text }) => text);
