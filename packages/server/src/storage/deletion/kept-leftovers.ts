/**
 * Lists the leftovers that a node cannot prove to be disposable, and removes one at the user's request. They are
 * addressed like volumes, as `STORAGE:leftover/NAME`.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { formatVolumeId, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { assertNotDryRun } from '../../config-store/dry-run.ts';
import { isShared } from '../core/config/storage-config.ts';
import type { Leftover } from '../core/driver.ts';
import type { StorageManager } from '../core/manager.ts';
import { PendingRenames } from '../images/pending-renames.ts';
import { createOrphanFilter, type OrphanServices } from './orphans.ts';

type Services = OrphanServices & { readonly storage: StorageManager };

export type KeptLeftover = Leftover & { readonly volid: string; readonly reason: Text };

const prefix = 'leftover/';

/** The tasks of other nodes are unknown, so a leftover on a shared storage must have been idle for this long. */
const minSharedIdleSeconds = 3600;

export const isLeftoverId = (volid: string): boolean => parseVolumeId(volid).name.startsWith(prefix);

/** Omits what a task of this node, a locked guest, a guest config or an unfinished rename may still need. */
export async function listKeptLeftovers(services: Services, storage: string): Promise<KeptLeftover[]> {
  const { store, settings } = services;
  const driver = await services.storage.driver(storage);
  const renames = new PendingRenames(
    { store, node: settings.node },
    services.storage.config(storage),
    driver,
  );
  // A rename that cannot be finished keeps its record, and reports its error when its old name is needed.
  await renames.finish(() => true).catch(() => {});
  const leftovers = (await driver.leftovers?.()) ?? [];
  if (leftovers.length === 0) return [];
  const renaming = renames.owners();
  const isOrphan = createOrphanFilter(services, storage);
  return leftovers.flatMap((leftover) => {
    const { name, image = name, kind, vmid = 0, time } = leftover;
    const isUnused = isOrphan({
      content: 'images',
      vmid,
      volid: formatVolumeId(storage, image),
      ctime: time,
    });
    if (!isUnused || renaming.includes(vmid)) return [];
    const reason = isRecentOnShared(services, storage, leftover) ? recentReason() : reasons[kind]();
    return { ...leftover, volid: formatVolumeId(storage, prefix + name), reason };
  });
}

/** Throws unless the leftover is listed and no other node can be working on it. */
export async function assertLeftoverRemovable(services: Services, volid: string): Promise<void> {
  const { storage } = parseVolumeId(volid);
  const leftover = (await listKeptLeftovers(services, storage)).find((kept) => kept.volid === volid);
  if (!leftover)
    throw new RyokanError(
      'state',
      msg`[storage.notSetAside] volume '${volid}' is not set aside. A guest or a running task may be using it`,
    );
  if (isRecentOnShared(services, storage, leftover))
    throw new RyokanError(
      'state',
      msg`[storage.leftoverInUse] '${volid}' has changed within the last hour, so a task on another node may be using it. Try again later`,
    );
}

/** The caller must have called `assertLeftoverRemovable`. */
export async function removeKeptLeftover(storages: StorageManager, volid: string): Promise<void> {
  assertNotDryRun(`a change of '${volid}'`);
  const { storage, name } = parseVolumeId(volid);
  await (await storages.driver(storage)).removeLeftover?.(name.slice(prefix.length));
}

export const isRecentOnShared = (services: Services, storage: string, { time }: Leftover): boolean =>
  isShared(services.storage.config(storage)) && Date.now() / 1000 - time < minSharedIdleSeconds;

const recentReason = (): Text =>
  msg`[storage.leftoverRecent] an interrupted task has left it, or a task on another node is still using it; it has changed within the last hour`;

const reasons: Readonly<Record<Leftover['kind'], () => Text>> = {
  temporary: () => msg`[storage.leftoverTemporary] temporary data that an interrupted task has left`,
  snapshot: () =>
    msg`[storage.leftoverSnapshot] a snapshot whose disk was removed or renamed; a renamed qcow2 disk may still depend on it`,
  replaced: () =>
    msg`[storage.leftoverReplaced] a volume that an interrupted rollback has moved away; it may be the only copy`,
};
